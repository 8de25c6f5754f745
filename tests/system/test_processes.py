"""Servers and programs are frozen, stopped and killed on every system, and none outlives its owner."""

import contextlib
import json
import operator
import os
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

import psutil
import pytest

import natslab
from natslab import Lab, events
from natslab.sources.stream_files import BlockReader

pytestmark = pytest.mark.slow
on_windows = pytest.mark.skipif(sys.platform != "win32", reason="other systems have lame duck mode")

COUNTER = "import itertools, time\nfor n in itertools.count(): print(n); time.sleep(0.01)"
WORKER = f"""
import asyncio, os, signal, subprocess, sys, nats
async def main():
    stopping, loop = asyncio.Event(), asyncio.get_running_loop()
    if "graceful" in sys.argv:
        for signum in signal.SIGTERM, signal.SIGINT:
            signal.signal(signum, lambda *_: loop.call_soon_threadsafe(stopping.set))
    if "parent" in sys.argv:
        subprocess.Popen([sys.executable, "-c", {COUNTER!r}])
    nc = await nats.connect(os.environ["NATS_URL"])
    await nc.subscribe("jobs")
    await stopping.wait()
    print(os.getpid(), "drained ✓")
asyncio.run(main())
"""
OWNER = f"""
import json, os, sys, time, natslab
lab = natslab.Lab.start(servers=2)
worker = lab.program("worker", [sys.executable, "-c", {WORKER!r}, "parent"])
while not worker.log():
    time.sleep(0.05)
lab.run("bench sub a --msgs 9")
lab.server("n2").freeze()
print(json.dumps([os.getpid(), lab.fleet.supervisor.pid, str(lab.folder)]), flush=True)
time.sleep(300)
"""


