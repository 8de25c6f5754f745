"""Streams, buckets and object stores from counters: how much each keeps, and how near it is to a limit."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import NamedTuple

from natslab._util.text import amount, count_of, duration, size
from natslab.drawing.text import fitting, short_name
from natslab.tape.counters import Stream, own, parent
from natslab.views._counters import consumers
from natslab.views._counters.sheet import KEPT, ROOM, USED, Row, Sheet, phrase, unreported
from natslab.views._counters.state import State, named


class Kind(NamedTuple):
    """What a stream is used as."""

    prefix: str
    noun: str
    item: str  # what a message is to it
    about: Callable[[Stream], str]
    unknown: str


class Limit(NamedTuple):
    """One limit of a stream, and the share of it that is used."""

    share: float
    name: str
    words: str


def stream(state: State) -> Sheet:
    """All streams; of one also its limits and consumers."""
    unknown = "Counters do not tell what a message says, or why one is gone."
    return _sheet(state, Kind("", "stream", "message", _subjects, unknown))


def kv(state: State) -> Sheet:
    """Key-value buckets."""
    unknown = "Keys and values are not read. A deleted key counts for as long as its marker is kept."
    return _sheet(state, Kind("KV_", "bucket", "revision", _keys, unknown))


def objects(state: State) -> Sheet:
    """Object stores."""
    unknown = "Counters do not tell which objects there are, or whether they are whole."
    return _sheet(
        state, Kind("OBJ_", "object store", "message", lambda _: "chunks and meta records", unknown)
    )


def _subjects(one: Stream) -> str:
    fed = " ".join(one.subjects) or ", ".join(f"copies {origin.stream}" for origin in one.origins[:3])
    return phrase(one.sealed and "sealed", one.retention != "limits" and one.retention, fed)


def _keys(one: Stream) -> str:
    history = one.max_msgs_per_subject
    return phrase(count_of(one.num_subjects, "key"), history and f"history {history}")


def _sheet(state: State, kind: Kind) -> Sheet:
    words = [word.partition("/")[0] for word in state.of]  # of BUCKET/KEY
    found = [
        one
        for name, one in state.streams.items()
        if own(name).startswith(kind.prefix) and named(f"{parent(name)}.{_title(one, kind)}", words)
    ]
    if not found:
        return unreported(kind.noun, words)
    sheet = Sheet("", kind.unknown, legend={KEPT: "kept, to scale by bytes"})
    largest = max(one.bytes for one in found)
    sheet.rank(
        found,
        lambda one: (
            bool(one.leader),
            not _refuses(one),
            one.name not in state.troubles,
            -one.bytes,
            one.name,
        ),
        lambda one: _row(state, one, kind, largest),
    )
    kept = f"{count_of(sum(one.messages for one in found), kind.item)}, {size(sum(s.bytes for s in found))}"
    first = sheet.rows[0]
    name = short_name(first.name, 24)
    if len(found) == 1:
        said = f"{name} keeps {kept}."
        _details(state, found[0], sheet)
    else:
        said = f"{count_of(len(found), kind.noun)} keep {kept}."
        sheet.total = phrase(count_of(len(found), kind.noun), kept, "those in trouble first, then by size")
    if unled := sum(not one.leader for one in found):
        sheet.sentence = f"No leader answers for {name}{' and others' if unled > 1 else ''}."
    elif first.alarm and not first.finding:
        full = f"{name} is full, and refuses more."
        sheet.sentence = fitting(f"{said} {full if found[1:] else 'It is full, and refuses more.'}", full)
    else:
        sheet.sentence = fitting(said, f"{kept} are kept.")
    return sheet


def _title(one: Stream, kind: Kind) -> str:
    return own(one.name).removeprefix(kind.prefix)


def _refuses(one: Stream) -> bool:
    mean = one.bytes / max(1, one.messages)
    if one.sealed:  # an archive
        return False
    return one.discard == "new" and (0 < one.max_msgs <= one.messages or 0 < one.max_bytes < one.bytes + mean)


def _limits(state: State, one: Stream) -> Iterator[Limit]:
    if one.max_msgs:
        yield Limit(one.messages / one.max_msgs, "max_msgs", amount(one.max_msgs))
    if one.max_bytes:
        yield Limit(one.bytes / one.max_bytes, "max_bytes", size(one.max_bytes))
    if one.max_age:
        oldest = max(0, (one.stale or state.scrape.at) - one.first_ts) if one.messages else 0
        yield Limit(min(1, oldest * 1e9 / one.max_age), "max_age", duration(one.max_age))


def _percent(limit: Limit) -> str:
    return f"{int(100 * limit.share)} %"


def _row(state: State, one: Stream, kind: Kind, largest: int) -> Row:
    row = Row(f"stream/{one.name}", _title(one, kind), state.where(one.name), alarm=_refuses(one))
    if not one.counted:
        row.left = "only its name is known"
        return row.dated(state, one)
    row.kind = phrase(row.kind, kind.about(one))
    row.bar = [(one.bytes, KEPT), (largest - one.bytes, "")]
    row.figure = count_of(one.messages, kind.item)
    if one.messages:
        row.left = phrase(size(one.bytes), f"seq {amount(one.first_seq)} to {amount(one.last_seq)}")
    else:
        row.left = f"none left, up to {amount(one.last_seq)}" if one.last_seq else "nothing was stored yet"
    if one.rate and one.leader:
        row.timed = f"{amount(round(one.rate)) if one.rate >= 10 else f'{one.rate:.2g}'} a second"
    elif one.last_ts and one.last_seq:
        row.timed = f"last {state.since(one.last_ts)} ago"
    if nearest := max(_limits(state, one), default=None):
        used = "full at" if row.alarm else f"{_percent(nearest)} of"
        row.gauge, row.more = nearest.share, f"{used} {nearest.name} {nearest.words}"
    else:
        row.more = "no limit of size, count or age" if one.retention else "limits are not known yet"
    return row.dated(state, one)


def _details(state: State, one: Stream, sheet: Sheet) -> None:
    """Below a stream that is alone: each limit, and its consumers on the scale of its sequences."""
    if not one.counted:
        return
    holes = one.messages and one.last_seq - one.first_seq + 1 - one.messages
    sheet.total = phrase(
        f"{count_of(one.messages, 'message')}, {size(one.bytes)}",
        count_of(one.num_subjects, "subject"),
        holes and f"{amount(holes)} gone in between",
        count_of(one.consumer_count, "consumer"),
    )
    for limit in _limits(state, one) if one.leader else ():
        refuses = one.discard == "new" and limit.name != "max_age"
        row = Row(f"limit/{limit.name}", limit.name, "limit", _percent(limit), right=limit.words)
        row.bar = [(limit.share, USED), (1 - limit.share, ROOM)]
        row.more = f"at the limit {'more is refused' if refuses else 'the oldest go'}"
        sheet.rows.append(row)
    sheet.legend = {USED: "used", **consumers.LEGEND, KEPT: "kept"}
    consumers.add(state, list(state.consumers.values()), sheet)
