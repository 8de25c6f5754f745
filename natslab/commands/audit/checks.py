"""The checks of `nats audit analyze`.

A check function takes the archive and its thresholds and yields (WARN or FAIL, message) for each finding. Its
docstring is shown to users as the check's description.
"""

from __future__ import annotations

import datetime
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

from natslab._util.text import format_size
from natslab.clients.direct_get import parse_time
from natslab.commands.common import capture
from natslab.commands.common.capture import Capture
from natslab.commands.server.check_jetstream import consumer, judge_consumer, judge_stream, stream
from natslab.commands.server.check_result import Check as Health

WARN, FAIL = "WARN", "FAIL"
Found = Iterator[tuple[str, str]]  # (severity, message)
Look = Callable[[Capture, Mapping[str, float]], Found]


class NoData(Exception):
    """Raised by a check when the archive has no data for it; the outcome is then SKIP."""


@dataclass(frozen=True)
class Check:
    """An audit check. `limits` holds its thresholds, which the nats CLI calls its configuration."""

    code: str
    look: Look
    limits: Mapping[str, float]
    units: str = "%"

    @property
    def description(self) -> str:
        """The condition that the check verifies, taken from its function's docstring."""
        return (self.look.__doc__ or "").rstrip(".")

    @property
    def suite(self) -> str:
        """The check's group in lower case, such as `server` for SERVER_007."""
        return self.code[:-4].lower()

    def facts(self) -> dict[str, Any]:
        """Return the check's code, suite, description and thresholds in the nats CLI's JSON format."""
        limits = {
            key: {"key": key, "check": self.code, "default": value} for key, value in self.limits.items()
        }
        return {
            "code": self.code,
            "suite": self.suite,
            "name": self.description,
            "description": self.description,
            **({"configuration": limits} if limits else {}),
        }


CHECKS: list[Check] = []


def _check(code: str, *, units: str = "%", **limits: float) -> Callable[[Look], Look]:
    """Return a decorator that appends a function to CHECKS under `code`, with `limits` as its thresholds."""

    def register(look: Look) -> Look:
        CHECKS.append(Check(code, look, limits, units))
        return look

    return register


class _Cluster(NamedTuple):
    """Servers that can share streams and a meta leader; two JetStream domains may use one cluster name."""

    name: str  # the server's name if it has no cluster
    domain: str


class _Stream(NamedTuple):
    """The identity of a stream. `str()` includes its domain only if the archive has several domains."""

    cluster: _Cluster
    account: str
    name: str
    several_domains: bool

    @property
    def place(self) -> str:
        """The stream's account name, followed by its domain if the archive has several."""
        show_domain = self.several_domains and self.cluster.domain
        return f"{self.account} of domain {self.cluster.domain}" if show_domain else self.account

    def __str__(self) -> str:
        return f"{self.name} in {self.place}"


def _cluster_of(name: str, server: str, domain: str) -> _Cluster:
    """Return the identity of cluster `name` in `domain`; a standalone server counts as its own cluster."""
    return _Cluster(server if name in ("", capture.ALONE) else name, domain)


def _each(archive: Capture, endpoint: str) -> Iterator[tuple[_Cluster, str, dict[str, Any]]]:
    """Yield (cluster, server name, report) for each archived reply of an endpoint such as VARZ."""
    for reply in archive.answers(endpoint):
        server = reply.get("server") or {}
        name, domain = str(server.get("name")), str(server.get("domain") or "")
        yield _cluster_of(str(server.get("cluster") or ""), name, domain), name, reply.get("data") or {}


def _streams(archive: Capture) -> Iterator[tuple[_Stream, str, dict[str, Any]]]:
    """Yield (stream, server name, that server's stream info) for each stream replica in the archive."""
    # In an archive from the nats CLI, only the servers' own reports name the domains.
    domains = {server: cluster.domain for cluster, server, _ in _each(archive, "VARZ")}
    replicas = list(archive.each(capture.STREAM))
    tagged = {tags.get("domain", "") for tags, _ in replicas}
    several = len({*domains.values(), *tagged} if any(tagged) else set(domains.values())) > 1
    for tags, report in replicas:
        server = tags["server"]
        domain = tags.get("domain", "") if any(tagged) else domains.get(server, "")
        cluster = _cluster_of(tags.get("cluster", ""), server, domain)
        yield _Stream(cluster, tags["account"], tags["stream"], several), server, report


