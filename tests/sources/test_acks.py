"""Delivery and ack events on the tape match what the server reports."""

from __future__ import annotations

import asyncio
import json
from typing import Any

import nats
import nats.errors
import pytest
from nats.js.api import ConsumerConfig, StorageType

from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.servers.cluster.configuring import configure
from natslab.sources.ack_body import parse_ack_body
from natslab.sources.ack_subject import parse
from natslab.sources.consumer_file import ConsumerState, decode
from natslab.sources.tracked_consumer import TrackedConsumer
from natslab.tape.event import Ack, Deliver, Snap, Store
from tests.kit.waiting import TIMEOUT, until, wait_until
from tests.kit.watching import Watched, watching

BOTH = pytest.mark.parametrize("storage", [StorageType.FILE, StorageType.MEMORY], ids=["file", "memory"])


async def start(w: Watched, count: int, storage: StorageType = StorageType.FILE, **config: Any) -> Any:
    """Create stream S with `count` messages and consumer C. Return a managed client's pull subscription."""
    js = (await w.connect("a")).jetstream()
    await js.add_stream(name="S", subjects=["s.>"], storage=storage)
    for i in range(count):
        await js.publish(f"s.{i + 1}", b"x")
    await js.add_consumer("S", ConsumerConfig(durable_name="C", **({"ack_policy": "explicit"} | config)))
    return await js.pull_subscribe_bind("C", "S")


async def fetch_all(sub, count):
    """Fetch `count` messages. Each is redelivered when its own timer ends, so one pull may get fewer."""
    return [(await sub.fetch(1, timeout=TIMEOUT))[0] for _ in range(count)]


def story(w: Watched, seq: int, consumer: str = "C") -> list[str]:
    """Return the deliveries and acks of one message, in order. A "?" marks an inferred event."""
    out = []
    for e in w.tape.order.between(0, w.tape.head):
        if isinstance(e, Deliver) and (e.consumer, e.seq) == (consumer, seq):
            out.append(f"deliver {e.attempt}" + ("" if e.how == "observed" else "?"))
        elif isinstance(e, Ack) and (e.consumer, e.seq) == (consumer, seq):
            out.append(f"{e.verb} {e.attempt}" + ("" if e.how == "observed" else "?"))
    return out


def newest(w: Watched, what: str, consumer: str = "C") -> dict[str, Any]:
    return [
        s.data for s in w.all(Snap, what=what) if consumer in (s.data.get("consumer"), s.data.get("name"))
    ][-1]


@pytest.mark.slow
@pytest.mark.parametrize("is_long", [False, True], ids=["short subjects", "long subjects"])
def test_acks_are_observed_while_another_consumer_is_throttled(is_long: bool, monkeypatch) -> None:
    monkeypatch.setattr(TrackedConsumer, "count_ack", lambda self, now: self is not busy)
    monkeypatch.setattr(TrackedConsumer, "sample_is_slow", lambda self, now: False)
    busy = None

    async def go() -> None:
        nonlocal busy
        async with watching() as w:
            flag = json.dumps({"feature_flags": {"js_ack_fc_v2": is_long}})
            await configure(w.fleet, flag, ["n1"], reset=False, force=True)
            await w.fleet.connections.flush_watcher("n1")
            sub = await start(w, 1)
            js = (await w.connect("b")).jetstream()
            other = await js.pull_subscribe("s.>", "BUSY", stream="S")
            (first,), (second,) = await fetch_all(other, 1), await fetch_all(sub, 1)
            assert second.reply.count(".") == (10 if is_long else 8)
            busy = w.acks._track("S", "BUSY")
            w.acks._track("S", "C")
            await first.ack()
            await until(lambda: w.acks._wildcard_sub is None)
            await w.acks._subscriber.flush()
            await second.ack()
            await until(lambda: w.all(Ack, consumer="C"))
            assert story(w, 1) == ["deliver 1", "ack 1"]

    run(go())


