"""`consumer next` on a real server: which messages arrive, and why the others do not."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from natslab.clients.jsapi import Api, JetStreamError
from natslab.commands.jobs import pull
from natslab.errors import ClientError, CommandError, NatslabError, ServerError, Timeout
from natslab.tape.event import Deliver
from tests.kit.refusals import assert_message, raises
from tests.kit.streams import Bench, Later


@pytest.fixture(autouse=True)
def orders(go: Bench) -> None:
    """The stream of the test."""
    go.make()


class TestFetch:
    def test_one_message_is_fetched_and_acked(self, go: Bench, snapshot) -> None:
        go("pub {s}.a hello -J -H Region:eu")
        go.fill_with(1)
        go("con add {S} c")
        got = go("con next {S} c")
        message = got[0]
        assert (message.seq, message.attempt, message.pending, message.cseq) == (1, 1, 1, 1)
        assert (message.subject, message.data, message.headers) == (
            f"{go.subject}.a",
            b"hello",
            {"Region": "eu"},
        )
        assert (got.status, got.why, got.answer, message.answer) == (200, "", "ack", "ack")
        info = go.info("c")
        assert (info["num_ack_pending"], info["ack_floor"]["stream_seq"]) == (0, 1)
        lead, _, head, row = repr(got).splitlines()
        assert_message(lead, snapshot, 1, go.stream)
        assert head.split() == ["Seq", "Attempt", "Subject", "Message", "Pending"]
        assert row.split() == ["1", "1", f"{go.subject}.a", "hello", "(Region:", "eu)", "1"]
        assert repr(go("con next {S} c --raw")) == "m1"

    def test_timeout_waits_for_the_first_message(self, go: Bench, wait_for: Callable[..., float]) -> None:
        go("con add {S} c")
        late = go.later("con next {S} c --count 5 --timeout 20s")
        wait_for(lambda: go.info("c")["num_waiting"] == 1)
        go.fill_with(1)
        assert late.result().seqs == [1]

    def test_no_ack_nak_and_term(self, go: Bench, snapshot) -> None:
        go.fill_with(3)
        go("con add {S} c")
        left = go("con next {S} c --no-ack")
        assert (left.seqs, go.info("c")["num_ack_pending"]) == ([1], 1)
        assert_message(repr(left).splitlines()[0], snapshot)
        refused = go("con next {S} c --nak")
        assert_message(repr(refused).splitlines()[0], snapshot, "nak")
        again = go("con next {S} c --term")
        assert (again.seqs, again[0].attempt) == (refused.seqs, 2)
        assert_message(repr(again).splitlines()[0], snapshot)
        assert go("con next {S} c").seqs == [3]
        assert go.info("c")["num_ack_pending"] == 1

    @pytest.mark.slow
    def test_short_batch_reports_its_status(self, go: Bench, snapshot) -> None:
        go.fill_with(3)
        go("con add {S} c")
        got = go("con next {S} c --count 5")
        assert got.seqs == [1, 2, 3]
        assert got.status == 404
        assert_message(got.why, snapshot, 404)
        assert got.notes == [f"{got.why}."]
        nothing = go("con next {S} c --wait 50ms")
        assert not nothing
        assert nothing.status == 408
        assert_message(nothing.why, snapshot, 408)
        assert_message(repr(nothing), snapshot, go.stream, 408)
        assert nothing.json()["messages"] == []
        assert_message(go("con next {S} c --wait 0s").why, snapshot, volatile=["40[48]"])

    def test_wait_collects_the_full_count(self, go: Bench, wait_for) -> None:
        go.fill_with(1)
        go("con add {S} c")
        later = go.later("con next {S} c --count 3 --wait 5s")
        wait_for(lambda: go.info("c")["num_waiting"])
        go.fill_with(2, "b")
        assert later.result().seqs == [1, 2, 3]

    @pytest.mark.slow
    def test_filter_that_matches_nothing_is_explained(self, go: Bench, snapshot) -> None:
        go.fill_with(2)
        go("con add {S} c --filter {s}.none")
        assert_message(go("con next {S} c --wait 50ms").why, snapshot, 408)

    def test_two_clients_share_one_consumer(self, go: Bench) -> None:
        go.fill_with(6)
        go("con add {S} c")
        one = go("con next {S} c --count 2 --as alice")
        two = go("con next {S} c --count 2 --as bob")
        three = go("con next {S} c --count 2 --as alice")
        assert one.seqs + two.seqs + three.seqs == [1, 2, 3, 4, 5, 6]
        assert go.info("c")["ack_floor"]["stream_seq"] == 6

    @pytest.mark.slow
    def test_max_ack_pending_limits_the_fetch(self, go: Bench, snapshot) -> None:
        go.fill_with(6)
        go("con add {S} c --max-pending 3")
        got = go("con next {S} c --count 5 --no-ack")
        assert got.seqs == [1, 2, 3]
        assert_message(got.why, snapshot, "max_ack_pending", 3)
        full = go("con next {S} c --count 5 --wait 50ms")
        assert len(full) == 0
        assert_message(full.why, snapshot, 408)

    @pytest.mark.parametrize("flags", ["", "--term", "--wait 20s"])
    def test_acks_let_a_fetch_exceed_max_ack_pending(self, go: Bench, flags: str) -> None:
        go.fill_with(8)
        go("con add {S} c --max-pending 3")
        assert go(f"con next {{S}} c --count 7 {flags}").seqs == [1, 2, 3, 4, 5, 6, 7]
        assert (go.info("c")["num_ack_pending"], go.info("c")["num_pending"]) == (0, 1)

    @pytest.mark.slow
    @pytest.mark.parametrize("count", [10_000, pytest.param(100_000, marks=pytest.mark.soak)])
    def test_large_fetch_outlasts_max_pull_expire(self, go: Bench, count: int, wait_for) -> None:
        go(f"pub {{s}}.a x --count {count}")
        wait_for(lambda: go("stream state {S}").messages == count)
        go("con add {S} c --ack none --max-pull-expire 10ms")
        assert len(go(f"con next {{S}} c --count {count}")) == count

    @pytest.mark.slow
    def test_empty_short_request_does_not_end_a_fetch_with_messages_left(self, go, monkeypatch, wait_for):
        monkeypatch.setattr(pull, "SHORT_EXPIRY", 60)
        go.fill_with(2)
        go("con add {S} c --max-pending 1 --max-pull-expire 10ms")
        api, received, requests = Api(go.lab.run_coroutine(go.lab.client("you"))), [], []

        async def keep(message):
            received.append(message)
            return False

        fetch = pull.Pull(2, 60, go.info("c")["config"], no_wait=True)
        waiting = Later(lambda: go.lab.run_coroutine(fetch.run(api, go.stream, "c", keep, requests.append)))
        wait_for(lambda: received and sum(line.startswith("<<< 408") for line in requests) > 2)
        go.lab.run_coroutine(pull.send_ack(received[0], b"", 5))
        assert waiting.result().status == 200
        assert [message.seq for message in received] == [1, 2]

    def test_max_deliver_exhausted(self, go: Bench) -> None:
        go.fill_with(2)
        go("con add {S} c --max-deliver 2")
        assert [go("con next {S} c --nak")[0].attempt for _ in range(2)] == [1, 2]
        assert go("con next {S} c --count 3").seqs == [2]

    @pytest.mark.slow
    def test_redelivered_after_the_ack_wait(self, go: Bench) -> None:
        go.fill_with(1)
        go("con add {S} c --wait 100ms")
        go("con next {S} c --no-ack")
        again = go("con next {S} c --wait 5s")
        assert (again.seqs, again[0].attempt) == ([1], 2)

    def test_ack_policies(self, go: Bench, snapshot) -> None:
        go.fill_with(3)
        go("con add {S} none --ack none")
        got = go("con next {S} none --count 2")
        assert (got.seqs, got.answer) == ([1, 2], "no acks")
        assert_message(repr(got).splitlines()[0], snapshot)
        go("con add {S} all --ack all")
        go("con next {S} all --count 2 --no-ack")
        go("con next {S} all")
        assert go.info("all")["ack_floor"]["stream_seq"] == 3

    def test_headers_only_and_odd_payloads(self, go: Bench) -> None:
        go("pub {s}.a '<b>&\x1b[31m' -J")
        go("con add {S} c")
        go("con add {S} h --headers-only")
        assert "\x1b" not in repr(go("con next {S} c"))
        assert go("con next {S} h")[0].headers["Nats-Msg-Size"] == "9"

    @pytest.mark.slow
    def test_trace_shows_the_pull_request_and_status(self, go: Bench) -> None:
        go.fill_with(1)
        go("con add {S} c")
        shown = repr(go("con next {S} c --count 2 --trace"))
        assert f">>> $JS.API.CONSUMER.MSG.NEXT.{go.stream}.c" in shown
        assert '{"batch": 2, "expires": 200000000, "no_wait": true}' in shown
        assert "<<< 404 No Messages" in shown

    def test_invalid_arguments_are_refused(self, go: Bench, snapshot) -> None:
        go("con add {S} push --target out.{s}")
        with raises(ClientError, snapshot, go.subject):
            go("con next {S} push")
        go("con add {S} c")
        for line in ("con next {S} c --nak --term", "con next {S} c --hold --nak", "con next {S} c --count 0",
                     "con next {S} c --count 9999999", "con next {S} 'c c'", "con next {S}"):  # fmt: skip
            with pytest.raises(CommandError):
                go(line)
        with raises(JetStreamError, snapshot, "d"):
            go("con next {S} d")


class TestPriorityGroups:
    @pytest.mark.slow
    def test_overflow_group_respects_min_pending(self, go: Bench, snapshot) -> None:
        go.fill_with(3)
        go("con add {S} c --overflow-groups g")
        little = go("con next {S} c --group g --min-pending 10 --wait 50ms")
        assert len(little) == 0
        assert_message(little.why, snapshot, 408)
        assert go("con next {S} c --group g --min-pending 2").seqs == [1]
        assert go("con next {S} c --group g --no-ack").seqs == [2]
        assert not go("con next {S} c --group g --min-ack-pending 2 --wait 50ms")
        assert go("con next {S} c --group g --min-ack-pending 1").seqs == [3]

    def test_lower_priority_number_is_served_first(
        self, go: Bench, wait_for: Callable[..., float], snapshot
    ) -> None:
        go("con add {S} c --prioritized-groups g")
        last = go.later("con next {S} c --group g --priority 5 --as late --wait 5s")
        wait_for(lambda: go.info("c")["num_waiting"] == 1)
        first = go.later("con next {S} c --group g --priority 1 --as early --wait 5s")
        wait_for(lambda: go.info("c")["num_waiting"] == 2)
        go.fill_with(1)
        assert first.result().seqs == [1]
        go.fill_with(1)
        assert last.result().seqs == [2]
        with raises(ClientError, snapshot, 0, 9):
            go("con next {S} c --group g --priority 10")

    def test_pin_id_is_not_displayed(self, go: Bench) -> None:
        go.fill_with(1)
        go("con add {S} c --pinned-groups g")
        got = go("con next {S} c --group g")
        assert got.pin == got[0].headers["Nats-Pin-Id"]
        assert got.pin not in repr(got)


class TestFailures:
    def test_consumer_deleted_during_a_fetch_raises(
        self, go: Bench, wait_for: Callable[..., float], snapshot
    ) -> None:
        go("con add {S} c")
        waiting = go.later("con next {S} c --count 2 --wait 30s")
        wait_for(lambda: go.info("c")["num_waiting"] == 1)
        go("con rm {S} c -f")
        with raises(ClientError, snapshot):
            waiting.result()

    def test_consumer_deleted_mid_batch_keeps_the_messages(
        self, go: Bench, wait_for: Callable[..., float], snapshot
    ) -> None:
        go.fill_with(1)
        go("con add {S} c")
        waiting = go.later("con next {S} c --count 2 --wait 30s --no-ack")
        wait_for(lambda: go.info("c")["delivered"]["stream_seq"] == 1)
        go("con rm {S} c -f")
        got = waiting.result()
        assert (got.seqs, got.status) == ([1], 409)
        assert_message(got.why, snapshot, 409)

    @pytest.mark.slow
    @pytest.mark.parametrize("how", ["", "--hold"], ids=["ack", "hold"])
    def test_server_failure_reports_messages_received(
        self, go: Bench, wait_for: Callable[..., float], how: str, snapshot
    ) -> None:
        go.fill_with(2)
        go("con add {S} c")
        tape, head = go.lab.tape, go.lab.tape.head
        waiting = go.later(f"con next {{S}} c --count 3 --wait 30s {how}")
        # The server counts a delivery before it has written it to the client.
        wait_for(lambda: sum(isinstance(e, Deliver) for e in tape.between(head, tape.head)) == 2)
        go.lab.server("n1").kill()
        try:
            with pytest.raises(ServerError) as caught:
                waiting.result()
        finally:
            go.lab.server("n1").start()
            go.lab.held.clear()
        assert_message(caught.value, snapshot, "n1", 2)

    @pytest.mark.slow
    def test_no_wait_pull_if_wait_is_unset_or_paused(self, go: Bench, snapshot) -> None:
        go("con add {S} c")
        asked = go("con next {S} c --trace")
        assert len(asked) == 0
        assert_message(asked.why, snapshot, asked.status, volatile=["40[48]"])
        assert '"expires": 200000000, "no_wait": true' in repr(asked)
        go("con pause {S} c 1h -f")
        paused = go("con next {S} c --wait 9m --trace")  # returns at once: the pause outlasts the wait
        assert_message(paused.why, snapshot, "paused", volatile=["40[48]"])
        assert '"expires": 200000000, "no_wait": true' in repr(paused)

    def test_stream_deleted_during_a_fetch_raises(
        self, go: Bench, wait_for: Callable[..., float], snapshot
    ) -> None:
        go("con add {S} c")
        waiting = go.later("con next {S} c --wait 30s")
        wait_for(lambda: go.info("c")["num_waiting"] == 1)
        go.api("STREAM.DELETE.{S}")
        with raises(NatslabError, snapshot):
            waiting.result()

    @pytest.mark.slow
    def test_fetch_and_ack_across_kill_restart_and_freeze(
        self, go: Bench, wait_for: Callable[..., float], snapshot
    ) -> None:
        go.fill_with(2)
        go("con add {S} c")
        go("con next {S} c")
        go("con next {S} c --hold")
        # A delivery less than 100 ms before a SIGKILL is lost (measured), so wait for the state file.
        state = next(go.lab.fleet.folder.rglob(f"{go.stream}/obs/c/o.dat"))
        wait_for(lambda: state.read_bytes()[5] == 2)  # the stream sequence that was delivered last
        waiting = go.later("con next {S} c --count 3 --wait 30s")
        wait_for(lambda: go.info("c")["num_waiting"] == 1)
        go.lab.server("n1").kill()
        with raises(ServerError, snapshot, "n1", "down"):
            waiting.result()

        assert list(go.lab.held) == [(go.stream, "c", 2)]
        for line in ("con next {S} c", "natslab ack {S} c 2", "natslab term {S} c 2"):
            with raises(ServerError, snapshot, "n1", "down"):
                go(line)
        go.lab.server("n1").start()
        assert_message(go("natslab ack {S} c 2"), snapshot, go.stream, 2, "c")
        info = go.info("c")
        assert (info["num_ack_pending"], info["ack_floor"]["stream_seq"]) == (0, 2)
        go.lab.server("n1").freeze()
        try:
            with pytest.raises((Timeout, ServerError), match="frozen"):
                go("con next {S} c --wait 50ms --timeout 300ms")
        finally:
            go.lab.server("n1").thaw()
        assert go("con next {S} c --wait 50ms").status == 408
