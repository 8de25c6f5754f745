"""The ledger's record of a stream takes its totals from the server, and its causes from Drop events."""

import random
from collections import Counter

import msgspec
import pytest

from natslab.tape.event import ABSENT, LOST, SKIPPED, Drop, Snap, Store
from natslab.tape.ledger import stream as record_module
from natslab.tape.ledger.fold import apply_event
from natslab.tape.ledger.records import Ledger


class Script:
    """Feeds a ledger the events of the stream S."""

    def __init__(self, **config):
        self.ledger, self.config, self.t = Ledger(), config, 0.0
        self.report(set(), config.get("first_seq", 1) - 1)

    @property
    def record(self):
        return self.ledger.streams["S"]

    def apply(self, event, pause=0.001):
        self.t += pause
        apply_event(self.ledger, msgspec.structs.replace(event, t=self.t))

    def describe(self, held, last):
        state = {"messages": len(held), "first_seq": min(held, default=last + 1), "last_seq": last}
        return Snap(what="stream", data={"name": "S", "config": self.config, "state": state})

    def report(self, held, last, pause=0.001):
        self.apply(self.describe(held, last), pause)

    def store(self, *seqs):
        for seq in seqs:
            self.apply(Store(stream="S", seq=seq))

    def drop(self, why, seq, last=0, count=None):
        self.apply(Drop(stream="S", why=why, seq=seq, last=last, count=count or max(last, seq) - seq + 1))


@pytest.mark.parametrize("max_gaps", [2, 2_000])
@pytest.mark.parametrize("seed", range(40))
def test_totals_hold_with_late_missing_and_unlocated_events(monkeypatch, seed, max_gaps):
    monkeypatch.setattr(record_module, "MAX_GAPS", max_gaps)
    dice = random.Random(seed)
    start = dice.choice([1, 1, 100])
    script, held, last, causes, late = Script(first_seq=start), set(), start - 1, Counter(), []
    for _ in range(120):
        if held and dice.random() < 0.4:
            held.remove(seq := dice.choice([min(held), *held]))
            why = dice.choice(["deleted", "acked", None])  # None: it has no event
            causes[why or ""] += 1
            late += [Drop(stream="S", why=why, seq=dice.choice([seq, seq, 0]))] if why else []
        else:
            held.add(last := last + 1)
            script.store(last)
        if dice.random() < 0.2:
            late = [*(event for event in late if isinstance(event, Drop)), script.describe(held, last)]
        while late and dice.random() < 0.5:
            script.apply(late.pop(dice.randrange(len(late))))
        assert script.record.messages >= len(held) and script.record.received == last - start + 1
        assert all(map(script.record.holds, held))
    for event in late:
        script.apply(event)
    script.report(held, last)
    record = script.record
    assert (record.messages, record.removals, record.is_complete) == (len(held), causes, True)
    assert sum(map(record.holds, range(last + 2))) == len(held) + record.unlocated


def test_gaps_equal_a_set_of_sequences():
    dice = random.Random(0)
    for _ in range(100):
        record, kept = record_module.Stream("S", last=40), set(range(1, 41))
        for first in dice.choices(range(1, 36), k=12):
            record.vacate(first, last := first + dice.randrange(5))
            kept -= set(range(first, last + 1))
            assert {seq for seq in range(45) if record.holds(seq)} == kept
            assert (record.messages, record.first) == (len(kept), min(kept))
            a, b = dice.randrange(45), dice.randrange(45)
            assert record.within(a, b) == sum(a <= seq <= b for seq in kept)


def test_sequences_that_a_purge_skips_were_never_stored():
    script = Script()
    script.store(1, 2, 3)
    script.drop("purged", 1, 3)
    script.report(set(), 999)
    assert (script.record.received, script.record.is_complete) == (3, False)
    script.drop(SKIPPED, 4, 999)
    assert (script.record.received, script.record.removals) == (3, {"purged": 3})
    assert script.record.is_complete


@pytest.mark.parametrize(("why", "is_complete"), [(None, False), (ABSENT, False), (SKIPPED, True)])
def test_a_mirrors_gaps_are_no_removals(why, is_complete):
    script = Script(mirror={"name": "ORIGIN"})
    script.store(4, 6)
    assert script.record.messages == 2
    script.report({4, 6}, 6)
    if why:
        script.drop(why, 1, 3)
        script.drop(why, 5)
    record = script.record
    assert (record.messages, record.received, record.removed, record.is_complete) == (2, 2, 0, is_complete)


def test_a_crash_counts_each_message_once():
    script = Script()
    script.store(1, 2, 3, 4)
    script.drop("purged", 1, 3)
    script.drop(LOST, 1, 4, count=1)
    script.report(set(), 0)
    script.store(1)
    record = script.record
    assert (record.messages, record.received, record.removals) == (1, 5, {"purged": 3, LOST: 1})


def test_only_a_current_report_disproves_a_removal():
    script = Script()
    script.store(1, 2, 3)
    script.drop("max_msgs", 1)
    script.drop("deleted", 2)
    script.report({2, 3}, 3)
    assert script.record.messages == 1
    script.report({2, 3}, 3, pause=1)
    assert (script.record.messages, script.record.removals) == (2, {"": 1})
    script.report({3}, 3)
    assert script.record.removals == {"max_msgs": 1, "deleted": 1}


def test_doubt_ends_when_every_vacant_sequence_is_located():
    script = Script()
    script.store(1, 2, 3, 4)
    script.drop("purged", 0, count=1)
    assert (script.record.messages, script.record.doubted) == (3, 4)
    script.report({2, 3, 4}, 4)
    assert (script.record.messages, script.record.doubted) == (3, 0)


def test_late_events_do_not_bring_a_deleted_stream_back():
    script = Script()
    script.store(1)
    script.apply(Snap(what="stream", data={"name": "S", "gone": True}))
    script.apply(Store(stream="S", seq=2, client="shop"), pause=-0.0005)
    script.drop("max_msgs", 1)
    assert not script.ledger.streams


@pytest.mark.parametrize(("kept", "may_hold"), [("file", False), ("events", True)])
def test_only_a_mirrors_files_show_which_sequences_it_has_skipped(kept, may_hold):
    script = Script(mirror={"name": "ORIGIN"})
    report = script.describe(set(), 0)
    report.data["kept"] = kept
    script.apply(report)
    script.store(1, 3)
    assert (script.record.messages, script.record.holds(2)) == (2, may_hold)


def test_a_pub_ack_of_a_promoted_mirror_shows_no_gap():
    script = Script(mirror={"name": "ORIGIN"})
    script.store(1)
    script.config = {}
    script.report({1}, 1)
    script.apply(Store(stream="S", seq=3, client="shop"))
    script.store(2, 3)
    assert (script.record.messages, script.record.holds(2)) == (3, True)


def test_counted_removal_stays_in_doubt_while_earlier_drops_are_late():
    script = Script()
    script.store(*range(1, 9))
    script.report({5, 6, 7, 8}, 8)
    script.drop("max_msgs_per_subject", 0, count=1)
    script.report({5, 6, 7, 8}, 8)  # it lags
    script.report({5, 7, 8}, 8)
    script.drop("max_msgs_per_subject", 1, 4)
    assert script.record.messages == 3 and not script.record.surely_holds(6)
