"""After any sequence of typed commands and clicks, nothing has crashed, and Reset recovers."""

import contextlib
import gc
import logging
import random
import threading
import time

import pytest

from natslab import NatslabError
from natslab.course.playground.view import create_flow_player
from natslab.loop import run
from tests.course.playground.playing import get_controls, get_counts, playing, run_together, type_in, wait

pytestmark = pytest.mark.slow

LEVELS = (1, 2, 3, 5, "sandbox", 4)
LINES = """\
nats stream add {stream} --subjects {pattern} --defaults --retention {retention}
nats stream add COPY --mirror {stream} --defaults
nats stream edit {stream} --max-msgs {count} -f
nats stream edit {stream} --subjects {pattern} -f
nats stream {removal} {stream} -f
nats stream rmm {stream} {count} -f
nats stream info {stream}
nats stream report
nats stream cluster step-down {stream}
nats consumer add {stream} {consumer} --pull --defaults --ack {ack}
nats consumer add {stream} {consumer} --target {subject} --defaults
nats consumer edit {stream} {consumer} --wait {time} --max-deliver {count} -f
nats consumer rm {stream} {consumer} -f
nats consumer pause {stream} {consumer} 1h -f
nats consumer next {stream} {consumer} --count {count}
nats consumer sub {stream} {consumer}
nats pub {subject} {payload} --count {count}
nats pub {subject} {payload} --count 1000 --sleep {time}
nats pub {subject} {payload} -J -H Nats-Msg-Id:order-{count}
nats sub {pattern} --as {client}
nats sub {pattern} --queue packers
nats request {subject} {payload}
nats reply {pattern} {payload}
nats kv add stock
nats kv put stock tea {payload}
nats kv watch stock
{fault} {client}
{fault} {server} --force
{fault} {server}
cut {server} {server}
heal
stop --all
why
shop add
shop set --rate {count}
shop disconnect {client}
shop team {consumer} --read {stream}/{consumer}
nats {payload} {payload}""".splitlines()
WORDS = {
    "stream": ["ORDERS", "ORDERS", "OTHER"],
    "consumer": ["packers", "billing"],
    "pattern": ["'orders.>'", "orders.new", "'>'", "other"],
    "subject": ["orders.new", "orders.eu", "other"],
    "retention": ["limits", "work", "interest"],
    "removal": ["rm", "purge", "seal"],
    "ack": ["explicit", "all", "none"],
    "count": ["1", "3", "10"],
    "time": ["100ms", "2s"],
    "payload": ["1", "41", "''", "'<b>é'", "{=1/0}", "9" * 30, "'"],
    "client": ["shop", "packer-1", "billing", "you", "mine"],
    "server": ["n1", "n2", "n3"],
    "fault": ["kill", "restart", "restart", "freeze", "thaw", "term"],
}


def act(playground, rng):
    """Type a line or use a control, and return the entry of a typed line."""
    controls = list(get_controls(playground).values())
    if rng.random() < 0.6 or not controls:
        values = {name: rng.choice(words) for name, words in WORDS.items()}
        return playground.type([rng.choice(LINES).format_map(values)])
    control = rng.choice(controls)
    if control.kind == "fill":
        return playground.type([control.value])
    with contextlib.suppress(NatslabError):
        playground.use(control.key, rng.choice(control.options or [""]))
    return None


async def draw(playground):
    """Do what a page does."""
    game = playground.game
    playground.console.list_lines()
    return playground.build_panel(), create_flow_player(game.lab.tape, game.picture).scene()


def play(seed, steps):
    rng, level = random.Random(seed), LEVELS[seed % len(LEVELS)]
    with playing(level) as playground:
        entries = []
        for _ in range(steps):
            entries += filter(None, [act(playground, rng)])
            time.sleep(rng.choice((0, 0.02, 0.1, 0.5)))  # a player's pace; nothing depends on it
            if rng.random() < 0.1:
                run(draw(playground))
        run(draw(playground))
        with contextlib.suppress(NatslabError):
            playground.build_notebook()
        assert not playground.is_stopped
        playground.open_level(level)
        wait(playground, lambda: all(entry.returned.is_set() and not entry.is_running for entry in entries))
        if level in (5, "sandbox"):
            subscriber = type_in(playground, "nats sub 'orders.>'")
            type_in(playground, "nats pub orders.new 1")
            wait(playground, lambda: subscriber.job.count)
        else:
            wait(playground, lambda: next(iter(get_counts(playground).values())))


def check(seeds, steps, monkeypatch, caplog):
    crashes = []
    monkeypatch.setattr(threading, "excepthook", lambda crash: crashes.append(crash.exc_value))
    run_together(lambda seed: play(seed, steps), seeds)
    if crashes:
        raise ExceptionGroup("typed commands have crashed", crashes)
    assert [
        r.getMessage() for r in caplog.records if r.levelno >= logging.ERROR and r.name == "asyncio"
    ] == []


def test_a_few_sequences(monkeypatch, caplog):
    check(range(5), 15, monkeypatch, caplog)


@pytest.mark.soak
@pytest.mark.parametrize("first", range(0, 200, 5))
def test_many_sequences(first, monkeypatch, caplog):
    gc.collect()  # collecting many earlier labs at once can stall a login for too long
    check(range(first, first + 5), 30, monkeypatch, caplog)
