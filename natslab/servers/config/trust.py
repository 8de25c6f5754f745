"""The operator mode part of a nats-server configuration: the trusted operator and the resolver."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from natslab.servers.config.quoting import quote, quote_key


@dataclass(frozen=True)
class Trust:
    """The operator's JWT, the system account's public key, and the preloaded accounts (key -> JWT)."""

    operator: str
    system: str
    accounts: Mapping[str, str]

    def to_lines(self, folder: Path, interval: str) -> list[str]:
        """Return configuration lines with a full resolver in `folder` that syncs every `interval`.

        That resolver needs a system account; without one, the server knows only the preloaded accounts.
        """
        options = f"dir: {quote(str(folder))}, allow_delete: true, interval: {quote(interval)}"
        full = [f"system_account: {quote(self.system)}", f"resolver {{ type: full, {options} }}"]
        return [
            f"operator: {quote(self.operator)}",
            *(full if self.system else ["resolver: MEMORY"]),
            "resolver_preload {",
            *(f"  {quote_key(public)}: {quote(token)}" for public, token in self.accounts.items()),
            "}",
        ]
