"""Explain why a core message reached nobody. The views, their observations and `why` all use this."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import NamedTuple

import msgspec

from natslab._util.subjects import has_empty_token, matches, tokens
from natslab._util.text import format_interval, is_typo, pluralize
from natslab.tape.event import Hop
from natslab.tape.observations.observation import clip

MAX_RACE = 0.1  # seconds in which a publish may overtake another connection's subscription

_INTERNAL = ("_INBOX", "_R_.", "$")


class Undelivered(NamedTuple):
    """A message that reached nobody, as it was published at the position `n` and the tape time `t`."""

    client: str
    account: str  # "" if unknown
    subject: str
    n: float
    t: float
    reply: str = ""
    hops: Sequence[Hop] = ()


class Interest(msgspec.Struct, array_like=True, frozen=True):
    """A subscription that existed between the positions `opened` and `closed`, from tape time `since`."""

    client: str
    pattern: str
    account: str  # "" if unknown
    opened: float
    closed: float = math.inf
    since: float = 0.0
    queue: str = ""
    reached_limit: int = 0  # the number of messages after which it has ended by itself; 0 if it has not
    is_denied: bool = False  # the server has refused it
    is_unflushed: bool = False  # the server that routed the message is known not to have had its SUB yet


class Miss(NamedTuple):
    """The cause of a miss.

    Attributes
    ----------
    topic: its kind, which is a key of the remedies of `why`.
    cause: a sentence with the evidence.
    clause: a few words that can follow "It was lost:".
    interest: the subscription that might have been meant to get the message, if there is one.
    difference: for a pattern that resembles the subject, why it does not match.
    """

    topic: str
    cause: str
    clause: str
    interest: Interest | None = None
    difference: str = ""

    @property
    def brief(self) -> str:
        """The cause in a sentence that is short enough for a view's note."""
        if not (self.difference and self.interest):
            return self.cause
        name, pattern = clip(self.interest.client), clip(self.interest.pattern)
        return f"{pattern} of {name} does not match: {self.difference}."


def explain_miss(
    message: Undelivered, interests: Iterable[Interest], streams: Iterable[tuple[str, str]] = ()
) -> Miss | None:
    """Return why a message reached nobody; None if nothing shows a cause.

    `interests` are the known subscriptions, oldest first, including those that ended before the message or
    began after it. `streams` has a (name, pattern) pair for each subject that a stream stored at the time.
    """
    mappings = [hop for hop in message.hops if hop.step == "map"]
    subject = mappings[-1].to if mappings else message.subject
    if not subject:
        return Miss("mapped", "A mapping dropped it.", "a mapping dropped it")
    if has_empty_token(subject):
        cause = "A subject with an empty token is invalid, and matches no subscription."
        return Miss("invalid subject", cause, "its subject has an empty token")
    if subject.startswith(_INTERNAL):
        return None
    if any(map(_enters_other_account, message.hops)):
        return _explain_withheld(message)
    plain = [each for each in interests if not each.pattern.startswith(_INTERNAL)]
    # The two ends of a leafnode connection may have different names for one account.
    names = {"", message.account, *(hop.account for hop in message.hops if hop.step == "in")}
    own = [each for each in plain if not message.account or each.account in names]
    matching = [each for each in own if matches(each.pattern, subject)]
    if live := [each for each in matching if _is_live(each, message)]:
        return _explain_withheld(message) or _explain_skipped(message, live)
    listening = [each for each in own if _is_live(each, message)]
    renamed = None
    if subject != message.subject:
        former = next((each for each in listening if matches(each.pattern, message.subject)), None)
        cause = f"A mapping changed its subject to {clip(subject)}."
        renamed = Miss("mapped", cause, "a mapping changed its subject", former)
        if former:
            return renamed
    routed = message._replace(subject=subject)
    near_miss = _find_near_miss(routed, listening, streams)
    if near_miss:
        matching = [each for each in matching if not _is_superseded(each, near_miss, message)]
    return (
        _explain_other_account(routed, plain)
        or _explain_ended(routed, matching)
        or _explain_late(routed, matching, listening, streams)
        or near_miss
        or renamed
    )


def _enters_other_account(hop: Hop) -> bool:
    """Return whether a step leads into another account.

    On the way to a leafnode, a trace has no step for an import. Its egress then names the other account.
    """
    is_to_leafnode = (hop.step, hop.via) == ("egress", "leafnode")
    return hop.step in ("export", "import") or (is_to_leafnode and bool(hop.account))


def _is_superseded(interest: Interest, near_miss: Miss, message: Undelivered) -> bool:
    """Return whether an ended subscription says less than a near miss: it was a tap, or that came later."""
    is_older = near_miss.interest is not None and interest.closed < near_miss.interest.opened
    return interest.closed < message.n and (is_older or interest.pattern == ">")


def _is_live(interest: Interest, message: Undelivered) -> bool:
    return interest.opened < message.n < interest.closed and not interest.reached_limit


