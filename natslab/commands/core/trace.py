"""Trace the path of one message through the servers (ADR-41, message tracing)."""

from __future__ import annotations

import asyncio
import json
from typing import Any

from nats.aio.client import Client
from nats.aio.msg import Msg

from natslab._util.escaping import one_line
from natslab._util.files import load_json
from natslab._util.text import major_minor, natural_key
from natslab._util.times import unix_time
from natslab.clients import nats_py
from natslab.clients.barrier import sync
from natslab.clients.client import TRACE, TRACE_PREFIX
from natslab.clients.client import Client as LabClient
from natslab.commands.common.context import Context, new_error_since
from natslab.commands.common.results import Hop, Traced
from natslab.errors import ClientError, Timeout

_KINDS = {0: "client", 1: "route", 2: "gateway", 3: "system", 4: "leafnode", 5: "jetstream", 6: "account"}
_TRACE_ONLY = "Nats-Trace-Only"


async def trace_message(
    context: Context, client: Client, subject: str, payload: bytes, headers: dict[str, str], *, deliver: bool
) -> Traced:
    """Publish one message with tracing, and return its path as the servers report it.

    Without `deliver` it is only routed, and neither delivered nor stored. Raises Timeout if no server
    reports, and ClientError if the publish is refused or the server is older than 2.11. Subscribes
    temporarily for the reports, resets the lab's publish rates, and adds the reports to an attached NATS's
    traces. If only some servers report in time, the result has a note.
    """
    headers = dict(headers)
    version = str(nats_py.server_info(client).get("version", ""))
    if major_minor(version) < (2, 11):  # it would ignore the headers, and deliver the message for real
        raise ClientError(
            f"Tracing requires nats-server 2.11 or later, but {context.target_name} runs version "
            f"{one_line(version, 20)}. The message was not sent.",
            "To find the subject's subscribers instead, run: %nats account report connections",
        )
    if not deliver:
        headers[_TRACE_ONLY] = "true"
    reports: asyncio.Queue[Msg] = asyncio.Queue()

    async def on_report(msg: Msg) -> None:
        reports.put_nowait(msg)

    if (
        isinstance(client, LabClient)
        and client.trace
        and client.hub.trace
        and client.hub.is_traceable(subject)
    ):
        # A lab client requests a trace itself; listening on its subject keeps the trace on the tape too.
        listener: Client = await context.lab.fleet.watcher_client()
        destination = f"{TRACE_PREFIX}{client.no}.*"
    else:
        listener, destination = client, client.new_inbox()
        headers[TRACE] = destination
    sub = await listener.subscribe(destination, cb=on_report)
    try:
        async with asyncio.timeout(context.timeout):
            await sync(listener)
            before = client.last_error
            if isinstance(client, LabClient):
                client.hub.reset_rates()  # after a burst it would be sent untraced, and so be delivered
            await client.publish(subject, payload, headers=headers or None)
            await sync(client)
        if (error := new_error_since(client, before)) is not None:
            raise error
        events = await _collect_reports(reports, subject, context.timeout)
    finally:
        if not listener.is_closed:
            await sub.unsubscribe()
    if context.attached is not None:
        context.attached.traces.add_reports(json.dumps(event).encode() for event in events)
    traced = Traced(subject, parse_hops(context.account_names.translate_reply(events)), deliver)
    if not _is_complete(events):
        traced.notes.append("a server on the path did not send its report in time.")
    return traced


async def _collect_reports(queue: asyncio.Queue[Msg], subject: str, timeout: float) -> list[dict[str, Any]]:
    """Return the decoded trace reports from the queue, once all have arrived or `timeout` seconds pass.

    Raises Timeout if none arrives, and ClientError for invalid JSON.
    """
    events: list[dict[str, Any]] = []
    try:
        async with asyncio.timeout(timeout):
            while not _is_complete(events):
                try:
                    events.append(load_json((await queue.get()).data))
                except ValueError:
                    raise ClientError(
                        "The server's trace report is not valid JSON.",
                        "Check that you are connected to an official nats-server.",
                    ) from None
    except TimeoutError:
        if not events:
            raise Timeout(
                f"No trace report for the message to {subject} arrived within {timeout:g} s.",
                "Tracing needs nats-server 2.11 or later, and permission to publish to the trace "
                "destination subject.",
            ) from None
    return events


