"""A lab's client registry: its clients, their reports, and the label of each server connection."""

from __future__ import annotations

import asyncio
import contextlib
import heapq
import itertools
import threading
import time
from collections import deque
from collections.abc import Callable, Collection
from typing import Any

from natslab._util.jetstream_protocol import strip_domain
from natslab._util.listeners import Listeners
from natslab._util.recent import RecentDict
from natslab.clients import records
from natslab.clients.activity import Activity
from natslab.clients.client import Client
from natslab.clients.connection import LabConnection
from natslab.clients.meter import Meter, StoreMeter
from natslab.clients.readings import Backlogs, Services
from natslab.clients.usage import Usage

CLOSED_GRACE = 2.0  # seconds for which a closed connection still counts as managed
MAX_REPORTS = 100_000  # undrained reports that are kept
MAX_ACKERS = 20_000  # acks whose sender is remembered
ACKERS_FOR = 30.0  # seconds
MAX_USAGES = 2000  # client names whose usage is kept
MAX_API_REQUESTS = 500  # requests that are remembered until their advisory arrives
ADVISORY_TIMEOUT = 10.0  # seconds; a request without an advisory by then had no effect
_CREDENTIAL_OPTIONS = ("user", "password", "token", "user_credentials", "nkeys_seed", "nkeys_seed_str")


def _is_user_subject(subject: str) -> bool:
    """Return whether a subject does not begin with `$`."""
    return not subject.startswith("$")


def _credentials_key(login: dict[str, Any]) -> tuple[str, ...]:
    """Return the credential values among `nats.connect` options, as a hashable key."""
    return tuple(str(login.get(option) or "") for option in _CREDENTIAL_OPTIONS)


