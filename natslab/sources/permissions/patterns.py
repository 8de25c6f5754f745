"""From the subjects of one run to the patterns that allow the next run too."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection

FAMILY = 10  # so many subjects that differ in one token are meant as one pattern

# An id of an inbox, a consumer or a chunk: a NUID (a word that long has few capitals), or hexadecimal.
_UNIQUE = re.compile(r"(?=.*[a-z])(?=(?:[a-z]*[A-Z0-9]){5})[A-Za-z0-9]{22}(?:[0-9a-f]{4})?|[0-9a-f]{16,}")
_INBOX_ID = re.compile(r"[A-Za-z0-9]{22}(?:[0-9a-f]{4})?")  # there also a NUID that looks like a word
_COUNTERS = re.compile(r"^(\$JS\.ACK\..+)(?:\.\d+){5}$")
_FLOW = re.compile(r"^(\$JS\.FC\..+)\.[^.]+\.[^.]+$")
_NAMED_BY_SERVER = re.compile(
    r"(\$JS\.(?:ACK|API\.CONSUMER\.(?:INFO|DELETE|MSG\.NEXT))\.([^.]+))\.[A-Za-z0-9]{8}(\.>)?"
)


def lasting(subject: str, beside: Collection[str] = ()) -> str:
    """With wildcards for what is different in each run. `beside`: where else the client has published."""
    subject = _FLOW.sub(r"\1.>", _COUNTERS.sub(r"\1.>", subject))
    found = _NAMED_BY_SERVER.fullmatch(subject)
    if found and f"$JS.API.CONSUMER.CREATE.{found[2]}" in beside:  # it made a consumer without a name
        return f"{found[1]}.*{found[3] or ''}"
    inbox = subject.startswith("_INBOX")
    return ".".join(
        "*" if _UNIQUE.fullmatch(token) or (inbox and _INBOX_ID.fullmatch(token)) else token
        for token in subject.split(".")
    )


def inbox_of(subject: str) -> str:
    """The pattern for all inboxes of whoever made this one."""
    prefix, unique, _ = lasting(subject).partition(".*")
    return f"{prefix}.>" if unique else subject


def merged(subjects: Collection[str]) -> set[str]:
    """With one pattern for each large family. Never across JetStream's API, or across buckets."""
    left = set(subjects)
    for place in range(max((one.count(".") for one in left), default=0), 0, -1):
        families = defaultdict(set)
        for one in left:
            tokens = one.split(".")
            if _fixed(tokens) <= place < len(tokens) and tokens[place] != ">":
                families[".".join([*tokens[:place], "*", *tokens[place + 1 :]])].add(one)
        for pattern, family in families.items():
            if len(family) >= FAMILY:
                left = (left - family) | {pattern}
    return left


def _fixed(tokens: list[str]) -> int:
    """How many of the first tokens never become a wildcard."""
    for bucket in ("$KV", "$O"):
        if bucket in tokens:
            return tokens.index(bucket) + 2
    return len(tokens) if tokens[0].startswith("$") else 1
