"""Fold reports of servers and clients into lanes; this view needs no per-message events."""

from __future__ import annotations

from typing import Any

from natslab.tape.event import Event, Server, Snap
from natslab.tape.reports import ConsumerReport, StreamReport, decode_report
from natslab.tape.subject import overlaps
from natslab.views._contract import fold_common
from natslab.views.slow.state import Lane, Sample, State

MAX_LANES, MAX_SAMPLES = 60, 300  # lanes, and samples per lane
NORMAL_PENDING = 4096  # pending bytes that even a healthy connection may show
#: Seconds between readings. Only changes are reported, so one interval earlier the old level still held.
POLL_INTERVALS = {"library": 0.05, "server": 1.0, "stream": 1.0}


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event."""
    fold_common(state, event)
    if isinstance(event, Server) and event.state in ("down", "removed"):
        state.starts[event.name] = state.starts.get(event.name, 0) + 1
        _end_other_lanes(state, event.name, set())
    if not isinstance(event, Snap):
        return
    data = event.data
    match event.what:
        case "varz":
            state.max_pending[event.place] = data.get("max_pending", 0)
        case "connz" | "slow":
            _apply_connections(state, event)
        case "backlog":
            _apply_backlog(state, event)
        case "consumer" if isinstance(report := decode_report(event), ConsumerReport):
            _apply_consumer_report(state, event, report)
        case "stream" if isinstance(report := decode_report(event), StreamReport):
            _apply_stream_report(state, report)


def _apply_stream_report(state: State, report: StreamReport) -> None:
    """Update the limit of a stream's lanes, or remove them with the stream."""
    if report.gone:
        state.max_msgs.pop(report.name, None)
        for lane in _stream_lanes(state, report.name):
            del state.lanes[lane.key]
    else:
        state.max_msgs[report.name] = max(0, report.config.max_msgs)
        for lane in _stream_lanes(state, report.name):
            lane.limit = state.max_msgs[report.name]


def _stream_lanes(state: State, stream: str) -> list[Lane]:
    """Return the lanes of the consumers of `stream`."""
    return [lane for lane in state.lanes.values() if (lane.where, lane.reads) == ("stream", stream)]


def _ensure_lane(state: State, new: Lane, reporter: str = "") -> Lane:
    """Return the existing lane with the key of `new`, or else `new`, stored if it passes the filter.

    A new lane starts with a zero sample if `reporter` last saw it empty, and may evict the least urgent lane.
    """
    if new.key in state.lanes:
        return state.lanes[new.key]
    t, empty = state.empty.get(reporter, (0.0, {}))
    if new.key in empty:
        new.samples.append(Sample(t, 0))
    names = {new.reader, new.reader.partition("#")[0], new.place}
    if not state.of or any(w in names or any(overlaps(w, s) for s in new.reads.split()) for w in state.of):
        new.is_peak_exact = not state.has_dropped_lanes
        if len(state.lanes) >= MAX_LANES:
            del state.lanes[min(state.lanes.values(), key=lambda lane: lane.urgency).key]
            state.has_dropped_lanes = True
        state.lanes[new.key] = new
    return new


def _add_sample(state: State, lane: Lane, new: Sample) -> None:
    """Append a sample to a lane and update its peak, unless nothing changed; keep MAX_SAMPLES.

    After a quiet period in a lab, first insert an inferred sample at the old level, discarding earlier ones
    if the lane was always empty.
    """
    if lane.samples:
        last, held = lane.samples[-1], new.t - POLL_INTERVALS[lane.where]
        if new.waiting == last.waiting and not (new.dropped or lane.cut):
            return
        # An external system is polled too rarely to infer that the old level held.
        if held - last.t > POLL_INTERVALS[lane.where] / 2 and not state.is_attached:
            if not lane.peak:
                lane.samples.clear()  # the time it spent empty is irrelevant
            lane.samples.append(last._replace(t=held, dropped=0, held=True))
        new = new._replace(t=max(new.t, last.t))
    lane.samples.append(new)
    lane.peak, lane.peak_size = max(lane.peak, new.waiting), max(lane.peak_size, new.size)
    del lane.samples[:-MAX_SAMPLES]


