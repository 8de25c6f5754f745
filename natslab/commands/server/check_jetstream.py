"""`nats server check stream|consumer|message|jetstream|kv`: JetStream checks for monitoring systems."""

from __future__ import annotations

import base64
import time
from collections.abc import Mapping, Sequence
from typing import Any

from natslab.clients.direct_get import parse_time
from natslab.clients.jsapi import Api, JetStreamError
from natslab.clients.keyvalue import KeyValue, check_bucket, check_key
from natslab.commands.common.consumer_lookup import fetch_consumer_info as consumer_info
from natslab.commands.common.context import Context
from natslab.commands.common.flags import DURATION, NUMBER, Number, flag, parse_seconds, switch
from natslab.commands.common.names import check_name
from natslab.commands.common.protocol_lines import api_request_lines, format_argument
from natslab.commands.common.results import one_line, pluralize
from natslab.commands.server.check import CHECK, compile_regex, format_seconds
from natslab.commands.server.check_result import Check, Perf
from natslab.commands.stream.manage import fetch_stream_info, list_streams
from natslab.errors import ClientError

_THRESHOLD = Number(-1)
_NO_MESSAGE = 10037


@CHECK.verb(
    "stream",
    example="%nats server check stream --stream ORDERS --peer-expect 3",
    records="",
    wire=lambda context: api_request_lines(f"STREAM.INFO.{format_argument(context, 'stream')}"),
)
@flag("--stream", required=True, help="this stream")
@flag("--lag-critical", type=NUMBER, help="critical when a source or mirror lags by so many messages")
@flag("--seen-critical", type=DURATION, help="critical when one was not heard of for so long")
@flag("--min-sources", type=NUMBER, help="at least so many sources")
@flag("--max-sources", type=NUMBER, help="at most so many sources")
@flag("--peer-expect", type=NUMBER, help="so many replicas")
@flag("--peer-lag-critical", type=NUMBER, help="critical when a replica lags by so many operations")
@flag("--peer-seen-critical", type=DURATION, help="critical when one was not heard of for so long")
@flag("--msgs-warn", type=NUMBER, help="warn when it holds no more messages than this")
@flag("--msgs-critical", type=NUMBER, help="critical")
@flag(
    "--subjects-warn",
    type=_THRESHOLD,
    help="warn at so many subjects; no more than these, when critical is less",
)
@flag("--subjects-critical", type=_THRESHOLD, help="critical")
async def check_stream(context: Context, stream: str, **flags: Any) -> Check:
    """Look at a stream: replicas, messages, subjects, and how far it is behind what it copies.

    Metadata of the stream says it too: io.nats.monitor.lag-critical and so on, for what the line leaves out.
    """
    check = Check(check_name(stream, "stream"), "stream", flags)
    async with context.jetstream() as api:
        try:
            info = (await fetch_stream_info(api, stream)).facts
        except ClientError as e:
            check.say("critical", e.what.rstrip("."))
            return check.done()
    evaluate_stream(check, info, flags)
    return check.done()


def evaluate_stream(check: Check, info: Mapping[str, Any], flags: Mapping[str, Any]) -> None:
    """Check a stream's info against the thresholds, and add the messages and metrics to `check`.

    Thresholds that the flags leave unset come from the stream's `io.nats.monitor.*` metadata.
    """
    flags = _with_metadata(flags, info["config"].get("metadata") or {})
    _check_replicas(check, info.get("cluster") or {}, flags)
    messages = int(info["state"]["messages"])
    if flags["msgs_warn"] or flags["msgs_critical"]:
        check.perf.append(
            _make_perf("messages", messages, "Messages stored", flags["msgs_warn"], flags["msgs_critical"])
        )
        check.limits(f"{messages:,} messages", messages, flags["msgs_warn"], flags["msgs_critical"], False)
    subjects = int(info["state"].get("num_subjects") or 0)
    warn, crit = flags["subjects_warn"] or 0, flags["subjects_critical"] or 0
    if warn > 0 or crit > 0:
        check.perf.append(_make_perf("subjects", subjects, "Subjects of stored messages", warn, crit))
        check.limits(f"{subjects:,} subjects", subjects, warn, crit, more_is_worse=warn < crit)
    _check_sources(check, info, flags)


def _make_perf(name: str, value: float, help: str, warn: float | None = 0, crit: float | None = 0) -> Perf:
    """Return a metric without a unit; a threshold of None becomes 0."""
    return Perf(name, value, help, "", warn or 0, crit or 0)


