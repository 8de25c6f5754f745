"""`nats bench kv`: put and get benchmarks for key-value buckets."""

from __future__ import annotations

import contextlib
from typing import Any

from natslab.clients.keyvalue import check_bucket
from natslab.commands.bench.flags import NATS_PY, PACE_FLAGS, PURGE, STORAGE_FLAGS
from natslab.commands.bench.groups import BENCH_KV
from natslab.commands.bench.results import Measured
from natslab.commands.bench.running import BenchJob
from natslab.commands.bench.streams import StreamCounter, max_bytes_for
from natslab.commands.buckets.config import MAX_HISTORY, kv_stream_config
from natslab.commands.common.context import Context
from natslab.commands.common.flags import NUMBER, Number, flag
from natslab.errors import NatslabError

_DEFAULT_BUCKET = "benchbucket"  # a run creates this one if it does not exist
_RANDOM = flag(
    "--randomize", type=NUMBER, default=0, help="choose at random from this many keys (0 for sequential keys)"
)


@BENCH_KV.verb("put", example="%nats bench kv put --msgs 20000")
@STORAGE_FLAGS
@flag(
    "--history",
    type=Number(1, MAX_HISTORY),
    default=1,
    show_default=True,
    help="number of revisions to keep per key",
)
@PURGE
@_RANDOM
@PACE_FLAGS
@NATS_PY
async def put(context: Context, **flags: Any) -> Measured:
    """Benchmark sequential puts, using the keys 0, 1, 2 and so on."""
    bucket = check_bucket(flags["bucket"])
    job = BenchJob(context, "kv-put", flags)
    async with context.jetstream(named=False) as api:
        job.spec["api"] = api.prefix
        if flags["purge"]:  # the only way to remove all keys at once
            with contextlib.suppress(NatslabError):
                await api.call(f"STREAM.DELETE.KV_{bucket}")
        if bucket == _DEFAULT_BUCKET or flags["purge"]:
            settings = {
                "history": flags["history"],
                "storage": flags["storage"],
                "num_replicas": flags["replicas"],
            }
            config = kv_stream_config(bucket, {**settings, "max_bytes": max_bytes_for(context, flags)})
            await api.call(f"STREAM.CREATE.KV_{bucket}", config)
        counter = StreamCounter(api, f"KV_{bucket}")
        await counter.begin(hint=f"Create it first: %js kv add {bucket}")
        meters, server_count = await job.measure()
        await counter.end()
        comparison = await job.measure_nats_py()
    fields = {"benchmark": "kv-put", "bucket": bucket, "size": len(job.payload), "stored": counter.added}
    summary, counts = counter.compare_counts(job, meters, server_count)
    return Measured(job, meters, lambda _: summary, fields, counts, comparison)


@BENCH_KV.verb("get", example="%nats bench kv get --msgs 20000")
@_RANDOM
@NATS_PY
async def get(context: Context, **flags: Any) -> Measured:
    """Benchmark sequential gets of the keys written by `bench kv put`."""
    bucket = check_bucket(flags["bucket"])
    async with context.jetstream(named=False) as api:
        job = BenchJob(context, "kv-get", flags, api=api.prefix)
        counter = StreamCounter(api, f"KV_{bucket}")
        await counter.begin(hint="Put some values first: %nats bench kv put")
        meters, _ = await job.measure()
        comparison = await job.measure_nats_py()
    return Measured(
        job, meters, lambda count: f"{count:,} values read from {bucket}{job.by_clients}",
        {"benchmark": "kv-get", "bucket": bucket}, beside=comparison,
    )  # fmt: skip
