"""Mask natslab's secrets in the values and tracebacks that IPython shows, because a notebook saves them."""

from __future__ import annotations

import contextlib
import functools
import sys
import weakref
from collections.abc import Callable
from typing import Any, TextIO

_TEXT_TYPES = ("text/plain", "text/html", "text/markdown", "text/latex", "application/json")
_protected: weakref.WeakSet[Any] = weakref.WeakSet()


def protect_shell(redact: Callable[[str], str]) -> None:
    """Apply `redact` to all that the running IPython shell displays from now on; without a shell, do nothing.

    It works on the formatted text, so it covers any object that holds a secret, however deeply.
    """
    shell = getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)()
    if shell is None or shell in _protected:
        return
    _protected.add(shell)
    format_value = shell.display_formatter.format
    show_traceback, report_error = shell._showtraceback, shell.showtraceback

    @functools.wraps(format_value)
    def format_redacted(*args: Any, **options: Any) -> tuple[dict[str, Any], dict[str, Any]]:
        data, metadata = format_value(*args, **options)
        return data | {
            kind: _redact_all(data[kind], redact) for kind in _TEXT_TYPES if kind in data
        }, metadata

    @functools.wraps(show_traceback)
    def show_redacted(kind: Any, error: Any, lines: list[str]) -> None:
        try:  # a kernel sends the error's text beside the lines
            error = error if (text := redact(str(error))) == str(error) else text
        except Exception:  # a broken __str__ must not hide the traceback
            error = ""
        show_traceback(kind, error, _redact_all(lines, redact))

    @functools.wraps(report_error)
    def report_redacted(*args: Any, **options: Any) -> None:
        with contextlib.redirect_stderr(_RedactedStream(sys.stderr, redact)):  # exception groups go there
            report_error(*args, **options)

    shell.display_formatter.format = format_redacted
    shell._showtraceback, shell.showtraceback = show_redacted, report_redacted


class _RedactedStream:
    """A text stream that applies `redact` to each write."""

    def __init__(self, stream: TextIO, redact: Callable[[str], str]) -> None:
        self._stream, self._redact = stream, redact

    def write(self, text: str) -> int:
        self._stream.write(self._redact(text))
        return len(text)

    def flush(self) -> None:
        self._stream.flush()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


def _redact_all(value: Any, redact: Callable[[str], str]) -> Any:
    """Return a text, or a copy of a JSON value, with `redact` applied to its strings."""
    if isinstance(value, str):
        return redact(value)
    if isinstance(value, dict):
        return {key: _redact_all(item, redact) for key, item in value.items()}
    return [_redact_all(item, redact) for item in value] if isinstance(value, list) else value
