"""The flow view's content without positions: rows within the servers, and cards of clients."""

from __future__ import annotations

import msgspec

from natslab.tape.ledger.records import Consumer
from natslab.views.flow.labels import TextLine
from natslab.views.flow.state import Channel, Client, Options

LONG_NAME = 26  # characters of a subject above which the cards of its clients do not repeat it
MIN_FAMILY = 3  # alike clients or consumers that may share a card or row
HUB = "servers"  # the key of the servers' box, where the line of a client without traffic ends


class Part(msgspec.Struct):
    """The card of one client, or of several."""

    key: str
    name: str
    clients: list[Client]
    is_sender: bool
    ends: dict[str, int]  # its messages, by the key of the row or consumer that they passed
    lines: list[tuple[str, TextLine]] = []  # each with the end that it is about, or ""
    is_group: bool = False
    has_seat: bool = False  # for a receiver's present or latest message
    count: int = 0  # of its messages
    is_partial: bool = False  # that count is a lower bound
    discarded: int = 0  # by its clients' libraries

    @property
    def status(self) -> str:
        """A single client's status; "" for a group."""
        return "" if self.is_group else self.clients[0].status


class ConsumerRow(msgspec.Struct):
    """A consumer below its stream, or several that share a row."""

    key: str
    label: str
    names: list[str]
    consumers: list[Consumer]  # those that have not been deleted
    has_dots: bool = False
    scope: str = ""  # a remark, if its counts include what the view's filter leaves out


class Row(msgspec.Struct):
    """A channel within the servers' box."""

    key: str
    channel: Channel
    has_belt: bool = False  # it shows its messages as dots
    rate: float = 0.0  # messages a second, if they are too many for dots
    remarks: list[str] = []  # the lines below its name
    scope: str = ""  # a remark, if its counts include what the view's filter leaves out
    consumers: list[ConsumerRow] = []

    def list_ends(self) -> list[str]:
        """Return its own key, and those of its consumers."""
        return [self.key, *(each.key for each in self.consumers)]

    def find_end(self, consumer: str) -> str:
        """Return the key of the row that stands for a consumer; its own if there is none."""
        return next((each.key for each in self.consumers if consumer in each.names), self.key)

    def count_shared(self, client: str, part: Part) -> int:
        """Return a client's publishes here that its card already counts at a stream."""
        edge = self.channel.senders.get(client) if part.is_sender else None
        return edge.shared if edge and f"stream/{self.channel.stream}" in part.ends else 0

    def count_by_end(self, client: str, is_sender: bool) -> dict[str, int]:
        """Return a client's messages, by the key of this row or of the consumer's row that they passed."""
        edge = (self.channel.senders if is_sender else self.channel.receivers).get(client)
        if edge is None:
            return {}
        counts: dict[str, int] = {}
        for each in self.consumers if edge.consumers else ():
            if shares := [edge.consumers[name] for name in edge.consumers if name in each.names]:
                counts[each.key] = sum(shares)
        rest = edge.count - sum(counts.values())
        # A worker that has only waited for a consumer which is now gone needs no line.
        is_worker = bool(self.consumers and edge.consumers)
        return {self.key: rest} | counts if rest or not is_worker else counts


class Plan(msgspec.Struct):
    """Everything that is drawn. It depends on neither the width nor the level of detail."""

    options: Options
    rows: list[Row]
    omitted: list[Channel]  # those without a row
    has_replicas: bool  # each server has a card, in place of the rows
    senders: list[Part] = []
    receivers: list[Part] = []

    def map_ends(self) -> dict[str, Row]:
        """Return the row of each end that a client's messages can pass."""
        return {key: row for row in self.rows for key in row.list_ends()}

    def list_targets(self, part: Part) -> list[str]:
        """Return the keys of the marks to which a card has lines."""
        if self.has_replicas:
            return sorted({f"srv/{client.server}" for client in part.clients})
        return list(part.ends) or [HUB]
