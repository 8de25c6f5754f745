"""Only one server of a new cluster campaigns early, and the others get the file that they would write."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from natslab.loop import run
from natslab.servers.cluster import first_election
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.topology import cluster
from natslab.servers.process.server import Server
from natslab.servers.proxy.gate import StartGate
from natslab.servers.proxy.relay import Relay
from tests.kit.waiting import wait_until


def campaigning(fleet: Fleet) -> list[str]:
    """Return the servers that bootstrapped the meta group, which makes them campaign early."""
    return [name for name, server in fleet.servers.items() if server.log(grep="cluster bootstrapping")]


@pytest.mark.slow
@pytest.mark.parametrize("auth", [None, "jwt"])
def test_one_server_campaigns_and_the_cluster_forms(auth) -> None:
    fleet = run(Fleet.start(cluster(3, auth=auth)))
    try:
        assert len(campaigning(fleet)) == 1
        run(fleet.wait_ready())
        assert run(fleet.query("n1", "jsz"))["meta_cluster"]["cluster_size"] == 3
    finally:
        run(fleet.stop())


@pytest.mark.slow
def test_candidate_gets_no_route_until_all_are_there_or_time_is_up(monkeypatch: pytest.MonkeyPatch) -> None:
    start, order = Server.start, []

    async def skip_first(server: Server) -> None:
        order.append(server.name)
        if len(order) > 1:
            await start(server)

    monkeypatch.setattr(Server, "start", skip_first)
    began = time.monotonic()
    fleet = run(Fleet.start(cluster(3)))
    try:
        assert campaigning(fleet) == order[-1:]
        wait_until(lambda: run(fleet.query(order[-1], "routez")).get("routes"))
        assert time.monotonic() - began > 1.5
    finally:
        run(fleet.stop())


def test_gate_opens_once_every_server_has_subscribed_to_vote_requests() -> None:
    unused = dict.fromkeys(("find_port", "on_change", "on_message"))
    first, second = (Relay({}, ("n1", other), serialize=True, **unused) for other in ("n2", "n3"))
    gate = StartGate("n1", [first, second])
    gate.inspect(first, b"RS+ $SYS $NRG.V._meta_\r\n")
    gate.inspect(second, b"RS+ $SYS $NRG.AE._meta_\r\n")
    assert first.gate is second.gate is gate
    gate.inspect(second, b"RS+ $SYS $NRG.V._meta_\r\n")
    assert first.gate is second.gate is None


@pytest.mark.slow
def test_persistent_store_is_left_alone(tmp_path: Path) -> None:
    fleet = run(Fleet.start(cluster(2, store=tmp_path)))
    try:
        assert campaigning(fleet) == ["n1", "n2"]
    finally:
        run(fleet.stop())


@pytest.mark.slow
@pytest.mark.parametrize("servers", [2, 4])
def test_peer_file_equals_that_of_a_new_server(servers: int, monkeypatch: pytest.MonkeyPatch) -> None:
    async def leave_links_closed(*_: object) -> None:
        """Without routes there is no election, so the files stay as the servers first wrote them."""

    monkeypatch.setattr("natslab.servers.proxy.wires.Wiring.open", leave_links_closed)
    monkeypatch.setattr(first_election, "VERSIONS", ())
    fleet = run(Fleet.start(cluster(servers)))
    try:
        assert len(campaigning(fleet)) == servers
        for name, server in fleet.servers.items():
            written = first_election.peer_file(fleet, server).read_bytes()
            assert written == first_election.initial_peer_state(name, servers)
    finally:
        run(fleet.stop())
