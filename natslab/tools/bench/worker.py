"""The processes of one run: a leader and one process per client, in their own process group.

The leader reads the job as a JSON line from stdin, whose other end only the kernel holds. It writes JSON
lines: `{"ready": [cid, ...]}` when all clients have connected, `{"count": n}` ten times a second, and
`{"done": [...]}` with each client's measurements, or `{"trouble": [problem, hint]}`. When stdin closes, all
processes end.
"""

from __future__ import annotations

import base64
import contextlib
import json
import os
import selectors
import socket
import sys
import threading
from collections.abc import Callable
from typing import Any, NoReturn

from natslab._system.signals import Signal, signal_group
from natslab._system.workers import start_workers
from natslab.tools.bench import consuming, core, requesting, serving, storing
from natslab.tools.bench.messages import Reporter
from natslab.tools.bench.meter import WINDOW, Meter
from natslab.tools.bench.raw_client import BenchError, RawClient, ReadTimeout, now

Run = Callable[[RawClient, dict[str, Any], Meter, Reporter], None]
Setup = Callable[[RawClient, dict[str, Any]], None]

#: Each benchmark's setup before the run, and the run itself.
RUNS: dict[str, tuple[Setup | None, Run]] = {
    "pub": (None, core.publish),
    "sub": (core.subscribe, core.receive),
    "request": (None, requesting.request_service),
    "serve": (serving.subscribe, serving.serve),
    "js-pub-sync": (None, requesting.publish_sync),
    "js-pub-async": (None, storing.publish_async),
    "js-pub-atomic": (None, storing.publish_atomic),
    "js-pub-fast": (None, storing.publish_fast),
    "js-fetch": (None, consuming.fetch),
    "js-consume": (None, consuming.consume),
    "js-get-sync": (None, requesting.get_sync),
    "js-get-batch": (None, consuming.get_batches),
    "kv-put": (None, requesting.kv_put),
    "kv-get": (None, requesting.kv_get),
}


def main() -> None:
    """Run the leader: read the job, start the clients, relay their reports, and wait for stdin to close."""
    job = json.loads(sys.stdin.buffer.readline())
    job["payload"] = base64.b64decode(job["payload"])
    try:
        clients = start_workers(_run_client, [job | overrides for overrides in job.pop("clients")])
        waiter = threading.Thread(target=_kill_all_after_input)
        waiter.start()
        _relay_reports(clients)
        waiter.join()  # keep the connections open until the kernel closes stdin
    finally:
        _kill_all()


def _relay_reports(clients: list[socket.socket]) -> None:
    """Relay the clients' reports to stdout until all are done, and start them once all are ready.

    Kills the whole run if a client fails.
    """
    selector = selectors.DefaultSelector()
    for client in clients:
        selector.register(client, selectors.EVENT_READ, client)
    buffers = dict.fromkeys(clients, b"")
    counts = dict.fromkeys(clients, 0)
    ready: list[int] = []
    done: dict[socket.socket, dict[str, Any]] = {}
    reported_at = 0
    while buffers:
        for client in (key.data for key, _ in selector.select()):
            chunk = b""
            with contextlib.suppress(ConnectionError):
                chunk = client.recv(1 << 20)
            if not chunk:
                _emit(
                    trouble=[
                        "A benchmark client was killed.",
                        "Messages that it had already published are not affected.",
                    ]
                )
                _kill_all()
            *lines, buffers[client] = (buffers[client] + chunk).split(b"\n")
            for line in lines:
                message = json.loads(line)
                if "ready" in message:
                    ready.append(message["ready"])
                    if len(ready) == len(clients):
                        _emit(ready=ready)
                        for each in clients:
                            each.send(b"!")
                elif "count" in message:
                    counts[client] = message["count"]
                    if now() - reported_at > WINDOW:
                        reported_at = now()
                        _emit(count=sum(counts.values()))
                elif "trouble" in message:
                    _emit(**message)
                    _kill_all()
                else:
                    done[client] = message["done"]
                    selector.unregister(client)
                    del buffers[client]
                    break
    _emit(done=[done[client] for client in clients])


def _emit(**fields: Any) -> None:
    """Write `fields` to stdout as one JSON line."""
    os.write(1, json.dumps(fields).encode() + b"\n")


def _kill_all_after_input() -> None:
    """Wait for any input or its end, which means stop."""
    os.read(0, 1)
    _kill_all()


def _kill_all() -> NoReturn:
    """Kill every process of this run, including this one."""
    signal_group(os.getpid(), Signal.SIGKILL)
    os._exit(1)


def _run_client(job: dict[str, Any], leader: socket.socket) -> None:
    """Run one client in its own process: connect, wait for the start, measure and report.

    `leader` takes the reports, and sends one byte when all clients are ready. After reporting, the client
    stays connected until the leader ends. An error is reported as "trouble".
    """

    def emit(**fields: Any) -> None:
        """Write `fields` to the leader as one JSON line."""
        leader.sendall(json.dumps(fields).encode() + b"\n")

    try:
        if "beside" in job:
            _run_with_nats_py(job, leader, emit)
            leader.recv(1)
            return
        setup, run = RUNS[job["run"]]
        client = RawClient(job["host"], job["port"], job["login"], job["patience"])
        if setup is not None:
            setup(client, job)
        emit(ready=client.info.get("client_id", 0))
        leader.recv(1)  # returns when all clients are ready
        meter = Meter()
        run(client, job, meter, lambda: emit(count=meter.count))
        emit(done=meter.to_dict())
        leader.recv(1)
    except ReadTimeout:
        hint = "The server may be frozen. Check with %natslab status, or raise --timeout."
        emit(trouble=[f"No reply arrived within {job['patience']:g} s.", hint])
    except BenchError as e:
        emit(trouble=[e.what, e.hint])
    except BaseException as e:
        with contextlib.suppress(OSError):
            emit(trouble=[f"A benchmark client failed: {type(e).__name__}: {e}", ""])


def _run_with_nats_py(job: dict[str, Any], leader: socket.socket, emit: Callable[..., None]) -> None:
    """Report ready, wait for the start, run the job with nats-py, and report the measurements."""
    from natslab.tools.bench import with_nats_py

    emit(ready=0)
    leader.recv(1)
    meter = Meter()
    with_nats_py.measure(job, meter)
    emit(done=meter.to_dict())
