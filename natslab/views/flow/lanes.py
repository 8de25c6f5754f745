"""The layout in lanes: each channel has its senders and receivers beside it, so that no lines cross."""

from __future__ import annotations

from natslab.drawing.scene import WIDTH
from natslab.views._accounts import has_interest
from natslab.views.flow.gaps import has_unknown_sender
from natslab.views.flow.labels import list_backlog, list_discarded, list_received, list_retries, list_sent
from natslab.views.flow.plan import (
    GAP,
    HEAD,
    LINE,
    TOP,
    Box,
    Column,
    Part,
    Plan,
    Row,
    build_rows,
    count_messages,
    has_buffer,
    is_undercounted,
    list_faults,
    plan_columns,
    select_channels,
    shows_replicas,
)
from natslab.views.flow.state import Channel, Client, Options, State

COMPACT_HEAD, COMPACT_LINE = 26.0, 14.0  # heights in a box without dots
_WIDE = (16, 190), (290, 300), (674, 210)
_NARROW = (4, 120), (160, 160), (356, 119)
_MAX_CLIENTS, _MAX_CROWDED = 12, 5  # on one side of a lane; and if there are more than two lanes


def make_plan(state: State, options: Options) -> Plan:
    """Return the layout: in lanes, unless controls or replicas need a single box for each client."""
    channels = select_channels(state)
    if options != Options(options.noun) or shows_replicas(state, options, channels):
        return plan_columns(state, options, channels)
    left, middle, right = _WIDE if state.width == WIDTH else _NARROW
    plan = Plan(options, False, Box(middle[0], TOP, middle[1], 0, 16), has_lanes=True)
    build_rows(state, plan, channels)
    senders, receivers = _Side(state, plan, left, True), _Side(state, plan, right, False)
    idle, y = _list_idle(state), TOP + 28 + LINE * bool(plan.omitted)
    served = {name for row in plan.rows for name in row.channel.receivers}
    for row in plan.rows:
        channel = row.channel
        listeners = [n for n in idle if n not in served and is_subscribed(state, state.clients[n], channel)]
        idle = [name for name in idle if name not in listeners]
        end = receivers.place(row, [*channel.receivers, *listeners], y + 3)
        if channel.dropped:
            row.drop_y, end = end + COMPACT_HEAD / 2, end + COMPACT_HEAD + 3
        end = max(end, senders.place(row, list(channel.senders), y + 3))
        row.box.y, row.box.h = y, max(row.box.h, end - y)
        y = row.box.bottom + 4
    y = receivers.place(None, [name for name in idle if not state.of or name in state.of], y + 3)
    plan.hub.h = max(y - TOP, 72) + LINE * len(list_faults(state))
    plan.height = plan.hub.bottom + GAP
    return plan


def is_subscribed(state: State, client: Client, channel: Channel) -> bool:
    """Return whether one of a client's open subscriptions matches a channel's subject."""
    patterns = (each.text for each in client.interests.values() if each.is_open and channel.kind == "subject")
    return any(has_interest(state, client.name, each, channel.account, channel.name) for each in patterns)


def _list_idle(state: State) -> list[str]:
    """Return the names of the clients with a subscription that got nothing, and of workers without work."""
    served = {name for channel in state.channels.values() for name in channel.receivers}
    has_drops = any(channel.dropped for channel in state.channels.values())

    def is_idle(client: Client) -> bool:
        if client.name in served:  # its other subscriptions matter only if they may be a mistake
            return bool((has_drops or client.status) and client.list_unused())
        return bool(client.list_unused()) or (client.reports_work and client.era >= state.first_era)

    return [client.name for client in state.clients.values() if is_idle(client)]


