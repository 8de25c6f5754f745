"""Choose the streams, buckets and subjects that get a row, and the texts in each row."""

from __future__ import annotations

from natslab._util.text import format_int, pluralize
from natslab.tape.ledger.stream import Stream
from natslab.views.flow.channels import OTHERS, list_tokens
from natslab.views.flow.consumers import list_consumer_rows
from natslab.views.flow.gaps import list_gaps
from natslab.views.flow.labels import count_subjects
from natslab.views.flow.model import Row
from natslab.views.flow.state import BLUR_RATE, Channel, Options, State

MAX_ROWS, MAX_BELTS = 12, 4
MAX_CONSUMERS, MAX_CROWDED_CONSUMERS = 6, 2  # rows below one stream; and if there are more than two streams
MAX_KEYS = 3  # of a bucket
_MAX_DOTTED = 3  # consumers of all streams that have dots
_RETENTIONS = {"workqueue": "work queue", "interest": "interest retention"}


def build_rows(state: State, options: Options, channels: dict[str, Channel], has_replicas: bool) -> list[Row]:
    """Return a row for each of the most recently active channels."""
    ranked = sorted(channels, key=lambda key: channels[key].era)[::-1][:MAX_ROWS]
    streams = {key: c for key in ranked if (c := channels[key]).kind == "stream" and not c.is_bucket}
    belts = [key for key, c in streams.items() if c.name in state.ledger.streams]
    belts.sort(key=lambda key: (not streams[key].receivers, not streams[key].senders))
    del belts[MAX_BELTS:]
    rows = [Row(key, channel, key in belts) for key, channel in channels.items() if key in ranked]
    for row in rows:
        channel = row.channel
        row.remarks = _list_remarks(state, options, channel, row.has_belt)
        if not (options.height or options.is_live_system):
            row.remarks += list_gaps(state, channel, row.has_belt)
        whole = state.channels[row.key]  # which the chart shows, even if a token has narrowed the channel
        rate = sum(edge.find_rate(state.now) for edge in whole.senders.values())
        row.rate = rate if rate > BLUR_RATE else 0.0
        if row.key in streams and channel.name in state.ledger.streams:
            limit = MAX_CONSUMERS if row.has_belt and len(streams) <= 2 else MAX_CROWDED_CONSUMERS
            row.consumers = list_consumer_rows(state, channel, 1 if has_replicas else limit)
        if state.of:
            _mark_unfiltered(state, row)
    _give_dots(state, rows)
    if not options.height:
        _sort_rows(rows)
    return rows


def _mark_unfiltered(state: State, row: Row) -> None:
    """Give a remark to a row and to its consumers, if their counts include more than the filters select."""
    remark = f"not only {', '.join(state.of)}"
    if row.key == OTHERS:
        row.scope = remark
    elif row.channel.selected_consumers is not None:
        row.scope = f"whole {'bucket' if row.channel.is_bucket else 'stream'}, {remark}:"
        for entry in row.consumers:
            if not all(list_tokens(state, f) for each in entry.consumers for f in each.filters or [">"]):
                entry.scope = remark


def _give_dots(state: State, rows: list[Row]) -> None:
    """Give dots to all consumers of a small system, and else to those that have messages out or repeated."""
    singles = [
        e for row in rows if row.has_belt for e in row.consumers if len(e.names) == len(e.consumers) == 1
    ]
    is_paused = state.mode == "paused"  # in a live view, what is unacked changes with every message
    if len(singles) > _MAX_DOTTED or (is_paused and len(rows) > 2):
        singles = [
            e
            for e in singles
            if e.label in state.of or (c := e.consumers[0]).repeats or c.waiting * is_paused
        ]
    for entry in singles[:_MAX_DOTTED]:
        entry.has_dots = True


def _sort_rows(rows: list[Row]) -> None:
    """Move rows with the same first sender together, and then by first receiver, so that few lines cross."""
    firsts: dict[tuple[str, ...], int] = {}
    ranks = {}
    for i, row in enumerate(rows):
        sender, receiver = (next(iter(e), row.key) for e in (row.channel.senders, row.channel.receivers))
        ranks[row.key] = firsts.setdefault((sender,), i), firsts.setdefault((sender, receiver), i)
    rows.sort(key=lambda row: ranks[row.key])


def join_subjects(state: State, channel: Channel) -> str:
    """Return the subjects to which a stream listens."""
    subjects = state.consumers.subjects.get(channel.name, [])
    return ", ".join(subjects[:4]) + f" and {len(subjects) - 4} more" * (len(subjects) > 4)


def _list_remarks(state: State, options: Options, channel: Channel, has_belt: bool) -> list[str]:
    """Return the lines below a channel's name."""
    stream, is_live = state.ledger.streams.get(channel.name), options.is_live_system
    if channel.kind == "subject":
        replies = sum(edge.replies for edge in channel.senders.values())
        bound = "at least " * (channel.is_sampled or channel.is_partial or state.is_partial)
        lines = [
            count_subjects(state, channel.name, [*(channel.senders or channel.receivers).values()]),
            f"in {channel.account}" * (channel.account not in ("", state.default_account)),
            f"{format_int(channel.shared)} also to {channel.stream}" * bool(channel.shared and not is_live),
            f"{bound}{pluralize(replies, 'reply', 'replies')}" * bool(replies or channel.requests),
        ]
    elif stream is None:
        lines = []
    elif channel.is_bucket:
        contents = _list_keys(channel, stream) if channel.name[0] == "K" else ["object store"]
        lines = [channel.origin, *contents]
    else:
        replicas = state.raft.streams[stream.name].replicas if stream.name in state.raft.streams else 1
        subjects = join_subjects(state, channel)
        settings = [_RETENTIONS.get(stream.retention, ""), f"{replicas} replicas" * (replicas > 1)]
        lines = [
            channel.origin,
            "" if options.height or is_live or subjects == channel.name else subjects,
            ", ".join(filter(None, settings)),
            describe_numbers(options, channel) if has_belt else "",
        ]
    return list(filter(None, lines))


def describe_numbers(options: Options, channel: Channel) -> str:
    """Return what the numbers on a stream's dots are, if they are not its sequences; else ""."""
    differs = any(seq != number for seq, number in channel.numbers.items())
    return f"dots show {options.noun} numbers" if differs else ""


def _list_keys(channel: Channel, stream: Stream) -> list[str]:
    """Return a line for each of a bucket's most recently written keys, with its value if that is known."""
    lines: dict[str, str] = {}
    above = stream.last + 1
    for seq in sorted(filter(stream.surely_holds, stream.subjects), reverse=True):
        if stream.within(seq + 1, above - 1):
            break  # these revisions were only counted, and may be of any key
        above, key = seq, stream.subjects[seq].split(".", 2)[-1]
        value = channel.values.get(seq)
        text = f"{key} (deleted)" if seq in channel.markers else key if value is None else f"{key} = {value}"
        lines.setdefault(key, text)
    shown = list(lines.values())[:MAX_KEYS]
    if stream.within(0, above - 1):
        return [*shown, f"{pluralize(stream.messages, 'revision')} in all"]
    more = sum(text != f"{key} (deleted)" for key, text in list(lines.items())[MAX_KEYS:])
    return [*shown, *[f"and {pluralize(more, 'more key')}"] * bool(more)] or ["empty"]
