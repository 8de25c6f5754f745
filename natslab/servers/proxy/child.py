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

from natslab.servers.proxy.gate import StartGate
from natslab.servers.proxy.ipc import AB, BA, FrameDecoder, encode_control, encode_message
from natslab.servers.proxy.relay import Relay
from natslab.servers.proxy.sampling import WINDOW, Sampler

#: After an idle time, the first few flushes to natslab are immediate, and later ones are delayed. Waking
#: natslab for every message would halve the throughput (measured). Times are in seconds.
_IMMEDIATE_FLUSHES, _IDLE_TIME, _FLUSH_DELAY = 20, 0.05, 0.01
_READ_SIZE = 64 * 1024  # bytes
_MAX_BUFFERED = 16 * 1024 * 1024  # bytes unread by natslab before the servers are paused


class ControlProtocol(asyncio.BufferedProtocol):
    """The proxy's end of the socket to natslab. Owns all relays of this process."""

    def __init__(self) -> None:
        self.disconnected = asyncio.Event()
        self._relays: dict[int, Relay] = {}
        self._link_ids: dict[Relay, int] = {}
        self._port_requests: dict[int, asyncio.Future[int | None]] = {}
        self._request_ids = itertools.count(1)
        self._transport: Any = None
        self._decoder = FrameDecoder(self._handle_request)
        self._buffer = memoryview(bytearray(_READ_SIZE))
        self._outbox: list[bytes] = []
        self._sampled: set[Relay] = set()
        self._sampler = Sampler(self._queue_message)
        self._sample_timer: asyncio.TimerHandle | None = None
        self._flush_timer: asyncio.TimerHandle | None = None
        self._last_message_at = 0.0  # loop time of the last forwarded message
        self._flush_count = 0  # flushes since the last idle time
        self._tasks: set[asyncio.Task[None]] = set()

    # asyncio callbacks

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport to natslab and set its write buffer limit."""
        self._transport = transport
        self._transport.set_write_buffer_limits(high=_MAX_BUFFERED)

    def get_buffer(self, sizehint: int) -> memoryview:
        """Return the reusable read buffer."""
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        """Decode the bytes read from natslab, and handle each complete request."""
        self._decoder.feed(bytes(self._buffer[:nbytes]))

    def connection_lost(self, exc: Exception | None) -> None:
        """Set `disconnected`, which ends the process."""
        self.disconnected.set()

    def pause_writing(self) -> None:
        """Stop reading from all servers while natslab is behind, so that no message is lost."""
        self._call_on_ends("pause")

    def resume_writing(self) -> None:
        """Resume reading from the servers once natslab has caught up."""
        self._call_on_ends("resume")

    # to natslab

    def _call_on_ends(self, method: str) -> None:
        """Call `method` ("pause" or "resume") on both ends of every connection."""
        for relay in self._relays.values():
            for connection in relay.connections:
                for end in (connection.near, connection.far):
                    getattr(end, method)("backlog")

    def _send_control(self, **fields: object) -> None:
        """Send a JSON control frame to natslab now, after all buffered and sampled messages."""
        self._sampler.flush()
        self._outbox.append(encode_control(**fields))
        self._flush()

    def _flush(self) -> None:
        """Write the buffered frames to natslab, and cancel the flush timer."""
        if self._flush_timer is not None:
            self._flush_timer.cancel()
            self._flush_timer = None
        if self._outbox:
            self._transport.write(b"".join(self._outbox))
            self._outbox.clear()

    def _on_message(self, relay: Relay, src: str, line: bytes, body: bytes) -> None:
        """Queue a copy of a message from server `src` for natslab, through the sampler if that is enabled.

        If the sampler holds it back, a timer is started to flush the samples.
        """
        kind = AB if src == relay.a else BA
        if relay not in self._sampled:
            self._queue_message(kind, self._link_ids[relay], time.time(), line, body, 1)
            return
        self._sampler.add(kind, self._link_ids[relay], time.time(), line, body)
        if self._sample_timer is None and self._sampler.runs:
            self._sample_timer = asyncio.get_running_loop().call_later(WINDOW / 2, self._flush_samples)

    def _flush_samples(self) -> None:
        """End the sampler's runs and send them to natslab."""
        self._sample_timer = None
        self._sampler.flush()
        self._flush()

    def _queue_message(self, kind: int, link: int, at: float, line: bytes, body: bytes, count: int) -> None:
        """Buffer a server message for natslab, and schedule a flush: at once, or in 10 ms during a burst."""
        self._outbox.append(encode_message(kind, link, at, line, body, count))
        loop = asyncio.get_running_loop()
        now = loop.time()
        if now - self._last_message_at > _IDLE_TIME:
            self._flush_count = 0
        self._last_message_at = now
        if self._flush_timer is None:
            self._flush_count += 1
            self._flush_timer = loop.call_later(
                0 if self._flush_count <= _IMMEDIATE_FLUSHES else _FLUSH_DELAY, self._flush
            )

    def _send_state(self, relay: Relay) -> None:
        """Send a relay's state, delay and connectedness to natslab."""
        link_id = self._link_ids[relay]
        self._send_control(link=link_id, state=relay.state, delay=relay.delay, connected=relay.connected)

    async def _request_port(self, relay: Relay, name: str) -> int | None:
        """Request the port of server `name` from natslab and return it; None if it is not listening."""
        request_id = next(self._request_ids)
        reply: asyncio.Future[int | None] = asyncio.get_running_loop().create_future()
        self._port_requests[request_id] = reply
        try:
            self._send_control(dial=request_id, link=self._link_ids[relay], name=name)
            return await reply
        finally:
            del self._port_requests[request_id]

    # from natslab

    def _handle_request(self, kind: int, link: int, at: float, line: bytes, body: bytes, count: int) -> None:
        """Handle the JSON request in `line`; the other arguments are unused.

        "lay" creates a relay, "gate" a StartGate, "dialled" resolves a port request, and "want" sets a
        relay's prefixes and sampling. "turn" (set the state, in a background task), "sync" and "counts" send
        a reply.
        """
        request = json.loads(line)
        request_id, op, link_id = request.pop("id"), request.pop("op"), request.pop("link")
        if op == "lay":
            self._add_relay(link_id, request["names"], request["ports"], request["once"])
        elif op == "gate":
            name = request["candidate"]
            StartGate(name, (relay for relay in self._relays.values() if name in (relay.a, relay.b)))
        elif op == "dialled":
            reply = self._port_requests.get(request["dial"])
            if reply is not None and not reply.done():
                reply.set_result(request["port"])
        elif op == "want":
            self._relays[link_id].prefixes = tuple(prefix.encode() for prefix in request["want"])
            (self._sampled.add if request["sampled"] else self._sampled.discard)(self._relays[link_id])
        elif op == "turn":
            task = asyncio.get_running_loop().create_task(
                self._set_state(request_id, self._relays[link_id], **request)
            )
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
        elif op == "sync":
            self._send_control(id=request_id)
        else:
            counts = self._relays[link_id].counts
            self._send_control(
                id=request_id, counts=[counts.ab_msgs, counts.ba_msgs, counts.ab_bytes, counts.ba_bytes]
            )

    def _add_relay(self, link_id: int, names: list[str], ports: dict[str, int], serialize: bool) -> None:
        """Create and register the relay for a link. `serialize` makes its servers dial one at a time."""

        async def find_port(name: str) -> int | None:
            return await self._request_port(relay, name)

        a, b = names
        relay = Relay(
            ports,
            (a, b),
            serialize=serialize,
            find_port=find_port,
            on_change=self._send_state,
            on_message=self._on_message,
        )
        self._relays[link_id] = relay
        self._link_ids[relay] = link_id

    async def _set_state(self, no: int, relay: Relay, state: Any, delay: float) -> None:
        """Set a relay's state and delay, then reply to the request with ID `no`."""
        await relay.set_state(state, delay)
        self._send_control(id=no)


async def serve(path: str) -> None:
    """Connect to natslab's Unix socket at `path`, and relay links until it disconnects."""
    protocol = ControlProtocol()
    await asyncio.get_running_loop().create_unix_connection(lambda: protocol, path)
    await protocol.disconnected.wait()


def main(path: str) -> None:
    """Run the proxy for natslab's Unix socket at `path`, then exit the process without cleanup."""
    with contextlib.suppress(AttributeError, OSError):  # Linux: incoming data must not preempt a server
        os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    asyncio.run(serve(path))
    os._exit(0)
