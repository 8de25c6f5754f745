"""`nats audit`: gathering monitoring data into an archive, analysing it, and running reports on it."""

from __future__ import annotations

import json
import zipfile
from pathlib import Path
from typing import Any

import pytest

from natslab.commands.audit.checks import CHECKS
from natslab.commands.common import capture
from natslab.errors import CommandError, NatslabError
from natslab.runtime.lab import Lab
from natslab.servers.process.ports import free_port
from tests.kit.external_nats import ExternalNats, until
from tests.kit.refusals import all_refused, refused
from tests.kit.streams import Bench, go
from tests.kit.systems import posix_only
from tests.kit.wording import mentions


def test_gathered_archive_serves_analysis_and_reports(lab: Lab, go: Bench, tmp_path: Path) -> None:
    watched = "--metadata io.nats.monitor.msgs-critical:50"
    go(f"js stream add {{S}} --subjects {{s}}.> --max-msgs 10 --defaults {watched}")
    go("js consumer add {S} c --pull --defaults")
    go("pub {s}.a x --count 10 -J --as sue")
    path = tmp_path / "a.zip"
    made = go(f"audit gather -o {path}")
    assert (made.servers, made.streams >= 1, path.stat().st_mode & 0o777) == (1, True, 0o600)
    found = {one["check"]["code"]: one for one in go(f"audit analyze {path}")}
    assert found["JETSTREAM_003"]["outcome_string"] == "WARN"
    assert found["JETSTREAM_004"]["examples"]["examples"] == [f"{go.stream} in A: 10 messages"]
    assert found["SERVER_007"]["outcome_string"] == "PASS"
    from_now, then = go("server report connections --account A"), f"--archive {path}"
    assert "sue" in [c["name"] for c in go(f"server report connections --account A {then}")]
    assert [c["name"] for c in from_now] == [
        c["name"] for c in go(f"server report connections --account A {then}")
    ]
    assert go(f"server report connections --state closed {then}").rows == []
    go("js stream rm {S} -f")
    assert go(f"server report jetstream {then}").rows[0][2] == str(made.streams)
    assert repr(go(f"server list {then}")) == repr(go("server list"))
    assert go(f"server report health --host n9 {then}").rows == []
    assert go(f"server request variables {then}")["n1"].data.server_name == "n1"


def server_reports(name: str, cluster: str = "C", **changes: Any) -> dict[str, dict[str, Any]]:
    """Return a healthy server's monitoring replies, with overrides such as VARZ={"cpu": 400}."""
    varz = {
        "version": "2.12.0",
        "mem": 100,
        "cpu": 5.0,
        "cores": 2,
        "auth_required": True,
        "now": "2026-01-01T00:00:00Z",
    }
    jsz = {
        "ha_assets": 3, "memory": 1, "storage": 1,
        "config": {"max_memory": 100, "max_storage": 100, "domain": "d"},
        "meta_cluster": {"leader": "n1", "replicas": [{"name": "n2"}]},
    }  # fmt: skip
    said: dict[str, dict[str, Any]] = {
        "VARZ": varz, "JSZ": jsz, "HEALTHZ": {"status": "ok"}, "LEAFZ": {"leafs": [{"name": "leaf"}]},
        "GATEWAYZ": {"outbound_gateways": {"D": {"configured": True}}},
    }  # fmt: skip
    whole = {what: {**facts, **changes.get(what, {})} for what, facts in said.items()}
    return {
        what: {"server": {"name": name, "cluster": cluster}, "data": facts} for what, facts in whole.items()
    }


def stream(last: int, **config: Any) -> dict[str, Any]:
    state = {"messages": last, "last_seq": last, "bytes": 1, "consumer_count": 0, "num_subjects": 1}
    return {"name": "S", "config": config, "state": state}


