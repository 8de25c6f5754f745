"""Generalise the subjects of one run into patterns that also allow the next run."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection

from natslab._util.jetstream_protocol import strip_domain

MIN_FAMILY_SIZE = 10  # this many subjects that differ in one token are merged into a pattern

# An id of an inbox, a consumer or a chunk: a NUID (a word that long has few capitals), or hexadecimal.
_UNIQUE = re.compile(r"(?=.*[a-z])(?=(?:[a-z]*[A-Z0-9]){5})[A-Za-z0-9]{22}(?:[0-9a-f]{4})?|[0-9a-f]{16,}")
# in an inbox, also a NUID that looks like a word
_INBOX_ID = re.compile(r"[A-Za-z0-9]{22}(?:[0-9a-f]{4})?")
_COUNTERS = re.compile(r"^(\$JS\.ACK\..+)(?:\.\d+){5}$")
_FLOW = re.compile(r"^(\$JS\.FC\..+)\.[^.]+\.[^.]+$")
_NAMED_BY_SERVER = re.compile(
    r"(\$JS\.(?:ACK(?:\.[^.]+\.[^.]+)?"  # a long ack subject begins with a domain and an account's hash
    r"|(?:[^.]+\.)?API\.CONSUMER\.(?:INFO|DELETE|MSG\.NEXT))\.([^.]+))\.[A-Za-z0-9]{8}(\.>)?"
)


def generalize(subject: str, published: Collection[str] = ()) -> str:
    """Return `subject` with wildcards for the tokens that differ in each run, such as ids and counters.

    `published` holds the client's other subjects, which reveal server-generated consumer names.
    """
    subject = _FLOW.sub(r"\1.>", _COUNTERS.sub(r"\1.>", subject))
    match = _NAMED_BY_SERVER.fullmatch(subject)
    # the client created an unnamed consumer
    if match and f"$JS.API.CONSUMER.CREATE.{match[2]}" in map(strip_domain, published):
        return f"{match[1]}.*{match[3] or ''}"
    inbox = subject.startswith("_INBOX")
    return ".".join(
        "*" if _UNIQUE.fullmatch(token) or (inbox and _INBOX_ID.fullmatch(token)) else token
        for token in subject.split(".")
    )


def inbox_pattern(subject: str) -> str:
    """Return "<prefix>.>" for an inbox subject, cut before its unique token; unchanged if it has none."""
    prefix, unique, _ = generalize(subject).partition(".*")
    return f"{prefix}.>" if unique else subject


def merge_families(subjects: Collection[str]) -> set[str]:
    """Return the subjects with each family of ten or more that differ in one token replaced by a pattern.

    JetStream API subjects and different buckets are never merged. The first token never becomes a wildcard.
    """
    result = set(subjects)
    for position in range(max((subject.count(".") for subject in result), default=0), 0, -1):
        families = defaultdict(set)
        for subject in result:
            tokens = subject.split(".")
            if _fixed_token_count(tokens) <= position < len(tokens) and tokens[position] != ">":
                families[".".join([*tokens[:position], "*", *tokens[position + 1 :]])].add(subject)
        for pattern, family in families.items():
            if len(family) >= MIN_FAMILY_SIZE:
                result = (result - family) | {pattern}
    return result


def _fixed_token_count(tokens: list[str]) -> int:
    """Return how many leading tokens of a subject must never become a wildcard.

    That is up to the bucket name for KV and object subjects, all for other "$" subjects, and otherwise 1.
    """
    for bucket in ("$KV", "$O"):
        if bucket in tokens:
            return tokens.index(bucket) + 2
    return len(tokens) if tokens[0].startswith("$") else 1
