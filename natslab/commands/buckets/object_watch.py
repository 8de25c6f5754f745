"""The handle that `object watch` returns, which collects a store's changes in the background."""

from __future__ import annotations

from collections import deque
from typing import Any

from natslab._util.escaping import one_line
from natslab.clients.direct_get import StoredMessage
from natslab.clients.jsapi import Api
from natslab.clients.objectstore import ObjectInfo, ObjectStore
from natslab.commands.buckets.kv_watch import stored_at
from natslab.commands.buckets.object_results import format_object_size
from natslab.commands.common.context import Context
from natslab.commands.common.results import Message
from natslab.commands.jobs.job import MAX_KEPT, Handle
from natslab.commands.jobs.pull import StreamMessage
from natslab.commands.jobs.stream_readers import OrderedReader, Reader, StartPosition
from natslab.errors import ClientError


class ObjectWatch(Handle):
    """A background watch on an object store; each of `.entries` has a name, size and deleted flag."""

    counted = "entry", "entries"

    def __init__(self, context: Context, objects: ObjectStore, limit: int) -> None:
        super().__init__(context, "watch", f"object watch {objects.name}", limit)
        self.bucket = objects.name
        self._objects = objects
        self._entries: deque[ObjectInfo] = deque(maxlen=MAX_KEPT)

    @property
    def entries(self) -> list[ObjectInfo]:
        """The object infos received so far, oldest first (at most the newest 100,000)."""
        return list(self._entries)

    async def follow(self) -> None:
        """Open a connection, register the job and start reading the metadata with an ordered consumer.

        Reading runs in the background: first the latest info of each object, then every change.
        """
        start = StartPosition("last_per_subject", (f"$O.{self.bucket}.M.>",))

        async def make_reader(_api: Api) -> Reader:
            return OrderedReader(self._context, str(self._objects.config["name"]), start)

        await self.read(make_reader)

    async def _on_message(self, message: Message) -> None:
        """Append a message to the entries, store and count it, and schedule the job's end at its limit.

        A message that is not valid object metadata is ignored entirely.
        """
        assert isinstance(message, StreamMessage)
        stored = StoredMessage(
            message.subject, message.seq, message.data, message.headers, stored_at(message)
        )
        try:
            entry = self._objects.parse_info(stored)
        except ClientError:
            return  # the message is not valid object metadata
        self._entries.append(entry)
        await super()._on_message(message)

    def _format_row(self, _message: Message, number: int) -> list[str]:
        """Return the cells ["PUT name", size] or ["DEL name", ""] of entry `number`, counted from 1."""
        entry = self._entries[number - 1 - (self.count - len(self._entries))]
        if entry.deleted:
            return [f"DEL {one_line(entry.name)}", ""]
        return [f"PUT {one_line(entry.name)}", format_object_size(entry)]

    def table(self) -> tuple[list[str], list[list[str]]]:
        """Return the column names and a [number, object, size] row for each of the newest 20 entries."""
        _, rows = super().table()
        return ["#", "Object", "Size"], rows

    def json(self) -> Any:
        """Return the handle's status as a dict, with "bucket" and all kept "entries" but no "messages"."""
        status: dict[str, Any] = super().json()
        del status["messages"]
        return {**status, "bucket": self.bucket, "entries": [e.fields for e in self.entries]}
