"""The counters, usage records and name registry behind the clients. They need no server."""

import time
from types import SimpleNamespace

import pytest

from natslab._util.drawing_time import DRAWING_TIME
from natslab.clients import meter, registry, usage
from natslab.clients.batch import CHUNK_SIZE, encode_chunks
from natslab.clients.direct_get import parse_time
from natslab.clients.header_block import strip_trace
from natslab.clients.headers import header_size
from natslab.clients.jserrors import explain
from natslab.clients.meter import Meter, StoreMeter
from natslab.clients.publish_errors import explain as explain_publish
from natslab.clients.registry import ClientRegistry
from natslab.clients.usage import Usage
from tests.kit.refusals import assert_message, cases
from tests.kit.wording import mentions


def hot_meter(now):
    """A meter that has seen a burst, and so counts messages instead of reporting each."""
    counter = Meter("a", "pub")
    while counter.should_report(now):
        pass
    return counter


class TestMeter:
    def test_only_the_first_messages_of_a_burst_are_reported_singly(self):
        counter, now = Meter("a", "pub"), time.time()
        assert [counter.should_report(now) for _ in range(300)] == [True] * 200 + [False] * 100

    def test_stays_hot_until_the_rate_drops(self):
        now = time.time()
        counter = hot_meter(now)
        assert not counter.should_report(now + 1)
        counter.add("x", "x", 1, count=100_000)
        counter.collect(now + 1)
        assert not counter.should_report(now + 1)
        counter.collect(now + 2)
        assert counter.should_report(now + 2)

    def test_a_costly_frame_does_not_make_a_client_look_slow(self, monkeypatch):
        now = time.time()
        counter = hot_meter(now)
        counter.add("x", "x", 1, count=1_000)
        monkeypatch.setattr(DRAWING_TIME, "seconds", DRAWING_TIME.seconds + 0.8)
        counter.collect(now + 1)
        assert not counter.should_report(now + 1)

    def test_idle_subject_is_not_reported_again(self):
        counter = Meter("a", "pub")
        counter.add("x", "x", 1)
        assert [len(counter.collect(time.time(), force=True)) for _ in range(2)] == [1, 0]

    def test_slow_messages_are_always_reported_singly(self):
        counter = Meter("a", "pub")
        assert all(counter.should_report(number / 100) for number in range(1, 1000))

    def test_report_covers_the_time_since_the_first_message(self):
        counter = Meter("a", "pub")
        before = time.time()
        counter.add("x", "x", 1)
        assert counter.collect(time.time(), force=True)[0].since >= before

    def test_message_counted_during_a_report_keeps_its_sample(self):
        counter = hot_meter(time.time())
        for _ in range(2):
            counter.add("x", "x", 1)
        tally = counter.fast["x"]
        counter.collect(time.time(), force=True)
        tally.count += 1  # the client had looked the tally up before the report was made
        (report,) = counter.collect(time.time(), force=True)
        assert (report.count, report.first) == (1, ("x",))

    def test_stored_messages_are_reported_once_in_a_window(self):
        stores, now = StoreMeter("a"), time.time()
        stores.add("S", "s", 1, 1)
        assert stores.collect(now + meter.WINDOW / 2) == []
        assert len(stores.collect(now + 2 * meter.WINDOW)) == 1


class TestUsage:
    def test_replies_and_acks_are_kept_apart_from_publishes(self):
        used = Usage()
        used.record_request("reply.1")
        for subject in ("orders", "reply.1", "reply.1", "$JS.ACK.S.C.1.2.3.4.5"):
            used.record_publish(subject)
        assert (used.published, used.max_responses, list(used.acks)) == ({"orders"}, 2, ["$JS.ACK.S.C"])

    def test_inboxes_are_kept_apart_from_subscriptions(self):
        used = Usage()
        for subject in ("_INBOX.x.*", "orders"):
            used.record_subscription(subject, "q", "_INBOX")
        assert (used.subscribed, used.inboxes) == ({("orders", "q")}, {"_INBOX": "_INBOX.x.*"})

    def test_record_is_incomplete_only_beyond_its_limit(self):
        used = Usage()
        for number in range(usage.MAX_SUBJECTS):
            used.record_publish(f"s.{number}")
        used.record_publish("s.0")
        assert used.complete
        used.record_publish("new")
        assert not used.complete and len(used.published) == usage.MAX_SUBJECTS

    def test_old_reply_subjects_are_forgotten(self):
        used = Usage()
        for number in range(usage.MAX_SUBJECTS + 1):
            used.record_request(f"r.{number}")
        assert used.is_reply(f"r.{usage.MAX_SUBJECTS}") and not used.is_reply("r.0")


