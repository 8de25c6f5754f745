"""`natslab progress` and `natslab summary`, with the commands in docs/teaching.md."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from click.testing import CliRunner

from natslab.cli import main
from natslab.course.lessons import editions, progress
from natslab.course.lessons.lessons import read_author_edition, resolve_lesson, shipped
from tests.kit.wording import mentions

PAGE = (Path(__file__).parents[3] / "docs" / "teaching.md").read_text(encoding="utf-8")


def natslab(line):
    return CliRunner().invoke(main, line, catch_exceptions=False)


@pytest.fixture(autouse=True)
def room(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    book = editions.learner_edition(read_author_edition(resolve_lesson("01")))
    for who, copies, late in ("ann", "5", "1"), ("ben", "1", "1"), ("cem", "1", "1"), ("dora", "5", "2"):
        folder = Path("class", who, "natslab-lessons")
        folder.mkdir(parents=True)
        (folder / ("renamed.ipynb" if who == "ben" else resolve_lesson("01"))).write_text(json.dumps(book))
        progress.append_record(
            folder, progress.Record("01", "bet", "copies", copies == "5", "How many?", copies, t=60)
        )
        progress.append_record(
            folder, progress.Record("01", "bet", "late", late == "1", "\x1b[2J", late, t=240)
        )
        progress.append_record(folder, progress.Record("01", "bet", "copies", True, "Again?", "7", t=900))


def test_report_counts_first_answers_and_sorts_by_split():
    assert "\nnatslab progress class\n" in PAGE
    said = natslab("progress class")
    assert said.exit_code == 0
    assert re.search(r"^ben +0 of \d+ [ .]*x[ .]+\+[ .]+3$", said.output, re.MULTILINE), said.output
    assert said.output.index("2 chose 5 (right)") < said.output.index("3 chose 1 (right)")
    assert "\x1b" not in said.output and "Again" not in said.output


def test_unreadable_files_are_reported_and_hide_no_learner():
    Path("class/ann/natslab-lessons", resolve_lesson("01")).write_text('{"cells": [')
    Path("class/ben/natslab-lessons", progress.FILE).write_text(
        '{"kind":"bet","lesson":"01","id":"a","said":[]}'
    )
    said = natslab("progress class class/cem absent")
    assert said.exit_code == 1
    assert mentions(said.stderr, ".ipynb", "absent")
    assert re.findall(r"^(ann|ben|cem|dora) ", said.stdout, re.MULTILINE) == ["ann", "ben", "cem", "dora"]


def test_summary_contains_the_lessons_tables():
    natslab(re.search(r"^natslab (summary .*)", PAGE, re.MULTILINE)[1])
    sheet = Path("summary.html").read_text()
    assert sheet.count("<table>") == 3 and "<code>nats request price.get melon</code>" in sheet
    guided = [path for path in shipped().glob("*.ipynb") if "-capstone-" not in path.name]
    assert natslab("summary").output.startswith(f"{len(guided)} lessons")
    assert "<p>|" not in Path("summary.html").read_text()


def test_summary_escapes_html_and_overwrites_no_notebook():
    text = "# <script>\n## At the terminal\n| a | b |\n|---|---|\n| <script> | c |"
    Path("own.ipynb").write_text(json.dumps({"cells": [{"cell_type": "markdown", "source": text}]}))
    assert natslab("summary -o own.ipynb").exit_code == 1
    natslab("summary own.ipynb")
    assert Path("summary.html").read_text().count("&lt;script&gt;") == 2


def test_a_torn_line_is_reported_without_failing():
    folder = Path("class/ann/natslab-lessons")
    with (folder / progress.FILE).open("a") as file:
        file.write('{"lesson": "01", "ki')
    progress.append_record(folder, progress.Record("01", "task", "radio", True, t=950))
    result = natslab("progress class")
    assert result.exit_code == 0 and "line 5" in result.stderr
    (folder / progress.FILE).write_text("no record at all")
    assert natslab("progress class").exit_code == 1
