"""The handle that `kv watch` returns, which collects a bucket's changes in the background."""

from __future__ import annotations

import datetime
from collections import deque
from typing import Any

from natslab.clients.direct_get import StoredMessage
from natslab.clients.jsapi import Api
from natslab.clients.keyvalue import PUT, Entry, KeyValue
from natslab.commands.buckets.kv_results import entry_json, format_value
from natslab.commands.common.context import Context
from natslab.commands.common.results import Message
from natslab.commands.jobs.job import MAX_KEPT, Handle
from natslab.commands.jobs.pull import StreamMessage
from natslab.commands.jobs.stream_readers import OrderedReader, Reader, StartPosition


class Watch(Handle):
    """A background watch on a bucket; each of `.entries` has a key, value, revision and operation."""

    counted = "entry", "entries"

    def __init__(self, context: Context, kv: KeyValue, key: str, limit: int, deletes: bool) -> None:
        super().__init__(context, "watch", f"kv watch {kv.name}" + (f" {key}" if key != ">" else ""), limit)
        self.bucket = kv.name
        self._prefix = kv.prefix
        self._stream = str(kv.config["name"])
        self._key = key
        self._deletes = deletes
        self._entries: deque[Entry] = deque(maxlen=MAX_KEPT)

    @property
    def entries(self) -> list[Entry]:
        """The entries received so far, oldest first (at most the newest 100,000)."""
        return list(self._entries)

    async def follow(self, policy: str, revision: int = 0) -> None:
        """Open a connection, register the job and start reading the keys with an ordered consumer.

        Reading runs in the background, from `revision` or, if that is 0, by deliver `policy`.
        """
        start = StartPosition("by_start_sequence" if revision else policy, (self._prefix + self._key,))
        if revision:
            start.options["opt_start_seq"] = revision

        async def make_reader(_api: Api) -> Reader:
            return OrderedReader(self._context, self._stream, start)

        await self.read(make_reader)

    async def _on_message(self, message: Message) -> None:
        """Append a message to the entries, store and count it, and schedule the job's end at its limit.

        Delete and purge markers are ignored entirely unless deletes are watched.
        """
        assert isinstance(message, StreamMessage)
        entry = Entry(
            self.bucket,
            message.subject.removeprefix(self._prefix),
            StoredMessage(
                message.subject,
                message.seq,
                message.data,
                message.headers,
                stored_at(message),
                message.pending,
            ),
        )
        if entry.operation == PUT or self._deletes:
            self._entries.append(entry)
            await super()._on_message(message)

    def _format_row(self, _message: Message, number: int) -> list[str]:
        """Return the cells [operation and key, revision and value] of entry `number`, counted from 1."""
        entry = self._entries[number - 1 - (self.count - len(self._entries))]
        detail = f"revision {entry.revision}"
        if entry.operation == PUT:
            detail += f": {format_value(entry, 200)}"
        return [f"{entry.operation} {entry.key}", detail]

    def table(self) -> tuple[list[str], list[list[str]]]:
        """Return the column names and a [number, key, value] row for each of the newest 20 entries."""
        _, rows = super().table()
        return ["#", "Key", "Value"], rows

    def json(self) -> Any:
        """Return the handle's status as a dict, with "bucket" and all kept "entries" but no "messages"."""
        status: dict[str, Any] = super().json()
        del status["messages"]
        return {**status, "bucket": self.bucket, "entries": [entry_json(e) for e in self.entries]}


def stored_at(message: StreamMessage) -> datetime.datetime:
    """Return the UTC time at which the stream stored a delivered message."""
    # A delivery's reply subject contains the storage time in nanoseconds.
    tokens = message.reply.split(".")
    return datetime.datetime.fromtimestamp(int(tokens[-2]) / 1e9, datetime.UTC)
