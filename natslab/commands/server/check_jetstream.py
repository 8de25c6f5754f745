"""`nats server check stream|consumer|message|jetstream|kv`: JetStream checks for monitoring systems."""

from __future__ import annotations

import base64
import math
import time
from collections.abc import Mapping, Sequence
from typing import Any

from natslab._util.escaping import one_line
from natslab.clients.direct_get import StreamReader, parse_time
from natslab.clients.jsapi import Api, JetStreamError
from natslab.clients.keyvalue import PUT, KeyValue, check_bucket, check_key, parse_operation
from natslab.clients.reports import ClusterInfo, ConsumerInfo, StreamInfo, decode
from natslab.commands.common.context import Context
from natslab.commands.common.flags import DURATION, NUMBER, Number, compile_regex, flag, switch
from natslab.commands.common.protocol_lines import api_request_lines, format_argument
from natslab.commands.common.results import cli_count
from natslab.commands.jetstream.consumer_lookup import fetch_consumer_info as consumer_info
from natslab.commands.jetstream.names import check_name
from natslab.commands.server.check import CHECK, format_seconds
from natslab.commands.server.check_result import Check, Perf
from natslab.commands.stream.manage import fetch_stream_info, list_streams
from natslab.errors import ClientError
from natslab.operations.doctor.reports import Entry
from natslab.operations.doctor.thresholds import measure_consumer, measure_stream, read_thresholds

_THRESHOLD = Number(-1)
_NO_MESSAGE = 10037


@CHECK.verb(
    "stream",
    example="%nats server check stream --stream ORDERS --peer-expect 3",
    records="",
    wire=lambda context: api_request_lines(f"STREAM.INFO.{format_argument(context, 'stream')}"),
)
@flag("--stream", required=True, help="stream to check")
@flag("--lag-critical", type=NUMBER, help="report critical if a source or mirror lags by this many messages")
@flag(
    "--seen-critical",
    type=DURATION,
    help="report critical if a source or mirror has not been seen for this long",
)
@flag("--min-sources", type=NUMBER, help="minimum number of sources")
@flag("--max-sources", type=NUMBER, help="maximum number of sources")
@flag("--peer-expect", type=NUMBER, help="expected number of replicas")
@flag("--peer-lag-critical", type=NUMBER, help="report critical if a replica lags by this many operations")
@flag(
    "--peer-seen-critical", type=DURATION, help="report critical if a replica has not been seen for this long"
)
@flag("--msgs-warn", type=NUMBER, help="warn if the stream holds this many messages or fewer")
@flag("--msgs-critical", type=NUMBER, help="like --msgs-warn, but report critical")
@flag(
    "--subjects-warn",
    type=_THRESHOLD,
    help="warn at this many subjects or fewer; with a higher --subjects-critical, at this many or more",
)
@flag(
    "--subjects-critical",
    type=_THRESHOLD,
    help="report critical at this many subjects or more; a minimum unless it exceeds --subjects-warn",
)
async def check_stream(context: Context, stream: str, **flags: Any) -> Check:
    """Check a stream's replicas, message and subject counts, and mirror or source lag.

    Thresholds that are not given as flags are read from the stream's metadata, such as
    io.nats.monitor.lag-critical.
    """
    check = Check(check_name(stream, "stream"), "stream", flags)
    async with context.jetstream() as api:
        try:
            info = (await fetch_stream_info(api, stream)).facts
        except ClientError as e:
            check.say("critical", e.what.rstrip("."))
            return check.done()
    evaluate_stream(check, decode(StreamInfo, info), flags)
    return check.done()


class _Thresholds:
    """The thresholds of a stream or consumer, by name: those of the flags, or else those of its metadata.

    `by_name` also has a flag that is 0, which still adds its metric.
    """

    def __init__(self, info: StreamInfo | ConsumerInfo, flags: Mapping[str, Any]) -> None:
        entry = Entry("", time.time(), info.raw)
        given = {k.replace("_", "-"): n for k, n in flags.items() if isinstance(n, int | float) and n >= 0}
        stored = {k: n if "seen" in k or "last" in k else int(n) for k, n in read_thresholds(entry).items()}
        self.by_name = given | {name: given.get(name) or n for name, n in stored.items()}
        self.measures = measure_consumer(entry, math.inf) | measure_stream(entry, self.by_name, math.inf)

    def __getitem__(self, name: str) -> float:
        return self.by_name.get(name) or 0

    def count_crossed(self, name: str) -> int:
        """Return how many values have crossed the threshold of that name."""
        return self.measures[name].count_crossed(self[name])

    def status(self, *critical: str, warn: str = "") -> str:
        """Return "critical" if a threshold in `critical` is crossed, "warning" if `warn` is, or "ok"."""
        is_warning = warn and self.count_crossed(warn)
        return "critical" if any(map(self.count_crossed, critical)) else "warning" if is_warning else "ok"


