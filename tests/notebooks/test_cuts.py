"""A lesson still passes without its skippable sections, whether one or all of them are skipped."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from natslab.course.lessons import editions, lessons
from natslab.course.lessons.sections import sections
from tests.kit.learner import Learner


def cuts() -> Iterator[object]:
    for path in sorted(lessons.shipped().glob("*.ipynb")):
        titles = [one.title for one in sections(json.loads(path.read_bytes())) if one.skippable]
        if titles:
            yield pytest.param(path.name, titles, id=f"{path.stem}-together")
        if len(titles) > 1:
            for title in titles:
                yield pytest.param(path.name, [title], id=f"{path.stem}-{title}")


@pytest.mark.soak  # `make gate` covers the 90-minute workshop's cuts: test_workshop.py
@pytest.mark.parametrize(("name", "titles"), list(cuts()))
def test_lesson_passes_without_skippable_sections(name: str, titles: list[str], tmp_path: Path) -> None:
    book = editions.learner_edition(json.loads((lessons.shipped() / name).read_bytes()))
    (tmp_path / name).write_text(json.dumps(book), encoding="utf-8")
    Learner(tmp_path).play(name, skip=titles)
