"""`nats bench js`: benchmarks that read a stream, with or without a consumer."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
import time
from collections.abc import AsyncIterator
from typing import Any

import click

from natslab._util.text import quoted
from natslab.clients.jsapi import Api, JetStreamError
from natslab.clients.server_features import require_release
from natslab.commands.bench.flags import BATCH, NATS_PY, PURGE
from natslab.commands.bench.groups import BENCH_JS, JS_GET
from natslab.commands.bench.results import Measured
from natslab.commands.bench.running import BenchJob
from natslab.commands.bench.streams import StreamCounter
from natslab.commands.common.context import Context
from natslab.commands.common.flags import combine_flags, flag, multi_flag, split_commas, switch
from natslab.commands.jetstream.names import check_name
from natslab.errors import ClientError, NatslabError
from natslab.tools.bench.meter import Meter

_DEFAULT_CONSUMER = "nats-bench"  # a run creates and deletes this one itself
_DESCRIPTION = "temporary consumer of natslab bench"  # identifies a leftover one
_INACTIVE_THRESHOLD = 10 * 10**9  # ns after which the server removes a leftover consumer
_ACK_WAIT = 30 * 10**9  # ns, the server's default
_ACK_LAG = 1.0  # seconds to wait for the server to apply the acks that it has received
_PUBLISH_COMMAND = "%nats bench js pub async foo --create"

_FILTER = multi_flag("--filter", help="read only messages on these subjects")
_CONSUMER_FLAGS = combine_flags(
    flag(
        "--consumer",
        default=_DEFAULT_CONSUMER,
        show_default=True,
        help="consumer to use; by default, a consumer is created for the run and then deleted",
    ),
    BATCH,
    flag(
        "--acks",
        type=click.Choice(["explicit", "none", "all"]),
        default="explicit",
        show_default=True,
        help="how messages are acknowledged",
    ),
    switch("--doubleack", help="wait for the server to confirm each ack"),
    _FILTER,
    PURGE,
)


@BENCH_JS.verb("ordered", example="%nats bench js ordered --msgs 10000")
@BATCH
@PURGE
@_FILTER
async def ordered(context: Context, **flags: Any) -> Measured:
    """Benchmark ordered consumers: each client reads the whole stream without acks and checks for gaps."""
    stream = check_name(flags["stream"], "stream")
    async with context.jetstream(named=False) as api:
        counter = StreamCounter(api, stream)
        await counter.begin(purge=flags["purge"], hint=f"To create and fill it, run: {_PUBLISH_COMMAND}")
        async with contextlib.AsyncExitStack() as stack:
            names = []
            for _ in range(flags["clients"]):
                names.append(f"{_DEFAULT_CONSUMER}-{secrets.token_hex(4)}")
                await stack.enter_async_context(
                    _temporary_consumer(api, stream, names[-1], "none", -1, flags)
                )
            options = {"acks": "none", "doubleack": False, "ordered": True, "api": api.prefix}
            job = BenchJob(
                context,
                "js-consume",
                flags,
                shared=False,
                per_client=[{"consumer": n} for n in names],
                **options,
            )
            meters, _ = await job.measure()
    return _read_result(job, meters, "js-ordered", stream, ", in order and without a gap")


@BENCH_JS.verb("consume", example="%nats bench js consume --clients 2")
@_CONSUMER_FLAGS
async def consume(context: Context, **flags: Any) -> Measured:
    """Benchmark continuous consumption, in which the next batch is requested before the current one ends."""
    return await _run_consumer_bench(context, "js-consume", flags)


@BENCH_JS.verb("fetch", example="%nats bench js fetch --batch 100")
@_CONSUMER_FLAGS
@NATS_PY
async def fetch(context: Context, **flags: Any) -> Measured:
    """Benchmark fetching from a consumer, one batch at a time."""
    return await _run_consumer_bench(context, "js-fetch", flags)


async def _run_consumer_bench(context: Context, run: str, flags: dict[str, Any]) -> Measured:
    """Run the consume or fetch benchmark `run` on a consumer, and return the result with its ack counts.

    The default consumer is created for the run, and deleted afterwards. Purges the stream first with --purge,
    and reruns with nats-py for --nats-py. Raises ClientError if nothing was read.
    """
    stream, consumer = check_name(flags["stream"], "stream"), check_name(flags["consumer"], "consumer")
    acks = flags["acks"]
    async with context.jetstream(named=False) as api:
        is_temporary = consumer == _DEFAULT_CONSUMER
        if is_temporary and await _is_users_consumer(api, stream, consumer):
            consumer = flags["consumer"] = f"{consumer}-{secrets.token_hex(4)}"
        job = BenchJob(context, run, flags, ordered=False, api=api.prefix)
        counter = StreamCounter(api, stream)
        await counter.begin(purge=flags["purge"], hint=f"To create and fill it, run: {_PUBLISH_COMMAND}")
        pending = job.clients * flags["batch"] if acks != "none" else -1

        def consumer_scope() -> contextlib.AbstractAsyncContextManager[None]:
            """Return a context that creates and deletes the default consumer; a no-op for any other."""
            if not is_temporary:
                return contextlib.nullcontext()
            return _temporary_consumer(api, stream, consumer, acks, pending, flags)

        async with consumer_scope():
            before = await api.call(f"CONSUMER.INFO.{stream}.{consumer}")
            meters, _ = await job.measure()
            after = await api.call(f"CONSUMER.INFO.{stream}.{consumer}")
            # The server applies acks from a queue, so its PONG does not confirm them.
            deadline = time.monotonic() + (_ACK_LAG if acks != "none" else 0)
            while after["num_ack_pending"] > before["num_ack_pending"] and time.monotonic() < deadline:
                await asyncio.sleep(0.02)
                after = await api.call(f"CONSUMER.INFO.{stream}.{consumer}")
        comparison = None
        if flags.get("nats_py"):
            async with consumer_scope():
                comparison = await job.measure_nats_py()
    delivered = after["delivered"]["consumer_seq"] - before["delivered"]["consumer_seq"]
    unacked = after["num_ack_pending"]
    suffix = ""
    if acks != "none":
        suffix = f"; {unacked:,} are not acked" if unacked else ", and the server has every ack"
    if (uncounted := delivered - sum(meter.count for meter in meters)) > 0:
        suffix += f"; {uncounted:,} more were delivered but not counted"
    return _read_result(job, meters, run, stream, suffix, comparison)


async def _is_users_consumer(api: Api, stream: str, name: str) -> bool:
    """Return whether a consumer of this name exists that no benchmark created."""
    try:
        info = await api.call(f"CONSUMER.INFO.{stream}.{name}")
    except JetStreamError as e:
        return e.status != 404
    return bool(info["config"].get("description") != _DESCRIPTION)


@contextlib.asynccontextmanager
async def _temporary_consumer(
    api: Api, stream: str, name: str, acks: str, pending: int, flags: dict[str, Any]
) -> AsyncIterator[None]:
    """Create a consumer that starts at the stream's first message, and delete it on exit.

    `acks` is its ack policy, and `pending` its max_ack_pending. With the default name it is durable, and a
    leftover one is deleted first. Errors on deleting are ignored.
    """
    pauses = int(flags["batch"] * flags["sleep"] * 1e9)  # ns that a client sleeps per batch
    config: dict[str, Any] = {
        "name": name,
        "description": _DESCRIPTION,
        "deliver_policy": "all",
        "ack_policy": acks,
        "replay_policy": "instant",
        "max_ack_pending": pending,
        "inactive_threshold": _INACTIVE_THRESHOLD + pauses,
        **({"ack_wait": _ACK_WAIT + pauses} if acks != "none" else {}),
        "mem_storage": True,
        "filter_subjects": split_commas(flags["filter"]),
    }
    if name == _DEFAULT_CONSUMER:
        config |= {"durable_name": name, "mem_storage": False}
        with contextlib.suppress(NatslabError):  # a leftover one has already read the stream
            await api.call(f"CONSUMER.DELETE.{stream}.{name}")
    await api.call(f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})
    try:
        yield
    finally:
        with contextlib.suppress(NatslabError):
            await api.call(f"CONSUMER.DELETE.{stream}.{name}")


def _read_result(
    job: BenchJob,
    meters: list[Meter],
    run: str,
    stream: str,
    suffix: str,
    comparison: dict[str, float] | None = None,
) -> Measured:
    """Return the Measured of a reading benchmark, with `suffix` after its summary.

    Raises ClientError if no message was read. Creating it records the run on the tape and writes any --csv
    file.
    """
    if not any(meter.count for meter in meters):
        raise ClientError(
            f"The stream {stream} has no messages to read.",
            f"To publish some messages first, run: {_PUBLISH_COMMAND}",
        )

    def summarize(count: int) -> str:
        """Return "N messages read from STREAM", with the planned total if fewer were read."""
        out_of = f" of {job.total:,}" if count < job.total else ""
        return f"{count:,}{out_of} messages read from {stream}{job.by_clients}{suffix}"

    return Measured(job, meters, summarize, {"benchmark": run, "stream": stream}, beside=comparison)


@JS_GET.verb("sync", example="%nats bench js get sync --msgs 10000")
async def sync(context: Context, **flags: Any) -> Measured:
    """Benchmark direct gets of single messages by sequence number."""
    return await _run_direct_get_bench(context, "js-get-sync", flags)


@JS_GET.verb("batch", example="%nats bench js get batch --batch 100")
@BATCH
@flag("--filter", default=">", show_default=True, help="read only messages on this subject")
async def batch(context: Context, **flags: Any) -> Measured:
    """Benchmark direct gets of message batches, without a consumer."""
    return await _run_direct_get_bench(context, "js-get-batch", flags)


async def _run_direct_get_bench(context: Context, run: str, flags: dict[str, Any]) -> Measured:
    """Run the direct get benchmark `run`, and return the result.

    Raises ClientError if the stream does not allow direct gets, or has too few messages.
    """
    stream = check_name(flags["stream"], "stream")
    async with context.jetstream(named=False) as api:
        counter = StreamCounter(api, stream)
        await counter.begin(hint=f"To create and fill it, run: {_PUBLISH_COMMAND}")
        if run == "js-get-batch":
            require_release(api.local_version, "2.11", "A batched direct get")
        if not counter.config.get("allow_direct"):
            raise ClientError(
                f"The stream {stream} does not allow direct gets.",
                f"To enable them, run: %js stream edit {quoted(stream)} --allow-direct",
            )
        counter.require_messages(flags["msgs"], _PUBLISH_COMMAND)
        per_client = [{"first": counter.state["first_seq"]}] * flags["clients"]
        job = BenchJob(context, run, flags, shared=False, per_client=per_client, api=api.prefix)
        meters, _ = await job.measure()
    return _read_result(job, meters, run, stream, "")
