"""`natslab lessons` for a workshop: the folder's plan, and what a rehearsal has left in it."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path

from natslab._util.files import write_atomic
from natslab._util.text import command
from natslab.course.authoring import rules
from natslab.course.authoring.handout import hand_out
from natslab.course.lessons import course, lessons, planning, progress
from natslab.course.lessons.clean_folder import GIT_IGNORE
from natslab.errors import CommandError


def prepare_folder(
    folder: Path,
    only: Sequence[str],
    plan_name: str | None,
    add: Sequence[Path],
    reset: Sequence[str],
    problems: list[str],
) -> list[str]:
    """Do what `hand_out` does, with the lessons and cuts of a plan if one is named, and return the report.

    A new selection with `only` ends the folder's plan. Raises CommandError; for bad input, before anything is
    written.
    """
    plan = earlier = course.read_plan(folder)
    chapters = [
        path for path in add if lessons.find_source(path) != path
    ]  # they select natslab's own lessons
    if chapters and plan_name is None:
        add = [path for path in add if path not in chapters]
        if chosen := only or [name.removesuffix(".ipynb") for name in lessons.selection(folder) or ()]:
            only = [*chosen, *(path.stem for path in chapters)]
    if plan_name is not None and only:
        raise CommandError("A plan selects its own lessons.", "Use either --plan or --only.")
    if plan_name is not None:
        added = {path.name: rules.read_lesson(path) for path in add}
        names, plan = planning.load_plan(plan_name, folder, added)
        only = [name.removesuffix(".ipynb") for name in names]
    elif only:
        plan = None
    *lines, summary = hand_out(folder, only, add, reset, problems)
    if plan != earlier:
        kept = planning.set_plan(folder, plan)
        lines += [line for line in lessons.describe_outdated(folder, kept) if line not in lines]
    if earlier and not plan:
        lines.append("The new selection replaces the folder's plan.")
    if os.path.lexists(folder / progress.FILE):
        lines.append(
            f"{folder / progress.FILE} has someone's progress, and was kept. For a clean folder to give to "
            f"learners, run: {command('natslab handout', folder, 'handout')}"
        )
    is_in_git = any(os.path.lexists(path / ".git") for path in (folder, *folder.resolve().parents))
    if is_in_git and not os.path.lexists(folder / GIT_IGNORE):
        write_atomic(folder / GIT_IGNORE, f"{progress.FILE}\n")
    return [*lines, *planning.describe_plan(folder), summary]
