"""The listeners for WebSocket and MQTT clients, in nats-server's syntax."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterable
from dataclasses import dataclass

from natslab.errors import LabError
from natslab.servers.config.quoting import listed
from natslab.servers.config.tls import Tls, tls_text

_ORIGIN = re.compile(r"https?://([\w.-]+|\[[0-9a-f:]+\])(:\d{1,5})?/?", re.ASCII)


@dataclass(frozen=True)
class Endpoints:
    """Ports on 127.0.0.1 (None: closed), and the origins whose pages may connect (none named: all)."""

    websocket: int | None = None
    mqtt: int | None = None
    origins: tuple[str, ...] = ()

    def lines(self, tls: Tls | None) -> list[str]:
        """The blocks `websocket` and `mqtt`."""
        secure = tls_text(tls and dataclasses.replace(tls, first=False), "  ")  # here it always is first
        lines = []
        if self.websocket:
            lines += [
                "websocket {",
                f'  listen: "127.0.0.1:{self.websocket}"',
                *(secure or ["  no_tls: true"]),
            ]
            lines += [f"  allowed_origins: {listed(self.origins)}", "}"] if self.origins else ["}"]
        if self.mqtt:
            lines += ["mqtt {", f'  listen: "127.0.0.1:{self.mqtt}"', *secure, "}"]
        return lines


def origins(said: str | Iterable[str]) -> tuple[str, ...]:
    """One or several origins. Raises LabError for what is none."""
    found = (said,) if isinstance(said, str) else tuple(said)
    for origin in found:
        if not _ORIGIN.fullmatch(origin):
            raise LabError(
                f"{origin[:80]!r} is no origin.",
                "Write scheme, host and port, without path or wildcard: http://localhost:8888",
            )
    return found
