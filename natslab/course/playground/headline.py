"""The headline above a running shop. Orders never stop, so it is about the wiring, or about an exception."""

from __future__ import annotations

from msgspec.structs import replace

from natslab._util.subjects import overlaps
from natslab._util.text import join_names
from natslab.drawing.text import short_name
from natslab.tape.event import Event, Many, Pub
from natslab.tape.observations.observation import is_user
from natslab.views import flow
from natslab.views._consumer_rows import list_consumers
from natslab.views.flow.channels import is_plumbing
from natslab.views.flow.clients import PILE
from natslab.views.flow.dots import name_message
from natslab.views.flow.exchanges import choose_exchange, describe_exchange
from natslab.views.flow.labels import count_messages, name_clients
from natslab.views.flow.news import find_longest_queue, find_notice, format_news, is_current, is_shown
from natslab.views.flow.present import select_present
from natslab.views.flow.state import DEAD, DEFAULTS, FAILURES, READING_TIME, Channel, Client, News, Options
from natslab.views.flow.summary import compose_text, describe_traffic


class ShopState(flow.State, kw_only=True):
    """The flow view's state, and the failure of the user's latest message, which orders must not hide."""

    failed_command: News | None = None  # until the user's next message, a client's death or a server's change


def fold(state: ShopState, event: Event) -> None:
    """Update `state` in place with one event."""
    previous = state.latest
    flow.fold(state, event)
    if type(event) is Pub or (type(event) is Many and event.way == "pub"):
        if is_user(event.client) and not (is_plumbing(state, event.subject) or getattr(event, "dry", False)):
            state.failed_command = None
    elif state.latest is not previous:
        if _is_failed_command(state.latest):
            state.failed_command = state.latest
        elif state.latest.kind in (*DEAD, "server"):
            state.failed_command = None


def _is_failed_command(news: News) -> bool:
    return news.kind in FAILURES and is_user(news.client)


def describe(state: ShopState, options: Options) -> tuple[str, str]:
    """Return the headline and the note: a fault, a failed command, a notable event, or else the wiring."""
    failure = state.failed_command
    present = select_present(state) if options.is_live_system else state
    if failure and state.latest.t - failure.t < READING_TIME and is_shown(present, failure):
        notice = _describe_failure(failure)
    else:
        notice = _describe_notice(present, options)
    return compose_text(present, options, notice, _describe_usual)


def _describe_failure(news: News) -> list[str]:
    """Return the headline and the note about a message that the user has typed, and that has failed."""
    _, headline, note = format_news(replace(news, number=0), DEFAULTS)
    if news.kind == "dropped":
        headline = f"Your last message on {short_name(news.subject)} reached nobody."
    return [headline, note]


def _describe_notice(state: flow.State, options: Options) -> list[str]:
    """Return the headline and the note about a recent notable event of the shop; [] if there is none."""
    notice = find_notice(state)
    if notice and notice.kind == "outsider" and options.is_live_system:
        # It is part of such a system's design, and would be the headline for as long as orders flow.
        notice = find_longest_queue(state, notice, PILE)
    if notice is None or _is_failed_command(notice) or not is_current(state, notice):
        return []  # the user may have typed another command since
    if notice.kind == "dropped" and not options.is_live_system:  # a level has only one sender and one subject
        what = (
            f"Several {options.noun}s" if notice.count else name_message(options, notice.number).capitalize()
        )
        cause = "The subject was" if notice.detail else "No subscription matched"
        return [f"{what} reached nobody.", f"{cause} {short_name(notice.subject)}."]
    return format_news(notice, options)[1:]


def _describe_usual(state: flow.State, options: Options, channels: list[Channel]) -> tuple[str, str]:
    """Return where the orders are going, or else who has sent what, and a note on absent subscribers."""
    if not (exchange := choose_exchange(channels)):
        return describe_traffic(state, options, channels)
    note = state.unobserved.describe()
    if away := _name_all([c for c in state.clients.values() if c.status and c.missed and c.patterns]):
        note = f"Core NATS keeps no {options.noun}s for a subscriber that is away, like {away}."
    return _describe_wiring(state, options, channels) or describe_exchange(options, exchange)[0], note


def _name_all(clients: list[Client]) -> str:
    """Return the clients' names or, if that is too long, their number."""
    names = [client.name for client in clients]
    text = join_names(map(short_name, names[:9]))
    numbered = [name for name in names if name[-1:].isdigit()]
    if len(text) > 26 and 1 < len(numbered) == len(names) - 1:  # such as 4 packers and billing
        return join_names([name_clients(numbered), *(short_name(n) for n in names if n not in numbered)])
    return text if len(text) <= 26 else name_clients(names)


def _is_reading(state: flow.State, client: Client, channel: Channel) -> bool:
    """Return whether a client is connected, and its subscription or consumer still exists."""
    if client.status:
        return False
    if channel.kind == "stream":
        return any(client.name in consumer.clients for consumer in list_consumers(state, channel.name))
    return any(each.is_open and overlaps(each.text, channel.name) for each in client.interests.values())


def _has_share(client: Client, channel: Channel, options: Options) -> bool:
    """Return whether a channel has delivered to a client or, in a running system, will in its turn."""
    is_member = options.is_live_system and channel.kind != "stream" and bool(channel.receivers)
    return is_member or bool(count_messages([client], [channel], False))


def _describe_wiring(state: flow.State, options: Options, channels: list[Channel]) -> str:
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
