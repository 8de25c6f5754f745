"""nats-server processes, and the supervisor that stops them when the kernel exits."""
