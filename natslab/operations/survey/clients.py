"""Turn polls of an attached system into client events: connections, subscriptions and traffic counts.

A full CONNZ of a thousand connections in each poll would fill the memory, so only changes are emitted.
"""

from __future__ import annotations

import itertools
import math
from dataclasses import dataclass, field
from typing import Any

from natslab._util.times import unix_time
from natslab.operations.doctor.reports import Entry, PollResult, is_inbox
from natslab.tape.event import FOUND, INBOXES, SENT, Conn, Snap, Sub
from natslab.tape.tape import Tape

MAX_SUBS, MAX_SUBS_PER_CLIENT = 10_000, 200  # subscriptions that are tracked
LOGIN_TIME = 2.0  # seconds that a login may take
MAX_SHORT_LIVED = 20  # per poll: connections that opened and closed between two reports
MAX_LAGGING, LAG_BYTES = 20, 4096  # tracked buffers per server; pending bytes that start tracking

_BUFFER = ("cid", "out_msgs", "pending_bytes", "stalls", "reason")

_Cid = tuple[str, int]  # server, connection id


@dataclass
class _Client:
    """The state of a connection as last emitted to the tape."""

    label: str
    account: str
    start: str
    subs: dict[tuple[str, str, str], int] = field(default_factory=dict)  # sid, subject, queue -> its number
    last_sid: int = 0  # the last number assigned; a real sid may be any string
    counts: dict[str | tuple[str, str, str], int] = field(default_factory=dict)
    lagging: bool = False


