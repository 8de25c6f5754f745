"""The processes of one run: a leader and one process per client, in their own POSIX session.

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
import signal
import sys
from collections.abc import Callable
from typing import Any, NoReturn

from natslab.bench import consuming, core, requesting, serving, storing
from natslab.bench.messages import Reporter
from natslab.bench.meter import WINDOW, Meter
from natslab.bench.raw_client import BenchError, RawClient, ReadTimeout, now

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
    """Run the leader: read the job, fork the clients, relay their reports, and wait for stdin to close."""
    job = json.loads(sys.stdin.buffer.readline())
    job["payload"] = base64.b64decode(job["payload"])
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # exit if the kernel is gone
    start_r, start_w = os.pipe()
    alive_r, alive_w = os.pipe()  # closes when this process ends
    clients: dict[int, int] = {}  # each client's report pipe -> its pid
    for overrides in job.pop("clients"):
        report_r, report_w = os.pipe()
        pid = os.fork()
        if not pid:
            for fd in (0, 1, start_w, alive_w, report_r, *clients):
                os.close(fd)
            _run_client({**job, **overrides}, start_r, report_w, alive_r)
        os.close(report_w)
        clients[report_r] = pid
    os.close(start_r)
    _relay_reports(clients, start_w)
    os.read(0, 1)  # keep the connections open until the kernel closes stdin


def _relay_reports(clients: dict[int, int], start_fd: int) -> None:
    """Relay the clients' reports to stdout until all are done; close `start_fd` once all are ready.

    Kills the whole run if a client fails or stdin closes.
    """
    selector = selectors.DefaultSelector()
    for fd in (0, *clients):
        selector.register(fd, selectors.EVENT_READ)
    buffers = dict.fromkeys(clients, b"")
    counts = dict.fromkeys(clients, 0)
    ready: list[int] = []
    done: dict[int, dict[str, Any]] = {}
    reported_at = 0
    while buffers:
        for key, _ in selector.select():
            chunk = os.read(key.fd, 1 << 20)
            if key.fd == 0:
                _kill_all()  # any input, or its end, means stop
            if not chunk:
                _emit(
                    trouble=[
                        "A benchmark client was killed.",
                        "Messages that it had already published are not affected.",
                    ]
                )
                _kill_all()
            *lines, buffers[key.fd] = (buffers[key.fd] + chunk).split(b"\n")
            for line in lines:
                message = json.loads(line)
                if "ready" in message:
                    ready.append(message["ready"])
                    if len(ready) == len(clients):
                        _emit(ready=ready)
                        os.close(start_fd)
                elif "count" in message:
                    counts[key.fd] = message["count"]
                    if now() - reported_at > WINDOW:
                        reported_at = now()
                        _emit(count=sum(counts.values()))
                elif "trouble" in message:
                    _emit(**message)
                    _kill_all()
                else:
                    done[key.fd] = message["done"]
                    selector.unregister(key.fd)
                    del buffers[key.fd]
                    break
    _emit(done=[done[fd] for fd in clients])


def _emit(**fields: Any) -> None:
    """Write `fields` to stdout as one JSON line."""
    os.write(1, json.dumps(fields).encode() + b"\n")


def _kill_all() -> NoReturn:
    """Kill every process of this run, including this one."""
    os.killpg(0, signal.SIGKILL)
    os._exit(1)


def _run_client(job: dict[str, Any], start_fd: int, report_fd: int, alive_fd: int) -> NoReturn:
    """Run one client in a forked process: connect, wait for the start, measure, report, and exit.

    `start_fd` closes when all are ready, `report_fd` takes the reports, and `alive_fd` closes with the
    leader. After reporting it stays connected until the leader ends. An error is reported as "trouble".
    """

    def emit(**fields: Any) -> None:
        """Write `fields` to the leader as one JSON line."""
        left = json.dumps(fields).encode() + b"\n"
        while left:
            left = left[os.write(report_fd, left) :]

    # a connection that the server closes must be reported
    signal.signal(signal.SIGPIPE, signal.SIG_IGN)
    try:
        if "beside" in job:
            _run_with_nats_py(job, start_fd, emit)
            os.read(alive_fd, 1)
        setup, run = RUNS[job["run"]]
        client = RawClient(job["host"], job["port"], job["login"], job["patience"])
        if setup is not None:
            setup(client, job)
        emit(ready=client.info.get("client_id", 0))
        os.read(start_fd, 1)  # returns when all clients are ready
        meter = Meter()
        run(client, job, meter, lambda: emit(count=meter.count))
        emit(done=meter.to_dict())
        os.read(alive_fd, 1)
    except ReadTimeout:
        hint = "The server may be frozen. Check with %natslab status, or raise --timeout."
        emit(trouble=[f"No reply arrived within {job['patience']:g} s.", hint])
    except BenchError as e:
        emit(trouble=[e.what, e.hint])
    except BaseException as e:
        with contextlib.suppress(OSError):
            emit(trouble=[f"A benchmark client failed: {type(e).__name__}: {e}", ""])
    os._exit(0)


def _run_with_nats_py(job: dict[str, Any], start_fd: int, emit: Callable[..., None]) -> None:
    """Report ready, wait for the start, run the job with nats-py, and report the measurements."""
    from natslab.bench import with_nats_py

    emit(ready=0)
    os.read(start_fd, 1)
    meter = Meter()
    with_nats_py.measure(job, meter)
    emit(done=meter.to_dict())
