"""Configure, run and connect real nats-server processes. Independent of the code that observes them."""