class ClientEvents:
    """Appends Conn and Sub events, and the Snaps "traffic", "slow" and "connz" (lagging clients only)."""

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._open: dict[_Cid, _Client] = {}
        self._labels: dict[_Cid, str] = {}
        self._used_labels: set[str] = set()
        self._closed: set[tuple[str, int, str]] = set()  # closed connections already handled
        self._emitted_slow: set[tuple[str, int, str]] = set()
        self._report_times: dict[str, float] = {}  # server -> its clock at its last report
        self._lagging_rows: dict[str, list[dict[str, Any]]] = {}
        self._free_slots = MAX_SUBS
        self._accounts: dict[str, str] = {}

    def account_of(self, account: str) -> str:
        """Return the name for an account's public key, or `account` itself if none is known."""
        return self._accounts.get(account, account)

    def name_of(self, server: str, cid: int, name: str) -> str:
        """Return a connection's unique label, assigning one on first use: its name, with "#2" etc. if taken.

        natslab's own connections are all labelled "natslab".
        """
        if name.startswith("natslab "):
            return "natslab"
        if (server, cid) not in self._labels:
            name = name[:80] or f"cid {cid}"
            labels = itertools.chain([name], (f"{name}#{n}" for n in itertools.count(2)))
            self._labels[server, cid] = next(label for label in labels if label not in self._used_labels)
            self._used_labels.add(self._labels[server, cid])
        return self._labels[server, cid]

    def on_poll(self, poll: PollResult) -> None:
        """Append events for the connections, subscriptions and counters that changed since the last poll.

        A server that responds but lists no connections counts as unchanged. If no server lists any, nothing
        is done. Otherwise each listing server gets a Snap "traffic", account names are learned, and the
        labels of connections that are not open are freed.
        """
        if not poll.connz_times:
            return
        self._report_times = {
            server: at for server, at in self._report_times.items() if server in poll.servers
        }
        self._accounts |= poll.names
        self._emit_slow_consumers(poll)
        self._emit_departures(poll)
        self._emit_short_lived(poll)
        entries = dict(sorted(poll.connections.items()))
        for key, entry in entries.items():
            if key not in self._open:
                self._emit_opened(key, entry, "" if self._is_new(entry) else FOUND)
        for server in sorted(poll.connz_times):
            local = [(self._open[key], entry) for key, entry in entries.items() if key[0] == server]
            self._emit_traffic(poll, server, local)
            self._emit_lagging(server, local)
        for key in self._labels.keys() - self._open.keys():  # only a trace named it
            self._used_labels.discard(self._labels.pop(key))

    def _emit(self, kind: type[Conn | Sub | Snap], server: str, ago: float = 0.0, **fields: Any) -> None:
        """Append an event of type `kind` at `server`, dated `ago` seconds back."""
        self._tape.append(kind(t=max(0.0, self._tape.now() - ago), source="survey", place=server, **fields))

    def _is_new(self, entry: Entry) -> bool:
        """Return whether a connection began after its server's previous report, or was logging in then.

        False if the server has no previous report.
        """
        return unix_time(entry.get("start")) > self._report_times.get(entry.server, math.inf) - LOGIN_TIME

    def _emit_opened(self, key: _Cid, entry: Entry, why: str = "") -> None:
        """Start tracking a connection, assign its label, and append its open Conn event."""
        label = self.name_of(*key, entry.get("name") or "")
        client = self._open[key] = _Client(
            label, self.account_of(entry.get("account") or ""), entry.get("start")
        )
        self._emit(Conn, key[0], client=label, cid=key[1], account=client.account, why=why)

    def _emit_closed(self, key: _Cid, **extra: str) -> None:
        """Stop tracking a connection, and append its closed Conn event with these extra fields.

        Frees its label and subscription slots, and records it as handled in `_closed`.
        """
        client = self._open.pop(key)
        self._used_labels.discard(self._labels.pop(key))
        self._free_slots += len(client.subs)
        self._closed.add((*key, client.start))
        fields: dict[str, Any] = {"client": client.label, "cid": key[1], "account": client.account, **extra}
        self._emit(Conn, key[0], state="closed", **fields)

    def _emit_departures(self, poll: PollResult) -> None:
        """Forget tracked connections that are no longer listed or whose server is silent.

        Appends a closed Conn event for each.
        """
        for key, client in tuple(self._open.items()):
            entry, closed = poll.connections.get(key), poll.closed.get((*key, client.start))
            if key[0] not in poll.servers:
                self._emit_closed(key, why="its server is not responding", how="inferred")
            elif key[0] in poll.connz_times and (entry is None or entry.get("start") != client.start):
                self._emit_closed(key, why=(closed and closed.get("reason")) or "")

    def _emit_short_lived(self, poll: PollResult) -> None:
        """Append open and closed Conn events for connections that came and went between two polls.

        At most MAX_SHORT_LIVED are emitted; all of the poll's closed connections then count as handled.
        """
        unseen = [
            (key[:2], entry)
            for key, entry in sorted(poll.closed.items())
            if key not in self._closed
            and key[:2] not in self._open
            and key[:2] not in poll.connections
            and unix_time(key[2]) > self._report_times.get(key[0], poll.at)
        ]
        for key, entry in unseen[-MAX_SHORT_LIVED:]:
            self._emit_opened(key, entry)
            self._emit_closed(key, why=entry.get("reason") or "")
        self._closed = set(poll.closed)

    def _emit_traffic(self, poll: PollResult, server: str, clients: list[tuple[_Client, Entry]]) -> None:
        """Append the Sub changes of a server's clients, and a Snap "traffic" with their counter increases.

        Its "grown" is a flat list of (cid, sid, increase) triples. Stores the counters and the report's time.
        """
        before = self._report_times.get(server)
        grown: list[int] = []
        left_out = 0
        for client, entry in clients:
            # It was beyond the last report's limit, so its counts do not belong to this interval.
            late = before and not client.counts and not self._is_new(entry)
            counts, skipped = self._update_subscriptions(client, entry, poll.account)
            left_out += skipped
            for number, count in () if late else counts.items():
                grown += entry.get("cid"), number, count
        self._report_times[server] = poll.connz_times[server]
        seconds = round(poll.connz_times[server] - before, 3) if before else 0
        data = {"seconds": seconds, "grown": grown, "left_out": left_out}
        data |= {"partial": True} if poll.connections_hidden else {}
        self._emit(Snap, server, what="traffic", data=data)

    def _update_subscriptions(self, client: _Client, entry: Entry, home: str) -> tuple[dict[int, int], int]:
        """Append Sub events for a client's new and ended subscriptions, and store its counters.

        Returns ({sid, SENT or INBOXES: new messages}, number of subscriptions over the tracking limits).
        Inboxes get no events and are summed under INBOXES. Of a service's $SRV subscriptions one is kept.
        """
        current = {
            (str(sub.get("sid")), sub["subject"], sub.get("qgroup", "")): sub.get("msgs", 0)
            for sub in entry.subscriptions
        }
        before, client.counts = client.counts, {"sent": entry.get("in_msgs")}
        for key in [key for key in client.subs if key not in current]:
            self._emit_sub(client, entry, key, "closed")
            del client.subs[key]
            self._free_slots += 1
        grown, left_out = {SENT: entry.get("in_msgs") - before.get("sent", 0)}, 0
        for key, count in sorted(current.items()):
            _, subject, queue = key
            client.counts[key], increase = count, max(0, count - before.get(key, 0))
            if subject.startswith("$SRV."):
                # Of a service instance's nine subscriptions, one identifies it. Services in other accounts
                # never reply to us.
                if not subject.startswith("$SRV.STATS.") or subject.count(".") != 3:
                    continue
                if home not in ("", entry.get("account")):
                    continue
                increase = 0  # our own requests
            elif is_inbox(subject) and not queue:
                if increase or key not in before:
                    grown[INBOXES] = grown.get(INBOXES, 0) + increase
                continue
            if key not in client.subs and self._free_slots and len(client.subs) < MAX_SUBS_PER_CLIENT:
                client.last_sid = client.subs[key] = client.last_sid + 1
                self._free_slots -= 1
                self._emit_sub(client, entry, key, "open")
            if key in client.subs:
                grown[client.subs[key]] = increase
            else:
                left_out += 1
        return {number: n for number, n in grown.items() if n or number == INBOXES}, left_out

    def _emit_sub(self, client: _Client, entry: Entry, key: tuple[str, str, str], state: str) -> None:
        """Append a Sub event for a tracked subscription; `key` is (sid, subject, queue)."""
        sid = client.subs[key]
        self._emit(Sub, entry.server, client=client.label, sid=sid, subject=key[1], queue=key[2], state=state)

    def _emit_lagging(self, server: str, clients: list[tuple[_Client, Entry]]) -> None:
        """Mark up to MAX_LAGGING of a server's clients with many pending bytes as lagging.

        Appends a Snap "connz" of the lagging clients if their list or counters changed. A client stays listed
        until it closes, because absence from the Snap means that it is gone.
        """
        slots = MAX_LAGGING - sum(client.lagging for client, _ in clients)
        for client, entry in sorted(clients, key=lambda pair: -pair[1].get("pending_bytes")):
            if slots and not client.lagging and entry.get("pending_bytes") > LAG_BYTES:
                client.lagging, slots = True, slots - 1
        rows = [_connection_row(client.label, entry) for client, entry in clients if client.lagging]
        if rows != self._lagging_rows.get(server, []):
            self._lagging_rows[server] = rows
            self._emit(Snap, server, what="connz", data={"connections": rows})

    def _emit_slow_consumers(self, poll: PollResult) -> None:
        """Append a Snap "slow" for each of the latest connections newly closed as slow consumers.

        At most MAX_LAGGING are appended, but all are remembered as emitted.
        """
        slow = {key: e for key, e in poll.closed.items() if str(e.get("reason")).startswith("Slow Consumer")}
        for key in sorted(slow.keys() - self._emitted_slow, key=lambda key: slow[key].age("stop"))[
            MAX_LAGGING - 1 :: -1
        ]:
            entry = slow[key]
            row = _connection_row(self._labels.get(key[:2]) or entry.get("name") or "", entry)
            self._emit(Snap, key[0], entry.age("stop"), what="slow", data={"connections": [row]})
        self._emitted_slow = set(slow)


def _connection_row(label: str, entry: Entry) -> dict[str, Any]:
    """Return a connection's buffer counters, label and up to eight non-inbox subjects, for a Snap."""
    subjects = sorted(sub["subject"] for sub in entry.subscriptions if not is_inbox(sub["subject"]))
    row = {name: entry.info[name] for name in _BUFFER if name in entry.info}
    return row | {"client": label, "subscriptions": [{"subject": subject} for subject in subjects[:8]]}
