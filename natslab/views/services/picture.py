"""Draw the services picture: a frame per service, with instances as rows and endpoints as columns."""

from __future__ import annotations

import math
from itertools import groupby
from typing import NamedTuple

from natslab._util.text import command, format_int, format_wait
from natslab.drawing import boxes
from natslab.drawing.glyphs import legend_glyph, port
from natslab.drawing.pen import Pen, rect
from natslab.drawing.scene import WIDTH, Action, Group, Legend, Scene
from natslab.drawing.shapes import cross, px
from natslab.drawing.text import sanitize_text, text_width
from natslab.views._contract import blank_scene
from natslab.views.services import summary
from natslab.views.services.fold import MAX_ANSWERS
from natslab.views.services.state import (
    Endpoint,
    Instance,
    ServicePanel,
    State,
    endpoints_of,
    select_services,
)

TITLE = "Services"
SOURCES = "from service stats and the lab's clients"

TOP, ROW = 120, 42
# offsets in a block: right edges of its two counts, start of its axis
REQUESTS_X, ERRORS_X, PLOT_X = 48, 104, 126
GOLDEN = 0.618034  # its multiples spread the dots evenly without randomness


class Block(NamedTuple):
    """An endpoint's column, with a logarithmic latency axis from 10**low to 10**high seconds."""

    number: int
    subject: str
    left: float
    right: float
    low: int
    high: int

    def x(self, seconds: float) -> float:
        """Return the x of a latency in seconds, clamped to the axis."""
        fraction = min(1, max(0, (math.log10(seconds) - self.low) / (self.high - self.low)))
        return round(self.left + PLOT_X + fraction * (self.right - self.left - PLOT_X), 1)


def draw(state: State) -> Scene:
    """Return the scene: a frame per service with each instance's requests, errors and latencies."""
    scene = blank_scene(
        state,
        "services",
        TITLE,
        "from service stats" if state.is_attached else SOURCES,
        *summary.describe(state),
    )
    services = select_services(state)
    if not services:
        return scene
    drawn = [instance for hull in services for instance in hull.rows]
    scene.height, decades = TOP, _latency_decades(endpoints_of(drawn))
    for hull in services:
        if hull.rows:
            _draw_service(scene, hull, decades)
    if omitted := summary.format_omitted(services):
        foot = f"{omitted}; filter the view by name to see them"
    elif any(e.sid for e in endpoints_of(drawn)):
        foot = f"time from request to reply, up to {MAX_ANSWERS} recent replies per row"
    else:
        foot = "counts as last reported by the instances"
    shares = "percentages show each version's share of the requests"
    shares += ", without the earliest instances" * state.has_forgotten
    has_shares = any(mark.key.endswith("/share") for mark in scene.marks)
    notes = (
        boxes.text(key, text, "t12 ink3", "end")
        for key, text in (("all", foot), ("shares", shares * has_shares))
    )
    sheet = boxes.lay_out(boxes.stack(*notes, gap=0), scene.width, scene.height - 7)
    scene.marks += sheet.marks
    scene.height = sheet.bottom + 10
    scene.legend = _build_legend(drawn)
    return scene


def _latency_decades(drawn: list[Endpoint]) -> tuple[int, int]:
    """Return the exponents (low, high) of the powers of ten in seconds that enclose the latencies.

    The range spans at least two decades, within 1 µs to 100 s.
    """
    times = [seconds for e in drawn for seconds, _ in e.answers] + [
        e.latency for e in drawn if e.latency
    ] or [0.001]
    low = min(0, max(-6, math.floor(math.log10(min(times)))))
    return low, min(2, max(low + 2, math.ceil(math.log10(max(times)))))


