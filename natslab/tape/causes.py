"""The rules that put causes before their effects, although each source reports with a delay of its own.

A lab's processes share one clock. A client's send and a server's timestamp are exact. A receipt or a poll
proves only that something had happened by then, so sequence numbers may move such an event back, to just
before the first event that implies it. The events of an unknown source stay where they arrived.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable
from operator import attrgetter
from typing import Any

import msgspec

from natslab.tape.event import (
    HUNG_UP,
    LOST,
    Ack,
    Conn,
    Deliver,
    Drop,
    End,
    Event,
    Hop,
    Link,
    Mark,
    Recv,
    Server,
    Snap,
    Store,
)
from natslab.tape.reports import Advisory, ConsumerReport, Reset, StateFile, StreamReport, decode_report

MAX_DELAY = 10.0  # seconds by which an event can move back; beyond that, the clock may have been set
REPORT_LAG = 0.5  # seconds by which a report or a state file may be outdated
AUDIT_LAG = 0.05  # seconds by which the audit of a deletion may follow its advisory
EXIT_LAG = 0.25  # seconds by which peers may notice a server's death before the lab does
MAX_RANGE = 200  # messages of one removal whose deliveries are looked up

_IN_OWN_ORDER = frozenset(("clients", "raft"))
_TIMED = frozenset(("acks", "advisories", "streams", "lab"))
_WITH_ROLES = frozenset((Store, Drop, Deliver, Ack, Snap, Server))
_LIMITS = ("max_msgs", "max_bytes", "max_msgs_per_subject")
_SOURCE = re.compile(r"(\S+) ([0-9]{1,20})\b")
# Message 3 is followed by its PubAck, then by the reports whose last sequence is 3, then by message 4.
_PUB_ACK, _REPORT = 0.25, 0.5

_number, _time = attrgetter("number"), attrgetter("time")

_Asset = tuple[str, str]  # a stream, and one of its consumers or ""


class Entry(msgspec.Struct, eq=False, gc=False):
    """An event, and what is known about its place."""

    event: Any
    time: float  # tape seconds by which it had happened
    role: str = ""  # in JetStream; see `_find_role`
    asset: _Asset = ("", "")
    number: float = 0  # in the sequence of its asset
    receipt: Entry | None = None  # the Recv of a Deliver
    original: tuple[str, int] | None = None  # the stream and sequence that a message was copied from
    joined: bool = False  # no frame may separate it from the entry before it
    latest: float = math.inf  # the tape seconds to which `sort_entries` has moved it back
    is_final: bool = False  # its position can no longer change


class Intake:
    """Makes an Entry of each event, in the order of arrival."""

    def __init__(self) -> None:
        self.newest = 0.0  # the latest time of an entry
        self._previous = Entry(None, 0.0)
        self._receipt: Entry | None = None
        self._cuts: dict[frozenset[str], float] = {}  # two servers -> since when their link is cut
        self._hosts: dict[str, str] = {}  # stream -> the server that reports it
        self._source_times: dict[str, float] = {}
        self._trace_times: dict[str, float] = {}  # message id -> its latest arrival at a server
        self._exact_streams: set[str] = set()  # those that stamp a message when they store it
        self._origins: dict[
            str, str
        ] = {}  # mirror -> the stream in its own account and domain that it copies

    def add(self, event: Event, entries: list[Entry]) -> None:
        """Append the event's entry to `entries`. A deletion also limits the times of the earlier ones."""
        source, kind, t, newest = event.source, type(event), event.t, self.newest
        entry = Entry(event, t if t > newest else newest)
        if t >= newest - MAX_DELAY:
            if source == "trace":
                self._time_trace(entry)
            elif source in _IN_OWN_ORDER:
                is_reading = type(event) is Snap and event.what in ("services", "backlog")
                previous = self._source_times.get(source, 0.0)
                # A reading is dated when it is taken, but a new endpoint must precede its first request.
                is_early = t < previous or (is_reading and t - previous < REPORT_LAG)
                entry.time = self._source_times[source] = previous if is_early else t
            elif source in _TIMED and (type(event) is not Store or event.stream in self._exact_streams):
                entry.time = t
            if kind is Recv:
                self._receipt = entry
        if source and kind in _WITH_ROLES:
            self._set_role(entry, entries)
        if type(event) is Link and event.type != "gateway":
            ends = frozenset((event.a, event.b))
            since = self._cuts.pop(ends, event.t)
            if event.state == "cut":
                self._cuts[ends] = since
        self.newest, self._previous = entry.time if entry.time > newest else newest, entry
        entries.append(entry)

    def _time_trace(self, entry: Entry) -> None:
        """Make all that one server did with a message a single step, at the time of its arrival there."""
        event, previous, times = entry.event, self._previous, self._trace_times
        if type(event) is End:
            entry.joined = event.id in times
            entry.time = times.pop(event.id, event.t)
        elif event.step != "in" and type(previous.event) is Hop and previous.event.id == event.id:
            entry.time, entry.joined = previous.time, True
        else:
            entry.time, times[event.id] = event.t, max(event.t, times.get(event.id, 0.0))
            if len(times) > 1_000:  # of traces that never end
                del times[next(iter(times))]

    def _set_role(self, entry: Entry, entries: list[Entry]) -> None:
        """Give the entry its role in JetStream, if it has one."""
        event, previous = entry.event, self._previous
        entry.role, entry.asset, entry.number = _find_role(event)
        stream, consumer = entry.asset
        if entry.role == "delivery" and event.source == "clients":
            entry.receipt, self._receipt = self._receipt, None
        elif entry.role == "message":
            entry.original = self._find_original(event)
            if entry.original and entry.original[0] in self._exact_streams:
                cut = self._cuts.get(frozenset((self._hosts[entry.original[0]], event.place)), -math.inf)
                if max(event.t, self.newest - MAX_DELAY) < cut:  # it was read late, but copied before that
                    entry.time = min(entry.time, cut - 1e-6)
        elif entry.role == "removal" and not event.by and event.why in _LIMITS:
            # Before `Drop.by` existed, such a removal directly followed its cause.
            if previous.asset == entry.asset and previous.role in ("message", "removal"):
                entry.number = previous.number
        elif entry.role == "report" and not consumer:
            config = event.data.get("config")
            # A replicated message is stamped before it is committed, and a mirror keeps the original's stamp.
            exact = isinstance(config, dict) and config.get("num_replicas") == 1 and not config.get("mirror")
            (self._exact_streams.add if exact else self._exact_streams.discard)(stream)
            self._origins.pop(stream, None)
            self._hosts[stream] = event.place
            match config:
                case {"mirror": {"name": str(origin), **others}} if not others.get("external"):
                    self._origins[stream] = origin
        elif entry.role == "deletion":
            if not consumer and event.source == "streams":
                self._exact_streams.discard(stream)  # a restore brings back old stamps
            for earlier in entries if event.source == "streams" else ():
                is_about_it = earlier.asset[0] == stream and consumer in ("", earlier.asset[1])
                if is_about_it and earlier.event.source == event.source:
                    earlier.time = min(earlier.time, entry.time)

    def _find_original(self, event: Store) -> tuple[str, int] | None:
        """Return the stream and sequence from which a mirror or a source has copied a message, if any."""
        account = "".join(event.stream.partition("@")[1:])
        if origin := self._origins.get(event.stream):
            return origin + account, event.seq
        match = _SOURCE.match(dict(event.headers).get("Nats-Stream-Source", "")) if event.headers else None
        return (match[1] + account, int(match[2])) if match else None


