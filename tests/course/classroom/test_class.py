"""A class over a real hub and real leafnodes. The teacher and the learners all run in this process."""

from __future__ import annotations

import contextlib
import json
import socket
import time

import nats
import pytest

from natslab import Lab
from natslab.course.classroom import protocol, ticket
from natslab.course.classroom.member import Member
from natslab.course.classroom.protocol import FROM_TEACHER, Closed, Fault, Report, Vote
from natslab.course.classroom.roster import Roster
from natslab.course.classroom.teacher import Teacher
from natslab.course.commands import attendance
from natslab.course.commands.class_cards import VOTES_ACTION, ClassCard
from natslab.course.commands.interference import find_interference
from natslab.course.lessons import predictions
from natslab.drawing.pen import label
from natslab.drawing.scene import Action, Circle, Group, Scene
from natslab.errors import LabError, NatslabError
from natslab.loop import loop, run
from natslab.playback.followed_view import FollowedView, FollowedViewSender
from natslab.runtime.session import current_session
from natslab.servers.process.ports import free_port
from tests.course.classroom.conftest import PREDICTION
from tests.kit.external_nats import ExternalNats, go, quiet, until
from tests.kit.wording import mentions, stable


@pytest.mark.slow
def test_votes_of_same_named_learners_survive_an_outage(teacher, join, forward, monkeypatch, vote):
    network = forward(teacher.ticket.port)
    first, second = join("<b>A"), join("<b>A", network.port)
    room, card = go("natslab class open"), go("natslab predict copies", PREDICTION)
    assert "&lt;b&gt;A · &lt;b&gt;A (2)" in room.html(True)
    stored = repr(room._repr_mimebundle_())
    assert teacher.ticket.code not in stored and "(2)" not in stored
    shown = card.widget()
    vote(first, "1")
    until(lambda: "1 of 2 voted" in shown.html)
    assert "nl-votes" not in shown.html
    card.say(VOTES_ACTION)

    run(network.stop())
    vote(second, "5")
    with monkeypatch.context() as patch:
        patch.setattr(protocol, "SILENCE", 0.5)
        until(lambda: "<strong>1</strong> offline" in room.html(True))
        until(lambda: not second.connected)
        assert ClassCard(second).text() not in ClassCard(second).html(True)
    run(network.start())
    until(lambda: shown.html.count("width:50%") == 2)

    run(first.leave())
    until(lambda: teacher.roster.tally(card.prediction).counts == {"1": 0, "5": 1})
    go("natslab class close")
    until(lambda: second.over)
    assert not (teacher.roster.people() or teacher.path.exists() or second.path.exists())
    with pytest.raises(LabError, match="Cannot connect"):
        join("late")


@pytest.mark.slow
def test_class_code_only_permits_reporting_and_listening(teacher, join, vote):
    curious, other = join("curious"), join("other")
    overheard, at_hub = [], []

    async def listen(member, into):
        async def heard(message):
            into.append(message.subject)

        for subject in (">", protocol.FROM_LEARNERS):
            await member.client.subscribe(subject, cb=heard)
        await member.client.flush()

    run(listen(curious, overheard))
    run(listen(teacher, at_hub))
    run(curious._send(FROM_TEACHER, Closed()))
    run(curious.client.publish("orders.new"))
    run(curious.client.publish(protocol.FROM_LEARNERS, b"no report"))
    for voted, learner in enumerate((curious, other), 1):
        vote(learner, "5")
        until(
            lambda n=voted: (
                teacher.roster.tally(predictions.parse_prediction("copies", PREDICTION)).voted == n
            )
        )
    so_far = len(overheard)
    until(lambda: len(overheard) > so_far + 1)
    assert (set(overheard), set(at_hub)) == ({FROM_TEACHER}, {protocol.FROM_LEARNERS})
    assert other.check_ticket()

    with pytest.raises(LabError, match=r"rejected .* code"):
        join("mistyped", code="aaaa-aaaa-aaaa")
    url = f"nats://learner:{teacher.ticket.code}@127.0.0.1:{teacher.ticket.teacher_port}"
    with pytest.raises(nats.errors.Error, match="Authorization"):
        run(nats.connect(url, allow_reconnect=False, error_cb=quiet))
    assert teacher.path.stat().st_mode & 0o077 == 0


@pytest.mark.slow
def test_learner_runs_only_faults_and_only_on_a_lab(teacher, join, tmp_path):
    join("A")
    with ExternalNats(tmp_path, jetstream=False) as shop:
        attached = shop.attach("app")
        assert go("natslab class push kill e1").facts["missed"].keys() == {"A"}
        with Lab.up() as lab:
            current_session().select(attached)
            for fault in (Fault("1", "down", []), Fault("2", "kill", ["{='n1'}"])):
                assert not run(teacher.push(fault))["A"][0].done
            assert lab.servers["n1"].state == "up"
            assert not go("natslab class push kill n1").facts["missed"]
            assert lab.servers["n1"].state == "down"
            assert mentions(find_interference(current_session()), "kill n1", "teacher")


