"""Added doctor rules, on a real server and its audit archive."""

import contextlib
import json
import re
import socket
import sys
import zipfile

import pytest

import natslab
from natslab import extend
from natslab.operations.survey import connections
from tests.extend.examples import RULE, define
from tests.kit.deployment import Deployment
from tests.kit.external_nats import PASSWORD
from tests.kit.waiting import TIMEOUT


def run(line):
    return natslab.commands.parse(line).run()


@contextlib.contextmanager
def connected(address, name):
    """Keep a connection of the user "app" open."""
    host, _, port = address.partition(":")
    with socket.create_connection((host, int(port)), TIMEOUT) as client, client.makefile() as lines:
        options = {"user": "app", "pass": PASSWORD, "name": name, "lang": "go", "verbose": False}
        client.sendall(f"CONNECT {json.dumps(options)}\r\nPING\r\n".encode())
        assert "PONG\n" in lines
        yield


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    """The flags of `doctor` for an external server: "app" for an account, and "all" with the system's."""
    folder = tmp_path_factory.mktemp("shop")
    with Deployment(folder) as deployment, contextlib.ExitStack() as clients:
        deployment.start()
        for name in ("till", "till", ""):
            clients.enter_context(connected(deployment.address("e1"), name))
        url, login = f"nats://{deployment.address('e1')}", f"--password {PASSWORD} --user"
        for line in (
            "stream add ORDERS --subjects orders --defaults",
            "stream add LOGS --subjects logs --max-age 1d --defaults",
            "consumer add LOGS reader --pull --defaults",
        ):
            run(f"{line} -s {url} {login} app")
        run(f"audit gather --no-server-profiles --output {folder}/audit.zip -s {url} {login} admin")
        app = f"{url} {login} app --wait 0s"
        yield {
            "url": url,
            "app": app,
            "all": f"{app} --system-user admin --system-password {PASSWORD}",
            "archive": f"{folder}/audit.zip",
        }


@pytest.mark.parametrize("target", ["app", "all", "archive"])
def test_example_finds_only_the_stream_without_a_limit(shop, target):
    assert run(f"natslab doctor {shop[target]}").exit_status == 0
    define(RULE)
    diagnosis = run(f"natslab doctor {shop[target]} --json")
    added = [entry for entry in json.loads(repr(diagnosis)) if entry["rule"] == "custom:retention"]
    assert [(entry["name"], entry["level"]) for entry in added] == [("ORDERS", "trouble")]
    assert diagnosis.exit_status == 2 and "retention" in " ".join(diagnosis.overview.checked)


def test_overview_of_an_attached_nats_uses_the_latest_definition(shop):
    with natslab.attach(shop["url"], user="app", password=PASSWORD) as attached:
        define(RULE)
        (finding,) = attached.refresh().problems
        assert run(finding.line.lstrip("%")).json()["config"]["name"] == "ORDERS"
        define(RULE.replace("== 0", "!= 0"))
        attached.refresh()
        assert [row[0] for row in attached.view("overview", "retention").table().rows] == ["LOGS"]


def test_rule_is_not_checked_if_the_login_cannot_see_its_reports(shop):
    @extend.rule("census")
    def census(reports):
        return [
            extend.Finding(r, r.account or "-", level="note") for r in reports.servers + reports.consumers
        ]

    limited, full = (run(f"natslab doctor {shop[target]}") for target in ("app", "all"))
    assert "census" in str(limited.overview.unchecked) and "census" not in str(limited.overview.checked)
    assert "census" in str(full.overview.checked) and full.exit_status == 0
    found = {f.name: f.sentence for f in full.findings if f.rule == "custom:census"}
    assert found == {"e1": "-", "reader": "SHOP"}


def report_go_clients(reports):
    return [extend.Finding(c, c.account) for c in reports.connections if c.info.get("lang") == "go"]


