"""Choose the streams, buckets and subjects that get a row, and the texts in each row."""

from __future__ import annotations

from natslab._util.subjects import overlaps
from natslab._util.text import format_int, pluralize
from natslab.tape.ledger.stream import Stream
from natslab.views.flow.consumers import add_consumers
from natslab.views.flow.gaps import list_gaps
from natslab.views.flow.layout import SMALL_LINE, Box, Plan, Row
from natslab.views.flow.state import Channel, State

MAX_BELTS = 4
MAX_ROWS, MAX_SIMPLE_ROWS = 12, 8
MAX_CONSUMERS, MAX_SIMPLE_CONSUMERS, MAX_CROWDED_CONSUMERS = 6, 4, 2  # rows below one stream
MAX_TRUNKS, TRUNK_PITCH = 3, 5  # copies that get arrows from their origins, and the room for each
MAX_KEYS = 3  # of a bucket
_RETENTIONS = {"workqueue": "work queue", "interest": "interest retention"}


def select_channels(state: State) -> dict[str, Channel]:
    """Return the channels that the view's filters name, by key."""

    def is_named(channel: Channel, name: str) -> bool:
        subjects = state.consumers.subjects.get(channel.name, []) if channel.kind == "stream" else []
        names = (channel.name, channel.label, *channel.senders, *channel.receivers)
        is_consumer = channel.kind == "stream" and state.ledger.find(channel.name, name) is not None
        has_match = channel.has_match or any(overlaps(name, subject) for subject in subjects)
        return name in names or is_consumer or has_match

    if state.since and not state.first_era:
        return {}
    recent = {key: channel for key, channel in state.channels.items() if channel.era >= state.first_era}
    return {k: c for k, c in recent.items() if not state.of or any(is_named(c, n) for n in state.of)}


def build_rows(state: State, plan: Plan, channels: dict[str, Channel]) -> None:
    """Give the most recently active channels a row each, without its y."""
    live, is_live = state.ledger.streams, plan.options.is_live_system
    ranked = sorted(channels, key=lambda key: channels[key].era)[::-1]
    del ranked[MAX_ROWS if state.detail else MAX_SIMPLE_ROWS :]
    streams = {key: c for key in ranked if (c := channels[key]).kind == "stream" and not c.is_bucket}
    belts = [key for key, c in streams.items() if c.name in live]
    belts.sort(key=lambda key: (not streams[key].receivers, not streams[key].senders))
    del belts[MAX_BELTS if state.detail or len(ranked) <= MAX_BELTS else 1 :]
    plan.omitted = len(channels) - len(ranked)
    copies = sum(any(f"stream/{name}" in ranked for name in channels[key].origins) for key in ranked)
    indent = 14 + TRUNK_PITCH * min(copies, MAX_TRUNKS) if copies else 6
    limit = MAX_CONSUMERS if state.detail else MAX_SIMPLE_CONSUMERS
    for key, channel in channels.items():
        if key not in ranked:
            continue
        remarks = _list_remarks(state, plan, channel, key in belts)
        remarks += list_gaps(state, channel, key in belts) if plan.has_lanes and not is_live else []
        lines = SMALL_LINE * len(remarks)
        if key in belts:
            height, port = 66 + lines, 43 + lines
        elif channel.kind == "subject" and plan.options.height:  # its name is above a track for the dots
            height, port = 56, 38
        else:
            height, port = 32 + lines, 16 + lines / 2
        box = Box(plan.hub.x, 0, plan.hub.w, height, port)
        plan.rows.append(row := Row(key, channel, box, key in belts, remarks, indent=indent))
        if key in streams:
            is_roomy = row.has_belt and len(streams) <= 2
            spare_lines = bool(plan.options.height or is_live)
            add_consumers(state, row, limit if is_roomy else MAX_CROWDED_CONSUMERS, plan.options, spare_lines)
            row.aside = _join_subjects(state, channel) if is_live else ""


def _join_subjects(state: State, channel: Channel) -> str:
    """Return the subjects to which a stream listens."""
    return ", ".join(state.consumers.subjects.get(channel.name, [])[:9])


def _list_remarks(state: State, plan: Plan, channel: Channel, has_belt: bool) -> list[str]:
    """Return the lines below a channel's name."""
    stream, is_live = state.ledger.streams.get(channel.name), plan.options.is_live_system
    if channel.kind == "subject":
        replies = sum(edge.replies for edge in channel.senders.values())
        lines = [
            f"in {channel.account}" if channel.account not in ("", state.default_account) else "",
            f"{format_int(channel.shared)} also to {channel.stream}"
            if channel.shared and not is_live
            else "",
            "at least " * (channel.is_sampled or channel.is_partial or state.is_partial)
            + pluralize(replies, "reply", "replies")
            if replies or channel.requests
            else "",
        ]
    elif stream is None:
        lines = ["deleted"]
    elif channel.is_bucket:
        lines = [
            channel.origin,
            *(_list_keys(channel, stream) if channel.name[0] == "K" else ["object store"]),
        ]
    else:
        replicas = state.raft.streams[stream.name].replicas if stream.name in state.raft.streams else 1
        settings = [_RETENTIONS.get(stream.retention, ""), f"{replicas} replicas" * (replicas > 1)]
        lines = [
            channel.origin,
            "" if plan.options.height or is_live else _join_subjects(state, channel),
            ", ".join(filter(None, settings)),
            describe_numbers(plan, channel) if has_belt else f"{format_int(stream.messages)} stored",
        ]
    return list(filter(None, lines))


def describe_numbers(plan: Plan, channel: Channel) -> str:
    """Return what the numbers on a stream's dots are, if they are not its sequences; else ""."""
    differs = any(seq != number for seq, number in channel.numbers.items())
    return f"dots show {plan.options.noun} numbers" if differs else ""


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
