"""The reports of a lab's clients: immutable records with the wall-clock time `at`.

`client` is the client's label. Payloads, subjects and headers are untrusted input.
"""

from __future__ import annotations

import time
from typing import Any, Literal, TypeAlias

import msgspec

# "drop": delivered, but discarded by the client because its handler is too slow.
Direction: TypeAlias = Literal["pub", "recv", "drop"]

#: `Published.timeout` of a program's request: the protocol does not reveal how long the requester waits.
UNKNOWN_TIMEOUT = -1.0
_STREAM_HEADERS = ("nats-", "kv-operation")  # prefixes of the headers that a stream acts on


class BaseReport(msgspec.Struct, frozen=True, kw_only=True, gc=False, tag=True):
    """The fields of every report."""

    at: float  # time.time()
    client: str


class Connection(BaseReport, frozen=True, kw_only=True, gc=False):
    """A connection opened, was lost, or closed permanently. "open" with a `why` is a non-fatal error.

    Subscriptions survive "lost", and end with "closed".
    """

    no: int
    state: Literal["open", "lost", "closed"]
    server: str = ""
    cid: int = 0
    account: str = ""  # known only for the lab's own users
    why: str = ""
    name: str = ""  # in a program's CONNECT; untrusted
    program: str = ""  # this and `alias` are as for the tape's Conn
    alias: str = ""


class Subscription(BaseReport, frozen=True, kw_only=True, gc=False):
    """A subscription was opened, got a message limit, or was closed."""

    sid: int
    subject: str
    queue: str = ""
    state: Literal["open", "closed"] = "open"
    limit: int = 0


class Published(BaseReport, frozen=True, kw_only=True, gc=False):
    """One message was published. `dry` means Nats-Trace-Only: it is traced but not delivered."""

    id: str
    subject: str
    reply: str = ""
    size: int = 0
    payload: bytes = b""  # at most the first 256 bytes, or `ClientRegistry.max_reported_payload`
    headers: tuple[tuple[str, str], ...] = ()
    traced: bool = False
    timeout: float = 0.0  # seconds a requester waits; 0: not a request
    dry: bool = False


class Delivered(BaseReport, frozen=True, kw_only=True, gc=False):
    """One message arrived for the subscription (client, sid)."""

    id: str
    sid: int
    subject: str
    pattern: str
    queue: str = ""
    reply: str = ""
    size: int = 0
    status: str = ""
    held: bool = False  # a consumer delivery that the client holds until the user acknowledges it
    overheard: bool = False  # a consumer delivery that was meant for another client
    marker: tuple[tuple[str, str], ...] = ()  # its headers, if it marks a deletion or an expiry
    omitted_size: int = 0  # bytes of payload that a consumer with headers_only has left out


class Stored(BaseReport, frozen=True, kw_only=True, gc=False):
    """A stream replied to a publish: it stored the message, found it a duplicate, or refused it.

    For a fast publisher, one report covers the `count` messages from `seq - count + 1` to `seq`.
    """

    stream: str
    domain: str = ""  # its JetStream domain, if `stream` does not tell it from one in another domain yet
    id: str = ""
    subject: str = ""
    seq: int = 0
    count: int = 1
    size: int = 0  # bytes of payload, of all `count` together
    payload: bytes = b""  # at most the first 256 bytes
    headers: tuple[tuple[str, str], ...] = ()  # only those that a stream acts on
    duplicate: bool = False
    code: int = 0  # the server's error code when it refused
    error: str = ""


class Bulk(BaseReport, frozen=True, kw_only=True, gc=False):
    """The exact number of messages between `since` and `at`. `first` has up to three sample subjects."""

    way: Direction
    subject: str
    sid: int = 0
    queue: str = ""
    count: int = 0
    bytes: int = 0
    since: float = 0.0
    first: tuple[str, ...] = ()


class Outcome(BaseReport, frozen=True, kw_only=True, gc=False):
    """How the request `id` ended, with `count` replies, `took` seconds after it was sent."""

    id: str
    outcome: Literal["answered", "error", "no responders", "timeout"]
    count: int = 0
    took: float = 0.0
    error: str = ""  # the responder's message, if its reply reports a failure


class Captured(BaseReport, frozen=True, kw_only=True, gc=False):
    """The beginning of one protocol frame on a program's connection, with its secrets not masked yet."""

    connection: int
    sent: bool  # by the program
    data: bytes
    size: int  # bytes of the whole frame
    last: bool = False  # later frames in this direction are not captured


class Note(BaseReport, frozen=True, kw_only=True, gc=False):
    """Any other fact about a program, which goes onto the tape as a Snap of this `kind`."""

    kind: str
    data: dict[str, Any] = {}


Report: TypeAlias = (
    Connection | Subscription | Published | Delivered | Stored | Bulk | Outcome | Captured | Note
)


def make_ignored_reply_report(client: str, reply: str, body: bytes) -> Note:
    """Return the report, timed now, of a message to the ack subject `reply` that is no acknowledgement."""
    data = {"reply": reply, "payload": body[:256].decode(errors="replace"), "size": len(body)}
    return Note(at=time.time(), client=client, kind="reply ignored", data=data)


def make_stored_report(
    published: Published,
    stream: str,
    seq: int,
    *,
    duplicate: bool = False,
    code: int = 0,
    error: str = "",
    domain: str = "",
) -> Stored:
    """Return the Stored report, timed now, of a stream's reply to the message `published`."""
    return Stored(
        at=time.time(),
        client=published.client,
        id=published.id,
        stream=stream,
        domain=domain,
        subject=published.subject,
        seq=seq,
        size=published.size,
        payload=published.payload,
        headers=tuple((k, v) for k, v in published.headers if k.lower().startswith(_STREAM_HEADERS)),
        duplicate=duplicate,
        code=code,
        error=error,
    )
