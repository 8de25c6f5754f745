"""Stream, bucket and object store sheets built from counters: size, and usage of limits."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import NamedTuple

from natslab._util.text import format_int, format_ns, format_size, pluralize
from natslab.drawing.text import first_fitting, short_name
from natslab.tape.counters import Stream, base_name, parent_name
from natslab.views._counters import consumers
from natslab.views._counters.sheet import FREE, KEPT, USED, Row, Sheet, empty_sheet, join_parts
from natslab.views._counters.state import State, count_vacant, matches_name
from natslab.views._counts import Count


class Kind(NamedTuple):
    """How to present one kind of stream: plain, key-value bucket or object store.

    `describe` returns a row's subtitle, and `note` says what counters cannot show.
    """

    prefix: str
    noun: str
    item: str  # its word for a message
    describe: Callable[[Stream], str]
    note: str


class Limit(NamedTuple):
    """One limit of a stream: the fraction used, the setting's name and its formatted value."""

    share: float
    name: str
    text: str


def stream_sheet(state: State) -> Sheet:
    """Return the sheet of the stream view; a single stream also gets its limits and consumers."""
    note = "Counters do not show what a message contains or why a message was removed."
    return _build_sheet(state, Kind("", "stream", "message", _describe_stream, note))


def kv_sheet(state: State) -> Sheet:
    """Return the sheet of the kv view: one row per key-value bucket."""
    note = (
        "Keys and values are not read. A deleted key is counted for as long as its delete marker is stored."
    )
    return _build_sheet(state, Kind("KV_", "bucket", "revision", _describe_bucket, note))


def objects_sheet(state: State) -> Sheet:
    """Return the sheet of the objects view: one row per object store."""
    note = "Counters do not show which objects exist or whether they are complete."
    return _build_sheet(
        state, Kind("OBJ_", "object store", "message", lambda _: "chunks and meta records", note)
    )


def _describe_stream(stream: Stream) -> str:
    """Return a stream's subtitle: whether it is sealed, non-default retention, subjects or origins."""
    inputs = " ".join(stream.subjects) or ", ".join(
        [f"copies {origin.stream}" for origin in stream.origins[:3]] + ["…"] * (len(stream.origins) > 3)
    )
    return join_parts(stream.sealed and "sealed", stream.retention != "limits" and stream.retention, inputs)


def _describe_bucket(stream: Stream) -> str:
    """Return a bucket's subtitle, e.g. "3 keys · history 5"."""
    history = stream.max_msgs_per_subject
    return join_parts(pluralize(stream.num_subjects, "key"), history and f"history {history}")


def _build_sheet(state: State, kind: Kind) -> Sheet:
    """Return the sheet for the streams of one kind that match the filters, unhealthy and large first."""
    filters = [name.partition("/")[0] for name in state.of]  # a filter may be BUCKET/KEY
    streams = [
        s
        for name, s in state.streams.items()
        if base_name(name).startswith(kind.prefix)
        and matches_name(f"{parent_name(name)}.{_title(s, kind)}", filters)
    ]
    if not streams:
        return empty_sheet(kind.noun, filters)
    sheet = Sheet("", kind.note, legend={KEPT: "stored, scaled by bytes"})
    largest = max(s.bytes for s in streams)
    sheet.add_ranked(
        streams,
        lambda s: (bool(s.leader), not _is_full(s), s.name not in state.problems, -s.bytes, s.name),
        lambda s: _stream_row(state, s, kind, largest),
    )
    messages = Count(sum(s.messages for s in streams), all(s.counted for s in streams))
    contents = f"{messages.format(kind.item)}, {format_size(sum(s.bytes for s in streams))}"
    first = sheet.rows[0]
    name = short_name(first.name)
    if len(streams) == 1:
        headline = f"{name} stores {contents}."
        _add_details(state, streams[0], sheet)
    else:
        headline = f"{pluralize(len(streams), kind.noun)} store {contents}."
        sheet.total = join_parts(
            pluralize(len(streams), kind.noun), contents, "sorted by problems first, then by size"
        )
    if leaderless := sum(not s.leader for s in streams):
        sheet.sentence = f"No leader is responding for {name}{' and others' if leaderless > 1 else ''}."
    elif first.alarm and not first.finding:
        full = f"{name} is full and rejects new messages."
        sheet.sentence = first_fitting(
            f"{headline} {full if streams[1:] else 'It is full and rejects new messages.'}", full
        )
    else:
        sheet.sentence = first_fitting(headline, f"Stored in total: {contents}.")
    return sheet


