"""Parsing of the server's replies: stream acks, and statuses in headers."""

from __future__ import annotations

import contextlib
import re

from natslab._util.files import load_json
from natslab.tools.bench.meter import Meter
from natslab.tools.bench.raw_client import BenchError, Message, RawClient

#: The PubAck of a newly stored message.
_ACK_PATTERN = rb'\{"stream":"[^"]*", ?(?:"domain":"[^"]*", ?)?"seq":\d+\}'
ACK = re.compile(_ACK_PATTERN)
_INBOX_NUMBER = re.compile(rb"\.(\d+) 9 ")
_LOOKUP_HINT = "Look up the error code with %nats errors lookup CODE."


def check_status(message: Message) -> bytes:
    """Return the status code in a message's headers, such as b"404"; b"" if it has none.

    Raises BenchError for "no responders" (503) and for a service error.
    """
    headers = message.headers
    if not headers or (headers[8:9] != b" " and b"-Error:" not in headers):
        return b""
    first, *lines = headers.split(b"\r\n")
    code = first[9:12]
    if code == b"503":
        raise BenchError(
            "The request failed because there are no responders on its subject.",
            "Check that a stream or a service handles that subject.",
        )
    failed = next((line for line in lines if line.lower().startswith(b"nats-service-error:")), b"")
    if failed:
        reason = failed.partition(b":")[2].decode(errors="replace").strip()
        raise BenchError(
            f"The service replied with an error: {reason}.",
            "Fix the error in the service, then run the benchmark again.",
        )
    return code


def check_ack(message: Message, meter: Meter) -> None:
    """Raise BenchError unless a reply is a PubAck, and count a duplicate in `meter`.

    Unlike `parse_ack`, it does not parse an ordinary one.
    """
    if not ACK.fullmatch(message.data):
        parse_ack(message, meter)


def parse_ack(message: Message, meter: Meter) -> int:
    """Return how many messages a PubAck covers (more than one for a batch); count a duplicate in `meter`.

    Raises BenchError if the stream refused the message, or if the reply is not from a stream.
    """
    check_status(message)
    try:
        ack = load_json(message.data)
        if "error" not in ack and not ack["stream"]:
            raise KeyError
    except (ValueError, KeyError, TypeError):
        raise BenchError(
            "An ordinary subscriber replied to a published message, but the benchmark expected an "
            "acknowledgement from a stream.",
            "Use a subject that the stream captures and that no other subscriber replies on.",
        ) from None
    if error := ack.get("error"):
        reason = str(error.get("description", "no reason given")).rstrip(".")
        raise BenchError(
            f"The stream rejected a message: {reason} (error {error.get('err_code', '?')}).", _LOOKUP_HINT
        )
    if ack.get("duplicate"):
        meter.again += 1
    return int(ack.get("count", 1))


def parse_flow_ack(message: Message, meter: Meter) -> tuple[int, int]:
    """Return (acked sequence, messages until the next ack) from a fast batch's ack.

    The final PubAck gives (the batch's message count, 0), and counts a duplicate in `meter`. Raises
    BenchError for a gap or a refusal.
    """
    with contextlib.suppress(ValueError, KeyError, TypeError):
        ack = load_json(message.data)
        if ack["type"] == "ack":
            return ack["seq"], ack["msgs"]
        if ack["type"] == "gap":
            raise BenchError(
                f"Part of the batch was lost: the stream detected a gap before message {ack['seq']:,}.",
                "Use a smaller --batch or --max-outstanding-acks.",
            )
    return parse_ack(message, meter), 0


class AckReader:
    """Reads the PubAcks sent to `inbox`.1, `inbox`.2, ..., many at a time."""

    def __init__(self, client: RawClient, inbox: str, meter: Meter) -> None:
        self._client = client
        self._meter = meter
        frame = rb"MSG %b\.\d+ 9 \d+\r\n%b\r\n" % (re.escape(inbox.encode()), _ACK_PATTERN)
        self._ack_run = re.compile(b"(?:%b)+" % frame)

    def read(self, seconds: float | None = None) -> list[int]:
        """Wait for acks, and return the numbers of their messages. Raises ReadTimeout or BenchError.

        With `seconds`, wait no longer than that; the list may then be empty. Duplicates are counted in the
        meter.
        """
        numbers = []
        message = self._client.read() if seconds is None else self._client.poll(seconds)
        while message is not None:
            check_ack(message, self._meter)
            numbers.append(int(message.subject.rpartition(b".")[2]))
            numbers += map(int, _INBOX_NUMBER.findall(self._client.take_matching(self._ack_run)))
            message = self._client.next_buffered()
        return numbers
