"""The JetStream views of an attached NATS, drawn from counters alone.

In a lab these views draw individual messages. Here no message is read and there may be thousands of
consumers, so the views share one state and one layout. Each is a function from the state to a Sheet of
ranked rows.

    state.streams["SHOP.ORDERS"]              see natslab/tape/counters.py
    state.consumers["SHOP.ORDERS.billing"]    only those that the view needs
"""

from __future__ import annotations

from collections.abc import Callable

from natslab.drawing.scene import Scene
from natslab.drawing.text import first_fitting, sanitize_text, short_name
from natslab.views._contract import Table, blank_scene, load_view
from natslab.views._counters import consumers, mirrors, picture, raft, state, streams
from natslab.views._counters.sheet import Sheet

SHEETS: dict[str, Callable[[state.State], Sheet]] = {
    "stream": streams.stream_sheet,
    "kv": streams.kv_sheet,
    "objects": streams.objects_sheet,
    "acks": consumers.acks_sheet,
    "deadletters": consumers.deadletters_sheet,
    "mirrors": mirrors.mirrors_sheet,
    "raft": raft.raft_sheet,
}


class CounterView:
    """A counter-based substitute for the view module `name`; it implements the view contract."""

    SOURCES = "from counters; no messages are read"
    State = state.State
    fold = staticmethod(state.fold)

    def __init__(self, name: str) -> None:
        self.name = name
        self.TITLE: str = load_view(name).TITLE

    def start(self, of: tuple[str, ...]) -> state.State:
        """Return an empty state, which tracks consumers only if this view needs them.

        Filters work as in a lab, but may also use `*` and an account prefix.
        """
        with_consumers = self.name in ("acks", "deadletters", "raft") or (self.name == "stream" and bool(of))
        return state.State(of=of, with_consumers=with_consumers)

    def stops(self, state: state.State) -> list[tuple[int, bool]]:
        """Return (event number, True) for the end of each recent polling round."""
        return [(n, True) for n in state.rounds]

    def describe(self, state: state.State) -> tuple[str, str]:
        """Return the headline, and a note on what counters cannot show."""
        sheet = self._build_sheet(state)
        return sheet.sentence, sheet.note

    def table(self, state: state.State) -> Table:
        """Return the view's table, which lists more rows than the scene draws."""
        return self._build_sheet(state).table()

    def draw(self, report_state: state.State) -> Scene:
        """Return the scene: the headline and the highest-ranked rows."""
        sheet = self._build_sheet(report_state)
        scene = blank_scene(report_state, self.name, self.TITLE, self.SOURCES, sheet.sentence, sheet.note)
        scene.width = report_state.width
        picture.draw(scene, sheet, report_state.scrape.gaps if sheet.rows else [])
        return scene

    def _build_sheet(self, state: state.State) -> Sheet:
        """Return this view's sheet; missing reports or a doctor's finding replace its headline.

        Until the first polling round ends, the sheet has only a placeholder headline.
        """
        if not state.rounds:
            return Sheet("Waiting for the first reports from the servers.")
        sheet = SHEETS[self.name](state)
        if not sheet.rows:
            sheet.note = next(iter(state.scrape.gaps), sheet.note)
            if not state.scrape.complete:
                sheet.sentence = "The servers have not reported anything that this view can show."
        elif not state.scrape.complete:
            sheet.sentence = "Some server reports are missing, so this is the last reported state."
        elif (first := next((row for row in sheet.rows if row.alarm), None)) and first.finding:
            name = short_name(first.name)
            sheet.sentence = first_fitting(
                f"{name}: {sanitize_text(first.finding)}", f"{name}: {first.detail}."
            )
        return sheet
