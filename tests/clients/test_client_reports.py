"""A client's reports about its messages, subscriptions and requests."""

import asyncio
import random
import time
from typing import Any

import nats
import nats.errors
import pytest
from nats.aio.msg import Msg

from natslab.clients import records
from natslab.clients.client import untraced
from natslab.clients.header_block import parse_header_lines
from natslab.clients.meter import StoreMeter
from natslab.clients.registry import ClientRegistry
from natslab.errors import NoResponders
from tests.clients.client_lab import Lab, box, in_lab
from tests.kit.refusals import raises
from tests.kit.waiting import TIMEOUT, until


@pytest.mark.slow
def test_client_lifecycle_is_reported_in_order() -> None:
    async def life(it: Lab) -> None:
        a = await it.connect("a")
        got, put = box()
        sub = await a.subscribe("x.*", queue="q", cb=put)
        await a.publish("x.1", b"hello", headers={"k": "v"})
        await until(lambda: got)
        await sub.unsubscribe()
        await a.close()
        said = it.drain()
        assert [type(r).__name__ for r in said] == [
            "Connection",
            "Subscription",
            "Published",
            "Delivered",
            "Subscription",
            "Connection",
        ]
        opened, _, pub, recv, unsub, closed = said
        assert isinstance(opened, records.Connection) and isinstance(closed, records.Connection)
        assert isinstance(pub, records.Published) and isinstance(recv, records.Delivered)
        assert isinstance(unsub, records.Subscription)
        assert (opened.no, opened.server, opened.account, opened.state) == (1, "n1", "A", "open")
        assert opened.cid > 0 and closed.state == "closed" and closed.why == ""
        assert (pub.subject, pub.size, pub.payload, pub.headers) == ("x.1", 5, b"hello", (("k", "v"),))
        assert pub.traced and pub.id == "c/1/1" == recv.id
        assert (recv.subject, recv.pattern, recv.queue, recv.sid) == ("x.1", "x.*", "q", 1)
        assert unsub.state == "closed"
        assert [r.at for r in said] == sorted(r.at for r in said)
        with pytest.raises(AttributeError):
            pub.subject = "y"  # type: ignore[misc]

    in_lab(life)


@pytest.mark.slow
def test_subscribers_do_not_see_the_trace_header() -> None:
    async def go(it: Lab) -> None:
        a, b = await it.connect("a"), await it.connect("b")
        got, put = box()
        await b.subscribe("x.>", cb=put)
        await b.sync()
        await a.publish("x.1", b"1")
        await a.publish("x.2", b"2", headers={"K": "v"})
        await a.publish("x.3", b"3", headers={})
        await a.publish("x.4", b"4", headers={"Nats-Trace-Dest": "mine", "K": "v"})
        await until(lambda: len(got) == 4)
        assert [m.headers for m in got] == [None, {"K": "v"}, None, {"Nats-Trace-Dest": "mine", "K": "v"}]
        assert [r.id for r in it.all(records.Delivered)] == ["c/1/1", "c/1/2", "c/1/3", ""]
        assert [r.traced for r in it.all(records.Published)] == [True, True, True, False]

    in_lab(go)


@pytest.mark.slow
def test_tracing_is_skipped_when_disabled_or_untrusted() -> None:
    async def go(it: Lab) -> None:
        a = await it.connect("a")
        wire = await nats.connect(**it.fleet.login())
        raw, put = box()
        await wire.subscribe("*.*", cb=put)
        for _ in range(2):
            await wire.flush()
            await wire.flush()  # one flush is not a barrier

        async def headers(**options: Any) -> Any:
            raw.clear()
            await a.publish("x.y", b"1", **options)
            await until(lambda: raw)
            return raw[0].headers

        assert await headers() == {"Nats-Trace-Dest": "_NATSLAB.1.1"}
        with untraced():
            assert await headers() is None
        it.hub.is_traceable = lambda subject: not subject.startswith("x.")
        assert await headers() is None
        it.hub.is_traceable = lambda subject: True
        it.hub.trace = False
        assert await headers() is None
        assert await headers(headers={"K": "v"}) == {"K": "v"}
        # Credentials that are not the lab's may lack permission to publish on _NATSLAB.>
        other = await it.hub.connect("other", it.fleet.login("watcher"))
        it.hub.trace = True
        await other.publish("x.y")
        assert it.all(records.Published, client="other")[0].traced is False
        await wire.close()

    in_lab(go)


