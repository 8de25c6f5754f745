"""The subgroups of `nats bench`, with the flags that may also precede their commands."""

from __future__ import annotations

from natslab.commands.bench.flags import BENCH, RUN_FLAGS, SLEEP
from natslab.commands.common.flags import combine_flags, flag

_STREAM_FLAGS = combine_flags(
    RUN_FLAGS, flag("--stream", default="benchstream", show_default=True, help="stream to use"), SLEEP
)
_BUCKET_FLAGS = combine_flags(
    RUN_FLAGS, flag("--bucket", default="benchbucket", show_default=True, help="bucket to use"), SLEEP
)
_SERVICE_FLAGS = combine_flags(SLEEP, RUN_FLAGS)

BENCH_JS = BENCH.group(
    "js",
    help="Benchmark JetStream: publish, consume and get messages.",
    group_flags=_STREAM_FLAGS,
    why=BENCH.why,
)
JS_PUB = BENCH_JS.group(
    "pub", help="Benchmark publishing to a stream.", group_flags=_STREAM_FLAGS, why=BENCH.why
)
JS_GET = BENCH_JS.group(
    "get", help="Benchmark reading a stream without a consumer.", group_flags=_STREAM_FLAGS, why=BENCH.why
)
BENCH_KV = BENCH.group(
    "kv", help="Benchmark puts and gets on a key-value bucket.", group_flags=_BUCKET_FLAGS, why=BENCH.why
)
BENCH_SERVICE = BENCH.group(
    "service", help="Benchmark requests and replies.", group_flags=_SERVICE_FLAGS, why=BENCH.why
)
