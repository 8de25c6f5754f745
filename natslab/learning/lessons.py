"""The lessons: where they are, and the copies that a learner writes in."""

from __future__ import annotations

import contextlib
import hashlib
import json
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from natslab._util.files import MB, Batch, LimitError, read_bytes, read_json, writing_together
from natslab._util.text import available
from natslab.errors import CommandError
from natslab.learning import course, notebook_file
from natslab.learning.editions import RECALL, asked, bet_of, learners, source_of
from natslab.learning.sections import with_minutes

MANIFEST = ".natslab-lessons.json"
KEPT = "mine"  # what the name of a lesson begins with that was started over

_NEXT = re.compile(r"\*\*Next:\*\* \[[^]]*\]\([^)]*\)")
_LINK = re.compile(rf"\[([^\]]+)\]\(({course.NAME.pattern})(?:#[^)]*)?\)")


def shipped() -> Path:
    """The folder of the lessons: in the installed package, or beside it in a checkout."""
    here = Path(__file__).resolve().parents[1]
    for folder in (here / "notebooks", here.parent / "notebooks"):
        if folder.is_dir():
            return folder
    raise CommandError(
        "The lessons are not installed.", "Reinstall natslab: pip install --force-reinstall natslab"
    )


def catalogue(folder: Path | None = None) -> dict[str, Path]:
    """The authors' editions by file name: those shipped, added to the folder, and being written in it."""
    found = {path.name: path for path in shipped().glob("*.ipynb")}
    if folder is not None:
        found |= course.added(folder)
        for path in folder.glob("[0-9][0-9]-*.ipynb"):
            if path.name not in found and course.name_of(path) == path.name and _is_authors(path):
                found[path.name] = path
    return dict(sorted(found.items()))


def _is_authors(path: Path) -> bool:
    with contextlib.suppress(OSError, ValueError, KeyError, TypeError, CommandError):
        book = notebook_file.read(path)
        return bool(asked(book)) and not any(source_of(cell) == RECALL for cell in book["cells"])
    return False


def selection(folder: Path, problems: list[str] | None = None) -> list[str] | None:
    """The lessons chosen for a folder, as `course.chosen`.

    If that record is damaged, returns the lessons that are in the folder and adds a sentence to `problems`.
    """
    try:
        return course.chosen(folder)
    except course.DamagedError as e:
        if problems is not None:
            problems.append(f"{e.what} {e.hint}")
        known = catalogue(folder)
        present = [name for name in known if (folder / name).exists()]
        return present if 0 < len(present) < len(known) else None


def listed(folder: Path, problems: list[str] | None = None) -> list[str]:
    """The file names of a folder's lessons: those chosen for it, and others that somebody works in."""
    chosen = selection(folder, problems)
    return [
        name for name in catalogue(folder) if chosen is None or name in chosen or (folder / name).exists()
    ]


def matching(number: str, names: list[str]) -> list[str]:
    """The file names that "1", "01" or "01-pub" means. Raises CommandError when there is none."""
    if f"{number}.ipynb" in names:
        return [f"{number}.ipynb"]
    digits, _, rest = number.partition("-")
    found = [name for name in names if digits and name.startswith(f"{digits.zfill(2)}-{rest}")]
    if not found:
        raise CommandError(
            f"There is no lesson {number or 'without a number'}.",
            available(dict.fromkeys(name[:2] for name in names), 99),
        )
    return found


def named(number: str, folder: Path | None = None) -> str:
    """The file name of the lesson with that number or, where two share one, more of its name.

    Raises CommandError when there is none, or more than one.
    """
    found = matching(number, listed(folder) if folder else list(catalogue()))
    if len(found) > 1:
        stems = " or ".join(name.removesuffix(".ipynb") for name in found)
        raise CommandError(f"More than one lesson begins with {number}.", f"Say which: {stems}")
    return found[0]


def find(notebook: Path) -> Path:
    """The notebook of that path, or the lesson of that name. Raises CommandError with their names."""
    for candidate in (notebook.expanduser(), _lesson(notebook)):
        if candidate is not None and candidate.is_file():
            return candidate.absolute()
    raise CommandError(f"There is no notebook {notebook}.", _lessons_hint())


