"""Choose the view that fits what a cell or a snippet has done."""

from __future__ import annotations

import re
from collections.abc import Sequence

from natslab._util.server_roles import ROLE
from natslab.tape.event import (
    Ack,
    Deliver,
    Drop,
    Event,
    Leader,
    Link,
    Many,
    Mark,
    Pub,
    Server,
    Snap,
    Store,
    Sub,
)
from natslab.why.answers import Answer
from natslab.why.history import INBOXES

FLOW = ("flow",)

_BUCKET_VIEWS = {"KV_": "kv", "OBJ_": "objects"}
_STREAM_VIEWS = ("stream", "acks", "raft")
_STEP_DOWN = re.compile(r"\$JS\.API\.(?:STREAM|CONSUMER)\.LEADER\.STEPDOWN\.(.+)")


def choose_view(events: Sequence[Event], answers: Sequence[Answer] = ()) -> tuple[str, ...]:
    """Return the name and filters of the view for the first answer, or else the events; () if none fits."""
    for answer in answers:
        if answer.remedy and answer.remedy.view:
            return _limit_to_stream(answer.remedy.view, answer.stream)
    if any(isinstance(e, Link | Server) and e.state not in ("starting", "up", "open") for e in events):
        faults = (e.text for e in events if isinstance(e, Mark) and e.what == "fault" and e.ok)
        roles = ROLE.findall(" ".join(faults))
        return ("raft", *filter(None, roles[-1][1:])) if roles else ("topology",)
    if any(isinstance(event, Leader) for event in events):
        for event in reversed(events):
            if isinstance(event, Snap) and (
                step_down := _STEP_DOWN.fullmatch(str(event.data.get("subject")))
            ):
                return "raft", *step_down[1].split(".")
    if reads := [event for event in events if isinstance(event, Deliver | Ack)]:
        return _limit_to_stream("acks", reads[-1].stream)
    if writes := [event for event in events if isinstance(event, Store | Drop) and event.stream]:
        return _limit_to_stream("stream", writes[-1].stream)
    if created := [e.data for e in events if isinstance(e, Snap) and e.data.get("action") == "create"]:
        view = "acks" if created[-1].get("consumer") else "stream"
        return _limit_to_stream(view, str(created[-1].get("stream", "")))
    messages = [e for e in events if isinstance(e, Pub | Sub | Many) and not e.subject.startswith(INBOXES)]
    if any(isinstance(event, Pub) and event.timeout for event in messages):
        return ("requests",)
    if any(getattr(event, "queue", "") for event in events):
        return ("queue",)
    return ("routing",) * bool(messages)


def choose_first_view(events: Sequence[Event]) -> tuple[str, ...]:
    """Return the view that a live pane begins with: flow, unless the events are a fault or an election."""
    view = choose_view(events)
    return FLOW if view and view[0] not in ("topology", "raft") else view


def shows_deleted(view: tuple[str, ...], events: Sequence[Event]) -> bool:
    """Return whether a view from `choose_view` is of a stream or bucket that is gone after these events."""
    reports = (e.data for e in events if isinstance(e, Snap) and e.what == "stream")
    is_gone = {_limit_to_stream(view[0], str(each.get("name"))): "gone" in each for each in reports}
    return len(view) > 1 and is_gone.get(view, False)


def _limit_to_stream(view: str, stream: str) -> tuple[str, ...]:
    """Return a view with the stream as its filter if it takes one; for a bucket, the bucket's own view."""
    if not stream or view not in (*_STREAM_VIEWS, *_BUCKET_VIEWS.values()):
        return (view,)
    for prefix, name in _BUCKET_VIEWS.items():
        if stream.startswith(prefix) and view != "raft":
            return name, stream.removeprefix(prefix)
    return view if view in _STREAM_VIEWS else "stream", stream
