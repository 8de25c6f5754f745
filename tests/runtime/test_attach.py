"""Attaching is harmless, commands go to the intended target, and failures are explained."""

import json
import re
import signal
import subprocess
import sys

import pytest

import natslab
from natslab import ClientError, CommandError, Lab, LabError
from natslab.loop import run
from tests.kit import troubles
from tests.kit.external_nats import PASSWORD, ExternalNats, go, until
from tests.kit.refusals import all_refused, refused
from tests.kit.wording import mentions

pytestmark = pytest.mark.slow


def test_attach_uses_only_the_expected_subjects(tmp_path):
    with ExternalNats(tmp_path, conf="trace: true\ntrace_verbose: true") as shop:
        with shop.attach("app", "admin") as attached:
            before = attached.refresh().cost.requests
            assert attached.refresh().cost.requests - before == 7  # twice a minute
        sent = re.findall(r"cid:(\d+) .*<<- \[H?(PUB|SUB) (\S+)", shop.log())
        assert len({cid for cid, _, _ in sent}) == 2
        for cid in {cid for cid, _, _ in sent}:
            assert next(s for c, op, s in sent if (c, op) == (cid, "PUB")) == "$SYS.REQ.USER.INFO"
        heard = {re.sub(r"\w{22}", "ID", s) for _, op, s in sent if op == "SUB"}
        assert heard == {"_INBOX.natslab.ID.*", "$SYS.SERVER.*.LAMEDUCK"}
        pings = {f"$SYS.REQ.SERVER.{report}" for report in ("PING.VARZ", "ID.CONNZ", "ID.JSZ", "ID.HEALTHZ")}
        others = {"$SYS.REQ.USER.INFO", "$SRV.STATS", "$JS.API.INFO"}
        assert {re.sub(r"\w{56}", "ID", s) for _, op, s in sent if op == "PUB"} == others | pings
        until(lambda: "watching" not in repr(go(f"server report connections -s {shop.url('admin')}")))


def test_mutating_commands_need_force(shop):
    attached = shop.attach("app", "admin")
    for line in ("stream add S --subjects s --defaults", "pub s x -J", "kv add B", "sub s --queue q"):
        refused(line, CommandError, "shop", "-f")
        go(f"{line} -f")
    for line in ("trace s --deliver", "schema request $JS.API.STREAM.DELETE.S", "stream rm S"):
        refused(line, CommandError, "shop", "-f")
    assert go("stream info S").json()["state"]["messages"] == 1
    assert "e1" in repr(go("server list"))
    assert go("natslab status").json()["cost"]["connections"] == 2
    refused("natslab kill e1", LabError, "shop")
    (job,) = attached.jobs.values()
    go("natslab detach")
    assert job.ended


def test_commands_follow_the_target_with_a_lab_and_attach(shop):
    with Lab.up() as lab:
        ours = lab.view("overview")
        attached = shop.attach("app")
        ours._act("nats stream add OURS --subjects s --defaults -f")  # a click in a view of the lab
        assert "OURS" not in repr(go("stream ls"))
        assert (ours.scene().lab, attached.view("overview").scene().lab) == ("lab", "shop")
        go("natslab use lab")
        assert "OURS" in repr(go("stream ls"))
        go("natslab use shop")
        go("natslab up")
        assert "OURS" in repr(go("stream ls"))
    with pytest.raises(LabError, match="natslab use shop"):
        go("stream rm OURS -f")


def test_attach_reads_a_context_or_nats_url(shop, monkeypatch, tmp_path, snapshot):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    go(f"context add prod --server {shop.url('')} --user viewer --password {PASSWORD}")
    result = go(f"natslab attach prod --system-user watcher --system-password {PASSWORD}")
    assert result.json() == {"name": "prod", "accounts": ["SYS", "SHOP"]}
    assert repr(result) == snapshot
    refused("natslab attach prdo", CommandError, "prdo", "prod")
    go("context unselect")
    monkeypatch.setenv("NATS_URL", shop.url("watcher"))
    assert go("natslab attach").json()["accounts"] == ["SYS"]


@pytest.mark.parametrize(
    ("operation", "subject"), [("publish", "$SYS.REQ.USER.INFO"), ("subscribe", "_INBOX.natslab.>")]
)
def test_attach_stops_at_the_first_permissions_violation(tmp_path, operation, subject):
    user = f'{{user: narrow, password: {PASSWORD}, permissions: {{{operation}: "shop.>"}}}}'
    with ExternalNats(tmp_path, users=user) as shop:
        refused(f"natslab attach {shop.url('narrow')}", ClientError, subject)
        assert shop.log().count("Violation") == 1


