"""Stored and removed messages on the tape match what the server reports."""

from __future__ import annotations

import asyncio
import json
from collections import Counter
from pathlib import Path
from typing import Any

import nats
import pytest
from nats.js.api import RetentionPolicy, StorageType, StoreCompression

from natslab import Lab
from natslab.clients.records import Delivered
from natslab.loop import run
from natslab.sources.ack_subject import Attempt
from natslab.sources.stream_files import MESSAGE, BlockReader, decode_message
from natslab.sources.stream_retention import Cause
from natslab.tape.causes import REPORT_LAG
from natslab.tape.event import Deliver, Drop, Snap, Store
from tests.kit.waiting import TIMEOUT, until
from tests.kit.watching import Watched, watching

BOTH = pytest.mark.parametrize("storage", [StorageType.FILE, StorageType.MEMORY], ids=["file", "memory"])
S = "S"


async def make(js: Any, name: str = S, **config: Any) -> None:
    await js.add_stream(name=name, subjects=[f"{name.lower()}.>"], **config)


async def put(js: Any, *subjects: str, **options: Any) -> None:
    for subject in subjects:
        await js.publish(subject, b"x", **options)


async def raw(js: Any, subject: str, **body: Any) -> dict[str, Any]:
    answer = await js._nc.request(f"$JS.API.{subject}", json.dumps(body).encode(), timeout=TIMEOUT)
    said: dict[str, Any] = json.loads(answer.data)
    assert "error" not in said, said
    return said


def seqs_on_tape(w: Watched, stream: str = S) -> set[int]:
    """Return the sequences that the stream contains according to the tape."""
    there: set[int] = set()
    for e in w.tape.between(0, w.tape.head):
        if isinstance(e, Store) and e.stream == stream and not e.code and not e.duplicate:
            there |= set(range(e.seq - e.count + 1, e.seq + 1))
        elif isinstance(e, Drop) and e.stream == stream:
            there -= set(range(e.seq, max(e.seq, e.last) + 1))
        elif isinstance(e, Snap) and e.what == "stream" and e.data == {"name": stream, "gone": True}:
            there.clear()
    return there


async def seqs_on_server(w: Watched, js: Any, stream: str = S) -> set[int]:
    """Return the sequences that the stream contains according to the server."""
    said = await raw(js, f"STREAM.INFO.{stream}", deleted_details=True)
    state = said["state"]
    span = range(state["first_seq"], state["last_seq"] + 1) if state["messages"] else range(0)
    found = set(span) - set(state.get("deleted") or [])
    assert len(found) == state["messages"]
    return found


def drop_reasons(w: Watched, stream: str = S) -> dict[int, tuple[str, str]]:
    told: dict[int, tuple[str, str]] = {}
    for drop in w.all(Drop, stream=stream):
        span = range(drop.seq, max(drop.seq, drop.last) + 1)
        assert drop.count < len(span) or not told.keys() & set(span), f"{span} went twice"
        for seq in span:
            told.setdefault(seq, (drop.why, drop.how))
    return told


async def agree(w: Watched, js: Any, stream: str = S) -> None:
    assert await w.jetstream(), "not settled"
    assert seqs_on_tape(w, stream) == await seqs_on_server(w, js, stream)


@pytest.mark.slow
def test_stored_messages_have_the_servers_timestamp() -> None:
    async def go() -> None:
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js)
            await js.publish("s.1", b"one")
            await js.publish("s.2", b"y" * 1000, headers={"Nats-Msg-Id": "m", "Other": "no"})
            alone = await nats.connect(**w.fleet.login(), name="alone")
            await alone.jetstream().publish("s.3", b"", headers={"KV-Operation": "DEL"})
            await agree(w, js)
            told = w.all(Store, source="streams")
            assert [(e.seq, e.subject, e.size, e.payload, e.headers, e.client) for e in told] == [
                (1, "s.1", 3, b"one", [], ""),
                (2, "s.2", 1000, b"y" * 256, [("Nats-Msg-Id", "m")], ""),
                (3, "s.3", 0, b"", [("KV-Operation", "DEL")], ""),
            ]
            stored = (await js.get_msg(S, 2)).time
            assert stored is not None and abs(stored.timestamp() - w.tape.started - told[1].t) < 0.001
            assert w.all(Snap, what="stream")[-1].data["kept"] == "file"
            assert {e.seq for e in w.all(Store, client="a")} == {1, 2}
            await alone.close()

    run(go())


