"""An experiment's card as HTML, with the recorded answers to its what-if questions.

It follows the workbench's card (labextension/src/result). Each answer is a `<details>` element, which
labextension/src/page/what-if.ts opens from a button.
"""

from __future__ import annotations

import difflib
import html
import itertools
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any

from natslab.commands.common.card import inline_markdown
from natslab.course.authoring.cell_html import StoreImage, read_data, render_code, render_outputs
from natslab.course.authoring.lesson_recording import LessonRecording, Outputs, Run, list_changes, name_change
from natslab.course.lessons.what_if import Question

#: Receives a run's packed scenes, and returns the value of `data-scenes` by which the page finds them.
StoreScenes = Callable[[str], str]

_CHECK_MARK = "✓ "
_NOTE = '<p class="natslab-note'
_CARD = re.compile(
    r'<div class="natslab-result">(?:<details><summary>Answer</summary>(?P<answer>.*)</details>'
    r'|<p class="nl-what">.*?</p>(?P<other>.*))</div>',
    re.DOTALL,
)
#: The kernel's comparison addresses a learner. Its original is not the page's, so random values differ.
_FOR_READERS = {
    "<th>original</th><th>yours</th>": "<th>original, in another run</th><th>changed</th>",
    "<p>In the original: ": "<p>In another run of the original: ",
}


@dataclass
class Card:
    """The parts of an experiment's card. `tests` has the source of its proofs and measurements."""

    answer: str = ""  # HTML
    claims: list[str] = field(default_factory=list)
    pictures: Outputs = field(default_factory=list)
    tests: list[str] = field(default_factory=list)

    def take(self, role: str, output: dict[str, Any]) -> bool:
        """Add the output of a cell with this role if it belongs on the card, and return whether it does."""
        lines = "".join(output.get("text", "")).splitlines()
        if role == "picture" and output["output_type"] != "error":
            self.pictures.append(output)
        elif role == "answer" and (content := _read_card(output)):
            self.answer += content
        elif role == "proves" and lines and all(line.startswith(_CHECK_MARK) for line in lines):
            self.claims += (line.removeprefix(_CHECK_MARK) for line in lines)
        else:
            return False
        return True