def evaluate_stream(check: Check, info: StreamInfo, flags: Mapping[str, Any]) -> None:
    """Check a stream's info against the thresholds, and add the messages and metrics to `check`.

    Thresholds that the flags leave unset come from the stream's `io.nats.monitor.*` metadata.
    """
    limits = _Thresholds(info, flags)
    _check_replicas(check, info.cluster, limits)
    for name, noun, count, help in (
        ("msgs", "messages", info.state.messages, "Messages stored"),
        ("subjects", "subjects", info.state.num_subjects, "Subjects of stored messages"),
    ):
        warn, crit = f"{name}-warn", f"{name}-critical"
        if limits[warn] or limits[crit]:
            check.perf.append(Perf(noun, count, help, "", limits[warn], limits[crit]))
            check.say(limits.status(crit, warn=warn), f"{count:,} {noun}")
    _check_sources(check, info, limits)


def _check_replicas(check: Check, cluster: ClusterInfo, limits: _Thresholds) -> None:
    """Add messages on a stream's offline replicas to `check`, and on their count, lag and activity.

    The last three need their flags; --peer-expect also adds a "peers" metric. Without a leader, or outside a
    cluster when several peers are expected, only one critical is added.
    """
    expect, n = limits["peer-expect"], len(cluster.replicas) + 1
    if not cluster.name:
        if expect > 1:
            check.say("critical", "the stream is not clustered")
        return
    if not cluster.leader:
        check.say("critical", "no leader")
        return
    if "peer-expect" in limits.by_name:
        check.perf.append(Perf("peers", n, "Replicas", "", expect, expect))
        _report_failures(check, n != expect, f"{n} replicas of {expect}", f"{n} replicas")
    if offline := sum(peer.offline for peer in cluster.replicas):
        check.say("critical", f"{offline} replicas offline")  # the nats CLI's wording, even for one
    for name, problem, state in (
        ("peer-lag-critical", "lagging", "current"),
        ("peer-seen-critical", f"not seen for {format_seconds(limits['peer-seen-critical'])}", "active"),
    ):
        if limits[name]:
            n = limits.count_crossed(name)
            _report_failures(check, n, f"{cli_count(n, 'replica')} {problem}", f"replicas are {state}")


def _report_failures(check: Check, failures: int, bad: str, good: str) -> None:
    """Add the critical message `bad` to `check` if there are failures, else the OK message `good`."""
    check.say("critical" if failures else "ok", bad if failures else good)


def _check_sources(check: Check, info: StreamInfo, limits: _Thresholds) -> None:
    """Add messages and metrics on the count, lag and activity of a stream's sources or mirror to `check`.

    Each is added only if its threshold flag is set.
    """
    if limits.by_name.keys() & {"min-sources", "max-sources"}:
        n = len(info.sources)
        check.perf.append(Perf("sources", n, "Sources", "", limits["min-sources"], limits["max-sources"]))
        check.say(limits.status("min-sources", "max-sources"), cli_count(n, "source"))
    kind, noun = ("mirror", "mirror") if info.mirror else ("sources", "source")
    lag, seen = limits["lag-critical"], format_seconds(limits["seen-critical"])
    for name, metric, adjective, problem, state in (
        ("lag-critical", "lagged", "lagging", f"lagging by {lag} or more", "current"),
        ("seen-critical", "inactive", "inactive", f"not seen for {seen}", "active"),
    ):
        if limits[name] and (info.mirror or info.sources):
            n = limits.count_crossed(name)
            check.perf.append(Perf(f"{kind}_{metric}", n, f"Number of {adjective} {noun}s"))
            _report_failures(check, n, f"{cli_count(n, noun)} {problem}", f"{kind} {state}")


