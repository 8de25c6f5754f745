"""`%%natslab check`, `%natslab hint` and `%natslab solution`: check a task, and help with it."""

from __future__ import annotations

import contextlib
import html
import os
import time
from collections.abc import Mapping
from typing import Any

import click

from natslab._util.text import pluralize
from natslab.commands.common.card import Card, command_button, inline_markdown
from natslab.commands.common.context import Context
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.commands.jobs.job import Handle
from natslab.course.commands.interference import describe_pushed_fault
from natslab.course.commands.lessons import (
    current_author_edition,
    current_edition,
    find_edition_with_cell,
    read_outdated_copy,
    suggest_newer_edition,
)
from natslab.course.commands.stopped_lab import judge_stopped_lab
from natslab.course.lessons import editions, outdated, progress, tasks
from natslab.course.lessons.tasks import SIGNS, Task, Verdict
from natslab.course.lessons.variables import is_hidden_variable
from natslab.errors import CommandError, LabError
from natslab.runtime.session import current_session

_SETTLE_TIMEOUT = 3.0  # seconds to wait for messages in transit
_MAX_PAUSE = 0.5  # seconds between tries; each may send messages of its own

# Only the workbench knows the card's cell, so it alone shows this button and handles its click.
_RESET = (
    '<button class="nl-reset" title="Rewind the lab to the start of this task. '
    'Your code stays.">Reset this task</button>'
)

_RING = '<circle cx="9" cy="9" r="8" class="edge" stroke-width="1.5"/>'
#: The SVG icon for each state of a verdict.
_ICONS = {
    "done": '<circle cx="9" cy="9" r="9" class="fill"/>'
    '<path d="M5 9.5 8 12.5 13 6.5" class="edge ground" stroke-width="2"/>',
    "not yet": f'{_RING}<path d="M9 1A8 8 0 0 0 9 17Z" class="fill"/>',
    "nothing tried": _RING,
    "no lab": '<path d="M4 4 14 14M14 4 4 14" class="edge" stroke-width="2.5"/>',
}


class TaskCard(Card):
    """The card of a task's check: the verdict, and any hints or solution that the learner requested."""

    def __init__(self, task: Task, verdict: Verdict) -> None:
        super().__init__()
        self.task, self.verdict = task, verdict
        self.solution = ""  # the author's solution, once it is requested

    def text(self) -> str:
        """Return the verdict, its details and the opened hints, as deterministic text."""
        verdict = self._current_verdict()
        symbol, prefix = SIGNS[verdict.state], "" if verdict.state == "no lab" else f"{verdict.state}: "
        details = [verdict.detail, self._next_step(), verdict.warning, *self._hints()]
        return "\n".join(
            [f"{symbol} {prefix}{verdict.sentence}", *(f"    {line}" for line in details if line)]
        )

    def json(self) -> dict[str, object]:
        """Return a dict with the task's id, and the verdict's state and sentence."""
        return {"task": self.task.id, "state": self.verdict.state, "sentence": self.verdict.sentence}

    def _current_verdict(self) -> Verdict:
        """Return the verdict, or if it was "no lab" and a lab has started since, one that says to rerun."""
        if self.verdict.state == "no lab" and not self.verdict.is_stale:
            with contextlib.suppress(LabError):
                self._session.require_lab()
                return Verdict(
                    "no lab",
                    "the lab has started since this check ran",
                    "Run the lesson's cells down to this one.",
                )
        return self.verdict

    def _next_step(self) -> str:
        """Return instructions if the learner has tried nothing yet; otherwise ""."""
        if self.verdict.state == "nothing tried":
            if self.task.click:
                return f"{self.task.click}, or run a command in the cell above. Then run this cell again."
            return "Write your code in the cell above and run it. This cell checks it."
        return ""

    def _hints(self) -> list[str]:
        """Return the opened hints as "Hint I of N: …" lines; [] once the task is done."""
        hints = self.task.hints
        if self.verdict.state == "done":
            return []
        return [
            f"Hint {i} of {len(hints)}: {hint}" for i, hint in enumerate(hints[: self.task.hints_shown], 1)
        ]

    def html(self, live: bool) -> str:
        """Return the HTML of the verdict, opened hints and any solution; if `live`, with icon and buttons."""
        verdict = self._current_verdict()
        prefix = "" if verdict.state == "no lab" else f"{verdict.state.capitalize()}: "
        sentence = verdict.sentence if prefix else verdict.sentence[:1].upper() + verdict.sentence[1:]
        shapes = _ICONS[verdict.state]
        icon = f'<svg class="nl-sign" viewBox="0 0 18 18" aria-hidden="true">{shapes}</svg>' if live else ""
        marker = " nl-no-lab" if verdict.state == "no lab" else ""  # the workbench then offers to resume
        parts = [f'<p class="nl-main{marker}">{icon}{inline_markdown(prefix + sentence)}</p>']
        parts += [
            f'<p class="nl-soft">{inline_markdown(line)}</p>'
            for line in (verdict.detail, self._next_step(), verdict.warning)
            if line
        ]
        parts += [f'<p class="nl-hint">{inline_markdown(hint)}</p>' for hint in self._hints()]
        if self.solution:
            parts.append(f"<pre>{html.escape(self.solution)}</pre>")
        if live and (buttons := self._buttons()):
            parts.append(f'<p class="nl-row">{"".join(buttons)}</p>')
        return "".join(parts)

    def _buttons(self) -> list[str]:
        """Return the HTML of each button that applies now: start the lab, hint, solution, reset."""
        task, state = self.task, self.verdict.state
        if state == "no lab":
            is_down = self._current_verdict() is self.verdict and not self.verdict.is_stale
            return [command_button("Start the lab", "%natslab up"), _RESET] if is_down else [_RESET]
        buttons = []
        if state != "done" and task.hints_shown < len(task.hints):
            buttons.append(
                command_button("Next hint" if task.hints_shown else "First hint", f"%natslab hint {task.id}")
            )
        if not self.solution and (state == "done" or task.allows_solution):
            buttons.append(command_button("Show solution", f"%natslab solution {task.id}"))
        return buttons if state == "done" else [*buttons, _RESET]


