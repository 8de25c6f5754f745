SCENARIO = f"""
import asyncio
import sqlite3
from contextlib import closing

PROGRAMS = {{"billing": {{"command": "python billing.py billing real.db"}}}}


async def setup(nc, folder):
    await nc.jetstream().add_stream(name="ORDERS", subjects=["orders.*"], num_replicas=1)
    with closing(sqlite3.connect(folder / "shop.db")) as db:
        db.execute({TABLE!r})


async def workload(nc, folder):
    with closing(sqlite3.connect(folder / "shop.db", timeout=30, isolation_level=None)) as db:
        db.execute("INSERT INTO orders (euros) VALUES (10)")
        while db.execute("SELECT id FROM orders WHERE NOT copied").fetchall():
            await asyncio.sleep(0.05)


async def invariant(nc, folder):
    stored = (await nc.jetstream().stream_info("ORDERS")).state.messages
    assert (folder / "real.db").exists(), "nothing was charged"
    with closing(sqlite3.connect(folder / "real.db")) as db:
        revenue = db.execute("SELECT euros FROM revenue").fetchall()
    assert (stored, revenue) == (1, [(10,)]), f"{{stored}} orders are stored, and the revenue is {{revenue}}"
"""
for servers, faults in (1, [*FAULTS, "delete-consumer", "delay"]), (3, ["leader", "partition"]):
    Path("lesson-51/scenario.py").write_text(SCENARIO.replace("num_replicas=1", f"num_replicas={servers}"))
    command = ["python", "lesson-51/bridge.py", "shop.db"]
    result = natslab.explore("lesson-51/scenario.py", command, servers=servers, faults=faults, jobs=2)
    result.check()
    print(result)
