"""The proxy process, which relays all links of one lab.

It is run by `python -I -S`, talks to natslab over a Unix socket, and exits when that closes. A request
`{"id": 1, "op": ..., "link": 3, ...}` gets the reply `{"id": 1, ...}`, unless its id is 0. The proxy also
sends copies of the server messages that have listeners, link state changes, and `{"dial": 1, "link": 3,
"name": "n2"}`, which requests n2's current port.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import json
import os
import time
from typing import Any

from natslab.servers.proxy.ipc import AB, BA, Cutter, message, words
from natslab.servers.proxy.relay import Relay
from natslab.servers.proxy.sampling import WINDOW, Sampler

#: After an idle time, the first few flushes to natslab are immediate, and later ones are delayed. Waking
#: natslab for every message would halve the throughput (measured). Times are in seconds.
_TIMES, _QUIET, _LATER = 20, 0.05, 0.01
_READ = 64 * 1024  # bytes
_MOST = 16 * 1024 * 1024  # bytes unread by natslab before the servers are paused


class Process(asyncio.BufferedProtocol):
    """The proxy's end of the socket to natslab. Owns all relays of this process."""

    def __init__(self) -> None:
        self.gone = asyncio.Event()
        self._relays: dict[int, Relay] = {}
        self._numbers: dict[Relay, int] = {}
        self._dials: dict[int, asyncio.Future[int | None]] = {}
        self._no = itertools.count(1)
        self._transport: Any = None
        self._cutter = Cutter(self._heard)
        self._buffer = memoryview(bytearray(_READ))
        self._out: list[bytes] = []
        self._sampled: set[Relay] = set()
        self._sampler = Sampler(self._tell)
        self._sampling: asyncio.TimerHandle | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._last = 0.0  # loop time of the last forwarded message
        self._woken = 0  # flushes since the last idle time
        self._tasks: set[asyncio.Task[None]] = set()

    # asyncio callbacks

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport to natslab and set its write buffer limit."""
        self._transport = transport
        self._transport.set_write_buffer_limits(high=_MOST)

    def get_buffer(self, sizehint: int) -> memoryview:
        """Return the reusable read buffer."""
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        """Decode the bytes read from natslab, and handle each complete request."""
        self._cutter.feed(bytes(self._buffer[:nbytes]))

    def connection_lost(self, exc: Exception | None) -> None:
        """Set `disconnected`, which ends the process."""
        self.gone.set()

    def pause_writing(self) -> None:
        """Stop reading from all servers while natslab is behind, so that no message is lost."""
        self._each("stop")

    def resume_writing(self) -> None:
        """Resume reading from the servers once natslab has caught up."""
        self._each("go")

    # to natslab

    def _each(self, method: str) -> None:
        """Call `method` ("stop" or "go") on both ends of every connection, to pause or resume reading."""
        for relay in self._relays.values():
            for connection in relay.calls:
                for end in (connection.near, connection.far):
                    getattr(end, method)("unheard")

    def _say(self, **fields: object) -> None:
        """Send a JSON control frame to natslab now, after all buffered and sampled messages."""
        self._sampler.flush()
        self._out.append(words(**fields))
        self._flush()

    def _flush(self) -> None:
        """Write the buffered frames to natslab, and cancel the flush timer."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._out:
            self._transport.write(b"".join(self._out))
            self._out.clear()

    def _came(self, relay: Relay, src: str, line: bytes, body: bytes) -> None:
        """Queue a copy of a message from server `src` for natslab, through the sampler if that is enabled."""
        kind = AB if src == relay.a else BA
        if relay not in self._sampled:
            self._tell(kind, self._numbers[relay], time.time(), line, body, 1)
            return
        self._sampler.add(kind, self._numbers[relay], time.time(), line, body)
        if self._sampling is None and self._sampler.runs:
            self._sampling = asyncio.get_running_loop().call_later(WINDOW / 2, self._sample)

    def _sample(self) -> None:
        """End the sampler's runs and send them to natslab."""
        self._sampling = None
        self._sampler.flush()
        self._flush()

    def _tell(self, kind: int, link: int, at: float, line: bytes, body: bytes, count: int) -> None:
        """Buffer a server message for natslab, and schedule a flush: at once, or in 10 ms during a burst."""
        self._out.append(message(kind, link, at, line, body, count))
        loop = asyncio.get_running_loop()
        now = loop.time()
        if now - self._last > _QUIET:
            self._woken = 0
        self._last = now
        if self._timer is None:
            self._woken += 1
            self._timer = loop.call_later(0 if self._woken <= _TIMES else _LATER, self._flush)

    def _changed(self, relay: Relay) -> None:
        """Send a relay's state, delay and connectedness to natslab."""
        link_id = self._numbers[relay]
        self._say(link=link_id, state=relay.state, delay=relay.delay, connected=relay.connected)

    async def _ask(self, relay: Relay, name: str) -> int | None:
        """Request the port of server `name` from natslab and return it; None if it is not listening."""
        request_id = next(self._no)
        reply: asyncio.Future[int | None] = asyncio.get_running_loop().create_future()
        self._dials[request_id] = reply
        try:
            self._say(dial=request_id, link=self._numbers[relay], name=name)
            return await reply
        finally:
            del self._dials[request_id]

    # from natslab

    def _heard(self, kind: int, link: int, at: float, line: bytes, body: bytes, count: int) -> None:
        """Handle the JSON request in `line`: lay, dialled, want, turn, sync or counts."""
        request = json.loads(line)
        request_id, op, link_id = request.pop("id"), request.pop("op"), request.pop("link")
        if op == "lay":
            self._lay(link_id, request["names"], request["ports"], request["once"])
        elif op == "dialled":
            reply = self._dials.get(request["dial"])
            if reply is not None and not reply.done():
                reply.set_result(request["port"])
        elif op == "want":
            self._relays[link_id].wanted = tuple(prefix.encode() for prefix in request["want"])
            (self._sampled.add if request["sampled"] else self._sampled.discard)(self._relays[link_id])
        elif op == "turn":
            task = asyncio.get_running_loop().create_task(
                self._turn(request_id, self._relays[link_id], **request)
            )
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
        elif op == "sync":
            self._say(id=request_id)
        else:
            counts = self._relays[link_id].counts
            self._say(
                id=request_id, counts=[counts.ab_msgs, counts.ba_msgs, counts.ab_bytes, counts.ba_bytes]
            )

    def _lay(self, link_id: int, names: list[str], ports: dict[str, int], serialize: bool) -> None:
        """Create and register the relay for a link. `serialize` makes its servers dial one at a time."""

        async def find_port(name: str) -> int | None:
            return await self._ask(relay, name)

        a, b = names
        relay = Relay(ports, (a, b), once=serialize, where=find_port, changed=self._changed, came=self._came)
        self._relays[link_id] = relay
        self._numbers[relay] = link_id

    async def _turn(self, no: int, relay: Relay, state: Any, delay: float) -> None:
        """Set a relay's state and delay, then reply to the request with ID `no`."""
        await relay.turn(state, delay)
        self._say(id=no)


async def carry(path: str) -> None:
    """Connect to natslab's Unix socket at `path`, and relay links until it disconnects."""
    protocol = Process()
    await asyncio.get_running_loop().create_unix_connection(lambda: protocol, path)
    await protocol.gone.wait()


def main(path: str) -> None:
    """Run the proxy for natslab's Unix socket at `path`, then exit the process without cleanup."""
    with contextlib.suppress(AttributeError, OSError):  # Linux: incoming data must not preempt a server
        os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    asyncio.run(carry(path))
    os._exit(0)
