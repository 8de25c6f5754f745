"""`%natslab cut hold delay heal`: inject and heal faults on the links between servers."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from typing import Any

import click

from natslab._util.text import join_names
from natslab._util.varying import mark_varying
from natslab.commands.common.context import Context
from natslab.commands.common.flags import flag
from natslab.commands.common.flags import parse_seconds as duration
from natslab.commands.common.quorum import fetch_cluster_voters
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.commands.common.server_names import LinkEnd, resolve_link_end
from natslab.errors import CommandError
from natslab.runtime.session import current_lab
from natslab.servers.cluster.reachability import link_states, reachable_from, server_states
from natslab.servers.proxy.link import Link

MAX_DELAY = 30.0  # seconds; a leader sends a heartbeat each second, and followers wait 4 to 9 s for it
_SERVERS = click.argument("servers", nargs=-1)
_ISOLATE = flag(
    "--isolate",
    metavar="SERVER",
    help="apply to all of this server's links, or to all links between this cluster and other clusters",
)


@NATSLAB.verb("cut", example="%natslab cut n1 n2", records="fault")
@_SERVERS
@_ISOLATE
def cut(context: Context, servers: tuple[str, ...], isolate: str | None) -> Text:
    """Cut the link between two servers. Its connections are reset, and new ones are refused.

    Naming two clusters (EAST WEST) cuts all links between them.
    """
    change = _change_links("cut", servers, isolate, Link.cut, ("cut",))
    return change.to_result(
        f"{change.isolation_phrase if isolate else change.phrase} cut.{change.consequence} Heal: "
        f"{change.heal_command}"
    )


@NATSLAB.verb("hold", example="%natslab hold n1 n2", records="fault")
@_SERVERS
@_ISOLATE
def hold(context: Context, servers: tuple[str, ...], isolate: str | None) -> Text:
    """Block all traffic on a link while its connections stay open, simulating total packet loss."""
    change = _change_links("hold", servers, isolate, Link.hold, ("cut", "held"))
    return change.to_result(
        f"{change.isolation_phrase if isolate else change.phrase} held.{change.consequence} Heal: "
        f"{change.heal_command}"
    )


@NATSLAB.verb("delay", example="%natslab delay n1 n2 80ms", records="fault")
@_SERVERS
@_ISOLATE
def delay(context: Context, servers: tuple[str, ...], isolate: str | None) -> Text:
    """Add latency to the link between two servers, in both directions.

    Give the delay as the last argument.
    """
    if not servers:
        raise CommandError(
            "`delay` needs two servers and a duration.", "For example: %natslab delay n1 n2 80ms"
        )
    seconds = duration(servers[-1])
    if seconds is None:
        raise CommandError(
            f"The last argument to `delay` must be a duration, not {servers[-1]!r}.",
            "For example: %natslab delay n1 n2 80ms",
        )
    if not seconds:
        raise CommandError(
            "The delay must be greater than zero.", "To remove a delay, run: %natslab heal n1 n2"
        )
    if seconds > MAX_DELAY:
        raise CommandError(
            f"A delay of {seconds:g} s is too long: the servers would consider each other dead.",
            f"Use at most {MAX_DELAY:g}s, or cut the link instead.",
        )

    async def apply_delay(link: Link) -> None:
        await link.delay_by(seconds)

    change = _change_links("delay", servers[:-1], isolate, apply_delay, ("cut",))
    return change.to_result(
        f"{change.phrase} now delayed by {seconds * 1000:g} ms in each direction. Heal: {change.heal_command}"
    )


@NATSLAB.verb("heal", example="%natslab heal n1 n2", records="fault")
@_SERVERS
@_ISOLATE
def heal(context: Context, servers: tuple[str, ...], isolate: str | None) -> Text:
    """Restore the link between two servers, all of one server's links, or every link in the lab."""
    lab = context.lab
    specs = (*servers, isolate) if isolate is not None else servers
    sides = [resolve_link_end(spec, lab) for spec in specs]
    before = {link.names: link.state for link in lab.fleet.links.values()}
    if not sides and set(before.values()) == {"open"}:
        return LinkChange([], sides).to_result("Every link is already intact.")
    healed = lab.heal(*(end.name for end in sides))
    change = LinkChange([lab.fleet.link(a, b) for a, b in healed], sides)
    was_cut = any(before[link.names] == "cut" and link.type == "route" for link in change.links)
    catch_up = " Replicas that were cut off catch up in up to 18 s." if was_cut else ""
    return change.to_result(f"{change.phrase} healed.{catch_up}")


