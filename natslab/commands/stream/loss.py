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
from collections.abc import Awaitable, Collection, Mapping
from typing import Any, NamedTuple

from natslab._util import notices
from natslab._util.escaping import one_line
from natslab._util.subjects import covers
from natslab._util.text import format_ns, format_size
from natslab._util.times import unix_time
from natslab.clients.direct_get import fetch_subject_counts
from natslab.clients.jsapi import Api
from natslab.clients.server_features import is_older
from natslab.commands.common.results import cli_count
from natslab.commands.common.violations import tolerate_violations
from natslab.commands.stream.config_flags import origins_of
from natslab.errors import ClientError, CommandError, Timeout

Config = Mapping[str, Any]
#: The fields of a consumer that decide which messages an interest stream keeps for it.
INTEREST_FIELDS = ("filter_subject", "filter_subjects", "inactive_threshold")


class Loss(NamedTuple):
    """Stored messages that a change deletes or, unless `is_certain`, may delete.

    `text` is a phrase such as "7 of 8 messages (max_msgs 1)".
    """

    text: str
    is_certain: bool = True


def check_losses(losses: list[Loss], label: str, remedy: str = "repeat the command with -f.") -> None:
    """Raise CommandError for a certain loss from the stream or bucket `label`; warn of a possible one."""
    if certain := [loss.text for loss in losses if loss.is_certain]:
        raise CommandError(
            f"This would permanently remove {' and '.join(certain)} from {label}.",
            f"Nothing was changed. To proceed, {remedy}",
        )
    warn_of_losses(losses, label)


def warn_of_losses(losses: list[Loss], label: str) -> None:
    """Add a warning to the running command for each loss from the stream or bucket `label`."""
    for loss in losses:
        notices.warn(f"{label} {'would' if loss.is_certain else 'may'} permanently lose {loss.text}.")


async def _unless_unavailable(prediction: Awaitable[list[Loss]]) -> list[Loss]:
    """Return a prediction, or a possible loss if the reports that it needs are denied or too large."""
    try:
        with tolerate_violations():
            return await prediction
    except (ClientError, Timeout):
        return [Loss("messages (the reports that would rule this out could not be read)", False)]


async def predict_stream_losses(api: Api, before: Config, wanted: Config, horizon: float = 0) -> list[Loss]:
    """Return the losses from updating a stream (info `before`) to the configuration `wanted`.

    A message that would expire within `horizon` seconds counts as lost. May request subject counts, consumers
    and sources.
    """
    if not before["state"]["messages"]:
        return []
    config = before["config"]
    losses = [Loss(text) for text in await _describe_exceeded_limits(api, before, wanted, horizon)]
    allows_ttl = wanted.get("allow_msg_ttl") or wanted.get("subject_delete_marker_ttl")
    if allows_ttl and not config.get("allow_msg_ttl") and await _may_have_copied_ttls(api, config):
        losses.append(Loss("any copied message that has a Nats-TTL header (allow_msg_ttl)", False))
    if wanted.get("retention") == "interest":
        losses += await _unless_unavailable(_predict_interest_losses(api, config, wanted))
    return losses


async def _describe_exceeded_limits(api: Api, before: Config, wanted: Config, horizon: float) -> list[str]:
    """Return a phrase for each limit in `wanted` that the stored messages exceed."""
    config, state = before["config"], before["state"]
    stored = int(state["messages"])
    losses = []
    if wanted.get("discard", "old") == "old":
        max_msgs, max_bytes = int(wanted.get("max_msgs") or -1), int(wanted.get("max_bytes") or -1)
        if 0 < max_msgs < stored:
            losses.append(f"{stored - max_msgs:,} of {cli_count(stored, 'message')} (max_msgs {max_msgs})")
        if 0 < max_bytes < state["bytes"]:
            losses.append(
                f"the oldest messages (to go from {format_size(state['bytes'])} to at most "
                f"{format_size(max_bytes)})"
            )
    if per_subject := _lowered(config, wanted, "max_msgs_per_subject"):
        counts = await fetch_subject_counts(api, config["name"], ">")
        if excess := sum(max(0, n - per_subject) for n in counts.values()):
            losses.append(
                f"{excess:,} of {cli_count(stored, 'message')} (max_msgs_per_subject {per_subject})"
            )
    now = unix_time(before["ts"]) if before.get("ts") else time.time()  # the server's clock decides
    age = _lowered(config, wanted, "max_age")
    if 0 < age < (now + horizon - unix_time(state["first_ts"])) * 1e9:
        losses.append(f"every message older than {format_ns(age)} (max_age)")
    if (first := int(wanted.get("first_seq") or 0)) > state["first_seq"]:
        losses.append(f"every message when a server next restarts (first_seq {first})")
    return losses


async def _predict_interest_losses(api: Api, config: Config, wanted: Config) -> list[Loss]:
    """Return a loss for each way in which the update leaves messages without an interested consumer."""
    losses, name = [], config["name"]
    if config.get("retention") == "limits":
        counts, consumers = await _fetch_interest(api, name)
        if counts.keys() - _retained_subjects(counts, consumers, {}):
            text = "every message that no consumer is waiting for (retention interest)"
            # Messages that no filter matches can stay, as long as the stream has a consumer.
            matched = {s: counts[s] for info in consumers for s in _filtered(counts, info["config"])}
            losses.append(Loss(text, not consumers or _has_unwanted_messages(matched, consumers)))
    old, new = (c.get("consumer_limits") or {} for c in (config, wanted))
    if threshold := _lowered(old, new, "inactive_threshold"):
        planned = {
            info["name"]: {"inactive_threshold": threshold, **info["config"]}
            for info in await api.list_all(f"CONSUMER.LIST.{name}", "consumers")
        }
        losses += await predict_consumer_losses(api, name, planned, planned)
    return losses


