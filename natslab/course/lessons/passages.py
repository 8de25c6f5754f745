"""The searchable text of a lesson, section by section, without anything that gives an exercise away."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import Any

from natslab.course.lessons import editions, marks, predictions, what_if
from natslab.course.lessons.notebook_file import source_of, tags_of
from natslab.course.lessons.sections import sections

_MAX_ERROR_LENGTH = 300  # characters of one line of an output

#: Folded text is a hint or an answer. Without an end tag, the rest of the cell is folded.
_FOLD_TAG = re.compile(r"(<details\b|</details\s*>)", re.IGNORECASE)
_NOT_SHOWN = re.compile(
    r"<!--.*?(?:-->|\Z)|<(script|style)\b.*?(?:</\1>|\Z)|^\*\*Next:\*\*[^\n]*"
    r"|^\*About \d+ min\b[^\n]*|^\*Optional\*$",
    re.DOTALL | re.IGNORECASE | re.MULTILINE,
)
_FENCED = re.compile(r"^ *(```|~~~)[^\n]*\n(.*?)^ *\1", re.DOTALL | re.MULTILINE)
_BLOCK_END = re.compile(r"\n\s*\n|\n(?= *(?:[-*|]|#+ |\d+\. ))")
_SUBHEADING = re.compile(r"#+ +(.*)")
_LINK = re.compile(r"!?\[([^][]*)\]\([^()\s]*\)")
_MARKUP = re.compile(r"`([^`]*)`|</?[A-Za-z][^<>]*>|\*\*|(?<![\w.*])\*(?=\w)|(?<=[\w?])\*(?!\w)|^[-*>] ")
_SENTENCE_END = re.compile(r"(?<=[a-z)`][.?!]) +(?=[A-Z`(])")
_EXERCISE = re.compile(r"^%%?natslab (answer|check|proves|challenge|clinic)\b", re.MULTILINE)
_PLUMBING = re.compile(r"%load_ext |%natslab (picture|view|recall|up|down)\b|(import|from) \S+( |$)")
_ERROR = re.compile(
    r"error|-ERR\b|violation|refused|rejected|exceeded|timed out|\[(ERR|WRN)\]|\bnats: ", re.IGNORECASE
)
_COLOUR = re.compile(r"\x1b\[[\d;]*m")


@dataclass
class Passage:
    """The text of one section. Each list holds single lines, any of which can serve as an excerpt."""

    title: str  # the heading, as Markdown
    cell: str  # the id of the heading's cell
    headings: list[str] = field(default_factory=list)  # including those of subsections
    prose: list[str] = field(default_factory=list)  # sentences, table rows and predictions' questions
    errors: list[str] = field(default_factory=list)  # from the stored outputs
    code: list[str] = field(default_factory=list)


def read_passages(notebook: dict[str, Any], title: str) -> list[Passage]:
    """Return a passage for each section of an author's edition; without headings, one called `title`.

    Left out are solutions, checks with their hints, answers, raw cells, folded text, labelled code, and the
    outputs from a solution to the end of its section. Raises CommandError for a bad solution mark.
    """
    visible = [{**cell, "source": _visible_source(cell)} for cell in notebook["cells"]]
    parts = sections({"cells": visible})
    passages = [
        Passage(part.title, visible[part.heading[0]].get("id", ""), [plain_text(part.title)])
        for part in parts
    ] or [Passage(title, "", [title])]
    current, is_after_solution = passages[0], False
    for number, (cell, original) in enumerate(zip(visible, notebook["cells"], strict=True)):
        source, offset = cell["source"], 0
        for part, passage in zip(parts, passages, strict=False):
            if part.heading[0] == number:
                _add_markdown(current, source[offset : part.heading[1]].rpartition("\n")[0])
                current, offset, is_after_solution = passage, part.heading[1], False
        is_after_solution |= marks.is_marked(original)
        if cell["cell_type"] == "markdown":
            _add_markdown(current, source[offset:])
        elif source.startswith("%%natslab predict"):
            question, _ = predictions.split_options(source.partition("\n")[2])
            current.prose += _split_sentences(" ".join(question))
        elif source:
            if not editions.label_of(cell):
                current.code += _code_lines(source)
            if not is_after_solution:
                current.errors += _error_lines(cell)
    return passages


def plain_text(markdown: str) -> str:
    """Return one line of text without Markdown's emphasis, links and HTML tags; code keeps its content."""
    return _MARKUP.sub(lambda match: match[1] or "", " ".join(_LINK.sub(r"\1", markdown).split())).strip()


def _visible_source(cell: dict[str, Any]) -> str:
    """Return the part of a cell's source that may be searched. Raises CommandError for a bad mark."""
    if not {*editions.AUTHOR_TAGS, what_if.TAG}.isdisjoint(tags_of(cell)):
        return ""
    if cell["cell_type"] == "markdown":
        kept, depth = [], 0
        for index, piece in enumerate(_FOLD_TAG.split(marks.learner_source(cell))):
            if index % 2:
                depth = max(0, depth - 1) if piece.startswith("</") else depth + 1
            elif not depth:
                kept.append(piece)
        return _NOT_SHOWN.sub("", "".join(kept).replace(marks.TEXT_GAP, ""))
    is_check = editions.CHECK in tags_of(cell) or _EXERCISE.search(source_of(cell))
    is_graded = cell["metadata"].get("nbgrader", {}).get("grade")
    if cell["cell_type"] != "code" or is_check or is_graded:
        return ""
    return marks.learner_source(cell).replace(marks.GAP, "").strip()


def _add_markdown(passage: Passage, text: str) -> None:
    """Add the subheadings, sentences and fenced code of a Markdown text to `passage`."""
    for _, code in _FENCED.findall(text):
        passage.code += _code_lines(code)
    for block in _BLOCK_END.split(_FENCED.sub("\n", text)):
        block = block.strip()
        if heading := _SUBHEADING.match(block):
            passage.headings.append(plain_text(heading[1]))
            block = block[heading.end() :]
        if block.startswith("|"):
            block = " · ".join(filter(None, (column.strip() for column in block.split("|"))))
        passage.prose += _split_sentences(block)


def _split_sentences(markdown: str) -> list[str]:
    """Return the sentences of one paragraph as plain text."""
    sentences = _SENTENCE_END.split(plain_text(markdown))
    return [sentence for sentence in sentences if any(map(str.isalpha, sentence))]


def _code_lines(source: str) -> list[str]:
    """Return the distinct lines of code, except those that almost every lesson has."""
    lines = dict.fromkeys(" ".join(line.split()) for line in source.splitlines())
    return [line for line in lines if line and not _PLUMBING.match(line)]


def _error_lines(cell: dict[str, Any]) -> list[str]:
    """Return the distinct lines of a cell's stored outputs that report an error; never a traceback's code."""
    outputs, lines = cell.get("outputs"), []
    for output in outputs if isinstance(outputs, list) else []:
        match output:
            case {"output_type": "error", "evalue": str(text)}:
                lines += text.splitlines()[:1]
            case {"text": text} | {"data": {"text/plain": text}}:
                printed = "".join(map(str, text)) if isinstance(text, list) else str(text)
                lines += filter(_ERROR.search, printed.splitlines())
    return list(dict.fromkeys(" ".join(_COLOUR.sub("", line).split())[:_MAX_ERROR_LENGTH] for line in lines))
