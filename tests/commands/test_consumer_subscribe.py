"""Background subscriptions to streams and consumers, on a real server."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from natslab.clients.jsapi import JetStreamError
from natslab.errors import CommandError, Timeout
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import Bench
from tests.kit.wording import mentions


@pytest.fixture(autouse=True)
def orders(go: Bench) -> None:
    """The stream of the test with six messages: a a a b b b."""
    go.make(allow_direct=True)
    go.fill_with(3, "a")
    go.fill_with(3, "b")


def seqs(handle: object) -> list[int]:
    return [m.seq for m in handle]  # type: ignore[attr-defined]


class TestOrdered:
    @pytest.mark.parametrize(
        ("flags", "want"),
        [
            ("--stream {S} -T", [1, 2, 3, 4, 5, 6]),
            ("{s}.> --all -T", [1, 2, 3, 4, 5, 6]),
            ("{s}.b --all --terminate-at-end", [4, 5, 6]),
            ("{s}.a {s}.b --all -T", [1, 2, 3, 4, 5, 6]),
            ("--stream {S} --last -T", [6]),
            ("--stream {S} --last-per-subject -T", [3, 6]),
            ("--stream {S} --start-sequence 5 -T", [5, 6]),
            ("--stream {S} --since 1h -T", [1, 2, 3, 4, 5, 6]),
            ("--stream {S} --new -T", []),
            ("--stream {S} {s}.none -T", []),
            ("--stream {S} --count 2 --wait 5s", [1, 2]),
            ("--stream {S} -I {s}.a -T", [4, 5, 6]),
            ("--stream {S} --direct -T", [1, 2, 3, 4, 5, 6]),
            ("{s}.b --direct --all -T", [4, 5, 6]),
            ("--stream {S} --direct --start-sequence 1 --count 1 --wait 5s", [1]),
            ("--stream {S} --direct --last-per-subject -T", [3, 6]),
            ("{s}.a --direct --last -T", [3]),
            ("--stream {S} --direct --since 1h -T", [1, 2, 3, 4, 5, 6]),
        ],
    )
    def test_flags_select_the_messages(self, go: Bench, flags: str, want: list[int]) -> None:
        handle = go(f"sub {flags}")
        assert seqs(handle) == want
        assert handle.ended
        assert go("con ls {S}").names == []

    def test_default_and_raw_output(self, go: Bench, snapshot) -> None:
        shown = repr(go("sub --stream {S} --last -T --as me"))
        assert_message(shown, snapshot, go.stream, 1, "[6]", go.subject, "m3")
        assert repr(go("sub --stream {S} --last -T --raw")) == "m3"

    def test_follows_new_messages_until_stopped(self, go: Bench) -> None:
        handle = go("sub --stream {S} --new")
        assert not handle.ended
        go.fill_with(2, "c")
        handle.wait(count=2)
        assert seqs(handle) == [7, 8]
        handle.stop()
        assert handle.ended
        assert go("con ls {S}").names == []
        assert handle.id not in go.lab.jobs

    def test_direct_read_follows_new_messages(self, go: Bench) -> None:
        handle = go("sub --stream {S} --direct --new --count 1")
        go.fill_with(1, "c")
        handle.wait()
        assert seqs(handle) == [7]

    def test_direct_with_a_header_called_status(self, go: Bench) -> None:
        go("pub {s}.c x -J -H Status:404")
        go("pub {s}.c y -J")
        assert seqs(go("sub --stream {S} --direct -T")) == [1, 2, 3, 4, 5, 6, 7, 8]

    def test_direct_read_beyond_the_server_subject_limit(self, go: Bench) -> None:
        async def fill() -> None:
            client = await go.lab.client("filler")
            for i in range(1100):
                await client.publish(f"{go.subject}.c.{i}", b"x")
            await client.jetstream().publish(f"{go.subject}.d", b"x")

        go.lab.run_coroutine(fill())
        assert seqs(go("sub --stream {S} --direct --last -T")) == [1107]
        assert seqs(go("sub '{s}.c.*' --direct --last -T")) == [1106]
        assert seqs(go("sub --stream {S} --direct --last-per-subject -T")) == [3, *range(6, 1108)]

    def test_recovers_when_its_consumer_is_deleted(self, go: Bench) -> None:
        handle = go("sub --stream {S} --all")
        handle.wait(count=6)
        (name,) = go("con ls {S}").names
        go(f"con rm {{S}} {name} -f")
        go.fill_with(1, "c")
        handle.wait(count=7)
        assert seqs(handle) == [1, 2, 3, 4, 5, 6, 7]

    @pytest.mark.slow
    def test_resumes_after_a_server_restart(self, go: Bench) -> None:
        handle = go("sub --stream {S} --all")
        handle.wait(count=6)
        go.lab.server("n1").restart()
        go.fill_with(1, "c")
        handle.wait(timeout=20, count=7)
        assert seqs(handle) == [1, 2, 3, 4, 5, 6, 7]

    def test_ends_when_the_stream_is_deleted(
        self, go: Bench, wait_for: Callable[..., float], snapshot
    ) -> None:
        handle = go("sub --stream {S} --all")
        handle.wait(count=6)
        go.api("STREAM.DELETE.{S}")
        wait_for(lambda: handle.ended)
        assert_message(handle.why, snapshot, go.stream)

    def test_report_subjects_counts_per_subject(self, go: Bench) -> None:
        report = go("sub --stream {S} -T --report-subjects")
        assert report.table()[1] == [[f"{go.subject}.a", "3", "6"], [f"{go.subject}.b", "3", "6"]]

    @cases(
        "line, facts",
        [
            ("sub nobody.has.this --all", "nobody.has.this"),
            ("sub --all", "--stream"),
            ("sub --stream {S} --all --new", "--all", "--new"),
            ("sub --stream {S} --start-sequence x", "--start-sequence"),
            ("sub --stream {S} --since long", "--since", "long"),
            "sub --stream {S} --queue q",
            ("sub --stream {S} --direct --durable d", "--direct", "--durable"),
            ("sub --stream {S} --match-replies", "--match-replies"),
            ("sub --inbox --stream {S}", "--inbox"),
            ("sub {s}.a {s}.b --direct --all", "--direct"),
            ("sub --stream 'a b'", "a b"),
        ],
    )
    def test_invalid_arguments_are_refused(self, go: Bench, line: str, facts, snapshot) -> None:
        with pytest.raises(CommandError) as caught:
            go(line)
        assert_message(caught.value, snapshot, *facts)
        assert go.lab.jobs == {}

    @pytest.mark.slow
    def test_unknown_stream_no_direct_and_timeout_raise(self, go: Bench, snapshot) -> None:
        with raises(JetStreamError, snapshot):
            go(f"sub --stream {go.stream}X --all")
        go.api("STREAM.UPDATE.{S}", {"name": go.stream, "subjects": [f"{go.subject}.>"]})
        with raises(CommandError, snapshot):
            go("sub --stream {S} --direct")
        with pytest.raises(Timeout):
            go("sub --stream {S} --new --count 1 --wait 50ms")
        assert go.lab.jobs == {}


class TestDurable:
    def test_durable_is_created_and_resumed(self, go: Bench, wait_for, snapshot) -> None:
        first = go("sub --stream {S} --durable d --ack --count 2 --wait 5s")
        assert seqs(first) == [1, 2]
        assert_message(first.notes, snapshot)
        second = go("sub --stream {S} --durable d --ack -T")
        assert seqs(second) == [3, 4, 5, 6]
        wait_for(lambda: go.info("d")["num_ack_pending"] == 0)  # these acks are not confirmed
        assert go.info("d")["ack_floor"]["stream_seq"] == 6
        go("sub --stream {S} --durable d --ack -T")

    def test_two_readers_share_a_durable(self, go: Bench) -> None:
        go("con add {S} d")
        one = go("sub --stream {S} --durable d --ack --count 3 --wait 5s")
        two = go("sub --stream {S} --durable d --ack --count 3 --wait 5s")
        assert seqs(one) + seqs(two) == [1, 2, 3, 4, 5, 6]

    def test_missing_ack_and_ignored_flags_are_reported(self, go: Bench, snapshot) -> None:
        handle = go("sub --stream {S} --durable d --all -T")
        assert_message(handle.notes, snapshot, "--ack")
        assert go.info("d")["num_ack_pending"] == 6
        other = go("sub {s}.a --durable d --ack --new --count 1")
        assert_message(other.notes, snapshot, "d")


class TestConsumerSub:
    def test_pull_consumer_is_read_and_acked(self, go: Bench, wait_for) -> None:
        go("con add {S} c")
        handle = go("con sub {S} c --count 2 --wait 5s")
        assert seqs(handle) == [1, 2]
        assert [m.attempt for m in handle] == [1, 1]
        wait_for(lambda: go.info("c")["num_ack_pending"] == 0)  # these acks are not confirmed
        info = go.info("c")
        assert (info["ack_floor"]["stream_seq"], info["num_pending"]) == (2, 4)
        rest = go("con sub {S} c --no-ack --raw")
        rest.wait(count=4)
        assert repr(rest) == "m3\nm1\nm2\nm3"
        assert go.info("c")["num_ack_pending"] == 4

    @pytest.mark.slow
    def test_ends_when_the_wait_expires(self, go: Bench) -> None:
        go("con add {S} c --filter {s}.a")
        handle = go("con sub {S} c --wait 1200ms")
        assert (seqs(handle), handle.ended) == ([1, 2, 3], True)

    @pytest.mark.slow
    def test_push_consumer_is_read_and_acked(self, go: Bench, wait_for) -> None:
        go("con add {S} p --target out.{s} --ack explicit --heartbeat 100ms --flow-control")
        handle = go("con sub {S} p --count 6 --wait 5s")
        assert seqs(handle) == [1, 2, 3, 4, 5, 6]
        wait_for(lambda: go.info("p")["num_ack_pending"] == 0)

    @pytest.mark.slow
    def test_stalled_push_consumer_resumes(self, go: Bench, wait_for: Callable[..., float]) -> None:
        go("con add {S} p --target out.{s} --ack none --filter {s}.big --heartbeat 100ms --flow-control")
        go(f"pub {{s}}.big {'x' * 100_000} --count 60 -q")
        go("con sub {S} p --count 3 --wait 10s")
        rest = go("con sub {S} p")
        go("pub {s}.big last")
        wait_for(lambda: rest.count and rest[-1].data == b"last")
        assert go("con info {S} p").num_pending == 0

    def test_deliver_group_shares_the_messages(
        self, go: Bench, wait_for: Callable[..., float], snapshot
    ) -> None:
        go("con add {S} p --target out.{s} --deliver-group g --ack explicit")
        with raises(CommandError, snapshot, "h"):
            go("con sub {S} p --deliver-group h")
        one, two = go("con sub {S} p --deliver-group g"), go("con sub {S} p")
        go.fill_with(20, "c")
        wait_for(lambda: one.count + two.count == 26)
        assert sorted(seqs(one) + seqs(two)) == list(range(1, 27))

    @pytest.mark.parametrize("how", ["", "--target out.{s} --ack explicit"], ids=["pull", "push"])
    @pytest.mark.parametrize("deleted", ["consumer c", "stream {S}"], ids=["consumer", "stream"])
    def test_ends_when_consumer_or_stream_is_deleted(
        self, go: Bench, wait_for: Callable[..., float], how: str, deleted: str, snapshot
    ) -> None:
        go(f"con add {{S}} c {how}")
        handle = go("con sub {S} c")
        handle.wait(count=6)
        go("con rm {S} c -f" if "consumer" in deleted else "stream rm {S} -f")
        wait_for(lambda: handle.ended)
        assert_message(handle.why, snapshot, *go.fill(deleted).split())
        assert mentions(repr(handle).splitlines()[0], 6, handle.why)
        assert handle.stop().why == handle.why == handle.json()["why"]

    @pytest.mark.parametrize("how", ["--all", "--all --direct"])
    def test_stream_reader_ends_when_the_stream_is_deleted(
        self, go: Bench, wait_for: Callable[..., float], how: str, snapshot
    ) -> None:
        handle = go(f"sub --stream {{S}} {how}")
        handle.wait(count=6)
        go("stream rm {S} -f")
        wait_for(lambda: handle.ended)
        assert_message(handle.why, snapshot, go.stream)

    def test_normal_end_reason_is_not_displayed(self, go: Bench) -> None:
        go("con add {S} c")
        for handle in (go("con sub {S} c --count 2 --wait 5s"), go("con sub {S} c").stop()):
            assert handle.why and handle.why not in repr(handle)

    def test_priority_group_and_pull_queue_are_refused(self, go: Bench, snapshot) -> None:
        go("con add {S} c --pinned-groups jobs")
        with pytest.raises(CommandError) as caught:
            go("con sub {S} c")
        assert caught.value.hint.endswith(f": %js consumer next {go.stream} c --group jobs")
        go("con add {S} d")
        with raises(CommandError, snapshot):
            go("con sub {S} d --deliver-group x")
