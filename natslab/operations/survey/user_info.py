"""Request the connected user's account and permissions from the server."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

USER_INFO = "$SYS.REQ.USER.INFO"
MAX_ATTEMPTS = 10

Json = dict[str, Any]


async def request_user_info(request: Callable[[], Awaitable[Json | None]], server_id: str) -> Json:
    """Call `request`, which requests USER_INFO, and return the reply of the server with `server_id`.

    A server behind a leafnode link replies too, with the permissions of that link, and only the first reply
    is delivered, so it tries up to MAX_ATTEMPTS times. A reply that names no server is returned as it is.
    Returns an empty dict if there is no reply, or none from that server.
    """
    for attempt in range(MAX_ATTEMPTS):
        if attempt:
            await asyncio.sleep(0.001 * 2**attempt)  # a busy server can lose many quick attempts in a row
        reply = await request() or {}
        server = reply.get("server")
        if not isinstance(server, dict) or server.get("id") == server_id:
            return reply
    return {}
