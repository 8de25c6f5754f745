"""What is looked for in an audit archive. A check gives a sentence for each thing that it finds."""

from __future__ import annotations

import datetime
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

from natslab._util.text import size
from natslab.clients.direct_get import moment
from natslab.commands.common import capture
from natslab.commands.common.capture import Capture
from natslab.commands.server.check_jetstream import consumer, judge_consumer, judge_stream, stream
from natslab.commands.server.check_result import Check as Health

WARN, FAIL = "WARN", "FAIL"
Found = Iterator[tuple[str, str]]  # how bad it is, and what
Look = Callable[[Capture, Mapping[str, float]], Found]


class NoData(Exception):
    """The archive has nothing to look at."""


@dataclass(frozen=True)
class Check:
    """One thing that is looked for; `limits` are what the command line calls its configuration."""

    code: str
    look: Look
    limits: Mapping[str, float]
    units: str = "%"

    @property
    def description(self) -> str:
        """What should be so."""
        return (self.look.__doc__ or "").rstrip(".")

    @property
    def suite(self) -> str:
        """The first part of its code."""
        return self.code[:-4].lower()

    def facts(self) -> dict[str, Any]:
        """For JSON."""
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
    def add(look: Look) -> Look:
        CHECKS.append(Check(code, look, limits, units))
        return look

    return add


class _Cluster(NamedTuple):
    """Servers that can share streams and a meta leader; two JetStream domains may use one cluster name."""

    name: str  # of a server without a cluster, its own
    domain: str


class _Stream(NamedTuple):
    """The identity of a stream; its text names the domain only where there are several."""

    cluster: _Cluster
    account: str
    name: str
    several_domains: bool

    @property
    def place(self) -> str:
        """The account, and the domain if that is needed to find it."""
        shown = self.several_domains and self.cluster.domain
        return f"{self.account} of domain {self.cluster.domain}" if shown else self.account

    def __str__(self) -> str:
        return f"{self.name} in {self.place}"


def _cluster_of(name: str, server: str, domain: str) -> _Cluster:
    return _Cluster(server if name in ("", capture.ALONE) else name, domain)


def _each(archive: Capture, what: str) -> Iterator[tuple[_Cluster, str, dict[str, Any]]]:
    """Yield the cluster, name and report of each server."""
    for answer in archive.answers(what):
        server = answer.get("server") or {}
        name, domain = str(server.get("name")), str(server.get("domain") or "")
        yield _cluster_of(str(server.get("cluster") or ""), name, domain), name, answer.get("data") or {}


def _streams(archive: Capture) -> Iterator[tuple[_Stream, str, dict[str, Any]]]:
    """Yield each replica: its stream, its server, and that server's report of it."""
    # An archive of the nats command line has the domains only in the servers' own reports.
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
    return bool(limit and limit > 0 and value > limit * percent / 100)


@_check("ACCOUNTS_001", connections=90, subscriptions=90)
def _accounts(archive: Capture, limits: Mapping[str, float]) -> Found:
    """Accounts stay below their limits."""
    for tags, said in archive.each(capture.OF_ACCOUNTS["ACCOUNTZ"]):
        facts = said.get("data") or said
        facts = facts.get("account_detail") or facts
        allowed = ((facts.get("decoded_jwt") or {}).get("nats") or {}).get("limits") or {}
        for what, value, limit, percent in (
            ("connections", "client_connections", "conn", "connections"),
            ("leafnodes", "leafnode_connections", "leaf", "connections"),
            ("subscriptions", "subscriptions", "subs", "subscriptions"),
        ):
            used, most = int(facts.get(value) or 0), int(allowed.get(limit) or 0)
            if _near(used, most, limits[percent]):
                yield (
                    FAIL if used > most else WARN,
                    f"{tags['account']} on {tags['server']}: {used:,} of {most:,} {what}",
                )


@_check("CLUSTER_001", units="", memory=1.5)
def _memory(archive: Capture, limits: Mapping[str, float]) -> Found:
    """The servers of a cluster use about the same memory."""
    clusters: dict[_Cluster, dict[str, int]] = {}
    for cluster, server, said in _each(archive, "VARZ"):
        clusters.setdefault(cluster, {})[server] = int(said.get("mem") or 0)
    for cluster, used in clusters.items():
        mean = sum(used.values()) / len(used)
        for server, mem in used.items():
            if mem > mean * limits["memory"]:
                average = size(round(mean))
                yield WARN, f"{server} uses {size(mem)}, the servers of {cluster.name} {average} on average"


