"""Translate JetStream advisories and server counters into entries of the events view."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from natslab._util.jetstream_protocol import strip_domain
from natslab.tape.reports import format_stream_suffix

#: The action of a stream or consumer advisory -> verb.
_ACTIONS = {"create": "created", "delete": "deleted", "modify": "changed"}
#: Other advisories: the last token of their type -> (kind, verb).
_OTHER_TYPES = {
    "snapshot_create": ("stream", "backup begun"),
    "snapshot_complete": ("stream", "backup made"),
    "restore_create": ("stream", "restore begun"),
    "restore_complete": ("stream", "restored"),
    "stream_batch_abandoned": ("stream", "batch abandoned"),
    "consumer_group_pinned": ("consumer", "pinned"),
    "consumer_group_unpinned": ("consumer", "unpinned"),
    "server_out_of_space": ("health", "out of storage"),
    "server_out_of_storage": ("health", "out of storage"),
    "api_limit_reached": ("health", "busy"),
    "domain_leader_elected": ("leader", "leads"),
}
#: The varz counters whose growth is reported -> verb.
_COUNTERS = {"slow_consumers": "slow consumer", "stalled_clients": "stalled", "stale_connections": "stale"}


class Found(msgspec.Struct):
    """An advisory translated into the fields of an events view entry."""

    kind: str
    verb: str
    item: str
    where: str = ""  # a server
    about: str = ""
    note: str = ""
    count: int = 1
    names: tuple[str, ...] = ()


def parse_advisory(data: dict[str, Any]) -> Found | None:
    """Return the entry fields for a JetStream advisory; None if unknown or covered by other events."""
    kind = str(data.get("type", "")).rpartition(".")[2]
    stream, consumer = str(data.get("stream") or ""), str(data.get("consumer") or "")
    item = f"{stream} {consumer}" if consumer else stream
    names = tuple(n for n in (stream, consumer) if n)
    if kind in ("stream_action", "consumer_action"):
        verb = _ACTIONS.get(str(data.get("action", "")))
        target = "consumer" if kind == "consumer_action" else "stream"
        return Found(target, verb, item, names=names) if verb and item else None
    if kind in (
        "stream_leader_elected",
        "consumer_leader_elected",
        "stream_quorum_lost",
        "consumer_quorum_lost",
    ):
        group = f"consumer {item}" if consumer else f"stream {item}"
        if kind.endswith("lost"):
            return Found("leader", "quorum lost", group, names=names)
        return Found("leader", "leads", group, str(data.get("leader") or ""), names=names)
    if kind == "consumer_pause":
        return Found("consumer", "paused" if data.get("paused") else "goes on", item, names=names)
    if kind == "api_audit":
        return _parse_audit(data)
    if kind == "domain_leader_elected":
        return None  # its leader is a peer id; the RAFT events name it
    if kind in _OTHER_TYPES:
        group, verb = _OTHER_TYPES[kind]
        note = str(data.get("reason") or data.get("client_id") or "")
        return Found(group, verb, item or str(data.get("server") or ""), note=note, names=names)
    return None


def _parse_audit(data: dict[str, Any]) -> Found | None:
    """Return the entry fields for an audited purge, message delete, step-down or peer removal, or None.

    These API requests have no advisory of their own.
    """
    parts = strip_domain(str(data.get("subject", ""))).removeprefix("$JS.API.").split(".")
    client = str(data.get("client") or "")
    if len(parts) > 2 and parts[0] in ("STREAM", "CONSUMER"):
        suffix = format_stream_suffix(data.get("account", ""), data.get("domain", ""))
        parts[-1 if parts[0] == "STREAM" else -2] += suffix
    match parts:
        case ["STREAM", "PURGE", stream]:
            count = int(data.get("purged") or 0)
            return Found("stream", "purged", stream, note=str(count), names=(stream, client))
        case ["STREAM", "MSG", "DELETE", stream]:
            return Found("stream", "message deleted", stream, names=(stream, client))
        case ["STREAM", "LEADER", "STEPDOWN", stream]:
            return Found("leader", "asked to step down", f"stream {stream}", names=(stream, client))
        case ["CONSUMER", "LEADER", "STEPDOWN", stream, consumer]:
            return Found(
                "leader", "asked to step down", f"consumer {stream} {consumer}", names=(stream, consumer)
            )
        case ["META", "LEADER", "STEPDOWN"]:
            return Found("leader", "asked to step down", "meta", names=(client,))
        case ["STREAM", "PEER", "REMOVE", stream]:
            return Found("stream", "replica removed", stream, names=(stream, client))
    return None


def diff_health_counters(
    cache: dict[str, dict[str, int]], server: str, data: dict[str, Any]
) -> Iterator[tuple[str, int]]:
    """Yield (verb, increase) for each health counter in a varz report that grew, and update `cache`.

    A server's first report yields nothing.
    """
    previous = cache.get(server)
    current = {name: int(data.get(name) or 0) for name in _COUNTERS}
    cache[server] = current
    for name, verb in _COUNTERS.items():
        # A restarted server's counters begin at zero, so ignore decreases.
        increase = current[name] - (previous or {}).get(name, 0)
        if increase > 0 and previous is not None:
            yield verb, increase
