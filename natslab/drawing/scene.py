"""The Scene: a view's current picture as keyed marks and flights, in a closed vocabulary.

The browser's renderer draws and animates any Scene by key; `to_svg` draws it as a static image. A mark's
`key` names the entity, not its position (`srv/n1`, `msg/c/1/5@w1`), so that it can move. `classes` come from
the closed list below, which matches the selectors of `static/stage.css`; colours are defined only there.
Coordinates are pixels on the screen: a picture may be enlarged, but it is never scaled down.

A scene's own marks begin at y = TOP, and leave the bottom free: header, headline, note and legend are added
to them. A text that needs more lines grows upwards, so the view's marks stay where they are.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, Literal, TypeAlias

import msgspec

WIDTH = 900  # of the widest layout
NARROW = 480  # of a fixed layout, when less than WIDTH is available
MIN_WIDTH = 340  # of the narrowest fluid layout
PICTURE_WIDTH = 600  # available to a static picture, which has to fit a notebook beside the pane
MARGIN = 24  # to the left and right of a view's marks
TOP = 116  # y at which a view's marks begin
HEAD = 44  # height of the header
RECENTLY = 1.5  # seconds for which a message's flight stays in the scene

#: State of a message or operation; nothing else has a colour. Sets the colour of fill/edge/on.
STATES = frozenset("stored flight done retry dead".split())
#: How a fact is known; `seen` is the default and has no class.
PROVENANCE = frozenset("inferred bet stale open diff".split())
#: Neutral colours: inks, lines and backgrounds. They set the colour of fill/edge as a state does.
NEUTRALS = frozenset("ink ink2 ink3 line hair ground floor panel panel2 raised odd even".split())
#: How the colour is used. fill: inside; edge: stroke; on: text on top of a state's fill; base-X: the inside
#: is background X whatever the edge is; none: no fill.
PAINT = frozenset("fill edge on none base-ground base-floor base-panel base-panel2 base-raised".split())
#: Typography.
TYPE = frozenset("t12 t13 t14 t15 t16 t18 t20 mono w5 w6 num middle end strike under".split())
#: Everything else. halo: a background-coloured outline for legibility; way: a message's path; ring: the
#: selection; ghost: removed or not yet there; wall: a cut link; faint: 30 %; later: 50 %; button: a click
#: runs the mark's first action, or else asks Why?; menu: a click shows its actions beside it; card: a click
#: selects the mark, and the view draws its details; level: animated linearly until the next frame.
ROLES = frozenset(
    "halo way ring ghost wall faint later shadow dash dots round button menu level card".split()
)
CLASSES = STATES | PROVENANCE | NEUTRALS | PAINT | TYPE | ROLES


class Action(msgspec.Struct, frozen=True, omit_defaults=True):
    """An action that a click can run, as the command (`line`) that a learner would type."""

    line: str  # e.g. "natslab kill n2"
    label: str
    key: str = ""  # shortcut letter while the mark's menu is open
    sign: str = ""  # one character before the label in a menu
    cross: bool = False  # dragging across the mark also triggers it
    reads: bool = False  # read-only: its output is shown, and external systems offer it too


class _Mark(msgspec.Struct, kw_only=True, omit_defaults=True, tag_field="kind"):
    """The fields shared by all marks (drawable elements) of a scene."""

    key: str
    classes: str = ""
    title: str = ""  # a sentence: tooltip, aria-label, inspector
    state: dict[str, Any] = {}  # the underlying data, also used for its table row
    actions: list[Action] = []
    opacity: float = 1.0
    light: list[str] = []  # keys that light up together with this one on hover
    at: int = 0  # the tape event that it shows; a click jumps there
    message: str = ""  # the message that it shows, for **Why?**: its id, or "STREAM SEQUENCE"
    after: str = ""  # the key of a paced flight: the mark appears or changes only when that has arrived
    opens: list[str] = []  # a view and its filters, which a click opens where there is a workbench
    #: Its history, for the inspector: (from, to, class, text) in tape seconds; an instant has from = to.
    life: list[tuple[float, float, str, str]] = []


class Rect(_Mark, tag="rect", kw_only=True, omit_defaults=True):
    """A rectangle; `r` is its corner radius, and `width` its stroke width."""

    x: float
    y: float
    w: float
    h: float
    r: float = 0
    width: float = 1
    dash: str = ""


class Circle(_Mark, tag="circle", kw_only=True, omit_defaults=True):
    """A circle centred on (x, y); `width` is its stroke width."""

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
    arrow: bool = False  # an arrowhead, drawn only while paused and in static images
    span: tuple[float, float] | None = None  # a timer: it is drawn gradually between these tape seconds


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
    lag: float = 0  # seconds by which a live, animated picture delays its changes and its timers


Mark: TypeAlias = Rect | Circle | Path | Text | Group


class Flight(msgspec.Struct, kw_only=True, omit_defaults=True):
    """A message travelling along the SVG path `d`.

    `t0` and `t1` are its real times in tape seconds (`t1` is None while in transit). The renderer animates it
    once, when its key first appears: in 250 to 600 ms when live, and at the replay's speed otherwise. Flights
    with the same `group` are one message, and each starts after `delay` (0 to 1) of the group's duration. A
    static image shows a dot at (x, y).

    A flight with `seconds` is paced: it is seen only while it travels, so never in a static image. It departs
    when the flight `after` has arrived, and keeps its distance from the others of its `group`.
    """

    key: str
    d: str
    x: float
    y: float
    t0: float
    t1: float | None = None
    end: Literal["delivered", "lost", "refused", "late", "open"] = "delivered"
    stop: float = 1.0  # fraction of the path that a lost message travelled
    r: float = 8
    classes: str = "flight fill"
    title: str = ""
    label: str = ""  # short text drawn above the dot
    sign: str = ""  # one to three characters inside it
    delay: float = 0.0
    group: str = ""
    exact: bool = False  # animate it for its real duration, however long
    message: str = ""  # as a mark's; a click on the dot asks **Why?**
    seconds: float = 0.0
    after: str = ""


class Legend(msgspec.Struct, frozen=True, omit_defaults=True):
    """One legend entry: the classes it explains, its glyph, its label (`word`) and the number of marks."""

    classes: str
    glyph: Literal[
        "circle", "tick", "half", "square", "cross", "diamond", "line", "twin", "dashed", "ring", "triangle",
        "wall", "plus", "lost", "arc", "bar", "number", "box", "dot", "hourglass", "eye",
    ]  # fmt: skip
    word: str
    count: int | None = None
    title: str = ""  # tooltip sentence


class Burst(msgspec.Struct, frozen=True, omit_defaults=True):
    """A run of events too quick to see live, which the renderer offers to replay in slow motion."""

    key: str  # names it, e.g. "election/ORDERS/4"
    words: str  # e.g. "the election of term 4"
    first: int  # first and last tape event
    last: int
    auto: bool = False  # replay it once automatically


class Scene(msgspec.Struct, kw_only=True, omit_defaults=True):
    """One picture of one view at one moment."""

    view: str
    title: str
    height: float  # header included, legend excluded
    width: int = WIDTH
    now: float = 0.0
    mode: str = "live"
    lab: str = "lab"
    is_attached: bool = False  # the header marks the system as external
    servers: list[tuple[str, str]] = []  # (name, state) as at the shown time
    sources: str = ""  # "seen by the server's message trace"
    sentence: list[tuple[str, str]] = []  # runs of the headline; add no type classes but mono
    caption: str = ""  # the headline with the names that it leaves to the marks; "" if it leaves none
    note: list[tuple[str, str]] = []  # runs of the second line
    marks: list[Mark] = []
    flights: list[Flight] = []
    legend: list[Legend] = []
    controls: list[Action] = []  # buttons under the picture, in live views only
    leads: str = ""  # the group whose leaders the scrubber shows as bands
    burst: Burst | None = None

    @property
    def headline(self) -> str:
        """The headline as plain text, for readers who do not see the picture."""
        return self.caption or "".join(text for text, _ in self.sentence)


def walk(marks: Iterable[Mark]) -> Iterator[Mark]:
    """Yield all marks depth first, each group before its contents."""
    for mark in marks:
        yield mark
        if isinstance(mark, Group):
            yield from walk(mark.marks)


def read_only(marks: Iterable[Mark]) -> list[Mark]:
    """Return copies of the marks with only read-only actions; buttons left without a use are dropped.

    Groups are filtered recursively, and a mark left without actions loses its "menu" class.
    """
    kept: list[Mark] = []
    for mark in marks:
        actions, classes = [action for action in mark.actions if action.reads], mark.classes.split()
        if "button" in classes and not (actions or mark.message):
            continue
        changes: dict[str, Any] = {"actions": actions}
        if "menu" in classes and not actions:
            changes["classes"] = " ".join(c for c in classes if c != "menu")
        if isinstance(mark, Group):
            changes["marks"] = read_only(mark.marks)
        kept.append(msgspec.structs.replace(mark, **changes))
    return kept
