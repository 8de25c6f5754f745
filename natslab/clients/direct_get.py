"""Read messages from a stream: by direct get if the stream allows it, otherwise by STREAM.MSG.GET.

Any replica can answer a direct get (ADR-31). It leaves no trace, and can return a batch of messages.
"""

from __future__ import annotations

import asyncio
import base64
import datetime
import json
from collections.abc import AsyncIterator, Iterator
from typing import Any, cast

from nats.aio.msg import Msg

from natslab._util.text import command
from natslab.clients.connection import BaseClient
from natslab.clients.header_block import parse_header_lines
from natslab.clients.in_flight import untraced
from natslab.clients.jsapi import Api, JetStreamError
from natslab.clients.server_features import is_older, require_release
from natslab.errors import ClientError, Timeout

MAX_SUBJECTS = 1000  # per multi_last request; the server allows 1024
_MAX_BATCH = 50_000  # messages; each request costs the server as much as a few thousand messages
_CONCURRENT_GETS = 100
_MAX_BATCH_BYTES = 8 << 20  # at least one message is sent; the server drops a client with 64 MB pending

_SERVER_HEADERS = ("Nats-Stream", "Nats-Subject", "Nats-Sequence", "Nats-Time-Stamp")
_VERSION_LINE_SIZE = len(b"NATS/1.0\r\n")  # bytes before the headers
_STATUS_PREFIX = b"NATS/1.0 "  # a header block that begins like this is a status, not a message


class StoredMessage:
    """A message as a stream stores it."""

    __slots__ = ("data", "headers", "pending", "seq", "subject", "time")

    def __init__(
        self,
        subject: str,
        seq: int,
        data: bytes,
        headers: dict[str, str],
        time: datetime.datetime,
        pending: int = 0,
    ) -> None:
        self.subject = subject
        self.seq = seq
        self.data = data
        self.headers = headers
        self.time = time
        self.pending = pending  # in a batch, the number of further matching messages


async def fetch_subject_counts(api: Api, stream: str, filter: str) -> dict[str, int]:
    """Return the number of messages per subject that matches `filter`, fetched in pages of 100,000."""
    counts: dict[str, int] = {}
    while True:
        response = await api.call(
            f"STREAM.INFO.{stream}", {"subjects_filter": filter or ">", "offset": len(counts)}
        )
        page = response["state"].get("subjects") or {}
        counts |= page
        if not page or len(counts) >= response.get("total", 0):
            return counts