@pytest.mark.slow
@BOTH
def test_messages_evicted_by_limits_name_the_limit(storage: StorageType) -> None:
    async def go() -> None:
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js, "M", max_msgs=3, storage=storage)
            await put(js, *(f"m.{i}" for i in range(6)))
            await agree(w, js, "M")
            assert drop_reasons(w, "M") == dict.fromkeys((1, 2, 3), ("max_msgs", "inferred"))
            await make(js, "K", max_msgs_per_subject=1, storage=storage)
            await put(js, "k.1", "k.2", "k.1", "k.3", "k.2", "k.2")
            await agree(w, js, "K")
            assert drop_reasons(w, "K") == dict.fromkeys((1, 2, 5), ("max_msgs_per_subject", "inferred"))
            await make(js, "B", max_bytes=150, storage=storage)
            for i in range(6):
                await js.publish(f"b.{i}", b"x" * 10)
                if storage is StorageType.MEMORY:
                    await w.jetstream()  # only the counters reveal the eviction
            await agree(w, js, "B")
            assert set(drop_reasons(w, "B").values()) == {("max_bytes", "inferred")}
            await make(js, "U", storage=storage)
            await put(js, *(f"u.{i}" for i in range(5)))
            await js.update_stream(name="U", subjects=["u.>"], storage=storage, max_msgs=2)
            await agree(w, js, "U")
            assert set(drop_reasons(w, "U")) == {1, 2, 3}

    run(go())


@pytest.mark.slow
@pytest.mark.parametrize("reader", ["watch", "get"])
def test_reader_identifies_a_marker_in_memory(reader: str) -> None:
    async def go() -> None:
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await js.create_key_value(bucket="B", storage=StorageType.MEMORY, direct=True)
            config = (await raw(js, "STREAM.INFO.KV_B"))["config"]
            config |= {"allow_msg_ttl": True, "subject_delete_marker_ttl": 3600 * 10**9}
            await raw(js, "STREAM.UPDATE.KV_B", **config)
            await js.publish("$KV.B.k", b"v", headers={"Nats-TTL": "1s"})
            await until(lambda: w.all(Store, stream="KV_B", seq=2))
            for _ in range(2):
                if reader == "get":
                    message = await js.get_last_msg("KV_B", "$KV.B.k", direct=True)
                else:
                    message = await (await js.subscribe("$KV.B.k")).next_msg(TIMEOUT)
            await until(lambda: w.all(Store, stream="KV_B", seq=2)[1:])
            assert await w.jetstream()
            _, marker = w.all(Store, stream="KV_B", seq=2)
            assert marker.subject == "$KV.B.k" and len(marker.headers) == 3
            assert dict(marker.headers).items() <= message.headers.items()

    run(go())


@pytest.mark.slow
@BOTH
def test_removal_by_age_ttl_marker_and_rollup(storage: StorageType) -> None:
    async def go() -> None:
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js, "A", max_age=1.5, storage=storage)
            await raw(
                js,
                "STREAM.CREATE.T",
                name="T",
                subjects=["t.>"],
                storage=storage.value,
                allow_msg_ttl=True,
                allow_rollup_hdrs=True,
                subject_delete_marker_ttl=1_000_000_000,
            )
            await put(js, "a.1", "a.2", "t.0")
            await js.publish("t.1", b"x", headers={"Nats-TTL": "1s"})
            assert await w.jetstream()
            await until(lambda: drop_reasons(w, "A").keys() == {1, 2})
            assert set(drop_reasons(w, "A").values()) == {("max_age", "inferred")}
            await until(lambda: 2 in drop_reasons(w, "T"))
            assert drop_reasons(w, "T")[2] == ("ttl", "inferred")
            if storage is StorageType.FILE:  # only the file reveals a marker
                marker = w.all(Store, stream="T", seq=3)[0]
                assert ("Nats-Marker-Reason", "MaxAge") in marker.headers
                await until(lambda: 3 in drop_reasons(w, "T"))
                assert drop_reasons(w, "T")[3] == ("marker", "inferred")
            else:
                await until(lambda: _messages(w, "T") == 1)
            await put(js, "t.5", "t.5")
            await js.publish("t.5", b"z", headers={"Nats-Rollup": "sub"})
            await js.publish("t.6", b"z", headers={"Nats-Rollup": "all"})
            assert await w.jetstream()
            told = drop_reasons(w, "T")
            assert {told[seq] for seq in (1, 4, 5, 6)} == {("rollup", "inferred")}
            assert max(seqs_on_tape(w, "T")) == 7

    run(go())


