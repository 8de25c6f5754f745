"""When waiting work counts as a stall, from events and a clock that the test supplies."""

from types import SimpleNamespace

import pytest

from natslab.servers.programs.messages import Fault, Status, Step, Struck
from natslab.tools.explorer.plan import Pace
from natslab.tools.explorer.stalls import StallWatch, Suspicion, find_patience, find_suspicions
from natslab.tools.explorer.tracker import Tracker

CONSUMER = ("JOBS", "w")
DELIVERY = Step(0, "worker", 1, "delivery", "jobs", 1, "$JS.ACK.JOBS.w.1.1.1.1.0")
PROGRESS = Step(15, "worker", 1, "progress", reference=DELIVERY.reference)
AGAIN = Step(30, "worker", 1, "delivery", "jobs", 2, "$JS.ACK.JOBS.w.2.1.2.1.0")
BOUND = {"num_ack_pending": 1, "push_bound": True}
DISCONNECT = Step(0, "worker", 1, "disconnect")


def pull(at=0, expires=0):
    return Step(at, "worker", 1, "pull", "_INBOX.a", reference="JOBS.w", batch=1, expires=expires)


def find_stall_time(steps, *, status=None, gone=False, config=(), **info):
    """Return the second at which a stall is reported, if nothing happens after `steps`; None if never."""
    tracker, watch = Tracker(), StallWatch(20)
    for step in steps:
        tracker.add(step)
    tracker.worked = 0
    info = {"num_ack_pending": 0, "config": {"ack_wait": 30 * 10**9, **dict(config)}, **info}
    consumers = SimpleNamespace(waiting={CONSUMER: "work"}, infos={CONSUMER: info}, gone=[CONSUMER] * gone)
    copy = SimpleNamespace(label="worker", state="running", status=status or Status("worker", 1, 1, 1))
    return next(
        (now for now in range(300) if watch.update(find_suspicions(tracker, consumers, [copy]), now)), None
    )


@pytest.mark.parametrize(
    ("steps", "options", "second"),
    [
        pytest.param([pull()], {}, 20, id="nobody asks"),
        pytest.param([pull()], {"num_waiting": 1}, None, id="a pull is waiting"),
        pytest.param([pull()], {"push_bound": True}, None, id="a subscriber is bound"),
        pytest.param([pull(at=15)], {}, 35, id="it polled later"),
        pytest.param([pull(expires=60)], {}, 70, id="the lost pull expires"),
        pytest.param([pull(expires=3600)], {}, 20, id="it expires too late"),
        pytest.param([pull(at=-1, expires=60), DELIVERY], {}, 20, id="that pull was answered"),
        pytest.param([pull(at=-9, expires=60), DELIVERY, DISCONNECT], {}, 70, id="the next may be lost"),
        pytest.param([DELIVERY], {"config": {"idle_heartbeat": 30 * 10**9}}, 190, id="slow heartbeats"),
        pytest.param([DELIVERY], {"num_ack_pending": 1}, 40, id="a living holder has the ack wait"),
        pytest.param(
            [DELIVERY, PROGRESS], {"num_ack_pending": 1}, 55, id="and again after its last in-progress ack"
        ),
        pytest.param([DELIVERY], BOUND, None, id="a subscriber is at work"),
        pytest.param([DELIVERY, AGAIN], BOUND, 50, id="it ignores the redelivery too"),
        pytest.param([DELIVERY, PROGRESS, AGAIN], BOUND, None, id="it had reported progress"),
        pytest.param(
            [DELIVERY, AGAIN], BOUND | {"config": {"max_deliver": 3}}, None, id="max_deliver ends it"
        ),
        pytest.param([DELIVERY, DISCONNECT], {"num_ack_pending": 1}, 20, id="a dead one has not"),
        pytest.param([DELIVERY], {"gone": True, "config": {"idle_heartbeat": 10**10}}, 70, id="heartbeats"),
        pytest.param([pull(at=15)], {"gone": True, "num_waiting": 1}, 20, id="pulls from a deleted consumer"),
        pytest.param(
            [pull()], {"status": Status("worker", 0, 1, 1), "num_waiting": 1}, 20, id="disconnected"
        ),
        pytest.param([pull()], {"status": Status("worker")}, None, id="still starting"),
        pytest.param(
            [pull(), Struck(Fault("freeze", "delivery", "", 1), DELIVERY, "n1")], {}, None, id="frozen"
        ),
    ],
)
def test_stall_is_reported_only_after_every_timer_that_could_end_it(steps, options, second):
    assert find_stall_time(steps, **options) == second


def test_interrupted_suspicion_starts_again():
    watch, suspicion = StallWatch(20), Suspicion("w", "idle for {}")
    assert not any(watch.update([suspicion] * (now != 15), now) for now in range(36))
    assert watch.update([suspicion], 36) and watch.longest == 20


@pytest.mark.parametrize("slow", ["handling", "waiting", "settling", "starting"])
def test_patience_grows_with_the_programs_own_pace(slow):
    assert [find_patience(timeout, Pace(**{slow: 5})) for timeout in (1, 60)] == [25, 60]