class StreamReader:
    """Reads stored messages from one stream. `config` is the stream's configuration from STREAM.INFO."""

    def __init__(self, api: Api, config: dict[str, Any]) -> None:
        self.api = api
        self.stream = str(config["name"])
        # mirror_direct lets a mirror answer for its origin, not under its own name.
        self.direct = bool(config.get("allow_direct"))
        self._can_batch = self.direct and not is_older(api.local_version, "2.11")
        self._one_per_subject = (
            config.get("max_msgs_per_subject") == 1
        )  # every message is the last of its subject

    async def last(self, subject: str) -> StoredMessage | None:
        """Return the last message on a subject, which may have wildcards; None if there is none."""
        if not self.direct:
            return await self._get_by_api({"last_by_subj": subject})
        if "*" in subject or ">" in subject:
            body = json.dumps({"last_by_subj": subject}).encode()
            return _parse_reply(await self.api.call_raw(f"DIRECT.GET.{self.stream}", body))
        return _parse_reply(await self.api.call_raw(f"DIRECT.GET.{self.stream}.{subject}"))

    async def get(self, seq: int) -> StoredMessage | None:
        """Return the message with sequence number `seq`; None if there is none."""
        if self.direct:
            return _parse_reply(
                await self.api.call_raw(f"DIRECT.GET.{self.stream}", json.dumps({"seq": seq}).encode())
            )
        return await self._get_by_api({"seq": seq})

    async def iter_messages(
        self, subject: str, batch: int = 1000, first: dict[str, Any] | None = None
    ) -> AsyncIterator[StoredMessage]:
        """Yield every message on a subject, oldest first, fetching up to `batch` per request.

        `first` is the starting point in the server's terms: {"seq": 7} or {"start_time": "…"}.
        """
        start = first or {"seq": 1}
        if "start_time" in start:
            require_release(self.api.local_version, "2.11", "Reading from a start time without a consumer")
        while True:
            if self._can_batch:
                page = await self._get_batch({**start, "next_by_subj": subject, "batch": batch})
            else:
                single = await self._get_by_api({**start, "next_by_subj": subject})
                page = [single] if single is not None else []
            for message in page:
                yield message
            if not page or (self._can_batch and not page[-1].pending):
                return
            start = {"seq": page[-1].seq + 1}

    async def list_messages(self, subject: str) -> list[StoredMessage]:
        """Return every message on a subject, oldest first."""
        return [message async for message in self.iter_messages(subject)]

    async def last_per_subject(self, pattern: str, up_to: int = 0) -> list[StoredMessage]:
        """Return the last message of each subject that matches `pattern`, sorted by subject.

        With batched direct get, a non-zero `up_to` ignores messages after that sequence number.
        """
        latest: dict[str, StoredMessage] = {}
        if self._can_batch and self._one_per_subject and not up_to:
            async for message in self.iter_messages(pattern, _MAX_BATCH):
                latest[message.subject] = message
            return sorted(latest.values(), key=lambda message: message.subject)
        names = sorted(await fetch_subject_counts(self.api, self.stream, pattern))
        if not self._can_batch:
            groups = [names[i : i + _CONCURRENT_GETS] for i in range(0, len(names), _CONCURRENT_GETS)]
            lasts = [message for group in groups for message in await asyncio.gather(*map(self.last, group))]
            return [message for message in lasts if message is not None]
        for group in self._split_subjects(names):
            seq = 1
            while seq:
                body = {"seq": seq, "multi_last": group, "batch": MAX_SUBJECTS, "up_to_seq": up_to}
                page = await self._get_batch(body)
                latest |= {message.subject: message for message in page}
                seq = page[-1].seq + 1 if page and page[-1].pending else 0
        return sorted(latest.values(), key=lambda message: message.subject)

    def _split_subjects(self, names: list[str]) -> Iterator[list[str]]:
        """Yield the subjects in groups that each fit into one multi_last request."""
        max_size = self.api.client.max_payload // 2
        group: list[str] = []
        size = 0
        for name in names:
            name_size = len(json.dumps(name)) + 2
            if group and (len(group) == MAX_SUBJECTS or size + name_size > max_size):
                yield group
                group, size = [], 0
            group.append(name)
            size += name_size
        if group:
            yield group

    async def _get_by_api(self, body: dict[str, Any]) -> StoredMessage | None:
        """Fetch and return one message with STREAM.MSG.GET; None if there is no such message."""
        try:
            fields = (await self.api.call(f"STREAM.MSG.GET.{self.stream}", body))["message"]
        except JetStreamError as e:
            if e.code == 10037:  # there is no such message
                return None
            raise
        return StoredMessage(
            fields["subject"],
            fields["seq"],
            base64.b64decode(fields.get("data") or ""),
            _parse_headers(base64.b64decode(fields.get("hdrs") or "")),
            parse_time(fields["time"]),
        )

    async def _get_batch(self, body: dict[str, Any]) -> list[StoredMessage]:
        """Return the messages of one batched direct get; the last one's `pending` counts those left out.

        Subscribes to a temporary inbox. Returns [] if nothing matches. Raises Timeout if the server stops
        sending, and ClientError if it refuses.
        """
        replies: list[tuple[bytes, bytes]] = []
        end_status: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()

        def on_reply(headers: bytes, data: bytes) -> None:
            """Append a message to `replies`, or resolve `end_status` with the first status."""
            if not headers.startswith(_STATUS_PREFIX):
                replies.append((headers, data))
            elif not end_status.done():
                end_status.set_result(headers)

        client = cast(BaseClient, self.api.client)
        async with client.answered(on_reply) as inbox:
            with untraced():
                request = json.dumps({**body, "max_bytes": _MAX_BATCH_BYTES}).encode()
                await client.publish(f"{self.api.prefix}.DIRECT.GET.{self.stream}", request, inbox)
            before = -1
            while not end_status.done() and len(replies) > before:
                before = len(replies)
                await asyncio.wait({end_status}, timeout=self.api.timeout)
        if not end_status.done():
            raise Timeout(
                f"Stream {self.stream} did not reply within {self.api.timeout:g} s.",
                "The server may be frozen. Check with %natslab status.",
            )
        self._check_end_status(end_status.result())
        return [_parse_batch_reply(headers, data) for headers, data in replies]

    def _check_end_status(self, headers: bytes) -> None:
        """Raise ClientError unless the status that ends a batch is 204 (complete) or 404 (no messages)."""
        line = headers.removeprefix(_STATUS_PREFIX).partition(b"\r\n")[0].decode(errors="replace")
        status, _, description = line.partition(" ")
        if status not in ("204", "404"):
            reason = "no responders" if status == "503" else description or status
            raise ClientError(
                f"The direct get request to stream {self.stream} failed: {reason}.",
                "To check that the stream exists and allows direct get requests, run: "
                f"{command('%js stream info', self.stream)}",
            )


def _parse_reply(reply: Msg) -> StoredMessage | None:
    """Return the message in a reply to a single direct get; None if the reply is a status (not found).

    The headers that the server adds are removed from the message's own.
    """
    headers = dict(reply.headers or {})
    if "Nats-Sequence" not in headers:
        return None
    original = {k: v for k, v in headers.items() if k not in _SERVER_HEADERS}
    return StoredMessage(
        headers["Nats-Subject"],
        int(headers["Nats-Sequence"]),
        reply.data,
        original,
        parse_time(headers["Nats-Time-Stamp"]),
    )


def _parse_batch_reply(block: bytes, data: bytes) -> StoredMessage:
    """Return the message in a raw reply to a batched get, whose server headers follow the message's own."""
    split = block.rfind(b"Nats-Stream: ")
    metadata = parse_header_lines(block[split:])
    return StoredMessage(
        metadata["Nats-Subject"],
        int(metadata["Nats-Sequence"]),
        data,
        parse_header_lines(block[_VERSION_LINE_SIZE:split]) if split > _VERSION_LINE_SIZE else {},
        parse_time(metadata["Nats-Time-Stamp"]),
        int(metadata.get("Nats-Num-Pending", 0)),
    )


def _parse_headers(block: bytes) -> dict[str, str]:
    """Parse a header block into a dict, keeping the first value of a repeated name."""
    headers: dict[str, str] = {}
    for line in block.decode(errors="replace").split("\r\n")[1:]:
        name, colon, value = line.partition(":")
        if colon:
            headers.setdefault(name.strip(), value.strip())
    return headers


def parse_time(text: str) -> datetime.datetime:
    """Parse a server timestamp (RFC 3339, up to nanoseconds) into a datetime with microseconds."""
    return datetime.datetime.fromisoformat(text)
