"""Metrics named and labelled like those of `nats-surveyor --jsz all`."""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.times import unix_time
from natslab.clients.reports import Jsz, decode
from natslab.operations.doctor.reports import Json
from natslab.operations.metrics.scraping.exporter import CONSUMER, SERVER, STREAM
from natslab.operations.metrics.scraping.reports import Poll, Report, get_path
from natslab.operations.metrics.scraping.samples import Labels, Sample, extract_samples

_GAUGES = {
    "mem_bytes": "mem",
    "go_memlimit_bytes": "gomemlimit",
    "core_count": "cores",
    "gomaxprocs": "gomaxprocs",
    "cpu_percentage": "cpu",
    "connection_count": "connections",
    "subs_count": "subscriptions",
    "slow_consumer_count": "slow_consumers",
    "route_count": "routes",
}
_COUNTERS = {
    "total_connection_count": "total_connections",
    "sent_msgs_count": "out_msgs",
    "sent_bytes": "out_bytes",
    "recv_msgs_count": "in_msgs",
    "recv_bytes": "in_bytes",
    "sent_to_client_msgs_total": "out_client_msgs",
    "sent_to_client_bytes_total": "out_client_bytes",
    "recv_from_client_msgs_total": "in_client_msgs",
    "recv_from_client_bytes_total": "in_client_bytes",
}
_LINK = {"sent_bytes": "sent.bytes", "recv_msg_count": "received.msgs", "recv_bytes": "received.bytes"}
#: Counters and gauges. The odd spellings are the surveyor's.
_LINKS = {
    "route": (_LINK | {"sent_msg_count": "sent.msgs"}, {"pending_bytes": "pending"}),
    "gateway": (_LINK | {"sent_msgs_count": "sent.msgs"}, {"inbound_msg_count": "inbound_connections"}),
}
_STORES = {
    "filestore_size_bytes": "config.max_storage",
    "filestore_used_bytes": "stats.storage",
    "filestore_reserved_bytes": "stats.reserved_storage",
    "memstore_size_bytes": "config.max_memory",
    "memstore_used_bytes": "stats.memory",
    "memstore_reserved_bytes": "stats.reserved_memory",
    "accounts": "stats.accounts",
    "ha_assets": "stats.ha_assets",
}
_API = {"api_requests": "stats.api.total", "api_errors": "stats.api.errors"}
_LEADERS = {"total_stream_leaders": "streams_leader", "total_consumer_leaders": "consumers_leader"}
_PEER = {name: name for name in ("active", "current", "offline")}
_JS = "nats_core_jetstream"
_GROUP = f"{_JS}_cluster_raft_group"


def samples(poll: Poll) -> Iterator[Sample]:
    """Yield the surveyor's samples for a poll: server counts, then each server's core and JetStream data."""
    yield Sample("nats_up", {}, int(bool(poll.reports)))
    yield Sample("nats_survey_expected_count", {}, poll.expected)
    yield Sample("nats_survey_surveyed_count", {}, len(poll.reports))
    yield from (Sample("natslab_jsz_partial", {"server_name": name}, 1) for name in poll.partial)
    for report in poll.reports:
        labels = {key: report.varz[key] for key in ("server_name", "server_id")}
        cluster = get_path(report.varz, "cluster.name", "")
        yield from _core_samples(report, labels | {"server_cluster": cluster})
        yield from _jetstream_samples(report, labels | {"cluster_name": cluster})
        if report.jsz:
            yield from _stream_samples(report.jsz, labels | {"cluster_name": cluster})


