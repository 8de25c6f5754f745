"""`nats server check`: unhealthy states, from synthetic reports and on a server with limits."""

import datetime
import time

import pytest
import trustme

from natslab.clients.reports import ConsumerInfo, StreamInfo, decode
from natslab.commands import parse
from natslab.commands.server import check_jetstream
from natslab.commands.server.check_result import Check
from tests.kit.standalone import Standalone
from tests.kit.streams import go
from tests.kit.wording import mentions

SECOND = 10**9
STATE = {"messages": 1, "num_subjects": 1}


def cluster(leader="n1", **peer):
    return {"name": "C", "leader": leader, "replicas": [{"name": "n2", **peer}]}


def empty_check(command):
    flags = parse(f"server check {command}").values
    return Check("S", "stream", flags), flags


@pytest.mark.parametrize(
    ("flags", "info", "status"),
    [
        ("", {"cluster": cluster(leader="")}, "CRITICAL"),
        ("", {"cluster": cluster(offline=True)}, "CRITICAL"),
        ("--peer-lag-critical 5", {"cluster": cluster(lag=5)}, "CRITICAL"),
        ("--peer-lag-critical 5", {"cluster": cluster(lag=4)}, "OK"),
        ("--peer-seen-critical 2s", {"cluster": cluster(active=2 * SECOND)}, "CRITICAL"),
        ("--peer-seen-critical 2s", {"cluster": cluster(active=SECOND)}, "OK"),
        ("--lag-critical 5", {"mirror": {"lag": 5}}, "CRITICAL"),
        ("--seen-critical 2s", {"mirror": {"active": -1}}, "CRITICAL"),
        ("--max-sources 1", {"sources": [{}, {}]}, "CRITICAL"),
        (
            "",
            {
                "mirror": {"active": 3 * SECOND},
                "config": {"metadata": {"io.nats.monitor.seen-critical": "2s"}},
            },
            "CRITICAL",
        ),
    ],
)
def test_stream_replica_mirror_and_source_thresholds(flags, info, status, snapshot):
    check, limits = empty_check(f"stream --stream S {flags}")
    check_jetstream.evaluate_stream(check, decode(StreamInfo, {"state": STATE, **info}), limits)
    assert check.status == status and repr(check) == snapshot


@pytest.mark.parametrize(("client", "status"), [("id", "OK"), ("", "CRITICAL")])
def test_pinned_priority_groups(client, status):
    check, limits = empty_check("consumer --stream S --consumer C")
    info = dict.fromkeys(("num_ack_pending", "num_waiting", "num_pending", "num_redelivered"), 0)
    info |= {"config": {}, "priority_groups": [{"group": "jobs", "pinned_client_id": client}]}
    check_jetstream.evaluate_consumer(check, decode(ConsumerInfo, info), limits, pinned=True)
    assert check.status == status and mentions(repr(check), 1 if client else "jobs")


@pytest.mark.parametrize(
    ("replicas", "report", "metric"),
    [
        (2, cluster(), "replicas_ok"),
        (1, cluster(leader=""), "replicas_ok"),
        (2, cluster(leader=""), "replicas_no_leader"),
        (3, cluster(), "replicas_missing_replicas"),
        (2, cluster(offline=True), "replicas_fail"),
        (2, cluster(active=6 * SECOND), "replicas_not_seen"),
        (2, cluster(lag=201), "replicas_lagged"),
    ],
)
def test_each_stream_counts_in_one_replica_metric(replicas, report, metric):
    check, _ = empty_check("jetstream")
    stream = {"config": {"name": "ORDERS", "num_replicas": replicas}, "cluster": report}
    check_jetstream._check_replica_health(check, [stream], [], 5, 200)
    assert [perf.name for perf in check.perf if perf.value] == [metric]
    assert mentions(check.criticals, "ORDERS") == (metric != "replicas_ok")


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """Flags for a server whose certificate expires in a day and whose account is limited to two streams."""
    folder = tmp_path_factory.mktemp("limits")
    authority, tomorrow = trustme.CA(), datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
    authority.cert_pem.write_to_path(folder / "ca.pem")
    certificate = authority.issue_cert("127.0.0.1", not_after=tomorrow)
    certificate.private_key_and_cert_chain_pem.write_to_path(folder / "own.pem")
    config = f"""server_name: alpha, system_account: SYS, no_auth_user: app
        jetstream {{store_dir: "{folder}"}}
        tls {{cert_file: "{folder}/own.pem", key_file: "{folder}/own.pem", timeout: 20}}
        accounts {{SYS {{users: [{{user: sys, password: p}}]}}
            A {{users: [{{user: app}}], jetstream {{max_streams: 2}}}}}}"""
    with Standalone(folder, config) as running:
        flags = f"-s {running.address} --tlsca {folder}/ca.pem"
        go(f"stream add CLOCK --subjects clock --defaults {flags}")
        yield flags


def test_limits_of_a_real_server(server):
    go(f"pub clock {int(time.time()) - 7200} -J {server}")
    system = "--user sys --password p"
    for command, (status, *facts) in {
        f"server --name alpha --tls-cert-warn 1h {system}": ("OK", "TLS"),
        f"server --name alpha --tls-cert-warn 2d --tls-cert-crit 1h {system}": ("WARNING", "172800s"),
        f"server --name alpha --tls-cert-warn 3d --tls-cert-crit 2d {system}": ("CRITICAL", "172800s"),
        # servers match on a substring of their name
        f"server --name alp {system}": ("CRITICAL", "alpha"),
        "jetstream --streams-warn 50 --streams-critical 90": ("OK", "1 stream"),
        "jetstream --streams-warn 40 --streams-critical 90": ("WARNING", "50%"),
        "jetstream --streams-warn 30 --streams-critical 40": ("CRITICAL", "50%"),
        f"jetstream {system}": ("CRITICAL", "JetStream"),
        "message --stream CLOCK --body-timestamp --age-critical 1h": ("CRITICAL", "3600s"),
        "message --stream CLOCK --age-critical 1h": ("OK", "CLOCK"),
    }.items():
        check = go(f"server check {command} {server}")
        assert check.status == status and mentions(repr(check), *facts), command
    metrics = {perf.name for perf in go(f"server check jetstream {server}").perf}
    assert "replicas_ok" in metrics - {
        perf.name for perf in go(f"server check jetstream --no-replicas {server}").perf
    }
