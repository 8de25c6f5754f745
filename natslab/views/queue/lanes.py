"""Draw the rows of the queue view: each member's name, its messages as dots or a bar, and its count."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from natslab._util.text import format_int, format_wait, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Frame
from natslab.drawing.pen import path, rect
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import px
from natslab.drawing.text import sanitize_text, short_name, text_width
from natslab.views import _parts as parts
from natslab.views._consumer_rows import Status
from natslab.views._fates import find_fate
from natslab.views.queue.listing import format_losses, server_of
from natslab.views.queue.outcomes import (
    COLOURS,
    IN_FLIGHT,
    LOST,
    RECEIVED,
    Outcomes,
    find_paces,
    find_slow,
)
from natslab.views.queue.plan import Panel, Row
from natslab.views.queue.rounds import count_round
from natslab.views.queue.state import Brick, Group, Lane, State, gets_all, was_killed
from natslab.views.queue.summary import departure_verb, format_spread

EARLIER = "flight faint"  # the colour of the messages before the latest round
MAX_NAME_SHARE = 0.42  # of a row's width, up to which the names have a column of their own
MIN_BEAD, MAX_BEAD = 7.0, 14.0  # pixels for each message, if a bar is drawn as a row of small dots
MAX_NOTABLE, MAX_OPENED = 3, 60  # single messages below a bar; the parts of a row that a click lists
_COUNT = "t16 w6 num"


class Lanes:
    """Draws the rows of all panels on one scale, in `width` pixels. `totals` has the groups' outcomes."""

    def __init__(self, state: State, panels: list[Panel], width: float, is_busy: bool) -> None:
        self.state, rows = state, [row for panel in panels for row in panel.rows]
        self.outcomes = {name: Outcomes(state, group) for name, group in state.groups.items()}
        self.slow = {id(lane) for group in state.groups.values() for lane in find_slow(state, group)}
        self.totals = self.count([row for panel in panels if panel.groups for row in panel.rows])
        self.round = count_round(state)
        members = [row for panel in panels if panel.groups for row in panel.rows if not row.is_rest]
        self.largest = max((row.count for row in members), default=0)
        longest = max(text_width(sanitize_text(row.name), parts.NAME) * (not row.is_rest) for row in rows)
        self.name_width = max(longest + 2, 28) if longest <= MAX_NAME_SHARE * width else 0
        digits = len(format_int(max(row.count for row in rows)))
        self.count_width = text_width("0" * max(2, digits), _COUNT) * (1 + bool(self.round)) + 4
        self.count_width += 10 * bool(self.round)  # for the sign and the gap
        track = width - (self.name_width + self.count_width + 24 if self.name_width else 0)
        self.dots_per_line = max(2, int((track + 7) // parts.DOT_PITCH))
        fits = self.largest <= self.dots_per_line * (2 if len(members) <= 4 and not panels[1:] else 1)
        is_listed = all(row.lane and len(row.lane.bricks) == row.count for row in members)
        self.has_dots = fits and is_listed and not is_busy
        self.copies: dict[str, list[str]] = {}  # message -> the keys of its dots
        for group, lane in (pair for row in rows for pair in row.lanes if self.has_dots):
            for brick in lane.bricks:
                copies = self.copies.setdefault(brick.id.partition("#")[0], [])
                copies.append(f"msg/{name_copy(group, lane, brick)}")

    def count(self, rows: list[Row]) -> Counter[str]:
        """Return the numbers of these rows' messages by outcome."""
        counts: Counter[str] = Counter()
        for group, lane in (pair for row in rows for pair in row.lanes):
            counts.update(self.outcomes[group.name].counts[lane.label] if group else {})
        return Counter({outcome: counts[outcome] for outcome in COLOURS if counts[outcome] > 0})

    def draw(self, row: Row) -> Element:
        """Return a row: on one line if all names are short, or else with its messages below its name."""
        key, lane, group = row.key, row.lane, row.lanes[0][0] if row.lanes else None
        is_gone = bool(row.lanes) and all(each.gone for _, each in row.lanes)
        font = "t14 ink2" if row.is_rest else "t14 ink3 strike" if is_gone else parts.NAME
        details = {"messages": row.count, "lost": sum(each.lost for _, each in row.lanes)}
        name = boxes.group(
            key,
            boxes.text(f"{key}/name", row.name or "unnamed", font),
            title=self._describe_row(row, group),
            state=details | ({"state": lane.gone or "open"} if lane else {}),
            classes="card" if row.parts else "",
        )
        recent = lane.count - lane.before if lane and group and self.round else 0
        count = boxes.text(f"{key}/count", format_int(row.count), _COUNT + " ink3" * is_gone)
        gain = boxes.text(f"{key}/round", f"+{format_int(recent)}" * bool(recent), "t12 ink2 num")
        count = boxes.wrap(boxes.pad(gain, top=2), count)
        remarks, track = list(self._draw_remarks(row, group)), self._draw_track(row, group)
        notable = list(self._draw_notable(group, lane)) if lane and group and not self.has_dots else []
        opened = boxes.wrap(*self._draw_parts(row)) if self.state.selection == key else None
        track = None if len(notable) == row.count else track
        if row.is_rest or not self.name_width:
            heading = boxes.spread(boxes.wrap(name, *remarks, gap=8, line_gap=2), count)
            return boxes.stack(heading, track, boxes.wrap(*notable), opened, gap=3)
        height = 2 * parts.DOT_RADIUS if self.has_dots else 22
        below = boxes.wrap(*remarks, *notable, gap=8)
        middle = boxes.stack(_centre(track or below, height), below if track else None, opened, gap=2)
        figure = _centre(boxes.spread(boxes.figure(1, lambda at: (), width=0), count, gap=0), height)
        cells = (_centre(name, height), self.name_width), (middle, None), (figure, self.count_width)
        return boxes.row(*cells, gap=12, align="start")

    def _describe_row(self, row: Row, group: Group | None) -> str:
        name, lane, messages = short_name(row.name), row.lane, pluralize(row.count, "message")
        if lane is None:
            return f"{name}: {messages}." + " Click to list them." * bool(row.parts)
        if group is None:
            return f"{name} is not in a queue group, so it gets its own copies ({messages})."
        title = f"{name} received {format_int(lane.count)} of {pluralize(group.total, 'message')}."
        return title + f" Lost: {format_losses(lane)}." * bool(lane.lost)

    def _draw_remarks(self, row: Row, group: Group | None) -> Iterator[Element]:
        """Yield what sets a row apart: badges for trouble, then its server, and when it joined or left."""
        key, lane, lanes = row.key, row.lane, [each for _, each in row.lanes]
        badges = {
            "killed": (sum(was_killed(self.state, each) for each in lanes), "dead"),
            "slow": (sum(each.slow or id(each) in self.slow for each in lanes), "ink"),
        }
        for word, (count, colour) in badges.items():
            if count:
                font = "t12 w6 ground" if colour == "ink" else f"t12 w6 on {colour}"
                yield parts.chip(f"{key}/{word}", word if lane else f"{count} {word}", f"fill {colour}", font)
        remarks = []
        if lane is None:
            kind = "consumer" if group and group.consumer else "group"
            noun = "member" if key.startswith("hull/") else kind
            size = pluralize(len(row.parts), noun) * (not row.is_rest)
            remarks += [size, format_spread(row.parts)] if row.parts[1:] else []
        else:
            place = server_of(self.state, lane)
            remarks.append(place and f"on {place}")
            if self.slow and group and (pace := find_paces(self.state, group).get(lane.label)):
                remarks.append(f"{format_wait(round(pace.wait * 1e9))} to ack")
            is_core = group is not None and not group.consumer
            if lane.gone:
                after = f"after message {format_int(lane.left_after)}" * is_core
                verb = departure_verb(lane, find_fate(self.state, lane.client))
                remarks.append(after if badges["killed"][0] else f"{verb} {after}".strip())
            elif is_core and lane.joined_after:
                remarks.append(f"joined after message {format_int(lane.joined_after)}")
            elif group is None and lane.count:
                remarks.append("gets every message" if gets_all(self.state, lane) else "gets its own copies")
        if lost := sum(each.lost for each in lanes):
            remarks.append(f"{format_int(lost)} lost")
        if text := ", ".join(filter(None, remarks)):
            yield boxes.text(f"{key}/remark", text, parts.REMARK)

    def _draw_parts(self, row: Row) -> Iterator[Element]:
        for part in row.parts[:MAX_OPENED]:
            runs = [(part.name, "t12"), (f"  {format_int(part.count)}", parts.COUNT)]
            yield parts.chip(f"part/{part.key}", runs, parts.PLAIN)
        if rest := row.parts[MAX_OPENED:]:
            yield boxes.text(f"{row.key}/unlisted", f"and {format_int(len(rest))} more", "t12 ink3")

    def _draw_track(self, row: Row, group: Group | None) -> Element | None:
        """Return a row's messages. A plain subscriber is not on the members' scale, so it gets no bar."""
        if row.is_rest or not row.count:
            return None
        if not (self.has_dots and (lane := row.lane)):
            return self._draw_bar(row) if group else None
        bricks = lane.bricks
        if group is None and lane.count > min(self.dots_per_line, len(bricks)):
            bricks = bricks[len(bricks) - min(len(bricks), max(0, self.dots_per_line - 3)) :]
        hidden = lane.count - len(bricks)
        pill = parts.dot_range(f"{row.key}/earlier", f"{format_int(hidden)} more") if hidden else None
        return parts.dot_row(pill, *(self._draw_dot(group, lane, brick) for brick in bricks))

    def _draw_bar(self, row: Row) -> Element:
        """Return a row's messages by outcome: a small dot for each if there is room, and otherwise a bar."""
        key, counts = f"bar/{row.key}", self.count([row])
        earlier = min(counts[RECEIVED], row.lane.before) if row.lane and self.round else 0
        counts[RECEIVED] -= earlier
        segments = [("earlier", EARLIER, earlier), *((word, COLOURS[word], n) for word, n in counts.items())]

        def draw(at: Frame) -> Iterator[Mark]:
            # The scale grows in steps, so that bars usually grow instead of being rescaled.
            step = max(1, 10 ** (len(str(self.largest)) - 1) // 4)
            x, unit = at.left, min(MAX_BEAD, (at.right - at.left) / (self.largest + -self.largest % step))
            for word, colour, n in (segment for segment in segments if segment[2]):
                paint = "ghost" if colour == "ghost" else f"fill {colour}"
                if unit >= MIN_BEAD:
                    yield path(f"{key}/{word}", _trace_beads(x, at.y, unit, n), paint)
                else:
                    width = max(2, n * unit)
                    yield rect(f"{key}/{word}", min(x, at.right - width), at.top, width, 12, paint, 3)
                x += n * unit

        title = ", ".join(f"{format_int(n)} {word}" for word, n in self.count([row]).items())
        title = f"{short_name(row.name)}: {title}."
        return boxes.group(key, boxes.figure(12, draw), title=title, state={"messages": row.count})

    def _draw_notable(self, group: Group, lane: Lane) -> Iterator[Element]:
        """Yield the dots of a member's latest messages that were lost, delivered twice or given up."""
        outcomes, kept = self.outcomes[group.name], {brick.n for brick in lane.bricks}
        bricks = [Brick(f"{group.name}#{n}", n, "lost", 0, 0) for n in lane.numbers if n not in kept]
        for brick in lane.bricks if lane.lost or group.consumer else ():
            if brick.attempt > 1 or COLOURS[outcomes.find(lane, brick).words] in ("retry", "dead"):
                bricks.append(brick)
        yield from (self._draw_dot(group, lane, brick) for brick in bricks[-MAX_NOTABLE:])

    def _draw_dot(self, group: Group | None, lane: Lane, brick: Brick) -> Element:
        status = self.outcomes[group.name].find(lane, brick) if group else Status(RECEIVED)
        key = f"msg/{name_copy(group, lane, brick)}"
        return parts.dot(
            key,
            f"{brick.n or ''}{' again' * (brick.attempt > 1)}",
            COLOURS[status.words].partition(" ")[0],
            span=status.span,
            opacity=0.5 if status.words == IN_FLIGHT else 1.0,
            title=describe_brick(self.state, lane, brick, status.words),
            state={"message": brick.n, "state": status.words},
            light=[copy for copy in self.copies.get(brick.id.partition("#")[0], ()) if copy != key],
            message=f"{group.stream} {brick.n}" if group and group.consumer else brick.id,
        )


def name_copy(group: Group | None, lane: Lane, brick: Brick) -> str:
    """Return the end of the keys of one copy of a message; one client may be in several groups."""
    return f"{brick.id}@{lane.label}/{group.name if group else ''}"


def _centre(element: Element, height: float) -> Element:
    """Return the element in the middle of a line of at least this height."""
    return boxes.row((element, None), (boxes.figure(height, lambda at: ()), 0), gap=0)


def _trace_beads(x: float, y: float, pitch: float, count: int) -> str:
    """Return one SVG path for a row of small circles, which is much cheaper than a mark for each."""
    r = pitch * 0.43
    arc, base = f"A{px(r)} {px(r)} 0 0 1 ", px(y)
    ends = ((px(x + i * pitch), px(x + i * pitch + 2 * r)) for i in range(count))
    return "".join(f"M{left} {base}{arc}{right} {base}{arc}{left} {base}Z" for left, right in ends)


def describe_brick(state: State, lane: Lane, brick: Brick, outcome: str) -> str:
    """Return the tooltip sentence that says what happened to one copy of a message."""
    start, receiver = f"Message {brick.n}" if brick.n else "A message", short_name(lane.label)
    if message := state.messages.get(brick.id):
        sender = f" from {short_name(message.client)}" if message.client else ""
        start += f", {short_name(message.subject)}{sender}"
    if outcome == LOST:
        return f"{start}: lost, because it was sent to {receiver} but never read."
    if outcome == IN_FLIGHT:
        return f"{start}: in flight to {receiver}."
    if outcome != RECEIVED:
        return f"{start}: delivery {brick.attempt} went to {receiver}; {outcome}."
    took = f" after {1000 * (brick.t - brick.sent):.1f} ms" if brick.t > brick.sent else ""
    return f"{start}: delivered to {receiver}{took}."
