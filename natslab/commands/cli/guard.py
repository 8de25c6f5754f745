"""The guard of an attached NATS: a line that changes something there has to say -f."""

from __future__ import annotations

from natslab.commands.cli.context import Context
from natslab.commands.cli.flags import need_force
from natslab.commands.cli.registry import Verb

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
    if path in _ONLY_WITH:
        return any(context.values.get(flag) for flag in _ONLY_WITH[path])
    return bool(verb.records) or path in _SEND


def guard(verb: Verb, context: Context) -> None:
    """Raise CommandError for such a line without -f."""
    if context.attached is not None and changes(verb, context):
        flag = "-f" if any("-f" in param.opts for param in verb.params) else "--force"
        need_force(
            bool(context.values.get("force") or context.common.get("force")),
            f"{context.attached.name} is not ours, and this line would change something there.",
            f"add {flag} to the line.",
        )
