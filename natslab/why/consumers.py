"""Explain the messages that a consumer has skipped, withheld, shared or reordered."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator

from natslab._util.subjects import matches
from natslab._util.text import join_names, pluralize
from natslab.tape.event import Ack, Store
from natslab.tape.observations.deliveries import format_ack_wait
from natslab.tape.observations.misses import describe_near_miss
from natslab.tape.observations.observation import clip, format_seqs, is_user
from natslab.tape.observations.settings import format_setting
from natslab.tape.observations.texts.kinds import NOTABLE, ROUTINE, SURPRISE
from natslab.why.core import format_shares
from natslab.why.history import Finding
from natslab.why.settings import was_reused
from natslab.why.streams import StreamFates

_LIMITS = ("max_age", "max_msgs", "max_bytes", "max_msgs_per_subject", "ttl")
#: A setting -> what it does to every delivery.
_EFFECTS = {
    "headers_only": "It has headers_only, so it leaves out the payloads.",
    "replay_policy": "Its replay_policy is original, so it keeps the intervals at which they were stored.",
    "rate_limit_bps": "Its rate limit slows the deliveries down.",
}


class ConsumerFates:
    """Finds the fates of a stream's messages at one of its consumers."""

    def __init__(self, stream: StreamFates, name: str) -> None:
        self._stream, self._history, self._name = stream, stream.history, name
        self._consumer, self._label = stream.consumers[name], f"Consumer {clip(name)}"
        self._config, self._describe = self._consumer.config, stream.describe
        self._record, self._life = stream.records[name], stream.lives[name]
        self._deliveries = [e for e in stream.deliveries if e.consumer == name and e.n >= self._life.n]
        self._new = [event for event in self._deliveries if event.n > self._history.since]
        seen = len({event.cseq or (event.seq, event.attempt) for event in self._deliveries})
        self._is_complete = not self._record.is_fast and self._record.dseq <= seen
        # A report can overtake an ack that is on its way.
        self._unacked = (
            self._record.pending if self._is_complete else stream.ledger.count_unacked(self._record)
        )
        self._is_full = 0 < self._record.limit <= self._unacked

    def find_all(self) -> Iterator[Finding]:
        """Yield the findings, if the consumer or a message for it is new."""
        history, stream = self._history, self._stream.name
        configured = max(self._life.n, history.configs.get((stream, self._name), [(0, {})])[-1][0])
        is_fed = any(event.stream == stream for event in history.list_new(Store))
        is_abandoned = "durable_name" not in self._config and configured < history.since and not self._new
        if (configured > history.since or self._new or is_fed) and not is_abandoned:
            if self._is_complete:
                yield from self._find_skipped()
                yield from self._find_evicted()
                yield from self._find_shares()
            yield from self._find_unacked()
            yield from self._find_undelivered()
            yield from self._find_redeliveries()
            yield from self._find_effects_of_settings()

    def _find_skipped(self) -> Iterator[Finding]:
        stream, record = self._stream, self._record
        delivered, read = {e.seq for e in self._deliveries}, {e.seq for e in stream.deliveries}
        missed = {seq: subject for seq, subject in stream.kept.items() if seq not in delivered and subject}
        unwanted = {seq for seq, subject in missed.items() if not record.wants(subject)}
        among = f"that {clip(stream.name)} still holds" if stream.removed else f"of {clip(stream.name)}"
        sentence = f"{self._label} did not deliver {{messages}} {among}."
        wanted = {s for s in set(missed.values()) if any(c.wants(s) for c in stream.records.values())}
        other = {seq for seq in unwanted - read if missed[seq] not in wanted}
        if other and "subject_transform" not in stream.stream.config:
            subjects = sorted({missed[seq] for seq in other})[:3]
            filters = join_names(clip(each, 60) for each in record.filters[:3])
            difference = "" if delivered else describe_near_miss(record.filters[0], subjects[0])
            cause = f"Its filter {filters} does not match {join_names(clip(s, 60) for s in subjects)}"
            cause += f": {difference}." if difference and len(subjects) == len(record.filters) == 1 else "."
            if (key := (stream.name, self._name)) in self._history.configs and was_reused(
                self._history, *key
            ):
                cause += " Subscribing to a durable consumer that exists does not change its filter."
            yield self._describe("filter", sentence, cause, ROUTINE if delivered else NOTABLE, other)
        older = [seq for seq in missed if seq not in unwanted and seq <= self._consumer.created_after]
        is_behind = stream.ledger.count_undelivered(record) and record.delivered <= max(older, default=0)
        if older and "deliver_policy" in self._config and not is_behind and not record.resumes:
            cause = (
                f"Its deliver_policy is {format_setting(self._config, 'deliver_policy')}, which skips "
                "messages that were stored before it was created."
            )
            yield self._describe("deliver policy", sentence, cause, NOTABLE, older)
        passed = [seq for seq in missed if seq not in unwanted and 0 < record.first <= seq <= record.passed]
        if passed and record.life[0] in ("created", "recreated") and not record.newest:
            cause = "It had read further before its filter changed, and an edit does not rewind it."
            yield self._describe("filter", sentence, cause, NOTABLE, passed)

    def _find_evicted(self) -> Iterator[Finding]:
        """Yield the messages that a limit removed before this consumer had finished with them."""
        stream, consumer = self._stream, self._consumer
        done = self._life.list_seqs("ack", "covered", "term")
        if self._record.ack not in ("explicit", "all"):
            done |= {event.seq for event in self._deliveries}
        skipped = consumer.created_after if "deliver_policy" in self._config else 0
        first = max(skipped + 1, self._config.get("opt_start_seq", 0), self._record.resumes)
        since = max(self._life.n, self._history.since)
        lost = {
            seq: drop
            for seq, drop in (stream.removed.items() if "opt_start_time" not in self._config else ())
            if seq >= first and seq not in done and drop.why in _LIMITS and drop.n > since
            if self._record.wants(stream.stored[seq].subject)
        }
        if lost:
            drop = lost[max(lost)]
            more = " or more" if any(event.count > 1 for event in stream.stored.values()) else ""
            sentence = f"{self._label} had not finished with {{messages}}{more} at the time of removal."
            cause = f"A limit ({drop.why}) removes messages whether or not they were delivered or acked."
            yield self._describe("removed", sentence, cause, SURPRISE, lost, drop.n)

    def _find_shares(self) -> Iterator[Finding]:
        firsts = [event for event in self._new if event.attempt == 1 and event.client]
        is_push = "deliver_subject" in self._config
        counts = Counter((event.client, event.sid * is_push) for event in firsts)
        if len(counts) > 1 and len({event.seq for event in firsts}) == len(firsts):
            sentence = (
                f"{len(counts)} workers of consumer {clip(self._name)} got {format_shares(counts)} messages."
            )
            cause = "They share its one position, so each message goes to only one of them. " + (
                "A deliver group’s member is chosen at random, even if it is busy."
                if "deliver_group" in self._config
                else "It goes to the subscriber of that moment."
                if is_push
                else "A waiting fetch takes up to its whole batch."
            )
            yield self._describe("one consumer", sentence, cause, ROUTINE, (event.seq for event in firsts))

    def _find_unacked(self) -> Iterator[Finding]:
        record, wait = self._record, format_ack_wait(self._consumer)
        naked = [cell.seq for cell in record.cells.values() if cell.state == "nak"]
        held = [cell for cell in record.cells.values() if cell.waits and cell.state != "nak"]
        if (count := self._unacked - len(naked)) > 0:
            held = held if len(held) == count else []  # otherwise only their number is known
            clients = {cell.last.client if cell.last else "" for cell in held}
            names = sorted({"you" if is_user(client) else clip(client) for client in clients})
            who = f" to {join_names(names)}" if 0 < len(names) <= 3 and all(names) else ""
            cause = f"{'They were' if count > 1 else 'It was'} delivered{who}. "
            has_left = bool(clients) and all(client in self._history.context.absent for client in clients)
            if has_left:
                cause += (
                    "The client has left. It did not ack, or its ack was lost, as in an unflushed buffer. "
                )
            if held and all(map(record.last_chance, held)):
                cause += f"That was the last delivery, because max_deliver is {record.max_deliver}."
            else:
                cause += (
                    f"Until the ack wait{f' of {wait}' if wait else ''} has ended, an unacked message goes "
                    "to no other worker, even if its client has disconnected. It stays ack pending after "
                    f"that too{'' if record.push else ', and is redelivered only to a fetch'}."
                )
            if record.push and count > 1:
                cause += " A push consumer sends ahead, up to max_ack_pending, even if nobody reads."
            messages = "{messages}" if held else pluralize(count, "message")
            sentence = f"{self._label} still lacks an ack for {messages}."
            is_overdue = any(cell.state == "expired" for cell in held)
            rank = SURPRISE if has_left or is_overdue else NOTABLE  # otherwise its ack may still come
            yield self._describe("unacked", sentence, cause, rank, (cell.seq for cell in held))
        if spent := {seq for seq in naked if record.last_chance(record.cells[seq])}:
            cause = f"The nak was for the last delivery, because max_deliver is {record.max_deliver}."
            sentence = f"{self._label} will not deliver {{messages}} again."
            yield self._describe("max_deliver", sentence, cause, SURPRISE, spent)
        if naked := [seq for seq in naked if seq not in spent]:
            cause = "After a nak, a message stays ack pending. It waits for the nak’s delay, if any, and for "
            cause += "a subscriber." if record.push else "a fetch."
            sentence = f"{self._label} has not redelivered {{messages}} since the nak."
            yield self._describe("nak", sentence, cause, ROUTINE, naked)
        if self._new and record.ack == "none":
            acks = (event for event in self._history.list_all(Ack) if event.n > self._life.n)
            is_answered = any(
                (event.stream, event.consumer) == (record.stream, record.name) for event in acks
            )
            if is_answered or "durable_name" in self._config:
                cause = "Its ack_policy is none, so a delivery counts as done, and acks and naks are ignored."
                if "durable_name" not in self._config and self._config.get("max_deliver") == 1:
                    cause += " An ordered consumer always has that policy, whatever you pass."
                sentence = f"{self._label} will not deliver {{messages}} again."
                yield self._describe("ack none", sentence, cause, NOTABLE, (e.seq for e in self._new))

    def _find_undelivered(self) -> Iterator[Finding]:
        target = self._config.get("deliver_subject", "")
        sharing = [
            name for name, c in self._stream.consumers.items() if c.config.get("deliver_subject") == target
        ]
        if sharing[1:] and sharing[0] == self._name:
            sentence = f"Consumers {join_names(map(clip, sharing[:4]))} have the same deliver subject."
            cause = f"A subscription to {clip(target, 60)} gets the deliveries of all of them."
            yield self._describe("deliver subject", sentence, cause, SURPRISE, (e.seq for e in self._new))
        if not (self._is_full and self._consumer.is_limited):  # that has its own observation
            yield from self._explain_backlog()

    def find_wait(self, seq: int) -> Iterator[Finding]:
        """Yield why it has not delivered a stored message yet, if that is part of its backlog."""
        record, subject = self._record, self._stream.kept.get(seq)
        is_ahead = seq > record.delivered and seq >= record.first and not record.newest
        if subject and is_ahead and record.wants(subject):
            yield from self._explain_backlog(format_seqs([(seq, seq)]))

    def _explain_backlog(self, messages: str = "") -> Iterator[Finding]:
        """Yield why it does not deliver these `messages`, or by default all that are pending."""
        record, target = self._record, self._config.get("deliver_subject", "")
        is_over = target and "durable_name" not in self._config and self._deliveries  # it will expire
        if is_over or not (pending := self._stream.ledger.count_undelivered(record)):
            return
        sentence = f"{self._label} has yet to deliver {messages or pluralize(pending, 'message')}."
        subs = [s.opened for s in self._history.subscriptions if target and matches(s.opened.subject, target)]
        group = self._config.get("deliver_group", "")
        if record.paused:
            yield self._describe("paused", sentence, "It is paused.", NOTABLE)
        elif self._is_full:
            cause = f"It has reached its max_ack_pending of {record.limit}."
            yield self._describe("max_ack_pending", sentence, cause, NOTABLE)
        elif subs and not any(sub.queue == group and sub.subject == target for sub in subs):
            wanted = (
                f"in its deliver group {clip(group)}"
                if group
                else "without a queue group, as it has no deliver group"
            )
            cause = f"It waits for a subscription to exactly {clip(target, 60)} {wanted}."
            yield self._describe("deliver subject", sentence, cause, SURPRISE)
        elif any(s.closed == math.inf and s.opened.subject == target for s in self._history.subscriptions):
            return
        elif record.reported.get("bound") or record.reported.get("waiting"):
            yield self._describe("pending", sentence, "The tape does not show why.", ROUTINE)
        elif target:
            how = (
                f"in the queue group {clip(group)}"
                if group
                else "without a queue group: it has no deliver group"
            )
            cause = f"A push consumer delivers only while a client subscribes to its deliver subject, {how}."
            yield self._describe("deliver subject", sentence, cause, ROUTINE)
        else:
            cause = "No fetch is waiting at the server now."
            yield self._describe("pending", sentence, cause, ROUTINE)

    def _find_redeliveries(self) -> Iterator[Finding]:
        """Yield the redeliveries that came out of order, and those of messages that waited in a client."""
        naked = self._life.list_seqs("nak")
        firsts = {event.seq: event for event in reversed(self._deliveries) if event.attempt == 1}
        acked = {seq: e for seq, e in self._life.events.get("ack", {}).items() if isinstance(e, Ack)}
        newest, overtaken, buffered = 0, [], []
        for event in self._new:
            if event.attempt > 1 and event.seq < newest:
                overtaken.append(event)
            first, ack = firsts.get(event.seq), acked.get(event.seq - 1)
            is_late = event.attempt == 2 and event.seq in acked and event.seq not in naked
            is_late &= ack is not None and ack.attempt == 1
            if is_late and first and ack and ack.client == first.client and 2 * ack.t > first.t + event.t:
                buffered.append(first)  # its predecessor took most of its ack wait
            newest = max(newest, event.seq)
        if buffered:
            sentence = f"{clip(buffered[0].client)} got {{messages}} long before it acked the ones ahead."
            cause = (
                "The ack wait begins with the delivery, so it runs while a message waits in the client: "
                "behind a slow handler, or in a fetch that is still filling its batch."
            )
            yield self._describe(
                "prefetch", sentence, cause, SURPRISE, (e.seq for e in buffered), buffered[0].n
            )
        if overtaken:
            sentence = f"{self._label} redelivered {{messages}} after later ones."
            cause = "It does not wait for an ack before it goes on, unless its max_ack_pending is 1."
            yield self._describe(
                "order", sentence, cause, ROUTINE, (e.seq for e in overtaken), overtaken[0].n
            )

    def _find_effects_of_settings(self) -> Iterator[Finding]:
        for setting, cause in _EFFECTS.items():
            if self._new and setting in self._config:
                sentence = f"{self._label} delivered {{messages}}."
                yield self._describe("setting", sentence, cause, NOTABLE, (event.seq for event in self._new))
