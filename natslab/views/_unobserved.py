"""Clients whose messages natslab cannot see, so that a view does not claim that nothing has happened."""

from __future__ import annotations

from typing import Any

import msgspec

from natslab.drawing.text import short_name
from natslab.tape.event import Conn, Event, Snap

MAX_CLIENTS = 50
REMEDY = "natslab observes nats-py clients after %natslab instrument, and any client under %natslab program."


class Unobserved(msgspec.Struct, omit_defaults=True):
    """The clients that have connected directly to a lab's server. It is true if there are any."""

    clients: dict[str, bool] = {}  # name -> whether its server has counted messages from it
    since: float = 0.0  # tape seconds at which the newest connected

    def __bool__(self) -> bool:
        return bool(self.clients)

    def fold(self, event: Event) -> None:
        """Record such a client from a poll, or from the server's report that it has disconnected."""
        if type(event) is Conn and event.state == "open" and not event.no:
            self._add(event.client, event.t, {})
        elif type(event) is Snap and event.what == "disconnect":
            self._add(str(event.data.get("name", "")), float(event.data.get("since", 0)), event.data)
        elif type(event) is Snap and event.what == "connz" and self.clients:
            for connection in event.data.get("connections") or []:
                if connection.get("client") in self.clients:
                    self._add(connection["client"], 0.0, connection)

    def _add(self, name: str, since: float, counters: dict[str, Any]) -> None:
        self.clients[name] = self.clients.get(name, False) or bool(counters.get("in_msgs"))
        self.since = max(self.since, since)
        if len(self.clients) > MAX_CLIENTS:
            del self.clients[next(iter(self.clients))]

    def describe(self) -> str:
        """Return a sentence that admits these clients; "" if there are none."""
        senders = [name for name, has_sent in self.clients.items() if has_sent]
        if not (names := senders or list(self.clients)):
            return ""
        who = "A client" if names[0].startswith("cid ") else short_name(names[0])
        who = "Several clients" if names[1:] else who
        if senders:
            return f"{who} sent messages that natslab did not observe."
        return f"{who} connected without being observed."
