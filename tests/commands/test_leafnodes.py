"""Multi-server commands in a lab with leafnodes."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from natslab.commands.common.quorum import SEPARATE_SYSTEM
from natslab.errors import CommandError, NoResponders
from natslab.runtime.lab import Lab
from tests.kit.refusals import refused
from tests.kit.streams import go, refusal
from tests.kit.wording import mentions

pytestmark = pytest.mark.lab(start=Lab.leafnodes, edges=("edge1", "edge2"))


def test_reports_cover_only_the_connected_system(lab: Lab, wait_for: Callable[..., float], snapshot) -> None:
    wait_for(lambda: len(go("server report leafnodes").rows) == 2)
    made = go("server report leafnodes")
    assert made.columns == ["Server", "Name", "Account", "Compressed", "Spoke"]
    assert made.rows == [["hub", "edge1", "A", "no", "no"], ["hub", "edge2", "A", "no", "no"]]
    assert mentions(made.notes[0], "edge1", "--on edge1") and made.notes == snapshot
    edge = go("server report leafnodes --on edge2")
    assert [row[0] for row in edge.rows] == ["edge2"]
    assert edge.rows[0][-1] == "yes"
    assert [r["state"] for r in go("server ls")] == [SEPARATE_SYSTEM, SEPARATE_SYSTEM, "up"]
    assert go("server info edge1").name == "edge1"
    assert go("server report jetstream").columns[2] == "Domain"
    for command in ("step-down", "peer-remove edge1 -f"):
        refused(f"server raft {command}", CommandError, "meta group", "--servers 3")


def test_the_audit_leaves_out_the_labs_own_leafnode_user(lab: Lab) -> None:
    assert not [check for check in go("natslab audit") if mentions(check["failing"], "leaf")]


def test_js_domain_selects_the_domain(lab: Lab, snapshot) -> None:
    go("js stream add E --subjects e --defaults --js-domain edge1")
    assert go("js stream ls --names --js-domain edge1").names == ["E"]
    assert go("js stream ls --names --js-domain hub").names == []
    assert refused("js stream ls --js-domain nope", NoResponders, "nope", "hub", "edge1", "edge2") == snapshot


def test_unreachable_domain_is_explained(lab: Lab, wait_for: Callable[..., float], snapshot) -> None:
    go("js stream add E --subjects e --defaults --js-domain edge1")
    lab.cut("edge1", "hub")
    error = refusal("js stream ls --js-domain edge1 --on hub --timeout 500ms")
    assert mentions(error.what, "edge1", "hub", "cut") and error.what == snapshot
    assert "--on edge1" in error.hint
    assert go("js stream ls --names --on edge1").names == ["E"]
    lab.heal()
    wait_for(lambda: len(go("server report leafnodes").rows) == 2)
    lab.server("edge1").kill()
    error = refusal("js stream ls --js-domain edge1 --on hub --timeout 500ms")
    assert mentions(error.what, "edge1", "down") and error.what == snapshot
    assert error.hint == "%natslab restart edge1"


def test_a_domain_answers_as_soon_as_the_lab_is_ready(lab: Lab) -> None:
    lab.delay("hub", "edge1", 0.15)  # its subscriptions reach the hub well after its connection
    lab.server("edge1").restart()
    lab.run_coroutine(lab.fleet.wait_ready())
    assert "$JS.edge1.API.STREAM.>" in str(lab.server("hub").report("leafz", subscriptions=True))
    assert go("js stream ls --names --js-domain edge1 --on hub").names == []
