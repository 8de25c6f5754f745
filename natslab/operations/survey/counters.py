"""Append the stream and consumer counters that changed in each poll to the tape."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Container, Iterator, Mapping
from typing import Any, TypeVar

import msgspec
from msgspec.structs import replace

from natslab._util.times import unix_time
from natslab.operations.doctor.replication import MAX_SILENCE
from natslab.operations.doctor.reports import Entry, Json, Key, PollResult, origin_key
from natslab.operations.doctor.servers import find_absent_servers
from natslab.tape.counters import (
    CONSUMER,
    SCRAPE,
    STREAM,
    Consumer,
    Group,
    Origin,
    Scrape,
    Stream,
    parent_name,
)
from natslab.tape.event import Snap
from natslab.tape.tape import Tape

MAX_SUBJECTS = 4  # per stream

G = TypeVar("G", bound=Group)


class CounterEvents:
    """A `Survey.polled` listener that appends changed stream and consumer counters to the tape.

    An unreported asset is marked as gone only when its deletion is certain.
    """

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._at = 0  # unix time of the last poll
        self._epoch = tape.started  # on the servers' clocks, so data also ages while none replies
        self._streams: dict[str, Stream] = {}
        self._consumers: dict[str, Consumer] = {}
        self._entries: dict[Key, Entry] = {}  # of the consumers
        self._emitted: dict[str, Mapping[str, Group]] = {STREAM: {}, CONSUMER: {}}

    def on_poll(self, poll: PollResult) -> None:
        """Append a Snap for each changed or deleted stream and consumer, then a Snap "scrape".

        Stores the merged counters and the poll's time for the next call.
        """
        scrape = Scrape(
            home=_join_name(poll.account, poll.domain), complete=poll.complete and "streams" in poll.seen
        )
        scrape.gaps = sorted(
            {g for g in poll.gaps if not poll.complete or re.search("(?i)stream|consumer", g)}
        )
        away = find_absent_servers(poll)
        scrape.meta = list(_meta_groups(poll, away))
        self._streams = self._merge_streams(poll, away, scrape.complete)
        self._consumers, self._entries = self._merge_consumers(poll, away), poll.consumers
        if at := max([poll.at, *(entry.at for entry in poll.streams.values())]):
            self._epoch = at - self._tape.now()
        self._at = scrape.at = int(self._epoch + self._tape.now())
        self._emit_changes(STREAM, self._streams)
        self._emit_changes(
            CONSUMER, {name: self._compact(consumer) for name, consumer in self._consumers.items()}
        )
        self._emit(SCRAPE, scrape)

    def _merge_streams(self, poll: PollResult, away: Container[str], complete: bool) -> dict[str, Stream]:
        """Return the poll's streams by name, plus unreported ones that may still exist, as leaderless.

        A missing stream that was never seen gets an entry without counters.
        """
        streams = {_join_name(*key): _make_stream(key, entry, away) for key, entry in poll.streams.items()}
        missing = {_join_name(*key) for key in poll.missing}
        for name, last in self._streams.items():
            if name not in streams and (name in missing or not complete or _is_unreachable(last, away)):
                streams[name] = self._as_leaderless(last)
        return {name: Stream(name=name, counted=False) for name in sorted(missing)} | streams

    def _merge_consumers(self, poll: PollResult, away: Container[str]) -> dict[str, Consumer]:
        """Return the poll's consumers by name, plus unreported ones that may still exist, as leaderless.

        Consumers of unknown streams are left out, and one carried over from the last poll is marked stale.
        """
        consumers: dict[str, Consumer] = {}
        for key, entry in poll.consumers.items():
            consumer = _make_consumer(key, entry, away)
            if entry is self._entries.get(key):  # its stream's consumers were not listed in this poll
                consumer.stale = int(entry.at)
            if parent_name(consumer.name) in self._streams:
                consumers[consumer.name] = consumer
        # A stream still counts a consumer without a leader; in JSZ only those on its own server.
        unlisted = Counter({name: stream.consumer_count for name, stream in self._streams.items()})
        unlisted.subtract(map(parent_name, consumers))
        unreported = (last for name, last in self._consumers.items() if name not in consumers)
        for last in sorted(
            unreported, key=lambda consumer: bool(consumer.leader) and consumer.leader not in away
        ):
            stream = parent_name(last.name)
            if stream in self._streams and (unlisted[stream] > 0 or _is_unreachable(last, away)):
                unlisted[stream] -= 1
                consumers[last.name] = self._as_leaderless(last)
        return consumers

    def _as_leaderless(self, last: G) -> G:
        """Return a copy of a stream's or consumer's last counters, marked stale and without a leader.

        Returns `last` itself if it already has no leader.
        """
        if not last.leader:
            return last
        return replace(last, leader="", followers=last.members, lagging={}, stale=last.stale or self._at)

    def _compact(self, consumer: Consumer) -> Consumer:
        """Return the consumer without its `position` if it is fully caught up, else unchanged."""
        end = self._streams[parent_name(consumer.name)].last_seq
        return replace(consumer, position=None) if consumer.position == (end, end) else consumer

    def _emit_changes(self, kind: str, current: Mapping[str, Group]) -> None:
        """Append a Snap for each asset that is gone or differs from the last call, and remember `current`."""
        previous, self._emitted[kind] = self._emitted[kind], current
        for name in sorted(previous.keys() - current.keys()):
            self._emit(kind, {"name": name, "gone": True})
        for name, asset in current.items():
            if asset != previous.get(name):
                self._emit(kind, asset)

    def _emit(self, kind: str, data: object) -> None:
        """Append a Snap of this kind with `data` converted to plain types."""
        t = round(self._tape.now(), 3)
        self._tape.append(Snap(t=t, source="survey", what=kind, data=msgspec.to_builtins(data)))


def _join_name(*parts: str) -> str:
    """Return the non-empty parts joined with dots."""
    return ".".join(filter(None, parts))


def _is_unreachable(group: Group, away: Container[str]) -> bool:
    """Return whether a group has members, and all of them are absent servers."""
    return bool(group.members) and all(name in away for name in group.members)


def _group_fields(name: str, entry: Entry, away: Container[str]) -> dict[str, Any]:
    """Return an asset's Group fields: name and leader, and if replicated its followers and their state."""
    if not (peers := entry.get("cluster.replicas")):
        return {"name": name, "leader": entry.server}
    return {
        "name": name,
        "leader": entry.server,
        "followers": sorted(p["name"] for p in peers),
        "lagging": {p["name"]: p.get("lag", 0) for p in peers if not p.get("current")},
        "unheard": sorted(p["name"] for p in peers if p["name"] in away),
    }


