"""Inspect a benchmark's stream before and after the run, to verify the clients' counts."""

from __future__ import annotations

from typing import Any

from natslab._util.escaping import one_line
from natslab._util.text import format_size, join_names
from natslab.clients.jsapi import Api, JetStreamError
from natslab.commands.bench.running import BenchJob
from natslab.commands.common.context import Context
from natslab.commands.common.results import cli_count
from natslab.errors import ClientError
from natslab.tape.subject import matches
from natslab.tools.bench.meter import Meter

_NO_STREAM = 10059


def max_bytes_for(context: Context, flags: dict[str, Any]) -> int:
    """Return max_bytes for a new stream or bucket: --maxbytes, but -1 in a lab unless the flag was given.

    A limit reserves storage, which the lab would then lack for other streams.
    """
    return int(flags["maxbytes"]) if context.is_external or "maxbytes" in context.explicit else -1


class StreamCounter:
    """A stream's `config` and `state`, and in `added` the messages it stored between `begin` and `end`."""

    def __init__(self, api: Api, stream: str) -> None:
        self._api = api
        self._last_seq = 0
        self._messages_before = 0  # messages before the run
        self.stream = stream
        self.config: dict[str, Any] = {}
        self.state: dict[str, Any] = {}
        self.added = 0

    async def begin(self, *, purge: bool = False, hint: str = "") -> None:
        """Fetch the stream's info, purge the stream if `purge` is set, and keep its state as the baseline.

        Raises JetStreamError, with `hint` as its hint if the stream does not exist.
        """
        try:
            await self._refresh()
        except JetStreamError as e:
            if e.code == _NO_STREAM and hint:
                e.hint = hint
                e.args = (e.what, hint)
            raise
        if purge:
            await self._api.call(f"STREAM.PURGE.{self.stream}")
            await self._refresh()
        self._last_seq, self._messages_before = self.state["last_seq"], self.state["messages"]

    async def end(self) -> None:
        """Fetch the stream's info again, and set `added` to the number of messages stored since `begin`."""
        await self._refresh()
        self.added = self.state["last_seq"] - self._last_seq

    async def _refresh(self) -> None:
        """Request STREAM.INFO, and store its `config` and `state`."""
        info = await self._api.call(f"STREAM.INFO.{self.stream}")
        self.config, self.state = info["config"], info["state"]

    def require_subject(self, subject: str) -> None:
        """Raise ClientError if the stream does not capture `subject`."""
        subjects = self.config.get("subjects") or []
        if not any(matches(pattern, subject) for pattern in subjects):
            captured = join_names(map(one_line, subjects))
            raise ClientError(
                f"The stream {self.stream} does not capture the subject {one_line(subject)}. It captures "
                f"{captured}.",
                "Use a subject that the stream captures, or create another stream with --stream NAME "
                "--create.",
            )

    def require_messages(self, count: int, publish: str) -> None:
        """Raise ClientError, which suggests `publish`, if the stream has fewer than `count` messages."""
        stored = self.state["messages"]
        if stored < count:
            raise ClientError(
                (
                    f"The stream {self.stream} has only {cli_count(stored, 'message')}, but the benchmark "
                    f"needs {count:,}."
                    if stored
                    else (
                        f"The stream {self.stream} is empty, but the benchmark needs "
                        f"{cli_count(count, 'message')}."
                    )
                ),
                f"Use --msgs {stored}, or publish more messages by running: {publish}"
                if stored
                else f"To publish some messages first, run: {publish}",
            )

    def compare_counts(
        self, job: BenchJob, meters: list[Meter], server_count: int | None
    ) -> tuple[str, dict[str, int]]:
        """Return a summary of the run, and a dict of three independent counts: "sent", "acked" and "stored".

        Sent is the server's count of the clients' messages, or the planned total if `server_count` is None.
        Acked is how many acks the clients received. Stored is how many got a stream sequence, although limits
        or retention may have removed them since.
        """
        acked, duplicates = sum(meter.count for meter in meters), sum(meter.again for meter in meters)
        sent = job.total if server_count is None else server_count
        summary = f"{cli_count(sent, 'message')} of {format_size(len(job.payload))} sent{job.by_clients}"
        held = self.state["messages"]
        # at most this many remain
        older = min(self._messages_before, max(0, self._last_seq + 1 - self.state["first_seq"]))
        if sent == acked == self.added <= held - older:
            summary += f", all of them acked, and {self.stream} has each of them once"
        else:
            duplicate_note = f", {duplicates:,} of them as duplicates" if duplicates else ""
            summary += f", {acked:,} acked{duplicate_note}; {self.stream} "
            if held - self._messages_before == self.added:
                summary += f"has {self.added:,} more than before"
            else:
                summary += f"accepted {self.added:,} and now holds {cli_count(held, 'message')}"
        return summary, {"sent": sent, "acked": acked, "stored": self.added}
