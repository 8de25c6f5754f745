"""Fill the note of a view that has a simple level, where the note has two lines."""

from __future__ import annotations

from collections.abc import Iterable

from natslab.drawing.scene import NARROW, WIDTH
from natslab.drawing.text import join_note, shorten, wrap_runs
from natslab.views._contract import ViewState


def fill_note(state: ViewState, sentences: Iterable[str]) -> str:
    """Return those sentences that fit in the note at the state's level, joined; the first is always kept."""
    if state.detail:
        return join_note(sentences)
    note = ""
    for sentence in filter(None, sentences):
        longer = f"{note} {sentence}".strip()
        is_whole = shorten(longer, WIDTH - 48, "t13") == longer  # a scene begins with the wide layout
        if not note or (is_whole and len(wrap_runs([(longer, "t12")], NARROW - 48, 3)) <= 2):
            note = longer
    return note
