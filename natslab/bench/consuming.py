"""Reading a stream: batches that are fetched, a flow that is kept up, and batches without a consumer."""

from __future__ import annotations

import json
import time
from collections import deque
from typing import Any

from natslab.bench.answers import status
from natslab.bench.messages import Tell, frame
from natslab.bench.meter import Meter
from natslab.bench.raw_client import Message, RawClient, Silence, Trouble, now


class Reader:
    """The messages of a consumer: asked for, counted, acked."""

    def __init__(self, client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
        self._client = client
        self._meter = meter
        self._tell = tell
        self._next = f"{job['api']}.CONSUMER.MSG.NEXT.{job['stream']}.{job['consumer']}"
        self._inbox = client.inbox()
        self._patience = int(job["patience"] * 1e9)
        self._acks: bool = job["acks"] != "none"
        self._double: bool = job["doubleack"]
        self._sleep: float = job["sleep"]
        self._ordered: bool = job["ordered"]
        self._quick = not (self._sleep or self._double)  # many messages at a time
        self._waiting: list[bytes] = []  # acks that are still to be sent
        self._kept: deque[Message] = deque()  # arrived, and not yet processed
        self._last = now()
        self.asked = 0  # messages that are on their way

    def ask(self, count: int) -> None:
        """Ask for so many more; acks go before."""
        body = json.dumps({"batch": count, "expires": self._patience}).encode()
        self._client.send(b"".join([*self._waiting, frame(self._next, f"{self._inbox}.next", b"", body)]))
        self._waiting.clear()
        self.asked += count

    def prefetch(self) -> bool:
        """Wait for all that was asked for, and keep it for `take`; returns whether all of it arrived."""
        for _ in range(self.asked):
            try:
                self._kept.append(self._client.read())
            except Silence:
                return False
            if not self._kept[-1].reply:  # a status
                return False
        return True

    def take(self) -> int:
        """Wait for messages, and deal with all that are here; returns how many.

        With pauses or double acks it takes only one, so that each is timed.
        Raises Silence when there are none for too long.
        """
        came = size = 0
        message: Message | None = self._kept.popleft() if self._kept else self._client.read()
        while message is not None:
            if message.reply:
                came += 1
                size += len(message.data)
                if self._ordered:
                    self._check(message.reply, self._meter.count + came)
                if self._sleep:
                    time.sleep(self._sleep)
                if self._acks:
                    self._ack(message.reply)
                if not self._quick:
                    break
                replies = self._client.alike(message)
                came += len(replies)
                size += len(replies) * len(message.data)
                if self._acks and replies:
                    self._waiting.append(b"PUB %b 4\r\n+ACK\r\n" % b" 4\r\n+ACK\r\nPUB ".join(replies))
                elif self._ordered and replies:
                    self._check(replies[-1], self._meter.count + came)
            else:
                self._told(message)
            message = self._kept.popleft() if self._kept else self._client.next()
        if came:
            at = self._last = now()
            if not self._meter.began:
                self._meter.began, self._meter.early = at, came
            self.asked -= came
            if self._meter.add(at, came, size):
                self._tell()
        return came

    def _told(self, message: Message) -> None:
        """A status: nothing was there for as long as was asked for, or it cannot go on."""
        said = status(message)
        if said in (b"404", b"408"):
            if now() - self._last > self._patience / 2:
                raise Silence
            self.asked = 0
        elif said != b"100":  # a heartbeat
            words = message.headers[13:].partition(b"\r\n")[0].decode(errors="replace")
            raise Trouble(f"The consumer hands out nothing more: {words}.", "%js consumer report shows it.")

    def _check(self, reply: bytes, number: int) -> None:
        if int(reply.rsplit(b".", 3)[1]) != number:
            raise Trouble("A message of the stream got lost on its way.", "%js consumer report shows more.")

    def _ack(self, reply: bytes) -> None:
        if not self._double:
            send = self._client.send if self._sleep else self._waiting.append
            send(b"PUB %b 4\r\n+ACK\r\n" % reply)
            return
        back = f"{self._inbox}.ack".encode()
        self._client.send(b"PUB %b %b 4\r\n+ACK\r\n" % (reply, back))
        while (answer := self._client.read()).subject != back:
            self._kept.append(answer)

    def settle(self) -> None:
        """Send the acks that are left, and wait until the server has them."""
        self._client.send(b"".join(self._waiting))
        self._waiting.clear()
        self._client.sync()


def fetch(client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
    """`js fetch`: ask for a batch, and for the next when all of it is there."""
    reader, left = Reader(client, job, meter, tell), job["msgs"]
    try:
        while left:
            reader.ask(min(job["batch"], left))
            asked = now()
            if job["sleep"] and reader.prefetch():  # the pauses are no part of the time that it takes
                meter.wait(now() - asked)
            while reader.asked:
                left -= reader.take()
            if not job["sleep"]:
                meter.wait(now() - asked)
    except Silence:
        pass
    reader.settle()


def consume(client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
    """`js consume` and `ordered`: ask for more while half a batch is still on its way."""
    reader, left = Reader(client, job, meter, tell), job["msgs"]
    try:
        while left:
            if reader.asked <= job["batch"] // 2 and left > reader.asked:
                reader.ask(min(job["batch"], left) - reader.asked)
            left -= reader.take()
    except Silence:
        pass
    reader.settle()


def get(client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
    """`js get batch`: batches straight from the stream, without a consumer (ADR-31)."""
    inbox, left, sequence = client.inbox(), job["msgs"], 1
    to = f"{job['api']}.DIRECT.GET.{job['stream']}"
    meter.began = now()
    while left:
        batch = min(job["batch"], left)
        body = {"seq": sequence, "batch": batch, "next_by_subj": job["filter"]}
        if job["sleep"]:
            time.sleep(job["sleep"])
        asked = now()
        client.send(frame(to, f"{inbox}.get", b"", json.dumps(body).encode()))
        came = size = 0
        while not (said := status(message := client.read())):
            alike = client.alike(message)
            came += 1 + len(alike)
            size += (1 + len(alike)) * len(message.data)
            last = alike[-1] if alike else message.headers
        if said != b"204" or not came:
            return
        sequence = int(last.partition(b"Nats-Sequence: ")[2].partition(b"\r\n")[0]) + 1
        at = now()
        meter.wait(at - asked)
        if meter.add(at, came, size):
            tell()
        left -= came
