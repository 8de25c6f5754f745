"""Let a lab's client report what NATS cannot see: its work on a message, and its attempts to send one.

The reports become "work" Snaps, in order with the client's other events. With a plain nats-py client, nothing
is reported, so the same code runs outside a lab.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from numbers import Integral, Real

from nats.aio.client import Client as NatsClient
from nats.aio.msg import Msg

from natslab.clients.client import MESSAGE_ID, Client
from natslab.clients.in_flight import current_sending
from natslab.errors import CommandError

_MAX_NUMBER = 2**63 - 1  # that a tape can hold


def report_ready(client: NatsClient) -> None:
    """Report that `client` uses `working`, so that views draw the messages that wait in its buffer.

    Call it before subscribing. Otherwise the first `working` block does it.

    >>> packer = await lab.connect("packer")
    >>> natslab.report_ready(packer)
    """
    if isinstance(client, Client) and not client._reports_work:
        client._reports_work = True
        client._report_work("ready")


@contextlib.contextmanager
def working(message: Msg, seconds: float = 0.0, *, number: int = 0) -> Iterator[None]:
    """Report that the receiver of `message` works on it during a `with` block, for about `seconds` if known.

    The work has failed if the block raises an exception or is cancelled. Nothing is reported for a message
    that the lab cannot identify, such as one of a burst that is only counted. `number` is the one
    that its publisher gave to `sending`, if you know it. Raises CommandError for invalid arguments.

    >>> async def pack(message):
    ...     with natslab.working(message, seconds=0.5):
    ...         await asyncio.sleep(0.5)
    """
    if not (isinstance(seconds, float | Real) and 0 <= float(seconds) <= _MAX_NUMBER):
        raise CommandError(
            f"{seconds!r:.40} is not a number of seconds.", "Pass one such as 0.5, or leave it out."
        )
    numbered = {"number": _check_number(number)} if number else {}
    client, message_id = message._client, getattr(message, MESSAGE_ID, "")
    if not isinstance(client, Client) or not (message_id or _is_reported_delivery(client, message)):
        yield
        return
    report_ready(client)
    client._report_work("started", id=message_id, reply=message.reply, seconds=float(seconds), **numbered)
    state = "failed"
    try:
        yield
        state = "finished"
    finally:
        client._report_work(state, id=message_id, reply=message.reply, **numbered)


def _check_number(number: int) -> int:
    if not (isinstance(number, int | Integral) and 1 <= int(number) <= _MAX_NUMBER):
        raise CommandError(f"{number!r:.40} cannot be a message's number.", "Count your messages from 1.")
    return int(number)


def _is_reported_delivery(client: Client, message: Msg) -> bool:
    """Return whether a message is from a consumer, and the client is slow enough to report each of those."""
    return message.reply.startswith("$JS.ACK.") and not client._recv_meter.counting


@contextlib.contextmanager
def sending(client: NatsClient, number: int) -> Iterator[Callable[[], None]]:
    """Report that each publish of `client` in a `with` block is an attempt to send your message `number`.

    Views label those messages with `number`. The block gets a function to call when an attempt has failed and
    another will follow. The message is abandoned if the block raises an exception or is cancelled. Raises
    CommandError unless `number` is a positive 64-bit integer.

    >>> shop = await lab.connect("shop")
    >>> with natslab.sending(shop, 41) as report_retry:
    ...     await shop.publish("orders.new", b"41")
    """
    number = _check_number(number)
    if not isinstance(client, Client) or client._pub_meter.counting:
        yield lambda: None
        return
    state = "abandoned"
    token = current_sending.set((client, number))
    try:
        yield lambda: client._report_work("retrying", number=number)
        state = "sent"
    finally:
        current_sending.reset(token)
        client._report_work(state, number=number)
