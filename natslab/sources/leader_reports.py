"""Merge several servers' JSZ replies into one report, using the leader's view of each stream and consumer.

Every server lists the assets of which it has a replica (measured with nats-server 2.15.1), but only the
leader's counters are accurate. Only a leader reports `leader_since`. A partitioned leader keeps doing so
after the others have elected a new one, whose time is later. An asset with a single replica has neither a
group nor that time: its server is its leader.

Streams in two JetStream domains may share a name. The first one seen keeps it, and the other is reported as
NAME@DOMAIN.
"""

from __future__ import annotations

import functools
import math
import time
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple, TypeAlias

from natslab._util.times import unix_time
from natslab.clients.reports import Asset, StreamInfo

DELETION_GRACE = 1.0  # seconds that most replicas must be gone before an asset counts as deleted
MAX_DELETED = 1_000  # deleted assets that are remembered

Key: TypeAlias = tuple[str, ...]  # (stream,) or (stream, consumer)
_Rows: TypeAlias = dict[Key, dict[str, Asset]]  # asset -> server -> its report


class JszReply(NamedTuple):
    """The streams in one server's JSZ reply."""

    streams: list[StreamInfo]
    requested: float = math.inf  # when the request was sent, tape seconds


class AssetReport(NamedTuple):
    """A stream or consumer as reported by its leader."""

    key: Key
    leader: str  # the leader's server name
    leader_since: float  # when it became leader, unix seconds; infinite for a single replica
    created: str  # the server's creation timestamp
    info: dict[str, Any]  # the leader's report; a stream's `consumer_detail` is local to that server
    stream: dict[str, Any]  # the same server's report of the stream
    requested: float = math.inf  # when the request was sent, tape seconds


class MergedReport(NamedTuple):
    """The assets that leaders reported (`present`, streams before their consumers) and those deleted.

    An asset in neither list had no leader among the responding servers.
    """

    present: list[AssetReport]
    gone: list[Key]


class _TrackedAsset:
    """The known leader and replica holders of one stream or consumer."""

    def __init__(self, created: str) -> None:
        self.created = created
        self.leader = ""
        self.leader_since = -math.inf  # when that server became leader, unix seconds
        self.peers: frozenset[str] = frozenset()
        self.holders: set[str] = set()  # servers that have it
        self.former_holders: set[str] = set()  # servers that had it and do not any more
        self.missing_since = math.inf  # since when a majority of its servers lack it

    def set_leader(self, leader: str, since: float, peers: frozenset[str]) -> None:
        """Record the leader and peers, and forget holders that are no longer peers."""
        self.leader, self.leader_since, self.peers = leader, since, peers
        self.holders &= peers
        self.former_holders &= peers

    def check_deleted(self, now: float) -> bool:
        """Return whether no server holds the asset, or most have lacked it for DELETION_GRACE seconds.

        Starts or resets that timer.
        """
        if not self.holders:
            return True
        if 2 * len(self.former_holders) <= len(self.peers):
            self.missing_since = math.inf
            return False
        self.missing_since = min(self.missing_since, now)
        return now - self.missing_since >= DELETION_GRACE


class ReportMerger:
    """Merges the JSZ replies of one JetStream domain, and tracks leaders and deletions across polls."""

    def __init__(self) -> None:
        self._assets: dict[Key, _TrackedAsset] = {}
        self._deleted: dict[Key, tuple[str, float]] = {}  # deleted: (created, when noticed)
        self._reported: set[Key] = set()  # reported by their leaders in the latest merge
        self.listed: set[Key] = set()  # by any server in the latest merge, even without a leader

    def leader(self, key: Key) -> str:
        """Return the last known leader of a stream or consumer; "" if unknown."""
        asset = self._assets.get(key)
        return asset.leader if asset is not None else ""

    def peers(self, key: Key) -> frozenset[str]:
        """Return the servers holding a stream or consumer, as its leader last reported; empty if unknown."""
        asset = self._assets.get(key)
        return asset.peers if asset is not None else frozenset()

    def unreported(self) -> list[Key]:
        """Return the keys of existing assets that no leader reported in the latest merge."""
        return [key for key in self._assets if key not in self._reported]

    def merge(self, replies: Mapping[str, JszReply], now: float | None = None) -> MergedReport:
        """Update the tracked assets from {server: reply}, and return the leaders' reports and the deletions.

        Nothing is concluded from a server that is missing from `replies`. Deleted assets are no longer
        tracked, and a deleted stream takes its consumers with it. `now` is unix time, by default the current
        one.
        """
        now = time.time() if now is None else now
        rows: _Rows = {}
        for server, reply in replies.items():
            for stream in reply.streams:
                rows.setdefault((stream.name,), {})[server] = stream
                for consumer in stream.consumer_detail:
                    rows.setdefault((stream.name, consumer.name), {})[server] = consumer
        self._reported, self.listed = set(), set(rows)
        order = sorted(rows, key=lambda key: (key[0], len(key)))
        present = [
            report
            for key in order
            if (report := self._select_leader_report(key, rows, replies, now)) is not None
        ]
        gone: list[Key] = []
        for key, asset in tuple(self._assets.items()):
            for server in replies:
                info = rows.get(key, {}).get(server)
                if info is not None and info.created == asset.created:
                    asset.holders.add(server)
                    asset.former_holders.discard(server)
                elif server in asset.holders:
                    asset.holders.discard(server)
                    asset.former_holders.add(server)
            if asset.check_deleted(now):
                gone.append(key)
        streams = {key[0] for key in gone if len(key) == 1}
        gone += [key for key in self._assets if key[0] in streams and key not in gone]
        for key in gone:
            self._forget(key, now)
        return MergedReport([report for report in present if report.key in self._assets], gone)

    def _select_leader_report(
        self, key: Key, rows: _Rows, replies: Mapping[str, JszReply], now: float
    ) -> AssetReport | None:
        """Return the current leader's report of an asset, and record that leader.

        Returns None if no server claims to lead, or the claim is outdated. Otherwise the asset counts as
        reported, and a new or recreated one starts being tracked.
        """
        claims = {
            server: since for server, info in rows[key].items() if (since := _leader_since(server, info))
        }
        if not claims:
            return None
        server = next(iter(claims))
        if len(claims) > 1:
            server = max(claims, key=lambda name: (_unix_time(rows[key][name].created), claims[name]))
        since, info, created = claims[server], rows[key][server], rows[key][server].created
        asset = self._assets.get(key)
        if asset is None:
            before, ended = self._deleted.get(key, ("", 0.0))
            if before == created and since < ended:
                return None  # a partitioned server does not know that it was deleted
            asset = self._assets[key] = _TrackedAsset(created)
            asset.holders.add(server)
        elif asset.created != created:
            if _unix_time(created) < _unix_time(asset.created):
                return None
            asset = self._assets[key] = _TrackedAsset(created)
            asset.holders.add(server)
        elif since < asset.leader_since and asset.leader not in replies:
            return None  # a former leader
        # A sole replica leads until more are added, so any later election must compare as newer.
        asset.set_leader(server, min(since, now), frozenset({server, *info.cluster.members}))
        self._reported.add(key)
        stream = rows[key[:1]][server].raw
        return AssetReport(key, server, since, created, info.raw, stream, replies[server].requested)

    def _forget(self, key: Key, now: float) -> None:
        """Stop tracking an asset, and remember that it was deleted at unix time `now`.

        Only the latest MAX_DELETED deletions are remembered.
        """
        asset = self._assets.pop(key)
        self._deleted[key] = asset.created, now
        self._reported.discard(key)
        while len(self._deleted) > MAX_DELETED:
            del self._deleted[next(iter(self._deleted))]


