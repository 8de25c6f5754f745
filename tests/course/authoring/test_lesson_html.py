"""The layout of a lesson for readers without a kernel, which the web site and `natslab export` share."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import nbformat
import pytest
from bs4 import BeautifulSoup
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook, new_output

from natslab.course.authoring import lesson_recording
from natslab.course.authoring.lesson_export import export_notebook
from natslab.course.authoring.lesson_html import LessonLayout
from natslab.course.authoring.lesson_recording import LessonRecording, Run
from natslab.course.book.files import read_illustrated
from natslab.course.commands.comparison.output import CellOutput
from natslab.course.commands.comparison.runs import MeasuredAnswer, RunRecord
from natslab.course.commands.your_run import YourRunCard
from natslab.course.lessons import lessons, notebook_file
from natslab.course.lessons.what_if import find_questions
from natslab.playback.picture_facts import PictureFacts
from tests.kit.checkout import ROOT

QUESTIONS = """\
**What if** it is doubled?

```diff
- = 2
+ = 2 * 2
```

<!--
assert n == 4
# result: It is four.
-->

**What if** n is `2` or `3`?

```diff
- = 2
+ = ___
```"""


def lay_out(notebook: dict[str, Any], recording: LessonRecording | None = None) -> BeautifulSoup:
    layout = LessonLayout(notebook, find_questions(notebook), recording, lambda *_: "image", str)
    blocks = (b if isinstance(b, str) else f"<p>{b.text.replace('<', '&lt;')}</p>" for b in layout.blocks)
    return BeautifulSoup("".join(blocks), "html.parser")


def read_lesson(number: str) -> dict[str, Any]:
    return read_illustrated(next(lessons.shipped().glob(f"{number}-*.ipynb")), ROOT / "notebooks")


def read_unfolded(page: BeautifulSoup, folds: str = "details") -> str:
    for details in page.select(folds):
        details.extract()
    return page.text


def make_lesson(source: str = "n = 2\nprint(n)", questions: str = QUESTIONS) -> Any:
    cells = [
        new_code_cell("%load_ext natslab", id="load"),
        new_code_cell(source, id="n"),
        new_markdown_cell(questions, metadata={"tags": ["what-if"]}),
    ]
    return new_notebook(cells=cells)


@pytest.mark.parametrize("pattern", ["00-*.ipynb", pytest.param("*.ipynb", marks=pytest.mark.soak)])
def test_every_question_has_a_button_and_its_tested_result(pattern: str) -> None:
    for path in lessons.shipped().glob(pattern):
        notebook = notebook_file.read(path)
        page, sources = lay_out(notebook), lesson_recording.list_sources(notebook)
        answers = page.select(".lesson-card > .lesson-change")
        changes = [
            (q, v) for q in find_questions(notebook) for v in lesson_recording.list_changes(q, sources)
        ]
        assert len(answers) == len(changes) == len(page.select("button[data-change]")), path.name
        letters = "".join(filter(str.isalnum, "".join(answer.text for answer in answers)))
        for question, _ in changes:
            assert "".join(filter(str.isalnum, question.result)) in letters, (path.name, question.text)
        assert all(answer.select("del, ins") and "not recorded" in answer.text for answer in answers)
        assert not any("\n## " in f"\n{p.text}" for p in page.select(".lesson-gate > p")), path.name


def test_machinery_takes_no_room() -> None:
    page = lay_out(read_lesson("04"))
    card = page.select_one(".lesson-card")
    assert "at random" in card.select_one(".nl-main").text and card.img
    assert "def count_shares" in card.select_one(".lesson-tests").text
    text = read_unfolded(page, "details:not(.lesson-gate)")
    assert "--queue workers --as w1" in text
    assert not any(word in text for word in ("%natslab picture", "%%natslab", "def count_shares", "```diff"))


def test_text_about_a_result_waits_for_the_prediction() -> None:
    page = lay_out(read_lesson("04"))
    assert "an uneven split" in page.select_one(".lesson-gate[data-after=draw]").text
    text = read_unfolded(page)
    assert "--as w1" in text and "## Load balancing at scale" in text
    assert "an uneven split" not in text and "Published 12 messages" not in text


def test_change_that_could_not_be_run_gets_no_result_and_counts_as_unanswered() -> None:
    notebook = make_lesson()
    doubled, stepper = find_questions(notebook)
    recording = LessonRecording(Run({"load": [], "n": []}))
    assert len(lesson_recording.list_unanswered(notebook, recording)) == 1, "only a stepper states no result"
    recording.changes[lesson_recording.name_change(stepper, "3")] = Run({"n": []})
    assert lesson_recording.list_unanswered(notebook, recording) == []
    assert "It is four" in lay_out(notebook, recording).text
    recording.faults[lesson_recording.name_change(doubled, "")] = "It timed out."
    assert len(lesson_recording.list_unanswered(notebook, recording)) == 1
    assert "It is four" not in lay_out(notebook, recording).text


@pytest.mark.parametrize(
    ("original", "changed"),
    [
        (
            RunRecord(answer=MeasuredAnswer("2", "It is 2.")),
            RunRecord(answer=MeasuredAnswer("3", "It is 3.")),
        ),
        (
            RunRecord(output=CellOutput(("n: 2",)), picture=PictureFacts("Two.", "", "Two.", "two")),
            RunRecord(output=CellOutput(("n: 3",)), picture=PictureFacts("Three.", "", "Three.", "three")),
        ),
    ],
)
def test_recorded_comparison_does_not_say_that_the_reader_ran_it(
    original: RunRecord, changed: RunRecord
) -> None:
    notebook = make_lesson()
    markup = f'<div class="natslab-result">{YourRunCard(changed, original).html(False)}</div>'
    output = new_output("display_data", {"text/html": markup}, metadata={"natslab": {"your_run": {}}})
    recording = LessonRecording(Run({"load": [], "n": []}))
    recording.changes[lesson_recording.name_change(find_questions(notebook)[1], "3")] = Run({"n": [output]})
    answer = lay_out(notebook, recording).select(".lesson-change")[-1]
    assert answer.select_one(".nl-main") and not re.search(r"(?i)\byou(rs?)?\b", answer.get_text(" "))


def test_a_prediction_is_a_form_and_a_solution_is_folded_with_its_check() -> None:
    def make_cell(source: str, printed: str) -> Any:
        return new_code_cell(source, outputs=[new_output("stream", text=printed)])

    cells = [
        new_code_cell("%%natslab predict n\nHow many?\n- 1\n- 2"),
        make_cell("### BEGIN SOLUTION\nmine = 41\n### END SOLUTION", "ran"),
        make_cell("%%natslab check mine\nassert mine", "solved"),
        new_markdown_cell("Later:"),
        make_cell("%%natslab check again\nassert mine", "still solved"),
    ]
    page = lay_out(new_notebook(cells=cells))
    assert [button.text for button in page.select("form button")] == ["1", "2"]
    solution, check = (fold.text for fold in page.select(".lesson-fold"))
    assert all(text in solution for text in ("mine = 41", "ran", "solved")) and "still solved" in check
    assert not any(text in read_unfolded(page) for text in ("41", "solved", "assert"))


def test_solution_that_is_tagged_as_a_check_is_not_on_the_previous_card() -> None:
    solution = new_code_cell("### BEGIN SOLUTION\nmine = 41\n### END SOLUTION", metadata={"tags": ["check"]})
    solution.outputs = [new_output("stream", text="ran")]
    page = lay_out(new_notebook(cells=[new_code_cell("n = 2"), solution]))
    assert "ran" in page.select_one(".lesson-fold").text and "ran" not in read_unfolded(page)


def test_code_and_output_stay_text() -> None:
    notebook = make_lesson("n = 2  # <script>")
    notebook.cells[1].outputs = [new_output("stream", text="10%\r<script>")]
    page = lay_out(notebook)
    assert page.script is None and page.select_one("pre.lesson-output").text == "<script>"


@pytest.mark.soak
def test_export_goes_on_after_a_false_result_and_a_timeout(tmp_path: Path) -> None:
    hanging = "**What if** it hangs?\n\n```diff\n- print(n)\n+ import time; time.sleep(600)\n```\n\n"
    questions = f"{hanging}<!--\nassert n\n# result: It ends.\n-->\n\n{QUESTIONS.replace('== 4', '== 5')}"
    nbformat.write(make_lesson(questions=questions), tmp_path / "80-n.ipynb")
    result = export_notebook(tmp_path / "80-n.ipynb", tmp_path / "n.html", 15, "light", what_if=True)
    page = BeautifulSoup((tmp_path / "n.html").read_text(encoding="utf-8"), "html.parser")
    assert len(result.warnings) == 2
    assert [pre.text for pre in page.select(".lesson-change pre.lesson-output")][-2:] == ["4", "3"]
    assert "It is four" not in page.main.text and "It ends" not in page.main.text
