"""`nats kv`: create, read, write and watch key-value buckets."""

from __future__ import annotations

import asyncio
import contextlib
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any

import click

from natslab import frontend
from natslab._util.text import available_hint, command, format_count, format_ns, format_size, pluralize
from natslab.clients.keyvalue import DEL, PURGE, STREAM_PREFIX, KeyValue, check_bucket, check_key
from natslab.commands.buckets.config import (
    WATCH_EXPLANATION,
    BucketInfo,
    apply_kv,
    bucket_argument,
    config_options,
    create_bucket,
    explain_create,
    explain_watch,
    kv_stream_config,
    list_bucket_streams,
    read_settings,
    refuse_data_loss,
    to_bucket_config,
)
from natslab.commands.buckets.kv_results import Entries, Keys, Value, Written, format_value
from natslab.commands.buckets.kv_watch import Watch
from natslab.commands.common import shell_words
from natslab.commands.common.config_schema import KV as FIELDS
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, FORCE, NUMBER, flag, require_force, switch
from natslab.commands.common.info import STREAM_INFO, Change, Listing, Names, diff_configs
from natslab.commands.common.protocol_lines import INBOX, api_request_lines, format_argument, publish_lines
from natslab.commands.common.registry import NATS
from natslab.commands.common.replication import PUBLISH_WAIT, wait_for_replicas
from natslab.commands.common.results import Result, Text, one_line
from natslab.errors import ClientError, CommandError

KV = NATS.group("kv", help="Key-value buckets: a stream whose subjects are keys.")

_EXPECTED_SEQ = "Nats-Expected-Last-Subject-Sequence"
_BATCH_SIZE = 100  # keys that are deleted or purged concurrently


def _key_subject(context: Context) -> str:
    """Return the subject `$KV.<bucket>.<key>` of the command's arguments, for `--explain`."""
    return f"$KV.{bucket_argument(context)}.{format_argument(context, 'key')}"


def _explain_info(context: Context) -> list[str]:
    """Return the protocol lines, for `--explain`, that request the info of the bucket's stream."""
    return api_request_lines(f"STREAM.INFO.KV_{bucket_argument(context)}")


def _explain_direct_get(context: Context, body: dict[str, Any]) -> list[str]:
    """Return the protocol lines, for `--explain`, that open the bucket and send a direct get with `body`."""
    return [*_explain_info(context), *api_request_lines(f"DIRECT.GET.KV_{bucket_argument(context)}", body)]


def _explain_publish(context: Context, headers: list[tuple[str, str]], value: bytes = b"") -> list[str]:
    """Return the protocol lines, for `--explain`, that open the bucket and publish to the key's subject."""
    return [*_explain_info(context), *publish_lines(_key_subject(context), INBOX, headers, value)]


def _value_bytes(context: Context) -> bytes:
    """Return the cell body, or else the command's value argument, as bytes; empty if there is neither."""
    return shell_words.encode_payload(
        context.body if context.body is not None else context.values["value"] or ""
    )


def _ttl_headers(context: Context) -> list[tuple[str, str]]:
    """Return a list with the Nats-TTL header for the command's --ttl, or [] without that flag."""
    ttl = context.values["ttl"]
    return [("Nats-TTL", f"{round(ttl)}s")] if ttl else []


@contextlib.asynccontextmanager
async def open_bucket(context: Context, bucket: str, *, named: bool = True) -> AsyncIterator[KeyValue]:
    """Yield the key-value bucket, opened on the command's connection.

    With `named` false, the connection ignores the name given by --as.
    """
    check_bucket(bucket)
    async with context.jetstream(named=named) as api:
        yield await KeyValue.open(api, bucket)


