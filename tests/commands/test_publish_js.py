"""Publishing to streams on a real server: acks, batches and schedules."""

from __future__ import annotations

import base64
import json
import shutil
from collections.abc import Callable, Iterator
from types import SimpleNamespace
from typing import Any

import pytest

from natslab.clients.jsapi import Api, JetStreamError
from natslab.clients.subject import MAX_LENGTH
from natslab.errors import ClientError, CommandError, NoResponders
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.tape import event
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import Bench, refusal


@pytest.fixture
def stream(lab: Lab) -> Iterator[Callable[..., str]]:
    """Factory for streams that are deleted after the test: `stream("S", allow_atomic=True)` captures s.>."""
    made: list[str] = []

    async def call(subject: str, body: dict[str, Any] | None = None) -> dict[str, Any]:
        return await Api(await lab.client("maker")).call(subject, body)

    def make(name: str, **config: Any) -> str:
        subjects = {} if "subjects" in config else {"subjects": [f"{name.lower()}.>"]}
        run(call(f"STREAM.CREATE.{name}", {"name": name, "storage": "memory", **subjects, **config}))
        made.append(name)
        return name

    yield make
    for name in made:
        run(call(f"STREAM.DELETE.{name}"))


def store_events(lab: Lab, stream: str) -> list[event.Store]:
    """Return the stream's Store events for publishes by the lab's clients, in order."""
    lab.settle()
    events = lab.tape.between(0, lab.tape.head)
    return [e for e in events if isinstance(e, event.Store) and e.client and e.stream == stream]


