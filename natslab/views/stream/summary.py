"""The stream view as text: the headline and the note that `describe` returns."""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.text import format_int, join_names, pluralize, spell_number
from natslab.drawing.text import NOTE, SENTENCE, first_short, join_note, short_name
from natslab.tape.event import SKIPPED
from natslab.views._contract import (
    advise_missing_stream,
    describe_outage,
    describe_staleness,
    stream_add_command,
)
from natslab.views._counts import list_some
from natslab.views.stream.jobs import describe_jobs
from natslab.views.stream.phrases import describe_end, format_bytes, format_used, refusal_reason
from natslab.views.stream.reasons import LONG_REASONS
from natslab.views.stream.state import Answer, Gone, Slot, State, Stream

MAX_CARDS = 8  # streams that are drawn when there are several


def describe(state: State) -> tuple[str, str]:
    """Return the headline (what is stored and what was removed, without times) and an explanatory note."""
    sentence, pieces = _summarize(state)
    return sentence, join_note(pieces)


def _summarize(state: State) -> tuple[str, Iterator[str]]:
    """Return the headline, and an iterator of candidate sentences for the note, most important first."""
    shown = state.shown
    if not shown:
        return _describe_empty(state)
    if len(shown) > 1:
        return _describe_streams(shown), _notes_for_streams(state, shown)
    stream = shown[0]
    if not stream.exists:
        return f"{short_name(stream.name)} {describe_end(stream)}, along with its messages.", iter(
            [f"To create it again: {stream_add_command(stream.name)}"]
        )
    return describe_stream(stream), _notes(state, stream)


def _describe_empty(state: State) -> tuple[str, Iterator[str]]:
    """Return the headline and note sentences for when there is no stream to show."""
    if describe_outage(state):
        return describe_outage(state), iter(["Streams appear here once a server is running."])
    name = state.of[0] if state.of else "ORDERS"
    if state.of:
        return f"There is no stream named {join_names([short_name(o) for o in state.of])}.", iter(
            [advise_missing_stream(name)]
        )
    return "There are no streams yet, so published messages are not stored.", iter(
        [f"To create one: {stream_add_command(name)}"]
    )


def describe_stream(stream: Stream, *, has_two_lines: bool = False) -> str:
    """Return the headline for a single stream: how many messages it keeps, and why the others are gone."""
    name, n, total = short_name(stream.name), stream.messages, stream.came
    if not total:
        kept = list_some([short_name(subject) for subject in stream.limits.subjects], 3)
        return f"{name} is empty. It stores messages published to {kept}." if kept else f"{name} is empty."
    if n and stream.limits.discard == "new" and stream.full:
        return _describe_full(stream)
    if not stream.record.is_complete:
        start = f"{name} holds {pluralize(n, 'message')}" if n else f"{name} is empty"
        return f"{start}, and has removed {stream.totals[1].format()}." if total > n else f"{start}."
    gone = dict(stream.reasons.most_common())
    if not n:
        if len(gone) == 1:
            (why, k) = next(iter(gone.items()))
            return f"{name} is empty: {_format_all(k)} {_reason_predicate(why, k)}."
        return first_short(
            f"{name} is empty: {_format_reasons(gone)}.",
            f"{name} is empty: {pluralize(total, 'message was', 'messages were')} stored and then removed.",
        )
    if not gone:
        if stream.limits.retention == "workqueue":
            return f"{name} keeps {_format_all(n)} until a worker acks {'it' if n == 1 else 'them'}."
        if stream.limits.retention == "interest":
            return (
                f"{name} keeps {_format_all(n)} until every consumer has acked {'it' if n == 1 else 'them'}."
            )
        if stream.refused:
            return f"{name} stores {pluralize(n, 'message')}, and rejected {format_int(stream.refused)}."
        if stream.duplicates:
            ignored = pluralize(stream.duplicates, "duplicate")
            return f"{name} stores {pluralize(n, 'message')}, and ignored {ignored}."
        return (
            f"{name} keeps {_format_all(n)} that it has stored."
            if n > 1
            else f"{name} keeps the one message that it has stored."
        )
    start = f"{name} keeps {format_int(n)} of {pluralize(total, 'message')}"
    if has_two_lines and len(gone) == 2:
        reasons = _format_reasons(gone)
        head, verb, rest = reasons.partition("removed ")
        reasons = head + verb + rest.replace("removed ", "")
        if len(start + reasons) <= SENTENCE + 10:
            return f"{start}: {reasons}."
    causes = join_names([f"{format_int(k)} {_reason_predicate(why, k)}" for why, k in gone.items()])
    return first_short(
        f"{start}, because {causes}.",
        f"{start}: {_format_reasons(gone)}.",
        f"{start}: {pluralize(total - n, 'was', 'were')} "
        f"removed{' for several reasons' if len(gone) > 1 else ''}.",
    )


