"""Less common flags of pub, sub, request, reply, events, trace, traffic and account info."""

import json
import shlex
import time

import pytest

from natslab import frontend
from natslab.commands.jobs import external_program, job
from natslab.errors import ClientError, CommandError, NoResponders, Timeout
from natslab.tape.event import End, Pub
from tests.kit.refusals import assert_message, raises
from tests.kit.streams import refusal
from tests.kit.wording import mentions, stable


@pytest.fixture
def external(lab):
    """Flags with which a command connects like a client from outside the lab."""
    return f"--user app --password {lab.login['password']}"


@pytest.fixture
def terminal(monkeypatch):
    """Commands run as in a terminal. Returns the notes that are printed beside the messages."""
    notes = []
    monkeypatch.setattr(frontend, "_active", frontend.Frontend(streams_output=True, show_note=notes.append))
    return notes


def new_events(lab, since, kind):
    """The events of a kind that reached the tape after the position `since`."""
    lab.settle()
    return [event for event in lab.tape.between(since, lab.tape.head) if isinstance(event, kind)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "line", ["req q x --wait-for-empty --timeout 1s", "req q x --replies 2", "con next {S} c", "trace a"]
)
def test_command_leaves_no_subscription(go, lab, line):
    def subscriptions():
        go(line)
        lab.run_coroutine(lab.hub.sync())
        lab.run_coroutine(
            job.sync(lab.run_coroutine(lab.fleet.watcher_client()))
        )  # the connection on which `trace` listened
        return lab.server("n1").report("varz")["subscriptions"]

    go.make()
    go.fill_with(2)
    go("con add {S} c")
    for name in "ab":
        go(f"reply q x --queue {name}")
    assert subscriptions() == subscriptions()


def test_request_for_several_replies_records_its_outcome(go, lab):
    for name in "ab":
        go(f"reply q x --queue {name}")
    lab.settle()
    before = lab.tape.head
    go("req q x --replies 2")
    assert ("answered", 2) in [(event.outcome, event.count) for event in new_events(lab, before, End)]


class TestPublish:
    @pytest.mark.slow
    def test_stored_messages_are_paced(self, go):
        go.make()
        began = time.monotonic()
        go("pub {s}.a x -J --count 3 --sleep 100ms")
        assert time.monotonic() - began >= 0.2

    def test_subject_that_becomes_invalid_is_refused(self, go):
        with pytest.raises(CommandError):
            go("pub '" + "a" * 3499 + "{{Count}}' x --count 10")

    def test_large_counts_are_reported_in_bulk(self, go, lab):
        lab.settle()
        before = lab.tape.head
        go("pub bulk x --count 2001")
        assert new_events(lab, before, Pub) == []

    def test_templates_of_a_bulk_publish_are_filled_in(self, go):
        handle = go("sub bulk --count 2001")
        go("""pub bulk '{{printf "%04d" Count}}' --count 2001""")
        assert handle.wait(20)[-1].text == "2001"

    def test_trace_of_a_batch_shows_each_message(self, go):
        go.make(allow_atomic=True)
        assert go("pub {s}.a x --atomic --count 2 --trace").wire.count(go.fill(">>> {s}.a")) == 2

    def test_schedule_can_have_no_expiry(self, go):
        go.make(allow_msg_schedules=True, allow_msg_ttl=True)
        go("pub {s}.a x --schedule-after 1h --schedule-dest {s}.b --schedule-ttl never")
        assert go("stream get {S} 1").headers["Nats-Schedule-TTL"] == "never"

    def test_expected_sequence_of_another_subject(self, go, snapshot):
        go.make()
        go("pub {s}.a x -J")
        headers = (
            "-H Nats-Expected-Last-Subject-Sequence:5 -H Nats-Expected-Last-Subject-Sequence-Subject:{s}.a"
        )
        assert_message(refusal(go.fill(f"pub {{s}}.b x -J {headers}")), snapshot, go.fill("{s}.a"), 5, 1)

    def test_external_client_does_not_look_up_the_stream(self, go, external):
        go.make(retention="interest")
        assert go(f"pub {{s}}.a x -J {external}").notes == []

    def test_json_reply_without_a_stream_is_not_an_ack(self, go, snapshot):
        go("reply fake {}")
        with raises(ClientError, snapshot, "fake", "-J"):
            go("pub fake x -J")

    def test_responder_without_atomic_support_is_reported(self, go, snapshot):
        go("""reply old '{"stream": "OLD", "seq": 1}'""")
        with raises(ClientError, snapshot, "OLD", "--atomic"):
            go("pub old x --atomic --count 2")

    def test_payload_that_is_too_large_ends_a_stored_publish(self, go):
        go.make()
        with pytest.raises(ClientError) as caught:
            go("pub {s}.a '{{Random 2000000 2000000}}' -J")
        assert mentions(caught.value, "max_payload")

    def test_name_of_a_connection_must_be_short(self, go, snapshot):
        with raises(CommandError, snapshot, "--as"):
            go(f"pub a x --as {'n' * 101}")


