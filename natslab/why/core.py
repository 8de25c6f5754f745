"""Explain core NATS messages that were copied, shared or passed by."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from natslab._util.subjects import matches, tokens
from natslab._util.text import join_names, pluralize
from natslab.tape.event import End, Many, Pub, Recv
from natslab.tape.observations.observation import clip
from natslab.tape.observations.texts.kinds import NOTABLE, ROUTINE, SURPRISE
from natslab.why.history import INBOXES, INTERNAL, Finding, History

MAX_MEMBERS = 8  # of a queue group, whose shares are listed

_RANDOM = (
    "The server sends each message to one member, chosen at random, even if that one is busy or has stopped "
    "reading. If it fails, core NATS does not send the message to another."
)


def find_copies(history: History) -> Iterator[Finding]:
    """Yield the messages that several queue groups or overlapping subscriptions have received."""
    receipts: dict[str, list[Recv]] = {}
    for event in history.list_new(Recv):
        if event.id and not event.subject.startswith(INTERNAL):
            receipts.setdefault(event.id, []).append(event)
    copies: dict[tuple[str, str], list[list[Recv]]] = {}
    for receivers in receipts.values():
        if cause := _explain_copies(receivers):
            copies.setdefault(cause, []).append(receivers)
    for (topic, text), messages in copies.items():
        everyone = [receipt for receivers in messages for receipt in receivers]
        amount = pluralize(len(messages), "message")
        if any(total.way == "recv" for total in history.list_new(Many)):  # these have no ids
            amount = f"At least {amount}"
        sentence = f"{amount} on {_list_subjects(everyone)} reached several subscriptions."
        rank = NOTABLE if topic == "groups" else ROUTINE
        if all(r.id in history.published and history.published[r.id].timeout for r in everyone):
            topic, rank = "several responders", ROUTINE
            if _has_discarded_replies(history, {receipt.id for receipt in everyone}):
                text, rank = (
                    f"{text} Several replied, but a plain request returns only the first reply.",
                    SURPRISE,
                )
        yield _describe(topic, sentence, text, rank, everyone)


def _has_discarded_replies(history: History, ids: set[str]) -> bool:
    """Return whether one of these requests had several replies, and its client took only one."""
    replies = Counter(event.subject for event in history.list_new(Pub))
    taken = {event.id: event.count for event in history.list_new(End) if event.of == "request"}
    inboxes = {each: history.published[each].reply for each in ids}
    return any(taken.get(id) == 1 < replies[to] and to.startswith(INBOXES) for id, to in inboxes.items())


def find_shares(history: History) -> Iterator[Finding]:
    """Yield how each queue group has divided its core messages, unless some were only counted."""
    groups: dict[tuple[str, str], list[Recv]] = {}
    for event in history.list_new(Recv):
        if event.queue and not (event.status or event.reply.startswith("$JS.ACK.")):
            groups.setdefault((history.account(event.client), event.queue), []).append(event)
    for total in history.list_new(Many):
        groups.pop((history.account(total.client), total.queue), None)
    for (account, queue), received in groups.items():
        group = [s for s in history.subscriptions if (s.account, s.opened.queue) == (account, queue)]
        subjects = {receipt.subject for receipt in received}
        matching = {subject: [s for s in group if matches(s.opened.subject, subject)] for subject in subjects}
        shared: set[str] = set()  # the subjects of messages for which the server had a choice
        rivals: set[tuple[str, int]] = set()
        for receipt in received:
            n = history.published[receipt.id].n if receipt.id in history.published else receipt.n
            members = {
                (s.opened.client, s.opened.sid)
                for s in matching[receipt.subject]
                if s.opened.n < n < s.closed
            }
            if members - {(receipt.client, receipt.sid)}:
                shared.add(receipt.subject)
                rivals |= members
        if receipts := [receipt for receipt in received if receipt.subject in shared]:
            counts = Counter(dict.fromkeys(rivals, 0))
            counts.update((receipt.client, receipt.sid) for receipt in receipts)
            sentence = (
                f"The {len(counts)} members of queue group {clip(queue)} got {format_shares(counts)} "
                f"messages on {_list_subjects(receipts)}."
            )
            yield _describe("queue", sentence, _RANDOM, ROUTINE, receipts)


def format_shares(counts: Counter[tuple[str, int]]) -> str:
    """Return each receiver's number of messages, or their sum if there are many receivers."""
    shares = [str(counts[member]) for member in sorted(counts)]
    return join_names(shares) if len(shares) <= MAX_MEMBERS else str(counts.total())


def find_near_misses(history: History) -> Iterator[Finding]:
    """Yield the subscriptions whose last wildcard is too narrow for a message that another one got."""
    delivered = {e.subject: e for e in history.list_new(Recv) if e.id and not e.subject.startswith(INTERNAL)}
    narrow = {s.opened.subject: s for s in history.subscriptions if tokens(s.opened.subject)[-1] == "*"}
    for pattern, each in narrow.items():
        for subject, event in delivered.items():
            is_open = each.opened.n < event.n < each.closed and history.account(event.client) == each.account
            if is_open and matches(f"{pattern}.>", subject):
                client = each.opened.client
                sentence = f"The subscription of {clip(client)} to {clip(pattern, 60)} does not match "
                sentence += f"{clip(subject, 60)}."
                cause = f"That subject has {len(tokens(subject))} tokens, and * stands for exactly one."
                yield Finding("mismatch", sentence, cause, event.n, ROUTINE, (subject,), (client,))
                break


def _explain_copies(receivers: list[Recv]) -> tuple[str, str] | None:
    """Return the topic and the cause if a message's receivers may have been meant to get it only once."""
    queues = sorted({receipt.queue for receipt in receivers} - {""})
    plain = [receipt for receipt in receivers if not receipt.queue]
    if len(queues) > 1:
        return "groups", f"Each queue group gets its own copy: {join_names(map(clip, queues[:4]))}."
    if queues and plain:
        who = join_names(dict.fromkeys(clip(receipt.client) for receipt in plain[:3]))
        return "groups", f"Queue group {clip(queues[0])} gets one copy, and {who} subscribed without a group."
    if len(plain) < 2:
        return None
    client, count = Counter(receipt.client for receipt in plain).most_common(1)[0]
    patterns = join_names(sorted({clip(r.pattern, 60) for r in plain if r.client == client or count < 2})[:4])
    who = f"{clip(client)} has {count} matching subscriptions" if count > 1 else "Several clients subscribed"
    return "copies", f"{who} ({patterns}), and without a queue group each subscription gets a copy."


def _list_subjects(receipts: list[Recv]) -> str:
    subjects = list(dict.fromkeys(clip(receipt.subject, 60) for receipt in receipts))
    return join_names(subjects) if len(subjects) < 4 else "several subjects"


def _describe(topic: str, sentence: str, cause: str, rank: int, receipts: list[Recv]) -> Finding:
    subjects, clients = {r.subject for r in receipts}, {r.client for r in receipts}
    ids = frozenset(receipt.id for receipt in receipts)
    return Finding(topic, sentence, cause, receipts[-1].n, rank, tuple(subjects), tuple(clients), ids=ids)