def _meta_groups(poll: PollResult, away: Container[str]) -> Iterator[Group]:
    """Yield the meta group of each JetStream domain; without a leader it lists only followers."""
    for domain in sorted({entry.info["domain"] for entry in poll.meta}):
        group = [entry for entry in poll.meta if entry.info["domain"] == domain]
        if leader := next((entry for entry in group if entry.get("cluster.leader") == entry.server), None):
            yield Group(**_group_fields(domain, leader, away))
        else:
            yield Group(name=domain, followers=sorted(entry.server for entry in group))


def _pick_counts(data: Json, *names: str) -> dict[str, Any]:
    """Return the named fields as non-negative numbers; "no limit" (-1, 0 or missing) becomes 0."""
    return {name: max(0, data.get(name, 0)) for name in names}


def _make_stream(key: Key, entry: Entry, away: Container[str]) -> Stream:
    """Return the tape's Stream counters for a stream's report."""
    state, config, mirror = entry.get("state") or {}, entry.config, entry.get("mirror")
    origins = [_make_origin(key, origin, bool(mirror)) for origin in entry.origins]
    subjects = config.get("subjects") or []
    return Stream(
        **_group_fields(_join_name(*key), entry, away),
        **_pick_counts(state, "messages", "bytes", "first_seq", "last_seq", "num_subjects", "consumer_count"),
        **_pick_counts(config, "max_msgs", "max_bytes", "max_age", "max_msgs_per_subject"),
        first_ts=int(unix_time(state.get("first_ts"))),
        last_ts=int(unix_time(state.get("last_ts"))),
        rate=round(max(0, entry.delta("state.last_seq")) / entry.span, 2) if entry.span >= 1 else 0.0,
        origins=sorted(origins, key=lambda origin: (origin.stream, origin.name, origin.filters)),
        retention=config.get("retention", ""),
        subjects=subjects if len(subjects) <= MAX_SUBJECTS else [*subjects[:MAX_SUBJECTS], "…"],
        discard=config.get("discard", "old"),
        sealed=bool(config.get("sealed")),
    )


def _make_origin(key: Key, info: Json, mirror: bool) -> Origin:
    """Return the tape's Origin for a mirror or source report; a silent one gets the error "no contact"."""
    upstream = origin_key(key, info)
    filters = [
        info.get("filter_subject"),
        *(transform.get("src") for transform in info.get("subject_transforms") or []),
    ]
    in_contact = 0 <= info.get("active", 0) / 1e9 <= MAX_SILENCE
    return Origin(
        stream=info["name"],
        name=_join_name(*upstream) if upstream else "",
        mirror=mirror,
        filters=[subject for subject in filters if subject],
        lag=info.get("lag", 0),
        error=(info.get("error") or {}).get("description") or ("" if in_contact else "no contact"),
    )


def _make_consumer(key: Key, entry: Entry, away: Container[str]) -> Consumer:
    """Return the tape's Consumer counters for a consumer's report."""
    return Consumer(
        **_group_fields(_join_name(*key), entry, away),
        **_pick_counts(entry.info, "num_pending", "num_ack_pending", "num_redelivered"),
        **_pick_counts(entry.config, "max_ack_pending", "max_deliver"),
        position=(entry.get("ack_floor.stream_seq"), entry.get("delivered.stream_seq")),
        last_ack=int(unix_time(entry.get("ack_floor.last_active"))) if entry.get("num_ack_pending") else 0,
        paused=bool(entry.get("paused")),
        configured=bool(entry.config),
    )
