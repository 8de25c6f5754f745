"""Leader and replica commands on three real servers, checked against the servers' monitoring reports."""

from __future__ import annotations

import contextlib
import json
import re
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from natslab.clients.jsapi import JetStreamError
from natslab.commands.completion import complete
from natslab.commands.jetstream.leadership import Led
from natslab.errors import (
    ClientError,
    CommandError,
    LabError,
    NatslabError,
    NobodyLeads,
    NoResponders,
    Timeout,
)
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.tape.event import Snap, Store
from tests.kit.lost_quorum import lose_quorum
from tests.kit.refusals import all_refused, by_role, refused
from tests.kit.streams import Bench, refusal
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions, stable

pytestmark = [pytest.mark.lab(servers=3), pytest.mark.slow]

NAMES = ("n1", "n2", "n3")


def reported_leaders(lab: Lab, stream: str) -> dict[str, str]:
    """Map each running server that has a replica of the stream to the leader that it reports."""
    found = {}
    for name, server in lab.fleet.servers.items():
        if server.state != "up":
            continue
        said = run(lab.fleet.query(name, "jsz", accounts=True, streams=True))
        for account in said.get("account_details") or []:
            for one in account.get("stream_detail") or []:
                if one["name"] == stream:
                    found[name] = one["cluster"].get("leader", "")
    return found


def other_server(lab: Lab, leader: str) -> str:
    return next(n for n in lab.fleet.servers if n != leader)