def _find_role(event: Event) -> tuple[str, _Asset, float]:
    """Return an event's role ("" for none), its stream or consumer, and its number there."""
    if type(event) is Deliver:
        return "delivery", (event.stream, event.consumer), event.cseq
    if type(event) is Ack:
        if event.verb == "exhausted":
            return "exhaustion", (event.stream, event.consumer), 0
        if event.verb == "expired" or (event.verb == "nak" and not event.client):  # others are dated exactly
            return "retry", (event.stream, event.consumer), 0
    elif type(event) is Store and event.seq and not (event.duplicate or event.code):
        if not event.client:
            return "message", (event.stream, ""), event.seq
        if event.count == 1:
            return "pub ack", (event.stream, ""), event.seq + _PUB_ACK
    elif type(event) is Drop and event.stream:
        return "restart" if event.why == LOST else "removal", (event.stream, ""), event.by
    elif type(event) is Server and event.state == "starting":
        return "restart", ("", ""), 0
    elif type(event) is Snap:
        return _find_report_role(event)
    return "", ("", ""), 0


def _find_report_role(event: Snap) -> tuple[str, _Asset, float]:
    """Return what `_find_role` does, for a Snap. An incomplete report proves nothing."""
    match report := decode_report(event):
        case StreamReport(gone=True):
            return "deletion", (report.name, ""), math.inf
        case ConsumerReport(gone=True):
            return "deletion", (report.stream, report.name), math.inf
        case StreamReport() if "state" in event.data:
            return "report", (report.name, ""), report.state.last_seq + _REPORT
        case ConsumerReport() if "delivered" in event.data:
            return "report", (report.stream, report.name), report.delivered.consumer_seq + _REPORT
        case StateFile() if "delivered" in event.data:
            return "state file", (report.stream, report.consumer), report.delivered[0] + _REPORT
        case Reset():
            return "restart", (report.stream, report.consumer), 0
        case Advisory(action="delete") if report.stream:
            return "deletion", (report.stream, report.consumer), math.inf
    return "", ("", ""), 0


