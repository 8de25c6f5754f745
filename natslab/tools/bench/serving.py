"""The `service serve` benchmark: reply to every request, and be discoverable as a service (ADR-32)."""

from __future__ import annotations

import json
import secrets
import time
from typing import Any

from natslab.tools.bench.messages import Reporter, frame
from natslab.tools.bench.meter import Meter
from natslab.tools.bench.raw_client import Message, RawClient, ReadTimeout, now

SERVICE_NAME = "nats-bench-service"
_DISCOVERY = ("PING", "INFO", "STATS")
_IDLE_TIMEOUT = 0.25  # seconds without a request after which the count is reported


def subscribe(client: RawClient, job: dict[str, Any]) -> None:
    """Subscribe to the job's subject in the queue "q" and to the $SRV subjects; this sets `job["id"]`."""
    job["id"] = secrets.token_hex(11)
    client.send(f"SUB {job['subject']} q 1\r\n".encode())
    subjects = [
        f"$SRV.{kind}{suffix}"
        for kind in _DISCOVERY
        for suffix in ("", f".{SERVICE_NAME}", f".{SERVICE_NAME}.{job['id']}")
    ]
    client.send("".join(f"SUB {subject} {sid}\r\n" for sid, subject in enumerate(subjects, 2)).encode())
    client.sync()


def serve(client: RawClient, job: dict[str, Any], meter: Meter, report: Reporter) -> None:
    """Reply "ok" to every request and answer discovery, counting into `meter`, until killed."""
    client.set_timeout(_IDLE_TIMEOUT)
    started = time.time()
    meter.began = now()
    while True:
        try:
            message: Message | None = client.read()
        except ReadTimeout:
            report()  # ends this process if its parent is gone
            continue
        replies, count, size = [], 0, 0
        while message is not None:
            reply = message.reply.decode()
            if message.subject.startswith(b"$SRV."):
                replies.append(frame(reply, "", b"", _discovery_reply(message.subject, job, meter, started)))
            else:
                if job["sleep"]:
                    client.send(b"".join(replies))  # they must not wait for this request's pause too
                    replies.clear()
                    time.sleep(job["sleep"])
                count += 1
                size += len(message.data)
                if reply:
                    replies.append(b"PUB %b 2\r\nok\r\n" % message.reply)
            message = client.next_buffered()
        client.send(b"".join(replies))
        if count and meter.add(now(), count, size):
            report()


def _discovery_reply(subject: bytes, job: dict[str, Any], meter: Meter, start_time: float) -> bytes:
    """Return the JSON reply to a $SRV PING, INFO or STATS request on `subject`."""
    kind = subject.split(b".")[1].decode()
    reply: dict[str, Any] = {
        "type": f"io.nats.micro.v1.{kind.lower()}_response",
        "name": SERVICE_NAME, "id": job["id"], "version": "1.0.0", "metadata": {},
    }  # fmt: skip
    endpoint = {"name": "default", "subject": job["subject"], "queue_group": "q"}
    if kind == "INFO":
        reply |= {"description": "replies to benchmark requests", "endpoints": [{**endpoint, "metadata": {}}]}
    elif kind == "STATS":
        counts = {"num_requests": meter.count, "num_errors": 0, "last_error": "", "processing_time": 0}
        started = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(start_time))
        reply |= {"started": started, "endpoints": [{**endpoint, **counts, "average_processing_time": 0}]}
    return json.dumps(reply).encode()
