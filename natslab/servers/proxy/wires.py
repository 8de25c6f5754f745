"""Create and look up a lab's links, and cut or heal several at once."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass

from natslab._util.listeners import Listeners
from natslab._util.text import join_names
from natslab.errors import LabError
from natslab.servers.config.topology import LinkSpec
from natslab.servers.proxy.link import Link
from natslab.servers.proxy.process import ProxyProcess

_NO_LINKS_HINT = "Start a lab with links between servers: %natslab down, then %natslab up --servers 3"


@dataclass(frozen=True)
class LinkEnd:
    """A server or a whole cluster, as one end of links. Links within the cluster do not count."""

    name: str
    names: frozenset[str]
    cluster: bool = False

    @classmethod
    def for_server(cls, name: str) -> LinkEnd:
        """Return the LinkEnd of a single server."""
        return cls(name, frozenset({name}))

    def has(self, server: str) -> bool:
        """Return whether the named server belongs to this end."""
        return server in self.names


class Wiring:
    """All links of one lab. Use it on natslab's loop."""

    def __init__(self, proxy: ProxyProcess) -> None:
        #: Keyed by the names of their two servers, in the lab's order.
        self.links: dict[tuple[str, str], Link] = {}
        #: The process that relays them.
        self.carrier = proxy
        self._listeners: Listeners[[Link]] = Listeners()

    def create_links(self, specs: Iterable[LinkSpec]) -> list[Link]:
        """Create the links that do not exist yet, and return those. They refuse connections until opened."""
        created = []
        for spec in specs:
            if (spec.a, spec.b) not in self.links:
                link = self.links[spec.a, spec.b] = Link(
                    spec.a, spec.b, spec.type, self.carrier, self._notify
                )
                created.append(link)
        return created

    async def open(self, links: Iterable[Link]) -> None:
        """Open each of the links."""
        for link in links:
            await link.open()

    async def remove(self, name: str | None = None) -> None:
        """Remove the links of server `name`; with None, remove all links and stop the proxy."""
        for pair in [pair for pair in self.links if name is None or name in pair]:
            await self.links.pop(pair).remove()
        if name is None:
            await self.carrier.close()

    def find(self, a: str, b: str) -> Link | None:
        """Return the link between two servers, given in either order; None if there is none."""
        return self.links.get((a, b)) or self.links.get((b, a))

    def link(self, a: str, b: str) -> Link:
        """Return the link between two servers, given in either order. Raises LabError if there is none."""
        match = self.find(a, b)
        if match is not None:
            return match
        self.links_of()
        if a == b:
            raise LabError(
                f"{a} was specified as both ends of the link.",
                "A link connects two different servers, so change one of the names.",
            )
        peers = [link.b if link.a == a else link.a for link in self.links_of(LinkEnd.for_server(a))]
        raise LabError(f"There is no link between {a} and {b}.", f"{a} is linked to {join_names(peers)}.")

    def between(self, a: LinkEnd, b: LinkEnd) -> list[Link]:
        """Return all links between two ends. Raises LabError if there is none."""
        if not a.cluster and not b.cluster:
            return [self.link(a.name, b.name)]
        self.links_of()
        if a == b:
            raise LabError(
                f"{a.name} was specified as both ends of the link.",
                "Use two different clusters, or a cluster and a server.",
            )
        links = [
            link for (x, y), link in self.links.items() if (a.has(x) and b.has(y)) or (a.has(y) and b.has(x))
        ]
        if not links:
            raise LabError(
                f"There is no link between {a.name} and {b.name}.",
                "To see which links exist, run: %natslab view topology",
            )
        return links

    def links_of(self, end: LinkEnd | None = None) -> list[Link]:
        """Return the links that leave `end`, or all of the lab's. Raises LabError if there is none."""
        links = [link for (x, y), link in self.links.items() if end is None or end.has(x) != end.has(y)]
        if not links and end is not None and end.cluster and self.links:
            raise LabError(
                f"{end.name} has no links to other clusters.",
                "It is the only cluster, so specify a server instead.",
            )
        if not links:
            raise LabError(
                f"{end.name if end else 'This lab'} has no server links that natslab can cut, hold or delay.",
                _NO_LINKS_HINT,
            )
        return links

    def listen(self, listener: Callable[[Link], None]) -> Callable[[], None]:
        """Call `listener` when a link's state, delay or connectedness changes; return a remover function."""
        return self._listeners.add(listener)

    # several at once

    async def heal(self, *ends: LinkEnd) -> list[Link]:
        """Heal the links between two ends, those of one end, or all, and return those that had a fault.

        Raises LabError if none had one.
        """
        links = self._select(*ends)
        faulty = [link for link in links if link.state != "open"]
        if not faulty:
            raise LabError(
                f"{_describe_links(links, ends)} is intact, so there is nothing to heal.",
                "To see the current state of the lab, run: %natslab status",
            )
        for link in faulty:
            await link.heal()
        return faulty

    async def apply(
        self, action: Callable[[Link], Awaitable[None]], skip_states: tuple[str, ...], *ends: LinkEnd
    ) -> list[Link]:
        """Await `action(link)` for the links between two ends, those of one end, or all; return those links.

        Links whose state is in `skip_states` are left out. Raises LabError if none remains.
        """
        links = self._select(*ends)
        targets = [link for link in links if link.state not in skip_states]
        if not targets:
            state = links[0].state
            heal = " ".join(["%natslab heal", *(end.name for end in ends)])
            raise LabError(
                f"{_describe_links(links, ends)} is already {state}.",
                f"To restore normal traffic first, run: {heal}",
            )
        for link in targets:
            await action(link)
        return targets

    def _select(self, *ends: LinkEnd) -> list[Link]:
        """Return the links between two ends, those of one end, or all. Raises LabError if there is none."""
        if len(ends) > 2:
            raise LabError("A link has only two ends.", "Specify at most two servers or clusters.")
        return self.between(*ends) if len(ends) == 2 else self.links_of(*ends)

    def _notify(self, link: Link) -> None:
        """Pass a changed link to each listener; exceptions go to the loop's exception handler."""
        for listener in self._listeners:
            try:
                listener(link)
            except Exception as e:
                asyncio.get_running_loop().call_exception_handler(
                    {"message": "a link listener raised an exception", "exception": e}
                )


def _describe_links(links: list[Link], ends: tuple[LinkEnd, ...]) -> str:
    """Return a phrase for these links that can begin a sentence, such as "Every link of n1"."""
    if len(ends) == 2:
        return f"{'The' if len(links) == 1 else 'Every'} link between {ends[0].name} and {ends[1].name}"
    return f"Every link of {ends[0].name}" if ends else "Every link"
