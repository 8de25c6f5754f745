"""Draw the servers as one box, with a row for each stream, bucket and subject."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from natslab._util.text import format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Block, Element, Frame
from natslab.drawing.pen import Pen, path
from natslab.drawing.scene import Group, Mark
from natslab.drawing.shapes import px
from natslab.drawing.text import short_name
from natslab.views import _parts as parts
from natslab.views._contract import describe_outage
from natslab.views.flow.belt import Belt, draw_rate, draw_section, find_latest_trip
from natslab.views.flow.canvas import (
    Canvas,
    at_least,
    behind,
    delay,
    draw_frame,
    draw_scope,
    headed,
    list_remarks,
)
from natslab.views.flow.channels import OTHERS, unquote_wildcards
from natslab.views.flow.labels import format_total
from natslab.views.flow.model import HUB, LONG_NAME, Row
from natslab.views.flow.outages import list_faults
from natslab.views.flow.rows import join_subjects

MARGIN = 8  # between the servers' box and a row
MAX_TRUNKS, TRUNK_PITCH = 3, 5  # copies that get arrows from their origins, and the room for each
_MAX_NAMED_SERVERS = 3  # in the heading of a live system
_MAX_CARDS = 12  # of the servers in a box without rows


def draw_hub(canvas: Canvas, rows: Element, key: str = HUB, indent: float = MARGIN) -> Element:
    """Return the servers' box around `rows`. A further box, with another `key`, repeats no fault."""
    state, plan, count = canvas.state, canvas.plan, len(canvas.state.servers)
    name, is_down = pluralize(count, "server") if count > 1 else "nats-server", bool(describe_outage(state))
    has_cards = not plan.rows and 0 < count <= _MAX_CARDS and not (count == 1 and plan.receivers)
    is_named = plan.options.is_live_system and 1 < count <= _MAX_NAMED_SERVERS and not has_cards
    if is_named:
        names = (each if status == "up" else f"{each} ({status})" for each, status in state.servers.items())
        name = f"servers {', '.join(names)}"
    omitted = f"{len(plan.omitted)} older not shown" * bool(plan.omitted and key == HUB)
    head = boxes.spread(
        boxes.text(f"{key}/name", name, "t12 ink2"), boxes.text(f"{key}/omitted", omitted, "t12 ink3")
    )
    faults = list_faults(state, only_links=has_cards or is_named) * (key == HUB)
    top = boxes.stack(head, parts.tally(f"{key}/fault", (("dead", fault) for fault in faults)), gap=0)
    if has_cards:
        rows = boxes.columns(*(_draw_server(*server) for server in state.servers.items()), min_width=90)

    def draw(at: Frame) -> list[Mark]:
        marks = draw_frame(key, at, "dead" if is_down else "flight", is_down)
        title = f"The lab has {pluralize(count, 'server')}."
        return [Group(key=key, marks=marks, title=title, opens=["topology"])]

    content = boxes.pad(boxes.stack(boxes.pad(top, 4), rows), indent, 6, MARGIN, MARGIN)
    return behind(at_least(content, 60), draw, key)


def _draw_server(name: str, status: str) -> Element:
    """Return a server's name and state in a card, which is dashed unless the server is up."""
    key, colour = f"{HUB}/{name}", {"up": "line", "starting": "retry dash"}.get(status, "dead dash")
    texts = (
        boxes.text(f"{key}/name", name, parts.NAME, "middle"),
        boxes.text(f"{key}/status", status, "t12 ink2", "middle"),
    )
    card = boxes.panel(
        f"{key}/card", boxes.stack(*texts, gap=0), f"edge {colour} base-ground", padding=(6, 7)
    )
    return boxes.group(key, card, opens=["topology"])


def list_copies(rows: Sequence[Row]) -> list[tuple[Row, list[Row]]]:
    """Return the mirrors and streams with sources that get arrows, each with its origins among the rows."""
    streams = {row.channel.name: row for row in rows if row.channel.kind == "stream"}
    copies = (
        (row, [streams[n] for n in dict.fromkeys(row.channel.origins) if n in streams])
        for row in streams.values()
    )
    return [(copy, origins) for copy, origins in copies if origins][:MAX_TRUNKS]


