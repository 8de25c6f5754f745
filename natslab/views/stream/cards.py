"""Draw several streams as one card each, so that their retention of the same messages can be compared."""

from __future__ import annotations

from natslab._util.text import command, format_int, join_names, pluralize
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import WIDTH, Action, Group, Mark
from natslab.drawing.text import fit, short_name, text_width
from natslab.views.stream import glyphs
from natslab.views.stream.belt import Row, draw_consumers
from natslab.views.stream.jobs import Wait, find_wait
from natslab.views.stream.plan import (
    CARD,
    END,
    LABEL,
    MAX_READERS,
    Column,
    choose_columns,
    layout_belt,
)
from natslab.views.stream.reasons import LONG_REASONS, VACANCIES
from natslab.views.stream.state import State, Stream
from natslab.views.stream.summary import (
    MAX_CARDS,
    RETENTION_LABELS,
    describe_end,
    format_limits,
    format_storage,
)

TOP = 122.5
GAP = 24.0
ROWS, SLOT, FOOT = 83.5, 92.5, 57.0  # offsets of the first consumer row and of the slots; footer height
LEAD = 2
#: The predicates for one message and for several.
_WAITS: dict[Wait, tuple[str, str]] = {
    "pull": ("awaits a pull", "await a pull"),
    "delivery": ("awaits delivery", "await delivery"),
    "consumer": ("awaits a consumer", "await a consumer"),
    "exhausted": ("reached max_deliver", "reached max_deliver"),
    "passed": ("was skipped", "were skipped"),
}


