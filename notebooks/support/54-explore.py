RETRY = """
import asyncio
from contextlib import suppress

from nats.js.errors import ServiceUnavailableError

read_once = read


async def read(nc, stream):
    for _ in range(40):
        with suppress(ServiceUnavailableError, TimeoutError):  # a server is still rejoining the cluster
            return await read_once(nc, stream)
        await asyncio.sleep(0.25)
    return await read_once(nc, stream)
"""
replicated = Path("lesson-54/scenario.py").read_text().replace("subjects=", "num_replicas=3, subjects=")
Path("lesson-54/cluster_scenario.py").write_text(replicated + RETRY)
for scenario, program, options in [
    ("scenario.py", "shipping.py", {}),
    ("scenario.py", "shipping_faststream.py", {}),
    ("cluster_scenario.py", "shipping.py", {"servers": 3, "faults": ["leader", "partition"]}),
]:
    result = natslab.explore(f"lesson-54/{scenario}", ["python", f"lesson-54/{program}"], jobs=2, **options)
    result.check()
    print(program, result)
