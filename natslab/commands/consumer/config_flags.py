"""The flags that configure a consumer, and their translation to a consumer configuration."""

from __future__ import annotations

import datetime
import re
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar

import click

from natslab._util.escaping import one_line
from natslab._util.subjects import overlaps
from natslab._util.text import format_ns
from natslab._util.times import format_timestamp, timestamp_in
from natslab.clients.subject import check_subject
from natslab.commands.common.flags import (
    DURATION,
    NUMBER,
    Duration,
    Number,
    flag,
    multi_flag,
    optional_switch,
    parse_seconds,
    split_commas,
    switch,
)
from natslab.commands.jetstream.config_schema import CONSUMER, format_config_value
from natslab.commands.jetstream.info import diff_configs
from natslab.errors import CommandError

F = TypeVar("F", bound=Callable[..., Any])

_SECOND = 10**9


class _OptionalDuration(Duration):
    """A click duration type in seconds; `-1` and `-1s` give -1.0, which means not given."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Return the duration in seconds, or -1.0 for "-1" and "-1s"."""
        return -1.0 if value in ("-1s", "-1") else super().convert(value, param, ctx)


class _DisablingDuration(Duration):
    """A click duration type in seconds; `-1` and `-1s` give 0.0, which turns the setting off."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Return the duration in seconds, or 0.0 for "-1" and "-1s"."""
        return 0.0 if value in ("-1s", "-1") else super().convert(value, param, ctx)


_COUNT = Number(-1)  # -1 means not given, except for _UNLIMITED_FLAGS
_UNLIMITED_FLAGS = ("max_deliver",)  # -1 means no limit, as in the server
_ACKS = click.Choice(["none", "all", "explicit", "flow_control"])


_FLAGS: dict[str, Callable[[Any], Any]] = {
    "ack": flag(
        "--ack",
        type=_ACKS,
        help="ack policy: acknowledge each message, all messages up to a given one, or none",
    ),
    "bps": flag(
        "--bps", type=NUMBER, default="0", help="maximum delivery rate in bits per second (push consumers)"
    ),
    "backoff": flag(
        "--backoff", type=click.Choice(["linear", "none"]), help="increase the delay between redeliveries"
    ),
    "backoff_steps": flag(
        "--backoff-steps", type=Number(1), default="10", show_default=True, help="number of backoff steps"
    ),
    "backoff_min": flag(
        "--backoff-min", type=DURATION, default="1m", show_default=True, help="shortest backoff delay"
    ),
    "backoff_max": flag(
        "--backoff-max", type=DURATION, default="20m", show_default=True, help="longest backoff delay"
    ),
    "deliver": flag(
        "--deliver",
        help="where to start: all, new, last, subject (last message per subject), a duration (1h) or a "
        "sequence number",
    ),
    "deliver_group": flag("--deliver-group", default="_unset_", help="queue group of a push consumer"),
    "description": flag("--description", help="description of the consumer"),
    "ephemeral": switch(
        "--ephemeral", help="create an ephemeral consumer, which is deleted when it is no longer used"
    ),
    "filter": multi_flag("--filter", help="deliver only messages on these subjects"),
    "flow_control": optional_switch(
        "--flow-control", help="enable flow control to protect slow clients (push consumers)"
    ),
    "heartbeat": flag(
        "--heartbeat", type=_DisablingDuration(), help="interval between idle heartbeats (push consumers)"
    ),
    "headers_only": optional_switch("--headers-only", help="deliver only the headers, without payloads"),
    "max_deliver": flag("--max-deliver", type=_COUNT, help="maximum number of delivery attempts per message"),
    "max_outstanding": flag(
        "--max-outstanding", type=_COUNT, default="-1", hidden=True, help="the same as --max-pending"
    ),
    "max_pending": flag(
        "--max-pending", type=_COUNT, default="-1", help="maximum number of messages awaiting an ack"
    ),
    "max_waiting": flag("--max-waiting", type=NUMBER, help="maximum number of waiting pull requests"),
    "max_pull_batch": flag(
        "--max-pull-batch", type=NUMBER, help="maximum number of messages per pull request"
    ),
    "max_pull_expire": flag(
        "--max-pull-expire", type=_DisablingDuration(), help="maximum time a pull request may wait"
    ),
    "max_pull_bytes": flag("--max-pull-bytes", type=NUMBER, help="maximum number of bytes per pull request"),
    "pull": switch("--pull", help="create a pull consumer (the default without --target)"),
    "replay": flag(
        "--replay",
        type=click.Choice(["instant", "original"]),
        help="deliver messages as fast as possible, or at their original pace",
    ),
    "sample": flag(
        "--sample", type=Number(-1, 100), default="-1", help="percentage of acks to publish metrics for"
    ),
    "target": flag("--target", help="create a push consumer that delivers to this subject"),
    "wait": flag(
        "--wait",
        type=_OptionalDuration(),
        default="-1s",
        help="ack wait: redeliver a message that is not acknowledged within this time",
    ),
    "inactive_threshold": flag(
        "--inactive-threshold",
        type=_DisablingDuration(),
        help="delete the consumer after it has been inactive for this long",
    ),
    "memory": optional_switch("--memory", help="keep the consumer's state in memory"),
    "replicas": flag("--replicas", type=NUMBER, help="number of replicas of the consumer's state"),
    "metadata": multi_flag("--metadata", help="metadata entry, as KEY:VALUE"),
    "pause": flag("--pause", help="start paused, for a duration or until a given time"),
    "pinned_groups": multi_flag(
        "--pinned-groups", help="priority groups in which one pinned client receives all messages"
    ),
    "pinned_ttl": flag(
        "--pinned-ttl",
        type=_DisablingDuration(),
        help="unpin a client that sends no pull request for this long",
    ),
    "overflow_groups": multi_flag(
        "--overflow-groups",
        help="priority groups whose extra clients receive messages only when there is a backlog",
    ),
    "prioritized_groups": multi_flag(
        "--prioritized-groups", help="priority groups whose clients are served in order of priority"
    ),
}

