"""Rules about streams: limits, mirrors and sources, replicas."""

from __future__ import annotations

from collections.abc import Iterator

from natslab.sources.diagnosis.reports import BURST, Round, unix
from natslab.sources.diagnosis.servers import absent
from natslab.sources.diagnosis.suspicion import Suspicion, about
from natslab.sources.diagnosis.thresholds import overruled
from natslab.tape.overview import Bar, Evidence
from natslab.text import amount, lasting, size

RATE = 9.0  # seconds; over less, growth says nothing
SOON = 3600.0
SKEW = 5.0  # seconds by which the clocks of two servers may differ
LAG = 1000  # entries of the RAFT log; one may hold many messages
CATCH_UP = 25.0  # seconds that a copy gets after a restart


def full(now: Round) -> Iterator[Suspicion]:
    """With discard new, which refuses without a log line or an advisory. With discard old, full is normal."""
    for key, entry in now.streams.items():
        if entry.config.get("discard") != "new":
            continue
        mean = entry.get("state.bytes") / max(1, entry.get("state.messages"))
        for counter, limit, one in (("state.bytes", "max_bytes", mean), ("state.messages", "max_msgs", 1)):
            used, most = entry.get(counter), entry.config.get(limit, -1)
            if most <= 0:
                continue
            written = size if limit == "max_bytes" else amount
            evidence = Evidence(f"{written(used)} of {written(most)}", "kept", limit)
            evidence.bars = [Bar([(used, "used"), (max(0, most - used), "free")])]
            if most - used < one:
                yield Suspicion(
                    about(now, key, entry, "full", "Is full, and refuses what is published.", evidence)
                )
                break
            rate = entry.delta(counter) / entry.span if entry.span >= RATE else 0
            # What is acked or expires makes room again: there only the last fifth is a warning.
            drains = entry.get("config.max_age") or entry.get("config.retention") != "limits"
            if rate > 0 and (most - used) / rate < SOON and (not drains or used > 0.8 * most):
                evidence.more = f"full in about {lasting((most - used) / rate)}"
                sentence = "Full within the hour. Then it refuses what is published."
                yield Suspicion(
                    about(now, key, entry, "filling", sentence, evidence), 0.0 if used > 0.8 * most else BURST
                )
                break


def behind(now: Round) -> Iterator[Suspicion]:
    """A mirror's `lag` is 0 behind a slow line; but what arrived after a report was written before it."""
    for key, entry in now.streams.items():
        if overruled(entry, "lag-critical", "seen-critical"):
            continue
        origins = [*filter(None, [entry.get("mirror")]), *(entry.get("sources") or [])]
        if broken := next((one for one in origins if one.get("error")), None):
            evidence = Evidence(broken["name"], "cannot be read", broken["error"].get("description", ""))
            sentence = f"Copies nothing from {broken['name']}."
            yield Suspicion(about(now, key, entry, "origin lost", sentence, evidence), CATCH_UP)
        elif entry.get("mirror") and entry.before and entry.delta("state.last_seq") > 0:
            written = unix(entry.get("state.last_ts"))
            # A new mirror begins with old messages.
            if unix(entry.get("created")) < written < entry.before.at - SKEW:
                age = entry.at - written
                evidence = Evidence(
                    lasting(age, hours=True), "is the age of its newest copy", moments=[age], span=1.2 * age
                )
                sentence = f"Is behind {entry.get('mirror.name')}: who reads the mirror reads the past."
                yield Suspicion(about(now, key, entry, "mirror behind", sentence, evidence))


def lagging(now: Round) -> Iterator[Suspicion]:
    """A replica whose server is there, and which does not catch up."""
    away = absent(now)
    for key, entry in now.streams.items():
        peers = entry.get("cluster.replicas") or []
        late = [p for p in peers if not p.get("current") and p.get("lag", 0) >= LAG and p["name"] not in away]
        if late and not overruled(entry, "peer-lag-critical"):
            name, lag = late[0]["name"], late[0]["lag"]
            whole = max(lag, entry.get("state.last_seq"))
            bars = [
                Bar([(whole, "done")], entry.server),
                Bar([(whole - lag, "done"), (lag, "missing")], name),
            ]
            evidence = Evidence(amount(lag), "operations are missing", bars=bars)
            sentence = f"{name} lags. If another server stops, writing may wait for it."
            yield Suspicion(about(now, key, entry, "replica lags", sentence, evidence), CATCH_UP)


def unbounded(now: Round) -> Iterator[Suspicion]:
    """Growing without a limit; one for each subject does not bound the subjects. Often meant: one note."""
    growing = [
        (entry.get("state.bytes"), key)
        for key, entry in now.streams.items()
        if entry.config.get("retention") == "limits"
        and all(entry.config.get(limit, 0) <= 0 for limit in ("max_bytes", "max_msgs", "max_age"))
        and entry.delta("state.messages") > 0
    ]
    if growing:
        kept, key = max(growing)
        entry = now.streams[key]
        grown = max(0, entry.delta("state.bytes"))
        more = f"{size(grown)} more in {lasting(entry.span)}"
        evidence = Evidence(size(kept), "kept", more, [Bar([(kept - grown, "stored"), (grown, "used")])])
        found = about(
            now, key, entry, "no limits", "Grows, and has no limit of size, count or age.", evidence
        )
        found.level = "note"
        found.kind += f", and {amount(len(growing) - 1)} more" if len(growing) > 1 else ""
        yield Suspicion(found)
