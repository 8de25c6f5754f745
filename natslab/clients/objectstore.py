"""An object store: a stream that holds files cut into chunks, and a description of each (ADR-20).

The chunks of an object are messages on $O.<bucket>.C.<nuid>, its description is the last message on
$O.<bucket>.M.<name in base64>. The digest over all chunks is checked whenever an object is read.
"""

from __future__ import annotations

import base64
import contextlib
import datetime
import hashlib
import json
import re
from collections.abc import AsyncIterable, AsyncIterator, Iterable
from typing import Any

from nats.nuid import NUID

from natslab._util.files import load_json
from natslab._util.text import command
from natslab._util.times import timestamp_in
from natslab.clients.direct_get import StoredMessage, StreamReader
from natslab.clients.js_publish import store
from natslab.clients.jsapi import Api
from natslab.clients.keyvalue import check_bucket, fetch_bucket_info
from natslab.errors import ClientError, CommandError, NatslabError

STREAM_PREFIX = "OBJ_"
CHUNK_SIZE = 128 * 1024  # bytes; the default of all NATS clients
_BATCH = 64  # chunks fetched per request
_ROLLUP = {"Nats-Rollup": "sub"}


class DamagedDescription(ClientError):
    """An object's metadata message is invalid."""


class ObjectInfo:
    """The metadata of one object; `fields` is its raw JSON."""

    def __init__(
        self, bucket: str, fields: dict[str, Any], modified: datetime.datetime, seq: int = 0
    ) -> None:
        self.bucket = bucket
        self.fields = fields
        self.name = str(fields.get("name", ""))
        self.description = str(fields.get("description") or "")
        self.size = int(fields.get("size") or 0)
        self.chunks = int(fields.get("chunks") or 0)
        self.digest = str(fields.get("digest") or "")
        self.deleted = bool(fields.get("deleted"))
        self.nuid = str(fields.get("nuid", ""))
        self.headers: dict[str, str] = {
            k: v if isinstance(v, str) else ", ".join(v) for k, v in (fields.get("headers") or {}).items()
        }
        self.modified = modified
        self.revision = seq

    @property
    def sha256(self) -> str:
        """The SHA-256 digest in hexadecimal; "" if it is missing or malformed."""
        with contextlib.suppress(ValueError):
            return base64.urlsafe_b64decode(self.digest.removeprefix("SHA-256=")).hex()
        return ""

    def __repr__(self) -> str:
        state = ", deleted" if self.deleted else ""
        return f"ObjectInfo({self.name!r}, size={self.size}, chunks={self.chunks}{state})"


def check_name(name: str) -> str:
    """Return `name` if it is a valid object name, else raise CommandError."""
    if not name or len(name.encode()) > 500 or any(ord(c) < 32 for c in name):
        raise CommandError(
            f"{name[:60]!r} is not a valid object name.",
            "Use a name of at most 500 bytes, without line breaks.",
        )
    return name


