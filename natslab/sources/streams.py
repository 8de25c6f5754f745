"""Event source for streams and consumers: their state, and the messages that are stored and removed."""

from __future__ import annotations

import asyncio
import contextlib
import heapq
import itertools
import math
import operator
import time
from collections import deque
from collections.abc import Callable
from typing import Any

from natslab._system.clock import SERVER_CLOCK_STEP
from natslab._util.times import parse_ttl, unix_time
from natslab.clients.records import Delivered
from natslab.clients.registry import ClientRegistry
from natslab.servers.cluster.fleet import Fleet
from natslab.sources.ack_subject import Attempt
from natslab.sources.asset_data import consumer_data, stream_data
from natslab.sources.leader_reports import AssetReport, Key, MergedReport
from natslab.sources.monitor import Monitor
from natslab.sources.stream_events import (
    deleted_consumer_stream,
    deleted_stream,
    described_stream,
    find_stream,
    removal_stream,
)
from natslab.sources.stream_files import (
    ERASED,
    MESSAGE,
    TOMB,
    VERSIONS,
    BlockReader,
    RawRecord,
    count_record_bytes,
    decode_message,
)
from natslab.sources.stream_ledger import MessageInfo, Purge, Removal, StreamLedger, exclude_sequences
from natslab.sources.tracked_stream import TrackedStream
from natslab.tape.event import Ack, Deliver, Drop, Event, Server, Snap, Store
from natslab.tape.reports import ConsumerReport, decode_report
from natslab.tape.tape import Tape

POLL_INTERVAL = 0.1  # seconds between reads of the block files
READ_SIZE = 1 << 20  # bytes read before yielding to other tasks; takes 10 ms
MAX_DROPS = 200  # removals that are emitted singly at a time
REMOVAL_GRACE = 0.3  # seconds that a removal waits for the request that explains it
LEADER_GRACE = 2.0  # seconds in which a new leader may still apply what the old one had
MAX_REPORT_DELAY = 0.4  # seconds from a request to its Snap's time; the acks view allows 0.5

_time = operator.attrgetter("t")


