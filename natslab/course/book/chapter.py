"""Turn the source of a lesson, with its stored outputs, into a chapter of the book."""

from __future__ import annotations

import ast
import copy
import re
from typing import Any

from natslab.course.book import prose
from natslab.course.book.selection import LAB, Selection, find_role, read_code
from natslab.course.book.support import move_code
from natslab.course.lessons import book_mark, editions, marks, predictions, what_if
from natslab.course.lessons.notebook_file import source_of, tags_of
from natslab.course.lessons.variables import parse_statements

#: The tags that tell nbval and nbclient how to run a cell, and what to compare.
_TAGS = ("measured", "nbval-ignore-output", "nbval-skip", "raises-exception", "skip-execution")
_PICTURE = re.compile(r"%natslab picture\b.*")
#: A command that shows its result in the middle of a cell too. One that starts a lab does not.
_SHOWS_RESULT = re.compile(r"%(nats|js|natslab(?! +(up|leaf|supercluster)\b)) ")
_NOTE = (
    "*Lesson {} of the [NATS course](README.md). Every output below comes from a real nats-server. "
    "To run it, or to work through it interactively, [install natslab](README.md#run-it).*"
)
#: Lines that a reader cannot be expected to know, each with the comment that it gets at its first use.
_COMMENTS = {
    LAB: "the running servers; lab.url is their address",
    "%natslab instrument": "lets the pictures show the clients that your own code connects",
}
#: A learner's hint. The book prints the solution, and explains it.
_HINT = re.compile(r"\s*<details><summary>Hint</summary>.*?</details>", re.DOTALL)
_IMPORTS = re.compile(r"(?:(?:(?:import|from) [^(\n]*)?\n)*")


def build_chapter(name: str, lesson: dict[str, Any], files: dict[str, str]) -> dict[str, Any]:
    """Return the book's notebook for the lesson with this file name, and add its support files to `files`.

    Raises CommandError for a malformed lesson.
    """
    cells = _Chapter(lesson, files).cells
    title, _, rest = cells[0]["source"].partition("\n")
    cells[0]["source"] = f"{title}\n\n{_NOTE.format(int(name[:2]))}\n{rest}"
    for count, cell in enumerate((cell for cell in cells if cell["cell_type"] == "code"), 1):
        cell["execution_count"] = count
        for output in cell["outputs"]:
            if "execution_count" in output:
                output["execution_count"] = count
    metadata = {key: lesson["metadata"][key] for key in ("kernelspec", "language_info")}
    metadata["natslab"] = {book_mark.KEY: book_mark.digest_code({"cells": cells})}
    return {"cells": cells, "metadata": metadata, "nbformat": 4, "nbformat_minor": 5}


