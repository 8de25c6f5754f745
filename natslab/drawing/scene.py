"""A Scene: what a view looks like now, as keyed marks and flights, in a closed vocabulary.

The browser's stage draws and animates any Scene by key; `to_svg` draws the same one as a still.
A mark's `key` names the entity, not the place (`srv/n1`, `msg/c/1/5@w1`), so that it can move.
`classes` come from the closed list below, which is also the list of selectors of
`static/stage.css`; colours live only there. Coordinates are pixels of a picture that is 900 wide, or
480 for a narrow place.

A scene's marks begin at y = 110, below its header and its words, and leave the foot free: header,
sentence, note and legend are added to them. In a narrow picture the words take more lines, and
upwards: it begins at y = -30, and the marks of a view stay where they are.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, Literal, TypeAlias

import msgspec

WIDTH = 900
NARROW = 480  # the width for a place that has less than 720 pixels
RISE = 30  # by how much a narrow picture begins higher: its words take two more lines
HEAD = 44  # height of the header
RECENTLY = 1.5  # seconds for which a message's flight is offered

#: State of a message or operation; nothing else has a colour. Sets the colour of fill/edge/on.
STATES = frozenset("stored flight done retry dead".split())
#: How we know; `seen` is the default and has no class.
PROVENANCE = frozenset("inferred bet stale open diff".split())
#: Neutral colours: inks, lines, and grounds. They set the colour of fill/edge like a state does.
NEUTRALS = frozenset("ink ink2 ink3 line hair ground floor panel panel2 raised odd even".split())
#: How the colour is used. fill: inside; edge: stroke; on: text that stands on a state's fill;
#: base-X: inside is ground X whatever the edge is; none: nothing inside.
PAINT = frozenset("fill edge on none base-ground base-floor base-panel base-panel2 base-raised".split())
#: Type.
TYPE = frozenset("t11 t12 t13 t14 t15 t16 t20 mono w5 w6 num middle end strike under".split())
#: Everything else. halo: a ground-coloured outline keeps it legible; way: a path a message takes;
#: ring: the selection; ghost: removed or not yet; wall: a cut wire; faint: 30 %; later: 50 %;
#: button: a click does the mark's first action; menu: a click shows its actions beside it;
#: card: a click selects the mark, and the picture itself draws what there is to say of it;
#: level: moves on evenly until the next frame.
ROLES = frozenset(
    "halo way ring ghost wall faint later shadow dash dots round button menu level card".split()
)
CLASSES = STATES | PROVENANCE | NEUTRALS | PAINT | TYPE | ROLES


class Action(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a click may do: the line that a learner would type for it."""

    line: str  # e.g. "natslab kill n2"
    label: str
    key: str = ""  # one letter that does it while the mark's menu is open
    sign: str = ""  # one character before the label in a menu
    cross: bool = False  # a line that a person draws across the mark does it too
    reads: bool = False  # it changes nothing: its output is shown, and a NATS that is not ours has it too


class _Mark(msgspec.Struct, kw_only=True, omit_defaults=True, tag_field="kind"):
    key: str
    classes: str = ""
    title: str = ""  # a sentence: tooltip, aria-label, inspector
    state: dict[str, Any] = {}  # the few facts behind it; the table row is made from the same
    actions: list[Action] = []
    opacity: float = 1.0
    light: list[str] = []  # keys that light up together with this one on hover
    at: int = 0  # the event that it tells of: a click goes back there
    #: What became of it, for the inspector: (from, to, class, words) in tape seconds; a moment has from = to.
    life: list[tuple[float, float, str, str]] = []


class Rect(_Mark, tag="rect", kw_only=True, omit_defaults=True):
    """A rectangle; `r` rounds its corners, `width` is the stroke's."""

    x: float
    y: float
    w: float
    h: float
    r: float = 0
    width: float = 1
    dash: str = ""


class Circle(_Mark, tag="circle", kw_only=True, omit_defaults=True):
    """A circle around (x, y)."""

    x: float
    y: float
    r: float
    width: float = 1
    dash: str = ""


class Path(_Mark, tag="path", kw_only=True, omit_defaults=True):
    """An SVG path with absolute commands."""

    d: str
    width: float = 1
    dash: str = ""
    arrow: bool = False  # a head at its end, drawn only while paused and in stills


