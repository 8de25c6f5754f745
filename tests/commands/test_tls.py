"""A lab with TLS: everything works as in any lab, and each kind of handshake failure is explained."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Iterator
from pathlib import Path

import pytest
from cryptography import x509

from natslab import Lab
from natslab.errors import ClientError, LabError, ServerError
from natslab.runtime.session import current_lab
from natslab.tape.event import Raft, Snap
from tests.kit.agreeing import agree
from tests.kit.external_nats import until
from tests.kit.refusals import all_refused
from tests.kit.streams import go, refusal
from tests.kit.wording import mentions, stable

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    yield
    go("%natslab down")


def up(line: str) -> Lab:
    go(f"%natslab {line}")
    return current_lab()


def refused(lab: Lab, **options: object) -> ClientError:
    with pytest.raises(ClientError) as raised:
        lab.run_coroutine(lab.connect("late", **options))
    return raised.value


def cause(*errors: ClientError) -> str:
    """Return the cause and hint that these handshake errors share, asserting that there is only one."""
    assert all(mentions(error.what, "TLS") for error in errors)
    (text,) = {f"{error.what.rpartition(': ')[2]}\n{error.hint}" for error in errors}
    return text


@pytest.mark.parametrize(
    "flags", ["--tls --auth users", "--mutual --auth nkeys", "--tls --mutual --tls-first --auth jwt"]
)
def test_commands_and_views_match_a_plain_lab(flags: str) -> None:
    lines = (
        "sub a --as ann", "pub a hi", "stream add S --subjects s --defaults", "pub s x -J",
        "%natslab picture routing", "%natslab picture stream", "pub b hi --context natslab",
        "%natslab kill ann", "%natslab restart n1", "pub s y -J",
    )  # fmt: skip
    with up("up"):
        plain = [repr(go(line)) for line in lines]
    with up(f"up {flags}") as lab:
        assert [repr(go(line)) for line in lines] == plain
        go(f"bench pub s --msgs 10 {'--nats-py' if 'users' in flags else ''}")
        until(lambda: go("stream info S").json()["state"]["messages"] >= 12)
        assert [node.up for node in lab.survey.overview.servers] == [True]
        assert {one["tls_version"] for one in lab.server("n1").report("connz")["connections"]} == {"1.3"}
    assert not lab.certificates.ca.exists()


@pytest.mark.soak
def test_raft_is_decoded_and_a_new_server_has_tls() -> None:
    lab = up("up --servers 2 --mutual")
    assert lab.add().report("varz")["tls_verify"]
    go("pub a hi --on n3")
    assert any(isinstance(event, Raft) for event in lab.tape.between(0, lab.tape.head))


@pytest.mark.parametrize(
    ("shape", "kinds"), [("leaf hub edge", ["leaf"]), ("super E=2 W=1", ["cluster", "gateway"])]
)
def test_unproxied_server_links_use_mutual_tls(shape: str, kinds: list[str]) -> None:
    lab = up(f"{shape} --tls --no-wires")
    varz = next(iter(lab.servers.values())).report("varz")
    assert all(varz[kind]["tls_required"] and varz[kind]["tls_verify"] for kind in kinds)


@pytest.mark.parametrize(
    "flags",
    ["--valid 1d --age 2d", "--starts-in 1h", "--san nats.example.com", "--ca other"],
    ids=["expired", "early", "name", "ca"],
)
def test_a_bad_server_certificate_stops_new_connections_only(flags: str, snapshot) -> None:
    lab = up("up --tls")
    go("pub a hi")
    go(f"%natslab cert issue bad {flags}")
    go("%natslab cert rotate bad")
    go("pub a hi")
    errors = [refusal("pub a hi --as new"), refusal("pub a hi --context natslab"), refused(lab)]
    assert cause(*errors) == snapshot
    go("%natslab cert rotate n1")
    assert int(go("account tls --as new").json()["chain"][0]["serial"], 16) == lab.certificates["n1"].serial


def test_expired_certificate_is_reported_until_rotated() -> None:
    lab = up("up --tls")
    go("pub a hi")
    go("%natslab cert issue old --age 2y")
    go("%natslab cert rotate old")
    lab.run_coroutine(lab.fleet.server("n1").restart())
    until(lambda: lab.hub.clients["you"].locked_out)
    assert mentions(cause(refusal("pub a hi"), refusal("bench pub a --msgs 1")), "expired")
    (problem,) = go("server check server --name n1 --tls-cert-warn 1d").criticals
    assert mentions(problem, "expired")
    go("%natslab cert rotate n1")
    go("stream ls")


def test_bad_client_certificate_is_explained(snapshot) -> None:
    lab = up("up --mutual")
    own = lab.certificates
    go(f"pub a hi --user app --tlscert {own['n1'].cert} --tlskey {own['n1'].key}")
    errors = [refusal(f"pub a hi {flags} --tlsca {own.ca}") for flags in ("--user app", "")]
    texts = {"none": cause(*errors, refused(lab, tls=own.context()))}
    assert mentions(texts["none"], "--tlscert")
    for bad in (
        own.issue("old", valid=60, starts=-3600),
        own.issue("early", starts=3600),
        own.issue("foreign", ca="other"),
    ):
        error = refusal(f"pub a hi --tlscert {bad.cert} --tlskey {bad.key}")
        texts[bad.name] = cause(error, refused(lab, tls=own.context(bad.name)))
    assert texts == snapshot


def test_mismatched_key_is_refused(snapshot) -> None:
    lab = up("up --tls")
    new, old = lab.certificates.issue("new"), lab.certificates["n1"]
    errors = (
        refusal(f"pub a hi --tlscert {new.cert} --tlskey {old.key}"),
        refusal("%natslab cert rotate new --key n1"),
    )
    assert all(mentions(error, "new", "n1") for error in errors)
    assert [stable(error) for error in errors] == snapshot
    go("%natslab restart n1")
    assert go("account tls").json()["chain"][0]["subject"] == "CN=n1"


def test_tls_requests_and_close_do_not_hang() -> None:
    lab = up("up --tls")
    go("sub q")
    assert mentions(refusal("bench service request q --msgs 1 --timeout 200ms"), "0.2", "--timeout")
    client = lab.run_coroutine(lab.connect("ann"))
    go("%natslab freeze n1")
    lab.run_coroutine(asyncio.wait_for(client.close(), 20))
    go("%natslab thaw n1")


def test_invalid_cert_commands_are_refused(snapshot) -> None:
    with up("up"):
        assert "--tls" in refusal("%natslab cert ls").hint
    up("up --tls")
    table = {
        "issue ../x": "../x",
        "issue x --ca a/b": "a/b",
        "issue x --san 'é é'": "é",
        "issue x --valid 0": "",
        "rotate x": "x n1",
    }
    assert all_refused(LabError, table, "%natslab cert {}") == snapshot
    assert go("%natslab cert ls").rows == [["n1", "127.0.0.1, localhost", "lab", "valid", "n1"]]


def test_verify_and_map_takes_the_user_from_the_certificate(snapshot) -> None:
    lab = up("up --mutual")
    lab.configure('tls {verify_and_map: true}\naccounts {A {users: [{user: "till@shop.example"}]}}')
    till = lab.certificates.issue("till", ["till@shop.example"])
    assert "till@shop.example" in repr(go(f"account info --tlscert {till.cert} --tlskey {till.key}"))
    go("%natslab user add ann")
    assert "User: ann" in repr(go("account info --user ann"))
    assert lab.view("trust").state.row("till@shop.example").user.method == "certificate"
    typo = lab.certificates.issue("typo", ["till@shop.exmaple"])
    error = refusal(f"pub a hi --tlscert {typo.cert} --tlskey {typo.key}")
    assert error.reason == "unknown user" and mentions(error.what, "till@shop.exmaple")
    assert mentions(error.hint, "till@shop.example")
    plain = ssl.create_default_context(cafile=typo.ca)
    plain.load_cert_chain(typo.cert, typo.key)
    assert stable(refused(lab, tls=plain)) == snapshot


def test_token_websocket_and_mqtt_clients_get_through_mutual_tls() -> None:
    lab = up("up --mutual --auth callout --websocket --mqtt")
    page, sign = lab.run_coroutine(lab.websocket.connect("page")), lab.run_coroutine(lab.mqtt.connect("sign"))
    lab.run_coroutine(page.send("SUB menu 1"))
    lab.run_coroutine(sign.subscribe("menu"))
    go(f"pub menu mint --token {lab.callout.issue('ann')}")
    assert "mint" in repr(lab.run_coroutine(sign.received(1)))
    assert "mint" in lab.run_coroutine(page.received())
    lab.run_coroutine(page.close())
    lab.run_coroutine(sign.close())


def test_timeout_on_a_tls_first_server_suggests_tlsfirst() -> None:
    lab = up("up --tls-first")
    line = f"pub a hi -s {lab.login['servers'][0]} --tlsca {lab.certificates.ca} --timeout 200ms"
    assert "--tlsfirst" in refusal(line).hint


def test_views_stay_correct_with_an_encrypted_store() -> None:
    lab = up("up")
    go("stream add S --subjects s --defaults")
    go("consumer add S C --pull --defaults")
    go("pub s before -J")
    go("consumer next S C")
    lab.settle()
    lab.configure('jetstream {key: "only for this test", cipher: chachapoly}')
    go("pub s afterwards -J")
    go("consumer next S C")
    slots = lab.view("stream").state.streams["S"].slots
    assert [slot.text for slot in slots.values()] == ["before", "afterwards"]
    agree(lab, "S", "C")
    snaps = [e for e in lab.tape.between(0, lab.tape.head) if isinstance(e, Snap) and e.what == "stream"]
    assert (snaps[0].data["kept"], snaps[-1].data["kept"]) == ("file", "events")
    blocks = [path.read_bytes() for path in lab.fleet.folder.rglob("*.blk")]
    assert blocks and not any(b"before" in block or b"afterwards" in block for block in blocks)
    assert "only for this test" not in lab.server("n1").conf()


def test_uri_san_and_certificate_misuse() -> None:
    lab = up("up --tls --no-watch")
    issued = lab.certificates.issue("till", ["spiffe://shop/till"])
    extensions = x509.load_pem_x509_certificate(issued.cert.read_bytes()).extensions
    (name,) = extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert name == x509.UniformResourceIdentifier("spiffe://shop/till")
    assert mentions(refusal(f"rtt --tlskey {issued.key} -s {lab.login['servers'][0]}"), "--tlscert")
    issued.cert.write_text("damaged")
    error = refusal("%natslab cert rotate till")
    assert isinstance(error, ServerError) and mentions(error, "PEM")
    go("pub a hi --as new")
    lab.down()
    with pytest.raises(LabError, match="%natslab up --tls"):
        lab.certificates.issue("late")
