"""Metrics named and labelled like `prometheus-nats-exporter -varz -jsz=all -use_internal_server_name`."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator

from natslab.clients.reports import Jsz, StreamInfo, decode
from natslab.operations.doctor.reports import Json
from natslab.operations.metrics.scraping.reports import Report, get_path
from natslab.operations.metrics.scraping.samples import Labels, Sample, extract_samples

# The surveyor has these three tables too, under other prefixes.
SERVER = {
    "jetstream_disabled": "disabled",
    "total_streams": "streams",
    "total_consumers": "consumers",
    "total_messages": "messages",
    "total_message_bytes": "bytes",
    "max_memory": "config.max_memory",
    "max_storage": "config.max_storage",
}
STREAM = {
    "total_messages": "state.messages",
    "total_bytes": "state.bytes",
    "subject_count": "state.num_subjects",
    **{name: f"state.{name}" for name in ("first_seq", "last_seq", "consumer_count")},
}
CONSUMER = {
    **{f"{a}_{b}": f"{a}.{b}" for a in ("delivered", "ack_floor") for b in ("consumer_seq", "stream_seq")},
    **{name: name for name in ("num_ack_pending", "num_redelivered", "num_waiting", "num_pending")},
}
_ACCOUNT = {
    "max_memory": "reserved_memory",
    "max_storage": "reserved_storage",
    "memory_used": "memory",
    "storage_used": "storage",
}
_LIMITS = {"limit_messages": "config.max_msgs", "limit_bytes": "config.max_bytes"}
_ORIGIN = {"lag": "lag", "active_duration_ns": "active"}
_TEXTS = ("server_id", "server_name", "version", "domain", "leader", "name")
_SKIPPED = re.compile(r"gnatsd_varz_(leaf|(cluster|gateway)_(\w*port|(tls|auth)_timeout|connect_retries))")


def samples(report: Report) -> Iterator[Sample]:
    """Yield the exporter's VARZ and JetStream samples for one server's report."""
    name, jsz = report.varz["server_name"], decode(Jsz, report.jsz)
    yield from _flatten("gnatsd_varz", report.varz, {"server_id": name})
    if not report.jsz:
        return
    meta = jsz.meta_cluster
    server = {"server_id": name, "server_name": name, "cluster": meta.name, "domain": jsz.config.domain}
    server |= _leader_labels("meta", meta.leader, not meta or meta.leader == name)
    yield from extract_samples("jetstream_server", SERVER, jsz.raw, server)
    labels = {}
    for account in jsz.account_details:
        names = {"account": account.name, "account_name": account.name, "account_id": account.id}
        labels[account.id] = server | names
        yield from extract_samples("jetstream_account", _ACCOUNT, account.raw, labels[account.id])
    for stream in jsz.iter_streams():
        yield from _stream_samples(stream, labels[stream.account_id])


def _flatten(prefix: str, data: Json, labels: Labels) -> Iterator[Sample]:
    """Yield a sample for each number in nested JSON, named by its path; some texts become labels.

    A text under a key in _TEXTS yields 1 with the label "value". Booleans, lists, other texts and names
    matching _SKIPPED are left out.
    """
    for key, value in data.items():
        name = f"{prefix}_{key}"
        if _SKIPPED.fullmatch(name) or not re.fullmatch(r"\w+", key, re.ASCII):
            continue
        if isinstance(value, dict):
            yield from _flatten(name, value, labels)
        elif type(value) in (int, float):
            yield Sample(name, labels, value)
        elif key in _TEXTS:
            yield Sample(name, labels | {"value": str(value)}, 1)


def _leader_labels(kind: str, leader: str, is_leader: bool) -> Labels:
    """Return the labels `<kind>_leader` and `is_<kind>_leader`."""
    return {f"{kind}_leader": leader, f"is_{kind}_leader": str(is_leader).lower()}


def _stream_samples(stream: StreamInfo, account: Labels) -> Iterator[Sample]:
    """Yield the samples of a stream, its mirror or sources, and its consumers."""
    server = account["server_name"]
    labels = account | _leader_labels("stream", stream.cluster.leader, stream.is_led_by(server))
    labels |= {"stream_name": stream.name, "stream_raft_group": stream.stream_raft_group}
    yield from extract_samples("jetstream_stream", STREAM | _LIMITS, stream.raw, labels)
    kind, origins = ("mirror", [stream.mirror]) if stream.mirror else ("source", stream.sources)
    uses = Counter(origin["name"] for origin in origins)
    for origin in origins:
        extra = {f"{kind}_{key}": get_path(origin, f"external.{key}", "") for key in ("api", "deliver")}
        extra[f"{kind}_name"] = origin["name"]
        if uses[origin["name"]] > 1:  # the exporter's own labels would be the same for these
            transforms = [
                f"{get_path(transform, 'src', '>')} {get_path(transform, 'dest', '')}"
                for transform in get_path(origin, "subject_transforms", [])
            ]
            extra["source_filter"] = ", ".join(map(str.strip, transforms)) or get_path(
                origin, "filter_subject", ""
            )
        yield from extract_samples(f"jetstream_stream_{kind}", _ORIGIN, origin, labels | extra)
    for info in stream.consumer_detail:
        consumer = labels | _leader_labels("consumer", info.cluster.leader, info.is_led_by(server))
        consumer |= {"consumer_name": info.name, "consumer_desc": info.config.description}
        yield from extract_samples("jetstream_consumer", CONSUMER, info.raw, consumer)
