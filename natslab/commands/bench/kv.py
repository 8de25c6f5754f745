"""`nats bench kv`: put and get benchmarks for key-value buckets."""

from __future__ import annotations

from typing import Any

from natslab.clients.jsapi import Api, JetStreamError
from natslab.clients.keyvalue import check_bucket
from natslab.commands.bench.flags import NATS_PY, PACE_FLAGS, PURGE, STORAGE_FLAGS
from natslab.commands.bench.groups import BENCH_KV
from natslab.commands.bench.results import Measured
from natslab.commands.bench.running import BenchJob
from natslab.commands.bench.streams import StreamCounter, max_bytes_for
from natslab.commands.buckets.config import MAX_HISTORY, kv_stream_config
from natslab.commands.common.context import Context
from natslab.commands.common.flags import NUMBER, Number, flag
from natslab.commands.jetstream.replication import find_stream

_DEFAULT_BUCKET = "benchbucket"  # a run creates this one if it does not exist
#: Flag -> the field of an existing bucket's stream that it changes.
_EDITABLE_FIELDS = {"history": "max_msgs_per_subject", "replicas": "num_replicas", "maxbytes": "max_bytes"}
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
    """Benchmark sequential puts, using the keys 0, 1, 2 and so on.

    --purge replaces the default bucket. Any other is emptied, and keeps the settings that no flag changes.
    """
    bucket = check_bucket(flags["bucket"])
    job = BenchJob(context, "kv-put", flags)
    async with context.jetstream(named=False) as api:
        job.spec["api"] = api.prefix
        existing = await find_stream(api, f"KV_{bucket}") if flags["purge"] else None
        if existing and bucket != _DEFAULT_BUCKET:
            await _empty_bucket(context, api, existing["config"], flags)
        elif bucket == _DEFAULT_BUCKET or flags["purge"]:
            settings = {
                "description": "nats bench bucket",
                "history": flags["history"],
                "storage": flags["storage"],
                "num_replicas": flags["replicas"],
            }
            config = kv_stream_config(bucket, {**settings, "max_bytes": max_bytes_for(context, flags)})
            if existing:
                await api.call(f"STREAM.DELETE.KV_{bucket}")
            await api.call(f"STREAM.CREATE.KV_{bucket}", config)
        counter = StreamCounter(api, f"KV_{bucket}")
        await counter.begin(hint=f"Create it first: %js kv add {bucket}")
        meters, server_count = await job.measure()
        await counter.end()
        comparison = await job.measure_nats_py()
    fields = {"benchmark": "kv-put", "bucket": bucket, "size": len(job.payload), "stored": counter.added}
    summary, counts = counter.compare_counts(job, meters, server_count)
    return Measured(job, meters, lambda _: summary, fields, counts, comparison)


async def _empty_bucket(context: Context, api: Api, config: dict[str, Any], flags: dict[str, Any]) -> None:
    """Apply the typed flags to the bucket whose stream has `config`, and then remove all its keys."""
    name = config["name"]
    if changes := {field: flags[key] for key, field in _EDITABLE_FIELDS.items() if key in context.explicit}:
        config = (await api.call(f"STREAM.UPDATE.{name}", config | changes))["config"]
    if "storage" not in context.explicit or flags["storage"] == config["storage"]:
        await api.call(f"STREAM.PURGE.{name}")
        return
    await api.call(f"STREAM.DELETE.{name}")
    context.warnings.append(f"for --storage, {flags['bucket']} was created again, without its consumers.")
    try:
        await api.call(f"STREAM.CREATE.{name}", config | {"storage": flags["storage"]})
    except JetStreamError:
        await api.call(f"STREAM.CREATE.{name}", config)
        raise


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