def _format_all(n: int) -> str:
    """Return "all 5 messages", "both messages" or "its only message", depending on `n`."""
    return f"all {format_int(n)} messages" if n > 2 else "both messages" if n == 2 else "its only message"


def _reason_predicate(why: str, n: int) -> str:
    """Return the predicate for `n` messages removed for reason `why`, such as "were purged"."""
    phrase = LONG_REASONS.get(why, short_name(why, 20))
    if n == 1:
        phrase = phrase.replace("their", "its")
    if why not in ("max_age", "ttl", "no interest") and n:
        return f"{'was' if n == 1 else 'were'} {phrase}"
    return phrase


def _format_reasons(gone: dict[str, int]) -> str:
    """Return removal counts by reason as text, e.g. "4 removed by max_msgs, 2 deleted"."""
    phrases = {why: LONG_REASONS.get(why, short_name(why, 20)) for why in gone}
    return ", ".join(
        f"{format_int(k)} {phrases[why].replace('their', 'its') if k == 1 else phrases[why]}"
        for why, k in gone.items()
    )


def _describe_full(stream: Stream) -> str:
    """Return the headline for a full stream with discard "new": its size, what it refuses, and until when."""
    name = short_name(stream.name)
    size = f"{format_int(stream.messages)} of {format_int(stream.limits.msgs)}"
    if stream.full == "max_bytes":
        size = f"{format_used(stream)} of {format_bytes(stream.limits.bytes)}"
    shut = [a.subject for a in reversed(stream.answers.values()) if a.what == "refused"]
    shut = [s for s in (shut or stream.per_subject) if not stream.lets_in(s)]
    refusal = f"rejects {short_name(shut[0])}" if shut else "rejects new subjects"
    if not stream.limits.per_subject and stream.refused == 0:
        refusal = "rejects new messages"
    due = next_to_expire(stream)
    until = (
        f" until message {format_int(due.seq)} expires" if due is not None else " until a message is removed"
    )
    start = f"{name} is full ({size}) and {refusal}"
    return first_short(f"{start}{until}.", f"{start}.", f"{name} is full ({size}).")


def _format_share(stream: Stream) -> str:
    """Return a predicate such as "keeps 3 of 5", or "is empty" if the stream has never stored a message."""
    return (
        f"keeps {format_int(stream.messages)} of {stream.totals[0].format()}" if stream.came else "is empty"
    )


def _rank_by_removals(streams: list[Stream]) -> list[Stream]:
    """Return the streams by the share of their messages that is gone, most first; [] if none is gone."""
    shares = {s.name: (s.came - s.messages) / max(s.came, 1) if s.exists else 1 for s in streams}
    return sorted(streams, key=lambda s: -shares[s.name]) if max(shares.values()) > 0 else []


def _describe_fate(stream: Stream) -> str:
    return describe_stream(stream) if stream.exists else f"{short_name(stream.name)} {describe_end(stream)}."


