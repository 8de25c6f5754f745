"""How `%natslab restart` starts a client that natslab runs itself, such as a packer of the playground."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from typing import Any


class ClientStarters(dict[str, Callable[[], Coroutine[Any, Any, None]]]):
    """For each client's name, the coroutine function that starts it again. Get it from `Session.state`."""
