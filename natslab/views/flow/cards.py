"""Draw the clients: their cards, and the messages that wait in them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from natslab._util.text import format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Block, Element, Frame
from natslab.drawing.pen import Pen, circle, path
from natslab.drawing.scene import Group, Mark
from natslab.drawing.shapes import cross, px
from natslab.drawing.text import short_name, text_width
from natslab.tape.work import MAX_HELD
from natslab.views import _parts as parts
from natslab.views.flow.canvas import Canvas, behind, delay, draw_frame, draw_scope, headed, locate
from natslab.views.flow.clients import find_queue
from natslab.views.flow.details import list_members
from natslab.views.flow.dots import (
    CORE_LEG_TIME,
    STREAM_LEG_TIME,
    draw_dot,
    format_more,
    format_sign,
    name_message,
)
from natslab.views.flow.labels import TextLine, format_total
from natslab.views.flow.model import LONG_NAME, Part, Row
from natslab.views.flow.state import DEAD, DEFAULTS, Client, Item, Options, State

PADDING = 12, 6
_SEAT = 2 * parts.DOT_RADIUS
_IDLE_TIME = 0.3  # seconds; the word would flash in shorter pauses
_NAMES = {"hold": "you --hold"}  # the connection that commands use for that flag
_NAME_WIDTH, _MIN_BUFFER = 92, 90  # of a worker's name and progress bar, and of the buffer beside them
#: A cell's state in the ledger -> the colour and the words of its dot at the receiver.
_OUTCOMES = {
    "flight": ("flight", "is not acked yet"),
    "nak": ("retry", "is due again"),
    "expired": ("retry", "is due again"),
    "terminated": ("dead", "was terminated"),
    "exhausted": ("dead", "has reached max_deliver"),
}


def draw_card(canvas: Canvas, part: Part, ends: Sequence[str] = (), suffix: str = "") -> Element:
    """Return a client's or a group's card. With `ends`, it lists only the messages that have passed these."""
    state, options, client, key = canvas.state, canvas.plan.options, part.clients[0], part.key + suffix
    ends = ends or list(part.ends)
    after = "" if part.is_sender or part.is_group else client.arrival
    scopes = (entry.scope for row in canvas.plan.rows for entry in row.consumers if entry.key in ends)
    body = [draw_scope(key, max(scopes, default=""))]
    if part.has_seat:
        head = _draw_seat(canvas, part)
    else:
        aside = part.status or (f"on {client.server}" if len(state.servers) > 1 and client.server else "")
        if part.is_group:
            aside = pluralize(len(part.clients), "client") if "*" in part.name else ""
        elif not part.status and (canvas.plan.has_replicas or options.is_live_system):
            aside = ""
        status = boxes.text(f"{key}/status", aside, "t12 w6" if part.status in DEAD else "t12 ink3")
        head = headed(boxes.text(f"{key}/name", _NAMES.get(part.name, part.name), parts.NAME), status)
    if part.is_group and (state.selection == key or part.name in state.of):
        body.append(boxes.pad(list_members(canvas, part, f"{key}/member"), top=4))
    elif part.is_sender and client.retrying and not (part.is_group or suffix):
        body.append(canvas.reserve(_SEAT + 4, lambda at: _draw_retries(options, part, at)))
    colour = "dead" if part.status in DEAD else "ink3" if part.status else "ink2"
    counts = _draw_counts(canvas, key, head, _choose_lines(canvas, part, ends), after)
    content = boxes.stack(counts, *body, None if suffix else _reserve_controls(canvas, part), gap=0)
    face = behind(
        boxes.pad(content, *PADDING, *PADDING),
        lambda at: draw_frame(key, at, colour, part.status not in ("", "exited")),
    )
    title = _describe_part(state, options, part)
    if part.is_group and not part.has_seat:
        return boxes.group(key, face, title=title, classes="card")
    return boxes.group(key, face, title=title, opens=["sequence"] if part.is_sender else _choose_view(client))


def draw_dropped(canvas: Canvas, row: Row) -> Element:
    """Return the place where a subject's dropped messages end, with the latest of them."""
    channel, options, key = row.channel, canvas.plan.options, f"dropped/{row.key}"
    message = channel.last_dropped
    assert message is not None
    total = format_total(canvas.state, channel.dropped, channel.is_sampled or channel.is_partial)
    title = f"{name_message(options, message.number)} on {short_name(message.subject)} reached nobody."
    sign = (
        format_sign(message.number * bool(options.height)) or "×"
    )  # beside a count, a number looks like one
    after = f"drop/{message.id}"

    def draw(at: Frame) -> list[Mark]:
        return [draw_dot(f"msg/{key}", (at.x, at.y), sign, "dead", title, message.id, after)]

    seat = canvas.reserve(_SEAT, draw, f"seat/nobody/{row.key}")
    content = boxes.row((seat, _SEAT), (delay(boxes.text(key, f"{total} to nobody", "t12"), after), None))
    return locate(f"nobody/{row.key}", boxes.pad(content, PADDING[0], 2, 6, 2))


