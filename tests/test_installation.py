"""The commands of docs/installation.md work outside the checkout. Most of these tests download packages."""

import os
import re
import signal
import socket
import subprocess
import sys
import tomllib
import urllib.request

import pytest

import natslab
from tests.kit.checkout import ROOT, copy_checkout
from tests.kit.installing import (
    CONSTRAINTS,
    assert_colours_tracebacks,
    assert_runs_the_quick_start,
    find_unpinned,
    run,
)
from tests.kit.installing import env as env
from tests.kit.installing import programs as programs
from tests.kit.installing import repository as repository
from tests.kit.installing import source as source
from tests.kit.installing import wheel as wheel

PAGE = (ROOT / "docs/installation.md").read_text(encoding="utf-8")
RECIPES = {
    f"{section.split()[1]}-{'uv' if block.startswith('uv') else 'pip'}": block
    for section in PAGE.split("\n## ")
    for block in re.findall(r"```sh\n(.*?)```", section, re.DOTALL)
}

PLATFORMS = [
    "x86_64-manylinux_2_28", "aarch64-manylinux_2_28", "aarch64-apple-darwin", "x86_64-apple-darwin",
    "x86_64-pc-windows-msvc",
]  # fmt: skip


def test_page_has_every_recipe_and_the_required_versions():
    assert set(RECIPES) == {
        f"{use}-{tool}" for use in ("course", "fixture", "tools") for tool in ("pip", "uv")
    }
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    extras = project["optional-dependencies"]
    required = {
        f"python{project['requires-python']}",
        *project["dependencies"],
        *extras["lab"],
        *extras["ci"],
    }
    rows = re.findall(r"^\| (\S+) \|(.*)", PAGE, re.MULTILINE)
    stated = {name.lower() + versions for name, row in rows for versions in re.findall(r"`(>=.*?)`", row)}
    assert stated - required == {"pytest>=7.4"}  # a plain install has no pytest; see test_versions.py


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def assert_opens_the_course(command, folder, env, wait_for):
    with subprocess.Popen(
        command.split(), cwd=folder, env=env, stderr=subprocess.PIPE, text=True, start_new_session=True
    ) as process:
        try:
            for line in process.stderr:
                print(line, end="")
                if url := re.search(r"http://127\.0\.0\.1:(\d+)\S+token=\w+", line):
                    break
            assert url
            wait_for(lambda: is_listening(int(url[1])))
            with urllib.request.urlopen(url[0]) as page:
                assert '"name": "natslab"' in page.read().decode(), "the extension is loaded"
            assert (folder / "natslab-lessons/course.natslab").is_file()
        finally:
            os.killpg(process.pid, signal.SIGTERM)
            process.communicate()


@pytest.mark.slow
def test_the_installed_packages_colour_a_traceback(tmp_path):
    assert_colours_tracebacks(sys.executable, tmp_path)


@pytest.mark.soak
@pytest.mark.parametrize("name", RECIPES)
def test_recipe_works(name, source, env, tmp_path, wait_for):
    env["SOURCE"] = source
    script = RECIPES[name]
    if name.startswith("course"):
        install, _, start = script.strip().rpartition("\n")
        run(install, tmp_path, env)
        assert_opens_the_course(start, tmp_path, env, wait_for)
        script = f"{start.split()[0]} test 00-meet-the-lab.ipynb"
    elif name.startswith("fixture"):
        (tmp_path / "test_shop.py").write_text("def test_shop(nats_lab):\n    nats_lab.run('pub orders 1')\n")
        create = "uv init --bare --name shop" if "uv" in name else "python3 -m venv env; . env/bin/activate"
        script = f"{create}\n{script}"
    run(script, tmp_path, env)


@pytest.mark.soak
def test_the_quick_start_runs_with_the_pinned_versions(source, env, tmp_path):
    run(f"python3 -m venv . && pip install -q -c '{CONSTRAINTS}' 'natslab[lab] @ {source}'", tmp_path, env)
    assert find_unpinned(tmp_path / "bin/python") == {}
    assert_runs_the_quick_start(tmp_path, env)


@pytest.mark.soak
def test_make_lab_is_small_and_rebuilds_changed_typescript(repository, env, tmp_path, wait_for):
    run(f"git clone -q --depth 1 {repository.as_uri()} clone", tmp_path, env)
    clone = tmp_path / "clone"
    env.pop("MAKEFLAGS", None)
    assert_opens_the_course("make lab", clone, env, wait_for)
    assert_colours_tracebacks(clone / ".venv/bin/python", tmp_path)
    assert find_unpinned(clone / ".venv/bin/python") == {}
    run("echo 'console.log(\"just-pulled\");' >> labextension/src/index.ts", clone)
    run("make .venv/.installed-lab; grep -rq just-pulled .venv/share/jupyter/labextensions", clone, env)
    assert not (clone / "labextension/node_modules").exists()
    assert int(subprocess.check_output(["du", "-sk", clone]).split()[0]) * 1024 < 450e6


@pytest.mark.soak
def test_a_release_passes_its_check_only_under_its_own_tag(env, tmp_path):
    checkout = copy_checkout(tmp_path / "checkout")
    subprocess.run([sys.executable, "-m", "build"], cwd=checkout, check=True)
    run(f"! .ci/check-release v0.0.1 && .ci/check-release v{natslab.__version__}", checkout, env)


@pytest.mark.soak
@pytest.mark.parametrize("extras", ["", "--extra lab", "--all-extras"])
def test_intel_macs_need_no_compiler(extras, env, tmp_path):
    resolve = "uv pip compile -q --python-platform x86_64-apple-darwin"
    run(f"{resolve} pyproject.toml {extras} -o '{tmp_path}/chosen.txt'", ROOT, env)
    # nkeys has no wheel, but is pure Python.
    run(f"{resolve} chosen.txt --only-binary :all: --no-binary nkeys", tmp_path, env)


@pytest.mark.soak
@pytest.mark.parametrize("platform", PLATFORMS)
def test_the_pinned_versions_need_no_compiler(platform, env, tmp_path):
    for python in re.findall(r"Python :: (3\.\d+)", (ROOT / "pyproject.toml").read_text(encoding="utf-8")):
        env["MACOSX_DEPLOYMENT_TARGET"] = "15.0" if python == "3.15" else "13.0"  # as the page says
        resolve = f"uv pip compile -q --python-platform {platform} --python-version {python}"
        run(f"{resolve} pyproject.toml --extra lab -c constraints.txt > '{tmp_path}/chosen.txt'", ROOT, env)
        run(f"{resolve} chosen.txt --only-binary :all: --no-binary nkeys >/dev/null", tmp_path, env)
