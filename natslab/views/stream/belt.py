"""Draw one stream along its columns: stored and removed messages, gaps, consumer cursors, tabs and acks."""

from __future__ import annotations

from collections.abc import Callable

from natslab._util.text import command, format_int, pluralize
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import Action, Group, Mark
from natslab.drawing.text import short_name, text_width
from natslab.views.stream import glyphs
from natslab.views.stream.plan import GAUGE, MAX_READERS, Belt, Column, count_per_bin, removed_by_seq
from natslab.views.stream.readers import Hand, Reader
from natslab.views.stream.reasons import VACANCIES
from natslab.views.stream.state import Slot, State, Stream
from natslab.views.stream.summary import (
    describe_removal,
    describe_slot_status,
    format_duration,
    format_position,
)

HISTOGRAM_BINS = 12


class Row:
    """Draws the marks of one stream whose columns are already laid out in `belt`."""

    def __init__(self, state: State, stream: Stream, belt: Belt, label_offset: float = 0.0) -> None:
        """`label_offset` is how many pixels below a consumer's row its status text is drawn."""
        self.label_offset = label_offset
        self.state = state
        self.stream = stream
        self.belt = belt
        self.removed = removed_by_seq(stream)
        self.height = 26.0 if belt.pitch > 32 else 22.0

    def key(self, seq: int) -> str:
        """Return the mark key of a message, e.g. "msg/ORDERS/5"."""
        return f"msg/{self.stream.name}/{seq}"

    def is_selected(self, seq: int) -> bool:
        """Return whether this message is selected, either itself or at one of its consumers."""
        key, selection = self.key(seq), self.state.selection
        return selection == key or selection.startswith(f"{key}@")

    def linked_keys(self, seq: int) -> list[str]:
        """Return the keys of a message's marks at the consumers that delivered it, to highlight with it."""
        return [f"{self.key(seq)}@{r}" for r, reader in self.stream.readers.items() if reader.hands.get(seq)]

    def draw_slot(self, column: Column, y: float) -> Mark:
        """Return the mark of a stored message, filled by its remaining lifetime, with a delete action."""
        stream, slot = self.stream, self.stream.slots[column.first]
        key, due = self.key(slot.seq), stream.expires(slot)
        remaining = max(0.0, due - self.state.now) if due else 0.0
        lifetime = max(0.001, due - slot.t) if due else 1.0
        delete = command("js stream rmm", stream.name, slot.seq, flags="-f")
        return Group(
            key=key,
            x=round(column.x, 2),
            y=y,
            marks=glyphs.draw_slot(
                key,
                str(slot.seq),
                self.belt.box,
                self.height,
                remaining / lifetime,
                self.is_selected(slot.seq),
            ),
            title=self.describe_slot(slot, remaining if due else -1),
            state={"seq": slot.seq, "subject": short_name(slot.subject), "state": "kept"},
            light=self.linked_keys(slot.seq),
            message=f"{stream.name} {slot.seq}",
            life=[(slot.t, due or max(slot.t, self.state.now), "stored", "kept")],
            actions=[Action(delete, f"Delete message {slot.seq}")],
        )

    def describe_slot(self, slot: Slot, remaining: float) -> str:
        """Return a stored message's tooltip; `remaining` is seconds until it expires, negative if never."""
        sender = f" from {short_name(slot.client)}" if slot.client else ""
        size = pluralize(slot.size, "byte")
        text = f": “{slot.text}”" if slot.text not in ("", size) else ""
        parts = [f"Message {slot.seq}, {short_name(slot.subject)}{sender}, {size}{text}."]
        if remaining >= 0:
            age = max(0.0, self.state.now - slot.t)
            parts.append(f"It is {format_duration(age)} old and expires in {format_duration(remaining)}.")
        if slot.id:
            parts.append(f"Nats-Msg-Id {short_name(slot.id)}.")
        status = describe_slot_status(self.stream, slot)
        if status:
            parts.append(f"{status[0].upper()}{status[1:]}.")
        return " ".join(parts)

    def draw_ghost(self, column: Column, y: float) -> Mark:
        """Return the fading outline of a removed message, with the reason in its tooltip."""
        gone, key = self.removed.get(column.first), self.key(column.first)
        reason = self.stream.explain_vacancy(column.first, column.last)
        subject = f", {short_name(gone.subject)}," if gone is not None and gone.subject else ""
        inferred = " (inferred)" if reason.inferred and reason.why else ""
        title = f"Message {column.first}{subject} was removed: {describe_removal(reason)}{inferred}."
        if reason.why in VACANCIES:
            title = VACANCIES[reason.why][1].format(f"sequence {column.first}")
        opacity = glyphs.ghost_opacity(gone.t, self.state.now) if gone is not None else glyphs.FADED_OPACITY
        return Group(
            key=key,
            x=round(column.x, 2),
            y=y,
            marks=glyphs.draw_ghost(
                key, str(column.first), self.belt.box, self.height, opacity, self.is_selected(column.first)
            ),
            title=title,
            state={"seq": column.first, "state": "gone", "why": reason.why},
            light=self.linked_keys(column.first),
            message=f"{self.stream.name} {column.first}",
        )

    def draw_gap(self, column: Column, y: float, low: float) -> Mark:
        """Return the "×n" mark of consecutive removed messages, spanning the shelves from `y` to `low`."""
        pen, n = Pen(f"gap/{self.stream.name}/{column.first}"), column.last - column.first + 1
        box, height = self.belt.box, self.height
        reason = self.stream.explain_vacancy(column.first, column.last)
        x0, y0, span = 0.5 - box / 2, 0.5 - height / 2, low - y
        pen.rect("box", x0, y0, box - 1, span + height - 1, "ghost", 5, opacity=glyphs.FADED_OPACITY)
        pen.label("n", 0, 4, f"×{format_int(n)}", "t11 ink3 middle", max_width=box)
        title = f"Messages {column.span} were removed: {describe_removal(reason)}."
        if reason.why in VACANCIES:
            title = VACANCIES[reason.why][1].format(f"the sequences {column.span}")
        return pen.group(title, x=column.x, y=y, state={"sequences": n, "state": "gone"})

    def draw_histogram(self, column: Column, y: float, subjects: set[str], key: str) -> list[Mark]:
        """Return a list with one histogram mark of a collapsed column's messages over their sequences.

        Its base is at `y`. Only `subjects` are counted. Return [] if there are no such messages.
        """
        counts = count_per_bin(self.stream, column, subjects, HISTOGRAM_BINS)
        peak, step = max([1, *counts]), column.w / HISTOGRAM_BINS
        pen = Pen(key)
        for i, n in enumerate(counts):
            if n:
                height = max(2.0, 24 * n / max(peak, 4))
                x = column.x - column.w / 2 + i * step
                pen.rect(f"{i}", x + 0.5, y - height, step - 1, height, "line fill", 1)
        title = f"The bars show how the messages are spread over the sequences {column.span}."
        return [pen.group(title)] if pen.marks else []

    # --- consumers ---------------------------------------------------------------------------

    def draw_cursor(
        self, reader: Reader, y: float, name_x: float, label_width: float, status_x: float
    ) -> Mark:
        """Return a consumer's row: a thick line up to its ack floor, and a caret at its last delivery.

        Its name is cut to `label_width` pixels. Its status text is drawn at x = `status_x`, unless that is 0.
        """
        pen, belt = Pen(f"reader/{self.stream.name}/{reader.name}"), self.belt
        at, floor = belt.after(reader.delivered), belt.after(min(reader.floor, reader.delivered))
        start = belt.left - 3
        right = max(start, belt.right + 4)
        pen.label("name", name_x, y + 4, reader.name, "t12 ink2", max_width=label_width)
        pen.path("way", f"M{start:.2f} {y:g}H{right:.2f}", "edge hair")
        if at > start:
            pen.path("handed", f"M{start:.2f} {y:g}H{at:.2f}", "edge ink3", 1.25)
        if floor > start and reader.ack != "none":
            pen.path("acked", f"M{start:.2f} {y:g}H{floor:.2f}", "edge ink", 3)
        pen.add(glyphs.draw_caret(f"{pen.key}/caret", at, y, up=bool(status_x)))
        if status_x:
            status = _format_status(reader)
            pen.label("at", status_x, y + 4 + self.label_offset, status, "t11 num ink2", max_width=GAUGE)
        return _reader_group(pen, reader)

    def draw_tabs(self, reader: Reader, y: float, name_x: float, name_width: float) -> Mark:
        """Return an interest consumer's row: a tab per message that it wants, torn once settled."""
        stream = self.stream
        pen = Pen(f"reader/{stream.name}/{reader.name}")
        pen.label("name", name_x, y + 4, reader.name, "t12 ink3", max_width=name_width)
        tab_width = min(18.4, self.belt.box - 3)
        for c in self.belt.columns:
            seq, slot, gone = c.first, stream.slots.get(c.first), self.removed.get(c.first)
            subject = slot.subject if slot is not None else gone.subject if gone is not None else ""
            skip = c.kind not in ("slot", "gone") or (
                gone is not None and gone.why not in ("acked", "terminated") and slot is None
            )
            if (
                skip
                or not reader.wants(subject)
                or (c.kind == "gone" and gone is None)
                or seq <= reader.began
            ):
                continue
            torn = reader.settled(seq) or slot is None
            name = f"{self.key(seq)}@{reader.name}"
            status = "has finished with" if torn else "has not yet acked"
            pen.add(
                Group(
                    key=name,
                    marks=glyphs.draw_tab(name, round(c.x, 2), y, tab_width, torn),
                    title=f"{short_name(reader.name)} {status} message {seq}.",
                    state={"seq": seq, "settled": torn},
                    light=[self.key(seq)],
                    opacity=glyphs.ghost_opacity(gone.t, self.state.now) if gone and slot is None else 1.0,
                )
            )
        return _reader_group(pen, reader)

    def draw_deliveries(self, y_worker: float, y_ack: float, name_x: float) -> list[Mark]:
        """Return the two rows of a work queue: the worker that has each message, and its ack state."""
        pen, name = Pen(), self.stream.name
        pen.label(f"row/{name}/worker", name_x, y_worker + 4, "worker", "t12 ink3")
        pen.label(f"row/{name}/ack", name_x, y_ack + 4, "ack", "t12 ink3")
        run: list[tuple[Column, str]] = []

        def flush_run() -> None:
            """Draw the worker's name, if known, across the current run of columns; clear the run."""
            if run and run[0][1]:
                a, b = run[0][0], run[-1][0]
                max_width = b.x - a.x + self.belt.pitch - 4
                key, x = f"{self.key(a.first)}/worker", (a.x + b.x) / 2
                pen.label(key, x, y_worker + 4, run[0][1], "t12 middle", max_width=max_width)
            run.clear()

        previous_seq = 0
        for c in self.belt.columns:
            delivery = self.find_delivery(c.first) if c.kind in ("slot", "gone") else None
            if delivery is None:
                flush_run()
                continue
            reader, hand = delivery
            key, status = f"{self.key(c.first)}@{reader.name}", reader.find_state(c.first, c.kind == "slot")
            remaining = 1 - (self.state.now - hand.t) / max(0.001, reader.wait)
            r = min(7.4, self.belt.box / 2 - 2)
            pen.add(
                Group(
                    key=key,
                    marks=glyphs.draw_ack_state(key, status, round(c.x, 2), y_ack, remaining, r),
                    title=self.describe_delivery(reader, hand, c.first, status, remaining),
                    state={"seq": c.first, "state": status, "worker": short_name(hand.client)},
                    light=[self.key(c.first)],
                    actions=self.ack_actions(reader, hand, c.first, status),
                )
            )
            if run and (run[-1][1] != hand.client or c.first != previous_seq + 1):
                flush_run()
            run.append((c, hand.client))
            previous_seq = c.first
        flush_run()
        return pen.marks

    def ack_actions(self, reader: Reader, hand: Hand, seq: int, status: str) -> list[Action]:
        """Return the ack, nak, wpi and term actions for an unacked message that the lab holds, else []."""
        if not hand.held or status != "out":
            return []
        return [
            Action(command(f"natslab {verb}", self.stream.name, reader.name, seq), f"{verb} {seq}")
            for verb in ("ack", "nak", "wpi", "term")
        ]

    def find_delivery(self, seq: int) -> tuple[Reader, Hand] | None:
        """Return (consumer, delivery) for the first consumer that delivered `seq`, or None."""
        for reader in self.stream.readers.values():
            if hand := reader.hands.get(seq):
                return reader, hand
        return None

    def describe_delivery(self, reader: Reader, hand: Hand, seq: int, status: str, remaining: float) -> str:
        """Return a sentence on a delivery's status; `remaining` is the unused fraction of its ack wait."""
        client = short_name(hand.client) if hand.client else f"a client of {short_name(reader.name)}"
        if status == "acked":
            return f"{client} acked message {seq}."
        if status in ("term", "exhausted"):
            return f"Message {seq} {'was terminated' if status == 'term' else 'reached max_deliver'}."
        if status == "removed":
            return f"{client} received message {seq}, which was then removed. natslab has seen no ack for it."
        if status == "settled":
            return f"Message {seq} is no longer pending. natslab has not seen how that came about."
        if status in ("nak", "expired"):
            return (
                f"Message {seq} will be redelivered "
                f"{'after a nak' if status == 'nak' else 'because ack_wait expired'}."
            )
        return (
            f"{client} received message {seq} and has "
            f"{format_duration(max(0.0, remaining * reader.wait))} left to ack it."
        )


