"""Draw a benchmark's result: its throughput over time, and a histogram of its latencies."""

from __future__ import annotations

import math
import re
from typing import TYPE_CHECKING, Literal

from natslab._util.text import format_int, format_wait
from natslab.drawing import boxes
from natslab.drawing.pen import Pen
from natslab.drawing.scene import PICTURE_WIDTH, Legend, Scene
from natslab.drawing.text import text_width, wrap_runs
from natslab.tools.bench.meter import BUCKETS_PER_DECADE, WINDOW, Meter

if TYPE_CHECKING:
    from natslab.commands.bench.results import Measured

_LEFT, _RIGHT = 24.0, 410.0  # the plot area; labels go to its right
_MAX_BARS = 110
_MAX_BAR_WIDTH = 14.0  # a few wide bars would look like one solid block
_GROUPED_NUMBER = re.compile(r"(?<!\S)\d{1,3}(?:,\d{3})+\b")
_MIN_CHART_SECONDS = 0.5  # a shorter run has too few samples for a chart
_LEGEND_STYLES: dict[str, tuple[str, Literal["circle", "tick", "square"]]] = {
    "sent": ("flight fill", "circle"),
    "asked": ("flight fill", "circle"),
    "acked": ("done fill", "tick"),
    "answered": ("done fill", "tick"),
    "stored": ("stored edge none", "square"),
}


#: The latency percentiles that are shown: label -> fraction.
PERCENTILES = {"50 %": 0.5, "90 %": 0.9, "99 %": 0.99, "99.9 %": 0.999}


def draw_benchmark(run: Measured) -> Scene:
    """Return a benchmark's result as a Scene: throughput chart, latency histogram, notes and command."""
    pen = Pen("bench")
    y = 142.0
    if run.seconds >= _MIN_CHART_SECONDS and run.rate:
        y = _draw_throughput(pen, run, y)
    elif run.rate:
        took = format_wait(round(run.seconds * 1e9))
        _draw_title(pen, "course", y, "Messages per second", f"{took} is too short; increase --msgs")
        y += 38
    if run.meter.waits:
        y = _draw_latencies(pen, run, y)
    y = boxes.put(pen, _draw_notes(run), _LEFT, y - 14, PICTURE_WIDTH - 2 * _LEFT)
    headline = "There were too few messages to measure a rate."
    if run.rate:
        headline = f"{format_rate(run.rate)} messages per second."
        if run.beside:
            headline += "".join(f" With {name}: {format_rate(rate)}." for name, rate in run.beside.items())
    return Scene(
        view="bench",
        title="Benchmark",
        height=y + 12,
        width=PICTURE_WIDTH,
        lab=run.lab,
        servers=run.servers,
        sentence=[(headline, "")],
        note=[(_space_thousands(f"{run.did}."), "")],
        marks=pen.marks,
        legend=[Legend(*_LEGEND_STYLES[word], word, count) for word, count in run.counts.items()],
    )


def format_rate(number: float) -> str:
    """Return a number rounded to three significant digits, with spaces between thousands."""
    digits = max(0, len(str(round(number))) - 3)
    return format_int(round(number / 10**digits) * 10**digits)


def _space_thousands(text: str) -> str:
    """Return the text with its numbers written as views write them: "20,000" becomes "20 000"."""
    return _GROUPED_NUMBER.sub(lambda number: format_int(int(number[0].replace(",", ""))), text)


def _draw_title(pen: Pen, key: str, y: float, title: str, subtitle: str) -> None:
    """Draw a chart's bold title and its subtitle on the baseline `y`."""
    pen.label(f"{key}/title", _LEFT, y, [(title, "t14 w6"), (f"  {subtitle}", "t12 ink3")])


def _draw_throughput(pen: Pen, run: Measured, y: float) -> float:
    """Draw the message rate over time as bars, with a line for each mean; return the y below the chart."""
    rates, tenths = rate_series(run.meter)
    y_max = max([*rates, run.rate, *run.beside.values()]) * 1.04
    top, base = y + 14, y + 154
    subtitle = "each bar is 0.1 s" if tenths == 1 else f"each bar is {tenths / 10:g} s"
    _draw_title(pen, "course", y, "Messages per second", subtitle)
    pitch = (_RIGHT - _LEFT) / len(rates)
    width = min(_MAX_BAR_WIDTH, pitch - 1 if pitch > 4 else pitch)
    colour = "done fill" if run.meter.waits else "flight fill"  # whether messages got replies
    for i, rate in enumerate(rates):
        height = (base - top) * rate / y_max
        if height >= 0.5:
            pen.rect(
                f"course/{i}", _LEFT + (i + 0.5) * pitch - width / 2, base - height, width, height, colour
            )
    pen.path("course/base", f"M{_LEFT:g} {base:g}H{_RIGHT:g}", "edge hair")
    duration = len(rates) * tenths / 10
    step = next(s for s in (0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 60, 120, 300, 600, 1200) if duration / s <= 7)
    for i in range(int(duration / step) + 1):
        x = _LEFT + (_RIGHT - _LEFT) * i * step / duration
        anchor = "" if i == 0 else "end" if x > _RIGHT - 20 else "middle"
        pen.label(
            f"course/at/{i}", x, base + 17, f"{i * step:g} s" if i else "0", f"t12 ink3 {anchor}".strip()
        )
    means = {"this run": run.rate, **run.beside}
    label_y = base
    for name, rate in sorted(means.items(), key=lambda line: line[1]):
        line_y = base - (base - top) * rate / y_max
        is_this_run = name == "this run"
        d = f"M{_LEFT:g} {line_y:.1f}H{_RIGHT:g}"
        pen.path(f"course/{name}/under", d, "edge ground", 4)
        pen.path(f"course/{name}", d, "edge ink" if is_this_run else "edge ink2", 1.5 if is_this_run else 1)
        label_y = min(line_y + 5, label_y - 19)  # keep the labels of close lines apart
        label = [(format_rate(rate), "t14 w6"), (f"  {name}", "t12" if is_this_run else "t12 ink2")]
        words, width = boxes.text(f"{pen.key}/course/{name}/words", label), PICTURE_WIDTH - _RIGHT - 20
        label_y -= words(width).height - 19
        boxes.put(pen, words, _RIGHT + 12, label_y - 14, width)
    return base + 52


