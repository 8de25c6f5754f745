"""The `natslab` command-line program, run as a subprocess."""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import nbformat
import psutil
import pytest
from nbclient import NotebookClient

from natslab.course.authoring.execute import static_page
from natslab.course.authoring.kernels import jupyter_server_config
from natslab.course.lessons.lessons import lay_out, shipped
from natslab.errors import CommandError
from natslab.loop import run
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.process.ports import free_port
from tests.kit.systems import posix_only
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions

ROOT = Path(__file__).parents[2]
NATSLAB = [sys.executable, "-m", "natslab"]


@pytest.fixture
def env(tmp_path: Path) -> dict[str, str]:
    return {
        **os.environ,
        "PYTHONPATH": str(ROOT),
        "IPYTHONDIR": str(tmp_path / "ipython"),
        "JUPYTER_CONFIG_DIR": str(tmp_path / "config"),
        "JUPYTER_RUNTIME_DIR": str(tmp_path / "runtime"),
        "JUPYTERLAB_SETTINGS_DIR": str(tmp_path / "settings"),
        "JUPYTERLAB_WORKSPACES_DIR": str(tmp_path / "workspaces"),
    }


@pytest.fixture
def natslab(tmp_path: Path, env: dict[str, str]) -> Callable[..., subprocess.CompletedProcess[str]]:
    """`natslab("doctor")` runs the program in a temporary directory and returns the completed process."""
    (tmp_path / "work").mkdir()

    def go(*args: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [*NATSLAB, *args],
            cwd=tmp_path / "work",
            env=env,
            input=stdin,
            capture_output=True,
            text=True,
            timeout=110,
        )

    return go


def notebook(path: Path, *cells: str) -> Path:
    made: Any = nbformat.v4.new_notebook()  # type: ignore[no-untyped-call]
    made.cells = [nbformat.v4.new_code_cell(c) for c in cells]  # type: ignore[no-untyped-call]
    nbformat.write(made, path)  # type: ignore[no-untyped-call]
    return path


Run = Callable[..., subprocess.CompletedProcess[str]]


@pytest.mark.slow
def test_help_and_version(natslab: Run) -> None:
    done = natslab("--help")
    assert done.returncode == 0
    assert all(name in done.stdout for name in ("lab", "run", "test", "doctor", "nats"))
    assert natslab("--version").stdout.startswith("natslab, version ")
    assert natslab("nonsense").returncode != 0


@pytest.mark.slow
def test_doctor_finds_nats_server(natslab: Run) -> None:
    done = natslab("doctor")
    assert done.returncode == 0, done.stdout + done.stderr
    assert mentions(done.stdout, "nats-server", "good")


@pytest.mark.slow
def test_doctor_reports_missing_nats_server(natslab: Run, env: dict[str, str]) -> None:
    env["NATSLAB_NATS_SERVER"] = "/nowhere/nats-server"
    done = natslab("doctor")
    assert done.returncode == 1
    assert "FAILED" in done.stdout and mentions(done.stderr.splitlines()[0], "not met", "nats-server")
    assert "Traceback" not in done.stderr


@pytest.mark.slow
def test_run_writes_a_self_contained_html_page(natslab: Run, tmp_path: Path) -> None:
    notebook(
        tmp_path / "work" / "good.ipynb",
        "%load_ext natslab\n%natslab up",
        "%nats sub orders.> --as audit\n%nats pub orders.new '<script>alert(1)</script>'",
        "%natslab picture routing",
        "%natslab view routing",
        "%natslab down",
    )
    done = natslab("run", "good.ipynb", "-o", "page.html")
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("good.ipynb: 5 cells in ")
    assert "WARNING" not in done.stderr
    text = (tmp_path / "work" / "page.html").read_text()
    assert "data:image/svg+xml;base64," in text
    assert "[routing] the live view" in text
    assert 'src="http' not in text and "<script>alert(1)" not in text


@pytest.mark.slow
def test_run_reports_the_failing_cell(natslab: Run, tmp_path: Path) -> None:
    path = notebook(
        tmp_path / "work" / "bad.ipynb", "1/0", "%load_ext natslab\n%natslab up", "%nats req nobody x", "1/0"
    )
    book = nbformat.read(path, as_version=4)
    book.cells[0].metadata.tags = ["raises-exception"]  # it is meant to fail
    nbformat.write(book, path)
    done = natslab("run", "bad.ipynb")
    assert done.returncode == 1
    assert done.stderr.startswith("bad.ipynb: code cell 3 failed: NoResponders: ")
    assert "no subscribers on nobody" in done.stderr
    assert "Traceback" not in done.stderr
    assert (tmp_path / "work" / "bad.html").exists()


