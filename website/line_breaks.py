"""Let long names, paths and calls wrap at their punctuation, so that a phone breaks none inside a word."""

from __future__ import annotations

import html
import re

MAX_RUN = 24  # characters without a space that fit into an indented line on a phone

_MARKUP = r"<(?:script|style|svg)\b.*?</(?:script|style|svg)>|<[^>]*>"
_RUN = re.compile(rf"(?:{_MARKUP}|[^<\s])+", re.DOTALL)  # highlighting puts tags inside one
_ONLY_MARKUP = re.compile(_MARKUP, re.DOTALL)
_MARKUP_OR_BREAK = re.compile(rf"{_MARKUP}|(?P<punctuation>[._/|,=:(\[]+)(?!$)", re.DOTALL)


def add_line_breaks(body: str) -> str:
    """Return HTML with a `<wbr>` after the punctuation in each long run of text. Copied text is the same."""

    def split(run: re.Match[str]) -> str:
        if len(run[0]) <= MAX_RUN or len(html.unescape(_ONLY_MARKUP.sub("", run[0]))) <= MAX_RUN:
            return run[0]
        return _MARKUP_OR_BREAK.sub(lambda match: match[0] + "<wbr>" * bool(match["punctuation"]), run[0])

    return _RUN.sub(split, body)