class Cards:
    """Draws the shown streams as cards; `draw` also fills in `height` and each stream's `columns`."""

    def __init__(self, state: State) -> None:
        self.state = state
        self.shown = state.shown[:MAX_CARDS]
        # Up to four streams with many messages each get the full width, one below the other.
        layouts = [choose_columns(s, 13, LEAD) for s in self.shown]
        few = all(len(cs) <= 10 and all(c.kind != "rest" for c in cs) for cs in layouts)
        self.wide = len(self.shown) <= 4 and not few
        self.narrow = state.width != WIDTH  # one below the other
        self.width = END - LABEL if self.wide else CARD
        if self.narrow:
            self.width = state.width - 2 * LABEL
        self.columns: dict[str, list[Column]] = {}
        # One width for all names, so that the columns of different cards line up.
        names = [r.name for s in self.shown if s.limits.retention != "workqueue" for r in s.readers.values()]
        self.name_width = max(
            58.0, min(110.0, max([text_width(fit(n, 110, "t12"), "t12") for n in names] or [0]) + 10)
        )
        self.height = TOP

    def count_rows(self, stream: Stream) -> int:
        """Return the number of consumer rows above the messages in a stream's card."""
        if stream.limits.retention == "workqueue":
            return 2
        return min(len(stream.readers), MAX_READERS) + (len(stream.readers) > MAX_READERS)

    def draw(self) -> list[Mark]:
        """Return the marks of all cards in drawing order, and set `height` and `columns`."""
        # An empty mark for the table's totals row.
        marks: list[Mark] = [Group(key="streams", marks=[])] if len(self.state.shown) > 1 else []
        y, per_row = TOP, 1 if self.wide or self.narrow else 2
        for i in range(0, len(self.shown), per_row):
            pair = self.shown[i : i + per_row]
            rows = max(self.count_rows(s) for s in pair)
            has_caption = any(any(self.captions(s, choose_columns(s, 13, LEAD))) for s in pair)
            height = SLOT + 22 * rows + (FOOT if has_caption or not self.wide else FOOT - 18)
            for j, stream in enumerate(pair):
                marks += self.draw_card(stream, LABEL + 0.5 + j * (CARD + GAP), y, height, rows)
            y += height + GAP
        self.height = y - 6
        hidden = len(self.state.shown) - len(self.shown)
        if hidden > 0:
            names = join_names([short_name(s.name) for s in self.state.shown[MAX_CARDS : MAX_CARDS + 6]])
            text = f"{hidden} more: {names}" + (" …" if hidden > 6 else "")
            max_width = self.state.width - 2 * LABEL
            marks.append(label("more/streams", LABEL, y + 6, text, "t12 ink3", max_width=max_width))
            self.height += 24
        return marks

    def draw_card(self, stream: Stream, x: float, y: float, height: float, rows: int) -> list[Mark]:
        """Return the marks of one stream's card at (x, y), and record its columns in `columns`.

        A stream that no longer exists gets only the frame and heading, and no columns.
        """
        pen, w = Pen(f"stream/{stream.name}"), self.width - 1
        kind = RETENTION_LABELS.get(stream.limits.retention, stream.limits.retention)
        name = fit(stream.name, w - 240, "t14 w6")
        pen.rect("card", x, y, w, height, "edge line none", 10)
        pen.label("name", x + 19.5, y + 29.5, [(name, "t14 w6"), (f"   {kind}", "t14 ink3")])
        pen.label("how", x + 19.5, y + 50.5, self.describe_retention(stream), "t12 ink2", max_width=w - 40)
        if stream.exists:
            total = (
                f"{format_int(stream.messages)} of {stream.totals[0].format()}" if stream.came else "empty"
            )
            pen.label("total", x + w - 20, y + 29.5, total, "t13 num w6 end")
        title = f"{short_name(stream.name)}: {format_limits(stream)}; {format_storage(stream)}."
        details = {
            "messages": stream.messages,
            "bytes": stream.bytes if stream.record.is_report_current else "?",
        }
        if not stream.exists:
            return [pen.group(title, state=details)]
        actions = [Action(command("js stream purge", stream.name, flags="-f"), "Purge all messages")]
        marks: list[Mark] = [pen.group(title, state=details, actions=actions)]
        belt = layout_belt(stream, x + 19.5 + self.name_width + 10, x + w - 18, 0, LEAD)
        self.columns[stream.name] = belt.columns
        row = Row(self.state, stream, belt)
        readers, _ = draw_consumers(row, y + ROWS, x + 19.5, self.name_width, 0.0)
        centre = y + SLOT + 22 * rows
        marks += readers
        marks.append(label(f"row/{stream.name}/slot", x + 19.5, centre + 4, "stream", "t12 ink3"))
        for c in belt.columns:
            if c.kind == "slot":
                marks.append(row.draw_slot(c, centre))
                if stream.slots[c.first].twice:
                    marks.append(
                        glyphs.draw_equals(f"{row.key(c.first)}/twice", c.x, centre + 18, 3.5, 3.6, 1.25)
                    )
            elif c.kind == "gone":
                marks.append(row.draw_ghost(c, centre))
            elif c.kind == "gap":
                marks.append(row.draw_gap(c, centre, centre))
            else:
                pen = Pen(f"rest/{stream.name}/{c.first}")
                span = c.span
                bars = row.draw_histogram(c, centre + 13, {*stream.subjects, ""}, f"{pen.key}/bars")
                pen.label(
                    "words", c.x, centre + (30 if bars else 4), span, "t11 ink3 middle", max_width=c.w + 10
                )
                marks += [pen.group(f"Messages {span} are not drawn individually."), *bars]
        left, right = self.captions(stream, belt.columns)
        start, foot = belt.columns[0].x - belt.box / 2 if belt.columns else x + 100, centre + 37
        max_width = x + w - 20 - start
        left = fit(left, max_width, "t11") if left else ""
        end = max(belt.right, start + text_width(left, "t11") + text_width(right, "t11") + 14)
        if any(c.kind == "rest" for c in belt.columns):
            foot += 6
        if left:
            marks.append(label(f"row/{stream.name}/went", start, foot, left, "t11 num ink2"))
        if right and end <= x + w - 18:
            marks.append(label(f"row/{stream.name}/waits", end, foot, right, "t11 num ink2 end"))
        return marks

    def describe_retention(self, stream: Stream) -> str:
        """Return a sentence on what removes messages from this stream, or on how the stream ended."""
        if not stream.exists:
            return f"The stream {describe_end(stream)}."
        if stream.limits.retention == "workqueue":
            return "A message is removed when a worker acks it."
        if stream.limits.retention == "interest":
            return (
                "A message is removed once every consumer acks it."
                if stream.readers
                else "With no consumers, no messages are kept."
            )
        limits = format_limits(stream).removeprefix("limits").removeprefix(", ")
        return f"Limits: {limits}." if limits else "With no limits, every message is kept."

    def captions(self, stream: Stream, columns: list[Column]) -> tuple[str, str]:
        """Return a card's two captions: why its drawn messages were removed, and what the rest await.

        Either may be "".
        """
        by_reason: dict[str, list[int]] = {}
        for c in columns:
            if c.kind == "gone":
                by_reason.setdefault(stream.explain_vacancy(c.first, c.last).why, []).append(c.first)
        parts = []
        for why, seqs in by_reason.items():
            reason = VACANCIES[why][0] if why in VACANCIES else LONG_REASONS.get(why, short_name(why, 20))
            is_for_all = not any(r.filters or r.began >= seqs[0] for r in stream.readers.values())
            if (
                why == "acked"
                and stream.limits.retention == "interest"
                and len(stream.readers) > 1
                and is_for_all
            ):
                reason = "acked by both" if len(stream.readers) == 2 else "acked by all"
            parts.append(
                f"{format_ranges(seqs)} {reason if len(seqs) > 1 else reason.replace('their', 'its')}"
            )
        left = "; ".join(parts)
        right = ""
        if stream.limits.retention == "workqueue":
            waiting: dict[Wait, list[int]] = {}
            for slot in stream.slots.values():
                if slot.seq > stream.record.doubted:
                    waiting.setdefault(find_wait(stream, slot), []).append(slot.seq)
            right = "; ".join(
                f"{format_ranges(waiting[wait])} {predicates[len(waiting[wait]) > 1]}"
                for wait, predicates in _WAITS.items()
                if wait in waiting
            )
        elif stream.limits.retention == "interest" and stream.slots and stream.readers:
            right = f"{pluralize(stream.messages, 'message')} not acked by all"
        return left, right


def format_ranges(seqs: list[int]) -> str:
    """Return sequences as text with runs collapsed, e.g. "21, 22, 26 to 28"; at most four runs."""
    runs: list[list[int]] = []
    for s in seqs:
        if runs and s == runs[-1][1] + 1:
            runs[-1][1] = s
        else:
            runs.append([s, s])
    parts = [str(a) if a == b else f"{a}, {b}" if b == a + 1 else f"{a} to {b}" for a, b in runs]
    return ", ".join(parts[:4]) + (" …" if len(parts) > 4 else "")
