"""The routing view of a message that visits several servers."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from natslab.runtime.lab import Lab
from natslab.tape.event import (
    Conn,
    End,
    Hop,
    Pub,
    Server,
)
from natslab.views import routing
from tests.kit.seeded import seeded
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed, snapshotted
from tests.views.routings import Story, texts

# --- several servers ----------------------------------------------------------------------------


class MultiServerStory(Story):
    """A story whose servers forward messages over routes, gateways and leafnodes."""

    def __init__(self, **servers: str) -> None:
        super().__init__(up=False)
        for name, cluster in servers.items():
            self.add(Server(name=name.replace("_", "-"), state="up", cluster=cluster))

    def at(self, client: str, place: str, subject: str = "", queue: str = "") -> MultiServerStory:
        self.add(Conn(client=client, place=place, no=1))
        if subject:
            self.sub(client, subject, queue)
        return self

    def emit_trace(
        self, publisher: str, subject: str, *ways: tuple[str, str, str], complete: bool = True
    ) -> str:
        """Emit a traced message and return its ID. Hops are (server, via, recipient), in order."""
        self.ids += 1
        id, t = f"c/1/{self.ids}", self.t + 0.5
        self.t = t
        places = self.state.places
        self.add(Pub(id=id, client=publisher, subject=subject, traced=True))
        self.add(Hop(id=id, step="in", client=publisher, place=places[publisher], subject=subject, t=t))
        links: dict[str, str] = {places[publisher]: ""}
        where, by = places[publisher], {}
        for i, (place, via, to) in enumerate(ways):
            t += 30e-6
            if place != where:
                self.add(
                    Hop(id=id, step="in", via=by[place], client=where, place=place, hop=links[place], t=t)
                )
                where = place
            if via == "client":
                sub = next(s for s in self.subs if s.client == to)
                self.add(
                    Hop(id=id, step="egress", client=to, place=place, sub=sub.subject, queue=sub.queue, t=t)
                )
            else:
                links[to], by[to] = str(i + 1), via
                self.add(Hop(id=id, step="egress", via=via, client=to, place=place, hop=links[to], t=t))
        count = sum(via == "client" for _, via, _ in ways)
        if complete:
            self.add(
                End(
                    of="trace",
                    id=id,
                    outcome="delivered" if count else "nobody",
                    count=count,
                    took=t - self.t,
                )
            )
        return id


def routed() -> MultiServerStory:
    """Return a story with one message that enters at n1 and is forwarded over two routes."""
    story = MultiServerStory(n1="C1", n2="C1", n3="C1").at("shop", "n1").at("audit", "n1", "orders.>")
    story.at("billing", "n2", "orders.*").at("w1", "n1", "orders.new", "workers").at(
        "w3", "n3", "orders.new", "workers"
    )
    ways = ("n1", "client", "audit"), ("n1", "route", "n2"), ("n1", "route", "n3")
    story.emit_trace("shop", "orders.new", *ways, ("n2", "client", "billing"), ("n3", "client", "w3"))
    return story


def bridged() -> MultiServerStory:
    """Return a story with one message that is forwarded over routes, a gateway and a leafnode connection."""
    story = MultiServerStory(EAST_n1="EAST", EAST_n2="EAST", WEST_n1="WEST", WEST_n2="WEST", edge1="")
    story.at("shop", "EAST-n1").at("a", "EAST-n1", "x.>").at("b", "EAST-n2", "x.*").at("c", "WEST-n1", "x.y")
    story.at("d", "WEST-n2", "x.y").at("e", "edge1", "x.y")
    onward = [("route", "EAST-n2"), ("gateway", "WEST-n1"), ("leafnode", "edge1")]
    ways = [("EAST-n1", "client", "a"), *(("EAST-n1", via, to) for via, to in onward)]
    ways += [("EAST-n2", "client", "b"), ("WEST-n1", "client", "c"), ("WEST-n1", "route", "WEST-n2")]
    story.emit_trace("shop", "x.y", *ways, ("WEST-n2", "client", "d"), ("edge1", "client", "e"))
    return story


def steps(scene):
    return [mark.title for mark in scene.marks if mark.key.startswith("hop/")]


def test_routed_message_has_a_line_per_server() -> None:
    story = routed()
    scene = check(routing, story.state)
    assert mentions(snapshotted(routing.describe(story.state)), "orders.new", 3, 4, "audit", "billing")
    assert mentions(texts(scene), "n1", "shop", "n2", "n3", "w3")
    entries = [text for text in steps(scene) if mentions(text, "received")]
    assert [text.split()[0] for text in entries] == ["n1", "n2", "n3"]
    assert not routing.describe(story.state)[1].startswith("Δ")


def test_gateway_and_leafnode_hops_look_different() -> None:
    scene = check(routing, bridged().state)
    for server, link in (("EAST-n2", "route"), ("WEST-n1", "gateway"), ("edge1", "leafnode")):
        assert any(text.startswith(server) and mentions(text, link) for text in steps(scene))
    assert mentions(snapshotted(routing.describe(bridged().state)[1]), "EAST-n1", 4)


def test_note_names_servers_that_were_not_reached() -> None:
    story = routed()
    story.emit_trace("shop", "orders.new", ("n1", "client", "audit"), ("n1", "client", "w1"))
    check(routing, story.state)
    # Billing subscribes at n2, whose link is cut, so this is not a mismatch between trace and matcher.
    assert mentions(snapshotted(routing.describe(story.state)[1]), "n1", "n2")
    assert mentions(keyed(check(routing, story.state))["sub/billing/1/remark"].runs[0][0], "n2")
    story.emit_trace("shop", "lost.x")
    assert mentions(snapshotted(routing.describe(story.state)[1]), "n1")


def test_trace_with_a_missing_server_is_drawn() -> None:
    story = routed()
    story.emit_trace("shop", "orders.new", ("n1", "client", "audit"), ("n1", "route", "n2"), complete=False)
    story.t += 3
    story.emit_trace("shop", "orders.new", ("n1", "client", "audit"), complete=False)
    check(routing, story.state)


def test_many_deliveries_of_a_server_are_one_step() -> None:
    story = MultiServerStory(n1="C1", n2="C1").at("shop", "n1")
    for i in range(14):
        story.at(f"c{i}", "n2" if i > 5 else "n1", "x")
    ways = [("n1", "client", f"c{i}") for i in range(6)] + [("n1", "route", "n2")]
    story.emit_trace("shop", "x", *ways, *(("n2", "client", f"c{i}") for i in range(6, 14)))
    listed = steps(check(routing, story.state))
    assert sum(mentions(text, "delivered") for text in listed) == 6 + 5 and mentions(listed[-1], 3)


SOME_WAY = st.tuples(
    st.integers(0, 8),
    st.integers(0, 8),
    st.sampled_from(["route", "gateway", "leafnode"]),
    st.integers(0, 12),
)


@seeded(25)
@given(st.lists(SOME_WAY, max_size=14), st.booleans())
def test_random_paths_give_a_valid_picture(steps: list[tuple[int, int, str, int]], complete: bool) -> None:
    names = [f"a-server-{i}" if i % 3 == 2 else f"n{i}" for i in range(9)]
    story = MultiServerStory(**dict.fromkeys((n.replace("-", "_") for n in names), "C1")).at("shop", names[0])
    for i in range(13):
        story.at(f"c{i}", names[i % 9], "x" if i % 2 else "x.y")
    ways, known = [], {names[0]}
    for a, b, via, clients in steps:
        if names[a] not in known:
            continue
        ways += [(names[a], "client", f"c{i}") for i in range(clients)]
        if names[b] not in known:
            ways.append((names[a], via, names[b]))
            known.add(names[b])
    ordered = sorted(ways, key=lambda w: names.index(w[0]))
    reach, kept = {names[0]}, []
    for way in ordered:
        if way[0] in reach:
            kept.append(way)
            reach |= {way[2]} if way[1] != "client" else set()
    story.emit_trace("shop", "x", *kept, complete=complete)
    story.t += 3
    story.pub("shop", "y")
    story.state.selection = "msg/c/1/1"
    check(routing, story.state)


async def _connect_clients(lab: Lab, *rows: tuple[str, str, str]) -> dict[str, Any]:
    """Connect and subscribe a client for each (name, server, subject), and return the clients by name."""
    clients = {}
    for name, server, subject in rows:
        client = clients[name] = await lab.hub.connect(name, lab.fleet.login(name=server))
        if subject:
            await client.subscribe(subject)
        await client.flush()
    return clients


@pytest.mark.slow
@pytest.mark.live_pictures
def test_a_real_message_through_routes() -> None:
    with Lab.up(servers=3) as lab:
        clients = lab.run_coroutine(
            _connect_clients(
                lab,
                ("a", "n1", "orders.>"),
                ("b", "n2", "orders.>"),
                ("c", "n3", "orders.*"),
                ("shop", "n1", ""),
            )
        )
        view = lab.view("routing")

        def sent() -> list[str]:
            lab.run_coroutine(clients["shop"].publish("orders.new", b""))
            check(routing, view.state)
            return view.state.last.receivers if view.state.last is not None else []

        _eventually(lambda: sent() == ["a", "b", "c"])
        last = view.state.last
        assert last is not None and not last.is_trace_incomplete
        assert {(h.place, h.client) for h in last.hops if h.via == "route" and h.step == "egress"} == {
            ("n1", "n2"),
            ("n1", "n3"),
        }
        assert mentions(routing.describe(view.state)[1], "n1", "n2", "n3")
        lab.isolate("n3")
        state = view.state

        def avoids_n3() -> bool:
            nonlocal state
            sent()
            state = view.state  # an overdue trace may become the last message at any time
            return state.last.receivers == ["a", "b"] and all(h.client != "n3" for h in state.last.hops)

        # Until n1 notices the partition it still forwards to n3, and those messages are lost.
        _eventually(avoids_n3)
        assert mentions(snapshotted(routing.describe(state)[1]), "n1", "n2", "n3")


@pytest.mark.slow
@pytest.mark.live_pictures
def test_a_real_message_through_leafnodes() -> None:
    with Lab.leafnodes(edges=("edge1", "edge2")) as lab:
        clients = lab.run_coroutine(
            _connect_clients(
                lab, ("a", "hub", "s.>"), ("b", "edge2", "s.*"), ("c", "edge1", "s.t"), ("probe", "edge1", "")
            )
        )
        view = lab.view("routing")

        def sent() -> list[str]:
            lab.run_coroutine(clients["probe"].publish("s.t", b""))
            check(routing, view.state)
            return view.state.last.receivers if view.state.last is not None else []

        # Tracing must not block delivery: a server drops a message whose trace it is not allowed to publish.
        _eventually(lambda: sent() == ["a", "b", "c"])
        received = view.state.received
        assert received["a"] > 0 and received["b"] > 0
        assert mentions(snapshotted(routing.describe(view.state)[1]), "edge1", "hub", "edge2")


def _eventually(holds: Callable[[], object], timeout: float = 30.0) -> None:
    ends = time.monotonic() + timeout
    while not holds():
        assert time.monotonic() < ends
        time.sleep(0.1)
