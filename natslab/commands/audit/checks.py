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
from natslab.clients.reports import (
    Connections,
    ConsumerInfo,
    Healthz,
    Jsz,
    R,
    StreamInfo,
    Varz,
    decode,
)
from natslab.commands.common import capture
from natslab.commands.common.capture import AuditArchive
from natslab.commands.server.check_jetstream import evaluate_consumer, evaluate_stream
from natslab.commands.server.check_result import Check as Health
from natslab.commands.server.polling import ServerReply
from natslab.operations.doctor.thresholds import PREFIX

WARN, FAIL = "WARN", "FAIL"
Findings = Iterator[tuple[str, str]]  # (severity, message)
CheckFunction = Callable[[AuditArchive, Mapping[str, float]], Findings]


class NoData(Exception):
    """Raised by a check when the archive has no data for it; the outcome is then SKIP."""


@dataclass(frozen=True)
class Check:
    """An audit check. `limits` holds its thresholds, which the nats CLI calls its configuration."""

    code: str
    run: CheckFunction
    limits: Mapping[str, float]
    units: str = "%"

    @property
    def description(self) -> str:
        """The condition that the check verifies, taken from its function's docstring."""
        return (self.run.__doc__ or "").rstrip(".")

    @property
    def suite(self) -> str:
        """The check's group in lower case, such as `server` for SERVER_007."""
        return self.code[:-4].lower()

    def to_json(self) -> dict[str, Any]:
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


def _register(code: str, *, units: str = "%", **limits: float) -> Callable[[CheckFunction], CheckFunction]:
    """Return a decorator that appends a function to CHECKS under `code`, with `limits` as its thresholds."""

    def register(look: CheckFunction) -> CheckFunction:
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
    def location(self) -> str:
        """The stream's account name, followed by its domain if the archive has several."""
        show_domain = self.several_domains and self.cluster.domain
        return f"{self.account} of domain {self.cluster.domain}" if show_domain else self.account

    def __str__(self) -> str:
        return f"{self.name} in {self.location}"


def _make_cluster(name: str, server: str, domain: str) -> _Cluster:
    """Return the identity of cluster `name` in `domain`; a standalone server counts as its own cluster."""
    return _Cluster(server if name in ("", capture.UNCLUSTERED) else name, domain)


def _reports(archive: AuditArchive, endpoint: str, kind: type[R]) -> Iterator[tuple[_Cluster, str, R]]:
    """Yield (cluster, server name, report) for each archived reply of an endpoint such as VARZ."""
    for server in (ServerReply(reply, 0.0) for reply in archive.replies(endpoint)):
        domain = str(server.server.get("domain") or "")
        yield _make_cluster(server.cluster, server.name, domain), server.name, server.read(kind)


def _stream_replicas(archive: AuditArchive) -> Iterator[tuple[_Stream, str, StreamInfo]]:
    """Yield (stream, server name, that server's stream info) for each stream replica in the archive."""
    # In an archive from the nats CLI, only the servers' own reports name the domains.
    domains = {server: cluster.domain for cluster, server, _ in _reports(archive, "VARZ", Varz)}
    replicas = list(archive.iter_artifacts(capture.STREAM_ARTIFACT))
    tagged = {tags.get("domain", "") for tags, _ in replicas}
    several = len({*domains.values(), *tagged} if any(tagged) else set(domains.values())) > 1
    for tags, report in replicas:
        server = tags["server"]
        domain = tags.get("domain", "") if any(tagged) else domains.get(server, "")
        cluster = _make_cluster(tags.get("cluster", ""), server, domain)
        yield _Stream(cluster, tags["account"], tags["stream"], several), server, decode(StreamInfo, report)


def _is_near_limit(value: float, limit: float, percent: float) -> bool:
    """Return whether `value` exceeds `percent` % of `limit`; False if the limit is 0 or negative."""
    return limit > 0 and value > limit * percent / 100


