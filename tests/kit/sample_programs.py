"""Small programs for the tests, and a client that speaks the protocol by hand."""

import contextlib
import json
import socket
import subprocess
import sys
import textwrap
from pathlib import Path
from urllib.parse import urlsplit

import natslab
from tests.manual import ROOT, blocks

PAIRS = Path(__file__).parents[1] / "data" / "programs"
PAIR_NAMES = sorted(path.name for path in PAIRS.iterdir() if path.is_dir())

# Without aiohttp, which nats-py would import, a program starts three times faster.
PRELUDE = """\
import asyncio, os, signal, sys
sys.modules["aiohttp"] = None
import nats
"""


def source(body):
    """Return a program that runs `body` with the client `nc`, and then keeps running."""
    return (
        f"{PRELUDE}async def main():\n"
        '    nc = await nats.connect(os.environ["NATS_URL"], reconnect_time_wait=0.05)\n'
        f"{textwrap.indent(textwrap.dedent(body), '    ')}\n"
        "    await asyncio.Event().wait()\n"
        "asyncio.run(main())\n"
    )


def command(body):
    """Return the command that runs `source(body)`."""
    return [sys.executable, "-c", source(body)]


ECHO = command("""
async def echo(msg):
    print("got", msg.data.decode(), msg.headers)
    if msg.reply:
        await msg.respond(msg.data.upper())
await nc.subscribe("work", queue="workers", cb=echo)
""")


SCENARIO = """
FAULTS = ["kill", "drop"]
PAUSE = 0.3

async def setup(nc, folder):
    js = nc.jetstream()
    await js.add_stream(name="JOBS", subjects=["jobs"], num_replicas=globals().get("SERVERS", 1))
    await js.add_consumer("JOBS", durable_name="w", ack_policy="explicit", **globals().get("CONSUMER", {}))
    (folder / "done").touch()

async def workload(nc, folder):
    for job in (b"1", b"2"):
        await nc.jetstream().publish("jobs", job)

async def invariant(nc, folder):
    done = (folder / "done").read_text().split()
    assert sorted(done) == ["1", "2"], f"done {done}"
"""
RECORD = 'print(msg.data.decode(), file=open("done", "a"), flush=True)'
PULL = """
sub = await nc.jetstream().pull_subscribe_bind("w", "JOBS")
while True:
    try:
        (msg,) = await sub.fetch(1, timeout=0.3)
    except TimeoutError:
        continue
"""
REPEATS_WORK = f"{PULL}    {RECORD}\n    await msg.ack()"


def labels(result):
    return [step.label for step in result.finding.recording.view("sequence").state.steps]


def terminal(*arguments):
    argv = [sys.executable, "-m", "natslab", *arguments]
    return subprocess.run(argv, capture_output=True, text=True, check=False)


class RawClient:
    """A connection to `url` that sends exactly the bytes that a test gives it."""

    def __init__(self, url):
        self.socket = socket.create_connection(("127.0.0.1", urlsplit(url).port), timeout=30)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2**17)  # or it could grow to 32 MB
        self.file = self.socket.makefile("rb")
        self.info = json.loads(self.file.readline()[5:])

    def send(self, data):
        """Send `data` and a PING; return everything up to the PONG, or until the connection closes."""
        self.socket.sendall(data + b"PING\r\n")
        received = b""
        with contextlib.suppress(ConnectionError):
            while (line := self.file.readline()) not in (b"PONG\r\n", b""):
                received += b"" if line.startswith((b"INFO", b"PING")) else line
        return received

    def connect(self, **options):
        return self.send(b"CONNECT %b\r\n" % json.dumps({"verbose": False, **options}).encode())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()


def documented_exploration(folder):
    """Write the scenario and the worker of the manual into `folder`, and return their exploration."""
    scenario, worker, *_ = blocks(ROOT / "docs" / "test-your-application.md", "python")
    (folder / "scenario.py").write_text(scenario)
    (folder / "worker.py").write_text(worker)
    return natslab.explore(folder / "scenario.py", [sys.executable, folder / "worker.py"])


def explore_pair(pair, twin, jobs):
    """Explore the buggy or correct twin of a sample program."""
    timeout = 20 if pair == "pull-lost-on-reconnect" else 60  # a stall takes that long
    argv = [sys.executable, PAIRS / pair / f"{twin}.py"]
    return natslab.explore(PAIRS / pair / "scenario.py", argv, jobs=jobs, timeout=timeout)
