"""`nats service request`: send a request to a service's endpoint by its name."""

from __future__ import annotations

from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.text import available_hint
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, flag, switch, templates_flag
from natslab.commands.common.results import Reply
from natslab.commands.core.message import HEADER
from natslab.commands.core.messaging import request
from natslab.commands.service import SERVICE, discovery
from natslab.errors import CommandError


@SERVICE.verb(
    "request",
    "req",
    example="%nats service request calc add '[1,2]'",
    takes_body=True,
    why="Looks up the endpoint's subject in the service's info, then sends an ordinary request to that "
    "subject.",
    wire=lambda context: discovery.explain_discovery("INFO", context),
)
@click.argument("service")
@click.argument("endpoint")
@click.argument("payload", required=False)
@HEADER
@switch("--raw", "-r", help="show only the payloads")
@flag(
    "--count", type=COUNT, default=1, show_default=True, help="number of requests to send, one after another"
)
@flag("--translate", help="pipe each reply through this program before showing it")
@templates_flag
@switch("--force-stdin", help="read the payload from the cell body")
@flag(
    "--send-on", type=click.Choice(["newline", "eof"]), default="eof", show_default=True,
    help="with newline, send each line of the cell body as a separate request",
)  # fmt: skip
async def call(context: Context, service: str, endpoint: str, payload: str | None, **flags: Any) -> Reply:
    """Send a request to a service endpoint and show the reply."""
    info = (await discovery.discover(context, "INFO", service, most=1))[0]
    subjects = {str(e.get("name")): str(e.get("subject")) for e in info.get("endpoints") or []}
    if endpoint not in subjects:
        raise CommandError(
            f"The service {one_line(service, 60)} has no endpoint named {one_line(endpoint, 60)}.",
            available_hint(subjects),
        )
    return await request(
        context,
        subjects[endpoint],
        payload,
        wait=True,
        replies=1,
        reply_timeout=0.3,
        wait_for_empty=False,
        **flags,
    )
