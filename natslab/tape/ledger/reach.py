"""Track whether a client's ack can reach its consumer's leader: any server may observe one that does not."""

from __future__ import annotations

import math

import msgspec

from natslab.tape.event import Ack, Conn, Event, Leader, Link, Server, Snap

_MAX_ENTRIES = 500  # in each table


class Reach(msgspec.Struct, omit_defaults=True):
    """The faults between the clients and leaders of a lab with several servers. Times are tape seconds."""

    has_links: bool = False
    stopped: dict[str, float] = {}  # server -> since when it is down or frozen
    blocked: dict[str, float] = {}  # link -> since when it is cut or held
    servers: dict[str, str] = {}  # client -> its server
    groups: dict[str, str] = {}  # consumer's key -> its RAFT group
    leaders: dict[str, tuple[str, float]] = {}  # RAFT group -> its leader or "", and since when

    def apply(self, event: Event) -> None:
        """Apply an event about a server, link, connection or RAFT group."""
        match event:
            case Server(state="down" | "frozen") if self.has_links:
                self.stopped.setdefault(event.name, event.t)
                for group, (leader, _) in self.leaders.items() if event.state == "down" else ():
                    if leader == event.name:
                        self.leaders[group] = "", event.t
            case Server():
                self.stopped.pop(event.name, None)
            case Link(state="cut" | "held"):
                self.has_links = True
                self.blocked.setdefault(_name_link(event.a, event.b), event.t)
            case Link():
                self.has_links = True
                self.blocked.pop(_name_link(event.a, event.b), None)
            case Conn(state="open") if self.has_links:
                self.servers[event.client] = event.place
            case Conn(state="closed"):
                self.servers.pop(event.client, None)
            case Leader():
                self.leaders[event.group] = event.leader, event.t
            case Snap(data={"stream": stream, "consumer": consumer, "group": str(group)}) if consumer:
                self.groups[f"{stream}/{consumer}"] = group
        for table in (self.servers, self.groups, self.leaders):
            if len(table) > _MAX_ENTRIES:
                del table[next(iter(table))]

    def find_leader(self, consumer: str) -> tuple[str, float]:
        """Return a consumer's leader, or "" for none, and since when; the time is -inf if that is unknown."""
        return self.leaders.get(self.groups.get(consumer, ""), ("", -math.inf))

    def lacks_leader(self, consumer: str, place: str) -> bool:
        """Return whether a consumer that the server `place` has last reported is known to have no leader."""
        leader, since = self.find_leader(consumer)
        return (leader or place) in self.stopped or (not leader and since > -math.inf)

    def is_obstructed(self, ack: Ack, reported_at: float) -> bool:
        """Return whether a fault was in an ack's way. Its consumer was last reported at `reported_at`."""
        leader, since = self.find_leader(f"{ack.stream}/{ack.consumer}")
        if not reported_at < since < ack.t:
            leader = ack.place
        elif not leader:
            return True
        link = _name_link(leader, self.servers.get(ack.client, ""))
        return min(self.stopped.get(leader, math.inf), self.blocked.get(link, math.inf)) < ack.t


def _name_link(a: str, b: str) -> str:
    return " ".join(sorted((a, b)))
