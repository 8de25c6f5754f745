"""The mosaic for many messages: each column is a stacked bar of message states, with exact counts."""

from __future__ import annotations

import bisect

from natslab._util.text import format_int
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Mark
from natslab.drawing.text import short_name
from natslab.tape.ledger.records import Consumer
from natslab.views.acks.plan import Plan
from natslab.views.acks.state import State, has_only_acks_without_cells
from natslab.views.acks.summary import label_status

#: Bar segments from bottom to top: finished, failing, in flight, undelivered.
ORDER = ("done", "line", "ink3", "dead", "retry", "flight", "stored")
_CATEGORY = {
    "acked": "done", "removed": "line", "settled": "ink3", "terminated": "dead", "exhausted": "dead",
    "nak": "retry", "expired": "retry", "flight": "flight", "stored": "stored",
}  # fmt: skip
LABELS = {
    "line": "removed from the stream", "ink3": "no longer pending",
    "dead": "terminated or at max_deliver", "retry": "awaiting redelivery", "flight": "ack pending",
    "stored": "pending",
}  # fmt: skip


def count_columns(state: State, plan: Plan, consumer: Consumer) -> list[dict[str, int]]:
    """Return, for each mosaic column, a dict from each category of ORDER to the consumer's message count."""
    columns, stream = plan.columns, plan.stream
    starts = [c.a for c in columns]
    counts = [dict.fromkeys(ORDER, 0) for _ in columns]
    tracked = [0] * len(columns)
    for seq, cell in consumer.cells.items():
        i = bisect.bisect_right(starts, seq) - 1
        if i >= 0 and seq <= columns[i].b:
            is_spent = cell.state == "nak" and consumer.last_chance(cell)
            counts[i]["dead" if is_spent else _CATEGORY[consumer.shown(cell, state.now)]] += 1
            tracked[i] += seq <= consumer.delivered
    for a, b in consumer.runs:
        for i in range(max(0, bisect.bisect_right(starts, a) - 1), bisect.bisect_right(starts, b)):
            overlap = max(0, min(b, columns[i].b) - max(a, columns[i].a) + 1)
            counts[i]["flight"] += overlap
            tracked[i] += overlap
    if consumer.unlisted:
        # Their sequences are unknown, so spread them evenly after the last known one.
        parts = [max(0, min(c.b, consumer.delivered) - max(c.a, consumer.horizon + 1) + 1) for c in columns]
        rest, left = sum(parts), consumer.unlisted
        for i, part in enumerate(parts):
            if part:
                share = min(part, round(left * part / rest))
                counts[i]["flight"] += share
                tracked[i] += share
                left, rest = left - share, rest - part
    finished = "done" if has_only_acks_without_cells(state, consumer) and not consumer.resumes else "ink3"
    for i, c in enumerate(columns):
        a = max(c.a, consumer.start or consumer.first)
        if consumer.filters or consumer.newest or not consumer.first:
            for seq in range(a, c.b + 1) if c.b - a < 5_000 else ():
                status = state.status(consumer, seq)
                if status in ("settled", "stored") and seq not in consumer.cells:
                    counts[i][finished if status == "settled" else "stored"] += 1
            continue
        last = min(c.b, consumer.delivered)
        if last >= a:
            is_unbroken = not (consumer.skips_messages or consumer.has_lost_messages)
            present = last - a + 1 if is_unbroken and stream.retention != "limits" else stream.within(a, last)
            counts[i][finished] += max(0, present - tracked[i])
        counts[i]["stored"] += stream.within(max(a, consumer.delivered + 1), c.b)
    return counts


def draw_bars(state: State, plan: Plan, consumer: Consumer, top: float, height: float) -> list[Mark]:
    """Return one stacked bar per non-empty column of a consumer, between `top` and `top + height`."""
    marks: list[Mark] = []
    name = short_name(consumer.name)
    for column, count in zip(plan.columns, count_columns(state, plan, consumer), strict=True):
        total = sum(count.values())
        if not total:
            continue
        pen, y = Pen(f"bar/{consumer.key}/{column.a}"), top + height
        # Problems stay visible, however few messages they affect.
        tall = {s: max(height * c / plan.size, 2.5 if s in ("dead", "retry", "flight") else 0.8) if c else 0.0
                for s, c in count.items()}  # fmt: skip
        excess = sum(tall.values()) - height
        if excess > 0:
            largest = max(tall, key=lambda s: tall[s])
            tall[largest] = max(2.5, tall[largest] - excess)
        for category in ORDER:
            h = tall[category]
            if h:
                y -= h
                classes = f"{category} fill" + (" inferred" if category == "stored" else "")
                pen.rect(category, column.x + 0.75, y, column.w - 1.5, h, classes)
        labels = LABELS | {"done": label_status(consumer, "acked")}
        summary = ", ".join(f"{format_int(count[s])} {labels[s]}" for s in ORDER if count[s])
        last = min(column.b, max(plan.stream.last, consumer.delivered))
        title = f"{format_int(column.a)} to {format_int(last)} for {name}: {summary}."
        marks.append(pen.group(title, state={labels[s]: c for s, c in count.items() if c}))
    return marks
