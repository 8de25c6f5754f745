"""Reports become lanes; the slow view needs no event of a single message."""

from __future__ import annotations

from typing import Any

from natslab.tape.event import Event, Server, Snap
from natslab.tape.subject import overlaps
from natslab.views._contract import fold_common
from natslab.views.slow.state import Lane, Sample, State

LANES, SAMPLES = 60, 300  # that are kept
IN_PASSING = 4096  # bytes that a report may find on their way to any reader
#: Seconds between two readings. Only a change is told, so the level was the old one that long before.
PACE = {"library": 0.05, "server": 1.0, "stream": 1.0}


def fold(state: State, event: Event) -> None:
    """Take one event into account."""
    fold_common(state, event)
    if isinstance(event, Server) and event.state in ("down", "removed"):
        state.starts[event.name] = state.starts.get(event.name, 0) + 1
        _only(state, event.name, set())
    if not isinstance(event, Snap):
        return
    data = event.data
    match event.what:
        case "varz":
            state.max_pending[event.place] = data.get("max_pending", 0)
        case "connz" | "slow":
            _connections(state, event)
        case "backlog":
            _library(state, event)
        case "consumer":
            _consumer(state, event)
        case "stream" if data.get("gone"):
            state.max_msgs.pop(data["name"], None)
            for lane in _consumers_of(state, data["name"]):
                del state.lanes[lane.key]
        case "stream":
            state.max_msgs[data["name"]] = max(0, (data.get("config") or {}).get("max_msgs", 0))
            for lane in _consumers_of(state, data["name"]):
                lane.limit = state.max_msgs[data["name"]]


def _consumers_of(state: State, stream: str) -> list[Lane]:
    return [lane for lane in state.lanes.values() if (lane.where, lane.reads) == ("stream", stream)]


def _lane(state: State, new: Lane, reporter: str = "") -> Lane:
    """The lane that has the key of `new`; else `new`, which is kept if the view is about it."""
    if new.key in state.lanes:
        return state.lanes[new.key]
    t, empty = state.empty.get(reporter, (0.0, []))
    if new.key in empty:
        new.samples.append(Sample(t, 0))
    names = {new.reader, new.reader.partition("#")[0], new.place}
    if not state.of or any(w in names or any(overlaps(w, s) for s in new.reads.split()) for w in state.of):
        if len(state.lanes) >= LANES:
            del state.lanes[min(state.lanes.values(), key=lambda lane: lane.urgency).key]
        state.lanes[new.key] = new
    return new


def _read(state: State, lane: Lane, new: Sample) -> None:
    if lane.samples:
        last, held = lane.samples[-1], new.t - PACE[lane.where]
        if new.waiting == last.waiting and not (new.dropped or lane.cut):
            return
        if held - last.t > PACE[lane.where] / 2 and not state.foreign:  # that is read too seldom
            if not lane.peak:
                lane.samples.clear()  # how long it was empty is of no interest
            lane.samples.append(last._replace(t=held, dropped=0, held=True))
        new = new._replace(t=max(new.t, last.t))
    lane.samples.append(new)
    lane.peak = max(lane.peak, new.waiting)
    del lane.samples[:-SAMPLES]


def _library(state: State, event: Snap) -> None:
    data = event.data
    key = f"library/{data['name']}"
    lane = _lane(
        state, Lane(key=key, where="library", reader=data["client"], reads=data["subject"], place=event.place)
    )
    more = max(0, data["dropped"] - lane.dropped)
    _read(state, lane, Sample(event.t, data["pending_msgs"], data["pending_bytes"], more))
    lane.limit, lane.size_limit = max(0, data["pending_msgs_limit"]), max(0, data["pending_bytes_limit"])
    lane.sent, lane.dropped, lane.ended = data["received"], lane.dropped + more, data["gone"]


def _connections(state: State, event: Snap) -> None:
    server = f"server/{event.place}.{state.starts.get(event.place, 0)}"
    rows = {f"{server}.{row.get('cid')}": row for row in event.data.get("connections") or []}
    for key, row in rows.items():
        slow = row.get("reason", "").startswith("Slow Consumer")
        if slow or key in state.lanes or row.get("pending_bytes", 0) > IN_PASSING:
            _connection(state, event, key, row, slow)
    if event.what == "connz":
        _only(state, event.place, set(rows))
        # A cut is told after the first report without its connection.
        state.empty[f"{event.place} before"] = state.empty.get(event.place, (0.0, []))
        state.empty[event.place] = event.t, [key for key in rows if key not in state.lanes]


def _connection(state: State, event: Snap, key: str, row: dict[str, Any], slow: bool) -> None:
    reader = row.get("client") or row.get("name") or f"cid {row.get('cid')}"
    subs = row.get("subscriptions")  # the server's own report has only their number here
    subjects = [sub["subject"] for sub in subs] if isinstance(subs, list) else []
    reads = " ".join([subject for subject in subjects if not subject.startswith("_INBOX.")][:8])
    new = Lane(key=key, where="server", reader=reader, reads=reads, place=event.place)
    lane = _lane(state, new, event.place if event.what == "connz" else f"{event.place} before")
    if lane.cut:
        return  # the server lists it as open until its last write has ended (measured)
    if slow:
        lane.cut = row["reason"]
        lane.samples = [sample for sample in lane.samples if sample.t < event.t]
    _read(state, lane, Sample(event.t, row.get("pending_bytes", 0)))
    lane.limit, lane.ended = state.max_pending.get(event.place, 0), "reason" in row
    lane.sent, lane.stalls = row.get("out_msgs", 0), row.get("stalls", 0)


def _only(state: State, server: str, keys: set[str]) -> None:
    """That server has no other connections than these."""
    for lane in state.lanes.values():
        if (lane.where, lane.place) == ("server", server) and lane.key not in keys:
            lane.ended = True


def _consumer(state: State, event: Snap) -> None:
    data = event.data
    key = f"consumer/{data['stream']}/{data['name']}"
    if data.get("gone"):
        state.lanes.pop(key, None)
        state.empty.pop(key, None)
    elif data.get("num_pending") or key in state.lanes:
        new = Lane(key=key, where="stream", reader=data["name"], reads=data["stream"], place=event.place)
        lane = _lane(state, new, key)
        _read(state, lane, Sample(event.t, data.get("num_pending", 0)))
        lane.place, lane.limit = event.place, state.max_msgs.get(lane.reads, 0)
        lane.sent = (data.get("delivered") or {}).get("consumer_seq", 0)
        lane.unacked = data.get("num_ack_pending", 0)
    else:
        state.empty[key] = event.t, [key]
