"""Run a magic's command: start the first lab if it needs one, and show its background job in its cell."""

from __future__ import annotations

import re
import sys
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from natslab._util.escaping import one_line
from natslab.magics import display

if TYPE_CHECKING:
    from natslab.commands.jobs.job import Handle
    from natslab.commands.run import Command
    from natslab.magics.job_card import JobCard
    from natslab.runtime.lab import Lab

STARTED = "Started a local nats-server. It stops with this kernel."
VIEW_REMARK = "This live view follows your commands. To show it in another cell, run: %natslab view flow"

_LOAD = re.compile(r"(?m)^\s*%(re)?load_ext +natslab\b")
_OWN_VIEW = re.compile(r"(?m)^[^#\n]*\bnatslab +(?:view|picture)\b")


class CellCommands:
    """Runs the commands of one shell's magics.

    Parameters
    ----------
    is_lesson: returns whether the notebook is a lesson, which starts the lab that it needs itself.
    has_widgets: returns whether a user reads the output in a notebook.
    get_request: returns the running cell's execute request.
    is_solution: returns whether the cell with this id is where a learner solves a lesson's task.
    """

    def __init__(
        self,
        is_lesson: Callable[[], bool],
        has_widgets: Callable[[], bool],
        get_request: Callable[[], Any],
        is_solution: Callable[[str], bool],
    ) -> None:
        self._is_solution = is_solution
        self._is_lesson, self._has_widgets, self._get_request = is_lesson, has_widgets, get_request
        self._source = ""  # of the running cell
        self._first_source: str | None = None  # of the cell whose command has started a lab
        self._viewed: Lab | None = None  # the lab whose view stands in for the pane
        self._view_cell, self._view_request = "", ""  # the ids of the cell and the run that showed it
        self._new: list[tuple[str, JobCard]] = []  # of the running cell, each with its command's name
        self._attempted: list[tuple[str, Handle]] = []  # likewise its jobs, if it solves a task
        self._has_replaced = False  # the running cell has stopped a job of its earlier run
        #: The jobs that another run of their cell replaces, by the cell's id and the command's name.
        self._replaceable: dict[tuple[str, str], list[Handle]] = {}

    def run(self, command: Command) -> Any:
        """Run a command and return its result. It replaces the jobs that its cell showed for that command.

        In a task's solution, it also replaces those that were assigned to a variable.
        """
        from natslab import frontend
        from natslab.commands.jobs.job import Handle
        from natslab.commands.jobs.watching import Watching
        from natslab.magics.job_card import JobCard

        # The cell's earlier output is gone, and with it the button that stops them.
        cell_id = frontend.find_cell_id()
        earlier = [] if command._is_dry else self._replaceable.pop((cell_id, command.verb), [])
        replaced = [job.stop() for job in earlier if not job.ended]
        self._has_replaced |= bool(replaced)
        result = self._run_with_lab(command)
        if self._viewed is not None:
            self._renew_view()
        is_job = isinstance(result, Handle) and not isinstance(
            result, Watching
        )  # that updates its own output
        if is_job and not result.ended and cell_id and self._is_solution(cell_id):
            self._attempted.append((command.verb, result))
        if is_job and not (result.ended or result.shown_as_json) and self._has_widgets():
            card = JobCard(result, "This replaces the job that the cell started before." if replaced else "")
            result._add_card = card.add_to
            self._new.append((command.verb, card))
        return result

    def _run_with_lab(self, command: Command) -> Any:
        from natslab.commands.lab.implicit import describe_ignored_server, start_first_lab
        from natslab.errors import LabError
        from natslab.runtime.session import DEFAULT_SESSION, current_session

        try:
            return command.run()
        except LabError as error:
            # Only running a command shows whether it needs a server; see `Context.require_target`.
            is_wanted = error._reason == "no lab" and current_session() is DEFAULT_SESSION
            if not is_wanted or self._is_lesson() or not start_first_lab(DEFAULT_SESSION, command._path):
                raise
        self._first_source = self._source
        display.show_remark(STARTED)
        if ignored := describe_ignored_server():
            display.show_remark(ignored, is_aside=True)
        self._show_view()
        return command.run()

    def _show_view(self) -> None:
        """Show the lab's flow view in the running cell, unless a pane or the cell itself will show a view."""
        from natslab import frontend
        from natslab.runtime.session import DEFAULT_SESSION

        request, lab = self._get_request(), DEFAULT_SESSION.lab
        self._viewed = None
        if lab is None or not self._has_widgets() or (request.get("metadata") or {}).get(frontend.PANE_KEY):
            return
        if not _OWN_VIEW.search(request["content"]["code"]):
            from natslab.playback.view import ReplayView

            self._viewed = lab
            self._view_cell, self._view_request = frontend.find_cell_id(), request["header"]["msg_id"]
            display.show_remark(VIEW_REMARK, is_aside=True)
            display.show_aside(ReplayView(lab.view("flow")))

    def _renew_view(self) -> None:
        """Show the view again if a new run of its cell has cleared it, or its lab has been replaced."""
        from natslab import frontend
        from natslab.runtime.session import DEFAULT_SESSION

        request_id = self._get_request().get("header", {}).get("msg_id")
        is_cleared = (
            self._view_cell
            and frontend.find_cell_id() == self._view_cell
            and request_id != self._view_request
        )
        if DEFAULT_SESSION.lab is None:
            self._viewed = None
        elif is_cleared or self._viewed is not DEFAULT_SESSION.lab:
            self._show_view()

    def start_cell(self, info: Any) -> None:
        """Let a command start a lab again if this cell begins the notebook. `info` is its ExecutionInfo."""
        self._source = info.raw_cell
        if self._source == self._first_source or _LOAD.search(self._source):
            # Without that module, which is slow to import, there has been no lab.
            session = getattr(sys.modules.get("natslab.runtime.session"), "DEFAULT_SESSION", None)
            if session is not None and session.lab is None:
                session.has_had_lab = False

    def finish_cell(self, execution: Any) -> None:
        """Remember the jobs that a cell's next run replaces. `execution` is its ExecutionResult, or None."""
        cell_id = getattr(execution and execution.info, "cell_id", None)
        new, self._new = self._new, []
        attempted, self._attempted = self._attempted, []
        if self._has_replaced and not any(card.is_shown and card.remark for _, card in new):
            if attempted:  # the red of stderr would make a corrected solution look wrong
                display.show_remark("This replaces the jobs of your earlier attempt.", is_aside=True)
            else:
                print("Note: the job that this cell started before was stopped.", file=sys.stderr)
        self._has_replaced = False
        for key in [key for key in self._replaceable if key[0] == cell_id]:  # it no longer has that command
            for job in (job for job in self._replaceable.pop(key) if not job.ended):
                note = f"Note: {one_line(job.name)} is still running. To stop it, run: %natslab stop {job.id}"
                print(note, file=sys.stderr)
        for _, card in new:
            card.job._add_card = None  # other cells show the job as it is when they run
        if cell_id:
            for verb, job in attempted or [(verb, card.job) for verb, card in new if card.is_shown]:
                self._replaceable.setdefault((cell_id, verb), []).append(job)
