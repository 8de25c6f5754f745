"""The dashboard: six charts of totals over all servers, and the page that shows them with the alerts."""

from __future__ import annotations

import html
from collections import deque
from itertools import pairwise
from typing import NamedTuple

from natslab._util.text import format_elapsed, format_int, format_size
from natslab.drawing.pen import Pen
from natslab.drawing.scene import PICTURE_WIDTH, Scene
from natslab.operations.metrics.scraping.rules import Rule
from natslab.operations.metrics.scraping.samples import Scrape

MAX_SCRAPES = 480
CHART_WIDTH, CHART_HEIGHT = 260, 80


class Curve(NamedTuple):
    """One line of a chart: the sum of a metric, or its rate. A consumer counts only on its leader."""

    label: str
    metric: str
    colour: str = "ink"
    rate: bool = False


PANELS = {
    "Consumers": [
        Curve("unprocessed", "jetstream_consumer_num_pending", "stored"),
        Curve("ack pending", "jetstream_consumer_num_ack_pending", "flight"),
        Curve("redelivered", "jetstream_consumer_num_redelivered", "retry"),
    ],
    "Messages per second": [
        Curve("received", "nats_core_recv_msgs_count", rate=True),
        Curve("sent", "nats_core_sent_msgs_count", "flight", rate=True),
    ],
    "Storage, all replicas": [
        Curve("in files", "nats_core_jetstream_filestore_used_bytes", "stored"),
        Curve("in memory", "nats_core_jetstream_memstore_used_bytes"),
    ],
    "Servers": [Curve("responding", "nats_survey_surveyed_count")],
    "Connections": [Curve("open", "nats_core_connection_count")],
    "Memory": [Curve("resident", "nats_core_mem_bytes")],
}
_Sums = dict[str, float]  # by server


class Dashboard:
    """Keeps the recent history of the charted metrics, fed by `Scraper.scraped`, and draws the charts."""

    def __init__(self) -> None:
        self._history: dict[Curve, deque[tuple[float, _Sums]]] = {
            curve: deque(maxlen=MAX_SCRAPES) for curves in PANELS.values() for curve in curves
        }

    def add_scrape(self, now: float, scrape: Scrape) -> None:
        """Append each curve's per-server sums in `scrape` to its history, at tape time `now`."""
        for curve, history in self._history.items():
            sums: _Sums = {}
            for _, labels, value, _ in scrape.get(curve.metric, ()):
                if labels.get("is_consumer_leader") != "false":
                    server = labels.get("server_id", "")
                    sums[server] = sums.get(server, 0) + value
            history.append((now, sums))

    def _points(self, curve: Curve) -> list[tuple[float, float]]:
        """Return a curve's history as (tape time, value): the total, or its change per second.

        A rate has no point for the first scrape; after only one scrape it is a single 0.
        """
        history = list(self._history[curve])
        if not curve.rate:
            return [(t, sum(sums.values())) for t, sums in history]
        # Per server, because one that joins or leaves would make the sum jump.
        return [
            (t, sum(v - before.get(k, v) for k, v in sums.items()) / (t - then))
            for (then, before), (t, sums) in pairwise(history)
        ] or [(history[0][0], 0)]

    def draw(self, board: Scene) -> Scene:
        """Return a scene with all charts, with the header of `board`, the alerts view's scene."""
        scene = Scene(
            view="dashboard", title="Dashboard", height=620, width=PICTURE_WIDTH, sources=board.sources
        )
        scene.lab, scene.servers, scene.is_attached = board.lab, board.servers, board.is_attached
        times = [t for t, _ in self._points(PANELS["Servers"][0])]
        span = max(1, times[-1] - times[0])
        scene.sentence = [(f"Totals across all servers for the last {format_elapsed(span)}.", "")]
        scene.note = [("Time runs from left to right. The latest values are below each chart.", "")]
        for i, (title, curves) in enumerate(PANELS.items()):
            pen = Pen(f"panel/{i}")
            pen.label("title", 0, 0, title, "t13 w6")
            self._draw_chart(pen, curves, times[0], span)
            scene.marks.append(pen.group(title, x=24 + i % 2 * 292, y=132 + i // 2 * 180))
        return scene

    def _draw_chart(self, pen: Pen, curves: list[Curve], start: float, span: float) -> None:
        """Draw one chart with its legend, for the `span` seconds from the tape time `start`."""
        lines = {curve: self._points(curve) for curve in curves}
        top, floor = max(1, *(v for points in lines.values() for _, v in points)), CHART_HEIGHT + 10
        formatter = format_size if curves[0].metric.endswith("bytes") else format_int
        pen.label("top", CHART_WIDTH, 0, f"0 to {formatter(round(top))}", "t12 ink3 num end")
        if curves[0].rate:
            note = "includes system traffic"
            pen.label("note", 0, floor + 20 + 18 * len(curves), note, "t12 ink3")
        pen.path("frame", f"M0 10H{CHART_WIDTH}M0 {floor}H{CHART_WIDTH}", "edge line")
        for i, (curve, points) in enumerate(lines.items()):
            d = "L".join(
                f"{CHART_WIDTH * (t - start) / span:.1f} {floor - CHART_HEIGHT * v / top:.1f}"
                for t, v in points
            )
            y = floor + 20 + 18 * i
            pen.path(f"{i}/line", f"M{d}M0 {y - 4}H14", f"edge {curve.colour} round", 2, title=curve.metric)
            pen.label(f"{i}/word", 22, y, curve.label, "t12 ink2")
            pen.label(f"{i}/now", CHART_WIDTH, y, formatter(round(points[-1][1])), "t12 w6 num end")


def render_page(name: str, pictures: list[str], firing: dict[Rule, list[str]]) -> str:
    """Return an HTML page with the firing alerts and the SVG `pictures`; it reloads every five seconds."""
    alerts = "".join(
        f"<p><b>{rule.name}</b> {html.escape(', '.join(targets[:20]))}<br>{html.escape(rule.summary)}</p>"
        for rule, targets in firing.items()
    )
    return (
        '<!doctype html><html lang="en"><meta http-equiv="refresh" content="5">'
        f'<meta name="viewport" content="width=device-width"><title>Metrics of {html.escape(name)}</title>'
        "<style>:root{color-scheme:light dark}body{font:14px/1.5 system-ui;max-width:900px;margin:1em auto}"
        "body>svg{display:block;max-width:100%;height:auto;margin:1em 0}</style>"
        f"<body>{alerts}{''.join(pictures)}</body></html>"
    )