class TestRequestFromOutside:
    @pytest.mark.slow
    def test_replies_are_collected(self, go, external):
        for name in "abc":
            go(f"reply q {name} --queue {name}")
        assert len(go(f"req q x --replies 2 --reply-timeout 30s {external}")) == 2
        assert len(go(f"req q x --replies 0 --timeout 2s {external}")) == 3

    @pytest.mark.slow
    def test_gap_between_replies_ends_the_wait(self, go, external):
        go("reply q a")
        waiting = go.later(f"req q x --replies 2 --reply-timeout 10ms --timeout 60s {external}")
        assert len(waiting.result()) == 1

    def test_no_responders(self, go, external):
        with pytest.raises(NoResponders):
            go(f"req nobody x --replies 2 {external}")

    @pytest.mark.slow
    def test_silent_subscriber_is_a_timeout(self, go, external):
        go("sub silent")
        with pytest.raises(Timeout):
            go(f"req silent x --replies 2 --timeout 100ms {external}")


class TestReply:
    def test_stripped_quotes_and_unknown_templates_warn(self, go, snapshot):
        assert_message(go("reply a {id:1}").notes, snapshot, "JSON")
        assert_message(go("reply b {{Nope}}").notes, snapshot, "{{Nope}}")

    @pytest.mark.slow
    def test_sleep_delays_the_answer(self, go, monkeypatch):
        monkeypatch.setattr(job.random, "random", lambda: 1.0)
        go("reply slow x --sleep 200ms")
        assert go("req slow x").times[0] >= 0.2

    def test_answer_that_is_too_large_is_recorded_as_an_error(self, go, snapshot):
        handle = go("reply big", "def handle(msg): return 'x' * 2_000_000")
        go("pub big x --reply somewhere")
        assert handle.wait(count=1).answers == [None]
        assert_message(handle.errors[0], snapshot, "max_payload")

    def test_long_answer_is_shortened_only_for_display(self, go):
        go("reply long '{{Random 20000 20000}}'")
        reply = go("req long x")
        assert (len(repr(reply)), len(reply.data)) == (10_001, 20_000)

    @pytest.mark.slow
    def test_slow_program_is_killed(self, lab, tmp_path, alive, snapshot):
        pid_file = tmp_path / "pid"
        program = external_program.Program(shlex.join(["sh", "-c", f"echo $$ > {pid_file}; exec sleep 60"]))
        with raises(CommandError, snapshot, "sh"):
            lab.run_coroutine(program.run("a", b"", limit=2))
        assert not alive(int(pid_file.read_text()))