@pytest.mark.slow
def test_jetstream_stores_no_trace_header() -> None:
    async def go(it: Lab) -> None:
        a = await it.connect("a")
        js = a.jetstream()
        await js.add_stream(name="S", subjects=["s.>"])
        await js.publish("s.1", b"one")
        await (await js.publish_async("s.2", b"two"))
        kv = await js.create_key_value(bucket="B")
        await kv.put("k", b"v")
        for seq in (1, 2):
            assert (await js.get_msg("S", seq)).headers is None
        bare = await nats.connect(**it.fleet.login())
        await bare.jetstream().publish("s.1", b"one")
        await bare.close()
        assert (await js.get_msg("S", 3)).headers is None
        assert not any(r.traced for r in it.all(records.Published) if not r.subject.startswith("_INBOX"))

    in_lab(go)


@pytest.mark.slow
def test_held_deliveries_and_acking_clients_are_reported() -> None:
    async def go(it: Lab) -> None:
        a = await it.connect("a")
        js = a.jetstream()
        await js.add_stream(name="S", subjects=["s.>"])
        await js.add_consumer("S", durable_name="C", ack_policy="explicit")
        for _ in range(3):
            await a.store("s.1", b"x", {"Nats-Msg-Id": "1", "Other": "y"} if _ < 2 else None)
        sub = await js.pull_subscribe_bind("C", stream="S")
        (first,) = await sub.fetch(1)
        a.holds = True
        (second,) = await sub.fetch(1)
        await first.ack()
        await second.nak()
        assert it.hub.ackers == {first.reply: "a", second.reply: "a"}
        told = it.all(records.Delivered, client="a")
        assert [(d.subject, d.held) for d in told] == [("s.1", False), ("s.1", True)]
        stored = it.all(records.Stored)
        assert [(s.seq, s.duplicate, s.headers) for s in stored] == [
            (1, False, (("Nats-Msg-Id", "1"),)),
            (1, True, (("Nats-Msg-Id", "1"),)),
            (2, False, ()),
        ]
        published = it.all(records.Published)
        assert [p.id for p in published] == [s.id for s in stored]
        assert not it.all(records.Outcome)

    in_lab(go)


def test_number_of_remembered_acks_is_bounded() -> None:
    hub = ClientRegistry()
    for i in range(50_000):
        hub.record_ack(f"$JS.ACK.S.C.1.{i}.{i}.0.0", "a")
    assert len(hub.ackers) <= 20_000
    assert "$JS.ACK.S.C.1.49999.49999.0.0" in hub.ackers


def test_stored_messages_are_aggregated_exactly() -> None:
    stores = StoreMeter("a")
    for seq in (1, 2, 3, 7, 8, 20):
        stores.add("S", "s.1", seq, 10)
    stores.add("T", "t.1", 1, 5)
    stores.add("S", "s.2", 21, 1)
    stores.add_unstored("S", 10077, "full")
    stores.add_unstored("S", 10077, "full")
    stores.add_unstored("S", 0, "")
    told = stores.collect(time.time(), force=True)
    assert [(s.stream, s.subject, s.seq, s.count, s.size, s.code, s.duplicate) for s in told] == [
        ("S", "s.1", 3, 3, 30, 0, False),
        ("S", "s.1", 8, 2, 20, 0, False),
        ("S", "", 21, 2, 11, 0, False),
        ("T", "t.1", 1, 1, 5, 0, False),
        ("S", "", 0, 2, 0, 10077, False),
        ("S", "", 0, 1, 0, 0, True),
    ]
    assert stores.collect(time.time(), force=True) == []
    stores.add("S", "s.2", 22, 1)
    assert [(s.seq, s.count) for s in stores.collect(time.time(), force=True)] == [(22, 1)]
    for seq in range(100, 10_000, 2):
        stores.add("S", "s.2", seq, 1)
    many = stores.collect(time.time(), force=True)
    assert len(many) < 150 and sum(s.count for s in many) == 4950 and max(s.seq for s in many) == 9998


