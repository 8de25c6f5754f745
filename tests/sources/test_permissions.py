"""natslab evaluates permissions as the server does, and its least-privilege set is sufficient and minimal."""

from __future__ import annotations

import asyncio
import random
from typing import Any

import nats.errors
import pytest

from natslab.clients.client import Client
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.servers.config import syntax
from natslab.sources.permissions.trial import open_trials
from natslab.sources.permissions.violations import parse_violation
from natslab.tape.permissions import OPERATIONS, Operation, Permissions, Right, Rules
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions, stable


def right(dice: random.Random, operation: Operation) -> Right:
    tokens = [*dice.choices("aaB*", k=dice.randrange(3)), dice.choice("aaB*>")]
    queue = dice.choice(["", "", "", "q", "q.x", "q.*", ">"]) if operation == "subscribe" else ""
    return Right(operation, ".".join(tokens), queue)


def permissions(dice: random.Random) -> Permissions:
    def entries(operation: Operation, most: int) -> tuple[str, ...]:
        return tuple(right(dice, operation).entry for _ in range(dice.randint(0, most)))

    publish, subscribe = (Rules(entries(one, 4), entries(one, 2)) for one in OPERATIONS)
    return Permissions(publish, subscribe, dice.choice([0, 0, 1]))


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, *(pytest.param(n, marks=pytest.mark.soak) for n in range(1, 15))])
def test_generated_permissions_match_the_server(seed: int) -> None:
    dice = random.Random(seed)
    cases = [
        (permissions(dice), [right(dice, op) for op in OPERATIONS * 15]) for _ in range(60 if seed else 25)
    ]
    changed = [(may.with_right(one), [one]) for may, some in cases for one in some[:2]]
    assert all(may.allows(one) for may, (one,) in changed)
    cases += changed

    async def compare() -> None:
        async with open_trials([may for may, _ in cases]) as made:
            for (may, rights), trial in zip(cases, made, strict=True):
                assert Permissions.parse(syntax.parse(may.config())["permissions"]) == may
                for one in rights:
                    said = await trial.first_refusal(one)
                    assert may.allows(one) == (not said) == (not may.rule(one)), (may, one)
                    assert not said or parse_violation(said) == one

    run(compare())


@pytest.mark.slow
def test_python_client_error_names_the_violated_rule(
    lab: Lab, caplog: pytest.LogCaptureFixture, snapshot
) -> None:
    lab.add_user("deaf", pub_allow="prices", sub_allow="news")

    async def ask() -> None:
        client = await lab.connect("deaf", user="deaf")
        for _ in range(500):
            await client.publish("Orders")
        await client.sync()
        await client.close()
        heard: asyncio.Queue[Exception] = asyncio.Queue()
        client = await lab.connect("deaf", user="deaf", error_cb=heard.put)
        with pytest.raises(nats.errors.TimeoutError):
            await client.request("prices", timeout=0.01)
        assert mentions((await heard.get()).__notes__[0], "_INBOX_deaf")
        with pytest.raises(nats.errors.TimeoutError, match="inbox"):  # reported only once
            await client.request("prices", timeout=0.01)
        await client.close()

    asyncio.run(ask())
    (logged,) = caplog.messages
    assert mentions(logged, "deaf", "publish", "Orders", '["prices"]')
    assert stable(logged) == snapshot


async def pulls(client: Client) -> None:
    js = client.jetstream(timeout=5)
    await js.publish("jobs.new")
    (job,) = await (await js.pull_subscribe_bind("crew", "JOBS")).fetch(1)
    await job.ack_sync(TIMEOUT)


async def watches(client: Client) -> None:
    bucket = await client.jetstream().key_value("STOCK")
    for n in range(12):
        await bucket.put(f"tea.{n}", b"1")
        assert (await bucket.get(f"tea.{n}")).value == b"1"
    watcher, keys = await bucket.watchall(meta_only=True), set()
    while len(keys) < 12:  # nats-py can mark the end of the initial values too early
        if entry := await watcher.updates():
            keys.add(entry.key)
    await watcher.stop()


async def stores(client: Client) -> None:
    bucket = await client.jetstream().object_store("FILES")
    await bucket.put("menu", b"water")
    await bucket.put("menu", b"tea")
    assert (await bucket.get("menu")).data == b"tea"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("program", "lines"),
    [
        (pulls, ["stream add JOBS --subjects jobs.* --defaults", "consumer add JOBS crew --pull --defaults"]),
        (watches, ["kv add STOCK"]),
        (stores, ["object add FILES"]),
    ],
)
def test_the_real_program_needs_each_permission(lab: Lab, go: Any, program: Any, lines: list[str]) -> None:
    name = program.__name__

    async def works(user: str) -> bool:
        client = await lab.connect(name, user=user, inbox_prefix="mine.box")
        task = asyncio.ensure_future(program(client))
        client.refused.add(lambda *_: task.cancel() and None)  # type: ignore[arg-type]
        await asyncio.wait([task])
        await client.close()
        return not task.cancelled() and task.exception() is None

    for line in lines:
        go(line)
    assert lab.run_coroutine(works("app"))
    needs = lab.permissions.needs(name)
    assert not needs.spare and 3 < len(needs.without) < 10
    go(needs.line.lstrip("%"))
    assert lab.run_coroutine(works(name)), lab.permissions.violations
    for lacking, others in needs.without.items():
        lab.permissions.assign(name, others)
        assert not lab.run_coroutine(works(name)), lacking


@pytest.mark.slow
def test_responder_needs_no_inbox_permission(lab: Lab, go: Any) -> None:
    go("reply prices 4 --as pricer --queue all")
    go("pub early x --as pricer")
    go("natslab permissions forget pricer")
    go("request prices tea --inbox-prefix elsewhere")
    needs = lab.permissions.needs("pricer")
    assert needs.permissions == Permissions(Rules(deny=(">",)), Rules(("prices all",)), responses=1)
    assert not needs.spare and "refused   without allow_responses" in repr(
        go("natslab permissions needs pricer")
    )
