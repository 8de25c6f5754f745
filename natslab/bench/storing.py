"""Many messages to a stream before any is answered: asynchronous publishes, atomic and fast batches."""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterator
from itertools import islice
from typing import Any

from natslab.bench.answers import Acks, flow, judged
from natslab.bench.messages import Pace, Subjects, Tell, around, frame, headers_of
from natslab.bench.meter import Meter
from natslab.bench.raw_client import Message, RawClient, Trouble, now

PIECE = 100  # messages that are handed over, and timed, at once
_UNREAD = 1000  # messages of a large batch after which the acks that have come are read


def publish(client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
    """`js pub async`: a batch goes out, then all its acks are waited for, as the nats command line does."""
    data: bytes = job["payload"]
    subjects, inbox = Subjects(job), client.inbox()
    client.fits(headers_of(job, 0), data)
    # Where all messages are alike, the frames of one batch are those of the next.
    alike = not (subjects.many or job.get("dedup"))
    made: dict[int, bytes] = {}
    acks = Acks(client, inbox, meter)
    sent: list[int] = []  # when each message of this batch went
    waiting: set[int] = set()  # the messages of this batch that have no ack yet

    def collect(seconds: float | None = None) -> None:
        if not (numbers := acks.take(seconds)):
            return
        at, before = now(), len(waiting)
        waiting.difference_update(numbers)
        if before - len(waiting) != len(numbers):
            raise Trouble("A message was acked twice.", "Try again.")
        for moment, count in Counter(map(sent.__getitem__, numbers)).items():
            meter.wait(at - moment, count)
        if meter.add(at, len(numbers), len(numbers) * len(data)):
            tell()

    first, left, done = job["first"], job["msgs"], 0
    meter.began = now()
    pace = Pace(job, idle=collect)
    while left:
        batch = min(job["batch"], left)
        sent.clear()
        waiting.update(range(batch))
        while len(sent) < batch:
            some = pace.due(min(PIECE, batch - len(sent)))
            begin = len(sent)
            piece = made.get(begin) if some == PIECE else None
            if piece is None:
                piece = b"".join(
                    frame(subjects.of(first + i), f"{inbox}.{i}", headers_of(job, first + i), data)
                    for i in range(begin, begin + some)
                )
                if alike and some == PIECE:
                    made[begin] = piece
            at = now()
            sent += [at] * some if pace.free else [pace.moment(done + i) for i in range(begin, begin + some)]
            client.send(piece)
            if not pace.free or len(sent) % _UNREAD == 0:
                collect(0.0)
        while waiting:
            collect()
        first, left, done = first + batch, left - batch, done + batch


def batches(client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
    """`js pub atomic`: each batch is stored as a whole, with one ack (ADR-50)."""
    data: bytes = job["payload"]
    subjects, inbox = Subjects(job), client.inbox()
    client.fits(headers_of(job, 0, batch=inbox, sequence=0, commit=True), data)
    first, left, done = job["first"], job["msgs"], 0
    made: dict[int, bytes] = {}
    alike = not (subjects.many or job.get("dedup"))
    meter.began = now()
    pace = Pace(job)
    while left:
        batch = min(job["batch"], left)
        # It goes as a whole when its last message is due: a server abandons a batch that is too slow.
        due = 0
        while due < batch:
            due += pace.due(batch - due)
        sent = pace.moment(done + batch - 1)
        if (whole := made.get(batch)) is None:
            whole = b"".join(
                frame(
                    subjects.of(first + i), f"{inbox}.1" if i == batch - 1 else "",
                    headers_of(job, first + i, batch=inbox, sequence=i + 1, commit=i == batch - 1), data,
                )
                for i in range(batch)
            )  # fmt: skip
            if alike:
                made[batch] = whole
        client.send(whole)
        if (count := judged(client.read(), meter)) != batch:
            raise Trouble(f"The stream stored {count} messages of a batch of {batch}.", "Try again.")
        at = now()
        meter.wait(at - sent)
        if meter.add(at, batch, batch * len(data)):
            tell()
        first, left, done = first + batch, left - batch, done + batch


def fast(client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
    """`js pub fast`: all messages are one batch, whose acks say how many more may go (ADR-50)."""
    data: bytes = job["payload"]
    total = job["msgs"]
    client.fits(headers_of(job, 0), data)
    frames = _fast_frames(job, client.inbox(">"))
    under_way: deque[int] = deque()  # when each message went
    sent, allowed = 0, 1  # the answer to the first tells the flow

    def handle_ack(message: Message | None) -> None:
        nonlocal allowed
        if message is None:
            return
        acked, each = flow(message, meter)
        if not each and acked != total:
            raise Trouble(f"The stream ended the batch after {acked:,} of {total:,} messages.", "Try again.")
        allowed = min(total, acked + each * job["max_outstanding_acks"])
        at, new = now(), acked - meter.count
        moments = [under_way.popleft() for _ in range(new)]
        # Under a pace the earlier messages waited for our own pauses, so only the last one is timed.
        for moment, count in Counter(moments if pace.free else moments[-1:]).items():
            meter.wait(at - moment, count)
        if new > 0 and meter.add(at, new, new * len(data)):
            tell()

    meter.began = now()
    pace = Pace(job, idle=lambda seconds: handle_ack(client.poll(seconds)))
    while meter.count < total:
        if sent >= allowed:
            handle_ack(client.read())
        elif (message := client.poll()) is not None:
            handle_ack(message)
        else:
            some = pace.due(min(PIECE, allowed - sent))
            piece = b"".join(islice(frames, some))
            under_way += [now()] * some if pace.free else map(pace.moment, range(sent, sent + some))
            client.send(piece)
            sent += some


def _fast_frames(job: dict[str, Any], inbox: str) -> Iterator[bytes]:
    """The messages of a fast batch, which a gap ends. A reply subject says: 0 start, 1 append, 2 commit."""
    subjects, total = Subjects(job), job["msgs"]
    alike = not (subjects.many or job.get("dedup"))
    for sequence, number in enumerate(range(job["first"], job["first"] + total), 1):
        if sequence == 1 or not alike:
            before, behind = around(subjects.of(number), headers_of(job, number), job["payload"])
            before += f"{inbox}.{job['batch']}.fail".encode()
        operation = 2 if sequence == total else 0 if sequence == 1 else 1
        yield b"%b.%d.%d.$FI%b" % (before, sequence, operation, behind)