@pytest.mark.slow
@pytest.mark.parametrize("old_style", [False, True])
def test_request_outcomes_are_reported(old_style: bool) -> None:
    async def go(it: Lab) -> None:
        a, b = await it.connect("a"), await it.connect("b")
        late = asyncio.Event()

        async def answer(msg: Msg) -> None:
            await msg.respond(b"yes")

        async def answer_late(msg: Msg) -> None:
            await late.wait()
            await msg.respond(b"late")

        await b.subscribe("quick", cb=answer)
        await b.subscribe("slow", cb=answer_late)
        await b.sync()
        reply = await a.request("quick", b"?", timeout=20, old_style=old_style)
        assert reply.data == b"yes" and reply.headers is None
        with pytest.raises(nats.errors.NoRespondersError):
            await a.request("nobody", timeout=600, old_style=old_style)
        with pytest.raises(nats.errors.TimeoutError):
            await a.request("slow", timeout=0.1, old_style=old_style)
        late.set()
        await it.hub.sync()
        asked = it.all(records.Published, client="a")
        assert [p.timeout for p in asked] == [20, 600, 0.1]
        ends = it.all(records.Outcome)
        assert [(e.id, e.outcome, e.count) for e in ends] == [
            (asked[0].id, "answered", 1),
            (asked[1].id, "no responders", 0),
            (asked[2].id, "timeout", 0),
        ]
        assert 0 < ends[0].took < 20 and ends[2].took >= 0.1
        given = it.all(records.Published, client="b")
        assert [g.subject for g in given] == [asked[0].reply, asked[2].reply]
        assert [r.status for r in it.all(records.Delivered, client="a") if r.subject == asked[1].reply] == [
            "503"
        ]
        answers = it.all(records.Delivered, client="a", subject=asked[0].reply)
        assert [r.id for r in answers] == [given[0].id]
        # Only new-style requests keep their inbox open, so only they report a late reply, as a delivery.
        after = it.all(records.Delivered, client="a", subject=asked[2].reply)
        assert len(after) == (0 if old_style else 1)
        if after:
            assert it.said.index(after[0]) > it.said.index(ends[2])

    in_lab(go)


@pytest.mark.slow
def test_gather_collects_replies_and_reports_outcomes(snapshot) -> None:
    async def go(it: Lab) -> None:
        a = await it.connect("a")
        for name in "bcd":
            b = await it.connect(name)

            async def answer(msg: Msg, name: str = name) -> None:
                await msg.respond(name.encode())

            await b.subscribe("who", cb=answer)
        await it.hub.sync()
        assert len(await a.gather("who", b"?", replies=2, timeout=TIMEOUT)) == 2
        everybody = await a.gather("who", headers={"K": "v"}, timeout=600, stall=2)
        assert {m.data for m in everybody} == {b"b", b"c", b"d"}
        assert len(await a.gather("who", replies=5, timeout=2)) == 3
        with raises(NoResponders, snapshot):
            await a.gather("none", timeout=TIMEOUT)
        await a.subscribe("mute")
        assert await a.gather("mute", timeout=0.1) == []
        assert [(e.outcome, e.count) for e in it.all(records.Outcome)] == [
            ("answered", 2),
            ("answered", 3),
            ("timeout", 3),
            ("no responders", 0),
            ("timeout", 0),
        ]
        assert [p.timeout for p in it.all(records.Published, client="a")] == [TIMEOUT, 600, 2, TIMEOUT, 0.1]
        open_ = {s.sid for s in it.all(records.Subscription, client="a", state="open")}
        assert open_ - {s.sid for s in it.all(records.Subscription, client="a", state="closed")} == {5}

    in_lab(go)


