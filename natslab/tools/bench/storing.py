"""Benchmarks that publish many messages to a stream before any ack: async, atomic and fast batches."""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterator
from itertools import islice
from typing import Any

from natslab.tools.bench.messages import Pace, Reporter, Subjects, build_headers, frame, frame_parts
from natslab.tools.bench.meter import Meter
from natslab.tools.bench.raw_client import BenchError, Message, RawClient, now
from natslab.tools.bench.replies import AckReader, parse_ack, parse_flow_ack

CHUNK_MESSAGES = 100  # messages that are written, and timed, at once
_ACK_READ_INTERVAL = 1000  # messages of a large batch after which the pending acks are read


def publish_async(client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
    """Run `js pub async`: like the nats CLI, send a batch and await all its acks; record into `meter`."""
    data: bytes = job["payload"]
    subjects, inbox = Subjects(job), client.subscribe_inbox()
    client.check_size(build_headers(job, 0), data)
    # If all messages are identical, each batch reuses the frames of the first.
    identical = not (subjects.multi or job.get("dedup"))
    cache: dict[int, bytes] = {}
    acks = AckReader(client, inbox, meter)
    sent: list[int] = []  # send time of each message of this batch
    waiting: set[int] = set()  # the messages of this batch that have no ack yet

    def collect_acks(seconds: float | None = None) -> None:
        """Read acks, waiting at most `seconds` if given; take them off `waiting` and add them to `meter`.

        A new window calls `report`. Raises BenchError for a second ack of a message.
        """
        if not (numbers := acks.read(seconds)):
            return
        at, before = now(), len(waiting)
        waiting.difference_update(numbers)
        if before - len(waiting) != len(numbers):
            raise BenchError(
                "The benchmark received two acknowledgements for the same message.",
                "Run the benchmark again.",
            )
        for sent_at, count in Counter(map(sent.__getitem__, numbers)).items():
            meter.add_latency(at - sent_at, count)
        if meter.add(at, len(numbers), len(numbers) * len(data)):
            report()

    first, left, done = job["first"], job["msgs"], 0
    meter.began = now()
    pace = Pace(job, idle=collect_acks)
    while left:
        batch = min(job["batch"], left)
        sent.clear()
        waiting.update(range(batch))
        while len(sent) < batch:
            count = pace.wait_due(min(CHUNK_MESSAGES, batch - len(sent)))
            begin = len(sent)
            chunk = cache.get(begin) if count == CHUNK_MESSAGES else None
            if chunk is None:
                chunk = b"".join(
                    frame(
                        subjects.for_message(first + i), f"{inbox}.{i}", build_headers(job, first + i), data
                    )
                    for i in range(begin, begin + count)
                )
                if identical and count == CHUNK_MESSAGES:
                    cache[begin] = chunk
            at = now()
            sent += (
                [at] * count
                if pace.unlimited
                else [pace.start_time(done + i) for i in range(begin, begin + count)]
            )
            client.send(chunk)
            if not pace.unlimited or len(sent) % _ACK_READ_INTERVAL == 0:
                collect_acks(0.0)
        while waiting:
            collect_acks()
        first, left, done = first + batch, left - batch, done + batch


def publish_atomic(client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
    """Run `js pub atomic`: send batches that are stored whole, with one ack each (ADR-50), into `meter`."""
    data: bytes = job["payload"]
    subjects, inbox = Subjects(job), client.subscribe_inbox()
    client.check_size(build_headers(job, 0, batch=inbox, sequence=0, commit=True), data)
    first, left, done = job["first"], job["msgs"], 0
    cache: dict[int, bytes] = {}
    identical = not (subjects.multi or job.get("dedup"))
    meter.began = now()
    pace = Pace(job)
    while left:
        batch = min(job["batch"], left)
        # Send it whole when its last message is due: a server abandons a batch that is too slow.
        due = 0
        while due < batch:
            due += pace.wait_due(batch - due)
        sent = pace.start_time(done + batch - 1)
        if (frames := cache.get(batch)) is None:
            frames = b"".join(
                frame(
                    subjects.for_message(first + i),
                    f"{inbox}.1" if i == batch - 1 else "",
                    build_headers(job, first + i, batch=inbox, sequence=i + 1, commit=i == batch - 1),
                    data,
                )
                for i in range(batch)
            )
            if identical:
                cache[batch] = frames
        client.send(frames)
        if (count := parse_ack(client.read(), meter)) != batch:
            raise BenchError(
                f"The stream stored only {count} of the {batch} messages in a batch.",
                "Run the benchmark again.",
            )
        at = now()
        meter.add_latency(at - sent)
        if meter.add(at, batch, batch * len(data)):
            report()
        first, left, done = first + batch, left - batch, done + batch


def publish_fast(client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
    """Run `js pub fast`: send one batch whose acks control the flow (ADR-50), recording into `meter`."""
    data: bytes = job["payload"]
    total = job["msgs"]
    client.check_size(build_headers(job, 0), data)
    frames = _fast_frames(job, client.subscribe_inbox(">"))
    in_flight: deque[int] = deque()  # send time of each unacked message
    sent, allowed = 0, 1  # the reply to the first message sets the flow

    def handle_ack(message: Message | None) -> None:
        """Apply a flow ack, if any: record the newly acked messages, and raise the number allowed.

        They leave `in_flight`, and a new window calls `report`. Raises BenchError if the batch ends early.
        """
        nonlocal allowed
        if message is None:
            return
        acked, window = parse_flow_ack(message, meter)
        if not window and acked != total:
            raise BenchError(
                f"The stream ended the batch after {acked:,} of {total:,} messages.",
                "Run the benchmark again.",
            )
        allowed = min(total, acked + window * job["max_outstanding_acks"])
        at, new = now(), acked - meter.count
        times = [in_flight.popleft() for _ in range(new)]
        # With pacing, the earlier messages waited for the client's pauses, so only the last is timed.
        for sent_at, count in Counter(times if pace.unlimited else times[-1:]).items():
            meter.add_latency(at - sent_at, count)
        if new > 0 and meter.add(at, new, new * len(data)):
            report()

    meter.began = now()
    pace = Pace(job, idle=lambda seconds: handle_ack(client.poll(seconds)))
    while meter.count < total:
        if sent >= allowed:
            handle_ack(client.read())
        elif (message := client.poll()) is not None:
            handle_ack(message)
        else:
            count = pace.wait_due(min(CHUNK_MESSAGES, allowed - sent))
            chunk = b"".join(islice(frames, count))
            in_flight += (
                [now()] * count if pace.unlimited else map(pace.start_time, range(sent, sent + count))
            )
            client.send(chunk)
            sent += count


def _fast_frames(job: dict[str, Any], inbox: str) -> Iterator[bytes]:
    """Yield a fast batch's frames; a gap fails it. Reply subjects mark start (0), append (1), commit (2)."""
    subjects, total = Subjects(job), job["msgs"]
    identical = not (subjects.multi or job.get("dedup"))
    for sequence, number in enumerate(range(job["first"], job["first"] + total), 1):
        if sequence == 1 or not identical:
            head, tail = frame_parts(subjects.for_message(number), build_headers(job, number), job["payload"])
            head += f"{inbox}.{job['batch']}.fail".encode()
        operation = 2 if sequence == total else 0 if sequence == 1 else 1
        yield b"%b.%d.%d.$FI%b" % (head, sequence, operation, tail)
