"""Finding the lessons, and managing the copies that a learner works in."""

from __future__ import annotations

import contextlib
import functools
import json
import os
import re
from collections.abc import Container, Iterable, Mapping
from itertools import pairwise
from pathlib import Path
from typing import Any

import msgspec

from natslab._util.files import MB, Batch, explaining_read_errors, read_bytes, read_json, writing_together
from natslab._util.generated import may_replace
from natslab._util.text import available_hint, command
from natslab.course.lessons import book_mark, course, notebook_file, outdated, outline, progress
from natslab.course.lessons.copy_digests import digest_notebook, is_unchanged
from natslab.course.lessons.editions import find_exercises, find_prediction, learner_edition, source_of
from natslab.course.lessons.sections import NEXT_LINK, cut_sections, read_cuts, with_minutes
from natslab.errors import CommandError

MANIFEST = ".natslab-lessons.json"
BACKUP_PREFIX = "mine"  # the file name prefix of a learner's work after the lesson is reset

_LINK = re.compile(rf"\[([^\]]+)\]\(({course.LESSON_NAME.pattern})(?:#[^)]*)?\)")


def shipped() -> Path:
    """Return the folder of natslab's own lessons, their sources in the package. Raises CommandError."""
    if (folder := Path(__file__).resolve().parents[2] / "notebooks").is_dir():
        return folder
    raise CommandError(
        "The lessons are not installed.", "Install natslab again, from a wheel or from its repository."
    )


def catalogue(folder: Path | None = None) -> dict[str, Path]:
    """Return the paths of the authors' editions by file name, in the order of the course.

    These are the shipped lessons and, with `folder`, those added to it or being written in it.
    """
    paths = {path.name: path for path in shipped().glob("*.ipynb")}
    if folder is not None:
        paths |= course.added_lessons(folder)
        for path in folder.glob("[0-9][0-9]-*.ipynb"):
            if (
                path.name not in paths
                and course.original_name(path) == path.name
                and _is_author_edition(path)
            ):
                paths[path.name] = path
    return {name: paths[name] for name in in_course_order(paths)}


def in_course_order(names: Iterable[str]) -> list[str]:
    """Return lessons' file names or numbers in the order of the course; a teacher's own go by number."""
    return sorted(names, key=outline.order_key(shipped()))


def _is_author_edition(path: Path) -> bool:
    """Return whether a notebook has predictions or tasks, but not the recall cell of a learner's copy."""
    with contextlib.suppress(OSError, ValueError, KeyError, TypeError, CommandError):
        notebook = notebook_file.read(path)
        return bool(find_exercises(notebook)) and not any(
            source_of(cell).startswith("%natslab recall  #") for cell in notebook["cells"]
        )
    return False


def selection(folder: Path, problems: list[str] | None = None) -> list[str] | None:
    """Return the file names of the lessons selected for a folder; None for all.

    If the course file is damaged, infers them from the folder's files and adds a sentence to `problems`.
    """
    try:
        return course.read_selection(folder)
    except course.DamagedError as e:
        if problems is not None:
            problems.append(f"{e.what} {e.hint}")
        lessons = catalogue(folder)
        present = [name for name in lessons if (folder / name).exists()]
        return present if 0 < len(present) < len(lessons) else None


def lesson_names(folder: Path, problems: list[str] | None = None) -> list[str]:
    """Return the file names of a folder's lessons: those selected for it, and others with a copy there.

    A damaged course file is described in `problems`.
    """
    chosen = selection(folder, problems)
    return [
        name for name in catalogue(folder) if chosen is None or name in chosen or (folder / name).exists()
    ]


def match_lessons(number: str, names: list[str]) -> list[str]:
    """Return the `names` that a number or prefix such as "1", "01" or "01-pub" matches.

    Raises CommandError if there are none.
    """
    if f"{number}.ipynb" in names:
        return [f"{number}.ipynb"]
    digits, _, rest = number.partition("-")
    matches = [name for name in names if digits and name.startswith(f"{digits.zfill(2)}-{rest}")]
    if not matches:
        raise CommandError(
            (f"There is no lesson {number}." if number else "No lesson number was given."),
            available_hint(sorted({name[:2] for name in names}), 99),
        )
    return matches