def _draw_service(scene: Scene, hull: ServicePanel, decades: tuple[int, int]) -> None:
    """Add a service's frame at the bottom of `scene` and grow its height; extra endpoints wrap below."""
    wide, top = scene.width == WIDTH, scene.height
    left, per_band = (222, 2 if len(hull.subjects) > 1 else 1) if wide else (184, 1)
    pitch = (scene.width - 32 - left) / per_band
    blocks = [
        Block(
            i,
            subject,
            left + i % per_band * pitch,
            left + (i % per_band + 1) * pitch - (36 if wide else 24),
            *decades,
        )
        for i, subject in enumerate(hull.subjects)
    ]
    pen = Pen(f"service/{hull.rows[0].key}")
    queues = sorted({e.queue for e in endpoints_of(hull.rows)} - {""})
    groups = f"queue group {queues[0]}" if len(queues) == 1 else f"{len(queues)} queue groups" * bool(queues)
    title = (
        boxes.text(f"{pen.key}/name", hull.service, "t14 w6"),
        boxes.text(f"{pen.key}/queue", groups, "t12 ink2"),
    )
    rows, y = [], boxes.put(pen, boxes.wrap(*title, line_gap=0), 40, top + 10, scene.width - 80)
    # A name that is too long for its column gets lines of its own above its row.
    names = {each.key: _draw_name("", each, len(queues) > 1)(scene.width - 97) for each in hull.rows}
    lifts = {key: (name.height - 2) * (name.width > left - 124) for key, name in names.items()}
    for first in range(0, max(1, len(blocks)), per_band):
        band = blocks[first : first + per_band]
        subjects = [
            boxes.text(f"{pen.key}/{block.number}/subject", block.subject, "t12 mono w6") for block in band
        ]
        places = [(block.left - 8, pitch - 8) if wide else (40, scene.width - 80) for block in band]
        y = (
            max(
                (
                    boxes.put(pen, each, x, y + 4, width)
                    for each, (x, width) in zip(subjects, places, strict=True)
                ),
                default=y - 22,
            )
            + 22
        )
        if band and not first and any(row.version for row in hull.rows):
            pen.label("versions", left - 18, y - 9, "version", "t12 ink3 end")
        for block in band:
            _draw_heading(pen, block, y, ROW * len(hull.rows) + sum(lifts.values()))
        for _, same in groupby(hull.rows, lambda instance: instance.version):
            same_version, middles = list(same), []
            for instance in same_version:
                y += lifts[instance.key]
                middles.append(y + ROW / 2)
                rows.append(
                    _draw_instance(
                        instance, first, len(queues) > 1, lifts[instance.key], middles[-1], scene.width
                    )
                )
                rows += [_draw_cell(instance, block, middles[-1]) for block in band if instance.endpoints]
                y += ROW
            _draw_version(pen, hull, same_version, left - 62, middles)
    frame = rect(pen.key, 24.5, top + 0.5, scene.width - 49, y + 10 - top, "edge line none", 12)
    scene.marks += [frame, *pen.marks, *rows]
    scene.height = y + 24


def _draw_heading(pen: Pen, block: Block, y: float, height: float) -> None:
    """Draw an endpoint's column captions, and its latency axis with grid lines `height` px long."""
    n, x = block.number, block.left
    pen.label(f"{n}/asked", x + REQUESTS_X, y - 9, "requests", "t12 ink3 end")
    pen.label(f"{n}/errors", x + ERRORS_X - 4, y - 9, "errors", "t12 ink3 end")
    next_x = 0.0
    for power in range(block.low, block.high + 1):
        x = block.x(10.0**power)
        pen.path(f"{n}/grid{power}", f"M{px(x)} {px(y)}V{px(y + height)}", "edge hair")
        if x >= next_x:
            first = power == block.low  # starts at its grid line, clear of the "errors" caption
            classes = "t12 ink3" if first else "t12 ink3 middle"
            pen.label(f"{n}/tick{power}", x, y - 9, format_wait(10 ** (power + 9)), classes)
            next_x = x + (70 if first else 54)


