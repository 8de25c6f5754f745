"""`%natslab challenge`: list the challenges, copy a starter, and grade a solution."""

from __future__ import annotations

import os
from pathlib import Path
from typing import TYPE_CHECKING

import click

from natslab import frontend
from natslab._system.commands import join_words
from natslab._util.text import join_names
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, FILE, REPLACE, flag
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows, Text
from natslab.commands.lab.explore import check_out_folder, expand_folder, save_finding
from natslab.commands.lab.programs import ALLOW_UNCONFINED
from natslab.course.commands.lessons import lesson_folder
from natslab.course.lessons import course, languages, progress
from natslab.errors import CommandError
from natslab.tools.explorer.replay import fill_in

if TYPE_CHECKING:
    from natslab.course.challenges.definition import Challenge
    from natslab.course.challenges.grade import Grade

CHALLENGE = NATSLAB.group(
    "challenge",
    help="Build a whole service in any language, and have its behaviour graded under faults.",
    why="Each stage runs your program against real servers, with a workload that differs every time.",
)


def _course_folder() -> Path:
    """Return the running lesson's folder, or the nearest folder of lessons at or above the current one.

    If there is none, return the current folder.
    """
    here = lesson_folder()
    return here if progress.current_lesson() is not None else _nearest_course(here)


def _nearest_course(here: Path) -> Path:
    """Return the nearest folder of lessons at or above the absolute path `here`, or else `here`."""
    markers = (course.FILE, progress.FILE)
    is_course = (path for path in (here, *here.parents) if any(os.path.isfile(path / n) for n in markers))
    return next(is_course, here)


def _reference_from(folder: Path, challenge: Challenge) -> str:
    """Return a challenge's name if that finds it from a terminal in `folder`, and otherwise its path."""
    from natslab.course.challenges.definition import find_folders

    match = find_folders(_nearest_course(folder.resolve())).get(challenge.name)
    return challenge.name if match and match.samefile(challenge.folder) else str(challenge.folder)


@CHALLENGE.verb("ls", "list", example="%natslab challenge ls", records="")
def ls(context: Context) -> Rows:
    """List the challenges, with the stages that you have passed."""
    from natslab.course.challenges.definition import list_challenges

    folder = _course_folder()
    records = progress.read_records(folder, context.problems)
    solved = {(record.lesson, record.id) for record in records if record.kind == "task" and record.right}
    rows, entries = [], []
    for challenge in list_challenges(folder, context.problems):
        stages = [stage.name for stage in challenge.stages]
        passed = [stage for stage in stages if (challenge.number, stage) in solved]
        starters = list(challenge.starters)
        rows.append(
            [
                challenge.number,
                challenge.name,
                challenge.title,
                f"{len(passed)} of {len(stages)}",
                ", ".join(starters),
            ]
        )
        entries.append(
            {"number": challenge.number, "name": challenge.name, "title": challenge.title, "stages": stages,
             "passed": passed, "starters": starters}
        )  # fmt: skip
    return Rows("", ["Number", "Name", "Title", "Stages passed", "Starters"], rows, entries)


@CHALLENGE.verb("start", example="%natslab challenge start work-queue my-queue", records="")
@click.argument("name")
@click.argument("folder", metavar="DIR", type=FILE)
@flag(
    "--language",
    help="language of the starter (default: your `language` setting, or else the challenge's first)",
)
@REPLACE
def start(context: Context, name: str, folder: Path, language: str | None, force: bool) -> Text:
    """Copy a challenge's brief and a starter into a folder. Only --force replaces a file of yours."""
    from natslab.course.challenges.definition import BRIEF, find_challenge

    challenge = find_challenge(name, _course_folder())
    target = expand_folder(folder)
    preferred = "" if language else languages.read_language(default="")
    language = language or (preferred if preferred in challenge.starters else next(iter(challenge.starters)))
    starter, files = challenge.copy_starter(target, language, force=force)
    commands = [
        join_words(["cd", str(target)]),
        starter.install,
        starter.build,
        f"natslab challenge check {join_words([_reference_from(target, challenge)])} -- {starter.command}",
    ]
    lines = [
        f"Copied {join_names(files)} to {folder}.",
        f"Read the brief in {BRIEF}. To grade your work, run in a terminal:",
        *(f"  {command}" for command in commands if command),
    ]
    if preferred not in ("", language):
        wanted = languages.NAMES[preferred]
        lines.insert(0, f"{challenge.name} has no starter in {wanted}, so you get its {language} starter.")
    if starter.build:
        lines.append("After each edit, repeat the last two commands.")
    return Text(
        "\n".join(lines), challenge=challenge.name, folder=str(folder), files=files, language=language
    )


@CHALLENGE.verb("check", example="%natslab challenge check work-queue -- python worker.py", records="")
@click.argument("name")
@click.argument("argv", metavar="-- COMMAND...", nargs=-1)
@flag("--stage", help="run only the stage with this name or number")
@flag("--seed", type=click.IntRange(0), help="repeat the workload of an earlier check")
@flag("--only", metavar="SCHEDULE", help="run only this schedule of the stage")
@flag("--jobs", type=COUNT, default=2, help="number of schedules to run at once (default: 2)")
@flag("--out", type=FILE, help="folder for the recording, diagram and output of a failure")
@REPLACE
@ALLOW_UNCONFINED
def check(
    context: Context,
    name: str,
    argv: tuple[str, ...],
    stage: str | None,
    seed: int | None,
    only: str | None,
    jobs: int,
    out: Path | None,
    force: bool,
    allow_unconfined: bool,
) -> Grade:
    """Grade your solution: run the challenge's stages in order, until one does not pass.

    A failure names the broken guarantee, and shows a diagram and the command that replays it. Each stage
    counts in your progress, unless you use --seed or --only. In a terminal, the exit status is 0 if the
    stages passed, 1 if one failed, and 2 if one is undecided.
    """
    from natslab.course.challenges.grader import check_challenge

    if not argv:
        raise CommandError(
            "`challenge check` needs the command that starts your program.",
            "For example: %natslab challenge check work-queue -- python worker.py",
        )
    out = check_out_folder(out, force)
    folder, in_notebook = _course_folder(), context.session.namespace is not None
    is_replay = seed is not None or only is not None
    is_learner = (
        not in_notebook or progress.current_lesson() is not None or os.path.isfile(folder / course.FILE)
    )

    def record_stage(grade: Grade) -> None:
        """Save a stage's result as soon as it is known, since the next stage may be interrupted."""
        result = grade.results[-1]
        if is_learner and not is_replay:
            passed = result.status == "passed"
            record = progress.Record(
                grade.challenge.number, "task", result.stage.name, passed, result.stage.about
            )
            if (problem := progress.append_record(folder, record)) and problem not in grade.notes:
                grade.notes.append(problem)

    grade = check_challenge(
        name, list(map(fill_in, argv)), stage=stage, seed=seed, only=only, jobs=jobs, course=folder,
        allow_unconfined=allow_unconfined,
        on_stage=record_stage, on_progress=frontend.show_note if frontend.streams_output() else None,
    )  # fmt: skip
    grade.prefix = "%natslab" if in_notebook else "natslab"
    if is_replay and grade:
        grade.notes.append("A replay does not count in your progress. Check again without --seed and --only.")
    grade.notes += save_finding(grade.finding, out, force)
    if os.environ.get("NBGRADER_EXECUTION") and not grade:  # a failing cell earns no points there
        last = grade.results[-1]
        raise CommandError(grade.describe_reason(last), f"Again: {grade.replay_command(last)}")
    return grade
