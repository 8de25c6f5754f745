"""Permissions violations in a server's log: all that is known of a client that is not the lab's."""

from __future__ import annotations

import re
from dataclasses import dataclass

from natslab.servers.process.server import Server
from natslab.sources.permissions.violations import QUOTED, unquoted

_LINE = re.compile(
    rf"\S+ - [cwm]id:(?P<cid>\d+) - (?:(?P<client>{QUOTED}) - )?(?P<login>{QUOTED}) - "
    rf"(?P<operation>Publish|Subscription) Violation - Subject (?P<subject>{QUOTED})"
    rf"(?:, Queue: (?P<queue>{QUOTED}))?"
)
_LOGIN = re.compile(r"/(?:user|nkey|jwt):(.+)")  # after the account
_LIBRARY = re.compile(r"^v[^:]*:[^:]*:?")  # its version and language stand before a client's name


@dataclass(frozen=True)
class Logged:
    """`identity` is a user's name or public key; `said` is what the server told the client."""

    time: float
    cid: int
    client: str
    identity: str
    said: str


def logged(server: Server, after: float) -> list[Logged]:
    """Those after that time, oldest first."""
    found = []
    for line in server.log(grep=" Violation - "):
        if line.time > after and (parts := _LINE.match(line.text)):
            login = _LOGIN.search(unquoted(parts["login"]))
            client = _LIBRARY.sub("", unquoted(parts["client"] or '""'))
            queue = f" using queue {parts['queue']}" if parts["queue"] else ""
            said = f"Permissions Violation for {parts['operation']} to {parts['subject']}{queue}"
            found.append(Logged(line.time, int(parts["cid"]), client, login[1] if login else "", said))
    return found
