"""`%natslab rescue`: the last resort for a cluster that has lost its quorum."""

from __future__ import annotations

from natslab._util.text import join_names
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FORCE, require_force
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.servers.cluster import rescue as meta_group


@NATSLAB.verb("rescue", example="%natslab rescue -f", records="fault")
@FORCE
def rescue(context: Context, force: bool) -> Text:
    """Recover a cluster that has permanently lost a majority of its servers.

    This lowers the meta group's quorum ($JS.API.META.RESCUE), waits for a leader, and permanently removes the
    dead servers. Data stored only on those servers is lost.

    Streams that lost their quorum recover after `%natslab add`. It needs nats-server 2.15 and a single
    cluster, and refuses if a server is only partitioned or frozen; `%nats server cluster rescue` cannot tell
    a lost server from a partitioned one.
    """
    lab = context.lab
    dead, survivors = meta_group.find_casualties(lab.fleet)
    require_force(
        force,
        f"This would permanently remove {join_names(dead)}, along with any data stored only there.",
        "%natslab rescue -f",
    )
    lab.run_coroutine(meta_group.rescue(lab.fleet))
    result = Text(
        f"The meta group continues with {join_names(survivors)}, without {join_names(dead)}.", removed=dead
    )
    result.notes.append("Streams that lost their majority wait for new servers: %natslab add")
    return result
