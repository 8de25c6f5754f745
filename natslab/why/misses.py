"""Collect from a whole tape, including its later events, the evidence on a message that reached nobody."""

from __future__ import annotations

from natslab.tape.event import Pub, Recv
from natslab.tape.observations import Observation, misses
from natslab.why.history import History, Subscription


def explain_miss(history: History, miss: Observation) -> tuple[str, str] | None:
    """Return the topic and the cause of a message that reached nobody; None if the tape shows none."""
    return explain_message(history, message) if (message := history.ended.get(miss.first)) else None


def explain_message(history: History, message: Pub) -> tuple[str, str] | None:
    """Return what `explain_miss` does, given the publish of a message that reached nobody."""
    start, end = history.find_run(message.client, message.n)
    denials = {
        (client, subject): each.n
        for each in history.observations
        if (each.kind, each.detail) == ("denied", "subscribe")
        for client in each.actors
        for subject in each.subjects
    }
    interests = [
        misses.Interest(
            sub.client,
            sub.subject,
            each.account,
            sub.n,
            each.closed,
            sub.t,
            sub.queue,
            reached_limit=each.limit if _had_reached_limit(history, each, message) else 0,
            is_denied=denials.get((sub.client, sub.subject), 0) > sub.n,
        )
        for each in history.subscriptions
        if (sub := each.opened).n < end and each.closed > start
    ]
    streams = [
        (name, pattern)
        for name in history.context.streams
        for pattern in history.find_config(name, message.n).get("subjects") or ()
    ]
    account, hops = history.account(message.client), history.hops.get(message.id, [])
    undelivered = misses.Undelivered(
        message.client, account, message.subject, message.n, message.t, message.reply, hops
    )
    miss = misses.explain_miss(undelivered, interests, streams)
    return (miss.topic, miss.cause) if miss else None


def _had_reached_limit(history: History, subscription: Subscription, message: Pub) -> bool:
    """Return whether a subscription has reached its limit without the messages published after `message`."""
    sub, published = subscription.opened, history.published
    if not (0 < subscription.limit <= subscription.received and sub.n < message.n < subscription.closed):
        return 0 < subscription.limit <= subscription.received
    own = (each for each in history.list_new(Recv) if (each.client, each.sid) == (sub.client, sub.sid))
    ids = (each.id for each in own if sub.n < each.n < subscription.closed and each.id in published)
    return subscription.received - sum(published[id].n > message.n for id in ids) >= subscription.limit
