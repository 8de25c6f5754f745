"""Compare the acks view with the server's consumer info."""

from __future__ import annotations

from typing import Any

from natslab.clients.jsapi import Api
from natslab.lab import Lab
from natslab.loop import run


async def call(lab: Lab, subject: str, body: dict[str, Any] | None = None) -> dict[str, Any]:
    """Send a JetStream API request as the lab's client `tester`, and return the response."""
    return await Api(await lab.client("tester"), timeout=30).call(subject, body)


def agree(lab: Lab, stream: str, consumer: str, *, each: bool = True, state: Any = None) -> dict[str, Any]:
    """Assert that the acks view matches the server's consumer info, and return that info.

    `state` is the view's state, if the caller already has it. With `each`, every in-flight message must also
    have its own cell in the view.
    """
    said = run(call(lab, f"CONSUMER.INFO.{stream}.{consumer}"))
    state = state or lab.view("acks", stream).state
    one, totals = state.consumer(stream, consumer), state.totals(stream, consumer)
    server = {
        "ack floor": said["ack_floor"]["stream_seq"],
        "delivered": said["delivered"]["stream_seq"],
        "ack pending": said["num_ack_pending"],
        "redelivered": said["num_redelivered"],
        "unprocessed": said["num_pending"],
    }
    view = {
        "ack floor": one.floor,
        "delivered": one.delivered,
        "ack pending": totals.flight + totals.retry,
        "redelivered": totals.redelivered,
        "unprocessed": totals.stored,
    }
    assert view == server
    if each:
        assert one.waiting == said["num_ack_pending"], "the cells alone"
    return said