def read_value(context: Context, value: str | None) -> bytes:
    """Return the value to write: the argument or the cell body, or b"" for an empty pipe.

    Raises CommandError if both or neither are given.
    """
    if context.body is not None and value is not None:
        raise CommandError("There is a value in the line and one in the cell body.", "Use one of them.")
    empty_pipe = (
        frontend.streams_output() and sys.stdin is not None and not sys.stdin.isatty()
    )  # an empty pipe is an empty value
    if context.body is None and value is None and not empty_pipe:
        cell_magic = f"%%js {context.text.removeprefix('nats ')}"
        raise CommandError(
            "There is no value.", f"Write it behind the key, or in the cell body of {cell_magic}"
        )
    return shell_words.encode_payload(context.body if context.body is not None else value or "")


@KV.verb(
    "add",
    "new",
    example="%js kv add CONFIG --history 5",
    takes_body=True,
    why=(
        "A bucket is a stream named KV_<bucket> with the subjects $KV.<bucket>.>, one for each key. "
        "max_msgs_per_subject is how many values of a key it keeps; purging is done by roll-up messages."
    ),
    wire=lambda context: explain_create(
        kv_stream_config(
            bucket_argument(context),
            read_settings("k", bucket_argument(context), context.body, context.values),
        )
    ),
)
@click.argument("bucket")
@config_options("k", "a")
async def add(context: Context, bucket: str, **flags: Any) -> Result:
    """Make a bucket.

    The cell body may say how, in YAML or JSON: history, ttl, limit_marker_ttl, max_value_size,
    max_bytes, storage, … A bucket that is there and is exactly so is left alone.
    """
    config = kv_stream_config(check_bucket(bucket), read_settings("k", bucket, context.body, flags))
    async with context.jetstream() as api:
        stream = await create_bucket(api, config, "bucket", bucket, "kv")
    return BucketInfo("k", bucket, stream, f"Bucket {bucket} was created")


@KV.verb(
    "edit",
    example="%js kv edit CONFIG --history 10",
    takes_body=True,
    why="The stream of the bucket is read, changed, and given back whole.",
    wire=lambda context: [
        *_explain_info(context),
        *api_request_lines(f"STREAM.UPDATE.KV_{bucket_argument(context)}", {"…": "…"}),
    ],
)
@click.argument("bucket")
@config_options("k", "e")
@switch("--force", "-f", help="also when values go by it")
async def edit(context: Context, bucket: str, no_mirror: bool, force: bool, **flags: Any) -> Change:
    """Change how a bucket is; what is not said stays. A change by which values go needs -f."""
    async with open_bucket(context, bucket) as kv:
        config = apply_kv(kv.config, bucket, read_settings("k", bucket, context.body, flags))
        if no_mirror:
            config.pop("mirror", None)
            config.setdefault("subjects", [f"$KV.{bucket}.>"])
        await refuse_data_loss(kv.api, kv.info, config, f"bucket {bucket}", force)
        after = await kv.api.call(f"STREAM.UPDATE.{STREAM_PREFIX}{bucket}", config)
        diff = diff_configs(to_bucket_config("k", kv.config), to_bucket_config("k", after["config"]), FIELDS)
    return Change(f"Bucket {bucket}", after, diff, FIELDS, STREAM_INFO)


@KV.verb(
    "put",
    example="%js kv put CONFIG user.sue green",
    takes_body=True,
    why=(
        "A put is a publish to the subject of the key; the sequence with which the stream stores it is the "
        "revision. Whoever writes last wins."
    ),
    wire=lambda context: _explain_publish(context, [], _value_bytes(context)),
)
@click.argument("bucket")
@click.argument("key")
@click.argument("value", required=False)
async def put(context: Context, bucket: str, key: str, value: str | None) -> Written:
    """Write a value; the cell body may hold it."""
    data = read_value(context, value)
    async with open_bucket(context, bucket) as kv:
        return _write_result(bucket, key, await kv.put(key, data))


def _write_result(bucket: str, key: str, revision: int) -> Written:
    """Return the command result that reports the revision at which a key was written."""
    return Written(f"{bucket} > {key} revision: {revision}", bucket, key, revision)


