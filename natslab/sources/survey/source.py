"""The survey: rounds of reports, the verdict on each, and the Snap "overview" that tells it."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import time
from collections import Counter
from collections.abc import Sequence

import msgspec
import nats.errors

from natslab._util.listeners import Listeners
from natslab._util.text import listed, natural, release
from natslab.errors import ClientError, ServerError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.server import LEARNER
from natslab.sources.diagnosis import coverage
from natslab.sources.diagnosis.reports import Round, Sample
from natslab.sources.diagnosis.servers import absent
from natslab.sources.diagnosis.verdict import Verdict
from natslab.sources.survey import domains, sample
from natslab.sources.survey.collector import Collector
from natslab.sources.survey.observer import PATIENCE, Observer
from natslab.tape.event import Snap
from natslab.tape.overview import Cost, Node, Overview
from natslab.tape.tape import Tape

EVERY = 30.0  # seconds between two rounds
LAB = 2.0  # the same in a lab
SECOND = 10.0  # until the second one: the first differences
FIRST = 0.7  # seconds after which what is there of the first round is told


class Survey:
    """Asks a NATS for its reports every so many seconds. Lives on natslab's loop.

    Parameters
    ----------
    system, account: the logins, at least one of them.
    home: the account in which lines run, where it has no observer.
    domain, prefix: the JetStream domain that lines mean, and the subject of its API.
    """

    def __init__(
        self,
        tape: Tape,
        system: Observer | None,
        account: Observer | None,
        *,
        every: float = EVERY,
        home: str = "",
        domain: str = "",
        prefix: str = "$JS.API",
    ) -> None:
        self.system, self.account = system, account
        self.observers = [one for one in (system, account) if one is not None]
        self.every = every
        self.round = Round()
        self.overview = Overview()
        #: Told each whole round, for what else belongs on the tape.
        self.polled: Listeners[[Round]] = Listeners()
        self._tape = tape
        self._home = account.account if account else home
        self._domain = domain or str(self.observers[-1].info.get("domain", ""))
        self._collector = Collector(system, account, prefix)
        self.verdict = Verdict()
        self._one = asyncio.Lock()
        self._coming = Round()
        self._told = asyncio.Event()
        self._polled = float("-inf")
        self._task: asyncio.Task[None] | None = None

    async def start(self) -> None:
        """Begin; returns when there is an overview, of a first round that may still be under way."""
        self._task = asyncio.create_task(self._follow())
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(self._told.wait(), FIRST)
        if not self._told.is_set():
            gaps = ["More reports are on their way."]
            self._tell(dataclasses.replace(self._coming, complete=False, gaps=gaps))

    async def stop(self) -> None:
        """End."""
        while self._task is not None and not self._task.done():
            self._task.cancel()  # more than once: nats-py may swallow it
            await asyncio.wait({self._task}, timeout=0.1)

    async def _follow(self) -> None:
        pause = min(SECOND, self.every)
        while True:
            try:
                await self.poll(whole=not self.round.seen, older=min(SECOND, self.every) / 2)
            except Exception as e:  # an old verdict must not stand as that of now
                self._tell(Round(complete=False, gaps=[f"A report was not understood: {e!r}."]))
            await self._rest(pause)
            pause = self.every

    async def _rest(self, seconds: float) -> None:
        """Wait so long, or until a connection is lost or back."""
        end, connected = time.monotonic() + seconds, [one.client.is_connected for one in self.observers]
        while (left := end - time.monotonic()) > 0:
            await asyncio.sleep(min(left, 2.0))
            if connected != [one.client.is_connected for one in self.observers]:
                self._polled = float("-inf")
                return

    async def poll(self, *, whole: bool = True, older: float = 0.0) -> Overview:
        """One round now, if the last is `older` than so many seconds; not `whole`, as cheap as can be."""
        async with self._one:
            if time.monotonic() - self._polled >= older:
                now = self._coming = Round(account=self._home, domain=self._domain)
                await self._collector.collect(now, self.round, whole)
                self._polled = time.monotonic()
                if now.seen:  # else the history stays for when the connection is back
                    self.round = now
                self._tell(now)  # first: a view steps to the end of a round, and shows its findings
                self.polled.notify(now)
            return self.overview

    async def fresh_round(self) -> Round:
        """Poll now, and return that round even if no server answered."""
        await self.poll()
        return self._coming

    async def with_all_consumers(self, known: Round) -> Round:
        """Return `known` with the account's consumers in the other JetStream domains that it reaches."""
        if self.account is None:
            return known
        reachable = domains.reachable(known, self.account.account)
        return await domains.with_all_consumers(self.account, known, reachable)

    async def sample(self, account: Observer, patterns: Sequence[str], count: int, seconds: float) -> Sample:
        """Take a sample as that login; what it finds is in the overview for ten minutes."""
        known = await self.poll()
        if not known.complete or any(gap.startswith("No streams: this login") for gap in known.gaps):
            raise ClientError(f"It is not known who listens. {' '.join(known.gaps)}", "See: %natslab doctor")
        reports = await self.with_all_consumers(self.round)
        taken = await sample.take(account, self.system, reports, patterns, count, seconds)
        async with self._one:
            self.round.sample = taken
        await self.poll(whole=False)
        return taken

    @property
    def cost(self) -> Cost:
        """What it took of the servers in the last minute."""
        spent = [one.spent() for one in self.observers]
        return Cost(len(spent), sum(one[0] for one in spent), sum(one[1] for one in spent))

    def _tell(self, now: Round) -> None:
        tables = {"streams": now.streams, "consumers": now.consumers, "connections": now.connections}
        made = Overview(
            servers=_nodes(now),
            findings=self.verdict.of(now),
            counts={name: len(table) for name, table in tables.items() if name in now.seen},  # type: ignore[arg-type]
            gaps=[*sorted(set(now.gaps)), *_old(now)],
            all_servers=bool(now.varz),
            complete=now.complete,
            checked=coverage.checked(now),
            unchecked=coverage.unchecked(now) if now.seen else [],
        )
        if self._tape.foreign:
            made.logins, made.cost = (
                [(now.name_of(one.account), _sees(one)) for one in self.observers],
                self.cost,
            )
        if made != self.overview and not self._tape.over:
            data = msgspec.to_builtins(made)
            self._tape.append(Snap(t=self._tape.now(), source="survey", what="overview", data=data))
        self.overview = made
        self._told.set()


