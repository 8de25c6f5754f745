"""Readable text for a sequence of pictures, small enough to store as a snapshot.

Each `Frame` becomes its sentences, table rows, DOT lines and one line per mark, with the mark's classes,
"labels", <tooltips> and [commands]. Coordinates, sizes, fonts and the order of lines only go into a digest.
The first frame is written in full; later ones list what was added or changed, and what was removed.
The narrow layout is written as its differences from the wide one.
"""

import functools
import hashlib
import re
from collections import Counter
from dataclasses import dataclass, field
from xml.etree import ElementTree

from natslab.drawing.scene import TYPE, Scene, walk

#: Parts of an SVG that repeat other parts, or are the same in every picture.
_BOILERPLATE = re.compile(r'<style>.*?</defs>| style="[^"]*"', re.S)
#: Attributes that only repeat what an element's classes say.
_FROM_CLASSES = {"fill", "stroke", "font-size", "font-weight", "font-family", "text-anchor"}
_DECIMAL = re.compile(r"-?\d+\.\d+")


@dataclass
class Frame:
    """Everything that a view produced for one state."""

    scene: Scene
    svg: str
    sentences: tuple[str, ...] = ()
    table: list[list[str]] = field(default_factory=list)
    dot: str = ""
    narrow_svg: str = ""


#: The frames of the running test.
drawn_frames: list[Frame] = []
#: Its frames of simple levels.
simple_frames: list[Frame] = []
#: The values that the running test passed to `snapshotted`.
recorded_texts: list[object] = []


def outline(frames):
    """Return the text of a snapshot. Frames that equal the one before are left out."""
    output, previous, previous_digests = [], {}, ""
    for number, frame in enumerate(frames, 1):
        lines, digests = _lines(frame)
        changes = _changes(previous, lines)
        if changes or digests != previous_digests:
            output += [f"== frame {number}, layout {digests}", *changes]
        previous, previous_digests = lines, digests
    return "\n".join(map(_printable, output))


def _lines(frame):
    """Return a frame's lines by their labels, and the digests of its layouts."""
    marks, digests = _marks(frame.svg)
    lines = {label: text for label, text in zip(("sentence", "note"), frame.sentences, strict=False) if text}
    lines |= _numbered((f"row {row[0]}", " | ".join(row[1:])) for row in frame.table)
    lines |= _numbered((f"dot {line.strip()}", "") for line in frame.dot.splitlines())
    paths = [(flight.d, flight.stop, flight.delay) for flight in frame.scene.flights]
    digests = _digest(f"{digests} {list(lines)} {_DECIMAL.sub(_rounded, str(paths))}")
    lines |= {f"#{key}": _abbreviated(text, frame) for key, text in marks.items()}
    for label, text in _interaction(frame.scene):
        lines[label] = f"{lines.get(label, '')} {text}".strip()
    if frame.narrow_svg:
        narrow, digest = _marks(frame.narrow_svg)
        digests += f", narrow {digest}"
        for key, text in narrow.items():
            if text != marks.get(key):
                lines[f"narrow #{key}"] = _abbreviated(text, frame)
        if absent := [key for key in marks if key not in narrow]:
            lines["narrow lacks"] = ", ".join(absent)
    return lines, digests


def _interaction(scene):
    """Yield (label, text) for the parts of a scene that only the browser shows."""
    for mark in walk(scene.marks):
        for action in mark.actions:
            yield f"#{mark.key}", f"[{action.label}: {action.line}]"
    for flight in scene.flights:
        if flight.end != "delivered":
            yield f"#{flight.key}", f"ends {flight.end}"
    for action in scene.controls:
        yield "controls", f"[{action.label}: {action.line}]"
    if burst := scene.burst:
        yield "burst", f"{burst.key} <{burst.words}> events {burst.first}-{burst.last}, auto={burst.auto}"


def _digest(text):
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:8]


def _abbreviated(text, frame):
    for label, sentence in zip(("sentence", "note"), frame.sentences, strict=False):
        text = text.replace(sentence, f"{{{label}}}") if sentence else text
    return text


@functools.lru_cache(maxsize=4)
def _marks(svg):
    """Return the description of each mark by its key, and a digest of the layout."""
    root, layout = [], []
    marks = [("svg", root)]

    def visit(element, parts, inside_group):
        attributes = {name: value for name, value in element.attrib.items() if name not in _FROM_CLASSES}
        key, tag = attributes.pop("data-key", ""), element.tag.rpartition("}")[2]
        if key and (tag == "g" or not inside_group):  # the shapes in a group share its line
            parts, inside_group = [], True
            marks.append((key, parts))
        attributes["font"], classes = _split_classes(attributes.pop("class", ""))
        parts.append(classes)
        if label := attributes.pop("aria-label", ""):
            parts.append(f"<{label}>")
        if element.text:
            parts.append(f"<{element.text}>" if tag == "title" else f'"{element.text}"')
        layout.append(_round_all(f"{tag} {key} {attributes} {len(element)}"))
        for child in element:
            visit(child, parts, inside_group)

    visit(ElementTree.fromstring(_BOILERPLATE.sub("", svg)), root, False)
    return _numbered((key, " ".join(filter(None, parts))) for key, parts in marks), _digest("".join(layout))


@functools.cache
def _split_classes(text):
    """Return the list of the classes that choose a font, and the others as a selector."""
    names = text.split()
    return [name for name in names if name in TYPE], "".join(f".{name}" for name in names if name not in TYPE)


@functools.lru_cache(maxsize=4096)  # most elements are the same in the next frame
def _round_all(text):
    return _DECIMAL.sub(_rounded, text)


def _rounded(number):
    return f"{float(number[0]) + 0.0:.2f}"


def _numbered(pairs):
    """Make a dict of (label, text) pairs; repeated labels get a number."""
    lines, counts = {}, Counter()
    for label, text in pairs:
        counts[label] += 1
        lines[label if counts[label] == 1 else f"{label} ({counts[label]})"] = text
    return lines


def _changes(before, after):
    changes = [
        f"{label}: {text}" if text else label for label, text in after.items() if before.get(label) != text
    ]
    removed = [label for label in before if label not in after]
    return changes + ([f"removed: {', '.join(removed)}"] if removed else [])


def _printable(line):
    line = re.sub(r"(\w)\1{11,}", lambda run: f"{run[1]}{{×{len(run[0])}}}", line)
    return line if line.isprintable() else "".join(c if c.isprintable() else repr(c)[1:-1] for c in line)
