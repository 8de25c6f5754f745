"""One HTTP GET request with limits on its size and duration. It uses no proxy and follows no redirect."""

from __future__ import annotations

import asyncio
import contextvars
import logging
import os
import ssl
import sys
from typing import NamedTuple
from urllib.parse import quote

from natslab._util.text import format_size
from natslab.clients.address import Address
from natslab.clients.tls_errors import diagnose_handshake
from natslab.errors import ClientError
from natslab.explain.catalogue import load_group

PORT_HINT = (
    "Give the address of the monitoring port, which nats-server opens with -m 8222 or http_port, and add its "
    "http_base_path if it has one."
)
_MAX_HEADERS = 1 << 16  # bytes
_is_requesting = contextvars.ContextVar("is_requesting", default=False)


class ResponseTooLarge(ClientError):
    """A response exceeded the size limit, and was discarded."""


class Response(NamedTuple):
    """The status code and the body of an HTTP response."""

    status: int
    body: bytes


async def get(
    address: Address, path: str, *, tls: ssl.SSLContext | None, timeout: float, max_bytes: int
) -> Response:
    """Request `path`, which may have a query, below the address's own path, and return the response.

    `tls` is used for https. Credentials in the address are sent as Basic authentication. `timeout` is in
    seconds, for the whole exchange. Raises ClientError, which quotes neither credentials nor the response.
    """
    from tornado.httpclient import HTTPClientError
    from tornado.httputil import HTTPInputError
    from tornado.iostream import StreamBufferFullError, UnsatisfiableReadError
    from tornado.simple_httpclient import HTTPTimeoutError, SimpleAsyncHTTPClient

    body = bytearray()
    too_large = ResponseTooLarge(
        f"{address.url} sent a response of more than {format_size(max_bytes)}.", PORT_HINT
    )

    def receive(chunk: bytes) -> None:
        body.extend(chunk)
        if len(body) > max_bytes:
            raise too_large  # Tornado closes the connection, and reports only that

    for name in ("tornado.general", "tornado.application"):
        logging.getLogger(name).addFilter(_should_log)
    user, password = address.userinfo or (None, None)
    client = SimpleAsyncHTTPClient(
        force_instance=True, max_buffer_size=max_bytes + _MAX_HEADERS, max_body_size=sys.maxsize
    )
    token = _is_requesting.set(True)
    try:
        host = f"[{address.host}]" if ":" in address.host else address.host.encode("idna").decode()
        async with asyncio.timeout(timeout):
            response = await client.fetch(
                f"{address.scheme}://{host}:{address.port}{quote(address.path, safe='/%')}{path}",
                auth_username=user,
                auth_password=password,
                ssl_options=tls,
                user_agent="natslab",
                follow_redirects=False,
                decompress_response=False,
                connect_timeout=timeout,  # these two close the connection, also after a cancellation
                request_timeout=timeout,
                streaming_callback=receive,
                raise_error=False,
            )
    except (TimeoutError, HTTPTimeoutError):
        raise ClientError(
            f"{address.url} did not send a complete response within {timeout:g} s.",
            f"Check that the server is running and not overloaded. {PORT_HINT}",
        ) from None
    except ssl.SSLError as e:
        reason, entry = diagnose_handshake(e)
        hint = "Use https:// only for an https_port." if entry == "tls-to-plain" else ""
        raise ClientError(
            f"The TLS handshake with {address.url} failed: {reason}.", hint or load_group("network")[entry].do
        ) from None
    except StreamBufferFullError:
        raise too_large from None
    except (HTTPClientError, HTTPInputError, UnsatisfiableReadError, ConnectionResetError):
        if len(body) > max_bytes:
            raise too_large from None
        raise ClientError(
            f"{address.url} did not send a valid HTTP response.",
            f"For a client port, use nats://. {PORT_HINT}",
        ) from None
    except (OSError, UnicodeError) as e:  # the latter for a host name that IDNA cannot encode
        number = getattr(e, "errno", None) or 0
        reason = os.strerror(number) if number > 0 else getattr(e, "strerror", None) or "no connection"
        raise ClientError(f"{address.url} cannot be reached: {reason}.", PORT_HINT) from None
    finally:
        _is_requesting.reset(token)
        client.close()
    if len(body) > max_bytes:
        raise too_large
    return Response(response.code, bytes(body))


def _should_log(record: logging.LogRecord) -> bool:
    """Return False for what Tornado logs during `get`, which may quote the response and would be printed."""
    return not _is_requesting.get()
