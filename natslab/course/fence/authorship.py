"""Finds out from a call stack whether natslab, the lesson's author or the learner asks for something."""

from __future__ import annotations

import itertools
import linecache
import re
import traceback
from pathlib import Path
from types import FrameType
from typing import Any, Literal, NamedTuple

from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.runtime.session import Session

#: One of natslab's commands, which hands no call to a thread. A rewind adds one to the cells that have run.
_COMMAND = re.compile(r"\s*%(?:nats|js|natslab) ")


class Caller(NamedTuple):
    """The author of a call. `function` names the learner's function that makes it, if there is one."""

    author: Literal["natslab", "lesson", "learner"]
    function: str = ""


class Authorship:
    """Compares running code with the lesson's, which includes the changes of its what-if questions."""

    def __init__(self, ip: Any, session: Session, lesson: LessonCopy) -> None:
        self._ip, self._session, self._lesson = ip, session, lesson

    def find_caller(self, innermost: FrameType, *, skip_natslab: bool = False) -> Caller:
        """Return who wrote the innermost call of a stack, apart from the calls within libraries."""
        has_local_module = False
        for frame, _ in traceback.walk_stack(innermost):
            module, file = str(frame.f_globals.get("__name__")), frame.f_code.co_filename
            if module.startswith("natslab."):
                if skip_natslab or module.startswith(f"{__package__}."):
                    continue
                if has_local_module:  # natslab has only called back
                    break
                return Caller("natslab")
            if file.startswith("<check"):  # a task's check, which has no source file
                continue
            local_name = self._find_local_name(file)
            # The kernel's launcher is `__main__` too, but unlike a cell it has a spec.
            is_cell = module == "__main__" and not frame.f_globals.get("__spec__")
            if is_cell or self._is_written_by_lesson(local_name):
                if self._is_lessons(_read_expression(frame)):
                    return Caller("lesson")
                return Caller("learner", name if (name := frame.f_code.co_name).isidentifier() else "")
            has_local_module |= bool(local_name)
        # A thread or a task shows no cell. Any code of the learner's may have handed it the call.
        lines = (line for cell in self._session.cells() for line in cell.splitlines())
        return Caller(
            "lesson" if self._is_lessons([*itertools.filterfalse(_COMMAND.match, lines)]) else "learner"
        )

    def _find_local_name(self, file: str) -> str:
        """Return a file's path within the folder of lessons; "" if it is elsewhere, or is installed."""
        path, folder = Path(file).resolve(), self._lesson.path.parent.resolve()
        is_local = path.is_relative_to(folder) and "site-packages" not in path.parts and path.is_file()
        return path.relative_to(folder).as_posix() if is_local else ""

    def _is_written_by_lesson(self, name: str) -> bool:
        return any(
            text.split(None, 2)[:2] == ["%%writefile", name] for text in self._lesson.originals.values()
        )

    def _is_lessons(self, lines: list[str]) -> bool:
        """Return whether there are lines of code, and the lesson has them all."""
        lesson = self._lesson
        sources = [cell.original for cell in lesson.cells.values()]
        for question in lesson.questions:
            for value in question.values or ("",):
                sources += [*question.apply(lesson.originals, value).values(), question.check]
        texts = (text for source in sources for text in (source, self._ip.transform_cell(source)))
        known = {line.strip() for text in texts for line in text.splitlines()}
        code = {line for line in map(str.strip, lines) if line and not line.startswith("#")}
        return bool(code) and code <= known


def _read_expression(frame: FrameType) -> list[str]:
    """Return all lines of the call that a frame is making, because its arguments say what is started."""
    first, last, *_ = next(itertools.islice(frame.f_code.co_positions(), frame.f_lasti // 2, None))
    numbers = range(first or frame.f_lineno, (last or frame.f_lineno) + 1)
    return [linecache.getline(frame.f_code.co_filename, number) for number in numbers]
