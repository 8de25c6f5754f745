"""Asking services what they are: a request that each instance answers for itself."""

from __future__ import annotations

from typing import Any

import nats.errors

from natslab._util.files import load_json
from natslab._util.text import command
from natslab.clients.subject import check_subject
from natslab.commands.common.context import Context
from natslab.commands.common.protocol_lines import INBOX, requested
from natslab.commands.common.results import one_line
from natslab.commands.core.messaging import answers
from natslab.errors import CommandError, NoResponders
from natslab.tape.event import Snap

_ALL = 1_000_000  # more instances than anybody runs
_COUNTERS = ("subject", "queue_group", "num_requests", "num_errors", "processing_time")
_GAP = 0.3  # seconds without a further answer that end the wait

WHY = (
    "Each instance of a service subscribes to $SRV.PING, $SRV.INFO and $SRV.STATS, to the same with its "
    "name, and to the same with its name and id. These are ordinary requests: the server knows nothing of "
    "services."
)


def subject(what: str, name: str = "", id: str = "") -> str:
    """The subject on which services answer: all, those of that name, or one instance."""
    return ".".join(part for part in ("$SRV", what, name, id) if part)


def asked(what: str, line: Context) -> list[str]:
    """The request as `--explain` shows it."""
    name, id = line.values.get("service") or "", line.values.get("id") or ""
    return [f"SUB {INBOX} 1", *requested(subject(what, name, id))]


async def ask(
    context: Context, what: str, name: str = "", id: str = "", most: int = _ALL
) -> list[dict[str, Any]]:
    """What services answer to `what` (PING, INFO, STATS), by name and id, each with its round trip as `rtt`.

    Raises CommandError when nobody is there who answers.
    """
    to = subject(what, name, id)
    check_subject(to)
    kind = f"io.nats.micro.v1.{what.lower()}_response"
    found = []
    try:
        async with context.client() as client:
            async for message, took in answers(context, client, to, b"", {}, most, _GAP, False):
                if context.trace_on:
                    context.trace.append(f"<<< {one_line(message.data)}")
                try:
                    said = load_json(message.data)
                except ValueError:
                    continue
                # Who else answers there is no service.
                if isinstance(said, dict) and said.get("type") == kind and said.get("name"):
                    found.append({**said, "rtt": took})
    except (nats.errors.NoRespondersError, NoResponders, nats.errors.TimeoutError, TimeoutError):
        pass
    if not found:
        raise _nobody(name, id)
    if what == "STATS" and not context.elsewhere and context.lab.watched:
        for one in found:
            _record(context, one)
    return sorted(found, key=lambda one: [str(one.get(word)) for word in ("name", "version", "id")])


def _record(context: Context, stats: dict[str, Any]) -> None:
    """Put an instance's counters on the tape: the lab never asks by itself. Its own data stay out."""
    endpoints = stats.get("endpoints")
    kept = {
        **{key: str(stats.get(key, "")) for key in ("name", "id", "version")},
        "endpoints": [
            {key: one[key] for key in _COUNTERS if key in one}
            for one in (endpoints if isinstance(endpoints, list) else [])
            if isinstance(one, dict)
        ],
    }
    tape = context.lab.tape
    tape.append(
        Snap(t=tape.now(), source="lab", what="services", data={"name": kept["id"], "instances": [kept]})
    )


def _nobody(name: str, id: str) -> CommandError:
    if id:
        return CommandError(
            f"The service {one_line(name, 60)} has no instance {one_line(id, 60)}.",
            f"See its instances: {command('%nats service ls', name)}",
        )
    what = f"No service {one_line(name, 60)} is there." if name else "No service is there."
    return CommandError(what, f"Start one to try: {command('%nats service serve', name or 'demo')}")
