"""Requests on an attached NATS: none is seen, but the servers count what comes to each client's inboxes."""

from __future__ import annotations

from natslab._util.text import count_of
from natslab.tape.event import INBOXES, SENT
from natslab.views._traffic.chart import Chart, Section, rows_of, where
from natslab.views.requests.state import State


def chart_of(state: State) -> Chart:
    """Who gets answers, and who sends and never got one; `of` narrows it to clients."""
    askers = [
        client
        for client in state.traffic.clients.values()
        if INBOXES in client.meters and (not state.of or {client.name, client.label} & {*state.of})
    ]
    answered = [(c, c.meters[INBOXES]) for c in askers if c.meters[INBOXES].total]
    silent = [(c, c.meters[SENT]) for c in askers if SENT in c.meters and not c.meters[INBOXES].total]
    got, none = count_of(len(answered), "client"), count_of(len(silent), "client")
    sections = [
        Section(f"Came to the inboxes of {got}", rows_of(answered, lambda c, _: c.name, where), 12),
        Section(f"Sent by {none} with an empty inbox", rows_of(silent, lambda c, _: c.name, where), 6),
    ]
    said = [f"{got} got answers"] * bool(answered) + [f"for {none} no answer was counted"] * bool(silent)
    sentence = f"Requests are not traced here: {'; '.join(said) or 'no answer was counted'}."
    note = "An inbox also takes what JetStream delivers. Who answers, and how fast: %natslab view services"
    if state.of and not askers:
        sentence = "Requests are not traced here, and no client of that name has an inbox."
        note = "Counters know who gets answers, not what was asked: name a client."
    return Chart(state.traffic, sentence, note, sections)
