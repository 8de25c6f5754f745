"""Render a scene as a static, self-contained SVG image."""

from __future__ import annotations

import html
import re
import zlib
from functools import lru_cache
from typing import NamedTuple

from natslab.drawing.attributes import Inherited, resolve, stylesheet
from natslab.drawing.header import header, lay_out_headline
from natslab.drawing.legend import legend_height, legend_marks
from natslab.drawing.scene import (
    CLASSES,
    HEAD,
    STATES,
    Circle,
    Flight,
    Group,
    Mark,
    Rect,
    Scene,
    Text,
    walk,
)
from natslab.drawing.shapes import arrow_head, px

_ROOT_FONT = 'font-family="system-ui, sans-serif" font-size="13"'
_INVALID_XML = re.compile(r"[\x00-\x08\x0b-\x1f]")  # not allowed in XML, even when escaped
_TEXTURES = {
    "flight": '<path d="M0 3H6" class="edge ground" stroke-width="1.2"/>',
    "retry": '<path d="M-1 7L7 -1M-1 1L1 -1M5 7L7 5" class="edge ground" stroke-width="1.2"/>',
    "dead": '<path d="M0 0L6 6M6 0L0 6" class="edge ground" stroke-width="1"/>',
}


class _Context(NamedTuple):
    """The inputs of a mark's markup: the theme, the tape time, and its parent's colours."""

    theme: str
    now: float = 0.0
    inherited: Inherited = ()

    def enter(self, tag: str, classes: str) -> _Context:
        """Return the context of an element's children."""
        return _Context(self.theme, self.now, resolve(tag, classes, self.inherited, self.theme)[1])


def unknown_classes(scene: Scene) -> set[str]:
    """Return the classes that a scene uses but that are not in the vocabulary (`CLASSES`)."""
    used: set[str] = set()
    for mark in walk([*header(scene), *lay_out_headline(scene)[0], *scene.marks, *legend_marks(scene)]):
        used.update(mark.classes.split())
        if isinstance(mark, Text):
            for _, classes in mark.runs:
                used.update(classes.split())
    for flight in scene.flights:
        used.update(flight.classes.split())
    return used - CLASSES


def to_svg(scene: Scene, *, patterns: bool = False, theme: str = "") -> str:
    """Return a scene as self-contained SVG text; equal scenes give identical output.

    `patterns` adds a texture to each state's colour. `theme` "light" or "dark" fixes the colours; otherwise
    the reader's preference decides.
    """
    entries, context = legend_marks(scene), _Context(theme, scene.now)
    headline, top = lay_out_headline(scene, is_static=True)
    y = px(top - HEAD)
    height = px(scene.height + (legend_height(entries) if entries else 12) + HEAD - top)
    names = " ".join(c for c in ("natslab", theme, "patterns" if patterns else "") if c)
    sentence = "".join(t for t, _ in scene.sentence)
    note = "".join(t for t, _ in scene.note)
    body = [f'<g transform="translate(0 {y})">{_render_marks(header(scene), context)}</g>']
    body.append(_render_marks([*headline, *scene.marks], context))
    for i, flight in enumerate(scene.flights):
        if not flight.seconds and not any(_covers(later, flight) for later in scene.flights[i + 1 :]):
            body.append(_render_flight(flight, context))
    if entries:
        body.append(f'<g transform="translate(0 {px(scene.height)})">{_render_marks(entries, context)}</g>')
    drawn = "".join(body)
    # Texture ids must be unique: on a page with many pictures, a hidden one would hide shared textures.
    prefix = f"natslab-{zlib.crc32(drawn.encode()):08x}"
    style = "max-width:100%;height:auto;" + "".join(f"--texture-{s}:url(#{prefix}-{s});" for s in _TEXTURES)
    ground = {"y": y, "width": str(scene.width), "height": height}
    return (
        f'<svg class="{names}" data-view="{_esc(scene.view)}" xmlns="http://www.w3.org/2000/svg" '
        f'viewBox="0 {y} {scene.width} {height}" width="{scene.width}" height="{height}" role="img" '
        f'aria-label="{_esc(f"{scene.title}: {sentence} {note}".strip())}" {_ROOT_FONT} style="{style}">'
        f"<title>{_esc(scene.title)}: {_esc(sentence)}</title>"
        f"<style>{stylesheet()}</style>"
        f"{textures(prefix)}{_element('rect', 'fill ground', context, ground)}{drawn}</svg>"
    )


@lru_cache(maxsize=4096)  # classes, keys and coordinates repeat
def _esc(text: str) -> str:
    """Return text escaped for XML, with control characters and lone surrogates replaced."""
    return html.escape(_INVALID_XML.sub("�", text).encode("utf-8", "replace").decode("utf-8"), quote=True)


