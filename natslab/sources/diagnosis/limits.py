"""Invariant: every limit has headroom. One table of limits, and one rule that reads it.

A server refuses what exceeds most of these limits without a log entry or an advisory.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from typing import Literal, NamedTuple

from natslab._util.text import amount, lasting, size
from natslab._util.times import (
    unix_time,
)
from natslab.sources.diagnosis.reports import BURST, LATELY, Entry, Key, Round
from natslab.sources.diagnosis.suspicion import (
    Suspicion,
    about,
    about_account,
    about_client,
    about_server,
    most_urgent,
)
from natslab.tape.overview import Bar, Evidence, Finding

NEARLY_FULL = 0.8  # the share of a limit above which it is reported; the alerting rules use it too
RATE = 9.0  # seconds; growth over a shorter time means nothing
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
    """One limit. `used` and `allowed` are paths into the report of a resource."""

    scope: Scope
    setting: str
    used: str
    allowed: str
    refused: str  # what is refused at the limit
    #: Whether reaching the limit is part of the resource's normal operation.
    by_design: Callable[[Round, Resource, Limit], bool] = lambda now, resource, limit: False
    storage: Literal["", "file", "memory", "own"] = ""  # for limits in bytes: which messages fill it
    #: It only stops new streams or consumers, and is often sized exactly. A problem once requests fail.
    creation: bool = False


def _discards_old_or_sealed(now: Round, resource: Resource, limit: Limit) -> bool:
    return resource.entry.config.get("discard") != "new" or bool(resource.entry.config.get("sealed"))


def _fully_reserved(now: Round, resource: Resource, limit: Limit) -> bool:
    """Whether every stream has a max_bytes, so that together they cannot outgrow the limit."""
    entry = resource.entry
    # An account checks its quota before a stream discards old messages, and a server afterwards.
    headroom = _step(now, resource, limit) if resource.scope == "account" else 0
    streams = _streams_in(now, resource, limit)
    return (
        bool(streams)
        and all(stream.config.get("max_bytes", 0) > 0 for stream in streams)
        and sum(_reserved(stream, resource) for stream in streams) + headroom <= entry.get(limit.allowed)
    )


def _reserved(stream: Entry, resource: Resource) -> int:
    copies = stream.get("config.num_replicas") if resource.scope == "account" else 1
    return int(stream.get("config.max_bytes") * max(1, copies))


def _single_puller(now: Round, resource: Resource, limit: Limit) -> bool:
    return bool(resource.entry.get(limit.allowed) == 1)


_PUBLISHES, _NEW_STREAMS = "what is published", "new streams with max_bytes"
_STATS, _CONFIG = "jetstream.stats", "jetstream.config"

# max_ack_pending is not here: a healthy consumer often runs at it. `consumers` judges it by the acks.
# fmt: off
LIMITS = (
    Limit("server", "max_file_store", f"{_STATS}.storage", f"{_CONFIG}.max_storage",
          "what is published to file streams", _fully_reserved, "file"),
    Limit("server", "max_memory_store", f"{_STATS}.memory", f"{_CONFIG}.max_memory",
          "what is published to memory streams", _fully_reserved, "memory"),
    Limit("server", "max_connections", "connections", "max_connections", "new connections"),
    Limit("server", "max_ha_assets", f"{_STATS}.ha_assets", "jetstream.limits.max_ha_assets",
          "new replicated streams and consumers", creation=True),
    Limit("server", "max_file_store, by reservations", f"{_STATS}.reserved_storage", f"{_CONFIG}.max_storage",
          _NEW_STREAMS, storage="file", creation=True),
    Limit("server", "max_memory_store, by reservations", f"{_STATS}.reserved_memory", f"{_CONFIG}.max_memory",
          _NEW_STREAMS, storage="memory", creation=True),
    Limit("account", "max_file", "storage", "limits.max_storage",
          "what is published to file streams", _fully_reserved, "file"),
    Limit("account", "max_mem", "memory", "limits.max_memory",
          "what is published to memory streams", _fully_reserved, "memory"),
    Limit("account", "max_connections", "connections", "limits.max_connections", "new connections"),
    Limit("account", "max_streams", "streams", "limits.max_streams", "new streams", creation=True),
    Limit("account", "max_file, by reservations", "reserved_storage", "limits.max_storage",
          _NEW_STREAMS, storage="file", creation=True),
    Limit("account", "max_mem, by reservations", "reserved_memory", "limits.max_memory",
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
          "further pull requests", _single_puller),
    Limit("client", "max_subscriptions", "subscriptions", "server.max_subscriptions", "new subscriptions"),
    Limit("client", "the account's max_subscriptions", "subscriptions", "account.limits.max_subscriptions",
          "new subscriptions"),
)
# fmt: on


def headroom(now: Round) -> Iterator[Suspicion]:
    """Yield the most urgent limit of each resource that is at one, or close to it."""
    by_scope: dict[str, list[Limit]] = {}
    for limit in LIMITS:
        by_scope.setdefault(limit.scope, []).append(limit)
    for resource in _resources(now):
        yield from most_urgent(_judge(now, resource, limit) for limit in by_scope[resource.scope])


def _resources(now: Round) -> Iterator[Resource]:
    yield from (Resource("server", Key("", "", ""), entry) for entry in now.server_stats.values())
    for (account, domain, _), entry in now.accounts.items():
        yield Resource("account", Key(account, domain, ""), entry)
    yield from (Resource("stream", key, entry) for key, entry in now.streams.items())
    yield from (Resource("consumer", key, e) for key, e in now.consumers.items() if e.get("num_waiting"))
    for entry in now.connections.values():
        yield Resource("client", Key(entry.get("account"), now.domain, ""), entry)


def _allowed(now: Round, resource: Resource, limit: Limit) -> int:
    """The value of a limit, which the resource's account or server may hold; 0 if there is none."""
    owner, _, path = limit.allowed.partition(".")
    entry: Entry | None = resource.entry
    if owner == "account":
        entry = now.accounts.get((resource.key.account, resource.key.domain, ""))
    elif owner == "server":
        entry = now.server_stats.get(resource.entry.server)
    else:
        path = limit.allowed
    value = entry.get(path) if entry else 0
    return int(value) if 0 < value < _UNLIMITED else 0