def resolve_lesson(number: str, folder: Path | None = None) -> str:
    """Return the file name of the one lesson that a number or prefix matches, in `folder` if given.

    Raises CommandError if there is none, or more than one.
    """
    matches = match_lessons(number, lesson_names(folder) if folder else list(catalogue()))
    if len(matches) > 1:
        stems = " or ".join(name.removesuffix(".ipynb") for name in matches)
        raise CommandError(
            f"More than one lesson name begins with {number}.", f"Specify one of them: {stems}"
        )
    return matches[0]


def find_notebook(notebook: Path) -> Path:
    """Return the absolute path of a notebook, or of the shipped lesson with that file name.

    Raises CommandError, listing the lessons, if there is neither. A book's chapter stands for its source.
    """
    for candidate in (notebook.expanduser(), _shipped_path(notebook)):
        if candidate is not None and candidate.is_file():
            return find_source(candidate.absolute())
    raise CommandError(f"The notebook {notebook} does not exist.", _lessons_hint())


def holds_originals(folder: Path) -> bool:
    """Return whether a folder has the lessons' sources or the book, which no copy may replace."""
    # A learner's folder stays one if somebody puts a later chapter into it.
    candidates = folder.glob("00-*.ipynb" if os.path.exists(folder / MANIFEST) else "[0-9][0-9]-*.ipynb")
    return folder.resolve() == shipped().resolve() or any(map(_is_from_book, candidates))


def _is_from_book(path: Path) -> bool:
    """Return whether a file is a chapter of the book, edited or not."""
    notebook = try_read(path)
    return notebook is not None and book_mark.has_mark(notebook)


def refuse_originals(folder: Path) -> None:
    """Raise CommandError if a folder `holds_originals`."""
    if holds_originals(folder):
        raise CommandError(
            f"{folder} holds natslab's original lessons, so the learners' copies cannot be written there.",
            "Choose another folder.",
        )


def find_source(path: Path) -> Path:
    """Return the shipped source of an unedited chapter of the book; for any other file, its own path."""
    source = _shipped_path(Path(path.name))
    if source and source.is_file() and (notebook := try_read(path)) and book_mark.is_chapter(notebook):
        return source
    return path


def _shipped_path(notebook: Path) -> Path | None:
    """Return a bare file name's path in the shipped folder; None for other paths, or without that folder."""
    try:
        return shipped() / notebook.name if notebook.name == str(notebook) else None
    except CommandError:
        return None


def _lessons_hint() -> str:
    """Return an error hint that lists the shipped lessons."""
    try:
        names = sorted(p.name for p in shipped().glob("*.ipynb"))
    except CommandError:
        names = []
    return f"Lessons: {', '.join(names)}" if names else "Specify a file whose name ends in .ipynb."


def read_author_edition(name: str, folder: Path | None = None) -> dict[str, Any] | None:
    """Return the author's edition of a lesson, with its solutions; None if it is unknown or unreadable."""
    try:
        return notebook_file.read(catalogue(folder)[name])
    except (KeyError, OSError, ValueError, CommandError):
        return None


def try_read(path: Path) -> dict[str, Any] | None:
    """Return the notebook in a file; None if the file is missing, unreadable or damaged."""
    try:
        return notebook_file.read(path)
    except (OSError, ValueError, CommandError):
        return None


def list_outdated(folder: Path, names: Iterable[str] | None = None) -> list[str]:
    """Return the file names of the copies in `folder` that have a newer edition, in the order of the course.

    Only `names` are considered, if given. Links and unreadable files are left out. A copy with other cuts
    than the folder's plan counts too.
    """
    originals, plan, matches = catalogue(folder), course.read_plan(folder), []
    for name in in_course_order(originals.keys() if names is None else originals.keys() & names):
        path = folder / name
        if path.is_symlink() or path.resolve() == originals[name].resolve():
            continue
        copy = try_read(path)
        if copy and not book_mark.has_mark(copy) and (lesson := try_read(originals[name])):
            cuts = read_cuts(cut_sections(lesson, plan.skip[name])) if plan and name in plan.skip else []
            if (read_cuts(copy) or []) != cuts or outdated.is_outdated(copy, lesson):
                matches.append(name)
    return matches


