"""A bar chart of counters in sections, as a picture and as a table."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

from natslab._util.text import amount, count_of, lasting
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import WIDTH, Mark, Scene
from natslab.drawing.text import plain
from natslab.views._contract import Table, ViewState, blank
from natslab.views._traffic.state import Client, Meter, Traffic

SOURCES = "counted by the servers, not traced"
UNREPORTED = "No server has reported its connections.", "What this login may see: %natslab view overview"
OLD = 10.0  # seconds from which the age of a report is said
PARTS = 8  # of one bar

Members = list[tuple[Client, Meter]]


@dataclass
class Row:
    """Counters that belong together; each is a part of its bar."""

    name: str
    detail: str
    members: Members

    @property
    def rate(self) -> float:
        """Messages a second."""
        return sum(meter.rate for _, meter in self.members)

    @property
    def total(self) -> int:
        """Messages since each of them began."""
        return sum(meter.total for _, meter in self.members)


@dataclass
class Section:
    """Rows on one scale, of which the `most` busiest are drawn."""

    title: str
    rows: list[Row]
    most: int
    subjects: bool = False  # its names are

    def split(self) -> tuple[list[Row], list[Row]]:
        """Those that are drawn, and one row for the rest if there is any."""
        rows = sorted(self.rows, key=lambda row: (-row.rate, -row.total, row.name, row.detail))
        if len(rows) <= self.most + 1:
            return rows, []
        rest = rows[self.most :]
        idle = sum(not row.total for row in rest)
        detail = f"{amount(idle)} without any message" if idle else ""
        members = [one for row in rest for one in row.members]
        return rows[: self.most], [Row(f"{amount(len(rest))} more", detail, members)]


def rows_of(
    members: Iterable[tuple[Client, Meter]],
    name: Callable[[Client, Meter], str],
    detail: Callable[[Members], str],
) -> list[Row]:
    """A row for each name, queue group and account."""
    found: dict[tuple[str, str, str], Members] = {}
    for client, meter in members:
        found.setdefault((name(client, meter), meter.queue, client.account), []).append((client, meter))
    several = len({account for _, _, account in found}) > 1
    return [Row(key[0], f"{key[2][:12]}: " * several + detail(some), some) for key, some in found.items()]


def who(members: Members) -> str:
    """E.g. "billing ×3, audit"."""
    names = Counter(client.name for client, _ in members).most_common()
    some = ", ".join(name if n == 1 else f"{name} ×{n}" for name, n in names[:3])
    return f"{amount(len(members))} clients: {some}, …" if names[3:] else some


def where(members: Members) -> str:
    """E.g. "at n1", "3 connections"."""
    return count_of(len(members), "connection") if members[1:] else f"at {members[0][0].place}"


@dataclass
class Chart:
    """What a view says of the counters."""

    traffic: Traffic
    sentence: str
    note: str
    sections: list[Section] = field(default_factory=list)

    @property
    def words(self) -> tuple[str, str]:
        """The sentence and the note."""
        return (self.sentence, self.note) if self.traffic.seconds else UNREPORTED

    def scene(self, state: ViewState, view: str, title: str) -> Scene:
        """A picture of its own."""
        scene = blank(state, view, title, SOURCES, *self.words)
        scene.width = state.width
        self.draw(scene, 100)
        return scene

    def draw(self, scene: Scene, y: float) -> None:
        """Add it to a picture, below `y`."""
        if not any(section.rows for section in self.sections):
            return
        right, pitch = scene.width - 24, 24 if scene.width == WIDTH else 38
        for i, section in enumerate(self.sections):
            if not section.rows:
                continue
            pen = Pen(f"counted/{i}")
            pen.label("title", 24, y + 28, section.title, "t12 w6", room=right - 180)
            pen.label("rate", right - 92, y + 28, "a second", "t11 ink3 end")
            pen.label("total", right, y + 28, "messages", "t11 ink3 end")
            pen.path("rule", f"M24 {y + 36.5:g}H{right}", "edge hair")
            scene.marks.append(pen.group(plain(section.title)))
            y += 38
            shown, rest = section.split()
            most = max(map(self._length, shown))
            for j, row in enumerate([*shown, *rest]):
                look = "t12 ink3" if j == len(shown) else "t12 mono" if section.subjects else "t13"
                scene.marks.append(
                    self._row(f"{pen.key}/{j}", row, look, most * (j < len(shown)), scene.width, y)
                )
                y += pitch
        for i, words in enumerate(self._foot(scene.now)):
            y += 16
            scene.marks.append(label(f"counted/foot/{i}", 24, y + 10, words, "t11 ink3", room=right - 24))
        scene.height = y + 24

    def _length(self, of: Row | Meter) -> float:
        return of.rate if self.traffic.window else of.total

    def _row(self, key: str, row: Row, look: str, most: float, width: int, y: float) -> Mark:
        pen, right, wide = Pen(key), width - 24, width == WIDTH
        pen.label("name", 24, 17, row.name, look, room=226 if wide else 270)
        pen.label("detail", 260 if wide else 24, 17 if wide else 32, row.detail, "t11 ink2", room=250)
        x, top, room, high = (520.0, 7, 200, 12) if wide else (right - 170.0, 25, 170, 7)
        parts = sorted((self._length(m) * room / most for _, m in row.members if most), reverse=True)
        # The parts of too many would only be a texture.
        if len(parts) > PARTS or any(0 < part < 3 for part in parts):
            parts = [sum(parts)]
        for i, part in enumerate(filter(None, parts)):
            pen.rect(f"{i}", x, top, max(1.5, part - 1.5), high, "fill flight", 1.5)
            x += part
        pen.label(
            "rate", right - 92, 17, self._rate(row), "t12 w6 num end" if row.rate else "t12 ink3 num end"
        )
        pen.label("total", right, 17, _figure(row.total), "t12 ink2 num end")
        return pen.group(
            plain(f"{row.name[:120]}: {count_of(row.total, 'message')}. {row.detail[:160]}"), y=y
        )

    def _rate(self, row: Row) -> str:
        if not self.traffic.window:
            return "-"
        return f"{row.rate:.2g}" if row.rate < 9.95 else _figure(round(row.rate), 10**6)

    def _foot(self, now: float) -> list[str]:
        window, left_out = self.traffic.window, sum(self.traffic.left_out.values())
        bars = (
            f"Bars: the rate over {lasting(window)}"
            if window
            else "Bars: all messages, until there is a rate"
        )
        age = now - self.traffic.t
        lines = [f"{bars}." + f" Reported {lasting(age, hours=True)} ago." * (age > OLD)]
        return lines + [f"{count_of(left_out, 'more subscription')} not followed: too many."] * bool(left_out)

    def table(self) -> Table:
        """A row for each section, and for each row that is drawn."""
        out = Table(["what", "who", "a second", "messages"], [], [])
        for i, section in enumerate(self.sections):
            if section.rows:
                whole = Row(section.title, "", [one for row in section.rows for one in row.members])
                shown, rest = section.split()
                for j, row in enumerate([whole, *shown, *rest], -1):
                    out.rows.append([row.name, row.detail, self._rate(row), amount(row.total)])
                    out.keys.append(f"counted/{i}/{j}" if j >= 0 else f"counted/{i}")
        return out


def _figure(n: int, long: int = 10**9) -> str:
    return amount(n) if n < long else f"{n / long:.1f} {'G' if long == 10**9 else 'M'}"
