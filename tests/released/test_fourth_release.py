"""Plugins, files and exit statuses of commit 0a38ab6 keep working."""

import asyncio
import json
import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import nats
import pytest

import natslab
from natslab.servers.process.ports import free_port
from tests.kit.streams import go
from tests.kit.waiting import TIMEOUT
from tests.released.checks import RELEASED, key_paths, read_json, terminal

SAMPLES = RELEASED / "0a38ab6"
FACTS = read_json(SAMPLES / "facts.json")


@pytest.fixture(autouse=True)
def samples(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(SAMPLES, tmp_path / "samples"))


@pytest.fixture
def plugin(monkeypatch):
    """Install the plugin for child processes. A new built-in with one of its names would disable it."""
    monkeypatch.setenv("PYTHONPATH", os.path.abspath("plugin"), prepend=os.pathsep)


PLUGIN_VIEW = """
import natslab
recording = natslab.open("tape-plugin")
view = recording.view("subjects", "news.>")
assert view.state.counts == {"news.eu": 2, "news.us": 1}
assert view.table().rows == [["news.eu", "2"], ["news.us", "1"]]
print(view.svg())
recording.export("plugin.html", ["subjects"])
"""


@pytest.mark.slow
def test_plugin_draws_and_exports_its_view(plugin):
    terminal("plugins")
    svg = subprocess.check_output([sys.executable, "-c", PLUGIN_VIEW], text=True)
    assert all(text in svg for text in ("drawn by the shop", "2 sent", "Counted 3."))
    assert "drawn by the shop" in Path("plugin.html").read_text("utf-8")


PLUGIN_IN_A_LAB = """
import json, natslab
with natslab.Lab.start() as lab:
    lab.run("stream add ORDERS --subjects orders --defaults")
    print(json.dumps(lab.run("natslab doctor").json()))
"""


@pytest.mark.slow
def test_plugin_keeps_its_command_and_rules(plugin, lab):
    lab.run("stream add ORDERS --subjects orders --defaults")
    lab.run("consumer add ORDERS billing --pull --defaults")
    lab.run("pub orders hello --count 2 -J")
    backlog = "backlog", "ORDERS", "--server", lab.url
    assert json.loads(terminal(*backlog, "--json")) == [{"Consumer": "billing", "Pending": 2}]
    terminal(*backlog, "--over=-1", status=1)
    findings = terminal("doctor", lab.url, "--wait", "2s", "--json", status=2)
    assert '"custom:retention"' in findings
    findings += subprocess.check_output([sys.executable, "-c", PLUGIN_IN_A_LAB], text=True)
    for kind in ("servers", "consumers", "connections"):
        assert f"Seen in {kind}" in findings


@pytest.mark.slow
def test_workload_exploration_replaces_the_released_result(monkeypatch):
    monkeypatch.setenv("API_TOKEN", "sample-7f3a9c1e")
    terminal(
        "explore", "--workload", "natslab nats pub orders order-1 -J", "--reset", "touch was-reset",
        "--cwd", ".", "--env", "BROKER_URL=$NATS_URL", "--env", "API_TOKEN", "--only", "kill after ack 1",
        "--out", "../explored", "--", sys.executable, "worker.py", cwd="application", status=1,
    )  # fmt: skip
    assert Path("application/was-reset").exists()
    assert Path("explored/run.tape").read_bytes() != (SAMPLES / "explored/run.tape").read_bytes()
    assert "token <$API_TOKEN>" in Path("explored/output.log").read_text("utf-8")


@pytest.mark.slow
def test_scenario_keeps_its_programs_and_schedules():
    scenario = Path("application/scenario.py")
    terminal("explore", scenario, "--only", "kill after ack 1", status=1)
    # This ends the run before the program starts.
    scenario.write_text(f"{scenario.read_text()}\nasync def setup(nc, folder): 1 / 0\n")
    assert natslab.explore(scenario, only=", ".join(FACTS["schedules"])).exit_code == 2
    with pytest.raises(natslab.CommandError):
        natslab.explore(scenario, only="kill beside ack 1")


@pytest.mark.slow
def test_pytest_suite_keeps_its_url_and_session_lab(monkeypatch):
    monkeypatch.setenv("SAMPLE_PORT", str(free_port()))
    command = [sys.executable, "-m", "pytest", "--strict-markers", "application/suite.py"]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0 and "7 passed" in done.stdout, done.stdout


def test_generated_file_is_replaced_unless_it_was_edited():
    edited = shutil.copytree("generated", Path("edited")) / "errors"
    edited.write_bytes(content := b"mine\n" + edited.read_bytes())
    go("cheat --save generated")
    go("cheat --save edited")
    assert len(list(Path("generated").glob("errors*"))) == 1
    assert edited.read_bytes() == content


@pytest.mark.slow
def test_explain_keeps_its_exit_statuses():
    problems = json.loads(terminal("explain", "server.log", "--json"))["problems"]
    assert {problem["entries"][0]["name"] for problem in problems} == {"no-meta-leader", "no-quorum"}
    terminal("explain", "an invented text about teapots", status=1)


def test_explain_keeps_the_names_of_its_entries():
    for name in FACTS["entries"].split():
        assert f'"name": "{name}"' in json.dumps(go(f"natslab explain {name}").json())


@pytest.mark.slow
@pytest.mark.parametrize("command", FACTS["keys"])
def test_json_keeps_its_keys(command, plugin):
    result = json.loads(terminal(*shlex.split(command)[1:], "--json"))
    assert set(FACTS["keys"][command].split()) <= set(key_paths(result))


@pytest.mark.slow
def test_lesson_saved_by_jupyterlab_is_kept_and_restored():
    lesson = "02-subjects-and-wildcards.ipynb"
    terminal("lessons", "course")
    terminal("progress", "course")
    terminal("work", "save", "work.zip", "--folder", "course")
    terminal("work", "restore", "work.zip", "--folder", "restored")
    for folder in ("course", "restored"):
        assert Path(folder, lesson).read_bytes() == (SAMPLES / "course" / lesson).read_bytes()


def test_instrumented_client_is_drawn(lab):
    async def publish():
        async with await nats.connect(lab.url, name="shop") as nc:
            subscription = await nc.subscribe("news")
            await nc.publish("news", b"hello")
            await subscription.next_msg(TIMEOUT)

    go("natslab instrument")
    try:
        asyncio.run(publish())
    finally:
        go("natslab instrument --off")
    assert len(lab.view("routing").state.last.receivers) == 1
