"""Pick free ports for servers that have no fixed one."""

from __future__ import annotations

import contextlib
import random
import socket
from collections import deque

#: The ports returned last. They still look free while a caller collects several before it binds any.
_recent: deque[int] = deque(maxlen=1000)


def free_port() -> int:
    """Return a random free port on 127.0.0.1 below the ephemeral range, not one returned recently.

    An ephemeral port may soon be taken: a starting Jupyter kernel picks its ports there, and binds them only
    a second later. The port is remembered, but not reserved.
    """
    for port in iter(lambda: random.randrange(20_000, 32_768), 0):
        if port in _recent:
            continue
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            break
    _recent.append(port)
    return port
