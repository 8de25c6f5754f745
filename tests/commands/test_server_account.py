"""`nats server account` on one server and on three, checked against the servers' monitoring reports."""

from __future__ import annotations

import pytest

from natslab.errors import CommandError, NatslabError, Timeout
from natslab.loop import run
from natslab.runtime.lab import Lab
from tests.kit.refusals import refused
from tests.kit.streams import go, refusal
from tests.kit.wording import mentions

pytestmark = [
    pytest.mark.usefixtures("shared"),
    pytest.mark.parametrize("shared", [{"servers": 1}, {"servers": 3}], indirect=True, ids=["1", "3"]),
]


@pytest.mark.slow
def test_account_info_matches_accountz(lab: Lab) -> None:
    go("pub a b --as ann")
    go("pub a b --as bob")
    made = go("server account info A")
    clients = 0
    for name in lab.servers:
        said = run(lab.fleet.query(name, "accountz", account="A"))["account_detail"]
        clients += said["client_connections"]
        assert {e["subject"] for e in said["exports"]} == {e["subject"] for e in made.exports}
    assert clients >= 2
    assert dict(made.sections["Account A"]) == {
        "System account": "no", "JetStream": "on", "Connections": str(clients), "Leafnodes": "0",
    }  # fmt: skip
    assert ("$JS.EVENT.>", "stream, to LAB") in made.sections["Exports"]
    assert "Imports" not in made.sections, "what every account has from the server is left out"
    assert ("$JS.EVENT.>", "stream, from A, as A.$JS.EVENT.>") in go("server acct i LAB").sections["Imports"]
    assert dict(go("server account info SYS").sections["Account SYS"])["System account"] == "yes"
    assert go("server account info A --host n1").facts["servers"][0]["server"]["name"] == "n1"


@pytest.mark.slow
def test_unknown_account_host_or_archive_is_refused(lab: Lab) -> None:
    for verb in ("info", "purge"):
        refused(f"server account {verb} NOPE", CommandError, "NOPE", "$G", "A", "LAB", "SYS")
    refused("server account info A --host n9", CommandError, "n9", "n1")
    refused("server account info A --archive x.zip", NatslabError, "x.zip")


@pytest.mark.slow
def test_purge_needs_force_and_removes_all_streams(lab: Lab, snapshot) -> None:
    nothing = go("server account purge A -f")
    assert nothing.facts == {"account": "A", "streams": []}
    go(f"js stream add ORDERS --subjects 'orders.>' --replicas {len(lab.servers)} --defaults")
    go("js consumer add ORDERS W --pull --defaults")
    go("js kv add CFG")
    go("pub orders.a x -J")
    text = refused("server account purge A", CommandError, "KV_CFG", "ORDERS", "server account purge A -f")
    assert go("js stream info ORDERS").state.messages == 1
    assert go("server account purge SYS -f").facts["streams"] == []
    made = go("server account purge A -f")
    assert made.facts["streams"] == ["KV_CFG", "ORDERS"]
    for name in lab.servers:
        assert not run(lab.fleet.streams(name))
    assert go("js stream ls --names --all").names == []
    go("js stream add ORDERS --subjects 'orders.>' --defaults")
    assert go("pub orders.a x -J").seq == 1
    assert [repr(nothing), text, repr(made), repr(go("server account purge A -f"))] == snapshot


@pytest.mark.slow
def test_purge_without_a_quorum_times_out(lab: Lab) -> None:
    """Runs after the other tests. The purge may still happen later, and the error reports that."""
    if len(lab.servers) == 1:
        go("js stream add ORDERS --subjects 'orders.>' --defaults")
        # a single server is its own quorum
        assert go("server account purge A -f").facts["streams"] == ["ORDERS"]
        return
    go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
    for name in ("n2", "n3"):
        lab.server(name).kill()
    error = refusal("server account purge A -f --on n1 --timeout 700ms")
    assert isinstance(error, Timeout)
    assert mentions(error, "n1", "down", "%natslab restart n2", "%natslab restart n3")
