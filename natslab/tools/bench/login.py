"""The parts of a benchmark client's login that need more than CONNECT: nkey signatures and TLS."""

from __future__ import annotations

import base64
import ssl
from typing import Any


def sign_nonce(seed: str, nonce: str) -> dict[str, str]:
    """Return CONNECT's "sig" and "nkey" for the server's nonce."""
    import nkeys  # type: ignore[import-untyped]

    pair = nkeys.from_seed(seed.encode())
    signature = base64.urlsafe_b64encode(pair.sign(nonce.encode())).decode().rstrip("=")
    return {"sig": signature, "nkey": pair.public_key.decode()}


def tls_context(files: dict[str, Any]) -> ssl.SSLContext:
    """Return a TLS client context for the files under "ca", "cert" and "key". Raises OSError."""
    context = ssl.create_default_context(cafile=files.get("ca"))
    if files.get("cert"):
        context.load_cert_chain(files["cert"], files.get("key"))
    return context
