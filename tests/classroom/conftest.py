"""A class on this machine: each person has a folder, and a relay stands for the network."""

from __future__ import annotations

import asyncio
import contextlib

import pytest

from natslab.classroom import member, protocol, teacher
from natslab.commands.learning import attendance, bet
from natslab.loop import run
from natslab.servers.process.ports import free_port


class Forward:
    """What `ssh -L` does, from one port of 127.0.0.1 to another."""

    def __init__(self, to):
        self.port, self.to, self.writers = free_port(), to, []

    async def start(self):
        self.server = await asyncio.start_server(self._accept, "127.0.0.1", self.port)

    async def stop(self):
        self.server.close()
        for writer in self.writers:
            writer.close()

    async def _accept(self, reader, writer):
        with contextlib.closing(writer), contextlib.suppress(OSError):
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self.to)
            self.writers += [writer, far_writer]
            await asyncio.gather(self._copy(reader, far_writer), self._copy(far_reader, writer))

    async def _copy(self, reader, writer):
        with contextlib.closing(writer), contextlib.suppress(OSError):
            while data := await reader.read(65536):
                writer.write(data)


@pytest.fixture
def forward():
    made = []

    def start(to):
        made.append(Forward(to))
        run(made[-1].start())
        return made[-1]

    yield start
    for one in made:
        run(one.stop())


@pytest.fixture(autouse=True)
def own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(bet, "_asked", {})
    for module, pace in ((protocol, "HEARTBEAT"), (teacher, "HEARTBEAT"), (member, "TICK")):
        monkeypatch.setattr(module, pace, 0.1)
    yield
    if (own := attendance.current()) is not None:
        run(member.Member.end(own))
    assert attendance.current() is None
