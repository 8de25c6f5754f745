"""Recognise code that may reach a NATS or a store of the learner's, which a rewind must not repeat."""

from __future__ import annotations

import re
from collections.abc import Iterable

from natslab.errors import LabError

_COMMENT = re.compile(r"(?m)(?:^|[ \t])#.*")
_DESTINATION = re.compile(
    r"""(?:nats|tls|wss?)://[^\s'"]*
    | %natslab[ ]+attach\b.* | \battach\(.*
    | (?:--store|--server|--context|[ ]-s)[ =]+\S+ | \b(?:up|start)\(.*\bstore=[^,)]*
    | (?<!lab\.)(?<!sqlite3\.)\b(?:connect|NatsBroker)\(\s*[^,\s)]*""",
    re.VERBOSE,
)
#: The variable `lab` in code, as opposed to a part of a host's or a folder's name.
_IN_LAB = re.compile(r"(?:[{(\[$]=?\s*|(?<!-)\b\w+=)lab\.|natslab\.current\(")
_ALIAS = re.compile(r"(?m)^\s*(\w+) *= *lab\.")
_URL = re.compile(r"""(?:nats|tls|wss?)://[^\s'"]*""")


class OutsideLesson(LabError):
    """Code that natslab ran by itself was kept from a server."""


def list_destinations(sources: Iterable[str]) -> set[str]:
    """Return the addresses, stores and connections that cells name, other than those taken from the lab."""
    destinations = set()
    for source in sources:
        code = _COMMENT.sub("", source)
        aliases = tuple(f"({name}" for name in _ALIAS.findall(code))
        # A program gets the lab's address from its environment, so only a URL in it counts.
        pattern = _URL if source.lstrip().startswith("%%writefile") else _DESTINATION
        named = (" ".join(found.split()) for found in pattern.findall(code))
        destinations |= {found for found in named if not (_IN_LAB.search(found) or found.endswith(aliases))}
    return destinations
