"""The flow view's headline, the words for a replay's steps, and its table."""

from __future__ import annotations

from msgspec.structs import replace

from natslab._util.subjects import overlaps
from natslab._util.text import format_int, join_names, pluralize, spell_number
from natslab.drawing.text import short_name, shorten
from natslab.tape.observations.observation import is_user
from natslab.views._consumer_rows import count_progress, list_consumers
from natslab.views._contract import Table, describe_outage
from natslab.views._unobserved import REMEDY
from natslab.views.flow.clients import PILE, find_idle_member
from natslab.views.flow.cluster import find_group
from natslab.views.flow.consumers import choose_consumer
from natslab.views.flow.dots import name_message
from natslab.views.flow.exchanges import choose_exchange, describe_exchange
from natslab.views.flow.gaps import has_unknown_sender
from natslab.views.flow.lanes import make_plan
from natslab.views.flow.layout import Part, Row
from natslab.views.flow.plan import (
    count_messages,
    format_total,
    is_undercounted,
    list_faults,
    name_clients,
)
from natslab.views.flow.present import select_present
from natslab.views.flow.rows import select_channels
from natslab.views.flow.state import DEFAULTS, FAILURES, READING_TIME, Channel, Client, News, Options, State
from natslab.views.raft import state as raft
from natslab.views.raft.analysis import commit_blocker, find_partitions

DESCRIBES_STATE = False
NOTICE_TIME = READING_TIME + 3  # seconds of later traffic for which a notice stays
_PARTIAL = "The tape has discarded its oldest events, so the counts leave them out."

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
    "dropped": ("dropped", "{Message} reached nobody.", "No subscription matched {subject}."),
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
}
#: (kind, detail) -> a more specific note
_NOTES = {
    ("crashed", "core"): "Core NATS keeps no copy, so it will not deliver {it} again.",
    ("crashed", "acked"): "The server already has the ack, so it will not deliver {it} again.",
    ("crashed", "unacked"): "No ack will come. When the ack wait runs out, the server offers {it} again.",
    ("redelivered", "overdue"): "{other} did not ack it before the ack wait ran out.",
    ("redelivered", "nak"): "The previous delivery was answered with a nak.",
    ("dropped", "unexplained"): "The subject was {subject}.",
    ("no responders", "unexplained"): "It was sent to {subject}.",
}


def _format_news(news: News, options: Options) -> list[str]:
    """Return the step's words, the headline and the note."""
    words, headline, note = _TEXTS[news.kind]
    if news.kind == "received" and not news.other:
        headline = "{client} received {message} on {subject}."
    if is_typed := news.is_failed_command and options.has_steady_traffic:
        options, news = DEFAULTS, replace(news, number=0)  # its number would be mistaken for an order's
    # With many lanes, the number alone is hard to find.
    if news.kind == "dropped" and not options.height:
        what = "Several {messages}" if news.count else "{Message} from {client}"
        what = "Your last message" if is_typed else what
        headline, news = f"{what} on {{subject}} reached nobody.", replace(news)
        note, news.detail = "" if news.detail else "No subscription matched at that moment.", ""
    elif news.kind == "dropped" and news.count:
        headline = "Several {messages} reached nobody."
    message = name_message(options, news.number)
    held = message if news.count == 1 else pluralize(news.count, options.noun)
    subject, topic = short_name(news.subject, 30), short_name(news.topic, 30)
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


def step(state: State) -> str:
    """Return a few words for the latest change; "" before the first."""
    if state.latest.kind == "many":
        return "many messages"
    return _format_news(state.latest, DEFAULTS)[0] if _is_shown(state, state.latest) else ""


def describe_step(state: State) -> tuple[str, ...]:
    """Return the sentences about the latest change."""
    texts = _format_news(state.latest, DEFAULTS)[1:] if _is_shown(state, state.latest) else ()
    return tuple(filter(None, texts))


def _is_shown(state: State, news: News) -> bool:
    """Return whether there is a text for the news, and the view's filters include it."""
    if news.kind not in _TEXTS or news.t < state.since:
        return False
    return (
        not state.of
        or news.client in state.of
        or any(c.name == news.subject for c in select_channels(state).values())
    )


