"""A bounded sample of an account's traffic: which subjects are published, and which have no subscriber.

No report shows that. Payloads are dropped unread. During a sample, a request without another subscriber ends
in a timeout instead of *no responders*, so an attached NATS is sampled only if the user accepts that.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from collections.abc import Sequence

import nats.errors
from nats.aio.msg import Msg

from natslab.errors import ClientError, CommandError
from natslab.operations.doctor.reports import Entry, Json, PollResult, Sample, is_inbox
from natslab.operations.survey import connections, interference
from natslab.operations.survey.observer import Observer
from natslab.operations.survey.paging import Pager
from natslab.tape.subject import matches, overlaps

DEFAULT_COUNT, DEFAULT_SECONDS = 600, 10.0
MAX_COUNT, MAX_SECONDS = 100_000, 60.0
MAX_PREFIXES = 20
SIDE_EFFECT = "during a sample, requests that have no responder time out instead of failing at once"
_SERVER_SUBJECTS = ("$JS.", "$SYS.", "$SRV.", "$NRG.")


async def take_sample(
    account: Observer,
    system: Observer | None,
    poll: PollResult,
    patterns: Sequence[str],
    count: int,
    seconds: float,
) -> Sample:
    """Subscribe to `patterns`, or the prefixes in use, for `count` messages or `seconds`; return the sample.

    Raises NatslabError if the limits or patterns are invalid, or sampling could disturb a push consumer.
    CONNZ is requested before and after, to find the subjects without a subscriber.
    """
    if not (0 < count <= MAX_COUNT and 0 < seconds <= MAX_SECONDS):
        raise CommandError(
            f"A sample is limited to {MAX_COUNT:,} messages and {MAX_SECONDS:g} s.",
            "Use a positive count and duration within those limits.",
        )
    interest, _ = await _fetch_interest(account, system, poll)
    interest |= _stream_subjects(poll, account.account)
    chosen = _validate_patterns(account, patterns) if patterns else _choose_patterns(account, interest, poll)
    if why := interference.push_consumer_risk(poll, account.account, chosen):
        raise CommandError(
            f"These subjects cannot be sampled safely: {why}.",
            "Choose subjects that do not overlap with any push consumer's delivery subject.",
        )
    counts, requests = await _count_messages(account, chosen, count, seconds)
    later_interest, pager = await _fetch_interest(account, system, poll)
    interest |= later_interest
    wild = [pattern for pattern in interest if "*" in pattern or ">" in pattern]
    unsubscribed = [
        subject
        for subject in sorted(counts)
        if subject not in interest
        and not is_inbox(subject)
        and not any(matches(pattern, subject) for pattern in wild)
    ]
    if pager.omitted:
        unsubscribed = [s for s in unsubscribed if not await _has_subscriber(account, system, pager, s)]
    lost = set(unsubscribed)
    failed = {inbox: subject for inbox, subject in sorted(requests) if subject in lost}
    return Sample(
        poll.at, account.account, chosen, dict(counts), unsubscribed, failed, {inbox for inbox, _ in requests}
    )


def explain_obstacle(account: Observer, poll: PollResult) -> str:
    """Return why a sample without given subjects would fail, judging by a poll; "" if it should work."""
    interest = _stream_subjects(poll, account.account) | {
        sub["subject"]
        for entry in poll.connections.values()
        if entry.get("account") == account.account
        for sub in entry.subscriptions
    }
    try:
        patterns = _choose_patterns(account, interest, poll)
    except (ClientError, CommandError) as e:
        return e.what
    why = interference.push_consumer_risk(poll, account.account, patterns)
    return f"A sample is not safe: {why}." if why else ""


def _stream_subjects(poll: PollResult, account: str) -> set[str]:
    """Return the subjects of an account's streams."""
    streams = (stream for key, stream in poll.streams.items() if key.account == account)
    return {subject for stream in streams for subject in stream.config.get("subjects") or []}


def _validate_patterns(account: Observer, patterns: Sequence[str]) -> list[str]:
    """Return the patterns as a list. Raises NatslabError if one is too broad, overlaps or is denied."""
    for i, pattern in enumerate(patterns):
        if pattern[:1] in "*>_$":
            raise CommandError(
                f"Subscribing to {pattern} would capture other clients' replies or the server's system "
                "subjects.",
                "Use a subject that starts with one of your application's prefixes, for example: %natslab "
                "sample 'orders.>'",
            )
        if any(overlaps(pattern, earlier) for earlier in patterns[:i]):
            raise CommandError(
                f"{pattern} overlaps with another subject that you specified.",
                "Use subjects that do not overlap.",
            )
        if not account.may(pattern, "subscribe"):
            raise ClientError(
                f"This user is not allowed to subscribe to {pattern}.",
                "Attach as a user with that permission.",
            )
    return list(patterns)


