"""Find what many clients or subjects have in common, so that a view can draw them as one."""

from __future__ import annotations

import functools
import re
from collections.abc import Iterable

from natslab.tape.subject import tokens

#: From the first later word with a digit on, as in a pod's name; or else the digits that end a name or host.
_INSTANCE = re.compile(r"(?<=[-_.#/: ])[^-_.#/: ]*\d.*|(?<=\D)\d+(?=$|\.)")


@functools.lru_cache(maxsize=4096)
def find_family(name: str) -> str:
    """Return a name with * for what tells its instances apart, such as "robot-*" for "robot-17"."""
    return _INSTANCE.sub("*", name, count=1)


def group_by_family(names: Iterable[str], min_size: int = 2) -> dict[str, list[str]]:
    """Return the names by family, in order. Those of a family with fewer than `min_size` stand alone."""
    families: dict[str, list[str]] = {}
    for name in names:
        families.setdefault(find_family(name), []).append(name)
    groups: dict[str, list[str]] = {}
    for family, members in families.items():
        groups |= {family: members} if len(members) >= min_size else {name: [name] for name in members}
    return groups


def widen_pattern(pattern: str, subject: str) -> str:
    """Return the narrowest pattern that matches both a subject and all that `pattern` does."""
    old, new = tokens(pattern), tokens(subject)
    merged = [a if a == b else "*" for a, b in zip(old, new, strict=False)]
    if len(old) != len(new) or old[-1] == ">":
        merged[-1] = ">"
    return ".".join(merged)
