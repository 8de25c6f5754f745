"""The core NATS benchmarks: publish and subscribe."""

from __future__ import annotations

from typing import Any

from natslab.tools.bench.messages import Pace, Reporter, Subjects, build_headers, frame
from natslab.tools.bench.meter import Meter
from natslab.tools.bench.raw_client import RawClient, ReadTimeout, now

CHUNK_SIZE = 128 * 1024  # bytes per write


def publish(client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
    """Run `pub`: publish the job's messages, wait until the server has them, and record into `meter`."""
    data: bytes = job["payload"]
    subjects = Subjects(job)
    headers = build_headers(job)
    client.check_size(headers, data)
    first, left = job["first"], job["msgs"]
    message = frame(subjects.for_message(0), "", headers, data)
    per_chunk = max(1, CHUNK_SIZE // len(message))
    chunk = b"" if subjects.multi else message * min(per_chunk, left)
    meter.began = now()
    pace = Pace(job)
    while left:
        count = pace.wait_due(min(per_chunk, left))
        if subjects.multi:
            numbers = range(first, first + count)
            client.send(b"".join([frame(subjects.for_message(n), "", headers, data) for n in numbers]))
        else:
            client.send(chunk if count == per_chunk else message * count)
        first, left = first + count, left - count
        if meter.add(now(), count, count * len(data)):
            report()
    client.sync()
    meter.ended = now()


def subscribe(client: RawClient, job: dict[str, Any]) -> None:
    """Subscribe to the job's subject before the run, and wait until the server has the subscription."""
    subject = job["subject"] + (".*" if job.get("multisubject") else "")
    client.send(f"SUB {subject} 1\r\n".encode())
    client.sync()


def receive(client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
    """Run `sub`: count messages into `meter`, from the first until all have arrived or they stop coming.

    It sets the client's timeout to one second, and waits indefinitely for the first message.
    """
    left = job["msgs"]
    client.set_timeout(1.0)
    while left:
        try:
            count, size = client.count_messages(left)
        except ReadTimeout:
            report()  # ends this process if its parent is gone
            if meter.count and now() - meter.ended > job["patience"] * 1e9:
                return
            continue
        at = now()
        if not meter.began:
            meter.began, meter.early = at, count
        left -= count
        if meter.add(at, count, size):
            report()
