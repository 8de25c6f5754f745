"""The playground's controls, goals and counts. labextension/src/playground/wire.ts mirrors it."""

from __future__ import annotations

from typing import Literal

import msgspec


class Control(msgspec.Struct, kw_only=True, frozen=True):
    """A button, slider, choice or text field. Using it runs a command."""

    key: str  # names one effect, so that a late or repeated click on Kill cannot restart
    kind: Literal["button", "slider", "choice", "text"]
    label: str  # short, such as "Kill" or "ack wait"
    title: str = ""  # its full name, such as "Kill packer-2"
    slot: str = ""  # in the picture: "client/NAME", "server/NAME" or "add"; "" is below it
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
    state: Literal["done", "retry", "dead"]  # its colour
    question: str = ""  # about the latest of them, such as "Why was order 17 lost?"
    answer: str = ""


class Panel(msgspec.Struct, kw_only=True, frozen=True):
    """The playground's levels, and the controls, goals and counts of the current one."""

    level: int  # from 1
    levels: list[tuple[str, bool]]  # each title, and whether all its goals are met
    controls: list[Control] = []
    goals: list[Goal] = []
    counts: list[Count] = []
    commands: list[str] = []  # the latest few, with their %, oldest first
