"""Event source for streams and consumers: their state, and the messages that are stored and removed."""

from __future__ import annotations

import asyncio
import contextlib
import heapq
import itertools
import math
import operator
import time
from collections import defaultdict, deque
from collections.abc import Callable
from typing import Any

from natslab._util.times import unix_time
from natslab.clients.records import Delivered
from natslab.clients.registry import ClientRegistry
from natslab.servers.cluster.fleet import Fleet
from natslab.sources.ack_subject import Attempt
from natslab.sources.asset_data import consumer_data, stream_data
from natslab.sources.leader_reports import AssetReport, Key, MergedReport
from natslab.sources.monitor import Monitor
from natslab.sources.plain_publishes import PlainPublishes
from natslab.sources.stream_events import deleted_consumer_stream, deleted_stream, find_stream
from natslab.sources.stream_evidence import note_ack, note_consumer, note_event
from natslab.sources.stream_files import VERSIONS, BlockReader
from natslab.sources.stream_ledger import Report
from natslab.sources.tracked_stream import TrackedStream
from natslab.tape.causes import REPORT_LAG
from natslab.tape.event import Ack, Deliver, Event, Pub, Server, Snap, Store
from natslab.tape.tape import Tape

POLL_INTERVAL = 0.1  # seconds between reads of the block files
REMOVAL_GRACE = 0.3  # seconds that a removal waits for the request that explains it
MAX_REPORT_DELAY = 0.4  # seconds from a request to its Snap's time; the acks view allows 0.5
MAX_PUBLISHES = 10_000  # that are kept until their PubAcks or sequences are known
MAX_OVERHEAD = 10_000  # bytes that a stream counts for a message beyond max_payload, with its subject

