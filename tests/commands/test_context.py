"""Context commands: contexts are stored in the nats CLI's files and used by commands that name them."""

from __future__ import annotations

import base64
import json
from pathlib import Path
from types import SimpleNamespace

import pytest

from natslab import frontend
from natslab.cli import nats_command
from natslab.commands.common import stored_context
from natslab.errors import ClientError, CommandError
from natslab.runtime.lab import Lab
from tests.kit.refusals import all_refused, refused
from tests.kit.streams import Bench, go
from tests.kit.systems import posix_only
from tests.kit.wording import mentions


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The user's configuration folder, in the nats CLI's layout."""
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    return tmp_path / "nats"


def test_context_is_stored_in_the_cli_format(folder: Path, lab: Lab, go: Bench) -> None:
    go(f"context add shop --server {lab.url} --js-domain hub --description 'the shop' --select")
    path = folder / "context" / "shop.json"
    stored = json.loads(path.read_text())
    assert (stored["url"], stored["jetstream_domain"], stored["description"]) == (lab.url, "hub", "the shop")
    assert path.stat().st_mode & 0o777 == 0o600
    assert (folder / "context.txt").read_text() == "shop"
    assert go("ctx ls").rows == [["shop*", "the shop"]]


def test_cli_context_is_usable_and_keeps_unknown_fields(folder: Path, lab: Lab, go: Bench) -> None:
    (folder / "context").mkdir(parents=True)
    path = folder / "context" / "old.json"
    path.write_text(json.dumps({"description": "", "url": lab.url, "nsc": "nsc://O/A/U", "later": 7}))
    assert go("pub a b --context old").count == 1
    go("context add old --inbox-prefix _JOE")
    assert json.loads(path.read_text())["later"] == 7


def test_secrets_are_not_shown(folder: Path, lab: Lab, go: Bench) -> None:
    go(f"ctx add one --server {lab.url}")
    shown = [
        go("ctx copy one two --user joe --password s3cret"),
        go("ctx info two --json"),
        go("ctx ls --json"),
    ]
    secret = lab.url.split("@")[0].rpartition(":")[2]
    assert not any("s3cret" in repr(one) or secret in repr(one) for one in shown)
    assert shown[1].cli_json()["password"] == "s3cret"
    validated = go("ctx validate --connect")
    assert validated.rows[0] == ["one", "OK"] and mentions(validated.rows[1][1], "Authorization Violation")
    assert validated.exit_status == 1


@pytest.mark.parametrize(
    "url", ["s3cret@host", "ann:s3cret@[::1]:1", "a:1,ann:s3cret@b", "nats://ann:s3cret/x@b"]
)
def test_a_url_is_shown_without_its_credentials(go: Bench, url: str) -> None:
    assert "s3cret" not in repr(go(f"ctx add one --server '{url}'")) + repr(go("ctx ls --json"))


def test_selected_context_applies_only_in_a_terminal(
    lab: Lab, go: Bench, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    go(f"ctx add lab --server {lab.url}")
    go("ctx add away --server nats://127.0.0.1:1 --select")
    go("pub a b")
    go("ctx select lab")
    monkeypatch.setattr("sys.stdin", None)
    assert nats_command.run_words(["pub", "a", "b"]) == 0
    assert mentions(capsys.readouterr().out, "1 byte", "a")
    assert not frontend.streams_output()
    assert go("ctx -").name == "away"
    assert "unselect" not in repr(go("ctx unselect"))


def test_embedded_credentials(folder: Path, tmp_path: Path, lab: Lab, go: Bench, snapshot) -> None:
    creds = tmp_path / "u.creds"
    creds.write_text("text")
    assert "Credentials: embedded" in repr(go(f"ctx add a --creds {creds} --embed"))
    stored = json.loads((folder / "context" / "a.json").read_text())["creds"]
    assert base64.b64decode(stored.partition(",")[2]) == b"text"
    assert refused(f"rtt --context a -s {lab.url.rpartition('@')[2]}", ClientError, "--creds") == snapshot


def test_new_login_replaces_the_stored_one(folder: Path, lab: Lab, go: Bench) -> None:
    login = lab.login
    go("ctx add a --creds nowhere.creds")
    address = lab.url.rpartition("@")[2]
    assert go(f"rtt --context a -s {address} --user {login['user']} --password {login['password']}")
    assert go(f"rtt --context a -s {lab.url}")  # the address has a login
    go("ctx add a --user u --password p")
    go("ctx add a --password q")
    stored = json.loads((folder / "context" / "a.json").read_text())
    assert [stored[k] for k in ("url", "user", "password", "creds")] == [
        "nats://127.0.0.1:4222",
        "u",
        "q",
        "",
    ]


def test_invalid_context_commands_are_refused(folder: Path, snapshot) -> None:
    go("ctx add here")
    (folder / "context" / "torn.json").write_text('{"url": ')
    table = {
        "add b --user u --creds x.creds": "--user --creds",
        "info": "",
        "info nobody": "nobody here",
        "add ../../x": "../../x",
        "info torn": "torn.json",
        "rm here": "here -f",
        "rm nobody -f": "nobody",
        "copy here here": "here",
        "select": "here",
        "-": "",
    }
    assert all_refused(CommandError, table, "ctx {}") == snapshot
    assert go("ctx ls --names").facts == ["here"]


@posix_only
def test_the_clis_own_folder_is_read_by_name_but_never_changed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, lab: Lab, go: Bench
) -> None:
    account = tmp_path / "account"
    monkeypatch.setenv("XDG_CONFIG_HOME", str(account / ".config"))
    go(f"context add shop --server {lab.url} --select")
    before = {path: path.read_bytes() for path in account.rglob("*.*") if path.is_file()}
    monkeypatch.setattr("pwd.getpwuid", lambda _: SimpleNamespace(pw_dir=str(account)))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "other"))
    refused("rtt --context shop", CommandError, "shop")
    monkeypatch.delenv("XDG_CONFIG_HOME")
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    go("rtt --context shop")
    assert not stored_context.selected() and str(account) in " ".join(go("context ls").notes)
    for change in "select shop", "rm shop -f":
        refused(f"context {change}", CommandError, "XDG_CONFIG_HOME")
    go("context add shop --server nats://127.0.0.1:1 --select")
    assert stored_context.load("shop", or_file=True)["url"].endswith(":1")
    assert {path: path.read_bytes() for path in account.rglob("*.*") if path.is_file()} == before
