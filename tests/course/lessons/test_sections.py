"""A section's duration is estimated from its contents, and appears in the learner's edition."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from natslab.course.lessons import copy_digests, editions, lessons, outdated, sections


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


def test_copy_stores_its_minutes_and_labels_only_optional_sections() -> None:
    made = sections.with_minutes(OWN)
    assert [section["minutes"] for section in made["metadata"]["natslab"]["sections"]] == [2, 1, 3]
    assert made["cells"][1] == OWN["cells"][1]
    assert made["cells"][2]["source"].split()[360:] == [
        "##",
        "Gate",
        "##",
        "Your",
        "turn",
        "*Optional*",
        "Park.",
    ]
    assert sections.with_minutes(made) == made


def test_copies_with_minutes_below_headings_keep_their_work_and_edition(tmp_path: Path) -> None:
    mine = tmp_path / "mine"
    untouched, changed, cleared = paths = [mine / f"6{number}-a.ipynb" for number in range(3)]
    for path in paths:
        (tmp_path / path.name).write_text(json.dumps(OWN))
    lessons.lay_out(tmp_path, mine)
    fresh = untouched.read_bytes()
    earlier = fresh.replace(b"*Optional*", b"*About 3 min*")
    (mine / lessons.MANIFEST).write_text(
        json.dumps({path.name: copy_digests.digest_notebook(earlier) for path in paths})
    )
    untouched.write_bytes(earlier)
    changed.write_bytes(edited := earlier.replace(b"x = 1", b"x = 2"))
    cleared.write_bytes(run := earlier.replace(b'"lesson":', b'"ran": ["62-x"], "lesson":'))
    assert lessons.lay_out(tmp_path, mine) == [changed.name, cleared.name]
    assert [path.read_bytes() for path in paths] == [fresh, edited, run]
    assert not outdated.is_outdated(json.loads(edited), OWN)