def describe_outdated(folder: Path, kept: Iterable[str]) -> list[str]:
    """Return the lines that name those of the `kept` copies that have a newer edition, and the remedy."""
    names = list_outdated(folder, kept)
    if not names:
        return []
    reset = command("natslab lessons", folder, flags=f"--reset {names[0].removesuffix('.ipynb')}")
    return [
        *(f"Has a newer edition: {name}" for name in names),
        f"To get {'it' if len(names) == 1 else 'one'} and keep your copy as {BACKUP_PREFIX}-N-NAME, "
        f"use the course page, or run: {reset}",
    ]


def shipped_lessons_with_cell(source: str) -> list[dict[str, Any]]:
    """Return the author's editions of the shipped lessons that have a cell with this source."""
    source = source.strip()
    line = json.dumps(source.partition("\n")[0], ensure_ascii=False)[1:-1].encode(errors="replace")
    candidates = (try_read(path) for path in shipped().glob("*.ipynb") if line in path.read_bytes())
    return [
        lesson
        for lesson in candidates
        if lesson and any(source_of(cell).strip() == source for cell in lesson["cells"])
    ]


def shipped_lessons_with_prediction(prediction: str) -> list[dict[str, Any]]:
    """Return the author's editions of the shipped lessons that have a prediction of this name."""
    line = f"%%natslab predict {prediction}\\n".encode()  # as JSON has it; parsing every lesson would be slow
    return [notebook_file.read(path) for path in shipped().glob("*.ipynb") if line in path.read_bytes()]


def lesson_with_prediction(number: str, prediction: str, folder: Path | None = None) -> dict[str, Any]:
    """Return the author's edition of the lesson `number` that has `prediction`, or an empty notebook."""
    for name in catalogue(folder):
        notebook = read_author_edition(name, folder) if name[:2] == number else None
        if notebook is not None and find_prediction(notebook, prediction)[0]:
            return notebook
    return {"cells": []}


def lay_out(source: Path, folder: Path, problems: list[str] | None = None) -> list[str]:
    """Copy the learner's editions of the lessons in `source` into `folder`; return the names left untouched.

    A copy that the user has changed or run is never overwritten; those are returned. An unchanged copy is
    updated, or removed if it is not selected for the folder. Damaged files are skipped and described in
    `problems`. After a CommandError no file has changed.
    """
    problems = [] if problems is None else problems
    try:
        refuse_originals(folder)
        folder.mkdir(parents=True, exist_ok=True)
        with writing_together() as batch:
            return stage_copies(batch, source, folder, selection(folder, problems), {}, problems)
    except OSError as e:
        raise CommandError(
            f"The lessons cannot be copied to {folder}: {e.strerror}.",
            "To use another folder, run: natslab lab --folder DIR",
        ) from None


def stage_copies(
    batch: Batch,
    source: Path,
    folder: Path,
    chosen: list[str] | None,
    added: Mapping[str, bytes],
    problems: list[str],
) -> list[str]:
    """Put the changes of `lay_out` into `batch`, and return the names of the copies that the user changed.

    `chosen` are the selected lessons (None: all). `added` has the authors' editions, by file name, that the
    same batch adds to the folder. Raises OSError. Damaged files are described in `problems`. The batch also
    gets the new manifest and the course's outline.
    """
    copied = _read_manifest(folder, problems)
    plan = course.read_plan(folder)
    kept = []
    editions: dict[str, dict[str, Any]] = {}
    originals = {path.name: path for path in source.glob("*.ipynb")} | course.added_lessons(folder)
    for name in sorted({*originals, *added}):
        target = folder / name
        try:
            fresh = None
            if chosen is None or name in chosen:
                fresh = _fresh_copy(name, chosen, {**originals, **added}, plan)
                editions[name] = json.loads(fresh)
            content = _read_content(target) if target.exists() else None
        except CommandError as e:
            problems.append(f"{e.what} {e.hint}")
            continue
        if target.is_symlink():  # natslab makes no links
            kept.append(name)
            continue
        # A truncated copy holds nothing that a complete one lacks.
        if content is not None and not (fresh and fresh.startswith(content) and _is_damaged(content)):
            digest = digest_notebook(content)
            if fresh is not None and digest == digest_notebook(fresh):
                copied[name] = digest
                continue
            proof = functools.partial(_is_pristine, name, copied.get(name), originals, fresh)
            if not may_replace(target, proof=proof):
                kept.append(name)
                if _is_damaged(content):
                    problems.append(
                        f"{target} is damaged. Get a new copy: natslab lessons DIR --reset {name}"
                    )
                continue
        if fresh is not None:
            batch.write(target, fresh)
            copied[name] = digest_notebook(fresh)
        elif content is not None:
            batch.remove(target)
            copied.pop(name, None)
    _write_manifest(batch, folder, copied)
    batch.write(folder / outline.FILE, msgspec.json.encode(outline.build_outline(source, editions, plan)))
    return kept