def _core_samples(report: Report, labels: Labels) -> Iterator[Sample]:
    """Yield one server's `nats_core_*` samples from VARZ, and from STATSZ for routes and gateways."""
    varz, _, statsz = report
    yield Sample("nats_core_info", labels | {"server_version": varz["version"]}, 1)
    yield Sample("nats_core_start_time", labels, unix_time(varz["start"]) * 1e9)
    yield Sample("nats_core_uptime", labels, unix_time(varz["now"]) - unix_time(varz["start"]))
    yield from extract_samples("nats_core", _GAUGES, varz, labels)
    yield from extract_samples("nats_core", _COUNTERS, varz, labels, "counter")
    if not statsz:
        return
    yield Sample("nats_core_active_account_count", labels, get_path(statsz, "active_accounts"))
    yield Sample("nats_core_gateway_count", labels, len(get_path(statsz, "gateways", [])))
    for kind, (counters, gauges) in _LINKS.items():
        for link in get_path(statsz, f"{kind}s", []):
            number = str(link.get("rid") or link.get("gwid"))
            link_labels = labels | {
                f"server_{kind}_name": get_path(link, "name", ""),
                f"server_{kind}_name_id": number,
            }
            yield from extract_samples(f"nats_core_{kind}", counters, link, link_labels, "counter")
            yield from extract_samples(f"nats_core_{kind}", gauges, link, link_labels)


def _jetstream_samples(report: Report, labels: Labels) -> Iterator[Sample]:
    """Yield one server's JetStream storage, API and meta group samples from VARZ's "jetstream" block."""
    varz, info = report.varz, get_path(report.varz, "jetstream", {})
    enabled, domain = "config" in info, get_path(info, "config.domain", "Default")
    server = {"server_name": varz["server_name"], "server_id": varz["server_id"]}
    details = {"server_cluster": labels["cluster_name"], "server_domain": domain, "server_host": varz["host"]}
    details |= {"server_version": varz["version"], "server_jetstream": str(enabled).lower()}
    yield Sample(f"{_JS}_info", server | details, 1)
    yield Sample(f"{_JS}_enabled", labels, int(enabled))
    if enabled:
        yield from extract_samples(_JS, _STORES, info, labels)
        yield from extract_samples(_JS, _API, info, labels, "counter")
    if meta := info.get("meta"):
        yield from _meta_samples(meta, domain, labels)
    elif enabled:
        yield Sample(f"{_GROUP}_info", server, 0)


def _meta_samples(meta: Json, domain: str, labels: Labels) -> Iterator[Sample]:
    """Yield one server's samples of the meta group."""
    leader = get_path(meta, "leader", "")
    is_leader = leader == labels["server_name"]
    group = {"jetstream_domain": domain, "raft_group": "_meta_", "leader": leader}
    # The surveyor reads STATSZ, in which a follower lists no peers, and names the group as its cluster.
    peers = get_path(meta, "replicas", []) if is_leader else []
    yield Sample(f"{_GROUP}_info", labels | group | ({} if is_leader else {"cluster_name": "_meta_"}), 1)
    yield Sample(f"{_JS}_api_pending", labels, get_path(meta, "pending"))
    yield Sample(f"{_GROUP}_size", labels, get_path(meta, "cluster_size"))
    yield Sample(f"{_GROUP}_leader", labels, int(is_leader))
    yield Sample(f"{_GROUP}_replicas", labels, len(peers))
    for peer in peers:
        yield from extract_samples(f"{_GROUP}_replica_peer", _PEER, peer, labels | {"peer": peer["name"]})


def _stream_samples(jsz: Json, server: Labels) -> Iterator[Sample]:
    """Yield one server's JetStream totals and its per-stream and per-consumer samples from JSZ."""
    yield from extract_samples(f"{_JS}_server", SERVER | _LEADERS, jsz, server)
    for stream in decode(Jsz, jsz).iter_streams():
        labels = server | {"account": stream.account_id, "account_name": stream.account}
        labels |= {"stream": stream.name, "stream_leader": stream.cluster.leader}
        labels["raft_group"] = stream.stream_raft_group
        yield from extract_samples("nats_stream", STREAM, stream.raw, labels)
        groups = {group.name: group.raft_group for group in stream.consumer_raft_groups}
        for info in stream.consumer_detail:
            consumer = {"consumer_name": info.name, "consumer_leader": info.cluster.leader}
            consumer["raft_group"] = groups.get(info.name, "")
            yield from extract_samples("nats_consumer", CONSUMER, info.raw, labels | consumer)
