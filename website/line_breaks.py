"""Choose where a phone wraps code: long names, paths and calls at their punctuation, and flags nowhere."""

from __future__ import annotations

import html
import re

MAX_RUN = 24  # characters without a space that fit into an indented line on a phone

_TAG = re.compile(r"<[^>]*>")
#: A run of text without spaces, with the inline tags that highlight it; or other markup.
_RUN_OR_MARKUP = re.compile(
    r"(?P<run>(?:</?(?:span|a|em|strong|code)\b[^>]*>|[^<\s])+)|<(script|style|svg)\b.*?</\2>|<[^>]*>",
    re.DOTALL,
)
_TAG_OR_PUNCTUATION = re.compile(r"<[^>]*>|(?P<punctuation>[._/|,=:(\[]+)(?!$)")
_TAG_OR_FLAG = re.compile(r"<[^>]*>|(?<![\w-])(?P<flag>--?[a-zA-Z][\w-]*)")


def add_line_breaks(body: str) -> str:
    """Return HTML with a `<wbr>` after the punctuation in each long run of text, and with flags marked.

    Text that a reader copies stays the same.
    """

    def mark_flag(match: re.Match[str]) -> str:
        return f'<span class="flag">{match[0]}</span>' if match["flag"] else match[0]

    def split(match: re.Match[str]) -> str:
        if not match["run"]:
            return match[0]
        if len(html.unescape(_TAG.sub("", match[0]))) <= MAX_RUN:
            return _TAG_OR_FLAG.sub(mark_flag, match[0])
        return _TAG_OR_PUNCTUATION.sub(lambda part: part[0] + "<wbr>" * bool(part["punctuation"]), match[0])

    return _RUN_OR_MARKUP.sub(split, body)
