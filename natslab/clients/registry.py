"""A lab's client registry: its clients, their reports, and the label of each server connection."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import threading
import time
from collections import deque
from collections.abc import Callable, Collection
from typing import Any

from natslab.clients import records
from natslab.clients.client import Client
from natslab.clients.connection import Connection
from natslab.clients.meter import Meter, Stores
from natslab.clients.readings import Backlogs, Services
from natslab.clients.usage import Usage

GRACE = 2.0  # seconds for which a closed connection still counts as managed
UNREAD = 100_000  # undrained reports that are kept
ANSWERED = 20_000  # acks whose sender is remembered
RECORDED = 2000  # client names whose usage is kept
ASKED = 500  # requests that are remembered until their advisory arrives
ANNOUNCED = 10.0  # seconds; a request without an advisory by then had no effect
_WHO = ("user", "password", "token", "user_credentials", "nkeys_seed", "nkeys_seed_str")


def _no_dollar(subject: str) -> bool:
    """Return whether a subject does not begin with `$`."""
    return not subject.startswith("$")


def _identity(login: dict[str, Any]) -> tuple[str, ...]:
    """Return the credential values among `nats.connect` options, as a hashable key."""
    return tuple(str(login.get(option) or "") for option in _WHO)


class ClientRegistry:
    """All clients of one lab, and the queue of their reports. Thread-safe.

    `trace` is whether single publishes request a message trace; it can be changed at any time.
    """

    def __init__(self, trace: bool = True) -> None:
        self.trace = trace
        self.clients: dict[str, Client] = {}
        #: Client name -> server URL -> the URL of the tap that it dials instead.
        self.detours: dict[str, dict[str, str]] = {}
        self.backlogs = Backlogs()
        self.services = Services()
        #: Returns whether messages to a subject may be traced; those that a stream would store may not.
        self.traceable: Callable[[str], bool] = _no_dollar
        #: Called with the subjects of a stream that a client has just created or updated. Set by a source.
        self.captured: Callable[[list[str]], None] = lambda subjects: None
        #: Returns a stream's name in reports, given its JetStream domain and name. Set by a source.
        self.called: Callable[[str, str], str] = lambda domain, stream: stream
        #: Returns what an auth callout granted to (server ID, cid): (may trace, account). Set by a source.
        self.admitted: Callable[[str, int], tuple[bool, str] | None] = lambda server, cid: None
        #: Explains a permissions violation, given the client, the server's message, and whether it has no
        #: error_cb.
        self.explain: Callable[[Client, str, bool], str] = lambda client, message, unhandled: message
        #: The subjects that clients have used, by client name.
        self.usage: dict[str, Usage] = {}
        #: Has the reports drained now. Set by a source.
        self.flush: Callable[[], None] = lambda: None
        #: Traced messages whose trace has not arrived yet: ID -> publish time (time.time()).
        self.awaited: dict[str, float] = {}
        #: The client that last acknowledged a delivery: ack subject ($JS.ACK...) -> label.
        self.ackers: dict[str, str] = {}
        #: Requests to JetStream's API that may change something: subject, client, body, time.time().
        self._requests: deque[tuple[str, str, bytes, float]] = deque(maxlen=ASKED)
        # credentials -> (may trace, account)
        self._logins: dict[tuple[str, ...], tuple[bool, str]] = {}
        self.payloads: dict[str, int] = {}  # by account; see `register_login`
        # The bound matters only in an unwatched lab; otherwise a source drains them 20 times a second.
        self._reports: deque[records.Report] = deque(maxlen=UNREAD)
        self.tell = self._reports.append
        self._lock = threading.Lock()
        self._numbers = itertools.count(1)
        self._labels: set[str] = set()
        self._meters: dict[int, tuple[Meter, Meter, Meter, Stores]] = {}
        self._own: dict[tuple[str, int], str] = {}
        self._past: dict[tuple[str, int], tuple[str, float]] = {}
        self._strangers: dict[tuple[str, int], tuple[str, str]] = {}

    def trust(self, login: dict[str, Any], account: str, *, traced: bool = True, payload: int = -1) -> None:
        """Record that clients with these credentials are in `account`, and may request traces if `traced`.

        `payload` is the account's max_payload in bytes; -1 means the server's.
        """
        self._logins[_identity(login)] = traced, account
        self.payloads[account] = payload

    # --- clients ----------------------------------------------------------------------------

    async def connect(self, name: str, login: dict[str, Any], **options: Any) -> Client:
        """Connect and return a Client called `name` on the running loop, with `nats.connect` arguments.

        Credentials in `options` replace those in `login`. Its label is the name, or `name#2`, `name#3`, ...
        if that is in use. It reconnects forever. Raises ClientError if no server can be reached or the login
        is refused.
        """
        if options.keys() & _WHO[2:] or options.keys() >= {"user", "password"}:
            # Given two sets of credentials nats-py picks one, so a wrong token could log in as the lab's
            # user.
            login = {option: value for option, value in login.items() if option not in _WHO}
        if redirects := self.detours.get(name):
            login = {**login, "servers": [redirects.get(url, url) for url in login["servers"]]}
        merged = {**login, **options}
        traced, account = self._logins.get(_identity(merged), (False, ""))
        label = self._reserve(name)
        client = Client(self, label, traced, account)
        try:
            await client.open(login, {**options, "name": name})
        except BaseException:
            with self._lock:
                if not client.no:
                    self._labels.discard(label)
            raise
        return client

    def _reserve(self, name: str) -> str:
        """Reserve and return a unique label: `name`, or else `name#2`, `name#3`, and so on."""
        with self._lock:
            label = name
            for n in itertools.count(2):
                if label not in self._labels:
                    break
                label = f"{name}#{n}"
            self._labels.add(label)
            return label

    def admit(self, client: Client) -> None:
        """Add a newly connected client and its meters, and give it its number and its name's shared Usage."""
        with self._lock:
            client.no = next(self._numbers)
            client.usage = self.usage.setdefault(client.options["name"], client.usage)
            if len(self.usage) > RECORDED:
                del self.usage[next(iter(self.usage))]
            self.clients[client.label] = client
            self._meters[client.no] = (client._out, client._in, client._lost, client._stores)

    def dismiss(self, client: Connection) -> None:
        """Remove a permanently closed client, and free its label and its connection ID."""
        with self._lock:
            self.clients.pop(client.label, None)
            self._labels.discard(client.label)
        self.release(client)

    def on_this_loop(self) -> list[Client]:
        """Return the open clients that use the running event loop."""
        loop = asyncio.get_running_loop()
        return [c for c in tuple(self.clients.values()) if c.loop is loop]

    async def sync(self, timeout: float = 2.0, without: Collection[str] = ()) -> None:
        """Wait up to `timeout` seconds until the servers have processed what this loop's clients have sent.

        Skips disconnected clients, and those connected to a server named in `without`. Never raises for a
        timeout.
        """
        ready = [c for c in self.on_this_loop() if c.is_connected and c.server not in without]
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout):
                # Two rounds: what a client sent by the first has reached the others' handlers by the second.
                for _ in range(2):
                    await asyncio.gather(*(c.sync(timeout) for c in ready), return_exceptions=True)

    def push(self) -> None:
        """Write the buffered data of this thread's clients to their sockets, as before a cell blocks."""
        thread = threading.get_ident()
        for client in tuple(self.clients.values()):
            if client.thread == thread:
                client.push()

    async def reconnected(self, timeout: float) -> None:
        """Wait up to `timeout` seconds until each client of this loop is connected or closed."""
        deadline = time.monotonic() + timeout
        while time.monotonic() < deadline and not all(
            c.is_connected or c.is_closed for c in self.on_this_loop()
        ):
            await asyncio.sleep(0.01)

    async def close(self) -> None:
        """Close the clients of this loop, and schedule the closing of the others on their own loops."""
        loop = asyncio.get_running_loop()
        closing = []
        for client in tuple(self.clients.values()):
            if client.loop is loop:
                closing.append(client.close())
            elif not client.loop.is_closed():
                client.loop.call_soon_threadsafe(_close_soon, client)
        await asyncio.gather(*closing, return_exceptions=True)

    def acked(self, reply: str, client: str) -> None:
        """Record in `ackers` that the client with label `client` published to the ack subject `reply`."""
        self.ackers[reply] = client
        if len(self.ackers) > ANSWERED:
            for old in list(self.ackers)[: ANSWERED // 2]:
                self.ackers.pop(old, None)

    def asked(self, subject: str, client: str, body: bytes) -> None:
        """Remember a JetStream API request by the client with label `client`, for `pop_api_request`."""
        self._requests.append((subject, client, body, time.time()))

    def request_of(self, subject: str, client: str) -> bytes | None:
        """Remove and return the body of a client's oldest request to `subject` in the last 10 s, or None.

        In a cluster, advisories name the requester but omit the request's body (measured).
        """
        for request in tuple(self._requests):
            if request[:2] == (subject, client):
                with contextlib.suppress(ValueError):
                    self._requests.remove(request)
                if time.time() - request[3] < ANNOUNCED:
                    return request[2]
        return None

    # --- reports ----------------------------------------------------------------------------

    def turn(self) -> None:
        """Queue reports for all messages counted so far, so that they precede the next report."""
        with self._lock:
            self._reports.extend(self._counted(time.time(), force=True))

    def cool(self) -> None:
        """Make all clients report their next messages individually, without waiting for a window to pass."""
        for meters in tuple(self._meters.values()):
            for meter in meters:
                meter.cool()

    def _counted(self, now: float, *, force: bool) -> list[records.Report]:
        """Collect and return the new counts of all meters as reports, publishes first."""
        reports: list[records.Report] = []
        for index in (0, 1, 2, 3):  # a publish comes before its delivery
            for meters in self._meters.values():
                if meters[index].used:  # few clients are ever fast enough to be counted
                    reports += meters[index].collect(now, force=force)
        return reports

    def drain_reports(self, *, force: bool = True) -> list[records.Report]:
        """Remove and return the queued reports in order, followed by the new counts.

        With `force`, include the counts of the unfinished window. Also updates `pending_traces`, and closes
        out clients whose loop has ended.
        """
        for client in tuple(self.clients.values()):
            if client.loop.is_closed():
                client.orphaned()
        reports: list[records.Report] = []
        with self._lock:
            now = time.time()
            # Take only what is queued now, so that fast clients cannot keep this loop running.
            for _ in range(len(self._reports)):
                report = self._reports.popleft()
                if isinstance(report, records.Connection) and report.state == "closed":
                    for meter in self._meters.pop(report.no, ()):
                        reports += meter.collect(now, force=True)
                elif isinstance(report, records.Published) and report.traced:
                    self.awaited[report.id] = report.at
                reports.append(report)
            reports += self._counted(now, force=force)
            for message_id, at in tuple(self.awaited.items()):
                if now - at < 60:
                    break
                del self.awaited[message_id]
        return reports

    # --- connection labels ------------------------------------------------------------------

    def claim(self, server: str, cid: int, client: Connection) -> None:
        """Record that connection `cid` on `server` is this client's, replacing any external label for it."""
        with self._lock:
            self._own[(server, cid)] = client.label
            external = self._strangers.pop((server, cid), None)
            if external is not None:
                self._labels.discard(external[1])
        client.claimed = (server, cid)

    def release(self, client: Connection) -> None:
        """Mark a client's connection ID as closed. It expires after 2 s, as restarts reuse IDs."""
        with self._lock:
            now = time.time()
            if self._own.pop(client.claimed, None) is not None:
                self._past[client.claimed] = (client.label, now)
            for key, (_, at) in tuple(self._past.items()):
                if now - at > GRACE:
                    del self._past[key]

    def is_own(self, server: str, cid: int) -> bool:
        """Return whether connection `cid` on `server` is, or was within 2 s, a client of this registry."""
        return bool(self._own_label((server, cid)))

    def _own_label(self, key: tuple[str, int]) -> str:
        """Return the label of the client that has, or just had, the connection (server, cid); "" if none."""
        label = self._own.get(key)
        if label is None:
            label, at = self._past.get(key, ("", 0.0))
            # A server's reports about a closed connection arrive a little later.
            label = label if time.time() - at < GRACE else ""
        return label

    def name_of(self, server: str, cid: int, name: str = "") -> str:
        """Return the label of connection `cid` on `server`, reserving one if it is a new external connection.

        An external connection is labelled with its `name` (plus `#2` etc. if that is in use), or as `cid 15`.
        """
        key = (server, cid)
        with self._lock:
            managed = self._own_label(key)
            if managed:
                return managed
            external = self._strangers.get(key)
            if external is not None and external[0] == name:
                return external[1]
            if external is not None:
                self._labels.discard(external[1])
        label = self._reserve(name or f"cid {cid}")
        with self._lock:
            self._strangers[key] = (name, label)
        return label

    def strangers(self, server: str) -> list[int]:
        """Return the IDs of the labelled external connections on a server."""
        return [cid for name, cid in tuple(self._strangers) if name == server]

    def forget(self, server: str, cid: int) -> None:
        """Forget a closed external connection, and free its label."""
        with self._lock:
            external = self._strangers.pop((server, cid), None)
            if external is not None:
                self._labels.discard(external[1])


def _close_soon(client: Client) -> None:
    """Start closing a client in a background task. Call it on the client's loop."""
    task = client.loop.create_task(client.close())
    _closing.add(task)
    task.add_done_callback(_closing.discard)


_closing: set[asyncio.Task[None]] = set()