#: The flags that `consumer edit` accepts.
EDITABLE_FLAGS = (
    "backoff", "backoff_steps", "backoff_min", "backoff_max", "description", "filter", "headers_only",
    "max_deliver", "max_outstanding", "max_pending", "max_pull_batch", "max_pull_expire", "max_pull_bytes",
    "sample", "target", "wait", "inactive_threshold", "replicas", "metadata",
)  # fmt: skip


def config_options(names: Iterable[str] = tuple(_FLAGS)) -> Callable[[F], F]:
    """Return a decorator that adds the named consumer configuration flags (by default all) to a command."""

    def decorate(run: F) -> F:
        for name in reversed(list(names)):
            run = _FLAGS[name](run)
        return run

    return decorate


def apply_flags(flags: Mapping[str, Any], base: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of the consumer configuration `base` with the flags that were given applied.

    None, (), "_unset_" and, except for --max-deliver, -1 count as not given. Durations become nanoseconds.
    Raises CommandError for invalid or contradictory flags.
    """
    config = dict(base)
    given = {
        k: v
        for k, v in flags.items()
        if v not in (None, (), "_unset_") and (v != -1 or k in _UNLIMITED_FLAGS)
    }
    _apply_deliver(config, given)
    for name, field in _FLAG_FIELDS.items():
        if name in given:
            config[field] = given[name]
    for name, field in _DURATION_FIELDS.items():
        if name in given:
            config[field] = round(given[name] * _SECOND)
    if given.get("bps"):
        config["rate_limit_bps"] = given["bps"]
    if "sample" in given:
        config["sample_freq"] = str(given["sample"] or "")
    _apply_filters(config, given)
    _apply_backoff(config, given)
    _apply_priority_groups(config, given)
    if "metadata" in given:
        config["metadata"] = {**config.get("metadata", {}), **dict(map(_parse_metadata, given["metadata"]))}
    if "pause" in given:
        config["pause_until"] = parse_deadline(given["pause"], "--pause")
    if given.get("pull"):
        if config.get("deliver_subject"):
            raise CommandError(
                "--pull cannot be used with a target subject, which only push consumers have.",
                "Remove either --pull or the target subject.",
            )
        config.pop("deliver_subject", None)
    if config.get("deliver_subject"):
        check_subject(config["deliver_subject"])
    elif config.get("deliver_group"):
        raise CommandError(
            "Only push consumers can have a queue group. Several clients can share a pull consumer "
            "without using a queue group.",
            "Remove the queue group, or make this a push consumer by adding --target SUBJECT.",
        )
    return config


_FLAG_FIELDS = {
    "ack": "ack_policy", "deliver_group": "deliver_group", "description": "description",
    "flow_control": "flow_control", "headers_only": "headers_only", "max_deliver": "max_deliver",
    "max_outstanding": "max_ack_pending", "max_pending": "max_ack_pending", "max_waiting": "max_waiting",
    "max_pull_batch": "max_batch", "max_pull_bytes": "max_bytes", "replay": "replay_policy",
    "target": "deliver_subject", "memory": "mem_storage", "replicas": "num_replicas",
}  # fmt: skip
_DURATION_FIELDS = {
    "heartbeat": "idle_heartbeat", "max_pull_expire": "max_expires", "wait": "ack_wait",
    "inactive_threshold": "inactive_threshold", "pinned_ttl": "priority_timeout",
}  # fmt: skip

_DELIVER_POLICIES = {
    "all": "all", "new": "new", "last": "last", "subject": "last_per_subject",
    "last-per-subject": "last_per_subject", "last_per_subject": "last_per_subject",
}  # fmt: skip


def _apply_deliver(config: dict[str, Any], given: Mapping[str, Any]) -> None:
    """Set the deliver policy in `config` from --deliver, if given, and replace or remove its start position.

    A number is a start sequence, and a duration a start time that long ago. Raises CommandError.
    """
    text = given.get("deliver")
    if text is None:
        return
    config.pop("opt_start_seq", None)
    config.pop("opt_start_time", None)
    if text in _DELIVER_POLICIES:
        config["deliver_policy"] = _DELIVER_POLICIES[text]
    elif text.isdecimal():
        config |= {"deliver_policy": "by_start_sequence", "opt_start_seq": int(text[:19])}
    else:
        ago = parse_seconds(text)
        try:
            at = timestamp_in(-ago) if ago is not None else parse_deadline(text, "--deliver")
        except CommandError:
            raise CommandError(
                f"{one_line(text, 60)!r} is not a valid start position for --deliver.",
                "Use one of the keywords all, new, last or subject, or give a sequence number, a duration "
                "(such as 1h) or a timestamp.",
            ) from None
        config |= {"deliver_policy": "by_start_time", "opt_start_time": at}


def _apply_filters(config: dict[str, Any], given: Mapping[str, Any]) -> None:
    """Set the filter subjects in `config` from --filter, if given, and validate them. Raises CommandError.

    A last-per-subject consumer without a filter gets the filter `>`.
    """
    if "filter" in given:
        filters = split_commas(given["filter"])
        config.pop("filter_subject", None)
        config.pop("filter_subjects", None)
        if len(filters) == 1:
            config["filter_subject"] = filters[0]
        elif filters:
            config["filter_subjects"] = filters
    for subject in filter_subjects(config):
        check_subject(subject, wildcards=True)
    if config.get("deliver_policy") == "last_per_subject" and not filter_subjects(config):
        config["filter_subject"] = ">"  # the server requires a filter here (error 10094)


def filter_subjects(config: Mapping[str, Any]) -> list[str]:
    """Return the filter subjects of a consumer configuration as a list; [] if it has none."""
    subject = config.get("filter_subject")
    return list(config.get("filter_subjects") or ([subject] if subject else []))


def _apply_backoff(config: dict[str, Any], given: Mapping[str, Any]) -> None:
    """Set or remove `backoff` in `config` from the --backoff flags. Raises CommandError.

    A linear backoff also sets `max_deliver`, if it is unset, to one more than the number of steps.
    """
    mode = given.get("backoff")
    if mode == "none":
        config.pop("backoff", None)
    elif mode == "linear":
        low, high = sorted((given["backoff_min"], given["backoff_max"]))
        steps = given["backoff_steps"]
        if low <= 0 or steps > 1000:
            raise CommandError(
                "The backoff policy either has too many steps or includes a delay of zero or less.",
                "Use at most 1000 steps, with delays greater than 0.",
            )
        size = (high - low) / steps
        config["backoff"] = [round((low + i * size) * 1000) * 10**6 for i in range(steps)]
        config.setdefault("max_deliver", steps + 1)


def _apply_priority_groups(config: dict[str, Any], given: Mapping[str, Any]) -> None:
    """Set the priority groups and policy in `config` from the --*-groups flag that was given, if any.

    Raises CommandError if several were given.
    """
    policies = [
        (name, policy)
        for name, policy in (
            ("pinned_groups", "pinned_client"),
            ("overflow_groups", "overflow"),
            ("prioritized_groups", "prioritized"),
        )
        if name in given
    ]
    if len(policies) > 1:
        flags = " and ".join(f"--{name.replace('_', '-')}" for name, _ in policies)
        raise CommandError(
            f"{flags} cannot be used together, because a consumer has only one priority policy.",
            "Use only one of them.",
        )
    if policies:
        name, policy = policies[0]
        groups = split_commas(given[name])
        config |= {"priority_groups": groups, "priority_policy": policy}


def _parse_metadata(text: str) -> tuple[str, str]:
    """Split `KEY:VALUE` or `KEY=VALUE` into (key, value). Raises CommandError without a separator."""
    match = re.match(r"([^:=]+)[:=](.*)", text, re.DOTALL)
    if match is None:
        raise CommandError(
            f"The --metadata value {one_line(text, 60)!r} is not a key-value pair.",
            "Use the format KEY:VALUE.",
        )
    return match[1].strip(), match[2].strip()


def parse_deadline(text: str, label: str) -> str:
    """Return an RFC 3339 timestamp for a duration from now ("1h") or a time ("2030-01-01 00:00:00").

    A time without a zone is local. Raises CommandError, which names the flag `label`, for other text.
    """
    ahead = parse_seconds(text)
    try:
        if ahead is not None:
            return timestamp_in(ahead)
        return format_timestamp(datetime.datetime.fromisoformat(text))
    except (ValueError, OverflowError, OSError):  # on Windows, a local time before 1970
        raise CommandError(
            f"{label}: {one_line(text, 60)!r} is neither a duration nor a time.",
            "Use a value such as 30s, 1h or '2030-01-31 12:00:00'.",
        ) from None


#: The server's defaults for unset fields (measured with nats-server 2.15.1).
_SERVER_DEFAULTS: dict[str, Any] = {
    "deliver_policy": "all", "ack_policy": "none", "replay_policy": "instant", "max_deliver": -1,
}  # fmt: skip

#: Fields that the server refuses to change: "can not be updated" (error 10012).
IMMUTABLE_FIELDS = frozenset({
    "deliver_policy", "opt_start_seq", "opt_start_time", "ack_policy", "replay_policy", "idle_heartbeat",
    "flow_control", "max_waiting", "mem_storage",
})  # fmt: skip


def with_server_defaults(config: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of a consumer configuration with the defaults that the server would fill in.

    Fields that are 0, False, "" or None count as unset. With acks, a backoff's first step replaces
    `ack_wait`.
    """
    result = {**_SERVER_DEFAULTS, **{k: v for k, v in config.items() if v not in (0, "", None)}}
    if result["ack_policy"] != "none":
        backoff = result.get("backoff")
        result["ack_wait"] = backoff[0] if backoff else result.get("ack_wait", 30 * _SECOND)
        result.setdefault("max_ack_pending", 1000)
    if not result.get("deliver_subject"):
        result.setdefault("max_waiting", 512)
    return result


def describe_overrides(requested: Mapping[str, Any], stored: Mapping[str, Any]) -> list[str]:
    """Return a note for each non-empty requested field that the server stored differently.

    Names, `pause_until` and `opt_start_time` are skipped. Adds a note about the inactivity timeout if the
    consumer is ephemeral.
    """
    notes = []
    for name, (want, have) in diff_configs(requested, {k: stored.get(k) for k in CONSUMER}, CONSUMER).items():
        if not requested.get(name) or name in ("name", "durable_name", "pause_until", "opt_start_time"):
            continue
        kind = CONSUMER.get(name)
        note = (
            f"{name} {format_config_value(want, kind)} was requested, but the server stored "
            f"{format_config_value(have, kind)}"
        )
        if name == "ack_wait" and stored.get("backoff"):
            note += ": when a backoff is set, its first step is used as the ack wait"
        elif name == "ack_wait" and stored.get("ack_policy") == "none":
            note += ": a consumer without acks has no ack wait"
        notes.append(f"{note}.")
    if not stored.get("durable_name") and stored.get("inactive_threshold"):
        notes.append(
            f"this ephemeral consumer is deleted after {format_ns(stored['inactive_threshold'])} of "
            "inactivity."
        )
    return notes


def unmatched_filters(config: Mapping[str, Any], subjects: list[str]) -> list[str]:
    """Return the consumer's filters that overlap none of the stream's `subjects`; [] without subjects."""
    return [f for f in filter_subjects(config) if subjects and not any(overlaps(f, s) for s in subjects)]