class TaskCards(dict[str, TaskCard]):
    """A session's task cards, by the task's name."""


@NATSLAB.verb("check", example="%%natslab check everything", records="", takes_body=True)
@click.argument("name")
def check(context: Context, name: str) -> TaskCard:
    """Check the learner's solution to a task.

    The cell body is Python code with assertions, whose messages explain what is missing. The check waits for
    messages in transit, changes nothing, and never stops the notebook. A `# done: …` comment is shown on
    success, and `# hint: …` comments are revealed one at a time. If the task can be solved in a view, a
    `# click: …` comment says how.
    """
    if context.body is None:
        raise CommandError(
            "`check` needs a cell body that contains assertions.",
            f"Write the assertions below the line %%natslab check {name}",
        )
    task, cards = tasks.parse_task(name, context.body), context.session.state(TaskCards)
    if (previous := cards.get(name)) is not None:
        task.tries, task.hints_shown, task.saw_solution = (
            previous.task.tries,
            previous.task.hints_shown,
            previous.task.saw_solution,
        )
    else:
        _restore_attempts(task)
    verdict = judge_stopped_lab(context.session, context.body, _with_jobs(context.variables))
    verdict = verdict or _judge_when_settled(task, context.variables)
    if verdict.variable:
        verdict = _without_hidden_variable(verdict, context.variables)
    # Only a lab that was not rewound still has the fault, which is no mistake of the learner's.
    pushed = describe_pushed_fault(context.session) if verdict.state == "not yet" else ""
    if pushed:
        verdict.warning = f"{pushed} This attempt does not count."
    elif verdict.state == "not yet":
        task.tries += 1
        verdict.warning = tasks.rerun_warning(current_session().cells(), current_edition())
    card = cards[name] = TaskCard(task, verdict)
    if verdict.state in ("done", "not yet") and not pushed and (lesson := progress.current_lesson()):
        title = next((a.about for a in outdated.list_exercises(current_edition()) if a.id == name), name)
        seen = "solution" if task.saw_solution else ""
        note = progress.Record(lesson.name[:2], "task", name, verdict.state == "done", title, seen=seen)
        if problem := progress.append_record(lesson.parent, note):
            card.warn(problem)
    if os.environ.get("NBGRADER_EXECUTION") and verdict.state != "done":
        # A failing cell earns no points in nbgrader.
        raise CommandError(f"{verdict.state.capitalize()}: {verdict.sentence}.", verdict.detail)
    return card


