"""The mirrors sheet built from counters: each copy's lag and the age of its newest message."""

from __future__ import annotations

from typing import NamedTuple

from natslab._util.text import format_int, pluralize
from natslab.drawing.text import short_name
from natslab.tape.counters import Origin, Stream, base_name, parent_name
from natslab.views._counters.sheet import KEPT, LACKING, Row, Sheet, empty_sheet, join_parts
from natslab.views._counters.state import State, count_vacant, matches_name
from natslab.views._counts import Count


class Link(NamedTuple):
    """A mirroring or sourcing stream (`copy`) and its origin at index `number`.

    `upstream` is the origin stream's own report, or None if it was not reported.
    """

    copy: Stream
    number: int
    origin: Origin
    upstream: Stream | None

    @property
    def target_seq(self) -> int | None:
        """The origin's last sequence, for an unfiltered mirror whose origin has a leader; else None."""
        exact = self.origin.mirror and not self.origin.filters
        return self.upstream.last_seq if exact and self.upstream and self.upstream.leader else None

    @property
    def behind(self) -> Count:
        """The number of messages by which the copy trails its origin.

        Over a slow link the server reports a `lag` of 0, so the last sequences are compared too if possible.
        """
        if self.target_seq is None or self.upstream is None:
            return Count(self.origin.lag)
        if self.copy.last_seq < self.upstream.first_seq:
            return Count(max(self.origin.lag, self.upstream.messages))
        vacant = count_vacant(self.upstream)  # any of them may lie ahead of the copy
        ahead = self.target_seq - self.copy.last_seq - vacant
        return Count(ahead, not vacant) if ahead > self.origin.lag else Count(self.origin.lag)


def mirrors_sheet(state: State) -> Sheet:
    """Return the sheet of the mirrors view: one row for each origin of each mirror or sourcing stream.

    A row is included if the filters match the copy or the origin. The most urgent comes first.
    """
    links = [
        Link(copy, i, origin, state.streams.get(origin.name))
        for copy in state.streams.values()
        for i, origin in enumerate(copy.origins)
        if matches_name(copy.name, state.of) or matches_name(origin.name or origin.stream, state.of)
    ]
    if not links:
        return empty_sheet("mirror or source", state.of)
    first, count = (
        min(links, key=lambda link: _urgency(state, link)),
        sum(link.origin.mirror for link in links),
    )
    copy, origin = short_name(base_name(first.copy.name)), short_name(first.origin.stream)
    if not first.copy.leader:
        headline = f"No leader is responding for {copy}, so its current position is unknown."
    elif first.origin.error:
        headline = f"{copy} is not receiving messages from {origin}."
    else:
        headline = (
            f"{copy} is {first.behind.format('message')} behind {origin}."
            if first.behind.n
            else "No mirror or source reports any lag."
        )
    sheet = Sheet(
        headline,
        "Over a slow link a copy may report no lag. The age of its newest message is a better measure.",
    )
    sheet.total = join_parts(pluralize(count, "mirror"), pluralize(len(links) - count, "source"))
    sheet.legend = {KEPT: "stored in the copy", LACKING: "not copied yet"}
    sheet.add_ranked(links, lambda link: _urgency(state, link), lambda link: _link_row(state, link))
    return sheet


def _urgency(state: State, link: Link) -> tuple[bool, bool, bool, int, str]:
    """Return a link's sort key: leaderless first, then failing, with a finding, furthest behind."""
    healthy = link.copy.name not in state.problems
    return bool(link.copy.leader), not link.origin.error, healthy, -link.behind.n, link.copy.name


def _link_row(state: State, link: Link) -> Row:
    """Return a link's row: a bar of copied and missing messages, the lag and the newest copy's age."""
    copy, origin = link.copy, link.origin
    same_account = parent_name(origin.name) == parent_name(copy.name)
    origin_name = origin.stream if same_account else origin.name or f"imported {origin.stream}"
    kind = join_parts(state.where(copy.name), f"{'mirrors' if origin.mirror else 'sources'} {origin_name}")
    row = Row(f"link/{copy.name}/{link.number}", base_name(copy.name), kind, alarm=bool(origin.error))
    row.bar = [(copy.messages, KEPT), (link.behind.n, LACKING)]
    kept = (
        f"at seq {format_int(copy.last_seq)}"
        if origin.mirror
        else f"stores {format_int(copy.messages)} in total"
    )
    row.left = origin.error or join_parts(kept, origin.filters and f"filter {' '.join(origin.filters)}")
    if link.upstream and link.upstream.leader:
        row.detail = f"origin at seq {format_int(link.upstream.last_seq)}"
    else:
        row.detail = "origin not reported"
    no_lag = "no lag reported" if link.target_seq != copy.last_seq else "caught up"
    row.figure = (
        "not copying" if origin.error else f"{link.behind.format()} behind" if link.behind.n else no_lag
    )
    if copy.messages:  # a mirror keeps the original timestamp; a source sets a new one
        age = state.since(copy.last_ts)
        row.timed = f"newest message is {age} old" if origin.mirror else f"last stored {age} ago"
    return row.annotate(state, copy)
