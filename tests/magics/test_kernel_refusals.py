"""Invalid cluster commands in a real kernel give a problem and a hint, and leave the lab unchanged."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import pytest
from jupyter_client.manager import start_new_kernel

from tests.kit.wording import mentions

pytestmark = pytest.mark.slow

Cell = Callable[[str], tuple[str, list[str]]]
START = """
%load_ext natslab
%natslab up --servers 3
import natslab
lab = natslab.current()
"""
FACTS = "print({n: s.state for n, s in lab.servers.items()}, [k.state for k in lab.fleet.links.values()])"


@pytest.fixture(scope="module")
def cell() -> Iterator[Cell]:
    """`cell(code)` returns the status and the visible lines: the error if any, or else the output."""
    manager, client = start_new_kernel(kernel_name="python3")

    def run(code: str) -> tuple[str, list[str]]:
        said: list[str] = []

        def heard(message: dict[str, Any]) -> None:
            content = message["content"]
            if message["msg_type"] == "stream":
                said.append(content["text"])
            elif message["msg_type"] in ("execute_result", "display_data"):
                said.append(content["data"]["text/plain"] + "\n")
            elif message["msg_type"] == "error":
                said[:] = ["\n".join(content["traceback"])]

        reply = client.execute_interactive(code, timeout=60, output_hook=heard)
        return reply["content"]["status"], [line for line in "".join(said).splitlines() if line]

    try:
        assert (
            run("%load_ext natslab\n%natslab up --servers 3\nimport natslab\nlab = natslab.current()")[0]
            == "ok"
        )
        yield run
    finally:
        client.stop_channels()
        manager.shutdown_kernel(now=True)
        manager.cleanup_resources()


def run_refused(cell: Cell, line: str) -> list[str]:
    """Assert that the command fails and changes no server or link. Return the problem and the hint."""
    before = cell(FACTS)
    status, lines = cell(line)
    assert status == "error", lines
    assert len(lines) == 2, lines
    assert "Traceback" not in "".join(lines) and lines[0].endswith((".", "?"))
    assert cell(FACTS) == before
    return lines


@pytest.mark.parametrize(
    ("line", "facts"),
    [
        ("%natslab up --servers 5", "%natslab down"),
        ("%natslab up --servers 0", "--servers|0|%natslab up --help"),
        ("%natslab cut --isolate n9", "n9|n1|n2|n3"),
        ("%natslab cut --isolate", "--isolate|%natslab cut --help"),
        ("%natslab cut C1 C1", "C1"),
        ("%natslab heal n1 n2", "n1|n2"),
        ("%natslab heal n9", "n9|n1|n2|n3"),
        ("%natslab thaw n1", "%natslab freeze n1"),
        ("%natslab kill n9", "n9|n1|n2"),
        ("%natslab kill leader(NONE)", "NONE"),
        ("%natslab add n2", "n2"),
        ("%js stream add S --subjects s --replicas 4 --defaults", "S|4|--replicas 3"),
        ("%js stream add S --subjects s --replicas 9 --defaults", "S"),
        ("%js stream add S --subjects s --replicas x --defaults", "--replicas|x"),
    ],
)
def test_invalid_command_is_refused_with_a_hint(cell: Cell, line: str, facts: str, snapshot) -> None:
    error = run_refused(cell, line)
    assert mentions(error, *facts.split("|"))
    assert error == snapshot


def test_repeated_cut_or_heal_is_refused(cell: Cell, snapshot) -> None:
    assert cell("%natslab cut n1 n2")[0] == "ok"
    errors = [run_refused(cell, "%natslab cut n2 n1")]
    assert mentions(errors[0], "%natslab heal n2 n1")
    assert cell("%natslab cut --isolate n1")[0] == "ok"
    errors += [
        run_refused(cell, "%natslab cut --isolate n1"),
        run_refused(cell, "%natslab delay --isolate n1 1s"),
    ]
    assert cell("%natslab heal n1")[0] == "ok"
    errors.append(run_refused(cell, "%natslab heal n1"))
    assert all(mentions(error, "n1") for error in errors)
    assert errors == snapshot


def test_errors_with_one_or_no_server_running(cell: Cell, snapshot) -> None:
    errors = {}

    def assert_refused(line: str, *facts: str) -> None:
        errors[line] = run_refused(cell, line)
        assert mentions(errors[line], *facts)

    assert cell("%natslab kill n1")[0] == "ok"
    assert_refused("%natslab kill n1", "n1", "down")
    assert_refused("%natslab freeze n1", "n1", "down")
    assert mentions(cell("%natslab kill n2")[1][0], "1 of 3", "no quorum")
    for verb in ("kill", "term", "freeze"):
        assert_refused(f"%natslab {verb} n3", "n3", "--force")
    assert_refused("%natslab remove n3", "n3")
    assert_refused("%natslab add", "n4")
    assert cell("%natslab kill n3 --force")[0] == "ok"
    for line in ("%nats pub s x", "%nats pub s x -J", "%js stream ls", "%js kv get A b"):
        assert_refused(line, "n3", "%natslab restart n1", "%natslab restart n2")
    assert_refused("%natslab restart", "n1", "n2", "n3")
    for name in ("n1", "n2", "n3"):
        assert cell(f"%natslab restart {name}")[0] == "ok"
    assert errors == snapshot


def test_even_cluster_size_is_allowed_with_a_warning(cell: Cell, snapshot) -> None:
    cell("%natslab down")
    for size, majority in ((2, 2), (4, 3)):
        status, lines = cell(f"%natslab up --servers {size}")
        assert status == "ok" and mentions(lines[-1], size, majority, size - 1, "majority")
        assert lines[-1] == snapshot
        cell("%natslab down")
    for line in ("%natslab heal", "%natslab kill n1"):
        status, lines = cell(line)
        assert status == "error" and len(lines) == 2 and mentions(lines[1], "%natslab up")
