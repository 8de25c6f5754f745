"""`Grade`: the result of checking a challenge, with the broken guarantee, diagram and replay command."""

from __future__ import annotations

import contextlib
import re
import sys
from dataclasses import dataclass, field
from typing import Literal, TypeAlias

from natslab._util.escaping import escape_controls, escape_line
from natslab._util.files import EncodingError, decode_text
from natslab._util.varying import mark_varying
from natslab.course.challenges.definition import BRIEF, Challenge, Stage
from natslab.servers.programs.confinement.other_nats import FLAG
from natslab.servers.programs.hooks import Policy
from natslab.tools.explorer.replay import Replay
from natslab.tools.explorer.result import ExplorationFailed, Finding, display_report

Status: TypeAlias = Literal["passed", "failed", "undecided"]

_EXIT_CODES = {"passed": 0, "failed": 1, "undecided": 2}
_SIGNS = {"passed": "✓", "failed": "✗", "undecided": "?"}
#: In the plain text of a cell's output, a stage is marked like any other task.
_TASK_SIGNS = {"✓": "[x]", "✗": "[/]", "?": "[?]"}
_OUTPUT_LINES = 8  # of the program's output, after a failure


def _choose_sign(status: Status) -> str:
    """Return the sign of a status, in ASCII where the output would print "?", which means undecided."""
    encoding = getattr(sys.stdout, "encoding", None) or "utf-8"
    return _SIGNS[status] if "✓".encode(encoding, "ignore") else _TASK_SIGNS[_SIGNS[status]]


@dataclass
class StageResult:
    """How one stage ended.

    Attributes
    ----------
    reason: the guarantee that was broken and by which message, or why the stage cannot be judged.
    finding: the run that shows it, if there was one.
    measured: a sentence on what was tried or measured.
    """

    stage: Stage
    status: Status
    reason: str = ""
    finding: Finding | None = None
    measured: str = ""


@dataclass(repr=False)
class Grade:
    """The result of `natslab challenge check`. A cell displays it with the diagram of its failure.

    Attributes
    ----------
    results: the stages that were run, in order. Only the last can have failed.
    seed: the seed of the workloads.
    notes: remarks, such as that progress could not be saved.
    """

    challenge: Challenge
    reference: str  # the challenge's name or folder, as the user gave it
    command: list[str]
    seed: int
    results: list[StageResult] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    prefix: str = "natslab"  # how the user runs commands
    policy: Policy = field(default_factory=Policy)

    @property
    def status(self) -> Status:
        """The status of the last stage that was run."""
        return self.results[-1].status

    @property
    def exit_code(self) -> int:
        """0 if every stage that was run has passed, 1 if one has failed, and 2 if one is undecided."""
        return _EXIT_CODES[self.status]

    @property
    def finding(self) -> Finding | None:
        """The run to look at, or None."""
        return self.results[-1].finding

    def __bool__(self) -> bool:
        return self.status == "passed"

    def check(self) -> None:
        """Raise an AssertionError with the report and the diagram, unless every stage has passed."""
        __tracebackhide__ = True  # for pytest
        if not self:
            raise ExplorationFailed(self.report())

    def replay_command(self, result: StageResult) -> str:
        """Return the command that repeats a stage's failure, with the same workload and the same fault."""
        return self._replay(result).command

    def _replay(self, result: StageResult) -> Replay:
        """Return the Replay of a stage."""
        only = ["--only", result.finding.schedule] if result.finding and result.finding.schedule else []
        options = ["--stage", result.stage.name, "--seed", str(self.seed), *only]
        options += [FLAG] * self.policy.allow_unconfined
        return Replay(f"{self.prefix} challenge check", [self.reference, *options], self.command)

    def text(self) -> str:
        """Return a line for each stage, and the details of a failure."""
        lines = [line for result in self.results for line in self.describe_stage(result)]
        if not self:
            lines += self._describe_failure(self.results[-1])
        return mark_varying(
            "measured", "\n".join(map(escape_line, [*lines, *(f"Note: {note}" for note in self.notes)]))
        )

    def describe_stage(self, result: StageResult) -> list[str]:
        """Return the line with a stage's status, and one on what was measured, if anything."""
        stages, stage = self.challenge.stages, result.stage
        ending = "is undecided" if result.status == "undecided" else result.status
        place = f"Stage {stages.index(stage) + 1} of {len(stages)}"
        line = f"{_choose_sign(result.status)} {place} ({stage.name}) {ending}."
        return [line, f"measured: {result.measured}"] if result.measured else [line]

    def describe_reason(self, result: StageResult) -> str:
        """Return why a stage has not passed. If that begins with a guarantee of the brief, call it broken."""
        name, _, detail = result.reason.partition(": ")
        with contextlib.suppress(OSError, EncodingError):
            brief = decode_text((self.challenge.folder / BRIEF).read_bytes())
            if detail and f"**{name}**" in brief:
                return f'The guarantee "{name}" is broken: {detail}'
        return result.reason

    def _describe_failure(self, result: StageResult) -> list[str]:
        """Return the lines on why a stage has not passed."""
        lines, finding = [self.describe_reason(result)], result.finding
        if finding is not None and finding.schedule:
            lines.append(finding.describe_fault())
        if finding is not None and (output := finding.output.strip().splitlines()[-_OUTPUT_LINES:]):
            lines += ["The program's last output:", *(f"  {line[:200]}" for line in output)]
        replay = self._replay(result)
        return [*lines, f"Again: {replay.command}", *(f"Note: {note}" for note in replay.notes)]

    def report(self) -> str:
        """Return `text`, followed by the diagram of `finding` as text."""
        diagram = self.finding.diagram() if self.finding else ""
        return f"{self.text()}\n\n{escape_controls(diagram)}".rstrip()

    def __repr__(self) -> str:
        return self.text()

    def _ipython_display_(self) -> None:
        """Display the stages, and the picture of `finding`."""
        text = self.text()
        plain = re.sub(r"(?m)^[✓✗?](?= Stage )", lambda sign: _TASK_SIGNS[sign[0]], text)
        display_report(text, self.finding, plain)
