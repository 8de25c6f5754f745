"""The boundaries of the doctor's rules about clients and requests, and how their findings are combined."""

from collections import deque

import pytest

from natslab.operations.doctor import clients, coverage, error_counters, requests, subjects
from natslab.operations.doctor.engine import RuleEngine
from natslab.operations.doctor.reports import Entry, Sample, ServerLink
from tests.operations.doctor.rounds import (
    BILLING,
    NOW,
    ORDERS,
    ago,
    cases,
    client,
    consumer,
    entry,
    judge,
    shop,
    stream,
)

INBOX = "_INBOX.a.*"
CLOSED = "closed by the server"  # not a message
TLS = "TLS Handshake Failure"


def closed(count, reason="Client Closed", apart=1, names=1, varz=(), lifetime=0.5, last=None, **fields):
    def connection(n):
        times = {"start": ago(n * apart + lifetime), "stop": ago(n * apart)}
        own = (last or {}) if n == 0 else {}
        return client(**{"name": f"app{n % names}", "reason": reason, "lang": "go"} | times | fields | own)

    timeouts = {"tls_timeout": 2, "leaf": {"tls_timeout": 5}}
    return shop(
        closed={("n1", n, ""): connection(n) for n in range(count)}, varz=dict.fromkeys(varz, timeouts)
    )


@cases(
    flapping=[closed(5), "reconnects"],
    a_script=[closed(5, apart=5, in_msgs=1), "reconnects (note)"],
    a_busy_script=[closed(50, in_msgs=1, out_msgs=1), "reconnects (note)"],
    a_script_that_only_reads=[closed(5, out_msgs=1), "reconnects (note)"],
    a_script_reset_once=[closed(9, in_msgs=1, last={"reason": "Read Error"}), "reconnects (note)"],
    cut_while_working=[closed(5, "Read Error", in_msgs=1), "reconnects"],
    flapping_leafnode=[closed(5, in_msgs=1, kind="Leafnode"), "reconnects"],
    tls_too_slow=[closed(3, TLS, lang="", varz=["n1"], lifetime=2.001), "TLS timeout (note)"],
    tls_probe=[closed(3, TLS, lang="", varz=["n1"], lifetime=0.001), f"{CLOSED} (note)"],
    tls_within_the_leafnode_timeout=[
        closed(3, TLS, kind="Leafnode", varz=["n1"], lifetime=3),
        f"{CLOSED} (note)",
    ],
    silent_probe=[closed(3, "Authentication Timeout", lang="", varz=["n1"], lifetime=2), f"{CLOSED} (note)"],
    a_redeploy=[closed(5, apart=0)],
    refused=[closed(3, "Authentication Failure", account="$G"), CLOSED],
    refused_once=[closed(1, "Authentication Failure"), f"{CLOSED} (note)"],
    refused_by_one_server=[closed(3, "Authentication Failure", varz=["n1", "n2"]), CLOSED],
    many_clients=[closed(4, "Stale Connection", names=4, account="OTHER"), CLOSED],
    mqtt=[closed(3, "Protocol Violation", type="mqtt"), CLOSED],
    slow=[closed(3, "Slow Consumer (Write Deadline)"), "slow consumer"],
)
def test_closed_connection_rules(reports, expected, snapshot):
    judge([clients.check_flapping, error_counters.check_closed_connections], reports, expected, snapshot)


def sample(unheard=(), askers=None, inboxes=()):
    counts = dict.fromkeys([*unheard, "heard"], 5)
    return Sample(NOW, "SHOP", [">"], counts, list(unheard), askers or {}, set(inboxes))


def asker(**fields):
    return client(INBOX, **{"name": "caller", "in_msgs": (10, 30)} | fields)


def queue_group(owed, readings=6, answers=10):
    """Two members; the first falls behind by `owed` replies after its first reading."""
    members = [
        client(name=name, subscriptions_list_detail=[{"subject": "a", "qgroup": "q"}]) for name in "ab"
    ]
    histories = [
        deque((n, 10 * n, answers * n - behind * bool(n)) for n in range(readings)) for behind in (owed, 0)
    ]
    return shop(
        None, None, *members, queue_readings={("n1", n): history for n, history in enumerate(histories)}
    )


def service(requests_, errors):
    return shop(
        services={"1": entry(name="prices", num_requests=requests_, num_errors=errors, last_error="boom")}
    )


@cases(
    unanswered=[shop(None, None, asker()), "never answered (note)"],
    unanswered_and_sampled=[shop(None, None, asker(), sample=sample(inboxes=[INBOX])), "never answered"],
    unanswered_first_sight=[
        shop(None, None, asker(span=0, start=ago(100), last_activity=ago(1))),
        "never answered (note)",
    ],
    answered=[shop(None, None, asker(msgs=1))],
    cause_is_known=[shop(None, None, asker(), sample=sample(askers={INBOX: "prices"}))],
    slow_member=[queue_group(3), "slow member"],
    even_members=[queue_group(0)],
    too_few_readings=[queue_group(3, readings=4)],
    service_errors=[service((0, 100), (0, 10)), "service errors"],
    old_service_errors=[service(100, 10), "service errors (note)"],
    rare_service_errors=[service((0, 100), (0, 2))],
    nobody_hears=[shop(sample=sample(["orders.1", "orders.2"])), "nobody hears"],
    near_miss=[shop(None, None, client("order.*"), sample=sample(["orders.new"])), "near miss"],
    heard_since=[shop(stream(), sample=sample(["orders.new"]))],
)
def test_client_and_subject_rules(reports, expected, snapshot):
    judge(
        [
            clients.check_unanswered,
            clients.check_slow_members,
            clients.check_service_errors,
            subjects.check_unsubscribed_subjects,
        ],
        reports,
        expected,
        snapshot,
    )