class _Sequence:
    """The entries of a stream or consumer, for as long as none of its sequence numbers is used again."""

    def __init__(self, since: float) -> None:
        self.since = since
        self.waiting: list[Entry] = []  # once all are known, the lowest and then earliest is last
        self.top, self.top_time = 0.0, 0.0  # the highest number, and when it was reached
        self.seen: set[float] = set()  # the numbers of stored messages, or of observed deliveries
        self.deliveries: dict[int, list[Entry]] = {}  # by stream sequence
        self.displaced: dict[float, list[Entry]] = {}  # removals, by the message that caused them
        self.retries: dict[tuple[int, int], Entry] = {}  # by stream sequence and attempt

    def ends_before(self, entry: Entry) -> bool:
        """Return whether the entry shows that the numbering has started again."""
        if entry.role == "delivery":
            is_first = self.top == math.inf and entry.number == 1 and min(map(_number, self.waiting)) > 1
            return entry.event.how == "observed" and (is_first or entry.number in self.seen)
        if self.top == math.inf:
            return entry.role in ("message", "pub ack", "report")
        is_behind = entry.role == "report" and entry.number < self.top
        return is_behind and entry.time - self.top_time > REPORT_LAG


class _Sorter:
    """One run of `sort_entries`."""

    def __init__(self, entries: Iterable[Entry]) -> None:
        self.result: list[Entry] = []
        self.placed: set[Entry] = set()
        self._current: dict[_Asset, _Sequence] = {}
        # A tuple for each entry would keep the garbage collector busy (measured).
        self._own: dict[Entry, _Sequence] = {}
        self._streams: dict[Entry, _Sequence] = {}  # the sequence of each entry's stream
        self._origins: dict[Entry, _Sequence] = {}  # of copies
        self._unnumbered: set[Entry] = set()  # their numbers imply no other entry
        for entry in entries:
            self._register(entry)
        for sequence in set(self._own.values()):
            sequence.waiting.sort(key=_number)
            sequence.waiting.reverse()

    def _get_sequence(self, asset: _Asset) -> _Sequence:
        if asset not in self._current:
            self._current[asset] = _Sequence(-math.inf)
        return self._current[asset]

    def _register(self, entry: Entry) -> None:
        """Add an entry to the sequence that its stream or consumer had at that time."""
        event, role, asset, number = entry.event, entry.role, entry.asset, entry.number
        own = self._current.get(asset) or self._get_sequence(asset)
        if type(event) is Server:
            self._current.clear()
        elif role == "restart" or own.ends_before(entry):
            if own.top == math.inf and not asset[1]:  # its consumers went with the stream
                self._current = {key: each for key, each in self._current.items() if key[0] != asset[0]}
            own = self._current[asset] = _Sequence(entry.time)
        self._own[entry] = own
        stream = self._streams[entry] = self._get_sequence((asset[0], "")) if asset[1] else own
        if role == "delivery":
            stream.deliveries.setdefault(event.seq, []).append(entry)
        elif role == "removal":
            own.displaced.setdefault(number, []).append(entry)
            self._unnumbered.add(entry)
            return
        elif role == "retry":
            own.retries.setdefault((event.seq, event.attempt), entry)
        elif role == "state file":
            # It does not move back: one that looks outdated may be the first sign of a reset.
            if entry.time - own.since < REPORT_LAG:
                self._unnumbered.add(entry)  # it may still have the previous numbering
            return
        if role in ("message", "delivery") and event.how == "observed":
            own.seen.add(number)
        if entry.original:
            self._origins[entry] = self._get_sequence((entry.original[0], ""))
        if number:
            own.waiting.append(entry)
            if number > own.top:
                own.top, own.top_time = number, entry.time

    def place(self, entry: Entry, time: float, *, joined: bool = False) -> None:
        """Append an entry that had happened by `time` to the result, after all that it implies."""
        if entry in self.placed:
            return
        self.placed.add(entry)
        own, stream, event, role = self._own[entry], self._streams[entry], entry.event, entry.role
        displaced: list[Entry] | None = None
        if own.waiting and own.waiting[-1] is entry:  # usually
            own.waiting.pop()
        elif entry not in self._unnumbered:
            self._place_below(own, entry.number, time)
        if entry.original:
            self._place_below(self._origins[entry], entry.original[1] + _REPORT, time)
        if role == "delivery":
            self._place_below(stream, event.seq + _REPORT, time)
            if own.retries and (retry := own.retries.get((event.seq, event.attempt - 1))):
                self.place(retry, time)
            if entry.receipt is not None and entry.receipt.time > time and not entry.receipt.is_final:
                self.placed.add(entry.receipt)
                self._append(entry.receipt, time)
        elif role in ("message", "pub ack"):
            for removal in (displaced := stream.displaced.get(event.seq)) or ():
                self._place_removed(stream, removal.event, time)
        elif role == "removal":
            self._place_below(stream, max(event.seq, event.last, entry.number) + _REPORT, time)
            self._place_removed(stream, event, time)
            is_by_update = event.why.startswith("new ")
            joined = joined or (is_by_update and any(last.time == time for last in self.result[-1:]))
        elif role == "exhaustion":  # a late nak can bring the advisory right behind the last delivery
            for delivery in stream.deliveries.get(event.seq, ()):
                if self._own[delivery] is own and delivery.event.attempt <= event.attempt:
                    self.place(delivery, time)
        elif role == "deletion" and own is stream:
            self._place_deliveries(stream, list(stream.deliveries), time)
        entry.joined = joined
        self._append(entry, time)
        for removal in displaced or ():
            self.place(removal, time, joined=True)

    def _place_below(self, sequence: _Sequence, number: float, time: float) -> None:
        """Place the entries of a sequence that have a lower number."""
        while sequence.waiting and sequence.waiting[-1].number < number:
            entry = sequence.waiting.pop()
            # A PubAck can arrive at any time, so it moves only if nothing else tells of its message.
            if entry.role != "pub ack" or entry.event.seq not in sequence.seen:
                self.place(entry, time)

    def _place_removed(self, stream: _Sequence, removal: Drop, time: float) -> None:
        """Place the deliveries of a removal's messages."""
        last = max(removal.seq, removal.last)
        self._place_deliveries(stream, range(max(removal.seq, last - MAX_RANGE), last + 1), time)

    def _place_deliveries(self, stream: _Sequence, seqs: Iterable[int], time: float) -> None:
        """Place the deliveries of messages that are about to leave their stream."""
        for seq in seqs:
            for delivery in stream.deliveries.get(seq, ()):
                self.place(delivery, time)

    def _append(self, entry: Entry, time: float) -> None:
        entry.latest = time if time < entry.time else math.inf
        self.result.append(entry)


