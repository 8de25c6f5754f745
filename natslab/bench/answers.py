"""What a server answers: acks of streams, and the statuses that stand in headers."""

from __future__ import annotations

import contextlib
import re

from natslab._util.files import load_json
from natslab.bench.meter import Meter
from natslab.bench.raw_client import Message, RawClient, Trouble

#: What a stream says of a message that it has newly stored.
_SAID = rb'\{"stream":"[^"]*", ?(?:"domain":"[^"]*", ?)?"seq":\d+\}'
ACK = re.compile(_SAID)
_NUMBER = re.compile(rb"\.(\d+) 9 ")
_LOOK = "The codes are explained by %nats errors lookup CODE."


def status(message: Message) -> bytes:
    """The status in its headers, or nothing. Raises Trouble when it says that nobody is there, or failed."""
    headers = message.headers
    if not headers or (headers[8:9] != b" " and b"-Error:" not in headers):
        return b""
    first, *lines = headers.split(b"\r\n")
    said = first[9:12]
    if said == b"503":
        raise Trouble(
            "Nobody answers there (no responders).", "Is there a stream or a service on that subject?"
        )
    failed = next((line for line in lines if line.lower().startswith(b"nats-service-error:")), b"")
    if failed:
        words = failed.partition(b":")[2].decode(errors="replace").strip()
        raise Trouble(f"The service answers that it failed: {words}.", "Look at the service.")
    return said


def acknowledged(message: Message, meter: Meter) -> None:
    """Check the answer of a stream to one message."""
    if not ACK.fullmatch(message.data):
        judged(message, meter)


def judged(message: Message, meter: Meter) -> int:
    """The same, of an answer that says more: a duplicate is counted, a refusal raised.

    Returns how many messages it is about: those of a batch together.
    """
    status(message)
    try:
        said = load_json(message.data)
        if "error" not in said and not said["stream"]:
            raise KeyError
    except (ValueError, KeyError, TypeError):
        raise Trouble(
            "What answered is no stream.", "A subscriber answers there; use another subject."
        ) from None
    if error := said.get("error"):
        what = str(error.get("description", "no reason given")).rstrip(".")
        raise Trouble(f"The stream refused a message: {what} (error {error.get('err_code', '?')}).", _LOOK)
    if said.get("duplicate"):
        meter.again += 1
    return int(said.get("count", 1))


def flow(message: Message, meter: Meter) -> tuple[int, int]:
    """A flow ack of a fast batch: how many messages are acked, and after how many more the next ack comes.

    That is 0 when the batch has ended. Raises Trouble for a gap or a refusal.
    """
    with contextlib.suppress(ValueError, KeyError, TypeError):
        said = load_json(message.data)
        if said["type"] == "ack":
            return said["seq"], said["msgs"]
        if said["type"] == "gap":
            raise Trouble(
                f"The stream missed messages before number {said['seq']:,} of the batch.",
                "Give a smaller --batch or --max-outstanding-acks.",
            )
    return judged(message, meter), 0


class Acks:
    """The acks of messages that want them at `inbox`.1, `inbox`.2, …, read many at a time."""

    def __init__(self, client: RawClient, inbox: str, meter: Meter) -> None:
        self._client = client
        self._meter = meter
        one = rb"MSG %b\.\d+ 9 \d+\r\n%b\r\n" % (re.escape(inbox.encode()), _SAID)
        self._run = re.compile(b"(?:%b)+" % one)

    def take(self, seconds: float | None = None) -> list[int]:
        """Wait for acks, and return the numbers of their messages. Raises Silence.

        With `seconds`, wait no longer than that; the list may then be empty.
        """
        numbers = []
        message = self._client.read() if seconds is None else self._client.poll(seconds)
        while message is not None:
            acknowledged(message, self._meter)
            numbers.append(int(message.subject.rpartition(b".")[2]))
            numbers += map(int, _NUMBER.findall(self._client.run(self._run)))
            message = self._client.next()
        return numbers
