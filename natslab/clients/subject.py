"""Validate subjects for publishing and subscribing, with errors that explain the rule."""

from __future__ import annotations

import re

from natslab.errors import CommandError

# Bytes. The server closes a connection whose protocol line exceeds 4096 bytes (max_control_line), and the
# rest of the line, including a reply subject, must fit too.
MAX_LENGTH = 3500

_WHITESPACE = re.compile(r"\s|\x00")


def check_subject(subject: str, wildcards: bool = False) -> None:
    """Raise CommandError if NATS cannot use this subject.

    With `wildcards` (subscriptions), `*` and `>` must be whole tokens, and `>` the last. Without (publishes),
    the server treats them as ordinary text.

    The rules are the server's for subscriptions. It would accept a publish to `a..b`, but no client could
    receive that (measured), so it is refused here.
    """
    if not subject:
        raise CommandError("The subject is empty.", "Specify a subject, for example orders.new")
    if _WHITESPACE.search(subject):
        raise CommandError(
            f"The subject {subject!r} contains whitespace.",
            f"Separate the tokens of a subject with dots: {_WHITESPACE.sub('.', subject.strip())}",
        )
    if len(subject.encode()) > MAX_LENGTH:
        raise CommandError(
            f"The subject is too long ({len(subject.encode())} bytes).",
            f"Shorten it to at most {MAX_LENGTH} bytes. Subjects rarely need more than 256.",
        )
    parts = subject.split(".")
    if "" in parts:
        edge = "begins" if not parts[0] else "ends" if not parts[-1] else ""
        problem = f"{edge} with a dot" if edge else "has two dots in a row"
        suggestion = ".".join(part for part in parts if part)
        raise CommandError(
            f"The subject {subject!r} {problem}, but a token cannot be empty.",
            f"Perhaps you meant {suggestion}" if suggestion else "Specify a subject, for example orders.new",
        )
    if wildcards:
        _check_wildcards(subject, parts)


def _check_wildcards(subject: str, parts: list[str]) -> None:
    """Raise CommandError if `>` is not the last token, or a wildcard is only part of a token."""
    for i, part in enumerate(parts):
        if part == ">" and i < len(parts) - 1:
            raise CommandError(
                f"In {subject!r}, the > wildcard must be the last token, because it matches all remaining "
                "tokens.",
                f"Either put > at the end ({'.'.join([*parts[:i], '>'])}), or use * to match a single token.",
            )
        for char in "*>":
            if char in part and part != char:
                suggestion = ".".join([*parts[:i], char, *(parts[i + 1 :] if char == "*" else [])])
                raise CommandError(
                    f"In {subject!r}, the {char} is part of the token {part!r}, so it is an ordinary "
                    "character and not a wildcard.",
                    f"To match {'one token' if char == '*' else 'all remaining tokens'}, use it as a token "
                    f"on its own: {suggestion}",
                )
