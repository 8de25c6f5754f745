"""Consumer commands on a real server: add, edit, inspect, pause, reset and remove."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from natslab._util.subjects import overlaps
from natslab.clients.jsapi import JetStreamError
from natslab.errors import ClientError, CommandError
from natslab.runtime.lab import Lab
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import Bench
from tests.kit.wording import mentions, stable

S = 10**9


@pytest.fixture(autouse=True)
def orders(go: Bench) -> None:
    """The stream of the test."""
    go.make()


class TestAdd:
    def test_flags_and_defaults(self, go: Bench, snapshot) -> None:
        made = go(
            "%js consumer add {S} billing --pull --max-deliver 4 --wait 10s --filter {s}.new --defaults"
        )
        config = go.info("billing")["config"]
        assert (made.config.ack_policy, made.config.max_deliver, made.config.ack_wait) == (
            "explicit",
            4,
            10 * S,
        )
        assert config["durable_name"] == "billing"
        assert config["filter_subject"] == f"{go.subject}.new"
        assert_message(repr(made), snapshot, go.stream)
        assert "Maximum Deliveries: 4" in repr(made)
        assert made.notes == []
        assert made.num_pending == 0

    @pytest.mark.slow
    def test_all_flags_reach_the_server(self, go: Bench) -> None:
        go(
            "con add {S} c --ack all --deliver 3 --description 'a b' --headers-only --max-pending 7 --memory "
            "--max-pull-batch 5 --max-pull-expire 2s --max-pull-bytes 900 --max-waiting 9 --replay original "
            "--sample 50 --inactive-threshold 1h --metadata team:shop --metadata k=v --replicas 1 --pause 1h"
        )
        config = go.info("c")["config"]
        said = {
            "ack_policy": "all", "deliver_policy": "by_start_sequence", "opt_start_seq": 3,
            "description": "a b", "headers_only": True, "max_ack_pending": 7, "mem_storage": True,
            "max_batch": 5,
            "max_expires": 2 * S, "max_bytes": 900, "max_waiting": 9, "replay_policy": "original",
            "sample_freq": "50", "inactive_threshold": 3600 * S, "num_replicas": 1,
        }  # fmt: skip
        assert {k: config[k] for k in said} == said
        assert config["metadata"]["team"] == "shop"
        assert config["metadata"]["k"] == "v"
        assert go.info("c")["paused"] is True

    def test_push_flags_reach_the_server(self, go: Bench) -> None:
        go("con add {S} p --target out.{s} --deliver-group g --heartbeat 5s --flow-control --bps 900")
        config = go.info("p")["config"]
        assert config["deliver_subject"] == f"out.{go.subject}"
        assert (config["deliver_group"], config["idle_heartbeat"], config["flow_control"]) == (
            "g",
            5 * S,
            True,
        )
        assert config["rate_limit_bps"] == 900
        assert "max_waiting" not in config

    @pytest.mark.parametrize(
        ("said", "want"),
        [("all", "all"), ("new", "new"), ("last", "last"), ("subject", "last_per_subject"),
         ("1h", "by_start_time"), ("7", "by_start_sequence"), ("2020-01-01T00:00:00Z", "by_start_time")],
    )  # fmt: skip
    def test_deliver_flag_sets_the_deliver_policy(self, go: Bench, said: str, want: str) -> None:
        assert go(f"con add {{S}} c --deliver {said}").config.deliver_policy == want

    @pytest.mark.slow
    def test_yaml_body_and_flags_combine_unless_in_conflict(self, go: Bench, snapshot) -> None:
        body = "ack_wait: 2s\nfilter_subjects: ['{s}.a', '{s}.b']\nmax_ack_pending: 3\n"
        with raises(CommandError, snapshot, "max_ack_pending", 3, 4):
            go("%%js consumer add {S} two --max-pending 4", body)
        made = go("%%js consumer add {S} two --max-deliver 5", body)
        assert made.config.filter_subjects == [f"{go.subject}.a", f"{go.subject}.b"]
        assert (made.config.ack_wait, made.config.max_ack_pending, made.config.max_deliver) == (2 * S, 3, 5)

    def test_output_file_can_be_used_as_config(self, go: Bench, tmp_path: Path) -> None:
        path = tmp_path / "c.json"
        go(f"con add {{S}} c --max-deliver 3 --output {path}")
        assert json.loads(path.read_text())["max_deliver"] == 3
        with pytest.raises(JetStreamError):
            go("con info {S} c")
        assert go(f"con add {{S}} --config {path}").config.max_deliver == 3

    def test_validate_creates_no_consumer(self, go: Bench, snapshot) -> None:
        assert_message(repr(go("con add {S} c --validate")), snapshot)
        assert go("con ls {S}").names == []

    @pytest.mark.slow
    def test_linear_backoff_replaces_ack_wait(self, go: Bench, snapshot) -> None:
        made = go(
            "con add {S} c --wait 30s --backoff linear --backoff-steps 3 --backoff-min 1s --backoff-max 4s "
            "--max-deliver 4"
        )
        assert made.config.backoff == [S, 2 * S, 3 * S]
        assert made.config.ack_wait == S
        assert len(made.notes) == 1
        assert_message(made.notes[0], snapshot, "ack_wait", "30s", "1s", "backoff")

    def test_backoff_in_the_body_replaces_ack_wait(self, go: Bench) -> None:
        made = go("%%js consumer add {S} c", "ack_wait: 30s\nbackoff: [1s, 5s]\n")
        assert made.config.ack_wait == S
        assert "stored 1s" in made.notes[0]

    def test_ephemeral_consumer_has_no_durable_name(self, go: Bench, snapshot) -> None:
        made = go("con add {S} --ephemeral")
        assert made.name
        assert made.config.durable_name == ""
        assert_message(made.notes, snapshot, "5s", "ephemeral")
        assert go("con add {S} named --ephemeral").name == "named"

    def test_filter_that_matches_nothing_warns(self, go: Bench, snapshot) -> None:
        made = go("con add {S} deaf --filter nothing.here")
        assert_message(made.notes, snapshot, go.stream, "nothing.here", go.subject)

    @pytest.mark.parametrize(
        ("flag", "policy"),
        [("pinned", "pinned_client"), ("overflow", "overflow"), ("prioritized", "prioritized")],
    )
    def test_priority_groups(self, go: Bench, flag: str, policy: str) -> None:
        made = go(f"con add {{S}} c --{flag}-groups a --{flag}-groups b")
        assert (made.config.priority_policy, made.config.priority_groups) == (policy, ["a", "b"])

    @cases(
        "line, facts",
        [
            "con add {S}",
            ("con add {S} 'a b'", "a b"),
            ("con add {S} a.b", "a.b"),
            ("con add {S} c --pull --target x", "--pull"),
            "con add {S} c --deliver-group g",
            ("con add {S} c --deliver sometimes", "--deliver", "sometimes"),
            ("con add {S} c --filter a..b", "a..b"),
            ("con add {S} c --filter 'a b'", "a b"),
            ("con add {S} c --metadata x", "--metadata"),
            ("con add {S} c --pause soon", "--pause", "soon"),
            ("con add {S} c --pinned-groups a --overflow-groups b", "--pinned-groups", "--overflow-groups"),
            ("con add {S} c --config none.json", "none.json"),
            ("con add {S} c --ack some", "--ack"),
        ],
    )
    def test_invalid_arguments_are_refused(self, go: Bench, line: str, facts, snapshot) -> None:
        with pytest.raises(CommandError) as caught:
            go(line)
        assert_message(caught.value, snapshot, *facts)
        assert "\n" not in caught.value.what
        assert go("con ls {S}").names == []

    @pytest.mark.slow
    @cases(
        "body, facts",
        [
            ("ackwait: 2s\n", "ackwait", "ack_wait"),
            ("ack_wait: soon\n", "ack_wait"),
            "- a\n",
            ("a: [\n", "YAML", "JSON"),
            ("name: other\n", "other"),
        ],
    )
    def test_invalid_body_is_refused(self, go: Bench, body: str, facts, snapshot) -> None:
        with pytest.raises(CommandError) as caught:
            go("%%js consumer add {S} c", body)
        assert_message(caught.value, snapshot, *facts)

    @pytest.mark.parametrize(
        ("line", "code"),
        [
            ("con add {S} c --filter {s}.a --filter {s}.>", 10138),
            ("con add {S} c --replicas 3", 10074),
            ("con add {S} c --max-deliver 2 --backoff linear --backoff-steps 3", 10116),
            ("con add {S} c --flow-control", 10089),
            ("con add {S} c --target {s}.loop", 10081),
            ("con add {S} c --pinned-groups 'not a group'", 10162),
            ("con add NOPE c", 10059),
        ],
    )
    def test_server_errors_have_a_code_and_a_hint(self, go: Bench, line: str, code: int) -> None:
        with pytest.raises(JetStreamError) as caught:
            go(line)
        assert caught.value.code == code
        assert caught.value.what.count("\n") == 0
        assert caught.value.hint

    def test_work_queue_refuses_overlapping_consumers(self, lab: Lab) -> None:
        go = Bench(lab)
        go.api(
            "STREAM.CREATE.{S}",
            {"name": go.stream, "subjects": [f"{go.subject}.>"], "retention": "workqueue"},
        )
        go("con add {S} all")
        with pytest.raises(JetStreamError) as caught:
            go("con add {S} second")
        assert caught.value.code == 10099
        go("con rm {S} all -f")
        go("con add {S} a --filter {s}.a.>")
        go("con add {S} b --filter {s}.b")
        with pytest.raises(JetStreamError) as caught:
            go("con add {S} ab --filter {s}.a.b")
        assert caught.value.code == 10100
        assert go.stream in caught.value.what


class TestEdit:
    def test_adding_again_updates_and_shows_the_difference(self, go: Bench, snapshot) -> None:
        go("con add {S} c --max-deliver 4 --backoff linear --backoff-steps 2")
        again = go("con add {S} c --max-deliver 5")
        assert again.diff["max_deliver"] == (4, 5)
        assert again.diff["backoff"][1] is None
        assert_message(repr(again), snapshot, go.stream)
        assert "max_deliver: 4 -> 5" in repr(again)
        assert again.config.max_deliver == 5
        same = go("con add {S} c --max-deliver 5")
        assert same.diff == {}
        assert_message(repr(same), snapshot, go.stream)

    def test_immutable_field_rejects_the_whole_update(self, go: Bench, snapshot) -> None:
        go("con add {S} c --max-deliver 4")
        before = go.info("c")["config"]
        with pytest.raises(JetStreamError) as caught:
            go("con add {S} c --ack all --max-deliver 5")
        assert caught.value.code == 10012
        assert_message(caught.value, snapshot, "ack_policy")
        assert mentions(caught.value.what, "max_deliver", 4, 5)
        assert go.info("c")["config"] == before

    def test_pull_cannot_be_changed_to_push(self, go: Bench, snapshot) -> None:
        go("con add {S} c")
        with raises(JetStreamError, snapshot, "deliver_subject", "out"):
            go("con add {S} c --ack explicit --target out")

    def test_edit_keeps_the_other_fields(self, go: Bench) -> None:
        go("con add {S} c --max-deliver 4 --filter {s}.a --description one --metadata a:1")
        assert go("con edit {S} c --description zero").config.metadata["a"] == "1"
        after = go("con edit {S} c --description two --metadata b:2")
        assert set(after.diff) == {"description", "metadata"}
        config = go.info("c")["config"]
        assert (config["max_deliver"], config["filter_subject"]) == (4, f"{go.subject}.a")
        assert "a" not in config["metadata"]  # --metadata replaces all of the metadata
        assert go("con edit {S} c --max-deliver -1").diff == {"max_deliver": (4, -1)}

    def test_edit_warns_if_the_new_filter_matches_nothing(self, go: Bench, snapshot) -> None:
        go("con add {S} c --filter {s}.a --max-deliver 4")
        after = go("%%js consumer edit {S} c", "filter_subjects: [x.y]\n")
        assert after.config.filter_subject == "x.y" or after.config.filter_subjects == ["x.y"]
        assert after.config.max_deliver == 4
        assert_message(after.notes[0], snapshot, "x.y")

    def test_dry_run_shows_the_diff_and_changes_nothing(self, go: Bench) -> None:
        go("con add {S} c --max-pending 3")
        shown = go("con edit {S} c --max-pending 1 --dry-run")
        assert shown.diff == {"max_ack_pending": (3, 1)}
        assert go.info("c")["config"]["max_ack_pending"] == 3

    def test_an_update_does_not_resume(self, go: Bench) -> None:
        go("con add {S} c")
        go("con pause {S} c 1h")
        go("con add {S} c --max-deliver 3")
        assert go.info("c")["paused"] is True

    def test_copy_keeps_config_and_refuses_a_taken_name(self, go: Bench, snapshot) -> None:
        go("con add {S} c --max-deliver 4 --filter {s}.a")
        made = go("con cp {S} c d --description copy")
        assert (made.config.max_deliver, made.config.description, made.config.durable_name) == (
            4,
            "copy",
            "d",
        )
        with raises(CommandError, snapshot):
            go("con cp {S} c d")

    @pytest.mark.slow
    def test_copy_converts_between_push_and_pull(self, go: Bench) -> None:
        flags = "--deliver-group g --heartbeat 1s --flow-control --bps 9 --metadata a:1"
        go(f"con add {{S}} out --target out {flags}")
        pull = go("con cp {S} out in --pull --metadata b:2").facts["config"]
        assert not pull.keys() & {"deliver_subject", "deliver_group", "idle_heartbeat", "rate_limit_bps"}
        assert "a" not in pull["metadata"]
        go("con add {S} jobs --pull --max-waiting 7 --max-pull-batch 5 --pinned-groups a")
        push = go("con cp {S} jobs out2 --target out2").facts["config"]
        assert not push.keys() & {"max_waiting", "max_batch", "priority_groups"}

    def test_backoff_sets_a_default_max_deliver(self, go: Bench) -> None:
        backoff = "--backoff linear --backoff-steps 3"
        assert go(f"con add {{S}} c {backoff}").config.max_deliver == 4
        assert go(f"con add {{S}} d {backoff} --max-deliver 9").config.max_deliver == 9
        assert go(f"con add {{S}} e {backoff} --max-deliver -1").config.max_deliver == -1

    def test_resume_clears_pause_until(self, go: Bench) -> None:
        go("con add {S} c --pause 1h")
        go("con resume {S} c -f")
        assert "pause_until" not in go.info("c")["config"] and not go.info("c").get("paused")

    def test_rm_needs_force(self, go: Bench, snapshot) -> None:
        go("con add {S} c")
        with raises(CommandError, snapshot, "c") as caught:
            go("con rm {S} c")
        assert mentions(caught.value.hint, go.stream, "-f")
        assert go("con ls {S}").names == ["c"]
        assert_message(repr(go("con rm {S} c -f")), snapshot, go.stream, "c")
        assert go("con ls {S}").names == []

    def test_unknown_name_suggests_the_closest_match(self, go: Bench, snapshot) -> None:
        with pytest.raises(JetStreamError) as caught:
            go("con info {S} billing")
        assert_message(caught.value, snapshot, go.stream)
        go("con add {S} billing")
        verbs = ("info", "rm", "edit", "copy", "pause", "resume", "reset", "next", "unpin", "sub", "state")
        more = {"copy": " new", "pause": " 1s", "rm": " -f", "reset": " -f"}
        for line in (f"con {verb} {{S}} biling{more.get(verb, '')}" for verb in verbs):
            with pytest.raises(JetStreamError) as caught:
                go(line)
            assert caught.value.code == 10014 and mentions(caught.value.hint, "billing"), line
        with pytest.raises(JetStreamError) as caught:
            go(f"con info {go.stream}X billing")
        assert caught.value.code == 10059
        assert_message(caught.value, snapshot)

    def test_the_only_consumer_is_the_default(self, go: Bench, snapshot) -> None:
        go("con add {S} one")
        assert go("con info {S}").name == "one"
        go("con add {S} two")
        with raises(CommandError, snapshot):
            go("con info {S}")


class TestInspect:
    def test_ls_info_state(self, go: Bench, snapshot) -> None:
        go.fill_with(3)
        go("con add {S} b --description two")
        go("con add {S} a")
        go("con next {S} a --no-ack")
        listed = go("con ls {S}")
        assert listed.names == ["a", "b"]
        assert [c.num_pending for c in listed] == [2, 3]
        assert repr(go("con ls {S} --names")) == "a\nb"
        assert repr(go("con ls {S}")).splitlines()[2].split() == [
            "Name", "Description", "Mode", "Ack", "Pending", "Unprocessed",
        ]  # fmt: skip
        info = go("con info {S} a")
        assert (info.delivered.stream_seq, info.num_ack_pending, info.config.name) == (1, 1, "a")
        assert stable(go("con state {S} a")) == snapshot
        assert json.loads(repr(go("con info {S} a --json")))["name"] == "a"

    def test_ls_without_consumers(self, go: Bench, snapshot) -> None:
        assert_message(repr(go("con ls {S}")), snapshot, go.stream)

    def test_report_columns_and_rows(self, go: Bench) -> None:
        go.fill_with(2)
        go("con add {S} pull --wait 5s")
        go("con add {S} push --target x.{s}")
        go("con add {S} pin --pinned-groups g")
        report = go("con report {S}")
        assert report.columns == [
            "Consumer", "Mode", "Ack Policy", "Ack Wait", "Ack Pending", "Redelivered", "Unprocessed",
            "Ack Floor", "API Level", "Cluster",
        ]  # fmt: skip
        assert report.rows == [
            ["pin", "Pull", "Explicit", "30s", "0", "0", "2", "0", "1", ""],
            ["pull", "Pull", "Explicit", "5s", "0", "0", "2", "0", "0", ""],
            ["push", "Push", "None", "", "0", "0", "2", "0", "0", ""],
        ]

    def test_find_filters(self, go: Bench, snapshot) -> None:
        go.fill_with(3)
        go("con add {S} some")
        go("con next {S} some --count 2 --no-ack")
        go("con add {S} push --target x.{s}")
        go("con add {S} pin --pinned-groups g")

        def found(flags: str) -> list[str]:
            names: list[str] = go(f"con find {{S}} {flags}").names
            return names

        assert found("") == ["pin", "push", "some"]
        assert found("--pull") == ["pin", "some"]
        assert found("--push") == ["push"]
        assert found("--bound") == []
        assert found("--ack-pending 1") == ["pin", "push"]
        assert found("--ack-pending 1 --invert") == ["some"]
        assert found("--pending 1") == ["some"]
        assert found("--waiting 0 --replicas 1") == ["pin", "push", "some"]
        assert found("--api-level 1") == ["pin"]
        assert found("--created 1h") == []
        assert found("--idle 1h") == []
        assert found("--pinned") == []
        go("con next {S} pin --group g")
        assert found("--pinned") == ["pin"]
        assert_message(repr(go("con find {S} --bound")), snapshot, go.stream)
        with raises(CommandError, snapshot):
            go("con find {S} --leader '('")
        with raises(CommandError, snapshot, "x"):
            go("con find {S} --expression x")

    def test_cluster_commands_need_a_cluster(self, go: Bench, snapshot) -> None:
        go("con add {S} c")
        for line in ("con cluster step-down {S} c", "con c elect {S} c"):
            with raises(JetStreamError, snapshot, 10010) as caught:
                go(line)
            assert caught.value.code == 10010
        with raises(CommandError, snapshot):
            go("con cluster balance {S}")


class TestPauseResetUnpin:
    @pytest.mark.slow
    def test_pause_and_resume(self, go: Bench, snapshot) -> None:
        go.fill_with(1)
        go("con add {S} c")
        assert_message(repr(go("con pause {S} c 1h")), snapshot, go.stream, "c", "paused", "1h")
        nothing = go("con next {S} c --wait 50ms")
        assert (len(nothing), nothing.status) == (0, 408)
        assert_message(nothing.why, snapshot, 408)
        assert "Paused: true" in repr(go("con info {S} c"))
        assert_message(repr(go("con resume {S} c")), snapshot, go.stream, "c")
        assert_message(repr(go("con resume {S} c")), snapshot, go.stream, "c", "paused")
        assert go("con next {S} c").seqs == [1]

    def test_pause_with_a_past_or_invalid_time(self, go: Bench, snapshot) -> None:
        go("con add {S} c")
        assert_message(repr(go("con pause {S} c '2020-01-01 00:00:00' --force")), snapshot)
        for line in ("con pause {S} c", "con pause {S} c soon"):
            with pytest.raises(CommandError):
                go(line)

    def test_reset_redelivers_from_ack_floor_or_sequence(self, go: Bench, snapshot) -> None:
        go.fill_with(4)
        go("con add {S} c")
        go("con next {S} c --count 2")
        go("con next {S} c --no-ack")
        with raises(CommandError, snapshot, 2, 1):
            go("con reset {S} c")
        after = go("con reset {S} c -f")
        assert after.reset_seq == 3
        assert after.num_ack_pending == 0
        assert go("con next {S} c --no-ack").seqs == [3]
        go("con reset {S} c --sequence 1 -f")
        assert go("con next {S} c --count 4").seqs == [1, 2, 3, 4]
        far = go("con reset {S} c --sequence 100 -f")
        assert_message(far.notes, snapshot, 100)

    @pytest.mark.slow
    def test_unpin_lets_another_client_fetch(self, go: Bench, snapshot) -> None:
        go.fill_with(3)
        go("con add {S} c --pinned-groups jobs --pinned-ttl 1m")
        assert_message(repr(go("con unpin {S} c jobs -f")), snapshot)
        first = go("con next {S} c --group jobs")
        assert first.pin
        other = go("con next {S} c --group jobs --as bob --wait 50ms")
        assert len(other) == 0
        assert_message(other.why, snapshot, 408)
        wrong = go("con next {S} c --group jobs --as bob --wait 50ms --id nobody")
        assert (wrong.status, len(wrong)) == (423, 0)
        assert go(f"con next {{S}} c --group jobs --id {first.pin}").seqs == [2]
        assert_message(repr(go("con unpin {S} c")), snapshot)
        again = go("con next {S} c --group jobs --as bob")
        assert again.seqs == [3]
        assert again.pin != first.pin
        with raises(CommandError, snapshot, "x"):
            go("con unpin {S} c x")
        go("con add {S} plain")
        with raises(CommandError, snapshot):
            go("con unpin {S} plain")
        with raises(ClientError, snapshot):
            go("con next {S} c")
        with raises(ClientError, snapshot, "x"):
            go("con next {S} c --group x")


def test_explain_shows_the_api_request(go: Bench) -> None:
    for line in ("add {S} c", "edit {S} c", "ls {S}", "info {S} c", "state {S} c", "rm {S} c", "reset {S} c",
                 "copy {S} c d", "next {S} c", "sub {S} c", "pause {S} c 1s", "resume {S} c", "unpin {S} c g",
                 "report {S}", "find {S}"):  # fmt: skip
        said = go(f"consumer {line} --explain")
        assert len(said.why) > 40
        assert said.bytes[0].startswith("PUB $JS.API.CONSUMER.")
    assert go("con ls {S}").names == []


@pytest.mark.parametrize(
    ("one", "other", "want"),
    [
        ("a.b", "a.b", True), ("a.b", "a.c", False), ("a.*", "a.b", True), ("a.>", "a", False),
        ("a.>", "a.b.c", True), (">", "x", True), ("*.b", "a.*", True), ("a", "a.b", False),
    ],
)  # fmt: skip
def test_subject_pattern_overlap(one: str, other: str, want: bool) -> None:
    assert overlaps(one, other) is want
    assert overlaps(other, one) is want
