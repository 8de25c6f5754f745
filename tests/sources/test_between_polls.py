"""Between polls, the JetStream sources emit events from files, clients and advisories."""

import contextlib

import nats
import pytest

from natslab.loop import run
from natslab.sources import acks
from natslab.sources.api_responses import ResponseReports
from natslab.sources.consumer_file import decode
from natslab.tape.event import Ack, Deliver, Drop, Snap, Store
from tests.kit.waiting import TIMEOUT, until
from tests.kit.watching import watching
from tests.sources.test_acks import fetch_all, newest, start, story
from tests.sources.test_leader_reports import answers, stream
from tests.sources.test_streams import agree, make, put

pytestmark = pytest.mark.slow


@contextlib.asynccontextmanager
async def another_program(w):
    """The JetStream context of a client that does not report to the lab."""
    async with await nats.connect(**w.fleet.login()) as client:
        yield client.jetstream()


async def stop_polling(w):
    assert await w.jetstream()
    await w.monitor.stop()


def test_stored_messages_and_a_deleted_stream_need_no_poll():
    async def go():
        async with watching() as w, another_program(w) as js:
            await make(js)
            await stop_polling(w)
            await put(js, "s.1")
            await until(lambda: w.all(Store, seq=1))
            await js.delete_stream("S")
            await until(lambda: w.all(Snap, what="stream", data={"name": "S", "gone": True}))

    run(go())


@pytest.mark.parametrize("name", ["S", "LIST"])
def test_short_lived_stream_and_consumer_need_no_poll(name):
    async def go():
        async with watching() as w, another_program(w) as js:
            await stop_polling(w)
            await js.add_stream(name=name)
            await js.add_consumer(name, durable_name="c", max_ack_pending=2)
            await js.delete_stream(name)
            await until(lambda: w.all(Snap, what="stream", data={"name": name, "gone": True}))
            await until(lambda: len(w.all(Snap, what="consumer")) == 2)
            created, deleted = w.all(Snap, what="consumer")
            assert created.data["config"]["max_ack_pending"] == 2 and deleted.data["gone"]

    run(go())


def test_consumer_that_the_server_does_not_list_is_not_reported():
    async def go():
        async with watching() as w, another_program(w) as js:
            await make(js)
            await js.add_stream(name="M", mirror=nats.js.api.StreamSource("S"))
            await until(lambda: any("CONSUMER.CREATE" in s.data.get("subject", "") for s in w.all(Snap)))
            assert not await js.consumers_info("S") and not w.all(Snap, what="consumer")

    run(go())


def test_limit_applies_to_messages_whose_stream_is_deleted_before_they_are_read():
    async def go():
        async with watching() as w:
            js = (await w.hub.connect("a", w.fleet.login())).jetstream()
            await make(js, max_msgs=1)
            await stop_polling(w)
            w.streams.pause_count += 1
            for _ in range(3):
                await put(js, "s.1")
            await js.delete_stream("S")
            w.streams.pause_count -= 1
            await until(lambda: w.all(Snap, what="stream", data={"name": "S", "gone": True}))
            assert [(drop.seq, drop.by) for drop in w.all(Drop)] == [(1, 2), (2, 3)]

    run(go())


def test_delivery_describes_a_message_whose_file_is_never_read():
    async def go():
        async with watching() as w, another_program(w) as js:
            await stop_polling(w)
            await js.add_stream(name="S", subjects=["s.*"], retention="workqueue")
            await until(lambda: w.all(Snap, what="stream"))
            await js.publish("s.1", b"tea")
            jobs = await (await w.hub.connect("a", w.fleet.login())).jetstream().pull_subscribe("s.*", "c")
            await (await jobs.fetch(1, TIMEOUT))[0].ack_sync()
            await until(lambda: w.all(Deliver))
            await js.delete_stream("S")
            await until(lambda: w.all(Store))
            assert [(store.seq, store.subject, store.size) for store in w.all(Store)] == [(1, "s.1", 3)]

    run(go())


