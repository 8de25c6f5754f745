"""Explain the requests of programs, whose timeouts the protocol does not show."""

from __future__ import annotations

import itertools
from collections.abc import Iterator

from natslab._util.subjects import matches
from natslab._util.text import format_interval, pluralize
from natslab.tape.event import SHORTEST_TIMEOUT, End, Many, Pub, Recv, Store
from natslab.tape.observations.observation import clip
from natslab.tape.observations.texts import CAUSES
from natslab.tape.observations.texts.kinds import NOTABLE, ROUTINE, SURPRISE
from natslab.why.history import INBOXES, Finding, History
from natslab.why.misses import explain_message
from natslab.why.outcome import Outcome

MAX_GROUPS = 20  # the latest groups of similar requests that are examined


def find_all(history: History, outcomes: list[Outcome]) -> Iterator[Finding]:
    """Yield the requests that were answered slowly, by a stream, or not at all, or that nobody awaited."""
    requests = [event for event in history.list_new(Pub) if event.timeout < 0]
    ends = {event.id: event for event in history.list_new(End) if event.of == "request"}
    receipts = {event.id: event for event in history.list_new(Recv)}
    slow = [each for each in requests if each.id in ends and ends[each.id].took >= SHORTEST_TIMEOUT]
    if slow:
        yield from _explain_slow(slow, ends, receipts)
    groups: dict[tuple[str, str, str], list[Pub]] = {}
    for each in outcomes:
        if each.operation == "request" and each.name in ("unanswered", "nobody", "delivered"):
            key = each.name, each.actor, each.target * (each.name == "nobody")  # its cause depends on that
            groups.setdefault(key, []).append(history.published[each.id])
    for (outcome, _, _), group in list(groups.items())[-MAX_GROUPS:]:
        if outcome == "unanswered":
            yield _explain_ignored(history, group, receipts.get(group[-1].id))
        elif outcome == "nobody":
            yield _explain_unreceived(history, group)
        else:
            yield from _find_unawaited(history, group)
    yield from _find_captured(history)


def _describe(topic: str, sentence: str, cause: str, n: int, rank: int, requests: list[Pub]) -> Finding:
    subjects, clients = {each.subject for each in requests}, {each.client for each in requests}
    ids = frozenset(each.id for each in requests)
    return Finding(topic, sentence, cause, n, rank, tuple(subjects), tuple(clients), ids=ids)


def _explain_slow(slow: list[Pub], ends: dict[str, End], receipts: dict[str, Recv]) -> Iterator[Finding]:
    last = max(slow, key=lambda each: ends[each.id].took)
    end = ends[last.id]
    sentence = f"A reply to {clip(last.client)} on {clip(last.subject, 60)} took {_format(end.took)}."
    cause = (
        "natslab cannot see a program’s timeout. If that was shorter, the client discarded the reply; "
        "the responder gets no error, because a reply is an ordinary publish."
    )
    yield _describe("slow reply", sentence, cause, end.n, NOTABLE, [last])
    if (receipt := receipts.get(last.id)) is None:
        return
    same = [
        r
        for r in slow
        if (got := receipts.get(r.id)) and (got.client, got.sid) == (receipt.client, receipt.sid)
    ]
    ahead = [r for r in same if r.n <= last.n and ends[r.id].t > receipt.t]
    gaps = [ends[b.id].t - ends[a.id].t for a, b in itertools.pairwise(ahead)]
    growth = [ends[b.id].took - ends[a.id].took for a, b in itertools.pairwise(ahead)]
    if gaps and min(gaps) > max(gaps) / 2 and min(growth) > SHORTEST_TIMEOUT / 10:
        pace = _format(min(gaps))
        sentence = (
            f"{clip(receipt.client)} had {len(ahead)} requests at once, and replied about every {pace}."
        )
        cause = "That fits a callback that handles one message at a time, as it does unless it starts tasks."
        yield _describe("one at a time", sentence, cause, end.n, NOTABLE, ahead)


