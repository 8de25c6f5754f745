"""Decide whether a program's consumers have work left, and skip the ack waits that would only take time.

A wait is skipped with a late nak, once everything else is quiet, so the messages come in the order that real
waiting gives. It is an approximation: backoff is ignored, and no other timer advances. A short TTL
is therefore waited for first. Timers that still run are noted, so that the run can be repeated in real time.
"""

from __future__ import annotations

import time
from collections.abc import Hashable, Sequence
from typing import Any

from natslab.clients import records
from natslab.clients.client import Client
from natslab.sources.ack_subject import parse
from natslab.tape.event import SKIPPED_WAIT
from natslab.tools.explorer.jetstream import request_api
from natslab.tools.explorer.timers import MAX_REAL_WAIT, Timer, list_timers
from natslab.tools.explorer.tracker import Consumer, Holding, Tracker

#: Seconds of silence after which a living program is assumed to have abandoned a message.
ABANDONED_AFTER = 2.0
_REDELIVERY_WAIT = 2.0  # seconds after its nak for which a message is assumed to be still pending
_NOT_FOUND = (10014, 10059)  # the consumer, or its stream
_EXPIRY_DELAY = 0.5  # seconds by which a server may remove a message late
_SHORT_ACK_WAIT = 2.0  # seconds; it is not worth approximating