def _reader_group(pen: Pen, reader: Reader) -> Mark:
    """Return the pen's marks as a consumer's row, with its position as tooltip and inspector state."""
    title = f"Consumer {short_name(reader.name)}: {format_position(reader)}."
    details = {"delivered": reader.delivered, "floor": reader.floor, "unacked": reader.out}
    return pen.group(title, state=details)


def _format_status(reader: Reader) -> str:
    """Return a consumer's short status, which calls its position a sequence number if there is space."""
    short = format_position(reader, short=True)
    longer = short.replace("at ", "at seq ", 1)
    return longer if text_width(longer, "t11") <= GAUGE else short


def draw_consumers(
    row: Row, y: float, name_x: float, name_width: float, status_x: float
) -> tuple[list[Mark], float]:
    """Return the marks of a stream's consumers from `y` down, and the y of the next free row.

    Each consumer is a row of tabs on an interest stream, and otherwise a cursor; those beyond MAX_READERS are
    only counted. A work queue starts with worker and ack rows. Status text is drawn at `status_x`; if that is
    0 there is none, and a work queue gets no cursors.
    """
    stream = row.stream
    readers = list(stream.readers.values())
    marks: list[Mark] = []
    if stream.limits.retention == "workqueue":
        marks += row.draw_deliveries(y, y + 22, name_x)
        y += 44
        if not status_x:
            return marks + _reader_placeholders(row, readers, y), y
    for reader in readers[:MAX_READERS]:
        if stream.limits.retention == "interest" and not status_x:
            marks.append(row.draw_tabs(reader, y, name_x, name_width))
        elif stream.limits.retention == "interest":
            marks.append(row.draw_tabs(reader, y, name_x, name_width))
            key, text = f"reader/{stream.name}/{reader.name}/at", _format_status(reader)
            marks.append(
                label(key, status_x, y + 4 + row.label_offset, text, "t11 num ink2", max_width=GAUGE)
            )
        else:
            marks.append(row.draw_cursor(reader, y, name_x, name_width, status_x))
        y += 22 + row.label_offset
    if len(readers) > MAX_READERS:
        text = f"and {pluralize(len(readers) - MAX_READERS, 'more consumer')}"
        marks.append(label(f"reader/{stream.name}", name_x, y + 4, text, "t12 ink3"))
        y += 22
    return marks, y


