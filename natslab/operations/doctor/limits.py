"""Invariant: every limit has headroom. One table of limits, and one rule that reads it.

A server refuses what exceeds most of these limits without a log entry or an advisory.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from typing import Literal, NamedTuple

from natslab._util.text import format_elapsed, format_int, format_size
from natslab._util.times import unix_time
from natslab.operations.doctor.findings import (
    Candidate,
    account_finding,
    account_line,
    asset_finding,
    client_finding,
    most_urgent,
    server_finding,
)
from natslab.operations.doctor.reports import BURST, MIN_SPAN, Entry, Key, PollResult
from natslab.tape.overview import Bar, Evidence, Finding

NEARLY_FULL = 0.8  # the share of a limit above which it is reported; the alerting rules use it too
MIN_RATE_SPAN = 9.0  # seconds; growth over a shorter time means nothing
SOON = 3600.0
EXPIRY_NOTICE = 7 * 86400.0
_UNLIMITED = 1 << 62  # JSZ reports -1 as an unsigned number

Scope = Literal["server", "account", "stream", "consumer", "client"]


class Resource(NamedTuple):
    """A server, account, stream, consumer or connection. `key` holds as much of its name as applies."""

    scope: Scope
    key: Key
    entry: Entry


class Limit(NamedTuple):
    """One limit. `used` and `allowed` are dotted paths into the report of a resource."""

    scope: Scope
    setting: str
    used: str
    allowed: str
    refused: str  # what is refused at the limit
    #: Whether reaching the limit is part of the resource's normal operation.
    by_design: Callable[[PollResult, Resource, Limit], bool] = lambda poll, resource, limit: False
    storage: Literal["", "file", "memory", "own"] = ""  # for byte limits: which messages count
    #: The limit only blocks new streams or consumers, and is often sized exactly. It is a problem only once
    #: requests fail.
    creation: bool = False


def _discards_old_or_sealed(poll: PollResult, resource: Resource, limit: Limit) -> bool:
    """Return whether a stream discards old messages or is sealed, so that being full is normal."""
    return resource.entry.config.get("discard") != "new" or bool(resource.entry.config.get("sealed"))


def _is_fully_reserved(poll: PollResult, resource: Resource, limit: Limit) -> bool:
    """Return whether every stream has a max_bytes, and together they cannot outgrow the limit.

    Only streams that count towards the limit are considered; False if there are none.
    """
    entry = resource.entry
    # An account checks its quota before a stream discards old messages, and a server afterwards.
    headroom = _unit_cost(poll, resource, limit) if resource.scope == "account" else 0
    streams = _streams_in(poll, resource, limit)
    return (
        bool(streams)
        and all(stream.config.get("max_bytes", 0) > 0 for stream in streams)
        and sum(_reserved_bytes(stream, resource) for stream in streams) + headroom
        <= entry.get(limit.allowed)
    )


def _reserved_bytes(stream: Entry, resource: Resource) -> int:
    """Return the bytes a stream reserves: its max_bytes, times its replicas if `resource` is an account."""
    replicas = stream.get("config.num_replicas") if resource.scope == "account" else 1
    return int(stream.get("config.max_bytes") * max(1, replicas))


def _allows_single_pull(poll: PollResult, resource: Resource, limit: Limit) -> bool:
    """Return whether the consumer's max_waiting is 1, so that being at the limit is normal."""
    return bool(resource.entry.get(limit.allowed) == 1)


_PUBLISHES, _NEW_STREAMS = "new messages", "new streams with max_bytes"
#: VARZ does not show whether these were configured.
_DEFAULTS = {
    "max_file_store": "If it is not set, the server derives it from the free disk space at each start.",
    "max_memory_store": "If it is not set, the server derives it from the total memory at each start.",
}
_STATS, _CONFIG = "jetstream.stats", "jetstream.config"