def _with_metadata(flags: Mapping[str, Any], metadata: Mapping[str, str]) -> dict[str, Any]:
    """Return a copy of the flags with unset thresholds filled in from `io.nats.monitor.*` metadata.

    Only flags that exist and are None, 0 or negative are filled: with seconds for a time, else an int.
    """
    merged = dict(flags)
    for key, text in metadata.items():
        name = key.removeprefix("io.nats.monitor.").replace("-", "_")
        if key.startswith("io.nats.monitor.") and name in merged and not (merged[name] or 0) > 0:
            value = parse_seconds(text)
            merged[name] = value if "seen" in name or "last" in name else int(value or 0)
    return merged


def _check_replicas(check: Check, cluster: Mapping[str, Any], flags: Mapping[str, Any]) -> None:
    """Add messages on a stream's offline replicas to `check`, and on their count, lag and activity.

    The last three need their flags; --peer-expect also adds a "peers" metric. Without a leader, or outside a
    cluster when several peers are expected, only one critical is added.
    """
    expect = flags["peer_expect"]
    if not cluster.get("name"):
        if expect and expect > 1:
            check.say("critical", "it is not in a cluster")
        return
    if not cluster.get("leader"):
        check.say("critical", "no leader")
        return
    peers = cluster.get("replicas") or []
    n = len(peers) + 1
    if expect is not None:
        check.perf.append(_make_perf("peers", n, "Replicas", expect, expect))
        check.say(
            "ok" if n == expect else "critical", f"{n} replicas" + (f" of {expect}" if n != expect else "")
        )
    lag, seen = flags["peer_lag_critical"], flags["peer_seen_critical"]
    _report_failures(check, [p for p in peers if p.get("offline")], "replicas offline", "")
    if lag:
        _report_failures(
            check, [p for p in peers if int(p.get("lag") or 0) >= lag], "replicas lag", "replicas are current"
        )
    if seen:
        late = [p for p in peers if int(p.get("active") or 0) >= seen * 1e9]
        _report_failures(
            check, late, f"replicas not heard of for {format_seconds(seen)}", "replicas are active"
        )


def _report_failures(check: Check, failing: Sequence[Any], bad: str, good: str) -> None:
    """Add the critical "<count> <bad>" to `check` if `failing` is not empty, else the OK `good`, if any."""
    if failing:
        check.say("critical", f"{len(failing)} {bad}")
    elif good:
        check.say("ok", good)


def _check_sources(check: Check, info: Mapping[str, Any], flags: Mapping[str, Any]) -> None:
    """Add messages and metrics on the count, lag and activity of a stream's sources or mirror to `check`.

    Each is added only if its threshold flag is set.
    """
    mirror = [info["mirror"]] if info.get("mirror") else []
    sources = info.get("sources") or []
    minimum, maximum = flags["min_sources"], flags["max_sources"]
    n = len(sources)
    if minimum is not None or maximum is not None:
        check.perf.append(_make_perf("sources", n, "Sources", minimum, maximum))
        out_of_range = (minimum and n < minimum) or (maximum and n > maximum)
        check.say("critical" if out_of_range else "ok", f"{n} source{'' if n == 1 else 's'}")
    lag, seen = flags["lag_critical"], flags["seen_critical"]
    for kind, origins in (("mirror", mirror), ("sources", sources)):
        if not origins:
            continue
        if lag:
            behind = [o for o in origins if int(o.get("lag") or 0) >= lag]
            check.perf.append(_make_perf(f"{kind}_lagged", len(behind), f"Of the {kind}, how many lag"))
            _report_failures(check, behind, f"of the {kind} lag by {lag} or more", f"{kind} current")
        if seen:
            # An `active` of -1 means never seen.
            late = [o for o in origins if not 0 <= int(o.get("active") or 0) < seen * 1e9]
            check.perf.append(
                _make_perf(f"{kind}_inactive", len(late), f"Of the {kind}, how many are silent")
            )
            _report_failures(
                check, late, f"of the {kind} not heard of for {format_seconds(seen)}", f"{kind} active"
            )


