"""Peers: the optional programs and libraries that some lessons run beside NATS, such as Go, Helm or Redis."""
