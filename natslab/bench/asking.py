"""Requests one after the other, each sent when the answer to the one before is there.

What is done between an answer and the next request counts several times: the processor has done other things
meanwhile, and everything is new to it (measured).
"""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any

from natslab.bench.answers import ACK, judged, status
from natslab.bench.messages import Pace, Subjects, Tell, around, headers_of
from natslab.bench.meter import WINDOW, Meter
from natslab.bench.raw_client import Message, RawClient, Trouble, now

#: The request with that number, as `around` gives it.
Request = Callable[[int], tuple[bytes, bytes]]
#: Looks at the answer to the request with that number, and raises Trouble when it is none.
Check = Callable[[int, Message], object]


def ask(
    client: RawClient,
    job: dict[str, Any],
    meter: Meter,
    tell: Tell,
    request: Request,
    check: Check,
    *,
    alike: bool = False,
    acks: bool = False,
) -> None:
    """Measure how long each takes; with a clock, from when it was to be sent.

    `alike`: all requests are one. `acks`: streams answer, which is checked before `check` is asked.
    """
    first, inbox = job["first"], client.inbox().encode()
    before, behind = request(first)
    waits: list[int] = []  # of the answers in this window
    size, end = 0, 0
    meter.began = now()
    pace = Pace(job)
    for n in range(job["msgs"]):
        if not alike:
            before, behind = request(first + n)
        reply = b"%b.%d" % (inbox, n)
        if pace.free:
            sent = now()
        else:
            pace.due(1)
            sent = pace.moment(n)
        client.send(before + reply + behind)
        answer = client.read()
        at = now()
        if answer.subject != reply:
            raise Trouble("An answer came that is not to the last request.", "Try again.")
        if not (acks and ACK.fullmatch(answer.data)):
            check(first + n, answer)
        if at >= end:
            if waits:
                meter.answered(end - 1, waits, size)
                tell()
            waits, size, end = [], 0, (at // WINDOW + 1) * WINDOW
        waits.append(at - sent)
        size += len(answer.data)
    meter.answered(at, waits, size)


def store(client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
    """`js pub sync`: publish to a stream, and wait for its ack."""
    data: bytes = job["payload"]
    subjects = Subjects(job)
    client.fits(headers_of(job, job["first"]), data)

    def request(n: int) -> tuple[bytes, bytes]:
        return around(subjects.of(n), headers_of(job, n), data)

    alike = not (subjects.many or job["dedup"])
    ask(client, job, meter, tell, request, lambda _, answer: judged(answer, meter), alike=alike, acks=True)
    meter.bytes = meter.count * len(data)


def request(client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
    """`service request`."""
    data: bytes = job["payload"]
    headers = headers_of(job)
    client.fits(headers, data)
    whole = around(job["subject"], headers, data)
    ask(client, job, meter, tell, lambda _: whole, lambda _, answer: status(answer), alike=True)
    meter.bytes = meter.count * len(data)


def _key(job: dict[str, Any], n: int) -> int:
    return random.randrange(job["randomize"]) if job["randomize"] else n


def put(client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
    """`kv put`: keys are numbers."""
    data: bytes = job["payload"]
    lead = f"$KV.{job['bucket']}."
    if job["api"] != "$JS.API":  # a bucket's own subjects reach neither another domain nor another account
        lead = f"{job['api']}.{lead}"
    client.fits(b"", data)

    def request(n: int) -> tuple[bytes, bytes]:
        return around(f"{lead}{_key(job, n)}", b"", data)

    ask(client, job, meter, tell, request, lambda _, answer: judged(answer, meter), acks=True)
    meter.bytes = meter.count * len(data)


def get(client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
    """`kv get`: the last value of a key, straight from the stream."""
    lead = f"{job['api']}.DIRECT.GET.KV_{job['bucket']}.$KV.{job['bucket']}."

    def check(n: int, answer: Message) -> None:
        if status(answer) == b"404":
            raise Trouble(
                f"The bucket {job['bucket']} has no key {n}.",
                "Put as many first, with the same flags: %nats bench kv put",
            )

    ask(client, job, meter, tell, lambda n: around(f"{lead}{_key(job, n)}", b"", b""), check)


def read(client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
    """`js get sync`: each message of a stream by its sequence."""
    to = f"{job['api']}.DIRECT.GET.{job['stream']}"

    def check(n: int, answer: Message) -> None:
        if status(answer) == b"404" or b"Nats-Sequence: %d\r\n" % n not in answer.headers:
            raise Trouble(f"The stream {job['stream']} has no message {n}.", "Give fewer --msgs.")

    ask(client, job, meter, tell, lambda n: around(to, b"", b'{"seq":%d}' % n), check)