def _explain_get(context: Context) -> list[str]:
    """Return the protocol lines, for `--explain`, that read a key's latest value or the given revision."""
    if revision := context.values["revision"]:
        return _explain_direct_get(context, {"seq": revision})
    return [
        *_explain_info(context),
        *api_request_lines(f"DIRECT.GET.KV_{bucket_argument(context)}.{_key_subject(context)}"),
    ]


@KV.verb(
    "get",
    example="%js kv get CONFIG user.sue --raw",
    records="",
    why="The last message on the key's subject is its value; a revision is a sequence.",
    wire=_explain_get,
)
@click.argument("bucket")
@click.argument("key")
@flag("--revision", type=COUNT, help="the value that it had at this revision")
@switch("--raw", help="show only the value")
async def get(context: Context, bucket: str, key: str, revision: int | None, raw: bool) -> Value:
    """Read a value. A key that was deleted, purged or has expired has none."""
    async with open_bucket(context, bucket) as kv:
        return Value(await kv.get(key, revision or 0), raw)


@KV.verb(
    "create",
    example="%js kv create CONFIG lock me --ttl 5s",
    takes_body=True,
    why=(
        "A publish that the stream takes only if the key's subject has no message: the expected sequence is "
        "0. After a delete the mark of it is the last message, and its sequence is expected instead."
    ),
    wire=lambda context: _explain_publish(
        context, [(_EXPECTED_SEQ, "0"), *_ttl_headers(context)], _value_bytes(context)
    ),
)
@click.argument("bucket")
@click.argument("key")
@click.argument("value", required=False)
@flag("--ttl", type=DURATION, help="the key lives so long; the bucket needs --marker-ttl")
async def create(context: Context, bucket: str, key: str, value: str | None, ttl: float | None) -> Written:
    """Write a key that has no value: of several who try, one succeeds."""
    data = read_value(context, value)
    _check_ttl(ttl)
    async with open_bucket(context, bucket) as kv:
        result = _write_result(bucket, key, await kv.create(key, data, ttl or 0.0))
        min_ttl = int(kv.config.get("subject_delete_marker_ttl") or 0)
    # In a bucket without history, the server leaves the TTL unchanged.
    if ttl and ttl * 1e9 < min_ttl and kv.config.get("max_msgs_per_subject") != 1:
        result.notes.append(
            f"the key lives {format_ns(min_ttl)}: the server raises a lifetime to the bucket's --marker-ttl."
        )
    return result


def _check_ttl(ttl: float | None) -> None:
    """Raise CommandError unless `ttl` is None or a whole number of seconds, at least 1."""
    if ttl is not None and (ttl < 1 or ttl != int(ttl)):
        raise CommandError("--ttl is in whole seconds, one at least.", "Write for example: --ttl 5s")


@KV.verb(
    "update",
    example="%js kv update CONFIG user.sue blue 7",
    why=(
        "Compare and set: the stream stores the message only if the last one on the key's subject has the "
        "revision given. Of two who read the same and write, the second is refused (10071)."
    ),
    wire=lambda context: _explain_publish(
        context, [(_EXPECTED_SEQ, str(context.values["revision"]))], _value_bytes(context)
    ),
)
@click.argument("bucket")
@click.argument("key")
@click.argument("value")
@click.argument("revision", type=NUMBER)
async def update(context: Context, bucket: str, key: str, value: str, revision: int) -> Written:
    """Write a value if the key is still at this revision (compare and set); 0: if it was never written."""
    async with open_bucket(context, bucket) as kv:
        return _write_result(bucket, key, await kv.update(key, shell_words.encode_payload(value), revision))


