"""The learner's programming language, and the lessons' programs in it."""

from __future__ import annotations

import functools
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from natslab._util.files import decode_text, read_bytes, write_atomic
from natslab._util.xdg import xdg_home
from natslab.errors import CommandError

DEFAULT = "python"
NAMES = {
    DEFAULT: "Python",
    "go": "Go",
    "typescript": "TypeScript",
    "java": "Java",
    "rust": "Rust",
    "csharp": "C#",
}
FILES = {
    "go": "main.go",
    "typescript": "main.mts",
    "java": "Main.java",
    "rust": "main.rs",
    "csharp": "Program.cs",
}
PROGRAMS = Path(__file__).with_name("programs")
_FRESH_NOTE = "On each run, `--fresh` replaces the lab with an empty one, which deletes its streams."


@dataclass(frozen=True)
class Translation:
    """The `text` and the code cell's `source` for the section that begins with the cell of id `cell`.

    Both are empty for Python, which is in the lesson itself.
    """

    cell: str
    heading: str
    text: str = ""
    source: str = ""


def _locate_setting() -> Path:
    return xdg_home("CONFIG") / "natslab" / "language"


def read_language(default: str = DEFAULT) -> str:
    """Return the user's language; `default` if none is saved that this release knows."""
    try:
        language = decode_text(read_bytes(_locate_setting(), 100)).strip()
    except (OSError, ValueError):
        return default
    return language if language in NAMES else default


def save_language(language: str) -> None:
    """Remember the user's language for all lessons. Raises CommandError."""
    if language not in NAMES:
        raise CommandError(
            f"The lessons have no programs in {language[:40]!r}.", f"Choose from: {', '.join(NAMES)}."
        )
    path = _locate_setting()
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomic(path, f"{language}\n")
    except OSError as e:
        raise CommandError(
            f"The language cannot be saved in {path}: {e.strerror}.",
            "Set XDG_CONFIG_HOME to a writable folder.",
        ) from None


@functools.cache
def read_sections() -> dict[str, Any]:
    """Return the tables of sections.toml, by the folder of their programs. Do not change the result."""
    return tomllib.loads((PROGRAMS / "sections.toml").read_text("utf-8"))


def list_translations(language: str) -> list[Translation]:
    """Return every section that offers a choice of language, as it reads in this one."""
    translations = []
    for folder, section in read_sections().items():
        text = source = ""
        if language != DEFAULT:
            text = section["text"].replace("{}", section.get(language, "")).strip()
            code = (PROGRAMS / folder / FILES[language]).read_text("utf-8").rstrip()
            # Without --fresh, a second run would find the streams of the first.
            source = f"%%natslab snippet --fresh --language {language}\n{code}"
            text += f" {_FRESH_NOTE}"
        translations.append(Translation(section["cell"], section["heading"], text, source))
    return translations
