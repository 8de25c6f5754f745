"""`Metrics`, which `lab.metrics()` returns: the scraper, endpoint and dashboard of one NATS."""

from __future__ import annotations

import asyncio
import math
import threading
from collections.abc import Awaitable, Callable, Collection
from dataclasses import replace
from functools import partial
from pathlib import Path

from natslab._util.text import available_hint, did_you_mean, join_names
from natslab.drawing.svg import to_svg
from natslab.errors import ClientError, CommandError, LabError, Timeout
from natslab.loop import run
from natslab.operations.metrics import dashboard, folder
from natslab.operations.metrics.endpoint import Endpoint
from natslab.operations.metrics.scraping import reports
from natslab.operations.metrics.scraping.rules import Rule, format_rule_file
from natslab.operations.metrics.scraping.samples import Sample, Scrape, format_exposition
from natslab.operations.metrics.scraping.source import Scraper
from natslab.operations.survey.observer import Observer
from natslab.playback.recording import Recording
from natslab.playback.view import Picture
from natslab.servers.cluster.fleet import Fleet
from natslab.tape.tape import Tape

LAB_SPEED = 60  # a minute in a rule takes one second
MAX_SPEED, MAX_ATTACHED_SPEED = 240, 15  # an attached NATS is polled once a second at most


