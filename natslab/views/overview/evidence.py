"""Draw the evidence beside a finding: bars to scale, events on a time axis, or a diff of two names."""

from __future__ import annotations

import difflib

from natslab._util.text import format_elapsed
from natslab.drawing.glyphs import message
from natslab.drawing.pen import Pen
from natslab.drawing.scene import STATES
from natslab.drawing.text import fit, text_width
from natslab.tape.overview import Bar, Evidence

_STYLES = {state: f"fill {state}" for state in STATES} | {
    "stored": "edge ink3 base-panel2",
    "used": "fill ink",
    "free": "fill line",
    "missing": "edge ink3 none dash",
}
_MIN_WIDTH, _GAP = 3, 2  # px: minimum width of a nonzero bar segment, and the gap between two


def draw_evidence(pen: Pen, evidence: Evidence, x: float, y: float, width: float) -> None:
    """Draw a finding's key figure and its chart into a box 68 px high with its top left at (x, y)."""
    figure = fit(evidence.figure, width * 0.7, "t12 w6")
    caption = fit(f" {evidence.words}", width - text_width(figure, "t12 w6"), "t12")
    pen.label("figure", x, y + 12, [(figure, "t12 w6"), (caption, "t12 ink2")])
    if evidence.bars:
        _draw_bars(pen, evidence.bars[:2], x, y + 22, width)
    elif evidence.span:
        _draw_timeline(pen, evidence, x, y + 32, width)
    elif evidence.names:
        _draw_name_diff(pen, evidence.names, x, y + 35, width)
    if evidence.more:
        offset = 66 if len(evidence.bars) > 1 else 56
        pen.label("more", x + width, y + offset, evidence.more, "t12 ink2 end", max_width=width)


def _draw_bars(pen: Pen, bars: list[Bar], x: float, y: float, width: float) -> None:
    """Draw labelled stacked bars on a shared scale, one below the other from (x, y)."""
    indent = min(96, max(text_width(bar.label, "t11") + 8 if bar.label else 0 for bar in bars))
    largest = max(sum(amount for amount, _ in bar.parts) for bar in bars) or 1
    for i, bar in enumerate(bars):
        top, left = y + 16 * i, x + indent
        if bar.label:
            pen.label(f"bar{i}", x, top + 9.5, bar.label, "t11 ink2", max_width=indent - 6)
        parts = [(amount, kind) for amount, kind in bar.parts if amount > 0]
        available = width - indent + _GAP - len(parts) * (_MIN_WIDTH + _GAP)
        for amount, kind in parts:
            part_width = _MIN_WIDTH + available * amount / largest
            pen.rect(
                f"bar{i}/{kind}",
                left,
                top,
                part_width,
                14 if len(bars) == 1 else 11,
                _STYLES.get(kind, "fill ink3"),
                2,
            )
            left += part_width + _GAP


def _draw_timeline(pen: Pen, evidence: Evidence, x: float, y: float, width: float) -> None:
    """Draw the evidence's events on a time axis that ends now: crosses, or ticks if there are many."""
    pen.path("axis", f"M{x:g} {y:g}H{x + width:g}", "edge line")
    places = {round((width - 12) * (1 - min(1, max(0, ago) / evidence.span)) / 3) for ago in evidence.moments}
    for place in sorted(places):
        if len(evidence.moments) > 8:
            pen.rect(f"at{place}", x + 5 + 3 * place, y - 6, 2, 12, "fill dead")
        else:
            pen.add(*message(f"{pen.key}/at{place}", "terminated", x + 6 + 3 * place, y, 6.5))
    pen.label("from", x, y + 24, f"{format_elapsed(evidence.span, hours=True)} ago", "t11 ink3")
    pen.label("to", x + width, y + 24, "now", "t11 ink3 end")


def _draw_name_diff(pen: Pen, names: list[str], x: float, y: float, width: float) -> None:
    """Draw the published and the awaited name on two lines, underlining the characters that differ."""
    shortened = [fit(name, width - 84, "t12 mono w6") for name in names[:2]]
    for i, (caption, name) in enumerate(zip(("published", "expected"), shortened, strict=False)):
        edits = difflib.SequenceMatcher(None, name, shortened[i - 1]).get_opcodes()
        runs = [
            (name[a:b], "t12 mono ink2" if op == "equal" else "t12 mono w6 under") for op, a, b, *_ in edits
        ]
        pen.label(f"{caption}/word", x, y + 19 * i, caption, "t11 ink3")
        pen.label(caption, x + 70, y + 19 * i, [run for run in runs if run[0]])
