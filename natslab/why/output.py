"""Explain the errors in a program's output. A client raises some without sending anything."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace

from natslab.drawing.text import sanitize_text
from natslab.explain.catalogue import Entry, load_entries, load_group
from natslab.explain.matching import Match, find_entries, is_common_text, narrow_by_calls
from natslab.explain.tracebacks import attach_calls
from natslab.tape.observations.observation import clip
from natslab.tape.observations.texts.kinds import ROUTINE, SURPRISE
from natslab.why.answers import Answer, Answers, build_remedy

MAX_LINES = 500  # of the output's beginning, and of its end
MAX_ERRORS = 3

_UNEXPLAINED = "The output has no NATS error that natslab knows."
_REFUSALS = ("rejected", "conflict", "key exists")
_TIMEOUTS = ("timeout", "slow reply", "empty fetch", "no_ack", "election")
_MISSING_KEYS = ("key missing", "key elsewhere")
_CAUSES_ON_TAPE = {"no-stream-response": ("no responders", "no stream")}
_FAILURE = re.compile(r"(?i)\berr\b|error|exception|fail|fatal|panic|nats:")


def add_errors(answers: Answers, output: str, *, has_failed: bool = False, language: str = "") -> Answers:
    """Return the answers, preceded by the output's errors that none of them explains.

    If the program `has_failed`, its last error counts even if it is usually harmless, such as a timeout.
    """
    if language == "java":  # its client raises exceptions, and has this prefix only for ordinary events
        output = re.sub(r"\bnats: [a-z ]+", "", output)
    texts = (f"{a.sentence} {a.cause}" for a in answers.items if a.rank >= SURPRISE)
    known = {match.entry.name for text in texts for match in find_entries(text, is_about_nats=True)}
    explained = {answer.topic for answer in answers.items if answer.cause}
    found, errors, items = list(_find_errors(output)), [], answers.items
    ending = found[-1:] if has_failed else []
    for entry, text in ending + found:
        is_ending = (entry, text) in ending
        is_timeout = "timeout" in (entry.name, *entry.narrows) or entry.name == "pull-no-messages"
        if entry.name in known or (entry.code and explained.intersection(_REFUSALS)):
            continue
        known.add(entry.name)
        if entry.name == "key-not-found" and explained.intersection(_MISSING_KEYS):
            items = [replace(a, rank=SURPRISE) if a.topic in _MISSING_KEYS else a for a in items]
            continue
        remedy = build_remedy(entry)
        if explained.intersection(_TIMEOUTS if is_timeout else _CAUSES_ON_TAPE.get(entry.name, ())):
            remedy = remedy._replace(advice="")  # the tape knows better than a list of usual causes
        rank = SURPRISE if is_ending or (entry.level == "problem" and not is_timeout) else ROUTINE
        sentence = sanitize_text(f"The output has the error “{clip(text, 120)}”.")
        errors.append(Answer("error", sentence, entry.means, remedy, 0, rank))
    errors.sort(key=lambda error: -error.rank)
    caveats = [_UNEXPLAINED] if has_failed and not found else []
    return Answers([*errors[:MAX_ERRORS], *items], answers.caveats + caveats)


def _find_errors(output: str) -> Iterator[tuple[Entry, str]]:
    """Yield the catalogue's entry and the text of each error, in the output's order."""
    lines = output.splitlines()
    del lines[MAX_LINES:-MAX_LINES]
    for line, calls in attach_calls(line[:1000] for line in lines):
        if line.startswith(("natslab:", "  ")):  # or a traceback's source line
            continue
        matches = [match for match in find_entries(line) if _is_client_error(match.entry, line)]
        if calls and line == "TimeoutError":  # nats-py lets asyncio's own error through
            matches = [Match(load_entries()["timeout"], 0, len(line))]
        for entry, start, end in narrow_by_calls(matches, calls):
            text = line[start:end]
            is_open = text.count("(") > text.count(")") and line.startswith(")", end)
            yield entry, f"{text})" if is_open else text


def _is_client_error(entry: Entry, line: str) -> bool:
    """Return False if the line's words may be the program's own, such as its progress or its own crash."""
    if entry.code or not is_common_text(entry, line):
        return True
    is_from_server = any(entry.name in load_group(group) for group in ("server", "storage"))
    return not is_from_server and bool(_FAILURE.search(line))