def _describe_streams(streams: list[Stream]) -> str:
    """Return the headline for several streams: that of the one that keeps least, or what they share."""
    if ranked := _rank_by_removals(streams):
        return _describe_fate(ranked[0])
    total = sum(s.messages for s in streams)
    verb = "keep all they have stored:" if all(s.record.is_complete for s in streams) else "hold"
    predicate = f"{verb} {pluralize(total, 'message')}" if total else "are empty"
    names = join_names([short_name(s.name) for s in streams])
    return first_short(f"{names} {predicate}.", f"{len(streams)} streams {predicate}.")


def _notes_for_streams(state: State, streams: list[Stream]) -> Iterator[str]:
    """Yield note sentences for several streams: outages, the other streams, retention and origins.

    The first is "" if nothing is stale.
    """
    yield describe_stale(state, streams)
    if len(streams) <= MAX_CARDS and (others := _rank_by_removals(streams)[1:]):
        fates = " ".join(map(_describe_fate, others))
        shares = (f"{short_name(s.name)} {_format_share(s) if s.exists else describe_end(s)}" for s in others)
        yield fates if len(fates) <= NOTE else first_short(f"{', '.join(shares)}.", "")
    if (
        len({s.totals[0] for s in streams}) == 1
        and streams[0].record.is_complete
        and len({s.limits.retention for s in streams}) > 1
        and streams[0].came
    ):
        yield "Each stream received the same number of messages; its retention policy decides which it keeps."
    for s in streams:
        yield from _origin_notes(s)
    if len(streams) > MAX_CARDS:
        hidden = len(streams) - MAX_CARDS
        yield (
            f"{pluralize(hidden, 'more stream is', 'more streams are')} not shown. To show one: "
            "%natslab view stream NAME"
        )


def describe_stale(state: State, streams: list[Stream]) -> str:
    """Return a sentence that the streams' data is stale because a server or leader is unavailable, or ""."""
    existing = [stream for stream in streams if stream.exists]
    outage = describe_outage(state) or describe_staleness(
        state, [s.place for s in existing], [s.name for s in existing]
    )
    noun = "the stream" if len(streams) == 1 else "the streams"
    return (
        outage
        and f"{outage.removesuffix('.').partition(', so ')[0]}, so this is the last reported state of {noun}."
    )


def _origin_notes(stream: Stream) -> Iterator[str]:
    """Yield a sentence on the stream that this one mirrors, and one on those that it sources, if any."""
    if stream.limits.mirror:
        yield f"{short_name(stream.name)} is a mirror of {short_name(stream.limits.mirror)}."
    if stream.limits.sources:
        origins = list_some([short_name(s) for s in stream.limits.sources], 4)
        yield f"{short_name(stream.name)} sources messages from {origins}."


