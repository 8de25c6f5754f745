"""Build and run the programs in `probes`, with the pinned clients.

They are not run as snippets, because a snippet's client is patched to connect in another way.
"""

import contextlib
import functools
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from natslab._system.files import EXECUTABLE_SUFFIX
from natslab.tools.peers.downloads import find_download
from natslab.tools.snippets import cache
from natslab.tools.snippets.languages.rust.projects import Project, get_target_folder
from tests.kit.relay import Relay
from tests.kit.waiting import TIMEOUT, wait_until
from tests.plugins.missing_programs import require

PROBES = Path(__file__).with_name("probes")
SOURCES = {
    "nats-py": PROBES / "probe.py",
    "nats.go": PROBES / "probe.go",
    "nats.js": PROBES / "probe.mjs",
    "nats.java": PROBES / "Probe.java",
    "async-nats": PROBES / "probe.rs",
}
_PROGRAM = f"probe{EXECUTABLE_SUFFIX}"


def _find_client(language):
    return find_download(language) or pytest.skip(f"the client is missing: natslab download {language}")


def _build(source, client, make):
    return cache.build("probes", [source.read_bytes(), client], make)


def _build_go(source):
    go, client = require("go"), _find_client("go")

    def make(folder):
        subprocess.run([go, "build", "-o", folder / _PROGRAM, source], cwd=client, check=True)

    return [_build(source, client, make) / _PROGRAM], {}


def _build_java(source):
    javac, client = Path(require("javac")), _find_client("java")
    jars = client / "lib" / "*"

    def make(folder):
        subprocess.run([javac, "-cp", jars, "-d", folder, source], check=True)

    classpath = f"{_build(source, client, make)}{os.pathsep}{jars}"
    return [javac.resolve().with_stem("java"), "-XX:-UsePerfData", "-cp", classpath, source.stem], {}


def _build_rust(source):
    require("cargo")
    client = _find_client("rust")

    def make(folder):
        for name in "Cargo.toml", "Cargo.lock":
            shutil.copy(client / name, folder)
        shutil.copy(source, folder / "snippet.rs")
        with cache.locked(target := get_target_folder()):  # it has the compiled dependencies
            result = Project(folder).run("build", "--offline", "--locked")
            assert not result.exit_code, result.output
            shutil.move(target / "debug" / f"snippet{EXECUTABLE_SUFFIX}", folder / _PROGRAM)

    return [_build(source, client, make) / _PROGRAM], {}


_BUILDERS = {
    ".py": lambda source: ([sys.executable, source], {}),
    ".mjs": lambda source: ([require("node"), source], {"NODE_PATH": _find_client("node") / "node_modules"}),
    ".go": _build_go,
    ".java": _build_java,
    ".rs": _build_rust,
}


@functools.cache
def build_probe(library):
    """Return the command and the variables that start a library's probe."""
    return _BUILDERS[SOURCES[library].suffix](SOURCES[library])


class Probe:
    """A library's probe, which reaches the lab through `relay`. The lab gets the consumer JOBS > pull."""

    def __init__(self, lab, library):
        self.lab, self.library = lab, library
        self._command, self._env = build_probe(library)
        self.relay = Relay(lab.url)
        lab.run("js stream add JOBS --subjects jobs --defaults")
        lab.run("js consumer add JOBS pull --pull --wait 1h --defaults")

    def start(self, experiment, *, listen=True):
        if listen:
            self.relay.listen()
        env = self._env | {"SERVER": self.relay.url}
        self.program = self.lab.program("probe", [*self._command, experiment], env=env, wait=False)

    def list_results(self):
        return [line[2:] for line in self.program.log().splitlines() if line.startswith("= ")]

    def wait_until(self, condition, timeout=2 * TIMEOUT):
        return wait_until(condition, timeout, pause=0.05, explain=self.program.log)

    def read_result(self, index=0):
        """Wait for a result, and return it."""
        return self.wait_until(lambda: self.list_results()[index:])[0]

    def finish(self):
        """Wait until the probe has succeeded, and return its results."""
        assert self.program.wait(2 * TIMEOUT) == 0, self.program.log()
        return self.list_results()

    def list_pulls(self, since=0):
        return [*map(json.loads, self.relay.list_payloads("$JS.API.CONSUMER.MSG.NEXT.", since))]

    def check_timeout(self, seconds):
        """Check the durations of requests that the probe reports. A pause only lengthens some of them."""
        self.wait_until(lambda: any(float(each) < 1.25 * seconds for each in self.list_results()))
        assert min(map(float, self.list_results())) > 0.95 * seconds

    def query(self, api):
        """Return the server's response to a request of the JetStream API."""

        async def request():
            return await (await self.lab.client("tester")).request(f"$JS.API.{api}", timeout=TIMEOUT)

        return json.loads(self.lab.run_coroutine(request()).data)


@pytest.fixture
def probe(lab, library):
    """The Probe of the test's parameter `library`. It needs a fresh lab, whose end stops the program."""
    with contextlib.closing((created := Probe(lab, library)).relay):
        yield created
