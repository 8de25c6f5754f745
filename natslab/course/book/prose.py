"""Put a lesson's predictions, answers, claims and what-if questions into Markdown."""

from __future__ import annotations

import difflib
import re
from collections.abc import Iterator
from typing import Any

from natslab.course.lessons import predictions, tasks
from natslab.course.lessons.notebook_file import source_of
from natslab.course.lessons.what_if import Question
from natslab.errors import CommandError

_MAX_EDIT = 110  # characters of a sentence that describes a change
_MAX_OPTIONS = 70  # characters of a prediction's options on one line
_KEPT = re.compile(r"(`[^`]+`|\*\*?\w[^*]*\*\*?)")  # the markup that a card shows too
_SPECIAL = re.compile(r"[*<$\\]|(?<!\w)_|_(?!\w)")
_FUNCTION = re.compile(r"^(?:async )?def (\w+)", re.MULTILINE)
_WORD = re.compile(
    r"(?<![\w./%$-])(?P<name>\w+)(?:\(\w*\))?(?![\w/-]|\.\w)"
)  # not a part of a path or subject
_BAND = re.compile(r"--band (\S+)")
_EDITS = {
    "-": "Remove {0}.",
    "-+": "Write {1} instead.",
    " +": "After {0}, add {1}.",
    "+ ": "Before {1}, add {0}.",
}
_OPTION_LABELS = {"several": "Any number of these may be right:", "order": "Put these in order:"}

_Hunk = list[tuple[str, str]]  # lines of code, each with its sign in a diff


def escape(text: str) -> str:
    """Return the text of a card as Markdown, in which a subject such as $SYS.* stays text."""
    parts = _KEPT.split(text)
    return "".join(part if i % 2 else _SPECIAL.sub(_escape_sign, part) for i, part in enumerate(parts))


def _escape_sign(match: re.Match[str]) -> str:
    # Front ends disagree on the backslashes that keep a dollar sign from beginning a formula.
    return "<span>$</span>" if match[0] == "$" else f"\\{match[0]}"


def write_label(label: str, code: str) -> str:
    """Return a cell's label as Markdown, with the first mention of each function of its code in code font."""
    functions = set(_FUNCTION.findall(code))

    def mark(match: re.Match[str]) -> str:
        is_name = match["name"] in functions or "_" in match["name"]
        functions.discard(match["name"])
        return f"`{match[0]}`" if is_name else match[0]

    return escape(label if "`" in label else _WORD.sub(mark, label))


def read_prediction(cell: dict[str, Any]) -> predictions.Prediction:
    """Return the prediction in a `%%natslab predict` cell."""
    return predictions.parse_prediction(cell["id"], source_of(cell).partition("\n")[2])


def write_prediction(prediction: predictions.Prediction) -> str:
    """Return a prediction's question, with its options, as a block quote."""
    lines, options = [f"**Predict.** {escape(prediction.text)}"], list(map(escape, prediction.options))
    is_plain = len("".join(options)) <= _MAX_OPTIONS and not re.search(r",\s|\b(and|or)\b", " ".join(options))
    if prediction.kind == "one" and is_plain:
        lines += ["", f"Choose: {', '.join(options[:-1])}{',' * (len(options) > 2)} or {options[-1]}."]
    elif options:
        lines[0] = f"{lines[0]} {_OPTION_LABELS.get(prediction.kind, '')}".rstrip()
        lines += ["", *(f"- {option}" for option in options)]
    return "\n".join(f"> {line}".rstrip() for line in lines)


def write_answer(cell: dict[str, Any], prediction: predictions.Prediction) -> str:
    """Return the stored result of a `%%natslab answer` cell and its reason; for a random one, what to expect.

    Raises CommandError if the cell has no stored result.
    """
    texts = [output["data"]["text/plain"] for output in cell["outputs"] if "data" in output]
    if not texts:
        raise CommandError(f"The answer {cell['id']} has no stored output.", "Run natslab store first.")
    result, *reasons = "".join(texts[-1]).split("\n")
    command, _, body = source_of(cell).partition("\n")
    if prediction.kind == "several":  # the reasons for the wrong options are half of the answer
        explained = predictions.parse_answer(prediction, [], body).reasons.items()
        return "\n".join(
            [escape(result), "", *(escape(f"- {option}: {why}") for option, why in explained)]
        ).rstrip()
    if band := _BAND.search(command):
        answer = predictions.parse_answer(prediction, [], body, band[1])
        expected = [f"about {option.removeprefix('about ')}" for option in answer.actual_choices]
        value = expected[0] if len(expected) == 1 else "between {:g} and {:g}".format(*answer.band or ())
        result = answer.template.replace("{}", value.capitalize() if answer.template[:2] == "{}" else value)
    return escape(" ".join([result, *reasons]))


def write_claim(cell: dict[str, Any]) -> str:
    """Return the statement of a `%%natslab proves` cell, as the introduction to its assertions."""
    claim = source_of(cell).partition("\n")[0].removeprefix("%%natslab proves").strip()
    return f"{escape(claim.removesuffix('.'))}:"


def write_moral(cell: dict[str, Any]) -> str:
    """Return what a `%%natslab check` cell tells a learner who has solved its task; "" if nothing."""
    done = tasks.parse_task(cell["id"], source_of(cell).partition("\n")[2]).done
    return done and f"**The point:** {escape(done).removesuffix('.')}."


def write_what_if(question: Question, sources: dict[str, str]) -> str:
    """Return a question with its changed lines and its tested result. `sources` has the cells' code by id."""
    hunks = [
        hunk for cell, new in question.apply(sources).items() for hunk in _list_hunks(sources[cell], new)
    ]
    opening, result = f"**What if** {question.text}", escape(question.result)
    if len(hunks) == 1 and (sentence := _describe_hunk(hunks[0])):
        return f"{opening} {sentence} {result}"
    diff = "\n  ...\n".join("\n".join(f"{sign} {line}" for sign, line in hunk) for hunk in hunks)
    return f"{opening}\n\n```diff\n{diff}\n```\n\n{result}"


def _list_hunks(old: str, new: str) -> Iterator[_Hunk]:
    """Yield the changed lines of a cell. Only an insertion gets an unchanged neighbour, to show its place."""
    before, after = ([line for line in code.split("\n") if line.strip()] for code in (old, new))
    for group in difflib.SequenceMatcher(None, before, after, False).get_grouped_opcodes(1):
        hunk: _Hunk = []
        for kind, i, j, k, m in group:
            hunk += [(" " if kind == "equal" else "-", line) for line in before[i:j]]
            hunk += [("+", line) for line in after[k:m] if kind != "equal"]
        changed = [index for index, (sign, _) in enumerate(hunk) if sign != " "]
        start, end = changed[0], changed[-1] + 1
        if hunk[start][0] == "+" and all(sign != "-" for sign, _ in hunk):
            start, end = (start - 1, end) if start else (start, end + 1)
        yield hunk[start:end]


def _describe_hunk(hunk: _Hunk) -> str:
    """Return a change of one short line as a sentence; "" for any other."""
    template, lines = _EDITS.get("".join(sign for sign, _ in hunk), ""), [line.strip() for _, line in hunk]
    sentence = template.format(*(f"`{line}`" for line in lines))
    return sentence if len(sentence) <= _MAX_EDIT and "`" not in "".join(lines) else ""