class ObjectStore:
    """One object store bucket. `info` is the STREAM.INFO reply for its stream."""

    def __init__(self, api: Api, name: str, info: dict[str, Any]) -> None:
        self.api = api
        self.name = name
        self.info = info
        self.config: dict[str, Any] = info["config"]
        self.reader = StreamReader(api, self.config)

    @classmethod
    async def open(cls, api: Api, name: str) -> ObjectStore:
        """Return the object store of that name. Raises JetStreamError if there is none."""
        check_bucket(name, "object store")
        info = await fetch_bucket_info(api, STREAM_PREFIX, name, "object store", "object")
        return cls(api, name, info)

    @property
    def default_chunk_size(self) -> int:
        """The default chunk size in bytes: 128 KiB, or the server's max_payload if that is smaller."""
        return min(CHUNK_SIZE, self.api.client.max_payload)

    def _meta_subject(self, name: str) -> str:
        """Return the subject of the named object's metadata."""
        return f"$O.{self.name}.M.{base64.urlsafe_b64encode(name.encode()).decode()}"

    def _chunk_subject(self, nuid: str) -> str:
        """Return the subject of the chunks of the object with this `nuid`."""
        return f"$O.{self.name}.C.{nuid}"

    def parse_info(self, message: StoredMessage) -> ObjectInfo:
        """Parse an object's metadata message. Raises DamagedDescription if it is invalid."""
        with contextlib.suppress(ValueError, TypeError, AttributeError, OverflowError):
            info = ObjectInfo(self.name, load_json(message.data), message.time, message.seq)
            link = (info.fields.get("options") or {}).get("link") or {}
            # A wildcard in the id would select the chunks of other objects, also for a purge.
            if info.name and isinstance(link, dict) and not re.search(r"[*>\s]", info.nuid):
                return info
        raise DamagedDescription(
            f"Message {message.seq} in object store {self.name} does not contain valid object metadata.",
            f"Remove it: {command('%js stream rmm', STREAM_PREFIX + self.name, message.seq, flags='-f')}",
        )

    async def find(self, name: str) -> ObjectInfo | None:
        """Return an object's metadata, even if it is deleted; None if it never existed."""
        message = await self.reader.last(self._meta_subject(check_name(name)))
        return self.parse_info(message) if message is not None else None

    async def get(self, name: str) -> ObjectInfo:
        """Return an object's metadata. Raises ClientError if it does not exist or is deleted."""
        info = await self.find(name)
        if info is None or info.deleted:
            status = "was deleted from" if info is not None else "is not in"
            raise ClientError(
                f"{name} {status} the object store {self.name}.",
                f"To list the objects, run: {command('%js object ls', self.name)}",
            )
        return info

    async def objects(self, problems: list[str] | None = None) -> list[ObjectInfo]:
        """Return the metadata of all undeleted objects, sorted by name.

        Damaged metadata is skipped, and an explanation is appended to `problems`.
        """
        objects = []
        for message in await self.reader.last_per_subject(f"$O.{self.name}.M.>"):
            try:
                objects.append(self.parse_info(message))
            except DamagedDescription as e:
                if problems is not None:
                    problems.append(f"{e.what} {e.hint}")
        return sorted((o for o in objects if not o.deleted), key=lambda o: o.name)

    async def put(
        self,
        name: str,
        pieces: Iterable[bytes] | AsyncIterable[bytes],
        *,
        description: str = "",
        headers: dict[str, str] | None = None,
        chunk: int = CHUNK_SIZE,
    ) -> ObjectInfo:
        """Store an object, replacing any of that name, and return its metadata.

        `pieces` is the content, in pieces of at most `chunk` bytes; each is stored as one chunk, without
        being split. On success the old object's chunks are purged. On failure the new chunks are removed and
        the old object stays.
        """
        previous = await self.find(name)
        nuid = NUID().next().decode()
        digest, size, chunks = hashlib.sha256(), 0, 0
        try:
            async for piece in pieces if isinstance(pieces, AsyncIterable) else _to_async(pieces):
                await self._publish(self._chunk_subject(nuid), piece)
                digest.update(piece)
                size += len(piece)
                chunks += 1
            fields: dict[str, Any] = {
                "name": name,
                **({"description": description} if description else {}),
                **({"headers": {k: [v] for k, v in headers.items()}} if headers else {}),
                "options": {"max_chunk_size": chunk},
                "bucket": self.name,
                "nuid": nuid,
                "size": size,
                "mtime": timestamp_in(0),
                "chunks": chunks,
                "digest": "SHA-256=" + base64.urlsafe_b64encode(digest.digest()).decode(),
            }
            await self._publish(
                self._meta_subject(name), json.dumps(fields, separators=(",", ":")).encode(), _ROLLUP
            )
        except BaseException:
            with contextlib.suppress(NatslabError):
                await self._purge_chunks(nuid)
            raise
        if previous is not None and previous.nuid and not previous.deleted:
            await self._purge_chunks(previous.nuid)
        return await self.get(name)

    async def read(self, info: ObjectInfo) -> AsyncIterator[bytes]:
        """Yield an object's content, chunk by chunk.

        Raises ClientError at the end if the digest or size differs from `info`; discard the chunks in that
        case.
        """
        digest, size = hashlib.sha256(), 0
        async for message in self.reader.iter_messages(self._chunk_subject(info.nuid), _BATCH):
            digest.update(message.data)
            size += len(message.data)
            yield message.data
        actual = "SHA-256=" + base64.urlsafe_b64encode(digest.digest()).decode()
        # Some clients leave out the padding.
        if size != info.size or (info.digest and actual.rstrip("=") != info.digest.rstrip("=")):
            mismatch = f"{size:,} of {info.size:,} bytes" if size != info.size else "a different digest"
            raise ClientError(
                f"Object {info.name} in {self.name} is damaged: its chunks have {mismatch}.",
                "Nothing was written. Upload the object again.",
            )

    async def delete(self, name: str) -> ObjectInfo:
        """Mark an object as deleted, purge its chunks, and return its former metadata.

        Raises ClientError if it does not exist or is deleted already.
        """
        info = await self.get(name)
        fields = {
            **info.fields,
            "deleted": True,
            "size": 0,
            "chunks": 0,
            "digest": "",
            "mtime": timestamp_in(0),
        }
        await self._publish(
            self._meta_subject(name), json.dumps(fields, separators=(",", ":")).encode(), _ROLLUP
        )
        await self._purge_chunks(info.nuid)
        return info

    async def _publish(self, subject: str, data: bytes, headers: dict[str, str] | None = None) -> None:
        """Publish a message to the bucket's stream, and wait for its PubAck."""
        await store(self.api.client, subject, data, headers, self.api.timeout, self.api.on_exchange)

    async def _purge_chunks(self, nuid: str) -> None:
        """Purge the chunks of the object with this `nuid`."""
        await self.api.call(f"STREAM.PURGE.{STREAM_PREFIX}{self.name}", {"filter": self._chunk_subject(nuid)})


async def _to_async(pieces: Iterable[bytes]) -> AsyncIterator[bytes]:
    """Yield the pieces of an ordinary iterable asynchronously."""
    for piece in pieces:
        yield piece