class Text(_Mark, tag="text", kw_only=True, omit_defaults=True):
    """One line of text at baseline (x, y), made of runs `(text, classes)`."""

    x: float
    y: float
    runs: list[tuple[str, str]]


class Group(_Mark, tag="group", kw_only=True, omit_defaults=True):
    """Marks that belong together: one focus, one title, moved together by (x, y)."""

    marks: list[Mark]
    x: float = 0
    y: float = 0


Mark: TypeAlias = Rect | Circle | Path | Text | Group


class Flight(msgspec.Struct, kw_only=True, omit_defaults=True):
    """A message travelling along the path `d`.

    `t0` and `t1` are its true times in tape seconds (`t1` None: still on its way). The stage animates
    it once when its key first appears: live in 250 to 600 ms, in a replay as slowly as that goes.
    Flights with the same `group` are one message: each starts after `delay` (0 to 1) of the group's
    duration. A still shows a dot at (x, y).
    """

    key: str
    d: str
    x: float
    y: float
    t0: float
    t1: float | None = None
    end: Literal["delivered", "lost", "refused", "late", "open"] = "delivered"
    stop: float = 1.0  # how far along the path a lost one came
    r: float = 8
    classes: str = "flight fill"
    title: str = ""
    label: str = ""  # short text drawn above the dot
    sign: str = ""  # one to three characters inside it
    delay: float = 0.0
    group: str = ""
    exact: bool = False  # it takes its true time, however long


class Legend(msgspec.Struct, frozen=True, omit_defaults=True):
    """One entry of the legend: the class it explains, the word, and how many marks there are."""

    classes: str
    glyph: Literal[
        "circle", "tick", "half", "square", "cross", "diamond", "line", "twin", "dashed", "ring", "triangle",
        "wall", "plus", "lost", "arc", "bar", "number", "box", "dot",
    ]  # fmt: skip
    word: str
    count: int | None = None
    title: str = ""  # the same in a sentence


class Burst(msgspec.Struct, frozen=True, omit_defaults=True):
    """Something that was over too soon to be seen: the stage offers to show it in slow motion."""

    key: str  # names it, e.g. "election/ORDERS/4"
    words: str  # e.g. "the election of term 4"
    first: int  # events of the tape
    last: int
    auto: bool = False  # it is worth being shown once without being asked for


class Scene(msgspec.Struct, kw_only=True, omit_defaults=True):
    """One picture of one view at one moment."""

    view: str
    title: str
    height: float  # where it ends: header included, legend excluded
    width: int = WIDTH  # or NARROW
    now: float = 0.0
    mode: str = "live"
    lab: str = "lab"
    foreign: bool = False  # the header says that it is not ours
    servers: list[tuple[str, str]] = []  # (name, state) as at the shown time
    sources: str = ""  # "seen by the server's message trace"
    sentence: list[tuple[str, str]] = []  # runs of the headline; add no type classes but mono
    note: list[tuple[str, str]] = []  # runs of the second line
    marks: list[Mark] = []
    flights: list[Flight] = []
    legend: list[Legend] = []
    controls: list[Action] = []  # buttons under the picture, in the live stage only
    leads: str = ""  # the group whose leaders the scrubber shows as bands
    burst: Burst | None = None

    @property
    def top(self) -> float:
        """Where what is below the header begins."""
        return HEAD if self.width == WIDTH else HEAD - RISE


def walk(marks: Iterable[Mark]) -> Iterator[Mark]:
    """All marks, depth first, groups before what they hold."""
    for mark in marks:
        yield mark
        if isinstance(mark, Group):
            yield from walk(mark.marks)


def read_only(marks: Iterable[Mark]) -> list[Mark]:
    """The marks without the actions that change something, and without the buttons for those."""
    kept: list[Mark] = []
    for mark in marks:
        actions, classes = [one for one in mark.actions if one.reads], mark.classes.split()
        if "button" in classes and not actions:
            continue
        changed: dict[str, Any] = {"actions": actions}
        if "menu" in classes and not actions:
            changed["classes"] = " ".join(c for c in classes if c != "menu")
        if isinstance(mark, Group):
            changed["marks"] = read_only(mark.marks)
        kept.append(msgspec.structs.replace(mark, **changed))
    return kept
