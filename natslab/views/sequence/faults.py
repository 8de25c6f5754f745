"""The reports of the client proxy and the explorer, and the description of an injected fault."""

from __future__ import annotations

import msgspec

from natslab.drawing.text import short_name

_ORDINALS = ("first", "second", "third", "fourth", "fifth", "sixth", "seventh", "eighth", "ninth", "tenth")
_FRAMES = {
    "publish": "publish to {}",
    "reply": "reply to a request on {}",
    "delivery": "delivery on {}",
    "answer": "reply from {}",
    "PubAck": "PubAck for {}",
    "read": "value read from {}",
    "response": "response to {}",
    "confirmation": "ack confirmation",
}
#: The faults that strike a server or a consumer, and are noted on the server's lane.
SERVER_ACTIONS = ("kill leader", "partition", "restart", "shutdown", "lame-duck", "delete-consumer")
#: By action: the sentence, and the note in the diagram.
_TEXTS = {
    "kill before": ("{client} was killed before {its} reached the server.", "killed"),
    "kill after": ("{client} was killed just after it sent {its}.", "killed"),
    "kill later": ("{client} was killed {time} after {the} arrived.", "killed {time} later"),
    "drop": ("{client} lost its connection before {its} reached the server.", "connection dropped"),
    "freeze": ("{client} was frozen for {time} just as {the} arrived.", "frozen for {time}"),
    "lose": ("{client} never received {the}.", ""),
    "late": ("{client} received {the} {time} late.", ""),
    "delay": ("{client} received {the} {time} late.", ""),
    "disconnect": ("{client} lost its connection {when}.", "connection dropped"),
    "sigterm": ("{client} was sent SIGTERM {when}.", "SIGTERM"),
    "restart": (
        "{server} was killed {when}, and restarted {time} later.",
        "{server} stops receiving from {client}",
    ),
    "shutdown": ("{server} was shut down {when}, and restarted {time} later.", "{server} gets SIGTERM"),
    "lame-duck": ("{server} entered lame duck mode {when}.", "{server} enters lame duck mode"),
    "delete-consumer": ("The consumer {consumer} was deleted {when}.", "consumer {consumer} deleted"),
    "kill leader": ("{server} was killed {when}.", "{server} killed"),
    "partition": ("{server} was partitioned from the cluster {when}.", "{server} partitioned"),
}


class PubAck(msgspec.Struct):
    """A stream's response to a publish."""

    stream: str
    seq: int
    duplicate: bool
    error: str


class Note(msgspec.Struct):
    """The data of a Snap about a program. Each kind has only some of the fields; see `Snap`."""

    client: str = ""
    subject: str = ""
    exact: str | None = None  # the subject with its IDs
    reply: str = ""
    payload: str = ""
    size: int = 0
    headers: list[str] = []  # only their names
    request: bool = False
    verb: str = ""
    stream: str = ""
    consumer: str = ""
    seq: int = 0
    revision: str | int = ""
    state: str = ""
    code: int = 0
    action: str = ""
    kind: str = ""
    count: int = 0
    seconds: float = 0.0
    server: str = ""
    ack: PubAck | None = None
    events: list[int] = []
    name: str = ""
    verdict: str = ""


def format_seconds(seconds: float) -> str:
    """Return a duration such as "1.5 s" or "3 ms"."""
    return f"{seconds:g} s" if seconds >= 1 else f"{seconds * 1000:g} ms"


def describe_fault(fault: Note) -> tuple[str, str]:
    """Return a sentence about a fault, and the note for its lane ("" if its arrow says everything)."""
    count, kind, subject = fault.count, fault.kind, short_name(fault.subject)
    template = _FRAMES.get(kind, kind)
    frame = template.format(subject) if subject or "{}" not in template else kind
    numbered = f"{_ORDINALS[count - 1]} {frame}" if 0 < count <= len(_ORDINALS) else f"{frame} (no. {count})"
    client, action = short_name(fault.client), fault.action
    its = f"{'the' if '#' in client else 'its'} {numbered}"  # points are counted across copies
    who = client if action in SERVER_ACTIONS else "it"
    moments = {
        "idle": f"while {who} was waiting for work",
        "delivery": f"just as {who} received the {numbered}",
    }
    values = {
        "client": client,
        "the": f"the {numbered}",
        "its": its,
        "when": moments.get(kind, f"just as {who} sent {its}"),
        "time": format_seconds(fault.seconds),
        "server": short_name(fault.server),
        "consumer": short_name(fault.consumer),
    }
    key = "disconnect" if (action, kind) == ("drop", "delivery") else action
    sentence, note = _TEXTS.get(key, ("A fault struck {client}.", "fault"))
    return sentence.format(**values), note.format(**values)
