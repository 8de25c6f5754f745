"""Start one of natslab's own modules as a supervised process, connected to natslab by a socket."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
import socket
from pathlib import Path
from typing import Any

from natslab._system.channels import Listener
from natslab._system.python import module_command
from natslab._system.signals import Signal
from natslab.errors import LabError, ServerError
from natslab.servers.process.channel import Channel, Disconnected
from natslab.servers.process.supervisor import PROCESS_TIMEOUT, Supervisor


def _last_line(log: Path) -> str:
    """Return the last line of a process's output; "" if it has printed nothing."""
    return log.read_text("utf-8", "replace").strip().split("\n")[-1]


class HelperProcess(Channel):
    """natslab's end of the channel to a process that runs `main(socket path)` of a natslab `module`.

    The process writes its output to `log`, whose folder must be private. Errors about its start begin with
    `description`. Use it on natslab's loop. A subclass implements `_make_error` and `_on_disconnect`.
    """

    _socket: socket.socket

    def __init__(self, supervisor: Supervisor, module: str, log: Path, description: str) -> None:
        super().__init__()
        self._supervisor, self._module, self._log, self._description = supervisor, module, log, description
        self._start_lock = asyncio.Lock()
        self._pid, self._exited = 0, asyncio.Event()  # of the latest process

    @property
    def pid(self) -> int:
        """The process ID; 0 unless the process is connected."""
        return self._pid if self._transport else 0

    async def start(self) -> None:
        """Start a process unless one is connected, and wait for it to connect. Raises ServerError."""
        async with self._start_lock:
            if self._transport is None:
                await self._kill()  # the previous one may still hold its ports
                self._socket = await self._launch()
                await asyncio.get_running_loop().create_connection(lambda: self, sock=self._socket)

    async def close(self) -> None:
        """Cancel background tasks, fail the waiting requests, kill the process and wait for its exit."""
        for task in self._tasks:
            task.cancel()
        async with self._start_lock:
            self._disconnect(died=False)
            await self._kill()

    async def request(self, op: str, /, **arguments: Any) -> Any:
        """Call the process's method `op`, and return its result. Raises LabError if there is no reply."""
        try:
            async with asyncio.timeout(PROCESS_TIMEOUT):
                return await super().request(op, **arguments)
        except (TimeoutError, Disconnected) as e:
            raise self._make_error(timed_out=isinstance(e, TimeoutError)) from None

    def read(self) -> None:
        """Handle everything that the process has sent so far, without waiting."""
        while self._transport is not None:
            try:
                size = self._socket.recv_into(self._buffer)
            except BlockingIOError:
                return
            except OSError:
                size = 0
            if not size:
                self._disconnect(died=True)
                return
            self.buffer_updated(size)
            if size < len(self._buffer):
                return

    def connection_lost(self, exc: Exception | None) -> None:
        """Handle the process's last frames, which are unread if a write has failed, and then its death."""
        self.read()
        self._disconnect(died=True)

    def _disconnect(self, *, died: bool) -> None:
        """Close the socket, fail the waiting requests and call `_on_disconnect`, once per process."""
        if self._transport is not None:
            self._transport.abort()
            super().connection_lost(None)
            self._on_disconnect(died=died)

    async def _launch(self, *arguments: str) -> socket.socket:
        """Start a process, with further arguments for `main`; return its connection. Raises ServerError."""
        log, exited = self._log, asyncio.Event()

        def on_event(event: str, code: int) -> None:
            if event in ("exited", "lost"):
                exited.set()

        # A unique socket name per start, so that a late process cannot replace a newer one.
        path = log.with_name(f"{log.stem}-{secrets.token_hex(4)}")
        argv = module_command(self._module, str(path), *arguments)
        try:
            with contextlib.closing(Listener(path)) as listener:
                self._pid = await self._supervisor.start(argv, log, None, on_event)
                self._exited = exited
                return await self._accept(listener)
        except OSError as e:
            raise ServerError(
                f"{self._description} cannot create its socket in {log.parent}: {e}.",
                "Set TMPDIR to a folder with a shorter path, and try again.",
            ) from None

    async def _accept(self, listener: Listener) -> socket.socket:
        """Return the process's connection once it arrives. Otherwise kill it, and raise ServerError."""
        accepting = asyncio.ensure_future(listener.accept())
        exiting = asyncio.ensure_future(self._exited.wait())
        try:
            await asyncio.wait(
                {accepting, exiting}, timeout=PROCESS_TIMEOUT, return_when=asyncio.FIRST_COMPLETED
            )
            if not accepting.done():
                raise ServerError(
                    f"{self._description} did not start: {_last_line(self._log) or 'it is not responding'}.",
                    "Close some other programs and try again.",
                )
            return accepting.result()
        except BaseException:
            accepting.cancel()
            await self._kill()
            raise
        finally:
            exiting.cancel()

    async def _kill(self) -> None:
        """Kill the latest process, if it is alive, and wait until it has exited."""
        if self._pid and not self._exited.is_set():
            with contextlib.suppress(ServerError):  # the supervisor has died, and the process with it
                await self._supervisor.signal(self._pid, Signal.SIGKILL)
                await self._exited.wait()

    def _make_error(self, *, timed_out: bool) -> LabError:
        """Return the error for a request that has timed out, or whose process is gone."""
        raise NotImplementedError

    def _on_disconnect(self, *, died: bool) -> None:
        """React to the end of the process, which has either died or is being closed."""
        raise NotImplementedError
