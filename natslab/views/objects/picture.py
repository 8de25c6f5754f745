"""Draw the objects picture: a row per object with its chunks, its meta record and its status."""

from __future__ import annotations

from collections import Counter
from itertools import groupby

from natslab._util.text import command, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.glyphs import legend_glyph
from natslab.drawing.pen import Pen
from natslab.drawing.scene import WIDTH, Action, Group, Legend, Scene
from natslab.drawing.text import short_name
from natslab.views import _parts as parts
from natslab.views._contract import blank_scene
from natslab.views._rows import GONE, KEPT, LEFT, SLOT_WIDTH, draw_slot
from natslab.views.objects.state import Chunk, Row, Section, State
from natslab.views.objects.summary import (
    describe,
    format_contents,
    format_detail,
    format_row_size,
    format_status,
    format_usage,
)

TITLE = "Objects"
SOURCES = "from the object store's stream"
MAX_SLOTS, STEP = 10, 35  # chunks drawn individually, and their pitch
MAX_CELLS = 35  # cells in a bar; with more chunks than this, equal neighbours are merged
CHUNKS, META, VERDICT = 210, 376, 680  # x of each column; META is relative to the chunks
MISSING, ORPHAN, UNSEEN = "dead edge base-ground dash", "retry edge base-ground", "ink3 edge none dots"
LEGEND_LABELS = {
    KEPT: "chunk (fill shows size)",
    GONE: "removed",
    MISSING: "missing",
    ORPHAN: "orphaned",
    UNSEEN: "not observed",
}
BAR_STYLES = {KEPT: "stored edge base-panel2", MISSING: "dead fill"}
STATUS_ICONS = {
    "whole": ("tick", "done fill"),
    "damaged": ("cross", "dead fill"),
    "orphaned": ("triangle", "retry fill"),
}


def draw(state: State) -> Scene:
    """Return the scene: a section per object store, with rows for its objects and orphaned chunks."""
    scene = blank_scene(state, "objects", TITLE, SOURCES, *describe(state))
    y = 122.0
    counts: Counter[str] = Counter()
    for section in sorted(state.sections(), key=lambda s: (not s.shown, s.bucket.name)):
        heading, height = _draw_heading(section, state.width, y)
        scene.marks.append(heading)
        y += height
        for row in section.shown:
            mark, height = _draw_row(section.bucket.name, row, state.width, y)
            scene.marks.append(mark)
            y += height
        for frame, count in (run for row in section.rows for run in _style_runs(row)):
            counts[frame] += count
        if section.shown and (omitted := len(section.rows) - len(section.shown)):
            text = f"and {pluralize(omitted, 'more row')}: {command('%js object ls', section.bucket.name)}"
            more = boxes.lay_out(
                boxes.text(f"store/{section.bucket.name}/more", text, "t12 ink3"), state.width, y + 2
            )
            scene.marks += more.marks
            y = more.bottom + 3
        y += 14
    scene.height = max(scene.height, y)
    scene.legend = [
        Legend(frame, "square", word, counts[frame]) for frame, word in LEGEND_LABELS.items() if counts[frame]
    ]
    return scene


def _caption(key: str, title: str, classes: str, remark: str) -> Element:
    """Return a title above a remark in smaller type."""
    return boxes.stack(boxes.text(key, title, classes), boxes.text(f"{key}/more", remark, "t12 ink3"), gap=-2)


def _draw_heading(section: Section, width: int, y: float) -> tuple[Group, float]:
    """Return a store's name, contents, usage gauge and column captions as a mark, and its height."""
    bucket, right = section.bucket, width - LEFT
    pen = Pen(f"store/{bucket.name}")
    name = _caption(f"{pen.key}/name", bucket.name, parts.NAME, format_contents(section))
    height = boxes.put(pen, name, LEFT, -1, right - (230 if bucket.max_bytes else 150))
    usage = format_usage(section) if bucket.record.is_report_current else "? B"
    pen.label("bytes", right, 13, f"{usage} used", "t12 ink2 num end")
    if bucket.max_bytes:
        length = WIDTH - LEFT - VERDICT
        used = length * min(1, bucket.bytes / bucket.max_bytes)
        orphaned = min(
            used, length * sum(r.bytes for r in section.rows if r.status == "orphaned") / bucket.max_bytes
        )
        pen.rect("room", right - length, 21, length, 6, "line fill", 2)
        pen.rect("used", right - length, 21, used - orphaned, 6, "ink fill", 2)
        pen.rect("orphaned", right - length + used - orphaned, 21, orphaned, 6, "retry fill", 2)
    if section.shown:
        x = CHUNKS if width == WIDTH else LEFT
        pen.label("chunks", x, height + 19, "chunks, by stream sequence number", "t12 ink3")
        pen.label("meta", x + META + SLOT_WIDTH / 2, height + 19, "meta record", "t12 ink3 middle")
        height += 27
    title = f"{short_name(bucket.name)}: {format_contents(section)}, {format_usage(section)}."
    return pen.group(title, y=y), height


