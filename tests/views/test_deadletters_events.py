"""The dead letters view, from hand-written events."""

import pytest

from natslab.tape.event import Ack, Deliver, Drop, Server, Snap, Store
from natslab.views import deadletters
from natslab.views.deadletters.fold import MAX_LETTERS
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed, simple_marks
from tests.views.summaries import summary


class Story:
    """Events about the stream JOBS and its consumer crew, a second apart."""

    def __init__(self, *of):
        self.state, self.t = deadletters.start(of), 0

    @property
    def statuses(self):
        return [trail.status for trail in self.state.trails()]

    def emit(self, event):
        self.t += 1
        event.t = event.n = self.t
        deadletters.fold(self.state, event)

    def store(self, stream, seq, payload=b"bad", **fields):
        self.emit(Store(stream=stream, seq=seq, subject=stream.lower(), payload=payload, size=3, **fields))

    def answer(self, seq, *verbs, **fields):
        for attempt, verb in enumerate(verbs, 1):
            attempt -= verb == "exhausted"
            self.emit(Ack(stream="JOBS", consumer="crew", seq=seq, verb=verb, attempt=attempt, **fields))


def test_letter_is_parked_redriven_and_done():
    story = Story()
    story.store("JOBS", 1)
    story.answer(1, "expired", "expired", "exhausted")
    for step, expected in (
        (lambda: story.store("DEAD", 1), ["parked"]),
        (lambda: story.emit(Drop(stream="JOBS", seq=1, why="deleted")), ["parked"]),
        (lambda: story.store("JOBS", 1, duplicate=True), ["parked"]),
        (lambda: story.store("JOBS", 2), ["redriven"]),
        (lambda: story.answer(2, "term", reason="again"), ["dead again", "stored"]),
        (lambda: story.store("JOBS", 3), ["dead again", "redriven"]),
        (lambda: story.answer(3, "ack", "term"), ["dead again", "done"]),
    ):
        step()
        assert story.statuses == expected
        check(deadletters, story.state)


@pytest.mark.parametrize("kind", ["mirror", "source"])
def test_a_copy_that_the_server_made_does_not_park_a_letter(kind):
    story = Story()
    story.emit(Snap(what="stream", data={"name": "COPY", "config": {kind: {"name": "JOBS"}}}))
    story.store("JOBS", 1)
    story.store("COPY", 1, headers=[("Nats-Stream-Source", "JOBS 1")] if kind == "source" else [])
    story.answer(1, "term")
    assert story.statuses == ["stored"]


def test_a_letter_known_only_from_its_delivery():
    story = Story()
    story.emit(Deliver(stream="JOBS", consumer="crew", seq=1, subject="jobs.eu"))
    story.answer(1, "term")
    (trail,) = story.state.trails()
    assert (trail.original.subject, trail.followed) == ("jobs.eu", False)
    story.emit(Drop(stream="JOBS", seq=1, why="max_age"))
    assert story.statuses == ["gone"]
    check(deadletters, story.state)
    story.emit(Snap(what="stream", data={"name": "JOBS", "gone": True}))
    assert not story.state.letters and not story.state.messages


def test_filtered_or_ignored_term_is_not_a_dead_letter():
    story = Story("JOBS", "others")
    story.answer(1, "term")
    assert not story.state.letters
    story = Story()
    story.answer(1, "term", ignored=True)
    assert not story.state.letters
    check(deadletters, story.state)
    story.emit(Server(name="n1", state="frozen"))
    assert mentions(summary(deadletters, story.state), "n1", "frozen")


@pytest.mark.parametrize(("why", "lines"), [("deleted", 1), ("purged", 1), ("", 1), ("max_age", 2)])
def test_removal_has_a_second_line_only_if_it_adds_a_reason(why, lines):
    story = Story()
    story.store("JOBS", 1)
    story.answer(1, "term")
    story.emit(Drop(stream="JOBS", seq=1, why=why))
    assert sum("/original/is" in key for key in keyed(check(deadletters, story.state))) == lines


def test_simple_level_keeps_the_newest_letters():
    story = Story()
    for seq in range(1, 7):
        story.store("JOBS", seq)
        story.answer(seq, "term")
    marks = simple_marks(deadletters, story.state)
    assert [trail.letter.seq for trail in story.state.trails() if trail.key in marks] == [4, 5, 6]


@pytest.mark.parametrize(("size", "status"), [(256, "parked"), (257, "stored")])
def test_an_equal_start_of_a_long_payload_proves_no_copy(size, status):
    story = Story()
    story.emit(Store(stream="JOBS", seq=1, payload=b"x" * 256, size=size))
    story.answer(1, "term")
    story.emit(Store(stream="DEAD", seq=1, payload=b"x" * 256, size=size))
    assert story.statuses == [status]
    assert story.state.trails()[0].copy.stream == "DEAD"
    check(deadletters, story.state)


def test_forgotten_letters_are_not_counted_twice_after_their_consumer_is_created_again():
    story, totals, seqs = Story(), [], range(1, MAX_LETTERS + 2)
    for seq in seqs:
        story.store("JOBS", seq)
    for created in ("2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"):
        story.emit(Snap(what="consumer", data={"stream": "JOBS", "name": "crew", "created": created}))
        for seq in seqs:
            story.answer(seq, "term")
        totals.append(deadletters.table(story.state).rows[-1][6].partition(";")[0])
        story.emit(Snap(what="consumer", data={"stream": "JOBS", "name": "crew", "gone": True}))
    assert totals == [f"{len(seqs)} dead letters", f"at least {len(seqs)} dead letters"]