def test_unusable_credentials_and_subjects_are_explained(shop, snapshot):
    text = refused(f"natslab attach {shop.url('nobody').removeprefix('nats://')}", ClientError)
    assert "authorization violation" in text.lower() and PASSWORD not in text
    for first, second in (("viewer", "app"), ("watcher", "admin")):
        command = f"natslab attach {shop.url(first)} --system {shop.url(second)}"
        assert refused(command, ClientError, "--system") == snapshot(name=first)
    shop.attach(system=None)
    assert refused("server list", ClientError, "--system") == snapshot
    assert refused("natslab sample 'shop.>' -f", ClientError, "shop.>") == snapshot
    subjects = {subject: subject for subject in (">", "*.>", "_INBOX.>", "$JS.EVENT.ADVISORY.>")}
    assert all_refused(CommandError, subjects, "natslab sample '{}' -f") == snapshot


@pytest.mark.parametrize("system", ["watcher", None])
def test_disabled_jetstream_is_reported_as_a_gap(tmp_path, system, snapshot):
    with ExternalNats(tmp_path, jetstream=False) as shop:
        seen = shop.attach(system=system).refresh()
        assert seen.complete and mentions(seen.gaps[0], "JetStream")
        assert seen.gaps == snapshot


def test_monitoring_recovers_after_a_disconnect(shop, snapshot):
    attached = shop.attach()
    shop.kill("e1")
    until(lambda: not any(observer.client.is_connected for observer in attached.survey.observers))
    assert attached.refresh().gaps == snapshot
    assert go("natslab doctor").exit_status == 1
    shop.start("e1")
    until(lambda: attached.refresh().complete)
    assert not attached.refresh().findings
    assert attached.view("overview").describe() == snapshot


def test_a_saved_tape_has_the_verdict_and_no_secret(shop, tmp_path):
    run(troubles.full(shop))
    shop.attach().refresh()
    go(f"natslab save {tmp_path / 'tape'}")
    assert PASSWORD not in (tmp_path / "tape").read_text()
    assert natslab.open(tmp_path / "tape").view("overview").state.findings[0].name == "EXPORTS"


def test_doctor_exit_status_and_output_in_a_terminal(shop):
    def doctor(user, *more):
        line = [sys.executable, "-m", "natslab", "doctor", shop.url(user), "--wait", "0s", *more]
        return subprocess.run(line, capture_output=True, text=True, check=False)

    assert doctor("viewer").returncode == 0
    assert doctor("nobody").returncode == 1
    run(troubles.full(shop))
    done = doctor("viewer")
    assert done.returncode == 2 and "natslab nats stream info EXPORTS" in done.stdout
    assert [one["rule"] for one in json.loads(doctor("watcher", "--json").stdout)] == ["full"]


def test_guard_covers_explicit_urls_and_risky_subscriptions(shop):
    shop.attach("app")
    for line in (f"pub s x -s {shop.url()}", "sub '>'", "sub s --match-replies", "events --all"):
        refused(line, CommandError, "shop", "-f")
    go("stream add DRY --subjects s --defaults --dry-run")
    assert "DRY" not in repr(go("stream ls"))


def test_denied_requests_are_not_sent_until_a_reload(shop):
    go(f"kv add K -s {shop.url()}")
    shop.attach()
    for line in ("service ls", "kv watch K", "kv get K a", "stream purge KV_K -f"):
        assert re.search(r"\$(SRV|JS\.API|KV)\.", refused(line, ClientError))
    assert "SHOP" in repr(go("server report connections --as bob"))
    assert "Violation" not in shop.log()
    conf = shop.folder / "e1.conf"
    conf.write_text(conf.read_text().replace('"$SRV.STATS",', '"$SRV.STATS", "news",'))
    shop.processes["e1"].send_signal(signal.SIGHUP)
    until(lambda: "Reloaded server configuration" in shop.log())
    go("pub news x -f")


def test_errors_name_no_password_and_no_lab(shop):
    shop.attach()
    url = shop.url()
    for line in (
        f"natslab attach {url} {url}",
        f"natslab attach --context {url}",
        f"natslab use {url.removeprefix('nats://')}",
        f"natslab use {url.replace(PASSWORD, PASSWORD * 9)}",
        "stream ls --user app --password wrong",
    ):
        text = refused(line, natslab.NatslabError)
        assert PASSWORD not in text and not mentions(text, "lab")


def test_doctor_and_its_suggestions_use_nats_context(shop, monkeypatch, tmp_path):
    run(troubles.full(shop))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    go(f"context add prod --server {shop.url('viewer')}")
    monkeypatch.setenv("NATS_CONTEXT", "prod")
    (found,) = go("natslab doctor --wait 0s").findings
    assert go(found.line).config.name == "EXPORTS"


def test_doctor_fails_when_it_cannot_see_the_streams(tmp_path):
    user = f'{{user: narrow, password: {PASSWORD}, permissions: {{publish: "$SYS.REQ.>"}}}}'
    with ExternalNats(tmp_path, users=user) as shop:
        assert go(f"natslab doctor {shop.url('narrow')} --wait 0s").exit_status == 1


def test_second_poll_runs_early_and_automatically(shop, monkeypatch):
    monkeypatch.setattr("natslab.operations.survey.source.SECOND_POLL_DELAY", 0.2)
    run(troubles.no_limits(shop))
    attached = shop.attach(every=3600)
    until(lambda: any(entry.before for entry in attached.survey.latest.streams.values()))