@pytest.mark.slow
def test_shared_view_is_escaped_and_newest_teacher_wins(teacher, join, vote):
    card = ClassCard(join("A"))
    card.follow()
    scene = Scene(view="v", title="<img>", height=130, marks=[label('"><img>', 0, 0, "<img>")])
    run(teacher.show(lambda: scene))
    assert "<img" not in until(lambda: "<svg" in (page := card.html(True)) and page)
    second = Teacher(teacher.path, teacher.ticket)
    loop().submit(second.attend())
    run(second.show(lambda: Scene(view="v", title="", height=1, marks=[label("k", 0, 0, "", "jp-Dialog")])))
    until(lambda: "cannot draw" in card.html(True) and teacher._draw is None)
    until(lambda: current_session().state(FollowedView).scene is None)  # nor does a pane get it
    run(teacher._broker.stop())  # one of the two teachers rebinds the port
    vote(card.member, "5")
    until(
        lambda: all(
            card.roster.tally(predictions.parse_prediction("copies", PREDICTION)).voted
            for card in (teacher, second)
        )
    )
    run(Member.leave(second))
    until(lambda: teacher.over)


@pytest.mark.slow
def test_pane_gets_the_teachers_view_without_commands(teacher, join):
    ClassCard(join("A")).follow()
    kill = [Action("natslab kill n1", "Kill")]
    server = Circle(key="server", x=0, y=0, r=9, classes="menu", actions=kill, opens=["raft"], at=7)
    marks = [Group(key="all", marks=[server]), Group(key="kill", marks=[], classes="button", actions=kill)]
    run(teacher.show(lambda: Scene(view="v", title="", height=130, marks=marks, controls=kill)))
    followed, frames = current_session().state(FollowedView), []
    until(lambda: followed.scene)
    with contextlib.closing(FollowedViewSender(followed, frames.append)) as sender:
        sender.receive({"op": "hello", "stage": "pane"})
        scene = until(lambda: frames)[0]["scene"]
    (group,) = scene["marks"]
    assert group["marks"] == [{"kind": "circle", "key": "server", "x": 0, "y": 0, "r": 9}]
    assert scene["controls"] == []


@pytest.mark.parametrize(
    ("options", "votes", "counts"),
    [
        ("", [["1,000"], ["1000.0"], ["rude"], []], {"1000": 2, "not a number": 1}),
        ("- [ ] a\n- [ ] b", [["a", "b"], ["a", "a"], ["c"]], {"a": 2, "b": 1}),
        ("1. a\n2. b", [["b", "a"], ["a"]], {"b → a": 1}),
    ],
)
def test_votes_are_tallied_for_each_kind_of_prediction(options, votes, counts):
    roster = Roster()
    for n, said in enumerate(votes):
        roster.add_report(
            Report(str(n), "new", "A", n, [Vote("x", "What?", said, 2), Vote("x", "Who?", ["a"], 3)])
        )
        roster.add_report(Report(str(n), "old", "A", n, [Vote("x", "What?", ["b"], 1)]))
    assert roster.tally(predictions.parse_prediction("x", f"What?\n{options}")).counts == counts


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "fact"),
    [
        ("join aaaa-aaaa-aaaa A", "HOST:PORT"),
        ("join 127.0.0.1:{} aaaa A", "code"),
        ("join 127.0.0.1:{} aaaa-aaaa-aaaa YOUR-NAME", "name"),
        ("open --port {}", "port"),
        ("push reload n1", "reload"),
        ("push kill n1 n2", "n2"),
        ("push cut --isolate leader(ORDERS)", "class open"),
        ("follow", "class"),
    ],
)
def test_invalid_command_starts_no_class(line, fact, snapshot):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        with pytest.raises(NatslabError) as caught:
            go(f"natslab class {line.format(port)}")
    assert mentions(caught.value, fact)
    assert stable(caught.value, str(port)) == snapshot
    assert attendance.current_member() is None


def test_expired_class_is_not_resumed():
    ticket.write(
        ticket.ticket_path(), ticket.Ticket("127.0.0.1", free_port(), "c", "s", time.time() - 86400, "A")
    )
    assert attendance.current_member() is None and not ticket.ticket_path().exists()


@pytest.mark.slow
def test_hub_refuses_forbidden_leafnode_messages(teacher, join):
    """A real leafnode server does not forward such a message, so the tests above do not reach this guard."""
    learner = join("A")
    login = json.dumps({"user": "learner", "pass": teacher.ticket.code, "name": "by hand"})
    closed = '{"type":"closed"}'
    with socket.create_connection(("127.0.0.1", teacher.ticket.port), 30) as leaf, leaf.makefile() as said:
        said.readline()
        leaf.sendall(f"CONNECT {login}\r\nLMSG {FROM_TEACHER} {len(closed)}\r\n{closed}\r\nPING\r\n".encode())
        assert "Permissions Violation" in next(line for line in said if line.startswith(("-ERR", "PONG")))
    assert learner.check_ticket()
