"""A link's steps repeat what the author of a sandbox did, with the pauses that can change a result."""

import pytest

from natslab.course.playground import shared_steps
from natslab.course.playground.command_rules import parse_typed
from natslab.course.playground.console import Entry
from natslab.course.playground.shared_steps import MAX_SLEEP, write_steps
from natslab.loop import run
from tests.course.playground.playing import playing, wait

PUBLISH, LIST = "nats pub a x", "nats stream ls"


def ran(line, began, ended, state="done"):
    entry = Entry(0, line, state, command=parse_typed(line), is_typed=True, started=began, ended=ended)
    entry.interrupter.is_interrupted = state == "stopped"
    return entry


def test_pauses_are_left_out_until_time_can_matter():
    expiring = "nats stream add S --subjects a --max-age 3s --defaults"
    lines = [PUBLISH, LIST, expiring, PUBLISH, LIST, LIST]
    entries = [ran(line, at, at + 0.2) for line, at in zip(lines, (1, 20, 40, 40.5, 45.5, 200), strict=True)]
    assert list(write_steps(entries)) == [*lines[:4], "sleep 4", LIST, f"sleep {MAX_SLEEP}", LIST]


@pytest.mark.parametrize(
    "line",
    [
        "natslab kill n1",
        "nats consumer next S c",
        "nats consumer pause S c 5",
        "nats consumer add S c --wait 5",
        "nats stream edit S --max-age 1h",
        "nats consumer add S c --pause 5s",
        "nats pub a x --schedule-after 5s --schedule-dest b",
        "nats kv add k --ttl 5",
        "nats kv create k a b --ttl 5",
        "nats pub a x -H 'Nats-TTL: 5'",
    ],
)
def test_the_pause_after_a_fault_a_delivery_or_a_duration_is_kept(line):
    assert list(write_steps([ran(line, 1, 1.2), ran(LIST, 8, 8.1)])) == [line, "sleep 6", LIST]


def test_the_pause_after_a_worker_has_started_is_kept():
    worker = ran("nats consumer sub S c --no-ack", 1, 1.2)
    worker.job = object()
    assert list(write_steps([worker, ran(LIST, 33, 33.1)]))[1] == "sleep 31"


def test_a_command_runs_in_the_background_until_it_is_stopped_or_for_ever():
    endless, waiting = "nats pub a x --count 1000000", "nats request a x"
    refused = Entry(0, "nats context ls", "failed", started=2)
    entries = [ran(endless, 1, 9.8, "stopped"), refused, ran(waiting, 3.8, None, "running")]
    assert list(write_steps(entries)) == [
        f"{endless} &", "sleep 2", f"{waiting} &", "sleep 5.2", f"cancel {endless}",
    ]  # fmt: skip


@pytest.mark.parametrize("line", ["nats pub a &", r"nats pub a it\'s\ &", "nats pub a x # &"])
def test_a_typed_ampersand_stays_text(line):
    [step] = write_steps([ran(line, 1, 2)])
    assert not step.endswith(" &") and parse_typed(step).values == parse_typed(line).values


@pytest.mark.slow
def test_a_replay_continues_after_a_failure_and_checks_each_line(monkeypatch):
    monkeypatch.setattr(shared_steps, "BEAT", 0)
    slow = "nats pub a x --count 9 --sleep 1h"
    expected = {
        "nats stream info A": "failed",
        "nats pub a x -s nats://127.0.0.1:1": "failed",
        f"{slow} &": "stopped",
        f"cancel {PUBLISH}": "failed",
        f"cancel {slow}": "done",
        f"sleep {MAX_SLEEP + 1}": "failed",
        LIST: "done",
    }

    async def read_states():
        return [step.state for step in sandbox.build_panel().steps]

    with playing("sandbox") as sandbox:
        sandbox.game.replay(list(expected))
        wait(sandbox, lambda: run(read_states()) == list(expected.values()))
        sandbox.use("servers/3")
        assert not sandbox.build_panel().steps
