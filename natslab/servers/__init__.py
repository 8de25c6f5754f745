"""Configure, run and connect real nats-server processes. Independent of the code that observes them.

`tls` issues their certificates, `proxy` carries the links between them, and `programs` runs a user's programs
behind a proxy that can inject faults.
"""