async def predict_consumer_edit_losses(api: Api, before: Config, wanted: Config) -> list[Loss]:
    """Return the losses from updating one consumer (info `before`) to the configuration `wanted`."""
    stream, name = before["stream_name"], before["name"]
    if all(before["config"].get(field) == wanted.get(field) for field in INTEREST_FIELDS):
        return []

    async def predict() -> list[Loss]:
        if (await api.call(f"STREAM.INFO.{stream}"))["config"]["retention"] != "interest":
            return []
        return await predict_consumer_losses(api, stream, [name], {name: wanted})

    return await _unless_unavailable(predict())


async def predict_consumer_losses(
    api: Api, stream: str, names: Collection[str], planned: Mapping[str, Config]
) -> list[Loss]:
    """Return the losses of an interest stream from updating its consumers `names`.

    `planned` has their new configurations by name, and those of any consumers that change along with them.
    """
    counts, consumers = await _fetch_interest(api, stream)
    at_risk = counts.keys() - _retained_subjects(counts, consumers, planned)
    losses = []
    for info in consumers:
        # A consumer without a leader has None for its counters.
        is_done = info["num_pending"] == info["num_ack_pending"] == info["num_redelivered"] == 0
        if info["name"] not in names or is_done:
            continue
        old, new = info["config"], planned[info["name"]]
        text = f"messages that only {one_line(info['name'])} is waiting for"
        if dropped := _filtered(at_risk, old) - _filtered(at_risk, new):
            others = [other for other in consumers if other is not info]
            is_certain = _has_unwanted_messages({subject: counts[subject] for subject in dropped}, others)
            losses.append(Loss(f"{text} (retention interest, a narrower filter)", is_certain))
        elif _filtered(at_risk, old) and (expiry := _lowered(old, new, "inactive_threshold")):
            losses.append(Loss(f"{text} (retention interest, inactive_threshold {format_ns(expiry)})", False))
    return losses


async def predict_origin_losses(api: Api, origin: Config, retention: str) -> list[Loss]:
    """Return what a new mirror or source would delete from its origin, which has `retention`."""
    if retention == "limits" or (retention == "interest" and is_older(api.local_version, "2.14")):
        return []
    when = ", at the next restart" if retention == "interest" else ""
    filters = [transform.get("src", "") for transform in origin.get("subject_transforms", ())]
    for subject in filters or [origin.get("filter_subject", "")]:
        if await fetch_subject_counts(api, origin["name"], subject):
            text = f"the copied messages from {one_line(origin['name'])} (retention {retention}{when})"
            return [Loss(text, retention != "interest")]
    return []


async def fetch_origin_losses(api: Api, origin: Config) -> list[Loss] | None:
    """Look up an origin, also an external one, and return what copying it deletes; None if that fails."""
    prefix = (origin.get("external") or {}).get("api") or api.prefix
    remote = Api(api.client, prefix, api.timeout, api.on_exchange)
    try:
        with tolerate_violations():
            info = await remote.call(f"STREAM.INFO.{origin['name']}")
            return await predict_origin_losses(remote, origin, info["config"]["retention"])
    except (ClientError, Timeout):
        return None


async def describe_origin_losses(api: Api, config: Config, wanted: Config) -> list[str]:
    """Return notes on what the new mirror or sources in `wanted` delete in this account and domain."""
    known = {origin["name"] for origin in origins_of(config)}
    return [
        f"this {'removes' if loss.is_certain else 'may remove'} {loss.text}."
        for origin in origins_of(wanted)
        if origin["name"] not in known and not origin.get("external")
        for loss in await fetch_origin_losses(api, origin) or ()
    ]


async def _fetch_interest(api: Api, stream: str) -> tuple[dict[str, int], list[Config]]:
    """Return a stream's number of messages per subject, and the info of its consumers."""
    counts = await fetch_subject_counts(api, stream, ">")
    return counts, await api.list_all(f"CONSUMER.LIST.{stream}", "consumers")


def _has_unwanted_messages(counts: Mapping[str, int], consumers: list[Config]) -> bool:
    """Return whether the counters prove that none of the consumers waits for one of these messages."""
    unwanted, max_wanted = set(counts), 0
    for info in consumers:
        if info["num_pending"] is None:  # it has no leader
            return False
        if waiting := info["num_pending"] + info["num_ack_pending"] + info["num_redelivered"]:
            subjects = _filtered(counts, info["config"])
            unwanted -= subjects
            max_wanted += min(waiting, sum(counts[subject] for subject in subjects))
    return bool(unwanted) or max_wanted < sum(counts.values())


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
    for origin in origins_of(config):
        if origin.get("external"):
            return True
        try:
            with tolerate_violations():
                other = (await api.call(f"STREAM.INFO.{origin['name']}"))["config"]
        except (ClientError, Timeout):
            return True
        if any(map(other.get, ("allow_msg_ttl", "mirror", "sources"))):
            return True
    return False


def _lowered(old: Config, new: Config, limit: str) -> int:
    """Return the new value of a limit if it is stricter than the old one, else 0."""
    before, after = (int(config.get(limit) or 0) for config in (old, new))
    return after if after > 0 and not 0 < before <= after else 0
