"""The texts for what has just happened, and the choice of the news that is worth a headline."""

from __future__ import annotations

from msgspec.structs import replace

from natslab._util.text import format_int, pluralize
from natslab.drawing.text import short_name
from natslab.views.flow.clients import find_idle_member
from natslab.views.flow.consumers import choose_consumer
from natslab.views.flow.dots import name_message
from natslab.views.flow.selection import select_channels
from natslab.views.flow.state import DEAD, DEFAULTS, READING_TIME, Channel, News, Options, State

NOTICE_TIME = READING_TIME + 3  # seconds of later traffic for which a notice stays

#: kind of news -> the words of its step, its headline and its note
_TEXTS = {
    "subscribed": ("subscribed", "{client} subscribed to {subject}.", ""),
    "received": ("{subject} delivered", "{other} sent {message} to {client} on {subject}.", ""),
    "requested": ("request {subject}", "{other} sent a request to {client} on {subject}.", ""),
    "replied": ("request {subject}", "{client} replied to {other} on {subject}.", "{quote}"),
    "stored": ("{topic} stored", "{client} stored {content} in {subject}.", ""),
    "delivered": ("{topic} read", "{client} got {content} from {subject}.", ""),
    "acked": ("{client}: {detail}", "{client} answered {message} from {subject} with {detail}.", ""),
    "server": ("{client} {detail}", "{client} is {detail}.", ""),
    "dropped": (
        "dropped",
        "{Message} from {client} on {subject} reached nobody.",
        "No subscription matched at that moment.",
    ),
    "no responders": (
        "no responders",
        "A request from {client} reached nobody.",
        "Nobody was listening on {subject}.",
    ),
    "backlog": (
        "backlog",
        "{Messages} are waiting in {subject}.",
        "They are stored, but not delivered yet.",
    ),
    "full": (
        "stream full",
        "{subject} reached its limit, and discarded its oldest {messages}.",
        "A limit does not wait until they are delivered.",
    ),
    "piling": ("buffer grows", "{Messages} have queued up at {client}.", "They wait in its own memory."),
    "overflow": (
        "buffer full",
        "{client} dropped {messages}, because its buffer was full.",
        "They arrived faster than it handled them.",
    ),
    "outsider": (
        "extra copy",
        "{client} is outside the queue group, so it gets all {messages}.",
        "One member of the group gets each of them too.",
    ),
    "timeout": ("timeout", "{client} got no reply on {subject} in time.", ""),
    "refused": ("refused", "The server refused {message} from {client} to {subject}.", "{quote}"),
    "uneven": (
        "uneven load",
        "{Messages} queued up at {client} while {other} was idle.",
        "The server picks a member at random. It does not know who is busy.",
    ),
    "redelivered": ("redelivered", "{Message} was delivered again, to {client}.", ""),
    "given up": (
        "max_deliver reached",
        "{Message} will not be delivered again.",
        "It has reached max_deliver.",
    ),
    "duplicate": (
        "duplicate",
        "{subject} discarded a duplicate from {client}.",
        "It had the same message id as {message}.",
    ),
    "stored twice": (
        "stored twice",
        "{Message} was stored more than once.",
        "{client} sent it again, and {subject} took it for a new one.",
    ),
    "elected": ("{client} leads", "{client} was elected leader of {subject}.", ""),
    "crashed": ("{client} crashes", "{client} crashed{held}.", ""),
    "killed": ("{client} is killed", "{client} was killed{held}.", ""),
}
_FATES = {
    "core": "Core NATS keeps no copy, so it will not deliver {it} again.",
    "acked": "The server already has the ack, so it will not deliver {it} again.",
    "unacked": "No ack will come. When the ack wait runs out, the server offers {it} again.",
}
#: (kind, detail) -> a more specific note
_NOTES = {
    **{(kind, fate): note for kind in DEAD for fate, note in _FATES.items()},
    ("redelivered", "overdue"): "{other} did not ack it before the ack wait ran out.",
    ("redelivered", "nak"): "The previous delivery was answered with a nak.",
    ("dropped", "unexplained"): "",
    ("no responders", "unexplained"): "It was sent to {subject}.",
}


def format_news(news: News, options: Options) -> list[str]:
    """Return the step's words, the headline and the note."""
    words, headline, note = _TEXTS[news.kind]
    if news.kind == "received" and not news.other:
        headline = "{client} received {message} on {subject}."
    elif news.kind == "dropped" and news.count:
        headline = "Several {messages} on {subject} reached nobody."
    own = options if news.number else DEFAULTS  # the noun is for the messages that the application numbers
    message = name_message(own, news.number)
    held = message if news.count == 1 else pluralize(news.count, own.noun)
    subject, topic = short_name(news.subject), short_name(news.topic)
    if news.kind in ("stored", "delivered", "refused") and (bucket := Channel("stream", subject)).is_bucket:
        subject = f"bucket {bucket.label}"
        if news.number and bucket.name.startswith("KV_"):
            message = f"revision {format_int(news.number)}"
    fields = {
        "client": short_name(news.client),
        "other": short_name(news.other) or "Its receiver",
        "subject": subject,
        "topic": topic or subject,
        "content": f"{topic} ({message})" if topic and news.number else topic or message,
        "detail": short_name(news.detail, 60),
        "quote": f"“{short_name(news.detail, 80)}”" if news.detail else "",
        "message": message,
        "Message": message.capitalize(),
        "Messages": f"{options.noun}s".capitalize(),
        "messages": f"{options.noun}s",
        "held": f" while it held {held}" if news.count else "",
        "it": "it" if news.count == 1 else "them",
    }
    return [text.format_map(fields) for text in (words, headline, _NOTES.get((news.kind, news.detail), note))]


def is_shown(state: State, news: News) -> bool:
    """Return whether there is a text for the news, and the view's filters include it."""
    if news.kind not in _TEXTS or news.t < state.since:
        return False
    return (
        not state.of
        or news.client in state.of
        or any(c.name == news.subject for c in select_channels(state).values())
    )


def find_notice(state: State) -> News | None:
    """Return the notable news for the headline; None if there is none that is recent and still true."""
    notice: News | None = state.notice
    if state.notice.kind in ("piling", "uneven"):
        notice = find_longest_queue(state, state.notice, 2)
    return notice if notice and is_current(state, notice) and is_shown(state, notice) else None


def find_longest_queue(state: State, notice: News, minimum: int) -> News | None:
    """Return a notice about the connected client with the most buffered messages, if it has `minimum`."""
    clients = (c for c in state.clients.values() if not c.status and len(c.buffer) >= minimum)
    client = max(clients, key=lambda c: (len(c.buffer), c.name == notice.client), default=None)
    if client is None:
        return None
    if client.name == notice.client and notice.kind != "outsider":
        return notice
    other = find_idle_member(state, client)
    return replace(notice, kind="uneven" if other else "piling", client=client.name, other=other)


def is_current(state: State, notice: News) -> bool:
    """Return whether a notice is recent and, if it is about a backlog, still true."""
    if notice.kind == "backlog":
        consumer = choose_consumer(state, notice.subject)
        if consumer is None or consumer.name != notice.other or not state.ledger.count_undelivered(consumer):
            return False
    if any(c.kind == "stream" and c.first_era > notice.era and c.senders for c in state.channels.values()):
        return False  # another experiment has begun
    if state.is_notice_overtaken():
        return False
    return state.latest.t - notice.t < NOTICE_TIME
