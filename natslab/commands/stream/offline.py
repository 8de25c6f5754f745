"""Delete an offline stream, whose servers are lost but which still occupies its name and subjects."""

from __future__ import annotations

import contextlib

from natslab.clients.jsapi import Api, JetStreamError
from natslab.errors import NatslabError, Timeout

_OFFLINE = 10118
_REQUEST_TIMEOUT = 0.2  # seconds
_TRIES = 25


async def delete_if_offline(api: Api, stream: str, error: NatslabError) -> bool:
    """Delete the stream if `error`, from its info request, means it is offline; return True if deleted.

    Returns False for any other JetStreamError, or if the stream is not listed. The meta leader handles the
    deletion, but only the stream's leader would reply, so this repeats the request and polls the stream
    names; it returns False after 25 tries.
    """
    if isinstance(error, JetStreamError) and error.code != _OFFLINE:
        return False
    if not await _is_listed(api, stream):
        return False
    for _ in range(_TRIES):
        with contextlib.suppress(Timeout, JetStreamError):
            await api.call(f"STREAM.DELETE.{stream}", timeout=_REQUEST_TIMEOUT)
        if not await _is_listed(api, stream):
            return True
    return False


async def _is_listed(api: Api, stream: str) -> bool:
    """Request the stream names and return whether `stream` is among them."""
    return stream in await api.list_all("STREAM.NAMES", "streams")
