"""The lines of text in a client's box, which count only the traffic of the given channels."""

from __future__ import annotations

from collections import Counter

from natslab._util.subjects import overlaps
from natslab._util.text import format_int
from natslab.views.flow.channels import format_sent
from natslab.views.flow.state import Channel, Client, Edge

TextLine = tuple[str, str, str]  # text, its classes, and a count


def _list_shares(edges: list[Edge], limit: int, *, by_subject: bool) -> list[TextLine]:
    """Return at most `limit` lines for the edges' subjects or labels. One that covers all has no count."""
    counts: Counter[str] = Counter()
    for edge in edges:
        for text, count in (edge.subjects if by_subject else edge.labels).items():
            # Only a traced message is known to have been renamed.
            label = text.removeprefix("as ") if text.removeprefix("as ") in edge.labels else text
            counts[format_sent(text) if by_subject else label] += count
    counts, total = +counts, sum(edge.count for edge in edges)
    plus = "+" * any(edge.is_partial for edge in edges)
    if len(counts) > limit:
        counts = Counter(dict(list(counts.items())[1 - limit :]))
    if counts and (rest := total - counts.total()):
        counts["all others"] = rest
    return [
        (text, "" if " " in text else "mono", (format_int(n) + plus) * (n < total))
        for text, n in counts.items()
    ]


def _list_accounts(edges: list[Edge]) -> list[TextLine]:
    return [(f"in {name}", "", "") for name in dict.fromkeys(edge.account for edge in edges) if name]


def _list_counts(counts: dict[str, int]) -> list[TextLine]:
    return [(text, "w6", format_int(count)) for text, count in counts.items() if count]


def _list_problems(edges: list[Edge]) -> list[TextLine]:
    return _list_counts(sum((Counter(edge.problems) for edge in edges), Counter[str]()))


def list_sent(client: Client, channels: list[Channel], limit: int) -> list[TextLine]:
    """Return the lines below a sender's name, with at most `limit` for its subjects."""
    edges = [channel.senders[client.name] for channel in channels if client.name in channel.senders]
    subjects = _list_shares(edges, limit, by_subject=True)
    return _list_accounts(edges) + subjects + _list_problems(edges)


def list_only_subject(client: Client, channels: list[Channel]) -> list[TextLine]:
    """Return a line with a sender's subject, unless it has several."""
    subjects = {
        s for c in channels if client.name in c.senders for s in c.senders[client.name].subjects or [c.name]
    }
    return [(format_sent(subject), "mono", "") for subject in subjects if len(subjects) == 1]


def list_retries(client: Client) -> list[TextLine]:
    """Return a line that counts the messages that a sender is retrying, if there are any."""
    return [("retrying", "w6", format_int(len(client.retrying)))] * bool(client.retrying)


def list_received(client: Client, channels: list[Channel], limit: int) -> list[TextLine]:
    """Return the lines below a receiver's name, with at most `limit` for its subscriptions and consumers."""
    edges = [channel.receivers[client.name] for channel in channels if client.name in channel.receivers]
    if not edges:
        interests = client.list_unused() or [each for each in client.interests.values() if each.is_open]
        patterns = list(dict.fromkeys(each.text for each in interests))
        if len(interests) == 1 and interests[0].queue:
            patterns = [text for text in patterns if [text] != [c.name for c in channels]]
            patterns.append(f"queue {interests[0].queue}")
        if len(patterns) > limit:
            patterns[limit - 1 :] = [f"and {len(patterns) - limit + 1} more"]
        return [(pattern, "" if " " in pattern else "mono", "") for pattern in patterns]
    lines = _list_shares(edges, limit, by_subject=all(e.subjects and len(e.labels) == 1 for e in edges))
    replies = [
        (f"{'last:' if max(e.count, e.replies) > 1 else 'replied'} “{e.reply}”", "", "")
        for e in edges
        if e.reply
    ]
    is_only_responder = replies and len(channels[0].receivers) == 1 and not edges[0].account
    if len(lines) == 1 and (lines[0][0] == channels[0].name or is_only_responder):
        lines = []
    lines += [(f"{edge.subscriptions} subscriptions", "", "") for edge in edges if edge.subscriptions > 1]
    return _list_accounts(edges) + lines + replies + _list_problems(edges)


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