def _title(stream: Stream, kind: Kind) -> str:
    """Return a stream's display name, without its account and its "KV_" or "OBJ_" prefix."""
    return base_name(stream.name).removeprefix(kind.prefix)


def _is_full(stream: Stream) -> bool:
    """Return whether an unsealed stream with discard=new rejects more messages.

    That is so at max_msgs, or if one more message of average size would exceed max_bytes.
    """
    mean = stream.bytes / max(1, stream.messages)
    if stream.sealed:  # an archive is not "full"
        return False
    return stream.discard == "new" and (
        0 < stream.max_msgs <= stream.messages or 0 < stream.max_bytes < stream.bytes + mean
    )


def _limits(state: State, stream: Stream) -> Iterator[Limit]:
    """Yield a Limit, with its usage, for each of max_msgs, max_bytes and max_age that the stream sets."""
    if stream.max_msgs:
        yield Limit(stream.messages / stream.max_msgs, "max_msgs", format_int(stream.max_msgs))
    if stream.max_bytes:
        yield Limit(stream.bytes / stream.max_bytes, "max_bytes", format_size(stream.max_bytes))
    if stream.max_age:
        oldest = max(0, (stream.stale or state.scrape.at) - stream.first_ts) if stream.messages else 0
        yield Limit(min(1, oldest * 1e9 / stream.max_age), "max_age", format_ns(stream.max_age))


def _percent(limit: Limit) -> str:
    """Return a limit's usage as text, e.g. "42 %"."""
    return f"{int(100 * limit.share)} %"


def _stream_row(state: State, stream: Stream, kind: Kind, largest: int) -> Row:
    """Return a stream's row: its size relative to `largest` bytes, sequences, rate and nearest limit.

    For a stream without counters, the row says that only its name is known.
    """
    row = Row(f"stream/{stream.name}", _title(stream, kind), state.where(stream.name), alarm=_is_full(stream))
    if not stream.counted:
        row.left = "only its name is known"
        return row.annotate(state, stream)
    row.kind = join_parts(row.kind, kind.describe(stream))
    row.bar = [(stream.bytes, KEPT), (largest - stream.bytes, "")]
    row.figure = pluralize(stream.messages, kind.item)
    if stream.messages:
        row.left = join_parts(
            format_size(stream.bytes), f"seq {format_int(stream.first_seq)} to {format_int(stream.last_seq)}"
        )
    else:
        row.left = (
            f"empty, last seq {format_int(stream.last_seq)}" if stream.last_seq else "nothing stored yet"
        )
    if stream.rate and stream.leader:
        row.timed = (
            f"{format_int(round(stream.rate)) if stream.rate >= 10 else f'{stream.rate:.2g}'} per second"
        )
    elif stream.last_ts and stream.last_seq:
        row.timed = f"last stored {state.since(stream.last_ts)} ago"
    if nearest := max(_limits(state, stream), default=None):
        used = "full at" if row.alarm else f"{_percent(nearest)} of"
        row.gauge, row.detail = nearest.share, f"{used} {nearest.name} {nearest.text}"
    else:
        row.detail = "no size, count or age limit" if stream.retention else "limits not yet reported"
    return row.annotate(state, stream)


def _add_details(state: State, stream: Stream, sheet: Sheet) -> None:
    """Extend the sheet of a single stream with its totals, a legend, and rows for limits and consumers.

    Do nothing if only the stream's name is known.
    """
    if not stream.counted:
        return
    sheet.total = join_parts(
        f"{pluralize(stream.messages, 'message')}, {format_size(stream.bytes)}",
        pluralize(stream.num_subjects, "subject"),
        count_vacant(stream) and f"{pluralize(count_vacant(stream), 'sequence')} without a message",
        pluralize(stream.consumer_count, "consumer"),
    )
    for limit in _limits(state, stream) if stream.leader else ():
        refuses = stream.discard == "new" and limit.name != "max_age"
        row = Row(f"limit/{limit.name}", limit.name, "limit", _percent(limit), right=limit.text)
        row.bar = [(limit.share, USED), (1 - limit.share, FREE)]
        row.detail = f"when full, {'rejects new messages' if refuses else 'discards the oldest'}"
        sheet.rows.append(row)
    sheet.legend = {USED: "used", **consumers.LEGEND, KEPT: "stored"}
    consumers.add_rows(state, list(state.consumers.values()), sheet)
