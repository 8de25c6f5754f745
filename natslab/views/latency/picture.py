"""Draw the latency picture: each run's histogram on a shared logarithmic axis, and its throughput."""

from __future__ import annotations

import math
from typing import NamedTuple

from natslab._util.text import format_wait, pluralize
from natslab.drawing import boxes
from natslab.drawing.pen import Pen
from natslab.drawing.scene import WIDTH, Legend, Scene
from natslab.tape.measurements import BINS_PER_DECADE, Benchmark
from natslab.views._contract import blank_scene
from natslab.views._rows import draw_omission
from natslab.views.latency import summary
from natslab.views.latency.state import State

TITLE = "Latency"
SOURCES = "timed by the benchmark's clients"
SIMPLE = True  # of many runs, only the latest are drawn, without their lines of percentiles
SIMPLE_RUNS, SIMPLE_FULL_RUNS = 5, 3

TOP, BASE, BARS = 142, 62, 30
_P50, _P99, _TAIL = "ink fill", "retry fill", "edge ink3 none"


class _Axis(NamedTuple):
    """A logarithmic latency axis over `powers` of ten in nanoseconds, from the left margin to `right`."""

    powers: range
    right: float

    def x(self, power: float) -> float:
        """Return the x of a latency of 10**power nanoseconds."""
        return 24 + (self.right - 24) * (power - self.powers[0]) / (len(self.powers) - 1)


def draw(state: State) -> Scene:
    """Return the scene: a row per run with its throughput bar and, if it was timed, its histogram."""
    describe = summary.describe if state.mode == "live" else summary.describe_latest
    scene = blank_scene(state, "latency", TITLE, SOURCES, *describe(state))
    if not state.runs:
        return scene
    bins = [bucket for run in state.runs.values() for bucket, _ in run.histogram]
    powers = range(min(bins) // BINS_PER_DECADE, max(bins) // BINS_PER_DECADE + 2) if bins else range(0)
    axis = _Axis(powers, state.width - (220 if state.width == WIDTH else 136))
    left, right = axis.right + 24 if bins else 24, state.width - 24  # ends of the throughput bars
    pen = Pen("axis")
    for power in powers[:: 2 if len(powers) * 76 > axis.right else 1]:
        side = "" if power == powers[0] else " end" if power == powers[-1] else " middle"
        pen.label(str(power), axis.x(power), TOP - 9, format_wait(10**power), f"t12 ink3{side}")
    pen.label("rate", right, TOP - 9, "msgs/s", "t12 ink3 end")
    scene.marks += pen.marks
    top, fastest = float(TOP), max(run.rate for run in state.runs.values())
    runs = list(state.runs.items())[0 if state.detail else -SIMPLE_RUNS :]
    brief = not state.detail and sum(bool(run.percentiles) for _, run in runs) > SIMPLE_FULL_RUNS
    for number, run in runs:
        pen = Pen(f"run/{number}")
        name = [(f"Run {number}  ", "t13 w6"), (" ".join(run.words), "t12 mono")]
        rate = boxes.text(f"{pen.key}/rate", summary.format_rate(run), "t13 w6 num")
        heading = boxes.spread(boxes.text(f"{pen.key}/of", name), rate)
        extra = heading(right - 24).height - 18  # a long command grows upwards from the chart
        top += extra
        pen.path("rule", f"M24 {0.5 - extra}H{right}", "edge hair")
        boxes.put(pen, heading, 24, 8 - extra, right - 24)
        pen.rect("track", left, 32, right - left, 10, "fill panel2", 2)
        if run.rate:
            pen.rect("bar", left, 32, max(2, (right - left) * run.rate / fastest), 10, "fill ink3", 2)
        if run.percentiles:
            _draw_histogram(pen, run, axis)
            if not brief:
                _draw_percentiles(pen, run)
            remark = f"p99 {format_wait(run.percentiles['p99'])}" if brief else run.loop
            pen.label("loop", right, BASE, remark, "t12 ink2 end")
        elif bins:
            pen.label("untimed", 24, 41, "latency was not measured", "t12 ink3")
        scene.marks.append(pen.group(f"Run {number}: {pluralize(run.count, 'message')}.", y=top))
        top += (78 if brief else 102) if run.percentiles else 56
    scene.height = top + 4
    if earlier := len(state.runs) - len(runs):
        draw_omission(scene, pluralize(earlier, "earlier run"))
    elif brief:
        draw_omission(scene, "the other percentiles")
    if bins:
        scene.legend = [
            Legend("flight fill", "square", "messages by latency (log scale)"),
            Legend(_P50, "circle", "p50 (median)"),
            Legend(_P99, "circle", "p99 (1% took longer)"),
            Legend(_TAIL, "line", "p50 to max"),
        ]
    return scene


def _draw_histogram(pen: Pen, run: Benchmark, axis: _Axis) -> None:
    """Draw a run's latency histogram with its p50 and p99 markers."""
    grid = "".join(f"M{axis.x(power):.1f} {BASE - BARS}V{BASE}" for power in axis.powers)
    pen.path("grid", f"{grid}M24 {BASE}H{axis.right}", "edge hair")
    peak = max(count for _, count in run.histogram)
    bars = "".join(
        f"M{axis.x(bucket / BINS_PER_DECADE):.1f} {BASE}V{BASE - max(2, BARS * count / peak):.1f}"
        f"H{axis.x((bucket + 1) / BINS_PER_DECADE) - 1:.1f}V{BASE}Z"
        for bucket, count in run.histogram
    )
    pen.path("histogram", bars, "flight fill")
    x = {name: axis.x(math.log10(max(1, ns))) for name, ns in run.percentiles.items()}
    pen.path("tail", f"M{x['p50']:.1f} {BASE + 8}H{x['max']:.1f}V{BASE + 4}V{BASE + 12}", _TAIL)
    pen.circle("p99", x["p99"], BASE + 8, 4.5, _P99)
    pen.circle("p50", x["p50"], BASE + 8, 3.5, _P50)


def _draw_percentiles(pen: Pen, run: Benchmark) -> None:
    """Draw the line of percentiles below a run's histogram."""
    for i, name in enumerate(summary.PERCENTILES):
        figure = [(f"{name} ", "t12 ink3"), (format_wait(run.percentiles[name]), "t12 w6")]
        pen.label(f"{name}/time", 24 + 110 * i, BASE + 30, figure)
