"""A server that replies late makes a report incomplete, but makes no reply larger."""

import contextlib
import os
import random
import signal

import pytest

from natslab.loop import run
from natslab.operations.doctor import leaks
from natslab.operations.doctor.reports import PollResult
from natslab.operations.survey import jetstream, paging
from tests.kit.external_nats import PASSWORD, go, until
from tests.kit.wording import mentions
from tests.operations.survey.test_harmless import (
    SMALL_PAYLOAD,
    assert_no_link_closed,
    crowd,
    hub_and_leaf,
    many_consumers,
)

JSZ = {"accounts": True, "streams": True, "consumer": True, "config": True}


@contextlib.contextmanager
def stopped(deployment, name):
    """Pause a server, and afterwards wait until both servers have handled what was queued."""
    deployment.processes[name].send_signal(signal.SIGSTOP)
    os.waitpid(deployment.processes[name].pid, os.WUNTRACED)  # its threads can still reply until then
    try:
        yield
    finally:
        deployment.processes[name].send_signal(signal.SIGCONT)
    for server in deployment.processes:
        command = f"server request variables 2 -s {deployment.url('admin', server)}"
        until(lambda command=command: len(go(command).json()) == 2)


@pytest.mark.slow
def test_an_account_user_closes_no_link_to_a_stopped_hub(deployment):
    hub_and_leaf(deployment)
    run(crowd(deployment, "edge"))
    with stopped(deployment, "hub"):
        for group in ("account", "server"):  # every account imports the subjects of both
            report = go(f"{group} report connections -s {deployment.url('app', 'edge')}")
            devices = [row for row in report.json() if row.get("name", "").startswith("device")]
            assert [len(row["subscriptions_list"]) for row in devices] == [60] * 60
            assert mentions(report.notes, "leafnode")
        overview = deployment.attach("viewer", None, on="edge").refresh()
        assert overview.counts["connections"] == 60 and mentions(overview.gaps, "leafnode")
        deployment.attach("app", "admin", on="edge")
        go("account report connections")  # the system user's reports prove nothing about this one
    assert_no_link_closed(deployment)


def test_the_system_account_does_not_ask_a_stopped_server_of_the_same_name(deployment):
    deployment.start("hub", SMALL_PAYLOAD + deployment.hub("hub"), jetstream=None)
    deployment.start("edge", deployment.leaf("hub") + "server_name: hub", jetstream=None)
    until(lambda: deployment.log("hub").count("Leafnode connection created") == 2)
    run(crowd(deployment, "edge"))
    with stopped(deployment, "edge"):
        go(f"server request connections --subscriptions -s {deployment.url('admin', 'hub')}")
        deployment.attach("watcher", None, on="hub")
    assert_no_link_closed(deployment)


def test_large_pages_need_the_limit_of_the_receiving_server(deployment):
    deployment.start("hub", deployment.hub("hub"), jetstream=None)
    deployment.start("edge", deployment.leaf("hub"), jetstream="domain: edge")
    run(many_consumers(deployment, "edge", 250))
    attached = deployment.attach(on="hub")
    until(lambda: attached.refresh().counts["consumers"] == 250)
    system, varz = attached.survey.system, attached.survey.latest.varz

    pager = run(system.pager("JSZ", {"edge": varz["edge"]}))
    run(pager.request("JSZ", JSZ))
    assert pager.is_partial("edge", "consumers")

    pager = run(system.pager("CONNZ", {"edge": varz["edge"]}, timeout=0.05))
    with stopped(deployment, "edge"):
        assert run(pager.request("CONNZ")) == []
    assert mentions(pager.omitted, "edge", "CONNZ")


def test_a_reply_that_is_lost_with_the_clients_connection_pauses_no_report(deployment):
    deployment.start()
    account = deployment.attach("app", None).survey.account
    pager = run(account.pager("CONNZ"))
    assert run(pager.request("CONNZ"))
    deployment.kill("e1")
    until(lambda: not account.client.is_connected)
    for _ in range(2):
        assert run(pager.request("CONNZ")) == []
    assert len(pager.omitted) == 1 and not account._lost


def test_no_list_is_requested_if_its_names_are_late(deployment):
    hub_and_leaf(deployment)
    run(many_consumers(deployment, "edge", 150))
    account = deployment.attach("app", None, on="hub").survey.account

    async def read_pages():
        return [
            page async for page in jetstream._iter_pages(account, "$JS.edge.API", "CONSUMER.LIST.MANY", 0.05)
        ]

    with stopped(deployment, "edge"):
        assert run(read_pages()) == [{}]
    poll = PollResult(domain="edge")
    run(jetstream.collect_from_api(account, "$JS.edge.API", poll, PollResult(), full=True))
    assert_no_link_closed(deployment)
    assert len(poll.consumers) == 150


def test_pages_fit_whichever_connections_close_before_they_are_read():
    rng, budget = random.Random(1), 62_000
    for _ in range(300):
        counts = rng.choices([0, 1, 5, 100, 900], [20, 40, 40, 5, 1], k=rng.randrange(80))
        sizes = [paging.CONNECTION + paging.SUBSCRIPTION * count for count in counts]
        survivors = [size for size in sizes if rng.random() < 0.7]
        for offset, limit in paging.plan_ranges(sizes, budget):
            assert limit > 0 and sum(survivors[offset : offset + limit]) <= budget
    assert paging.plan_ranges([2000] * 40, budget) == [(0, 31), (31, 9)]


def test_a_connection_whose_list_is_too_long_still_counts_as_a_subscriber(deployment):
    deployment.start(jetstream=None)

    async def subscribe_and_publish():
        client = await deployment.connect("wide")
        for n in range(600):
            await client.subscribe(f"news.n{n}")
        await client.flush()
        for subject in ("news.n7", "news.lost"):
            deployment.repeat(lambda subject=subject: client.publish(subject))

    run(subscribe_and_publish())
    attached = deployment.attach("app", None)
    assert mentions(attached.refresh().gaps, "e1", "subscriptions")
    sample = attached.sample("news.>", count=10, force=True)
    assert set(sample.counts) == {"news.n7", "news.lost"} and sample.unsubscribed == ["news.lost"]


@pytest.mark.parametrize(
    "allowed", ['"$SYS.REQ.SERVER.PING.>"', '"$SYS.REQ.SERVER.PING.>", "$SYS.REQ.USER.INFO"']
)
def test_a_system_user_who_may_only_ping_gets_reports(deployment, allowed):
    user = f"{{user: ping, password: {PASSWORD}, permissions: {{publish: [{allowed}]}}}}"
    deployment.start(accounts=f"SYS {{users: [{user}]}}")
    for report in ("connections --subscriptions", "jetstream --all"):
        assert [reply.name for reply in go(f"server request {report} -s {deployment.url('ping')}")] == ["e1"]
    assert 'Subject "$SYS.REQ.SERVER' not in deployment.log("e1")


def test_a_growing_list_that_is_too_long_to_read_is_noted(deployment, monkeypatch):
    monkeypatch.setattr(leaks, "MIN_SPAN", 0)
    deployment.start(jetstream=None)
    client = run(deployment.connect("leaky"))
    attached = deployment.attach("viewer", None)

    async def leak():
        for _ in range(600):
            await client.subscribe(client.new_inbox())
        await client.flush()

    (finding,) = until(lambda: run(leak()) or attached.refresh().findings, pause=0.5)
    assert (finding.rule, finding.level) == ("subscription leak", "note")
