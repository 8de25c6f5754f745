"""Ports for servers that did not ask for one."""

from __future__ import annotations

import contextlib
import random
import socket
from collections import deque

#: The ports returned last. They still look free while a caller collects several before it binds any.
_recent: deque[int] = deque(maxlen=1000)


def free_port() -> int:
    """A port on 127.0.0.1 below those that the system gives to whoever asks.

    One of these would soon be taken, or is promised already: a Jupyter kernel that starts has looked for its
    ports, and listens there a second later.
    """
    for port in iter(lambda: random.randrange(20_000, 32_768), 0):
        if port in _recent:
            continue
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            break
    _recent.append(port)
    return port
