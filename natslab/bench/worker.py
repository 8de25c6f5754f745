"""The processes of one run: one leads, one more for each client, all in a session of their own.

The leader reads the job as a line of JSON from its standard input, whose other end only the kernel holds,
and writes lines of JSON: `{"ready": [cid, ...]}` when all clients are there, `{"count": n}` ten times a
second, and `{"done": [...]}` with what each measured, or `{"trouble": [what, hint]}`. When the input ends,
all of them end.
"""

from __future__ import annotations

import base64
import contextlib
import json
import os
import selectors
import signal
import sys
from collections.abc import Callable
from typing import Any, NoReturn

from natslab.bench import asking, consuming, core, serving, storing
from natslab.bench.messages import Tell
from natslab.bench.meter import WINDOW, Meter
from natslab.bench.raw_client import RawClient, Silence, Trouble, now

Run = Callable[[RawClient, dict[str, Any], Meter, Tell], None]
Before = Callable[[RawClient, dict[str, Any]], None]

#: What a client does before the run begins, and in it.
RUNS: dict[str, tuple[Before | None, Run]] = {
    "pub": (None, core.publish),
    "sub": (core.subscribe, core.receive),
    "request": (None, asking.request),
    "serve": (serving.subscribe, serving.serve),
    "js-pub-sync": (None, asking.store),
    "js-pub-async": (None, storing.publish),
    "js-pub-atomic": (None, storing.batches),
    "js-pub-fast": (None, storing.fast),
    "js-fetch": (None, consuming.fetch),
    "js-consume": (None, consuming.consume),
    "js-get-sync": (None, asking.read),
    "js-get-batch": (None, consuming.get),
    "kv-put": (None, asking.put),
    "kv-get": (None, asking.get),
}


def main() -> None:
    """Lead."""
    job = json.loads(sys.stdin.buffer.readline())
    job["payload"] = base64.b64decode(job["payload"])
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # nobody listens: go
    start, go = os.pipe()
    life, here = os.pipe()  # ends when this process does
    clients: dict[int, int] = {}  # what each says -> its process
    for own in job.pop("clients"):
        says, tells = os.pipe()
        pid = os.fork()
        if not pid:
            for other in (0, 1, go, here, says, *clients):
                os.close(other)
            _client({**job, **own}, start, tells, life)
        os.close(tells)
        clients[says] = pid
    os.close(start)
    _lead(clients, go)
    os.read(0, 1)  # the connections stay until nobody wants to look at them


def _lead(clients: dict[int, int], go: int) -> None:
    heard = selectors.DefaultSelector()
    for one in (0, *clients):
        heard.register(one, selectors.EVENT_READ)
    rest = dict.fromkeys(clients, b"")
    counts = dict.fromkeys(clients, 0)
    ready: list[int] = []
    done: dict[int, dict[str, Any]] = {}
    told = 0
    while rest:
        for key, _ in heard.select():
            got = os.read(key.fd, 1 << 20)
            if key.fd == 0:
                _end()  # whatever it is: nothing more is to be said to us
            if not got:
                _say(trouble=["A client of the benchmark was killed.", "What it had sent is sent."])
                _end()
            *lines, rest[key.fd] = (rest[key.fd] + got).split(b"\n")
            for line in lines:
                said = json.loads(line)
                if "ready" in said:
                    ready.append(said["ready"])
                    if len(ready) == len(clients):
                        _say(ready=ready)
                        os.close(go)
                elif "count" in said:
                    counts[key.fd] = said["count"]
                    if now() - told > WINDOW:
                        told = now()
                        _say(count=sum(counts.values()))
                elif "trouble" in said:
                    _say(**said)
                    _end()
                else:
                    done[key.fd] = said["done"]
                    heard.unregister(key.fd)
                    del rest[key.fd]
                    break
    _say(done=[done[one] for one in clients])


def _say(**said: Any) -> None:
    os.write(1, json.dumps(said).encode() + b"\n")


def _end() -> NoReturn:
    """End every process of this run."""
    os.killpg(0, signal.SIGKILL)
    os._exit(1)


def _client(job: dict[str, Any], start: int, tells: int, life: int) -> NoReturn:
    def say(**said: Any) -> None:
        left = json.dumps(said).encode() + b"\n"
        while left:
            left = left[os.write(tells, left) :]

    signal.signal(signal.SIGPIPE, signal.SIG_IGN)  # a server that closes the connection is to be reported
    try:
        if "beside" in job:
            _beside(job, start, say)
            os.read(life, 1)
        before, run = RUNS[job["run"]]
        client = RawClient(job["host"], job["port"], job["login"], job["patience"])
        if before is not None:
            before(client, job)
        say(ready=client.info.get("client_id", 0))
        os.read(start, 1)  # ends when all are ready
        meter = Meter()
        run(client, job, meter, lambda: say(count=meter.count))
        say(done=meter.facts())
        os.read(life, 1)
    except Silence:
        hint = "Is the server frozen? %natslab status shows; --timeout waits longer."
        say(trouble=[f"No answer came within {job['patience']:g} s.", hint])
    except Trouble as e:
        say(trouble=[e.what, e.hint])
    except BaseException as e:
        with contextlib.suppress(OSError):
            say(trouble=[f"A client of the benchmark failed: {type(e).__name__}: {e}", ""])
    os._exit(0)


def _beside(job: dict[str, Any], start: int, say: Callable[..., None]) -> None:
    """The same with nats-py."""
    from natslab.bench import with_nats_py

    say(ready=0)
    os.read(start, 1)
    meter = Meter()
    with_nats_py.measure(job, meter)
    say(done=meter.facts())
