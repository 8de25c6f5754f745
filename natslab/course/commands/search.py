"""`%natslab search`: find the lessons that answer a question."""

from __future__ import annotations

import html
import os
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote

import click

from natslab._util.escaping import escape_text, one_line
from natslab.commands.common.context import Context
from natslab.commands.common.flags import JSON
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Result, wrap_html
from natslab.course.commands.lessons import lesson_folder
from natslab.course.lessons.search import Hit, search, split_excerpt
from natslab.errors import CommandError

_WIDTH = 100  # characters of a line of text


class SearchResults(Result):
    """The result of `search`. Iterating and indexing give its `hits`, the best first."""

    def __init__(self, question: str, hits: list[Hit], folder: Path) -> None:
        super().__init__()
        self.question = question
        self.hits = hits
        self._folder = folder

    def text(self) -> str:
        """Return each hit's lesson, section, excerpt and file name."""
        if not self.hits:
            return f'No lesson matches "{one_line(self.question, 80)}". Try other words, in English.'
        entries = []
        for hit in self.hits:
            heading = f"{hit.lesson} {hit.title}" + (f" > {hit.section}" if hit.section != hit.title else "")
            lines = [heading, *textwrap.wrap(hit.excerpt, _WIDTH, break_on_hyphens=False), hit.file]
            entries.append(escape_text("\n   ".join(lines)))
        return "\n\n".join(entries)

    def json(self) -> Any:
        """Return a list with the "lesson", "section", "title", "file", "excerpt" and "score" of each hit."""
        names = ("lesson", "section", "title", "file", "excerpt", "score")
        return [{name: getattr(hit, name) for name in names} for hit in self.hits]

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        """Return Jupyter's MIME bundle: plain text, and HTML if there are hits and no --json."""
        bundle = super()._repr_mimebundle_(include, exclude)
        if self.hits and not self.shown_as_json:
            notes = (f"<p>{_escape(note)}</p>" for note in self.aside())
            bundle["text/html"] = wrap_html("".join([*map(self._format_hit, self.hits), *notes]))
        return bundle

    def _format_hit(self, hit: Hit) -> str:
        """Return a hit's HTML, with a link to its section if the folder has the lesson."""
        heading = f"<strong>{_escape(hit.section)}</strong>"
        heading = link_to_section(self._folder, hit.file, hit.section, heading)
        excerpt = "".join(
            f"<b>{_escape(piece)}</b>" if index % 2 else _escape(piece)
            for index, piece in enumerate(split_excerpt(hit))
        )
        lesson = f"lesson {hit.lesson}" + (f", {hit.title}" if hit.section != hit.title else "")
        return f"<p>{heading} · {_escape(lesson)}<br>{excerpt}</p>"

    def __len__(self) -> int:
        return len(self.hits)

    def __iter__(self) -> Iterator[Hit]:
        return iter(self.hits)

    def __getitem__(self, index: int) -> Hit:
        return self.hits[index]


def link_to_section(folder: Path, file: str, section: str, content: str) -> str:
    """Return the HTML `content` as a link to a lesson's section; as it is if `folder` lacks the lesson."""
    if not os.path.isfile(folder / file):
        return content
    # JupyterLab compares this with its heading ids without decoding it.
    anchor = html.escape(quote(section.replace(" ", "-"), "!$&'()*+,/:;?@[]", errors="replace"))
    return f'<a href="{quote(file, errors="replace")}#{anchor}">{content}</a>'


def _escape(text: str) -> str:
    """Return untrusted text as HTML."""
    return html.escape(escape_text(text))


def find_lessons(question: str, folder: Path, limit: int, problems: list[str]) -> SearchResults:
    """Search a folder's lessons, and describe damaged ones in `problems`. Raises CommandError."""
    if not question.strip():
        raise CommandError(
            "There is nothing to search for.",
            'Enter a question, a term or an error message, such as "key ttl".',
        )
    return SearchResults(question, search(question, folder, limit, problems), folder)


@NATSLAB.verb("search", example='%natslab search "Why is my message delivered twice?"', records="")
@click.argument("question", nargs=-1)
@click.option("--limit", type=click.IntRange(1, 100), default=5, help="the number of lessons to list")
@JSON
def search_lessons(context: Context, question: tuple[str, ...], limit: int) -> SearchResults:
    """Find the lessons that answer a question, or that explain a term or an error message.

    Each result links to the lesson's best section. Put the question in double quotes if it has an apostrophe
    or a word that begins with a hyphen.

    The search is offline. It finds other word endings and synonyms such as DLQ, but has no operators and does
    not correct misspellings. It never shows solutions or answers, but an excerpt can reveal a result.
    """
    return find_lessons(" ".join(question), lesson_folder(), limit, context.problems)
