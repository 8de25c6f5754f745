"""The drawing kit with which views build scenes. It is independent of NATS.

scene    the vocabulary: Scene, its marks, flights, legend, and the classes that style them
pen      short constructors for marks: label, rect, circle, path
glyphs   symbols that several views and the legend share
shapes   SVG paths: rounded polylines, crosses, translation
text     measuring, sanitising and wrapping text
boxes    layout by content: wrapped text, stacks, rows and panels that measure themselves
layout   positions: columns, rows, collision checks
header, legend    the marks that surround a view's own in every picture
svg, attributes   rendering a scene as a static image that needs no style sheet

The names imported here are for programs that draw their own scenes.
"""

from natslab.drawing.attributes import STATIC
from natslab.drawing.pen import label
from natslab.drawing.scene import (
    NARROW,
    WIDTH,
    Action,
    Circle,
    Flight,
    Group,
    Legend,
    Mark,
    Path,
    Rect,
    Scene,
    Text,
    walk,
)
from natslab.drawing.shapes import points_path
from natslab.drawing.svg import to_svg
from natslab.drawing.text import shorten, text_width

__all__ = [
    "NARROW", "STATIC", "WIDTH", "Action", "Circle", "Flight", "Group", "Legend", "Mark", "Path", "Rect",
    "Scene", "Text", "label", "points_path", "shorten", "text_width", "to_svg", "walk",
]  # fmt: skip
