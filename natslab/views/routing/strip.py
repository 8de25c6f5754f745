"""Draw the strip under the routing tree: the server's trace steps, timed in microseconds."""

from __future__ import annotations

from natslab._util.text import format_int, join_names, pluralize
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import translate_path
from natslab.drawing.text import fit, runs_width, sanitize_text, text_width
from natslab.views._counts import Count
from natslab.views.routing.journey import draw_journey
from natslab.views.routing.rows import join_runs
from natslab.views.routing.state import MAX_CLIENTS, Share, State
from natslab.views.routing.steps import Step, draw_step, make_steps, wanted_pitch
from natslab.views.routing.verdicts import Shown


def draw_strip(state: State, shown: Shown, bottom: float, right: float) -> tuple[list[Mark], float]:
    """Return the marks of the trace strip, drawn below y = `bottom`, and the resulting scene height.

    Without a traced message the strip is one label: a placeholder, or a summary of the shown burst.
    """
    y = bottom + 30.5
    message = shown.message
    servers = len({h.place for h in message.hops}) if message is not None else 0
    name = "The servers' trace" if servers > 1 else "The server's trace"
    if message is None:
        if shown.burst is None:
            text = "appears here with the first message"
        else:
            name, text = "Not traced", _describe_burst(shown, right - 136)
        runs = join_runs([(name, "t12 w5")], [(text, "t12 ink3")])
        return [label("trace/title", 24, y, runs)], bottom + 106
    differs = [sanitize_text(v.sub.client) for v in shown.differs]
    if message.error:
        verdict = ""
    elif message.is_trace_incomplete:
        verdict = "is incomplete"
    elif state.is_attached:  # subscriptions may be outdated, so they are not compared
        verdict = "" if len(message.hops) < state.most_hops else "is too long to store"
    elif shown.missed:
        verdict = "is as expected on the servers it reached"
    elif differs:
        verdict = f"is unexpected for {fit(join_names(sorted(set(differs))), min(240, right - 330), 't12')}"
    else:
        verdict = "is as expected"
    pen = Pen("trace")
    x = 24.0
    if differs:
        d = translate_path("M5 -9L10 -4L5 1L0 -4Z", x, y)
        pen.path("delta", d, "fill dead", title="The trace differs from the expected subject matching.")
        x += 15
    runs = join_runs(
        [(name, "t12 w5")], [(verdict, "t12 ink2" if differs else "t12 ink3")] if verdict else []
    )
    pen.label("title", x, y, runs)
    end = x + runs_width(runs)

    if servers > 1:
        summary = f"{pluralize(message.deliveries, 'delivery', 'deliveries')}, {pluralize(servers, 'server')}"
        if end + 14 + text_width(summary, "t11") <= right:
            pen.label("deliveries", end + 14, y, summary, "t11 ink3")
        journey, low = draw_journey(message, y + 34, right)
        return [*pen.marks, *journey], low + 60
    steps = make_steps(message)
    if not steps:
        pen.label("none", 24, y + 34, "The server reported no steps.", "t12 ink3")
        return pen.marks, bottom + 106
    max_lines = 2
    per_line = 6 if len(steps) <= 6 else 9
    pitch = 148.0 if per_line == 6 else 96.0
    if right < 600:
        per_line, pitch, max_lines = 4, 108.0, 3
    pitch = max(pitch, min(wanted_pitch(steps), (right - 24) // len(steps)))
    hidden = len(steps) - max_lines * per_line
    if hidden > 0:
        steps = steps[: max_lines * per_line - 1]
        hidden += 1
    lines = [steps[i : i + per_line] for i in range(0, len(steps), per_line)]
    first = message.hops[0].t
    base = y + 34
    for line, part in enumerate(lines):
        ly = base + 66 * line
        last = line == len(lines) - 1
        x_end = 30 + pitch * (len(part) - 1 + (1 if last and hidden > 0 else 0))
        x0, x1 = (30.0 if line == 0 else 14.0), (x_end if last else right)
        if x1 > x0:
            colour = "dead" if message.error else "flight"
            pen.path(f"line{line}", f"M{x0:g} {ly:g}H{x1:g}", f"edge {colour} none", 2)
        if line == 0:
            _draw_bracket(pen, part, message.deliveries, pitch, ly, end, right)
        for i, step in enumerate(part):
            to = right if step is part[-1] and message.error else 0
            pen.add(draw_step(step, 30 + pitch * i, ly, pitch, first, to))
        if last and hidden > 0:
            at = 30 + pitch * len(part)
            pen.circle("more/dot", at, ly, 5.5, "edge flight base-ground", 2)
            pen.label("more", at - 5, ly + 22, f"×{format_int(hidden)} more", "t12 ink2")
    return pen.marks, base + 66 * (len(lines) - 1) + 60


def _draw_bracket(
    pen: Pen, steps: list[Step], count: int, pitch: float, y: float, min_x: float, right: float
) -> None:
    """Draw with `pen` a bracket labelled with `count` over the delivery steps, if there are two or more.

    Its label must start right of x = `min_x`; if it then does not fit, nothing is drawn.
    """
    indices = [i for i, s in enumerate(steps) if s.delivery]
    if len(indices) < 2:
        return
    x0, x1 = 25 + pitch * indices[0], min(right, 25 + pitch * indices[-1] + min(pitch - 12, 96))
    text = pluralize(count, "delivery", "deliveries")
    half = text_width(text, "t11") / 2
    x = max((x0 + x1) / 2, min_x + 12 + half)
    if x + half > x1:
        return  # the label does not fit; the legend has the number
    top = y - 22.5
    d = f"M{x0:g} {top + 4.5:g}V{top:g}H{x1:g}V{top + 4.5:g}"
    pen.path("bracket", d, "edge line none")
    pen.label("deliveries", x, y - 34, text, "t11 ink3 middle")


def _describe_burst(shown: Shown, max_width: float) -> str:
    """Return a one-line summary of who published and received the shown burst, about `max_width` long."""
    burst = shown.burst
    assert burst is not None
    publishers = join_names([sanitize_text(name) for name in sorted(burst.publishers)]) or "no client"
    if len(burst.publishers) > 3:
        publishers = Count(len(burst.publishers), len(burst.publishers) < MAX_CLIENTS).format("client")
    got = sorted((v for v in shown.verdicts if v.has_received), key=lambda v: (-v.sub.burst, v.sub.client))
    got = [v for v in got if burst.readers.get(v.sub.key, Share()).is_counted and v.sub.burst]
    text = f"{Count(burst.count, not burst.has_more_messages).format()} published by {publishers}"
    parts = [f"{format_int(v.sub.burst)} received by {sanitize_text(v.sub.client)}" for v in got]
    kept = 0
    for part in parts:
        if text_width(f"{text}; {part}, and more", "t12") > max_width:
            break
        text += f"; {part}"
        kept += 1
    if kept < len(parts):
        text += ", and more"
    return fit(text, max_width + 20, "t12")