class TestReplicas:
    def test_stream_add_shows_leader_and_replicas(self, lab: Lab, go: Bench) -> None:
        made = go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
        assert set(reported_leaders(lab, "ORDERS")) == set(NAMES)
        leader = made.cluster.leader
        followers = sorted(set(NAMES) - {leader})
        assert [r.name for r in made.cluster.replicas if r.current] == followers
        text = repr(made)
        assert re.search(rf"^ *Leader: {leader}$", text, re.M)
        for name in followers:
            assert re.search(rf"^ *Replica: {name}, current$", text, re.M)
        assert "ago" not in text

    def test_interest_stream_can_be_read(self, go: Bench) -> None:
        go("js stream add EVENTS --subjects events --retention interest --replicas 3")
        go("js consumer add EVENTS keeper --pull")
        go("pub events hello -J")
        assert go("sub --stream EVENTS --all --count 1 --wait 10s").messages[0].data == b"hello"

    def test_info_waits_for_replicas_to_catch_up(self, lab: Lab, go: Bench) -> None:
        go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
        for _ in range(20):
            go("pub orders.a x -J --count 5")
            info = go("js stream info ORDERS")
            assert not [r for r in info.cluster.replicas if r.get("lag") or not r.current]

    def test_oversized_stream_hint_suggests_max_bytes(self, lab: Lab) -> None:
        error = refusal("js stream add BIG --subjects big --storage memory --max-bytes 500000000 --defaults")
        assert "--max-bytes" in error.hint
        assert "replicas" not in str(error)

    def test_more_replicas_than_servers_is_refused(self, lab: Lab, go: Bench, snapshot) -> None:
        error = refusal("js stream add FIVE --subjects five --replicas 5 --defaults")
        assert isinstance(error, JetStreamError)
        assert error.code == 10005
        assert mentions(error, "FIVE", "5 replicas", "3 servers", "--replicas 3")
        assert stable(error) == snapshot
        go("js stream add ORDERS --subjects 'orders.>' --defaults")
        refused("js stream edit ORDERS --replicas 5 -f", JetStreamError, "ORDERS", "5 replicas")
        refused("js kv add C --replicas 5", JetStreamError, "KV_C", "5 replicas")
        assert go("js stream info ORDERS").config.num_replicas == 1

    def test_unknown_placement_is_refused(self, lab: Lab, go: Bench, snapshot) -> None:
        table = {"--replicas 3 --cluster WEST": "WEST C1", "--tag ssd --tag eu": "ssd"}
        assert all_refused(JetStreamError, table, "js stream add A --subjects a {} --defaults") == snapshot
        assert go("js stream add A --subjects a --replicas 3 --cluster C1 --defaults").config.placement == {
            "cluster": "C1"
        }

    def test_edit_scales_one_replica_to_three(self, lab: Lab, go: Bench, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>' --defaults -q")
        go("pub orders.a x -J --count 200")
        assert len(reported_leaders(lab, "ORDERS")) == 1
        changed = go("js stream edit ORDERS --replicas 3 -f")
        assert "num_replicas: 1 -> 3" in repr(changed) and repr(changed) == snapshot
        assert set(reported_leaders(lab, "ORDERS")) == set(NAMES)
        assert all(r["current"] for r in changed.cluster["replicas"])

    def test_reports_star_the_leader(self, lab: Lab, go: Bench) -> None:
        leader = go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults").cluster.leader
        row = go("js stream report").rows[0]
        assert row[-1] == ", ".join(f"{n}*" if n == leader else n for n in NAMES)
        assert go("js stream report --leaders").leads == [[leader, "1"]]
        assert go(f"js stream find --leader {leader} --names").names == ["ORDERS"]
        assert go(f"js stream find --leader {other_server(lab, leader)} --names").names == []
        assert go(f"js stream find --server-name {other_server(lab, leader)} --names").names == ["ORDERS"]
        first = go("js consumer add ORDERS W --pull --defaults").cluster.leader
        row = go("js consumer report ORDERS").rows[0]
        assert row[-1] == ", ".join(f"{n}*" if n == first else n for n in NAMES)

    def test_kv_info_shows_replicas(self, lab: Lab, go: Bench) -> None:
        go("js kv add CFG --replicas 3")
        text = repr(go("js kv info CFG"))
        assert "Cluster Information:" in text
        assert len(re.findall(r"Replica: n\d, current", text)) == 2


class TestStepDown:
    def test_new_leader_keeps_the_messages(self, lab: Lab, go: Bench, wait_for, snapshot) -> None:
        before = go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults").cluster.leader
        go("pub orders.a x -J --count 3")
        led = go("js stream cluster step-down ORDERS")
        assert isinstance(led, Led)
        assert led.before == before != led.leader
        assert by_role(repr(led), new=led.leader) == snapshot
        assert 0 < led.took < TIMEOUT
        wait_for(lambda: set(reported_leaders(lab, "ORDERS").values()) == {led.leader})  # a follower may lag
        assert go("js stream info ORDERS").state.messages == 3

    def test_preferred_server_becomes_leader(self, lab: Lab, go: Bench) -> None:
        leader = go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults").cluster.leader
        for verb in ("step-down", "stepdown", "sd", "elect", "down", "d"):
            leader = other_server(lab, leader)
            led = go(f"js stream cluster {verb} ORDERS --preferred {leader}")
            assert led.leader == leader
            assert not led.notes
            assert reported_leaders(lab, "ORDERS")[leader] == leader

    def test_preferred_is_unknown_or_already_leader(self, lab: Lab, go: Bench, snapshot) -> None:
        leader = go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults").cluster.leader
        command = "js stream cluster step-down ORDERS --preferred"
        assert refused(f"{command} n9", CommandError, "n9", "ORDERS", *NAMES) == snapshot
        led = go(f"{command} {leader}")
        assert led.before == led.leader == leader
        assert by_role(repr(led), leader=leader) == snapshot
        assert go("js stream info ORDERS").cluster.leader == leader

    def test_single_replica_stream_is_refused(self, lab: Lab, go: Bench, snapshot) -> None:
        holder = go("js stream add ONE --subjects one --defaults").cluster.leader
        text = refused(
            "js stream cluster step-down ONE", NatslabError, holder, "stream edit ONE --replicas 3"
        )
        assert by_role(text) == snapshot

    def test_unknown_stream_or_consumer_is_refused(self, lab: Lab, go: Bench, snapshot) -> None:
        refused("js stream cluster step-down NOPE", JetStreamError, "NOPE", 10059)
        go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
        assert refused("js consumer cluster step-down ORDERS X", NatslabError, "ORDERS", "X") == snapshot

    def test_consumer_keeps_its_position(self, lab: Lab, go: Bench, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
        before = go("js consumer add ORDERS W --pull --defaults").cluster.leader
        go("pub orders.a x -J --count 5")
        assert [m.seq for m in go("js consumer next ORDERS W --count 2 --ack")] == [1, 2]
        wanted = other_server(lab, before)
        led = go(f"js consumer cluster down ORDERS W --preferred {wanted}")
        assert (led.before, led.leader) == (before, wanted)
        assert by_role(repr(led), new=wanted) == snapshot
        assert go("js consumer info ORDERS W").cluster.leader == wanted
        assert [m.seq for m in go("js consumer next ORDERS W --count 2 --ack")] == [3, 4]

    def test_explain_shows_the_step_down_request(self, lab: Lab, go: Bench) -> None:
        said = go("js stream cluster step-down ORDERS --preferred n2 --explain").bytes
        assert said[0].startswith("PUB $JS.API.STREAM.LEADER.STEPDOWN.ORDERS _INBOX.")
        assert json.loads(said[1]) == {"placement": {"preferred": "n2"}}

    def test_trace_shows_the_step_down_request(self, lab: Lab, go: Bench) -> None:
        go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
        text = repr(go("js stream cluster step-down ORDERS --trace"))
        assert ">>> $JS.API.STREAM.LEADER.STEPDOWN.ORDERS" in text


class TestBalance:
    def test_stream_leaders_are_balanced(self, lab: Lab, go: Bench, snapshot) -> None:
        for i in range(6):
            go(f"js stream add S{i} --subjects s{i} --replicas 3 --defaults")
            if reported_leaders(lab, f"S{i}")["n1"] != "n1":
                go(f"js stream cluster step-down S{i} --preferred n1")
        made = go("js stream cluster balance")
        assert made.leaders == {"n1": 2, "n2": 2, "n3": 2}
        assert len(made.moves) == 4
        assert repr(made) == snapshot
        leads = [lab.leader(f"S{i}") for i in range(6)]
        assert {n: leads.count(n) for n in NAMES} == made.leaders
        assert go("js stream cluster balance").moves == []

    def test_consumer_leaders_are_balanced(self, lab: Lab, go: Bench) -> None:
        go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
        for i in range(3):
            if go(f"js consumer add ORDERS C{i} --pull --defaults").cluster.leader != "n2":
                go(f"js consumer cluster step-down ORDERS C{i} --preferred n2")
        made = go("js consumer cluster balance ORDERS")
        assert made.leaders == {"n1": 1, "n2": 1, "n3": 1}
        rows = {row[0]: row[-1] for row in go("js consumer report ORDERS").rows}
        assert sum("n2*" in cell for cell in rows.values()) == 1

    def test_nothing_to_balance_is_reported(self, lab: Lab, go: Bench, snapshot) -> None:
        texts = {"no stream": refused("js stream cluster balance", NatslabError)}
        go("js stream add ONE --subjects one --defaults")
        texts["one replica"] = refused("js stream cluster balance", NatslabError)
        go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
        (texts["note"],) = go("js stream cluster balance").notes
        texts["no consumer"] = refused("js consumer cluster balance ORDERS", NatslabError, "ORDERS")
        assert refused("js stream cluster balance --leader n9", NatslabError) == texts["no stream"]
        assert texts == snapshot


class TestPeerRemove:
    def test_refused_without_a_spare_server(self, lab: Lab, go: Bench, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
        assert refused("js stream cluster peer-remove ORDERS n3", JetStreamError, 10075, *NAMES) == snapshot
        assert set(reported_leaders(lab, "ORDERS")) == set(NAMES)

    def test_another_server_takes_over(self, lab: Lab, go: Bench, wait_for, snapshot) -> None:
        made = go("js stream add PAIR --subjects pair --replicas 2 --defaults")
        go("pub pair x -J --count 50")
        peers = {made.cluster.leader, made.cluster.replicas[0]["name"]}
        spare = (set(NAMES) - peers).pop()
        gone = made.cluster.replicas[0]["name"]
        removed = go(f"js stream cluster peer-remove PAIR {gone}")
        assert by_role(repr(removed), removed=gone, spare=spare) == snapshot
        info = go("js stream info PAIR")
        assert info.state.messages == 50
        assert {info.cluster.leader, *(r.name for r in info.cluster.replicas)} == (peers - {gone}) | {spare}
        wait_for(lambda: set(reported_leaders(lab, "PAIR")) == (peers - {gone}) | {spare})

    def test_removing_the_only_replica_is_refused(self, lab: Lab, go: Bench, snapshot) -> None:
        peer = go("js stream add ONE --subjects one --defaults").cluster.leader
        go("pub one x -J --count 2")
        text = refused(f"js stream cluster peer-remove ONE {peer}", CommandError, peer, "ONE", "2 messages")
        assert by_role(text) == snapshot
        assert go("js stream info ONE").state.messages == 2

    def test_unknown_or_missing_peer_is_refused(self, lab: Lab, go: Bench, snapshot) -> None:
        go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
        table = {"n9": "n9 n1 n2 n3", "": ""}
        assert all_refused(CommandError, table, "js stream cluster peer-remove ORDERS {}") == snapshot


class TestMeta:
    def leader(self, lab: Lab) -> str:
        found = {name: run(lab.fleet.query(name, "raftz"))["SYS"]["_meta_"] for name in lab.fleet.servers}
        return next(n for n, group in found.items() if group["state"] == "LEADER")

    def test_step_down_changes_the_meta_leader(self, lab: Lab, go: Bench, snapshot) -> None:
        before = self.leader(lab)
        led = go("server raft step-down")
        assert led.before == before != led.leader == self.leader(lab)
        assert by_role(repr(led), new=led.leader) == snapshot
        wanted = other_server(lab, led.leader)
        assert go(f"server cluster elect --host {wanted}").leader == wanted == self.leader(lab)

    def test_step_down_to_unknown_or_current_leader(self, lab: Lab, go: Bench, snapshot) -> None:
        leader = self.leader(lab)
        assert refused("server raft step-down --host n9", CommandError, "n9", *NAMES) == snapshot
        led = go(f"server raft step-down --host {leader}")
        assert (led.before, led.leader, led.took) == (leader, leader, 0)
        assert refused("server raft step-down --cluster WEST", JetStreamError, 10005) == snapshot
        assert self.leader(lab) == leader

    def test_removing_needs_force_and_a_name(self, lab: Lab, go: Bench, snapshot) -> None:
        leader = self.leader(lab)
        refused(f"server raft peer-remove {leader} -f", CommandError, leader, "server raft step-down")
        one = other_server(lab, leader)
        refused(f"server raft peer-remove {one}", CommandError, f"%nats server raft peer-remove {one} -f")
        assert refused("server raft peer-remove n9 -f", CommandError, "n9", *NAMES) == snapshot
        assert run(lab.fleet.query(leader, "jsz"))["meta_cluster"]["cluster_size"] == 3


class TestUnavailableServers:
    """With two of three servers unavailable there is no quorum, and errors say which servers and why."""

    def create_stream(self, go: Bench) -> None:
        end = time.monotonic() + 30
        while True:
            try:
                go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
                break
            except JetStreamError as e:  # the cluster is still recovering from the previous test
                if e.code != 10005 or time.monotonic() > end:
                    raise
                time.sleep(0.2)
        go("pub orders.a x -J")

    def test_errors_name_down_and_frozen_servers(self, lab: Lab, go: Bench, snapshot) -> None:
        self.create_stream(go)
        lab.server("n2").kill()
        lab.server("n3").freeze()
        for line in (
            "pub orders.a x -J",
            "js stream add X --subjects x --replicas 3 --defaults",
            "js consumer add ORDERS W --pull --defaults",
        ):
            error = refusal(f"{line} --on n1 --timeout 700ms")
            assert mentions(error.what, "JetStream", 2, 3, "n1", "n2", "down", "n3", "frozen"), line
            assert mentions(error.hint, "%natslab restart n2", "%natslab thaw n3")
            # a leader may have the message, and stores it once it has a quorum again
            if line.startswith("pub"):
                assert error.hint.endswith("%natslab thaw n3") != isinstance(error, Timeout)
            assert isinstance(error, (Timeout, NoResponders, JetStreamError))
        listed = go("server ls")
        assert [(r["name"], r["state"]) for r in listed] == [("n1", "up"), ("n2", "down"), ("n3", "frozen")]
        notes = go("server report health").notes
        assert mentions(notes[0], "n2", "down") and mentions(notes[1], "n3", "frozen") and notes == snapshot

    @pytest.mark.alone
    def test_every_command_names_the_down_servers(self, lab: Lab, go: Bench, tmp_path: Path) -> None:
        """Each command names the down servers or succeeds, and no data is lost."""
        self.create_stream(go)
        answered = []
        for line in lose_quorum(lab, tmp_path):
            said: NatslabError | None = None
            try:
                go(f"{line} --on n1 --timeout 700ms")
                answered.append(line)
            except NatslabError as e:
                said = e
            if said is None:
                continue
            if mentions(said.what, "n2", "n3", "down"):
                assert mentions(said.hint, "%natslab restart n2", "%natslab restart n3"), line
            else:  # n1 still led the meta group when it was asked to remove OLD, and reports that early
                assert " OLD" in line and mentions(said.what, "OLD", "deleted"), (line, said)
        assert "server report jetstream" in answered and "stream add X" not in " ".join(answered)
        for line in ("kill leader(ORDERS)", "freeze meta"):
            error = refusal(f"natslab {line}")
            # a leader takes a few seconds to notice that it has no quorum
            if isinstance(error, NobodyLeads):
                assert mentions(error, "n2", "n3", "down", "%natslab restart n2", "%natslab restart n3")
            else:
                assert mentions(error, "n1", "--force")
        refused("natslab add", LabError, "n4")
        refused("natslab remove n3", LabError, "n3")
        assert tuple(lab.servers) == NAMES
        for name in ("n2", "n3"):
            lab.server(name).start()
        end = time.monotonic() + 30
        while True:
            try:
                assert go("pub orders.a x -J").seq >= 2
                assert repr(go("js stream get ORDERS 1")).endswith("\n\nx")
                assert repr(go("js kv get CFG a --raw")) == "1"
                return
            except NatslabError as e:
                claims_no_stream = isinstance(e, NoResponders) and mentions(e.what, "orders.a")
                if claims_no_stream or time.monotonic() > end:
                    raise
                time.sleep(0.2)

    def test_errors_name_a_leader_that_was_just_killed(self, lab: Lab, go: Bench, snapshot) -> None:
        self.create_stream(go)
        gone = go("js stream info ORDERS").cluster.leader
        asked = other_server(lab, gone)
        lab.server(gone).kill()
        error = refusal(f"pub orders.a x -J --on {asked} --timeout 1s")
        assert by_role(error.what, killed=gone) == snapshot
        refused(f"js stream info ORDERS --on {asked} --timeout 1s", ClientError, gone, "leader")
        assert by_role(refused("natslab kill leader(ORDERS)", NobodyLeads, "ORDERS")) == snapshot

    @pytest.mark.parametrize("seen", [True, False])
    def test_errors_name_the_down_host_of_an_r1_stream(
        self, lab: Lab, go: Bench, seen: bool, wait_for: Callable[..., float], snapshot
    ) -> None:
        """No other server reports the stream, so the lab remembers its host, even if it was just created."""

        def is_name_free() -> bool:
            events = lab.tape.between(lab.tape.first, lab.tape.head)
            reports = [e.data for e in events if isinstance(e, Snap) and e.what == "stream"]
            return [True, *(bool(data.get("gone")) for data in reports if data["name"] == "ONE")][-1]

        lab.refresh()
        wait_for(is_name_free)  # or the deletion of an earlier test's ONE would seem to be that of this one
        go("js stream add ONE --subjects one --defaults")
        head = lab.tape.head
        go("pub one x -J")
        if seen:
            lab.settle(3)
        wait_for(lambda: any(isinstance(e, Store) for e in lab.tape.between(head, lab.tape.head)))
        holder = lab.leader("ONE")
        lab.server(holder).kill()
        texts = set()
        for line in ("pub one x -J", "js stream info ONE", "js stream get ONE 1", "js stream purge ONE -f"):
            error = refusal(f"{line} --timeout 700ms")
            assert mentions(error, "ONE", "down", f"%natslab restart {holder}"), line
            texts.add(by_role(error.what, holder=holder))
        assert len(texts) == 1 and texts.pop() == snapshot
        assert by_role(refused("natslab kill leader(ONE)", LabError, "ONE", holder)) == snapshot
        assert not mentions(refused("pub nowhere x -J --timeout 700ms", ClientError, "nowhere"), holder)

    def test_errors_and_reports_name_an_isolated_server(self, lab: Lab, go: Bench, snapshot) -> None:
        self.create_stream(go)
        lab.isolate("n1")
        error = refusal("js stream add X --subjects x --replicas 3 --defaults --on n1 --timeout 700ms")
        assert mentions(error.what, "JetStream", 2, 3, *NAMES)
        assert mentions(error.hint, "%natslab heal", "--on n2")
        # Seen from the other side, n1 is missing and the other two have a quorum.
        states = {r["name"]: r["state"] for r in go("server ls")}
        assert states == {"n1": "cut off from n2", "n2": "up", "n3": "up"}
        assert {r["name"]: r["state"] for r in go("server ls --on n1")}["n2"] == "cut off from n1"
        (note,) = go("server report routes").notes
        assert mentions(note, "n1", "n2") and note == snapshot
        assert go("server info n1").name == "n1"

    def test_reply_of_an_isolated_leader_is_marked_stale(
        self, lab: Lab, go: Bench, wait_for: Callable[..., float], snapshot
    ) -> None:
        self.create_stream(go)
        if lab.leader("ORDERS") != "n1":
            go("js stream cluster step-down ORDERS --preferred n1")
        lab.isolate("n1")
        # n1 still considers itself the leader
        for line in ("stream info ORDERS", "stream get ORDERS 1"):
            (note,) = go(f"js {line} --on n1").notes
            assert mentions(note, "n1", 1, 3) and note == snapshot, line

        def sure() -> bool:
            try:
                return bool(go("js stream get ORDERS 1 --on n2").notes == [])
            except NatslabError:  # the others elect a leader
                return False

        wait_for(sure)

    def test_error_names_the_clients_frozen_server(self, lab: Lab, go: Bench, snapshot) -> None:
        self.create_stream(go)
        client = run(lab.client("you"))
        lab.server(client.server).freeze()
        error = refusal("js stream info ORDERS --timeout 500ms")
        assert by_role(error.what, frozen=client.server) == snapshot
        assert f"%natslab thaw {client.server}" in error.hint
        assert "--on n" in error.hint

    def test_two_of_three_are_enough(self, lab: Lab, go: Bench) -> None:
        self.create_stream(go)
        wanted = go("js stream info ORDERS").cluster.leader
        victim = next(n for n in NAMES if n not in (wanted, run(lab.client("you")).server))
        lab.server(victim).kill()
        assert go("pub orders.a x -J").seq == 2
        assert any(mentions(note, victim, "down") for note in go("server report jetstream").notes)
        check = go("server check meta --expect 3 --lag-critical 100 --seen-critical 1ns")
        assert check.status == "CRITICAL" and (not check.perf or mentions(check.criticals, 2))

    def test_no_responders_does_not_blame_a_down_server(self, lab: Lab, go: Bench) -> None:
        lab.server("n2").kill()
        assert not mentions(
            refused("request nobody.there x --timeout 500ms", NoResponders, "nobody.there"), "n2"
        )


def test_lists_show_offline_counts_as_unknown(
    tmp_path: Path, go: Bench, wait_for: Callable[..., float], snapshot
) -> None:
    go("js kv add CFG")
    go("js kv put CFG a 1")
    go("js consumer add KV_CFG c")
    holder = go("js stream info KV_CFG").cluster.leader
    here = next(name for name in NAMES if name != holder)
    go(f"natslab term {holder}")

    def noticed() -> bool:  # by the remaining servers, which first elect a leader
        with contextlib.suppress(NatslabError):
            return bool(go(f"js stream ls --all --on {here}").notes)
        return False

    wait_for(noticed)
    listed = go(f"js stream ls --all --on {here}")
    assert mentions(listed.notes[0], "KV_CFG") and listed.notes == snapshot
    assert listed.rows == [["KV_CFG", "", "?", "?"]] and listed[0].state.messages is None
    refused(f"account backup {tmp_path} --on {here}", ClientError, "KV_CFG", "-f")
    assert go(f"js kv ls --on {here}").rows == [["CFG", "", "?", "?"]]
    assert go(f"js consumer ls KV_CFG --on {here}").rows == [["c", "", "Pull", "?", "?"]]
    assert "?" in repr(go(f"js stream report --all --on {here}"))
    assert not len(go(f"js stream find --empty --on {here}"))


class TestConnectionFlags:
    def test_on_selects_the_server(self, lab: Lab, go: Bench) -> None:
        for name in NAMES:
            assert go(f"rtt 1 --on {name}").server == name
            assert go(f"server request variables --on {name} --name {name}")[name].data.server_name == name
        refused("js stream ls --on n9", NatslabError, "n9", *NAMES)

    def test_as_names_the_client(self, lab: Lab, go: Bench) -> None:
        go("pub a b --as bob")
        assert "bob" in lab.hub.clients
        assert any(c["name"] == "bob" for c in go("server report connections"))


def test_cluster_commands_complete_their_arguments(lab: Lab, go: Bench) -> None:
    table = [
        ("js stream cluster step-down ORDERS --preferred ", ["n1", "n2", "n3"]),
        ("js stream cluster peer-remove ORDERS ", ["n1", "n2", "n3"]),
        ("js stream cluster peer-remove ONE ", 1),
        ("js stream cluster step-down ", ["ONE", "ORDERS"]),
        ("js consumer cluster step-down ORDERS W --preferred n", ["n1", "n2", "n3"]),
        ("js consumer cluster step-down ORDERS ", ["W"]),
        ("nats server raft step-down --host ", ["n1", "n2", "n3"]),
        ("nats server raft peer-remove ", ["n1", "n2", "n3"]),
        ("nats server config reload n", ["n1", "n2", "n3"]),
        ("nats server info ", ["n1", "n2", "n3"]),
        ("nats rtt --on ", ["n1", "n2", "n3"]),
        ("nats server report jetstream --account ", ["A", "LAB", "SYS"]),
        ("nats server report routes --cluster ", ["C1"]),
        ("nats server request raft --group S", 2),
        ("nats server request variables --name ", ["n1", "n2", "n3"]),
        ("js stream find --leader ", ["n1", "n2", "n3"]),
    ]
    go("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
    go("js stream add ONE --subjects one --defaults")
    go("js consumer add ORDERS W --pull --defaults")
    for text, expected in table:
        tree, _, rest = text.partition(" ")
        words = sorted(word for word, _ in complete(tree, rest)[0])
        assert (len(words) if isinstance(expected, int) else words) == expected, text


def test_wrong_argument_counts_raise_command_error(lab: Lab, go: Bench) -> None:
    for line in ("js stream cluster step-down A B", "js stream cluster peer-remove A B C", "server raft rm"):
        with pytest.raises(CommandError):
            go(line)


def test_trace_waits_for_the_ingress_servers_report(lab: Lab, go: Bench) -> None:
    # the server that collects the trace reports
    watched = run(lab.fleet.watcher_client())._server_info["server_name"]
    first, second = (name for name in NAMES if name != watched)
    go(f"sub news --as ear --on {second}")
    go(f"trace news --as mouth --on {first}")  # connects both clients and propagates the interest
    lab.delay(first, watched, 0.3)
    result = go(f"trace news --as mouth --on {first}")
    assert [(h.server, h.step, h.name) for h in result.hops] == [
        (first, "in", "mouth"), (first, "egress", second), (second, "in", first), (second, "egress", "ear"),
    ]  # fmt: skip
    assert result.notes == []


def test_latency_between_two_servers(lab: Lab, go: Bench, tmp_path: Path, snapshot) -> None:
    began = time.monotonic_ns()
    made = go(f"latency --server-b n2 --on n1 --duration 200ms --rate 500 --histogram {tmp_path / 'times'}")
    elapsed = time.monotonic_ns() - began
    first, measured, *_ = repr(made).splitlines()
    assert mentions(first, 100, "8 B", "n1", "n2") and first == snapshot
    assert mentions(measured, "50 %", "99.9 %")
    assert made.json()["percentiles"]["50"] == made.within(50) / 1e9
    assert 0 < made.within(50) <= made.within(99) < elapsed
    assert len((tmp_path / "times.raw").read_text().splitlines()) == 100
    assert "TotalCount" in (tmp_path / "times.histogram").read_text()
    assert go(f"latency --server-b {lab.url} --duration 20ms -q").size == 8
    table = {
        "--server-b n9": "n9",
        "": "--server-b",
        "--server-b n2 --duration 0s": "0",
        "--server-b n2 --duration 1h": "3,600,000",
        "--server-b n2 --size 99999999999": "1,048,576",
    }
    assert all_refused(NatslabError, table, "latency {}") == snapshot


def test_account_statistics_cover_every_server(lab: Lab, go: Bench) -> None:
    made = go("account report statistics")
    assert [row[0] for row in made.rows] == ["n1", "n2", "n3"]
    assert made.notes == []
