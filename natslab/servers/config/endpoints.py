"""The WebSocket and MQTT listeners in a nats-server configuration."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterable
from dataclasses import dataclass

from natslab.errors import LabError
from natslab.servers.config.quoting import quote_list
from natslab.servers.config.tls import Tls, format_tls

_ORIGIN = re.compile(r"https?://([\w.-]+|\[[0-9a-f:]+\])(:\d{1,5})?/?", re.ASCII)


@dataclass(frozen=True)
class Endpoints:
    """WebSocket and MQTT ports on 127.0.0.1 (None: disabled), and allowed origins (empty: all)."""

    websocket: int | None = None
    mqtt: int | None = None
    origins: tuple[str, ...] = ()

    def to_lines(self, tls: Tls | None) -> list[str]:
        """Return the `websocket` and `mqtt` blocks of the enabled listeners, as configuration lines."""
        # these listeners always do TLS first
        tls_lines = format_tls(tls and dataclasses.replace(tls, first=False), "  ")
        lines = []
        if self.websocket:
            lines += [
                "websocket {",
                f'  listen: "127.0.0.1:{self.websocket}"',
                *(tls_lines or ["  no_tls: true"]),
            ]
            lines += [f"  allowed_origins: {quote_list(self.origins)}", "}"] if self.origins else ["}"]
        if self.mqtt:
            lines += ["mqtt {", f'  listen: "127.0.0.1:{self.mqtt}"', *tls_lines, "}"]
        return lines


def validate_origins(value: str | Iterable[str]) -> tuple[str, ...]:
    """Return one or several origins as a tuple. Raises LabError for an invalid one."""
    entries = (value,) if isinstance(value, str) else tuple(value)
    for origin in entries:
        if not _ORIGIN.fullmatch(origin):
            raise LabError(
                f"{origin[:80]!r} is not a valid origin.",
                "Specify the scheme, host and port, without a path or wildcard, as in http://localhost:8888",
            )
    return entries
