"""Benchmark receivers: worker processes that run in the background until all messages have arrived."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from natslab.commands.bench.results import Measured
from natslab.commands.bench.running import BenchJob
from natslab.commands.common import client_errors
from natslab.commands.jobs.job import Handle
from natslab.errors import NatslabError
from natslab.tools.bench.processes import Refused, Run


class Receiving(Handle):
    """A benchmark that runs as a background job. `result` is its Measured, or None until it completes.

    `summarize` returns the summary for a given number of received messages.
    """

    def __init__(
        self, job: BenchJob, kind: str, what: str, summarize: Callable[[int], str], unit: str = "messages"
    ) -> None:
        super().__init__(job.context, kind, what, job.total)
        self.name = str(job.spec["login"]["name"])
        self.subject = str(job.flags.get("subject", ""))
        self.result: Measured | None = None
        self._job = job
        self._summarize = summarize
        self._unit = unit
        self._run = Run(self._on_progress)

    async def go(self) -> None:
        """Start the worker processes and register the job; on return the server has every subscription.

        A background task then waits for the result. If starting fails, the workers are killed.
        """
        try:
            await self._job.start(self._run)
        except BaseException:
            self._run.kill()
            raise
        self.register()
        self._context.spawn(self._await_result())

    def hears(self, subject: str) -> bool:
        """Return whether this benchmark subscribes to exactly `subject`."""
        return self.subject == subject

    def _on_progress(self, count: int) -> None:
        """Set `count` to the number of messages received so far, and wake those who wait on the job."""
        self.count = count
        self._changed.set()

    async def _await_result(self) -> None:
        """Wait for the workers, store their Measured in `result`, and end the job; on failure, as broken.

        Also sets `count`. A failure after the job was stopped is ignored.
        """
        try:
            meters = await self._run.results()
            fields = {"benchmark": self.kind, "subject": self.subject}
            self.result = Measured(self._job, meters, self._summarize, fields)
        except (NatslabError, Refused) as e:
            if not self.why:
                self.broken = True
                await self.finish(client_errors.error_text(e.args[0]))
            return
        self.count = self.result.count
        await self.finish(
            "all messages were received" if self.count >= self.limit else "no more messages arrived"
        )

    def _on_end(self) -> None:
        """Stop the worker processes."""
        self._run.kill()

    # Display

    async def lines(self) -> list[bytes]:
        """Wait for the job to end, and return its text as one terminal line; [] on later calls."""
        await self._closed.wait()
        printed, self._printed_count = self._printed_count, 1
        return [] if printed else [self.text().encode()]

    def text(self) -> str:
        """Return the result's text once there is one; otherwise the count so far, and any reason it ended."""
        if self.result is not None:
            return self.result.text()
        return self._caption() + (f"; it ended: {self.why}" if self.ended else "")

    def _caption(self) -> str:
        """Return the job's heading, such as "bench sub foo as bench-sub: 5 of 100 messages"."""
        out_of = f" of {self.limit:,}" if self.limit else ""
        return f"{self.what} as {self.name}: {self.count:,}{out_of} {self._unit}"

    def tables(self) -> list[tuple[str, list[str], list[list[str]]]]:
        """Return [], so that a notebook shows the text and not a table."""
        return []

    def json(self) -> Any:
        """Return a dict with the job's id, kind, name, count and end state, plus any result's JSON."""
        fields = {
            "id": self.id,
            "verb": self.kind,
            "name": self.name,
            "count": self.count,
            "ended": self.ended,
        }
        return {**fields, **(self.result.json() if self.result is not None else {})}