class StreamSource:
    """Event source that appends the Snaps "stream" and "consumer", and Store and Drop events.

    A Snap is appended when the JSZ report of the asset's leader, its `place`, changes. A file stream gets a
    Store for each message, read from the leader's files. If that is impossible (memory storage, encryption,
    an untested server version), only client reports and counters are used. Each removal becomes a Drop, whose
    `how` is "observed" if the request that caused it was seen.
    """

    def __init__(self, fleet: Fleet, registry: ClientRegistry, tape: Tape, monitor: Monitor) -> None:
        self._fleet = fleet
        self._registry = registry
        self._tape = tape
        self._monitor = monitor
        #: While this is not 0, files are not read, so that reading does not distort a benchmark.
        self.pause_count = 0
        self._emitted: dict[Key, dict[str, Any]] = {}  # (stream,) or (stream, consumer) -> snap
        self._created: dict[Key, str] = {}  # creation timestamps
        self._leaders: dict[Key, str] = {}  # the server that reported each snap
        # A Snap older than a client's latest event proves nothing, so it is emitted again with a newer time.
        self._emitted_at: dict[Key, float] = {}  # time of each snap, tape seconds
        self._active_at: dict[Key, float] = {}  # consumer -> time of its last Deliver or Ack
        self._changed_at: dict[Key, float] = {}  # time of a stream's last update, or a consumer's reset
        self._started_at: dict[str, float] = {}  # server -> time of its latest start
        self._streams: dict[str, TrackedStream] = {}
        self._early: deque[Event] = deque(maxlen=10_000)  # of streams that were not reported yet
        self._deleted: dict[str, str] = {}  # deleted streams -> when they were created
        self._stream_deletions: dict[str, float] = {}  # their times, also of streams that no report listed
        self._unlisted: dict[str, Snap] = {}  # streams that only the API's response has described so far
        self._dropped_early: dict[str, set[int]] = {}  # the sequences of their Drops
        self._deleted_at: dict[Key, float] = {}  # known consumers -> time of their deletion advisory
        self._tape_position = 0  # tape position processed so far
        self._cleanups: list[Callable[[], None]] = []
        self._task: asyncio.Task[None] | None = None
        self._stopped = False

    async def start(self) -> None:
        """Listen to the monitor's reports, and start polling the block files."""
        self._stopped = False
        self._tape_position = self._tape.head
        self._cleanups = [
            self._monitor.add_listener(self._on_report),
            self._monitor.polled.add(self._emit_unlisted),
        ]
        self._task = asyncio.create_task(self._run())

    async def stop(self) -> None:
        """Remove the monitor listeners, and stop polling."""
        self._stopped = True
        while self._cleanups:
            self._cleanups.pop()()
        if self._task is not None:
            self._task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._task
            self._task = None

    def before_delivery(self, attempt: Attempt, delivery: Delivered) -> None:
        """Before a delivery goes on the tape, append the message's Store event if that is still missing.

        For a file stream this reads the new records. Otherwise the message is added to the ledger, which may
        append Drops. Does nothing for an untracked stream.
        """
        tracked = self._streams.get(attempt.stream)
        if tracked is None:
            return
        if tracked.blocks is not None:
            if tracked.ledger.last < attempt.seq:
                self._read_tape()  # only their PubAcks tell of messages that are already gone
                self._read_files(attempt.stream, tracked)
        elif tracked.base < attempt.seq and attempt.seq not in tracked.ahead:
            self._read_tape()
            if attempt.seq not in tracked.ahead and tracked.base < attempt.seq:
                tracked.ahead.add(attempt.seq)
                removals = tracked.ledger.add_message(attempt.seq, MessageInfo(delivery.subject, attempt.at))
                self._tape.append(
                    Store(
                        t=max(0.0, attempt.at - self._tape.started),
                        source="streams",
                        place=tracked.leader,
                        stream=attempt.stream,
                        subject=delivery.subject,
                        seq=attempt.seq,
                        size=delivery.size,
                    )
                )
                self._emit_drops(attempt.stream, tracked, removals)

    def apply_limits(self) -> None:
        """Append the Drops that limits have caused, so that no frame shows a stream above its limit."""
        self._read_tape()
        for name, tracked in () if self.pause_count else tuple(self._streams.items()):
            if tracked.ledger.has_limit and tracked.blocks is not None and tracked.blocks.has_unread():
                self._read_files(name, tracked)

    def catch_up(self, grace: float = REMOVAL_GRACE) -> None:
        """Read new tape events and block file records, and append the resulting Store and Drop events.

        A removal waits up to `grace` seconds for the request that explains it. If any file has unread data,
        the clients' pending reports are appended first.
        """
        if any(
            tracked.blocks is not None and tracked.blocks.has_unread() for tracked in self._streams.values()
        ):
            self._registry.flush()  # publishes go on the tape before their results
        self._read_tape()
        for name, tracked in tuple(self._streams.items()):
            if tracked.blocks is not None:
                self._read_files(name, tracked)
            self._emit_drops(name, tracked, tracked.ledger.settle(grace))

    def is_settled(self) -> bool:
        """Return whether everything that the last report counts is on the tape.

        False while a stream has no leader, unless too many of its servers are down to elect one.
        """
        leaderless = [key[0] for key in self._monitor.unreported() if not self._monitor.lacks_quorum(key)]
        led = [tracked for name, tracked in self._streams.items() if name not in leaderless]
        return (
            not self.behind
            and len(led) == len(self._streams)
            and all(tracked.matches_report for tracked in led)
        )

    @property
    def behind(self) -> bool:
        """Whether the last read of any stream's files stopped before their end."""
        return any(
            tracked.blocks is not None and tracked.blocks.has_more for tracked in self._streams.values()
        )

    async def _run(self) -> None:
        """Call `catch_up` at each interval unless paused, until stopped."""
        while not self._stopped:
            began = time.monotonic()
            if not self.pause_count:
                self.catch_up()
            cost = time.monotonic() - began
            # Use at most half of the time, and only while there is a backlog.
            await asyncio.sleep(
                cost if self.behind and not self.pause_count else max(POLL_INTERVAL, 5 * cost)
            )
            if not self.behind:
                await self._registry.activity.pause_if_idle()

    # --- reports -----------------------------------------------------------------------------

    def _on_report(self, report: MergedReport) -> None:
        """Append a Snap for each stream and consumer in a monitor report that changed or is gone.

        First flushes the clients' reports and reads the tape, and reconciles each stream, which may append
        Store and Drop events. A Snap is also repeated after a leader change or newer consumer activity.
        """
        if report.present:
            self._registry.flush()  # so that messages known to clients are not emitted as unknown
        self._read_tape()
        present = {asset.key: asset for asset in report.present if not self._was_deleted(asset)}
        gone = set(report.gone)
        for key in [key for key in self._emitted if key in gone or self._was_recreated(present.get(key))]:
            self._emit_gone(key, self._tape_time(present[key].created) if key in present else math.inf)
        for key, asset in present.items():
            if len(key) > 1 and key[:1] not in self._emitted:
                continue  # its stream was deleted while this report was made
            if asset.requested < self._changed_at.get(key, -math.inf):
                continue  # it may show the previous configuration, or deliveries that were discarded
            if key in self._emitted and asset.requested < self._started_at.get(asset.leader, -math.inf):
                continue  # after a restart, what this older report lacks would look lost
            data = consumer_data(key[0], asset.info) if len(key) > 1 else self._update_stream(asset, present)
            outdated = self._active_at.get(key, 0.0) > self._emitted_at.get(key, 0.0)
            if self._emitted.get(key) != data or self._leaders.get(key) != asset.leader or outdated:
                self._emitted[key], self._created[key], self._leaders[key] = data, asset.created, asset.leader
                # A report that is read late must not look newer than the deliveries since it was made.
                at = min(self._tape.now(), asset.requested + MAX_REPORT_DELAY)
                at = self._emitted_at[key] = self._tape_time(asset.info.get("ts", "")) or at
                self._emit_snap(asset.leader, "consumer" if len(key) > 1 else "stream", data, at)

    def _emit_unlisted(self) -> None:
        """Append a "gone" Snap for streams that stored messages but vanished before any report listed them.

        That happens to memory streams when their server restarts. Their buffered early events are dropped.
        """
        polled_at, listed = self._monitor.listed
        stored = {event.stream for event in self._early if isinstance(event, Store) and event.t < polled_at}
        for name in sorted(name for name in stored if name.partition("@")[0] not in listed):
            kept = (event for event in self._early if getattr(event, "stream", "") != name)
            self._early = deque(kept, self._early.maxlen)
            self._emit_snap("", "stream", {"name": name, "gone": True})

    def _was_deleted(self, asset: AssetReport) -> bool:
        """Return whether the reported asset is a stream that was deleted while the report was being made."""
        if len(asset.key) > 1:
            return False
        deleted_at = self._stream_deletions.get(asset.key[0], -math.inf)
        is_outdated = max(asset.requested, self._tape_time(asset.created)) < deleted_at
        return is_outdated or self._deleted.get(asset.key[0]) == asset.created

    def _was_recreated(self, asset: AssetReport | None) -> bool:
        """Return whether the asset's creation time differs from the recorded one; False for None."""
        return asset is not None and self._created[asset.key] != asset.created

    def _update_stream(self, asset: AssetReport, present: dict[Key, AssetReport]) -> dict[str, Any]:
        """Start or update tracking a stream from its report, and return the data for its Snap "stream".

        Follows a leader change, reconfigures the ledger, and appends the Store and Drop events that the
        report implies. The Snap itself is not appended.
        """
        name, data = asset.key[0], stream_data(asset.key[0], asset.info)
        tracked = self._streams.get(name) or self._track_stream(asset, data)
        if tracked.leader != asset.leader:
            self._change_leader(tracked, asset)
        # its server restarted with an encryption key
        if tracked.blocks is not None and tracked.blocks.encrypted:
            tracked.stop_reading_files()
        tracked.ledger.note_reported_config(data["config"], self._tape.started + asset.requested)
        for key, each in present.items() if tracked.ledger.removes_acked else ():
            if key[0] == name and len(key) > 1:
                report = decode_report(
                    Snap(what="consumer", data=each.info | {"stream": name, "name": key[1]})
                )
                if isinstance(report, ConsumerReport):
                    at = self._tape.started + each.requested
                    tracked.ledger.note_consumer(report, unix_time(each.created), at=at)
        data["kept"] = "events" if tracked.blocks is None else "file"
        if "cluster" in asset.info:
            tracked.raft_group = str(asset.info["cluster"].get("raft_group", ""))
            # The leader counts those consumers that are on its own server (measured).
            consumers = {key for key in (*self._emitted, *present) if key[0] == name and len(key) > 1}
            data["state"]["consumer_count"] = max(data["state"]["consumer_count"], len(consumers))
        self._check_lost_tail(name, tracked, asset)
        self._reconcile(name, tracked, data["state"])
        return data

    def _check_lost_tail(self, name: str, tracked: TrackedStream, asset: AssetReport) -> None:
        """Append a Drop "lost" if a restarted leader's report lacks messages from before its restart.

        A report may lag behind newer messages, but a leader has applied all older ones before it reports.
        """
        started = self._started_at.get(asset.leader, math.inf)
        first = int((asset.info.get("state") or {}).get("last_seq", 0)) + 1
        message = tracked.ledger.tracked.get(first)
        if message is not None and message.at - self._tape.started < started < asset.requested:
            self._emit_lost(name, tracked, first)

    def _emit_lost(self, name: str, tracked: TrackedStream, first: int) -> None:
        """Append a Drop "lost" for the messages from `first` on, whose sequences the stream will reuse."""
        restarted = self._tape.started + self._started_at.get(tracked.leader, 0.0)
        self._emit_drops(name, tracked, [tracked.ledger.truncate(first, restarted)])
        tracked.last, tracked.base = min(tracked.last, first - 1), min(tracked.base, first - 1)
        tracked.start_seq = min(tracked.start_seq, first - 1)
        tracked.ahead = {seq for seq in tracked.ahead if seq < first}

    def _emit_gone(self, key: Key, by: float = math.inf) -> None:
        """Forget a stream or consumer, and append its "gone" Snap, dated no later than tape time `by`.

        A consumer's deletion is also noted in its stream's ledger.
        """
        at = min(by, self._tape.now(), self._deleted_at.pop(key, math.inf))
        del self._emitted[key]
        del self._created[key]
        place = self._leaders.pop(key)
        self._emitted_at.pop(key, None)
        self._active_at.pop(key, None)
        self._changed_at.pop(key, None)
        if len(key) == 1:
            data = {"name": key[0], "gone": True}
            if tracked := self._streams.pop(key[0], None):  # its last messages can no longer be read
                self._emit_drops(key[0], tracked, tracked.ledger.add_published())
            self._dropped_early.pop(key[0], None)
            if tracked and self._fleet.topology.meta_members:
                data["raft_group"] = tracked.raft_group
            self._emit_snap(place, "stream", data, at)
        else:
            if key[0] in self._streams:
                self._streams[key[0]].ledger.note_consumer_deleted(key[1], self._tape.started + at)
            self._emit_snap(place, "consumer", {"stream": key[0], "name": key[1], "gone": True}, at)

    def _emit_snap(self, server: str, kind: str, data: dict[str, Any], at: float | None = None) -> None:
        """Append a Snap of this kind at tape time `at`, or now."""
        t = self._tape.now() if at is None else at
        self._tape.append(Snap(t=t, source="streams", place=server, what=kind, data=data))

    def _track_stream(self, asset: AssetReport, data: dict[str, Any]) -> TrackedStream:
        """Start tracking a stream, apply the events from before its first report, and return its state.

        Opens its block files if they are readable. The early events may append Drops.
        """
        config, state, created = data["config"], data["state"], asset.created
        tracked = self._streams[asset.key[0]] = TrackedStream(
            asset.leader, created, config, self._open_blocks(asset)
        )
        tracked.ledger.created = unix_time(created)
        if self._tape_time(created) < 0:
            # The stream is older than the tape: do not emit its earlier removals.
            tracked.start_seq = int(state["first_seq"]) - 1
            tracked.base = tracked.start_seq
        self._unlisted.pop(asset.key[0], None)
        early, self._early = self._early, deque(maxlen=self._early.maxlen)
        since = self._tape_time(created)
        self._apply_events(list(early), since)
        return tracked

    def _open_blocks(self, asset: AssetReport) -> BlockReader | None:
        """Return a reader for a stream's files on its leader; None if they cannot be read.

        That is the case for memory storage, compression, encryption and untested server versions.
        """
        process, config = self._fleet.servers[asset.leader], asset.info.get("config") or {}
        # A block may be compressed before it is read, and its messages would then look removed.
        compressed = config.get("compression", "none") not in ("", "none")
        if config.get("storage") != "file" or compressed or not process.version.startswith(VERSIONS):
            return None
        account = self._fleet.names.to_key(asset.info["account"])
        blocks = BlockReader(process.config.store / "jetstream" / account / "streams" / str(config["name"]))
        return blocks if blocks.readable else None

    def _change_leader(self, tracked: TrackedStream, asset: AssetReport) -> None:
        """Switch a stream to its new leader, and continue reading in that server's files.

        If those cannot be read, the stream is tracked from events and counters only.
        """
        tracked.leader, tracked.moved_at = asset.leader, time.monotonic()
        if tracked.blocks is not None:
            tracked.blocks = self._open_blocks(asset)
            if tracked.blocks is None:
                tracked.stop_reading_files()
            else:
                tracked.blocks.seek(tracked.ledger.last)

    def _tape_time(self, stamp: str) -> float:
        """Convert a server timestamp to tape seconds (negative if before the tape); 0 if it is missing."""
        return at - self._tape.started if (at := unix_time(stamp)) else 0.0

    def _reconcile(self, name: str, tracked: TrackedStream, state: dict[str, Any]) -> None:
        """Append the Store and Drop events needed for the tape to match a stream's reported `state`.

        Does nothing while reading its files is paused or behind. Otherwise it reads new records, updates the
        ledger and stores the reported counters. If reports keep ending before what was read, that tail is
        dropped and the ledger is replaced.
        """
        ledger, last = tracked.ledger, int(state["last_seq"])
        if tracked.blocks is not None:
            if tracked.blocks.has_more or self.pause_count:
                return  # there is a backlog; the counters are ahead of it
            self._read_files(name, tracked)
        if tracked.blocks is None:
            self._emit_unreported(name, tracked, state)
        elif ledger.last < tracked.last <= last:
            # The server had these one report ago, but they are in no readable file.
            self._emit_count(name, tracked, tracked.last, tracked.last - max(ledger.last, tracked.start_seq))
        tracked.short_reports = (
            tracked.short_reports + 1 if last < ledger.last and last == tracked.last else 0
        )
        if tracked.short_reports > 2 and time.monotonic() - tracked.moved_at > LEADER_GRACE:
            self._emit_drops(
                name, tracked, [Removal(last + 1, ledger.last, ledger.last - last, "", "inferred")]
            )
            tracked.ledger = ledger = StreamLedger(ledger.config, counters_only=tracked.blocks is None)
            ledger.messages, ledger.first, ledger.last = int(state["messages"]), int(state["first_seq"]), last
            tracked.base, tracked.ahead, tracked.short_reports = last, set(), 0
        tracked.last, tracked.messages = last, int(state["messages"])
        self._emit_drops(name, tracked, ledger.settle(REMOVAL_GRACE))
        if ledger.last or not int(state["messages"]):
            self._emit_drops(
                name,
                tracked,
                ledger.reconcile(state, REMOVAL_GRACE, tracked.blocks.removed if tracked.blocks else list),
            )

    def _emit_unreported(self, name: str, tracked: TrackedStream, state: dict[str, Any]) -> None:
        """Append bulk Stores for sequences that no client reported, up to the previous server report.

        Counts them in the ledger, and advances `tracked.base` past them. `state` is not used.
        """
        if tracked.base < 0:
            tracked.base = 0
        start, emitted = (
            tracked.base + 1,
            sorted(seq for seq in tracked.ahead if tracked.base < seq <= tracked.last),
        )
        for seq in [*emitted, tracked.last + 1]:
            if start < seq:
                self._emit_count(name, tracked, seq - 1, seq - start)
            start = seq + 1
        tracked.base = max(tracked.base, tracked.last)
        while tracked.base + 1 in tracked.ahead:
            tracked.base += 1
        tracked.ahead = {seq for seq in tracked.ahead if seq > tracked.base}

    def _emit_count(self, name: str, tracked: TrackedStream, last: int, count: int) -> None:
        """Add `count` messages ending at `last` to the ledger and append one Store for them, if count > 0."""
        if count <= 0:
            return
        tracked.ledger.add_count(last, count)
        self._tape.append(
            Store(
                t=self._tape.now(), source="streams", place=tracked.leader, stream=name, seq=last, count=count
            )
        )

    # --- client events and advisories ----------------------------------------------------------

    def _read_tape(self) -> None:
        """Apply the tape events since the last call: PubAcks, acks, removal requests and stream deletions.

        A stream deletion appends "gone" Snaps for it and its consumers, and a PubAck may append Drops. Also
        records each consumer's latest activity.
        """
        head = self._tape.head
        if head == self._tape_position:
            return
        events: list[Event] = []
        for event in self._tape.between(self._tape_position, head):
            if name := deleted_stream(event):
                self._stream_deletions[name] = event.t
                if name in self._unlisted:
                    self._apply_events(events)
                    self._apply_early_limits(self._unlisted.pop(name), event.t)
                    events = []
                    self._dropped_early.pop(name, None)
            if (name,) in self._emitted and event.t > self._tape_time(self._created[(name,)]):
                # Later events with this name concern a new stream.
                self._apply_events(events)
                events = []
                self._deleted[name] = self._created[(name,)]
                for key in [key for key in self._emitted if key[0] == name and len(key) > 1]:
                    self._emit_gone(key, event.t)
                self._emit_gone((name,), event.t)
            if isinstance(event, Deliver | Ack):
                if isinstance(event, Deliver) and event.how == "observed" and event.stream in self._streams:
                    self._streams[event.stream].ledger.note_delivery(event.seq)
                key = event.stream, event.consumer
                if key in self._emitted:
                    self._active_at[key] = max(self._active_at.get(key, 0.0), event.t)
            elif isinstance(event, Snap) and event.what == "reset":
                key = event.data["stream"], event.data["consumer"]
                if key in self._emitted:
                    self._changed_at[key] = event.t
                    self._emitted_at[key], self._active_at[key] = -math.inf, event.t  # repeat its report
            elif isinstance(event, Snap) and event.what == "advisory":
                if event.data.get("action") == "modify" and (event.data.get("stream"),) in self._emitted:
                    self._changed_at[(event.data["stream"],)] = event.t
            elif isinstance(event, Snap) and event.source == "advisories":
                key = tuple(event.data[part] for part in ("stream", "name") if part in event.data)
                if key in self._emitted:
                    self._emitted_at[key] = -math.inf  # repeat its report, which may be newer
                elif event.what == "stream" and "config" in event.data:
                    self._unlisted[key[0]] = event
                elif event.what == "stream":
                    self._unlisted.pop(key[0], None)
            elif isinstance(event, Server) and event.state == "starting":
                self._on_server_start(event)
            events.append(event)
        self._tape_position = head
        self._apply_events(events)
        for response in self._unlisted.values():
            self._apply_early_limits(response)

    def _apply_early_limits(self, response: Snap, until: float = math.inf) -> None:
        """Append the Drops that PubAcks imply for a stream that no poll has listed, and perhaps none will."""
        name, config = response.data["name"], response.data["config"]
        tracked = TrackedStream(response.place, "", config, None)
        if tracked.ledger.has_limit and not config.get("subject_transform"):
            self._streams[name] = tracked
            self._apply_events([e for e in self._early if find_stream(e) == name and e.t < until], response.t)
            del self._streams[name]

    def _on_server_start(self, event: Server) -> None:
        """Record when a server starts, and read its streams' last blocks again: their ends may be lost."""
        self._started_at[event.name] = event.t
        for tracked in self._streams.values():
            if tracked.leader == event.name and tracked.blocks is not None:
                tracked.blocks.seek(tracked.ledger.last)

    def _apply_events(self, events: list[Event], since: float = -math.inf) -> None:
        """Apply clients' Stores, acks, API responses and removal advisories to the ledgers, by their time.

        This may append Drops. Events of streams that are not tracked yet are kept for later.
        """
        # PubAcks to different clients may arrive out of order.
        stores = [e for e in events if isinstance(e, Store) and e.client and e.seq and not e.duplicate]
        evidence = []
        for event in events:
            acked = (
                isinstance(event, Ack)
                and event.verb in ("ack", "term")
                and not (event.removed or event.ignored)
            )
            advisory = isinstance(event, Snap) and event.what == "advisory"
            is_removal = advisory and (removal_stream(event) or deleted_consumer_stream(event))
            if acked or is_removal or described_stream(event):
                evidence.append(event)
            if isinstance(event, Snap) and is_removal and ".MSG.DELETE." in event.data.get("subject", ""):
                # Its audit can be dated after the next message, so the ledger must know of it in advance.
                tracked, request = self._streams.get(removal_stream(event)), event.data["request"]
                if tracked and isinstance(request, dict) and request.get("seq") and event.t >= since:
                    tracked.ledger.note_delete(int(request["seq"]), self._tape.started + event.t)
        by_stream = itertools.groupby(sorted(stores, key=lambda e: (e.stream, e.seq)), lambda e: e.stream)
        runs = [list(run) for _, run in by_stream]
        for event in heapq.merge(sorted(evidence, key=_time), *runs, key=_time):
            self._apply_event(event, since)

    def _apply_event(self, event: Event, since: float = -math.inf) -> None:
        """Apply an event to its stream's ledger, or keep it for later if that stream is not tracked yet.

        Events before `since`, the stream's creation in tape seconds, are ignored. A Store is applied only if
        the stream's files are not read, and may append Drops. A consumer deletion also records its time for
        the "gone" Snap.
        """
        name = find_stream(event)
        tracked = self._streams.get(name)
        if tracked is None:
            self._early.append(event)
        elif event.t < since:
            return  # it concerns an earlier stream with this name
        elif isinstance(event, Store):
            if tracked.blocks is None:
                self._apply_pub_ack(tracked, event)
            elif event.count == 1:
                at, length = self._tape.started + event.t, count_record_bytes(event.subject, event.size)
                tracked.ledger.note_pub_ack(event.seq, MessageInfo(event.subject, at, length))
        elif isinstance(event, Ack):
            config = self._emitted.get((name, event.consumer), {}).get("config") or {}
            term = event.verb == "term"
            below = not term and config.get("ack_policy") == "all"
            tracked.ledger.note_ack(
                event.seq, event.consumer, self._tape.started + event.t, term=term, below=below
            )
        elif isinstance(event, Snap) and deleted_consumer_stream(event):
            key = name, str(event.data["consumer"])
            if key in self._emitted and event.t > self._tape_time(self._created[key]):
                self._deleted_at[key] = event.t
            tracked.ledger.note_consumer_deleted(str(event.data["consumer"]), self._tape.started + event.t)
        elif isinstance(event, Snap) and event.what == "stream":
            tracked.ledger.note_update(event.data["config"], self._tape.started + event.t)
        elif isinstance(event, Snap) and event.what == "consumer":
            if isinstance(report := decode_report(event), ConsumerReport):
                tracked.ledger.note_consumer(report, self._tape.started + event.t)
        elif isinstance(event, Snap):
            self._apply_removal_audit(tracked, event)

    def _apply_pub_ack(self, tracked: TrackedStream, store: Store) -> None:
        """Add a client's Store to the ledger unless it is known, and append any resulting Drops.

        Adds its sequences to `tracked.ahead` and notes a rollup. A bulk Store is only counted.
        """
        first = store.seq - store.count + 1
        if store.seq <= tracked.base or store.seq in tracked.ahead:
            return
        tracked.ahead.update(range(first, store.seq + 1))
        if store.count > 1:
            tracked.ledger.add_count(store.seq, store.count)
            return
        headers = dict(store.headers)
        info = _message_info(store.subject, self._tape.started + store.t, 0, headers)
        self._note_headers(tracked, store.seq, store.subject, headers)
        self._emit_drops(store.stream, tracked, tracked.ledger.add_message(store.seq, info))

    def _apply_removal_audit(self, tracked: TrackedStream, event: Snap) -> None:
        """Record an audited purge or message delete request in the stream's ledger.

        If the stream's files are not read, a deleted message is also noted as erased.
        """
        body = event.data["request"]
        request = body if isinstance(body, dict) else {}
        seq = int(request.get("seq") or 0)
        if ".PURGE." in event.data["subject"]:
            purged = int(event.data.get("purged") or 0)
            at = event.t + self._tape.started
            unknown_scope = body != "" and not isinstance(
                body, dict
            )  # only an empty request is for everything
            tracked.ledger.note_purge(Purge(at, str(request.get("filter") or ""), seq, purged, unknown_scope))
        else:
            tracked.ledger.note_delete(seq, event.t + self._tape.started)
            if tracked.blocks is None and seq:
                tracked.ledger.note_erased(seq)

    # --- files -------------------------------------------------------------------------------

    def _read_files(self, name: str, tracked: TrackedStream) -> None:
        """Read a stream's new block records, update its ledger, and append Store and Drop events.

        A file in an unexpected format switches the stream to events and counters only. Reads about READ_SIZE
        bytes; messages above the rate allowance become one bulk Store. Does nothing without a block reader,
        or if the stream was recreated.
        """
        blocks = tracked.blocks
        if blocks is None or not blocks.was_created_at(tracked.created):
            return  # the stream was recreated; the next report will show that
        try:
            records = blocks.read(READ_SIZE)
        except ValueError:
            tracked.stop_reading_files()
            return
        if not records:
            return
        if reused := _find_reused_seq(tracked.ledger, records):
            self._emit_lost(name, tracked, reused)
        top = max(tracked.ledger.last, tracked.start_seq)
        new = [raw for raw in records if raw.kind == MESSAGE and raw.seq > top]
        singles = tracked.take_allowance(len(new))
        if len(new) > singles:
            self._emit_bulk(name, tracked, new[: len(new) - singles])
        done = max(tracked.ledger.last, tracked.start_seq)
        removals: list[Removal] = []
        for raw in records:
            if raw.seq > done:
                if not tracked.start_seq:
                    # Skipped sequences were removed before they could be read.
                    tracked.ledger.note_missed(raw.seq if raw.kind == TOMB else raw.seq - 1)
                if raw.kind == MESSAGE:
                    self._emit_drops(name, tracked, removals)
                    removals = self._emit_message(name, tracked, raw)
                elif raw.kind == ERASED:
                    tracked.ledger.note_missed(raw.seq)
            if raw.kind == TOMB and (not blocks.repeated or raw.seq in tracked.ledger.tracked):
                tracked.ledger.note_erased(raw.seq)
        self._emit_drops(name, tracked, removals)

    def _date_stamp(self, at: float) -> float:
        """Return the tape seconds by which the server had stamped a message with the Unix time `at`."""
        t = at - self._tape.started
        return max(t, min(t + SERVER_CLOCK_STEP, self._tape.now()))

    def _emit_message(self, name: str, tracked: TrackedStream, raw: RawRecord) -> list[Removal]:
        """Append a Store for one record, add it to the ledger, and return the removals that it causes.

        Also notes a rollup header. The caller appends the Drops.
        """
        message = decode_message(raw)
        headers = dict(message.headers)
        at = raw.at / 1e9
        store = Store(
            t=max(0.0, self._date_stamp(at)),
            source="streams",
            place=tracked.leader,
            stream=name,
            subject=message.subject,
            seq=raw.seq,
            size=raw.size,
            payload=message.payload,
            headers=message.headers,
        )
        if raw.seq not in self._dropped_early.get(name, ()):  # otherwise the tape has its PubAck and Drop
            self._tape.append(store)
        removals = tracked.ledger.add_message(
            raw.seq, _message_info(message.subject, at, raw.length, headers)
        )
        self._note_headers(tracked, raw.seq, message.subject, headers)
        return removals

    def _emit_bulk(self, name: str, tracked: TrackedStream, new: list[RawRecord]) -> None:
        """Add records to the ledger, and append one Store for all of them and any Drops that they cause.

        They are only counted, unless the stream has a per-subject limit.
        """
        removals: list[Removal] = []
        if int(tracked.ledger.config.get("max_msgs_per_subject") or 0) > 0:
            # Track each message, to know which one it replaces.
            for raw in new:
                message = decode_message(raw)
                info = _message_info(message.subject, raw.at / 1e9, raw.length, dict(message.headers))
                removals += tracked.ledger.add_message(raw.seq, info)
        else:
            tracked.ledger.add_count(new[-1].seq, len(new))
        self._tape.append(
            Store(
                t=max(0.0, self._date_stamp(new[-1].at / 1e9)),
                source="streams",
                place=tracked.leader,
                stream=name,
                seq=new[-1].seq,
                count=len(new),
                size=sum(raw.size for raw in new),
            )
        )
        self._emit_drops(name, tracked, removals)

    def _note_headers(self, tracked: TrackedStream, seq: int, subject: str, headers: dict[str, str]) -> None:
        """Record what a message's headers remove: a finished schedule, or what it rolls up."""
        if headers.get("Nats-Schedule-Next") == "purge":
            tracked.ledger.note_schedule_end(headers.get("Nats-Scheduler", ""))
        rollup = headers.get("Nats-Rollup")
        if rollup:
            tracked.ledger.note_rollup(seq, subject if rollup == "sub" else "")

    def _emit_drops(self, name: str, tracked: TrackedStream, removals: list[Removal]) -> None:
        """Append a Drop for each removal; above MAX_DROPS, one for each reason with only the count."""
        early = self._dropped_early.get(name, set())
        removals = exclude_sequences(removals, early) if early else removals
        if not tracked.created:
            self._dropped_early.setdefault(name, early).update(
                seq for each in removals for seq in range(each.seq, each.last + 1)
            )
        if len(removals) > MAX_DROPS:
            # Emit only a count for each reason.
            sums: dict[tuple[Any, ...], int] = {}
            for removal in removals:
                sums[removal[3:]] = sums.get(removal[3:], 0) + removal.number
            removals = [Removal(0, 0, number, *key) for key, number in sums.items()]
        for removal, cause in tracked.ledger.split_by_cause(removals):
            self._tape.append(
                Drop(
                    t=self._date_stamp(cause.at) if cause.at else self._tape.now(),
                    by=cause.by,
                    source="streams",
                    place=tracked.leader,
                    how=removal.how,
                    why=removal.why,
                    stream=name,
                    seq=removal.seq,
                    last=removal.last if removal.last > removal.seq else 0,
                    count=removal.number,
                )
            )


def _find_reused_seq(ledger: StreamLedger, records: list[RawRecord]) -> int:
    """Return the first sequence under which a record replaces an older message of the ledger; 0 if none."""
    for raw in records:
        known = ledger.tracked.get(raw.seq) if raw.kind == MESSAGE else None
        if known is not None and raw.at / 1e9 > known.at:
            return raw.seq
    return 0


def _message_info(subject: str, at: float, length: int, headers: dict[str, str]) -> MessageInfo:
    """Return the ledger's MessageInfo for a message, with the TTL and flags from its headers."""
    ttl = parse_ttl(headers.get("Nats-TTL", ""))
    return MessageInfo(subject, at, length, ttl, "Nats-Marker-Reason" in headers)
