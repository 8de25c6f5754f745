"""Explain what a stream has kept or removed, and who has read it."""

from __future__ import annotations

import bisect
from collections.abc import Iterable, Iterator
from dataclasses import replace

from natslab._util.subjects import matches
from natslab._util.text import join_names, pluralize
from natslab.tape.event import COPYING_CONSUMERS, Deliver, Drop, Pub, Recv
from natslab.tape.ledger.stream import Stream
from natslab.tape.observations.observation import clip, format_seqs, merge_ranges
from natslab.tape.observations.texts.kinds import NOTABLE, ROUTINE, SURPRISE
from natslab.why.history import INTERNAL, Finding, History


def list_used(history: History) -> list[StreamFates]:
    """Return the streams that were used or configured after `since`."""
    latest = {event.stream: event.n for event in history.list_stream_events()}
    for (name, _), configs in history.configs.items():
        if configs[-1][0] > latest.get(name, history.since):
            latest[name] = configs[-1][0]
    return [StreamFates(history, name, n) for name, n in latest.items() if name in history.context.streams]


class StreamFates:
    """The messages of one stream, which was last used at position `n`.

    Attributes
    ----------
    kept: the subject of each message that it is known to hold still, by sequence.
    removed: the event that removed each of the others.
    consumers: those that exist, without the server's own.
    records: what the ledger has about each of them.
    """

    def __init__(self, history: History, name: str, n: int) -> None:
        self.history, self.name, self.n = history, name, n
        self.stream, self.stored = history.context.streams[name], history.stored.get(name, {})
        start = history.recreated.get(name, 0)
        self.deliveries = [e for e in history.list_all(Deliver) if e.stream == name and e.n > start]
        self.drops = [e for e in history.list_all(Drop) if e.stream == name and e.n > start]
        seqs, self.removed = sorted(self.stored), dict[int, Drop]()
        for drop in self.drops:
            for seq in seqs[
                bisect.bisect_left(seqs, drop.seq) : bisect.bisect(seqs, max(drop.seq, drop.last))
            ]:
                self.removed.setdefault(seq, drop)
        self.ledger, self.lives = history.context.ledger, history.lives.get(name, {})
        record = self.ledger.streams.get(name) or Stream(name)
        self.kept = {seq: e.subject for seq, e in self.stored.items() if record.surely_holds(seq)}
        existing = {key: each for key, each in self.stream.consumers.items() if each.exists}
        self.records = {
            each.name: each
            for each in self.ledger.of_stream(name)
            if each.name in existing and not each.name.startswith(COPYING_CONSUMERS)
        }
        self.consumers = {key: existing[key] for key in self.records}

    def describe(
        self, topic: str, sentence: str, cause: str, rank: int, seqs: Iterable[int] = (), n: int = 0
    ) -> Finding:
        """Return a finding, by default at the last use. Its sentence may have the field {messages}."""
        numbers = sorted(set(seqs))
        ranges = merge_ranges([(seq, seq) for seq in numbers])
        text = sentence.replace("{messages}", format_seqs(ranges) or pluralize(len(numbers), "message"))
        subjects = tuple({self.stored[seq].subject for seq in numbers if seq in self.stored})
        clients = tuple({e.client for e in self.deliveries if e.client})
        return Finding(topic, text, cause, n or self.n, rank, subjects, clients, self.name, tuple(ranges))

    def find_all(self) -> Iterator[Finding]:
        """Yield the findings about the stream as a whole."""
        yield from self._find_copies()
        yield from self._find_kept()
        yield from self._find_core_readers()
        yield from self._find_effects_of_settings()

    def _find_copies(self) -> Iterator[Finding]:
        observations = self.history.observations
        rereading = {o.consumer for o in observations if (o.kind, o.stream) == ("repeated", self.name)}
        readers: dict[int, dict[str, None]] = {}
        for event in self.deliveries:
            if event.n > self.history.since and not event.consumer.startswith(COPYING_CONSUMERS):
                readers.setdefault(event.seq, {})[event.consumer] = None
        # Those that read again have their own findings, but they count.
        if shared := {seq: names for seq, names in readers.items() if len(names.keys() - rereading) > 1}:
            names = list(dict.fromkeys(clip(name) for each in shared.values() for name in each))
            count = str(len(names))
            if any(len(each) < len(names) for each in shared.values()):
                count = f"at least {min(map(len, shared.values()))} of {count}"
            sentence = f"{clip(self.name)} delivered {{messages}} through {count} consumers."
            listed = join_names([*names[:4], "others"] if names[4:] else names)
            cause = f"Each consumer has its own position and its own acks ({listed})."
            if group := self._find_common_group(each.keys() - rereading for each in shared.values()):
                cause += f" The deliver group {clip(group)} shares messages only within one consumer."
            yield self.describe("consumers", sentence, cause, SURPRISE if group else NOTABLE, shared)

    def _find_common_group(self, readers: Iterable[Iterable[str]]) -> str:
        """Return a deliver group that got one message from two of its `readers`; else ""."""
        for names in dict.fromkeys(tuple(sorted(each)) for each in readers):
            configs = (self.history.configs.get((self.name, name), [(0, {})])[-1][1] for name in names)
            groups = [str(config["deliver_group"]) for config in configs if config.get("deliver_group")]
            if repeated := [group for group in groups if groups.count(group) > 1]:
                return repeated[0]
        return ""

    def _list_ended(self, *kinds: str) -> set[int]:
        """Return the kept messages that have newly ended in one of these ways, and have not come back."""
        return {
            seq
            for name, life in self.lives.items()
            for seq in life.list_seqs(*kinds, since=self.history.since)
            if seq in self.kept and not (name in self.records and self.records[name].awaits_ack(seq))
        }

    def _find_kept(self) -> Iterator[Finding]:
        retention = self.stream.config.get("retention", "limits")
        ends = {"acked": self._list_ended("ack", "covered"), "terminated": self._list_ended("term")}
        sentence = f"{clip(self.name)} still holds {{messages}}"
        done, how = ends["acked"] | ends["terminated"], " or ".join(word for word in ends if ends[word])
        if done and retention == "limits":
            cause = (
                "Its retention is limits, so reading removes nothing. Only the consumer moves on, and it "
                "does not deliver them again."
            )
            yield self.describe("retention", f"{sentence}, although {how}.", cause, ROUTINE, done)
        elif done and retention == "interest":
            behind = [
                clip(name)
                for name, each in self.records.items()
                if any(each.wants(self.kept[seq]) and not each.has_settled(seq) for seq in done)
            ]
            if behind:
                cause = f"Its retention is interest, so it needs acks from {join_names(behind[:4])} too."
                yield self.describe("retention", f"{sentence}, although {how}.", cause, NOTABLE, done)
        if stuck := self._list_ended("exhausted") - done:
            cause = "Reaching max_deliver ends the deliveries, but does not remove a message from its stream."
            yield self.describe("max_deliver", f"{sentence}.", cause, NOTABLE, stuck)
        is_new = any(event.n > self.history.since for event in self.stored.values())
        if retention == "workqueue" and self.kept and is_new and not self.ledger.of_stream(self.name):
            cause = (
                "A work queue keeps a message until a consumer takes an ack for it, and it has no consumer."
            )
            cause += " A consumer’s deletion can overtake an ack that was sent just before." * bool(done)
            yield self.describe("retention", f"{sentence}.", cause, ROUTINE, self.kept)

    def _find_core_readers(self) -> Iterator[Finding]:
        """Yield a core subscription to stored subjects, if no consumer has read the stream."""
        unread = {} if self.deliveries else self.kept
        subscriptions = (s for s in self.history.subscriptions if not s.opened.subject.startswith(INTERNAL))
        for each in (s for s in subscriptions if s.closed > self.history.since):
            sub = each.opened
            if not (seqs := [seq for seq, subject in unread.items() if matches(sub.subject, subject)]):
                continue
            who = f"The core subscription of {clip(sub.client)}"
            receipts = [e for e in self.history.list_all(Recv) if (e.client, e.sid) == (sub.client, sub.sid)]
            older = [seq for seq in seqs if self.stored[seq].n < sub.n > self.history.since]
            copied = [seq for seq in seqs if self._is_silent_copy(seq) and self.stored[seq].n < each.closed]
            sentence = f"{who} to {clip(sub.subject, 60)} does not get {{messages}} of {clip(self.name)}."
            if older and each.received == len(receipts) and each.received < len(seqs):
                cause = "It gets only what is published while it exists. Stored messages need a consumer."
                rank = NOTABLE if each.received else SURPRISE
                finding = self.describe("core reader", sentence, cause, rank, older, sub.n)
                yield replace(finding, clients=(sub.client,))
            elif copied and not each.received:
                cause = "A copy from a source or a mirror is not published, unless the stream has republish."
                yield self.describe("core reader", sentence, cause, SURPRISE, copied)
            elif receipts and receipts[-1].n > self.history.since:
                sentence = f"{who} got its own copies of what {clip(self.name)} stores."
                cause = "It is no consumer, so it cannot ack them, and they are never redelivered to it."
                yield self.describe("core reader", sentence, cause, ROUTINE, seqs, receipts[-1].n)
            return

    def _is_silent_copy(self, seq: int) -> bool:
        """Return whether a new message was copied from another stream, and is not republished."""
        event, config = self.stored[seq], self.stream.config
        is_copy = "mirror" in config or "Nats-Stream-Source" in dict(event.headers)
        return is_copy and "republish" not in config and event.n > self.history.since

    def _find_effects_of_settings(self) -> Iterator[Finding]:
        config, name, since = self.stream.config, clip(self.name), self.history.since
        new = [seq for seq, event in self.stored.items() if event.n > since]
        drops = {drop.why: drop for drop in self.drops if drop.n > since}
        if (drop := drops.get("max_msgs_per_subject")) and config.get("discard") == "new":
            sentence = f"{name} removed old messages, although its discard policy is new."
            cause = "That policy applies to max_msgs_per_subject only together with discard_new_per_subject."
            yield self.describe("per subject", sentence, cause, SURPRISE, [drop.seq], drop.n)
        if (drop := drops.get("purged")) and (later := [s for s in new if self.stored[s].n > drop.n]):
            sentence = f"After the purge, {name} went on at sequence {min(later)}."
            yield self.describe("deleted", sentence, "A stream never reuses a sequence.", ROUTINE, later)
        drop = drops.get("no interest")  # without `by`, it was kept until a filter changed
        if drop and drop.by and ("republish" in config or "allow_msg_schedules" in config):
            effect = "republished" if "republish" in config else "scheduled"
            cause = f"A message that no consumer wants is not kept, so it is not {effect} either."
            yield self.describe(
                "no interest", f"{name} has interest retention.", cause, NOTABLE, [drop.seq], drop.n
            )
        if new and "no_ack" in config:
            sentence = f"{name} stored {{messages}} without a PubAck."
            cause = "It has no_ack, so a JetStream publish times out although its message is stored."
            awaited = {event.subject for event in self.history.list_new(Pub) if event.reply}
            is_stalled = any(self.stored[seq].subject in awaited for seq in new)
            yield self.describe("no_ack", sentence, cause, SURPRISE if is_stalled else NOTABLE, new)
        if new and (transform := config.get("subject_transform")):
            sentence = f"{name} stores messages under the subjects {clip(str(transform.get('dest')), 60)}."
            cause = "It has a subject transform, and a consumer’s filter applies to the new subjects."
            yield self.describe("transform", sentence, cause, ROUTINE, new)
