"""Brings the lab into the state in which a lesson's cell begins, and keeps the history that this needs."""

from __future__ import annotations

import asyncio
import contextlib
import re
import time
import weakref
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import psutil

from natslab._util.text import join_names
from natslab._util.times import find_longest_timer
from natslab.course.commands.comparison.outcome import OriginalRun, OriginalRuns, measure_outcomes
from natslab.course.commands.interference import LatestClicks
from natslab.course.commands.prediction import PredictionCards
from natslab.course.commands.pushed_faults import PushedFaults
from natslab.course.fence.children import PROCESS
from natslab.course.lessons.destinations import OutsideLesson, list_destinations
from natslab.course.lessons.lesson_cells import LessonCell
from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.course.lessons.lesson_page import LessonPage
from natslab.course.lessons.rewinding import History, Plan, Run
from natslab.course.rewind.boundaries import begin_experiment
from natslab.course.rewind.leftovers import Leftovers
from natslab.course.rewind.notes import (
    Note,
    Report,
    describe_files,
    describe_refusals,
    describe_rewind,
    name_work,
    quote,
)
from natslab.course.rewind.safeguards import Safeguards
from natslab.course.rewind.shell import Shell
from natslab.course.rewind.timeouts import describe_timeout
from natslab.course.rewind.watchdog import PATIENCE, UNKNOWN_DURATION, Watchdog
from natslab.errors import Cancelled, LabError
from natslab.runtime.session import Session
from natslab.tape.tape import Tape

AFTERMATH = 0.1  # seconds after a cell in which its messages may still arrive
MAX_BACKLOG_TIME, _QUIET = 0.3, 0.03  # seconds
_STOP = "%natslab down\n# rewind"  # stands for the rewind among the cells that have run
_RUN_THAT_CELL = "Run that cell yourself, and then this one again."
_RUN_EACH = (
    "Run each of your cells that starts a process yourself, from the top down, and then this one again."
)
_RUN_FROM_THERE = (
    "Run the cells yourself, from that one down to this one. For a callback, begin where it subscribes."
)
_STAGE = re.compile(r"^\s*(\w+ = )?%natslab challenge check\b", re.MULTILINE)
_PREDICTION = re.compile(r"\s*%%natslab predict\s+([\w-]+)")


@dataclass
class _Period:
    """When a cell ran, in the seconds of its tape."""

    tape: Tape
    start: float
    end: float
    last: int = 0  # the tape's head when the next visible cell began; 0 until then
    pictured: int = 0  # its head at the cell's first picture


