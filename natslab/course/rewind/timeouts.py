"""Messages for a cell's TimeoutError. Those of asyncio have no text, and their tracebacks end in asyncio."""

from __future__ import annotations

from typing import Any

from natslab._util.escaping import escape_line
from natslab._util.redaction import redact
from natslab._util.timeouts import format_timeout, list_waiting_lines
from natslab.course.rewind.outlook import Outlook
from natslab.runtime.session import DEFAULT_SESSION


def describe_timeout(error: TimeoutError, namespace: dict[str, Any]) -> list[str]:
    """Return a sentence that names the cell's line which timed out, then any facts about the lab.

    `namespace` has the notebook's variables, by which its code is recognised.
    """
    lines = list_waiting_lines(error, namespace)
    sentences = [format_timeout(error, lines)]
    if (lab := DEFAULT_SESSION.lab) is not None and not DEFAULT_SESSION.remote:
        outlook = Outlook(lab.tape)
        outlook.update()
        sentences.append(outlook.describe(lab.tape.now(), " ".join(lines)))
    return [escape_line(redact(sentence)) for sentence in sentences if sentence]


def explain_timeout(error: TimeoutError, namespace: dict[str, Any], *, is_learners: bool) -> None:
    """Make IPython show `describe_timeout` instead of the traceback, in a learner's copy of a lesson.

    In other notebooks with a lab, an error without a text only gets a note, because tests compare that text.
    """
    if is_learners and not hasattr(error, "_render_traceback_"):
        first, *facts = describe_timeout(error, namespace)
        vars(error)["_render_traceback_"] = lambda: [f"{type(error).__name__}: {first}", *facts]
        error.args = error.args or ("\n".join([first, *facts]),)
    elif not str(error) and DEFAULT_SESSION.lab is not None:
        error.add_note(" ".join(describe_timeout(error, namespace)))
