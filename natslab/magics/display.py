"""Showing results that are not the last expression of a cell, and warnings that no result has shown."""

from __future__ import annotations

import html
import sys
from typing import Any

from natslab._util.varying import ASIDE_KEY

_MAX_WARNINGS = 10  # below one cell; a loop can cause any number
_unshown: dict[str, None] = {}  # the running cell's warnings, in order
_MAX_SHOWN = 500
shown: list[object] = []  # the first results that the running cell has displayed; `OutputRecorder` empties it


def show(result: Any) -> None:
    """Display a command's result in the middle of a cell, as IPython displays the last one; skip None."""
    if result is None:
        return
    from IPython.display import display

    display(result)  # type: ignore[no-untyped-call]
    _mark_as_shown(result)
    if len(shown) < _MAX_SHOWN:
        shown.append(result)


def show_remark(text: str, *, is_aside: bool = False) -> None:
    """Display one of natslab's own sentences, more quietly than a result. See also `show_aside`."""
    from IPython.display import display

    markup = f'<div class="natslab-result" style="opacity:.7">{html.escape(text, quote=False)}</div>'
    metadata = {ASIDE_KEY: True} if is_aside else {}
    display({"text/plain": text, "text/html": markup}, raw=True, metadata=metadata)  # type: ignore[no-untyped-call]


def show_aside(value: object) -> None:
    """Display a value that not every run of the cell has, so that tests do not compare it."""
    from IPython.display import display

    display(value, metadata={ASIDE_KEY: True})  # type: ignore[no-untyped-call]


def defer_warnings(warnings: list[str]) -> None:
    """Keep a command's warnings for `print_warnings`, in case its result is not displayed with them."""
    _unshown.update(dict.fromkeys(warnings))


def print_warnings(execution: Any) -> None:
    """Print the warnings that a cell has not shown to stderr. `execution` is IPython's ExecutionResult."""
    if not _unshown:
        return
    from natslab._util.escaping import escape_line

    _mark_as_shown(getattr(execution, "result", None))
    warnings = list(_unshown)
    _unshown.clear()
    if len(warnings) > _MAX_WARNINGS:
        warnings[_MAX_WARNINGS:] = [f"and {len(warnings) - _MAX_WARNINGS:,} more."]
    for warning in warnings:
        print(f"Note: {escape_line(warning)}", file=sys.stderr)


def _mark_as_shown(result: Any) -> None:
    """Forget the deferred warnings that are part of a displayed value."""
    if not _unshown:
        return
    from natslab.commands.common.card import Card
    from natslab.commands.common.results import Result
    from natslab.commands.lab.browser import Chat
    from natslab.course.challenges.grade import Grade
    from natslab.tools.explorer.result import Exploration

    if isinstance(result, Exploration | Grade) or (
        isinstance(result, Result)
        and (result.quiet or not (result.shown_as_json or isinstance(result, Card | Chat)))
    ):
        for note in result.notes:
            _unshown.pop(note, None)
