"""nats-py's own JetStream interface on a client of a lab, which tells what streams answer."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

import msgspec
import nats.errors
import nats.js
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.js.api import PubAck as NatsPubAck
from nats.js.errors import APIError, NoStreamResponseError

from natslab._util.files import load_json
from natslab.clients.in_flight import PendingRequest, asking
from natslab.clients.js_publish import DECODER, PubAck


class Context(nats.js.JetStreamContext):
    """JetStream as nats-py has it, of a lab's client.

    Its publishes are identified by what the stream answers instead of a trace; the answers are told.
    """

    def __init__(
        self,
        client: Client,
        on_stored: Callable[[PendingRequest, str, int, PubAck], None],
        on_refused: Callable[[PendingRequest, str, int, str], None],
        **options: Any,
    ) -> None:
        super().__init__(client, **options)
        self._on_stored, self._on_refused = on_stored, on_refused

    async def publish(
        self,
        subject: str,
        payload: bytes = b"",
        timeout: float | None = None,
        stream: str | None = None,
        headers: dict[str, Any] | None = None,
        msg_ttl: float | None = None,
    ) -> NatsPubAck:
        """As nats-py's."""
        # Not through nats-py's, whose reading of the answer costs as much as all that is told here.
        said = dict(headers or {})
        if stream is not None:
            said["Nats-Expected-Stream"] = stream
        if msg_ttl is not None:
            said["Nats-TTL"] = str(int(msg_ttl))
        ask = PendingRequest(stored=True)
        token = asking.set(ask)
        try:
            answer = await self._nc.request(
                subject, payload, self._timeout if timeout is None else timeout, headers=said or None
            )
        except nats.errors.NoRespondersError:
            raise NoStreamResponseError from None
        finally:
            asking.reset(token)
        try:
            ack = _acknowledged(answer.data)
        except APIError as e:
            self._on_refused(ask, e.stream or "", e.err_code or 0, e.description or "")
            raise
        self._tell(ask, subject, len(payload), ack)
        return ack

    async def publish_async(
        self, subject: str, payload: bytes = b"", *args: Any, **options: Any
    ) -> asyncio.Future[NatsPubAck]:
        """As nats-py's."""
        ask = PendingRequest(stored=True)
        token = asking.set(ask)
        try:
            future = await super().publish_async(subject, payload, *args, **options)
        finally:
            asking.reset(token)

        def answered(done: asyncio.Future[NatsPubAck]) -> None:
            if done.cancelled():
                return
            error = done.exception()
            if error is None:
                self._tell(ask, subject, len(payload), done.result())
            elif isinstance(error, APIError):
                self._on_refused(ask, error.stream or "", error.err_code or 0, error.description or "")

        future.add_done_callback(answered)
        return future

    async def _handle_async_reply(self, msg: Msg) -> None:
        """An answer to one of the asynchronous publishes: the same, read faster."""
        if msg.headers:
            await super()._handle_async_reply(msg)
            return
        future = self._publish_async_futures.get(msg.subject.rpartition(".")[2])
        if future is None or future.done():
            return
        try:
            future.set_result(_acknowledged(msg.data))
        except APIError as e:
            future.set_exception(e)

    def _tell(self, ask: PendingRequest, subject: str, size: int, ack: NatsPubAck) -> None:
        said = PubAck(ack.stream, ack.seq, bool(ack.duplicate), ack.domain or "", ack.val or "")
        self._on_stored(ask, subject, size, said)


def _acknowledged(data: bytes) -> NatsPubAck:
    """What a stream answered, as nats-py has it; raises what nats-py would raise for anything else."""
    try:
        said = DECODER.decode(data)
    except (msgspec.MsgspecError, ValueError, RecursionError):
        said = None
    if said is None or said.error is not None or not said.stream:
        raw = load_json(data)
        if "error" in raw:
            raise APIError.from_error({**raw["error"], "stream": raw.get("stream")})
        return NatsPubAck.from_response(raw)
    return NatsPubAck(
        said.stream,
        said.seq,
        said.domain or None,
        said.duplicate or None,
        said.batch or None,
        said.count or None,
        said.val or None,
    )
