"""`%%natslab proves`: asserts that test a claim about NATS, which is printed if they hold."""

from __future__ import annotations

import linecache
import re
import traceback
from types import TracebackType
from unittest import SkipTest

import click

from natslab._util.missing_packages import suggest_installation
from natslab._util.timeouts import format_timeout, list_waiting_lines
from natslab._util.varying import mark_varying
from natslab.commands.common.context import Context
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Result
from natslab.course.commands.interference import UNKNOWN_CAUSE, find_interference
from natslab.course.commands.stopped_lab import refuse_stopped_lab
from natslab.errors import CommandError, NatslabError, NotProved
from natslab.runtime.session import current_session

_REMEDY = "Choose NATS > Resume here in JupyterLab, or restart the kernel and run each cell above once."


class Proof(Result):
    """A claim that holds if the asserts inside its `with proof:` block pass."""

    def __init__(self, sentence: str) -> None:
        super().__init__()
        self.sentence = sentence
        self.holds = False

    def text(self) -> str:
        """Return the claim after "✓" if it holds, or after "Not tried:"."""
        return f"{'✓' if self.holds else 'Not tried:'} {self.sentence}"

    def json(self) -> dict[str, object]:
        """Return a dict with the "sentence" and whether it "holds"."""
        return {"sentence": self.sentence, "holds": self.holds}

    def __enter__(self) -> Proof:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> bool:
        """Set `holds` and print the claim if the block passed; otherwise raise NotProved with the reason.

        A NatslabError or an interrupt propagates unchanged. After SkipTest, it prints "Not tried".
        """
        if isinstance(error, SkipTest):
            print(mark_varying("skipped", f"{self} {error}"))
            return True
        if error is None:
            self.holds = True
            print(self)
        elif isinstance(error, Exception) and not isinstance(error, NatslabError):
            session = current_session()
            hint = suggest_installation(str(error), session.cells())
            hint = hint or f"{find_interference(session) or UNKNOWN_CAUSE} {_REMEDY}"
            raise NotProved(_describe_failure(error, trace), hint) from error
        return False


def _describe_failure(error: Exception, trace: TracebackType | None) -> str:
    """Return why a proof failed: the assert's message, a missing variable, or the line and its exception."""
    if isinstance(error, AssertionError):
        return str(error)
    if isinstance(error, NameError) and error.name:
        return f"{error.name} is not defined yet, because the cell that sets it has not run."
    frame, number = next(traceback.walk_tb(trace))
    if isinstance(error, TimeoutError) and not str(error):
        return format_timeout(error, list_waiting_lines(error, frame.f_globals))
    line = linecache.getline(frame.f_code.co_filename, number).strip()
    return f"{line} fails: {type(error).__name__}: {error}"


@NATSLAB.verb(
    "proves", example="%%natslab proves A late subscriber receives nothing.", records="", takes_body=True
)
@click.argument("sentence")
def proves(context: Context, sentence: str) -> Proof:
    """Verify a statement: run the cell body, and print the statement if all its asserts pass.

    Use it for facts about NATS. To test a learner's work, use `check`. To skip a statement that this
    system cannot show, raise `unittest.SkipTest` with the reason.
    """
    if not re.search(r"^[ \t]*assert\b", context.body or "", re.MULTILINE):
        raise CommandError(
            "The statement cannot be verified because the cell contains no assertions.",
            "Add at least one `assert` to the cell body.",
        )
    refuse_stopped_lab(context, context.body or "")
    return Proof(sentence)
