"""Compare the time for which a program may hold a message under a backlog with the consumer's ack wait."""

from __future__ import annotations

from typing import NamedTuple

from natslab._util.text import format_interval, pluralize
from natslab.tools.explorer.consumers import Consumers
from natslab.tools.explorer.tracker import Tracker

_WIDE = 0.25  # the share of the ack wait below which the exact figures are only noise


class Margin(NamedTuple):
    """A consumer's `ack_wait`, how many messages a copy takes at once, and its seconds for each."""

    consumer: str
    prefetch: int
    handling: float
    ack_wait: float

    @property
    def is_wide(self) -> bool:
        """Whether a full prefetch takes only a small share of the ack wait."""
        return self.prefetch * self.handling < _WIDE * self.ack_wait

    def describe(self) -> str:
        """Return a sentence on the margin, and advice if there is none."""
        start = f"Margin of {self.consumer}: a prefetch of {pluralize(self.prefetch, 'message')}"
        limit, handling = f"its ack_wait of {format_interval(self.ack_wait)}", float(f"{self.handling:.2g}")
        if self.is_wide:
            return f"{start} takes less than a quarter of {limit}."
        total = float(f"{self.prefetch * handling:.3g}")
        measured = f"{start}, at {format_interval(handling)} each, takes {format_interval(total)}"
        if total < self.ack_wait:
            return f"{measured} of {limit}."
        return (
            f"{measured}, which exceeds {limit}. Under a backlog, messages are redelivered while the program "
            "still holds them. Take fewer at once, raise ack_wait, or send in-progress acks."
        )


def find_margins(tracker: Tracker, consumers: Consumers) -> list[Margin]:
    """Return the margin of each consumer whose messages were acknowledged in a run."""
    margins = []
    for consumer, reading in tracker.consumers.items():
        config = consumers.infos.get(consumer, {}).get("config", {})
        if reading.settled and config.get("ack_wait"):
            limit = config.get("max_ack_pending", 0)
            prefetch = max(reading.prefetch, limit) if config.get("deliver_subject") else reading.prefetch
            name = (
                f"the consumer {consumer[1]}"
                if config.get("durable_name")
                else f"a consumer of {consumer[0]}"
            )
            prefetch = min(prefetch, limit) if limit > 0 else prefetch
            margins.append(Margin(name, prefetch, reading.busy / reading.settled, config["ack_wait"] / 1e9))
    return margins
