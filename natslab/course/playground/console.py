"""The playground's command line: it runs commands in the background, and keeps them with their results."""

from __future__ import annotations

import contextlib
import itertools
import threading
import time
import traceback
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal

from natslab._util.escaping import escape_controls, one_line
from natslab.commands import Command
from natslab.commands.common.context import mask_credentials
from natslab.commands.common.results import Help, Result
from natslab.commands.jetstream.info import Info
from natslab.commands.jobs.job import Handle
from natslab.course.playground import command_rules
from natslab.course.playground.panel import Line
from natslab.errors import Cancelled, CommandError, NatslabError
from natslab.loop import Interrupter, loop
from natslab.runtime.lab import Lab

MAX_RUNNING = 12  # commands and jobs
MAX_ENTRIES = 1000
MAX_HISTORY = 100
MAX_OUTPUT = 20_000  # characters


@dataclass(eq=False)
class Entry:
    """A command that was typed or clicked, or a line of the shop's code. Times are from `time.monotonic`."""

    id: int
    text: str
    state: Literal["running", "done", "failed", "stopped"] = "running"
    output: str = ""
    command: Command | None = None  # None if it was refused, or is code
    is_typed: bool = False
    is_answer: bool = False
    is_step: bool = False  # of a shared link, whose list shows its result
    job: Handle | None = None  # that the command has left running
    started: float = field(default_factory=time.monotonic)
    ended: float | None = None
    interrupter: Interrupter = field(default_factory=Interrupter)
    returned: threading.Event = field(default_factory=threading.Event)
    shown_count: int = 0  # of the job's messages in `output`

    @property
    def is_running(self) -> bool:
        """Whether the command has not returned yet, or its job has not ended."""
        return not self.job.ended if self.job else self.state == "running"

    @property
    def client_name(self) -> str:
        """The name of its connection; "" if it uses the shared one."""
        return self.job.name if self.job else self.command.client_name if self.command else ""

    def build_line(self) -> Line:
        """Return what a page shows of it. Call this on natslab's loop."""
        state = self.state
        if job := self.job:
            state = "running" if not job.ended else "failed" if job.broken else "done"
            if job.count != self.shown_count or job.broken:
                self.output, self.shown_count = _format_result(job), job.count
        return Line(id=self.id, text=self.text, state=state, output=self.output, is_answer=self.is_answer)


