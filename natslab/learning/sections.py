"""The sections of a lesson: an estimate of their minutes, and which can be skipped.

Minutes are derived from the cells, never stored with them. The rates are stated in docs/lessons.md.
"""

from __future__ import annotations

import copy
import re
from dataclasses import dataclass, field
from typing import Any

from natslab.learning.editions import CHECK, source_of, tags_of, without_solution

SKIPPABLE = "skippable"  # the tag of a heading's cell; of several headings there it means the last

#: Seconds. Only RUN comes from a clock; the others are assumptions about people.
WORD, WORD_OF_CODE = 60 / 180, 60 / 100
RUN, OUTPUT, PICTURE, BET, TASK = 1, 5, 20, 30, 180

# A fenced block is matched too, so that a comment in it is not taken for a heading.
_HEADING = re.compile(r"^(```|~~~)(?s:.*?)^\1|^#{1,2} +(?P<title>\S.*)$", re.MULTILINE)
# The panel reads this line: labextension/src/panel/minutes.ts.
_LABEL = re.compile(r"\n\n\*About \d+ min\b.*\*\n")


@dataclass
class Section:
    """From a heading of the first or second level to the next; the first also has what stands above it."""

    title: str = ""
    heading: tuple[int, int] = (0, 0)  # its cell, and where in that it ends
    skippable: bool = False
    code: list[int] = field(default_factory=list)  # the places of its code cells among all cells
    seconds: float = 0

    @property
    def minutes(self) -> int:
        """Rounded, and one at least."""
        return max(1, round(self.seconds / 60))


def sections(notebook: dict[str, Any]) -> list[Section]:
    """The sections of a lesson, in order; none where it has no heading."""
    found = [Section()]
    for number, cell in enumerate(notebook["cells"]):
        if cell["cell_type"] == "code":
            found[-1].code.append(number)
            found[-1].seconds += _seconds(cell)
        elif cell["cell_type"] == "markdown":
            text, read = _unlabelled(cell), 0
            for heading in (one for one in _HEADING.finditer(text) if one["title"]):
                found[-1].seconds += WORD * _words(text[read : heading.start()])
                if found[-1].title:
                    found.append(Section())
                read = heading.end()
                found[-1].title, found[-1].heading = heading["title"].strip(), (number, read)
            found[-1].seconds += WORD * _words(text[read:])
            found[-1].skippable |= SKIPPABLE in tags_of(cell)
    return found if found[0].title else []


def with_minutes(notebook: dict[str, Any]) -> dict[str, Any]:
    """The lesson with the minutes below each heading, and below the first those of the whole."""
    found, cells = sections(notebook), copy.deepcopy(notebook["cells"])
    whole = sum(one.minutes for one in found)
    shortest = sum(one.minutes for one in found if not one.skippable)
    for number in {one.heading[0] for one in found}:
        cells[number]["source"] = _unlabelled(cells[number])
    for section in reversed(found):  # so that the places of earlier headings in a cell still hold
        line = f"About {section.minutes} min" + (" · can be skipped" if section.skippable else "")
        if section is found[0] and len(found) > 1:
            line += f" to begin · the whole lesson {whole} min"
            line += f", {shortest} without what can be skipped" if shortest < whole else ""
        number, end = section.heading
        text = cells[number]["source"]
        cells[number]["source"] = f"{text[:end]}\n\n*{line}*\n{text[end:]}"
    return {**notebook, "cells": cells}


def _unlabelled(cell: dict[str, Any]) -> str:
    """A teacher's lesson may have begun as a learner's copy."""
    return _LABEL.sub("", source_of(cell))


def _seconds(cell: dict[str, Any]) -> float:
    source = without_solution(source_of(cell)).strip()
    if source.startswith("%%natslab predict"):
        work = BET + WORD * _words(source)
    elif source.startswith("%%natslab check"):
        work = TASK
    elif source.startswith(("%%natslab answer", "%%natslab proves")) or CHECK in tags_of(cell):
        work = 0  # folded: only its output is read
    else:
        pictures = re.findall(r"^%natslab (?:picture|view)\b", source, re.MULTILINE)
        work = WORD_OF_CODE * _words(source) + PICTURE * len(pictures)
    return RUN + OUTPUT + work


def _words(text: str) -> int:
    return sum(any(map(str.isalnum, word)) for word in text.split())
