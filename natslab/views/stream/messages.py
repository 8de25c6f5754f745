"""A stream's messages as dots, with their tooltips, actions and captions."""

from __future__ import annotations

from natslab._util.text import command, format_int, pluralize
from natslab.drawing.boxes import Element
from natslab.drawing.scene import Action
from natslab.drawing.text import short_name, text_width
from natslab.views import _parts as parts
from natslab.views._columns import Column
from natslab.views._message_rows import describe_partial, draw_stored_range
from natslab.views.stream.jobs import find_wait
from natslab.views.stream.phrases import describe_removal, describe_slot_status, format_bytes, format_duration
from natslab.views.stream.reasons import LIMITS, SHORT_REASONS, VACANCIES
from natslab.views.stream.state import Slot, State, Stream

_MAX_NAME_WIDTH = 150  # in a caption, which does not wrap
_DEAD_ENDS = {"exhausted": "reached max_deliver", "consumer": "no consumer", "passed": "skipped"}


def describe_rule(stream: Stream) -> str:
    """Return the rule that applies: the limit that is reached or last acted, or else the retention policy."""
    if not stream.is_reported:
        return "its limits have not been reported yet"
    limits = stream.limits
    discard = "new messages are rejected" if limits.discard == "new" else "the oldest message is removed"
    each = "further messages are rejected" if limits.per_subject_too else "each subject keeps its newest"
    rules = {
        name: f"{name} {text}"
        for name, value, text in (
            ("max_msgs", limits.msgs, f"{format_int(limits.msgs)}: when full, {discard}"),
            ("max_bytes", limits.bytes, f"{format_bytes(limits.bytes)}: when full, {discard}"),
            ("max_age", limits.age, f"{format_duration(limits.age)}: older messages are removed"),
            ("max_msgs_per_subject", limits.per_subject, f"{format_int(limits.per_subject)}: {each}"),
        )
        if value
    }
    if active := rules.get(stream.full or (stream.gone[-1].why.removeprefix("new ") if stream.gone else "")):
        return active
    if limits.retention == "workqueue":
        return "work queue: a message is removed when a worker acks it"
    if limits.retention == "interest":
        if any(reader.filters for reader in stream.readers.values()):
            return "interest: kept until every matching consumer has acked it"
        return "interest: a message is kept until every consumer has acked it"
    return next(iter(rules.values()), "no limit on the number, total size or age of its messages")


def write_caption(state: State, stream: Stream, column: Column, has_consumer_rows: bool) -> str:
    """Return why a column's messages were removed, or what is special about them; "" if nothing is."""
    if not stream.record.within(column.first, column.last):
        gone = stream.explain_vacancy(column.first, column.last)
        if gone.why not in SHORT_REASONS:
            return VACANCIES[gone.why][0] if gone.why in VACANCIES else "removed"
        if gone.why in ("deleted", "purged", "lost"):
            return gone.why
        return f"removed{' by' if gone.why in LIMITS else ':'} {SHORT_REASONS[gone.why]}"
    if partial := describe_partial(stream.record, column):
        return partial
    if not (column.is_single and (slot := stream.slots.get(column.first))):
        return ""
    if slot.marker or slot.ttl > 0:
        return "marker" if slot.marker else f"TTL {format_duration(slot.ttl)}"
    if slot.twice:
        return pluralize(slot.twice, "duplicate")
    if stream.limits.retention == "limits":
        return "the ring shows its age" * (
            slot.seq == stream.first < 100 and stream.expires(slot) > state.now
        )
    if dead_end := _DEAD_ENDS.get(wait := find_wait(stream, slot)):
        return dead_end
    names = [
        name
        for name, each in stream.readers.items()
        if each.wants(slot.subject) and not each.settled(slot.seq)
    ]
    if has_consumer_rows or not names:
        return ""
    if stream.limits.retention == "workqueue":
        return "ack pending" if wait == "ack" else "pending" * bool(wait)
    is_named = len(names) == 1 and text_width(names[0], "t12") < _MAX_NAME_WIDTH
    return f"kept for {short_name(names[0]) if is_named else pluralize(len(names), 'consumer')}"


