"""`nats request` and `nats reply` on a real server."""

from __future__ import annotations

import json
import shlex
import sys
import threading
import time

import pytest

from natslab.commands import parse
from natslab.errors import (
    ClientError,
    CommandError,
    NoResponders,
    Timeout,
)
from tests.commands.programs import UPPER
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import Bench
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions


class TestRequest:
    def test_request_returns_the_reply(self, go: Bench) -> None:
        go("reply help.please 'OK, coming' --count 1")
        result = go("req help.please 'I need help!'")
        assert repr(result) == "OK, coming"
        assert (result.data, len(result), len(result.times)) == (b"OK, coming", 1, 1)

    def test_no_responders_fails_immediately(self, go: Bench, snapshot) -> None:
        for flags in ("", "--replies 3"):
            with raises(NoResponders, snapshot, "no.such.service"):
                go.later(f"request no.such.service test --timeout 60s {flags}").result()

    @pytest.mark.slow
    def test_silent_subscriber_times_out(self, go: Bench, snapshot) -> None:
        go("sub silent")
        begun = time.monotonic()
        with raises(Timeout, snapshot, "0.3"):
            go("req silent x --timeout 300ms")
        assert time.monotonic() - begun >= 0.3
        with raises(Timeout, snapshot, "0.3"):
            go("req silent x --timeout 300ms --replies 0")

    @pytest.mark.slow
    def test_replies_flag_collects_several_replies(self, go: Bench, snapshot) -> None:
        for name in "abc":
            go(f"reply quote 'from {name}' --queue {name}")
        result = go("req quote x --replies 3 --reply-timeout 5s")
        assert sorted(m.text for m in result) == ["from a", "from b", "from c"]
        result = go("req quote x --replies 0 --timeout 2s")
        assert len(result) == 3
        result = go.later("req quote x --replies 5 --reply-timeout 2s --timeout 10m").result(30)
        assert_message(result.notes, snapshot, 3, 5)

    def test_headers_and_raw(self, go: Bench) -> None:
        go("reply hdr yes -H 'Kind:{{Request}}'")
        assert repr(go("req hdr fast")) == "Kind: fast\n\nyes"
        assert repr(go("req hdr fast --raw")) == "yes"
        assert go("req hdr fast").headers == {"Kind": "fast"}

    def test_count_and_templates(self, go: Bench) -> None:
        go("reply n '{{Count}}:{{Request}}'")
        assert repr(go("req n 'q{{Count}}' --count 3")) == "0:q1\n1:q2\n2:q3"
        assert repr(go("%%nats req n --send-on newline", "a\nb")) == "3:a\n4:b"

    @pytest.mark.slow
    def test_wait_for_empty(self, go: Bench, snapshot) -> None:
        requests = go("sub parts")
        waiting = go.later("req parts x --wait-for-empty --timeout 10m")
        inbox = requests.wait(TIMEOUT, count=1).messages[0].reply
        for answer in ("one", "two", "", "late"):
            go(f"pub {inbox} '{answer}'")
        assert [m.text for m in waiting.result(30)] == ["one", "two"]
        go("reply empty --command true")
        with raises(ClientError, snapshot):
            go("req empty x --wait-for-empty --timeout 30s")

    def test_value_parses_a_json_reply(self, go: Bench) -> None:
        go("reply js '{\"a\": [1, 2]}'")
        assert go("req js x").value == {"a": [1, 2]}

    @pytest.mark.slow
    def test_translate(self, go: Bench) -> None:
        go("reply tr2 hello")
        assert repr(go(f"req tr2 x --translate {UPPER}")).strip() == "HELLO"

    def test_json(self, go: Bench) -> None:
        go("reply j hello")
        begun = time.monotonic()
        facts = json.loads(repr(go("req j x --json")))
        assert facts["replies"][0]["data"] == "hello"
        assert 0 < facts["replies"][0]["took"] < time.monotonic() - begun