def _format(seconds: float) -> str:
    return format_interval(round(seconds, 1 if seconds > 1 else 2))


def _explain_ignored(history: History, ignored: list[Pub], receipt: Recv | None) -> Finding:
    last = ignored[-1]
    is_cancelled = any(each.data.get("id") == last.id for each in history.list_snaps("cancelled"))
    may_wait = last.client not in history.context.absent and not is_cancelled
    amount = pluralize(len(ignored), "request")
    others = " and other subjects" * any(each.subject != last.subject for each in ignored)
    where = f"{clip(last.subject, 60)}{others}"
    sentence = f"{clip(last.client)} has no reply{' yet' * may_wait} to {amount} on {where}."
    cause, n = "", receipt.n if receipt else last.n
    if replies := [e for e in history.list_new(Pub) if e.subject == last.reply and e.n > last.n]:
        cause = f"{clip(replies[0].client)} replied to the last one, but that reply was not seen to arrive."
    elif receipt and not history.list_new(Many):
        cause = (
            f"{clip(receipt.client)} received the last one by subscribing to {clip(receipt.pattern, 60)}, "
            "and has sent nothing to its reply subject. Any matching subscription prevents a "
            "“no responders” error."
        )
    return _describe("timeout", sentence, cause, n, ROUTINE if may_wait else SURPRISE, ignored)


def _explain_unreceived(history: History, requests: list[Pub]) -> Finding:
    """Describe requests that reached nobody, although their client got no “no responders”."""
    last = requests[-1]
    amount, client = pluralize(len(requests), "request"), clip(last.client)
    sentence = f"No subscriber got {amount} from {client} on {clip(last.subject, 60)}."
    topic, cause = explain_message(history, last) or ("no responders", CAUSES["no subscriber"])
    own = (each for each in history.subscriptions if each.opened.client == last.client)
    if not any(each.covers(last.reply, last.n) for each in own):
        cause += (
            " The server sends “no responders” only to the publisher’s own connection, which had not "
            "subscribed to the reply subject."
        )
    return _describe(topic, sentence, cause, last.n, SURPRISE, requests)


def _find_unawaited(history: History, requests: list[Pub]) -> Iterator[Finding]:
    """Yield the last of a client's delivered requests, if nothing ever listened for its reply."""
    patterns = {each.opened.subject for each in history.subscriptions}
    patterns.update(s for each in history.context.streams.values() for s in each.config.get("subjects", ()))
    last = requests[-1]
    if last.reply.startswith("$") or any(matches(pattern, last.reply) for pattern in patterns):
        return
    subject, reply = clip(last.subject, 60), clip(last.reply, 60)
    sentence = f"{clip(last.client)} published to {subject} with the reply subject {reply}."
    cause = "natslab saw no subscription that could get a reply."
    if is_named := not last.reply.startswith(INBOXES):
        cause += f" A publish to “{subject} {reply}”, with a space in its subject, looks the same."
    yield _describe("unawaited", sentence, cause, last.n, SURPRISE if is_named else NOTABLE, [last])


def _find_captured(history: History) -> Iterator[Finding]:
    """Yield the messages that both a stream and a client answered."""
    replies = {event.subject: event for event in history.list_new(Pub)}
    captured = [
        (request, stored.stream, replies[request.reply])
        for stored in history.list_new(Store)
        if (request := history.published.get(stored.id)) and not request.timeout and request.reply in replies
    ]
    if captured:
        request, stream, reply = captured[-1]
        sentence = (
            f"Both stream {clip(stream)} and {clip(reply.client)} replied on {clip(request.subject, 60)}."
        )
        cause = "A stream answers what it stores with a PubAck, and a request takes only the first reply."
        yield _describe("captured", sentence, cause, reply.n, SURPRISE, [each[0] for each in captured])
