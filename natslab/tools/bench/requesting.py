"""Closed-loop benchmarks: each request is sent when the reply to the previous one has arrived.

Code between a reply and the next request costs several times its usual time, because the processor's caches
are cold after the wait (measured).
"""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any

from natslab.tools.bench.messages import Pace, Reporter, Subjects, build_headers, frame_parts
from natslab.tools.bench.meter import WINDOW, Meter
from natslab.tools.bench.raw_client import BenchError, Message, RawClient, now
from natslab.tools.bench.replies import ACK, check_status, parse_ack

#: Returns the request with this number, in the two parts of `frame_parts`.
Request = Callable[[int], tuple[bytes, bytes]]
#: Checks the reply to the request with this number, and raises BenchError if it is a failure.
Check = Callable[[int, Message], object]


def run_requests(
    client: RawClient,
    job: dict[str, Any],
    meter: Meter,
    report: Reporter,
    request: Request,
    check: Check,
    *,
    identical: bool = False,
    acks: bool = False,
) -> None:
    """Send the job's requests one at a time, check each reply, and record the latencies in `meter`.

    At a fixed rate, a latency counts from when the request was due. `identical`: all requests are the same.
    `acks`: replies are PubAcks, and an ordinary one skips `check`. It calls `report` once per window. Raises
    BenchError for a reply to another request, and ReadTimeout.
    """
    first, inbox = job["first"], client.subscribe_inbox().encode()
    head, tail = request(first)
    latencies: list[int] = []  # latencies in the current window
    size, window_end = 0, 0
    meter.began = now()
    pace = Pace(job)
    for n in range(job["msgs"]):
        if not identical:
            head, tail = request(first + n)
        reply = b"%b.%d" % (inbox, n)
        if pace.unlimited:
            sent = now()
        else:
            pace.wait_due(1)
            sent = pace.start_time(n)
        client.send(head + reply + tail)
        response = client.read()
        at = now()
        if response.subject != reply:
            raise BenchError(
                "The benchmark received a reply that does not match its last request.",
                "Run the benchmark again.",
            )
        if not (acks and ACK.fullmatch(response.data)):
            check(first + n, response)
        if at >= window_end:
            if latencies:
                meter.add_replies(window_end - 1, latencies, size)
                report()
            latencies, size, window_end = [], 0, (at // WINDOW + 1) * WINDOW
        latencies.append(at - sent)
        size += len(response.data)
    meter.add_replies(at, latencies, size)


def publish_sync(client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
    """Run `js pub sync`: publish to a stream, waiting for each ack, and record the results in `meter`."""
    data: bytes = job["payload"]
    subjects = Subjects(job)
    client.check_size(build_headers(job, job["first"]), data)

    def request(n: int) -> tuple[bytes, bytes]:
        """Return message `n` as the two parts of `frame_parts`."""
        return frame_parts(subjects.for_message(n), build_headers(job, n), data)

    identical = not (subjects.multi or job["dedup"])
    run_requests(
        client,
        job,
        meter,
        report,
        request,
        lambda _, ack: parse_ack(ack, meter),
        identical=identical,
        acks=True,
    )
    meter.bytes = meter.count * len(data)


def request_service(client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
    """Run `service request`: send requests one at a time, and record the results in `meter`."""
    data: bytes = job["payload"]
    headers = build_headers(job)
    client.check_size(headers, data)
    parts = frame_parts(job["subject"], headers, data)
    run_requests(
        client, job, meter, report, lambda _: parts, lambda _, reply: check_status(reply), identical=True
    )
    meter.bytes = meter.count * len(data)


def _key(job: dict[str, Any], n: int) -> int:
    """Return the key for operation `n`: `n` itself, or a random number if the job randomises keys."""
    return random.randrange(job["randomize"]) if job["randomize"] else n


def kv_put(client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
    """Run `kv put`: write numbered keys one at a time, and record the results in `meter`."""
    data: bytes = job["payload"]
    prefix = f"$KV.{job['bucket']}."
    if job["api"] != "$JS.API":  # a bucket's own subjects reach neither another domain nor another account
        prefix = f"{job['api']}.{prefix}"
    client.check_size(b"", data)

    def request(n: int) -> tuple[bytes, bytes]:
        """Return put number `n` as the two parts of `frame_parts`."""
        return frame_parts(f"{prefix}{_key(job, n)}", b"", data)

    run_requests(client, job, meter, report, request, lambda _, ack: parse_ack(ack, meter), acks=True)
    meter.bytes = meter.count * len(data)


def kv_get(client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
    """Run `kv get`: read numbered keys one at a time by direct get, and record the results in `meter`."""
    prefix = f"{job['api']}.DIRECT.GET.KV_{job['bucket']}.$KV.{job['bucket']}."

    def check(n: int, reply: Message) -> None:
        """Raise BenchError if the reply is an error, or reports a missing key."""
        if check_status(reply) == b"404":
            raise BenchError(
                f"The bucket {job['bucket']} has no key called {n}.",
                "To create the keys first, run `%nats bench kv put` with the same flags.",
            )

    run_requests(
        client, job, meter, report, lambda n: frame_parts(f"{prefix}{_key(job, n)}", b"", b""), check
    )


def get_sync(client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
    """Run `js get sync`: read a stream's messages one at a time by sequence, recording into `meter`."""
    subject = f"{job['api']}.DIRECT.GET.{job['stream']}"

    def check(n: int, reply: Message) -> None:
        """Raise BenchError unless the reply is message `n` of the stream."""
        if check_status(reply) == b"404" or b"Nats-Sequence: %d\r\n" % n not in reply.headers:
            raise BenchError(
                f"The stream {job['stream']} has no message with sequence number {n}.",
                "Use a smaller --msgs.",
            )

    run_requests(client, job, meter, report, lambda n: frame_parts(subject, b"", b'{"seq":%d}' % n), check)
