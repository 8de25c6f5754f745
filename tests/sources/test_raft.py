"""The RAFT messages of three real servers on the tape match what the servers report."""

import asyncio
import json
import time
from typing import Any

import nats.errors
import pytest

from natslab.errors import CommandError
from natslab.loop import run
from natslab.playback.filmstrip import build_filmstrip
from natslab.playback.player import Player
from natslab.runtime.lab import Lab
from natslab.servers.cluster import leaders
from natslab.servers.config.topology import cluster, supercluster
from natslab.servers.process import binary
from natslab.sources.raft import source as raft
from natslab.tape.event import Leader, Quorum, Raft, Snap
from tests.kit.waiting import TIMEOUT
from tests.sources.rafting import Raftlab, folded, rafting

pytestmark = pytest.mark.slow

#: No follower starts an election on its own this soon after its leader stopped, in seconds.
ELECTION_TIMEOUT = 2.5
THREE = {"n1", "n2", "n3"}
BOTH = pytest.mark.parametrize("wires", [True, False], ids=["wires", "system account"])


async def agree(lab: Raftlab, group: str, servers: set[str] = THREE) -> None:
    """Assert that the state derived from the messages matches each server's report when idle."""
    deadline = time.monotonic() + 20
    while True:  # the next heartbeat carries the commit index
        await lab.rest()
        said = {s.place: s.data for s in lab.all(Snap, what="raft") if s.data["group"] == group}
        told = folded(lab.tape.between(0, lab.tape.head), group)
        seen = {name: {key: said[name][key] for key in told[name]} for name in told if name in said}
        if (seen == told and set(told) == set(said) == servers) or time.monotonic() > deadline:
            break
    assert set(told) == set(said) == servers
    assert seen == told


def assert_replies_follow_requests(events: list[Raft]) -> None:
    """Assert that every reply follows the request with the same rpc id."""
    asked = set()
    for e in events:
        if e.what in ("vote", "append", "catchup"):
            asked.add((e.rpc, e.a, e.b))
        elif e.rpc:
            assert (e.rpc, e.b, e.a) in asked


@BOTH
def test_election_and_replication_are_recorded(wires: bool) -> None:
    async def go() -> None:
        async with rafting(cluster(3, wires=wires)) as lab:
            group = await lab.stream()
            js = await lab.js()
            for i in range(5):
                await js.publish("S.x", b"secret %d" % i)
            await agree(lab, group)
            await agree(lab, "_meta_")
            snaps = {s.data["group"]: s.data for s in lab.all(Snap, what="group")}
            by = "wire" if wires else "system account"
            peers = ["n1", "n2", "n3"]
            assert snaps == {
                "_meta_": _group("_meta_", "meta", "", peers, by),
                group: _group(group, "stream", "S", peers, by),
            }
            events = lab.all(Raft)
            assert {e.how for e in events} == {"observed" if wires else "inferred"}
            assert all(e.count == 1 and e.source == "raft" and e.place == e.a for e in events)
            assert_replies_follow_requests(events)
            assert not any("secret" in repr(e) for e in events)

            # Five messages become five consecutive entries, sent to both followers and then committed.
            (leader,) = lab.all(Leader, group=group)
            assert leader.how == events[0].how
            for follower in set(peers) - {leader.leader}:
                ours = lab.all(Raft, group=group, what="append", a=leader.leader, b=follower)
                messages = [e for e in ours if e.ops == ["message"]]
                assert [e.index for e in messages] == list(range(1, 6))
                assert {e.term for e in ours} == {leader.term}
                assert [e.commit for e in ours] == sorted(e.commit for e in ours)
                assert ours[-1].commit == 6
                stored = lab.all(Raft, group=group, what="appended", a=follower, b=leader.leader)
                assert all(e.ok for e in stored) and stored[-1].index == 6
            # The candidate received its votes before it became leader.
            (first, *_) = lab.all(Raft, group=group)
            assert (first.what, first.a) == ("vote", leader.leader) and first.n < leader.n
            assert any(
                e.ok and e.n < leader.n for e in lab.all(Raft, group=group, what="voted", b=leader.leader)
            )

    run(go())


def _group(group: str, kind: str, stream: str, peers: list[str], by: str) -> dict[str, Any]:
    return {"group": group, "type": kind, "stream": stream, "consumer": "", "peers": peers, "by": by}


