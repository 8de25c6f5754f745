"""Exports and imports between accounts, as a server reports them (accountz)."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import Any

from natslab.servers.config.server import LAB, LEARNER, SYS, TRACES, WATCHED

MOST = 40  # accounts that are asked about


async def sharing(
    names: Iterable[str], ask: Callable[[str], Awaitable[dict[str, Any] | None]]
) -> dict[str, Any]:
    """The data of a Snap `accounts`, without natslab's own. Nothing is asked of a lab with one account."""
    tenants = sorted(set(names) - {SYS, LAB})[:MOST]
    if tenants == [LEARNER]:
        return {}
    answers = await asyncio.gather(*map(ask, tenants))
    return {
        name: _shared(name, said["account_detail"])
        for name, said in zip(tenants, answers, strict=True)
        if said and not said["account_detail"].get("expired")
    }


def _shared(name: str, detail: dict[str, Any]) -> dict[str, Any]:
    own = WATCHED if name == LEARNER else (TRACES,)
    # The server lists them in no order; a snap is to differ only when something did.
    return {
        "exports": sorted(
            [one["type"], one["subject"]]
            for one in detail.get("exports") or []
            if one["type"] == "service" or one["subject"] not in own
        ),
        "imports": sorted(
            [one["type"], one["account"], one["subject"], one.get("local_subject") or one["subject"]]
            for one in detail.get("imports") or []
            if one.get("account", SYS) != SYS and not one.get("invalid")
        ),
    }
