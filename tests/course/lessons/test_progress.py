"""The progress file is append-only, and stays readable when it is damaged."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from natslab.course.lessons import progress
from natslab.course.lessons.progress import FILE, Record
from natslab.errors import CommandError


def prediction(right: bool, name: str = "copies") -> Record:
    return Record("01", "bet", name, right, "How many?", choice="1", seen="The server sent 5.")


def test_latest_answer_determines_a_predictions_standing(tmp_path: Path) -> None:
    for right in (False, True, False):
        assert progress.append_record(tmp_path, prediction(right)) == ""
    assert progress.append_record(tmp_path, prediction(True, "late")) == ""
    found = progress.standings(progress.read_records(tmp_path))
    assert {key[2]: standing for key, (standing, _) in found.items()} == {"copies": "shaky", "late": "sure"}


def test_completed_task_stays_completed(tmp_path: Path) -> None:
    for right, seen in ((False, ""), (True, ""), (False, "")):
        progress.append_record(tmp_path, Record("01", "task", "radio", right, seen=seen))
    progress.append_record(tmp_path, Record("01", "task", "looked", True, seen="solution"))
    found = progress.standings(progress.read_records(tmp_path))
    assert [standing for standing, _ in found.values()] == ["sure", "shaky"]


def test_truncated_line_loses_only_its_own_record(tmp_path: Path) -> None:
    path = tmp_path / FILE
    progress.append_record(tmp_path, prediction(True))
    progress.append_record(tmp_path, prediction(True, "late"))
    path.write_bytes(path.read_bytes()[:-20])
    progress.append_record(tmp_path, prediction(True, "echo"))
    assert [note.id for note in progress.read_records(tmp_path)] == ["copies", "echo"]


def test_file_in_a_newer_format_is_left_unchanged(tmp_path: Path) -> None:
    path = tmp_path / FILE
    path.write_text(json.dumps({"kind": "progress", "format": 2}) + "\n")
    assert "format 2" in progress.append_record(tmp_path, prediction(True))
    with pytest.raises(CommandError, match="format 2"):
        progress.read_records(tmp_path)
    assert path.read_text().count("\n") == 1


def test_unwritable_file_returns_a_warning(tmp_path: Path) -> None:
    (tmp_path / FILE).mkdir()
    assert "not saved" in progress.append_record(tmp_path, prediction(True))
    with pytest.raises(CommandError, match="cannot be read"):
        progress.read_records(tmp_path)


def test_format_1_file_is_read_completely(tmp_path: Path) -> None:
    (tmp_path / FILE).write_bytes((Path(__file__).parents[2] / "data" / "progress-1.jsonl").read_bytes())
    notes = progress.read_records(tmp_path)
    assert [(note.id, note.right, note.values) for note in notes] == [
        ("copies", False, ["5"]), ("late", True, ["1"]), ("radio", True, []),
    ]  # fmt: skip


RECORD = {"lesson": "01", "kind": "bet", "id": "copies", "right": True}


@pytest.mark.parametrize(
    "damage",
    [b'{"said": "caf\xc3', b"[" * 100_000, b"\0\xff", b'{"lesson":', b"7", b'{"kind": "progress"}'],
    ids=["torn letter", "deep", "binary", "torn value", "number", "header"],
)
def test_a_damaged_line_is_skipped_and_reported(tmp_path: Path, damage: bytes) -> None:
    good = json.dumps(RECORD).encode()
    (tmp_path / FILE).write_bytes(b"\n".join([good, b"", damage, good]))
    problems: list[str] = []
    assert len(progress.read_records(tmp_path, problems)) == 2
    assert len(problems) == 1 and "line 3." in problems[0]


def test_a_record_with_undecodable_bytes_counts_as_damaged(tmp_path: Path) -> None:
    lines = [json.dumps({**RECORD, "id": name}, ensure_ascii=False) for name in ("tea", "thé")]
    (tmp_path / FILE).write_text("\n".join(lines), encoding="cp1252")
    problems: list[str] = []
    assert [record.id for record in progress.read_records(tmp_path, problems)] == ["tea"]
    assert "line 2." in problems[0]


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be", "utf-32"])
def test_file_in_another_encoding_is_left_unchanged(tmp_path: Path, encoding: str) -> None:
    (tmp_path / FILE).write_bytes(content := json.dumps(RECORD).encode(encoding))
    assert "UTF-8" in progress.append_record(tmp_path, progress.Record(**RECORD))
    assert (tmp_path / FILE).read_bytes() == content


@pytest.mark.parametrize(
    "text",
    [json.dumps([RECORD] * 2), json.dumps([RECORD] * 2, indent=2), json.dumps(RECORD, indent=2) * 2],
    ids=["list", "indented list", "indented objects"],
)
def test_reformatted_file_is_read_and_appended_to(tmp_path: Path, text: str) -> None:
    (tmp_path / FILE).write_text(text, encoding="utf-16")
    assert progress.append_record(tmp_path, prediction(True, "a\N{LINE SEPARATOR}b")) == ""
    problems: list[str] = []
    assert [n.id for n in progress.read_records(tmp_path, problems)] == [
        "copies",
        "copies",
        "a\N{LINE SEPARATOR}b",
    ]
    assert problems == []