@pytest.mark.slow
@BOTH
def test_each_kind_of_ack_is_recorded_with_its_client(storage: StorageType) -> None:
    async def go() -> None:
        async with watching() as w:
            sub = await start(w, 5, storage)
            one, two, three, four, five = await sub.fetch(5)
            await one.ack()
            await two.nak(delay=0.3)
            await three.in_progress()
            await three.term()
            await four.ack_sync(TIMEOUT)
            await five._client.request(five.reply, b"+TERM no use", timeout=TIMEOUT)
            assert await w.jetstream()
            told = {(e.seq, e.verb): e for e in w.all(Ack)}
            assert set(told) == {(1, "ack"), (2, "nak"), (3, "wpi"), (3, "term"), (4, "ack"), (5, "term")}
            assert {e.client for e in told.values()} == {"a"}
            assert told[2, "nak"].delay == 0.3 and told[2, "nak"].wire.startswith("-NAK {")
            assert told[5, "term"].reason == "no use"
            assert told[1, "ack"].how == "observed"
            assert [(e.seq, e.cseq, e.attempt, e.client, e.pending) for e in w.all(Deliver)] == [
                (i, i, 1, "a", 5 - i) for i in range(1, 6)
            ]
            said = newest(w, "consumer")
            assert (said["num_ack_pending"], said["delivered"]["consumer_seq"]) == (1, 5)
            if storage is StorageType.FILE:
                said = newest(w, "pending")
                assert [p[:2] for p in said["pending"]] == [[2, 2]] and said["delivered"] == [5, 5]
            (again,) = await sub.fetch(1, timeout=TIMEOUT)
            await again.ack_sync(TIMEOUT)
            assert await w.jetstream()
            assert story(w, 2) == ["deliver 1", "nak 1", "deliver 2", "ack 2"]
            assert newest(w, "consumer")["ack_floor"] == {"consumer_seq": 6, "stream_seq": 5}

    run(go())


@pytest.mark.slow
def test_a_sampled_ack_has_the_delay_that_the_server_measured(monkeypatch) -> None:
    monkeypatch.setattr("natslab.sources.acks.SAMPLE_WAIT", 1.0)  # how long an ack waits for its sample

    async def go() -> None:
        async with watching() as w:
            sub = await start(w, 1, sample_freq="100")
            assert await w.jetstream()  # an advisory that is still to be listed would flush the ack early
            await (await sub.fetch(1))[0].ack()
            await until(lambda: w.all(Ack))
            assert 0 < w.all(Ack)[0].took < 30

    run(go())


@pytest.mark.slow
def test_wildcard_subscriber_is_not_credited_with_a_delivery() -> None:
    async def go() -> list[Deliver]:
        async with watching() as w:
            listener = await w.connect("zoe")
            await listener.subscribe(">")
            await listener.subscribe("*.*.*")
            await listener.flush()
            sub = await start(w, 1)
            await (await sub.fetch(1))[0].ack_sync(TIMEOUT)
            await listener.flush()
            await w.jetstream()
            return w.all(Deliver)

    assert [(d.client, d.seq) for d in run(go())] == [("a", 1)]


@pytest.mark.slow
@BOTH
def test_ack_wait_expires_by_backoff_until_max_deliver(storage: StorageType) -> None:
    async def go() -> None:
        async with watching() as w:
            sub = await start(w, 2, storage, backoff=[0.3, 1.5, 0.3], max_deliver=3, ack_wait=30)
            await sub.fetch(2)
            await until(lambda: len(w.all(Ack, verb="expired")) == 2)
            began = w.all(Deliver, seq=1)
            (first,) = w.all(Ack, verb="expired", seq=1)
            assert first.how == "inferred" and abs(first.t - began[0].t - 0.3) < 0.01
            one, _ = await fetch_all(sub, 2)
            await one.in_progress()
            await until(lambda: len(w.all(Ack, verb="expired")) == 4)
            wpi = w.all(Ack, verb="wpi")[0]
            second = w.all(Ack, verb="expired", seq=wpi.seq)[1]
            assert abs(second.t - wpi.t - 1.5) < 0.01
            await fetch_all(sub, 2)
            await until(lambda: len(w.all(Ack, verb="expired")) == 6)
            with pytest.raises(nats.errors.TimeoutError):
                await sub.fetch(1, timeout=0.2)
            await until(lambda: len(w.all(Ack, verb="exhausted")) == 2)
            assert await w.jetstream()
            other = 3 - wpi.seq
            assert story(w, other) == [
                "deliver 1",
                "expired 1?",
                "deliver 2",
                "expired 2?",
                "deliver 3",
                "expired 3?",
                "exhausted 3",
            ]
            assert newest(w, "consumer")["num_ack_pending"] == 0
            types = {s.data["type"] for s in w.all(Snap, what="advisory")}
            assert "io.nats.jetstream.advisory.v1.max_deliver" in types

    run(go())