@KV.verb(
    "del",
    "rm",
    example="%js kv del CONFIG user.sue -f",
    why="A delete is a message too: empty, with the header KV-Operation: DEL. Older revisions stay.",
    wire=lambda context: (
        _explain_publish(context, [("KV-Operation", "DEL")])
        if context.values["key"] is not None
        else [*_explain_info(context), *api_request_lines(f"STREAM.DELETE.KV_{bucket_argument(context)}")]
    ),
)
@click.argument("bucket")
@click.argument("key", required=False)
@FORCE
async def delete(context: Context, bucket: str, key: str | None, force: bool) -> Result:
    """Delete a key, or without one the whole bucket. A deleted key keeps its older revisions.

    A pattern such as 'session.*' means every key that matches.
    """
    async with open_bucket(context, bucket) as kv:
        if key is None:
            count = 0 if force else sum(e.has_value for e in await kv.entries(">"))
            require_force(
                force,
                f"del without a key removes the bucket {bucket} for good, with "
                f"{count:,} key{'s' * (count != 1)}.",
                command("%js kv del", bucket, flags="-f"),
            )
            await kv.api.call(f"STREAM.DELETE.{STREAM_PREFIX}{bucket}")
            return Text(f"Bucket {bucket} was removed", bucket=bucket)
        if _is_pattern(key):
            keys = [e.key for e in await kv.entries(key) if e.has_value]
            return await _apply_to_keys(kv.delete, "del", "deleted", bucket, keys, key, force)
        check_key(key)
        require_force(
            force,
            f"del would delete the key {key} of bucket {bucket}.",
            command("%js kv del", bucket, key, flags="-f"),
        )
        revision = await kv.delete(key)
    return Written(f"{bucket} > {key} deleted, revision: {revision}", bucket, key, revision, DEL)


@KV.verb(
    "purge",
    example="%js kv purge CONFIG user.sue -f",
    why=(
        "An empty message with KV-Operation: PURGE, and a header that tells the stream to roll up: what the "
        "subject had before goes away."
    ),
    wire=lambda context: _explain_publish(
        context, [("KV-Operation", "PURGE"), ("Nats-Rollup", "sub"), *_ttl_headers(context)]
    ),
)
@click.argument("bucket")
@click.argument("key")
@FORCE
@flag("--ttl", type=DURATION, help="the mark that it is gone lives so long; the bucket needs --marker-ttl")
async def purge(context: Context, bucket: str, key: str, force: bool, ttl: float | None) -> Text:
    """Remove a key with all its revisions; a mark that it is gone stays.

    A pattern such as 'session.*' means every key that matches; '>' is all.
    """
    _check_ttl(ttl)
    async with open_bucket(context, bucket) as kv:
        if _is_pattern(key):
            keys = [e.key for e in await kv.entries(key) if e.operation != PURGE]
            return await _apply_to_keys(
                lambda k: kv.purge(k, ttl or 0.0), "purge", "purged", bucket, keys, key, force
            )
        check_key(key)
        require_force(
            force,
            f"purge would remove all revisions of the key {key} of bucket {bucket}.",
            command("%js kv purge", bucket, key, flags="-f"),
        )
        revision = await kv.purge(key, ttl or 0.0)
    return Written(f"{bucket} > {key} purged, revision: {revision}", bucket, key, revision, PURGE)


def _is_pattern(key: str) -> bool:
    """Return whether the key contains a wildcard token (`*` or `>`)."""
    return any(token in ("*", ">") for token in key.split("."))


async def _apply_to_keys(
    operation: Callable[[str], Awaitable[int]],
    verb: str,
    done: str,
    bucket: str,
    keys: list[str],
    pattern: str,
    force: bool,
) -> Text:
    """Call `operation` (delete or purge) on each key in concurrent batches; return a Text that counts them.

    `verb` and its past participle `done` word the messages. Raises CommandError, before any call, if there
    are keys and `force` is false.
    """
    amount = pluralize(len(keys), "key")
    require_force(
        force or not keys,
        f"{verb} would take {amount} out of bucket {bucket}.",
        command(f"%js kv {verb}", bucket, pattern, flags="-f"),
    )
    for first in range(0, len(keys), _BATCH_SIZE):
        await asyncio.gather(*map(operation, keys[first : first + _BATCH_SIZE]))
    return Text(
        f"{amount} of bucket {bucket} {'was' if len(keys) == 1 else 'were'} {done}", bucket=bucket, keys=keys
    )


