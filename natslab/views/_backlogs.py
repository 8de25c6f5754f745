"""Many consumers as bars of their backlogs, the longest first. Similar consumers share a bar."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from natslab._util.text import format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Frame
from natslab.drawing.pen import rect
from natslab.drawing.scene import Mark
from natslab.tape.ledger.records import Consumer
from natslab.tape.ledger.stream import Stream
from natslab.views import _parts as parts
from natslab.views._columns import SHORT_STREAM
from natslab.views._consumer_rows import count_progress
from natslab.views._contract import ViewState
from natslab.views._counts import list_some
from natslab.views._families import group_by_family

MAX_BARS, MAX_OPENED = 6, 50
MAX_DOT_ROWS = 3  # or one more, if their stream is short


def can_draw_dots(stream: Stream, consumers: list[Consumer]) -> bool:
    """Return whether a stream's consumers are few enough for a row of dots each."""
    return len(consumers) <= MAX_DOT_ROWS + (stream.last - stream.start < SHORT_STREAM)


def count_backlog(state: ViewState, consumer: Consumer) -> int:
    """Return how many messages a consumer has yet to deliver, or awaits an ack for."""
    return state.ledger.count_unacked(consumer) + state.ledger.count_undelivered(consumer)


def format_progress(state: ViewState, consumers: list[Consumer]) -> str:
    """Return the consumers' totals, such as "2 ack pending · 5 pending", without "0 ack pending"."""
    counts = count_progress(state, consumers).items()
    return " · ".join(f"{n} {words}" for words, n in counts if words == "pending" or n != "0")


def _group(consumers: list[Consumer], backlogs: dict[str, int]) -> dict[str, list[Consumer]]:
    """Return the consumers of each bar, the furthest behind first, by its name, which is "" for the rest."""
    consumers = sorted(consumers, key=lambda each: -backlogs[each.name])
    if len(consumers) <= MAX_BARS:
        return {each.name: [each] for each in consumers}
    by_name, groups = {each.name: each for each in consumers}, {}
    for family, names in group_by_family(by_name, 3).items():
        if backlogs[names[0]] > 2 * backlogs[names[len(names) // 2]]:  # its family would hide it
            groups[names[0]], names = [by_name[names[0]]], names[1:]
        groups[family] = [by_name[name] for name in names]
    ranked = sorted(groups, key=lambda name: -backlogs[groups[name][0].name])
    if len(ranked) > MAX_BARS:
        count = sum(bool(backlogs[groups[name][0].name]) for name in ranked[: MAX_BARS - 1])
        groups[""] = [each for name in ranked[count:] for each in groups[name]]
        ranked[count:] = [""]
    return {name: groups[name] for name in ranked}


def _name_bar(name: str, members: list[Consumer]) -> str:
    return f"consumers/{members[0].stream}/{name or '*'}" if members[1:] else f"backlog/{members[0].key}"


def find_bar_keys(state: ViewState, consumers: list[Consumer]) -> dict[str, str]:
    """Return the key of the bar that `draw_backlogs` has for each of these consumers, by consumer key."""
    groups = _group(consumers, {each.name: count_backlog(state, each) for each in consumers})
    return {each.key: _name_bar(name, members) for name, members in groups.items() for each in members}


def draw_backlogs(
    state: ViewState, consumers: list[Consumer], get_fields: Callable[[Consumer], dict[str, Any]]
) -> Element:
    """Return the bars of one stream's consumers. A click on a shared bar shows its members.

    `get_fields` returns further fields for the mark of a single consumer, such as its `classes`.
    """
    stream, backlogs = consumers[0].stream, {each.name: count_backlog(state, each) for each in consumers}
    longest, rows = max(backlogs.values()), []
    is_alone = len(consumers) > 1 and longest > 1.2 * sorted(backlogs.values())[-2]

    def draw_single(consumer: Consumer) -> Element:
        key, is_last = f"backlog/{consumer.key}", is_alone and backlogs[consumer.name] == longest
        remark = "paused" if consumer.paused else "furthest behind" * is_last
        row = _draw_row(state, key, parts.title(key, consumer.name, remark=remark), [consumer], longest)
        title = f"Consumer {consumer.name}: {format_progress(state, [consumer])}."
        return boxes.group(key, row, title=title, **get_fields(consumer))

    groups = _group(consumers, backlogs)
    for name, members in groups.items():
        if len(members) == 1:
            rows.append(draw_single(members[0]))
            continue
        key, worst = _name_bar(name, members), backlogs[members[0].name]
        size = pluralize(len(members), "consumer" if name or len(groups) == 1 else "more consumer")
        remark = ", ".join([size] * bool(name) + [f"up to {format_int(worst)} each"] * bool(worst))
        row = _draw_row(state, key, parts.title(key, name or size, remark=remark), members, longest)
        title = f"{list_some([each.name for each in members], 12)}. A click shows each of them."
        rows.append(boxes.group(key, row, classes="card", title=title, state={"consumers": len(members)}))
        if state.selection in (key, *(f"backlog/{each.key}" for each in members)):
            rows += [boxes.pad(draw_single(each), 16) for each in members[:MAX_OPENED]]
            if rest := members[MAX_OPENED:]:
                text = f"{pluralize(len(rest), 'more consumer')}: {format_progress(state, rest)}"
                rows.append(boxes.pad(boxes.text(f"{key}/rest", text, parts.COUNT), 16))
    heading = boxes.text(
        f"consumers/{stream}/count", f"Backlog of {pluralize(len(consumers), 'consumer')}", parts.REMARK
    )
    return boxes.stack(heading, *rows, gap=5)


def _draw_row(state: ViewState, key: str, title: Element, members: list[Consumer], longest: int) -> Element:
    """Return a title with the members' totals, over a bar for the first one's backlog out of `longest`."""
    unacked, backlog = state.ledger.count_unacked(members[0]), count_backlog(state, members[0])

    def draw(at: Frame) -> Iterator[Mark]:
        width = at.right - at.left
        yield rect(f"{key}/track", at.left, at.top, width, 8, "fill panel2", 4)
        for name, count in (("stored", backlog), ("flight", unacked)):
            if count:
                yield rect(
                    f"{key}/{name}", at.left, at.top, max(4, width * count / longest), 8, f"fill {name}", 4
                )

    classes = "t12 w6 num" if backlog and 2 * backlog >= longest else parts.COUNT
    lines = format_progress(state, members).split(" · ")[::-1]
    count = boxes.stack(
        *(boxes.text(f"{key}/count/{i}", t, classes, "end") for i, t in enumerate(lines)), gap=-2
    )
    return boxes.stack(
        title, boxes.row((boxes.pad(boxes.figure(8, draw), top=4), None), (count, 140), align="start"), gap=0
    )