def _lesson(notebook: Path) -> Path | None:
    try:
        return shipped() / notebook.name if notebook.name == str(notebook) else None
    except CommandError:
        return None


def _lessons_hint() -> str:
    try:
        names = sorted(p.name for p in shipped().glob("*.ipynb"))
    except CommandError:
        names = []
    return f"Lessons: {', '.join(names)}" if names else "Name a file that ends in .ipynb."


def authors(name: str, folder: Path | None = None) -> dict[str, Any] | None:
    """The author's edition of a lesson, with its solutions; None when there is no such lesson."""
    try:
        return notebook_file.read(catalogue(folder)[name])
    except (KeyError, OSError, ValueError, CommandError):
        return None


def asking(number: str, bet: str, folder: Path | None = None) -> dict[str, Any]:
    """The lesson of that number that asks for the bet; one without cells when there is none any more."""
    for name in catalogue(folder):
        book = authors(name, folder) if name[:2] == number else None
        if book is not None and bet_of(book, bet)[0]:
            return book
    return {"cells": []}


def lay_out(source: Path, folder: Path, problems: list[str] | None = None) -> list[str]:
    """Copy the lessons into the person's folder, in the learner's edition; returns those that were kept.

    A lesson that the person has changed, or runs with stored results, is never written over. One
    that is as it was copied is brought up to date, or taken away when it is not chosen for the folder.
    Damaged files are skipped and described in `problems`. After a CommandError no file has changed.
    """
    problems = [] if problems is None else problems
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with writing_together() as batch:
            return stage_copies(batch, source, folder, selection(folder, problems), {}, problems)
    except OSError as e:
        raise CommandError(
            f"The lessons cannot be copied to {folder}: {e.strerror}.",
            "Choose another folder: natslab lab --folder DIR",
        ) from None


def stage_copies(
    batch: Batch,
    source: Path,
    folder: Path,
    chosen: list[str] | None,
    added: Mapping[str, bytes],
    problems: list[str],
) -> list[str]:
    """Put the changes of `lay_out` into `batch`, and return the lessons that are kept. Raises OSError.

    `added` has the authors' editions, by file name, that the same batch adds to the folder.
    """
    copied = _copied(folder, problems)
    kept = []
    originals = {path.name: path for path in source.glob("*.ipynb")} | course.added(folder)
    for name in sorted({*originals, *added}):
        target = folder / name
        try:
            fresh = None
            if chosen is None or name in chosen:
                fresh = _fresh(originals.get(name, target), chosen, added.get(name))
            content = _content(target) if target.exists() else None
        except CommandError as e:
            problems.append(f"{e.what} {e.hint}")
            continue
        # A copy that was cut off holds nothing that a whole one lacks.
        if content is not None and not (fresh and fresh.startswith(content) and _is_damaged(content)):
            digest = _digest(content)
            if fresh is not None and digest == _digest(fresh):
                copied[name] = digest
                continue
            if copied.get(name) not in (digest, hashlib.sha256(content).hexdigest()):
                kept.append(name)
                if _is_damaged(content):
                    problems.append(
                        f"{target} is damaged. Get a new copy: natslab lessons DIR --reset {name}"
                    )
                continue
        if fresh is not None:
            batch.write(target, fresh)
            copied[name] = _digest(fresh)
        elif content is not None:
            batch.remove(target)
            copied.pop(name, None)
    _note(batch, folder, copied)
    return kept