@pytest.mark.slow
def test_run_reports_a_cell_timeout(natslab: Run, tmp_path: Path) -> None:
    # The first cell is empty: any that runs could exceed the limit on a busy machine.
    notebook(tmp_path / "work" / "slow.ipynb", "", "import time; time.sleep(60)")
    done = natslab("run", "slow.ipynb", "--timeout", "1")
    assert done.returncode == 1
    assert "code cell 2 took longer than 1 s" in done.stderr


@pytest.mark.slow
def test_run_exits_quietly_on_sigint(env: dict[str, str], tmp_path: Path) -> None:
    path = notebook(tmp_path / "long.ipynb", "import time\nopen('begun', 'x').close()\ntime.sleep(60)")
    with subprocess.Popen([*NATSLAB, "run", path], env=env, cwd=tmp_path, stderr=subprocess.PIPE) as process:
        while not (tmp_path / "begun").exists() and process.poll() is None:
            time.sleep(0.02)
        process.send_signal(signal.SIGINT)
        _, stderr = process.communicate(timeout=TIMEOUT)
    assert (process.returncode, stderr) == (130, b"")


@pytest.mark.slow
def test_run_reports_bad_input_and_output_paths(natslab: Run, tmp_path: Path) -> None:
    missing = natslab("run", "nope.ipynb")
    assert missing.returncode == 1 and mentions(missing.stderr, "nope.ipynb")
    (tmp_path / "work" / "text.ipynb").write_text("hello")
    done = natslab("run", "text.ipynb")
    assert done.returncode == 1 and mentions(done.stderr, "text.ipynb") and "Traceback" not in done.stderr
    notebook(tmp_path / "work" / "good.ipynb", "1")
    done = natslab("run", "good.ipynb", "-o", "nowhere/page.html")
    assert done.returncode == 1 and "cannot be written" in done.stderr


@pytest.mark.slow
def test_test_command_compares_stored_outputs(natslab: Run, tmp_path: Path) -> None:
    work = tmp_path / "work"
    notebook(work / "same.ipynb", "%load_ext natslab\n%natslab up", "%nats pub a b", "%natslab down")
    made: Any = nbformat.read(work / "same.ipynb", as_version=4)  # type: ignore[no-untyped-call]
    NotebookClient(made, kernel_name="python3", resources={"metadata": {"path": str(ROOT)}}).execute()
    nbformat.write(made, work / "same.ipynb")  # type: ignore[no-untyped-call]
    saved = (work / "same.ipynb").read_text(encoding="utf-8")
    (work / "same.ipynb").write_text(saved, encoding="utf-16")  # as a Windows shell does
    before = sorted(work.iterdir())
    done = natslab("test", "same.ipynb")
    assert done.returncode == 0, done.stdout
    assert "3 passed" in done.stdout
    assert sorted(work.iterdir()) == before
    made.cells[1].outputs[0].data["text/plain"] = "Published 2 bytes to a"
    nbformat.write(made, work / "same.ipynb")  # type: ignore[no-untyped-call]
    done = natslab("test", "same.ipynb")
    assert done.returncode == 1 and "1 failed, 2 passed" in done.stdout
    missing = natslab("test", "nope.ipynb")
    assert missing.returncode == 1 and mentions(missing.stderr, "nope.ipynb")


@pytest.mark.slow
def test_nats_requires_a_server_and_a_valid_subcommand(natslab: Run) -> None:
    done = natslab("nats", "pub", "a", "b")
    assert done.returncode == 1
    assert len(done.stderr.splitlines()) == 2 and mentions(done.stderr, "--server", "NATS_URL")
    done = natslab("nats", "pbu", "a")
    assert done.returncode == 1 and "Did you mean pub" in done.stderr
    assert "Usage: natslab nats publish" in natslab("nats", "pub", "--help").stdout


@pytest.mark.slow
def test_nats_pub_reaches_nats_sub(natslab: Run, fleet: Fleet, env: dict[str, str], tmp_path: Path) -> None:
    url = fleet.url()
    listener = subprocess.Popen(
        [*NATSLAB, "nats", "-s", url, "sub", "orders.>", "--count", "2"],
        env=env, cwd=tmp_path, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
    )  # fmt: skip
    end = time.monotonic() + 30
    while "orders.>" not in str(run(fleet.query("n1", "connz", acc="A", subscriptions=True))):
        assert time.monotonic() < end
        time.sleep(0.05)
    assert (
        natslab("nats", "pub", "orders.new", "it's {=here}", "-s", url).stdout
        == "Published 12 bytes to orders.new\n"
    )
    done = natslab("nats", "-s", url, "pub", "orders.file", "--force-stdin", stdin="from a file\n")
    assert done.returncode == 0, done.stderr
    out, error = listener.communicate(timeout=TIMEOUT)
    assert listener.returncode == 0, error
    assert out.splitlines() == ["#1  orders.new  it's {=here}", "#2  orders.file  from a file\\n"]