def _is_pristine(
    name: str, recorded: str | None, originals: Mapping[str, Path], fresh: bytes | None, content: bytes
) -> bool:
    """Return whether a copy was neither changed nor run. `fresh` is None if its lesson is not selected."""
    if _has_run(content):
        return False
    if is_unchanged(content, recorded, fresh):
        return True
    with contextlib.suppress(CommandError, KeyError):
        return fresh is None and is_unchanged(content, recorded, _fresh_copy(name, None, originals, None))
    return False


def reset_lesson(target: Path) -> Path | None:
    """Replace a learner's copy with a fresh one, update the manifest, and return the backup's path.

    The old work is saved as `mine-N-<name>`. Returns None if the copy was missing or unchanged. Raises
    CommandError if there is no such lesson, if `target` is an original or in the book, or if writing fails.
    """
    originals = catalogue(target.parent)
    lesson = originals.get(course.original_name(target))
    if lesson is None:
        raise CommandError(
            f"There is no lesson {target.name}.",
            "Specify a lesson by its number, for example: %natslab lesson 01",
        )
    if target.resolve() == lesson.resolve() or _is_from_book(target) or holds_originals(target.parent):
        raise CommandError(
            f"{target.name} is natslab's original lesson, not your own copy.",
            "To create and open your own copies of the lessons, run: natslab lab",
        )
    fresh = _fresh_copy(lesson.name, selection(target.parent), originals, course.read_plan(target.parent))
    backup = None
    try:
        with writing_together() as batch:
            if target.exists() and (content := _read_content(target)) != fresh:
                backup = backup_path(target)
                batch.write(backup, content)
            batch.write(target, fresh)
            _write_manifest(
                batch,
                target.parent,
                {**_read_manifest(target.parent, []), target.name: digest_notebook(fresh)},
            )
    except OSError as e:
        raise CommandError(
            f"{target} cannot be written: {e.strerror}.", "Check the free disk space and permissions."
        ) from None
    return backup


def backup_path(target: Path, reserved: Container[Path] = ()) -> Path:
    """Return the first path `mine-N-<name>` beside `target` that is neither in use nor `reserved`."""
    number = 1
    while True:
        backup = target.with_name(f"{BACKUP_PREFIX}-{number}-{target.name}")
        if backup not in reserved and not os.path.lexists(backup):
            return backup
        number += 1


def is_untouched(folder: Path, name: str, content: bytes) -> bool:
    """Return whether the file `name` in `folder`, with this content, holds no work of the learner.

    That is a lesson's copy that was neither changed nor run, or a file that is shipped with the lessons.
    """
    with contextlib.suppress(OSError, ValueError):
        if (shipped() / name).is_file() and read_bytes(shipped() / name) == content:
            return True
        if course.LESSON_NAME.fullmatch(name) and not _is_damaged(content):
            return _is_pristine(name, _read_manifest(folder, []).get(name), catalogue(folder), None, content)
    return False


def opens_on_course(folder: Path) -> bool:
    """Return whether a teacher selected or added the folder's lessons, or a learner has worked on them.

    If the folder's plan begins with the playground, only the learner's work counts.
    """
    try:
        plan = course.read_plan(folder)
        is_teachers = course.read_selection(folder) is not None or course.added_lessons(folder)
        if is_teachers and not (plan and plan.playground):
            return True
        copies = (path for path in folder.glob("*.ipynb") if course.LESSON_NAME.fullmatch(path.name))
        return bool(progress.read_records(folder)) or not all(
            is_untouched(folder, path.name, _read_content(path)) for path in copies
        )
    except (CommandError, OSError):  # a new folder has no damaged files
        return True


def _read_content(path: Path) -> bytes:
    """Return a file's bytes. Raises CommandError if it is unreadable or too large."""
    with explaining_read_errors(path, "Move the file out of the lessons folder, then try again."):
        return read_bytes(path)


