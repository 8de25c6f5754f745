"""The parts of the flow view's picture, each with its place."""

from __future__ import annotations

import msgspec

from natslab.tape.ledger.records import Consumer
from natslab.views.flow.labels import TextLine
from natslab.views.flow.state import DEAD, Channel, Client, Options

TOP = 116.0
HEAD = 40.0  # height of a client's first row
LINE = 16.0  # of each further line
SMALL_LINE = 14.0  # of a line in a row, or in a client's box without dots
GAP = 8.0
SLOT = 33.0  # width of one message in a row
BUTTON_MARGIN = 6.0  # between a client's slot for buttons and the edge of its box

Column = tuple[float, float]  # x and width


class Box(msgspec.Struct):
    """A rectangle. Lines meet it `port` below its top."""

    x: float
    y: float
    w: float
    h: float
    port: float = HEAD / 2

    @property
    def right(self) -> float:
        """The x of its right edge."""
        return self.x + self.w

    @property
    def bottom(self) -> float:
        """The y of its lower edge."""
        return self.y + self.h


class Part(msgspec.Struct):
    """The box of one client, or of several."""

    key: str
    name: str
    clients: list[Client]
    box: Box
    lines: list[TextLine] = []
    is_group: bool = False
    shows_buffer: bool = False
    is_compact: bool = False  # it has no room for dots
    ports: dict[str, float] = {}  # in lanes: the key of a line's other end -> its distance from the box's top
    count: int = 0  # of its messages on the rows that it is connected to
    is_partial: bool = False  # that count is a lower bound
    footer: float = 0  # the height at the bottom of its box that is kept free for buttons
    inset: float = 0  # the width at the right that is kept free instead

    @property
    def takes_buttons(self) -> bool:
        """Whether it is a single client that can be stopped; all commands share the client "you"."""
        return not self.is_group and self.name != "you"

    @property
    def is_connected(self) -> bool:
        """Whether its client has neither left nor crashed."""
        return self.status in ("", "frozen")

    def add_footer(self, options: Options) -> None:
        """Extend its box by the room for buttons. That room stays after a crash, so that nothing moves."""
        is_kept = self.is_connected or self.status in DEAD or options.is_live_system
        if options.button_slot[0] and self.takes_buttons and is_kept:
            self.footer = options.button_slot[1] + BUTTON_MARGIN
            self.box.h += self.footer

    @property
    def status(self) -> str:
        """A single client's status; "" for a group."""
        return "" if self.is_group else self.clients[0].status


class ConsumerRow(msgspec.Struct):
    """A consumer below its stream, or all of the stream's consumers that have no row of their own."""

    key: str
    names: list[str]
    consumer: Consumer | None  # None if it was deleted, or the row is a group
    box: Box
    has_dots: bool = False
    remarks: list[str] = []  # the lines below its name
    aside: str = ""  # at the right end of its name's line
    legend: list[list[tuple[str, str]]] = []  # the lines below its dots, as pairs of a colour and its words


class Row(msgspec.Struct):
    """A channel within the servers' box. A stream's `box` includes its consumers."""

    key: str
    channel: Channel
    box: Box
    has_belt: bool = False  # it shows its messages as dots
    remarks: list[str] = []  # the lines below its name
    aside: str = ""  # after a stream's name
    drop_y: float = 0  # in lanes: where its dropped messages end
    indent: float = 6  # of its outline, from the left edge
    consumers: list[ConsumerRow] = []
    sequences: list[int] = []  # of its dots, from left to right
    newer: int = 0  # stored messages after the last of them

    @property
    def text_x(self) -> float:
        """The x at which its texts, and those of its consumers, begin."""
        return self.box.x + self.indent + 8

    @property
    def text_width(self) -> float:
        """The width that is available for those texts."""
        return self.box.w - self.indent - 22

    @property
    def slots(self) -> int:
        """The number of dots that fit."""
        return int((self.box.w - self.indent - 14) // SLOT)

    def move_to(self, y: float) -> None:
        """Put its top at `y`, with its consumers."""
        distance = y - self.box.y
        for box in (self.box, *(each.box for each in self.consumers)):
            box.y += distance

    def find_end(self, consumer: str) -> tuple[str, Box]:
        """Return the key and box of the row that stands for a consumer; its own if there is none."""
        owner = next((each for each in self.consumers if consumer in each.names), self)
        return owner.key, owner.box

    def count_by_end(self, client: str, is_sender: bool) -> dict[str, int]:
        """Return a client's messages, by the key of this row or of the consumer's row that they passed."""
        edge = (self.channel.senders if is_sender else self.channel.receivers).get(client)
        if edge is None:
            return {}
        counts: dict[str, int] = {}
        for each in self.consumers:
            if shares := [edge.consumers[name] for name in edge.consumers if name in each.names]:
                counts[each.key] = sum(shares)
        rest = edge.count - sum(counts.values())
        # A worker that has only waited for a consumer which is now gone needs no line.
        is_worker = bool(self.consumers and edge.consumers)
        return {self.key: rest} | counts if rest or not is_worker else counts

    def list_boxes(self) -> dict[str, Box]:
        """Return its own box and those of its consumers, by key."""
        return {self.key: self.box} | {each.key: each.box for each in self.consumers}


class Plan(msgspec.Struct):
    """Everything that is drawn, with its place."""

    options: Options
    is_stacked: bool  # the columns lie below each other
    hub: Box  # around the servers
    rows: list[Row] = []
    has_lanes: bool = False  # each client is beside the rows that it uses
    names_servers: bool = False  # the hub shows each server's name and state, so its faults are only links
    omitted: int = 0  # channels without a row
    replicas: dict[str, Box] = {}  # by server, if each has a box of its own
    server_cards: dict[str, Box] = {}  # by server, within a hub that has no rows
    card: Row | None = None  # beside replicas: the consumer, in a box that includes its workers
    senders: list[Part] = []
    receivers: list[Part] = []
    add: Box | None = None
    height: float = 0
