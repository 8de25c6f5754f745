"""A lab in operator mode: its servers enforce pushed JWTs, and everything else works as in any lab."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterator
from pathlib import Path

import nats
import pytest

from natslab import Lab
from natslab.errors import CommandError, LabError, NatslabError
from natslab.runtime.session import current_lab, current_session
from natslab.tape.event import Raft
from tests.kit.refusals import refused
from tests.kit.streams import go, refusal

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """The user's data and config folder, which does not exist yet."""
    for variable in ("XDG_DATA_HOME", "XDG_CONFIG_HOME"):
        monkeypatch.setenv(variable, str(tmp_path / "home"))
    monkeypatch.chdir(tmp_path)
    yield tmp_path / "home"
    go("%natslab down")


@pytest.mark.parametrize("servers", [1, 3])
def test_user_can_log_in_from_push_until_revocation(servers: int) -> None:
    go(f"%natslab up --auth jwt --servers {servers}")
    go("auth account add TEAM")
    go("auth user add joe TEAM")
    go("auth user credential joe.creds joe TEAM")
    assert [state for _, state in go("auth account push TEAM").rows] == ["updated"] * servers
    assert not go("auth account query TEAM").notes
    assert go("pub a hi --creds joe.creds").count == 1
    assert "Account: TEAM" in repr(go("account info --creds joe.creds"))
    go("auth user rm joe TEAM --revoke -f")
    go("auth account push TEAM")
    assert refusal("pub a hi --creds joe.creds").reason == "revoked"


def test_an_account_that_was_not_pushed_is_unknown() -> None:
    Lab.up(auth="jwt")
    go("auth account add TEAM")
    assert "push TEAM" in refusal("auth account query TEAM --timeout 1s").hint


def test_signed_jwts_are_removed_with_the_lab(home: Path, snapshot) -> None:
    with Lab.up(auth="jwt") as lab:
        go("auth operator add OTHER")
        go("auth account keys add A sensor")
        go("auth user add joe A --key sensor")
        go("auth operator select OTHER")
        assert refused("auth user rm sys SYS --operator natslab -f", CommandError, "sys") == snapshot
    assert not home.exists()
    assert not lab.fleet.folder.exists()
    refused("auth account ls", CommandError, "auth operator add")


def test_views_and_reports_match_a_plain_lab() -> None:
    lines = (
        "sub new --as ann", "pub old hi", "trace old", "stream add S --subjects s --defaults", "pub s x -J",
        "consumer add S C --pull --defaults", "consumer next S C", "%natslab picture routing",
        "%natslab picture stream", "%natslab picture acks", "server account info LAB",
        "server account purge A -f",
    )  # fmt: skip
    said = []
    for auth in (None, "jwt"):
        with Lab.up(auth=auth, mappings={"old": "new"}) as lab:
            said.append([repr(go(line)) for line in lines])
            assert not re.search(r"[A-Z2-7]{56}", lab.save("tape").read_text())
    assert said[0] == said[1]


def test_nats_py_and_bench_clients_can_log_in() -> None:
    lab = Lab.up(auth="jwt")

    async def users() -> list[str]:
        clients = [await nats.connect(**lab.login), await lab.connect("ann")]
        said = lab.server("n1").report("connz", account="A", auth=True)
        for client in clients:
            await client.close()
        return [one["authorized_user"] for one in said["connections"]]

    assert asyncio.run(users()) == ["app", "app"]
    assert go("bench pub x --msgs 10").facts["counted"] == 10


def test_pushed_account_survives_reload_and_restart() -> None:
    lab = Lab.up(auth="jwt")
    server = lab.server("n1")
    go("auth account mappings add A old new")
    go("auth account push A")
    for change in (server.reload, server.restart):
        change()
        go("rtt --on n1")  # a server loads an account when it is first used
        assert list(server.report("accountz", account="A")["account_detail"]["mappings"]) == ["old"]


def test_a_store_keeps_streams_and_logins() -> None:
    with Lab.up(auth="jwt", store="kept"):
        go("stream add S --subjects s --defaults")
        go("pub s x -J")
        go("auth user add joe A --credential joe.creds")
    refused("%natslab up --store kept", LabError, "--auth jwt")
    with Lab.up(auth="jwt", store="kept"):
        assert go("stream info S --creds joe.creds").state.messages == 1


def test_incompatible_auth_options_are_refused() -> None:
    with Lab.up(store="kept"):
        go("stream add S --subjects s --defaults")
        with pytest.raises(LabError):
            Lab.up(auth="jwt")
        assert current_lab().fleet.operator is None
    assert "password authentication" in refused("%natslab up --auth jwt --store kept", LabError, "kept")
    refused("%natslab leaf hub edge1 --auth jwt", NatslabError, "leafnodes")
    with pytest.raises(LabError, match="jtw"):
        Lab.up(auth="jtw")
    assert current_session().lab is None


def test_raft_traffic_is_decoded_in_operator_mode(wait_for) -> None:
    lab = Lab.up(3, auth="jwt")
    wait_for(lambda: any(isinstance(event, Raft) for event in lab.tape.between(0, lab.tape.head)))
