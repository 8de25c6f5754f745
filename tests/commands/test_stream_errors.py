"""Destructive stream commands, `--explain`, JetStream error codes and server failures."""

from __future__ import annotations

import re
import subprocess
import sys
import threading
from pathlib import Path
from typing import Any

import pytest

from natslab.commands import parse
from natslab.commands.catalogue import load_all
from natslab.commands.common import registry
from natslab.errors import ClientError, CommandError, ServerError
from natslab.explain.catalogue import find_code, list_codes
from natslab.runtime.lab import Lab
from tests.commands.stored_messages import publish
from tests.kit.refusals import assert_message, raises
from tests.kit.streams import Bench, refusal
from tests.kit.wording import mentions


def parse_tree() -> list[tuple[str, Any]]:
    load_all()
    return [(" ".join(path), verb) for path, verb in registry.NATS.walk()]


class TestRemoving:
    def test_destructive_commands_need_force(self, go: Bench, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        publish(go, "orders.new", "a", "b")
        for line in (
            "rm ORDERS",
            "purge ORDERS",
            "purge ORDERS --subject orders.new --keep 1",
            "rmm ORDERS 1",
            "seal ORDERS",
        ):
            error = refusal(f"js stream {line}")
            assert_message(error, snapshot, f"%js stream {line} -f")
        assert go("js stream info ORDERS").state.messages == 2

    def test_purge_by_subject_keep_and_sequence(self, go: Bench, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        publish(go, "orders.a", *"12345")
        publish(go, "orders.b", *"67")
        assert go("js stream purge ORDERS --subject orders.b -f").purged == 2
        kept = go("js stream purge ORDERS --keep 3 -f")
        assert (kept.purged, kept.messages, kept.first_seq) == (2, 3, 3)
        assert go("js stream purge ORDERS --seq 5 -f").messages == 1
        none = go("js stream purge ORDERS --subject nope -f")
        assert none.purged == 0
        assert_message(repr(none), snapshot)
        assert go("js stream purge ORDERS -f").messages == 0
        assert go("js stream state ORDERS").last_seq == 7
        assert_message(refusal("js stream purge ORDERS --seq 1 --keep 1 -f"), snapshot)

    def test_rmm_removes_one_message(self, go: Bench, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        publish(go, "orders.a", *"123")
        assert_message(repr(go("js stream rmm ORDERS 2 -f")), snapshot, 2, "ORDERS")
        assert_message(refusal("js stream rmm ORDERS 2 -f"), snapshot, 2, "ORDERS")
        assert_message(refusal("js stream rmm ORDERS -f"), snapshot)
        assert go("js stream state ORDERS").num_deleted == 1

    def test_rm_removes_the_stream(self, go: Bench, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        assert_message(repr(go("js stream rm ORDERS -f")), snapshot, "ORDERS")
        error = refusal("js stream rm ORDERS -f")
        assert_message(error, snapshot, "ORDERS", 10059)

    def test_dry_run_removes_nothing(self, go: Bench) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        publish(go, "orders.a", "1")
        for verb, subject in (
            ("rm ORDERS", "STREAM.DELETE"),
            ("purge ORDERS --keep 1", "STREAM.PURGE"),
            ("rmm ORDERS 1", "STREAM.MSG.DELETE"),
            ("seal ORDERS", "STREAM.UPDATE"),
        ):
            assert f"$JS.API.{subject}.ORDERS" in repr(go(f"js stream {verb} --dry-run"))
        assert go("js stream state ORDERS").messages == 1
        assert not go("js stream info ORDERS").config.sealed

    def test_copy_and_seal(self, go: Bench, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>' --max-age 1h --metadata a:b")
        publish(go, "orders.a", "1")
        created = go("js stream copy ORDERS COPY --subjects 'c.>' --description 'a copy'")
        assert_message(repr(created), snapshot, "COPY")
        assert (created.config.max_age, created.config.metadata["a"], created.state.messages) == (
            3600 * 10**9,
            "b",
            0,
        )
        assert_message(refusal("js stream copy ORDERS COPY --subjects d"), snapshot)
        assert_message(refusal("js stream copy ORDERS C2"), snapshot, "ORDERS", "orders.>")
        sealed = go("js stream seal COPY -f")
        assert sealed.diff["sealed"] == (False, True)
        assert_message(refusal("js stream purge COPY -f"), snapshot, "sealed")


class TestExplain:
    @pytest.mark.parametrize("path", [p for p, _ in parse_tree() if p.startswith("stream ")])
    def test_every_stream_command_supports_explain(self, path: str) -> None:
        words = {
            "stream add": "A",
            "stream copy": "A B",
            "stream restore": "x",
            "stream backup": "A x",
            "stream seal": "A",
        }
        output = parse(f"{path} {words.get(path, '')} --explain").run()
        assert output.why.endswith(".")
        assert output.bytes and mentions(output, output.bytes[0])

    def test_explain_shows_the_exact_requests(self) -> None:
        output = parse("%%js stream add A --max-msgs 5 --explain", "max_age: 1h").run()
        assert output.bytes == [
            "PUB $JS.API.STREAM.INFO.A _INBOX.… 0",
            "",
            "PUB $JS.API.STREAM.CREATE.A _INBOX.… 76",
            '{"name": "A", "max_age": 3600000000000, "max_msgs": 5, "allow_direct": true}',
        ]
        assert (
            '{"filter": "a.b", "keep": 2}'
            in parse("stream purge A --subject a.b --keep 2 --explain").run().bytes
        )


class TestFull:
    def test_full_and_discarding_new(self, go: Bench) -> None:
        go("js stream add S --subjects s --max-msgs 2 --discard new")
        publish(go, "s", "1", "2")
        error = refusal("pub s 3 -J")
        assert isinstance(error, ClientError)
        assert error.code == 10077
        assert go("js stream state S").messages == 2

    def test_wrong_last_sequence(self, go: Bench) -> None:
        go("js stream add S --subjects s")
        publish(go, "s", "1", "2")
        error = refusal("pub s 3 -J -H Nats-Expected-Last-Sequence:1")
        assert error.code == 10071
        assert go("js stream state S").messages == 2


class TestServerFailures:
    @pytest.mark.slow
    def test_frozen_and_killed_servers_are_reported(self, go: Bench, lab: Lab, snapshot) -> None:
        go("js stream add S --subjects s")
        server = lab.server("n1")
        server.freeze()
        try:
            error = refusal("js stream info S --timeout 300ms")
            assert isinstance(error, ServerError)
            assert_message(error, snapshot, "n1", "frozen")
        finally:
            server.thaw()
        server.kill()
        error = refusal("js stream ls")
        assert isinstance(error, ServerError)
        assert_message(error, snapshot, "n1", "down")
        server.restart()
        assert go("js stream ls").names == ["S"]

    @pytest.mark.slow
    def test_server_killed_during_a_request_is_reported(self, go: Bench, lab: Lab, tmp_path: Path) -> None:
        go("js stream add S --subjects s")
        server = lab.server("n1")
        server.freeze()  # the requests wait until it is killed
        killer = threading.Timer(0.3, server.kill)
        killer.start()
        for line in ("js stream edit S --max-msgs 5", f"js stream backup S {tmp_path / 'b'}"):
            error = refusal(f"{line} --timeout 30s")
            assert isinstance(error, ServerError)
            assert "n1" in error.what
            assert "down" in error.what
        killer.join()
        assert list(tmp_path.iterdir()) == []
        server.restart()
        assert go("js stream info S").config.max_msgs == -1


@pytest.mark.slow
def test_stream_commands_work_in_a_terminal(go: Bench, lab: Lab, snapshot) -> None:
    def natslab(*words: str) -> subprocess.CompletedProcess[str]:
        command = [sys.executable, "-m", "natslab", "nats", "--server", lab.url, *words]
        return subprocess.run(command, capture_output=True, text=True, timeout=60)

    created = natslab("stream", "add", "T", "--subjects", "t.>")
    assert created.returncode == 0 and mentions(created.stdout, "T", "t.>")
    assert natslab("stream", "ls", "-n").stdout == "T\n"
    wrong = natslab("stream", "info", "X")
    assert wrong.returncode != 0
    assert_message(wrong.stderr, snapshot, 10059)
    assert "Traceback" not in wrong.stderr


class TestErrorCodes:
    def test_lookup(self, go: Bench, snapshot) -> None:
        output = go("nats errors lookup 10065")
        assert output.code == 10065
        assert output.means == snapshot
        assert go("natslab explain 10065").facts == output.facts
        assert_message(refusal("natslab explain 1"), snapshot, 1)
        assert "10071" in refusal("errors lookup 100711").hint
        full = go("natslab explain 10077")
        assert_message(full.means, snapshot, "max_msgs", "max_bytes", "max_msgs_per_subject")

    def test_missing_message_error_is_explained(self, go: Bench, snapshot) -> None:
        go("js stream add S --subjects s")
        publish(go, "s", "1", "2")
        error = refusal("js stream rmm S 99 -f")
        assert_message(error, snapshot, 99, 2, 10037)

    def test_explanations_have_no_unfilled_placeholders(self, go: Bench) -> None:
        for code in list_codes():
            assert not re.search(
                r"\{error|the server says|:\s*\.", f"{find_code(code).means} {find_code(code).do}"
            ), code

    def test_list(self, go: Bench, snapshot) -> None:
        found = go("errors ls atomic")
        assert 10174 in [m.code for m in found]
        assert 10059 not in [m.code for m in found]
        assert [m.code for m in go("errors ls stream -R")] == sorted(
            (m.code for m in go("errors ls stream")), reverse=True
        )
        with raises(CommandError, snapshot):
            go("errors ls '('")


@pytest.mark.parametrize(("storage", "limit"), [("file", "1.0 GiB"), ("memory", "256 MiB")])
def test_a_stream_larger_than_the_server_names_the_limit(lab, storage, limit):
    with pytest.raises(ClientError) as caught:
        lab.run(f"stream add HUGE --subjects huge --max-bytes 4GiB --storage {storage} --defaults")
    assert limit in caught.value.what and "delete" not in caught.value.hint


@pytest.mark.slow
def test_the_limit_is_named_while_a_server_is_down():
    with Lab.start(servers=3) as lab:
        lab.server(min(lab.servers.keys() - {lab.leader()})).kill()
        with pytest.raises(ClientError, match=r"1\.0 GiB"):
            lab.run("stream add HUGE --subjects huge --max-bytes 4GiB --defaults")
