"""The clients of an attached NATS as events: who came and went, what they subscribe to, what was counted.

A whole CONNZ of a thousand connections in each round would fill the memory, so only differences are told.
"""

from __future__ import annotations

import itertools
import math
from dataclasses import dataclass, field
from typing import Any

from natslab._util.times import (
    unix_time,
)
from natslab.sources.diagnosis.reports import Entry, Round, is_inbox
from natslab.tape.event import FOUND, INBOXES, SENT, Conn, Snap, Sub
from natslab.tape.tape import Tape

SUBS, EACH = 10_000, 200  # subscriptions that are followed: of all connections, and of one
LOGIN = 2.0  # seconds that it may take
BRIEF = 20  # in a round: connections that came and went between two reports
BEHIND, PENDING = 20, 4096  # connections of a server whose buffers are followed, from so many bytes on

_BUFFER = ("cid", "out_msgs", "pending_bytes", "stalls", "reason")

_Cid = tuple[str, int]  # server, connection id


@dataclass
class _Client:
    """What the tape knows of a connection."""

    label: str
    account: str
    start: str
    subs: dict[tuple[str, str, str], int] = field(default_factory=dict)  # sid, subject, queue -> its number
    last: int = 0  # of these numbers; a sid may be any word
    counts: dict[str | tuple[str, str, str], int] = field(default_factory=dict)
    behind: bool = False


