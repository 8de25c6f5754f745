"""Reading messages out of a stream: by a direct get where the stream allows it, else by its API.

A direct get (ADR-31) is answered by any replica and leaves no trace; several messages come in one go.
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
from natslab.clients.connection import Plain
from natslab.clients.headers import read_lines
from natslab.clients.in_flight import untraced
from natslab.clients.jsapi import Api, JetStreamError
from natslab.errors import ClientError, Timeout

SUBJECTS = 1000  # whose last messages are asked for at once; the server answers for 1024 at most
_MOST = 50_000  # messages of one answer; each costs the server as much as some thousand messages
_GETS = 100  # single gets that are under way at once
_BYTES = 8 << 20  # of one answer, at least one message; the server drops who has 64 MB waiting

_ADDED = ("Nats-Stream", "Nats-Subject", "Nats-Sequence", "Nats-Time-Stamp")
_LINE = len(b"NATS/1.0\r\n")  # before the headers
_STATUS = b"NATS/1.0 "  # what begins so is no message


class Kept:
    """A message as a stream keeps it."""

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
        self.pending = pending  # more that match, where several were asked for


class Reader:
    """Reads from one stream.

    Parameters
    ----------
    config: of the stream, as STREAM.INFO has it.
    """

    def __init__(self, api: Api, config: dict[str, Any]) -> None:
        self.api = api
        self.stream = str(config["name"])
        # mirror_direct lets a mirror answer for its origin, not under its own name.
        self.direct = bool(config.get("allow_direct"))
        self._single = config.get("max_msgs_per_subject") == 1  # every message is the last of its subject

    async def last(self, subject: str) -> Kept | None:
        """The last message of a subject, or of all that match a pattern; None when there is none."""
        if not self.direct:
            return await self._get({"last_by_subj": subject})
        if "*" in subject or ">" in subject:
            body = json.dumps({"last_by_subj": subject}).encode()
            return _kept(await self.api.raw(f"DIRECT.GET.{self.stream}", body))
        return _kept(await self.api.raw(f"DIRECT.GET.{self.stream}.{subject}"))

    async def at(self, seq: int) -> Kept | None:
        """The message with that sequence; None when there is none."""
        if self.direct:
            return _kept(await self.api.raw(f"DIRECT.GET.{self.stream}", json.dumps({"seq": seq}).encode()))
        return await self._get({"seq": seq})

    async def each(
        self, subject: str, batch: int = 1000, first: dict[str, Any] | None = None
    ) -> AsyncIterator[Kept]:
        """Every message of a subject, oldest first; so many are asked for at once.

        `first`: where to begin, as the server has it: {"seq": 7} or {"start_time": "…"}.
        """
        start = first or {"seq": 1}
        while True:
            if self.direct:
                some = await self._several({**start, "next_by_subj": subject, "batch": batch})
            else:
                one = await self._get({**start, "next_by_subj": subject})
                some = [one] if one is not None else []
            for kept in some:
                yield kept
            if not some or (self.direct and not some[-1].pending):
                return
            start = {"seq": some[-1].seq + 1}

    async def all(self, subject: str) -> list[Kept]:
        """The same in a list."""
        return [kept async for kept in self.each(subject)]

    async def lasts(self, pattern: str, up_to: int = 0) -> list[Kept]:
        """The last message of every subject that matches the pattern, by subject.

        `up_to`: the last until this sequence; 0: until now.
        """
        found: dict[str, Kept] = {}
        if self.direct and self._single and not up_to:
            async for kept in self.each(pattern, _MOST):
                found[kept.subject] = kept
            return sorted(found.values(), key=lambda kept: kept.subject)
        names = sorted(await self.subjects(pattern))
        if not self.direct:
            several = [names[i : i + _GETS] for i in range(0, len(names), _GETS)]
            lasts = [one for some in several for one in await asyncio.gather(*map(self.last, some))]
            return [one for one in lasts if one is not None]
        for some in self._portions(names):
            seq = 1
            while seq:
                body = {"seq": seq, "multi_last": some, "batch": SUBJECTS, "up_to_seq": up_to}
                page = await self._several(body)
                found |= {kept.subject: kept for kept in page}
                seq = page[-1].seq + 1 if page and page[-1].pending else 0
        return sorted(found.values(), key=lambda kept: kept.subject)

    def _portions(self, names: list[str]) -> Iterator[list[str]]:
        """The subjects in requests that the server takes."""
        room = self.api.client.max_payload // 2
        some: list[str] = []
        size = 0
        for name in names:
            more = len(json.dumps(name)) + 2
            if some and (len(some) == SUBJECTS or size + more > room):
                yield some
                some, size = [], 0
            some.append(name)
            size += more
        if some:
            yield some

    async def subjects(self, pattern: str = ">") -> dict[str, int]:
        """How many messages each subject has."""
        found: dict[str, int] = {}
        while True:
            said = await self.api.call(
                f"STREAM.INFO.{self.stream}", {"subjects_filter": pattern, "offset": len(found)}
            )
            page = said["state"].get("subjects") or {}
            found |= page
            if not page or len(found) >= said.get("total", 0):
                return found

    async def _get(self, body: dict[str, Any]) -> Kept | None:
        try:
            said = (await self.api.call(f"STREAM.MSG.GET.{self.stream}", body))["message"]
        except JetStreamError as e:
            if e.code == 10037:  # there is no such message
                return None
            raise
        return Kept(
            said["subject"],
            said["seq"],
            base64.b64decode(said.get("data") or ""),
            _headers(base64.b64decode(said.get("hdrs") or "")),
            moment(said["time"]),
        )

    async def _several(self, body: dict[str, Any]) -> list[Kept]:
        """The messages of one direct get in a batch; `pending` of the last says how many it left out.

        Raises Timeout when the server is silent, ClientError when it refuses.
        """
        answers: list[tuple[bytes, bytes]] = []
        ended: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()

        def came(headers: bytes, data: bytes) -> None:
            if not headers.startswith(_STATUS):
                answers.append((headers, data))
            elif not ended.done():
                ended.set_result(headers)

        client = cast(Plain, self.api.client)
        async with client.answered(came) as inbox:
            with untraced():
                request = json.dumps({**body, "max_bytes": _BYTES}).encode()
                await client.publish(f"{self.api.prefix}.DIRECT.GET.{self.stream}", request, inbox)
            before = -1
            while not ended.done() and len(answers) > before:
                before = len(answers)
                await asyncio.wait({ended}, timeout=self.api.timeout)
        if not ended.done():
            raise Timeout(
                f"The stream {self.stream} did not answer within {self.api.timeout:g} s.",
                "Is the server frozen? %natslab status shows.",
            )
        self._ended(ended.result())
        return [_read(headers, data) for headers, data in answers]

    def _ended(self, headers: bytes) -> None:
        """Whether the status at the end of an answer is one: 204 after a batch, 404 when there is nothing."""
        line = headers.removeprefix(_STATUS).partition(b"\r\n")[0].decode(errors="replace")
        status, _, description = line.partition(" ")
        if status not in ("204", "404"):
            why = "nobody answers" if status == "503" else description or status
            raise ClientError(
                f"The stream {self.stream} cannot be read directly: {why}.",
                f"Is it there, and does it allow it? {command('%js stream info', self.stream)}",
            )


def _kept(answer: Msg) -> Kept | None:
    """The message in the answer to a direct get; None where it is a status: not found."""
    headers = dict(answer.headers or {})
    if "Nats-Sequence" not in headers:
        return None
    own = {k: v for k, v in headers.items() if k not in _ADDED}
    return Kept(
        headers["Nats-Subject"],
        int(headers["Nats-Sequence"]),
        answer.data,
        own,
        moment(headers["Nats-Time-Stamp"]),
    )


def _read(block: bytes, data: bytes) -> Kept:
    """The same of one answer of many: the server's headers stand behind those of the message."""
    at = block.rfind(b"Nats-Stream: ")
    told = read_lines(block[at:])
    return Kept(
        told["Nats-Subject"],
        int(told["Nats-Sequence"]),
        data,
        read_lines(block[_LINE:at]) if at > _LINE else {},
        moment(told["Nats-Time-Stamp"]),
        int(told.get("Nats-Num-Pending", 0)),
    )


def _headers(block: bytes) -> dict[str, str]:
    found: dict[str, str] = {}
    for line in block.decode(errors="replace").split("\r\n")[1:]:
        name, colon, value = line.partition(":")
        if colon:
            found.setdefault(name.strip(), value.strip())
    return found


def moment(text: str) -> datetime.datetime:
    """A time as the server writes it (RFC 3339, up to nanoseconds), to the microsecond."""
    return datetime.datetime.fromisoformat(text)
