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
@switch("--reset", help="first forget what earlier cells added")
@switch("--force", "-f", help="restart also when a stream in memory is lost")
def conf(context: Context, server: str | None, reset: bool, force: bool) -> Text:
    """Show a server's configuration as it runs, passwords masked.

    A cell body in nats-server's syntax is laid over it; over that of every server when none is named.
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
