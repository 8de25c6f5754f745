"""`Exploration`: the verdict on a program, with the schedule, diagram and output of each failure."""

from __future__ import annotations

import html
import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

from natslab._util.escaping import escape_controls, escape_line
from natslab._util.text import join_names, pluralize, quoted
from natslab._util.varying import mark_varying
from natslab.errors import Cancelled, LabError
from natslab.playback.recording import Recording
from natslab.playback.result_folder import save_result
from natslab.tools.explorer.margin import Margin
from natslab.tools.explorer.plan import Exit
from natslab.tools.explorer.replay import Replay
from natslab.views import sequence

EXIT_CODES = {"held": 0, "broken": 1, "undecided": 2}
LOG = "output.log"  # in a saved run's folder
_MAX_LISTED = 5  # undecided schedules


class ExplorationFailed(AssertionError):
    """An exploration found a failure, or could not reach a verdict. `Exploration.check` raises it."""


@dataclass
class Finding:
    """One run that failed, could not be judged, or was asked for by name.

    Attributes
    ----------
    number: its place among the schedules, from 1; 0 for the fault-free run.
    schedule: its faults, as `only` takes them; "" for the fault-free run.
    reason: the failed assertion's message, the stall or the loss; or why the run cannot be judged.
    recording: its events; the "sequence" view compares it with the fault-free run.
    output: what the program printed.
    repeats, repeated: how often it was run again, and how many of those runs failed too.
    timed: whether it depends on timing.
    skipped: whether an ack wait was skipped in it.
    broken: whether it failed.
    stalled: whether it failed because the program stopped taking work.
    view: the view that draws it; "" for none.
    folder: where it was last saved; None if it was not.
    """

    number: int
    schedule: str
    reason: str
    recording: Recording
    output: str
    repeats: int = 0
    repeated: int = 0
    timed: bool = False
    skipped: bool = False
    broken: bool = False
    view: str = "sequence"
    folder: Path | None = None
    stalled: bool = False

    @property
    def fault(self) -> str:
        """A sentence on each fault that struck."""
        return " ".join(self.recording.view("sequence").state.faults)

    def describe_fault(self) -> str:
        """Return `fault`, with how reliably the failure repeats."""
        repeated = f" Repeated: {self.repeated} of {self.repeats}." if self.repeats else ""
        timing = " This depends on timing." if self.timed or self.repeated < self.repeats else ""
        return f"{self.fault or 'It failed before the fault struck.'}{timing}{repeated}"

    def save(self, folder: str | Path, *, force: bool = False) -> Path:
        """Write its recording, an HTML page and the program's output into `folder`, and return that.

        They replace an earlier run's files. Raises LabError, and changes nothing, if they cannot be written
        or, without `force`, would replace other files.
        """
        target = Path(folder).expanduser()
        save_result(target, "run", self.recording, [self.view or "sequence"], {LOG: self.output}, force=force)
        self.folder = target
        return target

    def diagram(self) -> str:
        """Return its diagram as text; a sequence diagram follows a sentence on the first difference."""
        if self.view != "sequence":
            return self.recording.view(self.view).picture().text if self.view else ""
        state = self.recording.view("sequence").state
        return f"{sequence.describe(state)[1] if state.faults else ''}\n\n{sequence.as_text(state)}".strip(
            "\n"
        )


