"""Key-value buckets: streams whose subjects are keys (ADR-8). Conflict errors name both revisions."""

from __future__ import annotations

import datetime
import re
from typing import Any

from natslab._util.text import command
from natslab.clients.direct_get import StoredMessage, StreamReader
from natslab.clients.headers import header_size
from natslab.clients.js_publish import store
from natslab.clients.jsapi import PREFIX, Api, JetStreamError
from natslab.clients.server_features import require_release
from natslab.errors import ClientError, CommandError

STREAM_PREFIX = "KV_"
OPERATION_HEADER = "KV-Operation"
MARKER_HEADER = "Nats-Marker-Reason"
PUT, DEL, PURGE, EXPIRED = "PUT", "DEL", "PURGE", "EXPIRED"

_BUCKET = re.compile(r"[A-Za-z0-9_-]+")
_KEY = re.compile(r"[-/_=.A-Za-z0-9]+")
_PATTERN = re.compile(r"[-/_=.A-Za-z0-9*>]+")
_MARKER_RETENTION = datetime.timedelta(minutes=30)  # compaction also removes delete markers older than this
_EXPECTED_HEADER = "Nats-Expected-Last-Subject-Sequence"


class Entry:
    """One revision of a key.

    `operation` is PUT, DEL, PURGE, or EXPIRED for the marker that the server leaves when a value expires.
    """

    def __init__(self, bucket: str, key: str, message: StoredMessage) -> None:
        self.bucket = bucket
        self.key = key
        self.value = message.data
        self.revision = message.seq
        self.operation = parse_operation(message.headers)
        self.created = message.time
        self.headers = message.headers
        self.pending = message.pending

    @property
    def text(self) -> str:
        """The value decoded as UTF-8, with invalid bytes as backslash escapes."""
        return self.value.decode("utf-8", "backslashreplace")

    @property
    def has_value(self) -> bool:
        """Whether this revision is a value (PUT) rather than a delete, purge or expiry marker."""
        return self.operation == PUT

    def __repr__(self) -> str:
        return f"Entry({self.key!r}, {self.value!r}, revision={self.revision}, operation={self.operation!r})"


def parse_operation(headers: dict[str, str]) -> str:
    """Return the operation (PUT, DEL, PURGE or EXPIRED) of a bucket's message with these headers.

    It follows from KV-Operation, or else from Nats-Marker-Reason. As in other clients, a message with an
    unknown operation, or with neither header, is a PUT.
    """
    if explicit := headers.get(OPERATION_HEADER, ""):
        return explicit if explicit in (DEL, PURGE) else PUT
    return {"": PUT, "MaxAge": EXPIRED, "Remove": DEL}.get(headers.get(MARKER_HEADER, ""), PURGE)


def check_bucket(name: str, kind: str = "bucket") -> str:
    """Return `name` if it is a valid bucket name, else raise CommandError. `kind` is for the message."""
    article = "an" if kind[0] in "aeiou" else "a"
    if not _BUCKET.fullmatch(name) or len(name) > 200:
        raise CommandError(
            f"{_quote_short(name)} is not a valid name for {article} {kind}.",
            "Use only letters, digits, hyphens and underscores, for example CONFIG.",
        )
    return name


def check_key(key: str, *, pattern: bool = False) -> str:
    """Return `key` if it is valid, else raise CommandError. `pattern` allows wildcards."""
    allowed = _PATTERN if pattern else _KEY
    tokens = key.split(".")
    invalid = not allowed.fullmatch(key) or len(key) > 1000 or "" in tokens
    if pattern:
        invalid = invalid or any(("*" in t or ">" in t) and len(t) > 1 for t in tokens) or ">" in tokens[:-1]
    if invalid:
        reason = "a single key cannot contain wildcards" if re.search(r"[*>]", key) and not pattern else ""
        raise CommandError(
            f"{_quote_short(key)} is not a valid key{f': {reason}' if reason else ''}.",
            "Use tokens separated by dots, as in sue.color. A token may contain only letters, digits, "
            "hyphens, underscores, equals signs and slashes.",
        )
    return key


async def fetch_bucket_info(api: Api, prefix: str, name: str, noun: str, group: str) -> dict[str, Any]:
    """Return the STREAM.INFO reply for a bucket. Raises JetStreamError, which suggests `%js GROUP add`."""
    try:
        return await api.call(f"STREAM.INFO.{prefix}{name}")
    except JetStreamError as e:
        if e.code != 10059:
            raise
        raise JetStreamError(
            f"There is no {noun} called {name}.",
            f"To create it, run `{command(f'%js {group} add', name)}`. To list the existing {noun}s, run "
            f"`%js {group} ls`.",
            e.code,
            e.status,
            e.description,
        ) from None


def _quote_short(text: str) -> str:
    """Return the repr of `text`, cut to 60 characters."""
    return repr(text if len(text) <= 60 else text[:59] + "…")