def describe(state: State, options: Options = DEFAULTS) -> tuple[str, str]:
    """Return the headline and the note: an outage, else a recent notable event, else who sends to whom."""
    state = select_present(state) if options.is_live_system else state
    headline, note = (
        f"Y{text[1:]}" if text.startswith("you ") else text for text in _choose_text(state, options)
    )
    return shorten(headline, 852, "t16"), note


def _choose_text(state: State, options: Options) -> tuple[str, str]:
    if state.is_attached:
        return "The flow view is available only in a lab.", "To see this system: %natslab view overview"
    if outage := describe_outage(state):
        return outage, ""
    channels = list(select_channels(state).values())
    for channel in channels:
        group = find_group(state, channel.name) if channel.kind == "stream" else None
        if group and group.term and commit_blocker(state.raft, group):
            return _describe_blocked(state, options, group)
        if group and (stranded := _describe_stranded(state, channel, group)):
            return stranded, "A client stays with its server for as long as that connection works."
    if notice := _find_failed_command(state, options) or _find_notice(state, options):
        _, headline, note = _format_news(notice, options)
        return headline, _describe_stalled(state) or note
    headline, note = _describe_traffic(state, options, channels)
    if faults := list_faults(state):
        note = f"Meanwhile, {join_names(faults)}."
    return _describe_stalled(state) or headline, note


def find_featured(state: State) -> list[Channel]:
    """Return the channels of the headline, if the latest change, which a replay describes, is among them."""
    channels = list(select_channels(state).values())
    if notice := _find_notice(state, DEFAULTS):
        if notice.kind in FAILURES:
            return []  # the arrows count the messages that have succeeded too
        channels = [channel for channel in channels if channel.name == notice.subject]
    featured = choose_exchange(channels)
    return featured if any(channel.name == state.latest.subject for channel in featured) else []


def _find_failed_command(state: State, options: Options) -> News | None:
    """Return a typed command's recent failure, which outranks the notices of a running system."""
    news = state.failed_command
    if news is None or not options.has_steady_traffic:
        return None
    return news if state.latest.t - news.t < READING_TIME and _is_shown(state, news) else None


def _find_notice(state: State, options: Options) -> News | None:
    """Return the notable news for the headline; None if there is none that is recent and still true."""
    notice: News | None = state.notice
    if state.notice.kind in ("piling", "uneven"):
        notice = _find_longest_queue(state, state.notice, 2)
    elif state.notice.kind == "outsider" and options.is_live_system:
        # It is part of such a system's design, and would be the headline for as long as messages flow.
        notice = _find_longest_queue(state, state.notice, PILE)
    elif state.notice.is_failed_command and options.has_steady_traffic:
        return None  # the user may have typed another command since
    return notice if notice and _is_current(state, notice) and _is_shown(state, notice) else None


def _find_longest_queue(state: State, notice: News, minimum: int) -> News | None:
    """Return a notice about the connected client with the most buffered messages, if it has `minimum`."""
    clients = (c for c in state.clients.values() if not c.status and len(c.buffer) >= minimum)
    client = max(clients, key=lambda c: (len(c.buffer), c.name == notice.client), default=None)
    if client is None:
        return None
    if client.name == notice.client and notice.kind != "outsider":
        return notice
    other = find_idle_member(state, client)
    return replace(notice, kind="uneven" if other else "piling", client=client.name, other=other)


def _is_current(state: State, notice: News) -> bool:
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


def _describe_stranded(state: State, channel: Channel, group: raft.Group) -> str:
    """Return a sentence about a client of a stream whose server is cut off from the leader, or ""."""
    for name in (*channel.senders, *channel.receivers):
        client = state.clients.get(name)
        wire = (
            raft.find_wire(state.raft, client.server, group.leader) if client and not client.status else None
        )
        if client and wire and wire.state in ("cut", "held") and not _has_detour(state, client.server, group):
            place = f"{client.server}, which cannot reach the leader {group.leader}"
            return f"{short_name(name)} {'are' if name == 'you' else 'is'} connected to {place}."
    return ""


def _has_detour(state: State, server: str, group: raft.Group) -> bool:
    """Return whether a server outside a group may reach its leader through another, as gateways can."""
    return server not in group.peers and any(
        all(
            (wire := raft.find_wire(state.raft, via, end)) and wire.state not in ("cut", "held")
            for end in (server, group.leader)
        )
        for via in state.servers
    )