def failing_checks(
    path: Path, *servers: dict[str, Any], streams: dict[str, Any] | None = None, account: Any = None
) -> set[str]:
    """Write an archive of these reports and return the codes of the checks that warn or fail."""
    archive = capture.ArchiveWriter()
    for said in servers:
        for what, answer in said.items():
            archive.add(
                capture.SERVER_ARTIFACTS[what],
                answer,
                cluster=answer["server"]["cluster"],
                server=answer["server"]["name"],
            )
    for name, facts in (streams or {}).items():
        cluster = servers[0]["VARZ"]["server"]["cluster"]
        archive.add(capture.STREAM_ARTIFACT, facts, cluster=cluster, server=name, account="A", stream="S")
    if account:
        archive.add("account_info", {"data": account}, cluster="C", server="n1", account="A")
    archive.write(path, {})
    return {
        one["check"]["code"]
        for one in go(f"audit analyze {path}")
        if one["outcome_string"] in ("WARN", "FAIL")
    }


@pytest.mark.parametrize(
    ("code", "changes"),
    [
        ("CLUSTER_001", {"VARZ": {"mem": 900}}),
        ("CLUSTER_002", {"GATEWAYZ": {"outbound_gateways": {}}}),
        ("CLUSTER_003", {"JSZ": {"ha_assets": 1001}}),
        ("LEAF_001", {"LEAFZ": {"leafs": [{"name": "a b"}]}}),
        (
            "META_001",
            {"JSZ": {"meta_cluster": {"leader": "n1", "replicas": [{"name": "n2", "offline": True}]}}},
        ),
        ("META_002", {"JSZ": {"meta_cluster": {"leader": "n2"}}}),
        ("META_002", {"JSZ": {"meta_cluster": {"leader": ""}}}),
        ("SERVER_001", {"HEALTHZ": {"status": "unavailable"}}),
        ("SERVER_002", {"VARZ": {"version": "2.11.0"}}),
        ("SERVER_003", {"VARZ": {"cpu": 190.0}}),
        ("SERVER_004", {"VARZ": {"slow_consumers": 1}}),
        ("SERVER_005", {"JSZ": {"storage": 95}}),
        ("SERVER_006", {"JSZ": {"config": {"domain": "a b"}}}),
        ("SERVER_007", {"VARZ": {"auth_required": False}}),
        ("SERVER_008", {"VARZ": {"leaf": {"tls_cert_not_after": "2026-01-20T00:00:00Z"}}}),
    ],
)
def test_server_problem_triggers_its_check(
    tmp_path: Path, code: str, changes: dict[str, Any], snapshot
) -> None:
    assert failing_checks(tmp_path / "a.zip", server_reports("n1"), server_reports("n2", **changes)) == {code}
    (result,) = (result for result in go(f"audit analyze {tmp_path}/a.zip") if result["examples"])
    assert [result["outcome_string"], *result["examples"]["examples"]] == snapshot


def test_stream_cluster_and_account_checks(tmp_path: Path) -> None:
    path, well = tmp_path / "a.zip", server_reports("n1")
    assert failing_checks(path, well, streams={"n1": stream(100), "n2": stream(95)}) == set()
    assert failing_checks(path, well, streams={"n1": stream(100), "n2": stream(50)}) == {"JETSTREAM_001"}
    assert failing_checks(path, well, streams={"n1": stream(95, max_msgs=100)}) == {"JETSTREAM_003"}
    assert failing_checks(path, server_reports("n1", "a b")) == {"CLUSTER_004"}
    limits = {"decoded_jwt": {"nats": {"limits": {"conn": 10, "subs": -1}}}, "subscriptions": 99}
    assert failing_checks(path, well, account={**limits, "client_connections": 10}) == {"ACCOUNTS_001"}
    assert failing_checks(path, well, account={**limits, "client_connections": 2}) == set()


