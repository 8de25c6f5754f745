"""The functions that users copy from lessons 18 and 25, under load and failure."""

from __future__ import annotations

import ast
import asyncio
import contextlib
import json
import logging
import random
import sqlite3
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import nats
import pytest
from IPython.core.inputtransformer2 import TransformerManager
from nats.aio.msg import Msg

from natslab.commands.run import parse
from natslab.runtime.lab import Lab


def load_lesson_code(lesson: str, **given: Any) -> dict[str, Any]:
    """Execute a lesson's imports and function definitions in the namespace `given`, and return it."""
    (path,) = (Path(__file__).parents[2] / "natslab/notebooks").glob(f"{lesson}-*.ipynb")
    kinds = ast.Import, ast.ImportFrom, ast.FunctionDef, ast.AsyncFunctionDef
    for cell in json.loads(path.read_bytes())["cells"]:
        if cell["cell_type"] == "code":
            tree = ast.parse(TransformerManager().transform_cell("".join(cell["source"])))
            tree.body = [node for node in tree.body if isinstance(node, kinds)]
            exec(compile(tree, path.name, "exec"), given)
    return given


@pytest.fixture
def shop() -> Iterator[Lab]:
    with Lab.up() as lab:
        for stream, subjects, most in (
            ("ORDERS", "tea", 2),
            ("GIVENUP", "$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.ORDERS.*", -1),
            ("DEAD", "dead.>", -1),
        ):
            parse(f"js stream add {stream} --subjects '{subjects}' --retention work --defaults").run()
            parse(f"js consumer add {stream} crew --pull --max-deliver={most} --wait 1s --defaults").run()
        yield lab


@pytest.mark.slow
def test_poison_message_does_not_lose_other_messages(shop: Lab) -> None:
    made = []

    async def make(order: Msg) -> None:
        if order.data == b"0":
            raise asyncio.CancelledError
        made.append(int(order.data))

    async def run() -> None:
        async with asyncio.timeout(60), await nats.connect(shop.server("n1").url) as client:
            js, work = client.jetstream(), load_lesson_code("18", log=logging.getLogger())["work"]
            for n in range(5):
                await js.publish("tea", b"%d" % n)
            for _ in range(3):
                await asyncio.gather(work(js, "ORDERS", "crew", make), return_exceptions=True)

    asyncio.run(run())
    assert sorted(made) == [1, 2, 3, 4]


@pytest.mark.slow
def test_message_that_is_too_large_to_move_stays_in_its_stream(shop: Lab) -> None:
    async def run() -> None:
        async with asyncio.timeout(60), await nats.connect(shop.server("n1").url) as client:
            js = client.jetstream()
            code = load_lesson_code("18", js=js, cook=client, log=logging.getLogger())

            async def refuse(order: Msg) -> None:
                raise ValueError

            for size in client.max_payload - 20, 1:
                await js.publish("tea", b"x" * size)
            await code["work"](js, "ORDERS", "crew", refuse)
            await asyncio.to_thread(parse("natslab wait messages GIVENUP 2").run)
            await code["work"](js, "GIVENUP", "crew", code["bury"])
            assert [(await js.stream_info(name)).state.messages for name in ("ORDERS", "DEAD")] == [1, 1]

    asyncio.run(run())


@pytest.mark.soak
def test_dead_letters_are_redriven_once_despite_failures(shop: Lab) -> None:
    dice, count = random.Random(1), 300

    async def run() -> None:
        client = await nats.connect(shop.server("n1").url, reconnect_time_wait=0.2)
        async with asyncio.timeout(90), client:
            js = client.jetstream()
            code, publish = load_lesson_code("18", js=js, cook=client, log=logging.getLogger()), js.publish

            async def refuse(order: Msg) -> None:
                raise ValueError

            async def unlucky(*args: Any, **more: Any) -> None:
                await publish(*args, **more)
                if dice.random() < 0.3:
                    raise TimeoutError  # the message is stored, but its ack is lost

            for n in range(count):
                await publish("tea", b"%d" % n, headers={"Nats-Msg-Id": str(n)})
            await code["work"](js, "ORDERS", "crew", refuse)
            await asyncio.to_thread(parse(f"natslab wait messages GIVENUP {count}").run)
            js.publish = unlucky
            jobs = [("GIVENUP", "crew", code["bury"]), ("DEAD", "crew", code["redrive"])] * 3
            workers = [asyncio.create_task(code["work"](js, *job, forever=True)) for job in jobs]
            while (await js.stream_info("DEAD")).state.last_seq < 30:
                await asyncio.sleep(0.01)
            for line in "natslab kill n1 -f", "natslab restart n1":
                await asyncio.to_thread(parse(line).run)
            for stream in "GIVENUP", "DEAD":
                while (await js.stream_info(stream)).state.messages:
                    assert not [worker.exception() for worker in workers if worker.done()]
                    await asyncio.sleep(0.05)
            for worker in workers:
                worker.cancel()

    asyncio.run(run())
    assert sorted(int(m.text) for m in parse("js stream view ORDERS 1000").run()) == list(range(count))


@pytest.mark.slow
def test_crashing_relays_publish_each_row_once_in_order(shop: Lab) -> None:
    code, dice = load_lesson_code("25"), random.Random(1)

    async def run() -> None:
        async with asyncio.timeout(60), await nats.connect(shop.server("n1").url) as client:
            while db.execute("SELECT n FROM outbox").fetchall():
                relays = (code["relay"](db, client.jetstream()) for _ in range(2))
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(asyncio.gather(*relays), dice.uniform(0, 0.02))

    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        code["create_outbox"](db)
        for n in range(500):
            with contextlib.suppress(ValueError), db:
                code["enqueue"](db, "tea", b"%d" % n)
                if n % 2:
                    raise ValueError  # rolled back
        asyncio.run(run())
    assert [int(m.text) for m in parse("js stream view ORDERS 1000").run()] == list(range(0, 500, 2))
