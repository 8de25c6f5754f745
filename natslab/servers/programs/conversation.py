"""Work out what each message of a program means: a publish, a reply, an ack, a delivery, and so on."""

from __future__ import annotations

import contextlib
import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import TypedDict, TypeVar

from natslab._util.jetstream_protocol import ack_verb, strip_api_prefix
from natslab.clients import records
from natslab.servers.programs.frames import Frame
from natslab.servers.programs.injector import MISSED_HEARTBEATS

T = TypeVar("T")

MAX_REMEMBERED = 8192  # requests in each direction whose reply can still be recognised

ACK_PREFIX = b"$JS.ACK."
_PULL = re.compile(r"\.API\.CONSUMER\.MSG\.NEXT\.(.+)")
_KV_READ = re.compile(r"\.API\.(?:DIRECT\.GET|STREAM\.MSG\.GET)\.KV_([^.]+)(?:\.(.+))?")
_REPLY_KINDS = {
    "request": "answer",
    "store": "answer",
    "read": "read",
    "api": "response",
    "ack": "confirmation",
}


@dataclass(slots=True)
class Awaited:
    """A request of the program whose response is expected.

    `kind` is "request", "store" (a publish to a stream), "read" (a key-value get), "pull", "api", "ack"
    (also a nak or term) or "progress". `reference` is the subject of an acknowledgement.
    """

    kind: str
    subject: str
    size: int
    reference: str = ""
    digest: int = 0  # as in its Step
    report: records.Published | None = None  # None if it was only counted
    responses: int = 0
    stream: str = ""  # of a read


@dataclass(slots=True)
class Meaning:
    """The kind of a message. `subject` is that of the request if this is a response to one.

    Outgoing kinds: publish, reply, ack, nak, term, progress, ignored (a reply to a JetStream delivery that is
    no acknowledgement), pull, api. Incoming kinds: delivery, answer (a reply or a PubAck), read (the result
    of a key-value get), response (of the JetStream API), confirmation (of an acknowledgement), status.
    `reference` is the ack subject of a JetStream delivery or of a reply to one, or a pull's STREAM.CONSUMER.
    """

    kind: str
    subject: str = ""
    reference: str = ""
    awaited: Awaited | None = None


def text(data: bytes) -> str:
    """Decode a subject or another word of the protocol, replacing invalid UTF-8."""
    return data.decode(errors="replace")


def load_object(data: bytes) -> dict[str, object]:
    """Return the JSON object in `data`; {} if it is anything else."""
    with contextlib.suppress(ValueError, RecursionError):
        if isinstance(value := json.loads(data), dict):
            return value
    return {}


def parse_pull(payload: bytes) -> tuple[int, float]:
    """Return a pull request's batch size, and the seconds after which its client can tell that it is lost."""
    options = load_object(payload)
    batch, expires, heartbeat = (
        min(max(value, 0), 2**62) if isinstance(value := options.get(name), int) else 0
        for name in ("batch", "expires", "idle_heartbeat")
    )
    batch = int(payload[:9]) if payload.isdigit() else batch
    return batch or 1, max(expires, MISSED_HEARTBEATS * heartbeat) / 1e9


class PubAck(TypedDict):
    """A stream's response to a publish; `code` and `error` are set if it refused the message."""

    stream: str
    domain: str
    seq: int
    duplicate: bool
    code: int
    error: str


def parse_pub_ack(payload: bytes) -> PubAck | None:
    """Return the PubAck in a reply; None if something other than a stream has replied."""
    ack = load_object(payload)
    stream, seq, error = ack.get("stream"), ack.get("seq", 0), ack.get("error", {})
    if not (isinstance(stream, str) and isinstance(seq, int) and isinstance(error, dict)):
        return None
    code = error.get("err_code", 0)
    return PubAck(
        stream=stream,
        domain=str(ack.get("domain", "")),
        seq=seq,
        duplicate=bool(ack.get("duplicate")),
        code=code if isinstance(code, int) else 0,
        error=str(error.get("description", "")),
    )


class Conversation:
    """The open requests of one copy of a program, across its connections.

    `gets_pub_ack(account, subject)` returns whether a stream responds to a publish.
    """

    def __init__(self, gets_pub_ack: Callable[[str, str], bool]) -> None:
        self._gets_pub_ack = gets_pub_ack
        self._awaited: dict[bytes, Awaited] = {}  # by the program's reply subject
        self._received: dict[bytes, str] = {}  # the reply subject of a received request -> its subject

    def interpret_sent(self, frame: Frame, account: str = "") -> Meaning:
        """Return the meaning of a message sent in `account`, and remember it if it expects a response."""
        subject, stream = text(frame.subject), ""
        if frame.subject.startswith(ACK_PREFIX):
            verb = ack_verb(frame.payload) or "ignored"
            meaning = Meaning("progress" if verb == "wpi" else verb, reference=subject)
            kind, subject = "progress" if verb in ("wpi", "ignored") else "ack", ""
        elif (unprefixed := strip_api_prefix(subject)).startswith("$JS."):
            subject = unprefixed
            meaning, kind = Meaning("api", subject), "api"
            if pull := _PULL.search(subject):
                meaning, kind = Meaning("pull", text(frame.reply), pull[1]), "pull"
            elif read := _KV_READ.search(subject):
                key = read[2] or load_object(frame.payload).get("last_by_subj")
                kind, subject = "read", key if isinstance(key, str) else f"$KV.{read[1]}"
                stream = f"KV_{read[1]}"
        elif frame.subject in self._received or subject.startswith("_INBOX."):
            meaning, kind = Meaning("reply", self._received.get(frame.subject, "")), "request"
        else:
            meaning = Meaning("publish", subject)
            kind = "store" if frame.reply and self._gets_pub_ack(account, subject) else "request"
        if frame.reply:
            meaning.awaited = Awaited(kind, subject, len(frame.payload), meaning.reference * (kind == "ack"))
            meaning.awaited.stream = stream
            _remember(self._awaited, frame.reply, meaning.awaited)
        return meaning

    def interpret_received(self, frame: Frame) -> Meaning:
        """Return the meaning of a message for the program, and remember it if it expects a reply."""
        subject = text(frame.subject)
        if frame.reply.startswith(ACK_PREFIX):
            return Meaning("delivery", subject, text(frame.reply))
        if awaited := self._awaited.get(frame.subject):
            kind = _REPLY_KINDS.get(awaited.kind, "status")
            return Meaning(kind, awaited.subject, awaited.reference, awaited)
        if frame.status and not frame.payload:  # a push consumer's heartbeat or flow control
            return Meaning("status", subject)
        if frame.reply:
            _remember(self._received, frame.reply, subject)
        return Meaning("delivery", subject)


def _remember(table: dict[bytes, T], key: bytes, value: T) -> None:
    """Store `value` as the newest entry of `table`; above MAX_REMEMBERED, forget the older half."""
    table.pop(key, None)
    table[key] = value
    if len(table) > MAX_REMEMBERED:
        for old in list(table)[: MAX_REMEMBERED // 2]:
            del table[old]
