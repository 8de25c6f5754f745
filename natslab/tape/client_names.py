"""Look up a client's program and alias on the tape.

A snippet's connections are labelled with the names that the user gave them. Their alias is the numbered
name, such as `snippet2` or `snippet2+2`, which commands and filters accept too.
"""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from natslab.tape.event import Conn, Event, Snap

_MAX_CLIENTS = 2_000


class Names(NamedTuple):
    """A client's `label`, the label of its `program`, and its `alias` or "".

    A client that belongs to no program is its own.
    """

    label: str
    program: str
    alias: str = ""

    @classmethod
    def from_label(cls, label: str) -> Names:
        """Return the names that a label implies: a program's further connections are LABEL+2 and so on."""
        return cls(label, label.partition("+")[0])

    def is_called(self, name: str) -> bool:
        """Return whether `name` is the label or the alias of the client or of its program."""
        return bool(name) and name in (*self, self.alias.partition("+")[0])


def read_names(event: Event) -> Names | None:
    """Return the names of the client that connects or the program that starts; None for other events."""
    if isinstance(event, Conn) and event.state == "open":
        return Names(event.client, event.program or event.client.partition("+")[0], event.alias)
    if isinstance(event, Snap) and event.what == "program" and event.data.get("state") == "started":
        label = str(event.data.get("client"))
        return Names(label, label, str(event.data.get("alias", "")))
    return None


class ClientNames(msgspec.Struct, omit_defaults=True):
    """The latest names of the clients whose labels do not imply them, oldest first."""

    by_label: dict[str, Names] = {}

    def apply(self, event: Event) -> None:
        """Record the names in an event, if it has any."""
        if names := read_names(event):
            self.by_label.pop(names.label, None)
            if names != Names.from_label(names.label):
                self.by_label[names.label] = names
            if len(self.by_label) > _MAX_CLIENTS:
                del self.by_label[next(iter(self.by_label))]

    def find(self, label: str) -> Names:
        """Return the names of the latest client with this label."""
        return self.by_label.get(label) or Names.from_label(label)

    def find_program(self, label: str) -> str:
        """Return the label of the program that a client belongs to."""
        names = self.by_label.get(label)
        return names.program if names else label.partition("+")[0]