@_check("CLUSTER_002")
def _gateways(archive: Capture, _: Mapping[str, float]) -> Found:
    """The servers of a cluster have the same gateways."""
    first: dict[_Cluster, tuple[str, set[str]]] = {}
    for cluster, server, said in _each(archive, "GATEWAYZ"):
        there = {name for name, one in (said.get("outbound_gateways") or {}).items() if one.get("configured")}
        other, before = first.setdefault(cluster, (server, there))
        if there != before:
            yield FAIL, f"{server} has gateways to {sorted(there)}, {other} to {sorted(before)}"


@_check("CLUSTER_003", units="", assets=1000)
def _assets(archive: Capture, limits: Mapping[str, float]) -> Found:
    """No server has too many replicated streams and consumers."""
    for _cluster, server, said in _each(archive, "JSZ"):
        if (assets := int(said.get("ha_assets") or 0)) > limits["assets"]:
            yield WARN, f"{server} has {assets:,} HA assets"


@_check("CLUSTER_004")
def _cluster_names(archive: Capture, _: Mapping[str, float]) -> Found:
    """No cluster has white space in its name."""
    for cluster in sorted({cluster.name for cluster, _server, _said in _each(archive, "VARZ")}):
        if cluster.split() != [cluster]:
            yield FAIL, f"the cluster {cluster!r}"


@_check("JETSTREAM_001", last_seq=10)
def _lagging(archive: Capture, limits: Mapping[str, float]) -> Found:
    """No replica of a stream is far behind."""
    streams: dict[_Stream, dict[str, int]] = {}
    for key, server, said in _streams(archive):
        streams.setdefault(key, {})[server] = int(said["state"]["last_seq"])
    for key, last in streams.items():
        newest = max(last.values())
        for server, seq in last.items():
            if seq < newest * (1 - limits["last_seq"] / 100):
                yield FAIL, f"{key}: {server} has messages up to {seq:,} of {newest:,}"


@_check("JETSTREAM_002", units="", subjects=1_000_000)
def _subjects(archive: Capture, limits: Mapping[str, float]) -> Found:
    """No stream has too many subjects."""
    for key, server, said in _streams(archive):
        if (subjects := int(said["state"].get("num_subjects") or 0)) > limits["subjects"]:
            yield WARN, f"{key} on {server}: {subjects:,} subjects"


@_check("JETSTREAM_003", messages=90, bytes=90, consumers=90)
def _stream_limits(archive: Capture, limits: Mapping[str, float]) -> Found:
    """Streams stay below their limits."""
    fields = {"messages": "max_msgs", "bytes": "max_bytes", "consumers": "max_consumers"}
    for key, server, said in _streams(archive):
        for what, limit in fields.items():
            used = int(said["state"].get("consumer_count" if what == "consumers" else what) or 0)
            most = int((said.get("config") or {}).get(limit) or 0)
            if _near(used, most, limits[what]):
                yield WARN, f"{key} on {server}: {used:,} of {most:,} {what}"


def _health(kind: Any) -> tuple[Health, dict[str, Any]]:
    """An empty check of `nats server check`, and its flags, none of which is given."""
    said = {p.name: None for p in getattr(kind, "__click_params__", [])}
    return Health("", "", {**said, "format": "text", "namespace": "", "outfile": None}), said


def _told(health: Health, what: str) -> Found:
    yield from ((FAIL, f"{what}: {one}") for one in health.criticals)
    yield from ((WARN, f"{what}: {one}") for one in health.warnings)


@_check("JETSTREAM_004")
def _monitored_streams(archive: Capture, _: Mapping[str, float]) -> Found:
    """Streams are as their metadata io.nats.monitor.* wants them."""
    for key, server, said in _streams(archive):
        if _leads(said, server) and _monitored(said):
            health, flags = _health(stream)
            judge_stream(health, said, flags)
            yield from _told(health, f"{key}")


@_check("JETSTREAM_005")
def _monitored_consumers(archive: Capture, _: Mapping[str, float]) -> Found:
    """Consumers are as their metadata io.nats.monitor.* wants them."""
    for key, server, said in _streams(archive):
        for one in said.get("consumer_detail") or []:
            if _leads(one, server) and _monitored(one):
                health, flags = _health(consumer)
                judge_consumer(health, one, flags)
                yield from _told(health, f"{key.name} > {one['name']} in {key.place}")


def _leads(said: Mapping[str, Any], server: str) -> bool:
    return str((said.get("cluster") or {}).get("leader", server)) == server


def _monitored(said: Mapping[str, Any]) -> bool:
    return any(key.startswith("io.nats.monitor.") for key in (said.get("config") or {}).get("metadata") or {})


@_check("LEAF_001")
def _leaf_names(archive: Capture, _: Mapping[str, float]) -> Found:
    """No leafnode has white space in its name."""
    for _cluster, server, said in _each(archive, "LEAFZ"):
        for leaf in said.get("leafs") or []:
            if (name := str(leaf.get("name") or "-")).split() != [name]:
                yield WARN, f"{name!r}, which {server} knows"