def _describe_stalled(state: State) -> str:
    """Return a sentence about a replicated consumer that has lost its leader, or ""."""
    for consumer in state.ledger.consumers.values():
        group = find_group(state, consumer.key)
        if group and group.term and commit_blocker(state.raft, group):
            return f"Deliveries wait: the consumer “{short_name(consumer.name)}” needs a new leader."
    return ""


def _describe_blocked(state: State, options: Options, group: raft.Group) -> tuple[str, str]:
    """Return why a replicated stream stores nothing, and what will end that."""
    name, needed = (
        short_name(group.stream),
        f"{spell_number(group.quorum)} of its {spell_number(len(group.peers))}",
    )
    if not any(side.has_quorum for side in find_partitions(state.raft, group)):
        return (
            f"{name} has no majority, so it can store no {options.noun}.",
            f"It needs {needed} servers to reach each other.",
        )
    cause = f"{name} has no leader."
    if group.leader and not raft.is_up(state.raft, group.leader):
        cause = f"The leader {group.leader} is {state.servers[group.leader]}."
    elif group.leader and len(raft.reachable_peers(state.raft, group, group.leader)) < group.quorum:
        cause = f"The leader {group.leader} is cut off."
    note = "The servers usually elect a new leader in 3 to 11 s."  # as `%natslab kill` prints it
    if election := raft.open_election(group):
        note = f"{election.candidate} has asked for votes. {name} needs {needed} servers to agree."
    return f"{cause} No {options.noun} is stored until there is a new leader.", note


def _name_all(clients: list[Client]) -> str:
    """Return the clients' names or, if that is too long, their number."""
    names = [client.name for client in clients]
    text = join_names(map(short_name, names[:9]))
    numbered = [name for name in names if name[-1:].isdigit()]
    if len(text) > 26 and 1 < len(numbered) == len(names) - 1:  # such as 4 packers and billing
        return join_names([name_clients(numbered), *(short_name(n) for n in names if n not in numbered)])
    return text if len(text) <= 26 else name_clients(names)


def _is_reading(state: State, client: Client, channel: Channel) -> bool:
    """Return whether a client is connected, and its subscription or consumer still exists."""
    if client.status:
        return False
    if channel.kind == "stream":
        return any(client.name in consumer.clients for consumer in list_consumers(state, channel.name))
    return any(each.is_open and overlaps(each.text, channel.name) for each in client.interests.values())


def _describe_traffic(state: State, options: Options, channels: list[Channel]) -> tuple[str, str]:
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
    if options.has_steady_traffic:
        if away := _name_all([c for c in state.clients.values() if c.status and c.missed and c.patterns]):
            note = f"Core NATS keeps no {plural} for a subscriber that is away, like {away}."
        return _describe_wiring(state, options, channels) or headline, note
    details = details or _describe_rest(options, channels, exchange)
    consumers = (each for c in exchange if c.kind == "stream" for each in list_consumers(state, c.name))
    is_over = all(state.clients[name].status for name in exchange[0].receivers if name in state.clients)
    if is_over and (unacked := sum(map(state.ledger.count_unacked, consumers))):
        details = f"{pluralize(unacked, 'delivery has', 'deliveries have')} not been acked."
    return headline, note or (_PARTIAL if state.is_partial else details)


def _describe_rest(options: Options, channels: list[Channel], exchange: list[Channel]) -> str:
    """Return a sentence about the exchange's dropped messages, or else about another exchange, or ""."""
    if lossy := next((channel.last_dropped for channel in exchange if channel.last_dropped), None):
        return f"At least one {options.noun} on {short_name(lossy.subject, 30)} reached nobody."
    if both := next((channel for channel in exchange if channel.shared), None):
        total = sum(channel.sent for channel in exchange)
        which = "Some of them" if both.shared < total else f"The same {options.noun}{'s' * (total > 1)}"
        return f"{which} also went to the stream {short_name(both.stream, 30)}."
    rest = [c for c in channels if not any(c is each or c.stream == each.name for each in exchange)]
    other = choose_exchange(rest)
    return f"Also, {describe_exchange(options, other)[0]}" if other else ""