@CHECK.verb(
    "consumer", records="",
    example="%nats server check consumer --stream ORDERS --consumer W --outstanding-ack-critical 10",
    wire=lambda context: api_request_lines(
        f"CONSUMER.INFO.{format_argument(context, 'stream')}.{format_argument(context, 'consumer')}"
    ),
)  # fmt: skip
@flag("--stream", required=True, help="of this stream")
@flag("--consumer", required=True, help="this consumer")
@flag(
    "--outstanding-ack-critical",
    type=_THRESHOLD,
    default=-1,
    help="critical at so many messages without an ack",
)
@flag("--waiting-critical", type=_THRESHOLD, default=-1, help="critical at so many waiting pulls")
@flag(
    "--unprocessed-critical", type=_THRESHOLD, default=-1, help="critical at so many messages not handed out"
)
@flag(
    "--last-delivery-critical",
    type=DURATION,
    default="0s",
    help="critical when nothing was handed out for so long",
)
@flag("--last-ack-critical", type=DURATION, default="0s", help="critical when no ack came for so long")
@flag("--redelivery-critical", type=_THRESHOLD, default=-1, help="critical at so many redelivered messages")
@switch("--pinned", help="each priority group must be pinned to a client")
async def check_consumer(context: Context, stream: str, consumer: str, pinned: bool, **flags: Any) -> Check:
    """Look at a consumer: how much waits, and since when nothing moves.

    Metadata of the consumer says it too: io.nats.monitor.waiting-critical and so on.
    """
    check = Check(f"{check_name(stream, 'stream')}_{check_name(consumer, 'consumer')}", "consumer", flags)
    async with context.jetstream() as api:
        try:
            info = await consumer_info(api, stream, consumer)
        except ClientError as e:
            check.say("critical", e.what.rstrip("."))
            return check.done()
    evaluate_consumer(check, info, flags, pinned)
    if check.ok and not check.oks:
        check.say("ok", "it is there")
    return check.done()


def evaluate_consumer(
    check: Check, info: Mapping[str, Any], flags: Mapping[str, Any], pinned: bool = False
) -> None:
    """Check a consumer's info against the thresholds, and add the messages and metrics to `check`.

    Thresholds that the flags leave unset come from the consumer's `io.nats.monitor.*` metadata. With
    `pinned`, each priority group must be pinned to a client.
    """
    flags = _with_metadata(flags, info["config"].get("metadata") or {})
    for name, field, label, limit in (
        ("ack_pending", "num_ack_pending", "Ack Pending", "outstanding_ack_critical"),
        ("pull_waiting", "num_waiting", "Waiting Pulls", "waiting_critical"),
        ("pending", "num_pending", "Unprocessed Messages", "unprocessed_critical"),
        ("redelivered", "num_redelivered", "Redelivered", "redelivery_critical"),
    ):
        value, crit = int(info[field]), max(0, flags[limit] or 0)
        check.perf.append(_make_perf(name, value, label, 0, crit))
        check.limits(f"{label}: {value:,}", value, None, crit)
    for name, field, label, limit in (
        ("last_delivery", "delivered", "delivery", "last_delivery_critical"),
        ("last_ack", "ack_floor", "ack", "last_ack_critical"),
    ):
        stamp = (info.get(field) or {}).get("last_active")
        ago = time.time() - parse_time(stamp).timestamp() if stamp else None
        crit = flags[limit] or 0
        if ago is not None:
            check.perf.append(Perf(name, ago, f"Seconds since the last {label}", "s", 0, crit, steady=False))
        if crit > 0:
            late = ago is None or ago >= crit
            problem = (
                f"no {label} for {format_seconds(crit)}" if late and ago is not None else f"no {label} yet"
            )
            check.say(
                "critical" if late else "ok", problem if late else f"{label} within {format_seconds(crit)}"
            )
    if pinned:
        groups = info.get("priority_groups") or []
        unpinned = [g["group"] for g in groups if not g.get("pinned_client_id")]
        if not groups or unpinned:
            check.say("critical", f"not pinned: {', '.join(unpinned)}" if unpinned else "it pins nobody")
        else:
            check.say("ok", f"{len(groups)} pinned")


