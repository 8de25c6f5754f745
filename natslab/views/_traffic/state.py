"""The counters of all connections and their subscriptions, and how each event changes them."""

from __future__ import annotations

import msgspec

from natslab.tape.event import INBOXES, SENT, Conn, Event, Server, Snap, Sub


class Meter(msgspec.Struct, array_like=True):
    """One counter of messages."""

    subject: str = ""
    queue: str = ""
    total: int = 0
    rate: float = 0.0  # a second, between its server's last two reports


class Client(msgspec.Struct, array_like=True):
    """One connection."""

    label: str
    place: str
    cid: int
    account: str
    meters: dict[int, Meter]  # by sid, SENT, INBOXES

    @property
    def name(self) -> str:
        """What the instances of one program share."""
        return "without a name" if self.label.startswith("cid ") else self.label.partition("#")[0]


class Traffic(msgspec.Struct):
    """All of them."""

    clients: dict[str, Client] = {}
    seconds: dict[str, float] = {}  # server -> between its last two reports; 0 after its first
    left_out: dict[str, int] = {}  # server -> subscriptions that are not followed
    t: float = 0.0  # of the newest report

    def fold(self, event: Event) -> None:
        """Take one event into account."""
        if isinstance(event, Conn) and event.state == "open":
            self.clients[event.client] = Client(event.client, event.place, event.cid, event.account, {})
        elif isinstance(event, Conn):
            self.clients.pop(event.client, None)
        elif isinstance(event, Sub) and (client := self.clients.get(event.client)):
            if event.state == "open":
                client.meters[event.sid] = Meter(event.subject, event.queue)
            else:
                client.meters.pop(event.sid, None)
        elif isinstance(event, Snap) and event.what == "traffic":
            self._report(event)
        elif isinstance(event, Server) and event.state != "up":
            self.seconds.pop(event.name, None)
            self.left_out.pop(event.name, None)

    def _report(self, event: Snap) -> None:
        seconds, grown = float(event.data["seconds"]), event.data["grown"]
        self.t, self.seconds[event.place], self.left_out[event.place] = (
            event.t,
            seconds,
            event.data["left_out"],
        )
        here = {client.cid: client.meters for client in self.clients.values() if client.place == event.place}
        for meters in here.values():
            for one in meters.values():
                one.rate = 0.0
        for cid, sid, count in zip(grown[::3], grown[1::3], grown[2::3], strict=True):
            if cid in here and (sid in here[cid] or sid in (SENT, INBOXES)):
                meter = here[cid].setdefault(sid, Meter())
                meter.total += count
                meter.rate = count / seconds if seconds > 0 else 0.0

    @property
    def window(self) -> float:
        """Seconds over which rates are taken; 0 until each server has reported twice."""
        return min(self.seconds.values(), default=0.0)

    @property
    def subscriptions(self) -> list[tuple[Client, Meter]]:
        """All but inboxes."""
        return [(client, m) for client in self.clients.values() for m in client.meters.values() if m.subject]