@_register("ACCOUNTS_001", connections=90, subscriptions=90)
def _check_account_limits(archive: AuditArchive, limits: Mapping[str, float]) -> Findings:
    """Accounts stay below their limits."""
    for tags, reply in archive.iter_artifacts(capture.ACCOUNT_ARTIFACTS["ACCOUNTZ"]):
        detail = reply.get("data") or reply
        detail = detail.get("account_detail") or detail
        allowed = ((detail.get("decoded_jwt") or {}).get("nats") or {}).get("limits") or {}
        for label, usage_key, limit_key, threshold in (
            ("connections", "client_connections", "conn", "connections"),
            ("leafnodes", "leafnode_connections", "leaf", "connections"),
            ("subscriptions", "subscriptions", "subs", "subscriptions"),
        ):
            used, maximum = int(detail.get(usage_key) or 0), int(allowed.get(limit_key) or 0)
            if _is_near_limit(used, maximum, limits[threshold]):
                yield (
                    FAIL if used > maximum else WARN,
                    f"{tags['account']} on {tags['server']}: {used:,} of {maximum:,} {label}",
                )


@_register("CLUSTER_001", units="", memory=1.5)
def _check_memory_balance(archive: AuditArchive, limits: Mapping[str, float]) -> Findings:
    """Memory usage is similar across the servers in a cluster."""
    clusters: dict[_Cluster, dict[str, int]] = {}
    for cluster, server, varz in _reports(archive, "VARZ", Varz):
        clusters.setdefault(cluster, {})[server] = varz.mem
    for cluster, used in clusters.items():
        mean = sum(used.values()) / len(used)
        for server, mem in used.items():
            if mem > mean * limits["memory"]:
                average = format_size(round(mean))
                yield (
                    WARN,
                    f"{server} uses {format_size(mem)}, while the average in {cluster.name} is {average}",
                )


@_register("CLUSTER_002")
def _check_gateways(archive: AuditArchive, _: Mapping[str, float]) -> Findings:
    """All servers in a cluster have the same gateways."""
    first: dict[_Cluster, tuple[str, set[str]]] = {}
    for cluster, server, gatewayz in _reports(archive, "GATEWAYZ", Connections):
        gateways = {name for name, gateway in gatewayz.outbound_gateways.items() if gateway.configured}
        first_server, expected = first.setdefault(cluster, (server, gateways))
        if gateways != expected:
            yield (
                FAIL,
                f"{server} has gateways to {sorted(gateways)}, but {first_server} has gateways to "
                f"{sorted(expected)}",
            )


@_register("CLUSTER_003", units="", assets=1000)
def _check_ha_assets(archive: AuditArchive, limits: Mapping[str, float]) -> Findings:
    """No server has too many replicated streams and consumers."""
    for _cluster, server, jsz in _reports(archive, "JSZ", Jsz):
        if jsz.ha_assets > limits["assets"]:
            yield WARN, f"{server} has {jsz.ha_assets:,} HA assets"


@_register("CLUSTER_004")
def _check_cluster_names(archive: AuditArchive, _: Mapping[str, float]) -> Findings:
    """No cluster name contains whitespace."""
    for cluster in sorted({cluster.name for cluster, _server, _varz in _reports(archive, "VARZ", Varz)}):
        if cluster.split() != [cluster]:
            yield FAIL, f"the cluster {cluster!r}"


@_register("JETSTREAM_001", last_seq=10)
def _check_replica_lag(archive: AuditArchive, limits: Mapping[str, float]) -> Findings:
    """No stream replica lags far behind the others."""
    streams: dict[_Stream, dict[str, int]] = {}
    for key, server, info in _stream_replicas(archive):
        streams.setdefault(key, {})[server] = info.state.last_seq
    for key, last_seqs in streams.items():
        newest = max(last_seqs.values())
        for server, seq in last_seqs.items():
            if seq < newest * (1 - limits["last_seq"] / 100):
                yield FAIL, f"{key}: {server} is at sequence {seq:,} of {newest:,}"


