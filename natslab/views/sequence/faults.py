"""Describe a fault that `explore` injected, from the data of its Snap."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from natslab.drawing.text import short_name

_ORDINALS = ("first", "second", "third", "fourth", "fifth", "sixth", "seventh", "eighth", "ninth", "tenth")
_FRAMES = {
    "publish": "publish to {}",
    "reply": "reply to a request on {}",
    "delivery": "delivery on {}",
    "answer": "reply from {}",
    "PubAck": "PubAck for {}",
    "read": "value read from {}",
}
#: By action: the sentence, and the note in the diagram.
_TEXTS = {
    "kill before": ("{client} was killed before {its} reached the server.", "killed"),
    "kill after": ("{client} was killed just after it sent {its}.", "killed"),
    "kill later": ("{client} was killed {time} after {the} arrived.", "killed {time} later"),
    "drop": ("{client} lost its connection before {its} reached the server.", "connection dropped"),
    "freeze": ("{client} was frozen for {time} just as {the} arrived.", "frozen for {time}"),
    "lose": ("{client} never received {the}.", ""),
    "late": ("{client} received {the} {time} late.", ""),
    "kill leader": ("{server} was killed just as {client} sent {its}.", "{server} killed"),
    "partition": (
        "{server} was partitioned from the cluster just as {client} sent {its}.",
        "{server} partitioned",
    ),
}


def format_seconds(seconds: float) -> str:
    """Return a duration such as "1.5 s" or "3 ms"."""
    return f"{seconds:g} s" if seconds >= 1 else f"{seconds * 1000:g} ms"


def describe_fault(fault: Mapping[str, Any]) -> tuple[str, str]:
    """Return a sentence about a fault, and the note for its lane ("" if its arrow says everything)."""
    count, kind, subject = int(fault["count"]), str(fault["kind"]), short_name(str(fault["subject"]), 40)
    frame = _FRAMES.get(kind, kind).format(subject) if subject else kind
    numbered = f"{_ORDINALS[count - 1]} {frame}" if 0 < count <= len(_ORDINALS) else f"{frame} (no. {count})"
    client = short_name(str(fault["client"]), 44)
    values = {
        "client": client,
        "the": f"the {numbered}",
        "its": f"{'the' if '#' in client else 'its'} {numbered}",  # points are counted across copies
        "time": format_seconds(float(fault["seconds"])),
        "server": short_name(str(fault.get("server", "")), 70),
    }
    sentence, note = _TEXTS.get(str(fault["action"]), ("A fault struck {client}.", "fault"))
    return sentence.format(**values), note.format(**values)
