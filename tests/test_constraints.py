"""constraints.txt pins what pyproject.toml requires, for every Python and system, and the tests use it."""

import os
import re
import subprocess
import sys
import tomllib
from importlib import metadata
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.kit.checkout import ROOT
from tests.kit.installing import CONSTRAINTS, find_unpinned, read_pins

TEXT = (ROOT / "pyproject.toml").read_text(encoding="utf-8")
SETTINGS = tomllib.loads(TEXT)
SYSTEMS = [
    ("posix", "linux", "x86_64"), ("posix", "linux", "aarch64"), ("posix", "darwin", "arm64"),
    ("posix", "darwin", "x86_64"), ("nt", "win32", "AMD64"),
]  # fmt: skip
REMEDY = "run `make constraints UPGRADE=`"


def test_the_file_has_only_names_and_versions():
    for line in CONSTRAINTS.read_text(encoding="utf-8").splitlines():
        assert re.fullmatch(r"#[^/]*|[a-z\d-]+==[\w.]+( ; [^/]+)?", line), line


@pytest.mark.parametrize("system", SYSTEMS, ids=lambda system: "-".join(system[1:]))
def test_every_requirement_is_pinned_within_its_range(system):
    groups = SETTINGS["project"]["optional-dependencies"] | SETTINGS["dependency-groups"]
    lines = [*SETTINGS["project"]["dependencies"], *(line for group in groups.values() for line in group)]
    for python in re.findall(r"Python :: (3\.\d+)", TEXT):
        values = dict(zip(("os_name", "sys_platform", "platform_machine"), system, strict=True))
        values |= {"python_version": python, "python_full_version": f"{python}.0"}
        pins = read_pins(values)
        for required in map(Requirement, lines):
            if required.name != "natslab" and (not required.marker or required.marker.evaluate(values)):
                pin = pins.get(canonicalize_name(required.name))
                assert pin and pin in required.specifier, f"{required} on Python {python}: {REMEDY}"


@pytest.mark.slow
@pytest.mark.parametrize("stamp", [".installed-lab", ".installed"])
def test_make_installs_natslab_only_with_the_pins(stamp, tmp_path):
    # `make oldest` passes its own CONSTRAINTS on in MAKEFLAGS.
    command = ["make", "--dry-run", f"VENV={tmp_path}", str(tmp_path / stamp)]
    script = subprocess.check_output(command, cwd=ROOT, env=os.environ | {"MAKEFLAGS": ""}, text=True)
    installations = re.findall(r"pip install [^|&;\n]* -e ", script)
    assert installations and all(" -c constraints.txt " in line for line in installations), script


def find_dependencies(name, *extras):
    """Return the names of the packages that an installed package needs with these extras, at any depth."""
    pending, seen = [(name, extra) for extra in extras], set()
    while pending:
        seen.add(current := pending.pop())
        name, extra = current
        for required in map(Requirement, metadata.requires(name) or ()):
            if not required.marker or required.marker.evaluate({"extra": extra}):
                pending += {(canonicalize_name(required.name), own) for own in ("", *required.extras)} - seen
    return {name for name, _ in seen}


@pytest.mark.slow
@pytest.mark.skipif(Path(sys.prefix, "constraints.txt").exists(), reason="`make oldest` has other pins")
def test_the_tests_run_with_the_pinned_versions():
    # `make gate` does not update other packages, such as those that an earlier `make soak` has installed.
    needed = find_dependencies("natslab", "lab", "test")
    assert {name: version for name, version in find_unpinned(sys.executable).items() if name in needed} == {}
