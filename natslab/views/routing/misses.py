"""Collect from the state of the routing view the evidence on a traced message that reached nobody."""

from __future__ import annotations

import math
from collections.abc import Iterable

from msgspec.structs import replace

from natslab.tape.observations import misses
from natslab.views._accounts import client_account, stream_account
from natslab.views.routing.state import Message, State
from natslab.views.routing.verdicts import Verdict


def explain_miss(state: State, message: Message, verdicts: Iterable[Verdict]) -> misses.Miss | None:
    """Return why a message reached nobody, given the verdicts on it; None if nothing shows a cause."""
    unflushed = {v.sub.key for v in verdicts if v.unflushed}
    interests = list(state.ended)
    for sub in state.subs.values():
        # An attached NATS reports its subscriptions only when it is polled, so their times prove nothing.
        spans = [(0, 0)] * sub.open if state.is_attached else [each for each in sub.spans if not each[1]]
        interests += [
            misses.Interest(
                sub.client,
                sub.subject,
                state.account_of(sub),
                opened,
                math.inf,
                -math.inf if state.is_attached else sub.since,
                sub.queue,
                reached_limit=sub.limit if 0 < sub.limit <= sub.received else 0,
                is_denied=sub.denied,
                is_unflushed=sub.key in unflushed,
            )
            for opened, _ in spans
        ]
    for i, each in enumerate(interests):
        is_open = each.opened < message.n < each.closed
        if each.reached_limit and is_open and state.was_served_after(message, each.client, each.pattern):
            interests[i] = replace(each, reached_limit=0)
    home = client_account(state, message.publisher)
    streams = [
        (name, pattern)
        for name, stream in state.streams.items()
        if stream_account(state, name) == home
        for pattern in stream.subjects
    ]
    account = (message.hops[0].account if message.hops else "") or state.accounts.get(message.publisher, "")
    account = state.account_aliases.get(account, account)
    undelivered = misses.Undelivered(
        message.publisher, account, message.published_as, message.n, message.t, message.reply, message.hops
    )
    return misses.explain_miss(undelivered, interests, streams)
