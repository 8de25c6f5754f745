"""The scene of the acks view: sequences across, consumers down, one mark per message and consumer."""

from __future__ import annotations

from natslab._util.text import command, format_int, pluralize
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import WIDTH, Legend, Mark, Scene, walk
from natslab.drawing.text import short_name, shorten
from natslab.tape.ledger.cache import with_render_scope
from natslab.views._contract import blank_scene
from natslab.views.acks import margin
from natslab.views.acks.card import build_card
from natslab.views.acks.controls import build_controls
from natslab.views.acks.lanes import Lanes
from natslab.views.acks.plan import Plan, build_plan
from natslab.views.acks.simple import draw_simple
from natslab.views.acks.state import State, compute_totals, unsettled_cells
from natslab.views.acks.summary import (
    describe,
    describe_timed,
    format_stream_counts,
    idle_streams,
    other_streams,
)

TITLE = "Acks"
SIMPLE = WIDE_SIMPLE = True
SOURCES = "from the state file, advisories and acks"


@with_render_scope
def draw(state: State) -> Scene:
    """Return the scene: one stream's consumer lanes, the server's counters and the selected cell's card."""
    if not state.detail and draw_simple(state, simple := blank_scene(state, "acks", TITLE, SOURCES)):
        return simple
    sentence, note = describe_timed(state)
    sentence = describe(state)[0]
    plan = build_plan(state)
    rebuilt = plan is not None and all(c.reconstructed for c in [*plan.lanes, *plan.bands])
    sources = "reconstructed from events (in-memory consumer)" if rebuilt else SOURCES
    scene = blank_scene(state, "acks", TITLE, sources, sentence, note)
    scene.width = state.width if plan is None else plan.width
    if plan is None:
        scene.marks = [
            _draw_idle_stream(state, name, 142 + 22 * i) for i, name in enumerate(idle_streams(state))
        ]
        scene.height += 22 * len(scene.marks)
        return scene
    lanes = Lanes(state, plan)
    consumers = [*plan.bands, *plan.lanes]
    content, lines = lanes.draw(), lanes.draw_boundaries()
    layers = [*content, *lines] if plan.how == "mosaic" else [*lines, *content]
    beside = plan.width == WIDTH
    counters = margin.draw_heading(consumers) if beside else lanes.draw_counters()
    marks = [lanes.draw_settled_area(), *lanes.draw_axis(), *layers, *counters]
    bottom = lanes.bottom
    omitted = describe_omissions(plan)
    card = build_card(state, plan.width, bottom + 24)
    if card is not None:
        key = f"msg/{card.consumer.stream}/{card.seq}@{card.consumer.name}"
        # The card's pointer skips the counters below a lane.
        counters_y = lanes.counters_y.get(card.consumer.key)
        gap = (counters_y - 6, bottom + 2) if counters_y is not None else None
        marks += card.draw(lanes.places.get(key), 28 if key in lanes.below else 17, gap)
        bottom = card.bottom
    if omitted:
        bottom += 22
        omitted = shorten(omitted, min(700, plan.width - 48), "t12")
        marks.append(label("left-out", 24, bottom, omitted, "t12 ink3"))
    for name in other_streams(state, plan.stream.name):
        bottom += 22
        marks.append(_draw_other_stream(state, plan.width, name, bottom))
    scene.marks, scene.height, scene.legend = marks, bottom + 22, legend(state, plan)
    scene.controls = build_controls(state, consumers[::-1])
    if any(mark.key.startswith("pending/") and mark.key.endswith("/feet") for mark in walk(content)):
        scene.legend.append(Legend("edge ink", "line", "bracket: ack pending (of max_ack_pending)"))
    return scene


def _draw_idle_stream(state: State, name: str, y: float) -> Mark:
    """Return a one-line mark with a stream's counts, used when there are no lanes to draw."""
    pen, held = Pen(f"stream/{name}"), pluralize(state.streams[name].messages, "message")
    text = f"{short_name(name)}: {held}, {format_stream_counts(state, name)}"
    pen.label("words", 24, y, shorten(text, state.width - 48, "t12"), "t12 ink3")
    return pen.group(f"{text}.")


