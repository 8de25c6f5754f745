"""Event source for the RAFT messages of running servers.

On proxied links each message is read as it enters the link, so its sender, receiver and time are known.
Without such links, a system account connection to each server receives the messages once they reach that
server; it may not publish there, so it cannot interfere. Servers whose version the codec was not measured
with are only polled for reports. Every Snap "group" names the mode in `by`.

Measured with three 2.15.1 servers on two shared cores:

- Each follower gets and answers one heartbeat a second. An append is committed, and the next one announces
    that, after 0.9 ms (median of 100).
- Step-down: a vote is requested after 15 to 42 ms, and a new leader exists after 27 ms (20 of 20 below 50
    ms).
- Killed leader: silence for 4 to 9 s; then votes, responses and the new leader's first append pass within
    milliseconds, in that order on the tape 20 times of 20.
- Compared with an independent listener, all votes and appends are on the tape, each within 200 ms and half
    within 90 ms (merged ones wait for their window).
- 60 s of publishing caused no election and had the same outcome with and without this source. It uses 0.5 %
    of a core for three idle groups, and 3 % for forty.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import deque
from collections.abc import Callable
from typing import Any

import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.aio.subscription import Subscription

from natslab._util.files import load_json
from natslab.clients.registry import ClientRegistry
from natslab.errors import NatslabError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.process.server import StateChange
from natslab.servers.proxy.framing import Frame, account_prefix
from natslab.servers.proxy.link import Link
from natslab.servers.proxy.sampling import WINDOW
from natslab.sources.monitor import Monitor
from natslab.sources.raft.codec import PREFIX, is_supported, peer_id
from natslab.sources.raft.raftz import CaptureMode, RaftReports
from natslab.sources.raft.tracker import REORDER_WAIT, RaftTracker
from natslab.tape.event import Leader, Quorum, Raft
from natslab.tape.tape import Tape

_RAFT_PREFIXES = (PREFIX, "_GR_.")
_ELECTION_SUBJECTS = ("$JS.EVENT.ADVISORY.*.LEADER_ELECTED.>", "$JS.EVENT.ADVISORY.DOMAIN.LEADER_ELECTED")
_QUORUM_SUBJECT = "$JS.EVENT.ADVISORY.*.QUORUM_LOST.>"
_MAX_PENDING_BYTES = 64 * 1024 * 1024  # of RAFT messages buffered by a subscription


class RaftSource:
    """Event source that appends Raft, Leader and Quorum events, and the servers' RAFTZ reports."""

    def __init__(self, fleet: Fleet, registry: ClientRegistry, tape: Tape, monitor: Monitor) -> None:
        self._fleet = fleet
        self._system = fleet.names.to_key(fleet.topology.system_account)
        self._tape = tape
        self._names: dict[str, str] = {}
        self.tracker = RaftTracker(self._emit, self._name)
        self._reports = RaftReports(fleet, tape, monitor, self.tracker)
        self._links: dict[Link, Callable[[], None]] = {}
        self._subs: dict[str, list[Subscription]] = {}  # by server
        self._advisory_ids: deque[str] = deque(maxlen=1_000)  # ids of recent advisories
        self._timer: asyncio.TimerHandle | None = None
        self._cleanups: list[Callable[[], None]] = []
        self._opening: set[asyncio.Task[None]] = set()

    @property
    def by(self) -> CaptureMode:
        """How RAFT messages are captured: "wire", "system account", or "monitoring" (reports only)."""
        return self._reports.by

    async def start(self) -> None:
        """Choose the capture mode, start listening on links and servers, and start polling RAFTZ."""
        versions = [server.version for server in self._fleet.servers.values() if server.version]
        self._reports.unsupported_version = next((each for each in versions if not is_supported(each)), "")
        if not self._reports.unsupported_version:
            self._reports.by = "wire" if self._fleet.links else "system account"
        if self.by == "wire":
            for link in self._fleet.links.values():
                self._on_link_change(link)
            self._cleanups.append(self._fleet.listen_links(self._on_link_change))
        elif self.by == "system account":
            self.tracker.reorder_wait = REORDER_WAIT
        self._cleanups.append(self._fleet.listen(self._on_server_change))
        for server in self._fleet.servers.values():
            if server.state == "up":
                self._start_subscribing(server.name)
        await self._reports.start()

    async def stop(self) -> None:
        """Stop polling and listening, and append all remaining messages to the tape."""
        await self._reports.stop()
        for stop in (*self._cleanups, *self._links.values()):
            stop()
        self._cleanups.clear()
        self._links.clear()
        for task in tuple(self._opening):
            task.cancel()
        await asyncio.gather(*self._opening, return_exceptions=True)
        for subs in self._subs.values():
            for sub in subs:
                with contextlib.suppress(Exception):  # the connection may be gone
                    await sub.unsubscribe()
        self._subs.clear()
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        self.tracker.flush()

    def flush(self) -> None:
        """Append the messages received so far to the tape, except those still waiting for their cause."""
        self.tracker.flush(self._tape.now(), merged=True)

    async def poll(self) -> None:
        """Poll RAFTZ now and append what changed, after the messages already captured on the links."""
        await self._reports.poll()

    def _emit(self, event: Raft | Leader | Quorum) -> None:
        """Append an event to the tape."""
        self._tape.append(event)

    def _name(self, id: str) -> str:
        """Return the name of the lab server with this RAFT peer id, or the id if there is none."""
        name = self._names.get(id)
        if name is None:
            self._names = {peer_id(server): server for server in self._fleet.servers}
            name = self._names.get(id, id)
        return name

    # --- proxied links ------------------------------------------------------------------------

    def _on_link_change(self, link: Link) -> None:
        """Listen on a new link, stop on a removed one, and drop the open requests of a disconnected one."""
        if link.state == "removed":
            stop = self._links.pop(link, None)
            if stop is not None:
                stop()
            return
        if not link.connected:
            self.tracker.drop_requests(link.a, link.b)
        # The messages of a second meta group, in a cluster of leafnodes, look like those of the first.
        if link not in self._links and not any(
            link.a in group for group in self._fleet.topology.meta_groups[1:]
        ):
            self._links[link] = link.listen(self._on_frame, account_prefix(self._system), sampled=True)

    def _on_frame(self, frame: Frame) -> None:
        """Pass a frame captured on a link to the tracker, if it may be a RAFT message.

        Then schedules a flush if messages are waiting. Does nothing unless the mode is "wire".
        """
        if self.by != "wire" or frame.account != self._system or not frame.subject.startswith(_RAFT_PREFIXES):
            return
        self.tracker.receive(
            frame.src,
            frame.dst,
            frame.subject,
            frame.reply,
            frame.payload,
            frame.at - self._tape.started,
            lost="held" if frame.link.state == "held" else "",
            routed=frame.link.type == "route",
            count=frame.count,
        )
        self._schedule_flush()

    def _schedule_flush(self) -> None:
        """Schedule `_on_timer` if the tracker has waiting messages and no timer is set."""
        if self._timer is None and self.tracker.waiting:
            self._timer = asyncio.get_running_loop().call_later(WINDOW / 2, self._on_timer)

    def _on_timer(self) -> None:
        """Emit the tracker's messages that are due, and reschedule if any remain."""
        self._timer = None
        self.tracker.flush(self._tape.now())
        self._schedule_flush()

    # --- the system account -------------------------------------------------------------------

    def _on_server_change(self, change: StateChange) -> None:
        """Request a poll; drop a stopped server's open requests, or subscribe on one that came up.

        A server with an unsupported version switches the mode to "monitoring".
        """
        self._reports.wake()
        if change.state in ("down", "removed"):
            self.tracker.drop_requests(change.name)
        if change.state == "removed":
            self._subs.pop(change.name, None)
        elif change.state == "up":
            if change.version and not is_supported(change.version):  # a downgrade
                self._reports.by, self._reports.unsupported_version = "monitoring", change.version
            self._start_subscribing(change.name)

    def _start_subscribing(self, server: str) -> None:
        """Start a background task that subscribes on `server`, unless it is already subscribed to."""
        if server not in self._subs:
            task = asyncio.get_running_loop().create_task(self._subscribe(server))
            self._opening.add(task)
            task.add_done_callback(self._opening.discard)

    async def _subscribe(self, server: str) -> None:
        """Subscribe on a server to election and quorum advisories, and to $NRG.> in "system account" mode.

        Uses its system account connection, opening it if needed, and stores the subscriptions in `_subs`.
        Does nothing if already subscribed, and gives up silently on an error.
        """
        with contextlib.suppress(NatslabError, nats.errors.Error, OSError, TimeoutError):
            client: Client = await self._fleet.system_client(server)
            if server in self._subs:
                return
            subs = self._subs[server] = []
            if self.by == "system account":

                async def on_message(msg: Msg) -> None:
                    """Pass a RAFT message that reached this server to the tracker, with an unknown sender.

                    Then schedules a flush if messages are waiting. Does nothing once the mode is
                    "monitoring".
                    """
                    if self.by == "monitoring":
                        return
                    now = self._tape.now()
                    self.tracker.receive(
                        "", server, msg.subject, msg.reply, msg.data, now, "inferred", routed=False
                    )
                    self._schedule_flush()

                subs.append(
                    await client.subscribe(
                        PREFIX + ">", cb=on_message, pending_bytes_limit=_MAX_PENDING_BYTES
                    )
                )
            for subject in _ELECTION_SUBJECTS:
                subs.append(await client.subscribe(subject, cb=self._on_leader_elected))
            subs.append(await client.subscribe(_QUORUM_SUBJECT, cb=self._on_quorum_lost))

    def _parse_new_advisory(self, msg: Msg) -> dict[str, Any] | None:
        """Return an advisory's JSON and remember its id; None if invalid or already received elsewhere."""
        with contextlib.suppress(ValueError):
            advisory = load_json(msg.data)
            if isinstance(advisory, dict) and str(advisory.get("id")) not in self._advisory_ids:
                self._advisory_ids.append(str(advisory.get("id")))
                return advisory
        return None

    async def _on_leader_elected(self, msg: Msg) -> None:
        """Request a RAFTZ poll for a new election advisory, which names the leader but not the term."""
        if self._parse_new_advisory(msg) is not None:
            self._reports.wake()

    async def _on_quorum_lost(self, msg: Msg) -> None:
        """Report a new QUORUM_LOST advisory to the tracker, polling first if its group is unknown."""
        advisory = self._parse_new_advisory(msg)
        if advisory is None:
            return
        asset = str(advisory.get("stream", "")), str(advisory.get("consumer", ""))
        t = self._tape.now()
        if not self._reports.group_of(*asset):
            await self._reports.poll()
        if group := self._reports.group_of(*asset):
            self.tracker.report_quorum(group, True, t, "observed")