# max_ack_pending is not here: a healthy consumer often runs at it. `consumers.check_acks` covers it.
# fmt: off
LIMITS = (
    Limit("server", "max_file_store", f"{_STATS}.storage", f"{_CONFIG}.max_storage",
          "new messages for file streams", _is_fully_reserved, "file"),
    Limit("server", "max_memory_store", f"{_STATS}.memory", f"{_CONFIG}.max_memory",
          "new messages for memory streams", _is_fully_reserved, "memory"),
    Limit("server", "max_connections", "connections", "max_connections", "new connections"),
    Limit("server", "max_ha_assets", f"{_STATS}.ha_assets", "jetstream.limits.max_ha_assets",
          "new replicated streams and consumers", creation=True),
    Limit("server", ("max_file_store, "
"including reservations"), f"{_STATS}.reserved_storage", f"{_CONFIG}.max_storage",
          _NEW_STREAMS, storage="file", creation=True),
    Limit("server", ("max_memory_store, "
"including reservations"), f"{_STATS}.reserved_memory", f"{_CONFIG}.max_memory",
          _NEW_STREAMS, storage="memory", creation=True),
    Limit("account", "max_file", "storage", "limits.max_storage",
          "new messages for file streams", _is_fully_reserved, "file"),
    Limit("account", "max_mem", "memory", "limits.max_memory",
          "new messages for memory streams", _is_fully_reserved, "memory"),
    Limit("account", "max_connections", "connections", "limits.max_connections", "new connections"),
    Limit("account", "max_streams", "streams", "limits.max_streams", "new streams", creation=True),
    Limit("account", "max_file, including reservations", "reserved_storage", "limits.max_storage",
          _NEW_STREAMS, storage="file", creation=True),
    Limit("account", "max_mem, including reservations", "reserved_memory", "limits.max_memory",
          _NEW_STREAMS, storage="memory", creation=True),
    Limit("stream", "max_bytes", "state.bytes", "config.max_bytes",
          _PUBLISHES, _discards_old_or_sealed, "own"),
    Limit("stream", "max_msgs", "state.messages", "config.max_msgs", _PUBLISHES, _discards_old_or_sealed),
    Limit("stream", "max_consumers", "state.consumer_count", "config.max_consumers",
          "new consumers", creation=True),
    # The server applies an account's max_consumers to each stream, not to their sum.
    Limit("stream", "the account's max_consumers", "state.consumer_count", "account.limits.max_consumers",
          "new consumers", creation=True),
    Limit("consumer", "max_waiting", "num_waiting", "config.max_waiting",
          "further pull requests", _allows_single_pull),
    Limit("client", "max_subscriptions", "subscriptions", "server.max_subscriptions", "new subscriptions"),
    Limit("client", "the account's max_subscriptions", "subscriptions", "account.limits.max_subscriptions",
          "new subscriptions"),
)
# fmt: on


def check_headroom(poll: PollResult) -> Iterator[Candidate]:
    """Yield findings for each resource that is at or near a limit, up to its first certain problem."""
    by_scope: dict[str, list[Limit]] = {}
    for limit in LIMITS:
        by_scope.setdefault(limit.scope, []).append(limit)
    for resource in _iter_resources(poll):
        yield from most_urgent(_check_limit(poll, resource, limit) for limit in by_scope[resource.scope])


def _iter_resources(poll: PollResult) -> Iterator[Resource]:
    """Yield every server, account, stream, consumer with waiting pulls, and connection in the poll."""
    yield from (Resource("server", Key("", "", ""), entry) for entry in poll.server_stats.values())
    for (account, domain, _), entry in poll.accounts.items():
        yield Resource("account", Key(account, domain, ""), entry)
    yield from (Resource("stream", key, entry) for key, entry in poll.streams.items())
    yield from (Resource("consumer", key, e) for key, e in poll.consumers.items() if e.get("num_waiting"))
    for entry in poll.connections.values():
        yield Resource("client", Key(entry.get("account"), poll.domain, ""), entry)


def _limit_value(poll: PollResult, resource: Resource, limit: Limit) -> int:
    """Return a limit's value from the resource, its account or its server; 0 if unlimited or unknown."""
    owner, _, path = limit.allowed.partition(".")
    entry: Entry | None = resource.entry
    if owner == "account":
        entry = poll.accounts.get((resource.key.account, resource.key.domain, ""))
    elif owner == "server":
        entry = poll.server_stats.get(resource.entry.server)
    else:
        path = limit.allowed
    value = entry.get(path) if entry else 0
    return int(value) if 0 < value < _UNLIMITED else 0


