"""What-if questions: small changes to an experiment's code, with what they must lead to.

They stand in a Markdown cell with the tag `what-if`, so they can be read anywhere. See
docs/your-own-lesson.md for the format.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Any, NamedTuple

from natslab.course.lessons.lesson_cells import role_of
from natslab.course.lessons.notebook_file import source_of, tags_of
from natslab.errors import CommandError

TAG = "what-if"
CONTROLS_KEY = "what_if"  # in the cell's metadata `natslab`; see labextension/src/what-if/questions.ts
SLOT = "___"  # in a change, the place of a stepper's or a field's value

_QUESTION = re.compile(
    r"\s*\*\*What if\*\* (?P<text>[^\n]+)\n+```diff\n(?P<diff>.*?)\n```\s*(?:<!--(?P<check>.*?)-->\s*)?",
    re.DOTALL,
)
_CONTROL = re.compile(
    r"(?P<before>.* |)(?<!`, )(?P<values>`[^`]+`(?:, `[^`]+`)*),? or "
    r"(?:`(?P<last>[^`]+)`(?P<after>.*)|any .+)\?"
)
_HUNK = re.compile(r"(?P<old>(?:- .*\n)+)(?P<new>(?:\+(?: .*)?\n)*)")
_RESULT = re.compile(r"^# result: *(.+)$", re.MULTILINE)
_SECTION = re.compile(r"^#{1,2} +\S", re.MULTILINE)
_HINT = "See “What if” in docs/your-own-lesson.md."


class Change(NamedTuple):
    """The replacement of a text that occurs once in the cell with this id."""

    cell: str
    old: str
    new: str


@dataclass(frozen=True)
class Question:
    """A question about the cell `experiment`. If `check` passes after the `changes`, `result` is true.

    A control has `values` for the SLOT in its one change, and no result: the run's counts are its answer.
    """

    index: int  # of its Markdown cell
    text: str
    experiment: str
    changes: tuple[Change, ...]
    check: str = ""
    result: str = ""
    label: str = ""
    values: tuple[str, ...] = ()
    is_field: bool = False  # it takes any value, and `values` are examples

    @property
    def expects_error(self) -> bool:
        """Whether the check reads `error`, which is what the experiment raised."""
        return re.search(r"\berror\b", _RESULT.sub("", self.check)) is not None

    def describe(self, value: str = "") -> str:
        """Return the question's text; that of a control has `value` in place of its list."""
        match = _CONTROL.fullmatch(self.text) if value else None
        return f"{match['before']}{value}{match['after'] or ''}" if match else self.text

    def apply(self, originals: dict[str, str], value: str = "") -> dict[str, str]:
        """Return the changed cells' sources by id; `value` is that of a control."""
        sources: dict[str, str] = {}
        for cell, old, new in self.changes:
            sources[cell] = sources.get(cell, originals[cell]).replace(old, new.replace(SLOT, value), 1)
        return sources


def find_questions(notebook: dict[str, Any], originals: dict[str, str] | None = None) -> list[Question]:
    """Return a lesson's questions in order. Raises CommandError for one that is malformed.

    `originals` has the unedited source of the lesson's cells by id; then other cells are ignored.
    """
    questions: list[Question] = []
    sources: dict[str, str] = {}  # of the section's experiments so far
    for index, cell in enumerate(notebook["cells"]):
        name, source = str(cell.get("id", "")), source_of(cell)
        if cell["cell_type"] == "code":
            if originals is not None:
                cell = {**cell, "source": originals.get(name, "")}
            if role_of(cell) == "experiment":
                sources[name] = source_of(cell)
        elif TAG in tags_of(cell):
            questions += _parse_cell(index, source, sources)
        elif cell["cell_type"] == "markdown" and _SECTION.search(re.sub(r"(?ms)^```.*?^```", "", source)):
            sources = {}
    return questions


