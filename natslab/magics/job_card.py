"""The card in which a background command's cell shows its latest messages, their count, and Stop."""

from __future__ import annotations

import asyncio
import contextlib
import html
from typing import Any

from natslab._patches.comms import use_subshell
from natslab._util.escaping import one_line
from natslab._util.text import inflect
from natslab.commands.common.card import Card
from natslab.commands.jobs.job import Handle, Replies, Report
from natslab.errors import Timeout
from natslab.loop import loop, run

MAX_ROWS = 5
MAX_PRINTED = 3  # lines of a handler's output
MAX_LENGTH = 120  # characters of a subject or a payload
UPDATE_PERIOD = 0.2  # seconds between two updates, however fast messages arrive
IDLE_PERIOD = 1.0  # seconds between two looks at the connection of a job that receives nothing


class JobCard(Card):
    """Shows a job until it ends. The `remark` stands below its messages."""

    def __init__(self, job: Handle, remark: str = "") -> None:
        super().__init__()
        self.job, self.remark = job, remark
        self._markup = ""  # drawn on natslab's loop, where the job changes

    @property
    def is_shown(self) -> bool:
        """Whether a cell has displayed it."""
        return self._widget is not None

    def add_to(self, bundle: dict[str, str]) -> Any:
        """Return the job's MIME bundle with the card, and start updating the card.

        The text and the HTML stay as a test runner gets them, so that the saved notebook passes.
        """
        run(self._draw())
        data, metadata = self._repr_mimebundle_()
        del data["text/html"]
        use_subshell(self.widget().comm)  # Stop must work while a cell publishes
        loop().post(lambda: loop().spawn(self._follow()))
        return data | bundle, metadata

    def text(self) -> str:
        """Return the job's text."""
        return self.job.text()

    def html(self, live: bool) -> str:
        """Return the card as it was last drawn."""
        return self._markup

    def say(self, what: str) -> None:
        """Stop the job. Its number would name another one after a change of target."""
        self.job.stop()

    async def _follow(self) -> None:
        await self._update()  # a watcher's first entries arrive while the card is being displayed
        while not self.job.ended:
            with contextlib.suppress(Timeout):
                await self.job.until(IDLE_PERIOD, self.job.count + 1)
            await self._update()
            await asyncio.sleep(0 if self.job.ended else UPDATE_PERIOD)
            await self._update()

    async def _update(self) -> None:
        await self._draw()
        self.again()

    async def _draw(self) -> None:
        job = self.job
        notes = [*job.wire, *(f"Note: {note}" for note in job.notes), self.remark]
        if errors := getattr(job, "errors", None):
            notes.insert(0, f"{len(errors):,} failed. {errors[-1].what}")
        if job.ended:
            notes.insert(0, f"It ended because {job.why}.")
        elif not job.is_connected:
            notes.insert(0, "Its connection is lost. It reconnects as soon as it can.")
        is_active = job.is_connected and not job.ended
        # A saved card outlives its kernel, and then shows the past tense.
        verb = '<em class="nl-now">is</em><em class="nl-then">was</em>' if is_active else "was"
        activity = html.escape(one_line(job.activity or f"running {job.what}", MAX_LENGTH))
        self._markup = "".join(
            [
                f'<p class="nl-job{" nl-active" if is_active else ""}" aria-live="off">',
                f"<strong>{html.escape(job.name)} {verb} {activity}</strong>",
                f"<small>{job.count:,} {inflect(job.count, *job.counted)}</small>",
                "" if job.ended else '<button class="nl-now" data-say="stop">Stop</button>',
                "</p>",
                f'<pre class="nl-messages" aria-live="off">{html.escape(lines)}</pre>'
                if (lines := "\n".join(_list_lines(job)))
                else "",
                *(f"<small>{html.escape(one_line(note, 1000))}</small>" for note in notes if note),
            ]
        )


def _list_lines(job: Handle) -> list[str]:
    """Return a job's latest messages in aligned columns, and what its handler has printed last."""
    columns, rows = job.table()
    rows = (
        [columns, *rows] if isinstance(job, Report) else [[f"#{n}", *rest] for n, *rest in rows[-MAX_ROWS:]]
    )
    rows = [[one_line(cell, MAX_LENGTH) for cell in row] for row in rows]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    printed = job.output[-MAX_PRINTED:] if isinstance(job, Replies) else []
    lines = ["  ".join(map(str.ljust, row, widths)).rstrip() for row in rows]
    return lines + [f"printed: {one_line(line, MAX_LENGTH)}" for line in printed]