def _messages(w: Watched, stream: str) -> int:
    (*_, snap) = [s for s in w.all(Snap, what="stream") if s.data["name"] == stream]
    count: int = snap.data["state"]["messages"]
    return count


@pytest.mark.slow
@BOTH
def test_removal_by_work_queue_and_interest_retention(storage: StorageType) -> None:
    async def go() -> None:
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js, "W", retention=RetentionPolicy.WORK_QUEUE, storage=storage)
            await put(js, *(f"w.{i}" for i in range(5)))
            messages = await (await js.pull_subscribe("w.>", "C")).fetch(5)
            for i in (2, 0, 4):
                await messages[i].ack_sync(TIMEOUT)
                await agree(w, js, "W")
            await js._nc.request(messages[1].reply, b"+TERM", timeout=TIMEOUT)
            await agree(w, js, "W")
            acked = dict.fromkeys((1, 3, 5), ("acked", "inferred"))
            assert drop_reasons(w, "W") == {2: ("terminated", "inferred"), **acked}
            await make(js, "I", retention=RetentionPolicy.INTEREST, storage=storage)
            await put(js, "i.a")
            assert await w.jetstream()
            assert drop_reasons(w, "I") == {1: ("no interest", "inferred")}
            consumer = await js.pull_subscribe("i.a", "C")
            await put(js, "i.a", "i.a")
            await (await consumer.fetch(2))[1].ack_sync(TIMEOUT)
            await agree(w, js, "I")
            await js.delete_consumer("I", "C")
            await agree(w, js, "I")
            assert drop_reasons(w, "I")[3] == ("acked", "inferred")
            assert drop_reasons(w, "I")[2] == ("consumer deleted", "inferred")
            assert w.all(Snap, what="consumer")[-1].data == {"stream": "I", "name": "C", "gone": True}

    run(go())


@pytest.mark.slow
@BOTH
def test_deletes_and_purges_are_observed(storage: StorageType) -> None:
    async def go() -> None:
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js, storage=storage)
            await put(js, "s.1", "s.2", "s.1", "s.2", "s.1", "s.3", "s.4")
            await js.delete_msg(S, 3)
            await js.purge_stream(S, subject="s.2")
            await agree(w, js)
            assert drop_reasons(w) == {
                2: ("purged", "observed"),
                3: ("deleted", "observed"),
                4: ("purged", "observed"),
            }
            await js.purge_stream(S, seq=6)
            await agree(w, js)
            await js.purge_stream(S)
            await agree(w, js)
            assert {
                seq: why for seq, (why, _) in drop_reasons(w).items() if seq not in (3,)
            } == dict.fromkeys((1, 2, 4, 5, 6, 7), "purged")
            await put(js, "s.1")
            await agree(w, js)
            assert seqs_on_tape(w) == {8}

    run(go())


@pytest.mark.slow
@BOTH
def test_recreated_stream_is_recorded_as_new(storage: StorageType) -> None:
    async def go() -> None:
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js, storage=storage)
            await put(js, "s.1", "s.2", "s.3")
            await agree(w, js)
            await js.delete_stream(S)
            await make(js, storage=storage)
            await put(js, "s.4")
            assert await w.jetstream()
            said = [s.data for s in w.all(Snap, what="stream")]
            assert {"name": S, "gone": True} in said
            gone = said.index({"name": S, "gone": True})
            assert said[-1]["state"]["last_seq"] == 1 and gone < len(said) - 1
            if storage is StorageType.FILE:
                assert [e.subject for e in w.all(Store, source="streams", seq=1)] == ["s.1", "s.4"]
            await js.delete_stream(S)
            await until(lambda: w.all(Snap, what="stream")[-1].data == {"name": S, "gone": True})

    run(go())


@pytest.mark.slow
@pytest.mark.parametrize("how", ["kill", "restart"])
def test_restart_repeats_and_loses_no_events(how: str) -> None:
    async def go() -> None:
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js)
            await put(js, *(f"s.{i}" for i in range(20)))
            await js.delete_msg(S, 5)
            await agree(w, js)
            server = w.fleet.servers["n1"]
            if how == "kill":
                await server.kill()
                await server.start()
            else:
                await server.restart()
            await w.hub.wait_reconnected(TIMEOUT)
            await js.delete_msg(S, 7)
            await put(js, "s.21")
            await agree(w, js)
            assert seqs_on_tape(w) == set(range(1, 22)) - {5, 7}
            assert set(drop_reasons(w)) == {5, 7}
            told = [e.seq for e in w.all(Store, source="streams")]
            assert told == sorted(set(told)) and set(told) >= set(range(1, 22)) - {5}  # nothing twice

    run(go())


