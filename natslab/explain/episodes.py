"""Follow each problem of each peer from its start to its end, from lines that come in any order."""

from __future__ import annotations

import bisect
import itertools
import math
import operator
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Literal

import msgspec
from msgspec.structs import replace

from natslab.explain import subjects
from natslab.explain.catalogue import Entry
from natslab.explain.log_servers import Process, Server
from natslab.explain.log_times import Moment

MAX_SUBJECTS = 5000  # of one entry
_MAX_SPANS = 12  # of a timeline, after it has been compacted
_MAX_REMOTES = 200  # failed addresses of leafnode remotes that are compared with each other
_OTHERS = "…"  # the subject of all lines beyond MAX_SUBJECTS; nothing ends it
_LAST = operator.attrgetter("last")

Kind = tuple[str, ...]  # the names of a line's entries
Place = tuple[Server, str]  # with the file if that has no times, because such files cannot be ordered


class Span(msgspec.Struct, frozen=True, gc=False):
    """Some lines that follow each other in time."""

    first: Moment
    last: Moment
    lines: int


@dataclass
class Episode:
    """A problem of one server with one subject: since its last end, or all the times that it ended."""

    server: Server
    span: Span
    state: Literal["open", "unclear", "ended"]
    endings: int = 0


class Timeline(list[Span]):
    """The moments of some lines, in order. It stays short by joining neighbours."""

    __slots__ = ()

    def add(self, moment: Moment) -> None:
        """Add a line."""
        if self and moment < self[-1].last:
            index = bisect.bisect(self, moment, key=_LAST)
            if self[index].first < moment:
                self[index] = replace(self[index], lines=self[index].lines + 1)
                return
            self.insert(index, Span(moment, moment, 1))
        else:
            self.append(Span(moment, moment, 1))
        if len(self) >= 2 * _MAX_SPANS:
            self._compact()

    def _compact(self) -> None:
        """Keep only the gaps that are widest for their age, so that the latest episode's start is kept."""
        newest, pairs = self[-1].last, itertools.pairwise(self)
        if self[0].first.seconds < (now := newest.seconds):
            widths = [(b.first.seconds - (end := a.last.seconds)) / (now - end or 1) for a, b in pairs]
        else:
            now = newest.position
            widths = [(b.first.position - (end := a.last.position)) / (now - end or 1) for a, b in pairs]
        narrowest = sorted(range(len(widths)), key=widths.__getitem__)[: 1 - _MAX_SPANS]
        for index in sorted(narrowest, reverse=True):
            before, after = self[index], self.pop(index + 1)
            self[index] = Span(before.first, after.last, before.lines + after.lines)


