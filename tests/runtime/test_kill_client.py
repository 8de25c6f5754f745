"""Killing one of the lab's clients."""

import threading
import time

import pytest

from natslab.loop import loop
from tests.kit.streams import go
from tests.kit.waiting import TIMEOUT


@pytest.mark.slow
def test_subscriber_receives_what_was_published_before_it_is_killed(lab):
    """A notebook that publishes and then kills a subscriber must have the same result in every run."""
    subscriber = go("sub mail --as reader")
    published = threading.Event()

    async def publish_on_a_busy_machine():
        client = await lab.client("writer")
        await client.publish("mail", b"hello")
        published.set()
        time.sleep(0.2)  # noqa: ASYNC251  the loop is stalled, so the kill is the next thing that it runs

    loop().submit(publish_on_a_busy_machine())
    assert published.wait(TIMEOUT)
    go("natslab kill reader")
    assert subscriber.count == 1
    connections = lab.run_coroutine(lab.fleet.query("n1", "connz"))["connections"]
    assert {"reader", "writer"} & {connection.get("name") for connection in connections} == {"writer"}
