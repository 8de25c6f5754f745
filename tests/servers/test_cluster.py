"""Three real servers whose routes pass through natslab's proxy."""

from __future__ import annotations

import asyncio
import socket
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import nats
import pytest

from natslab.errors import LabError, ServerError
from natslab.loop import run
from natslab.servers.cluster import leaders, readiness
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.topology import cluster
from natslab.servers.process.supervisor import supervisor
from tests.kit.clusters import tcp_ports
from tests.kit.interest import until_interest
from tests.kit.waiting import TIMEOUT

pytestmark = pytest.mark.slow

WaitFor = Callable[..., float]


@pytest.fixture(scope="module")
def started() -> Iterator[Fleet]:
    fleet = run(Fleet.start(cluster(3)))
    try:
        run(fleet.wait_ready())
        yield fleet
    finally:
        run(fleet.stop())


@pytest.fixture
def three(started: Fleet, wait_for: WaitFor) -> Fleet:
    """A three-server cluster with all routes connected."""
    wait_for(lambda: all(routes(started, name) == set(started.servers) - {name} for name in started.servers))
    return started


def routes(fleet: Fleet, name: str) -> set[str]:
    """Return the names of the servers to which this server reports a route."""
    return {one["remote_name"] for one in run(fleet.query(name, "routez")).get("routes") or []}


def test_ready_cluster_has_a_current_meta_group(three: Fleet) -> None:
    leader = run(three.query("n1", "jsz"))["meta_cluster"]["leader"]
    meta = run(three.query(leader, "jsz"))["meta_cluster"]
    assert meta["cluster_size"] == 3
    assert [one["current"] for one in meta["replicas"]] == [True, True]

    async def store() -> int:
        client = await nats.connect(**three.login())
        js = client.jetstream()
        await js.add_stream(name="FIRST", subjects=["first"], num_replicas=3)
        try:
            return (await js.publish("first", b"x")).seq
        finally:
            await js.delete_stream("FIRST")
            await client.close()

    assert run(store()) == 1


def test_ready_sends_every_servers_stats_to_the_leader(three: Fleet) -> None:
    """The meta leader places nothing on a server until it knows that server's free storage."""

    async def hear() -> set[str]:
        heard: set[str] = set()

        async def told(msg: Any) -> None:
            heard.add(msg.subject.split(".")[2])

        leader = (await three.query("n1", "jsz"))["meta_cluster"]["leader"]
        system = await three.system_client(leader)
        sub = await system.subscribe("$SYS.SERVER.*.STATSZ", cb=told)
        await three.wait_ready()
        await sub.unsubscribe()
        return heard

    assert run(hear()) == {server.id for server in three.servers.values()}


def through_links(fleet: Fleet) -> bool:
    """Return whether every route connects to a proxy port instead of directly to another server."""
    dialled = tcp_ports(fleet.wiring.carrier.pid)
    for name in fleet.servers:
        for route in run(fleet.query(name, "routez")).get("routes") or []:
            link = fleet.link(name, route["remote_name"])
            if route["port"] not in {link.port(name), *dialled}:
                return False
    return True


def test_no_connection_bypasses_a_link(three: Fleet, wait_for: WaitFor) -> None:
    inner = {server.inner["route"] for server in three.servers.values()}
    assert len(inner) == 3 and not inner & {
        link.port(end) for link in three.links.values() for end in link.names
    }
    assert all(routes(three, name) == set(three.servers) - {name} for name in three.servers)
    wait_for(lambda: through_links(three))


def test_cut_drops_routes_and_heal_restores_them(three: Fleet, wait_for: WaitFor) -> None:
    try:
        for link in three.wiring.links_of(three.link_end("n1")):
            run(link.cut())
        wait_for(lambda: not routes(three, "n1"))
        assert routes(three, "n2") == {"n3"}
        assert not three.link("n2", "n1").connected
        assert three.link("n2", "n3").connected
        time.sleep(1.5)  # servers try again each second
        assert not routes(three, "n1")
    finally:
        run(three.wiring.heal())
    wait_for(lambda: routes(three, "n1") == {"n2", "n3"})
    wait_for(lambda: all(link.connected for link in three.links.values()))
    wait_for(lambda: through_links(three))


def test_ready_waits_for_the_route_between_two_followers(three: Fleet) -> None:
    """The meta group is complete without it."""
    run(three.wait_ready())
    a, b = run(leaders.find_meta_group(three)).followers
    run(three.link(a, b).cut())
    run(three.link(a, b).heal())
    run(three.wait_ready())
    assert b in routes(three, a) and a in routes(three, b)


def test_ready_does_not_wait_for_the_route_of_a_cut_link(three: Fleet, wait_for, monkeypatch) -> None:
    run(three.wait_ready())
    a, b = run(leaders.find_meta_group(three)).followers
    monkeypatch.setattr(readiness, "_ROUTE_TIMEOUT", 3600)
    try:
        run(three.link(a, b).cut())
        wait_for(lambda: b not in routes(three, a))
        run(asyncio.wait_for(three.wait_ready(), TIMEOUT))
        assert b not in routes(three, a)
    finally:
        run(three.wiring.heal())


