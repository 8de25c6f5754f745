"""The acks view as text: the headline and the note that `describe` returns."""

from __future__ import annotations

from natslab._util.text import command, format_int, join_names, natural_key, pluralize
from natslab.drawing.text import first_fitting, short_name
from natslab.tape.ledger.cache import with_render_scope
from natslab.tape.ledger.records import Consumer
from natslab.tape.ledger.stream import Stream
from natslab.views._contract import (
    advise_missing_stream,
    describe_outage,
    describe_staleness,
)
from natslab.views.acks import analysis
from natslab.views.acks.phrases import TEXT_COUNTERS, format_messages
from natslab.views.acks.plan import Plan, build_plan
from natslab.views.acks.state import State, Totals, compute_totals, is_certainly_stored, unsettled_cells


@with_render_scope
def describe(state: State) -> tuple[str, str]:
    """Return the headline and the note about what matters most now, without times."""
    plan = build_plan(state)
    if plan is None:
        return _describe_empty(state)
    consumers = plan.consumers
    names = [c.stream for c in consumers[:1]] + [c.key for c in consumers]
    stale_note = describe_staleness(state, [c.place for c in consumers], names)
    checks = [_describe_blocked, _describe_mismatch, _describe_stuck, _describe_full, describe_reset]
    if stale_note:  # while no server responds, deadlines and counters prove nothing
        checks = [_describe_blocked, _describe_full]
    if problem := next(filter(None, (check(state, each) for check in checks for each in consumers)), None):
        sentence, note = problem[0], f"{problem[1]} {_describe_deadline(state, consumers)}".strip()
    else:
        sentence, note = _describe_healthy(state, plan, consumers)
    return sentence, stale_note or note


def _describe_blocked(state: State, consumer: Consumer) -> tuple[str, str] | None:
    """Return (headline, note) about exhausted messages above the ack floor, or None if there are none."""
    seqs = analysis.blocking_seqs(consumer)
    if not seqs:
        return None
    name, single = short_name(consumer.name), len(seqs) == 1
    used = {consumer.cells[s].attempt for s in seqs}
    attempts = (
        f"all {max(used)} delivery attempts"
        if len(used) == 1 and max(used) > 1
        else "the only delivery attempt"
    )
    if len(used) > 1:
        attempts = "all delivery attempts"
    it, stays = ("it", "it remains") if single else ("them", "they remain")
    lead = f"{format_messages(seqs)} used {attempts}"
    is_kept = all(is_certainly_stored(state.streams[consumer.stream], seq) for seq in seqs)
    sentence = first_fitting(
        *[f"{lead}: {stays} in the stream, but {name} will not redeliver {it}."] * is_kept,
        f"{lead}, so {name} will not redeliver {it}.",
        f"{lead} on {name}.",
    )
    ahead = analysis.count_acked_ahead(consumer)
    if seqs[0] != consumer.floor + 1:
        return sentence, ""
    blocker = "It" if single else f"Message {format_int(seqs[0])}"
    note = f"{blocker} also keeps {name}’s ack floor at {format_int(consumer.floor)}"
    if ahead:
        note += f", although {pluralize(ahead, 'later message is', 'later messages are')} acked"
    return sentence, note + "."


def _describe_mismatch(state: State, consumer: Consumer) -> tuple[str, str] | None:
    """Return (headline, note) about the first counter on which server and cells differ, or None."""
    mismatches = analysis.find_mismatches(state, consumer)
    if not mismatches:
        return None
    key, (server, cells) = next(iter(mismatches.items()))
    return (
        f"The server reports {format_int(server)} {TEXT_COUNTERS[key]} for "
        f"{short_name(consumer.name)}, but this view counts {format_int(cells)}.",
        "The reason for the difference is unknown.",
    )


def _describe_stuck(state: State, consumer: Consumer) -> tuple[str, str] | None:
    """Return (headline, note) about messages due for redelivery while no client pulls, or None."""
    cells = analysis.stuck_cells(state, consumer)
    if not cells:
        return None
    name, seqs = short_name(consumer.name), [c.seq for c in cells]
    single = len(seqs) == 1
    if all(consumer.last_chance(c) for c in cells):
        outcome = f"{name} will report max_deliver at the next pull."
        attempts = (
            "the only delivery attempt"
            if cells[0].attempt == 1
            else f"all {cells[0].attempt} delivery attempts"
        )
        lead = f"{format_messages(seqs)} used {attempts} without an ack"
        sentence = first_fitting(f"{lead}; {outcome}", f"{lead}.")
        return sentence, "" if sentence.endswith(outcome) else outcome
    cells = [c for c in cells if not consumer.last_chance(c)]
    seqs, single = [c.seq for c in cells], len(cells) == 1
    timed_out = any(consumer.shown(c, state.now) == "expired" for c in cells)
    return (
        f"{format_messages(seqs)} {'is' if single else 'are'} due for redelivery, but {name} last reported "
        "no waiting pull.",
        "ack_wait expired without an ack. Redelivery happens at the next pull request."
        if timed_out
        else "Redelivery happens at the next pull request.",
    )