class Clients:
    """Puts Conn and Sub on the tape, and the Snaps traffic, slow, and connz of those that fell behind."""

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._open: dict[_Cid, _Client] = {}
        self._labels: dict[_Cid, str] = {}
        self._taken: set[str] = set()
        self._closed: set[tuple[str, int, str]] = set()  # of which there is nothing left to tell
        self._cut: set[tuple[str, int, str]] = set()
        self._read: dict[str, float] = {}  # server -> its clock at its last report
        self._behind: dict[str, list[dict[str, Any]]] = {}
        self._room = SUBS
        self._accounts: dict[str, str] = {}

    def account_of(self, account: str) -> str:
        """The name of an account that servers know by its public key."""
        return self._accounts.get(account, account)

    def name_of(self, server: str, cid: int, name: str) -> str:
        """The label of a connection: its name, with `#2` and so on while that is in use."""
        if name.startswith("natslab "):
            return "natslab"
        if (server, cid) not in self._labels:
            name = name[:80] or f"cid {cid}"
            labels = itertools.chain([name], (f"{name}#{n}" for n in itertools.count(2)))
            self._labels[server, cid] = next(one for one in labels if one not in self._taken)
            self._taken.add(self._labels[server, cid])
        return self._labels[server, cid]

    def heard(self, now: Round) -> None:
        """Tell what has changed. Of a server that answers, but not about connections, nothing has."""
        if not now.listed:
            return
        self._read = {server: at for server, at in self._read.items() if server in now.servers}
        self._accounts |= now.names
        self._slow_consumers(now)
        self._departures(now)
        self._brief(now)
        entries = dict(sorted(now.connections.items()))
        for key, entry in entries.items():
            if key not in self._open:
                self._arrive(key, entry, "" if self._new(entry) else FOUND)
        for server in sorted(now.listed):
            here = [(self._open[key], entry) for key, entry in entries.items() if key[0] == server]
            self._counters(now, server, here)
            self._buffers(server, here)
        for key in self._labels.keys() - self._open.keys():  # only a trace named it
            self._taken.discard(self._labels.pop(key))

    def _tell(self, kind: type[Conn | Sub | Snap], server: str, ago: float = 0.0, **fields: Any) -> None:
        self._tape.append(kind(t=max(0.0, self._tape.now() - ago), source="survey", place=server, **fields))

    def _new(self, entry: Entry) -> bool:
        """Whether it connected after its server's report before this one, or was logging in then."""
        return unix_time(entry.get("start")) > self._read.get(entry.server, math.inf) - LOGIN

    def _arrive(self, key: _Cid, entry: Entry, why: str = "") -> None:
        label = self.name_of(*key, entry.get("name") or "")
        client = self._open[key] = _Client(
            label, self.account_of(entry.get("account") or ""), entry.get("start")
        )
        self._tell(Conn, key[0], client=label, cid=key[1], account=client.account, why=why)

    def _leave(self, key: _Cid, **how: str) -> None:
        client = self._open.pop(key)
        self._taken.discard(self._labels.pop(key))
        self._room += len(client.subs)
        self._closed.add((*key, client.start))
        who: dict[str, Any] = {"client": client.label, "cid": key[1], "account": client.account, **how}
        self._tell(Conn, key[0], state="closed", **who)

    def _departures(self, now: Round) -> None:
        for key, client in tuple(self._open.items()):
            entry, closed = now.connections.get(key), now.closed.get((*key, client.start))
            if key[0] not in now.servers:
                self._leave(key, why="its server does not answer", how="inferred")
            elif key[0] in now.listed and (entry is None or entry.get("start") != client.start):
                self._leave(key, why=(closed and closed.get("reason")) or "")

    def _brief(self, now: Round) -> None:
        unseen = [
            (key[:2], entry)
            for key, entry in sorted(now.closed.items())
            if key not in self._closed
            and key[:2] not in self._open
            and key[:2] not in now.connections
            and unix_time(key[2]) > self._read.get(key[0], now.at)
        ]
        for key, entry in unseen[-BRIEF:]:
            self._arrive(key, entry)
            self._leave(key, why=entry.get("reason") or "")
        self._closed = set(now.closed)

    def _counters(self, now: Round, server: str, here: list[tuple[_Client, Entry]]) -> None:
        before = self._read.get(server)
        grown: list[int] = []
        left_out = 0
        for client, entry in here:
            # It lay beyond the limit of the last report: what it has counted is not of this window.
            late = before and not client.counts and not self._new(entry)
            counts, left = self._subscriptions(client, entry, now.account)
            left_out += left
            for number, count in () if late else counts.items():
                grown += entry.get("cid"), number, count
        self._read[server] = now.listed[server]
        seconds = round(now.listed[server] - before, 3) if before else 0
        data = {"seconds": seconds, "grown": grown, "left_out": left_out}
        self._tell(Snap, server, what="traffic", data=data)

    def _subscriptions(self, client: _Client, entry: Entry, home: str) -> tuple[dict[int, int], int]:
        """Tell those that began or ended. Returns by how much counters grew, and how many found no room."""
        found = {
            (str(sub.get("sid")), sub["subject"], sub.get("qgroup", "")): sub.get("msgs", 0)
            for sub in entry.subscriptions
        }
        before, client.counts = client.counts, {"sent": entry.get("in_msgs")}
        for key in [key for key in client.subs if key not in found]:
            self._sub(client, entry, key, "closed")
            del client.subs[key]
            self._room += 1
        grown, left_out = {SENT: entry.get("in_msgs") - before.get("sent", 0)}, 0
        for key, count in sorted(found.items()):
            _, subject, queue = key
            client.counts[key], more = count, max(0, count - before.get(key, 0))
            if subject.startswith("$SRV."):
                # One of an instance's nine says who it is. Those of other accounts never answer us.
                if not subject.startswith("$SRV.STATS.") or subject.count(".") != 3:
                    continue
                if home not in ("", entry.get("account")):
                    continue
                more = 0  # our own requests
            elif is_inbox(subject) and not queue:
                if more or key not in before:
                    grown[INBOXES] = grown.get(INBOXES, 0) + more
                continue
            if key not in client.subs and self._room and len(client.subs) < EACH:
                client.last = client.subs[key] = client.last + 1
                self._room -= 1
                self._sub(client, entry, key, "open")
            if key in client.subs:
                grown[client.subs[key]] = more
            else:
                left_out += 1
        return {number: n for number, n in grown.items() if n or number == INBOXES}, left_out

    def _sub(self, client: _Client, entry: Entry, key: tuple[str, str, str], state: str) -> None:
        sid = client.subs[key]
        self._tell(Sub, entry.server, client=client.label, sid=sid, subject=key[1], queue=key[2], state=state)

    def _buffers(self, server: str, here: list[tuple[_Client, Entry]]) -> None:
        """Who has fallen behind stays in the Snap: to be missing there means to be gone."""
        room = BEHIND - sum(client.behind for client, _ in here)
        for client, entry in sorted(here, key=lambda one: -one[1].get("pending_bytes")):
            if room and not client.behind and entry.get("pending_bytes") > PENDING:
                client.behind, room = True, room - 1
        rows = [_row(client.label, entry) for client, entry in here if client.behind]
        if rows != self._behind.get(server, []):
            self._behind[server] = rows
            self._tell(Snap, server, what="connz", data={"connections": rows})

    def _slow_consumers(self, now: Round) -> None:
        cut = {key: e for key, e in now.closed.items() if str(e.get("reason")).startswith("Slow Consumer")}
        for key in sorted(cut.keys() - self._cut, key=lambda key: cut[key].age("stop"))[BEHIND - 1 :: -1]:
            entry = cut[key]
            row = _row(self._labels.get(key[:2]) or entry.get("name") or "", entry)
            self._tell(Snap, key[0], entry.age("stop"), what="slow", data={"connections": [row]})
        self._cut = set(cut)


def _row(label: str, entry: Entry) -> dict[str, Any]:
    subjects = sorted(sub["subject"] for sub in entry.subscriptions if not is_inbox(sub["subject"]))
    row = {name: entry.info[name] for name in _BUFFER if name in entry.info}
    return row | {"client": label, "subscriptions": [{"subject": subject} for subject in subjects[:8]]}
