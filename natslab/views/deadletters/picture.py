"""Draw a row per dead letter: its delivery attempts, the original, its copy and its redrive."""

from __future__ import annotations

from itertools import groupby

from natslab._util.text import format_int
from natslab.drawing import boxes, glyphs
from natslab.drawing.boxes import Element, Frame
from natslab.drawing.pen import label, path
from natslab.drawing.scene import Legend, Mark, Scene
from natslab.drawing.shapes import px
from natslab.drawing.text import short_name, text_width
from natslab.views import _parts as parts
from natslab.views._contract import blank_scene
from natslab.views._rows import GONE, KEPT
from natslab.views.deadletters.state import MAX_ROWS, Message, State, Trail, select_trails
from natslab.views.deadletters.summary import STATUS, describe, format_cause, format_presence, format_redrive

TITLE = "Dead letters"
SOURCES = "from acks, advisories and streams"
SIMPLE = FLUID = True  # the simple level draws fewer dead letters
WIDE = 820  # width from which a dead letter has one line
_HEADS = ("original", "≈ copy", "≈ redrive")
SIMPLE_ROWS = 3
MAX_ICONS = 6  # attempts drawn, the newest ones
DEAD, DONE = "dead edge base-ground", "done edge base-ground"
LEGEND = {
    "nak": Legend("retry fill", "triangle", "nak"),
    "expired": Legend("retry fill inferred", "triangle", "ack timeout"),
    "unseen": Legend("edge ink3 none dots", "ring", "not observed"),
    "acked": Legend("done fill", "tick", "acked late"),
    "exhausted": Legend("dead fill", "square", "reached max_deliver"),
    "terminated": Legend("dead fill", "cross", "terminated"),
    DEAD: Legend(DEAD, "square", "current location"),
    KEPT: Legend(KEPT, "square", "stored"),
    DONE: Legend(DONE, "square", "acked"),
    GONE: Legend(GONE, "square", "removed"),
}


def draw(state: State) -> Scene:
    """Return the scene: a section per consumer, with a row for each of its dead letters."""
    scene = blank_scene(state, "deadletters", TITLE, SOURCES, *describe(state))
    rows = select_trails(state.trails(), MAX_ROWS if state.detail else SIMPLE_ROWS)
    if not rows:
        return scene
    is_wide, elements = state.width >= WIDE, list[Element]()
    for (stream, consumer), trails in groupby(rows, lambda t: (t.letter.stream, t.letter.consumer)):
        elements.append(_draw_heading(stream, consumer, is_wide))
        elements += [_draw_row(trail, is_wide) for trail in trails]
    omitted = f"{format_int(state.total - len(rows))} more not shown. " * (state.total > len(rows))
    is_doubtful = any(trail.is_doubtful for trail in rows)
    evidence = (
        "? only the size and the start match" if is_doubtful else "≈ inferred from an identical payload"
    )
    elements.append(boxes.text("letters", omitted + evidence, "t12 ink3"))
    sheet = boxes.lay_out(boxes.stack(*elements, gap=8), scene.width)
    scene.marks, scene.height = sheet.marks, sheet.bottom + 12
    used = {sign for trail in rows for sign in _attempt_icons(trail)}
    used |= {_frame_style(t, m) for t in rows for m in (t.original, t.copy, t.redrive) if m}
    scene.legend = [entry for sign, entry in LEGEND.items() if sign in used]
    return scene


def _draw_heading(stream: str, consumer: str, is_wide: bool) -> Element:
    """Return a section's heading: the stream and consumer names, and the column captions."""
    key, heads = f"consumer/{stream}/{consumer}", ("message", "attempts") * is_wide + _HEADS
    names = boxes.text(f"{key}/name", [(stream, "t14 w6"), (f"  {consumer}", "t13 ink2")])
    captions = (
        boxes.text(f"{key}/{head}", head.replace("original", "original (sequence)"), "t12 ink3")
        for head in heads
    )
    lines = boxes.stack(names, boxes.row(*((each, None) for each in captions)))
    return boxes.group(key, lines, title=f"Dead letters of consumer {short_name(consumer)}.")


def _attempt_icons(trail: Trail) -> list[str]:
    """Return icon names for the last attempts, then "terminated" or "exhausted", then "acked" if it was."""
    letter = trail.letter
    answers = trail.original.answers.get(letter.consumer, {})
    numbers = range(1, letter.attempts + (not letter.terminated))[-MAX_ICONS:]
    signs = [answers[n] if answers.get(n) in ("nak", "expired") else "unseen" for n in numbers]
    signs.append("terminated" if letter.terminated else "exhausted")
    return [*signs, "acked"] if trail.original.acked(letter.consumer) else signs