class History:
    """The lines that report one entry's problem or its end, in bounded memory."""

    def __init__(self, entry: Entry) -> None:
        self.is_incomplete = False  # whether a line had to be dropped, or could not be followed
        self.follows = entry.follows
        self._failures: dict[tuple[str, Process, Kind], Timeline] = defaultdict(Timeline)
        self._ends: dict[tuple[str, Process], Timeline] = defaultdict(Timeline)
        self._failed: set[str] = set()

    def add_failure(self, subject: str, process: Process, kind: Kind, moment: Moment) -> None:
        """Add a line that reports the problem."""
        if (timeline := self._failures.get((subject, process, kind))) is None:
            if len(self._failures) >= MAX_SUBJECTS:
                subject, self.is_incomplete = _OTHERS, True
            self._failed.add(subject)
            timeline = self._failures[subject, process, kind]
        timeline.add(moment)

    def add_end(self, subject: str, process: Process, moment: Moment) -> None:
        """Add a line that reports the end."""
        limit = MAX_SUBJECTS * (2 if subject in self._failed else 1)  # most ends follow no problem
        if len(self._ends) < limit or (subject, process) in self._ends:
            self._ends[subject, process].add(moment)
        else:
            self.is_incomplete = True

    def find_episodes(self, servers: Mapping[Process, Server]) -> Iterator[tuple[Kind, Episode]]:
        """Yield the episodes of each server and subject."""
        failures: dict[tuple[str, Place, Kind], list[Span]] = defaultdict(list)
        for (subject, process, kind), timeline in self._failures.items():
            failures[subject, _find_place(servers, process, timeline), kind] += timeline
        ends: dict[str, dict[Place, list[Moment]]] = defaultdict(lambda: defaultdict(list))
        for (subject, process), timeline in self._ends.items():
            moments = ends[subject][_find_place(servers, process, timeline)]
            moments += (moment for span in timeline for moment in (span.first, span.last))
        connected, first_seen = self._list_addresses(servers)
        for (subject, place, kind), spans in failures.items():
            server, own, elsewhere = place[0], ends[subject].get(place, []), list[Moment]()
            for other, moments in ends[subject].items():
                if subject and other != place and other[1] == place[1]:
                    # The servers' clocks differ a little.
                    elsewhere += (
                        replace(m, seconds=m.seconds // 1 + 0.9999999) if m.seconds else m for m in moments
                    )
            # Only the new leader logs an election.
            for episode in _split(server, spans, sorted(own + elsewhere * (self.follows == "election"))):
                last, reached = episode.span.last, connected[server]
                if episode.state == "open" and self.follows == "leafnode" and len(failures) <= _MAX_REMOTES:
                    others = self._find_other_remotes(servers, server, last.seconds)
                    reached = {address: at for address, at in reached.items() if address not in others}
                if episode.state == "open" and (
                    (self.follows == "replica" and any(end > last for end in elsewhere))
                    or subjects.may_have_moved(
                        self.follows, subject, last.seconds, reached, first_seen[server]
                    )
                ):
                    episode.state = "unclear"
                yield kind, episode

    def _find_other_remotes(self, servers: Mapping[Process, Server], server: Server, at: float) -> set[str]:
        """Return the addresses whose connections do not belong to the remote that failed `at` those seconds.

        A remote pauses between attempts, so each simultaneous failure is another remote's, and accounts for
        one later connection.
        """
        waiting: Counter[str] = Counter()
        for (address, process, _), timeline in self._failures.items():
            if servers[process] is server:
                waiting[address] += sum(abs(s.last.seconds - at) < subjects.RETRY_DELAY for s in timeline)
        for (address, process), timeline in self._ends.items():
            if address in waiting and servers[process] is server:
                waiting[address] -= sum(span.lines for span in timeline if span.last.seconds > at)
        return {address for address, count in waiting.items() if count >= 0}

    def _list_addresses(
        self, servers: Mapping[Process, Server]
    ) -> tuple[dict[Server, dict[str, float]], dict[Server, dict[str, float]]]:
        """Return for each server its last connection to each address, and its first line about each host."""
        connected: dict[Server, dict[str, float]] = defaultdict(dict)
        first_seen: dict[Server, dict[str, float]] = defaultdict(dict)
        if self.follows in ("route", "leafnode"):
            for (address, process), timeline in self._ends.items():
                if ":" in address:
                    own = connected[servers[process]]
                    own[address] = max(own.get(address, 0), timeline[-1].last.seconds)
            failures = ((key[:2], timeline) for key, timeline in self._failures.items())
            for (address, process), timeline in (*self._ends.items(), *failures):
                own, host = first_seen[servers[process]], subjects.find_host(address)
                own[host] = min(own.get(host, math.inf), timeline[0].first.seconds)
        return connected, first_seen


def join_spans(spans: list[Span]) -> Span:
    """Return the span that covers all of `spans`."""
    return Span(min(s.first for s in spans), max(s.last for s in spans), sum(s.lines for s in spans))


def _find_place(servers: Mapping[Process, Server], process: Process, timeline: Timeline) -> Place:
    """Return the place of a process's lines."""
    return servers[process], "" if timeline[0].first.seconds else process.file


def _split(server: Server, spans: list[Span], ends: list[Moment]) -> Iterator[Episode]:
    """Yield the lines before the last of the sorted `ends` as one episode, and those after it as another."""
    before, after = [], []
    for span in spans:
        if not ends or ends[-1] < span.first:
            after.append(span)
        elif span.last <= ends[-1]:
            before.append(span)
        else:  # compacting has joined the lines around the end, so their numbers and times are estimates
            share = (ends[-1].seconds - span.first.seconds) / (
                span.last.seconds - span.first.seconds or math.inf
            )
            lines = min(max(1, round(share * span.lines)), span.lines - 1)
            before.append(Span(span.first, ends[-1], lines))
            after.append(Span(replace(ends[-1], message=span.last.message), span.last, span.lines - lines))
    if before:
        endings = {bisect.bisect_left(ends, moment) for span in before for moment in (span.first, span.last)}
        yield Episode(server, join_spans(before), "ended", len(endings))
    if after:
        yield Episode(server, join_spans(after), "open")
