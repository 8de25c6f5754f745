"""Predict how nats-server completes a stream or consumer configuration, and whether it refuses it.

JetStream has no dry run, so `js apply` needs these rules to check a whole file before it changes anything.
They follow nats-server 2.15. Messages use NACK's field names.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterable, Mapping
from typing import Any

from natslab._util.escaping import one_line
from natslab._util.subjects import covers, overlaps
from natslab.clients.subject import check_subject
from natslab.commands.consumer.config_flags import IMMUTABLE_FIELDS, filter_subjects, with_server_defaults
from natslab.commands.deploy.nack_fields import utc_time
from natslab.commands.stream.config_flags import origins_of
from natslab.errors import CommandError, NatslabError

Config = Mapping[str, Any]

_MILLISECOND = 10**6  # nanoseconds
DUPLICATE_WINDOW = 120_000 * _MILLISECOND
_MAX_DESCRIPTION = 4096  # bytes
#: Stream settings that cannot be turned off again.
_ONE_WAY = ("sealed", "deny_delete", "deny_purge", "allow_msg_ttl", "allow_msg_schedules")


def normalize(value: Any, name: str = "") -> Any:
    """Return a configuration without empty values and `_nats.` metadata, and with times in UTC."""
    if name == "metadata":
        return {key: text for key, text in (value or {}).items() if not key.startswith("_nats.")}
    if isinstance(value, Mapping):
        return {key: item for key, raw in value.items() if (item := normalize(raw, key))}
    if isinstance(value, list):
        return [normalize(item) for item in value]
    return utc_time(value) if value and name in ("opt_start_time", "pause_until") else value


def complete_stream(config: Config, current: Config, streams: Mapping[str, Config]) -> dict[str, Any]:
    """Return a stream configuration as the server would store it.

    `current` is the stream's present configuration, or {}; it supplies the duplicate window if none is set.
    `streams` has the account's configurations by name.
    """
    result: dict[str, Any] = normalize(config)
    if not result.keys() & {"mirror", "sources"}:
        result.setdefault("subjects", [result["name"]])
    if "duplicate_window" not in result and (window := int(current.get("duplicate_window", 0))):
        result["duplicate_window"] = min(window, result.get("max_age", window))
    if current and not result.keys() & {"mirror", "sources"}:
        result.setdefault("duplicate_window", min(DUPLICATE_WINDOW, result.get("max_age", DUPLICATE_WINDOW)))
    if "subject_delete_marker_ttl" in result:
        result["allow_msg_ttl"] = True
    if result.keys() & {"subject_delete_marker_ttl", "allow_msg_schedules"} and (
        "allow_rollup_hdrs" not in result and not (result.get("sealed") and current.get("sealed"))
    ):
        result |= {"allow_rollup_hdrs": True, "deny_purge": False}
    if "republish" in result:
        result["republish"].setdefault("src", ">")
    mirror = result.get("mirror", {})
    if "external" not in mirror and mirror.get("name") in streams:
        result["mirror_direct"] = streams[mirror["name"]].get("allow_direct")
    if result.get("sealed"):
        result |= {"max_age": 0, "discard": "new", "allow_rollup_hdrs": False}
        result |= {"deny_delete": True, "deny_purge": True}
    return dict(normalize(result))


def complete_consumer(config: Config, stream: Config, max_ack_pending: int) -> dict[str, Any]:
    """Return a consumer configuration as the server would store it; `max_ack_pending` is the account's."""
    result = {**stream.get("consumer_limits", {}), **normalize(config)}
    if result["ack_policy"] != "none" and 0 < max_ack_pending < 1000:
        result.setdefault("max_ack_pending", max_ack_pending)
    if result.get("backoff"):
        result["ack_wait"] = result["backoff"][0]
    if result.get("priority_policy") == "pinned_client":
        result.setdefault("priority_timeout", 120_000 * _MILLISECOND)
    if len(result.get("filter_subjects", ())) == 1 and "filter_subject" not in result:
        [result["filter_subject"]] = result.pop("filter_subjects")
    return with_server_defaults(result)


def _refuse_first(rules: Iterable[tuple[object, str]]) -> None:
    """Raise CommandError for the first (is broken, requirement) pair whose rule is broken."""
    for is_broken, requirement in rules:
        if is_broken:
            raise CommandError(
                f"The server would refuse this, because {requirement}.", "Correct the resource."
            )


def _check_subjects(subjects: Iterable[str], wildcards: bool = True) -> None:
    """Raise CommandError if one of the subjects is invalid."""
    for subject in subjects:
        try:
            check_subject(subject, wildcards=wildcards)
        except NatslabError as e:
            raise CommandError(e.what, e.hint) from None


def _is_below(config: Config, name: str, milliseconds: int) -> bool:
    """Return whether the duration `name` is set and is shorter than `milliseconds`."""
    return bool(0 < config.get(name, 0) < milliseconds * _MILLISECOND)


