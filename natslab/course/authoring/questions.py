"""Test a lesson's what-if questions: make each change in a learner's copy, as its button does."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Literal

from natslab.course.authoring.front_end import FrontEnd, Reply, open_as_learner
from natslab.course.lessons.lesson_cells import LessonCell
from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.course.lessons.what_if import Question, find_questions
from natslab.errors import CommandError

#: These come from a change that breaks the code. Any other error may be what the question is about.
_BROKEN_CODE = ("SyntaxError", "IndentationError", "NameError", "AttributeError", "TypeError", "CommandError")
_NEEDS_LEARNER = ("%%natslab check", "%natslab recall")


def try_questions(
    notebook: dict[str, Any],
    name: str,
    timeout: float,
    only: str = "",
    *,
    later_cells: Literal["skip", "warn", "fail"] = "fail",
) -> Iterator[tuple[str, str, str]]:
    """Yield the title, the outcome and the fault ("" if none) of each question, and of each control's values.

    `only` selects those that contain this text. Unless `later_cells` is "skip", the rest of each question's
    section runs too, and an error there is a warning in the outcome, or a fault. Raises CommandError for a
    malformed question, or if its experiment times out.
    """
    if not find_questions(notebook):
        return
    with open_as_learner(notebook, name, timeout) as front_end:
        front_end.run("", "%load_ext natslab")
        for question in front_end.lesson.questions:
            for value in (question.values or ("",)) if only in question.text else ():
                outcome, fault = _try_question(front_end, question, value)
                if not fault and later_cells != "skip":
                    fault = _finish_section(front_end, question)
                    if fault and later_cells == "warn":
                        outcome, fault = f"{outcome}\nWARNING: {fault}", ""
                yield f"what if {question.describe(value)}", outcome, fault


def _try_question(front_end: FrontEnd, question: Question, value: str) -> tuple[str, str]:
    """Run a question's section from its first change to its experiment; return the outcome and fault."""
    sources = question.apply(front_end.lesson.originals, value)
    replies, fault = run_changes(front_end, question.experiment, sources)
    return ("it cannot be run", fault) if fault else judge_reply(question, replies[question.experiment])


def run_changes(
    front_end: FrontEnd, experiment: str, sources: dict[str, str]
) -> tuple[dict[str, Reply], str]:
    """Run an experiment with just these changed `sources` in its section, from the first of them on.

    Returns the replies by cell id, and the fault that ended the run early ("" if none).
    """
    lesson, replies = front_end.lesson, dict[str, Reply]()
    last = lesson.cells[experiment]
    cells = [
        cell
        for cell in lesson.find_needed(last)
        if cell.section == last.section and cell.role == "experiment"
    ]
    # As the button does, this first takes back the section's other changes.
    stale = {
        name for name, source in front_end.sources.items() if source != lesson.originals.get(name, source)
    }
    first = min((cell.index for cell in cells if cell.id in sources or cell.id in stale), default=last.index)
    for cell in [*(cell for cell in cells if cell.index >= first), last]:
        reply = replies[cell.id] = front_end.run(cell.id, sources.get(cell.id))
        if reply.error and not cell.may_fail and (cell is not last or reply.error.startswith(_BROKEN_CODE)):
            return replies, f"Cell {cell.id} failed with {reply.error}"
    return replies, ""


def judge_reply(question: Question, reply: Reply) -> tuple[str, str]:
    """Return the outcome and the fault ("" if none) that the changed run of a question's experiment shows."""
    card = reply.your_run
    counts = ", ".join(f"{label}: {yours}" for label, (_, yours) in card.get("counts", {}).items())
    outcome = card.get("result") or " ".join(filter(None, [reply.error.partition("\n")[0], counts]))
    if question.result and not card.get("result"):
        return outcome, f"Its check fails: {card.get('failure') or 'the change makes no difference'}"
    return outcome or "it runs", ""


def _list_later_cells(lesson: LessonCopy, question: Question) -> Iterator[LessonCell]:
    """Yield the cells from a question's experiment to the end of its section, or to a task in it."""
    experiment = lesson.cells[question.experiment]
    for cell in lesson.cells.values():
        if cell.section == experiment.section and cell.index > experiment.index:
            if cell.role == "solution":  # what follows may fail while the task is unsolved
                return
            if cell.role != "outside" and not cell.source.lstrip().startswith(_NEEDS_LEARNER):
                yield cell


def _finish_section(front_end: FrontEnd, question: Question) -> str:
    """Run on after a question with its change in place; return the first unexpected error, or ""."""
    for cell in _list_later_cells(front_end.lesson, question):
        request = front_end.send(cell.id)
        try:
            error = front_end.receive(request).error
        except CommandError as e:
            front_end.manager.interrupt_kernel()  # the next question needs the kernel
            front_end.receive(request)
            return f"After this change, the later cell {cell.id} does not end. {e.what}"
        if error and not cell.may_fail:
            return f"After this change, the later cell {cell.id} fails with {error}"
    return ""
