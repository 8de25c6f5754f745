"""Run the programs once under one schedule, in a lab of their own, and judge the outcome."""

from __future__ import annotations

import asyncio
import operator
import time
from collections.abc import Awaitable, Callable

import msgspec
import nats.errors

from natslab.clients.client import Client
from natslab.errors import ClientError, LabError
from natslab.runtime.lab import Lab
from natslab.runtime.program import format_output
from natslab.servers.programs.copy import POLL_INTERVAL
from natslab.servers.programs.injector import IDLE, KERNEL_ACTIONS, RESTART_ACTIONS, UPGRADE_ACTIONS
from natslab.servers.programs.messages import Step, Struck
from natslab.tape.tape import Tape
from natslab.tools.explorer import cluster_faults
from natslab.tools.explorer.command_driver import CommandDriver
from natslab.tools.explorer.consumers import Consumers
from natslab.tools.explorer.labs import find_unrestricted_users
from natslab.tools.explorer.margin import find_margins
from natslab.tools.explorer.plan import Driver, Ended, Outcome, Pace, Plan, Workload
from natslab.tools.explorer.scenario_driver import ScenarioDriver
from natslab.tools.explorer.schedules import Schedule, format_schedule
from natslab.tools.explorer.services import SIGTERM_GRACE, Services
from natslab.tools.explorer.shapes import find_fixed_subjects
from natslab.tools.explorer.stalls import (
    MIN_PATIENCE,
    StallWatch,
    describe_missed_work,
    find_patience,
    find_suspicions,
)
from natslab.tools.explorer.timers import find_outlived, list_resent_subjects
from natslab.tools.explorer.tracker import LOST_ANSWER_WAIT, Tracker

QUIET = 0.15  # seconds without a counted frame
PUBLISHER_QUIET = 3.0  # the same for a program that subscribes to nothing, and has not exited
RETRY = 0.5  # seconds for which a failing invariant is checked again
FIRST_RETRY = 3.0  # the same without faults, before the user is told what the run waits for
MAX_BUSY = 5.0  # further seconds for a program that is still computing
MAX_LABS = 3  # for one run, if natslab loses its own connection
_STALL_CHECK, _ANNOUNCE_AFTER = 0.25, 8.0  # seconds
_STILL_ACTIVE = "the program was still sending or receiving messages"
IGNORE_HINT = "If these are heartbeats or requests from the invariant, list their subject in IGNORE"
_IGNORE_FLAG_HINT = "If these are heartbeats, name their subject with --ignore"


async def run_schedule(
    plan: Plan, schedule: Schedule, baseline: Outcome | None, *, guess: bool = True
) -> Outcome:
    """Run the plan under `schedule`; `baseline` is the fault-free run, or None if this is the first run.

    With `guess`, an ack wait may be skipped for a living holder. A run in which natslab loses a connection of
    its own says nothing about the program, and is repeated in a new lab. Raises LabError if a program cannot
    be started in the first run.
    """
    for _ in range(MAX_LABS):
        try:
            return await _run_in_new_lab(plan, schedule, baseline, guess=guess)
        except (ClientError, nats.errors.Error) as error:
            cause = str(getattr(error, "what", error)).rstrip(".")
    reason = f"natslab's own connection or request failed in {MAX_LABS} labs in a row ({cause})"
    return Outcome(schedule, "undecided", reason, tape=Tape())


async def _run_in_new_lab(
    plan: Plan, schedule: Schedule, baseline: Outcome | None, *, guess: bool
) -> Outcome:
    """Return the outcome of one run. Raises ClientError or nats-py's error if natslab loses a connection."""
    async with plan.labs.take() as lab:
        lab.program_manager.policy = plan.policy
        users = find_unrestricted_users(lab, plan.services[0].user)
        application_accounts, accounts = (
            lab.fleet.accounts.application_accounts,
            [lab.fleet.accounts.user(user)[0] for user in users],
        )
        clients = [
            await lab.connect("natslab", user=user)
            for user, account in zip(users, accounts, strict=True)
            if application_accounts[account].jetstream or user == users[0]
        ]
        run = _Run(plan, Outcome(schedule), baseline, lab, clients, guess=guess)
        try:
            return await run.execute()
        finally:
            await asyncio.shield(asyncio.ensure_future(run.close()))


