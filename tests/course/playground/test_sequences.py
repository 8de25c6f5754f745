"""After any sequence of controls, the counts equal a witness's, and the shop can be repaired."""

import gc
import logging
import random
import re
import time
from collections import Counter

import nats
import pytest

from natslab.course.playground import levels
from natslab.loop import run
from tests.course.playground.playing import (
    get_controls,
    get_counts,
    install_witnesses,
    list_counts,
    playing,
    run_together,
    use,
    wait,
)

pytestmark = pytest.mark.slow


def use_at_random(playground, rng, steps):
    """Use controls, also stale ones and in bursts. Return the effects used, and the orders declared lost."""
    seen, used, declared_lost = {}, set(), set()
    if playground.level == 1:
        playground.lab.run("natslab shop set --rate 10")
    else:
        use(playground, f"rate={rng.choice('1358')}")
    for _ in range(steps):
        offered = get_controls(playground)
        seen |= offered
        control = rng.choice(list((seen if rng.random() < 0.2 else offered).values()))
        for _ in range(rng.choice((1, 1, 2))):
            playground.use(control.key, rng.choice(control.options or [""]))
        used.add(control.key.partition("/")[0])
        (playground.pause if rng.random() < 0.1 else playground.resume)()
        time.sleep(rng.choice((0, 0, 0.02, 0.3, 1)))  # a player's pace; nothing depends on it
        question = list_counts(playground)[1].question
        declared_lost |= {int(word) for word in question.split() if word.isdigit()}
    return used, declared_lost


def repair(playground):
    """Undo every fault and make the work quick, with the controls alone."""
    while keys := [k for k in get_controls(playground) if k.startswith(("restart", "heal", "connect"))]:
        use(playground, keys[0])
    for key in get_controls(playground):
        if value := {"time": "0.3 s", "ack-wait": "2 s", "filter": "orders.*", "rate": "1"}.get(
            key.split("/")[0]
        ):
            playground.use(key, value)


async def read_stream(login):
    """Return the copies of each order, read by a plain client; None until the consumer has finished."""
    client = await nats.connect(**login)
    try:
        js = client.jetstream(timeout=2)
        consumer, stream = await js.consumer_info("ORDERS", "packers"), await js.stream_info("ORDERS")
        if consumer.num_ack_pending or consumer.delivered.stream_seq < stream.state.last_seq:
            return None
        seqs = range(stream.state.first_seq, stream.state.last_seq + 1)
        return Counter([int((await js.get_msg("ORDERS", seq)).data) for seq in seqs])
    except nats.errors.Error:
        return None
    finally:
        await client.close()


def count_repeats(counter):
    return sum(times > 1 for times in list(counter.values()))


def play(seed, steps, find_witness):
    level = seed % 4 + 1
    with playing(level) as playground:
        witness = find_witness(playground)
        used, declared_lost = use_at_random(playground, random.Random(seed), steps)
        repair(playground)
        playground.resume()
        before = len(witness.taken)
        wait(playground, lambda: max(list(witness.handled), default=0) > before)  # no dead end
        playground.pause()
        wait(playground, lambda: not witness.unconfirmed)
        stored = wait(playground, lambda: run(read_stream(playground.lab.login))) if level > 2 else {}

        def expect():
            return {
                "packed" if level > 1 else "delivered": len(witness.handled),
                "lost": len(witness.taken) - len(witness.handled),
                "packed twice": count_repeats(witness.handled),
                "stored twice": count_repeats(stored),
            }

        def agrees():
            counts = get_counts(playground)
            return all(counts.get(label, count) == count for label, count in expect().items())

        try:
            wait(playground, lambda: not witness.in_hand and agrees())
        except AssertionError as error:
            error.add_note(f"The witness has {expect()}.")
            raise
        assert not declared_lost & witness.handled.keys()
        check_goals(playground, witness, used, stored)


def check_goals(playground, witness, used, stored):
    """Check that the witness agrees with the order that each met goal names, and proves no other goal."""
    handled, interrupted, fault = witness.handled, witness.interrupted, used & {"kill", "cut"}
    lost, twice = witness.taken - handled.keys(), {n for n in handled if handled[n] > 1}
    stored_twice = {n for n in stored if stored[n] > 1}
    wasted = lost & interrupted & witness.acked_first

    def require(condition, orders=witness.taken):
        return orders if condition else set()

    # For each goal: the orders that it may name, and those that must have met it.
    evidence = [
        [
            (require("filter" in used, {n for n in handled if n + 1 in handled}), ()),
            (twice, twice),
            (require("disconnect" in used), ()),
        ],
        [
            (require(used & {"add", "time"}, {n - 11 for n in witness.taken}), ()),
            (require("add" in used and witness.longest > 1), ()),
            (require("kill" in used, lost), lost & interrupted),
        ],
        [
            ({n for n in stored if n >= 8}, ()),
            (require("kill" in used, lost), wasted),
            (require("kill" in used, handled), ()),
            (twice, twice),
        ],
        [
            (require(fault, witness.taken - witness.retried), ()),
            (require(fault, {1, 2, 3}), ()),  # an election names a server
            (require(fault, witness.retried), ()),
            (stored_twice, stored_twice),
            (require("ids" in used, witness.retried - stored_twice), ()),
        ],
    ][playground.level - 1]
    for index, (possible, certain) in enumerate(evidence):
        if certain:
            wait(playground, lambda index=index: playground.goals[index].met)
        if (goal := playground.goals[index]).met:
            assert int(re.search(r"(?:[Oo]rders? |elected n)(\d+)", goal.reason)[1]) in possible, goal.reason


def check(seeds, steps, monkeypatch, caplog):
    monkeypatch.setattr(levels, "MAX_STORED", 450)  # the witness reads all copies at the end
    find_witness = install_witnesses(monkeypatch)
    run_together(lambda seed: play(seed, steps, find_witness), seeds)
    assert [
        r.getMessage() for r in caplog.records if r.name == "asyncio" and r.levelno >= logging.ERROR
    ] == []


def test_a_few_sequences(monkeypatch, caplog):
    check(range(3), 10, monkeypatch, caplog)


@pytest.mark.soak
@pytest.mark.parametrize("first", range(0, 200, 8))
def test_many_sequences(first, monkeypatch, caplog):
    gc.collect()  # collecting many earlier labs at once can stall a login for too long
    check(range(first, first + 8), 30, monkeypatch, caplog)