def _near(value: float, limit: float | None, percent: float) -> bool:
    """Return whether `value` exceeds `percent` % of `limit`; False if the limit is None, 0 or negative."""
    return bool(limit and limit > 0 and value > limit * percent / 100)


@_check("ACCOUNTS_001", connections=90, subscriptions=90)
def _accounts(archive: Capture, limits: Mapping[str, float]) -> Found:
    """Accounts stay below their limits."""
    for tags, reply in archive.each(capture.OF_ACCOUNTS["ACCOUNTZ"]):
        detail = reply.get("data") or reply
        detail = detail.get("account_detail") or detail
        allowed = ((detail.get("decoded_jwt") or {}).get("nats") or {}).get("limits") or {}
        for label, usage_key, limit_key, threshold in (
            ("connections", "client_connections", "conn", "connections"),
            ("leafnodes", "leafnode_connections", "leaf", "connections"),
            ("subscriptions", "subscriptions", "subs", "subscriptions"),
        ):
            used, maximum = int(detail.get(usage_key) or 0), int(allowed.get(limit_key) or 0)
            if _near(used, maximum, limits[threshold]):
                yield (
                    FAIL if used > maximum else WARN,
                    f"{tags['account']} on {tags['server']}: {used:,} of {maximum:,} {label}",
                )


@_check("CLUSTER_001", units="", memory=1.5)
def _memory(archive: Capture, limits: Mapping[str, float]) -> Found:
    """The servers of a cluster use about the same memory."""
    clusters: dict[_Cluster, dict[str, int]] = {}
    for cluster, server, varz in _each(archive, "VARZ"):
        clusters.setdefault(cluster, {})[server] = int(varz.get("mem") or 0)
    for cluster, used in clusters.items():
        mean = sum(used.values()) / len(used)
        for server, mem in used.items():
            if mem > mean * limits["memory"]:
                average = format_size(round(mean))
                yield (
                    WARN,
                    f"{server} uses {format_size(mem)}, the servers of {cluster.name} {average} on average",
                )


@_check("CLUSTER_002")
def _gateways(archive: Capture, _: Mapping[str, float]) -> Found:
    """The servers of a cluster have the same gateways."""
    first: dict[_Cluster, tuple[str, set[str]]] = {}
    for cluster, server, gatewayz in _each(archive, "GATEWAYZ"):
        gateways = {
            name
            for name, gateway in (gatewayz.get("outbound_gateways") or {}).items()
            if gateway.get("configured")
        }
        first_server, expected = first.setdefault(cluster, (server, gateways))
        if gateways != expected:
            yield FAIL, f"{server} has gateways to {sorted(gateways)}, {first_server} to {sorted(expected)}"


@_check("CLUSTER_003", units="", assets=1000)
def _assets(archive: Capture, limits: Mapping[str, float]) -> Found:
    """No server has too many replicated streams and consumers."""
    for _cluster, server, jsz in _each(archive, "JSZ"):
        if (assets := int(jsz.get("ha_assets") or 0)) > limits["assets"]:
            yield WARN, f"{server} has {assets:,} HA assets"


@_check("CLUSTER_004")
def _cluster_names(archive: Capture, _: Mapping[str, float]) -> Found:
    """No cluster has white space in its name."""
    for cluster in sorted({cluster.name for cluster, _server, _varz in _each(archive, "VARZ")}):
        if cluster.split() != [cluster]:
            yield FAIL, f"the cluster {cluster!r}"


@_check("JETSTREAM_001", last_seq=10)
def _lagging(archive: Capture, limits: Mapping[str, float]) -> Found:
    """No replica of a stream is far behind."""
    streams: dict[_Stream, dict[str, int]] = {}
    for key, server, info in _streams(archive):
        streams.setdefault(key, {})[server] = int(info["state"]["last_seq"])
    for key, last_seqs in streams.items():
        newest = max(last_seqs.values())
        for server, seq in last_seqs.items():
            if seq < newest * (1 - limits["last_seq"] / 100):
                yield FAIL, f"{key}: {server} has messages up to {seq:,} of {newest:,}"


