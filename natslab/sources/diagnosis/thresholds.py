"""The operator's own thresholds: metadata `io.nats.monitor.*`, as `nats server check` reads it.

Where one is set, it replaces natslab's rule about the same thing.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import Iterator

from natslab._util.text import amount
from natslab._util.times import (
    parse_duration,
)
from natslab.sources.diagnosis.reports import Entry, Round
from natslab.sources.diagnosis.suspicion import Suspicion, about
from natslab.tape.overview import Bar, Evidence

PREFIX = "io.nats.monitor."


def limits(entry: Entry) -> dict[str, float]:
    """Those that are set, by name without the prefix; durations in seconds."""
    found = {}
    for key, text in (entry.config.get("metadata") or {}).items():
        if key.startswith(PREFIX):
            with contextlib.suppress(ValueError):
                found[key.removeprefix(PREFIX)] = parse_duration(text) or float(text)
    return {name: value for name, value in found.items() if 0 < value < math.inf}


def overruled(entry: Entry, *names: str) -> bool:
    """Whether the operator has set one of these."""
    return not limits(entry).keys().isdisjoint(names)


def crossed(now: Round) -> Iterator[Suspicion]:
    """The first threshold of each stream and consumer that is crossed."""
    for key, entry in (*now.streams.items(), *now.consumers.items()):
        if not (given := limits(entry)):
            continue
        measures = _consumer(entry) if key.consumer else _stream(entry, given)
        for name, (value, sign, words) in measures.items():
            limit = given.get(name, 0)
            if limit and ("<" if value < limit else ">" if value > limit else "=") in sign:
                bars = [Bar([(value, "used")], "now"), Bar([(limit, "free")], "limit")]
                evidence = Evidence(
                    amount(round(value)), words, f"the threshold is {amount(round(limit))}", bars
                )
                found = about(now, key, entry, "threshold", f"Is past your own threshold {name}.", evidence)
                found.advice = f"The threshold is in its metadata: {PREFIX}{name}"
                found.level = "note" if name.endswith("warn") else "trouble"
                yield Suspicion(found)
                break


#: By threshold: the value, how it stands to the limit when that is crossed, and what it counts.
_Measures = dict[str, tuple[float, str, str]]


def _consumer(entry: Entry) -> _Measures:
    return {
        "outstanding-ack-critical": (entry.get("num_ack_pending"), ">=", "wait for an ack"),
        "unprocessed-critical": (entry.get("num_pending"), ">=", "are not handed out"),
        "redelivery-critical": (entry.get("num_redelivered"), ">=", "are redelivered"),
        "waiting-critical": (entry.get("num_waiting"), ">=", "pulls wait"),
        "last-ack-critical": (entry.age("ack_floor.last_active", "created"), ">=", "s without an ack"),
        "last-delivery-critical": (
            entry.age("delivered.last_active", "created"),
            ">=",
            "s without a delivery",
        ),
    }


def _stream(entry: Entry, given: dict[str, float]) -> _Measures:
    peers, sources = entry.get("cluster.replicas") or [], entry.get("sources") or []
    origins = entry.origins
    unseen = [o.get("active", 0) / 1e9 if o.get("active", 0) >= 0 else entry.age("created") for o in origins]
    rising = given.get("subjects-warn", 0) < given.get("subjects-critical", 0)
    subjects = (entry.get("state.num_subjects"), ">=" if rising else "<=", "subjects")
    messages = (entry.get("state.messages"), "<=", "messages")
    return {
        "peer-expect": (len(peers) + 1, "<>", "replicas"),
        "peer-lag-critical": (max((p.get("lag", 0) for p in peers), default=0), ">=", "operations behind"),
        "peer-seen-critical": (max((p.get("active", 0) for p in peers), default=0) / 1e9, ">=", "s unheard"),
        "lag-critical": (max((o.get("lag", 0) for o in origins), default=0), ">=", "messages behind"),
        "seen-critical": (max(unseen, default=0), ">=", "s unheard"),
        "min-sources": (len(sources), "<", "sources"),
        "max-sources": (len(sources), ">", "sources"),
        "msgs-critical": messages,
        "subjects-critical": subjects,
        "msgs-warn": messages,
        "subjects-warn": subjects,
    }
