"""The programs of one lab: add and remove them, and find their copies by name."""

from __future__ import annotations

import asyncio
import functools
import itertools
import re
import time

from natslab._util.text import command
from natslab.clients.registry import ClientRegistry
from natslab.errors import CommandError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.programs.copy import Copy
from natslab.servers.programs.hooks import Policy, list_server_ports
from natslab.servers.programs.labels import Labels, Naming
from natslab.servers.programs.launch import Launch
from natslab.servers.programs.proxy import ClientProxy

MAX_COPIES = 16
_NAME = re.compile(r"\w[\w.-]{0,39}")


def check_name(name: str) -> None:
    """Raise CommandError unless `name` can be a program's name."""
    if not isinstance(name, str) or not _NAME.fullmatch(name):
        raise CommandError(
            f"{str(name)[:60]!r} is not a valid name for a program.",
            "Use up to 40 letters, digits, hyphens, underscores and dots, for example: billing",
        )


class Programs:
    """The user's programs in one lab. Use it on natslab's loop.

    `copies` maps each program's name to its copies. A single copy is labelled with that name, and several
    with NAME#1, NAME#2 and so on. A snippet also has the labels that its `Naming` gives it. If `policy` is
    set, the programs that are added from then on are kept from any other NATS. A snippet brings its own.
    """

    def __init__(self, fleet: Fleet, registry: ClientRegistry) -> None:
        self.proxy = ClientProxy(fleet, registry)
        self.copies: dict[str, list[Copy]] = {}
        self.folder = fleet.folder
        self.policy: Policy | None = None
        self._reserved: dict[str, set[str]] = {}  # the labels of each program
        self._fleet, self._registry = fleet, registry

    def list_copies(self) -> list[Copy]:
        """Return the copies of all programs."""
        return [copy for copies in tuple(self.copies.values()) for copy in copies]

    def list_ports(self) -> list[int]:
        """Return the ports of the lab's servers, and those of its programs' addresses."""
        return [*list_server_ports(self._fleet), *(copy.port for copy in self.list_copies())]

    def find(self, name: str) -> list[Copy]:
        """Return the copies of the program `name`, or the copy with that label; [] if there is neither."""
        label = name.partition("+")[0]  # a copy's further connections are LABEL+2 and so on
        copies = self.copies.get(name) or [copy for copy in self.list_copies() if copy.label == label]
        return copies or self.copies.get(self.find_snippet(name), [])

    def find_snippet(self, name: str) -> str:
        """Return the key in `copies` of the snippet with this label or file name; "" if there is none.

        A server's name is never a snippet's. Nor is a client's, unless the snippet is running under it.
        """
        snippets = tuple(self.proxy.labels.values())
        matches = [each for each in snippets if each.holds(name)]
        if not matches and not self._registry.is_reserved(name):
            matches = [each for each in snippets if each.has(name)]
            matches = matches or [each for each in snippets if name and each.naming.file == name]
        return matches[0].alias if len(matches) == 1 and name not in self._fleet.servers else ""

    def get_label(self, name: str) -> str:
        """Return what views and sentences call the program or copy `name`."""
        if (labels := self.proxy.labels.get(name)) is None:
            copies = self.copies.get(name, [])
            return copies[0].label if len(copies) == 1 else name
        file = labels.naming.file  # until it has connected
        return labels.program or (file if self.find(file) == self.find(name) else name)

    def get_command_name(self, name: str) -> str:
        """Return the label of the program or copy `name`, or `name` if commands take that for another."""
        label = self.get_label(name)
        return label if self.find(label) == self.find(name) else name

    async def settle_label(self, name: str) -> None:
        """Put a snippet's start onto the tape now, without waiting for its first connection's name."""
        if (labels := self.proxy.labels.get(name)) and not labels.program:
            for report in labels.release(time.time()):
                self._registry.add_relayed(report)

    def _is_taken(self, label: str, asker: str) -> bool:
        """Return whether a program other than the snippet `asker` has this name or label."""
        others = (each for each in self.proxy.labels.values() if each.alias != asker)
        return label in self.copies or any(each.has(label) for each in others)

    async def add(
        self,
        name: str,
        launch: Launch | None,
        count: int = 1,
        user: str = "app",
        port: int = 0,
        *,
        shielded: bool = False,
        naming: Naming | None = None,
    ) -> list[Copy]:
        """Create and return a program's copies, with their addresses open but their processes not started.

        They replace a program of that name that has exited. With `naming`, the program is a snippet, which
        has one copy. Raises CommandError or LabError if the arguments or this lab do not allow it.
        """
        self._check(name, launch, count, port)
        self._fleet.accounts.user(user)
        await self.remove(name)
        if launch is not None:
            self._fleet.secrets.update(launch.secrets)
        numbered = (f"{name}#{n}" for n in itertools.count(2))
        candidates = itertools.chain([name if count == 1 else f"{name}#1"], numbered)
        labels = list(itertools.islice(itertools.filterfalse(self._is_held, candidates), count))
        reserved = {*itertools.filterfalse(self._is_held, [name]), *labels}
        if not self._registry.reserve_labels(reserved):
            raise CommandError(f"A client called {name} is connected to this lab.", "Choose another name.")
        self._reserved[name] = reserved
        if naming is not None:
            is_taken = functools.partial(self._is_taken, asker=name)
            self.proxy.labels[name] = Labels(name, naming, self._registry, is_taken)
        servers = self._fleet.topology.default_servers
        copies = self.copies[name] = []
        try:
            for n, label in enumerate(labels):
                server = servers[n % len(servers)]
                copies.append(
                    Copy(label, launch, user, server, port, fleet=self._fleet, registry=self._registry,
                         proxy=self.proxy, shielded=shielded, policy=None if naming else self.policy,
                         list_copies=self.list_copies)
                )  # fmt: skip
                await copies[-1].open()
        except BaseException:
            await asyncio.shield(self.remove(name))
            raise
        return copies

    def _is_held(self, label: str) -> bool:
        """Return whether a running snippet has this label."""
        return any(each.holds(label) for each in self.proxy.labels.values())

    def _check(self, name: str, launch: Launch | None, count: int, port: int) -> None:
        """Raise CommandError if a program cannot be added with these arguments."""
        check_name(name)
        if any(copy.state != "exited" for copy in self.copies.get(name, ())):
            remedy = command("Remove it first: %natslab program rm", name)
            raise CommandError(f"This lab already has a program called {name}.", remedy)
        if name in self._fleet.servers or name == "meta":
            raise CommandError(f"The name {name} refers to a server in this lab.", "Choose another name.")
        if not (isinstance(count, int) and 1 <= count <= MAX_COPIES):
            raise CommandError(f"A program cannot have {count!r} copies.", f"Use 1 to {MAX_COPIES}.")
        if not (isinstance(port, int) and 0 <= port <= 65535):
            raise CommandError(f"{port!r} is not a valid port.", "Use a number from 1 to 65535.")
        if count > 1 and (launch is None or port):
            raise CommandError(
                "Several copies need a command, and cannot share a port.",
                "Specify a command without a port, or add each copy under its own name.",
            )

    async def remove(self, name: str) -> None:
        """Kill a program's processes, close its addresses and forget it; do nothing if it is gone."""
        if (copies := self.copies.pop(name, None)) is not None:
            await asyncio.gather(*(copy.close() for copy in copies))
            self._registry.free_labels(self._reserved.pop(name, ()))
            if labels := self.proxy.labels.pop(name, None):
                labels.free()

    async def remove_all(self) -> None:
        """Remove all programs."""
        await asyncio.gather(*map(self.remove, tuple(self.copies)))

    async def close(self) -> None:
        """Remove all programs, and stop the proxy."""
        await self.remove_all()
        await self.proxy.close()