def _parse_cell(index: int, source: str, sources: dict[str, str]) -> list[Question]:
    """Return the questions in a cell's text. `sources` has the experiments above it in its section."""
    questions: list[Question] = []
    position = 0
    while position < len(source) or not questions:
        if (match := _QUESTION.match(source, position)) is None:
            raise CommandError(
                f"Cell {index + 1} has the tag {TAG}, but not “**What if** …” followed by a diff block.",
                _HINT,
            )
        position, text, check = match.end(), match["text"].strip(), (match["check"] or "").strip()
        changes = _parse_changes(text, match["diff"], sources)
        fields: dict[str, Any] = {"check": check, "result": " ".join(_RESULT.findall(check))}
        if any(SLOT in change.new for change in changes):
            fields = _parse_control(text, changes)
        elif not fields["result"] or not re.search(r"^[ \t]*assert\b", check, re.MULTILINE):
            raise CommandError(
                f"“What if {text}” needs a comment with an assert and a line that starts with “# result:”.",
                _HINT,
            )
        questions.append(Question(index, text, next(reversed(sources)), changes, **fields))
    return questions


def _parse_changes(text: str, diff: str, sources: dict[str, str]) -> tuple[Change, ...]:
    """Return the changes in a diff block. Each applies to the nearest cell that has its old text."""
    hunks = list(_HUNK.finditer(f"{diff}\n"))
    if not hunks or "".join(hunk[0] for hunk in hunks) != f"{diff}\n":
        raise CommandError(f"The change of “What if {text}” has a line without “- ” or “+ ”.", _HINT)
    changes = []
    for hunk in hunks:
        old, new = ("\n".join(line[2:] for line in hunk[side].splitlines()) for side in ("old", "new"))
        cell = next((name for name in reversed(sources) if old in sources[name]), "")
        if not cell or sources[cell].count(old) > 1:
            problem = (
                f"occurs more than once in cell {cell}" if cell else "is in no experiment of its section"
            )
            raise CommandError(f"“What if {text}” changes {old!r}, which {problem}.", _HINT)
        changes.append(Change(cell, old, new))
    return tuple(changes)


def _parse_control(text: str, changes: tuple[Change, ...]) -> dict[str, Any]:
    """Return the fields of a stepper's or a field's Question."""
    if (match := _CONTROL.fullmatch(text)) is None:
        raise CommandError(
            f"“What if {text}” has {SLOT} in its change, so it must list values, as in “`1`, `3` or `10`”, "
            "and end with a question mark.",
            _HINT,
        )
    if len(changes) > 1:
        raise CommandError(f"“What if {text}” has {len(changes)} changes, but {SLOT} allows only one.", _HINT)
    _, old, new = changes[0]
    before, _, after = new.partition(SLOT)
    values = (*re.findall("`([^`]+)`", match["values"]), *filter(None, [match["last"]]))
    if old not in [f"{before}{value}{after}" for value in values]:
        raise CommandError(
            f"“What if {text}” must list the original value: none of its values turns {new!r} into {old!r}.",
            _HINT,
        )
    if match["after"]:
        label = f"{match['before']}…{match['after']}"
    else:
        label = re.sub(r" (is|are)$", "", match["before"].strip())
    return {"label": label, "values": values, "is_field": not match["last"]}


def add_controls(notebook: dict[str, Any]) -> None:
    """Describe the questions in their cells' metadata, from which the workbench draws its controls."""
    controls: dict[int, list[dict[str, Any]]] = {}
    for question in find_questions(notebook):
        control = {"text": question.text, "experiment": question.experiment}
        changes = {"changes": [change._asdict() for change in question.changes]}
        values = {"label": question.label, "values": [*question.values], "field": question.is_field}
        controls.setdefault(question.index, []).append(
            control | changes | (values if question.values else {})
        )
    for index, described in controls.items():
        notebook["cells"][index]["metadata"].setdefault("natslab", {})[CONTROLS_KEY] = described
