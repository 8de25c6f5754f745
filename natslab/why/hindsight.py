"""Collect the findings that need a whole tape, because no single event shows them."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from natslab.why import buckets, core, replicas, settings, work
from natslab.why.accounting import Accounting
from natslab.why.consumers import ConsumerFates
from natslab.why.history import BUCKETS, Finding, History
from natslab.why.streams import list_used


def find_waits(history: History, name: str, seq: int) -> Iterator[Finding]:
    """Yield, for each consumer of the stream `name` that has yet to deliver message `seq`, the reason."""
    for stream in list_used(history):
        for consumer in stream.consumers if stream.name == name and not name.startswith(BUCKETS) else ():
            yield from (replace(f, consumer=consumer) for f in ConsumerFates(stream, consumer).find_wait(seq))


def find_in_hindsight(history: History) -> Iterator[Finding]:
    """Yield the findings about core messages, and about each stream that was used."""
    yield from core.find_copies(history)
    yield from core.find_shares(history)
    yield from core.find_near_misses(history)
    yield from replicas.find_all(history)
    yield from settings.find_all(history)
    yield from work.find_all(history)
    accounting = Accounting(history)
    yield from accounting.findings
    for stream in accounting.used.values():
        if stream.name.startswith("KV_"):
            yield from buckets.find_all(stream)
        elif not stream.name.startswith(BUCKETS):
            for name in stream.consumers:
                yield from (replace(each, consumer=name) for each in ConsumerFates(stream, name).find_all())
            yield from stream.find_all()
