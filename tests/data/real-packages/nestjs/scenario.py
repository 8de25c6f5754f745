"""A request that has reached the service gets its reply, although the service is told to stop."""

import json

FAULTS = ["sigterm"]


async def setup(nc, folder):
    (folder / "prices").touch()


async def workload(nc, folder):
    request = {"id": "1", "pattern": "price", "data": "tea"}
    reply = await nc.request("price", json.dumps(request).encode(), timeout=5)
    (folder / "prices").write_text(str(json.loads(reply.data)["response"]))


async def invariant(nc, folder):
    assert (folder / "prices").read_text() == "5", "the price is unknown"