@dataclass(repr=False)
class Exploration:
    """The result of `natslab.explore`. A cell displays it with the diagram of its first failure.

    Attributes
    ----------
    total: the number of schedules that were planned.
    held: how many of them held.
    not_reached: the schedules whose point the program did not reach, even in several runs.
    failures: the schedules that failed, the most repeatable first.
    undecided: the runs that cannot be judged.
    untried: how many schedules were not run because the exploration ended early.
    replayed: the run of `only`, if it held.
    notes: remarks on what was not covered, and on `exits`.
    tried: the number of points at which each kind of fault has struck.
    margins: for each consumer, its `prefetch`, and its `handling` time and `ack_wait` in seconds.
    compared: the program's output streams that were compared with the fault-free run; None with a scenario.
    repeats: by schedule, what was stored more often than without faults, unless `exactly_once` is set.
    varying: the subjects whose number of messages varies without faults, which makes the result undecided.
    exits: each `program` that crashed or exited by itself, with its exit `status`, the last `error` or line
        of its output, and the `schedule`. Exiting can be intended, so it does not change the verdict.

    Examples
    --------
    >>> natslab.explore("scenario.py", ["python", "worker.py"]).check()
    """

    arguments: list[str]  # of `natslab explore`, without `--only` and the command
    command: list[str]
    total: int = 0
    held: int = 0
    not_reached: list[str] = field(default_factory=list)
    failures: list[Finding] = field(default_factory=list)
    undecided: list[Finding] = field(default_factory=list)
    untried: int = 0
    replayed: Finding | None = None
    notes: list[str] = field(default_factory=list)
    prefix: str = "natslab"  # how the user runs commands
    tried: dict[str, int] = field(default_factory=dict)
    margins: list[Margin] = field(default_factory=list)
    compared: list[str] | None = None
    exits: list[Exit] = field(default_factory=list)
    repeats: dict[str, str] = field(default_factory=dict)
    varying: list[str] = field(default_factory=list)

    @property
    def verdict(self) -> Literal["held", "broken", "undecided"]:
        """The verdict; "held" only if there were schedules, and each of them struck its point and held."""
        if self.failures:
            return "broken"
        is_incomplete = self.undecided or self.untried or self.not_reached or self.varying
        return "held" if self.held and not is_incomplete else "undecided"

    @property
    def exit_code(self) -> int:
        """0 for held, 1 for broken and 2 for undecided."""
        return EXIT_CODES[self.verdict]

    @property
    def finding(self) -> Finding | None:
        """The run to look at: the first failure, else the first undecided run, else the replayed one."""
        return next(iter([*self.failures, *self.undecided]), self.replayed)

    def __bool__(self) -> bool:
        return self.verdict == "held"

    def check(self) -> None:
        """Raise an AssertionError with the report and the diagram, unless the verdict is "held"."""
        __tracebackhide__ = True  # for pytest
        if not self:
            raise ExplorationFailed(self.report())

    def replay_command(self, finding: Finding) -> str:
        """Return the command that runs one schedule again. It takes secrets from the environment."""
        return self._replay(finding).command

    def _replay(self, finding: Finding) -> Replay:
        """Return the Replay of one schedule."""
        only = ["--only", finding.schedule] if finding.schedule else []
        return Replay(f"{self.prefix} explore", [*self.arguments, *only], self.command)

    def text(self) -> str:
        """Return the verdict, with each failure and the command that replays it."""
        lines: list[str] = []
        for failure in self.failures:
            lines += self._describe_failure(failure)
        if self.undecided and not self.undecided[0].number:
            lines.append(f"Undecided: the run without faults did not pass: {self.undecided[0].reason}.")
            source = "workload" if "--workload" in self.arguments else "scenario"
            lines.append(f"Fix the {source} or the program first. It must pass when nothing goes wrong.")
            if re.search(r" (after|within) [\d.]+ s$", self.undecided[0].reason):
                lines[-1] += " If it is only slow, raise --timeout."
            elif source == "workload" and "--cwd" not in self.arguments:
                lines[-1] += " If the workload reads the program's files, add --cwd . to run both here."
        else:
            lines += [self._summarise()] if not self.failures or (self.total > 1 and not self.untried) else []
            lines += [] if self.failures else self._advise_on_comparison()
            for run in self.undecided[:_MAX_LISTED]:
                lines.append(f"Schedule {run.number} ({run.schedule}) is undecided: {run.reason}.")
            if self.undecided and not self.failures:
                lines.append(f"Again: {self.replay_command(self.undecided[0])}")
            lines += [] if self.failures else self._describe_coverage()
            lines += [margin.describe() for margin in self.margins if not (margin.is_wide and self.finding)]
        replayable = [run for run in (*self.failures, *self.undecided) if run.number]
        notes = [*(self._replay(replayable[0]).notes if replayable else ()), *self.notes]
        return mark_varying(
            "exploration", "\n".join(map(escape_line, [*lines, *(f"Note: {note}" for note in notes)]))
        )

    def _describe_failure(self, failure: Finding) -> list[str]:
        """Return the lines about one failure."""
        return [
            f"Schedule {failure.number} of {self.total} fails: {failure.reason}",
            failure.describe_fault(),
            f"Again: {self.replay_command(failure)}",
        ]

    def _advise_on_comparison(self) -> list[str]:
        """Return the lines on what to do about repeated results, and about subjects that vary."""
        lines = ["To make repeated work a failure, add --exactly-once."] if self.repeats else []
        if self.varying:
            flags = " ".join(f"--ignore {quoted(subject)}" for subject in self.varying[:_MAX_LISTED])
            lines.append(
                "If a run leaves something behind, remove that with --reset. If those messages do not "
                f"matter, add: {flags}"
            )
        return lines

    def _describe_coverage(self) -> list[str]:
        """Return the lines on which faults struck, which did not, and what a workload command cannot show."""
        lines = []
        if self.tried and self.replayed is None:
            counts = (f"{fault} at {pluralize(points, 'point')}" for fault, points in self.tried.items())
            lines.append(f"Tried: {', '.join(counts)}.")
        if missed := self.not_reached:
            more = f", and {len(missed) - _MAX_LISTED} more" if len(missed) > _MAX_LISTED else ""
            lines.append(f"Never struck: {'; '.join(missed[:_MAX_LISTED])}{more}.")
            lines.append(
                "The program does not send or receive that in every run. If it does not matter, leave its "
                "subject out with IGNORE or --ignore."
            )
        if self.compared is not None and self.held:
            streams = f"the messages in {join_names(self.compared)}" if self.compared else ""
            signs = join_names(filter(None, ("stalls", "the workload's exit status", streams)))
            lines.append(
                f"Judged only by {signs}. natslab cannot see what happened in a database, a file, another "
                "system or core NATS, unless the workload checks that."
            )
        return lines

    def _summarise(self) -> str:
        """Return a sentence with the number of schedules that had each outcome."""
        if not self.total:
            return "Undecided: the program sent and received nothing at which these faults can strike."
        if self.held == self.total and not (self.repeats or self.varying):
            return "The schedule held." if self.total == 1 else f"All {self.total} schedules held."
        counts = (
            (len(self.failures), "failed"),
            (len(self.undecided), "could not be judged"),
            (len(self.not_reached), "never reached the point of the fault"),
            (self.untried, f"{'was' if self.untried == 1 else 'were'} not tried"),
        )
        rest = "".join(f"; {count} {what}" for count, what in counts if count)
        start = "Undecided: " if self.verdict == "undecided" else ""
        outcome = "lost nothing" if self.repeats else "held"
        sentences = [f"{start}{self.held} of {pluralize(self.total, 'schedule')} {outcome}{rest}"]
        if self.repeats:
            schedule, repeat = next(iter(self.repeats.items()))
            sentences[0] += f", but {len(self.repeats)} repeated work"
            sentences.append(f"Under '{schedule}', {repeat}")
        if self.varying:
            names = join_names(self.varying[:_MAX_LISTED])
            sentences.append(
                f"The messages on {names} were not compared, as their number varies without faults"
            )
        return f"{'. '.join(sentences)}."

    def report(self) -> str:
        """Return `text`, followed by the diagram of `finding` as text."""
        diagram = self.finding.diagram() if self.finding else ""
        return f"{self.text()}\n\n{escape_controls(diagram)}".rstrip()

    def save(self, folder: str | Path, *, force: bool = False) -> Path:
        """Write the recording, an HTML page and the program's output of `finding` into `folder`; return it.

        Raises LabError if there is no such run, or if the files cannot be written.
        """
        if (finding := self.finding) is None:
            raise LabError("There is no run to save, because every schedule held.", "Choose one with --only.")
        return finding.save(folder, force=force)

    def json(self) -> dict[str, Any]:
        """Return the verdict, the counts, the exits and the findings as plain data."""
        fields = ("number", "schedule", "reason", "repeats", "repeated", "timed", "skipped")
        counts = {
            name: getattr(self, name)
            for name in ("verdict", "total", "held", "not_reached", "untried", "repeats", "varying")
        }
        counts |= {"tried": self.tried, "margins": [margin._asdict() for margin in self.margins]}
        counts["exits"] = [ending._asdict() for ending in self.exits]
        return counts | {
            kind: [{name: getattr(run, name) for name in fields} for run in runs]
            for kind, runs in (("failures", self.failures), ("undecided", self.undecided))
        }

    def __repr__(self) -> str:
        return self.text()

    def _ipython_display_(self) -> None:
        """Display the verdict, and the picture of `finding`."""
        display_report(self.text(), self.finding)