def _is_bad_transform(transform: Config) -> bool:
    """Return whether a transform's destination has a `*`, or only one of its two subjects ends in `>`."""
    source, target = transform.get("src", ">").split("."), transform.get("dest", "").split(".")
    return "dest" in transform and ("*" in target or (source[-1] == ">") != (target[-1] == ">"))


def _copies_itself(name: str, streams: Mapping[str, Config]) -> bool:
    """Return whether a chain of mirrors and unfiltered sources leads from a stream back to it."""
    reached, waiting = set(), [name]
    while waiting:
        for origin in origins_of(streams.get(waiting.pop(), {})):
            if not origin.keys() & {"external", "filter_subject"} and origin["name"] not in reached:
                reached.add(origin["name"])
                waiting.append(origin["name"])
    return name in reached


def check_stream(config: Config, streams: Mapping[str, Config]) -> None:
    """Raise CommandError if the server would refuse a completed stream configuration among `streams`."""
    get, subjects = config.get, config.get("subjects", [])
    origins = origins_of(config)
    transforms = [get("subject_transform", {}), get("republish", {})]
    transforms += [transform for origin in origins for transform in origin.get("subject_transforms", ())]
    _check_subjects([*subjects, *(o["filter_subject"] for o in origins if "filter_subject" in o)])
    discards_new, destination = get("discard") == "new", get("republish", {}).get("dest", "")
    captures_api = any(
        overlaps(subject, reserved) and not covers("$JS.EVENT.>", subject)
        and not covers("$SYS.ACCOUNT.>", subject)
        for subject in subjects
        for reserved in ("$JS.>", "$JSC.>", "$NRG.>", "$SYS.>")
    )  # fmt: skip
    not_on_mirrors = {"subjects", "sources", "first_seq", "subject_delete_marker_ttl", "allow_atomic",
                      "allow_msg_counter", "allow_msg_schedules"}  # fmt: skip
    local_sizes = [streams.get(o["name"], {}).get("max_msg_size", -1) for o in origins if "external" not in o]
    _refuse_first([
        (len(get("description", "").encode()) > _MAX_DESCRIPTION, "a description is limited to 4,096 bytes"),
        (_is_below(config, "max_age", 100), "the maximum age must be at least 100ms"),
        (_is_below(config, "duplicate_window", 100), "duplicateWindow must be at least 100ms"),
        (_is_below(config, "subject_delete_marker_ttl", 1000),
         "a marker TTL must be at least 1s (limitMarkerTtl is in nanoseconds)"),
        (0 < get("max_age", 0) < get("duplicate_window", 0), "duplicateWindow cannot exceed maxAge"),
        (get("deny_purge") and get("allow_rollup_hdrs"), "allowRollup cannot be combined with denyPurge"),
        (get("discard_new_per_subject") and not (discards_new and get("max_msgs_per_subject", 0) > 0),
         "discardPerSubject needs discard: new and maxMsgsPerSubject"),
        (get("allow_msg_counter") and (discards_new or get("retention") != "limits" or get("allow_msg_ttl")
                                       or get("allow_msg_schedules")),
         "allowMsgCounter needs retention: limits and discard: old, without message TTLs or schedules"),
        (get("allow_msg_schedules") and (discards_new or get("sources")),
         "allowMsgSchedules cannot be combined with discard: new or sources"),
        (get("persist_mode") == "async" and (get("storage") != "file" or get("num_replicas", 1) > 1
                                             or get("allow_atomic")),
         "persistMode: async needs file storage and one replica, without allowAtomicPublish"),
        (get("mirror") and not_on_mirrors & config.keys(),
         "a mirror cannot have subjects, sources, firstSequence, markers, counters, schedules or batches"),
        (any("filter_subject" in o and "subject_transforms" in o for o in origins),
         "a source or mirror cannot have both filterSubject and subjectTransforms"),
        (get("mirror_direct") and not get("mirror"), "mirrorDirect needs a mirror"),
        (_copies_itself(config["name"], streams), "the stream would copy its own messages"),
        (any(overlaps(o["external"].get("api", ""), "$JS.API") for o in origins if "external" in o),
         "externalApiPrefix must name another domain or account, such as $JS.hub.API"),
        (any(map(_is_bad_transform, transforms)),
         "a destination cannot contain *, and must end in > exactly if its source does (the default is >)"),
        (any(a == b for a, b in itertools.combinations(origins, 2)), "a source is listed twice"),
        (0 < get("max_msg_size", -1) < max(local_sizes, default=-1),
         "maxMsgSize cannot be lower than that of a stream that is copied"),
        (any(overlaps(a, b) for a, b in itertools.combinations(subjects, 2)), "two of its subjects overlap"),
        (captures_api and not get("no_ack"), "subjects that overlap the server's APIs need noAck: true"),
        (">" in subjects and get("num_replicas", 1) > 1, "a stream that captures > must have one replica"),
        (get("republish") and not destination, "republish needs a destination"),
        (destination and not get("subject_transform") and any(overlaps(destination, s) for s in subjects),
         "the republish destination is one of the stream's own subjects"),
    ])  # fmt: skip
    if other := overlapping_stream(config, streams):
        raise CommandError(
            f"Its subjects overlap those of the stream {one_line(other)}.",
            "Change the subjects, so that each subject belongs to only one stream.",
        )