class Console:
    """Runs commands on the lab of the current level, and keeps that level's entries.

    Attributes
    ----------
    history: the latest lines that were typed on any level, oldest first.
    """

    def __init__(self) -> None:
        self.history: deque[str] = deque(maxlen=MAX_HISTORY)
        self._entries: deque[Entry] = deque(maxlen=MAX_ENTRIES)
        self._running: list[Entry] = []
        self._ids = itertools.count(1)
        self._era = 0  # counts the calls of stop_all

    def list_entries(self) -> list[Entry]:
        """Return the entries, oldest first."""
        return list(self._entries)

    @property
    def has_changes(self) -> bool:
        """Whether a command that can change the lab has run since the entries were last cleared."""
        commands = (entry.command for entry in self.list_entries() if entry.state != "failed")
        return any(command and not command.is_read_only for command in commands)

    def list_running(self) -> list[Entry]:
        """Return the entries whose commands or jobs are running, oldest first."""
        return [entry for entry in tuple(self._running) if entry.is_running]

    def list_lines(self) -> list[Line]:
        """Return the running entries and the latest one, for a page. Call this on natslab's loop."""
        latest = [entry for entry in self.list_entries()[-1:] if not entry.is_step]
        return [entry.build_line() for entry in dict.fromkeys([*self.list_running(), *latest])]

    def submit(
        self, lines: Sequence[str], lab: Lab, check: Callable[[Command], None], *, is_step: bool = False
    ) -> Entry:
        """Run untrusted lines in the background, one after the other until one fails; return the first entry.

        `check` may refuse a command with a NatslabError. No error is raised: it becomes the entry's output.
        """
        first, era = self._prepare(lines[0], lab, check, is_step), self._era

        def run_all() -> None:
            entry = self._run(first, lab)
            for line in lines[1:]:
                if entry.state != "done" or era != self._era:
                    return
                entry = self._run(self._prepare(line, lab, check, is_step), lab)

        threading.Thread(target=run_all, name="natslab command line", daemon=True).start()
        return first

    def _prepare(self, line: str, lab: Lab, check: Callable[[Command], None], is_step: bool) -> Entry:
        """Add an entry for a typed line. It has a command unless that is refused, or the line is `help`."""
        is_long = len(line) > command_rules.MAX_LINE
        text = mask_credentials(line[: command_rules.MAX_LINE].strip())
        entry = Entry(
            next(self._ids), one_line(text, 80 if is_long else 9999), is_typed=True, is_step=is_step
        )
        text = text.encode(errors="replace").decode()  # a lone surrogate could not be sent to the page
        if not is_long and (not self.history or self.history[-1] != text):
            self.history.append(text)
        try:
            if line.strip() in ("help", "?"):
                entry.state, entry.output, entry.is_answer = "done", command_rules.HELP, True
            else:
                with lab.session.pinned(None):
                    command = command_rules.parse_typed(line)
                check(command)
                self._check_room(command)
                entry.command = command
        except Exception as error:  # also a bug in natslab, which must not end a shared link
            entry.state, entry.output = "failed", format_error(error)
            if not isinstance(error, NatslabError):
                traceback.print_exc()
        self._running = [*self.list_running(), entry]
        self._entries.append(entry)
        return entry

    def _check_room(self, command: Command) -> None:
        if len(self.list_running()) >= MAX_RUNNING and command.verb not in ("stop", "kill", "jobs"):
            raise CommandError(f"{MAX_RUNNING} commands are running already.", "Stop one of them first.")

    def _run(self, entry: Entry, lab: Lab) -> Entry:
        """Run an entry's command, if it has one, and store its result or error."""
        try:
            if command := entry.command:
                with lab.session.pinned(None), entry.interrupter:
                    lab._require_running()
                    result = command.run()
                entry.output = _format_result(result, is_own_text=command.line.startswith("natslab"))
                entry.job = result if isinstance(result, Handle) else None
                is_confirmation = isinstance(result, Info) and not command.is_read_only
                entry.is_answer = not (is_confirmation or (entry.job and not entry.job.ended))
                entry.state = "done"
                if entry.interrupter.is_interrupted:  # too late for the command, but not for its job
                    self.stop(entry.id)
                if is_confirmation:
                    loop().submit(lab._poll())  # so that the picture and the controls need not wait for it
        except Cancelled:
            entry.state, entry.output = "stopped", entry.output or "Stopped. What was sent stays sent."
        except (NatslabError, ModuleNotFoundError) as error:
            entry.state, entry.output = "failed", format_error(error)
            if self._was_killed(entry):
                entry.state, entry.output = "stopped", f"{entry.client_name} was killed."
        except Exception as error:  # a bug in natslab must not leave the command running
            entry.state, entry.output = "failed", format_error(error)
            raise
        finally:
            entry.ended = time.monotonic()
            loop().post(lab.hub.flush)
            entry.returned.set()
        return entry

    def _was_killed(self, entry: Entry) -> bool:
        """Return whether a later command has killed an entry's client."""
        later = (each.command for each in self.list_entries() if each.id > entry.id)
        victims = (each.values.get("server") for each in later if each and each.verb == "kill")
        return bool(entry.client_name) and entry.client_name in victims

    def record(self, text: str, command: Command | None = None) -> None:
        """Add an entry for a control: the command that it has run, or the line of code that it changed."""
        self._entries.append(Entry(next(self._ids), one_line(text, 9999), "done", command=command))

    @contextlib.contextmanager
    def recording(self, text: str, command: Command) -> Iterator[None]:
        """Record a control's command before the block runs it, and withdraw it if that fails.

        A command whose client it kills can then tell why it has ended.
        """
        self.record(text, command)
        entry = self._entries[-1]
        try:
            yield
        except BaseException:
            with contextlib.suppress(ValueError):
                self._entries.remove(entry)
            raise

    def stop(self, entry_id: int) -> None:
        """Stop a running command or its job, without waiting. Any other entry is left alone."""
        for entry in (each for each in self.list_running() if each.id == entry_id):
            entry.interrupter.interrupt()
            if job := entry.job:
                loop().post(job.stop)
                with contextlib.suppress(CommandError):
                    self.record(text := f"natslab stop {job.id}", command_rules.parse_typed(text))

    def stop_all(self) -> None:
        """Interrupt the running commands, because their lab is about to stop. That will end their jobs."""
        self._era += 1
        for entry in self.list_running():
            entry.interrupter.interrupt()
        self._running = []

    def clear(self) -> None:
        """Stop and forget all entries."""
        self.stop_all()
        self._entries.clear()


def format_error(error: Exception) -> str:
    """Return an error's problem and remedy, with commands as they are typed in the playground."""
    if isinstance(error, ModuleNotFoundError):  # the site's playground has no compiled packages but one
        return f"This needs the package {error.name}, which is not installed here. Run it in a notebook."
    if not isinstance(error, NatslabError):
        return f"That failed with {type(error).__name__}, which is a bug in natslab. Please report it."
    return escape_controls(command_rules.reword(f"{error.message} {error.hint}".strip()))


def _format_result(result: Any, *, is_own_text: bool = False) -> str:
    """Return a result as a cell shows it. Payloads stay as they are, while hints lose their magics."""
    if isinstance(result, Result):
        result.notes = [command_rules.reword(note) for note in result.notes]
    text = "\n".join(result.aside()) if isinstance(result, Result) and result.quiet else repr(result)
    if is_own_text or isinstance(result, Help):
        text = command_rules.reword(text)
    rest = len(text) - MAX_OUTPUT
    return text if rest <= 0 else f"{text[:MAX_OUTPUT]}\n… and {rest:,} more characters"
