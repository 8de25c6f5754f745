"""A correct nats.java worker replaces a lost pull only after several heartbeats. That is no stall."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.plugins.missing_programs import require

pytestmark = [pytest.mark.slow, pytest.mark.soak]

WORKER = """import io.nats.client.*;
class Worker {
    public static void main(String[] args) throws Exception {
        var limits = ConsumeOptions.builder().batchSize(Integer.parseInt(args[0])).build();
        Nats.connect(System.getenv("NATS_URL")).getConsumerContext("JOBS", "w").consume(limits, Message::ack);
    }
}"""
SCENARIO = """FAULTS = ["drop"]
async def setup(nc, folder):
    await nc.jetstream().add_stream(name="JOBS", subjects=["jobs"])
    await nc.jetstream().add_consumer("JOBS", durable_name="w", ack_policy="explicit", ack_wait=2)
async def workload(nc, folder):
    await nc.jetstream().publish("jobs", b"1")
async def invariant(nc, folder):
    assert (await nc.jetstream().consumer_info("JOBS", "w")).ack_floor.stream_seq == 1
"""


@pytest.mark.timeout(400)
@pytest.mark.parametrize("batch", ["500", "1"])
def test_a_dropped_connection_raises_no_alarm(tmp_path, batch):
    java, libraries = Path(require("javac")).with_name("java"), Path(require("nats.java"), "lib", "*")
    (tmp_path / "Worker.java").write_text(WORKER)
    (tmp_path / "scenario.py").write_text(SCENARIO)
    explore = [sys.executable, "-m", "natslab", "explore", "scenario.py", "--only", "drop delivery 1"]
    worker = [java, "-cp", libraries, "Worker.java", batch]
    result = subprocess.run([*explore, "--", *worker], cwd=tmp_path, capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr
