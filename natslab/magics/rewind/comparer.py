"""Collects what each run of an experiment shows, and keeps the card of an edited run up to date."""

from __future__ import annotations

import contextlib
import re
import uuid
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from IPython.display import display, update_display

from natslab._util.redaction import redact
from natslab._util.text import join_names, spell_number
from natslab.commands.common import shell_words
from natslab.commands.learning.bet import AnswerCard, evaluate_answer
from natslab.commands.learning.comparison.outcome import OriginalRun, OriginalRuns, Outcome
from natslab.commands.learning.comparison.output import CellOutput, read_output
from natslab.commands.learning.comparison.runs import MeasuredAnswer, RunRecord
from natslab.commands.learning.your_run import YourRunCard
from natslab.errors import NatslabError
from natslab.learning.bets import Answer
from natslab.learning.lesson_cells import LessonCell
from natslab.learning.lesson_copy import LessonCopy
from natslab.magics.rewind.shell import Shell
from natslab.playback.picture_facts import PictureFacts, read_facts
from natslab.playback.player import Player
from natslab.session import Session
from natslab.tape.tape import Tape
from natslab.views._contract import list_views


@dataclass
class EditedRun:
    """A run under the learner's `edits`, by cell id. `result` or `failure` is that of a what-if question."""

    cell: LessonCell
    edits: dict[str, str]
    record: RunRecord
    result: str = ""
    failure: str = ""
    original: RunRecord | None = None
    display_id: str = ""  # of its card, once it has one
    is_measurable: bool = True  # its variables are those that the prediction's answer expects


class Comparer:
    """Compares edited runs with the originals. The hidden cells below a run complete its card."""

    def __init__(self, shell: Shell, session: Session, lesson: LessonCopy) -> None:
        self._shell, self._session, self._lesson = shell, session, lesson
        # By the experiment's id. A rewind has neither, so they outlast the tape of their run.
        self._outputs: dict[str, CellOutput] = {}
        self._answers: dict[str, MeasuredAnswer] = {}
        self._latest: EditedRun | None = None

    def read_output(self, source: str, execution: Any, error: BaseException | None) -> CellOutput:
        """Return the output of the cell that has just run, without secrets."""
        lab = self._session.lab
        printed, results = self._shell.read_shown()

        def mask(text: str) -> str:
            return redact(lab.tape.secrets.mask(text) if lab else text)

        return read_output(source, printed, [*results, execution.result], error, mask)

    def keep_output(self, cell: LessonCell, execution: Any) -> None:
        """Keep the output of an unedited run, from IPython's ExecutionResult."""
        self._outputs[cell.id] = self.read_output(cell.original, execution, execution.error_in_exec)

    def keep_answer(self, cell: LessonCell, execution: Any) -> None:
        """Keep the result of an answer cell below an unedited run, if it was scored."""
        if type(execution.result) is AnswerCard and (experiment := self._lesson.find_experiment(cell)):
            self._answers[experiment.id] = _to_measured(execution.result.answer)

    def forget_latest(self) -> None:
        """Leave the latest card as it is, because other code is going to run."""
        self._latest = None

    def show(self, run: EditedRun) -> bool:
        """Display the card of a run whose tape has settled, and return whether it has one."""
        name, self._latest = run.cell.id, run
        kept = self._find_recording(run)
        if kept or (name in self._outputs and self._session.lab is None):  # then nothing is counted
            outcome = kept.outcome if kept else Outcome()
            run.original = RunRecord(outcome, self._outputs.get(name), None, self._answers.get(name))
        run.is_measurable = run.cell.may_fail == bool(run.record.output and run.record.output.error)
        for cell in self._lesson.list_followers(run.cell):
            if cell.is_hidden:  # it may change the lab before the picture is taken
                break
            self._read_pictures(run, cell)
        return self._publish(run)

    def _find_recording(self, run: EditedRun) -> OriginalRun | None:
        return self._session.state(OriginalRuns).get(run.cell.id) if self._session.lab else None

    def note_failure(self) -> None:
        """Note that a hidden cell has raised an error, so that its variables may be those of another run."""
        if self._latest:
            self._latest.is_measurable = False

    def complete(self, cell: LessonCell) -> None:
        """Add a picture or an answer to the card of its experiment, if that is the latest to have run."""
        run = self._latest
        if run is None or self._lesson.find_experiment(cell) != run.cell:
            return
        if self._read_pictures(run, cell) or self._read_answer(run, cell):
            self._publish(run)

    def _read_pictures(self, run: EditedRun, cell: LessonCell) -> bool:
        """Give both runs the facts of their first picture, if `cell` is that; return whether they got any."""
        lab, kept = self._session.lab, self._find_recording(run)
        if not (cell.is_picture and lab and kept and kept.pictured and run.original) or run.record.picture:
            return False
        run.original.picture = _read_picture(cell, kept.tape, kept.pictured)
        run.record.picture = _read_picture(cell, lab.tape, lab.tape.head)
        return True

    def _read_answer(self, run: EditedRun, cell: LessonCell) -> bool:
        """Give a run the value of an answer cell, and return whether its question still applies."""
        if not (cell.is_answer and run.is_measurable):
            return False
        with contextlib.suppress(NatslabError):
            answer = evaluate_answer(self._session, cell.source)
            changes = [(self._lesson.cells[name].original, source) for name, source in run.edits.items()]
            if not is_outdated(" ".join([answer.bet.question, *filter(_is_text, answer.seen)]), changes):
                run.record.answer = _to_measured(answer)
        return run.record.answer is not None

    def _publish(self, run: EditedRun) -> bool:
        """Display or update a run's card, unless it has nothing to say."""
        card = YourRunCard(run.record, run.original, run.result, output_varies=run.cell.output_varies)
        if card.is_empty and not run.failure:
            return False
        metadata: dict[str, object] = {
            "your_run": card.json()
            | {"failure": run.failure, "has_original": bool(self._find_recording(run))}
        }
        if run.edits:
            metadata["edited_cells"] = [*run.edits]
        publish: Any = update_display if run.display_id else display
        run.display_id = run.display_id or uuid.uuid4().hex
        publish(card, metadata={"natslab": metadata}, display_id=run.display_id)
        return True


def is_outdated(text: str, changes: Sequence[tuple[str, str]]) -> bool:
    """Return whether a text has a name or a number that a change (old source, new source) has removed."""
    removed: set[str] = set()
    for old, new in changes:
        before, after = set(old.splitlines()), set(new.splitlines())
        removed |= _list_words("\n".join(before - after)) - _list_words("\n".join(after - before))
    removed |= {spell_number(int(word)) for word in removed if word.isdecimal() and len(word) < 3}
    return not removed.isdisjoint(_list_words(text))


def _list_words(text: str) -> set[str]:
    return set(re.findall(r"\d+|[^\W\d]\w*", re.sub(r"  # .*", "", text).lower()))


def _is_text(value: str) -> bool:
    return " " in value


def _to_measured(answer: Answer) -> MeasuredAnswer:
    question, value = answer.bet.question, join_names(answer.seen) or "none"
    return MeasuredAnswer(question.replace("`", ""), value.replace("`", ""), answer.band is not None)


def _read_picture(cell: LessonCell, tape: Tape, n: int) -> PictureFacts | None:
    """Return the facts of a picture cell at event `n`; None unless it names a built-in view literally."""
    with contextlib.suppress(NatslabError):
        match [word for word in shell_words.split(cell.source.partition("\n")[0]) if word != "--film"]:
            case [_, _, name, *filters] if name in list_views() and "{" not in cell.source:
                return read_facts(Player(tape, name, tuple(filters)), n)
    return None
