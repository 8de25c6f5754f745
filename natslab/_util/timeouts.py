"""Name the line of a notebook that timed out. asyncio's TimeoutError has no text."""

from __future__ import annotations

import linecache
import traceback
from typing import Any


def list_waiting_lines(error: TimeoutError, namespace: dict[str, Any]) -> list[str]:
    """Return the lines that were waiting, outermost first, of the code whose globals are `namespace`."""

    def list_lines(raised: BaseException) -> list[str]:
        return [
            linecache.getline(frame.f_code.co_filename, number).strip()
            for frame, number in traceback.walk_tb(raised.__traceback__)
            if frame.f_globals is namespace
        ]

    lines = list_lines(error)
    # `asyncio.timeout` raises at its `async with`; the cancellation behind it has the line that waited.
    if len(lines) == 1 and lines[0].startswith("async with") and error.__context__:
        return list_lines(error.__context__)[:1] + lines
    return lines


def format_timeout(error: TimeoutError, lines: list[str]) -> str:
    """Return a sentence with the first and the last of the waiting `lines`, and any text of the error."""
    text = f"`{lines[0]}` timed out" if lines and lines[0] else "The cell timed out"
    if lines and lines[-1] not in ("", lines[0]):
        text += f" in `{lines[-1].removesuffix(':')}`"
    return f"{text} ({error})." if str(error) else f"{text}."
