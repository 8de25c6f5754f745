"""The queue view's sections under More detail: the fair shares, and each worker's time to ack."""

from __future__ import annotations

from natslab._util.text import format_wait, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.text import short_name
from natslab.views import _parts as parts
from natslab.views.queue.outcomes import find_paces
from natslab.views.queue.state import Group, Lane, State
from natslab.views.queue.summary import describe_verdict, format_share

_ASIDE = 160.0  # width of the figures to the right of a chart


def _arrange(key: str, lane: Lane, chart: Element, aside: str, name_width: float) -> Element:
    name = boxes.text(f"{key}/name", lane.label, "t12 ink3" if lane.gone else "t12")
    if not name_width:
        return boxes.stack(boxes.spread(name, boxes.text(f"{key}/aside", aside, parts.COUNT)), chart, gap=1)
    figures = boxes.text(f"{key}/aside", aside, parts.COUNT, "end")
    return boxes.row((name, name_width), (chart, None), (figures, _ASIDE))


def draw_shares(state: State, group: Group, lanes: list[Lane], name_width: float) -> Element | None:
    """Return each member's count over the band of its fair share (mean ± two sigma); None without one."""
    if not (lanes := [lane for lane in lanes if lane.var > 0]):
        return None
    top, rows = max(max(lane.count, lane.mean + 2 * lane.sigma) for lane in lanes), []
    for lane in lanes:
        key, share = f"band/{group.name}/{lane.label}", format_share(lane)
        band = max(0.0, lane.mean - 2 * lane.sigma) / top, (lane.mean + 2 * lane.sigma) / top
        chart = boxes.group(
            key,
            parts.bar(f"{key}/bar", lane.count / top, "flight", band),
            title=f"The expected share for {short_name(lane.label)} is {share}.",
            state={"mean": round(lane.mean, 2), "sigma": round(lane.sigma, 2)},
        )
        rows.append(_arrange(key, lane, chart, f"expected {share}", name_width))
    key, name = f"shares/{group.name}", "Fair shares" + f" in {group.name}" * (len(state.groups) > 1)
    verdict = boxes.text(f"{key}/verdict", describe_verdict(group) * (group.p is not None), "t13")
    return parts.section(key, name, *rows, verdict, remark="95% of random shares end in the grey band")


def draw_paces(state: State, group: Group, lanes: list[Lane], name_width: float) -> Element | None:
    """Return a bar for each worker's median time from a delivery to its ack; None for fewer than two."""
    paces, rows = find_paces(state, group), []
    longest = max((pace.wait for pace in paces.values()), default=0) or 1
    for lane in lanes:
        if pace := paces.get(lane.label):
            key, time = f"pace/{group.name}/{lane.label}", format_wait(round(pace.wait * 1e9))
            chart = parts.bar(key, pace.wait / longest, "ink3")
            rows.append(_arrange(key, lane, chart, f"{time} ({pluralize(pace.acks, 'ack')})", name_width))
    key, name = f"paces/{group.name}", "Time to ack" + f" in {group.name}" * (len(state.groups) > 1)
    return parts.section(key, name, *rows, remark="the median of recent deliveries") if rows[1:] else None
