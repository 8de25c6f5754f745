"""The flow view's headline, the words for a replay's steps, and its table."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from natslab._util.text import join_names, pluralize
from natslab.drawing.text import short_name
from natslab.views._consumer_rows import count_progress, list_consumers
from natslab.views._contract import Table
from natslab.views._unobserved import REMEDY
from natslab.views.flow.exchanges import choose_exchange, describe_exchange, summarize_exchange
from natslab.views.flow.gaps import has_unknown_sender
from natslab.views.flow.labels import count_messages, format_total, is_undercounted
from natslab.views.flow.model import HUB, Part, Row
from natslab.views.flow.news import find_notice, format_news, is_shown
from natslab.views.flow.outages import describe_fault, describe_stalled, list_faults
from natslab.views.flow.plan import make_plan
from natslab.views.flow.selection import select_channels
from natslab.views.flow.state import DEFAULTS, FAILURES, Channel, Options, State

DESCRIBES_STATE = False
_MAX_PICTURED = 75  # characters of a headline that names clients
_PARTIAL = "The tape has discarded its oldest events, so the counts leave them out."


def step(state: State) -> str:
    """Return a few words for the latest change; "" before the first."""
    if state.latest.kind == "many":
        return "many messages"
    return format_news(state.latest, DEFAULTS)[0] if is_shown(state, state.latest) else ""


def describe_step(state: State) -> tuple[str, ...]:
    """Return the sentences about the latest change."""
    texts = format_news(state.latest, DEFAULTS)[1:] if is_shown(state, state.latest) else ()
    return tuple(filter(None, texts))


def describe(state: State, options: Options = DEFAULTS) -> tuple[str, str]:
    """Return the headline and the note: an outage, else a recent notable event, else who sends to whom."""
    if state.is_attached:
        return "The flow view is available only in a lab.", "To see this system: %natslab view overview"
    notice = find_notice(state)
    return compose_text(state, options, format_news(notice, options)[1:] if notice else (), describe_traffic)


def describe_picture(state: State, options: Options) -> tuple[str, str]:
    """Return the picture's headline and note, which leave long or many names to the cards."""
    headline, note = describe(state, options)
    if exchange := choose_exchange(list(select_channels(state).values())):
        usual, details = describe_exchange(options, exchange)
        if headline.lower() == usual.lower():
            is_long = len(usual) > _MAX_PICTURED or " others" in usual
            brief = summarize_exchange(options, exchange) if is_long else ""
            return brief or headline, "" if note == details else note
    return headline, note


def compose_text(
    state: State,
    options: Options,
    notice: Sequence[str],
    describe_usual: Callable[[State, Options, list[Channel]], tuple[str, str]],
) -> tuple[str, str]:
    """Return the headline and note of a fault, else those in `notice`, else those about the traffic."""
    channels = list(select_channels(state).values())
    if fault := describe_fault(state, options, channels):
        headline, note = fault
    elif notice:
        headline, note = notice[0], describe_stalled(state) or notice[1]
    else:
        headline, note = describe_usual(state, options, channels)
        headline, faults = describe_stalled(state) or headline, list_faults(state)
        note = f"Meanwhile, {join_names(faults)}." if faults else note
    headline, note = (f"Y{text[1:]}" if text.startswith("you ") else text for text in (headline, note))
    return headline.replace("You was", "You were"), note


def find_featured(state: State) -> list[Channel]:
    """Return the channels of the headline, if the latest change, which a replay describes, is among them."""
    channels = list(select_channels(state).values())
    if notice := find_notice(state):
        if notice.kind in FAILURES:
            return []  # the arrows count the messages that have succeeded too
        channels = [channel for channel in channels if channel.name == notice.subject]
    featured = choose_exchange(channels)
    return featured if any(channel.name == state.latest.subject for channel in featured) else []


