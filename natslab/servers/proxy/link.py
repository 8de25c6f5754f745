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
from natslab.servers.config.topology import LinkType
from natslab.servers.proxy.framing import ALL_MESSAGES, Frame
from natslab.servers.proxy.port import PortReservation
from natslab.servers.proxy.process import ProxyProcess
from natslab.servers.proxy.relay import Counts, State


class Link:
    """The link between the servers `a` and `b`, relayed by `proxy`. Use it on natslab's loop.

    `changed(link)` is called whenever `state`, `delay` or `connected` changes.
    """

    def __init__(
        self, a: str, b: str, type: LinkType, proxy: ProxyProcess, changed: Callable[[Link], None]
    ) -> None:
        self.a = a
        self.b = b
        self.type: LinkType = type
        self.state: State = "open"
        self.delay = 0.0  # seconds each way, while delayed
        self.connected = False  # whether both servers have sent data on an open connection
        self._proxy = proxy
        self._on_change = changed
        self._listeners: list[tuple[Callable[[Frame], None], bytes, bool]] = []
        self._ports = {name: PortReservation() for name in ((a,) if type == "leafnode" else (a, b))}
        self._lock = asyncio.Lock()
        proxy.add(self)

    def __repr__(self) -> str:
        return f"<Link {self.a} {self.b} {self.state}>"

    @property
    def names(self) -> tuple[str, str]:
        """The names of the two servers: (a, b)."""
        return self.a, self.b

    @property
    def description(self) -> str:
        """A phrase for messages, such as "the link between n1 and n2"."""
        return f"the link between {self.a} and {self.b}"

    @property
    def ports(self) -> dict[str, int]:
        """The port on 127.0.0.1 that each server dials to reach the other, by the dialling server's name."""
        return {name: port.number for name, port in self._ports.items()}

    @property
    def prefixes(self) -> tuple[bytes, ...]:
        """The distinct message prefixes that listeners want (see `framing.account_prefix`)."""
        return tuple({prefix for _, prefix, _ in self._listeners})

    @property
    def sampled(self) -> bool:
        """Whether all listeners accept samples of busy RAFT traffic."""
        return all(sampled for _, _, sampled in self._listeners)

    def port(self, server: str) -> int:
        """Return the port on 127.0.0.1 that `server` dials to reach the other one. It never changes."""
        return self._ports[server].number

    def listen(
        self, listener: Callable[[Frame], None], prefix: bytes = ALL_MESSAGES, *, sampled: bool = False
    ) -> Callable[[], None]:
        """Call `listener` soon after each message enters the link; return a function that removes it.

        This includes messages that are not forwarded. `prefix` selects messages (`framing.account_prefix`),
        which is cheaper than receiving all; unselected ones are only counted. With `sampled`, one frame may
        represent a run of similar ones (sampling.py). The proxy's filter is updated when it is added and
        removed.
        """
        entry = (listener, prefix, sampled)
        self._listeners.append(entry)
        self._proxy.update_filter(self)

        def remove() -> None:
            """Remove the listener, if it is still registered, and update the proxy's filter."""
            with contextlib.suppress(ValueError):
                self._listeners.remove(entry)
                self._proxy.update_filter(self)

        return remove

    async def counts(self) -> Counts:
        """Return the message and byte counts per direction, once listeners have all earlier frames."""
        return await self._proxy.counts(self)

    # control

    async def open(self) -> None:
        """Set the state to "open", so that the link accepts connections; starts the proxy if necessary."""
        await self._proxy.set_state(self, "open")

    async def cut(self) -> None:
        """Reset the link's connections and refuse new ones. Raises LabError if it is already cut."""
        async with self._lock:
            self._reject_states("cut", hint=self._heal_hint)
            await self._proxy.set_state(self, "cut")

    async def hold(self) -> None:
        """Stop forwarding, but keep the connections and queue their data. Raises LabError if cut or held."""
        async with self._lock:
            self._reject_states("cut", "held", hint=self._heal_hint)
            await self._proxy.set_state(self, "held")

    async def delay_by(self, seconds: float) -> None:
        """Delay all data by `seconds` in each direction. Raises LabError if the link is cut.

        The state becomes "delayed", which also ends a hold.
        """
        async with self._lock:
            self._reject_states("cut", hint=self._heal_hint)
            await self._proxy.set_state(self, "delayed", seconds)

    async def heal(self) -> None:
        """End a cut, hold or delay, and forward the queued data. Raises LabError if the link is open."""
        async with self._lock:
            self._reject_states("open", hint="There is nothing to heal.")
            await self._proxy.set_state(self, "open")

    async def remove(self) -> None:
        """Close the link permanently and release its ports."""
        async with self._lock:
            if self.state != "removed":
                await self._proxy.remove(self)
                for port in self._ports.values():
                    port.release()

    async def restore(self) -> None:
        """Reapply this link's state and delay after the proxy restarts.

        Does nothing for a cut or removed link.
        """
        async with self._lock:
            if self.state not in ("cut", "removed"):
                await self._proxy.set_state(self, self.state, self.delay)

    # internals

    @property
    def _heal_hint(self) -> str:
        return f"Restore it with `%natslab heal {self.a} {self.b}`."

    def _reject_states(self, *states: State, hint: str) -> None:
        """Raise LabError with `hint` if the link is in one of these states."""
        if self.state in states:
            phrase = {"open": "intact"}.get(self.state, self.state)
            raise LabError(f"{self.description[0].upper()}{self.description[1:]} is already {phrase}.", hint)

    # called by the proxy

    def update_state(self, state: State, delay: float, connected: bool) -> None:
        """Store the state that the proxy reports, and call the link's change callback."""
        self.state, self.delay, self.connected = state, delay, connected
        self._on_change(self)

    def dispatch(self, src: str, dst: str, line: bytes, body: bytes, at: float, count: int) -> None:
        """Parse a message from the proxy into a Frame, and pass it to the listeners whose prefix matches.

        A malformed message is ignored, and a listener's exception goes to the loop's exception handler.
        """
        try:
            frame = Frame(self, src, dst, line, body, at, count)
        except ValueError:  # a malformed message is only counted
            return
        for listener, prefix, _ in tuple(self._listeners):
            if not line.startswith(prefix, 5):
                continue
            try:
                listener(frame)
            except Exception as e:
                asyncio.get_running_loop().call_exception_handler(
                    {"message": "a link listener raised an exception", "exception": e}
                )
