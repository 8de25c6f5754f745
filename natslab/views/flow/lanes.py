"""The layout in lanes: each client has one box on each side, near the rows that it uses."""

from __future__ import annotations

import re
from collections import Counter
from statistics import fmean

from natslab.drawing.scene import WIDTH
from natslab.views._accounts import has_interest
from natslab.views.flow.labels import (
    list_backlog,
    list_discarded,
    list_notes,
    list_only_subject,
    list_retries,
    list_shares,
    list_subscriptions,
)
from natslab.views.flow.layout import (
    BUTTON_MARGIN,
    GAP,
    HEAD,
    LINE,
    SMALL_LINE,
    TOP,
    Box,
    Column,
    Part,
    Plan,
    Row,
)
from natslab.views.flow.plan import (
    count_messages,
    format_total,
    has_buffer,
    is_undercounted,
    list_faults,
    plan_columns,
    shows_replicas,
)
from natslab.views.flow.rows import build_rows, select_channels
from natslab.views.flow.state import DEAD, Channel, Client, Edge, Options, State

COMPACT_HEAD = 26.0  # height of the name in a box without dots
_WIDE = (16, 176), (286, 322), (690, 194)
_LIVE = (12, 112), (166, 322), (562, 324)  # its receivers have room for a buffer and for buttons
_LIVE_BOTTOM = 398  # of a hub with a stream and two consumers; smaller systems are centred above it
_MIN_WORKER_WIDTH = 200  # beside its buttons
_MAX_NAMED_SERVERS = 3  # in the heading of a live system's hub
_MAX_CARDS, _CARD_HEIGHT = 12, 48  # of the servers in a hub without rows
_NARROW = (4, 100), (138, 186), (358, 115)
_MAX_CLIENTS, _MAX_CROWDED = 12, 5  # at one end of a row; and if there are more than two rows
_MAX_SEATS = 5  # receivers that have room for their latest message


def make_plan(state: State, options: Options) -> Plan:
    """Return the layout: in lanes, unless controls or replicas need fixed columns."""
    channels = select_channels(state)
    is_live = options.is_live_system
    if options.needs_columns or (not is_live and shows_replicas(state, options, channels)):
        return plan_columns(state, options, channels)
    left, middle, right = _NARROW if state.width != WIDTH else _LIVE if is_live else _WIDE
    plan = Plan(options, False, Box(middle[0], TOP, middle[1], 0, 16), has_lanes=True)
    build_rows(state, plan, channels)
    _sort_rows(plan.rows)
    plan.senders, plan.receivers = (
        _Side(state, plan, left, True).build(),
        _Side(state, plan, right, False).build(),
    )
    if is_live:
        _place_live_system(state, plan)
        return plan
    drops = {
        row.key: Part("", "", [], Box(right[0], 0, right[1], COMPACT_HEAD), ports={row.key: COMPACT_HEAD / 2})
        for row in plan.rows
        if row.channel.dropped
    }
    sides = plan.senders, [*plan.receivers, *drops.values()]
    _place_rows(state, plan, sides)
    ends = {key: box.y + box.port for row in plan.rows for key, box in row.list_boxes().items()}
    bottoms = [_place_parts(parts, ends, plan.hub.bottom if plan.rows else TOP + 28) for parts in sides]
    for row in plan.rows:
        row.drop_y = drops[row.key].box.y + COMPACT_HEAD / 2 if row.key in drops else 0
    plan.receivers.sort(key=lambda part: part.box.y)
    plan.height = max(plan.hub.bottom, *bottoms) + GAP
    return plan