def test_last_removals_of_a_stream_that_no_poll_has_listed_precede_its_deletion():
    async def go():
        async with watching() as w:
            js = (await w.hub.connect("a", w.fleet.login())).jetstream()
            await stop_polling(w)
            await js.add_stream(name="S", subjects=["s"], allow_rollup_hdrs=True)
            await until(lambda: w.all(Snap, what="stream"))
            for _ in range(3):
                await js.publish("s", b"", headers={"Nats-Rollup": "all"})
            await js.delete_stream("S")
            await until(lambda: w.all(Drop, seq=2))
            deletion = next(e for e in w.all(Snap, what="advisory") if e.data.get("action") == "delete")
            assert all(drop.t < deletion.t for drop in w.all(Drop))

    run(go())


def test_keys_of_a_request_count_in_any_case():
    async def go():
        async with watching() as w, another_program(w) as js:
            await make(js, storage="memory")
            for subject in "s.a", "s.b", "s.a":
                await js.publish(subject, b"")
            await until(lambda: w.all(Store, seq=3))
            await js._nc.request("$JS.API.STREAM.MSG.DELETE.S", b'{"Seq": 2, "No_Erase": true}', TIMEOUT)
            await until(lambda: w.all(Drop, seq=2, why="deleted"))
            assert w.all(Snap, what="advisory")[-1].data["request"] == {"seq": 2, "no_erase": True}

    run(go())


def test_delivery_of_headers_only_does_not_make_a_message_empty():
    async def go():
        async with watching() as w, another_program(w) as js:
            await make(js, storage="memory")
            await stop_polling(w)
            await js.add_consumer("S", durable_name="c", headers_only=True)
            await js.publish("s.1", b"tea")
            jobs = await (await w.hub.connect("a", w.fleet.login())).jetstream().pull_subscribe_bind("c", "S")
            await jobs.fetch(1, TIMEOUT)
            await until(lambda: w.all(Store))
            assert [store.size for store in w.all(Store)] == [3]

    run(go())


def test_message_is_not_taken_for_unwanted_while_its_consumer_is_unannounced(monkeypatch):
    async def go():
        async with watching() as w:
            js = (await w.hub.connect("a", w.fleet.login())).jetstream()
            await make(js, retention="interest", storage="memory", max_msgs=2)
            await stop_polling(w)
            monkeypatch.setattr(ResponseReports, "add", lambda *_: None)
            await js.add_consumer("S", durable_name="c")
            await put(js, "s.1", "s.2", "s.3")
            await until(lambda: w.all(Store, seq=3))
            w.streams.catch_up()
            await w.monitor.start()
            await agree(w, js)
            assert [(drop.seq, drop.count, drop.why) for drop in w.all(Drop)] == [(1, 1, "max_msgs")]

    run(go())


def test_limit_of_a_new_stream_needs_no_poll_and_is_reported_once():
    async def go():
        async with watching() as w:
            js = (await w.hub.connect("a", w.fleet.login())).jetstream()
            await stop_polling(w)
            await js.add_stream(name="S", subjects=["s.*"], max_msgs=1)
            for _ in range(3):
                await put(js, "s.1")
            await until(lambda: w.all(Drop, seq=2))
            await w.monitor.poll()
            assert await w.jetstream()
            assert [(drop.seq, drop.by) for drop in w.all(Drop)] == [(1, 2), (2, 3)]

    run(go())


def test_ack_is_dated_when_it_leaves_the_client(monkeypatch):
    monkeypatch.setattr(acks, "ACK_TRANSIT", TIMEOUT)

    async def go():
        async with watching() as w:
            (message,) = await (await start(w, 1)).fetch(1, TIMEOUT)
            await message.ack()
            buffered = w.tape.now()
            w.hub.push()
            written = w.tape.now()
            await until(lambda: w.all(Ack))
            assert buffered <= w.all(Ack)[0].t <= written

    run(go())


def test_message_is_read_from_file_before_its_delivery_event():
    async def go():
        async with watching() as w, another_program(w) as js:
            sub = await start(w, 0)
            await stop_polling(w)
            w.streams.pause_count += 1
            await put(js, "s.1")
            await sub.fetch(1)
            await w.settle()
            ((stored,), (delivered,)) = w.all(Store), w.all(Deliver)
            assert stored.n < delivered.n and stored.payload == b"x"

    run(go())


