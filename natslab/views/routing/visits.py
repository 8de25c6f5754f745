"""Split a message's trace into the parts that each server reported."""

from __future__ import annotations

from typing import NamedTuple

from natslab.tape.event import Hop
from natslab.views.routing.state import Message


class Visit(NamedTuple):
    """One server's part of a message's trace."""

    place: str
    link: str  # the servers' id of the hop that led here; "" on the first server
    via: str
    hops: list[tuple[int, Hop]]  # with their indices in the whole trace


def split_by_server(message: Message) -> list[Visit]:
    """Return the message's hops as one Visit per server, in the order in which they were reported."""
    visits: list[Visit] = []
    for i, hop in enumerate(message.hops):
        if hop.step == "in" or not visits:
            visits.append(Visit(hop.place, hop.hop if hop.step == "in" else "", hop.via, []))
        next((visit for visit in reversed(visits) if visit.place == hop.place), visits[-1]).hops.append(
            (i, hop)
        )
    return visits
