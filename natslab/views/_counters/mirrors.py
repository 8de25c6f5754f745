"""Mirrors and sources from counters: how far each copy is behind, and how old its newest message is."""

from __future__ import annotations

from typing import NamedTuple

from natslab._util.text import amount, count_of
from natslab.drawing.text import short_name
from natslab.tape.counters import Origin, Stream, own, parent
from natslab.views._counters.sheet import KEPT, LACKING, Row, Sheet, phrase, unreported
from natslab.views._counters.state import State, named


class Link(NamedTuple):
    """A copy and one of its origins; `upstream` is that stream, where it is reported too."""

    copy: Stream
    number: int
    origin: Origin
    upstream: Stream | None

    @property
    def end(self) -> int | None:
        """The origin's last sequence, if the copy is to reach just that."""
        same = self.origin.mirror and not self.origin.filters
        return self.upstream.last_seq if same and self.upstream and self.upstream.leader else None

    @property
    def behind(self) -> int:
        """`lag` says 0 behind a slow line, where the two ends still differ."""
        if self.end is None or self.upstream is None:
            return self.origin.lag
        return max(self.origin.lag, min(self.upstream.messages, self.end - self.copy.last_seq))


def mirrors(state: State) -> Sheet:
    """A row for each origin of each copy."""
    links = [
        Link(copy, i, origin, state.streams.get(origin.name))
        for copy in state.streams.values()
        for i, origin in enumerate(copy.origins)
        if named(copy.name, state.of) or named(origin.name or origin.stream, state.of)
    ]
    if not links:
        return unreported("mirror or source", state.of)
    first, count = (
        min(links, key=lambda link: _urgency(state, link)),
        sum(link.origin.mirror for link in links),
    )
    copy, origin = short_name(own(first.copy.name)), short_name(first.origin.stream)
    if not first.copy.leader:
        said = f"No leader answers for {copy}: how far it is now is not known."
    elif first.origin.error:
        said = f"{copy} copies nothing from {origin}."
    else:
        said = (
            f"{copy} is {amount(first.behind)} behind {origin}." if first.behind else "No copy reports a lag."
        )
    sheet = Sheet(
        said, "Behind a slow line a copy may report no lag: the age of its newest message tells more."
    )
    sheet.total = phrase(count_of(count, "mirror"), count_of(len(links) - count, "source"))
    sheet.legend = {KEPT: "kept by the copy", LACKING: "not copied yet"}
    sheet.rank(links, lambda link: _urgency(state, link), lambda link: _row(state, link))
    return sheet


def _urgency(state: State, link: Link) -> tuple[bool, bool, bool, int, str]:
    healthy = link.copy.name not in state.troubles
    return bool(link.copy.leader), not link.origin.error, healthy, -link.behind, link.copy.name


def _row(state: State, link: Link) -> Row:
    copy, origin = link.copy, link.origin
    near = parent(origin.name) == parent(copy.name)
    whose = origin.stream if near else origin.name or f"imported {origin.stream}"
    kind = phrase(state.where(copy.name), f"{'mirrors' if origin.mirror else 'sources'} {whose}")
    row = Row(f"link/{copy.name}/{link.number}", own(copy.name), kind, alarm=bool(origin.error))
    row.bar = [(copy.messages, KEPT), (link.behind, LACKING)]
    kept = f"at {amount(copy.last_seq)}" if origin.mirror else f"keeps {amount(copy.messages)} in all"
    row.left = origin.error or phrase(kept, origin.filters and f"takes {' '.join(origin.filters)}")
    if link.upstream and link.upstream.leader:
        row.more = f"origin at {amount(link.upstream.last_seq)}"
    else:
        row.more = "origin not seen"
    level = "no lag reported" if link.end != copy.last_seq else "caught up"
    row.figure = (
        "copies nothing" if origin.error else f"{amount(link.behind)} behind" if link.behind else level
    )
    if copy.messages:  # a mirror keeps the time of the original, a source takes its own
        age = state.since(copy.last_ts)
        row.timed = f"newest copy is {age} old" if origin.mirror else f"last stored {age} ago"
    return row.dated(state, copy)
