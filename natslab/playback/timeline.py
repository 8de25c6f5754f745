"""A view's timeline: bars for publishes, ticks for deliveries, signs for faults and bands for leaders."""

from __future__ import annotations

import weakref
from typing import Any

from natslab.tape.event import Ack, Conn, Deliver, Drop, Leader, Link, Many, Mark, Pub, Raft, Server
from natslab.tape.observations.faults import SEVERED
from natslab.tape.tape import Tape

BINS = 280  # bars on the timeline
MAX_GROUPS = 400  # RAFT groups whose leaders are kept
MAX_TERMS = 60  # leader bands per group
MERGE_WINDOW = 0.25  # seconds within which changes of several links share a sign
_LINK_GLYPHS = {"cut": "┇", "held": "┆", "delayed": "…", "open": "="}
_SHOWN_EVENTS = frozenset((Pub, Many, Deliver, Ack, Drop, Raft, Leader, Link, Server, Conn, Mark))

_shared: weakref.WeakKeyDictionary[Tape, Timeline] = weakref.WeakKeyDictionary()


def shared_timeline(tape: Tape) -> Timeline:
    """Return the timeline that the live views of `tape` share, so that each event is read only once.

    Update it only on natslab's loop. It does not keep the tape alive. After the tape has dropped old events,
    a new timeline is returned, which begins where playback now begins.
    """
    timeline = _shared.get(tape)
    if timeline is None or timeline.first != tape.first:
        timeline = _shared[tape] = Timeline(weakref.proxy(tape))
    return timeline