def _draw_version(
    pen: Pen, hull: ServicePanel, instances: list[Instance], x: float, middles: list[float]
) -> None:
    """Draw the version of `instances`, with a bracket if several, and its request share if versions differ.

    `middles` are the y of their rows. Draw nothing if the version is unknown.
    """
    version, key = instances[0].version, f"version/{px(middles[0])}"
    if not version:
        return
    if len(instances) > 1:
        pen.path(
            f"{key}/bracket", f"M{x - 4} {px(middles[0] - 7)}H{x}V{px(middles[-1] + 7)}H{x - 4}", "edge line"
        )
    middle, total = (
        middles[(len(middles) - 1) // 2] + 4,
        sum(e.requests for e in endpoints_of(hull.instances)),
    )
    if total and any(instance.version != version for instance in hull.instances):
        requests = sum(
            e.requests
            for e in endpoints_of(instance for instance in hull.instances if instance.version == version)
        )
        middle -= 7
        pen.label(f"{key}/share", x + 7, middle + 15, f"{100 * requests / total:.0f} %", "t12 ink2 num")
    pen.label(key, x + 7, middle, version, "t12 w6", max_width=54)


def _draw_name(key: str, instance: Instance, show_queues: bool) -> boxes.Element:
    """Return an instance's name, above its state if it has gone, or else its queue groups if asked for."""
    queues = ", ".join(sorted({e.queue for e in endpoints_of([instance])})) * show_queues
    name = boxes.text(f"{key}/name", instance.name, "t13 ink3 strike" if instance.gone else "t13 w5")
    below = boxes.text(
        f"{key}/below", summary.format_state(instance) if instance.gone else queues, "t12 ink3"
    )
    return boxes.stack(name, below, gap=-3)


def _draw_instance(
    instance: Instance, band: int, show_queues: bool, lift: float, y: float, width: int
) -> Group:
    """Return a group with an instance's name, `lift` pixels above its row at `y`, and with its actions."""
    pen, middle = Pen(f"{instance.key}@{band}" if band else instance.key), -lift - 9 * bool(lift)
    pen.add(port(f"{pen.key}/port", 45, middle, not instance.gone, 5))
    if instance.gone:
        pen.path("cross", cross(45, middle, 3), "edge ink3")
    boxes.put(pen, _draw_name(pen.key, instance, show_queues), 57, middle - 9, width - 97)
    actions = []
    if not instance.gone and any(e.sid for e in endpoints_of([instance])):
        actions = [Action(command("natslab kill", instance.name), "Kill")]
    elif not instance.gone and "@" not in instance.service:  # the command cannot query another account
        actions = [Action(command("nats service stats", instance.service), "Request its stats")]
        if not instance.endpoints:
            boxes.put(
                pen,
                boxes.text(f"{pen.key}/ask", f"for stats: %{actions[0].line}", "t12 ink3"),
                190,
                -9,
                width - 230,
            )
    title = (
        f"{instance.name}, an instance of {instance.service} {instance.version}: "
        f"{summary.format_state(instance)}."
    )
    return pen.group(sanitize_text(title), y=y, actions=actions)


def _format_count(count: int) -> str:
    """Return a count in at most four characters, e.g. "9999" or "12k"."""
    if count < 10_000:
        return str(count)
    thousands = (len(str(count)) - 1) // 3
    return f"{count // 1000**thousands}{' kMGTPE'[thousands]}"


def _draw_cell(instance: Instance, block: Block, y: float) -> Group:
    """Return the cell for one instance and endpoint: request and error counts, and the latency plot."""
    pen, x = Pen(f"{instance.key}/{block.number}"), block.left
    endpoint = instance.endpoints.get(block.subject)
    if endpoint is None:
        pen.label("none", x + 14, 4, "no such endpoint", "t12 ink3")
        return pen.group(y=y)
    pen.label(
        "asked",
        x + REQUESTS_X,
        5,
        _format_count(endpoint.requests),
        f"t14 num end {'ink3' if instance.gone else 'w6'}",
    )
    errors = _format_count(endpoint.errors)
    pen.label("errors", x + ERRORS_X, 5, errors, f"t12 num end {'w6' if endpoint.errors else 'ink3'}")
    if endpoint.errors:
        icon_x = round(x + ERRORS_X - 9 - text_width(errors, "t12 w6"))
        pen.add(*legend_glyph("cross", f"{pen.key}/sign", icon_x, 0.5, "dead fill"))
    if endpoint.unanswered:
        pen.label(
            "open", x + ERRORS_X, 19, f"{format_int(endpoint.unanswered)} without reply", "t12 ink2 end"
        )
    _draw_latencies(pen, endpoint, block, "stored" if instance.gone else "done")
    stats = ", ".join(filter(None, [summary.format_counts([endpoint]), summary.format_latency(endpoint)]))
    last = f" Last error: {endpoint.last_error}" if endpoint.last_error else ""
    return pen.group(sanitize_text(f"{block.subject} on {instance.name}: {stats}.{last}"), y=y)


def _draw_latencies(pen: Pen, endpoint: Endpoint, block: Block, colour: str) -> None:
    """Draw an endpoint's replies (dots, crosses for errors) and median, or else its reported mean."""
    dots = crosses = ""
    for n, (seconds, failed) in enumerate(endpoint.answers, endpoint.answered - len(endpoint.answers)):
        x, y = block.x(seconds), round((n * GOLDEN + 0.5) % 1 * 18 - 9)
        if failed:
            crosses += cross(x, y, 3)
        else:
            dots += f"M{px(x)} {y}H{px(x + 0.1)}"
    if dots:
        pen.path("dots", dots, f"{colour} edge round", 4.5)
    if endpoint.answers:
        pen.path("median", f"M{px(block.x(endpoint.latency))} -15V15", "edge ink", 2)
    elif endpoint.latency:
        pen.add(*legend_glyph("diamond", f"{pen.key}/mean", block.x(endpoint.latency), 0, f"{colour} fill"))
    if crosses:
        pen.path("halo", crosses, "ground edge round", 4)
        pen.path("crosses", crosses, "dead edge round", 1.75)


def _build_legend(drawn: list[Instance]) -> list[Legend]:
    """Return the legend entries for the kinds of marks that the drawn instances have."""
    all_endpoints = endpoints_of(drawn)
    timed, errors = any(e.answers for e in all_endpoints), sum(e.errors for e in all_endpoints)
    past = any(e.latency for e in endpoints_of(instance for instance in drawn if instance.gone))
    entries = [
        (timed, Legend("done fill", "dot", "reply")),
        (errors, Legend("dead edge", "lost", "error", errors)),
        (past, Legend("stored fill", "dot", "reply from a stopped instance")),
        (timed, Legend("edge ink diff", "wall", "median")),
        (
            any(e.latency and not e.answers for e in all_endpoints),
            Legend("done fill", "diamond", "reported mean"),
        ),
    ]
    return [entry for present, entry in entries if present]
