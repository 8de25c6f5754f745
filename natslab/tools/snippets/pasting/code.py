"""The two results of reading pasted text: code, or a refusal."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal, get_args

Language = Literal["python", "shell", "javascript", "go", "typescript", "java", "rust", "csharp"]
LANGUAGES: tuple[Language, ...] = get_args(Language)

PASTE_CODE = (
    "Paste Python, JavaScript, TypeScript, Go, Java, Rust, C# or nats commands. "
    "If it is one of those, name it with --language."
)
RUN_WITHOUT_PAGE = (
    "Remove that line. If you do want it to run, paste only the code, without the page's fences and text."
)
SPLIT_LANGUAGES = "Run each language as a snippet of its own."


@dataclass(frozen=True)
class Variable:
    """A variable on the line with this `index`. An `obstacle` says why the program does not get it."""

    index: int
    name: str
    value: str = ""
    obstacle: str = ""


@dataclass
class Code:
    """Code with as many `lines` as its text. `skipped` has the indexes of lines whose words are no code.

    `unused` has the index and the program of the first command in each shell block that does not run.
    `variables` are those that such blocks set for a program.
    """

    lines: list[str]
    language: Language
    skipped: list[int] = field(default_factory=list)
    unused: list[tuple[int, str]] = field(default_factory=list)
    is_page: bool = False
    variables: list[Variable] = field(default_factory=list)


class PasteError(Exception):
    """Text that must not run. `reason` completes the clause "line 3 ...", for the line with this `index`."""

    def __init__(self, index: int, reason: str, hint: str) -> None:
        super().__init__(index, reason, hint)
        self.index, self.reason, self.hint = index, reason, hint


class NoCodeError(PasteError):
    """Text that has no code at all, and may be output or data beside a block that has."""
