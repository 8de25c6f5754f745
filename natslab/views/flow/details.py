"""The members of a group, and the sections that More detail adds below the flow view's drawing."""

from __future__ import annotations

from collections.abc import Sequence

from natslab._util.text import format_int
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.scene import Legend
from natslab.views import _parts as parts
from natslab.views._consumer_rows import count_progress
from natslab.views.flow.canvas import Canvas
from natslab.views.flow.labels import format_total
from natslab.views.flow.model import ConsumerRow, Part
from natslab.views.flow.state import Client, State

_MAX_LISTED = 12
LEGEND = [
    Legend("edge stored base-panel2", "ring", "stored or pending"),
    Legend("flight fill", "circle", "in transit or ack pending"),
    Legend("done fill", "circle", "finished"),
    Legend("retry fill", "circle", "due again"),
    Legend("dead fill", "circle", "lost or given up"),
]


def _list_values(key: str, entries: Sequence[tuple[str, str]], total: int) -> Element:
    """Return names with their values, in as many columns as fit, and how many of `total` are left out."""
    lines = (
        boxes.spread(
            boxes.text(f"{key}/{i}/name", name, "t12"), boxes.text(f"{key}/{i}/value", value, parts.COUNT)
        )
        for i, (name, value) in enumerate(entries)
    )
    more = f"and {format_int(total - len(entries))} more" * (total > len(entries))
    listed = boxes.columns(*lines, min_width=230, gap=24, line_gap=0)
    return boxes.stack(listed, boxes.text(f"{key}/more", more, "t12 ink3"), gap=0)


def list_members(canvas: Canvas, part: Part, key: str) -> Element:
    """Return a group's clients with their counts. Those with the fewest messages come first."""
    rows = canvas.plan.map_ends()

    def count(name: str) -> int:
        total = sum(rows[end].count_by_end(name, part.is_sender).get(end, 0) for end in part.ends)
        return total - sum(rows[end].count_shared(name, part) for end in part.ends)

    def describe(client: Client) -> str:
        drops = f"{format_int(client.discarded)} dropped" * bool(client.discarded and not part.is_sender)
        remarks = ", ".join(filter(None, [client.status, drops]))
        return f"{client.name} ({remarks})" if remarks else client.name

    ranked = sorted(((count(client.name), client) for client in part.clients), key=lambda each: each[0])
    entries = [(describe(c), format_total(canvas.state, n, part.is_partial)) for n, c in ranked[:_MAX_LISTED]]
    return _list_values(key, entries, len(ranked))


def list_consumers(state: State, entry: ConsumerRow, key: str) -> Element:
    """Return the consumers of a shared row with their progress. Those furthest behind come first."""
    ranked = sorted(entry.consumers, key=lambda each: -state.ledger.count_undelivered(each))
    entries = []
    for each in ranked[:_MAX_LISTED]:
        counts = (f"{n} {words}" for words, n in count_progress(state, [each]).items() if n != "0")
        entries.append((each.name, ", ".join(counts) or "up to date"))
    return _list_values(key, entries, len(ranked))


def draw_sections(canvas: Canvas) -> list[Element]:
    """Return a section for each group of clients or consumers, and one for the channels without a row."""
    plan, sections = canvas.plan, []
    for part in (each for each in (*plan.senders, *plan.receivers) if each.is_group):
        key, verb = f"detail/{part.key}", "sent" if part.is_sender else "received"
        remark = f"messages {verb}, fewest first"
        sections.append(parts.section(key, part.name, list_members(canvas, part, key), remark=remark))
    for entry in (each for row in plan.rows for each in row.consumers if each.consumers[1:]):
        key = f"detail/{entry.key}"
        members = list_consumers(canvas.state, entry, key)
        sections.append(parts.section(key, entry.label, members, remark="furthest behind first"))
    if plan.omitted:
        entries = [
            (each.label, f"{format_total(canvas.state, each.sent, each.is_partial)} sent")
            for each in plan.omitted[-_MAX_LISTED:]
        ]
        older = _list_values("detail/older", entries, len(plan.omitted))
        sections.append(parts.section("detail/older", "Older streams and subjects", older))
    return sections
