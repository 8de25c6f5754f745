"""Maintain a group's story: one sentence per event, with consecutive events of a kind merged."""

from __future__ import annotations

import bisect
from collections.abc import Sequence

from natslab._util.text import format_int, join_names, spell_number
from natslab.tape.event import Event
from natslab.views.raft import analysis
from natslab.views.raft.state import MAX_LINES, MAX_REUSED, MAX_STOPS, Group, Line, Log, State, find_islands

MERGE_WINDOW = 0.5  # seconds within which changes to several links share a line
TURNS = frozenset({"server", "wire cut", "wire held", "wire delayed", "wire open", "ask", "lead", "quorum"})


def add_line(
    group: Group, event: Event, text: str, kind: str = "", args: Sequence[str] = (), term: int = 0
) -> None:
    """Insert a line into the group's story in time order, and add a stop for it.

    Only the newest MAX_LINES are kept. Lines can arrive out of order, because a client's event may be
    recorded after later server events.
    """
    group.lines += 1
    line = Line(
        id=group.lines, n=event.n, t=event.t, until=event.t, text=text, what=kind, of=list(args), term=term
    )
    group.story.insert(_insertion_index(group, event.t), line)
    del group.story[:-MAX_LINES]
    _set_stop(group, line)


def _insertion_index(group: Group, t: float) -> int:
    """Return the position in the story after all lines with a time of `t` or earlier."""
    return bisect.bisect_right(group.story, t, key=lambda line: line.t)


def _set_stop(group: Group, line: Line) -> None:
    """Add or move the line's entry in `group.stops`, so that stepping stops at its last event."""
    group.stops = [stop for stop in group.stops[-MAX_STOPS:] if stop[1] != line.id]
    group.stops.append((line.n, line.id, line.what in TURNS))


def previous_line(group: Group, event: Event, kind: str) -> Line | None:
    """Return the story line just before the event's time if it is of this `kind`, else None."""
    i = _insertion_index(group, event.t) - 1
    return group.story[i] if i >= 0 and group.story[i].what == kind else None


def merge_line(group: Group, event: Event, kind: str, args: Sequence[str], text: str) -> None:
    """Replace the text and arguments of the preceding story line if it is of this `kind`, else add one.

    A merged line's time range extends to the event; if it is the newest line, its stop moves there too.
    """
    last = previous_line(group, event, kind)
    if last is None:
        add_line(group, event, text, kind, args)
        return
    last.text, last.of, last.until = text, list(args), max(last.until, event.t)
    if last is group.story[-1]:  # otherwise a later line already holds the stop
        last.n = event.n
        _set_stop(group, last)


def note_link_change(group: Group, event: Event, kind: str, pair: str) -> None:
    """Add a story line for a link that was cut, held, delayed or healed; merge simultaneous changes."""
    last = previous_line(group, event, kind)
    pairs = [pair]
    if last is not None and event.t - last.t < MERGE_WINDOW:
        pairs = [*(p for p in last.of if p != pair), pair]
    ends = [set(p.split("|")) for p in pairs]
    common = sorted(set.intersection(*ends))
    islands = find_islands(group.peers, set(pairs)) if len(pairs) > 1 and not common else []
    if len(pairs) == 1:
        subject, plural = "the link between " + join_names(pairs[0].split("|")), False
    elif common:
        subject, plural = f"the links to {common[0]}", True
    else:
        subject, plural = f"{spell_number(len(pairs))} links", True
    are = "are" if plural else "is"
    change = kind.removeprefix("wire ")
    text = {
        "cut": f"{subject} {are} cut",
        "held": f"{subject} {are} held",
        "delayed": f"{subject} {are} delayed",
        "open": f"{subject} {are} healed",
    }[change]
    if len(islands) == 1 and change != "delayed":
        phrase = {
            "cut": "are cut off from",
            "held": "are blocked from reaching",
            "open": "are reconnected to",
        }[change]
        text = f"{join_names(islands[0])} {phrase} the others"
    if len(pairs) == 1:
        add_line(group, event, text, kind, pairs)
    else:
        merge_line(group, event, kind, pairs, text)


def note_vote(group: Group, event: Event, voter: str, ok: bool, reason: str) -> None:
    """Add a story line for a granted or refused vote; consecutive grants share one line."""
    if not ok:
        add_line(group, event, f"{voter} votes no{f': {reason}' if reason else ''}", "refuse", [voter])
        return
    last = previous_line(group, event, "grant")
    voters = [*(last.of if last else []), voter]
    merge_line(
        group, event, "grant", voters, f"{join_names(voters)} {'votes' if len(voters) == 1 else 'vote'} yes"
    )


