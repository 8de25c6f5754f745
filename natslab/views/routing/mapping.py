"""Draw the card in the routing tree that shows how a subject mapping changed the message."""

from __future__ import annotations

from natslab.drawing.pen import Pen
from natslab.drawing.scene import Mark
from natslab.drawing.text import fit, isolate, runs_width, sanitize_text, text_width
from natslab.tape.subject import tokens
from natslab.views.routing.state import State, find_branch
from natslab.views.routing.verdicts import Run, Shown

CARD_X, CARD_R, CARD_H = 164.5, 354.5, 73.0


def draw_card(state: State, shown: Shown, centre: float) -> list[Mark]:
    """Return a list with the card that shows the subject before and after mapping; [] if unmapped.

    The card is centred on y = `centre`.
    """
    step = shown.message.mapping if shown.message is not None else None
    if step is None:
        return []
    source = find_branch(state, step)[0]
    x, max_width = 11.0, CARD_R - CARD_X - 22
    pen = Pen(f"map/{source}")
    pen.rect("box", 0, 0, CARD_R - CARD_X, CARD_H, "edge line base-ground", 8)
    pen.label("word", x, 20, "mapping", "t11 ink3")
    runs = highlight_diff(step.subject, step.to, max_width - 20, "t11 mono ink2", "strike")
    pen.label("from", x, 39, runs)
    pen.label("arrow", x + runs_width(runs) + 6, 39, "⇒", "t12 ink3")
    lost = [("dropped", "t11 w6")]
    pen.label(
        "to", x, 57, highlight_diff(step.to, step.subject, max_width, "t11 mono", "w6") if step.to else lost
    )
    title = f"The mapping for {sanitize_text(source)} " + (
        f"changed {sanitize_text(step.subject)} to {sanitize_text(step.to)}."
        if step.to
        else f"dropped the message on {sanitize_text(step.subject)}."
    )
    return [pen.group(title, x=CARD_X, y=centre - CARD_H / 2, state={"from": source, "to": step.to})]


def highlight_diff(subject: str, reference: str, max_width: float, classes: str, highlight: str) -> list[Run]:
    """Return `subject` as text runs in which tokens missing from `reference` get the class `highlight`.

    A subject that is too wide or unprintable is returned as one shortened run.
    """
    if text_width(subject, f"{classes} {highlight}") > max_width or not subject.isprintable():
        return [(fit(subject, max_width, classes), classes)]
    runs: list[Run] = []
    for token in tokens(subject):
        runs += [
            (".", classes),
            (isolate(token), classes if token in tokens(reference) else f"{classes} {highlight}"),
        ]
    return runs[1:]
