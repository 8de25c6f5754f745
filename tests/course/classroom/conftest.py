"""A class on one machine: each participant has a folder, and a TCP relay simulates the network."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
import time

import pytest

from natslab.course.classroom import member, protocol, ticket
from natslab.course.classroom import teacher as teacher_module
from natslab.course.classroom.learner import Learner
from natslab.course.commands import attendance, prediction
from natslab.course.commands.attendance import run_pushed_fault
from natslab.course.lessons import predictions
from natslab.loop import run
from natslab.runtime.session import current_session
from natslab.servers.process.ports import free_port
from tests.kit.external_nats import go, until

PREDICTION = "How many copies?\n- 1\n- 5"


class Forward:
    """Forward one port of 127.0.0.1 to another, like `ssh -L`."""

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
    current_session().state(prediction.PredictionCards).clear()
    for module, pace in ((protocol, "HEARTBEAT"), (teacher_module, "HEARTBEAT"), (member, "TICK")):
        monkeypatch.setattr(module, pace, 0.1)
    yield
    if (own := attendance.current_member()) is not None:
        run(member.Member.leave(own))
    assert attendance.current_member() is None


@pytest.fixture
def teacher():
    return go("natslab class open").member


@pytest.fixture
def join(teacher, tmp_path):
    joined = []

    def one(name, port=teacher.ticket.port, code=teacher.ticket.code, folder=None):
        own = ticket.Ticket("127.0.0.1", port, code, secrets.token_hex(), time.time(), name)
        learner = Learner(tmp_path / own.secret, own, run_pushed_fault, folder)
        run(learner.enter())
        joined.append(learner)
        until(lambda: any(person.joined == own.issued for person in teacher.roster.people().values()))
        return learner

    yield one
    for learner in joined:
        learner.path.unlink(missing_ok=True)
    until(lambda: all(learner.over for learner in joined))


@pytest.fixture
def vote():
    def send(learner, choice):
        prediction = predictions.parse_prediction("copies", PREDICTION)
        prediction.choose(choice)
        learner.vote(prediction)

    return send
