"""How the servers routed each traced message, in their own words (ADR-41, message tracing).

Each server that a message visits publishes one report on the message's `_NATSLAB.<client no>.<n>`;
an egress to another server names the `hop` under which that server's report follows.
"""

from __future__ import annotations

import asyncio
import contextlib
import time

import msgspec
from nats.aio.msg import Msg

from natslab.clients.headers import TRACE_PREFIX
from natslab.clients.registry import ClientRegistry
from natslab.servers.cluster.fleet import Fleet
from natslab.sources.cluster_subscription import ClusterSubscription
from natslab.sources.trace_report import Journey, Names, Report
from natslab.tape.tape import Tape

DELAY = 0.01  # seconds that reports are collected before they are read
PATIENCE = 1.0  # seconds after which a part of a trace is missing; it takes 0.2 ms in a healthy lab
BELATED = 60.0  # seconds in which a part that was missing may still come: a wire was held, a server frozen

_decoder = msgspec.json.Decoder(Report)


class Traces:
    """Puts each step of each traced message on the tape, and an End when its way is complete.

    Of a way of which a part is missing after 1 s, and what delayed wires add to that, the steps that are
    known are told; the part may still come, and with it the End.
    """

    def __init__(self, fleet: Fleet, hub: ClientRegistry, tape: Tape) -> None:
        self._fleet = fleet
        self._hub = hub
        self._tape = tape
        self._ears = ClusterSubscription(fleet, fleet.watcher)
        self._heard: list[Msg] = []
        self._journeys: dict[str, Journey] = {}
        self._ended = asyncio.Event()

    async def start(self) -> None:
        """Begin. Raises ServerError when no server answers."""
        await self._ears.listen(f"{TRACE_PREFIX}>", self._hear)

    async def stop(self) -> None:
        """End."""
        await self._ears.stop()

    async def settled(self, timeout: float = 1.0) -> bool:
        """Wait until every traced publish of the last second has its End, at most `timeout` seconds.

        Returns whether all have.
        """
        end = time.monotonic() + timeout
        while True:
            self._ended.clear()
            self._hub.flush()
            now = time.time()
            open_ = [at for at in tuple(self._hub.awaited.values()) if 0 <= now - at < PATIENCE]
            left = min(end - time.monotonic(), max((at + PATIENCE - now for at in open_), default=0.0))
            if not open_ or left <= 0:
                return not self._hub.awaited
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(left):
                    await self._ended.wait()

    async def _hear(self, msg: Msg) -> None:
        if not self._heard:
            # Later, once for all that came by then: the learner's thread may be waiting for an answer
            # right now, and there is one interpreter for both (measured: half of a request's time).
            asyncio.get_running_loop().call_later(DELAY, self.flush)
        self._heard.append(msg)

    def flush(self) -> None:
        """Put on the tape now what has been heard."""
        heard, self._heard = self._heard, []
        self._hub.flush()  # the publish comes before its steps
        for msg in heard:
            try:
                said = _decoder.decode(msg.data)
            except (msgspec.DecodeError, UnicodeError, RecursionError):
                continue  # anybody may publish here; a server's report has this form
            message = "c/" + msg.subject.removeprefix(TRACE_PREFIX).replace(".", "/")
            journey = self._journeys.setdefault(message, Journey())
            journey.waiting[said.hop] = said
            self._advance(message, journey)
        self._give_up()

    def _advance(self, message: str, journey: Journey) -> None:
        names = Names(self._hub.name_of, self._fleet.names.name)
        progress = True
        while progress:
            progress = False
            for hop in sorted(journey.waiting):
                if hop in journey.expected or journey.torn:
                    for step in journey.read(message, journey.waiting.pop(hop), self._tape.started, names):
                        self._tape.append(step)
                    progress = True
        if journey.complete:
            del self._journeys[message]
            self._end(message, journey)

    def _end(self, message: str, journey: Journey) -> None:
        if (end := journey.end(message, self._tape.started)) is not None:
            self._tape.append(end)
        self._hub.awaited.pop(message, None)
        self._ended.set()

    @property
    def _patience(self) -> float:
        return PATIENCE + 2 * max((link.delay for link in self._fleet.links.values()), default=0.0)

    def _give_up(self) -> None:
        """Put on the tape what is known of ways that will not be complete soon."""
        now = time.monotonic()
        late = now - self._patience
        for message, journey in tuple(self._journeys.items()):
            if journey.began > late:
                break
            if not journey.torn:
                journey.torn = True
                self._advance(message, journey)
            if journey.began < now - BELATED:
                self._journeys.pop(message, None)
