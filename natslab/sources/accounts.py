"""The exports, imports and mappings of accounts, read from a server's ACCOUNTZ reports."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import Any

from natslab.servers.config.server import WATCHED
from natslab.servers.config.topology import Topology

MAX_ACCOUNTS = 40  # accounts that are queried


async def fetch_sharing(
    topology: Topology, names: Iterable[str], request: Callable[[str], Awaitable[dict[str, Any] | None]]
) -> dict[str, Any]:
    """Request ACCOUNTZ for each account and return {account: {"exports": [...], "imports": [...]}}.

    This is the data of the Snap "accounts". Internal accounts, expired ones and those without a reply are
    left out. Returns {} without any request if the default account is the only one. Only the first
    MAX_ACCOUNTS names in sorted order are queried.
    """
    application_accounts = sorted(set(names) - set(topology.internal_accounts))[:MAX_ACCOUNTS]
    if application_accounts == [topology.default_account]:
        return {}
    replies = await asyncio.gather(*map(request, application_accounts))
    accounts = {}
    for name, reply in zip(application_accounts, replies, strict=True):
        if reply and not (detail := reply["account_detail"]).get("expired"):
            accounts[name] = _extract_sharing(detail, topology.internal_accounts)
            if detail.get("mappings") and name != topology.default_account:  # it has the Snap "accountz"
                accounts[name]["mappings"] = {
                    source: sorted({each["subject"] for each in destinations})
                    for source, destinations in detail["mappings"].items()
                }
    return accounts


def _extract_sharing(detail: dict[str, Any], internal: tuple[str, ...]) -> dict[str, Any]:
    """Return the sorted "exports" and "imports" in an account's ACCOUNTZ detail, without natslab's own.

    An export is [type, subject], an import [type, account, subject, local subject]. Invalid imports and those
    from the `internal` accounts are left out.
    """
    # The server's order varies; sort so that a Snap differs only after a real change.
    return {
        "exports": sorted(
            [export["type"], export["subject"]]
            for export in detail.get("exports") or []
            if export["type"] == "service" or export["subject"] not in WATCHED
        ),
        "imports": sorted(
            [item["type"], item["account"], item["subject"], item.get("local_subject") or item["subject"]]
            for item in detail.get("imports") or []
            if item.get("account", internal[0]) not in internal and not item.get("invalid")
        ),
    }
