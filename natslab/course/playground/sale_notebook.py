"""The source of the sale's workers, and a notebook that rebuilds a design with it."""

from __future__ import annotations

import json
from typing import Any

from natslab.course.playground import sale_apps as apps
from natslab.course.playground.cells import (
    SENDING,
    assemble_notebook,
    format_magic,
    format_settings,
    read_source,
    select_imports,
)
from natslab.course.playground.levels import BILLING
from natslab.course.playground.sale_design import Config, Design

_START = """

async def start(name):
    async def on_closed():  # a crash ends the work too
        task.cancel()

    client = await lab.connect(name, closed_cb=on_closed)
    task = asyncio.create_task(serve(client, workers[name]))


for name in workers:
    await start(name)"""

_SEND_ORDERS = """\
for number in range(1, 9):
    await asyncio.sleep(0.25)
    await shop.publish("orders.new", str(number).encode())"""


def read_code() -> str:
    """Return the source of the packers and billing."""
    functions = apps.serve, apps.read_subject, apps.read_consumer, apps.handle, apps.report_progress
    return read_source(apps.Worker, *functions, apps.work_on) + "\n"


def build_notebook(design: Design) -> dict[str, Any]:
    """Return a notebook that creates a design's streams and consumers, and runs its workers."""
    definitions = [_format_definition(["stream", "add", name], each) for name, each in design.streams.items()]
    definitions += [
        _format_definition(["consumer", "add", *key], each) for key, each in design.consumers.items()
    ]
    workers = {**dict.fromkeys(design.packers, design.packer), BILLING: design.billing}
    entries = "".join(f"    {name!r}: {format_settings(worker)},\n" for name, worker in workers.items())
    return assemble_notebook(
        [
            (
                "# Sale day\n\nThis is your design from level 5 of the playground. Run the cells in order. "
                "After you edit the code, restart the kernel and run them again.",
                "%load_ext natslab\n%natslab up",
                f"{select_imports(apps, read_code())}\n\nlab = natslab.current()",
            ),
            ("## Your streams and consumers", *(definitions or [""])),
            (
                "## The packers and billing\n\n`lab.connect` returns a nats-py client that appears in the "
                "picture. In your own program, use `nats.connect`. To crash one, run `%natslab kill NAME`.",
                read_code().strip(),
                f"workers = {{\n{entries}}}\n{_START}",
            ),
            (SENDING, 'shop = await lab.connect("shop")', _SEND_ORDERS),
        ]
    )


def _format_definition(words: list[str], config: Config) -> str:
    """Return a cell that creates a stream or consumer. Settings that are off or unlimited are left out."""
    settings = {key: value for key, value in config.items() if value and value != -1 and key != "sealed"}
    group, verb, *names = words
    first = format_magic(["nats", group, verb, "--quiet", *["--"] * any(n[0] == "-" for n in names), *names])
    return f"%{first}\n{json.dumps(settings, indent=2)}"
