"""The rows of the stream view's table."""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.text import format_int, pluralize
from natslab.drawing.text import sanitize_text
from natslab.tape.ledger.cache import with_render_scope
from natslab.views._columns import list_headline_events
from natslab.views._contract import Table
from natslab.views._counts import Count
from natslab.views.stream.card import Card
from natslab.views.stream.jobs import describe_jobs
from natslab.views.stream.phrases import (
    describe_end,
    describe_other_subjects,
    describe_removal,
    describe_slot_status,
    format_answer,
    format_limits,
    format_position,
    format_storage,
)
from natslab.views.stream.plan import MAX_READERS, Column, assign_shelves, choose_columns
from natslab.views.stream.reasons import LONG_REASONS, VACANCIES
from natslab.views.stream.state import State, Stream
from natslab.views.stream.summary import MAX_CARDS, latest_incidents, next_to_expire


@with_render_scope
def table(state: State) -> Table:
    """Return the table: rows for each stream, its oldest and newest messages, and its consumers.

    A single stream also gets a row per subject; several get a totals row instead.
    """
    shown, rows, events = state.shown, [], list_headline_events(state)
    if len(shown) > 1:
        total = pluralize(sum(each.messages for each in shown), "message")
        rows.append(("streams", ["all", f"{len(shown)} streams", "", total, ""]))
    for stream in shown[:MAX_CARDS]:
        keys, cells = zip(*_list_rows(stream, _list_columns(stream, shown), len(shown) == 1), strict=True)
        rows += zip(Card(state, stream, events).find_mark_keys(keys), cells, strict=True)
    if rest := shown[MAX_CARDS:]:
        total = pluralize(sum(each.messages for each in rest), "message")
        rows.append(("more/streams", [f"{len(rest)} more", "", "", total, ""]))
    columns = ["stream", "item", "subject", "state", "details"]
    return Table(columns, [cells for _, cells in rows], [key for key, _ in rows])


def _list_columns(stream: Stream, shown: list[Stream]) -> list[Column]:
    """Return the messages and ranges that get a row. Several streams, or long sequence numbers, get fewer."""
    max_count, max_digits, lead = 24, 72, 3
    if len(shown) > 1:
        lists = [choose_columns(each, 13, 2) for each in shown[:MAX_CARDS]]
        are_short = all(len(each) <= 10 and all(c.kind != "rest" for c in each) for each in lists)
        max_count, max_digits, lead = (13, 41, 2) if are_short or len(shown) > 4 else (24, 100, 2)
    return choose_columns(
        stream, max(4, min(max_count, int(max_digits / (len(str(stream.last)) + 0.6)))), lead
    )


def _list_rows(stream: Stream, columns: list[Column], large: bool) -> Iterator[tuple[str, list[str]]]:
    """Yield (mark key, cells) for a stream, its shelves (if `large`), its columns and its consumers."""
    name = sanitize_text(stream.name)
    if not stream.exists:
        yield (
            f"stream/{stream.name}",
            [
                name,
                "stream",
                "",
                "lost" if stream.lost else "deleted",
                describe_end(stream) if stream.lost else "",
            ],
        )
        return
    received, removed = stream.totals
    why = ", ".join(
        f"{Count(n, removed.is_exact).format()} {LONG_REASONS.get(w, w)}"
        for w, n in stream.reasons.most_common()
    )
    totals = f"{received.format()} received; " if stream.came else ""
    if totals and (removed.n or removed.is_exact):
        totals = f"{received.format()} received, {removed.format()} removed; "
    deleted, duplicate, refused = latest_incidents(stream)
    due = next_to_expire(stream)
    why += f"; {format_int(due.seq)} expires next" if due is not None else ""
    why += f"; last deleted {format_int(deleted.seq)}" if deleted is not None else ""
    why += f"; {format_answer(duplicate)}" if duplicate is not None else ""
    why += f"; {format_answer(refused)}" if refused is not None else ""
    ends = f"next {format_int(stream.record.last + 1)}; "
    if stream.messages:
        ends = f"first {format_int(stream.first)}, last {format_int(stream.record.last)}; "
    if stream.limits.retention == "workqueue" and stream.messages and stream.readers:
        why += f"; {describe_jobs(stream)}"
    why = why.removeprefix("; ")
    mismatch = f"; this view counts {format_int(stream.messages - stream.differs)}" if stream.differs else ""
    yield f"stream/{stream.name}", [
        name, format_limits(stream), ", ".join(sanitize_text(s) for s in stream.limits.subjects),
        format_storage(stream) + mismatch, f"{totals}{ends}{why}".rstrip("; "),
    ]  # fmt: skip
    if large:
        named, rest = assign_shelves(stream)
        for subject in named:
            answer = stream.answers.get(subject)
            count = stream.count_subject(subject)
            limit = f" of {format_int(stream.limits.per_subject)}" if stream.limits.per_subject else ""
            yield f"shelf/{stream.name}/{subject}", [
                name, "subject", sanitize_text(subject),
                f"{count.format()}{limit}" if count.n or count.is_exact else "unknown",
                f"last reply: {format_answer(answer)}" if answer else "",
            ]  # fmt: skip
        if rest:
            caption, n = describe_other_subjects(stream, named, rest)
            yield f"shelf/{stream.name}", [name, "subject", caption, format_int(n), ""]
    subjects = {g.seq: g.subject for g in stream.gone if g.seq == g.last}
    for c in columns:
        if c.kind == "slot" and c.first in stream.slots:
            slot = stream.slots[c.first]
            yield (
                f"msg/{stream.name}/{c.first}",
                [
                    name,
                    str(c.first),
                    sanitize_text(slot.subject),
                    "stored",
                    describe_slot_status(stream, slot),
                ],
            )
        elif c.kind == "gone":
            subject = subjects.get(c.first, "")
            yield (
                f"msg/{stream.name}/{c.first}",
                [name, str(c.first), sanitize_text(subject), *_describe_vacancy(stream, c)],
            )
        else:
            state = ["not shown", ""] if c.kind == "rest" else _describe_vacancy(stream, c)
            yield f"{c.kind}/{stream.name}/{c.first}", [name, c.span, "", *state]
    for reader in list(stream.readers.values())[:MAX_READERS]:
        filters = ", ".join(sanitize_text(f) for f in reader.filters)
        cells = [name, "consumer", sanitize_text(reader.name), format_position(reader), filters]
        yield f"reader/{stream.name}/{reader.name}", cells
    if len(stream.readers) > MAX_READERS:
        yield f"reader/{stream.name}", [name, "consumer", f"{len(stream.readers) - MAX_READERS} more", "", ""]


def _describe_vacancy(stream: Stream, column: Column) -> list[str]:
    """Return the cells "state" and "details" of a column without messages."""
    gone = stream.explain_vacancy(column.first, column.last)
    return [VACANCIES[gone.why][0], ""] if gone.why in VACANCIES else ["removed", describe_removal(gone)]
