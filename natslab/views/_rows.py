"""What pictures made of rows share: a message's frame, and two lines of words."""

from __future__ import annotations

from natslab.drawing.pen import Pen

LEFT = 24  # the margin
SLOT = 30  # width of a message's frame
KEPT, GONE = "stored edge base-ground", "ghost"


def slot(pen: Pen, name: str, x: float, y: float, seq: int, frame: str = KEPT, level: float = 0) -> None:
    """A frame from `x` on, around `y`, with a sequence number (0: not known); filled to `level`, 0 to 1."""
    pen.rect(name, x, y - 13, SLOT, 26, frame, 6, width=1 if frame == GONE else 1.6)
    if level:
        high = max(3, 21 * level)
        pen.rect(f"{name}/level", x + 2.5, y + 10.5 - high, SLOT - 5, high, "line fill later", 3.5)
    number = str(seq or "?") if seq < 1000 else f"…{seq % 100:02}"
    ink = " ink3" if frame == GONE else ""
    pen.label(f"{name}/seq", x + SLOT / 2, y + 4, number, f"{'t12' if seq < 100 else 't11'} num middle{ink}")


def caption(
    pen: Pen, name: str, x: float, y: float, words: tuple[str, str], room: float, first: str = "t13 w6"
) -> None:
    """Two lines around `y`: what it is, and smaller what there is to add."""
    pen.label(name, x, y - 3 if words[1] else y + 4.5, words[0], first, room=room)
    if words[1]:
        pen.label(f"{name}/more", x, y + 13, words[1], "t12 ink3", room=room)