class TestStored:
    def test_ack_names_the_stream_and_sequence(
        self, go: Bench, lab: Lab, stream: Callable[..., str], snapshot
    ) -> None:
        stream("ONE")
        result = go("pub one.a hello -J -H Nats-Msg-Id:7 -H Other:x")
        assert_message(repr(result), snapshot, 5, "one.a", "ONE", 1)
        (told,) = store_events(lab, "ONE")
        assert (told.client, told.subject, told.seq, told.size, told.payload) == (
            "you",
            "one.a",
            1,
            5,
            b"hello",
        )
        assert told.headers == [("Nats-Msg-Id", "7")]
        pub = next(
            e for e in lab.tape.between(0, lab.tape.head) if isinstance(e, event.Pub) and e.id == told.id
        )
        assert pub.subject == "one.a" and not pub.traced

    def test_duplicate_is_reported(self, go: Bench, lab: Lab, stream: Callable[..., str], snapshot) -> None:
        stream("TWO")
        go("pub two.a hello -J -H Nats-Msg-Id:1")
        again = go("pub two.a hello -J -H Nats-Msg-Id:1")
        assert again.duplicate and again.seq == 1
        assert_message(repr(again), snapshot, 1, "TWO")
        assert [e.duplicate for e in store_events(lab, "TWO")] == [False, True]
        many = go("pub two.a x -J --count 20 -H 'Nats-Msg-Id:{{Count}}'")
        assert_message(repr(many), snapshot, "TWO", 2, 20, 1)

    @cases(
        "header, code, facts",
        [
            ("Nats-Expected-Last-Sequence:9", 10071, 9, 1),
            ("Nats-Expected-Last-Sequence:0", 10071, 0, 1),
            ("Nats-Expected-Last-Subject-Sequence:9", 10071, "three.a", 1),
            ("Nats-Expected-Last-Msg-Id:9", 10070, 9),
            ("Nats-Expected-Stream:ORDERS", 10060, "ORDERS"),
        ],
    )
    def test_failed_expectation_headers_are_explained(
        self, go: Bench, lab: Lab, stream: Callable[..., str], header: str, code: int, facts, snapshot
    ) -> None:
        stream("THREE")
        go("pub three.a hello -J -H Nats-Msg-Id:first")
        with pytest.raises(JetStreamError, match=str(code)) as caught:
            go(f"pub three.a hello -J -H {header}")
        assert caught.value.code == code and caught.value.hint
        assert_message(caught.value, snapshot, *facts)
        refused = store_events(lab, "THREE")[-1]
        assert (refused.code, refused.seq, refused.client) == (code, 0, "you") and refused.error

    def test_expectations_without_a_previous_value(
        self, go: Bench, stream: Callable[..., str], snapshot
    ) -> None:
        stream("VOID")
        with raises(JetStreamError, snapshot, "void.a"):
            go("pub void.a x -J -H Nats-Expected-Last-Subject-Sequence:4")

        go("pub void.a x -J")
        with raises(JetStreamError, snapshot, "abc"):
            go("pub void.a x -J -H Nats-Expected-Last-Msg-Id:abc")

    def test_error_reports_how_many_were_stored(
        self, go: Bench, stream: Callable[..., str], snapshot
    ) -> None:
        stream("FULL", max_msgs=2, discard="new")
        with pytest.raises(JetStreamError, match="10077") as caught:
            go("pub full.a x -J --count 5")
        assert_message(caught.value, snapshot, 2)
        stream("WIDE", max_msgs=250, discard="new")
        with pytest.raises(JetStreamError, match="10077") as caught:
            go("pub wide.a x -J --count 500")
        assert_message(caught.value, snapshot, 250)

    def test_later_message_that_renders_an_invalid_subject_is_refused(
        self, go: Bench, stream: Callable[..., str]
    ) -> None:
        stream("LONG")
        prefix = "long.".ljust(MAX_LENGTH - 1, "a")  # the tenth subject is one byte too long
        with pytest.raises(CommandError):
            go("pub '" + prefix + "{{Count}}' x -J --count 10")
        assert go("js stream info LONG").state.messages == 9

    def test_pipelined_publishes_keep_their_order(self, go: Bench, stream: Callable[..., str]) -> None:
        stream("ROW", allow_atomic=True)
        stored = go("pub 'row.{{Count}}' 'n {{Count}}' -J --count 301")
        assert [ack.seq for ack in stored.acks] == [*range(1, 302)]
        assert go("pub 'row.{{Count}}' 'n {{Count}}' --atomic --count 301").seq == 602
        for seq in (1, 150, 301, 302, 452, 602):
            number = (seq - 1) % 301 + 1
            kept = go(f"js stream get ROW {seq}")
            assert (kept.subject, kept.data) == (f"row.{number}", f"n {number}".encode())

    def test_missing_stream_and_reply_flag_are_refused(self, go: Bench, snapshot) -> None:
        with raises(NoResponders, snapshot, "nowhere"):
            go("pub nowhere x -J")
        with raises(CommandError, snapshot, "-J"):
            go("pub nowhere x -J --reply here")

    def test_thousands_are_counted_exactly(self, go, lab, stream, monkeypatch) -> None:
        monkeypatch.setattr("natslab.clients.meter.MAX_REPORTED_RATE", 50)  # which a busy machine exceeds too
        stream("MANY")

        async def both() -> None:
            a, b = await lab.client("fast"), await lab.client("faster")
            one, two = a.jetstream(), b.jetstream()
            for _ in range(2500):
                await one.publish_async("many.a", b"12345")
                await two.publish_async("many.b", b"1")
            await one.publish_async_completed()
            await two.publish_async_completed()

        lab.run_coroutine(both())
        told = store_events(lab, "MANY")
        for client, size in (("fast", 12500), ("faster", 2500)):
            own = [e for e in told if e.client == client]
            assert sum(e.count for e in own) == 2500
            assert sum(e.size for e in own) == size
            assert len(own) < 2500
        assert max(e.seq for e in told) == 5000

    def test_acks_and_api_calls_are_not_pub_events(
        self, go: Bench, lab: Lab, stream: Callable[..., str]
    ) -> None:
        stream("QUIET")
        go("pub quiet.a x -J")
        lab.settle()
        before = lab.tape.head

        async def consume() -> None:
            js = (await lab.client("worker")).jetstream()
            sub = await js.pull_subscribe("quiet.>", "C")
            (message,) = await sub.fetch(1)
            await message.ack()
            assert lab.hub.ackers.get(message.reply, "worker") == "worker"
            await sub.unsubscribe()

        lab.run_coroutine(consume())
        lab.settle()
        since = lab.tape.between(before, lab.tape.head)
        assert not [e for e in since if isinstance(e, event.Pub)]
        received = [e for e in since if isinstance(e, event.Recv)]
        assert [(e.subject, e.client) for e in received] == [("quiet.a", "worker")]
        assert not [e for e in since if isinstance(e, event.End)]


