"""Poll each server's RAFTZ report of its groups, and find the stream or consumer behind each group.

A server's report is right about itself, but not about others: a partitioned leader claims the lead in its old
term for 16 s or more. So the leader is the server that claims it in the highest term.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from dataclasses import dataclass, field
from typing import Any, Literal, TypeAlias

import nats.errors

from natslab._util.times import (
    parse_duration,
    unix_time,
)
from natslab.errors import NatslabError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.server import LEARNER, SYS
from natslab.sources.monitor import PATIENCE, QUICK, SLOW, Monitor
from natslab.sources.raft.codec import peer_id
from natslab.sources.raft.conversation import META, Talk
from natslab.tape.event import Snap
from natslab.tape.tape import Tape

By: TypeAlias = Literal["wire", "system account", "monitoring"]

DEAD = 10.0  # seconds of silence after which nats-server itself counts a peer as lost
STEPS = (2.5, 5.0, DEAD)  # seconds of a peer's silence at which a report counts as changed


@dataclass
class _Known:
    """The servers' latest RAFTZ reports of one group, and the stream or consumer that it belongs to."""

    reports: dict[str, dict[str, Any]] = field(default_factory=dict)  # server -> its latest report
    stream: str = ""
    consumer: str = ""
    told: dict[str, Any] = field(default_factory=dict)
    headless: float | None = None  # since when no server claims the lead


