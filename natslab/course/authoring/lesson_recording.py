"""Record a lesson for a page without a kernel: its own run, and a changed run for each what-if question."""

from __future__ import annotations

import base64
import gzip
import itertools
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec

from natslab import frontend
from natslab.course.authoring import execute, nbval_marks, scenes
from natslab.course.authoring.front_end import FrontEnd, open_as_learner
from natslab.course.authoring.questions import judge_reply, run_changes
from natslab.course.lessons.notebook_file import source_of
from natslab.course.lessons.what_if import Question, find_questions
from natslab.errors import CommandError
from natslab.tools.peers import catalogue

Outputs = list[dict[str, Any]]

_NEEDS = re.compile(r"\s*%%natslab needs +(.+)")


class Run(msgspec.Struct):
    """The outputs of the cells that ran, by id, and the scenes of their pictures."""

    outputs: dict[str, Outputs]
    scenes: str = ""  # their JSON, gzipped and in base64, which is about a tenth of its size
    pictures: int = 0


class LessonRecording(msgspec.Struct):
    """A lesson's runs. `changes` and `faults` have the keys of `name_change`.

    A change has a fault if it could not be run, or if its run contradicts the result that the lesson states.
    One that is in neither was not tried.
    """

    original: Run
    versions: str = ""  # a sentence about the servers
    changes: dict[str, Run] = {}
    faults: dict[str, str] = {}


def name_change(question: Question, value: str) -> str:
    """Return a name for a question, or for one value of a control, that is unique in its lesson."""
    return f"“What if {question.describe(value)}” about cell {question.experiment}"


def list_changes(question: Question, originals: dict[str, str]) -> list[str]:
    """Return the values with which a question changes the code; [""] unless it is a control."""
    return [
        value
        for value in question.values or ("",)
        if any(source != originals[name] for name, source in question.apply(originals, value).items())
    ]


def list_sources(notebook: dict[str, Any]) -> dict[str, str]:
    """Return the source of each cell, by id."""
    return {cell.get("id", ""): source_of(cell) for cell in notebook["cells"]}


def record_original(
    notebook: Any, path: Path, timeout: int, error_hint: str = ""
) -> tuple[LessonRecording, CommandError | None]:
    """Run a lesson as `execute.run_notebook` does; return the recording, and any error that ended the run."""
    cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
    for cell in cells:
        cell.outputs = []  # or a cell that does not run would show its stored ones
    run = execute.run_notebook(notebook, path, timeout, scrub=True, steps=True, error_hint=error_hint)
    original = _build_run({cell.id: cell.outputs for cell in cells}, run.scenes)
    return LessonRecording(original, run.scenes.versions), run.error


def record_changes(notebook: dict[str, Any], name: str, timeout: float, recording: LessonRecording) -> None:
    """Make each question's change in a learner's copy of the lesson `name`, and add its run to `recording`.

    Changes that it already has without a fault are left out. It shows progress. Raises CommandError for a
    malformed question.
    """
    sources, cells = list_sources(notebook), {cell["id"]: cell for cell in notebook["cells"]}
    changes = [
        (question, value)
        for question in find_questions(notebook)
        if all(_can_run(cells[cell]) for cell in (question.experiment, *(c.cell for c in question.changes)))
        for value in list_changes(question, sources)
        if name_change(question, value) not in recording.changes.keys() - recording.faults.keys()
    ]
    steps = frontend.with_progress(changes, lambda _: "for the what-if runs (--no-what-if skips them)")
    # A kernel that has timed out is replaced, so that one question does not cost the others their answers.
    for first in steps:
        with scenes.collect(True, True) as file, open_as_learner(notebook, name, timeout) as front_end:
            _record_in_kernel(front_end, file, itertools.chain([first], steps), recording)


def list_unanswered(notebook: dict[str, Any], recording: LessonRecording) -> list[str]:
    """Return a sentence for each change with a fault, or with neither a run nor a result in the lesson."""
    sources = list_sources(notebook)
    missing = {
        name: "It was not run, and the lesson states no result."
        for question in find_questions(notebook)
        for value in list_changes(question, sources)
        if (name := name_change(question, value)) not in recording.changes and not question.result
    }
    return [f"{name}: {fault}" for name, fault in (missing | recording.faults).items()]


def _can_run(cell: dict[str, Any]) -> bool:
    """Return whether a cell is quick enough to be tested, and has the programs that it needs."""
    needs = _NEEDS.match(source_of(cell))
    return not (nbval_marks.is_skipped(cell) or (needs and catalogue.missing(*needs[1].split())))


def _record_in_kernel(
    front_end: FrontEnd, file: Path, changes: Iterator[tuple[Question, str]], recording: LessonRecording
) -> None:
    """Add the runs of `changes` to `recording`, until one times out. `file` is from `scenes.collect`."""
    compared = ""
    for question, value in changes:
        name = name_change(question, value)
        recording.faults.pop(name, None)
        try:
            if not compared:
                front_end.run("", "%load_ext natslab")
            if compared != question.experiment:  # a card compares with the original that its kernel has run
                compared = question.experiment
                front_end.sources.clear()  # or an earlier question's edit of the set-up would stay in force
                run_changes(front_end, compared, {})
                _run_followers(front_end, compared)
            run, fault = _record_change(front_end, file, question, value)
        except CommandError as e:
            recording.faults[name] = e.what
            front_end.manager.interrupt_kernel()
            return
        if run is not None:
            recording.changes[name] = run
        if fault:
            recording.faults[name] = fault


def _record_change(front_end: FrontEnd, file: Path, question: Question, value: str) -> tuple[Run | None, str]:
    """Return a question's changed run, or None if that did not reach its end, and its fault, if any."""
    sources = question.apply(front_end.lesson.originals, value)
    replies, fault = run_changes(front_end, question.experiment, sources)
    if fault:
        return None, fault
    # Cells before the first change ran only to take back that of the previous question.
    shown = itertools.dropwhile(lambda name: name not in sources, replies)
    outputs = {name: replies[name].outputs for name in shown} | _run_followers(front_end, question.experiment)
    every_output = [*itertools.chain(*outputs.values())]
    drawing_error = front_end.call(scenes.request(every_output)).error
    run = _build_run(outputs, scenes.take(file, every_output))
    return run, judge_reply(question, replies[question.experiment])[1] or drawing_error


def _run_followers(front_end: FrontEnd, experiment: str) -> dict[str, Outputs]:
    """Run the cells that complete an experiment's card, as Shift+Enter does; return its pictures' outputs."""
    pictures: dict[str, Outputs] = {}
    cells = [front_end.lesson.cells[experiment]]
    cells += front_end.lesson.list_followers(cells[0])
    for previous, cell in itertools.pairwise(cells):
        if not (cell.is_picture or cell.is_answer or cell.is_hidden):
            break
        if cell.is_picture and pictures and cell.index > previous.index + 1:
            break  # a further picture has its own text, which is about the original
        reply = front_end.run(cell.id)
        if cell.is_picture and not reply.error:  # the change may have removed what it is about
            pictures[cell.id] = reply.outputs
    return pictures


def _build_run(outputs: dict[str, Outputs], drawn: scenes.Scenes) -> Run:
    """Return a run with its scenes packed."""
    packed = gzip.compress(msgspec.json.encode(drawn.elements), mtime=0) if drawn.elements else b""
    return Run(outputs, base64.b64encode(packed).decode(), drawn.pictures)
