"""`lab.metrics()`: scraper, endpoint and dashboard of one NATS."""

from __future__ import annotations

import asyncio
import math
import threading
from collections.abc import Awaitable, Callable, Collection
from dataclasses import replace
from functools import partial
from pathlib import Path

from natslab._util.text import available, did_you_mean, listed
from natslab.drawing.svg import to_svg
from natslab.errors import ClientError, CommandError, LabError, Timeout
from natslab.loop import run
from natslab.metrics import dashboard, folder
from natslab.metrics.endpoint import Endpoint
from natslab.playback.recording import Recording
from natslab.playback.view import Picture
from natslab.servers.cluster.fleet import Fleet
from natslab.sources.metrics import reports
from natslab.sources.metrics.rules import Rule, rule_file
from natslab.sources.metrics.samples import Sample, Scrape, exposition
from natslab.sources.metrics.source import Scraper
from natslab.sources.survey.observer import Observer
from natslab.tape.tape import Tape

LAB_SPEED = 60  # a minute of a rule is a second
FASTEST, FASTEST_ATTACHED = 240, 15  # an attached NATS is asked once a second at most


class Metrics:
    """Prometheus metrics and alerts of a lab or an attached NATS; they end with it, or at `close`."""

    def __init__(self, tape: Tape, servers: Fleet | Observer | None) -> None:
        poll: Callable[[], Awaitable[reports.Poll]]
        if isinstance(servers, Fleet):
            poll = partial(reports.of_lab, servers)
        elif servers and all(servers.may(f"$SYS.REQ.SERVER.PING.{what}") for what in ("VARZ", "JSZ")):
            poll = partial(reports.of_attached, servers)
        else:
            raise ClientError(
                "Metrics need a login of the system account that may ask for VARZ and JSZ.",
                "Name one beside the address: --system CONTEXT",
            )
        self._tape = tape
        self._scraper = Scraper(tape, poll, 1 if tape.foreign else LAB_SPEED)
        self._dashboard = dashboard.Dashboard()
        self._scraper.scraped.add(self._dashboard.heard)
        self._board = Recording(tape).view("alerts")
        self._drawing = threading.Lock()
        self._endpoint: Endpoint | None = None

    def __repr__(self) -> str:
        return f"Metrics of {self._tape.lab}: {'served' if self._endpoint else 'stopped'}"

    def serve(self, speed: float | None = None, port: int | None = None) -> Metrics:
        """Begin, or go on at another speed or port. Raises CommandError, LabError."""
        fastest = FASTEST_ATTACHED if self._tape.foreign else FASTEST
        if speed is not None and not 1 <= speed <= fastest:
            raise CommandError(f"The speed cannot be {speed:g} here.", f"Name one from 1 to {fastest}.")
        if self._tape.over:
            raise LabError(f"{self._tape.lab} is no longer there.", "Start a lab, or attach again.")
        if (before := self._endpoint) is None or port not in (None, before.port):
            pages = {"/": ("text/html", self._page), "/metrics": ("text/plain; version=0.0.4", self._served)}
            self._endpoint = Endpoint(port or 0, pages)
            if before is not None:
                before.close()
        self._scraper.evaluator.speed = speed or self.speed
        run(self._scraper.start())
        return self

    def close(self) -> None:
        """Ask no more, and stop listening."""
        run(self.stop())

    async def stop(self) -> None:
        """`close`, on natslab's loop."""
        await self._scraper.stop()
        endpoint, self._endpoint = self._endpoint, None
        if endpoint is not None:
            await asyncio.to_thread(endpoint.close)

    def _open(self) -> Endpoint:
        if self._endpoint is None:
            raise LabError("These metrics are stopped.", "Start them again: %natslab metrics")
        return self._endpoint

    @property
    def url(self) -> str:
        """Where Prometheus scrapes."""
        return f"http://127.0.0.1:{self._open().port}/metrics"

    @property
    def token(self) -> str:
        """The bearer token that the endpoint asks for."""
        return self._open().token

    @property
    def speed(self) -> float:
        """By how much the durations of the rules are divided."""
        return self._scraper.evaluator.speed

    @property
    def rules(self) -> dict[str, Rule]:
        """The rules by name."""
        return dict(self._scraper.evaluator.rules)

    @property
    def firing(self) -> dict[str, list[str]]:
        """The alerts that fire now, each with the servers, streams or consumers that it means."""
        self._fresh()
        return self._scraper.firing

    def _fresh(self) -> Scrape:
        self._open()
        run(self._scraper.scrape())
        return self._scraper.latest

    def _served(self) -> str:
        """However often it is read, the servers are not asked more often."""
        return exposition(self._scraper.latest if self._scraper.running else {})

    def text(self) -> str:
        """All samples of now, in Prometheus's text format."""
        return exposition(self._fresh())

    def samples(self, name: str, /, **labels: str) -> list[Sample]:
        """The samples of a metric that have these labels. Raises CommandError for an unknown name."""
        scrape = self._fresh()
        _known("metric", name, scrape)
        return [one for one in scrape[name] if labels.items() <= one.labels.items()]

    def tune(self, name: str, *, threshold: float | None = None, hold: float | None = None) -> None:
        """Change a rule, here and in the rule file; `hold` is its `for`, in seconds at speed 1."""
        rules = self._scraper.evaluator.rules
        _known("rule", name, rules)
        for value in (threshold, hold):
            if value is not None and not (isinstance(value, int | float) and 0 <= value < math.inf):
                raise CommandError(f"{value!r} is no threshold or duration.", "Name a number from 0 on.")
        if threshold is not None:
            rules[name] = replace(rules[name], threshold=threshold)
        if hold is not None:
            rules[name] = replace(rules[name], hold=hold)

    def wait(self, name: str | None = None, timeout: float = 30) -> list[str]:
        """Wait until that alert fires, or without a name until none does; returns all that fire.

        Raises Timeout.
        """
        if name is not None:
            _known("rule", name, self.rules)
        self._fresh()
        return run(self._waited(name, timeout))

    async def _waited(self, name: str | None, timeout: float) -> list[str]:
        end = self._tape.now() + timeout
        while True:
            firing = list(self._scraper.firing)
            if name in firing or not (name or firing):
                return firing
            if self._tape.over or self._tape.now() > end:
                what = f"{name} did not fire" if name else f"{listed(firing)} did not clear"
                raise Timeout(f"{what} within {timeout:g} s.", "See why: %natslab view alerts")
            await asyncio.sleep(0.02)

    def rule_file(self, speed: float = 1) -> str:
        """The rules for Prometheus, with their real durations unless a `speed` is named."""
        return rule_file(self.rules.values(), speed)

    def write(self, path: str | Path) -> None:
        """Write prometheus.yml, nats-rules.yml and dashboard.html into a folder. Raises CommandError."""
        folder.write(Path(path).expanduser(), self._open().port, self.token, self.rule_file())

    def dashboard(self) -> Picture:
        """The charts of the page, for a notebook."""
        self._fresh()
        return Picture("dashboard", f"[dashboard] {'; '.join(dashboard.PANELS)}.", self._pictures()[1])

    def _pictures(self) -> list[str]:
        with self._drawing:
            board = self._board.scene()
        return [to_svg(board), to_svg(self._dashboard.draw(board))]

    def _page(self) -> str:
        firing = {self.rules[name]: whom for name, whom in self._scraper.firing.items()}
        return dashboard.page(self._tape.lab, self._pictures(), firing)


def _known(kind: str, name: str, names: Collection[str]) -> None:
    if name not in names:
        hint = did_you_mean(name, names) or available(names, 12)
        raise CommandError(f"There is no {kind} called {name!r}.", hint)
