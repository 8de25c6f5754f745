"""A simulated RAFT group that emits events for the tests of the raft view, without a server."""

from __future__ import annotations

from typing import Any, Literal

from natslab.drawing.scene import Mark, Scene, Text, walk
from natslab.tape.event import Conn, End, Event, Leader, Link, Pub, Quorum, Raft, Server, Snap, Store
from natslab.views import raft
from tests.views.pictures import check

Word = Literal["vote", "voted", "append", "appended", "catchup", "propose"]


class Rig:
    """Servers n1, n2, ..., a link between each pair, and the stream ORDERS with a replica on each."""

    def __init__(
        self, servers: int = 3, of: tuple[str, ...] = ("ORDERS",), peers: list[str] | None = None
    ) -> None:
        self.state = raft.start(of)
        self.events: list[Event] = []
        self.t = 10.0
        self.n = 0
        self.names = [f"n{i + 1}" for i in range(servers)]
        self.peers = peers or self.names
        self.name = "S-R3F-aBcDeFgH"
        self.logs: dict[str, list[int]] = {p: [] for p in self.peers}  # terms, by index from 1
        self.commits = dict.fromkeys(self.peers, 0)
        self.term, self.leader = 0, ""
        self.asked = 0
        for name in self.names:
            self.tell(Server(name=name, state="up", version="2.15.1", cluster="C1"))
        for i, a in enumerate(self.names):
            for b in self.names[i + 1 :]:
                self.tell(Link(a=a, b=b, connected=True))
        self.tell(Snap(place="n1", what="stream", data={
            "name": "ORDERS", "config": {"num_replicas": len(self.peers), "subjects": ["orders.>"]},
            "state": {},
        }))  # fmt: skip
        self.tell(Snap(place="n1", what="group", data={
            "group": self.name, "type": "stream", "stream": "ORDERS", "consumer": "", "peers": self.peers,
        }))  # fmt: skip
        self.tell(Conn(client="shop", no=1, place=self.names[0]))

    def tell(self, event: Event) -> Event:
        """Fold in an event 0.1 ms after the previous one, and return it."""
        self.n += 1
        self.t += 0.0001
        event.n, event.t = self.n, event.t or self.t
        self.events.append(event)
        raft.fold(self.state, event)
        self.state.now = max(self.state.now, self.t)
        return event

    def wait(self, seconds: float) -> None:
        """Advance the clock."""
        self.t += seconds
        self.state.now = self.t

    @property
    def group(self) -> raft.Group:
        """The group of ORDERS."""
        return self.state.group("ORDERS")

    # --- links and servers ---------------------------------------------------------------------------

    def link(self, a: str, b: str, state: Any, delay: float = 0.0) -> None:
        """Cut, hold, delay or heal a link."""
        up = state in ("open", "delayed", "held")
        self.tell(Link(a=min(a, b), b=max(a, b), state=state, delay=delay, connected=up))

    def isolate(self, *names: str, state: Any = "cut") -> None:
        """Cut the links between these servers and all others."""
        for a in names:
            for b in self.names:
                if b not in names:
                    self.link(a, b, state)

    def server(self, name: str, state: Any, why: str = "") -> None:
        """Emit a change of a server's state."""
        self.tell(Server(name=name, state=state, why=why))

    def broken(self, a: str, b: str) -> bool:
        """Whether the link between two servers is cut or held."""
        wire = self.state.wires[f"{min(a, b)}|{max(a, b)}"]
        return wire.state in ("cut", "held")

    def deaf(self, a: str, b: str) -> bool:
        """Whether server `b` cannot receive messages from server `a`."""
        return self.broken(a, b) or self.state.servers[b] != "up"

    # --- the protocol ----------------------------------------------------------------------------

    def say(self, what: Word, a: str, b: str, **more: Any) -> None:
        """Emit a RAFT message from `a` to `b`, marked as lost if their link is cut or held."""
        lost = self.state.wires[f"{min(a, b)}|{max(a, b)}"].state if self.broken(a, b) else ""
        given = {"term": self.term, **more}
        self.tell(Raft(group=self.name, what=what, a=a, b=b, source="raft wire", lost=lost, **given))

    def last(self, name: str) -> tuple[int, int]:
        """Index and term of the last entry of a log."""
        log = self.logs[name]
        return len(log), log[-1] if log else 0

    def heartbeat(self, leader: str = "", term: int = 0) -> None:
        """Emit a heartbeat from the leader, and a reply from each reachable follower."""
        leader, term = leader or self.leader, term or self.term
        index, last = self.last(leader)
        for b in self.peers:
            if b != leader:
                self.say("append", leader, b, term=term, index=index, last_term=last,
                         commit=self.commits[leader])  # fmt: skip
                if not self.deaf(leader, b):
                    self.commits[b] = max(self.commits[b], min(self.commits[leader], len(self.logs[b])))
                    self.say("appended", b, leader, term=term, index=len(self.logs[b]), ok=True)

    def beat(self, seconds: float = 3.0) -> None:
        """Emit one heartbeat a second for `seconds`."""
        for _ in range(int(seconds)):
            self.wait(1.0)
            self.heartbeat()

    def append(
        self, *, leader: str = "", term: int = 0, ops: list[str] | None = None, count: int = 1
    ) -> None:
        """Append an entry, replicate it to the reachable followers, and commit it if a majority has it."""
        leader, term = leader or self.leader, term or self.term
        index, last = self.last(leader)
        self.logs[leader].append(term)
        ops = ["message"] if ops is None else ops
        have = [leader]
        for b in self.peers:
            if b != leader:
                self.say("append", leader, b, term=term, index=index, last_term=last, entries=count, ops=ops,
                         commit=self.commits[leader])  # fmt: skip
        for b in self.peers:
            if b != leader and not self.deaf(leader, b) and len(self.logs[b]) == index:
                self.logs[b] = self.logs[leader][:]
                have.append(b)
                self.say("appended", b, leader, term=term, index=index + 1, ok=True)
        if len(have) > len(self.peers) // 2:
            self.commits[leader] = index + 1
            self.heartbeat(leader, term)

    def publish(self, *, client: str = "shop", answer: bool = True, **more: Any) -> str:
        """Emit a JetStream publish and its log entry, and return the message ID."""
        self.asked += 1
        id_ = f"c/1/{self.asked}"
        self.tell(Pub(id=id_, client=client, subject="orders.new", reply="_INBOX.1", timeout=5.0, size=9))
        self.append(**more)
        leader = more.get("leader") or self.leader
        if answer and self.commits[leader] == len(self.logs[leader]):
            self.tell(Store(stream="ORDERS", id=id_, client=client, seq=self.asked))
        return id_

    def refused(self, client: str = "shop") -> None:
        """Emit a publish that gets no responders because there is no leader."""
        self.asked += 1
        id_ = f"c/1/{self.asked}"
        self.tell(Pub(id=id_, client=client, subject="orders.new", reply="_INBOX.1", timeout=5.0, size=9))
        self.tell(End(of="request", id=id_, client=client, outcome="no responders"))

    def timeout(self, id_: str) -> None:
        """Emit the timeout of a publish."""
        self.tell(End(of="request", id=id_, client="shop", outcome="timeout"))

    def ask(self, who: str, term: int, *voters: str) -> None:
        """Emit a candidate's vote requests."""
        self.term = term
        index, last = self.last(who)
        for b in voters or [p for p in self.peers if p != who]:
            self.say("vote", who, b, term=term, index=index, last_term=last)

    def grant(self, voter: str, who: str, ok: bool = True) -> None:
        """Emit a vote for the candidate `who`, or a refusal if `ok` is false."""
        self.say("voted", voter, who, ok=ok)

    def win(self, who: str) -> None:
        """Make `who` the leader and emit its first entry."""
        self.leader = who
        for p in self.peers:
            if p != who and not self.deaf(who, p) and len(self.logs[p]) > len(self.logs[who]):
                del self.logs[p][len(self.logs[who]) :]
        self.append(ops=["peers"])

    def elect(self, who: str, term: int) -> None:
        """Emit a complete election that `who` wins."""
        self.ask(who, term)
        for p in self.peers:
            if p != who and not self.deaf(who, p):
                self.grant(p, who)
        self.win(who)

    def report(self, name: str, **more: Any) -> None:
        """Emit a server's report of its RAFT state."""
        index, last = self.last(name)
        role = "LEADER" if name == self.leader else "FOLLOWER"
        data = {
            "group": self.name, "state": role, "term": self.term, "voted_for": "", "leader": self.leader,
            "committed": self.commits[name], "applied": self.commits[name], "pindex": index, "pterm": last,
            "first": 1, "last": index, "quorum_needed": len(self.peers) // 2 + 1, "size": len(self.peers),
            "peers": {
                p: {"index": len(self.logs[p]), "seen": 0.5, "known": True} for p in self.peers if p != name
            },
            **more,
        }  # fmt: skip
        self.tell(Snap(place=name, what="raft", data=data))

    def catch_up(self, name: str) -> None:
        """Send a server the entries it missed, replacing those that conflict with the leader's log."""
        index, last = self.last(self.leader)
        self.say("append", self.leader, name, index=index, last_term=last, commit=self.commits[self.leader])
        self.say("appended", name, self.leader, index=len(self.logs[name]), ok=False)
        keep = 0
        for a, b in zip(self.logs[name], self.logs[self.leader], strict=False):
            if a != b:
                break
            keep += 1
        for i in range(keep, index):
            self.say("catchup", self.leader, name, index=i, entries=1, ops=["message"])
            self.logs[name] = self.logs[self.leader][: i + 1]
            self.say("appended", name, self.leader, index=i + 1, ok=True)
        self.heartbeat()

    def healthy(self, entries: int = 6) -> Rig:
        """Elect the first peer, replicate `entries` entries to all peers, and return the rig."""
        self.elect(self.peers[0], 1)
        for _ in range(entries - 1):
            self.wait(0.4)
            self.publish()
        self.beat(2)
        return self


