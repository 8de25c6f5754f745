"""The data that a page shows around the picture. labextension/src/playground/wire.ts mirrors it."""

from __future__ import annotations

from typing import Literal, NamedTuple, TypeAlias

import msgspec

CountState: TypeAlias = Literal["done", "retry", "dead"]
LevelKey: TypeAlias = int | Literal["sandbox"]
OrderState: TypeAlias = Literal["waiting", "done", "late", "twice", "lost"]


class Control(msgspec.Struct, kw_only=True, frozen=True):
    """A button, slider, choice, menu or text field. A "fill" is a button that types its `value`."""

    key: str  # names one effect, so that a late or repeated click on Kill cannot restart
    kind: Literal["button", "fill", "slider", "choice", "menu", "text"]
    label: str  # short, such as "Kill" or "ack wait"
    title: str = ""  # its full name, such as "Kill packer-2"
    #: In the picture: "client/NAME", "sender/NAME", "server/NAME" or "add". Below it: "" or "row/NAME".
    #: Beside it: "side" or "sale".
    slot: str = ""
    value: str = ""  # as displayed, such as "5 s"
    options: tuple[str, ...] = ()  # a slider's stops in order, the choices, or a field's suggestions
    is_destructive: bool = False


class Goal(msgspec.Struct, kw_only=True, frozen=True):
    """One goal of a level of the playground.

    Attributes
    ----------
    text: what to achieve.
    met: whether it has been achieved.
    hint: how to achieve it.
    reason: why it happened; "" until it is met.
    lesson: the section that teaches it, as "NN#Heading".
    """

    text: str
    met: bool = False
    hint: str = ""
    reason: str = ""
    lesson: str = ""


class Count(msgspec.Struct, kw_only=True, frozen=True):
    """A number of orders, such as those that were lost."""

    label: str
    value: int
    state: CountState  # its colour
    question: str = ""  # about the latest of them, such as "Why was order 17 lost?"
    answer: str = ""


class Sign(NamedTuple):
    """A sign on the timeline at the event `n` and the tape time `t`, with a label and a tooltip."""

    n: int
    t: float
    glyph: str
    name: str
    text: str


class Bar(msgspec.Struct, frozen=True, array_like=True):
    """One order in the sale's chart. Its times are in seconds."""

    at: float  # since the sale began
    wait: float  # until it was packed, or so far
    state: OrderState
    reason: str = ""  # why it has failed


class Run(msgspec.Struct, kw_only=True, frozen=True):
    """One run of the sale, as a row of its table."""

    design: str  # in a few words
    state: Literal["running", "passed", "failed", "unscored"] = "running"
    lost: int = 0  # orders that will never be packed, or never billed
    twice: int = 0  # orders that were packed or billed more than once
    wait: float = 0.0  # the longest, in seconds
    is_waiting: bool = False  # that order had not been packed yet
    verdict: str = ""
    hints: tuple[str, ...] = ()  # a question first, and then the answer


class Sale(msgspec.Struct, kw_only=True, frozen=True):
    """The sale's table and chart. Its times are in seconds since the sale began."""

    runs: list[Run]  # the latest few
    first: int  # the number of the first of them
    bars: list[Bar]  # of the latest
    now: float | None  # None unless it is running
    length: float
    limit: float  # on an order's wait
    troubles: list[tuple[float, float, str]]  # the start, end and name of each
    best: str  # a sentence about the best run ever, or ""
    advice: str  # a sentence about a part of the design that is not connected, or ""


class Example(msgspec.Struct, kw_only=True, frozen=True):
    """A few commands for the sandbox."""

    title: str
    text: str
    commands: tuple[str, ...]


class Line(msgspec.Struct, kw_only=True, frozen=True):
    """A command with its result, or a line of the shop's code that a control has changed."""

    id: int
    text: str
    state: Literal["running", "done", "failed", "stopped"]
    output: str
    is_answer: bool  # the output is what the user has asked for, and not only a confirmation


class Step(msgspec.Struct, kw_only=True, frozen=True):
    """One line of a shared link, with the start of its result."""

    text: str
    state: Literal["waiting", "running", "done", "failed", "stopped"] = "waiting"
    output: str = ""


class Panel(msgspec.Struct, kw_only=True, frozen=True):
    """The playground's levels, and the controls, goals and counts of the current one."""

    level: LevelKey
    levels: list[tuple[LevelKey, str, bool]] = []  # each with its title, and whether all its goals are met
    intro: str
    controls: list[Control] = []
    goals: list[Goal] = []
    counts: list[Count] = []
    sale: Sale | None = None
    examples: tuple[Example, ...] = ()
    steps: list[Step] = []
    work: str = ""  # what a change of level would discard, such as "your sandbox"
    warning: str = ""  # about the learner's progress file
