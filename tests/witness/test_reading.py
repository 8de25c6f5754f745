"""The witness flags false statements, and accepts true ones."""

import re

import pytest

from tests.witness.facts import CAUSES, Facts
from tests.witness.reading import NAMES, Text, check_texts, load_patterns
from tests.witness.records import ConsumerRecord, Records, StreamRecord
from tests.witness.runner import Runner
from tests.witness.scenarios import SOAK_SEEDS, format_script, generate, parse_script


@pytest.fixture
def records():
    """A work queue has stored 5 messages: 1 was purged, 2 and 3 were acked, 4 is delivered and 5 waits."""
    consumer = ConsumerRecord("billing", {"ack_policy": "explicit"}, [(seq, "w1_lab") for seq in (2, 3, 4)])
    consumer.answers.update({seq: [("ack", 0, "w1_lab")] for seq in (2, 3)})
    stream = StreamRecord({"retention": "workqueue"}, purged=1, held={4: "a", 5: "a"})
    stream.consumers["billing"], stream.possible["purged"] = consumer, {1}
    records = Records({"S": stream}, clients={"w1_lab"})
    records.report.streams["S"] = {"state": {"messages": 2, "first_seq": 4, "last_seq": 5}}
    records.report.consumers["S", "billing"] = {"num_ack_pending": 1, "num_pending": 1}
    return records


@pytest.mark.parametrize(
    ("view", "key", "words", "false_facts"),
    [
        ("stream", "summary", "S keeps 2 of 5: 2 acked, 1 purged.", []),
        ("stream", "summary", "S keeps 3 of 6.", ["held", "stored"]),
        ("stream", "summary", "S keeps 2 of at least 4.", []),
        ("stream", "summary", "S keeps 2 of at least 6.", ["stored"]),
        ("stream", "summary", "S keeps 2 of 10\u2009005.", ["stored"]),
        ("stream", "summary", "S is empty.", ["is_empty"]),
        ("stream", "summary", "3 acked", ["removed_by:acked"]),
        ("stream", "summary", "1 acked", ["removed_by:acked"]),
        ("stream", "summary", "1 acked, others unknown", []),
        ("stream", "summary", "3 acked, others unknown", ["removed_by:acked"]),
        ("stream", "summary", "It has two consumers.", ["consumers"]),
        ("acks", "row:lane/S/billing", "1 ack pending, 2 acked", []),
        ("acks", "row:lane/S/billing", "2 ack pending, 3 acked", ["ack_pending", "answered:ack"]),
        ("flow", "stream/S/count", "3 stored", ["held"]),
        ("why", "summary", "S removed messages 1 to 3.", []),
        ("why", "summary", "S removed messages 1, 2 and 4.", ["were_once_removed"]),
        ("why", "summary", "w1_lab acked message 4.", ["were_answered:ack"]),
    ],
)
def test_exactly_the_false_statements_are_flagged(records, view, key, words, false_facts):
    verdict = check_texts([Text(view, "S", key, words)], records)
    assert [falsehood.fact for falsehood in verdict.falsehoods] == false_facts
    assert verdict.checked[view] and not verdict.unchecked


def test_a_number_without_a_pattern_counts_as_unchecked(records):
    verdict = check_texts([Text("stream", "S", "summary", "S juggles 7 plates for 3 s.")], records)
    assert (verdict.checked.total(), verdict.unchecked.total()) == (0, 1)


def test_every_pattern_names_facts_that_exist():
    for pattern in load_patterns():
        for name in {*re.findall(r"\{([^}]+)\}", pattern.template), pattern.claim} - {
            *NAMES,
            "seqs",
            "#",
            "",
        }:
            method, _, argument = name.removesuffix("?").partition(":")
            assert callable(getattr(Facts, method, None)), pattern
            assert "remove" not in method or argument in ("", *CAUSES), pattern


def test_a_script_gives_back_its_scenario_and_every_action_occurs():
    actions = set()
    for seed in range(600):
        steps = generate(seed)
        assert parse_script(format_script(steps)) == steps == generate(seed)
        actions.update(step.action for step in steps)
    assert {"purge", "reset_consumer", "listen", "remove_peer", "write_key", "request"} < actions
    assert all(hasattr(Runner, action) for action in actions - {"read"})


def test_the_soak_runs_each_seed_once():
    assert sorted(seed for seeds in SOAK_SEEDS.values() for seed in seeds) == list(range(2000))
    assert len(SOAK_SEEDS["cluster"]) == len(SOAK_SEEDS["busy"]) == 200
