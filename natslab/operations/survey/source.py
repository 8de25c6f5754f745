"""The survey: polls monitoring reports, diagnoses each poll, and appends the Snap "overview"."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import time
from collections import Counter
from collections.abc import Iterator, Sequence

import msgspec
import nats.errors

from natslab._util import plugins
from natslab._util.listeners import Listeners
from natslab._util.text import join_names, major_minor, natural_key, pluralize
from natslab.clients.http_get import PORT_HINT
from natslab.clients.reports import MALFORMED
from natslab.errors import ClientError, ServerError
from natslab.operations.doctor import coverage
from natslab.operations.doctor.engine import RuleEngine
from natslab.operations.doctor.findings import monitoring_line
from natslab.operations.doctor.reports import PollResult, Sample
from natslab.operations.doctor.servers import find_absent_servers
from natslab.operations.survey import domains, sample
from natslab.operations.survey.addresses import Connectors
from natslab.operations.survey.collector import Collector
from natslab.operations.survey.monitoring_ports import MonitoringPorts
from natslab.operations.survey.observer import TIMEOUT, Observer
from natslab.servers.cluster.fleet import Fleet
from natslab.tape.event import Snap
from natslab.tape.overview import Cost, Finding, Node, Overview
from natslab.tape.tape import Tape

POLL_INTERVAL = 30.0  # seconds
LAB_POLL_INTERVAL = 2.0  # seconds
SECOND_POLL_DELAY = 10.0  # seconds until the second poll, which yields the first deltas
FIRST_POLL_WAIT = 0.7  # seconds after which a partial overview of the first poll is emitted


class Survey:
    """Polls a NATS system's monitoring reports periodically and diagnoses them. Runs on natslab's loop.

    Parameters
    ----------
    system, account: observers in the system account and in another account.
    ports: the monitoring ports that are read in place of `system`. At least one of the three is required.
    every: seconds between polls.
    home: the account that commands run in, if it has no observer.
    domain, prefix: the JetStream domain that commands use, and the subject prefix of its API.
    connectors: for each address that the user gave, a function that connects to it; they are compared.
    """

    def __init__(
        self,
        tape: Tape,
        system: Observer | None,
        account: Observer | None,
        *,
        ports: MonitoringPorts | None = None,
        every: float = POLL_INTERVAL,
        home: str = "",
        domain: str = "",
        prefix: str = "$JS.API",
        connectors: Connectors | None = None,
    ) -> None:
        self.system, self.account, self.ports = system, account, ports
        self.observers = [observer for observer in (system, account) if observer is not None]
        self.every = every
        self.latest = PollResult()
        self.overview = Overview()
        #: Notified with each finished poll, so that other events can be derived from it.
        self.polled: Listeners[[PollResult]] = Listeners()
        self._tape = tape
        self._home = account.account if account else home
        own = (
            self.observers[-1].info if self.observers else next(iter(ports.servers.values())) if ports else {}
        )
        self._domain = domain or str(own.get("domain", ""))
        self._collector = Collector(system or ports, account, prefix, connectors or {})
        self.engine = RuleEngine()
        self._lock = asyncio.Lock()
        self._current = PollResult()
        self._has_overview = asyncio.Event()
        self._polled_at = float("-inf")
        self._task: asyncio.Task[None] | None = None

    async def start(self) -> None:
        """Start polling, and return once there is an overview, which is partial if the first poll is slow."""
        await asyncio.to_thread(plugins.load_installed)  # for their rules; importing would block the loop
        self._task = asyncio.create_task(self._run())
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(self._has_overview.wait(), FIRST_POLL_WAIT)
        if not self._has_overview.is_set():
            gaps = ["More reports are still arriving."]
            with self._rejecting_garbage():
                self._update_overview(dataclasses.replace(self._current, complete=False, gaps=gaps))

    @contextlib.contextmanager
    def _rejecting_garbage(self) -> Iterator[None]:
        """Raise ClientError in place of the errors that a monitoring port's malformed report causes."""
        try:
            yield
        except MALFORMED as e:
            if self.ports is None:
                raise
            raise ClientError(
                "A report from a monitoring port does not have nats-server's format.", PORT_HINT
            ) from e

    async def stop(self) -> None:
        """Stop polling."""
        while self._task is not None and not self._task.done():
            self._task.cancel()  # more than once: nats-py may swallow it
            await asyncio.wait({self._task}, timeout=0.1)

    async def _run(self) -> None:
        """Poll at each interval until cancelled; an exception becomes an incomplete overview."""
        pause = min(SECOND_POLL_DELAY, self.every)
        while True:
            try:
                await self.poll(full=not self.latest.seen, max_age=min(SECOND_POLL_DELAY, self.every) / 2)
            except Exception as e:  # old findings must not pass for current ones
                self._update_overview(
                    PollResult(complete=False, gaps=[f"A report could not be parsed: {e!r}."])
                )
            await self._sleep(pause)
            pause = self.every

    async def _sleep(self, seconds: float) -> None:
        """Sleep for `seconds`, or until a connection is lost or restored, which makes the next poll due."""
        end, connected = (
            time.monotonic() + seconds,
            [observer.client.is_connected for observer in self.observers],
        )
        while (remaining := end - time.monotonic()) > 0:
            await asyncio.sleep(min(remaining, 2.0))
            if connected != [observer.client.is_connected for observer in self.observers]:
                self._polled_at = float("-inf")
                return

    async def poll(self, *, full: bool = True, max_age: float = 0.0) -> Overview:
        """Poll now, unless the last poll is younger than `max_age` seconds, and return the overview.

        A poll updates `latest`, appends the overview if it changed, and notifies `polled`. Unless `full`, it
        reuses data that rarely changes. If no report was read, `latest` keeps the previous poll. Raises
        ClientError if a monitoring port sends a report that cannot be understood.
        """
        async with self._lock:
            if time.monotonic() - self._polled_at >= max_age:
                with self._rejecting_garbage():
                    await self._poll_now(full)
            return self.overview

    async def _poll_now(self, full: bool) -> None:
        """Collect and diagnose the reports, and notify `polled`."""
        result = self._current = PollResult(account=self._home, domain=self._domain)
        await self._collector.collect(result, self.latest, full)
        self._polled_at = time.monotonic()
        if result.seen:  # otherwise keep the history until the connection is back
            self.latest = result
        self._update_overview(result)  # first: a view steps to the end of a poll, and shows its findings
        self.polled.notify(result)

    async def poll_reports(self) -> PollResult:
        """Poll now, and return that poll's reports, even if no server responded."""
        await self.poll()
        return self._current

    async def with_all_consumers(self, poll: PollResult) -> PollResult:
        """Return `poll` with the account's consumers in the other JetStream domains that it can reach.

        The result is a copy, and missing consumers are requested. Without an account observer it is `poll`
        itself.
        """
        if self.account is None:
            return poll
        reachable = domains.reachable_domains(poll, self.account.account)
        return await domains.with_all_consumers(self.account, poll, reachable)

    async def sample(self, account: Observer, patterns: Sequence[str], count: int, seconds: float) -> Sample:
        """Take and return a traffic sample as `account`; its findings stay in the overview for ten minutes.

        Polls before and after. Raises NatslabError if the subscribers are not fully known or sampling fails.
        """
        overview = await self.poll()
        is_complete = overview.complete or (self._current.complete and self._current.connections_cut)
        if not is_complete or any(gap.startswith("No streams: this user") for gap in overview.gaps):
            raise ClientError(
                f"natslab cannot determine which subjects have subscribers. {' '.join(overview.gaps)}",
                "Run %natslab doctor for details.",
            )
        reports = await self.with_all_consumers(self.latest)
        taken = await sample.take_sample(account, self.system, reports, patterns, count, seconds)
        async with self._lock:
            self.latest.sample = taken
        await self.poll(full=False)
        return taken

    @property
    def cost(self) -> Cost:
        """The survey's load on the servers: its connections, and requests and bytes in the last minute."""
        spent = [source.recent_cost() for source in (*self.observers, self.ports) if source]
        return Cost(len(self.observers), sum(usage[0] for usage in spent), sum(usage[1] for usage in spent))

    def _update_overview(self, now: PollResult) -> None:
        """Diagnose a poll, store the result as `overview`, and append it to the tape if it changed.

        Advances the rule engine's hold timers, and releases a waiting `start`.
        """
        overview = build_overview(now, self.engine.evaluate(now))
        for finding in overview.findings:
            if self.ports and (line := monitoring_line(now, finding)) != finding.line:
                finding.line = " ".join([line, *self.ports.curl_options]) if "https://" in line else line
        if self._tape.foreign:
            overview.logins, overview.cost = (
                [
                    (now.account_name(observer.account), _describe_access(observer))
                    for observer in self.observers
                ],
                self.cost,
            )
        if self.ports:
            overview.logins.append(("", f"the monitoring reports of {pluralize(len(now.varz), 'server')}"))
        if overview != self.overview and not self._tape.over:
            data = msgspec.to_builtins(overview)
            self._tape.append(Snap(t=self._tape.now(), source="survey", what="overview", data=data))
        self.overview = overview
        self._has_overview.set()


