"""Options of `attach`, `use`, `status`, `doctor`, `sample` and `metrics` with an external NATS."""

import html
import re

import pytest

import natslab
from natslab.errors import ClientError, CommandError, LabError, Timeout
from natslab.loop import run
from natslab.runtime.session import current_session
from tests.kit import troubles
from tests.kit.external_nats import PASSWORD, go, until
from tests.kit.ports import closed_port
from tests.kit.refusals import all_refused, refused
from tests.kit.wording import mentions, stable

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def own_contexts(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))


@pytest.fixture
def url():
    """An address that refuses connections."""
    with closed_port() as port:
        yield f"127.0.0.1:{port}"


def test_bad_options_are_refused_before_connecting(url, snapshot):
    table = {
        "attach": "attach",
        "attach URL --every 500ms": "--every",
        "attach URL --name lab": "--name",
        "doctor --wait 11m": "--wait 10m",
        "doctor --wait 0s": "attach",
        "metrics URL --port 9": "--dir",
    }
    texts = all_refused(
        CommandError, {command.replace("URL", url): facts for command, facts in table.items()}, "natslab {}"
    )
    assert list(texts.values()) == snapshot
    with pytest.raises(CommandError, match="pasword"):
        natslab.attach(url, pasword="x")
    assert refused("natslab use shop", LabError, "shop") == snapshot
    assert not mentions(refused(f"natslab attach {url}", ClientError, url), "%natslab status")
    assert repr(go("natslab detach")) == snapshot


def test_a_second_attach_closes_the_first(shop):
    first = shop.attach()
    shop.attach(name="second")
    assert all(observer.client.is_closed for observer in first.survey.observers)
    assert current_session().attached.name == "second"


def test_system_login_does_not_inherit_the_main_credentials(shop):
    result = go(f"natslab attach {shop.url('viewer')} --system-user watcher --system-password {PASSWORD}")
    assert result.json()["accounts"] == ["SYS", "SHOP"]
    refused(f"natslab attach {shop.url('viewer')} --system-inbox-prefix mine", ClientError)


def test_the_selected_context_is_the_default(shop):
    go(f"context add prod --server {shop.url('viewer')} --select")
    assert go("natslab attach").json() == {"name": "prod", "accounts": ["SHOP"]}


def test_the_doctors_next_step_names_the_context_and_the_domain(deployment):
    deployment.start(jetstream="domain: hub")
    run(troubles.full(deployment))
    go(f"context add prod --server {deployment.url()} --js-domain hub")
    result = go("natslab doctor prod --wait 0s")
    (finding,) = result.findings
    assert mentions(finding.line, "--context prod", "--js-domain hub") and result.exit_status == 2
    assert finding.advice in repr(result) and "--wait" not in repr(result)
    assert f"<p>EXPORTS: {html.escape(finding.advice)}" in result._repr_mimebundle_()["text/html"]


@pytest.mark.parametrize("style", ["URLs", "flags", "environment"])
def test_the_doctors_next_steps_need_only_the_password(deployment, monkeypatch, style):
    deployment.start("e1", "max_subscriptions: 300")
    run(troubles.full(deployment))
    client = run(deployment.connect("greedy"))
    for _ in range(300):
        run(client.subscribe("news"))
    run(client.flush())
    address = f"nats://{deployment.address('e1')}"
    login = f"{deployment.url('viewer')} --system {deployment.url('watcher')}"
    if style != "URLs":
        login = f"{address} --user viewer --system-user watcher --system-password {PASSWORD}"
        login += f" --password {PASSWORD}" * (style == "flags")
    if style == "environment":
        monkeypatch.setenv("NATS_PASSWORD", PASSWORD)
    lines = [finding.line for finding in go(f"natslab doctor {login} --wait 0s").findings]
    assert {line.split()[0] for line in lines} == {"%js", "%nats"}
    for line in lines:
        assert PASSWORD not in line
        assert repr(go(line.partition(" ")[2].replace("PASSWORD", PASSWORD)))


def test_metrics_prints_series_and_rules_and_writes_config(shop, snapshot):
    assert re.search(r"^nats_\w+\{.*e1", repr(go(f"natslab metrics {shop.url('admin')}")), re.MULTILINE)
    assert repr(go("natslab metrics --rules")).count("- alert:") == 12
    attached = shop.attach()
    assert stable(repr(go(f"natslab metrics --dir {shop.folder}/monitoring"))) == snapshot
    assert (shop.folder / "monitoring/prometheus.yml").exists()
    running = repr(attached.served)
    go("natslab metrics --stop")
    assert repr(attached.served) != running


def test_the_doctor_suggests_a_sample_and_takes_it(shop, monkeypatch):
    monkeypatch.setattr("natslab.operations.doctor.clients.MIN_SPAN", 0.001)
    run(troubles.never_answered(shop))

    async def click():
        for _ in range(100):  # fills a sample at once
            await tracker.publish("shop.clicks")

    async def start_clicking():
        shop.repeat(click)

    (finding,) = until(lambda: go(f"natslab doctor {shop.url()} --wait 200ms").findings)
    assert mentions(finding.line, "%natslab doctor", shop.address("e1"), "--sample")
    tracker = run(shop.connect("tracker"))
    run(start_clicking())
    assert "shop.clicks" in [f.name for f in go(f"natslab doctor {shop.url()} --wait 0s --sample").findings]


def test_server_commands_report_a_missing_meta_leader(deployment, snapshot):
    deployment.start("e1", deployment.cluster("e1", "e2"))
    system = f"-s {deployment.url('admin')}"
    until(lambda: go(f"server request raft {system}")[0].facts)
    table = {"raft step-down": "meta", "raft peer-remove e2 -f": "meta", "request jetstream --leader": "meta"}
    assert all_refused(Timeout, table, f"server {{}} {system} --timeout 1s") == snapshot
    (warning,) = go(f"server report jetstream {system}").notes
    assert mentions(warning, "meta", 1, 2)
    assert repr(go(f"server check meta --expect 2 --lag-critical 1 --seen-critical 1s {system}")) == snapshot


def test_the_next_step_for_a_server_uses_the_system_context(deployment, monkeypatch):
    monkeypatch.setattr("natslab.operations.doctor.servers.RESTART_GRACE", 0.2)
    deployment.start("e1", deployment.cluster("e1", "e2"))
    for name, user in (("prod", "app"), ("prod-sys", "admin")):
        go(f"context add {name} --server {deployment.url(user)}")
    findings = go("natslab doctor prod --system prod-sys --wait 1ms").findings
    assert findings and all(
        mentions(finding.line, "%nats server", "--context prod-sys") for finding in findings
    )


def test_replies_that_are_not_monitoring_reports_are_ignored(deployment):
    deployment.start(accounts=False, jetstream=None)
    server = f"-s {deployment.url('')}"
    refused(f"server list {server} --timeout 30s", Timeout, "$SYS.REQ.SERVER.PING.VARZ")
    impostor = go(f"reply '$SYS.REQ.SERVER.PING.VARZ' text {server}")
    try:
        refused(f"server list {server} --timeout 300ms", Timeout, "$SYS.REQ.SERVER.PING.VARZ")
    finally:
        impostor.stop()
