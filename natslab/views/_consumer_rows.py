"""The state of each message at a consumer, in the words that the flow, acks and stream views share."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import NamedTuple

from natslab._util.text import format_int
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen, label, path
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import px
from natslab.drawing.text import fit, short_name, text_width
from natslab.tape.event import COPYING_CONSUMERS
from natslab.tape.ledger.records import Consumer, last_per_subject
from natslab.views._contract import ViewState

#: The words for each of the ledger's states of a message at a consumer. Without an ack on the tape, a message
#: that the consumer has settled may also have been terminated.
_WORDS = {
    "stored": "pending", "flight": "ack pending", "nak": "due again", "expired": "due again",
    "acked": "acked", "settled": "done", "terminated": "terminated", "exhausted": "reached max_deliver",
    "removed": "removed",
}  # fmt: skip
COLOURS = {
    "pending": "stored", "ack pending": "flight", "due again": "retry", "acked": "done", "done": "done",
    "delivered": "done", "terminated": "dead", "reached max_deliver": "dead", "removed": "ghost",
}  # fmt: skip
LEGEND_LINE = 14.0
_SIGN, _GAP = 13.0, 9.0  # the room for a legend entry's colour, and between two entries

Entry = tuple[str, str]  # of a legend: a colour, or "none" or "unknown" for those signs, and its words


class Status(NamedTuple):
    """A message's state at one consumer. `words` is "" if it is not known to be for that consumer."""

    words: str
    span: tuple[float, float] | None = None  # the wait before it can be delivered again, in tape seconds

    @property
    def colour(self) -> str:
        """The colour of its dot."""
        return COLOURS[self.words]

    def describe(self, message: str, consumer: Consumer) -> str:
        """Return a sentence about it, which begins with `message`."""
        verb = "has" if self.words.startswith("reached") else "is"
        return f"{message} {verb} {self.words} at {short_name(consumer.name)}."


def list_consumers(state: ViewState, stream: str) -> list[Consumer]:
    """Return a stream's consumers, except those through which the server feeds a mirror or source."""
    return [each for each in state.ledger.of_stream(stream) if not each.name.startswith(COPYING_CONSUMERS)]


def is_abandoned(state: ViewState, consumer: Consumer, seq: int) -> bool:
    """Return whether a view's story says that a message's latest worker has gone without answering it."""
    stream = state.observed.context.streams.get(consumer.stream) if state.observed else None
    record = stream.consumers.get(consumer.name) if stream else None
    return record is not None and record.fates.get(seq) == "gone"


def find_status(state: ViewState, consumer: Consumer, seq: int, has_worker_left: bool) -> Status:
    """Return a message's state at a consumer. It is due again as soon as its worker has left."""
    cell = consumer.cells.get(seq)
    words = _WORDS.get(consumer.shown(cell, state.now) if cell else state.ledger.status(consumer, seq), "")
    if words == "done" and not state.ledger.streams[consumer.stream].holds(seq):
        return Status("removed")  # perhaps by a purge, before any delivery
    if consumer.ack == "none" and words in ("acked", "done"):
        return Status("delivered")
    if cell is None:
        return Status(words)
    if words == "due again" and consumer.last_chance(cell):
        return Status("reached max_deliver")
    last, due = cell.last, consumer.due(cell)
    if last is None or due is None or due <= state.now:
        return Status(words)
    if has_worker_left and not consumer.last_chance(cell) and consumer.outlasts_wait(cell):
        words = "due again"
    return Status(words, (last.ended if cell.state == "nak" else last.since, due))


def is_excluded(state: ViewState, consumer: Consumer, seq: int) -> bool:
    """Return whether a message is known not to be for a consumer, because of its filter or its start."""
    subjects = state.ledger.streams[consumer.stream].subjects
    if seq in subjects and not consumer.wants(subjects[seq]):
        return True
    newest = last_per_subject(state.ledger, consumer) if consumer.newest and seq in subjects else ()
    is_replaced = any(other > seq and subjects[other] == subjects[seq] for other in newest)
    return is_replaced or seq < consumer.first


