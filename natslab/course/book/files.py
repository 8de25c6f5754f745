"""Generate the files of the book from natslab's own lessons."""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Any

import nbformat

from natslab._util.files import write_atomic
from natslab.course.book.chapter import build_chapter
from natslab.course.book.contents import write_contents
from natslab.course.book.pictures import remove_pictures, restore_pictures
from natslab.course.lessons import notebook_file
from natslab.course.lessons.outline import build_outline

_COPIED = "sanitize.cfg"  # commands of earlier releases name it


def read_illustrated(source: Path, book: Path) -> dict[str, Any]:
    """Return the lesson in the file `source`, with the pictures that the folder `book` has for it."""
    lesson = notebook_file.read(source)
    with contextlib.suppress(FileNotFoundError):
        restore_pictures(lesson, notebook_file.read(book / source.name))
    return lesson


def build_book(sources: Path, book: Path) -> dict[Path, str]:
    """Return the text of each file of the folder `book`, and of each lesson in `sources` without pictures."""
    lessons = {path.name: read_illustrated(path, book) for path in sorted(sources.glob("*.ipynb"))}
    texts: dict[str, str] = {}
    for name, lesson in lessons.items():
        texts[name] = _format(chapter := build_chapter(name, lesson, texts))
        remove_pictures(lesson, chapter)
    texts["README.md"] = write_contents(build_outline(sources, lessons))
    texts[_COPIED] = (sources / _COPIED).read_text(encoding="utf-8")
    return {book / name: text for name, text in texts.items()} | {
        sources / name: _format(lesson) for name, lesson in lessons.items()
    }


def write_book(sources: Path, book: Path) -> list[Path]:
    """Bring the book up to date, and move newly stored pictures into it. Return the files that changed."""
    files = build_book(sources, book)
    changed = [
        path for path, text in files.items() if not path.exists() or path.read_bytes() != text.encode()
    ]
    for path in changed:  # the book comes first, so that an interruption loses no picture
        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomic(path, files[path].encode())
    return changed


def _format(notebook: dict[str, Any]) -> str:
    return f"{nbformat.writes(nbformat.from_dict(notebook))}\n"  # type: ignore[no-untyped-call]
