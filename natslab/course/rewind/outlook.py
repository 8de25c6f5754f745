"""Read from a tape whether a waiting cell can expect progress, and which faults the lab has."""

from __future__ import annotations

import math
import re

from natslab._util.text import format_interval, join_names, pluralize
from natslab.commands.common.quorum import describe_lost_quorum, describe_unreachable
from natslab.servers.cluster.reachability import INACTIVE_STATES, LinkState, reachable_from
from natslab.tape.event import (
    HUNG_UP,
    Ack,
    Conn,
    End,
    Event,
    Leader,
    Link,
    Many,
    Pub,
    Recv,
    Server,
    Snap,
    Store,
)
from natslab.tape.ledger.fold import apply_event
from natslab.tape.ledger.records import Ledger
from natslab.tape.observations.observation import is_user
from natslab.tape.tape import Tape

IDLE = 3.0  # seconds without a message, after which none is under way
RECOVERY = 6.0  # seconds in which servers and clients reconnect, catch up or retry after a change
_DROPPED = HUNG_UP, "unexpected EOF"  # why a client that may not reconnect has closed
_MAX_NAMED = 2  # streams or clients in a description


class Outlook:
    """The facts of a tape that bear on a wait, as of the latest `update`. Times are tape seconds."""

    def __init__(self, tape: Tape) -> None:
        self.tape, self._position = tape, 0
        self._ledger = Ledger()
        self._servers: dict[str, str] = {}  # their states
        self._links: dict[tuple[str, str], LinkState] = {}
        self._groups: dict[str, tuple[str, list[str]]] = {}  # a RAFT group's label, if any, and its peers
        self._latest: dict[str, Pub] = {}  # by client
        self._failing: set[tuple[str, str]] = set()  # the clients and subjects whose last attempt failed
        self._failure = ""
        self._stranded: dict[str, str] = {}  # by a client that has not reconnected, the server that it lost
        self._failed_at = self._moved_at = self._changed_at = -math.inf

    def update(self) -> None:
        """Read the tape's new events."""
        head = self.tape.head
        for event in self.tape.between(self._position, head):
            apply_event(self._ledger, event)
            self._apply_to_cluster(event)
            self._apply_to_traffic(event)
        self._position = head

    def _apply_to_cluster(self, event: Event) -> None:
        match event:
            case Server():
                self._servers[event.name], self._changed_at = event.state, event.t
            case Conn(state="open"):
                self._stranded.pop(event.client, None)
            case Conn() if event.no and (event.state == "lost" or event.why in _DROPPED):
                self._stranded[event.client] = event.place
            case Link():
                self._links[event.a, event.b] = LinkState(event.a, event.b, event.type, event.state)
                self._changed_at = event.t
            case Leader() if event.leader:
                self._changed_at = event.t
            case Snap(what="group", data={"group": group, "gone": True}):
                self._groups.pop(group, None)
            case Snap(what="group", data={"group": group, "type": kind, "peers": peers}) if peers:
                stream = event.data.get("stream") if kind == "stream" else ""
                label = "JetStream" if kind == "meta" else f"Stream {stream}" if stream else ""
                self._groups[group] = label, sorted(peers)

    def _apply_to_traffic(self, event: Event) -> None:
        match event:
            case Pub() | Many(way="pub") if (event.client, event.subject) in self._failing:
                self._failed_at = event.t  # a retry is no progress until it succeeds
            case End(of="request", outcome="timeout"):
                self._note_failure(event, "got no reply in time")
            case End(of="request", outcome="no responders"):
                self._note_failure(event, "found no responders")
            case Store() if event.code:
                self._note_failure(event, f"was refused: {event.error}")
            case Store() | End(of="request", outcome="answered"):
                self._failing = {each for each in self._failing if each[0] != event.client}
                self._moved_at = max(self._moved_at, event.t)
            case Pub() | Many() | Recv(status="") | Ack():
                self._moved_at = max(self._moved_at, event.t)
        if isinstance(event, Pub):
            self._latest[event.client] = event

    def _note_failure(self, event: End | Store, outcome: str) -> None:
        if (pub := self._latest.get(event.client)) and pub.id == event.id:
            self._failing.add((pub.client, pub.subject))
            self._failure = f"A message from {pub.client} to {pub.subject} {outcome}."
            self._failed_at = event.t

    def is_moving(self, now: float) -> bool:
        """Return whether messages are flowing, or a server, a link or a leader has only just changed."""
        return now < max(self._moved_at + IDLE, self._changed_at + RECOVERY)

    def is_retrying(self, now: float) -> bool:
        """Return whether a client's publishes or requests are failing."""
        return bool(self._failing) and now < self._failed_at + IDLE

    def expects_change(self, now: float, horizon: float) -> bool:
        """Return whether an election, an ack wait or a nak's delay may still end before `horizon`."""
        leaders = {group: leader for group, (leader, _) in self._ledger.reach.leaders.items()}
        is_electing = any(
            any(self._has_quorum(name, peers) for name in peers)
            and not self._has_quorum(leaders.get(group, ""), peers)
            for group, (_, peers) in self._groups.items()
        )
        return (is_electing and now < horizon) or any(
            due < horizon for due, _ in self._list_timers(now - IDLE)
        )

    def _list_timers(self, after: float) -> list[tuple[float, str]]:
        """Return when each ack wait or nak's delay ends, if later than `after`, with its consumer's name."""
        return [
            (due, consumer.name)
            for consumer in self._ledger.consumers.values()
            for cell in consumer.cells.values()
            if (due := consumer.due(cell)) is not None and due > after
        ]

    def _list_reached(self, origin: str, peers: list[str]) -> set[str]:
        return reachable_from(origin, self._servers, self._links.values()).intersection(peers)

    def _has_quorum(self, origin: str, peers: list[str]) -> bool:
        return len(self._list_reached(origin, peers)) > len(peers) // 2

    def describe_lost_quorums(self) -> list[str]:
        """Return a sentence for each stream that has no quorum anywhere, and last for the meta group."""
        sentences = []
        for label, peers in sorted(self._groups.values(), key=lambda group: group[0] == "JetStream"):
            if label and self._servers.keys() >= set(peers):
                origin = max(peers, key=lambda name: len(self._list_reached(name, peers)))
                missing = {
                    name: state
                    if (state := self._servers[name]) in INACTIVE_STATES
                    else f"cut off from {origin}"
                    for name in set(peers) - self._list_reached(origin, peers)
                }
                if lost := describe_lost_quorum(label, peers, missing, origin):
                    sentences.append(lost[0])
        return sentences

    def _describe_faults(self) -> list[str]:
        stopped = {name: state for name, state in self._servers.items() if state in ("down", "frozen")}
        sentences = [f"{describe_unreachable(stopped, stopped)}."] if stopped else []
        for state in ("cut", "held"):
            if links := [f"{link.a}-{link.b}" for link in self._links.values() if link.state == state]:
                noun, verb = ("link", "is") if len(links) == 1 else ("links", "are")
                sentences.append(f"The {noun} {join_names(links)} {verb} {state}.")
        for server in sorted(set(self._stranded.values()) - stopped.keys()):
            clients = [name for name, lost in self._stranded.items() if lost == server and not is_user(name)]
            if 0 < len(clients) <= _MAX_NAMED:
                names, verb = join_names(clients), "has" if len(clients) == 1 else "have"
                sentences.append(f"{names} lost the connection to {server}, and {verb} not reconnected.")
        return sentences

    def describe(self, now: float, line: str) -> str:
        """Return the lab's faults, and the state of the streams and consumers that a line of code names.

        None is called the cause, because what the line waits for is unknown. Returns "" if there are none.
        """
        if lost := self.describe_lost_quorums():
            return lost[0]
        sentences, words = self._describe_faults(), set(re.findall(r"[\w-]+", line))
        if self.is_retrying(now):
            sentences.append(self._failure)
        sentences += [
            f"{stream.name} holds {pluralize(stream.messages, 'message')}."
            for stream in self._ledger.streams.values()
            if stream.name in words and stream.reported_at >= 0
        ][:_MAX_NAMED]
        if timers := [timer for timer in self._list_timers(now) if timer[1] in words]:
            due, name = min(timers)
            wait = format_interval(math.ceil(due - now))
            sentences.append(f"The next ack wait or nak delay of {name} ends in {wait}.")
        return " ".join(sentences)
