"""The judges of the challenge "Throughput", which run a forwarder across a slow link."""

import asyncio
import json
import time
from collections import defaultdict, deque
from collections.abc import Callable
from dataclasses import dataclass

from nats.aio.msg import Msg

from natslab.course.challenges.attempt import Attempt, Undecided
from natslab.course.challenges.workloads import parse_object, random_ids, retry
from natslab.loop import run
from natslab.runtime.lab import Lab

ROUND_TRIP = 0.1  # seconds between the plant and the cloud
TARGET = 5  # times the baseline's rate
ROUNDS, SENSORS, BURST = 3, 30, 300
MAX_STALL = 15  # seconds without a new record, after which the missing readings count as lost
CHECKPOINT_WAIT = 6  # seconds: the 5 of the brief, and a margin
TIMEOUT = 20  # seconds for the grader's own requests


@dataclass(frozen=True)
class Reading:
    """One reading of a sensor."""

    id: str
    sensor: str
    millivolts: int
    note: str

    @property
    def payload(self) -> bytes:
        """Its message in READINGS."""
        return json.dumps({"id": self.id, "millivolts": self.millivolts, "note": self.note}).encode()

    @property
    def record(self) -> dict[str, object]:
        """The fields that its record must have."""
        return {"id": self.id, "microvolts": self.millivolts * 1000, "note": self.note}


