"""Collect the findings that need a whole tape, because no single event shows them."""

from __future__ import annotations

from collections.abc import Iterator

from natslab.tape.event import Ack, Snap
from natslab.tape.observations.observation import clip
from natslab.tape.observations.texts.kinds import SURPRISE
from natslab.why import buckets, copies, core, pulls, reads, replicas, requests, settings, streams
from natslab.why.consumers import ConsumerFates
from natslab.why.history import BUCKETS, Finding, History


def find_in_hindsight(history: History) -> Iterator[Finding]:
    """Yield the findings about core messages, and about each stream that was used."""
    yield from core.find_copies(history)
    yield from core.find_shares(history)
    yield from core.find_wildcards(history)
    yield from requests.find_all(history)
    yield from replicas.find_all(history)
    yield from settings.find_all(history)
    used = streams.list_used(history)
    yield from _find_outcomes(history, {stream.name: stream for stream in used})
    for stream in used:
        if stream.name.startswith("KV_"):
            yield from buckets.find_all(stream)
        elif not stream.name.startswith(BUCKETS):
            for name in stream.consumers:
                yield from ConsumerFates(stream, name).find_all()
            yield from stream.find_all()
            yield from _find_handled_after_removal(stream)


def _find_outcomes(history: History, used: dict[str, streams.StreamFates]) -> Iterator[Finding]:
    """Yield the findings about pulls, reads and copies, which may concern more streams than those `used`."""
    known = history.context.streams
    links = [link for link in copies.list_links(history) if link[1] in known and used.keys() & link]
    requested = (e for e in history.list_new(Snap) if e.what in ("pulls", "kv read", "kv value"))
    names = {str(event.data.get("stream")) for event in requested}.union(*links) & known.keys()
    fates = {name: used.get(name) or streams.StreamFates(history, name, 0) for name in sorted(names)}
    for stream in fates.values():
        yield from reads.find_all(stream) if stream.name.startswith("KV_") else ()
        yield from pulls.find_all(stream)
    for target, origin in links:
        yield from copies.CopyFates(fates[target], fates[origin]).find_all()


def _find_handled_after_removal(stream: streams.StreamFates) -> Iterator[Finding]:
    """Yield the messages that a client acked after a request had removed them."""
    delivered = {(event.consumer, event.seq): event.n for event in reversed(stream.deliveries)}
    late = [
        ack
        for ack in stream.history.list_new(Ack)
        if (ack.stream, ack.verb, ack.how) == (stream.name, "ack", "observed") and ack.client
        if (drop := stream.removed.get(ack.seq)) and drop.why in ("purged", "deleted")
        if delivered.get((ack.consumer, ack.seq), ack.n) < drop.n < ack.n
    ]
    if late:
        sentence = f"A client acked {{messages}} after the removal from {clip(stream.name)}."
        cause = "A purge or a delete does not take back what was already delivered."
        yield stream.describe(
            "already delivered", sentence, cause, SURPRISE, (e.seq for e in late), late[0].n
        )
