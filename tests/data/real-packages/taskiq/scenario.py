"""Every job that the server has accepted is done at least once, although the server restarts."""

import json

FAULTS = ["restart"]


async def setup(nc, folder):
    (folder / "accepted").touch()
    (folder / "done").touch()


async def workload(nc, folder):
    for job in (1, 2):
        task = {"task_id": str(job), "task_name": "record", "labels": {}, "args": [job], "kwargs": {}}
        await nc.jetstream().publish("jobs", json.dumps(task).encode())
        with open(folder / "accepted", "a") as file:
            print(job, file=file)


async def invariant(nc, folder):
    missing = set((folder / "accepted").read_text().split()) - set((folder / "done").read_text().split())
    assert not missing, f"jobs not done: {sorted(missing)}"