class TestReply:
    def test_handle_shows_requests_and_replies(self, go: Bench, snapshot) -> None:
        handle = go("reply svc 'hi {{Request}}' --as bob")
        go("req svc one")
        go("req svc two")
        handle.wait(count=2)
        assert_message(repr(handle), snapshot, "NATS-RPLY-22", 2, "#2")
        assert handle.answers == [b"hi one", b"hi two"]

    def test_echo(self, go: Bench) -> None:
        go("reply echo --echo")
        result = go("req echo hello -H A:b")
        assert result.data == b"hello"
        assert result.headers == {"A": "b", "NATS-Reply-Counter": "0"}
        go("reply echo2")  # like the CLI, echoes if no response is given
        assert go("req echo2 x").data == b"x"

    def test_count_ends_the_responder(self, go: Bench) -> None:
        handle = go("reply once yes --count 1")
        go("req once x")
        handle.wait(TIMEOUT)
        with pytest.raises(NoResponders):
            go("req once x")

    @pytest.mark.slow
    def test_command_gets_the_request_without_a_shell(self, go: Bench) -> None:
        go("reply 'weather.>' --command 'echo {{1}} {{Request}} $HOME'")
        assert go("req weather.london 'now; ls'").text().strip() == "london now; ls $HOME"
        script = "import os; print(os.environ['NATS_REQUEST_SUBJECT'], os.environ['NATS_REQUEST_BODY'])"
        go(f"reply env --command {shlex.quote(shlex.join([sys.executable, '-c', script]))}")
        assert go("req env body").text().strip() == "env body"

    @pytest.mark.slow
    def test_the_documented_shell_line(self, go: Bench) -> None:
        line = (
            'reply calc.add --command "sh -c \\"echo \\$NATS_REQUEST_BODY | awk \'{print \\$1 + \\$2}\'\\""'
        )
        go(line)
        assert go('request calc.add "5 3"').text().strip() == "8"

    @pytest.mark.slow
    def test_a_message_cannot_choose_the_program_or_its_options(self, go: Bench, snapshot) -> None:
        with raises(CommandError, snapshot):
            go("reply x.> --command '{{1}} hello'")
        handle = go("reply y.> --command 'echo {{1}}'")
        result = go("req y.--help x --timeout 2s")
        assert "'--help'" in result.headers["Nats-Service-Error"]
        handle.wait(count=1)
        assert len(handle.errors) == 1

    @pytest.mark.slow
    @cases("command, facts", [("false", "false", 1), ("no-such-program-here x", "no-such-program-here")])
    def test_failing_command_sends_a_service_error(self, go: Bench, command: str, facts, snapshot) -> None:
        handle = go(f"reply bad --command '{command}'")
        result = go("req bad x")
        assert mentions(result.headers["Nats-Service-Error"], *facts)
        handle.wait(count=1)
        assert_message(handle.errors[0], snapshot, *facts)

    @pytest.mark.slow
    def test_python_handler_results_and_errors(self, go: Bench, snapshot) -> None:
        body = (
            "import json\n"
            "def shout(t):\n    print('asked', t)\n    return t.upper()\n"
            "def handle(msg):\n"
            "    if msg.text == 'dict':\n        return {'a': 1}\n"
            "    if msg.text == 'none':\n        return None\n"
            "    if msg.text == 'bytes':\n        return bytes([0, 255])\n"
            "    if msg.text == 'set':\n        return {1, 2}\n"
            "    if msg.text == 'fail':\n        raise ValueError('no <b>such</b> thing')\n"
            "    if msg.text == 'exit':\n        raise SystemExit\n"
            "    return shout(msg.text)\n"
        )
        handle = go("%%nats reply py --as python", body)
        assert go("req py hello").data == b"HELLO"
        assert go("req py dict").value == {"a": 1}
        assert go("req py bytes").data == b"\x00\xff"
        with pytest.raises(Timeout):
            go("req py none --timeout 200ms")
        result = go("req py fail")
        assert result.headers["Nats-Service-Error"] == "ValueError: no <b>such</b> thing"
        assert_message(go("req py set").headers["Nats-Service-Error"], snapshot)
        assert "SystemExit" in go("req py exit").headers["Nats-Service-Error"]
        assert go("req py after").data == b"AFTER"
        assert handle.output == ["asked hello", "asked after"]
        assert_message(handle.errors[0], snapshot, "ValueError")
        assert len(handle.errors) == 3
        assert_message(repr(handle), snapshot)

    def test_async_python_handler(self, go: Bench) -> None:
        go(
            "%%nats reply co",
            "import asyncio\nasync def handle(msg):\n    await asyncio.sleep(0.01)\n    return 'later'",
        )
        assert go("req co x").data == b"later"

    def test_slow_handler_does_not_block_other_responders(self, go: Bench) -> None:
        entered, release = threading.Event(), threading.Event()
        body = "def handle(msg):\n    entered.set()\n    return str(release.wait(30))"
        parse("reply slow", body, names={"entered": entered, "release": release}).run()
        go("reply quick yes")
        slow = go.later("req slow x --timeout 60s")
        try:
            assert entered.wait(TIMEOUT)
            assert go("req quick x").data == b"yes"
        finally:
            release.set()
        assert slow.result().data == b"True"

    @cases(
        "line, body, facts",
        [
            ("%%nats reply a", "def handle(:", 1),
            ("%%nats reply a", "x = 1"),
            ("%%nats reply a", "1/0", "ZeroDivisionError"),
            ("%%nats reply a text", "def handle(m): return 1", "argument", "cell body"),
            ("reply a text --echo", None, "argument", "--echo"),
            ("reply a --command ''", None),
            ("reply a..b x", None, "a..b"),
            ("reply a x -H broken", None, "broken"),
        ],
    )
    def test_invalid_arguments_are_refused(
        self, go: Bench, line: str, body: str | None, facts, snapshot
    ) -> None:
        with raises(CommandError, snapshot, *facts):
            go(line, body)

    def test_plain_publish_gets_no_reply(self, go: Bench) -> None:
        handle = go("reply p hi")
        go("pub p x")
        handle.wait(count=1)
        assert handle.answers == [None]
