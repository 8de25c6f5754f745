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

from natslab._util.times import parse_duration, unix_time
from natslab.clients.reports import Jsz, decode
from natslab.errors import NatslabError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.cluster.leaders import labelled_streams
from natslab.sources.monitor import TIMEOUT, Monitor
from natslab.sources.raft.codec import peer_id
from natslab.sources.raft.tracker import META, RaftTracker
from natslab.tape.event import Snap
from natslab.tape.tape import Tape

CaptureMode: TypeAlias = Literal["wire", "system account", "monitoring"]

PEER_TIMEOUT = 10.0  # seconds of silence after which nats-server itself counts a peer as lost
SILENCE_STEPS = (2.5, 5.0, PEER_TIMEOUT)  # seconds of a peer's silence at which a report counts as changed


@dataclass
class _GroupReports:
    """The servers' latest RAFTZ reports of one group, and the stream or consumer that it belongs to."""

    reports: dict[str, dict[str, Any]] = field(default_factory=dict)  # server -> its latest report
    stream: str = ""
    consumer: str = ""
    emitted: dict[str, Any] = field(default_factory=dict)
    leaderless_since: float | None = None  # since when no server claims the lead


class RaftReports:
    """Polls RAFTZ at the monitor's rate, and appends the Snaps "group" and "raft" when they change.

    A peer's silence changes constantly, so it counts as a change only when it passes one of SILENCE_STEPS.
    Leaders and quorums are reported to `tracker`.
    """

    def __init__(self, fleet: Fleet, tape: Tape, monitor: Monitor, tracker: RaftTracker) -> None:
        self.by: CaptureMode = "monitoring"
        self.unsupported_version = ""  # of the server whose RAFT messages cannot be decoded
        self._fleet = fleet
        self._tape = tape
        self._monitor = monitor
        self._tracker = tracker
        self._groups_by_name: dict[str, _GroupReports] = {}
        self._fingerprints: dict[tuple[str, str], tuple[Any, ...]] = {}
        self._wake = asyncio.Event()
        self._lock = asyncio.Lock()
        self._task: asyncio.Task[None] | None = None
        self._stopped = False

    async def start(self) -> None:
        """Start polling in the background, with an immediate first poll."""
        self._stopped = False
        self._wake.set()
        self._task = asyncio.create_task(self._run())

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
        self._monitor.activity.record()

    def group_of(self, stream: str, consumer: str = "") -> str:
        """Return the name of a stream's or consumer's RAFT group; "" if it has none or it is unknown."""
        for name, state in self._groups_by_name.items():
            if (state.stream, state.consumer) == (stream, consumer):
                return name
        return ""

    async def poll(self) -> None:
        """Request RAFTZ from each running server, append changed Snaps, and update leaders and quorums.

        Servers that do not reply in time are skipped. Messages already captured on the links are appended
        first. JSZ is also requested while a group's stream is unknown, and groups that no server has are
        forgotten.
        """
        async with self._lock:
            names = [
                name for name, process in self._fleet.servers.items() if process.state in ("up", "lame duck")
            ]
            began = self._tape.now()
            results = await asyncio.gather(*(self._fetch_groups(name) for name in names))
            await self._fleet.sync_links()  # emit the messages that led to a report before it
            replies = {
                name: result for name, result in zip(names, results, strict=True) if result is not None
            }
            new = [
                name for name, groups in replies.items() if not groups.keys() <= self._groups_by_name.keys()
            ]
            if new or any(not state.stream for group, state in self._groups_by_name.items() if group != META):
                await asyncio.gather(*(self._fetch_group_assets(name) for name in replies))
            for server, groups in replies.items():
                for group, report in groups.items():
                    self._groups_by_name.setdefault(group, _GroupReports()).reports[server] = report
            self._remove_departed(replies)
            for group in sorted(self._groups_by_name, key=lambda g: (g != META, g)):
                self._emit_group(group, replies)
                self._infer_leader(group, replies, began)

    async def _run(self) -> None:
        """Poll at the monitor's interval, or sooner when woken, until stopped."""
        cost = 0.0
        while not self._stopped:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(max(self._monitor.poll_interval(), 5 * cost)):
                    await self._wake.wait()
                await asyncio.sleep(max(0.02, 2 * cost))
            await self._monitor.activity.pause_if_idle()
            self._wake.clear()
            began = time.monotonic()
            await self.poll()
            cost = min(TIMEOUT, time.monotonic() - began)

    async def _request(self, server: str, endpoint: str, **body: Any) -> dict[str, Any] | None:
        """Return a server's monitoring report of this kind (e.g. "raftz"), or None on an error or timeout."""
        try:
            return await asyncio.wait_for(self._fleet.query(server, endpoint, **body), TIMEOUT)
        except (NatslabError, nats.errors.Error, OSError, TimeoutError):
            return None

    async def _fetch_groups(self, server: str) -> dict[str, dict[str, Any]] | None:
        """Return {group: RAFTZ report} for a server's meta and account groups; None if it does not reply.

        Of several meta groups, only the first is reported, because they all have the same name.
        """
        topology = self._fleet.topology
        accounts = [
            name for name, account in self._fleet.accounts.application_accounts.items() if account.jetstream
        ]
        system, *replies = await asyncio.gather(
            self._request(server, "raftz"),
            *(self._request(server, "raftz", account=name) for name in accounts),
        )
        if system is None or None in replies:
            return None
        meta = server in topology.meta_members and (system.get(topology.system_account) or {}).get(META)
        groups = {
            group: report
            for name, reply in zip(accounts, replies, strict=True)
            for group, report in ((reply or {}).get(name) or {}).items()
        }
        return (groups | {META: meta}) if meta else groups

    async def _fetch_group_assets(self, server: str) -> None:
        """Request JSZ from a server, and record the stream and consumer of each RAFT group.

        Groups that are new are added, except those of single replicas. Does nothing without a reply.
        """
        jsz = await self._request(server, "jsz", accounts=True, streams=True, consumer=True, raft=True)
        for stream in labelled_streams(self._fleet, decode(Jsz, jsz).iter_streams()):
            assets = [(stream.stream_raft_group, "")]
            assets += [(consumer.raft_group, consumer.name) for consumer in stream.consumer_raft_groups]
            for group, consumer in assets:
                state = self._groups_by_name.get(group)
                # a single replica has no RAFT group
                if state is None and group and "-R1" not in group:
                    state = self._groups_by_name[group] = _GroupReports()
                if state is not None:
                    state.stream, state.consumer = stream.name, consumer

    # --- Snaps --------------------------------------------------------------------------------

    def _remove_departed(self, replies: dict[str, dict[str, dict[str, Any]]]) -> None:
        """Forget groups that no server has any more and servers that left a group; append "gone" Snaps.

        A forgotten group is also dropped from the tracker. Only servers in `replies` count as having left.
        """
        for group, state in list(self._groups_by_name.items()):
            members = {name for name, groups in replies.items() if group in groups}
            departed = [name for name in state.reports if name in replies and name not in members]
            if not members and (departed or not state.reports):
                del self._groups_by_name[group]
                for server in [s for s, g in self._fingerprints if g == group]:
                    del self._fingerprints[server, group]
                if state.emitted:
                    self._emit("", "group", {"group": group, "gone": True})
                self._tracker.forget(group)
                continue
            for name in departed:
                del state.reports[name]
                self._fingerprints.pop((name, group), None)
                self._emit(name, "raft", {"group": group, "gone": True})

    def _emit_group(self, group: str, reports: dict[str, dict[str, dict[str, Any]]]) -> None:
        """Update a group's peers in the tracker, and append its "group" and "raft" Snaps if they changed.

        Only servers in `reports` get a Snap "raft". Does nothing if the group has no report yet.
        """
        state = self._groups_by_name[group]
        if not state.reports:
            return
        peers = self._peers(state)
        self._tracker.group(group).peers = frozenset(peers)
        data = {
            "group": group,
            "type": "meta" if group == META else "consumer" if group.startswith("C-") else "stream",
            "stream": state.stream,
            "consumer": state.consumer,
            "peers": peers,
            "by": self.by,
        }
        if self.unsupported_version:
            data["unsupported_version"] = self.unsupported_version
        if data != state.emitted:
            state.emitted = data
            self._emit(self._best_reporter(state), "group", data)
        for server, report in state.reports.items():
            if server in reports:
                summary = self._summarize(group, server, report)
                fingerprint = _fingerprint(summary)
                if self._fingerprints.get((server, group)) != fingerprint:
                    self._fingerprints[server, group] = fingerprint
                    self._emit(server, "raft", summary)

    def _summarize(self, group: str, server: str, raw: dict[str, Any]) -> dict[str, Any]:
        """Return the data of a Snap "raft" for a server's raw RAFTZ report, with names in place of ids."""
        peers: dict[str, Any] = raw.get("peers") or {}
        names = {id: str(peer.get("name") or self._name(id)) for id, peer in peers.items()}
        names[str(raw.get("id", ""))] = server
        wal = raw.get("wal") or {}
        return {
            "group": group,
            "state": str(raw.get("state", "")),
            "term": int(raw.get("term", 0)),
            "voted_for": self._resolve_name(names, raw.get("voted_for")),
            "leader": self._resolve_name(names, raw.get("leader")),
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
                    "seen": parse_seconds(peer.get("last_seen")),
                    "known": bool(peer.get("known", False)),
                }
                for id, peer in sorted(peers.items(), key=lambda item: names[item[0]])
            },
        }

    def _resolve_name(self, names: dict[str, str], id: object) -> str:
        """Return the server name for a peer id, from `names` or the lab; the id if unknown, "" if empty."""
        return (names.get(str(id)) or self._name(str(id))) if id else ""

    def _name(self, id: str) -> str:
        """Return the name of the lab server with this RAFT peer id, or the id if there is none."""
        return next((name for name in self._fleet.servers if peer_id(name) == id), id)

    def _best_reporter(self, state: _GroupReports) -> str:
        """Return the server whose report to trust: leaders first, then by highest term."""
        return max(
            state.reports,
            key=lambda name: (
                state.reports[name].get("state") == "LEADER",
                int(state.reports[name].get("term", 0)),
            ),
        )

    def _peers(self, state: _GroupReports) -> list[str]:
        """Return the names of a group's members according to its best reporter, in the lab's server order."""
        reporter = self._best_reporter(state)
        raw = state.reports[reporter].get("peers") or {}
        members = {str(peer.get("name") or self._name(id)) for id, peer in raw.items() if peer.get("known")}
        order = list(self._fleet.servers)
        return sorted(
            members | {reporter}, key=lambda name: (order.index(name) if name in order else len(order), name)
        )

    def _emit(self, place: str, kind: str, data: dict[str, Any]) -> None:
        """Append a Snap of this kind to the tape, and record the change as activity."""
        self._monitor.activity.record()
        self._tape.append(Snap(t=self._tape.now(), source="raft", place=place, what=kind, data=data))

    # --- leader and quorum --------------------------------------------------------------------

    def _infer_leader(self, group: str, replies: dict[str, dict[str, dict[str, Any]]], t: float) -> None:
        """Infer a group's leader and quorum from the reports of time `t`, and update the tracker.

        The tracker may emit Leader and Quorum events. Also maintains `leaderless_since`: after PEER_TIMEOUT
        without a leader, the quorum counts as lost. Does nothing if no member replied.
        """
        stored, tracker = self._groups_by_name[group], self._tracker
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
            tracker.report_leader(group, leader, int(report.get("term", 0)), t)
            stored.leaderless_since = None
            if state.leader == leader:
                self._infer_quorum(group, leader, report, t)
            return
        if any(report.get("leader") for report in fresh.values()):
            stored.leaderless_since = None
            return
        tracker.report_leaderless(group, term, t)
        stored.leaderless_since = t if stored.leaderless_since is None else stored.leaderless_since
        if t - stored.leaderless_since > PEER_TIMEOUT:
            tracker.report_quorum(group, True, t, "inferred")

    def _infer_quorum(self, group: str, leader: str, report: dict[str, Any], t: float) -> None:
        """Report to the tracker that the quorum is held or lost, by when the leader last saw its peers.

        Reports nothing while that is unclear.
        """
        ages = [
            parse_seconds(peer.get("last_seen"))
            for peer in (report.get("peers") or {}).values()
            if peer.get("known")
        ]
        needed = int(report.get("quorum_needed", 0))
        since = _seconds_since(report.get("leader_since"), t + self._tape.started)
        if 1 + sum(age is not None and age < SILENCE_STEPS[0] for age in ages) >= needed:
            self._tracker.report_quorum(group, False, t, "inferred", leader)
        elif (
            since > PEER_TIMEOUT and 1 + sum(age is not None and age <= PEER_TIMEOUT for age in ages) < needed
        ):
            self._tracker.report_quorum(group, True, t, "inferred", leader)


def parse_seconds(duration: object) -> float | None:
    """Return a Go duration such as "1m2.5s" in seconds, rounded to milliseconds; None if it is not one."""
    value = parse_duration(str(duration))
    return None if value is None else round(value, 3)


def _seconds_since(stamp: object, now: float) -> float:
    """Return the seconds from a server timestamp to unix time `now`; 0 if the timestamp is missing."""
    return now - (unix_time(stamp) or now)


def _fingerprint(report: dict[str, Any]) -> tuple[Any, ...]:
    """Return a tuple for detecting changes in a report; silences count only by the steps they passed."""
    peers = tuple(
        (
            name,
            peer["index"],
            peer["known"],
            peer["seen"] is None or sum(peer["seen"] > s for s in SILENCE_STEPS),
        )
        for name, peer in report["peers"].items()
    )
    return (*(value for key, value in report.items() if key != "peers"), peers)
