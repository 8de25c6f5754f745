"""`nats schema` and `nats cheat`: server replies match their schemas, and cheat sheet commands parse."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from natslab.commands import parse
from natslab.errors import CommandError
from tests.kit.refusals import all_refused, refused
from tests.kit.streams import Bench, refusal
from tests.kit.wording import mentions


@pytest.mark.parametrize(
    ("subject", "type"),
    [
        ("$JS.API.INFO", "account_info_response"),
        ("$JS.API.STREAM.INFO.{S}", "stream_info_response"),
        ("$JS.API.STREAM.LIST", "stream_list_response"),
        ("$JS.API.STREAM.NAMES", "stream_names_response"),
        ("$JS.API.STREAM.INFO.NIX", "stream_info_response"),
        ("$JS.API.CONSUMER.INFO.{S}.c", "consumer_info_response"),
        ("$JS.API.CONSUMER.LIST.{S}", "consumer_list_response"),
        ("$JS.API.STREAM.PURGE.{S}", "stream_purge_response"),
        ("$JS.API.STREAM.DELETE.{S}", "stream_delete_response"),
    ],
)
def test_jetstream_replies_match_their_schemas(go: Bench, subject: str, type: str) -> None:
    go.make()
    go("con add {S} c --filter {s}.a")
    go.fill_with(3)
    said = go(f"schema request '{subject}'")
    assert said.exit_status == 0 and mentions(repr(said), f"io.nats.jetstream.api.v1.{type}")


def test_service_replies_match_their_schemas(go: Bench) -> None:
    handle = go("service serve demo")
    for what in ("PING", "INFO", "STATS"):
        result = go(f"schema request '$SRV.{what}.demo'")
        assert result.exit_status == 0 and f"io.nats.micro.v1.{what.lower()}_response" in repr(result)
    handle.stop()


def test_validate_checks_a_file(tmp_path: Path, go: Bench) -> None:
    file = tmp_path / "orders.json"
    line = f"schema validate io.nats.jetstream.api.v1.stream_create_request '{file}'"
    file.write_text(json.dumps({"name": "ORDERS", "subjects": ["orders.>"], "max_age": 3_600_000_000_000}))
    assert go(line).exit_status == 0
    file.write_text(json.dumps({"subjects": "orders.>", "max_age": "1h"}))
    said = go(line)
    assert said.exit_status == 1
    assert [fault.partition(":")[0] for fault in sorted(said.json())] == ["it", "max_age", "subjects"]
    file.write_text('{"name": ')
    refused(line, CommandError, "orders.json", "JSON")
    refused(line.replace("_request", "_requests"), CommandError, "%nats schema search")


def test_search_and_show(go: Bench) -> None:
    assert go("schema ls 'names_'").facts == [
        "io.nats.jetstream.api.v1.consumer_names_response",
        "io.nats.jetstream.api.v1.stream_names_response",
    ]
    shown = go("schema info io.nats.jetstream.api.v1.pub_ack_response")
    assert json.loads(repr(shown))["properties"]["seq"] == {"type": "integer"}
    assert "$id: io.nats.jetstream.api.v1.pub_ack_response" in repr(
        go(f"schema show {shown.json()['$id']} --yaml")
    )


def test_cheat_sheets_parse_and_can_be_saved(tmp_path: Path, go: Bench) -> None:
    lines = repr(go("cheat kv")).splitlines()
    assert lines[0].startswith("# ")
    assert all(parse(line, python=False) for line in lines if line.startswith("%"))
    assert {"kv", "stream", "service"} <= set(go("cheat --list").facts)
    go(f"cheat --save '{tmp_path}/cheats'")
    assert "\nnats kv put" in (tmp_path / "cheats" / "kv").read_text()
    assert mentions(refusal("cheat pub").what, "pub")


def test_schema_request_flags_and_errors(go: Bench, snapshot) -> None:
    kind = "io.nats.jetstream.api.v1.account_info_response"
    (reply,) = go(f"schema request '$JS.API.INFO' --schema {kind} --show").notes
    assert json.loads(reply)["type"] == kind
    go("reply untyped '{}'")
    table = {
        "request '$JS.API.INFO' --schema other": kind,
        "request untyped": "",
        "search (": "(",
        "info pub_ack": "io.nats.jetstream.api.v1.pub_ack_response",
    }
    assert all_refused(CommandError, table, "schema {}") == snapshot


@pytest.mark.parametrize(
    ("kind", "content", "field"),
    [
        ("stream_create_request", {"name": "S", "retention": "forever"}, "retention"),
        ("stream_create_request", {"name": "S", "metadata": {"a": 1}}, "metadata.a"),
        ("stream_create_request", {"name": "S", "placement": {"cluster": 1}}, "placement.cluster"),
        ("consumer_pause_request", {"pause_until": 5}, "pause_until"),
        ("stream_purge_response", {"success": True}, "it"),
    ],
)
def test_a_wrong_field_is_named(tmp_path: Path, kind: str, content: dict, field: str) -> None:
    (tmp_path / "a.json").write_text(json.dumps(content))
    result = parse(f"schema validate io.nats.jetstream.api.v1.{kind} {tmp_path}/a.json").run()
    assert [fault.partition(":")[0] for fault in result.json()] == [field]