def wait_until(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def is_alive(process):
    with contextlib.suppress(psutil.NoSuchProcess):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


@pytest.fixture(scope="module")
def shared():
    with Lab.start() as lab:
        yield lab


@contextlib.contextmanager
def start_owner(temporary):
    """Yield a process with a busy lab, its supervisor, all its descendants, and the lab's folder."""
    env = os.environ | {"TMPDIR": temporary}
    with subprocess.Popen([sys.executable, "-c", OWNER], stdout=subprocess.PIPE, env=env) as process:
        try:
            owner, supervisor, folder = json.loads(process.stdout.readline())
            descendants = psutil.Process(owner).children(recursive=True)
            assert len(descendants) >= 7 and Path(folder).is_dir()
            yield psutil.Process(owner), psutil.Process(supervisor), descendants, Path(folder)
        finally:
            process.kill()


@pytest.fixture
def temporary():
    """A folder whose path is short enough for Unix sockets."""
    with tempfile.TemporaryDirectory() as folder:
        yield folder


def test_killed_owner_leaves_nothing(temporary):
    with start_owner(temporary) as (owner, _, descendants, _):
        owner.kill()
        wait_until(lambda: not any(map(is_alive, descendants)))
    assert not os.listdir(temporary)


@pytest.mark.skipif(sys.platform != "win32", reason="elsewhere, nothing kills a kernel's whole tree")
def test_next_lab_removes_the_folder_of_a_killed_tree(temporary):
    with start_owner(temporary) as (owner, supervisor, descendants, folder):
        owner.suspend()
        supervisor.kill()
        owner.kill()
        wait_until(lambda: not any(map(is_alive, descendants)))
    assert folder.exists()
    code = "import natslab; natslab.Lab.start().down()"
    subprocess.run([sys.executable, "-c", code], env=os.environ | {"TMPDIR": temporary}, check=True)
    assert not os.listdir(temporary)


@pytest.mark.parametrize(("mode", "code"), [("graceful", 0), ("plain", -15)])
def test_program_is_asked_to_stop_even_when_frozen(shared, mode, code):
    program = shared.program(mode, [sys.executable, "-c", WORKER, mode])
    pid = program.pid
    program.freeze()
    assert program.stop(60) and program.exit_code == code
    assert (f"{pid} drained ✓\n" in program.log()) == (mode == "graceful")


def test_descendants_are_frozen_and_killed_with_their_program(shared):
    program = shared.program("parent", [sys.executable, "-c", WORKER, "parent"])
    wait_until(program.log)
    family = psutil.Process(program.pid).children(recursive=True)
    program.freeze()
    time.sleep(0.5)
    printed = program.log()
    time.sleep(0.5)
    assert program.log() == printed
    program.thaw()
    wait_until(lambda: program.log() != printed)
    program.kill()
    assert program.exit_code == -9
    wait_until(lambda: not any(map(is_alive, family)))


def test_server_stops_gracefully_but_crashes_at_once(shared):
    server = shared.server("n1")
    for end, exits in (server.kill, 0), (server.stop, 1):
        since = time.time() - 0.02
        end()
        assert len(server.log(since=since, grep="Server Exiting")) == exits
        server.start()


def test_store_belongs_to_one_lab_across_processes(tmp_path):
    code = f"import natslab; natslab.Lab.start(store={str(tmp_path)!r}).down()"
    with Lab.start(store=tmp_path):
        refused = subprocess.run([sys.executable, "-c", code], capture_output=True, errors="replace")
        assert f"process {os.getpid()}" in refused.stderr
    subprocess.run([sys.executable, "-c", code], check=True)


def test_output_in_a_pipe_is_utf8_and_wildcards_are_subjects(shared, tmp_path):
    (tmp_path / "orders.txt").touch()
    login = shared.login
    command = [sys.executable, "-m", "natslab", "nats", "-s", shared.url.rpartition("@")[2]]
    env = os.environ | {"NATS_USER": login["user"], "NATS_PASSWORD": login["password"]}
    done = subprocess.run(
        [*command, "stream", "add", "ORDERS", "--subjects", "orders.*", "--description", "✓é", "--defaults"],
        cwd=tmp_path, env=env, capture_output=True, check=True,
    )  # fmt: skip
    assert "✓é\n".encode() in done.stdout
    assert list(shared.run("stream info ORDERS").config.subjects) == ["orders.*"]


def test_publish_precedes_its_effects_although_the_server_has_a_coarse_clock(shared, monkeypatch):
    if sys.platform != "win32":  # as if the server's clock had last advanced 8 ms ago
        monkeypatch.setattr(time, "time", lambda read=time.time: read() + 0.008)
        for module in "tracked_stream", "trace_report":
            monkeypatch.setattr(f"natslab.sources.{module}.SERVER_CLOCK_STEP", 0.016)
    shared.run("stream add TICKS --subjects ticks --defaults")
    shared.run("sub tocks")
    first = shared.tape.head
    for _ in range(10):
        shared.run("pub ticks x")
        shared.run("pub tocks x")

    def find(kind, subject):
        recorded = shared.tape.between(first, shared.tape.head)
        return [
            e.t
            for e in recorded
            if type(e) is kind and e.subject == subject and getattr(e, "step", "in") == "in"
        ]

    wait_until(lambda: len(find(events.Store, "ticks")) == len(find(events.Hop, "tocks")) == 10)
    for effect, subject in (events.Store, "ticks"), (events.Hop, "tocks"):
        assert all(map(operator.le, find(events.Pub, subject), find(effect, subject)))


@on_windows
def test_lame_duck_mode_is_replaced_by_a_shutdown(shared):
    result = shared.run("natslab ldm n1")
    assert shared.server("n1").state == "down" and "Windows" in str(result.notes + result._warnings)
    shared.server("n1").start()


@on_windows
def test_skipped_fault_is_not_counted_as_held(tmp_path):
    scenario = tmp_path / "scenario.py"
    scenario.write_text(
        "async def setup(nc, folder): pass\n"
        "async def workload(nc, folder): await nc.publish('jobs', b'')\n"
        "async def invariant(nc, folder): pass\n"
    )
    command = [sys.executable, "-c", WORKER]
    without, result = (
        natslab.explore(scenario, command, faults=f) for f in (["drop"], ["drop", "lame-duck"])
    )
    assert result.held == result.total == without.total > 0
    assert [note for note in result.notes if "lame-duck" in note and "Windows" in note]
    for options in {"faults": ["lame-duck"]}, {"faults": ["drop"], "only": "lame-duck idle 1"}:
        with pytest.raises(natslab.CommandError, match="Windows"):
            natslab.explore(scenario, command, **options)


def test_polling_the_store_does_not_hinder_the_server(shared):
    """Windows refuses to replace a file that another process has open, even just for its status."""
    shared.run("stream add POLLED --subjects polled --defaults")
    folder = next(shared.server("n1").store.glob("jetstream/*/streams/POLLED"))
    created = json.loads((folder / "meta.inf").read_bytes())["Created"]
    blocks, answers, done = BlockReader(folder), [], threading.Event()
    assert blocks.was_created_at(created)

    def poll():
        while not done.wait(0.0001):
            answers.append(blocks.was_created_at(created))

    polling = threading.Thread(target=poll)
    polling.start()
    try:
        for limit in range(1, 41):
            shared.run(f"stream edit POLLED --max-msgs {limit} --force")
    finally:
        done.set()
        polling.join()
    assert any(answers) and blocks.was_created_at(created)
    shared.run("stream rm POLLED --force")
    assert not blocks.was_created_at(created)
    shared.run("stream add POLLED --subjects polled --defaults")
    assert not blocks.was_created_at(created)
