"""A taskiq worker with taskiq-nats's default settings. Its one task appends a job's number to the file `done`."""

import os

from taskiq_nats import PullBasedJetStreamBroker

broker = PullBasedJetStreamBroker(os.environ["NATS_URL"], subject="jobs", stream_name="JOBS", durable="worker")


@broker.task(task_name="record")
async def record(job: int) -> None:
    with open("done", "a") as file:
        print(job, file=file)
