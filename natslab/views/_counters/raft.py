"""RAFT groups from their leaders' reports: who leads, and which replicas are current."""

from __future__ import annotations

from collections import Counter

from natslab._util.text import amount, count_of, natural
from natslab.drawing.text import short_name
from natslab.tape.counters import Consumer, Group, Stream, own, parent
from natslab.views._counters.sheet import DEAD, DONE, LACKING, RETRY, USED, Row, Sheet, phrase, unreported
from natslab.views._counters.state import State, named

LEGEND = {USED: "leader", DONE: "current", RETRY: "not current", DEAD: "unheard", LACKING: "not known"}
LEADERS = 9  # servers whose share is told


def raft(state: State) -> Sheet:
    """The meta group, and streams and consumers with more than one replica."""
    meta = state.scrape.meta if state.of in ((), ("meta",)) else []
    streams = [one for name, one in state.streams.items() if not state.of[1:] and named(name, state.of)]
    groups = [
        *meta,
        *filter(_replicated, (*streams, *state.chosen())),
    ]
    if not groups:
        note = "A single replica needs none. Only the system account is told of the meta group."
        return unreported("RAFT group", state.of, note)
    sheet = Sheet("", "These are the leaders' reports: terms, votes and logs are not seen.", legend=LEGEND)
    sheet.rank(groups, _urgency, lambda one: _row(state, one))
    leads = Counter(one.leader for one in groups)
    unled, short = leads.pop("", 0), sum(bool(one.leader and (one.lagging or one.unheard)) for one in groups)
    most = sorted(leads.items(), key=lambda pair: (-pair[1], pair[0]))[:LEADERS]
    count = count_of(len(groups), "group")
    sheet.total = phrase(
        count,
        unled and f"{amount(unled)} without a leader",
        short and f"{amount(short)} short of a replica",
        *(f"{short_name(name)} leads {amount(n)}" for name, n in most),
    )
    if unled:
        sheet.sentence = f"No leader answers for {amount(unled)} of {count}."
    elif short:
        sheet.sentence = f"In {amount(short)} of {count} a replica is not current."
    elif len(groups) == 1:
        leader, name = short_name(groups[0].leader), short_name(sheet.rows[0].name)
        sheet.sentence = f"{leader} leads {name}, and every replica is current."
    else:
        sheet.sentence = f"Each of {count} has a leader, and every replica is current."
    return sheet


def _replicated(one: Group) -> bool:
    """Or it may be: of a stream that was never reported no member is known."""
    return len(one.members) != 1


def _urgency(one: Group) -> tuple[bool, int, int, int, str]:
    behind = len(one.lagging) + sum(one.lagging.values())
    return bool(one.leader), -len(one.unheard), -behind, (Group, Stream, Consumer).index(type(one)), one.name


def _look(one: Group, server: str) -> str:
    if not one.leader:
        return LACKING
    if server == one.leader:
        return USED
    return DEAD if server in one.unheard else RETRY if server in one.lagging else DONE


def _row(state: State, one: Group) -> Row:
    if isinstance(one, Consumer):
        kind = f"consumer on {own(parent(one.name))} {state.where(parent(one.name))}"
        row = Row(f"consumer/{one.name}", own(one.name), kind.strip())
    elif isinstance(one, Stream):
        row = Row(f"stream/{one.name}", own(one.name), f"stream {state.where(one.name)}".strip())
    else:
        row = Row(f"meta/{one.name}.", "meta", f"domain {one.name}" if one.name else "JetStream itself")
    servers = sorted(one.members, key=natural)
    row.members = [(name, _look(one, name)) for name in servers]
    if one.leader:
        lags = {name: f"{amount(n)} behind" if n else "not current" for name, n in one.lagging.items()}
        late = lags | dict.fromkeys(one.unheard, "unheard")
        current, quorum = len(servers) - len(late), len(servers) // 2 + 1
        row.left = phrase(*(f"{name} is {how}" for name, how in sorted(late.items())))
        row.figure, row.more = f"{one.leader} leads", f"{current} of {len(servers)} current, quorum {quorum}"
        row.alarm = len(servers) - len(one.unheard) < quorum
    return row.dated(state, one)
