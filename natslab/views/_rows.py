"""Drawing helpers for row-based views: a message's box, a caption and a note on omissions."""

from __future__ import annotations

from natslab.drawing import boxes
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Scene

LEFT = 24  # left margin in pixels
SLOT_WIDTH = 30  # width of a message's box
KEPT, GONE = "stored edge base-ground", "ghost"


def draw_slot(pen: Pen, name: str, x: float, y: float, seq: int, frame: str = KEPT, level: float = 0) -> None:
    """Draw a message's box with `pen`, starting at `x` and centred on `y`.

    It shows `seq` ("?" for 0, only the last two digits from 1000 on) and is filled to `level`, 0 to 1.
    `frame` gives its style classes.
    """
    pen.rect(name, x, y - 13, SLOT_WIDTH, 26, frame, 6, width=1 if frame == GONE else 1.6)
    if level:
        height = max(3, 21 * level)
        pen.rect(f"{name}/level", x + 2.5, y + 10.5 - height, SLOT_WIDTH - 5, height, "line fill later", 3.5)
    number = str(seq or "?") if seq < 1000 else f"…{seq % 100:02}"
    ink = " ink3" if frame == GONE else ""
    pen.label(f"{name}/seq", x + SLOT_WIDTH / 2, y + 4, number, f"t12 num middle{ink}")


def draw_omission(scene: Scene, what: str) -> None:
    """Extend a finished scene by a line that says `what` its simple level leaves out."""
    sheet = boxes.lay_out(
        boxes.text("omission", f"“More detail” shows {what}.", "t12 ink3"), scene.width, scene.height - 4
    )
    scene.marks += sheet.marks
    scene.height = sheet.bottom + 5


def draw_caption(
    pen: Pen, name: str, x: float, y: float, lines: tuple[str, str], max_width: float, classes: str = "t13 w6"
) -> None:
    """Draw a title and an optional smaller second line with `pen`, centred on `y` and cut to fit."""
    pen.label(name, x, y - 3 if lines[1] else y + 4.5, lines[0], classes, max_width=max_width)
    if lines[1]:
        pen.label(f"{name}/more", x, y + 13, lines[1], "t12 ink3", max_width=max_width)
