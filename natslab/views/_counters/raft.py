"""The RAFT sheet built from leaders' reports: who leads each group, and which replicas are current."""

from __future__ import annotations

from collections import Counter

from natslab._util.text import format_int, natural_key, pluralize
from natslab.drawing.text import short_name
from natslab.tape.counters import Consumer, Group, Stream, base_name, parent_name
from natslab.views._counters.sheet import (
    DEAD,
    DONE,
    LACKING,
    RETRY,
    USED,
    Row,
    Sheet,
    empty_sheet,
    join_parts,
)
from natslab.views._counters.state import State, matches_name

LEGEND = {USED: "leader", DONE: "current", RETRY: "not current", DEAD: "not responding", LACKING: "unknown"}
MAX_LEADERS = 9  # servers whose number of leaderships is listed


def raft_sheet(state: State) -> Sheet:
    """Return the sheet of the raft view: the meta group, and the replicated streams and consumers.

    Only groups that match the filters are included, most urgent first.
    """
    meta = state.scrape.meta if state.of in ((), ("meta",)) else []
    streams = [
        stream for name, stream in state.streams.items() if not state.of[1:] and matches_name(name, state.of)
    ]
    groups = [*meta, *filter(_may_be_replicated, (*streams, *state.chosen()))]
    if not groups:
        note = (
            "A single replica needs no RAFT group, and the meta group is visible only to the system account."
        )
        return empty_sheet("RAFT group", state.of, note)
    sheet = Sheet(
        "",
        "This data comes from the leaders' reports, which do not include terms, votes or logs.",
        legend=LEGEND,
    )
    sheet.add_ranked(groups, _urgency, lambda group: _group_row(state, group))
    leads = Counter(group.leader for group in groups)
    leaderless, degraded = leads.pop("", 0), sum(bool(g.leader and (g.lagging or g.unheard)) for g in groups)
    top_leaders = sorted(leads.items(), key=lambda pair: (-pair[1], pair[0]))[:MAX_LEADERS]
    count = pluralize(len(groups), "group")
    sheet.total = join_parts(
        count,
        leaderless and f"{format_int(leaderless)} without a leader",
        degraded and f"{format_int(degraded)} with a replica behind",
        *(f"{short_name(name)} leads {format_int(n)}" for name, n in top_leaders),
    )
    if leaderless:
        sheet.sentence = f"No leader is responding for {format_int(leaderless)} of {count}."
    elif degraded:
        sheet.sentence = f"A replica is not current in {format_int(degraded)} of {count}."
    elif len(groups) == 1:
        leader, name = short_name(groups[0].leader), short_name(sheet.rows[0].name)
        sheet.sentence = f"{leader} leads {name}, and every replica is current."
    else:
        sheet.sentence = f"Each of the {count} has a leader, and every replica is current."
    return sheet


def _may_be_replicated(group: Group) -> bool:
    """Return whether a group has several members, or none known because it was never reported."""
    return len(group.members) != 1


def _urgency(group: Group) -> tuple[bool, int, int, int, str]:
    """Return a group's sort key: leaderless first, then by unreachable followers, lag and kind."""
    behind = len(group.lagging) + sum(group.lagging.values())
    return (
        bool(group.leader),
        -len(group.unheard),
        -behind,
        (Group, Stream, Consumer).index(type(group)),
        group.name,
    )


def _member_style(group: Group, server: str) -> str:
    """Return the style classes for a server in a group: leader, current, lagging, silent or unknown."""
    if not group.leader:
        return LACKING
    if server == group.leader:
        return USED
    return DEAD if server in group.unheard else RETRY if server in group.lagging else DONE


def _group_row(state: State, group: Group) -> Row:
    """Return a RAFT group's row: its members, leader and quorum.

    Its alarm is set if the group has lost its quorum, has no leader or has a doctor's finding.
    """
    if isinstance(group, Consumer):
        kind = f"consumer on {base_name(parent_name(group.name))} {state.where(parent_name(group.name))}"
        row = Row(f"consumer/{group.name}", base_name(group.name), kind.strip())
    elif isinstance(group, Stream):
        row = Row(f"stream/{group.name}", base_name(group.name), f"stream {state.where(group.name)}".strip())
    else:
        row = Row(
            f"meta/{group.name}.", "meta", f"domain {group.name}" if group.name else "JetStream metadata"
        )
    servers = sorted(group.members, key=natural_key)
    row.members = [(name, _member_style(group, name)) for name in servers]
    if group.leader:
        lags = {name: f"{format_int(n)} behind" if n else "not current" for name, n in group.lagging.items()}
        late = lags | dict.fromkeys(group.unheard, "not responding")
        current, quorum = len(servers) - len(late), len(servers) // 2 + 1
        row.left = join_parts(*(f"{name} is {status}" for name, status in sorted(late.items())))
        row.figure, row.detail = (
            f"{group.leader} leads",
            f"{current} of {len(servers)} current, quorum {quorum}",
        )
        row.alarm = len(servers) - len(group.unheard) < quorum
    return row.annotate(state, group)
