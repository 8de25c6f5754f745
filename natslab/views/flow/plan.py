"""The flow view's layout in fixed columns, for a page with controls and for a stream's replicas."""

from __future__ import annotations

import re

from natslab._util.text import format_int, pluralize
from natslab.drawing.scene import WIDTH
from natslab.views.flow.consumers import add_consumers, find_consumers
from natslab.views.flow.labels import (
    list_backlog,
    list_discarded,
    list_only_subject,
    list_received,
    list_retries,
    list_sent,
)
from natslab.views.flow.layout import GAP, HEAD, LINE, TOP, Box, Column, Part, Plan, Row
from natslab.views.flow.rows import build_rows
from natslab.views.flow.state import Channel, Client, Options, State

MAX_CLIENTS, MAX_REPLICAS = 12, 3
_CARD_HEIGHT = 133  # of a consumer beside replicas, at least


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
        plan.hub.y = axis - (112 if state.consumers.subjects else 83)
    _place_rows(state, plan, channels, bool(limit))
    if has_replicas:
        for i, name in enumerate(state.servers):
            plan.replicas[name] = Box(middle[0], plan.hub.y + 114 * i, middle[1], 78, 39)
        plan.hub.h = 114 * len(plan.replicas) - 36
    if (limit or has_replicas) and not is_stacked and plan.senders:
        belt = next((row.box for row in plan.rows[:1] if row.has_belt and not has_replicas), None)
        bottom = _stack(plan.senders, (belt.y + belt.port if belt else axis) - plan.senders[0].box.port)
    below = plan.hub.bottom + (64 if is_stacked else 46 if any(c.dropped for c in channels.values()) else 0)
    top = below if is_stacked else TOP if limit else TOP + 26
    if limit and len(plan.receivers) < 4:  # as low as leaves room for three, and for the row that adds one
        top = max(TOP, limit - 33 - 3 * (HEAD + options.client_slot[1] + 6 + GAP))
    if has_replicas:
        top = _add_card(state, plan, right, top if is_stacked else TOP - 3)
    if options.merge_receivers and not (is_stacked or plan.card):
        top = TOP + _CARD_HEIGHT
    end = _stack(plan.receivers, top)
    if plan.card:
        plan.card.box.h, end = end - plan.card.box.y, end + GAP
    if options.add_slot and (not limit or end + 26 <= limit - 5):
        plan.add = Box(right[0], end + 2, right[1], 26)
        end += 26 + GAP
    plan.height = max(limit, bottom, below + GAP, end)
    return plan


def shows_replicas(state: State, options: Options, channels: dict[str, Channel]) -> bool:
    """Return whether each server gets a box: if it needs a slot, or the lab is one replicated stream.

    Unless all receivers share one consumer, it matters more who reads from where.
    """
    if not 0 < len(state.servers) <= MAX_REPLICAS:
        return False
    if options.server_slot[0]:
        return True
    if list(channels) not in ([f"stream/{s.name}"] for s in state.raft.streams.values() if s.replicas > 1):
        return False
    (channel,) = channels.values()
    names = find_consumers(state, channel).keys()
    receivers = (channel.receivers.get(c.name) for c in state.clients.values() if c.receiver_rank)
    return not names or (
        len(names) == 1 and all(edge and names <= edge.consumers.keys() for edge in receivers)
    )


def _choose_columns(
    state: State, options: Options, is_stacked: bool, has_replicas: bool
) -> tuple[Column, Column, Column]:
    """Return the columns of the senders, the servers and the receivers."""
    if is_stacked:
        return (70, 170), (56, 368), (70, 320)
    if state.width != WIDTH:
        return (4, 108), (140, 176), (348, 120)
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


def _place_rows(state: State, plan: Plan, channels: dict[str, Channel], is_roomy: bool) -> None:
    """Stack the rows, and set the hub's height."""
    build_rows(state, plan, channels)
    is_centred = plan.options.height and [row.channel.kind for row in plan.rows] == ["subject"]
    y = plan.hub.y + (45 if is_centred else 30) + LINE * bool(plan.omitted)
    for row in plan.rows:
        row.move_to(y)
        y += row.box.h
    plan.hub.h = max(y + 6 - plan.hub.y, 166 if is_roomy else 72) + LINE * len(list_faults(state))


def _add_card(state: State, plan: Plan, column: Column, y: float) -> float:
    """Put the consumer of a replicated stream at `y`, above its workers; return the y below it."""
    if stream := next((row for row in plan.rows if row.has_belt), None):
        card = Row(stream.key, stream.channel, Box(column[0] - 11, y, column[1] + 22, 3), True)
        add_consumers(state, card, 1, plan.options)
        if card.consumers:
            plan.card = card
            return max(card.box.bottom, y + _CARD_HEIGHT * bool(plan.options.height))
    return y


def list_faults(state: State, *, only_links: bool = False) -> list[str]:
    """Return at most four lines about the servers and links that do not work normally."""
    servers = {} if only_links else state.servers
    faults = [f"{name} is {status}" for name, status in servers.items() if status != "up"]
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
                    list_only_subject(client, shown)
                    if options.height
                    else list_sent(state, client, shown, limit)
                )
                lines += [(client.status, "w6", "")] * bool(client.status) + list_retries(client)
                box.h += LINE * len(lines) + 32 * bool(client.retrying)
            elif options.client_slot[0]:
                lines, box.h = [], HEAD + options.client_slot[1] + 6
            else:
                lines = (
                    list_received(state, client, shown, limit)
                    + list_backlog(client, shown)
                    + list_discarded(client)
                )
                box.h += LINE * len(lines) + 4
            if client.earlier_server and not options.needs_columns:  # its arrow shows only the latest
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
            if side == "sender" or not options.client_slot[0]:
                part.add_footer(options)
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