class RaftReports:
    """Polls RAFTZ at the monitor's rate, and appends the Snaps "group" and "raft" when they change.

    A peer's silence changes constantly, so it counts as a change only when it passes one of SILENCE_STEPS.
    Leaders and quorums are reported to `tracker`.
    """

    def __init__(self, fleet: Fleet, tape: Tape, monitor: Monitor, tracker: Talk) -> None:
        self.by: By = "monitoring"
        self._fleet = fleet
        self._tape = tape
        self._monitor = monitor
        self._talk = tracker
        self._known: dict[str, _Known] = {}
        self._told: dict[tuple[str, str], tuple[Any, ...]] = {}
        self._wake = asyncio.Event()
        self._one = asyncio.Lock()
        self._task: asyncio.Task[None] | None = None
        self._stopped = False

    async def start(self) -> None:
        """Start polling in the background, with an immediate first poll."""
        self._stopped = False
        self._wake.set()
        self._task = asyncio.create_task(self._follow())

    async def stop(self) -> None:
        """Stop polling."""
        self._stopped = True
        if self._task is not None:
            self._task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._task
            self._task = None

    def wake(self) -> None:
        """Request a poll soon, without waiting for it."""
        self._wake.set()

    def group_of(self, stream: str, consumer: str = "") -> str:
        """Return the name of a stream's or consumer's RAFT group; "" if it has none or it is unknown."""
        for name, state in self._known.items():
            if (state.stream, state.consumer) == (stream, consumer):
                return name
        return ""

    async def poll(self) -> None:
        """Request RAFTZ from each running server, append changed Snaps, and update leaders and quorums.

        Servers that do not reply in time are skipped.
        """
        async with self._one:
            names = [
                name for name, process in self._fleet.servers.items() if process.state in ("up", "lame duck")
            ]
            began = self._tape.now()
            results = await asyncio.gather(*(self._groups(name) for name in names))
            await self._fleet.sync_links()  # emit the messages that led to a report before it
            replies = {
                name: result for name, result in zip(names, results, strict=True) if result is not None
            }
            new = [name for name, groups in replies.items() if not groups.keys() <= self._known.keys()]
            if new or any(not state.stream for group, state in self._known.items() if group != META):
                await asyncio.gather(*(self._purposes(name) for name in replies))
            for server, groups in replies.items():
                for group, report in groups.items():
                    self._known.setdefault(group, _Known()).reports[server] = report
            self._gone(replies)
            for group in sorted(self._known, key=lambda g: (g != META, g)):
                self._tell(group, replies)
                self._conclude(group, replies, began)

    async def _follow(self) -> None:
        """Poll at the monitor's interval, or sooner when woken, until stopped."""
        cost = 0.0
        while not self._stopped:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(max(QUICK if self._monitor.watching else SLOW, 5 * cost)):
                    await self._wake.wait()
                await asyncio.sleep(max(0.02, 2 * cost))
            self._wake.clear()
            began = time.monotonic()
            await self.poll()
            cost = min(PATIENCE, time.monotonic() - began)

    async def _ask(self, server: str, what: str, **body: Any) -> dict[str, Any] | None:
        """Return a server's monitoring report of this kind (e.g. "raftz"), or None on an error or timeout."""
        try:
            return await asyncio.wait_for(self._fleet.query(server, what, **body), PATIENCE)
        except (NatslabError, nats.errors.Error, OSError, TimeoutError):
            return None

    async def _groups(self, server: str) -> dict[str, dict[str, Any]] | None:
        """Return {group: RAFTZ report} for a server's meta and learner groups; None if it does not reply."""
        system, learner = await asyncio.gather(
            self._request(server, "raftz"), self._request(server, "raftz", account=LEARNER)
        )
        if system is None or learner is None:
            return None
        meta = (system.get(SYS) or {}).get(META)
        groups = dict(learner.get(LEARNER) or {})
        return (groups | {META: meta}) if meta else groups

    async def _purposes(self, server: str) -> None:
        """Request JSZ from a server, and record the stream and consumer of each RAFT group."""
        jsz = await self._request(
            server, "jsz", account=LEARNER, accounts=True, streams=True, consumer=True, raft=True
        )
        for account in (jsz or {}).get("account_details") or []:
            for stream in account.get("stream_detail") or []:
                name = str(stream.get("name", ""))
                assets = [(str(stream.get("stream_raft_group", "")), "")]
                assets += [
                    (str(info.get("raft_group", "")), str(info.get("name", "")))
                    for info in stream.get("consumer_raft_groups") or []
                ]
                for group, consumer in assets:
                    state = self._known.get(group)
                    # a single replica has no RAFT group
                    if state is None and group and "-R1" not in group:
                        state = self._known[group] = _Known()
                    if state is not None:
                        state.stream, state.consumer = name, consumer

    # --- Snaps --------------------------------------------------------------------------------

    def _gone(self, replies: dict[str, dict[str, dict[str, Any]]]) -> None:
        """Forget groups that no server has any more and servers that left a group; append "gone" Snaps."""
        for group, state in list(self._known.items()):
            members = {name for name, groups in replies.items() if group in groups}
            departed = [name for name in state.reports if name in replies and name not in members]
            if not members and (departed or not state.reports):
                del self._known[group]
                for server in [s for s, g in self._told if g == group]:
                    del self._told[server, group]
                if state.told:
                    self._snap("", "group", {"group": group, "gone": True})
                self._talk.forget(group)
                continue
            for name in departed:
                del state.reports[name]
                self._told.pop((name, group), None)
                self._snap(name, "raft", {"group": group, "gone": True})

    def _tell(self, group: str, said: dict[str, dict[str, dict[str, Any]]]) -> None:
        """Update a group's peers in the tracker, and append its "group" and "raft" Snaps if they changed."""
        state = self._known[group]
        if not state.reports:
            return
        peers = self._peers(state)
        self._talk.group(group).peers = frozenset(peers)
        data = {
            "group": group,
            "type": "meta" if group == META else "consumer" if group.startswith("C-") else "stream",
            "stream": state.stream,
            "consumer": state.consumer,
            "peers": peers,
            "by": self.by,
        }
        if data != state.told:
            state.told = data
            self._snap(self._speaker(state), "group", data)
        for server, report in state.reports.items():
            if server in said:
                summary = self._report(group, server, report)
                fingerprint = _mark(summary)
                if self._told.get((server, group)) != fingerprint:
                    self._told[server, group] = fingerprint
                    self._snap(server, "raft", summary)

    def _report(self, group: str, server: str, raw: dict[str, Any]) -> dict[str, Any]:
        """Return the data of a Snap "raft" for a server's raw RAFTZ report, with names in place of ids."""
        peers: dict[str, Any] = raw.get("peers") or {}
        names = {id: str(peer.get("name") or self._name(id)) for id, peer in peers.items()}
        names[str(raw.get("id", ""))] = server
        wal = raw.get("wal") or {}
        return {
            "group": group,
            "state": str(raw.get("state", "")),
            "term": int(raw.get("term", 0)),
            "voted_for": self._called(names, raw.get("voted_for")),
            "leader": self._called(names, raw.get("leader")),
            "committed": int(raw.get("committed", 0)),
            "applied": int(raw.get("applied", 0)),
            "pindex": int(raw.get("pindex", 0)),
            "pterm": int(raw.get("pterm", 0)),
            "first": int(wal.get("first_seq", 0)),
            "last": int(wal.get("last_seq", 0)),
            "quorum_needed": int(raw.get("quorum_needed", 0)),
            "size": int(raw.get("size", 0)),
            "peers": {
                names[id]: {
                    "index": int(peer.get("last_replicated_index", 0)),
                    "seen": seconds(peer.get("last_seen")),
                    "known": bool(peer.get("known", False)),
                }
                for id, peer in sorted(peers.items(), key=lambda item: names[item[0]])
            },
        }

    def _called(self, names: dict[str, str], id: object) -> str:
        """Return the server name for a peer id, from `names` or the lab; the id if unknown, "" if empty."""
        return (names.get(str(id)) or self._name(str(id))) if id else ""

    def _name(self, id: str) -> str:
        """Return the name of the lab server with this RAFT peer id, or the id if there is none."""
        return next((name for name in self._fleet.servers if peer_id(name) == id), id)

    def _speaker(self, state: _Known) -> str:
        """Return the server whose report to trust: leaders first, then by highest term."""
        return max(
            state.reports,
            key=lambda name: (
                state.reports[name].get("state") == "LEADER",
                int(state.reports[name].get("term", 0)),
            ),
        )

    def _peers(self, state: _Known) -> list[str]:
        """Return the names of a group's members according to its best reporter, in the lab's server order."""
        reporter = self._speaker(state)
        raw = state.reports[reporter].get("peers") or {}
        members = {str(peer.get("name") or self._name(id)) for id, peer in raw.items() if peer.get("known")}
        order = list(self._fleet.servers)
        return sorted(
            members | {reporter}, key=lambda name: (order.index(name) if name in order else len(order), name)
        )

    def _snap(self, place: str, kind: str, data: dict[str, Any]) -> None:
        """Append a Snap of this kind to the tape."""
        self._tape.append(Snap(t=self._tape.now(), source="raft", place=place, what=kind, data=data))

    # --- leader and quorum --------------------------------------------------------------------

    def _conclude(self, group: str, replies: dict[str, dict[str, dict[str, Any]]], t: float) -> None:
        """Infer a group's leader and quorum from the reports of time `t`, and update the tracker."""
        stored, tracker = self._known[group], self._talk
        fresh = {name: stored.reports[name] for name in replies if name in stored.reports}
        if not fresh:
            return
        term = max(int(report.get("term", 0)) for report in fresh.values())
        leaders = [name for name, report in fresh.items() if report.get("state") == "LEADER"]
        state = tracker.group(group)
        if leaders:
            leader = max(leaders, key=lambda name: int(fresh[name].get("term", 0)))
            report = fresh[leader]
            state.needed = int(report.get("quorum_needed", 0))
            tracker.claimed(group, leader, int(report.get("term", 0)), t)
            stored.headless = None
            if state.leader == leader:
                self._quorum(group, leader, report, t)
            return
        if any(report.get("leader") for report in fresh.values()):
            stored.headless = None
            return
        tracker.leaderless(group, term, t)
        stored.headless = t if stored.headless is None else stored.headless
        if t - stored.headless > DEAD:
            tracker.quorum(group, True, t, "inferred")

    def _quorum(self, group: str, leader: str, report: dict[str, Any], t: float) -> None:
        """Report to the tracker that the quorum is held or lost, by when the leader last saw its peers.

        Reports nothing while that is unclear.
        """
        ages = [
            seconds(peer.get("last_seen"))
            for peer in (report.get("peers") or {}).values()
            if peer.get("known")
        ]
        needed = int(report.get("quorum_needed", 0))
        since = _since(report.get("leader_since"), t + self._tape.started)
        if 1 + sum(age is not None and age < STEPS[0] for age in ages) >= needed:
            self._talk.quorum(group, False, t, "inferred", leader)
        elif since > DEAD and 1 + sum(age is not None and age <= DEAD for age in ages) < needed:
            self._talk.quorum(group, True, t, "inferred", leader)


def seconds(duration: object) -> float | None:
    """Return a Go duration such as "1m2.5s" in seconds, rounded to milliseconds; None if it is not one."""
    value = parse_duration(str(duration))
    return None if value is None else round(value, 3)


def _since(stamp: object, now: float) -> float:
    """Return the seconds from a server timestamp to unix time `now`; 0 if the timestamp is missing."""
    return now - (unix_time(stamp) or now)


def _mark(report: dict[str, Any]) -> tuple[Any, ...]:
    """Return a tuple for detecting changes in a report; silences count only by the steps they passed."""
    peers = tuple(
        (name, peer["index"], peer["known"], peer["seen"] is None or sum(peer["seen"] > s for s in STEPS))
        for name, peer in report["peers"].items()
    )
    return (*(value for key, value in report.items() if key != "peers"), peers)
