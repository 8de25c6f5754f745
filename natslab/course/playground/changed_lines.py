"""The line of the shop's own code that a control has changed, with the new value in place of its setting."""

from __future__ import annotations

import inspect
import json
from collections.abc import Mapping
from functools import cache
from typing import Any

from natslab.course.playground import apps
from natslab.course.playground.crew import Crew


@cache
def _read_statements(function: Any) -> list[str]:
    return [line.partition("  #")[0].strip() for line in inspect.getsource(function).splitlines()]


def read_line(function: Any, needle: str, values: Mapping[str, str | float], owner: str) -> str:
    """Return a function's first statement that has `needle`, with these values in place of their names."""
    line = next(line for line in _read_statements(function) if needle in line).removeprefix("return ")
    for name, value in values.items():
        line = line.replace(name, json.dumps(value, ensure_ascii=False))
    return f"{line}  # {owner}"


def read_subscription(crew: Crew, name: str) -> str:
    """Return the line with which a receiver subscribes."""
    settings = crew.settings[name]
    if crew.level.kind == "subscribers":
        return read_line(apps.subscribe, "nc.subscribe", {"subscriber.subject": settings.subject}, name)
    return read_line(crew.level.receive, "subscribe", {"packer.queue": settings.queue}, name)


def read_packing(crew: Crew, name: str) -> str:
    """Return the line in which a packer spends its time."""
    return read_line(apps.pack, "sleep", {"packer.seconds": crew.settings[name].seconds}, name)


def read_rate(crew: Crew) -> str:
    """Return the shop's setting of its rate."""
    return f"shop.rate = {crew.shop.rate:g}  # orders a second"


def read_ack(crew: Crew) -> str:
    """Return the lines in which a packer packs and acks, in their order."""
    lines = [line for line in _read_statements(apps.pull_orders) if "await pack(" in line or ".ack(" in line]
    return "; ".join(lines[:2] if crew.settings["packer-1"].acks_first else lines[2:]) + "  # each packer"


def read_ids(crew: Crew) -> str:
    """Return the line that chooses the headers of an order."""
    line = next(line for line in _read_statements(apps.store_order) if line.startswith("headers"))
    with_id, _, without = line.partition(" if shop.sends_ids else ")
    return f"{with_id if crew.shop.sends_ids else f'headers = {without}'}  # shop"
