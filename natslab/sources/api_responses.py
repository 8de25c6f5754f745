"""Report a stream or consumer at the moment of its creation or change, from the API's own response.

A poll would find it only after it has been used, and would miss one that is deleted at once.
"""

from __future__ import annotations

import re
from typing import Any

from natslab._util.times import unix_time
from natslab.sources.asset_data import consumer_data, stream_data
from natslab.sources.leader_reports import Key, MergedReport
from natslab.sources.monitor import Monitor
from natslab.tape.causes import AUDIT_LAG
from natslab.tape.event import Snap
from natslab.tape.tape import Tape

MAX_AGE = 2.0  # seconds after which a response is outdated, and a poll must have listed what it describes

_CHANGE = re.compile(r"\.API\.(?:STREAM\.(?:CREATE|UPDATE)|CONSUMER\.(?:DURABLE\.)?CREATE)\.")


def find_changed_stream(subject: str, response: dict[str, Any]) -> str:
    """Return the stream's name if this response describes a new or changed stream or consumer; else ""."""
    if not _CHANGE.search(subject) or "config" not in response:
        return ""
    if response["config"].get("direct"):  # it feeds a mirror or source, and the server never lists it
        return ""
    return str(response.get("stream_name") or response["config"]["name"])


class ResponseReports:
    """Appends the Snaps "stream" and "consumer" for API responses, and their end if no poll takes over."""

    def __init__(self, tape: Tape, monitor: Monitor) -> None:
        self._tape = tape
        self._monitor = monitor
        #: The responses that no poll has followed yet: their tape seconds, and the data of their "gone" Snap.
        self._unlisted: dict[Key, tuple[float, dict[str, Any]]] = {}
        self._ended: dict[Key, float] = {}  # the tape seconds of recent deletions

    def add(self, stream: str, server: str, response: dict[str, Any], audited_at: float) -> None:
        """Report what `server` has responded about `stream` or one of its consumers."""
        t = unix_time(response.get("ts")) - self._tape.started
        if not 0 <= audited_at - t < MAX_AGE:
            return
        key: Key
        gone: dict[str, Any] = {"name": stream, "gone": True}
        if "stream_name" in response:
            key, data = (stream, str(response["name"])), consumer_data(stream, response)
            gone |= {"stream": stream, "name": key[-1]}
        else:
            key, data = (stream,), stream_data(stream, response)
            data["kept"] = "file" if data["config"].get("storage") == "file" else "events"
            if (cluster := response.get("cluster") or {}).get("name"):
                gone["raft_group"] = cluster.get("raft_group", "")
        self._unlisted[key] = t, gone
        self._append(key, t, server, data)
        # An audit can arrive after the advisory of a later deletion.
        if (ended := max(self._ended.get(each, t) for each in (key, key[:1]))) > t:
            self.end(key, ended)

    def end_audited(self, stream: str, t: float) -> None:
        """Report a stream's deletion from its audit: the server can drop the advisory (measured, 2.15.1)."""
        if t - self._ended.get((stream,), -MAX_AGE) > AUDIT_LAG:  # otherwise it may exist again by now
            self.end((stream,), t)

    def end(self, key: Key, t: float) -> None:
        """Report that a consumer, or a stream with its consumers, was gone at tape time `t`."""
        self._ended = {each: at for each, at in self._ended.items() if t - at < MAX_AGE} | {key: t}
        for each in sorted(self._unlisted, reverse=True):
            if each[: len(key)] == key and self._unlisted[each][0] < t:
                self._append(each, t, "", self._unlisted.pop(each)[1])

    def on_report(self, report: MergedReport) -> None:
        """Leave what a poll lists to the StreamSource, and end what has vanished without an advisory."""
        requested = {asset.key: asset.requested for asset in report.present}
        polled_at, streams = self._monitor.listed
        for key, (t, _) in tuple(self._unlisted.items()):
            if requested.get(key, t) > t:
                self._unlisted.pop(key, None)
                continue
            is_overdue = len(key) > 1 and polled_at > t + MAX_AGE and not self._monitor.may_exist(key)
            if is_overdue or key[0].partition("@")[0] not in streams:
                self.end(key, polled_at)

    def _append(self, key: Key, t: float, server: str, data: dict[str, Any]) -> None:
        what = "consumer" if len(key) > 1 else "stream"
        self._tape.append(Snap(t=t, source="advisories", place=server, what=what, data=data))
