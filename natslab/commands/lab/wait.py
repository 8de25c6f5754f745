"""`%natslab wait`: wait until the lab's servers report a state of a stream or consumer.

It polls the monitoring endpoints, so it works without a leader, and adds nothing to the views.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import time
from collections.abc import Awaitable, Callable

import click

from natslab._util.text import command, join_names, pluralize
from natslab._util.varying import mark_varying
from natslab.clients.reports import StreamInfo
from natslab.commands.common import quorum
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, flag
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.errors import LabError, NobodyLeads, ServerError
from natslab.servers.cluster import leaders
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.cluster.reachability import best_connected
from natslab.servers.cluster.readiness import lacks_route, wait_for_servers

WAIT = NATSLAB.group(
    "wait",
    help="Wait until a stream or consumer of the lab has reached a state, instead of sleeping.",
    why="natslab polls each server's monitoring reports, and publishes nothing to the stream.",
)

_POLL_INTERVAL = 0.1  # seconds
_LOADING_TIME = 3.0  # seconds in which a restarted server may not report its streams yet
_MAX_SILENCE = 1.5e9  # nanoseconds; a follower replies to a heartbeat every second
_TIMEOUT = flag("--timeout", type=DURATION, default="50s", show_default=True, help="how long to wait at most")
_STATUS_HINT = "Check the servers and links with %natslab status, or wait longer with --timeout."


class _NotYet(LabError):
    """The awaited state has not been reached; the text says what is missing."""


@WAIT.verb("leader", example="%natslab wait leader ORDERS", records="")
@click.argument("stream")
@click.argument("consumer", required=False)
@_TIMEOUT
async def leader(context: Context, stream: str, consumer: str | None, timeout: float) -> Text:
    """Wait until a stream, or one of its consumers, has a leader that is ready and can reach a quorum."""

    async def probe(fleet: Fleet) -> Text:
        group = await _find_led_group(fleet, stream, consumer)
        return Text(
            mark_varying("elected server", f"{group.leader}, the leader of {group.name}, has a quorum."),
            leader=group.leader,
        )

    return await _poll(context, probe, timeout)


@WAIT.verb("replicas", example="%natslab wait replicas ORDERS", records="")
@click.argument("stream")
@_TIMEOUT
async def replicas(context: Context, stream: str, timeout: float) -> Text:
    """Wait until every replica of a stream follows the same leader and has caught up with it.

    The servers must also be healthy members of the meta group, so that the JetStream API works again.
    """

    async def probe(fleet: Fleet) -> Text:
        """Return the result if all replicas are up to date; otherwise raise _NotYet."""
        group = await _find_led_group(fleet, stream)
        unreachable = quorum.unreachable_from(fleet, group.leader)
        if missing := [name for name in group.followers if name in unreachable]:
            raise _NotYet(
                f"{stream} lacks a replica: {quorum.describe_unreachable(missing, unreachable)}.",
                "; ".join(quorum.recovery_commands(missing, unreachable)),
            )
        info = await _fetch_stream(fleet, group.leader, stream)
        behind = {p.name for p in info.cluster.replicas if not p.current or p.active > _MAX_SILENCE}
        for name in group.followers:
            replica = await _fetch_stream(fleet, name, stream)
            if replica.cluster.leader != group.leader or replica.state.last_seq < info.state.last_seq:
                behind.add(name)
        if behind:
            raise _NotYet(f"{stream} is still catching up on {join_names(sorted(behind))}.", _STATUS_HINT)
        members = [group.leader, *group.followers]
        if len(members) != (wanted := info.config.num_replicas):
            raise _NotYet(f"{stream} has {len(members)} of {wanted} replicas.", _STATUS_HINT)
        await _require_ready(fleet, members)
        return Text(f"Every replica of {stream} is up to date.", leader=group.leader, replicas=len(members))

    return await _poll(context, probe, timeout)


@WAIT.verb("messages", example="%natslab wait messages ORDERS 10", records="")
@click.argument("stream")
@click.argument("count", type=COUNT)
@_TIMEOUT
async def messages(context: Context, stream: str, count: int, timeout: float) -> Text:
    """Wait until a stream, such as a mirror, holds at least COUNT messages."""

    async def probe(fleet: Fleet) -> Text:
        """Return the result if the leader has enough messages; otherwise raise _NotYet."""
        group = await _find_led_group(fleet, stream)
        stored = (await _fetch_stream(fleet, group.leader, stream)).state.messages
        wanted = pluralize(count, "message", "messages")
        if stored < count:
            raise _NotYet(
                f"{stream} holds {stored:,} of {wanted}.",
                f"Check its subjects and limits: {command('%js stream info', stream)}",
            )
        return Text(f"{stream} holds at least {wanted}.", messages=stored)

    return await _poll(context, probe, timeout)


@WAIT.verb("consumed", example="%natslab wait consumed ORDERS billing", records="")
@click.argument("stream")
@click.argument("consumer")
@_TIMEOUT
async def consumed(context: Context, stream: str, consumer: str, timeout: float) -> Text:
    """Wait until a consumer has no messages that are pending or ack pending.

    Background jobs and programs keep working meanwhile, but the notebook's own asyncio tasks do not.
    """

    async def probe(fleet: Fleet) -> Text:
        """Return the result if the consumer's leader reports no work; otherwise raise _NotYet."""
        group = await _find_led_group(fleet, stream, consumer)
        details = (await _fetch_stream(fleet, group.leader, stream)).consumer_detail
        info = next((info for info in details if info.name == consumer), None)
        if info is None:
            raise _NotYet(f"{group.leader} does not report {group.name}.", _STATUS_HINT)
        if info.num_pending or info.num_ack_pending:
            raise _NotYet(
                f"{group.name} has {info.num_pending:,} pending and {info.num_ack_pending:,} ack pending.",
                f"See which messages are left: {command('%natslab picture acks', stream, consumer)}",
            )
        return Text(f"{group.name} has nothing pending or ack pending.", stream=stream, consumer=consumer)

    return await _poll(context, probe, timeout)