def _has_run(content: bytes) -> bool:
    """Return whether a notebook records that a cell has run, even if its outputs were cleared."""
    try:
        return bool(notebook_file.cells_run(notebook_file.parse(content)))
    except ValueError:
        return False


def _is_damaged(content: bytes) -> bool:
    """Return whether `content` cannot be parsed as a notebook."""
    try:
        notebook_file.parse(content)
    except ValueError:
        return True
    return False


def _read_manifest(folder: Path, problems: list[str]) -> dict[str, str]:
    """Return each lesson's digest at the time it was copied; {} if the manifest is missing or damaged.

    Damage is described in `problems`.
    """
    try:
        return dict(read_json(folder / MANIFEST, MB).items())
    except FileNotFoundError:
        return {}
    except (OSError, ValueError, AttributeError):
        problems.append(
            f"{folder / MANIFEST} was damaged and has been rebuilt. Copies that differ from the original "
            "lesson were kept."
        )
        return {}


def _write_manifest(batch: Batch, folder: Path, copied: dict[str, str]) -> None:
    """Add the folder's manifest, with these digests by file name, to `batch`."""
    batch.write(folder / MANIFEST, json.dumps(copied, indent=1, sort_keys=True))


def _next_link(name: str, chosen: list[str], link: str, originals: Mapping[str, Path | bytes]) -> str:
    """Return the "Next" link of the lesson `name`, pointing to the next chosen lesson, or a closing line.

    `link`, the present one, is kept if it points there already.
    """
    ordered = in_course_order({name, *chosen})
    following = dict(pairwise(ordered)).get(name)
    if following is None:
        return "**This was the last lesson of your course.**"
    if f"({following})" in link:
        return link
    try:
        notebook = notebook_file.parse(_read_original(originals[following]))
        title = outline.title_of(following, learner_edition(notebook))
    except (KeyError, ValueError, CommandError):  # reported when that lesson is copied
        title = outline.title_of(following, {"cells": []})
    return f"**Next:** [{following[:2]} {re.sub(r'[][]', '', title)}]({following})"


def _read_original(original: Path | bytes) -> bytes:
    """Return the content of an author's edition, given as a file or as its content. Raises CommandError."""
    return original if isinstance(original, bytes) else _read_content(original)


def _fresh_copy(
    name: str, chosen: list[str] | None, originals: Mapping[str, Path | bytes], plan: course.Plan | None
) -> bytes:
    """Return the file content of the learner's edition of `name`, one of the authors' editions `originals`.

    Links to lessons that are not `chosen` are adjusted. Raises CommandError if the file is damaged, because a
    plain copy would give away its solutions. The copy has time estimates, its original name and its
    edition in the metadata, and lacks the sections that `plan` cuts.
    """

    def annotate(edition: dict[str, Any]) -> dict[str, Any]:
        return with_minutes(edition if plan is None else cut_sections(edition, plan.skip.get(name, [])))

    original = originals[name]
    content = _read_original(original)
    try:
        lesson = notebook_file.parse(content)
        notebook = learner_edition(lesson, annotate)
    except (ValueError, CommandError) as e:
        reason = e.what if isinstance(e, CommandError) else f"{e}."
        raise CommandError(
            f"{original if isinstance(original, Path) else name} is damaged and was not copied: {reason}",
            "To add the lesson again, run: natslab lessons DIR --add FILE",
        ) from None
    metadata = notebook.setdefault("metadata", {}).setdefault("natslab", {})
    metadata["lesson"] = name  # identifies the lesson after a rename
    metadata[outdated.EDITION_KEY] = outdated.digest_edition(lesson)
    metadata.pop("ran", None)  # the author's progress
    metadata.pop("finished_earlier", None)
    for cell in notebook["cells"]:
        if chosen is not None and cell["cell_type"] == "markdown":
            cell["source"] = _LINK.sub(
                lambda link: link[0] if link[2] in chosen else f"{link[1]} (not in this course)",
                NEXT_LINK.sub(lambda link: _next_link(name, chosen, link[0], originals), source_of(cell)),
            )
    return (json.dumps(notebook, indent=1, ensure_ascii=False) + "\n").encode(errors="replace")
