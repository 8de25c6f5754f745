"""Replace a timeout or "no responders" error with its cause, where the lab can tell it."""

from __future__ import annotations

import re
import shutil

import nats.errors

from natslab._util.escaping import one_line
from natslab._util.text import format_size, join_names
from natslab.clients.jsapi import JetStreamError
from natslab.clients.jserrors import parse_api_subject
from natslab.commands.common.context import Context
from natslab.commands.jetstream.unreachable import (
    explain_missing_servers,
    is_jetstream_request,
    origin_server,
    unreachable_servers,
)
from natslab.errors import ClientError, LabError, NatslabError, NoResponders, Timeout
from natslab.servers.cluster.readiness import filter_running
from natslab.servers.config.server import Limits
from natslab.tape.subject import matches

MIN_FREE_BYTES = 1 << 20  # a disk with less free space counts as full
_NO_ROOM = re.compile(r"insufficient (storage|memory)")  # in a cluster, a reason for "no suitable peers"


async def explain_failure(context: Context, error: NatslabError) -> NatslabError | None:
    """Return a clearer error if the cause is a full disk, a limit, a mapping or missing servers; else None.

    Queries the lab's monitoring endpoints; always None for an external target.
    """
    try:
        if context.is_external:
            return None
        return (
            _disk_full_error(context, error)
            or await _oversized_stream_error(context, error)
            or await _mapped_subject_error(context, error)
            or await explain_missing_servers(context, error)
        )
    except (LabError, ClientError, nats.errors.Error):
        return None


def _disk_full_error(context: Context, error: NatslabError) -> NatslabError | None:
    """Return an error naming the server with a full disk, if a JetStream request got no reply; else None.

    On a full disk a stream stores nothing and reports nothing (nats-server 2.15.1).
    """
    if not isinstance(error, (Timeout, NoResponders)) or not is_jetstream_request(context, error):
        return None
    for server in context.lab.fleet.servers.values():
        store = server.config.store
        if store.exists() and shutil.disk_usage(store).free < MIN_FREE_BYTES:
            message = f"The disk on {server.name} is full, so nothing more can be stored."
            return type(error)(message, f"Free some space on the disk that holds {store}, then try again.")
    return None


async def _oversized_stream_error(context: Context, error: NatslabError) -> NatslabError | None:
    """Return an error that names the limit which a stream's max_bytes alone exceeds; else None."""
    if not isinstance(error, JetStreamError) or not _NO_ROOM.search(error.description):
        return None
    fleet, size = context.lab.fleet, error.body.get("max_bytes") or 0
    in_memory = error.body.get("storage") == "memory"
    kind, setting = ("memory", "max_mem") if in_memory else ("storage", "max_file")
    voters = filter_running(fleet, list(fleet.topology.meta_group_of(origin_server(context))))
    capacities = [(await fleet.query(name, "jsz")).get("config", {}).get(f"max_{kind}", 0) for name in voters]
    name = fleet.accounts.user(context.lab_user)[0] if context.lab_user else fleet.topology.default_account
    limits = (
        fleet.accounts.application_accounts[name].limits
        if name in fleet.accounts.application_accounts
        else Limits()
    )
    if 0 <= (limit := limits.js_memory if in_memory else limits.js_disk) < size:
        owner, remedy = f"the account {name}", "raise the account's limit."
    elif 0 < (limit := max(capacities, default=0)) < size:
        owner = "a server of this lab"
        remedy = f"raise the limit in a %%natslab conf cell: jetstream {{ {setting}: {-(-size // 2**30)}GB }}"
    else:
        return None
    is_bucket = str(error.body.get("name")).startswith(("KV_", "OBJ_"))
    return JetStreamError(
        f"There is not enough {kind} for stream {one_line(str(error.body.get('name')))}: its max_bytes is "
        f"{format_size(size)}, but {owner} is limited to {format_size(limit)} (error {error.code}).",
        f"Lower {'--max-bucket-size' if is_bucket else '--max-bytes'}, or {remedy}",
        error.code,
        error.status,
        error.description,
        error.subject,
        error.body,
    )


async def _mapped_subject_error(context: Context, error: NatslabError) -> NatslabError | None:
    """Return an error that names the mapping which has taken a publish away from its stream; else None."""
    subject = error.subject if isinstance(error, NoResponders) else ""
    # Only the auth callout knows the account of a token.
    if not subject or parse_api_subject(subject)[0] or context.lab_token or unreachable_servers(context):
        return None
    fleet = context.lab.fleet
    account = fleet.accounts.user(context.lab_user)[0] if context.lab_user else fleet.topology.default_account
    report = await fleet.query(origin_server(context), "accountz", account=account)
    for source, targets in (report.get("account_detail", {}).get("mappings") or {}).items():
        if matches(source, subject) and not source.startswith("$JS."):
            destinations = join_names(str(target.get("subject", "")) for target in targets)
            return NoResponders(
                f"No stream captured the message, because {source} is mapped to {destinations}.",
                "A stream sees only the mapped subject. Add that to a stream, or change the mapping.",
                subject,
            )
    return None
