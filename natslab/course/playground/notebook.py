"""A level's source code, and a notebook that rebuilds its present set-up with that code."""

from __future__ import annotations

import re
from typing import Any

from natslab.course.playground import apps
from natslab.course.playground.cells import (
    SENDING,
    assemble_notebook,
    format_magic,
    format_settings,
    read_source,
    select_imports,
    split_command,
)
from natslab.course.playground.console import Entry
from natslab.course.playground.crew import Crew
from natslab.course.playground.levels import Level

_DEFINITION = re.compile(r"(stream|consumer|kv) (add|edit|copy|rm)")

_START_SUBSCRIBING = """\
for name, {noun} in {noun}s.items():
    client = await lab.connect(name)
    await {receive}(client, {noun})
    await client.flush()"""

_START_PULLING = """

async def start_packer(name):
    async def on_closed():  # a crash ends the work too
        task.cancel()

    client = await lab.connect(name, closed_cb=on_closed)
    task = asyncio.create_task({receive}(client, packers[name]))


for name in packers:
    await start_packer(name)"""

_SEND_ORDERS = """\
orders = []
for _ in range(8):
    orders.append(asyncio.create_task({send}(nc, shop, next(numbers))))
    await asyncio.sleep(1 / shop.rate)"""


def read_code(level: Level) -> str:
    """Return the source of a level's receivers and shop, the most telling part first."""
    settings, *receiver = _list_receiver_code(level)
    return read_source(*receiver, level.send, settings, apps.Shop) + "\n"


def _list_receiver_code(level: Level) -> list[Any]:
    """Return the class of a receiver's settings, and its functions."""
    settings, handler = (apps.Packer, apps.pack) if level.has_packers else (apps.Subscriber, apps.read_order)
    return [settings, level.receive, handler]


def build_notebook(crew: Crew, ack_wait: float, entries: list[Entry]) -> dict[str, Any]:
    """Return a notebook, in nbformat 4.5 and without outputs, that rebuilds what a crew is running."""
    level = crew.level
    shop, receiver = read_source(apps.Shop, level.send), read_source(*_list_receiver_code(level))
    imports = select_imports(apps, shop + receiver + _SEND_ORDERS).replace(
        "\nfrom", "\nimport itertools\nfrom", 1
    )
    noun = "packers" if level.has_packers else "subscribers"
    sections = [
        (
            f"# {level.title}\n\nThis is level {level.number} of the playground, with your settings. Run the "
            "cells in order. After you edit the code, restart the kernel and run them again.",
            "%load_ext natslab\n%natslab up" + f" --servers {level.servers}" * (level.servers > 1),
            f"{imports}\n\nlab = natslab.current()",
        ),
        (
            "## The stream\n\nThe stream stores the orders. Its consumer delivers each of them to a packer, "
            "and again if no ack arrives within the ack wait.",
            "\n".join(f"%{line} --quiet" for line in level.list_setup(ack_wait)),
        ),
        ("## Your definitions", "\n".join(_list_definitions(entries))),
        (
            "## The shop\n\n`lab.connect` returns a nats-py client that appears in the picture. In your own "
            "program, use `nats.connect`.",
            shop,
            f'shop = {format_settings(crew.shop)}\nnc = await lab.connect("shop")\n'
            "numbers = itertools.count(1)",
        ),
        (
            f"## The {noun}\n\nEach has its own connection. To crash one, run `%natslab kill NAME`.",
            receiver,
            _format_receivers(crew),
        ),
        (
            "## Your faults\n\nUndo them with `%natslab restart NAME` and `%natslab heal`.",
            "\n".join(_list_faults(crew)),
        ),
        (SENDING, _SEND_ORDERS.format(send=level.send.__name__)),
    ]
    return assemble_notebook(sections)


def _list_definitions(entries: list[Entry]) -> list[str]:
    """Return the commands that have created, changed or removed a stream, consumer or bucket.

    Those of the controls count only beside a typed one, because the level's set-up has their values.
    """
    done = [(e, e.command) for e in entries if e.command and e.state == "done"]
    chosen = [(entry, command) for entry, command in done if _DEFINITION.fullmatch(command.verb)]
    is_needed = any(entry.is_typed for entry, _ in chosen)
    return [format_magic(split_command(command.raw_line)) for _, command in chosen if is_needed]


def _format_receivers(crew: Crew) -> str:
    """Return the code that starts the running receivers. The others are comments."""
    noun = "packer" if crew.level.has_packers else "subscriber"
    lines = [f"{noun}s = {{"]
    for name in crew.receivers:
        entry = f"{name!r}: {format_settings(crew.settings[name])},"
        lines.append(f"    {entry}" if crew.is_alive(name) else f"    # {entry}  (not running)")
    start = _START_PULLING if crew.level.kind == "stream" else _START_SUBSCRIBING
    return "\n".join([*lines, "}", start.format(noun=noun, receive=crew.level.receive.__name__)])


def _list_faults(crew: Crew) -> list[str]:
    """Return the commands that repeat the present cuts and kills."""
    fleet = crew.lab.fleet
    cuts = [f"%natslab cut {' '.join(link.names)}" for link in fleet.links.values() if link.state == "cut"]
    return cuts + [f"%natslab kill {name} --force" for name, s in fleet.servers.items() if s.state == "down"]
