"""Draw the servers as one box, with a row for each stream, bucket and subject."""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.text import format_int, pluralize
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import px
from natslab.drawing.text import fit, short_name, text_width
from natslab.views._consumer_rows import draw_heading
from natslab.views._contract import describe_outage
from natslab.views.flow.belt import draw_belt, draw_consumers, find_latest_trip
from natslab.views.flow.boxes import draw_frame, fit_subject
from natslab.views.flow.channels import OTHERS, format_sent, unquote_wildcards
from natslab.views.flow.dots import draw_dot, name_message
from natslab.views.flow.layout import LINE, SMALL_LINE, Box, Plan, Row
from natslab.views.flow.plan import format_total, list_faults
from natslab.views.flow.rows import MAX_TRUNKS, TRUNK_PITCH
from natslab.views.flow.state import Message, Options, State


def locate_drop(plan: Plan, row: Row) -> Point:
    """Return where a row's dropped messages come to rest."""
    if plan.has_lanes:
        return plan.hub.right + (96 if plan.hub.w > 200 else 48), row.drop_y
    return plan.hub.right - 30, plan.hub.bottom + 28


def draw_hub(state: State, plan: Plan) -> Iterator[Mark]:
    """Yield the servers' box, its rows, and the latest dropped messages."""
    pen, hub, is_down = Pen("servers"), plan.hub, bool(describe_outage(state))
    draw_frame(pen, hub, "dead" if is_down else "flight", is_down)
    name = pluralize(len(state.servers), "server") if len(state.servers) > 1 else "nats-server"
    if plan.names_servers and not plan.server_cards:
        names = (each if status == "up" else f"{each} ({status})" for each, status in state.servers.items())
        name = f"servers {', '.join(names)}"
    pen.label("name", hub.x + 12, hub.y + 20, fit(name, hub.w - 24, "t12"), "t12 ink2")
    for server, box in plan.server_cards.items():
        _draw_card(pen, server, state.servers[server], box)
    if plan.omitted:
        text, title = f"{plan.omitted} older not shown", "To see a stream or subject: %natslab view flow NAME"
        pen.label("omitted", hub.x + 12, hub.y + 36, text, "t11 ink2", title=title)
    for i, fault in enumerate(reversed(list_faults(state, only_links=plan.names_servers))):
        y = hub.bottom - 10 - LINE * i
        pen.circle(f"fault/{i}/sign", hub.x + 16, y - 4, 4, "fill dead")
        pen.label(f"fault/{i}", hub.x + 26, y, fault, "t11", max_width=hub.w - 30)
    yield pen.group(f"The lab has {pluralize(len(state.servers), 'server')}.", opens=["topology"])
    for row in plan.rows:
        if row.channel.kind == "subject":
            yield _draw_subject(plan.options, row)
        else:
            yield from _draw_stream(state, plan, row)
    yield from _draw_copies(plan)
    drops = [(row, row.channel.last_dropped) for row in plan.rows if row.channel.last_dropped]
    if plan.has_lanes:
        for row, message in drops:
            channel, x = row.channel, locate_drop(plan, row)[0] + 18
            total = format_total(state, channel.dropped, channel.is_sampled or channel.is_partial)
            text, room, key = f"{total} to nobody", state.width - x - 2, f"dropped/{row.key}"
            yield label(key, x, row.drop_y + 4, text, "t11", max_width=room, after=f"drop/{message.id}")
            yield _draw_dropped(plan, f"msg/dropped/{row.key}", row, message)
    elif drops:
        row, message = max(drops, key=lambda drop: drop[1].t)
        (x, y), total = locate_drop(plan, row), format_total(state, sum(r.channel.dropped for r in plan.rows))
        yield label(
            "dropped", x - 22, y + 4, f"{total} dropped, last:", "t12 end", after=f"drop/{message.id}"
        )
        yield _draw_dropped(plan, "msg/dropped", row, message)


def _draw_card(pen: Pen, name: str, status: str, box: Box) -> None:
    """Draw a server's name and state in a card, which is dashed unless the server is up."""
    colour = "line" if status == "up" else "retry dash" if status == "starting" else "dead dash"
    x, room = box.x + box.w / 2, box.w - 6
    pen.rect(f"{name}/card", box.x, box.y, box.w, box.h, f"edge {colour} base-ground", 10, width=1.5)
    pen.label(f"{name}/name", x, box.y + 21, fit(name, room, "t14 w6", 2), "t14 w6 middle")
    pen.label(f"{name}/status", x, box.y + 37, status, "t11 ink2 middle", max_width=room)


