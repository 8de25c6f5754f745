"""What More detail adds to the queue view: the fair shares, and when each member got its messages."""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.text import format_elapsed
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Frame
from natslab.drawing.pen import path
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import px
from natslab.drawing.text import short_name
from natslab.views import _parts as parts
from natslab.views.queue.lanes import format_ack_time
from natslab.views.queue.state import Group, Lane, State
from natslab.views.queue.summary import describe_verdict, format_share

_ASIDE = 160.0  # width of the figures to the right of a chart


def _arrange(key: str, lane: Lane, chart: Element, aside: str, name_width: float) -> Element:
    name = boxes.text(f"{key}/name", lane.label, "t12 ink3" if lane.gone else "t12")
    if not name_width:
        return boxes.stack(boxes.spread(name, boxes.text(f"{key}/aside", aside, parts.COUNT)), chart, gap=1)
    figures = [(boxes.text(f"{key}/aside", aside, parts.COUNT, "end"), _ASIDE)] * bool(aside)
    return boxes.row((name, name_width), (chart, None), *figures)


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


def draw_history(state: State, group: Group, lanes: list[Lane], name_width: float) -> Element | None:
    """Return a small histogram of the times at which each member got messages; None without any."""
    if not (top := max((count for lane in lanes for count in lane.slots), default=0)):
        return None
    slots, has_times = max(12, *(len(lane.slots) for lane in lanes)), any(lane.timed_acks for lane in lanes)

    def draw_row(lane: Lane) -> Element:
        key = f"history/{group.name}/{lane.label}"

        def draw(at: Frame) -> Iterator[Mark]:
            pitch, base = (at.right - at.left) / slots, px(at.bottom)
            columns = [
                (at.left + i * pitch, at.bottom - max(3, 20 * n / top)) for i, n in enumerate(lane.slots)
            ]
            steps = (f"M{px(x)} {base}V{px(y)}H{px(x + pitch - 1.5)}V{base}Z" for x, y in columns)
            yield path(f"{key}/axis", f"M{px(at.left)} {base}H{px(at.right)}", "edge line")
            if outline := "".join(step for step, n in zip(steps, lane.slots, strict=True) if n):
                yield path(key, outline, "fill ink3")

        aside = f"mean ack time {format_ack_time(lane)}" if lane.timed_acks else "no ack seen" * has_times
        return _arrange(key, lane, boxes.figure(20, draw), aside, name_width)

    name = "Deliveries over time" + f" in {group.name}" * (len(state.groups) > 1)
    remark = f"{format_elapsed(slots * group.slot)}, with pauses shortened"
    return parts.section(f"times/{group.name}", name, *map(draw_row, lanes), remark=remark)
