"""A separate server for token authentication, since nats-server takes a token or users, not both."""

from __future__ import annotations

import secrets
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from natslab._util import redaction
from natslab.errors import ServerError
from natslab.servers.config.quoting import quote
from natslab.servers.config.server import Config
from natslab.servers.process.server import Server
from natslab.servers.process.supervisor import Supervisor

NAME = "gate"


@dataclass(frozen=True)
class _TokenConfig(Config):
    """A server configuration with a single token instead of accounts."""

    token: str = field(default="", repr=False)

    def _format_accounts(self) -> list[str]:
        """Return the `authorization` block with the token, as configuration lines."""
        return [f"authorization {{ token: {quote(self.token)} }}"]


class TokenServer:
    """A standalone server with token authentication; get it from `lab.token_server()`.

    It is not connected to the lab's servers, and stops with the lab. The tape records only its logins.

    Attributes
    ----------
    token: the token that the server accepts.
    server: the server process.

    Examples
    --------
    >>> gate = lab.token_server()
    >>> client = await nats.connect(gate.url, token=gate.token)
    """

    def __init__(self, program: Path, supervisor: Supervisor, folder: Path) -> None:
        self.token = redaction.register_secret(secrets.token_hex(16))
        config = _TokenConfig(NAME, (), folder / "store", folder / "log", token=self.token)
        self.server = Server(config, program, supervisor, None, _reject_request, lambda change: None)

    @property
    def url(self) -> str:
        """The server's URL, without the token."""
        return f"nats://127.0.0.1:{self.server.port}"

    def __repr__(self) -> str:
        return f"{NAME} is {self.server.state}: log in at .url with .token"


async def _reject_request(subject: str, body: bytes) -> dict[str, Any]:
    """Always raise ServerError: the token server has no system account to send requests to."""
    raise ServerError(
        f"{NAME} has no system account.", "Send the request to one of the lab's servers instead."
    )
