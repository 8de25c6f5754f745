"""The state of the counter-based views: an attached NATS's JetStream counters from the latest poll."""

from __future__ import annotations

from collections.abc import Sequence
from fnmatch import fnmatchcase
from typing import TypeVar

import msgspec

from natslab._util.text import format_elapsed
from natslab.tape.counters import CONSUMER, SCRAPE, STREAM, Consumer, Scrape, Stream, base_name, parent_name
from natslab.tape.event import Event, Snap
from natslab.tape.overview import Finding, Overview
from natslab.views._contract import ViewState, fold_common

MAX_ROUNDS = 120  # polling rounds remembered; more than a player looks ahead

T = TypeVar("T")


class State(ViewState, kw_only=True):
    """The counters of streams and consumers, keyed by their full dotted names."""

    streams: dict[str, Stream] = {}
    consumers: dict[str, Consumer] = {}
    scrape: Scrape = msgspec.field(default_factory=Scrape)
    problems: dict[str, Finding] = {}  # the doctor's most urgent finding, by stream or consumer
    rounds: list[int] = []  # numbers of the events that ended each polling round
    with_consumers: bool = False
    # Changes are staged until their round is complete, because a consumer's position is compared with its
    # stream's last sequence. None means deleted.
    next_streams: dict[str, Stream | None] = {}
    next_consumers: dict[str, Consumer | None] = {}

    def where(self, stream: str) -> str:
        """Return "in ACCOUNT[.DOMAIN]" for a full stream name, or "" if commands run in that account."""
        return "" if parent_name(stream) == self.scrape.home else f"in {parent_name(stream)}"

    def since(self, time: int) -> str:
        """Return the time from `time` (Unix seconds) to the latest report as text, e.g. "5 s" or "3 days"."""
        seconds = max(0, self.scrape.at - time)
        if seconds >= 2 * 86400:
            return f"{seconds // 86400} days"
        return format_elapsed(seconds, hours=True) if seconds >= 10 else f"{seconds} s"

    def chosen(self) -> list[Consumer]:
        """Return the consumers that match the view's filters: a stream, then names of its consumers."""
        if not self.of:
            return list(self.consumers.values())
        return [
            consumer
            for name, consumer in self.consumers.items()
            if matches_name(parent_name(name), self.of[:1]) and matches_name(base_name(name), self.of[1:])
        ]


def matches_name(name: str, patterns: Sequence[str]) -> bool:
    """Return whether any glob pattern matches the dotted `name`; True if there are no patterns.

    A pattern with a dot is matched against the full name, any other against its last part.
    """
    return not patterns or any(
        fnmatchcase(name if "." in pattern else base_name(name), pattern.replace("[", "[[]"))
        for pattern in patterns
    )


def count_vacant(stream: Stream) -> int:
    """Return how many sequences between a stream's first and last message have no message."""
    return stream.messages and stream.last_seq - stream.first_seq + 1 - stream.messages


def fold(state: State, event: Event) -> None:
    """Apply an event to the state in place: the shared fields, the doctor's findings or a counter report.

    Stream and consumer reports are staged. The event that ends their polling round commits them, and is
    recorded in `scrape` and `rounds`.
    """
    fold_common(state, event)
    if not isinstance(event, Snap):
        return
    data = event.data
    if event.what == STREAM:
        state.next_streams[data["name"]] = None if "gone" in data else msgspec.convert(data, Stream)
    elif (
        event.what == CONSUMER and state.with_consumers and matches_name(parent_name(data["name"]), state.of)
    ):
        state.next_consumers[data["name"]] = None if "gone" in data else msgspec.convert(data, Consumer)
    elif event.what == "overview":
        problems = msgspec.convert(data, Overview).problems
        state.problems = {finding.path: finding for finding in reversed(problems) if finding.path}
    elif event.what == SCRAPE:
        state.scrape, state.rounds = msgspec.convert(data, Scrape), [*state.rounds[-MAX_ROUNDS:], event.n]
        _commit(state.next_streams, state.streams)
        _commit(state.next_consumers, state.consumers)


def _commit(changes: dict[str, T | None], table: dict[str, T]) -> None:
    """Apply the staged `changes` to `table`, where None deletes the entry, then clear `changes`."""
    for name, entity in changes.items():
        if entity is None:
            table.pop(name, None)
        else:
            table[name] = entity
    changes.clear()