class TestAtomic:
    def test_batch_stores_all_messages(
        self, go: Bench, lab: Lab, stream: Callable[..., str], snapshot
    ) -> None:
        stream("ALL", allow_atomic=True)
        result = go("%%nats pub 'all.{{Count}}' --atomic --send-on newline", "one\ntwo\nthree")
        assert_message(repr(result), snapshot, 3, "ALL", 1)
        assert result.batch and result.seq == 3
        told = store_events(lab, "ALL")
        assert [(e.seq, e.payload, e.count) for e in told] == [
            (1, b"one", 1),
            (2, b"two", 1),
            (3, b"three", 1),
        ]
        assert {dict(e.headers)["Nats-Batch-Id"] for e in told} == {result.batch}
        assert_message(repr(go("pub all.x only --atomic")), snapshot, 4)

    @pytest.mark.slow
    def test_rejected_batch_stores_nothing(
        self, go: Bench, lab: Lab, stream: Callable[..., str], snapshot
    ) -> None:
        stream("NONE", allow_atomic=True)
        with pytest.raises(JetStreamError, match="10071"):
            go("pub none.a 'n {{Count}}' --atomic --count 3 -H Nats-Expected-Last-Sequence:5")
        with pytest.raises(JetStreamError, match="10201"):
            go("pub none.a 'n {{Count}}' --atomic --count 3 -H Nats-Msg-Id:same")
        with pytest.raises(JetStreamError, match="10199"):
            go("pub none.a x --atomic --count 1001")
        stream("PLAIN")
        with pytest.raises(JetStreamError, match="10174") as caught:
            go("pub plain.a x --atomic --count 2")
        assert "%js stream edit PLAIN --allow-batch" in caught.value.hint
        with raises(ClientError, snapshot):
            go("pub nowhere.a x --atomic")
        with raises(CommandError, snapshot):
            go("pub none.a x --atomic --sleep 1s")
        assert not [e for e in store_events(lab, "NONE") if e.seq]
        info = go("req $JS.API.STREAM.INFO.NONE ''").value
        assert info["state"]["messages"] == 0


