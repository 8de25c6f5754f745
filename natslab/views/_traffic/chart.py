"""A bar chart of message counters in sections, rendered as a scene or a table."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field

from natslab._util.text import format_elapsed, format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Align, Element, Frame
from natslab.drawing.pen import rect
from natslab.drawing.scene import TOP, Mark, Scene
from natslab.drawing.text import Run, join_note, sanitize_text
from natslab.views import _parts as parts
from natslab.views._contract import Table, ViewState, blank_scene
from natslab.views._traffic.state import Client, Meter, Traffic

SOURCES = "from server counters, not traces"
UNREPORTED = (
    "No server has reported its connections.",
    "To see what these credentials can access: %natslab view overview",
)
PARTIAL = "Not all connections were read, so the counts are lower bounds."
STALE_AFTER = 10.0  # seconds after which a report's age is shown
MAX_SEGMENTS = 8  # per bar
MIN_ONE_LINE = 700  # width of a scene whose bars are beside the names
BAR_WIDTH, RATE_WIDTH, TOTAL_WIDTH = 200.0, 72.0, 88.0

Members = list[tuple[Client, Meter]]


@dataclass
class Row:
    """One bar of the chart; each member's counter is a segment of it."""

    name: str
    detail: str
    members: Members

    @property
    def rate(self) -> float:
        """The members' combined messages per second."""
        return sum(meter.rate for _, meter in self.members)

    @property
    def total(self) -> int:
        """The members' combined message count since each was created."""
        return sum(meter.total for _, meter in self.members)


@dataclass
class Section:
    """A titled group of rows on one scale, of which the `max_rows` busiest are drawn."""

    title: str
    rows: list[Row]
    max_rows: int
    subjects: bool = False  # whether the row names are subjects

    def split(self) -> tuple[list[Row], list[Row]]:
        """Return the `max_rows` busiest rows, busiest first, and a list with one row that sums up the rest.

        If at most one row would be left over, return all rows and an empty list.
        """
        rows = sorted(self.rows, key=lambda row: (-row.rate, -row.total, row.name, row.detail))
        if len(rows) <= self.max_rows + 1:
            return rows, []
        rest = rows[self.max_rows :]
        idle = sum(not row.total for row in rest)
        detail = f"{format_int(idle)} with no messages" if idle else ""
        members = [member for row in rest for member in row.members]
        return rows[: self.max_rows], [Row(f"{format_int(len(rest))} more", detail, members)]


def group_rows(
    members: Iterable[tuple[Client, Meter]],
    name: Callable[[Client, Meter], str],
    detail: Callable[[Members], str],
) -> list[Row]:
    """Return one row per distinct name, queue group and account among `members`.

    `name` computes a member's row name, and `detail` a row's subtitle from its members.
    """
    groups: dict[tuple[str, str, str], Members] = {}
    for client, meter in members:
        groups.setdefault((name(client, meter), meter.queue, client.account), []).append((client, meter))
    several = len({account for _, _, account in groups}) > 1
    return [Row(key[0], f"{key[2]}: " * several + detail(group), group) for key, group in groups.items()]


def format_clients(members: Members) -> str:
    """Return the members' three most common client names, e.g. "billing ×3, audit".

    With more names, the text is like "9 clients: billing ×3, audit, web, …".
    """
    clients = {client.label: client.name for client, _ in members}  # one may have several subscriptions
    names = Counter(clients.values()).most_common()
    text = ", ".join(name if n == 1 else f"{name} ×{n}" for name, n in names[:3])
    return f"{format_int(len(clients))} clients: {text}, …" if names[3:] else text


def format_location(members: Members) -> str:
    """Return "at n1" for a single member, or a count such as "3 connections" for several."""
    return pluralize(len(members), "connection") if members[1:] else f"on {members[0][0].place}"