def textures(prefix: str) -> str:
    """Return an SVG <defs> element with a pattern "<prefix>-<state>" for each state that has a texture."""
    out = "".join(
        f'<pattern id="{prefix}-{s}" width="6" height="6" patternUnits="userSpaceOnUse">'
        f'<rect width="6" height="6" class="fill {s}"/>{d}</pattern>'
        for s, d in _TEXTURES.items()
    )
    return f"<defs>{out}</defs>"


def _element(tag: str, classes: str, context: _Context, attributes: dict[str, str], content: str = "") -> str:
    """Return an element with these attributes, except empty ones, and with those that its classes give it."""
    styled = resolve(tag, classes, context.inherited, context.theme)[0]
    merged = {"class": classes, **attributes, **styled}
    return f"<{tag}{''.join(f' {k}={_quote(v)}' for k, v in merged.items() if v)}>{content}</{tag}>"


@lru_cache(maxsize=4096)
def _quote(value: str) -> str:
    return f'"{_esc(value)}"'


def _render_marks(marks: list[Mark], context: _Context) -> str:
    return "".join(_render_mark(mark, context) for mark in marks)


def _render_mark(mark: Mark, context: _Context) -> str:
    """Return the SVG markup for a mark, including its tooltip and any children."""
    title = f"<title>{_esc(mark.title)}</title>" if mark.title else ""
    own = {"data-key": mark.key, "opacity": px(mark.opacity) if mark.opacity != 1.0 else ""}
    if isinstance(mark, Group):
        own["transform"] = f"translate({px(mark.x)} {px(mark.y)})" if mark.x or mark.y else ""
        inner = _render_marks(mark.marks, context.enter("g", mark.classes))
        return _element("g", mark.classes, context, own, title + inner)
    if isinstance(mark, Text):
        return _render_text(mark, context, own, title)
    own |= {"stroke-width": px(mark.width) if mark.width != 1 else "", "stroke-dasharray": mark.dash}
    if isinstance(mark, Rect):
        own |= {"x": px(mark.x), "y": px(mark.y), "width": px(mark.w), "height": px(mark.h)}
        return _element("rect", mark.classes, context, own | {"rx": px(mark.r) if mark.r else ""}, title)
    if isinstance(mark, Circle):
        own |= {"cx": px(mark.x), "cy": px(mark.y), "r": px(mark.r)}
        return _element("circle", mark.classes, context, own, title)
    if mark.span:
        (start, end), now = mark.span, context.now
        share = 1 if now >= end else 0 if now <= start else (now - start) / (end - start)
        own |= {"pathLength": "1", "stroke-dasharray": f"{px(share)} 2"}
    line = _element("path", mark.classes, context, own | {"d": mark.d}, title)
    if not mark.arrow:
        return line
    head = {"d": arrow_head(mark.d), "stroke-width": px(mark.width)}
    return line + _element("path", mark.classes, context, head)


def _render_text(mark: Text, context: _Context, attributes: dict[str, str], title: str = "") -> str:
    """Return the SVG markup for a line of text. It is anchored as the classes of its first run say."""
    anchor = {"middle", "end"} & set((mark.runs[0][1] if mark.runs else "").split())
    classes = " ".join([*mark.classes.split(), *sorted(anchor)])
    inside = context.enter("text", classes)
    runs = "".join(_element("tspan", style, inside, {}, _esc(text)) for text, style in mark.runs)
    place = {"x": px(mark.x), "y": px(mark.y), "xml:space": "preserve"}
    return _element("text", classes, context, attributes | place, title + runs)


def _covers(over: Flight, under: Flight) -> bool:
    """Return whether, in a static image, the dot of flight `over` completely hides flight `under`."""
    return (over.x, over.y) == (under.x, under.y) and over.r >= under.r and not under.label


def _render_flight(flight: Flight, context: _Context) -> str:
    """Return the SVG markup for a flight in a static image: a dot with its sign and label."""
    title = f"<title>{_esc(flight.title)}</title>" if flight.title else ""
    place = {"cx": px(flight.x), "cy": px(flight.y), "r": px(flight.r)}
    # The halo is a circle of its own, because a stroke would hide an outline and shrink a filled dot.
    body = _element("circle", "halo fill ground", context, place)
    body += _element("circle", flight.classes, context, place | {"stroke-width": "1.75"})
    for text, dy, classes in (flight.sign, 4, _sign_classes(flight)), (flight.label, -flight.r - 7, "t12 w6"):
        if text:
            line = Text(key="", x=flight.x, y=flight.y + dy, runs=[(text, classes)], classes="middle")
            body += _render_text(line, context, {})
    return f'<g data-key="{_esc(flight.key)}">{title}{body}</g>'


def _sign_classes(flight: Flight) -> str:
    """Return the classes for the text inside a flight's dot, chosen to be legible on its fill."""
    names = flight.classes.split()
    state = next((c for c in names if c in STATES), "")
    return f"t12 w6 on {state}".strip() if "fill" in names and state else "t13 w6"
