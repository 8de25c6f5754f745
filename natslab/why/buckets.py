"""Explain what has become of the values in a key-value bucket."""

from __future__ import annotations

import itertools
from collections.abc import Iterator

from natslab.tape.event import Store
from natslab.tape.observations.observation import clip
from natslab.tape.observations.texts.kinds import ROUTINE, SURPRISE
from natslab.why.history import Finding
from natslab.why.streams import StreamFates


def find_all(bucket: StreamFates) -> Iterator[Finding]:
    """Yield, for one key each: a lost or restarted TTL, a replaced revision, and a delete marker."""
    keys: dict[str, list[Store]] = {}
    for event in bucket.stored.values():
        if event.subject:
            keys.setdefault(event.subject, []).append(event)
    found: dict[str, Finding] = {}
    for subject, writes in keys.items():
        for old, new in itertools.pairwise(writes):
            if new.n > bucket.history.since:
                for finding in _compare(bucket, clip(subject.split(".", 2)[-1]), old, new):
                    found.setdefault(finding.topic, finding)
    yield from found.values()


def _compare(bucket: StreamFates, key: str, old: Store, new: Store) -> Iterator[Finding]:
    before, after, config = dict(old.headers), dict(new.headers), bucket.stream.config
    if {"KV-Operation", "Nats-Marker-Reason"} & {*before, *after}:
        if "KV-Operation" in after and new.seq in bucket.kept:
            is_purge = after["KV-Operation"] == "PURGE"
            cause = (
                f"A {'purge' if is_purge else 'delete'} writes a marker, which stays in the bucket’s stream"
            )
            cause += (
                "." if is_purge or old.seq not in bucket.kept else " together with the earlier revisions."
            )
            yield bucket.describe("key removed", f"Key {key} was removed.", cause, ROUTINE, [new.seq], new.n)
    elif "Nats-TTL" in before and "Nats-TTL" not in after:
        cause = f"A TTL belongs to one revision, and revision {new.seq} has none."
        yield bucket.describe(
            "key ttl", f"Key {key} has lost its own TTL.", cause, SURPRISE, [new.seq], new.n
        )
    elif "max_age" in config:
        cause = "The bucket’s TTL counts from each write, so the new revision starts again."
        yield bucket.describe("key ttl", f"Key {key} was written again.", cause, ROUTINE, [new.seq], new.n)
    elif config.get("max_msgs_per_subject") == 1:
        sentence = f"Revision {new.seq} of key {key} replaced revision {old.seq}."
        cause = "The bucket’s history is 1, and revisions count the writes to all its keys."
        yield bucket.describe("history", sentence, cause, ROUTINE, [old.seq, new.seq], new.n)