async def _poll(context: Context, probe: Callable[[Fleet], Awaitable[Text]], timeout: float) -> Text:
    """Call `probe` until it returns, and return its result; meanwhile show what is missing.

    Raises LabError after `timeout` seconds, or after a few if the stream or consumer does not exist.
    """
    started = time.monotonic()
    while True:
        fleet = context.lab.fleet
        try:
            return await probe(fleet)
        except _NotYet as e:
            if time.monotonic() - started >= timeout:
                raise LabError(f"Gave up after {timeout:g} s. {e.what}", e.hint) from None
            context.show_progress(e.what)
        except LabError:
            if time.monotonic() - started >= min(timeout, _LOADING_TIME):
                raise
        await asyncio.sleep(_POLL_INTERVAL)


async def _find_led_group(fleet: Fleet, stream: str, consumer: str | None = None) -> leaders.RaftGroup:
    """Return the RAFT group of a stream or consumer. Raises _NotYet unless its leader can do its work."""

    def explain_lost_quorum(origin: str) -> tuple[str, str] | None:
        return quorum.describe_lost_quorum(stream, members, quorum.unreachable_from(fleet, origin), origin)

    try:
        group = await leaders.find_group(fleet, stream, consumer)
    except NobodyLeads as e:
        members, problem = list(e.members), e.what
    else:
        members = [name for name in fleet.servers if name in (group.leader, *group.followers)]
        if explain_lost_quorum(group.leader) is None:
            if group.is_taking_over:
                raise _NotYet(f"{group.leader} is still taking over {group.name}.", _STATUS_HINT)
            return group
        problem = f"{group.leader} is cut off, and {group.name} has no new leader yet."
    raise _NotYet(*explain_lost_quorum(best_connected(fleet, members)) or (problem, _STATUS_HINT))


async def _require_ready(fleet: Fleet, members: list[str]) -> None:
    """Raise _NotYet unless the servers `members` are connected, and the meta leader can place replicas."""
    # After a short cut, RAFT groups look healthy before the routes are back.
    for a, b in itertools.combinations(members, 2):
        if await lacks_route(fleet, a, b):
            raise _NotYet(f"{a} and {b} have not reconnected.", _STATUS_HINT)
    problems: list[str] = []
    try:
        await wait_for_servers(fleet, problems.append, timeout=0)
    except ServerError as e:
        raise _NotYet(f"{problems[-1]}." if problems else e.what, _STATUS_HINT) from None


async def _fetch_stream(fleet: Fleet, server: str, stream: str) -> StreamInfo:
    """Return one server's jsz details of a stream. Raises _NotYet if it does not report the stream."""
    with contextlib.suppress(ServerError):
        streams = await fleet.query_streams(server, consumer=True, config=True)
        for info in leaders.labelled_streams(fleet, streams):
            if info.name == stream:
                return info
    raise _NotYet(f"{server} does not report {stream}.", _STATUS_HINT)
