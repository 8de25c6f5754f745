"""The text of a step, shortened so that the IDs which a verdict names stay whole."""

from __future__ import annotations

from natslab.drawing.text import sanitize_text, short_name
from natslab.views.sequence.state import Step, short_subject

BUFFERED = " (buffered)"  # ends the label of a publish that waits in a client without a connection
MIN_PAYLOAD = 8  # characters of a payload that a label shows at least
_MAX_CONTEXT = 80  # characters of a subject on each side of an ID


def _split_fate(step: Step) -> tuple[str, str]:
    """Return a step's label, and apart from it a remark such as " (lost)"."""
    has_fate = step.lost or step.label.endswith(BUFFERED)
    label, bracket, fate = step.label.partition(" (") if has_fate else (step.label, "", "")
    return label, bracket + fate


def format_step(step: Step, ids: tuple[str, ...] = (), max_chars: int = 0) -> str:
    """Return a step's label with the beginning of its payload, in `max_chars` characters unless that is 0.

    The text is longer if it could not show the `ids` whole otherwise.
    """
    label, fate = _split_fate(step)
    text = f'{label} "{step.detail}"{fate}' if step.detail else step.label
    text = short_name(text, max_chars) if max_chars else text
    return " ".join(filter(None, format_around(step, ids))) if is_cut(step, ids, text) else text


def is_cut(step: Step, ids: tuple[str, ...], text: str) -> bool:
    """Return whether a shortened text of the step lacks an ID that `format_around` would show."""
    whole = " ".join(format_around(step, ids)) if ids else ""
    return any(word in whole and word not in text for word in ids)


def format_around(step: Step, ids: tuple[str, ...]) -> tuple[str, str]:
    """Return a step's shortest text with the `ids`, in two parts that may go on a line each.

    They are a verb and a subject, or the label and an excerpt of the payload or the headers.
    """
    label, fate = _split_fate(step)
    first, second = label, ""
    subject = step.subject.removeprefix("$KV.")
    if (in_subject := [word for word in ids if word in subject]) and label.endswith(short_subject(subject)):
        start, end = _find_span(subject, in_subject)
        first = label.removesuffix(short_subject(subject)).rstrip()
        second = _cut(subject, start - _MAX_CONTEXT, end + _MAX_CONTEXT)
    payload = step.payload or step.detail
    rest = [word for word in ids if word not in second and (word in payload or word not in subject)]
    if rest and (excerpt := _make_excerpt(step, payload, rest)):
        first, second = f"{first} {second}".strip(), excerpt
    return sanitize_text(first), sanitize_text(second + fate)


def _make_excerpt(step: Step, payload: str, words: list[str]) -> str:
    """Return the words as an excerpt of the payload, or else as the value of a header."""
    if in_payload := sorted((word for word in words if word in payload), key=payload.index):
        opening = "" if payload.startswith(in_payload[0]) else "…"
        return f'"{opening}{"…".join(in_payload)}{"" if payload.endswith(in_payload[-1]) else "…"}"'
    if step.direction == "received":  # its publish has the whole payload
        return f'"…{"…".join(words)}…"'
    return f"with header {', '.join(words)}"


def _find_span(text: str, words: list[str]) -> tuple[int, int]:
    """Return where the first of the words begins in the text, and where the last ends."""
    return min(map(text.index, words)), max(text.index(word) + len(word) for word in words)


def _cut(text: str, start: int, end: int) -> str:
    """Return a slice of the text, with an ellipsis for each end that is cut off."""
    return f"{'…' * (start > 0)}{text[max(0, start) : end]}{'…' * (end < len(text))}"
