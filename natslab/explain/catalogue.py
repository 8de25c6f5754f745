"""The catalogue of errors: one entry for each problem, loaded from the TOML files in entries/."""

from __future__ import annotations

import functools
import re
import tomllib
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Literal

import msgspec

_FOLDER = Path(__file__).with_name("entries")

#: The files in entries/, with their headings in the manual.
GROUPS = {
    "protocol": "Protocol errors and closed connections",
    "clients": "Errors of the clients",
    "network": "Network and TLS",
    "server": "The server's log: start, configuration and links",
    "storage": "The server's log: JetStream",
    "jetstream": "JetStream's error codes",
}
#: What a JetStream error's sentences say if the request is not known. `{error}` is the server's description.
PLACEHOLDERS = {
    "place": "the stream",
    "Place": "The stream",
    "such": "such stream",
    "group": "the stream",
    "Group": "The stream",
    "stream": "NAME",
    "things": "stream",
    "name": "another",
    "consumer": "NAME",
    "subject": "SUBJECT",
    "subjects": "these subjects",
    "filters": "in the request",
    "replicas": "that many",
    "seq": "with that sequence number",
}
#: NAME and SUBJECT suit a command, but not a meaning.
_GENERAL_PHRASES = {
    "Consumer {consumer}": "The consumer",
    "of consumer {consumer}": "of the consumer",
    "{consumer}": "of that name",
    "{subject}": "that subject",
    " ({stream})": "",
    " ({name})": "",
}
_DESCRIPTION_SLOT = re.compile(r":? ?\{error\}")

Level = Literal["problem", "note", "routine"]
Follows = Literal["server", "route", "leafnode", "gateway", "election", "replica", "raft group"]


class Entry(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """One problem: how to recognise it, what it means, and what to do.

    The same entry serves `explain`, a cell's error, the doctor and docs/errors.md. A line can match up to
    three entries, of which the first decides the level. Of texts that overlap, the longest counts.

    Attributes
    ----------
    title: a short noun phrase; a JetStream code needs none.
    texts: the parts of a line that identify it. Case is ignored, words must be whole, and `*` is any text.
    common_texts: the same, for texts that other software prints too. They count only in a server's line, in a
        text that mentions NATS, or as most of a line.
    fallback: it counts only if nothing else in the line does, as for the name of a general exception.
    refines: the JetStream code that it replaces; in a cell's error only if it has `advice`.
    narrows: the general entries, such as `timeout`, that it replaces in a line that has one of its texts, or
        whose traceback has one of its `calls`.
    calls: frames of a traceback, written like `texts`. If several entries fit, the first in the file counts.
    meaning: what has happened. `general_meaning` replaces it if a JetStream error's request is not known.
    causes: pairs of a cause and of how to recognise or remove it, the most likely first.
    advice: the remedy, if one serves for all causes.
    next: one command to run next, with placeholders in capitals.
    lesson: `NN#Heading`, the section in which a learner provokes it.
    level: in a log, `problem` by default, `note` if healthy systems log it too, or `routine`, which is listed
        only if it was logged as a warning.
    problem_from: the number of lines from one server that make it a problem: about one subject since it last
        ended, or without `ended_by`, in one hour of the clock. With `ended_by`, 20 s without the end suffice.
    ended_by: texts that the server logs when it is over. It is then a note, unless it has ended five times.
    follows: what the problem and its end must share: the server, a route's or leafnode's address, a gateway's
        or RAFT group's name, or a stream or consumer. Any server may log the end of an election.
    """

    name: str  # its key in the file; for a JetStream error, the code
    title: str = ""
    texts: tuple[str, ...] = ()
    common_texts: tuple[str, ...] = ()
    fallback: bool = False
    refines: int = 0
    narrows: tuple[str, ...] = ()
    calls: tuple[str, ...] = ()
    meaning: str
    general_meaning: str = ""
    causes: tuple[tuple[str, str], ...] = ()
    advice: str = ""
    next: str = ""
    lesson: str = ""
    level: Level = "problem"
    problem_from: int = 0
    ended_by: tuple[str, ...] = ()
    follows: Follows = "server"

    @property
    def code(self) -> int:
        """The JetStream error code; 0 if it is another kind of problem."""
        return int(self.name) if self.name.isdigit() else self.refines

    @property
    def heading(self) -> str:
        """The title, with the code of a JetStream error."""
        if not self.code:
            return self.title
        return f"{self.title} (JetStream error {self.code})" if self.title else f"JetStream error {self.code}"

    @property
    def means(self) -> str:
        """The meaning as full sentences, without placeholders."""
        text = self.general_meaning or self.meaning
        for phrase, general in _GENERAL_PHRASES.items():
            text = text.replace(phrase, general)
        return _fill_generally(text).removesuffix(".") + "."

    @property
    def do(self) -> str:
        """The advice without placeholders."""
        return _fill_generally(self.advice)

    @property
    def general_advice(self) -> str:
        """The advice for a reader who may have no lab; "" if `causes` and `next` replace it."""
        return "" if self.causes and self.next and re.search(r"%[nj]|\blab\b", self.advice) else self.do


def find_lesson(link: str, files: Iterable[str]) -> tuple[str, str]:
    """Return the first of the lessons' file names that an entry's `lesson` begins, and the heading in it."""
    start, _, section = link.partition("#")
    return next((name for name in files if start and name.startswith(start)), start), section


@functools.cache
def load_group(group: str) -> dict[str, Entry]:
    """Return the entries of one of GROUPS by name."""
    tables = tomllib.loads((_FOLDER / f"{group}.toml").read_text(encoding="utf-8"))
    return {name: msgspec.convert({"name": name, **fields}, Entry) for name, fields in tables.items()}


@functools.cache
def load_entries() -> dict[str, Entry]:
    """Return all entries by name."""
    return {name: entry for group in GROUPS for name, entry in load_group(group).items()}


def list_codes() -> list[int]:
    """Return the JetStream error codes that have an entry, in order."""
    return sorted(int(name) for name in load_group("jetstream") if name.isdigit())


def find_code(code: int) -> Entry | None:
    """Return the entry of a JetStream error code; None if the code is unknown."""
    return load_group("jetstream").get(str(code))


def fill(text: str, names: Mapping[str, str]) -> str:
    """Return `text` with each `{name}` replaced from `names`; unknown ones are left as they are."""
    # Not str.format: mapping functions like {{wildcard(1)}} stay as they are.
    return re.sub(r"\{(\w+)\}", lambda match: names.get(match[1], match[0]), text)


def _fill_generally(text: str) -> str:
    """Return `text` with general words for its placeholders, and without the server's description."""
    return fill(_DESCRIPTION_SLOT.sub("", text), PLACEHOLDERS)
