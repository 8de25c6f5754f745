"""Receivers of a benchmark: processes that go on in the background until all messages came."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from natslab.bench.processes import Refused, Run
from natslab.commands.bench.results import Measured
from natslab.commands.bench.running import Job
from natslab.commands.common import client_errors
from natslab.commands.jobs.job import Handle
from natslab.errors import NatslabError


class Receiving(Handle):
    """A run in the background. `result` is what was measured, None until it has ended.

    `came` says in words what a run did that got so many messages.
    """

    def __init__(
        self, job: Job, kind: str, what: str, came: Callable[[int], str], unit: str = "messages"
    ) -> None:
        super().__init__(job.context, kind, what, job.total)
        self.name = str(job.spec["login"]["name"])
        self.subject = str(job.flags.get("subject", ""))
        self.result: Measured | None = None
        self._job = job
        self._came = came
        self._unit = unit
        self._run = Run(self._heard)

    async def go(self) -> None:
        """Begin; the server knows every subscription when this returns."""
        try:
            await self._job.start(self._run)
        except BaseException:
            self._run.end()
            raise
        self.register()
        self._place.spawn(self._follow())

    def hears(self, subject: str) -> bool:
        """Whether a benchmark that publishes there is for this one."""
        return self.subject == subject

    def _heard(self, count: int) -> None:
        self.count = count
        self._news.set()

    async def _follow(self) -> None:
        try:
            meters = await self._run.done()
            facts = {"benchmark": self.kind, "subject": self.subject}
            self.result = Measured(self._job, meters, self._came, facts)
        except (NatslabError, Refused) as e:
            if not self.why:
                self.broken = True
                await self.finish(client_errors.said(e.args[0]))
            return
        self.count = self.result.count
        await self.finish("all came" if self.count >= self.limit else "nothing came any more")

    def _ended(self) -> None:
        self._run.end()

    # what it shows

    async def lines(self) -> list[bytes]:
        """The result, when it has ended."""
        await self._closed.wait()
        shown, self._shown = self._shown, 1
        return [] if shown else [self.text().encode()]

    def text(self) -> str:
        """How many came, or what was measured."""
        if self.result is not None:
            return self.result.text()
        return self._lead() + (f"; it ended: {self.why}" if self.ended else "")

    def _lead(self) -> str:
        of = f" of {self.limit:,}" if self.limit else ""
        return f"{self.what} as {self.name}: {self.count:,}{of} {self._unit}"

    def tables(self) -> list[tuple[str, list[str], list[list[str]]]]:
        """None."""
        return []

    def json(self) -> Any:
        """How many came, and what was measured."""
        said = {"id": self.id, "verb": self.kind, "name": self.name, "count": self.count, "ended": self.ended}
        return {**said, **(self.result.json() if self.result is not None else {})}
