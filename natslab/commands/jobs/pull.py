"""Fetching from a pull consumer, over the server's own protocol ($JS.API.CONSUMER.MSG.NEXT, ADR-13)."""

from __future__ import annotations

import contextlib
import json
import re
import time
from collections.abc import Awaitable, Callable, Mapping
from typing import Any

import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg

from natslab.clients.direct_get import Kept
from natslab.clients.jsapi import Api
from natslab.commands.common.results import Message
from natslab.errors import ClientError, Timeout
from natslab.sources.ack_subject import Attempt, parse

SHORT = 0.2  # seconds of a request: a busy server needs some to hand out what is there; 0 = for ever
_GRACE = 1.0  # seconds after which a request that the server must have ended is given up
_WORDS = re.compile(r"[\x00-\x1f]+")


class StreamMessage(Message):
    """One message that a consumer handed out, or that was read from a stream."""

    __slots__ = ("answer", "attempt", "client", "consumer", "cseq", "pending", "seq", "stream")

    def __init__(self, msg: Msg, where: Attempt, client: Any = None) -> None:
        super().__init__(msg.subject, msg.data, _headers(msg), msg.reply, "", time.time())
        self.stream = where.stream
        self.consumer = where.consumer
        self.seq = where.seq  # in the stream
        self.cseq = where.cseq  # in the consumer: counts attempts of all messages
        self.attempt = where.attempt  # 1 for the first
        self.pending = where.pending  # messages the consumer had not handed out yet
        self.client = client  # who got it
        self.answer = ""  # what we said: ack, nak, term, held, or ""

    def facts(self) -> dict[str, Any]:
        """For JSON."""
        return {
            "stream": self.stream,
            **({"consumer": self.consumer, "attempt": self.attempt} if self.consumer else {}),
            "seq": self.seq,
            "pending": self.pending,
            **super().facts(),
            **({"answer": self.answer} if self.answer else {}),
        }


def read(stream: str, kept: Kept, client: Any) -> StreamMessage:
    """The message as one that was read from a stream without a consumer."""
    msg = Msg(client, kept.subject, "", kept.data, kept.headers)
    return StreamMessage(msg, Attempt(stream, "", 0, kept.seq, 0, 0.0, kept.pending))


def _headers(msg: Msg) -> dict[str, str]:
    if not msg.headers:
        return {}
    return {str(k.value) if hasattr(k, "value") else str(k): v for k, v in msg.headers.items()}


def delivered(msg: Msg, client: Any = None) -> StreamMessage | None:
    """The message as a consumer's delivery; None when it is not one."""
    where = parse(msg.reply)
    return None if where is None else StreamMessage(msg, where, client)


class Ending:
    """Why a pull request ended.

    `status` is the server's (404, 408, 409, 423, 400, 503), 200 when all asked for came, 0 when the
    server said nothing; `said` are its words; `pin` is the id of the pin when there is one.
    """

    def __init__(self, status: int = 0, said: str = "") -> None:
        self.status = status
        self.said = said
        self.pin = ""
        self.got = 0  # messages that came
        self.pending = 0  # messages that the consumer had left after the last of them
        self.enough = False  # who got them wants no more


Heard = Callable[[StreamMessage], Awaitable[bool]]
Wire = Callable[[str], None]


