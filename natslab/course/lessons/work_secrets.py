"""Mask the passwords and class codes in a learner's files, because downloaded work is often handed in."""

from __future__ import annotations

import contextlib
import functools
import json
import re
from collections.abc import Callable
from pathlib import Path, PurePosixPath
from typing import Any

from natslab._util.code_secrets import mask_text
from natslab._util.files import MB, decode_text, detect_encoding
from natslab._util.redaction import MASK, mask_spans
from natslab._util.secret_detection import find_spans
from natslab._util.user_secrets import Secrets
from natslab.course.lessons import course, lessons, notebook_file, progress

_LANGUAGES = {
    ".py": "python", ".go": "go", ".java": "java", ".rs": "rust", ".cs": "csharp", ".sh": "shell",
    ".js": "javascript", ".mjs": "javascript", ".cjs": "javascript", ".ts": "typescript",
    ".json": "javascript",
}  # fmt: skip
#: Text without one of these is not searched, which is faster, and spares code that merely has an odd string.
_CLUE = re.compile(r"(?i:pass|pwd|token|secret|key|auth|userinfo|login|cred)|@|eyJ|S[OAUNCX][A-Z2-7]{56}")
_CLASS_CODE = re.compile(r"(?i)(\bclass\s+join\b[^\n]*?[\s\"'])([a-z\d]{4}(?:-[a-z\d]{4}){2})\b")
_MAGIC_LINE = re.compile(r"(?m)^[ \t]*(?:\w+ *= *)?[%!].*")
#: A version or a small number, as in `nkeys==0.2.1` or `first_token = 2`, or a checksum in a lock file.
_NO_SECRET = re.compile(r"[=~^<>]*\d{1,3}(?:\.[\dx*]{1,3}){0,2}|sha\d+-[\w+/]{27,}=*")
_MAX_PARSED = MB // 4  # characters; in longer text, only known formats and labels are found


def mask_secrets(folder: Path, name: str, content: bytes) -> bytes:
    """Return the content of the file `name` of a folder of lessons, with **** for each secret.

    The example passwords of its lesson stay, and so does a file that is not text. Without a secret, the
    result equals `content`.
    """
    if name == progress.FILE or name.startswith(f"{course.ADDED_FOLDER}/"):
        return content
    try:
        text = decode_text(content, "surrogateescape" if detect_encoding(content) == "utf-8" else "strict")
    except ValueError:
        return content
    if "\0" in text:
        return content
    masker = _Masker(folder, name)
    if name.endswith(".ipynb"):
        with contextlib.suppress(ValueError):
            notebook = notebook_file.parse(content)
            if (masked := masker.mask_notebook(notebook)) == notebook:
                return content
            return (json.dumps(masked, indent=1, ensure_ascii=False) + "\n").encode(errors="replace")
    result = masker.mask(text, _LANGUAGES.get(PurePosixPath(name).suffix, "text"))
    return content if result == text else result.encode(errors="surrogateescape")


class _Masker:
    """Masks the secrets of one file, and collects them in `found`."""

    def __init__(self, folder: Path | None, name: str = "") -> None:
        self.found: set[str] = set()
        self._folder, self._name = folder, name

    @functools.cached_property
    def _examples(self) -> set[str]:
        """The passwords in the lessons that have the file's number, which are no secret."""
        number = re.match(r"(?:mine-\d+-|lesson-)?(\d\d)[-/]", self._name)
        if self._folder is None or number is None:
            return set()
        reader, originals = _Masker(None), lessons.catalogue() | course.added_lessons(self._folder)
        for name, path in originals.items():
            if name[:2] == number[1] and (lesson := lessons.try_read(path)):
                for cell in lesson["cells"]:
                    reader._mask_cell(cell)
        return reader.found

    def _is_kept(self, value: str) -> bool:
        """Return whether what looks like a secret is a magic's `{expression}`, a version or an example."""
        return value.startswith("{") or _NO_SECRET.fullmatch(value) is not None or value in self._examples

    def mask(self, text: str, language: str) -> str:
        """Return code in a snippet's language, or other "text", without its secrets."""
        self.found.update(match[2] for match in _CLASS_CODE.finditer(text))
        text = _CLASS_CODE.sub(rf"\1{MASK}", text)
        if len(text) > _MAX_PARSED:
            return "".join(map(self._mask_line, text.splitlines(keepends=True)))
        if _CLUE.search(text):
            text, values = mask_text(text, language, self._is_kept)
            self.found |= values
        return text

    def _mask_line(self, line: str) -> str:
        """Return a line of a long text without the secrets that have a known format or a label."""
        if not _CLUE.search(line):
            return line
        spans = [span for span in find_spans(line) if not self._is_kept(line[slice(*span)])]
        self.found.update(line[slice(*span)] for span in spans)
        return mask_spans(line, spans)

    def mask_notebook(self, notebook: dict[str, Any]) -> dict[str, Any]:
        """Return a copy of a notebook without secrets in its cells, and without the same ones elsewhere."""
        masked = {**notebook, "cells": [self._mask_cell(cell) for cell in notebook["cells"]]}
        if not self.found:
            return notebook
        secrets = Secrets()
        secrets.add(*self.found)
        # In outputs a secret may stand alone. In code, the same word may be a name.
        for cell in masked["cells"]:
            if "outputs" in cell:
                cell["outputs"] = [_map_output(output, secrets.mask) for output in cell["outputs"]]
            cell["metadata"] = _map_strings(cell["metadata"], secrets.mask_names)
        return {**masked, "metadata": _map_strings(masked["metadata"], secrets.mask_names)}

    def _mask_cell(self, cell: dict[str, Any]) -> dict[str, Any]:
        """Return a copy of a cell without the secrets in its source, its outputs and its saved edits."""
        source, cell = "".join(cell["source"]), dict(cell)
        masked = self._mask_code(source) if cell["cell_type"] == "code" else self.mask(source, "text")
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
        if head.startswith("%%"):
            words, language = head.split(), "python"
            if words[0] in ("%%bash", "%%sh"):
                language = "shell"
            elif words[0] == "%%writefile" or words[1:2] == ["conf"]:
                language = _LANGUAGES.get(PurePosixPath(words[-1]).suffix, "text")
            if language != "python":
                masked = self.mask(head, "shell") + newline + self.mask(body, language)
                return source.replace(head + newline + body, masked)
        return self.mask(_MAGIC_LINE.sub(lambda line: self.mask(line[0], "shell"), source), "python")


def _map_output(output: Any, mask: Callable[[str], str]) -> Any:
    """Return a copy of a cell's output with `mask` applied to what it shows as text."""
    if not isinstance(output, dict):
        return output
    changed = {
        key: _map_strings(output[key], mask) for key in ("text", "evalue", "traceback") if key in output
    }
    if isinstance(data := output.get("data"), dict):
        texts = {kind: _map_strings(value, mask) for kind, value in data.items() if kind.startswith("text/")}
        changed["data"] = data | texts
    return output | changed


def _map_strings(value: Any, mask: Callable[[str], str]) -> Any:
    """Return a copy of a JSON value with `mask` applied to its strings."""
    if isinstance(value, dict):
        return {key: _map_strings(item, mask) for key, item in value.items()}
    if isinstance(value, list):
        return [_map_strings(item, mask) for item in value]
    return mask(value) if isinstance(value, str) else value
