"""A section's duration is estimated from its contents, and appears in the learner's edition."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from natslab.learning import editions, lessons, sections
from tests.kit.wording import mentions


def cell(kind: str, source: str, *tags: str) -> dict[str, Any]:
    return {"cell_type": kind, "source": source, "metadata": {"tags": list(tags)}}


OWN = {
    "cells": [
        cell("code", "x = 1"),
        cell("markdown", "# Garage\n\n```\n# a comment\n```\n### Small"),
        cell("markdown", "word " * 360 + "\n## Gate\n## Your turn\nPark.", "skippable"),
        cell("code", f"{editions.BEGIN}\n{'unread ' * 500}\n{editions.END}"),
        cell("raw", "unread " * 500, "wrong"),
        cell("code", "%%natslab check parked\nassert x"),
    ]
}


def test_section_extends_to_the_next_heading() -> None:
    assert [(one.title, one.minutes, one.skippable, one.code) for one in sections.sections(OWN)] == [
        ("Garage", 2, False, [0]),
        ("Gate", 1, False, []),
        ("Your turn", 3, True, [3, 5]),
    ]


def test_minutes_are_inserted_only_once(snapshot) -> None:
    made = sections.with_minutes(OWN)
    first, second = (one["source"] for one in made["cells"][1:3])
    assert mentions(first, "2 min", "6 min", 3)
    assert mentions(second, "1 min", "3 min")
    assert f"{first}\n{second}".replace("word ", "") == snapshot
    assert sections.with_minutes(made) == made


def test_new_estimates_update_only_unedited_copies(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    mine = tmp_path / "mine"
    untouched, changed = mine / "60-a.ipynb", mine / "61-b.ipynb"
    for path in untouched, changed:
        (tmp_path / path.name).write_text(json.dumps(OWN))
    lessons.lay_out(tmp_path, mine)
    changed.write_bytes(written := changed.read_bytes().replace(b"x = 1", b"x = 2"))
    monkeypatch.setattr(sections, "TASK_TIME", 600)
    assert lessons.lay_out(tmp_path, mine) == [changed.name]
    assert b"About 10 min" in untouched.read_bytes()
    assert changed.read_bytes() == written
