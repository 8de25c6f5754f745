"""Draw the clients: their boxes, and the messages that wait in them."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby

from natslab._util.text import format_int, pluralize
from natslab.drawing.pen import Pen, label, rect
from natslab.drawing.scene import Group, Mark
from natslab.drawing.shapes import cross, px
from natslab.drawing.text import fit, short_name, text_width
from natslab.tape.work import MAX_HELD
from natslab.views.flow.clients import find_queue
from natslab.views.flow.dots import CORE_LEG_TIME, PITCH, STREAM_LEG_TIME, draw_dot, format_more, name_message
from natslab.views.flow.layout import BUTTON_MARGIN, HEAD, LINE, SMALL_LINE, Box, Part, Plan
from natslab.views.flow.names import fit_name
from natslab.views.flow.plan import format_total
from natslab.views.flow.state import DEAD, Client, Item, Options, State

_IDLE_TIME = 0.3  # seconds; the word would flash in shorter pauses
_NAMES = {"hold": "you --hold"}  # the connection that commands use for that flag
_NAME_WIDTH = 92  # of a worker's name and progress bar
#: A cell's state in the ledger -> the colour and the words of its dot at the receiver.
_OUTCOMES = {
    "flight": ("flight", "is not acked yet"),
    "nak": ("retry", "is due again"),
    "expired": ("retry", "is due again"),
    "terminated": ("dead", "was terminated"),
    "exhausted": ("dead", "has reached max_deliver"),
}


def draw_frame(pen: Pen, box: Box, colour: str, is_dashed: bool = False) -> None:
    """Draw a rounded box, which is tinted if `colour` is that of a state."""
    place, is_tinted = (box.x, box.y, box.w, box.h), colour in ("flight", "dead", "retry")
    pen.rect(
        "base", *place, f"fill {colour if is_tinted else 'raised'}", 12, opacity=0.08 if is_tinted else 1
    )
    dash, opacity = "5 4" if is_dashed else "", 0.6 if colour == "flight" else 1
    pen.rect("box", *place, f"edge {colour}", 12, width=1.5, dash=dash, opacity=opacity)


def fit_subject(text: str, room: float, font: str) -> str:
    """Return a subject within `room` pixels, preferably without its first tokens, which others share."""
    endings = [f"…{text[i + 1 :]}" for i, c in enumerate(text[:200]) if c in "./"]
    whole = next((each for each in (text, *endings) if text_width(each, font) <= room), "")
    if endings and not whole:  # a word is recognised by its beginning, and a number by its end
        return fit(endings[-1], room, font, 3 * text[-1].isdigit())
    return fit(whole or text, room, font, 6)


def draw_clients(state: State, plan: Plan) -> Iterator[Mark]:
    """Yield the marks of all senders and receivers, and their slots."""
    for (queue, _), members in groupby(plan.receivers, lambda part: _find_outline(plan, part)):
        first, *_ = run = list(members)
        if queue and (len(run) > 1 or plan.options.height):
            box, height = first.box, run[-1].box.bottom - first.box.y + 8
            yield rect(
                f"queue/{first.name}", box.x - 5, box.y - 4, box.w + 10, height, "edge flight dash", 16
            )
            if first is plan.receivers[0]:
                text = f"queue group {queue[0]}"
                yield label("queue name", box.right - 4, box.y - 8, text, "t11 ink2 end", max_width=box.w)
            elif plan.options.height and not plan.is_stacked and box.x - plan.hub.right > 90:
                yield label(
                    f"queue/{first.name}/name", box.x - 10, box.bottom - 6, "queue group", "t11 ink2 end halo"
                )
    for part in plan.senders:
        yield from _draw_sender(state, plan.options, part)
    for part in plan.receivers:
        yield from _draw_receiver(state, plan.options, part)
        box, (width, height) = part.box, plan.options.client_slot
        if width and not part.is_group:
            yield rect(
                f"slot/client/{part.name}", box.x + (box.w - width) / 2, box.y + HEAD, width, height, "none"
            )
    for part in (*plan.senders, *plan.receivers):
        if (part.footer or part.inset) and part.is_connected:
            box, (width, height) = part.box, plan.options.button_slot
            x = box.right - width - min(BUTTON_MARGIN, (box.w - width) / 2)
            yield rect(f"slot/{part.key}", x, box.bottom - height - BUTTON_MARGIN, width, height, "none")
    if plan.add:
        yield rect("slot/add", plan.add.x, plan.add.y, plan.add.w, plan.add.h, "none")


def _find_outline(plan: Plan, part: Part) -> tuple[tuple[str, str] | None, list[str]]:
    """Return the queue group whose outline includes a part, if any, and the part's lanes."""
    queue = find_queue(client := part.clients[0])
    if plan.options.is_live_system:  # a member that is away keeps its place in the group
        queue = next(((name, pattern) for pattern, name in reversed(client.patterns.items()) if name), None)
    return None if part.is_group or part.is_compact else queue, list(part.ports)