def _is_complete(events: list[dict[str, Any]]) -> bool:
    """Return whether the first server, and each server that the message was forwarded to, has reported.

    The reports take different routes, so they arrive in any order.
    """
    paths = [_hop_path(e) for e in events]
    has_senders = all(path[:-1] in paths for path in paths)
    return has_senders and len(events) > sum(int(e.get("hops", 0)) for e in events)


def _hop_path(event: dict[str, Any]) -> list[int]:
    """Return a report's Nats-Trace-Hop header as numbers ("1.2" -> [1, 2]); [] for the first server."""
    header = event.get("request", {}).get("header", {}).get("Nats-Trace-Hop", [""])[0]
    return [int(n) for n in header.split(".") if n.isdigit()]


def parse_hops(events: list[dict[str, Any]]) -> list[Hop]:
    """Convert the servers' trace reports to one list of Hops, each server after the one that sent to it.

    Servers list their recipients in any order, so those are sorted by name.
    """
    start = min(
        (t for e in events for s in e.get("events", []) if (t := unix_time(s.get("ts"))) > 0), default=0.0
    )
    names = {
        tuple(_hop_path(event)): natural_key(event.get("server", {}).get("name", "")) for event in events
    }

    def sort_key(event: dict[str, Any]) -> list[Any]:
        """Return the natural sort keys of the servers from the first one to this report's."""
        path = _hop_path(event)
        return [names.get(tuple(path[:i]), ()) for i in range(len(path) + 1)]

    result: list[Hop] = []
    for event in sorted(events, key=sort_key):
        depth = len(_hop_path(event))
        server = event.get("server", {})
        steps = []
        for step in event.get("events", []):
            hop = _parse_hop(step, server.get("name", ""))
            hop.depth = depth
            hop.cluster = server.get("cluster", "") if hop.step == "in" else ""
            hop.at = max(0.0, unix_time(step.get("ts")) - start)
            steps.append(hop)
        result += sorted(steps, key=_hop_sort_key)
    return result


_STEP_ORDER = {"in": 0, "map": 1, "import": 2, "export": 2, "egress": 3, "store": 4}


def _hop_sort_key(hop: Hop) -> tuple[Any, ...]:
    """Return a key that sorts a server's hops by step (in, map, import, egress, store), then by recipient."""
    rank = _STEP_ORDER[hop.step]
    return (
        (rank, hop.to, hop.kind, natural_key(hop.name), hop.subject, hop.queue, hop.stream)
        if rank > 1
        else (rank,)
    )


def _parse_hop(step: dict[str, Any], server: str) -> Hop:
    """Convert one event of a server's trace report to a Hop; an unknown type counts as egress."""
    kind = _KINDS.get(step.get("kind", 0), "client")
    error = str(step.get("error", ""))
    match step.get("type"):
        case "in":
            return Hop(server, "in", kind, step.get("name", ""), step.get("cid", 0), step.get("subj", ""),
                       account=step.get("acc", ""), error=error)  # fmt: skip
        case "sm":
            return Hop(server, "map", to=step.get("to", ""), error=error)
        case "se":
            return Hop(server, "export", to=step.get("to", ""), account=step.get("acc", ""), error=error)
        case "si":
            return Hop(server, "import", to=step.get("to", ""), account=step.get("acc", ""), error=error)
        case "js":
            if step.get("nointerest"):
                error = error or "no interest"
            return Hop(server, "store", "jetstream", subject=step.get("subject", ""),
                       stream=step.get("stream", ""), error=error)  # fmt: skip
        case _:
            return Hop(server, "egress", kind, step.get("name", ""), step.get("cid", 0), step.get("sub", ""),
                       step.get("queue", ""), error=error)  # fmt: skip
