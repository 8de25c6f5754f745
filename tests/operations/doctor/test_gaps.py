"""The doctor and a sample report gaps caused by permissions, limits or missing replies."""

import pytest

from natslab.errors import ClientError, CommandError
from natslab.loop import run
from natslab.operations.survey import connections, jetstream
from tests.kit.external_nats import PASSWORD, go, until
from tests.kit.wording import mentions, stable
from tests.operations.doctor.intervals import short_intervals  # noqa: F401
from tests.operations.doctor.kit import add_stream


def start_with_limited_user(deployment, *denied):
    """Start a server that also has the account LIMITED, whose user may not publish to these subjects."""
    permissions = f"permissions: {{publish: {{deny: {list(denied)}}}}}"
    deployment.start(
        accounts=f"LIMITED {{jetstream: true, users: [{{user: ann, password: {PASSWORD}, {permissions}}}]}}"
    )


def test_denied_request_subjects_are_listed_as_gaps(deployment):
    denied = ("$SYS.REQ.ACCOUNT.PING.CONNZ", "$JS.API.CONSUMER.LIST.*")
    start_with_limited_user(deployment, *denied)
    js = run(deployment.connect(user="ann")).jetstream()
    run(js.add_stream(name="ORDERS"))
    run(js.add_consumer("ORDERS", durable_name="billing"))
    attached = deployment.attach("ann", system=None)
    assert mentions(" ".join(attached.refresh().gaps), *denied)
    assert attached.survey.latest.consumers_hidden and not attached.survey.latest.consumers
    with pytest.raises(ClientError):
        attached.sample("orders.>", seconds=0.1, force=True)


def test_no_sample_is_taken_while_the_streams_are_unknown(deployment):
    start_with_limited_user(deployment, "$JS.API.STREAM.LIST")
    with pytest.raises(ClientError) as caught:
        deployment.attach("ann", system=None).sample("orders.>", seconds=0.1, force=True)
    assert mentions(caught.value, "$JS.API.STREAM.LIST")


def test_invalid_sample_arguments_are_rejected(deployment, snapshot):
    deployment.start()
    attached = deployment.attach("app", system=None)
    for name, (subjects, options) in {
        "no prefix in use": ((), {}),
        "overlap": (("orders.>", "orders.new"), {}),
        "too long": (("orders.>",), {"seconds": 61}),
    }.items():
        with pytest.raises(CommandError) as caught:
            attached.sample(*subjects, force=True, **{"seconds": 0.1} | options)
        assert stable(caught.value) == snapshot(name=name)


def test_partially_read_account_is_reported_as_a_gap(deployment, monkeypatch, snapshot):
    monkeypatch.setattr(connections, "MAX_CONNECTIONS", 1)
    monkeypatch.setattr(jetstream, "STREAMS_PER_POLL", 1)
    deployment.start()
    for name in ("A", "B"):
        js = run(add_stream(deployment, name, 2))
        run(js.add_consumer(name, durable_name="rare", filter_subject=f"{name.lower()}.rare"))
    attached = deployment.attach(system=None)
    assert sorted(attached.refresh().gaps) == snapshot
    counts = attached.survey.latest.subject_counts
    assert [entry.get("state.subjects") for _, entry in sorted(counts.items())] == [
        {"a.new": 2},
        {"b.new": 2},
    ]


def test_unread_connections_leave_the_health_unknown(deployment, monkeypatch):
    deployment.start()
    run(deployment.connect())
    attached = deployment.attach()
    assert attached.refresh().is_conclusive
    monkeypatch.setattr(connections, "MAX_CONNECTIONS", 1)
    assert not attached.refresh().is_conclusive


def test_servers_that_list_no_connections_leave_the_health_unknown(deployment):
    for name, other in (("e1", "e2"), ("e2", "e1")):
        deployment.start(name, deployment.cluster(name, other), jetstream=None)
    attached = deployment.attach(system=None)
    until(lambda: len(attached.refresh().servers) == 2 and attached.refresh().is_conclusive)
    deployment.kill("e2")
    until(lambda: "reported connections" in " ".join(attached.refresh().gaps))
    assert not attached.refresh().is_conclusive


def test_invalid_service_stats_reply_is_ignored(deployment):
    async def answer(msg):
        await msg.respond(b'{"id": 5}')
        await msg.respond(b'{"id": "7", "name": "calc"}')

    deployment.start()
    run(run(deployment.connect()).subscribe("$SRV.STATS", cb=answer))
    attached = deployment.attach()
    until(lambda: attached.refresh() and list(attached.survey.latest.services) == ["7"])


def test_stopped_server_is_shown_as_down_then_forgotten(deployment, monkeypatch):
    for name, other in (("e1", "e2"), ("e2", "e1")):
        deployment.start(name, deployment.cluster(name, other), jetstream=None)
    attached = deployment.attach()
    until(lambda: len(attached.refresh().servers) == 2)
    deployment.kill("e2")
    until(lambda: [server.up for server in attached.refresh().servers] == [True, False])
    monkeypatch.setattr(connections, "RETENTION", 0)
    until(lambda: [server.name for server in attached.refresh().servers] == ["e1"])


def test_no_sample_is_taken_with_only_the_system_account(deployment):
    deployment.start()
    with pytest.raises(ClientError) as caught:
        deployment.attach("admin", system=None).sample("orders.>", seconds=0.1, force=True)
    assert mentions(caught.value, "--system")


def test_denied_command_causes_no_permissions_violation(deployment):
    start_with_limited_user(deployment, "$JS.API.STREAM.INFO.*")
    run(run(deployment.connect(user="ann")).jetstream().add_stream(name="ORDERS"))
    deployment.attach("ann", system=None)
    with pytest.raises(ClientError) as caught:
        go("stream info ORDERS")
    assert mentions(caught.value, "$JS.API.STREAM.INFO.ORDERS")
    assert "Violation" not in deployment.log()