@CHECK.verb(
    "consumer", records="",
    example="%nats server check consumer --stream ORDERS --consumer W --outstanding-ack-critical 10",
    wire=lambda context: api_request_lines(
        f"CONSUMER.INFO.{format_argument(context, 'stream')}.{format_argument(context, 'consumer')}"
    ),
)  # fmt: skip
@flag("--stream", required=True, help="stream that the consumer belongs to")
@flag("--consumer", required=True, help="consumer to check")
@flag(
    "--outstanding-ack-critical",
    type=_THRESHOLD,
    default=-1,
    help="report critical at this many messages awaiting an ack",
)
@flag(
    "--waiting-critical",
    type=_THRESHOLD,
    default=-1,
    help="report critical at this many waiting pull requests",
)
@flag(
    "--unprocessed-critical",
    type=_THRESHOLD,
    default=-1,
    help="report critical at this many undelivered messages",
)
@flag(
    "--last-delivery-critical",
    type=DURATION,
    default="0s",
    help="report critical if nothing has been delivered for this long",
)
@flag(
    "--last-ack-critical",
    type=DURATION,
    default="0s",
    help="report critical if no ack has arrived for this long",
)
@flag(
    "--redelivery-critical",
    type=_THRESHOLD,
    default=-1,
    help="report critical at this many redelivered messages",
)
@switch("--pinned", help="check that every priority group is pinned to a client")
async def check_consumer(context: Context, stream: str, consumer: str, pinned: bool, **flags: Any) -> Check:
    """Check a consumer's backlog and the time since its last delivery and last ack.

    Thresholds can also be set in the consumer's metadata, such as io.nats.monitor.waiting-critical.
    """
    check = Check(f"{check_name(stream, 'stream')}_{check_name(consumer, 'consumer')}", "consumer", flags)
    async with context.jetstream() as api:
        try:
            info = await consumer_info(api, stream, consumer)
        except ClientError as e:
            check.say("critical", e.what.rstrip("."))
            return check.done()
    evaluate_consumer(check, decode(ConsumerInfo, info), flags, pinned)
    if check.ok and not check.oks:
        check.say("ok", "the consumer exists")
    return check.done()


def evaluate_consumer(
    check: Check, info: ConsumerInfo, flags: Mapping[str, Any], pinned: bool = False
) -> None:
    """Check a consumer's info against the thresholds, and add the messages and metrics to `check`.

    Thresholds that the flags leave unset come from the consumer's `io.nats.monitor.*` metadata. With
    `pinned`, each priority group must be pinned to a client.
    """
    limits = _Thresholds(info, flags)
    for metric, label, name in (
        ("ack_pending", "Ack Pending", "outstanding-ack-critical"),
        ("pull_waiting", "Waiting Pulls", "waiting-critical"),
        ("pending", "Unprocessed Messages", "unprocessed-critical"),
        ("redelivered", "Redelivered", "redelivery-critical"),
    ):
        (value,) = limits.measures[name].values
        check.perf.append(Perf(metric, value, label, "", 0, limits[name]))
        if limits[name]:
            check.say(limits.status(name), f"{label}: {value:,}")
    for event, name in (("delivery", "last-delivery-critical"), ("ack", "last-ack-critical")):
        (ago,), crit, span = limits.measures[name].values, limits[name], format_seconds(limits[name])
        if ago < math.inf:
            help = f"Seconds since the last {event}"
            check.perf.append(Perf(f"last_{event}", ago, help, "s", 0, crit, steady=False))
        if crit:
            problem = f"no {event} for {span}" if ago < math.inf else f"no {event} yet"
            _report_failures(check, limits.count_crossed(name), problem, f"{event} within {span}")
    if pinned:
        groups = info.priority_groups
        unpinned = ", ".join(group.group for group in groups if not group.pinned_client_id)
        problem = f"not pinned: {unpinned}" if unpinned else "no pinned priority groups"
        _report_failures(check, bool(unpinned or not groups), problem, f"{len(groups)} pinned")


