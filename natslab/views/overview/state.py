"""What the overview knows: the newest verdict on the tape."""

from __future__ import annotations

import msgspec

from natslab.tape.event import Event, Snap
from natslab.tape.overview import Finding, Overview
from natslab.views._contract import ViewState, fold_common

ROWS = 5  # findings that are drawn
LISTED = 200  # in the table


class State(ViewState, kw_only=True):
    """The state of the overview."""

    overview: Overview | None = None

    @property
    def findings(self) -> list[Finding]:
        """Those that the view is about."""
        every = self.overview.findings if self.overview else []
        return [f for f in every if not self.of or {f.name, f.server, f.account, f.rule} & set(self.of)]


def start(of: tuple[str, ...]) -> State:
    """Nothing is known yet."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Take in one event."""
    fold_common(state, event)
    if isinstance(event, Snap) and event.what == "overview":
        state.overview = msgspec.convert(event.data, Overview)