GROWS = {"state__last_seq": (0, 20)}
RESPONDER = {"name": "responder", "msgs": 20, "in_msgs": (0, 20), "out_msgs": (0, 20)}
SHORT_REPLIES = {"in_msgs": (0, 50), "out_msgs": (0, 50), "out_bytes": (0, 2000)}


@cases(
    captured=[
        shop(stream(**GROWS), None, asker(out_msgs=(0, 40)), client("orders.get", **RESPONDER)),
        "requests captured",
    ],
    other_subject=[shop(stream(**GROWS), None, asker(out_msgs=(0, 40)), client("prices", **RESPONDER))],
    no_ack=[shop(stream(**GROWS, config__no_ack=True), None, asker()), "no PubAck"],
    no_ack_others_publish=[shop(stream(state__last_seq=(0, 200), config__no_ack=True), None, asker())],
    no_longer_answered=[shop(stream(), None, asker(out_msgs=10)), "no longer answered (note)"],
    not_stored=[shop(stream(), None, asker(**SHORT_REPLIES)), "not stored (note)"],
    stored=[shop(stream(state__last_seq=(0, 50)), None, asker(**SHORT_REPLIES))],
    no_streams=[shop(None, None, asker(**SHORT_REPLIES))],
)
def test_request_rules(reports, expected, snapshot):
    judge(
        [
            requests.check_captured_requests,
            requests.check_no_ack_streams,
            requests.check_ineffective_requests,
        ],
        reports,
        expected,
        snapshot,
    )


def test_verdict_delays_downgrades_and_merges_findings():
    full = stream(
        config__max_msgs=5, config__discard="new", state__messages=5, state__consumer_count=(200, 210)
    )
    leaking = {ORDERS._replace(stream="LEAK"): stream(state__consumer_count=(200, 210)), ORDERS: full}
    reports = shop(
        None,
        None,
        asker(**SHORT_REPLIES, msgs=1),
        streams=leaking,
        claims={"SHOP": {"missing_imports": ["a"]}},
    )
    verdict = RuleEngine()
    findings = [(finding.rule, finding.name, finding.level) for finding in verdict.evaluate(reports)]
    assert findings == [("full", "ORDERS", "trouble"), ("consumer leak", "LEAK", "note")]
    assert verdict.pending == 10, "the broken import is reported once it has lasted"


def test_finding_names_its_domain_or_account():
    key = ORDERS._replace(domain="edge")
    full = stream(config__max_msgs=5, config__discard="new", state__messages=5)
    (finding,) = RuleEngine().evaluate(shop(streams={key: full}, varz={"n1": {}}, servers={"n1": {}}))
    assert finding.line.startswith("%nats server request jetstream")  # the account has no link to it
    link = entry(account="SHOP", domains=["edge"])
    (finding,) = RuleEngine().evaluate(shop(streams={key: full}, leafnodes={("n1", 1): link}))
    assert finding.line == "%js stream info ORDERS --js-domain edge" and "edge" in finding.kind
    (finding,) = RuleEngine().evaluate(shop(streams={key._replace(account="OTHER"): full}))
    assert finding.line.startswith("%nats server request jetstream --account OTHER")


def test_coverage_lists_what_was_and_was_not_checked(snapshot):
    reading = consumer(config__filter_subject="a", delivered__last_active=ago(1))
    little = shop(consumers={BILLING: reading}, seen={"streams"}, links=[ServerLink("n1", "route", "n2")])
    much = shop(varz={"n1": {}}, services_polled=True, sample=sample(), observed_for=60, closed_listed=True)
    assert coverage.list_unchecked(much) == []
    assert [
        coverage.list_checked(little),
        coverage.list_unchecked(little),
        coverage.list_checked(much),
    ] == snapshot


@pytest.mark.parametrize(("seconds", "spans"), [(4, [4, 8, 12, 16, 20, 12]), (15, [15] * 6)])
def test_differences_are_taken_over_at_least_ten_seconds(seconds, spans):
    reports = [Entry("n1", 0, {"created": "a", "config": {"max_msgs": 5}})]
    for n in range(1, 7):
        reports.append(Entry("n1", n * seconds, {"created": "a"}))
        reports[-1].link_previous(reports[-2])
        assert (reports[-1].span, reports[-1].config) == (spans[n - 1], {"max_msgs": 5})
    recreated = Entry("n1", 1000, {"created": "b"})
    recreated.link_previous(reports[-1])
    assert recreated.before is None
