"""Configure, run and connect real nats-server processes. Independent of the code that observes them.

`tls` issues their certificates, `proxy` carries the links between them, `store` checks the folder that keeps
their data, and `programs` runs a user's programs behind a proxy that can inject faults.
"""
