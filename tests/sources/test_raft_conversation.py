"""Turning RAFT messages into events: pairing requests with replies, tracking leaders, and ordering them."""

import random
import struct
from typing import Any

from natslab.sources.raft import tracker
from natslab.sources.raft.codec import peer_id
from natslab.sources.raft.tracker import RaftTracker
from natslab.tape.event import Leader, Quorum, Raft

IDS = {peer_id(f"n{i}"): f"n{i}" for i in range(1, 6)}
G = "S-R3F-aaaaaaaa"


class Wire:
    """Encodes RAFT messages as servers would, and collects the events that they produce."""

    def __init__(self, patience: float = 0.0) -> None:
        self.events: list[Any] = []
        self.talk = RaftTracker(self.events.append, lambda id: IDS.get(id, id), patience)
        self.t = 0.0
        self.lost = ""
        self.sure = True

    def send(self, src: str, dst: str, subject: str, reply: str, data: bytes) -> None:
        self.talk.receive(src, dst, subject, reply, data, self.t, lost=self.lost, routed=self.sure)

    def vote(self, a: str, b: str, term: int, last: int = 0, group: str = G) -> None:
        data = struct.pack("<QQQ8s", term, term - 1, last, peer_id(a).encode())
        self.send(a, b, f"$NRG.V.{group}", f"$NRG.R.v{a}{group}", data)

    def voted(self, a: str, b: str, term: int, ok: bool = True, group: str = G, dst: str = "") -> None:
        data = struct.pack("<Q8sB", term, peer_id(a).encode(), ok)
        self.send(a, dst or b, f"$NRG.R.v{b}{group}", "", data)

    def append(
        self,
        a: str,
        b: str,
        term: int,
        prev: int,
        commit: int = 0,
        n: int = 0,
        peers: tuple[str, ...] = (),
        group: str = G,
        subject: str = "",
    ) -> None:
        entries = [b"\x04m"] * n
        body = b"".join(struct.pack("<IB", len(e) + 1, 0) + e for e in entries)
        if peers:
            n += 1
            ids = b"".join(peer_id(p).encode() for p in peers)
            state = struct.pack("<II", len(peers), len(peers)) + ids + b"\0\0"
            body += struct.pack("<IB", len(state) + 1, 2) + state
        data = struct.pack("<8sQQQQH", peer_id(a).encode(), term, commit, term, prev, n) + body + b"\0"
        self.send(a, b, subject or f"$NRG.AE.{group}", f"$NRG.R.a{a}{group}", data)

    def appended(
        self, a: str, b: str, term: int, last: int, ok: bool = True, group: str = G, reply: str = ""
    ) -> None:
        data = struct.pack("<QQ8sB", term, last, peer_id(a).encode(), ok)
        self.send(a, b, f"$NRG.R.a{b}{group}", reply, data)

    def said(self) -> list[str]:
        """Return a short text for each event."""
        return [short(e) for e in self.events]


def short(e: Any) -> str:
    if isinstance(e, Raft):
        more = f" x{e.count}" if e.count > 1 else ""
        return f"{e.what} {e.a}>{e.b}{more}"
    if isinstance(e, Leader):
        return f"leader {e.leader or '-'} {e.term}"
    assert isinstance(e, Quorum)
    return "quorum lost" if e.lost else "quorum"


def test_election_and_replication_become_events() -> None:
    w = Wire()
    w.vote("n1", "n2", 1)
    w.vote("n1", "n3", 1)
    w.voted("n2", "n1", 1)
    w.append("n1", "n2", 1, 0, peers=("n1", "n2", "n3"))
    w.append("n1", "n3", 1, 0, peers=("n1", "n2", "n3"))
    w.voted("n3", "n1", 1)
    w.appended("n2", "n1", 1, 1)
    w.appended("n3", "n1", 1, 1)
    w.append("n1", "n2", 1, 1, commit=1, n=2)
    w.appended("n2", "n1", 1, 2)
    assert w.said() == [
        "vote n1>n2",
        "vote n1>n3",
        "voted n2>n1",
        "append n1>n2",
        "leader n1 1",
        "append n1>n3",
        "voted n3>n1",
        "appended n2>n1",
        "appended n3>n1",
        "append n1>n2",
        "appended n2>n1",
    ]
    raft = [e for e in w.events if isinstance(e, Raft)]
    assert len({e.rpc for e in raft if e.what in ("vote", "append")}) == 5  # all distinct
    asked = {(e.rpc, e.a, e.b) for e in raft if e.what in ("vote", "append")}
    assert all((e.rpc, e.b, e.a) in asked for e in raft if e.what in ("voted", "appended"))
    last = raft[-2]
    assert (last.group, last.term, last.index, last.commit, last.entries) == (G, 1, 1, 1, 2)
    assert last.ops == ["message", "message"] and last.how == "observed" and last.place == "n1"
    assert (raft[-1].index, raft[-1].ok) == (2, True)
    group = w.talk.groups[G]
    assert (group.leader, group.term, group.commit, group.peers) == ("n1", 1, 1, {"n1", "n2", "n3"})
    assert w.talk.emitted == 10 and w.talk.unknown == 0