async def of_lab(fleet: Fleet, tape: Tape) -> Survey:
    """A running survey of a lab, by the system account alone: the learner sees none of its requests.

    Raises ServerError when no server answers.
    """
    observer = Observer(await fleet.system())
    try:
        await asyncio.wait_for(observer.start(system=True), PATIENCE)
    except (TimeoutError, nats.errors.Error):
        raise ServerError("No server of this lab answers.", "See: %natslab status") from None
    survey = Survey(tape, observer, None, every=LAB, home=fleet.names.key(LEARNER))
    await survey.start()
    return survey


def _nodes(now: Round) -> list[Node]:
    clients = Counter(entry.server for entry in now.connections.values())
    leads = Counter(entry.server for entry in now.streams.values())
    every = {name: {"cluster": away.cluster} for name, away in absent(now).items()} | now.servers
    nodes = [
        Node(
            name,
            said.get("cluster", ""),
            said.get("ver", ""),
            name in now.servers,
            clients[name],
            leads[name],
        )
        for name, said in every.items()
    ]
    return sorted(nodes, key=lambda node: (node.cluster, natural(node.name)))


def _old(now: Round) -> list[str]:
    old = sorted(name for name, said in now.servers.items() if release(said.get("ver", "")) < (2, 11))
    return [f"No traces on {listed(old)}: they need nats-server 2.11."] if old else []


def _sees(observer: Observer) -> str:
    if observer.system:
        asks = {"servers": "VARZ", "streams": "JSZ", "clients": "CONNZ"}
        may = [what for what, report in asks.items() if observer.may(f"$SYS.REQ.SERVER.PING.{report}")]
        return f"{listed(may)} of all accounts"
    asks = {
        "streams": "$JS.API.STREAM.LIST",
        "clients": "$SYS.REQ.ACCOUNT.PING.CONNZ",
        "services": "$SRV.STATS",
    }
    may = [what for what, subject in asks.items() if observer.may(subject)]
    return f"its own {listed(may)}" if may else "nothing"