@dataclass
class Chart:
    """A view's presentation of traffic counters: headline, note and sections of bars."""

    traffic: Traffic
    sentence: str
    note: str
    sections: list[Section] = field(default_factory=list)

    @property
    def summary(self) -> tuple[str, str]:
        """The headline and the note, or UNREPORTED if no server has reported yet."""
        note = self.note if self.traffic.is_complete else join_note([PARTIAL, self.note])
        return (self.sentence, note) if self.traffic.seconds else UNREPORTED

    def to_scene(self, state: ViewState, view: str, title: str) -> Scene:
        """Return a complete scene that shows only this chart."""
        scene = blank_scene(state, view, title, SOURCES, *self.summary)
        self.draw(scene, TOP - 16)
        return scene

    def draw(self, scene: Scene, y: float) -> None:
        """Append the chart to `scene` below `y` and set the scene's height; do nothing if it has no rows."""
        if chart := self.compose(scene):
            sheet = boxes.lay_out(chart, scene.width, y + 16)
            scene.marks += sheet.marks
            scene.height = sheet.bottom + 12

    def compose(self, scene: Scene) -> Element | None:
        """Return the chart as an element for a scene's width and time; None if it has no rows."""
        if not any(section.rows for section in self.sections):
            return None
        sections = (
            self._draw_section(f"counted/{i}", each, scene.width) for i, each in enumerate(self.sections)
        )
        lines = enumerate(self._footer_lines(scene.now))
        footer = boxes.stack(*(boxes.text(f"counted/foot/{i}", text, "t12 ink3") for i, text in lines), gap=0)
        return boxes.stack(*sections, footer, gap=16)

    def _draw_section(self, key: str, section: Section, width: int) -> Element | None:
        if not section.rows:
            return None
        title = boxes.text(f"{key}/title", section.title, "t12 w6")
        heading = _arrange(key, title, ("per second", "t12 ink3"), ("messages", "t12 ink3"), "end")
        (shown, rest), font = section.split(), "t12 mono" if section.subjects else "t13"
        longest = max(map(self._bar_value, shown))
        rows = [self._draw_row(f"{key}/{j}", row, font, longest, width) for j, row in enumerate(shown)]
        rows += [self._draw_row(f"{key}/{len(shown)}", row, "t12 ink3", 0, width) for row in rest]
        head = boxes.group(
            key, boxes.stack(heading, parts.rule(f"{key}/rule")), title=sanitize_text(section.title)
        )
        return boxes.stack(head, *rows, gap=6)

    def _bar_value(self, counter: Row | Meter) -> float:
        """Return the value that sets a bar's length: the rate, or the total until rates are known."""
        return counter.rate if self.traffic.window else counter.total

    def _draw_row(self, key: str, row: Row, font: str, longest: float, width: int) -> Element:
        """Return one row in a scene of this `width`; a value of `longest` fills the bar, and 0 omits it."""

        def draw_bar(at: Frame) -> Iterator[Mark]:
            x, scale = at.left, (at.right - at.left) / longest
            lengths = sorted((self._bar_value(meter) * scale for _, meter in row.members), reverse=True)
            # Too many or too thin segments would be unreadable.
            if len(lengths) > MAX_SEGMENTS or any(0 < length < 3 for length in lengths):
                lengths = [sum(lengths)]
            for i, length in enumerate(filter(None, lengths)):
                yield rect(f"{key}/{i}", x, at.top, max(1.5, length - 1.5), 8, "fill flight", 2)
                x += length

        name, detail = (
            boxes.text(f"{key}/name", row.name, font),
            boxes.text(f"{key}/detail", row.detail, parts.REMARK),
        )
        names = boxes.wrap(name, detail, gap=10, line_gap=0)
        bar = boxes.figure(8, draw_bar) if longest and self._bar_value(row) else None
        main = (
            boxes.row((names, None), (bar, BAR_WIDTH))
            if width >= MIN_ONE_LINE
            else boxes.stack(names, bar, gap=2)
        )
        rate = self._format_rate(row), "t12 w6 num" if row.rate else "t12 ink3 num"
        title = sanitize_text(f"{row.name[:120]}: {pluralize(row.total, 'message')}. {row.detail[:160]}")
        return boxes.group(
            key, _arrange(key, main, rate, (_format_count(row.total), "t12 ink2 num")), title=title
        )

    def _format_rate(self, row: Row) -> str:
        """Return a row's messages per second as text, or "-" until rates are known."""
        if not self.traffic.window:
            return "-"
        return f"{row.rate:.2g}" if row.rate < 9.95 else _format_count(round(row.rate), 10**6)

    def _footer_lines(self, now: float) -> list[str]:
        """Return the footer's lines: what the bars measure, with the report's age if it is old.

        Further lines say if connections are missing, and count any untracked subscriptions.
        """
        window, left_out = self.traffic.window, sum(self.traffic.left_out.values())
        bars = (
            f"Bars show the rate over the last {format_elapsed(window)}"
            if window
            else "Bars show total messages until a rate is available"
        )
        age = now - self.traffic.t
        lines = [f"{bars}." + f" Reported {format_elapsed(age, hours=True)} ago." * (age > STALE_AFTER)]
        lines += [PARTIAL] * (not self.traffic.is_complete)
        return lines + [f"Too many subscriptions to track: {format_int(left_out)} not shown."] * bool(
            left_out
        )

    def table(self) -> Table:
        """Return the chart as a table: each non-empty section's total, followed by its drawn rows."""
        table = Table(["name", "details", "per second", "messages"], [], [])
        for i, section in enumerate(self.sections):
            if section.rows:
                total = Row(section.title, "", [member for row in section.rows for member in row.members])
                shown, rest = section.split()
                for j, row in enumerate([total, *shown, *rest], -1):
                    table.rows.append([row.name, row.detail, self._format_rate(row), format_int(row.total)])
                    table.keys.append(f"counted/{i}/{j}" if j >= 0 else f"counted/{i}")
        return table


def _arrange(key: str, main: Element, rate: Run, total: Run, align: Align = "start") -> Element:
    """Return an element with the chart's two columns of figures to its right."""
    rates, totals = (
        boxes.text(f"{key}/rate", [rate], align="end"),
        boxes.text(f"{key}/total", [total], align="end"),
    )
    return boxes.row((main, None), (rates, RATE_WIDTH), (totals, TOTAL_WIDTH), gap=4, align=align)


def _format_count(n: int, unit: int = 10**9) -> str:
    """Return `n` as text, abbreviated from `unit` on: as "1.2 G" for 10**9, "1.2 M" for 10**6."""
    return format_int(n) if n < unit else f"{n / unit:.1f} {'G' if unit == 10**9 else 'M'}"