class Interrupted(Cancelled):
    """The user interrupted an exploration; `result` has what it had found until then."""

    def __init__(self, result: Exploration) -> None:
        super().__init__("Interrupted: the exploration is incomplete.", "")
        self.result = result

    def __str__(self) -> str:
        return f"{self.what}\n{self.result.text()}"

    def _render_traceback_(self) -> list[str]:
        """Return the report's lines, which IPython shows instead of a traceback."""
        return str(self).split("\n")


def describe_exits(exits: list[Exit]) -> list[str]:
    """Return a sentence for each program and exit status, with its first schedule and error."""
    groups: dict[tuple[str, int], list[Exit]] = {}
    for ending in exits:
        groups.setdefault((ending.program, ending.status), []).append(ending)
    notes = []
    for (program, status), (first, *others) in groups.items():
        how = f"exited by itself with status {status}" if status >= 0 else f"died of signal {-status}"
        when = f"under '{first.schedule}'" if first.schedule else "without faults"
        more = f", and under {pluralize(len(others), 'other schedule')}" if others else ""
        output = f" Its output includes: {first.error}" if first.error else ""
        notes.append(f"{program} {how} {when}{more}.{output}")
    return notes


def display_report(text: str, finding: Finding | None, plain: str = "") -> None:
    """Display text in a notebook, or without HTML `plain`, followed by any picture of `finding`."""
    from IPython.display import display

    bundle = {
        "text/plain": plain or text,
        "text/html": f'<pre style="white-space:pre-wrap;word-break:normal">{html.escape(text)}</pre>',
    }
    display(bundle, raw=True)  # type: ignore[no-untyped-call]
    if finding is not None and finding.view:
        display(finding.recording.view(finding.view).picture())  # type: ignore[no-untyped-call]
