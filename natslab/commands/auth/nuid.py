"""`nats auth nuid`: generate the unique ids that NATS uses for inboxes and objects."""

from __future__ import annotations

from nats.nuid import NUID

from natslab.commands.auth import AUTH
from natslab.commands.common.context import Context
from natslab.commands.common.results import Text

NUIDS = AUTH.group("nuid", help="Generate unique ids.", why="The id is generated on this machine.")


@NUIDS.verb("gen", example="%nats auth nuid gen", records="")
def gen(context: Context) -> Text:
    """Generate a NUID: a unique id of 22 letters and digits."""
    nuid = NUID().next().decode()
    return Text(nuid, nuid=nuid)