def _has_share(client: Client, channel: Channel, options: Options) -> bool:
    """Return whether a channel has delivered to a client or, in a running system, will in its turn."""
    is_member = options.is_live_system and channel.kind != "stream" and bool(channel.receivers)
    return is_member or bool(count_messages([client], [channel], False))


def _describe_wiring(state: State, options: Options, channels: list[Channel]) -> str:
    """Return where the messages of a system's only sender are going at present; "" if nowhere."""
    latest = {n: max(c.senders[n].t for c in channels if n in c.senders) for c in channels for n in c.senders}
    # A command's message has the headline for a moment, but it is not part of the wiring.
    past = {name for name, t in latest.items() if is_user(name) and t < max(latest.values()) - READING_TIME}
    channels = [c for c in channels if not c.senders or c.senders.keys() - past]
    present = [c for c in state.clients.values() if not c.status and c.name not in past]
    senders = [client for client in present if count_messages([client], channels, True)]
    receivers = [
        client
        for client in state.clients.values()
        if any(_is_reading(state, client, c) and _has_share(client, c, options) for c in channels)
    ]
    if len(senders) != 1 or is_user(senders[0].name) or not receivers:
        return ""
    through = f" through {short_name(channels[0].label)}" * ([c.kind for c in channels] == ["stream"])
    return f"{options.noun.capitalize()}s flow from {_name_all(senders)}{through} to {_name_all(receivers)}."


def table(state: State) -> Table:
    """Return a row for each channel, between the rows of its senders and its receivers."""
    result = Table(["part", "kind", "sent", "received", "dropped", "state"], [], [])
    if state.is_attached:
        return result

    def add(
        key: str,
        name: str,
        kind: str,
        counts: tuple[int, int, int],
        status: str = "",
        is_partial: bool = False,
    ) -> None:
        result.keys.append(key)
        texts = (format_total(state, n, is_partial) if n else "" for n in counts)
        result.rows.append([short_name(name, 80), kind, *texts, status])

    plan = make_plan(state, DEFAULTS)

    def add_clients(parts: list[Part], row: Row | None, key: str, is_sender: bool) -> None:
        for part in parts:
            if plan.has_lanes and key not in (part.ports or ["servers"]):
                continue
            count = sum(row.count_by_end(c.name, is_sender).get(key, 0) for c in part.clients) if row else 0
            if plan.replicas and row:
                count = count_messages(part.clients, [row.channel], is_sender)
            is_first = next(iter(part.ports), key) == key
            dropped = sum(c.discarded for c in part.clients if is_first and part.key == f"client/{c.name}")
            add(
                part.key if is_first else f"line/{part.key}/{key}",
                part.name,
                "sender" if is_sender else "receiver",
                (count, 0, 0) if is_sender else (0, count, dropped),
                part.status,
                is_undercounted(part.clients, [row.channel] if row else [], is_sender),
            )

    for row in plan.rows:
        channel = row.channel
        add_clients(plan.senders, row, row.key, True)
        sent, received = (
            sum(e.count for e in edges.values()) for edges in (channel.senders, channel.receivers)
        )
        add(
            f"srv/{next(iter(plan.replicas))}" if plan.replicas else row.key,
            channel.label,
            "bucket" if channel.is_bucket else channel.kind,
            (sent, received, channel.dropped),
            is_partial=channel.is_partial or any(edge.is_partial for edge in channel.receivers.values()),
        )
        for entry in (plan.card.consumers if plan.card else []) if plan.replicas else row.consumers:
            live = [each for name in entry.names if (each := state.ledger.find(channel.name, name))]
            progress = ", ".join(f"{n} {words}" for words, n in count_progress(state, live).items())
            name = f"{len(entry.names)} more" if entry.names[1:] else entry.names[0]
            add(entry.key, name, "consumer", (0, 0, 0), progress if live else "deleted")
            add_clients(plan.receivers * plan.has_lanes, row, entry.key, False)
        add_clients(plan.receivers, row, row.key, False)
    if plan.has_lanes:
        add_clients(plan.receivers, None, "servers", False)
    if result.rows:
        add("servers", state.lab, "lab", (0, 0, 0), " ".join(describe(state)).strip())
    return result