@CHECK.verb(
    "message",
    example="%nats server check message --stream ORDERS --subject orders.eu --age-critical 1h",
    records="",
    wire=lambda context: api_request_lines(
        f"STREAM.MSG.GET.{format_argument(context, 'stream')}", {"last_by_subj": context.values["subject"]}
    ),
)
@flag("--stream", required=True, help="in this stream")
@flag("--subject", default=">", show_default=True, help="the last message to this subject")
@flag("--age-warn", type=DURATION, help="warn when it is so old")
@flag("--age-critical", type=DURATION, help="critical")
@flag("--content", default=".", show_default=True, help="its payload must match this expression")
@switch("--body-timestamp", help="its payload is a unix time, which is its age")
async def check_message(
    context: Context, stream: str, subject: str, age_warn: float | None, age_critical: float | None,
    content: str,
    body_timestamp: bool, **flags: Any,
) -> Check:  # fmt: skip
    """Look at the last message of a subject: how old it is, and what is in it."""
    check = Check("Stream Message", "message", flags)
    pattern = compile_regex(content, "--content")
    async with context.jetstream() as api:
        try:
            stored = (
                await api.call(f"STREAM.MSG.GET.{check_name(stream, 'stream')}", {"last_by_subj": subject})
            )["message"]
        except JetStreamError as e:
            check.say("critical", "no message found" if e.code == _NO_MESSAGE else e.what.rstrip("."))
            return check.done()
    data = base64.b64decode(stored.get("data") or "")
    at = parse_time(stored["time"]).timestamp()
    if body_timestamp:
        try:
            at = float(int(data.strip()))
        except ValueError:
            check.say("critical", "the payload is no unix time")
            return check.done()
    age = time.time() - at
    check.perf += [
        Perf(
            "age", age, "Age of the message in seconds", "s", age_warn or 0, age_critical or 0, steady=False
        ),
        Perf("size", len(data), "Size of the message", "B"),
    ]
    for level, limit in (("critical", age_critical), ("warning", age_warn)):
        if limit and age > limit:
            check.say(level, f"older than {format_seconds(limit)}")
            break
    if pattern.search(data.decode("utf-8", "replace")) is None:
        check.say("critical", f"does not match {content}")
    if check.ok:
        check.say("ok", f"valid message on {one_line(stream)} > {one_line(subject)}")
    return check.done()


@CHECK.verb(
    "jetstream",
    "js",
    example="%nats server check jetstream",
    records="",
    wire=lambda _: [*api_request_lines("INFO"), *api_request_lines("STREAM.LIST", {"offset": 0})],
)
@flag("--mem-warn", type=_THRESHOLD, default=75, show_default=True, help="warn at so many percent of memory")
@flag("--mem-critical", type=_THRESHOLD, default=90, show_default=True, help="critical")
@flag(
    "--store-warn", type=_THRESHOLD, default=75, show_default=True, help="warn at so many percent of storage"
)
@flag("--store-critical", type=_THRESHOLD, default=90, show_default=True, help="critical")
@flag(
    "--streams-warn",
    type=_THRESHOLD,
    default=-1,
    help="warn at so many percent of the streams that are allowed",
)
@flag("--streams-critical", type=_THRESHOLD, default=-1, help="critical")
@flag(
    "--consumers-warn",
    type=_THRESHOLD,
    default=-1,
    help="warn at so many percent of the consumers that are allowed",
)
@flag("--consumers-critical", type=_THRESHOLD, default=-1, help="critical")
@switch("--replicas", default=True, help="look at the replicas of all streams too")
@flag(
    "--replica-seen-critical",
    type=DURATION,
    default="5s",
    show_default=True,
    help="critical when one was not heard of",
)
@flag(
    "--replica-lag-critical",
    type=NUMBER,
    default=200,
    show_default=True,
    help="critical when one lags by more",
)
async def check_jetstream(
    context: Context, replicas: bool, replica_seen_critical: float, replica_lag_critical: int, **options: Any
) -> Check:
    """Look at what the account uses of JetStream, and whether the replicas of its streams are well."""
    check = Check("JetStream", "jetstream", options)
    async with context.jetstream() as api:
        try:
            info = await api.call("INFO")
            unavailable: list[str] = []
            streams = await list_streams(api, None, unavailable) if replicas else []
        except ClientError as e:
            check.say("critical", f"JetStream is not available: {e.what.rstrip('.')}")
            return check.done()
    limits = info.get("limits") or {}
    for name, field, limit, unit, prefix in (
        ("memory", "memory", "max_memory", "B", "mem"),
        ("storage", "storage", "max_storage", "B", "store"),
        ("streams", "streams", "max_streams", "", "streams"),
        ("consumers", "consumers", "max_consumers", "", "consumers"),
    ):
        used, maximum = int(info.get(field) or 0), int(limits.get(limit) or -1)
        percent = int(100 * used / maximum) if maximum > 0 else 0
        warn, crit = options[f"{prefix}_warn"], options[f"{prefix}_critical"]
        check.perf += [
            Perf(name, used, f"{name.capitalize()} in use", unit),
            Perf(
                f"{name}_pct",
                percent,
                f"{name.capitalize()} in use, in percent",
                "%",
                max(0, warn),
                max(0, crit),
            ),
        ]
        if warn >= 0 and crit >= 0 and percent > warn:
            check.say("critical" if percent > crit else "warning", f"{percent}% {name}")
    if replicas:
        _check_replica_health(check, streams, unavailable, replica_seen_critical, replica_lag_critical)
    if check.ok:
        check.say("ok", f"{_format_count(info, 'stream')}, {_format_count(info, 'consumer')}")
    return check.done()


