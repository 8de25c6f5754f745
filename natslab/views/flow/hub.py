"""Draw the servers as one box, with a row for each stream, bucket and subject."""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.text import format_int, pluralize
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import px
from natslab.drawing.text import short_name, text_width
from natslab.tape.ledger.records import Stream
from natslab.views._contract import describe_outage
from natslab.views.flow.belt import draw_belt
from natslab.views.flow.boxes import draw_frame, fit_subject
from natslab.views.flow.channels import OTHERS, format_sent
from natslab.views.flow.dots import draw_dot, name_message
from natslab.views.flow.gaps import describe_removals, has_unknown_sender
from natslab.views.flow.plan import LINE, Plan, Row, format_total, list_faults
from natslab.views.flow.state import Channel, Message, Options, State


def locate_drop(plan: Plan, row: Row) -> Point:
    """Return where a row's dropped messages come to rest."""
    if plan.has_lanes:
        return plan.hub.right + (98 if plan.hub.w > 200 else 50), row.drop_y
    return plan.hub.right - 30, plan.hub.bottom + 28


def draw_hub(state: State, plan: Plan) -> Iterator[Mark]:
    """Yield the servers' box, its rows, and the latest dropped messages."""
    pen, hub, is_down = Pen("servers"), plan.hub, bool(describe_outage(state))
    draw_frame(pen, hub, "dead" if is_down else "flight", is_down)
    name = pluralize(len(state.servers), "server") if len(state.servers) > 1 else "nats-server"
    pen.label("name", hub.x + 12, hub.y + 20, name, "t12 ink2")
    if plan.omitted:
        text, title = f"{plan.omitted} older not shown", "To see a stream or subject: %natslab view flow NAME"
        pen.label("omitted", hub.x + 12, hub.y + 36, text, "t11 ink2", title=title)
    for i, fault in enumerate(reversed(list_faults(state))):
        y = hub.bottom - 10 - LINE * i
        pen.circle(f"fault/{i}/sign", hub.x + 16, y - 4, 4, "fill dead")
        pen.label(f"fault/{i}", hub.x + 26, y, fault, "t11", max_width=hub.w - 30)
    yield pen.group(f"The lab has {pluralize(len(state.servers), 'server')}.", opens=["topology"])
    for row in plan.rows:
        if row.channel.kind == "subject":
            yield _draw_subject(plan.options, row)
        else:
            yield from _draw_stream(state, plan, row)
        if plan.has_lanes:
            yield from _draw_unknowns(state, plan, row)
    drops = [(row, row.channel.last_dropped) for row in plan.rows if row.channel.last_dropped]
    if plan.has_lanes:
        for row, message in drops:
            yield label(
                f"dropped/{row.key}",
                locate_drop(plan, row)[0] + 18,
                row.drop_y + 4,
                "to nobody",
                "t11",
                after=f"drop/{message.id}",
            )
            yield _draw_dropped(plan, f"msg/dropped/{row.key}", row, message)
    elif drops:
        row, message = max(drops, key=lambda drop: drop[1].t)
        (x, y), total = locate_drop(plan, row), format_total(state, sum(r.channel.dropped for r in plan.rows))
        yield label(
            "dropped", x - 22, y + 4, f"{total} dropped, last:", "t12 end", after=f"drop/{message.id}"
        )
        yield _draw_dropped(plan, "msg/dropped", row, message)


def _draw_unknowns(state: State, plan: Plan, row: Row) -> Iterator[Mark]:
    """Yield a label for each empty side of a lane on which a client may have gone unobserved."""
    channel, box, is_subject = row.channel, row.box, row.channel.kind == "subject"
    if not channel.senders and has_unknown_sender(state, channel):
        yield label(f"unknown/sender/{row.key}", box.x - 10, box.y + 20, "sender unknown", "t11 ink3 end")
    if is_subject and not (
        channel.dropped or channel.receivers or any(row.key in part.ports for part in plan.receivers)
    ):
        yield label(f"unknown/client/{row.key}", box.right + 10, box.y + 20, "no receiver seen", "t11 ink3")


def _draw_dropped(plan: Plan, key: str, row: Row, message: Message) -> Mark:
    title = (
        f"{name_message(plan.options, message.number)} on {short_name(message.subject, 60)} reached nobody."
    )
    at, sign = locate_drop(plan, row), "×" * plan.has_lanes  # beside its label, a number looks like a count
    return draw_dot(key, at, message.number, "dead", title, message.id, f"drop/{message.id}", sign=sign)


