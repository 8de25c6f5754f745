"""Synthetic monitoring reports for the doctor's rules.

These reports cover the boundaries of the rules. Other tests in this folder cause each incident on real
servers.
"""

from datetime import UTC, datetime

import pytest

from natslab.operations.doctor.reports import Entry, Key, PollResult

NOW = 1_800_000_000.0
NS = 1_000_000_000
ORDERS = Key("SHOP", "", "ORDERS")
BILLING = ORDERS._replace(consumer="billing")


def ago(seconds):
    return datetime.fromtimestamp(NOW - seconds, UTC).isoformat()


def entry(*, server="n1", span=10, age=0, **fields):
    """Return a report that is `age` seconds old, with one from `span` seconds earlier unless that is 0.

    `state__bytes=5` sets the nested field `state.bytes`. A tuple holds the earlier and the current value.
    """

    def nested(which):
        info = {}
        for path, value in fields.items():
            *parents, name = path.split("__")
            target = info
            for parent in parents:
                target = target.setdefault(parent, {})
            target[name] = value[which] if isinstance(value, tuple) else value
        return info

    before = Entry(server, NOW - age - span, nested(0)) if span else None
    return Entry(server, NOW - age, nested(1), before)


def stream(**fields):
    defaults = {"created": ago(1000), "config__subjects": ["orders.>"], "config__retention": "limits"}
    return entry(**defaults | fields)


def consumer(**fields):
    config = {"config__ack_policy": "explicit", "config__ack_wait": 30 * NS, "config__deliver_policy": "all"}
    return entry(**{"created": ago(1000), **config} | fields)


def client(*subjects, msgs=0, **fields):
    subscriptions = [{"subject": subject, "msgs": msgs} for subject in subjects]
    defaults = {
        "account": "SHOP",
        "name": "app",
        "ip": "10.0.0.1",
        "subscriptions_list_detail": subscriptions,
    }
    return entry(**defaults | fields)


def numbered(*connections):
    return {(connection.server, cid): connection for cid, connection in enumerate(connections)}


def shop(orders=None, billing=None, *clients, **fields):
    """Return a monitoring snapshot with the stream ORDERS, its consumer billing and clients, where given."""
    defaults = {
        "streams": {ORDERS: orders} if orders else {},
        "consumers": {BILLING: billing} if billing else {},
        "connections": numbered(*clients),
    }
    return PollResult(**{"at": NOW, "account": "SHOP"} | defaults | fields)


def threshold(name, value=10**6):
    return {"config__metadata": {f"io.nats.monitor.{name}": str(value)}}


def cases(**rows):
    """Parametrize a test by name: each row is a monitoring snapshot, followed by the expected findings."""
    return pytest.mark.parametrize(
        ("reports", "expected"), [(row[0], list(row[1:])) for row in rows.values()], ids=list(rows)
    )


def judge(rules, reports, expected, snapshot):
    """Assert what the rules find, as "rule" or "rule (note)". The snapshot has each finding in full."""
    suspicions = [suspicion for rule in rules for suspicion in rule(reports)]
    assert [s.finding.rule + " (note)" * (s.finding.level == "note") for s in suspicions] == expected
    if suspicions:
        assert "\n".join(map(_describe, suspicions)) == snapshot


def _describe(suspicion):
    finding, evidence = suspicion.finding, suspicion.finding.evidence
    lines = [
        f"{finding.name} ({finding.kind}): {finding.sentence}",
        " ".join([evidence.text(), *evidence.names, *(str(bar.parts) for bar in evidence.bars)]),
        finding.advice,
        f"{finding.line}  [after {suspicion.hold:g} s, a note for {suspicion.note_for:g} s]",
    ]
    return "\n  ".join(filter(None, lines))
