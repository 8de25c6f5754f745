"""Message counts stay exact at high rates and in bulk publishes."""

import asyncio
import contextlib
import itertools
import threading

import nats
import nats.errors
import pytest
from nats.aio.msg import Msg

from natslab.clients import records
from natslab.clients.client import Client
from natslab.clients.registry import ClientRegistry
from natslab.errors import ClientError
from natslab.loop import run
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.topology import single
from tests.clients.client_lab import Lab, box, in_lab
from tests.kit.refusals import raises
from tests.kit.waiting import until

pytestmark = pytest.mark.slow


def test_every_message_is_counted_once_at_every_speed() -> None:
    """Bursts around the limit of 2000/s, with pauses, while another thread drains the reports."""

    async def go(it: Lab) -> None:
        stop = threading.Event()

        def read() -> None:
            while not stop.wait(0.011):
                it.drain()

        reader = threading.Thread(target=read)
        a, b = await it.connect("a"), await it.connect("b")
        got = [0, 0]

        async def one(msg: Msg) -> None:
            got[0] += 1

        async def two(msg: Msg) -> None:
            got[1] += 1

        await b.subscribe("x.>", cb=one)
        await b.subscribe("x.*.y", queue="q", cb=two)
        await b.sync()
        reader.start()
        sent = size = both = 0
        try:
            for burst in (1, 199, 200, 201, 3, 1000, 20_000, 150, 5_000, 400, 1, 12_000):
                for i in range(burst):
                    subject = ("x.a.y", "x.b", "x.c", f"x.d{i % 2000}")[i % 4]
                    body = b"." * (i % 7)
                    await a.publish(subject, body, headers={"K": "v"} if i % 50 == 7 else None)
                    sent, size, both = sent + 1, size + len(body), both + (i % 4 == 0)
                await asyncio.sleep(0.0 if burst % 2 else 0.13)
            await it.hub.sync()
            await until(lambda: got == [sent, both])
        finally:
            stop.set()
            reader.join()
        assert it.passed("pub", "a") == sent
        assert it.passed("pub", "a", size=True) == size
        assert it.passed("recv", "b") == sent + both
        queued = it.all(records.Bulk, way="recv", queue="q")
        assert queued and {(q.subject, q.sid) for q in queued} == {("x.*.y", 2)}
        bulks = it.all(records.Bulk, way="pub")
        assert bulks and {b.subject for b in bulks} > {"x.a.y", "x.b", "x.c", ">"}
        assert all(0 < len(b.first) <= 3 and b.since <= b.at for b in bulks)
        traced = it.all(records.Published)
        assert 200 < len(traced) < 5_000  # slow messages are reported individually
        assert len({r.id for r in traced}) == len(traced)

    in_lab(go)


@pytest.mark.parametrize("end", ["close", "kill"])
def test_count_is_exact_after_close_or_server_kill(end: str) -> None:
    async def go(it: Lab) -> None:
        a = await it.connect("a")
        n = 0
        for _ in range(5_000):
            await a.publish("x", b"12345")
            n += 1
        if end == "close":
            await a.close()
        else:
            await it.fleet.servers["n1"].kill()
            with contextlib.suppress(nats.errors.Error):
                for _ in range(3_000):
                    await a.publish("x", b"12345")
                    n += 1
            await a.close()
        assert it.passed("pub", "a") == n
        assert it.passed("pub", "a", size=True) == 5 * n
        last = it.said[-1]
        assert isinstance(last, records.Connection) and last.state == "closed"

    in_lab(go)


def test_client_closes_right_after_losing_its_server() -> None:
    """The reconnect task is cancelled while it waits for the old transport to close."""

    async def go(it: Lab) -> None:
        a = await it.connect("a")
        waits = asyncio.ensure_future(a._transport.wait_closed())
        await asyncio.sleep(0)
        waits.cancel()
        await asyncio.sleep(0)
        await a.close()
        assert a.is_closed and it.passed("pub", "a") == 0
        last = it.said[-1]
        assert isinstance(last, records.Connection) and last.state == "closed"

    in_lab(go)


def test_client_with_unsent_data_closes_right_after_losing_its_server() -> None:
    """The last flush fails, and the reconnect task has already cancelled the transport's closing."""

    async def go(it: Lab) -> None:
        a = await it.connect("a", allow_reconnect=False)
        waits = asyncio.ensure_future(a._transport.wait_closed())
        await asyncio.sleep(0)
        waits.cancel()
        a._transport._io_reader.set_exception(ConnectionResetError())
        await a.publish("x", b"unsent")
        await a.close()
        assert a.is_closed
        last = it.said[-1] if it.drain() else None
        assert isinstance(last, records.Connection) and last.state == "closed"

    in_lab(go)


def test_reused_client_name_has_separate_counts() -> None:
    async def go(it: Lab) -> None:
        for n in (3_000, 5_000):
            a = await it.connect("a")
            for _ in range(n):
                await a.publish("x")
            await a.close()
        assert it.passed("pub", "a") == 8_000
        closed = [
            i for i, r in enumerate(it.said) if isinstance(r, records.Connection) and r.state == "closed"
        ]
        first = it.said[: closed[0]]
        assert (
            sum(r.count if isinstance(r, records.Bulk) else isinstance(r, records.Published) for r in first)
            == 3_000
        )

    in_lab(go)


