"""A bounded sample of an account's traffic: which subjects are published, and which of them nobody hears.

No report tells that. Payloads are dropped unread. While it listens, a request that nobody else hears ends in
a timeout instead of *no responders*: so it is taken only when a person asks.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from collections.abc import Sequence

import nats.errors
from nats.aio.msg import Msg

from natslab.errors import ClientError, CommandError
from natslab.sources.diagnosis.reports import Round, Sample, is_inbox
from natslab.sources.survey import connections, interference
from natslab.sources.survey.observer import Observer
from natslab.tape.subject import matches, overlaps

COUNT, SECONDS = 600, 10.0  # unless a person says otherwise
MOST, LONGEST = 100_000, 60.0
PREFIXES = 20


async def take(
    account: Observer,
    system: Observer | None,
    known: Round,
    patterns: Sequence[str],
    count: int,
    seconds: float,
) -> Sample:
    """Listen to `patterns`, or to the prefixes in use, until either limit. Raises NatslabError."""
    if not (0 < count <= MOST and 0 < seconds <= LONGEST):
        raise CommandError(f"A sample has at most {MOST:,} messages and {LONGEST:g} s.", "Ask for less.")
    heard = await _interest(account, system, known)
    heard |= {
        subject
        for key, stream in known.streams.items()
        if key.account == account.account
        for subject in stream.config.get("subjects") or []
    }
    chosen = _checked(account, patterns) if patterns else _prefixes(account, heard, known)
    if why := interference.with_push_consumers(known, account.account, chosen):
        raise CommandError(f"A sample cannot be taken here: {why}.", "Name subjects that leave that one out.")
    counts, requests = await _listen(account, chosen, count, seconds)
    heard |= await _interest(account, system, known)
    wild = [one for one in heard if "*" in one or ">" in one]
    unheard = [
        subject
        for subject in sorted(counts)
        if subject not in heard and not is_inbox(subject) and not any(matches(one, subject) for one in wild)
    ]
    lost = set(unheard)
    askers = {inbox: subject for inbox, subject in sorted(requests) if subject in lost}
    return Sample(
        known.at, account.account, chosen, dict(counts), unheard, askers, {inbox for inbox, _ in requests}
    )


def _checked(account: Observer, patterns: Sequence[str]) -> list[str]:
    for i, pattern in enumerate(patterns):
        if pattern[:1] in "*>_$":
            raise CommandError(
                f"Listening to {pattern} would take in other clients' answers, or the server's own subjects.",
                "Begin with a word of your own: %natslab sample 'orders.>'",
            )
        if any(overlaps(pattern, other) for other in patterns[:i]):
            raise CommandError(f"{pattern} overlaps another of these subjects.", "Name each part once.")
        if not account.may(pattern, "subscribe"):
            raise ClientError(f"This login may not subscribe to {pattern}.", "Attach with one that may.")
    return list(patterns)


def _prefixes(account: Observer, heard: set[str], known: Round) -> list[str]:
    """The commonest first tokens, but none under which answers travel or push consumers deliver."""
    firsts = Counter(subject.partition(".")[0] for subject in sorted(heard) if subject[0] not in "*>$")
    inboxes = {subject.partition(".")[0] for subject in heard if is_inbox(subject)}
    found = [f"{first}.>" for first, _ in firsts.most_common() if first not in inboxes]
    found = [prefix for prefix in found if not interference.push_consumers(known, account.account, [prefix])]
    if not found:
        raise CommandError(
            "No subscription or stream tells where to listen.", "Say it: %natslab sample 'orders.>'"
        )
    allowed = [one for one in found if account.may(one, "subscribe")]
    return _checked(account, sorted(allowed[:PREFIXES]) or found)


async def _interest(account: Observer, system: Observer | None, known: Round) -> set[str]:
    """What clients and leafnodes of the account subscribe to. Raises ClientError unless all is known."""
    asked = system or account
    body = {"acc": account.account, "subscriptions_detail": True, "limit": MOST}
    pager = await asked.pager("CONNZ", known.varz if system else None)
    answers = await connections.connz(asked, pager, Round(), body)
    if pager.omitted:
        raise ClientError(f"A sample could accuse wrongly. {pager.omitted[0]}")
    if len(answers) < (1 if system else connections.servers_named(account)):
        raise ClientError(
            "Not every server tells this login who subscribes, so a sample could accuse wrongly.",
            "Attach with a login of the system account too: --system CONTEXT",
        )
    return {sub["subject"] for entry in connections.entries(asked, answers) for sub in entry.subscriptions}


async def _listen(
    account: Observer, patterns: list[str], count: int, seconds: float
) -> tuple[Counter[str], set[tuple[str, str]]]:
    """Messages by subject; and inbox and subject of the requests among them."""
    requests = set()
    counts: Counter[str] = Counter()
    share = max(1, count // len(patterns))  # so that a busy prefix does not hide the others
    left, full = share * len(patterns), asyncio.Event()

    async def came(msg: Msg) -> None:
        nonlocal left
        counts[msg.subject] += 1
        if msg.reply:
            requests.add((f"{msg.reply.rpartition('.')[0]}.*", msg.subject))
        left -= 1
        if not left:
            full.set()

    subs = []
    try:
        for pattern in patterns:
            subs.append(await account.client.subscribe(pattern, cb=came))
            await subs[-1].unsubscribe(limit=share)  # the server itself ends it
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(full.wait(), seconds)
    finally:
        for sub in subs:
            with contextlib.suppress(nats.errors.Error):
                await sub.unsubscribe()
    for _ in range(2):
        await account.client.flush()
    return counts, requests