def describe_omissions(plan: Plan) -> str:
    """Return the footnote on omitted or merged sequences and reconstructed consumers; "" if none."""
    parts = []
    if plan.before:
        first = max(1, min(plan.stream.first, plan.before))
        is_done = all(plan.before <= consumer.floor for consumer in (*plan.lanes, *plan.bands))
        place = "below the ack floor and " * is_done
        parts.append(f"messages {format_int(first)} to {format_int(plan.before)} are {place}not shown")
    gaps = [c for c in plan.columns if c.a != c.b] if plan.how == "cells" else []
    if gaps:
        ranges = ", ".join(f"{format_int(c.a)} to {format_int(c.b)}" for c in gaps[:4])
        parts.append(f"… stands for {ranges}" + (" and more" if len(gaps) > 4 else ""))
    if plan.how == "mosaic" and plan.size > 1:
        parts.append(f"each column covers {format_int(plan.size)} sequence numbers")
    rebuilt = [c for c in plan.lanes if c.reconstructed]
    if rebuilt and len(rebuilt) < len(plan.lanes):
        parts.append(
            f"{', '.join(short_name(c.name) for c in rebuilt)}: in memory, reconstructed from events"
        )
    return "; ".join(parts)


def _draw_other_stream(state: State, width: int, name: str, y: float) -> Mark:
    """Return the one-line "Also …" mark for a stream that is not in focus."""
    pen, text = Pen(f"stream/{name}"), f"Stream {short_name(name)}: {format_stream_counts(state, name)}"
    pen.label("words", 24, y, shorten(text, min(700, width - 48), "t12"), "t12 ink3")
    return pen.group(f"{text}. To show it: {command('%natslab view acks', short_name(name))}")


def legend(state: State, plan: Plan) -> list[Legend]:
    """Return a legend entry for each message state present, counted over the drawn consumers."""
    totals = [compute_totals(state, c) for c in [*plan.lanes, *plan.bands]]
    inferred = naks = spent = 0
    for consumer in [*plan.lanes, *plan.bands]:
        inferred += sum(consumer.shown(cell, state.now) == "expired" for cell in unsettled_cells(consumer))
        spent += sum(cell.state == "nak" and consumer.last_chance(cell) for cell in unsettled_cells(consumer))
    if plan.expanded is not None and plan.how == "cells":
        for cell in plan.expanded.cells.values():
            if cell.seq > plan.expanded.floor:
                inferred += sum(a.end == "expired" and a.n < cell.attempt for a in cell.attempts)
                naks += sum(a.end == "nak" and a.n < cell.attempt for a in cell.attempts)
    # Earlier attempts are triangles too, so they need an entry even if no retry is pending.
    retry = sum(t.retry for t in totals) - spent or naks or inferred
    acked = "acked" + ", at least" * any(t.unknown for t in totals)
    unasked = sum(compute_totals(state, c).acked for c in (*plan.lanes, *plan.bands) if c.ack == "none")
    unknown = "no longer pending" + ", at most" * any(t.unknown and not t.is_exact for t in totals)
    entries = [
        Legend("done fill", "tick", acked, sum(t.acked for t in totals) - unasked),
        Legend("done fill", "tick", "needed no ack", unasked),
        Legend("flight fill", "half", "ack pending", sum(t.flight for t in totals)),
        Legend("retry fill", "triangle", "nak or timeout", retry),
        Legend("dead fill", "cross", "terminated", sum(t.terminated for t in totals)),
        Legend("dead fill", "square", "reached max_deliver", sum(t.exhausted for t in totals)),
        Legend("dead fill", "square", "nak of the last delivery", spent),
        Legend("line fill", "circle", "removed", sum(t.removed for t in totals)),
        Legend("ink3 edge none dash", "ring", unknown, sum(t.unknown for t in totals)),
        Legend("stored edge none", "ring", "pending", sum(t.stored for t in totals)),
        Legend("retry fill inferred", "triangle", "≈ inferred", inferred),
    ]
    return [e for e in entries if e.count]