def _choose_lines(canvas: Canvas, part: Part, ends: Sequence[str]) -> list[TextLine]:
    """Return a card's lines about these ends. They repeat the rows' names only to tell short ones apart."""
    rows = [row for end, row in canvas.plan.map_ends().items() if end in ends]
    names = {text for row in rows for text in (row.channel.label, *row.remarks)}
    names |= {f"via {entry.label}" for row in rows for entry in row.consumers if not ends[1:]}
    lines = [line for end, line in part.lines if not end or end in ends]
    repeats = [line for line in lines if line.text in names and line.count]
    is_brief = len(ends) > 1 and all(len(line.text) <= LONG_NAME for line in repeats)
    has_others = any(end in ends and line.font == "mono" and line not in repeats for end, line in part.lines)
    if not repeats or is_brief or has_others:
        return lines
    total = sum(int("".join(filter(str.isdigit, line.count))) for line in repeats)
    count = format_total(canvas.state, total, any(line.count.endswith("+") for line in repeats))
    rest = (line for line in lines if line not in repeats)
    return [TextLine("sent" if part.is_sender else "received", "", count), *rest]


def _draw_counts(canvas: Canvas, key: str, head: Element, lines: list[TextLine], after: str) -> Element:
    """Return a card's head and its lines. Their unit follows each count, or else heads the column.

    If that heading would take a line, a lone count takes it instead, below its subject.
    """
    noun = canvas.plan.options.noun
    unit = "msg" if noun == DEFAULTS.noun else noun
    digits = 3 * (canvas.state.mode == "live")  # so that the unit keeps its place while a count grows
    widths = [
        text_width(f"{each.text} {each.count.zfill(digits)} {unit}s", "t12") + 2
        for each in lines
        if each.count
    ]

    def measure(available: float) -> Block:
        block, is_beside = head(available), max(widths, default=0) <= available
        is_level = block.width + 6 + text_width(f"{unit}s", "t12") <= available
        is_below = not (is_beside or is_level or widths[1:])
        has_heading = not (is_beside or is_below)
        label = boxes.text(f"{key}/unit", f"{unit}s" * has_heading, parts.COUNT, "end")
        top = boxes.stack(lambda _: block, label, gap=-18 * is_level)
        own = "" if has_heading else unit
        body = (_draw_line(key, i, line, own, after, is_below) for i, line in enumerate(lines))
        return boxes.stack(top, *body, gap=0)(available)

    return measure


def _draw_line(key: str, index: int, line: TextLine, unit: str, after: str, is_below: bool) -> Element:
    """Return a subject or a few words, with their count and its `unit` on the right, or below them."""
    suffix = f" {unit}{'s' * (line.count != '1')}" if unit and line.count else ""
    number = boxes.text(f"{key}/count/{index}", [(line.count, "t12 num"), (suffix, "t12 ink3")], align="end")
    taken = 0 if is_below else text_width(line.count + suffix, "t12") + 0.1
    subjects = boxes.text(f"{key}/subjects/{index}", line.subjects, "t12 ink3")

    def measure(available: float) -> Block:
        # A subject stays on one line if that takes only the narrower font.
        is_tight = text_width(line.text, "t12") <= available - taken - 5 < text_width(line.text, "t12 mono")
        font = "" if is_tight and line.font == "mono" else line.font
        text = "" if is_below and line.text in ("sent", "received") else line.text  # the arrow shows that
        words = boxes.text(f"{key}/line/{index}", text, f"t12 ink2 {font}".strip())
        words = boxes.wrap(words, subjects, gap=8, line_gap=0) if line.subjects else words
        if is_below:
            return boxes.stack(words, delay(number, after), gap=0)(available)
        return boxes.row((words, None), (delay(number, after), taken), gap=5, align="start")(available)

    return measure


