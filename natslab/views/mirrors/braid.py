"""Draw the "braid" of a stream with several sources: how their messages interleave, and their counts."""

from __future__ import annotations

import math
from itertools import pairwise

from natslab._util.text import format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Mark
from natslab.drawing.text import short_name, text_width
from natslab.views import _parts as parts
from natslab.views._counts import Count
from natslab.views.mirrors.plan import GAP, NAMES, SLOT, Places, max_slots, width_for_numbers
from natslab.views.mirrors.state import Link, Stream

ROW_PITCH = 34.0  # px between the rows of two sources


def draw_braid(stream: Stream, places: Places, top: float) -> tuple[list[Mark], float]:
    """Return the marks of a multi-source stream's braid from `top` down, and the y below them.

    Columns are the stream's sequence numbers and rows its sources; a line joins the messages in order.
    """
    links = [li for li in stream.links if not li.mirror and li.cut == math.inf]
    arrivals = sorted((copy_seq, seq, i) for i, li in enumerate(links) for seq, copy_seq in li.pairs)
    slot_width = width_for_numbers([n for copy_seq, seq, _ in arrivals for n in (copy_seq, seq)])
    pitch = slot_width + GAP
    pen, width = Pen(), places.end - NAMES
    pen.path(f"braid/{stream.name}/line", f"M{NAMES:g} {top - 10:g}H{places.end:g}", "edge hair")
    remark = f"{pluralize(len(links), 'source')}: its own sequence numbers above, the sources' in the boxes"
    heading = boxes.group(
        f"braid/{stream.name}", parts.title(f"braid/{stream.name}", stream.name, remark=remark)
    )
    bottom = boxes.put(pen, heading, NAMES, top, width) + 22
    first, ys = bottom + SLOT / 2 + 6, []
    labels = [_draw_source_label(stream, link) for link in links]
    column = max(label(0.45 * width).width for label in labels) + 12
    places = places._replace(grid=NAMES + column)
    arrivals = arrivals[-max(1, max_slots(places, slot_width)) :]
    for label in labels:
        ys.append(bottom + SLOT / 2 + 6)
        bottom = max(bottom + ROW_PITCH, boxes.put(pen, label, NAMES, bottom, 0.45 * width) + 6)
    taken = math.inf
    for col in reversed(range(len(arrivals))):
        number, x = format_int(arrivals[col][0]), places.grid + col * pitch + slot_width / 2
        half = text_width(number, "t12") / 2 + 3
        if x + half < taken:
            taken = x - half
            pen.label(f"braid/{stream.name}/head/{number}", x, first - 22, number, "t12 ink3 num middle")
    if len(arrivals) > 1:
        points = [
            (places.grid + i * pitch + slot_width / 2, ys[row]) for i, (_, _, row) in enumerate(arrivals)
        ]
        pen.path(f"braid/{stream.name}/thread", _thread_path(points), "edge line way", 1.5)
    for col, (copy_seq, seq, row) in enumerate(arrivals):
        pen.add(_draw_slot(stream, links[row], copy_seq, seq, places.grid + col * pitch, ys[row], slot_width))
    if not arrivals:
        text = (
            f"{pluralize(stream.messages, 'message')}, not observed individually"
            if stream.messages
            else "empty"
        )
        boxes.put(
            pen,
            boxes.text(f"braid/{stream.name}/none", text, "t12 ink3"),
            places.grid,
            first - 8,
            places.room,
        )
    rest = boxes.text(f"braid/{stream.name}/rest", format_unsourced(stream), "t12 ink3")
    bottom = boxes.put(pen, rest, NAMES, bottom, width)
    return pen.marks, bottom


def format_unsourced(stream: Stream) -> str:
    """Return text that counts a stream's directly published and untracked messages; "" if none."""
    parts = []
    if stream.published_directly:
        parts.append(
            f"{Count(stream.published_directly, not stream.untracked).format('message')} published directly"
        )
    if stream.untracked:
        parts.append(f"{pluralize(stream.untracked, 'message')} not observed individually")
    return ", ".join(parts)


def _thread_path(points: list[Point]) -> str:
    """Return an SVG path through `points` in order, curving where the row changes."""
    d = f"M{points[0][0]:g} {points[0][1]:g}"
    for (x0, y0), (x1, y1) in pairwise(points):
        middle = (x0 + x1) / 2
        d += f"L{x1:g} {y1:g}" if y0 == y1 else f"C{middle:g} {y0:g} {middle:g} {y1:g} {x1:g} {y1:g}"
    return d


def _draw_slot(
    stream: Stream, link: Link, copy_seq: int, seq: int, x: float, y: float, slot_width: float
) -> Mark:
    """Return the box for one sourced message, labelled with its sequence `seq` in the origin."""
    status = "unknown" if stream.may_lack(copy_seq) else "here" if stream.has(copy_seq) else "gone"
    pen, present = Pen(f"braid/{stream.name}/msg/{copy_seq}"), status == "here"
    shape = {"here": "stored edge base-ground", "unknown": "fill line", "gone": "ghost base-ground"}[status]
    pen.rect("box", 0, 0, slot_width, SLOT, shape, 5, width=1.75 if present else 1.0)
    pen.label("n", slot_width / 2, 15, str(seq), f"t12 num middle{'' if present else ' ink3'}")
    return pen.group(
        f"Message {copy_seq} in {short_name(stream.name)} is a copy of message {seq} in "
        f"{short_name(link.origin)}.",
        x=x,
        y=y - SLOT / 2,
        state={"what": status},
        light=[f"msg/{stream.name}/{copy_seq}", f"msg/{link.origin}/{seq}"],
    )


def _draw_source_label(stream: Stream, link: Link) -> boxes.Element:
    """Return a source row's label as one group: the origin's name and how many messages came from it."""
    key, count = f"braid/{stream.name}/{link.index}", stream.count_carried(link)
    copied = [(count.abbreviate(), "t13 w6 num"), (" copied", "t12 ink3")] if count.n else []
    label = boxes.stack(boxes.text(f"{key}/name", link.origin), boxes.text(f"{key}/count", copied), gap=-2)
    title = f"{short_name(stream.name)} has copied {count.format('message')} from {short_name(link.origin)}."
    return boxes.group(key, label, title=title, state={"came": link.carried})
