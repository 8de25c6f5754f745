"""Lay out a lesson for readers without a kernel, on the web site or in an exported page.

As in the workbench, an experiment is its code, what that prints, and one card. What gives a prediction away
is in a `<details>` element, which labextension/src/page/predictions.ts opens when the reader has answered.
"""

from __future__ import annotations

import html
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from natslab.commands.common.card import inline_markdown
from natslab.course.authoring import nbval_marks
from natslab.course.authoring.card_html import Card, CardRenderer, StoreScenes
from natslab.course.authoring.cell_html import StoreImage, render_code, render_fold, render_outputs
from natslab.course.authoring.execute import starts_section
from natslab.course.authoring.lesson_recording import LessonRecording, Outputs, list_sources
from natslab.course.lessons import editions, marks, predictions, what_if
from natslab.course.lessons.notebook_file import source_of, tags_of

_MAGIC = re.compile(r"\s*%%natslab (predict|answer|check|proves)\b(?:\s+--\S+[ =]\S+)*[ \t]*(\S*)")
_SOLUTION_MARK = re.compile(rf"^.*(BEGIN|END) {marks.SOLUTION}.*\n?", re.MULTILINE)
_ON_CARD = ("picture", "measure", "answer", "proves")
_SKIPPED = '<p class="lesson-note">This cell takes a long time, so it was not run for this page.</p>'


@dataclass
class Markdown:
    """Text that each kind of page converts in its own way. It may use the cell's `attachments`."""

    text: str
    attachments: dict[str, Any] = field(default_factory=dict)


def is_lesson(notebook: dict[str, Any]) -> bool:
    """Return whether a notebook has a prediction, a task, a proof or a what-if question."""
    return any(_MAGIC.match(source_of(cell)) or what_if.TAG in tags_of(cell) for cell in notebook["cells"])


class LessonLayout:
    """A lesson with its `questions`, and with the outputs of `recording` or else those that it stores.

    Attributes
    ----------
    blocks: its text, and the HTML in between. An element may span several blocks, but never a heading.
    """

    def __init__(
        self,
        notebook: dict[str, Any],
        questions: list[what_if.Question],
        recording: LessonRecording | None,
        store_image: StoreImage,
        store_scenes: StoreScenes,
    ) -> None:
        question_indexes = {question.index for question in questions}
        self._cells = [  # only the lesson's tests use raw cells
            cell
            for i, cell in enumerate(notebook["cells"])
            if cell["cell_type"] != "raw" and i not in question_indexes
        ]
        self._roles = [_find_role(cell) for cell in self._cells]
        self._is_copy = "lesson" in notebook.get("metadata", {}).get("natslab", {})
        self._questions, self._recording, self._store_image = questions, recording, store_image
        self._cards = CardRenderer(list_sources(notebook), recording, store_image, store_scenes)
        self._taken: set[int] = set()  # cells that are shown with an earlier one
        self._prediction = ""  # the one whose answer is still to come
        self._open_gates = 0
        self.blocks: list[Markdown | str] = []
        for index in range(len(self._cells)):
            if index not in self._taken:
                self.blocks += filter(None, self._render_cell(index))
        self.blocks += filter(None, [self._close_gates()])
        if recording and recording.original.scenes:
            self.blocks.append(f'<div data-page-scenes="{store_scenes(recording.original.scenes)}"></div>')

    def _render_cell(self, index: int) -> Iterator[Markdown | str]:
        cell, role = self._cells[index], self._roles[index]
        source = source_of(cell)
        is_solution = marks.is_solution(cell) and not self._is_copy  # a learner's own is no secret
        if role == "text":
            attachments = cell.get("attachments") or {}
            yield self._close_gates() if starts_section(cell) else ""
            yield Markdown(source if self._is_copy else marks.learner_source(cell), attachments)
            if is_solution:
                yield '<details class="lesson-fold"><summary>Solution</summary>'
                yield from (Markdown(marks.solution_lines(source) or source, attachments), "</details>")
        elif role == "predict":
            self._prediction = _name_exercise(cell)
            yield _render_prediction(
                predictions.parse_prediction(self._prediction, source.partition("\n")[2])
            )
        elif role == "check":
            if outputs := self._render_outputs(index):
                yield outputs if self._is_copy else render_fold("Check of the solution", outputs)
        elif is_solution:
            content = render_code(_SOLUTION_MARK.sub("", source)) + self._render_outputs(index)
            if self._roles[index + 1 : index + 2] == ["check"]:
                self._taken.add(index + 1)
                content += self._render_outputs(index + 1)
            yield render_code(marks.learner_source(cell)) + render_fold("Solution", content)
        else:
            if role == "code":
                label = editions.label_of(cell)
                yield render_fold(label, render_code(source)) if label else render_code(source)
            yield self._render_result(index)
        if role != "text" and nbval_marks.is_skipped(cell) and not self._list_outputs(index):
            yield _SKIPPED

    def _render_result(self, start: int) -> str:
        """Return what the cells of the card that begins at `start` print, and that card."""
        card, printed, group = Card(), [], self._list_group(start)
        self._taken.update(group)
        for index in group:
            role = self._roles[index]
            printed += [output for output in self._list_outputs(index) if not card.take(role, output)]
            if role in ("measure", "proves"):
                card.tests.append(source_of(self._cells[index]))
        questions = [each for each in self._questions if each.experiment == self._cells[start].get("id")]
        result = render_outputs(printed, self._store_image) + self._cards.render(card, questions)
        if any("more-detail" in tags_of(self._cells[index]) for index in group):
            result = f"<div data-more-detail>{result}</div>"
        answered = [_name_exercise(self._cells[i]) for i in group if self._roles[i] == "answer"]
        if answered:
            # The text below explains the result, so the rest of the section waits with it.
            self._prediction, self._open_gates = "", self._open_gates + 1
            return _open_gate(answered[0], "the result and the rest of this section") + result
        if self._prediction and result:
            return f"{_open_gate(self._prediction, 'the result')}{result}</details>"
        return result

    def _list_group(self, start: int) -> list[int]:
        """Return the cells that share a card, as labextension/src/result/groups.ts does."""
        group = [start]
        for index, role in enumerate(self._roles[start + 1 :], start + 1):
            if role in _ON_CARD and (self._roles[index - 1], role) != ("text", "picture"):
                group.append(index)
            elif role != "text" or starts_section(self._cells[index]):
                break
        return group

    def _list_outputs(self, index: int) -> Outputs:
        cell = self._cells[index]
        return self._recording.original.outputs[cell["id"]] if self._recording else cell.get("outputs", [])

    def _render_outputs(self, index: int) -> str:
        return render_outputs(self._list_outputs(index), self._store_image)

    def _close_gates(self) -> str:
        """Return the end tags of the section's parts that wait for a prediction."""
        tags, self._open_gates = "</details>" * self._open_gates, 0
        return tags


