"""The dead letters view follows a message on a real server, and reports when it cannot."""

from __future__ import annotations

import pytest

from natslab.tape.event import Ack, Drop, Snap, Store
from natslab.views import deadletters
from natslab.views.deadletters.fold import MAX_MESSAGES
from tests.views.pictures import check
from tests.views.test_statements import Desk, desk, shared

__all__ = ["desk", "shared"]

QUEUE = (
    "js stream add JOBS --subjects jobs --retention work --defaults",
    "js stream add DEAD --subjects dead --defaults",
    "js consumer add JOBS crew --pull --max-deliver 2 --defaults",
)
NEXT = "js consumer next JOBS crew"
FAIL = (f"{NEXT} --nak", f"{NEXT} --nak", f"{NEXT} --wait 100ms")


def statuses(desk, *expected, of=()):
    """Wait until the dead letters have these statuses; return the sentences and the table."""
    words = desk.until(lambda s: tuple(trail.status for trail in s.trails()) == expected, "deadletters", *of)
    return [words, *(" | ".join(row) for row in desk.lab.view("deadletters", *of).table().rows)]


def test_dead_letter_is_parked_and_redriven(desk: Desk, snapshot) -> None:
    desk.do(*QUEUE, "nats pub jobs bad -J -H Nats-Msg-Id:a", *FAIL)
    assert statuses(desk, "stored") == snapshot
    assert desk.do("js stream get JOBS 1").data == b"bad"
    assert not desk.state("deadletters", "JOBS", "others").letters
    desk.do("nats pub dead bad -J", "js stream rmm JOBS 1 -f")
    assert statuses(desk, "parked", of=("JOBS", "crew")) == snapshot
    desk.do("nats pub jobs bad -J -H Nats-Msg-Id:a")
    desk.until(lambda s: s.trails()[0].redrive and s.trails()[0].redrive.duplicate, "deadletters")
    assert statuses(desk, "parked") == snapshot
    desk.do("nats pub jobs bad -J")
    assert statuses(desk, "redriven") == snapshot
    desk.do(*FAIL)
    assert statuses(desk, "dead again", "stored") == snapshot
    desk.do("nats pub jobs bad -J", f"{NEXT} --ack")
    assert statuses(desk, "dead again", "done")[0] == snapshot
    desk.do("js stream rm JOBS -f")
    assert statuses(desk) == snapshot


def test_term_loses_a_message_that_was_not_copied(desk: Desk, snapshot) -> None:
    desk.do(*QUEUE, "nats pub jobs 'job {{Count}}' --count 3 -J", f"{NEXT} --count 3 --hold")
    desk.do("nats pub dead 'job 2' -J", "natslab term JOBS crew 1 --reason '<b>'", "natslab term JOBS crew 2")
    desk.do("js stream rmm JOBS 3 -f")  # the server's own term makes no dead letter
    assert statuses(desk, "gone", "parked") == snapshot
    assert [letter.reason for letter in desk.state("deadletters").letters.values()] == ["<b>", ""]


def test_identical_payloads_are_not_redrives(desk: Desk, snapshot) -> None:
    desk.do(*QUEUE, "nats pub jobs job --count 2 -J", f"{NEXT} --ack", *FAIL, "nats pub jobs job -J")
    assert statuses(desk, "stored") == snapshot
    assert not desk.state("deadletters").trails()[0].followed


@pytest.mark.slow
def test_mirrors_and_sources_do_not_park_expired_letter(desk: Desk) -> None:
    desk.do(
        "js stream add JOBS --subjects jobs --defaults",
        "js stream add COPY --mirror JOBS --defaults",
        "js stream add ALL --source JOBS --defaults",
        "js consumer add JOBS crew --pull --max-deliver 1 --wait 200ms --defaults",
    )
    desk.do("nats pub jobs slow -J", f"{NEXT} --hold", f"{NEXT} --wait 500ms")
    desk.until(lambda s: s.streams["COPY"].messages == s.streams["ALL"].messages == 1, "mirrors")
    statuses(desk, "stored")
    (trail,) = desk.state("deadletters").trails()
    assert (trail.letter.attempts, trail.copy) == (1, None)


def test_total_is_exact_and_state_is_bounded() -> None:
    state, stream = deadletters.start(()), "W" * 60
    for seq in range(1, 10_001):
        payload = f"{seq} {stream}".encode()
        deadletters.fold(
            state, Store(t=seq, stream=stream, seq=seq, subject=stream, payload=payload, size=66)
        )
        if seq % 25 == 0:
            deadletters.fold(
                state, Ack(t=seq, stream=stream, consumer=stream, seq=seq, verb="exhausted", attempt=50)
            )
    assert len(state.messages) <= 2 * MAX_MESSAGES
    for why, now in ("acked", "stored"), ("purged", "not known"):
        deadletters.fold(state, Drop(stream=stream, why=why, count=300))
        assert (state.total, [trail.status for trail in state.trails()]) == (400, [now] * 200)
        check(deadletters, state)
    deadletters.fold(state, Snap(what="pending", data={"stream": stream, "consumer": "c", "singly": False}))
    assert state.fast == [stream]
    check(deadletters, state)