class TestCopyLessons:
    @pytest.fixture
    def source(self, tmp_path: Path) -> Path:
        source = tmp_path / "source"
        source.mkdir()
        for name in ("00-a.ipynb", "01-b.ipynb"):
            (source / name).write_text(json.dumps({"cells": []}))
        (source / "sanitize.cfg").write_text("")
        return source

    def test_first_copy_creates_all_lessons(self, source: Path, tmp_path: Path) -> None:
        assert lay_out(source, tmp_path / "mine") == []
        assert sorted(p.name for p in (tmp_path / "mine").glob("*.ipynb")) == ["00-a.ipynb", "01-b.ipynb"]
        assert lay_out(source, tmp_path / "mine") == []

    def test_copies_have_no_outputs(self, tmp_path: Path) -> None:
        lay_out(shipped(), tmp_path)
        copies = [nbformat.read(p, as_version=4) for p in sorted(tmp_path.glob("*.ipynb"))]
        assert len(copies) >= 5
        code = [c for nb in copies for c in nb.cells if c.cell_type == "code"]
        assert not any(c.outputs or c.execution_count for c in code)

    def test_edited_copies_are_kept(self, source: Path, tmp_path: Path) -> None:
        mine = tmp_path / "mine"
        lay_out(source, mine)
        (mine / "00-a.ipynb").write_text("my work")
        (mine / "notes.txt").write_text("mine")
        newer = json.dumps({"cells": [{"cell_type": "raw", "source": "a newer lesson"}]})
        (source / "00-a.ipynb").write_text(newer)
        (source / "01-b.ipynb").write_text(newer)
        assert lay_out(source, mine) == ["00-a.ipynb"]
        assert (mine / "00-a.ipynb").read_text() == "my work"
        assert "a newer lesson" in (mine / "01-b.ipynb").read_text()
        assert (mine / "notes.txt").read_text() == "mine"
        assert lay_out(source, mine) == ["00-a.ipynb"]

    def test_copy_only_resaved_by_jupyterlab_is_updated(self, tmp_path: Path) -> None:
        source, mine = tmp_path / "source", tmp_path / "mine"
        source.mkdir()
        for text in ("%nats pub a\n1", "%nats pub b"):
            book = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(text, id="a")])
            (source / "00-a.ipynb").write_text(json.dumps(book))
            assert lay_out(source, mine) == []
            copy = nbformat.read(mine / "00-a.ipynb", as_version=4)
            assert copy.cells[0].source == text
            copy.metadata["language_info"] = {"name": "python", "version": "3.13"}
            nbformat.write(copy, mine / "00-a.ipynb")

    def test_existing_file_is_kept(self, source: Path, tmp_path: Path) -> None:
        mine = tmp_path / "mine"
        mine.mkdir()
        (mine / "00-a.ipynb").write_text("somebody's")
        assert lay_out(source, mine) == ["00-a.ipynb"]

    def test_target_that_is_a_file_is_refused(self, source: Path, tmp_path: Path) -> None:
        (tmp_path / "file").write_text("")
        with pytest.raises(CommandError, match="cannot be copied"):
            lay_out(source, tmp_path / "file")


def test_page_replaces_widgets_with_their_static_output() -> None:
    made: Any = nbformat.v4.new_notebook()  # type: ignore[no-untyped-call]
    cell: Any = nbformat.v4.new_code_cell("x")  # type: ignore[no-untyped-call]
    data = {"application/vnd.jupyter.widget-view+json": {"model_id": "1"}, "text/plain": "the words"}
    cell.outputs = [nbformat.v4.new_output("display_data", data=data)]  # type: ignore[no-untyped-call]
    made.cells = [cell]
    text = static_page(made, "x")
    assert "the words" in text and "model_id" not in text


def test_page_shows_a_prediction_card_but_not_its_source() -> None:
    made: Any = nbformat.v4.new_notebook()  # type: ignore[no-untyped-call]
    cell: Any = nbformat.v4.new_code_cell("%%natslab answer copies 5\n1: no")  # type: ignore[no-untyped-call]
    cell.outputs = [nbformat.v4.new_output("display_data", data={"text/plain": "the card"})]  # type: ignore[no-untyped-call]
    made.cells = [cell]
    text = static_page(made, "x")
    assert "the card" in text and "1: no" not in text and "copies" not in text