class LinkChange:
    """The links that a fault command changed, with the phrases for its message.

    `sides` has two ends for the links between them, one for all of its links, or none for every link.
    """

    def __init__(self, links: list[Link], sides: list[LinkEnd]) -> None:
        self.links = links
        self.sides = sides

    @property
    def phrase(self) -> str:
        """The start of a sentence about the links, such as "The link between n1 and n2 is"."""
        if not self.sides:
            return "Every link is"
        if len(self.sides) == 2:
            noun = "link" if len(self.links) == 1 else f"{len(self.links)} links"
            are = "is" if len(self.links) == 1 else "are"
            return f"The {noun} between {' and '.join(end.phrase for end in self.sides)} {are}"
        return f"The {self._describe_links(f' of {self.sides[0].phrase}')}"

    @property
    def isolation_phrase(self) -> str:
        """The start of a sentence about an isolated side: "n1 is isolated: its links to n2 and n3 are"."""
        return f"{self.sides[0].phrase} is isolated: its {self._describe_links('')}"

    def _describe_links(self, owner: str) -> str:
        """Return "links<owner> to <far ends> are" for the first side; a cluster's far ends are clusters."""
        near, plural = self.sides[0], len(self.links) > 1
        ends = [link.b if link.a in near.names else link.a for link in self.links]
        if len(near.names) > 1:
            cluster_of = current_lab().fleet.topology.cluster_of
            ends = list(dict.fromkeys(cluster_of(end) or end for end in ends))
        return f"link{'s' if plural else ''}{owner} to {join_names(ends)} {'are' if plural else 'is'}"

    @property
    def consequence(self) -> str:
        """A sentence, with a leading space, on what the fault means for leaders and quorum; "" if nothing."""
        fleet = current_lab().fleet
        if any(end.name in fleet.topology.clusters for end in self.sides):
            return self._meta_consequence
        members = fetch_cluster_voters(fleet, self.sides[0].name) if len(self.sides) == 1 else ()
        if not members:
            return ""
        if len(members) - 1 > len(members) // 2:
            return " If it was a leader, the other servers elect a new one in 3 to 11 s."
        return " Neither side has a quorum, so JetStream accepts no writes."

    @property
    def _meta_consequence(self) -> str:
        """A sentence, with a leading space, on the clusters without a meta group quorum; "" if none.

        The meta group spans all clusters.
        """
        fleet = current_lab().fleet
        clustered = set(fleet.topology.meta_members)
        clusters = {
            name: members for name, members in fleet.topology.clusters.items() if clustered & set(members)
        }
        if len(clusters) < 2:
            return ""
        state_of, links = server_states(fleet), link_states(fleet)
        quorum = len(clustered) // 2 + 1
        minority = [
            cluster
            for cluster, members in clusters.items()
            if all(len(reachable_from(name, state_of, links) & clustered) < quorum for name in members)
        ]
        if not minority:
            return ""
        location = "" if len(minority) == len(clusters) else f" in {join_names(minority)}"
        return (
            " Clients can still use the streams in their own cluster, but streams cannot be created "
            f"or changed{location}, because that needs {quorum} of the {len(clustered)} servers."
        )

    @property
    def heal_command(self) -> str:
        """The `%natslab heal` command that restores these links."""
        return " ".join(["%natslab heal", *(end.name for end in self.sides)])

    def to_result(self, message: str) -> Text:
        """Return a Text with this message, whose JSON has each link's state under "wires"."""
        entries: list[dict[str, Any]] = [
            {"a": link.a, "b": link.b, "type": link.type, "state": link.state, "delay": link.delay}
            for link in self.links
        ]
        return Text(mark_varying("elected server", message), wires=entries)


def _change_links(
    action: str,
    servers: tuple[str, ...],
    isolate: str | None,
    change: Callable[[Link], Coroutine[Any, Any, None]],
    excluded: tuple[str, ...],
) -> LinkChange:
    """Apply `change` to the links between two servers or clusters, or to all of `isolate`.

    Returns a LinkChange with the changed links. `excluded` lists the link states that it does not apply to.
    Raises CommandError unless exactly one of the two forms is given.
    """
    lab = current_lab()
    if isolate is not None and servers:
        raise CommandError(
            f"--isolate {isolate} already selects every link to {isolate}, so it cannot be combined with "
            f"{join_names(servers)}.",
            "Use either --isolate or two server names.",
        )
    if isolate is None and len(servers) != 2:
        suffix = " 80ms" if action == "delay" else ""
        raise CommandError(
            f"`{action}` needs two servers{' and a duration' if suffix else ''}.",
            f"For example: %natslab {action} n1 n2{suffix}. To select all of one server's links, use "
            f"--isolate n1{suffix}",
        )
    sides = [resolve_link_end(spec, lab) for spec in (servers if isolate is None else (isolate,))]
    changed = lab.change(change, excluded, *(end.name for end in sides))
    return LinkChange([lab.fleet.link(a, b) for a, b in changed], sides)
