"""Parsing of typed input: lists, -1, JSON in flags, and shell operators."""

from __future__ import annotations

import pytest

from natslab.clients.jserrors import explain
from natslab.commands import parse
from tests.kit.refusals import assert_message
from tests.kit.streams import Bench, refusal


def test_lists_allow_spaces_after_commas(go: Bench) -> None:
    made = go("stream add {S} --subjects '{s}.a, {s}.b' --subjects {s}.c,{s}.d --defaults")
    assert made.config.subjects == [go.fill(f"{{s}}.{x}") for x in "abcd"]
    read = go("consumer add {S} W --pull --filter '{s}.a, {s}.b' --defaults")
    assert read.config.filter_subjects == [go.fill("{s}.a"), go.fill("{s}.b")]


@pytest.mark.parametrize(
    ("flag", "field"), [("--heartbeat", "idle_heartbeat"), ("--inactive-threshold", "inactive_threshold")]
)
def test_minus_one_leaves_a_duration_unset(go: Bench, flag: str, field: str) -> None:
    go.make()
    made = go(f"consumer add {{S}} W --target out --ack none {flag}=-1 --defaults")
    assert not made.facts["config"].get(field)


def test_mirror_and_source_accept_a_name_or_json(go: Bench, snapshot) -> None:
    go.make()
    mirror = go("""stream add {S}M --mirror '{"name": "{S}", "opt_start_seq": 3}' --defaults""")
    assert mirror.facts["config"]["mirror"] == {"name": go.stream, "opt_start_seq": 3}
    both = go(
        """stream add {S}B --source '{S}M, {S}' --source '{"name": "X", "filter_subject": "b"}' --dry-run"""
    )
    assert [one["name"] for one in both.json()["request"]["sources"]] == [f"{go.stream}M", go.stream, "X"]
    assert_message(refusal("stream add X --mirror '{}'"), snapshot)


def test_values_copied_from_output_are_accepted(go: Bench) -> None:
    made = go(
        "stream add {S} --subjects {s} --storage Memory --max-age '1 h 30m' --max-bytes '10 MB' --defaults"
    )
    config = made.facts["config"]
    assert (config["storage"], config["max_age"], config["max_bytes"]) == ("memory", 5400 * 10**9, 10 << 20)


def test_json_with_curly_quotes_is_sent_with_a_warning(go: Bench, snapshot) -> None:
    assert_message(repr(go("pub a '{“id”: 1}'")), snapshot)
    assert go("""pub a '{"id": "“1”"}'""").notes == []


@pytest.mark.parametrize(
    "line", ["sub a > out.txt", "sub a >out.txt", "sub a | grep b", "sub a 2>&1", "pub a b > c", "rtt && rtt"]
)
def test_shell_operators_are_rejected(go: Bench, line: str, snapshot) -> None:
    assert_message(refusal(line), snapshot)


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("natslab up --server x", "%nats --server"),
        ("natslab view routing -s x", "%nats -s"),
        ("pub a b —count 3", "--count"),
        ("natslab up –-servers 3", "--servers"),
        ("stream add X --subjects x --max-age 1 h", "10h"),
        ("stream add X --subjects x --max-bytes 10 MB", "10MB"),
    ],
)
def test_hint_suggests_the_intended_syntax(line: str, hint: str) -> None:
    assert hint in refusal(line).hint


def test_script_accepts_prompts_and_continuations(go: Bench) -> None:
    assert len(go("script", "$ nats pub a b\r\n❯ nats pub a \\\r\n  c")) == 2


@pytest.mark.parametrize(
    ("line", "want"),
    [
        ("natslab cut {=a} n2", "natslab cut n1 n2"),
        ("pub 'a.>' {=text} --password={=text}", "nats pub 'a.>' 'two words' --password=****"),
    ],
)
def test_command_line_shows_expanded_variables(line: str, want: str) -> None:
    command = parse(line, names={"a": "n1", "text": "two words"})
    assert command.line == want  # type: ignore[union-attr]


def test_hint_puts_dashes_before_a_flag_like_name(snapshot) -> None:
    """A stream's name may look like a flag."""
    hint = explain(10058, "STREAM.CREATE.-f", {}, "taken")[1]
    assert_message(hint, snapshot, "%js stream edit -- -f")
    hint = explain(10054, "STREAM.CREATE.-f", {}, "too large")[1]
    assert_message(hint, snapshot, "%js stream edit --max-msg-size 1MB -- -f")