def test_leader_change_is_emitted_once() -> None:
    w = Wire()
    for _ in range(3):
        for b in ("n2", "n3"):
            w.append("n1", b, 4, 7)
    w.t = 6.0
    w.vote("n2", "n3", 5)
    w.vote("n3", "n2", 5)  # a split vote: no leader is elected
    w.t = 12.0
    w.vote("n3", "n2", 6)
    w.voted("n2", "n3", 6)
    w.append("n3", "n2", 6, 7)
    w.append("n1", "n2", 4, 7)  # the old leader returns, unaware of the election
    w.append("n3", "n2", 6, 7)
    assert [s for s in w.said() if s.startswith("leader")] == ["leader n1 4", "leader - 5", "leader n3 6"]


def test_leader_is_restored_after_an_ignored_vote_request() -> None:
    """A server that lost contact with the leader requests votes; the others keep following the leader."""
    w = Wire()
    w.append("n1", "n2", 4, 7)
    w.vote("n3", "n2", 5)
    w.append("n1", "n2", 4, 7)  # already in flight
    assert w.talk.groups[G].leader == ""
    w.t = 3.0
    w.append("n1", "n2", 4, 7)
    w.append("n1", "n2", 4, 7)
    assert [s for s in w.said() if s.startswith("leader")] == ["leader n1 4", "leader - 5", "leader n1 4"]


def test_held_messages_do_not_change_the_leader() -> None:
    w = Wire()
    w.append("n1", "n2", 4, 7)
    w.lost = "held"
    w.vote("n3", "n2", 9)
    w.append("n3", "n2", 9, 7)
    assert w.said() == ["append n1>n2", "leader n1 4", "vote n3>n2", "append n3>n2"]
    assert [e.lost for e in w.events if isinstance(e, Raft)] == ["", "held", "held"]


def test_catchup_is_attributed_to_the_current_leader() -> None:
    """A catch-up contains the entry's original leader and term, which may differ from its sender's."""
    for patience in (0.0, 0.05):
        w = Wire(patience)
        w.append("n1", "n3", 1, 3, n=1)
        w.append("n2", "n3", 2, 9, n=1)
        w.appended("n3", "n2", 1, 4, ok=False, reply="$NRG.CR.box")
        data = struct.pack("<8sQQQQH", peer_id("n1").encode(), 1, 4, 1, 4, 0) + b"\0"
        w.send("" if patience else "n2", "n3", "$NRG.CR.box", "$NRG.R.an2g", data)
        assert w.said()[-1] == "catchup n2>n3"
        assert "leader n1 1" not in w.said()[2:], "who made it does not lead again"


def test_replies_are_paired_despite_unanswered_requests() -> None:
    """A follower that is catching up ignores other appends."""
    w = Wire()
    w.append("n1", "n2", 1, 9, n=1)  # n2 has only 3
    w.appended("n2", "n1", 1, 3, ok=False, reply="$NRG.CR.box")
    w.append("n1", "n2", 1, 10, n=1)
    w.append("n1", "n2", 1, 3, n=1, subject="$NRG.CR.box")
    w.append("n1", "n3", 1, 3, n=1, subject="$NRG.CR.box")  # a copy for another subscriber
    w.appended("n2", "n1", 1, 4)
    w.append("n1", "n2", 1, 11, n=1)
    w.appended("n2", "n1", 1, 12)
    assert w.said() == [
        "append n1>n2",
        "leader n1 1",
        "appended n2>n1",
        "append n1>n2",
        "catchup n1>n2",
        "appended n2>n1",
        "append n1>n2",
        "appended n2>n1",
    ]
    a, _, no, _, catchup, got, b, done = w.events
    assert (no.rpc, got.rpc, done.rpc) == (a.rpc, catchup.rpc, b.rpc) and not no.ok
    w.send("n1", "n2", "$NRG.CR.other", "", b"")
    w.append("n1", "n2", 1, 3, subject="$NRG.CR.other")
    assert w.talk.unknown == 2


