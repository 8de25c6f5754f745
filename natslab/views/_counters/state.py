"""What is known of an attached NATS's JetStream: the counters of its newest round of reports."""

from __future__ import annotations

from collections.abc import Sequence
from fnmatch import fnmatchcase
from typing import TypeVar

import msgspec

from natslab._util.text import lasting
from natslab.tape.counters import CONSUMER, SCRAPE, STREAM, Consumer, Scrape, Stream, own, parent
from natslab.tape.event import Event, Snap
from natslab.tape.overview import Finding, Overview
from natslab.views._contract import ViewState, fold_common

ROUNDS = 120  # whose ends are remembered; more than a player looks ahead

T = TypeVar("T")


class State(ViewState, kw_only=True):
    """Streams and consumers by their whole names."""

    streams: dict[str, Stream] = {}
    consumers: dict[str, Consumer] = {}
    scrape: Scrape = msgspec.field(default_factory=Scrape)
    troubles: dict[str, Finding] = {}  # the doctor's most urgent finding, by stream or consumer
    rounds: list[int] = []  # the events that ended them
    with_consumers: bool = False
    # A round counts when it is whole: a position is read against its stream's end. None: gone.
    next_streams: dict[str, Stream | None] = {}
    next_consumers: dict[str, Consumer | None] = {}

    def where(self, stream: str) -> str:
        """Account and domain of a stream, unless lines run there."""
        return "" if parent(stream) == self.scrape.home else f"in {parent(stream)}"

    def since(self, time: int) -> str:
        """How long before the newest report that was."""
        seconds = max(0, self.scrape.at - time)
        if seconds >= 2 * 86400:
            return f"{seconds // 86400} days"
        return lasting(seconds, hours=True) if seconds >= 10 else f"{seconds} s"

    def chosen(self) -> list[Consumer]:
        """The consumers that `of` means, as a stream and then consumers of it."""
        if not self.of:
            return list(self.consumers.values())
        return [
            one
            for name, one in self.consumers.items()
            if named(parent(name), self.of[:1]) and named(own(name), self.of[1:])
        ]


def named(name: str, words: Sequence[str]) -> bool:
    """Whether one of the words means it, by its own name or the whole one; no word means all."""
    return not words or any(
        fnmatchcase(name if "." in word else own(name), word.replace("[", "[[]")) for word in words
    )


def fold(state: State, event: Event) -> None:
    """Take in one event."""
    fold_common(state, event)
    if not isinstance(event, Snap):
        return
    data = event.data
    if event.what == STREAM:
        state.next_streams[data["name"]] = None if "gone" in data else msgspec.convert(data, Stream)
    elif event.what == CONSUMER and state.with_consumers and named(parent(data["name"]), state.of):
        state.next_consumers[data["name"]] = None if "gone" in data else msgspec.convert(data, Consumer)
    elif event.what == "overview":
        troubles = msgspec.convert(data, Overview).troubles
        state.troubles = {finding.path: finding for finding in reversed(troubles) if finding.path}
    elif event.what == SCRAPE:
        state.scrape, state.rounds = msgspec.convert(data, Scrape), [*state.rounds[-ROUNDS:], event.n]
        _commit(state.next_streams, state.streams)
        _commit(state.next_consumers, state.consumers)


def _commit(changes: dict[str, T | None], table: dict[str, T]) -> None:
    for name, one in changes.items():
        if one is None:
            table.pop(name, None)
        else:
            table[name] = one
    changes.clear()