def _describe_part(state: State, options: Options, part: Part, verb: str) -> str:
    """Return a box's tooltip."""
    total = "at least " * (state.is_partial or part.is_partial) + pluralize(part.count, options.noun)
    status = part.status and f" ({part.status})"
    return f"{short_name(part.name)}{status} {verb} {total}{' here' * (part.is_group and bool(part.ports))}."


def _draw_compact(state: State, part: Part, after: str = "") -> Pen:
    """Return a pen with a box that has no dots. Its status or server follows its name if there is room."""
    pen, box, client = _start_box(part, 32, after), part.box, part.clients[0]
    pad = 12 if box.w > 126 else 8
    _draw_name(pen, state, part.name, box.x + pad, box.y + 18, box.w - 2 * pad)
    is_placed = len(state.servers) > 1 and client.server and not part.is_group
    aside = part.status or (f"on {client.server}" if is_placed else "")
    room = box.w - 2 * pad - text_width(_NAMES.get(part.name, part.name), "t14 w6") - 6
    if aside and text_width(aside, "t11") <= room and all(text != aside for text, _, _ in part.lines):
        pen.label("status", box.right - pad, box.y + 18, aside, "t11 ink3 end", max_width=room)
    return pen


def _start_box(part: Part, top: float, after: str = "") -> Pen:
    """Return a pen with a part's frame, and its lines from `top` on. Counts wait for the trip `after`."""
    pen, box, status = Pen(part.key), part.box, part.status
    colour = "dead" if status in DEAD else "ink3" if status else "ink2"
    draw_frame(pen, box, colour, status not in ("", "exited"))
    pad, pitch = 12 if box.w > 126 else 8, SMALL_LINE if part.is_compact else LINE
    for i, (text, classes, count) in enumerate(part.lines):
        y = box.y + top + pitch * i
        room = box.w - 2 * pad - (text_width(count, "t11") + 5 if count else 0)
        if " " in text:  # words, whose beginning matters
            text = fit(text, room, "t11")
        elif text_width(text, "t11") > room:
            text = _drop_shared_tokens(text, [other for other, _, _ in part.lines], room)
        font = f"t11 ink2 {classes}" if classes and text_width(text, f"t11 {classes}") <= room else "t11 ink2"
        pen.label(f"line/{i}", box.x + pad, y, fit_subject(text, room, font), font)
        if count:
            pen.label(f"count/{i}", box.right - pad, y, count, "t11 num end", after=after)
    return pen


def _drop_shared_tokens(subject: str, others: list[str], room: float) -> str:
    """Return the part of a subject that differs from the others that would be shortened to the same text."""
    short = fit_subject(subject, room, "t11")
    alike = [each.split(".") for each in others if fit_subject(each, room, "t11") == short]
    tokens = subject.split(".")
    start = next((i for i, token in enumerate(tokens) if any(o[i : i + 1] != [token] for o in alike)), None)
    return subject if start is None else fit("…" * bool(start) + ".".join(tokens[start:]), room - 1, "t11")


def _draw_name(pen: Pen, state: State, name: str, x: float, y: float, room: float) -> None:
    pen.label("name", x, y, *fit_name(_NAMES.get(name, name), state.clients, room))