async def start_lab_survey(fleet: Fleet, tape: Tape) -> Survey:
    """Start and return a survey of a lab. It uses only the system account, so learners see no requests.

    Raises ServerError if no server responds.
    """
    observer = Observer(await fleet.system_client())
    try:
        await asyncio.wait_for(observer.start(system=True), TIMEOUT)
    except (TimeoutError, nats.errors.Error):
        raise ServerError(
            "No server in this lab is responding.", "To check the state of the servers, run: %natslab status"
        ) from None
    survey = Survey(
        tape, observer, None, every=LAB_POLL_INTERVAL, home=fleet.names.to_key(fleet.topology.default_account)
    )
    await survey.start()
    return survey


def build_overview(now: PollResult, findings: list[Finding]) -> Overview:
    """Return the overview of a poll with these findings."""
    tables = {"streams": now.streams, "consumers": now.consumers, "connections": now.connections}
    return Overview(
        servers=_overview_nodes(now),
        findings=findings,
        counts={name: len(table) for name, table in tables.items() if name in now.seen},  # type: ignore[arg-type]
        gaps=[*sorted(set(now.gaps)), *_old_version_gaps(now)],
        all_servers=bool(now.varz) and not now.unreached,
        all_connections="connections" in now.seen and not now.connections_hidden,
        unreached=coverage.list_unreached(now),
        leaderless=sorted(key.stream for key in now.missing),
        complete=now.complete and not now.connections_cut,
        checked=coverage.list_checked(now),
        unchecked=coverage.list_unchecked(now) if now.seen else [],
    )


