"""YAML and JSON configurations: what is parsed, what is refused, and whether the server agrees."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Coroutine, Mapping
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from natslab._util.text import format_ns
from natslab.clients.jsapi import Api, JetStreamError
from natslab.commands.common.flags import parse_seconds
from natslab.commands.jetstream import config_schema as schema
from natslab.commands.jetstream.config_schema import (
    CONSUMER,
    KV,
    OBJECT,
    STREAM,
    Choice,
    FieldType,
    ListOf,
    parse_config,
    parse_size,
    read_config_file,
)
from natslab.errors import CommandError
from natslab.runtime.lab import Lab
from tests.kit.refusals import assert_message, cases, raises


@pytest.mark.parametrize(
    ("text", "want"),
    [
        ("subjects: [orders.>]", {"subjects": ["orders.>"]}),
        ("max_age: 1h", {"max_age": 3_600_000_000_000}),
        ("max_age: 1d12h", {"max_age": 129_600_000_000_000}),
        ('{"max_age": 3600000000000}', {"max_age": 3_600_000_000_000}),
        ("max_age: 0", {"max_age": 0}),
        ("max_age: -1", {"max_age": 0}),
        ("max_bytes: 1MB", {"max_bytes": 1 << 20}),
        ("max_bytes: 1048576", {"max_bytes": 1 << 20}),
        ("max_bytes: -1", {"max_bytes": -1}),
        ("retention: work", {"retention": "workqueue"}),
        ("storage: Memory", {"storage": "memory"}),
        ("allow_direct: yes", {"allow_direct": True}),
        ("metadata: {team: shop, size: 3}", {"metadata": {"team": "shop", "size": "3"}}),
        ("mirror: {name: ORDERS}", {"mirror": {"name": "ORDERS"}}),
        (
            "sources:\n- name: A\n  subject_transforms: [{src: 'a.>', dest: 'b.>'}]",
            {"sources": [{"name": "A", "subject_transforms": [{"src": "a.>", "dest": "b.>"}]}]},
        ),
        ("sources: [{name: A, opt_start_time: 2026-01-31T12:00:00Z}]",
         {"sources": [{"name": "A", "opt_start_time": "2026-01-31T12:00:00Z"}]}),
        ("consumer_limits: {inactive_threshold: 5m}",
         {"consumer_limits": {"inactive_threshold": 300_000_000_000}}),
        ("description:", {}),
        ('{\n\t"max_msgs":\t3\n}', {"max_msgs": 3}),
        ("description: 42", {"description": "42"}),
        ("{}", {}),
    ],
)  # fmt: skip
def test_valid_config_is_parsed(text: str, want: dict[str, Any]) -> None:
    assert parse_config(text, STREAM, "stream") == want


@cases(
    "text, facts",
    [
        ("hello", "hello", '["orders.>"]'),
        "",
        "- a",
        ("a: b: c", "YAML", "JSON", 1),
        ("max_msgs: 1\n  x: 2", "YAML", "JSON", 2),
        ('{"max_msgs": 1', "YAML", "JSON"),
        ("subjects:\n- *.new", "YAML", "JSON"),
        ("subjects:\n- >", ">"),
        ("!!python/object/apply:os.getcwd []", "YAML", "JSON"),
        ("max_mesages: 3", "max_mesages", "max_msgs"),
        ("MaxMsgs: 3", "MaxMsgs", "max_msgs"),
        ("max-age: 1h", "max-age", "max_age"),
        ("replicas: 3", "replicas", "num_replicas"),
        ("dupe_window: 1m", "duplicate_window"),
        ("frobnicate: 1", "frobnicate", "allow_atomic"),
        ("placement: {tag: [x]}", "tag", "placement", "tags"),
        ("sources: [{name: A}, {nam: B}]", "nam", "sources[1]", "name"),
        ("max_msgs: 1\nmax_msgs: 2", "max_msgs"),
        ("subjects: orders", "orders", '["orders.>"]'),
        ("subjects: [[a]]", "subjects[0]"),
        ("mirror: ORDERS", "mirror", "ORDERS"),
        ("max_msgs: many", "max_msgs", "many", 100),
        ("max_msgs: 1.5", "max_msgs"),
        ("max_msgs: true", "max_msgs"),
        ("max_age: soon", "max_age", "soon", "1h"),
        ("max_age: 30", 30, "30s"),
        ("max_bytes: 1XB", "max_bytes", "1MB"),
        ("sealed: 1", "sealed"),
        ("retention: forever", "forever", "retention"),
        "storage: off",
        "subjects: &a [*a]",
        "[" * 5000,
    ],
)
def test_invalid_config_is_refused(text: str, facts, snapshot) -> None:
    with pytest.raises(CommandError) as caught:
        parse_config(text, STREAM, "stream")
    assert_message(caught.value, snapshot, *facts)
    assert "\n" not in caught.value.what + caught.value.hint
    assert len(caught.value.what) < 300


def test_yaml_alias_bomb_is_refused(snapshot) -> None:
    bomb = "a: &a [x,x,x,x,x,x,x,x,x]\n" + "".join(
        f"{b}: &{b} [{','.join([f'*{a}'] * 9)}]\n" for a, b in zip("abcdefgh", "bcdefghi", strict=True)
    )
    with raises(CommandError, snapshot):
        parse_config(bomb, STREAM, "stream")


def test_read_file_parses_or_reports_a_bad_file(tmp_path: Path, snapshot) -> None:
    path = tmp_path / "c.json"
    path.write_text('{"subjects": ["a.b"]}')
    assert read_config_file(path, STREAM, "stream") == {"subjects": ["a.b"]}
    with raises(CommandError, snapshot):
        read_config_file(tmp_path / "none", STREAM, "stream")
    path.write_bytes(b"\xff\xfe\x00")
    with raises(CommandError, snapshot):
        read_config_file(path, STREAM, "stream")


@given(st.text(max_size=60))
def test_any_text_is_read_or_refused(text: str) -> None:
    for known in (STREAM, CONSUMER, KV, OBJECT):
        with contextlib.suppress(CommandError):
            assert isinstance(parse_config(text, known, "stream"), dict)


@given(st.integers(min_value=0, max_value=10**17))
def test_duration_format_round_trip(ns: int) -> None:
    back = parse_seconds(format_ns(ns))
    assert back is not None
    assert round(back * 1e9) == pytest.approx(ns, rel=1e-12)


@pytest.mark.parametrize(
    ("text", "want"),
    [("512", 512), ("1K", 1024),
     ("1KB", 1024), ("1kib", 1024), ("2 MB", 2 << 20), ("1G", 1 << 30), ("-1", -1),
     ("1.5MB", None), ("", None), ("MB", None), ("-2", None), ("1PB", None)],
)  # fmt: skip
def test_size_parsing(text: str, want: int | None) -> None:
    assert parse_size(text) == want


def example_value(kind: Any) -> Any:
    """Return a well-formed value for a schema type. The server may still reject it for that field."""
    if isinstance(kind, Mapping):
        return {k: example_value(v) for k, v in kind.items()}
    if isinstance(kind, ListOf):
        return [example_value(kind.item_type)]
    if isinstance(kind, Choice):
        return kind.choices[0]
    assert isinstance(kind, FieldType)
    examples = {
        schema.TEXT.name: "x",
        schema.INT.name: 1,
        schema.BOOL.name: False,
        schema.DURATION.name: 10**9,
        schema.SIZE.name: 1 << 20,
        schema.TIME.name: "2026-01-31T12:00:00Z",
        schema.TEXT_MAP.name: {"a": "b"},
    }
    return examples[kind.name]


def assert_fields_known(lab: Lab, work: Coroutine[Any, Any, None]) -> None:
    """Run the request and assert that it does not fail with 10025 (unknown field). Other errors pass."""
    code = 0
    try:
        lab.run_coroutine(work)
    except JetStreamError as e:
        code = e.code
    assert code != 10025


@pytest.mark.parametrize("field", sorted(STREAM))
def test_the_server_knows_every_field_of_a_stream(lab: Lab, field: str) -> None:
    async def ask() -> None:
        api = Api(await lab.client("you"))
        body = {"subjects": ["t.x"], field: example_value(STREAM[field])} | {"name": "T"}
        await api.call("STREAM.CREATE.T", body)
        await api.call("STREAM.DELETE.T")

    assert_fields_known(lab, ask())


@pytest.mark.parametrize("field", sorted(CONSUMER))
def test_the_server_knows_every_field_of_a_consumer(lab: Lab, field: str) -> None:
    async def ask() -> None:
        api = Api(await lab.client("you"))
        await api.call("STREAM.CREATE.C", {"name": "C", "subjects": ["c.x"]})
        config = {"ack_policy": "explicit", field: example_value(CONSUMER[field])} | {
            "name": "W",
            "durable_name": "W",
        }
        await api.call("CONSUMER.CREATE.C.W", {"stream_name": "C", "config": config})
        await api.call("CONSUMER.DELETE.C.W")

    assert_fields_known(lab, ask())


def test_config_returned_by_the_server_is_parsed(lab: Lab) -> None:
    async def ask() -> dict[str, Any]:
        api = Api(await lab.client("you"))
        body = {
            "name": "J",
            "subjects": ["j.>"],
            "max_age": 10**12,
            "republish": {"src": "j.>", "dest": "r.>"},
        }
        return await api.call("STREAM.CREATE.J", body)

    config = lab.run_coroutine(ask())["config"]
    assert parse_config(json.dumps(config), STREAM, "stream") == config
