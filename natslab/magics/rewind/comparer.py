"""Collects what each run of an experiment shows, and keeps the card of an edited run up to date."""

from __future__ import annotations

import contextlib
import dataclasses
import re
import uuid
from dataclasses import dataclass
from typing import Any

from IPython.display import display, update_display

from natslab._util.escaping import one_line
from natslab._util.redaction import redact
from natslab._util.text import join_names
from natslab.commands.common import shell_words
from natslab.commands.learning.bet import AnswerCard, evaluate_answer
from natslab.commands.learning.comparison.outcome import OriginalRun, OriginalRuns, Outcome
from natslab.commands.learning.comparison.outcome_diff import list_words
from natslab.commands.learning.comparison.output import MAX_VALUE, CellOutput, read_output
from natslab.commands.learning.comparison.runs import MeasuredAnswer, RunRecord
from natslab.commands.learning.your_run import YourRunCard
from natslab.errors import NatslabError
from natslab.learning.answer_validity import is_measurement, is_outdated
from natslab.learning.bets import Answer
from natslab.learning.lesson_cells import LessonCell
from natslab.learning.lesson_copy import LessonCopy
from natslab.magics.rewind.shell import Shell
from natslab.playback.picture_facts import PictureFacts, read_facts
from natslab.playback.player import Player
from natslab.session import Session
from natslab.tape.tape import Tape
from natslab.views._contract import list_views

_DRAWS = re.compile(r"\b(random\.(?!Random\(\w)|secrets\.|os\.urandom)")


@dataclass
class EditedRun:
    """A run under the learner's `edits`, by cell id. `result` or `failure` is that of a what-if question."""

    cell: LessonCell
    edits: dict[str, str]
    record: RunRecord
    result: str = ""
    failure: str = ""
    verdict: str = ""  # of the tape's check, if its section has one
    original: RunRecord | None = None
    display_id: str = ""  # of its card, once it has one
    text: str = ""  # of that card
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
        printed, results = self._shell.read_shown()
        return read_output(
            source, printed, [*results, execution.result], error, self._mask, self._mask_report
        )

    def _mask(self, text: str) -> str:
        lab = self._session.lab
        return redact(lab.tape.secrets.mask(text) if lab else text)

    def _mask_report(self, text: str) -> str:
        lab = self._session.lab
        return redact(lab.tape.secrets.mask_names(text) if lab else text)

    def _to_measured(self, answer: Answer) -> MeasuredAnswer:
        value = one_line(self._mask(join_names(answer.seen)), MAX_VALUE) or "none"
        place = "outside" if answer.is_outside_band else "within"
        usual = f"which is {place} the original's usual range" if answer.band else ""
        return MeasuredAnswer(answer.bet.question.replace("`", ""), value, usual)

    def keep_output(self, cell: LessonCell, execution: Any) -> None:
        """Keep the output of an unedited run, from IPython's ExecutionResult."""
        self._outputs[cell.id] = self.read_output(cell.original, execution, execution.error_in_exec)

    def keep_answer(self, cell: LessonCell, execution: Any) -> None:
        """Keep the result of an answer cell below an unedited run, if it was scored."""
        if type(execution.result) is AnswerCard and (experiment := self._lesson.find_experiment(cell)):
            self._answers[experiment.id] = self._to_measured(execution.result.answer)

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
        elif run.cell.original.startswith("%%natslab snippet"):  # its own card says what happened
            run.record.outcome = dataclasses.replace(run.record.outcome, incidents=())
        for edited, source in run.edits.items():
            run.record.typed |= list_words(source) - list_words(self._lesson.cells[edited].original)
        code = run.edits.get(name, run.cell.original)
        run.record.is_random = bool(_DRAWS.search(code)) and "random.seed(" not in code
        run.is_measurable = run.cell.may_fail == bool(run.record.output and run.record.output.error)
        for cell in self._lesson.list_followers(run.cell):
            if cell.is_hidden:  # it may change the lab before the picture is taken
                break
            self._read_pictures(run, cell)
        return self._publish(run)

    def _find_recording(self, run: EditedRun) -> OriginalRun | None:
        return self._session.state(OriginalRuns).get(run.cell.id) if self._session.lab else None

    def note_hidden_run(self, cell: LessonCell, failures: list[object]) -> None:
        """Take the outcome of a proof or a measurement: its errors, and the lines of its false asserts."""
        if (run := self._latest) is None:
            return
        has_error = any(isinstance(failure, Exception) for failure in failures)
        if has_error or (failures and cell.role == "measure"):
            run.is_measurable = False
        if cell.claim and not has_error and self._lesson.find_experiment(cell) == run.cell:
            run.record.proofs[cell.claim.replace("`", "")] = not failures
            self._publish(run)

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
        hidden = [c for c in self._lesson.list_followers(run.cell) if c.is_hidden and c.index < cell.index]
        bodies = (c.source.lstrip().partition("\n")[2] if c.role == "proof" else c.source for c in hidden)
        code = "\n".join(map(self._shell.ip.transform_cell, bodies))
        changes = [(self._lesson.cells[name].original, source) for name, source in run.edits.items()]
        with contextlib.suppress(NatslabError):
            if is_measurement(shell_words.find_expressions(cell.source.lstrip().partition("\n")[0]), code):
                answer = evaluate_answer(self._session, cell.source)
                if not is_outdated(answer.bet.question, changes):
                    run.record.answer = self._to_measured(answer)
        return run.record.answer is not None

    def _publish(self, run: EditedRun) -> bool:
        """Display or update a run's card, unless it has nothing new to say."""
        card = YourRunCard(
            run.record, run.original, run.result, output_varies=run.cell.output_varies, verdict=run.verdict
        )
        if (card.is_empty and not run.failure) or card.text() == run.text:
            return False
        run.text = card.text()
        fields = {"failure": run.failure, "has_original": bool(self._find_recording(run))}
        metadata: dict[str, object] = {"your_run": card.json() | fields}
        if run.edits:
            metadata["edited_cells"] = [*run.edits]
        publish: Any = update_display if run.display_id else display
        run.display_id = run.display_id or uuid.uuid4().hex
        publish(card, metadata={"natslab": metadata}, display_id=run.display_id)
        return True


def _read_picture(cell: LessonCell, tape: Tape, n: int) -> PictureFacts | None:
    """Return the facts of a picture cell at event `n`; None unless it just names a built-in view."""
    if "{" in cell.source or " --latest" in cell.source:
        return None
    with contextlib.suppress(NatslabError):
        match [word for word in shell_words.split(cell.source.partition("\n")[0]) if word != "--film"]:
            case [_, _, name, *filters] if name in list_views():
                return read_facts(Player(tape, name, tuple(filters)), n)
    return None
