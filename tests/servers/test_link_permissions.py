"""natslab's trace header never makes a link between servers drop a message."""

import pytest

from natslab import Lab
from natslab.servers.config import syntax
from natslab.servers.config.link_permissions import find_trace_blocker
from tests.kit.waiting import TIMEOUT, wait_until

HUB = "leafnodes {{ listen: 7422 }}, accounts {{ A {{ {} }} }}"
EDGE = "leafnodes {{ remotes: [{{url: 'nats://leaf:tea@hub', {} }}] }}"


@pytest.mark.parametrize(
    ("hub", "edge", "blocks"),
    [
        ("users: [{user: leaf}]", "deny_imports: [orders]", False),
        ("users: [{user: leaf}]", "deny_exports: '>'", False),
        ("users: [{user: leaf}]", "deny_exports: '*.>'", True),
        ("users: [{user: leaf, permissions: {subscribe: {deny: '*.*'}}}]", "hub: false", False),
        ("users: [{user: leaf, permissions: {subscribe: {deny: '*.*.*'}}}]", "hub: false", True),
        ("users: [{user: ann, permissions: {publish: {deny: '_NATSLAB.>'}}}]", "hub: false", False),
        ("users: [{user: leaf}], default_permissions: {publish: orders}", "hub: false", True),
        ("users: [{user: leaf, permissions: {publish: [orders, '_NATSLAB.>']}}]", "hub: false", False),
    ],
)
def test_only_rules_that_single_out_traces_block_them(hub: str, edge: str, blocks: bool) -> None:
    servers = {"hub": syntax.load(HUB.format(hub)).settings, "edge": syntax.load(EDGE.format(edge)).settings}
    assert bool(find_trace_blocker(servers)) == blocks


def test_the_permissions_of_routes_count_too() -> None:
    settings = syntax.load("cluster { permissions { import: {deny: '_NATSLAB.>'} } }").settings
    assert "n1" in find_trace_blocker({"n1": settings})


@pytest.mark.slow
def test_messages_cross_a_leafnode_connection_that_denies_traces() -> None:
    with Lab.leafnodes() as lab:
        rule = "{publish: {deny: '_NATSLAB.>'}, subscribe: {deny: '_NATSLAB.>'}}"
        result = lab.configure(f"accounts {{ A {{ users: [{{user: leaf, permissions: {rule}}}] }} }}", "hub")
        assert any("_NATSLAB.>" in warning for warning in result.warnings)
        lab.server("edge1").restart()
        job = lab.run("sub orders --on hub")
        wait_until(lambda: "orders" in str(lab.server("edge1").report("leafz", subscriptions=True)))
        lab.run("pub orders tea --on edge1")
        job.wait(count=1, timeout=TIMEOUT)
        lab.configure("", "hub", reset=True)
        assert lab.hub.trace