def rate_series(meter: Meter) -> tuple[list[float], int]:
    """Return the message rate per second for each bar, and how many tenths of a second a bar covers.

    Returns (rates, tenths), with at most 110 bars. The meter must have at least one sample.
    """
    counts = [
        (meter.series.get(window, 0), WINDOW)
        for window in range(meter.began // WINDOW, max(meter.series) + 1)
    ]
    # The run covers only part of the first and last window; a small part is merged with its neighbour.
    counts[0] = counts[0][0], WINDOW - meter.began % WINDOW
    counts[-1] = counts[-1][0], counts[-1][1] - WINDOW + meter.ended % WINDOW
    for end, neighbour in ((0, 1), (-1, -2)):
        if counts[end][1] < WINDOW / 2 and len(counts) > 1:
            counts[neighbour] = counts[end][0] + counts[neighbour][0], counts[end][1] + counts[neighbour][1]
            del counts[end]
    tenths = math.ceil(len(counts) / _MAX_BARS)
    groups = [counts[i : i + tenths] for i in range(0, len(counts), tenths)]
    return [sum(n for n, _ in group) / sum(ns for _, ns in group) * 1e9 for group in groups], tenths


def _draw_latencies(pen: Pen, run: Measured, y: float) -> float:
    """Draw a logarithmic histogram of the latencies with percentile markers; return the y below it."""
    meter = run.meter
    _draw_title(pen, "answers", y, "Reply latency", "from request to reply, on a logarithmic scale")
    step = BUCKETS_PER_DECADE // 20
    bins: dict[int, int] = {}
    for bucket, n in meter.waits.items():
        bins[bucket // step] = bins.get(bucket // step, 0) + n
    first, last = min(bins), max(bins) + 1
    if last - first < 20:  # a decade at least
        first, last = first - (20 - last + first) // 2, last + (21 - last + first) // 2
    width = (_RIGHT - _LEFT) / (last - first)
    top, base = y + 56, y + 156
    for bucket, n in sorted(bins.items()):
        height = max(2.0, (base - top) * n / max(bins.values()))
        pen.rect(
            f"answers/{bucket}",
            _LEFT + (bucket - first) * width,
            base - height,
            width - 1,
            height,
            "flight fill",
        )
    pen.path("answers/base", f"M{_LEFT:g} {base:g}H{_RIGHT:g}", "edge hair")
    last_x = -100.0
    for power in range(3, 12):
        for digit in (1, 2, 5):
            x = _LEFT + (math.log10(digit * 10**power) * 20 - first) * width
            if _LEFT <= x <= _RIGHT and x - last_x >= 60:
                anchor = "" if x < _LEFT + 20 else " end" if x > _RIGHT - 20 else " middle"
                label = format_wait(digit * 10**power)
                pen.label(f"answers/at/{power}/{digit}", x, base + 17, label, f"t12 ink3{anchor}")
                pen.path(f"answers/tick/{power}/{digit}", f"M{x:.1f} {base:g}v4", "edge hair")
                last_x = x
    used_x = _LEFT - 8
    crowded = []  # labels that do not fit above the bars
    for name, ns in [*((n, meter.percentile(p)) for n, p in PERCENTILES.items()), ("max", meter.longest)]:
        x = min(_RIGHT, _LEFT + (math.log10(max(ns, 1)) * 20 - first) * width)
        label_width = max(text_width(name, "t12"), text_width(format_wait(ns), "t12 w6")) + 10
        if x - label_width < used_x:
            crowded.append([(f"{name}  ", "t12 ink3"), (format_wait(ns), "t12 w6")])
            continue
        pen.path(f"answers/{name}/under", f"M{x:.1f} {y + 16:g}V{base:g}", "edge ground", 3.5)
        pen.path(f"answers/{name}", f"M{x:.1f} {y + 16:g}V{base:g}", "edge ink", 1.25)
        pen.label(f"answers/{name}/name", x - 5, y + 26, name, "t12 ink3 end")
        pen.label(f"answers/{name}/time", x - 5, y + 41, format_wait(ns), "t12 w6 end")
        used_x = x
    for i, line in enumerate([*crowded, *wrap_runs([(_space_thousands(run.loop), "t12 ink2")], 160, 6)]):
        pen.label(f"answers/loop/{i}", _RIGHT + 16, y + 28 + 17 * i, line)
    return base + 52


def _draw_notes(run: Measured) -> boxes.Element:
    """Return the receivers' results and the run's notes, above its command and where it ran."""
    lines = [line for receiver in run.receivers for line in receiver.text().splitlines()]
    lines += [f"Note: {note}" for note in run.notes]
    notes = (
        boxes.text(f"bench/more/{i}", _space_thousands(line), "t12 ink2") for i, line in enumerate(lines)
    )
    where = boxes.text("bench/where", f"{run.where}. Results vary between machines.", "t12 ink3")
    origin = boxes.stack(boxes.text("bench/line", f"%{run.line}", "t12 mono"), where, gap=1)
    return boxes.stack(
        boxes.stack(*notes, gap=1), boxes.panel("bench/ground", origin, "panel2 fill", radius=8), gap=10
    )
