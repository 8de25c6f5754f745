"""A client's buffer and work, from hand-written events."""

import msgspec
import pytest

from natslab.tape.event import HUNG_UP, Conn, Recv, Snap, Sub
from natslab.tape.work import MAX_HELD, Job, Worker, fold_work


def receive(*ids, subject="jobs"):
    return [Recv(id=str(id), client="w", sid=len(subject), subject=subject) for id in ids]


def report(state, id=""):
    return Snap(what="work", data={"client": "w", "state": state, "id": id})


def fold(*events):
    """Return the states of all jobs, having restored the worker from a checkpoint after each event."""
    worker = Worker()
    for event in events:
        fold_work(worker, event)
        worker = msgspec.msgpack.decode(msgspec.msgpack.encode(worker), type=Worker[Job])
    return {job.message: job.state for job in (*worker.recent, *worker.working, *worker.buffer)}


def test_first_report_reveals_the_buffer_of_its_subscription_only():
    events = *receive(*"abc"), *receive("x", subject="config"), report("ready"), report("started", "b")
    states = fold(*events, Conn(client="w", state="closed"))
    assert states == {"a": "received", "b": "abandoned", "c": "abandoned", "x": "received"}


def test_no_work_is_expected_while_the_subscription_is_ambiguous():
    events = report("ready"), Sub(client="w", sid=4, subject="jobs"), *receive("x", subject="config")
    assert fold(*events, Conn(client="w", state="closed")) == {"x": "received"}


@pytest.mark.parametrize(
    ("t", "why", "states"),
    [
        (0, "", ("abandoned", "abandoned")),
        (9, "", ("failed", "abandoned")),
        (0, HUNG_UP, ("failed", "received")),
    ],
)
def test_close_abandons_the_buffer_and_the_work_that_it_has_cancelled(t, why, states):
    events = report("ready"), *receive(*"ab"), report("started", "a"), report("failed", "a")
    assert tuple(fold(*events, Conn(t=t, client="w", state="closed", why=why)).values()) == states


def test_it_is_bounded():
    worker = Worker()
    for event in (*receive(*range(99)), report("ready"), *receive(*range(2 * MAX_HELD))):
        fold_work(worker, event)
    assert (len(worker.buffer), len(worker.recent)) == (MAX_HELD, Worker.MAX_RECENT)
