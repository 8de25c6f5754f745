"""Message counters of all connections and subscriptions, and how events update them."""

from __future__ import annotations

import msgspec

from natslab.tape.event import INBOXES, SENT, Conn, Event, Server, Snap, Sub


class Meter(msgspec.Struct, array_like=True):
    """The message count and rate of a subscription, or of a client's publishes or inboxes."""

    subject: str = ""
    queue: str = ""
    total: int = 0
    rate: float = 0.0  # per second, between its server's last two reports


class Client(msgspec.Struct, array_like=True):
    """One client connection and its counters; `place` is its server."""

    label: str
    place: str
    cid: int
    account: str
    meters: dict[int, Meter]  # keyed by sid, SENT or INBOXES

    @property
    def name(self) -> str:
        """The label without its "#n" suffix, shared by a program's instances; or "without a name"."""
        return "unnamed" if self.label.startswith("cid ") else self.label.partition("#")[0]


class Traffic(msgspec.Struct):
    """The message counters of all connections of an attached NATS."""

    clients: dict[str, Client] = {}
    labels: dict[str, dict[int, str]] = {}  # server -> cid -> label
    is_complete: bool = True  # False if the latest poll did not get all connections
    seconds: dict[str, float] = {}  # server -> time between its last two reports; 0 after its first
    left_out: dict[str, int] = {}  # server -> number of untracked subscriptions
    t: float = 0.0  # tape time of the latest report

    def fold(self, event: Event) -> None:
        """Add or remove a client or subscription, or apply a traffic report; ignore other events.

        When a server is no longer up, remove its entries from `seconds` and `left_out`.
        """
        if isinstance(event, Conn):
            if former := self.clients.pop(event.client, None):
                self._unlist(former)
            if event.state == "open":
                self.clients[event.client] = Client(event.client, event.place, event.cid, event.account, {})
                self.labels.setdefault(event.place, {})[event.cid] = event.client
        elif isinstance(event, Sub) and (client := self.clients.get(event.client)):
            if event.state == "open":
                client.meters[event.sid] = Meter(event.subject, event.queue)
            else:
                client.meters.pop(event.sid, None)
        elif isinstance(event, Snap) and event.what == "traffic":
            self._apply_report(event)
        elif isinstance(event, Server) and event.state != "up":
            self.seconds.pop(event.name, None)
            self.left_out.pop(event.name, None)

    def _unlist(self, client: Client) -> None:
        """Remove a client from `labels`, unless another has its cid, as after its server's restart."""
        labels = self.labels.get(client.place, {})
        if labels.get(client.cid) == client.label:
            del labels[client.cid]

    def _apply_report(self, event: Snap) -> None:
        """Add a server's traffic report to its clients' totals, and recompute their rates (0 if not listed).

        Also set `t`, `is_complete`, and the server's entries in `seconds` and `left_out`. Unknown clients and
        subscriptions are skipped.
        """
        seconds, deltas = float(event.data["seconds"]), event.data["grown"]
        self.t, self.seconds[event.place], self.left_out[event.place] = (
            event.t,
            seconds,
            event.data["left_out"],
        )
        self.is_complete = not event.data.get("partial")
        by_cid = {cid: self.clients[label].meters for cid, label in self.labels.get(event.place, {}).items()}
        for meters in by_cid.values():
            for counter in meters.values():
                counter.rate = 0.0
        for cid, sid, count in zip(deltas[::3], deltas[1::3], deltas[2::3], strict=True):
            if cid in by_cid and (sid in by_cid[cid] or sid in (SENT, INBOXES)):
                meter = by_cid[cid].setdefault(sid, Meter())
                meter.total += count
                meter.rate = count / seconds if seconds > 0 else 0.0

    @property
    def window(self) -> float:
        """The seconds over which rates are measured: the shortest gap between a server's last two reports.

        It is 0 until every server has reported twice.
        """
        return min(self.seconds.values(), default=0.0)

    @property
    def subscriptions(self) -> list[tuple[Client, Meter]]:
        """A (client, meter) pair for every subscription except inboxes."""
        return [(client, m) for client in self.clients.values() for m in client.meters.values() if m.subject]
