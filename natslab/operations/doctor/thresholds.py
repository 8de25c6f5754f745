"""User-defined thresholds: the metadata `io.nats.monitor.*`. `nats server check` evaluates them here too.

A threshold that is set replaces natslab's own rule about the same thing.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import Iterator
from typing import NamedTuple

from natslab._util.text import format_int
from natslab._util.times import parse_duration
from natslab.operations.doctor.findings import Candidate, asset_finding
from natslab.operations.doctor.reports import Entry, PollResult
from natslab.tape.overview import Bar, Evidence

PREFIX = "io.nats.monitor."


class Measure(NamedTuple):
    """The measured values for a threshold: a single value, or one for each replica or source."""

    values: list[float]
    crossing: str  # the comparisons with the limit that mean "crossed", such as ">="
    label: str

    def count_crossed(self, limit: float) -> int:
        """Return how many of the values have crossed a threshold; none if `limit` is 0."""
        signs = ("<" if value < limit else ">" if value > limit else "=" for value in self.values)
        return sum(sign in self.crossing for sign in signs) if limit else 0


def read_thresholds(entry: Entry) -> dict[str, float]:
    """Return the positive thresholds in an asset's metadata, by unprefixed name; durations in seconds."""
    values = {}
    for key, text in (entry.config.get("metadata") or {}).items():
        if key.startswith(PREFIX):
            with contextlib.suppress(ValueError):
                values[key.removeprefix(PREFIX)] = parse_duration(text.replace(" ", "")) or float(text)
    return {name: value for name, value in values.items() if 0 < value < math.inf}


def has_threshold(entry: Entry, *names: str) -> bool:
    """Return whether the stream or consumer's metadata sets any of the named thresholds."""
    return not read_thresholds(entry).keys().isdisjoint(names)


def check_thresholds(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for the first crossed user-defined threshold of each stream and consumer."""
    for key, entry in (*poll.streams.items(), *poll.consumers.items()):
        if not (thresholds := read_thresholds(entry)):
            continue
        age = entry.age("created")
        measures = measure_consumer(entry, age) if key.consumer else measure_stream(entry, thresholds, age)
        for name, measure in measures.items():
            if measure.count_crossed(limit := thresholds.get(name, 0)):
                value, label = max(measure.values), measure.label
                bars = [Bar([(value, "used")], "now"), Bar([(limit, "free")], "limit")]
                evidence = Evidence(
                    format_int(round(value)), label, f"the threshold is {format_int(round(limit))}", bars
                )
                finding = asset_finding(
                    poll, key, entry, "threshold", f"It has crossed your threshold {name}.", evidence
                )
                finding.advice = f"The threshold is set in its metadata: {PREFIX}{name}"
                finding.level = "note" if name.endswith("warn") else "trouble"
                yield Candidate(finding)
                break


def measure_consumer(entry: Entry, never: float) -> dict[str, Measure]:
    """Return a consumer's measures by threshold name; `never` is the age of what has not happened yet."""
    stamps = "ack_floor.last_active", "delivered.last_active"
    ack, delivery = (entry.age(path) if entry.get(path) else never for path in stamps)
    return {
        "outstanding-ack-critical": Measure([entry.get("num_ack_pending")], ">=", "acks pending"),
        "unprocessed-critical": Measure([entry.get("num_pending")], ">=", "unprocessed messages"),
        "redelivery-critical": Measure([entry.get("num_redelivered")], ">=", "redelivered messages"),
        "waiting-critical": Measure([entry.get("num_waiting")], ">=", "waiting pull requests"),
        "last-ack-critical": Measure([ack], ">=", "s without an ack"),
        "last-delivery-critical": Measure([delivery], ">=", "s without a delivery"),
    }


def measure_stream(entry: Entry, thresholds: dict[str, float], never: float) -> dict[str, Measure]:
    """Return a stream's measures by threshold name; `never` is the silence of an origin not yet seen."""
    peers, sources, origins = entry.get("cluster.replicas") or [], entry.get("sources") or [], entry.origins
    silences = [ns / 1e9 if (ns := origin.get("active") or 0) >= 0 else never for origin in origins]
    peer_silences = [(peer.get("active") or 0) / 1e9 for peer in peers]
    rising = thresholds.get("subjects-warn", 0) < thresholds.get("subjects-critical", 0)
    subjects = Measure([entry.get("state.num_subjects")], ">=" if rising else "<=", "subjects")
    messages = Measure([entry.get("state.messages")], "<=", "messages")
    return {
        "peer-expect": Measure([len(peers) + 1], "<>", "replicas"),
        "peer-lag-critical": Measure([p.get("lag") or 0 for p in peers], ">=", "operations behind"),
        "peer-seen-critical": Measure(peer_silences, ">=", "s without contact"),
        "lag-critical": Measure([origin.get("lag") or 0 for origin in origins], ">=", "messages behind"),
        "seen-critical": Measure(silences, ">=", "s without contact"),
        "min-sources": Measure([len(sources)], "<", "sources"),
        "max-sources": Measure([len(sources)], ">", "sources"),
        "msgs-critical": messages,
        "subjects-critical": subjects,
        "msgs-warn": messages,
        "subjects-warn": subjects,
    }