def test_link_counts_match_the_servers_counters(three: Fleet, wait_for: WaitFor) -> None:
    """Every message that a server counts on a route has been counted by its link."""
    link = three.link("n1", "n2")

    def counted() -> tuple[int, int, int]:
        """Return the messages that n1 sent on the route, and the link's surplus in each direction."""
        rows = run(three.query("n1", "routez"))["routes"]
        row = next(row for row in rows if row["remote_name"] == "n2")
        now = run(link.counts())
        return row["out_msgs"], now.ab_msgs - row["out_msgs"], now.ba_msgs - row["in_msgs"]

    def steady() -> bool:
        nonlocal before
        last, before = before, counted()
        return last[1:] == before[1:]

    # The link's counts include earlier connections between the two servers.
    before = (0, -1, -1)
    wait_for(steady)

    async def publish() -> None:
        client = await nats.connect(**three.login(name="n1"))
        far = await nats.connect(**three.login(name="n2"))
        sub = await far.subscribe("count.me")
        await until_interest(three, "n1", "count.me")
        for n in range(300):
            await client.publish("count.me", b"x" * n, headers={"n": str(n)} if n % 2 else None)
        for _ in range(300):
            await sub.next_msg(30)
        await client.close()
        await far.close()

    run(publish())

    def agree() -> bool:
        now = counted()
        return now[0] >= before[0] + 300 and now[1:] == before[1:]

    wait_for(agree)


def test_each_server_is_monitored_over_its_own_connection(three: Fleet, wait_for: WaitFor) -> None:
    """An isolated server still replies, and a frozen one does not delay requests to the others."""
    try:
        for link in three.wiring.links_of(three.link_end("n3")):
            run(link.cut())
        assert run(three.query("n3", "varz"))["server_name"] == "n3"
        run(three.servers["n3"].freeze())
        for name in ("n1", "n2"):
            assert run(three.query(name, "varz"))["server_name"] == name
        with pytest.raises(ServerError, match="n3 is frozen"):
            run(three.query("n3", "varz"))
    finally:
        run(three.servers["n3"].thaw())
        run(three.wiring.heal())
    wait_for(lambda: routes(three, "n3") == {"n1", "n2"})


def test_the_system_connection_stays_with_its_server(three: Fleet, wait_for: WaitFor) -> None:
    async def pinned() -> Any:
        return await three.system_client("n2")

    connection = run(pinned())
    run(three.servers["n2"].kill())
    wait_for(lambda: not connection.is_connected)
    time.sleep(0.3)
    assert not connection.is_connected, "it went to another server"
    run(three.servers["n2"].start())
    wait_for(lambda: connection.is_connected)
    assert run(three.query("n2", "varz"))["server_name"] == "n2"


def test_client_fails_over_to_a_discovered_server(three: Fleet, wait_for: WaitFor) -> None:
    """The proxy also finds the restarted server."""

    async def follow() -> tuple[str, str]:
        client = await nats.connect(
            servers=three.login()["servers"][:1],  # it must discover the others
            user="app",
            password=three.login()["password"],
            reconnect_time_wait=0.1,  # type: ignore[arg-type]
            max_reconnect_attempts=-1,
            error_cb=_quiet,
        )
        first = str(client._server_info["server_name"])
        await three.servers[first].kill()
        end = time.monotonic() + TIMEOUT
        while client.is_connected and client._server_info["server_name"] == first:
            assert time.monotonic() < end
            await asyncio.sleep(0.01)
        while not client.is_connected:
            assert time.monotonic() < end
            await asyncio.sleep(0.01)
        second = str(client._server_info["server_name"])
        await client.close()
        return first, second

    first, second = run(follow())
    assert first == "n1" and second in ("n2", "n3")
    wait_for(lambda: not three.link("n1", "n2").connected)  # the proxy process reports it
    run(three.servers["n1"].start())
    wait_for(lambda: routes(three, "n1") == {"n2", "n3"})
    wait_for(lambda: through_links(three))


async def _quiet(_: Exception) -> None:
    pass


def test_leader_lookup_for_meta_stream_and_consumer(three: Fleet, wait_for: WaitFor) -> None:
    run(three.wait_ready())

    async def make() -> str:
        client = await nats.connect(**three.login())
        js = client.jetstream()
        info = await js.add_stream(name="LED", subjects=["led"], num_replicas=3)
        await js.add_consumer("LED", durable_name="C")
        await client.close()
        assert info.cluster is not None
        return str(info.cluster.leader)

    led = run(make())
    group = run(leaders.find_group(three, "LED"))
    assert group.leader == led and set(group.followers) == set(three.servers) - {led}
    wait_for(lambda: run(leaders.find_group(three, "LED", "C")).leader in three.servers)
    assert (
        run(leaders.find_meta_group(three)).leader == run(three.query("n1", "jsz"))["meta_cluster"]["leader"]
    )
    with pytest.raises(LabError, match="no stream called 'NONE'"):
        run(leaders.find_group(three, "NONE"))
    with pytest.raises(LabError, match="no consumer called 'NONE'"):
        run(leaders.find_group(three, "LED", "NONE"))