def _find_role(cell: dict[str, Any]) -> str:
    """Return what a cell is for, as labextension/src/lesson/roles.ts does."""
    if cell["cell_type"] != "code":
        return "text"
    source = source_of(cell)
    if marks.is_solution(cell):
        return "code"
    if magic := _MAGIC.match(source):
        return magic[1]
    lines = [line for line in source.splitlines() if line.strip() and not line.lstrip().startswith("#")]
    if lines and all(line.startswith("%natslab picture") for line in lines):
        return "picture"
    return "measure" if editions.CHECK in tags_of(cell) else "code"


def _name_exercise(cell: dict[str, Any]) -> str:
    """Return the name of the prediction that a cell asks or answers."""
    magic = _MAGIC.match(source_of(cell))
    return magic[2] if magic else ""


def _open_gate(prediction: str, content: str) -> str:
    """Return the start of an element that is closed until the reader has answered a prediction."""
    summary = f"<summary>Answer the prediction above, or show {content}</summary>"
    return f'<details class="lesson-gate" data-after="{html.escape(prediction)}">{summary}'


def _render_prediction(prediction: predictions.Prediction) -> str:
    """Return a prediction as a form. A single choice needs no button to submit it."""
    how = {"several": "choose all that apply", "order": "click them in order"}.get(prediction.kind, "")
    controls = "".join(
        f'<button type="button" aria-pressed="false">{inline_markdown(option)}</button>'
        for option in prediction.options
    )
    controls = controls or '<input inputmode="decimal" size="8" aria-label="Your prediction">'
    if prediction.kind != "one":
        controls += '<button type="submit">Show the result</button>'
    return (
        f'<form class="lesson-prediction" data-id="{html.escape(prediction.id)}" '
        f'data-kind="{prediction.kind}">'
        f"<p><strong>Prediction</strong> {how}</p><p>{inline_markdown(prediction.text)}</p>"
        f"<div>{controls}</div><output></output></form>"
    )
