"""Poll the lab servers' monitoring reports, and track external clients in the learner's accounts.

Requests go over the system account, which leaves no trace in the learner's (measured: no advisory, no API
count). The lab's own clients report their activity themselves; external ones, such as the learner's own
`nats.connect(**lab.login)`, are seen only here.

The sources poll an idle lab only every five seconds (see `Activity`). A lab can become idle only while every
possible change would announce itself; `Monitor._needs_polling` lists the cases in which one would not.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import nats.errors
from msgspec.structs import replace
from nats.aio.msg import Msg

from natslab._util.files import load_json
from natslab._util.kernel_load import KernelLoad
from natslab._util.listeners import Listeners
from natslab._util.times import unix_time
from natslab.clients.registry import ClientRegistry
from natslab.clients.reports import Connection, Connections, Jsz, StreamInfo, Subscription, decode
from natslab.errors import NatslabError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.server import LAB, LEARNER, SYS
from natslab.sources.accounts import fetch_sharing
from natslab.sources.cluster_subscription import ClusterSubscription
from natslab.sources.leader_reports import DomainMerger, JszReply, Key, MergedReport
from natslab.sources.load import LoadSource
from natslab.sources.server_links import ServerLinkReports
from natslab.sources.stored_subjects import StreamInput, find_stored_subjects, find_stream_account
from natslab.tape.event import Conn, How, Snap, Sub, numeric_sid
from natslab.tape.subject import matches
from natslab.tape.tape import Tape

IDLE_INTERVAL, LIVE_INTERVAL = 1.0, 0.25  # seconds between two polls; see Monitor.poll_interval
TIMEOUT = 1.0  # seconds for one reply; a healthy server takes 1 ms
SLOW_SERVER_WAIT = 0.25  # seconds after which the other servers' replies are processed without a slow one
MAX_SUBSCRIPTIONS = 1000  # subscriptions in one snap
MAX_DEPARTED = 100  # disconnects that one poll reports

_VARZ = (
    "server_name",
    "version",
    "start",
    "max_payload",
    "max_pending",
    "max_connections",
    "connections",
    "total_connections",
    "slow_consumers",
    "slow_consumer_stats",
    "stalled_clients",
    "stale_connections",
)
_CONN = (
    "cid",
    "name",
    "kind",
    "type",
    "lang",
    "version",
    "authorized_user",
    "in_msgs",
    "out_msgs",
    "in_bytes",
    "out_bytes",
    "pending_bytes",
    "stalls",
)
_SUB = ("subject", "qgroup", "sid", "msgs", "max")
_STATE = ("messages", "bytes", "first_seq", "last_seq", "num_subjects", "consumer_count")

_OPTIONS = {"leafz": {"subscriptions": True}}
# Subjects that announce the arrival or departure of a client, stream or consumer.
_WAKE_SUBJECTS = (
    (SYS, "$SYS.ACCOUNT.*.*"),
    (LAB, "*.$JS.EVENT.ADVISORY.STREAM.*.*"),
    (LAB, "*.$JS.EVENT.ADVISORY.CONSUMER.CREATED.>"),
    (LAB, "*.$JS.EVENT.ADVISORY.CONSUMER.DELETED.>"),
)

_Cid = tuple[str, int]  # server, connection id


class ServerReport(NamedTuple):
    """The latest VARZ and client connections reported by one server."""

    at: float  # time.monotonic()
    varz: dict[str, Any]
    connections: list[Connection]  # of the learner's accounts; those of leafnodes are left out


class _ExternalClient:
    """A connection in one of the learner's accounts that the lab's client registry did not create."""

    def __init__(self, label: str, account: str) -> None:
        self.label = label
        self.account = account
        self.subs: dict[int, tuple[str, str, int]] = {}  # sid -> subject, queue, limit


class Monitor:
    """Polls the lab's servers; appends a Snap when a report changes, and Conn and Sub for external clients.

    The values of Snap.what, and the fields of Snap.data under the server's names:

    - connz: `connections` of all accounts but the lab's internal ones, each with `client` (its label),
        `account` unless it is A, and `subscriptions` ({subject, qgroup, sid, msgs, max}). At most 1000
        subscriptions; `left_out` counts the rest.
    - slow: `connections` that the server closed as slow consumers, with `client` and `reason`; each once.
    - disconnect: an external client that has left, even between two polls: `name`, `in_msgs`, `out_msgs`, and
        `since`, the tape seconds at which it connected.
    - varz: the few fields that polling does not change, and the name of the `cluster`.
    - accountz: `account_name`, `mappings`, and any `aliases` (`Topology.account_aliases`).
    - routez, gatewayz, leafz: see ServerLinkReports.
    - jsz: `streams` with a replica on that server, each with name, subjects, leader and counts. Outside the
        default account, the name is NAME@ACCOUNT, and the stream also has `account`.

    For more JSZ detail, merged across servers, use `add_listener`.
    """

    def __init__(self, fleet: Fleet, registry: ClientRegistry, tape: Tape) -> None:
        self._fleet = fleet
        self._registry = registry
        self._tape = tape
        self.activity = registry.activity
        #: How many live views are open.
        self.watching = 0
        self._kernel_load = KernelLoad()
        #: The latest report of each server that is not down.
        self.reports: dict[str, ServerReport] = {}
        #: Start (tape seconds) of the last poll that all servers replied to, and the streams of all accounts
        #: that they listed. A stream that existed before then and is not listed is gone.
        self.listed: tuple[float, frozenset[str]] = 0.0, frozenset()
        #: Notified after each poll.
        self.polled: Listeners[[]] = Listeners()
        #: Notified before new mappings, exports or imports go on the tape, so that messages routed by the old
        #: ones come first.
        self.rerouting: Listeners[[]] = Listeners()
        self.load = LoadSource(tape)
        self._emitted: dict[tuple[str, str], dict[str, Any]] = {}
        self._externals: dict[_Cid, _ExternalClient] = {}
        self._departed: dict[_Cid, Connection] = {}  # closed since the last poll, and apparently external
        self._slow_counts: dict[
            str, tuple[int, int]
        ] = {}  # server -> its slow_consumers at the last two polls
        # server -> (cid, stop) of emitted slow consumers
        self._emitted_slow: dict[str, set[tuple[int, str]]] = {}
        self._mappings: dict[str, dict[str, list[str]]] = {}  # server -> source -> targets
        self._sharing_data: dict[str, Any] = {}  # the last Snap `accounts`
        self._stream_inputs: dict[str, list[StreamInput]] = {}  # by server
        self._stream_counts: dict[str, int] = {}  # server -> how many streams
        self._stream_names: dict[str, frozenset[str]] = {}  # server -> its streams, of all accounts
        self._has_timers: dict[str, bool] = {}  # server -> whether one of its streams changes by itself
        self._new_subjects: frozenset[str] = frozenset()  # subjects of streams that no report has shown yet
        self._traceable_cache: dict[str, bool] = {}
        self._listeners: Listeners[[MergedReport]] = Listeners()
        self._merger = DomainMerger(lambda server: fleet.topology.domain_of(server))
        self._link_reports = ServerLinkReports(fleet, tape)
        self._in_flight: dict[str, asyncio.Task[JszReply | None]] = {}  # requests in flight, by server
        self._wake = asyncio.Event()
        self._polling = False  # the background task is polling
        self._lock = asyncio.Lock()
        self._task: asyncio.Task[None] | None = None
        self._subscribers = {
            SYS: ClusterSubscription(fleet, fleet.system_client),
            LAB: ClusterSubscription(fleet, fleet.watcher_client),
        }
        self._subscribed_count = 0  # how many of _WAKE_SUBJECTS are subscribed to
        self._stopped = False

    async def start(self) -> None:
        """Install hooks in the client registry and start polling.

        If the lab may already have streams, poll once first, so that their subjects are not traced; that
        raises ServerError if no server responds. An imported lab polls first too, so that views know its
        default account. The monitor also polls after each change of the lab's accounts.
        """
        self._stopped = False
        self._registry.is_traceable = self._is_traceable
        self._registry.on_stream_subjects = self._add_stream_subjects
        self._fleet.accounts.after_change = self.poll
        self._registry.stream_label = self._merger.reported_name
        self._registry.find_stream_account = self._find_stream_account
        if self._fleet.store is not None or self._fleet.topology.imported:
            await self._subscribe_to_changes()
            await self.poll()
        else:
            self._wake.set()
        self._task = asyncio.create_task(self._run())

    async def _subscribe_to_changes(self) -> None:
        """Subscribe to connection, stream and consumer advisories, so that changes trigger a poll at once.

        Subjects that are already subscribed to are skipped.
        """
        while self._subscribed_count < len(_WAKE_SUBJECTS):
            account, subject = _WAKE_SUBJECTS[self._subscribed_count]
            await self._subscribers[account].subscribe(subject, self._on_advisory)
            self._subscribed_count += 1
            for server in list(filter(self._is_up, self._fleet.servers)) if account == SYS else ():
                for conn in await self._fetch_closed(server):  # a script may have come and gone already
                    self._add_departed(server, conn)

    async def stop(self) -> None:
        """Stop polling, cancel requests in flight, and unsubscribe."""
        self._stopped = True
        if self._task is not None:
            self._task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._task
            self._task = None
        for task in tuple(self._in_flight.values()):
            task.cancel()
        await asyncio.gather(*self._in_flight.values(), return_exceptions=True)
        for subscriber in self._subscribers.values():
            await subscriber.stop()
        self._subscribed_count = 0

    def qualify(self, name: str) -> str:
        """Return NAME@ACCOUNT if `name` is a stream or bucket of only one, non-default account.

        Any other name is returned unchanged. It uses the latest reports, and may be called on any thread.
        """
        reports = [data for (_, kind), data in tuple(self._emitted.items()) if kind == "jsz"]
        labels = (stream["name"].partition("@") for report in reports for stream in report["streams"])
        suffixes = {
            at + account for stream, at, account in labels if stream in (name, f"KV_{name}", f"OBJ_{name}")
        }
        return name + suffixes.pop() if len(suffixes) == 1 else name

    @property
    def may_have_streams(self) -> bool:
        """Whether any account has streams, or a poll that could reveal some is due or running."""
        return self._wake.is_set() or self._polling or any(self._stream_counts.values())

    def watch(self, by: int) -> None:
        """Change the count of live views by `by`, and poll soon; see `poll_interval`.

        The count never falls below 0.
        """
        self.watching = max(0, self.watching + by)
        self.wake()

    def add_listener(self, callback: Callable[[MergedReport], None]) -> Callable[[], None]:
        """Call `callback` with each poll's merged JetStream report; return a function to remove it."""
        return self._listeners.add(callback)

    def leader(self, key: Key) -> str:
        """Return the last known leader of a stream or consumer; "" if unknown."""
        return self._merger.leader(key)

    def unreported(self) -> list[Key]:
        """Return the streams and consumers that have no leader, or whose leader missed the last poll."""
        return self._merger.unreported()

    def may_exist(self, key: Key) -> bool:
        """Return whether a server listed a stream or consumer in the last poll, or its leader missed that."""
        return self._merger.is_listed(key) or key in self.unreported()

    def lacks_quorum(self, key: Key) -> bool:
        """Return whether at least half of an asset's servers are down or frozen, so it can have no leader.

        Also True for an unknown asset.
        """
        peers = self._merger.peers(key)
        up = sum(self._is_running(name) for name in peers)
        return 2 * up <= len(peers)

    def _is_running(self, name: str) -> bool:
        """Return whether the named server is up or in lame duck mode."""
        server = self._fleet.servers.get(name)
        return server is not None and server.state in ("up", "lame duck")

    def wake(self) -> None:
        """Request a poll soon, without waiting for it. This counts as activity."""
        self._wake.set()
        self.activity.record()

    async def poll(self) -> bool:
        """Poll every server now, append what changed, notify listeners, and return whether any replied.

        Servers that are down or silent are skipped. With several servers, a slow one is not waited for; its
        reply is processed when it arrives. The clients' pending reports are appended first, and `listed` is
        updated if every server replied.
        """
        async with self._lock:
            self._registry.flush()
            new_subjects, began = self._new_subjects, self._tape.now()
            max_wait = SLOW_SERVER_WAIT if len(self._fleet.servers) > 1 else None
            if self._in_flight:
                await asyncio.wait(
                    self._in_flight.values(), timeout=max_wait
                )  # their replies may be outdated
            tasks = {
                name: self._start_server_poll(name)
                for name in self._fleet.servers
                if name not in self._in_flight
            }
            if not tasks:
                return False
            try:
                await asyncio.wait(tasks.values(), timeout=max_wait)
            except asyncio.CancelledError:
                for task in tasks.values():
                    task.cancel()
                raise
            replies = {name: task.result() for name, task in tasks.items() if task.done()}
            if all(replies.get(name) is not None for name in self._fleet.servers if self._is_running(name)):
                self._new_subjects -= new_subjects  # these reports include them
                self._update_stored_patterns()
            if all(replies.get(name) is not None for name in self._fleet.servers):
                self.listed = began, frozenset().union(*self._stream_names.values())
            self._merge(replies)
            self._emit_departed()
            for name, task in tasks.items():
                if not task.done():
                    task.add_done_callback(functools.partial(self._on_late_reply, name))
        self.activity.keep_awake(self._needs_polling() or None in replies.values())
        self.polled.notify()
        return any(reply is not None for reply in replies.values())

    def _start_server_poll(self, name: str) -> asyncio.Task[JszReply | None]:
        """Start and return a task that polls one server; it stays in `_in_flight` until it ends."""
        task = self._in_flight[name] = asyncio.create_task(self._poll_server(name))
        task.add_done_callback(lambda _: self._in_flight.pop(name, None))
        return task

    def _on_late_reply(self, name: str, task: asyncio.Task[JszReply | None]) -> None:
        """Merge the reply of a server that responded after `poll` had stopped waiting.

        This notifies the report listeners. Does nothing if the task was cancelled or the monitor has stopped.
        """
        if not task.cancelled() and not self._stopped:
            self._merge({name: task.result()})

    def _merge(self, replies: dict[str, JszReply | None]) -> None:
        """Merge the servers' JSZ replies and pass the report to the listeners; do nothing if all are None."""
        received = {name: reply for name, reply in replies.items() if reply is not None}
        if received:
            report = self._merger.merge(received)
            for listener in self._listeners:
                listener(report)

    async def _run(self) -> None:
        """Poll at the current interval, or sooner when woken, until stopped.

        Each round first makes any missing advisory subscriptions. Slow polls lengthen the interval.
        """
        # In Python 3.11, wait_for (used by nats-py's requests) swallows a cancellation that coincides with
        # the reply, so also check the flag.
        cost = 0.0
        while not self._stopped:
            # Polling many streams and consumers is slow: spend at most a fifth of the time on it.
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(max(self.poll_interval(), 5 * cost)):
                    await self._wake.wait()
                await asyncio.sleep(max(0.02, 2 * cost))  # coalesce wake-ups
            await self.activity.pause_if_idle()
            self._polling = True
            self._wake.clear()
            began = time.monotonic()
            with contextlib.suppress(NatslabError, nats.errors.Error, TimeoutError):  # retried next time
                await self._subscribe_to_changes()
            await self.poll()
            self._polling = False
            cost = min(TIMEOUT, time.monotonic() - began)

    def poll_interval(self) -> float:
        """Return the poll interval in seconds; it is shorter while a view is open and no cell computes."""
        return LIVE_INTERVAL if self.watching and not self._kernel_load.is_busy() else IDLE_INTERVAL

    def _needs_polling(self) -> bool:
        """Return whether a view is open, or something could change that only a poll would reveal.

        That is so with a fault, a JetStream timer, or a client that does not report for itself. It is always
        so in an imported lab, whose clients may be in the global account, which has no connection events.
        """
        fleet = self._fleet
        return (
            self.watching > 0
            or fleet.topology.imported
            or any(self._has_timers.get(name) for name in fleet.servers)
            or fleet.has_fault()
            or any(
                row["client"] not in self._registry.clients
                for name in fleet.servers
                for row in self._emitted.get((name, "connz"), {}).get("connections", ())
            )
        )

    async def _on_advisory(self, msg: Msg) -> None:
        """Record the activity and request a poll soon, but not for a client outside the default account."""
        default = self._fleet.names.to_key(self._fleet.topology.default_account)
        self.activity.record()
        if not msg.subject.startswith("$SYS.") or msg.subject.startswith(f"$SYS.ACCOUNT.{default}."):
            self._wake.set()
        if msg.subject.startswith("$SYS.") and msg.subject.endswith(".DISCONNECT"):
            with contextlib.suppress(ValueError, LookupError, TypeError, AttributeError):
                event = load_json(msg.data)
                client = event["client"]
                row = _select(client, ("name", "kind", "start")) | {
                    "cid": client["id"],
                    "account": self._fleet.names.to_name(client["acc"]),
                    "mqtt_client": client.get("client_id", ""),
                    "in_msgs": event["sent"]["msgs"],
                    "out_msgs": event["received"]["msgs"],
                }
                self._add_departed(event["server"]["name"], decode(Connection, row))

    def _add_departed(self, server: str, conn: Connection) -> None:
        """Keep a closed connection for the next poll, if it was an external client's and had messages."""
        is_client = (
            conn.kind == "Client" and (conn.account or LAB) not in self._fleet.topology.internal_accounts
        )
        is_external = is_client and not self._registry.is_managed(server, conn.cid)
        if is_external and (conn.in_msgs or conn.out_msgs) and len(self._departed) < MAX_DEPARTED:
            self._departed[server, conn.cid] = conn

    def _emit_departed(self) -> None:
        """Append a Snap "disconnect" for each departed client that no program has claimed in the meantime."""
        departed, self._departed = self._departed, {}
        for (server, cid), conn in departed.items():
            if not self._registry.is_managed(server, cid):
                data = _select(conn.raw, ("in_msgs", "out_msgs"))
                data |= {"name": conn.client_name or f"cid {cid}", "since": self._tape_time(conn.start)}
                self._tape.append(
                    Snap(t=self._tape.now(), source="monitor", place=server, what="disconnect", data=data)
                )

    async def _poll_server(self, server: str) -> JszReply | None:
        """Request one server's reports, append what changed, and return its JSZ reply; None without one.

        Updates `reports`, the load readings and the untraceable subjects. A frozen server is not asked. One
        that is down or starting is removed from `reports`, and its external clients are reported as closed.
        """
        state = self._fleet.servers[server].state
        if state in ("down", "starting"):
            self.reports.pop(server, None)
            self._close_externals(server, f"server {server} is {state}")
            return None
        if state == "frozen":
            return None
        topology, internal = self._fleet.topology, self._fleet.topology.internal_accounts
        kinds, requested = self._link_reports.take_due(server), self._tape.now()
        connz, varz, accountz, jsz, *links = await asyncio.gather(
            self._request(server, "connz", auth=True, subscriptions_detail=True, limit=10_000),
            self._request(server, "varz"),
            self._request(server, "accountz", account=topology.default_account),
            self._request(server, "jsz", accounts=True, streams=True, consumer=True, config=True),
            *(self._request(server, kind, **_OPTIONS.get(kind, {})) for kind in kinds),
        )
        for kind, reply in zip(kinds, links, strict=True):
            if reply is not None:
                self._link_reports.add_report(server, kind, reply, watched=self.watching > 0)
        # A leafnode's connection binds the account like a client's; it is a server.
        clients = [
            conn
            for conn in decode(Connections, connz).connections
            # A client that has not logged in yet has no account.
            if conn.kind != "Leafnode" and (conn.account or LAB) not in internal
        ]
        if varz is not None:
            self.reports[server] = ServerReport(time.monotonic(), varz, clients)
            self.load.add_reports({server: varz})
            summary = _select(varz, _VARZ)
            if name := str((varz.get("cluster") or {}).get("name", "")):
                summary["cluster"] = {"name": name}
            self._emit_if_changed(server, "varz", summary)
        if accountz is not None:
            self._update_mappings(server, accountz.get("account_detail") or {})
        streams = [] if jsz is None else self._update_streams(server, decode(Jsz, jsz))
        if connz is not None:
            before = self._emitted.get((server, "connz"), {}).get("connections", [])
            await self._update_connections(server, clients)
            if varz is not None:
                await self._emit_slow_consumers(server, int(varz.get("slow_consumers", 0)), before)
        if jsz is None:
            return None
        if server == next((name for name in self._fleet.topology.default_servers if self._is_up(name)), None):
            seen = [conn.account for report in self.reports.values() for conn in report.connections]
            await self._update_sharing(server, seen)
        return JszReply(streams, requested)

    async def _request(self, server: str, endpoint: str, **body: Any) -> dict[str, Any] | None:
        """Return a server's monitoring report of this kind (e.g. "varz"), or None on an error or timeout."""
        try:
            return await asyncio.wait_for(self._fleet.query(server, endpoint, **body), TIMEOUT)
        except (NatslabError, nats.errors.Error, OSError, TimeoutError):
            return None  # going down, frozen, or without JetStream

    def _emit_if_changed(self, server: str, kind: str, data: dict[str, Any]) -> None:
        """Append a Snap, unless `data` equals the last one of this kind for this server.

        Remembers `data` for the next comparison, and records a change as activity.
        """
        if self._emitted.get((server, kind)) != data:
            self._emitted[(server, kind)] = data
            self.activity.record()
            self._tape.append(Snap(t=self._tape.now(), source="monitor", place=server, what=kind, data=data))

    # --- streams and mappings ---------------------------------------------------------------

    def _update_mappings(self, server: str, detail: dict[str, Any]) -> None:
        """Record the learner's subject mappings; on a change, notify `rerouting` and append a Snap.

        The Snap is "accountz". Also recomputes the subjects that must not be traced.
        """
        # A server with a JetStream domain adds mappings for that domain's API prefix.
        internal = f"$JS.{self._fleet.topology.domain_of(server)}.API."
        mappings: dict[str, Any] = {
            source: targets
            for source, targets in (detail.get("mappings") or {}).items()
            if not source.startswith(internal)
        }
        data = {"account_name": self._fleet.topology.default_account, "mappings": mappings}
        if aliases := self._fleet.topology.account_aliases:
            data["aliases"] = aliases
        if self._emitted.get((server, "accountz")) != data:
            self.rerouting.notify()
        self._emit_if_changed(server, "accountz", data)
        self._mappings[server] = {
            source: [str(target.get("subject", "")) for target in targets]
            for source, targets in mappings.items()
        }
        self._update_stored_patterns()

    def _is_up(self, server: str) -> bool:
        """Return whether the named server exists and is up (not in lame duck mode)."""
        return server in self._fleet.servers and self._fleet.servers[server].state == "up"

    async def _update_sharing(self, server: str, seen: list[str]) -> None:
        """Request exports and imports; on a change, notify `rerouting` and append a Snap "accounts".

        `seen` lists accounts that have clients, which reveals those that only another server has loaded.
        A change also recomputes the subjects that must not be traced. It is ignored if a lab account's reply
        is missing.
        """
        listed = (await self._request(server, "accountz") or {}).get("accounts") or []
        defined = [name for name in listed if name not in ("$G", "$SYS")]  # every server has those
        names = [*self._fleet.accounts.application_accounts, *self._sharing_data, *seen, *defined]
        shared = await fetch_sharing(
            self._fleet.topology, names, lambda name: self._request(server, "accountz", account=name)
        )
        # If the reply for a lab account is missing, the server is shutting down or too busy.
        if shared != self._sharing_data and all(
            name in shared for name in self._sharing_data.keys() & self._fleet.accounts.application_accounts
        ):
            self.rerouting.notify()
            self._sharing_data = shared if len(shared) > 1 else {}
            self._tape.append(
                Snap(
                    t=self._tape.now(),
                    source="monitor",
                    place=server,
                    what="accounts",
                    data=self._sharing_data,
                )
            )
            self._update_stored_patterns()

    def _update_streams(self, server: str, jsz: Jsz) -> list[StreamInfo]:
        """Record a server's streams from JSZ, and return their sorted reports, named as in views.

        Appends a Snap "jsz" if they changed, and recomputes the subjects that must not be traced.
        """
        topology = self._fleet.topology
        all_streams = list(jsz.iter_streams(clustered=bool(topology.cluster_of(server))))
        self._stream_names[server] = frozenset(stream.name for stream in all_streams)
        self._has_timers[server] = any(map(_changes_by_itself, all_streams))
        streams = [
            replace(stream, name=topology.stream_label(stream.account, stream.name))
            for stream in all_streams
            if stream.account not in topology.internal_accounts
        ]
        streams.sort(key=lambda stream: stream.name)
        self._stream_counts[server], rows = len(streams), []
        for stream in streams:
            stream.raw = stream.raw | {"name": stream.name, "account": stream.account}  # for the listeners
            rows.append(
                {"name": stream.name}
                | ({"account": stream.account} if stream.account != topology.default_account else {})
                | {"subjects": stream.config.subjects, "leader": stream.cluster.leader}
                | {key: getattr(stream.state, key) for key in _STATE}
            )
        self._emit_if_changed(server, "jsz", {"streams": rows})
        same = topology.account_aliases
        self._stream_inputs[server] = [
            StreamInput(name, stream.name, stream.config.subjects, not stream.config.no_ack)
            for stream in all_streams
            for name in {stream.account, *same, *same.values()}
            if same.get(name, name) == same.get(stream.account, stream.account)
        ]
        self._update_stored_patterns()
        return streams

    def _update_stored_patterns(self) -> None:
        """Recompute the subjects that streams store, directly or through a mapping or import.

        Messages on those must not carry a trace header. If they changed, the cache of `_is_traceable` is
        cleared.
        """
        mappings = [
            (source, target)
            for mappings in self._mappings.values()
            for source, targets in mappings.items()
            for target in targets
        ]
        stored = find_stored_subjects(self._iter_streams(), self._new_subjects, self._sharing_data, mappings)
        if stored != self._registry.stored_subjects:
            self._registry.stored_subjects, self._traceable_cache = stored, {}
            self._registry.stored_changed.notify()

    def _iter_streams(self) -> Iterator[StreamInput]:
        """Yield the streams that the servers last reported, once for each replica. Callable on any thread."""
        for streams in tuple(self._stream_inputs.values()):
            yield from streams

    def _find_stream_account(self, account: str, stream: str, subject: str) -> str:
        """Return the account of the stream that a client of `account` reaches on `subject`."""
        return find_stream_account(self._iter_streams(), self._sharing_data, account, stream, subject)

    def _add_stream_subjects(self, subjects: list[str]) -> None:
        """Exclude a newly created stream's subjects from tracing. Callable on any thread."""
        self._new_subjects |= frozenset(subjects)
        self._update_stored_patterns()

    def _is_traceable(self, subject: str) -> bool:
        """Return whether a subject may be traced: no "$" prefix, and no stream stores it (cached)."""
        cache = self._traceable_cache
        traceable = cache.get(subject)
        if traceable is None:
            traceable = not subject.startswith("$") and not any(
                matches(p, subject) for p in self._registry.stored_subjects
            )
            if len(cache) < 10_000:
                cache[subject] = traceable
        return traceable

    # --- connections ------------------------------------------------------------------------

    async def _update_connections(self, server: str, connections: list[Connection]) -> None:
        """Append a server's Snap "connz" if it changed, and Conn and Sub events for its external clients.

        The clients' pending reports are appended first. External clients that are gone are forgotten, here
        and in the registry, after a request for their close reasons.
        """
        # The lab's own clients may have come or gone since; put their reports on the tape first.
        self._registry.flush()
        present: set[_Cid] = set()
        rows, remaining, omitted = [], MAX_SUBSCRIPTIONS, 0
        for conn in sorted(connections, key=lambda conn: conn.cid):
            # The server's order varies; sort so that a Snap differs only after a real change.
            subs = sorted(conn.subscriptions_list_detail, key=lambda sub: numeric_sid(sub.sid))
            if not self._registry.is_managed(server, conn.cid):
                present.add((server, conn.cid))
                self._update_external(server, conn, subs)
            kept = [_select(sub.raw, _SUB) for sub in subs[: max(remaining, 0)]]
            remaining -= len(kept)
            omitted += len(subs) - len(kept)
            label = self._registry.get_label(server, conn.cid, conn.client_name)
            account = {"account": conn.account} if conn.account != LEARNER else {}
            rows.append(_select(conn.raw, _CONN) | account | {"client": label, "subscriptions": kept})
        self._emit_if_changed(
            server, "connz", {"connections": rows} | ({"left_out": omitted} if omitted else {})
        )
        gone = [key for key in self._externals if key[0] == server and key not in present]
        reasons = {conn.cid: conn.reason for conn in await self._fetch_closed(server)} if gone else {}
        for key in gone:
            self._close_external(key, reasons.get(key[1], ""), "observed")
        for cid in self._registry.external_cids(server):
            if (server, cid) not in present:
                self._registry.forget_external(server, cid)  # a trace named it, but it has closed

    def _update_external(self, server: str, conn: Connection, subs: list[Subscription]) -> None:
        """Track an external client: append a Conn if it is new, and a Sub for each subscription change.

        If the server has reused the cid, the previous client is closed first.
        """
        key, cid, name = (server, conn.cid), conn.cid, conn.client_name
        label = self._registry.get_label(server, cid, name)
        client = self._externals.get(key)
        if client is not None and client.label != label:
            self._close_external(key, "", "inferred")  # the server restarted and reuses connection ids
            label = self._registry.get_label(server, cid, name)
            client = None
        if client is None:
            client = self._externals[key] = _ExternalClient(label, conn.account)
            t = self._tape_time(conn.start)
            self._tape.append(
                Conn(t=t, source="monitor", place=server, client=label, cid=cid, account=conn.account)
            )
        current = {numeric_sid(sub.sid): (sub.subject, sub.qgroup, sub.max) for sub in subs}
        for sid in sorted(client.subs.keys() | current.keys()):
            old, new = client.subs.get(sid), current.get(sid)
            if old == new:
                continue
            if new is None or (old is not None and old[:2] != new[:2]):
                self._emit_sub(server, label, sid, old or ("", "", 0), closed=True)
            if new is not None:
                self._emit_sub(server, label, sid, new, closed=False)
        client.subs = current

    def _emit_sub(
        self, server: str, label: str, sid: int, sub: tuple[str, str, int], *, closed: bool
    ) -> None:
        """Append an open or closed Sub event; `sub` is (subject, queue, limit)."""
        subject, queue, limit = sub
        self._tape.append(
            Sub(
                t=self._tape.now(),
                source="monitor",
                place=server,
                client=label,
                sid=sid,
                subject=subject,
                queue=queue,
                limit=limit,
                state="closed" if closed else "open",
            )
        )

    def _close_externals(self, server: str, why: str) -> None:
        """Forget all external clients of a server, and append an inferred closed Conn for each."""
        for key in [key for key in self._externals if key[0] == server]:
            self._close_external(key, why, "inferred")

    def _close_external(self, key: _Cid, why: str, how: How) -> None:
        """Forget an external client, here and in the registry, and append its closed Conn event."""
        client = self._externals.pop(key)
        self._registry.forget_external(*key)
        self._tape.append(
            Conn(
                t=self._tape.now(),
                source="monitor",
                place=key[0],
                how=how,
                client=client.label,
                cid=key[1],
                account=client.account,
                state="closed",
                why=why,
            )
        )

    async def _fetch_closed(self, server: str) -> list[Connection]:
        """Request and return a server's closed connections (CONNZ rows); empty if it does not reply."""
        # The filter by account knows open connections only (measured).
        closed = await self._request(server, "connz", state=1, auth=True, limit=10_000)
        return decode(Connections, closed).connections

    async def _emit_slow_consumers(self, server: str, count: int, before: list[dict[str, Any]]) -> None:
        """Append a Snap "slow" for each new slow consumer, if the server's `count` changed recently.

        `before` holds the connections of the previous poll, for their labels. Records `count`, and requests
        the closed connections to find the new ones.
        """
        # The counter is only a trigger: it may rise twice for one client, and before the list includes it.
        last = self._slow_counts.get(server, (0, 0))
        self._slow_counts[server] = last[1], count
        if last == (count, count):
            return
        labels = {
            row["cid"]: row["client"] for row in (*before, *self._emitted[server, "connz"]["connections"])
        }
        emitted = self._emitted_slow.setdefault(server, set())
        for conn in await self._fetch_closed(server):
            is_new = (conn.cid, conn.stop) not in emitted and conn.reason.startswith("Slow Consumer")
            if is_new and conn.account not in self._fleet.topology.internal_accounts:
                emitted.add((conn.cid, conn.stop))
                label = {"client": labels[conn.cid]} if conn.cid in labels else {}
                data = {"connections": [_select(conn.raw, (*_CONN, "reason")) | label]}
                t = self._tape_time(conn.stop)
                self._tape.append(Snap(t=t, source="monitor", place=server, what="slow", data=data))

    def _tape_time(self, timestamp: object) -> float:
        """Convert a server timestamp to tape seconds, clamped between 0 and now; now if it is missing."""
        at, now = unix_time(timestamp), self._tape.now()
        return min(max(0.0, at - self._tape.started), now) if at else now


def _select(report: dict[str, Any], keys: tuple[str, ...]) -> dict[str, Any]:
    """Return those of the fields `keys` that a report has, for the tape."""
    return {key: report[key] for key in keys if key in report}


def _changes_by_itself(stream: StreamInfo) -> bool:
    """Return whether a stream or one of its consumers can change on a timer, without any client."""
    config = stream.config
    if (
        config.max_age
        or config.allow_msg_ttl
        or config.allow_msg_schedules
        or config.mirror
        or config.sources
    ):
        return True
    return any(info.num_ack_pending or info.num_waiting or info.paused for info in stream.consumer_detail)
