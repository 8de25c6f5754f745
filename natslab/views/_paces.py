"""How long a consumer's workers take to ack a message, and which of them are slow."""

from __future__ import annotations

from statistics import median
from typing import NamedTuple

from natslab.tape.ledger.records import Consumer

MIN_ACKS = 3  # that a worker needs before it is compared with the others
SLOW_FACTOR, MIN_SLOW = 3, 0.02  # how many times longer than the others a slow worker takes; in seconds


class Pace(NamedTuple):
    """A worker's recent acks: their number, and the median seconds to each."""

    acks: int
    wait: float  # from the delivery
    work: float  # from the previous ack, if the message waited for that in a batch


def measure_paces(consumer: Consumer) -> dict[str, Pace]:
    """Return the pace of each client that the ledger saw ack its own deliveries, by its label."""
    spans: dict[str, list[tuple[float, float]]] = {}
    for cell in consumer.cells.values():
        last = cell.last if cell.label == "acked" else None
        if last and last.by and last.by == last.client and not last.inferred and 0 <= last.t <= last.ended:
            spans.setdefault(last.by, []).append((last.ended, last.t))
    paces = {}
    for label, times in spans.items():
        times.sort()
        works = (end - max(start, times[i - 1][0] if i else 0) for i, (end, start) in enumerate(times))
        paces[label] = Pace(len(times), median(end - start for end, start in times), median(works))
    return paces


def list_slow(paces: dict[str, Pace]) -> list[str]:
    """Return the workers that usually take several times as long to ack a message as most of the others."""
    paces = {label: pace for label, pace in paces.items() if pace.acks >= MIN_ACKS}
    if len(paces) < 2:
        return []
    _, wait, work = (SLOW_FACTOR * median(sorted(each)[:-1]) for each in zip(*paces.values(), strict=True))
    return [label for label, pace in paces.items() if pace.wait > wait and pace.work > max(MIN_SLOW, work)]