@_check("META_001")
def _offline(archive: Capture, _: Mapping[str, float]) -> Found:
    """The servers of the meta group hear each other."""
    for _cluster, server, said in _each(archive, "JSZ"):
        for peer in (said.get("meta_cluster") or {}).get("replicas") or []:
            if peer.get("offline"):
                yield FAIL, f"{server} does not hear {peer.get('name')}"


@_check("META_002")
def _leader(archive: Capture, _: Mapping[str, float]) -> Found:
    """All servers follow the same meta leader."""
    leaders: dict[_Cluster, dict[str, list[str]]] = {}
    for cluster, server, said in _each(archive, "JSZ"):
        if meta := said.get("meta_cluster"):
            leaders.setdefault(cluster, {}).setdefault(str(meta.get("leader") or ""), []).append(server)
    for cluster, found in leaders.items():
        if "" in found:
            yield FAIL, f"{', '.join(found[''])} of {cluster.name} know no leader"
        elif len(found) > 1:
            yield FAIL, "; ".join(f"{', '.join(who)} follow {leader}" for leader, who in found.items())


@_check("SERVER_001")
def _healthy(archive: Capture, _: Mapping[str, float]) -> Found:
    """All servers are well."""
    for _cluster, server, said in _each(archive, "HEALTHZ"):
        if said.get("status") not in ("ok", None, ""):
            yield WARN, f"{server}: {said['status']} ({said.get('status_code', '?')})"


@_check("SERVER_002")
def _versions(archive: Capture, _: Mapping[str, float]) -> Found:
    """All servers have the same version."""
    found: dict[str, list[str]] = {}
    for _cluster, server, said in _each(archive, "VARZ"):
        found.setdefault(str(said.get("version")), []).append(server)
    if len(found) > 1:
        yield from ((FAIL, f"{version}: {', '.join(who)}") for version, who in sorted(found.items()))


@_check("SERVER_003", cpu=90)
def _cpu(archive: Capture, limits: Mapping[str, float]) -> Found:
    """No server is short of processor time."""
    for _cluster, server, said in _each(archive, "VARZ"):
        used = float(said.get("cpu") or 0) / max(1, int(said.get("cores") or 1))
        if used > limits["cpu"]:
            yield FAIL, f"{server}: {used:.1f} %"


@_check("SERVER_004")
def _slow(archive: Capture, _: Mapping[str, float]) -> Found:
    """No server has slow consumers."""
    for _cluster, server, said in _each(archive, "VARZ"):
        if slow := int(said.get("slow_consumers") or 0):
            yield WARN, f"{server}: {slow:,}"


@_check("SERVER_005", memory=90, store=90)
def _resources(archive: Capture, limits: Mapping[str, float]) -> Found:
    """JetStream has memory and disk left."""
    for _cluster, server, said in _each(archive, "JSZ"):
        config = said.get("config") or {}
        for what, used, most in (("memory", "memory", "max_memory"), ("store", "storage", "max_storage")):
            if _near(said.get(used) or 0, config.get(most), limits[what]):
                yield WARN, f"{server}: {size(said[used])} of {size(config[most])} {what}"


@_check("SERVER_006")
def _domains(archive: Capture, _: Mapping[str, float]) -> Found:
    """No JetStream domain has white space in its name."""
    for _cluster, server, said in _each(archive, "JSZ"):
        if (domain := str((said.get("config") or {}).get("domain") or "-")).split() != [domain]:
            yield WARN, f"{server}: {domain!r}"


@_check("SERVER_007")
def _logins(archive: Capture, _: Mapping[str, float]) -> Found:
    """Every server asks for a login."""
    for _cluster, server, said in _each(archive, "VARZ"):
        if not said.get("auth_required"):
            yield WARN, server


_SECURED = ("cluster", "gateway", "leaf", "mqtt", "websocket")


@_check("SERVER_008", units="", tls_expire_critical=7, tls_expire_warning=30)
def _certificates(archive: Capture, limits: Mapping[str, float]) -> Found:
    """No certificate ends soon."""
    looked = False
    for _cluster, server, said in _each(archive, "VARZ"):
        parts = {
            "server": said,
            **{k: said.get(k) or {} for k in ("cluster", "gateway", "leaf", "mqtt", "websocket")},
        }
        for part, facts in parts.items():
            ends = str(facts.get("tls_cert_not_after") or "0001")
            if ends.startswith("0001"):
                continue
            looked = True
            left = moment(ends) - moment(str(said["now"]))
            if left < datetime.timedelta(days=limits["tls_expire_warning"]):
                late = left < datetime.timedelta(days=limits["tls_expire_critical"])
                yield FAIL if late else WARN, f"{server}, {part}: it ends on {ends[:10]}"
    if not looked:
        raise NoData
