"""Restore a lab that many tests share to its state before each test."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator

from natslab.commands import parse
from natslab.errors import NatslabError
from natslab.lab import Lab
from natslab.servers.config.server import LEARNER


def streams(lab: Lab) -> dict[str, str]:
    """Map each stream to a server that hosts it. Use monitoring, so that no client has to connect."""
    up = [name for name, server in lab.servers.items() if server.state == "up"]
    return {s["name"]: name for name in up for s in lab.do(lab.fleet.streams(name, account=LEARNER))}


def mend(lab: Lab) -> None:
    """Start or thaw every server, heal every link, and wait until servers and clients are ready."""
    for server in lab.servers.values():
        if server.state == "frozen":
            server.thaw()
        elif server.state == "down":
            server.start()
    if any(link.state != "open" for link in lab.fleet.links.values()):
        lab.heal()
    lab.do(lab.fleet.wait_ready())
    lab.do(lab.reconnected())


@contextlib.contextmanager
def left_as_found(lab: Lab) -> Iterator[None]:
    """On exit, remove the streams, jobs and held messages that the block added, and undo its faults."""
    before, jobs, held = streams(lab), set(lab.jobs), set(lab.held)
    yield
    for number, handle in list(lab.jobs.items()):  # a job may finish meanwhile
        if number not in jobs:
            handle.stop()
    for message in set(lab.held) - held:
        del lab.held[message]
    mend(lab)
    end = time.monotonic() + 30
    while new := {name: server for name, server in streams(lab).items() if name not in before}:
        assert time.monotonic() < end, f"{new} cannot be removed"
        for name, server in new.items():
            with contextlib.suppress(NatslabError):  # already deleted, or briefly without a leader
                parse(f"js stream rm '{name}' -f --on {server} --timeout 2s").run()
