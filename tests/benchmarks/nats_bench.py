"""Benchmark `%nats bench` against the nats CLI's `bench`, alternately, on one server and with the same flags.

The CLI is the program in NATSLAB_NATS_CLI, or `nats` on the PATH. Without one, the baseline is a raw socket
loop without any checks, which is an upper bound.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from urllib.parse import urlsplit

import natslab
from natslab.commands import parse
from tests.benchmarks.measure import Row, at_least, interleaved, middle, ratio
from tests.benchmarks.publish import _raw, _until_pong
from tests.real_cli.setting import home_variables

REPEATS = 5
PUBLISH = "bench pub foo --size 16 --msgs 1000000"
SYNC = "bench js pub sync jsfoo --msgs 5000"
#: The commands to measure. PUBLISH runs at the same time as `bench sub`.
LINES = (
    PUBLISH,
    "bench sub foo --size 16 --msgs 1000000",
    SYNC,
    "bench js pub async jsfoo --msgs 100000",
    "bench js pub atomic jsfoo --msgs 50000",
    "bench js pub fast jsfoo --msgs 100000",
    "bench js fetch --msgs 100000",
    "bench js consume --msgs 100000",
    "bench js ordered --msgs 100000",
    "bench js get sync --msgs 5000",
    "bench js get batch --msgs 50000",
    "bench kv put --bucket bench --msgs 5000",
    "bench kv get --bucket bench --msgs 5000",
    "bench service request svc --msgs 5000",
)
_RATE = re.compile(r"([\d,]+) msgs/sec")


def _ours(line: str) -> float:
    """Run the command with natslab, and return its messages per second."""
    run = parse(line).run()
    if " sub " in line:
        parse(PUBLISH).run()
        run = run.wait(60).result
    return float(run.rate)


def _theirs(program: str, home: str, lab: natslab.Lab, line: str) -> float:
    """Run the command with the nats CLI, and return its messages per second.

    natslab publishes for `bench sub`, as in `_ours`, so that both subscribers have the same publisher.
    """
    running = subprocess.Popen(
        [program, "--server", lab.url, *line.split(), "--no-progress"],
        env=home_variables(home), start_new_session=True,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
    )  # fmt: skip
    if " sub " in line:
        while "foo" not in json.dumps(lab.servers["n1"].report("connz", subscriptions=True)):
            assert running.poll() is None, running.communicate()[0]
            time.sleep(0.01)
        parse(PUBLISH).run()
    said, _ = running.communicate(timeout=120)
    found = _RATE.search(said)
    assert found is not None, said[-500:]
    return float(found[1].replace(",", ""))


def _describe_build(program: str) -> tuple[str, bool]:
    """Return the CLI's version, and whether it is optimised, from the lines that `go version -m` shows."""
    content = Path(program).read_bytes()
    version = re.search(rb"\nmod\tgithub.com/nats-io/natscli\t(\S+)", content)
    assert version, f"{program} is not a build of the nats CLI"
    is_slowed = re.search(rb"\nbuild\t(-gcflags=[^\n]*-[Nl]\b|-race=true|-cover=true)", content)
    return version[1].decode(), not is_slowed


def _bare(lab: natslab.Lab) -> float:
    """Publish to a stream on a raw socket, reading but not parsing each ack. Return messages per second."""
    where, count = urlsplit(lab.url), 5_000
    with socket.create_connection((where.hostname, where.port)) as s:
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        s.recv(65536)
        hello = {"verbose": False, "user": where.username, "pass": where.password, "headers": True}
        s.sendall(b"CONNECT " + json.dumps(hello).encode() + b"\r\nSUB bare 1\r\nPING\r\n")
        _until_pong(s)
        frame = b"PUB jsfoo bare 128\r\n" + bytes(128) + b"\r\n"
        began = time.perf_counter()
        for _ in range(count):
            s.sendall(frame)
            s.recv(65536)
        return count / (time.perf_counter() - began)


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    named = os.environ.get("NATSLAB_NATS_CLI")
    program = shutil.which(named or "nats")
    assert program or not named, f"NATSLAB_NATS_CLI names {named}, which is not a program"
    version, is_optimised = _describe_build(program) if program else ("", True)
    rows = []
    with tempfile.TemporaryDirectory() as home, natslab.Lab.up() as lab:
        for line in ("bench js pub async jsfoo --create --msgs 100000", "js kv add bench", LINES[-3]):
            parse(line).run()
        serving = parse("bench service serve svc").run()
        limits: dict[str, Callable[[], float]] = {PUBLISH: lambda: _raw(lab), SYNC: lambda: _bare(lab)}
        for line in LINES:
            other = limits.get(line)
            if program is not None:
                other = lambda line=line: _theirs(program, home, lab, line)  # noqa: E731
            if other is None:
                rows.append(Row(line, None, "", None, note="needs the nats CLI; set NATSLAB_NATS_CLI"))
                continue
            found = interleaved(REPEATS, ours=lambda line=line: _ours(line), bare=other)
            baseline, aim = (f"nats {version}", 1.0) if program is not None else ("a raw socket", 0.7)
            row = at_least(
                f"{line} / {baseline}", ratio(found["ours"], found["bare"]), aim, samples=found,
                ours=f"{middle(found['ours']):,.0f}/s", bare=f"{middle(found['bare']):,.0f}/s",
            )  # fmt: skip
            if not is_optimised:
                row.met, row.note = None, "not a fair comparison: this nats was built without optimisation"
            rows.append(row)
        serving.stop()
    return rows
