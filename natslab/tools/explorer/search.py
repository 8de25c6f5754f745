"""Try the schedules of a plan in order, and confirm the first failure."""

from __future__ import annotations

import asyncio
import dataclasses
import math
import time
from collections import deque
from collections.abc import Sequence
from typing import NamedTuple

from natslab import frontend
from natslab._system.signals import TERMINATION
from natslab._util.text import join_names
from natslab._util.user_secrets import Secrets
from natslab._util.varying import mark_varying
from natslab.errors import CommandError
from natslab.servers.process.server import HAS_LAME_DUCK, NO_LAME_DUCK
from natslab.servers.programs.messages import Step
from natslab.tools.explorer import diagram, stored
from natslab.tools.explorer.plan import Outcome, Pace, Plan
from natslab.tools.explorer.result import Exploration, Finding, describe_exits
from natslab.tools.explorer.run import run_schedule
from natslab.tools.explorer.scenario import MAX_PAUSE
from natslab.tools.explorer.schedules import (
    DECLARED_AS,
    Schedule,
    declared_faults,
    derive_faults,
    derive_recovery_faults,
    format_schedule,
    is_timed,
    most_varied,
    take_turns,
)
from natslab.tools.explorer.shapes import Shapes, is_surplus_retry
from natslab.tools.explorer.timers import MAX_REAL_WAIT
from natslab.tools.explorer.tracker import MAX_POINTS

REPEATS = 3
ATTEMPTS = 6  # of a schedule whose point is not reached
_THAW_DELAY = 2  # seconds for which a freeze in real time outlasts the ack wait
_MAX_UNDECIDED = 3  # in a row
_MAX_FURTHER = 10  # schedules that are tried after a failure that does not always repeat


class _Candidate(NamedTuple):
    """A schedule, with the points of the run from which its last fault was derived; none if it was chosen."""

    schedule: Schedule
    source: list[Step]


def search(
    plan: Plan,
    result: Exploration,
    progress: frontend.Progress,
    chosen: Schedule | None,
    *,
    depth: int,
    jobs: int,
    budget: float | None = None,
    exhaustive: bool = False,
    limit: int | None = None,
) -> None:
    """Run a plan's schedules, fill in `result` even if interrupted, and stop the plan's labs.

    `limit` is the largest number of faults that are tried after each run. The rest is as in `explore`.
    Raises ConfinementError if a program might reach another NATS.
    """
    plan.check_confinement()
    searcher = _Search(dataclasses.replace(plan, on_progress=progress.update), result, limit, budget)

    async def run_search() -> None:
        try:
            await searcher.run(chosen, depth=depth, jobs=jobs, exhaustive=exhaustive)
        finally:
            await plan.labs.close()

    cause = "it was interrupted"
    try:
        progress.run(run_search())
        cause = "the budget was used up"
    finally:
        searcher.conclude(cause, exhaustive=exhaustive)


