"""The interface of the Python worker's JavaScript; see labextension/src/site/python-worker.ts."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol


class Buffer(Protocol):
    """A Uint8Array."""

    def to_bytes(self) -> bytes: ...


class Host(Protocol):
    """The worker's scheduler, its servers and its page. No callback may block."""

    server_version: str

    def spawn(self, function: Callable[[], None]) -> None:
        """Call `function` soon, on a stack of its own that `park` can suspend."""

    def park(self, thread: int, seconds: float) -> None:
        """Suspend the caller until `unpark(thread)`, or for `seconds` unless that is negative."""

    def unpark(self, thread: int) -> None:
        """Let a thread continue soon, if it is parked."""

    def start_server(
        self, pid: int, argv: list[str], output: str, on_message: Callable[[str, int, Buffer | int], None]
    ) -> None:
        """Start nats-server in a worker. Its standard output goes to the file `output`."""

    def send(self, pid: int, op: str, number: int, value: bytes | int) -> None:
        """Send a server a message; see website/live/server/main.go."""

    def kill_server(self, pid: int) -> None:
        """End a server's worker at once. None of its messages arrives afterwards."""


_host: Host | None = None


def set_host(host: Host) -> None:
    """Make `host` the one that `get_host` returns."""
    global _host
    _host = host


def get_host() -> Host:
    """Return the host. Raises RuntimeError before `set_host`."""
    if _host is None:
        raise RuntimeError("This code runs only in the playground's web page.")
    return _host
