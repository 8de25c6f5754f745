"""Listing, searching and reading streams on a real server."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from natslab.commands.common.report import text_bar
from natslab.commands.stream.read import Stored
from natslab.commands.stream.report import COLUMNS, consecutive_ranges
from tests.commands.stored_messages import publish
from tests.kit.refusals import assert_message, cases
from tests.kit.streams import Bench, refusal


def test_the_only_stream_is_the_default(go: Bench) -> None:
    """With --all, the streams of buckets count too."""
    go("js kv add CFG")
    assert go("js stream state --all").stream == "KV_CFG"
    go("js stream add ORDERS --subjects orders")
    assert go("js stream state").stream == "ORDERS"
    for line in (
        "js stream state --all",
        "js stream --all state",
        "js consumer ls -a",
        "js stream purge -a -f",
    ):
        assert "KV_CFG" in refusal(line).hint


class TestInspect:
    @pytest.fixture
    def orders(self, go: Bench) -> None:
        go("js stream add ORDERS --subjects 'orders.>' --description 'all of them'")
        publish(go, "orders.eu", "a", "b")
        publish(go, "orders.us", "c")

    @pytest.mark.usefixtures("orders")
    def test_info_result_attributes(self, go: Bench) -> None:
        x = go("js stream info ORDERS")
        assert (x.state.messages, x.state.first_seq, x.state.last_seq) == (3, 1, 3)
        assert x["state"]["messages"] == 3
        assert "config" in dir(x)
        assert repr(go("js stream info")) == repr(x)
        assert repr(x) == repr(go("js stream info ORDERS"))
        assert "created" not in repr(x)
        assert x.created[:2] == "20"
        assert go("js stream info ORDERS --state").messages == 3
        assert go("js stream state ORDERS").last_seq == 3
        assert json.loads(repr(go("js stream info ORDERS --json")))["state"]["messages"] == 3

    @pytest.mark.usefixtures("orders")
    def test_ls(self, go: Bench, snapshot) -> None:
        go("js stream add KV_CFG --subjects '$KV.CFG.>'")
        listed = go("js stream ls")
        assert listed.names == ["ORDERS"]
        assert_message(repr(listed), snapshot, 1, "--all")
        assert listed[0].state.messages == 3
        assert [s.config.name for s in go("js stream ls -a")] == ["KV_CFG", "ORDERS"]
        assert repr(go("js stream ls -n -a")) == "KV_CFG\nORDERS"
        assert go("js stream ls --subject orders.eu").names == ["ORDERS"]
        assert_message(repr(go("js stream ls --subject x")), snapshot, "x")

    @pytest.mark.usefixtures("orders")
    def test_subjects(self, go: Bench, snapshot) -> None:
        assert [(s.name, s.messages) for s in go("js stream subjects ORDERS")] == [
            ("orders.eu", 2),
            ("orders.us", 1),
        ]
        assert go("js stream subjects ORDERS --sort name -R").names == ["orders.us", "orders.eu"]
        assert repr(go("js stream subjects ORDERS orders.us --names")) == "orders.us"
        assert_message(repr(go("js stream subjects ORDERS nope")), snapshot, "nope")

    @pytest.mark.usefixtures("orders")
    def test_report(self, go: Bench) -> None:
        go("js stream add EMPTY --subjects e --storage memory")
        output = go("js stream report")
        assert output.columns == COLUMNS
        assert [row[:2] for row in output.rows] == [["EMPTY", "Memory"], ["ORDERS", "File"]]
        assert output[1].state.messages == 3
        assert go("js stream report --messages").names == ["ORDERS", "EMPTY"]
        assert "Stream Report" in repr(output)

    def test_report_writes_a_graphviz_file(self, go: Bench, tmp_path: Path) -> None:
        go("js stream add A --subjects a")
        go("js stream add B --mirror A")
        go(f"js stream report --dot {tmp_path / 'x.dot'}")
        assert '"A" -> "B" [label="Mirror"];' in (tmp_path / "x.dot").read_text()

    @pytest.mark.usefixtures("orders")
    @pytest.mark.parametrize(
        ("flags", "want"),
        [
            ("--empty", ["EMPTY"]),
            ("--empty --invert", ["ORDERS"]),
            ("--subject orders.new", ["ORDERS"]),
            ("--subject nope", []),
            ("--idle 1h", []),
            ("--created 1h --invert", ["EMPTY", "ORDERS"]),
            ("--consumers 0", ["EMPTY", "ORDERS"]),
            ("--mirrored", []),
            ("--replicas 1", ["EMPTY", "ORDERS"]),
            ("--api-level 0", ["EMPTY", "ORDERS"]),
            ("--api-level 1", []),
            ("", ["EMPTY", "ORDERS"]),
        ],
    )
    def test_find(self, go: Bench, flags: str, want: list[str]) -> None:
        go("js stream add EMPTY --subjects e")
        assert go(f"js stream find {flags}").names == want
        assert go(f"js stream find --names {flags}").names == want

    @pytest.mark.usefixtures("orders")
    def test_view(self, go: Bench, snapshot) -> None:
        go("js stream rmm ORDERS 2 -f")
        seen = go("js stream view ORDERS")
        assert isinstance(seen, Stored)
        assert [(m.seq, m.subject, m.data) for m in seen] == [(1, "orders.eu", b"a"), (3, "orders.us", b"c")]
        assert repr(seen) == "[1] Subject: orders.eu\n\na\n\n[3] Subject: orders.us\n\nc"
        one = go("js stream view ORDERS 1")
        assert len(one) == 1
        assert_message(repr(one), snapshot, "--id", 3)
        assert [m.seq for m in go("js stream view ORDERS --id 2")] == [3]
        assert [m.seq for m in go("js stream view ORDERS --subject orders.us")] == [3]
        assert [m.seq for m in go("js stream view ORDERS --since 1h")] == [1, 3]
        assert repr(go("js stream view ORDERS --raw")) == "a\nc"
        assert_message(repr(go("js stream view ORDERS --id 9")), snapshot, "ORDERS")

    def test_stored_message_is_escaped_for_display(self, go: Bench) -> None:
        go("js stream add S --subjects s")
        go("pub s '<b>\x1b[31mred\x07' -J -H 'X:<i>'")
        got = go("js stream get S 1")
        assert got.data == b"<b>\x1b[31mred\x07"
        assert "\x1b" not in repr(got)
        assert "<b>" not in got._repr_mimebundle_()["text/html"]
        assert got.headers["X"] == "<i>"

    @pytest.mark.usefixtures("orders")
    def test_get(self, go: Bench) -> None:
        got = go("js stream get ORDERS 2")
        assert (got.seq, got.subject, got.data, got.text()) == (
            2,
            "orders.eu",
            b"b",
            "[2] Subject: orders.eu\n\nb",
        )
        assert go("js stream get ORDERS --last-for orders.eu").seq == 2
        assert go("js stream get ORDERS -S 'orders.*'").seq == 3
        assert go("js stream get ORDERS 2 --json").json()["data"] == "b"

    @pytest.mark.usefixtures("orders")
    @cases(
        "line, facts",
        [
            ("js stream get ORDERS 9", 9, 10037, 3),
            ("js stream get ORDERS 1", 1, 10037, 2),
            ("js stream get ORDERS 0", 0),
            ("js stream get ORDERS -S orders.xy", "orders.xy", "js stream subjects"),
            "js stream get ORDERS",
            "js stream get ORDERS 1 -S x",
            ("js stream get ORDERZ 1", "ORDERZ", "ORDERS"),
            ("js stream get ORDERS one", "one"),
            ("js stream view ORDERS --id 1 --since 1h", "--id", "--since"),
            ("js stream view ORDERS --subject 'a..b'", "a..b"),
            ("js stream find --expression x", "x", "config.name"),
            ("js stream cluster step-down ORDERS", "cluster", "%natslab up --servers 3"),
            ("js stream cluster peer-remove ORDERS n2", 10010, "%natslab up --servers 3"),
            ("js stream cluster peer-remove ORDERS", "n1"),
            "js stream cluster balance",
            ("nats server raft step-down", "%natslab up --servers 3"),
            "nats server raft peer-remove n1 -f",
        ],
    )
    def test_invalid_arguments_are_refused(self, go: Bench, line: str, facts, snapshot) -> None:
        go("js stream rmm ORDERS 1 -f")
        error = refusal(line)
        assert_message(error, snapshot, *facts)

    @pytest.mark.usefixtures("orders")
    def test_gaps(self, go: Bench, snapshot) -> None:
        assert_message(repr(go("js stream gaps ORDERS")), snapshot, "ORDERS")
        go("pub orders.x y --count 6 -J")
        for seq in (2, 4, 5, 8):
            go(f"js stream rmm ORDERS {seq} -f")
        assert [(g.first, g.last, g.messages) for g in go("js stream gaps ORDERS")] == [
            (2, 2, 1),
            (4, 5, 2),
            (8, 8, 1),
        ]

    @pytest.mark.usefixtures("orders")
    def test_graph(self, go: Bench) -> None:
        go("js stream edit ORDERS --max-msgs 6")
        output = repr(go("js stream graph ORDERS"))
        assert f"Messages: 3 of 6  {'█' * 15}{'░' * 15}" in output
        assert f"orders.us: {'█' * 15}{'░' * 15} 1" in output

    def test_name_is_optional_only_with_one_stream(self, go: Bench, snapshot) -> None:
        assert_message(refusal("js stream info"), snapshot)
        go("js stream add A --subjects a")
        assert go("js stream info").name == "A"
        go("js stream add B --subjects b")
        assert_message(refusal("js stream info"), snapshot)

    def test_trace_shows_the_api_request(self, go: Bench) -> None:
        go("js stream add A --subjects a")
        output = repr(go("js stream state A --trace"))
        assert ">>> $JS.API.STREAM.INFO.A" in output


@pytest.mark.parametrize(
    ("numbers", "want"), [([], []), ([5], [(5, 5)]), ([3, 1, 2, 7, 9, 8], [(1, 3), (7, 9)])]
)
def test_runs_groups_consecutive_numbers(numbers: list[int], want: list[tuple[int, int]]) -> None:
    assert list(consecutive_ranges(numbers)) == want


def test_bar_is_scaled_and_clamped() -> None:
    assert text_bar(0, 10) == "░" * 30
    assert text_bar(1, 10_000).count("█") == 1
    assert text_bar(20, 10) == "█" * 30
    assert text_bar(1, 0).count("█") == 1


def test_view_match_searches_payloads_and_headers(go: Bench, snapshot) -> None:
    for direct in ("--allow-direct", "--no-allow-direct"):
        go(f"js stream add {{S}} --subjects {{s}}.> --defaults {direct}")
        go("pub {s}.a 'order {{Count}}' --count 30 -J")
        go("pub {s}.b other -H Region:Lima -J")
        assert [m.seq for m in go("js stream view {S} --match 'ORDER 2$|lima'")] == [2, 31]
        found = go("js stream view {S} 3 --match 'order 1' --subject {s}.a")
        assert [m.text for m in found] == ["order 1", "order 10", "order 11"]
        assert_message(repr(found), snapshot, "--id", 12)
        assert_message(repr(go("js stream view {S} --match nothing")), snapshot)
        assert_message(refusal(go.fill("js stream view {S} --match (")), snapshot)
        go("js stream rm {S} -f")


def test_find_holds_matches_stored_subjects(go: Bench) -> None:
    go("js stream add {S} --subjects {s}.> --defaults")
    go("js stream add {S}B --subjects {s}b.> --defaults")
    go("pub {s}.a x -J")
    assert go("js stream find --holds '{s}.*' --names").names == [go.stream]
    assert go("js stream find --holds {s}.b --names").names == []
    assert go("js stream find --holds '*.a' --names").names == [go.stream]