def _draw_copies(plan: Plan) -> Iterator[Mark]:
    """Yield an arrow from each drawn stream to those that mirror it, or have it as a source."""
    rows = {row.channel.name: row for row in plan.rows if row.channel.kind == "stream"}
    copies = [row for row in rows.values() if rows.keys() & row.channel.origins]
    for i, copy in enumerate(copies[:MAX_TRUNKS]):  # each has its own trunk, or their origins would mix
        x, y1 = copy.box.x + copy.indent, copy.box.y + 14
        trunk = px(x - 12 - TRUNK_PITCH * i)
        for origin in (rows[name] for name in dict.fromkeys(copy.channel.origins) if name in rows):
            pen, y0 = Pen(f"copy/{origin.key}/{copy.key}"), origin.box.y + 32 - 4 * i
            pen.path("way", f"M{px(x)} {px(y0)}H{trunk}V{px(y1)}H{px(x - 7)}", "edge ink2 round", 1.5)
            pen.path("head", f"M{px(x)} {px(y1)}L{px(x - 7)} {px(y1 - 4)}V{px(y1 + 4)}Z", "fill ink2")
            title = f"{short_name(copy.channel.label)} copies from {short_name(origin.channel.label)}."
            yield pen.group(title, light=[origin.key, copy.key], opens=["mirrors"])


def _draw_dropped(plan: Plan, key: str, row: Row, message: Message) -> Mark:
    title = f"{name_message(plan.options, message.number)} on {short_name(message.subject)} reached nobody."
    at, sign = locate_drop(plan, row), "×" * plan.has_lanes  # beside its label, a number looks like a count
    return draw_dot(key, at, message.number, "dead", title, message.id, f"drop/{message.id}", sign=sign)


def _draw_subject(options: Options, row: Row) -> Mark:
    """Return a subject's row. With a constant height, it has only its name and a track."""
    pen, box, channel = Pen(row.key), row.box, row.channel
    name = "other subjects" if row.key == OTHERS else format_sent(channel.name)
    left, room = row.text_x, row.text_width
    font = "t13 mono" if text_width(name, "t13 mono") <= room and box.w > 200 else "t11 mono"
    if options.height:
        pen.path(
            "lane", f"M{px(box.x)} {px(box.y + box.port)}H{px(box.right)}", "edge stored", 2, opacity=0.6
        )
    else:
        _draw_pill(pen, row)
    pen.label("name", left, box.y + 20, fit_subject(name, room, font), font)
    for i, line in enumerate([] if options.height else row.remarks):
        pen.label(f"line/{i}", left, box.y + 34 + SMALL_LINE * i, line, "t11 ink2", max_width=room)
    has_replies = any(edge.replies for edge in channel.senders.values())
    opens = (
        ["requests"]
        if has_replies
        else ["queue", channel.queue]
        if channel.queue
        else ["routing", unquote_wildcards(channel.name)]
    )
    return pen.group(f"Core NATS passes on {short_name(name)} without storing it.", opens=opens)


def _draw_stream(state: State, plan: Plan, row: Row) -> Iterator[Mark]:
    """Yield the row of a stream or bucket, and a stream's messages and consumers."""
    pen, box, channel = Pen(row.key), row.box, row.channel
    stream = state.ledger.streams.get(channel.name)
    view = "stream" if not channel.is_bucket else "kv" if channel.name.startswith("KV_") else "objects"
    kind = "bucket" if channel.is_bucket else "stream"
    count = f"{format_int(stream.messages)} stored" if stream else "deleted"
    left, room = row.text_x, row.text_width
    _draw_pill(pen, row)
    for i, line in enumerate(row.remarks):
        pen.label(f"line/{i}", left, box.y + 34 + SMALL_LINE * i, line, "t11 ink2", max_width=room)
    if row.has_belt:
        text = count if box.w > 200 else count.removesuffix(" stored")
        pen.label(
            "count", box.right - 14, box.y + 20, text, "t11 ink2 num end", after=find_latest_trip(state, row)
        )
        room -= text_width(text, "t11") + 5
    elif stream and view == "kv" and box.w > 200:
        text = f"{pluralize(stream.messages, 'revision')} kept"
        pen.label("count", box.right - 14, box.y + 20, text, "t11 ink2 num end")
        room -= text_width(text, "t11") + 5
    draw_heading(pen, left, box.y + 20, kind, channel.label, room)
    taken = text_width(f"{kind} ", "t13") + text_width(channel.label, "t13 w6") + 10
    if row.aside and room - taken > 40:
        pen.label("aside", left + taken, box.y + 20, row.aside, "t11 ink2", max_width=room - taken)
    yield pen.group(f"The {kind} {short_name(channel.label)}: {count}.", opens=[view, channel.label])
    if stream and row.has_belt:
        yield from draw_belt(plan.options, row, stream)
    yield from draw_consumers(state, plan.options, row)


def _draw_pill(pen: Pen, row: Row) -> None:
    box = row.box
    pen.rect(
        "pill", box.x + row.indent, box.y + 3, box.w - row.indent - 6, box.h - 6, "edge line base-ground", 13
    )