async def kill_leader(lab: Raftlab, group: str) -> None:
    """Kill the leader, check the election that follows, and restart the old leader as a follower."""
    old = lab.leader(group)
    head, term = lab.tape.head, lab.raft.tracker.groups[group].term
    await lab.fleet.servers[old].kill()
    when = lab.tape.now()
    await lab.until(lambda: lab.leader(group) not in (old, ""))
    lab.raft.flush()
    # Its last messages may still be on their way to the proxy.
    events = [e for e in lab.all(Raft, head, group=group) if e.t > when + 0.3]
    nobody, new = lab.all(Leader, head, group=group)[:2]
    vote = next(e for e in events if e.what == "vote")
    granted = next(e for e in events if e.what == "voted" and e.ok and e.b == new.leader)
    first = next(e for e in events if e.what == "append")
    # No requests are sent until a follower has waited 4 to 9 s since the last heartbeat.
    assert all(e.what == "appended" for e in events if e.n < vote.n)
    assert ELECTION_TIMEOUT < vote.t - when < TIMEOUT, vote.t - when
    assert (nobody.leader, nobody.term) == ("", vote.term) and vote.term > term
    assert vote.n < nobody.n < granted.n < first.n < new.n
    assert (first.a, first.term) == (new.leader, new.term) and new.how == "observed"
    await lab.fleet.servers[old].start()
    await lab.until(lambda: lab.all(Raft, new.n, group=group, what="appended", a=old, ok=True), 30)


@pytest.mark.parametrize("times", [1, pytest.param(20, marks=pytest.mark.soak)])
def test_killed_leader_is_replaced_after_the_election_timeout(times) -> None:
    async def go() -> None:
        async with rafting() as lab:
            group = await lab.stream()
            for i in range(times):
                await lab.publish("S.x", b"%d" % i)
                await kill_leader(lab, group)
            await agree(lab, group)
            assert len({(e.leader, e.term) for e in lab.all(Leader, group=group)}) == 2 * times + 1

    run(go())


@BOTH
def test_step_down_transfers_leadership_without_a_timeout(wires: bool) -> None:
    async def go() -> None:
        async with rafting(cluster(3, wires=wires)) as lab:
            group = await lab.stream()
            await lab.rest()
            for _ in range(3):
                head, old, when = lab.tape.head, lab.leader(group), lab.tape.now()
                client = await lab.client()
                await client.request("$JS.API.STREAM.LEADER.STEPDOWN.S", timeout=TIMEOUT)
                await lab.until(lambda old=old: lab.leader(group) not in (old, ""), TIMEOUT)
                events = lab.all(Raft, head, group=group)
                transfer = next(e for e in events if e.ops == ["leader transfer"])
                vote = next(e for e in events if e.what == "vote")
                assert transfer.a == old and vote.a != old
                # Without the proxy they arrive on two connections, which are read in any order.
                assert transfer.n < vote.n or not wires
                _, new = lab.all(Leader, head, group=group)
                assert new.t - when < ELECTION_TIMEOUT and new.leader == vote.a
                await agree(lab, group)
            assert_replies_follow_requests(lab.all(Raft))

    run(go())


