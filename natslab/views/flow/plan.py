"""The parts that the flow view shows, and their layout in columns, with one box for each client."""

from __future__ import annotations

import re

import msgspec

from natslab._util.subjects import overlaps
from natslab._util.text import format_int, pluralize
from natslab.drawing.scene import WIDTH
from natslab.drawing.text import short_name
from natslab.tape.event import COPYING_CONSUMERS
from natslab.tape.ledger.records import Consumer
from natslab.views.flow.gaps import list_gaps
from natslab.views.flow.labels import (
    TextLine,
    list_backlog,
    list_discarded,
    list_only_subject,
    list_received,
    list_retries,
    list_sent,
)
from natslab.views.flow.state import Channel, Client, Options, State

MAX_CLIENTS, MAX_BELTS, MAX_REPLICAS = 12, 4, 3
MAX_ROWS, MAX_SIMPLE_ROWS = 12, 8
TOP = 116.0
HEAD = 40.0  # height of a client's first row
LINE = 16.0  # of each further line
GAP = 8.0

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
    sections: dict[float, list[TextLine]] = {}  # the lines for further lanes, by the y at which each begins
    ports: dict[str, float] = {}  # in lanes: a row's key -> the y of its line
    count: int = 0  # of its messages on the rows that it is connected to
    is_partial: bool = False  # that count is a lower bound

    @property
    def status(self) -> str:
        """A single client's status; "" for a group."""
        return "" if self.is_group else self.clients[0].status


class Row(msgspec.Struct):
    """A channel within the servers' box."""

    key: str
    channel: Channel
    box: Box
    has_belt: bool = False  # it shows its messages as dots
    remarks: list[str] = []  # the lines below its name
    drop_y: float = 0  # in lanes: where its dropped messages end


class Plan(msgspec.Struct):
    """Everything that is drawn, with its place."""

    options: Options
    is_stacked: bool  # the columns lie below each other
    hub: Box  # around the servers
    rows: list[Row] = []
    has_lanes: bool = False  # each row has its own boxes of clients
    omitted: int = 0  # channels without a row
    replicas: dict[str, Box] = {}  # by server, if each has a box of its own
    senders: list[Part] = []
    receivers: list[Part] = []
    add: Box | None = None
    height: float = 0


def select_channels(state: State) -> dict[str, Channel]:
    """Return the channels that the view's filters name, by key."""

    def is_named(channel: Channel, name: str) -> bool:
        subjects = state.consumers.subjects.get(channel.name, []) if channel.kind == "stream" else []
        names = (channel.name, channel.label, *channel.senders, *channel.receivers)
        return name in names or channel.has_match or any(overlaps(name, subject) for subject in subjects)

    if state.since and not state.first_era:
        return {}
    recent = {key: channel for key, channel in state.channels.items() if channel.era >= state.first_era}
    return {k: c for k, c in recent.items() if not state.of or any(is_named(c, n) for n in state.of)}


def plan_columns(state: State, options: Options, channels: dict[str, Channel]) -> Plan:
    """Return the layout in columns. Parts are stacked as they appear, so that they keep their places."""
    is_wide = state.width == WIDTH
    is_stacked = not is_wide and bool(options.client_slot[0] or options.server_slot[0])
    has_replicas = shows_replicas(state, options, channels)
    left, middle, right = _choose_columns(state, options, is_stacked, has_replicas)
    plan = Plan(options, is_stacked, Box(middle[0], TOP, middle[1], 0, 16))
    plan.senders, plan.receivers = _build_parts(state, options, channels, left, right)
    limit = options.height if is_wide else 0
    axis = TOP + 153 if has_replicas else (TOP + limit) / 2 - 3
    bottom = _stack(plan.senders, TOP if is_stacked else TOP + 26)
    if is_stacked:
        plan.hub.y = bottom + 36
    elif limit and not has_replicas and len(channels) < 3:
        plan.hub.y = axis - 83
    _place_rows(state, plan, channels, bool(limit))
    if has_replicas:
        for i, name in enumerate(state.servers):
            plan.replicas[name] = Box(middle[0], plan.hub.y + 114 * i, middle[1], 78, 39)
        plan.hub.h = 114 * len(plan.replicas) - 36
    if (limit or has_replicas) and not is_stacked and plan.senders:
        bottom = _stack(plan.senders, axis - plan.senders[0].box.port)
    below = plan.hub.bottom + (64 if is_stacked else 46 if any(c.dropped for c in channels.values()) else 0)
    top = below if is_stacked else TOP if limit else TOP + 26
    if limit and len(plan.receivers) < 4:  # as low as leaves room for three, and for the row that adds one
        top = max(TOP, limit - 33 - 3 * (HEAD + options.client_slot[1] + 6 + GAP))
    end = _stack(plan.receivers, TOP + 133 if options.merge_receivers and not is_stacked else top)
    if options.add_slot and (not limit or end + 26 <= limit - 5):
        plan.add = Box(right[0], end + 2, right[1], 26)
        end += 26 + GAP
    plan.height = max(limit, bottom, below + GAP, end)
    return plan


