"""Choose the latest exchange of messages, and describe who sent what to whom in it."""

from __future__ import annotations

from collections.abc import Iterable

from natslab._util.text import join_names, pluralize, spell_number
from natslab.drawing.text import short_name
from natslab.tape.observations.observation import is_user
from natslab.views.flow.channels import has_wildcard
from natslab.views.flow.dots import name_message
from natslab.views.flow.model import LONG_NAME
from natslab.views.flow.state import NEW_SCENE, Channel, Edge, Options

_TOGETHER = 2.0  # seconds within which channels are equally recent, so that busy ones do not take turns
_MAX_LIST, _MAX_HEADLINE = 36, 80  # characters


def choose_exchange(channels: list[Channel]) -> list[Channel]:
    """Return the newest of the channels last used and, for a subject, the related ones of its sender."""
    used = [channel for channel in channels if _list_clients([channel.senders, channel.receivers])]
    newest, era = max((c.last_used for c in used), default=0), max((c.era for c in used), default=0)
    recent = [c for c in used if newest - c.last_used < _TOGETHER and era - c.era < 2 * NEW_SCENE]
    begun = max((c.first_era for c in recent if c.senders and not c.is_bucket), default=0)
    recent = [c for c in recent if c.era >= begun]  # a new stream begins another experiment
    if not recent:
        return sorted(used, key=lambda channel: channel.last_used)[-1:]
    chosen = max(
        reversed(recent), key=lambda c: (bool(c.senders and _list_clients([c.receivers])), not c.is_bucket)
    )
    senders = _list_origins(chosen)

    def classify(channel: Channel) -> tuple[str, bool]:
        return channel.name.partition(".")[0], bool(channel.requests)

    if len(senders) != 1:
        return [chosen]
    return [c for c in recent if classify(c) == classify(chosen) and senders[0] in _list_origins(c)]


def _list_origins(channel: Channel) -> list[str]:
    """Return the senders whose core messages are known to have reached a receiver."""
    return [name for name, edge in channel.senders.items() if edge.is_received]


def _list_clients(sides: Iterable[dict[str, Edge]]) -> list[str]:
    """Return the names of the clients that have had messages; all of the user's connections are "you".

    The last is "" if some clients have been forgotten.
    """
    names = sorted((name for edges in sides for name, edge in edges.items() if edge.count), key="".__eq__)
    return list(dict.fromkeys("you" if is_user(name) else name for name in names))


def _join(names: list[str], room: int = _MAX_LIST, rest: str = "") -> str:
    """Return a list of names or, if that is long, the first and `rest`, by default the others' number."""
    if "" in names:
        return f"{short_name(names[0]) or 'some clients'} and others"
    text = join_names(map(short_name, names[:9]))
    if len(names) < 3 or (len(text) <= room and len(names) <= 9):
        return text
    return f"{short_name(names[0])} and {rest or pluralize(len(names) - 1, 'other')}"


def _find_sides(channels: list[Channel]) -> tuple[list[dict[str, Edge]], list[dict[str, Edge]]]:
    """Return the edges of the senders and of the receivers that have taken part in an exchange."""
    if channels[0].kind == "stream":
        return [channels[0].senders], [channels[0].receivers]
    origins = set(_list_origins(channels[0])).intersection(*map(_list_origins, channels))
    return (
        [{n: e for n, e in c.senders.items() if n in origins or not origins} for c in channels],
        [{n: e for n, e in c.receivers.items() if origins & e.origins.keys()} for c in channels],
    )


def summarize_exchange(options: Options, channels: list[Channel]) -> str:
    """Return a headline for a picture of the exchange, which counts its clients; "" if it cannot."""
    first, (senders, receivers) = channels[0], map(_list_clients, _find_sides(channels))
    is_countable = senders and "" not in (*senders, *receivers) and (receivers or first.kind == "stream")
    if first.is_bucket or not is_countable:
        return ""
    start = "One client" if len(senders) == 1 else pluralize(len(senders), "client")
    if first.kind == "stream":
        place = short_name(first.label) if len(first.label) <= LONG_NAME else "a stream"
        reading = f", and {spell_number(len(receivers))} read from it" * bool(receivers)
        return f"{start} published to {place}{reading}."
    noun = "request" if all(c.requests == c.sent for c in channels) else options.noun
    what = f"{noun}s" if sum(c.sent for c in channels) > 1 else name_message(Options(noun), 0)
    return f"{start} sent {what} to {pluralize(len(receivers), 'receiver')}."


def describe_exchange(options: Options, channels: list[Channel]) -> tuple[str, str]:
    """Return a headline and a note for the result of `choose_exchange`, which must not be empty."""
    first = channels[0]
    if first.kind == "stream":
        return _describe_storage(first)
    sent, received = _find_sides(channels)
    senders, total = _list_clients(sent), sum(edge.count for edges in sent for edge in edges.values())
    if all(c.requests == c.sent > 0 for c in channels):
        options = Options("request")
    elif "you" in senders:
        options = Options()  # a typed message is not an order
    subjects = list(dict.fromkeys("other subjects" if c.name == ">" else c.name for c in channels))
    # A merged row's name is a pattern, to which nobody has published.
    matching = "subjects matching " * any(map(has_wildcard, subjects))
    if not senders:
        headline = f"{_join(_list_clients([first.receivers]))} received from {matching}{_join(subjects)}"
        return f"{headline}.", "natslab did not see the sender."
    if receivers := _list_clients(received):
        total = min(total, sum(channel.arrived for channel in channels))
    if len(senders) == 1:
        itself = "yourself" if senders == ["you"] else "itself"
        receivers = [name for name in receivers if name not in senders] + [itself] * (senders[0] in receivers)
    headline = f"{_join(senders)} sent {name_message(options, 0) if total == 1 else f'{options.noun}s'}"
    headline += f" to {_join(receivers)}" * bool(receivers)
    place = _join(subjects, 2 * _MAX_LIST, "others")  # a count would leave out those of a moment earlier
    if len(headline + matching + place) < _MAX_HEADLINE:
        return f"{headline} on {matching}{place}.", ""
    lead = "subjects matched" if matching else "subjects were" if subjects[1:] else "subject was"
    return f"{headline}.", f"The {lead} {place}."


def _describe_storage(channel: Channel) -> tuple[str, str]:
    """Return a headline and a note on who has written to a stream or bucket, and who has read from it."""
    senders, receivers = _list_clients([channel.senders]), _list_clients([channel.receivers])
    place = f"the {'bucket' if channel.is_bucket else 'stream'} {short_name(channel.label)}"
    if not senders:
        return f"{_join(receivers)} read from {place}.", ""
    action = f"{'wrote' if channel.is_bucket else 'published'} to {place}"
    headline = f"{_join(senders, _MAX_HEADLINE - len(action))} {action}"
    if not receivers:
        return f"{headline}.", ""
    reading = " and read" if set(senders) == set(receivers) else f", and {_join(receivers)} read"
    if len(whole := f"{headline}{reading} from it.") <= _MAX_HEADLINE:
        return whole, ""
    return f"{headline}.", f"It was read by {_join(receivers, 2 * _MAX_LIST)}."
