"""Keep checks, proofs and predictions from judging a lab that has been stopped or replaced.

A stopped lab's views and jobs stay readable, so a lesson's variables would silently report its last state.
"""

from __future__ import annotations

import ast
import inspect
import re
from collections.abc import Iterator, Mapping
from typing import Any

from natslab.clients.client import Client
from natslab.commands.common.context import Context
from natslab.commands.jobs.job import Handle
from natslab.course.commands.lessons import find_edition_with_cell
from natslab.course.lessons.editions import source_of
from natslab.course.lessons.lesson_cells import role_of
from natslab.course.lessons.tasks import Verdict
from natslab.course.lessons.variables import binds
from natslab.errors import LabError
from natslab.playback.view import View
from natslab.runtime.lab import Lab, LabServer
from natslab.runtime.session import Session

_HINT = "Choose NATS > Resume here in JupyterLab, or run the lesson's cells from the top down to this one."
_MAGIC = re.compile(r"^([ \t]*(?:\w+ = )?)%.*$", re.MULTILINE)
_STOPS_A_LAB = re.compile(r"%natslab (down|clinic)\b|\.down\(\)|\bwith .*\bLab\.")
_MAX_ITEMS = 20  # how many items of a list or dict are inspected


def judge_stopped_lab(session: Session, code: str, variables: Mapping[str, Any]) -> Verdict | None:
    """Return a "no lab" verdict if a task's check reads a variable of a stopped lab; otherwise None."""
    if any(_find_stale_variables(session, code, variables)):
        sentence = f"the task cannot be checked, because {_describe(session)}"
        return Verdict("no lab", sentence, _HINT, is_stale=True)
    return None


def refuse_stopped_lab(context: Context, *sources: str) -> None:
    """Raise LabError if the Python `sources` of a proof or an answer read a variable of a stopped lab.

    In a lesson, that includes plain values that its cells computed there. A lesson may stop a lab on
    purpose, and then prove something about it; that is allowed.
    """
    session, variables = context.session, context.variables
    ran = [cell.strip() for cell in session.cells()]
    if not (ran and session.earlier_runs):
        return
    cells = find_edition_with_cell(ran[-1])["cells"]
    lesson = [source_of(cell).strip() for cell in cells]
    # A rewind keeps what these cells have set, and does not run all of them again.
    kept = {source_of(cell).strip() for cell in cells if role_of(cell) in ("solution", "outside")}
    for code in sources:
        is_stale = any(
            not _is_stopped_by_lesson(name, session.stopped_labs[lab], ran, lesson)
            for name, lab in _find_stale_variables(session, code, variables)
        )
        values = (name for name in _find_inputs(code) if name in variables and _is_data(variables[name]))
        if is_stale or any(_is_old_result(name, session, ran, lesson, kept) for name in values):
            raise LabError(f"The result would be out of date, because {_describe(session)}.", _HINT)


def _describe(session: Session) -> str:
    """Return a clause that says what happened to the lab. It names no variable, since most are hidden."""
    return f"the cells above ran in a lab that has been {'replaced' if session.lab else 'stopped'}"


def _is_data(value: object) -> bool:
    """Return whether a value can be a result, unlike a function, a class or a module."""
    return not (callable(value) or inspect.ismodule(value))


def _find_origin(name: str, ran: list[str]) -> int | None:
    """Return the index in `ran` of the last cell before the running one that set a variable, if any did."""
    return next((index for index in reversed(range(len(ran) - 1)) if binds(ran[index], name)), None)


def _list_cells_since(origin: str, running: str, lesson: list[str]) -> list[str]:
    """Return the lesson's cells from `origin`, or else from the top, to the running one, which it has."""
    end = len(lesson) - lesson[::-1].index(running)
    return lesson[lesson.index(origin) if origin in lesson else 0 : end]


def _is_stopped_by_lesson(name: str, period: slice, ran: list[str], lesson: list[str]) -> bool:
    """Return whether the lesson stopped a variable's lab between setting it and the running cell.

    `period` is the part of `ran` during which that lab ran. In a notebook that is no known lesson, the stop
    counts as intended unless the running cell also ran while the lab did.
    """
    if not (during := ran[period]):
        return True
    if ran[-1] not in lesson:
        return ran[-1] not in during
    origin = _find_origin(name, ran[: period.stop + 1])
    cells = _list_cells_since("" if origin is None else ran[origin], ran[-1], lesson)
    # If a button stopped the lab, its last cell is an arbitrary one.
    return bool(_STOPS_A_LAB.search(during[-1])) and during[-1] in cells


def _is_old_result(name: str, session: Session, ran: list[str], lesson: list[str], kept: set[str]) -> bool:
    """Return whether a lesson's cell, unless `kept`, set a variable in a lab that the learner has stopped."""
    origin = _find_origin(name, ran)
    if origin is None or ran[origin] not in lesson or ran[origin] in kept or ran[-1] not in lesson:
        return False
    for start, during in session.earlier_runs:
        # The last cell may have set it after starting the next lab, and `%reset` renumbers the cells.
        end = start + len(during)
        if start <= origin < end - 1 and [cell.strip() for cell in during] == ran[start:end]:
            cells = _list_cells_since(ran[origin], ran[-1], lesson)
            return ran[end - 1] not in cells and not any(map(_STOPS_A_LAB.search, cells))
    return False


def _find_stale_variables(
    session: Session, code: str, variables: Mapping[str, Any]
) -> Iterator[tuple[str, Lab]]:
    """Yield each variable that `code` reads and that holds part of a stopped lab, with that lab."""
    for lab in list(session.stopped_labs):
        for name in _find_inputs(code):
            if holds_part_of(lab, variables.get(name)):
                yield name, lab


def holds_part_of(lab: Lab, value: object) -> bool:
    """Return whether a value, or one of its first items, is `lab` or one of its views, servers or clients."""
    items = [*value.values()] if isinstance(value, dict) else value
    parts = items[:_MAX_ITEMS] if isinstance(items, list | tuple) else [value]
    return any(_belongs_to(part, lab) for part in parts)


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
