"""Adding servers to a cluster and removing them, without losing stream data."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable
from typing import Any

import nats
import nats.js.errors
import pytest
from nats.js.client import JetStreamContext

from natslab.errors import LabError, ServerError
from natslab.loop import run
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.topology import Topology, cluster, leafnodes, single
from tests.kit.interest import until_interest
from tests.kit.waiting import TIMEOUT

pytestmark = pytest.mark.slow

WaitFor = Callable[..., float]


async def _quiet(_: Exception) -> None:
    pass


@contextlib.asynccontextmanager
async def jetstream(fleet: Fleet) -> AsyncIterator[JetStreamContext]:
    client = await nats.connect(**fleet.login(), error_cb=_quiet)
    try:
        yield client.jetstream(timeout=10)
    finally:
        await client.close()


def meta_size(fleet: Fleet) -> int:
    said = [run(fleet.query(name, "jsz")).get("meta_cluster") or {} for name in fleet.servers]
    return max(int(one.get("cluster_size", 0)) for one in said)


def test_adding_and_removing_servers_keeps_stream_data(
    alive: Callable[[int], bool], wait_for: WaitFor
) -> None:
    fleet = run(Fleet.start(cluster(1)))
    states: list[tuple[str, str]] = []
    wires: list[tuple[str, str, str]] = []
    fleet.listen(lambda change: states.append((change.name, change.state)))
    fleet.listen_links(lambda link: wires.append((link.a, link.b, link.state)))
    try:
        run(fleet.wait_ready())  # returns immediately
        for name in ("n2", "n3", "n4"):
            assert run(fleet.add()).name == name
        assert fleet.topology == cluster(4) and meta_size(fleet) == 4
        assert len(fleet.links) == 6

        async def fill() -> None:
            async with jetstream(fleet) as js:
                await js.add_stream(name="KEPT", subjects=["kept"], num_replicas=3)
                for _ in range(20):
                    await js.publish("kept", b"x")
                await js.add_stream(name="ALONE", subjects=["alone"], num_replicas=1)

        run(fill())
        holder = next(name for name in fleet.servers if _has(fleet, name, "ALONE"))
        with pytest.raises(LabError, match=f"{holder} .* only replica of ALONE"):
            run(fleet.remove(holder))
        assert len(fleet.servers) == 4, "nothing was lost"
        gone = next(name for name in fleet.servers if _has(fleet, name, "KEPT") and name != holder)
        pid, folder = fleet.servers[gone].pid, fleet.servers[gone].folder
        assert run(fleet.remove(gone)) == []
        assert not alive(pid) and gone not in fleet.servers and not folder.exists()
        assert states[-1] == (gone, "removed") or (gone, "removed") in states
        assert len([one for one in wires if one[2] == "removed"]) == 3
        assert meta_size(fleet) == 3 and len(fleet.links) == 3

        async def whole() -> tuple[int, int]:
            async with jetstream(fleet) as js:
                await js.publish("kept", b"x")
                info = await js.stream_info("KEPT")
                assert info.cluster is not None
                return info.state.messages, len(info.cluster.replicas or [])

        assert run(whole()) == (21, 2), "another server has taken the replica"
        assert run(fleet.add()).name == "n5", "a name is not given twice"
    finally:
        run(fleet.stop())


def test_a_server_that_cannot_report_its_only_replica_is_not_removed() -> None:
    fleet = run(Fleet.start(cluster(3)))

    async def fill() -> None:
        await fleet.wait_ready()
        async with jetstream(fleet) as js:
            await js.add_stream(name="KEPT", num_replicas=3)
            await js.add_stream(name="ALONE")

    try:
        run(fill())
        holder = next(server for name, server in fleet.servers.items() if _has(fleet, name, "ALONE"))
        run(holder.freeze())
        with pytest.raises(LabError, match="frozen"):
            run(fleet.remove(holder.name))
        run(holder.kill())
        with pytest.raises(LabError, match="only replica of ALONE,"):
            run(fleet.remove(holder.name))
        run(holder.start())
        assert len(fleet.servers) == 3 and ("A", "ALONE") in fleet.read_stored_streams(holder.name)
    finally:
        run(fleet.stop())


def _has(fleet: Fleet, name: str, stream: str) -> bool:
    said = run(fleet.query(name, "jsz", accounts=True, streams=True))
    return any(
        one["name"] == stream
        for account in said.get("account_details") or []
        for one in account.get("stream_detail") or []
    )


def test_standalone_server_rejects_add_and_remove(fleet: Fleet) -> None:
    with pytest.raises(LabError, match="standalone server") as refused:
        run(fleet.add())
    assert "%natslab up --cluster" in refused.value.hint
    with pytest.raises(LabError, match="last server"):
        run(fleet.remove("n1"))
    assert fleet.topology == single()


def test_first_server_gets_a_pinned_system_connection(wait_for: WaitFor) -> None:
    fleet = run(Fleet.start(cluster(1)))
    try:
        run(fleet.query("n1", "varz"))
        known = run(fleet.system_client())
        run(fleet.add())
        assert run(fleet.system_client()) is known, "it was there before"
        assert run(fleet.system_client("n1")) is not known, "which goes elsewhere when n1 ends"
        run(fleet.servers["n1"].stop())
        wait_for(lambda: known._server_info["server_name"] == "n2" and known.is_connected)
        run(fleet.servers["n1"].start())
        assert run(fleet.query("n1", "varz"))["server_name"] == "n1"
        assert run(fleet.system_client("n1"))._server_info["server_name"] == "n1"
    finally:
        run(fleet.stop())


def test_jetstream_works_after_shrinking_to_one_server() -> None:
    fleet = run(Fleet.start(cluster(2)))
    try:
        run(fleet.wait_ready())
        for wrong, say in (("n3", "no server called 'n3'"),):
            with pytest.raises(LabError, match=say):
                run(fleet.remove(wrong))
        with pytest.raises(LabError, match="no cluster called 'C2'"):
            run(fleet.add(cluster="C2"))
        with pytest.raises(LabError, match="'n2' already"):
            run(fleet.add("n2"))
        run(fleet.remove("n2"))

        async def store() -> Any:
            async with jetstream(fleet) as js:
                await js.add_stream(name="S", subjects=["s"])
                return (await js.publish("s", b"x")).seq

        assert run(store()) == 1
        with pytest.raises(LabError, match="last server"):
            run(fleet.remove("n1"))
    finally:
        run(fleet.stop())


def test_server_joins_the_majority_during_a_partition(wait_for: WaitFor) -> None:
    fleet = run(Fleet.start(cluster(3)))

    async def cut_off() -> None:
        for other in ("n1", "n2"):
            await fleet.link("n3", other).cut()

    try:
        run(fleet.wait_ready())
        run(cut_off())
        assert run(fleet.add()).name == "n4"

        def known(name: str) -> bool:
            """A follower learns of the new server shortly after the leader does."""
            replicas = run(fleet.query(name, "jsz"))["meta_cluster"]
            return replicas["cluster_size"] == 4 and replicas.get("leader") in ("n1", "n2", "n4")

        wait_for(lambda: all(map(known, ("n1", "n2", "n4"))))
    finally:
        run(fleet.stop())


@pytest.mark.parametrize("description", [cluster(1, wires=False), cluster(3, wires=False)], ids=["1", "3"])
def test_servers_can_be_added_without_a_proxy(description: Topology, wait_for: WaitFor) -> None:
    """Servers connect directly, and reconnect after each of them restarts."""
    fleet = run(Fleet.start(description))
    try:
        run(fleet.wait_ready())
        for name in (run(fleet.add()).name, run(fleet.add()).name):
            assert fleet.servers[name].state == "up"
        count = len(fleet.servers)
        assert meta_size(fleet) == count and not fleet.links

        async def fill() -> None:
            async with jetstream(fleet) as js:
                await js.add_stream(name="KEPT", subjects=["kept"], num_replicas=3)
                await js.publish("kept", b"x")

        run(fill())
        for server in fleet.servers.values():
            run(server.restart())
        run(fleet.wait_ready())
        for name in fleet.servers:
            wait_for(lambda name=name: run(fleet.query(name, "routez"))["num_routes"] == count - 1)

        async def kept() -> bool:
            async with jetstream(fleet) as js:
                with contextlib.suppress(nats.errors.Error, nats.js.errors.Error):
                    return (await js.stream_info("KEPT")).state.messages == 1
            return False

        wait_for(lambda: run(kept()))  # an election follows the restarts
    finally:
        run(fleet.stop())


def test_without_a_majority_nothing_is_removed_or_added(monkeypatch) -> None:
    # Waiting for an election would then outlast the test.
    monkeypatch.setattr("natslab.servers.cluster.membership._REMOVAL_TIMEOUT", 10 * TIMEOUT)
    fleet = run(Fleet.start(cluster(3)))
    try:
        run(fleet.wait_ready())
        for name in ("n1", "n2"):
            run(fleet.servers[name].kill())
        for act, say in ((fleet.remove("n1"), "cannot be removed now"), (fleet.add(), "n4 cannot join now")):
            with pytest.raises(LabError, match=say):
                run(asyncio.wait_for(act, TIMEOUT))
        assert set(fleet.servers) == {"n1", "n2", "n3"} and len(fleet.links) == 3
    finally:
        run(fleet.stop())


def test_failed_add_leaves_the_cluster_unchanged(monkeypatch: pytest.MonkeyPatch) -> None:
    fleet = run(Fleet.start(cluster(2)))
    try:
        run(fleet.wait_ready())
        monkeypatch.setattr(fleet.server("n1"), "program", fleet.folder / "nothing")
        with pytest.raises(ServerError):
            run(fleet.add())
        assert set(fleet.servers) == {"n1", "n2"} and list(fleet.links) == [("n1", "n2")]
        assert fleet.topology == cluster(2)
        monkeypatch.undo()
        assert run(fleet.add()).name == "n4"
    finally:
        run(fleet.stop())


def test_leafnodes_can_be_added_and_removed(wait_for: WaitFor) -> None:
    fleet = run(Fleet.start(leafnodes("hub", ("edge1",))))
    try:
        run(fleet.wait_ready())
        assert run(fleet.add()).name == "edge2"
        assert run(fleet.add("shop")).name == "shop"
        assert {pair[1] for pair in fleet.links} == {"hub"} and len(fleet.links) == 3

        async def cross() -> bytes:
            hub, edge = await nats.connect(**fleet.login()), await nats.connect(**fleet.login(name="shop"))
            sub = await hub.subscribe("from.shop")
            await until_interest(fleet, "shop", "from.shop")
            await edge.publish("from.shop", b"x")
            data = (await sub.next_msg(30)).data
            await hub.close()
            await edge.close()
            return data

        assert run(cross()) == b"x"
        with pytest.raises(LabError, match=r"hub.*leafnodes"):
            run(fleet.remove("hub"))
        run(fleet.remove("edge1"))
        assert set(fleet.servers) == {"hub", "edge2", "shop"}
    finally:
        run(fleet.stop())
