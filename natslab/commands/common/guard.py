"""The guard of an attached NATS: a line that changes something there has to say -f."""

from __future__ import annotations

import asyncio
import re
from typing import TYPE_CHECKING

from natslab.commands.common.context import Context
from natslab.commands.common.flags import STREAM_FLAGS, need_force
from natslab.commands.common.registry import Verb
from natslab.errors import ClientError
from natslab.loop import run
from natslab.tape.subject import overlaps

# The survey is imported where it is used: most commands run without an attached NATS, and start faster.
if TYPE_CHECKING:
    from natslab.attached import Attached
    from natslab.sources.diagnosis.reports import Round

#: A verb that is a run on the tape changes something, so a new one is guarded by itself. These do so only
#: with one of their flags.
_ONLY_WITH = {
    "rtt": (),
    "trace": ("deliver",),
    "subscribe": ("queue", "durable", "ack"),  # it would take what is meant for others
}
#: They only look, but by sending any request that the line names.
_SEND = ("schema request", "server check request")


def changes(verb: Verb, context: Context) -> bool:
    """Whether the line publishes, takes messages from others, or changes what the servers keep."""
    path = context.path.partition(" ")[2]
    if context.values.get("dry_run"):
        return False
    if path in _ONLY_WITH:
        return any(context.values.get(flag) for flag in _ONLY_WITH[path])
    return bool(verb.records) or path in _SEND


def _overhears(context: Context) -> bool:
    """Whether it listens where that has effects: inboxes of dead clients live on, advisories get made."""
    said = context.values
    if context.path not in ("nats subscribe", "nats events") or said.get("stream"):
        return False
    wide = ("all", "js_advisory") if context.path == "nats events" else ("match_replies",)
    return any(map(said.get, wide)) or any(
        overlaps(subject, theirs)
        for subject in said.get("subjects") or ()
        for theirs in ("_INBOX.anybody.>", "$JS.EVENT.ADVISORY.API")
    )


def _listens(context: Context) -> bool:
    return context.path in ("nats subscribe", "nats events") and not context.values.get("direct")


async def _takes_messages(context: Context, attached: Attached) -> str:
    """Return why this subscription or temporary consumer could take messages from a stream, or ""."""
    from natslab.sources.survey import interference

    values = context.values
    subjects = values.get("subjects") or ()
    if values.get("stream") or (context.path == "nats subscribe" and any(map(values.get, STREAM_FLAGS))):
        known, account = await _reports(context, attached, all_domains=False)
        return interference.with_retention(known, account, values.get("stream"), subjects)
    if not subjects:
        return ""
    known, account = await _reports(context, attached, all_domains=True)
    return interference.with_push_consumers(known, account, subjects)


async def _reports(context: Context, attached: Attached, *, all_domains: bool) -> tuple[Round, str | None]:
    """Return fresh reports that cover the command's account, and that account if it is known.

    With `all_domains` they have the consumers of every JetStream domain that the account reaches.
    """
    from natslab.sources.diagnosis.reports import Round
    from natslab.sources.survey import domains, jetstream
    from natslab.sources.survey.observer import Observer

    survey = attached.survey
    sees_all = survey.system is not None and survey.system.may(jetstream.JSZ)
    same_domain = context.common.get("js_domain") == attached.flags.get("js_domain")
    if context.has_attached_login and (sees_all or not context.common.get("js_domain") or same_domain):
        known = await survey.fresh_round()
        return await survey.with_all_consumers(known) if all_domains else known, survey.observers[-1].account
    known = await survey.fresh_round() if sees_all else Round()
    if sees_all and not (all_domains and known.leafnodes):
        return known, None
    client = await context.open("natslab guard")
    try:
        observer = Observer(client)
        await observer.start(system=False)
        if not sees_all:
            known.domain = context.common.get("js_domain") or observer.info.get("domain", "")
            await jetstream.from_api(observer, context.api(client).prefix, known, Round(), whole=True)
        if all_domains:
            reachable = domains.reachable(survey.round, observer.account)
            known = await domains.with_all_consumers(observer, known, reachable)
        return known, None
    except ClientError:  # it may not ask who it is
        return known if sees_all else Round(complete=not client._server_info.get("jetstream")), None
    finally:
        await client.close()


def _addresses(urls: str) -> set[str]:
    """HOST:PORT of each."""
    hosts = (re.sub(r"^.*(@|://)", "", url).strip(" /").lower() for url in urls.split(",") if url)
    return {host if re.search(r":\d+$", host) else f"{host}:4222" for host in hosts}


async def _reaches(context: Context, attached: Attached) -> bool:
    """Return whether --server or --context leads to a server of the attached NATS, by whatever address."""
    from natslab.sources.diagnosis.servers import absent

    observers = attached.survey.observers
    advertised = observers[-1].info.get("connect_urls") or []
    known = _addresses(",".join([attached.flags["server_url"], *advertised]))
    if known & _addresses(context.common["server_url"]):
        return True
    if not context.elsewhere:  # a URL of the lab
        return False
    client = await context.open("natslab guard")
    info = client._server_info
    await client.close()
    # Ids change with each start, so ask who is there now.
    rolls = await asyncio.gather(*(observer.roll_call("CONNZ") for observer in observers))
    servers = [server for roll in rolls for server in roll]
    if info["server_id"] in {*(s["id"] for s in servers), *(o.info.get("server_id") for o in observers)}:
        return True
    # A server that is cut off, or a leafnode with a system account of its own, answers no roll call.
    reports, name, cluster = attached.survey.round, info.get("server_name"), info.get("cluster")
    if name in {link.peer for link in reports.links} - reports.servers.keys():
        return True
    if any(observer.system and roll for observer, roll in zip(observers, rolls, strict=True)):
        return name in absent(reports) and (cluster or "") == absent(reports)[name].cluster
    clusters = {observer.info.get("cluster") for observer in observers} | {s.get("cluster") for s in servers}
    names = {name for observer in observers for name in (*observer.servers, observer.info.get("server_name"))}
    return cluster in clusters - {None} or (not servers and name in names)


def guard(verb: Verb, context: Context) -> None:
    """Raise CommandError for a command without -f that could change the attached NATS."""
    attached = context.attached or context.session.attached
    if attached is None or context.values.get("force") or context.common.get("force"):
        return
    if changes(verb, context):
        why = "this line would change something there"
    elif _overhears(context):
        why = "listening to all answers or advisories makes its servers send more"
    elif _listens(context):
        why = ""
    else:
        return
    if context.attached is None and not (
        context.common.get("server_url") and run(_reaches(context, attached))
    ):
        return
    if why := why or run(_takes_messages(context, attached)):
        flag = "-f" if any("-f" in param.opts for param in verb.params) else "--force"
        need_force(False, f"{attached.name} is not ours, and {why}.", f"add {flag} to the line.")
