"""The workload and the guarantees of the challenge "Work queue"."""

import hashlib
import json
from collections import Counter
from pathlib import Path
from random import Random

from nats.aio.client import Client
from nats.js.api import AckPolicy, RetentionPolicy

from natslab.course.challenges.workloads import Stored, quote, random_ids, read_stream, store

STAGE, SEED, SERVERS = "results", 0, 1  # the grader replaces these

checksums: dict[str, str] = {}  # by the ID of each valid job
invalid_jobs: list[bytes] = []


async def setup(nc: Client, folder: Path) -> None:
    """Create the streams and the consumer."""
    js = nc.jetstream()
    await js.add_stream(
        name="JOBS", subjects=["jobs.new"], retention=RetentionPolicy.WORK_QUEUE, num_replicas=SERVERS
    )
    await js.add_stream(name="RESULTS", subjects=["results.*"], num_replicas=SERVERS)
    await js.add_stream(name="DEAD", subjects=["dead.jobs"], num_replicas=SERVERS)
    await js.add_consumer("JOBS", durable_name="workers", ack_policy=AckPolicy.EXPLICIT, ack_wait=3)


async def workload(nc: Client, folder: Path) -> None:
    """Queue the jobs. Stages with faults have few, because each message adds schedules."""
    random = Random(SEED)
    jobs: list[bytes] = []
    for job_id in random_ids(random, "job", {"results": 12, "dead-letters": 4}.get(STAGE, 2)):
        data = "" if len(jobs) == 3 else f"café-{random.getrandbits(32):08x}.jpg"
        checksums[job_id] = hashlib.sha256(data.encode()).hexdigest()
        jobs.append(json.dumps({"id": job_id, "data": data}, ensure_ascii=False).encode())
    (name,) = random_ids(random, "bad", 1)
    truncated = f'{{"id": "{name}", "da'.encode()
    if STAGE == "dead-letters":
        wrong_shapes = [{"id": name}, {"id": name, "data": 7}, {"id": 7, "data": name}, [name], None]
        photo = b"\xff\xd8\xff" + name.encode()
        invalid_jobs.extend(
            [truncated, truncated, photo, *(json.dumps(job).encode() for job in wrong_shapes)]
        )
    elif STAGE != "results":
        invalid_jobs.append(truncated)
    jobs[1:1] = invalid_jobs
    for number, job in enumerate(jobs):
        await store(nc, "jobs.new", job, str(number))


async def invariant(nc: Client, folder: Path) -> None:
    """Check the guarantees."""
    check_results(await read_stream(nc, "RESULTS"))
    check_dead_letters(await read_stream(nc, "DEAD"))
    waiting = await read_stream(nc, "JOBS")
    assert not waiting, f"Empty queue: JOBS still holds {waiting[0]}."


def check_results(results: list[Stored]) -> None:
    """Check that each valid job has one correct result."""
    for result in results:
        job_id = result.subject.removeprefix("results.")
        assert job_id in checksums, f"Correct results: {result} belongs to no valid job."
        expected = {"id": job_id, "sha256": checksums[job_id]}
        assert expected.items() <= result.fields.items(), (
            f"Correct results: {result} should be {json.dumps(expected)}."
        )
    counts = Counter(result.subject for result in results)
    for job_id in checksums:
        count = counts[f"results.{job_id}"]
        assert count, f"No lost jobs: {job_id} has no result."
        assert count == 1, f"No duplicates: {job_id} has {count} results."


def check_dead_letters(letters: list[Stored]) -> None:
    """Check that each invalid job has one dead letter."""
    for letter in letters:
        assert letter.data in invalid_jobs, (
            f"Correct results: the dead letter {letter} is not an invalid job."
        )
    counts = Counter(letter.data for letter in letters)
    for payload, expected in Counter(invalid_jobs).items():
        problem = f"DEAD holds {counts[payload]} of the invalid job {quote(payload)} instead of {expected}."
        assert counts[payload] >= expected, f"No lost jobs: {problem}"
        assert counts[payload] == expected, f"No duplicates: {problem}"
