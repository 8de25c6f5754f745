"""`explore`: try a scenario's schedules in order, and confirm the first failure."""

from __future__ import annotations

import asyncio
import dataclasses
import time
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

from natslab import frontend
from natslab._util.user_secrets import Secrets
from natslab.errors import CommandError, LabError
from natslab.faults import diagram
from natslab.faults.labs import LabSupply
from natslab.faults.result import Exploration, Finding
from natslab.faults.run import Outcome, Plan, run_schedule
from natslab.faults.scenario import (
    CLUSTER_FAULTS,
    Scenario,
    ScenarioError,
    ScenarioThread,
    check_cluster_size,
    read_count,
    read_settings,
)
from natslab.faults.schedules import (
    Schedule,
    declared_faults,
    derive_faults,
    format_schedule,
    is_timed,
    most_varied,
    parse_schedule,
)
from natslab.faults.tracker import MAX_POINTS
from natslab.faults.workspace import SCRIPT_SUFFIXES, describe_files
from natslab.loop import run
from natslab.servers.programs.launch import CommandLike, prepare, split_command
from natslab.servers.programs.manager import check_name
from natslab.session import current_session

REPEATS = 3
TIMEOUT = 20.0  # seconds
MAX_DEPTH, MAX_JOBS = 3, 8
_MAX_UNDECIDED = 3  # in a row
_MAX_FURTHER = 10  # schedules that are tried after a failure that does not always repeat


def explore(
    scenario: str | Path | Scenario,
    command: CommandLike,
    *,
    only: str | None = None,
    all: bool = False,
    depth: int = 1,
    budget: float | None = None,
    real_time: bool = False,
    faults: Iterable[str] = (),
    servers: int | None = None,
    jobs: int = 1,
    timeout: float = TIMEOUT,
    name: str | None = None,
    env: Mapping[str, str] | None = None,
    on_progress: Callable[[str], None] | None = None,
) -> Exploration:
    """Inject each of a scenario's faults at each protocol point of a program, and return what was found.

    Every run has new servers, new processes and a new working directory, with copies of the files that the
    command names. The exploration stops at the first failure that repeats.

    Parameters
    ----------
    scenario: the path of a Python file with FAULTS and the async functions setup, workload and invariant.
    command: the program and its arguments. It must connect to the address in NATS_URL.
    only: run just this schedule, such as "kill before ack 1".
    all: continue after a failure.
    depth: the largest number of faults in one run, 1 to 3.
    budget: start no further schedule after this many seconds. Untried ones make the result undecided.
    real_time: wait for every ack wait to expire instead of skipping it.
    faults, servers: replace the scenario's FAULTS and SERVERS.
    jobs: how many schedules run at once. Above 1, runs must not share anything outside their folder.
    timeout: the seconds after which a run that has not become quiet is undecided, apart from ack waits.
    name: the program's name in diagrams; by default that of its script.
    env: additional environment variables for the program. Their values are masked in all results.
    on_progress: called on another thread with a line about each schedule as it begins.

    Raises CommandError for a bad argument or scenario, and LabError if the program does not start or connect,
    or if commands currently go to an attached NATS.

    Examples
    --------
    >>> natslab.explore("scenario.py", ["python", "worker.py"]).check()
    """
    if (remote := current_session().remote) is not None:
        raise LabError(
            "explore injects faults, so it does not run while the target is the external system "
            f"{remote.name}.",
            "It starts servers of its own. Detach first: %natslab detach",
        )
    read_count("The depth", depth, MAX_DEPTH)
    read_count("The number of jobs", jobs, MAX_JOBS)
    if not timeout > 0:
        raise CommandError("The timeout must be longer than 0 seconds.", f"The default is {TIMEOUT:g} s.")
    source = scenario if isinstance(scenario, Scenario) else Scenario.read(scenario)
    argv, faults = split_command(command), [faults] if isinstance(faults, str) else list(faults)
    launch = prepare(argv, None, env)
    chosen = None if only is None else parse_schedule(only, launch.secrets)
    check_name(label := name or guess_name(argv))
    settings = read_settings(run(load_variables(source, timeout, launch.secrets)), faults, servers)
    check_cluster_size(declared_faults(chosen or ()), settings.servers, "Add --servers 3.")
    flags = {
        "--servers": servers,
        "--name": name,
        "--timeout": None if timeout == TIMEOUT else f"{timeout:g}s",
    }
    arguments = [
        source.name,
        *(word for flag, value in flags.items() if value for word in (flag, str(value))),
    ]
    arguments += [
        word for variable, value in (env or {}).items() for word in ("--env", f"{variable}={value}")
    ]
    arguments += ["--faults", ",".join(faults)] if faults else []
    result = Exploration([*arguments, *["--real-time"] * real_time], argv, notes=describe_files(launch))
    if settings.servers >= 3 and not chosen and set(CLUSTER_FAULTS).isdisjoint(settings.faults):
        result.notes.append(
            'No server was made to fail. To try that, add "leader" and "partition" to FAULTS.'
        )
    labs = LabSupply(settings.servers)
    plan = Plan(source, settings, label, launch, real_time, timeout, keep=chosen is not None, labs=labs)
    progress = frontend.Progress("", on_progress)
    search(plan, result, progress, chosen, depth=depth, jobs=jobs, budget=budget, exhaustive=all)
    return result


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
    """Run a plan's schedules, fill in `result`, and stop the plan's labs.

    `limit` is the largest number of faults that are tried after each run. The rest is as in `explore`.
    """

    async def run_search() -> None:
        try:
            await _Search(plan, result, progress.update, limit).run(
                chosen, depth=depth, jobs=jobs, budget=budget, exhaustive=exhaustive
            )
        finally:
            await plan.labs.close()

    progress.run(run_search())