def _place_live_system(state: State, plan: Plan) -> None:
    """Place all parts so that only a change of the wiring moves one. The rows follow the receivers' order."""
    families = [re.sub(r"\d+$", "", part.name) for part in plan.receivers]
    ranks = {
        part.key: (-families.count(family), families.index(family))
        for part, family in zip(plan.receivers, families, strict=True)
    }
    plan.receivers.sort(key=lambda part: ranks[part.key])
    y = TOP + 6
    for part in plan.receivers:
        part.box.y, y = y, y + part.box.h + GAP

    def find_first_reader(*keys: str) -> float:
        return next((part.box.y for part in plan.receivers if part.ports.keys() & keys), y)

    plan.rows.sort(key=lambda row: find_first_reader(*row.list_boxes()))
    for row in (each for each in plan.rows if each.consumers):
        top = row.consumers[0].box.y
        row.consumers.sort(key=lambda entry: (len(entry.names) > 1, find_first_reader(entry.key)))
        for entry in row.consumers:
            entry.box.y, top = top, top + entry.box.h
    plan.names_servers = 1 < len(state.servers) <= _MAX_NAMED_SERVERS and plan.hub.w > 200
    _place_rows(state, plan, ([], []))
    spare = max(0, min(y - GAP, _LIVE_BOTTOM) - plan.hub.bottom) // 2
    plan.hub.y += spare
    for card in plan.server_cards.values():
        card.y += spare
    for row in plan.rows:
        row.move_to(row.box.y + spare)
        if row.channel.dropped:
            row.drop_y, y = y + COMPACT_HEAD / 2 + 2, y + COMPACT_HEAD + GAP
    ends = {key: box.y + box.port for row in plan.rows for key, box in row.list_boxes().items()}
    bottom = _place_parts(plan.senders, ends, plan.hub.bottom)
    plan.height = max(_LIVE_BOTTOM, plan.hub.bottom, bottom, y - GAP) + GAP


def is_subscribed(state: State, client: Client, channel: Channel) -> bool:
    """Return whether one of a client's open subscriptions matches a channel's subject."""
    patterns = (each.text for each in client.interests.values() if each.is_open and channel.kind == "subject")
    return any(has_interest(state, client.name, each, channel.account, channel.name) for each in patterns)


def _sort_rows(rows: list[Row]) -> None:
    """Move rows with the same first sender together, and then by first receiver, so that few lines cross."""
    firsts: dict[tuple[str, ...], int] = {}
    ranks = {}
    for i, row in enumerate(rows):
        sender, receiver = (
            next(iter(row.channel.senders), row.key),
            next(iter(row.channel.receivers), row.key),
        )
        ranks[row.key] = firsts.setdefault((sender,), i), firsts.setdefault((sender, receiver), i)
    rows.sort(key=lambda row: ranks[row.key])


def _measure(part: Part) -> float:
    """Return the height of a box, with the gap below it."""
    return part.box.h + (5 if part.is_compact else GAP)


def _place_rows(state: State, plan: Plan, sides: tuple[list[Part], list[Part]]) -> None:
    """Stack the rows, each with enough room for its share of the boxes beside it; set the hub's height."""
    owners = {key: row.key for row in plan.rows for key in row.list_boxes()}
    needs: list[dict[str, float]] = [dict.fromkeys(owners, 0.0) for _ in sides]
    for parts, need in zip(sides, needs, strict=True):
        for part in parts:
            for key in (keys := {owners[end] for end in part.ports}):
                need[key] += _measure(part) / len(keys)
    y = TOP + 28 + LINE * bool(plan.omitted)
    for i, row in enumerate(plan.rows):
        spare = max(0, *(need[row.key] - row.box.h for need in needs))
        above = max(0, spare / 2 - 28) if i == 0 else spare / 2  # boxes may begin beside the hub's name
        row.move_to(round(y + above))
        y = row.box.bottom + spare / 2
    if not plan.rows:
        y += _place_servers(state, plan, y)
    plan.hub.h = max(round(y) + 4 - TOP, 72) + LINE * len(list_faults(state, only_links=plan.names_servers))


