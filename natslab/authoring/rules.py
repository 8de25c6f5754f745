"""What makes a notebook a lesson: its name, the ids and tags of its cells, distinct bets and tasks."""

from __future__ import annotations

import secrets
from collections import Counter
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from natslab.authoring import execute as books
from natslab.errors import CommandError
from natslab.learning import course, editions, lessons


def check_name(name: str) -> None:
    """Raises CommandError unless a lesson of one's own can have this file name."""
    if not course.NAME.fullmatch(name):
        raise CommandError(
            f"{name} is no name for a lesson.",
            "Call it by two digits and words, with hyphens between them: 60-parking-garage.ipynb",
        )
    if name in lessons.catalogue():
        raise CommandError(f"natslab has a lesson {name} already.", "Give yours another name.")


def read(path: Path) -> Any:
    """The author's edition in a file, with the ids and tags that cells added in Jupyter lack.

    Raises CommandError when no learner's edition can be made of it.
    """
    book = books.read(path)
    try:
        editions.learners(book)
    except CommandError as e:
        raise CommandError(f"{path.name}: {e.what}", e.hint) from None
    for (kind, name), times in Counter((one.kind, one.id) for one in editions.asked(book)).items():
        if times > 1:
            raise CommandError(f"{path.name} has {times} {kind}s called {name}.", "Give each its own name.")
    number = path.name[:3] if course.NAME.fullmatch(path.name) else ""
    book.nbformat_minor = max(book.nbformat_minor, 5)  # the first with ids
    for cell in book.cells:
        if not cell.setdefault("id", secrets.token_hex(4)).startswith(number):
            cell.id = f"{number}{cell.id}"[:64]  # the panel counts cells by it
        tags = editions.tags_of(cell)
        if cell.source.startswith("%%natslab proves") and editions.CHECK not in tags:
            cell.metadata.tags = [*tags, editions.CHECK]
    return book


def check_distinct(name: str, book: Any, others: Mapping[str, Path]) -> None:
    """Raises CommandError when progress, which goes by a lesson's number, would mix it up with another."""
    mine = {(one.kind, one.id) for one in editions.asked(book)}
    for other, path in others.items():
        if other == name or other[:2] != name[:2]:
            continue
        try:
            asked = editions.asked(books.read(path))
        except CommandError:
            continue  # it is reported when the copies are made
        for one in asked:
            if (one.kind, one.id) in mine:
                raise CommandError(
                    f"{name} and {other} have the same number, and both a {one.kind} called {one.id}.",
                    f"Give your {one.kind} another name, or your lesson another number.",
                )
