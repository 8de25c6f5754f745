"""Whatever events the stream view gets, it claims nothing about a message or a subject that is not so."""

import random
from collections import Counter

import pytest

from natslab.tape.event import ABSENT, SKIPPED, Ack, Snap, Store
from natslab.views import stream
from natslab.views.stream import labels
from natslab.views.stream.jobs import count_waits
from natslab.views.stream.phrases import describe_other_subjects
from natslab.views.stream.plan import assign_shelves, choose_columns
from tests.kit.wording import mentions
from tests.views.pictures import keyed
from tests.views.test_stream import Story


def run_model(story, dice, *, is_complete):
    """Store and remove random messages; return the subject of each held one, and the cause of each other."""
    held, causes, last = {}, {}, 0
    for _ in range(dice.randint(5, 60)):
        if held and dice.random() < 0.35:
            first = dice.choice([min(held), *held])
            span = range(first, first + dice.choice([1, 1, 5, 50]))
            gone, why = [seq for seq in span if held.pop(seq, None)], dice.choice(["deleted", "purged"])
            causes |= dict.fromkeys(gone, why)
            form = "located" if is_complete else dice.choice(["located", "located", "counted", "unseen"])
            if form != "unseen":
                first, end = (gone[0], gone[-1]) if form == "located" else (0, 0)
                story.drop(why, first, last=end, count=len(gone))
        else:
            count, subject = dice.choice([1, 1, 1, 3, 60]), dice.choice("abcdefgh"[: dice.choice([2, 8])])
            held |= dict.fromkeys(range(last + 1, (last := last + count) + 1), subject)
            for _ in range(dice.choice([1, 2] if is_complete else [0, 1, 2])):
                story.store(last, subject=subject, count=count)
        if dice.random() < 0.2:
            story.report("ORDERS", len(held), min(held, default=last + 1), last)
    story.report("ORDERS", len(held), min(held, default=last + 1), last)
    return held, causes


@pytest.mark.parametrize("seed", range(150))
def test_labels_agree_with_a_model(monkeypatch, seed):
    dice, story, is_limited = random.Random(seed), Story(), seed % 3
    if is_limited:
        for name, value in {"BLOCK": 8, "MAX_RANGES": 3, "MAX_SUBJECTS": 3, "MAX_GONE": 10}.items():
            monkeypatch.setattr(labels, name, value)
        monkeypatch.setitem(stream.fold.__globals__, "MAX_SLOTS", 20)
        monkeypatch.setitem(stream.fold.__globals__, "MIN_SLOTS", 20)
    orders = story.add_stream()
    held, causes = run_model(story, dice, is_complete=seed % 3 < 2)
    truth = Counter(held.values())
    assert (orders.messages, orders.came) == (len(held), len(held) + len(causes))
    for subject in "abcdefgh":
        count = orders.count_subject(subject)
        assert count.n == truth[subject] if count.is_exact else count.n <= truth[subject]
        assert count.is_exact or is_limited
    named, rest = assign_shelves(orders)
    if rest and "" not in rest:
        others = truth.keys() - named
        assert describe_other_subjects(orders, named, rest)[1] == sum(truth[subject] for subject in others)
    for column in choose_columns(orders, 14):
        seqs = range(column.first, column.last + 1)
        if column.kind == "slot":
            assert orders.slots[column.first].subject == held.get(column.first) or orders.differs
        elif column.kind != "rest":
            assert not held.keys() & seqs
            why = orders.explain_vacancy(column.first, column.last).why
            assert why in ("", "several reasons") or {causes[seq] for seq in seqs} == {why}
    assert not is_limited or (len(orders.slots) <= 20 and len(orders.ranges) <= 3)
    story.draw()


def test_the_servers_count_of_subjects_labels_a_burst():
    story = Story()
    orders = story.add_stream()
    story.store(9_000, subject="", count=9_000)
    story.store(9_001)
    assert orders.count_subject("orders.new") == (1, False)
    story.report("ORDERS", 9_001, 1, 9_001, num_subjects=1)
    assert orders.count_subject("orders.new") == (9_001, True)


def test_subjects_without_a_shelf_are_all_counted():
    story = Story()
    story.add_stream()
    for seq in range(1, 1_201):
        story.store(seq, subject=f"orders.{seq}")
    table = stream.table(story.state)
    assert mentions(" ".join(table.rows[table.keys.index("shelf/ORDERS")][2:4]), 1195)


@pytest.mark.parametrize("why", [SKIPPED, ABSENT])
def test_sequences_without_a_message_are_not_called_removed(why):
    story = Story()
    story.add_stream()
    story.store(1, 2, 3)
    story.drop("purged", 1, last=3, count=3)
    story.drop(why, 4, last=999, count=996)
    story.report("ORDERS", 0, 1_000, 999)
    assert mentions(stream.describe(story.state)[0], 3) and "999" not in stream.describe(story.state)[0]
    assert "removed" not in [row[3] for row in stream.table(story.state).rows]
    assert "999" not in keyed(story.draw())["stream/ORDERS/total"].runs[0][0]


def test_refusals_and_duplicates_of_a_fast_publisher_are_all_counted():
    story = Story()
    orders = story.add_stream()
    story.tell(
        Store(stream="ORDERS", client="shop", count=700, code=10077, error="maximum messages exceeded")
    )
    story.tell(Store(stream="ORDERS", client="shop", count=50, duplicate=True))
    assert (orders.refused, orders.duplicates) == (700, 50)
    story.draw()


def test_a_publishers_subject_is_no_label_if_the_stream_transforms_it():
    story = Story()
    orders = story.add_stream(subject_transform={"src": "orders.>", "dest": "eu.>"}, kept="events")
    story.store(1, client="shop")
    assert orders.per_subject == {"": 1}


def test_only_an_acked_job_is_counted_as_acked():
    story = Story()
    story.add_stream(retention="workqueue")
    story.consumer("w")
    story.store(1, 2, 3)
    for seq, verb, why in (1, "ack", "acked"), (2, "term", "terminated"), (3, "", "purged"):
        story.deliver(seq, "w")
        if verb:
            story.tell(Ack(stream="ORDERS", consumer="w", seq=seq, verb=verb, client="w1"))
        story.drop(why, seq)
    marks = keyed(story.draw())
    assert [marks[f"at/ORDERS/w/{seq}/o"].classes.split()[-1] for seq in (1, 2, 3)] == [
        "done",
        "dead",
        "ghost",
    ]


@pytest.mark.parametrize(
    ("config", "waits"),
    [
        ({}, {"pull": 3}),
        ({"deliver_subject": "out"}, {"delivery": 3}),
        ({"filter_subject": "orders.eu"}, {"consumer": 3}),
        ({"opt_start_seq": 3, "deliver_policy": "by_start_sequence"}, {"passed": 2, "pull": 1}),
    ],
)
def test_what_jobs_wait_for(config, waits):
    story = Story()
    orders = story.add_stream(retention="workqueue")
    story.consumer("w", **config)
    story.store(1, 2, 3)
    assert count_waits(orders) == waits
    story.draw()


def test_jobs_of_a_paused_consumer_wait_for_no_pull():
    story = Story()
    orders = story.add_stream(retention="workqueue")
    story.consumer("w")
    story.store(1, 2, 3)
    pause = {"type": "io.nats.jetstream.advisory.v1.consumer_pause", "stream": "ORDERS", "consumer": "w"}
    story.tell(Snap(what="advisory", data=pause | {"paused": True}))
    assert count_waits(orders) == {"delivery": 3}