@KV.verb(
    "history",
    example="%js kv history CONFIG user.sue",
    records="",
    why="Every message that the stream still has on the key's subject, oldest first.",
    wire=lambda context: _explain_direct_get(
        context, {"seq": 1, "next_by_subj": _key_subject(context), "batch": 1000}
    ),
)
@click.argument("bucket")
@click.argument("key")
async def history(context: Context, bucket: str, key: str) -> Entries:
    """Show every revision of a key that the bucket keeps."""
    async with open_bucket(context, bucket) as kv:
        return Entries.history(f"History for {bucket} > {key}", await kv.history(key))


@KV.verb(
    "revert",
    example="%js kv revert CONFIG user.sue 3 --force",
    why="The value of the old revision is read and written again, as a compare-and-set.",
    wire=lambda context: [
        *_explain_direct_get(context, {"seq": context.values["revision"]}),
        *publish_lines(_key_subject(context), INBOX, [(_EXPECTED_SEQ, "…")], "…".encode()),
    ],
)
@click.argument("bucket")
@click.argument("key")
@click.argument("revision", type=COUNT)
@switch("--force", help="do it without being asked")
async def revert(context: Context, bucket: str, key: str, revision: int, force: bool) -> Entries:
    """Write the value of an older revision again, as a new one."""
    async with open_bucket(context, bucket) as kv:
        revisions = await kv.history(key)
        if kv.config.get("max_msgs_per_subject") == 1:
            raise ClientError(
                f"The bucket {bucket} keeps one value of a key, so there is nothing to go back to.",
                f"From now on more: {command('%js kv edit', bucket, flags='--history 5')}",
            )
        old = await kv.get(key, revision)
        require_force(
            force,
            f"revert would write {one_line(old.value, 40)!r} to {key} again.",
            command("%js kv revert", bucket, key, revision, flags="--force"),
        )
        await kv.update(key, old.value, revisions[-1].revision)
        return Entries.history(f"History for {bucket} > {key}", await kv.history(key))


@KV.verb(
    "info",
    "view",
    "status",
    example="%js kv info CONFIG",
    records="",
    why="The info of the bucket's stream says how it is configured and what it holds.",
    wire=_explain_info,
)
@click.argument("bucket", required=False)
async def info(context: Context, bucket: str | None) -> BucketInfo:
    """Show how a bucket is configured, and what it holds."""
    async with context.jetstream() as api:
        if bucket is None:
            names = [
                s["config"]["name"].removeprefix(STREAM_PREFIX)
                for s in await list_bucket_streams(api, STREAM_PREFIX)
            ]
            if len(names) != 1:
                hint = available_hint(names) if names else "Make one: %js kv add CONFIG"
                raise CommandError("Which bucket?" if names else "There is no bucket yet.", hint)
            bucket = str(names[0])
        info = (await KeyValue.open(api, bucket)).info
        return BucketInfo(
            "k",
            bucket,
            await wait_for_replicas(api, f"STREAM.INFO.{STREAM_PREFIX}{bucket}", info, PUBLISH_WAIT),
        )


@KV.verb(
    "watch",
    example="%js kv watch CONFIG 'user.>' --count 3",
    records="",
    why=WATCH_EXPLANATION,
    wire=lambda context: [
        *_explain_info(context),
        *explain_watch(f"KV_{bucket_argument(context)}", _key_subject(context)),
    ],
)
@click.argument("bucket")
@click.argument("key", default=">")
@switch("--history", help="first all that the bucket keeps, instead of the newest of each key")
@switch("--deletes", default=True, help="also what is deleted")
@switch("--updates", help="only what comes from now on")
@flag("--revision", type=COUNT, help="first what came from this revision on")
@flag("--count", type=COUNT, help="end after so many")
@flag(
    "--wait", type=DURATION, help="with --count: wait for them so long; without: until nothing came so long"
)
async def watch(
    context: Context,
    bucket: str,
    key: str,
    history: bool,
    deletes: bool,
    updates: bool,
    revision: int | None,
    count: int | None,
    wait: float | None,
) -> Watch:
    """Listen to a bucket, and go on: h.entries has what came, h.stop() ends it.

    First comes the newest value of each key that matches, then every change.
    """
    check_key(key, pattern=True)
    modes = [n for n, v in (("--history", history), ("--updates", updates), ("--revision", revision)) if v]
    if len(modes) > 1:
        raise CommandError(f"{' and '.join(modes)} exclude each other.", "Use one of them.")
    async with open_bucket(context, bucket, named=False) as kv:
        handle = Watch(context, kv, key, count or 0, deletes)
    policy = "all" if history else "new" if updates else "last_per_subject"
    await handle.follow(policy, revision or 0)
    await handle.waited(wait)
    return handle


