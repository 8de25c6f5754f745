"""Decide what the queue view draws: its panels, their rows, and which rows stand for many."""

from __future__ import annotations

from dataclasses import dataclass, field

from natslab._util.text import format_int, natural_key, pluralize
from natslab.views._families import group_by_family
from natslab.views.queue.outcomes import find_slow
from natslab.views.queue.state import Group, Lane, State, plain_lanes, publishes_to, was_killed

MAX_PANELS = 4  # with more groups, each is only a row
MAX_ROWS, MAX_PLAIN = 14, 5  # of a panel, and of the plain subscribers; the last one may stand for the rest
MAX_COMPARED = 8  # publishers whose subjects are compared with those of each group


@dataclass
class Row:
    """A member or a plain subscriber, with its `lane`; or several, whose `parts` a click lists."""

    key: str
    name: str
    lanes: list[tuple[Group | None, Lane]]
    count: int
    parts: list[Row] = field(default_factory=list)
    is_rest: bool = False  # its parts have nothing in common, so it has no bar

    @property
    def lane(self) -> Lane | None:
        """The lane of its only subscriber; None if it stands for a group or for several."""
        return None if self.parts or not self.lanes else self.lanes[0][1]


@dataclass
class Panel:
    """A group with its members, many groups with a row each, or (without `groups`) the plain subscribers."""

    key: str
    groups: list[Group]
    rows: list[Row]

    @property
    def group(self) -> Group | None:
        """The group whose members are its rows, if there is one."""
        return self.groups[0] if self.key.startswith("hull/") else None


def _merge(key: str, name: str, rows: list[Row], *, is_rest: bool = False) -> Row:
    lanes = [lane for row in rows for lane in row.lanes]
    return Row(key, name, lanes, sum(row.count for row in rows), rows, is_rest)


def _limit(state: State, rows: list[Row], limit: int, key: str, noun: str) -> list[Row]:
    """Return at most `limit` rows: those in trouble, the busiest and the idlest, and one for all others."""
    if len(rows) <= limit:
        return rows
    groups = {group.name: group for row in rows for group, _ in row.lanes if group}
    slow = {id(lane) for group in groups.values() for lane in find_slow(state, group)}
    by_count = sorted(rows, key=lambda row: -row.count)
    places = {row.key: min(i, len(rows) - 1 - i) for i, row in enumerate(by_count)}

    def rank(row: Row) -> tuple[bool, int]:
        has_trouble = any(lane.lost or was_killed(state, lane) or id(lane) in slow for _, lane in row.lanes)
        return not has_trouble, places[row.key]

    ranked = sorted(by_count, key=rank)
    kept = {row.key for row in ranked[: max(4, limit // 2 + 1)]}
    rest = [row for row in by_count if row.key not in kept]
    more = _merge(key, pluralize(len(rest), f"more {noun}"), rest, is_rest=True)
    return [*(row for row in by_count if row.key in kept), more]


def _list_members(group: Group) -> list[Row]:
    rows = [Row(f"lane/{group.name}/{k}", k, [(group, la)], la.count) for k, la in group.lanes.items()]
    name = f"{format_int(group.evicted)} earlier"
    earlier = Row(f"earlier/{group.name}", name, [], group.evicted_count, is_rest=True)
    return [*rows, earlier] if group.evicted else rows


def list_panels(state: State) -> list[Panel]:
    """Return the panels of all groups, in the order of their creation, and that of the plain subscribers."""
    panels = []
    if len(state.groups) <= MAX_PANELS:
        for name, group in state.groups.items():
            rows = _list_members(group)
            shown = _limit(state, rows[: len(group.lanes)], MAX_ROWS, f"more/{name}", "member")
            panels.append(Panel(f"hull/{name}", [group], shown + rows[len(group.lanes) :]))
    else:
        streams = list(dict.fromkeys(group.stream for group in state.groups.values()))
        is_mixed = len(streams) > MAX_PANELS
        for stream in ["*"] if is_mixed else streams:
            groups = {name: g for name, g in state.groups.items() if is_mixed or g.stream == stream}
            rows = _list_groups(state, groups, stream)
            panels.append(Panel(f"groups/{stream}", list(groups.values()), rows))
    plain = [Row(f"plain/{k}", k, [(None, lane)], lane.count) for k, lane in plain_lanes(state).items()]
    copies = Panel("copies", [], _limit(state, plain, MAX_PLAIN, "more/", "subscriber"))
    return [*panels, copies] if plain else panels


def _list_groups(state: State, groups: dict[str, Group], stream: str) -> list[Row]:
    """Return a row for each group or, if those are too many, for each family of groups."""
    rows = {name: _merge(f"hull/{name}", name, _list_members(group)) for name, group in groups.items()}
    families = group_by_family(sorted(rows, key=natural_key), 3 if len(rows) > MAX_ROWS else len(rows) + 1)
    merged = [
        _merge(f"family/{stream}/{family}", family, [rows[n] for n in names]) if names[1:] else rows[names[0]]
        for family, names in families.items()
    ]
    return _limit(state, merged, MAX_ROWS, f"more-groups/{stream}", "row")


def locate_rows(state: State) -> dict[str, str]:
    """Return, for the key of each group, member and plain subscriber, that of the mark which counts it."""

    def list_keys(row: Row) -> list[str]:
        return [row.key, *(key for part in row.parts for key in list_keys(part))]

    panels = list_panels(state)
    rows = {key: row.key for panel in panels for row in panel.rows for key in list_keys(row)}
    return rows | {panel.key: panel.key for panel in panels}


def list_sources(state: State, panel: Panel) -> list[str]:
    """Return the streams and the publishers from which a panel's messages come."""
    streams = dict.fromkeys(group.stream for group in panel.groups if group.stream in state.publishers)
    lanes = [lane for row in panel.rows for group, lane in row.lanes if not (group and group.consumer)]
    clients = [name for name, publisher in state.publishers.items() if lanes and not publisher.is_stream]
    if len(clients) > MAX_COMPARED:
        return [*streams, *clients * any(lane.count for lane in lanes)]
    return [*streams, *(name for name in clients if publishes_to(state, name, lanes))]


def list_branches(state: State) -> list[tuple[list[str], list[Panel]]]:
    """Return the panels in sets that have no source in common, each with its sources."""
    branches: list[tuple[list[str], list[Panel]]] = []
    for panel in list_panels(state):
        sources = list_sources(state, panel)
        linked = [branch for branch in branches if not set(sources).isdisjoint(branch[0])]
        at = branches.index(linked[0]) if linked else len(branches)
        branches = [branch for branch in branches if branch not in linked]
        names = dict.fromkeys([*(name for names, _ in linked for name in names), *sources])
        branches.insert(at, (list(names), [*(each for _, panels in linked for each in panels), panel]))
    return branches