def test_unknown_server_version_falls_back_to_monitoring(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(raft, "is_supported", lambda version: False)

    async def go() -> None:
        async with rafting() as lab:
            group = await lab.stream()
            await lab.until(lambda: lab.leader(group))
            head, old = lab.tape.head, lab.leader(group)
            client = await lab.client()
            await client.request("$JS.API.STREAM.LEADER.STEPDOWN.S", timeout=TIMEOUT)
            await lab.until(lambda: lab.leader(group) not in (old, ""), 5)
            assert lab.raft.by == "monitoring" and lab.all(Raft) == []
            assert {s.data["by"] for s in lab.all(Snap, what="group")} == {"monitoring"}
            with pytest.raises(CommandError, match=binary.version()) as refusal:
                build_filmstrip(Player(lab.tape, "raft", ("S",)))
            assert "kill" not in refusal.value.hint
            new = lab.all(Leader, head, group=group)[-1]
            assert new.how == "inferred" and new.term == 2
            said = [s.data for s in lab.all(Snap, what="raft", place=new.leader) if s.data["group"] == group]
            assert (said[-1]["state"], said[-1]["leader"], said[-1]["term"]) == ("LEADER", new.leader, 2)

    run(go())


def test_messages_on_a_held_link_are_marked_as_held() -> None:
    async def go() -> None:
        async with rafting() as lab:
            group = await lab.stream()
            await lab.rest()
            leader = lab.leader(group)
            link = next(link for pair, link in lab.fleet.links.items() if leader in pair)
            (follower,) = set(link.names) - {leader}
            client = await lab.hub.connect("near", lab.fleet.login("app", leader))
            await link.hold()
            head = lab.tape.head
            await client.jetstream().publish("S.x", b"one")
            await lab.until(lambda: lab.all(Raft, head, group=group, what="append", lost="held"))
            await lab.fleet.sync_links()
            # It may still answer a heartbeat from before the hold, but it does not have the message.
            answers = lab.all(Raft, head, group=group, what="appended", a=follower)
            assert all(e.lost == "held" and e.index < 2 for e in answers)
            held = lab.all(Raft, head, group=group, what="append", a=leader, b=follower)
            assert all(e.lost == "held" for e in held)
            other = lab.all(Raft, head, group=group, what="append", a=leader)
            assert any(not e.lost for e in other)
            await link.heal()
            await lab.until(lambda: lab.all(Raft, head, group=group, what="appended", a=follower, index=2))
            await agree(lab, group)
            assert len(lab.all(Leader, group=group)) == 1

    run(go())


def test_raft_reports_are_recorded_only_on_change() -> None:
    async def go() -> None:
        async with rafting() as lab:
            group = await lab.stream()
            await lab.rest()
            head = lab.tape.head
            for _ in range(10):
                await lab.raft.poll()
                await asyncio.sleep(0.1)
            assert lab.all(Snap, head, what="raft") == lab.all(Snap, head, what="group") == []
            leader = lab.leader(group)
            meta_leader = (
                await leaders.find_meta_group(lab.fleet)
            ).leader  # has to answer the deletion below
            frozen = next(name for name in lab.fleet.servers if name not in (leader, meta_leader))
            await lab.fleet.servers[frozen].freeze()
            await asyncio.sleep(3.2)
            await lab.raft.poll()
            await lab.fleet.servers[frozen].thaw()
            said = [s.data for s in lab.all(Snap, head, what="raft", place=leader)]
            silent = [data["peers"][frozen]["seen"] for data in said if data["group"] == group]
            assert len(silent) == 1 and 2.5 < silent[0] < 30

            await lab.fleet.wait_ready()
            js = await lab.js()
            await js.delete_stream("S")
            await lab.until(lambda: lab.all(Snap, head, what="group"))
            (gone,) = lab.all(Snap, head, what="group")
            assert gone.data == {"group": group, "gone": True}
            assert group not in lab.raft.tracker.groups

    run(go())


def test_consumer_raft_group_is_recorded() -> None:
    async def go() -> None:
        async with rafting() as lab:
            await lab.stream()
            js = await lab.js()
            sub = await js.pull_subscribe("S.>", "C")
            await lab.publish("S.x", b"one")
            (msg,) = await sub.fetch(1, timeout=TIMEOUT)
            await msg.ack_sync(TIMEOUT)
            await lab.until(lambda: lab.group("S", "C"))
            group = lab.group("S", "C")
            await lab.rest()
            ops = {op for e in lab.all(Raft, group=group) for op in e.ops}
            assert {"peers", "delivered", "ack"} <= ops
            # The group may be reported once before its names or peers are known.
            *_, snap = [s.data for s in lab.all(Snap, what="group") if s.data["group"] == group]
            assert (snap["type"], snap["stream"], snap["consumer"]) == ("consumer", "S", "C")

    run(go())


def test_catchup_of_a_new_peer_is_recorded() -> None:
    async def go() -> None:
        async with rafting() as lab:
            group = await lab.stream()
            await lab.publish("S.x", b"one")
            new = (await lab.fleet.add()).name
            away = next(n for n in lab.fleet.servers if n not in (new, lab.leader(group)))
            client = await lab.client()
            head = lab.tape.head
            body = json.dumps({"peer": away}).encode()
            await client.request("$JS.API.STREAM.PEER.REMOVE.S", body, timeout=TIMEOUT)
            await lab.until(lambda: lab.all(Raft, head, group=group, what="catchup", b=new))
            gone = {"group": group, "gone": True}
            await lab.until(lambda: lab.all(Snap, head, what="raft", place=away, data=gone))
            await lab.rest()
            peers = [s.data["peers"] for s in lab.all(Snap, what="group") if s.data["group"] == group]
            assert new in peers[-1] and away not in peers[-1]
            missed = next(e for e in lab.all(Raft, head, group=group, what="appended", a=new) if not e.ok)
            catchup = lab.all(Raft, head, group=group, what="catchup", a=lab.leader(group), b=new)
            assert missed.n < catchup[0].n
            assert_replies_follow_requests(lab.all(Raft))

    run(go())


def test_every_raft_message_is_counted_under_load() -> None:
    """An independent subscriber to `$NRG.>` gets the same count."""

    async def go() -> None:
        async with rafting() as lab:
            group = await lab.stream()
            await lab.rest()
            leader = lab.leader(group)
            heard: list[str] = []

            async def hear(msg: Any) -> None:
                heard.append(msg.subject)

            others = await lab.fleet.system_client(leader)
            await others.subscribe(f"$NRG.AE.{group}", cb=hear)
            await others.flush()
            await others.flush()
            # An answer is unknown if its request crossed before the source began to listen.
            head, unknown = lab.tape.head, lab.raft.tracker.unknown
            js = await lab.js()
            for _ in range(3):
                await asyncio.gather(*(js.publish("S.x", b"." * 100) for _ in range(500)))
            await lab.rest()
            await others.flush()

            def counts() -> list[int]:
                """For each follower, the appends that it received and its answers."""
                lab.raft.flush()
                return [
                    sum(e.count for e in lab.all(Raft, head, group=group, **fields))
                    for name in THREE - {leader}
                    for fields in ({"what": "append", "b": name}, {"what": "appended", "a": name})
                ]

            # A publish needs only one follower, so the other may still be behind.
            await lab.until(lambda: counts() == [len(heard)] * 4)
            assert sum(e.count for e in lab.all(Raft)) == lab.raft.tracker.emitted
            assert lab.raft.tracker.unknown == unknown
            await agree(lab, group)

    run(go())


async def run_under_load(watch: bool, wires: bool, seconds: float) -> tuple[Any, ...]:
    """Load a cluster. Return whether all leaders and terms were unchanged, then what a client observed."""
    async with rafting(cluster(3, wires=wires), watch=watch) as lab:
        js = await lab.js()
        await lab.make("S")
        before = await _terms(lab)
        assert len(before) == 6
        client = await lab.client()
        nobody = 0
        end = asyncio.get_running_loop().time() + seconds
        sent = 0
        while asyncio.get_running_loop().time() < end or sent < 50:
            await asyncio.gather(*(js.publish("S.x", b"%d" % i) for i in range(20)))
            sent += 20
            with pytest.raises(nats.errors.NoRespondersError):
                await client.request("nobody", timeout=TIMEOUT)
            nobody += 1
            await asyncio.sleep(0.02)
        after = await _terms(lab)
        sub = await js.pull_subscribe("S.>", "C")
        fetched = await sub.fetch(50, timeout=TIMEOUT)
        for msg in fetched:
            await msg.ack_sync(TIMEOUT)
        info = await js.stream_info("S")
        consumer = await js.consumer_info("S", "C")
        assert info.state.messages == sent and nobody
        return (
            before == after,
            [m.data for m in fetched],
            consumer.num_ack_pending,
            sorted(c.name for c in await js.consumers_info("S")),
            [str(e) for e in client.mishaps],
        )


async def _terms(lab: Raftlab) -> dict[str, Any]:
    """Return each group's term and leader as every server reports them, once all know their leaders."""
    for _ in range(100):
        told: dict[str, Any] = {}
        for name in lab.fleet.servers:
            for body in ({}, {"account": "A"}):
                for groups in (await lab.fleet.query(name, "raftz", **body)).values():
                    for group, report in groups.items():
                        if isinstance(report, dict) and "term" in report:
                            told[group.partition("-R3")[0], name] = report["term"], report.get("leader", "")
        if len(told) == 6 and all(leader for _, leader in told.values()):
            break
        await asyncio.sleep(0.1)
    return told


@BOTH
def test_raft_source_does_not_change_client_behaviour(wires: bool) -> None:
    alone = run(run_under_load(False, wires, 1.0))
    watched = run(run_under_load(True, wires, 1.0))
    assert alone == watched
    assert alone[0], "nobody lost the lead"


@pytest.mark.soak
@BOTH
def test_raft_source_causes_no_election(wires: bool) -> None:
    for watch in (False, True):
        assert run(run_under_load(watch, wires, 60.0))[0]


def test_observer_cannot_publish_raft_messages() -> None:
    """The connections that receive RAFT messages are not allowed to send them."""

    async def go() -> None:
        async with rafting(cluster(3, wires=False)) as lab:
            group = await lab.stream()
            await lab.rest()
            system = await lab.fleet.system_client("n1")
            head, before = lab.tape.head, lab.raft.tracker.groups[group].term
            for _ in range(3):
                await system.publish(f"$NRG.V.{group}", b"\xff" * 24 + b"fjFyEjc1", reply="$NRG.R.x")
            await system.flush()
            await asyncio.sleep(0.3)
            assert lab.all(Raft, head, group=group, what="vote") == []
            assert lab.raft.tracker.groups[group].term == before

    run(go())


@pytest.mark.soak
def test_quorum_loss_and_recovery_are_recorded() -> None:
    async def go() -> None:
        async with rafting() as lab:
            group = await lab.stream()
            await lab.rest()
            leader = lab.leader(group)
            frozen = [name for name in lab.fleet.servers if name != leader]
            for name in frozen:
                await lab.fleet.servers[name].freeze()
            await lab.until(lambda: lab.all(Quorum, group=group), 40)
            await lab.until(lambda: lab.all(Quorum, group="_meta_"), 40)
            for name in frozen:
                await lab.fleet.servers[name].thaw()
            await lab.until(lambda: len(lab.all(Quorum, group=group)) == 2, 40)
            await lab.until(lambda: len(lab.all(Quorum, group="_meta_")) == 2, 40)
            await asyncio.sleep(5)
            for one in (group, "_meta_"):
                assert [q.lost for q in lab.all(Quorum, group=one)] == [True, False]
            await agree(lab, group)

    run(go())


@pytest.mark.soak
def test_isolated_leader_is_superseded_by_the_later_term() -> None:
    """It still claims to lead for a while, but the later term wins and the group keeps its quorum."""

    async def go() -> None:
        async with rafting() as lab:
            group = await lab.stream()
            await lab.publish("S.x", b"one")
            await lab.rest()
            old, head = lab.leader(group), lab.tape.head
            for link in lab.fleet.links.values():
                if old in link.names:
                    await link.cut()
            await lab.until(lambda: lab.leader(group) not in (old, ""))
            await lab.raft.poll()
            said = [s.data for s in lab.all(Snap, what="raft", place=old) if s.data["group"] == group]
            assert said[-1]["state"] == "LEADER" and said[-1]["term"] == 1
            await asyncio.sleep(25)
            nobody, new = lab.all(Leader, head, group=group)
            assert (nobody.leader, nobody.term, new.term) == ("", 2, 2) and new.leader != old
            for link in lab.fleet.links.values():
                if old in link.names:
                    await link.heal()
            await lab.until(lambda: lab.all(Raft, head, group=group, what="catchup", b=old), 40)
            await agree(lab, group)
            # The old leader has campaigned alone. If it has passed term 2, that forces another election.
            elected = [e for e in lab.all(Leader, head, group=group) if e.leader]
            assert old not in {e.leader for e in elected} and len({e.term for e in elected}) == len(elected)
            reports = {s.place: s.data for s in lab.all(Snap, what="raft") if s.data["group"] == group}
            last = reports[elected[-1].leader]
            assert (last["state"], last["term"]) == ("LEADER", elected[-1].term)
            assert lab.all(Quorum, group=group) == []

    run(go())


@pytest.mark.soak
def test_supercluster_meta_group_messages_are_recorded_once() -> None:
    """They cross gateways and routes, and each is attributed to its real recipient."""

    async def go() -> None:
        async with rafting(supercluster({"EAST": 3, "WEST": 3})) as lab:
            group = await lab.stream()
            for i in range(5):
                await lab.publish("S.x", b"%d" % i)
            servers = set(lab.fleet.servers)
            await agree(lab, "_meta_", servers)
            (snap,) = [s.data for s in lab.all(Snap, what="group") if s.data["group"] == group]
            await agree(lab, group, set(snap["peers"]))
            await asyncio.sleep(3)
            # An answer is unknown if its request crossed before the source began to listen.
            leader, head, unknown = lab.leader("_meta_"), lab.tape.head, lab.raft.tracker.unknown
            await asyncio.sleep(5)
            for other in servers - {leader}:
                for a, b in ((leader, other), (other, leader)):
                    assert 4 <= len(lab.all(Raft, head, group="_meta_", a=a, b=b)) <= 6
            assert_replies_follow_requests(lab.all(Raft))
            assert all(e.rpc for e in lab.all(Raft, head, what="appended"))
            assert lab.raft.tracker.unknown == unknown

    run(go())


def test_three_server_lab_records_raft_events() -> None:
    with Lab.up(servers=3) as lab:
        lab.refresh()
        events = lab.tape.between(0, lab.tape.head)
        assert any(isinstance(e, Leader) and e.group == "_meta_" for e in events)
        assert any(isinstance(e, Raft) and e.group == "_meta_" for e in events)
        whats = {e.what for e in events if isinstance(e, Snap)}
        assert {"group", "raft"} <= whats


def test_single_server_lab_records_no_raft_events() -> None:
    with Lab.up() as lab:
        lab.refresh()
        events = lab.tape.between(0, lab.tape.head)
        assert not any(isinstance(e, Snap) and e.what in ("group", "raft") for e in events)
