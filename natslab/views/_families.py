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


def widen_pattern(*subjects: str) -> str:
    """Return the narrowest pattern that covers all of these subjects or patterns."""
    split = [tokens(subject) for subject in subjects]
    merged = [column[0] if len(set(column)) == 1 else "*" for column in zip(*split, strict=False)]
    if any(len(each) != len(merged) or each[-1] == ">" for each in split):
        merged[-1] = ">"
    return ".".join(merged)