def _describe_full(state: State, consumer: Consumer) -> tuple[str, str] | None:
    """Return (headline, note) if the consumer is at or over max_ack_pending, else None."""
    if not analysis.is_full(consumer):
        return None
    waiting = compute_totals(state, consumer).stored
    backlog = f"; {pluralize(waiting, 'message is', 'messages are')} waiting" if waiting else ""
    needed = consumer.pending - consumer.limit + 1
    if needed > 1:
        return (
            f"{short_name(consumer.name)} is over max_ack_pending: {format_int(consumer.pending)} acks are "
            f"pending, and the limit is {format_int(consumer.limit)}.",
            f"New deliveries resume after {format_int(needed)} more acks{backlog}.",
        )
    return (
        f"{short_name(consumer.name)} has reached max_ack_pending, with {format_int(consumer.pending)} of "
        f"{pluralize(consumer.limit, 'ack')} pending.",
        f"New deliveries resume after the next ack{backlog}.",
    )


def describe_reset(state: State, consumer: Consumer) -> tuple[str, str] | None:
    """Return (headline, note) if the consumer has delivered nothing since it was reset, else None."""
    if not consumer.resumes or consumer.dseq:
        return None
    return (
        f"{short_name(consumer.name)} was reset, so its ack floor is {format_int(consumer.floor)}.",
        "It has forgotten its deliveries and acks, and resumes with the message after the ack floor.",
    )


def _describe_deadline(state: State, consumers: list[Consumer]) -> str:
    """Return a sentence naming the consumers' next ack deadline, or ""."""
    ends = [
        (soonest[0], c, soonest[1])
        for c in consumers
        if (soonest := analysis.next_deadline(state, c)) is not None
    ]
    if not ends:
        return ""
    _, consumer, cell = min(ends, key=lambda e: (e[0], e[2].seq))
    owner = f" on {short_name(consumer.name)}" if len(consumers) > 1 and consumer is not consumers[0] else ""
    return f"Next ack deadline: message {format_int(cell.seq)}{owner}."


def _describe_healthy(state: State, plan: Plan, consumers: list[Consumer]) -> tuple[str, str]:
    """Return (headline, note) for consumers without problems: acks pending, nothing delivered, or done."""
    consumers = [*consumers, *plan.more]  # the sentences are about those that are not drawn, too
    waiting = [c for c in consumers if c.pending]
    if waiting:
        parts = [f"{short_name(c.name)} is waiting for {pluralize(c.pending, 'ack')}" for c in waiting]
        variants = [
            [*parts[:k], *(["other consumers are waiting too"] if len(parts) > k else [])] for k in (3, 2, 1)
        ]
        delayed = [
            c.seq
            for c in unsettled_cells(waiting[0])
            if c.state == "nak" and c.last is not None and c.last.delay and not waiting[0].last_chance(c)
        ]
        note = _describe_deadline(state, consumers)
        if not note and delayed:
            note = f"{format_messages(sorted(delayed))} will be redelivered after the nak delay."
        return first_fitting(*(f"{join_names(variant)}." for variant in variants)), note
    totals = [(c, compute_totals(state, c)) for c in consumers]
    exhausted = [c for c, t in totals if t.exhausted]
    ends = [
        word
        for word, present in (
            ("acked", any(t.acked for _, t in totals)),
            ("terminated", any(t.terminated for _, t in totals)),
            ("removed from the stream", any(t.removed for _, t in totals)),
        )
        if present
    ]
    is_unknown = any(t.unknown for _, t in totals)
    done, all_done = (f"{verb} {' or '.join(ends) or 'acked'}" for verb in ("was", "were"))
    if is_unknown or not (ends or exhausted):
        done, all_done = "is no longer pending", "are no longer pending"
    backlogged = [(c, t) for c, t in totals if t.stored]
    if not any(c.dseq or c.cells for c in consumers):
        return _describe_unused(plan.stream, totals)
    names = sorted((short_name(c.name) for c in consumers), key=natural_key)
    owner = join_names(names) if len(names) <= 3 else "the consumers"
    if len(owner) > 45:
        owner = "the consumers"
    if all(c.ack == "none" for c in consumers):
        sentence = f"No acks are required by {owner}, so a message is done as soon as it is delivered."
    elif exhausted:
        seqs, count = analysis.exhausted_seqs(exhausted[0]), compute_totals(state, exhausted[0]).exhausted
        messages = format_messages(seqs) if len(seqs) == count else pluralize(count, "message")
        rest = f"; all other delivered messages {all_done}" if len(exhausted) == 1 else ""
        sentence = f"{messages} reached max_deliver on {short_name(exhausted[0].name)}{rest}."
    else:
        sentence = f"Every message delivered by {owner} {done}."
    notes = [
        f"{pluralize(t.stored, 'message is', 'messages are')} waiting for {short_name(c.name)}"
        for c, t in backlogged[:2]
    ]
    note = f"{join_names(notes)}." if notes else "No messages are waiting."
    if is_unknown:
        note = f"natslab could not see which of them were acked. {note}"
    return sentence, note


