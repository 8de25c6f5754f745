"""The card in the routing tree: what a subject mapping did to the shown message."""

from __future__ import annotations

from natslab.drawing.pen import Pen
from natslab.drawing.scene import Mark
from natslab.drawing.text import fit, isolate, plain, runs_width, text_width
from natslab.tape.subject import tokens
from natslab.views.routing.state import State, branch_of
from natslab.views.routing.verdicts import Run, Shown

CARD_X, CARD_R, CARD_H = 164.5, 354.5, 73.0


def card(state: State, shown: Shown, centre: float) -> list[Mark]:
    """The subject before and after, if a mapping met the shown message."""
    step = shown.message.mapping if shown.message is not None else None
    if step is None:
        return []
    source = branch_of(state, step)[0]
    x, room = 11.0, CARD_R - CARD_X - 22
    pen = Pen(f"map/{source}")
    pen.rect("box", 0, 0, CARD_R - CARD_X, CARD_H, "edge line base-ground", 8)
    pen.label("word", x, 20, "mapping", "t11 ink3")
    runs = changed(step.subject, step.to, room - 20, "t11 mono ink2", "strike")
    pen.label("from", x, 39, runs)
    pen.label("arrow", x + runs_width(runs) + 6, 39, "⇒", "t12 ink3")
    lost = [("nowhere: lost", "t11 w6")]
    pen.label("to", x, 57, changed(step.to, step.subject, room, "t11 mono", "w6") if step.to else lost)
    told = f"The mapping of {plain(source)} made {plain(step.subject)} into {plain(step.to) or 'nothing'}."
    return [pen.group(told, x=CARD_X, y=centre - CARD_H / 2, state={"from": source, "to": step.to})]


def changed(subject: str, other: str, room: float, classes: str, mark: str) -> list[Run]:
    """A subject whose tokens have the class `mark` where the other one lacks them."""
    if text_width(subject, f"{classes} {mark}") > room or not subject.isprintable():
        return [(fit(subject, room, classes), classes)]
    out: list[Run] = []
    for token in tokens(subject):
        out += [(".", classes), (isolate(token), classes if token in tokens(other) else f"{classes} {mark}")]
    return out[1:]
