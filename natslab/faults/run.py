"""Run a scenario once under one schedule, in a lab of its own, and judge the outcome."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any, Literal, TypeAlias

import msgspec
import psutil

from natslab.clients.client import Client
from natslab.errors import LabError
from natslab.faults import cluster_faults
from natslab.faults.consumers import Consumers
from natslab.faults.labs import LabSupply
from natslab.faults.scenario import Scenario, ScenarioError, ScenarioThread, Settings
from natslab.faults.schedules import Schedule
from natslab.faults.tracker import Tracker
from natslab.faults.workspace import describe_files, isolate
from natslab.lab import Lab
from natslab.lab_program import format_output
from natslab.servers.programs.copy import POLL_INTERVAL, Copy
from natslab.servers.programs.launch import Launch
from natslab.servers.programs.messages import Step, Struck
from natslab.tape.tape import Tape

Status: TypeAlias = Literal["held", "broken", "undecided", "not reached"]

QUIET = 0.15  # seconds without a counted frame
PUBLISHER_QUIET = 3.0  # the same for a program that subscribes to nothing, and has not exited
RETRY = 0.5  # seconds for which a failing invariant is checked again
FIRST_RETRY = 3.0  # the same without faults, where the program's speed is not known yet
MAX_BUSY = 5.0  # further seconds for a program that is still computing
MAX_CRASHES = 5
_STILL_ACTIVE = "the program was still sending or receiving messages"
IGNORE_HINT = "If these are heartbeats or requests from the invariant, list their subject in IGNORE"


@dataclass(frozen=True)
class Plan:
    """The settings of all runs of an exploration. `timeout` is in seconds; `keep` keeps every tape.

    With `confirm`, a run that fails after a skipped ack wait counts only if it also fails in real time.
    """

    scenario: Scenario
    settings: Settings
    name: str
    launch: Launch
    real_time: bool
    timeout: float
    keep: bool
    labs: LabSupply
    confirm: bool = False


@dataclass
class Outcome:
    """How one run ended. `reason` is the failed assertion, or why the run cannot be judged.

    Attributes
    ----------
    points: its protocol points in order; those from index `struck_at` on came after its last fault.
    skipped, guessed: whether an ack wait was skipped, and whether its holder was still alive.
    handling: the longest time between a delivery and its ack, in seconds.
    settling: the seconds between becoming quiet and the invariant holding.
    finished: whether a copy had exited with the code 0 at the end, as a batch job does.
    tape, output: the recording and the program's output, unless it held under faults.
    """

    schedule: Schedule
    status: Status = "undecided"
    reason: str = ""
    points: list[Step] = field(default_factory=list)
    struck_at: int = 0
    skipped: bool = False
    guessed: bool = False
    handling: float = 0.0
    settling: float = 0.0
    finished: bool = False
    tape: Tape | None = None
    output: str = ""


class _Ended(Exception):
    """Ends a run early with a status and a reason."""

    def __init__(self, status: Status, reason: str) -> None:
        super().__init__(reason)
        self.status, self.reason = status, reason


async def run_schedule(
    plan: Plan, schedule: Schedule, baseline: Outcome | None, *, guess: bool = True
) -> Outcome:
    """Run the scenario under `schedule`; `baseline` is the fault-free run, or None if this is that run.

    With `guess`, an ack wait may be skipped for a living holder. Raises LabError if the program cannot be
    started in the fault-free run.
    """
    async with plan.labs.take() as lab:
        run = _Run(plan, schedule, baseline, lab)
        try:
            return await run.execute(guess)
        finally:
            await asyncio.shield(asyncio.ensure_future(run.close()))


class _Run:
    """The state of one run. Use it on natslab's loop."""

    def __init__(self, plan: Plan, schedule: Schedule, baseline: Outcome | None, lab: Lab) -> None:
        self._plan, self._baseline, self._lab = plan, baseline, lab
        self._outcome = Outcome(schedule)
        self._folder = lab.fleet.folder / "work"
        self._secrets = lab.fleet.secrets
        self._secrets.update(plan.launch.secrets)  # the scenario may use them before the program starts
        self._thread = ScenarioThread()
        self._tracker = Tracker()
        self._copies: list[Copy] = []
        self._client: Client | None = None  # the scenario's
        self._workload: asyncio.Future[Any] | None = None
        self._server_faults: list[asyncio.Task[None]] = []
        self._workload_ended = False
        self._restarts = 0
        self._started = time.monotonic()

    async def execute(self, guess: bool) -> Outcome:
        """Carry out the run, and return its outcome."""
        outcome, tracker, lab = self._outcome, self._tracker, self._lab
        consumers = Consumers(
            await lab.client("natslab"),
            tracker,
            skip=not self._plan.real_time and self._baseline is not None,
            guess=guess,
            handling=self._baseline.handling if self._baseline else 0.0,
        )
        self._consumers = consumers
        try:
            await self._play()
            outcome.status = "held" if len(tracker.struck) == len(outcome.schedule) else "not reached"
        except _Ended as ended:
            outcome.status, outcome.reason = ended.status, self._secrets.mask_names(ended.reason)
        outcome.points, outcome.handling = tracker.points, tracker.handling
        outcome.finished = any(copy.finished for copy in self._copies)
        outcome.skipped, outcome.guessed = consumers.skipped, consumers.guessed
        if outcome.status in ("broken", "undecided") or self._baseline is None or self._plan.keep:
            await lab.catch_up(0.3)
            outcome.output = format_output(self._copies)
            outcome.tape = lab.tape.part(0, lab.tape.head)
        return outcome

    async def close(self) -> None:
        """Stop the faults of servers and the scenario's thread."""
        for task in self._server_faults:
            task.cancel()
        await asyncio.gather(*self._server_faults, return_exceptions=True)
        if self._client is not None:
            await asyncio.wait([self._thread.start(self._client.close)], timeout=0.5)
        await self._thread.close()

    async def _play(self) -> None:
        """Set up, start the program, send the workload, wait until all is quiet, and check the invariant."""
        lab, plan, proxy = self._lab, self._plan, self._lab.program_manager.proxy
        lab.hub.trace = False  # the header would change what the program receives
        self._folder.mkdir()
        functions = await self._call("loading the scenario", plan.scenario.load)
        self._client = await self._call("connecting", lab.connect, "workload")
        await self._call("setup", functions["setup"], self._client, self._folder)
        await self._call("setup", self._client.sync)
        proxy.steps.add(self._on_step)
        faults = msgspec.to_builtins(self._outcome.schedule)
        await proxy.request("arm", schedule=faults, pause=plan.settings.pause, ignored=plan.settings.ignore)
        launch = await asyncio.to_thread(isolate, plan.launch, self._folder)
        self._copies = await lab.program_manager.add(plan.name, launch, plan.settings.copies)
        for copy in self._copies:
            await copy.start()
        if self._baseline is None:
            try:
                for copy in self._copies:
                    await copy.wait_ready(plan.timeout)
            except LabError as e:
                hints = [e.hint, "Note that it is started in a new folder.", *describe_files(plan.launch)]
                raise LabError(e.what, " ".join(hints)) from None
        await self._wait(self._describe_unready)
        await proxy.sync(1.0)
        self._started = time.monotonic()
        self._workload = self._thread.start(functions["workload"], self._client, self._folder)
        await self._wait(self._describe_activity)
        await self._check(functions["invariant"])

    async def _call(self, what: str, function: Callable[..., Any], *args: object) -> Any:
        """Return the result of the scenario's code; end the run as undecided if it fails or hangs."""
        future = self._thread.start(function, *args)
        await asyncio.wait([future], timeout=self._plan.timeout)
        if not future.done():
            raise _Ended("undecided", f"{what} did not finish within {self._plan.timeout:g} s")
        if isinstance(failure := future.exception(), ScenarioError):
            reason = self._plan.scenario.describe_error(failure.error, self._secrets)
            raise _Ended("undecided", f"{what} failed: {reason}")
        return future.result()

    # faults and restarts

    def _on_step(self, message: Step | Struck) -> None:
        """Track a report of the proxy, and start a fault that strikes a server."""
        self._tracker.add(message)
        if isinstance(message, Struck) and not message.ended:
            self._outcome.struck_at = len(self._tracker.points)
            if message.fault.action in ("kill leader", "partition"):
                self._server_faults.append(asyncio.ensure_future(self._strike_server(message)))

    async def _strike_server(self, struck: Struck) -> None:
        """Carry out a fault of a server, then mark it as over."""

        async def evacuate(server: str) -> None:
            """Spare the scenario's client: let it finish a short workload, and move it to another server."""
            if self._workload is not None:
                await asyncio.wait([self._workload], timeout=0.2)
            if (client := self._client) is not None and client.server == server:
                await asyncio.wait([self._thread.start(_move, client)], timeout=2.0)

        await cluster_faults.strike(self._lab, struck, self._plan.settings.pause, evacuate)
        self._tracker.add(msgspec.structs.replace(struck, ended=True))

    async def _restart_dead(self, *, finished_too: bool = False) -> None:
        """Start every copy again that has died; end the run as undecided if they keep crashing."""
        for copy in self._copies:
            if copy.state == "exited" and (finished_too or copy.exit_code != 0 or self._was_struck(copy)):
                self._restarts += 1
                if self._restarts > MAX_CRASHES + len(self._outcome.schedule):
                    raise _Ended(
                        "undecided", f"the program keeps exiting. {copy.explain_exit().what}".rstrip(".")
                    )
                self._tracker.end_process(copy.label)
                await copy.start()

    def _was_struck(self, copy: Copy) -> bool:
        """Return whether a service has exited with the code 0 after a fault, as many do on a disconnect."""
        if self._baseline is not None and self._baseline.finished:  # it also exits without faults
            return False
        since = copy.status.listening
        return bool(since) and any(struck.step.at >= since for struck in self._tracker.struck)

    # waiting

    async def _wait(self, describe: Callable[[], Awaitable[str]]) -> None:
        """Keep the program running until `describe()` returns ""; at the deadline, end with what it says."""
        while True:
            await self._restart_dead()
            for task in self._server_faults:
                if task.done() and isinstance(error := task.exception(), LabError):
                    raise _Ended("undecided", f"the fault could not be carried out: {error.what.rstrip('.')}")
            if not (waiting_for := await describe()):
                return
            settings, schedule = self._plan.settings, self._outcome.schedule
            allowed = self._plan.timeout + len(schedule) * (settings.pause + self._consumers.ack_wait)
            allowed += cluster_faults.MAX_ELECTION * len(self._server_faults)
            if time.monotonic() - self._started > allowed:
                hint = f". {IGNORE_HINT}" if waiting_for.startswith(_STILL_ACTIVE) else ""
                raise _Ended("undecided", f"{waiting_for} after {allowed:g} s{hint}")
            await asyncio.sleep(POLL_INTERVAL)

    async def _describe_unready(self) -> str:
        """Return a phrase on a copy that is not ready; "" if all are."""
        waiting = [copy for copy in self._copies if not (copy.ready or self._tracker.is_frozen(copy.label))]
        return f"{waiting[0].label} was not connected and ready" if waiting else ""

    async def _describe_activity(self) -> str:
        """Return a phrase on what is still going on; "" once everything is quiet."""
        tracker, workload = self._tracker, self._workload
        assert workload is not None
        if not workload.done():
            return "the workload had not finished"
        if isinstance(failure := workload.exception(), ScenarioError):
            reason = self._plan.scenario.describe_error(failure.error, self._secrets)
            if isinstance(failure.error, AssertionError):
                raise _Ended("broken", reason)
            raise _Ended("undecided", f"the workload failed: {reason}")
        if not self._workload_ended:
            self._workload_ended, tracker.active = True, time.time()  # its last message may be in flight
        if unready := await self._describe_unready():
            return unready
        publishers = any(copy.state != "exited" and not copy.status.listening for copy in self._copies)
        active = tracker.active
        if time.time() - active < (PUBLISHER_QUIET if publishers else QUIET):
            subject = tracker.points[-1].subject if tracker.points else ""
            return _STILL_ACTIVE + (f" on {subject}" if subject else "")
        if any(fault.action in ("kill leader", "partition") for fault in tracker.running):
            return "the cluster had not recovered"
        if work := await self._consumers.describe_work():
            if all(copy.state == "exited" for copy in self._copies):
                await self._restart_dead(finished_too=True)
            await asyncio.sleep(2 * POLL_INTERVAL)
            return work
        busy = tracker.running or tracker.awaits_lost_answer or tracker.active != active
        return "a fault was not over" if busy else ""

    # judging

    async def _check(self, invariant: Callable[..., Any]) -> None:
        """Check the invariant until it holds, or end the run once it has kept failing in a quiet system."""
        retry = FIRST_RETRY if self._baseline is None else RETRY + 2 * self._baseline.settling
        first = quiet_since = time.monotonic()
        while True:
            active = self._tracker.active
            future = self._thread.start(invariant, self._client, self._folder)
            await asyncio.wait([future], timeout=self._plan.timeout)
            if not future.done():
                raise _Ended("undecided", f"the invariant did not finish within {self._plan.timeout:g} s")
            failure, now = future.exception(), time.monotonic()
            if isinstance(failure, ScenarioError):
                self._outcome.settling = now - first + 5 * POLL_INTERVAL
                late = now - quiet_since - retry
                is_overdue = late > MAX_BUSY or (late > 0 and not self._is_computing())
                if is_overdue and not self._tracker.may_retry:
                    reason = self._plan.scenario.describe_error(failure.error, self._secrets)
                    if isinstance(failure.error, AssertionError):
                        raise _Ended("broken", reason)
                    raise _Ended("undecided", f"the invariant raised {reason}")
                await asyncio.sleep(5 * POLL_INTERVAL)
            if self._tracker.active != active or any(copy.exit_code for copy in self._copies):
                await self._wait(self._describe_activity)
                quiet_since = time.monotonic()
            elif failure is None:
                return

    def _is_computing(self) -> bool:
        """Return whether one of the program's processes wants the CPU or the disk, as on a busy machine."""
        with contextlib.suppress(psutil.Error):
            leaders = [psutil.Process(copy.pid) for copy in self._copies if copy.pid]
            processes = [
                *leaders,
                *(child for leader in leaders for child in leader.children(recursive=True)),
            ]
            return any(p.status() in (psutil.STATUS_RUNNING, psutil.STATUS_DISK_SLEEP) for p in processes)
        return False


async def _move(client: Client) -> None:
    """Reconnect a client to another server, and wait until that has its subscriptions."""
    server = client.server
    await client.force_reconnect()
    while client.server == server or not client.is_connected:
        await asyncio.sleep(POLL_INTERVAL)
    await client.sync()