def _describe_unused(stream: Stream, totals: list[tuple[Consumer, Totals]]) -> tuple[str, str]:
    """Return (headline, note) for consumers that have delivered nothing."""
    first, name = totals[0][0], short_name(stream.name)
    owner = f"{short_name(first.name)} has not" if len(totals) == 1 else "no consumer has"
    if not stream.messages:
        return (
            f"{name} is empty, and {owner} delivered any message.",
            "Messages appear here when you publish them.",
        )
    # With a filter, not all of them belong to the consumer.
    is_all = any(t.stored == stream.messages for _, t in totals)
    headline = f"{name} has {pluralize(stream.messages, 'message') if is_all else 'messages'}, but {owner} "
    headline += "delivered any yet."
    if not any(t.stored or c.reported.get("stored", 1) for c, t in totals):
        return headline, _explain_no_match(stream, [c for c, _ in totals])
    if first.paused:
        return headline, f"{short_name(first.name)} is paused."
    fetch = f"To fetch messages: {command('%js consumer next', first.stream, first.name)}"
    return headline, "Delivery starts as soon as a client subscribes." if first.push else fetch


def _explain_no_match(stream: Stream, consumers: list[Consumer]) -> str:
    """Return a sentence on why the server reports no pending message for consumers of a stream with some."""
    consumer = consumers[0]
    if len(consumers) > 1:
        return "None of the stored messages will be delivered by any of these consumers."
    if consumer.filters:
        filters = [short_name(f) for f in consumer.filters[:3]] + ["others"] * bool(consumer.filters[3:])
        scope = " from its start position on" if consumer.first != 1 or consumer.passed else ""
        return f"No stored message matches the consumer’s filter ({join_names(filters)}){scope}."
    if consumer.first > stream.first and not stream.within(consumer.first, stream.last):
        return (
            "The stored messages are older than the consumer’s start position, so it delivers only new "
            "messages."
        )
    return "The server reports no pending message for this consumer."


def _describe_empty(state: State) -> tuple[str, str]:
    """Return (headline, hint) for when there are no lanes: no server, stream, consumer or message."""
    if outage := describe_outage(state):
        return outage, "Consumers and their pending acks appear here once a server is running."
    if not state.streams:
        if state.of:
            return (
                f"There is no stream named {short_name(state.of[0])}.",
                advise_missing_stream(state.of[0]),
            )
        return (
            "There are no streams yet.",
            "To create one: %js stream add ORDERS --subjects 'orders.>' --defaults",
        )
    name = analysis.focused_stream(state)
    stream, title = state.streams[name], short_name(name)
    consumers = state.of_stream(name)
    if not consumers:
        if len(state.of) > 1:
            return (
                f"Stream {title} has no consumer named {short_name(state.of[1])}.",
                "To create it: "
                + command("%js consumer add", title, short_name(state.of[1]), flags="--pull --defaults"),
            )
        gone = state.deleted.get(name)
        if gone:
            return (
                f"Consumer {short_name(gone)} was deleted, so {title} has no consumers left.",
                "Its messages remain subject to the stream’s retention policy.",
            )
        return (
            f"Stream {title} has {pluralize(stream.messages, 'message')} and no consumers.",
            "A consumer tracks which messages were acked. To create one: "
            + command("%js consumer add", title, "billing", flags="--pull --defaults"),
        )
    names = [short_name(c.name) for c in consumers[:3]]
    return (
        first_fitting(
            f"Stream {title} is empty, so there is nothing for {join_names(names)} to deliver.",
            f"Stream {title} is empty.",
        ),
        "Messages appear here when you publish them.",
    )
