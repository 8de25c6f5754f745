"""The doctor on real servers: every server passes its own health check."""

import contextlib
import secrets
import shutil

import nats.errors
import pytest

from natslab.loop import run
from natslab.operations.doctor import clients
from tests.kit import deployment as kit
from tests.kit.external_nats import go, until
from tests.kit.wording import mentions
from tests.operations.doctor.intervals import short_intervals  # noqa: F401
from tests.operations.doctor.kit import add_stream, expect


def streams_folder(deployment, server="e1"):
    return deployment.folder / server / "jetstream/SHOP/streams"


def break_store(deployment, name, server="e1"):
    """Add a stream, remove its folder of blocks, and publish until it needs a new block."""

    async def work():
        js = await deployment.jetstream(server)
        await js.add_stream(name=name, max_bytes=100_000)
        await js.publish(name, b"first")
        shutil.rmtree(streams_folder(deployment, server) / name / "msgs")
        while f"{name}' critical write error" not in deployment.log(server):
            with contextlib.suppress(nats.errors.Error):
                await js.publish(name, bytes(30_000), timeout=0.2)

    run(work())


def test_write_error_is_reported_with_the_servers_reason(deployment):
    deployment.start()
    run(add_stream(deployment, "ORDERS", 3))
    attached = deployment.attach()
    expect(attached)
    break_store(deployment, "UPLOADS")
    (finding,) = expect(attached, ("cannot write", "UPLOADS", "trouble"))
    (error,) = attached.survey.latest.health["e1"]["errors"]
    assert error["error"] in finding.sentence and finding.path == "SHOP.UPLOADS"
    assert "write error" in repr(go(finding.line.partition(" ")[2]))


def test_stream_that_was_not_recovered_is_reported(deployment):
    deployment.start()
    for name in ("ORDERS", "NEWS"):
        run(add_stream(deployment, name, 3))
    deployment.kill("e1")
    (streams_folder(deployment) / "ORDERS/meta.inf").write_text("damaged")
    deployment.start()
    attached = deployment.attach()
    expect(attached, ("unhealthy", "ORDERS", "trouble"))
    shutil.rmtree(streams_folder(deployment) / "ORDERS")
    expect(attached)


def test_health_is_not_checked_without_the_permission(deployment, monkeypatch):
    monkeypatch.setattr(kit, "WATCHER", kit.WATCHER.replace("*.HEALTHZ", "none.HEALTHZ"))
    deployment.start()
    overview = deployment.attach().refresh()
    assert mentions(" ".join(overview.unchecked), "HEALTHZ") and overview.complete
    assert "health" not in " ".join(overview.checked) and "Violation" not in deployment.log()


def test_health_details_do_not_close_a_leafnode_link(deployment):
    deployment.start("hub", "max_payload: 32KB\n" + deployment.hub("hub"), jetstream="domain: hub")
    deployment.start("edge", deployment.leaf("hub"), jetstream="domain: edge")
    attached = deployment.attach(on="hub")
    until(lambda: attached.refresh() and len(attached.survey.latest.health) == 2)
    break_store(deployment, "UPLOADS", "edge")
    expect(attached, ("cannot write", "UPLOADS", "trouble"))
    shutil.rmtree(streams_folder(deployment, "edge") / "UPLOADS")
    for _ in range(600):  # each fails the check with an incompressible name, and JSZ counts none
        (streams_folder(deployment, "edge") / secrets.token_hex(100)).mkdir()
    expect(attached, ("unhealthy", "edge", "trouble"))
    assert mentions(" ".join(attached.refresh().gaps), "edge", "HEALTHZ")
    assert "Leafnode connection closed" not in deployment.log("hub")
    (finding,) = expect(deployment.attach(on="edge"), ("unhealthy", "edge", "trouble"))
    assert mentions(finding.evidence.text(), 600)


@pytest.mark.slow
def test_third_restart_is_reported(deployment):
    for name, other in (("e1", "e2"), ("e2", "e1")):
        deployment.start(name, deployment.cluster(name, other), jetstream=None)
    attached = deployment.attach()
    for restarts in (0, 1, 2):
        until(lambda: attached.refresh() and "e2" in attached.survey.latest.varz)
        assert len(attached.survey.latest.restarts.get("e2", ())) == restarts
        assert "restarts" not in [finding.rule for finding in attached.survey.overview.findings]
        deployment.kill("e2")
        deployment.start("e2", deployment.cluster("e2", "e1"), jetstream=None)
    expect(attached, ("restarts", "e2", "trouble"))


def test_service_without_instances_is_a_note(deployment, monkeypatch):
    monkeypatch.setattr(clients, "SERVICE_GRACE", 0.5)

    async def reply(msg):
        await msg.respond(b'{"id": "7", "name": "calc"}')

    deployment.start()
    client, attached = run(deployment.connect()), deployment.attach()
    subscription = run(client.subscribe("$SRV.STATS", cb=reply))
    until(lambda: attached.refresh() and attached.survey.latest.services)
    expect(attached)
    run(subscription.unsubscribe())
    expect(attached, ("service gone", "calc", "note"))
    run(client.subscribe("$SRV.STATS", cb=reply))
    expect(attached)
