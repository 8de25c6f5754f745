"""What the panel shows of an attached NATS: the last round of reports, in the rows that a lab has."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from natslab.attached import Attached
from natslab.magics.panel import snapshot
from natslab.magics.panel.snapshot import Rows, cut, name
from natslab.sources.diagnosis.reports import Entry, Key, Round
from natslab.tape.overview import Node, Overview
from natslab.views.overview.words import headline

STREAMS, CONSUMERS = 30, 90  # of all streams together: a snapshot stays within 64 KB
FINDINGS = 5


class AttachedFacts:
    """An attached NATS as the panel shows it; asks it nothing. Lives on natslab's loop."""

    def __init__(self, there: Attached) -> None:
        self.there = there
        self._made: tuple[Round, Overview, dict[str, Any]] | None = None

    def snapshot(self) -> dict[str, Any]:
        """Everything, as JSON-ready values; thousands of rows are sorted only once for each round."""
        there, now, overview = self.there, self.there.survey.round, self.there.survey.overview
        if self._made is None or self._made[0] is not now or self._made[1] is not overview:
            self._made = now, overview, _reported(now, overview)
        return {
            **self._made[2],
            "lab": {**snapshot.place(there), "watched": True, "mode": there.tape.cursor.mode},
            "every": there.survey.every,
            "views": snapshot.view_rows(there),
            "jobs": snapshot.job_rows(there),
        }

    def info(self, stream: str, consumer: str = "") -> Mapping[str, Any] | None:
        """What its leader said of a stream or its consumer, by the names of their rows."""
        now = self.there.survey.round
        key = next((key for key in now.streams if _called(now, key) == stream), None)
        found = key and (now.consumers.get(key._replace(consumer=consumer)) if consumer else now.streams[key])
        return found.info if found else None


def _reported(now: Round, overview: Overview) -> dict[str, Any]:
    troubles, nodes = overview.troubles, overview.servers
    named = {one.name for one in overview.findings}
    findings = (
        {"name": name(one.name), "kind": name(one.kind), "sentence": name(one.sentence, 300)}
        for one in troubles
    )
    return {
        "verdict": {
            "sentence": headline(overview),
            "complete": overview.complete,
            "all_servers": overview.all_servers,
            "troubles": cut(findings, FINDINGS, len(troubles)),
            "gaps": [name(gap, 300) for gap in overview.gaps[:FINDINGS]],
            "seen": sorted(now.seen),
        },
        "servers": cut((_server(now, node) for node in nodes), snapshot.SERVERS, len(nodes)),
        **_kept(now, named),
        "clients": _clients(now, named),
        "silent": {"all": not any(node.up for node in nodes), "since": []},
    }


def _server(now: Round, node: Node) -> dict[str, Any]:
    row: dict[str, Any] = {
        "name": name(node.name),
        "state": "up" if node.up else "down",
        "version": name(node.version, 20),
        "meta": False,
        "in": 0,
        "out": 0,
    }
    if node.up and "connections" in now.seen:
        row["connections"] = node.clients
    if varz := now.varz.get(node.name):
        row["mem"] = round(int(varz.get("mem", 0)) / 1e6)
    return row


def _elsewhere(now: Round, key: Key) -> str:
    """Its account and domain, where they are not those in which lines run."""
    if (key.account, key.domain) == (now.account, now.domain):
        return ""
    return "/".join(filter(None, (key.account, key.domain)))


def _called(now: Round, key: Key) -> str:
    where = _elsewhere(now, key)
    return name(f"{key.stream} ({where})" if where else key.stream)


def _kept(now: Round, named: set[str]) -> dict[str, Rows]:
    """Streams and buckets; what a finding names comes first, so that it is not cut off."""
    consumers: dict[Key, list[Key]] = {}
    for key in sorted(now.consumers, key=lambda key: (key.consumer not in named, key)):
        consumers.setdefault(key._replace(consumer=""), []).append(key)

    def order(key: Key) -> tuple[bool, bool, Key]:
        names = [key.stream, *(one.consumer for one in consumers.get(key, [])[:1])]
        return named.isdisjoint(names), bool(_elsewhere(now, key)), key

    def led(key: Key, entry: Entry) -> dict[str, Any]:
        peers = entry.get("cluster.replicas") or []
        return {
            "leader": name(entry.server),
            "domain": "",
            "current": 1 + sum(bool(peer.get("current")) for peer in peers),
            "reach": 1 + sum(not peer.get("offline") for peer in peers),
            "mute": False,
            "elsewhere": bool(_elsewhere(now, key)),
        }

    def stream(key: Key) -> dict[str, Any]:
        its, entry = consumers.get(key, []), now.streams[key]
        rows = (
            snapshot.consumer_row(k.consumer, now.consumers[k].info, led(k, now.consumers[k])) for k in its
        )
        most = min(snapshot.CONSUMERS, CONSUMERS // min(STREAMS, len(streams)))
        total = max(len(its), entry.get("state.consumer_count"))
        return snapshot.stream_row(_called(now, key), entry.info, led(key, entry), cut(rows, most, total))

    def bucket(key: Key) -> dict[str, Any]:
        return snapshot.bucket_row(_called(now, key), now.streams[key].info, led(key, now.streams[key]))

    keys = sorted(now.streams, key=order)
    streams = [key for key in keys if not snapshot.is_bucket(key.stream)]
    buckets = [key for key in keys if snapshot.is_bucket(key.stream)]
    return {
        "streams": cut(map(stream, streams), STREAMS, len(streams)),
        "buckets": cut(map(bucket, buckets), STREAMS, len(buckets)),
    }


def _clients(now: Round, named: set[str]) -> Rows:
    called = {key: str(one.get("name") or one.get("ip") or "?") for key, one in now.connections.items()}
    keys = sorted(called, key=lambda key: (called[key] not in named, called[key], key))
    rows = (snapshot.client_row(called[key], key[0], now.connections[key].info, own=False) for key in keys)
    return cut(rows, snapshot.CLIENTS, len(keys))