def leader(group: str, name: str, term: int) -> Leader:
    """Return a leader announcement."""
    return Leader(group=group, leader=name, term=term)


def quorum(group: str, lost: bool) -> Quorum:
    """Return an announcement that quorum was lost or regained."""
    return Quorum(group=group, lost=lost)


def look(rig: Rig) -> Scene:
    """Check the picture in live and paused mode, and return the paused scene."""
    rig.state.mode = "live"
    check(raft, rig.state)
    rig.state.mode = "paused"
    return check(raft, rig.state)


def words(rig: Rig) -> str:
    return " ".join(raft.describe(rig.state))


def told(rig: Rig) -> list[str]:
    return [line.text for line in rig.group.story]


def texts(scene: Scene) -> list[str]:
    return ["".join(t for t, _ in m.runs) for m in walk(scene.marks) if isinstance(m, Text)]


def mark(scene: Scene, key: str) -> Mark:
    (found,) = [m for m in walk(scene.marks) if m.key == key]
    return found


def meta(rig: Rig, groups: int = 0) -> None:
    """Emit the meta group and `groups` more stream groups, all led by n2."""
    rig.tell(Snap(place="n2", what="group", data={"group": "_meta_", "type": "meta", "peers": rig.names}))
    for i in range(groups):
        rig.tell(Snap(place="n1", what="group", data={
            "group": f"S-R3F-{i:08}", "type": "stream", "stream": f"S{i}", "peers": rig.names,
        }))  # fmt: skip
    for group in ["_meta_", *(f"S-R3F-{i:08}" for i in range(groups))]:
        rig.tell(Leader(group=group, leader="n2", term=3))
        for name in rig.names:
            rig.tell(Snap(place=name, what="raft", data={
                "group": group, "state": "LEADER" if name == "n2" else "FOLLOWER", "term": 3, "leader": "n2",
                "committed": 40, "pindex": 40, "pterm": 3, "first": 1, "last": 40, "quorum_needed": 2,
                "peers": {},
            }))  # fmt: skip
