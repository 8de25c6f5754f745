"""Sections of the acks view: the server's counters, and the selected message with its ack subject."""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.text import command, format_int, format_interval, format_wait
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.text import short_name
from natslab.tape.ledger.records import Attempt, Cell, Consumer
from natslab.tape.ledger.settle import MAX_IN_PROGRESS_ACKS
from natslab.views import _parts as parts
from natslab.views._consumer_rows import COLOURS
from natslab.views._message_rows import EXCLUDED, find_known_status
from natslab.views.acks import analysis
from natslab.views.acks.controls import ack_actions
from natslab.views.acks.phrases import format_attempt
from natslab.views.acks.state import State
from natslab.views.acks.timeline import draw_attempts

_TOKENS = ("ack subject", "stream", "consumer", "attempt", "sequence", "delivery", "timestamp, ns", "pending")


def _draw_figure(key: str, name: str, value: str, classes: str, warning: str = "") -> Element:
    """Return a value over its name."""
    lines = (
        boxes.text(f"{key}/n", value, classes),
        boxes.text(f"{key}/word", name, "t12 ink3"),
        parts.chip(f"{key}/delta", warning, "edge dead base-ground") if warning else None,
    )
    return boxes.group(key, boxes.stack(*lines, gap=0))


def draw_counters(state: State, consumers: list[Consumer]) -> Element:
    """Return the section with each consumer's latest report and its ack settings."""
    rows = []
    for consumer in consumers:
        key, mismatches = f"says/{consumer.key}", analysis.find_mismatches(state, consumer)
        warnings = {
            analysis.COUNTERS[k]: f"this view counts {format_int(n)}" for k, (_, n) in mismatches.items()
        }
        # Where one line is too short, it breaks between the counters and the settings.
        sets = [boxes.text(f"{key}/none", "no report yet", parts.REMARK)]
        if consumer.reported_at >= 0:
            sets = [
                boxes.wrap(
                    *(
                        _draw_figure(f"{key}/{name}", name, value, "t14 w6 num", warnings.get(name, ""))
                        for name, value in figures
                    ),
                    gap=14,
                    line_gap=8,
                )
                for figures in (_list_counters(consumer), _list_settings(consumer))
            ]
        name = boxes.text(f"{key}/name", consumer.name * (len(consumers) > 1), "t13 w6")
        rows.append(boxes.stack(name, boxes.wrap(*sets, gap=28, line_gap=8)))
    return parts.section("says", "The server's counters", *rows, remark="from its latest report", gap=12)


def _list_counters(consumer: Consumer) -> Iterator[tuple[str, str]]:
    reported = consumer.reported
    yield from ((name, format_int(reported[counter])) for counter, name in analysis.COUNTERS.items())
    if consumer.push:
        yield "subscriber", "yes" if reported["bound"] else "none"
    else:
        yield "waiting pulls", format_int(reported["waiting"])


def _list_settings(consumer: Consumer) -> Iterator[tuple[str, str]]:
    if consumer.ack != "explicit":
        yield "ack_policy", consumer.ack
    if consumer.ack == "none":
        return
    if consumer.backoff:
        yield "backoff", ", ".join(f"{step:g}" for step in consumer.backoff) + " s"
    else:
        yield (
            "ack_wait",
            f"{consumer.ack_wait:g} s" if consumer.ack_wait < 120 else f"{consumer.ack_wait / 60:g} min",
        )
    for name, limit in (("max_deliver", consumer.max_deliver), ("max_ack_pending", consumer.limit)):
        yield name, format_int(limit) if limit > 0 else "no limit"


