"""Invariant: unlimited resources do not pile up. Covers messages, deletes, consumers and connections."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator

from natslab._util.text import format_elapsed, format_int, format_size
from natslab.operations.doctor.findings import Candidate, as_summary, asset_finding, client_finding
from natslab.operations.doctor.reports import BURST, MIN_SPAN, PollResult, is_inbox
from natslab.tape.overview import Bar, Evidence

MIN_COUNT = 200  # subscriptions of a connection, consumers of a stream, or connections of a client
MANY_DELETES = 1_000_000  # deleted messages between the first and the last one of a stream
_MIN_GROWTH = 3  # increase of such a count since the previous report


def _growth_evidence(total: int, grown: int, label: str, seconds: float) -> Evidence:
    """Return Evidence that a count is at `total` after growing by `grown` within `seconds`."""
    bars = [Bar([(total - grown, "stored"), (grown, "used")])]
    return Evidence(format_int(total), label, f"{format_int(grown)} more in {format_elapsed(seconds)}", bars)


def check_subscriptions(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each connection that keeps adding inboxes; a note if its subjects are unknown."""
    for entry in poll.connections.values():
        total, grown = entry.get("subscriptions"), entry.delta("subscriptions")
        if total < MIN_COUNT or grown < _MIN_GROWTH or entry.span < MIN_SPAN or entry.before is None:
            continue
        evidence = _growth_evidence(total, grown, "subscriptions", entry.span)
        if not entry.subscriptions:
            text = "It keeps adding subscriptions, and has too many to check whether they are inboxes."
            finding = client_finding(poll, entry, "subscription leak", text, evidence)
            finding.advice = "To read its subscriptions, attach to its server with the system account."
            yield Candidate(finding, note_for=math.inf)
            continue
        earlier = {sub["subject"] for sub in entry.before.subscriptions if is_inbox(sub["subject"])}
        current = {sub["subject"] for sub in entry.subscriptions if is_inbox(sub["subject"])}
        # Requests in flight come and go. A leak keeps the old ones.
        if len(earlier & current) < max(MIN_COUNT - grown, 0.9 * len(earlier)) or len(current) <= len(
            earlier
        ):
            continue
        finding = client_finding(
            poll,
            entry,
            "subscription leak",
            "It keeps adding inbox subscriptions and never removes them.",
            evidence,
        )
        finding.advice = (
            "Unsubscribe after each request, and stop every watcher or consumer that the client starts."
        )
        yield Candidate(finding)


def check_consumers(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each stream that keeps gaining consumers; a note at first, as in a rollout."""
    for key, entry in poll.streams.items():
        total, grown = entry.get("state.consumer_count"), entry.delta("state.consumer_count")
        if total >= MIN_COUNT and grown >= _MIN_GROWTH and entry.span >= MIN_SPAN:
            evidence = _growth_evidence(total, grown, "consumers", entry.span)
            advice = "Reuse or delete consumers and watchers, and set an inactive_threshold."
            finding = asset_finding(
                poll, key, entry, "consumer leak", "Its number of consumers keeps growing.", evidence, advice
            )
            yield Candidate(finding, note_for=BURST)


def check_connections(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each client that keeps opening connections from one address and closes none."""
    programs = defaultdict(list)
    for entry in poll.connections.values():
        programs[entry.get("account"), entry.client_name, entry.get("ip")].append(entry)
    for entries in programs.values():
        span = max(entry.span for entry in entries)
        if len(entries) < MIN_COUNT or span < MIN_SPAN:
            continue
        key = (entries[0].get("account"), entries[0].client_name, entries[0].get("ip"))
        ended = sum(
            (e.get("account"), e.client_name, e.get("ip")) == key and e.age("stop") < span
            for e in poll.closed.values()
        )
        if (grown := sum(entry.before is None for entry in entries)) >= _MIN_GROWTH and not ended:
            evidence = _growth_evidence(len(entries), grown, "open connections", span)
            sentence = "It keeps opening connections and never closes them."
            finding = client_finding(poll, entries[0], "connection leak", sentence, evidence)
            finding.advice = "Share one connection per process, or close each connection after use."
            yield Candidate(finding, note_for=BURST)


def check_unlimited_streams(poll: PollResult) -> Iterator[Candidate]:
    """Yield one note for all growing streams without a size, count or age limit.

    A per-subject limit does not count, because it does not bound the stream.
    """
    growing = [
        (entry.get("state.bytes"), key)
        for key, entry in poll.streams.items()
        if entry.config.get("retention") == "limits"
        and all(entry.config.get(limit, 0) <= 0 for limit in ("max_bytes", "max_msgs", "max_age"))
        and entry.delta("state.messages") > 0
    ]
    if growing:
        stored, key = max(growing)
        entry = poll.streams[key]
        grown = max(0, entry.delta("state.bytes"))
        detail = f"{format_size(grown)} more in {format_elapsed(entry.span)}"
        evidence = Evidence(
            format_size(stored), "stored", detail, [Bar([(stored - grown, "stored"), (grown, "used")])]
        )
        sentence = "It is growing and has no size, count or age limit."
        advice = "Acks do not remove its messages. Set max_age or max_bytes, unless it must keep everything."
        yield as_summary(
            asset_finding(poll, key, entry, "no limits", sentence, evidence, advice), len(growing)
        )


def check_interior_deletes(poll: PollResult) -> Iterator[Candidate]:
    """Yield one note for all streams whose sequence range consists mostly of very many deleted messages."""
    sparse = [
        (entry.get("state.num_deleted"), key)
        for key, entry in poll.streams.items()
        if entry.get("state.num_deleted") >= max(MANY_DELETES, entry.get("state.messages"))
    ]
    if sparse:
        deleted, key = max(sparse)
        entry = poll.streams[key]
        stored = entry.get("state.messages")
        evidence = Evidence(
            format_int(deleted),
            "interior deletes",
            f"{format_int(stored)} stored, starting at sequence {format_int(entry.get('state.first_seq'))}",
            [Bar([(stored, "stored"), (deleted, "missing")])],
        )
        sentence = (
            "It has very many deleted messages between its first and last one. The server tracks these gaps, "
            "which costs memory and can slow down restarts and consumers."
        )
        advice = (
            "A few old messages keep the first sequence from advancing. Remove or rewrite them, set max_age, "
            "or move subjects that rarely change to another stream."
        )
        finding = asset_finding(poll, key, entry, "interior deletes", sentence, evidence, advice)
        yield as_summary(finding, len(sparse))