@pytest.mark.parametrize("target", ["app", "all", "archive"])
def test_equal_findings_about_the_connections_of_one_client_are_one(shop, target):
    extend.rule("clients")(report_go_clients)
    diagnosis = run(f"natslab doctor {shop[target]}")
    unnamed, till = diagnosis.overview.problems
    assert (unnamed.name, till.name, till.sentence) == ("127.0.0.1", "till", "SHOP")
    assert "2" in till.kind and "1" not in unnamed.kind and "connections" in till.line
    assert diagnosis.exit_status == 2 and "rule clients" in " ".join(diagnosis.overview.checked)


def test_equal_advice_is_given_once_for_all_names(shop):
    extend.rule("owner")(
        lambda reports: [extend.Finding(s, "x", advice="Adopt it.") for s in reports.streams]
    )
    (line,) = (line for line in run(f"natslab doctor {shop['app']}").text().splitlines() if "Adopt" in line)
    assert "ORDERS" in line and "LOGS" in line


@pytest.mark.parametrize("target", ["app", "all", "archive"])
def test_rule_sees_neither_credentials_nor_the_doctors_own_connections(shop, target):
    seen = []
    extend.rule("clients")(lambda reports: seen.extend(reports.connections) or [])
    run(f"natslab doctor {shop[target]}")
    assert {connection.name for connection in seen} == {"till", ""}
    assert not any("authorized_user" in connection.info for connection in seen)


def test_rule_is_not_checked_if_some_connections_were_not_read(shop, monkeypatch):
    monkeypatch.setattr(connections, "MAX_CONNECTIONS", 2)
    extend.rule("clients")(report_go_clients)
    overview = run(f"natslab doctor {shop['app']}").overview
    assert "rule clients" in " ".join(overview.unchecked) and "rule clients" not in " ".join(overview.checked)


def test_rule_is_not_checked_if_an_archive_lacks_connections(shop, tmp_path):
    with zipfile.ZipFile(shop["archive"]) as whole, zipfile.ZipFile(tmp_path / "cut.zip", "w") as cut:
        for name in whole.namelist():
            cut.writestr(name, re.sub(rb'("total": ?)', rb"\g<1>9", whole.read(name)))
    extend.rule("clients")(report_go_clients)
    assert "rule clients" in " ".join(run(f"natslab doctor {tmp_path}/cut.zip").overview.unchecked)


def test_rule_cannot_change_the_reports_or_hide_a_finding(shop):
    @extend.rule("first")
    def first(reports):
        for stream in reports.streams:
            stream.info["config"].clear()
            yield extend.Finding(stream, "x")

    define(RULE)
    problems = run(f"natslab doctor {shop['archive']}").overview.problems
    assert [f.rule for f in problems if f.name == "ORDERS"] == ["custom:first", "custom:retention"]


BROKEN = {
    "raises": (lambda reports: reports.streams[0].info["nope"], "KeyError"),
    "exits": (lambda reports: sys.exit(0), "SystemExit"),
    "returns nothing": (lambda reports: None, "NoneType"),
    "yields text": (lambda reports: ["bad"], "str"),
    "names a resource": (lambda reports: [extend.Finding("ORDERS", "x")], "Resource"),
    "unknown level": (lambda reports: [extend.Finding(reports.streams[0], "x", level="fatal")], "fatal"),
}


@pytest.mark.parametrize(("function", "cause"), BROKEN.values(), ids=BROKEN)
def test_broken_rule_is_named_and_the_health_is_unknown(shop, function, cause):
    healthy = run(f"natslab doctor {shop['archive']}")
    extend.rule("oops")(function)
    diagnosis = run(f"natslab doctor {shop['archive']}")
    note, *others = diagnosis.findings
    assert diagnosis.exit_status == 1 and "incomplete" in diagnosis.terminal().splitlines()[0]
    assert (note.name, others) == ("oops", healthy.findings)
    assert __name__ in note.kind and cause in note.sentence and "oops" not in str(diagnosis.overview.checked)
    define(RULE)
    assert run(f"natslab doctor {shop['archive']}").exit_status == 2


def test_broken_rule_leaves_the_reports_complete_and_suggests_the_traceback(shop):
    extend.rule("oops")(lambda reports: 1 / 0)
    diagnosis = run(f"natslab doctor {shop['app']}")
    assert diagnosis.overview.complete and diagnosis.findings[0].line == "%natslab plugins"
