"""The picture of a run: messages in each tenth of a second, and how long the answers took."""

from __future__ import annotations

import math
import re
from typing import TYPE_CHECKING, Literal

from natslab._util.text import amount, waited
from natslab.bench.meter import DECADE, WINDOW, Meter
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Legend, Scene
from natslab.drawing.text import fit, text_width, wrapped

if TYPE_CHECKING:
    from natslab.commands.bench.results import Measured

_LEFT, _RIGHT = 24.0, 700.0  # of what is drawn to scale; words stand beside it
_BARS = 110
_WIDEST = 14.0  # of a bar: a few wide ones would be one glaring block
_COMMAS = re.compile(r"(?<!\S)\d{1,3}(?:,\d{3})+\b")
_SHORT = 0.5  # seconds; a shorter run has no course that could be shown
_SIGNS: dict[str, tuple[str, Literal["circle", "tick", "square"]]] = {
    "sent": ("flight fill", "circle"),
    "asked": ("flight fill", "circle"),
    "acked": ("done fill", "tick"),
    "answered": ("done fill", "tick"),
    "stored": ("stored edge none", "square"),
}


#: Parts of the answers of whose waiting times are told.
PARTS = {"half": 0.5, "90 %": 0.9, "99 %": 0.99, "99.9 %": 0.999}


def scene(run: Measured) -> Scene:
    """The run as a scene."""
    pen = Pen("bench")
    y = 142.0
    if run.seconds >= _SHORT and run.rate:
        y = _course(pen, run, y)
    elif run.rate:
        took = waited(round(run.seconds * 1e9))
        _title(pen, "course", y, "Messages a second", f"{took} are too short for a chart: give more --msgs")
        y += 38
    if run.meter.waits:
        y = _answers(pen, run, y)
    y = _heard(pen, run, y)
    pen.rect("ground", _LEFT, y, 852, 48, "panel2 fill", 8)
    pen.label("line", 40, y + 20, f"%{run.line}", "t12 mono", room=820)
    pen.label("where", 40, y + 38, f"{run.where}. Another machine gives other numbers.", "t11 ink3", room=820)
    said = "Too few messages to tell how fast they were."
    if run.rate:
        said = f"{figure(run.rate)} messages a second."
        if run.beside:
            said += "".join(f" With {name}: {figure(rate)}." for name, rate in run.beside.items())
    return Scene(
        view="bench",
        title="Benchmark",
        height=y + 60,
        lab=run.lab,
        servers=run.servers,
        sentence=[(said, "")],
        note=[(fit(_spaced(f"{run.did}."), 852, "t13"), "")],
        marks=pen.marks,
        legend=[Legend(*_SIGNS[word], word, count) for word, count in run.counts.items()],
    )


def figure(number: float) -> str:
    """A rate with three digits."""
    digits = max(0, len(str(round(number))) - 3)
    return amount(round(number / 10**digits) * 10**digits)


def _spaced(text: str) -> str:
    """A text with its numbers as pictures write them: 20 000 for 20,000."""
    return _COMMAS.sub(lambda number: amount(int(number[0].replace(",", ""))), text)


def _title(pen: Pen, key: str, y: float, title: str, words: str) -> None:
    pen.label(f"{key}/title", _LEFT, y, [(title, "t14 w6"), (f"  {words}", "t12 ink3")])


def _course(pen: Pen, run: Measured, y: float) -> float:
    """Bars over time, and the mean as a line; returns where the next thing begins."""
    rates, each = course(run.meter)
    most = max([*rates, run.rate, *run.beside.values()]) * 1.04
    top, base = y + 14, y + 154
    words = "a bar is a tenth of a second" if each == 1 else f"a bar is {each / 10:g} s"
    _title(pen, "course", y, "Messages a second", words)
    pitch = (_RIGHT - _LEFT) / len(rates)
    wide = min(_WIDEST, pitch - 1 if pitch > 4 else pitch)
    colour = "done fill" if run.meter.waits else "flight fill"  # whether each was answered
    for i, rate in enumerate(rates):
        high = (base - top) * rate / most
        if high >= 0.5:
            pen.rect(f"course/{i}", _LEFT + (i + 0.5) * pitch - wide / 2, base - high, wide, high, colour)
    pen.path("course/base", f"M{_LEFT:g} {base:g}H{_RIGHT:g}", "edge hair")
    long = len(rates) * each / 10
    step = next(s for s in (0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 60, 120, 300, 600, 1200) if long / s <= 9)
    for i in range(int(long / step) + 1):
        x = _LEFT + (_RIGHT - _LEFT) * i * step / long
        where = "" if i == 0 else "end" if x > _RIGHT - 20 else "middle"
        pen.label(
            f"course/at/{i}", x, base + 17, f"{i * step:g} s" if i else "0", f"t11 ink3 {where}".strip()
        )
    lines = {"this run": run.rate, **run.beside}
    low = base
    for name, rate in sorted(lines.items(), key=lambda line: line[1]):
        at = base - (base - top) * rate / most
        own = name == "this run"
        d = f"M{_LEFT:g} {at:.1f}H{_RIGHT:g}"
        pen.path(f"course/{name}/under", d, "edge ground", 4)
        pen.path(f"course/{name}", d, "edge ink" if own else "edge ink2", 1.5 if own else 1)
        low = min(at + 5, low - 17)  # lines that are near each other have their words apart
        words_of = [(figure(rate), "t14 w6"), (f"  {name}", "t12" if own else "t12 ink2")]
        pen.label(f"course/{name}/words", _RIGHT + 12, low, words_of)
    return base + 52


