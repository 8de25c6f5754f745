"""Clients report their work on messages, and `why` explains what they left unfinished."""

import contextlib

import nats
import pytest

import natslab
from natslab.tape.client_reports import decode_work
from natslab.tape.event import Conn, Pub, Snap
from natslab.tape.journal import find_baseline
from natslab.why.answers import ask
from tests.kit.waiting import TIMEOUT


async def send_and_work(client):
    """Send four messages to itself: one is finished, one fails, one stays buffered, and one finds no room."""
    natslab.report_ready(client)
    jobs = await client.subscribe("jobs", pending_msgs_limit=3)
    for number in (11, 12, 13, 14):
        with natslab.sending(client, number):
            await client.publish("jobs", b"")
    await client.flush()
    await client.flush()
    with natslab.working(await jobs.next_msg(TIMEOUT), 2):
        pass
    with contextlib.suppress(KeyError), natslab.working(await jobs.next_msg(TIMEOUT)):
        raise KeyError
    with contextlib.suppress(KeyError), natslab.sending(client, 15) as report_retry:
        report_retry()
        raise KeyError
    await client.close()


def record(lab, connecting):
    before = lab.tape.head
    lab.run_coroutine(send_and_work(lab.run_coroutine(connecting)))
    lab.settle()
    return lab.tape.between(before, lab.tape.head)


def test_reports_name_their_messages(lab):
    events = record(lab, lab.connect("worker"))
    ids = [event.id for event in events if isinstance(event, Pub)]
    reports = [(r.state, r.id, r.number or r.seconds) for r in map(decode_work, events) if r]
    assert [each[1:] for each in reports if each[0] == "sending"] == list(
        zip(ids, range(11, 15), strict=True)
    )
    assert [each for each in reports if each[0] not in ("sending", "sent")] == [
        ("ready", "", 0), ("dropped", ids[3], 0), ("started", ids[0], 2), ("finished", ids[0], 0),
        ("started", ids[1], 0), ("failed", ids[1], 0), ("retrying", "", 15), ("abandoned", "", 15),
    ]  # fmt: skip
    answers = [tuple(a.sentence for a in ask(lab.tape, id).items if a.topic == "unfinished") for id in ids]
    assert list(map(len, answers)) == [0, 1, 1, 1] and len(set(answers)) == 4


def test_a_skipped_or_retried_message_is_not_unfinished(lab):
    async def work():
        client = await lab.connect("retrier")
        jobs = await client.subscribe("retried")
        for _ in range(2):
            await client.publish("retried", b"")
            message = await jobs.next_msg(TIMEOUT)
        with contextlib.suppress(KeyError), natslab.working(message):
            raise KeyError
        with natslab.working(message):
            pass
        await client.close()

    lab.run_coroutine(work())
    assert "unfinished" not in [answer.topic for answer in lab.run("natslab why retrier")]


@pytest.mark.parametrize("value", [2**70, -1, "2s", None, float("nan")])
@pytest.mark.parametrize("block", [natslab.sending, natslab.working])
def test_a_bad_number_is_refused(block, value):
    with pytest.raises(natslab.CommandError), block(None, value):
        pass


def test_a_plain_client_reports_nothing(lab):
    assert not any(map(decode_work, record(lab, nats.connect(**lab.login))))


def test_a_shortened_tape_keeps_only_which_open_clients_are_ready():
    steps = ("a", "ready"), ("b", "ready"), ("a", "started")
    events = [Snap(what="work", data={"client": client, "state": state}) for client, state in steps]
    assert find_baseline([*events, Conn(client="b", state="closed")]) == events[:1]
