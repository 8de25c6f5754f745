"""The doctor on the HTTP monitoring ports of real servers: clusters, limits, and a login beside them."""

import contextlib

import nats.errors
import pytest

import natslab
from natslab.clients.address import parse_monitoring_addresses
from natslab.errors import ClientError, CommandError
from natslab.loop import run
from natslab.operations.survey import http_paging, monitoring_ports
from natslab.servers.process.ports import free_port
from natslab.views import overview
from tests.kit.external_nats import go, until
from tests.operations.doctor.intervals import short_intervals  # noqa: F401
from tests.views import pictures

pytestmark = pytest.mark.slow


def check(urls):
    return go(f"natslab doctor {urls} --wait 0s")


def rules(attached):
    return {(finding.rule, finding.name) for finding in attached.refresh().problems}


def add_stream(monitored, consumers=0, **config):
    """Add the stream ORDERS, as soon as JetStream is ready."""
    js = run(monitored.connect()).jetstream(timeout=1)

    def is_added():
        with contextlib.suppress(nats.errors.Error):
            return run(js.add_stream(name="ORDERS", **config))

    until(is_added)
    for number in range(consumers):
        run(js.add_consumer("ORDERS", durable_name=f"c{number}"))


def test_one_member_of_a_cluster_is_not_called_healthy_and_raises_no_alarm(monitored, monkeypatch):
    monkeypatch.setattr("natslab.operations.doctor.servers.ELECTION_GRACE", 0)
    monkeypatch.setattr("natslab.operations.doctor.servers.RESTART_GRACE", 0)
    monitored.start(3)
    add_stream(monitored, consumers=4, num_replicas=3)
    names = {"e1", "e2", "e3"}
    until(lambda: check(monitored.http(*names)).exit_status == 0)
    for name in names:
        result = check(monitored.http(name))
        assert (result.exit_status, result.overview.problems) == (1, [])
        assert set(result.overview.unreached) == names - {name} and not result.overview.all_servers
        assert all(other in result.terminal() for other in names - {name})
    attached = natslab.attach(monitored.http(*names))
    monitored.kill("e3")
    until(lambda: rules(attached) & {("server down", "e3"), ("route down", "e1")}, pause=0.3)
    assert monitored.http("e3") in attached.survey.overview.unreached


def test_servers_that_are_not_linked_are_not_called_healthy(monitored):
    monitored.start()
    monitored.start()
    assert check(monitored.http("e1", "e1")).exit_status == 0
    assert check(monitored.http("e1", "e2")).exit_status == 1


def test_connections_are_paged_and_a_cut_is_reported(monitored, monkeypatch):
    monitored.start()
    for _ in range(7):
        run(monitored.connect())
    monkeypatch.setattr(http_paging, "PAGE_SIZE", 2)
    whole = check(monitored.http())
    assert (whole.exit_status, whole.overview.counts["connections"], whole.overview.gaps) == (0, 7, [])
    monkeypatch.setattr(http_paging, "MAX_REQUESTS", 2)
    cut = check(monitored.http())
    assert (cut.exit_status, cut.overview.counts["connections"]) == (1, 4)
    assert "connections" in " ".join(cut.overview.gaps)


def test_oversized_account_keeps_its_streams_and_the_cut_is_reported(monitored, monkeypatch):
    monitored.start()
    add_stream(monitored, consumers=30)
    monkeypatch.setattr(monitoring_ports, "MAX_BYTES", 12_000)
    result = check(monitored.http())
    assert (result.exit_status, result.overview.counts["streams"]) == (1, 1)
    assert "consumers" in " ".join(result.overview.gaps)


def test_client_port_and_https_on_a_plain_port_are_refused(monitored):
    monitored.start()
    for url, remedy in [
        (f"http://{monitored.address('e1')}", "nats://"),
        (monitored.http().replace("http", "https"), "https_port"),
    ]:
        with pytest.raises(ClientError) as error:
            check(url)
        assert remedy in error.value.hint