def note_commit(group: Group, event: Event, first: int, last: int, log: Log) -> None:
    """Add a story line for the commit of entries `first` to `last`; consecutive commits share one line."""
    line = previous_line(group, event, "commit")
    if line is not None and line.of[1] == str(first - 1):
        first, first_term = int(line.of[0]), int(line.of[2])
    else:
        line, first_term = None, log.term(first)
    args = [str(first), str(last), str(first_term), str(log.term(last))]
    if line is None:
        add_line(group, event, _format_commit(group, args), "commit", args)
    else:
        merge_line(group, event, "commit", args, _format_commit(group, args))


def _format_commit(group: Group, args: list[str]) -> str:
    """Return the text of a commit line; `args` is first index, last index, first term, last term."""
    first, last, first_term, last_term = map(int, args)
    verb = "is" if first == last else "are"
    if first_term == last_term:
        return f"{format_entries(group, first, last, last_term)} {verb} committed"
    reused = [i for i in group.reused_indexes if first <= i <= last]
    suffix = f", including {format_entries(group, reused[0], reused[-1], last_term)}" if reused else ""
    return f"entries {format_range(first, last)} {verb} committed{suffix}"


def mark_reused_indexes(group: Group, first: int, last: int) -> None:
    """Add to `group.reused_indexes` those in this range that have two terms, and reword the story lines."""
    logs = [m.log for m in group.members.values()]
    if len(logs) < 2:
        return
    last = min(last, sorted(log.last for log in logs)[-2])  # later indexes are in one log at most
    reused = [
        i
        for i in range(first, last + 1)
        if i not in group.reused_indexes and len({term for log in logs if (term := log.term(i))}) > 1
    ]
    if not reused:
        return
    group.reused_indexes = sorted([*group.reused_indexes, *reused])[-MAX_REUSED:]
    for line in group.story:  # reword the existing lines
        if line.what == "commit":
            line.text = _format_commit(group, line.of)
        elif line.what == "late":
            line.text = format_overdue(group, line.of, line.term, line.text.endswith(" either"))
        elif line.what == "drop":
            line.text = _format_drop(group, line.of, line.term)


def format_entries(group: Group, first: int, last: int, term: int) -> str:
    """Return an index range as text, adding "of term N" if another term also used one of the indexes."""
    text = f"{'entry' if first == last else 'entries'} {format_range(first, last)}"
    return (
        f"{text} of term {term}" if term and any(first <= i <= last for i in group.reused_indexes) else text
    )


def format_overdue(group: Group, args: list[str], term: int, too: bool) -> str:
    """Return the story text for an uncommitted entry; `args` is its holders, then its index.

    With `too` it is the short form, e.g. "125 too".
    """
    entry = format_entries(group, int(args[-1]), int(args[-1]), term)
    return (
        f"{entry} is not committed either"
        if too
        else f"{entry} is uncommitted, only on {join_names(args[:-1])}"
    )


def stops(state: State) -> list[tuple[int, bool]]:
    """Return the story's stepping points as sorted (event number, is a turning point) pairs.

    They are those of the group shown as a ring, or else of all groups.
    """
    shown = analysis.focused_group(state)
    groups = list(state.groups.values()) if shown is None else [shown]
    turns: dict[int, bool] = {}
    for group in groups:
        for n, _, turn in group.stops:
            turns[n] = turn or turns.get(n, False)
    return sorted(turns.items())


def format_range_is(first: int, last: int) -> str:
    """Return an index range with its verb, e.g. "124 is", "124 and 125 are" or "124 to 129 are"."""
    if first == last:
        return f"{format_int(first)} is"
    return f"{format_int(first)} {'and' if last == first + 1 else 'to'} {format_int(last)} are"


def format_range(first: int, last: int) -> str:
    """Return an index range as text, e.g. "124", "124 and 125" or "124 to 129"."""
    return format_range_is(first, last).rsplit(" ", 1)[0]


def note_drop(group: Group, event: Event, name: str, first: int, last: int, term: int) -> None:
    """Add a story line for entries that server `name` dropped; adjacent drops share one line.

    Indexes among them that have two terms are added to `group.reused_indexes`, which rewords earlier lines.
    """
    mark_reused_indexes(group, first, last)
    line = previous_line(group, event, "drop")
    if line is not None and line.of[:2] == [name, str(last + 1)] and line.term == term:
        args = [name, str(first), line.of[2]]
        merge_line(group, event, "drop", args, _format_drop(group, args, term))
        return
    args = [name, str(first), str(last)]
    add_line(group, event, _format_drop(group, args, term), "drop", args, term)


def _format_drop(group: Group, args: list[str], term: int) -> str:
    """Return the text of a drop line; `args` is the server, the first index and the last index."""
    return f"{args[0]} discards {format_entries(group, int(args[1]), int(args[2]), term)}"
