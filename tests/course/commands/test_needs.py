"""`%%natslab needs`: a cell that runs only if its peers are installed, and how peers are found."""

from __future__ import annotations

import os
import sys

import pytest
from IPython.core.interactiveshell import InteractiveShell

from natslab.commands import parse
from natslab.course.commands.needs import Section
from natslab.errors import CommandError, ServerError
from natslab.tools.peers import catalogue, rabbitmq
from tests.kit.shell import ipython


@pytest.fixture(scope="module")
def ip():
    shell = ipython()
    shell.run_cell("%load_ext natslab")
    yield shell
    shell.run_cell("%unload_ext natslab")
    InteractiveShell.clear_instance()


@pytest.fixture(autouse=True)
def install(tmp_path, monkeypatch):
    """Hide the machine's programs, and return a function that creates an executable file in `tmp_path`."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    monkeypatch.setattr(sys, "executable", str(tmp_path / "venv" / "python"))
    for variable in (catalogue.REQUIRE_VARIABLE, "NODE_PATH", "NPM_CONFIG_PREFIX", "npm_config_prefix"):
        monkeypatch.delenv(variable, raising=False)

    def create(name, text=""):
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
        return str(path)

    return create


def test_body_runs_with_await_and_magics(ip, install):
    install("bin/helm")
    body = "import asyncio\nawait asyncio.sleep(0)\nlisted = %natslab needs helm\ntext = '''a\n  b'''"
    ip.run_cell(f"%%natslab needs helm\n{body}").raise_error()
    assert ip.user_ns["text"] == "a\n  b"
    assert ip.user_ns["listed"][0]["path"] == catalogue.find("helm") is not None


def test_missing_peer_skips_the_body_and_names_its_installation(ip, install, capsys):
    install("bin/helm")
    ip.run_cell("%%natslab needs helm nats.c\nassert False").raise_error()
    output = capsys.readouterr().out
    assert catalogue.PEERS["cc"].installation in output  # nats.c requires it
    assert catalogue.PEERS["helm"].installation not in output


def test_missing_peer_fails_when_peers_are_required(ip, monkeypatch):
    monkeypatch.setenv(catalogue.REQUIRE_VARIABLE, "1")
    error = ip.run_cell("%%natslab needs helm\nran = True").error_in_exec
    assert isinstance(error, CommandError) and catalogue.PEERS["helm"].installation in str(error)
    assert "ran" not in ip.user_ns


def test_failed_assertion_fails_the_cell_and_the_environment_is_restored(ip, install):
    helm, path = install("venv/helm"), os.environ["PATH"]
    cell = "%%natslab needs helm\nimport shutil\nhelm = shutil.which('helm')\nassert helm is None"
    assert isinstance(ip.run_cell(cell).error_in_exec, AssertionError)
    assert ip.user_ns["helm"] == helm
    assert os.environ["PATH"] == path


@pytest.mark.parametrize(("line", "fails"), [("", True), ("hlem", True), ("helm --help", False)])
def test_body_does_not_run_after_a_wrong_line_or_help(ip, install, line, fails):
    install("bin/helm")
    error = ip.run_cell(f"%%natslab needs {line}\nran = True").error_in_exec
    assert isinstance(error, CommandError) if fails else error is None
    assert "ran" not in ip.user_ns


def test_line_lists_every_peer_with_the_installation_of_missing_ones(install):
    install("bin/helm")
    listed = parse("natslab needs").run()
    assert [entry["name"] for entry in listed] == list(catalogue.PEERS)
    assert catalogue.PEERS["cc"].installation in listed.text()
    assert catalogue.PEERS["helm"].installation not in listed.text()


@pytest.mark.parametrize("folder", ["node_modules", "lesson-37/node_modules", "lib/node_modules"])
def test_npm_packages_are_found_in_a_project_or_globally(install, tmp_path, folder):
    install("bin/node")
    install(f"{folder}/@nats-io/transport-node/package.json")
    assert catalogue.find("nats.js") != str(tmp_path / folder)  # one of two packages is not enough
    install(f"{folder}/@nats-io/jetstream/package.json")
    assert catalogue.environment("nats.js") == {"NODE_PATH": str(tmp_path / folder)}


def test_go_module_is_preferred_to_the_system_package(install):
    install("bin/go")
    module = install("go.mod", "module lessons\n\nrequire github.com/nats-io/nats.go v1.37.0\n")
    assert catalogue.find("nats.go") == module
    assert catalogue.environment("nats.go") == {}


def test_section_restores_a_variable_that_was_unset(monkeypatch):
    monkeypatch.setattr(catalogue, "missing", lambda *peers: [])
    monkeypatch.setattr(catalogue, "environment", lambda *peers: {"PEER_HOME": "here"})
    with (section := Section(("node",))) as runs:
        assert runs and os.environ["PEER_HOME"] == "here"
    assert "PEER_HOME" not in os.environ and "node" in section.text()


def test_missing_broker_or_erlang_is_named(monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))
    for path, fact in ((None, "install"), (str(tmp_path / "rabbitmq-server"), "epmd")):
        monkeypatch.setattr(catalogue, "find", lambda peer, path=path: path)
        with pytest.raises(ServerError, match=fact):
            rabbitmq._find_programs()