def test_copies_sent_to_non_members_are_ignored() -> None:
    w = Wire()
    w.sure = False
    w.append("n1", "n2", 1, 0, peers=("n1", "n2", "n3"))
    w.append("n1", "n4", 1, 0)
    w.vote("n2", "n5", 2)
    w.vote("n2", "n3", 2)
    w.voted("n3", "n2", 2, dst="n4")
    w.append("n2", "n2", 2, 0)
    assert w.said() == ["append n1>n2", "leader n1 1", "vote n2>n3", "leader - 2"]
    w.sure = True  # a route carries only messages with interest
    w.append("n2", "n4", 2, 0)
    assert w.said()[4:] == ["append n2>n4", "leader n2 2"]


def test_reply_is_held_until_its_request_arrives() -> None:
    """They are observed on two connections, so the reply may arrive first."""
    w = Wire(patience=0.05)
    w.append("n1", "n3", 1, 0, n=1)  # names the inbox
    w.appended("n2", "n1", 1, 1)
    assert w.talk.waiting
    w.append("n1", "n2", 1, 0, n=1)
    assert w.said() == ["append n1>n3", "leader n1 1", "append n1>n2", "appended n2>n1"]
    assert not w.talk.waiting
    w.appended("n2", "n1", 1, 9)
    w.talk.flush(0.04)
    assert len(w.events) == 4
    w.talk.flush(0.06)
    assert w.said()[4:] == ["appended n2>n1"] and w.events[-1].rpc == ""


def test_new_leader_is_held_until_its_votes_arrive() -> None:
    w = Wire(patience=0.05)
    w.vote("n1", "n2", 4)
    w.append("n1", "n3", 4, 7, n=1)
    w.append("n1", "n3", 4, 8, n=1)
    w.appended("n3", "n1", 4, 8)
    assert w.said() == ["vote n1>n2"]
    w.voted("n2", "n1", 4)
    assert w.said()[1:] == ["voted n2>n1", "append n1>n3", "leader n1 4", "appended n3>n1", "append n1>n3"]
    w.talk.flush(1.0)
    w.vote("n2", "n3", 5)
    w.append("n2", "n3", 5, 9)
    w.talk.flush(1.1)  # its votes took an unobserved path
    assert w.said()[6:] == ["vote n2>n3", "leader - 5", "append n2>n3", "leader n2 5"]


def test_requests_precede_replies_in_any_arrival_order() -> None:
    """Each of the three connections lags by a random amount."""
    for seed in range(20):
        chance = random.Random(seed)
        w = Wire(patience=0.05)
        sent: dict[str, list[tuple[Any, ...]]] = {"n1": [], "n2": [], "n3": []}

        def put(kind: str, a: str, b: str, *more: Any, to: Any = sent) -> None:
            for server in to:  # every connection receives every message
                to[server].append((kind, a, server, b, *more))

        put("vote", "n1", "", 1)
        put("voted", "n2", "n1", 1)
        put("voted", "n3", "n1", 1)
        for i in range(15):
            put("append", "n1", "", 1, i, i, 1)
            put("appended", "n2", "n1", 1, i + 1)
            put("appended", "n3", "n1", 1, i + 1)
        while any(sent.values()):
            server = chance.choice([s for s in sent if sent[s]])
            for _ in range(min(len(sent[server]), chance.randrange(12))):
                kind, a, dst, _b, *more = sent[server].pop(0)
                if kind in ("vote", "append") or dst == "n1":
                    getattr(w, kind)(a, dst, *more)
        w.talk.flush(1.0)
        raft = [e for e in w.events if isinstance(e, Raft)]
        assert len(raft) == 64 == w.talk.emitted
        for i, e in enumerate(raft):
            if e.what in ("voted", "appended"):
                assert any((e.rpc, e.b, e.a) == (r.rpc, r.a, r.b) for r in raft[:i]), (seed, i)


