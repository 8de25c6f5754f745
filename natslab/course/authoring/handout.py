"""`natslab lessons`: a folder of learners' copies of the lessons that a teacher selected and added."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from natslab._util.files import writing_together
from natslab._util.text import pluralize
from natslab.course.authoring import rules
from natslab.course.lessons import course, editions, lessons, marks
from natslab.errors import CommandError


def hand_out(
    folder: Path,
    only: Sequence[str],
    add: Sequence[Path],
    reset: Sequence[str],
    problems: list[str] | None = None,
) -> list[str]:
    """Write learners' copies into `folder`, and return the lines of a report.

    `only` selects lessons, `add` are the teacher's own notebooks, and `reset` names copies to start over.
    Damaged files in the folder are skipped and described in `problems`. Raises CommandError; for bad input,
    before anything is written. It also stores the selection and the added notebooks there, and removes
    untouched copies that are not selected.
    """
    problems = [] if problems is None else problems
    lessons.refuse_originals(folder)
    custom = _read_added(folder, add)
    names = sorted({*lessons.catalogue(folder), *custom})
    damage: list[str] = []
    chosen = lessons.selection(folder, damage)
    if only:
        chosen = None if "all" in only else [n for word in only for n in lessons.match_lessons(word, names)]
    if chosen is not None:
        chosen += custom
    to_reset = [folder / _reset_target(folder, word) for word in reset]
    added = {name: json.dumps(notebook, indent=1).encode() for name, notebook in custom.items()}
    before = set(folder.glob("*.ipynb"))
    try:
        (folder / course.ADDED_FOLDER if custom else folder).mkdir(parents=True, exist_ok=True)
        with writing_together() as batch:
            for name, content in added.items():
                batch.write(folder / course.ADDED_FOLDER / name, content)
            if only or not damage:  # a guess does not replace the teacher's choice
                course.write_selection(folder, chosen, batch)
            skipped: list[str] = []
            kept_names = lessons.stage_copies(batch, lessons.shipped(), folder, chosen, added, skipped)
    except OSError as e:
        raise CommandError(
            f"The lessons cannot be copied to {folder}: {e.strerror}.", "Choose another folder."
        ) from None
    lines = []
    for path in to_reset:
        backup = lessons.reset_lesson(path)
        lines.append(
            f"Reset: {path.name}" + (f"; the learner's work was saved as {backup.name}" if backup else "")
        )
    if to_reset:  # a lesson that was reset is no longer damaged or changed
        skipped = [problem for problem in skipped if lessons.MANIFEST in problem]
        kept_names = lessons.lay_out(lessons.shipped(), folder, skipped)
    problems += dict.fromkeys(skipped if only else damage + skipped)
    lines += [f"Kept because it was changed: {name}" for name in kept_names]
    lines += lessons.describe_outdated(folder, kept_names)
    lines += [f"{name}: {notice}" for name, notebook in custom.items() for notice in _notices(notebook)]
    if any(marks.is_marked(cell) for notebook in custom.values() for cell in notebook.cells):
        lines.append(
            f"The copies contain no solutions. Yours are in {folder / course.ADDED_FOLDER}, where anyone "
            "can read them."
        )
    if removed := before - set(folder.glob("*.ipynb")):
        lines.append(
            f"Removed {pluralize(len(removed), 'unchanged lesson')}. Use --only all to restore every lesson."
        )
    return [*lines, f"{folder} has {pluralize(len(lessons.lesson_names(folder)), 'lesson')}."]


def _notices(notebook: Any) -> Iterator[str]:
    """Yield a sentence for each cell that learners get in a way that its author may not expect."""
    for number, cell in enumerate(notebook.cells, 1):
        if not editions.AUTHOR_TAGS.isdisjoint(editions.tags_of(cell)):
            continue
        if marks.is_whole_solution(cell):
            yield f"all of cell {number} becomes a gap, because its nbgrader metadata marks it as a solution."
        elif marks.has_unknown_mark(cell):
            yield (
                f"learners will see what looks like a solution in cell {number}. To hide it, put it "
                f"between {editions.BEGIN} and {editions.END}."
            )


def _reset_target(folder: Path, word: str) -> str:
    """Return the file name that a `--reset` value means: a copy's current name, or a lesson's number."""
    name = Path(word).name.removesuffix(".ipynb") + ".ipynb"
    if (folder / name).is_file() and course.original_name(folder / name) in lessons.catalogue(folder):
        return name
    return lessons.resolve_lesson(word, folder)


def _read_added(folder: Path, paths: Sequence[Path]) -> dict[str, Any]:
    """Read and validate the teacher's own lessons, and return them by file name. Raises CommandError."""
    notebooks: dict[str, Any] = {}
    others = lessons.catalogue(folder)
    for path in paths:
        if path.name in notebooks:
            raise CommandError(f"Two lessons are called {path.name}.", "Rename one of them.")
        notebooks[path.name] = rules.read_lesson(path)
        rules.check_name(path.name)
        if path.resolve() == (folder / path.name).resolve():
            raise CommandError(
                f"{path} would be overwritten by the copy made for learners.",
                "Write the copies to another folder.",
            )
        if "lesson" in notebooks[path.name].metadata.get("natslab", {}):
            raise CommandError(
                f"{path} is a learner's copy of a lesson, so it contains no solutions.",
                "Add the original notebook instead. If this is the original, run natslab store on it first.",
            )
        rules.check_distinct(path.name, notebooks[path.name], others)
        others[path.name] = path
    return notebooks
