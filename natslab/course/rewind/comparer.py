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
from natslab.course.commands.comparison.outcome import OriginalRun, OriginalRuns, Outcome
from natslab.course.commands.comparison.output import MAX_VALUE, CellOutput, read_output
from natslab.course.commands.comparison.runs import MeasuredAnswer, RunRecord
from natslab.course.commands.prediction import AnswerCard, evaluate_answer
from natslab.course.commands.your_run import YourRunCard
from natslab.course.lessons.answer_validity import fill_sentence, fits_edits
from natslab.course.lessons.lesson_cells import LessonCell
from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.course.lessons.pane_cues import Cue
from natslab.course.lessons.predictions import Answer
from natslab.course.rewind.outlook import Outlook
from natslab.course.rewind.shell import Shell
from natslab.errors import NatslabError
from natslab.playback.picture_facts import PictureFacts, read_facts
from natslab.playback.player import Player
from natslab.runtime.session import Session
from natslab.tape.tape import Tape
from natslab.views._contract import list_views

_DRAWS = re.compile(r"\b(random\.(?!Random\(\w)|secrets\.|os\.urandom)")


@dataclass
class EditedRun:
    """A run under the learner's `edits`, by cell id. `result` or `failure` is that of a what-if question."""

    cell: LessonCell
    edits: dict[str, str]
    record: RunRecord
    start: int  # the event of the lab's tape after which it began
    started: float  # the Unix time at which it began
    result: str = ""
    failure: str = ""
    verdict: str = ""  # of the tape's check, if its section has one
    has_timed_out: bool = False
    original: RunRecord | None = None
    display_id: str = ""  # of its card, once it has one
    text: str = ""  # of that card
    is_measurable: bool = True  # its variables are those that the prediction's answer expects
    is_pictured: bool = False  # the picture below it has been read


class Comparer:
    """Compares edited runs with the originals. The hidden cells below a run complete its card."""

    def __init__(self, shell: Shell, session: Session, lesson: LessonCopy) -> None:
        self._shell, self._session, self._lesson = shell, session, lesson
        # By the experiment's id. A rewind has neither, so they outlast the tape of their run.
        self._outputs: dict[str, CellOutput] = {}
        self._answers: dict[str, MeasuredAnswer | None] = {}
        self._latest: EditedRun | None = None

    def read_output(self, source: str, execution: Any, error: BaseException | None) -> CellOutput:
        """Return the output of the cell that has just run, without secrets."""
        printed, results = self._shell.read_shown()
        value, last_line = execution.result, source.rstrip().rpartition("\n")[2]
        if value is None and error is None and not source.lstrip().startswith("%%"):
            # IPython reports no result while another display hook is installed, as by `capture_output`.
            value = self._shell.ip.user_ns.get(last_line)
        return read_output(source, printed, [*results, value], error, self._mask, self._mask_report)

    def _mask(self, text: str) -> str:
        lab = self._session.lab
        return redact(lab.tape.secrets.mask(text) if lab else text)

    def _mask_report(self, text: str) -> str:
        lab = self._session.lab
        return redact(lab.tape.secrets.mask_names(text) if lab else text)

    def _to_measured(self, answer: Answer) -> MeasuredAnswer | None:
        value = one_line(self._mask(join_names(answer.seen)), MAX_VALUE) or "nothing"
        sentence = fill_sentence(answer.template.replace("`", ""), value.replace("`", ""))
        is_usual = not answer.is_outside_band if answer.band else None
        return MeasuredAnswer(value, sentence, is_usual) if sentence else None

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
        code = run.edits.get(name, run.cell.original)
        run.record.is_random = bool(_DRAWS.search(code)) and "random.seed(" not in code
        run.is_measurable = run.cell.may_fail == run.record.has_failed
        if run.has_timed_out and (lab := self._session.lab):
            outlook = Outlook(lab.tape)
            outlook.update()
            run.record.faults = self._mask(outlook.describe(lab.tape.now(), ""))
        run.record.picture = self._read_pane(run)
        for cell in self._lesson.list_followers(run.cell):
            if cell.is_hidden:  # it may change the lab before the picture is taken
                break
            self._read_pictures(run, cell)
        return self._publish(run)

    def _find_recording(self, run: EditedRun) -> OriginalRun | None:
        return self._session.state(OriginalRuns).get(run.cell.id) if self._session.lab else None

    def note_hidden_run(self, cell: LessonCell, failures: list[object]) -> None:
        """Take the errors and false asserts of a hidden cell. Those of a proof are about the original."""
        has_error = any(isinstance(failure, Exception) for failure in failures)
        if self._latest and (has_error or (failures and cell.role == "measure")):
            self._latest.is_measurable = False

    def complete(self, cell: LessonCell) -> None:
        """Add a picture or an answer to the card of its experiment, if that is the latest to have run."""
        run = self._latest
        if run is None or self._lesson.find_experiment(cell) != run.cell:
            return
        if self._read_pictures(run, cell) or self._read_answer(run, cell):
            self._publish(run)

    def _read_pane(self, run: EditedRun) -> PictureFacts | None:
        """Return what the pane shows now, without its sentences unless the headline is news of this run.

        Other headlines are about an earlier cell, or about a subject or a stream that the edit has replaced.
        """
        lab, cue = self._session.lab, self._lesson.find_cue(run.cell)
        if not (lab and cue):
            return None
        before, now = (_read_picture(cue, lab.tape, n) for n in (run.start, lab.tape.head))
        if not (before and now):
            return now
        is_earlier = now.event_time is not None and now.event_time < run.started - lab.tape.started
        if is_earlier or before.headline == now.headline:
            return dataclasses.replace(now, headline="", note="")
        return now

    def _read_pictures(self, run: EditedRun, cell: LessonCell) -> bool:
        """Give both runs the facts of their first picture, if `cell` is that; return whether it is."""
        cue = self._lesson.find_cue(run.cell)
        if not (cell.is_picture and cue) or run.is_pictured:
            return False
        run.is_pictured, run.record.picture = True, self._read_pane(run)
        if run.original and (kept := self._find_recording(run)) and kept.pictured:
            run.original.picture = _read_picture(cue, kept.tape, kept.pictured)
        return True

    def _read_answer(self, run: EditedRun, cell: LessonCell) -> bool:
        """Give a run the value of an answer cell if that still applies, and return whether it does."""
        if not (cell.is_answer and run.is_measurable):
            return False
        hidden = [c for c in self._lesson.list_followers(run.cell) if c.is_hidden and c.index < cell.index]
        bodies = (c.source.lstrip().partition("\n")[2] if c.role == "proof" else c.source for c in hidden)
        code = "\n".join(map(self._shell.ip.transform_cell, bodies))
        changes = [(self._lesson.cells[name].original, source) for name, source in run.edits.items()]
        line, _, body = cell.source.lstrip().partition("\n")
        sentence = " ".join(text for text in body.splitlines() if "{}" in text)
        with contextlib.suppress(NatslabError):
            if fits_edits(shell_words.find_expressions(line), sentence, code, changes):
                answer = evaluate_answer(self._session, cell.source)
                # An empty result may only mean that none of the foreseen cases has occurred.
                run.record.answer = self._to_measured(answer) if any(answer.seen) else None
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


def _read_picture(cue: Cue, tape: Tape, n: int) -> PictureFacts | None:
    """Return the facts of a view at event `n`; None unless it is built in."""
    with contextlib.suppress(NatslabError):
        if cue.view in list_views():
            return read_facts(Player(tape, cue.view, cue.filters), n, is_detailed=cue.is_detailed)
    return None
