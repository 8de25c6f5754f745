"""The state of the overview: the doctor's newest report on the tape."""

from __future__ import annotations

import msgspec
from msgspec.structs import replace

from natslab.tape.event import Event, Snap
from natslab.tape.overview import Finding, Node, Overview
from natslab.views._contract import ViewState, fold_common
from natslab.views._findings import format_rule

MAX_ROWS = 5  # findings that are drawn
MAX_LISTED = 200  # findings in the table
_AWAY = ("down", "frozen")


class State(ViewState, kw_only=True):
    """The doctor's newest report, or None before the first."""

    overview: Overview | None = None
    resolved: list[Finding] = []  # the problems that the latest change of the findings has ended

    @property
    def unreported(self) -> list[str]:
        """The lab's running servers that `overview` does not mention, such as one that is cut off."""
        if self.overview is None or self.is_attached or not self.overview.servers:
            return []
        known = {*(node.name for node in self.overview.servers), *self.overview.unreached}
        return [name for name, status in self.servers.items() if status not in _AWAY and name not in known]

    @property
    def current(self) -> Overview | None:
        """`overview` with what the lab knows better than any poll.

        Its stopped and frozen servers are not up, and the check is incomplete if a running one is missing.
        """
        overview = self.overview
        if overview is None or self.is_attached or not overview.servers:
            return overview
        away = [name for name, status in self.servers.items() if status in _AWAY]
        nodes = {node.name: node for node in overview.servers}
        nodes |= {name: replace(nodes.get(name) or Node(name), up=False) for name in away}
        if unreported := self.unreported:
            overview = replace(overview, complete=False, unreached=[*overview.unreached, *unreported])
        return replace(overview, servers=list(nodes.values())) if away else overview

    @property
    def findings(self) -> list[Finding]:
        """The findings whose name, server, account or rule passes the view's filter, most urgent first."""
        unfiltered = self.overview.findings if self.overview else []
        return [
            f
            for f in unfiltered
            if not self.of or {f.name, f.server, f.account, f.rule, format_rule(f.rule)} & set(self.of)
        ]


def start(of: tuple[str, ...]) -> State:
    """Return an empty state filtered to the names, servers, accounts or rules in `of`; () shows all."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event, keeping the newest overview snapshot."""
    fold_common(state, event)
    if isinstance(event, Snap) and event.what == "overview":
        before = {(f.name, f.level): f for f in state.findings}
        state.overview = msgspec.convert(event.data, Overview)
        if (now := {(f.name, f.level) for f in state.findings}) != before.keys():
            names = {name for name, _ in now}
            state.resolved = [f for f in before.values() if f.level == "trouble" and f.name not in names][:2]
