"""The stream of a benchmark, asked before and after: what the clients counted has to be there."""

from __future__ import annotations

from typing import Any

from natslab._util.text import listed, size
from natslab.bench.meter import Meter
from natslab.clients.jsapi import Api, JetStreamError
from natslab.commands.bench.running import Job
from natslab.commands.common.context import Context
from natslab.commands.common.results import counted, one_line
from natslab.errors import ClientError
from natslab.tape.subject import matches

_NO_STREAM = 10059


def room(context: Context, flags: dict[str, Any]) -> int:
    """The largest size of what a line makes. What it reserves a lab would not have for others."""
    return int(flags["maxbytes"]) if context.elsewhere or "maxbytes" in context.given else -1


class Counted:
    """A stream and how many messages came into it meanwhile: `new`."""

    def __init__(self, api: Api, stream: str) -> None:
        self._api = api
        self._last = 0
        self._held = 0  # messages before the run
        self.stream = stream
        self.config: dict[str, Any] = {}
        self.state: dict[str, Any] = {}
        self.new = 0

    async def begin(self, *, purge: bool = False, hint: str = "") -> None:
        """Look; `hint` says what to do when there is no such stream."""
        try:
            await self._look()
        except JetStreamError as e:
            if e.code == _NO_STREAM and hint:
                e.hint = hint
                e.args = (e.what, hint)
            raise
        if purge:
            await self._api.call(f"STREAM.PURGE.{self.stream}")
            await self._look()
        self._last, self._held = self.state["last_seq"], self.state["messages"]

    async def end(self) -> None:
        """Look again."""
        await self._look()
        self.new = self.state["last_seq"] - self._last

    async def _look(self) -> None:
        said = await self._api.call(f"STREAM.INFO.{self.stream}")
        self.config, self.state = said["config"], said["state"]

    def takes(self, subject: str) -> None:
        """Raise ClientError when messages on that subject do not come into it."""
        subjects = self.config.get("subjects") or []
        if not any(matches(own, subject) for own in subjects):
            theirs = listed(map(one_line, subjects))
            raise ClientError(
                f"{self.stream} does not take {one_line(subject)}: it takes {theirs}.",
                "Use such a subject, or another --stream with --create.",
            )

    def need(self, count: int, publish: str) -> None:
        """Raise ClientError when it holds fewer messages."""
        there = self.state["messages"]
        if there < count:
            raise ClientError(
                f"{self.stream} has {there:,} messages, and {count:,} were to be read.",
                f"Give --msgs {there}, or publish more: {publish}"
                if there
                else f"Publish some first: {publish}",
            )

    def compared(self, job: Job, meters: list[Meter], came: int | None) -> tuple[str, dict[str, int]]:
        """What was done, in words, and the counts of three who do not know of each other.

        Sent is what the server counts as coming in from the clients (`came`; elsewhere nobody can be
        asked, and it is what they had to send); acked is what they got answers to; stored is what the
        stream gave a sequence to, which its limits or retention may have removed since.
        """
        acked, again = sum(meter.count for meter in meters), sum(meter.again for meter in meters)
        sent = job.total if came is None else came
        said = f"{counted(sent, 'message')} of {size(len(job.payload))} sent{job.by}"
        held = self.state["messages"]
        older = min(self._held, max(0, self._last + 1 - self.state["first_seq"]))  # at most so many are left
        if sent == acked == self.new <= held - older:
            said += f", all of them acked, and {self.stream} has each of them once"
        else:
            had = f", {again:,} of them as duplicates" if again else ""
            said += f", {acked:,} acked{had}; {self.stream} "
            if held - self._held == self.new:
                said += f"has {self.new:,} more than before"
            else:
                said += f"accepted {self.new:,} and now holds {counted(held, 'message')}"
        return said, {"sent": sent, "acked": acked, "stored": self.new}
