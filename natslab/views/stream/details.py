"""Sections of the stream view: how full a stream is, its subjects, and the latest replies to publishers."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from natslab._util.text import command, format_int, pluralize, quoted
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.scene import Action
from natslab.drawing.text import short_name
from natslab.views import _parts as parts
from natslab.views._counts import Count
from natslab.views.stream.phrases import (
    describe_other_subjects,
    format_answer,
    format_bytes,
    format_duration,
    format_limits,
    format_used,
)
from natslab.views.stream.plan import assign_shelves
from natslab.views.stream.reasons import LONG_REASONS
from natslab.views.stream.state import DEFAULT_WINDOW, Answer, State, Stream
from natslab.views.stream.summary import next_to_expire

MAX_ANSWERS = 4


def draw_details(state: State, stream: Stream, shelves: Collection[str]) -> Element:
    """Return a stream's sections. `shelves` are the subjects that its card already shows."""
    name, is_alone = stream.name, len(state.shown) == 1
    gauges = boxes.columns(*_draw_gauges(state, stream), min_width=200, gap=24)
    facts = [boxes.text(key, text, parts.REMARK) for key, text in _list_facts(state, stream)]
    title = "Limits" if is_alone else f"Limits of {name}"
    limits = parts.section(
        f"limits/{name}",
        title,
        gauges,
        boxes.stack(*facts, gap=2),
        remark=f"retention: {format_limits(stream)}",
        gap=8,
    )
    if not is_alone:
        return limits
    subjects = list(_draw_subjects(stream, shelves))
    answers = [_draw_answer(stream, each) for each in list(stream.answers.values())[-MAX_ANSWERS:]]
    return boxes.stack(
        limits,
        parts.section(f"subjects/{name}", "Subjects", *subjects) if subjects else None,
        parts.section(f"answers/{name}", "Latest replies to publishers", *answers) if answers else None,
        gap=0,
    )


def _draw_gauges(state: State, stream: Stream) -> Iterator[Element]:
    """Yield the stream's messages and bytes, and its other limited quantities, each with a bar if limited."""
    limits, count, readers = stream.limits, stream.messages, len(stream.readers)
    size = stream.bytes if stream.record.is_report_current else 0
    rows = [
        ("messages", "max-msgs", count, limits.msgs, format_int(count), format_int(limits.msgs)),
        ("bytes", "max-bytes", size, limits.bytes, format_used(stream), format_bytes(limits.bytes)),
    ]
    if limits.consumers:
        rows.append(
            ("consumers", "max-consumers", readers, limits.consumers, str(readers), str(limits.consumers))
        )
    for name, flag, used, limit, value, maximum in rows:
        key, suffix = f"gauge/{stream.name}/{name}", f" of {maximum}" * bool(limit)
        number = boxes.text(f"{key}/value", [(value, "t13 w6 num"), (suffix, "t13 ink2 num")])
        bar = parts.bar(f"{key}/bar", used / limit, "ink2", (0, 1)) if limit else None
        line = command("%js stream edit", stream.name, flags=f"--{flag} …")
        title = f"{name}: {value}{suffix or ', no limit'}. To change it: {line}"
        # At the far end of its column, the number would seem to belong to the next name.
        gauge = boxes.stack(boxes.wrap(boxes.text(f"{key}/what", name, "t13 ink2"), number), bar, gap=2)
        yield boxes.group(key, gauge, title=title, state={name: value})


def _list_facts(state: State, stream: Stream) -> Iterator[tuple[str, str]]:
    """Yield the key and text of a line each on sequences, removals, expiry and the duplicate window."""
    name, limits, last = stream.name, stream.limits, stream.record.last
    ends = f"first {format_int(stream.first)}, last {format_int(last)}"
    yield f"first/{name}", f"Sequences: {ends if stream.messages else f'next {format_int(last + 1)}'}"
    if reasons := stream.reasons.most_common():
        counts = (f"{Count(n, stream.record.is_complete).format()} {_name_reason(why)}" for why, n in reasons)
        yield f"stream/{name}/removals", f"Removed: {', '.join(counts)}"
    if slot := next_to_expire(stream):
        left = format_duration(max(0.0, stream.expires(slot) - state.now))
        yield f"expiry/{name}", f"Next to expire: message {format_int(slot.seq)}, in {left}"
    if limits.window and stream.slots and (stream.ids or limits.window != DEFAULT_WINDOW):
        oldest = next((seq for seq, each in stream.slots.items() if each.t >= state.now - limits.window), 0)
        scope = f"covers message {format_int(oldest)} and later ones" if oldest else "has passed for all"
        yield f"window/{name}", f"The duplicate window of {format_duration(limits.window)} {scope}"


def _name_reason(why: str) -> str:
    """Return the words that follow a number of removed messages, such as "by max_msgs" or "purged"."""
    return LONG_REASONS.get(why, why).removeprefix("removed ")


def draw_shelf_heading(stream: Stream, subject: str, *, has_count: bool = True) -> Element:
    """Return a subject with the number of its messages, and an action that purges them."""
    key, count, limit = (
        f"shelf/{stream.name}/{subject}",
        stream.count_subject(subject),
        stream.limits.per_subject,
    )
    size = count.format("message") if count.n or count.is_exact else "count unknown"
    if limit and count.is_exact:
        size = f"{format_int(count.n)} of {pluralize(limit, 'message')}"
    text = size * bool(has_count or limit) + ", rejects more" * (not stream.lets_in(subject) and has_count)
    line = boxes.spread(
        boxes.text(f"{key}/name", subject, parts.SUBJECT), boxes.text(f"{key}/size", text, parts.COUNT)
    )
    purge = command("js stream purge", stream.name, flags=f"--subject {quoted(subject)} -f")
    details = {"messages": count.n if count.is_exact else "?", "accepts": stream.lets_in(subject)}
    actions = [Action(purge, f"Purge {short_name(subject)}")]
    return boxes.group(key, line, title=f"{short_name(subject)}: {size}.", state=details, actions=actions)


def _draw_subjects(stream: Stream, shelves: Collection[str]) -> Iterator[Element]:
    named, rest = assign_shelves(stream)
    yield from (draw_shelf_heading(stream, subject) for subject in named if subject not in shelves)
    if rest:
        key, (name, count) = f"shelf/{stream.name}", describe_other_subjects(stream, named, rest)
        text = boxes.text(f"other/{stream.name}/size", pluralize(count, "message"), parts.COUNT)
        yield boxes.group(key, boxes.spread(boxes.text(f"other/{stream.name}", name, parts.REMARK), text))


def _draw_answer(stream: Stream, answer: Answer) -> Element:
    """Return the server's latest reply to a publish on one subject."""
    key, text = f"reply/{stream.name}/{answer.subject}", format_answer(answer)
    if displaced := [
        gone.seq for gone in stream.gone[-20:] if answer.what == "stored" and gone.successor == answer.seq
    ]:
        text += f", replaced {format_int(displaced[-1])}"
    classes = "t12 w6" if answer.what == "refused" else parts.REMARK
    line = boxes.spread(
        boxes.text(f"{key}/name", answer.subject, parts.SUBJECT), boxes.text(f"{key}/why", text, classes)
    )
    client = f" to {short_name(answer.client)}" * bool(answer.client)
    title = f"The server's reply{client} for {short_name(answer.subject)}: {text}."
    details = {"answer": answer.what, "seq": answer.seq, "code": answer.code}
    light = [f"msg/{stream.name}/{answer.seq}"] * bool(answer.seq)
    return boxes.group(
        f"answer/{stream.name}/{answer.subject}", line, title=title, state=details, light=light
    )