def shows_replicas(state: State, options: Options, channels: dict[str, Channel]) -> bool:
    """Return whether each server gets a box: if it needs a slot, or the lab is one replicated stream."""
    if not 0 < len(state.servers) <= MAX_REPLICAS:
        return False
    replicated = [[f"stream/{s.name}"] for s in state.raft.streams.values() if s.replicas > 1]
    return bool(options.server_slot[0]) or list(channels) in replicated


def _choose_columns(
    state: State, options: Options, is_stacked: bool, has_replicas: bool
) -> tuple[Column, Column, Column]:
    """Return the columns of the senders, the servers and the receivers."""
    if is_stacked:
        return (70, 170), (56, 368), (70, 320)
    if state.width != WIDTH:
        return (4, 122), (157, 160), (348, 126)
    if has_replicas and (options.merge_receivers or not options.client_slot[0]):
        return (24, 136), (256, 380), (726, 150)
    if not options.client_slot[0]:
        return (16, 184), (306, 268), (680, 204)
    width = max(options.client_slot[0] + 20, 228)
    if state.consumers.subjects:
        return (12, 104), (192, 304), (884 - width, width)
    return (24, 112), (256, 202), (884 - width, width)


def _stack(parts: list[Part], y: float) -> float:
    """Place parts below each other from `y`, and return the y for the next one."""
    for part in parts:
        part.box.y = y
        y += part.box.h + GAP
    return y


def build_rows(state: State, plan: Plan, channels: dict[str, Channel], is_roomy: bool = False) -> None:
    """Give the most recently active channels a row each, without its y."""
    live = state._ledger.streams
    ranked = sorted(channels, key=lambda key: channels[key].era)[::-1]
    del ranked[MAX_ROWS if state.detail else MAX_SIMPLE_ROWS :]
    streams = {key: c for key in ranked if (c := channels[key]).kind == "stream" and not c.is_bucket}
    belts = [key for key, c in streams.items() if c.name in live]
    belts.sort(key=lambda key: (not streams[key].receivers, not streams[key].senders))
    del belts[MAX_BELTS if state.detail or len(ranked) <= MAX_BELTS else 1 :]
    plan.omitted = len(channels) - len(ranked)
    for key, channel in channels.items():
        if key not in ranked:
            continue
        remarks = _list_remarks(state, channel, key in belts)
        remarks += list_gaps(state, channel) if plan.has_lanes else []
        if key in belts:
            port = (53 if is_roomy else 47) + 14 * len(remarks)
            height = port + (65 if plan.has_lanes else 61)
        elif channel.kind == "stream":
            height, port = 46 + 14 * len(remarks), 16
        elif plan.options.height:  # its name is above a track for the dots
            height, port = 56, 38
        else:
            height, port = 32 + 14 * len(remarks), 16
        plan.rows.append(
            Row(key, channel, Box(plan.hub.x, 0, plan.hub.w, height, port), key in belts, remarks)
        )


def _place_rows(state: State, plan: Plan, channels: dict[str, Channel], is_roomy: bool) -> None:
    """Stack the rows, and set the hub's height."""
    build_rows(state, plan, channels, is_roomy)
    is_centred = plan.options.height and [row.channel.kind for row in plan.rows] == ["subject"]
    y = plan.hub.y + (45 if is_centred else 30) + LINE * bool(plan.omitted)
    for row in plan.rows:
        row.box.y = y
        y += row.box.h
    plan.hub.h = max(y + 6 - plan.hub.y, 166 if is_roomy else 72) + LINE * len(list_faults(state))


def list_consumers(state: State, stream: str) -> list[Consumer]:
    """Return a stream's consumers, except those through which the server feeds a mirror or source."""
    return [each for each in state._ledger.of_stream(stream) if not each.name.startswith(COPYING_CONSUMERS)]


def choose_consumer(state: State, stream: str) -> Consumer | None:
    """Return the consumer whose progress a stream's dots show: the newest, preferably with deliveries."""
    return max(reversed(list_consumers(state, stream)), key=lambda each: bool(each.dseq), default=None)


def _list_remarks(state: State, channel: Channel, has_belt: bool) -> list[str]:
    """Return the lines below a channel's name."""
    if channel.kind == "stream":
        count, shown = len(list_consumers(state, channel.name)), choose_consumer(state, channel.name)
        shown = shown if has_belt else None
        lines = [channel.origin, f"as {short_name(shown.name, 14)} sees it" if shown and count > 1 else ""]
    else:
        replies = sum(edge.replies for edge in channel.senders.values())
        lines = [
            f"in {channel.account}" if channel.account not in ("", state.default_account) else "",
            f"{format_int(channel.shared)} also to {channel.stream}" if channel.shared else "",
            "at least " * (channel.is_sampled or channel.is_partial or state.is_partial)
            + pluralize(replies, "reply", "replies")
            if replies or channel.requests
            else "",
        ]
    return list(filter(None, lines))