def _judge(now: Round, resource: Resource, limit: Limit) -> Suspicion | None:
    entry, allowed = resource.entry, _allowed(now, resource, limit)
    used = entry.get(limit.used)
    if not allowed or not used or (resource.scope != "stream" and used < allowed / 2):
        return None
    if limit.by_design(now, resource, limit):
        return None
    written = size if limit.storage else amount
    unit = "kept" if resource.scope == "stream" and not limit.creation else "used"
    bars = [Bar([(used, "used"), (max(0, allowed - used), "free")])]
    evidence = Evidence(f"{written(used)} of {written(allowed)}", unit, limit.setting, bars)
    free = allowed - used

    def finding(rule: str, sentence: str, level: Literal["trouble", "note"] = "trouble") -> Finding:
        result = _about(now, resource, rule, sentence, evidence)
        result.level, result.advice = level, f"Raise {limit.setting.partition(',')[0]}, or use less of it."
        if limit.used == "connections" and (busiest := _most_connections(now, resource)):
            result.advice = f"{result.advice} {busiest}"
        return result

    if limit.creation:
        sentence = f"Is at {limit.setting}, so {limit.refused} are refused."
        level: Literal["trouble", "note"] = "trouble" if _requests_fail(now, resource) else "note"
        return Suspicion(finding("at limit", sentence, level)) if free <= 0 else None
    if free < _step(now, resource, limit):
        if resource.scope == "stream" and _is_drained(now, resource):
            return Suspicion(finding("full", "Is full, and accepts only as much as is consumed.", "note"))
        if resource.scope == "stream":
            return Suspicion(finding("full", f"Is full, and refuses {limit.refused}."))
        return Suspicion(
            finding("full", f"Is at {limit.setting}, and {limit.refused} {_are(limit)} refused.")
        )
    nearly = used > NEARLY_FULL * allowed
    rate = entry.delta(limit.used) / entry.span if entry.span >= RATE else 0
    # Acks and expiry free space again, so there only the last fifth is a warning.
    only_grows = entry.get("config.retention") == "limits" and not entry.get("config.max_age")
    if rate > 0 and free / rate < SOON and (nearly or only_grows) and not _is_drained(now, resource):
        evidence.more = f"{limit.setting} in about {lasting(free / rate)}"
        sentence = f"Full within the hour. Then it refuses {limit.refused}."
        return Suspicion(finding("filling", sentence), 0.0 if nearly else BURST)
    if nearly and resource.scope != "consumer":
        sentence = f"Is close to {limit.setting}, at which {limit.refused} {_are(limit)} refused."
        return Suspicion(finding("nearly full", sentence, "note"))
    return None