@pytest.mark.slow
def test_same_named_clients_get_unique_labels_and_numbers() -> None:
    async def go(it: Lab) -> None:
        a, a2, a3 = [await it.connect("a") for _ in range(3)]
        assert [c.label for c in (a, a2, a3)] == ["a", "a#2", "a#3"]
        assert [c.no for c in (a, a2, a3)] == [1, 2, 3]
        assert set(it.hub.clients) == {"a", "a#2", "a#3"}
        await a2.close()
        assert set(it.hub.clients) == {"a", "a#3"}
        again = await it.connect("a")
        assert (again.label, again.no) == ("a#2", 4)
        names = [c["name"] for c in (await it.fleet.query("n1", "connz", account="A"))["connections"]]
        assert names == ["a", "a", "a"]

    in_lab(go)


@pytest.mark.slow
def test_auto_unsubscribe_is_reported_as_closed() -> None:
    async def go(it: Lab) -> None:
        a = await it.connect("a")
        got, put = box()
        sub = await a.subscribe("x", cb=put)
        await sub.unsubscribe(limit=3)
        for _ in range(5):
            await a.publish("x")
        await a.sync()
        assert len(got) == 3
        kinds = [(r.state, r.limit) for r in it.all(records.Subscription)]
        assert kinds == [("open", 0), ("open", 3), ("closed", 3)]
        assert len(it.all(records.Delivered)) == 3
        assert isinstance(it.said[-1], records.Subscription | records.Published)

    in_lab(go)


@pytest.mark.slow
def test_auto_unsubscribe_in_a_burst_is_counted_exactly() -> None:
    async def go(it: Lab) -> None:
        a, b = await it.connect("a"), await it.connect("b")
        got, put = box()
        sub = await a.subscribe("x", cb=put)
        await sub.unsubscribe(limit=7_000)
        await a.sync()
        await b.publish_many("x", b"12345", 9_000)
        await b.sync()
        await until(lambda: len(got) == 7_000)
        await a.sync()
        assert (len(got), it.passed("recv", "a"), it.passed("recv", "a", size=True)) == (7_000, 7_000, 35_000)
        assert it.all(records.Subscription)[-1].state == "closed"

    in_lab(go)


def test_headers_are_read_as_nats_py_reads_them() -> None:
    signs = random.Random(1)
    theirs = getattr(nats.aio.client.Client, "_parse_header_lines", parse_header_lines)
    for _ in range(20_000):
        block = bytes(signs.choices(b": \t\r\nab\xc3\xa4\x1c\x85\x0b-", k=signs.randrange(14)))
        assert parse_header_lines(block) == theirs(block)


@pytest.mark.slow
def test_reply_subject_is_not_recorded_as_needed():
    async def scenario(it):
        requester, responder = await it.connect("a"), await it.connect("b")
        got, put = box()
        await responder.subscribe("q", cb=put)
        await responder.sync()
        await requester.publish("q", reply="answers.1")
        await until(lambda: got)
        await got[0].respond(b"")
        assert (responder.usage.published, responder.usage.max_responses) == (set(), 1)
        assert (requester.usage.last_request, requester.last_reply) == ("q", "answers.1")

    in_lab(scenario)


@pytest.mark.slow
def test_traced_message_is_awaited():
    async def scenario(it):
        await (await it.connect("a")).publish("x")
        (published,) = it.all(records.Published)
        assert list(it.hub.pending_traces) == [published.id]

    in_lab(scenario)


@pytest.mark.slow
def test_waiting_messages_become_a_backlog():
    async def scenario(it):
        client = await it.connect("a")
        await client.subscribe("x")
        await client.publish_many("x", b"", 5)
        await client.sync()
        readings = []
        await until(lambda: readings.extend(it.hub.backlogs.read(exact=True)) or readings)
        assert readings[-1].data["pending_msgs"] == 5

    in_lab(scenario)


@pytest.mark.slow
def test_closing_the_registry_waits_for_its_clients():
    async def scenario(it):
        client = await it.connect("a")
        await it.hub.close()
        assert client.is_closed

    in_lab(scenario)