def _draw_sender(state: State, options: Options, part: Part) -> Iterator[Mark]:
    """Yield a sender's box, and the messages that it is retrying."""
    title = _describe_part(state, options, part, "sent")
    if part.is_compact:
        yield _draw_compact(state, part).group(title, opens=["sequence"])
        return
    pen, box, client = _start_box(part, 43), part.box, part.clients[0]
    _draw_name(pen, state, part.name, box.x + (12 if box.w > 126 else 8), box.y + 25, box.w - 18)
    yield pen.group(title, opens=["sequence"])
    waiting = [] if part.is_group else sorted(client.retrying.items())[: int((box.w - 12) // PITCH)]
    bottom = box.bottom - part.footer
    if 0 < len(waiting) < len(client.retrying):
        waiting.pop()
        more = format_more(len(client.retrying) - len(waiting))
        yield label(
            f"msg/{part.key}/more", box.right - 10 - PITCH * len(waiting), bottom - 17, more, "t11 end"
        )
    for i, (number, message) in enumerate(waiting):
        at = box.right - 22 - PITCH * i, bottom - 21
        title = f"{name_message(options, number)} is not confirmed, so it will be sent again."
        yield draw_dot(f"msg/{part.key}/{number}", at, number, "retry", title, message)


def _draw_receiver(state: State, options: Options, part: Part) -> Iterator[Mark]:
    """Yield a receiver's box, and the messages in it."""
    box, client, title = part.box, part.clients[0], _describe_part(state, options, part, "received")
    if part.is_compact:
        yield _draw_compact(state, part, client.arrival).group(title, opens=_choose_view(client))
        return
    if part.is_group:
        client = max(part.clients, key=lambda c: (bool(c.working), c.last.t if c.last else 0))
    item = client.working[0] if client.working else client.last
    if part.status in DEAD and item and not _is_left_behind(state, item):
        item = None
    trip, x = item.trip if item and not part.status else "", locate_dot(part)
    pen, room = _start_box(part, HEAD + 10, trip), box.right - part.inset - x - 26
    is_worker = not part.is_group and (client.reports_work or bool(client.working))
    if options.client_slot[0] and not (is_worker or part.is_group):
        counts = {"received": client.received} | ({"missed": client.missed} if client.missed else {})
        for i, (word, count) in enumerate(counts.items()):
            y, after = (
                box.y + (19 + 14 * i if client.missed else 25),
                client.miss if i else item.trip if item else "",
            )
            pen.label(
                word, box.right - 12, y, f"{word}: {format_total(state, count)}", "t12 ink2 end", after=after
            )
        room -= 116
    status = part.status
    if is_worker and not status:
        status = _describe_load(client, part.shows_buffer)
    elif item and not is_worker and (number := state.find_number(item)):
        text = f"{status}, got #{number}".removeprefix(", ")
        if text_width(text, "t11") <= room:
            status = text
        elif status not in DEAD:
            item = None  # without those words, its dot would look like a count
    _draw_name(pen, state, part.name, x + 20, box.y + (19 if status or is_worker else 25), room)
    if status:
        pen.label("status", x + 20, box.y + 33, status, "t11 ink2", max_width=room, after=trip)
    pen.circle("seat", x, box.y + 20, 12, "edge line dots", 1.5)
    if status in DEAD and item is None:
        pen.path("cross", cross(x, box.y + 20, 5), "edge dead round", 2)
    yield pen.group(title, opens=_choose_view(client))
    contents = _draw_contents(state, options, part, item, has_bar=is_worker and not status)
    yield Group(key=f"in/{part.key}", marks=[contents], x=box.x, y=box.y)


def _is_left_behind(state: State, item: Item) -> bool:
    """Return whether a crashed client's message is lost, or has not been delivered again yet."""
    consumer = state.ledger.find(item.stream, item.consumer)
    cell = consumer.cells.get(item.seq) if consumer else None
    is_due = cell is not None and cell.waits and cell.attempt == item.attempt
    return is_due or (item.state == "abandoned" and not item.is_kept)


def _draw_contents(state: State, options: Options, part: Part, item: Item | None, has_bar: bool) -> Mark:
    """Return a receiver's present or latest message, its progress and its buffer, relative to its box."""
    pen, x = Pen(f"msg/{part.key}"), locate_dot(part) - part.box.x
    if has_bar:
        bar = f"M{px(x + 23)} 29H{px(part.box.w - part.inset - 15)}"
        pen.path("track", bar, "edge odd round", 6)
        if item and item.state == "started":
            span = round(item.t, 3), round(item.t + item.seconds, 3)
            pen.path(f"bar/{item.serial}", bar, "edge flight round", 6, span=span, after=item.trip)
    if item:
        # Short work may be over before its dot arrives, so that dot stays until the next one replaces it.
        is_brief = not part.shows_buffer and (part.is_group or item.seconds < 3 * STREAM_LEG_TIME)
        pen.add(_draw_item(state, options, f"{pen.key}/{'latest' if is_brief else item.serial}", item, x))
    if not part.shows_buffer:
        return pen.group()
    _draw_buffer(pen, state, options, part.clients[0], x)
    # Every core message takes two legs, so the work is shown that much later, and for its full time.
    return pen.group(lag=0 if part.status else 2 * CORE_LEG_TIME)


def locate_dot(part: Part) -> float:
    """Return the x of the message that a receiver is working on, or has received last."""
    return part.box.right - part.inset - _NAME_WIDTH - 20 if part.shows_buffer else part.box.x + 21


def _describe_load(client: Client, shows_buffer: bool) -> str:
    """Return the words that replace a worker's progress bar, or ""."""
    if client.working and client.buffer and not shows_buffer:
        return f"{format_int(len(client.buffer))} waiting"
    return "working" if client.working and not client.working[0].seconds else ""


def _draw_buffer(pen: Pen, state: State, options: Options, client: Client, x: float) -> None:
    """Draw the dots that queue up to the left of `x`, and a count of those that do not fit."""
    items, room = [*client.working[1:], *client.buffer], int((x - 22) // PITCH)
    shown = items if len(items) <= room else items[: room - 1]
    for i, item in enumerate(shown, 1):
        pen.add(_draw_item(state, options, f"{pen.key}/{item.serial}", item, x - 4 - PITCH * i, True))
    if rest := len(items) - len(shown):
        text = "…" if len(client.buffer) >= MAX_HELD else format_more(rest)
        pen.label("more", x + 11 - PITCH * room, 24, text, "t11 w6 end")
    elif not (items or client.working or client.status) and (
        not client.last or state.now - client.last.t > _IDLE_TIME
    ):
        pen.label("idle", x - 22, 24, "idle", "t12 ink3 end")


def _draw_item(
    state: State, options: Options, key: str, item: Item, x: float, is_queued: bool = False
) -> Mark:
    """Return the dot of a message at its receiver."""
    consumer = state.ledger.find(item.stream, item.consumer)
    cell = consumer.cells.get(item.seq) if consumer else None
    if item.state == "started":
        colour, words = "retry" if item.attempt > 1 else "flight", "is being worked on"
    elif item.state in ("failed", "abandoned", "dropped"):
        colour, words = "retry later" if item.is_kept else "dead", "was not finished here"
    elif is_queued:
        colour, words = "stored", "waits in this client's buffer"
    elif item.state == "finished":
        colour, words = "done", "is done"
    else:
        outcome = consumer.shown(cell, state.now) if consumer and cell else ""
        colour, words = _OUTCOMES.get(outcome, ("done", "was received"))
    number = state.find_number(item)
    return draw_dot(
        key, (x, 20), number, colour, f"{name_message(options, number)} {words}.", item.message, item.trip
    )


def _choose_view(client: Client) -> list[str]:
    """Return the view, and its filters, that shows a receiver in detail."""
    item = client.working[0] if client.working else client.last
    if item and item.consumer and not item.stream.startswith(("KV_", "OBJ_")):
        return ["acks", item.stream, item.consumer]
    if queue := find_queue(client):
        return ["queue", queue[0]]
    return ["sequence" if item and item.stream else "routing"]
