"""A wait that times out says what the tape shows about it, or nothing."""

import pytest
from msgspec.structs import replace

from natslab.commands.jobs.timeout_hint import explain_missing
from natslab.errors import Timeout
from natslab.tape.event import Conn, Link, Many, Pub, Recv, Sub
from tests.kit.wording import mentions

SUB = Sub(client="ann", sid=1, subject="news.*")
GOT = Recv(id="1", client="ann", sid=1, subject="news.sport")


def pub(subject="news.sport", client="pat", **fields):
    return Pub(id="1", client=client, subject=subject, **fields)


def explain(*events):
    places = ("ann", "n1", "A"), ("pat", "n2", "A"), ("eve", "n1", "B")
    opened = [Conn(client=client, place=place, account=account) for client, place, account in places]
    return explain_missing([replace(event, t=t) for t, event in enumerate([*opened, *events])], "ann")


@pytest.mark.parametrize(
    ("events", "facts"),
    [
        ([pub(), SUB], ["after", "news.sport"]),
        ([pub(), SUB, pub("new.sport"), pub("_INBOX.x")], ["only to new.sport."]),
        ([SUB, Conn(client="ann", state="closed"), pub(), Conn(client="ann", account="A"), SUB], ["after"]),
        ([SUB, pub(), GOT], ["1 matching"]),
        ([SUB, Link(a="n1", b="n2", state="cut"), pub()], ["n1", "n2", "cut"]),
        ([SUB, Conn(client="ann", state="lost"), pub()], ["not connected"]),
    ],
)
def test_a_known_cause_is_named(events, facts):
    hint = explain(*events)
    assert all(fact in hint for fact in facts), hint


@pytest.mark.parametrize(
    "events",
    [
        [SUB],
        [pub(), pub("other"), SUB],
        [pub(client="eve"), SUB],
        [pub(dry=True), SUB],
        [SUB, pub()],
        [SUB, pub("mapped"), GOT],
        [SUB, Many(client="pat", way="pub", subject="other", count=500)],
        [SUB, Link(a="n1", b="n3", state="cut"), pub()],
        [SUB, Link(a="n1", b="n2", state="cut"), Link(a="n1", b="n2"), pub()],
        [Sub(client="ann", sid=1, subject="$SYS.>"), pub()],
    ],
)
def test_without_a_known_cause_there_is_no_advice(events):
    assert explain(*events) == ""


@pytest.mark.slow
def test_a_late_subscriber_learns_that_it_was_late(lab):
    lab.run("pub hint.late x")
    late = lab.run("sub hint.late --as latecomer")
    with pytest.raises(Timeout) as raised:
        late.wait(count=1, timeout=0.1)
    late.stop()
    assert mentions(raised.value.hint, "latecomer", "after", "hint.late")
