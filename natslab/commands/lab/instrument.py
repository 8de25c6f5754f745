"""`%natslab instrument`: let the views draw connections from `nats.connect`."""

from __future__ import annotations

from collections.abc import Collection

import click

from natslab.clients.instrumented import Instrumentation
from natslab.clients.registry import ClientRegistry
from natslab.commands.common.context import Context
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text


@NATSLAB.verb("instrument", example="%natslab instrument")
@click.option("--off", is_flag=True, help="Leave later connections alone.")
def instrument(context: Context, off: bool) -> Text:
    """Show the messages of this notebook's nats-py clients in the views.

    It applies to later calls of `nats.connect` with the lab's address, also after the lab is replaced.
    Views label each connection with its `name`.
    """
    session = context.session

    def find_registry(ports: Collection[int]) -> ClientRegistry | None:
        lab = session.lab
        own_ports = {server.port for server in tuple(lab.fleet.servers.values())} if lab else set()
        return lab.hub if lab and own_ports.issuperset(ports) else None

    if off:
        session.state(Instrumentation).uninstall()
        return Text("Views do not show the messages of nats-py clients that connect from now on.")
    session.state(Instrumentation).install(find_registry)
    return Text("Views show this notebook's nats-py clients.")
