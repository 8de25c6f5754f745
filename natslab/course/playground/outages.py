"""Which servers are out of order, and which one leads a stream: a pure fold of the tape."""

from __future__ import annotations

from natslab.tape.event import Event, Leader, Link, Server, Snap

ELECTION_TIME = 30.0  # seconds after a leader's return within which an election is due to its absence


class Outages:
    """The faults of a cluster of three, as far as they concern one stream.

    Attributes
    ----------
    leader: the stream's latest leader, even if that has failed since.
    missing: the servers that are down or cut off, each with the tape time since when.
    elected_at: the tape time at which `leader` was elected.
    """

    def __init__(self, stream: str) -> None:
        self.leader = ""
        self.missing: dict[str, float] = {}
        self.elected_at = 0.0
        self._stream, self._group = stream, ""
        self._leaders: dict[str, Leader] = {}  # by group, which may be identified later
        self._is_up: dict[str, bool] = {}
        self._is_open: dict[frozenset[str], bool] = {}
        self._election_due_by = 0.0

    def apply(self, event: Event) -> bool:
        """Apply an event, and return whether it ends an election that a fault has forced."""
        match event:
            case Server() if event.state == "up" or event.name in self._is_up:
                self._is_up[event.name] = event.state == "up"
                self._update_missing(event.t)
            case Link():
                self._is_open[frozenset((event.a, event.b))] = event.state in ("open", "delayed")
                self._update_missing(event.t)
            case Snap(what="group", data={"type": "stream", "stream": self._stream, "group": str(group)}):
                self._group = group
                self.leader = self._leaders[group].leader if group in self._leaders else ""
            case Leader() if event.leader:
                previous, self._leaders[event.group] = self._leaders.get(event.group), event
                is_new = not previous or event.leader != previous.leader or event.term > previous.term > 0
                if event.group == self._group and is_new:
                    was_forced = self.leader in self.missing or event.t < self._election_due_by
                    self.leader, self.elected_at, self._election_due_by = event.leader, event.t, 0.0
                    return was_forced
        return False

    @property
    def has_majority(self) -> bool:
        """Whether two servers can reach each other."""
        return len(self.missing) < len(self._is_up)

    def is_cut_off(self, server: str) -> bool:
        """Return whether a server is running, but can reach no other."""
        return server in self.missing and self._is_up[server]

    def _update_missing(self, t: float) -> None:
        if self.leader in self.missing:
            self._election_due_by = t + ELECTION_TIME
        running = {name for name, is_up in self._is_up.items() if is_up}
        linked = {
            name for ends, is_open in self._is_open.items() if is_open and ends <= running for name in ends
        }
        self.missing = {name: self.missing.get(name, t) for name in self._is_up if name not in linked}
