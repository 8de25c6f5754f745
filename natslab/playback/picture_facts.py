"""The statement and the figures of a picture, by which two runs of its experiment are compared."""

from __future__ import annotations

import re
from dataclasses import dataclass, field

from natslab.playback.player import Player
from natslab.tape.event import Sub
from natslab.tape.ledger.records import Consumer, Ledger
from natslab.tape.order import Position

ACK_FLOOR = "ack floor"  # begins the names of the only figures that are sequence numbers, and not counts
#: By view, the numbers in its headline that elections, random shares or measurements decide.
_VARYING = {
    **dict.fromkeys(("raft", "topology"), r"(?<=[a-z-])\d+|(?i:term|entry|up to|by) \(?\d+|\d+ entr\w+"),
    **dict.fromkeys(("queue", "latency", "slow"), r"[\d.]"),
}
_DURATION = re.compile(r"[\d.]+\s[µm]?s\b")
_LOG_VIEWS = frozenset(("sequence", "events"))  # they have no state but their latest entry
_POLLED_VIEWS = frozenset(("overview", "servers", "trust"))  # they have no data until someone opens them


@dataclass(frozen=True)
class PictureFacts:
    """The sentences and figures of a view at one moment.

    Attributes
    ----------
    headline, note: its sentences in a lesson's pane, which may be about a recent event; "" without any.
    summary: its sentence about its state, which can be compared with that of another run.
    gist: the summary without what chance decides.
    is_about_event: an event has replaced the view's own headline.
    event_time: when that event happened, in tape seconds; otherwise None.
    figures: those of its streams or consumers, by name.
    shows_messages: the view draws messages, and not only servers and links.
    """

    headline: str = ""
    note: str = ""
    summary: str = ""
    gist: str = ""
    figures: dict[str, int] = field(default_factory=dict)
    is_about_event: bool = False
    event_time: float | None = None
    shows_messages: bool = True


def read_facts(player: Player, n: int, *, is_detailed: bool = False) -> PictureFacts:
    """Return the facts of a built-in view right after event `n`."""
    if player.name in _LOG_VIEWS | _POLLED_VIEWS:
        return PictureFacts()
    state, scene = player.at(Position(n)), player.scene(Position(n), detail=is_detailed)
    headline, note = scene.headline, "".join(text for text, _ in scene.note)
    summary = player.view.describe(state)[0]
    ledger: Ledger = state.ledger
    figures = _read_consumers(ledger) if player.name == "acks" else {}
    for name, stream in ledger.streams.items():
        if name in player.filters or (player.name == "stream" and not player.filters):
            figures[f"message count of {name}"] = stream.messages
            for consumer in ledger.of_stream(name) if player.name == "stream" else ():
                figures |= _read_backlog(ledger, consumer, consumer.key)
    gist, is_about_event = _remove_chance(summary, player, n), player.describe(Position(n))[0] != summary
    event = state.observed.find_headline() if is_about_event and state.observed else None
    return PictureFacts(
        headline, note, summary, gist, figures, is_about_event, event and event.t, player.name != "topology"
    )


def _remove_chance(headline: str, player: Player, n: int) -> str:
    """Return a headline without durations and members of queue groups, and without numbers that vary."""
    events = player.tape.between(player.tape.first, n)
    members = {event.client for event in events if isinstance(event, Sub) and event.queue}
    text = re.sub(r"[\w#-]+", lambda word: "" if word[0] in members else word[0], _DURATION.sub("", headline))
    return re.sub(_VARYING[player.name], "", text) if player.name in _VARYING else text


def _read_consumers(ledger: Ledger) -> dict[str, int]:
    figures = {}
    for consumer in ledger.consumers.values():
        if ledger.covers(consumer.stream, consumer.name):
            name = consumer.name if ledger.of else consumer.key
            figures[f"{ACK_FLOOR} of {name}"] = consumer.floor
            figures[f"ack pending count of {name}"] = ledger.count_unacked(consumer)
            figures |= _read_backlog(ledger, consumer, name)
    return figures


def _read_backlog(ledger: Ledger, consumer: Consumer, name: str) -> dict[str, int]:
    undelivered = ledger.find_undelivered(consumer)
    return {} if undelivered is None else {f"undelivered count of {name}": undelivered}
