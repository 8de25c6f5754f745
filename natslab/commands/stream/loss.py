"""Predict which messages a stream update would delete; the server enforces new limits silently.

Measured on nats-server 2.15: with discard old, an update applies max_msgs and max_bytes at once, and with
discard new it keeps the stored messages. max_msgs_per_subject and max_age apply with either policy.
A first_seq above the stream's first message has no effect until a server restarts, which then empties it.
"""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

from natslab._util.text import format_ns, format_size
from natslab._util.times import unix_time
from natslab.clients.jsapi import Api
from natslab.commands.common.results import pluralize


async def fetch_subject_counts(api: Api, stream: str, filter: str) -> dict[str, int]:
    """Return the number of messages per subject that matches `filter`, fetched in pages of 100,000."""
    counts: dict[str, int] = {}
    while True:
        response = await api.call(
            f"STREAM.INFO.{stream}", {"subjects_filter": filter or ">", "offset": len(counts)}
        )
        page = response["state"].get("subjects") or {}
        counts |= page
        if not page or len(counts) >= response.get("total", 0):
            return counts


async def describe_loss(api: Api, before: Mapping[str, Any], wanted: Mapping[str, Any]) -> str:
    """Describe which messages would be deleted by updating a stream (info `before`) to `wanted`.

    Returns a phrase such as "7 of 8 messages (max_msgs 1)", or "" if none would be. Fetches the counts per
    subject if that limit is lowered.
    """
    config, state = before["config"], before["state"]
    stored = int(state["messages"])
    if not stored:
        return ""
    losses = []
    if wanted.get("discard", "old") == "old":
        max_msgs, max_bytes = int(wanted.get("max_msgs") or -1), int(wanted.get("max_bytes") or -1)
        if 0 < max_msgs < stored:
            losses.append(f"{stored - max_msgs:,} of {pluralize(stored, 'message')} (max_msgs {max_msgs})")
        if 0 < max_bytes < state["bytes"]:
            losses.append(
                f"the oldest messages (to go from {format_size(state['bytes'])} to at most "
                f"{format_size(max_bytes)})"
            )
    per_subject, old = (int(c.get("max_msgs_per_subject") or -1) for c in (wanted, config))
    if per_subject > 0 and (old <= 0 or per_subject < old):
        counts = await fetch_subject_counts(api, config["name"], ">")
        if excess := sum(max(0, n - per_subject) for n in counts.values()):
            losses.append(
                f"{excess:,} of {pluralize(stored, 'message')} (max_msgs_per_subject {per_subject})"
            )
    age, old_age = int(wanted.get("max_age") or 0), int(config.get("max_age") or 0)
    if age > 0 and (not old_age or age < old_age) and _nanos_since(state["first_ts"]) > age:
        losses.append(f"every message older than {format_ns(age)} (max_age)")
    if (first := int(wanted.get("first_seq") or 0)) > state["first_seq"]:
        losses.append(f"every message when a server next restarts (first_seq {first})")
    return " and ".join(losses)


def _nanos_since(timestamp: str) -> int:
    """Return the nanoseconds that have passed since an RFC 3339 timestamp."""
    return round((time.time() - unix_time(timestamp)) * 1e9)
