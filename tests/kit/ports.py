"""A loopback port that refuses connections."""

import contextlib
import socket


@contextlib.contextmanager
def closed_port():
    """Yield a port that is bound, so no other process can take it, but that accepts no connection."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]
