"""The routing view of an attached NATS: message counts per subscription and per sending client."""

from __future__ import annotations

from natslab._util.text import command, join_names, pluralize
from natslab.drawing.text import sanitize_text, short_name
from natslab.tape.event import SENT
from natslab.tape.subject import example
from natslab.views._traffic.chart import Chart, Members, Section, format_clients, format_location, group_rows
from natslab.views.routing.state import State


def build_chart(state: State) -> Chart:
    """Return the chart of subscriptions by subject and senders by name; shorter below a traced message."""
    traffic = state.traffic
    subs = [
        (c, m) for c, m in traffic.subscriptions if not state.hides(m.subject) and state.concerns(m.subject)
    ]
    rows = group_rows(subs, lambda _, meter: meter.subject, _describe_subscribers)
    subjects = pluralize(len({row.name for row in rows}), "subject")
    title = f"{pluralize(len(subs), 'subscription')} to {subjects}"
    sections = [Section(title, rows, 5 if state.messages else 12, subjects=True)]
    if not state.of:  # no counter records which subject a client sends to
        sent = [(client, client.meters[SENT]) for client in traffic.clients.values() if SENT in client.meters]
        senders = group_rows(sent, lambda client, _: client.name, format_location)
        heading = f"Sent by {pluralize(len(sent), 'client')}, on all subjects"
        sections.append(Section(heading, senders, 3 if state.messages else 6))
    top = max(rows, key=lambda row: (row.rate, row.total), default=None)
    if top is None:
        about = f" to {short_name(join_names(state.of))}" if state.of else ""
        sentence = f"The servers report no subscriptions{about}."
    elif top.rate or (top.total and not traffic.window):
        sentence = f"{title}; the busiest is {short_name(top.name)}."
    else:
        sentence = f"{title}; none received a message{' between the last two reports' if top.total else ''}."
    line = command(
        "%nats trace", sanitize_text(example(top.name if top else next(iter(state.of), "SUBJECT")))
    )
    return Chart(traffic, sentence, f"Individual messages are visible only when traced: {line}", sections)


def _describe_subscribers(members: Members) -> str:
    """Return a row's subtitle: its clients' names, and their queue group if they have one."""
    queue = members[0][1].queue
    return f"{format_clients(members)}, queue {queue}" if queue else format_clients(members)
