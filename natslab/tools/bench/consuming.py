"""Benchmarks that read a stream: fetched batches, continuous consumption, and direct get batches."""

from __future__ import annotations

import json
import time
from collections import deque
from typing import Any

from natslab.tools.bench.messages import Reporter, frame
from natslab.tools.bench.meter import Meter
from natslab.tools.bench.raw_client import BenchError, Message, RawClient, ReadTimeout, now
from natslab.tools.bench.replies import check_status


class Reader:
    """Requests, counts and acks the messages of a pull consumer."""

    def __init__(self, client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
        """Read the job's settings, and subscribe to the inbox that receives the pulled messages."""
        self._client = client
        self._meter = meter
        self._report = report
        self._pull_subject = f"{job['api']}.CONSUMER.MSG.NEXT.{job['stream']}.{job['consumer']}"
        self._inbox = client.subscribe_inbox()
        self._expires = int(job["patience"] * 1e9)
        self._acks: bool = job["acks"] != "none"
        self._double_ack: bool = job["doubleack"]
        self._sleep: float = job["sleep"]
        self._ordered: bool = job["ordered"]
        self._in_bulk = not (self._sleep or self._double_ack)  # handle many messages at a time
        self._unsent_acks: list[bytes] = []  # acks that are still to be sent
        self._backlog: deque[Message] = deque()  # arrived, and not yet processed
        self._last_at = now()
        self.outstanding = 0  # requested, but not received yet

    def pull(self, count: int) -> None:
        """Send any unsent acks, followed by a pull request for `count` more messages.

        It adds `count` to `outstanding`.
        """
        body = json.dumps({"batch": count, "expires": self._expires}).encode()
        self._client.send(
            b"".join([*self._unsent_acks, frame(self._pull_subject, f"{self._inbox}.next", b"", body)])
        )
        self._unsent_acks.clear()
        self.outstanding += count

    def prefetch(self) -> bool:
        """Wait for all outstanding messages and queue them for `process`; return whether all arrived.

        It stops at a timeout or a status message, which is queued too.
        """
        for _ in range(self.outstanding):
            try:
                self._backlog.append(self._client.read())
            except ReadTimeout:
                return False
            if not self._backlog[-1].reply:  # a status
                return False
        return True

    def process(self) -> int:
        """Wait for messages, then count and ack all that have arrived; return how many there were.

        With pauses or double acks it handles only one, so that each is timed. Raises ReadTimeout if none
        arrive. The messages go into the meter and off `outstanding`; a new window calls `report`. Status
        messages are handled but not counted, so it may return 0.
        """
        count = size = 0
        message: Message | None = self._backlog.popleft() if self._backlog else self._client.read()
        while message is not None:
            if message.reply:
                count += 1
                size += len(message.data)
                if self._ordered:
                    self._check_order(message.reply, self._meter.count + count)
                if self._sleep:
                    time.sleep(self._sleep)
                if self._acks:
                    self._ack(message.reply)
                if not self._in_bulk:
                    break
                replies = self._client.take_similar(message)
                count += len(replies)
                size += len(replies) * len(message.data)
                if self._acks and replies:
                    self._unsent_acks.append(b"PUB %b 4\r\n+ACK\r\n" % b" 4\r\n+ACK\r\nPUB ".join(replies))
                elif self._ordered and replies:
                    self._check_order(replies[-1], self._meter.count + count)
            else:
                self._handle_status(message)
            message = self._backlog.popleft() if self._backlog else self._client.next_buffered()
        if count:
            at = self._last_at = now()
            if not self._meter.began:
                self._meter.began, self._meter.early = at, count
            self.outstanding -= count
            if self._meter.add(at, count, size):
                self._report()
        return count

    def _handle_status(self, message: Message) -> None:
        """Handle a status message: an expired pull clears `outstanding`, and a heartbeat is ignored.

        Raises ReadTimeout if no message has come for long, and BenchError for any other status.
        """
        code = check_status(message)
        if code in (b"404", b"408"):
            if now() - self._last_at > self._expires / 2:
                raise ReadTimeout
            self.outstanding = 0
        elif code != b"100":  # a heartbeat
            reason = message.headers[13:].partition(b"\r\n")[0].decode(errors="replace")
            raise BenchError(
                f"The consumer stopped delivering messages: {reason}.",
                "To check its state, run: %js consumer report",
            )

    def _check_order(self, reply: bytes, number: int) -> None:
        """Raise BenchError unless the consumer sequence in the ack subject `reply` is `number`."""
        if int(reply.rsplit(b".", 3)[1]) != number:
            raise BenchError(
                "A message from the stream was lost during delivery.",
                "To check the consumer's state, run: %js consumer report",
            )

    def _ack(self, reply: bytes) -> None:
        """Queue a message's ack; with pauses send it at once; with double acks also await the confirmation.

        Messages that arrive during that wait go into the backlog.
        """
        if not self._double_ack:
            send = self._client.send if self._sleep else self._unsent_acks.append
            send(b"PUB %b 4\r\n+ACK\r\n" % reply)
            return
        inbox = f"{self._inbox}.ack".encode()
        self._client.send(b"PUB %b %b 4\r\n+ACK\r\n" % (reply, inbox))
        while (message := self._client.read()).subject != inbox:
            self._backlog.append(message)

    def flush(self) -> None:
        """Send the remaining acks, and wait until the server has read them."""
        self._client.send(b"".join(self._unsent_acks))
        self._unsent_acks.clear()
        self._client.sync()


def fetch(client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
    """Run `js fetch`: pull each batch once the previous one is complete, recording into `meter`.

    It stops early, without an error, if the messages stop coming. The last acks are flushed.
    """
    reader, left = Reader(client, job, meter, report), job["msgs"]
    try:
        while left:
            reader.pull(min(job["batch"], left))
            sent_at = now()
            if job["sleep"] and reader.prefetch():  # the pauses do not count as latency
                meter.add_latency(now() - sent_at)
            while reader.outstanding:
                left -= reader.process()
            if not job["sleep"]:
                meter.add_latency(now() - sent_at)
    except ReadTimeout:
        pass
    reader.flush()


def consume(client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
    """Run `js consume` or `ordered`: pull more while half a batch is outstanding, recording into `meter`.

    It stops early, without an error, if the messages stop coming. The last acks are flushed.
    """
    reader, left = Reader(client, job, meter, report), job["msgs"]
    try:
        while left:
            if reader.outstanding <= job["batch"] // 2 and left > reader.outstanding:
                reader.pull(min(job["batch"], left) - reader.outstanding)
            left -= reader.process()
    except ReadTimeout:
        pass
    reader.flush()


def get_batches(client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
    """Run `js get batch`: read batches by direct get, without a consumer (ADR-31), recording into `meter`.

    It stops early, without an error, if the stream has no more.
    """
    inbox, left, sequence = client.subscribe_inbox(), job["msgs"], 1
    subject = f"{job['api']}.DIRECT.GET.{job['stream']}"
    meter.began = now()
    while left:
        batch = min(job["batch"], left)
        body = {"seq": sequence, "batch": batch, "next_by_subj": job["filter"]}
        if job["sleep"]:
            time.sleep(job["sleep"])
        sent_at = now()
        client.send(frame(subject, f"{inbox}.get", b"", json.dumps(body).encode()))
        count = size = 0
        while not (code := check_status(message := client.read())):
            similar = client.take_similar(message)
            count += 1 + len(similar)
            size += (1 + len(similar)) * len(message.data)
            last = similar[-1] if similar else message.headers
        if code != b"204" or not count:
            return
        sequence = int(last.partition(b"Nats-Sequence: ")[2].partition(b"\r\n")[0]) + 1
        at = now()
        meter.add_latency(at - sent_at)
        if meter.add(at, count, size):
            report()
        left -= count
