"""What a login may need besides CONNECT: a seed that signs, and TLS."""

from __future__ import annotations

import base64
import ssl
import sys
from typing import Any


def signed(seed: str, nonce: str, path: list[str]) -> dict[str, str]:
    """The server's nonce signed by an nkey, and which that is. `path`: where the package nkeys is."""
    sys.path += [place for place in path if place not in sys.path]
    import nkeys  # type: ignore[import-untyped]

    pair = nkeys.from_seed(seed.encode())
    proof = base64.urlsafe_b64encode(pair.sign(nonce.encode())).decode().rstrip("=")
    return {"sig": proof, "nkey": pair.public_key.decode()}


def tls_context(files: dict[str, Any]) -> ssl.SSLContext:
    """With the files that the person named: ca, cert, key. Raises OSError."""
    context = ssl.create_default_context(cafile=files.get("ca"))
    if files.get("cert"):
        context.load_cert_chain(files["cert"], files.get("key"))
    return context