def test_fast_appends_are_merged_with_exact_counts() -> None:
    w = Wire()
    for i in range(2_000):  # a millisecond each
        w.t = i / 1_000
        w.append("n1", "n2", 1, i, i, 1)
        if i % 2:
            w.appended("n2", "n1", 1, i)
            w.appended("n2", "n1", 1, i + 1)
        if i == 1_000:
            w.vote("n3", "n2", 2)
        w.talk.flush(w.t)
    w.talk.flush()
    raft = [e for e in w.events if isinstance(e, Raft)]
    assert len(raft) < 130
    assert sum(e.count for e in raft if e.what == "append") == 2_000
    assert sum(e.count for e in raft if e.what == "appended") == 2_000
    assert [e.count for e in raft if e.what == "vote"] == [1]
    told = 0  # nothing is confirmed before it was sent, and the vote is in its place
    for e in raft:
        if e.what == "append":
            told = e.index + 1
        elif e.what == "appended":
            assert e.index <= told
        else:
            assert told == 1_001
    assert w.talk.emitted == 4_001


def test_appends_with_entries_are_not_merged_with_heartbeats() -> None:
    """Otherwise the commit after the last publish of a burst would hide its entry."""
    w = Wire()
    for i in range(100):
        w.t = i / 1_000
        w.append("n1", "n2", 1, i, max(0, i - 1), 1)
        w.append("n1", "n2", 1, i + 1, i, 0)
        w.talk.flush(w.t)
    w.talk.flush()
    told = [e for e in w.events if isinstance(e, Raft)]
    assert len(told) < 100
    assert sum(e.count for e in told if e.entries) == sum(e.count for e in told if not e.entries) == 100
    last = max(e.index for e in told if e.entries)
    assert last + 1 == max(e.index for e in told if not e.entries) == 100


def test_single_events_resume_after_a_burst() -> None:
    w = Wire()
    for i in range(100):
        w.append("n1", "n2", 1, i, i, 1)
    w.t = 1.0
    w.talk.flush(1.0)
    n = len(w.events)
    for i in range(10):
        w.append("n1", "n2", 1, 100 + i, 100, 1)
    assert len(w.events) == n + 10
    assert sum(e.count for e in w.events if isinstance(e, Raft)) == 110


def test_heartbeats_of_many_groups_are_merged() -> None:
    w = Wire()
    groups = [f"S-R3F-{i:08}" for i in range(tracker.MANY_GROUPS + 5)]
    for second in range(20):
        w.t = float(second)
        for group in (*groups, "_meta_"):
            w.append("n1", "n2", 1, 5, 5, group=group)
            w.appended("n2", "n1", 1, 5, group=group)
        if second == 12:
            w.append("n1", "n2", 1, 5, 5, n=1, group=groups[0])
        w.talk.flush(w.t)
    w.talk.flush()
    raft = [e for e in w.events if isinstance(e, Raft)]
    assert sum(e.count for e in raft) == 20 * 2 * (len(groups) + 1) + 1
    assert len([e for e in raft if e.group == "_meta_"]) == 40
    some = [e for e in raft if e.group == groups[1]]
    assert len(some) <= 14
    entry = next(i for i, e in enumerate(raft) if e.entries)
    before = [e for e in raft[:entry] if e.group == groups[0]]
    assert sum(e.count for e in before) == 26  # emitted before the new entry


def test_leader_is_inferred_from_monitoring_reports() -> None:
    w = Wire()
    w.talk.report_leader(G, "n1", 3, 1.0)
    w.talk.report_leader(G, "n1", 3, 2.0)
    w.talk.report_leader(G, "n2", 4, 3.0)
    w.talk.report_leader(G, "n1", 3, 4.0)  # isolated, and still claims to lead
    w.talk.report_leaderless(G, 4, 10.0)
    w.talk.report_leaderless(G, 5, 11.0)
    w.talk.report_leader(G, "n2", 6, 12.0)
    assert w.said() == ["leader n1 3", "leader n2 4", "leader - 4", "leader n2 6"]
    assert all(e.how == "inferred" for e in w.events)


def test_quorum_loss_and_recovery_are_emitted() -> None:
    w = Wire()
    w.talk.group(G).peers = frozenset(("n1", "n2", "n3"))
    w.append("n1", "n2", 3, 5, commit=5)
    w.talk.report_quorum(G, True, 12.0, "observed", "n1")
    w.talk.report_quorum(G, True, 13.0, "observed", "n1")
    w.t = 14.0
    w.append("n1", "n2", 3, 5, commit=5)
    assert w.said()[2:] == ["quorum lost", "append n1>n2"]
    w.append("n1", "n2", 3, 6, commit=6)
    assert w.said()[4:] == ["append n1>n2", "quorum"]
    w.talk.report_quorum(G, True, 30.0, "observed", "n1")
    w.t = 31.0
    w.append("n1", "n2", 3, 6, commit=6)
    w.appended("n2", "n1", 3, 6)
    assert w.said()[-2:] == ["appended n2>n1", "quorum"] and w.events[-1].how == "inferred"
    # An isolated leader reports a lost quorum, while the others follow a new leader.
    w.append("n2", "n3", 4, 6, commit=6)
    w.appended("n3", "n2", 4, 6)
    w.talk.report_quorum(G, True, 32.0, "observed", "n1")
    assert w.said()[-1] == "appended n3>n2"