def test_client_of_a_closed_loop_is_reported_closed(snapshot) -> None:
    fleet = run(Fleet.start(single()))
    hub = ClientRegistry()
    try:
        kept: list[Client] = []

        async def forgetful() -> None:
            kept.append(await hub.connect("a", fleet.login()))

        asyncio.run(forgetful())
        last = hub.drain_reports()[-1]
        assert isinstance(last, records.Connection)
        assert last.state == "closed"
        assert last.why == snapshot
        assert hub.clients == {}
        with contextlib.suppress(Exception):
            kept[0]._transport._io_writer.transport._sock.close()  # type: ignore[union-attr]
    finally:
        run(hub.close())
        run(fleet.stop())


def test_bulk_reports_come_once_per_window() -> None:
    async def go(it: Lab) -> None:
        a = await it.connect("a")
        bulks: list[records.Bulk] = []
        while len(bulks) < 4:
            await a.publish_many("x", b"", 300)
            bulks += [r for r in it.hub.drain_reports(force=False) if isinstance(r, records.Bulk)]
            await asyncio.sleep(0.01)
        for earlier, later in itertools.pairwise(bulks):
            assert later.since == earlier.at
            assert later.at - later.since >= 0.1

    in_lab(go)


def test_slow_consumer_drops_are_counted() -> None:
    async def go(it: Lab) -> None:
        a, b = await it.connect("a"), await it.connect("b")
        gate = asyncio.Event()

        async def slow(msg: Msg) -> None:
            await gate.wait()

        await b.subscribe("x", cb=slow, pending_msgs_limit=10)
        await b.sync()
        await a.publish_many("x", b"", 1_000)
        await it.hub.sync()
        assert it.passed("recv", "b") == 1_000
        dropped = sum(r.count for r in it.all(records.Bulk, way="drop", client="b", subject="x"))
        assert 985 <= dropped <= 990
        gate.set()

    in_lab(go)


def test_publish_many_keeps_order_headers_and_counts() -> None:
    async def go(it: Lab) -> None:
        a, b = await it.connect("a"), await it.connect("b")
        got, put = box()
        await b.subscribe("x", cb=put)
        await b.sync()
        await a.publish("x", b"first")
        assert await a.publish_many("x", (b"%d" % i for i in range(12_000)), headers={"K": "v"}) == 12_000
        assert await a.publish_many("x", [b"a", b"b", b"c"], 2, reply="r") == 2
        assert await a.publish_many("x", b"one") == 1
        assert await a.publish_many("x", b"none", 0) == 0
        await a.publish("x", b"last")
        await until(lambda: len(got) == 12_005)
        assert [m.data for m in got] == [
            b"first",
            *(b"%d" % i for i in range(12_000)),
            b"a",
            b"b",
            b"one",
            b"last",
        ]
        assert {str(m.headers) for m in got[1:12_001]} == {"{'K': 'v'}"}
        assert [m.reply for m in got[-4:]] == ["r", "r", "", ""]
        assert it.passed("pub", "a") == 12_005 == it.passed("recv", "b")
        assert it.passed("pub", "a", size=True) == sum(len(m.data) for m in got)
        assert len(it.all(records.Published)) == 2

    in_lab(go)


@pytest.mark.soak
def test_publish_many_counts_large_batches_exactly() -> None:
    async def go(it: Lab) -> None:
        a = await it.connect("a")
        for _ in range(2):
            await a.publish_many("x", b"." * 64, 200_000)
            await a.sync()
        assert it.passed("pub", "a") == 400_000

    in_lab(go)


def test_publish_many_reports_its_count_if_the_server_dies(
    capfd: pytest.CaptureFixture[str], snapshot
) -> None:
    async def go(it: Lab) -> None:
        a = await it.connect("a")
        job = asyncio.ensure_future(a.publish_many("x", b"." * 1000, 100_000_000))
        await until(lambda: it.passed("pub", "a") > 10_000)
        await it.fleet.servers["n1"].kill()
        with raises(ClientError, snapshot, volatile=[r"\d[\d,]*"]) as no:
            await job
        assert str(it.passed("pub", "a")) in no.value.what

    in_lab(go)
    assert capfd.readouterr() == ("", "")


def test_fast_publisher_flushes_at_the_pending_size():
    async def scenario(lab):
        client = await lab.connect("a", pending_size=10_000)
        for _ in range(2_000):
            await client.publish("x", b"." * 100)
            assert client.pending_data_size <= 10_000

    in_lab(scenario)


def test_usage_is_kept_for_the_newest_names_only(monkeypatch):
    monkeypatch.setattr("natslab.clients.registry.MAX_USAGES", 2)

    async def scenario(lab):
        for name in "abc":
            await lab.connect(name)
        assert list(lab.hub.usage) == ["b", "c"]

    in_lab(scenario)


def test_single_message_after_a_burst_is_sent_without_a_flush():
    async def scenario(lab):
        sender, receiver = await lab.connect("a"), await lab.connect("b")
        got, put = box()
        await receiver.subscribe("x", cb=put)
        await receiver.sync()
        for _ in range(1000):
            await sender.publish("x")
        await until(lambda: len(got) == 1000)
        await sender.publish("x")
        await until(lambda: len(got) == 1001)

    in_lab(scenario)
