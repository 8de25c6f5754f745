"""Observation has no side effects: programs behave the same with every source on and with none."""

import asyncio
import contextlib
import time
from collections import Counter
from typing import Any

import nats
import nats.errors
import nats.js.errors
import pytest
from nats.aio.msg import Msg
from nats.js.api import ConsumerConfig

from natslab.clients.client import TooLarge
from natslab.loop import run
from natslab.servers.config.topology import cluster
from tests.kit.interest import until_interest
from tests.kit.waiting import TIMEOUT
from tests.kit.watching import Watched, watching

pytestmark = pytest.mark.slow

BOTH = pytest.mark.parametrize("sources", [True, False], ids=["watched", "alone"])


async def outcomes(w: Watched) -> dict[str, Any]:
    """Run core and JetStream workloads, and return everything that a learner could observe."""
    told: dict[str, Any] = {}
    if w.monitor._task is not None:
        w.monitor.watch(1)
    a, b = await w.connect("a"), await w.connect("b")
    alone = await nats.connect(**w.fleet.login(), name="alone")
    got: list[tuple[str, str, bytes, Any]] = []
    everything: list[str] = []

    async def put(msg: Msg) -> None:
        got.append((msg.subject, msg.reply, msg.data, msg.headers))

    async def see(msg: Msg) -> None:
        everything.append(msg.subject)

    async def answer(msg: Msg) -> None:
        await msg.respond(b"yes")

    async def mute(msg: Msg) -> None:
        pass

    await b.subscribe("x.>", cb=put)
    await b.subscribe("q", cb=answer)
    await b.subscribe("mute", cb=mute)
    # A `>` subscriber must not see natslab's traffic. It would count as a responder to every request, so it
    # is removed before the requests.
    spy = await alone.subscribe(">", cb=see)
    for _ in range(2):
        await alone.flush()
        await alone.flush()  # one flush is not a barrier
    await w.hub.sync()
    for i in range(20):
        await a.publish(
            f"x.{i}", b"%d" % i, reply="r" if i % 2 else "", headers={"K": "v"} if i % 3 else None
        )
    await w.hub.sync()
    await asyncio.sleep(0.3)  # a poll or two
    for _ in range(2):
        await alone.flush()
        await alone.flush()  # one flush is not a barrier
    told["everything"] = sorted(everything)
    await spy.unsubscribe()
    for _ in range(2):
        await alone.flush()
        await alone.flush()  # one flush is not a barrier

    # Requests.
    reply = await a.request("q", b"?", timeout=TIMEOUT)
    told["answer"] = (reply.data, reply.headers)
    answers = await a.gather("q", replies=1, timeout=TIMEOUT)
    told["answers"] = [(m.data, m.headers) for m in answers]
    for subject in ("nobody", "$SRV.PING"):
        with pytest.raises(nats.errors.NoRespondersError):
            await a.request(subject, timeout=TIMEOUT)
    with pytest.raises(nats.errors.TimeoutError):
        await a.request("mute", timeout=0.05)

    # The largest message, with and without a header of its own.
    header = len("NATS/1.0\r\n\r\n") + len("K: v\r\n")
    for size in (1024, 1023, 1024 - 40):
        await a.publish("x.large", b"." * size)
    await a.publish("x.large", b"." * (1024 - header), headers={"K": "v"})
    with pytest.raises(TooLarge):
        await a.publish("x.large", b"." * 1025)
    await w.hub.sync()
    told["still connected"] = a.is_connected
    told["deliveries"] = list(got)

    # A stream stores only what was published.
    js = a.jetstream()
    await js.add_stream(name="S", subjects=["s.>"])
    await js.publish("s.1", b"one")
    await js.publish("s.2", b"two", headers={"K": "v"})
    info = await js.stream_info("S")
    told["stream"] = (info.state.messages, info.state.bytes)
    sub = await js.pull_subscribe("s.>", "C")
    fetched = await sub.fetch(2, timeout=TIMEOUT)
    told["fetched"] = [(m.data, m.headers) for m in fetched]
    for m in fetched:
        await m.ack_sync(TIMEOUT)

    # A consumer whose messages are nak'd, time out, and reach max_deliver. It has a filter because the last
    # pull may still be waiting at the server when s.3 arrives. With this backoff, the first deliveries are
    # answered in time and only the second one times out.
    config = ConsumerConfig(
        durable_name="R",
        ack_policy="explicit",
        backoff=[30, 0.2],
        max_deliver=2,
        filter_subjects=["s.1", "s.2"],
    )
    await js.add_consumer("S", config)
    again = await js.pull_subscribe_bind("R", "S")
    one, two = await again.fetch(2, timeout=TIMEOUT)
    await one.nak(delay=0.1)
    await two.term()
    (one,) = await again.fetch(1, timeout=TIMEOUT)
    told["again"] = (one.metadata.sequence, one.metadata.num_delivered)
    with pytest.raises(nats.errors.TimeoutError):
        await again.fetch(1, timeout=0.5)
    await js.publish("s.3", b"three")
    await js.delete_msg("S", 1)
    consumer = await js.consumer_info("S", "R")
    told["consumer"] = [
        (at.consumer_seq, at.stream_seq) for at in (consumer.delivered, consumer.ack_floor) if at is not None
    ]
    told["waiting"] = consumer.num_ack_pending, consumer.num_redelivered
    told["consumers"] = sorted(c.name for c in await js.consumers_info("S"))
    # natslab adds no stream, consumer or API request to the account.
    jsz = await w.fleet.query("n1", "jsz", account="A", accounts=True)
    (account,) = jsz["account_details"]
    told["API"] = account["api"]["total"], account["storage"], account["memory"]
    told["errors"] = [str(e) for c in (a, b) for e in c.mishaps]
    varz = await w.fleet.query("n1", "varz")
    told["slow consumers"] = varz["slow_consumers"]
    await alone.close()
    await w.fleet.servers["n1"].stop()
    folder = w.fleet.servers["n1"].config.store / "jetstream" / "A" / "streams" / "S"
    told["files"] = sorted(
        (str(p.relative_to(folder)), p.stat().st_mode) for p in folder.rglob("*") if p.is_file()
    )
    return told


