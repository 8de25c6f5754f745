"""One TCP connection through a link, whose bytes are forwarded at once, delayed or held."""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket
import struct
import time
from collections import deque
from typing import TYPE_CHECKING, cast

from natslab.servers.proxy.framing import Framer

if TYPE_CHECKING:
    from natslab.servers.proxy.relay import Counts, Relay

_MOST = 8 * 1024 * 1024  # bytes queued in one direction before the sender is paused
#: Above this many messages a second, measured over the window, each read from a server is delayed so that
#: more is forwarded at once. On two cores that halves the cost of a message stored three times. Ten
#: publishers that wait for each ack stay below the rate (measured). Times are in seconds.
_BRISK, _WINDOW, _NAP = 8_000, 0.01, 0.0005
_RESET = struct.pack("ii", 1, 0)  # SO_LINGER: closing is a reset


class Call:
    """One connection through a link. `near` is the end of the server that dialled, `far` its target's."""

    def __init__(self, relay: Relay, near: str, far: str) -> None:
        self.relay = relay
        self.near = End(self, near)
        self.far = End(self, far)
        self.near.other, self.far.other = self.far, self.near
        self.reaching: asyncio.Task[None] | None = None
        self.known = asyncio.Event()  # both servers have accepted it, or it has ended

    @property
    def speaks(self) -> bool:
        """Whether both servers have sent data and neither has disconnected."""
        return self.near.bytes > 0 < self.far.bytes and not (self.near.lost or self.far.lost)

    def add_to(self, counts: Counts) -> None:
        """Add this connection's message and byte counts to `counts`."""
        for end in (self.near, self.far):
            if end.name == self.relay.a:
                counts.ab_msgs += end.framer.messages
                counts.ab_bytes += end.bytes
            else:
                counts.ba_msgs += end.framer.messages
                counts.ba_bytes += end.bytes

    def turn(self) -> None:
        """Apply the link's new state or delay to both directions, forwarding any data that is now due."""
        for end in (self.near, self.far):
            end.clear = False
            end.pump()

    def reset(self) -> None:
        """Abort both ends with a TCP reset, drop queued data, and remove the connection from its relay."""
        self.known.set()
        if self.reaching is not None and self.reaching is not asyncio.current_task():
            self.reaching.cancel()
        for end in (self.near, self.far):
            end.abort()
        self.relay.ended(self)


class End(asyncio.BufferedProtocol):
    """The proxy's socket to one server. Forwards what that server sends to the other end."""

    other: End

    def __init__(self, call: Call, name: str) -> None:
        self.call = call
        self.relay = call.relay
        self.name = name
        self.transport: asyncio.Transport | None = None
        self.bytes = 0  # received from this server
        self.lost = False
        self.agreed = False  # it has sent its interest, so it has accepted this connection
        self.clear = False  # nothing is queued, so data is forwarded at once
        self.framer = Framer()
        self.strange = False  # its data cannot be split into messages
        self._waiting: deque[tuple[float, bytes]] = deque()  # (loop time of arrival, data)
        self._size = 0
        self._timer: asyncio.TimerHandle | None = None
        self._stopped: set[str] = set()  # the reasons why reading is paused
        self._brisk = False  # it sends more than _BUSY_RATE
        self._since, self._before = 0.0, 0  # loop time, and message count at that time

    # asyncio callbacks

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport and forward queued data; the dialling end also connects to the target."""
        self.transport = cast(asyncio.Transport, transport)
        if self is self.call.near:
            self.call.reaching = asyncio.get_running_loop().create_task(self.relay.reach(self.call))
        self.pump()
        self.other.pump()

    def get_buffer(self, sizehint: int) -> memoryview:
        """Briefly yield the CPU, then return the relay's shared read buffer."""
        # Let other processes run first, so that a burst is forwarded in larger pieces. With idle cores,
        # sched_yield returns at once.
        if self._brisk:
            time.sleep(_NAP)
        else:
            os.sched_yield()
        return self.relay.buffer

    def buffer_updated(self, nbytes: int) -> None:
        """Forward or queue the bytes read from the server, then parse them to count and report messages."""
        data = bytes(self.relay.buffer[:nbytes])
        first = not self.bytes
        self.bytes += len(data)
        now = asyncio.get_running_loop().time()
        if now - self._since > _WINDOW:
            self._brisk = self.framer.messages - self._before > _BRISK * (now - self._since)
            self._since, self._before = now, self.framer.messages
        if self.clear:
            self.other.transport.write(data)  # type: ignore[union-attr]
        else:
            self._waiting.append((now, data))
            self._size += len(data)
            if self._size > _MOST:
                self.stop("waiting")
            self.pump()
        if not self.strange:
            try:
                self.framer.feed(data, self.relay.wanted, self._came)
            except ValueError:  # unknown protocol: forward it without parsing
                self.strange = True
        if first:
            self.relay.look()
        if not self.agreed and b"RS+ " in data:
            self.agreed = True
            if self.other.agreed:
                self.call.known.set()

    def pause_writing(self) -> None:
        """Pause reading from the other server, because this one reads too slowly."""
        self.other.stop("full")

    def resume_writing(self) -> None:
        """Resume reading from the other server, because this one has caught up."""
        self.other.go("full")

    def connection_lost(self, exc: Exception | None) -> None:
        """Mark this end as lost, and close the other end after the queued data has been forwarded."""
        self.lost = True
        self.clear = False
        self.call.known.set()
        if self.other.transport is None:
            self.call.reset()
            return
        self._waiting.append((asyncio.get_running_loop().time(), b""))  # the close is delayed like data
        self.relay.look()
        self.pump()

    # forwarding

    def pump(self) -> None:
        """Forward the queued data that is due, and schedule the rest. A close is forwarded last.

        Forwards nothing while the link is held or cut.
        """
        relay, out = self.relay, self.other.transport
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self.clear or out is None or relay.state in ("held", "cut", "removed"):
            return
        if self.other.lost:
            self._waiting.clear()
            self._size = 0
        delay = relay.delay
        now = asyncio.get_running_loop().time()
        while self._waiting:
            at, data = self._waiting[0]
            if at + delay > now:
                self._timer = asyncio.get_running_loop().call_at(at + delay, self.pump)
                return
            self._waiting.popleft()
            self._size -= len(data)
            out.write(data)
        self.go("waiting")
        if self.lost:
            out.close()
            if self.other.lost:
                self.relay.ended(self.call)
        else:
            self.clear = relay.state == "open"

    def abort(self) -> None:
        """Close this end with a TCP reset, and drop its queued data."""
        self.lost = True
        self.clear = False
        self._waiting.clear()
        if self._timer is not None:
            self._timer.cancel()
        if self.transport is not None:
            with contextlib.suppress(OSError):
                self.transport.get_extra_info("socket").setsockopt(
                    socket.SOL_SOCKET, socket.SO_LINGER, _RESET
                )
            self.transport.abort()

    def _came(self, line: bytes, body: bytes) -> None:
        """Pass a message parsed from this server to the relay."""
        self.relay.came(self, line, body)

    def stop(self, reason: str) -> None:
        """Pause reading from this server until `go` is called with the same `reason`."""
        if not self._stopped and self.transport is not None and not self.lost:
            self.transport.pause_reading()
        self._stopped.add(reason)

    def go(self, reason: str) -> None:
        """Withdraw a reason for pausing, and resume reading from this server if none is left."""
        if reason in self._stopped:
            self._stopped.discard(reason)
            if not self._stopped and self.transport is not None and not self.lost:
                self.transport.resume_reading()
