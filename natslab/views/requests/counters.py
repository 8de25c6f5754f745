"""The requests view of an attached NATS, where only the messages to each client's inboxes are counted."""

from __future__ import annotations

from natslab.tape.event import INBOXES, SENT
from natslab.views._counts import Count
from natslab.views._traffic.chart import Chart, Section, format_location, group_rows
from natslab.views.requests.state import State


def build_chart(state: State) -> Chart:
    """Return the chart of clients that got replies and of senders that got none; filters name clients."""
    requesters = [
        client
        for client in state.traffic.clients.values()
        if INBOXES in client.meters and (not state.of or {client.name, client.label} & {*state.of})
    ]
    answered = [(c, c.meters[INBOXES]) for c in requesters if c.meters[INBOXES].total]
    unanswered = [(c, c.meters[SENT]) for c in requesters if SENT in c.meters and not c.meters[INBOXES].total]
    got, none = (
        Count(len(each), state.traffic.is_complete).format("client") for each in (answered, unanswered)
    )
    sections = [
        Section(
            f"Received on the inboxes of {got}",
            group_rows(answered, lambda c, _: c.name, format_location),
            12,
        ),
        Section(
            f"Sent by {none} with no inbox messages",
            group_rows(unanswered, lambda c, _: c.name, format_location),
            6,
        ),
    ]
    clauses = [f"{got} received replies"] * bool(answered) + [f"{none} received no replies"] * bool(
        unanswered
    )
    nothing = "no replies so far" if state.traffic.is_complete else "no replies were seen"
    sentence = f"Requests are only counted on this system: {'; '.join(clauses) or nothing}."
    note = (
        "Inboxes also receive JetStream deliveries. For responders and their latency: %natslab view services"
    )
    if state.of and not requesters:
        sentence = "Requests are only counted on this system, and no client with that name has an inbox."
        if not state.traffic.is_complete:
            sentence = "Requests are only counted on this system, and no inbox was seen for that name."
        note = (
            "Counters show which clients receive replies, not the request subjects, so filter by client name."
        )
    return Chart(state.traffic, sentence, note, sections)
