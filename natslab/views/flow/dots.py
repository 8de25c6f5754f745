"""Draw a message at rest: a numbered dot."""

from __future__ import annotations

from natslab._util.text import format_int
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Group
from natslab.views._dots import draw_face
from natslab.views.flow.state import Options

RADIUS = 13.0
PITCH = 30.0
#: Seconds of travel between a client and a subject, and over the shorter way to or from a stream.
CORE_LEG_TIME, STREAM_LEG_TIME = 0.85, 0.45


def format_sign(number: int) -> str:
    """Return the text in a dot: the number's last three digits, or "" for 0."""
    return str(number)[-3:] if number else ""


def format_more(count: int) -> str:
    """Return a count of dots that are left out, in at most five characters."""
    return f"+{count}" if count < 1_000 else f"+{count // 1_000}k" if count < 100_000 else "…"


def name_message(options: Options, number: int) -> str:
    """Return "message 12", or "a message" for 0."""
    article = "an" if options.noun[:1] in "aeiou" else "a"
    return f"{options.noun} {format_int(number)}" if number else f"{article} {options.noun}"


def draw_dot(
    key: str,
    at: Point,
    number: int,
    colour: str,
    title: str,
    message: str,
    after: str = "",
    colour_after: str = "",
    sign: str = "",
) -> Group:
    """Return a dot that asks Why? about `message` on a click. A `sign` replaces its number.

    It appears when the trip `after` has arrived, and changes its colour when `colour_after` has.
    """
    face, pen, sign = Pen(f"{key}/face"), Pen(key), sign or format_sign(number)
    draw_face(face, 0, 0, RADIUS, sign, colour)
    pen.add(face.group(after=colour_after))
    title, classes = title[:1].upper() + title[1:], "button" if message else ""
    return pen.group(title, x=at[0], y=at[1], classes=classes, message=message, after=after)
