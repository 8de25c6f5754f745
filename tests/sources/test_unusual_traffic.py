"""The JetStream sources under bursts, lost data, external clients and malformed messages."""

import asyncio
import json
from datetime import UTC, datetime

import nats
import pytest

from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.sources.tracked_consumer import TrackedConsumer
from natslab.tape.event import Ack, Deliver, Drop, Snap, Store
from tests.kit.streams import go as command
from tests.kit.waiting import TIMEOUT, until
from tests.kit.watching import watching
from tests.sources.test_acks import fetch_all, newest, start, story
from tests.sources.test_streams import agree, make, put

pytestmark = pytest.mark.slow


def test_malformed_acks_and_advisories_are_ignored():
    async def go():
        async with watching() as w:
            (message,) = await (await start(w, 1)).fetch(1)
            client = message._client
            await client.publish("$JS.ACK.S.C.nonsense", b"+ACK")
            await client.publish("$JS.EVENT.ADVISORY.NONSENSE", b"[]")
            await client.request(message.reply, b"hello", timeout=TIMEOUT)
            await message.ack_sync(TIMEOUT)
            assert await w.jetstream()
            assert story(w, 1) == ["deliver 1", "ack 1"]
            assert (await w.fleet.watcher_client("n1")).last_error is None

    run(go())


def test_term_by_the_server_is_recorded_from_its_advisory():
    """Deleting a pending message makes the server terminate it. Its client is external."""

    async def go():
        async with watching() as w:
            js = (await start(w, 1, storage="memory"))._js
            async with await nats.connect(**w.fleet.login()) as other:
                await (await other.jetstream().pull_subscribe_bind("C", "S")).fetch(1)
                await js.delete_msg("S", 1)
                await until(lambda: w.all(Ack))
            assert story(w, 1) == ["deliver 1?", "term 1"] and w.all(Ack)[0].removed

    run(go())


def test_the_acks_of_a_fast_memory_consumer_are_only_counted(monkeypatch):
    monkeypatch.setattr("natslab.sources.tracked_consumer.MAX_PER_WINDOW", 2)
    monkeypatch.setattr("natslab.sources.tracked_consumer.WINDOW", 3600)

    async def go():
        async with watching() as w:
            sub = await start(w, 5, storage="memory")
            assert await w.jetstream()
            for message in await fetch_all(sub, 5):
                await message.ack_sync(TIMEOUT)
            await until(lambda: w.all(Snap, what="pending"))
            assert await w.jetstream()
            assert w.all(Snap, what="pending")[0].data == {"stream": "S", "consumer": "C", "singly": False}
            assert [ack.seq for ack in w.all(Ack)][:2] == [1, 2] and not w.all(Ack, seq=3)
            assert len(w.all(Deliver)) == 5

    run(go())


def test_a_flood_that_replaces_messages_is_counted_by_reason(monkeypatch):
    monkeypatch.setattr("natslab.sources.store_allowance.MAX_STORE_RATE", 1)
    monkeypatch.setattr("natslab.sources.tracked_stream.MAX_DROPS", 5)

    async def go():
        async with watching() as w:
            client = await w.connect("a")
            js = client.jetstream()
            await make(js, max_msgs_per_subject=1)
            assert await w.jetstream()
            w.streams.pause_count += 1  # so that the flood is read at once
            await client.publish_many("s.a", b"x", 49)
            await put(js, "s.a")
            w.streams.pause_count -= 1
            assert await w.jetstream()
            drops = w.all(Drop)
            assert sum(drop.count for drop in drops) == 49 and len(drops) <= 2
            assert {drop.why for drop in drops} == {"max_msgs_per_subject"}

    run(go())


def test_a_fast_publisher_to_a_memory_stream_is_counted_once(monkeypatch):
    monkeypatch.setattr("natslab.clients.meter.MAX_REPORTED_RATE", 10)

    async def go():
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js, storage="memory")
            assert await w.jetstream()
            await put(js, *["s.a"] * 200)
            await agree(w, js)
            assert max(store.count for store in w.all(Store, client="a")) > 1
            assert sum(store.count for store in w.all(Store)) == 200 and not w.all(Drop)

    run(go())


def test_messages_lost_in_a_crash_are_recorded_as_dropped(monkeypatch):
    monkeypatch.setattr("natslab.sources.tracked_stream.LEADER_GRACE", 0)

    async def go():
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js)
            await put(js, "s.1", "s.2")
            await agree(w, js)
            server = w.fleet.servers["n1"]
            block = server.config.store / "jetstream" / "A" / "streams" / "S" / "msgs" / "1.blk"
            synced = block.read_bytes()
            await put(js, "s.3")
            await agree(w, js)
            await server.kill()
            block.write_bytes(synced)
            await server.start()
            await w.hub.wait_reconnected(TIMEOUT)
            async with asyncio.timeout(TIMEOUT):
                while not w.all(Drop):
                    await w.monitor.poll()
            assert [(drop.seq, drop.count) for drop in w.all(Drop)] == [(3, 1)]
            await agree(w, js)

    run(go())


