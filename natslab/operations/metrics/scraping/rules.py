"""Twelve alerting rules. They use only nats-surveyor and exporter metrics, so they work in production."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace

import yaml

from natslab.operations.doctor.backlog import BACKLOG
from natslab.operations.doctor.consumers import STUCK_AFTER
from natslab.operations.doctor.limits import NEARLY_FULL
from natslab.operations.metrics.scraping.promql import Aggregate, Binary, Expression, format_scaled

MINUTE = 60


@dataclass(frozen=True)
class Rule:
    """An alerting rule; it fires for each series whose `value` exceeds `threshold` for `hold` seconds."""

    name: str
    value: Expression
    threshold: float
    hold: float
    summary: str
    unit: str = ""  # "%" for a ratio
    absent: str = ""  # a metric whose absence fires it too: Prometheus has lost the program that exports it

    @property
    def alert(self) -> str:
        """The rule's alert name in Prometheus, e.g. NatsServerSilent."""
        return "Nats" + self.name.title().replace("-", "")

    def expr(self, speed: float = 1) -> str:
        """Return the rule's condition as PromQL, with offsets divided by `speed`."""
        absent = f" or absent({self.absent})" if self.absent else ""
        return f"{'100 * ' if self.unit else ''}{self.value.to_promql(speed)} > {self.threshold:.12g}{absent}"


def _spread(highest: Aggregate) -> Binary:
    """Return the expression max - min for a max aggregate."""
    return Binary(highest, "-", replace(highest, function="min"))


def _growth(current: Aggregate) -> Binary:
    """Return the expression for an aggregate's increase over the last five minutes."""
    return Binary(current, "-", replace(current, offset=5 * MINUTE))


def _server_metric(metric: str) -> Aggregate:
    """Return the aggregate of `nats_core_<metric>` by server."""
    return Aggregate(f"nats_core_{metric}", ("server_name",))


def _consumer_metric(metric: str) -> Aggregate:
    """Return the aggregate of `jetstream_consumer_<metric>` by consumer, from leaders only."""
    return Aggregate(f"jetstream_consumer_{metric}", (*_LAST.by, "consumer_name"), "is_consumer_leader")


_LAST = Aggregate("jetstream_stream_last_seq", ("domain", "account", "stream_name"))
_COPIES = replace(_LAST, function="count")
_FLOOR = _consumer_metric("ack_floor_stream_seq")
# The exporter calls each server outside a meta group its leader, which would hide a group without one.
_PEERS = Aggregate("jetstream_server_total_streams", ("domain",), function="count", having="cluster")
_CLIENTS = Aggregate("gnatsd_varz_connections", ("server_id",))

RULES = (
    Rule(
        "server-silent",
        Binary(Aggregate("nats_survey_expected_count"), "-", Aggregate("nats_survey_surveyed_count")),
        0,
        MINUTE,
        "A server is not responding, or the surveyor is down. Check with: nats server list",
        absent="nats_survey_surveyed_count",
    ),
    Rule(
        "route-missing",
        _spread(Aggregate("nats_core_route_count", ("server_cluster",))),
        0,
        10 * MINUTE,
        "Some servers in a cluster have fewer routes than others. Check with: nats server list",
    ),
    Rule(
        "no-meta-leader",
        Binary(_PEERS, "unless", replace(_PEERS, only="is_meta_leader")),
        0,
        2 * MINUTE,
        "There is no meta leader, so no stream or consumer can be created or changed. Check with: nats "
        "server report jetstream",
    ),
    Rule(
        "stream-leaderless",
        Binary(_COPIES, "unless", replace(_COPIES, only="is_stream_leader")),
        0,
        2 * MINUTE,
        "A stream has no leader and is not storing messages. Check with: nats stream report",
    ),
    Rule(
        "replica-behind",
        _spread(_LAST),
        10_000,
        2 * MINUTE,
        "A stream replica is missing many messages. Check with: nats stream info",
    ),
    Rule(
        "acks-stalled",
        Binary(
            _consumer_metric("num_ack_pending"), "and", Binary(_FLOOR, "==", replace(_FLOOR, offset=MINUTE))
        ),
        0,
        STUCK_AFTER,
        "The oldest message that a consumer delivered is still unacknowledged. Check with: nats consumer "
        "info",
    ),
    Rule(
        "unprocessed",
        _consumer_metric("num_pending"),
        BACKLOG,
        2 * MINUTE,
        "A consumer has a large backlog of unprocessed messages. Check with: nats consumer report",
    ),
    Rule(
        "redelivered",
        # Not num_redelivered: it keeps counting exhausted messages, so the alert would not clear.
        Binary(
            _growth(_consumer_metric("delivered_consumer_seq")),
            "-",
            _growth(_consumer_metric("delivered_stream_seq")),
        ),
        100,
        MINUTE,
        "A consumer redelivered many messages within 5 minutes. Check with: nats consumer info",
    ),
    Rule(
        "slow-consumer",
        _growth(_server_metric("slow_consumer_count")),
        0,
        0,
        "A connection read too slowly. Check with: nats server report connections --state closed",
    ),
    Rule(
        "reconnects",
        _growth(_server_metric("total_connection_count")),
        300,
        MINUTE,
        "Many connections were opened within 5 minutes. Check with: nats server report connections "
        "--state closed",
    ),
    Rule(
        "storage",
        Binary(
            _server_metric("jetstream_filestore_used_bytes"),
            "/",
            _server_metric("jetstream_filestore_size_bytes"),
        ),
        100 * NEARLY_FULL,
        2 * MINUTE,
        "A server is close to max_file_store, at which point it rejects messages. Check with: nats server "
        "report jetstream",
        unit="%",
    ),
    Rule(
        "connections",
        Binary(_CLIENTS, "/", replace(_CLIENTS, metric="gnatsd_varz_max_connections")),
        100 * NEARLY_FULL,
        2 * MINUTE,
        "A server is close to max_connections, at which point it rejects clients. Check with: nats server "
        "report connections",
        unit="%",
    ),
)


def format_rule_file(rules: Iterable[Rule], speed: float = 1) -> str:
    """Return the rules as the YAML text of a Prometheus rule file, with durations divided by `speed`."""
    entries = [
        {
            "alert": rule.alert,
            "expr": rule.expr(speed),
            **({"for": format_scaled(rule.hold, speed)} if rule.hold else {}),
            "annotations": {"summary": rule.summary},
        }
        for rule in rules
    ]
    return yaml.safe_dump({"groups": [{"name": "nats", "rules": entries}]}, sort_keys=False, width=110)
