"""Command lines have the same outcome under natslab as under the real CLI, or the manual says otherwise."""

import json
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.kit.ports import ISOLATED, has_namespaces
from tests.plugins.missing_programs import require
from tests.real_cli import surface
from tests.real_cli.expected import DIFFERENCES, is_meant_to_fail
from tests.real_cli.lines import DOCUMENTED, SURFACE
from tests.real_cli.outcomes import find_differences
from tests.real_cli.setting import home_variables

ROOT = Path(__file__).parents[2]
PARTS = 4
SAMPLE = (
    "nats auth operator add ACME",
    "nats consumer add ORDERS shipping --pull --ack explicit --wait 30s --defaults",
    "nats kv purge INVENTORY widget-red",
    "nats pub cli.demo 'hello headers' -H Header1:One -H Header2:Two",
    "nats reply orders.inventory.check --echo",
    "nats req '$JS.API.CONSUMER.MSG.NEXT.ORDERS.test' '1'",
    "nats str info ORDERS -j",
    "nats stream add ORDERS-ARCHIVE --mirror ORDERS",
    "nats stream restore ./backups/orders/2026-06-04",
    "nats backup info saved/ORDERS --subjects",
)
#: Commands and flags that are newer than the documented lines.
UNDOCUMENTED = (
    "nats auth account keys add ORDERS --unscoped",
    "nats auth nuid gen",
    "nats backup account new",
    "nats backup stream ORDERS new",
    "nats backup restore account saved",
    "nats backup restore stream saved/ORDERS",
    "nats backup validate saved/ORDERS",
    "nats pub orders.new {{Count}} --count 3 --jitter 5ms",
)
needs_namespaces = pytest.mark.skipif(not has_namespaces(), reason="needs network namespaces")


def assert_same_outcomes(lines, folder):
    environment = os.environ | {"NATSLAB_NATS_CLI": os.path.abspath(require("nats-cli"))}

    def run_twin(tool):
        # With a process namespace, no server outlives its twin.
        command = [*ISOLATED, "unshare", "--pid", "--kill-child", "--mount-proc", sys.executable]
        command += ["-m", "tests.real_cli.twin", tool, folder / tool]
        output = subprocess.check_output(command, input="\n".join(lines).encode(), env=environment, cwd=ROOT)
        (folder / f"{tool}.jsonl").write_bytes(output)  # to investigate a failure
        return map(json.loads, output.splitlines())

    with ThreadPoolExecutor() as pool:
        outcomes = zip(lines, *pool.map(run_twin, ("cli", "natslab")), strict=True)
    problems = [f"{line}: {problem}" for line, *pair in outcomes for problem in find_problems(*pair)]
    assert not problems, "\n".join(problems)


def find_problems(cli, natslab):
    if error := cli.get("broken") or natslab.get("broken"):
        yield error
        return
    if cli["status"] == natslab["status"] not in (0, "running") and not is_meant_to_fail(cli["line"]):
        yield f"fails under both: {cli['log']}"
    for path, values in find_differences(cli, natslab).items():
        if not any(difference.covers(path, cli, natslab) for difference in DIFFERENCES):
            yield f"{path} is {values[0]!r} under the CLI, but {values[1]!r} under natslab"


@pytest.mark.slow
@needs_namespaces
def test_sample_behaves_as_under_the_cli(tmp_path):
    assert_same_outcomes(SAMPLE, tmp_path)


@pytest.mark.soak
@needs_namespaces
@pytest.mark.parametrize("part", range(PARTS))
def test_every_line_behaves_as_under_the_cli(part, tmp_path, plain_children):
    assert_same_outcomes([*DOCUMENTED, *UNDOCUMENTED][part::PARTS], tmp_path)


@pytest.mark.slow
def test_recorded_interface_is_the_real_one(tmp_path):
    model = subprocess.check_output([require("nats-cli"), "--fisk-introspect"], env=home_variables(tmp_path))
    assert surface.describe(json.loads(model)) == SURFACE


def test_manual_lists_the_accepted_differences():
    manual = (ROOT / "docs" / "terminal.md").read_text(encoding="utf-8")
    section = manual.split("## Differences from the nats CLI")[1].split("\n## ")[0]
    assert SURFACE["version"] in section
    assert {difference.topic for difference in DIFFERENCES} <= {*re.findall(r"(?m)^\| (.+?) \|", section)}