def _explain_withheld(message: Undelivered) -> Miss | None:
    """Return the reason that the trace gives for not delivering the message; None if it has none."""
    if error := next((hop.error for hop in message.hops if hop.step == "egress" and hop.error), ""):
        if "no echo" in error:
            cause = "The server skipped the publisher’s own subscription, because that connection has turned "
            return Miss("no echo", cause + "echo off.", "its publisher has turned echo off")
        return Miss("withheld", f"The server’s trace reports “{clip(error, 120)}”.", "the server withheld it")
    return None


def _explain_skipped(message: Undelivered, live: list[Interest]) -> Miss | None:
    """Return why the server passed over these matching subscriptions; None if there is no sign."""
    if denied := next((each for each in reversed(live) if each.is_denied), None):
        name = clip(denied.client)
        cause = f"The server had refused the subscription of {name}."
        return Miss("denied", cause, f"{name} is not allowed to subscribe", denied)
    late = next((each for each in live if each.is_unflushed), None)
    if all(message.t - each.since < MAX_RACE and each.client != message.client for each in live):
        late = late or live[-1]
    if late is None:
        return None
    name = clip(late.client)
    cause = f"{name} had just sent its subscription, which had not taken effect yet."
    if late.is_unflushed:
        cause = f"The SUB from {name} had not reached the server."
    return Miss("late subscriber", cause, f"the SUB from {name} had not arrived", late)


def _explain_ended(message: Undelivered, matching: list[Interest]) -> Miss | None:
    """Return the matching subscription that had ended last before the message."""
    earlier = [each for each in matching if each.opened < message.n]
    if not earlier:
        return None
    last = max(reversed(earlier), key=lambda each: min(each.closed, message.n))
    name = clip(last.client)
    if last.reached_limit:
        cause = f"The subscription of {name} had ended at its limit of "
        cause += f"{pluralize(last.reached_limit, 'message')}."
        return Miss("limit", cause, f"{name} had reached its limit", last)
    cause = f"The subscription of {name} to {clip(last.pattern)} had ended, and core NATS keeps nothing."
    return Miss("ended", cause, f"the subscription of {name} had ended", last)


def _explain_late(
    message: Undelivered,
    matching: list[Interest],
    listening: list[Interest],
    streams: Iterable[tuple[str, str]],
) -> Miss | None:
    """Return the first matching subscription that began after the message."""
    if not matching:
        return None
    later = min(matching, key=lambda each: each.opened)
    replaced = [each for each in listening if each.client == later.client and each.closed < later.closed]
    if replaced and (mismatch := _find_near_miss(message, replaced, streams)):
        return mismatch  # the client was there in time, and has corrected its subject since
    seconds, name = later.since - message.t, clip(later.client)
    delay = "just" if seconds < 0.01 else format_interval(round(seconds, 2))
    keeper = "core NATS keeps nothing" + ", not even for a queue group" * bool(later.queue)
    cause = (
        f"The subscription of {name} to {clip(later.pattern)} reached the server {delay} afterwards, "
        f"and {keeper}."
    )
    return Miss("late subscriber", cause, f"{name} subscribed later", later)


def _explain_other_account(message: Undelivered, interests: list[Interest]) -> Miss | None:
    """Return a subscription that would have got the message in the publisher's account."""
    for each in interests if message.account else ():
        is_apart = each.account not in ("", message.account)
        if is_apart and _is_live(each, message) and matches(each.pattern, message.subject):
            cause = (
                f"{clip(each.client)} had subscribed in account {clip(each.account)}, but it was published "
                f"in account {clip(message.account)}."
            )
            return Miss("other account", cause, f"{clip(each.client)} is in another account", each)
    return None


def _find_near_miss(
    message: Undelivered, listening: list[Interest], streams: Iterable[tuple[str, str]]
) -> Miss | None:
    """Return the subscription or stream whose pattern is closest to the subject, if any resembles it."""
    candidates: list[tuple[str, str, Interest | None]] = [
        (each.client, each.pattern, each)
        for each in listening
        if not (message.reply and matches(each.pattern, message.reply))
    ]
    candidates += [(name, pattern, None) for name, pattern in streams]
    similar = [each for each in candidates if describe_near_miss(each[1], message.subject)]
    if not similar:
        return None
    name, pattern, interest = max(similar, key=lambda each: _count_shared(each[1], message.subject))
    owner = f"{clip(name)} had subscribed to" if interest else f"Stream {clip(name)} stores"
    difference = describe_near_miss(pattern, message.subject)
    cause = f"{owner} {clip(pattern)}, which does not match: {difference}."
    return Miss("mismatch", cause, f"{clip(pattern)} does not match it", interest, difference)


def _count_shared(pattern: str, subject: str) -> int:
    """Return how many tokens of a pattern match those of a subject, ignoring case."""
    return sum(a in ("*", b) for a, b in zip(tokens(pattern.lower()), tokens(subject.lower()), strict=False))


@lru_cache(maxsize=1024)  # called for each subscription and each message that reaches nobody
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
