"""The wheel contains everything that a user without Node or a checkout needs."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import venv
import zipfile
from pathlib import Path

import nbformat
import pytest

from natslab import __version__
from natslab._util.xdg import xdg_home
from tests.kit import workshop

ROOT = Path(__file__).parents[1]


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    out = tmp_path_factory.mktemp("dist")
    done = subprocess.run(
        [sys.executable, "-m", "build", "--wheel", "--no-isolation", "--outdir", str(out)],
        cwd=ROOT, capture_output=True, text=True, timeout=110,
    )  # fmt: skip
    assert done.returncode == 0, done.stdout + done.stderr
    return next(out.glob("*.whl"))


@pytest.mark.slow
def test_the_wheel_is_complete(wheel: Path) -> None:
    names = zipfile.ZipFile(wheel).namelist()
    lessons = {f"natslab/notebooks/{p.name}" for p in (ROOT / "natslab/notebooks").glob("*.ipynb")}
    assert len(lessons) >= 5
    for name in lessons:
        source = ROOT / name
        assert nbformat.reads(zipfile.ZipFile(wheel).read(name), 4) == nbformat.read(source, 4)
    assert {
        "_natslab_pytest.py",
        "natslab/py.typed", "natslab/notebooks/sanitize.cfg", "natslab/notebooks/course.toml",
        "natslab/drawing/static/stage.js",
        "natslab/drawing/static/page.js", "natslab/drawing/static/stage.css",
        "natslab/drawing/static/chrome.css",
        "natslab/servers/process/supervisor_child.py",
        "natslab/cli/shell_startup/bashrc", "natslab/cli/shell_startup/.zshenv",
    } <= set(names)  # fmt: skip
    assert any(n.endswith("labextensions/natslab/package.json") for n in names)
    assert any(n.endswith("labextensions/natslab/install.json") for n in names)
    assert any(n.endswith("etc/jupyter/jupyter_server_config.d/natslab.json") for n in names)
    assert not [n for n in names if "node_modules" in n or "/tests/" in n]


@pytest.mark.slow
def test_the_wheel_is_small(wheel: Path) -> None:
    with zipfile.ZipFile(wheel) as archive:  # only a development build, which this may reuse, has source maps
        maps = sum(each.compress_size for each in archive.infolist() if each.filename.endswith(".js.map"))
    assert wheel.stat().st_size - maps < 8_000_000


@pytest.mark.slow
def test_the_wheel_and_its_extension_have_the_version_of_the_package(wheel: Path) -> None:
    assert wheel.name.startswith(f"natslab-{__version__}-")
    with zipfile.ZipFile(wheel) as archive:
        (manifest,) = [n for n in archive.namelist() if n.endswith("labextensions/natslab/package.json")]
        assert json.loads(archive.read(manifest))["version"] == __version__


@pytest.mark.slow
def test_mypy_finds_the_types_in_the_wheel(wheel: Path, tmp_path: Path) -> None:
    venv.create(tmp_path / "venv")
    (packages,) = (tmp_path / "venv").glob("lib/*/site-packages")
    zipfile.ZipFile(wheel).extractall(packages)
    lines = ["from natslab import Lab, events", "events.Pub, Lab.up(3)", "Lab.up(events.Pub)"]
    (tmp_path / "program.py").write_text("\n".join(lines))
    python = tmp_path / "venv" / "bin" / "python"
    done = subprocess.run(
        [sys.executable, "-m", "mypy", "--strict", "--python-executable", python, "program.py"],
        cwd=tmp_path, capture_output=True, text=True,
    )  # fmt: skip
    errors = re.findall(r"^program.py:(\d+): error: .*\[(.+)\]$", done.stdout, re.MULTILINE)
    assert errors == [(str(len(lines)), "arg-type")], done.stdout + done.stderr


@pytest.mark.soak
def test_wheel_installs_and_runs_a_lesson_without_node(wheel: Path, tmp_path: Path) -> None:
    subprocess.run([sys.executable, "-m", "venv", tmp_path / "venv"], check=True)
    python = tmp_path / "venv" / "bin" / "python"
    subprocess.run([python, "-m", "pip", "install", "-q", f"{wheel}[lab,test]"], check=True, timeout=600)
    env = {k: v for k, v in os.environ.items() if k not in ("PYTHONPATH", "DISPLAY")}
    env["PATH"] = str(python.parent)  # no node, and only the installed nats-server
    natslab = python.parent / "natslab"
    for arguments in (["doctor"], ["test", "00-meet-the-lab.ipynb"]):
        done = subprocess.run(
            [natslab, *arguments], env=env, cwd=tmp_path, capture_output=True, text=True, timeout=200
        )
        assert done.returncode == 0, done.stdout + done.stderr
    # Binder's post-install check: the extension is enabled, and doctor succeeds.
    # The script replaces Jupyter's settings in the home folder, so it gets a temporary one.
    cache = str(xdg_home("CACHE"))  # which may have the older servers already
    asked = subprocess.run(
        ["bash", ROOT / "binder" / "postBuild"],
        env={**env, "PATH": f"{python.parent}:/usr/bin:/bin", "HOME": str(tmp_path), "XDG_CACHE_HOME": cache},
        cwd=tmp_path, capture_output=True, text=True, timeout=120,
    )  # fmt: skip
    assert asked.returncode == 0, asked.stdout + asked.stderr
    settings = json.loads((tmp_path / ".jupyter" / "jupyter_server_config.json").read_text())
    assert settings["KernelManager"]["transport"] == "ipc"
    # Uninstalling leaves nothing behind.
    subprocess.run([python, "-m", "pip", "uninstall", "-q", "-y", "natslab"], check=True, timeout=120)
    left = [p for p in (tmp_path / "venv").rglob("*natslab*") if p.suffix != ".pyc"]
    assert left == []
    extensions = subprocess.run(
        [python, "-m", "jupyter", "labextension", "list"], env=env, capture_output=True, text=True, timeout=60
    )
    assert "natslab" not in extensions.stdout + extensions.stderr


@pytest.mark.soak
def test_workshop_runs_from_a_clean_installation(
    wheel: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    subprocess.run([sys.executable, "-m", "venv", tmp_path / "venv"], check=True)
    python = tmp_path / "venv" / "bin" / "python"
    subprocess.run([python, "-m", "pip", "install", "-q", f"{wheel}[lab]"], check=True, timeout=600)
    monkeypatch.delenv("PYTHONPATH", raising=False)
    monkeypatch.setenv("PATH", str(python.parent))
    workshop.hold(tmp_path / "room", python)
