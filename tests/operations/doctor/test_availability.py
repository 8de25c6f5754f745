"""A JetStream that does not answer is a problem; one that was never enabled is not."""

import json

import pytest

import natslab
from natslab.loop import run
from natslab.operations.survey import availability, jetstream
from natslab.servers.process import releases
from natslab.servers.process.ports import free_port
from tests.kit.external_nats import ExternalNats, go, until
from tests.kit.monitored import Monitored
from tests.kit.waiting import TIMEOUT
from tests.operations.doctor.intervals import short_intervals  # noqa: F401

pytestmark = pytest.mark.slow

UNAVAILABLE = [("JetStream unavailable", "trouble")]


@pytest.fixture(autouse=True)
def short_waits(monkeypatch):
    monkeypatch.setattr(jetstream._iter_pages, "__defaults__", (0.5, None))
    monkeypatch.setattr("natslab.operations.doctor.servers.RESTART_GRACE", 0)
    monkeypatch.setattr("natslab.operations.doctor.servers.ELECTION_GRACE", 0)


def diagnose(target):
    result = go(f"natslab doctor {target} --wait 0s")
    return result.exit_status, [(finding.rule, finding.level) for finding in result.findings]


def test_jetstream_that_a_reload_switched_off_is_a_problem(monitored):
    monitored.start()
    monitored.switch_jetstream_off()
    assert diagnose(monitored.url()) == diagnose(monitored.http()) == (2, UNAVAILABLE)


def test_single_poll_does_not_reassure_while_a_problem_is_on_hold(monitored, monkeypatch):
    monkeypatch.setattr("natslab.operations.doctor.servers.RESTART_GRACE", 10)
    monitored.start()
    assert diagnose(monitored.url())[0] == 0
    monitored.switch_jetstream_off()
    result = go(f"natslab doctor {monitored.url()} --wait 0s")
    assert result.exit_status == 1 and UNAVAILABLE[0][0] in " ".join(result.notes)


def test_read_only_users_find_jetstream_switched_off(shop):
    Monitored.switch_jetstream_off(shop)
    assert diagnose(f"{shop.url('viewer')} --system {shop.url('watcher')}") == (2, UNAVAILABLE)
    assert diagnose(shop.url("admin")) == (2, UNAVAILABLE)
    assert (
        availability.UNCHECKED not in go(f"natslab doctor {shop.url('admin')} --wait 0s").overview.unchecked
    )
    assert "Violation" not in shop.log()


def test_watcher_alone_says_that_it_cannot_tell_whether_jetstream_was_switched_off(shop):
    def is_unchecked():
        return availability.UNCHECKED in go(f"natslab doctor {shop.url('watcher')} --wait 0s").terminal()

    assert not is_unchecked()
    Monitored.switch_jetstream_off(shop)
    assert is_unchecked() and "Violation" not in shop.log()


def test_member_that_lost_jetstream_is_a_problem_until_it_is_removed(tmp_path):
    async def request(subject, **body):
        client = await cluster.connect(user="admin")
        return json.loads((await client.request(subject, json.dumps(body).encode(), TIMEOUT)).data)

    def count_members():
        watcher.refresh()
        return sum(bool(entry.get("cluster.leader")) for entry in watcher.survey.latest.meta)

    with ExternalNats(tmp_path, servers=3) as cluster:
        watcher = natslab.attach(cluster.url("watcher"))
        # Two followers that dial each other at once can both drop the route, and retry a second later.
        until(lambda: count_members() == 3 and not watcher.refresh().problems, pause=0.3)
        (lost, *_) = (e.server for e in watcher.survey.latest.meta if e.server != e.get("cluster.leader"))
        Monitored.switch_jetstream_off(cluster, lost)
        (finding,) = watcher.refresh().problems
        assert finding.rule == "JetStream unavailable" and lost in finding.sentence
        assert run(request("$JS.API.SERVER.REMOVE", peer=lost))["success"]
        until(lambda: diagnose(cluster.url("admin")) == (0, []), pause=0.3)


def test_leafnode_that_lost_jetstream_is_a_problem_beside_a_hub_that_has_it(monitored):
    port = free_port()
    monitored.start(conf=f'leafnodes {{listen: "127.0.0.1:{port}"}}')
    remote = f'leafnodes {{remotes: [{{url: "nats://127.0.0.1:{port}"}}]}}'
    monitored.start(conf=remote)
    monitored.start(conf=remote, jetstream=False)
    urls = monitored.http("e1", "e2", "e3")
    until(lambda: diagnose(urls) == (0, []))
    monitored.switch_jetstream_off("e2")
    result = go(f"natslab doctor {urls} --wait 0s")
    assert result.exit_status == 2 and [f.server for f in result.findings] == ["e2"]
    assert result.overview.complete and not result.overview.gaps


def test_2_10_without_jetstream_is_checked_completely(monitored):
    monitored.start(jetstream=False, program=releases.program("2.10.26"))
    assert diagnose(monitored.http()) == (0, [("old version", "note")])


def test_server_without_jetstream_is_healthy_even_if_a_subscriber_causes_timeouts(monitored):
    monitored.start(jetstream=False)
    assert diagnose(monitored.url()) == diagnose(monitored.http()) == (0, [])
    client = run(monitored.connect())
    run(client.subscribe(">"))
    run(client.flush())
    assert diagnose(monitored.url()) == diagnose(monitored.http()) == (0, [])


def test_cluster_without_a_majority_is_a_problem(monitored):
    monitored.start(3)
    monitored.kill("e2")
    monitored.kill("e3")
    attached = natslab.attach(monitored.url())
    until(lambda: any("10008" in f.evidence.text() for f in attached.refresh().problems), pause=0.3)
    assert ("no meta leader", "trouble") in diagnose(monitored.http())[1]
