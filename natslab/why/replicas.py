"""Explain the effects of replica counts and leader elections."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from natslab._util.subjects import matches
from natslab._util.text import pluralize
from natslab.tape.event import End, Pub, Store
from natslab.tape.observations.observation import clip
from natslab.tape.observations.texts.kinds import NOTABLE, ROUTINE, SURPRISE
from natslab.why.history import BUCKETS, Finding, History


def find_all(history: History) -> Iterator[Finding]:
    """Yield the findings about the new streams and consumers of a cluster, and about elections."""
    if len(history.context.servers) < 2:
        return
    for (stream, consumer), configs in history.configs.items():
        (n, config), (_, of_stream) = configs[-1], history.configs.get((stream, ""), [(0, {})])[-1]
        count, own = int(of_stream.get("num_replicas") or 1), int(config.get("num_replicas") or 0)
        inherits = config.get("durable_name") or of_stream.get("retention", "limits") != "limits"
        if not consumer:
            yield from _find_unconfirmed(history, stream, config)
        if n <= history.since:
            continue
        if not consumer:
            sentence = f"{clip(stream)} has {pluralize(count, 'replica')}."
            rank = ROUTINE if count > 1 and count % 2 else NOTABLE
            topic = "replicated" if rank == ROUTINE else "replicas"
            yield Finding(topic, sentence, _explain_count(stream, count, config), n, rank, stream=stream)
        elif (own or (count if inherits else 1)) < count and not stream.startswith(BUCKETS):
            sentence = f"Consumer {clip(consumer)} has fewer replicas than {clip(stream)}."
            cause = (
                f"Its own num_replicas is {own}; an ordered consumer always has 1."
                if own
                else "Only a durable consumer inherits the number of a stream with limits retention."
            )
            yield Finding("consumer replicas", sentence, cause, n, NOTABLE, stream=stream)


def _explain_count(stream: str, count: int, config: dict[str, Any]) -> str:
    if count == 1:
        return "One server holds all of it. It is replicated only if num_replicas says so; the default is 1."
    text = f"Each write goes through one leader and waits for {count // 2 + 1} replicas, so it is slower."
    text += " Each replica stores every message."
    if count % 2 == 0:
        text += f" It survives no more failed servers than with {pluralize(count - 1, 'replica')}."
    if stream.startswith("KV_") and config.get("allow_direct"):
        text += " Any replica may answer a direct get, also one that lacks the latest write."
    return text


def _find_unconfirmed(history: History, stream: str, config: dict[str, Any]) -> Iterator[Finding]:
    """Yield the publishes that got no response from a stream whose leader changed after them."""
    elections = [o for o in history.observations if (o.kind, o.stream) == ("new leader", stream)]
    answered = {event.id for event in history.list_new(Store)}
    answered |= {event.id for event in history.list_new(End) if event.of == "request"}
    lost = [
        event
        for event in (history.list_new(Pub) if elections else ())
        if event.reply and event.id not in answered and -1 < elections[-1].t - event.t < 15
        if any(matches(pattern, event.subject) for pattern in config.get("subjects") or ())
    ]
    if lost:
        sentence = f"{clip(lost[0].client)} got no PubAck for {pluralize(len(lost), 'message')}."
        cause = f"{clip(stream)} changed its leader at about that time, and only a leader responds. "
        cause += elections[-1].sentence
        subjects, clients = (lost[0].subject,), (lost[0].client,)
        yield Finding("election", sentence, cause, elections[-1].n, SURPRISE, subjects, clients, stream)
