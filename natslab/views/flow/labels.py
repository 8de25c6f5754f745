"""The counts and lines of text in a client's card, which cover only the traffic of the given channels."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping
from itertools import chain, islice

import msgspec

from natslab._util.subjects import overlaps
from natslab._util.text import format_int, pluralize
from natslab.views.flow.channels import has_wildcard
from natslab.views.flow.state import Channel, Client, Edge, State

_MAX_COUNTED = 1_000  # subjects of one pattern


class TextLine(msgspec.Struct, frozen=True):
    """A line in a card: a subject or a few words, and a number of messages."""

    text: str
    font: str = ""
    count: str = ""
    subjects: str = ""  # for how many the text stands, if it is a pattern that natslab has made


def count_subjects(state: State, pattern: str, edges: list[Edge]) -> str:
    """Return for how many of the edges' subjects a pattern stands, as in "40 subjects"; "" if it is none."""
    if not has_wildcard(pattern):
        return ""
    seen = dict.fromkeys(chain.from_iterable(edge.distinct for edge in edges))
    matching = [each for each in islice(seen, _MAX_COUNTED) if overlaps(pattern, each)]
    count = sum(not has_wildcard(each) for each in matching)
    noun = "key" if pattern.startswith("key ") else "subject"
    if (
        count < len(matching)
        or len(seen) > _MAX_COUNTED
        or state.is_partial
        or any(e.is_partial for e in edges)
    ):
        return f"{format_int(count)}+ {noun}s" if count > 1 else f"matching {noun}s"
    return pluralize(count, noun) if count else f"matching {noun}s"


def list_shares(
    state: State, counts: Mapping[str, int], total: int, edge: Edge, limit: int
) -> list[TextLine]:
    """Return between one and `limit` lines that divide `total` among subjects, or subscriptions' labels."""
    shares: Counter[str] = Counter()
    for text, count in counts.items():
        # Only a traced message is known to have been renamed.
        label = text.removeprefix("as ") if text.removeprefix("as ") in counts else text
        shares[label] += count
    shares, plus = +shares, "+" * (edge.is_partial or state.is_partial)
    if len(shares) > limit:
        shares = Counter(dict(list(shares.items())[1 - limit :]))
    if not shares or shares.total() < total:
        shares["all others" if shares else "received"] = total - shares.total()
    return [
        TextLine(
            text,
            "mono" * (" " not in text and text != "received"),
            format_int(n) + plus,
            "" if text in edge.labels else count_subjects(state, text, [edge]),
        )
        for text, n in shares.items()
    ]


def list_counts(counts: dict[str, int]) -> list[TextLine]:
    """Return a bold line for each number of messages, except for 0."""
    return [TextLine(text, "w6", format_int(count)) for text, count in counts.items() if count]


def list_notes(edges: list[Edge]) -> list[TextLine]:
    """Return the lines about the edges' accounts, replies, repeated subscriptions and problems."""
    lines = [f"in {name}" for name in dict.fromkeys(edge.account for edge in edges) if name]
    lines += [f"{edge.subscriptions} subscriptions" for edge in edges if edge.subscriptions > 1]
    lines += [
        f"{'last reply' if max(e.count, e.replies) > 1 else 'replied'} “{e.reply}”" for e in edges if e.reply
    ]
    problems = sum((Counter(edge.problems) for edge in edges), Counter[str]())
    return [TextLine(text) for text in lines] + list_counts(problems)


def list_only_subject(client: Client, channels: list[Channel]) -> list[TextLine]:
    """Return a line with a sender's subject, unless it has several."""
    subjects = {
        s for c in channels if client.name in c.senders for s in c.senders[client.name].subjects or [c.name]
    }
    return [TextLine(subject, "mono") for subject in subjects if len(subjects) == 1]


def list_subscriptions(client: Client, channels: list[Channel], limit: int) -> list[TextLine]:
    """Return at most `limit` lines for the subscriptions of a client that got nothing from these channels."""
    interests = client.list_unused() or [each for each in client.interests.values() if each.is_open]
    patterns = list(dict.fromkeys(each.text for each in interests))
    if len(interests) == 1 and interests[0].queue:
        patterns = [text for text in patterns if [text] != [c.name for c in channels]]
        patterns.append(f"queue {interests[0].queue}")
    if len(patterns) > limit:
        patterns[limit - 1 :] = [f"and {len(patterns) - limit + 1} more"]
    return [TextLine(pattern, "mono" * (" " not in pattern)) for pattern in patterns]


def list_backlog(client: Client, channels: list[Channel]) -> list[TextLine]:
    """Return a line for each of a client's subscriptions to these channels in which messages wait."""
    subjects = [c.name for c in channels if c.kind == "subject" and not client.reports_work]
    return [
        TextLine(
            "waiting" if [each.text] == subjects else f"wait in {each.text}", "", format_int(each.backlog)
        )
        for each in client.interests.values()
        if each.backlog and any(overlaps(each.text, subject) for subject in subjects)
    ]


def list_discarded(clients: list[Client], count: int) -> list[TextLine]:
    """Return a line for the messages that these clients' libraries have discarded, in any subscription."""
    return list_counts({"dropped" if all(len(c.interests) == 1 for c in clients) else "all drops": count})


def name_clients(names: list[str]) -> str:
    """Return "3 packers" for names like packer-1, or else "3 clients"."""
    stems = {re.sub(r"[-_]?\d+$", "", name) for name in names}
    stem = stems.pop() if len(stems) == 1 else ""
    return pluralize(len(names), stem if re.fullmatch(r"[a-z]{2,12}[eo]r", stem) else "client")


def count_messages(clients: list[Client], channels: list[Channel], is_sender: bool) -> int:
    """Return how many messages these clients have sent to these channels, or received from them."""
    sides = (channel.senders if is_sender else channel.receivers for channel in channels)
    return sum(edges[client.name].count for edges in sides for client in clients if client.name in edges)


def is_undercounted(clients: list[Client], channels: list[Channel], is_sender: bool) -> bool:
    """Return whether the result of `count_messages` is a lower bound."""
    sides = (channel.senders if is_sender else channel.receivers for channel in channels)
    return any(edges[client.name].is_partial for edges in sides for client in clients if client.name in edges)


def format_total(state: State, count: int, is_partial: bool = False) -> str:
    """Return a count, with "+" if it is partial or the tape has discarded events that may belong to it."""
    return format_int(count) + "+" * (is_partial or state.is_partial)
