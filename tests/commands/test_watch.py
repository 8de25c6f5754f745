"""Reports that refresh repeatedly: `server watch`, `top` and `--watch`."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from natslab.errors import CommandError
from natslab.runtime.lab import Lab
from tests.kit.refusals import all_refused
from tests.kit.streams import Bench

Waiting = Callable[..., float]


def test_watch_shows_the_latest_poll(go: Bench, wait_for: Waiting) -> None:
    go.make()
    seen = go("server watch jetstream")
    assert "HA Assets" in repr(seen)
    assert " as :" not in str(seen._repr_mimebundle_())
    before = seen.json()["n1"]["jetstream"]["stats"]["storage"]
    go("pub {s}.a x --count 100")
    wait_for(lambda: seen.json()["n1"]["jetstream"]["stats"]["storage"] > before)
    assert seen.stop().ended


def test_cell_output_is_updated_in_place(
    go: Bench, wait_for: Waiting, monkeypatch: pytest.MonkeyPatch
) -> None:
    shown: list[str] = []

    class Cell:
        def update(self, bundle: dict[str, str], *, raw: bool) -> None:
            shown.append(bundle["text/plain"])

    monkeypatch.setattr("IPython.display.display", lambda bundle, **_: Cell())
    seen = go("server watch servers")
    seen._ipython_display_()
    wait_for(lambda: shown)
    assert f"%natslab stop {seen.id}" in shown[0]
    seen.stop()
    assert "%natslab stop" not in shown[-1]


def test_watch_accounts_servers_and_api_requests(go: Bench, wait_for: Waiting) -> None:
    assert go("server watch accounts --sort sentm -n 1").stop().latest.rows[0][0] in ("A", "SYS", "LAB")
    assert go("server watch servers").stop().latest.rows[0][0] == "n1"
    asked = go("server watch api requests --account '^A$'")
    go.make()
    go("js stream info {S}")
    wait_for(lambda: ("STREAM.INFO", "A", go.stream) in asked.counts)
    wait_for(lambda: go.stream in repr(asked))
    asked.stop()


def test_watch_flag_repeats_a_report(go: Bench) -> None:
    seen = go("server report connections --watch 1")
    go("pub a b --as newcomer")
    seen.wait(30, count=seen.count + 2)
    assert "newcomer" in repr(seen)
    seen.stop()


def test_sub_graph_shows_the_message_rate(go: Bench, wait_for: Waiting) -> None:
    seen = go("sub {s} --graph --count 300")
    go("pub {s} x --count 200")
    wait_for(lambda: f"sub {go.subject}: 200 messages" in repr(seen))
    assert f"{max(seen.json()['seconds'])}  █" in repr(seen)  # the 200 may fall into two seconds
    go("pub {s} x --count 100")
    wait_for(lambda: seen.ended)
    assert sum(seen.json()["seconds"]) == seen.subscription.count == 300


def test_top(go: Bench, lab: Lab, tmp_path: Path) -> None:
    go("pub a b --as sue")
    seen = go("top n1 --max-refresh 1 --sort bytes_from")
    assert seen.ended
    assert "sue" in repr(seen)
    assert "natslab" not in repr(seen)
    written = go(f"top n1 --output {tmp_path / 'top'} --delimiter ,")
    assert (tmp_path / "top").read_text().startswith("HOST,CID,NAME")
    assert written.facts["server"]["server_name"] == "n1"


def test_bad_input_is_refused(lab: Lab, snapshot) -> None:
    table = {
        "top n9": "n9",
        "top n1 --output x --delimiter ,,": "--delimiter",
        "server watch api requests --account (": "--account",
    }
    assert all_refused(CommandError, table) == snapshot


def test_traffic_is_counted_by_kind(go: Bench, wait_for: Waiting) -> None:
    go("reply help ok")
    seen = go("traffic")
    go("pub news x --count 5")
    go("request help me")
    wait_for(lambda: seen.json() == {"messages": 5, "requests": 1, "replies": 1})
    assert seen.stop().ended and seen.subscription.ended


def test_requests_are_filtered_by_account_and_ordered(go: Bench, wait_for: Waiting) -> None:
    go.make()
    others = go("server watch api requests --account '^B$'")
    watching = go("server watch api requests --account '^A$' --reverse")
    for subject in ("STREAM.INFO.{S}", "STREAM.INFO.{S}", "STREAM.PURGE.{S}"):
        go.api(subject)
    wait_for(lambda: [row[0] for row in watching.latest.rows] == ["STREAM.PURGE", "STREAM.INFO"])
    assert not others.counts


def test_top_shows_addresses_and_subscriptions(go: Bench) -> None:
    go("sub news.eu --as reader")
    (row,) = [row for row in go("top n1 --max-refresh 1 --subs").latest.rows if "reader" in row]
    assert row[0].startswith("127.0.0.1:") and row[-1] == "news.eu"
