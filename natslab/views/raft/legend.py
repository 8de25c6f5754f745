"""The legend of the RAFT picture: a label and a tooltip for each kind of mark that is drawn."""

from __future__ import annotations

from msgspec.structs import replace

from natslab.drawing.scene import Flight, Legend, Mark, walk
from natslab.views.raft.matrix import LogMatrix
from natslab.views.raft.state import TIMEOUT_MAX, TIMEOUT_MIN, Group
from natslab.views.raft.wires import Wires


def build_legend(
    matrix: LogMatrix, marks: list[Mark], flights: list[Flight], group: Group, wires: Wires
) -> list[Legend]:
    """Return a legend entry for each kind of mark in the picture, with counts; transient kinds last."""
    count = matrix.counts.get
    keys = [m.key for m in walk(marks)]
    leader = matrix.leader.name if matrix.leader is not None else "the leader"
    silence = (
        "Time since the follower last received a message from the leader. It starts an election "
        f"between the two ticks, after {TIMEOUT_MIN:g} to {TIMEOUT_MAX:g} s."
    )
    cells = [
        Legend("done fill", "square", "committed", count("committed"),
               "A quorum has stored this entry, so it is permanent. The number is the entry's term."),
        Legend("dead edge none", "diamond", "divergent", count("divergent"),
               "This entry differs from the leader's entry at the same index and will be discarded."),
        Legend("ink3 edge dots none", "square", "missing", count("missing"),
               "This server is not known to have the entry."),
        Legend("done fill stale", "square", "last known", count("silent"),
               "The log of an unresponsive server, as it was last observed."),
        Legend("done fill", "tick", "acknowledged", count("acked"),
               "The entry is committed, so the publisher receives its PubAck."),
        Legend("flight edge none", "box", "no PubAck", count("open"),
               "The message was published but not acknowledged. It may already be stored, or may be "
"stored later."),
        Legend("fill ink3", "dot", "internal entry", count("own"),
               "An entry that RAFT writes itself and that contains no message: "
f"{', '.join(sorted(matrix.kinds))}."),
    ]  # fmt: skip
    signs = [
        ("/silence/band", Legend("edge ink none", "arc", "election timer", title=silence)),
        ("known/", Legend("fill ink halo", "triangle", "acked to the leader",
                          title=f"The follower has confirmed to {leader} that it has the log up to this "
"entry.")),
        ("quorum/0/line", Legend("fill ink", "bar", "reachable",
                                 title="Servers that can reach each other. They have a quorum if the bar "
"extends to the line.")),
    ]  # fmt: skip
    transient = [
        Legend("stored edge none dash", "square", "uncommitted", count("stored"),
               "The entry is in this server's log, but the server has not learned that it is committed."),
        Legend("flight fill", "half", "in flight", count("way"), ("The message was published "
"but is not committed yet.")),
    ]  # fmt: skip
    cells = [entry for entry in cells if entry.count]
    if any(column.a != column.b for column in matrix.plan.columns):
        cells = [replace(entry, count=None) for entry in cells]  # some entries are not drawn
    if matrix.plan.columns:
        title = "Each box is a log entry, labelled with the term in which a leader created it."
        cells.append(Legend("fill ink3", "number", "number in a box: the entry's term", title=title))
    if matrix.plan.is_tight:  # captions explain the other signs; the most important entries come first
        entries = [*(entry for entry in transient if entry.count), *cells]
        entries += [entry for sign, entry in signs[:1] if any(sign in key for key in keys)]
        entries += _message_entries(flights, group, live=matrix.state.mode == "live")
        return [replace(entry, count=None) for entry in (*entries, *_lost_entries(flights, group, wires))]
    return [
        *cells,
        *(entry for sign, entry in signs if any(sign in key for key in keys)),
        *_message_entries(flights, group, live=matrix.state.mode == "live"),
        *_lost_entries(flights, group, wires),
        *(entry for entry in transient if entry.count),
    ]


def _message_entries(flights: list[Flight], group: Group, *, live: bool) -> list[Legend]:
    """Return the legend entries for requests and replies in flight.

    In live mode they are shown permanently and without counts, because messages come and go constantly.
    """
    numbers = sum(f.sign.isdecimal() for f in flights)
    replies = sum(f.sign in ("+", "−") for f in flights)
    requests = sum("fill" in f.classes for f in flights) - numbers
    always = live and bool(group.recent_messages)
    kinds = [
        Legend("flight fill", "circle", "request", None if always else requests,
               "A RAFT request. A small dot is a heartbeat, and ? is a vote request."),
        Legend("flight fill", "number", "new entries", None if always else numbers,
               "New entries sent by the leader, labelled with their count."),
        Legend("flight edge none", "plus", "reply", None if always else replies,
               "A RAFT reply: + accepts the request, and − rejects it."),
    ]  # fmt: skip
    return [entry for entry in kinds if always or entry.count]


def _lost_entries(flights: list[Flight], group: Group, wires: Wires) -> list[Legend]:
    """Return the legend entries for unanswered and lost messages, omitting those with a count of 0."""
    unanswered = sum(f.sign == "?" and "edge" in f.classes for f in flights)
    lost = sum(counts.total for counts in group.gone.values()) if wires.walls else 0
    kinds = [
        Legend("flight edge none", "ring", "no reply", unanswered, ("The request was sent, "
"but no reply was observed.")),
        Legend("dead edge none round", "lost", "lost on a blocked link", lost,
               "The message was sent, but the link did not deliver it."),
    ]  # fmt: skip
    return [entry for entry in kinds if entry.count]
