"""TLS: a lab's certificates, a client's side of it, and why a handshake failed."""
