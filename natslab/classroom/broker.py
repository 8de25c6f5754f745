"""The nats-server of a class: the hub, or a leafnode of it."""

from __future__ import annotations

import asyncio
import contextlib
import signal
from pathlib import Path

from natslab.classroom.protocol import FROM_LEARNERS, FROM_TEACHER
from natslab.classroom.ticket import Ticket
from natslab.errors import ServerError
from natslab.servers.config.quoting import quote
from natslab.servers.process import binary, disk
from natslab.servers.process.supervisor import supervisor

USER = "owner"
_START = 20.0  # seconds
# Pings find a network that went away without a word; the deadline keeps it from holding up the others.
_COMMON = 'ping_interval: "5s"\nwrite_deadline: "2s"\nmax_payload: 4MB'


def hub(ticket: Ticket) -> str:
    """The teacher's configuration: the login of the class may report and listen, and only as a leafnode."""
    return f"""{_COMMON}
listen: "127.0.0.1:{ticket.teacher_port}"
leafnodes {{ listen: "127.0.0.1:{ticket.port}", no_advertise: true }}
accounts {{ CLASS {{ users: [
  {{ user: {USER}, password: {quote(ticket.secret)}, allowed_connection_types: [STANDARD] }}
  {{ user: learner, password: {quote(ticket.code)}, allowed_connection_types: [LEAFNODE]
     permissions: {{ publish: [{quote(FROM_LEARNERS)}], subscribe: [{quote(FROM_TEACHER)}] }} }}
] }} }}
"""


def leaf(ticket: Ticket, port: int, password: str) -> str:
    """A learner's configuration."""
    url = f"nats-leaf://learner:{ticket.code}@{ticket.host}:{ticket.port}"
    return f"""{_COMMON}
listen: "127.0.0.1:{port}"
authorization {{ user: {USER}, password: {quote(password)} }}
leafnodes {{ remotes: [{{ url: {quote(url)} }}] }}
"""


class Broker:
    """One server under the supervisor, so that it ends with the kernel. Belongs to natslab's loop."""

    def __init__(self) -> None:
        self._folder: Path | None = None
        self._pid = 0
        self._ended = asyncio.Event()

    async def start(self, configuration: str) -> bool:
        """Start it anew; False when it does not come up, as when its port is taken. Raises ServerError."""
        await self.stop()
        folder = self._folder = await supervisor().make_folder()
        disk.write(folder / "class.conf", configuration)
        ended = self._ended = asyncio.Event()

        def heard(what: str, code: int) -> None:
            if what in ("exited", "lost"):
                ended.set()

        argv = [str(binary.find()), "-c", str(folder / "class.conf")]
        self._pid = await supervisor().start(argv, folder / "log", None, heard)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(_START):
                while not ended.is_set():
                    if self.logged("Server is ready"):
                        return True
                    await asyncio.sleep(0.02)
        return False

    def logged(self, words: str) -> bool:
        """Whether its log has these words."""
        try:
            return self._folder is not None and words.encode() in (self._folder / "log").read_bytes()
        except OSError:
            return False

    async def stop(self) -> None:
        """End it, and remove its files."""
        pid, folder, self._pid, self._folder = self._pid, self._folder, 0, None
        with contextlib.suppress(ServerError):  # without a supervisor it is gone already
            if pid and not self._ended.is_set() and await supervisor().signal(pid, signal.SIGKILL):
                await self._ended.wait()
            if folder is not None:
                await supervisor().remove_folder(folder)
