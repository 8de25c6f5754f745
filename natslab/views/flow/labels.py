"""The lines of text in a client's box, which count only the traffic of the given channels."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from natslab._util.subjects import overlaps
from natslab._util.text import format_int
from natslab.views.flow.channels import format_sent
from natslab.views.flow.state import Channel, Client, Edge, State

TextLine = tuple[str, str, str]  # text, its classes, and a count


def list_shares(
    state: State, counts: Mapping[str, int], total: int, edge: Edge, limit: int, *, are_subjects: bool = True
) -> list[TextLine]:
    """Return between one and `limit` lines that divide `total` among subjects, or subscriptions' labels."""
    shares: Counter[str] = Counter()
    for text, count in counts.items():
        # Only a traced message is known to have been renamed.
        label = text.removeprefix("as ") if text.removeprefix("as ") in counts else text
        shares[format_sent(text) if are_subjects else label] += count
    shares, plus = +shares, "+" * (edge.is_partial or state.is_partial)
    if len(shares) > limit:
        shares = Counter(dict(list(shares.items())[1 - limit :]))
    if not shares or shares.total() < total:
        shares["all others" if shares else "received"] = total - shares.total()
    return [
        (text, "mono" * (" " not in text and text != "received"), format_int(n) + plus)
        for text, n in shares.items()
    ]


def _sum_shares(state: State, edges: list[Edge], limit: int, *, by_subject: bool) -> list[TextLine]:
    """Return at most `limit` lines for the edges' subjects or labels. One that covers all has no count."""
    counts = sum((Counter(edge.subjects if by_subject else edge.labels) for edge in edges), Counter[str]())
    if not counts:
        return []
    partial = max(edges, key=lambda edge: edge.is_partial)
    lines = list_shares(state, counts, sum(e.count for e in edges), partial, limit, are_subjects=by_subject)
    return lines if lines[1:] else [(*lines[0][:2], "")]


def _list_counts(counts: dict[str, int]) -> list[TextLine]:
    return [(text, "w6", format_int(count)) for text, count in counts.items() if count]


def list_notes(edges: list[Edge]) -> list[TextLine]:
    """Return the lines about the edges' accounts, replies, repeated subscriptions and problems."""
    lines = [f"in {name}" for name in dict.fromkeys(edge.account for edge in edges) if name]
    lines += [f"{edge.subscriptions} subscriptions" for edge in edges if edge.subscriptions > 1]
    lines += [
        f"{'last reply' if max(e.count, e.replies) > 1 else 'replied'} “{e.reply}”" for e in edges if e.reply
    ]
    problems = sum((Counter(edge.problems) for edge in edges), Counter[str]())
    return [(text, "", "") for text in lines] + _list_counts(problems)


def list_sent(state: State, client: Client, channels: list[Channel], limit: int) -> list[TextLine]:
    """Return the lines below a sender's name, with at most `limit` for its subjects."""
    edges = [channel.senders[client.name] for channel in channels if client.name in channel.senders]
    return _sum_shares(state, edges, limit, by_subject=True) + list_notes(edges)


def list_only_subject(client: Client, channels: list[Channel]) -> list[TextLine]:
    """Return a line with a sender's subject, unless it has several."""
    subjects = {
        s for c in channels if client.name in c.senders for s in c.senders[client.name].subjects or [c.name]
    }
    return [(format_sent(subject), "mono", "") for subject in subjects if len(subjects) == 1]


def list_retries(client: Client) -> list[TextLine]:
    """Return a line that counts the messages that a sender is retrying, if there are any."""
    return [("retrying", "w6", format_int(len(client.retrying)))] * bool(client.retrying)


def list_subscriptions(client: Client, channels: list[Channel], limit: int) -> list[TextLine]:
    """Return at most `limit` lines for the subscriptions of a client that got nothing from these channels."""
    interests = client.list_unused() or [each for each in client.interests.values() if each.is_open]
    patterns = list(dict.fromkeys(each.text for each in interests))
    if len(interests) == 1 and interests[0].queue:
        patterns = [text for text in patterns if [text] != [c.name for c in channels]]
        patterns.append(f"queue {interests[0].queue}")
    if len(patterns) > limit:
        patterns[limit - 1 :] = [f"and {len(patterns) - limit + 1} more"]
    return [(pattern, "" if " " in pattern else "mono", "") for pattern in patterns]


def list_received(state: State, client: Client, channels: list[Channel], limit: int) -> list[TextLine]:
    """Return the lines below a receiver's name, with at most `limit` for its subscriptions and consumers."""
    edges = [channel.receivers[client.name] for channel in channels if client.name in channel.receivers]
    if not edges:
        return list_subscriptions(client, channels, limit)
    lines = _sum_shares(state, edges, limit, by_subject=all(e.subjects and len(e.labels) == 1 for e in edges))
    return ([] if [line[0] for line in lines] == [channels[0].name] else lines) + list_notes(edges)


def list_backlog(client: Client, channels: list[Channel]) -> list[TextLine]:
    """Return a line for each of a client's subscriptions to these channels in which messages wait."""
    subjects = [c.name for c in channels if c.kind == "subject" and not client.reports_work]
    return [
        ("waiting" if [each.text] == subjects else f"wait in {each.text}", "", format_int(each.backlog))
        for each in client.interests.values()
        if each.backlog and any(overlaps(each.text, subject) for subject in subjects)
    ]


def list_discarded(client: Client) -> list[TextLine]:
    """Return a line that counts what a client's library has discarded, in any subscription."""
    return _list_counts({"dropped" if len(client.interests) == 1 else "all drops": client.discarded})