def test_a_leader_that_steps_down_just_after_the_quorum_returned_has_not_lost_it_again() -> None:
    w = Wire()
    w.talk.group(G).peers = frozenset(("n1", "n2", "n3"))
    w.append("n1", "n2", 3, 5, commit=5)
    w.talk.report_quorum(G, True, 12.0, "inferred", "n1")
    w.t = 17.0
    w.appended("n2", "n1", 3, 5)
    w.vote("n2", "n1", 4)
    w.talk.report_quorum(G, True, 17.02, "observed")
    assert [e.lost for e in w.events if isinstance(e, Quorum)] == [True, False]
    w.talk.report_quorum(G, True, 28.0, "inferred")
    assert [e.lost for e in w.events if isinstance(e, Quorum)] == [True, False, True]


def test_forgetting_a_group_removes_its_state() -> None:
    w = Wire()
    w.append("n1", "n2", 3, 5)
    w.talk.forget(G)
    assert not w.talk.groups and not w.talk._channels


def test_disconnect_discards_unanswered_requests() -> None:
    w = Wire()
    w.append("n1", "n2", 1, 5)
    w.append("n1", "n3", 1, 5)
    w.talk.drop_requests("n2", "n1")
    w.append("n1", "n2", 1, 9, n=1)
    w.appended("n2", "n1", 1, 5, ok=False)
    w.appended("n3", "n1", 1, 5)
    asked = {e.rpc: e for e in w.events if isinstance(e, Raft) and e.what == "append"}
    no, yes = w.events[-2:]
    assert asked[no.rpc].index == 9 and asked[yes.rpc].b == "n3"
    w.talk.drop_requests("n1")
    w.appended("n3", "n1", 1, 5)
    assert w.events[-1].rpc == ""


def test_malformed_messages_emit_no_events() -> None:
    w = Wire()
    for subject in (f"$NRG.AE.{G}", "$NRG.R.x", "$NRG.AE", "$NRG.", "other"):
        w.send("n1", "n2", subject, "", b"\xff" * 42)
        w.send("n1", "n2", subject, "", struct.pack("<Q8sB", 1, peer_id("n2").encode(), 1))
    w.append("n1", "n2", 1, 0, subject="$NRG.AE")
    w.append("n1", "n2", 1, 0, subject="$NRG.AE.")
    assert w.events == []


def test_proposal_is_emitted_only_when_sent_to_the_leader():
    wire = Wire()
    wire.talk.report_leader(G, "n1", 2, 0.0)
    for receiver in ("n1", "n3"):
        wire.send("n2", receiver, f"$NRG.RP.{G}", "", peer_id("n3").encode())
    wire.send("n2", "n1", f"$NRG.AE.{G}", "", b"not an append")
    wire.talk.flush()
    assert (wire.said(), wire.talk.unknown) == (["leader n1 2", "propose n2>n1"], 1)


def test_earlier_term_is_accepted_once_the_later_is_silent():
    wire = Wire()
    wire.talk.report_leader(G, "n1", 5, 0.0)
    wire.talk.report_leader(G, "n2", 1, 1.0)
    assert wire.said() == ["leader n1 5"]
    wire.talk.report_leader(G, "n2", 1, 1000.0)
    assert wire.said() == ["leader n1 5", "leader n2 1"]


def test_an_append_of_an_earlier_term_commits_nothing():
    wire = Wire()
    wire.talk.report_leader(G, "n1", 5, 0.0)
    wire.append("n2", "n3", 4, 9, commit=9)
    assert (wire.talk.groups[G].leader, wire.talk.groups[G].commit) == ("n1", 0)


def test_an_election_in_a_minority_leaves_the_leader_in_place() -> None:
    for voter in "n1", "n3":  # the leader itself, or one that it needs for a quorum
        w = Wire()
        w.append("n1", "n2", 1, 0, peers=tuple(IDS.values()))
        w.vote("n4", "n5", 2)
        w.vote("n5", "n4", 3)
        assert w.talk.group(G).leader == "n1"
        w.vote("n5", voter, 4)
        assert w.said()[-1] == "leader - 4"
