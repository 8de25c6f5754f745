"""The queue view of a consumer's workers: the state of each job, and which worker is slow or was killed."""

import pytest

from natslab.playback.player import Player
from natslab.tape.event import Ack, Conn, Deliver
from natslab.tape.observations.faults import SEVERED
from natslab.tape.tape import Tape
from natslab.views import queue
from tests.views.pictures import assert_legible, keyed
from tests.views.replay import Replay


class Jobs:
    def __init__(self):
        self.tape, self.t, self.deliveries = Tape(), 0.0, 0

    def add(self, event, after=0.001):
        event.t = self.t = self.t + after
        self.tape.append(event)

    def deliver(self, worker, seq, attempt=1):
        self.deliveries += 1
        self.add(
            Deliver(stream="S", consumer="c", seq=seq, cseq=self.deliveries, attempt=attempt, client=worker)
        )

    def work(self, worker, seq, seconds=0.01, verb="ack", attempt=1):
        self.deliver(worker, seq, attempt)
        self.add(Ack(stream="S", consumer="c", seq=seq, verb=verb, attempt=attempt, client=worker), seconds)

    def draw(self):
        scene = Player(self.tape, "queue").scene(width=540)
        assert_legible(scene)
        return scene

    def list_slow(self):
        return [key.split("/")[2] for key in keyed(self.draw()) if key.endswith("/slow/box")]

    def colours(self):
        """Return the colour of each dot by its number and its worker."""
        dots = (mark for mark in self.draw().marks if mark.message)
        return {(m.state["message"], m.key.split("@")[1][:-2]): m.marks[0].classes.split()[1] for m in dots}


@pytest.fixture
def jobs():
    jobs = Jobs()
    yield jobs
    jobs.tape.close()


def test_a_job_has_the_colour_of_its_state(jobs):
    jobs.work("a", 1)
    jobs.work("a", 2, verb="term")
    jobs.work("b", 3, verb="nak")
    jobs.deliver("b", 4)
    assert jobs.colours() == {(1, "a"): "done", (2, "a"): "dead", (3, "b"): "retry", (4, "b"): "flight"}


def test_the_repeated_job_and_the_slow_and_killed_workers_stand_out_among_many_jobs(jobs):
    jobs.deliver("crashing", 1)
    jobs.add(Conn(client="crashing", no=1, state="closed", why=SEVERED))
    for seq in range(2, 120):
        jobs.work(*(("slow", seq, 0.25) if seq % 30 == 0 else ("fast", seq)))
    jobs.work("fast", 1, attempt=2)
    assert jobs.colours() == {(1, "crashing"): "retry", (1, "fast"): "done"}
    badges = {key for key in keyed(jobs.draw()) if key.endswith(("/slow/box", "/killed/box"))}
    assert badges == {"lane/c/slow/slow/box", "lane/c/crashing/killed/box"}
    assert {entry.classes: entry.count for entry in jobs.draw().legend} == {"fill done": 119, "fill retry": 1}


def test_a_job_is_not_called_acked_after_its_consumer_was_deleted():
    run = Replay(queue).snap("consumer", {"stream": "S", "name": "c", "config": {"ack_policy": "explicit"}})
    run.add(Deliver(stream="S", consumer="c", seq=1, cseq=1, client="a"))
    run.snap("consumer", {"stream": "S", "name": "c", "gone": True})
    assert [entry.classes for entry in queue.draw(run.state).legend] == ["fill stored"]


def test_one_long_job_does_not_make_a_worker_slow(jobs):
    for seq in range(1, 11):
        jobs.work("ab"[seq % 2], seq, 5 if seq == 4 else 0.01)
    assert not jobs.list_slow()


def test_a_worker_is_slow_only_after_three_acks(jobs):
    for seq in range(1, 7):
        assert not jobs.list_slow()
        jobs.work(*(("a", seq) if seq < 4 else ("b", seq, 0.5)))
    assert jobs.list_slow() == ["b"]


def test_a_worker_is_not_slow_for_a_few_milliseconds(jobs):
    for seq in range(1, 11):
        jobs.work("ab"[seq % 2], seq, (0.001, 0.01)[seq % 2])
    assert not jobs.list_slow()


def test_a_worker_is_not_slow_because_it_fetches_batches(jobs):
    for seq in range(1, 21):
        jobs.deliver("batch", seq)
    for seq in range(1, 21):
        jobs.add(Ack(stream="S", consumer="c", seq=seq, verb="ack", attempt=1, client="batch"), 0.05)
    for seq in range(21, 26):
        jobs.work("single", seq, 0.05)
    assert not jobs.list_slow()


def test_outcomes_that_the_ledger_has_forgotten_are_not_all_called_acked(jobs):
    jobs.work("a", 1, verb="term")
    for seq in range(2, 1201):
        jobs.work("a", seq)
    assert {entry.classes: entry.count for entry in jobs.draw().legend} == {
        "fill done": 1199,
        "fill stored": 1,
    }


def test_a_job_that_another_client_acked_is_not_timed(jobs):
    jobs.deliver("a", 1)
    jobs.add(Ack(stream="S", consumer="c", seq=1, verb="ack", attempt=1, client="b"), 1)
    jobs.work("c", 2)
    jobs.work("d", 3)
    assert {key.split("/")[2] for key in keyed(jobs.draw()) if key.startswith("pace/")} == {"c", "d"}


def test_one_ack_does_not_settle_every_copy_of_a_push_consumer():
    config = {"ack_policy": "explicit", "deliver_subject": "out"}
    run = Replay(queue).snap("consumer", {"stream": "S", "name": "c", "config": config})
    for client in "ab":
        run.add(Deliver(stream="S", consumer="c", seq=1, cseq=1, client=client))
    run.add(Ack(stream="S", consumer="c", seq=1, verb="ack", attempt=1, client="b"))
    legend = queue.draw(run.state).legend
    assert {entry.classes: entry.count for entry in legend} == {"fill done": 1, "fill stored": 1}
