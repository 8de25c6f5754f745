"""Read permissions violations from a server's log, the only record of those of external clients."""

from __future__ import annotations

import re
from dataclasses import dataclass

from natslab.servers.process.server import Server
from natslab.sources.permissions.violations import QUOTED, unquote

_LINE = re.compile(
    rf"\S+ - [cwm]id:(?P<cid>\d+) - (?:(?P<client>{QUOTED}) - )?(?P<login>{QUOTED}) - "
    rf"(?P<operation>Publish|Subscription) Violation - Subject (?P<subject>{QUOTED})"
    rf"(?:, Queue: (?P<queue>{QUOTED}))?"
)
_LOGIN = re.compile(r"/(?:user|nkey|jwt):(.+)")  # after the account
_LIBRARY = re.compile(r"^v[^:]*:[^:]*:?")  # the library's version and language precede the name


@dataclass(frozen=True)
class LoggedViolation:
    """A logged violation. `identity` is a user name or public key; `error` is what the client got."""

    time: float
    cid: int
    client: str
    identity: str
    error: str


def read_violations(server: Server, after: float) -> list[LoggedViolation]:
    """Return the permissions violations in a server's log after unix time `after`, oldest first."""
    violations = []
    for line in server.log(grep=" Violation - "):
        if line.time > after and (parts := _LINE.match(line.text)):
            login = _LOGIN.search(unquote(parts["login"]))
            client = _LIBRARY.sub("", unquote(parts["client"] or '""'))
            queue = f" using queue {parts['queue']}" if parts["queue"] else ""
            error = f"Permissions Violation for {parts['operation']} to {parts['subject']}{queue}"
            violations.append(
                LoggedViolation(line.time, int(parts["cid"]), client, login[1] if login else "", error)
            )
    return violations