@pytest.mark.slow
def test_immediate_redelivery_is_recorded_after_the_expiry(monkeypatch) -> None:
    # Only the redelivery can reveal the end of the wait, however late the first delivery was read.
    monkeypatch.setattr("natslab.sources.acks.GRACE", 10)

    async def go() -> None:
        async with watching() as w:
            sub = await start(w, 1, backoff=[0.3, 60], max_deliver=3)
            assert await w.jetstream()
            await sub.fetch(1)
            (again,) = await sub.fetch(1, timeout=TIMEOUT)  # waits for it
            await again.nak()
            (last,) = await sub.fetch(1, timeout=TIMEOUT)
            await last.ack_sync(TIMEOUT)
            assert await w.jetstream()
            assert story(w, 1) == ["deliver 1", "expired 1?", "deliver 2", "nak 2", "deliver 3", "ack 3"]

    run(go())


@pytest.mark.slow
def test_deliveries_to_an_external_client_are_inferred() -> None:
    """Its acks are observed; its deliveries are inferred from them or from the state file."""

    async def go() -> None:
        async with watching() as w:
            await start(w, 3, ack_wait=2)
            alone = await nats.connect(**w.fleet.login(), name="alone")
            sub = await alone.jetstream().pull_subscribe_bind("C", "S")
            messages = await sub.fetch(3)
            await messages[0].ack()
            await until(lambda: len(w.all(Deliver)) == 3)
            assert story(w, 1) == ["deliver 1?", "ack 1"] and story(w, 2) == ["deliver 1?"]
            assert {e.client for e in w.all(Deliver)} | {e.client for e in w.all(Ack)} == {""}
            await until(lambda: len(w.all(Ack, verb="expired")) == 2)
            messages = await fetch_all(sub, 2)
            await until(lambda: len(w.all(Deliver)) == 5)
            assert story(w, 2) == ["deliver 1?", "expired 1?", "deliver 2?"]
            for message in messages:
                await message.ack_sync(TIMEOUT)
            assert await w.jetstream()
            assert newest(w, "pending")["pending"] == []
            await alone.close()

    run(go())


@pytest.mark.slow
def test_inferred_deliveries_are_in_order() -> None:
    async def go() -> None:
        async with watching() as w, await nats.connect(**w.fleet.login()) as alone:
            await start(w, 20)
            await fetch_all(await alone.jetstream().pull_subscribe_bind("C", "S"), 20)
            await until(lambda: len(w.all(Deliver)) == 20)
            assert [event.seq for event in w.all(Deliver)] == [*range(1, 21)]

    run(go())


@pytest.mark.slow
def test_ack_wait_does_not_expire_while_the_server_is_frozen() -> None:
    async def go() -> None:
        async with watching() as w:
            sub = await start(w, 1, ack_wait=2)
            await sub.fetch(1)
            assert await w.jetstream()
            server = w.fleet.servers["n1"]
            await server.freeze()
            await asyncio.sleep(2.4)
            assert w.all(Ack) == []
            thawed = w.tape.now()
            await server.thaw()
            await until(lambda: w.all(Ack))
            (expired,) = w.all(Ack)
            assert expired.verb == "expired" and expired.t >= thawed

    run(go())


@pytest.mark.alone
@pytest.mark.parametrize("how", ["kill", "restart"])
def test_ack_wait_expires_early_after_a_restart(how: str) -> None:
    """A restarted server counts the ack wait from when the message was stored (measured)."""

    async def go() -> None:
        async with watching() as w:
            sub = await start(w, 3, ack_wait=10)
            await asyncio.sleep(10.1)
            delivered = w.tape.now()
            messages = await sub.fetch(2)
            await messages[0].ack_sync(TIMEOUT)
            assert await w.jetstream()
            server = w.fleet.servers["n1"]
            if how == "kill":
                await server.kill()
                await server.start()
            else:
                await server.restart()
            await w.hub.wait_reconnected(TIMEOUT)
            await w.fleet.connections.flush_watcher("n1")
            again = await sub.fetch(2, timeout=TIMEOUT)
            assert w.tape.now() - delivered < 10
            for message in again:
                await message.ack_sync(TIMEOUT)
            assert await w.jetstream()
            assert story(w, 1) == ["deliver 1", "ack 1"]
            assert story(w, 2) == ["deliver 1", "expired 1?", "deliver 2", "ack 2"]
            assert story(w, 3) == ["deliver 1", "ack 1"]
            assert newest(w, "consumer")["ack_floor"]["stream_seq"] == 3

    run(go())


