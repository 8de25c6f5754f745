"""Mask the passwords and class codes in a learner's files, because downloaded work is often handed in."""

from __future__ import annotations

import codecs
import contextlib
import functools
import itertools
import json
import re
from collections.abc import Callable
from pathlib import Path, PurePosixPath
from typing import Any

from natslab._util.code_secrets import mask_labelled, mask_text
from natslab._util.code_tokens import Span
from natslab._util.display_redaction import redact_html
from natslab._util.files import MB, decode_text
from natslab._util.redaction import MASK
from natslab._util.secret_detection import NATS_CREDENTIAL
from natslab._util.user_secrets import Secrets
from natslab.course.lessons import course, lessons, notebook_file, progress

#: For each syntax that natslab can search, the suffixes and names of the languages that it fits.
_SYNTAXES = {
    "python": "py pyi python python3 rb ruby",
    "go": "go golang",
    "java": "java kt kotlin scala swift c h cpp",
    "rust": "rs rust",
    "csharp": "cs csharp",
    "shell": "sh bash zsh shell",
    "javascript": "js mjs cjs jsx ts mts cts tsx json javascript typescript node",
}
_LANGUAGES = {name: syntax for syntax, names in _SYNTAXES.items() for name in names.split()}
_CHALLENGES = Path(__file__).parents[1] / "challenges" / "builtin"
#: Text without one of these is not searched, which is faster, and spares code that merely has an odd string.
_CLUE = re.compile(r"(?i:pass|pwd|token|secret|key|auth|user_?info|login|cred)|@|eyJ|S[OAUNCX][A-Z2-7]{56}")
#: In a long data file, only the lines near one of these are parsed.
_STRONG_CLUE = re.compile(
    r"(?i:pass|pwd|token|secret|auth|user_?info|login|cred|[a-z][_-]?key|key *[:=] *[\w+/-]{8})| -[upaPw]"
)
_CLASS_CODE = re.compile(r"(?i)(\bclass\s+join\b[^\n]*?[\s\"'])([a-z\d]{4}(?:-[a-z\d]{4}){2})\b")
_MAGIC_LINE = re.compile(r"(?m)^[ \t]*(?:\w+ *= *)?[%!].*")
_FENCED_CODE = re.compile(r"(?ms)^([ \t]*(?:```+|~~~+) *(\w*)[^\n]*\n)(.*?)(?=^[ \t]*(?:```|~~~))([^\n]*)")
#: A command or an assignment with quotes or an expansion, as opposed to a setting such as `name: "value"`.
_SHELL_LINE = re.compile(
    r"""(?m)^([ \t]*+(?:\$ )?(?![\w.-]++(?: *[:{]| += | \[\{))[\w./][^\n$`"']*+[$`"'].*)"""
)
#: An import, a declaration or a call, which no configuration has outside its comments and strings.
_PROGRAM_LINE = re.compile(
    r"""(?m)^[ \t]*+(?:(?:import|from|package|use|using|const|let|var) +[\w{(*]|[^\n#/"']*?(?:\w\(|:=))"""
)
#: A notebook's own function with one of these names need not take a password, as a library's does.
_SIGNATURE = re.compile(r"(?m)^(?:async )?def (login|authenticate|\w*credentials)(\([^()]*\))")
#: A version or a small number, as in `nkeys==0.2.1` or `first_token = 2`, or a checksum in a lock file.
_NO_SECRET = re.compile(r"[=~^<>]*\d{1,3}(?:\.[\dx*]{1,3}){0,2}|sha\d+-[\w+/]{27,}=*")
#: What precedes a password, which may also be a small number.
_PASSWORD_LABEL = re.compile(r"""(?:(?i:passw(?:or)?d)["']? *(?::?=|:| ) *["']?|://[^\s:/]*:)\Z""")
_MAX_PARSED = MB // 4  # characters; in longer text, only known formats and labels are found
_MAX_PARSED_DATA = 16_000  # characters of text or JSON that are parsed as a whole
_CONTEXT = 3  # lines on each side of a clue


