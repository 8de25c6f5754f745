"""The statement and the figures of a picture, by which two runs of its experiment are compared."""

from __future__ import annotations

from dataclasses import dataclass

from natslab.playback.narration import Captioned
from natslab.playback.player import Player
from natslab.tape.ledger.records import Ledger

#: Their headlines have elected servers, random shares or measurements.
_VARYING_VIEWS = frozenset(("raft", "topology", "queue", "latency", "servers", "slow"))


@dataclass(frozen=True)
class PictureFacts:
    """A view's headline about its state, if any, and the figures of its streams or consumers by name."""

    headline: str
    figures: dict[str, int]
    varies: bool = False  # the headline can differ between two runs of the same code


def read_facts(player: Player, n: int) -> PictureFacts:
    """Return the facts of a built-in view right after event `n`."""
    position = Captioned(n)
    position.is_opening = True  # its state, and not the latest step
    headline = player.headline(position) if getattr(player.view, "DESCRIBES_STATE", True) else ""
    ledger: Ledger = player.at(position)._ledger
    figures = _read_consumers(ledger) if player.name == "acks" else {}
    for name, stream in ledger.streams.items():
        if name in player.filters or (player.name == "stream" and not player.filters):
            is_reported = stream.says_t >= stream.active
            figures[f"message count of {name}"] = stream.says if is_reported else stream.messages
    return PictureFacts(headline, figures, player.name in _VARYING_VIEWS)


def _read_consumers(ledger: Ledger) -> dict[str, int]:
    figures = {}
    for consumer in ledger.consumers.values():
        if ledger.covers(consumer.stream, consumer.name):
            name = consumer.name if ledger.of else consumer.key
            figures[f"ack floor of {name}"] = consumer.floor
            figures[f"ack pending count of {name}"] = ledger.count_unacked(consumer)
            if (undelivered := ledger.find_undelivered(consumer)) is not None:
                figures[f"undelivered count of {name}"] = undelivered
    return figures