class DomainMerger:
    """Merges JSZ replies with one ReportMerger per JetStream domain, and keeps stream names unique.

    `domain` returns the domain of the server with a given name.
    """

    def __init__(self, domain: Callable[[str], str]) -> None:
        self._domain = domain
        self._mergers: dict[str, ReportMerger] = {}
        self._names: dict[str, tuple[str, str]] = {}  # reported name -> (domain, name)

    def leader(self, key: Key) -> str:
        """Return the last known leader of a stream or consumer; "" if unknown."""
        merger, key = self._resolve(key)
        return merger.leader(key)

    def peers(self, key: Key) -> frozenset[str]:
        """Return the servers holding a stream or consumer, as its leader last reported; empty if unknown."""
        merger, key = self._resolve(key)
        return merger.peers(key)

    def unreported(self) -> list[Key]:
        """Return the keys of existing assets, in all domains, that no leader reported in the latest merge."""
        return [
            self._label(domain, key)
            for domain, merger in self._mergers.items()
            for key in merger.unreported()
        ]

    def is_listed(self, key: Key) -> bool:
        """Return whether any server listed an asset in the latest merge, even if it has no leader."""
        merger, name = self._resolve(key)
        return name in merger.listed

    def reported_name(self, domain: str, stream: str) -> str:
        """Return the name on the tape of a stream in `domain`: its own, or NAME@DOMAIN after a clash.

        An unknown stream's name is returned unchanged, and not registered.
        """
        if self._names.get(stream) == (domain, stream):
            return stream
        names = (name for name, origin in tuple(self._names.items()) if origin == (domain, stream))
        return next(names, stream)

    def merge(self, replies: Mapping[str, JszReply]) -> MergedReport:
        """Merge {server: reply} domain by domain, and return one report with unique stream names.

        Nothing is concluded from a server that is missing from `replies`. Updates each domain's merger,
        registers the names of new streams and frees those of deleted ones.
        """
        present: list[AssetReport] = []
        gone: list[Key] = []
        for domain in dict.fromkeys(map(self._domain, replies)):
            merger = self._mergers.setdefault(domain, ReportMerger())
            report = merger.merge(
                {name: reply for name, reply in replies.items() if self._domain(name) == domain}
            )
            gone += [self._label(domain, key) for key in report.gone]
            present += [asset._replace(key=self._label(domain, asset.key)) for asset in report.present]
            for key in report.gone:
                if len(key) == 1:
                    self._names.pop(self.reported_name(domain, key[0]), None)
        return MergedReport(present, gone)

    def _resolve(self, key: Key) -> tuple[ReportMerger, Key]:
        """Return (its domain's merger, key with the stream's real name); an empty merger if unknown."""
        domain, name = self._names.get(key[0], ("", key[0])) if key else ("", "")
        return self._mergers.get(domain) or ReportMerger(), (name, *key[1:])

    def _label(self, domain: str, key: Key) -> Key:
        """Return `key` with the stream's unique reported name, registering that name on first use."""
        name = self.reported_name(domain, key[0])
        if self._names.get(name) != (domain, key[0]):
            if name in self._names:
                name = f"{name}@{domain}"
            self._names[name] = domain, key[0]
        return (name, *key[1:])


def _leader_since(server: str, info: Asset) -> float:
    """Return the unix time since which `server` leads an asset: 0 if it does not, infinite if alone."""
    if not info.is_led_by(server):
        return 0.0
    return _unix_time(info.cluster.leader_since) if info.cluster.raft_group else math.inf


_unix_time = functools.lru_cache(maxsize=10_000)(unix_time)  # every poll repeats the same timestamps
