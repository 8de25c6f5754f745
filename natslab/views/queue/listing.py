"""The queue view's table, and the phrases that its cells share with the picture."""

from __future__ import annotations

from natslab._util.text import format_int, pluralize
from natslab.drawing.text import short_name
from natslab.views._contract import Table
from natslab.views.queue.consumers import (
    count_unattributed,
    format_redelivered,
)
from natslab.views.queue.counters import build_chart
from natslab.views.queue.plan import MAX_PLAIN, locate_rows
from natslab.views.queue.state import (
    P_UNEVEN,
    Group,
    Lane,
    State,
    gets_all,
    plain_lanes,
)
from natslab.views.queue.summary import (
    count_missing,
    departure_verb,
    format_share,
    format_spread,
    notable_lanes,
    split_groups,
)

MAX_LANES_LISTED = 30
SORTED_ABOVE = 12  # with more members than this, the table lists the busiest first


def _split_lanes(state: State, group: Group) -> tuple[list[Lane], list[Lane]]:
    """Return the members that the table lists, and those in the middle of many, which it only counts."""
    lanes, half = list(group.lanes.values()), MAX_LANES_LISTED // 2
    if sum(len(each.lanes) for each in state.groups.values()) > SORTED_ABOVE:
        lanes.sort(key=lambda lane: (-lane.count, lane.label))
    return (lanes[:half] + lanes[-half:], lanes[half:-half]) if lanes[MAX_LANES_LISTED:] else (lanes, [])


def table(state: State) -> Table:
    """Return the table: a row per group, member and plain subscriber; a counter table if attached."""
    if state.is_attached:
        return build_chart(state).table()
    columns = ["group", "member", "messages", "lost", "expected share", "notes"]
    result, marks = Table(columns=columns, rows=[], keys=[]), locate_rows(state)

    def add(key: str, names: tuple[str, str], count: int, lost: int | str, share: str, notes: str) -> None:
        losses = lost if isinstance(lost, str) else format_int(lost) if lost else ""
        result.rows.append([*names, format_int(count), losses, share, notes])
        result.keys.append(marks[key])

    groups, others = split_groups(state)
    for group in groups:
        name, ever = group.name, len(notable_lanes(group)) + group.evicted
        members = pluralize(len(group.alive), "member")
        members += f" now, {format_int(ever)} in all" * (ever > len(group.alive))
        add(f"hull/{name}", (name, members), group.total, group.losses, "", describe_fairness(state, group))
        shown, rest = _split_lanes(state, group)
        for lane in shown:
            share, notes = format_share(lane) if lane.var > 0 else "", _describe_member(state, lane)
            key = f"lane/{name}/{lane.label}"
            add(key, (name, lane.label), lane.count, format_losses(lane), share, notes)
        if rest:
            total, lost = sum(lane.count for lane in rest), sum(lane.lost for lane in rest)
            key = f"lane/{name}/{rest[0].label}"
            add(key, (name, f"{len(rest)} more"), total, lost, "", format_spread(rest))
        if group.evicted:
            earlier = f"{format_int(group.evicted)} earlier"
            add(f"hull/{name}", (name, earlier), group.evicted_count, group.evicted_lost, "", "")
    if others:
        notes = f"of {len(state.groups)} {'recent ' * bool(state.evicted_groups)}groups"
        add(f"hull/{others[0].name}", (f"{len(others)} more", ""), sum(g.total for g in others), 0, "", notes)
    lanes = list(plain_lanes(state).values())
    for lane in lanes[:MAX_PLAIN]:
        copies = "receives every message" if gets_all(state, lane) else "gets its own copies"
        notes = ", ".join(filter(None, ("" if lane.is_external else copies, _describe_member(state, lane))))
        add(f"plain/{lane.label}", ("", lane.label), lane.count, format_losses(lane), "", notes)
    if rest := lanes[MAX_PLAIN:]:
        total = sum(lane.count for lane in rest)
        add(f"plain/{rest[0].label}", ("", f"{len(rest)} more"), total, 0, "", "copies")
    return result


def format_losses(lane: Lane) -> str:
    """Return a lane's losses as a count with known message numbers, e.g. "2 (#7, #9)"; "" if none."""
    if not lane.lost:
        return ""
    numbers = ", ".join(f"#{n}" for n in lane.numbers)
    return f"{format_int(lane.lost)} ({numbers})" if numbers else format_int(lane.lost)


def server_of(state: State, lane: Lane) -> str:
    """Return the server that a lane's client is connected to; "" if unknown or the lab has only one."""
    return state.places.get(lane.client, "") if len(state.clusters) > 1 else ""


def _describe_member(state: State, lane: Lane) -> str:
    """Return a lane's "notes" cell: its server, whether external, when it joined or left."""
    parts = [f"on {server_of(state, lane)}"] if server_of(state, lane) else []
    if lane.is_external:
        parts.append("external client")
    if lane.gone:
        parts.append(f"{departure_verb(lane)} after message {format_int(lane.left_after)}")
    elif lane.joined_after:
        parts.append(f"joined after message {format_int(lane.joined_after)}")
    return ", ".join(parts)


def describe_fairness(state: State, group: Group) -> str:
    """Return the group's fairness test result and its counts of undelivered messages; "" if none apply."""
    parts = [f"consumer {short_name(group.consumer)}"] if group.consumer else []
    parts += [f"{format_redelivered(group)} redelivered"] * bool(group.redelivered)
    counts = {
        "more to unknown clients": count_unattributed(state, group),
        "for which the server knew no member": group.unserved,
    }
    parts += [f"{format_int(count)} {text}" for text, count in counts.items() if count]
    if group.p is not None:
        verdict = "normal random variation"
        if group.fair is False:
            verdict = "fewer than 1 in 1000 random distributions are this uneven"
        elif group.p < P_UNEVEN:
            verdict = f"about 1 in {1 / group.p:.0f} random distributions is this uneven"
        parts.append(f"{format_spread(notable_lanes(group))}, χ² {group.chi2:.0f}: {verdict}")
    if group.missed:
        parts.append(f"{format_int(group.missed)} missed while the group had no members")
    if missing := count_missing(state, group):
        parts.append(f"{format_int(missing)} of {format_int(group.issued)} not reported by any member")
    return "; ".join(parts)
