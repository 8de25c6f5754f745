"""Run a stage that has a judge."""

from __future__ import annotations

import inspect
import traceback
from random import Random

from natslab import frontend
from natslab._util.user_secrets import Secrets
from natslab.course.challenges.attempt import Attempt, Undecided
from natslab.course.challenges.definition import Stage
from natslab.course.challenges.grade import Grade, StageResult, Status
from natslab.course.challenges.time_limit import TimeLimitExceeded, call_within
from natslab.errors import CommandError
from natslab.loop import run
from natslab.playback.recording import Recording
from natslab.runtime.lab import Lab
from natslab.runtime.session import Session
from natslab.servers.process.supervisor import temporary_folder
from natslab.tools.explorer import diagram, explorer
from natslab.tools.explorer.result import Finding
from natslab.tools.explorer.scenario import Scenario


def judge_stage(grade: Grade, stage: Stage, progress: frontend.Progress) -> StageResult:
    """Call a stage's judge in a session of its own, within the stage's timeout, and return the result."""
    source, session = Scenario.read(grade.challenge.folder / "judge.py"), Session()
    judge = run(explorer.load_variables(source, stage.timeout)).get(stage.judge)
    if not inspect.isfunction(judge) or inspect.iscoroutinefunction(judge):
        raise CommandError(
            f"{source.name} has no ordinary function called {stage.judge}.",
            f"Define it like this: def {stage.judge}(attempt): …",
        )
    status: Status
    with (
        temporary_folder() as folder,
        session.activate(),
        progress.showing() as show,
    ):
        attempt = Attempt(
            stage.name,
            grade.command,
            Random(grade.seed),
            folder,
            show,
            notes=grade.notes,
            policy=grade.policy,
        )

        def call_judge() -> str:
            with attempt.cleanup:
                try:
                    return str(judge(attempt) or "")
                finally:  # a refusal explains a failure, and makes a pass doubtful
                    for copy in session.lab.program_manager.list_copies() if session.lab else ():
                        copy.check_refusals()

        try:
            try:
                measured = call_within(stage.timeout, call_judge, judge.__globals__)
                return StageResult(stage, "passed", measured=measured)
            except TimeLimitExceeded as e:
                status, reason = "undecided", _describe_overrun(e, source, stage)
            except AssertionError as e:
                status, reason = "failed", source.describe_error(e, _find_secrets(session))
            except Undecided as e:
                status, reason = "undecided", _find_secrets(session).mask(str(e))
            except CommandError:
                raise
            except (Exception, SystemExit) as e:
                error = source.describe_error(e, _find_secrets(session))
                status, reason = "undecided", f"The judge raised {error}."
            lab = session.lab
            finding = None if lab is None else _record_failure(lab, stage, reason, attempt.output)
            return StageResult(stage, status, reason, finding)
        finally:
            session.close()


def _describe_overrun(interrupt: TimeLimitExceeded, source: Scenario, stage: Stage) -> str:
    """Return why a stage was stopped, with the line of the judge that was interrupted."""
    while isinstance(interrupt.__context__, TimeLimitExceeded):  # the cleanup was interrupted too
        interrupt = interrupt.__context__
    frames = [
        frame for frame in traceback.extract_tb(interrupt.__traceback__) if frame.filename == source.name
    ]
    place = f" in {frames[-1].name} (line {frames[-1].lineno} of judge.py)" if frames else ""
    return (
        f"The stage was stopped after {stage.timeout:g} s, while its judge was still{place or ' running'}. "
        "Check whether your program hangs. If the stage needs more time, raise its timeout in challenge.toml."
    )


def _find_secrets(session: Session) -> Secrets:
    """Return the secrets of a judge's lab; none if it has not started one."""
    return Secrets() if session.lab is None else session.lab.fleet.secrets


def _record_failure(lab: Lab, stage: Stage, reason: str, output: str) -> Finding:
    """Return the Finding of a judge's failure, with the lab's tape and the output of its programs."""
    lab.refresh()
    lab.settle()
    tape = lab.tape.part(0, lab.tape.head)
    recording = diagram.compare(tape, None, "", reason) if stage.view == "sequence" else Recording(tape)
    output = "\n".join(filter(None, [output, *(program.log() for program in lab.programs.values())]))
    # An empty view would only suggest commands for a lab that no longer exists.
    view = stage.view if stage.view and recording.view(stage.view).scene().marks else ""
    return Finding(0, "", reason, recording, output, view=view)
