"""The subgroups of `nats bench`, with the flags that may also precede their commands."""

from __future__ import annotations

from natslab.commands.bench.flags import BENCH, RUN_FLAGS, SLEEP
from natslab.commands.common.flags import combine_flags, flag

_STREAM_FLAGS = combine_flags(
    RUN_FLAGS, flag("--stream", default="benchstream", show_default=True, help="this stream"), SLEEP
)
_BUCKET_FLAGS = combine_flags(
    RUN_FLAGS, flag("--bucket", default="benchbucket", show_default=True, help="this bucket"), SLEEP
)
_SERVICE_FLAGS = combine_flags(SLEEP, RUN_FLAGS)

BENCH_JS = BENCH.group("js", help="Streams: publish, consume, get.", group_flags=_STREAM_FLAGS, why=BENCH.why)
JS_PUB = BENCH_JS.group("pub", help="Publish to a stream.", group_flags=_STREAM_FLAGS, why=BENCH.why)
JS_GET = BENCH_JS.group(
    "get", help="Read a stream without a consumer.", group_flags=_STREAM_FLAGS, why=BENCH.why
)
BENCH_KV = BENCH.group("kv", help="Key-value buckets: put, get.", group_flags=_BUCKET_FLAGS, why=BENCH.why)
BENCH_SERVICE = BENCH.group(
    "service", help="Requests and answers.", group_flags=_SERVICE_FLAGS, why=BENCH.why
)
