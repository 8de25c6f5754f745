"""Collect the usage and limits of accounts. No single report has all of them.

JSZ has the storage quotas of every account, $JS.API.INFO all JetStream limits of the caller's own, and
ACCOUNTZ the limits in an account's JWT. Connection limits in a configuration file are in no report.
"""

from __future__ import annotations

import asyncio
import time
from collections import Counter

from natslab._util.times import unix_time
from natslab.operations.doctor.reports import Entry, Json, PollResult
from natslab.operations.survey.observer import Observer, server_of
from natslab.operations.survey.protocols import ReportPager, ReportSource

MAX_CLAIMS = 50  # accounts whose JWT is read, those with the most connections first
_STATZ = "$SYS.REQ.ACCOUNT.PING.STATZ"
#: Limits in a JWT, and their names in $JS.API.INFO.
_CLAIMS = {
    "conn": "max_connections",
    "subs": "max_subscriptions",
    "streams": "max_streams",
    "consumer": "max_consumers",
    "disk_storage": "max_storage",
    "mem_storage": "max_memory",
}


def add_from_jsz(poll: PollResult, server: str, domain: str, at: float, detail: Json) -> None:
    """Add an account's usage and limits from one server's JSZ to `poll.accounts`.

    Each server reports the account's totals, so only one server's usage is kept, with the strictest limits.
    """
    key = (detail["id"], domain, "")
    earlier = poll.accounts.get(key)
    if earlier is None or server < earlier.server:
        info = {name: detail.get(name) for name in ("storage", "memory", "api")}
        # The counters of one server cannot be compared with those of another, or of its next start.
        start = (server, poll.varz.get(server, {}).get("start"))
        poll.accounts[key] = Entry(server, at, info | {"start": start})
    # Here, and only here, "reserved" is the account's limit.
    limits = {"max_storage": detail.get("reserved_storage"), "max_memory": detail.get("reserved_memory")}
    poll.accounts[key].info["limits"] = _strictest(limits, earlier.info["limits"] if earlier else {})


def _strictest(*limits: Json) -> Json:
    """Return the lowest positive value of each limit; servers' configuration files may differ."""
    strictest: Json = {}
    for name, value in (item for mapping in limits for item in mapping.items()):
        if value and value > 0:
            strictest[name] = min(value, strictest.get(name) or value)
    return strictest


async def add_own_account(account: Observer, prefix: str, poll: PollResult) -> None:
    """Request $JS.API.INFO, and add the observer's own account's limits and tiers to `poll.accounts`.

    Merges them into an entry from JSZ, if there is one. Does nothing without a reply that has limits.
    """
    info = await account.request(f"{prefix}.INFO", timeout=1.0) or {}
    if "limits" not in info:
        return
    key = (account.account, poll.domain)
    if from_jsz := poll.accounts.get((*key, "")):
        limits = _strictest(info["limits"], from_jsz.info["limits"])
        from_jsz.info |= {name: value for name, value in info.items() if name != "api"} | {"limits": limits}
    else:
        start = account.info.get("server_id")
        poll.accounts[*key, ""] = Entry("", time.time(), info | {"start": start})
    for tier, usage in (info.get("tiers") or {}).items():
        _add_tier(poll, key, tier, usage)


def _add_tier(poll: PollResult, key: tuple[str, str], tier: str, usage: Json) -> None:
    """Add a tier to `poll.accounts`, with its storage quotas and reservations times its replica count.

    A tier's quota is for one replica, while its usage counts all of them. The "limits" dict in `usage` is
    changed in place.
    """
    replicas = int(tier[1:]) if tier[1:].isdecimal() else 1
    limits = usage.get("limits") or {}
    limits |= {name: limits.get(name, 0) * replicas for name in ("max_storage", "max_memory")}
    reserved = {name: usage.get(name, 0) * replicas for name in ("reserved_storage", "reserved_memory")}
    poll.accounts[*key, tier] = Entry("", time.time(), usage | reserved | {"limits": limits, "tier": tier})