def _check_limit(poll: PollResult, resource: Resource, limit: Limit) -> Candidate | None:
    """Return a candidate finding if the resource is at, near or heading for the limit, else None.

    Also None if reaching it is by design. A `creation` limit is reported only once it is reached.
    """
    entry, allowed = resource.entry, _limit_value(poll, resource, limit)
    used = entry.get(limit.used)
    if not allowed or not used or (resource.scope != "stream" and used < allowed / 2):
        return None
    if limit.by_design(poll, resource, limit):
        return None
    fmt = format_size if limit.storage else format_int
    unit = "stored" if resource.scope == "stream" and not limit.creation else "used"
    bars = [Bar([(used, "used"), (max(0, allowed - used), "free")])]
    evidence = Evidence(f"{fmt(used)} of {fmt(allowed)}", unit, limit.setting, bars)
    free = allowed - used

    def make_finding(rule: str, sentence: str, level: Literal["trouble", "note"] = "trouble") -> Finding:
        """Return a finding about this resource and limit, with advice to raise the limit."""
        result = _resource_finding(poll, resource, rule, sentence, evidence)
        setting = limit.setting.partition(",")[0]
        result.level = level
        result.advice = f"Raise {setting}, or reduce usage. {_DEFAULTS.get(setting, '')}".rstrip()
        if limit.used == "connections" and (busiest := _describe_top_client(poll, resource)):
            result.advice = f"{result.advice} {busiest}"
        return result

    if limit.creation:
        sentence = f"It has reached {limit.setting}, so {limit.refused} are rejected."
        level: Literal["trouble", "note"] = "trouble" if _requests_fail(poll, resource) else "note"
        return Candidate(make_finding("at limit", sentence, level)) if free <= 0 else None
    if free < _unit_cost(poll, resource, limit):
        if resource.scope == "stream" and _is_drained(poll, resource):
            return Candidate(
                make_finding(
                    "full", "It is full and accepts new messages only as fast as they are consumed.", "note"
                )
            )
        if resource.scope == "stream" and _is_replacing(entry):
            sentence = "It is full and accepts only messages that replace an older one on the same subject."
            return Candidate(make_finding("full", sentence, "note"))
        if resource.scope == "stream":
            return Candidate(make_finding("full", f"It is full and rejects {limit.refused}."))
        return Candidate(
            make_finding("full", f"It has reached {limit.setting}, so {limit.refused} are rejected.")
        )
    nearly = used > NEARLY_FULL * allowed
    rate = entry.delta(limit.used) / entry.span if entry.span >= MIN_RATE_SPAN else 0
    # Acks and expiry free space again, so there only the last fifth is a warning.
    only_grows = entry.get("config.retention") == "limits" and not entry.get("config.max_age")
    if rate > 0 and free / rate < SOON and (nearly or only_grows) and not _is_drained(poll, resource):
        evidence.more = f"{limit.setting} in about {format_elapsed(free / rate)}"
        sentence = f"It will be full within an hour and will then reject {limit.refused}."
        return Candidate(make_finding("filling", sentence), 0.0 if nearly else BURST)
    if nearly and resource.scope != "consumer":
        sentence = f"It is close to {limit.setting}, at which point {limit.refused} are rejected."
        return Candidate(make_finding("nearly full", sentence, "note"))
    return None


def _describe_top_client(poll: PollResult, resource: Resource) -> str:
    """Return "NAME has N of them." for the client with most connections there; "" if none has several."""
    names = Counter(
        entry.client_name or entry.get("ip")
        for entry in poll.connections.values()
        if entry.server == resource.entry.server or resource.scope == "account"
        if resource.key.account in ("", entry.get("account"))
    )
    return "".join(
        f"{name} has {format_int(count)} of the connections."
        for name, count in names.most_common(1)
        if count > 1
    )


def _resource_finding(
    poll: PollResult, resource: Resource, rule: str, sentence: str, evidence: Evidence
) -> Finding:
    """Return a finding about a resource, built by the constructor for its scope."""
    if resource.scope == "server":
        return server_finding(poll, resource.entry.server, rule, sentence, evidence)
    if resource.scope == "account":
        return account_finding(
            poll, resource.key.account, rule, sentence, evidence, resource.entry.get("tier")
        )
    if resource.scope == "client":
        return client_finding(poll, resource.entry, rule, sentence, evidence)
    return asset_finding(poll, resource.key, resource.entry, rule, sentence, evidence)


def _streams_in(poll: PollResult, resource: Resource, limit: Limit) -> list[Entry]:
    """Return the streams whose messages count towards a resource's byte limit."""
    if limit.storage == "own":
        return [resource.entry]
    streams = [
        (key, entry) for key, entry in poll.streams.items() if entry.get("config.storage") == limit.storage
    ]
    if resource.scope == "server":
        return [entry for _, entry in streams if resource.entry.server in entry.members]
    tier = resource.entry.get("tier")
    return [
        entry
        for key, entry in streams
        if key[:2] == resource.key[:2] and (not tier or tier == f"R{entry.get('config.num_replicas')}")
    ]


