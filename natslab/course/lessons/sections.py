"""The sections of a lesson: an estimate of their minutes, and which can be skipped.

Minutes are derived from the cells, and no author writes them. The rates are stated in docs/benchmarks.md.
"""

from __future__ import annotations

import copy
import re
from collections.abc import Collection
from dataclasses import dataclass, field
from typing import Any

from natslab.course.lessons import what_if
from natslab.course.lessons.editions import CHECK, label_of, source_of, tags_of
from natslab.course.lessons.marks import without_regions

SKIPPABLE = "skippable"  # the tag of a heading's cell; with several headings it applies to the last
CUTS_KEY = "cuts"  # in the metadata `natslab` of a copy made for a plan: the titles of the sections it lacks

#: Seconds. Only RUN_TIME is measured; the others are assumptions about readers.
WORD_TIME, CODE_WORD_TIME = 60 / 180, 60 / 100
RUN_TIME, OUTPUT_TIME, PICTURE_TIME, PREDICTION_TIME, TASK_TIME = 1, 5, 20, 30, 180
STAGE_TIME = 900
WHAT_IF_TIME = 40  # to read a question, press its button and study the result

# A fenced block is matched too, so that a comment in it is not taken for a heading.
_HEADING = re.compile(r"^(```|~~~)(?s:.*?)^\1|^#{1,2} +(?P<title>\S.*)$", re.MULTILINE)
NEXT_LINK = re.compile(r"\*\*Next:\*\* \[[^]]*\]\([^)]*\)")
_OPTIONAL_LINE = "\n\n*Optional*\n"
# Copies from earlier releases have their minutes in that place.
_ADDED_LINE = re.compile(r"^(#{1,2} .*)\n\n\*(?:About \d+ min\b.*|Optional)\*\n", re.MULTILINE)


@dataclass
class Section:
    """A lesson's part from a heading of level 1 or 2 to the next; the first includes what precedes it."""

    title: str = ""
    heading: tuple[int, int] = (0, 0)  # the index of its cell, and the offset at which it ends there
    skippable: bool = False
    code: list[int] = field(default_factory=list)  # the indexes of its code cells
    seconds: float = 0
    former_title: str = ""  # in an earlier edition, for which plans may have been written

    def is_among(self, titles: Collection[str]) -> bool:
        """Return whether one of these titles, such as those that a plan skips, names the section."""
        return any(title in titles for title in (self.title, self.former_title) if title)

    @property
    def minutes(self) -> int:
        """The estimated minutes, rounded, and at least one."""
        return max(1, round(self.seconds / 60))


def sections(notebook: dict[str, Any]) -> list[Section]:
    """Return the sections of a lesson in order, with their estimated times; [] if it has no heading.

    What-if questions are optional, and take time only in a copy that was made for a plan.
    """
    parts, is_planned = [Section()], read_cuts(notebook) is not None
    for number, cell in enumerate(notebook["cells"]):
        if cell["cell_type"] == "code":
            parts[-1].code.append(number)
            parts[-1].seconds += _cell_seconds(cell)
        elif what_if.TAG in tags_of(cell):
            if is_planned:
                parts[-1].seconds += WHAT_IF_TIME * source_of(cell).count("**What if**")
        elif cell["cell_type"] == "markdown":
            text, offset = _without_added_lines(cell), 0
            for heading in (match for match in _HEADING.finditer(text) if match["title"]):
                parts[-1].seconds += WORD_TIME * _count_words(text[offset : heading.start()])
                if parts[-1].title:
                    parts.append(Section())
                offset = heading.end()
                parts[-1].title, parts[-1].heading = heading["title"].strip(), (number, offset)
            if offset and isinstance(former := _read_setting(cell, "formerly"), str):
                parts[-1].former_title = former
            parts[-1].seconds += WORD_TIME * _count_words(text[offset:])
            parts[-1].skippable |= SKIPPABLE in tags_of(cell)
    return parts if parts[0].title else []


def _read_setting(cell: dict[str, Any], name: str) -> object:
    """Return a value of the cell's metadata `natslab`; None if there is none."""
    metadata = cell.get("metadata", {}).get("natslab")
    return metadata.get(name) if isinstance(metadata, dict) else None


def read_cuts(notebook: dict[str, Any]) -> list[str] | None:
    """Return the titles of the sections that a plan has cut from a copy; None if no plan applies to it."""
    cuts = notebook.get("metadata", {}).get("natslab", {}).get(CUTS_KEY)
    return [title for title in cuts if isinstance(title, str)] if isinstance(cuts, list) else None