_time = operator.attrgetter("t")
_COPIES_PART = frozenset(
    ("filter_subject", "subject_transforms", "opt_start_seq", "opt_start_time", "external")
)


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
        self._publishes: dict[str, Pub] = {}  # that await a reply, by id
        self._plain: deque[Pub] = deque(maxlen=MAX_PUBLISHES)  # the latest of the others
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

        For a file stream this reads the new records. If none has it, the delivery describes the message.
        Does nothing for an untracked stream.
        """
        tracked = self._streams.get(attempt.stream)
        if tracked is not None and attempt.seq <= tracked.ledger.last and not delivery.marker:
            return
        self._read_tape()  # it may tell of the stream, and only their PubAcks tell of messages that are gone
        if tracked := self._streams.get(attempt.stream):
            tracked.read_files()
            size = delivery.size or delivery.omitted_size
            tracked.add_delivered(attempt.seq, attempt.at, delivery.subject, size, dict(delivery.marker))

    def note_term(self, term: Ack) -> None:
        """Record the advisory of a term as evidence. The tape lacks those of a fast consumer."""
        self._read_tape()
        if tracked := self._streams.get(term.stream):
            note_ack(tracked.ledger, term, self._tape.started + term.t)

    def apply_limits(self) -> None:
        """Append the Drops that limits have caused, so that no frame shows a stream above its limit."""
        self._read_tape()
        for tracked in () if self.pause_count else tuple(self._streams.values()):
            if tracked.ledger.evidence.rules.has_limit:
                if tracked.blocks is not None and tracked.blocks.has_unread():
                    tracked.read_files()
                tracked.settle(REMOVAL_GRACE)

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
        for tracked in tuple(self._streams.values()):
            tracked.read_files()
            tracked.settle(grace)

    def is_settled(self) -> bool:
        """Return whether everything that the last report counts is on the tape.

        False while a stream has no leader, unless too many of its servers are down to elect one.
        """
        leaderless = [key[0] for key in self._monitor.unreported() if not self._monitor.lacks_quorum(key)]
        led = [tracked for name, tracked in self._streams.items() if name not in leaderless]
        return (
            not self.behind
            and len(led) == len(self._streams)
            and all(tracked.ledger.is_settled and not self._is_disproved(tracked) for tracked in led)
        )

    def _is_disproved(self, tracked: TrackedStream) -> bool:
        """Return whether the server holds more than the Drops leave, and no Snap overrules them yet."""
        emitted_at = self._emitted_at.get((tracked.name,), math.inf)
        is_current = (
            tracked.ledger.reports
            and tracked.ledger.reports[-1].requested > self._tape.started + tracked.dropped_at
        )
        return (
            bool(is_current) and tracked.ledger.surplus < 0 and emitted_at <= tracked.dropped_at + REPORT_LAG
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
        consumers: defaultdict[str, dict[str, AssetReport | None]] = defaultdict(dict)
        for key in (*self._emitted, *present):
            if len(key) > 1:
                consumers[key[0]][key[1]] = present.get(key)
        for key, asset in present.items():
            if len(key) > 1 and key[:1] not in self._emitted:
                continue  # its stream was deleted while this report was made
            if asset.requested < self._changed_at.get(key, -math.inf):
                continue  # it may show the previous configuration, or deliveries that were discarded
            if key in self._emitted and asset.requested < self._started_at.get(asset.leader, -math.inf):
                continue  # after a restart, what this older report lacks would look lost
            if len(key) == 1:
                data = self._update_stream(asset, consumers[key[0]])
            else:
                data = consumer_data(key[0], asset.info)
                if not self._is_audited(asset.stream["account"]):
                    data["watched"] = False
            outdated = self._active_at.get(key, 0.0) > self._emitted_at.get(key, 0.0)
            if len(key) == 1 and self._is_disproved(tracked := self._streams[key[0]]):
                outdated |= asset.requested > tracked.dropped_at + REPORT_LAG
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

    def _update_stream(self, asset: AssetReport, consumers: dict[str, AssetReport | None]) -> dict[str, Any]:
        """Start or update tracking a stream from its report, and return the data for its Snap "stream".

        Follows a leader change, reconfigures the ledger, and appends the Store and Drop events that the
        report implies. The Snap itself is not appended. `consumers` has None for those without a report.
        """
        name, data = asset.key[0], stream_data(asset.key[0], asset.info)
        tracked = self._streams.get(name)
        if tracked is None or not tracked.created:
            tracked = self._list_stream(asset, data)
        elif tracked.leader != asset.leader:
            tracked.follow(asset.leader, tracked.blocks and self._open_blocks(asset))
        if tracked.blocks is not None and tracked.blocks.encrypted:  # its server restarted with a key
            tracked.follow(asset.leader, None)
        now = time.time()
        requested = min(now, self._tape.started + asset.requested)
        self._configure(tracked, data["config"], requested)
        for each in filter(None, consumers.values()) if data["config"].get("retention") != "limits" else ():
            snap = Snap(what="consumer", data=each.info | {"stream": name, "name": each.key[1]})
            at = min(now, self._tape.started + each.requested)
            note_consumer(tracked.ledger, snap, max(at, unix_time(each.created)), unix_time(each.created))
        data["kept"] = "events" if tracked.blocks is None else "file"
        if "cluster" in asset.info:
            tracked.raft_group = str(asset.info["cluster"].get("raft_group", ""))
            # The leader counts those consumers that are on its own server (measured).
            data["state"]["consumer_count"] = max(data["state"]["consumer_count"], len(consumers))
        if tracked.blocks is None or not (tracked.blocks.has_more or self.pause_count):
            state = data["state"]
            tracked.add_report(
                Report(state["first_seq"], state["last_seq"], state["messages"], requested, now)
            )
            tracked.settle(REMOVAL_GRACE)
        return data

    def _configure(self, tracked: TrackedStream, config: dict[str, Any], requested: float) -> None:
        """Apply the configuration from a poll of this unix time, and what the poll shows of the server."""
        tracked.config = config
        tracked.ledger.note_config(config, requested)
        tracked.restarted = self._tape.started + self._started_at.get(tracked.leader, -math.inf)
        mirror = config.get("mirror") or {}
        tracked.origin = (
            self._streams.get(mirror["name"]) if mirror and _COPIES_PART.isdisjoint(mirror) else None
        )
        server = self._monitor.reports.get(tracked.leader)
        sizes = config.get("max_msg_size", 0), server.varz.get("max_payload", 0) if server else 0
        tracked.ledger.evidence.max_length = min((n for n in sizes if n > 0), default=math.inf) + MAX_OVERHEAD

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
            tracked = self._end_stream(key[0], at)
            if tracked and self._fleet.topology.meta_members:
                data["raft_group"] = tracked.raft_group
            self._emit_snap(place, "stream", data, at)
        else:
            if key[0] in self._streams:
                self._streams[key[0]].ledger.evidence.retention.end(key[1], self._tape.started + at)
            self._emit_snap(place, "consumer", {"stream": key[0], "name": key[1], "gone": True}, at)

    def _emit_snap(self, server: str, kind: str, data: dict[str, Any], at: float | None = None) -> None:
        """Append a Snap of this kind at tape time `at`, or now."""
        t = self._tape.now() if at is None else at
        self._tape.append(Snap(t=t, source="streams", place=server, what=kind, data=data))

    def _track_stream(
        self, name: str, config: dict[str, Any], since: float, last: int, account: str
    ) -> TrackedStream:
        """Start tracking a stream that was created at tape time `since`, from the sequence after `last`.

        `account` is "" if an audit has described the stream.
        """
        tracked = self._streams[name] = TrackedStream(
            self._tape,
            name,
            config,
            self._tape.started + since,
            last,
            PlainPublishes(self._plain, since),
            is_audited=not account or self._is_audited(account),
        )
        if since < 0:
            tracked.ledger.evidence.note_blind(self._tape.started)
        return tracked

    def _is_audited(self, account: str) -> bool:
        """Return whether the advisories and acks of an account are observed."""
        return account in self._fleet.accounts.application_accounts

    def _apply_early(self, since: float) -> None:
        """Apply the events that have waited for their stream, except those from before tape time `since`."""
        early, self._early = self._early, deque(maxlen=self._early.maxlen)
        self._apply_events(list(early), since)

    def _list_stream(self, asset: AssetReport, data: dict[str, Any]) -> TrackedStream:
        """Start to follow the reports and files of a stream that a poll has listed for the first time."""
        name, config, since = asset.key[0], data["config"], self._tape_time(asset.created)
        tracked = self._streams.get(name)
        if tracked is None or tracked.since < unix_time(asset.created):
            # What had left a stream before the tape began gets no Drop.
            first = data["state"]["first_seq"] if since < 0 else config.get("first_seq", 0)
            tracked = self._track_stream(name, config, since, max(0, first - 1), asset.info["account"])
        tracked.created = asset.created
        tracked.follow(asset.leader, self._open_blocks(asset))
        self._apply_early(since)
        return tracked

    def _end_stream(self, name: str, by: float) -> TrackedStream | None:
        """Stop tracking a stream that was gone by a tape time, append its last Drops, return it if any."""
        tracked = self._streams.pop(name, None)
        if tracked is not None:
            tracked.end(by)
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

    def _tape_time(self, stamp: str) -> float:
        """Convert a server timestamp to tape seconds (negative if before the tape); 0 if it is missing."""
        return at - self._tape.started if (at := unix_time(stamp)) else 0.0

    # --- client events and advisories ----------------------------------------------------------

    def _read_tape(self) -> None:
        """Apply the tape events since the last call: PubAcks, acks, removal requests and stream deletions.

        A stream deletion appends "gone" Snaps for it and its consumers, and the stream's last Drops. Also
        records each consumer's latest activity.
        """
        head = self._tape.head
        if head == self._tape_position:
            return
        events: list[Event] = []
        position, self._tape_position = self._tape_position, head
        for event in self._tape.between(position, head):
            if name := deleted_stream(event):
                self._stream_deletions[name] = event.t
                tracked = self._streams.get(name)
                if tracked and not tracked.created and tracked.since < self._tape.started + event.t:
                    self._apply_events(events)
                    events = []
                    self._end_stream(name, event.t)
            if (name,) in self._emitted and event.t > self._tape_time(self._created[(name,)]):
                # Later events with this name concern a new stream.
                self._apply_events(events)
                events = []
                self._deleted[name] = self._created[(name,)]
                for key in [key for key in self._emitted if key[0] == name and len(key) > 1]:
                    self._emit_gone(key, event.t)
                self._emit_gone((name,), event.t)
            if isinstance(event, Pub):
                if event.reply:
                    self._publishes[event.id] = event
                elif not event.dry:
                    self._plain.append(event)
                continue
            if isinstance(event, Deliver | Ack):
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
                elif event.what == "stream":
                    self._apply_events(events)
                    events = []
                    self._on_unlisted_stream(event)
            elif isinstance(event, Server) and event.state == "starting":
                self._on_server_start(event)
            elif isinstance(event, Snap) and event.what == "kv read" and "marker" in event.data:
                self._apply_events(events)
                events = []
                self._on_marker_read(event.data)
            events.append(event)
        self._apply_events(events)
        if len(self._publishes) > 2 * MAX_PUBLISHES:
            self._publishes = dict(list(self._publishes.items())[-MAX_PUBLISHES:])

    def _on_unlisted_stream(self, response: Snap) -> None:
        """Track an empty stream from the API's response until a poll lists it; perhaps none will."""
        name, state = response.data["name"], response.data.get("state")
        is_current = response.t > self._stream_deletions.get(name, -math.inf)
        if state is None:
            self._end_stream(name, response.t)
        elif name not in self._streams and not state["messages"] and is_current:
            tracked = self._track_stream(name, response.data["config"], response.t, state["last_seq"], "")
            tracked.leader = response.place
            self._apply_early(response.t)

    def _on_marker_read(self, read: dict[str, Any]) -> None:
        """Describe a revision from the headers of a get, if the stream's files do not show it."""
        tracked, at = self._streams.get(read["stream"]), unix_time(read["stored"])
        if tracked and at >= tracked.since:
            tracked.add_delivered(read["revision"], at, read["subject"], 0, read["marker"])

    def _on_server_start(self, event: Server) -> None:
        """Record when a server starts, and read its streams' last blocks again: their ends may be lost."""
        self._started_at[event.name] = event.t
        for tracked in self._streams.values():
            if tracked.leader == event.name:
                tracked.restarted = self._tape.started + event.t
                tracked.reread()

    def _apply_events(self, events: list[Event], since: float = -math.inf) -> None:
        """Apply clients' Stores, acks, API responses and advisories to their streams, by their time.

        Events of streams that are not tracked yet are kept for later. Those before tape time `since` concern
        an earlier stream with the same name.
        """
        events = [event for event in events if find_stream(event)]
        # PubAcks to different clients may arrive out of order.
        stores = sorted((e for e in events if isinstance(e, Store)), key=lambda e: (e.stream, e.seq))
        runs = [list(run) for _, run in itertools.groupby(stores, lambda e: e.stream)]
        evidence = sorted((event for event in events if not isinstance(event, Store)), key=_time)
        for event in heapq.merge(evidence, *runs, key=_time):
            name = find_stream(event)
            tracked = self._streams.get(name)
            if tracked is None:
                self._early.append(event)
            elif event.t < since:
                continue
            elif isinstance(event, Store):
                tracked.add_pub_ack(event, self._publishes.pop(event.id, None))
            else:
                if isinstance(event, Snap) and event.what == "stream":
                    tracked.config = event.data["config"]
                note_event(tracked.ledger, event, self._tape.started + event.t)
                if isinstance(event, Snap) and deleted_consumer_stream(event):
                    key = name, str(event.data["consumer"])
                    if key in self._emitted and event.t > self._tape_time(self._created[key]):
                        self._deleted_at[key] = event.t
