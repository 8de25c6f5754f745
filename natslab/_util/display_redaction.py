"""Mask natslab's secrets in the values and tracebacks that IPython shows, because a notebook saves them."""

from __future__ import annotations

import contextlib
import functools
import re
import sys
import weakref
from collections.abc import Callable
from typing import Any, TextIO

_TEXT_TYPES = ("text/plain", "text/markdown", "text/latex", "application/json")
_TAG = re.compile(r"""(?is)(<style\b[^<>]*>[^<]*|</?[a-z](?:[^<>"']|"[^"<]*"|'[^'<]*')*+>)""")
#: In a tag: its name, an attribute for the layout, or the name of any other attribute.
_MARKUP = re.compile(
    r"""(?i)(\A</?[\w-]+|\s(?:class|style|target|v?align|scope|rel|type|role|dir|lang|fill|stroke|width|height"""
    r"""|border|[\w-]+-(?:anchor|baseline|placement|position))=(?:"[^"]*"|'[^']*')|\s[\w-]+=(?=["']))"""
)
#: What markup does not need, and so may be a secret even there: a URL, or a long word with a digit.
_NOT_MARKUP = re.compile(r"://\S+|(?<![\w-])(?=[\w-]*\d)[\w-]{16,}")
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
        texts = {kind: _redact_all(data[kind], redact) for kind in _TEXT_TYPES if kind in data}
        if isinstance(html := data.get("text/html"), str):
            texts["text/html"] = redact_html(html, redact)
        return data | texts, metadata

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


def redact_html(html: str, redact: Callable[[str], str]) -> str:
    """Return HTML with `redact` applied to its content. The password `top` must not alter its markup."""
    if redact(html) == html:
        return html
    redact = functools.cache(redact)

    def redact_markup(markup: str) -> str:
        return _NOT_MARKUP.sub(lambda match: redact(match[0]), markup)

    @functools.cache
    def redact_tag(tag: str) -> str:
        if tag[:6].lower() == "<style":
            return redact_markup(tag)
        return "".join(
            (redact_markup if n % 2 else redact)(part) for n, part in enumerate(_MARKUP.split(tag))
        )

    return "".join((redact_tag if n % 2 else redact)(part) for n, part in enumerate(_TAG.split(html)))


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