@_check("JETSTREAM_002", units="", subjects=1_000_000)
def _subjects(archive: Capture, limits: Mapping[str, float]) -> Found:
    """No stream has too many subjects."""
    for key, server, info in _streams(archive):
        if (subjects := int(info["state"].get("num_subjects") or 0)) > limits["subjects"]:
            yield WARN, f"{key} on {server}: {subjects:,} subjects"


@_check("JETSTREAM_003", messages=90, bytes=90, consumers=90)
def _stream_limits(archive: Capture, limits: Mapping[str, float]) -> Found:
    """Streams stay below their limits."""
    fields = {"messages": "max_msgs", "bytes": "max_bytes", "consumers": "max_consumers"}
    for key, server, info in _streams(archive):
        for resource, limit in fields.items():
            used = int(info["state"].get("consumer_count" if resource == "consumers" else resource) or 0)
            maximum = int((info.get("config") or {}).get(limit) or 0)
            if _near(used, maximum, limits[resource]):
                yield WARN, f"{key} on {server}: {used:,} of {maximum:,} {resource}"


def _health(command: Any) -> tuple[Health, dict[str, Any]]:
    """Return an empty Health and the flags of a `nats server check` command function, all set to None."""
    flags = {p.name: None for p in getattr(command, "__click_params__", [])}
    return Health("", "", {**flags, "format": "text", "namespace": "", "outfile": None}), flags


def _told(health: Health, label: str) -> Found:
    """Yield FAIL for each critical and WARN for each warning of `health`, with `label` before the message."""
    yield from ((FAIL, f"{label}: {message}") for message in health.criticals)
    yield from ((WARN, f"{label}: {message}") for message in health.warnings)


@_check("JETSTREAM_004")
def _monitored_streams(archive: Capture, _: Mapping[str, float]) -> Found:
    """Streams are as their metadata io.nats.monitor.* wants them."""
    for key, server, info in _streams(archive):
        if _leads(info, server) and _monitored(info):
            health, flags = _health(stream)
            judge_stream(health, info, flags)
            yield from _told(health, f"{key}")


@_check("JETSTREAM_005")
def _monitored_consumers(archive: Capture, _: Mapping[str, float]) -> Found:
    """Consumers are as their metadata io.nats.monitor.* wants them."""
    for key, server, stream_info in _streams(archive):
        for info in stream_info.get("consumer_detail") or []:
            if _leads(info, server) and _monitored(info):
                health, flags = _health(consumer)
                judge_consumer(health, info, flags)
                yield from _told(health, f"{key.name} > {info['name']} in {key.place}")


def _leads(info: Mapping[str, Any], server: str) -> bool:
    """Return whether `server` leads the stream or consumer; also True if its info has no leader field."""
    return str((info.get("cluster") or {}).get("leader", server)) == server


def _monitored(info: Mapping[str, Any]) -> bool:
    """Return whether a stream or consumer has `io.nats.monitor.*` keys in its metadata."""
    return any(key.startswith("io.nats.monitor.") for key in (info.get("config") or {}).get("metadata") or {})


@_check("LEAF_001")
def _leaf_names(archive: Capture, _: Mapping[str, float]) -> Found:
    """No leafnode has white space in its name."""
    for _cluster, server, leafz in _each(archive, "LEAFZ"):
        for leaf in leafz.get("leafs") or []:
            if (name := str(leaf.get("name") or "-")).split() != [name]:
                yield WARN, f"{name!r}, which {server} knows"


@_check("META_001")
def _offline(archive: Capture, _: Mapping[str, float]) -> Found:
    """The servers of the meta group hear each other."""
    for _cluster, server, jsz in _each(archive, "JSZ"):
        for peer in (jsz.get("meta_cluster") or {}).get("replicas") or []:
            if peer.get("offline"):
                yield FAIL, f"{server} does not hear {peer.get('name')}"


@_check("META_002")
def _leader(archive: Capture, _: Mapping[str, float]) -> Found:
    """All servers follow the same meta leader."""
    leaders: dict[_Cluster, dict[str, list[str]]] = {}
    for cluster, server, jsz in _each(archive, "JSZ"):
        if meta := jsz.get("meta_cluster"):
            leaders.setdefault(cluster, {}).setdefault(str(meta.get("leader") or ""), []).append(server)
    for cluster, followers in leaders.items():
        if "" in followers:
            yield FAIL, f"{', '.join(followers[''])} of {cluster.name} know no leader"
        elif len(followers) > 1:
            yield (
                FAIL,
                "; ".join(f"{', '.join(names)} follow {leader}" for leader, names in followers.items()),
            )


