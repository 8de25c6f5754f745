"""Closed-loop benchmarks: each request is sent when the reply to the previous one has arrived.

Code between a reply and the next request costs several times its usual time, because the processor's caches
are cold after the wait (measured).
"""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any

from natslab.bench.answers import ACK, judged, status
from natslab.bench.messages import Pace, Subjects, Tell, around, headers_of
from natslab.bench.meter import WINDOW, Meter
from natslab.bench.raw_client import Message, RawClient, Trouble, now

#: Returns the request with this number, in the two parts of `frame_parts`.
Request = Callable[[int], tuple[bytes, bytes]]
#: Checks the reply to the request with this number, and raises BenchError if it is a failure.
Check = Callable[[int, Message], object]


def ask(
    client: RawClient,
    job: dict[str, Any],
    meter: Meter,
    report: Tell,
    request: Request,
    check: Check,
    *,
    identical: bool = False,
    acks: bool = False,
) -> None:
    """Send the job's requests one at a time, check each reply, and record the latencies in `meter`.

    At a fixed rate, a latency counts from when the request was due. `identical`: all requests are the same.
    `acks`: replies are PubAcks, and an ordinary one skips `check`.
    """
    first, inbox = job["first"], client.inbox().encode()
    head, tail = request(first)
    latencies: list[int] = []  # latencies in the current window
    size, window_end = 0, 0
    meter.began = now()
    pace = Pace(job)
    for n in range(job["msgs"]):
        if not identical:
            head, tail = request(first + n)
        reply = b"%b.%d" % (inbox, n)
        if pace.free:
            sent = now()
        else:
            pace.due(1)
            sent = pace.moment(n)
        client.send(head + reply + tail)
        response = client.read()
        at = now()
        if response.subject != reply:
            raise Trouble("An answer came that is not to the last request.", "Try again.")
        if not (acks and ACK.fullmatch(response.data)):
            check(first + n, response)
        if at >= window_end:
            if latencies:
                meter.answered(window_end - 1, latencies, size)
                report()
            latencies, size, window_end = [], 0, (at // WINDOW + 1) * WINDOW
        latencies.append(at - sent)
        size += len(response.data)
    meter.answered(at, latencies, size)


def store(client: RawClient, job: dict[str, Any], meter: Meter, report: Tell) -> None:
    """Run `js pub sync`: publish to a stream, waiting for each ack, and record the results in `meter`."""
    data: bytes = job["payload"]
    subjects = Subjects(job)
    client.fits(headers_of(job, job["first"]), data)

    def request(n: int) -> tuple[bytes, bytes]:
        return around(subjects.of(n), headers_of(job, n), data)

    identical = not (subjects.many or job["dedup"])
    ask(
        client, job, meter, report, request, lambda _, ack: judged(ack, meter), identical=identical, acks=True
    )
    meter.bytes = meter.count * len(data)


def request(client: RawClient, job: dict[str, Any], meter: Meter, report: Tell) -> None:
    """Run `service request`: send requests one at a time, and record the results in `meter`."""
    data: bytes = job["payload"]
    headers = headers_of(job)
    client.fits(headers, data)
    parts = around(job["subject"], headers, data)
    ask(client, job, meter, report, lambda _: parts, lambda _, reply: status(reply), identical=True)
    meter.bytes = meter.count * len(data)


def _key(job: dict[str, Any], n: int) -> int:
    """Return the key for operation `n`: `n` itself, or a random number if the job randomises keys."""
    return random.randrange(job["randomize"]) if job["randomize"] else n


def put(client: RawClient, job: dict[str, Any], meter: Meter, report: Tell) -> None:
    """Run `kv put`: write numbered keys one at a time, and record the results in `meter`."""
    data: bytes = job["payload"]
    prefix = f"$KV.{job['bucket']}."
    if job["api"] != "$JS.API":  # a bucket's own subjects reach neither another domain nor another account
        prefix = f"{job['api']}.{prefix}"
    client.fits(b"", data)

    def request(n: int) -> tuple[bytes, bytes]:
        return around(f"{prefix}{_key(job, n)}", b"", data)

    ask(client, job, meter, report, request, lambda _, ack: judged(ack, meter), acks=True)
    meter.bytes = meter.count * len(data)


def get(client: RawClient, job: dict[str, Any], meter: Meter, report: Tell) -> None:
    """Run `kv get`: read numbered keys one at a time by direct get, and record the results in `meter`."""
    prefix = f"{job['api']}.DIRECT.GET.KV_{job['bucket']}.$KV.{job['bucket']}."

    def check(n: int, reply: Message) -> None:
        """Raise BenchError if the reply is an error, or reports a missing key."""
        if status(reply) == b"404":
            raise Trouble(
                f"The bucket {job['bucket']} has no key {n}.",
                "Put as many first, with the same flags: %nats bench kv put",
            )

    ask(client, job, meter, report, lambda n: around(f"{prefix}{_key(job, n)}", b"", b""), check)


def read(client: RawClient, job: dict[str, Any], meter: Meter, report: Tell) -> None:
    """Run `js get sync`: read a stream's messages one at a time by sequence, recording into `meter`."""
    subject = f"{job['api']}.DIRECT.GET.{job['stream']}"

    def check(n: int, reply: Message) -> None:
        """Raise BenchError unless the reply is message `n` of the stream."""
        if status(reply) == b"404" or b"Nats-Sequence: %d\r\n" % n not in reply.headers:
            raise Trouble(f"The stream {job['stream']} has no message {n}.", "Give fewer --msgs.")

    ask(client, job, meter, report, lambda n: around(subject, b"", b'{"seq":%d}' % n), check)
