"""The icons of the events view, one for each kind of event."""

from __future__ import annotations

from typing import Any

from natslab.drawing.pen import Pen
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import translate_path
from natslab.views.events.state import Entry


def draw_icon(key: str, entry: Entry, x: float, y: float) -> list[Mark]:
    """Return the marks of an entry's icon, 14 px wide and centred on (x, y)."""
    pen, verb = Pen(key), entry.verb

    def add_path(d: str, classes: str, width: float = 1, part: str = "sign", **kwargs: Any) -> None:
        pen.path(part, translate_path(d, x, y), classes, width, **kwargs)

    match entry.kind:
        case "server" if verb == "down":
            add_path("M-4 -4L4 4M4 -4L-4 4", "edge ink round", 2.5)
        case "server" if verb == "frozen":
            add_path("M-3 -5V5M3 -5V5", "edge ink round", 2.5)
        case "server" if verb in ("lame duck", "removed"):
            pen.circle("sign", x, y, 5, "edge ink2 none", 1.5, dash="3 2")
        case "server" if verb == "goes on":
            add_path("M-3.5 -5L5 0L-3.5 5Z", "fill ink")
        case "server":
            pen.circle("sign", x, y, 5, "fill ink")
        case "wire" if verb in ("cut", "held"):
            add_path("M-7 0H-3M3 0H7", "edge ink2", 1.5)
            add_path("M0 -7V7", "edge ink", 2.5, "sign/wall", dash="4 2")
        case "wire" if verb == "delayed":
            add_path("M-7 0H7", "edge retry", 2.5)
        case "wire":
            ink = "edge ink" if verb == "healed" else "edge ink2"
            add_path("M-7 0H7", ink, 2, dash="3 3" if verb == "lost" else "")
        case "client" if verb == "dropped":
            add_path("M-4 -4L4 4M4 -4L-4 4", "edge dead round", 2)
        case "client":
            gone = verb in ("lost", "closed")
            pen.circle("sign", x, y, 3.2 if gone else 3.5, "edge ink2 none" if gone else "fill ink2", 1.5)
        case "leader":
            uncertain = verb in ("nobody", "quorum lost", "asked to step down", "stood down")
            pen.circle("sign", x, y, 6.5, "edge ink none", 1.25, dash="3 2" if uncertain else "")
            if verb == "quorum lost":
                add_path("M-2.5 -2.5L2.5 2.5M2.5 -2.5L-2.5 2.5", "edge ink round", 1.75, "sign/cross")
            elif verb != "nobody":
                pen.circle("sign/in", x, y, 3.5, "edge ink none", 1.25)
        case "message" if verb in ("nak", "expired"):
            add_path("M0 -6L6.5 5.5H-6.5Z", "fill retry" + (" inferred" if verb == "expired" else ""))
        case "message":
            pen.rect("sign", x - 6, y - 6, 12, 12, "fill dead", 2.5)
            if verb == "term":
                add_path("M-2.6 -2.6L2.6 2.6M2.6 -2.6L-2.6 2.6", "edge ground round", 1.5, "sign/cross")
            else:
                pen.label("sign/text", x, y + 4, "!", "t12 w6 on dead middle")
        case "stream" | "consumer" as kind:
            gone = verb in ("deleted", "message deleted", "purged")
            style = "ghost" if gone else "stored edge base-ground"
            pen.rect("sign", x - 6, y - 6, 12, 12, style, 3, width=1 if gone else 1.75)
            if kind == "consumer":
                pen.circle("sign/in", x, y, 2.5, "fill ink3" if gone else "fill ink2")
        case "fault":
            add_path("M-3 -4.5L2 0L-3 4.5", "edge ink round none", 2)
        case "health":
            add_path("M0 -6.5L7 5.5H-7Z", "edge ink base-ground round", 1.5)
            pen.label("sign/text", x, y + 4, "!", "t12 w6 middle")
        case _:
            text = {"check": "✓", "bet": "?"}.get(verb, "✕")
            pen.label("sign/text", x, y + 4.5, text, "t13 w6 middle")
    return pen.marks
