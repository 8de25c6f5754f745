"""Restore a lab that many tests share to its state before each test."""

from __future__ import annotations

import contextlib
import glob
import time
from collections.abc import Iterator

from natslab.commands import parse
from natslab.errors import NatslabError
from natslab.runtime.lab import Lab
from natslab.servers.config.server import LEARNER
from tests.kit.waiting import wait_until


def streams(lab: Lab) -> dict[str, str]:
    """Map each stream to a server that hosts it. Use monitoring, so that no client has to connect."""
    up = [name for name, server in lab.servers.items() if server.state == "up"]
    return {
        s["name"]: name for name in up for s in lab.run_coroutine(lab.fleet.streams(name, account=LEARNER))
    }


def mend(lab: Lab) -> None:
    """Start or thaw every server, heal every link, and wait until servers and clients are ready."""
    for server in lab.servers.values():
        if server.state == "frozen":
            server.thaw()
        elif server.state == "down":
            server.start()
    if any(link.state != "open" for link in lab.fleet.links.values()):
        lab.heal()
    lab.run_coroutine(lab.fleet.wait_ready())
    lab.run_coroutine(lab.reconnected())


def wait_for_deleted_files(lab: Lab) -> None:
    """Wait until the servers have removed the files of deleted streams, which they first rename to .NAME.

    Until then, deleting another stream called NAME leaves its messages to the next one (nats-server 2.15.1).
    """
    wait_until(lambda: not glob.glob("*/store/jetstream/*/streams/.*", root_dir=lab.fleet.folder))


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
        wait_for_deleted_files(lab)
        for name, server in new.items():
            with contextlib.suppress(NatslabError):  # already deleted, or briefly without a leader
                parse(f"js stream rm '{name}' -f --on {server} --timeout 2s").run()
    wait_for_deleted_files(lab)