def test_burst_records_which_messages_it_replaced(monkeypatch):
    monkeypatch.setattr("natslab.sources.store_allowance.MAX_STORE_RATE", 1)

    async def go():
        async with watching() as w, another_program(w) as js:
            await make(js, max_msgs_per_subject=1)
            await stop_polling(w)
            w.streams.pause_count += 1
            await put(js, "s.kept", "s.a", "s.a", "s.b", "s.last")
            w.streams.catch_up()
            assert [(drop.seq, drop.why) for drop in w.all(Drop)] == [(2, "max_msgs_per_subject")]

    run(go())


def test_audit_reveals_a_deletion_from_a_memory_stream():
    async def go():
        async with watching() as w:
            js = (await w.connect("a")).jetstream()
            await make(js, storage="memory")
            await put(js, "s.1", "s.2", "s.3")
            await agree(w, js)
            await stop_polling(w)
            await js.delete_msg("S", 2)
            await until(lambda: w.all(Drop, seq=2, why="deleted"))

    run(go())


def test_unchanged_counters_are_repeated_after_an_ack():
    """A view can only trust counters that are newer than the events it has seen."""

    async def go():
        async with watching() as w:
            (message,) = await (await start(w, 1)).fetch(1)
            assert await w.jetstream()
            await message._client.request(message.reply, b"+WPI", timeout=TIMEOUT)
            assert await w.jetstream()
            assert w.all(Snap, what="consumer")[-1].n > w.all(Ack)[0].n

    run(go())


def test_long_lists_in_a_state_file_are_truncated(monkeypatch):
    monkeypatch.setattr(acks, "MAX_ENTRIES", 2)

    async def go():
        async with watching() as w:
            sub = await start(w, 5)
            for message in (await fetch_all(sub, 5))[:3]:
                await message._client.request(message.reply, b"-NAK", timeout=TIMEOUT)
            await fetch_all(sub, 3)
            assert await w.jetstream()
            state = newest(w, "pending")
            assert (len(state["pending"]), state["left_out"], state["left_out_again"]) == (2, 3, 1)

    run(go())


def test_inferred_deliveries_are_rate_limited(monkeypatch):
    monkeypatch.setattr(acks, "MAX_INFERRED", 1)
    monkeypatch.setattr(acks, "POLL_INTERVAL", 3600)

    async def go():
        async with watching() as w, another_program(w) as js:
            await start(w, 6)
            await fetch_all(await js.pull_subscribe_bind("C", "S"), 6)
            assert await w.jetstream()
            assert 0 < len(w.all(Deliver, how="inferred")) < 6

    run(go())


@pytest.mark.parametrize("fault", ["restart", "freeze"])
def test_only_a_restart_counts_ack_wait_from_when_the_message_was_stored(fault):
    async def go():
        async with watching() as w:
            sub = await start(w, 1, ack_wait=2)
            await until(lambda: any(w.tape.now() > store.t + 2 for store in w.all(Store)))
            await sub.fetch(1)
            assert await w.jetstream()
            server = w.fleet.servers["n1"]
            await getattr(server, fault)()
            if fault == "freeze":
                await server.thaw()
            resumed = w.tape.now()
            await until(lambda: w.all(Ack, verb="expired"))
            (delivery,), (expiry,) = w.all(Deliver), w.all(Ack)
            assert (expiry.t <= resumed) if fault == "restart" else (expiry.t >= delivery.t + 1.99)
            assert story(w, 1) == ["deliver 1", "expired 1?"]

    run(go())


def test_state_file_from_before_a_reset_is_left_out(monkeypatch):
    """The server skips the write of a reset while it is writing the previous state."""
    monkeypatch.setattr(acks, "FILE_LAG", 10 * TIMEOUT)

    async def go():
        async with watching() as w:
            sub = await start(w, 3)
            await fetch_all(sub, 2)
            await until(lambda: any(s.data.get("delivered") == [2, 2] for s in w.all(Snap, what="pending")))
            await stop_polling(w)
            (path,) = w.fleet.servers["n1"].config.store.rglob("o.dat")
            outdated = path.read_bytes()
            await sub._nc.request("$JS.API.CONSUMER.RESET.S.C", timeout=TIMEOUT)
            await fetch_all(sub, 1)
            await until(lambda: w.all(Snap, what="reset"))
            await until(lambda: decode(path.read_bytes()).delivered == (1, 1))
            path.write_bytes(outdated)
            w.acks.read_state_files()
            (reset,) = w.all(Snap, what="reset")
            assert [2, 2] not in [s.data["delivered"] for s in w.all(Snap, what="pending") if s.n > reset.n]

    run(go())


