"""The guard of an attached NATS: a line that changes something there has to say -f."""

from __future__ import annotations

import re

from natslab import labs
from natslab.commands.cli.context import Context
from natslab.commands.cli.flags import need_force
from natslab.commands.cli.registry import Verb
from natslab.tape.subject import overlaps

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


def _addresses(urls: str) -> set[str]:
    """HOST:PORT of each."""
    hosts = (re.sub(r"^.*(@|://)", "", url).strip(" /").lower() for url in urls.split(",") if url)
    return {host if re.search(r":\d+$", host) else f"{host}:4222" for host in hosts}


def _reached(context: Context) -> str:
    """The name of the attached NATS if the line goes there, be it by --server or --context."""
    if context.attached is not None:
        return context.attached.name
    if (there := labs.attached) is None:
        return ""
    advertised = there.survey.observers[-1].info.get("connect_urls") or []
    known = _addresses(",".join([there.flags["server_url"], *advertised]))
    return there.name if known & _addresses(context.common.get("server_url") or "") else ""


def guard(verb: Verb, context: Context) -> None:
    """Raise CommandError for such a line without -f."""
    if not (name := _reached(context)):
        return
    if changes(verb, context):
        why = "this line would change something there"
    elif _overhears(context):
        why = "listening to all answers or advisories makes its servers send more"
    else:
        return
    flag = "-f" if any("-f" in param.opts for param in verb.params) else "--force"
    forced = bool(context.values.get("force") or context.common.get("force"))
    need_force(forced, f"{name} is not ours, and {why}.", f"add {flag} to the line.")