def test_sources_do_not_change_client_behaviour() -> None:
    async def once(sources: bool) -> dict[str, Any]:
        async with watching(sources=sources, max_payload=1024) as w:
            return await outcomes(w)

    alone, watched = run(once(False)), run(once(True))
    assert alone == watched
    assert alone["everything"] == sorted(f"x.{i}" for i in range(20))
    assert len(alone["deliveries"]) == 24 and alone["errors"] == []


@BOTH
def test_queue_group_distribution_stays_fair(sources: bool) -> None:
    """1 000 messages to four members: each gets 250 +- 5 sigma (sigma 13.7)."""

    async def go() -> None:
        async with watching(sources=sources) as w:
            a = await w.connect("a")
            shares: Counter[str] = Counter()
            for name in ("m1", "m2", "m3", "m4"):
                member = await w.connect(name)

                async def take(msg: Msg, name: str = name) -> None:
                    shares[name] += 1

                await member.subscribe("work", queue="q", cb=take)
            await w.hub.sync()
            for i in range(1_000):
                await a.publish("work", b"")
                if i % 20 == 0:
                    await asyncio.sleep(0.01)  # below 2 000/s: every message is traced
            await w.hub.sync()
            assert sum(shares.values()) == 1_000
            assert all(180 <= share <= 320 for share in shares.values()), shares

    run(go())


# --- three servers --------------------------------------------------------------------------------


