"""The commands that findings suggest work during an outage, and with limited credentials.

`kit.expect` runs those of all other findings.
"""

import pytest

from natslab.loop import run
from natslab.operations.doctor import servers
from tests.kit import deployment as kit
from tests.kit.external_nats import ExternalNats, go, until
from tests.operations.doctor.intervals import short_intervals  # noqa: F401
from tests.operations.doctor.kit import add_stream, expect, run_next_steps
from tests.operations.doctor.test_links import add_replicated_stream

pytestmark = pytest.mark.slow


def test_next_steps_work_without_a_meta_leader(tmp_path, monkeypatch):
    monkeypatch.setattr(servers, "ELECTION_GRACE", 0.5)
    with ExternalNats(tmp_path, 3) as shop:
        add_replicated_stream(shop, max_msgs=10)
        flags = f"--tag e1 --max-msgs 1 --discard new --defaults -s {shop.url()}"
        go(f"stream add LONE --subjects lone {flags}")
        go(f"pub lone x -J -s {shop.url()}")
        for name in ("e2", "e3"):
            shop.kill(name)
        attached = shop.attach()
        wanted = {"no meta leader", "stream missing", "full"}
        until(lambda: {finding.rule for finding in attached.refresh().findings} >= wanted, 60, 0.3)
        run_next_steps(attached.survey.overview.findings)
        assert "unhealthy" not in [finding.rule for finding in attached.survey.overview.findings]


@pytest.mark.parametrize("system", ["watcher", None])
def test_next_step_needs_no_permission_that_the_user_lacks(deployment, monkeypatch, system):
    monkeypatch.setattr(kit, "VIEWER", kit.VIEWER.replace("STREAM.INFO.*", "none"))
    deployment.start()
    run(add_stream(deployment, "ORDERS", 5, max_msgs=3, discard="new"))
    expect(deployment.attach(system=system), ("full", "ORDERS", "trouble"))


def test_next_step_finds_a_server_whose_name_is_not_unique(deployment):
    deployment.start("e1", deployment.hub("e1") + "cluster {name: HUB}", jetstream=None)
    conf = deployment.leaf("e1") + "cluster {name: STORE}, server_name: e1, max_connections: 1"
    deployment.start("twin", conf, jetstream=None)
    run(deployment.connect(on="twin"))
    (finding,) = expect(deployment.attach(), ("full", "e1@STORE", "trouble"))
    assert go(finding.line.partition(" ")[2]).json()["cluster"] == "STORE"
