"""Observe what only a client's library knows: its services, and the messages that wait for a handler."""

from __future__ import annotations

from collections.abc import Iterator

from natslab.tape.event import Snap
from natslab.tape.observations.context import Context, credit, remember
from natslab.tape.observations.observation import Observation, clip
from natslab.tape.observations.texts.kinds import NOTABLE, ROUTINE


def on_backlog(_: Context, event: Snap) -> Iterator[Observation]:
    """Observe that a subscription has ended before its handler took all messages."""
    if event.data["gone"] and (count := int(event.data["pending_msgs"])):
        actors, subjects = credit(str(event.data["client"]), count), (str(event.data["subject"]),)
        yield Observation("unhandled", actors=actors, count=count, subjects=subjects, reason="not drained")


def on_drain(_: Context, event: Snap) -> Iterator[Observation]:
    """Observe that a client drains its connection."""
    actors, count = credit(str(event.data["client"])), int(event.data["pending_msgs"])
    significance = NOTABLE if count else ROUTINE
    yield Observation("draining", actors=actors, count=count, reason="drain", significance=significance)


def on_service(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe that a service instance on one of the lab's clients starts or stops."""
    for instance in event.data["instances"] if "client" in event.data else ():
        client, key = str(event.data["client"]), str(instance["id"])
        detail = f"{clip(instance['name'])} {clip(instance['version'])}"
        if key not in context.instances:
            remember(context.instances, key, True)
            yield Observation("instance started", actors=credit(client), detail=detail)
        # A first reading is placed before the instance's requests, even if it is also the last.
        elif event.data.get("gone") and context.absent.get(client) != "killed":
            yield Observation("instance stopped", actors=credit(client), detail=detail)