def _reader_placeholders(row: Row, readers: list[Reader], y: float) -> list[Mark]:
    """Return an empty mark per consumer of a work queue, since a card has no space for their cursors.

    Those beyond MAX_READERS share one mark.
    """
    stream = row.stream
    marks: list[Mark] = []
    for reader in readers[:MAX_READERS]:
        key = f"reader/{stream.name}/{reader.name}"
        title = f"Consumer {short_name(reader.name)}: {format_position(reader)}."
        marks.append(Group(key=key, marks=[], title=title, y=y))
    if len(readers) > MAX_READERS:
        marks.append(Group(key=f"reader/{stream.name}", marks=[], y=y))
    return marks


def place_reasons(
    row: Row,
    ghosts: list[tuple[Column, float, str]],
    taken: list[tuple[float, float, float]],
    signs: list[tuple[float, float, float]],
    above: Callable[[float], tuple[float, str, bool]],
) -> list[Mark]:
    """Return a label with each ghost's removal reason, beside or else above it; none if neither fits.

    `ghosts` holds (column, shelf y, text). `taken` and `signs` hold the (left, right, shelf y) of what is on
    and above the shelves; labels beside ghosts are appended to `taken`. `above(y)` returns the baseline, font
    and whether to draw a stem for a label above a shelf.
    """
    pen = Pen()
    used: list[tuple[float, float, float]] = []
    for c, y, text in reversed(ghosts):
        if not text:
            continue
        key, a = f"{row.key(c.first)}/why", c.x + c.w / 2 + 4
        for font in ("t12", "t11"):
            end = a + text_width(text, font)
            free = all(cy != y or x0 > end + 2 or x1 < a - 2 for x0, x1, cy in taken)
            if free and end <= row.belt.right + 4 and len(text) <= 14:
                pen.label(key, a, y + 4, text, f"{font} ink2")
                taken.append((a, end, y))
                break
        else:
            baseline, font, stem = above(y)
            x = max(24.0, c.x - c.w / 2)
            end = x + text_width(text, font)
            free = all(cy != y or x0 > end + 6 or x1 < x - 6 for x0, x1, cy in [*used, *signs])
            if free and end <= row.belt.right + 4:
                pen.label(key, x, baseline, text, f"{font} ink2")
                used.append((x, end, y))
                if stem:
                    d = f"M{c.x:.2f} {baseline + 7:g}V{y - row.height / 2 - 3:g}"
                    pen.path(f"{key}/stem", d, "edge ink3")
    return pen.marks
