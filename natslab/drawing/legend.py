"""The legend below a scene: of each kind of mark its sign, a word, and how many there are."""

from __future__ import annotations

from collections.abc import Sequence

from natslab._util.text import amount
from natslab.drawing.glyphs import legend_sign
from natslab.drawing.pen import label, path
from natslab.drawing.scene import Group, Mark, Scene
from natslab.drawing.text import runs_width

FOOT, LINE = 44, 24  # height of the legend, and of each further line of it


def legend_marks(scene: Scene) -> list[Mark]:
    """The legend of a scene as marks in a strip whose top is y = 0, on as many lines as it takes."""
    if not scene.legend:
        return []
    marks: list[Mark] = [path("legend/line", f"M24 0.5H{scene.width - 24}", "edge hair")]
    x, y = 24.0, 0
    for item in scene.legend:
        key = f"legend/{item.word}"
        words = [(item.word, "t12")]
        if item.count is not None:
            words.append((f" {amount(item.count)}", "t12 ink3 num"))
        wide = runs_width(words)
        if x > 24 and x + 20 + wide > scene.width - 24:
            x, y = 24.0, y + LINE
        sign = legend_sign(item.glyph, key, x + 7, 22, item.classes)
        marks.append(
            Group(key=key, marks=[*sign, label(f"{key}/t", x + 20, 26.5, words)], y=y, title=item.title)
        )
        x += 20 + wide + 24
    return marks


def foot(legend: Sequence[Mark]) -> float:
    """The height of a legend."""
    return FOOT + max((m.y for m in legend if isinstance(m, Group)), default=0)
