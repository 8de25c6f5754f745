"""A snippet's code, and its language."""

from __future__ import annotations

import ast
import functools
import itertools
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from natslab._system.commands import list_programs
from natslab._util.files import decode_text, explaining_read_errors, read_bytes
from natslab._util.text import join_names
from natslab.errors import CommandError
from natslab.servers.programs.launch import search_path
from natslab.tools.snippets.file_calls import check_file_calls
from natslab.tools.snippets.pasting.code import LANGUAGES as LANGUAGES
from natslab.tools.snippets.pasting.code import Code, PasteError
from natslab.tools.snippets.pasting.code import Language as Language
from natslab.tools.snippets.pasting.extraction import extract_code, refuse_language
from natslab.tools.snippets.pasting.languages import BY_LABEL, Finding
from natslab.tools.snippets.pasting.languages import parse_python as parse_python

MAX_SIZE = 1 << 20  # bytes
MAX_RANGES = 6  # of skipped lines in a note

_BY_SUFFIX: dict[str, Language] = {
    ".py": "python", ".sh": "shell", ".bash": "shell", ".go": "go",
    ".java": "java", ".rs": "rust", ".cs": "csharp",
    **dict.fromkeys((".js", ".mjs", ".cjs"), "javascript"),
    **dict.fromkeys((".ts", ".mts", ".cts"), "typescript"),
}  # fmt: skip
_PAGE_SUFFIXES = (".md", ".markdown", ".mdx")
_OTHER_SUFFIXES = (".c", ".cpp", ".rb", ".php", ".kt", ".swift", ".ex", ".exs")
_POLICIES = (
    "none",
    "all",
    "explicit",
    "new",
    "last",
    "last_per_subject",
    "by_start_sequence",
    "by_start_time",
)
_NUMERIC_SETTINGS = ("ack_wait", "max_deliver", "max_ack_pending", "opt_start_seq")


@dataclass(frozen=True)
class Source:
    """The code of a snippet, without the fences, prompts and output that were pasted with it.

    Attributes
    ----------
    path: its file; None for a cell, whose first line is the magic.
    notes: remarks on what was left out.
    is_verbatim: whether `text` is the file or the cell as it is.
    variables: the name and value of each environment variable that its page sets.
    is_page: whether it comes from a page, and so may change none of the user's files.
    """

    text: str
    language: Language
    path: Path | None = None
    notes: tuple[str, ...] = ()
    is_verbatim: bool = True
    variables: tuple[tuple[str, str], ...] = ()
    is_page: bool = False

    @classmethod
    def from_cell(cls, body: str, language: Language | None = None) -> Source:
        """Return the code in a cell. Raises CommandError if it has none that can run."""
        return cls._extract(body, language, None)

    @classmethod
    def from_file(cls, path: Path, language: Language | None = None) -> Source:
        """Return the code in a file. Raises CommandError if it cannot be read, or has none that can run."""
        with explaining_read_errors(path, "Specify a source file, saved as UTF-8."):
            text = decode_text(read_bytes(path, MAX_SIZE))
        suffix = path.suffix.lower()
        if language is None and suffix in _OTHER_SUFFIXES:
            error = refuse_language(Finding(BY_LABEL[suffix[1:]], 0))
            raise CommandError(f"Nothing was run, because {path} {error.reason}.", error.hint)
        return cls._extract(text, language or _BY_SUFFIX.get(suffix), path)

    @classmethod
    def _extract(cls, pasted: str, language: Language | None, path: Path | None) -> Source:
        pasted = re.sub(r"\r\n?", "\n", pasted.lstrip("\ufeff\u200b"))
        _check(pasted, str(path or "The cell"))
        first = 1 if path else 2
        is_page = path is not None and path.suffix.lower() in _PAGE_SUFFIXES
        programs = functools.cache(lambda: list_programs(search_path()))
        try:
            code = extract_code(pasted, language, lambda name: name in programs(), is_page)
            if code.is_page and code.language != "shell":
                check_file_calls(code)
        except PasteError as e:
            place = f"line {e.index + first} of {path or 'the cell'}"
            raise CommandError(f"Nothing was run, because {place} {e.reason}.", e.hint) from None
        text = "\n".join(code.lines)
        notes: tuple[str, ...] = (_describe_skipped(code, first),) if code.skipped else ()
        notes += (_describe_unused(code, first),) if code.unused else ()
        notes += tuple(_describe_variables(code, first))
        variables = tuple((each.name, each.value) for each in code.variables if not each.obstacle)
        return cls(
            text,
            code.language,
            path.absolute() if path else None,
            notes,
            text == pasted,
            variables,
            code.is_page,
        )

    @property
    def home(self) -> Path:
        """The folder in which the search for its project begins."""
        return self.path.parent if self.path else Path.cwd()

    @property
    def numbered(self) -> str:
        """The code, with each line at the number that the user sees."""
        return self.text if self.path else f"\n{self.text}"