def draw_column(state: State, stream: Stream, column: Column) -> Element:
    """Return the dot of a stored or removed message, or of a range of them."""
    seq, key, message = column.first, f"msg/{stream.name}/{column.first}", f"{stream.name} {column.first}"
    is_vacant = not stream.record.within(column.first, column.last)
    title = _describe_vacancy(stream, column) if is_vacant else ""
    if not column.is_single:
        return draw_stored_range(stream.record, column, title)
    if is_vacant:
        details = {"seq": seq, "state": "gone", "why": stream.explain_vacancy(seq, seq).why}
        return parts.dot(key, str(seq), "ghost", title=title, state=details, message=message)
    if (slot := stream.slots.get(seq)) is None or describe_partial(stream.record, column):
        title = f"Message {seq} {'may still be' if stream.record.unlocated else 'is stored'} in the stream."
        return parts.dot(key, str(seq), "stored", title=title, message=message)
    due = stream.expires(slot)
    return parts.dot(
        key,
        str(seq),
        "stored",
        span=(slot.t, due) if due > state.now else None,
        classes="menu",
        title=_describe_slot(stream, slot, state.now),
        state={"seq": seq, "subject": short_name(slot.subject), "state": "kept"},
        light=[
            f"at/{stream.name}/{name}/{seq}" for name, each in stream.readers.items() if seq in each.hands
        ],
        message=message,
        life=[(slot.t, due or max(slot.t, state.now), "stored", "kept")],
        actions=_list_actions(stream, seq),
    )


def _list_actions(stream: Stream, seq: int) -> list[Action]:
    """Return the replies to a message if the lab holds it, and the action that deletes it."""
    hands = ((name, reader.hands.get(seq)) for name, reader in stream.readers.items())
    holders = [name for name, hand in hands if hand and hand.held and hand.state == "out"]
    replies = [
        Action(command(f"natslab {verb}", stream.name, name, seq), f"{verb} {seq}")
        for name in holders[:1]
        for verb in ("ack", "nak", "wpi", "term")
    ]
    return [*replies, Action(command("js stream rmm", stream.name, seq, flags="-f"), f"Delete message {seq}")]


def _describe_slot(stream: Stream, slot: Slot, now: float) -> str:
    """Return a stored message's tooltip."""
    sender, size = f" from {short_name(slot.client)}" if slot.client else "", pluralize(slot.size, "byte")
    text = f": “{slot.text}”" if slot.text not in ("", size) else ""
    sentences = [f"Message {slot.seq}, {short_name(slot.subject)}{sender}, {size}{text}."]
    if due := stream.expires(slot):
        age, left = (format_duration(max(0.0, seconds)) for seconds in (now - slot.t, due - now))
        sentences.append(f"It is {age} old and expires in {left}.")
    if slot.id:
        sentences.append(f"Nats-Msg-Id {short_name(slot.id)}.")
    if status := describe_slot_status(stream, slot):
        sentences.append(f"{status[0].upper()}{status[1:]}.")
    return " ".join(sentences)


def _describe_vacancy(stream: Stream, column: Column) -> str:
    """Return the tooltip of a column without messages."""
    gone = stream.explain_vacancy(column.first, column.last)
    if gone.why in VACANCIES:
        noun = "sequence" if column.is_single else "the sequences"
        return VACANCIES[gone.why][1].format(f"{noun} {column.span}")
    if not column.is_single:
        return f"Messages {column.span} were removed: {describe_removal(gone)}."
    name = next((each.subject for each in reversed(stream.gone) if each.seq == each.last == column.first), "")
    subject, inferred = (
        f", {short_name(name)}," * bool(name),
        " (inferred)" * bool(gone.inferred and gone.why),
    )
    return f"Message {column.first}{subject} was removed: {describe_removal(gone)}{inferred}."
