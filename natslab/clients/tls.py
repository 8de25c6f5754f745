"""Create a client's TLS context from PEM files, and work around TLS quirks of nats-py."""

from __future__ import annotations

import contextlib
import logging
import socket
import ssl
from pathlib import Path
from typing import Any, NoReturn

from natslab.errors import ClientError


class ClientContext(ssl.SSLContext):
    """An SSL context that remembers its `files` (ca, cert, key), so that another process can rebuild it."""

    files: dict[str, str]


def client_context(ca: Path | None, cert: Path | None = None, key: Path | None = None) -> ClientContext:
    """Return an SSL context that trusts `ca` (None: the system's CAs) and presents `cert` with `key`.

    Also silences asyncio's eof_received warning. Raises ClientError if the files cannot be used.
    """
    if key and not cert:
        raise ClientError(
            "A private key was given without its certificate.", "Specify the certificate with --tlscert FILE."
        )
    logging.getLogger("asyncio").addFilter(_should_log)
    context = ClientContext(ssl.PROTOCOL_TLS_CLIENT)
    context.files = {name: str(path) for name, path in (("ca", ca), ("cert", cert), ("key", key)) if path}
    try:
        if ca:
            context.load_verify_locations(ca)
        else:
            context.load_default_certs()
        if cert:
            context.load_cert_chain(cert, key, password=lambda: _refuse_encrypted(Path(key or cert)))
    except OSError as e:
        if cert and getattr(e, "reason", "") in ("KEY_VALUES_MISMATCH", "NO_CERTIFICATE_ASSIGNED"):
            raise ClientError(
                f"The key in {Path(key or cert).name} does not match the certificate in {Path(cert).name}.",
                "Use the key that the certificate was issued for.",
            ) from None
        raise ClientError(
            f"The TLS files cannot be used: {e.strerror or e}.", "Use UTF-8 encoded PEM files."
        ) from None
    return context


def _refuse_encrypted(key: Path) -> NoReturn:
    """Raise ClientError for an encrypted key, whose pass phrase OpenSSL would request on the terminal."""
    raise ClientError(
        f"The private key in {key.name} is encrypted, and natslab does not prompt for a passphrase.",
        "Use a decrypted copy of the key, and keep that copy private. To create one, run: openssl pkey "
        "-in KEY -out PLAIN",
    )


def raise_alert(host: str, port: int, context: ssl.SSLContext, hostname: str) -> None:
    """Do a TLS handshake and then only read, to raise the SSLError if the server rejects the certificate.

    Opens its own connection and blocks; returns normally if no alert arrives within a second. In TLS 1.3 that
    alert follows the client's half of the handshake, so a client that writes at once may get a broken pipe
    instead.
    """
    with socket.create_connection((host, port), timeout=1) as plain:
        with plain.makefile("rb") as greeting:
            greeting.readline()
        with (
            context.wrap_socket(plain, server_hostname=hostname) as secure,
            contextlib.suppress(TimeoutError),
        ):
            secure.recv(1)


def limit_shutdown(transport: Any) -> None:
    """Make closing a nats-py TLS transport wait 1 s instead of 30 for a frozen server's close_notify."""
    with contextlib.suppress(AttributeError):  # no TLS; nats-py has no option for it
        transport._io_writer.transport._ssl_protocol._ssl_shutdown_timeout = 1.0


def _should_log(record: logging.LogRecord) -> bool:
    """Return False for asyncio's warning at the end of each nats-py TLS connection, else True."""
    return not str(record.msg).startswith("returning true from eof_received()")
