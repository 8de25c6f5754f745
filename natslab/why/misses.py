"""Explain why a core message reached nobody, using later events too."""

from __future__ import annotations

from natslab._util.subjects import matches, tokens
from natslab._util.text import format_interval, is_typo, pluralize
from natslab.tape.event import Pub
from natslab.tape.observations import Observation
from natslab.tape.observations.observation import clip
from natslab.why.history import INTERNAL, History, Subscription

MAX_RACE = 0.1  # seconds in which a publish may overtake another connection's subscription

_NO_ECHO = "The server skipped the publisher’s own subscription, because that connection has turned echo off."


def explain_miss(history: History, miss: Observation) -> tuple[str, str] | None:
    """Return the topic and the cause of a message that reached nobody; None if hindsight adds nothing."""
    if miss.reason == "invalid subject":
        return miss.reason, miss.cause
    return explain_message(history, message) if (message := history.ended.get(miss.first)) else None


def explain_message(history: History, message: Pub) -> tuple[str, str] | None:
    """Return what `explain_miss` does, given the publish of a message that reached nobody."""
    if message.subject.startswith(INTERNAL):
        return None
    hops = history.hops.get(message.id, [])
    if mapping := next((hop for hop in hops if hop.step == "map"), None):
        effect = f"changed its subject to {clip(mapping.to, 60)}" if mapping.to else "dropped it"
        return "mapped", f"A mapping {effect}."
    account, (start, end) = history.account(message.client), history.find_run(message.client, message.n)
    plain = [each for each in history.subscriptions if not each.opened.subject.startswith(INTERNAL)]
    matching = [each for each in plain if matches(each.opened.subject, message.subject)]
    own = [each for each in matching if each.account == account and each.closed > start]
    earlier = [each for each in own if each.opened.n < message.n]
    used_up = [each for each in earlier if 0 < each.limit <= each.received]
    if live := [each for each in earlier if each.closed > message.n and each not in used_up]:
        if error := next((hop.error for hop in hops if hop.step == "egress" and hop.error), ""):
            quoted = f"The server’s trace reports “{clip(error, 120)}”."
            return ("no echo", _NO_ECHO) if "no echo" in error else ("withheld", quoted)
        return _explain_skipped(history, message, live)
    if used_up:
        client, limit = clip(used_up[-1].opened.client), pluralize(used_up[-1].limit, "message")
        return "limit", f"The subscription of {client} had ended at its limit of {limit}."
    if earlier:
        sub = earlier[-1].opened
        return "ended", (
            f"The subscription of {clip(sub.client)} to {clip(sub.subject, 60)} had ended, and core NATS "
            "keeps nothing."
        )
    if later := next((each.opened for each in own if each.opened.n < end), None):
        until = next(each.closed for each in own if each.opened is later)
        replaced = [each for each in plain if each.opened.client == later.client and each.closed < until]
        if replaced and (mismatch := _find_near_miss(history, message, replaced)):
            return mismatch  # the client was there in time, and has corrected its subject since
        delay = "just" if later.t - message.t < 0.01 else format_interval(round(later.t - message.t, 2))
        keeper = "core NATS keeps nothing" + ", not even for a queue group" * bool(later.queue)
        return "late subscriber", (
            f"The subscription of {clip(later.client)} to {clip(later.subject, 60)} reached the server "
            f"{delay} afterwards, and {keeper}."
        )
    in_other_accounts = (each for each in matching if account and each.account not in ("", account))
    if other := next((each for each in in_other_accounts if each.covers(message.subject, message.n)), None):
        return "other account", (
            f"{clip(other.opened.client)} had subscribed in account {clip(other.account)}, but it was "
            f"published in account {clip(account)}."
        )
    return _find_near_miss(history, message, [each for each in plain if each.account == account])


def _explain_skipped(history: History, message: Pub, live: list[Subscription]) -> tuple[str, str] | None:
    """Return the topic and the cause of a miss despite matching subscriptions; None if there is no sign."""
    sub = live[-1].opened
    denials = (each for each in history.observations if each.kind == "denied" and each.n > sub.n)
    if any(
        each.detail == "subscribe" and sub.subject in each.subjects and sub.client in each.actors
        for each in denials
    ):
        return "denied", f"The server had refused the subscription of {clip(sub.client)}."
    if all(message.t - each.opened.t < MAX_RACE and each.opened.client != message.client for each in live):
        cause = f"{clip(sub.client)} had just sent its subscription, which had not taken effect yet."
        return "late subscriber", cause
    return None


def _find_near_miss(
    history: History, message: Pub, subscriptions: list[Subscription]
) -> tuple[str, str] | None:
    live = (each.opened for each in subscriptions if each.opened.n < message.n < each.closed)
    live = (sub for sub in live if not (message.reply and matches(sub.subject, message.reply)))
    patterns = [(f"{clip(sub.client)} had subscribed to", sub.subject) for sub in live]
    for stream in history.context.streams:
        subjects = history.find_config(stream, message.n).get("subjects") or ()
        patterns += [(f"Stream {clip(stream)} stores", each) for each in subjects]
    patterns.sort(key=lambda each: -_count_shared(each[1], message.subject))
    for owner, pattern in patterns:
        if difference := describe_near_miss(pattern, message.subject):
            return "mismatch", f"{owner} {clip(pattern, 60)}, which does not match: {difference}."
    return None


def _count_shared(pattern: str, subject: str) -> int:
    """Return how many tokens of a pattern match those of a subject, ignoring case."""
    return sum(a in ("*", b) for a, b in zip(tokens(pattern.lower()), tokens(subject.lower()), strict=False))


def describe_near_miss(pattern: str, subject: str) -> str:
    """Return why a pattern that resembles a subject does not match it; "" if it does, or is unrelated."""
    if matches(pattern, subject):
        return ""
    if matches(pattern.lower(), subject.lower()):
        return "subjects are case-sensitive"
    wanted, given = tokens(pattern), tokens(subject)
    for index, (a, b) in enumerate(zip(wanted, given, strict=False)):
        if a in ("*", b):
            continue
        if b in ("*", ">"):
            return f"in a published subject, {b} is an ordinary character, not a wildcard"
        if ("*" in a or ">" in a) and b.startswith(a.replace(">", "*").partition("*")[0]):
            return f"a wildcard must be a whole token, so {clip(a)} is taken literally"
        is_related = index or (is_typo(a, b) and matches(".".join([b, *wanted[1:]]), subject))
        return f"token {index + 1} is {clip(b)}, not {clip(a)}" if is_related else ""
    if wanted[-1] == ">":
        return "> stands for at least one more token"
    counts = f"it has {pluralize(len(wanted), 'token')}, and the subject has {len(given)}"
    return counts + ", while * stands for exactly one" * ("*" in wanted)
