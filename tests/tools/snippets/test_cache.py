"""The cache of downloads and builds, and the tools that fill it."""

import os
import sys

import psutil
import pytest

from natslab.errors import CommandError
from natslab.tools.peers.downloads import find_download
from natslab.tools.snippets import cache, tools


@pytest.fixture(autouse=True)
def empty_cache(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))


def fail(folder):
    raise OSError(28, "No space")


def test_only_a_finished_download_is_found():
    with pytest.raises(CommandError, match="No space"):
        cache.download("go", fail)
    assert find_download("go") is None
    assert cache.download("go", lambda folder: (folder / "go.sum").stat()) == find_download("go")


def test_a_build_is_repeated_only_after_a_failure_or_a_change():
    built_folders = []
    with pytest.raises(CommandError):
        cache.build("go", ["a"], fail)
    folders = [cache.build("go", [code], built_folders.append) for code in "aab"]
    assert built_folders == folders[1:] and len({*built_folders}) == 2


def test_only_natslabs_oldest_builds_are_removed(monkeypatch):
    monkeypatch.setattr(cache, "MAX_BUILDS", 2)
    used, unused = (cache.build("go", [code], str) for code in "ab")
    (unrelated := used.parent / "notes").mkdir()
    for age, folder in enumerate((used, unused)):
        for path in folder.iterdir():
            os.utime(path, (age, age))
    cache.build("go", ["a"], fail)
    assert {cache.build("go", ["c"], str), used, unrelated} == {*used.parent.iterdir()}


@pytest.mark.slow
def test_a_failed_tool_is_quoted_without_a_mirrors_password(tmp_path):
    result = tools.run_tool("", [sys.executable, "-c", "exit('no https://ann:hunter22@mirror')"], tmp_path)
    with pytest.raises(CommandError, match="@mirror") as error:
        result.check("It failed", "")
    assert "hunter22" not in str(error.value)


@pytest.mark.slow
def test_a_tool_that_is_given_up_does_not_remain(tmp_path, monkeypatch):
    monkeypatch.setattr(tools, "TIMEOUT", 0)
    with pytest.raises(CommandError):
        tools.run_tool("", [sys.executable, "-c", "import time; time.sleep(30)", tmp_path], tmp_path)
    assert not any(str(tmp_path) in (each.info["cmdline"] or ()) for each in psutil.process_iter(["cmdline"]))


@pytest.mark.slow
def test_a_full_disk_is_not_blamed_on_the_code(tmp_path):
    def compile_with(line):
        return tools.run_tool("compiling", [sys.executable, "-c", f"exit({line!r})"], tmp_path)

    with pytest.raises(CommandError, match="disk"):
        compile_with("write /cache/a: no space left on device")  # not a message
    assert compile_with('a.go:3: "no space left on device" is not used').exit_code == 1  # not a message
