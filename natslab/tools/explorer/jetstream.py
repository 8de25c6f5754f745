"""Call the JetStream API during a run, when a server may be down at any moment."""

from __future__ import annotations

import json
from typing import Any

import nats.errors

from natslab._util.files import load_json
from natslab.clients.client import Client

_TIMEOUT = 1.0  # seconds
_NOT_ENABLED = (10039, 10076)  # JetStream, for the account or on the server


async def request_api(client: Client, operation: str, **fields: object) -> dict[str, Any]:
    """Return the response to an operation such as "STREAM.LIST", errors included; {} if there is none."""
    payload = json.dumps(fields).encode() if fields else b""
    try:
        reply = await client.request(f"$JS.API.{operation}", payload, timeout=_TIMEOUT)
    except nats.errors.NoRespondersError:
        return {"error": {"code": 503}} if operation == "STREAM.LIST" else {}  # it has no JetStream
    except (nats.errors.Error, TimeoutError):
        return {}
    response: dict[str, Any] = load_json(reply.data)
    return response


async def list_streams(client: Client) -> list[dict[str, Any]] | None:
    """Return the info of each stream in a client's account; None if a server or a stream is silent."""
    streams: list[dict[str, Any]] = []
    while page := (reply := await request_api(client, "STREAM.LIST", offset=len(streams))).get("streams"):
        streams += page
    has_failed = reply.get("error", {}).get("err_code") not in (None, *_NOT_ENABLED)
    return None if not reply or has_failed or reply.get("missing") else streams