@pytest.mark.slow
def test_recreated_consumer_forgets_old_deliveries() -> None:
    async def go() -> None:
        async with watching() as w:
            sub = await start(w, 2, ack_wait=2)
            js = sub._js
            await sub.fetch(2)
            assert await w.jetstream()
            await js.delete_consumer("S", "C")
            await js.add_consumer("S", ConsumerConfig(durable_name="C", ack_policy="explicit", ack_wait=30))
            assert await w.jetstream()
            said = [s.data for s in w.all(Snap, what="consumer")]
            assert {"stream": "S", "name": "C", "gone": True} in said
            assert said[-1]["delivered"]["consumer_seq"] == 0
            await asyncio.sleep(2.2)
            assert w.all(Ack) == []  # the old deliveries do not expire

    run(go())


@pytest.mark.slow
def test_expiry_with_ack_policy_all_and_none() -> None:
    async def go() -> None:
        async with watching() as w:
            sub = await start(w, 4, ack_policy="all", ack_wait=1.5)
            messages = await sub.fetch(4)
            await messages[2].ack()
            await until(lambda: w.all(Ack, verb="expired"))
            assert [e.seq for e in w.all(Ack, verb="expired")] == [4]
            js = sub._js
            await js.add_consumer("S", ConsumerConfig(durable_name="N", ack_policy="none", ack_wait=0.1))
            await (await js.pull_subscribe_bind("N", "S")).fetch(4)
            assert await w.jetstream()
            await asyncio.sleep(0.3)
            assert w.all(Ack, consumer="N") == [] and len(w.all(Deliver, consumer="N")) == 4

    run(go())


@pytest.mark.slow
def test_store_delivery_and_ack_are_recorded_in_order() -> None:
    async def go() -> None:
        async with watching() as w:
            sub = await start(w, 0)
            js = sub._js
            assert await w.jetstream()
            for i in range(60):
                await js.publish(f"s.{i}", b"")
                (message,) = await sub.fetch(1, timeout=TIMEOUT)
                await message.ack()
            assert await w.jetstream()
            for seq in range(1, 61):
                stored = min(e.n for e in w.all(Store, seq=seq))
                (delivered,) = w.all(Deliver, seq=seq)
                (acked,) = w.all(Ack, seq=seq)
                assert stored < delivered.n < acked.n

    run(go())


@pytest.mark.soak
def test_fast_consumer_is_summarised_and_slow_one_is_not() -> None:
    async def go() -> None:
        async with watching() as w:
            a = await w.connect("a")
            js = a.jetstream()
            sub = await start(w, 1, max_ack_pending=50_000)
            other = await js.add_consumer("S", ConsumerConfig(durable_name="SLOW", ack_policy="explicit"))
            assert other.name == "SLOW"
            for _ in range(3):
                await a.publish_many("s.x", b"", 5_000)
                await js.publish("s.y", b"")
            slow = await js.pull_subscribe_bind("SLOW", "S")
            assert await w.jetstream(10)
            done = 0
            while done < 15_000:
                for message in await sub.fetch(500, timeout=5):
                    await message.ack()
                    done += 1
            hot = [s for s in w.all(Snap, what="pending") if s.data.get("singly") is False]
            assert hot or len(w.all(Ack, consumer="C")) > 5_000  # or this machine is too slow for it
            (message,) = await slow.fetch(1, timeout=TIMEOUT)
            await message.ack()
            assert await w.jetstream(10)
            # the slow consumer still gets single events
            assert story(w, 1, "SLOW") == ["deliver 1", "ack 1"]
            assert w.all(Ack, verb="expired") == []
            floor = newest(w, "pending")["floor"]
            assert floor == list(newest(w, "consumer")["ack_floor"].values())
            if hot:
                await until(lambda: "singly" not in newest(w, "pending"))
                await js.publish("s.z", b"")
                for message in await sub.fetch(10, timeout=5):
                    await message.ack()
                assert await w.jetstream()
                last = newest(w, "consumer")["delivered"]["stream_seq"]
                assert story(w, last)[-1] == "ack 1"

    run(go())


@pytest.mark.slow
def test_ack_payload_parsing() -> None:
    assert (
        parse_ack_body(b"")
        == parse_ack_body(b"+ACK")
        == parse_ack_body(b'+NXT {"batch":5}')
        == {"verb": "ack"}
    )
    assert parse_ack_body(b"-NAK") == {"verb": "nak", "delay": 0.0}
    assert parse_ack_body(b'-NAK {"delay": 1500000000}') == {"verb": "nak", "delay": 1.5}
    assert parse_ack_body(b"-NAK 1m30s") == {"verb": "nak", "delay": 90.0}
    assert (
        parse_ack_body(b'-NAK {"delay": [')
        == parse_ack_body(b'-NAK {"delay": {}}')
        == {"verb": "nak", "delay": 0.0}
    )
    assert parse_ack_body(b"+WPI") == {"verb": "wpi"}
    assert parse_ack_body(b"+TERM so what") == {"verb": "term", "reason": "so what"}
    assert parse_ack_body(b"hello") is None