class ClientRegistry:
    """All clients of one lab, and the queue of their reports. Thread-safe.

    `trace` is whether single publishes request a message trace; it can be changed at any time.
    """

    def __init__(self, trace: bool = True) -> None:
        self.trace = trace
        #: The bytes of a published payload that clients report; 0 for their default.
        self.max_reported_payload = 0
        self.clients: dict[str, Client] = {}
        #: Client name -> server URL -> the URL of the tap that it dials instead.
        self.redirects: dict[str, dict[str, str]] = {}
        #: Clients and sources record here that something is happening.
        self.activity = Activity()
        self.backlogs = Backlogs()
        self.services = Services()
        #: Returns whether messages to a subject may be traced; those that a stream would store may not.
        self.is_traceable: Callable[[str], bool] = _is_user_subject
        #: Each subject pattern that streams store -> the accounts in which a publish to it gets a PubAck
        #: ("" stands for any). A source replaces it, then notifies `stored_changed`.
        self.stored_subjects: dict[str, list[str]] = {}
        self.stored_changed: Listeners[[]] = Listeners()
        #: Reads what the client proxy has sent so far, which calls `add_relayed`. Set by the proxy.
        self.read_relayed: Callable[[], None] = lambda: None
        #: Called with the subjects of a stream that a client has just created or updated. Set by a source.
        self.on_stream_subjects: Callable[[list[str]], None] = lambda subjects: None
        #: Returns a stream's name in reports, given its JetStream domain and name. Set by a source.
        self.stream_label: Callable[[str, str], str] = lambda domain, stream: stream
        #: Returns the account of a stream, given a client's account, the stream's name, and the subject on
        #: which the client publishes to it or acknowledges. Set by a source.
        self.find_stream_account: Callable[[str, str, str], str] = lambda account, stream, subject: account
        #: Returns {user name: account}, for credentials that are not registered. Set by a source.
        self.find_user_accounts: Callable[[], dict[str, str]] = dict
        #: Returns what an auth callout granted to (server ID, cid): (may trace, account). Set by a source.
        self.find_grant: Callable[[str, int], tuple[bool, str] | None] = lambda server, cid: None
        #: Explains a permissions violation, given the client, the server's message, and whether it has no
        #: error_cb.
        self.explain_violation: Callable[[Client, str, bool], str] = lambda client, message, unhandled: (
            message
        )
        #: The subjects that clients have used, by client name.
        self.usage: dict[str, Usage] = {}
        #: Drains the queued reports now. Set by a source.
        self.flush: Callable[[], None] = lambda: None
        #: Traced messages whose trace has not arrived yet: ID -> publish time (time.time()).
        self.pending_traces: dict[str, float] = {}
        #: Core messages from `natslab.sending` that have no trace header to carry their ID:
        #: (subject, payload) -> ID, or "" if several recent messages look the same.
        self.numbered: RecentDict[tuple[str, bytes], str] = RecentDict(MAX_ACKERS, ACKERS_FOR)
        #: The client that last acknowledged a delivery: ack subject ($JS.ACK...) -> label.
        self.ackers: RecentDict[str, str] = RecentDict(MAX_ACKERS, ACKERS_FOR)
        #: When that acknowledgement left the client's buffer: ack subject -> time.time().
        self.ack_times: RecentDict[str, float] = RecentDict(MAX_ACKERS, ACKERS_FOR)
        #: The latest of these as (time, ack subject), until a source has seen the server pass them on.
        self.written_acks: deque[tuple[float, str]] = deque(maxlen=200)
        self._buffered_acks: dict[str, list[str]] = {}  # by label
        #: Requests to JetStream's API that may change something: subject, client, body, time.time().
        self._api_requests: deque[tuple[str, str, bytes, float]] = deque(maxlen=MAX_API_REQUESTS)
        # credentials -> (may trace, account)
        self._logins: dict[tuple[str, ...], tuple[bool, str]] = {}
        self.max_payloads: dict[str, int] = {}  # by account; see `register_login`
        # The bound matters only in an unwatched lab; otherwise a source drains them 20 times a second.
        self._reports: deque[records.Report] = deque(maxlen=MAX_REPORTS)
        self._relayed: deque[records.Report] = deque(maxlen=MAX_REPORTS)  # from the client proxy
        self._lock = threading.Lock()
        self._numbers = itertools.count(1)
        self._labels: set[str] = set()
        self._meters: dict[int, tuple[Meter, Meter, Meter, StoreMeter]] = {}
        self._managed: dict[tuple[str, int], str] = {}
        self._recently_closed: dict[tuple[str, int], tuple[str, float]] = {}
        self._external: dict[tuple[str, int], tuple[str, str]] = {}

    def register_login(
        self, login: dict[str, Any], account: str, *, traced: bool = True, payload: int = -1
    ) -> None:
        """Record that clients with these credentials are in `account`, and may request traces if `traced`.

        `payload` is the account's max_payload in bytes; -1 means the server's.
        """
        self._logins[_credentials_key(login)] = traced, account
        self.max_payloads[account] = payload

    # --- clients ----------------------------------------------------------------------------

    async def connect(self, name: str, login: dict[str, Any], **options: Any) -> Client:
        """Connect and return a Client called `name` on the running loop, with `nats.connect` arguments.

        Credentials in `options` replace those in `login`. Its label is the name, or `name#2`, `name#3`, ...
        if that is in use. It reconnects forever. Raises ClientError if no server can be reached or the login
        is refused. The client is registered, and dials a tap instead of a server if `redirects` has its name.
        """
        if options.keys() & _CREDENTIAL_OPTIONS[2:] or options.keys() >= {"user", "password"}:
            # Given two sets of credentials nats-py picks one, so a wrong token could log in as the lab's
            # user.
            login = {option: value for option, value in login.items() if option not in _CREDENTIAL_OPTIONS}
        if redirects := self.redirects.get(name):
            login = {**login, "servers": [redirects.get(url, url) for url in login["servers"]]}
        return await self.open_client(Client, name, login, {**options, "name": name})

    async def open_client(
        self, kind: type[Client], name: str, login: dict[str, Any], options: dict[str, Any]
    ) -> Client:
        """Create a client of this `kind` with a free label for `name`, call its `open`, and return it."""
        merged = {**login, **options}
        traced, account = self._logins.get(_credentials_key(merged), (False, ""))
        account = account or self.find_user_accounts().get(str(merged.get("user")), "")
        label = self._reserve_label(name)
        client = kind(self, label, traced, account)
        try:
            await client.open(login, options)
        except BaseException:
            with self._lock:
                if not client.no:
                    self._labels.discard(label)
            raise
        return client

    def _reserve_label(self, name: str) -> str:
        """Reserve and return a unique label: `name`, or else `name#2`, `name#3`, and so on."""
        with self._lock:
            label = name
            for n in itertools.count(2):
                if label not in self._labels:
                    break
                label = f"{name}#{n}"
            self._labels.add(label)
            return label

    def reserve_labels(self, labels: Collection[str]) -> bool:
        """Reserve exactly these labels for a program; return False, reserving none, if one is in use."""
        with self._lock:
            if not self._labels.isdisjoint(labels):
                return False
            self._labels.update(labels)
            return True

    def is_reserved(self, label: str) -> bool:
        """Return whether a client or a program has this label."""
        return label in self._labels

    def free_labels(self, labels: Collection[str]) -> None:
        """Free the labels of `reserve_labels`."""
        with self._lock:
            self._labels.difference_update(labels)

    def register(self, client: Client) -> None:
        """Add a newly connected client and its meters, and give it its number and its name's shared Usage.

        Above 2,000 names, the oldest Usage is forgotten.
        """
        with self._lock:
            client.no = next(self._numbers)
            client.usage = self.usage.setdefault(client.options["name"] or client.label, client.usage)
            if len(self.usage) > MAX_USAGES:
                del self.usage[next(iter(self.usage))]
            self.clients[client.label] = client
            self._meters[client.no] = (
                client._pub_meter,
                client._recv_meter,
                client._drop_meter,
                client._store_meter,
            )

    def unregister(self, client: LabConnection) -> None:
        """Remove a permanently closed client, and free its label and its connection ID."""
        with self._lock:
            self.clients.pop(client.label, None)
            self._labels.discard(client.label)
        self.release(client)

    def clients_on_this_loop(self) -> list[Client]:
        """Return the open clients that use the running event loop."""
        loop = asyncio.get_running_loop()
        return [c for c in tuple(self.clients.values()) if c.loop is loop]

    async def sync(self, timeout: float = 2.0, without: Collection[str] = ()) -> None:
        """Wait up to `timeout` seconds until the servers have processed what this loop's clients have sent.

        Skips disconnected clients, and those connected to a server named in `without`. Never raises for a
        timeout.
        """
        ready = [c for c in self.clients_on_this_loop() if c.is_connected and c.server not in without]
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

    async def wait_reconnected(self, timeout: float) -> None:
        """Wait up to `timeout` seconds until each client of this loop is connected or closed.

        Returns silently on timeout.
        """
        deadline = time.monotonic() + timeout
        while time.monotonic() < deadline and not all(
            c.is_connected or c.is_closed for c in self.clients_on_this_loop()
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

    def record_ack(self, reply: str, client: str) -> None:
        """Record in `ackers` that the client with label `client` published to the ack subject `reply`."""
        self.ackers.remember(reply, client)
        buffered = self._buffered_acks.setdefault(client, [])
        buffered.append(reply)
        if len(buffered) > MAX_ACKERS:
            self._buffered_acks.clear()

    def record_write(self, client: str, at: float) -> None:
        """Record that the client's acknowledgements so far go to the server at the unix time `at`."""
        for reply in self._buffered_acks.pop(client, ()):
            self.ack_times.remember(reply, at)
            self.written_acks.append((at, reply))

    def record_api_request(self, subject: str, client: str, body: bytes) -> None:
        """Remember a JetStream API request by the client with label `client`, for `pop_api_request`."""
        self._api_requests.append((strip_domain(subject), client, body, time.time()))

    def pop_api_request(self, subject: str, client: str) -> bytes | None:
        """Remove and return the body of a client's oldest request to `subject` in the last 10 s, or None.

        Its older requests to that subject are removed too. In a cluster, advisories name the requester but
        omit the request's body (measured).
        """
        for request in tuple(self._api_requests):
            if request[:2] == (strip_domain(subject), client):
                with contextlib.suppress(ValueError):
                    self._api_requests.remove(request)
                if time.time() - request[3] < ADVISORY_TIMEOUT:
                    return request[2]
        return None

    # --- reports ----------------------------------------------------------------------------

    def add_report(self, report: records.Report) -> None:
        """Queue a report of one of the lab's clients, and record the activity."""
        self._reports.append(report)
        self.activity.record()

    def add_relayed(self, report: records.Report) -> None:
        """Queue a report about a program's connection, and claim or release that connection's ID."""
        if isinstance(report, records.Connection):
            if report.state == "open":
                self._claim((report.server, report.cid), report.client)
            else:
                self._release((report.server, report.cid), report.client)
        self._relayed.append(report)
        self.activity.record()

    def _merge_relayed(self, reports: list[records.Report], until: float) -> list[records.Report]:
        """Return `reports` merged by time with the programs' reports up to the time `until`.

        Later ones stay queued, because what caused them may not be among `reports`.
        """
        self.read_relayed()
        relayed: list[records.Report] = []
        # A report from the future means that the clock was set back.
        while self._relayed and not until < self._relayed[0].at <= time.time():
            relayed.append(self._relayed.popleft())
        return list(heapq.merge(reports, relayed, key=lambda report: report.at)) if relayed else reports

    def flush_counts(self) -> None:
        """Queue reports for all messages counted so far, so that they precede the next report."""
        with self._lock:
            self._reports.extend(self._collect_counts(time.time(), force=True))

    def flush_pulls(self) -> None:
        """Queue the totals of the pulls that have ended since the last call."""
        for client in tuple(self.clients.values()):
            client._pulls.report()

    def reset_rates(self) -> None:
        """Make all clients report their next messages individually, without waiting for a window to pass."""
        for meters in tuple(self._meters.values()):
            for meter in meters:
                meter.reset_rate()

    def _collect_counts(self, now: float, *, force: bool) -> list[records.Report]:
        """Collect and return the new counts of all meters as reports, publishes first."""
        reports: list[records.Report] = []
        for index in (0, 1, 2, 3):  # a publish comes before its delivery
            for meters in self._meters.values():
                if meters[index].used:  # few clients are ever fast enough to be counted
                    reports += meters[index].collect(now, force=force)
        return reports

    def drain_reports(self, *, force: bool = True) -> list[records.Report]:
        """Remove and return the queued reports in order, followed by the new counts.

        With `force`, include the counts of the unfinished window. Also adds traced publishes to
        `pending_traces` and expires entries after 60 s, drops the meters of closed clients, and reports and
        unregisters clients whose loop has ended.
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
                reports.append(report)
            reports += self._collect_counts(now, force=force)
        reports = self._merge_relayed(reports, now)
        for report in reports:
            if isinstance(report, records.Published) and report.traced:
                self.pending_traces[report.id] = report.at
        for message_id, at in tuple(self.pending_traces.items()):
            if now - at < 60:
                break
            self.pending_traces.pop(message_id, None)
        return reports

    # --- connection labels ------------------------------------------------------------------

    def claim(self, server: str, cid: int, client: LabConnection) -> None:
        """Record that connection `cid` on `server` is this client's, replacing any external label for it.

        Also sets `client.claimed` to (server, cid).
        """
        self._claim((server, cid), client.label)
        client.claimed = (server, cid)

    def _claim(self, key: tuple[str, int], label: str) -> None:
        """Record that the connection (server, cid) has this label, replacing any external label for it."""
        with self._lock:
            self._managed[key] = label
            external = self._external.pop(key, None)
            if external is not None:
                self._labels.discard(external[1])

    def release(self, client: LabConnection) -> None:
        """Mark a client's connection ID as closed. It expires after 2 s, as restarts reuse IDs.

        Also forgets the IDs that have expired.
        """
        self._release(client.claimed, client.label)

    def _release(self, claimed: tuple[str, int], label: str) -> None:
        """Mark the connection (server, cid) with this label as closed, and forget expired ones."""
        with self._lock:
            now = time.time()
            if self._managed.pop(claimed, None) is not None:
                self._recently_closed[claimed] = (label, now)
            for key, (_, at) in tuple(self._recently_closed.items()):
                if now - at > CLOSED_GRACE:
                    del self._recently_closed[key]

    def is_managed(self, server: str, cid: int) -> bool:
        """Return whether connection `cid` on `server` is, or was within 2 s, a client of this registry."""
        return bool(self._managed_label((server, cid)))

    def _managed_label(self, key: tuple[str, int]) -> str:
        """Return the label of the client that has, or just had, the connection (server, cid); "" if none."""
        label = self._managed.get(key)
        if label is None:
            label, at = self._recently_closed.get(key, ("", 0.0))
            # A server's reports about a closed connection arrive a little later.
            label = label if time.time() - at < CLOSED_GRACE else ""
        return label

    def get_label(self, server: str, cid: int, name: str = "") -> str:
        """Return the label of connection `cid` on `server`, reserving one if it is a new external connection.

        An external connection is labelled with its `name` (plus `#2` etc. if that is in use), or as `cid 15`.
        If its `name` has changed, the old label is freed and a new one reserved.
        """
        key = (server, cid)
        with self._lock:
            managed = self._managed_label(key)
            if managed:
                return managed
            external = self._external.get(key)
            if external is not None and external[0] == name:
                return external[1]
            if external is not None:
                self._labels.discard(external[1])
        label = self._reserve_label(name or f"cid {cid}")
        with self._lock:
            self._external[key] = (name, label)
        return label

    def is_external(self, label: str) -> bool:
        """Return whether `label` is that of a client that connects to a server directly."""
        return any(known == label for _, known in tuple(self._external.values()))

    def external_cids(self, server: str) -> list[int]:
        """Return the IDs of the labelled external connections on a server."""
        return [cid for name, cid in tuple(self._external) if name == server]

    def forget_external(self, server: str, cid: int) -> None:
        """Forget a closed external connection, and free its label."""
        with self._lock:
            external = self._external.pop((server, cid), None)
            if external is not None:
                self._labels.discard(external[1])


def _close_soon(client: Client) -> None:
    """Start closing a client in a background task. Call it on the client's loop."""
    task = client.loop.create_task(client.close())
    _closing.add(task)
    task.add_done_callback(_closing.discard)


_closing: set[asyncio.Task[None]] = set()
