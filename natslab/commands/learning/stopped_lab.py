"""Keep checks, proofs and predictions from judging a lab that has been stopped or replaced.

A stopped lab's views and jobs stay readable, so a lesson's variables would silently report its last state.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Mapping
from typing import Any

from natslab.clients.client import Client
from natslab.commands.common.context import Context
from natslab.commands.jobs.job import Handle
from natslab.commands.learning.lessons import current_author_edition
from natslab.errors import LabError
from natslab.lab import Lab, LabServer
from natslab.learning.editions import source_of
from natslab.learning.tasks import Verdict
from natslab.playback.view import View
from natslab.session import Session

_HINT = "Choose NATS > Resume here in JupyterLab, or run the lesson's cells from the top down to this one."
_MAGIC = re.compile(r"^([ \t]*(?:\w+ = )?)%.*$", re.MULTILINE)
_STOPS_A_LAB = re.compile(r"%natslab (down|clinic)\b|\.down\(\)|\bwith .*\bLab\.")
_MAX_ITEMS = 20  # how many items of a list or dict are inspected


def judge_stopped_lab(session: Session, code: str, variables: Mapping[str, Any]) -> Verdict | None:
    """Return a "no lab" verdict if a task's check reads a variable of a stopped lab; otherwise None."""
    for name, _ in _find_stale_variables(session, code, variables):
        sentence = f"the task cannot be checked, because {_describe(session, name)}"
        return Verdict("no lab", sentence, _HINT, is_stale=True)
    return None


def refuse_stopped_lab(context: Context, *sources: str) -> None:
    """Raise LabError if the Python `sources` of a proof or an answer read a variable of a stopped lab.

    A lesson may stop a lab on purpose, and then prove something about it; that is allowed.
    """
    session = context.session
    for code in sources:
        for name, lab in _find_stale_variables(session, code, context.variables):
            if not _is_stopped_by_lesson(session, lab):
                raise LabError(f"The result would be out of date, because {_describe(session, name)}.", _HINT)


def _describe(session: Session, name: str) -> str:
    """Return a clause that says what happened to the lab of the variable `name`."""
    return f"`{name}` refers to a lab that has been {'replaced' if session.lab else 'stopped'}"


def _is_stopped_by_lesson(session: Session, lab: Lab) -> bool:
    """Return whether a cell above the running one in the lesson stopped `lab`.

    Where the lesson is unknown, as in Colab, that is assumed unless this cell also ran while the lab did.
    """
    ran = [cell.strip() for cell in session.cells()]
    if not (during := ran[session.stopped_labs[lab]]):
        return True
    lesson = [source_of(cell).strip() for cell in current_author_edition()["cells"]]
    if ran[-1] not in lesson:
        return ran[-1] not in during
    # If a button stopped the lab, its last cell is an arbitrary one.
    return bool(_STOPS_A_LAB.search(during[-1])) and during[-1] in lesson[: lesson.index(ran[-1]) + 1]


def _find_stale_variables(
    session: Session, code: str, variables: Mapping[str, Any]
) -> Iterator[tuple[str, Lab]]:
    """Yield each variable that `code` reads and that holds part of a stopped lab, with that lab."""
    for lab in list(session.stopped_labs):
        for name in _find_inputs(code):
            value = variables.get(name)
            items = [*value.values()] if isinstance(value, dict) else value
            parts = items[:_MAX_ITEMS] if isinstance(items, list | tuple) else [value]
            if any(_belongs_to(part, lab) for part in parts):
                yield name, lab


def _find_inputs(code: str) -> list[str]:
    """Return the names that a cell's Python reads but does not bind; [] if it cannot be parsed."""
    try:
        nodes = list(ast.walk(ast.parse(_MAGIC.sub(r"\1None", code).strip())))
    except (SyntaxError, ValueError):
        return []
    names = [node for node in nodes if isinstance(node, ast.Name)]
    bound = {name.id for name in names if isinstance(name.ctx, ast.Store)}
    bound |= {node.arg for node in nodes if isinstance(node, ast.arg)}
    return sorted({name.id for name in names} - bound)


def _belongs_to(value: object, lab: Lab) -> bool:
    """Return whether a value is `lab`, or one of its views, servers, jobs or clients."""
    if isinstance(value, View):
        return value.player.tape is lab.tape
    if isinstance(value, LabServer | Handle):
        return value._lab is lab
    if isinstance(value, Client):
        return value.hub is lab.hub
    return value is lab