def _apply_backlog(state: State, event: Snap) -> None:
    """Create or update a subscription's lane from its client library's backlog report, adding a sample."""
    data = event.data
    key = f"library/{data['name']}"
    lane = _ensure_lane(
        state, Lane(key=key, where="library", reader=data["client"], reads=data["subject"], place=event.place)
    )
    new_drops = max(0, data["dropped"] - lane.dropped)
    _add_sample(state, lane, Sample(event.t, data["pending_msgs"], data["pending_bytes"], new_drops))
    lane.limit, lane.size_limit = max(0, data["pending_msgs_limit"]), max(0, data["pending_bytes_limit"])
    lane.sent, lane.dropped, lane.ended = data["received"], lane.dropped + new_drops, data["gone"]


def _apply_connections(state: State, event: Snap) -> None:
    """Create or update the lanes of backlogged or slow connections from a "connz" or "slow" report.

    A connz report also ends the lanes of connections that it no longer lists, and records those without a
    lane in `state.empty`.
    """
    server = f"server/{event.place}.{state.starts.get(event.place, 0)}"
    rows = {f"{server}.{row.get('cid')}": row for row in event.data.get("connections") or []}
    for key, row in rows.items():
        slow = row.get("reason", "").startswith("Slow Consumer")
        if slow or key in state.lanes or row.get("pending_bytes", 0) > NORMAL_PENDING:
            _update_connection(state, event, key, row, slow)
    if event.what == "connz":
        _end_other_lanes(state, event.place, set(rows))
        # A disconnect is reported after the first connz that omits it, so keep the previous one too.
        state.empty[f"{event.place} before"] = state.empty.get(event.place, (0.0, {}))
        state.empty[event.place] = event.t, {key: True for key in rows if key not in state.lanes}


def _update_connection(state: State, event: Snap, key: str, row: dict[str, Any], slow: bool) -> None:
    """Create or update one connection's lane from its connz row, adding a sample.

    `slow` means it was closed as a slow consumer: set `cut` and discard later samples. A lane that is already
    cut is left unchanged.
    """
    reader = row.get("client") or row.get("name") or f"cid {row.get('cid')}"
    subs = row.get("subscriptions")  # the server's raw report has only a count here
    subjects = [sub["subject"] for sub in subs] if isinstance(subs, list) else []
    reads = " ".join([subject for subject in subjects if not subject.startswith("_INBOX.")][:8])
    new = Lane(key=key, where="server", reader=reader, reads=reads, place=event.place)
    lane = _ensure_lane(state, new, event.place if event.what == "connz" else f"{event.place} before")
    if lane.cut:
        return  # the server lists it as open until its last write ends (measured)
    if slow:
        lane.cut = row["reason"]
        lane.samples = [sample for sample in lane.samples if sample.t < event.t]
    _add_sample(state, lane, Sample(event.t, row.get("pending_bytes", 0)))
    lane.limit, lane.ended = state.max_pending.get(event.place, 0), "reason" in row
    lane.sent, lane.stalls = row.get("out_msgs", 0), row.get("stalls", 0)


def _end_other_lanes(state: State, server: str, keys: set[str]) -> None:
    """Mark the lanes of a server's connections as ended, except those in `keys`."""
    for lane in state.lanes.values():
        if (lane.where, lane.place) == ("server", server) and lane.key not in keys:
            lane.ended = True


def _apply_consumer_report(state: State, event: Snap, report: ConsumerReport) -> None:
    """Update a consumer's lane from its report, creating it once messages are pending, or remove it.

    A consumer with no lane and nothing pending is only noted in `state.empty`.
    """
    key = f"consumer/{report.stream}/{report.name}"
    if report.gone:
        state.lanes.pop(key, None)
        state.empty.pop(key, None)
    elif report.num_pending or key in state.lanes:
        new = Lane(key=key, where="stream", reader=report.name, reads=report.stream, place=event.place)
        lane = _ensure_lane(state, new, key)
        _add_sample(state, lane, Sample(event.t, report.num_pending))
        lane.place, lane.limit = event.place, state.max_msgs.get(lane.reads, 0)
        lane.sent = report.delivered.consumer_seq
        lane.unacked = report.num_ack_pending
    else:
        state.empty[key] = event.t, {key: True}
