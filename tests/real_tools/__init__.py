"""Checks what the lessons and the manual say about nsc, nats-surveyor and nats-top, by running them."""
