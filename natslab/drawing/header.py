"""The marks above a view's own: the header with title and servers, the headline, and the note below it."""

from __future__ import annotations

from natslab._util.text import pluralize
from natslab.drawing.pen import Pen, circle, label, path
from natslab.drawing.scene import MARGIN, TOP, WIDTH, Group, Mark, Scene
from natslab.drawing.shapes import translate_path
from natslab.drawing.text import shorten, text_width, wrap_runs

BUTTONS_WIDTH = 142  # reserved for the renderer's buttons in a narrow header
WIDE_BUTTONS_WIDTH = 260  # and in a wide one
MAX_LINES = 8  # of a headline or a note
MIN_LARGE_WIDTH = 520  # of a scene whose headline has the large type
BADGE_WIDTH = 92  # of the badge for an external system


def header(scene: Scene) -> list[Mark]:
    """Return the marks for a scene's title, servers and data sources; the renderer adds its buttons.

    At most nine servers get an icon. An external system gets a badge, and text that does not fit is shortened
    or becomes a tooltip.
    """
    marks: list[Mark] = [label("head/name", 24, 28, scene.title, "t14 w6")]
    x = 24 + text_width(scene.title, "t14 w6") + 14
    dots = scene.servers[:9]
    if scene.is_attached:
        marks.append(_external_badge(x - 2))  # first, where neither a long name nor a button can cover it
        x += BADGE_WIDTH + 12
        if x + 13 * len(dots) + text_width(scene.lab, "t12") > scene.width - BUTTONS_WIDTH:
            dots = []
    for name, state in dots:
        title = f"Server {name} is {state}."
        marks.append(
            Group(key=f"head/{name}", marks=[_server_icon(f"head/sign/{name}", state, x)], title=title)
        )
        x += 13
    n = len(scene.servers)
    text = f"{scene.lab} · {pluralize(n, 'server')}" if n else f"{scene.lab} · no servers"
    max_width = scene.width - BUTTONS_WIDTH - x
    if scene.is_attached and (not n or text_width(text, "t12") > min(max_width, 220)):
        text = shorten(scene.lab, 220, "t12")
    if scene.width != WIDTH:
        text = shorten(text, max_width, "t12")
    marks.append(label("head/lab", x, 28, text, "t12 ink2"))
    x += text_width(text, "t12") + 18
    crowded = scene.is_attached and x + 21 + text_width(scene.sources, "t12") > WIDTH - WIDE_BUTTONS_WIDTH
    if scene.sources and (scene.width != WIDTH or crowded):
        # Show only the eye icon, with the text as its tooltip.
        if x + 14 <= scene.width - BUTTONS_WIDTH:
            title = f"{scene.sources[:1].upper()}{scene.sources[1:]}."
            marks.append(Group(key="head/sources", marks=_eye_icon(x), title=title))
    elif scene.sources:
        marks += [*_eye_icon(x), label("head/sources", x + 21, 28, scene.sources, "t12 ink3")]
    return marks


def _external_badge(x: float) -> Mark:
    """Return the "external" badge with a padlock, whose left edge is at `x`.

    It is one Group with a tooltip.
    """
    pen = Pen("head/not ours")
    pen.rect("pill", x, 13, BADGE_WIDTH, 21, "edge ink none", 10.5, width=1.25)
    pen.path(
        "shackle", translate_path("M-2.2 0V-2A2.2 2.2 0 0 1 2.2 -2V0", x + 14, 22.5), "edge ink none", 1.25
    )
    pen.rect("lock", x + 10, 22, 8, 6.5, "fill ink", 1.2)
    pen.label("words", x + 54, 27.5, "external", "t12 w6 middle")
    return pen.group(
        "This is an external NATS system. Clicking in a view never changes it, and commands that would "
        "change it require -f."
    )


def _server_icon(key: str, state: str, x: float) -> Mark:
    """Return a server's status icon: a dot if running, a pause sign, a ring if starting, else a cross."""
    if state in ("up", "lame duck"):
        return circle(key, x, 23.5, 4, "fill ink2")
    if state == "frozen":
        return path(key, f"M{x - 2.5:g} 19.5V27.5M{x + 2.5:g} 19.5V27.5", "edge ink2", 2.5)
    if state == "starting":
        return circle(key, x, 23.5, 3.5, "edge ink2 none", 1.5)
    return path(key, f"M{x - 3.5:g} 20L{x + 3.5:g} 27M{x - 3.5:g} 27L{x + 3.5:g} 20", "edge ink2", 2)


def _eye_icon(x: float) -> list[Mark]:
    """Return the marks of the eye icon that precedes the data sources, with its left edge at `x`."""
    d = f"M{x:g} 23.8C{x + 3.5:g} 18.2 {x + 10.5:g} 18.2 {x + 14:g} 23.8"
    d += f"C{x + 10.5:g} 29.4 {x + 3.5:g} 29.4 {x:g} 23.8Z"
    return [path("head/eye", d, "edge ink3 none"), circle("head/pupil", x + 7, 23.8, 1.9, "fill ink3")]


def lay_out_headline(scene: Scene, *, is_static: bool = False) -> tuple[list[Mark], float]:
    """Return a scene's headline and note as a group of lines each, and the y at which their area begins.

    The area ends above the view's marks. A live picture keeps room for the usual number of lines, so that it
    does not jump when the text changes.
    """
    size = 18 if scene.width >= MIN_LARGE_WIDTH else 16
    texts = [
        ("sentence", scene.sentence, f"t{size} w5", f"t{size - 2} w6", size + 5),
        ("note", scene.note, "t13 ink2", "t12 ink2", 18),
    ]
    lines: dict[str, list[Mark]] = {}
    y = 0.0
    for key, runs, font, mono, pitch in texts:
        styled = [
            (text, f"{mono if 'mono' in classes else font} {classes}".strip()) for text, classes in runs
        ]
        for i, line in enumerate(filter(None, wrap_runs(styled, scene.width - 2 * MARGIN, MAX_LINES))):
            y += pitch + 3 * (key == "note" and not i)
            lines.setdefault(key, []).append(label(f"{key}/{i}", MARGIN, y - 5, line))
    usual = 0 if is_static else (1 if scene.width == WIDTH else 2) * (size + 5) + 21
    top = TOP - 14 - max(y, usual)
    return [Group(key=key, marks=labels, y=top) for key, labels in lines.items()], top - (
        2 if is_static else 10
    )