def _notes(state: State, stream: Stream) -> Iterator[str]:
    """Yield note sentences for a single stream, most important first; the first may be empty."""
    limits = stream.limits
    yield describe_stale(state, [stream])
    yield from _origin_notes(stream)
    displaced = [g for g in reversed(stream.gone[-20:]) if g.why == "max_msgs_per_subject"]
    for gone in displaced[:1]:
        if not ((successor := gone.successor) and gone.subject and limits.per_subject):
            continue
        subject = short_name(gone.subject)
        if stream.full and limits.discard == "new":
            detail = f"message {format_int(successor)} replaced message {format_int(gone.seq)}"
            yield f"{subject} is still accepted because it is at its per-subject limit: {detail}."
        else:
            lead = (
                "Each subject keeps only its newest "
                f"{'message' if limits.per_subject == 1 else pluralize(limits.per_subject, 'message')}"
            )
            arrival = f"message {format_int(successor)} on {subject}"
            yield f"{lead}: {arrival} replaced message {format_int(gone.seq)}."
    gap, duplicate, refused = latest_incidents(stream)
    if duplicate is not None:
        yield f"A message with the same Nats-Msg-Id as message {format_int(duplicate.seq)} was not stored."
    if refused is not None and not (stream.full and limits.discard == "new"):
        yield (
            f"A message on {short_name(refused.subject)} was rejected: {refusal_reason(refused)} "
            f"(error {refused.code})."
        )
    yield from _retention_notes(stream)
    if gap is not None:
        yield f"Message {format_int(gap.seq)} was deleted, and its sequence number is never reused."
    if not stream.record.is_complete:
        yield "Some of its sequence numbers have no message, and natslab does not know whether they ever had."
    elif skipped := stream.record.drops.get(SKIPPED):
        yield f"It has skipped {pluralize(skipped, 'sequence number')} without storing a message."
    if limits.replicas == 1 and stream.place and len(state.servers) > 1:
        yield f"Its only replica is on {short_name(stream.place)}."
    if stream.by_events:
        cause = (
            "The stream is stored in memory"
            if limits.storage == "memory"
            else "The stream's files cannot be read"
        )
        yield f"{cause}, so this view is reconstructed from events."
    if stream.came and not stream.messages:
        rule = "" if stream.record.reused else "; sequence numbers are never reused"
        yield f"The next message gets sequence {format_int(stream.record.last + 1)}{rule}."
    if stream.full and limits.discard == "old" and limits.retention == "limits":
        yield "The stream is full, so each new message removes the oldest."
    if not stream.came and limits.mirror:
        yield "It accepts no direct publishes and only copies messages from its origin."
    elif not stream.came and limits.subjects:
        yield "Publish with -J to get a PubAck when the message is stored."
    elif limits.retention == "limits" and stream.readers:
        n = len(stream.readers)
        yield (
            f"It has {spell_number(n)} consumer{'s' if n > 1 else ''}; consuming does not remove messages."
        )
    elif limits.retention == "limits" and not stream.reasons:
        yield "It keeps messages whether or not they are consumed."


def latest_incidents(stream: Stream) -> tuple[Gone | None, Answer | None, Answer | None]:
    """Return the latest (deletion that left a gap, duplicate, refusal) of a stream; each may be None."""
    gap = next((g for g in reversed(stream.gone) if g.why == "deleted" and g.seq > stream.first), None)
    answers = list(reversed(stream.answers.values()))
    duplicate = next((a for a in answers if a.what == "duplicate"), None)
    return gap, duplicate, next((a for a in answers if a.what == "refused"), None)


def _retention_notes(stream: Stream) -> Iterator[str]:
    """Yield a sentence on what a work queue or interest stream's messages wait for.

    Yield nothing for limits retention or an empty work queue.
    """
    limits, readers = stream.limits, list(stream.readers.values())
    names = join_names([short_name(r.name) for r in readers[:4]]) if readers else ""
    if limits.retention == "workqueue":
        if not readers and stream.messages:
            yield "A work queue keeps messages until a consumer acks them, and this one has no consumers."
        elif stream.messages and readers:
            yield f"{describe_jobs(stream)}."
    elif limits.retention == "interest":
        if not readers:
            yield "There are no consumers, so new messages get a PubAck but are not kept."
        elif readers[1:] and any(reader.filters for reader in readers):
            yield "A message is removed when every consumer whose filter matches it has acked it."
        elif len(readers) == 1:
            yield f"A message is removed when {names} has acked it."
        elif len(readers) == 2:
            yield f"A message is removed when both {names} have acked it."
        else:
            yield f"A message is removed when all {len(readers)} consumers have acked it."


def next_to_expire(stream: Stream) -> Slot | None:
    """Return the stored message that max_age or its TTL removes first, or None if none expires."""
    aging = bool(stream.limits.age)
    due = [s for s in stream.slots.values() if s.ttl > 0 or (aging and s.ttl == 0)]
    return min(due, key=lambda s: (stream.expires(s), s.seq)) if due else None
