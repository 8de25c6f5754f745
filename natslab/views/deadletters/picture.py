"""Draw a row per dead letter: its delivery attempts, the original, its copy and its redrive."""

from __future__ import annotations

from itertools import groupby

from natslab._util.text import format_int
from natslab.drawing import glyphs
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import WIDTH, Group, Legend, Scene
from natslab.drawing.text import fit, short_name, text_width
from natslab.views._contract import blank_scene
from natslab.views._rows import GONE, KEPT, LEFT, SLOT_WIDTH, draw_caption, draw_slot
from natslab.views.deadletters.state import MAX_ROWS, Message, State, Trail, select_trails
from natslab.views.deadletters.summary import STATUS, describe, format_cause, format_presence, format_redrive

TITLE = "Dead letters"
SOURCES = "from acks, advisories and streams"
SIMPLE = True  # fewer dead letters are drawn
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
    scene.width, y = state.width, 122
    rows = select_trails(state.trails(), MAX_ROWS if state.detail else SIMPLE_ROWS)
    if not rows:
        return scene
    for (stream, consumer), trails in groupby(rows, lambda t: (t.letter.stream, t.letter.consumer)):
        scene.marks.append(_draw_heading(stream, consumer, state.width, y))
        y += 46
        for trail in trails:
            scene.marks.append(_draw_row(trail, state.width, y))
            y += 54 if state.width == WIDTH else 94
        y += 12
    omitted = f"{format_int(state.total - len(rows))} more not shown. " * (state.total > len(rows))
    is_doubtful = any(trail.is_doubtful for trail in rows)
    evidence = (
        "? only the size and the start match" if is_doubtful else "≈ inferred from an identical payload"
    )
    scene.marks.append(label("letters", LEFT, y + 4, omitted + evidence, "t11 ink3"))
    scene.height = y + 18
    used = {sign for trail in rows for sign in _attempt_icons(trail)}
    used |= {_frame_style(t, m) for t in rows for m in (t.original, t.copy, t.redrive) if m}
    scene.legend = [entry for sign, entry in LEGEND.items() if sign in used]
    return scene


def _column_xs(width: int) -> tuple[int, int, int]:
    """Return the x of the original, copy and redrive columns for a picture of this width."""
    return (410, 578, 756) if width == WIDTH else (LEFT, 180, 346)


def _draw_heading(stream: str, consumer: str, width: int, y: float) -> Group:
    """Return a section's heading: the stream and consumer names, and the column captions."""
    pen = Pen(f"consumer/{stream}/{consumer}")
    runs = [(fit(stream, 200, "t14 w6"), "t14 w6"), (f"\u2002{fit(consumer, 200, 't13')}", "t13 ink2")]
    pen.label("name", LEFT, 14, runs)
    heads = dict(zip(_column_xs(width), ("original", "≈ copy", "≈ redrive"), strict=True))
    if width == WIDTH:
        heads |= {LEFT: "message", 204: "attempts"}
    for x, head in heads.items():
        pen.label(head, x, 38, "original (sequence)" if head == "original" else head, "t11 ink3")
    return pen.group(f"Dead letters of consumer {short_name(consumer)}.", y=y)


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


def _draw_row(trail: Trail, width: int, top: float) -> Group:
    """Return one dead letter's row: its subject, attempts, cause, and original, copy and redrive."""
    pen, original = Pen(trail.key), trail.original
    pen.path("rule", f"M{LEFT} 0.5H{width - LEFT}", "edge hair")
    text = f"“{fit(original.text, 150, 't12')}”" if original.text else ""
    draw_caption(
        pen, "what", LEFT, 27, (original.subject or f"message {original.seq}", text), 170, "t13 mono"
    )
    for i, sign in enumerate(_attempt_icons(trail)):
        pen.add(*glyphs.message(f"{trail.key}/attempt/{i}", sign, 212 + 23 * i, 19, 7.5))
    pen.label("why", 204, 43, format_cause(trail), "t12 ink2", max_width=198 if width == WIDTH else 250)
    _draw_trail(pen, trail, _column_xs(width), 27 if width == WIDTH else 70)
    return pen.group(
        f"Message {original.seq}, {short_name(format_cause(trail), 200)}; {STATUS[trail.status][0]}.", y=top
    )


def _draw_trail(pen: Pen, trail: Trail, places: tuple[int, int, int], y: float) -> None:
    """Draw the original, its copy and its redrive joined by arrows, and a note if they cannot be matched."""
    copy, parked, end = trail.copy, trail.status == "parked", 0.0
    stations = [
        ("original", trail.original, format_presence(trail.original)),
        ("copy", copy, (copy.stream, "parked" if parked else format_presence(copy)[0]) if copy else ("", "")),
        ("redrive", trail.redrive, format_redrive(trail)),
    ]
    for x, (name, message, lines) in zip(places, stations, strict=True):
        if message is None:
            continue
        if lines[0] == "removed" and lines[1] in ("removed", "deleted", "purged"):
            lines = (lines[1], "")  # the reason already implies the removal
        if end:
            style = "edge ink3" + " dash" * trail.is_doubtful
            pen.path(f"{name}/way", f"M{end:.0f} {y}H{x - 6}", style, 1.25, arrow=True)
            if trail.is_doubtful:
                pen.label(f"{name}/doubt", x - 14, y - 6, "?", "t12 w6 middle")
        frame = _frame_style(trail, message)
        draw_slot(pen, name, x, y, message.seq, frame)
        draw_caption(
            pen, f"{name}/is", x + SLOT_WIDTH + 8, y, lines, 92, "t13 ink2" if frame == GONE else "t13 w6"
        )
        end = x + SLOT_WIDTH + 14 + min(92, max(text_width(lines[0], "t13 w6"), text_width(lines[1], "t12")))
    if not trail.followed:
        reason = "its payload is not unique" if trail.original.digest else "no payload to match"
        pen.label("unfollowed", places[1], y + 4, f"not tracked: {reason}", "t12 ink3")