@pytest.mark.parametrize(("cluster", "domains"), [("C", ("hub", "edge")), ("", ("", ""))])
def test_other_domains_and_single_servers_are_not_peers(
    tmp_path: Path, cluster: str, domains: tuple[str, str]
) -> None:
    differences = {"VARZ": {"mem": 900}, "GATEWAYZ": {"outbound_gateways": {}}}
    servers = [
        server_reports("n1", cluster),
        server_reports("n2", cluster, JSZ={"meta_cluster": {"leader": "n2"}}, **differences),
    ]
    for answers, domain in zip(servers, domains, strict=True):
        for answer in answers.values():
            answer["server"]["domain"] = domain
    streams = {"n1": stream(100, max_msgs=100), "n2": stream(1)}
    assert failing_checks(tmp_path / "a.zip", *servers, streams=streams) == {"JETSTREAM_003"}
    assert mentions(repr(go(f"audit analyze {tmp_path / 'a.zip'}")), "hub") == bool(cluster)


def test_analysis_can_be_saved_and_loaded(tmp_path: Path) -> None:
    failing_checks(tmp_path / "a.zip", server_reports("n1", VARZ={"auth_required": False}))
    made = go(f"audit analyze {tmp_path / 'a.zip'} --save {tmp_path / 'a.json'} --skip server_001")
    assert made.facts["skipped_checks"] == ["SERVER_001"]
    assert json.loads((tmp_path / "a.json").read_text()) == made.json()
    assert repr(go(f"audit analyze --load {tmp_path / 'a.json'}")) == repr(made)
    refused(f"audit analyze {tmp_path / 'a.zip'} --save {tmp_path / 'a.json'}", CommandError, "a.json", "-f")
    assert len(go("audit checks")) == len(CHECKS) == 21


@posix_only
def test_invalid_archives_are_refused(tmp_path, monkeypatch, snapshot):
    monkeypatch.chdir(tmp_path)
    Path("text").write_text("text")
    table = {
        "audit analyze": "--load",
        "audit analyze nowhere.zip": "nowhere.zip",
        "audit analyze text": "text",
        "audit analyze --load text": "text",
        "audit analyze text --skip X_001": "X_001",
        "server report health --archive text": "text",
        "audit analyze /dev/zero": "/dev/zero",
        "server report health --archive /": "/",
    }
    assert all_refused(NatslabError, table) == snapshot


@pytest.mark.slow
@pytest.mark.parametrize("flag", ["", "--no-server-endpoints"])
def test_gather_keeps_streams_of_two_domains_apart(tmp_path: Path, flag: str) -> None:
    address = f"127.0.0.1:{free_port()}"
    for name in ("hub", "edge"):
        (tmp_path / name).mkdir()
    hub = ExternalNats(tmp_path / "hub", conf=f'leafnodes {{listen: "{address}"}}')
    remote = f'{{url: "{hub.url("admin").rpartition("@")[0]}@{address}", account: SYS}}'
    edge = ExternalNats(tmp_path / "edge", conf=f"leafnodes {{remotes: [{remote}]}}")
    for one in (hub, edge):
        conf = one.folder / "e1.conf"
        text = conf.read_text().replace("server_name: e1", f"server_name: {one.folder.name}")
        conf.write_text(text.replace("jetstream {", f"jetstream {{domain: {one.folder.name}, "))
    path, as_admin = tmp_path / "a.zip", f"--server {hub.url('admin')}"
    with hub, edge:
        for one in (hub, edge):
            go(f"stream add S --subjects s --max-msgs 10 --defaults --server {one.url()}")
        go(f"pub s x --count 10 -J --server {edge.url()}")
        until(lambda: len(go(f"server request variables {as_admin}")) == 2)
        assert (
            go(
                f"audit gather -o {path} {flag} --no-server-profiles --no-account-endpoints {as_admin}"
            ).streams
            == 2
        )
    results = {result["check"]["code"]: result for result in go(f"audit analyze {path}")}
    assert results["JETSTREAM_001"]["outcome_string"] == "PASS"
    assert "domain edge" in results["JETSTREAM_003"]["examples"]["examples"][0]


def test_same_name_servers_in_two_domains_are_not_merged(tmp_path: Path) -> None:
    servers = [server_reports("nats-0"), server_reports("nats-0", VARZ={"auth_required": False})]
    for answer in servers[1].values():
        answer["server"]["domain"] = "edge"
    assert failing_checks(tmp_path / "a.zip", *servers) == {"SERVER_007"}