class Rewinder:
    """The history of a lesson's lab, and the means to start it again.

    Attributes
    ----------
    replayed: each cell that a rewind has run, with its position in IPython's history.
    durations: by cell id, the seconds of the latest unedited run.
    started: the unix time at which the latest cell began.
    """

    def __init__(self, shell: Shell, session: Session, lesson: LessonCopy, page: LessonPage) -> None:
        self._shell, self._ip, self._session, self._lesson = shell, shell.ip, session, lesson
        self._page, self.history = page, History()
        self.replayed: list[tuple[int, str]] = []
        self.durations: dict[str, float] = {}
        self.started = 0.0
        self._leftovers, self.safeguards = Leftovers(self._ip.user_ns), Safeguards(self._ip, session, lesson)
        self._lab: object = None  # the one that the lesson's latest cell left
        self._lessons_own: weakref.WeakSet[Any] = weakref.WeakSet()  # labs and attached systems
        self._periods: dict[str, _Period] = {}  # of the unedited runs, by cell id

    def is_changed(self, section: int) -> bool:
        """Return whether a section's run differs from the author's, by an edit or by an added cell."""
        is_added = section in self.history.added and not self._lesson.is_authors
        return is_added or bool(self.history.list_edits(self._lesson, section))

    def is_original(self, cell: LessonCell, run: Run) -> bool:
        """Return whether the latest run, which is of this cell, went as the author's did."""
        return not (run.has_failed or self.is_changed(cell.section) or self.history.is_disturbed)

    def note_outside_changes(self) -> None:
        """Add to the history what clicks and a teacher did, and whether the lab was stopped or replaced."""
        lab = self._session.lab
        self.history.click = self._session.state(LatestClicks).get(lab, "") if lab else ""
        self.history.pushed = self._session.state(PushedFaults).list_commands(lab)
        self.history.is_broken |= lab is not self._lab

    def adopt(self, cell: LessonCell, source: str, earlier: set[psutil.Process], *, has_failed: bool) -> None:
        """Record the cell that loaded natslab, which ran unwatched. `earlier` processes preceded it."""
        run, servers = Run(source, self._page.is_edited(cell, source), has_failed), self.safeguards.servers
        with servers.track(is_learners=run.is_edited, names_store=self._leaves_lab(source), earlier=earlier):
            if self._session.lab is not None:
                servers.add_lab(self._session.lab)
        self._record(cell, run, set())

    @contextlib.contextmanager
    def track(self, cell: LessonCell, run: Run) -> Iterator[None]:
        """Record a block as the run of a cell."""
        if cell.begins_experiment:
            begin_experiment()
        session = self._session
        started = self.started = time.time()
        before: set[object] = {session.lab, session.attached}
        if not cell.is_hidden:
            self._end_period(started)
        try:
            with self._leftovers.track(is_learners=cell.role in ("solution", "outside")):
                yield
        finally:
            self._record(cell, run, before)
            if self.is_original(cell, run):
                self.durations[cell.id] = time.time() - started
                if session.lab and cell.role == "experiment":
                    tape = session.lab.tape
                    self._periods[cell.id] = _Period(tape, started - tape.started, tape.now() + AFTERMATH)

    def _end_period(self, now: float) -> None:
        """Attribute nothing from the unix time `now` on to the latest unedited run."""
        for period in self._periods.values():
            if not period.last:
                period.end, period.last = min(period.end, now - period.tape.started), period.tape.head

    def note_picture(self, cell: LessonCell) -> None:
        """If a cell is the picture of the latest unedited run, note its place on the settled tape."""
        experiment = self._lesson.find_experiment(cell) if cell.is_picture else None
        period = self._periods.get(experiment.id) if experiment else None
        if period and not (
            period.last or period.pictured or self.history.is_disturbed or self.is_changed(cell.section)
        ):
            period.pictured = period.tape.head

    def watch(self, cell: LessonCell, run: Run) -> contextlib.AbstractContextManager[None]:
        """Return a context manager for a cell that the learner runs, to note what it starts and writes."""
        is_learners = run.is_edited or cell.role == "solution"
        return self.safeguards.watch(
            run.source, is_learners=is_learners, names_store=self._leaves_lab(run.source)
        )

    def _record(self, cell: LessonCell, run: Run, earlier_targets: set[object]) -> None:
        session = self._session
        self.history.record(self._lesson, cell, run)
        self._lab = session.lab
        if not self._leaves_lab(run.source):
            self._lessons_own |= {session.lab, session.attached} - earlier_targets - {None}

    def find_obstacle(self, plan: Plan, target: LessonCell) -> str:
        """Return why following a plan could touch something of the learner's; "" if it cannot."""
        lab, attached = self._session.lab, self._session.attached
        if attached is not None and attached not in self._lessons_own:
            return f"you have attached {attached.name}"
        if lab is not None and lab.fleet.store is not None and lab not in self._lessons_own:
            return "it keeps its data in a folder that you named"
        sources = self._page.choose_sources(target)
        if any(self._leaves_lab(sources[cell.id]) for cell in plan.cells if cell.role == "experiment"):
            return "your change to an earlier cell may reach a NATS or a store of your own"
        return ""

    def _leaves_lab(self, source: str) -> bool:
        """Return whether a cell names a server or a store that the lesson does not."""
        named = list_destinations([source])
        return bool(
            named and named - list_destinations(cell.original for cell in self._lesson.cells.values())
        )

    def refuse_unrun_edits(self, target: LessonCell) -> None:
        """Raise LabError, and offer to restore them, if the way to a cell has edits that have never run."""
        cells, edits = self._lesson.cells, self._page.select_edits(target)
        if unrun := [name for name in edits if not self._page.has_run(cells[name], edits[name])]:
            names = join_names([name_work(cells[name], edits[name]) for name in unrun])
            Note(self._ip).show("This cell did not run.", unrun)
            raise LabError(f"This kernel has not run {names}.", "Run that first, or restore it.")

    def refuse_unrun_solution(self, target: LessonCell | None, source: str) -> None:
        """Raise LabError if a cell would grade other code than the learner's solution on the page.

        `source` is the cell's code, and `target` is None for a cell that the learner has added.
        """
        solutions = [cell for cell in self._lesson.cells.values() if cell.role == "solution"]
        if _STAGE.search(source):
            for cell in solutions:
                if path := self.safeguards.files.find_unwritten(self._page.read_source(cell), cell.original):
                    raise LabError(
                        f"Nothing was graded, because {path} does not contain the code in its cell.",
                        "Run the cell that begins with %%writefile, and then this one. "
                        "If the file has the newer code, copy that into the cell first.",
                    )
        elif target and target.is_check and self._session.lab is not None:
            above = [c for c in solutions if c.section == target.section and c.index < target.index]
            if not above or not self._shell.is_valid(self._page.read_source(above[-1])):
                return  # code with a syntax error cannot run, and the check has the hints
            if self._page.has_unrun_change(above[-1], self.history.runs.get(above[-1].id)):
                raise LabError(
                    "Nothing was checked, because you have changed your solution without running it.",
                    "Run your solution, and then this check.",
                )

    def _name_dropped(self, plan: Plan, target: LessonCell, before: History) -> list[str]:
        """Return phrases for the edits above a cell that a plan takes out of the lab, or passes over."""
        edits, kept = self._page.list_edits(), self._page.select_edits(target)
        passed = {cell.id for cell in plan.cells if cell.role == "experiment"}
        return [
            name_work(cell, edits[name])
            for name, cell in self._lesson.cells.items()
            if name in edits and name not in kept and cell.index < target.index
            if name in passed or name in before.runs
        ]

    async def follow(self, plan: Plan, target: LessonCell) -> None:
        """Carry out a plan, and say so. Raises LabError if a cell fails, and Cancelled after an interrupt."""
        note, before, report = Note(self._ip), self.history, Report()
        before.is_broken, text = True, "The rewind did not finish."
        try:
            # Also between the cells, because callbacks and cancelled tasks run there.
            with self._shell.muted(), self.safeguards.fence.confine():
                try:
                    await self._run_plan(plan, target, note, report)
                except OutsideLesson as error:
                    if plan.reason != "skipped":
                        raise
                    # A variable of the lesson leads elsewhere, and only a full rewind binds it again.
                    plan = Plan("disturbed", self._lesson.find_needed(target))
                    if self.find_obstacle(plan, target):
                        raise
                    report = Report(cause=error.what, files=report.files)
                    await self._run_plan(plan, target, note, report)
            self.history.is_broken = False
            report.dropped = self._name_dropped(plan, target, before)
            text = describe_rewind(plan, before, report)
        except (KeyboardInterrupt, asyncio.CancelledError):
            raise Cancelled(
                "Interrupted before this cell ran.", "Run it again to finish the rewind."
            ) from None
        except OSError as e:
            raise LabError(
                f"The rewind stopped: {e}.", "To go on without it, run: %natslab rewind off"
            ) from None
        finally:
            if self.history.is_broken and report.solutions:
                text += f" It ran {join_names(report.solutions)}."
            if text := " ".join([text, *report.remarks, *describe_files(report.files)]).strip():
                note.show(text)

    async def _run_plan(self, plan: Plan, target: LessonCell, note: Note, report: Report) -> None:
        """Run a plan's cells. Raises OutsideLesson if one of the lesson's own would reach another server."""
        if plan.reason != "skipped":
            report.removed = self.safeguards.additions.describe()
            await self._start_over()
        steps = [cell for cell in plan.cells if cell.role != "outside"]
        picture = [cell for cell in steps if cell.is_picture][-1:]
        sources = self._page.choose_sources(target)
        # Running the second of two cells that start a process rewinds, and so stops at the first.
        advice = _RUN_EACH if len(self._page.select_edits(target)) > 1 else _RUN_THAT_CELL
        for done, cell in enumerate(steps):
            note.show_progress(done, len(steps))
            source = sources[cell.id]
            if cell.role == "passive":
                await self._replay_passive(cell, is_last_picture=cell in picture)
            elif edited := self.safeguards.files.find_edited_target(source):
                report.files.kept.add(edited)
                self.history.record(self._lesson, cell, Run(source, self._page.is_edited(cell, source)))
            elif cell.role == "solution" and self._leaves_lab(source):
                report.remarks.append(
                    f"It left out {name_work(cell, source)}, which may reach a NATS of your own."
                )
            else:
                await self._replay(cell, source, report, advice, is_catching_up=plan.reason == "skipped")
        await self._let_callbacks_finish()

    def keep_originals(self) -> None:
        """Store the outcomes of the unedited runs so far, for comparison with an edited one."""
        if self._session.lab is not None and self._periods:
            self._session.lab.settle(AFTERMATH)
            for name in self._periods.keys() & self._lesson.cells.keys():  # its picture may not have run
                for cell in self._lesson.list_followers(self._lesson.cells[name])[:1]:
                    self.note_picture(cell)
        self._end_period(time.time())
        for tape in {period.tape for period in self._periods.values()}:
            periods = {name: each for name, each in self._periods.items() if each.tape is tape}
            outcomes = measure_outcomes(tape, {name: (p.start, p.end) for name, p in periods.items()})
            for name, outcome in outcomes.items():
                run = OriginalRun(outcome, tape, periods[name].last, periods[name].pictured)
                self._session.state(OriginalRuns)[name] = run
        self._periods = {}

    def create_watchdog(self, cell: LessonCell, source: str) -> Watchdog:
        """Return a watchdog for a cell that may wait in vain after a learner's change."""
        edits = self.history.list_edits(self._lesson, cell.section) | {cell.id: source}
        originals = {line for name in edits for line in self._lesson.cells[name].original.splitlines()}
        lines = [line for edited in edits.values() for line in edited.splitlines() if line not in originals]
        usual = self.durations.get(cell.id, 0.0 if cell.is_hidden else UNKNOWN_DURATION)
        limit = 2 * usual + PATIENCE + find_longest_timer(lines)
        code = source.lstrip().partition("\n")[2] if cell.role == "proof" else source
        return Watchdog(
            self._ip, self._session, code, source if cell.role == "solution" else cell.original, limit
        )

    async def _start_over(self) -> None:
        """End everything that the lesson has started."""
        self.keep_originals()
        self.history = History(is_broken=True)
        self._note_replayed(_STOP)
        await self._leftovers.end(self._session)
        self._lab = None

    async def _let_callbacks_finish(self) -> None:
        """Give the clients on this loop time for the messages of earlier cells, as a reader's pause would."""
        deadline, head = time.monotonic() + MAX_BACKLOG_TIME, -1
        while (lab := self._session.lab) and lab.tape.head != head and time.monotonic() < deadline:
            head = lab.tape.head
            await asyncio.sleep(_QUIET)

    def _note_replayed(self, source: str) -> None:
        self.replayed.append((len(self._ip.history_manager.input_hist_raw), source))

    async def _replay(
        self, cell: LessonCell, source: str, report: Report, advice: str, *, is_catching_up: bool
    ) -> None:
        """Run a cell of the lesson again, confined. Raises LabError if the rewind cannot go on after it.

        `advice` is for a learner whose cell would start a process.
        """
        run = Run(source, self._page.is_edited(cell, source), has_failed=True)
        is_work = run.is_edited or (cell.role == "solution" and source.strip() != cell.original.strip())
        name = name_work(cell, source) if is_work else f"the cell {quote(source)}"
        if cell.role == "experiment":
            report.experiments.append(quote(source))
        elif is_work:
            report.solutions.append(name)
        with self.track(cell, run):
            with self.safeguards.confine(source, report.files) as refusals:
                failure = await self._run_again(cell, run)
            if refusals and is_work and cell.role == "solution":  # the error or the remark names it
                report.solutions.pop()
            process = next((each for each in refusals if each.startswith(PROCESS)), "")
            # The learner cannot run a hidden cell unconfined, and a full rewind may replace their function.
            if process and not cell.is_hidden and (is_work or not is_catching_up):
                raise LabError(
                    f"The rewind stopped at {name}, because it would have {process}.",
                    "natslab cannot keep a process away from your own servers. "
                    + (advice if is_work else _RUN_FROM_THERE),
                )
            if refusals and not is_work and (failure or is_catching_up):
                raise OutsideLesson(
                    f"natslab stopped {name}, because it would have {refusals[0]}.",
                    "Take back the change that leads there, such as in a file or an environment variable.",
                )
            if failure:
                hint = "Run this cell again."
                if report.files.kept:
                    hint = "If your version of a file is the cause, rename it, and run this cell again."
                raise LabError(
                    f"The rewind stopped, because {name} failed with {failure}",
                    f"{hint} To run cells on the lab as it is, run: %natslab rewind off",
                )
            run.has_failed = False
        report.remarks += describe_refusals(name, refusals)
        await asyncio.sleep(0)  # as between two cells, callbacks and an interrupt get their turn

    async def _run_again(self, cell: LessonCell, run: Run) -> str:
        """Run a cell's code, and return its error if that is unexpected; otherwise ""."""
        source = run.source
        self._note_replayed(source)
        self._session.cell_errors.pop(source.strip(), None)
        is_learners = run.is_edited or self.is_changed(cell.section) or self._follows_solution(cell)
        dog = self.create_watchdog(cell, source) if is_learners else None
        try:
            with dog or contextlib.nullcontext():
                await (self._shell.run_leniently if cell.is_hidden else self._shell.run_code)(source)
        except (KeyboardInterrupt, asyncio.CancelledError):
            if not (dog and dog.error):
                raise
        except Exception as e:
            self._session.cell_errors[source.strip()] = f"{type(e).__name__}: {getattr(e, 'what', '')}"
            if not (cell.may_fail or is_learners):  # those errors the learner sees at their own cells
                if isinstance(e, TimeoutError):
                    return f"TimeoutError: {' '.join(describe_timeout(e, self._ip.user_ns))}"
                return f"{type(e).__name__}: {getattr(e, 'what', e)}"
        return ""

    def _follows_solution(self, cell: LessonCell) -> bool:
        """Return whether a cell is a task's solution or follows one, and so may fail while that is wrong."""
        cells = self._lesson.cells.values()
        return any(
            c.role == "solution" and c.section == cell.section and c.index <= cell.index for c in cells
        )

    async def ask_skipped_predictions(self, target: LessonCell) -> None:
        """Make the predictions above a cell in its section known, for their results. This never suspends."""
        for cell in self._lesson.cells.values():
            if cell.section == target.section and cell.index < target.index:
                await self._ask(cell)

    async def _ask(self, cell: LessonCell) -> None:
        """Run a cell without output if it is a prediction that the kernel does not know."""
        if (match := _PREDICTION.match(cell.source)) and match[1] not in self._session.state(PredictionCards):
            with contextlib.suppress(Exception), self._shell.muted():  # its answer reports an error
                await self._shell.run_code(cell.source)

    async def _replay_passive(self, cell: LessonCell, *, is_last_picture: bool) -> None:
        """Ask a prediction that the kernel does not know. A picture is not drawn, but ends its experiment."""
        await self._ask(cell)
        if cell.is_picture and (lab := self._session.lab):
            lab.settle()  # later cells may rely on that
            self.note_picture(cell)
            if is_last_picture:
                lab.tape.pictures.append(lab.tape.head)