def course(meter: Meter) -> tuple[list[float], int]:
    """Messages a second over time, and how many tenths of a second each number covers."""
    counts = [(meter.series.get(at, 0), WINDOW) for at in range(meter.began // WINDOW, max(meter.series) + 1)]
    # Only a part of the first and the last belongs to the run; a small part is told with its neighbour.
    counts[0] = counts[0][0], WINDOW - meter.began % WINDOW
    counts[-1] = counts[-1][0], counts[-1][1] - WINDOW + meter.ended % WINDOW
    for end, other in ((0, 1), (-1, -2)):
        if counts[end][1] < WINDOW / 2 and len(counts) > 1:
            counts[other] = counts[end][0] + counts[other][0], counts[end][1] + counts[other][1]
            del counts[end]
    each = math.ceil(len(counts) / _BARS)
    parts = [counts[i : i + each] for i in range(0, len(counts), each)]
    return [sum(n for n, _ in part) / sum(long for _, long in part) * 1e9 for part in parts], each


def _answers(pen: Pen, run: Measured, y: float) -> float:
    """How many answers took how long, on a logarithmic scale."""
    meter = run.meter
    _title(pen, "answers", y, "Time to an answer", "from sending to answer, on a logarithmic scale")
    step = DECADE // 20
    bins: dict[int, int] = {}
    for at, n in meter.waits.items():
        bins[at // step] = bins.get(at // step, 0) + n
    first, last = min(bins), max(bins) + 1
    if last - first < 20:  # a decade at least
        first, last = first - (20 - last + first) // 2, last + (21 - last + first) // 2
    wide = (_RIGHT - _LEFT) / (last - first)
    top, base = y + 56, y + 156
    for at, n in sorted(bins.items()):
        high = max(2.0, (base - top) * n / max(bins.values()))
        pen.rect(f"answers/{at}", _LEFT + (at - first) * wide, base - high, wide - 1, high, "flight fill")
    pen.path("answers/base", f"M{_LEFT:g} {base:g}H{_RIGHT:g}", "edge hair")
    shown = -100.0
    for power in range(3, 12):
        for digit in (1, 2, 5):
            x = _LEFT + (math.log10(digit * 10**power) * 20 - first) * wide
            if _LEFT <= x <= _RIGHT and x - shown >= 60:
                where = "" if x < _LEFT + 20 else " end" if x > _RIGHT - 20 else " middle"
                words = waited(digit * 10**power)
                pen.label(f"answers/at/{power}/{digit}", x, base + 17, words, f"t11 ink3{where}")
                pen.path(f"answers/tick/{power}/{digit}", f"M{x:.1f} {base:g}v4", "edge hair")
                shown = x
    taken = _LEFT - 8
    crowded = []  # whose words have no room above the bars
    for name, ns in [*((n, meter.percentile(p)) for n, p in PARTS.items()), ("longest", meter.longest)]:
        x = min(_RIGHT, _LEFT + (math.log10(max(ns, 1)) * 20 - first) * wide)
        room = max(text_width(name, "t11"), text_width(waited(ns), "t12 w6")) + 10
        if x - room < taken:
            crowded.append([(f"{name}  ", "t11 ink3"), (waited(ns), "t12 w6")])
            continue
        pen.path(f"answers/{name}/under", f"M{x:.1f} {y + 16:g}V{base:g}", "edge ground", 3.5)
        pen.path(f"answers/{name}", f"M{x:.1f} {y + 16:g}V{base:g}", "edge ink", 1.25)
        pen.label(f"answers/{name}/name", x - 5, y + 26, name, "t11 ink3 end")
        pen.label(f"answers/{name}/time", x - 5, y + 41, waited(ns), "t12 w6 end")
        taken = x
    for i, line in enumerate([*crowded, *wrapped([(_spaced(run.loop), "t12 ink2")], 160, 6)]):
        pen.label(f"answers/loop/{i}", _RIGHT + 16, y + 28 + 17 * i, line)
    return base + 52


def _heard(pen: Pen, run: Measured, y: float) -> float:
    """Who received it, and what else there is to say."""
    lines = [line for one in run.heard for line in one.text().splitlines()]
    for i, line in enumerate([*lines, *(f"Note: {note}" for note in run.notes)]):
        pen.label(f"more/{i}", _LEFT, y + 18 * i, _spaced(line), "t12 ink2", room=852)
        if i == len(lines) + len(run.notes) - 1:
            return y + 18 * i + 18
    return y - 12
