"""The legend below a scene: a glyph, a label and a count for each kind of mark."""

from __future__ import annotations

from collections.abc import Sequence

from natslab._util.text import format_int
from natslab.drawing.glyphs import legend_glyph
from natslab.drawing.pen import label, path
from natslab.drawing.scene import Group, Mark, Scene
from natslab.drawing.text import runs_width

LEGEND_HEIGHT, LINE_HEIGHT = 44, 24  # pixels for a one-line legend, and for each further line


def legend_marks(scene: Scene) -> list[Mark]:
    """Return a scene's legend as marks starting at y = 0, wrapped as needed; [] if it has no legend."""
    if not scene.legend:
        return []
    marks: list[Mark] = [path("legend/line", f"M24 0.5H{scene.width - 24}", "edge hair")]
    x, y = 24.0, 0
    for item in scene.legend:
        key = f"legend/{item.word}"
        runs = [(item.word, "t12")]
        if item.count is not None:
            runs.append((f" {format_int(item.count)}", "t12 ink3 num"))
        width = runs_width(runs)
        if x > 24 and x + 20 + width > scene.width - 24:
            x, y = 24.0, y + LINE_HEIGHT
        glyph = legend_glyph(item.glyph, key, x + 7, 22, item.classes)
        marks.append(
            Group(key=key, marks=[*glyph, label(f"{key}/t", x + 20, 26.5, runs)], y=y, title=item.title)
        )
        x += 20 + width + 24
    return marks


def legend_height(legend: Sequence[Mark]) -> float:
    """Return the height in pixels of the marks from `legend_marks`.

    An empty legend still gives LEGEND_HEIGHT.
    """
    return LEGEND_HEIGHT + max((m.y for m in legend if isinstance(m, Group)), default=0)