def _format_count(info: Mapping[str, Any], noun: str) -> str:
    """Return the account's number of streams or consumers with its noun, such as "3 streams"."""
    return pluralize(int(info.get(f"{noun}s") or 0), noun)


def _check_replica_health(
    check: Check, streams: Sequence[Mapping[str, Any]], unavailable: Sequence[str], seen: float, lag: int
) -> None:
    """Add metrics on the replicated streams' health to `check`, and a critical that lists unhealthy ones.

    The streams named in `unavailable` count as leaderless. A replica is unhealthy if it is offline, inactive
    for over `seen` seconds or over `lag` operations behind.
    """
    failing: dict[str, list[str]] = {
        "no_leader": list(unavailable),
        "missing_replicas": [],
        "lagged": [],
        "not_seen": [],
        "fail": [],
    }
    for info in streams:
        name, wanted = info["config"]["name"], int(info["config"].get("num_replicas") or 1)
        cluster = info.get("cluster") or {}
        peers = cluster.get("replicas") or []
        if wanted == 1 or name in unavailable:
            continue
        if not cluster.get("leader"):
            failing["no_leader"].append(name)
        elif len(peers) + 1 != wanted:
            failing["missing_replicas"].append(name)
        elif any(p.get("offline") for p in peers):
            failing["fail"].append(name)
        elif any(int(p.get("active") or 0) > seen * 1e9 for p in peers):
            failing["not_seen"].append(name)
        elif any(int(p.get("lag") or 0) > lag for p in peers):
            failing["lagged"].append(name)
    bad = sorted({n for names in failing.values() for n in names})
    check.perf.append(Perf("replicas_ok", len(streams) - len(bad), "Streams whose replicas are well"))
    for key, names in failing.items():
        check.perf.append(
            Perf(f"replicas_{key}", len(names), f"Streams with replicas: {key.replace('_', ' ')}")
        )
    if bad:
        check.say("critical", f"{len(bad)} unhealthy stream{'' if len(bad) == 1 else 's'}: {', '.join(bad)}")


@CHECK.verb(
    "kv",
    example="%nats server check kv --bucket CFG --key lock",
    records="",
    wire=lambda context: api_request_lines(f"STREAM.INFO.KV_{format_argument(context, 'bucket')}"),
)
@flag("--bucket", required=True, help="this bucket")
@flag(
    "--values-critical",
    type=_THRESHOLD,
    default=-1,
    help="critical at so many values; no more than these, when it is less than warn",
)
@flag("--values-warn", type=_THRESHOLD, default=-1, help="warn")
@flag("--key", help="this key must have a value")
async def check_kv(
    context: Context, bucket: str, values_critical: int, values_warn: int, key: str | None, **flags: Any
) -> Check:
    """Look at a bucket: how many values it holds, and whether a key has one."""
    check = Check(check_bucket(bucket), "kv", flags)
    if key is not None:
        check_key(key)
    async with context.jetstream() as api:
        try:
            store = await KeyValue.open(api, bucket)
            values = int(store.info["state"]["messages"])
            exists = key is None or await _has_value(api, bucket, key)
        except ClientError as e:
            check.say("critical", e.what.rstrip("."))
            return check.done()
    warn, crit = max(0, values_warn), max(0, values_critical)
    check.perf.append(_make_perf("values", values, "Values stored", warn, crit))
    check.limits(f"{values:,} values", values, warn, crit, more_is_worse=not warn or not crit or warn < crit)
    if key is not None:
        check.say(
            "ok" if exists else "critical", f"{one_line(key)} {'has a value' if exists else 'has no value'}"
        )
    if check.ok and not check.oks:
        check.say("ok", f"{values:,} values")
    return check.done()


async def _has_value(api: Api, bucket: str, key: str) -> bool:
    """Fetch the key's last message; return whether it exists and is no delete, purge or expiry marker."""
    try:
        response = await api.call(f"STREAM.MSG.GET.KV_{bucket}", {"last_by_subj": f"$KV.{bucket}.{key}"})
    except JetStreamError as e:
        if e.code != _NO_MESSAGE:
            raise
        return False
    headers = base64.b64decode(response["message"].get("hdrs") or "")
    return b"KV-Operation:" not in headers and b"Nats-Marker-Reason:" not in headers
