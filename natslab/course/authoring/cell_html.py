"""A cell's code and outputs as HTML, for a page without a kernel. See natslab/drawing/static/lesson.css."""

from __future__ import annotations

import base64
import html
import itertools
import re
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import click
import mistune
from pygments import highlight
from pygments.formatters.html import HtmlFormatter
from pygments.lexer import inherit
from pygments.lexers.python import PythonLexer
from pygments.lexers.special import TextLexer
from pygments.token import Keyword, Text

from natslab.commands.common.card import inline_markdown

#: Receives an image's MIME type and content, and returns the URL from which the page loads it.
StoreImage = Callable[[str, bytes], str]

_PYTHON_FILE = re.compile(r"%%writefile .*\.py\b")
_OTHER_BODY = re.compile(r"%%(writefile|js|natslab conf)\b")


class CellLexer(PythonLexer):  # type: ignore[misc]
    """Highlights a notebook cell: Python, except for the arguments of magics and shell commands."""

    tokens = {
        "root": [(r"(^|(?<=[ \t]))(%%?[a-z_]+\b|!(?=[a-z]))", Keyword, "arguments"), inherit],
        "arguments": [(r"(\\\n|.)*", Text, "#pop")],
    }


def render_code(source: str) -> str:
    """Return a cell's source as HTML, highlighted unless its body is in another language."""
    is_python = _PYTHON_FILE.match(source) or not _OTHER_BODY.match(source)
    code = highlight(source, CellLexer() if is_python else TextLexer(), HtmlFormatter())
    return f'<div class="lesson-code">{code}</div>'


def render_fold(summary: str, content: str) -> str:
    """Return HTML `content` in a closed `<details>` element, whose summary may have inline Markdown."""
    return f'<details class="lesson-fold"><summary>{inline_markdown(summary)}</summary>{content}</details>'


def read_data(output: dict[str, Any], mime: str) -> str:
    """Return an output's text of a MIME type, which a notebook's file may store as lines; "" without one."""
    return "".join(output.get("data", {}).get(mime, ""))


def render_outputs(outputs: Iterable[dict[str, Any]], store_image: StoreImage) -> str:
    """Return the HTML of outputs, each in its richest form that needs no kernel."""
    return "".join(_render_output(output, store_image) for output in _join_texts(outputs))


def _join_texts(outputs: Iterable[dict[str, Any]]) -> Iterator[dict[str, Any]]:
    """Yield the outputs, with each run of printed texts and plain results joined into one stream."""

    def read_text(output: dict[str, Any]) -> str | None:
        if output["output_type"] == "stream":
            return "".join(output["text"])
        if list(output.get("data", {})) != ["text/plain"]:
            return None
        return (text := read_data(output, "text/plain")) and f"{text}\n"

    for is_text, group in itertools.groupby(outputs, lambda output: read_text(output) is not None):
        if is_text:
            yield {"output_type": "stream", "text": "".join(read_text(output) or "" for output in group)}
        else:
            yield from group


def _render_output(output: dict[str, Any], store_image: StoreImage) -> str:
    if output["output_type"] == "error":
        return _render_text(f"{output['ename']}: {output['evalue']}", "lesson-output lesson-error")
    if output["output_type"] == "stream":
        return _render_text(output["text"])
    text = read_data(output, "text/plain")
    for mime in ("image/svg+xml", "image/png", "image/jpeg"):
        if image := read_data(output, mime):
            url = store_image(mime, image.encode() if mime == "image/svg+xml" else base64.b64decode(image))
            alt = html.escape(text.partition("\n")[0])
            return f'<div class="lesson-output"><img src="{url}" alt="{alt}" loading="lazy"></div>'
    if markup := read_data(output, "text/html"):
        if markup.startswith('<div class="natslab-place"'):
            markup += f"<noscript>{_render_text(text)}</noscript>"
        return f'<div class="lesson-output">{markup}</div>'
    if markdown := read_data(output, "text/markdown"):
        return f'<div class="lesson-output">{mistune.html(markdown)}</div>'
    return _render_text(text)


def _render_text(text: str, classes: str = "lesson-output") -> str:
    """Return a `<pre>` element with the text as a terminal leaves it, without colours; "" for a blank one."""
    lines = (line.rstrip("\r").rpartition("\r")[2] for line in click.unstyle(text).split("\n"))
    shown = "\n".join(lines).rstrip().lstrip("\n")
    return shown and f'<pre class="{classes}">{html.escape(shown)}</pre>'
