"""Token authentication: nats-server takes a token or users, never both, so it needs a server of its own."""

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
    token: str = field(default="", repr=False)

    def _accounts(self) -> list[str]:
        return [f"authorization {{ token: {quote(self.token)} }}"]


class TokenServer:
    """A server beside a lab, joined to none: `token` logs in at `url`. Only its logins are on the tape."""

    def __init__(self, program: Path, supervisor: Supervisor, folder: Path) -> None:
        self.token = redaction.keep(secrets.token_hex(16))
        config = _TokenConfig(NAME, (), folder / "store", folder / "log", token=self.token)
        self.server = Server(config, program, supervisor, None, _no_system_account, lambda change: None)

    @property
    def url(self) -> str:
        """Its address, without the token."""
        return f"nats://127.0.0.1:{self.server.port}"

    def __repr__(self) -> str:
        return f"{NAME} is {self.server.state}: log in at .url with .token"


async def _no_system_account(subject: str, body: bytes) -> dict[str, Any]:
    raise ServerError(f"{NAME} has no system account.", "Ask a server of the lab.")
