"""A lab with TLS: all works as in any lab, and each way in which a handshake fails is explained."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from natslab import Lab, labs
from natslab.errors import ClientError
from natslab.tape.event import Raft
from tests.kit.streams import go, refusal


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    yield
    go("%natslab down")


def up(line: str) -> Lab:
    go(f"%natslab {line}")
    return labs.current()


def refused(lab: Lab, **options: object) -> str:
    with pytest.raises(ClientError) as raised:
        lab.do(lab.connect("late", **options))
    return raised.value.what


@pytest.mark.parametrize("flags", ["--tls", "--tls --mutual --tls-first --auth jwt"])
def test_verbs_and_pictures_are_those_of_any_lab(flags: str) -> None:
    lines = (
        "sub a --as ann", "pub a hi", "stream add S --subjects s --defaults", "pub s x -J",
        "%natslab picture routing", "%natslab picture stream", "pub b hi --context natslab",
        "%natslab kill ann", "%natslab restart n1", "pub s y -J",
    )  # fmt: skip
    with up("up"):
        plain = [repr(go(line)) for line in lines]
    with up(f"up {flags}") as lab:
        assert [repr(go(line)) for line in lines] == plain
        go(f"bench pub s --msgs 10 {'' if 'jwt' in flags else '--nats-py'}")
        assert go("stream info S").json()["state"]["messages"] >= 12
        assert [node.up for node in lab.survey.overview.servers] == [True]
        assert {one["tls_version"] for one in lab.server("n1").report("connz")["connections"]} == {"1.3"}
    assert not lab.certificates.ca.exists()


def test_raft_is_still_read_from_the_wires_and_a_new_server_has_tls() -> None:
    lab = up("up --servers 2 --mutual")
    assert lab.add().report("varz")["tls_verify"]
    go("pub a hi --on n3")
    assert any(isinstance(event, Raft) for event in lab.tape.between(0, lab.tape.head))


@pytest.mark.parametrize(
    ("shape", "kinds"), [("leaf hub edge", ["leaf"]), ("super E=2 W=1", ["cluster", "gateway"])]
)
def test_without_wires_servers_speak_mutual_tls(shape: str, kinds: list[str]) -> None:
    lab = up(f"{shape} --tls --no-wires")
    varz = next(iter(lab.servers.values())).report("varz")
    assert all(varz[kind]["tls_required"] and varz[kind]["tls_verify"] for kind in kinds)


@pytest.mark.parametrize(
    ("flags", "why"),
    [
        ("--valid 1d --age 2d", "has expired"),
        ("--starts-in 1h", "is not valid yet"),
        ("--san nats.example.com", "is not valid for '127.0.0.1'"),
        ("--ca other", "is from a CA that this client does not trust"),
    ],
)
def test_a_bad_server_certificate_stops_new_connections_only(flags: str, why: str) -> None:
    lab = up("up --tls")
    go("pub a hi")
    go(f"%natslab cert issue bad {flags}")
    go("%natslab cert rotate bad")
    go("pub a hi")
    assert why in refusal("pub a hi --as new").what
    assert why in refusal("pub a hi --context natslab").what
    assert why in refused(lab)
    go("%natslab cert rotate n1")
    assert int(go("account tls --as new").json()["chain"][0]["serial"], 16) == lab.certificates["n1"].serial


def test_a_bad_client_certificate() -> None:
    lab = up("up --mutual")
    own = lab.certificates
    assert "none was shown" in refusal(f"pub a hi --tlsca {own.ca}").what
    assert "none was shown" in refused(lab, tls=own.context())
    for bad, why in (
        (own.issue("old", valid=60, starts=-3600), "has expired"),
        (own.issue("early", starts=3600), "not valid yet"),
        (own.issue("foreign", ca="other"), "the server does not trust"),
    ):
        assert why in refusal(f"pub a hi --tlscert {bad.cert} --tlskey {bad.key}").what
        assert why in refused(lab, tls=own.context(bad.name))


def test_a_key_that_does_not_match() -> None:
    lab = up("up --tls")
    new, old = lab.certificates.issue("new"), lab.certificates["n1"]
    assert "does not match" in refusal(f"pub a hi --tlscert {new.cert} --tlskey {old.key}").what
    assert "does not match" in refusal("%natslab cert rotate new --key n1").what
    go("%natslab restart n1")
    assert go("account tls").json()["chain"][0]["subject"] == "CN=n1"


def test_bad_input() -> None:
    with up("up"):
        assert "--tls" in refusal("%natslab cert ls").hint
    up("up --tls")
    for words, what in (
        ("issue ../x", "cannot name"),
        ("issue x --ca a/b", "cannot name"),
        ("issue x --san 'é é'", "subject alternative name"),
        ("issue x --valid 0", "cannot be valid"),
        ("rotate x", "no certificate called"),
    ):
        assert what in refusal(f"%natslab cert {words}").what
    assert go("%natslab cert ls").rows == [["n1", "127.0.0.1, localhost", "lab", "valid", "n1"]]