@CHECK.verb(
    "message",
    example="%nats server check message --stream ORDERS --subject orders.eu --age-critical 1h",
    records="",
    wire=lambda context: api_request_lines(
        f"STREAM.MSG.GET.{format_argument(context, 'stream')}", {"last_by_subj": context.values["subject"]}
    ),
)
@flag("--stream", required=True, help="stream to check")
@flag("--subject", default=">", show_default=True, help="check the last message on this subject")
@flag("--age-warn", type=DURATION, help="warn if the message is older than this")
@flag("--age-critical", type=DURATION, help="like --age-warn, but report critical")
@flag("--content", default=".", show_default=True, help="regular expression that the payload must match")
@switch("--body-timestamp", help="calculate the age from a Unix timestamp in the payload")
async def check_message(
    context: Context, stream: str, subject: str, age_warn: float | None, age_critical: float | None,
    content: str,
    body_timestamp: bool, **flags: Any,
) -> Check:  # fmt: skip
    """Check the age and content of the last message on a subject."""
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
            check.say("critical", "the payload is not a Unix timestamp")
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
    if not pattern.search(data.decode("utf-8", "replace")):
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
@flag(
    "--mem-warn",
    type=_THRESHOLD,
    default=75,
    show_default=True,
    help="warn at this percentage of the memory limit",
)
@flag(
    "--mem-critical",
    type=_THRESHOLD,
    default=90,
    show_default=True,
    help="like --mem-warn, but report critical",
)
@flag(
    "--store-warn",
    type=_THRESHOLD,
    default=75,
    show_default=True,
    help="warn at this percentage of the storage limit",
)
@flag(
    "--store-critical",
    type=_THRESHOLD,
    default=90,
    show_default=True,
    help="like --store-warn, but report critical",
)
@flag(
    "--streams-warn",
    type=_THRESHOLD,
    default=-1,
    help="warn at this percentage of the stream limit",
)
@flag("--streams-critical", type=_THRESHOLD, default=-1, help="like --streams-warn, but report critical")
@flag(
    "--consumers-warn",
    type=_THRESHOLD,
    default=-1,
    help="warn at this percentage of the consumer limit",
)
@flag("--consumers-critical", type=_THRESHOLD, default=-1, help="like --consumers-warn, but report critical")
@switch("--replicas", default=True, help="also check the replicas of all streams")
@flag(
    "--replica-seen-critical",
    type=DURATION,
    default="5s",
    show_default=True,
    help="report critical if a replica has not been seen for this long",
)
@flag(
    "--replica-lag-critical",
    type=NUMBER,
    default=200,
    show_default=True,
    help="report critical if a replica lags by more than this many operations",
)
async def check_jetstream(
    context: Context, replicas: bool, replica_seen_critical: float, replica_lag_critical: int, **options: Any
) -> Check:
    """Check the account's JetStream usage and the health of its streams' replicas."""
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
        check.say(
            "ok", ", ".join(cli_count(info.get(f"{noun}s") or 0, noun) for noun in ("stream", "consumer"))
        )
    return check.done()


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
    for info in (decode(StreamInfo, stream) for stream in streams):
        name, wanted, peers = info.config.name, info.config.num_replicas or 1, info.cluster.replicas
        if wanted == 1 or name in unavailable:
            continue
        if not info.cluster.leader:
            failing["no_leader"].append(name)
        elif len(peers) + 1 != wanted:
            failing["missing_replicas"].append(name)
        elif any(p.offline for p in peers):
            failing["fail"].append(name)
        elif any(p.active > seen * 1e9 for p in peers):
            failing["not_seen"].append(name)
        elif any(p.lag > lag for p in peers):
            failing["lagged"].append(name)
    bad = sorted({n for names in failing.values() for n in names})
    check.perf.append(Perf("replicas_ok", len(streams) - len(bad), "Streams with healthy replicas"))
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
@flag("--bucket", required=True, help="bucket to check")
@flag(
    "--values-critical",
    type=_THRESHOLD,
    default=-1,
    help="report critical at this many values; treated as a minimum if --values-warn is higher",
)
@flag("--values-warn", type=_THRESHOLD, default=-1, help="warning threshold for the number of values")
@flag("--key", help="key that must have a value")
async def check_kv(
    context: Context, bucket: str, values_critical: int, values_warn: int, key: str | None, **flags: Any
) -> Check:
    """Check how many values a bucket holds, and whether a given key has a value."""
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
    check.perf.append(Perf("values", values, "Values stored", "", warn, crit))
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
    message = await StreamReader(api, {"name": f"KV_{bucket}"}).last(f"$KV.{bucket}.{key}")
    return message is not None and parse_operation(message.headers) == PUT
