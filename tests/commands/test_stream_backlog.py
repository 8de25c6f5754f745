"""`sub --stream` reads a long backlog with overlapping pull requests."""

from __future__ import annotations

import json
from typing import Any

import pytest

from natslab.clients.client import Client
from natslab.commands.jobs import stream_readers
from natslab.commands.jobs.stream_readers import OrderedReader
from tests.kit.streams import Bench
from tests.kit.waiting import wait_until

STORED = 2_150


@pytest.fixture(autouse=True)
def backlog(go: Bench) -> None:
    go.make()
    go(f"pub {{s}}.a x --count {STORED}")
    wait_until(lambda: go("stream info {S}").json()["state"]["messages"] == STORED)


@pytest.fixture
def pulls(monkeypatch: pytest.MonkeyPatch) -> list[tuple[int, int]]:
    """The batch size of each pull request, with the number of messages that readers had delivered by then."""
    requests: list[tuple[int, int]] = []
    delivered: list[None] = []
    publish, deliver = Client.publish, stream_readers.Reader._deliver

    async def record_publish(self: Client, subject: str, payload: bytes = b"", *args: Any, **more: Any):
        if ".MSG.NEXT." in subject:
            requests.append((json.loads(payload)["batch"], len(delivered)))
        await publish(self, subject, payload, *args, **more)

    async def record_delivery(self: stream_readers.Reader, message: Any) -> None:
        delivered.append(None)
        await deliver(self, message)

    monkeypatch.setattr(Client, "publish", record_publish)
    monkeypatch.setattr(stream_readers.Reader, "_deliver", record_delivery)
    return requests


def most_in_flight(pulls: list[tuple[int, int]]) -> int:
    return max(sum(batch for batch, _ in pulls[: i + 1]) - done for i, (_, done) in enumerate(pulls))


def test_requests_overlap_and_stop_at_the_limit(go: Bench, pulls: list[tuple[int, int]]) -> None:
    handle = go("sub --stream {S} --all --count 1750 --wait 60s")
    assert [message.seq for message in handle] == list(range(1, 1751))
    assert sum(batch for batch, _ in pulls) == 1750
    assert most_in_flight(pulls) == 600


def test_requests_shrink_after_a_large_message(go: Bench, pulls: list[tuple[int, int]]) -> None:
    go("pub {s}.a " + "x" * 32 * 1024 + " -J")
    go("pub {s}.a x --count 1000")
    go(f"sub --stream {{S}} --start-sequence {STORED} --count 1000 --wait 60s")
    assert [batch for batch, _ in pulls] == [200] + [100] * 8


def test_reader_continues_with_new_messages(go: Bench) -> None:
    handle = go("sub --stream {S} --all").wait(60, count=STORED)
    go("pub {s}.a late")
    assert [message.seq for message in handle.wait(60, count=STORED + 1).stop()] == list(range(1, STORED + 2))


def test_shared_consumer_gets_one_request_at_a_time(go: Bench, pulls: list[tuple[int, int]]) -> None:
    go("sub --stream {S} --all --durable C --ack --count 750 --wait 60s")
    assert go("consumer info {S} C").json()["delivered"]["consumer_seq"] == 750
    assert most_in_flight(pulls) == 200


@pytest.mark.parametrize("api", ["STREAM.PURGE.{stream}", "CONSUMER.DELETE.{stream}.{consumer}"])
def test_order_survives_a_change_in_the_middle(go: Bench, monkeypatch: pytest.MonkeyPatch, api: str) -> None:
    handle_message, handle_outcome = OrderedReader._handle_message, OrderedReader._handle_outcome
    statuses: set[int] = set()

    async def record_status(self: OrderedReader, outcome: Any) -> str | None:
        statuses.add(outcome.status)
        return await handle_outcome(self, outcome)

    async def interfere(self: OrderedReader, message: Any) -> bool:
        if message.seq == 500:
            await self.api.call(api.format(stream=self.stream, consumer=self.consumer))
        return await handle_message(self, message)

    monkeypatch.setattr(OrderedReader, "_handle_message", interfere)
    monkeypatch.setattr(OrderedReader, "_handle_outcome", record_status)
    if "PURGE" in api:  # its last requests end only when they expire
        monkeypatch.setattr(stream_readers, "_EXPIRES", 0.2)
    handle = go("sub --stream {S} --all")
    wait_until(lambda: statuses - {200} and handle.count >= 500)  # the requests for what is gone have ended
    go("pub {s}.a late")
    wait_until(lambda: handle[-1].data == b"late")
    assert go("stream info {S}").json()["state"]["consumer_count"] == 1
    *old, late = [message.seq for message in handle.stop()]
    assert (old, late) == (list(range(1, len(old) + 1)), STORED + 1)
    assert (len(old) == STORED) == api.startswith("CONSUMER")