def test_attached_port_feeds_the_views_opens_no_connection_and_guards_the_server(monitored):
    monitored.start()
    attached = natslab.attach(monitored.http())
    assert attached.refresh().counts["connections"] == 0
    assert attached.survey.latest.varz["e1"]["total_connections"] == 0
    add_stream(monitored, consumers=1, max_consumers=1)
    assert attached.refresh().findings and "ORDERS" in attached.view("stream").text()
    pictures.check(overview, attached.view("overview").state)
    assert "e1" in repr(go("natslab status"))
    for line in ("js stream ls", "nats server list", "nats sub a", "nats pub a b -f", "natslab sample"):
        with pytest.raises(ClientError) as error:
            go(line)
        assert "--system" in error.value.hint, line
    with pytest.raises(CommandError):
        go(f"nats pub ORDERS x --server {monitored.url()}")
    monitored.kill("e1")
    assert not attached.refresh().complete


def test_login_is_told_how_to_check_the_servers_and_that_works(monitored):
    monitored.start()
    add_stream(monitored)
    alone, both = check(monitored.url()), check(f"{monitored.url()} --system {monitored.http()}")
    assert (alone.exit_status, both.exit_status, both.overview.all_servers) == (0, 0, True)
    assert "--system http://" in alone.terminal() and "--system http://" in repr(alone)
    assert "--system" not in both.terminal()
    natslab.attach(monitored.url(), system=monitored.http())
    assert "ORDERS" in repr(go("js stream ls"))
    monitored.start()
    assert check(f"{monitored.url()} --system {monitored.http('e2')}").overview.unreached == ["e1"]


def test_https_port_is_verified_and_curl_gets_the_ca(monitored):
    with natslab.Lab.up(tls=True, watch=False) as lab:
        issued = lab.certificates.served["n1"]
        monitored.start(conf=f'tls {{cert_file: "{issued.cert}", key_file: "{issued.key}"}}', scheme="https")
        url = monitored.http().replace("http", "https")
        for target, remedy in (url, "--tlsca"), (monitored.http(), "https://"):
            with pytest.raises(ClientError) as error:
                check(target)
            assert remedy in error.value.hint
        js = run(monitored.connect(tls=lab.certificates.context())).jetstream()
        run(js.add_stream(name="ORDERS", max_msgs=1, discard="new"))
        run(js.publish("ORDERS", b"x"))
        (finding,) = check(f"{url} --tlsca {issued.ca}").overview.problems
        assert finding.name == "ORDERS" and finding.line.endswith(f"--cacert {issued.ca}")
        assert natslab.attach(url, tlsca=str(issued.ca)).refresh().problems[0].line == finding.line
        assert all(row[0] for row in go("natslab status").rows)


def test_cluster_behind_a_gateway_is_not_called_healthy(monitored):
    addresses = {name: f"127.0.0.1:{free_port()}" for name in "AB"}
    remotes = ", ".join(f'{{name: {name}, url: "nats://{at}"}}' for name, at in addresses.items())
    for name, at in addresses.items():
        monitored.start(
            conf=f'gateway {{name: {name}, listen: "{at}", gateways: [{remotes}]}}', jetstream=False
        )
    until(lambda: check(monitored.http("e1", "e2")).exit_status == 0)
    result = check(monitored.http("e1"))
    assert (result.exit_status, result.overview.unreached) == (1, ["the cluster B"])


def test_failed_health_check_is_a_report(monitored):
    own = f"127.0.0.1:{free_port()}"
    monitored.start(
        conf=f'cluster {{name: C, listen: "{own}", routes: ["nats://{own}"]}}'
    )  # it has no leader
    attached = natslab.attach(monitored.http())
    attached.refresh()
    assert attached.survey.latest.health["e1"]["status"] != "ok"


def test_report_from_another_server_at_the_same_address_is_not_used(monitored):
    monitored.start()
    monitored.start()
    first, second = parse_monitoring_addresses(monitored.http("e1", "e2"))
    ports = monitoring_ports.MonitoringPorts([first])
    run(ports.start())
    pager = http_paging.HttpPager(ports)
    assert run(pager.request("CONNZ")) and not pager.omitted
    ports.addresses["e1"] = second  # as a load balancer would do
    assert not run(pager.request("CONNZ")) and pager.omitted