class TestSubscribe:
    def test_wait_on_an_ended_handle_raises_with_the_reason(self, go, snapshot):
        handle = go("sub a").stop()
        with raises(Timeout, snapshot, 0, 1):
            handle.wait(count=1)

    def test_first_reason_for_ending_is_kept(self, go, lab):
        handle = go("sub a")
        for reason in ("first", "second"):
            lab.run_coroutine(handle.finish(reason))
        assert handle.why == "first"

    def test_wait_returns_when_the_count_is_reached(self, go):
        go.make()
        go.fill_with(1)
        handle = go.later("sub --stream {S} --all --count 1 --wait 60s").result()
        assert handle.ended and mentions(handle.why, 1)

    def test_server_ends_a_limited_subscription(self, go, lab):
        go("sub limited --count 3")
        subscriptions = lab.server("n1").report("subsz", subscriptions=True, test="limited")[
            "subscriptions_list"
        ]
        assert [row["max"] for row in subscriptions if row["subject"] == "limited"] == [3]

    def test_count_applies_to_all_subjects_together(self, go):
        handle = go("sub a b --count 2")
        go("pub a x --count 50")
        assert handle.wait().count == 2

    def test_ignored_patterns(self, go):
        handle = go("sub 'i.>' -I 'i.a.>' -I 'i.*.x' --count 3")
        for subject in ("i.a.b.c", "i.b.x", "i.a", "i.b.y", "i.b.x.z"):
            go(f"pub {subject} x")
        assert list(handle.wait().subjects) == ["i.a", "i.b.y", "i.b.x.z"]

    def test_trace_shows_the_reply_subject(self, go):
        handle = go("sub a --trace")
        go("pub a x --reply answers.here")
        assert mentions(handle.wait(count=1), "answers.here")

    @pytest.mark.slow
    def test_failing_translation_keeps_the_payload(self, go):
        handle = go("sub a --translate no-such-program-here")
        go("pub a x")
        assert handle.wait(count=1)[0].data == b"x"
        assert mentions(handle.errors[0], "no-such-program-here")

    def test_graph_counts_and_ends_with_its_subscription(self, go):
        graph = go("sub a --graph --count 2")
        go("pub a x --count 2")
        assert graph.wait().json()["count"] == 2

    def test_traffic_counts_by_kind(self, go, wait_for):
        traffic = go("traffic 't.>'")
        go("pub t.a x --count 2")
        go("pub t.a x --reply r")
        wait_for(lambda: traffic.json() == {"messages": 2, "requests": 1})
        assert mentions(traffic, f"%natslab stop {traffic.id}")
        assert not mentions(traffic.stop(), "%natslab stop")


class TestTerminal:
    def test_messages_are_printed_once(self, go, lab, terminal):
        handle = go("sub a --count 3 --wait 30s --raw")
        go("pub a 'm{{Count}}' --count 3")
        printed = []
        while lines := lab.run_coroutine(handle.lines()):
            printed += lines
        assert printed == [b"m1", b"m2", b"m3"]

    @pytest.mark.slow
    def test_timeout_is_raised_after_the_last_line(self, go, lab, terminal):
        handle = go("sub a --count 1 --wait 10ms")
        with pytest.raises(Timeout):
            lab.run_coroutine(handle.lines())

    def test_slow_reader_loses_no_message(self, go, lab, terminal, monkeypatch):
        monkeypatch.setattr(job, "MAX_KEPT", 10)
        handle = go("sub a --count 50 --raw")
        go("pub a '{{Count}}' --count 50")
        handle.wait(count=6)
        printed = []
        while lines := lab.run_coroutine(handle.lines()):
            printed += lines
        assert printed == [b"%d" % number for number in range(1, 51)]

    def test_dump_to_standard_output(self, go, lab, terminal):
        handle = go("sub a --dump -")
        go("pub a x")
        (line,) = lab.run_coroutine(handle.lines())
        assert (json.loads(line)["Data"], handle.line_end) == ("eA==", b"\0")

    def test_events_are_printed_as_cloud_events(self, go, lab, terminal):
        handle = go("events --no-srv-advisory --subjects e --cloudevent")
        go("""pub e '{"type": "io.nats.a.b.v1.c"}'""")
        assert json.loads(lab.run_coroutine(handle.lines())[0])["source"] == "urn:nats:a"

    @pytest.mark.slow
    def test_external_subscription_reports_a_lost_connection(
        self, go, lab, terminal, external, wait_for, snapshot
    ):
        handle = go(f"sub a {external}")
        lab.server("n1").restart()
        wait_for(lambda: len(terminal) == 2)
        assert terminal == snapshot
        handle.stop()
        assert len(terminal) == 2


