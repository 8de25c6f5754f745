"""The services view as a picture: a hull for each service, in it instances as rows, endpoints as blocks."""

from __future__ import annotations

import math
from itertools import groupby
from typing import NamedTuple

from natslab._util.text import amount, command, waited
from natslab.drawing.glyphs import legend_sign, port
from natslab.drawing.pen import Pen, label, rect
from natslab.drawing.scene import WIDTH, Action, Group, Legend, Scene
from natslab.drawing.shapes import cross, px
from natslab.drawing.text import fit, plain, text_width
from natslab.views._contract import blank
from natslab.views.services import words
from natslab.views.services.fold import ANSWERS
from natslab.views.services.state import Endpoint, Hull, Instance, State, endpoints, hulls

TITLE = "Services"
SOURCES = "seen in their statistics and by the lab's clients"

TOP, ROW = 120, 42
ASKED, ERRORS, PLOT = 48, 104, 126  # in a block: where its two numbers end, and its axis begins
GOLDEN = 0.618034  # its multiples spread dots evenly, without chance


class Block(NamedTuple):
    """The column of an endpoint, with a logarithmic axis from 10**low to 10**high seconds."""

    number: int
    subject: str
    left: float
    right: float
    low: int
    high: int

    def x(self, seconds: float) -> float:
        """The place of a latency."""
        part = min(1, max(0, (math.log10(seconds) - self.low) / (self.high - self.low)))
        return round(self.left + PLOT + part * (self.right - self.left - PLOT), 1)


def draw(state: State) -> Scene:
    """The picture."""
    scene = blank(
        state,
        "services",
        TITLE,
        "seen in their statistics" if state.foreign else SOURCES,
        *words.describe(state),
    )
    scene.width = state.width
    found = hulls(state)
    if not found:
        return scene
    drawn = [one for hull in found for one in hull.rows]
    scene.height, decades = TOP, _decades(endpoints(drawn))
    for hull in found:
        if hull.rows:
            _hull(scene, hull, decades)
    if more := words.more(found):
        foot = f"{more}: narrow the view by a name"
    elif any(e.sid for e in endpoints(drawn)):
        foot = f"from a request's arrival to its answer; the newest {ANSWERS} of each"
    else:
        foot = "as the instances counted when they were last asked"
    scene.marks.append(
        label("all", scene.width - 24, scene.height + 6, foot, "t12 ink3 end", room=scene.width - 48)
    )
    scene.height += 20
    scene.legend = _legend(drawn)
    return scene


def _decades(some: list[Endpoint]) -> tuple[int, int]:
    """The powers of ten between which all latencies lie."""
    times = [took for e in some for took, _ in e.answers] + [e.latency for e in some if e.latency] or [0.001]
    low = min(0, max(-6, math.floor(math.log10(min(times)))))
    return low, min(2, max(low + 2, math.ceil(math.log10(max(times)))))


def _hull(scene: Scene, hull: Hull, decades: tuple[int, int]) -> None:
    """Add a service at the foot of the scene; endpoints that have no room side by side go below."""
    wide, top = scene.width == WIDTH, scene.height
    left, abreast = (222, 2 if len(hull.subjects) > 1 else 1) if wide else (184, 1)
    pitch = (scene.width - 32 - left) / abreast
    blocks = [
        Block(i, subject, left + i % abreast * pitch, left + (i % abreast + 1) * pitch - 24, *decades)
        for i, subject in enumerate(hull.subjects)
    ]
    pen = Pen(f"service/{hull.rows[0].key}")
    queues = sorted({e.queue for e in endpoints(hull.rows)} - {""})
    pen.label("name", 40, top + 27, hull.service, "t14 w6", room=left - 48)
    if queues:
        groups = f"queue group {queues[0]}" if len(queues) == 1 else f"{len(queues)} queue groups"
        pen.label("queue", 40, top + 47, groups, "t12 ink2", room=left - 44)
    rows, y = [], top
    for first in range(0, max(1, len(blocks)), abreast):
        band = blocks[first : first + abreast]
        y += 56 if band else 36
        for block in band:
            _head(pen, block, y, ROW * len(hull.rows))
        for _, same in groupby(hull.rows, lambda one: one.version):
            alike = list(same)
            _version(pen, hull, alike, left - 58, y)
            for one in alike:
                rows.append(_instance(one, first, left - 122, y + ROW / 2, len(queues) > 1))
                rows += [_cell(one, block, y + ROW / 2) for block in band if one.endpoints]
                y += ROW
    frame = rect(pen.key, 24.5, top + 0.5, scene.width - 49, y + 10 - top, "edge line none", 12)
    scene.marks += [frame, *pen.marks, *rows]
    scene.height = y + 24


def _head(pen: Pen, block: Block, y: float, high: float) -> None:
    n, x = block.number, block.left
    pen.label(f"{n}/subject", x + 14, y - 29, block.subject, "t12 mono w6", room=block.right - x)
    pen.label(f"{n}/asked", x + ASKED, y - 9, "asked", "t11 ink3 end")
    pen.label(f"{n}/errors", x + ERRORS - 4, y - 9, "errors", "t11 ink3 end")
    free = 0.0
    for power in range(block.low, block.high + 1):
        x = block.x(10.0**power)
        pen.path(f"{n}/grid{power}", f"M{px(x)} {px(y)}V{px(y + high)}", "edge hair")
        if x >= free:
            pen.label(f"{n}/tick{power}", x, y - 9, waited(10 ** (power + 9)), "t11 ink3 middle")
            free = x + 48


