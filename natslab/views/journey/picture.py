"""Draw the journey picture: the message's path above, and the evidence below in the same columns."""

from __future__ import annotations

from dataclasses import replace

from natslab._util.text import command
from natslab.drawing import boxes, glyphs
from natslab.drawing.pen import Pen
from natslab.drawing.scene import NARROW, WIDTH, Action, Legend, Scene
from natslab.drawing.shapes import px, translate_path
from natslab.drawing.text import sanitize_text, short_name
from natslab.views._contract import blank_scene
from natslab.views._rows import draw_omission
from natslab.views.journey.case import SUSPECTS, Case, Finding, Loss
from natslab.views.journey.diagnosis import case_of
from natslab.views.journey.route import Plan, draw_path, plan_columns
from natslab.views.journey.state import State
from natslab.views.journey.summary import finding_of, summarize

TITLE = "Journey"
SOURCES = "from the servers' message traces"
FLUID = True
SIMPLE = True  # the possible causes are drawn only for the server that lost the message

DOT_PITCH = 24  # px between the dots of recent messages


def draw(state: State) -> Scene:
    """Return the scene for the selected message, or else the newest: its path, findings and loss."""
    case = case_of(state)
    sources = SOURCES if case is None or case.traced else "from the lab's clients"
    scene = blank_scene(state, "journey", TITLE, sources, *summarize(state, case))
    if case is None:
        return scene
    pen, plan = Pen(), plan_columns(case, state.width)
    y = _draw_recent(pen, state, case, plan, 110)  # at the top, so that it stays under the pointer
    y = draw_path(pen, state, case, plan, y + 12)
    if state.detail:
        y = _draw_findings(pen, case, plan, y, beside=plan.width == WIDTH)
        if case.loss is not None:
            y = _draw_loss_card(pen, case.loss, plan, y)
    elif case.loss is not None and (column := case.column(case.loss.server)):
        x = 214 if plan.width >= NARROW else 52
        alone = replace(plan, columns=[column], x={column.server: x}, pitch=plan.width - x)
        y = _draw_findings(pen, case, alone, y, beside=plan.width >= NARROW) - 10
    scene.height = y + 10
    scene.marks, scene.legend = pen.marks, _build_legend(case) if state.detail else []
    if not state.detail:
        draw_omission(scene, "the full evidence, and advice" if case.loss else "the checks on each server")
    scene.controls = [Action(command("nats trace", case.subject), "Send a dry run")]
    return scene


def _draw_findings(pen: Pen, case: Case, plan: Plan, y: float, *, beside: bool) -> float:
    """Draw the grid of findings, a row per cause and a column per server, and return the y below it.

    The findings are `beside` the name of their cause, or else below it.
    """
    pen.path("suspects/line", f"M24 {y + 0.5:g}H{plan.right}", "edge hair")
    if beside:
        pen.label("suspects/head", 24, y + 21, "possible cause", "t12 ink3")
    names = {x: boxes.text(f"suspects/head/{server}", server, "t12 ink3") for server, x in plan.x.items()}
    y = max(boxes.put(pen, name, x - 6, y + 8, plan.pitch - 20) for x, name in names.items()) + 23
    for suspect, (question, source) in SUSPECTS.items():
        pen.label(f"suspect/{suspect}", 24, y - 2, question, "t13 w6")
        if beside:
            pen.label(f"suspect/{suspect}/source", 24, y + 13, source, "t12 ink3")
        else:
            y += 22
        previous, text_end, height = None, 0.0, 19.0
        for column in plan.columns:
            finding = finding_of(case, column, suspect)
            cell = Pen(f"finding/{column.server}/{suspect}")
            _draw_verdict(cell, finding)
            # same as before: draw a line instead of the text
            if finding == previous and finding.verdict == "cleared":
                cell.path("thread", f"M{px(min(-12, text_end - plan.pitch))} 0.5H-12", "edge line")
                text_end = 12
            else:
                end, bottom = _draw_finding_text(cell, finding, plan.pitch - 38)
                previous, text_end, height = finding, end + 8, max(height, bottom)
            title = sanitize_text(f"{column.server}, {question} {finding.words} {finding.evidence}".strip())
            pen.add(cell.group(f"{title}.", x=plan.x[column.server], y=y, state={"verdict": finding.verdict}))
        y += height + 23
    return y - 14


