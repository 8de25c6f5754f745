"""`nats account`: reports, backup and restore of the current account."""

from __future__ import annotations

import datetime
import shutil
from pathlib import Path

import pytest
import trustme

from natslab.clients.jsapi import JetStreamError
from natslab.errors import ClientError, CommandError
from natslab.runtime.lab import Lab
from tests.kit.refusals import all_refused, refused
from tests.kit.standalone import Standalone
from tests.kit.streams import Bench, go
from tests.kit.wording import mentions


def test_account_reports_cover_only_the_users_account(lab: Lab, go: Bench) -> None:
    go("pub a b --as sue")
    found = go("account report connections --sort in-msgs")
    assert "sue" in [one["name"] for one in found]
    assert {one["account"] for one in found} == {"A"}
    assert "sue" in repr(go(f"account rep conns -s {lab.url}"))  # without a system user
    (one,) = go("account report statistics")
    assert one["statistics"]["acc"] == "A"


def test_account_backup_and_restore_round_trip(go: Bench, tmp_path: Path, snapshot) -> None:
    go("js stream add {S} --subjects {s}.> --defaults")
    go("js stream add {S}M --subjects {s}m.> --storage memory --defaults")
    go("pub {s}.a x --count 3 -J")
    go("js consumer add {S} c --pull --defaults")
    target = tmp_path / "account"
    refused(f"account backup {target}", CommandError, "-f", "2 streams")
    assert not target.exists()
    made = go(f"account backup {target} -f")
    assert made.names == [go.stream]
    (note,) = made.notes
    assert mentions(note, f"{go.stream}M", "memory")
    assert (made.exit_status, go(f"account backup {tmp_path / 'again'} -f -w").exit_status) == (0, 1)
    refused(f"account backup {target} -f", CommandError, "backup")
    assert refused(f"account restore {target}", CommandError, go.stream) == snapshot
    for name in made.names:
        go(f"js stream rm {name} -f")
    assert go(f"account restore {target}").names == made.names
    assert go("js stream info {S}").state.messages == 3
    assert go("js consumer ls {S}").names == ["c"]


def test_bad_input_is_refused(lab, tmp_path, monkeypatch, snapshot):
    monkeypatch.chdir(tmp_path)
    Path("empty").mkdir()
    table = {
        "restore nowhere": "nowhere",
        "restore empty": "empty",
        "backup out -f": "",
        "report connections --closed-reason (": "--closed-reason",
    }
    assert all_refused(CommandError, table, "account {}") == snapshot
    assert refused("account tls", ClientError, "TLS") == snapshot


@pytest.mark.slow
def test_account_tls_shows_chain_and_warns_of_expiry(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    authority = trustme.CA(organization_name="Test", organization_unit_name="CA")
    tomorrow = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
    issued = authority.issue_cert("127.0.0.1", common_name="n1", not_after=tomorrow)
    authority.cert_pem.write_to_path("ca.pem")
    issued.private_key_and_cert_chain_pem.write_to_path("n1.pem")
    with Standalone(tmp_path, "tls {cert_file: n1.pem, key_file: n1.pem, timeout: 20}") as server:
        command = f"account tls -s tls://{server.address}"
        result = go(f"{command} --tlsca ca.pem")
        own, root = result.chain
        assert own["subject"].endswith("CN=n1") and own["issuer"] == root["subject"] == "O=Test, OU=CA"
        assert own["names"] == ["127.0.0.1"]
        assert own["pem"].startswith("-----BEGIN CERTIFICATE")
        (warning,) = result.notes
        assert mentions(warning, "CN=n1", f"{tomorrow:%Y-%m-%d}")
        assert (result.exit_status, go(f"{command} --tlsca ca.pem --expire-warn 1h").exit_status) == (1, 0)
        refused(command, ClientError, "--tlsca")


def test_restore_continues_past_a_damaged_stream(go: Bench, tmp_path: Path) -> None:
    go.make()
    go(f"account backup {tmp_path} -f")
    go("js stream rm {S} -f")
    shutil.copytree(tmp_path / go.stream, tmp_path / "TWICE")
    (tmp_path / "TORN").mkdir()
    result = go(f"account restore {tmp_path}")
    assert (result.names, result.exit_status) == ([go.stream], 1)
    assert mentions(result.notes, "TORN", "TWICE")
    go("js stream rm {S} -f")
    shutil.rmtree(tmp_path / "TWICE")
    go("js stream add OTHER --subjects {s}.> --defaults")
    refused(f"account restore {tmp_path}", CommandError, "TORN")
    shutil.rmtree(tmp_path / "TORN")
    refused(f"account restore {tmp_path}", JetStreamError, 10065)


def test_blocked_backup_path_fails_backup_and_restore(go: Bench, tmp_path: Path) -> None:
    go.make()
    (tmp_path / go.stream).write_text("in the way")
    result = go(f"account backup {tmp_path} -f")
    assert (result.names, result.exit_status) == ([], 1) and mentions(result.notes, go.stream)
    refused(f"account restore {tmp_path}", CommandError, go.stream)
