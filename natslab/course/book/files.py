"""Generate all files of the book from natslab's own lessons."""

from __future__ import annotations

import nbformat

from natslab.course.book.chapter import build_chapter
from natslab.course.book.contents import write_contents
from natslab.course.lessons import lessons, notebook_file
from natslab.course.lessons.outline import build_outline


def build_book() -> dict[str, str]:
    """Return the text of the chapters, their support files and the table of contents, by relative path."""
    sources = {name: notebook_file.read(path) for name, path in lessons.catalogue().items()}
    files: dict[str, str] = {}
    for name, lesson in sources.items():
        chapter = nbformat.from_dict(build_chapter(name, lesson, files))  # type: ignore[no-untyped-call]
        files[name] = f"{nbformat.writes(chapter)}\n"  # type: ignore[no-untyped-call]
    return files | {"README.md": write_contents(build_outline(lessons.shipped(), sources))}
