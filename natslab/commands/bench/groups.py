"""The subgroups of `nats bench`, with the flags that may also precede their commands."""

from __future__ import annotations

from natslab.commands.bench.flags import BENCH, MEASURED, SLEEP
from natslab.commands.common.flags import flag, together

_OF_STREAM = together(
    MEASURED, flag("--stream", default="benchstream", show_default=True, help="this stream"), SLEEP
)
_OF_BUCKET = together(
    MEASURED, flag("--bucket", default="benchbucket", show_default=True, help="this bucket"), SLEEP
)
_OF_SERVICE = together(SLEEP, MEASURED)

BENCH_JS = BENCH.group("js", help="Streams: publish, consume, get.", group_flags=_OF_STREAM, why=BENCH.why)
JS_PUB = BENCH_JS.group("pub", help="Publish to a stream.", group_flags=_OF_STREAM, why=BENCH.why)
JS_GET = BENCH_JS.group(
    "get", help="Read a stream without a consumer.", group_flags=_OF_STREAM, why=BENCH.why
)
BENCH_KV = BENCH.group("kv", help="Key-value buckets: put, get.", group_flags=_OF_BUCKET, why=BENCH.why)
BENCH_SERVICE = BENCH.group("service", help="Requests and answers.", group_flags=_OF_SERVICE, why=BENCH.why)