class _Side:
    """Adds the boxes of the senders, or of the receivers, to a plan."""

    def __init__(self, state: State, plan: Plan, column: Column, is_sender: bool) -> None:
        self.state, self.plan, self.column, self.is_sender = state, plan, column, is_sender
        self.parts = plan.senders if is_sender else plan.receivers
        self.prefix = "sender" if is_sender else "client"
        self.above: Part | None = None  # the latest box, unless another mark is below it

    def place(self, row: Row | None, names: list[str], y: float) -> float:
        """Stack the boxes of a row's clients, or of those without a row, from `y`; return the next y."""
        clients = [self.state.clients[name] for name in names if name in self.state.clients]
        if (
            row and row.channel.kind == "subject" and not self.is_sender
        ):  # so that a subscriber's first message does not move it
            clients.sort(key=lambda client: client.receiver_rank)
        room = _MAX_CLIENTS if self.state.detail and len(self.plan.rows) < 3 else _MAX_CROWDED
        rest = sorted(clients, key=lambda c: -c.era)[room - 1 :] if len(clients) > room else []
        grouped, key = {client.name for client in rest}, row.key if row else "servers"
        parts = [self._build(client, row) for client in clients if client.name not in grouped]
        if rest:
            name = f"{len(rest)}{'+' * ('' in names)} more"
            parts.append(
                Part(f"{self.prefix}s/{key}", name, rest, self._make_box(), is_group=True, is_compact=True)
            )
        if row and not parts and self._is_blank(row.channel):
            return y
        self.above = self.above if row else None
        for part in parts:
            part.box.y, part.ports = y, {key: y + part.box.port}
            part.count = count_messages(part.clients, [row.channel] if row else [], self.is_sender)
            part.is_partial = is_undercounted(part.clients, [row.channel] if row else [], self.is_sender)
            y = part.box.bottom + (3 if part.is_compact else GAP)
            self._add(part, row)
            self.above = None
        is_last = self.is_sender or not (row and row.channel.dropped)
        self.above = self.parts[-1] if parts and is_last else None
        return y

    def _is_blank(self, channel: Channel) -> bool:
        """Return whether a lane without clients on this side has no label there either."""
        return channel.kind == "stream" and not (self.is_sender and has_unknown_sender(self.state, channel))

    def _make_box(self) -> Box:
        return Box(self.column[0], 0, self.column[1], COMPACT_HEAD, COMPACT_HEAD / 2)

    def _add(self, part: Part, row: Row | None) -> None:
        """Add a part, or extend the box above it if that is the same client's."""
        above = self.above
        if above and above.is_compact and part.is_compact and above.name == part.name and not part.is_group:
            if row and self.is_sender and f"stream/{row.channel.stream}" in above.ports:
                part.count -= row.channel.senders[part.name].shared
            previous = next(reversed(above.sections.values()), above.lines)
            if part.lines != previous or any(count for _, _, count in part.lines):
                above.sections[part.box.y] = part.lines
            above.box.h, above.count = part.box.bottom - above.box.y, above.count + part.count
            above.is_partial |= part.is_partial
            above.ports |= part.ports
            return
        if any(other.key == part.key for other in self.parts):
            part.key += f"@{row.key if row else 'servers'}"
        self.parts.append(part)

    def _build(self, client: Client, row: Row | None) -> Part:
        """Return a client's box in a lane. What concerns the whole client is only in its main lane."""
        part = Part(f"{self.prefix}/{client.name}", client.name, [client], self._make_box())
        channels, is_main = [row.channel] if row else [], self._is_main_lane(client, row)
        limit = 6 if len(self.plan.rows) < 3 else 4 if self.state.detail else 3
        if self.is_sender:
            part.lines = list_sent(client, channels, limit) + list_retries(client) * is_main
            part.is_compact = not (is_main and client.retrying)
        else:
            part.lines = list_received(client, channels, limit) + list_backlog(client, channels)
            if row is None and (client.status or client.received) and client.list_unused():
                part.lines.append(("got nothing", "w6", ""))
            part.lines += list_discarded(client) * is_main
            is_alone = len(self.state.channels) <= 1 and not self.state.since and client.status != "exited"
            is_worker = client.reports_work or any(client.sources.values())
            part.is_compact = not (is_main and (is_alone or is_worker))
        if part.is_compact:
            part.lines += [(client.status, "w6", "")] * (client.status in ("crashed", "frozen"))
            part.box.h += COMPACT_LINE * len(part.lines)
        else:
            part.box.h, part.box.port = (
                HEAD + LINE * len(part.lines) + (32 if self.is_sender else 4),
                COMPACT_HEAD / 2,
            )
            part.shows_buffer = has_buffer(client, part.box.w)
        return part

    def _is_main_lane(self, client: Client, row: Row | None) -> bool:
        """Return whether a row is the client's first on this side; buckets come last."""
        own = (
            each
            for each in self.plan.rows
            if client.name in (each.channel.senders if self.is_sender else each.channel.receivers)
        )
        return min(own, key=lambda each: each.channel.is_bucket, default=row) is row