async def outcomes_of_three(w: Watched) -> dict[str, Any]:
    """Run workloads on three servers, and return everything that a learner could observe."""
    told: dict[str, Any] = {}
    a, b, c = [await w.connect(f"at {name}", name) for name in w.fleet.servers]
    got: list[tuple[str, str, bytes, Any]] = []
    everything: list[str] = []

    async def put(msg: Msg) -> None:
        got.append((msg.subject, msg.reply, msg.data, msg.headers))

    async def see(msg: Msg) -> None:
        everything.append(msg.subject)

    async def answer(msg: Msg) -> None:
        await msg.respond(b"yes")

    alone = await nats.connect(**w.fleet.login(name="n3"), name="alone", allow_reconnect=False)
    spy = await alone.subscribe(">", cb=see)
    await b.subscribe("x.>", cb=put)
    await c.subscribe("x.*", queue="q", cb=put)
    await c.subscribe("ask", cb=answer)
    for server, subject in (("n1", ">"), ("n2", ">"), ("n1", "x.>"), ("n1", "x.*"), ("n1", "ask")):
        await until_interest(w.fleet, server, subject)
    end = time.monotonic() + 20
    for i in range(20):
        await a.publish(f"x.{i}", b"%d" % i, headers={"K": "v"} if i % 3 else None)
    while len(got) < 40 or len(everything) < 20:
        assert time.monotonic() < end
        await w.hub.sync()
        await asyncio.sleep(0.05)
    await asyncio.sleep(0.3)  # a poll or two
    told["deliveries"], told["everything"] = sorted(got, key=repr), sorted(everything)
    await spy.unsubscribe()
    await alone.close()
    for server in ("n1", "n2"):
        await until_interest(w.fleet, server, ">", links=0)

    reply = await a.request("ask", b"?", timeout=TIMEOUT)
    told["answer"] = (reply.data, reply.headers)
    for client in (a, b, c):
        with pytest.raises(nats.errors.NoRespondersError):
            await client.request("nobody", timeout=TIMEOUT)

    js = a.jetstream(timeout=TIMEOUT)
    await js.add_stream(name="S", subjects=["s.>"], num_replicas=3)
    for n in range(4):
        for _ in range(100):
            try:
                told["stored", n] = (await js.publish(f"s.{n}", b"%d" % n)).seq
                break
            except nats.errors.Error:  # leader election in progress
                await asyncio.sleep(0.1)
    info = await js.stream_info("S")
    told["stream"] = (info.state.messages, info.state.bytes)
    config = ConsumerConfig(durable_name="C", ack_policy="explicit", ack_wait=30, filter_subject="s.>")
    await js.add_consumer("S", config)
    sub = await b.jetstream(timeout=TIMEOUT).pull_subscribe_bind("C", "S")
    for _ in range(100):
        with contextlib.suppress(
            nats.js.errors.ServiceUnavailableError
        ):  # b's server does not know the consumer yet
            one, two, three, four = await sub.fetch(4, timeout=TIMEOUT)
            break
        await asyncio.sleep(0.1)
    told["fetched"] = [(m.data, m.headers) for m in (one, two, three, four)]
    await one.ack_sync(timeout=TIMEOUT)
    await two.nak()
    await three.term()
    (again,) = await sub.fetch(1, timeout=TIMEOUT)
    told["again"] = (again.data, again.metadata.num_delivered)
    await again.ack_sync(timeout=TIMEOUT)
    await b.sever()  # its pulls must not take what comes next
    await asyncio.sleep(0.1)
    await js.publish("s.5", b"5")
    end = time.monotonic() + TIMEOUT
    while not (said := await js.consumer_info("S", "C")).num_pending and time.monotonic() < end:
        await asyncio.sleep(0.05)  # until the message reaches the consumer's leader
    told["consumer"] = (said.num_ack_pending, said.num_redelivered, said.num_pending)
    told["consumers"] = [one.name for one in await js.consumers_info("S")]
    told["errors"] = [str(e) for client in (a, c) for e in client.mishaps]
    return told


def test_sources_do_not_change_client_behaviour_in_a_cluster() -> None:
    async def once(sources: bool) -> dict[str, Any]:
        async with watching(sources=sources, topology=cluster(3)) as w:
            return await outcomes_of_three(w)

    alone, watched = run(once(False)), run(once(True))
    assert alone == watched
    assert alone["everything"] == sorted(f"x.{i}" for i in range(20))
    assert alone["consumer"] == (1, 0, 1) and alone["errors"] == []