@_register("JETSTREAM_002", units="", subjects=1_000_000)
def _check_subject_count(archive: AuditArchive, limits: Mapping[str, float]) -> Findings:
    """No stream has too many subjects."""
    for key, server, info in _stream_replicas(archive):
        if (subjects := info.state.num_subjects) > limits["subjects"]:
            yield WARN, f"{key} on {server}: {subjects:,} subjects"


@_register("JETSTREAM_003", messages=90, bytes=90, consumers=90)
def _check_stream_limits(archive: AuditArchive, limits: Mapping[str, float]) -> Findings:
    """Streams stay below their limits."""
    for key, server, info in _stream_replicas(archive):
        for resource, used, maximum in (
            ("messages", info.state.messages, info.config.max_msgs),
            ("bytes", info.state.bytes, info.config.max_bytes),
            ("consumers", info.state.consumer_count, info.config.max_consumers),
        ):
            if _is_near_limit(used, maximum, limits[resource]):
                yield WARN, f"{key} on {server}: {used:,} of {maximum:,} {resource}"


def _check_thresholds(info: StreamInfo | ConsumerInfo, server: str, label: str) -> Findings:
    """Yield the problems that `nats server check` finds in a stream or consumer with thresholds.

    A follower's report counts only if it knows no leader, which is a problem too.
    """
    is_monitored = any(key.startswith(PREFIX) for key in info.config.metadata)
    if is_monitored and (info.is_led_by(server) or not info.cluster.leader):
        health = Health("", "", {"format": "text", "namespace": "", "outfile": None})
        if isinstance(info, StreamInfo):
            evaluate_stream(health, info, {})
        else:
            evaluate_consumer(health, info, {})
        yield from ((FAIL, f"{label}: {message}") for message in health.criticals)
        yield from ((WARN, f"{label}: {message}") for message in health.warnings)


@_register("JETSTREAM_004")
def _check_monitored_streams(archive: AuditArchive, _: Mapping[str, float]) -> Findings:
    """Streams meet the thresholds in their io.nats.monitor.* metadata."""
    for key, server, info in _stream_replicas(archive):
        yield from _check_thresholds(info, server, str(key))


@_register("JETSTREAM_005")
def _check_monitored_consumers(archive: AuditArchive, _: Mapping[str, float]) -> Findings:
    """Consumers meet the thresholds in their io.nats.monitor.* metadata."""
    for key, server, stream in _stream_replicas(archive):
        for info in stream.consumer_detail:
            yield from _check_thresholds(info, server, f"{key.name} > {info.name} in {key.location}")


@_register("LEAF_001")
def _check_leaf_names(archive: AuditArchive, _: Mapping[str, float]) -> Findings:
    """No leafnode name contains whitespace."""
    for _cluster, server, leafz in _reports(archive, "LEAFZ", Connections):
        for leaf in leafz.leafs:
            if (name := leaf.name or "-").split() != [name]:
                yield WARN, f"{name!r}, connected to {server}"


@_register("META_001")
def _check_meta_peers(archive: AuditArchive, _: Mapping[str, float]) -> Findings:
    """All servers in the meta group are online."""
    for _cluster, server, jsz in _reports(archive, "JSZ", Jsz):
        for peer in jsz.meta_cluster.replicas:
            if peer.offline:
                yield FAIL, f"{server} reports {peer.name} as offline"


@_register("META_002")
def _check_meta_leader(archive: AuditArchive, _: Mapping[str, float]) -> Findings:
    """All servers agree on the meta leader."""
    leaders: dict[_Cluster, dict[str, list[str]]] = {}
    for cluster, server, jsz in _reports(archive, "JSZ", Jsz):
        if jsz.raw.get("meta_cluster"):
            leaders.setdefault(cluster, {}).setdefault(jsz.meta_cluster.leader, []).append(server)
    for cluster, followers in leaders.items():
        if "" in followers:
            yield FAIL, f"{cluster.name}: no meta leader is known to {', '.join(followers[''])}"
        elif len(followers) > 1:
            yield (
                FAIL,
                "; ".join(f"{', '.join(names)} follow {leader}" for leader, names in followers.items()),
            )


