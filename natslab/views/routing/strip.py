"""The strip under the routing picture: the server's own steps, with microseconds."""

from __future__ import annotations

from natslab._util.text import amount, count_of, listed
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import placed
from natslab.drawing.text import fit, plain, runs_width, text_width
from natslab.views.routing.journey import journey_of
from natslab.views.routing.rows import beside
from natslab.views.routing.state import State
from natslab.views.routing.steps import Step, draw_step, steps_of
from natslab.views.routing.verdicts import Shown


def strip_of(state: State, shown: Shown, bottom: float, right: float) -> tuple[list[Mark], float]:
    """The server's trace under the picture, and the height of everything."""
    y = bottom + 30.5
    message = shown.message
    places = len({h.place for h in message.hops}) if message is not None else 0
    name = "The servers' trace" if places > 1 else "The server's trace"
    if message is None:
        if shown.burst is None:
            words = "appears here with the first message"
        else:
            name, words = "Not traced", _counted(state, shown, right - 136)
        runs = beside([(name, "t12 w5")], [(words, "t12 ink3")])
        return [label("trace/title", 24, y, runs)], bottom + 106
    differs = [plain(v.sub.client) for v in shown.differs]
    if message.error:
        verdict = ""
    elif message.torn:
        verdict = "is not complete"
    elif state.foreign:  # subscriptions are those of the last report, so nothing is compared
        verdict = "" if len(message.hops) < state.most_hops else "is too long to keep"
    elif shown.missed:
        verdict = "agrees with the matcher, where it went"
    elif differs:
        verdict = (
            f"differs from the matcher: {fit(listed(sorted(set(differs))), min(240, right - 330), 't12')}"
        )
    else:
        verdict = "agrees with the matcher"
    pen = Pen("trace")
    x = 24.0
    if differs:
        d = placed("M5 -9L10 -4L5 1L0 -4Z", x, y)
        pen.path("delta", d, "fill dead", title="The trace and the matcher differ.")
        x += 15
    runs = beside([(name, "t12 w5")], [(verdict, "t12 ink2" if differs else "t12 ink3")] if verdict else [])
    pen.label("title", x, y, runs)
    end = x + runs_width(runs)

    if places > 1:
        told = f"{count_of(message.deliveries, 'delivery', 'deliveries')}, {count_of(places, 'server')}"
        if end + 14 + text_width(told, "t11") <= right:
            pen.label("deliveries", end + 14, y, told, "t11 ink3")
        ways, low = journey_of(message, y + 34, right)
        return [*pen.marks, *ways], low + 60
    steps = steps_of(message)
    if not steps:
        pen.label("none", 24, y + 34, "The server reported no step.", "t12 ink3")
        return pen.marks, bottom + 106
    most = 2
    per = 6 if len(steps) <= 6 else 9
    pitch = 148.0 if per == 6 else 96.0
    if right < 600:
        per, pitch, most = 4, 108.0, 3
    more = len(steps) - most * per
    if more > 0:
        steps = steps[: most * per - 1]
        more += 1
    lines = [steps[i : i + per] for i in range(0, len(steps), per)]
    first = message.hops[0].t
    base = y + 34
    for line, part in enumerate(lines):
        ly = base + 66 * line
        last = line == len(lines) - 1
        x_end = 30 + pitch * (len(part) - 1 + (1 if last and more > 0 else 0))
        x0, x1 = (30.0 if line == 0 else 14.0), (x_end if last else right)
        if x1 > x0:
            look = "dead" if message.error else "flight"
            pen.path(f"line{line}", f"M{x0:g} {ly:g}H{x1:g}", f"edge {look} none", 2)
        if line == 0:
            _bracket(pen, part, message.deliveries, pitch, ly, end, right)
        for i, step in enumerate(part):
            to = right if step is part[-1] and message.error else 0
            pen.add(draw_step(step, 30 + pitch * i, ly, pitch, first, to))
        if last and more > 0:
            at = 30 + pitch * len(part)
            pen.circle("more/dot", at, ly, 5.5, "edge flight base-ground", 2)
            pen.label("more", at - 5, ly + 22, f"×{amount(more)} more", "t12 ink2")
    return pen.marks, base + 66 * (len(lines) - 1) + 60


def _bracket(
    pen: Pen, part: list[Step], count: int, pitch: float, y: float, free: float, right: float
) -> None:
    """A bracket over the deliveries of the first line of the strip, with how many there are in all."""
    at = [i for i, s in enumerate(part) if s.delivery]
    if len(at) < 2:
        return
    x0, x1 = 25 + pitch * at[0], min(right, 25 + pitch * at[-1] + min(pitch - 12, 96))
    words = count_of(count, "delivery", "deliveries")
    half = text_width(words, "t11") / 2
    x = max((x0 + x1) / 2, free + 12 + half)
    if x + half > x1:
        return  # the words would stand beside it; the legend has the number
    top = y - 22.5
    d = f"M{x0:g} {top + 4.5:g}V{top:g}H{x1:g}V{top + 4.5:g}"
    pen.path("bracket", d, "edge line none")
    pen.label("deliveries", x, y - 34, words, "t11 ink3 middle")


def _counted(state: State, shown: Shown, room: float) -> str:
    """A burst in one line, about `room` px long."""
    burst = shown.burst
    assert burst is not None
    who = listed([plain(p) for p in sorted(burst.publishers)][:3]) if burst.publishers else "nobody"
    got = sorted((v for v in shown.verdicts if v.got), key=lambda v: (-v.sub.burst, v.sub.client))
    words = f"{amount(burst.count)} published by {who}"
    parts = [f"{amount(v.sub.burst)} received by {plain(v.sub.client)}" for v in got]
    kept = 0
    for part in parts:
        if text_width(f"{words}; {part}, and more", "t12") > room:
            break
        words += f"; {part}"
        kept += 1
    if kept < len(parts):
        words += ", and more"
    return fit(words, room + 20, "t12")
