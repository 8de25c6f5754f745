"""The text of the slow consumers view: its headline and note, each lane's figures, and the table."""

from __future__ import annotations

from natslab._util.text import format_int, format_size, pluralize
from natslab.drawing.text import first_fitting, join_note, short_name
from natslab.tape.observations import Observation
from natslab.views._contract import Table, describe_outage, describe_staleness
from natslab.views._counts import Count
from natslab.views._faults import is_fault
from natslab.views.slow.state import Lane, State, select_lanes


def format_level(lane: Lane, level: int) -> str:
    """Return a level as text: a byte size for a server's buffer, otherwise e.g. "12 messages"."""
    return format_size(level) if lane.where == "server" else pluralize(level, "message")


def format_peak(lane: Lane) -> str:
    """Return a lane's highest level as text, e.g. "12 messages" or "at least 12 messages"."""
    return "at least " * (not lane.is_peak_exact) + format_level(lane, lane.peak)


def is_byte_limited(lane: Lane) -> bool:
    """Return whether a library's buffer came closer to its byte limit than to its message limit."""
    return bool(lane.size_limit) and lane.peak_size * lane.limit >= lane.peak * lane.size_limit


def format_limit(lane: Lane) -> tuple[str, str]:
    """Return the setting name of a lane's effective limit, e.g. "max_pending", and its value as text."""
    if is_byte_limited(lane):
        return "pending_bytes_limit", format_size(lane.size_limit)
    if lane.where == "server":
        return "max_pending", format_size(lane.limit) if lane.limit else "unknown"
    return "max_msgs" if lane.where == "stream" else "pending_msgs_limit", format_int(
        lane.limit
    ) if lane.limit else "none"


def describe_reader(lane: Lane) -> str:
    """Return a clause on a lane's reader: cut off, dropped messages, caught up, gone or behind."""
    name = short_name(lane.reader)
    if lane.cut:
        return f"{name} was disconnected"
    if lane.lost:
        return f"{name} dropped {pluralize(lane.lost, 'message')}"
    if not lane.waiting:
        return f"{name} fell behind and has caught up"
    return (
        f"{name} is no longer active"
        if lane.ended
        else f"{name} is {format_level(lane, lane.waiting)} behind"
    )


def format_server_view(lane: Lane) -> str:
    """Return what the server would report about a lane, e.g. "2 ack pending, 40 pending"."""
    if lane.where == "library":
        return "delivered, no backlog visible"
    if lane.where == "stream":
        return f"{format_int(lane.unacked)} ack pending, {format_int(lane.waiting)} pending"
    return lane.cut or ("no such connection" if lane.ended else f"{format_size(lane.waiting)} pending")


def lane_figures(lane: Lane) -> list[tuple[str, str, str]]:
    """Return a lane's four figures as (colour class, label, value); the first is drawn large."""
    if lane.where == "library":
        return [
            ("", f"lost out of {format_int(lane.sent)}", format_int(lane.lost)),
            ("done", "passed to the handler", format_int(lane.taken)),
            ("dead", "pending when closed", format_int(lane.waiting))
            if lane.ended and lane.waiting
            else ("flight", "pending in the client", format_int(lane.waiting)),
            ("dead", "dropped (buffer full)", format_int(lane.dropped)),
        ]
    if lane.where == "stream":
        return [
            ("", "pending", format_int(lane.waiting)),
            ("stored", "peak backlog", Count(lane.peak, lane.is_peak_exact).abbreviate()),
            ("flight", "ack pending", format_int(lane.unacked)),
            ("", "deliveries", format_int(lane.sent)),
        ]
    return [
        (
            "",
            "at disconnect" if lane.cut else "last seen" if lane.ended else "pending",
            format_size(lane.waiting),
        ),
        ("flight", "peak backlog", "≥" * (not lane.is_peak_exact) + format_size(lane.peak)),
        ("", "messages sent to it", format_int(lane.sent)),
        ("", "publisher stalls", format_int(lane.stalls)),
    ]


def explain_lane(lane: Lane) -> str:
    """Return a sentence that explains why a lane's messages wait or were lost."""
    if lane.cut:
        if "Pending" in lane.cut and lane.limit:
            return f"It read too slowly, so the server closed it at max_pending {format_size(lane.limit)}."
        return "The server closes a connection that reads too slowly."
    if lane.dropped:
        return f"At {' '.join(format_limit(lane))}, the client drops new messages and tells only error_cb."
    if lane.lost:
        return "Pending messages are lost when a subscription ends without draining."
    return {
        "library": "Messages wait in the client library until they are handled.",
        "server": "Data that does not fit in the socket buffers waits on the server.",
        "stream": "A stream stores the backlog, up to its limits.",
    }[lane.where]


def describe(state: State) -> tuple[str, str]:
    """Return a headline on up to three of the most urgent readers, and a note that explains why."""
    lanes = sorted(select_lanes(state), key=lambda lane: lane.urgency, reverse=True)
    if not lanes:
        nobody = "No matching subscriber or consumer" if state.of else "No subscriber or consumer"
        note = (
            "One appears here when messages queue up for it in the client library, on the server or "
            "in a stream."
        )
        if state.is_attached:
            note = (
                "Servers report only their own backlogs. Messages pending in a client library are not "
                "visible."
            )
        return describe_outage(state) or f"{nobody} has been seen falling behind.", note
    clauses = list(dict.fromkeys(map(describe_reader, lanes)))
    sentence = first_fitting(*(f"{', '.join(clauses[:n])}." for n in (3, 2, 1)))
    stale = describe_staleness(
        state, [lane.place for lane in lanes if lane.where != "library" and not lane.ended]
    )
    return sentence, join_note([stale, *dict.fromkeys(map(explain_lane, lanes))])


def format_omitted(state: State) -> str:
    """Return "and N more" for the lanes that are not drawn; "" if all are drawn."""
    omitted = len(state.lanes) - len(select_lanes(state))
    return f"and {Count(omitted, not state.has_dropped_lanes).format()} more" if omitted else ""


def table(state: State) -> Table:
    """Return a table with a row per drawn lane, and one that counts the omitted lanes if there are any."""
    columns = ["subscriber", "source", "buffer", "waiting", "peak", "limit", "dropped", "server reports"]
    result = Table(columns, [], [])
    for lane in select_lanes(state):
        levels = [
            format_level(lane, 0 if lane.ended else lane.waiting),
            format_peak(lane),
            " ".join(format_limit(lane)),
        ]
        lost = format_int(lane.lost) if lane.where == "library" else ""
        result.rows.append([lane.reader, lane.reads, lane.where, *levels, lost, format_server_view(lane)])
        result.keys.append(lane.key)
    if format_omitted(state):
        result.rows.append([format_omitted(state), *[""] * (len(columns) - 1)])
        result.keys.append("more")
        result.apart.append("more")
    return result


def step(state: State) -> str:
    """Return a few words for the trend of the most urgent lane; "" without one."""
    lane = max(reversed(state.lanes.values()), key=lambda lane: lane.urgency, default=None)
    if lane is None:
        return ""
    if lane.cut or lane.lost:
        trend = "is disconnected" if lane.cut else "drops messages"
    else:
        trend = "catches up" if lane.waiting < lane.peak else "falls behind"
    return f"{short_name(lane.reader)} {trend}"


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is a step of the replay: a fault."""
    return is_fault(observation, (lane.reader for lane in state.lanes.values()))
