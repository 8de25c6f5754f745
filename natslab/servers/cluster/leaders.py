"""Find RAFT leaders from the servers' monitoring endpoints, which leaves no JetStream advisory."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING, TypeVar

from msgspec.structs import replace

from natslab._util.text import available_hint, command, join_names
from natslab._util.times import unix_time
from natslab.clients.reports import StreamInfo
from natslab.errors import LabError, NobodyLeads, ServerError
from natslab.servers.cluster.readiness import filter_running

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet

T = TypeVar("T")

_ELECTIONS_TIMEOUT = 25.0  # seconds; enough for an election and its repetition after a split vote
_POLL_INTERVAL = 0.1  # seconds
_ELECTION_HINT = "An election takes 3 to 11 s. Try again, or check the servers with %natslab status."


@dataclass(frozen=True)
class RaftGroup:
    """The members of a RAFT group, or the one server of an unreplicated stream or consumer.

    `name` is for display, such as "ORDERS > billing". `leader` is "" if there is no leader.
    """

    name: str
    leader: str
    followers: tuple[str, ...]  # in the lab's server order
    is_taking_over: bool = False  # the leader is elected, but does not accept messages or requests yet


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
    reports = await _query_all(filter_running(fleet, names), lambda name: fleet.query(name, "raftz"))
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
    claims: list[tuple[float, str, RaftGroup, str]] = []
    stream_names: set[str] = set()
    members: set[str] = set()
    running = filter_running(fleet, list(fleet.servers))
    reports = await _query_all(running, lambda name: fleet.query_streams(name, consumer=True, config=True))
    for name, streams in reports.items():
        for info in labelled_streams(fleet, streams):
            stream_names.add(info.name)
            asset = next((c for c in info.consumer_detail if c.name == consumer), None) if consumer else info
            if info.name == stream and asset is not None:
                peers = {peer.name for peer in asset.cluster.replicas}
                members |= {name, *peers}
                since = unix_time(asset.cluster.leader_since) if asset.is_led_by(name) else -1.0
                order = tuple(member for member in fleet.servers if member in peers)
                group = RaftGroup(label, name, order, asset.cluster.is_taking_over)
                claims.append((since, name, group, fleet.topology.domain_of(name)))
    if stream not in stream_names:
        if absent := [name for name in fleet.servers if name not in running]:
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
    since, _, group, _ = max(claims, key=lambda claim: claim[:2])
    if since < 0:
        title = f"Consumer {label}" if consumer else f"Stream {label}"
        raise NobodyLeads(
            f"{label} currently has no leader.",
            _ELECTION_HINT,
            title,
            (n for n in fleet.servers if n in members),
        )
    return group


async def wait_for_leaders(fleet: Fleet, on_wait: Callable[[str], None]) -> None:
    """Wait until each stream and consumer has a leader that serves requests, or for _ELECTIONS_TIMEOUT.

    `on_wait` receives a phrase about the first that has none, whenever that changes.
    """
    deadline, reported = time.monotonic() + _ELECTIONS_TIMEOUT, ""
    while (label := await _find_leaderless(fleet)) and time.monotonic() < deadline:
        if label != reported:
            reported = label
            on_wait(f"{label} has no leader yet")
        await asyncio.sleep(_POLL_INTERVAL)


async def _find_leaderless(fleet: Fleet) -> str:
    """Return the label of a stream or consumer that no running server serves as its leader; "" if none."""
    running = filter_running(fleet, list(fleet.servers))
    reports = await _query_all(running, lambda name: fleet.query_streams(name, consumer=True, config=True))
    is_served: dict[tuple[str, str], bool] = {}
    for name, streams in reports.items():
        for stream in labelled_streams(fleet, streams):
            for asset in (stream, *stream.consumer_detail):
                label = stream.name if asset is stream else f"{stream.name} > {asset.name}"
                key = fleet.topology.domain_of(name), label
                serves = asset.is_led_by(name) and not asset.cluster.is_taking_over
                is_served[key] = is_served.get(key, False) or serves
    return next((label for (_, label), served in is_served.items() if not served), "")


async def _query_all(names: list[str], query: Callable[[str], Awaitable[T]]) -> dict[str, T]:
    """Run `query` for the named servers at once; return the results by name, except after a ServerError."""
    reports = {}
    results = await asyncio.gather(*map(query, names), return_exceptions=True)
    for name, result in zip(names, results, strict=True):
        if not isinstance(result, BaseException):
            reports[name] = result
        elif not isinstance(result, ServerError):
            raise result
    return reports


def labelled_streams(fleet: Fleet, streams: Iterable[StreamInfo]) -> list[StreamInfo]:
    """Return the streams of the lab's accounts, named as in views: NAME@ACCOUNT outside the default one."""
    application_accounts, label = fleet.accounts.application_accounts, fleet.topology.stream_label
    return [replace(s, name=label(s.account, s.name)) for s in streams if s.account in application_accounts]
