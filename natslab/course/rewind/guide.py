"""Runs the cells of a lesson for a learner: after a rewind if necessary, and leniently after an edit."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import psutil

import natslab
from natslab._util.cell_titles import remove_title
from natslab._util.text import join_names
from natslab.course.commands.comparison.outcome import measure_outcomes
from natslab.course.commands.comparison.runs import RunRecord
from natslab.course.commands.pushed_faults import PushedFaults
from natslab.course.commands.rewind import RewindSetting
from natslab.course.fence.fence import attribute_to
from natslab.course.lessons.lesson_cells import LessonCell
from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.course.lessons.lesson_page import PAGE_KEY, LessonPage
from natslab.course.lessons.rewinding import ONLY_STOPS, Plan, Run, leaves_lab_unchanged, plan_start
from natslab.course.lessons.what_if import Question
from natslab.course.rewind import verdicts, watchdog
from natslab.course.rewind.comparer import Comparer, EditedRun
from natslab.course.rewind.lesson_files import FileReport
from natslab.course.rewind.notes import Note, describe_files, describe_refusals, name_work
from natslab.course.rewind.rewinder import AFTERMATH, Rewinder
from natslab.course.rewind.shell import Shell
from natslab.errors import Cancelled, LabError, NatslabError, Timeout
from natslab.runtime.session import DEFAULT_SESSION
from natslab.tape.event import Conn, Many, Mark, Pub, Sub

#: Runs the requested cell in IPython, or else the given Python in its place; returns the ExecutionResult.
RunCell = Callable[[str | None], Awaitable[Any]]

CHECK_TIMEOUT = 3.0  # seconds in which a question's check may come true
_PENDING = "_natslab_error"


class Guide:
    """Takes every cell that a front end runs in a notebook.

    `loading` is the result of the first one, and `earlier` are the kernel's processes from before it.
    """

    def __init__(self, shell: Shell, path: str, loading: Any, earlier: set[psutil.Process]) -> None:
        self._shell, self._ip, self._session = shell, shell.ip, DEFAULT_SESSION
        self.lesson = LessonCopy(Path(path))
        self._page = LessonPage(self.lesson, shell.is_same_code)
        self._rewinder = Rewinder(shell, self._session, self.lesson, self._page)
        self._comparer = Comparer(shell, self._session, self.lesson)
        self.replayed = self._rewinder.replayed
        self._faults = self._session.state(PushedFaults)
        # That of the latest visible cell; it routes outputs there.
        self._context: contextvars.Context | None = None
        self._section = 0  # of the latest cell
        self._diverged: set[int] = set()  # sections in which a hidden cell has failed after an added one
        info = getattr(loading, "info", None)
        if info and (cell := self.lesson.cells.get(getattr(info, "cell_id", ""))):
            source = remove_title(info.raw_cell)
            self._page.update(None, {cell.id: source})
            self._page.record_run(cell, source)
            self._rewinder.adopt(cell, source, earlier, has_failed=not loading.success)

    def close(self) -> None:
        """Remove its hooks from the kernel."""
        self._rewinder.safeguards.hooks.remove()
        self._faults.announce = None

    def must_wait(self, cell_id: str, source: str) -> bool:
        """Return whether `run` needs an event loop for this cell."""
        self._read_page({cell_id: source})
        cell = self.lesson.cells.get(cell_id)
        if cell is None:
            return False
        if self._session.state(RewindSetting).is_on:
            self._faults.postpone()  # so that the answer still holds when the cell begins
        if cell.role == "passive":
            return self._must_undo_fault(cell, source)
        return self._is_changed(cell, source) or self._plan(cell, source) is not None

    def _must_undo_fault(self, cell: LessonCell, source: str) -> bool:
        """Return whether a passive cell would judge the learner by a lab that has a teacher's fault."""
        if not self._faults.list_commands(self._session.lab):
            return False
        is_unscored = cell.is_answer and not self._is_comparable(cell.section)
        return not is_unscored and self._plan(cell, source) is not None

    def _announce_fault(self, command: str) -> None:
        """Tell the learner, below the latest visible cell, that the teacher has changed the lab."""
        if self._context and self._session.state(RewindSetting).is_on:
            text = f"Your teacher ran `%{command}` in your lab. The lesson's next cell undoes that."
            self._context.run(Note(self._ip).show, text)

    @contextlib.contextmanager
    def _holding_faults(self) -> Iterator[None]:
        """Keep a teacher's faults out of a block, unless the learner has turned the rewinds off."""
        is_on = self._session.state(RewindSetting).is_on
        self._faults.announce = self._announce_fault if is_on else None
        with self._faults.held() if is_on else contextlib.nullcontext():
            yield

    def _read_page(self, sources: Mapping[str, str]) -> None:
        """Update the page from the notebook's file and the current request, which runs `sources`."""
        request = getattr(self._ip, "parent_header", None) or {}
        self._page.update((request.get("metadata") or {}).get(PAGE_KEY), sources)

    def _is_changed(self, cell: LessonCell, source: str) -> bool:
        """Return whether a cell is edited, or its outcome may depend on what the learner has changed."""
        follows_change = self._rewinder.is_changed(cell.section) and not ONLY_STOPS.fullmatch(source)
        return follows_change or self._page.is_edited(cell, source)

    def _plan(self, cell: LessonCell, source: str) -> Plan | None:
        if not self._session.state(RewindSetting).is_on:
            return None
        self._rewinder.note_outside_changes()
        history = self._rewinder.history
        # A hidden cell is about the run before it, whatever has been typed since.
        ran = history.list_edits(self.lesson, cell.section) if cell.is_hidden else None
        previous = history.runs.get(cell.id, Run("")).source
        only_reads = leaves_lab_unchanged(cell, source) and leaves_lab_unchanged(cell, previous)
        return plan_start(
            self.lesson, history, cell, self._page.select_edits(cell, ran), only_reads=only_reads
        )

    async def run(self, cell_id: str, source: str, run_cell: RunCell, *, can_wait: bool) -> Any:
        """Run a cell, and return IPython's result. Unless it `can_wait`, this never suspends."""
        self._read_page({cell_id: source})
        cell = self.lesson.cells.get(cell_id)
        self._rewinder.refuse_unrun_solution(cell, source)
        if cell is None or not (cell.is_hidden or cell.role == "passive"):
            self._comparer.forget_latest()
            self._context = contextvars.copy_context()
        if cell is None:
            return await self._run_added(cell_id, source, run_cell)
        with self._holding_faults():
            return await self._run_lesson_cell(cell, source, run_cell, can_wait=can_wait)

    async def _run_lesson_cell(
        self, cell: LessonCell, source: str, run_cell: RunCell, *, can_wait: bool
    ) -> Any:
        """Run a cell that came with the lesson, after a rewind if it needs one and `can_wait`."""
        if cell.role == "passive" and not (can_wait and self._must_undo_fault(cell, source)):
            return await self._run_passive(cell, source, run_cell)
        self._section = cell.section
        if not can_wait:
            return await self._run_tracked(cell, source, run_cell)
        with watchdog.interruptible():
            try:
                await self._prepare(cell, source)
            except (NatslabError, Cancelled) as error:
                return await self.fail(error, run_cell)
            if cell.role == "passive":
                return await self._run_passive(cell, source, run_cell)
            if not self._is_changed(cell, source):
                return await self._run_tracked(cell, source, run_cell)
            if cell.is_hidden:
                return await self._run_hidden(cell, source, run_cell)
            return await self._run_changed(cell, source, run_cell)

    async def fail(self, error: BaseException, run_cell: RunCell) -> Any:
        """Let IPython report an error as that of the requested cell, and return its result."""
        self._ip.user_ns[_PENDING] = error
        return await run_cell(f"raise globals().pop({_PENDING!r})")

    async def resume(self, cell_id: str, solutions: Mapping[str, str]) -> None:
        """Rewind to a cell, or to the first code below it. `solutions` has the page's own, by id.

        Raises LabError if that is impossible, and Cancelled after an interrupt.
        """
        self._read_page({})
        if (cell := self.lesson.find_next(cell_id)) is None:
            return
        self._rewinder.refuse_unrun_edits(cell)
        for name in solutions.keys() & self.lesson.cells.keys():
            self._page.record_run(self.lesson.cells[name], solutions[name])
        with self._holding_faults():
            await self._rewind_on_request(cell)

    async def _rewind_on_request(self, cell: LessonCell) -> None:
        self._rewinder.note_outside_changes()
        plan = Plan("requested", self.lesson.find_needed(cell))
        if obstacle := self._rewinder.find_obstacle(plan, cell):
            raise LabError(
                f"The lab was not rewound, because {obstacle}.", "Restart the kernel, and try again."
            )
        self._section, self._diverged = cell.section, set()
        with watchdog.interruptible():
            await self._rewinder.follow(plan, cell)

    async def _prepare(self, cell: LessonCell, source: str) -> None:
        """Rewind or catch up if the cell needs that, unless the cell cannot even be compiled."""
        if (plan := self._plan(cell, source)) is None or not self._shell.is_valid(source):
            return
        self._rewinder.refuse_unrun_edits(cell)
        if obstacle := self._rewinder.find_obstacle(plan, cell):
            Note(self._ip).show(f"The lab was not rewound, because {obstacle}.")
            return
        self._comparer.forget_latest()
        self._diverged = self._diverged if plan.reason == "skipped" else set()
        try:
            await self._rewinder.follow(plan, cell)
        except (NatslabError, Cancelled):
            self._show_edits(self._list_edits(cell, source))
            raise

    def _list_edits(self, cell: LessonCell, source: str) -> dict[str, str]:
        """Return the edits under which a cell runs, including its own, by cell id."""
        edits = self._rewinder.history.list_edits(self.lesson, cell.section)
        edits.pop(cell.id, None)
        return edits | ({cell.id: source} if self._page.is_edited(cell, source) else {})

    def _show_edits(self, edits: Mapping[str, str]) -> None:
        """Name the edits that are in force, if any, in a note that lets the workbench restore them."""
        if names := [name_work(self.lesson.cells[name], source) for name, source in edits.items()]:
            Note(self._ip).show(f"With {join_names(names)}.", edits)

    def _is_comparable(self, section: int) -> bool:
        """Return whether the lesson's predictions and proofs apply to a section as it has run."""
        return section not in self._diverged and not self._rewinder.history.list_edits(self.lesson, section)

    async def _run_passive(self, cell: LessonCell, source: str, run_cell: RunCell) -> Any:
        """Run a picture, a prediction, its answer or a check, and keep what a comparison needs of it."""
        is_answer = source.lstrip().startswith("%%natslab answer")
        if is_answer and not self._is_comparable(cell.section):
            with self._confine(cell.source):
                self._comparer.complete(cell)
            Note(self._ip, "nl-unscored").show("The prediction is about the original, so it is not scored.")
            return await run_cell("pass")
        if is_answer or source.lstrip().startswith("%%natslab check"):
            result = await self._run_confined(source, run_cell)
            self._comparer.keep_answer(cell, result)
            return result
        result = await run_cell(None)
        self._rewinder.note_picture(cell)
        self._comparer.complete(cell)
        return result

    async def _run_added(self, cell_id: str, source: str, run_cell: RunCell) -> Any:
        """Run a cell of the learner's own, and note whether it has changed the lab."""
        lab = self._session.lab
        head = lab.tape.head if lab else 0
        with attribute_to("learner"):
            result = await run_cell(None)
        has_changed = lab is not self._session.lab
        verdicts.judge_translation(
            self._ip, self._session.lab, cell_id, result.result, 0 if has_changed else head
        )
        if lab is not None and not has_changed:
            # Only commands leave marks. Other traffic may come from the lesson's own background tasks.
            uses_client = "await" in source or "lab." in source
            if uses_client:
                lab._settle_within(AFTERMATH)
            kinds = (Mark, Pub, Many, Sub, Conn) if uses_client else Mark
            has_changed = any(isinstance(event, kinds) for event in lab.tape.between(head, lab.tape.head))
        if has_changed:
            # Its own section is known only if the notebook has been saved since.
            self._rewinder.history.added.add(max(self._section, self.lesson.section_of(cell_id)))
        return result

    async def _run_tracked(self, cell: LessonCell, source: str, run_cell: RunCell) -> Any:
        """Run a cell as it is, and add it to the history."""
        if not self._shell.is_valid(source):
            return await run_cell(None)
        rewinder = self._rewinder
        if cell.role == "experiment":
            await rewinder.ask_skipped_predictions(cell)
        run = Run(source, self._page.is_edited(cell, source))
        self._page.record_run(cell, source)
        is_excused = run.is_edited or cell.role in ("solution", "outside")
        with rewinder.track(cell, run):
            if cell.is_hidden:
                result = await self._run_confined(source, run_cell)
            else:
                with rewinder.watch(cell, run):
                    result = await run_cell(None)
            is_interrupted = isinstance(
                result.error_in_exec, KeyboardInterrupt | asyncio.CancelledError | Cancelled
            )
            is_excused |= cell.may_fail and not is_interrupted
            run.has_failed = not (result.success or is_excused or rewinder.is_changed(cell.section))
        if cell.role == "experiment" and rewinder.is_original(cell, run):
            self._comparer.keep_output(cell, result)
            verdict = verdicts.judge_python(self._session.lab, self.lesson, rewinder.history, cell)
            verdicts.show_verdict(self._ip, verdict)
        return result

    @contextlib.contextmanager
    def _confine(self, source: str) -> Iterator[list[str]]:
        """Confine code that runs along with the learner's cell, and then show what it was kept from."""
        files = FileReport()
        with self._rewinder.safeguards.confine(source, files) as refusals:
            yield refusals
        if sentences := [
            *describe_refusals("the lesson's supporting code", refusals),
            *describe_files(files),
        ]:
            Note(self._ip).show(" ".join(sentences))

    async def _run_confined(self, source: str, run_cell: RunCell) -> Any:
        """Run a proof, a measurement, a result or a check, which Shift+Enter on another cell also starts."""
        with self._confine(source) as refusals:
            result = await run_cell(None)
            refusals[:] = [each for each in refusals if each not in str(result.error_in_exec)]  # shown once
        return result

    async def _run_hidden(self, cell: LessonCell, source: str, run_cell: RunCell) -> Any:
        """Run a proof or a measurement of a changed section for what it defines, but let it never fail."""
        header = source.lstrip().partition("\n")[0]
        failures: list[object] = [TimeoutError()]  # unless it comes to its end
        with (
            self._rewinder.track(cell, Run(source)),
            self._confine(source),
            contextlib.suppress(KeyboardInterrupt, asyncio.CancelledError),
            self._rewinder.create_watchdog(cell, source),
            self._shell.muted(),
        ):
            failures = await self._shell.run_leniently(source)
        self._comparer.note_hidden_run(cell, failures)
        if failures and self._is_comparable(cell.section):
            self._diverged.add(cell.section)
        if cell.role == "proof" and self._is_comparable(cell.section):
            return await run_cell(f"print({'✓ ' + header.removeprefix('%%natslab proves').strip()!r})")
        if cell.role == "proof":
            Note(self._ip).show("This proof and the text below are about the original, not about your run.")
        return await run_cell("pass")

    async def _run_changed(self, cell: LessonCell, source: str, run_cell: RunCell) -> Any:
        """Run a visible cell that is edited, or follows an edit, and show its outcome."""
        edits, has_card = self._list_edits(cell, source), False
        if cell.role != "experiment":
            self._show_edits(edits)
            return await self._run_tracked(cell, source, run_cell)
        self._rewinder.keep_originals()
        lab = self._session.lab
        head = lab.tape.head if lab else 0
        with (
            self._rewinder.create_watchdog(cell, source) as dog,
            self._shell.explain_interrupts(lambda: dog.error),
        ):
            result = await self._run_tracked(cell, source, run_cell)
        is_interrupted = not isinstance(result.error_in_exec, Exception | None) and dog.error is None
        has_outcome = not source.lstrip().startswith("%%writefile")  # the file acts only in a later cell
        if result.error_before_exec is None and not is_interrupted and has_outcome:
            with contextlib.suppress(KeyboardInterrupt, asyncio.CancelledError):
                error = dog.error or result.error_in_exec
                record = RunRecord(output=self._comparer.read_output(source, result, error))
                start = head if lab is self._session.lab else 0
                has_card = await self._show_outcome(cell, record, start, error)
        if edits.keys() - {cell.id} or not has_card:  # the cell's own edit is in sight
            self._show_edits(edits)
        return result

    async def _show_outcome(
        self, cell: LessonCell, record: RunRecord, start: int, error: BaseException | None
    ) -> bool:
        """Display the card of a changed run that began after event `start`, and return whether there is one.

        It has a question's answer if the lab has had just that question's changes.
        """
        if (lab := self._session.lab) is not None:
            period = self._rewinder.started - lab.tape.started, lab.tape.now() + AFTERMATH
            await asyncio.sleep(AFTERMATH)
            lab.settle()
            record.outcome = measure_outcomes(lab.tape, {cell.id: period})[cell.id]
        edits = self._rewinder.history.list_edits(self.lesson, cell.section)
        run = EditedRun(cell, edits, record, start, self._rewinder.started)
        run.has_timed_out = isinstance(error, TimeoutError | Timeout | Cancelled)
        if question := self._find_question(cell):
            with self._confine(question.check):
                run.failure = await self._check(question, error)
            run.result = "" if run.failure else question.result
        if verdict := verdicts.judge_python(lab, self.lesson, self._rewinder.history, cell):
            run.verdict = verdict.text
        return self._comparer.show(run)

    def _find_question(self, cell: LessonCell) -> Question | None:
        """Return the question about this cell whose changes are exactly those that the lab has had."""
        history = self._rewinder.history
        edits = history.list_edits(self.lesson, cell.section)
        for question in self.lesson.questions if not (history.added or history.is_disturbed) else ():
            sources = question.apply(self.lesson.originals)
            is_same = sources.keys() == edits.keys() and question.experiment == cell.id and question.result
            if is_same and all(self._shell.is_same_code(sources[name], edits[name]) for name in edits):
                return question
        return None

    async def _check(self, question: Question, error: BaseException | None) -> str:
        """Run a question's check on a copy of the variables until it passes; return "", or why it fails."""
        if error is not None and not question.expects_error:
            return f"the experiment raised {type(error).__name__}: {error}"
        deadline = time.monotonic() + CHECK_TIMEOUT
        while True:
            names = {**self._ip.user_ns, "natslab": natslab, "lab": self._session.lab, "error": error}
            try:
                with self._shell.muted():
                    await self._shell.run_code(question.check, names)
                return ""
            except Exception as e:
                if time.monotonic() > deadline:
                    return f"{type(e).__name__}: {e}"
            await asyncio.sleep(AFTERMATH)
