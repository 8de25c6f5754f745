"""Decide whether a program's consumers have work left, and skip the ack waits that would only take time.

A wait is skipped with a late nak, once everything else is quiet, so the messages come in the order that real
waiting gives. It is an approximation: backoff is ignored, and no other timer advances.
"""

from __future__ import annotations

import time
from typing import Any

import nats.errors

from natslab._util.files import load_json
from natslab.clients import records
from natslab.clients.client import Client
from natslab.faults.tracker import Holding, Tracker
from natslab.tape.event import SKIPPED_WAIT

#: Seconds of silence after which a living program is assumed to have abandoned a message.
ABANDONED_AFTER = 2.0
_INFO_TIMEOUT = 1.0  # seconds
_REDELIVERY_WAIT = 2.0  # seconds after its nak for which a message is assumed to be still pending
_NOT_FOUND = (10014, 10059)  # the consumer, or its stream
_SHORT_ACK_WAIT = 2.0  # seconds; it is not worth approximating


class Consumers:
    """The consumers that the program reads in one run. `client` is natslab's own connection.

    Parameters
    ----------
    skip: whether ack waits may be skipped at all.
    guess: whether that includes messages whose holder is alive and silent, and may only be slow.
    handling: the longest that the program took for a message without faults, in seconds.

    Attributes
    ----------
    skipped, guessed: whether a wait was skipped, and whether one was for a living holder.
    ack_wait: the longest ack wait of a consumer that had messages pending, in seconds.
    """

    def __init__(self, client: Client, tracker: Tracker, *, skip: bool, guess: bool, handling: float) -> None:
        self._client, self._tracker = client, tracker
        self._skip, self._guess, self._handling = skip, guess, handling
        self.skipped = self.guessed = False
        self.ack_wait = 0.0
        self._skipped_while_frozen: set[tuple[str, str, int]] = set()
        self._skipped_holdings: dict[tuple[str, str, int], tuple[Holding, float]] = {}  # and when

    async def describe_work(self) -> str:
        """Return a phrase on the work that a consumer has left, or "" if none has; skip due ack waits."""
        work = ""
        for (stream, name), is_pull in tuple(self._tracker.consumers.items()):
            info = await self._fetch_info(stream, name)
            if info is None or _is_abandoned(info, orphaned=(stream, name) in self._tracker.orphaned):
                continue
            if "config" not in info:
                work = f"the consumer {name} was unavailable"
                continue
            if info["num_pending"] or info["num_ack_pending"]:
                work = (
                    f"the consumer {name} still had {info['num_pending']} undelivered and "
                    f"{info['num_ack_pending']} unacknowledged messages"
                )
            if info["num_ack_pending"]:
                waits = [info["config"].get("ack_wait", 0), *info["config"].get("backoff", ())]
                self.ack_wait = max(self.ack_wait, max(waits) / 1e9)
                if self._skip and max(waits) / 1e9 > _SHORT_ACK_WAIT:
                    await self._skip_waits((stream, name), info, is_pull=is_pull)
        return work

    async def _fetch_info(self, stream: str, name: str) -> dict[str, Any] | None:
        """Return a consumer's info; {} if JetStream is unavailable, and None if it does not exist."""
        try:
            reply = await self._client.request(
                f"$JS.API.CONSUMER.INFO.{stream}.{name}", timeout=_INFO_TIMEOUT
            )
        except (nats.errors.Error, TimeoutError):
            return {}
        info: dict[str, Any] = load_json(reply.data)
        return None if info.get("error", {}).get("err_code") in _NOT_FOUND else info

    async def _skip_waits(self, consumer: tuple[str, str], info: dict[str, Any], *, is_pull: bool) -> None:
        """Send a nak for each of a consumer's pending messages that its holder will not acknowledge."""
        tracker = self._tracker
        silence = time.time() - tracker.active
        is_blocked = 0 < info["config"].get("max_ack_pending", 0) <= info["num_ack_pending"]
        if silence < 1.5 * self._handling or tracker.awaits_lost_answer:
            return
        may_have_lost_acks = self._count_known_pending(consumer, info) < info["num_ack_pending"]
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
                if not self._seems_abandoned(holding, silence, is_pull=is_pull):
                    continue
                self.guessed = True
            self._skipped_holdings[key] = tracker.holdings.pop(key), time.time()
            self.skipped, tracker.active = True, time.time()
            client, data = self._client, {"stream": key[0], "seq": key[2]}
            client.hub.add_report(records.Note(at=time.time(), client="", kind="wait skipped", data=data))
            await client.publish(holding.step.reference, b"-NAK")
            client.hub.record_ack(holding.step.reference, SKIPPED_WAIT)

    def _count_known_pending(self, consumer: tuple[str, str], info: dict[str, Any]) -> int:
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


def _is_abandoned(info: dict[str, Any], *, orphaned: bool) -> bool:
    """Return whether a consumer is ephemeral and has no reader, so that it only waits to be deleted.

    Unacknowledged messages count as a reader, unless it is `orphaned`: its last reader's process has ended.
    """
    is_ephemeral = "config" in info and not info["config"].get("durable_name")
    is_held = info.get("num_ack_pending") and not orphaned
    return is_ephemeral and not (info.get("num_waiting") or info.get("push_bound") or is_held)
