"""nbgrader's marks for what learners must not see: solutions, hidden tests and mark schemes.

As in nbgrader, a mark is any line that contains its words, in a cell of any type, and a cell whose metadata
says `solution: true` is a solution as a whole if it has no marks.
"""

from __future__ import annotations

import contextlib
import functools
import re
from collections.abc import Iterator
from typing import Any
from urllib.parse import unquote

from natslab._util.cell_titles import add_title
from natslab.course.lessons.notebook_file import source_of, tags_of, title_of
from natslab.errors import CommandError

SOLUTION, HIDDEN_TESTS, MARK_SCHEME = "SOLUTION", "HIDDEN TESTS", "MARK SCHEME"
GAP = "# your code here"
TEXT_GAP = "*Your answer here*"

#: A line that is meant as a mark. nbgrader ignores it unless it is spelled exactly, and hands out the region.
_INTENDED_MARK = re.compile(
    r"[\W_]*(BEGIN|END)[\s_-]*(?:(SOLUTION)S?|(HIDDEN)[\s_-]*TESTS?|MARK(?:ING)?[\s_-]*SCHEME)[\W_]*",
    re.IGNORECASE,
)
#: Comments that other tools, or a loose memory of nbgrader, use to mark a solution.
_OTHER_MARK = re.compile(
    r"#[ \t]*SOLUTION\b|(?i:^[ \t]*(?:#|<!--|//|==)[^\w\n]*"
    r"(?:(?:begin|start|end|stop)[ _-]*(?:of )?(?:solution|hidden)|solution[ _-]*(?:begin|start|end)))",
    re.MULTILINE,
)
_CODE_SPAN = re.compile(r"`[^`\n]+`")
#: The name in a link or image; it may have balanced parentheses, as in "image (1).png".
_ATTACHMENT = re.compile(r"attachment:((?:[^()\"'<>\n]|\([^()\n]*\))+)")


def has_region(source: str, kind: str) -> bool:
    """Return whether a region of this kind (SOLUTION, HIDDEN_TESTS or MARK_SCHEME) begins in the text."""
    return f"BEGIN {kind}" in source


def is_solution(cell: dict[str, Any]) -> bool:
    """Return whether the cell has a solution region, or its metadata declares it a solution."""
    declared = cell.get("metadata", {}).get("nbgrader", {}).get("solution")
    return bool(declared) or _has_solution_region(cell)


def is_whole_solution(cell: dict[str, Any]) -> bool:
    """Return whether all of the cell is a solution: its metadata declares it, and it has no marks."""
    return is_solution(cell) and not _has_solution_region(cell)


def _has_solution_region(cell: dict[str, Any]) -> bool:
    """Return whether the cell has a BEGIN SOLUTION mark that is not merely quoted in prose."""
    return has_region(source_of(cell), SOLUTION) and not _only_quotes_marks(cell)


def _only_quotes_marks(cell: dict[str, Any]) -> bool:
    """Return whether a text cell only mentions marks, as code spans in sentences that form no region."""
    if cell["cell_type"] != "markdown":
        return False
    source = source_of(cell)
    with contextlib.suppress(CommandError):
        without_regions(source)
        return False
    prose = "\n".join(
        rest if re.search(r"\w", rest := _CODE_SPAN.sub("", line)) else line for line in source.split("\n")
    )
    with contextlib.suppress(CommandError):
        return without_regions(prose) == prose
    return False


def has_unknown_mark(cell: dict[str, Any]) -> bool:
    """Return whether a cell seems to mark a solution in a way that nbgrader, and so natslab, ignores.

    Raises CommandError as `learner_source` does.
    """
    tagged = not is_solution(cell) and any("solution" in tag.lower() for tag in tags_of(cell))
    return tagged or bool(_OTHER_MARK.search(learner_source(cell)))


def is_marked(cell: dict[str, Any]) -> bool:
    """Return whether the cell has anything to hide from learners, or a faulty mark."""
    try:
        return learner_source(cell) != source_of(cell)
    except CommandError:
        return True


def learner_source(cell: dict[str, Any]) -> str:
    """Return the text of a cell as learners get it. Raises CommandError for unpaired or misspelled marks."""
    source = source_of(cell)
    gap = GAP if cell["cell_type"] == "code" else TEXT_GAP
    if is_whole_solution(cell):
        return gap
    return source if _only_quotes_marks(cell) else without_regions(source, gap)


@functools.lru_cache(maxsize=512)  # each prediction and check compares its copy with the whole lesson
def without_regions(source: str, gap: str = GAP) -> str:
    """Return `source` with each solution replaced by `gap`, and without hidden tests and mark schemes.

    Raises CommandError for unpaired or misspelled marks.
    """
    for kind in (SOLUTION, HIDDEN_TESTS, MARK_SCHEME):
        kept = []
        for line, inside in _lines(source, kind):
            if not inside:
                kept.append(line)
            elif kind == SOLUTION and has_region(line, kind):
                kept.append(line[: len(line) - len(line.lstrip())] + gap)
        source = "\n".join(kept)
    for line in source.splitlines():
        if mark := _INTENDED_MARK.fullmatch(line):
            kind = SOLUTION if mark[2] else HIDDEN_TESTS if mark[3] else MARK_SCHEME
            raise CommandError(
                f"A cell has the line {line.strip()[:60]!r}, which looks like a misspelled marker.",
                f"To hide a solution, test or mark scheme, write exactly: ### {mark[1].upper()} {kind}",
            )
    return source


def solution_lines(source: str) -> str:
    """Return the lines inside all solution regions as one string, without the marks; "" if there are none.

    Raises CommandError for unpaired marks.
    """
    marks = (f"BEGIN {SOLUTION}", f"END {SOLUTION}")
    inside = (line for line, is_inside in _lines(source, SOLUTION) if is_inside)
    return "\n".join(line for line in inside if not any(mark in line for mark in marks)).rstrip("\n")


def _lines(source: str, kind: str) -> Iterator[tuple[str, bool]]:
    """Yield each line, and whether it is in a region of this kind, marks included. Raises CommandError."""
    begin, end = f"BEGIN {kind}", f"END {kind}"
    inside = False
    for line in source.split("\n"):
        if begin in line:
            if inside:
                raise _unpaired(begin, end)
            inside = True
        yield line, inside
        if end in line and begin not in line:
            if not inside:
                raise _unpaired(end, begin)
            inside = False
    if inside:
        raise _unpaired(begin, end)


def _unpaired(mark: str, counterpart: str) -> CommandError:
    """Return the CommandError for a mark that lacks its counterpart."""
    return CommandError(
        f"A cell has '### {mark}' without '### {counterpart}'.",
        "Add the missing marker on a line of its own.",
    )


def hide(cell: dict[str, Any]) -> None:
    """Replace a cell's source with `learner_source`, and drop the attachments that it no longer uses.

    A cell with nothing to hide is left alone. Raises CommandError for a bad mark.
    """
    source = learner_source(cell)
    if source == source_of(cell):
        return
    cell["source"] = add_title(source, title_of(cell))
    if attachments := cell.get("attachments"):
        used = {unquote(name.strip()) for name in _ATTACHMENT.findall(source)}
        cell["attachments"] = {name: data for name, data in attachments.items() if unquote(name) in used}
