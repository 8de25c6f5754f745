"""Predict which stored messages a change of configuration would delete; the server does that silently.

Measured on nats-server 2.11 to 2.15:

- With discard old, an update applies max_msgs and max_bytes at once. With discard new it keeps the messages.
- max_msgs_per_subject and max_age apply with either policy.
- A first_seq above the stream's first message empties the stream when a server next restarts.
- allow_msg_ttl activates the Nats-TTL headers of messages that were copied from another stream.
- An interest stream loses the messages that a consumer stops waiting for, because its filter changes or it
  expires. Consumers inherit the stream's inactive_threshold at the next restart.
- A mirror or source consumes a work queue. Since 2.14, an interest stream can lose the copied messages at the
  next restart, although another consumer waits for them.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping
from typing import Any

from natslab._util.subjects import covers
from natslab._util.text import format_ns, format_size
from natslab._util.times import unix_time
from natslab.clients.jsapi import Api, JetStreamError
from natslab.clients.server_features import is_older
from natslab.commands.common.results import one_line, pluralize

Config = Mapping[str, Any]
#: The fields of a consumer that decide which messages an interest stream keeps for it.
INTEREST_FIELDS = ("filter_subject", "filter_subjects", "inactive_threshold")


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


async def describe_loss(api: Api, before: Config, wanted: Config, horizon: float = 0) -> str:
    """Describe which messages would be deleted by updating a stream (info `before`) to `wanted`.

    Returns a phrase such as "7 of 8 messages (max_msgs 1)", or "" if none would be. A message that would
    expire within `horizon` seconds counts as deleted. May request subject counts, consumers and sources.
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
    if per_subject := _lowered(config, wanted, "max_msgs_per_subject"):
        counts = await fetch_subject_counts(api, config["name"], ">")
        if excess := sum(max(0, n - per_subject) for n in counts.values()):
            losses.append(
                f"{excess:,} of {pluralize(stored, 'message')} (max_msgs_per_subject {per_subject})"
            )
    now = unix_time(before["ts"]) if before.get("ts") else time.time()  # the server's clock decides
    if (
        0
        < (age := _lowered(config, wanted, "max_age"))
        < (now + horizon - unix_time(state["first_ts"])) * 1e9
    ):
        losses.append(f"every message older than {format_ns(age)} (max_age)")
    if (first := int(wanted.get("first_seq") or 0)) > state["first_seq"]:
        losses.append(f"every message when a server next restarts (first_seq {first})")
    allows_ttl = wanted.get("allow_msg_ttl") or wanted.get("subject_delete_marker_ttl")
    if allows_ttl and not config.get("allow_msg_ttl") and await _may_have_copied_ttls(api, config):
        losses.append("any copied message that has a Nats-TTL header (allow_msg_ttl)")
    if wanted.get("retention") == "interest":
        losses += await _describe_interest_losses(api, config, wanted)
    return " and ".join(losses)


async def _describe_interest_losses(api: Api, config: Config, wanted: Config) -> list[str]:
    """Return a phrase for each way in which the update leaves messages without an interested consumer."""
    losses, name = [], config["name"]
    if config.get("retention") == "limits":
        counts, consumers = await _fetch_interest(api, name)
        if counts.keys() - _retained_subjects(counts, consumers, {}):
            losses.append("every message that no consumer is waiting for (retention interest)")
    old, new = (c.get("consumer_limits") or {} for c in (config, wanted))
    if threshold := _lowered(old, new, "inactive_threshold"):
        planned = {
            info["name"]: {"inactive_threshold": threshold, **info["config"]}
            for info in await api.list_all(f"CONSUMER.LIST.{name}", "consumers")
        }
        if loss := await describe_consumer_loss(api, name, planned, planned):
            losses.append(loss)
    return losses