def _most_connections(now: Round, resource: Resource) -> str:
    """A sentence that names the client with the most connections to a server or in an account, or ""."""
    names = Counter(
        entry.client_name or entry.get("ip")
        for entry in now.connections.values()
        if entry.server == resource.entry.server or resource.scope == "account"
        if resource.key.account in ("", entry.get("account"))
    )
    return "".join(
        f"{name} has {amount(count)} of them." for name, count in names.most_common(1) if count > 1
    )


def _are(limit: Limit) -> str:
    return "is" if limit.refused.startswith("what") else "are"


def _about(now: Round, resource: Resource, rule: str, sentence: str, evidence: Evidence) -> Finding:
    if resource.scope == "server":
        return about_server(resource.entry.server, rule, sentence, evidence)
    if resource.scope == "account":
        return about_account(now, resource.key.account, rule, sentence, evidence, resource.entry.get("tier"))
    if resource.scope == "client":
        return about_client(now, resource.entry, rule, sentence, evidence)
    return about(now, resource.key, resource.entry, rule, sentence, evidence)


def _streams_in(now: Round, resource: Resource, limit: Limit) -> list[Entry]:
    """The streams whose messages count towards a limit in bytes."""
    if limit.storage == "own":
        return [resource.entry]
    streams = [
        (key, entry) for key, entry in now.streams.items() if entry.get("config.storage") == limit.storage
    ]
    if resource.scope == "server":
        return [entry for _, entry in streams if resource.entry.server in entry.members]
    tier = resource.entry.get("tier")
    return [
        entry
        for key, entry in streams
        if key[:2] == resource.key[:2] and (not tier or tier == f"R{entry.get('config.num_replicas')}")
    ]


def _step(now: Round, resource: Resource, limit: Limit) -> float:
    """How much of a limit one more message, connection or subscription takes."""
    if not limit.storage:
        return 1
    sizes = [
        stream.get("state.bytes")
        / max(1, stream.get("state.messages"))
        * (max(1, stream.get("config.num_replicas")) if resource.scope == "account" else 1)
        for stream in _streams_in(now, resource, limit)
    ]
    return float(max([1, *sizes]))


def _is_drained(now: Round, resource: Resource) -> bool:
    """Whether acks keep making room in a bounded queue: its limit is then backpressure."""
    if resource.entry.get("config.retention") not in ("workqueue", "interest"):
        return False
    consumers = [entry for _, entry in now.consumers_of(resource.key) if entry.get("num_pending")]
    return bool(consumers) and all(
        entry.get("ack_floor.last_active") and entry.age("ack_floor.last_active") < LATELY
        for entry in consumers
    )


def _requests_fail(now: Round, resource: Resource) -> bool:
    """Whether JetStream API requests of the resource's account, or to its server, have just failed."""
    if resource.scope == "server":
        return resource.entry.delta(f"{_STATS}.api.errors") > 1
    account = now.accounts.get((resource.key.account, resource.key.domain, ""))
    return account is not None and account.delta("api.errors") > 1


_LISTENERS = {
    "": "clients",
    "cluster.": "routes",
    "gateway.": "gateways",
    "leaf.": "leafnodes",
    "mqtt.": "MQTT clients",
    "websocket.": "WebSocket clients",
}


def expiry(now: Round) -> Iterator[Suspicion]:
    """Yield TLS certificates and account JWTs that have expired, or will within a week."""
    for entry in now.server_stats.values():
        ends = [
            (unix_time(entry.get(f"{path}tls_cert_not_after")), peers) for path, peers in _LISTENERS.items()
        ]
        if any(end for end, _ in ends):
            end, peers = min(pair for pair in ends if pair[0])
            finding = about_server(entry.server, "expiry", "", Evidence("", ""))
            finding.advice = "Renew the certificate, and reload the server."
            yield from _expiring(finding, f"Its TLS certificate for {peers}", end - now.at)
    for (account, _, _), entry in now.accounts.items():
        if end := entry.get("expires"):
            finding = about_account(now, account, "expiry", "", Evidence("", ""))
            finding.advice = "Issue the account's JWT with a later expiry, and push it."
            yield from _expiring(finding, "Its JWT", end - now.at)


def _expiring(finding: Finding, subject: str, seconds_left: float) -> Iterator[Suspicion]:
    if seconds_left >= EXPIRY_NOTICE:
        return
    finding.evidence = Evidence(lasting(abs(seconds_left), hours=True), "left" if seconds_left > 0 else "ago")
    if seconds_left > 0:  # short lifetimes with automatic renewal are common
        finding.level, finding.sentence = "note", f"{subject} expires within a week."
    else:
        finding.sentence = f"{subject} has expired: new connections fail."
    yield Suspicion(finding)