def test_state_file_that_a_reset_never_replaced_is_left_out(monkeypatch):
    """The server does not repeat the skipped write, so the file stays until the next delivery."""
    monkeypatch.setattr(acks, "FILE_LAG", 0)

    async def go():
        async with watching() as w:
            sub = await start(w, 3)
            await (await fetch_all(sub, 2))[0].ack_sync()
            await w.settle()
            (path,) = w.fleet.servers["n1"].config.store.rglob("o.dat")
            await until(lambda: decode(path.read_bytes()).floor == (1, 1))
            outdated = path.read_bytes()
            await sub._nc.request("$JS.API.CONSUMER.RESET.S.C", timeout=TIMEOUT)
            await until(lambda: w.all(Snap, what="reset") and newest(w, "pending")["delivered"] == [0, 1])
            path.write_bytes(outdated)
            w.acks.read_state_files()
            assert newest(w, "pending")["pending"] == []
            await fetch_all(sub, 1)
            await until(lambda: newest(w, "pending")["delivered"] == [1, 2])

    run(go())


def test_an_ack_after_a_consumer_reset_is_not_ignored():
    """A reset starts the consumer sequence at 1 again, which is below the last known ack floor."""

    async def go():
        async with watching() as w:
            sub = await start(w, 3, ack_policy="all")
            await (await fetch_all(sub, 2))[1].ack_sync(TIMEOUT)
            await stop_polling(w)
            await sub._nc.request("$JS.API.CONSUMER.RESET.S.C", timeout=TIMEOUT)
            (message,) = await fetch_all(sub, 1)
            await message.ack_sync(TIMEOUT)
            assert (await sub.consumer_info()).ack_floor.stream_seq == 3
            await until(lambda: w.all(Ack, seq=3))
            assert [(ack.cseq, ack.ignored) for ack in w.all(Ack)] == [(2, False), (1, False)]

    run(go())


@pytest.mark.parametrize("with_stream", [False, True])
def test_consumer_that_is_created_again_was_not_reset(with_stream):
    async def go():
        async with watching() as w:
            js = (await w.hub.connect("a", w.fleet.login())).jetstream()

            async def consume():
                before = len(w.all(Snap, what="consumer", source="advisories"))
                await make(js)
                await put(js, "s.1")
                subscription = await js.pull_subscribe("", "c", "S")
                await until(
                    lambda: any(
                        "config" in e.data for e in w.all(Snap, what="consumer", source="advisories")[before:]
                    )
                )
                await subscription.fetch(1, TIMEOUT)

            await consume()
            await stop_polling(w)
            await (js.delete_stream("S") if with_stream else js.delete_consumer("S", "c"))
            await consume()
            await until(lambda: len(w.all(Deliver)) == 2)
            assert w.all(Snap, what="reset") == []

    run(go())


def test_new_consumer_without_a_leader_is_gone_only_once_no_server_lists_it():
    async def go():
        async with watching() as w, another_program(w) as js:
            await stop_polling(w)
            await make(js)
            await js.add_consumer("S", durable_name="c")
            await until(lambda: w.all(Snap, what="consumer"))
            w.monitor.listed = w.tape.now() + 60, frozenset("S")
            leaderless = {"name": "c", "cluster": {"name": "C1", "raft_group": "C-R2M-x"}}
            for consumers, snaps in (([leaderless], 1), ([], 2)):
                report = w.monitor._merger.merge(answers(n1=[stream("n1", consumers=consumers)]))
                w.advisories._responses.on_report(report)
                assert len(w.all(Snap, what="consumer")) == snaps

    run(go())