def _place_servers(state: State, plan: Plan, top: float) -> float:
    """Fill a hub that has no rows with a card for each server, and return the height of those cards."""
    count, hub = len(state.servers), plan.hub
    if not 0 < count <= _MAX_CARDS or (count == 1 and plan.receivers):
        return 0
    per_line = min(count, 3)
    pitch = (hub.w - 16) / per_line
    for i, name in enumerate(state.servers):
        x, y = hub.x + 12 + pitch * (i % per_line), top + 2 + (_CARD_HEIGHT + GAP) * (i // per_line)
        plan.server_cards[name] = Box(x, y, pitch - GAP, _CARD_HEIGHT)
    plan.names_servers = True
    return plan.server_cards[name].bottom + GAP - top


def _place_parts(parts: list[Part], ends: dict[str, float], low: float) -> float:
    """Put each box as close to the ends of its lines as the others allow, and return the y below them.

    Boxes without such a line go to about `low`.
    """

    def find_middle(part: Part) -> float:
        return fmean(ends[key] for key in part.ports) if part.ports else low

    # Boxes that would overlap form a stack, whose top is the mean of what its members ask for.
    stacks: list[tuple[list[Part], list[float]]] = []
    for part in sorted(parts, key=find_middle):
        stacks.append(([part], [find_middle(part) - fmean(part.ports.values() or [part.box.h])]))
        while len(stacks) > 1:
            (upper, upper_tops), (lower, lower_tops) = stacks[-2:]
            height = sum(map(_measure, upper))
            if max(TOP, fmean(upper_tops)) + height <= fmean(lower_tops):
                break
            stacks[-2:] = [(upper + lower, upper_tops + [top - height for top in lower_tops])]
    y = TOP
    for members, tops in stacks:
        y = max(y, round(fmean(tops)))
        for part in members:
            part.box.y, y = y, y + _measure(part)
    return y - 5


def _choose_named(members: dict[str, list[Client]], room: int) -> set[str]:
    """Return the clients that get a box of their own, if each row has `room` for that many boxes."""
    named = set()
    for key, group in members.items():
        limit = 1 if key.startswith("consumers/") else room  # grouped consumers have grouped workers
        chosen = sorted(group, key=lambda c: -c.era)[: limit - 1] if len(group) > limit else group
        named |= {client.name for client in chosen}
    return named


class _Side:
    """Builds the boxes of the senders, or of the receivers, without their y."""

    def __init__(self, state: State, plan: Plan, column: Column, is_sender: bool) -> None:
        self.state, self.plan, self.column, self.is_sender = state, plan, column, is_sender
        self.is_live = plan.options.is_live_system
        self.prefix = "sender" if is_sender else "client"
        self.rows = {key: row for row in plan.rows for key in row.list_boxes()}
        self.limit = 6 if len(plan.rows) < 3 else 4 if state.detail else 3
        #: For each client, the keys of the rows that it has a line to, with its messages there.
        self.ends: dict[str, dict[str, int]] = {}

    def build(self) -> list[Part]:
        """Return a box for each client, except for the least active ones of a crowded row, who share one."""
        self._find_ends()
        clients = [self.state.clients[name] for name in self.ends]
        clients.sort(key=lambda c: c.sender_rank if self.is_sender else c.receiver_rank)
        members: dict[str, list[Client]] = {}
        for client in clients:
            for key in self.ends[client.name] or ["servers"]:
                members.setdefault(key, []).append(client)
        is_roomy = self.is_live or (self.state.detail and len(self.plan.rows) < 3)
        room = _MAX_CLIENTS if is_roomy else _MAX_CROWDED
        most = _MAX_CLIENTS * (2 if self.state.detail else 1)
        while len(named := _choose_named(members, room)) > most and room > 1:
            room -= 1
        has_seats = len(named) <= _MAX_SEATS or self.state.detail
        parts = [
            self._build_live_client(client) if self.is_live else self._build_client(client, has_seats)
            for client in clients
            if client.name in named
        ]
        for key, group in members.items():
            if rest := [client for client in group if client.name not in named]:
                parts.append(self._build_group(key, rest))
        return parts

    def _find_ends(self) -> None:
        state = self.state
        for row in self.plan.rows:
            for name in row.channel.senders if self.is_sender else row.channel.receivers:
                if name in state.clients and (counts := row.count_by_end(name, self.is_sender)):
                    self.ends.setdefault(name, {}).update(counts)
        if self.is_sender:
            return
        served = {name for channel in state.channels.values() for name in channel.receivers}
        for client in (each for each in state.clients.values() if each.name not in served):
            if client.list_unused() or (client.reports_work and client.era >= state.first_era):
                ends = {row.key: 0 for row in self.plan.rows if is_subscribed(state, client, row.channel)}
                if ends or not state.of or client.name in state.of:
                    self.ends[client.name] = ends

    def _make_part(self, key: str, name: str, clients: list[Client], rows: list[Row]) -> Part:
        part = Part(key, name, clients, Box(self.column[0], 0, self.column[1], 0), is_compact=True)
        channels = list({row.key: row.channel for row in rows}.values())
        part.count = count_messages(clients, channels, self.is_sender)
        part.is_partial = is_undercounted(clients, channels, self.is_sender)
        return part

    def _build_group(self, key: str, clients: list[Client]) -> Part:
        """Return the box of the clients at the end `key` that have none of their own."""
        rows = [self.rows[key]] if key in self.rows else []
        edges = (row.channel.senders if self.is_sender else row.channel.receivers for row in rows)
        has_named = len(clients) < sum(key in (ends or ["servers"]) for ends in self.ends.values())
        name = f"{len(clients)}{'+' * any('' in each for each in edges)} {'more' if has_named else 'clients'}"
        part = self._make_part(f"{self.prefix}s/{key}", name, clients, rows)
        part.is_group, part.count = True, sum(self.ends[client.name].get(key, 0) for client in clients)
        total = format_total(self.state, part.count, part.is_partial)
        part.lines = [("sent" if self.is_sender else "received", "", total)]
        part.box.h = COMPACT_HEAD + SMALL_LINE
        part.ports = {key: part.box.h / 2} if rows else {}
        return part

    def _build_client(self, client: Client, has_seats: bool) -> Part:
        """Return a client's box, which lists what it has sent to, or received from, each of its rows."""
        state, ends = self.state, self.ends[client.name]
        part = self._make_part(
            f"{self.prefix}/{client.name}", client.name, [client], [self.rows[k] for k in ends]
        )
        starts = self._list_sent(part, client) if self.is_sender else self._list_received(part, client)
        if self.is_sender:
            part.lines += list_retries(client)
            part.is_compact = not client.retrying
        else:
            part.lines += list_discarded(client)
            is_alone = len(state.channels) <= 1 and not state.since and client.status != "exited"
            is_worker = client.reports_work or any(client.sources.values())
            part.is_compact = not ((is_alone and has_seats) or is_worker)
        if part.is_compact:
            part.lines += [(client.status, "w6", "")] * (client.status in (*DEAD, "frozen"))
            part.box.h = COMPACT_HEAD + SMALL_LINE * len(part.lines)
            first, pitch, part.box.port = 28.0, SMALL_LINE, min(part.box.h / 2, 27)
        else:
            part.box.h = HEAD + LINE * len(part.lines) + (32 if self.is_sender else 4)
            first, pitch = HEAD + (-1 if self.is_sender else 6), LINE
            part.shows_buffer = has_buffer(client, part.box.w)
        part.ports = {key: first + pitch * starts[key] if len(ends) > 1 else part.box.port for key in ends}
        part.add_footer(self.plan.options)
        return part

    def _build_live_client(self, client: Client) -> Part:
        """Return a client's box without counts, whose size does not depend on the traffic that it gets."""
        options, rows = self.plan.options, [self.rows[key] for key in self.ends[client.name]]
        part = self._make_part(f"{self.prefix}/{client.name}", client.name, [client], rows)
        box, (width, height) = part.box, options.button_slot
        part.is_compact, box.h = False, HEAD
        if self.is_sender:
            part.lines = list_only_subject(client, [row.channel for row in rows]) + list_retries(client)
            box.h += LINE * len(part.lines) + 32 * bool(client.retrying)
            if width and part.takes_buttons and not (part.is_connected or client.retrying):
                part.lines.append((client.status, "w6", ""))  # in the place of its buttons
        elif width and part.takes_buttons and box.w - width - BUTTON_MARGIN >= _MIN_WORKER_WIDTH:
            part.inset, box.h = width + BUTTON_MARGIN, max(HEAD, height + 2 * BUTTON_MARGIN)
        if not part.inset:
            part.add_footer(options)
        part.shows_buffer = bool(client.patterns) and has_buffer(client, box.w - part.inset)
        part.ports = dict.fromkeys(self.ends[client.name], box.port)
        return part

    def _list_sent(self, part: Part, client: Client) -> dict[str, int]:
        """Add a sender's lines to its box, and return the index of the first for each row."""
        starts, ends = {}, self.ends[client.name]
        shared = {}
        stored = {subject for key in ends for subject in self.rows[key].channel.senders[client.name].subjects}
        for key, count in ends.items():
            channel = self.rows[key].channel
            edge, starts[key] = channel.senders[client.name], len(part.lines)
            if edge.shared and (stream := f"stream/{channel.stream}") in ends:  # each publish is listed once
                count, part.count = count - edge.shared, part.count - edge.shared
                if not count:
                    shared[key] = stream
                    continue
            name = (
                "not stored" if channel.name in stored else channel.name
            )  # its stream came later, or has gone
            counts = edge.subjects if channel.kind == "stream" else {name: count}
            part.lines += list_shares(self.state, counts, count, edge, self.limit) + list_notes([edge])
        for key, stream in shared.items():
            texts = [text for text, _, _ in part.lines]
            name = self.rows[key].channel.name
            starts[key] = (
                texts.index(name, starts[stream]) if name in texts[starts[stream] :] else starts[stream]
            )
        return starts

    def _list_received(self, part: Part, client: Client) -> dict[str, int]:
        """Add a receiver's lines to its box, and return the index of the first for each row."""
        state, ends = self.state, self.ends[client.name]
        starts = dict.fromkeys(ends, 0)
        rows = list({self.rows[key].key: self.rows[key] for key in ends}.values())
        edges = [(row, edge) for row in rows if (edge := row.channel.receivers.get(client.name))]
        if not edges:
            part.lines += list_subscriptions(client, [row.channel for row in rows], self.limit)
            part.lines += [("got nothing", "w6", "")] * bool(client.status and not client.received)
            return starts
        uses = Counter(label for row, edge in edges if row.channel.kind == "subject" for label in edge.labels)
        shared = {label for label, count in uses.items() if count > 1}  # one subscription for several rows
        for row, edge in edges:
            keys = [key for key in row.list_boxes() if key in ends]
            for key in keys:
                counts, are_subjects = self._choose_counts(row, key, edge, bool(keys[1:]), shared)
                starts[key] = len(part.lines)
                part.lines += list_shares(
                    state, counts, ends[key], edge, self.limit, are_subjects=are_subjects
                )
            uses.subtract(edge.labels.keys())
            for label in (each for each in edge.labels if each in shared and not uses[each]):
                part.lines.append((label if " " in label else f"via {label}", "ink3", ""))
            part.lines += list_notes([edge])
        part.lines += list_backlog(client, [row.channel for row in rows])
        if client.status or any(channel.dropped for channel in state.channels.values()):
            # Its unused subscriptions matter only if they may be a mistake.
            patterns = dict.fromkeys(each.text for each in client.list_unused())
            part.lines += [(text, "mono", "0") for text in patterns][: self.limit]
        return starts

    def _choose_counts(
        self, row: Row, key: str, edge: Edge, has_several: bool, shared: set[str]
    ) -> tuple[dict[str, int], bool]:
        """Return how a receiver's box divides the messages from one end, and whether that is by subject."""
        channel = row.channel
        if has_several:  # the subjects are known only for all of its consumers together
            names = next((each.names for each in row.consumers if each.key == key), [])
            return {f"via {name}": n for name, n in edge.consumers.items() if name in names}, False
        if channel.kind == "subject":
            is_only_responder = bool(edge.reply) and len(channel.receivers) == 1 and not edge.account
            if is_only_responder or shared & edge.labels.keys():
                return {channel.name: edge.count}, True
        elif not channel.is_bucket:
            is_complete = sum(edge.subjects.values()) == edge.count  # fast deliveries have no subjects
            return edge.subjects if is_complete and (
                len(edge.subjects) == 1 or self.state.detail
            ) else {}, True
        return edge.labels, False
