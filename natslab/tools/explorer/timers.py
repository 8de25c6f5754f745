"""Find the servers' timers that would have expired during the waits that a run has skipped."""

from __future__ import annotations

import asyncio
import base64
import re
import time
from collections.abc import Iterable, Sequence
from datetime import datetime
from typing import Any, NamedTuple

from natslab._util.subjects import overlaps
from natslab._util.times import parse_duration
from natslab.clients.client import Client
from natslab.tape.event import Event, Pub, Store
from natslab.tools.explorer.jetstream import list_streams, request_api
from natslab.tools.explorer.stored import MAX_READ

#: The seconds that natslab waits after all, if skipping them may change the result.
MAX_REAL_WAIT = 60.0
_NO_MESSAGE = 10037  # the server's error code
_ATTEMPTS, _RETRY_DELAY = 3, 0.3  # for a stream that is electing its leader; seconds


class Timer(NamedTuple):
    """A `setting` of a `stream` that takes effect after some `seconds`.

    One with `subjects`, a duplicate window, matters only if a message on one of them is sent again.
    """

    seconds: float
    setting: str
    stream: str
    subjects: tuple[str, ...] | None = None


#: Stands for the timers that could not be read. It counts as due.
UNKNOWN = Timer(0.0, "timers", "a stream that did not respond")


async def list_timers(clients: Sequence[Client]) -> set[Timer]:
    """Return the timers that are running now in the clients' accounts, with UNKNOWN if some are unread."""
    for attempt in range(_ATTEMPTS):
        await asyncio.sleep(_RETRY_DELAY * attempt)
        if UNKNOWN not in (timers := await _read_timers(clients)):
            break
    return timers


async def _read_timers(clients: Sequence[Client]) -> set[Timer]:
    """Make one attempt at `list_timers`."""
    timers = set()
    for client in clients:
        if (streams := await list_streams(client)) is None:
            timers.add(UNKNOWN)
        for info in streams or ():
            config, name = info["config"], info["config"]["name"]
            window, subjects = config.get("duplicate_window", 0) / 1e9, tuple(config.get("subjects") or ())
            timers.add(Timer(window, "duplicate window", name, subjects))
            if info["state"]["messages"] and config.get("max_age"):
                timers.add(Timer(config["max_age"] / 1e9, "max_age", name))
            if config.get("allow_msg_ttl") or config.get("allow_msg_schedules"):
                timers |= await _list_message_timers(client, name, info["state"])
    return timers


async def _list_message_timers(client: Client, stream: str, state: dict[str, Any]) -> set[Timer]:
    """Return the timers in the headers of a stream's messages. One of unknown length counts as due."""
    if state["messages"] > MAX_READ:
        return {Timer(0.0, "message TTL", stream)}
    timers: set[Timer] = set()
    seq = state["first_seq"]
    while 0 < seq <= state["last_seq"]:
        reply = await request_api(client, f"STREAM.MSG.GET.{stream}", seq=seq, next_by_subj=">")
        if (message := reply.get("message")) is None:
            return timers if reply.get("error", {}).get("err_code") == _NO_MESSAGE else {*timers, UNKNOWN}
        headers = base64.b64decode(message.get("hdrs", "")).decode(errors="replace")
        if (ttl := re.search(r"\nNats-TTL: *(\S+)", headers)) and ttl[1].lower() not in ("never", "0"):
            seconds = parse_duration(ttl[1] + "s" * ttl[1].isdigit())
            timers.add(Timer(seconds or 0.0, "message TTL", stream))
        if schedule := re.search(r"\nNats-Schedule: *([^\r]*)", headers):
            timers.add(Timer(_find_delay(schedule[1]), "message schedule", stream))
        seq = message["seq"] + 1
    return timers


def _find_delay(schedule: str) -> float:
    """Return the seconds until a schedule fires; 0 unless it names a single time."""
    try:
        return max(0.01, datetime.fromisoformat(schedule.removeprefix("@at ")).timestamp() - time.time())
    except ValueError:
        return 0.0


def list_resent_subjects(events: Iterable[Event]) -> set[str]:
    """Return the subjects on which a message ID was published again, with or without a PubAck."""
    subjects, ids = set(), set()
    for event in events:
        if isinstance(event, Store) and event.duplicate:
            subjects.add(event.subject or ">")  # at high rates, the subject is not recorded
        elif isinstance(event, Pub) and (id := dict(event.headers).get("Nats-Msg-Id")):
            if id in ids:
                subjects.add(event.subject)
            ids.add(id)
    return subjects


def find_outlived(timers: Iterable[Timer], seconds: float, resent: set[str]) -> Timer | None:
    """Return the shortest timer that expires within `seconds`, and matters given the `resent` subjects."""
    relevant = (
        timer
        for timer in timers
        if timer.subjects is None or any(overlaps(own, other) for own in timer.subjects for other in resent)
    )
    return min((each for each in relevant if each.seconds < seconds), key=lambda t: t[:3], default=None)