def _version(pen: Pen, hull: Hull, alike: list[Instance], x: float, y: float) -> None:
    """A bracket around the instances of one version, and its share of the requests."""
    version, key, high = alike[0].version, f"version/{px(y)}", ROW * len(alike)
    if not version:
        return
    if len(alike) > 1:
        pen.path(f"{key}/bracket", f"M{x - 4} {px(y + 14)}H{x}V{px(y + high - 14)}H{x - 4}", "edge line")
    middle, total = y + high / 2 + 4, sum(e.requests for e in endpoints(hull.instances))
    if total and any(one.version != version for one in hull.instances):
        own = sum(e.requests for e in endpoints(one for one in hull.instances if one.version == version))
        middle -= 7
        pen.label(f"{key}/share", x + 7, middle + 15, f"{100 * own / total:.0f} %", "t11 ink2 num")
    pen.label(key, x + 7, middle, version, "t11 w6", room=48)


def _instance(one: Instance, band: int, room: float, y: float, queues: bool) -> Group:
    pen = Pen(f"{one.key}@{band}" if band else one.key)
    pen.add(port(f"{pen.key}/port", 45, 0, not one.gone, 5))
    if one.gone:
        pen.path("cross", cross(45, 0, 3), "edge ink3")
    look = "t13 ink3 strike" if one.gone else "t13 w5"
    pen.label("name", 57, 4.5, fit(one.name, room, look, tail=2), look)
    if below := one.gone or (", ".join(sorted({e.queue for e in endpoints([one])})) if queues else ""):
        pen.label("below", 57, 19, below, "t11 ink3", room=room)
    actions = []
    if not one.gone and any(e.sid for e in endpoints([one])):
        actions = [Action(command("natslab kill", one.name), "Kill")]
    elif not one.gone and "@" not in one.service:  # the line cannot ask in another account
        actions = [Action(command("nats service stats", one.service), "Ask for its counters")]
        if not one.endpoints:
            pen.label("ask", room + 136, 4, f"ask it: %{actions[0].line}", "t12 ink3", room=250)
    title = f"{one.name}, an instance of {one.service} {one.version}: {one.gone or 'runs'}."
    return pen.group(plain(title), y=y, actions=actions)


def _short(count: int) -> str:
    """A count in at most four characters."""
    if count < 10_000:
        return str(count)
    thousands = (len(str(count)) - 1) // 3
    return f"{count // 1000**thousands}{' kMGTPE'[thousands]}"


def _cell(one: Instance, block: Block, y: float) -> Group:
    pen, x = Pen(f"{one.key}/{block.number}"), block.left
    endpoint = one.endpoints.get(block.subject)
    if endpoint is None:
        pen.label("none", x + 14, 4, "no such endpoint", "t11 ink3")
        return pen.group(y=y)
    pen.label("asked", x + ASKED, 5, _short(endpoint.requests), f"t14 num end {'ink3' if one.gone else 'w6'}")
    errors = _short(endpoint.errors)
    pen.label("errors", x + ERRORS, 5, errors, f"t12 num end {'w6' if endpoint.errors else 'ink3'}")
    if endpoint.errors:
        at = round(x + ERRORS - 9 - text_width(errors, "t12 w6"))
        pen.add(*legend_sign("cross", f"{pen.key}/sign", at, 0.5, "dead fill"))
    if endpoint.unanswered:
        pen.label("open", x + ERRORS, 19, f"{amount(endpoint.unanswered)} unanswered", "t11 ink2 end")
    _answers(pen, endpoint, block, "stored" if one.gone else "done")
    facts = ", ".join(filter(None, [words.counts([endpoint]), words.latency(endpoint)]))
    last = f" Last error: {endpoint.last_error}" if endpoint.last_error else ""
    return pen.group(plain(f"{block.subject} at {one.name}: {facts}.{last}"), y=y)


def _answers(pen: Pen, endpoint: Endpoint, block: Block, colour: str) -> None:
    dots = crosses = ""
    for n, (took, failed) in enumerate(endpoint.answers, endpoint.answered - len(endpoint.answers)):
        x, y = block.x(took), round((n * GOLDEN + 0.5) % 1 * 18 - 9)
        if failed:
            crosses += cross(x, y, 3)
        else:
            dots += f"M{px(x)} {y}H{px(x + 0.1)}"
    if endpoint.answers:
        pen.path("median", f"M{px(block.x(endpoint.latency))} -15V15", "edge ink", 2)
    elif endpoint.latency:
        pen.add(*legend_sign("diamond", f"{pen.key}/mean", block.x(endpoint.latency), 0, f"{colour} fill"))
    if dots:
        pen.path("dots", dots, f"{colour} edge round", 4.5)
    if crosses:
        pen.path("halo", crosses, "ground edge round", 4)
        pen.path("crosses", crosses, "dead edge round", 1.75)


def _legend(drawn: list[Instance]) -> list[Legend]:
    every = endpoints(drawn)
    timed, errors = any(e.answers for e in every), sum(e.errors for e in every)
    past = any(e.latency for e in endpoints(one for one in drawn if one.gone))
    entries = [
        (timed, Legend("done fill", "dot", "an answer")),
        (errors, Legend("dead edge", "lost", "error", errors)),
        (past, Legend("stored fill", "dot", "of one that is gone")),
        (timed, Legend("edge ink diff", "wall", "median: half are faster")),
        (
            any(e.latency and not e.answers for e in every),
            Legend("done fill", "diamond", "mean, as it reports"),
        ),
    ]
    return [entry for there, entry in entries if there]