class KeyValue:
    """One key-value bucket. `info` is the STREAM.INFO reply for its stream."""

    def __init__(self, api: Api, name: str, info: dict[str, Any]) -> None:
        self.api = api
        self.name = name
        self.info = info
        self.config: dict[str, Any] = info["config"]
        self.reader = StreamReader(api, self.config)
        mirror = self.config.get("mirror") or {}
        origin = str(mirror.get("name", "")).removeprefix(STREAM_PREFIX) or name
        #: The subject prefix of the keys; a mirror keeps that of its origin.
        self.prefix = f"$KV.{origin}."
        external_api = (mirror.get("external") or {}).get("api", "")
        self._write_prefix = f"{external_api}.{self.prefix}" if external_api else self.prefix
        if api.prefix != PREFIX and not external_api:
            self._write_prefix = f"{api.prefix}.{self.prefix}"

    @classmethod
    async def open(cls, api: Api, name: str) -> KeyValue:
        """Return the bucket of that name. Raises JetStreamError if there is none."""
        check_bucket(name)
        info = await fetch_bucket_info(api, STREAM_PREFIX, name, "bucket", "kv")
        return cls(api, name, info)

    def _make_entry(self, message: StoredMessage) -> Entry:
        """Return the Entry for a stored message; its key is the subject without the bucket's prefix."""
        return Entry(self.name, message.subject.removeprefix(self.prefix), message)

    async def last(self, key: str) -> Entry | None:
        """Return the newest revision of a key, even if it is a delete marker; None if there is none."""
        message = await self.reader.last(self.prefix + check_key(key))
        return self._make_entry(message) if message is not None else None

    async def get(self, key: str, revision: int = 0) -> Entry:
        """Return the entry with a key's current value, or with its value at `revision`.

        Raises ClientError if it has none: the key was never written, was deleted, or has expired.
        """
        if revision:
            check_key(key)
            message = await self.reader.get(revision)
            if message is None or message.subject != self.prefix + key:
                raise ClientError(
                    f"The key {key} has no revision {revision} in bucket {self.name}.",
                    f"To list the key's revisions, run: {command('%js kv history', self.name, key)}",
                )
            entry = self._make_entry(message)
        else:
            latest = await self.last(key)
            if latest is None:
                raise ClientError(
                    f"There is no key {key} in bucket {self.name}.",
                    f"To list the keys, run: {command('%js kv ls', self.name)}",
                )
            entry = latest
        if not entry.has_value:
            fate = {DEL: "was deleted", PURGE: "was purged", EXPIRED: "has expired"}[entry.operation]
            raise ClientError(
                f"The key {key} {fate} (revision {entry.revision} of bucket {self.name}).",
                f"To give it a new value, run: {command('%js kv put', self.name, key, 'VALUE')}",
            )
        return entry

    async def _write(self, key: str, value: bytes, headers: dict[str, str] | None = None) -> int:
        """Publish a value with these headers to a key's subject, and return the new revision.

        Raises CommandError for an invalid key, and JetStreamError if the stream refuses.
        """
        subject = self._write_prefix + check_key(key)
        try:
            ack = await store(
                self.api.client, subject, value, headers, self.api.timeout, self.api.on_exchange
            )
        except JetStreamError as e:
            raise self._explain_size_error(e, len(value), header_size(headers) if headers else 0) from None
        return ack.seq

    def _explain_size_error(self, error: JetStreamError, size: int, header_bytes: int) -> JetStreamError:
        """Return `error` reworded if the bucket is full or the value too large; otherwise unchanged."""
        if error.code == 10077:
            return _reword(
                error,
                f"Bucket {self.name} is full ({self.config['max_bytes']:,} bytes), so nothing was written.",
                "Purge some keys, or raise its limit: "
                f"{command('%js kv edit', self.name, flags='--max-bucket-size SIZE')}",
            )
        if error.code == 10054:
            # The server counts the headers towards the limit.
            headers = f" plus {header_bytes:,} bytes of headers" if header_bytes else ""
            return _reword(
                error,
                f"The value is {size:,} bytes{headers}, but bucket {self.name} allows at most "
                f"{self.config['max_msg_size']:,}, so nothing was written.",
                f"Raise its limit: {command('%js kv edit', self.name, flags='--max-value-size SIZE')}",
            )
        return error

    async def put(self, key: str, value: bytes) -> int:
        """Write a key's value, and return the new revision."""
        return await self._write(key, value)

    async def create(self, key: str, value: bytes, ttl: float = 0.0) -> int:
        """Write a key that has no value, and return the new revision. Raises JetStreamError if it has one.

        The value expires after `ttl` seconds; 0 means never. A deleted, purged or expired key counts as
        having no value.
        """
        ttl_header = self._make_ttl_header(ttl)
        expected = 0
        while True:
            try:
                return await self._write(key, value, {_EXPECTED_HEADER: str(expected), **ttl_header})
            except JetStreamError as e:
                if e.code not in (10071, 10164):
                    raise _explain_ttl_error(e, self.name) from None
                latest = await self.last(key)
                if latest is None or latest.has_value or latest.revision == expected:
                    revision = f" at revision {latest.revision}" if latest is not None else ""
                    raise _reword(
                        e,
                        f"The key {key} already exists in bucket {self.name}{revision}.",
                        "The existing value was not changed. Read it: "
                        + command("%js kv get", self.name, key),
                    ) from None
                expected = latest.revision  # a delete marker: replace it if it is still the last

    async def update(self, key: str, value: bytes, revision: int) -> int:
        """Write a key if its newest revision is `revision`, and return the new revision.

        Otherwise raises JetStreamError, which names both revisions.
        """
        try:
            return await self._write(key, value, {_EXPECTED_HEADER: str(revision)})
        except JetStreamError as e:
            if e.code not in (10071, 10164):
                raise
            latest = await self.last(key)
            if latest is None:
                raise _reword(
                    e,
                    f"Revision {revision} was expected, but the key {key} does not exist in bucket "
                    f"{self.name}.",
                    f"Create it first: {command('%js kv create', self.name, key, 'VALUE')}",
                ) from None
            note = "" if latest.has_value else " (a delete marker)"
            raise _reword(
                e,
                f"Revision {revision} was expected, but {self.name} > {key} is at revision "
                f"{latest.revision}{note}, so nothing was written.",
                ("Another write happened in the meantime. " if latest.revision > revision else "")
                + (
                    f"Read the key again ({command('%js kv get', self.name, key)}), then update it "
                    f"with revision {latest.revision}."
                ),
            ) from None

    async def delete(self, key: str) -> int:
        """Write a delete marker for a key, keeping its older revisions; return the marker's revision."""
        return await self._write(key, b"", {OPERATION_HEADER: DEL})

    def _make_ttl_header(self, ttl: float) -> dict[str, str]:
        """Return the header for `ttl` seconds; {} for 0. Raises ClientError if the server would ignore it."""
        if not ttl:
            return {}
        if not self.config.get("allow_msg_ttl"):  # otherwise a newer server stores the bucket
            require_release(self.api.local_version, "2.11", "A per-key TTL")
        return {"Nats-TTL": _format_ttl(ttl)}

    async def purge(self, key: str, ttl: float = 0.0) -> int:
        """Replace all revisions of a key with a purge marker, and return the marker's revision.

        The marker expires after `ttl` seconds; 0 means never.
        """
        ttl_header = self._make_ttl_header(ttl)
        try:
            return await self._write(key, b"", {OPERATION_HEADER: PURGE, "Nats-Rollup": "sub", **ttl_header})
        except JetStreamError as e:
            raise _explain_ttl_error(e, self.name) from None

    async def history(self, key: str) -> list[Entry]:
        """Return all stored revisions of a key, oldest first. Raises ClientError if there is none."""
        messages = await self.reader.list_messages(self.prefix + check_key(key))
        if not messages:
            raise ClientError(
                f"There is no key {key} in bucket {self.name}.",
                f"To list the keys, run: {command('%js kv ls', self.name)}",
            )
        return [self._make_entry(message) for message in messages]

    async def entries(self, pattern: str = ">") -> list[Entry]:
        """Return the newest revision of each matching key, sorted by key, including delete markers."""
        return [
            self._make_entry(message)
            for message in await self.reader.last_per_subject(self.prefix + check_key(pattern, pattern=True))
        ]

    async def compact(self) -> tuple[list[str], int]:
        """Purge the history of deleted, purged and expired keys; return (those keys, messages removed).

        As in the nats CLI, markers younger than 30 minutes are kept.
        """
        keys, removed = [], 0
        now = datetime.datetime.now(datetime.UTC)
        for entry in await self.entries():
            if not entry.has_value:
                body: dict[str, Any] = {"filter": self.prefix + entry.key}
                if now - entry.created < _MARKER_RETENTION:
                    body["keep"] = 1
                reply = await self.api.call(f"STREAM.PURGE.{STREAM_PREFIX}{self.name}", body)
                keys.append(entry.key)
                removed += int(reply.get("purged", 0))
        return keys, removed


def _format_ttl(seconds: float) -> str:
    """Return a Nats-TTL value such as "5s": whole seconds, at least 1."""
    return f"{max(1, round(seconds))}s"


def _reword(error: JetStreamError, problem: str, hint: str) -> JetStreamError:
    """Return a new JetStreamError with the codes of `error`, but this `problem` and `hint`."""
    return JetStreamError(
        f"{problem.rstrip('.')} (error {error.code}).", hint, error.code, error.status, error.description
    )


def _explain_ttl_error(error: JetStreamError, bucket: str) -> JetStreamError:
    """Return `error` reworded if the bucket does not allow per-key TTLs; otherwise unchanged."""
    if error.code != 10166:
        return error
    return _reword(
        error,
        f"Bucket {bucket} does not allow per-key TTLs.",
        f"Allow them: {command('%js kv edit', bucket, flags='--marker-ttl 1m')}",
    )