@KV.verb(
    "ls",
    "list",
    example="%js kv ls CONFIG",
    records="",
    why="The stream's info counts its subjects; their last messages say which keys are not deleted.",
    wire=lambda context: (
        _explain_direct_get(context, {"multi_last": ["…"], "batch": 500})
        if context.values["bucket"]
        else _explain_info(context)
    ),
)
@click.argument("bucket", required=False)
@click.argument("key", required=False)
@switch("--names", "-n", help="only the names of the buckets")
@switch("--verbose", "-v", help="more about each key")
@switch("--display-value", help="with --verbose: the values too")
async def ls(
    context: Context, bucket: str | None, key: str | None, names: bool, verbose: bool, display_value: bool
) -> Result:
    """List the buckets, or the keys of one."""
    if bucket is None:
        async with context.jetstream() as api:
            streams = await list_bucket_streams(api, STREAM_PREFIX)
        return _list_buckets(streams, names)
    async with open_bucket(context, bucket) as kv:
        entries = [e for e in await kv.entries(key or ">") if e.has_value]
    empty = f"No keys found in bucket {bucket}" + (f" that match {key}" if key else "")
    if not verbose:
        return Keys(entries, empty)
    columns = ["Key", "Revision", *(["Value"] if display_value else [])]
    rows = [[e.key, str(e.revision), *([format_value(e)] if display_value else [])] for e in entries]
    return Entries(f"Contents for bucket {bucket}", columns, rows, entries, empty)


def _list_buckets(streams: list[dict[str, Any]], only_names: bool) -> Listing:
    """Return a table of the key-value buckets with these stream infos, or only their names."""
    empty = "No Key-Value buckets found"
    buckets = [str(s["config"]["name"]).removeprefix(STREAM_PREFIX) for s in streams]
    if only_names:
        return Names(buckets, empty)
    rows = [
        [
            name,
            s["config"].get("description", ""),
            format_size(s["state"]["bytes"]),
            format_count(s["state"]["messages"]),
        ]
        for name, s in zip(buckets, streams, strict=True)
    ]
    return Listing(
        "Key-Value Buckets", ["Bucket", "Description", "Size", "Values"], rows, streams, STREAM_INFO, empty
    )


@KV.verb(
    "compact",
    example="%js kv compact CONFIG -f",
    why=(
        "The last message of every key is read; where it is a delete, the subject is purged, down to "
        "the mark when that is younger than 30 minutes."
    ),
    wire=lambda context: [
        *_explain_info(context),
        *api_request_lines(
            f"STREAM.PURGE.KV_{bucket_argument(context)}",
            {"filter": f"$KV.{bucket_argument(context)}.…", "keep": 1},
        ),
    ],
)
@click.argument("bucket")
@FORCE
async def compact(context: Context, bucket: str, force: bool) -> Text:
    """Remove what deleted keys left behind; marks younger than 30 minutes stay."""
    async with open_bucket(context, bucket) as kv:
        require_force(
            force,
            f"compact would remove the old values of all deleted keys of bucket {bucket}.",
            command("%js kv compact", bucket, flags="-f"),
        )
        keys, removed = await kv.compact()
    summary = (
        f"{removed:,} old value{'s' * (removed != 1)} of {len(keys):,} deleted key{'s' * (len(keys) != 1)}"
    )
    return Text(f"Removed {summary} from bucket {bucket}", bucket=bucket, keys=keys, removed=removed)
