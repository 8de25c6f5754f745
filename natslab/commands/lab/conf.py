"""`%natslab conf`: show or extend a server's configuration."""

from __future__ import annotations

import click

from natslab._util.text import join_names
from natslab.commands.common.context import Context
from natslab.commands.common.flags import switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.commands.common.server_names import pick_server


@NATSLAB.verb("conf", "config", example="%natslab conf n1", records="", takes_body=True)
@click.argument("server", required=False)
@switch("--reset", help="first discard the settings added by earlier cells")
@switch("--force", "-f", help="restart even if a memory stream would be lost")
def conf(context: Context, server: str | None, reset: bool, force: bool) -> Text:
    """Show a server's running configuration, with passwords masked.

    A cell body in nats-server syntax is merged into the configuration. If no server is named, it applies to
    every server.
    """
    if context.body is None and not reset:
        target = pick_server(server).server
        text = target.conf()
        return Text(text.rstrip("\n"), server=target.name, conf=text)
    lab = context.lab
    outcome = lab.configure(context.body or "", server and pick_server(server).name, reset=reset, force=force)
    lab.mark("run", context.text)
    sentences = [f"{join_names(outcome.reloaded)} reloaded the configuration."] if outcome.reloaded else []
    sentences += (
        [f"{join_names(outcome.restarted)} restarted: a reload cannot change this."]
        if outcome.restarted
        else []
    )
    result = Text(" ".join(sentences), **vars(outcome))
    if outcome.kept:
        result.notes.append(f"The lab keeps its own {join_names(outcome.kept)}.")
    result.notes += outcome.warnings
    return result
