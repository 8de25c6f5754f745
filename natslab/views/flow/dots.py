"""Draw a message at rest: a numbered dot."""

from __future__ import annotations

import functools

from natslab._util.text import format_int
from natslab.drawing.boxes import Sheet
from natslab.drawing.layout import Point
from natslab.drawing.scene import Group, Mark
from natslab.views import _parts as parts
from natslab.views.flow.state import Options

RADIUS = 13.0  # of a travelling dot
#: Seconds of travel between a client and a subject, and over the shorter way to or from a stream.
CORE_LEG_TIME, STREAM_LEG_TIME = 0.85, 0.45


def format_sign(number: int) -> str:
    """Return the text in a dot: the number's last three digits, or "" for 0."""
    return str(number)[-3:] if number else ""


def format_more(count: int) -> str:
    """Return a count of dots that are left out, in at most five characters."""
    return f"+{count}" if count < 1_000 else f"+{count // 1_000}k" if count < 100_000 else "more"


def name_message(options: Options, number: int) -> str:
    """Return "message 12", or "a message" for 0."""
    article = "an" if options.noun[:1] in "aeiou" else "a"
    return f"{options.noun} {format_int(number)}" if number else f"{article} {options.noun}"


def draw_dot(
    key: str,
    at: Point,
    sign: str,
    colour: str,
    title: str,
    message: str,
    after: str = "",
    colour_after: str = "",
) -> Group:
    """Return a dot with the text `sign`, centred on `at`, that asks Why? about `message` on a click.

    It appears when the trip `after` has arrived, and changes its colour when `colour_after` has.
    """
    title, classes = title[:1].upper() + title[1:], "button" if message else ""
    face, x, y = _draw_face(f"{key}/face", sign, colour, colour_after), round(at[0], 2), round(at[1], 2)
    return Group(key=key, marks=[face], title=title, x=x, y=y, classes=classes, message=message, after=after)


@functools.lru_cache(maxsize=512)  # most dots are the same in the next frame
def _draw_face(key: str, sign: str, colour: str, after: str) -> Mark:
    block, sheet = parts.dot(key, sign, colour, after=after)(0), Sheet()
    block.paint(sheet, -block.width / 2, -block.height / 2, block.height)
    return sheet.marks[0]
