"""Tests for the steps that the sequence view derives from observations, on hand-written events."""

import pytest

from natslab.playback.player import Player
from natslab.tape.event import Ack, Conn, Deliver, Mark, Pub, Server, Snap
from natslab.tape.observations import Observation, Significance
from natslab.tape.tape import Tape
from natslab.views import sequence
from natslab.views.sequence.labels import BUFFERED
from natslab.views.sequence.observed import concerns
from tests.views.pictures import assert_legible, keyed

MESSAGE = {"stream": "JOBS", "consumer": "w", "seq": 1, "client": "worker"}


def draw(*events, detail=False):
    """Put the events on a tape, 0.4 s apart, and return the marks of its sequence diagram by key."""
    tape = Tape()
    for i, event in enumerate([Server(name="n1", state="up"), *events]):
        event.t = 1 + i * 0.4
        tape.append(event)
    scene = Player(tape, "sequence").scene(tape.head, detail=detail)
    tape.close()
    assert_legible(scene)
    return keyed(scene)


def publish(number):
    return Pub(id=str(number), client="till", subject="orders", source="clients", place="n1")


def is_dashed(marks, event):
    return "dash" in marks[f"step/{event.n}/sent/line"].classes.split()


def test_only_publishes_that_a_killed_server_never_read_are_drawn_as_lost():
    read, unread, buffered = map(publish, range(3))
    kill = Server(name="n1", state="down", why="killed")
    marks = draw(
        *(Server(name="n1", state="frozen"), read, Server(name="n1", state="up")),
        *(Server(name="n1", state="frozen"), unread, kill),
        *(Conn(client="till", state="lost"), buffered),
    )
    publishes = read, unread, buffered
    assert [is_dashed(marks, each) for each in publishes] == [False, True, False]
    assert [BUFFERED in str(marks[f"step/{each.n}/sent"]) for each in publishes] == [False, False, True]
    assert f"step/{kill.n}/note" in marks


@pytest.mark.parametrize("detail", [False, True])
def test_in_progress_acks_do_not_push_their_delivery_out_of_the_picture(detail):
    delivery, acks = Deliver(**MESSAGE), [Ack(verb="wpi", **MESSAGE) for _ in range(12)]
    marks = draw(delivery, *acks, Ack(verb="ack", **MESSAGE), detail=detail)
    assert f"step/{delivery.n}/received" in marks
    assert [ack for ack in acks if f"step/{ack.n}/sent" in marks] == (acks if detail else [acks[0], acks[-1]])
    assert detail or any(key.startswith("omitted/") and "10 " in str(mark) for key, mark in marks.items())


def test_sigterm_is_a_note_on_the_lane_of_its_program():
    started = Snap(what="program", data={"client": "worker", "state": "started"})
    signal = Mark(what="fault", text="natslab term worker")
    marks = draw(started, Deliver(**MESSAGE), signal)
    assert f"step/{signal.n}/note" in marks


def test_purge_is_no_headline_because_it_is_not_drawn():
    purge, loss = (
        Observation("removed", "JOBS", reason=reason, significance=Significance.CHANGE)
        for reason in ("purged", "consumer deleted")
    )
    assert concerns(sequence.start(), loss) and not concerns(sequence.start(), purge)
