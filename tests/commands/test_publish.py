"""`nats pub` and `nats trace` on a real server."""

from __future__ import annotations

import base64
import json
import shlex
import time
from typing import Any

import pytest

from natslab.commands.core.trace import _is_complete, parse_hops
from natslab.errors import (
    ClientError,
    CommandError,
    NatslabError,
    NoResponders,
)
from natslab.runtime.lab import Lab
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import Bench
from tests.kit.waiting import TIMEOUT


class TestPublish:
    def test_published_message_arrives_with_headers(self, go: Bench, snapshot) -> None:
        subscriber = go("sub orders.> --as audit")
        result = go("pub orders.new hello -H Region:eu")
        subscriber.wait(count=1)
        assert_message(repr(result), snapshot, 5, "orders.new")
        assert (result.subject, result.count, result.bytes) == ("orders.new", 1, 5)
        message = subscriber.messages[0]
        assert (message.subject, message.data, message.headers) == ("orders.new", b"hello", {"Region": "eu"})
        assert_message(repr(subscriber), snapshot, "orders.>", 1, "orders.new")

    def test_cell_body_is_sent_byte_for_byte(self, go: Bench) -> None:
        subscriber = go("sub body")
        body = "  {\"a\": 'b'}\n\n\t>>> x\n"
        go("%%nats pub body", body)
        go("pub body ''")
        subscriber.wait(count=2)
        assert [m.data for m in subscriber.messages] == [body.encode(), b""]

    def test_templates_expand_unless_disabled(self, go: Bench) -> None:
        subscriber = go("sub t.>")
        go("pub 't.{{Count}}' 'n {{.Count}}' --count 3 -H 'No:{{Count}}'")
        go("pub t.x 'n {{Count}}' --no-templates")
        subscriber.wait(count=4)
        assert [(m.subject, m.text, m.headers) for m in subscriber.messages] == [
            ("t.1", "n 1", {"No": "1"}),
            ("t.2", "n 2", {"No": "2"}),
            ("t.3", "n 3", {"No": "3"}),
            ("t.x", "n {{Count}}", {}),
        ]

    def test_unknown_template_is_sent_with_a_warning(self, go: Bench, snapshot) -> None:
        subscriber = go("sub u")
        result = go("pub u 'n {{Nope}}'")
        subscriber.wait(count=1)
        assert subscriber.messages[0].text == "n {{Nope}}"
        assert_message(repr(result), snapshot)

    def test_send_on_newline_sends_one_message_per_line(self, go: Bench, snapshot) -> None:
        subscriber = go("sub lines")
        result = go("%%nats pub lines --send-on newline", "one\ntwo\n\nthree")
        subscriber.wait(count=3)
        assert [m.text for m in subscriber.messages] == ["one", "two", "three"]
        assert result.count == 3
        with raises(CommandError, snapshot):
            go("pub lines --send-on newline")

    def test_bulk_publish_counts_are_exact(self, go: Bench, snapshot) -> None:
        subscriber = go("sub bulk.>")
        assert_message(repr(go("pub bulk.a x --count 5000")), snapshot, 5000, "bulk.a")
        assert go("pub bulk.b 'n {{Count}}' --count 3000").bytes == sum(len(f"n {i}") for i in range(1, 3001))
        assert go("pub bulk.c 'x' --count 2500 -H a:b").count == 2500
        assert go("pub 'bulk.d.{{Count}}' 'x' --count 2500").count == 2500
        subscriber.wait(TIMEOUT, count=13000)
        assert subscriber.count == 13000
        assert subscriber.messages[-1].subject == "bulk.d.2500"
        assert subscriber.subjects["bulk.b"] == 3000

    @pytest.mark.slow
    def test_sleep_pauses_between_messages(self, go: Bench) -> None:
        begun = time.monotonic()
        go("pub s x --count 3 --sleep 50ms")
        assert time.monotonic() - begun >= 0.1

    @pytest.mark.slow
    def test_jitter_pauses_between_messages(self, go: Bench) -> None:
        begun = time.monotonic()
        go("pub s x --count 41 --jitter 20ms")
        assert time.monotonic() - begun >= 0.2  # half the mean, and over five standard deviations below it

    def test_reply_subject(self, go: Bench) -> None:
        subscriber = go("sub asked")
        go("pub asked x --reply answers.here")
        subscriber.wait(count=1)
        assert subscriber.messages[0].reply == "answers.here"

    def test_as_and_connection_name_set_the_client_name(self, go: Bench, lab: Lab) -> None:
        go("pub who x --as shop")
        go("pub who x --connection-name till")
        assert {"shop", "till"} <= set(lab.hub.clients)

    def test_dry_run_works_right_after_a_burst(self, go: Bench) -> None:
        subscriber = go("sub dry.* --as rushed")
        for _ in range(3):
            go("pub dry.rush x --count 1500 -q")
            assert go("pub dry.run x --dry-run").preview.egress
        assert "dry.run" not in subscriber.subjects

    def test_dry_run_previews_without_delivering(self, go: Bench, snapshot) -> None:
        subscriber = go("sub dry --as listener")
        result = go("pub dry x --dry-run")
        go("pub dry real")
        subscriber.wait(count=1)
        assert [m.text for m in subscriber.messages] == ["real"]
        assert [h.name for h in result.preview.egress] == ["listener"]
        assert_message(repr(result), snapshot)

    def test_jetstream_without_a_stream(self, go: Bench, snapshot) -> None:
        with raises(NoResponders, snapshot, "orders.x"):
            go("pub orders.x hi -J")

    def test_jetstream_publish_reports_acks_and_errors(self, go: Bench, lab: Lab, snapshot) -> None:
        config = json.dumps(
            {"name": "S1", "subjects": ["s1.>"], "storage": "memory", "max_msgs": 2, "discard": "new"}
        )
        go(f"req $JS.API.STREAM.CREATE.S1 {shlex.quote(config)}")
        result = go("pub s1.a hello -J -H Nats-Msg-Id:1")
        assert (result.stream, result.seq, result.duplicate) == ("S1", 1, False)
        assert_message(repr(result), snapshot, 5, "s1.a", "S1", 1)
        again = go("pub s1.a hello -J -H Nats-Msg-Id:1")
        assert again.duplicate
        assert_message(repr(again), snapshot, 1, "S1")
        go("pub s1.a hello -J")
        with pytest.raises(ClientError, match="10077"):
            go("pub s1.a hello -J")
        assert "<<< " in repr(go("pub s1.a hello -J -H Nats-Msg-Id:1 --trace"))
        stored = go("req $JS.API.STREAM.MSG.GET.S1 '{\"seq\": 1}'").value["message"]
        assert b"Trace" not in base64.b64decode(stored["hdrs"])
        go("req $JS.API.STREAM.DELETE.S1 ''")

    def test_non_ack_reply_is_refused(self, go: Bench, snapshot) -> None:
        go("reply fake 'not an ack'")
        with raises(ClientError, snapshot):
            go("pub fake x -J")

    @cases(
        "line, body, facts",
        [
            ("pub a..b x", None, "a..b"),
            ("pub .a x", None, ".a"),
            ("pub a. x", None, "a."),
            ("pub '' x", None),
            ("pub 'a b' x", None, "a b"),
            ("pub a x --reply 'b c'", None, "b c"),
            ("pub a x -H nonsense", None, "nonsense"),
            ("pub a x -H 'a b:c'", None),
            ("pub a x", "y"),
            ("pub a --force-stdin", None),
            (f"pub {'a' * 5000} x", None),
            ("pub a '{{Random 2000000 2000000}}'", None, 1048576),
        ],
    )
    def test_invalid_arguments_are_refused(
        self, go: Bench, line: str, body: str | None, facts, snapshot
    ) -> None:
        with raises(NatslabError, snapshot, *facts):
            go(line, body)
        assert go("pub still.alive x").count == 1

    def test_a_header_line_break_cannot_be_smuggled(self, go: Bench, snapshot) -> None:
        with raises(CommandError, snapshot):
            go("pub a x -H 'a:b\nPUB evil 1'")

    def test_json_with_stripped_quotes_is_reported(self, go: Bench, snapshot) -> None:
        assert_message(repr(go("pub a {order_id:7}")), snapshot, "JSON")
        with pytest.raises(CommandError) as caught:
            go("pub a {order_id: 7}")
        assert_message(caught.value, snapshot, "JSON")
        assert go("pub a '{\"order_id\": 7}'").notes == []

    def test_explain_publishes_nothing(self, go: Bench) -> None:
        subscriber = go("sub ex")
        text = repr(go("pub ex hello --explain"))
        assert "PUB ex 5\n  hello" in text
        text = repr(go("pub ex hello -H a:b --explain"))
        assert "HPUB ex 18 23" in text
        go("pub ex real")
        subscriber.wait(count=1)
        assert [m.text for m in subscriber.messages] == ["real"]

    def test_json_and_quiet(self, go: Bench) -> None:
        assert json.loads(repr(go("pub a hello --json"))) == {"subject": "a", "count": 1, "bytes": 5}
        result = go("pub a hello -q")
        assert result.count == 1
        assert result._ipython_display_() is None


