"""Less common flags of the consumer commands, and how a consumer's configuration is displayed."""

import pytest

from natslab.clients.jsapi import JetStreamError
from natslab.errors import ClientError, CommandError, ServerError
from natslab.tape.event import Deliver
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import refusal
from tests.kit.wording import mentions, stable

SECOND = 10**9


@pytest.fixture(autouse=True)
def stream(go):
    go.make(storage="memory", allow_direct=True)


@pytest.mark.parametrize(
    "flags",
    [
        "--description demo --filter {s}.a,{s}.b --deliver 3 --backoff linear --backoff-steps 2",
        "--target out --deliver-group g --deliver 1h --heartbeat 5s --flow-control --metadata a:b",
    ],
    ids=["pull", "push"],
)
def test_info_shows_every_option(go, flags, snapshot):
    go(f"con add {{S}} c {flags}")
    assert stable(go("con info {S} c")) == snapshot


def test_output_file_that_cannot_be_written_is_refused(go, tmp_path, snapshot):
    with raises(CommandError, snapshot):
        go(f"con add {{S}} c --output {tmp_path}")


def test_ephemeral_flag_removes_the_durable_name_of_the_body(go):
    assert go("con add {S} e --ephemeral", "durable_name: e").config.durable_name == ""


def test_edit_takes_fields_from_a_file(go, tmp_path):
    go("con add {S} c")
    (tmp_path / "c.yaml").write_text("max_deliver: 7")
    assert go(f"con edit {{S}} c --config {tmp_path / 'c.yaml'}").diff == {"max_deliver": (-1, 7)}


def test_edit_removes_a_backoff(go):
    go("con add {S} c --backoff linear --backoff-steps 2")
    go("con edit {S} c --backoff none")
    assert "backoff" not in go.info("c")["config"]


def test_edit_replaces_one_filter_by_several(go):
    go("con add {S} c --filter {s}.a")
    go("con edit {S} c", "filter_subjects: [{s}.b, {s}.c]")
    assert go.info("c")["config"]["filter_subjects"] == [go.fill("{s}.b"), go.fill("{s}.c")]


def test_dry_run_of_edit_includes_the_defaults_of_the_server(go):
    go("con add {S} c --max-waiting 5 --max-pending 7")
    planned = go("con edit {S} c --dry-run", "max_waiting: 0\nmax_ack_pending: 0")
    assert planned.diff == {"max_waiting": (5, 512), "max_ack_pending": (7, 1000)}
    assert planned.exit_status == 1


def test_last_per_subject_gets_a_filter(go):
    assert go("con add {S} c --deliver subject").config.filter_subject == ">"


def test_unfiltered_consumer_needs_no_stream_lookup(go):
    assert not any("STREAM.INFO" in line for line in go("con add {S} c --trace").wire)


@cases(
    "line, body, facts",
    [
        ("con edit {S} c", "name: d", "%js consumer copy"),
        ("con edit {S} c --max-deliver 2", "max_deliver: 3", "max_deliver", 2, 3),
        ("con edit {S} c --replicas 3", None, 10074),
        ("con find {S} --pull --push", None, "--pull", "--push"),
        ("con cluster balance {S} --push", None, "%js consumer ls"),
        ("con next {S} c --hold --user app", None, "--hold", "--user"),
        ("con next {S} c --count 2 --min-pending 1", None, 400),
        ("con unpin {S} c", None, "--pinned-groups"),
        ("con info {S} unrelated", None, "unrelated", "c"),
        ("con ls NOPE", None, "NOPE"),
        ("con ls NOPE --names", None, "NOPE"),
        ("sub --stream {S} --durable 'a b'", None, "a b"),
        ("sub --stream NOPE --direct", None, "NOPE"),
    ],
)
def test_invalid_request_is_refused(go, line, body, facts, snapshot):
    go("con add {S} c")
    assert_message(refusal(go.fill(line), body), snapshot, *facts)


def test_stream_without_consumers_suggests_adding_one(go, snapshot):
    with raises(CommandError, snapshot, f"%js consumer add {go.stream}"):
        go("con info {S}")


def test_unknown_stream_suggests_adding_it_if_there_is_none(go, snapshot):
    go("stream rm {S} -f")
    with raises(JetStreamError, snapshot, "%js stream add NOPE"):
        go("con info NOPE c")


@cases("line, facts", [("con next {S} c --hold", "--hold", "--server"), ("con graph {S} c", "--server")])
def test_lab_features_are_refused_on_an_external_connection(go, lab, line, facts, snapshot):
    go("con add {S} c")
    with raises(CommandError, snapshot, *facts):
        go(f"{line} --user app --password {lab.login['password']}")


def test_pause_in_the_past_exits_1(go):
    go("con add {S} c")
    assert go("con pause {S} c 2020-01-01").exit_status == 1