def test_ack_reply_subject_parsing() -> None:
    short = parse("$JS.ACK.S.C.2.3.4.1700000000000000000.5")
    assert short == ("S", "C", 2, 3, 4, 1.7e9, 5)
    assert parse("$JS.ACK._.HASH.S.C.2.3.4.1700000000000000000.5") == short
    assert parse("$JS.ACK.hub.HASH.S.C.2.3.4.1700000000000000000.5.x9") == short
    for other in ("_INBOX.x", "$JS.ACK.S.C", "$JS.ACK.S.C.a.3.4.1.5", "$JS.ACK.S.C.2.3.4.1.٥"):
        assert parse(other) is None


def test_consumer_state_file_decoding() -> None:
    assert decode(bytes([22, 2, 0, 0, 3, 3, 0, 0])) == ConsumerState((0, 0), (3, 3), {}, {})
    whole = bytes([22, 2, 1, 1, 5, 4, 1, 20, 2, 3, 4, 1, 2, 7])
    assert decode(whole) == ConsumerState((1, 1), (5, 4), {3: (4, 8)}, {3: 7})
    for end in range(len(whole)):
        with pytest.raises(ValueError, match="state"):
            decode(whole[:end])
    with pytest.raises(ValueError, match="format"):
        decode(b"\x16\x01" + whole[2:])


@pytest.mark.slow
@pytest.mark.parametrize("pattern", ["_INBOX.>", "_INBOX.*", "*.*"])
def test_inbox_wildcard_subscriber_is_not_the_receiver(pattern: str) -> None:
    async def go() -> None:
        async with watching() as w:
            pulls = await start(w, 1)
            listener = await w.connect("listener")
            overheard = await listener.subscribe(pattern)
            await listener.sync()
            await pulls.fetch(1)
            while not (await overheard.next_msg(TIMEOUT)).reply.startswith("$JS.ACK."):
                pass
            await w.settle()
            assert [e.client for e in w.tape.between(0, w.tape.head) if isinstance(e, Deliver)] == ["a"]

    run(go())


@pytest.mark.slow
@pytest.mark.parametrize("pattern", ["mine.*", "mine.>"])
def test_raw_pull_to_a_wildcard_inbox_names_its_client(pattern: str) -> None:
    async def go() -> None:
        async with watching() as w:
            await start(w, 1)
            puller, listener = await w.connect("puller"), await w.connect("listener")
            inboxes = [await client.subscribe(pattern) for client in (puller, listener)]
            await listener.sync()
            await puller.publish("$JS.API.CONSUMER.MSG.NEXT.S.C", b"1", "mine.1")
            for inbox in inboxes:
                await inbox.next_msg(TIMEOUT)
            await w.settle()
            assert [e.client for e in w.tape.between(0, w.tape.head) if isinstance(e, Deliver)] == ["puller"]

    run(go())


@pytest.mark.slow
@pytest.mark.parametrize("storage", ["file", "memory"])
def test_the_terms_and_acks_of_a_fast_consumer_are_counted(lab: Lab, storage: str) -> None:
    lab.run(f"stream add JOBS --subjects jobs --storage {storage} --defaults")
    lab.run("consumer add JOBS crew --pull --wait 1h --defaults")
    lab.settle()
    lab.run("pub jobs x --count 1000 -J")

    async def work() -> None:
        client = await lab.client("worker")
        jobs = await client.jetstream(timeout=30).pull_subscribe_bind("crew", "JOBS")
        messages: list[Any] = []
        while len(messages) < 1000:
            messages += await jobs.fetch(1000 - len(messages), timeout=30)
        for i, message in enumerate(messages):
            await (message.ack() if i % 10 else message.term())
        await client.flush(30)

    def count() -> tuple[int, int, int]:
        totals = lab.view("acks").state.totals("JOBS", "crew")
        return totals.acked, totals.terminated, lab.view("deadletters").state.total

    run(work())
    wait_until(lambda: count() == (900, 100, 100), pause=0.2, explain=count)