class Metrics:
    """Prometheus metrics and alerts of a lab or attached NATS, from its `metrics` method.

    They are served until `close` is called or that NATS goes away; after that, a scrape raises LabError.
    An attached NATS needs system account credentials that may request VARZ and JSZ, or ClientError is raised.

    >>> lab = Lab.up(3)
    >>> metrics = lab.metrics()
    >>> lab.server("n2").kill()
    >>> "server-silent" in metrics.wait("server-silent")
    True
    """

    def __init__(self, tape: Tape, servers: Fleet | Observer | None) -> None:
        """Create the scraper and the dashboard; nothing runs until `serve`. May raise ClientError."""
        poll: Callable[[], Awaitable[reports.Poll]]
        if isinstance(servers, Fleet):
            poll = partial(reports.poll_lab, servers)
        elif servers and all(servers.may(f"$SYS.REQ.SERVER.PING.{report}") for report in ("VARZ", "JSZ")):
            poll = partial(reports.poll_attached, servers)
        else:
            raise ClientError(
                "Metrics require a system account user with permission to request VARZ and JSZ.",
                "Specify a NATS context with that user's credentials by adding --system CONTEXT.",
            )
        self._tape = tape
        self._scraper = Scraper(tape, poll, 1 if tape.foreign else LAB_SPEED)
        self._dashboard = dashboard.Dashboard()
        self._scraper.scraped.add(self._dashboard.add_scrape)
        self._alerts_view = Recording(tape).view("alerts")
        self._draw_lock = threading.Lock()
        self._endpoint: Endpoint | None = None

    def __repr__(self) -> str:
        return f"Metrics of {self._tape.lab}: {'served' if self._endpoint else 'stopped'}"

    def serve(self, speed: float | None = None, port: int | None = None) -> Metrics:
        """Start scraping and serving, or change the speed or port, and return this object.

        `speed` is the factor by which the rules' durations are shortened. A new port gets a new token. Raises
        CommandError for a bad speed or a port in use, and LabError if the NATS is gone.
        """
        max_speed = MAX_ATTACHED_SPEED if self._tape.foreign else MAX_SPEED
        if speed is not None and not 1 <= speed <= max_speed:
            raise CommandError(
                f"A speed of {speed:g} is out of range.", f"Use a value from 1 to {max_speed}."
            )
        if self._tape.over:
            raise LabError(
                f"{self._tape.lab} is no longer available.", "Start a lab, or attach to a NATS system again."
            )
        if (previous := self._endpoint) is None or port not in (None, previous.port):
            pages = {
                "/": ("text/html", self._render_page),
                "/metrics": ("text/plain; version=0.0.4", self._latest_text),
            }
            self._endpoint = Endpoint(port or 0, pages)
            if previous is not None:
                previous.close()
        self._scraper.evaluator.speed = speed or self.speed
        run(self._scraper.start())
        return self

    def close(self) -> None:
        """Stop scraping the servers, and close the HTTP endpoint."""
        run(self.stop())

    async def stop(self) -> None:
        """Stop scraping and close the HTTP endpoint; the coroutine behind `close`, for natslab's loop."""
        await self._scraper.stop()
        endpoint, self._endpoint = self._endpoint, None
        if endpoint is not None:
            await asyncio.to_thread(endpoint.close)

    def _require_endpoint(self) -> Endpoint:
        """Return the HTTP endpoint. Raises LabError if the metrics are stopped."""
        if self._endpoint is None:
            raise LabError("The metrics endpoint is stopped.", "To start it again, run: %natslab metrics")
        return self._endpoint

    @property
    def url(self) -> str:
        """The URL that Prometheus scrapes; a request needs `token`.

        Raises LabError if the metrics are stopped.
        """
        return f"http://127.0.0.1:{self._require_endpoint().port}/metrics"

    @property
    def token(self) -> str:
        """The bearer token that the endpoint requires. Raises LabError once stopped."""
        return self._require_endpoint().token

    @property
    def speed(self) -> float:
        """The factor by which the durations in the alerting rules are divided."""
        return self._scraper.evaluator.speed

    @property
    def rules(self) -> dict[str, Rule]:
        """A copy of the alerting rules by name; change one with `tune`."""
        return dict(self._scraper.evaluator.rules)

    @property
    def firing(self) -> dict[str, list[str]]:
        """The alerts that fire after a fresh scrape: rule name -> affected servers, streams or consumers."""
        self._scrape_now()
        return self._scraper.firing

    def _scrape_now(self) -> Scrape:
        """Scrape the servers now, and return the samples by metric name. Raises LabError once stopped.

        A scrape also evaluates the alerts, appends them to the tape, and feeds the dashboard.
        """
        self._require_endpoint()
        run(self._scraper.scrape())
        return self._scraper.latest

    def _latest_text(self) -> str:
        """Return the latest scrape in Prometheus's text format, without polling; no samples once stopped."""
        return format_exposition(self._scraper.latest if self._scraper.running else {})

    def text(self) -> str:
        """Scrape the servers now, and return all samples in Prometheus's text format."""
        return format_exposition(self._scrape_now())

    def samples(self, name: str, /, **labels: str) -> list[Sample]:
        """Scrape the servers now, and return the samples of the metric `name` that have all of `labels`.

        Raises CommandError for an unknown name.

        >>> clients = sum(sample.value for sample in metrics.samples("nats_core_connection_count"))
        """
        scrape = self._scrape_now()
        _check_name("metric", name, scrape)
        return [sample for sample in scrape[name] if labels.items() <= sample.labels.items()]

    def tune(self, name: str, *, threshold: float | None = None, hold: float | None = None) -> None:
        """Change the rule `name`, for the alerts here and in `rule_file`.

        `threshold` is the value to exceed, and `hold` the rule's `for`, in seconds at speed 1. Raises
        CommandError for an unknown rule or a value that is not a number from 0 up.

        >>> metrics.tune("server-silent", hold=30)
        """
        rules = self._scraper.evaluator.rules
        _check_name("rule", name, rules)
        for value in (threshold, hold):
            if value is not None and not (isinstance(value, int | float) and 0 <= value < math.inf):
                raise CommandError(
                    f"{value!r} is not a valid threshold or duration.",
                    "Use a finite number that is 0 or greater.",
                )
        if threshold is not None:
            rules[name] = replace(rules[name], threshold=threshold)
        if hold is not None:
            rules[name] = replace(rules[name], hold=hold)

    def wait(self, name: str | None = None, timeout: float = 30) -> list[str]:
        """Wait until the alert `name` fires, or without a name until none does; return the names that fire.

        Raises Timeout after `timeout` seconds, and CommandError for an unknown name. It starts with a fresh
        scrape, and also raises Timeout if the NATS goes away.

        >>> metrics.wait()  # until all alerts have cleared
        []
        """
        if name is not None:
            _check_name("rule", name, self.rules)
        self._scrape_now()
        return run(self._wait(name, timeout))

    async def _wait(self, name: str | None, timeout: float) -> list[str]:
        """Wait until the alert `name` fires (None: until none does), and return the names of those that fire.

        Raises Timeout after `timeout` seconds, or when the tape ends.
        """
        deadline = self._tape.now() + timeout
        while True:
            firing = list(self._scraper.firing)
            if name in firing or not (name or firing):
                return firing
            if self._tape.over or self._tape.now() > deadline:
                problem = f"{name} did not fire" if name else f"{join_names(firing)} did not clear"
                raise Timeout(
                    f"{problem} within {timeout:g} s.", "Check the alerts with %natslab view alerts."
                )
            await asyncio.sleep(0.02)

    def rule_file(self, speed: float = 1) -> str:
        """Return the alerting rules as a Prometheus rule file in YAML, with durations divided by `speed`."""
        return format_rule_file(self.rules.values(), speed)

    def write(self, path: str | Path, *, force: bool = False) -> None:
        """Write prometheus.yml, nats-rules.yml and dashboard.html into the folder `path`.

        Raises CommandError if that fails, or if, without `force`, it would replace a file that natslab did
        not write or that has changed. Raises LabError if the metrics are stopped.

        >>> metrics.write("monitoring")  # then: prometheus --config.file monitoring/prometheus.yml
        """
        folder.write_files(
            Path(path).expanduser(), self._require_endpoint().port, self.token, self.rule_file(), force
        )

    def dashboard(self) -> Picture:
        """Scrape the servers now, and return the dashboard's charts as a static `Picture`."""
        self._scrape_now()
        return Picture("dashboard", f"[dashboard] {'; '.join(dashboard.PANELS)}.", self._render_svgs()[1])

    def _render_svgs(self) -> list[str]:
        """Return two SVG documents: the alerts view and the charts."""
        with self._draw_lock:
            board = self._alerts_view.scene()
        return [to_svg(board), to_svg(self._dashboard.draw(board))]

    def _render_page(self) -> str:
        """Return the dashboard's HTML page."""
        firing = {self.rules[name]: targets for name, targets in self._scraper.firing.items()}
        return dashboard.render_page(self._tape.lab, self._render_svgs(), firing)


def _check_name(kind: str, name: str, names: Collection[str]) -> None:
    """Raise CommandError with a suggestion if `name` is not among the `names` of this `kind`."""
    if name not in names:
        hint = did_you_mean(name, names) or available_hint(names, 12)
        raise CommandError(f"There is no {kind} called {name!r}.", hint)
