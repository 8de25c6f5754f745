"""`%natslab upgrade`: another version of nats-server for one server."""

from __future__ import annotations

import dataclasses

import click

from natslab._util.text import listed
from natslab.commands.common.context import Context
from natslab.commands.common.flags import flag, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.commands.common.server_names import only


@NATSLAB.verb("upgrade", example="%natslab upgrade n1", records="fault")
@click.argument("server", required=False)
@flag("--to", help="this version, also an older one: 2.14 or 2.14.6; otherwise the installed one")
@switch("--force", "-f", help="also when streams are lost or go offline, or another server is away")
def upgrade(context: Context, server: str | None, to: str | None, force: bool) -> Text:
    """Give a server another version: lame duck mode, a start on the same store, and a wait for its health."""
    one = only(server)
    ran = one.server.state == "up"
    done = one.server.upgrade(to, force=force)
    # The installed version has no number here: it differs between machines, and outputs compare.
    version = f"{done.version}, with API level {done.api_level}" if to else "the installed version"
    when = "already" if ran and done.before == done.version else "now"
    result = Text(f"{one.begins} {when} runs {version}.", **dataclasses.asdict(done))
    for what, names in (
        ("Away meanwhile, with no other replica", done.interrupted),
        ("Lost, as only its memory had the messages", done.lost),
        ("Offline there until it is upgraded again", done.unsupported),
    ):
        if names:
            result.notes.append(f"{what}: {listed(names)}.")
    return result
