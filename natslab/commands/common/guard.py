"""Protect an attached NATS: a command that could change it must be given -f."""

from __future__ import annotations

import asyncio
import re
from typing import TYPE_CHECKING

from natslab.clients import nats_py
from natslab.commands.common.context import Context
from natslab.commands.common.flags import STREAM_FLAGS, require_force
from natslab.commands.common.registry import Verb
from natslab.errors import ClientError
from natslab.loop import run
from natslab.tape.subject import overlaps

# The survey is imported where it is used: most commands run without an attached NATS, and start faster.
if TYPE_CHECKING:
    from natslab.operations.doctor.reports import PollResult
    from natslab.runtime.attached import Attached

#: Every command that is recorded on the tape counts as a change, so new commands are guarded by default.
#: These change something only with one of the listed flags.
_WRITES_ONLY_WITH = {
    "rtt": (),
    "trace": ("deliver",),
    "subscribe": ("queue", "durable", "ack"),  # it would take other subscribers' messages
}
#: These are not recorded, but send any request that the user specifies.
_SEND_REQUESTS = ("schema request", "server check request")


def is_write(command: Verb, context: Context) -> bool:
    """Return whether the command publishes, takes other clients' messages, or changes stored state.

    Always False with --dry-run.
    """
    path = context.path.partition(" ")[2]
    if context.values.get("dry_run"):
        return False
    if path in _WRITES_ONLY_WITH:
        return any(context.values.get(flag) for flag in _WRITES_ONLY_WITH[path])
    return bool(command.records) or path in _SEND_REQUESTS


def _adds_traffic(context: Context) -> bool:
    """Return whether the command subscribes to other clients' inboxes or to JetStream advisories.

    That has side effects: the inboxes of dead clients keep interest, and servers start to send advisories.
    """
    values = context.values
    if context.path not in ("nats subscribe", "nats events") or values.get("stream"):
        return False
    broad_flags = ("all", "js_advisory") if context.path == "nats events" else ("match_replies",)
    return any(map(values.get, broad_flags)) or any(
        overlaps(subject, sensitive)
        for subject in values.get("subjects") or ()
        for sensitive in ("_INBOX.anybody.>", "$JS.EVENT.ADVISORY.API")
    )


def _subscribes(context: Context) -> bool:
    """Return whether the command is `subscribe` or `events`, without --direct."""
    return context.path in ("nats subscribe", "nats events") and not context.values.get("direct")


async def _interference_reason(context: Context, attached: Attached) -> str:
    """Return why this subscription or temporary consumer could take messages from a stream, or "".

    Polls the attached NATS for fresh reports, unless the command names no subject or stream.
    """
    from natslab.operations.survey import interference

    values = context.values
    subjects = values.get("subjects") or ()
    if values.get("stream") or (context.path == "nats subscribe" and any(map(values.get, STREAM_FLAGS))):
        reports, account = await _fetch_reports(context, attached, all_domains=False)
        return interference.retention_risk(reports, account, values.get("stream"), subjects)
    if not subjects:
        return ""
    reports, account = await _fetch_reports(context, attached, all_domains=True)
    risk = interference.push_consumer_risk(reports, account, subjects)
    return risk or interference.gateway_risk(attached.survey.latest)


async def _fetch_reports(
    context: Context, attached: Attached, *, all_domains: bool
) -> tuple[PollResult, str | None]:
    """Poll the attached NATS and return (reports that cover the command's account, that account or None).

    With `all_domains` they have the consumers of every JetStream domain that the account reaches.
    """
    from natslab.operations.doctor.reports import PollResult
    from natslab.operations.survey import domains, jetstream
    from natslab.operations.survey.observer import Observer

    survey = attached.survey
    sees_all = survey.system is not None and survey.system.may(jetstream.JSZ)
    same_domain = context.common.get("js_domain") == attached.flags.get("js_domain")
    if context.has_attached_login and (sees_all or not context.common.get("js_domain") or same_domain):
        reports = await survey.poll_reports()
        return await survey.with_all_consumers(reports) if all_domains else reports, survey.observers[
            -1
        ].account
    reports = await survey.poll_reports() if sees_all else PollResult()
    if sees_all and not (all_domains and reports.leafnodes):
        return reports, None
    client = await context.connect("natslab guard")
    try:
        observer = Observer(client)
        await observer.start(system=False)
        if not sees_all:
            reports.domain = context.common.get("js_domain") or observer.info.get("domain", "")
            await jetstream.collect_from_api(
                observer, context.make_api(client).prefix, reports, PollResult(), full=True
            )
        if all_domains:
            reachable = domains.reachable_domains(survey.latest, observer.account)
            reports = await domains.with_all_consumers(observer, reports, reachable)
        return reports, None
    except ClientError:  # this user may not request its own account info
        return reports if sees_all else PollResult(
            complete=not nats_py.server_info(client).get("jetstream")
        ), None
    finally:
        await client.close()


