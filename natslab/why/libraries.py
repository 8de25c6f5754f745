"""Find out which library a program uses, and give a remedy in that library's terms."""

from __future__ import annotations

import re
import tomllib
from pathlib import Path
from typing import NamedTuple

from natslab.why.history import Finding, History

_TABLE = tomllib.loads(Path(__file__).with_name("client_options.toml").read_text(encoding="utf-8"))
#: By topic, and then by language.
OPTIONS: dict[str, dict[str, str]] = {
    topic: {lang: f"In {name}, {entry[lang]}." for lang, name in _TABLE["libraries"].items() if lang in entry}
    for entry in _TABLE["option"]
    for topic in entry["topics"]
}


class Library(NamedTuple):
    """The `language` and `version` that a `client` stated in its CONNECT, at position `n`; "" if unknown."""

    n: int
    client: str
    language: str
    version: str


def list_libraries(history: History) -> list[Library]:
    """Return the library of each connection whose CONNECT is on the tape, in order."""
    libraries = []
    for frame in history.list_snaps("frame"):
        if frame.data.get("op") == "CONNECT":  # its text may be cut off, so it is not read as JSON
            fields = dict(re.findall(r'"(lang|version)": ?"([^"]{1,40})"', str(frame.data.get("text"))))
            client = str(frame.data.get("client"))
            libraries.append(Library(frame.n, client, fields.get("lang", ""), fields.get("version", "")))
    return libraries


def describe_options(finding: Finding, libraries: list[Library]) -> list[str]:
    """Return a sentence for each library of a finding's clients that has its own name for the remedy."""
    # Another program can take a client's name later.
    latest = {each.client: each.language for each in libraries if each.n <= finding.n}
    used = {latest.get(client) for client in finding.clients}
    return [text for language, text in OPTIONS.get(finding.topic, {}).items() if language in used]
