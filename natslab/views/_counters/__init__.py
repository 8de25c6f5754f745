"""The JetStream views of an attached NATS, drawn from counters alone.

In a lab these views draw single messages. Here none is read, and there may be thousands of consumers: so
they share one state and one picture, and each is a function from the state to a sheet of ranked rows.

    state.streams["SHOP.ORDERS"]              see natslab/tape/counters.py
    state.consumers["SHOP.ORDERS.billing"]    those that the view is about
"""

from __future__ import annotations

from collections.abc import Callable

from natslab.drawing.scene import Scene
from natslab.drawing.text import fitting, plain, short_name
from natslab.views._contract import Table, blank, load
from natslab.views._counters import consumers, mirrors, picture, raft, state, streams
from natslab.views._counters.sheet import Sheet

SHEETS: dict[str, Callable[[state.State], Sheet]] = {
    "stream": streams.stream,
    "kv": streams.kv,
    "objects": streams.objects,
    "acks": consumers.acks,
    "deadletters": consumers.deadletters,
    "mirrors": mirrors.mirrors,
    "raft": raft.raft,
}


class CounterView:
    """Stands in for the module of the view `name`, by the same contract."""

    SOURCES = "seen in counters; no message is read"
    State = state.State
    fold = staticmethod(state.fold)

    def __init__(self, name: str) -> None:
        self.name = name
        self.TITLE: str = load(name).TITLE

    def start(self, of: tuple[str, ...]) -> state.State:
        """`of` as in a lab; a name may have a `*` in it, and its account before it."""
        wanted = self.name in ("acks", "deadletters", "raft") or (self.name == "stream" and bool(of))
        return state.State(of=of, with_consumers=wanted)

    def stops(self, known: state.State) -> list[tuple[int, bool]]:
        """A step goes from one round of reports to the next."""
        return [(n, True) for n in known.rounds]

    def describe(self, known: state.State) -> tuple[str, str]:
        """The sentence, and what counters cannot tell."""
        sheet = self._sheet(known)
        return sheet.sentence, sheet.note

    def table(self, known: state.State) -> Table:
        """More rows than the picture has room for."""
        return self._sheet(known).table()

    def draw(self, known: state.State) -> Scene:
        """The picture."""
        sheet = self._sheet(known)
        scene = blank(known, self.name, self.TITLE, self.SOURCES, sheet.sentence, sheet.note)
        scene.width = known.width
        picture.draw(scene, sheet, known.scrape.gaps if sheet.rows else [])
        return scene

    def _sheet(self, known: state.State) -> Sheet:
        if not known.rounds:
            return Sheet("The first reports are on their way.")
        sheet = SHEETS[self.name](known)
        if not sheet.rows:
            sheet.note = next(iter(known.scrape.gaps), sheet.note)
            if not known.scrape.complete:
                sheet.sentence = "There is no report to draw from."
        elif not known.scrape.complete:
            sheet.sentence = "Reports are missing: this is what was said last."
        elif (first := next((row for row in sheet.rows if row.alarm), None)) and first.finding:
            name = short_name(first.name, 24)
            sheet.sentence = fitting(f"{name}: {plain(first.finding)}", f"{name}: {first.more}.")
        return sheet