def _draw_row(store: str, row: Row, width: int, top: float) -> tuple[Group, float]:
    """Return one row's mark, with its name, chunks, meta record, status and actions, and its height."""
    pen = Pen(row.key)
    x, status_x, name_width = (CHUNKS, VERDICT, 176) if width == WIDTH else (LEFT, 270, 236)
    past = row.status in ("replaced", "deleted")
    pen.path("rule", f"M{x if row.status == 'replaced' else LEFT} 0.5H{width - LEFT}", "edge hair")
    name = "previous version" if row.status == "replaced" else row.name if row.meta else "no object"
    style = "t13 ink3" if past or not row.meta else "t13 mono w6"
    style += " strike" if row.status == "deleted" else ""
    verdict = _caption(
        f"{row.key}/verdict", format_status(row), "t13 ink2" if past else "t13 w6", format_detail(row)
    )
    below = max(
        boxes.put(pen, _caption(f"{row.key}/name", name, style, format_row_size(row)), LEFT, 8, name_width),
        boxes.put(pen, verdict, status_x + 20, 8, width - LEFT - status_x - 12),
    )
    y = 25 if width == WIDTH else below + 19
    end = _draw_chunks(pen, row, x, y)
    if row.meta:
        if end > x and row.status != "deleted":
            pen.path(
                "names",
                f"M{x + META} {y}H{end + 2}",
                "edge line dash" if past else "edge ink3",
                arrow=not past,
            )
        draw_slot(
            pen,
            "meta",
            x + META,
            y,
            row.meta.seq,
            GONE if row.status == "replaced" else "ink edge base-ground",
        )
    else:
        pen.label(
            "none",
            x + META + SLOT_WIDTH / 2,
            y + 4,
            "none" if row.status == "orphaned" else "?",
            "t12 ink3 middle",
        )
    if row.status in STATUS_ICONS:
        glyph, classes = STATUS_ICONS[row.status]
        pen.add(*legend_glyph(glyph, f"{row.key}/sign", status_x + 6, 18, classes))
    actions = []
    if row.status == "orphaned" and row.nuid.isalnum():  # a wildcard would purge other objects' chunks
        flags = command("--subject", f"$O.{store}.C.{row.nuid}", flags="-f")
        actions.append(
            Action(command("nats stream purge", f"OBJ_{store}", flags=flags), "Purge orphaned chunks")
        )
    title = f"{short_name(name)}: {format_status(row)}, {format_detail(row)}."
    return pen.group(title, y=top, actions=actions, classes="menu" if actions else ""), max(below + 8, y + 25)


def _chunk_style(row: Row, chunk: Chunk) -> str:
    """Return the style of a chunk's box: KEPT, ORPHAN, GONE, or MISSING if its object is damaged."""
    if chunk.gone:
        return MISSING if row.status == "damaged" else GONE
    return ORPHAN if row.status == "orphaned" else KEPT


def _style_runs(row: Row) -> list[tuple[str, int]]:
    """Return a row's chunks as (style, count) runs, ending with those known only from the meta record."""
    runs = [(frame, len(list(same))) for frame, same in groupby(_chunk_style(row, c) for c in row.chunks)]
    expected = (row.meta.chunks or 0) if row.meta else 0
    if expected > len(row.chunks):
        frame = (
            GONE if row.status == "replaced" else MISSING if row.kept + row.missing == expected else UNSEEN
        )
        runs.append((frame, expected - len(row.chunks)))
    return runs


def _draw_chunks(pen: Pen, row: Row, x: float, y: float) -> float:
    """Draw a row's chunks as boxes filled by size, or as a bar if there are many; return their right x."""
    runs = _style_runs(row)
    total = sum(count for _, count in runs)
    if total <= MAX_SLOTS:
        largest = max([1, *(chunk.size for chunk in row.chunks)])
        for i, chunk in enumerate(row.chunks):
            level = 0 if chunk.gone else chunk.size / largest
            draw_slot(pen, f"chunk/{i}", x + i * STEP, y, chunk.seq, _chunk_style(row, chunk), level)
        for i in range(len(row.chunks), total):
            draw_slot(pen, f"chunk/{i}", x + i * STEP, y, 0, runs[-1][0])
        return x + total * STEP
    cells, done = [""] * min(total, MAX_CELLS), 0
    for frame, count in runs:
        for i in range(done * len(cells) // total, (done + count - 1) * len(cells) // total + 1):
            if cells[i] != MISSING:  # even one missing chunk among thousands must be visible
                cells[i] = frame
        done += count
    step = MAX_SLOTS * STEP / len(cells)
    for (frame, _), same in groupby(range(len(cells)), lambda i: (cells[i], total <= MAX_CELLS and i)):
        i, *rest = same
        pen.rect(
            f"bar/{i}",
            x + i * step,
            y - 14,
            (1 + len(rest)) * step - 3,
            17,
            BAR_STYLES.get(frame, frame),
            2.5,
        )
    if len(row.chunks) == total:
        pen.label("first", x, y + 17, str(row.chunks[0].seq), "t12 ink3 num")
        pen.label("last", x + MAX_SLOTS * STEP - 3, y + 17, str(row.chunks[-1].seq), "t12 ink3 num end")
    return x + MAX_SLOTS * STEP