@pytest.mark.slow
def test_stream_lost_before_its_first_report_is_cleared() -> None:
    async def go() -> None:
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            async with w.monitor._lock:  # no report comes in between
                await make(js, storage=StorageType.MEMORY)
                await put(js, "s.1")
                await until(lambda: seqs_on_tape(w) == {1})
                await w.fleet.servers["n1"].restart()
            await until(lambda: not seqs_on_tape(w))

    run(go())


@pytest.mark.slow
def test_existing_store_is_recorded_once(tmp_path: Path) -> None:
    """For a store from an earlier lab, the tape has the current messages but not those already evicted."""

    async def go(first: bool) -> None:
        async with watching(store=tmp_path / "store") as w:
            js = (await w.connect("a")).jetstream()
            if first:
                await make(js, max_msgs=10)
                await put(js, *(f"s.{i}" for i in range(30)))
                await js.delete_msg(S, 25)
            await agree(w, js)
            assert seqs_on_tape(w) == set(range(21, 31)) - {25}
            assert all(e.t >= 0 for e in w.all(Store))
            if not first:
                assert {e.seq for e in w.all(Drop)} <= {25}

    run(go(True))
    run(go(False))


@pytest.mark.slow
def test_burst_is_aggregated_with_exact_counts() -> None:
    async def go() -> None:
        async with watching() as w:
            a = await w.connect("a")
            js = a.jetstream()
            await make(js)
            assert await w.jetstream()
            for _ in range(6):
                await a.publish_many("s.x", b"12345", 5_000)
                await js.publish("s.y", b"")  # the server is not overrun
            assert await w.jetstream(10)
            told = w.all(Store, source="streams")
            last = 0
            for e in told:
                assert e.seq - e.count == last, "a gap, or twice"
                last = e.seq
            (*_, snap) = w.all(Snap, what="stream")
            assert last == snap.data["state"]["last_seq"] == 30_006
            assert sum(e.size for e in told) == 150_000
            assert len(told) < 10_000

    run(go())


@pytest.mark.slow
def test_compressed_block_is_not_mistaken_for_a_deletion() -> None:
    """The server may compress a block before the source has read it."""

    async def go() -> None:
        async with watching() as w:
            a = await w.connect("a")
            js = a.jetstream()
            await make(js, max_bytes=120_000, compression=StoreCompression.S2)
            blocks = w.fleet.servers["n1"].config.store / "jetstream" / "A" / "streams" / S / "msgs"
            await a.publish_many("s.x", b"0123456789" * 8, 1_000)
            async with asyncio.timeout(TIMEOUT):
                while (await js.stream_info(S)).state.last_seq < 1_000:  # the server queues them
                    await asyncio.sleep(0.005)

            def packed() -> bool:
                return any(b.read_bytes().startswith(b"cmp") for b in blocks.glob("*.blk"))

            await until(packed)
            assert await w.jetstream(10)
            assert w.all(Drop) == []
            assert sum(e.count for e in w.all(Store, source="streams")) == 1_000

    run(go())


@pytest.mark.slow
def test_memory_stream_is_tracked_from_clients_and_counters() -> None:
    async def go() -> None:
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js, storage=StorageType.MEMORY)
            await put(js, "s.1", "s.2")
            alone = await nats.connect(**w.fleet.login(), name="alone")
            for i in range(3):
                await alone.jetstream().publish(f"s.{i}", b"strange")
            await put(js, "s.6")
            await agree(w, js)
            assert w.all(Snap, what="stream")[-1].data["kept"] == "events"
            unknown = w.all(Store, source="streams")  # one, unless a report was made between them
            assert (unknown[-1].seq, sum(one.count for one in unknown)) == (5, 3)
            assert {one.subject for one in unknown} == {""}
            # A delivery reveals the subject and size of its message.
            async with w.monitor._lock:  # two reports in between would count it as unknown
                await alone.jetstream().publish("s.7", b"strange")
                consumer = await js.pull_subscribe("s.7", "C")
                await consumer.fetch(1)
                await w.settle()
            (found,) = w.all(Store, source="streams", subject="s.7")
            assert (found.seq, found.size) == (7, 7)
            assert found.n < w.all(Deliver, seq=7)[0].n
            await alone.close()

    run(go())