class _Run:
    """The state of one run. Use it on natslab's loop."""

    def __init__(
        self,
        plan: Plan,
        outcome: Outcome,
        baseline: Outcome | None,
        lab: Lab,
        clients: list[Client],
        *,
        guess: bool,
    ) -> None:
        self._plan, self._outcome, self._baseline, self._lab = plan, outcome, baseline, lab
        self._clients = clients
        self._pace = pace = baseline.pace if baseline else Pace()
        self._folder = lab.fleet.folder / "work"
        self._tracker = tracker = Tracker()
        self._services = Services(plan, lab, tracker, outcome, baseline)
        skip = not plan.real_time and bool(outcome.schedule)
        self._consumers = Consumers(clients, tracker, skip=skip, guess=guess, handling=pace.handling)
        self._patience = find_patience(plan.timeout, pace)
        self._stalls = StallWatch(self._patience)
        self._driver = self._make_driver(clients)
        self._workload: asyncio.Task[None] | None = None
        self._faults: list[asyncio.Task[None]] = []
        self._created = self._started = self._stall_checked = time.monotonic()
        self._workload_ended = 0.0
        self._is_announced = self._has_waited_for_retry = False
        self._is_start_overdue = False  # the programs had all the time that a stall gets, and are not ready
        self._started_up = -1  # the number of starts and faults after which the programs last got that far
        # The scenario may use a secret before its program starts.
        for launch in (*(service.launch for service in plan.services), *plan.preparations.values()):
            lab.fleet.secrets.update(launch.secrets)

    def _make_driver(self, clients: list[Client]) -> Driver:
        """Return the driver for the plan's scenario or workload command."""
        plan, common = self._plan, (self._plan, self._lab, self._tracker, self._outcome)
        if isinstance(plan.source, Workload):
            return CommandDriver(plan.source, *common, self._baseline, self._services, clients)
        first = plan.services[0]
        return ScenarioDriver(plan.source, *common, self._folder if first.isolated else first.launch.cwd)

    async def execute(self) -> Outcome:
        """Carry out the run, and return its outcome."""
        outcome, tracker, lab, services = self._outcome, self._tracker, self._lab, self._services
        try:
            await self._play()
        except Ended as ended:
            outcome.status, outcome.reason = ended.status, lab.fleet.secrets.mask_names(ended.reason)
        services.check_refusals()
        self._require_own_connections()
        if self._baseline is None and self._workload and outcome.lazy:
            services.require_connections()
        if outcome.status == "held" and len(tracker.struck) < len(outcome.schedule):
            outcome.status = "not reached"
        outcome.points, outcome.margins = tracker.points, find_margins(tracker, self._consumers)
        outcome.pace.handling, outcome.pace.waiting = tracker.handling, self._stalls.longest
        outcome.finished = frozenset(copy.label for copy in services.copies if copy.finished)
        for copy in services.copies:
            services.record_exit(copy)
        outcome.skipped, outcome.guessed = self._consumers.skipped, self._consumers.guessed
        await self._check_timers()
        self._add_notes()
        is_kept = outcome.outlived or not outcome.schedule or self._plan.keep
        if outcome.status in ("broken", "undecided") or is_kept:
            await lab.catch_up(0.3)
            outcome.output = format_output([*services.copies, *services.commands])
            outcome.tape = lab.tape.part(0, lab.tape.head)
        return outcome

    async def _check_timers(self) -> None:
        """Note in the outcome if one of the streams' timers would have expired during the skipped waits."""
        outcome, lab, timers = self._outcome, self._lab, self._consumers.timers
        outcome.skipped_seconds = self._consumers.skipped_seconds
        outcome.skipped_in_freeze = self._consumers.skipped_in_freeze
        seconds = outcome.skipped_seconds + time.monotonic() - self._created
        if any(timer.seconds < seconds for timer in timers):
            await lab.catch_up(0.3)
            events = lab.tape.between(lab.tape.first, lab.tape.head)
            outcome.outlived = find_outlived(timers, seconds, list_resent_subjects(events))

    def _require_own_connections(self) -> None:
        """Raise ClientError if one of natslab's clients is closed, and so will not reconnect."""
        if any(client.is_closed for client in self._clients):
            raise ClientError("The server closed it.")

    def _add_notes(self) -> None:
        """Add remarks on a slow recovery, redirections and a missing permission, and mask their secrets."""
        outcome, secrets, waited = self._outcome, self._lab.fleet.secrets, self._stalls.longest
        if outcome.status == "held" and outcome.schedule and waited > MIN_PATIENCE + self._pace.waiting:
            outcome.notes["recovery"] = (
                f"After '{format_schedule(outcome.schedule)}', it took no work for {waited:.0f} s before it "
                "recovered. Shorter pull requests, heartbeats and reconnect waits make that faster."
            )
        for copy in (*self._services.copies, *self._services.commands):
            outcome.notes |= {note: note for note in copy.take_notes()}
        if refused := self._tracker.refused:
            outcome.notes["refused"] = (
                f"The server refused something from {refused.label}: {refused.subject}."
            )
        outcome.notes = {topic: secrets.mask_names(note) for topic, note in outcome.notes.items()}

    async def close(self) -> None:
        """Stop the workload, the faults and the driver."""
        tasks = [*self._faults, *filter(None, [self._workload])]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await self._driver.close()

    async def _play(self) -> None:
        """Set up, start the programs, send the workload, wait until all is quiet, and judge the result."""
        outcome, tracker = self._outcome, self._tracker
        await self._set_up()
        began = time.monotonic()
        await self._services.start(self._folder)
        self._started = time.monotonic()
        await self._wait(self._describe_start)
        outcome.startup, outcome.pace.starting = (
            await self._services.measure_startup(),
            time.monotonic() - began,
        )
        if outcome.lazy and self._baseline is None:  # most of that time was spent on finding it out
            outcome.pace.starting = min(outcome.pace.starting, FIRST_RETRY)
        await self._lab.program_manager.proxy.sync(1.0)
        if self._pass_idle_point():
            await self._wait(self._describe_start)
            await self._lab.program_manager.proxy.sync(1.0)
        self._started = time.monotonic()
        self._workload = asyncio.ensure_future(self._run_workload())
        await self._judge()
        # A point that follows a timer can come after the result is already right.
        deadline = self._started + 1.5 * self._pace.working + RETRY
        while (struck := len(tracker.struck)) < len(outcome.schedule) and time.monotonic() < deadline:
            await asyncio.sleep(5 * POLL_INTERVAL)
            if len(tracker.struck) > struck:
                await self._judge()
        await self._require_listening()
        outcome.status, outcome.pace.working = "held", time.monotonic() - self._started

    async def _set_up(self) -> None:
        """Run the preparing commands and the driver's setup, and give the proxy the schedule."""
        plan, proxy = self._plan, self._lab.program_manager.proxy
        self._lab.hub.trace = False  # the header would change what the program receives
        self._folder.mkdir()
        for name, launch in plan.preparations.items():
            try:
                async with asyncio.timeout(plan.timeout):
                    failure = await self._services.run_command(name, launch)
            except TimeoutError:
                failure = f"the {name} command did not finish within {plan.timeout:g} s"
            if failure:
                raise Ended("undecided", failure)
        await self._driver.set_up()
        proxy.steps.add(self._on_step)
        await proxy.request(
            "arm",
            schedule=msgspec.to_builtins(self._outcome.schedule),
            pause=plan.settings.pause,
            ignored=plan.settings.ignore,
            fixed=find_fixed_subjects(self._baseline.points if self._baseline else ()),
        )

    async def _run_workload(self) -> None:
        """Send the workload."""
        await self._driver.run_workload()
        self._tracker.active = self._workload_ended = time.time()  # its last message may be in flight

    # faults

    def _pass_idle_point(self) -> bool:
        """Record the point before the workload, and return whether a fault strikes there."""
        copy = self._services.copies[0]
        step = Step(time.time(), copy.label, 0, IDLE, count=1)
        self._tracker.points.append(step)
        faults = [fault for fault in self._outcome.schedule if fault.kind == IDLE and fault.count == 1]
        for fault in faults[:1]:
            self._on_step(Struck(fault, step, self._lab.fleet.topology.default_servers[0]))
        return bool(faults)

    def _on_step(self, message: Step | Struck) -> None:
        """Track a report of the proxy, and start a fault that the proxy cannot carry out."""
        self._tracker.add(message)
        if isinstance(message, Struck) and not message.ended:
            self._outcome.struck_at = len(self._tracker.points)
            if message.fault.action in KERNEL_ACTIONS:
                self._faults.append(asyncio.ensure_future(self._strike(message)))

    async def _strike(self, struck: Struck) -> None:
        """Carry out a fault of a process, a consumer or a server, then mark it as over. Raises LabError."""
        lab, action, pause = self._lab, struck.fault.action, self._plan.settings.pause
        if action == "sigterm":
            cluster_faults.note_fault(lab, struck)
            await self._services.redeploy(struck.step.label)
        elif action == "delete-consumer":
            await self._delete_consumers(struck)
        else:
            await self._consumers.mark_at_risk(struck.step.reference)
            carry_out = cluster_faults.restart if action in RESTART_ACTIONS else cluster_faults.strike
            await carry_out(lab, struck, pause, self._driver)
        self._tracker.add(msgspec.structs.replace(struck, ended=True))

    async def _delete_consumers(self, struck: Struck) -> None:
        """Delete the consumer of a delivery, or at the idle point all that are read. Raises LabError."""
        if not (struck.step.reference or struck.step.kind == IDLE):
            raise LabError("That message does not come from a consumer.", "Choose another point.")
        for consumer in await self._consumers.mark_at_risk(struck.step.reference):
            cluster_faults.note_fault(self._lab, struck, consumer=consumer[1])
            await self._consumers.delete(consumer)
        await self._lab.program_manager.proxy.request("release")

    # waiting

    async def _wait(self, describe: Callable[[], Awaitable[str]]) -> None:
        """Keep the programs running until `describe()` returns ""; at the deadline, end with what it says."""
        while True:
            self._require_own_connections()
            self._services.check_refusals()
            await self._services.restart_dead()
            for task in self._faults:
                if task.done() and isinstance(error := task.exception(), LabError):
                    raise Ended("undecided", f"the fault could not be carried out: {error.what.rstrip('.')}")
                if task.done():
                    task.result()
            if not (waiting_for := await describe()):
                return
            await self._watch_for_stall()
            if time.monotonic() - self._started > (allowed := self._find_time_limit()):
                raise await self._explain_timeout(waiting_for, allowed)
            await asyncio.sleep(POLL_INTERVAL)

    async def _explain_timeout(self, waiting_for: str, allowed: float) -> Ended:
        """Return the end of a run that is still `waiting_for` something after `allowed` seconds."""
        is_active = waiting_for.startswith(_STILL_ACTIVE)
        if not self._tracker.struck:
            hint = _IGNORE_FLAG_HINT if isinstance(self._plan.source, Workload) else IGNORE_HINT
            return Ended("undecided", f"{waiting_for} after {allowed:.0f} s" + f". {hint}" * is_active)
        reason = f"{next(iter(self._consumers.waiting.values()), waiting_for)} after {allowed:.0f} s"
        # Traffic that the fault has set off is no excuse for a wrong result, once no work is left.
        if is_active and not self._consumers.waiting and self._workload and self._workload.done():
            failure = await self._driver.check()
            if failure and failure.status == "broken":
                return Ended("broken", f"{failure.reason} ({reason})")
        return Ended("undecided", reason)

    def _find_time_limit(self) -> float:
        """Return the seconds that the start or the work may take, given what has happened so far."""
        plan, pace = self._plan, self._pace
        if not self._outcome.schedule:
            return plan.timeout
        per_fault = plan.settings.pause + self._consumers.ack_wait + pace.starting + 2 * pace.settling
        actions = [struck.fault.action for struck in self._tracker.struck]
        slow = sum(
            SIGTERM_GRACE if a == "sigterm" else cluster_faults.MAX_ELECTION
            for a in actions
            if a in KERNEL_ACTIONS
        )
        # A program that reports progress without end is never suspected for long, so that earns no time.
        is_extending = any(map(self._tracker.is_extending, self._consumers.waiting))
        return (
            self._patience
            + (0.0 if is_extending else self._stalls.extension)
            + len(self._outcome.schedule) * per_fault
            + slow
            + LOST_ANSWER_WAIT * self._must_start_again()
            + self._patience * self._has_waited_for_retry
            + FIRST_RETRY
        )

    async def _watch_for_stall(self) -> None:
        """From time to time, look for work that nobody attends to; end the run if a fault caused a stall."""
        if time.monotonic() - self._stall_checked < _STALL_CHECK:
            return
        tracker, self._stall_checked = self._tracker, time.monotonic()
        if not tracker.running:
            await self._consumers.describe_work(is_quiet=False)
        copies = [c for c in self._services.copies if c.status.connected or c.label not in self._outcome.lazy]
        suspicions = find_suspicions(tracker, self._consumers, copies)
        if (reason := self._stalls.update(suspicions, time.time())) and tracker.struck:
            self._outcome.stalled = True
            raise Ended("broken", reason)
        if tracker.struck and self._stalls.longest > _ANNOUNCE_AFTER and not self._is_announced:
            self._is_announced = True
            self._plan.on_progress("the program takes no work; waiting to see whether it recovers")

    async def _describe_start(self) -> str:
        """Return a phrase on why the workload cannot begin; "" if it can."""
        # A delay goes on: a program that serves before it has caught up must get its requests meanwhile.
        if (
            any(fault.action != "delay" for fault in self._tracker.running)
            or self._tracker.awaits_lost_answer
        ):
            return "a fault was not over"
        return await self._describe_unready()

    async def _describe_unready(self) -> str:
        """Return a phrase on a program that has not started or recovered as far as it does without faults."""
        tracker, services = self._tracker, self._services
        if unready := services.describe_unready() or await self._driver.describe_unready():
            return unready
        if tracker.struck and services.is_reconnecting(LOST_ANSWER_WAIT + self._plan.settings.pause):
            return "the program had not reconnected"
        # What a program opens may vary, so this only waits for a while.
        state, is_retrying = tracker.starts + len(tracker.struck), self._must_start_again()
        limit = 2 * self._pace.starting + (LOST_ANSWER_WAIT if self._workload is None else RETRY)
        waited = time.time() - (tracker.fault_ended if is_retrying else tracker.worked)
        is_patient = waited < (self._patience if is_retrying else limit) or bool(tracker.running)
        if self._baseline and self._started_up != state and (is_patient or is_retrying):
            has_exited = any(copy.finished for copy in services.copies)
            if not has_exited and any(
                map(operator.lt, await services.measure_startup(), self._baseline.startup)
            ):
                if is_patient:
                    return "the program was still starting"
                self._is_start_overdue = True
        self._started_up = state
        return ""

    def _must_start_again(self) -> bool:
        """Return whether the workload still waits after a fault that can make a program repeat its start.

        With a timeout and a backoff, that can take much longer than the first time.
        """
        actions = {struck.fault.action for struck in self._tracker.struck}
        return self._workload is None and not actions.isdisjoint(("lose", *UPGRADE_ACTIONS))

    async def _describe_activity(self) -> str:
        """Return a phrase on what is still going on; "" once everything is quiet."""
        tracker, copies = self._tracker, self._services.copies
        assert self._workload is not None
        if not self._workload.done():
            # It may be waiting for a redelivery. Skipping sooner would put that before its later messages.
            is_overdue = time.monotonic() - self._started > self._pace.working + PUBLISHER_QUIET
            if tracker.struck and is_overdue and time.time() - tracker.active > PUBLISHER_QUIET:
                await self._describe_backlog()
            return "the workload had not finished"
        self._workload.result()
        if backlog := await self._describe_backlog():
            return backlog
        publishers = {copy.label for copy in copies if copy.state != "exited" and not copy.status.listening}
        own = (
            point.at
            for point in reversed(tracker.points)
            if point.label in publishers and point.kind != "response"
        )
        latest = max(next(own, 0.0), self._workload_ended, tracker.fault_ended, *tracker.started.values())
        if time.time() - tracker.active < QUIET or (publishers and time.time() - latest < PUBLISHER_QUIET):
            return self._describe_traffic()
        return "a fault was not over" if tracker.running or tracker.awaits_lost_answer else ""

    def _describe_traffic(self) -> str:
        """Return the phrase that the programs are still active, with the latest subject."""
        subject = next((p.subject for p in reversed(self._tracker.points) if p.kind != "response"), "")
        return _STILL_ACTIVE + (f" on {subject}" if subject else "")

    async def _describe_backlog(self) -> str:
        """Return a phrase on what keeps the consumers from being empty; skip the waits that are due."""
        tracker = self._tracker
        if any(fault.action in KERNEL_ACTIONS for fault in tracker.running):
            return "a fault was not over"
        if unready := await self._describe_unready():
            return unready
        if time.time() - tracker.active < QUIET:
            return self._describe_traffic()
        if work := await self._consumers.describe_work():
            if all(copy.state == "exited" for copy in self._services.copies):
                await self._services.restart_dead(finished_too=True)
            await asyncio.sleep(2 * POLL_INTERVAL)
        return work

    # judging

    async def _judge(self) -> None:
        """Check the result whenever all is quiet, until it is right; end the run if it stays wrong."""
        plan, tracker, outcome = self._plan, self._tracker, self._outcome
        await self._wait(self._describe_activity)
        retry = RETRY + 2 * self._pace.settling if self._baseline else plan.first_retry or plan.timeout
        first = quiet_since = time.monotonic()
        is_announced = retry <= FIRST_RETRY or self._baseline is not None
        while True:
            active, worked, has_resumed = tracker.active, tracker.worked, False
            was_retry_due = self._has_waited_for_retry or self._owes_retry()
            failure, now = await self._driver.check(), time.monotonic()
            if failure is not None:
                if failure.status != "held":
                    outcome.pace.settling = now - first + 5 * POLL_INTERVAL
                if not is_announced and now - first > FIRST_RETRY + RETRY:
                    is_announced = True
                    plan.on_progress(
                        f"the result is not there yet; waiting up to {retry:g} s for work on a timer"
                    )
                late = now - (quiet_since if self._baseline or plan.first_retry else first) - retry
                is_overdue = late > MAX_BUSY or (late > 0 and not self._services.is_computing())
                # The retry may have come during the check.
                has_retried = was_retry_due and tracker.active != active
                if is_overdue and not (tracker.may_retry or has_retried or self._may_retry_late()):
                    has_resumed = await self._has_work_resumed(worked)
                    if not has_resumed:
                        raise failure
                await asyncio.sleep(5 * POLL_INTERVAL)
            if (
                has_resumed
                or tracker.active != active
                or any(copy.exit_code for copy in self._services.copies)
            ):
                await self._wait(self._describe_activity)
                quiet_since = time.monotonic()
            elif failure is None:
                return

    def _owes_retry(self) -> bool:
        """Return whether a program has not caught up since a fault, and the plan waits for its retry."""
        baseline = self._baseline
        return bool(baseline and self._plan.waits_for_retry and self._tracker.owes_retry(baseline.points))

    def _may_retry_late(self) -> bool:
        """Return whether a program that has not caught up since a fault still has time for a slow retry."""
        if not self._owes_retry():
            return False
        if not self._has_waited_for_retry:
            self._has_waited_for_retry = True
            self._plan.on_progress(f"the result is wrong so far; waiting {self._patience:.0f} s for a retry")
        return time.time() - self._tracker.fault_ended < self._patience

    async def _require_listening(self) -> None:
        """Without an invariant, end the run as stalled if a start that never finished has cost messages."""
        if self._baseline and self._is_start_overdue and isinstance(self._plan.source, Workload):
            startup = await self._services.measure_startup()
            if missed := describe_missed_work(self._baseline, startup, self._tracker.points):
                self._outcome.stalled = True
                raise Ended("broken", f"it stopped taking work: after {self._patience:.0f} s, {missed}")

    async def _has_work_resumed(self, worked: float) -> bool:
        """Return whether a consumer has work, or had some since `tracker.worked` was `worked`, after a fault.

        A consumer can look empty just after an election or a restart, so a check may have come too early.
        """
        if not self._tracker.struck or time.monotonic() - self._started > self._find_time_limit():
            return False
        return bool(await self._consumers.describe_work(is_quiet=False)) or self._tracker.worked != worked