async def read_claims(system: ReportSource, pager: ReportPager, poll: PollResult) -> None:
    """In operator mode, request the busiest accounts' JWTs, and fill `poll.claims` from them.

    If ACCOUNTZ is not permitted, or there are more than MAX_CLAIMS accounts, `poll.unchecked` gets a note.
    """
    if not any(varz.get("trusted_operators_jwt") for varz in poll.varz.values()):
        return
    if not system.may("$SYS.REQ.SERVER.PING.ACCOUNTZ"):
        poll.unchecked.append("limits and expiry in account JWTs, which require ACCOUNTZ")
        return
    servers = {account: entry.server for (account, *_), entry in poll.accounts.items() if entry.server}
    servers |= {entry.get("account"): entry.server for entry in poll.connections.values()}
    clients = Counter(entry.get("account") for entry in poll.connections.values())
    busiest = sorted(servers, key=lambda account: -clients[account])

    async def read(account: str) -> None:
        """Request one account's JWT, and store its limits, expiry and broken imports in `poll.claims`."""
        for reply in await pager.request("ACCOUNTZ", {"account": account, "server_name": servers[account]}):
            detail = (reply.get("data") or {}).get("account_detail") or {}
            if claims := detail.get("decoded_jwt"):
                poll.claims[account] = {"exp": claims.get("exp"), **claims["nats"].get("limits", {})}
                if detail.get("complete") is False:
                    working = {
                        entry.get("subject")
                        for entry in detail.get("imports") or []
                        if not entry.get("invalid")
                    }
                    wanted = [entry.get("subject") for entry in claims["nats"].get("imports") or []]
                    poll.claims[account]["missing_imports"] = [s for s in wanted if s not in working]

    await asyncio.gather(*map(read, busiest[:MAX_CLAIMS]))
    if len(busiest) > MAX_CLAIMS:
        poll.unchecked.append(f"the JWTs of all but the {MAX_CLAIMS} busiest accounts")


def apply_claims(poll: PollResult) -> None:
    """Add the limits in `poll.claims` to `poll.accounts`, with the usage that the other reports show.

    Missing accounts and tiers are created, the strictest of each limit is kept, and "expires" is set.
    """
    for account, claims in poll.claims.items():
        key = (account, poll.domain)
        entry = poll.accounts.setdefault((*key, ""), Entry("", time.time(), {"limits": {}}))
        streams = [stream for name, stream in poll.streams.items() if name[:2] == key]
        entry.info["limits"] = _strictest(_limits_from_claims(claims), entry.info["limits"])
        entry.info.setdefault("streams", len(streams))
        entry.info["expires"] = claims["exp"]
        entry.info["connections"] = sum(c.get("account") == account for c in poll.connections.values())
        for tier, limits in (claims.get("tiered_limits") or {}).items():
            if (*key, tier) not in poll.accounts:
                in_tier = [stream for stream in streams if tier == f"R{stream.get('config.num_replicas')}"]
                usage = {
                    "streams": len(in_tier),
                    "storage": _used_bytes(in_tier, "file"),
                    "memory": _used_bytes(in_tier, "memory"),
                }
                _add_tier(poll, key, tier, usage | {"limits": _limits_from_claims(limits)})


def _limits_from_claims(claims: Json) -> Json:
    """Return the limits in JWT claims under their $JS.API.INFO names."""
    return {name: claims[claim] for claim, name in _CLAIMS.items() if claim in claims}


def _used_bytes(streams: list[Entry], storage: str) -> int:
    """Return the bytes that the streams with this storage type use, counting all replicas."""
    matching = (stream for stream in streams if stream.get("config.storage") == storage)
    return sum(stream.get("state.bytes") * stream.get("config.num_replicas") for stream in matching)


async def read_statistics(account: Observer, poll: PollResult, last: PollResult) -> None:
    """Request the observer's account's STATZ from each server, and store it in `poll.account_stats`.

    Each entry is linked to that server's entry in `last`, for deltas.
    """
    for reply in await account.gather(_STATZ, timeout=1.0):
        for stats in (reply.get("data") or {}).get("account_statz") or []:
            server = server_of(reply)
            entry = Entry(
                server, unix_time(reply["data"].get("now")), stats | {"start": reply["server"].get("id")}
            )
            entry.link_previous(last.account_stats.get(server))
            poll.account_stats[server] = entry
