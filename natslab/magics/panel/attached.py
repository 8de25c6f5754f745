"""The panel's data for an attached NATS: its last poll, in the same rows as for a lab."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from natslab.clients.reports import Connection, decode
from natslab.magics.panel import snapshot
from natslab.magics.panel.snapshot import Rows, limit_rows, safe_name
from natslab.operations.doctor.reports import Entry, Key, PollResult
from natslab.runtime.attached import Attached
from natslab.tape.overview import Node, Overview
from natslab.views.overview.summary import headline

MAX_STREAMS, MAX_CONSUMERS = (
    30,
    90,
)  # consumers of all streams together, so that a snapshot stays within 64 KB
MAX_FINDINGS = 5


class AttachedPanel:
    """Builds the panel's data for an attached NATS, without sending requests. Runs on natslab's loop."""

    def __init__(self, attached: Attached) -> None:
        self.attached = attached
        self._cache: tuple[PollResult, Overview, dict[str, Any]] | None = None

    def snapshot(self) -> dict[str, Any]:
        """Return all of the panel's data as JSON values; the rows are cached until the next poll."""
        attached, poll, overview = self.attached, self.attached.survey.latest, self.attached.survey.overview
        if self._cache is None or self._cache[0] is not poll or self._cache[1] is not overview:
            self._cache = poll, overview, _poll_data(poll, overview)
        return {
            **self._cache[2],
            "lab": {**snapshot.target_row(attached), "watched": True, "mode": attached.tape.cursor.mode},
            "every": attached.survey.every,
            "views": snapshot.view_rows(attached),
            "jobs": snapshot.job_rows(attached),
        }

    def info(self, stream: str, consumer: str = "") -> Mapping[str, Any] | None:
        """Return the leader's info on a stream or its consumer, named as in the panel; None if unknown."""
        poll = self.attached.survey.latest
        key = next((key for key in poll.streams if _stream_label(poll, key) == stream), None)
        entry = key and (
            poll.consumers.get(key._replace(consumer=consumer)) if consumer else poll.streams[key]
        )
        return entry.info if entry else None


def _poll_data(poll: PollResult, overview: Overview) -> dict[str, Any]:
    """Return the panel's data that depends on a poll: verdict, servers, streams, buckets, clients, silent."""
    troubles, nodes = overview.problems, overview.servers
    flagged = {finding.name for finding in overview.findings}
    findings = (
        {
            "name": safe_name(finding.name),
            "kind": safe_name(finding.kind),
            "sentence": safe_name(finding.sentence, 300),
        }
        for finding in troubles
    )
    return {
        "verdict": {
            "sentence": headline(overview),
            "complete": overview.is_conclusive,
            "all_servers": overview.all_servers,
            "troubles": limit_rows(findings, MAX_FINDINGS, len(troubles)),
            "gaps": [safe_name(gap, 300) for gap in overview.gaps[:MAX_FINDINGS]],
            "seen": sorted(poll.seen),
        },
        "servers": limit_rows((_server_row(poll, node) for node in nodes), snapshot.MAX_SERVERS, len(nodes)),
        **_jetstream_rows(poll, flagged),
        "clients": _client_rows(poll, flagged),
        "silent": {"all": not any(node.up for node in nodes), "since": []},
    }


def _server_row(poll: PollResult, node: Node) -> dict[str, Any]:
    """Return the panel's row for a server; memory is in MB."""
    row: dict[str, Any] = {
        "name": safe_name(node.name),
        "state": "up" if node.up else "down",
        "version": safe_name(node.version, 20),
        "meta": False,
        "in": 0,
        "out": 0,
    }
    if node.up and "connections" in poll.seen:
        row["connections"] = node.clients
    if varz := poll.varz.get(node.name):
        row["mem"] = round(int(varz.get("mem", 0)) / 1e6)
    return row


def _location(poll: PollResult, key: Key) -> str:
    """Return a stream's "account/domain"; "" if those are the ones in which commands run."""
    if (key.account, key.domain) == (poll.account, poll.domain):
        return ""
    return "/".join(filter(None, (key.account, key.domain)))


def _stream_label(poll: PollResult, key: Key) -> str:
    """Return a stream's name in the panel, with its account and domain if commands run elsewhere."""
    location = _location(poll, key)
    return safe_name(f"{key.stream} ({location})" if location else key.stream)


def _jetstream_rows(poll: PollResult, flagged: set[str]) -> dict[str, Rows]:
    """Return the "streams" and "buckets" rows; `flagged` names come first, so that they are not cut off."""
    consumers: dict[Key, list[Key]] = {}
    for key in sorted(poll.consumers, key=lambda key: (key.consumer not in flagged, key)):
        consumers.setdefault(key._replace(consumer=""), []).append(key)

    def sort_key(key: Key) -> tuple[bool, bool, Key]:
        """Return the key that sorts flagged streams first, then those of the commands' account."""
        names = [key.stream, *(consumer.consumer for consumer in consumers.get(key, [])[:1])]
        return flagged.isdisjoint(names), bool(_location(poll, key)), key

    def leadership(key: Key, entry: Entry) -> dict[str, Any]:
        """Return a row's fields about its leader and replicas."""
        peers = entry.get("cluster.replicas") or []
        return {
            "leader": safe_name(entry.server),
            "domain": "",
            "current": 1 + sum(bool(peer.get("current")) for peer in peers),
            "reach": 1 + sum(not peer.get("offline") for peer in peers),
            "mute": False,
            "elsewhere": bool(_location(poll, key)),
        }

    def stream_row(key: Key) -> dict[str, Any]:
        """Return the row of a stream, with as many of its consumers' rows as its share of MAX_CONSUMERS."""
        consumer_keys, entry = consumers.get(key, []), poll.streams[key]
        rows = (
            snapshot.consumer_row(k.consumer, poll.consumers[k].info, leadership(k, poll.consumers[k]))
            for k in consumer_keys
        )
        limit = min(snapshot.MAX_CONSUMERS, MAX_CONSUMERS // min(MAX_STREAMS, len(streams)))
        total = max(len(consumer_keys), entry.get("state.consumer_count"))
        return snapshot.stream_row(
            _stream_label(poll, key), entry.info, leadership(key, entry), limit_rows(rows, limit, total)
        )

    def bucket_row(key: Key) -> dict[str, Any]:
        return snapshot.bucket_row(
            _stream_label(poll, key), poll.streams[key].info, leadership(key, poll.streams[key])
        )

    keys = sorted(poll.streams, key=sort_key)
    streams = [key for key in keys if not snapshot.is_bucket(key.stream)]
    buckets = [key for key in keys if snapshot.is_bucket(key.stream)]
    return {
        "streams": limit_rows(map(stream_row, streams), MAX_STREAMS, len(streams)),
        "buckets": limit_rows(map(bucket_row, buckets), MAX_STREAMS, len(buckets)),
    }


def _client_rows(poll: PollResult, flagged: set[str]) -> Rows:
    """Return the connections as `Rows`, at most MAX_CLIENTS; those with `flagged` names come first."""
    labels = {
        key: str(connection.get("name") or connection.get("ip") or "?")
        for key, connection in poll.connections.items()
    }
    keys = sorted(labels, key=lambda key: (labels[key] not in flagged, labels[key], key))
    connections = ((key, decode(Connection, poll.connections[key].info)) for key in keys)
    rows = (snapshot.client_row(labels[key], key[0], conn, managed=False) for key, conn in connections)
    return limit_rows(rows, snapshot.MAX_CLIENTS, len(keys))
