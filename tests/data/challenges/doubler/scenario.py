from random import Random

from natslab.course.challenges.workloads import read_stream, store

STAGE, SEED, SERVERS = "doubles", 0, 1  # the grader replaces these


async def setup(nc, folder):
    js = nc.jetstream()
    await js.add_stream(name="NUMBERS", subjects=["numbers"])
    await js.add_stream(name="DOUBLED", subjects=["doubled"])
    await js.add_consumer("NUMBERS", durable_name="doubler", ack_policy="explicit", ack_wait=2.1)


async def workload(nc, folder):
    await store(nc, "numbers", Random(SEED).randrange(10**6), "1")


async def invariant(nc, folder):
    (number,) = [int(message.data) for message in await read_stream(nc, "NUMBERS")]
    doubled = [message.data.decode() for message in await read_stream(nc, "DOUBLED")]
    assert doubled == [str(2 * number)], f"Once each: {number} was doubled as {doubled}."