def overlapping_stream(config: Config, streams: Mapping[str, Config]) -> str:
    """Return the name of another of the `streams` that captures one of this stream's subjects, or ""."""
    for name, other in streams.items():
        pairs = itertools.product(config.get("subjects", ()), other.get("subjects", ()))
        if name != config["name"] and any(overlaps(a, b) for a, b in pairs):
            return name
    return ""


def exceeds_limits(consumer: Config, stream: Config) -> bool:
    """Return whether a consumer's configuration exceeds the consumer limits in a stream's configuration."""
    return any(0 < limit < consumer.get(name, 0) for name, limit in stream.get("consumer_limits", {}).items())


def check_consumer(config: Config, stream: Config, siblings: Mapping[str, Config], is_new: bool) -> None:
    """Raise CommandError if the server would refuse a completed consumer configuration.

    `siblings` has the configurations of the stream's other consumers by name.
    """
    get, filters, target = config.get, filter_subjects(config), config.get("deliver_subject", "")
    _check_subjects(filters)
    _check_subjects([target] if target else [], wildcards=False)
    retention, replicas = stream.get("retention", "limits"), stream.get("num_replicas", 1)
    policy, groups = get("deliver_policy"), get("priority_groups", [])
    has_priority = get("priority_policy", "none") != "none"
    shares_subjects = any(
        overlaps(ours, theirs)
        for sibling in (siblings.values() if retention == "workqueue" else ())
        for ours, theirs in itertools.product(filters or [">"], filter_subjects(sibling) or [">"])
    )
    _refuse_first([
        (len(get("description", "").encode()) > _MAX_DESCRIPTION, "a description is limited to 4,096 bytes"),
        (get("filter_subject") and get("filter_subjects"), "filterSubject and filterSubjects are both set"),
        (any(covers(a, b) for a, b in itertools.permutations(filters, 2)), "one filter contains another"),
        (get("num_replicas", 0) > replicas, "a consumer cannot have more replicas than its stream"),
        (retention != "limits" and get("num_replicas", replicas) != replicas,
         f"with {retention} retention, a consumer must have as many replicas as its stream"),
        (0 < get("max_deliver", -1) < len(get("backoff", ())), "backoff has more steps than maxDeliver"),
        (policy == "by_start_sequence" and not get("opt_start_seq"), "byStartSequence needs optStartSeq"),
        (policy == "by_start_time" and not get("opt_start_time"), "byStartTime needs optStartTime"),
        (policy == "last_per_subject" and not filters, "lastPerSubject needs a filter"),
        (not target and config.keys() & {"rate_limit_bps", "idle_heartbeat", "flow_control"},
         "rateLimitBps, heartbeatInterval and flowControl need a deliverSubject"),
        (target and (get("max_waiting") or has_priority),
         "a consumer with a deliverSubject cannot have maxWaiting or a priorityPolicy"),
        (target and any(overlaps(target, subject) for subject in stream.get("subjects", ())),
         "deliverSubject is one of the stream's own subjects"),
        (target and get("ack_policy") == "none" and get("max_ack_pending", 0) > 0,
         "maxAckPending needs an ackPolicy other than none, which is NACK's default"),
        (get("flow_control") and not get("idle_heartbeat"), "flowControl needs a heartbeatInterval"),
        (_is_below(config, "idle_heartbeat", 100), "heartbeatInterval must be at least 100ms"),
        (_is_below(config, "max_expires", 1), "maxRequestExpires must be at least 1ms"),
        (has_priority and not (groups and all(re.fullmatch(r"[-\w/=]{1,16}", g, re.ASCII) for g in groups)),
         "a priorityPolicy needs priorityGroups, with names of at most 16 letters, digits or -_/="),
        (exceeds_limits(config, stream), "it exceeds the stream's consumerLimits"),
        (retention == "workqueue" and (get("ack_policy") != "explicit" or policy != "all"),
         "a consumer of a work queue needs ackPolicy: explicit and deliverPolicy: all"),
        (shares_subjects, "another consumer of this work queue receives the same subjects"),
        (is_new and 0 < stream.get("max_consumers", -1) <= len(siblings), "it would exceed maxConsumers"),
    ])  # fmt: skip


def immutable_changes(diff: Mapping[str, tuple[Any, Any]], is_consumer: bool) -> list[str]:
    """Return the fields of `diff` ({field: (old, new)}) whose change the server would refuse."""

    def is_refused(name: str, old: Any, new: Any) -> bool:
        """Return whether the field `name` cannot change from `old` to `new`."""
        if is_consumer:
            return name in IMMUTABLE_FIELDS or (name == "deliver_subject" and not (old and new))
        return (
            name in ("storage", "allow_msg_counter", "persist_mode")
            or (name in _ONE_WAY and not new)
            or (name == "retention" and "workqueue" in (old, new))
            or (name == "mirror" and new is not None)
        )

    return [name for name, (old, new) in diff.items() if is_refused(name, old, new)]
