"""Fill the note of a view that has a simple level, where the note has two lines."""

from __future__ import annotations

from collections.abc import Iterable

from natslab.drawing.scene import NARROW
from natslab.drawing.text import join_note, wrap_runs
from natslab.views._contract import ViewState


def fill_note(state: ViewState, sentences: Iterable[str]) -> str:
    """Return those sentences that fit in the note at the state's level, joined; the first is always kept."""
    if state.detail:
        return join_note(sentences)
    note = ""
    for sentence in filter(None, sentences):
        longer = f"{note} {sentence}".strip()
        if not note or len(wrap_runs([(longer, "t12")], NARROW - 48, 3)) <= 2:
            note = longer
    return note
