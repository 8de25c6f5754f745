"""Tracing leaves no headers in the messages that a stream stores."""

from __future__ import annotations

import pytest

from natslab.loop import run
from tests.kit.watching import watching


@pytest.mark.slow
def test_message_stored_in_a_new_stream_has_no_trace_header() -> None:
    async def go() -> None:
        async with watching() as w:
            client = await w.connect("maker")
            js = client.jetstream()
            for n in range(5):
                await js.add_stream(name=f"NEW{n}", subjects=[f"new.{n}"])
                await client.publish(f"new.{n}", b"x")
                await client.sync()
                stored = await js.get_msg(f"NEW{n}", 1)
                assert stored.headers is None

    run(go())
