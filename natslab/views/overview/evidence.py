"""Draw the evidence beside a finding: bars to scale, events on a time axis, or a diff of two names."""

from __future__ import annotations

import difflib
from collections.abc import Iterator

from natslab._util.text import format_elapsed
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Frame
from natslab.drawing.glyphs import message
from natslab.drawing.pen import Pen, rect
from natslab.drawing.scene import STATES, Mark
from natslab.drawing.text import MAX_NAME_CHARS, text_width
from natslab.tape.overview import Bar, Evidence

_STYLES = {state: f"fill {state}" for state in STATES} | {
    "stored": "edge ink3 base-panel2",
    "used": "fill ink",
    "free": "fill line",
    "missing": "edge ink3 none dash",
}
_MIN_WIDTH, _GAP = 3, 2  # px: minimum width of a nonzero bar segment, and the gap between two
_MAX_INDENT = 110  # px for a label beside its bar; a longer one is above it


def draw_evidence(key: str, evidence: Evidence) -> Element:
    """Return a finding's key figure and its chart."""
    chart = None
    if evidence.bars:
        chart = _draw_bars(key, evidence.bars[:2])
    elif evidence.span:
        chart = boxes.figure(34, lambda at: _draw_timeline(key, evidence, at))
    elif evidence.names:
        chart = _draw_name_diff(key, evidence.names)
    figure = boxes.text(f"{key}/figure", [(evidence.figure, "t12 w6"), (f" {evidence.words}", "t12 ink2")])
    return boxes.stack(figure, chart, boxes.text(f"{key}/more", evidence.more, "t12 ink2", "end"))


def _draw_bars(key: str, bars: list[Bar]) -> Element:
    """Return labelled stacked bars on a shared scale, one below the other."""
    indent = max(text_width(bar.label, "t12") + 8 if bar.label else 0 for bar in bars)
    largest = max(sum(amount for amount, _ in bar.parts) for bar in bars) or 1

    def draw_bar(name: str, bar: Bar) -> Element:
        def draw(at: Frame) -> Iterator[Mark]:
            parts, left = [(amount, kind) for amount, kind in bar.parts if amount > 0], at.left
            available = at.right - at.left + _GAP - len(parts) * (_MIN_WIDTH + _GAP)
            for amount, kind in parts:
                width = _MIN_WIDTH + available * amount / largest
                yield rect(f"{name}/{kind}", left, at.top, width, 12, _STYLES.get(kind, "fill ink3"), 2)
                left += width + _GAP

        text, chart = boxes.text(name, bar.label, "t12 ink2"), boxes.figure(12, draw)
        if indent > _MAX_INDENT:
            return boxes.stack(text, chart, gap=1)
        return boxes.row((text, indent), (chart, None), gap=0)

    return boxes.stack(*(draw_bar(f"{key}/bar{i}", bar) for i, bar in enumerate(bars)), gap=1)


def _draw_timeline(key: str, evidence: Evidence, at: Frame) -> list[Mark]:
    """Return the evidence's events on a time axis that ends now: crosses, or ticks if there are many."""
    pen, x, y, width = Pen(key), at.left, at.top + 7, at.right - at.left
    pen.path("axis", f"M{x:g} {y:g}H{x + width:g}", "edge line")
    places = {round((width - 12) * (1 - min(1, max(0, ago) / evidence.span)) / 3) for ago in evidence.moments}
    for place in sorted(places):
        if len(evidence.moments) > 8:
            pen.rect(f"at{place}", x + 5 + 3 * place, y - 6, 2, 12, "fill dead")
        else:
            pen.add(*message(f"{pen.key}/at{place}", "terminated", x + 6 + 3 * place, y, 6.5))
    pen.label("from", x, y + 24, f"{format_elapsed(evidence.span, hours=True)} ago", "t12 ink3")
    pen.label("to", x + width, y + 24, "now", "t12 ink3 end")
    return pen.marks


def _draw_name_diff(key: str, names: list[str]) -> Element:
    """Return the published and the awaited name, with the characters that differ underlined."""
    pair, rows = [name[: MAX_NAME_CHARS * 2] for name in names[:2]], []  # comparing takes quadratic time
    for i, (caption, name) in enumerate(zip(("published", "expected"), pair, strict=False)):
        edits = difflib.SequenceMatcher(None, name, pair[i - 1]).get_opcodes()
        runs = [
            (name[a:b], "t12 mono ink2" if op == "equal" else "t12 mono w6 under") for op, a, b, *_ in edits
        ]
        word = boxes.text(f"{key}/{caption}/word", caption, "t12 ink3")
        rows.append(boxes.row((word, 64), (boxes.text(f"{key}/{caption}", runs), None), align="start"))
    return boxes.stack(*rows, gap=2)
