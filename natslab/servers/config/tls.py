"""TLS in nats-server's syntax."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from natslab.servers.config.quoting import quote


@dataclass(frozen=True)
class Tls:
    """One `tls` block. `verify`: the other side needs a certificate too; `first`: TLS before INFO."""

    cert: Path
    key: Path
    ca: Path
    verify: bool = False
    first: bool = False


def tls_text(tls: Tls | None, indent: str = "") -> list[str]:
    """The block `tls`."""
    if tls is None:
        return []
    lines = [
        "tls {",
        f"  cert_file: {quote(str(tls.cert))}",
        f"  key_file: {quote(str(tls.key))}",
        f"  ca_file: {quote(str(tls.ca))}",
        *(["  verify: true"] if tls.verify else []),
        *(["  handshake_first: true"] if tls.first else []),
        "  timeout: 5",  # a cell that computes holds up the handshakes of its clients
        "}",
    ]
    return [indent + line for line in lines]
