"""The short hash that nats-server derives from a name."""

from __future__ import annotations

import hashlib
import string

_DIGITS = string.digits + string.ascii_uppercase + string.ascii_lowercase


def hash_name(name: str) -> str:
    """Return nats-server's 8-character hash of a name; that of a server's name is its RAFT peer id."""
    return "".join(_DIGITS[byte % len(_DIGITS)] for byte in hashlib.sha256(name.encode()).digest()[:8])
