"""Run the stages of a challenge against the learner's program or configuration."""

from __future__ import annotations

import secrets
from collections.abc import Callable
from pathlib import Path

from natslab import frontend
from natslab._util.text import pluralize
from natslab.course.challenges.definition import Stage, find_challenge
from natslab.course.challenges.grade import Grade, StageResult
from natslab.course.challenges.judging import judge_stage
from natslab.errors import CommandError, LabError, ServerError
from natslab.loop import run
from natslab.servers.process.server import HAS_LAME_DUCK, NO_LAME_DUCK
from natslab.servers.programs.hooks import Policy
from natslab.servers.programs.launch import CommandLike, prepare, split_command
from natslab.tools.explorer import explorer
from natslab.tools.explorer.labs import LabSupply
from natslab.tools.explorer.plan import Plan, Service
from natslab.tools.explorer.programs import guess_name
from natslab.tools.explorer.result import Exploration, describe_exits
from natslab.tools.explorer.run import FIRST_RETRY, IGNORE_HINT
from natslab.tools.explorer.scenario import (
    Scenario,
    Settings,
    check_cluster_size,
    check_functions,
    read_count,
)
from natslab.tools.explorer.schedules import Schedule, declared_faults, parse_schedule
from natslab.tools.explorer.search import search
from natslab.tools.explorer.workspace import describe_files

JOBS = 2
_MAX_SEED = 1_000_000


def check_challenge(
    name: str,
    command: CommandLike,
    *,
    stage: str | None = None,
    seed: int | None = None,
    only: str | None = None,
    jobs: int = JOBS,
    course: Path | None = None,
    allow_unconfined: bool = False,
    on_progress: Callable[[str], None] | None = None,
    on_stage: Callable[[Grade], None] | None = None,
) -> Grade:
    """Run a challenge's stages in order until one does not pass, and return the grade.

    Parameters
    ----------
    name: the challenge's name, number or folder.
    command: the program and its arguments; for a challenge that grades a configuration, its file.
    stage: run only the stage with this name or number.
    seed: the seed of the workloads; by default a random one.
    only: run only this schedule of `stage`.
    jobs: how many schedules run at once.
    course: the folder whose added challenges count too; by default the current one.
    allow_unconfined: as for `natslab.explore`.
    on_progress: called, possibly on another thread, with a line about what begins now.
    on_stage: called with the grade so far after each stage.

    Raises CommandError for a bad argument or a broken challenge, or if the program might reach another NATS.
    """
    challenge = find_challenge(name, course or Path.cwd())
    stages = challenge.stages if stage is None else [challenge.find_stage(stage)]
    read_count("The number of jobs", jobs, explorer.MAX_JOBS)
    chosen = None if only is None else _parse_only(only, None if stage is None else stages[0])
    grade = Grade(
        challenge, name, split_command(command), secrets.randbelow(_MAX_SEED) if seed is None else seed
    )
    grade.policy = Policy(allow_unconfined)
    for current in stages:
        progress = frontend.Progress(f"stage {current.name}, ", on_progress)
        if current.judge:
            grade.results.append(judge_stage(grade, current, progress))
        else:
            grade.results.append(_explore_stage(grade, current, chosen, jobs, progress))
        if on_stage is not None:
            on_stage(grade)
        if not grade:
            break
    return grade


def _parse_only(text: str, stage: Stage | None) -> Schedule:
    """Return the schedule to replay. Raises CommandError unless it fits the stage."""
    if stage is None or stage.judge:
        raise CommandError(
            "--only needs a stage that injects faults at protocol points.",
            "Copy the command that is printed after a failure.",
        )
    schedule = parse_schedule(text)
    check_cluster_size(declared_faults(schedule), stage.servers, "Choose another stage or schedule.")
    return schedule


def _explore_stage(
    grade: Grade, stage: Stage, chosen: Schedule | None, jobs: int, progress: frontend.Progress
) -> StageResult:
    """Explore the challenge's scenario with a stage's settings, and return the stage's result."""
    overrides = {"STAGE": stage.name, "SEED": grade.seed, "SERVERS": stage.servers}
    scenario = Scenario.read(grade.challenge.folder / "scenario.py", overrides)
    check_functions(run(explorer.load_variables(scenario, stage.timeout)))
    launch = prepare(grade.command, None, None)
    plan = Plan(
        scenario,
        Settings(stage.copies, stage.faults, stage.pause, stage.servers, stage.ignore),
        (Service(guess_name(grade.command), launch, stage.copies),),
        real_time=False,
        timeout=stage.timeout,
        keep=chosen is not None,
        labs=LabSupply(stage.servers),
        confirm=True,
        policy=grade.policy,
        first_retry=FIRST_RETRY,  # a learner should not wait long to see a wrong result
    )
    grade.notes += [note for note in describe_files(launch) if note not in grade.notes]
    exploration = Exploration([], grade.command)
    try:
        search(plan, exploration, progress, chosen, depth=stage.depth, jobs=jobs, limit=stage.limit)
    except ServerError:
        raise
    except LabError as e:
        return StageResult(stage, "failed", f"{e.what} {e.hint}")
    grade.notes += [note for note in describe_exits(exploration.exits) if note not in grade.notes]
    return _summarise(stage, exploration)


def _summarise(stage: Stage, exploration: Exploration) -> StageResult:
    """Return the result of a stage whose exploration has ended."""
    if exploration.failures or exploration.undecided:
        finding = exploration.finding
        assert finding is not None
        if finding.broken:
            # No assertion reports a stall, so none has named the guarantee.
            reason = f"No stalls: {finding.reason}." if finding.stalled else finding.reason
            return StageResult(stage, "failed", reason, finding)
        reason = finding.reason.removesuffix(f". {IGNORE_HINT}")
        return StageResult(stage, "undecided", f"The run cannot be judged: {reason}.", finding)
    if not exploration.held and (stage.faults or exploration.total):
        return StageResult(
            stage, "undecided", "The program did not reach any point at which a fault strikes."
        )
    if exploration.not_reached:
        missed = exploration.not_reached[0]
        return StageResult(stage, "undecided", f"The fault '{missed}' never struck. Run the check again.")
    if "lame-duck" in stage.faults and not HAS_LAME_DUCK and exploration.replayed is None:
        return StageResult(stage, "undecided", f"The fault lame-duck was skipped, because {NO_LAME_DUCK}.")
    measured = f"{pluralize(exploration.held, 'schedule')} held" if exploration.held else ""
    return StageResult(stage, "passed", finding=exploration.replayed, measured=measured)