class _Search:
    """Runs the schedules of one exploration, and fills in `result`."""

    _baseline: Outcome
    _shapes: Shapes

    def __init__(self, plan: Plan, result: Exploration, limit: int | None, budget: float | None) -> None:
        self._plan, self._result, self._on_progress, self._limit = plan, result, plan.on_progress, limit
        self._budget = budget
        self._faults = [fault for fault in plan.settings.faults if HAS_LAME_DUCK or fault != "lame-duck"]
        self._secrets = Secrets()
        for service in plan.services:
            self._secrets.update(service.launch.secrets)
        self._notes: dict[str, str] = {}
        self._struck: dict[str, set[tuple[str, str, int]]] = {}  # the points of each kind of fault
        self._done = self._undecided_in_a_row = 0

    async def run(self, chosen: Schedule | None, *, depth: int, jobs: int, exhaustive: bool) -> None:
        """Run without faults, then the `chosen` schedule or else all of them, the shortest first."""
        result, budget, began = self._result, self._budget, time.monotonic()
        self._note_limits(declared_faults(chosen) if chosen else self._plan.settings.faults, chosen)
        if not await self._run_without_faults():
            return
        baseline = self._baseline
        queue = deque([_Candidate(chosen, [])] if chosen else self._extend(baseline, depth))
        planned = {DECLARED_AS[candidate.schedule[0].action] for candidate in queue}
        if queue and not chosen and (idle := [f for f in self._faults if f not in planned]):
            self._notes["unused"] = f"The program has no point at which {join_names(idle)} can strike."
        running: deque[asyncio.Task[Outcome]] = deque()
        result.total = len(queue)
        try:
            while (queue or running) and (exhaustive or not self._is_over()):
                in_budget = budget is None or time.monotonic() - began < budget
                while queue and len(running) < jobs and in_budget:
                    place = f"schedule {self._done + len(running) + 1} of {result.total}"
                    self._on_progress(f"{place}: {format_schedule(self._rename(queue[0]), self._secrets)}")
                    running.append(asyncio.ensure_future(self._reach(queue.popleft())))
                if not running:
                    break
                outcome = await running[0]
                running.popleft()
                if outcome.status == "surplus":
                    result.total -= 1
                    self._notes["surplus"] = (
                        f"The program sent a message more often in one run than in others, so "
                        f"'{format_schedule(outcome.schedule, self._secrets)}' was left out."
                    )
                    continue
                has_failed = outcome.status in ("broken", "undecided") and not outcome.outlived
                if self._plan.confirm and outcome.skipped and has_failed:
                    self._on_progress(f"schedule {self._done + 1} failed; confirming it in real time")
                    real_time = dataclasses.replace(self._plan, real_time=True)
                    outcome = self._keep_exits(await run_schedule(real_time, outcome.schedule, baseline))
                await self._record(outcome, repeat=chosen is None)
                if outcome.status == "held" and chosen is None:
                    queue += (longer := self._extend(outcome, depth))
                    result.total += len(longer)
        finally:
            for task in running:
                task.cancel()
            await asyncio.gather(*running, return_exceptions=True)

    def conclude(self, cause: str, *, exhaustive: bool) -> None:
        """Complete the result; `cause` is why schedules may have been left untried."""
        result = self._result
        result.untried = result.total - self._done
        result.tried = {
            fault: len(self._struck[fault])
            for fault in dict.fromkeys(DECLARED_AS.values())
            if fault in self._struck
        }
        result.notes += [*describe_exits(result.exits), *self._notes.values()]
        if result.untried and not result.failures:
            if self._undecided_in_a_row >= _MAX_UNDECIDED:
                cause = f"{_MAX_UNDECIDED} schedules in a row were undecided"
            result.notes.append(f"The search stopped because {cause}.")
        result.failures.sort(key=lambda failure: -failure.repeated)
        if not exhaustive:
            del result.failures[1:]

    async def _run_without_faults(self) -> bool:
        """Make the fault-free run, and return whether it held. A workload command needs two."""
        self._on_progress("running without faults")
        baseline = self._keep_exits(await run_schedule(self._plan, (), None))
        if baseline.status == "held" and baseline.stored is not None:
            self._on_progress("running without faults again, to see what recurs")
            baseline = self._combine(baseline, self._keep_exits(await run_schedule(self._plan, (), baseline)))
        self._baseline, self._shapes, result = baseline, Shapes(baseline.points), self._result
        self._notes |= baseline.notes
        result.margins = baseline.margins
        if len(baseline.points) >= MAX_POINTS:
            self._notes["points"] = (
                f"Only the first {MAX_POINTS:,} frames were used. A smaller workload is faster."
            )
        if baseline.status != "held":
            result.undecided.append(self._make_finding(0, baseline))
        return baseline.status == "held"

    def _combine(self, first: Outcome, second: Outcome) -> Outcome:
        """Return the second fault-free run, with the slower pace and with the messages that both stored."""
        hint = "If a run leaves something behind, remove that with --reset"
        if second.status != "held" or first.stored is None or second.stored is None:
            second.reason = f"it passed once, but the second time {second.reason}. {hint}"
            return second
        recurring, varying = stored.find_recurring(first.stored, second.stored)
        if vanished := [key for key in varying if all(other[:2] != key[:2] for other in second.stored)]:
            second.status = "undecided"
            second.reason = (
                f"it stored messages in {vanished[0].stream} once, but not the second time. {hint}"
            )
        subjects = (
            each for key in varying for each in stored.list_subjects(key, first.stored, second.stored)
        )
        self._result.varying = [*dict.fromkeys(map(self._secrets.mask_names, subjects))]
        self._result.compared = stored.list_written_streams(recurring, second.points)
        pace = Pace(*map(max, dataclasses.astuple(first.pace), dataclasses.astuple(second.pace)))
        pace.starting, pace.working = second.pace.starting, second.pace.working  # the first waited longer
        return dataclasses.replace(second, stored=recurring, pace=pace, startup=first.startup)

    def _note_limits(self, faults: Sequence[str], chosen: Schedule | None) -> None:
        """Note the faults that this system changes or skips. Raises CommandError if there is none to try."""
        if "sigterm" in faults and TERMINATION != "SIGTERM":
            self._notes["sigterm"] = mark_varying(
                "system note", f"On this system, the fault sigterm presses {TERMINATION} instead."
            )
        if "lame-duck" in faults and not HAS_LAME_DUCK:
            if chosen or not self._faults:
                raise CommandError(
                    f"The fault lame-duck cannot be tried, because {NO_LAME_DUCK}.",
                    "Use the fault shutdown, or run this on Linux, macOS or WSL.",
                )
            self._notes["skipped"] = mark_varying(
                "skipped", f"The fault lame-duck was skipped, because {NO_LAME_DUCK}."
            )

    def _extend(self, outcome: Outcome, depth: int) -> list[_Candidate]:
        """Return a run's schedule with each further fault that can strike after its last one."""
        faults, points = [], outcome.points[outcome.struck_at :]
        if len(outcome.schedule) < depth and not is_timed(outcome.schedule):
            faults = derive_faults(points, self._faults)
        # After an exit, those calls are the ones of any start.
        if [fault.action for fault in outcome.schedule] == ["shutdown"] and not outcome.exits:
            faults += derive_recovery_faults(points)
        schedules = [(*outcome.schedule, fault) for fault in dict.fromkeys(faults)]
        schedules = schedules if self._limit is None else most_varied(schedules, self._limit)
        schedules = schedules if self._budget is None else take_turns(schedules)
        return [_Candidate(schedule, outcome.points) for schedule in schedules]

    def _is_over(self) -> bool:
        """Return whether to stop: after a failure that always repeats, or when more runs would not help."""
        failures = self._result.failures
        if any(failure.repeated == failure.repeats for failure in failures):
            return True
        searched_enough = bool(failures) and self._done - failures[0].number >= _MAX_FURTHER
        return searched_enough or self._undecided_in_a_row >= _MAX_UNDECIDED

    def _rename(self, candidate: _Candidate) -> Schedule:
        """Return a candidate's schedule, with wildcards for the IDs that are known by now."""
        *earlier, last = candidate.schedule
        return (*earlier, self._shapes.rename(last, candidate.source))

    async def _reach(self, candidate: _Candidate) -> Outcome:
        """Run a candidate until its faults strike: IDs and the order of events differ between runs."""
        for attempt in range(ATTEMPTS if candidate.source else 1):
            outcome = await self._try(self._rename(candidate))
            if outcome.status != "not reached":
                break
            self._shapes.learn(candidate.schedule[-1], candidate.source, outcome.points)
            last = outcome.schedule[-1]
            is_implied = DECLARED_AS[last.action] not in self._plan.settings.faults
            if attempt and (is_implied or is_surplus_retry(last, candidate.source, outcome.points)):
                return dataclasses.replace(outcome, status="surplus")
        return outcome

    async def _try(self, schedule: Schedule, *, is_repeat: bool = False) -> Outcome:
        """Run a schedule, and run it again without a shortcut that may have changed its result."""
        plan = dataclasses.replace(self._plan, waits_for_retry=not is_repeat)
        outcome = self._keep_exits(await run_schedule(plan, schedule, self._baseline))
        if outcome.guessed and outcome.status != "held":  # the program may only have been slow
            outcome = self._keep_exits(await run_schedule(plan, schedule, self._baseline, guess=False))
        if (timer := outcome.outlived) is None or outcome.status == "not reached":
            return outcome
        cause = self._secrets.mask_names(
            f"the {timer.setting} of {timer.stream}{f' ({timer.seconds:g} s)' * bool(timer.seconds)} can "
            f"expire during the {outcome.skipped_seconds:g} s that a redelivery takes"
        )
        # A freeze that ends before the ack wait would cause no redelivery. A challenge states its own length.
        pause = math.ceil(outcome.skipped_seconds) + _THAW_DELAY
        is_too_short = outcome.skipped_in_freeze and plan.settings.pause < pause and not plan.confirm
        if outcome.skipped_seconds > MAX_REAL_WAIT and not plan.confirm:
            flags = "--real-time" + f" --pause {pause}s" * is_too_short
            is_possible = not is_too_short or pause <= MAX_PAUSE
            remedy = f"to wait for it, add {flags}" if is_possible else "use a shorter ack wait in this test"
            reason = f"{cause}. natslab skipped that wait; {remedy}"
            return dataclasses.replace(outcome, status="undecided", reason=reason)
        self._on_progress(f"running it again in real time, because {cause}")
        self._notes.setdefault("real time", f"natslab waited in real time, because {cause}.")
        plan = dataclasses.replace(plan, real_time=True)
        if is_too_short:
            self._notes.setdefault("long freeze", f"To outlast the ack wait, a freeze took {pause} s.")
            plan = dataclasses.replace(plan, settings=dataclasses.replace(plan.settings, pause=pause))
        return self._keep_exits(await run_schedule(plan, schedule, self._baseline))

    def _keep_exits(self, outcome: Outcome) -> Outcome:
        """Add a run's exits to the result, once for each schedule, program and status; return the run."""
        schedule, exits = format_schedule(outcome.schedule, self._secrets), self._result.exits
        for new in outcome.exits:
            if not any((old.schedule, *old[:2]) == (schedule, *new[:2]) for old in exits):
                exits.append(new._replace(schedule=schedule))
        return outcome

    async def _record(self, outcome: Outcome, *, repeat: bool) -> None:
        """Add an outcome to the result; with `repeat`, run a failure again."""
        self._done += 1
        result, number = self._result, self._done
        self._undecided_in_a_row = self._undecided_in_a_row + 1 if outcome.status == "undecided" else 0
        self._notes = self._notes | {
            topic: self._notes.get(topic, note) for topic, note in outcome.notes.items()
        }
        for fault in outcome.schedule if outcome.status in ("held", "broken") else ():
            self._struck.setdefault(DECLARED_AS[fault.action], set()).add(
                (fault.kind, fault.subject, fault.count)
            )
        if outcome.status == "held":
            result.held += 1
            if outcome.repeat:
                result.repeats[format_schedule(outcome.schedule, self._secrets)] = outcome.repeat
            result.replayed = self._make_finding(number, outcome) if outcome.tape else None
        elif outcome.status == "not reached":
            result.not_reached.append(format_schedule(outcome.schedule, self._secrets))
        elif outcome.status == "undecided":
            result.undecided.append(self._make_finding(number, outcome))
            self._on_progress(f"schedule {number} is undecided: {outcome.reason}")
        else:
            result.failures.append(finding := self._make_finding(number, outcome))
            # A stall has been watched for long already.
            for _ in range(REPEATS if repeat and not outcome.stalled else 0):
                self._on_progress(
                    f"schedule {number} failed; repeating it ({finding.repeats + 1} of {REPEATS})"
                )
                finding.repeated += (await self._try(outcome.schedule, is_repeat=True)).status == "broken"
                finding.repeats += 1

    def _make_finding(self, number: int, outcome: Outcome) -> Finding:
        """Return the Finding of a run that has kept its tape."""
        assert outcome.tape is not None
        assert self._baseline.tape is not None
        other = diagram.fold_steps(self._baseline.tape) if number else None
        heading = {"broken": "The invariant failed", "undecided": "Undecided"}.get(outcome.status)
        heading = (
            "Broken"
            if outcome.status == "broken" and (outcome.stalled or self._baseline.stored is not None)
            else heading
        )
        verdict = f"{heading}: {outcome.reason}" if heading else ""
        return Finding(
            number,
            format_schedule(outcome.schedule, self._secrets),
            outcome.reason,
            diagram.compare(outcome.tape, other, "the fault-free run", verdict),
            outcome.output,
            timed=is_timed(outcome.schedule),
            skipped=outcome.skipped,
            broken=outcome.status == "broken",
            stalled=outcome.stalled,
        )