def count_progress(state: ViewState, consumers: list[Consumer]) -> dict[str, str]:
    """Return the totals of num_ack_pending and num_pending as text, with "≈" before an estimate."""
    ledger, exact = state.ledger, [state.ledger.find_undelivered(each) for each in consumers]
    pending = sum(
        ledger.count_undelivered(each) if count is None else count
        for each, count in zip(consumers, exact, strict=True)
    )
    return {
        "ack pending": format_int(sum(map(ledger.count_unacked, consumers))),
        "pending": "≈" * (None in exact) + format_int(pending),
    }


def draw_heading(pen: Pen, x: float, y: float, kind: str, name: str, room: float) -> None:
    """Draw "stream ORDERS" or the like within `room` pixels, in smaller type if necessary."""
    size = "t13" if text_width(f"{kind} ", "t13") + text_width(name, "t13 w6") <= room else "t11"
    is_whole = text_width(f"{kind} ", size) + text_width(name, f"{size} w6") <= room
    # The shape shows the kind too, so the name gets the room if both do not fit.
    before = [(f"{kind} ", f"{size} ink2")] if is_whole else []
    pen.label("name", x, y, [*before, (fit(name, room, f"{size} w6", 3), f"{size} w6")])


def draw_absence(key: str, at: Point, state: ViewState, consumer: Consumer, seq: int, message: str) -> Mark:
    """Return the sign for a message without a status: a dash if it is not for the consumer, or else "?"."""
    x, y = at
    if not is_excluded(state, consumer, seq):
        title = f"natslab does not know whether {message} is for this consumer."
        return label(f"{key}/unknown", x, y + 4, "?", "t12 ink3 middle", title=title)
    return _draw_dash(f"{key}/none", x, y, f"This consumer's filter or start excludes {message}.")


def _draw_dash(key: str, x: float, y: float, title: str = "") -> Mark:
    return path(key, f"M{px(x - 4)} {px(y)}H{px(x + 4)}", "edge ink3", 1.5, title=title)


def list_exceptions(statuses: Iterable[Status], now: float) -> list[Entry]:
    """Return a legend's entries for the rarer states among these dots, with the earliest redelivery."""
    entries, statuses = [], list(statuses)
    if due := [each.span[1] if each.span else 0 for each in statuses if each.words == "due again"]:
        wait = f" in {format_int(math.ceil(min(due) - now))} s" if min(due) else ""
        entries.append(("retry", f"due again{wait}"))
    ended = dict.fromkeys(each.words for each in statuses if COLOURS.get(each.words) == "dead")
    return entries + [("dead", words) for words in ended]


def _measure_entry(text: str) -> float:
    """Return the width of a legend's entry. It depends only on the number of digits, so that none jitters."""
    return _SIGN + text_width("".join("0" if c.isdigit() else c for c in text), "t11")


def wrap_legend(entries: list[Entry], width: float) -> list[list[Entry]]:
    """Break a legend's entries into lines of at most `width` pixels."""
    lines: list[list[Entry]] = []
    used = math.inf
    for entry in entries:
        if (used := used + _GAP + _measure_entry(entry[1])) > width:
            lines.append([])
            used = _measure_entry(entry[1])
        lines[-1].append(entry)
    return lines


def draw_legend(pen: Pen, lines: list[list[Entry]], at: Point, width: float, after: str = "") -> float:
    """Draw a legend's lines below `at`, and return the last baseline. Counts wait for the trip `after`."""
    left, y = at
    for entries in lines:
        x, y = left, y + LEGEND_LINE
        for colour, text in entries:
            key = f"key/{text.lstrip('≈0123456789 ').partition(' in ')[0]}"
            if colour == "none":
                pen.add(_draw_dash(f"{pen.key}/{key}/sign", x + 4.5, y - 4))
            elif colour == "unknown":
                pen.label(f"{key}/sign", x + 4.5, y, "?", "t11 ink3 middle")
            else:
                paint = "edge stored base-panel2" if colour == "stored" else f"fill {colour}"
                pen.circle(f"{key}/sign", x + 4.5, y - 4, 4.5, paint)
            is_count = text.lstrip("≈")[:1].isdigit()  # other words would leave their sign alone meanwhile
            pen.label(key, x + _SIGN, y, text, "t11 ink2", max_width=width - _SIGN, after=after * is_count)
            x += _measure_entry(text) + _GAP
    return y