def _describe_part(state: State, options: Options, part: Part) -> str:
    """Return a card's tooltip."""
    total = "at least " * (state.is_partial or part.is_partial) + pluralize(part.count, options.noun)
    status, verb = part.status and f" ({part.status})", "sent" if part.is_sender else "received"
    return f"{short_name(part.name)}{status} {verb} {total}{' here' * (part.is_group and bool(part.ends))}."


def _reserve_controls(canvas: Canvas, part: Part) -> Element | None:
    """Return the room for a client's controls. That for buttons outlasts a crash, so nothing moves."""
    options = canvas.plan.options
    if part.is_group:
        return None
    if options.client_slot[1] and not part.is_sender:
        return canvas.reserve_slot(part.key, options.client_slot)
    if not options.button_slot[0] or part.name == "you":  # all commands share that client
        return None
    if part.status in ("", "frozen"):
        return boxes.pad(canvas.reserve_slot(part.key, options.button_slot), top=3)
    is_kept = part.status in DEAD or options.is_live_system
    return boxes.figure(options.button_slot[1] + 3, lambda _: []) if is_kept else None


def _draw_retries(options: Options, part: Part, at: Frame) -> Iterator[Mark]:
    """Yield the messages that a sender is retrying."""
    retrying = sorted(part.clients[0].retrying.items())
    pitch = parts.dot_width(format_sign(retrying[-1][0])) + 2
    for i, (number, message) in enumerate(retrying[: max(1, int((at.right - at.left + 2) // pitch))]):
        title = f"{name_message(options, number)} is not confirmed, so it will be sent again."
        place = at.right + 1 - pitch * (i + 0.5), at.y + 1
        yield draw_dot(f"msg/{part.key}/{number}", place, format_sign(number), "retry", title, message)


def _draw_seat(canvas: Canvas, part: Part) -> Element:
    """Return a receiver's buffer, its present or latest message, its name, and its progress or status."""
    state, options, key = canvas.state, canvas.plan.options, part.key
    client = max(part.clients, key=lambda c: (bool(c.working), c.last.t if c.last else 0))
    item = client.working[0] if client.working else client.last
    if part.status in DEAD and item and not _is_left_behind(state, item):
        item = None
    is_worker = not part.is_group and (client.reports_work or bool(client.working))
    # A consumer's backlog is in its stream.
    has_buffer = is_worker and client.reports_work and any(each.since for each in client.interests.values())
    has_buffer &= not options.is_live_system or bool(client.patterns)
    trip = item.trip if item and not part.status else ""
    name = boxes.text(f"{key}/name", _NAMES.get(part.name, part.name), parts.NAME)
    has_totals = options.client_slot[0] and not (is_worker or part.is_group)
    totals = _draw_totals(state, part, trip) if has_totals else None

    def measure(available: float) -> Block:
        room = available - _SEAT - 8 - max(_NAME_WIDTH, text_width(part.name, parts.NAME))
        buffer = room if has_buffer and room >= _MIN_BUFFER else 0
        status = part.status or (_describe_load(client, bool(buffer)) if is_worker else "")
        if item and not is_worker and (number := state.find_number(item)):
            status = f"{status}, got #{number}".removeprefix(", ")  # or else its dot would look like a count

        def draw_ring(at: Frame) -> Iterator[Mark]:
            yield circle(f"{key}/seat", at.x, at.y, parts.DOT_RADIUS - 1, "edge line dots", 1.5)
            if part.status in DEAD and item is None:
                yield path(f"{key}/cross", cross(at.x, at.y, 5), "edge dead round", 2)

        def draw_contents(at: Frame) -> list[Mark]:
            pen, x = Pen(f"msg/{key}"), buffer + _SEAT / 2
            if is_worker and not status:
                y, is_rested = at.bottom - at.top - 9, not item or state.now - item.t > _IDLE_TIME
                if buffer and is_rested and not (client.working or client.buffer):
                    pen.label("idle", x + 22, y + 4, "idle", "t12 ink3")
                else:
                    _draw_progress(pen, item, f"M{px(x + 25)} {px(y)}H{px(available - 3)}")
            if item:
                # Short work may be over before its dot arrives, so that dot stays until the next one comes.
                is_brief = not buffer and (part.is_group or item.seconds < 3 * STREAM_LEG_TIME)
                item_key = f"{pen.key}/{'latest' if is_brief else item.serial}"
                pen.add(_draw_item(state, options, item_key, item, x))
            if buffer:
                _draw_buffer(pen, state, options, client, x)
            # Every core message takes two legs, so the work is shown that much later, and for its full time.
            lag = 2 * CORE_LEG_TIME if buffer and not part.status else 0
            return [Group(key=f"in/{key}", marks=[pen.group(lag=lag)], x=at.left, y=at.top)]

        below = delay(boxes.text(f"{key}/status", status, "t12 ink2"), trip)
        texts = boxes.stack(name, below if status else boxes.figure(17, lambda _: []), gap=-2)
        ring = boxes.pad(boxes.figure(34, draw_ring, width=_SEAT, key=f"seat/{key}"), buffer)
        cells = [(ring, buffer + _SEAT), (texts, None), *[(totals, min(120, available / 2.5))] * bool(totals)]
        block = boxes.row(*cells, align="start")(available)
        contents = canvas.reserve(block.height, draw_contents)
        return boxes.stack(lambda _: block, contents, gap=-block.height)(available)

    return measure


def _draw_totals(state: State, part: Part, trip: str) -> Element:
    """Return how many messages a subscriber has received, and missed while it was away."""
    client = part.clients[0]
    totals = [("received", client.received, trip)] + [("missed", client.missed, client.miss)] * bool(
        client.missed
    )
    texts = (
        delay(boxes.text(f"{part.key}/{word}", f"{word}: {format_total(state, n)}", "t12 ink2", "end"), after)
        for word, n, after in totals
    )
    return boxes.stack(*texts, gap=0)


def _draw_progress(pen: Pen, item: Item | None, bar: str) -> None:
    pen.path("track", bar, "edge odd round", 6)
    if item and item.state == "started":
        span = round(item.t, 3), round(item.t + item.seconds, 3)
        pen.path(f"bar/{item.serial}", bar, "edge flight round", 6, span=span, after=item.trip)


def _is_left_behind(state: State, item: Item) -> bool:
    """Return whether a crashed client's message is lost, or has not been delivered again yet."""
    consumer = state.ledger.find(item.stream, item.consumer)
    cell = consumer.cells.get(item.seq) if consumer else None
    is_due = cell is not None and cell.waits and cell.attempt == item.attempt
    return is_due or (item.state == "abandoned" and not item.is_kept)


def _describe_load(client: Client, shows_buffer: bool) -> str:
    """Return the words that replace a worker's progress bar, or ""."""
    if client.working and client.buffer and not shows_buffer:
        return f"{format_int(len(client.buffer))} waiting"
    return "working" if client.working and not client.working[0].seconds else ""


def _draw_buffer(pen: Pen, state: State, options: Options, client: Client, x: float) -> None:
    """Draw the dots that queue up to the left of `x`, and a count of those that do not fit."""
    items = [*client.working[1:], *client.buffer]
    pitch = max((parts.dot_width(format_sign(state.find_number(i))) for i in items[:9]), default=0) + 1.5
    room = int((x - 12) // pitch)
    shown = items if len(items) <= room else items[: room - 1]
    for i, item in enumerate(shown, 1):
        pen.add(_draw_item(state, options, f"{pen.key}/{item.serial}", item, x - 4 - pitch * i, True))
    if rest := len(items) - len(shown):
        text = "many" if len(client.buffer) >= MAX_HELD else format_more(rest)
        pen.label("more", x - 6 - pitch * (room - 0.5), 21, text, "t12 end")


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
    title = f"{name_message(options, number)} {words}."
    return draw_dot(key, (x, 17), format_sign(number), colour, title, item.message, item.trip)


def _choose_view(client: Client) -> list[str]:
    """Return the view, and its filters, that shows a receiver in detail."""
    item = client.working[0] if client.working else client.last
    if item and item.consumer and not item.stream.startswith(("KV_", "OBJ_")):
        return ["acks", item.stream, item.consumer]
    if queue := find_queue(client):
        return ["queue", queue[0]]
    return ["sequence" if item and item.stream else "routing"]
