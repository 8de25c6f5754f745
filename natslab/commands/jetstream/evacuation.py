"""Move a replica of a stream or consumer off a running server, without losing its data."""

from __future__ import annotations

from natslab._util.escaping import one_line
from natslab._util.text import available_hint, command, join_names
from natslab.clients.jsapi import Api
from natslab.clients.reports import Asset, decode
from natslab.commands.common.flags import require_force
from natslab.commands.common.results import Text
from natslab.commands.jetstream.leadership import Leadership, make_probe, poll_leadership
from natslab.errors import CommandError, Timeout

EVACUATION_TIMEOUT = 60.0  # seconds


async def evacuate_replica(
    api: Api, kind: str, names: tuple[str, ...], peer: str | None, force: bool
) -> Text:
    """Move the replica of a "stream" or "consumer" off the server `peer`, and wait until it has left.

    `names` is the stream's name, followed by the consumer's. Raises CommandError if `peer` has no replica.
    """
    label = f"{kind} {' > '.join(map(one_line, names))}"
    info, request = (".".join((kind.upper(), verb, *names)) for verb in ("INFO", "PEER.EVACUATE"))
    before = Leadership.from_cluster(decode(Asset, await api.call(info)).cluster)
    if not before.cluster:
        raise CommandError(
            f"The {label} is on a standalone server, so it cannot move.",
            "To start a cluster, run: %natslab up --servers 3",
        )
    if peer not in before.peers:
        raise CommandError(f"Specify a server that holds a replica of {label}.", available_hint(before.peers))
    require_force(
        force,
        f"This would move the {label} off {peer}, which cannot be cancelled.",
        command(f"%js {kind} cluster evacuate -f", *names, peer),
    )
    await api.call(request, {"peer": peer})
    after = await poll_leadership(
        make_probe(api, info), lambda now: bool(now.leader) and peer not in now.peers, EVACUATION_TIMEOUT
    )
    if after is None:
        raise Timeout(
            f"The {label} has not left {peer} after {EVACUATION_TIMEOUT:g} s.",
            f"The request stays in effect. Check its progress with %js {kind} info.",
        )
    return Text(
        f"The {label} has left {peer}, and is now on {join_names(after.peers)}",
        evacuated=peer,
        peers=list(after.peers),
    )
