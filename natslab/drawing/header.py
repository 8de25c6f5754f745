"""The marks above a view's own: the header with title and servers, the headline, and the note below it."""

from __future__ import annotations

from natslab._util.text import pluralize
from natslab.drawing.pen import Pen, circle, label, path
from natslab.drawing.scene import HEAD, RISE, WIDTH, Group, Mark, Scene
from natslab.drawing.shapes import translate_path
from natslab.drawing.text import shorten, text_width, wrap_runs

BUTTONS_WIDTH = 142  # reserved for the renderer's buttons in a narrow header
WIDE_BUTTONS_WIDTH = 260  # and in a wide one
BADGE_WIDTH = 86  # of the badge for an external system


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
    pen.label("words", x + 50, 27.5, "external", "t11 w6 middle")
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


def headline(scene: Scene) -> list[Mark]:
    """Return the marks for a scene's headline (`sentence`) and note; wrapped if the scene is narrow."""
    if scene.width != WIDTH:
        return _wrapped_headline(scene)
    marks: list[Mark] = []
    base = 76 if scene.note else 84  # a single line is centred in the space for two
    if scene.sentence:
        runs = [(t, ("t15 w6 " if "mono" in c else "t16 w5 ") + c) for t, c in scene.sentence]
        marks.append(label("sentence", 24, base, [(t, c.strip()) for t, c in runs]))
    if scene.note:
        runs = [(t, ("t12 ink2 " if "mono" in c else "t13 ink2 ") + c) for t, c in scene.note]
        marks.append(label("note", 24, 99, [(t, c.strip()) for t, c in runs]))
    return marks


def _wrapped_headline(scene: Scene) -> list[Mark]:
    """Return a narrow scene's headline and note as one group each, wrapped to at most two lines.

    An empty one gets no group.
    """
    max_width = scene.width - 48
    sentence = wrap_runs(
        [(t, f"{'t14 w6' if 'mono' in c else 't15 w5'} {c}".strip()) for t, c in scene.sentence], max_width, 2
    )
    note = wrap_runs([(t, f"t12 ink2 {c}".strip()) for t, c in scene.note], max_width, 2)
    lines = [("sentence", line, 20) for line in sentence if line]
    lines += [("note", line, 17 if i else 21) for i, line in enumerate(note) if line]
    y = HEAD - RISE + 28.0
    marks: dict[str, list[Mark]] = {}
    for i, (key, runs, pitch) in enumerate(lines):
        y += pitch if i else 0
        labels = marks.setdefault(key, [])
        labels.append(label(f"{key}/{len(labels)}", 24, y, runs))
    offset = max(0.0, (HEAD - RISE + 86 - y) / 2)  # centre the lines if there are fewer than four
    return [Group(key=key, marks=labels, y=min(offset, 14)) for key, labels in marks.items()]
