"""The steps of a message trace, each drawn as a dot with a label."""

from __future__ import annotations

import math
from dataclasses import dataclass

from natslab._util.text import format_int
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Group
from natslab.drawing.text import fit, sanitize_text, text_width
from natslab.tape.event import Hop
from natslab.tape.subject import tokens
from natslab.views.routing.state import Message, is_delivery
from natslab.views.routing.verdicts import Run

ARROWS = {"route": "⇒", "gateway": "⇝", "leafnode": "⤳"}


@dataclass
class Step:
    """One trace step, prepared for drawing: its style, label and time."""

    key: str
    style: str  # flight stored dead none
    word: str
    detail: str
    t: float
    delivery: bool = False
    title: str = ""


def make_step(message: Message, i: int, hop: Hop) -> Step:
    """Return the drawable Step for `hop`, which is hop number `i` of the message's trace."""
    step = Step(f"hop/{message.id}/{i}", "flight", hop.step, "", hop.t)
    if hop.step == "in":
        step.detail = f"from {hop.client or message.publisher}"
        if hop.error:
            step.style, step.word, step.detail = "dead", "rejected", hop.error
    elif hop.step == "map":
        if not hop.to:
            step.style, step.word, step.detail = "dead", "dropped", "by mapping"
        elif hop.to == message.published_as:
            step.word = "unchanged"
        else:
            step.word, step.detail = "mapped", _format_change(message.published_as, hop.to)
    elif hop.step == "store":
        step.style, step.word, step.detail = "stored", "stored", hop.stream
        if hop.error:
            step.style, step.word, step.detail = "dead", "not stored", hop.error
    elif hop.step == "egress":
        step.word = f"{ARROWS.get(hop.via, '→')} {hop.client}"
        step.detail = f"in {hop.queue}" if hop.queue else ""
        step.delivery = is_delivery(hop)
        if hop.error:
            step.style, step.detail = "none", hop.error
    else:
        step.detail = f"{hop.account} {hop.to}".strip()
    step.title = sanitize_text(f"{step.word} {step.detail}".strip())
    return step


def make_steps(message: Message) -> list[Step]:
    """Return a Step for every hop of the message's trace, in the server's order."""
    return [make_step(message, i, hop) for i, hop in enumerate(message.hops)]


def _format_change(before: str, after: str) -> str:
    """Return a subject change as "old ⇒ new" for a single changed token, else as "⇒ new.subject"."""
    a, b = tokens(before), tokens(after)
    if len(a) == len(b):
        changed = [(x, y) for x, y in zip(a, b, strict=True) if x != y]
        if len(changed) == 1:
            return f"{changed[0][0]} ⇒ {changed[0][1]}"
    return f"⇒ {after}"


def _format_offset(seconds: float, first: bool) -> str:
    """Return a time offset such as "+120 µs" or "+15 ms", or "0 µs" for the `first` step."""
    us = max(0, round(seconds * 1e6))
    if first:
        return "0 µs"
    return f"+{format_int(us)} µs" if us < 10_000 else f"+{format_int(us // 1000)} ms"


def wanted_pitch(steps: list[Step]) -> float:
    """Return the pixels from step to step at which `draw_step` shortens none of their labels."""
    widths = [0.0]
    for step in steps:
        word = text_width(step.word, "t12 w6")
        widths.append(max(word / 0.75, word + 8 + text_width(step.detail, "t12")) if step.detail else word)
    return math.ceil(max(widths)) + 13


def draw_step(step: Step, x: float, y: float, pitch: float, start_time: float, end: float) -> Group:
    """Return the mark of a step at (x, y): dot, label, and time since tape time `start_time`.

    The label must fit into `pitch` pixels, or may run up to x = `end` if that is not 0.
    """
    pen = Pen(step.key)
    if step.style == "stored":
        pen.rect("dot", -7, -7, 14, 14, "fill stored halo", 3)
    elif step.style == "dead":
        pen.rect("dot", -6.5, -6.5, 13, 13, "fill dead halo", 3)
    elif step.style == "none":
        pen.circle("dot", 0, 0, 5, "edge ink3 base-ground", 1.5)
    else:
        pen.circle("dot", 0, 0, 5.5, "fill flight halo")
    max_width = end - x - 10 if end else pitch - (12 if pitch > 100 else 4)
    text = fit(step.word, max_width if not step.detail else max_width * 0.75, "t12 w6", 3)
    runs: list[Run] = [(text, "t12 w6")]
    left = max_width - text_width(text, "t12 w6") - 8
    if step.detail and left > 24:
        runs.append((" " + fit(step.detail, left, "t12", 3), "t12 ink2"))
    pen.label("word", -5, 22, runs)
    pen.label("time", -5, 38, _format_offset(step.t - start_time, step.t == start_time), "t11 mono ink3")
    return pen.group(step.title, x=x, y=y)
