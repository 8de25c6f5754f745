"""`nats sub` on a real server."""

from __future__ import annotations

import base64
import json
import re
import shlex
import time
from pathlib import Path

import pytest

from natslab.commands.jobs.job import Handle
from natslab.errors import (
    NatslabError,
    ServerError,
    Timeout,
)
from natslab.runtime.lab import Lab
from tests.commands.programs import UPPER
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import Bench
from tests.kit.waiting import TIMEOUT


class TestSubscribe:
    def test_subscription_is_active_when_sub_returns(self, go: Bench) -> None:
        for i in range(20):
            subscriber = go(f"sub live.{i} --count 1")
            go(f"pub live.{i} x")
            subscriber.wait(TIMEOUT)
            assert subscriber.ended

    def test_count_ends_the_subscription_without_blocking(self, go: Bench, lab: Lab) -> None:
        subscriber = go("sub c.> --count 2")
        assert not subscriber.ended and subscriber.id in lab.jobs
        go("pub c.x hi --count 5")
        subscriber.wait(TIMEOUT)
        assert subscriber.count == 2 == len(subscriber) == len(list(subscriber))
        assert subscriber.id not in lab.jobs
        assert subscriber.name not in lab.hub.clients

    def test_queue_group_loses_nothing_when_a_member_ends(self, go: Bench) -> None:
        short, long = go("sub g --queue w --count 3"), go("sub g --queue w")
        go("pub g x --count 50")
        short.wait(TIMEOUT)
        long.wait(TIMEOUT, count=47)
        assert short.count + long.count == 50

    @pytest.mark.slow
    def test_wait_blocks_until_count_or_timeout(self, go: Bench, lab: Lab, wait_for, snapshot) -> None:
        jobs = set(lab.jobs)
        with raises(Timeout, snapshot, 0, 1, "0.2"):
            go("sub w --count 1 --wait 200ms")
        assert set(lab.jobs) == jobs
        waiting = go.later("sub w2 --count 1 --wait 10m")
        wait_for(lambda: go("trace w2").egress)
        go("pub w2 x")
        assert waiting.result(30).count == 1
        begun = time.monotonic()
        subscriber = go("sub w3 --wait 300ms")  # as in the CLI: ends after that long without a message
        assert subscriber.ended and time.monotonic() - begun >= 0.3

    def test_handle_wait_and_stop(self, go: Bench, snapshot) -> None:
        subscriber = go("sub hw")
        with raises(Timeout, snapshot, 0, 2):
            subscriber.wait(0.1, count=2)
        assert subscriber.stop() is subscriber
        assert subscriber.ended
        go("pub hw x")
        assert subscriber.count == 0

    def test_several_subjects_share_a_connection(self, go: Bench, lab: Lab) -> None:
        before = len(lab.hub.clients)
        subscriber = go("sub m.a m.b --count 3")
        assert len(lab.hub.clients) == before + 1
        go("pub m.a 1")
        go("pub m.b 2")
        go("pub m.a 3")
        subscriber.wait(TIMEOUT)
        assert subscriber.subjects == {"m.a": 2, "m.b": 1}

    def test_client_names_are_unique(self, go: Bench) -> None:
        first, second = go("sub n"), go("sub n")
        assert first.name.startswith("sub") and first.name != second.name
        twins = [go("sub n --as twin") for _ in range(2)]
        assert [t.name for t in twins] == ["twin", "twin#2"]

    def test_inbox_subscribes_to_a_new_inbox(self, go: Bench, snapshot) -> None:
        subscriber = go("sub --inbox --as box")
        go(f"pub {subscriber.subject} x")
        subscriber.wait(count=1)
        assert_message(repr(subscriber).splitlines()[0], snapshot, "box")

    def test_ignore_skips_matching_subjects(self, go: Bench) -> None:
        subscriber = go("sub i.> -I i.no.* -I i.bad --count 2")
        for subject in ("i.yes", "i.no.x", "i.bad", "i.yes"):
            go(f"pub {subject} x")
        subscriber.wait(TIMEOUT)
        assert subscriber.subjects == {"i.yes": 2}

    def test_sub_output_format_flags(self, go: Bench) -> None:
        flags = ["--raw", "--headers-only", "--subjects-only", "--timestamp", "--delta-time"]
        handles = {f: go(f"sub v {f}") for f in flags}
        go("pub v hello -H A:b")
        for handle in handles.values():
            handle.wait(count=1)
        text = {f: repr(h) for f, h in handles.items()}
        assert text["--raw"] == "hello"
        assert "hello" not in text["--headers-only"] and "A: b" in text["--headers-only"]
        assert "hello" not in text["--subjects-only"] and "A: b" not in text["--subjects-only"]
        assert "hello" in text["--timestamp"] and re.search(r"\d\d:\d\d:\d\d v ", text["--timestamp"])
        assert "s v" in text["--delta-time"]

    def test_report_subjects_and_subscriptions(self, go: Bench) -> None:
        subjects, patterns = go("sub r.> --report-subjects"), go("sub 'r.*' --report-subscriptions")
        go("pub r.a xx --count 3")
        go("pub r.b x")
        for handle in (subjects, patterns):
            handle.wait(count=4)
        assert subjects.table()[1] == [["r.a", "3", "6"], ["r.b", "1", "1"]]
        assert patterns.table()[1] == [["r.*", "4", "7"]]

    @pytest.mark.slow
    @pytest.mark.parametrize("translate", [False, True])  # then the reply arrives while the program runs
    def test_match_replies(self, go: Bench, wait_for, translate) -> None:
        subscriber = go("sub match.> --match-replies" + (" --translate cat" if translate else ""))
        go("reply match.q 'the answer'")
        go("req match.q 'the question'")
        subscriber.wait(count=1)
        wait_for(lambda: subscriber.replies)
        assert "the question → the answer" in repr(subscriber)

    def test_match_replies_keeps_only_the_newest_unmatched_replies(self, go: Bench, wait_for) -> None:
        subscriber = go("sub unmatched.> --match-replies --translate cat")
        go("pub '_INBOX.unmatched.{{Count}}' x --count 1200")
        wait_for(lambda: "_INBOX.unmatched.1200" in subscriber._early_replies)
        assert len(subscriber._early_replies) == 1000
        assert "_INBOX.unmatched.200" not in subscriber._early_replies

    def test_full_wildcard_subscription_warns(self, go: Bench, snapshot) -> None:
        assert go("sub '>'").notes == snapshot
        assert go("sub 'orders.>'").notes == []

    def test_dump_writes_messages_to_files(self, go: Bench, tmp_path: Path) -> None:
        subscriber = go(f"sub d --dump {tmp_path / 'out'}")
        go("pub d 'a\nb' -H K:v")
        subscriber.wait(count=1)
        facts = json.loads((tmp_path / "out" / "1.json").read_text())
        assert facts["Subject"] == "d" and facts["Header"] == {"K": ["v"]}
        assert base64.b64decode(facts["Data"]) == b"a\nb"

    @pytest.mark.slow
    def test_translate(self, go: Bench) -> None:
        subscriber = go(f"sub tr --translate {UPPER}")
        go("pub tr hello")
        subscriber.wait(TIMEOUT, count=1)
        assert subscriber.messages[0].text.strip() == "HELLO"

    @cases(
        "line, facts",
        [
            "sub",
            ("sub '>.x'", ">.x"),
            ("sub a..b", "a..b"),
            ("sub 'a b'", "a b"),
            ("sub a --inbox", "--inbox"),
            ("sub a --stream S", "S"),
            "sub a --all",
            ("sub a --queue 'x y'", "x y"),
            "sub a -t -d",
            "sub a --dump -",
            ("sub _NATSLAB.x", "_NATSLAB.x"),
        ],
    )
    def test_invalid_arguments_are_refused(self, go: Bench, lab: Lab, line: str, facts, snapshot) -> None:
        before = set(lab.hub.clients)
        with raises(NatslabError, snapshot, *facts):
            go(line)
        assert set(lab.hub.clients) == before
        assert not lab.jobs

    def test_untrusted_message_text_is_escaped(self, go: Bench) -> None:
        subscriber = go("sub html.>")
        evil = "<script>alert(1)</script>\x1b[31m\x00 & \"'"
        go(f"pub 'html.<b>x</b>' {shlex.quote(evil)} -H 'X:<i>'")
        subscriber.wait(count=1)
        bundle = subscriber._repr_mimebundle_()
        assert "<script" not in bundle["text/html"] and "<b>" not in bundle["text/html"]
        assert "<i>" not in bundle["text/html"]
        assert "\x1b" not in bundle["text/plain"] and "\x00" not in bundle["text/plain"]
        assert "&lt;script&gt;" in bundle["text/html"]

    @pytest.mark.slow
    def test_subscription_survives_a_server_restart(self, go: Bench, lab: Lab, snapshot) -> None:
        subscriber = go("sub back --as survivor")
        go("natslab kill n1")
        with raises(ServerError, snapshot, "n1", "down"):
            go("pub back x")
        go("natslab restart n1")
        go("pub back x")
        subscriber.wait(TIMEOUT, count=1)

    def test_output_shows_only_the_latest_rows(self, go: Bench, snapshot) -> None:
        subscriber = go("sub rows")
        go("pub rows 'n {{Count}}' --count 50")
        subscriber.wait(count=50)
        lines = repr(subscriber).splitlines()
        assert_message(lines[1], snapshot, 30)
        assert lines[2].startswith("#31  rows  n 31")
        assert len(lines) == 22


def test_handles_are_results(go: Bench) -> None:
    handle = go("sub final")
    assert isinstance(handle, Handle)
    assert json.loads(repr(go("sub final --json")))["messages"] == []
    assert bool(handle)
