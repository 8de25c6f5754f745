"""The JetStream context of a lab's client behaves like that of nats-py, and reports what was stored."""

import asyncio
import json

import pytest
from nats.js.errors import APIError, NoStreamResponseError

from natslab.clients import records
from tests.clients.client_lab import in_lab
from tests.kit.waiting import until

pytestmark = pytest.mark.slow


async def connect_with_stream(lab, **config):
    client = await lab.connect("a")
    js = client.jetstream()
    await js.add_stream(name="S", subjects=["s.>"], storage="memory", **config)
    return js


def test_publish_options_become_headers():
    async def scenario(lab):
        js = await connect_with_stream(lab, allow_msg_ttl=True)
        await js.publish("s.a", b"x", stream="S", msg_ttl=60)
        assert (await js.get_msg("S", 1)).headers == {"Nats-Expected-Stream": "S", "Nats-TTL": "60"}

    in_lab(scenario)


def test_rejected_publishes_are_raised_and_reported():
    async def scenario(lab):
        js = await connect_with_stream(lab)
        with pytest.raises(APIError) as caught:
            await js.publish("s.a", b"x", stream="OTHER")
        assert caught.value.err_code == 10060
        with pytest.raises(APIError):
            await (await js.publish_async("s.a", b"x", headers={"Nats-Expected-Last-Sequence": "9"}))
        with pytest.raises(NoStreamResponseError):
            await (await js.publish_async("nowhere", b"x"))
        assert [(report.stream, report.code) for report in lab.all(records.Stored)] == [
            ("S", 10060),
            ("S", 10071),
        ]

    in_lab(scenario)


def test_cancelled_async_publish_is_not_an_error():
    async def scenario(lab):
        js = await connect_with_stream(lab)
        loop, problems = asyncio.get_running_loop(), []
        handler = loop.get_exception_handler()
        loop.set_exception_handler(lambda _, context: problems.append(context))
        try:
            (await js.publish_async("s.a", b"x")).cancel()
            assert (await (await js.publish_async("s.a", b"y"))).seq == 2
        finally:
            loop.set_exception_handler(handler)
        assert problems == [] and not lab.hub.clients["a"].mishaps

    in_lab(scenario)


def test_duplicates_in_a_burst_are_counted():
    async def scenario(lab):
        js = await connect_with_stream(lab)
        client = lab.hub.clients["a"]
        for _ in range(1000):  # enough for the client to stop reporting each message
            await client.publish("elsewhere")
        for _ in range(5):
            await js.publish("s.a", b"x", headers={"Nats-Msg-Id": "1"})
        assert sum(report.count for report in lab.all(records.Stored, duplicate=True)) == 4
        assert sum(report.count for report in lab.all(records.Stored, duplicate=False)) == 1

    in_lab(scenario)


def test_registry_records_only_mutating_api_requests():
    async def scenario(lab):
        captured = []
        lab.hub.on_stream_subjects = captured.append
        js = await connect_with_stream(lab)
        await js.stream_info("S")
        assert captured == [["s.>"]]
        assert json.loads(lab.hub.pop_api_request("$JS.API.STREAM.CREATE.S", "a"))["name"] == "S"
        assert lab.hub.pop_api_request("$JS.API.STREAM.INFO.S", "a") is None

    in_lab(scenario)


def test_async_publish_is_reported_with_the_id_of_its_message():
    async def scenario(lab):
        js = await connect_with_stream(lab)
        await (await js.publish_async("s.a", b"x"))
        with pytest.raises(APIError):
            await js.publish("s.a", b"x", stream="OTHER")
        stored, published = lab.all(records.Stored), lab.all(records.Published)
        assert [(report.id, report.seq) for report in stored] == [(published[0].id, 1), (published[1].id, 0)]

    in_lab(scenario)


def test_only_a_wildcard_listener_overhears_the_deliveries_of_a_consumer():
    async def scenario(lab):
        js = await connect_with_stream(lab)
        await js.publish("s.a", b"x")
        await js.add_consumer("S", durable_name="c", ack_policy="explicit")
        for name, subject in (("plain", "box.1"), ("wildcard", "box.*"), ("puller", "box.>")):
            await (await lab.connect(name)).subscribe(subject)
        await lab.hub.sync()
        await lab.hub.clients["puller"].publish("$JS.API.CONSUMER.MSG.NEXT.S.c", b"1", "box.1")
        await until(lambda: len(lab.all(records.Delivered, overheard=False)) >= 2)
        await lab.hub.sync()
        overheard = {report.client: report.overheard for report in lab.all(records.Delivered, subject="s.a")}
        assert overheard == {"plain": False, "wildcard": True, "puller": False}

    in_lab(scenario)


def test_api_replies_stay_unreported_after_many_requests(monkeypatch):
    monkeypatch.setattr("natslab.clients.client.MAX_MUTED", 10)

    async def scenario(lab):
        js = await connect_with_stream(lab)
        for _ in range(30):
            await js.stream_info("S")
        assert len(lab.hub.clients["a"]._muted) <= 10
        assert lab.all(records.Delivered) == []

    in_lab(scenario)