def _delay_crossed_removals(by_time: list[Entry]) -> bool:
    """Date a removal after a redelivery that crossed its ack; return whether there was one.

    Such a removal has the time at which the ack was sent, and the server acts on an ack in the background.
    """
    acked: dict[str, list[Entry]] = {}  # by stream, since its latest message, which may need the room
    found = False
    for entry in by_time:
        if entry.role == "removal" and entry.event.why in ("acked", "terminated"):
            acked.setdefault(entry.asset[0], []).append(entry)
        elif acked and entry.role in ("message", "pub ack", "deletion"):
            acked.pop(entry.asset[0], None)
        elif entry.role == "delivery" and entry.event.attempt > 1:
            for removal in acked.get(entry.asset[0], [])[-MAX_RANGE:]:
                if removal.event.seq == entry.event.seq and entry.time - removal.event.t < REPORT_LAG:
                    removal.time, found = entry.time, True
    return found


def _join_disconnects(entries: list[Entry]) -> None:
    """Make a server's death, the last entry, one step with the disconnects that were noticed first."""
    death, first = entries[-1], len(entries) - 1
    for i in reversed(range(first)):
        event = entries[i].event
        if death.time - entries[i].time > EXIT_LAG or (type(event) is Mark and event.what == "fault"):
            break
        is_link = type(event) is Link and event.connected is False and death.event.name in (event.a, event.b)
        is_lost = type(event) is Conn and (event.state == "lost" or event.why == HUNG_UP)
        if is_link or (is_lost and event.place == death.event.name):
            first = i
    for entry in entries[first + 1 :]:
        entry.joined = True


def sort_entries(entries: list[Entry]) -> list[Entry]:
    """Return entries, given in the order of arrival, in causal order; set their `latest` and `joined`."""
    by_time = sorted(entries, key=_time)
    if _delay_crossed_removals(by_time):
        by_time.sort(key=_time)
    sorter = _Sorter([entry for entry in by_time if entry.role])
    for entry in by_time:
        if entry.role:
            sorter.place(entry, entry.time)
        elif entry not in sorter.placed:
            entry.latest = math.inf
            sorter.result.append(entry)
            if (
                type(entry.event) is Server
                and entry.event.why in ("killed", "restarting")
                and entry.event.source
            ):
                _join_disconnects(sorter.result)
    return sorter.result
