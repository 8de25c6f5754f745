"""The counters of streams and consumers on the tape: of each round of reports, what changed."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Container, Iterator, Mapping
from typing import Any, TypeVar

import msgspec
from msgspec.structs import replace

from natslab._util.times import (
    unix_time,
)
from natslab.sources.diagnosis.replication import CONTACT
from natslab.sources.diagnosis.reports import Entry, Json, Key, Round, origin_key
from natslab.sources.diagnosis.servers import absent
from natslab.tape.counters import CONSUMER, SCRAPE, STREAM, Consumer, Group, Origin, Scrape, Stream, parent
from natslab.tape.event import Snap
from natslab.tape.tape import Tape

SUBJECTS = 4  # of one stream, that are told

G = TypeVar("G", bound=Group)


class Counters:
    """Listens to `Survey.polled`. What is not reported is gone only when that is sure."""

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._at = 0  # of the last round
        self._epoch = tape.started  # by the servers' clocks: figures also age while nobody answers
        self._streams: dict[str, Stream] = {}
        self._consumers: dict[str, Consumer] = {}
        self._entries: dict[Key, Entry] = {}  # of the consumers
        self._told: dict[str, Mapping[str, Group]] = {STREAM: {}, CONSUMER: {}}

    def heard(self, now: Round) -> None:
        """Put one round on the tape."""
        scrape = Scrape(home=_name(now.account, now.domain), complete=now.complete and "streams" in now.seen)
        scrape.gaps = sorted({g for g in now.gaps if not now.complete or re.search("(?i)stream|consumer", g)})
        away = absent(now)
        scrape.meta = list(_meta(now, away))
        self._streams = self._streams_of(now, away, scrape.complete)
        self._consumers, self._entries = self._consumers_of(now, away), now.consumers
        if at := max([now.at, *(entry.at for entry in now.streams.values())]):
            self._epoch = at - self._tape.now()
        self._at = scrape.at = int(self._epoch + self._tape.now())
        self._changes(STREAM, self._streams)
        self._changes(CONSUMER, {name: self._short(one) for name, one in self._consumers.items()})
        self._append(SCRAPE, scrape)

    def _streams_of(self, now: Round, away: Container[str], complete: bool) -> dict[str, Stream]:
        found = {_name(*key): _stream(key, entry, away) for key, entry in now.streams.items()}
        missing = {_name(*key) for key in now.missing}
        for name, last in self._streams.items():
            if name not in found and (name in missing or not complete or _out_of_reach(last, away)):
                found[name] = self._unanswered(last)
        return {name: Stream(name=name, counted=False) for name in sorted(missing)} | found

    def _consumers_of(self, now: Round, away: Container[str]) -> dict[str, Consumer]:
        found: dict[str, Consumer] = {}
        for key, entry in now.consumers.items():
            one = _consumer(key, entry, away)
            if entry is self._entries.get(key):  # it was not its stream's turn
                one.stale = int(entry.at)
            if parent(one.name) in self._streams:
                found[one.name] = one
        # A stream still counts a consumer without a leader; in JSZ only those on its own server.
        untold = Counter({name: stream.consumer_count for name, stream in self._streams.items()})
        untold.subtract(map(parent, found))
        left = (last for name, last in self._consumers.items() if name not in found)
        for last in sorted(left, key=lambda one: bool(one.leader) and one.leader not in away):
            stream = parent(last.name)
            if stream in self._streams and (untold[stream] > 0 or _out_of_reach(last, away)):
                untold[stream] -= 1
                found[last.name] = self._unanswered(last)
        return found

    def _unanswered(self, last: G) -> G:
        if not last.leader:
            return last
        return replace(last, leader="", followers=last.members, lagging={}, stale=last.stale or self._at)

    def _short(self, one: Consumer) -> Consumer:
        end = self._streams[parent(one.name)].last_seq
        return replace(one, position=None) if one.position == (end, end) else one

    def _changes(self, what: str, now: Mapping[str, Group]) -> None:
        told, self._told[what] = self._told[what], now
        for name in sorted(told.keys() - now.keys()):
            self._append(what, {"name": name, "gone": True})
        for name, one in now.items():
            if one != told.get(name):
                self._append(what, one)

    def _append(self, what: str, data: object) -> None:
        t = round(self._tape.now(), 3)
        self._tape.append(Snap(t=t, source="survey", what=what, data=msgspec.to_builtins(data)))


def _name(*parts: str) -> str:
    return ".".join(filter(None, parts))


def _out_of_reach(one: Group, away: Container[str]) -> bool:
    return bool(one.members) and all(name in away for name in one.members)


def _group(name: str, entry: Entry, away: Container[str]) -> dict[str, Any]:
    if not (peers := entry.get("cluster.replicas")):
        return {"name": name, "leader": entry.server}
    return {
        "name": name,
        "leader": entry.server,
        "followers": sorted(p["name"] for p in peers),
        "lagging": {p["name"]: p.get("lag", 0) for p in peers if not p.get("current")},
        "unheard": sorted(p["name"] for p in peers if p["name"] in away),
    }


def _meta(now: Round, away: Container[str]) -> Iterator[Group]:
    for domain in sorted({entry.info["domain"] for entry in now.meta}):
        group = [entry for entry in now.meta if entry.info["domain"] == domain]
        if leader := next((entry for entry in group if entry.get("cluster.leader") == entry.server), None):
            yield Group(**_group(domain, leader, away))
        else:
            yield Group(name=domain, followers=sorted(entry.server for entry in group))


def _figures(said: Json, *names: str) -> dict[str, Any]:
    """The server writes "no limit" as -1 or 0, or leaves it out."""
    return {name: max(0, said.get(name, 0)) for name in names}


def _stream(key: Key, entry: Entry, away: Container[str]) -> Stream:
    state, config, mirror = entry.get("state") or {}, entry.config, entry.get("mirror")
    origins = [_origin(key, origin, bool(mirror)) for origin in entry.origins]
    subjects = config.get("subjects") or []
    return Stream(
        **_group(_name(*key), entry, away),
        **_figures(state, "messages", "bytes", "first_seq", "last_seq", "num_subjects", "consumer_count"),
        **_figures(config, "max_msgs", "max_bytes", "max_age", "max_msgs_per_subject"),
        first_ts=int(unix_time(state.get("first_ts"))),
        last_ts=int(unix_time(state.get("last_ts"))),
        rate=round(max(0, entry.delta("state.last_seq")) / entry.span, 2) if entry.span >= 1 else 0.0,
        origins=sorted(origins, key=lambda one: (one.stream, one.name, one.filters)),
        retention=config.get("retention", ""),
        subjects=subjects if len(subjects) <= SUBJECTS else [*subjects[:SUBJECTS], "…"],
        discard=config.get("discard", "old"),
        sealed=bool(config.get("sealed")),
    )


def _origin(key: Key, said: Json, mirror: bool) -> Origin:
    upstream = origin_key(key, said)
    filters = [said.get("filter_subject"), *(one.get("src") for one in said.get("subject_transforms") or [])]
    heard = 0 <= said.get("active", 0) / 1e9 <= CONTACT
    return Origin(
        stream=said["name"],
        name=_name(*upstream) if upstream else "",
        mirror=mirror,
        filters=[one for one in filters if one],
        lag=said.get("lag", 0),
        error=(said.get("error") or {}).get("description") or ("" if heard else "no contact"),
    )


def _consumer(key: Key, entry: Entry, away: Container[str]) -> Consumer:
    return Consumer(
        **_group(_name(*key), entry, away),
        **_figures(entry.info, "num_pending", "num_ack_pending", "num_redelivered"),
        **_figures(entry.config, "max_ack_pending", "max_deliver"),
        position=(entry.get("ack_floor.stream_seq"), entry.get("delivered.stream_seq")),
        last_ack=int(unix_time(entry.get("ack_floor.last_active"))) if entry.get("num_ack_pending") else 0,
        paused=bool(entry.get("paused")),
        configured=bool(entry.config),
    )
