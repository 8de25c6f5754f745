"""Read pipes from an event loop, which on Windows can watch only sockets."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import os
import sys
from collections.abc import Callable
from pathlib import Path

PIPE_SIZE = 64 * 1024  # bytes
_POLL_INTERVAL = 0.015  # seconds; the resolution of Windows' timers


class _PolledPipe:
    """The base of a pipe whose data may arrive without waking the event loop."""

    _timer: asyncio.TimerHandle | None = None

    def watch(self, on_readable: Callable[[], None]) -> None:
        """Call `on_readable` on the running loop whenever there may be data, until `unwatch`."""

        def poll() -> None:
            self.watch(on_readable)
            on_readable()

        self._timer = asyncio.get_running_loop().call_later(_POLL_INTERVAL, poll)

    def unwatch(self) -> None:
        """Stop calling `on_readable`."""
        if self._timer is not None:
            self._timer.cancel()


if sys.platform == "win32":
    import _winapi
    import threading

    from natslab._system.children_windows import PARENT_HANDLE

    def follow_pipe(descriptor: int, on_data: Callable[[bytes], None]) -> None:
        """Call `on_data` on the running loop with all that arrives in a pipe, and with b"" at its end."""
        loop = asyncio.get_running_loop()

        def read() -> None:
            with contextlib.suppress(RuntimeError):  # the loop is closed
                with contextlib.suppress(OSError):
                    while data := os.read(descriptor, PIPE_SIZE):
                        loop.call_soon_threadsafe(on_data, data)
                loop.call_soon_threadsafe(on_data, b"")

        threading.Thread(target=read, name="natslab pipe", daemon=True).start()

    class OutputPipe(_PolledPipe):
        """A pipe that takes the output of successive processes; the supervisor knows it as `path`."""

        def __init__(self, path: Path) -> None:
            self._reader, self._writer = _winapi.CreatePipe(None, PIPE_SIZE)
            self.path = Path(f"{PARENT_HANDLE}{self._writer}")

        def read(self) -> bytes:
            """Return what is in the pipe now."""
            with contextlib.suppress(OSError):
                if size := _winapi.PeekNamedPipe(self._reader)[-2]:
                    return _winapi.ReadFile(self._reader, int(size))[0]
            return b""

        def close(self) -> None:
            """Stop watching the pipe, and remove it."""
            self.unwatch()
            _winapi.CloseHandle(self._reader)
            _winapi.CloseHandle(self._writer)

else:

    def _open_reader(descriptor: int) -> Callable[[int], bytes]:
        """Return a function that reads up to a size from a pipe, or raises BlockingIOError."""
        if sys.platform == "emscripten":
            from natslab._system.browser.network import find_socket

            return find_socket(descriptor).recv
        os.set_blocking(descriptor, False)
        return functools.partial(os.read, descriptor)

    def follow_pipe(descriptor: int, on_data: Callable[[bytes], None]) -> None:
        """Call `on_data` on the running loop with all that arrives in a pipe, and with b"" at its end."""
        loop, read_up_to = asyncio.get_running_loop(), _open_reader(descriptor)

        def read() -> None:
            try:
                data = read_up_to(PIPE_SIZE)
            except BlockingIOError:
                return
            if not data:
                loop.remove_reader(descriptor)
            on_data(data)

        loop.add_reader(descriptor, read)

    class OutputPipe(_PolledPipe):
        """A pipe that takes the output of successive processes; the supervisor knows it as `path`."""

        def __init__(self, path: Path) -> None:
            self.path = path
            os.mkfifo(path, 0o600)
            # Opened for writing too, so that it does not end between two processes.
            self._descriptor = os.open(path, os.O_RDWR | os.O_NONBLOCK)

        def watch(self, on_readable: Callable[[], None]) -> None:
            """Call `on_readable` on the running loop whenever there may be data, until `unwatch`."""
            # macOS reports a FIFO as readable only once a write returns, and one above 8 KB waits for us.
            if sys.platform == "darwin":
                super().watch(on_readable)
            else:
                asyncio.get_running_loop().add_reader(self._descriptor, on_readable)

        def unwatch(self) -> None:
            """Stop calling `on_readable`."""
            super().unwatch()
            asyncio.get_running_loop().remove_reader(self._descriptor)

        def read(self) -> bytes:
            """Return what is in the pipe now."""
            with contextlib.suppress(OSError):
                return os.read(self._descriptor, PIPE_SIZE)
            return b""

        def close(self) -> None:
            """Stop watching the pipe, and remove it."""
            self.unwatch()
            os.close(self._descriptor)
            self.path.unlink(missing_ok=True)