async def describe_consumer_loss(
    api: Api, stream: str, names: Collection[str], planned: Mapping[str, Config]
) -> str:
    """Describe what an interest stream would delete if the consumers `names` were updated; "" if nothing.

    `planned` has their new configurations by name, and those of any consumers that change along with them.
    """
    counts, consumers = await _fetch_interest(api, stream)
    at_risk = counts.keys() - _retained_subjects(counts, consumers, planned)
    for info in consumers:
        # A consumer without a leader has None for its counters.
        is_done = info["num_pending"] == info["num_ack_pending"] == info["num_redelivered"] == 0
        if info["name"] not in names or is_done:
            continue
        old, new = info["config"], planned[info["name"]]
        if _filtered(at_risk, old) - _still_wanted(at_risk, old, new):
            expiry = _lowered(old, new, "inactive_threshold")
            cause = f"inactive_threshold {format_ns(expiry)}" if expiry else "a narrower filter"
            return f"messages that only {one_line(info['name'])} is waiting for (retention interest, {cause})"
    return ""


async def describe_origin_loss(api: Api, origin: Config, retention: str) -> str:
    """Describe what a new mirror or source would delete from its origin, which has `retention`; or ""."""
    if retention == "limits" or (retention == "interest" and is_older(api.local_version, "2.14")):
        return ""
    when = ", at the next restart" if retention == "interest" else ""
    filters = [transform.get("src", "") for transform in origin.get("subject_transforms", ())]
    for subject in filters or [origin.get("filter_subject", "")]:
        if await fetch_subject_counts(api, origin["name"], subject):
            return f"the copied messages from {one_line(origin['name'])} (retention {retention}{when})"
    return ""


async def _fetch_interest(api: Api, stream: str) -> tuple[dict[str, int], list[Config]]:
    """Return a stream's number of messages per subject, and the info of its consumers."""
    counts = await fetch_subject_counts(api, stream, ">")
    return counts, await api.list_all(f"CONSUMER.LIST.{stream}", "consumers")


def _retained_subjects(
    counts: Mapping[str, int], consumers: list[Config], planned: Mapping[str, Config]
) -> set[str]:
    """Return the subjects whose messages a consumer is certain to wait for after the `planned` updates.

    The server does not report which messages were acknowledged, so only a consumer with none counts.
    """
    retained = set()
    for info in consumers:
        subjects = _filtered(counts, info["config"])
        if (info["num_pending"] or 0) + (info["num_ack_pending"] or 0) >= sum(counts[s] for s in subjects):
            retained |= _still_wanted(subjects, info["config"], planned.get(info["name"], info["config"]))
    return retained


def _still_wanted(subjects: Collection[str], old: Config, new: Config) -> set[str]:
    """Return the subjects that a consumer keeps its interest in after an update; none if it may expire."""
    return set() if _lowered(old, new, "inactive_threshold") else _filtered(subjects, new)


def _filtered(subjects: Collection[str], consumer: Config) -> set[str]:
    """Return the subjects that match the filters in a consumer's configuration."""
    filters = consumer.get("filter_subjects") or [consumer.get("filter_subject") or ">"]
    return {subject for subject in subjects if any(covers(pattern, subject) for pattern in filters)}


async def _may_have_copied_ttls(api: Api, config: Config) -> bool:
    """Return whether a stream copies from one that allows TTLs, or of which that cannot be ruled out."""
    for origin in filter(None, [config.get("mirror"), *(config.get("sources") or ())]):
        if origin.get("external"):
            return True
        try:
            other = (await api.call(f"STREAM.INFO.{origin['name']}"))["config"]
        except JetStreamError:
            return True
        if any(map(other.get, ("allow_msg_ttl", "mirror", "sources"))):
            return True
    return False


def _lowered(old: Config, new: Config, limit: str) -> int:
    """Return the new value of a limit if it is stricter than the old one, else 0."""
    before, after = (int(config.get(limit) or 0) for config in (old, new))
    return after if after > 0 and not 0 < before <= after else 0
