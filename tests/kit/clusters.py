"""Helpers for cluster tests: find leaders, and compare views with the leaders' reports."""

from __future__ import annotations

import contextlib
import os
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

from natslab.clients.jsapi import Api, JetStreamError
from natslab.errors import NatslabError, NoResponders, Timeout
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.tape.event import Ack, Deliver, Event, Snap, Store
from tests.kit.agreeing import agree
from tests.kit.streams import Bench


def tcp_ports(pid: int | None) -> set[int]:
    """Return the local TCP ports that a process listens on or is connected from."""
    sockets = set()
    for fd in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # closed meanwhile
            link = os.readlink(fd)
            sockets.add(link[8:-1] if link.startswith("socket:") else "")
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
    return {int(row[1].split(":")[1], 16) for row in rows if row[9] in sockets}


def ask(lab: Lab, subject: str, body: dict[str, Any] | None = None, timeout: float = 30) -> dict[str, Any]:
    """Return the response to a JetStream API request, retrying while there is no leader to answer it."""

    async def once() -> dict[str, Any]:
        return await Api(await lab.client("tester"), timeout=1).call(subject, body)

    end = time.monotonic() + timeout
    while True:
        try:
            return run(once())
        except NatslabError as e:
            if time.monotonic() > end or (isinstance(e, JetStreamError) and e.code == 10059):
                raise
            time.sleep(0.05)


def remove(lab: Lab, stream: str) -> None:
    """Delete a stream. Ignore "not found", which a retry gets if the first response was lost."""
    try:
        ask(lab, f"STREAM.DELETE.{stream}")
    except JetStreamError as e:
        if e.code != 10059:
            raise


def attach(lab: Lab, server: str, *names: str) -> None:
    """Replace the lab's clients with these names by new ones connected to `server`."""

    async def anew(name: str) -> None:
        old = lab._clients.pop(name, None)
        if old is not None:
            await old.close()
        lab._clients[name] = await lab.hub.connect(name, lab.fleet.login(name=server))

    for name in names:
        run(anew(name))


def led(lab: Lab, stream: str, consumer: str | None = None) -> str:
    """Wait until the stream or consumer has a leader, and return that server's name."""
    subject = f"CONSUMER.INFO.{stream}.{consumer}" if consumer else f"STREAM.INFO.{stream}"
    end = time.monotonic() + 30
    while not (leader := ask(lab, subject).get("cluster", {}).get("leader", "")):
        assert time.monotonic() < end, f"{subject}: nobody leads"
        time.sleep(0.02)
    return str(leader)


def rejoined(lab, stream):
    """Wait until every server is back in the meta group and has a current replica of the stream.

    A leader needs only a majority. A new consumer with one replica is placed on any of the stream's servers,
    and if that one has not reconnected since a cut, the request to create it is never answered.
    """
    lab.run_coroutine(lab.fleet.wait_ready())
    end = time.monotonic() + 60
    while True:
        cluster = ask(lab, f"STREAM.INFO.{stream}")["cluster"]
        if cluster.get("leader") and all(
            peer["current"] and not peer.get("lag") for peer in cluster["replicas"]
        ):
            return
        assert time.monotonic() < end, cluster
        time.sleep(0.05)


def other(lab: Lab, *names: str) -> str:
    """Return the name of a server that is not in `names`."""
    return next(name for name in lab.servers if name not in names)


def soon(lab: Lab, check: Callable[[], Any], timeout: float = 15.0) -> Any:
    """Retry `check` until it passes and return its result. Reports come once a second, state files later."""
    end = time.monotonic() + timeout
    while True:
        lab.settle(3)
        try:
            return check()
        except AssertionError:
            if time.monotonic() > end:
                raise
        time.sleep(0.1)


def agrees(lab: Lab, stream: str, *consumers: str, timeout: float = 15.0) -> None:
    """Wait until the views of the stream and its consumers match their leaders' reports."""

    def check() -> None:
        said = ask(lab, f"STREAM.INFO.{stream}")["state"]
        view = lab.view("stream", stream).state.streams[stream]
        assert (view.messages, view.last, view.differs) == (said["messages"], said["last_seq"], 0)
        for consumer in consumers:
            agree(lab, stream, consumer)

    soon(lab, check, timeout)


def events(lab: Lab) -> list[Event]:
    return lab.tape.between(0, lab.tape.head)


def told_once(lab: Lab, stream: str, *, acks_too: bool = True) -> None:
    """Assert that the tape has each stored message, advisory, ack and delivery of the stream only once.

    Pass `acks_too=False` if a leader died: deliveries that it had not replicated are then repeated.
    """
    stored: Counter[int] = Counter()
    acks: Counter[tuple[Any, ...]] = Counter()
    delivered: Counter[tuple[Any, ...]] = Counter()
    said: Counter[str] = Counter()
    for e in events(lab):
        if isinstance(e, Store) and e.stream == stream and not e.client and not e.code:
            stored.update(range(e.seq - e.count + 1, e.seq + 1))
        elif isinstance(e, Ack) and e.stream == stream and e.verb != "wpi":
            acks[e.consumer, e.seq, e.attempt, e.verb, e.cseq] += 1
        elif isinstance(e, Deliver) and e.stream == stream:
            delivered[e.consumer, e.cseq, e.client, e.reply] += 1
        elif isinstance(e, Snap) and e.what == "advisory" and e.data.get("stream") == stream:
            said[f"{e.t} {sorted(e.data.items())}"] += 1
    last = ask(lab, f"STREAM.INFO.{stream}")["state"]["last_seq"]
    assert sorted(stored) == list(range(1, last + 1)), stored
    for counts in (stored, said, acks, delivered) if acks_too else (stored, said):
        twice = [what for what, n in counts.items() if n > 1]  # type: ignore[attr-defined]
        assert not twice, twice[:5]


class Group(Bench):
    """A `Bench` whose stream has three replicas. It retries a command that finds no leader."""

    def __call__(self, line: str, body: str | None = None) -> Any:
        end = time.monotonic() + 20
        while True:
            try:
                return super().__call__(line, body)
            except (NoResponders, Timeout):
                if time.monotonic() > end:
                    raise
                time.sleep(0.1)

    def make(self, *consumers: str, replicas: int = 3, **config: Any) -> None:
        """Create the stream and the named pull consumers."""
        ask(
            self.lab,
            f"STREAM.CREATE.{self.stream}",
            {"name": self.stream, "subjects": [f"{self.subject}.>"], "num_replicas": replicas, **config},
        )
        for name in consumers:
            body = {"durable_name": name, "ack_policy": "explicit", "ack_wait": int(30e9)}
            ask(
                self.lab,
                f"CONSUMER.CREATE.{self.stream}.{name}",
                {"stream_name": self.stream, "config": body},
            )
            led(self.lab, self.stream, name)

    def step_down(self, consumer: str | None = None) -> str:
        """Make the leader of the stream or consumer step down, and return the new leader's name."""
        before = led(self.lab, self.stream, consumer)
        what = (
            f"CONSUMER.LEADER.STEPDOWN.{self.stream}.{consumer}"
            if consumer
            else f"STREAM.LEADER.STEPDOWN.{self.stream}"
        )
        ask(self.lab, what)
        end = time.monotonic() + 20
        while (now := led(self.lab, self.stream, consumer)) == before:
            assert time.monotonic() < end, f"{before} still leads"
            time.sleep(0.02)
        return now