@pytest.fixture
def runtime_dir() -> Iterator[Path]:
    """A folder whose path, unlike `tmp_path`, is always short enough for Unix sockets."""
    # The default folder of macOS is too long for a socket's path.
    with tempfile.TemporaryDirectory(dir="/tmp" if sys.platform == "darwin" else None) as folder:
        yield Path(folder)


@pytest.fixture
def jupyterlab(tmp_path: Path, runtime_dir: Path, env: dict[str, str]) -> Iterator[subprocess.Popen[str]]:
    (tmp_path / "work" / "natslab-lessons").mkdir(parents=True)
    (tmp_path / "work" / "natslab-lessons" / "queue.py").write_text(
        "raise SystemExit('a learner wrote this')"
    )
    env["JUPYTER_RUNTIME_DIR"] = str(runtime_dir)
    env |= {"PATH": os.defpath, "VIRTUAL_ENV": "/another", "HOME": str(tmp_path), "SHELL": "/bin/bash"}
    (tmp_path / ".bash_profile").write_text(
        "PATH=/usr/bin:/bin; PROMPT_COMMAND='command -v natslab > ~/found'"
    )
    (tmp_path / "config").mkdir()
    (tmp_path / "config" / "jupyter_server_config.py").write_text(
        "import jsonschema, pathlib\n"
        "(pathlib.Path.home() / 'formats').write_text(' '.join(jsonschema.FormatChecker.checkers))"
    )
    process = subprocess.Popen(
        [*NATSLAB, "lab", "--no-browser", f"--ServerApp.port={free_port()}",
         "--IdentityProvider.token=secret"],
        cwd=tmp_path / "work", env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
    )  # fmt: skip
    yield process
    process.send_signal(signal.SIGTERM)
    process.communicate(timeout=TIMEOUT)


@pytest.mark.slow
def test_lab_opens_the_lessons(
    jupyterlab: subprocess.Popen[str], tmp_path: Path, runtime_dir: Path, wait_for: Callable[..., float]
) -> None:
    def get(path: str, body: bytes | None = None) -> Any:
        # JupyterLab picks another port if the requested one is taken by the time it starts.
        (info,) = runtime_dir.glob("jpserver-*.json")
        port = json.loads(info.read_bytes())["port"]
        url = f"http://127.0.0.1:{port}{path}?token=secret"
        with urllib.request.urlopen(url, body, timeout=30) as answer:
            return json.loads(answer.read())

    end = time.monotonic() + 60
    while True:
        try:
            names = [entry["name"] for entry in get("/api/contents")["content"]]
            break
        except (OSError, ValueError):  # not listening yet, or its file is missing or incomplete
            assert time.monotonic() < end and jupyterlab.poll() is None
            time.sleep(0.1)
    assert "00-meet-the-lab.ipynb" in names
    assert (tmp_path / "work" / "natslab-lessons" / "00-meet-the-lab.ipynb").exists()
    (info,) = runtime_dir.glob("jpserver-*.json")
    with urllib.request.urlopen(
        f"http://127.0.0.1:{json.loads(info.read_bytes())['port']}/?token=secret"
    ) as page:
        assert "/lab?natslab-playground" in page.url
    # Otherwise the prompt about Jupyter news would be the first thing a newcomer sees.
    settings = get("/lab/api/settings/@jupyterlab/apputils-extension:notification")
    assert settings["schema"]["properties"]["fetchNews"]["default"] == "false"
    # A TCP port can be taken before the kernel binds it, and then the notebook hangs.
    kernel = get("/api/kernels", b"{}")
    assert json.loads((runtime_dir / f"kernel-{kernel['id']}.json").read_bytes())["transport"] == "ipc"
    # The IRI format's grammar would take most of the server's start-up time.
    assert "iri" not in (tmp_path / "formats").read_text().split()
    # Kernels and terminals find the course's commands, although another environment was active.
    program = shutil.which("natslab", path=os.path.dirname(sys.executable))
    (server,) = psutil.Process(jupyterlab.pid).children()
    variables = next(c for c in server.children() if c.status() != psutil.STATUS_ZOMBIE).environ()
    assert (shutil.which("natslab", path=variables["PATH"]), variables["VIRTUAL_ENV"]) == (
        program,
        sys.prefix,
    )
    found = tmp_path / "found"
    found.touch()
    get("/api/terminals", b"{}")
    wait_for(lambda: found.read_text().strip() == program)


@posix_only
def test_kernels_use_tcp_if_the_runtime_folder_cannot_hold_sockets(tmp_path: Path, runtime_dir: Path) -> None:
    assert jupyter_server_config(tmp_path / ("long" * 20)) == {}
    assert jupyter_server_config(runtime_dir) and not list(runtime_dir.iterdir())