class Consumers:
    """The consumers that the program reads in one run. `clients` has natslab's own, one for each account.

    Parameters
    ----------
    skip: whether ack waits may be skipped at all.
    guess: whether that includes messages whose holder is alive and silent, and may only be slow.
    handling: the longest that the program took for a message without faults, in seconds.

    Attributes
    ----------
    skipped, guessed: whether a wait was skipped, and whether one was for a living holder.
    skipped_seconds: the length of those waits, one after another.
    skipped_in_freeze: whether one was for a frozen holder, as if the freeze had outlasted it.
    timers: the streams' timers that were still running when one was skipped.
    ack_wait: the longest ack wait or pin timeout that has mattered, in seconds.
    infos: the latest info of each consumer, even if it no longer exists.
    waiting: the consumers that had work left at the last `describe_work`, with a phrase on it.
    gone: those of them that a fault has removed, although a program was reading them.
    """

    def __init__(
        self, clients: Sequence[Client], tracker: Tracker, *, skip: bool, guess: bool, handling: float
    ) -> None:
        self._clients, self._tracker = clients, tracker
        self._skip, self._guess, self._handling = skip, guess, handling
        self.skipped = self.guessed = self.skipped_in_freeze = False
        self.ack_wait = self.skipped_seconds = 0.0
        self.timers: set[Timer] = set()
        self._held_until: dict[Hashable, float] = {}  # each skip that is due waits for TTLs until then
        self._skipped_while_frozen: set[tuple[str, str, int]] = set()
        self._skipped_holdings: dict[tuple[str, str, int], tuple[Holding, float]] = {}  # and when
        self.infos: dict[Consumer, dict[str, Any]] = {}
        self.waiting: dict[Consumer, str] = {}
        self.gone: set[Consumer] = set()
        self._owners: dict[Consumer, Client] = {}
        self._at_risk: set[Consumer] = set()  # those that were being read when a fault struck
        self._unpinned: set[str] = set()

    async def describe_work(self, *, is_quiet: bool = True) -> str:
        """Return a phrase on the work that a consumer has left, or "" if none has.

        If the program `is_quiet`, also skip the waits that are due.
        """
        unavailable, waiting, gone = "", {}, set()
        for consumer in tuple(self._tracker.consumers):
            info, name = await self._fetch_info(consumer), consumer[1]
            if info is None:
                if self._is_still_wanted(consumer) and await self._has_unread_message(consumer):
                    waiting[consumer] = (
                        f"the consumer {name} was gone while {consumer[0]} had messages for it"
                    )
                    gone.add(consumer)
            elif "config" not in info:
                unavailable = f"the consumer {name} was unavailable"
            elif (info["num_pending"] or info["num_ack_pending"]) and not self._is_abandoned(consumer):
                waiting[consumer] = (
                    f"the consumer {name} still had {info['num_pending']} undelivered and "
                    f"{info['num_ack_pending']} unacknowledged messages"
                ) + await self._skip_pin(consumer, info, is_quiet=is_quiet)
                if self._tracker.is_extending(consumer):
                    waiting[consumer] += ", for which the program kept sending in-progress acks"
                if info["num_ack_pending"]:
                    self.ack_wait = max(self.ack_wait, wait := find_ack_wait(info))
                    if self._skip and is_quiet and wait > _SHORT_ACK_WAIT:
                        await self._skip_waits(consumer, info)
        self.waiting, self.gone = waiting, gone
        return unavailable or next(iter(waiting.values()), "")

    async def mark_at_risk(self, ack_subject: str) -> list[Consumer]:
        """Before a fault that can remove consumers, return those in use, or only that of `ack_subject`."""
        struck = [(attempt.stream, attempt.consumer)] if (attempt := parse(ack_subject)) else []
        in_use = [
            consumer
            for consumer in tuple(self._tracker.consumers)
            if (await self._fetch_info(consumer) or {}).get("config")
            and (consumer in struck or not self._is_abandoned(consumer))
        ]
        self._at_risk.update(in_use)
        return [consumer for consumer in in_use if consumer in struck or not struck]

    async def delete(self, consumer: Consumer) -> None:
        """Delete a consumer that `mark_at_risk` has returned."""
        await request_api(self._owners[consumer], f"CONSUMER.DELETE.{'.'.join(consumer)}")
        self._tracker.forget_holdings(consumer)

    async def _fetch_info(self, consumer: Consumer) -> dict[str, Any] | None:
        """Return a consumer's info; {} if JetStream or its leader is unavailable; None if it is gone."""
        for client in [self._owners[consumer]] if consumer in self._owners else self._clients:
            info = await request_api(client, f"CONSUMER.INFO.{'.'.join(consumer)}")
            if "config" in info:
                if self._lacks_leader(consumer, info):
                    return {}
                self._owners[consumer], self.infos[consumer] = client, info
            if info.get("error", {}).get("err_code") not in _NOT_FOUND:
                return info
        return None

    def _lacks_leader(self, consumer: Consumer, info: dict[str, Any]) -> bool:
        """Return whether the info of a clustered consumer names no leader, so that its counters mean nothing.

        A restarted server that has not rejoined the consumer's group responds too, and can do so before the
        leader. It reports the configuration, zero for every counter, and no cluster.
        """
        is_clustered = "cluster" in info or "cluster" in self.infos.get(consumer, {})
        return is_clustered and not info.get("cluster", {}).get("leader")

    def _is_still_wanted(self, consumer: Consumer) -> bool:
        """Return whether a program was reading a consumer at a fault, and has not given it up since."""
        if consumer not in self._at_risk or self._tracker.is_replaced(consumer):
            return False
        return _is_durable(self.infos[consumer]) or self._tracker.is_subscribed(consumer)

    def _is_abandoned(self, consumer: Consumer) -> bool:
        """Return whether nobody is going to read a consumer again.

        That is so if its reader's next process has made a new one, or if it is ephemeral and has no reader.
        """
        info, orphaned = self.infos[consumer], self._tracker.consumers[consumer].orphaned
        if info.get("num_waiting") or info.get("push_bound"):
            return False
        if _is_durable(info):
            return orphaned and self._tracker.is_replaced(consumer)
        return not ((info["num_ack_pending"] and not orphaned) or self._is_still_wanted(consumer))

    async def _has_unread_message(self, consumer: Consumer) -> bool:
        """Return whether the stream of a consumer that is gone has a message that it had not finished."""
        info, delivery = self.infos[consumer], self._tracker.consumers[consumer].delivery
        config, done = (
            info["config"],
            info["ack_floor" if info["num_ack_pending"] else "delivered"]["stream_seq"],
        )
        if config["ack_policy"] == "none" and delivery and (attempt := parse(delivery.reference)):
            done = max(done, attempt.seq)
        for subject in config.get("filter_subjects") or [config.get("filter_subject") or ">"]:
            operation = f"STREAM.MSG.GET.{consumer[0]}"
            reply = await request_api(self._owners[consumer], operation, seq=done + 1, next_by_subj=subject)
            if "message" in reply:
                return True
        return False

    async def _skip_pin(self, consumer: Consumer, info: dict[str, Any], *, is_quiet: bool) -> str:
        """Unpin a consumer from a process that has ended; if that must not be skipped, return a remark."""
        tracker = self._tracker
        delivery = tracker.consumers[consumer].delivery
        if delivery is None or tracker.started.get(delivery.label, 0.0) < delivery.at:
            return ""
        for group in (group for group in info.get("priority_groups") or () if group.get("pinned_client_id")):
            if not self._skip:
                self.ack_wait = max(self.ack_wait, info["config"].get("priority_timeout", 0) / 1e9)
                return ", and was pinned to a process that had ended"
            is_due = is_quiet and group["pinned_client_id"] not in self._unpinned
            timeout = info["config"].get("priority_timeout", 0) / 1e9
            if is_due and await self._pass_time(group["pinned_client_id"], timeout):
                self._unpinned.add(group["pinned_client_id"])
                self._note_skip("pin skipped", consumer=consumer[1])
                operation = f"CONSUMER.UNPIN.{'.'.join(consumer)}"
                await request_api(self._owners[consumer], operation, group=group["group"])
        return ""

    async def _pass_time(self, wait: Hashable, seconds: float, *, may_hold: bool = True) -> bool:
        """Return whether a wait of this length may be skipped now, and if so record it and the timers.

        `wait` identifies it from one call to the next. With `may_hold`, it may not be skipped until the TTLs
        that were running at the first call, and would expire during the wait, have expired.
        """
        if may_hold and time.monotonic() < self._held_until.get(wait, 0.0):
            return False
        timers = await list_timers(self._clients)
        limit = min(self.skipped_seconds + seconds, MAX_REAL_WAIT)
        short = [timer.seconds for timer in timers if timer.subjects is None and 0 < timer.seconds < limit]
        if short and may_hold and wait not in self._held_until:
            self._held_until[wait] = time.monotonic() + max(short) + _EXPIRY_DELAY
            return False
        self.timers |= timers
        self.skipped_seconds += seconds
        return True

    def _note_skip(self, kind: str, **data: object) -> None:
        """Record that a wait is skipped now, also on the tape."""
        self.skipped, self._tracker.active = True, time.time()
        self._clients[0].hub.add_report(records.Note(at=time.time(), client="", kind=kind, data=data))

    async def _skip_waits(self, consumer: Consumer, info: dict[str, Any]) -> None:
        """Send a nak for each of a consumer's pending messages that its holder will not acknowledge."""
        tracker = self._tracker
        silence = time.time() - tracker.active
        is_blocked = 0 < info["config"].get("max_ack_pending", 0) <= info["num_ack_pending"]
        if silence < 1.5 * self._handling or tracker.awaits_lost_answer:
            return
        may_have_lost_acks = self._count_known_pending(consumer, info) < info["num_ack_pending"]
        due = []
        for key, holding in sorted(tracker.holdings.items(), key=lambda item: item[0]):
            if key[:2] != consumer or key[2] <= info["ack_floor"]["stream_seq"]:
                continue
            if holding.acked and not (may_have_lost_acks or _follows_ack_floor(holding, info)):
                continue  # other messages account for all that is pending, so this ack arrived
            if tracker.is_frozen(holding.step.label):
                if key in self._skipped_while_frozen:
                    continue
                self._skipped_while_frozen.add(key)
            elif info["num_pending"] and not is_blocked:
                continue  # in real time, the new messages would come first
            elif not (holding.acked or holding.step.connection in tracker.closed):
                if not self._seems_abandoned(
                    holding, silence, is_pull="deliver_subject" not in info["config"]
                ):
                    continue
                self.guessed = True
            due.append((key, holding))
        is_frozen = any(tracker.is_frozen(holding.step.label) for _, holding in due)
        deliveries = frozenset(holding.step.reference for _, holding in due)
        # A freeze would be over before the TTLs.
        if not (due and await self._pass_time(deliveries, find_ack_wait(info), may_hold=not is_frozen)):
            return
        self.skipped_in_freeze |= is_frozen
        for key, holding in due:
            if tracker.holdings.get(key) is not holding:  # it was acknowledged or delivered again meanwhile
                continue
            self._skipped_holdings[key] = tracker.holdings.pop(key), time.time()
            self._note_skip("wait skipped", stream=key[0], seq=key[2])
            client = self._owners[consumer]
            await client.publish(holding.step.reference, b"-NAK")
            client.hub.record_ack(holding.step.reference, SKIPPED_WAIT)

    def _count_known_pending(self, consumer: Consumer, info: dict[str, Any]) -> int:
        """Return how many of a consumer's pending messages can be identified; its info only counts them.

        They are the message just above the ack floor, and those that their holders have not acknowledged.
        """
        since, max_deliver = time.time() - _REDELIVERY_WAIT, info["config"].get("max_deliver", 0)
        just_skipped = {key: holding for key, (holding, at) in self._skipped_holdings.items() if at > since}
        return sum(
            _follows_ack_floor(holding, info) or not holding.acked
            for key, holding in (just_skipped | self._tracker.holdings).items()
            if key[:2] == consumer
            and info["ack_floor"]["stream_seq"] < key[2] <= info["delivered"]["stream_seq"]
            and not 0 < max_deliver <= holding.attempt.attempt  # the server may have dropped it
        )

    def _seems_abandoned(self, holding: Holding, silence: float, *, is_pull: bool) -> bool:
        """Return whether a living holder seems to have moved on without acknowledging its message."""
        is_silent = silence >= ABANDONED_AFTER + 3 * self._handling and not self._tracker.running
        return self._guess and is_silent and (holding.pulled_since or not is_pull)


def _follows_ack_floor(holding: Holding, info: dict[str, Any]) -> bool:
    """Return whether a message is the first above its consumer's ack floor, and so is still pending."""
    floor, attempt = info["ack_floor"], holding.attempt
    return bool(attempt.seq == floor["stream_seq"] + 1 or attempt.cseq == floor["consumer_seq"] + 1)


def _is_durable(info: dict[str, Any]) -> bool:
    """Return whether a consumer is meant to outlive its reader."""
    return bool(info["config"].get("durable_name"))


def find_ack_wait(info: dict[str, Any]) -> float:
    """Return the longest time after which a consumer redelivers a message, in seconds."""
    return float(max([info["config"].get("ack_wait", 0), *info["config"].get("backoff", ())])) / 1e9