def mask_secrets(folder: Path, name: str, content: bytes) -> bytes:
    """Return the content of the file `name` of a folder of lessons, with **** for each secret.

    The example passwords of its lesson stay, and so does a file that is not text. Without a secret, the
    result equals `content`.
    """
    if name == progress.FILE or name.startswith(f"{course.ADDED_FOLDER}/"):
        return content
    try:
        # natslab reads no file in UTF-32, but the recipient could read a secret in one.
        is_utf32 = content.startswith((codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE))
        text = content.decode("utf-32") if is_utf32 else decode_text(content, "surrogateescape")
    except ValueError:
        return content
    masker = _Masker(folder, name)
    if name.endswith(".ipynb"):
        with contextlib.suppress(ValueError):
            notebook = notebook_file.parse(text.encode())
            if (masked := masker.mask_notebook(notebook)) == notebook:
                return content
            return (json.dumps(masked, indent=1, ensure_ascii=False) + "\n").encode(errors="replace")
    result = masker.mask_file(text, name)
    return content if result == text else result.encode(errors="surrogateescape")


class _Masker:
    """Masks the secrets of one file, and collects them in `found`."""

    def __init__(self, folder: Path | None, name: str = "") -> None:
        self.found: set[str] = set()
        self._folder, self._name = folder, name
        self._signatures: dict[str, str] = {}  # of a notebook's functions, by name

    @functools.cached_property
    def _examples(self) -> set[str]:
        """The public passwords of the lessons with the file's number, and of the starters with its name."""
        if self._folder is None:
            return set()
        reader = _Masker(None)
        for starter in _list_starter_files().get(PurePosixPath(self._name).name, ()):
            reader.mask_file(starter.read_text(encoding="utf-8", errors="replace"), starter.name)
        if numbers := re.findall(r"(?:^|(?<=/))(?:mine-\d+-|lesson-)?(\d\d)[-/]", self._name):
            for name, path in (lessons.catalogue() | course.added_lessons(self._folder)).items():
                if name[:2] in numbers and (lesson := lessons.try_read(path)):
                    reader.mask_notebook(lesson)
        return reader.found

    def _is_kept(self, text: str, span: Span) -> bool:
        """Return whether what looks like a secret is a magic's `{expression}`, a version or an example."""
        start, end = span
        value = text[start:end]
        if _NO_SECRET.fullmatch(value) and not _PASSWORD_LABEL.search(text, max(0, start - 80), start):
            return True
        is_prefix = len(value) == 1 and re.match(
            r"""["'] *\+ *\w""", text[end : end + 8]
        )  # "p" + token_hex()
        return bool(is_prefix) or value.startswith("{") or value == "%s" or value in self._examples

    def mask_file(self, text: str, name: str) -> str:
        """Return the text of a file without its secrets. Its name or its `#!` line selects the language."""
        suffix = PurePosixPath(name).suffix[1:].lower()
        if suffix == "ipy":
            return self._mask_code(text)
        if interpreter := re.match(r"#!.*[/ ](\w+)", text):
            suffix = suffix or interpreter[1]
        if suffix in ("md", "markdown", "mdx"):
            return self._mask_page(text)
        return self.mask(text, _LANGUAGES.get(suffix, "text"), is_data=suffix == "json")

    def mask(self, text: str, language: str, *, is_data: bool = False) -> str:
        """Return code in a snippet's language, or other "text", without its secrets."""
        self.found.update(match[2] for match in _CLASS_CODE.finditer(text))
        text = _CLASS_CODE.sub(rf"\1{MASK}", text)
        if not _CLUE.search(text):
            return text
        if len(text) <= (_MAX_PARSED_DATA if is_data or language == "text" else _MAX_PARSED):
            return self._mask_parsed(text, language)
        if len(text) > _MAX_PARSED:
            return self._mask_labelled(text)
        self.found.update(NATS_CREDENTIAL.findall(text))  # first, because a private key has several lines
        text = NATS_CREDENTIAL.sub(MASK, text)
        lines = text.splitlines(keepends=True)
        clues = (index for index, line in enumerate(lines) if _STRONG_CLUE.search(line))
        near = {index + offset for index in clues for offset in range(-_CONTEXT, _CONTEXT + 1)}
        parts = []
        for is_near, run in itertools.groupby(range(len(lines)), near.__contains__):
            part = "".join(lines[index] for index in run)
            parts.append(self._mask_parsed(part, language) if is_near else self._mask_labelled(part))
        return "".join(parts)

    def _mask_labelled(self, text: str) -> str:
        text, values = mask_labelled(text, self._is_kept)
        self.found |= values
        return text

    def _mask_parsed(self, text: str, language: str) -> str:
        used = (line for name, line in self._signatures.items() if language == "python" and name in text)
        text, values = mask_text(text, language, self._is_kept, "\n".join(used))
        self.found |= values
        return text

    def _mask_page(self, text: str) -> str:
        """Return Markdown without its secrets. Each block of code is searched in its own language."""
        parts, position = [], 0
        for block in _FENCED_CODE.finditer(text):
            parts.append(self.mask(text[position : block.start(3)], "text"))
            parts.append(self._mask_block(block[3], block[2].lower()))
            position = block.end(3)
        return "".join(parts) + self.mask(text[position:], "text")

    def _mask_block(self, code: str, label: str) -> str:
        """Return a block of Markdown without its secrets.

        A block of shell or JSON, or one without a label, often has a configuration, so it is also searched as
        text. What is clearly code is spared that search, which would take its variables for passwords.
        """
        language = _LANGUAGES.get(label, "text") if label else _detect_language(code)
        code = self.mask(code, language)
        if language == "shell":
            parts = _SHELL_LINE.split(code)
            parts[::2] = [self.mask(part, "text") for part in parts[::2]]
            return "".join(parts)
        is_ambiguous = not label and language != "text" and not _PROGRAM_LINE.search(code)
        return self.mask(code, "text") if is_ambiguous or label == "json" else code

    def mask_notebook(self, notebook: dict[str, Any]) -> dict[str, Any]:
        """Return a copy of a notebook without secrets in its cells, and without the same ones elsewhere."""
        for cell in notebook["cells"]:
            for name, parameters in _SIGNATURE.findall("".join(cell["source"])):
                self._signatures[name] = f"def {name}{parameters}: ..."
        masked = {**notebook, "cells": [self._mask_cell(cell) for cell in notebook["cells"]]}
        if not self.found:
            return notebook
        secrets = Secrets()
        secrets.add(*self.found)
        # In outputs a secret may stand alone. In code, the same word may be a name.
        for cell in masked["cells"]:
            if "outputs" in cell:
                cell["outputs"] = [
                    _map_output(output, secrets.mask, is_by_word=True) for output in cell["outputs"]
                ]
            cell["metadata"] = _map_strings(cell["metadata"], secrets.mask_names)
        return {**masked, "metadata": _map_strings(masked["metadata"], secrets.mask_names)}

    def _mask_cell(self, cell: dict[str, Any]) -> dict[str, Any]:
        """Return a copy of a cell without the secrets in its source, its outputs and its saved edits."""
        source, cell = "".join(cell["source"]), dict(cell)
        masked = self._mask_code(source) if cell["cell_type"] == "code" else self._mask_page(source)
        if masked != source:
            cell["source"] = masked
        if isinstance(cell.get("outputs"), list):
            cell["outputs"] = [_map_output(o, lambda text: self.mask(text, "text")) for o in cell["outputs"]]
        else:
            cell.pop("outputs", None)
        cell["metadata"] = _map_strings(cell["metadata"], self._mask_code)
        return cell

    def _mask_code(self, source: str) -> str:
        """Return a code cell's source without secrets. Magics are commands, and choose a body's language."""
        head, newline, body = source.lstrip("\n").partition("\n")
        if head.startswith("%%") and (masked := self._mask_body(head, body)) is not None:
            return source.removesuffix(head + newline + body) + self.mask(head, "shell") + newline + masked
        return self.mask(_MAGIC_LINE.sub(lambda line: self.mask(line[0], "shell"), source), "python")

    def _mask_body(self, head: str, body: str) -> str | None:
        """Return the body of the cell magic `head` without its secrets; None if it is IPython's code."""
        magic, *words = re.split(r"[\s=\"']+", head[2:].rstrip(" \r\t\"'"))
        if magic in ("writefile", "file"):
            return self.mask_file(body, next((word for word in words[::-1] if word[:1] != "-"), ""))
        if words[:1] == ["conf"]:
            return self.mask(body, "text")
        if magic == "script" or words[:1] == ["snippet"]:
            if _FENCED_CODE.search(body):
                return self._mask_page(body)
            named = (
                _LANGUAGES[b]
                for a, b in itertools.pairwise([magic, *words])
                if a != "--as" and b in _LANGUAGES
            )
            return self.mask(body, next(named, "") or _detect_language(body))
        is_language = magic in _LANGUAGES and magic != "js"  # natslab's %%js is JetStream
        return self.mask(body, _LANGUAGES[magic]) if is_language else None