@_register("SERVER_001")
def _check_server_health(archive: AuditArchive, _: Mapping[str, float]) -> Findings:
    """All servers are healthy."""
    for _cluster, server, healthz in _reports(archive, "HEALTHZ", Healthz):
        if healthz.status not in ("ok", ""):
            yield WARN, f"{server}: {healthz.status} ({healthz.status_code or '?'})"


@_register("SERVER_002")
def _check_versions(archive: AuditArchive, _: Mapping[str, float]) -> Findings:
    """All servers run the same version."""
    versions: dict[str, list[str]] = {}
    for _cluster, server, varz in _reports(archive, "VARZ", Varz):
        versions.setdefault(varz.version, []).append(server)
    if len(versions) > 1:
        yield from ((FAIL, f"{version}: {', '.join(names)}") for version, names in sorted(versions.items()))


@_register("SERVER_003", cpu=90)
def _check_cpu(archive: AuditArchive, limits: Mapping[str, float]) -> Findings:
    """CPU usage is below the limit on every server."""
    for _cluster, server, varz in _reports(archive, "VARZ", Varz):
        used = varz.cpu / max(1, varz.cores)
        if used > limits["cpu"]:
            yield FAIL, f"{server}: {used:.1f} %"


@_register("SERVER_004")
def _check_slow_consumers(archive: AuditArchive, _: Mapping[str, float]) -> Findings:
    """No server has slow consumers."""
    for _cluster, server, varz in _reports(archive, "VARZ", Varz):
        if slow := varz.slow_consumers:
            yield WARN, f"{server}: {slow:,}"


@_register("SERVER_005", memory=90, store=90)
def _check_jetstream_resources(archive: AuditArchive, limits: Mapping[str, float]) -> Findings:
    """JetStream has enough free memory and disk space."""
    for _cluster, server, jsz in _reports(archive, "JSZ", Jsz):
        for resource, used, maximum in (
            ("memory", jsz.memory, jsz.config.max_memory),
            ("store", jsz.storage, jsz.config.max_storage),
        ):
            if _is_near_limit(used, maximum, limits[resource]):
                yield WARN, f"{server}: {format_size(used)} of {format_size(maximum)} {resource}"


@_register("SERVER_006")
def _check_domain_names(archive: AuditArchive, _: Mapping[str, float]) -> Findings:
    """No JetStream domain name contains whitespace."""
    for _cluster, server, jsz in _reports(archive, "JSZ", Jsz):
        if (domain := jsz.config.domain or "-").split() != [domain]:
            yield WARN, f"{server}: {domain!r}"


@_register("SERVER_007")
def _check_auth_required(archive: AuditArchive, _: Mapping[str, float]) -> Findings:
    """Every server requires authentication."""
    for _cluster, server, varz in _reports(archive, "VARZ", Varz):
        if not varz.auth_required:
            yield WARN, server


@_register("SERVER_008", units="", tls_expire_critical=7, tls_expire_warning=30)
def _check_certificates(archive: AuditArchive, limits: Mapping[str, float]) -> Findings:
    """No certificate is about to expire."""
    has_certs = False
    for _cluster, server, varz in _reports(archive, "VARZ", Varz):
        for part in ("server", "cluster", "gateway", "leaf", "mqtt", "websocket"):
            settings = varz.raw if part == "server" else varz.raw.get(part) or {}
            expires = str(settings.get("tls_cert_not_after") or "0001")
            if expires.startswith("0001"):
                continue
            has_certs = True
            remaining = parse_time(expires) - parse_time(varz.now)
            if remaining < datetime.timedelta(days=limits["tls_expire_warning"]):
                critical = remaining < datetime.timedelta(days=limits["tls_expire_critical"])
                yield FAIL if critical else WARN, f"{server}, {part}: expires on {expires[:10]}"
    if not has_certs:
        raise NoData