def artifacts(path: Path) -> set[str]:
    with zipfile.ZipFile(path) as archive:
        manifest = json.loads(archive.read("capture/misc/manifest.json"))
    return {tag["Value"] for tags in manifest.values() for tag in tags if tag["Name"] == "artifact_type"}


def test_each_gather_flag_omits_its_artifacts(go: Bench, tmp_path: Path) -> None:
    go.make()
    parts = {
        "server-endpoints": "variables",
        "server-profiles": "profile",
        "account-endpoints": "account_info",
        "streams": "stream_info",
    }
    for flag, artifact in parts.items():
        others = " ".join(f"--no-{other}" for other in parts if other != flag)
        go(f"audit gather -o {tmp_path}/a.zip {others}")
        assert artifacts(tmp_path / "a.zip") & set(parts.values()) == {artifact}


def test_an_archive_is_filtered_like_a_live_report(go: Bench, tmp_path: Path) -> None:
    go("sub 'news.*' --as reader")
    go("pub a b --as writer")
    go(f"audit gather -o {tmp_path}/a.zip --no-server-profiles")
    report = f"server report connections --archive {tmp_path}/a.zip"
    assert [c["name"] for c in go(f"{report} --subject news.eu")] == ["reader"]
    assert go(f"{report} --username nobody").rows == go(f"{report} --tags ssd").rows == []
    assert go(f"server account info A --archive {tmp_path}/a.zip").facts["account_name"] == "A"


def test_analysis_markdown_output(tmp_path: Path, snapshot) -> None:
    expiring = {"tls_cert_not_after": "2026-01-03T00:00:00Z", "auth_required": False}
    replica = stream(1) | {"state": {"last_seq": 1, "num_subjects": 1_000_001}}
    counters = {"num_ack_pending": 0, "num_waiting": 0, "num_pending": 9, "num_redelivered": 0}
    metadata = {"io.nats.monitor.unprocessed-critical": "5"}
    replica["consumer_detail"] = [
        {"name": name, "config": {"metadata": metadata}, "cluster": {"leader": leader}, **counters}
        for name, leader in (("led", "n1"), ("followed", "n2"))
    ]
    servers = [server_reports(name, VARZ=expiring) for name in ("n1", "n2")]
    path = tmp_path / "a.zip"
    failing = failing_checks(path, *servers, streams={"n1": replica})
    assert failing == {"JETSTREAM_002", "JETSTREAM_005", "SERVER_007", "SERVER_008"}
    others = " ".join(f"--skip {check.code}" for check in CHECKS if check.code not in failing)
    assert repr(go(f"audit analyze {path} {others} --max-examples 1 --markdown")) == snapshot


def test_certificate_check_is_skipped_without_tls(tmp_path: Path) -> None:
    failing_checks(tmp_path / "a.zip", server_reports("n1"))
    results = {
        result["check"]["code"]: result["outcome_string"] for result in go(f"audit analyze {tmp_path}/a.zip")
    }
    assert [code for code, outcome in results.items() if outcome != "PASS"] == ["SERVER_008"]
    assert results["SERVER_008"] == "SKIP"


def test_a_leaderless_stream_with_thresholds_fails_and_a_wrong_type_skips_the_check(tmp_path: Path) -> None:
    path, watched = tmp_path / "a.zip", stream(9, metadata={"io.nats.monitor.msgs-critical": "1"})
    leaderless = watched | {"cluster": {"name": "C", "replicas": [{"name": "n2"}]}}
    assert failing_checks(path, server_reports("n1"), streams={"n1": leaderless}) == {"JETSTREAM_004"}
    assert failing_checks(path, server_reports("n1", LEAFZ={"leafs": "x"}, VARZ={"jetstream": None})) == set()
    result = go(f"audit analyze {path}")
    (note,) = result.notes
    assert result.exit_status == 1 and mentions(note, "LEAF_001")