def cut_sections(notebook: dict[str, Any], titles: Collection[str]) -> dict[str, Any]:
    """Return a copy of the lesson for a plan, without the sections that have these titles.

    The first section and the link to the next lesson stay. The metadata records what was cut.
    """
    edition, parts = copy.deepcopy(notebook), sections(notebook)[1:]
    cells, is_cut = [], False
    for number, cell in enumerate(edition["cells"]):
        headings = [part for part in parts if part.heading[0] == number]
        if cell["cell_type"] != "markdown" or not (is_cut or headings):
            cells += [] if is_cut else [cell]
            continue
        text, kept, offset = _without_added_lines(cell), "", 0
        for part in headings:  # a cell may end one section and begin another
            start = text.rfind("\n", 0, part.heading[1]) + 1
            kept += "" if is_cut else text[offset:start]
            offset, is_cut = start, part.is_among(titles)
        kept += "".join(NEXT_LINK.findall(text[offset:])) if is_cut else text[offset:]
        if is_cut and SKIPPABLE in tags_of(cell):
            tags_of(cell).remove(SKIPPABLE)
        if kept.strip():
            cells.append({**cell, "source": kept if kept == text else kept.rstrip()})
    edition["cells"] = cells
    cuts = [part.title for part in parts if part.is_among(titles)]
    edition.setdefault("metadata", {}).setdefault("natslab", {})[CUTS_KEY] = cuts
    return edition


def needed_cells(notebook: dict[str, Any], target: int) -> list[int]:
    """Return the indexes of the code cells that come before the cell at `target` on the shortest way to it.

    These are the cells that its section's heading lists as `natslab.needs` or, without that list, those of
    the earlier sections that cannot be skipped; then the section's own.
    """
    cells = notebook["cells"]
    if not (parts := [part for part in sections(notebook) if part.heading[0] <= target]):
        return [i for i in range(target) if cells[i]["cell_type"] == "code"]
    *earlier, section = parts
    needs = _read_setting(cells[section.heading[0]], "needs")
    ids = [cell.get("id") for cell in cells]
    if isinstance(needs, list) and all(cell_id in ids for cell_id in needs):
        above = [i for part in earlier for i in part.code if ids[i] in needs]
    else:
        above = [i for part in earlier if not part.skippable for i in part.code]
    return [*above, *(i for i in section.code if i < target)]


def with_minutes(notebook: dict[str, Any]) -> dict[str, Any]:
    """Return a copy of the lesson with its sections' minutes in the metadata, and the optional ones labelled.

    What a plan keeps is not optional. The panel shows the minutes: labextension/src/panel/minutes.ts.
    """
    parts, edition = sections(notebook), copy.deepcopy(notebook)
    for part in parts:
        part.skippable &= read_cuts(notebook) is None
    cells = edition["cells"]
    for number in {part.heading[0] for part in parts}:
        cells[number]["source"] = _without_added_lines(cells[number])
    for section in reversed(parts):  # so that the offsets of earlier headings in a cell stay valid
        if section.skippable:
            number, end = section.heading
            text = cells[number]["source"]
            cells[number]["source"] = text[:end] + _OPTIONAL_LINE + text[end:]
    edition.setdefault("metadata", {}).setdefault("natslab", {})["sections"] = [
        {"title": part.title, "minutes": part.minutes, "skippable": part.skippable} for part in parts
    ]
    return edition


def _without_added_lines(cell: dict[str, Any]) -> str:
    """Return a cell's text without the lines that a learner's copy has below its headings."""
    return _ADDED_LINE.sub(r"\1", source_of(cell))


def _cell_seconds(cell: dict[str, Any]) -> float:
    """Return the estimated seconds that a learner needs for a code cell, including its run and output."""
    source = without_regions(source_of(cell)).strip()
    if source.startswith("%%natslab predict"):
        work = PREDICTION_TIME + WORD_TIME * _count_words(source)
    elif source.startswith("%%natslab check"):
        work = TASK_TIME
    elif source.startswith("%natslab challenge check"):
        work = STAGE_TIME
    elif (
        source.startswith(("%%natslab answer", "%%natslab proves"))
        or CHECK in tags_of(cell)
        or label_of(cell)
    ):
        work = 0  # collapsed: only its output is read
    else:
        pictures = re.findall(r"^%natslab (?:picture|view)\b", source, re.MULTILINE)
        work = CODE_WORD_TIME * _count_words(source) + PICTURE_TIME * len(pictures)
    return RUN_TIME + OUTPUT_TIME + work


def _count_words(text: str) -> int:
    """Return the number of words in `text` that contain a letter or digit."""
    return sum(any(map(str.isalnum, word)) for word in text.split())