class TestEvents:
    def test_metrics_of_sampled_acks(self, go):
        go.make()
        go.fill_with(1)
        go("con add {S} c --sample 100")
        handle = go("events --no-srv-advisory --js-metric")
        go("con next {S} c")
        assert handle.wait(count=1).events[0]["consumer"] == "c"

    def test_non_event_payloads_are_kept_as_data(self, go, snapshot):
        handle = go("events --no-srv-advisory --subjects e")
        for payload in ("text", "[1]"):
            go(f"pub e {payload}")
        assert handle.wait(count=2).events == [{"data": "text"}, {"data": "[1]"}]
        assert stable(handle) == snapshot

    def test_refused_login_is_an_event(self, go, snapshot):
        handle = go("events --filter 'Authentication Failure' --count 2")
        refusal("rtt --user app --password wrong --as intruder")
        assert_message(sorted(" ".join(row[1:]) for row in handle.wait().table()[1]), snapshot, "intruder")

    def test_count_is_not_exceeded_by_a_burst(self, go):
        handle = go("events --no-srv-advisory --subjects e --count 2")
        go("pub e {} --count 50")
        assert handle.wait().count == 2

    def test_connection_names_its_account(self, go):
        handle = go("events --filter newcomer --count 1")
        go("rtt 1 --as newcomer")
        assert mentions(handle.wait(), "newcomer", "A")

    def test_external_listener_receives_advisories(self, go, lab, external):
        handle = go(f"events --no-srv-advisory --js-advisory --filter stream_action --as ear {external}")
        assert "ear" in [row.get("name") for row in lab.server("n1").report("connz")["connections"]]
        go.make()
        assert handle.wait(count=1).events[0]["stream"] == go.stream

    def test_stopped_listener_leaves_no_subscription(self, go, lab):
        def subscriptions():
            go("events").stop()
            lab.run_coroutine(
                job.sync(lab.run_coroutine(lab.fleet.system_client()))
            )  # the connection on which it listened
            return lab.server("n1").report("varz")["subscriptions"]

        assert subscriptions() == subscriptions()


class TestTrace:
    def test_stream_that_would_store_the_message(self, go, snapshot):
        go.make()
        assert_message(go("trace {s}.a"), snapshot, go.stream)

    def test_interest_stream_without_a_consumer(self, go, snapshot):
        go.make(retention="interest")
        traced = go("trace {s}.a")
        assert traced.stored[0].error
        assert stable(traced) == snapshot

    def test_trace_is_recorded_on_the_tape(self, go, lab):
        before = lab.tape.head
        go("trace traced")
        assert [event.traced for event in new_events(lab, before, Pub) if event.subject == "traced"] == [True]

    def test_connection_is_named_after_its_user(self, go, lab):
        lab.add_user("tracer")
        assert go("trace a --user tracer").hops[0].name == "tracer"


class TestAccountInfo:
    def test_shows_permissions_and_jetstream(self, go, lab, snapshot):
        lab.add_user("clerk", pub_deny=["secret.>"])
        assert_message(go("account info --user clerk"), snapshot, "clerk", "secret.>")

    def test_without_jetstream(self, go, snapshot):
        info = go("account info --js-domain nowhere --trace")
        assert "jetstream" not in info.facts
        assert [line[:3] for line in info.wire] == [">>>", "<<<", ">>>"]
        assert info.sections["JetStream"] == snapshot


class TestService:
    def test_trace_shows_the_answers(self, go):
        go("service serve demo")
        assert mentions(go("service ping demo --trace").wire, "io.nats.micro.v1.ping_response")

    def test_non_service_responders_are_ignored(self, go):
        go("reply $SRV.PING text --queue a")
        go("""reply $SRV.PING '{"name": "x"}' --queue b""")
        with pytest.raises(CommandError):
            go("service ping")
