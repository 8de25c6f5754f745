"""Adding and editing streams on a real server."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from natslab.clients.jsapi import JetStreamError
from natslab.commands.jetstream.info import Change, StreamInfo, diff_configs
from natslab.errors import CommandError
from natslab.runtime.lab import Lab
from tests.commands.stored_messages import publish
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import Bench, refusal
from tests.kit.wording import mentions


class TestAdd:
    def test_add_returns_the_stream_info(self, go: Bench, snapshot) -> None:
        created = go("js stream add ORDERS --subjects 'orders.>' --max-age 1h --storage memory --defaults")
        assert isinstance(created, StreamInfo)
        assert_message(repr(created), snapshot, "ORDERS")
        assert (created.name, created.config.subjects, created.config.max_age) == (
            "ORDERS",
            ["orders.>"],
            3600 * 10**9,
        )
        assert (created.config.storage, created.config.allow_direct, created.state.messages) == (
            "memory",
            True,
            0,
        )
        assert (created.config.sealed, created.config.description, created.config.sources) == (False, "", [])
        with raises(AttributeError, snapshot, "messages"):
            _ = created.config.messages
        assert json.loads(json.dumps(created.json()))["config"]["name"] == "ORDERS"

    def test_flags_become_the_configuration(self, go: Bench) -> None:
        created = go(
            "js stream add S --subjects 'a b' --subjects c --retention work --discard new --max-msgs 5 "
            "--max-bytes 1MB "
            "--max-msg-size 10KB --max-msgs-per-subject 2 --discard-per-subject --dupe-window 30s "
            "--max-consumers 3 --compression s2 --description 'so it is' --metadata team:shop --no-ack "
            "--first-sequence 100 --allow-rollup --deny-delete --allow-msg-ttl --allow-batch "
            "--no-allow-direct "
            "--subject-del-markers-ttl 5s --transform-source a --transform-destination x.a "
            "--republish-source b --republish-destination r.b --republish-headers "
            "--limit-consumer-inactive 1m --limit-consumer-max-pending 10"
        )
        config = dict(created.facts["config"])
        config["metadata"] = {k: v for k, v in config["metadata"].items() if not k.startswith("_nats")}
        want = {
            "subjects": ["a", "b", "c"], "retention": "workqueue", "discard": "new", "max_msgs": 5,
            "max_bytes": 1 << 20, "max_msg_size": 10 << 10, "max_msgs_per_subject": 2,
            "discard_new_per_subject": True, "duplicate_window": 30 * 10**9, "max_consumers": 3,
            "compression": "s2", "description": "so it is", "metadata": {"team": "shop"}, "no_ack": True,
            "first_seq": 100, "allow_rollup_hdrs": True, "deny_delete": True, "allow_msg_ttl": True,
            "allow_atomic": True, "allow_direct": False, "subject_delete_marker_ttl": 5 * 10**9,
            "subject_transform": {"src": "a", "dest": "x.a"},
            "republish": {"src": "b", "dest": "r.b", "headers_only": True},
            "consumer_limits": {"inactive_threshold": 60 * 10**9, "max_ack_pending": 10},
        }  # fmt: skip
        assert {k: config.get(k) for k in want} == want

    def test_flags_extend_the_body_unless_in_conflict(self, go: Bench, snapshot) -> None:
        body = "subjects: ['orders.>']\nmax_age: 2h\nmetadata: {a: b}\n"
        created = go("%%js stream add ORDERS --max-msgs 7 --max-age 2h --metadata c:d", body)
        assert (created.config.max_msgs, created.config.max_age) == (7, 7200 * 10**9)
        assert created.facts["config"]["metadata"].items() >= {"a": "b", "c": "d"}.items()
        for verb in ("add NEW", "edit ORDERS"):
            refused = refusal(f"%%js stream {verb} --max-msgs 3", "max_msgs: 5")
            assert_message(refused, snapshot, "max_msgs", 5, 3)
        assert go("js stream ls").names == ["ORDERS"] and go("js stream info ORDERS").config.max_msgs == 7

    def test_quiet_still_shows_warnings(
        self, go: Bench, capsys: pytest.CaptureFixture[str], snapshot
    ) -> None:
        flags = "--max-bytes 100 --max-msg-size 1KB --max-msgs 3 --max-msgs-per-subject 9"
        created = go(f"js stream add S --subjects s {flags} -q")
        assert_message(
            created.notes, snapshot, "max_msg_size", "max_bytes", "max_msgs_per_subject", "max_msgs"
        )
        created._ipython_display_()
        printed = capsys.readouterr().out
        assert len(printed.splitlines()) == 2 and mentions(printed, *created.notes)
        assert not go("js stream edit S --description x").notes
        quiet = go("%%js stream add PLAIN -q", "max_msgs: 9")  # informational notes are not shown
        quiet._ipython_display_()
        assert quiet.notes and not capsys.readouterr().out

    def test_add_may_be_omitted_with_a_body(self, go: Bench) -> None:
        created = go("%%js stream ORDERS", "subjects: ['orders.>']")
        assert created.config.subjects == ["orders.>"]
        assert isinstance(go("%%nats str ORDERS", '{"subjects": ["orders.>", "o"]}'), Change)

    def test_output_file_can_be_used_as_config(self, go: Bench, tmp_path: Path, snapshot) -> None:
        path = tmp_path / "orders.json"
        written = go(f"js stream add ORDERS --subjects 'orders.>' --output {path}")
        assert_message(repr(written), snapshot, path)
        assert go("js stream ls").names == []
        assert go(f"js stream add --config {path}").config.subjects == ["orders.>"]
        assert_message(repr(go(f"js stream add --config {path} --validate")), snapshot)

    def test_repeated_add_changes_nothing(self, go: Bench, snapshot) -> None:
        line = "js stream add ORDERS --subjects 'orders.>' --max-msgs 10 --metadata a:b --max-age 30s"
        go(line)
        again = go(line)
        assert_message(repr(again), snapshot, "ORDERS")
        assert again.diff == {}

    def test_flags_update_an_existing_stream_only_with_force(self, go: Bench) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        error = refusal("js stream add ORDERS --subjects returns")
        assert isinstance(error, JetStreamError) and error.code == 10058
        assert "js stream edit ORDERS" in error.hint
        assert go("js stream info ORDERS").config.subjects == ["orders.>"]
        assert go("js stream add ORDERS --subjects returns -f").diff["subjects"][1] == ["returns"]

    def test_body_updates_the_stream_and_shows_the_diff(self, go: Bench, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>' --max-age 1h --description old")
        changed = go("%%js stream add ORDERS --max-msgs 10", "subjects: ['orders.>', returns]")
        assert_message(repr(changed), snapshot)
        assert changed.diff["max_msgs"] == (-1, 10)
        assert changed.config.max_msgs == 10
        assert go("js stream info ORDERS").config.subjects == ["orders.>", "returns"]

    def test_immutable_field_rejects_the_whole_update(self, go: Bench, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        before = go("js stream info ORDERS").facts["config"]
        error = refusal("%%js stream add ORDERS --storage memory --max-msgs 3", "subjects: ['orders.>']")
        assert isinstance(error, JetStreamError)
        assert_message(error, snapshot, "ORDERS")
        assert mentions(error.what, 10052)
        assert "max_msgs: unlimited -> 3" in error.hint
        assert "storage: file -> memory" in error.hint
        assert go("js stream info ORDERS").facts["config"] == before

    def test_mirrors_and_sources_get_the_usual_defaults(self, go: Bench) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        assert go("js stream add COPY --mirror ORDERS").config.allow_direct
        created = go("js stream add ALL --source ORDERS")
        assert (created.config.allow_direct, created.config.duplicate_window) == (True, 120 * 10**9)
        assert go("js stream add NEW --source ORDERS --max-age 5s").config.duplicate_window == 5 * 10**9

    def test_config_file_gets_no_cli_defaults(self, go: Bench, tmp_path: Path) -> None:
        (tmp_path / "a.yaml").write_text("name: A")
        created = go(f"js stream add --config {tmp_path / 'a.yaml'}")
        assert (created.config.subjects, created.config.allow_direct) == (["A"], False)

    def test_flags_without_subjects_are_refused(self, go: Bench, snapshot) -> None:
        error = refusal("js stream add my_stream --defaults")
        assert_message(error, snapshot)
        assert "--subjects 'my_stream.>'" in error.hint
        created = go("%%js stream add my_stream", "max_msgs: 9")
        assert created.config.subjects == ["my_stream"]
        assert_message(created.notes, snapshot, "my_stream")

    def test_mirror_of_an_unknown_stream_warns(self, go: Bench, snapshot) -> None:
        created = go("js stream add M --mirror NOPE")
        assert_message(created.notes, snapshot, "NOPE")
        assert go("nats js stream ls").names == ["M"]

    def test_dry_run_creates_nothing(self, go: Bench) -> None:
        output = go("js stream add ORDERS --subjects orders.new --dry-run")
        assert "$JS.API.STREAM.CREATE.ORDERS" in repr(output)
        assert output.body["subjects"] == ["orders.new"]
        assert go("js stream ls").names == []

    def test_mirror_and_source_replicate_messages(self, go: Bench, lab: Lab, wait_for: Any) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        go("js stream add COPY --mirror ORDERS")
        created = go("js stream add ALL --source ORDERS")
        assert created.config.subjects == []
        publish(go, "orders.new", "a", "b")
        wait_for(lambda: go("js stream state COPY").messages == 2 and go("js stream state ALL").messages == 2)
        output = go("js stream report")
        assert output.copies == [
            ["ALL", "Source", "", "ORDERS", "", "0", ""],
            ["COPY", "Mirror", "", "ORDERS", "", "0", ""],
        ]
        assert "Replication Report" in repr(output)
        changed = go("js stream edit COPY --no-mirror --subjects c.x")
        assert changed.config.subjects == ["c.x"]
        assert go("js stream state COPY").messages == 2

    @pytest.mark.slow
    @cases(
        "line, body, facts",
        [
            ("js stream add B --subjects orders.eu", None, "ORDERS", "orders.>"),
            ("js stream add B --subjects b --replicas 3", None, 3, "--replicas 1"),
            ("js stream add B.C", None, "B.C"),
            ("js stream add 'B C'", None, "B C"),
            ("js stream add 'B*'", None, "*"),
            ("js stream add ''", None),
            ("js stream add", None, "js stream add ORDERS"),
            ("js stream add B --max-age soon", None, "--max-age", "soon"),
            ("js stream add B --max-bytes big", None, "--max-bytes", "big"),
            ("js stream add B --max-msgs -2", None, "--max-msgs", "-2", "-1"),
            ("js stream add B --subjects 'b..c'", None, "b.c"),
            ("js stream add B --subjects 'b.>.c'", None, "b.>.c"),
            ("js stream add B --subjects b,b", None, "b", 10052),
            ("js stream add B --discard-per-subject", None, "--discard new"),
            ("js stream add B --discard new --discard-per-subject", None, "--max-msgs-per-subject"),
            ("js stream add B --max-age 1s --dupe-window 5s", None),
            ("js stream add B --subjects b --max-age 1ms", None, "100ms", 10052),
            ("js stream add B --mirror ORDERS --source ORDERS", None, "mirror"),
            ("js stream add B --mirror ORDERS --subjects b", None, "mirror", 10034),
            ("js stream add B --transform-source a", None, "--transform-destination"),
            ("js stream add B --republish-headers", None, "--republish-source"),
            ("js stream add B --metadata x", None, "x"),
            ("js stream add B --retention forever", None, "--retention"),
            ("js stream B", "max_mgs: 3", "max_mgs", "max_msgs"),
            ("js stream B", "a: b: c", "YAML", "JSON"),
            ("js stream B", "name: C", "B", "C"),
            ("js stream add B --config x.yaml", "a: b", "--config"),
            ("js stream add B --config no.yaml", None, "no.yaml"),
            ("js stream ad B", "subjects: [b]", "ad"),
            ("js stream add B --max-msgs 99999999999999999999", None, "--max-msgs", "99999999999999999999"),
            ("js stream add B --max-bytes 99999999TB", None, "--max-bytes", "99999999TB"),
            ("js stream B", "max_msgs: 99999999999999999999", "max_msgs"),
            ("js stream purge ORDERS --subject 'a b' -f", None, "a.b"),
            ("js stream ls B", None, "B"),
            ("js stream info B", "x"),
        ],
    )
    def test_invalid_add_arguments_are_refused(
        self, go: Bench, line: str, body: str | None, facts, snapshot
    ) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        error = refusal(line, body)
        assert_message(error, snapshot, *facts)
        assert go("js stream ls --names").names == ["ORDERS"]


def test_storage_error_names_the_reserving_streams(go: Bench, snapshot) -> None:
    go("js stream add BIG --subjects big --max-bytes 1000MB")
    go("js stream add MORE --subjects more --max-bytes 24MB")
    error = refusal("js stream add SMALL --subjects small")
    assert_message(error, snapshot, "SMALL", "BIG", 1000, "MORE", 24, 10047)
    go("js stream edit BIG --max-bytes 10MB")  # as the hint suggests
    assert "js stream edit BIG --max-bytes" in error.hint
    assert go("js stream add SMALL --subjects small").name == "SMALL"


class TestEdit:
    def test_edit_changes_only_the_given_fields(self, go: Bench, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>' --max-age 1h --description x")
        changed = go("js stream edit ORDERS --max-msgs 5 -f")
        assert_message(repr(changed), snapshot, "ORDERS", "max_msgs", 5)
        now = go("js stream info ORDERS").config
        assert (now.max_msgs, now.max_age, now.description) == (5, 3600 * 10**9, "x")
        assert go("js stream edit ORDERS --max-age -1").diff == {"max_age": (3600 * 10**9, -1)}

    def test_edit_reads_the_cell_body(self, go: Bench) -> None:
        go("js stream add ORDERS --subjects 'orders.>' --max-age 1h")
        assert go("%%js stream edit ORDERS", "max_bytes: 1MB").diff == {"max_bytes": (-1, 1 << 20)}
        assert go("js stream info ORDERS").config.max_age == 3600 * 10**9

    @pytest.mark.slow
    @cases(
        "flags, facts",
        [
            ("--max-msgs 3", 5, 8, "max_msgs"),
            ("--max-bytes 100", 100),
            ("--max-msgs-per-subject 2", 4, 8, "max_msgs_per_subject"),
            ("--max-age 100ms --dupe-window 100ms", "100ms", "max_age"),
            ("--max-msgs 7 --max-msgs-per-subject 3", 1, 2, 8),
        ],
    )
    @pytest.mark.parametrize(
        ("verb", "body"), [("edit", None), ("add", "subjects: ['orders.>']")], ids=["edit", "add"]
    )
    def test_edit_that_drops_messages_needs_force(
        self,
        go: Bench,
        wait_for: Callable[..., float],
        verb: str,
        body: str | None,
        flags: str,
        facts,
        snapshot,
    ) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        go("pub orders.a hello --count 4 -J")
        go("pub orders.b hello --count 4 -J")
        before = go("js stream info ORDERS")
        if "age" in flags:
            born = time.monotonic()
            wait_for(lambda: time.monotonic() - born > 0.15)
        refused = refusal(f"js stream {verb} ORDERS {flags}", body)
        assert_message(refused, snapshot, "ORDERS", *facts)
        assert "-f" in refused.hint
        after = go("js stream info ORDERS")
        assert (after.facts["config"], after.state.messages) == (before.facts["config"], 8)
        go(f"js stream {verb} ORDERS {flags} -f", body)
        wait_for(lambda: go("js stream state ORDERS").messages < 8)

    @pytest.mark.parametrize(
        "flags",
        [
            "--max-msgs 8",
            "--max-bytes 1MB",
            "--max-msgs-per-subject 4",
            "--max-age 1h",
            "--max-msgs 2 --discard new",
        ],
    )
    def test_edit_that_drops_nothing_needs_no_force(self, go: Bench, flags: str) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        go("pub orders.a hello --count 4 -J")
        go("pub orders.b hello --count 4 -J")
        assert go(f"js stream edit ORDERS {flags}").diff
        assert go("js stream state ORDERS").messages == 8

    def test_metadata_and_placement_are_replaced(self, go: Bench, tmp_path: Path) -> None:
        """Applies to streams, buckets and object stores."""
        go("js stream add S --subjects s --metadata a:1 --tag ssd")
        go("js kv add B --metadata a:1 --tags ssd")
        go("js object add O --metadata a:1 --tags ssd")
        edits = {"S": "stream edit S --tag", "KV_B": "kv edit B --tags", "OBJ_O": "object edit O --tags"}
        for stream, edit in edits.items():
            go(f"js {edit} '' --metadata b:2 -f")
            config = go(f"js stream info {stream}").facts["config"]
            assert {k: v for k, v in config["metadata"].items() if k[:6] != "_nats."} == {"b": "2"}
            assert "placement" not in config
        copied = go("js stream copy S T --subjects t --metadata c:3").facts["config"]["metadata"]
        assert "b" not in copied and copied["c"] == "3"

    def test_empty_subjects_are_refused(self, go: Bench, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        for line in ("edit ORDERS --subjects ''", "edit ORDERS --subjects ,", "add NEW --subjects ''"):
            assert_message(refusal(f"js stream {line}"), snapshot)
        assert_message(refusal("%%js stream edit ORDERS", "subjects: []"), snapshot)
        assert go("js stream info ORDERS").config.subjects == ["orders.>"]
        assert go("js stream ls").names == ["ORDERS"]

    def test_edit_without_flags_changes_nothing(self, go: Bench, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        assert_message(repr(go("js stream edit ORDERS")), snapshot, "ORDERS")

    def test_dry_run_shows_the_diff_and_changes_nothing(self, go: Bench) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        assert "max_msgs: unlimited -> 5" in repr(go("js stream edit ORDERS --max-msgs 5 --dry-run"))
        assert go("js stream info ORDERS").config.max_msgs == -1

    def test_transform_and_republish_can_be_removed(self, go: Bench) -> None:
        go(
            "js stream add S --subjects s --republish-source s --republish-destination r "
            "--transform-source s --transform-destination t"
        )
        changed = go("js stream edit S --no-republish --no-transform")
        assert sorted(changed.diff) == ["republish", "subject_transform"]

    @cases(
        "line, facts",
        [
            ("js stream edit NOPE --max-msgs 1", "NOPE"),
            "js stream edit ORDERS -i",
            ("js stream edit ORDERS --retention work", "ORDERS", 10052),
            ("js stream edit ORDERS --mirror X --no-mirror", "--mirror", "--no-mirror"),
            ("js stream edit ORDERS --replicas 3", "ORDERS", 10074),
        ],
    )
    def test_invalid_edit_arguments_are_refused(self, go: Bench, line: str, facts, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>'")
        before = go("js stream info ORDERS").facts["config"]
        assert_message(refusal(line), snapshot, *facts)
        assert go("js stream info ORDERS").facts["config"] == before


def test_all_spellings_of_unlimited_compare_equal() -> None:
    from natslab.commands.jetstream.config_schema import STREAM

    assert diff_configs({"max_msgs": -1, "max_age": 0, "metadata": {"_nats.ver": "1"}}, {}, STREAM) == {}
    assert diff_configs({"max_msgs": 5}, {}, STREAM) == {"max_msgs": (5, -1)}


def test_names_outside_ascii(go: Bench) -> None:
    name = "Aufträge_注文"
    go(f"stream add {name} --subjects {{s}} --defaults")
    try:
        go(f"consumer add {name} büro --pull --defaults")
        go("pub {s} x -J")
        go(f"consumer next {name} büro")
        assert go.api(f"CONSUMER.INFO.{name}.büro")["delivered"]["stream_seq"] == 1
    finally:
        go(f"stream rm {name} -f")
    for wrong in ("ä" * 128, "a\N{NO-BREAK SPACE}b", "a\x9bb"):
        with pytest.raises(CommandError):
            go(f"stream add '{wrong}' --subjects {{s}} --defaults")