@_check("SERVER_001")
def _healthy(archive: Capture, _: Mapping[str, float]) -> Found:
    """All servers are well."""
    for _cluster, server, healthz in _each(archive, "HEALTHZ"):
        if healthz.get("status") not in ("ok", None, ""):
            yield WARN, f"{server}: {healthz['status']} ({healthz.get('status_code', '?')})"


@_check("SERVER_002")
def _versions(archive: Capture, _: Mapping[str, float]) -> Found:
    """All servers have the same version."""
    versions: dict[str, list[str]] = {}
    for _cluster, server, varz in _each(archive, "VARZ"):
        versions.setdefault(str(varz.get("version")), []).append(server)
    if len(versions) > 1:
        yield from ((FAIL, f"{version}: {', '.join(names)}") for version, names in sorted(versions.items()))


@_check("SERVER_003", cpu=90)
def _cpu(archive: Capture, limits: Mapping[str, float]) -> Found:
    """No server is short of processor time."""
    for _cluster, server, varz in _each(archive, "VARZ"):
        used = float(varz.get("cpu") or 0) / max(1, int(varz.get("cores") or 1))
        if used > limits["cpu"]:
            yield FAIL, f"{server}: {used:.1f} %"


@_check("SERVER_004")
def _slow(archive: Capture, _: Mapping[str, float]) -> Found:
    """No server has slow consumers."""
    for _cluster, server, varz in _each(archive, "VARZ"):
        if slow := int(varz.get("slow_consumers") or 0):
            yield WARN, f"{server}: {slow:,}"


@_check("SERVER_005", memory=90, store=90)
def _resources(archive: Capture, limits: Mapping[str, float]) -> Found:
    """JetStream has memory and disk left."""
    for _cluster, server, jsz in _each(archive, "JSZ"):
        config = jsz.get("config") or {}
        for resource, used_key, max_key in (
            ("memory", "memory", "max_memory"),
            ("store", "storage", "max_storage"),
        ):
            if _near(jsz.get(used_key) or 0, config.get(max_key), limits[resource]):
                yield (
                    WARN,
                    f"{server}: {format_size(jsz[used_key])} of {format_size(config[max_key])} {resource}",
                )


@_check("SERVER_006")
def _domains(archive: Capture, _: Mapping[str, float]) -> Found:
    """No JetStream domain has white space in its name."""
    for _cluster, server, jsz in _each(archive, "JSZ"):
        if (domain := str((jsz.get("config") or {}).get("domain") or "-")).split() != [domain]:
            yield WARN, f"{server}: {domain!r}"


@_check("SERVER_007")
def _logins(archive: Capture, _: Mapping[str, float]) -> Found:
    """Every server asks for a login."""
    for _cluster, server, varz in _each(archive, "VARZ"):
        if not varz.get("auth_required"):
            yield WARN, server


_SECURED = ("cluster", "gateway", "leaf", "mqtt", "websocket")


@_check("SERVER_008", units="", tls_expire_critical=7, tls_expire_warning=30)
def _certificates(archive: Capture, limits: Mapping[str, float]) -> Found:
    """No certificate ends soon."""
    has_certs = False
    for _cluster, server, varz in _each(archive, "VARZ"):
        parts = {
            "server": varz,
            **{k: varz.get(k) or {} for k in ("cluster", "gateway", "leaf", "mqtt", "websocket")},
        }
        for part, settings in parts.items():
            expires = str(settings.get("tls_cert_not_after") or "0001")
            if expires.startswith("0001"):
                continue
            has_certs = True
            remaining = parse_time(expires) - parse_time(str(varz["now"]))
            if remaining < datetime.timedelta(days=limits["tls_expire_warning"]):
                critical = remaining < datetime.timedelta(days=limits["tls_expire_critical"])
                yield FAIL if critical else WARN, f"{server}, {part}: it ends on {expires[:10]}"
    if not has_certs:
        raise NoData
