"""Note what a cell prints, returns or raises, as the last step of its replay: the servers cannot know it."""

from __future__ import annotations

import contextlib
import sys
from collections import Counter
from typing import Any

from natslab._util.cell_titles import remove_title
from natslab.magics import display

MAX_LENGTH = 400  # characters; more would not fit above a picture
MAX_WRITES, MAX_WRITE = 2_000, 20_000  # calls that are copied, and characters of each
MAX_ITEMS = 40  # in a value, at all levels together
MAX_EXPRESSION = 40  # characters of a last line that is quoted


class OutputRecorder:
    """IPython's callbacks before and after a cell, which add to `Tape.outputs`."""

    def __init__(self, ip: Any) -> None:
        self._ip = ip
        self._printed: list[str] = []
        self._logged: list[str] = []
        self._patches = contextlib.ExitStack()

    def start(self, _: object = None) -> None:
        """Begin to copy what is written to stdout and stderr. Before version 9, IPython keeps no record."""
        self.stop()
        display.shown.clear()
        self._printed, self._logged = [], []
        self._copy_writes(sys.stdout, self._printed)
        self._copy_writes(sys.stderr, self._logged)

    def _copy_writes(self, stream: Any, printed: list[str]) -> None:
        write = stream.write

        def copy(text: str) -> Any:
            if isinstance(text, str) and text and not self._is_shell_writing() and len(printed) < MAX_WRITES:
                printed.append(text[:MAX_WRITE])
            return write(text)

        def restore() -> None:
            if stream.write is copy:  # otherwise IPython has removed it together with its own wrapper
                stream.write = write

        with contextlib.suppress(AttributeError):  # a stream with read-only methods
            stream.write = copy
            self._patches.callback(restore)

    def _is_shell_writing(self) -> bool:
        """Return whether IPython is showing a value or a traceback, which go to stdout in a terminal."""
        return getattr(self._ip.displayhook, "is_active", False) or getattr(
            self._ip, "showing_traceback", False
        )

    def read(self) -> tuple[str | None, list[object]]:
        """Return what the latest cell printed (None if too much), and the results before its last line."""
        # natslab's own notes and progress lines are no result of the code.
        logged = [text for text in self._logged if not text.startswith(("Note: ", "\r"))]
        is_whole = max(len(self._printed), len(self._logged)) < MAX_WRITES
        return "".join([*self._printed, "\n", *logged]) if is_whole else None, display.shown[:]

    def stop(self) -> None:
        """Leave the streams as they were."""
        self._patches.close()

    def finish(self, result: Any) -> None:
        """Give the lab's tape the output of the cell in IPython's ExecutionResult."""
        self.stop()
        # No import, which could deadlock with the warm-up thread: without a session there is no lab.
        session = getattr(sys.modules.get("natslab.runtime.session"), "DEFAULT_SESSION", None)
        if result is None or session is None or session.lab is None:
            return
        source, tape = remove_title(result.info.raw_cell).strip(), session.lab.tape
        if source.startswith(("%%natslab", "%natslab picture", "%%writefile")):
            return  # its output is no result of an experiment
        from natslab._util.redaction import redact

        # A long text is not quoted, and searching all of it for secrets would be slow.
        printed = "".join(text[: MAX_LENGTH + 1] for text in self._printed[: MAX_LENGTH + 1])
        is_short = len(printed) <= MAX_LENGTH
        sentences = _describe(source, printed if is_short else "", result.result, result.error_in_exec)
        has_secret = any(redact(tape.secrets.mask(text)) != text for text in (printed, *sentences))
        # The events of a quick cell may not have arrived yet, but it ran after the previous picture.
        n = tape.head + (tape.head in tape.pictures)
        if tape.pictures and result.success and source.rpartition("\n")[2].startswith("%natslab picture"):
            n = tape.pictures[-1]
        tape.outputs.append((n, () if has_secret else sentences))


def _describe(source: str, printed: str, value: object, error: BaseException | None) -> tuple[str, ...]:
    sentences = []
    if lines := [" ".join(line.split()) for line in printed.splitlines() if line.strip()]:
        sentences.append(f"The cell printed “{' / '.join(lines)}”.")
    if error is not None:
        if not type(error).__module__.startswith("natslab"):  # a command's failure is already a step
            sentences.append(f"The cell raised {type(error).__name__}.")
    elif value is not None and _is_small_literal(value):
        line = source.splitlines()[-1].partition("  #")[0]
        is_whole = len(line) <= MAX_EXPRESSION and line[:1].isidentifier()
        sentences.append(
            f"In the cell, {line} was {value!r}." if is_whole else f"The cell returned {value!r}."
        )
    return tuple(sentences)


def _is_small_literal(value: object) -> bool:
    """Return whether a value's repr is short, and runs none of the user's code."""
    items: list[Any] = [value]
    for item in items:
        kind = type(item)
        if kind in (list, tuple, set, dict, Counter) and len(items) + len(item) <= MAX_ITEMS:
            items += [*item, *item.values()] if isinstance(item, dict) else item
        elif kind in (str, bytes, int):
            if sys.getsizeof(item) > MAX_LENGTH:
                return False
        elif kind not in (float, bool, type(None)):
            return False
    return True
