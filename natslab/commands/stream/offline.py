"""Removing an offline stream: its servers are lost, and it still holds its name and its subjects."""

from __future__ import annotations

import contextlib

from natslab.clients.jsapi import Api, JetStreamError
from natslab.errors import NatslabError, Timeout

_OFFLINE = 10118
_PAUSE = 0.2  # seconds
_TRIES = 25


async def removed(api: Api, stream: str, error: NatslabError) -> bool:
    """Remove the stream if `error`, the answer to its info, means that it is offline; whether it is gone.

    The meta leader takes the request, but the answer is the business of the stream's leader: none comes.
    """
    if isinstance(error, JetStreamError) and error.code != _OFFLINE:
        return False
    if not await _listed(api, stream):
        return False
    for _ in range(_TRIES):
        with contextlib.suppress(Timeout, JetStreamError):
            await api.call(f"STREAM.DELETE.{stream}", timeout=_PAUSE)
        if not await _listed(api, stream):
            return True
    return False


async def _listed(api: Api, stream: str) -> bool:
    return stream in await api.pages("STREAM.NAMES", "streams")