def _draw_verdict(pen: Pen, finding: Finding) -> None:
    """Draw a finding's symbol at the origin: a cross if guilty, a tick if cleared, a dash if unknown."""
    if finding.verdict == "guilty":
        pen.circle("ring", 0, 0, 12.5, "edge ink base-ground", 2)
        pen.add(*glyphs.message(f"{pen.key}/sign", "terminated", 0, 0, 7))
    elif finding.verdict == "cleared":
        pen.path("tick", "M-4.5 0L-1.5 3.5L4.5 -3.5", "edge ink2 round none", 1.75)
    else:
        pen.path("dash", "M-4 0H4", "edge ink3 round", 1.5)


def _draw_finding_text(pen: Pen, finding: Finding, width: float) -> tuple[float, float]:
    """Draw a finding's text and evidence beside its symbol; return the x and the y at which they end."""
    classes = {"guilty": "t12 w6", "cleared": "t12", "unknown": "t12 ink3"}[finding.verdict]
    evidence = boxes.text(f"{pen.key}/evidence", finding.evidence, "t12 mono ink2")
    texts = boxes.stack(boxes.text(f"{pen.key}/words", finding.words, classes), evidence, gap=-1)
    bottom = boxes.put(pen, texts, 20, -15 if finding.evidence else -9, width)
    return 20 + texts(width).width, bottom


def _draw_loss_card(pen: Pen, loss: Loss, plan: Plan, top: float) -> float:
    """Draw a card with a loss's evidence and advice, pointing at its server, and return the y below it."""
    card, server = Pen("loss"), short_name(loss.server)
    head = f"Error reported by {server}" if loss.quoted else f"What happened on {server}"
    content = boxes.stack(
        boxes.text("loss/head", head, "t14 w6"),
        boxes.text("loss/evidence", loss.evidence, "t12 mono" if loss.quoted else "t13"),
        boxes.text("loss/advice", loss.advice, "t12 ink2"),
    )
    box = boxes.panel("loss/box", content, "edge line base-raised", padding=(18, 12))
    height = boxes.put(card, box, 24, 0, plan.right - 24)
    card.path("tip", translate_path("M-8 0.8L0 -8L8 0.8", plan.x[loss.server], 0), "edge line base-raised")
    pen.add(card.group(sanitize_text(loss.evidence), y=top + 8))
    return top + height + 14


def _draw_recent(pen: Pen, state: State, case: Case, plan: Plan, y: float) -> float:
    """Draw a clickable dot per recent traced message and return the y below; `y` if there are no others."""
    if all(message.id == case.id for message in state.messages):
        return y
    y, left = y + 18, 214 if plan.width == WIDTH else 150
    pen.label("recent", 24, y + 4, "recent traces", "t12 ink3")
    for i, message in enumerate(state.messages[-((plan.right - left) // DOT_PITCH) :]):
        dot = Pen(f"msg/{message.id}")
        # the renderer itself rings the selected mark
        ring = message.id == case.id and state.selection != dot.key
        dot.circle("area", 0, 0, 9.5, "edge ink base-ground" if ring else "fill ground", 1.5)
        if message.deliveries or message.captured:
            fate = "would be delivered" if message.dry else "delivered"
            dot.circle("dot", 0, 0, 5, "edge flight base-ground" if message.dry else "fill flight")
        elif message.verdict:
            fate = "not delivered"
            dot.add(*glyphs.message(f"{dot.key}/sign", "terminated", 0, 0, 5.5))
        else:
            fate = "outcome unknown"
            dot.add(*glyphs.message(f"{dot.key}/sign", "unseen", 0, 0, 7))
        title = f"{message.published_as}, {'a dry run ' if message.dry else ''}from {message.publisher}"
        pen.add(dot.group(f"{sanitize_text(title)}: {fate}.", x=left + DOT_PITCH * i, y=y, classes="card"))
    return y + 12


def _build_legend(case: Case) -> list[Legend]:
    """Return legend entries that count the delivered, stored, lost and unreached copies, if nonzero."""
    fates = [listener.fate for column in case.columns for listener in column.listeners]
    would, stored = "would be " if case.dry else "", fates.count("stored")
    entries = [
        Legend("flight fill", "circle", f"{would}delivered", case.copies - stored),
        Legend("stored fill", "square", f"{would}stored", stored),
        Legend("dead fill", "cross", f"{would}lost", len(case.losses)),
        Legend("ink3 edge base-ground", "ring", "not reached", fates.count("passed")),
    ]
    return [entry for entry in entries if entry.count]