@pytest.mark.slow
def test_poll_without_changes_appends_no_events() -> None:
    async def go() -> None:
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js)
            await js.add_stream(name="COPY", mirror=nats.js.api.StreamSource(name=S))
            await put(js, "s.1")
            await js.pull_subscribe("s.>", "C")
            await until(lambda: w.all(Store, stream="COPY"))
            assert await w.jetstream()
            head = -1
            for _ in range(5):  # state files and advisories may still be on their way
                if head == w.tape.head:
                    break
                await asyncio.sleep(0.3)
                await w.monitor.poll()
                head = w.tape.head
                for _ in range(20):
                    await w.monitor.poll()
                w.acks.read_state_files()
                w.streams.catch_up()
            assert w.tape.head == head, w.tape.between(head, w.tape.head)

    run(go())


@pytest.mark.slow
def test_reading_does_not_modify_the_store_files(tmp_path: Path) -> None:
    async def go() -> None:
        async with watching(sources=False) as w:
            js = (await w.connect("a")).jetstream()
            await make(js)
            await put(js, *(f"s.{i}" for i in range(50)))
            await js.delete_msg(S, 7)
            await w.fleet.servers["n1"].stop()
            folder = w.fleet.servers["n1"].config.store / "jetstream" / "A" / "streams" / S

            def print_() -> dict[str, tuple[int, int, bytes]]:
                return {
                    str(p): (p.stat().st_mtime_ns, p.stat().st_mode, p.read_bytes())
                    for p in sorted(folder.rglob("*"))
                    if p.is_file()
                }

            before = print_()
            blocks = BlockReader(folder)
            found = blocks.read()
            assert len([r for r in found if r.kind == MESSAGE]) == 49 and not blocks.has_unread()
            assert decode_message(found[0]).subject == "s.0"
            assert blocks.read() == [] and blocks.was_created_at(
                json.loads((folder / "meta.inf").read_bytes())["Created"]
            )
            assert print_() == before

    run(go())


def test_unknown_or_encrypted_block_format_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "msgs").mkdir()
    (tmp_path / "msgs" / "1.blk").write_bytes(b"\xff\xff\xff\x7f" * 16)
    with pytest.raises(ValueError, match="record"):
        BlockReader(tmp_path).read()
    (tmp_path / "meta.key").write_bytes(b"")
    assert not BlockReader(tmp_path).readable


@pytest.mark.slow
def test_poll_from_before_an_update_does_not_bring_back_the_old_configuration() -> None:
    async def go() -> None:
        async with watching() as w:
            js, reports = (await w.connect("a")).jetstream(), []
            await make(js, max_msgs=5)
            w.monitor.add_listener(reports.append)
            await agree(w, js)
            outdated = reports[-1]
            await js.update_stream(name=S, subjects=["s.>"], max_msgs=2)
            await agree(w, js)
            w.streams._on_report(outdated)
            assert w.all(Snap, what="stream")[-1].data["config"]["max_msgs"] == 2

    run(go())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("limit", "value", "displaced"),
    [("max_msgs_per_subject", 2, [1]), ("max_bytes", 101, [1]), ("max_bytes", 102, [])],  # 34 bytes each
)
def test_a_read_for_a_delivery_knows_what_unread_messages_have_displaced(limit, value, displaced) -> None:
    async def go() -> None:
        async with watching() as w, await nats.connect(**w.fleet.login()) as unobserved:
            js = (await w.connect("a")).jetstream()
            await make(js, retention=RetentionPolicy.WORK_QUEUE, **{limit: value})
            worker = await unobserved.jetstream().pull_subscribe("s.>", "c")
            await put(js, "s.a")
            first = await worker.fetch(1)
            await agree(w, js)
            w.streams.pause_count += 1
            await put(js, "s.a", "s.a")
            assert (await unobserved.jetstream().stream_info(S)).state.first_seq == 1 + len(displaced)
            for message in first[len(displaced) :] + await worker.fetch(2):
                await message.ack_sync()
            while (await unobserved.jetstream().stream_info(S)).state.messages:
                await asyncio.sleep(0.01)
            await w.settle()
            delivery = Delivered(at=0.0, client="a", id="", sid=1, subject="s.a", pattern="")
            w.streams.before_delivery(Attempt(S, "c", 1, 3, 3, 0.0, 0), delivery)
            w.streams.pause_count -= 1
            await agree(w, js)
            by_limit = [(drop.seq, drop.why, drop.by) for drop in w.all(Drop) if drop.why != "acked"]
            assert by_limit == [(seq, limit, 3) for seq in displaced]

    run(go())