def _check(text: str, label: str) -> None:
    if not text.strip():
        raise CommandError(f"{label} has no code.", "Paste a program or some nats commands into it.")
    if "\0" in text or len(text) > MAX_SIZE:
        raise CommandError(f"{label} is binary, or larger than 1 MiB.", "Use a program's source code.")


def _describe_skipped(code: Code, first: int) -> str:
    """Return a sentence that names the skipped lines, counting from `first`."""
    if len(code.skipped) == 1:
        return f"Line {code.skipped[0] + first} was taken for output or text, and was not run."
    named = {*(index for index, _ in code.unused), *(each.index for each in code.variables)}
    is_code = (bool(line.strip()) or index in named for index, line in enumerate(code.lines))
    code_above = list(itertools.accumulate(is_code))
    runs = [[n + first for n in run] for _, run in itertools.groupby(code.skipped, code_above.__getitem__)]
    names = [f"{run[0]}–{run[-1]}" if run[1:] else str(run[0]) for run in runs[:MAX_RANGES]]
    if more := sum(map(len, runs[MAX_RANGES:])):
        names.append(f"{more} more")
    return f"Lines {join_names(names)} were taken for output or text, and were not run."


def _describe_unused(code: Code, first: int) -> str:
    """Return a sentence that names the shell blocks of a page that were left out, counting from `first`."""
    names = join_names([f"{index + first}" + f" ({name})" * bool(name) for index, name in code.unused])
    if code.unused[1:]:
        subject, reason = f"blocks at lines {names} were", "they run no nats command themselves"
    else:
        subject, reason = f"block at line {names} was", "it runs no nats command itself"
    if code.language != "shell":
        reason = "natslab runs only the page's program"
    return f"The shell {subject} not run, because {reason}."


def _describe_variables(code: Code, first: int) -> Iterator[str]:
    """Yield sentences on which of a page's variables its program gets. They quote no value."""
    for obstacle in sorted({each.obstacle for each in code.variables}):
        group = [each for each in code.variables if each.obstacle == obstacle]
        names = join_names([f"{each.name} (line {each.index + first})" for each in group])
        if obstacle:
            yield f"The program did not get the page's {names}, because {obstacle}."
        else:
            yield f"The program got {names} in its environment."


def find_named_settings(source: Source) -> dict[str, float | str]:
    """Return the consumer settings that Python code passes as constants, each by its text "name=value"."""
    found: dict[str, float | str] = {}
    tree = parse_python(source.text) if source.language == "python" else None
    for node in ast.walk(tree) if tree else ():
        match node:
            case ast.keyword(name, ast.Constant(int() | float() as value)) if name in _NUMERIC_SETTINGS:
                found |= {f"{name}={value:g}": value} if 0 < value < 1e18 else {}
            case ast.keyword("deliver_policy" | "ack_policy" as name, ast.Attribute(attr=policy)):
                found |= {f"{name}={policy.lower()}": policy.lower()} if policy.lower() in _POLICIES else {}
    return found
