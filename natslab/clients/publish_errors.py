"""Explain why a stream refused a publish, by comparing its Nats-Expected headers with the actual state."""

from __future__ import annotations

import re

from natslab._util.text import quoted

_NUMBER = re.compile(r"(\d+)\s*$")


def explain(code: int, subject: str, headers: dict[str, str], description: str) -> tuple[str, str] | None:
    """Return (problem, hint) sentences for a failed Nats-Expected check; None for other errors.

    Parameters
    ----------
    code: the server's error code (errors.json).
    subject, headers: those of the message.
    description: the server's own message.
    """
    lowered = {k.lower(): v for k, v in headers.items()}
    match = _NUMBER.search(description)
    actual = match[1] if match else ""
    if code in (10071, 10164):
        per_subject = lowered.get("nats-expected-last-subject-sequence")
        expected = per_subject if per_subject is not None else lowered.get("nats-expected-last-sequence", "?")
        target = (
            f"the last message on {subject}" if per_subject is not None else "the last message in the stream"
        )
        filtered = lowered.get("nats-expected-last-subject-sequence-subject")
        if filtered:
            target = f"the last message on {filtered}"
        contrast = (
            f"but {target} has sequence {actual}" if actual else f"but {target} has a different sequence"
        )
        if actual == "0":
            contrast = f"but there is no{target.removeprefix('the last')}"
        return (
            f"Sequence {expected} was expected, {contrast}, so the message was not stored (error {code}).",
            _sequence_hint(expected, actual),
        )
    if code == 10070:
        last = description.rpartition(":")[2].strip()
        contrast = f"but it is {last}" if last else "but the last message has no ID"
        return (
            "The stream's last Nats-Msg-Id was expected to be "
            f"{lowered.get('nats-expected-last-msg-id', '?')}, {contrast}, so the message was not stored "
            f"(error {code}).",
            "Read the last message, then publish again with its ID as the expected message ID.",
        )
    if code == 10060:
        return (
            f"Stream {lowered.get('nats-expected-stream', '?')} was expected, but a different stream "
            f"captures {subject}, so the message was not stored (error {code}).",
            f"Find out which stream captures it: %js stream find --subject {quoted(subject)}",
        )
    return None


def _sequence_hint(expected: str, actual: str) -> str:
    """Return the hint for a sequence mismatch; `actual` is "" if the server did not state it."""
    retry = "Read the latest message, then publish again with its sequence number as the expected sequence."
    if not (expected.isdecimal() and actual):
        return retry
    if int(actual) > int(expected):
        return f"Another message was published in the meantime. {retry}"
    return (
        f"No message with sequence {expected} has been stored there yet. {retry}"
        if int(actual)
        else "Use 0 as the expected sequence number when there is no message yet."
    )