def _unit_cost(poll: PollResult, resource: Resource, limit: Limit) -> float:
    """Return how much of a limit one more item takes: 1, or the largest average message size in bytes."""
    if not limit.storage:
        return 1
    sizes = [
        stream.get("state.bytes")
        / max(1, stream.get("state.messages"))
        * (max(1, stream.get("config.num_replicas")) if resource.scope == "account" else 1)
        for stream in _streams_in(poll, resource, limit)
    ]
    return float(max([1, *sizes]))


def _is_drained(poll: PollResult, resource: Resource) -> bool:
    """Return whether acks keep freeing space in a work queue or interest stream (normal backpressure).

    Every consumer with a backlog must have acked within MIN_SPAN; False if none has a backlog.
    """
    if resource.entry.get("config.retention") not in ("workqueue", "interest"):
        return False
    consumers = [entry for _, entry in poll.consumers_of(resource.key) if entry.get("num_pending")]
    return bool(consumers) and all(
        entry.get("ack_floor.last_active") and entry.age("ack_floor.last_active") < MIN_SPAN
        for entry in consumers
    )


def _is_replacing(stream: Entry) -> bool:
    """Return whether a full stream keeps storing messages, each in place of the oldest on its subject."""
    if stream.get("config.max_msgs_per_subject") <= 0 or stream.get("config.discard_new_per_subject"):
        return False
    if stream.before:
        return stream.delta("state.last_seq") > max(0, stream.delta("state.messages"))
    return bool(
        stream.get("state.last_seq") > stream.get("state.messages") and stream.age("state.last_ts") < MIN_SPAN
    )


def _requests_fail(poll: PollResult, resource: Resource) -> bool:
    """Return whether JetStream API requests of the resource's account, or to its server, just failed.

    It takes at least two new errors since the earlier report.
    """
    if resource.scope == "server":
        return resource.entry.delta(f"{_STATS}.api.errors") > 1
    account = poll.accounts.get((resource.key.account, resource.key.domain, ""))
    return account is not None and account.delta("api.errors") > 1


_LISTENERS = {
    "": "clients",
    "cluster.": "routes",
    "gateway.": "gateways",
    "leaf.": "leafnodes",
    "mqtt.": "MQTT clients",
    "websocket.": "WebSocket clients",
}


def check_expiry(poll: PollResult) -> Iterator[Candidate]:
    """Yield findings for TLS certificates and account JWTs that have expired, or will within a week.

    Only each server's earliest certificate is reported, and it is a note until it has expired.
    """
    for entry in poll.server_stats.values():
        ends = [
            (unix_time(entry.get(f"{path}tls_cert_not_after")), peers) for path, peers in _LISTENERS.items()
        ]
        if any(end for end, _ in ends):
            end, peers = min(pair for pair in ends if pair[0])
            finding = server_finding(poll, entry.server, "expiry", "", Evidence("", ""))
            finding.advice = "Renew the certificate and reload the server."
            yield from _check_expiring(finding, f"Its TLS certificate for {peers}", end - poll.at)
    for (account, _, _), entry in poll.accounts.items():
        if end := entry.get("expires"):
            finding = account_finding(poll, account, "expiry", "", Evidence("", ""))
            finding.line = account_line("accounts", account)  # its own users may be locked out
            finding.advice = "Reissue the account JWT with a later expiry, then push it."
            yield from _check_expiring(finding, "Its JWT", end - poll.at)


def _check_expiring(finding: Finding, subject: str, seconds_left: float) -> Iterator[Candidate]:
    """Yield `finding` as a Candidate if `subject` has expired or does within a week; else yield nothing.

    Sets its evidence and sentence first, and makes it a note if `seconds_left` is positive.
    """
    if seconds_left >= EXPIRY_NOTICE:
        return
    finding.evidence = Evidence(
        format_elapsed(abs(seconds_left), hours=True), "left" if seconds_left > 0 else "ago"
    )
    if seconds_left > 0:  # short lifetimes with automatic renewal are common
        finding.level, finding.sentence = "note", f"{subject} expires within a week."
    else:
        finding.sentence = f"{subject} has expired, so new connections fail."
    yield Candidate(finding)