class Pull:
    """Fetching: one pull request, or one after the other where the consumer allows no more at once.

    Parameters
    ----------
    batch: messages to ask for.
    wait: seconds until it ends without them.
    config: the consumer's, whose max_batch and max_expires are heeded.
    now: take what is there, and wait only while there is nothing.
    more: further fields of the request as the server has them: group, id, min_pending, priority, ...
    """

    def __init__(
        self, batch: int, wait: float, config: Mapping[str, Any], *, now: bool = False, **more: Any
    ) -> None:
        self.batch = batch
        self.wait = wait
        self.now = now
        self._most = int(config.get("max_batch") or batch)
        self._longest = int(config.get("max_expires") or 0) / 1e9 or wait
        self._more = {k: v for k, v in more.items() if v is not None}

    async def run(
        self,
        api: Api,
        stream: str,
        consumer: str,
        heard: Heard,
        wire: Wire = lambda _: None,
        sub: Any = None,
    ) -> Ending:
        """Ask, give each message to `heard`, and return when all came, no more do, or it wants no more.

        `sub` is a subscription to answer to, for requests that follow each other; else one is made.
        Status 503: there is no such consumer. Raises Timeout when the server says nothing at all.
        """
        client = api.client
        own = None
        if sub is None:
            sub = own = await client.subscribe(client.new_inbox())
        subject = f"{api.prefix}.CONSUMER.MSG.NEXT.{stream}.{consumer}"
        until = time.monotonic() + self.wait
        wait, got, pin = self.wait, 0, ""
        try:
            while True:
                body = {
                    "batch": min(self._most, self.batch - got),
                    "expires": round(min(self._longest, wait) * 1e9),
                    **({"no_wait": True} if self.now else {}),
                    **self._more,
                    **({"id": pin} if pin else {}),
                }
                ending = await self._ask(client, subject, body, heard, wire, sub)
                got += ending.got
                pin = ending.pin = ending.pin or pin
                # A request may expire while the server still hands out what is there.
                # With a short max_expires it may even expire before the first of those messages.
                if self.now and ending.got:
                    early, until = ending.pending > 0, time.monotonic() + SHORT
                else:
                    early = self._longest < wait
                cut = ending.status == 408 and early
                if ending.enough or got >= self.batch or not (ending.status == 200 or cut):
                    return ending
                left = SHORT if self.now and ending.got else until - time.monotonic()
                wait = min(self.wait, max(0.001, left))
        except nats.errors.TimeoutError:
            if got:
                return Ending()
            raise Timeout(
                f"JetStream did not end the request for {consumer} within {wait + _GRACE:g} s.",
                "Is the server frozen? %natslab status shows.",
            ) from None
        finally:
            if own is not None and not client.is_closed:
                with contextlib.suppress(nats.errors.Error):
                    await own.unsubscribe()

    async def _ask(
        self, client: Client, subject: str, body: dict[str, Any], heard: Heard, wire: Wire, sub: Any
    ) -> Ending:
        """One request. Raises nats-py's TimeoutError when nothing came."""
        said = json.dumps(body)
        wire(f">>> {subject}")
        wire(said)
        await client.publish(subject, said.encode(), sub.subject)
        until = time.monotonic() + body["expires"] / 1e9 + _GRACE
        ending = Ending()
        while ending.got < body["batch"] and not ending.enough:
            try:
                msg = _here(sub) or await sub.next_msg(max(0.001, until - time.monotonic()))
            except nats.errors.TimeoutError:
                if ending.got:
                    return ending
                raise
            message = delivered(msg, client)
            if message is not None:
                ending.got += 1
                ending.pending = message.pending
                ending.pin = message.headers.get("Nats-Pin-Id", ending.pin)
                ending.enough = await heard(message)
                continue
            status, words = status_of(msg)
            wire(f"<<< {status} {words}")
            if status != 100:
                ending.status, ending.said = status, words
                return ending
        ending.status = 200
        return ending


def _here(sub: Any) -> Msg | None:
    """A message that has come already, without the task and the timer that nats-py makes for each."""
    if sub._pending_queue.empty():
        return None
    msg: Msg = sub._pending_queue.get_nowait()
    sub._pending_size -= len(msg.data)
    sub._pending_queue.task_done()
    return msg


def status_of(msg: Msg) -> tuple[int, str]:
    """Status and words of a message that is none; (0, "") when it has no status."""
    headers = _headers(msg)
    status = headers.get("Status", "")
    words = _WORDS.sub(" ", headers.get("Description", "")).strip()
    return (int(status) if status.isdecimal() else 0), words


async def answer(message: StreamMessage, body: bytes, timeout: float) -> bool:
    """Send an answer for the message and wait until the server took it; False when it took none in time.

    Raises ClientError when the client that got the message has no connection any more.
    """
    client = message.client
    if client is None or client.is_closed:
        raise ClientError("The client that fetched the message is gone.", "Fetch the message again.")
    try:
        await client.request(message.reply, body, timeout=timeout)
    except nats.errors.TimeoutError:
        return False
    except nats.errors.NoRespondersError:
        return False
    return True
