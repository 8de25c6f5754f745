"""Compare how the cells of a prediction's experiment ended with how they ended for the lesson's author."""

from __future__ import annotations

import difflib
import re
from collections.abc import Mapping, Sequence
from typing import Any

from natslab.course.lessons.editions import source_of

_ERROR_CODE = re.compile(r"\(error \d+\)")
_MIN_SIMILARITY = 0.6  # of its words, from which a cell counts as an edited copy of another


def find_other_ending(
    lesson: Mapping[str, Any], name: str, ran: Sequence[str], errors: Mapping[str, str]
) -> tuple[str, str] | None:
    """Return the actual and the stored error of a cell that the prediction `name` is about, if they differ.

    Each is a type with any JetStream error code, or "" for success. `ran` and `errors` are `Session.cells()`
    and `Session.cell_errors`. Only a cell's latest run counts, whether or not it was edited.
    """
    expected = _stored_errors(lesson, name)
    unrelated = {source_of(cell).strip() for cell in lesson["cells"]} - expected.keys()
    unchecked = set(expected)
    for source in map(str.strip, reversed(ran)):
        if not unchecked:
            break
        if source not in unrelated and (original := _find_original(source, list(expected))) in unchecked:
            unchecked.remove(original)
            if (actual := _identify(errors.get(source, ""))) != expected[original]:
                return actual, expected[original]
    return None


def _stored_errors(lesson: Mapping[str, Any], name: str) -> dict[str, str]:
    """Return the stored error, or "", by the source of each cell between a prediction and its answer."""
    cells = [cell for cell in lesson["cells"] if cell.get("execution_count")]
    magic = re.compile(rf"%%natslab (predict|answer)\s+(--\S+[ =]\S+\s+)*{re.escape(name)}(?!\S)")
    bounds = [index for index, cell in enumerate(cells) if magic.match(source_of(cell))] or [0]
    return {
        source_of(cell).strip(): "".join(
            _identify(f"{output['ename']}: {output.get('evalue', '')}".partition("\n")[0])
            for output in cell.get("outputs", [])
            if "ename" in output
        )
        for cell in cells[bounds[0] + 1 : bounds[-1]]
        if not source_of(cell).startswith(("%%natslab proves", "%natslab picture"))
    }


def _find_original(source: str, originals: list[str]) -> str:
    """Return the cell among `originals` of which `source` is a copy, edited or not; "" if there is none."""
    similarity, original = max(
        (difflib.SequenceMatcher(None, source.split(), other.split()).ratio(), other) for other in originals
    )
    return original if similarity >= _MIN_SIMILARITY else ""


def _identify(error: str) -> str:
    """Return the type and any JetStream error code of an error that is given as "Type: message"."""
    return " ".join([error.partition(":")[0], *_ERROR_CODE.findall(error)[:1]])