def draw_selection(state: State) -> Element | None:
    """Return the section on the selected message at its consumer; None if none is selected."""
    stream, seq, name = analysis.parse_selection(state) or ("", 0, "")
    if not name:
        return None
    consumer, key = state.consumer(stream, name), f"card/{stream}/{seq}@{name}"
    title, subject = f"Message {format_int(seq)} for {name}", state.streams[stream].subjects.get(seq, "")
    cell = consumer.cells.get(seq)
    timeline = draw_attempts(f"{key}/time", state, consumer, cell) if cell else None
    if cell is None or timeline is None:
        why = boxes.text(f"{key}/why", _explain_no_attempts(state, consumer, seq), parts.REMARK)
        return parts.section(key, title, why, remark=subject)
    lines = [
        boxes.text(f"{key}/{each.n}", _describe_attempt(consumer, cell, each, state.now), "t12")
        for each in cell.attempts
        if each.t >= 0
    ]
    replies = [parts.button(f"{key}/{action.label}", action) for action in ack_actions(consumer, cell)]
    if not replies and cell.waits and not consumer.push:
        line = command("%js consumer next", stream, name, flags="--hold")
        replies = [boxes.text(f"{key}/hint", [("To ack it yourself: ", "t12 ink3"), (line, parts.SUBJECT)])]
    rows = timeline, boxes.stack(*lines, gap=1), _draw_ack_subject(key, cell), boxes.wrap(*replies)
    return parts.section(key, title, *rows, remark=subject, gap=10)


def _explain_no_attempts(state: State, consumer: Consumer, seq: int) -> str:
    words = find_known_status(state, consumer, seq).words
    if words == "pending":
        return "It is pending: the consumer has not delivered it yet."
    if words in COLOURS:
        return f"Its state is “{words}”. natslab has no record of its deliveries."
    if words == EXCLUDED:
        return "The consumer's filter or start excludes it."
    return "natslab does not know its state at this consumer." if words else "It is not in the stream."


def _describe_attempt(consumer: Consumer, cell: Cell, attempt: Attempt, now: float) -> str:
    """Return a line about one delivery, such as "Attempt 1 of 3 to w1: +WPI, +ACK after 2.5 s"."""
    restarts = f"+WPI ×{len(attempt.wpi)}" + " or more" * (len(attempt.wpi) >= MAX_IN_PROGRESS_ACKS)
    steps = [restarts if attempt.wpi[1:] else "+WPI"] * bool(attempt.wpi)
    wait = consumer.wait(attempt.n)
    is_overdue = attempt is cell.last and consumer.shown(cell, now) == "expired"
    if attempt.timed_out_at or attempt.end == "expired" or is_overdue:
        steps.append(f"{'backoff' if consumer.backoff else 'ack_wait'} of {format_interval(wait)} expired")
    after = f" after {format_wait(round(max(0.0, attempt.ended - attempt.t) * 1e9))}"
    after = f" by {attempt.by}" * (attempt.by not in ("", attempt.client)) + after
    if attempt.end == "nak":
        steps.append(f"-NAK{after}" + f", delay {format_interval(attempt.delay)}" * bool(attempt.delay))
    elif attempt.end == "terminated":
        steps.append(f"+TERM{after}" + f": {short_name(attempt.reason, 60)}" * bool(attempt.reason))
    elif attempt.end == "removed":
        steps.append("removed from the stream")
    elif attempt.end == "acked" and consumer.ack == "none":
        steps.append("needed no ack")
    elif attempt.end == "acked":
        steps.append("no longer pending" if consumer.certain_state(cell) == "settled" else f"+ACK{after}")
    elif attempt is cell.last and cell.state == "flight" and not is_overdue:
        steps.append(f"{format_interval(wait)} to ack")
    receiver = f" to {'you' if attempt.client == 'hold' else attempt.client}" * bool(attempt.client)
    return f"Attempt {format_attempt(consumer, attempt.n)}{receiver}: {', '.join(steps) or 'no reply seen'}"


def _draw_ack_subject(key: str, cell: Cell) -> Element:
    """Return the latest ack subject token by token, or a note if it was not seen."""
    subject = next((each.reply for each in reversed(cell.attempts) if each.reply), "")
    if len(tokens := subject.split(".")) != len(_TOKENS) + 1:
        return boxes.text(f"{key}/unseen", subject or "The ack subject was not observed.", "t12 ink3")
    tokens[:2] = [".".join(tokens[:2])]
    figures = (
        _draw_figure(f"{key}/token/{i}", name, token + "." * (name != _TOKENS[-1]), parts.SUBJECT)
        for i, (token, name) in enumerate(zip(tokens, _TOKENS, strict=True))
    )
    return boxes.wrap(*figures, gap=14, line_gap=6)
