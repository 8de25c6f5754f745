"""A full disk leaves a course folder unchanged, and a damaged file does not affect the other files."""

from __future__ import annotations

from pathlib import Path

import pytest

from natslab.course.lessons import course, lessons
from tests.kit.disk import full_disk, snapshot
from tests.kit.systems import posix_only
from tests.kit.terminal import Typed

FIRST = Path("w/00-meet-the-lab.ipynb")
DAMAGE = pytest.mark.parametrize(
    "damage",
    [b"", b"[]", b"[" * 100_000, b'{"cells": [1], "format": 1, "only": "00"', b"\xff\0"],
    ids=["empty", "list", "deep", "cut", "binary"],
)


def numbers() -> list[str]:
    return sorted(path.name[:2] for path in Path("w").glob("[0-9]*.ipynb"))


@pytest.mark.parametrize("options", ["--only 01,02", "--reset 00"])
@posix_only
def test_full_disk_leaves_the_folder_as_it_was(typed: Typed, options: str) -> None:
    typed("natslab lessons w --only 00,01")
    FIRST.write_bytes(FIRST.read_bytes().replace(b"%natslab up", b"mine"))
    before = snapshot(Path("w"))
    with full_disk(2000):
        output = typed(f"natslab lessons w {options}", 1)
    assert "too large" in output and snapshot(Path("w")) == before


def test_truncated_copy_is_replaced_unless_edited(typed: Typed) -> None:
    typed("natslab lessons w --only 00")
    whole = FIRST.read_bytes()
    FIRST.write_bytes(whole[:999])
    typed("natslab lessons w")
    assert FIRST.read_bytes() == whole
    FIRST.write_bytes(whole[:999] + b"mine")
    assert "damaged" in typed("natslab lessons w", 1) and FIRST.read_bytes().endswith(b"mine")
    typed("natslab lessons w --reset 00")
    assert FIRST.read_bytes() == whole


@DAMAGE
def test_damaged_manifest_is_rebuilt(typed: Typed, damage: bytes) -> None:
    typed("natslab lessons w --only 00,01")
    Path("w", lessons.MANIFEST).write_bytes(damage)
    assert lessons.MANIFEST in typed("natslab lessons w --only 00,01", 1)
    typed("natslab lessons w --only 01")
    assert numbers() == ["01"]


@DAMAGE
def test_damaged_course_file_keeps_the_present_lessons(typed: Typed, damage: bytes) -> None:
    typed("natslab lessons w --only 00")
    Path("w", course.FILE).write_bytes(damage)
    assert course.FILE in typed("natslab lessons w", 1)
    assert numbers() == ["00"] and lessons.lesson_names(Path("w")) == [FIRST.name]
    assert Path("w", course.FILE).read_bytes() == damage
    typed("natslab lessons w --only 01")
    assert numbers() == ["01"]


@DAMAGE
def test_damaged_authors_edition_is_not_distributed(typed: Typed, damage: bytes) -> None:
    Path("w", course.ADDED_FOLDER).mkdir(parents=True)
    Path("w", course.ADDED_FOLDER, "80-a.ipynb").write_bytes(damage)
    assert "80-a.ipynb" in typed("natslab lessons w --only 00,80", 1)
    assert numbers() == ["00"]


@DAMAGE
def test_summary_skips_a_damaged_notebook(typed: Typed, damage: bytes) -> None:
    typed("natslab lessons w --only 01")
    Path("w/60-a.ipynb").write_bytes(damage)
    assert "60-a.ipynb" in typed("natslab summary w -o sheet.md", 1)
    assert "nats pub" in Path("sheet.md").read_text(encoding="utf-8")