class TestFetch:
    @pytest.mark.slow
    def test_batch_is_split_at_the_limit_of_the_consumer(self, go):
        go.fill_with(5)
        go("con add {S} c --max-pull-batch 2 --max-pull-expire 100ms")
        assert go("con next {S} c --count 5 --wait 5s").seqs == [1, 2, 3, 4, 5]

    @pytest.mark.slow
    def test_too_many_waiting_requests_are_refused(self, go, wait_for, snapshot):
        go("con add {S} c --max-waiting 1")
        waiting = go.later("con next {S} c --wait 30s --as first")
        wait_for(lambda: go.info("c")["num_waiting"])
        with raises(ClientError, snapshot, 409):
            go("con next {S} c --wait 1s")
        go.fill_with(1)
        assert waiting.result().seqs == [1]

    def test_complete_fetch_needs_no_explanation(self, go):
        go.fill_with(2)
        go("con add {S} c --max-pending 1")
        fetched = go("con next {S} c --no-ack")
        assert (fetched.status, fetched.why, fetched.notes) == (200, "", [])

    def test_term_applies_to_every_message(self, go):
        go.fill_with(3)
        go("con add {S} c")
        fetched = go("con next {S} c --count 3 --term")
        assert [message.answer for message in fetched] == ["term"] * 3
        assert go.info("c")["num_ack_pending"] == 0

    @pytest.mark.slow
    def test_wrong_pin_is_explained(self, go, snapshot):
        go.fill_with(2)
        go("con add {S} c --pinned-groups jobs")
        go("con next {S} c --group jobs")
        assert_message(go("con next {S} c --group jobs --id other --wait 1s").why, snapshot, "jobs", 423)

    @pytest.mark.slow
    @pytest.mark.parametrize("flags", ["--ack none", "--max-pending 1"], ids=["no acks", "acked"])
    def test_server_failure_reports_what_was_fetched(self, go, lab, wait_for, flags, snapshot):
        go("stream add DISK --subjects disk")
        go("pub disk x --count 2 -J")
        go(f"con add DISK c {flags}")
        head = lab.tape.head
        waiting = go.later("con next DISK c --count 3 --wait 30s")

        def waits_for_the_third():
            info = go.api("CONSUMER.INFO.DISK.c")
            return (info["delivered"]["stream_seq"], info["num_ack_pending"], info["num_waiting"]) == (
                2,
                0,
                1,
            )

        wait_for(waits_for_the_third)
        # The server counts a delivery before it has written it to the client.
        wait_for(lambda: sum(isinstance(e, Deliver) for e in lab.tape.between(head, lab.tape.head)) == 2)
        lab.server("n1").kill()
        with raises(ServerError, snapshot, "n1", 2):
            waiting.result()


class TestReaders:
    def test_durable_push_consumer_is_read_to_the_end(self, go, wait_for):
        go.fill_with(3)
        go("con add {S} p --target out --ack explicit")
        assert [message.seq for message in go("sub --stream {S} --durable p --ack -T")] == [1, 2, 3]
        wait_for(lambda: go.info("p")["num_ack_pending"] == 0)

    def test_durable_push_consumer_at_the_end_returns_at_once(self, go):
        go("con add {S} p --target out --ack explicit")
        handle = go("sub --stream {S} --durable p --ack -T")
        assert handle.ended and handle.count == 0

    @pytest.mark.parametrize(
        "line", ["sub --stream {S} --durable c --ack -T", "con sub {S} c --count 2 --wait 5s"]
    )
    def test_consumer_without_acks_gets_none(self, go, line):
        go.fill_with(2)
        go("con add {S} c --ack none")
        acks = go(f"sub $JS.ACK.{go.stream}.>")
        assert go(line).count == 2
        go(f"pub $JS.ACK.{go.stream}.end x")
        assert acks.wait(count=1).messages[0].subject.endswith(".end")

    def test_several_subjects_filter_the_stream(self, go):
        for subject in "abc":
            go.fill_with(1, subject)
        for flags in ("--all", "--direct --last-per-subject"):
            assert [message.seq for message in go(f"sub {{s}}.a {{s}}.c {flags} -T")] == [1, 3]

    @cases("flags, seqs", ["--since 0s", ("--start-sequence 2", 2, 3), ("--last", 3)])
    def test_direct_read_honours_the_start_flags(self, go, flags, seqs):
        go.fill_with(3)
        assert tuple(message.seq for message in go(f"sub --stream {{S}} --direct {flags} -T")) == seqs

    def test_subject_in_several_streams_needs_a_name(self, go, snapshot):
        go("stream add OTHER --subjects other")
        with raises(CommandError, snapshot, go.stream, "OTHER", "--stream"):
            go("sub {s}.a other --all")

    def test_ordered_reader_respects_the_inactivity_limit_of_the_stream(self, go):
        go("stream add SHORT --subjects short --limit-consumer-inactive 10s")
        go("pub short x -J")
        go("sub --stream SHORT --all").wait(count=1)
        assert go("con ls SHORT")[0].config.inactive_threshold == 10 * SECOND

    def test_ordered_reader_recovers_a_message_that_another_client_took(self, go, wait_for):
        handle = go("sub --stream {S} --all")
        (name,) = go("con ls {S}").names
        wait_for(lambda: go.info(name)["num_waiting"] == 1)
        thief = go.later(f"con next {{S}} {name} --wait 30s --as thief")
        wait_for(lambda: go.info(name)["num_waiting"] == 2)
        go.fill_with(4)
        assert len(thief.result()) == 1
        assert [message.seq for message in handle.wait(count=4)] == [1, 2, 3, 4]

    def test_reader_ends_if_the_consumer_refuses_its_requests(self, go, wait_for, snapshot):
        go("con add {S} c --max-waiting 1")
        first = go("con sub {S} c")
        wait_for(lambda: go.info("c")["num_waiting"] == 1)
        second = go("con sub {S} c").wait()
        assert second.broken and not first.ended
        assert_message(second.why, snapshot, "MaxWaiting")

    def test_stopped_reader_unbinds_a_push_consumer(self, go, wait_for):
        go("con add {S} p --target out")
        handle = go("con sub {S} p")
        assert go.info("p")["push_bound"]
        assert mentions(go("con state {S} p"), "Active")
        handle.stop()
        wait_for(lambda: not go.info("p").get("push_bound"))