def _overview_nodes(poll: PollResult) -> list[Node]:
    """Return a Node for each responding or absent server, sorted by cluster and name."""
    clients = Counter(entry.server for entry in poll.connections.values())
    leads = Counter(entry.server for entry in poll.streams.values())
    servers = {
        name: {"cluster": absence.cluster} for name, absence in find_absent_servers(poll).items()
    } | poll.servers
    nodes = [
        Node(
            name,
            info.get("cluster", ""),
            info.get("ver", ""),
            name in poll.servers,
            clients[name],
            leads[name],
        )
        for name, info in servers.items()
    ]
    return sorted(nodes, key=lambda node: (node.cluster, natural_key(node.name)))


def _old_version_gaps(poll: PollResult) -> list[str]:
    """Return a list with one sentence naming the servers too old for tracing (before 2.11), or []."""
    old = sorted(name for name, info in poll.servers.items() if major_minor(info.get("ver", "")) < (2, 11))
    return (
        [f"Message tracing is unavailable on {join_names(old)} because it requires nats-server 2.11."]
        if old
        else []
    )


def _describe_access(observer: Observer) -> str:
    """Return a phrase for what an observer may monitor, e.g. "its own streams and clients"."""
    if observer.system:
        requests = {"servers": "VARZ", "streams": "JSZ", "clients": "CONNZ"}
        allowed = [
            topic for topic, report in requests.items() if observer.may(f"$SYS.REQ.SERVER.PING.{report}")
        ]
        return f"{join_names(allowed)} of all accounts"
    requests = {
        "streams": "$JS.API.STREAM.LIST",
        "clients": "$SYS.REQ.ACCOUNT.PING.CONNZ",
        "services": "$SRV.STATS",
    }
    allowed = [topic for topic, subject in requests.items() if observer.may(subject)]
    return f"its own {join_names(allowed)}" if allowed else "nothing"