def describe_traffic(state: State, options: Options, channels: list[Channel]) -> tuple[str, str]:
    """Return who sends or has sent to whom, without counts, so that it does not change with every message."""
    plural, note = f"{options.noun}s", state.unobserved.describe()
    if not (exchange := choose_exchange(channels)):
        if state.is_partial:
            return f"No recent {plural} have been seen.", note or _PARTIAL
        seen = "were seen travelling in this period" if state.since else "have been seen yet"
        return (note, REMEDY) if note else (f"No {'matching ' * bool(state.of)}{plural} {seen}.", "")
    if (state.of or state.since) and not any(has_unknown_sender(state, channel) for channel in channels):
        note = note if state.unobserved.clients.keys() & state.of else ""
    headline, details = describe_exchange(options, exchange)
    details = details or _describe_rest(options, channels, exchange)
    consumers = (each for c in exchange if c.kind == "stream" for each in list_consumers(state, c.name))
    is_over = all(state.clients[name].status for name in exchange[0].receivers if name in state.clients)
    if is_over and (unacked := sum(map(state.ledger.count_unacked, consumers))):
        details = f"{pluralize(unacked, 'delivery has', 'deliveries have')} not been acked."
    return headline, note or (_PARTIAL if state.is_partial else details)


def _describe_rest(options: Options, channels: list[Channel], exchange: list[Channel]) -> str:
    """Return a sentence about the exchange's dropped messages, or else about another exchange, or ""."""
    if lossy := next((channel.last_dropped for channel in exchange if channel.last_dropped), None):
        return f"At least one {options.noun} on {short_name(lossy.subject)} reached nobody."
    if both := next((channel for channel in exchange if channel.shared), None):
        total = sum(channel.sent for channel in exchange)
        which = "Some of them" if both.shared < total else f"The same {options.noun}{'s' * (total > 1)}"
        return f"{which} also went to the stream {short_name(both.stream)}."
    rest = [c for c in channels if not any(c is each or c.stream == each.name for each in exchange)]
    other = choose_exchange(rest)
    return f"Also, {describe_exchange(options, other)[0]}" if other else ""


def table(state: State) -> Table:
    """Return a row for each channel, between the rows of its senders and its receivers."""
    result = Table(["part", "kind", "sent", "received", "dropped", "state"], [], [])
    if state.is_attached:
        return result

    def add(key: str, name: str, kind: str, counts: Sequence[int], status: str, is_partial: bool) -> None:
        result.keys.append(key)
        texts = (format_total(state, n, is_partial) if n else "" for n in counts)
        result.rows.append([short_name(name), kind, *texts, status])

    plan = make_plan(state, DEFAULTS)

    def add_clients(parts: list[Part], row: Row | None, key: str, is_sender: bool) -> None:
        for part in parts:
            if not plan.has_replicas and key not in (part.ends or [HUB]):
                continue
            count = sum(row.count_by_end(c.name, is_sender).get(key, 0) for c in part.clients) if row else 0
            if plan.has_replicas and row:
                count = count_messages(part.clients, [row.channel], is_sender)
            is_first = plan.has_replicas or next(iter(part.ends), key) == key
            add(
                part.key if is_first else f"line/{part.key}/{key}",
                part.name,
                "sender" if is_sender else "receiver",
                (count, 0, 0) if is_sender else (0, count, part.discarded * is_first),
                part.status,
                is_undercounted(part.clients, [row.channel] if row else [], is_sender),
            )

    for row in plan.rows:
        channel = row.channel
        add_clients(plan.senders, row, row.key, True)
        received = sum(edge.count for edge in channel.receivers.values())
        add(
            f"srv/{next(iter(state.servers))}" if plan.has_replicas else row.key,
            channel.label,
            "bucket" if channel.is_bucket else channel.kind,
            (channel.sent, received, channel.dropped),
            "",
            channel.is_partial or any(edge.is_partial for edge in channel.receivers.values()),
        )
        for entry in row.consumers:
            live = entry.consumers
            progress = ", ".join(f"{n} {words}" for words, n in count_progress(state, live).items())
            name = f"{len(entry.names)} more" if entry.key == f"consumers/{channel.name}" else entry.label
            add(entry.key, name, "consumer", (0, 0, 0), progress if live else "deleted", False)
            add_clients(plan.receivers * (not plan.has_replicas), row, entry.key, False)
        add_clients(plan.receivers, row, row.key, False)
    if not plan.has_replicas:
        add_clients(plan.receivers, None, HUB, False)
    if result.rows:
        add(HUB, state.lab, "lab", (0, 0, 0), " ".join(describe(state)).strip(), False)
    return result
