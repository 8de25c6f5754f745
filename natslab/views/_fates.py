"""Why a client is absent, in the same words for every view."""

from __future__ import annotations

from natslab.views._contract import ViewState


def find_fate(state: ViewState, client: str) -> str:
    """Return what happened to a client or its program, such as "killed" or "exited"; "" if it is present."""
    absent = state.observed.context.absent if state.observed else {}
    return (
        "killed"
        if absent.get(client) == "killed"
        else absent.get(state.ledger.names.find_program(client), "")
    )