def guess_name(argv: list[str]) -> str:
    """Return a name for a program: that of its script, or else of its executable."""
    scripts = [word for word in argv[1:] if word.endswith(SCRIPT_SUFFIXES)]
    stem = "".join(c for c in Path([*scripts, argv[0]][0]).stem if c.isalnum() or c in "-_")[:40].lstrip("-")
    is_taken = stem in ("", "workload", "natslab", "meta") or (stem[0] == "n" and stem[1:].isdigit())
    return "program" if is_taken else stem


async def load_variables(
    scenario: Scenario, timeout: float, secrets: Secrets | None = None
) -> dict[str, Any]:
    """Load a scenario once, and return its variables. Raises CommandError."""
    thread = ScenarioThread()
    try:
        async with asyncio.timeout(timeout):
            variables: dict[str, Any] = await thread.start(scenario.load)
    except TimeoutError:
        raise CommandError(
            f"Loading the scenario did not finish within {timeout:g} s.",
            "Move its work into setup, workload and invariant.",
        ) from None
    except ScenarioError as e:
        raise CommandError(
            f"Loading the scenario failed: {scenario.describe_error(e.error, secrets)}.",
            "Fix it and try again.",
        ) from None
    finally:
        await thread.close()
    return variables


class _Search:
    """Runs the schedules of one exploration, and fills in `result`. Use it on natslab's loop."""

    _baseline: Outcome

    def __init__(
        self, plan: Plan, result: Exploration, on_progress: Callable[[str], None], limit: int | None
    ) -> None:
        self._plan, self._result, self._on_progress, self._limit = plan, result, on_progress, limit
        self._secrets = plan.launch.secrets
        self._undecided_in_a_row = 0

    async def run(
        self, chosen: Schedule | None, *, depth: int, jobs: int, budget: float | None, exhaustive: bool
    ) -> None:
        """Run without faults, then the `chosen` schedule or else all of them, the shortest first."""
        result, began = self._result, time.monotonic()
        self._on_progress("running without faults")
        self._baseline = baseline = await run_schedule(self._plan, (), None)
        if baseline.status != "held":
            result.undecided.append(self._make_finding(0, baseline))
            return
        if len(baseline.points) == MAX_POINTS:
            result.notes.append(
                f"Only the first {MAX_POINTS:,} frames were used. A smaller workload is faster."
            )
        queue = deque([chosen] if chosen else self._extend(baseline))
        running: deque[asyncio.Task[Outcome]] = deque()
        result.total, done = len(queue), 0
        try:
            while (queue or running) and (exhaustive or not self._is_over(done)):
                in_budget = budget is None or time.monotonic() - began < budget
                while queue and len(running) < jobs and in_budget:
                    place = f"schedule {done + len(running) + 1} of {result.total}"
                    self._on_progress(f"{place}: {format_schedule(queue[0], self._secrets)}")
                    running.append(asyncio.ensure_future(self._try(queue.popleft())))
                if not running:
                    break
                outcome = await running[0]
                running.popleft()
                done += 1
                if self._plan.confirm and outcome.skipped and outcome.status in ("broken", "undecided"):
                    self._on_progress(f"schedule {done} failed; confirming it in real time")
                    real_time = dataclasses.replace(self._plan, real_time=True)
                    outcome = await run_schedule(real_time, outcome.schedule, baseline)
                await self._record(done, outcome, repeat=chosen is None)
                if outcome.status == "held" and chosen is None and len(outcome.schedule) < depth:
                    queue += (longer := self._extend(outcome))
                    result.total += len(longer)
        finally:
            for task in running:
                task.cancel()
            await asyncio.gather(*running, return_exceptions=True)
        result.untried = result.total - done
        if result.untried and not result.failures:
            stuck = self._undecided_in_a_row >= _MAX_UNDECIDED
            cause = (
                f"{_MAX_UNDECIDED} schedules in a row were undecided" if stuck else "the budget was used up"
            )
            result.notes.append(f"The search stopped because {cause}.")
        result.failures.sort(key=lambda failure: -failure.repeated)
        if not exhaustive:
            del result.failures[1:]

    def _extend(self, outcome: Outcome) -> list[Schedule]:
        """Return a run's schedule with each further fault that can strike after its last one."""
        if is_timed(outcome.schedule):
            return []
        faults = derive_faults(outcome.points[outcome.struck_at :], self._plan.settings.faults)
        schedules = [(*outcome.schedule, fault) for fault in faults]
        return schedules if self._limit is None else most_varied(schedules, self._limit)

    def _is_over(self, done: int) -> bool:
        """Return whether to stop: after a failure that always repeats, or when more runs would not help."""
        failures = self._result.failures
        if any(failure.repeated == failure.repeats for failure in failures):
            return True
        searched_enough = bool(failures) and done - failures[0].number >= _MAX_FURTHER
        return searched_enough or self._undecided_in_a_row >= _MAX_UNDECIDED

    async def _try(self, schedule: Schedule) -> Outcome:
        """Run a schedule. If it did not hold after a guess that a message was abandoned, run it without."""
        outcome = await run_schedule(self._plan, schedule, self._baseline)
        if outcome.guessed and outcome.status != "held":  # the program may only have been slow
            outcome = await run_schedule(self._plan, schedule, self._baseline, guess=False)
        return outcome

    async def _record(self, number: int, outcome: Outcome, *, repeat: bool) -> None:
        """Add an outcome to the result; with `repeat`, first run a failure again."""
        result = self._result
        self._undecided_in_a_row = self._undecided_in_a_row + 1 if outcome.status == "undecided" else 0
        if outcome.status == "held":
            result.held += 1
            result.replayed = self._make_finding(number, outcome) if outcome.tape else None
        elif outcome.status == "not reached":
            result.not_reached.append(format_schedule(outcome.schedule, self._secrets))
        elif outcome.status == "undecided":
            result.undecided.append(self._make_finding(number, outcome))
        else:
            finding = self._make_finding(number, outcome)
            for _ in range(REPEATS if repeat else 0):
                self._on_progress(
                    f"schedule {number} failed; repeating it ({finding.repeats + 1} of {REPEATS})"
                )
                finding.repeated += (await self._try(outcome.schedule)).status == "broken"
                finding.repeats += 1
            result.failures.append(finding)

    def _make_finding(self, number: int, outcome: Outcome) -> Finding:
        """Return the Finding of a run that has kept its tape."""
        assert outcome.tape is not None
        assert self._baseline.tape is not None
        other = diagram.fold_steps(self._baseline.tape) if number else None
        heading = {"broken": "The invariant failed", "undecided": "Undecided"}.get(outcome.status)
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
        )
