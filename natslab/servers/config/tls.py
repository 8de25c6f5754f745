"""The `tls` block of a nats-server configuration."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from natslab.servers.config.quoting import quote


@dataclass(frozen=True)
class Tls:
    """One `tls` block. `verify` requires a certificate from the peer; `first` does TLS before INFO."""

    cert: Path
    key: Path
    ca: Path
    verify: bool = False
    first: bool = False


def format_tls(tls: Tls | None, indent: str = "") -> list[str]:
    """Return the lines of the `tls` block, each prefixed with `indent`; [] if `tls` is None."""
    if tls is None:
        return []
    lines = [
        "tls {",
        f"  cert_file: {quote(str(tls.cert))}",
        f"  key_file: {quote(str(tls.key))}",
        f"  ca_file: {quote(str(tls.ca))}",
        *(["  verify: true"] if tls.verify else []),
        *(["  handshake_first: true"] if tls.first else []),
        "  timeout: 5",  # a busy cell delays its clients' handshakes
        "}",
    ]
    return [indent + line for line in lines]