def _draw_subject(options: Options, row: Row) -> Mark:
    """Return a subject's row. With a constant height, it has only its name and a track."""
    pen, box, channel = Pen(row.key), row.box, row.channel
    name = "other subjects" if row.key == OTHERS else format_sent(channel.name)
    room = box.w - 28
    font = "t13 mono" if text_width(name, "t13 mono") <= room and box.w > 200 else "t11 mono"
    if options.height:
        pen.path(
            "lane", f"M{px(box.x)} {px(box.y + box.port)}H{px(box.right)}", "edge stored", 2, opacity=0.6
        )
    else:
        pen.rect("pill", box.x + 6, box.y + 3, box.w - 12, box.h - 6, "edge line base-ground", 13)
    pen.label("name", box.x + 15, box.y + 20, fit_subject(name, room, font), font)
    for i, line in enumerate([] if options.height else row.remarks):
        pen.label(f"line/{i}", box.x + 15, box.y + 35 + 14 * i, line, "t11 ink2", max_width=box.w - 28)
    has_replies = any(edge.replies for edge in channel.senders.values())
    opens = (
        ["requests"]
        if has_replies
        else ["queue", channel.queue]
        if channel.queue
        else ["routing", channel.name]
    )
    return pen.group(f"Core NATS passes on {short_name(name, 80)} without storing it.", opens=opens)


def _list_keys(channel: Channel, stream: Stream) -> str:
    """Return the number of a bucket's revisions, and its most recently written keys."""
    latest = {subject: seq for seq, subject in sorted(stream.subjects.items()) if stream.holds(seq)}
    newest = sorted(latest, key=latest.__getitem__, reverse=True)[:20]
    keys = ", ".join(s.split(".", 2)[-1] + " (deleted)" * (latest[s] in channel.markers) for s in newest)
    return pluralize(stream.messages, "revision") + (keys and f": {keys[:80]}")


def _draw_stream(state: State, plan: Plan, row: Row) -> Iterator[Mark]:
    """Yield the row of a stream or bucket, and a stream's messages."""
    pen, box, channel = Pen(row.key), row.box, row.channel
    stream = state._ledger.streams.get(channel.name)
    view = "stream" if not channel.is_bucket else "kv" if channel.name.startswith("KV_") else "objects"
    name = f"{'bucket' if channel.is_bucket else 'stream'} {channel.label}"
    count = f"{format_int(stream.messages)} stored" if stream else "deleted"
    has_belt, room = row.has_belt, box.w - 26
    if has_belt and not plan.has_lanes:
        pen.rect("pill", box.x + 6, box.y + box.port - 21, box.w - 12, 42, "edge line base-ground", 21)
    else:
        pen.rect("pill", box.x + 6, box.y + 3, box.w - 12, box.h - 6, "edge line base-ground", 13)
    if has_belt:
        text = count if box.w > 200 else count.removesuffix(" stored")
        pen.label("count", box.right - 12, box.y + 18, text, "t11 ink2 num end")
        room -= text_width(text, "t11") + 5
        for i, line in enumerate(row.remarks):
            pen.label(f"line/{i}", box.x + 14, box.y + 33 + 14 * i, line, "t11 ink2", max_width=box.w - 26)
    else:
        text = "object store" if stream and view == "objects" else count
        if stream and view == "kv":
            text = _list_keys(channel, stream)
        elif stream and not stream.messages and channel.removals:
            text = describe_removals(channel)
        for i, line in enumerate(row.remarks):
            pen.label(f"line/{i}", box.x + 14, box.y + 49 + 14 * i, line, "t11 ink2", max_width=room)
        pen.label("count", box.x + 14, box.y + 35, text, "t11 ink2", max_width=room)
    font = "t13 w6" if text_width(name, "t13 w6") <= room else "t11 w6"
    pen.label(
        "name",
        box.x + 14,
        box.y + 19,
        name if text_width(name, font) <= room else channel.label,
        font,
        max_width=room,
    )
    yield pen.group(f"The {short_name(name, 80)}: {count}.", opens=[view, channel.label])
    if stream and has_belt:
        yield from draw_belt(state, plan.options, row, stream)