def test_single_acks_resume_when_a_consumer_slows_down(monkeypatch):
    monkeypatch.setattr("natslab.sources.tracked_consumer.MAX_PER_WINDOW", 2)
    monkeypatch.setattr("natslab.sources.tracked_consumer.WINDOW", 3600)

    async def ack_next(sub, count):
        for message in await fetch_all(sub, count):
            await message.ack_sync(TIMEOUT)

    async def go():
        async with watching() as w:
            fast = await start(w, 8)
            await fast._js.add_consumer("S", durable_name="SLOW", ack_policy="explicit")
            slow = await fast._js.pull_subscribe_bind("SLOW", "S")
            assert await w.jetstream()
            await ack_next(fast, 6)
            await until(lambda: w.all(Snap, what="pending") and newest(w, "pending").get("singly") is False)
            await ack_next(slow, 1)
            monkeypatch.setattr("natslab.sources.tracked_consumer.MAX_PER_WINDOW", 10**9)
            async with asyncio.timeout(TIMEOUT):
                while "singly" in newest(w, "pending"):
                    await w.jetstream()
            await w.advisories.sync()  # the new subscription is in place
            await ack_next(fast, 1)
            await ack_next(slow, 1)
            assert await w.jetstream()
            acked = {name: [ack.seq for ack in w.all(Ack, consumer=name)] for name in ("C", "SLOW")}
            assert (acked["C"][:2], acked["C"][-1], acked["SLOW"]) == ([1, 2], 7, [1, 2])
            assert 3 not in acked["C"] and len(set(acked["C"])) == len(acked["C"])

    run(go())


def test_single_acks_resume_while_another_consumer_stays_throttled(monkeypatch):
    busy = set()
    monkeypatch.setattr(TrackedConsumer, "count_ack", lambda self, now: self not in busy)
    monkeypatch.setattr(TrackedConsumer, "sample_is_slow", lambda self, now: self not in busy)

    async def wait_for_throttled(w, names):
        """Poll until the tape reports exactly these consumers as throttled."""
        async with asyncio.timeout(TIMEOUT):
            while True:
                await w.jetstream()
                reports = {snap.data["consumer"]: snap.data for snap in w.all(Snap, what="pending")}
                if {name for name, report in reports.items() if report.get("singly") is False} == names:
                    return

    async def go():
        async with watching() as w:
            subscription = await start(w, 2)
            other = await subscription._js.pull_subscribe("s.>", "BUSY", stream="S")
            messages = [*await fetch_all(subscription, 1), *await fetch_all(other, 1)]
            assert await w.jetstream(TIMEOUT)
            busy.update(w.acks._track("S", name) for name in ("C", "BUSY"))
            for message in messages:
                await message.ack_sync(TIMEOUT)
            await wait_for_throttled(w, {"C", "BUSY"})
            busy.remove(w.acks._track("S", "C"))
            await wait_for_throttled(w, {"BUSY"})
            await w.advisories.sync()  # the new subscriptions are in place
            (message,) = await fetch_all(subscription, 1)
            await message.ack_sync(TIMEOUT)
            await until(lambda: w.all(Ack, consumer="C", seq=2, how="observed"))

    run(go())


def test_only_api_requests_that_changed_something_are_on_the_tape():
    async def go():
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js)
            await put(js, "s.1", "s.2")
            await js.stream_info("S")
            with pytest.raises(nats.js.errors.NotFoundError):
                await js.delete_stream("NOPE")
            await js.purge_stream("S", subject="s.1")
            await agree(w, js)
            audits = [snap.data for snap in w.all(Snap, what="advisory") if "request" in snap.data]
            assert [audit["subject"] for audit in audits] == [
                "$JS.API.STREAM.CREATE.S",
                "$JS.API.STREAM.PURGE.S",
            ]
            assert (audits[1]["request"], audits[1]["purged"], audits[1]["client"]) == (
                {"filter": "s.1"},
                1,
                "a",
            )

    run(go())


def test_a_flood_of_advisories_is_capped(monkeypatch):
    monkeypatch.setattr("natslab.sources.advisories.MAX_PER_SECOND", 2)

    async def go():
        async with watching() as w:
            client = await w.connect("a")
            advisory = json.dumps({"type": "example", "timestamp": datetime.now(UTC).isoformat()}).encode()
            await client.publish_many("$JS.EVENT.ADVISORY.EXAMPLE", advisory, 50)
            assert await w.jetstream()
            assert 2 <= len(w.all(Snap, what="advisory")) < 50

    run(go())


def test_encrypted_stream_is_tracked_from_events():
    with Lab.up() as lab:
        command("stream add ORDERS --subjects orders --defaults")
        command("pub orders first -J")
        assert not lab.view("stream").state.streams["ORDERS"].by_events
        command("natslab conf n1", "jetstream { key: a-test-key }")
        command("pub orders second -J")
        orders = lab.view("stream").state.streams["ORDERS"]
        assert (orders.by_events, orders.kept) == (True, [1, 2])