class TestTrace:
    def test_trace_lists_the_receivers(self, go: Bench, snapshot) -> None:
        go("sub 'orders.>' --as audit")
        go("sub orders.new --as packer --queue w")
        result = go("trace orders.new")
        assert sorted((h.name, h.queue) for h in result.egress) == [("audit", ""), ("packer", "w")]
        text = repr(result)
        assert '--C Client "packer" subject:"orders.new" queue:"w"' in text
        assert_message(text, snapshot, 2)
        assert "µs" not in text and "µs" in repr(go("trace orders.new -T"))

    def test_hops_have_a_deterministic_order(self) -> None:
        """Servers report the receivers of a message in any order."""

        def report(server: str, path: str, *steps: dict[str, Any]) -> dict[str, Any]:
            header = {"Nats-Trace-Hop": [path]} if path else {}
            return {
                "server": {"name": server},
                "request": {"header": header},
                "events": [{"type": "in"}, *steps],
            }

        ways = [{"type": "eg", "kind": 1, "name": name} for name in ("n2", "n10")]
        clients = [{"type": "eg", "name": name, "sub": "a.*"} for name in "abc"]
        kept = [{"type": "js", "stream": name} for name in ("A", "B")]
        one = parse_hops(
            [report("n1", "", *ways, *clients, *kept), report("n2", "1"), report("n10", "2", *clients)]
        )
        clients.reverse()
        two = parse_hops(
            [
                report("n10", "1", *clients),
                report("n2", "2"),
                report("n1", "", *kept[::-1], *clients, *ways[::-1]),
            ]
        )
        assert one == two
        assert [h.name for h in one if h.step == "egress"] == [*"abc", "n2", "n10", *"abc"]

    def test_trace_delivers_only_with_the_deliver_flag(self, go: Bench) -> None:
        subscriber = go("sub tr.a")
        go("trace tr.a one")
        go("trace tr.a two --deliver")
        subscriber.wait(count=1)
        assert [m.text for m in subscriber.messages] == ["two"]
        assert not subscriber.messages[0].headers

    def test_trace_without_subscribers(self, go: Bench, snapshot) -> None:
        result = go("trace tr.nobody")
        assert result.egress == []
        assert_message(repr(result), snapshot, "--X")

    def test_trace_works_with_lab_tracing_off(self, go: Bench, lab: Lab) -> None:
        go("sub tr.b --as ear")
        lab.hub.trace = False
        try:
            assert [h.name for h in go("trace tr.b").egress] == ["ear"]
        finally:
            lab.hub.trace = True

    def test_trace_with_explicit_server_and_credentials(self, go: Bench, lab: Lab) -> None:
        go("sub tr.c --as ear")
        user = lab.login["user"]
        port = lab.fleet.servers["n1"].port
        line = f"trace tr.c -s nats://127.0.0.1:{port} --user {user} --password {lab.login['password']}"
        result = go(line)
        assert [h.name for h in result.egress] == ["ear"]


def test_a_trace_is_incomplete_until_the_server_in_the_middle_has_reported():
    def report(path, hops):
        return {"hops": hops, "request": {"header": {"Nats-Trace-Hop": [path]}}}

    first, middle, last = report("", 1), report("1", 1), report("1.1", 0)
    assert not any(map(_is_complete, ([], [first], [last], [first, last], [middle, last])))
    assert _is_complete([last, first, middle])