class TestSchedule:
    @pytest.mark.slow
    def test_scheduled_message_is_published_later(
        self, go: Bench, stream: Callable[..., str], wait_for: Callable[..., float], snapshot
    ) -> None:
        stream("PLAN", allow_msg_schedules=True, allow_msg_ttl=True)
        result = go("pub plan.job tick --schedule-after 10ms --schedule-dest plan.out --schedule-ttl 5s")
        assert_message(repr(result), snapshot, 4, "plan.job", "PLAN", 1, "plan.out", "10ms", "5s")
        assert result.seq == 1

        def came() -> Any:
            return go('req $JS.API.STREAM.MSG.GET.PLAN \'{"last_by_subj": "plan.out"}\'').value.get("message")

        wait_for(came)
        message = came()
        assert (message["seq"], base64.b64decode(message["data"])) == (2, b"tick")
        assert b"Nats-Scheduler: plan.job" in base64.b64decode(message["hdrs"])

    @pytest.mark.slow
    @pytest.mark.parametrize(
        ("flags", "header"),
        [
            ("--schedule-every 90s", "@every 90s"),
            ("--schedule-every 1500ms", "@every 1500ms"),
            ("--schedule-cron '0 30 9 * * *'", "0 30 9 * * *"),
            ("--schedule-cron @hourly", "@hourly"),
            ("--schedule-at 2030-01-01T12:00:00+01:00", "@at 2030-01-01T11:00:00Z"),
        ],
    )
    def test_schedule_flags_set_the_headers(
        self, go: Bench, lab: Lab, stream: Callable[..., str], flags: str, header: str
    ) -> None:
        stream("RULE", allow_msg_schedules=True)
        go(f"pub rule.job '' {flags} --schedule-dest rule.out --schedule-source rule.in")
        assert dict(store_events(lab, "RULE")[-1].headers) == {
            "Nats-Schedule": header,
            "Nats-Schedule-Target": "rule.out",
            "Nats-Schedule-Source": "rule.in",
        }

    @pytest.mark.slow
    @cases(
        "flags, facts",
        [
            "--schedule-every 2s",
            ("--schedule-dest a.b", "--schedule-dest"),
            (
                "--schedule-every 2s --schedule-after 1s --schedule-dest a.b",
                "--schedule-every",
                "--schedule-after",
            ),
            ("--schedule-every 2s --schedule-dest no.a", "no.a"),
            ("--schedule-every 2s --schedule-dest 'a b'", "a b"),
            ("--schedule-every often --schedule-dest a.b", "--schedule-every", "often"),
            ("--schedule-every 100ms --schedule-dest a.b", "1s"),
            ("--schedule-at soon --schedule-dest a.b", "--schedule-at", "soon"),
            ("--schedule-cron '* * * * *' --schedule-dest a.b", "--schedule-cron", "* * * * *"),
            ("--schedule-every 2s --schedule-dest a.b --schedule-ttl 0s", "--schedule-ttl", "0s"),
            "--schedule-every 2s --schedule-dest a.b --atomic",
        ],
    )
    def test_invalid_schedule_flags_are_refused(self, go: Bench, flags: str, facts, snapshot) -> None:
        with raises(CommandError, snapshot, *facts) as caught:
            go(f"pub no.a x {flags}")
        assert caught.value.hint

    @pytest.mark.slow
    @pytest.mark.parametrize(
        ("config", "flags", "code"),
        [
            ({}, "--schedule-every 2s --schedule-dest sno.b", 10188),
            ({"allow_msg_schedules": True}, "--schedule-every 2s --schedule-dest other", 10190),
            ({"allow_msg_schedules": True}, "--schedule-cron 'a b c d e f' --schedule-dest sno.b", 10189),
            (
                {"allow_msg_schedules": True},
                "--schedule-every 2s --schedule-dest sno.b --schedule-ttl 9s",
                10166,
            ),
        ],
    )
    def test_server_rejects_invalid_schedules(
        self, go: Bench, stream: Callable[..., str], config: dict[str, Any], flags: str, code: int
    ) -> None:
        stream("SNO", **config)
        with pytest.raises(JetStreamError) as caught:
            go(f"pub sno.a x {flags}")
        assert caught.value.code == code
        assert json.dumps(caught.value.what) and "Traceback" not in str(caught.value)


@pytest.mark.slow
def test_timeout_on_a_full_disk_blames_the_disk(go: Bench, monkeypatch: pytest.MonkeyPatch, snapshot) -> None:
    """A server that cannot store a message sends no reply, which looks like a silent subscriber."""
    go("sub {s}.full")
    assert_message(refusal(go.fill("pub {s}.full x -J --timeout 50ms")), snapshot)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=4096))
    error = refusal(go.fill("pub {s}.full x -J --timeout 50ms"))
    assert_message(error, snapshot, "n1", volatile=[r"\S+/n1/store"])


def test_interest_stream_without_a_consumer_warns(go: Bench, stream: Callable[..., str], snapshot) -> None:
    stream("NEWS", retention="interest")
    (note,) = go("pub news.a x -J").notes
    assert_message(note, snapshot, "NEWS", "news.a")
    go("js consumer add NEWS b --filter news.b")
    assert go("pub news.a x -J --count 2").notes == [note]
    assert go("pub news.b x -J").notes == []


@pytest.mark.slow
@pytest.mark.parametrize("servers", [1, pytest.param(3, marks=pytest.mark.slow)])
def test_a_publish_that_is_mapped_away_from_its_stream_names_the_mapping(servers):
    with Lab.start(servers, mappings={"door.front": "door.main"}) as lab:
        lab.run("stream add DOORS --subjects door.front --defaults")
        with pytest.raises(NoResponders, match=r"door\.main"):
            lab.run("pub door.front open -J")
        with pytest.raises(NoResponders) as unmapped:
            lab.run("pub door.back open -J")
        assert "door.main" not in str(unmapped.value)
        lab.run("natslab account add OTHER")
        lab.run("natslab user add other --account OTHER")
        with pytest.raises(NoResponders) as elsewhere:
            lab.run("pub door.front open -J --user other")
        assert "door.main" not in str(elsewhere.value)
        with pytest.raises(NoResponders, match=r"door\.main"):
            lab.run("pub door.front open -J --user app")
