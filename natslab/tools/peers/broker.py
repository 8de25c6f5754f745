"""A private instance of another message broker, run by the supervisor so that it ends with this process."""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path
from typing import Self

import psutil

from natslab._system.connections import sockets_of
from natslab._system.signals import Signal
from natslab._util.redaction import generate_password
from natslab.errors import ServerError
from natslab.loop import run
from natslab.servers.process.ports import free_port
from natslab.servers.process.supervisor import supervisor
from natslab.servers.process.uninterrupted import uninterrupted
from natslab.tools.peers import catalogue

START_TIMEOUT = 180.0  # seconds; RabbitMQ needs about 10 on an idle machine, and minutes on a busy one
_LOG_LINES_IN_ERROR = 5


class Broker:
    """A broker on 127.0.0.1, with a random password and its data in a temporary folder.

    `start_redis` and `start_rabbitmq` return one. `stop`, the end of a `with` block, or the end of this
    process for any reason kills the broker and removes the folder.

    Attributes
    ----------
    name: the name of the product, such as "Redis".
    port: the port for clients.
    password: the password, which is also part of `url`.
    folder: the temporary folder with its configuration, logs and data.
    """

    folder: Path

    def __init__(self, name: str, ready_text: str) -> None:
        """Choose a port and a password. The broker is ready once its output contains `ready_text`."""
        self.name = name
        self.port = free_port()
        self.password = generate_password()
        self._ready_text = ready_text
        self._url = ""
        self._supervisor = supervisor()
        self._processes: dict[int, asyncio.Event] = {}  # process ID -> set once the process has exited
        self._logs: list[Path] = []
        self._stopped = False

    def __repr__(self) -> str:
        return f"{self.name}: {'stopped' if self._has_ended() else 'started'}"

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    @property
    def url(self) -> str:
        """The URL for a client, including the password. Waits until the broker is ready; see `wait`."""
        self.wait()
        return self._url

    def wait(self, timeout: float = START_TIMEOUT) -> None:
        """Wait until the broker accepts clients.

        Raises ServerError if it has exited, or if it is not ready after `timeout` seconds. A timeout or an
        interrupt leaves it starting.
        """
        try:
            run(self._until_ready(), timeout)
        except TimeoutError:
            raise ServerError(
                f"{self.name} is not ready after {timeout:g} s.",
                "It is still starting. Close some other programs, and try again.",
            ) from None

    def processes(self) -> list[psutil.Process]:
        """Return the broker's running processes, including their descendants."""
        processes = []
        for pid, exited in self._processes.items():
            with contextlib.suppress(psutil.NoSuchProcess):
                if not exited.is_set():
                    process = psutil.Process(pid)
                    processes += [process, *process.children(recursive=True)]
        return processes

    def listeners(self) -> set[tuple[str, int]]:
        """Return the (IP address, port) pairs on which its processes accept TCP connections."""
        sockets = []
        for process in self.processes():
            with contextlib.suppress(psutil.NoSuchProcess):
                sockets += sockets_of(process, "tcp")
        return {(s.laddr.ip, s.laddr.port) for s in sockets if s.status == psutil.CONN_LISTEN}

    def stop(self) -> None:
        """Kill the broker, wait until it has exited, and remove its data. A second call does nothing."""
        run(uninterrupted(self._stop()))

    # for the modules that start a broker

    def start(self, url: str, setup: Callable[[], Awaitable[None]]) -> None:
        """Create `folder`, and run `setup` on natslab's loop to write files there and call `spawn`.

        If that fails or is interrupted, the broker is stopped. `url` becomes the URL for clients.
        """

        async def create() -> None:
            self.folder = await self._supervisor.make_folder()
            await setup()

        async def create_or_clean_up() -> None:
            try:
                await uninterrupted(create())
            except BaseException:
                await uninterrupted(self._stop())
                raise

        self._url = url
        run(create_or_clean_up())

    async def spawn(self, argv: list[str], env: Mapping[str, str]) -> None:
        """Start a process in `folder`, with only the variables in `env`. Start the broker's own last."""
        exited = asyncio.Event()

        def on_event(event: str, code: int) -> None:
            if event in ("exited", "lost"):
                exited.set()

        log = self.folder / f"{Path(argv[0]).name}.log"
        pid = await self._supervisor.start(argv, log, None, on_event, dict(env), cwd=self.folder)
        self._processes[pid] = exited
        self._logs.append(log)

    def _has_ended(self) -> bool:
        """Return whether the broker was stopped, or one of its processes has exited."""
        return self._stopped or any(exited.is_set() for exited in self._processes.values())

    async def _until_ready(self) -> None:
        """Wait for the ready text in the log; connecting might reach another program on the same port."""
        while not self._has_ended():
            if self._ready_text in _read_log(self._logs[-1]):
                return
            await asyncio.sleep(0.05)
        if self._stopped:
            raise ServerError(f"{self.name} has been stopped.", "Start a new one.")
        lines = [line.strip() for log in self._logs for line in _read_log(log).splitlines() if line.strip()]
        output = " ".join(lines[-_LOG_LINES_IN_ERROR:]) or "nothing"
        raise ServerError(
            f"{self.name} has exited. It last printed: {output}",
            f"For the whole output, see {self._logs[-1]}. Fix the cause, and start a new one.",
        )

    async def _stop(self) -> None:
        """Kill each process and its descendants, and then remove the folder."""
        self._stopped = True
        with contextlib.suppress(ServerError):  # the supervisor has died, and the processes with it
            for pid, exited in reversed(self._processes.items()):
                await self._supervisor.signal_group(pid, Signal.SIGKILL)
                await exited.wait()
            if hasattr(self, "folder"):
                await self._supervisor.remove_folder(self.folder)


def find_server(peer: str) -> str:
    """Return the absolute path of a peer's server program. Raises ServerError if the peer is missing."""
    path = catalogue.find(peer)
    if path is None:
        raise ServerError(
            f"This needs {catalogue.PEERS[peer].description}.", catalogue.installation_hint([peer])
        )
    return os.path.abspath(path)


def _read_log(path: Path) -> str:
    """Return the text of a log file; "" if it cannot be read."""
    try:
        return path.read_text("utf-8", "replace")
    except OSError:
        return ""
