"""The controls with which a design for the sale can be built by clicks alone."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from functools import partial

from natslab._util.escaping import one_line, shell_word
from natslab._util.subjects import matches
from natslab.course.playground import sale_apps as apps
from natslab.course.playground.actions import (
    Action,
    list_numbers,
    list_server_repairs,
    make_fill,
    make_options,
)
from natslab.course.playground.changed_lines import read_line
from natslab.course.playground.crew import Crew
from natslab.course.playground.levels import BILLING, PACKERS, get_level
from natslab.course.playground.orders import GROUP, STREAM
from natslab.tape.ledger.records import Ledger

[SUBJECT] = get_level(5).shop.subjects
_ACK_WAITS = (1, 2, 3, 5, 10, 30)
_MOMENTS = {"on receipt": "before", "after the work": "after", "after, with progress": "progress"}
_ACK_LINES = {
    "before": "await order.ack(); await work_on(order, worker)",
    "after": "await work_on(order, worker); await order.ack()",
    "progress": "await order.in_progress()  # four times a second, and then the ack",
}


def list_design_actions(crew: Crew, ledger: Ledger, streams: dict[str, list[str]]) -> list[Action]:
    """Return a row of controls for the packers, and one for billing. `streams` has each one's subjects."""
    sizes = {str(n): str(n) for n in range(1, len(PACKERS) + 1)}
    size = make_options(
        "menu", "size/packers", "", f"natslab shop team {GROUP} --size", sizes, str(len(crew.receivers) - 1),
        title="number of packers", slot=f"row/{GROUP}",
    )  # fmt: skip
    return [
        size._replace(read_code=lambda: f"packers = {len(crew.receivers) - 1}"),
        *_list_team_actions(crew, ledger, GROUP),
        *_list_team_actions(crew, ledger, BILLING),
        *(list_server_repairs(crew.lab) or _list_fills(ledger, streams)),
    ]


def describe_unused(crew: Crew, ledger: Ledger, streams: dict[str, list[str]]) -> str:
    """Return a sentence about a consumer, or the orders' stream, that no worker reads yet, or ""."""
    workers = [_find_worker(crew, team) for team in (GROUP, BILLING)]
    if all(worker.consumer for worker in workers):
        return ""
    read, consumers = [(worker.stream, worker.consumer) for worker in workers], _list_consumers(ledger)
    for _, name in (each for each in consumers if each not in read):
        return f"Nobody reads the consumer {one_line(name, 40)} yet. The menus below the chart offer it."
    stream = _find_order_stream(streams)
    if stream and not consumers and not any(worker.consumer for worker in workers):
        return f"Nobody reads {one_line(stream, 40)} yet: a stream is read through a consumer."
    return ""


def _find_order_stream(streams: dict[str, list[str]]) -> str:
    """Return the name of the stream that stores the orders; "" if there is none."""
    return next(
        (name for name, subjects in streams.items() if any(matches(s, SUBJECT) for s in subjects)), ""
    )


def _list_consumers(ledger: Ledger) -> list[tuple[str, str]]:
    """Return the stream and name of each consumer that is durable. Others belong to a command."""
    return [(c.stream, c.name) for c in tuple(ledger.consumers.values()) if c.is_durable]


def _list_fills(ledger: Ledger, streams: dict[str, list[str]]) -> list[Action]:
    """Return the button that adds a stream or, once one stores the orders, the one that adds a consumer."""
    stream = _find_order_stream(streams)
    if not stream:
        return [make_fill("+ Add a stream", f"nats stream add {STREAM} --subjects 'orders.>' --defaults")]
    names = itertools.chain((GROUP, BILLING), (f"consumer-{n}" for n in itertools.count(3)))
    name = next(name for name in names if ledger.find(stream, name) is None)
    return [make_fill("+ Add a consumer", f"nats consumer add {shell_word(stream)} {name} --pull --defaults")]


def _list_team_actions(crew: Crew, ledger: Ledger, team: str) -> Iterator[Action]:
    worker, slot = _find_worker(crew, team), f"row/{team}"
    command, is_packers = f"natslab shop team {team}", team == GROUP
    chosen = [(worker.stream, worker.consumer)] * bool(worker.consumer)
    consumers = list(dict.fromkeys(_list_consumers(ledger) + chosen))
    sources = {f"{SUBJECT}, as a queue group" if is_packers else SUBJECT: SUBJECT}
    for stream, name in consumers:
        where = f" of {stream}" * (len({each for each, _ in consumers}) > 1)
        gone = " (deleted)" * (ledger.find(stream, name) is None)
        sources[one_line(f"consumer {name}{where}", 9999) + gone] = shell_word(f"{stream}/{name}")
    source = make_options(
        "menu", f"source/{team}", "packers read from" if is_packers else "billing reads from",
        f"{command} --read", sources, shell_word("/".join(chosen[0])) if chosen else SUBJECT, slot=slot,
    )  # fmt: skip
    yield source._replace(read_code=partial(_read_source_line, crew, team))
    if (consumer := ledger.find(worker.stream, worker.consumer)) is None:
        return
    ack = make_options(
        "menu",
        f"ack/{team}",
        "ack",
        f"{command} --ack",
        _MOMENTS,
        worker.ack,
        title=f"ack of {team}",
        slot=slot,
    )
    yield ack._replace(read_code=lambda: _ACK_LINES[_find_worker(crew, team).ack])
    edit = f"nats consumer edit {shell_word(worker.stream)} {shell_word(worker.consumer)} -f --wait"
    waits = list_numbers(_ACK_WAITS, consumer.ack_wait, "s")
    yield make_options(
        "menu", f"ack-wait/{team}", "ack wait", edit, *waits, title=f"ack wait of {team}", slot=slot
    )


def _find_worker(crew: Crew, team: str) -> apps.Worker:
    worker: apps.Worker = crew.settings[PACKERS[0] if team == GROUP else BILLING]
    return worker


def _read_source_line(crew: Crew, team: str) -> str:
    worker = _find_worker(crew, team)
    if not worker.consumer:
        return read_line(apps.read_subject, "nc.subscribe", {"worker.queue": worker.queue}, team)
    names = {"worker.consumer": worker.consumer, "worker.stream": worker.stream}
    return read_line(apps.read_consumer, "pull_subscribe_bind", names, team)
