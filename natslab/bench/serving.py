"""`service serve`: answer every request, and be found as a service (ADR-32)."""

from __future__ import annotations

import json
import secrets
import time
from typing import Any

from natslab.bench.messages import Tell, frame
from natslab.bench.meter import Meter
from natslab.bench.raw_client import Message, RawClient, Silence, now

NAME = "nats-bench-service"
_ASKED = ("PING", "INFO", "STATS")
_PAUSE = 0.25  # seconds without a request after which the count is told


def subscribe(client: RawClient, job: dict[str, Any]) -> None:
    """Before the run: in the queue group of services, and where services are looked for."""
    job["id"] = secrets.token_hex(11)
    client.send(f"SUB {job['subject']} q 1\r\n".encode())
    looked = [f"$SRV.{what}{whom}" for what in _ASKED for whom in ("", f".{NAME}", f".{NAME}.{job['id']}")]
    client.send("".join(f"SUB {subject} {sid}\r\n" for sid, subject in enumerate(looked, 2)).encode())
    client.sync()


def serve(client: RawClient, job: dict[str, Any], meter: Meter, tell: Tell) -> None:
    """Answer until this process is ended."""
    client.patience(_PAUSE)
    began = time.time()
    meter.began = now()
    while True:
        try:
            message: Message | None = client.read()
        except Silence:
            tell()  # ends this process when nobody listens any more
            continue
        answers, count, size = [], 0, 0
        while message is not None:
            reply = message.reply.decode()
            if message.subject.startswith(b"$SRV."):
                answers.append(frame(reply, "", b"", _described(message.subject, job, meter, began)))
            else:
                if job["sleep"]:
                    client.send(b"".join(answers))  # they must not wait for this request's pause too
                    answers.clear()
                    time.sleep(job["sleep"])
                count += 1
                size += len(message.data)
                if reply:
                    answers.append(b"PUB %b 2\r\nok\r\n" % message.reply)
            message = client.next()
        client.send(b"".join(answers))
        if count and meter.add(now(), count, size):
            tell()


def _described(asked: bytes, job: dict[str, Any], meter: Meter, began: float) -> bytes:
    """What the service says of itself."""
    what = asked.split(b".")[1].decode()
    said: dict[str, Any] = {
        "type": f"io.nats.micro.v1.{what.lower()}_response",
        "name": NAME, "id": job["id"], "version": "1.0.0", "metadata": {},
    }  # fmt: skip
    endpoint = {"name": "default", "subject": job["subject"], "queue_group": "q"}
    if what == "INFO":
        said |= {"description": "answers a benchmark", "endpoints": [{**endpoint, "metadata": {}}]}
    elif what == "STATS":
        counts = {"num_requests": meter.count, "num_errors": 0, "last_error": "", "processing_time": 0}
        started = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(began))
        said |= {"started": started, "endpoints": [{**endpoint, **counts, "average_processing_time": 0}]}
    return json.dumps(said).encode()
