"""The commands of "A live class" in docs/teaching.md. The teacher is a kernel; this process is a learner."""

from __future__ import annotations

import json
import os
import re

import pytest
from jupyter_client.manager import start_new_kernel

from natslab import Lab
from natslab.course.classroom.protocol import FROM_LEARNERS, Report, Vote
from natslab.course.classroom.ticket import ticket_path
from natslab.course.commands import attendance
from natslab.errors import LabError
from natslab.loop import run
from natslab.servers.process.ports import free_port
from tests.kit.external_nats import go, until
from tests.manual import ROOT

PAGE = (ROOT / "docs" / "teaching.md").read_text(encoding="utf-8")
SECTION = PAGE.partition("## A live class")[2].partition("\n#")[0]
PRESENT = "sum(person.is_present for person in room.member.roster.people().values())"


@pytest.fixture
def kernel(tmp_path):
    (tmp_path / "teacher").mkdir()
    manager, client = start_new_kernel(
        cwd=str(tmp_path / "teacher"), env={**os.environ, "JPY_SESSION_NAME": "class.ipynb"}
    )
    yield manager, client
    client.stop_channels()
    manager.shutdown_kernel(now=True)


@pytest.mark.slow
def test_documented_class_survives_lab_and_kernel_restarts(kernel, forward, tmp_path):
    manager, client = kernel
    lines = {line.split()[2]: line for line in re.findall(r"(?m)^%natslab class .*", SECTION)}
    near, far = re.search(r"(?m)^ssh -N -L (\d+):127.0.0.1:(\d+) ", SECTION).groups()
    assert far in lines["open"] and near in lines["join"]
    network = forward(free_port())

    def teacher(cell, value="0"):
        reply = client.execute_interactive(cell, user_expressions={"v": value}, timeout=60)["content"]
        assert reply["status"] == "ok", reply
        return reply["user_expressions"]["v"]["data"]["text/plain"].strip("'")

    teacher("%load_ext natslab")
    opening = lines.pop("open").replace(far, str(network.to))
    code = teacher(f"room = {opening}", "room.line.split()[4].upper()")
    joining = lines.pop("join").replace(near, str(network.port)).replace("CODE", code)
    go(joining.replace("YOUR-NAME", "mistyped"))
    go(joining.replace("YOUR-NAME", "first row"))
    go("natslab predict page", "How many?").say("5")
    with pytest.raises(LabError, match="Only the teacher"):
        go(lines["close"])
    # This learner's kernel ends after the vote, so only the saved roster can bring the vote back.
    roster = until(lambda: next(ticket_path().parent.glob("*.roster"), None))
    gone = Report("gone", "kernel", "last row", 0.0, [Vote("page", "How many?", ["1"], 0.0)])
    learner = attendance.current_member()
    until(lambda: run(learner._send(FROM_LEARNERS, gone)) or "last row" in roster.read_text())

    manager.restart_kernel(now=True)
    client.wait_for_ready(60)
    connections = len(network.writers)
    teacher("%load_ext natslab")
    until(lambda: len(network.writers) > connections)  # the hub restarts without a class command

    teacher(f"%natslab up\n{lines.pop('show')}\n%natslab down\n%natslab up")
    card = go(lines.pop("follow"))
    until(lambda: 'data-view="topology"' in card.html(True))
    until(lambda: teacher("room = %natslab class status", PRESENT) == "1")
    with Lab.up(servers=3) as lab:
        teacher(lines.pop("push"))
        until(lambda: lab.servers["n2"].state == "down")
    teacher(lines.pop("save"))
    saved = json.loads((tmp_path / "teacher" / "votes.json").read_text())
    assert saved["votes"] == {
        name: [{"bet": "page", "question": "How many?", "said": [answer]}]
        for name, answer in (("first row", "5"), ("last row", "1"))
    }
    go(lines.pop("leave"))
    teacher(lines.pop("close"))
    assert not lines and not list(card.member.path.parent.iterdir())
