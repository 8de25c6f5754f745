"""`nats server cluster rescue`: lower the meta group's quorum, after most of its servers are lost."""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Callable

from natslab._util.escaping import one_line
from natslab._util.files import load_json
from natslab._util.text import join_names
from natslab.clients import nats_py
from natslab.clients.reports import Jsz, MetaClusterInfo
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FORCE, require_force
from natslab.commands.common.protocol_lines import api_request_lines
from natslab.commands.common.results import Text
from natslab.commands.core.messaging import request_replies
from natslab.commands.server.cluster import CLUSTER, standalone_error
from natslab.commands.server.polling import Servers, explain_poll
from natslab.errors import ClientError, CommandError, Timeout

_TIMEOUT = 60.0  # seconds; a surviving leader takes up to 20 to notice that it is alone
_POLL_INTERVAL = 0.25

_Reports = dict[str, MetaClusterInfo]


async def _fetch_reports(context: Context, domain: str) -> _Reports:
    """Return the meta group as each server of the domain reports it, by the name of that server."""
    return {
        reply.name: meta
        for reply in await Servers(context).request("JSZ")
        if reply.server.get("domain", "") == domain and (meta := reply.read(Jsz).meta_cluster)
    }


async def _wait_for(context: Context, domain: str, condition: Callable[[_Reports], bool]) -> bool:
    """Return whether the servers' reports meet the condition within `_TIMEOUT`."""
    deadline = time.monotonic() + _TIMEOUT
    while not condition(await _fetch_reports(context, domain)):
        if time.monotonic() > deadline:
            return False
        await asyncio.sleep(_POLL_INTERVAL)
    return True


def _has_leader(reports: _Reports) -> bool:
    return any(name == meta.leader for name, meta in reports.items())


async def _lower_quorum(context: Context, quorum: int) -> None:
    """Send the rescue request, which every server answers. Raises ClientError unless `quorum` accept it."""
    domain = context.common.get("js_domain")
    subject = f"$JS.{domain}.API.META.RESCUE" if domain else "$JS.API.META.RESCUE"
    body = json.dumps({"quorum_needed": quorum}).encode()
    async with context.system() as system:
        replies = request_replies(context, system, subject, body, {}, quorum, context.timeout, False)
        responses = [load_json(message.data) async for message, _ in replies]
    refusals = [
        f"{each.get('server')}: {each['error'].get('description')}" for each in responses if "error" in each
    ]
    if refusals or len(responses) < quorum:
        raise ClientError(
            f"{len(responses) - len(refusals)} of {quorum} servers lowered their quorum"
            + "".join(f"; {one_line(refusal)}" for refusal in sorted(refusals))
            + ".",
            "Check the meta group with %nats server report jetstream, and try again.",
        )


@CLUSTER.verb(
    "rescue",
    example="%nats server cluster rescue -f",
    records="fault",
    why=(
        "Every server that knows no meta leader accepts a lower quorum for five minutes. The survivors can "
        "then elect a leader, which can remove the lost servers."
    ),
    wire=lambda _: [*explain_poll("JSZ"), *api_request_lines("META.RESCUE", {"quorum_needed": "…"})],
)
@FORCE
async def rescue(context: Context, force: bool) -> Text:
    """Lower the meta group's quorum to the number of servers that reply, and wait for a leader.

    Use it only if the other servers are permanently lost, and then remove them with `peer-remove`. In a lab,
    `%natslab rescue` does both.
    """
    async with context.system() as system:
        domain = context.common.get("js_domain") or nats_py.server_info(system).get("domain", "")
    reports = await _fetch_reports(context, domain)
    if not reports:
        raise standalone_error()
    if not all(meta.quorum_needed for meta in reports.values()):
        raise CommandError("A rescue requires nats-server 2.15.", "Restart one of the lost servers instead.")
    count, needed = len(reports), max(meta.quorum_needed for meta in reports.values())
    if count >= needed:
        return Text(f"No rescue is needed: the meta group's quorum is {needed}, and it is met", quorum=needed)
    names = join_names(map(one_line, reports))
    require_force(
        force,
        f"This would lower the meta group's quorum from {needed} to {count}, so that {names} can decide "
        "alone. If the other servers are still running, the group could get two leaders.",
        "%nats server cluster rescue -f",
    )
    hint = "Check the meta group with %nats server report jetstream."
    # A server refuses the request until it has given up on the previous leader.
    if not await _wait_for(context, domain, lambda now: not any(meta.leader for meta in now.values())):
        raise Timeout("The meta group still has a leader, so its quorum was not lowered.", hint)
    await _lower_quorum(context, count)
    if not await _wait_for(context, domain, _has_leader):
        raise Timeout(f"The quorum is now {count}, but the meta group has not elected a leader.", hint)
    result = Text(
        f"The meta group's quorum is now {count} instead of {needed}, and it has a leader", quorum=count
    )
    result.notes.append(
        "within five minutes, remove each lost server: %nats server cluster peer-remove NAME -f"
    )
    return result
