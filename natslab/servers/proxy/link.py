"""A proxied link between two servers, which can be cut, held, delayed and observed.

Each server dials a port of the link, which connects on to the other server's current port, so a server that
restarts on another port is found again. The bytes are relayed in a separate process (process.py), however
busy this one is. This module controls the link and notifies its listeners.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable

from natslab.errors import LabError
from natslab.servers.config.topology import WireType
from natslab.servers.proxy.framing import ALL, Frame
from natslab.servers.proxy.port import Port
from natslab.servers.proxy.process import Carrier
from natslab.servers.proxy.relay import Counts, State


class Link:
    """The link between the servers `a` and `b`, relayed by `proxy`. Use it on natslab's loop.

    `changed(link)` is called whenever `state`, `delay` or `connected` changes.
    """

    def __init__(
        self, a: str, b: str, type: WireType, proxy: Carrier, changed: Callable[[Link], None]
    ) -> None:
        self.a = a
        self.b = b
        self.type: WireType = type
        self.state: State = "open"
        self.delay = 0.0  # seconds each way, while delayed
        self.connected = False  # whether both servers have sent data on an open connection
        self._carrier = proxy
        self._changed = changed
        self._hearers: list[tuple[Callable[[Frame], None], bytes, bool]] = []
        self._ports = {name: Port() for name in ((a,) if type == "leafnode" else (a, b))}
        self._busy = asyncio.Lock()
        proxy.add(self)

    def __repr__(self) -> str:
        return f"<Link {self.a} {self.b} {self.state}>"

    @property
    def names(self) -> tuple[str, str]:
        """The names of the two servers: (a, b)."""
        return self.a, self.b

    @property
    def said(self) -> str:
        """A phrase for messages, such as "the wire between n1 and n2"."""
        return f"the wire between {self.a} and {self.b}"

    @property
    def ports(self) -> dict[str, int]:
        """The port on 127.0.0.1 that each server dials to reach the other, by the dialling server's name."""
        return {name: port.number for name, port in self._ports.items()}

    @property
    def wanted(self) -> tuple[bytes, ...]:
        """The distinct message prefixes that listeners want (see `framing.account_prefix`)."""
        return tuple({prefix for _, prefix, _ in self._hearers})

    @property
    def sampled(self) -> bool:
        """Whether all listeners accept samples of busy RAFT traffic."""
        return all(sampled for _, _, sampled in self._hearers)

    def port(self, server: str) -> int:
        """Return the port on 127.0.0.1 that `server` dials to reach the other one. It never changes."""
        return self._ports[server].number

    def listen(
        self, listener: Callable[[Frame], None], prefix: bytes = ALL, *, sampled: bool = False
    ) -> Callable[[], None]:
        """Call `listener` soon after each message enters the link; return a function that removes it.

        This includes messages that are not forwarded. `prefix` selects messages (`framing.account_prefix`),
        which is cheaper than receiving all; unselected ones are only counted. With `sampled`, one frame may
        represent a run of similar ones (sampling.py).
        """
        entry = (listener, prefix, sampled)
        self._hearers.append(entry)
        self._carrier.want(self)

        def remove() -> None:
            """Remove the listener, if it is still registered, and update the proxy's filter."""
            with contextlib.suppress(ValueError):
                self._hearers.remove(entry)
                self._carrier.want(self)

        return remove

    async def counts(self) -> Counts:
        """Return the message and byte counts per direction, once listeners have all earlier frames."""
        return await self._carrier.counts(self)

    # control

    async def open(self) -> None:
        """Start accepting connections."""
        await self._carrier.turn(self, "open")

    async def cut(self) -> None:
        """Reset the link's connections and refuse new ones. Raises LabError if it is already cut."""
        async with self._busy:
            self._refuse("cut", hint=self._heal_hint)
            await self._carrier.turn(self, "cut")

    async def hold(self) -> None:
        """Stop forwarding, but keep the connections and queue their data. Raises LabError if cut or held."""
        async with self._busy:
            self._refuse("cut", "held", hint=self._heal_hint)
            await self._carrier.turn(self, "held")

    async def delay_by(self, seconds: float) -> None:
        """Delay all data by `seconds` in each direction. Raises LabError if the link is cut."""
        async with self._busy:
            self._refuse("cut", hint=self._heal_hint)
            await self._carrier.turn(self, "delayed", seconds)

    async def heal(self) -> None:
        """End a cut, hold or delay, and forward the queued data. Raises LabError if the link is open."""
        async with self._busy:
            self._refuse("open", hint="Nothing has to be healed there.")
            await self._carrier.turn(self, "open")

    async def remove(self) -> None:
        """Close the link permanently and release its ports."""
        async with self._busy:
            if self.state != "removed":
                await self._carrier.remove(self)
                for port in self._ports.values():
                    port.release()

    async def restore(self) -> None:
        """Reapply this link's state and delay after the proxy restarts."""
        async with self._busy:
            if self.state not in ("cut", "removed"):
                await self._carrier.turn(self, self.state, self.delay)

    # internals

    @property
    def _heal_hint(self) -> str:
        return f"`%natslab heal {self.a} {self.b}` makes it whole again."

    def _refuse(self, *states: State, hint: str) -> None:
        """Raise LabError with `hint` if the link is in one of these states."""
        if self.state in states:
            phrase = {"open": "whole"}.get(self.state, self.state)
            raise LabError(f"{self.said[0].upper()}{self.said[1:]} is {phrase} already.", hint)

    # called by the proxy

    def turned(self, state: State, delay: float, connected: bool) -> None:
        """Store the state that the proxy reports, and call the link's change callback."""
        self.state, self.delay, self.connected = state, delay, connected
        self._changed(self)

    def came(self, src: str, dst: str, line: bytes, body: bytes, at: float, count: int) -> None:
        """Parse a message from the proxy into a Frame, and pass it to the listeners whose prefix matches."""
        try:
            frame = Frame(self, src, dst, line, body, at, count)
        except ValueError:  # a malformed message is only counted
            return
        for listener, prefix, _ in tuple(self._hearers):
            if not line.startswith(prefix, 5):
                continue
            try:
                listener(frame)
            except Exception as e:
                asyncio.get_running_loop().call_exception_handler(
                    {"message": "a listener of a link raised", "exception": e}
                )
