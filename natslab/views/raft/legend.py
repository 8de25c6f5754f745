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
        f"How long a follower has heard nothing from a leader. Between the ticks, after {TIMEOUT_MIN:g} to "
        f"{TIMEOUT_MAX:g} s, it asks for votes."
    )
    cells = [
        Legend("done fill", "square", "committed", count("committed"),
               "A majority has it, and it stays. The number is the term of the entry."),
        Legend("dead edge none", "diamond", "divergent", count("divergent"),
               "Another entry than the leader has at this index: it will go."),
        Legend("ink3 edge dots none", "square", "missing", count("missing"),
               "This log is not known to have it."),
        Legend("done fill stale", "square", "last known", count("silent"),
               "What a server that says nothing had when it was last heard."),
        Legend("done fill", "tick", "acknowledged", count("acked"),
               "Committed: who published it gets its answer."),
        Legend("flight edge none", "box", "no answer", count("open"),
               "Published, and nobody has answered: it may be stored, or still become so."),
        Legend("fill ink3", "dot", "of RAFT itself", count("own"),
               f"An entry without a message, which RAFT itself writes: {', '.join(sorted(matrix.kinds))}."),
    ]  # fmt: skip
    signs = [
        ("/silence/band", Legend("edge ink none", "arc", "heard nothing", title=silence)),
        ("known/", Legend("fill ink halo", "triangle", "known to the leader",
                          title=f"Up to here {leader} knows that a follower has its log.")),
        ("quorum/0/line", Legend("fill ink", "bar", "in reach",
                                 title="Who reach each other. As many as reach the line are needed.")),
    ]  # fmt: skip
    transient = [
        Legend("stored edge none dash", "square", "stored only", count("stored"),
               "It is in this log, and this server does not know that it is committed."),
        Legend("flight fill", "half", "on its way", count("way"), "Published, and not committed yet."),
    ]  # fmt: skip
    cells = [entry for entry in cells if entry.count]
    if any(column.a != column.b for column in matrix.plan.columns):
        cells = [replace(entry, count=None) for entry in cells]  # some entries are not drawn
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
    always = live and bool(group.flown)
    kinds = [
        Legend("flight fill", "circle", "request", None if always else requests,
               "From a server that wants something: small a heartbeat, with ? it asks for a vote."),
        Legend("flight fill", "number", "with entries", None if always else numbers,
               "The leader sends new entries: the number says how many."),
        Legend("flight edge none", "plus", "reply", None if always else replies,
               "An answer: + is yes, − is no."),
    ]  # fmt: skip
    return [entry for entry in kinds if always or entry.count]


def _lost_entries(flights: list[Flight], group: Group, wires: Wires) -> list[Legend]:
    """Return the legend entries for unanswered and lost messages, omitting those with a count of 0."""
    unanswered = sum(f.sign == "?" and "edge" in f.classes for f in flights)
    lost = sum(counts.total for counts in group.gone.values()) if wires.walls else 0
    kinds = [
        Legend("flight edge none", "ring", "not answered", unanswered, "Sent, and no answer was seen."),
        Legend("dead edge none round", "lost", "lost at the wall", lost,
               "Sent, and did not come through the wire."),
    ]  # fmt: skip
    return [entry for entry in kinds if entry.count]