class Factory:
    """The two servers with their streams and the running forwarder. It checks each record as it is stored."""

    def __init__(self, attempt: Attempt, sensors: int, *, watch: bool = True) -> None:
        """Start everything, and wait until the forwarder has archived a reading from before its start."""
        self.random = attempt.random
        self.sensors = random_ids(self.random, "sensor", sensors)
        self.unused_ids = random_ids(self.random, "reading", ROUNDS * BURST + 1)
        self.readings: dict[str, Reading] = {}  # by ID
        self.waiting: dict[str, deque[str]] = defaultdict(deque)  # the IDs without a record, by sensor
        self.archived: set[str] = set()
        self.expired: set[str] = set()  # the archived IDs that deduplication no longer covers
        self.last_stored = 0.0  # time.monotonic()
        self.violation = ""  # the first one
        self.lab = Lab.leafnodes("plant", ["cloud"], watch=watch)
        self.plant, self.cloud = (attempt.connect(self.lab, name) for name in ("plant", "cloud"))
        run(self.create_streams())
        self.set_round_trip(ROUND_TRIP)
        run(self.publish(1))
        self.program = attempt.start_program(self.lab, "forwarder")
        self.wait_until_archived()

    def set_round_trip(self, seconds: float) -> None:
        """Set the latency of the link."""
        self.lab.delay("plant", "cloud", seconds / 2)

    async def create_streams(self) -> None:
        """Create the streams, follow the archive, and wait until the plant can reach it."""
        plant, cloud = (client.jetstream(timeout=TIMEOUT) for client in (self.plant, self.cloud))
        await plant.add_stream(name="READINGS", subjects=["readings.*"])
        await cloud.add_stream(name="ARCHIVE", subjects=["archive.*"])
        await cloud.subscribe("archive.*", stream="ARCHIVE", ordered_consumer=True, cb=self.on_record)
        await retry(lambda: self.plant.jetstream(domain="cloud").stream_info("ARCHIVE"))

    async def publish(self, count: int, first_note: str = "") -> None:
        """Store readings in one burst, in which the sensors take turns."""
        for number in range(count):
            sensor = self.sensors[number % len(self.sensors)]
            note = first_note if first_note and not number else f"{self.random.getrandbits(16):04x}"
            reading = Reading(self.unused_ids.pop(), sensor, self.random.randrange(1, 1000), note)
            self.readings[reading.id] = reading
            self.waiting[sensor].append(reading.id)
            if number < count - 1:
                await self.plant.publish(f"readings.{sensor}", reading.payload)
            else:  # its PubAck confirms the earlier ones too
                await self.plant.jetstream().publish(f"readings.{sensor}", reading.payload, timeout=TIMEOUT)

    async def on_record(self, msg: Msg) -> None:
        """Check a record that the archive has stored, and keep the first violation."""
        self.last_stored = time.monotonic()
        try:
            self.check_record(msg)
        except AssertionError as e:
            self.violation = self.violation or str(e)

    def check_record(self, msg: Msg) -> None:
        """Check that a record is correct, new and its sensor's next one, and count it as archived."""
        fields, shown = parse_object(msg.data), f"{msg.data[:100].decode(errors='replace')} on {msg.subject}"
        reading = self.readings.get(str(fields.get("id")))
        assert reading, f"Correct records: {shown} belongs to no reading."
        subject = f"archive.{reading.sensor}"
        assert msg.subject == subject, f"Correct records: {shown} should be on {subject}."
        assert reading.record.items() <= fields.items(), (
            f"Correct records: {shown} should be {json.dumps(reading.record)[:100]}."
        )
        assert reading.id not in self.expired, (
            f"No duplicates: {reading.id} was sent again after its duplicate window, so it has two records."
        )
        assert reading.id not in self.archived, f"No duplicates: {reading.id} has two records."
        waiting = self.waiting[reading.sensor]
        assert waiting[0] == reading.id, (
            f"Order: {reading.id} was stored before {waiting[0]}, an earlier reading of {reading.sensor}."
        )
        self.archived.add(waiting.popleft())

    @property
    def missing(self) -> int:
        """The number of readings without a record."""
        return len(self.readings) - len(self.archived)

    def wait(self, done: Callable[[], object], seconds: float = float("inf")) -> None:
        """Wait until `done()` or for `seconds`; fail on a violation, or if the forwarder exits or stalls."""
        started = time.monotonic()
        while not (self.violation or done() or time.monotonic() > started + seconds):
            code = self.program.exit_code
            if code is not None or time.monotonic() > max(started, self.last_stored) + MAX_STALL:
                first = next(
                    (name for name in self.readings if name not in self.archived), "the next reading"
                )
                cause = f"nothing was archived for {MAX_STALL} s"
                if code is not None:
                    cause = f"the forwarder has exited with code {code}"
                raise AssertionError(f"No lost readings: {first} has no record, and {cause}.")
            time.sleep(0.01)
        assert not self.violation, self.violation

    def wait_until_archived(self) -> None:
        """Wait until every reading has a record."""
        self.wait(lambda: not self.missing)

    def start_burst(self) -> None:
        """Publish a burst across a very slow link, and return while its first PubAcks are on their way."""
        self.set_round_trip(1.0)
        before = len(self.archived)
        run(self.publish(3 * len(self.sensors)))
        self.wait(lambda: len(self.archived) > before, 4)

    def finish(self) -> str:
        """Send each sensor's last reading, which follows any late retries, and return a summary."""
        self.wait_until_archived()
        run(self.publish(len(self.sensors)))
        self.wait_until_archived()
        self.wait(lambda: False, 0.5)
        stored = run(self.cloud.jetstream(timeout=TIMEOUT).stream_info("ARCHIVE")).state.messages
        problem = f"ARCHIVE holds {stored} records for {len(self.readings)} readings."
        assert stored >= len(self.readings), f"No lost readings: {problem}"
        assert stored == len(self.readings), f"No duplicates: {problem}"
        return f"{stored} readings archived in order, 0 lost"

    async def measure_grader(self, count: int, window: int) -> float:
        """Return the messages per second that the grader stores in the cloud with this many in flight."""
        js = self.plant.jetstream(timeout=TIMEOUT)
        started = time.monotonic()
        for _ in range(count // window):
            await asyncio.gather(*(js.publish("baseline", bytes(64)) for _ in range(window)))
        return count / (time.monotonic() - started)

    def measure_forwarder(self, seconds: float) -> float:
        """Return the records per second that the forwarder stores of one burst, within `seconds`."""
        before, started = len(self.archived), time.monotonic()
        run(self.publish(BURST))
        self.wait(lambda: not self.missing, seconds)
        ended = time.monotonic() if self.missing else self.last_stored
        return (len(self.archived) - before) / (ended - started)

    async def limit_record_size(self, size: int) -> None:
        """Make the archive refuse messages of more than `size` bytes; -1 is unlimited."""
        js = self.cloud.jetstream(timeout=TIMEOUT)
        await js.update_stream((await js.stream_info("ARCHIVE")).config, max_msg_size=size)

    async def expire_message_ids(self) -> None:
        """Make the archive forget the message IDs of its records, as if its duplicate window had passed."""
        js = self.cloud.jetstream(timeout=TIMEOUT)
        config = (await js.stream_info("ARCHIVE")).config
        # The server restarts its timer before it stores a new window, so the timer may read the previous one.
        for window in (0.2, 0.1):
            await js.update_stream(config, duplicate_window=window)
        await asyncio.sleep(0.5)  # the server removes them in the background
        await js.update_stream(config)


def judge_records(attempt: Attempt) -> str:
    """Check the records of a few readings."""
    factory = Factory(attempt, sensors=3)
    run(factory.publish(6))
    return factory.finish()


def judge_speed(attempt: Attempt) -> str:
    """Compare the forwarder's best rate with the baseline's, in alternating rounds."""
    factory = Factory(attempt, SENSORS, watch=False)
    run(factory.cloud.jetstream(timeout=TIMEOUT).add_stream(name="BASELINE", subjects=["baseline"]))
    run(retry(lambda: factory.plant.jetstream().publish("baseline")))
    baseline = rate = 0.0
    for number in range(1, ROUNDS + 1):
        attempt.show_progress(f"round {number}")
        baseline = max(baseline, run(factory.measure_grader(10, window=1)))
        # A forwarder that leaves a backlog is too slow, but it gets the same time again in the next round.
        rate = max(rate, factory.measure_forwarder(BURST / (TARGET * baseline)))
        fair = baseline * ROUND_TRIP > 0.67  # the link limits the baseline, and not the machine
        if fair and rate >= TARGET * baseline:
            break
    result = f"{rate:.0f} records per second, {rate / baseline:.1f} times the baseline's {baseline:.1f}"
    too_slow = rate < TARGET * baseline
    if not fair or (too_slow and run(factory.measure_grader(BURST, SENSORS)) < 3 * TARGET * baseline):
        raise Undecided(f"This machine is too busy for a fair comparison ({result}). Try again later.")
    assert not too_slow, f"Speed: the forwarder stored {result}. It must be {TARGET} times as fast."
    return f"{result}; {factory.finish()}"


def judge_refusals(attempt: Attempt) -> str:
    """Make the archive refuse a sensor's long record for two seconds, while shorter ones follow it."""
    factory = Factory(attempt, sensors=2)
    refused: list[Msg] = []

    async def on_publish(msg: Msg) -> None:
        """Note the attempts to store the long record."""
        if len(msg.data) > 10_000:
            refused.append(msg)

    run(factory.cloud.subscribe("archive.*", cb=on_publish))
    run(factory.limit_record_size(10_000))
    run(factory.publish(6, first_note=attempt.random.randbytes(10_000).hex()))
    factory.wait(lambda: refused, 10)
    factory.wait(lambda: False, 2)
    run(factory.limit_record_size(-1))
    return factory.finish()


def judge_outages(attempt: Attempt) -> str:
    """Cut the link during a burst, so that both records and PubAcks are lost."""
    factory = Factory(attempt, sensors=2)
    factory.start_burst()
    factory.lab.cut("plant", "cloud")
    run(factory.publish(2))
    factory.wait(lambda: False, 1)
    factory.lab.heal()
    factory.set_round_trip(ROUND_TRIP)
    return factory.finish()


def judge_crashes(attempt: Attempt) -> str:
    """Let the first records grow old, kill the forwarder before a burst's PubAcks arrive, and restart it."""
    factory = Factory(attempt, sensors=2)
    run(factory.publish(4))
    factory.wait_until_archived()
    factory.wait(lambda: False, CHECKPOINT_WAIT)
    run(factory.expire_message_ids())
    factory.expired = set(factory.archived)
    factory.start_burst()
    if factory.program.exit_code is None:
        factory.program.kill()
    run(factory.publish(2))
    factory.set_round_trip(ROUND_TRIP)
    attempt.restart_program(factory.program)
    return factory.finish()