async def count_causes(w: Watched, stream: str = S) -> Counter[str]:
    """Wait until the tape has settled, and return the number of sequences for each cause of a Drop."""
    assert await w.jetstream(TIMEOUT), "not settled"
    causes = Counter[str]()
    for drop in w.all(Drop, stream=stream):
        causes[drop.why] += drop.count
    return causes


@pytest.mark.slow
@BOTH
def test_purge_past_the_end_skips_sequences(storage: StorageType) -> None:
    async def go() -> None:
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js, storage=storage)
            await put(js, "s.1", "s.2", "s.3")
            await agree(w, js)
            await js.purge_stream(S, seq=50)
            assert await count_causes(w) == {"purged": 3, "skipped": 46}
            assert max(store.seq for store in w.all(Store)) == 3

    run(go())


@pytest.mark.slow
def test_publishes_without_a_pub_ack_are_measured_with_their_headers() -> None:
    async def go() -> None:
        async with watching() as w:
            client = await w.connect("a")
            js = client.jetstream()
            await make(js, retention="workqueue", max_msgs=5, max_bytes=1000, storage="memory")
            assert await w.jetstream()
            async with w.monitor._lock:  # a report that overtakes them by a second would end the matching
                for _ in range(10):
                    await client.publish("s.a", b"x", headers={"Note": "n" * 300})
                while (state := (await js.stream_info(S)).state).last_seq < 10:
                    await asyncio.sleep(0.01)
            assert await count_causes(w) == {"max_bytes": 8}
            assert w.streams._streams[S].ledger.contents.bytes == state.bytes

    run(go())


@pytest.mark.slow
@BOTH
def test_gaps_of_a_mirror_are_neither_stored_nor_removed(storage: StorageType) -> None:
    async def go() -> None:
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js, max_msgs_per_subject=1)
            await put(js, *["s.a"] * 4, "s.b", "s.b")
            await js.add_stream(name="COPY", mirror=nats.js.api.StreamSource(name=S), storage=storage)
            while (await js.stream_info("COPY")).state.last_seq < 6:
                await asyncio.sleep(0.01)
            assert await count_causes(w, "COPY") == {"skipped": 4}
            assert {(store.seq, store.count) for store in w.all(Store, stream="COPY")} <= {(4, 1), (6, 1)}

    run(go())


@pytest.mark.slow
def test_stream_of_an_account_from_the_configuration_is_reported() -> None:
    with Lab.start() as lab:
        lab.configure("accounts { SHOP { jetstream: enabled, users: [{user: till, password: x7Gq92kdAb}] } }")
        lab.run("stream add SALES --subjects sales --defaults --user till --password x7Gq92kdAb")
        lab.run("pub sales tea -J --user till --password x7Gq92kdAb")
        run(lab._monitor.poll())
        lab.settle(TIMEOUT)
        stores = [e for e in lab.tape.between(0, lab.tape.head) if isinstance(e, Store)]
        assert [(store.stream, store.payload) for store in stores] == [("SALES@SHOP", b"tea")]
        lab.run("consumer add SALES books --pull --defaults --user till --password x7Gq92kdAb")
        lab.run("consumer next SALES books --term --user till --password x7Gq92kdAb")
        run(lab._monitor.poll())
        lab.settle(TIMEOUT)
        assert lab.view("acks").state.totals("SALES@SHOP", "books").acked == 0  # its term is not observed


@pytest.mark.slow
def test_report_is_repeated_when_it_disproves_a_drop() -> None:
    async def go() -> None:
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js, storage="memory")
            await put(js, "s.1", "s.2")
            await agree(w, js)
            w.streams._streams[S].ledger.vacate(1, 1, 0.0, Cause("max_msgs", 1.0, 2))
            await until(lambda: w.all(Drop))
            assert await w.jetstream(TIMEOUT)
            report = w.all(Snap, what="stream")[-1]
            assert report.t > w.all(Drop)[0].t + REPORT_LAG and report.data["state"]["messages"] == 2

    run(go())