class Timeline:
    """The timeline of one tape, built incrementally: each `update` reads only the new events."""

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self.first = self._n = tape.first  # it begins after this event
        before = tape.between(self._n - 1, self._n)
        self._t0 = before[0].t if before else 0.0
        self._bars: list[list[float]] = []  # n, t, count
        self._ticks: list[list[float]] = []  # n, t of deliveries, acks, drops and RAFT activity
        self._signs: list[dict[str, Any]] = []
        self._states: dict[str, str] = {}  # state of each server
        self._links: dict[tuple[str, str], str] = {}  # state of each link
        self._changed: list[tuple[str, str]] = []  # links of the newest sign
        self._bands: dict[str, list[dict[str, Any]]] = {}  # group -> bands
        self._t1 = 0.0
        self._positions: dict[int, int] = {}  # of signs and bands, once they are final

    def update(self, group: str = "", to: int | None = None) -> dict[str, Any]:
        """Read the new events up to `to` (by default all), and return the "track" message for the renderer.

        It includes the leader bands of the RAFT group `group`. It consists of plain JSON values, and later
        updates do not change it.
        """
        tape = self._tape
        head, now = (tape.head, tape.now()) if to is None else (to, self._t0)
        for event in tape.between(self._n, head):
            self._n = event.n
            if event.t > self._t1:
                self._t1 = event.t
            if type(event) not in _SHOWN_EVENTS:
                continue
            if isinstance(event, Pub):
                self._add_bar(event.n, event.t, 1)
            elif isinstance(event, Many) and event.way == "pub":
                self._add_bar(event.n, event.t, event.count)
            elif isinstance(event, (Deliver, Ack, Drop)):
                self._add_tick(event.n, event.t)
            elif isinstance(event, Raft):
                if event.entries or event.what in ("vote", "voted"):
                    self._add_tick(event.n, event.t)
            elif isinstance(event, Leader):
                self._add_leader(event)
            elif isinstance(event, Link):
                self._add_link_change(event)
            elif isinstance(event, Server) and event.state in ("down", "frozen", "up"):
                self._add_server_change(event)
            elif isinstance(event, Conn) and event.why == SEVERED:
                self._add_sign(event.n, event.t, "✕", f"{event.client} is killed", event.client)
            elif isinstance(event, Mark) and event.what in ("check", "bet"):
                self._add_sign(event.n, event.t, "✓" if event.what == "check" else "?", event.text)
        while len(self._bars) > 2 * BINS:
            pairs = (self._bars[i : i + 2] for i in range(0, len(self._bars), 2))
            self._bars = [[*pair[-1][:2], sum(bar[2] for bar in pair)] for pair in pairs]
        while len(self._ticks) > 2 * BINS:
            self._ticks = self._ticks[1::2]
        bands = [band | {"n": self._locate(band["n"])} for band in self._bands.get(group, [])]
        elected = [
            {"n": b["n"], "t": b["t0"], "glyph": "◎", "text": b["text"], "name": ""} for b in bands[1:]
        ]
        signs = [sign | {"n": self._locate(sign["n"])} for sign in self._signs]
        if elected:
            signs = sorted([*signs, *elected], key=lambda s: (s["t"], s["n"]))
        return {
            "op": "track", "n0": tape.first, "head": head,
            "t0": round(self._t0, 3), "t1": round(max(self._t1, now), 3),
            "pubs": self._bars[:], "beats": self._ticks[:],
            "signs": signs, "bands": bands,
        }  # fmt: skip

    def _locate(self, n: int) -> int:
        """Return the position at which views show event `n`."""
        order = self._tape.order
        position = self._positions.get(n) or int(order.locate(n))
        if max(n, position) <= order.final:
            self._positions[n] = position
        return position

    def _add_leader(self, event: Leader) -> None:
        """End the group's current leader band if the leader or term changed, and start the new leader's.

        An event without a leader starts none. Groups beyond MAX_GROUPS are ignored, and each keeps its last
        MAX_TERMS bands.
        """
        bands = self._bands.get(event.group)
        if bands is None:
            if len(self._bands) >= MAX_GROUPS:
                return
            bands = self._bands[event.group] = []
        if bands and "t1" not in bands[-1]:
            if bands[-1]["name"] == event.leader and event.term in (0, bands[-1]["term"]):
                return
            bands[-1]["t1"] = round(event.t, 3)
        if event.leader:
            term = f", term {event.term}" if event.term else ""
            bands.append({
                "n": event.n, "t0": round(event.t, 3), "name": event.leader[:20], "term": event.term,
                "text": f"{event.leader[:20]} is the leader{term}",
            })  # fmt: skip
            del bands[:-MAX_TERMS]

    def _add_server_change(self, event: Server) -> None:
        """Add a sign for a server's new state, except for the start of a lab."""
        before, self._states[event.name] = self._states.get(event.name), event.state
        if event.state == "up" and not (before or self.first or self._bars):
            return
        if event.state == "down":
            self._end_leadership(event)
        glyph = {"down": "✕", "frozen": "‖", "up": "▶" if before == "frozen" else "↑"}[event.state]
        self._add_sign(event.n, event.t, glyph, f"{event.name} is {event.state}", event.name)

    def _end_leadership(self, event: Server) -> None:
        """End the leader bands of a server that went down, which is seconds before its peers notice."""
        for bands in self._bands.values():
            if bands and bands[-1]["name"] == event.name[:20]:
                bands[-1].setdefault("t1", round(event.t, 3))

    def _add_link_change(self, event: Link) -> None:
        """Record a link's state, and add a sign if it was cut, held, delayed or healed.

        Like changes within MERGE_WINDOW share one sign. A removed link is forgotten, without a sign.
        """
        pair = (event.a, event.b)
        before = self._links.get(pair, "open")
        if event.state == "removed":
            self._links.pop(pair, None)
            return
        self._links[pair] = event.state
        if event.state == before:
            return
        glyph = _LINK_GLYPHS[event.state]
        last = self._signs[-1] if self._signs else None
        if last and last["glyph"] == glyph and self._changed and event.t - last["t"] < MERGE_WINDOW:
            self._changed.append(pair)
            self._signs.pop()
        else:
            self._changed = [pair]
        common = sorted(set.intersection(*(set(p) for p in self._changed)))
        count = len(self._changed)
        name = "–".join(pair) if count == 1 else common[0] if common else f"{count} links"
        status = {"cut": "cut", "held": "held", "delayed": "delayed", "open": "healed"}[event.state]
        text = f"the link {name} is {status}" if count == 1 else f"the links to {name} are {status}"
        if count > 1 and not common:
            text = f"{name} are {status}"
        self._add_sign(event.n, event.t, glyph, text, name)

    def _add_bar(self, n: int, t: float, count: int) -> None:
        """Add `count` publishes at event `n` and time `t`, to the last bar if that is under 20 ms old."""
        if self._bars and t - self._bars[-1][1] < 0.02:
            self._bars[-1] = [n, self._bars[-1][1], self._bars[-1][2] + count]
        else:
            self._bars.append([n, round(t, 3), count])

    def _add_tick(self, n: int, t: float) -> None:
        """Add a tick at event `n` and time `t`, or extend the last tick if that is under 100 ms old."""
        if self._ticks and t - self._ticks[-1][1] < 0.1:
            self._ticks[-1] = [n, self._ticks[-1][1]]
        else:
            self._ticks.append([n, round(t, 3)])

    def _add_sign(self, n: int, t: float, glyph: str, text: str, name: str = "") -> None:
        """Add a sign at event `n` and time `t`, keeping the newest 60."""
        self._signs.append({"n": n, "t": round(t, 3), "glyph": glyph, "text": text[:80], "name": name[:20]})
        del self._signs[:-60]
