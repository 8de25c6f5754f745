"""The slow view in words: its sentence, the figures of a lane, its table."""

from __future__ import annotations

from natslab._util.text import amount, count_of, size
from natslab.drawing.text import fitting, note_of, short_name
from natslab.views._contract import Table, silent, unheard
from natslab.views.slow.state import Lane, State, shown


def measure(lane: Lane, level: int) -> str:
    """A level of that lane with its unit."""
    return size(level) if lane.where == "server" else count_of(level, "message")


def by_size(lane: Lane) -> bool:
    """Whether a library is nearer to its limit of bytes than to that of messages."""
    most = max(sample.size for sample in lane.samples)
    return bool(lane.size_limit) and most * lane.limit >= lane.peak * lane.size_limit


def ceiling(lane: Lane) -> tuple[str, str]:
    """The name of its limit, and how high that is."""
    if by_size(lane):
        return "pending_bytes_limit", size(lane.size_limit)
    if lane.where == "server":
        return "max_pending", size(lane.limit) if lane.limit else "not known"
    return "max_msgs" if lane.where == "stream" else "pending_msgs_limit", amount(
        lane.limit
    ) if lane.limit else "none"


def fate(lane: Lane) -> str:
    """What became of a reader, as a part of a sentence."""
    name = short_name(lane.reader)
    if lane.cut:
        return f"{name} was cut off"
    if lane.lost:
        return f"{name} dropped {count_of(lane.lost, 'message')}"
    if not lane.waiting:
        return f"{name} has caught up"
    return f"{name} is gone" if lane.ended else f"{name} is {measure(lane, lane.waiting)} behind"


def server_says(lane: Lane) -> str:
    """What whoever asks the server learns of it."""
    if lane.where == "library":
        return "delivered: it knows no more"
    if lane.where == "stream":
        return f"{amount(lane.unacked)} ack pending, {amount(lane.waiting)} to come"
    return lane.cut or ("no such connection" if lane.ended else f"{size(lane.waiting)} pending")


def figures(lane: Lane) -> list[tuple[str, str, str]]:
    """Colour, words and number of each line beside a lane; the first one is large."""
    if lane.where == "library":
        return [
            ("", f"lost, of {amount(lane.sent)}", amount(lane.lost)),
            ("done", "went to the handler", amount(lane.taken)),
            ("dead", "left when it ended", amount(lane.waiting))
            if lane.ended and lane.waiting
            else ("flight", "wait in the library", amount(lane.waiting)),
            ("dead", "found no room", amount(lane.dropped)),
        ]
    if lane.where == "stream":
        return [
            ("", "to come", amount(lane.waiting)),
            ("stored", "waited at most", amount(lane.peak)),
            ("flight", "in hand, not acked", amount(lane.unacked)),
            ("", "deliveries", amount(lane.sent)),
        ]
    return [
        ("", "cut off with" if lane.cut else "last seen" if lane.ended else "pending", size(lane.waiting)),
        ("flight", "waited at most", size(lane.peak)),
        ("", "messages for it", amount(lane.sent)),
        ("", "publisher stalls", amount(lane.stalls)),
    ]


def why(lane: Lane) -> str:
    """What that means, for the note."""
    if lane.cut:
        return "The server closes a connection that reads too slowly."
    if lane.dropped:
        return "A full library drops what comes, and tells only error_cb."
    if lane.lost:
        return "What waits when a subscription ends is lost, unless it drains."
    return {
        "library": "Messages wait in the library while the handler is busy.",
        "server": "What does not fit into the sockets waits in the server.",
        "stream": "A stream keeps what waits, within its limits.",
    }[lane.where]


def describe(state: State) -> tuple[str, str]:
    """The sentence and the note."""
    lanes = sorted(shown(state), key=lambda lane: lane.urgency, reverse=True)
    if not lanes:
        nobody = "No such reader" if state.of else "No reader"
        note = "One is shown when messages wait for it: in its library, in the server, or in a stream."
        if state.foreign:
            note = "The servers know what waits with them. What waits in a client's library is not seen."
        return unheard(state) or f"{nobody} was seen to fall behind.", note
    fates = list(dict.fromkeys(map(fate, lanes)))
    sentence = fitting(*(f"{', '.join(fates[:n])}." for n in (3, 2, 1)))
    stale = silent(state, [lane.place for lane in lanes if lane.where != "library" and not lane.ended])
    return sentence, note_of([stale, *dict.fromkeys(map(why, lanes))])


def more(state: State) -> str:
    """How many lanes are not drawn; "" when all are."""
    left = len(state.lanes) - len(shown(state))
    return f"and {left} more" if left else ""


def table(state: State) -> Table:
    """A row for each lane."""
    columns = ["reader", "reads", "waits in", "waiting", "at most", "limit", "dropped", "the server says"]
    out = Table(columns, [], [])
    for lane in shown(state):
        levels = [
            measure(lane, 0 if lane.ended else lane.waiting),
            measure(lane, lane.peak),
            " ".join(ceiling(lane)),
        ]
        lost = amount(lane.lost) if lane.where == "library" else ""
        out.rows.append([lane.reader, lane.reads, lane.where, *levels, lost, server_says(lane)])
        out.keys.append(lane.key)
    if more(state):
        out.rows.append([more(state), *[""] * (len(columns) - 1)])
        out.keys.append("more")
        out.apart.append("more")
    return out