class _Chapter:
    """Writes the `cells` of one chapter. Each keeps the id of the cell that it came from."""

    def __init__(self, lesson: dict[str, Any], files: dict[str, str]) -> None:
        self.cells: list[dict[str, Any]] = []
        self._lesson, self._files = lesson["cells"], files
        self._selection = Selection(self._lesson)
        self._questions = [each for each in what_if.find_questions(lesson) if not each.values]
        self._sources = {cell["id"]: source_of(cell) for cell in self._lesson}
        self._waiting: list[str] = []  # measurements that go into the next proof's cell
        self._introduced: set[str] = set()
        self._prediction = predictions.Prediction("", "")  # the latest prediction
        self._answer = ""  # the id of the latest answer, whose paragraph a proof's claim continues
        for index, cell in enumerate(self._lesson):
            self._add(index, cell)

    def _add(self, index: int, cell: dict[str, Any]) -> None:
        role = find_role(cell)
        if what_if.TAG in tags_of(cell):
            questions = (each for each in self._questions if each.index == index)
            self._add_text(cell["id"], *(prose.write_what_if(each, self._sources) for each in questions))
        elif _is_text(cell):
            self._add_text(cell["id"], _HINT.sub("", source_of(cell)))
        elif role == "predict":
            self._prediction = prose.read_prediction(cell)
            self._add_text(cell["id"], prose.write_prediction(self._prediction))
        elif role == "answer":
            self._answer = (
                "" if self._prediction.kind == "several" else cell["id"]
            )  # a list cannot be continued
            self._add_text(cell["id"], prose.write_answer(cell, self._prediction))
        elif role == "check":
            self._add_text(cell["id"], prose.write_moral(cell))
        elif index in self._selection.shown:
            self._add_code(index, cell, role)

    def _add_text(self, name: str, *paragraphs: str) -> None:
        if text := "\n\n".join(filter(None, paragraphs)):
            self.cells.append({"cell_type": "markdown", "id": name, "metadata": {}, "source": text})

    def _add_code(self, index: int, cell: dict[str, Any], role: str) -> None:
        code, borrowed, label = read_code(cell), [*self._selection.borrowed[index]], editions.label_of(cell)
        outputs, introduction = _join_streams(cell["outputs"]), label and f"{prose.write_label(label, code)}:"
        if role == "proves":
            introduction, outputs = prose.write_claim(cell), _remove_claim(outputs)
        elif marks.is_solution(cell):
            introduction = "**One solution**"
        elif (label or role == "measure") and (
            moved := move_code(cell["id"], label, code, bool(outputs), self._files)
        ):
            self._files[moved.path] = moved.content
            if code.startswith("%%writefile"):
                borrowed, outputs = ["import shutil"] * self._is_new("shutil"), []
            link = f"[{moved.path}]({moved.path})"
            code, introduction = (
                moved.code,
                f"{introduction.removesuffix(':') or 'Load some helpers'}. The code is in {link}.",
            )
        if borrowed and code.startswith("%%"):  # a cell magic must be its cell's first line
            self._append(f"{cell['id']}-names", "\n".join(borrowed), [], [])
        elif borrowed:
            code = _insert(borrowed, code)
        if role == "measure" and not (outputs or introduction) and self._precedes_proof(index):
            self._waiting.append(code)
            return
        if role == "proves" and self.cells[-1]["id"] == self._answer:
            self.cells[-1]["source"] += f" {introduction}"
        else:
            if introduction and (above := self.cells[-1])["cell_type"] == "markdown":
                above["source"] = re.sub(r":\Z", ".", above["source"])  # its code no longer follows directly
            self._add_text(f"{cell['id']}-lead-in", introduction)
        code, self._waiting = "\n".join([*self._waiting, code]), []
        self._append(cell["id"], code, outputs, [tag for tag in tags_of(cell) if tag in _TAGS])

    def _append(self, name: str, code: str, outputs: list[Any], tags: list[str]) -> None:
        """Add a code cell, or add a picture to the experiment above it."""
        above, lines = self.cells[-1], code.split("\n")
        for line in (each for each in _COMMENTS if each in lines and self._is_new(each)):
            lines[lines.index(line)] += f"  # {_COMMENTS[line]}"
        code = "\n".join(lines)
        if _PICTURE.fullmatch(code) and not tags and _can_take_picture(above):
            for output in above["outputs"]:
                if output.pop("execution_count", False) is not False:
                    output["output_type"] = "display_data"
            above["source"] += f"\n{code}"
            above["outputs"] += outputs
        else:
            metadata = {"tags": tags} if tags else {}
            self.cells.append(
                {"cell_type": "code", "id": name, "metadata": metadata, "source": code, "outputs": outputs}
            )

    def _precedes_proof(self, index: int) -> bool:
        """Return whether the next code that the chapter shows is a proof, with no heading or text between."""
        for i, cell in enumerate(self._lesson[index + 1 :], index + 1):
            if i in self._selection.shown or _is_text(cell):
                return find_role(cell) == "proves"
        return False

    def _is_new(self, name: str) -> bool:
        """Return whether this is the chapter's first use of something that needs an introduction."""
        is_new = name not in self._introduced
        self._introduced.add(name)
        return is_new


def _is_text(cell: dict[str, Any]) -> bool:
    return cell["cell_type"] == "markdown" or editions.BOOK_ONLY in tags_of(cell)


def _insert(lines: list[str], code: str) -> str:
    """Return code with these lines after its imports."""
    rest = _IMPORTS.sub("", code, count=1)
    own = code.removesuffix(rest).strip()
    added = [line for line in lines if line != LAB and line not in own.split("\n")]
    return "\n\n".join(filter(None, ["\n".join([own, *added]).strip(), LAB * (LAB in lines), rest]))


def _can_take_picture(cell: dict[str, Any]) -> bool:
    """Return whether a cell would show the same outputs with a picture as its last line."""
    if cell["cell_type"] != "code" or cell["metadata"] or re.match("%%", cell["source"]):
        return False
    last = cell["source"].rstrip().rpartition("\n")[2]
    statements = parse_statements(cell["source"])
    is_value = bool(statements) and isinstance(statements[-1], ast.Expr) and not _SHOWS_RESULT.match(last)
    has_result = any(output["output_type"] == "execute_result" for output in cell["outputs"])
    return not (_PICTURE.search(cell["source"]) or (is_value and has_result) or last.endswith(";"))


def _join_streams(outputs: list[Any]) -> list[Any]:
    """Return copies of outputs, with consecutive pieces of one stream as a single output."""
    joined: list[Any] = []
    for output in copy.deepcopy(outputs):
        if output["output_type"] == "stream":
            output["text"] = "".join(output["text"])
            if joined and joined[-1].get("name") == output["name"]:
                output["text"] = joined.pop()["text"] + output["text"]
        joined.append(output)
    return joined


def _remove_claim(outputs: list[Any]) -> list[Any]:
    """Return a proof's outputs without the line that says that it holds."""
    for output in (each for each in outputs if each["output_type"] == "stream"):
        output["text"] = re.sub(r"(?m)^✓ .*\n\Z", "", output["text"])
    return [output for output in outputs if output.get("text", True)]
