"""The doctor diagnoses an audit archive."""

import json
import zipfile
from pathlib import Path

import pytest

from natslab.errors import CommandError
from natslab.loop import run
from tests.kit.external_nats import go, until
from tests.kit.wording import mentions
from tests.operations.doctor.intervals import short_intervals  # noqa: F401
from tests.operations.doctor.kit import add_stream

RELEASED = Path(__file__).parents[2] / "data/released/5f1054a/audit.zip"
MANIFEST = "capture/misc/manifest.json"


def gather(deployment, flags=""):
    path = deployment.folder / "my audit.zip"
    go(f"audit gather -s {deployment.url('admin')} -o '{path}' --no-server-profiles {flags}")
    return path


def doctor(path, flags=""):
    return go(f"natslab doctor '{path}' {flags}")


def found(diagnosis):
    return {(finding.rule, finding.name, finding.level) for finding in diagnosis.findings}


def rewrite(source, target, change):
    """Copy an archive; `change(name, reply)` returns each file's new content, or None to leave it out."""
    with zipfile.ZipFile(source) as old, zipfile.ZipFile(target, "w") as new:
        files = {n: change(n, json.loads(old.read(n))) for n in old.namelist() if n != MANIFEST}
        files[MANIFEST] = {n: tags for n, tags in json.loads(old.read(MANIFEST)).items() if files[n]}
        for name, content in files.items():
            if content:
                new.writestr(name, content if isinstance(content, str) else json.dumps(content))
    return target


def test_released_archive_is_healthy_and_lists_what_was_not_checked():
    result = doctor(RELEASED)
    assert (result.exit_status, result.overview.problems) == (0, [])
    assert (result.overview.counts["streams"], result.overview.counts["consumers"]) == (3, 1)
    assert mentions(result.terminal(), "2026-12-25") and "2026" not in repr(result)
    assert mentions(" ".join(result.overview.unchecked), "closed")
    assert all(phrase in repr(result) for phrase in result.overview.unchecked)


@pytest.mark.slow
@pytest.mark.parametrize("flags", ["", "--no-details"])
def test_full_stream_is_found_after_its_server_has_gone(deployment, flags):
    deployment.start()
    run(add_stream(deployment, "ORDERS", 5, max_msgs=3, discard="new"))
    path = gather(deployment, flags)
    deployment.kill("e1")
    result = doctor(path)
    assert (result.exit_status, found(result)) == (2, {("full", "ORDERS", "trouble")})
    assert result.overview.complete
    assert mentions(result.terminal(), "--archive") and "--archive" not in result.findings[0].line


@pytest.mark.slow
def test_missing_meta_leader_is_a_problem_at_once_and_its_commands_read_the_archive(deployment):
    deployment.start("e1", deployment.cluster("e1", "e2"))
    until(lambda: go(f"server request raft -s {deployment.url('admin')}")[0].facts)
    path = gather(deployment, "--no-details --no-account-endpoints")
    deployment.kill("e1")
    with zipfile.ZipFile(path) as archive:
        assert json.loads(archive.read("capture/clusters/EAST/e1/health/0001.json"))["data"]["errors"]
    result = doctor(path)
    assert result.exit_status == 2 and ("no meta leader", "JetStream", "trouble") in found(result)
    for finding in result.findings:
        assert "--archive" in finding.line
        assert repr(go(finding.line.removeprefix("%nats ")))


@pytest.mark.parametrize("reason", ["stream write error: no space left", "stream catching up"])
def test_failed_health_check_is_a_problem(tmp_path, reason):
    error = {"type": "STREAM", "account": "A", "stream": "ORDERS", "error": reason}

    def fail(name, reply):
        return reply | {"data": {"status": "error", "errors": [error]}} if "/health/" in name else reply

    result = doctor(rewrite(RELEASED, tmp_path / "a.zip", fail))
    (finding,) = result.overview.problems
    assert finding.name == "ORDERS" and reason in finding.sentence
    assert "n1" in repr(go(finding.line.removeprefix("%nats ")))


@pytest.mark.slow
def test_layout_of_the_nats_cli(deployment):
    """It asks no core server for JSZ, and lists connections without their accounts."""

    def as_the_cli(name, reply):
        if "/connections/" in name:
            for connection in reply["data"]["connections"]:
                connection.pop("account", None)
        if "/account_info/" in name:
            reply["data"] = reply["data"]["account_detail"]
        return None if "/core/jetstream_info/" in name else reply

    deployment.start("e1", deployment.hub("e1") + "max_subscriptions: 500")
    deployment.start("core", deployment.leaf("e1"), jetstream=None)
    client = run(deployment.connect("greedy"))
    for _ in range(500):
        run(client.subscribe("news"))
    run(client.flush())
    until(lambda: len(go(f"server list -s {deployment.url('admin')}").rows) >= 2)
    path = gather(deployment)
    result = doctor(rewrite(path, deployment.folder / "cli.zip", as_the_cli))
    assert result.overview.complete and len(result.overview.servers) == 2
    assert {finding.account for finding in result.findings if finding.name == "greedy"} == {"SHOP"}


def test_meta_leader_outside_the_archive_is_a_gap_and_no_outage(tmp_path):
    def follow(name, reply):
        if "/jetstream_info/" in name:
            reply["data"]["meta_cluster"] = {"leader": "west-1", "cluster_size": 6}
        return reply

    result = doctor(rewrite(RELEASED, tmp_path / "east.zip", follow))
    assert result.exit_status == 1 and mentions(" ".join(result.overview.gaps), "west-1")


@pytest.mark.parametrize("kind", ["jetstream_info", "connections", "health"])
@pytest.mark.parametrize("content", [None, "{cut"], ids=["missing", "damaged"])
def test_lost_report_makes_the_result_undetermined(tmp_path, kind, content):
    path = rewrite(
        RELEASED, tmp_path / "a.zip", lambda name, reply: content if f"/{kind}/" in name else reply
    )
    result = doctor(path)
    assert result.exit_status == 1 and mentions(" ".join(result.overview.gaps), "n1")


def test_unusable_files_are_refused(tmp_path):
    def malform(name, reply):
        return reply | {"data": {"account_details": [5]}} if "/jetstream_info/" in name else reply

    (tmp_path / "cut.zip").write_bytes(RELEASED.read_bytes()[:5000])
    with zipfile.ZipFile(tmp_path / "foreign", "w") as archive:
        archive.writestr("README", "hello")
    with zipfile.ZipFile(tmp_path / "huge.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr(MANIFEST, " " * 20_000_000)
    rewrite(RELEASED, tmp_path / "malformed.zip", malform)
    rewrite(RELEASED, tmp_path / "empty.zip", lambda name, reply: None if "/clusters/" in name else reply)
    for name in ("cut.zip", "foreign", "huge.zip", "malformed.zip", "empty.zip", "absent.zip"):
        with pytest.raises(CommandError) as caught:
            doctor(tmp_path / name)
        assert mentions(caught.value, name, "audit gather")


@pytest.mark.parametrize(
    "flags", ["--wait 0s", "--sample", "--subject a", "--password hush", "--system prod"]
)
def test_flags_for_a_live_system_are_refused(flags):
    with pytest.raises(CommandError) as caught:
        doctor(RELEASED, flags)
    assert mentions(caught.value, flags.split()[0]) and "hush" not in str(caught.value)
