"""A stream's card: the rule that applies, its messages on shelves, what it refused, and its consumers."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from natslab._util.text import command, format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.scene import Action
from natslab.drawing.text import short_name, text_width
from natslab.tape.ledger.records import Consumer
from natslab.tape.observations import Observation
from natslab.views import _parts as parts
from natslab.views._arrivals import draw_rate
from natslab.views._backlogs import can_draw_dots, draw_backlogs, find_bar_keys, format_progress
from natslab.views._captions import Note, draw_captions
from natslab.views._columns import (
    ROOMY,
    SHORT_STREAM,
    Column,
    Wish,
    align,
    choose_columns,
    count_fillers,
    find_column,
    single_out,
    wish_for_headline,
    wish_for_progress,
)
from natslab.views._consumer_rows import COLOURS, Status, list_consumers
from natslab.views._counts import list_some
from natslab.views._message_rows import (
    draw_card,
    draw_consumer_dots,
    draw_key,
    draw_notes,
    list_causes,
    measure_row,
    name_stored_range,
)
from natslab.views.stream.details import draw_shelf_heading
from natslab.views.stream.messages import describe_rule, draw_column, write_caption
from natslab.views.stream.phrases import (
    describe_end,
    format_limits,
    format_position,
    format_storage,
    refusal_reason,
)
from natslab.views.stream.state import State, Stream
from natslab.views.stream.summary import latest_incidents

MAX_SHELVES = 4
MAX_PAYLOAD_WIDTH = 110.0
TINY_STREAM, MAX_TINY_ROWS = 12, 6  # sequences, and the consumers of such a stream that get a row of dots
MAX_SHARED_ROWS = 4  # of dots, for several streams and their consumers together


class Card:
    """Draws one stream. `events` are the observations whose messages it must show.

    Attributes
    ----------
    shelves: the columns in the row of each subject; those of several or unknown subjects are under "".
    key_entries: after `draw`, the (colour, words) of the states among its consumers' dots.
    """

    def __init__(self, state: State, stream: Stream, events: list[Observation]) -> None:
        self.state, self.stream, shown = state, stream, state.shown
        self.is_alone = len(shown) == 1
        self.consumers = list_consumers(state, stream.name) if stream.exists else []
        is_crowded = not self.is_alone and sum(1 + len(each.readers) for each in shown) > MAX_SHARED_ROWS
        is_tiny = stream.last - stream.record.start < TINY_STREAM and len(self.consumers) <= MAX_TINY_ROWS
        self.has_dots = (is_tiny or can_draw_dots(stream.record, self.consumers)) and not is_crowded
        self.omits_consumers = is_crowded and len(self.consumers) <= 2  # its captions name them
        self.rate = draw_rate(state, state.arrivals, stream.name)
        slots = stream.slots.values() if self.is_alone and stream.messages < SHORT_STREAM else ()
        # Without quotes, a number would look like a sequence.
        self.payloads = {
            slot.seq: f"“{slot.text}”" if slot.text.isdigit() else slot.text
            for slot in slots
            if slot.text != str(slot.seq)
        }
        widest = min(
            MAX_PAYLOAD_WIDTH, max([ROOMY, *(text_width(t, "t12") + 2 for t in self.payloads.values())])
        )
        wishes = self._list_wishes(events)
        self.columns = choose_columns(stream.record, stream.last, measure_row(state), wishes, widest)
        self.shelves = self._assign_shelves()
        self.key_entries: dict[tuple[str, str], None] = {}

    def _list_wishes(self, events: list[Observation]) -> Iterator[Wish]:
        """Yield the wishes for columns, and end with the newest messages."""
        stream, record, consumers = self.stream, self.stream.record, self.consumers * self.has_dots
        yield (stream.first - 1,)
        yield from wish_for_headline(self.state, events, stream.name)
        if record.doubted:
            yield (record.doubted,)
        if self.rate:
            yield from ((cut,) for each in consumers for cut in (each.floor, each.delivered))
            return
        yield from single_out((stream.last, stream.first))
        duplicate = latest_incidents(stream)[1]
        yield from single_out([duplicate.seq] if duplicate else [])
        yield from ((first - 1, last) for first, last in record.gaps[:-4:-1])
        yield from wish_for_progress(consumers)
        yield from single_out(
            range(stream.last - 1, max(record.doubted, stream.last - count_fillers(record)), -1)
        )

    def _assign_shelves(self) -> dict[str, list[Column]]:
        subjects = self.stream.shelves() if self.is_alone else []
        if not 0 < len(subjects) <= MAX_SHELVES:
            return {"": self.columns}
        if len(subjects) == 1:
            return {"" if "" in self.stream.subjects else subjects[0]: self.columns}
        known = {gone.seq: gone.subject for gone in self.stream.gone if gone.seq == gone.last}
        shelves: dict[str, list[Column]] = {subject: [] for subject in ("", *subjects)}
        for column in self.columns:
            seqs = range(column.first, column.last + 1) if column.last - column.first < 200 else ()
            names = {
                slot.subject if (slot := self.stream.slots.get(seq)) else known.get(seq, "") for seq in seqs
            }
            shelves[names.pop() if len(names) == 1 and names <= shelves.keys() else ""].append(column)
        return {subject: columns for subject, columns in shelves.items() if subject or columns}

    def draw(self) -> Element:
        """Return the card."""
        key = f"card/{self.stream.name}"
        if not self.stream.exists:
            return draw_card(key, self._draw_heading())
        shelves = (self._draw_shelf(subject, columns) for subject, columns in self.shelves.items())
        messages = boxes.stack(self._draw_heading(), self.rate, *shelves, *self._draw_incidents(), gap=7)
        return draw_card(key, messages, self._draw_consumers())

    def _draw_heading(self) -> Element:
        stream, key = self.stream, f"stream/{self.stream.name}"
        total = f"{format_int(stream.messages)} stored" * stream.exists
        if stream.came > stream.messages:
            total += f" · {stream.totals[1].format()} removed"
        rule = describe_rule(stream) if stream.exists else f"It {describe_end(stream)}."
        lines = boxes.stack(
            boxes.spread(
                parts.title(key, stream.name, "stream"), boxes.text(f"{key}/total", total, parts.COUNT)
            ),
            boxes.text(f"{key}/how", rule, parts.REMARK),
            gap=0,
        )
        title = f"{short_name(stream.name)}: {format_limits(stream)}; {format_storage(stream)}."
        purge = Action(command("js stream purge", stream.name, flags="-f"), "Purge all messages")
        details = {
            "messages": stream.messages,
            "bytes": stream.bytes if stream.record.is_report_current else "?",
        }
        return boxes.group(key, lines, title=title, state=details, actions=[purge] * stream.exists)

    def _draw_shelf(self, subject: str, columns: list[Column]) -> Element:
        """Return a row of dots under its subject, with their payloads if those fit, and their captions."""
        state, stream, name = self.state, self.stream, self.stream.name
        if not self.columns:
            return parts.dot_range(f"empty/{name}", "no messages yet")
        heading = None
        if subject:
            heading = draw_shelf_heading(stream, subject, has_count=len(self.shelves) > 1)
        elif len(self.shelves) > 1 and any(stream.record.within(c.first, c.last) for c in columns):
            heading = boxes.text(f"mixed/{name}", "several or unknown subjects", parts.REMARK)
        dots = align((each, draw_column(state, stream, each)) for each in columns)
        captions = [
            (c, write_caption(state, stream, c, self.has_dots) * (c in columns)) for c in self.columns
        ]
        notes = [note for note in self._list_payloads() if note.column in columns]
        return boxes.stack(heading, dots, draw_captions(f"captions/{name}", captions, notes))

    def _list_payloads(self) -> list[Note]:
        """Return the payloads of the single messages, on up to two lines each; [] unless all of them fit."""
        notes = []
        for column in self.columns:
            if column.is_single and (text := self.payloads.get(column.first)):
                lines = [text] if text_width(text, "t12") <= column.width else text.split(" ", 1)
                if any(text_width(line, "t12") > column.width for line in lines):
                    return []
                notes.append(Note(f"msg/{self.stream.name}/{column.first}/note", column, lines))
        return notes

    def _draw_incidents(self) -> Iterator[Element]:
        """Yield a line each for rejected messages, duplicates, and a count that the server contradicts."""
        stream, key = self.stream, f"incident/{self.stream.name}"
        _, duplicate, refused = latest_incidents(stream)
        lines = []
        if stream.refused:
            cause = f"{', latest' * (stream.refused > 1)}: {refusal_reason(refused)}" if refused else ""
            lines.append(
                (f"{key}/refused", "✕", "dead", f"{pluralize(stream.refused, 'message')} rejected{cause}")
            )
        if stream.duplicates:
            text = f"{pluralize(stream.duplicates, 'duplicate')} not stored"
            if duplicate:
                text += f"{', latest' * (stream.duplicates > 1)}: same ID as message {duplicate.seq}"
            lines.append((f"{key}/duplicate", "=", "ink2", text))
        if stream.differs and self.state.now > stream.settled_at:
            counted = format_int(stream.messages - stream.differs)
            text = f"The server's count differs: this view counts {counted}."
            lines.append((f"differs/{stream.name}", "!", "dead", text))
        for name, sign, colour, text in lines:
            dot = parts.dot(f"{name}/sign", sign, colour)
            yield boxes.row((dot, 2 * parts.DOT_RADIUS), (boxes.text(name, text), None))

    def find_mark_keys(self, row_keys: Iterable[str]) -> Iterator[str]:
        """Yield the key of the mark that stands for each of the stream's table rows, such as a range."""
        name = self.stream.name
        bars = {} if self.has_dots else find_bar_keys(self.state, self.consumers)
        for key in row_keys:
            kind, _, rest = key.partition("/")
            if kind == "reader":
                yield f"consumers/{name}/count" if rest == name else bars.get(rest, key)
            elif kind in ("msg", "rest", "gap") and (
                column := find_column(self.columns, int(rest.rpartition("/")[2]))
            ):
                yield (
                    f"msg/{name}/{column.first}"
                    if column.is_single
                    else name_stored_range(self.stream.record, column)
                )
            else:
                yield key

    def draw_backlogs(self) -> Element:
        """Return its consumers as bars, each of which opens the acks view."""
        return draw_backlogs(self.state, self.consumers, lambda c: {"opens": ["acks", c.stream, c.name]})

    def _draw_consumers(self) -> Element | None:
        if not self.consumers or self.omits_consumers:
            return None
        if not self.has_dots:
            return self.draw_backlogs()
        words: set[str] = set()
        rows = [self._draw_consumer(each, words) for each in self.consumers]
        usual = [(colour, each) for each, colour in COLOURS.items() if each in words and each != "due again"]
        self.key_entries = dict.fromkeys(usual) | self.key_entries
        gap = 3 if rows[4:] else 8
        return boxes.stack(*rows, draw_key(f"legend/{self.stream.name}", self.key_entries, words), gap=gap)

    def _draw_consumer(self, consumer: Consumer, words: set[str]) -> Element:
        """Return a consumer's name and dots, and add the words for their states to `words`."""
        key, reader = f"reader/{consumer.key}", self.stream.readers[consumer.name]

        def describe(seq: int, status: Status) -> dict[str, Any]:
            title = status.describe(f"Message {format_int(seq)}", consumer)
            message = f"{consumer.stream} {seq}"
            return {
                "key": f"at/{consumer.key}/{seq}",
                "title": title,
                "classes": "button",
                "message": message,
            }

        dots, states = draw_consumer_dots(self.state, consumer, self.columns, describe)
        words.update(*states.values())
        self.key_entries |= {("retry", cause): None for cause in list_causes(self.state, consumer, states)}
        kind, filters = "paused " * consumer.paused + "consumer", list_some(consumer.filters, 2)
        progress = format_progress(self.state, [consumer])
        heading = boxes.group(
            key,
            parts.heading(key, consumer.name, kind, filters and f"filter {filters}", progress),
            title=f"Consumer {short_name(consumer.name)}: {format_position(reader)}.",
            state={"delivered": reader.delivered, "floor": reader.floor, "unacked": reader.out},
            opens=["acks", consumer.stream, consumer.name],
        )
        return boxes.stack(
            heading, dots, draw_notes(consumer, self.columns), gap=1 if self.consumers[4:] else 4
        )