class CardRenderer:
    """Renders the cards of one lesson, whose cells have these `sources`, by id."""

    def __init__(
        self,
        sources: dict[str, str],
        recording: LessonRecording | None,
        store_image: StoreImage,
        store_scenes: StoreScenes,
    ) -> None:
        self._sources, self._recording = sources, recording
        self._store_image, self._store_scenes = store_image, store_scenes

    def render(self, card: Card, questions: list[Question]) -> str:
        """Return the HTML of a card with its questions; "" if it has nothing to show."""
        body = card.answer or _render_sentences(card.claims)
        body += render_outputs(card.pictures, self._store_image)
        if card.claims:
            code = "".join(map(render_code, card.tests))
            body += f'<details class="lesson-tests"><summary>✓ tested</summary>{code}</details>'
        parts = (body and f'<div class="lesson-outcome">{body}</div>') + self._render_questions(questions)
        return parts and f'<div class="lesson-card" role="group" aria-label="Result">{parts}</div>'

    def _render_questions(self, questions: list[Question]) -> str:
        """Return the row of buttons, followed by the answer for each."""
        controls, answers = [], list[str]()
        for question in sorted(questions, key=lambda question: bool(question.values)):
            changing, buttons = list_changes(question, self._sources), []
            for value in question.values or changing:
                label = html.escape(value) or inline_markdown(question.text)
                if value in changing:
                    buttons.append(
                        _render_button(label, f'data-change="{len(answers)}" aria-expanded="false"')
                    )
                    answers.append(self._render_answer(question, value))
                else:
                    buttons.append(_render_button(f"{label} <small>original</small>", "data-original"))
            if question.values:
                name = inline_markdown(question.label.removeprefix("the "))
                buttons = [f'<span role="group"><span>{name}</span>', *buttons, "</span>"]
            controls += buttons
        row = f'<div class="lesson-what-if"><strong>What if…</strong>{"".join(controls)}</div>'
        return row + "".join(answers) if answers else ""

    def _render_answer(self, question: Question, value: str) -> str:
        """Return a question's change, and the changed run or else the result that the lesson states."""
        name, recording = name_change(question, value), self._recording
        run = recording.changes.get(name) if recording else None
        if run is not None:
            content, note = self._render_run(run, question), "A recording of a real run with this change:"
        elif recording and name in recording.faults:
            content, note = "", "This change could not be run when the page was recorded:"
        elif question.result:
            lead, stop, rest = question.result.partition(". ")
            content = _render_sentences([lead + stop.strip(), rest])
            note = "This change was not recorded. Its result is the one that the lesson tests for:"
        else:
            content, note = "", "This change was not recorded. Run the lesson to see its result:"
        scenes = f' data-scenes="{self._store_scenes(run.scenes)}"' if run and run.scenes else ""
        title = inline_markdown(question.describe(value).removesuffix("?"))
        return (
            f'<details class="lesson-change"{scenes}><summary>What if {title}?</summary>'
            f"<small>{note}</small>{self._render_diff(question, value)}{content}"
            f"{_render_button('Back to the original', 'data-original')}</details>"
        )

    def _render_diff(self, question: Question, value: str) -> str:
        """Return the whole lines that a question removes and adds."""
        lines: list[tuple[str, str]] = []
        for name, source in question.apply(self._sources, value).items():
            old, new = self._sources[name].splitlines(), source.splitlines()
            matcher = difflib.SequenceMatcher(None, old, new, autojunk=False)
            # Only its neighbours show where a new line goes.
            context = int(any(kind == "insert" for kind, *_ in matcher.get_opcodes()))
            for group in matcher.get_grouped_opcodes(context):
                lines += [("span", "…")] if lines else []
                for kind, a, b, c, d in group:
                    lines += [("span" if kind == "equal" else "del", line) for line in old[a:b]]
                    lines += [("ins", line) for line in new[c:d] if kind != "equal"]
        markup = "".join(f"<{tag}>{html.escape(line)}</{tag}>" for tag, line in lines)
        return f'<pre class="lesson-diff">{markup}</pre>'

    def _render_run(self, run: Run, question: Question) -> str:
        """Return what a changed run has printed, its card, and its pictures."""
        printed, pictures, comparison, is_follower = [], [], "", False
        for name, outputs in run.outputs.items():
            for output in outputs:
                if "your_run" in output.get("metadata", {}).get("natslab", {}):
                    comparison = _read_card(output) if name == question.experiment else comparison
                elif is_follower:
                    pictures.append(output)
                elif not read_data(output, "text/html").startswith(_NOTE):  # about rewinds and edits
                    printed.append(output)
            is_follower |= name == question.experiment
        for old, new in _FOR_READERS.items():
            comparison = comparison.replace(old, new)
        shown = (render_outputs(outputs, self._store_image) for outputs in (printed, pictures))
        return comparison.join(shown)


def _read_card(output: dict[str, Any]) -> str:
    """Return the content of a kernel's card without its heading; "" for another output."""
    if (match := _CARD.fullmatch(read_data(output, "text/html"))) is None:
        return ""
    return match["other"] or (match["answer"] or "").replace("<p>", '<p class="nl-main">', 1)


def _render_sentences(sentences: Iterable[str]) -> str:
    """Return a paragraph for each sentence. The first is the outcome."""
    tags = itertools.chain(['<p class="nl-main">'], itertools.repeat("<p>"))
    return "".join(
        f"{tag}{inline_markdown(text)}</p>" for tag, text in zip(tags, sentences, strict=False) if text
    )


def _render_button(label: str, attributes: str) -> str:
    return f'<button type="button" {attributes}>{label}</button>'
