"""The dead letters view follows a message on a real server, and says where it cannot."""

from __future__ import annotations

from natslab.tape.event import Ack, Drop, Snap, Store
from natslab.views import deadletters
from natslab.views.deadletters.fold import MESSAGES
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


def test_given_up_parked_and_sent_back(desk: Desk) -> None:
    desk.do(*QUEUE, "nats pub jobs bad -J -H Nats-Msg-Id:a", *FAIL)
    words = desk.until("Message 1 of JOBS was given up after 2 attempts: it is still stored.", "deadletters")
    assert "2 naks" in words and desk.do("js stream get JOBS 1").data == b"bad"
    assert desk.says("deadletters", "JOBS", "others").startswith("No message")
    desk.do("nats pub dead bad -J", "js stream rmm JOBS 1 -f")
    assert "DEAD 1: stored" in desk.until("it is parked", "deadletters", "JOBS", "crew")
    desk.do("nats pub jobs bad -J -H Nats-Msg-Id:a")
    assert "it is parked" in desk.until("A redrive was not stored", "deadletters")
    desk.do("nats pub jobs bad -J")
    desk.until("it is sent back", "deadletters")
    desk.do(*FAIL)
    desk.until("2 dead letters: 1 still stored, 1 dead again.", "deadletters")
    desk.do("nats pub jobs bad -J", f"{NEXT} --ack")
    desk.until("1 dead again, 1 done after all.", "deadletters")
    desk.do("js stream rm JOBS -f")
    desk.until("No message", "deadletters")


def test_a_term_loses_what_was_not_copied_before(desk: Desk) -> None:
    desk.do(*QUEUE, "nats pub jobs 'job {{Count}}' --count 3 -J", f"{NEXT} --count 3 --hold")
    desk.do("nats pub dead 'job 2' -J", "natslab term JOBS crew 1 --reason '<b>'", "natslab term JOBS crew 2")
    desk.do("js stream rmm JOBS 3 -f")  # the server's own term makes no dead letter
    assert "term: <b>" in desk.until("2 dead letters: 1 gone, 1 parked.", "deadletters")


def test_equal_payloads_are_no_redrives(desk: Desk) -> None:
    desk.do(*QUEUE, "nats pub jobs job --count 2 -J", f"{NEXT} --ack", *FAIL, "nats pub jobs job -J")
    assert "not followed" in desk.until("it is still stored", "deadletters")


def test_silence_and_copies_that_the_server_makes(desk: Desk) -> None:
    desk.do(
        "js stream add JOBS --subjects jobs --defaults",
        "js stream add COPY --mirror JOBS --defaults",
        "js stream add ALL --source JOBS --defaults",
        "js consumer add JOBS crew --pull --max-deliver 1 --wait 200ms --defaults",
    )
    desk.do("nats pub jobs slow -J", f"{NEXT} --hold", f"{NEXT} --wait 500ms")
    desk.until("every copy is caught up", "mirrors")
    desk.until("given up after 1 attempt: it is still stored", "deadletters")


def test_many_are_counted_and_few_kept() -> None:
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
    assert len(state.messages) <= 2 * MESSAGES
    for why, now in ("acked", "still stored"), ("purged", "not known"):
        deadletters.fold(state, Drop(stream=stream, why=why, count=300))
        assert deadletters.describe(state)[0] == f"400 dead letters; of the newest 200: 200 {now}."
        check(deadletters, state)
    deadletters.fold(state, Snap(what="pending", data={"stream": stream, "consumer": "c", "singly": False}))
    assert "there may be more" in deadletters.describe(state)[1]