def _frame_style(trail: Trail, message: Message) -> str:
    """Return the style of a message's box: DONE, GONE, DEAD where the letter now rests, or KEPT."""
    if message is trail.redrive and message.acked(trail.letter.consumer):
        return DONE
    if message.gone or message.duplicate:
        return GONE
    return DEAD if message is {"stored": trail.original, "parked": trail.copy}.get(trail.status) else KEPT


def _draw_row(trail: Trail, is_wide: bool) -> Element:
    """Return one dead letter's row: its subject, attempts, cause, and original, copy and redrive."""
    key, original, signs = trail.key, trail.original, _attempt_icons(trail)

    def draw_icons(at: Frame) -> list[Mark]:
        icons = (
            glyphs.message(f"{key}/attempt/{i}", sign, at.left + 8 + 21 * i, at.y, 7.5)
            for i, sign in enumerate(signs)
        )
        return [mark for icon in icons for mark in icon]

    subject = boxes.text(f"{key}/what", original.subject or f"message {original.seq}", "t13 mono")
    payload = boxes.text(f"{key}/what/more", f"“{original.text}”" * bool(original.text), "t12 ink3")
    cause = short_name(format_cause(trail), 200)
    attempts = (
        boxes.figure(20, draw_icons, width=21 * len(signs)),
        boxes.text(f"{key}/why", cause, parts.REMARK),
    )
    stations = [(each, None) for each in _draw_stations(trail)]
    if is_wide:
        is_long = text_width(original.subject, "t13 mono") > 300  # for two lines of its column
        texts = boxes.stack(None if is_long else subject, payload, gap=0), boxes.stack(*attempts, gap=0)
        cells = boxes.row(*((each, None) for each in texts), *stations, align="start")
        body = boxes.stack(subject if is_long else None, cells)
    else:
        body = boxes.stack(
            boxes.wrap(subject, payload, line_gap=0),
            boxes.wrap(*attempts),
            boxes.row(*stations, align="start"),
        )
    title = f"Message {original.seq}, {cause}; {STATUS[trail.status][0]}."
    return boxes.group(key, boxes.stack(parts.rule(f"{key}/rule"), body, gap=8), title=title)


def _draw_stations(trail: Trail) -> list[Element | None]:
    """Return the original, its copy and its redrive, or a note in place of a copy that cannot be matched."""
    copy, parked = trail.copy, trail.status == "parked"
    stations = [
        ("original", trail.original, format_presence(trail.original)),
        ("copy", copy, (copy.stream, "parked" if parked else format_presence(copy)[0]) if copy else ("", "")),
        ("redrive", trail.redrive, format_redrive(trail)),
    ]
    elements = [_draw_station(trail, name, each, lines) if each else None for name, each, lines in stations]
    if not (trail.followed or copy):
        reason = "its payload is not unique" if trail.original.digest else "no payload to match"
        elements[1] = boxes.text(f"{trail.key}/unfollowed", f"not tracked: {reason}", "t12 ink3")
    return elements


def _draw_station(trail: Trail, name: str, message: Message, lines: tuple[str, str]) -> Element:
    """Return a message's box with up to two lines about it. An arrow leads to all but the original."""
    key, frame, number = f"{trail.key}/{name}", _frame_style(trail, message), str(message.seq or "?")
    if lines[0] == "removed" and lines[1] in ("removed", "deleted", "purged"):
        lines = (lines[1], "")  # the reason already implies the removal

    def draw_arrow(at: Frame) -> list[Mark]:
        style, y = "edge ink3" + " dash" * trail.is_doubtful, at.top + 13
        head = f"M{px(at.right - 4)} {px(y - 4)}L{px(at.right)} {px(y)}L{px(at.right - 4)} {px(y + 4)}"
        arrow = path(f"{key}/way", f"M{px(at.left)} {px(y)}H{px(at.right)}{head}", f"{style} none", 1.25)
        return [arrow, *[label(f"{key}/doubt", at.left + 5, y - 5, "?", "t12 w6 middle")] * trail.is_doubtful]

    sequence = boxes.text(f"{key}/seq", number, "t12 num" + " ink3" * (frame == GONE), "middle")
    box = boxes.panel(key, sequence, frame, padding=(2, 4.5), radius=6, width=1 if frame == GONE else 1.6)
    status = boxes.text(f"{key}/is", lines[0], "t13 ink2" if frame == GONE else "t13 w6")
    cells = [(boxes.figure(26, draw_arrow), 16.0)] * (name != "original")
    cells.append((box, max(30, text_width(number, "t12") + 10)))
    caption = boxes.stack(status, boxes.text(f"{key}/is/more", lines[1], "t12 ink3"), gap=-2)
    sign = boxes.limit(boxes.row(*cells, gap=4), sum(width + 4 for _, width in cells) - 4)
    return boxes.wrap(sign, caption, line_gap=2)