class TestRegistry:
    def test_external_connection_keeps_its_label(self):
        clients = ClientRegistry()
        assert [clients.get_label("n1", cid, "app") for cid in (1, 2, 1)] == ["app", "app#2", "app"]
        clients.forget_external("n1", 1)
        assert clients.get_label("n1", 2, "app") == "app#2"

    @pytest.mark.parametrize("how", ["renamed", "forgotten", "claimed"])
    def test_label_of_an_external_connection_is_freed(self, how):
        clients = ClientRegistry()
        clients.get_label("n1", 1, "app")
        if how == "renamed":
            clients.get_label("n1", 1, "other")
        elif how == "forgotten":
            clients.forget_external("n1", 1)
        else:
            clients.claim("n1", 1, SimpleNamespace(label="own"))
        assert clients.get_label("n1", 2, "app") == "app"

    def test_closed_connection_is_known_for_a_grace_period(self, monkeypatch):
        clients, client = ClientRegistry(), SimpleNamespace(label="own")
        clients.claim("n1", 1, client)
        clients.release(client)
        assert clients.get_label("n1", 1, "app") == "own"
        monkeypatch.setattr(registry, "CLOSED_GRACE", -1.0)
        clients.release(client)
        monkeypatch.undo()
        assert not clients.is_managed("n1", 1)

    def test_api_request_body_is_returned_only_once(self):
        clients = ClientRegistry()
        clients.record_api_request("$JS.API.X", "a", b"body")
        assert [clients.pop_api_request("$JS.API.X", name) for name in "baa"] == [None, b"body", None]

    def test_traces_are_awaited_for_a_minute(self):
        clients = ClientRegistry()
        clients.pending_traces |= {"old": time.time() - 61, "new": time.time()}
        clients.drain_reports()
        assert list(clients.pending_traces) == ["new"]


def test_bulk_frames_are_yielded_in_chunks():
    chunks = list(encode_chunks("x", (b"." * 1000 for _ in range(300)), None, "", None, 2000))
    assert sum(count for _, count, _ in chunks) == 300
    assert max(len(chunk) for chunk, _, _ in chunks) < CHUNK_SIZE + 2000


@pytest.mark.parametrize(
    ("headers", "kept", "message"),
    [
        (b"Nats-Trace-Dest: _NATSLAB.1.2\r\nNats-Trace-Hop: 1\r\nK: v", b"K: v", "c/1/2"),
        (b"Nats-Trace-Dest: trace disabled\r\nK: v", b"K: v", ""),
        (b"Nats-Trace-Dest: own\r\nNats-Trace-Hop: 1", b"Nats-Trace-Dest: own\r\nNats-Trace-Hop: 1", ""),
    ],
)
def test_only_the_trace_headers_of_the_lab_are_removed(headers, kept, message):
    assert strip_trace(b"NATS/1.0\r\n" + headers) == (b"NATS/1.0\r\n" + kept, message)


def test_header_size_is_negative_for_an_invalid_name():
    assert (header_size({"K": "v"}), header_size({"bad key": "v"})) == (18, -1)


def test_server_timestamps_are_truncated_to_microseconds():
    assert parse_time("2026-01-31T12:00:00.123456789Z").isoformat() == "2026-01-31T12:00:00.123456+00:00"


@cases(
    "subject, description, facts",
    [
        ("STREAM.CREATE.S", "no suitable peers for placement, insufficient storage", "--max-bytes"),
        ("CONSUMER.LEADER.STEPDOWN.S.c", 'preferred server "n9" not known', "n9", "S", "c"),
        ("META.LEADER.STEPDOWN", 'preferred server "n1" is already leader', "n1", "meta"),
    ],
)
def test_placement_error_is_explained_by_its_description(subject, description, facts, snapshot):
    assert_message("\n".join(explain(10005, subject, {}, description)), snapshot, *facts)


def test_sequence_error_without_the_actual_sequence(snapshot):
    headers = {"Nats-Expected-Last-Sequence": "4"}
    assert_message("\n".join(explain_publish(10164, "a", headers, "wrong last sequence")), snapshot, 4, 10164)


def test_error_takes_the_name_of_the_consumer_from_the_request():
    what, _ = explain(10148, "CONSUMER.CREATE.S", {"config": {"name": "billing"}}, "")
    assert mentions(what, "S", "billing")