def start_over(target: Path) -> Path | None:
    """Put the lesson back as it came; returns where what was written is kept, None when nothing was.

    Raises CommandError when there is no such lesson, or it cannot be written.
    """
    lesson = catalogue(target.parent).get(course.name_of(target))
    if lesson is None:
        raise CommandError(f"There is no lesson {target.name}.", "Name one by its number: %natslab lesson 01")
    if target.resolve() == lesson.resolve():
        raise CommandError(
            f"{target.name} is the author's edition.", "Work in a copy of your own: natslab lab"
        )
    fresh = _fresh(lesson, selection(target.parent))
    kept = None
    try:
        with writing_together() as batch:
            if target.exists() and (content := _content(target)) != fresh:
                kept = _free(target)
                batch.write(kept, content)
            batch.write(target, fresh)
            _note(batch, target.parent, {**_copied(target.parent, []), target.name: _digest(fresh)})
    except OSError as e:
        raise CommandError(
            f"{target} cannot be written: {e.strerror}.", "Check the free disk space and permissions."
        ) from None
    return kept


def _free(target: Path) -> Path:
    number = 1
    while (kept := target.with_name(f"{KEPT}-{number}-{target.name}")).exists():
        number += 1
    return kept


def _content(path: Path) -> bytes:
    try:
        return read_bytes(path)
    except (OSError, LimitError) as e:
        reason = e.strerror if isinstance(e, OSError) else e
        raise CommandError(f"{path} cannot be read: {reason}.", "Move it out of the folder.") from None


def _is_damaged(content: bytes) -> bool:
    try:
        notebook_file.parse(content)
    except ValueError:
        return True
    return False


def _copied(folder: Path, problems: list[str]) -> dict[str, str]:
    """The digest of each lesson as it was copied, from the manifest."""
    try:
        return dict(read_json(folder / MANIFEST, MB).items())
    except FileNotFoundError:
        return {}
    except (OSError, ValueError, AttributeError):
        problems.append(
            f"{folder / MANIFEST} was damaged and is rebuilt. Copies that differ from their lesson are kept."
        )
        return {}


def _note(batch: Batch, folder: Path, copied: dict[str, str]) -> None:
    batch.write(folder / MANIFEST, json.dumps(copied, indent=1, sort_keys=True))


def _digest(content: bytes) -> str:
    """Of the cells alone: JupyterLab writes a notebook in its own way as soon as it is open for a while.

    Earlier releases noted the digest of the file.
    """
    try:
        cells = [
            [cell["cell_type"], source_of(cell), cell.get("outputs", [])]
            for cell in notebook_file.parse(content)["cells"]
        ]
    except ValueError:
        return hashlib.sha256(content).hexdigest()
    return hashlib.sha256(json.dumps(cells, sort_keys=True).encode()).hexdigest()


def _next(name: str, chosen: list[str], link: str) -> str:
    """The link at the end of a lesson, to the next of those that were chosen."""
    then = min((one for one in chosen if one > name), default=None)
    if then is None:
        return "**This was the last lesson of your course.**"
    title = then.removesuffix(".ipynb").replace("-", " ")
    return link if f"({then})" in link else f"**Next:** [{title}]({then})"


def _fresh(lesson: Path, chosen: list[str] | None, content: bytes | None = None) -> bytes:
    """The learner's edition of the author's file `lesson`, or of `content` in its place.

    Raises CommandError if it is damaged: a copy as it is would give away its solutions.
    """
    content = _content(lesson) if content is None else content
    try:
        notebook = learners(notebook_file.parse(content), with_minutes)
    except (ValueError, CommandError) as e:
        reason = e.what if isinstance(e, CommandError) else f"{e}."
        raise CommandError(
            f"{lesson} is damaged and was not handed out: {reason}",
            "Add it again: natslab lessons DIR --add FILE",
        ) from None
    ours = notebook.setdefault("metadata", {}).setdefault("natslab", {})
    ours["lesson"] = lesson.name  # it stays this lesson under another name
    ours.pop("ran", None)  # how far its author came
    for cell in notebook["cells"]:
        if chosen is not None and cell["cell_type"] == "markdown":
            cell["source"] = _LINK.sub(
                lambda link: link[0] if link[2] in chosen else f"{link[1]} (not in this course)",
                _NEXT.sub(lambda link: _next(lesson.name, chosen, link[0]), source_of(cell)),
            )
    return (json.dumps(notebook, indent=1, ensure_ascii=False) + "\n").encode(errors="replace")
