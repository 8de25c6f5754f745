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
from tests.real_cli.expected import DIFFERENCES, FAILURES, find_expected_differences, find_expected_failure
from tests.real_cli.lines import COMPLETIONS, DOCUMENTED, SURFACE, Line
from tests.real_cli.outcomes import OBJECT, find_differences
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
#: Commands, flags and cases that the documented lines lack. `backup edit` has a test of its own.
UNDOCUMENTED = (
    "nats auth account keys add ORDERS --unscoped",
    "nats auth nuid gen",
    "nats backup account new",
    "nats backup stream ORDERS new",
    "nats backup restore account saved",
    "nats backup restore stream saved/ORDERS",
    "nats backup validate saved/ORDERS",
    "nats pub orders.new {{Count}} --count 3 --jitter 5ms",
    "nats req '$JS.API.CONSUMER.MSG.NEXT.ORDERS.test' 1 --count 5",
    "nats request silent.service hello --count 2",
    "nats server cluster rescue",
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
    """Yield each way in which two outcomes of a line are not as expected."""
    if error := cli.get("broken") or natslab.get("broken"):
        yield error
        return
    differences = find_expected_differences(cli["line"])
    expected = {
        path: (left or None, right or None)
        for difference in differences
        for path, (left, right) in difference.values.items()
    }
    actual = find_differences(cli, natslab, [path for path, pair in expected.items() if OBJECT in pair])
    for path in expected | actual:
        if actual.get(path) != expected.get(path):
            yield f"{path} (CLI, natslab) is {actual.get(path, 'equal')}, not {expected.get(path, 'equal')}"

    # Equal outcomes prove nothing if both tools hang, fail or receive nothing.
    reason = find_expected_failure(cli["line"])
    status = 1 if reason else "running" if Line(cli["line"]).runs_until_interrupted else 0
    if "/status" not in expected and cli["status"] != status:
        yield f"the CLI's status is {cli['status']}, not {status}: {cli['log']}"
    if cli.get("status with --json"):
        yield f"with --json, the CLI's status is {cli['status with --json']}"
    for reaction in ("subscriptions", "shown", "reply"):
        if not cli.get(reaction, True):
            yield f"the CLI's reaction lacks {reaction!r}: {cli['log']}"
    for pattern in (reason or "", *(difference.cli_log for difference in differences)):
        if not re.search(pattern, cli["log"]):
            yield f"the CLI did not report {pattern!r}: {cli['log']}"


@pytest.mark.slow
@needs_namespaces
def test_sample_behaves_as_under_the_cli(tmp_path):
    assert_same_outcomes(SAMPLE, tmp_path)


@pytest.mark.soak
@pytest.mark.timeout(1800)
@needs_namespaces
@pytest.mark.parametrize("part", range(PARTS))
def test_every_line_behaves_as_under_the_cli(part, tmp_path, plain_children):
    assert_same_outcomes([*DOCUMENTED, *UNDOCUMENTED][part::PARTS], tmp_path)


@pytest.mark.slow
def test_recorded_interface_is_the_real_one(tmp_path):
    model = subprocess.check_output([require("nats-cli"), "--fisk-introspect"], env=home_variables(tmp_path))
    assert surface.describe(json.loads(model)) == SURFACE


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "cli", "natslab", "is_accepted"),
    [
        ("nats request a b --raw", {"output": "pong\n\n\n"}, {"output": "pong\n"}, True),
        ("nats request a b --raw", {"output": "pong\n\n\n"}, {"output": "ping\n"}, False),
        ("nats request a b --raw", {"output": "pong\n\n\n"}, {"output": "pong\n\n\n"}, False),
        ("nats sub a", {"status": "running"}, {"status": "running"}, True),
        ("nats sub a", {"status": "running", "shown": False}, {"status": "running", "shown": False}, False),
        ("nats sub a --wait 1s", {"status": "running"}, {"status": "running"}, False),
        ("nats pub a b", {"status": 1}, {"status": 1}, False),
        ("nats publish", {"status": 1, "log": "no servers"}, {"status": 1}, False),
        ("nats pub a b", {"output": "1970-01-01T01:00:00Z"}, {"output": "1970-01-01T02:00:00Z"}, False),
    ],
)
def test_comparison_accepts_only_the_stated_outcome(line, cli, natslab, is_accepted):
    common = {"line": line, "status": 0, "log": "", "now": 0}
    assert any(find_problems(common | cli, common | natslab)) != is_accepted


def test_every_exception_applies_to_a_line():
    for pattern in (*(difference.lines for difference in DIFFERENCES), *FAILURES, *COMPLETIONS):
        assert any(re.search(pattern, line) for line in (*DOCUMENTED, *UNDOCUMENTED)), pattern


def test_manual_lists_the_accepted_differences():
    manual = (ROOT / "docs" / "terminal.md").read_text(encoding="utf-8")
    section = manual.split("## Differences from the nats CLI")[1].split("\n## ")[0]
    assert SURFACE["version"] in section
    differing = sum(bool(find_expected_differences(line)) for line in DOCUMENTED)
    failing = sum(bool(find_expected_failure(line)) for line in DOCUMENTED)
    counts = (len(DOCUMENTED), len(DOCUMENTED) - differing - failing, differing, failing)
    assert {*map(str, counts)} <= {*re.findall(r"\d+", section)}, counts
    assert {difference.topic for difference in DIFFERENCES} <= {*re.findall(r"(?m)^\| (.+?) \|", section)}