def test_leader_lookup_ignores_an_isolated_old_leader(three: Fleet, wait_for: WaitFor) -> None:
    """The old leader still claims to lead, but the one elected later is returned."""
    old = run(leaders.find_group(three, "LED")).leader
    try:
        for link in three.wiring.links_of(three.link_end(old)):
            run(link.cut())

        def another() -> bool:
            try:
                return run(leaders.find_group(three, "LED")).leader != old
            except LabError:
                return False

        wait_for(another)
        said = run(three.query(old, "raftz", account="A"))["A"]
        group = run(three.query(old, "jsz", accounts=True, streams=True, raft=True))["account_details"][0]
        ours = next(one for one in group["stream_detail"] if one["name"] == "LED")["stream_raft_group"]
        assert said[ours]["state"] == "LEADER", "it has given up already: nothing was shown"
    finally:
        run(three.wiring.heal())


def test_link_listener_receives_a_routed_message(three: Fleet) -> None:
    heard: list[Any] = []

    async def cross() -> bytes:
        there = await nats.connect(**three.login(name="n2"))
        here = await nats.connect(**three.login(name="n1"))
        stop = three.link("n1", "n2").listen(heard.append)
        sub = await there.subscribe("far.*")
        await until_interest(three, "n1", "far.*")
        await here.publish("far.away", b"one\r\ntwo", reply="back", headers={"K": "v"})
        data = (await sub.next_msg(30)).data
        await three.link("n1", "n2").counts()  # waits for pending frames
        stop()
        await here.close()
        await there.close()
        return data

    assert run(cross()) == b"one\r\ntwo"
    frame = next(one for one in heard if one.subject == "far.away")
    assert (frame.src, frame.dst, frame.verb, frame.account) == ("n1", "n2", "HMSG", "A")
    assert (frame.reply, frame.payload) == ("back", b"one\r\ntwo")
    assert frame.header.startswith(b"NATS/1.0\r\nK: v")


@pytest.mark.parametrize("rounds", [2, pytest.param(30, marks=[pytest.mark.soak, pytest.mark.timeout(300)])])
def test_ready_cluster_accepts_a_replicated_stream(rounds: int) -> None:
    """Any earlier, a stream replicated on all servers is rejected (10005) or its request is lost."""

    async def once(size: int) -> None:
        fleet = await Fleet.start(cluster(size))
        try:
            await fleet.wait_ready()
            client = await nats.connect(**fleet.login())
            await client.jetstream(timeout=TIMEOUT).add_stream(
                name="ALL", subjects=["all"], num_replicas=size
            )
            await client.close()
        finally:
            await fleet.stop()

    for n in range(rounds):
        run(once((2, 3, 5)[n % 3]))


def test_stop_leaves_nothing(alive: Callable[[int], bool]) -> None:
    fleet = run(Fleet.start(cluster(3)))
    pids = [server.pid for server in fleet.servers.values()] + [fleet.wiring.carrier.pid]
    ports = [link.port(end) for link in fleet.links.values() for end in link.names]
    ports += [server.port for server in fleet.servers.values()]
    run(fleet.stop())
    assert not [pid for pid in pids if alive(pid)]
    assert not fleet.folder.exists()
    for port in ports:
        with socket.socket() as probe:
            assert probe.connect_ex(("127.0.0.1", port)) != 0


@pytest.fixture
def short_folder() -> Iterator[Path]:
    """A temporary folder that leaves room in a Unix socket's path, as `tmp_path` may not."""
    with tempfile.TemporaryDirectory() as folder:
        yield Path(folder)


def test_a_failed_start_leaves_nothing(short_folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(short_folder))
    with pytest.raises(ServerError):
        run(Fleet.start(cluster(3, mappings={"a..b": "c"})))
    assert list(short_folder.iterdir()) == []


def test_start_fails_cleanly_if_the_proxy_cannot_start(
    short_folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    supervisor()
    monkeypatch.setattr("tempfile.tempdir", str(short_folder))
    monkeypatch.setattr("natslab._system.python._CALL_MAIN", "raise SystemExit('no wires today')")
    with pytest.raises(ServerError, match="no wires today"):
        run(Fleet.start(cluster(3)))
    long = short_folder / ("a" * 99)
    long.mkdir()
    monkeypatch.setattr("tempfile.tempdir", str(long))
    with pytest.raises(ServerError, match="too long") as e:
        run(Fleet.start(cluster(3)))
    assert "TMPDIR" in e.value.hint
    assert list(short_folder.iterdir()) == [long] and not list(long.iterdir())


def test_cluster_without_a_proxy_has_no_links(wait_for: WaitFor) -> None:
    fleet = run(Fleet.start(cluster(2, wires=False)))
    try:
        run(fleet.wait_ready())
        assert fleet.links == {}
        assert routes(fleet, "n1") == {"n2"}
        with pytest.raises(LabError, match="no server links"):
            fleet.link("n1", "n2")
    finally:
        run(fleet.stop())