def _host_ports(urls: str) -> set[str]:
    """Return the set of lower-case "HOST:PORT" in comma-separated URLs; the port defaults to 4222."""
    hosts = (re.sub(r"^.*(@|://)", "", url).strip(" /").lower() for url in urls.split(",") if url)
    return {host if re.search(r":\d+$", host) else f"{host}:4222" for host in hosts}


async def _reaches_attached(context: Context, attached: Attached) -> bool:
    """Return whether --server or --context leads to a server of the attached NATS, by any address.

    If the address is not a known one, this connects to it briefly to identify the server, and requests the
    ids of the attached NATS's servers.
    """
    from natslab.operations.doctor.servers import find_absent_servers

    observers = attached.survey.observers
    advertised = (observers and observers[-1].info.get("connect_urls")) or []
    addresses = _host_ports(",".join([attached.flags["server_url"], *advertised]))
    if addresses & _host_ports(context.common["server_url"]):
        return True
    if not context.is_external:  # a URL of the lab
        return False
    client = await context.connect("natslab guard")
    info = nats_py.server_info(client)
    await client.close()
    # Server ids change on each restart, so request the current ones.
    rolls = await asyncio.gather(*(observer.roll_call("CONNZ") for observer in observers))
    servers = [server for roll in rolls for server in roll]
    if attached.survey.ports:
        servers += (await attached.survey.poll_reports()).servers.values()
        servers += attached.survey.latest.servers.values()  # in case the ports do not respond now
    if info["server_id"] in {*(s["id"] for s in servers), *(o.info.get("server_id") for o in observers)}:
        return True
    # A server that is cut off, or a leafnode with a system account of its own, answers no roll call.
    reports, name, cluster = attached.survey.latest, info.get("server_name"), info.get("cluster")
    if name in {link.peer for link in reports.links} - reports.servers.keys():
        return True
    if f"the cluster {cluster}" in reports.unreached:
        return True
    if any(observer.system and roll for observer, roll in zip(observers, rolls, strict=True)):
        return (
            name in find_absent_servers(reports)
            and (cluster or "") == find_absent_servers(reports)[name].cluster
        )
    clusters = {observer.info.get("cluster") for observer in observers} | {s.get("cluster") for s in servers}
    names = {name for observer in observers for name in (*observer.servers, observer.info.get("server_name"))}
    return cluster in clusters - {None} or (not servers and name in names)


def guard_attached(command: Verb, context: Context) -> None:
    """Raise CommandError for a command without -f that could change the attached NATS.

    That includes subscriptions that would add traffic or take messages from a stream. To decide, it may
    connect to the server and poll the attached NATS. An allowed subscription gets a private queue group.
    """
    attached = context.attached or context.session.attached
    if attached is None or context.values.get("force") or context.common.get("force"):
        return
    if is_write(command, context):
        reason = "this command would change it"
    elif _adds_traffic(context):
        reason = "subscribing to all replies or advisories increases its traffic"
    elif _subscribes(context):
        reason = ""
    else:
        return
    if context.attached is None and not (
        context.common.get("server_url") and run(_reaches_attached(context, attached))
    ):
        return
    if reason := reason or run(_interference_reason(context, attached)):
        flag = "-f" if any("-f" in param.opts for param in command.params) else "--force"
        require_force(
            False, f"{attached.name} is an external system, and {reason}.", f"repeat the command with {flag}."
        )
    from natslab.operations.survey.interference import make_private_queue

    context.make_default_queue = make_private_queue
