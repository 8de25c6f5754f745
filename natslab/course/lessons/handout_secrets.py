"""The check for secrets that every file of a handout gets."""

from __future__ import annotations

import base64
import contextlib
import json
import mimetypes
import re
from collections.abc import Iterator
from pathlib import PurePosixPath
from typing import Any

from natslab._util.files import MB, EncodingError, decode_text
from natslab._util.secret_detection import find_spans
from natslab._util.text import join_names

#: In PEM's or PuTTY's format, or as an nkey seed. A seed need not begin a word: JSON has `\n` before it.
_KEY = re.compile(
    r"-----BEGIN [A-Z ]*PRIVATE KEY|PuTTY-User-Key-File-\d|(?<![A-Z2-7])S[OAUNCX][A-Z2-7]{56}(?![A-Z2-7])"
)
#: A PEM or credentials file in Base64, as in a Kubernetes Secret or a notebook's attachment.
_ENCODED_FILE = re.compile(r"LS0tLS1CRUdJTi[A-Za-z0-9+/]{2}(?:[A-Za-z0-9+/]{4})*+")
#: In these files, a value need not follow its label, so the label alone is a reason to look.
_DATA_SUFFIXES = ("", ".csv", ".tsv", ".xml")
_LABEL = re.compile(r"(?i)(?<![a-z])(?:password|passwd|secret|token)(?![a-z])")
_COLOUR = re.compile(r"\x1b\[[\d;]*m")
#: After a label such as `password`, these are code or a placeholder.
_NOT_A_VALUE = re.compile(r"[a-z_.]+[(\[]|\{|\$(?:\{\w+\}|[A-Z_]+)$|(?:str|None|True|False|lambda)\b|…")
_MAX_SEARCHED = 4 * MB  # characters, which take some seconds
_MAX_PLACES = 5
UNSEARCHED = _NOT_TEXT, _TOO_LARGE = "not text, so it was not searched", "too large to be searched"


def has_private_key(content: bytes) -> bool:
    """Return whether a file contains a private key."""
    text = content.replace(b"\0", b"").decode("latin-1")  # UTF-16 has those zeros
    decoded = (base64.b64decode(each).decode("latin-1") for each in _ENCODED_FILE.findall(text))
    return any(map(_KEY.search, [text, *decoded]))


def describe_doubt(name: str, content: bytes) -> str:
    """Return where a file may have a password or token, or why it was not searched; otherwise "".

    The result quotes nothing from the file. Only its author can tell a real password from an example.
    """
    try:
        text = decode_text(content)
    except EncodingError:
        text = content.decode("latin-1")  # a password in ASCII is found, whatever the other bytes mean
    if "\0" in text:
        is_image = (mimetypes.guess_type(name)[0] or "").startswith("image/")
        return "" if is_image else _NOT_TEXT
    parts = _split(name, text)
    if sum(len(part) for _, part in parts) > _MAX_SEARCHED:
        return _TOO_LARGE
    is_data = PurePosixPath(name).suffix.lower() in _DATA_SUFFIXES
    places = [place for place, part in parts if _may_have_secret(part) or (is_data and _LABEL.search(part))]
    if places[_MAX_PLACES + 1 :]:
        places[_MAX_PLACES:] = [f"{len(places) - _MAX_PLACES} more"]
    return f"perhaps a password or token in {join_names(places)}" if places else ""


def _may_have_secret(text: str) -> bool:
    """Return whether a text has a secret's format, or a value after a label such as `password`."""
    labelled = (text[start:end] for start, end in find_spans(text, is_log=True))
    return any(not _NOT_A_VALUE.match(value) for value in labelled) or any(find_spans(text))


def _split(name: str, text: str) -> list[tuple[str, str]]:
    """Return a notebook's cells with their outputs, or any other file's lines, each after its place."""
    if name.endswith(".ipynb"):
        with contextlib.suppress(ValueError, LookupError, TypeError, AttributeError, RecursionError):
            book = json.loads(text)
            parts = {f"cell {number}": cell for number, cell in enumerate(book.pop("cells"), 1)}
            parts["its metadata"] = book
            return [(place, _COLOUR.sub("", "\n".join(_list_texts(part)))) for place, part in parts.items()]
    lines = text.split("\n")
    return [
        (f"line {number}", _join_value(line, following))
        for number, (line, following) in enumerate(zip(lines, [*lines[1:], ""], strict=True), 1)
    ]


def _join_value(line: str, following: str) -> str:
    """Return a line, with the next one if that has its quoted value, as a formatter may leave it."""
    label = line.rstrip().removesuffix("(").rstrip()
    is_continued = label.endswith((":", "=")) and following.lstrip().startswith(("'", '"'))
    return f"{label} {following.lstrip()}" if is_continued else line


def _list_texts(value: Any) -> Iterator[str]:
    """Yield the strings in a part of a notebook, except its images."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, list):
        for item in value:
            yield from _list_texts(item)
    elif isinstance(value, dict):
        for key, item in value.items():
            if not key.startswith("image/"):
                yield from [f"{key}: {item}"] if isinstance(item, str) else _list_texts(item)