def _without_hidden_variable(verdict: Verdict, variables: Mapping[str, Any]) -> Verdict:
    """Return the verdict, or one that names no variable if only the lesson's collapsed cells have it."""
    lesson = find_edition_with_cell("".join(current_session().cells()[-1:]))
    if not is_hidden_variable(lesson, verdict.variable):
        return verdict
    if verdict.variable in variables:
        return Verdict(verdict.state, "you have not written any code for this task yet")
    return Verdict(verdict.state, "a cell above this check has not run yet")


def _restore_attempts(task: Task) -> None:
    """Set the task's failed attempts and `saw_solution` from the progress file, which outlives a kernel."""
    if (lesson := progress.current_lesson()) is None:
        return
    with contextlib.suppress(CommandError):  # reported when the result is saved
        for record in progress.read_records(lesson.parent):
            if (record.lesson, record.kind, record.id) == (lesson.name[:2], "task", task.id):
                task.tries += not record.right
                task.saw_solution |= record.seen == "solution"


def _judge_when_settled(task: Task, variables: Mapping[str, Any]) -> Verdict:
    """Run the task's asserts and return the verdict, retrying a "not yet" for up to 3 seconds.

    Before each try it waits for the target's messages in transit. Without a target it tries once.
    """
    deadline, pause = time.monotonic() + _SETTLE_TIMEOUT, 0.05
    while True:
        try:
            current_session().target().settle()
        except LabError:
            deadline = 0.0
        verdict = tasks.run_check(task, _with_jobs(variables), current_session().cells())
        if verdict.state != "not yet" or time.monotonic() > deadline:
            return verdict
        time.sleep(max(0.0, min(pause, deadline - time.monotonic())))
        pause = min(2 * pause, _MAX_PAUSE)


def _with_jobs(variables: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of the notebook's variables, plus each running job under its connection name.

    A job started with `--as NAME` thus needs no variable. It replaces a variable only if that holds an older
    job.
    """
    merged = dict(variables)
    with contextlib.suppress(LabError):
        for job in current_session().target().jobs.values():
            name = job.name.partition("#")[0]
            existing = merged.get(name)
            if name not in merged or (isinstance(existing, Handle) and existing.id < job.id):
                merged[name] = job
    return merged


def _get_card(name: str) -> TaskCard:
    """Return the card of the task `name`. Raises CommandError if it has not been checked in this session."""
    cards = current_session().state(TaskCards)
    if name not in cards:
        raise CommandError(
            f"The task {name} has not been checked in this kernel yet.",
            f"First run the cell that starts with %%natslab check {name}",
        )
    return cards[name]


@NATSLAB.verb("hint", example="%natslab hint everything", records="")
@click.argument("name")
def hint(context: Context, name: str) -> Text:
    """Show the next hint for a task."""
    card = _get_card(name)
    task = card.task
    if not task.hints:
        return Text(f"There are no hints for {name}.")
    task.hints_shown = min(task.hints_shown + 1, len(task.hints))
    card.again()
    return Text(f"Hint {task.hints_shown} of {len(task.hints)}: {task.hints[task.hints_shown - 1]}")


@NATSLAB.verb("solution", example="%natslab solution everything", records="")
@click.argument("name")
def solution(context: Context, name: str) -> Text:
    """Show the solution to a task, once you have seen all its hints, made two attempts or solved it."""
    card = _get_card(name)
    task, done = card.task, card.verdict.state == "done"
    lesson = current_author_edition()
    if (copy := read_outdated_copy(lesson)) and not outdated.has_same_task(copy, lesson, name):
        raise CommandError(
            f"The solution to task {name} is not available, because the task differs in the newer edition "
            "of this lesson.",
            suggest_newer_edition(progress.current_notebook()),
        )
    if not done and not task.allows_solution:
        hints = pluralize(len(task.hints) - task.hints_shown, "more hint")
        attempts = pluralize(tasks.TRIES_BEFORE_SOLUTION - task.tries, "more attempt")
        raise CommandError(
            f"The solution to task {name} will be available after {hints} or {attempts}.",
            f"For a hint, run: %natslab hint {name}",
        )
    task.saw_solution = task.saw_solution or not done
    card.solution = editions.find_solution(lesson, name)
    card.again()
    return Text(card.solution or f"No solution is available for {name}.", task=name)