def _choose_patterns(account: Observer, interest: set[str], poll: PollResult) -> list[str]:
    """Return "<token>.>" for the commonest first tokens in `interest`, avoiding inboxes and push consumers.

    If there are none, return [">"] where that is harmless, and otherwise raise CommandError. Raises
    ClientError if nothing may be subscribed to. The list is sorted, and has at most MAX_PREFIXES patterns.
    """
    firsts = Counter(subject.partition(".")[0] for subject in sorted(interest) if subject[0] not in "*>$")
    inboxes = {subject.partition(".")[0] for subject in interest if is_inbox(subject)}
    prefixes = [f"{first}.>" for first, _ in firsts.most_common() if first not in inboxes]
    prefixes = [
        prefix for prefix in prefixes if not interference.push_consumers(poll, account.account, [prefix])
    ]
    if not prefixes:
        if why := _wildcard_risk(account, poll):
            raise CommandError(
                "natslab cannot choose subjects to sample: it found no suitable subscriptions or streams, "
                f"and {why}.",
                "Specify the subjects yourself, for example: %natslab sample 'orders.>'",
            )
        return [">"]
    allowed = [prefix for prefix in prefixes if account.may(prefix, "subscribe")]
    return _validate_patterns(account, sorted(allowed[:MAX_PREFIXES]) or prefixes)


def _wildcard_risk(account: Observer, poll: PollResult) -> str:
    """Return why the account cannot be sampled on ">"; "" if it can.

    ">" matches every inbox, so a pull consumer would deliver to a client that has left. There must be no
    consumer that a client of this account could be fetching from, whether through a leafnode or an import.
    """
    name = account.account
    if not account.may(">", "subscribe"):
        return "this user may not subscribe to all subjects"
    # $G has no imports, and only the system account sees the consumers of other accounts.
    others_known = name == "$G" or bool(poll.varz)
    linked = any(entry.get("account") == name for entry in poll.leafnodes.values())
    if linked or not others_known or poll.consumers_hidden or poll.missing or poll.leaderless or poll.silent:
        return "a subscription to all subjects could disturb consumers that it cannot see"
    if any(
        key.account == name or (name != "$G" and _is_pull(entry)) for key, entry in poll.consumers.items()
    ):
        return "a subscription to all subjects could disturb consumers"
    return ""


def _is_pull(consumer: Entry) -> bool:
    """Return whether a consumer delivers to the inboxes of clients that fetch from it."""
    return not consumer.get("config.deliver_subject")


async def _fetch_interest(
    account: Observer, system: Observer | None, poll: PollResult
) -> tuple[set[str], Pager]:
    """Return the subjects that the account's connections subscribe to, and the pager that requested them.

    The subjects are incomplete if the pager has omitted anything.
    """
    pager = await (system or account).pager("CONNZ", poll.varz if system else None)
    body = {"subscriptions_detail": True, "limit": MAX_COUNT}
    entries = await _request_connections(account, system, pager, body)
    return {sub["subject"] for entry in entries for sub in entry.subscriptions}, pager


async def _has_subscriber(account: Observer, system: Observer | None, pager: Pager, subject: str) -> bool:
    """Return whether any server has a connection that subscribes to `subject`, without listing subjects."""
    return bool(await _request_connections(account, system, pager, {"filter_subject": subject, "limit": 1}))


async def _request_connections(
    account: Observer, system: Observer | None, pager: Pager, body: Json
) -> list[Entry]:
    """Return the account's connections that CONNZ lists. Raises ClientError unless every server replies."""
    observer = system or account
    replies = await connections.request_connz(observer, pager, PollResult(), {"acc": account.account, **body})
    if len(replies) < max(len(pager.servers), 1 if system else connections.min_server_count(account)):
        raise ClientError(
            "This user cannot see the subscriptions on every server, so sampling could wrongly report "
            "that some subjects have no subscribers.",
            " ".join(pager.omitted)
            or "Attach again, and add --system CONTEXT to provide system account credentials.",
        )
    return list(connections.iter_connections(observer, replies))


async def _count_messages(
    account: Observer, patterns: list[str], count: int, seconds: float
) -> tuple[Counter[str], set[tuple[str, str]]]:
    """Subscribe to `patterns` until `count` messages or `seconds`, with an equal share for each.

    Returns (message counts by subject, {(inbox pattern, subject)} of the requests among them).
    """
    requests = set()
    counts: Counter[str] = Counter()
    share = max(1, count // len(patterns))  # so that a busy prefix does not hide the others
    remaining, full = share * len(patterns), asyncio.Event()

    async def on_message(msg: Msg) -> None:
        """Count a message, note its inbox if it is a request, and signal when the sample is full."""
        nonlocal remaining
        # ">" also receives replies and API requests, including natslab's own.
        if patterns != [">"] or not (is_inbox(msg.subject) or msg.subject.startswith(_SERVER_SUBJECTS)):
            counts[msg.subject] += 1
            if msg.reply:
                requests.add((f"{msg.reply.rpartition('.')[0]}.*", msg.subject))
        remaining -= 1
        if not remaining:
            full.set()

    subs = []
    try:
        for pattern in patterns:
            queue = interference.make_private_queue()
            subs.append(await account.client.subscribe(pattern, queue=queue, cb=on_message))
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
