"""The objects view in a cluster."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import nats
import pytest

from natslab.runtime.lab import Lab
from tests.views.test_statements import Desk


@pytest.mark.slow
@pytest.mark.live_pictures
def test_block_purge_is_detected_without_its_request(wait_for: Callable[..., float]) -> None:
    async def replace(desk: Desk) -> None:
        async with await nats.connect(desk.lab.server("n1").url) as client:
            files = await client.jetstream().object_store("FILES")
            for name, size in ("first", 1), ("big", 20_000_000), ("big", 1):
                await files.put(name, bytes(size))
                desk.until(lambda s, name=name: name in s.buckets["FILES"].objects, "objects")

    with Lab.up(servers=3) as lab:  # a cluster does not report the requests of external clients
        desk = Desk(lab, wait_for)
        desk.do("js object add FILES")
        asyncio.run(replace(desk))
        expected = [("big", "whole", 1), ("big", "replaced", 153), ("first", "whole", 1)]
        desk.until(
            lambda s: (
                [(r.name, r.status, r.meta and r.meta.chunks) for r in s.buckets["FILES"].rows()] == expected
            ),
            "objects",
        )
