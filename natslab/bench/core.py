"""Core NATS: publish, subscribe."""

from __future__ import annotations

from typing import Any

from natslab.bench.messages import Pace, Subjects, Tell, frame, headers_of
from natslab.bench.meter import Meter
from natslab.bench.raw_client import RawClient, Silence, now

CHUNK = 128 * 1024  # bytes that are handed over at once


def publish(client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
    """Publish so many messages, and wait until the server has read the last."""
    data: bytes = job["payload"]
    subjects = Subjects(job)
    headers = headers_of(job)
    client.fits(headers, data)
    first, left = job["first"], job["msgs"]
    one = frame(subjects.of(0), "", headers, data)
    at_once = max(1, CHUNK // len(one))
    whole = b"" if subjects.many else one * min(at_once, left)
    meter.began = now()
    pace = Pace(job)
    while left:
        some = pace.due(min(at_once, left))
        if subjects.many:
            numbers = range(first, first + some)
            client.send(b"".join([frame(subjects.of(n), "", headers, data) for n in numbers]))
        else:
            client.send(whole if some == at_once else one * some)
        first, left = first + some, left - some
        if meter.add(now(), some, some * len(data)):
            tell()
    client.sync()
    meter.ended = now()


def subscribe(client: RawClient, job: dict[str, Any]) -> None:
    """Before the run: the server knows it when this returns."""
    subject = job["subject"] + (".*" if job.get("multisubject") else "")
    client.send(f"SUB {subject} 1\r\n".encode())
    client.sync()


def receive(client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
    """Count messages from the first one on, until all are there or none came for a while."""
    left = job["msgs"]
    client.patience(1.0)
    while left:
        try:
            count, size = client.count(left)
        except Silence:
            tell()  # ends this process when nobody listens any more
            if meter.count and now() - meter.ended > job["patience"] * 1e9:
                return
            continue
        at = now()
        if not meter.began:
            meter.began, meter.early = at, count
        left -= count
        if meter.add(at, count, size):
            tell()
