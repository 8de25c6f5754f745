"""Find RAFT leaders from the servers' monitoring endpoints, which leaves no JetStream advisory."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from natslab._util.text import available_hint, command, join_names
from natslab._util.times import unix_time
from natslab.errors import LabError, NobodyLeads, ServerError
from natslab.servers.cluster.readiness import filter_running

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet

_ELECTION_HINT = "An election takes 3 to 11 s. Try again, or check the servers with %natslab status."


@dataclass(frozen=True)
class RaftGroup:
    """The members of a RAFT group, or the one server of an unreplicated stream or consumer.

    `name` is for display, such as "ORDERS > billing". `leader` is "" if there is no leader.
    """

    name: str
    leader: str
    followers: tuple[str, ...]  # in the lab's server order


async def find_meta_group(fleet: Fleet) -> RaftGroup:
    """Return JetStream's meta group. Raises NobodyLeads, or LabError if the lab has no cluster."""
    names = list(fleet.topology.meta_members)
    if not names:
        raise LabError(
            "This lab has no JetStream meta group, because no cluster in it has JetStream."
            if fleet.topology.clusters
            else "A standalone server has no JetStream meta group.",
            "To start a cluster, run `%natslab down` and then `%natslab up --servers 3`.",
        )
    reports = await _query_all(fleet, filter_running(fleet, names), "raftz")
    claims = [
        (unix_time(group.get("leader_since")), name)
        for name, report in reports.items()
        if (group := (report.get(fleet.topology.system_account) or {}).get("_meta_", {})).get("state")
        == "LEADER"
    ]
    if not claims:
        raise NobodyLeads("The meta group currently has no leader.", _ELECTION_HINT, "JetStream", names)
    leader = max(claims)[1]  # the newest claim: an isolated former leader still claims to lead
    return RaftGroup("the meta group", leader, tuple(name for name in names if name != leader))


async def find_group(fleet: Fleet, stream: str, consumer: str | None = None) -> RaftGroup:
    """Return the RAFT group of a stream, or of one of its consumers.

    Raises NobodyLeads if it has no leader, and LabError if it does not exist or is in several domains. A
    stream outside the default account is called NAME@ACCOUNT.
    """
    label = f"{stream} > {consumer}" if consumer else stream
    claims: list[tuple[float, str, tuple[str, ...], str]] = []
    stream_names: set[str] = set()
    members: set[str] = set()
    for name, report in (
        await _query_all(fleet, filter_running(fleet, list(fleet.servers)), "jsz", **_JSZ_DETAILS)
    ).items():
        for info in labelled_streams(fleet, report):
            stream_names.add(str(info["name"]))
            if info["name"] != stream:
                continue
            if consumer:
                matches = [c for c in info.get("consumer_detail") or [] if c["name"] == consumer]
                if not matches:
                    continue
                info = matches[0]
            # A standalone server reports no cluster; a leaderless group lacks only the leader field.
            cluster = info.get("cluster") or {"leader": name}
            domain = fleet.topology.domain_of(name)
            peers = {str(replica["name"]) for replica in cluster.get("replicas") or []}
            members |= {name, *peers}
            if cluster.get("leader") == name:
                order = tuple(member for member in fleet.servers if member in peers)
                claims.append((unix_time(cluster.get("leader_since")), name, order, domain))
            else:
                claims.append((-1.0, name, (), domain))
    if stream not in stream_names:
        absent = [name for name in fleet.servers if name not in filter_running(fleet, list(fleet.servers))]
        if absent:
            raise LabError(
                f"No running server has a stream called {stream!r}.",
                f"{join_names(absent)} {('is' if len(absent) == 1 else 'are')} down or frozen. To check "
                "the servers, run: %natslab status",
            )
        hint = (
            available_hint(sorted(stream_names))
            if stream_names
            else "There are no streams yet. Create one: %js stream add ORDERS --subjects 'orders.>'"
        )
        raise LabError(f"There is no stream called {stream!r}.", hint)
    if not claims:
        raise LabError(
            f"{stream} has no consumer called {consumer!r}.",
            f"To list its consumers, run: {command('%js consumer ls', stream)}",
        )
    if len({domain for *_, domain in claims}) > 1:
        domains = join_names(sorted({domain for *_, domain in claims}))
        raise LabError(
            f"{label} is ambiguous because it exists in more than one JetStream domain: {domains}.",
            "Specify the server by name instead.",
        )
    since, leader, followers, _ = max(claims)
    if since < 0:
        title = f"Consumer {label}" if consumer else f"Stream {label}"
        raise NobodyLeads(
            f"{label} currently has no leader.",
            _ELECTION_HINT,
            title,
            (n for n in fleet.servers if n in members),
        )
    return RaftGroup(label, leader, followers)


_JSZ_DETAILS = {"accounts": True, "streams": True, "consumer": True}


async def _query_all(
    fleet: Fleet, names: list[str], endpoint: str, **options: Any
) -> dict[str, dict[str, Any]]:
    """Query a monitoring `endpoint` on the named servers; return the successful replies by name."""
    results = await asyncio.gather(
        *(fleet.query(name, endpoint, **options) for name in names), return_exceptions=True
    )
    reports = {}
    for name, result in zip(names, results, strict=True):
        if isinstance(result, dict):
            reports[name] = result
        elif not isinstance(result, ServerError):
            raise result
    return reports


def labelled_streams(fleet: Fleet, report: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the stream details of the lab's accounts in a jsz report, each with its `account`.

    Each one's `name` is replaced by its name in views, which is NAME@ACCOUNT outside the default account.
    """
    tenants, label = fleet.accounts.tenants, fleet.topology.stream_label
    return [
        stream | {"name": label(account["name"], str(stream.get("name", ""))), "account": account["name"]}
        for account in report.get("account_details") or []
        if account.get("name") in tenants
        for stream in account.get("stream_detail") or []
    ]
