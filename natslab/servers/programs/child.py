"""The client proxy's process, which serves the kernel's requests until the kernel disconnects.

It must not import nats-py, which would triple its startup time.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import time
from typing import Any

import msgspec

from natslab.clients.meter import WINDOW
from natslab.servers.process.channel import Channel, serve
from natslab.servers.programs import faults
from natslab.servers.programs.endpoint import Endpoint, Shared
from natslab.servers.programs.messages import Fault, Identity, Notification
from natslab.servers.programs.relay import Relay

_STALL_CHECK = 0.05  # seconds between checks whether a program that `sync` waits for has stopped reading

_encode = msgspec.msgpack.Encoder().encode


class Control(Channel):
    """The connection to the kernel. A request calls the coroutine method that it names, in order."""

    def __init__(self, first_number: int) -> None:
        super().__init__()
        self._first_number = first_number
        self._shared = Shared(self._notify, self.flush, first_number)
        self._endpoints: dict[str, Endpoint] = {}
        self._in_order = asyncio.Lock()  # or `close` could overtake `open`, and leave its ports open

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport, and start reporting counted messages."""
        super().connection_made(transport)
        self._report_counts()

    async def handle_request(self, op: str, arguments: dict[str, Any]) -> tuple[int, int]:
        """Carry out a request, and return its result and the errno of its failure; each is 0 for none."""
        try:
            async with contextlib.nullcontext() if op == "sync" else self._in_order:
                return await getattr(self, op)(**arguments) or 0, 0
        except OSError as e:
            return 0, e.errno or errno.EIO
        except KeyError:  # the program was removed meanwhile
            return 0, errno.ESRCH

    def _notify(self, message: Notification) -> None:
        """Queue a message for the kernel; it is written at the latest in the loop's next iteration."""
        if not self._outbox:
            asyncio.get_running_loop().call_soon(self.flush)
        with contextlib.suppress(OverflowError, UnicodeError):  # an absurd value from an untrusted reply
            self.queue_data(_encode(message))

    def _relays(self) -> list[Relay]:
        """Return all open connections."""
        return [relay for endpoint in self._endpoints.values() for relay in endpoint.relays]

    def _report_counts(self) -> None:
        """Report the counted messages of all connections, now and after every window."""
        for relay in self._relays():
            relay.observer.report_counts()
        if self._transport is not None:
            asyncio.get_running_loop().call_later(WINDOW, self._report_counts)

    # requests

    async def renew(self) -> None:
        """Give the connection to a new Control, for another lab; old timers can then report nothing to it.

        The request gets no reply, because the new Control posts `renewed` instead.
        """
        for endpoint in self._endpoints.values():
            endpoint.pid = 0
            endpoint.close()
        transport, self._transport = self._transport, None
        if transport is not None:
            successor = Control(self._first_number)
            successor.disconnected = self.disconnected
            transport.set_protocol(successor)
            successor.connection_made(transport)
            successor.post("renewed")

    async def set_servers(self, ports: dict[str, int], running: list[str]) -> None:
        """Store the servers' client ports and which of them accept clients; give new servers addresses."""
        self._shared.ports, self._shared.running = ports, running
        for endpoint in tuple(self._endpoints.values()):
            for server in ports.keys() - endpoint.ports.keys():
                await endpoint.listen(server)

    async def set_tracing(
        self, enabled: bool, stored: dict[str, list[str]], accounts: dict[str, str]
    ) -> None:
        """Store whether publishes are traced, the subjects that streams store, and the users' accounts."""
        self._shared.tracing, self._shared.accounts = enabled, accounts
        self._shared.set_stored(stored)

    async def open(self, label: str, identity: dict[str, Any], server: str, port: int, shielded: bool) -> int:
        """Open a copy's addresses, and return the port of the one for `server`: `port`, or for 0 any."""
        endpoint = Endpoint(self._shared, label, msgspec.convert(identity, Identity), shielded=shielded)
        port = await endpoint.listen(server, port)
        for other in [name for name in self._shared.ports if name != server]:
            await endpoint.listen(other)
        self._endpoints[label] = endpoint
        return port

    async def get_port(self, label: str, server: str) -> int:
        """Return the port of a copy's address for `server`; 0 if it has none."""
        return self._endpoints[label].ports.get(server, 0)

    async def close(self, label: str) -> None:
        """Close a copy's addresses and connections."""
        self._endpoints.pop(label).close()

    async def reset(self, label: str) -> None:
        """Forget a copy's previous process and close its connections."""
        self._endpoints[label].reset()

    async def set_process(self, label: str, pid: int) -> None:
        """Store a copy's process group, which faults signal; 0 once it has exited."""
        endpoint = self._endpoints[label]
        endpoint.pid = pid
        for relay in endpoint.relays:
            faults.start_stepping(relay)

    async def disconnect(self, label: str, why: str) -> None:
        """Close a copy's connections."""
        self._endpoints[label].disconnect(why)

    async def arm(
        self, schedule: list[dict[str, Any]], pause: float, ignored: list[str], fixed: list[str]
    ) -> None:
        """Start exploring, with the faults of one schedule."""
        self._shared.injector.arm(msgspec.convert(schedule, list[Fault]), pause, ignored, fixed)

    async def hold_shielded(self) -> None:
        """Hold back the frames of shielded copies until `release`, or until they have a new server."""
        for relay in self._relays():
            if relay.endpoint.shielded and relay.logged_in and not relay.holding:
                relay.hold()

    async def release(self) -> None:
        """Pass on the frames that were held back for a fault of a server."""
        for relay in self._relays():
            if relay.logged_in:
                relay.release()

    async def sync(self, timeout: float) -> None:
        """Wait up to `timeout` seconds until the running servers have processed all frames; report counts."""
        relays = [r for r in self._relays() if r.logged_in and r.observer.server in self._shared.running]
        pings, deadline = {relay: relay.ping() for relay in relays}, time.monotonic() + timeout
        while (remaining := deadline - time.monotonic()) > 0 and (
            pending := [ping for relay, ping in pings.items() if not (ping.done() or relay.stalled)]
        ):
            await asyncio.wait(pending, timeout=min(remaining, _STALL_CHECK))
        for relay in self._relays():
            relay.observer.report_counts(force=True)
            relay.observer.pulls.report()


def main(path: str, first_number: str) -> None:
    """Run the proxy, numbering connections from `first_number`; then exit the process without cleanup."""
    serve(lambda: Control(int(first_number)), path)
