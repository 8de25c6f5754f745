"""natslab on Colab's package versions, in the environment `.venv-colab` that `make browser` creates.

Colab's own front end cannot be run here. Notebook 6, which is among its packages, takes its place.
"""

from __future__ import annotations

import json
import os
import secrets
import socket
import subprocess
import tempfile
from pathlib import Path

import pytest
from playwright.sync_api import expect

from natslab.course.authoring.kernels import jupyter_server_config
from natslab.course.lessons import lessons
from natslab.servers.process.ports import free_port
from tests.browser import without_pane
from tests.browser.jupyter import OURS, Jupyter
from tests.kit.waiting import wait_until
from tests.manual import ROOT

pytestmark = pytest.mark.browser

BIN = ROOT / ".venv-colab" / "bin"
LESSONS = sorted(path.name for path in lessons.shipped().glob("[0-9]*.ipynb"))
CELLS = [
    "%load_ext natslab\n%natslab up\n%nats sub 'orders.>' --as billing",
    "%natslab view routing",
    "%nats pub orders.new hello",
    "%natslab view topology",
    "%%natslab predict copies\nHow many copies?\n- 1\n- 5",
    "%nats sub nothing --wait 10m --as patient",
    "import asyncio\nprint('waiting', flush=True)\nawait asyncio.sleep(600)",
    "import time\nfor _ in range(6000):\n    %nats pub orders.busy hello\n    time.sleep(0.1)",
    "%nats pub orders.after hello",
]


@pytest.fixture(scope="module")
def env():
    if not BIN.is_dir():
        pytest.skip(f"{BIN.parent.name} is missing: run `make browser`")
    variables = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    return variables | {"PATH": f"{BIN}{os.pathsep}{os.environ['PATH']}", "NATSLAB_REQUIRE_PEERS": ""}


@pytest.fixture
def notebook_6(env, tmp_path):
    with tempfile.TemporaryDirectory(prefix="jupyter-") as folder:
        config = jupyter_server_config(Path(folder))
        port, token = free_port(), secrets.token_hex(16)
        config["NotebookApp"] = {"ip": "127.0.0.1", "port": port, "port_retries": 0, "token": token}
        Path(folder, "jupyter_notebook_config.json").write_text(json.dumps(config))
        env = env | {"JUPYTER_CONFIG_DIR": folder, "JUPYTER_RUNTIME_DIR": folder}
        command = [BIN / "python", "-m", "notebook", "--no-browser", "--allow-root"]

        def is_listening():
            assert process.poll() is None
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        with subprocess.Popen(command, cwd=tmp_path, env=env) as process:
            try:
                wait_until(is_listening, 60)
                yield Jupyter(f"http://127.0.0.1:{port}", token, tmp_path, "notebooks")
            finally:
                process.terminate()


def open_in_notebook_6(page, jupyter, name):
    page.goto(f"{jupyter.url}/notebooks/{name}?token={jupyter.token}")
    page.wait_for_function(
        "() => window.Jupyter?.notebook?.kernel?.info_reply?.status"
        " && Jupyter.notebook.kernel.widget_manager",
        timeout=60_000,
    )


def test_installing_natslab_upgraded_nothing(env):
    pins = [line for line in (ROOT / "tests" / "colab-packages.txt").read_text().splitlines() if "==" in line]
    frozen = subprocess.check_output([BIN / "python", "-m", "pip", "freeze"], env=env, text=True)
    assert pins and set(pins) <= set(frozen.lower().replace("_", "-").split())


@pytest.mark.parametrize(
    "lesson", [pytest.param(name, marks=() if name[:2] == "00" else pytest.mark.soak) for name in LESSONS]
)
def test_lesson_gives_its_stored_outputs(env, lesson, tmp_path):
    ran = subprocess.run(
        [BIN / "natslab", "test", lesson], cwd=tmp_path, env=env, capture_output=True, text=True
    )
    assert ran.returncode == 0, ran.stdout[-4000:] + ran.stderr[-2000:]


def test_views_clicks_completion_and_interrupts(browser, notebook_6):
    notebook_6.put("old.ipynb", CELLS)
    with browser.new_page(viewport={"width": 1200, "height": 1000}) as page:
        errors = []
        page.on("pageerror", lambda error: errors.append(f"{error} {error.stack}"))
        open_in_notebook_6(page, notebook_6, "old.ipynb")

        def run(index):
            page.evaluate("i => Jupyter.notebook.get_cell(i).execute(/* stop_on_error */ false)", index)
            return page.locator(".code_cell").nth(index).locator(".output")

        def interrupt():
            page.evaluate("() => Jupyter.notebook.kernel.interrupt()")
            expect(page.locator(".code_cell.running")).to_have_count(0)

        run(0)
        routing = run(1).locator(".nl-picture")
        expect(routing).to_be_visible()
        run(2)
        expect(routing).to_contain_text("orders.new")

        topology = run(3).locator(".natslab.nl")
        server, summary = (topology.locator(f"[data-key='{key}']") for key in ("srv/n1/ring", "sentence"))
        server.click()
        topology.get_by_role("menuitem", name="Freeze").click()
        expect(summary).to_contain_text("frozen")
        server.click()
        topology.get_by_role("menuitem", name="Thaw").click()
        expect(summary).not_to_contain_text("frozen")
        five = run(4).get_by_role("button", name="5", exact=True)
        five.click()
        expect(five).to_have_attribute("aria-pressed", "true")

        complete = "code => new Promise(done => Jupyter.notebook.kernel.complete(code, code.length, done))"
        assert "publish" in page.evaluate(complete, "%nats publ")["content"]["matches"]

        command = run(5)
        expect(topology).to_contain_text("patient")
        interrupt()
        awaiting = run(6)
        expect(awaiting).to_contain_text("waiting")
        interrupt()
        for output in (command, awaiting):
            expect(output.locator(".output_error")).to_be_visible()
            expect(output).not_to_contain_text("Traceback")

        # While a cell runs, views stay live, and a click takes effect when the cell ends.
        run(7)
        expect(routing).to_contain_text("orders.busy")
        one = page.locator(".nl-card").get_by_role("button", name="1", exact=True)
        one.click()
        interrupt()
        expect(one).to_have_attribute("aria-pressed", "true")
        run(8)
        expect(routing).to_contain_text("orders.after")
        assert not list(filter(OURS.search, errors))


def test_lesson_has_simple_pictures_with_replay(browser, notebook_6):
    """Like Colab, Notebook 6 does not give the kernel the id of the running cell."""
    (notebook_6.docs / without_pane.NAME).write_text(json.dumps(without_pane.build_lesson()))
    with browser.new_page(viewport={"width": 1366, "height": 768}) as page:
        open_in_notebook_6(page, notebook_6, without_pane.NAME)

        def run(index):
            page.evaluate("i => Jupyter.notebook.get_cell(i).execute()", index)
            expect(page.locator(".code_cell.running")).to_have_count(0)

        without_pane.check_pictures(run, page.locator(".code_cell").nth, notebook_6.docs)