def _detect_language(code: str) -> str:
    """Return the syntax in which `%%natslab snippet` would read some code; "text" if it would refuse it."""
    if len(code) > _MAX_PARSED or not _CLUE.search(code):
        return "text"
    from natslab.tools.snippets.pasting.code import PasteError
    from natslab.tools.snippets.pasting.extraction import extract_code

    try:
        return _LANGUAGES[extract_code(code, None, lambda name: name == "nats", False).language]
    except PasteError:
        return "text"


@functools.cache
def _list_starter_files() -> dict[str, list[Path]]:
    """Return the files of the built-in challenges' starters, by their names."""
    files: dict[str, list[Path]] = {}
    for path in filter(Path.is_file, _CHALLENGES.glob("*/starter/**/*")):
        files.setdefault(path.name, []).append(path)
    return files


def _map_output(output: Any, mask: Callable[[str], str], *, is_by_word: bool = False) -> Any:
    """Return a copy of a cell's output with `mask` applied to what it shows as text.

    If `mask` replaces words wherever they occur (`is_by_word`), it is kept away from HTML's markup.
    """
    if not isinstance(output, dict):
        return output
    changed = {key: _map_strings(output[key], mask) for key in ("evalue", "traceback") if key in output}
    if "text" in output:
        changed["text"] = _map_lines(output["text"], mask)
    if isinstance(data := output.get("data"), dict):
        changed["data"] = dict(data)
        for kind, value in data.items():
            if kind == "text/html" and is_by_word:
                changed["data"][kind] = _map_lines(value, lambda html: redact_html(html, mask))
            elif kind.startswith("text/"):
                changed["data"][kind] = _map_lines(value, mask)
            elif kind == "application/json":
                changed["data"][kind] = _map_fields(value, mask)
    return output | changed


def _map_lines(value: Any, mask: Callable[[str], str]) -> Any:
    """Return a notebook's text, which may be a list of lines, with `mask` applied to all of it at once."""
    if not (isinstance(value, list) and all(isinstance(line, str) for line in value)):
        return _map_strings(value, mask)
    masked = mask(text := "".join(value))
    return value if masked == text else masked.splitlines(keepends=True)


def _map_fields(value: Any, mask: Callable[[str], str]) -> Any:
    """Return a JSON value with `mask` applied to its text, so that a field's name counts as a label."""
    masked = mask(json.dumps(value, ensure_ascii=False))
    try:
        return json.loads(masked)
    except ValueError:  # a number was masked
        return masked


def _map_strings(value: Any, mask: Callable[[str], str]) -> Any:
    """Return a copy of a JSON value with `mask` applied to its strings."""
    if isinstance(value, dict):
        return {key: _map_strings(item, mask) for key, item in value.items()}
    if isinstance(value, list):
        return [_map_strings(item, mask) for item in value]
    return mask(value) if isinstance(value, str) else value