def list_faults(state: State) -> list[str]:
    """Return at most four lines about the servers and links that do not work normally."""
    faults = [f"{name} is {status}" for name, status in state.servers.items() if status != "up"]
    wires = [wire for wire in state.raft.wires.values() if wire.state != "open"]
    for status in dict.fromkeys(wire.state for wire in wires):
        links = [f"link {wire.a}–{wire.b} is {status}" for wire in wires if wire.state == status]
        faults += links if len(links) < 3 else [f"{len(links)} links are {status}"]
    return faults if len(faults) <= 4 else [*faults[:3], f"{len(faults) - 3} more faults"]


def _build_parts(
    state: State, options: Options, channels: dict[str, Channel], left: Column, right: Column
) -> tuple[list[Part], list[Part]]:
    """Return the boxes of the senders and of the receivers, without their y."""
    senders = sorted((c for c in state.clients.values() if c.sender_rank), key=lambda c: c.sender_rank)
    receivers = sorted((c for c in state.clients.values() if c.receiver_rank), key=lambda c: c.receiver_rank)
    shown = list(channels.values())
    if state.of or state.since:
        senders = [c for c in senders if any(c.name in each.senders for each in channels.values())]
        receivers = [c for c in receivers if any(c.name in each.receivers for each in channels.values())]
    sides = []
    for side, clients, (x, width) in (("sender", senders, left), ("client", receivers, right)):
        is_merged = side == "client" and options.merge_receivers and len(clients) > 1
        others = len(receivers if side == "sender" else senders)
        room = max(MAX_CLIENTS // 2, MAX_CLIENTS - others) if state.detail else MAX_CLIENTS // 2 - 1
        ranked = sorted(clients, key=lambda c: -c.era)
        rest = clients if is_merged else ranked[room:] if len(clients) > room + 1 else []
        grouped = {client.name for client in rest}
        limit = 8 if len(clients) < 3 else 4 if state.detail else 2
        parts = []
        for client in (c for c in clients if c.name not in grouped):
            box = Box(x, 0, width, HEAD)
            if side == "sender":
                lines = (
                    list_only_subject(client, shown) if options.height else list_sent(client, shown, limit)
                )
                lines += [(client.status, "w6", "")] * bool(client.status) + list_retries(client)
                box.h += LINE * len(lines) + 32 * bool(client.retrying)
            elif options.client_slot[0]:
                lines, box.h = [], HEAD + options.client_slot[1] + 6
            else:
                lines = (
                    list_received(client, shown, limit) + list_backlog(client, shown) + list_discarded(client)
                )
                box.h += LINE * len(lines) + 4
            if client.earlier_server and options == Options(options.noun):  # its arrow shows only the latest
                lines.append((f"earlier on {client.earlier_server}", "", ""))
                box.h += LINE
            box.port = 28 if side == "sender" and options.height and lines else box.port
            shows_buffer = has_buffer(client, width)
            parts.append(
                Part(f"{side}/{client.name}", client.name, [client], box, lines, False, shows_buffer)
            )
        if rest:
            name = (
                name_clients([c.name for c in rest]).partition(" ")[2]
                if is_merged
                else f"{len(rest)}{'+' * state.has_forgotten} more"
            )
            total = count_messages(rest, shown, side == "sender")
            text = format_total(state, total, is_undercounted(rest, shown, side == "sender"))
            lines = [("sent" if side == "sender" else "received", "", text)]
            parts.append(Part(f"{side}s", name, rest, Box(x, 0, width, HEAD + LINE + 4), lines, True))
        for part in parts:
            part.count = count_messages(part.clients, shown, side == "sender")
            part.is_partial = is_undercounted(part.clients, shown, side == "sender")
            if not (options.height or options.client_slot[0] or part.is_group):
                text = format_total(state, part.count, part.is_partial)
                part.lines.insert(0, ("sent" if side == "sender" else "received", "", text))
                part.box.h += LINE
        sides.append(parts)
    return sides[0], sides[1]


def name_clients(names: list[str]) -> str:
    """Return "3 packers" for names like packer-1, or else "3 clients"."""
    stems = {re.sub(r"[-_]?\d+$", "", name) for name in names}
    stem = stems.pop() if len(stems) == 1 else ""
    return pluralize(len(names), stem if re.fullmatch(r"[a-z]{2,12}[eo]r", stem) else "client")


def has_buffer(client: Client, width: float) -> bool:
    """Return whether a box of this width shows a client's buffer. A consumer's backlog is in its stream."""
    return client.reports_work and width > 200 and any(each.since for each in client.interests.values())


def count_messages(clients: list[Client], channels: list[Channel], is_sender: bool) -> int:
    """Return how many messages these clients have sent to these channels, or received from them."""
    sides = (channel.senders if is_sender else channel.receivers for channel in channels)
    return sum(edges[client.name].count for edges in sides for client in clients if client.name in edges)


def is_undercounted(clients: list[Client], channels: list[Channel], is_sender: bool) -> bool:
    """Return whether the result of `count_messages` is a lower bound."""
    sides = (channel.senders if is_sender else channel.receivers for channel in channels)
    return any(edges[client.name].is_partial for edges in sides for client in clients if client.name in edges)


def format_total(state: State, count: int, is_partial: bool = False) -> str:
    """Return a count, with "+" if it is partial or the tape has discarded events that may belong to it."""
    return format_int(count) + "+" * (is_partial or state.is_partial)
