"""`%natslab recall`: ask again, one at a time, the predictions that the learner missed in other lessons."""

from __future__ import annotations

import html
from concurrent.futures import Future
from dataclasses import replace

from natslab.commands.common.card import Card, heading_html, inline_markdown
from natslab.commands.common.context import Context
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.course.commands import own_run
from natslab.course.commands.lessons import lesson_folder
from natslab.course.commands.prediction import PredictionCard
from natslab.course.lessons import again, lessons, predictions, progress
from natslab.course.lessons.progress import Record
from natslab.errors import CommandError

MAX_QUESTIONS = 3  # per recall
_RUN_TIMEOUT = 3.0  # seconds that a click waits for a run
_ANSWER, _NEXT, _SKIP = "\tanswer", "\tnext", "\tskip"  # no option begins with a tab


class RecallQuestion(PredictionCard):
    """A missed prediction, asked again with other numbers and answered by a run in a separate lab.

    If it has no variant, or the run fails, the original question and its recorded result are used.
    """

    def __init__(self, note: Record) -> None:
        """Choose the next variant of the prediction in `note`. Raises CommandError if its lesson lacks it."""
        notebook = lessons.lesson_with_prediction(note.lesson, note.id, lesson_folder())
        self.original, *variants = again.questions(notebook, note.id)
        options = self.original.prediction.options
        if options and not self.original.band and not set(note.values) <= set(options):
            # The result was recorded with an edition of the lesson that worded its options differently.
            note = replace(note, values=again.stored_result(notebook, self.original) or note.values)
        self.note = note
        # Use the variant after the one that was asked last.
        last = next((i for i, variant in enumerate(variants, 1) if variant.prediction.text == note.about), 0)
        self.question = variants[last % len(variants)] if variants else self.original
        self.late = False  # its run failed or took too long
        self.run: Future[list[str]] | None = None
        super().__init__(self.question.prediction)

    def begin(self) -> None:
        """Start the background run that answers the question, if it has one, while the learner reads."""
        if self.question.cell:
            self.run = own_run.start_run(self.question.cell)

    def leave(self) -> None:
        """Cancel the background run, if one was started."""
        if self.run is not None:
            self.run.cancel()

    def _title_html(self) -> str:
        """Return "", or if the run gave no answer, an HTML notice with the original question's setting."""
        if not self.late:
            return ""  # the recall card has a heading
        setting = f"Lesson {self.note.lesson} asked: {self.original.prediction.setting}"
        return (
            '<p class="nl-soft">The server did not produce a result in time, so this is the original '
            f"question. {inline_markdown(setting)}</p>"
        )

    def _instructions(self) -> str:
        """Return a sentence that says whether the answer comes from a new run or from the earlier one."""
        if self.run is None:
            return "The answer is the result that you saw in that lesson."
        return "The answer will come from a server in a separate lab."

    def settle(self) -> str:
        """Wait up to 3 seconds for the run, set `answer`, and record any prediction in the progress file.

        If the run fails or is late, it is cancelled, `late` is set, and the original question takes this
        one's place. Returns a message if the progress cannot be saved, else "".
        """
        values = self.note.values
        if self.run is not None:
            try:
                values = self.run.result(_RUN_TIMEOUT)
            except Exception:  # no failure of the run may hold up the lesson
                self.leave()
                self.late, self.question, self.prediction = True, self.original, self.original.prediction
        self.answer = predictions.parse_answer(
            self.prediction, values, self.question.answer, self.question.band
        )
        choice, lesson = ", ".join(self.prediction.guess), progress.current_lesson()
        if not choice or lesson is None:
            return ""
        right, result = self.answer.right, self.answer.describe_result()
        # `values` keeps the original lesson's result.
        note = replace(self.note, right=right, about=self.prediction.text, choice=choice, seen=result, t=0.0)
        return progress.append_record(lesson.parent, note)


class RecallCard(Card):
    """The card that asks up to three recall questions in turn; `at` is the index of the current one."""

    def __init__(self, questions: list[RecallQuestion]) -> None:
        """Create the card, and start the first question's background run."""
        super().__init__()
        self.questions = questions
        self.at = 0
        self.questions[0].begin()

    def text(self) -> str:
        """Return a line with the number of questions only, because they differ between learners."""
        return f"Review questions from other lessons: {len(self.questions)}"

    def json(self) -> list[dict[str, object]]:
        """Return a list with each question's JSON."""
        return [question.json() for question in self.questions]

    def say(self, what: str) -> None:
        """Handle a click: make a choice, settle the current question, go to the next one, or skip the rest.

        Settling a question also starts the run of the next. A choice settles a single-choice or number
        question at once. Skipping cancels the remaining runs.
        """
        question = self.questions[self.at] if self.at < len(self.questions) else None
        if what == _SKIP:
            for skipped in self.questions[self.at :]:
                skipped.leave()
            self.at = len(self.questions)
        elif what == _NEXT:
            self.at += 1
        elif question is not None and question.answer is None:
            if what != _ANSWER:
                question.say(what)
            if what == _ANSWER or (
                question.prediction.kind in ("one", "number") and question.prediction.guess
            ):
                question.settle()
                for following in self.questions[self.at + 1 : self.at + 2]:
                    following.begin()

    def html(self, live: bool) -> str:
        """Return the HTML of the current question with its buttons; only the summary line unless `live`.

        After the last question it is a closing sentence.
        """
        if not live:
            return f"<p>{html.escape(self.text())}</p>"
        if self.at >= len(self.questions):
            return '<p class="nl-soft">That was the last question. Continue with the lesson.</p>'
        question = self.questions[self.at]
        is_last = self.at + 1 == len(self.questions)
        row = _action_button(_NEXT, "Continue" if is_last else "Next question")
        if question.answer is None:
            needs_submit = question.prediction.kind in ("several", "order")
            row = (
                _action_button(_ANSWER, "Answer")
                if needs_submit
                else _action_button(_ANSWER, "Show the answer", "S")
            )
            row += _action_button(_SKIP, "Skip" if is_last else "Skip all", "Esc")
        origin = "based on" if question.question.cell else "from"
        position = f"{self.at + 1} of {len(self.questions)}, {origin} lesson {question.note.lesson}"
        return f'{heading_html("Review", position)}{question.html(True)}<p class="nl-row">{row}</p>'


def _action_button(action: str, label: str, key: str = "") -> str:
    """Return the HTML of a button that sends `action` to the card, with an optional shortcut key."""
    key_attr = f' data-key="{key.lower()}"' if key else ""
    return f'<button data-say="{action}"{key_attr}>{label}{f"<kbd>{key}</kbd>" if key else ""}</button>'


@NATSLAB.verb("recall", example="%natslab recall", records="")
def recall(context: Context) -> RecallCard | Text | None:
    """Repeat up to three questions that you answered incorrectly in other lessons.

    If there are none, nothing is shown. Most questions are asked with different numbers, and the correct
    answer comes from a separate server.
    """
    current = progress.current_lesson()
    if current is None:
        return None
    questions: list[RecallQuestion] = []
    try:
        standings = progress.standings(progress.read_records(current.parent))
    except CommandError as e:
        return Text(f"{e.what} {e.hint}")  # the lesson continues without a recall
    for (lesson, kind, _), (standing, note) in standings.items():
        if (
            kind == "bet"
            and standing == "shaky"
            and lesson != current.name[:2]
            and note.values
            and len(questions) < MAX_QUESTIONS
        ):
            try:
                questions.append(RecallQuestion(note))
            except CommandError:
                continue  # the lesson has changed
    return RecallCard(questions) if questions else None
