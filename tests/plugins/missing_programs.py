"""A test that needs an optional program is skipped without it. In CI, where all are installed, it fails.

`python -m tests.plugins.missing_programs` lists the missing programs; `make test-all` ends with that list.
"""

import os
import shutil
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

import pytest

from natslab.commands.doctor import find_chromium
from natslab.tools.peers import catalogue
from tests.plugins import tiers
from website.live import tools as site_tools

NODE_MODULES = Path(__file__).parents[2] / "labextension" / "node_modules"


class Program(NamedTuple):
    find: Callable[[], str | None]
    needed_by: str
    installation: str


def find_node():
    """The Makefile installs Node.js beside this Python if the one on PATH is too old."""
    node = shutil.which("node", path=os.path.dirname(sys.executable)) or shutil.which("node")
    return node if NODE_MODULES.is_dir() else None


def go_tool(name, module, needed_by, variable):
    """Describe a program that `.ci/install-peers` builds into a folder off the PATH."""
    return Program(
        lambda: shutil.which(os.environ.get(variable) or f"/usr/local/lib/natslab-peers/{name}"),
        needed_by,
        f"go install github.com/nats-io/{module}, and set {variable} to the program",
    )


PROGRAMS = {
    "chromium": Program(find_chromium, "all browser tests", "apt install chromium, or set NATSLAB_CHROMIUM"),
    "firefox": Program(
        lambda: shutil.which("firefox-esr") or shutil.which("firefox"),
        "the Firefox test of `make soak`",
        "apt install firefox-esr",
    ),
    "geckodriver": Program(
        lambda: shutil.which("geckodriver"),
        "the Firefox test of `make soak`",
        "conda install -c conda-forge geckodriver",
    ),
    "prometheus": Program(
        lambda: shutil.which("prometheus"), "tests of scraping and alert rules", "apt install prometheus"
    ),
    "nats-cli": go_tool(
        "nats", "natscli/nats@v0.5.0", "the comparison with the real nats CLI", "NATSLAB_NATS_CLI"
    ),
    "nsc": go_tool("nsc", "nsc/v2@v2.15.0", "the nsc tests of `make soak`", "NATSLAB_NSC"),
    "nats-top": go_tool("nats-top", "nats-top@v0.6.4", "a test of `make soak`", "NATSLAB_NATS_TOP"),
    "nats-surveyor": go_tool(
        "nats-surveyor", "nats-surveyor@v0.9.11", "the surveyor tests of `make soak`", "NATSLAB_NATS_SURVEYOR"
    ),
    "site-tools": Program(
        lambda: None if site_tools.list_missing() else shutil.which("go"),
        "the tests of the site's live playground",
        "install Go 1.26 or newer, and Node.js with npm",
    ),
    "zsh": Program(lambda: shutil.which("zsh"), "tests of completion in zsh", "apt install zsh"),
    "fish": Program(lambda: shutil.which("fish"), "tests of completion in fish", "apt install fish"),
    "typescript": Program(
        find_node,
        "the TypeScript tests",
        "run `make lint`, which installs the npm packages",
    ),
    **{
        name: Program(partial(catalogue.find, name), f"what uses {peer.description}", peer.installation)
        for name, peer in catalogue.PEERS.items()
    },
}


def require(name):
    """Return the path of one of PROGRAMS, or skip the test."""
    tiers.require_slow(f"needs {name}")
    program = PROGRAMS[name]
    return program.find() or pytest.skip(f"{name} is missing: {program.installation}")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    """In CI, only a `skipif` marker may skip a test. Use it for what depends on the platform."""
    report = yield
    by_marker = call.when == "setup" and any(mark.args[0] for mark in item.iter_markers("skipif"))
    if os.environ.get("CI") and report.skipped and not by_marker and not hasattr(report, "wasxfail"):
        report.outcome = "failed"
        report.longrepr = f"A test must not be skipped in CI; see .ci/run. {report.longrepr[2]}"
    return report


def main():
    missing = {name: program for name, program in PROGRAMS.items() if not program.find()}
    if missing:
        print("Some tests were skipped because a program is missing:")
    for name, program in missing.items():
        print(f"  {name}: {program.needed_by}. To run them: {program.installation}")


if __name__ == "__main__":
    main()
