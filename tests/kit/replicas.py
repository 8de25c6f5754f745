"""Three real servers with a replicated stream, and a sequence of faults for them.

`python -m tests.kit.replicas` records `data/raft.tape`, which `tests.views.test_raft` plays.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import nats.errors
import nats.js.errors

from natslab.clients.client import Client
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.servers.config.server import LEARNER
from natslab.tape.event import Conn, End, Leader, Link, Pub, Quorum, Raft, Server, Snap, Store
from natslab.tape.tape import Tape
from natslab.views import raft
from natslab.views.raft.analysis import follower_lags
from natslab.views.raft.state import claimed_leaders, open_election, reachable_peers
from tests.kit.waiting import TIMEOUT, wait_until

TAPE = Path(__file__).parents[1] / "data" / "raft.tape"


class Trio:
    """A lab of three servers with the stream ORDERS, a client at each of them, and the raft view."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.view = lab.view("raft", "ORDERS")
        self.clients: dict[str, Client] = {}

    @property
    def state(self) -> raft.State:
        """The current state of the raft view."""
        state: raft.State = self.view.state
        return state

    @property
    def group(self) -> raft.Group:
        """The RAFT group of ORDERS."""
        return self.state.group("ORDERS")

    @property
    def leader(self) -> str:
        """The server that won the latest term."""
        return self.group.leader

    @property
    def followers(self) -> list[str]:
        """The group's peers other than the leader."""
        return [p for p in self.group.peers if p != self.leader]

    def make(self) -> None:
        """Create ORDERS and wait for its leader. Retry, because a new cluster may not be ready yet."""

        async def make() -> None:
            for _ in range(30):
                with contextlib.suppress(nats.errors.TimeoutError, nats.js.errors.APIError):
                    js = (await self.at("n1")).jetstream(timeout=5)
                    await js.add_stream(name="ORDERS", subjects=["orders.>"], num_replicas=3)
                    return

        run(make())
        self.until(lambda: self.leader)

    async def at(self, server: str) -> Client:
        """Return a client connected to `server`, replacing one that has failed over to another server."""
        known = self.clients.get(server)
        port = self.lab.fleet.servers[server].port
        if known is not None and known.connected_url and known.connected_url.port == port:
            return known
        if known is not None:
            await known.close()
        login = self.lab.fleet.login(name=server)
        self.clients[server] = await self.lab.hub.connect(f"at {server}", login)
        return self.clients[server]

    def publish(self, server: str = "", timeout: float = 5.0) -> bool:
        """Publish one message through `server` (default: the leader), and return whether it was stored."""

        where = server or self.leader

        async def publish() -> bool:
            client = await self.at(where)
            try:
                await client.jetstream().publish("orders.new", b"x", timeout=timeout)
            except (nats.errors.Error, nats.js.errors.Error):
                return False
            return True

        return bool(run(publish()))

    def until(self, true: Callable[[], object], seconds: float = TIMEOUT) -> None:
        """Wait for the condition `true`. On timeout, fail with the view's summary and the group's history."""
        wait_until(true, seconds, 0.05, lambda: f"it stayed: {self.view.describe()}\n{self.told()}")

    def told(self) -> str:
        """Return the group's history as text, one entry per line."""
        return "\n".join(f"{line.t:.3f} {line.text}" for line in self.group.story)

    def elected(self, before: str) -> None:
        """Wait for a leader other than `before`."""
        self.until(lambda: self.leader not in ("", before))

    def even(self) -> None:
        """Wait until the group has one leader and all three replicas have caught up."""

        def caught_up() -> bool:
            state = self.state
            group = state.group("ORDERS")
            return (
                len(claimed_leaders(state, group)) == 1
                and open_election(group) is None
                and all(len(reachable_peers(state, group, name)) == 3 for name in group.peers)
                and all(member.log.last == group.commit for member in group.members.values())
                and not follower_lags(state, group)
            )

        self.until(caught_up, 40)

    def says(self, server: str) -> dict[str, Any]:
        """Return that server's current RAFTZ report for the group."""
        said = run(self.lab.fleet.query(server, "raftz", account=LEARNER))
        report: dict[str, Any] = said[LEARNER][self.group.name]
        return report


@contextlib.contextmanager
def trio() -> Iterator[Trio]:
    """Start a new lab, create the stream, and yield a `Trio`."""
    with Lab.up(servers=3) as lab:
        made = Trio(lab)
        made.make()
        yield made


def play(three: Trio) -> None:
    """Isolate the leader, kill its successor, then freeze a follower, recovering after each fault."""
    for _ in range(3):
        assert three.publish()
    first = three.leader
    run(three.at(first))
    three.lab.isolate(first)
    assert not three.publish(first, timeout=1.5)
    three.elected(first)
    assert three.publish()
    time.sleep(1.2)
    three.lab.heal()
    three.even()
    second = three.leader
    three.lab.server(second).kill()
    three.elected(second)
    assert three.publish()
    three.lab.server(second).restart()
    three.even()
    frozen = three.followers[0]
    three.lab.server(frozen).freeze()
    assert three.publish()
    time.sleep(1.0)
    three.lab.server(frozen).thaw()
    three.even()


def record() -> None:
    """Run `play` and save the events that the raft view of ORDERS needs to `TAPE`."""
    with trio() as three:
        play(three)
        tape, group = three.lab.tape, three.group.name
        kept = Tape(started=tape.started)
        for event in tape.between(0, tape.head):
            if isinstance(event, Raft | Leader | Quorum):
                wanted = event.group == group
            elif isinstance(event, Snap):
                wanted = event.data.get("group") == group or event.what == "stream"
            else:
                wanted = isinstance(event, Server | Link | Conn | Pub | End) or (
                    isinstance(event, Store) and bool(event.client)
                )
            if wanted:
                kept.append(event)
        kept.save(TAPE)
        kept.close()
    print(f"{TAPE}: {TAPE.stat().st_size} bytes, {kept.head} events")


if __name__ == "__main__":
    record()