def draw_copies(canvas: Canvas, frames: dict[str, Frame]) -> Iterator[Mark]:
    """Yield an arrow from each drawn stream to those that mirror it, or have it as a source."""
    for i, (copy, origins) in enumerate(list_copies(canvas.plan.rows)):
        x, y1 = frames[copy.key].left, frames[copy.key].top + 12
        trunk = px(x - 12 - TRUNK_PITCH * i)  # each has its own, or their origins would mix
        for origin in origins:
            pen, y0 = Pen(f"copy/{origin.key}/{copy.key}"), frames[origin.key].top + 26 - 3 * i
            pen.path("way", f"M{px(x)} {px(y0)}H{trunk}V{px(y1)}H{px(x - 7)}", "edge ink2 round", 1.5)
            pen.path("head", f"M{px(x)} {px(y1)}L{px(x - 7)} {px(y1 - 4)}V{px(y1 + 4)}Z", "fill ink2")
            title = f"{short_name(copy.channel.label)} copies from {short_name(origin.channel.label)}."
            yield pen.group(title, light=[origin.key, copy.key], opens=["mirrors"])


def draw_row(canvas: Canvas, row: Row, has_track: bool = False) -> Element:
    """Return a row. A subject that `has_track` is a line below its name, along which the dots travel."""
    if row.channel.kind == "subject":
        content = _draw_subject(canvas, row, has_track)
        if has_track:
            return content
    else:
        content = _draw_stream(canvas, row)
    return boxes.panel(f"{row.key}/pill", content, padding=(0, 0), radius=8)


def _draw_subject(canvas: Canvas, row: Row, has_track: bool) -> Element:
    key, channel = row.key, row.channel
    name = "other subjects" if key == OTHERS else channel.name
    heading = boxes.text(f"{key}/name", name, "t13 mono")
    below = [*list_remarks(key, row.remarks), draw_scope(key, row.scope)]
    if has_track:

        def draw_track(at: Frame) -> list[Mark]:
            d = f"M{px(at.left - 12)} {px(at.y)}H{px(at.right + 12)}"
            return [path(f"{key}/lane", d, "edge stored", 1.5)]

        below = [boxes.figure(2 * parts.DOT_RADIUS + 2, draw_track, key=f"port/{key}")]
    if row.rate and canvas.plan.options.has_controls:  # a chart would move the other rows
        heading = boxes.spread(
            heading, boxes.text(f"{key}/rate", f"{format_int(round(row.rate))}/s", parts.COUNT)
        )
    elif row.rate:
        below.append(draw_rate(row))
    elif len(name) > LONG_NAME and channel.senders and len(canvas.plan.rows) > 1 and not has_track:
        total = format_total(canvas.state, channel.sent, channel.is_partial)
        below.insert(0, boxes.text(f"{key}/count", f"{total} sent", parts.COUNT))
    opens = ["queue", channel.queue] if channel.queue else ["routing", unquote_wildcards(channel.name)]
    has_replies = any(edge.replies for edge in channel.senders.values())
    title = f"Core NATS passes on {short_name(name)} without storing it."
    return draw_section(key, heading, *below, title=title, opens=["requests"] if has_replies else opens)


def _draw_stream(canvas: Canvas, row: Row) -> Element:
    """Return the row of a stream or bucket, with a stream's messages and consumers."""
    state, key, channel = canvas.state, row.key, row.channel
    stream = state.ledger.streams.get(channel.name)
    view = "stream" if not channel.is_bucket else "kv" if channel.name.startswith("KV_") else "objects"
    kind = "bucket" if channel.is_bucket else "stream"
    count = f"{format_int(stream.messages)} stored" if stream else "deleted"
    shown = "" if stream and view == "objects" else count
    if stream and view == "kv":
        shown = f"{pluralize(stream.messages, 'revision')} kept"
    aside = delay(boxes.text(f"{key}/count", shown, parts.COUNT), find_latest_trip(state, row))
    subjects = join_subjects(state, channel) if canvas.plan.options.is_live_system else ""
    name, remarks = parts.title(key, channel.label, kind, subjects), list_remarks(key, row.remarks)
    # Under a token, all that follows the name is still about the whole stream.
    heading = [name, headed(draw_scope(key, row.scope), aside)] if row.scope else [headed(name, aside)]
    title = f"The {kind} {short_name(channel.label)}: {count}."

    def measure(available: float) -> Block:
        belt = Belt(canvas, row, available) if stream else None
        dots = belt.draw_stream() if belt and row.has_belt else None
        sections = [draw_section(key, *heading, *remarks, dots, title=title, opens=[view, channel.label])]
        if belt:
            for entry in row.consumers:
                sections += [parts.rule(f"{entry.key}/divider"), belt.draw_consumer(entry)]
        return boxes.stack(*sections, gap=0)(available)

    return measure
