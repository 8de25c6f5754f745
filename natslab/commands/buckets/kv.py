"""`nats kv`: create, read, write and watch key-value buckets."""

from __future__ import annotations

import asyncio
import contextlib
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any

import click

from natslab import frontend
from natslab._util.escaping import one_line
from natslab._util.text import available_hint, command, format_count, format_ns, format_size, pluralize
from natslab.clients.keyvalue import DEL, PURGE, STREAM_PREFIX, KeyValue, check_bucket, check_key
from natslab.commands.buckets.changes import add_bucket, explain_add, update_bucket
from natslab.commands.buckets.config import (
    WATCH_EXPLANATION,
    BucketInfo,
    apply_kv,
    bucket_argument,
    config_options,
    explain_watch,
    list_bucket_streams,
    read_settings,
)
from natslab.commands.buckets.kv_results import Entries, Keys, Value, Written, format_value
from natslab.commands.buckets.kv_watch import Watch
from natslab.commands.common import shell_words
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, FORCE, NUMBER, flag, require_force, switch
from natslab.commands.common.protocol_lines import INBOX, api_request_lines, format_argument, publish_lines
from natslab.commands.common.registry import NATS
from natslab.commands.common.results import Result, Text
from natslab.commands.jetstream.info import STREAM_INFO, Change, Listing, Names
from natslab.commands.jetstream.replication import PUBLISH_WAIT, wait_for_replicas
from natslab.errors import ClientError, CommandError

KV = NATS.group("kv", help="Work with key-value buckets. A bucket is a stream with one subject per key.")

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
        raise CommandError(
            "A value was given both as an argument and in the cell body.",
            "Provide the value in only one place.",
        )
    empty_pipe = (
        frontend.streams_output() and sys.stdin is not None and not sys.stdin.isatty()
    )  # an empty pipe is an empty value
    if context.body is None and value is None and not empty_pipe:
        cell_magic = f"%%js {context.text.removeprefix('nats ')}"
        raise CommandError(
            "No value was given.", f"Put the value after the key, or in the cell body of {cell_magic}"
        )
    return shell_words.encode_payload(context.body if context.body is not None else value or "")


@KV.verb(
    "add",
    "new",
    example="%js kv add CONFIG --history 5",
    takes_body=True,
    why=(
        "A bucket is a stream named KV_<bucket> that captures $KV.<bucket>.>, with one subject per key. "
        "max_msgs_per_subject sets how many revisions of a key it keeps, and keys are purged with rollup "
        "messages."
    ),
    wire=lambda context: explain_add(context, "k"),
)
@click.argument("bucket")
@config_options("k", "a")
async def add(context: Context, **values: Any) -> Result:
    """Create a bucket.

    If it already exists with the same configuration, nothing changes.

    %%js kv reads the configuration from the cell body, as YAML or JSON: name, history, ttl, limit_marker_ttl,
    max_value_size, max_bytes, storage and so on. This form updates an existing bucket to match, but needs -f
    to remove values.
    """
    return await add_bucket(context, "k")


@KV.verb(
    "edit",
    example="%js kv edit CONFIG --history 10",
    takes_body=True,
    why="Reads the configuration of the bucket's stream, applies the changes and sends the complete "
    "configuration back.",
    wire=lambda context: [
        *_explain_info(context),
        *api_request_lines(f"STREAM.UPDATE.KV_{bucket_argument(context)}", {"…": "…"}),
    ],
)
@click.argument("bucket")
@config_options("k", "e")
@switch("--force", "-f", help="apply the change even if it removes values")
async def edit(context: Context, bucket: str, no_mirror: bool, force: bool, **flags: Any) -> Change:
    """Change a bucket's settings. Changes that would remove values require -f."""
    async with open_bucket(context, bucket) as kv:
        config = apply_kv(kv.config, bucket, read_settings("k", bucket, context.body, flags)[1])
        if no_mirror:
            config.pop("mirror", None)
            config.setdefault("subjects", [f"$KV.{bucket}.>"])
        return await update_bucket(kv.api, "k", kv.info, config, force=force)


@KV.verb(
    "put",
    example="%js kv put CONFIG user.sue green",
    takes_body=True,
    why=(
        "A put is a publish to the key's subject. The sequence number of the stored message is the "
        "revision. The last write wins."
    ),
    wire=lambda context: _explain_publish(context, [], _value_bytes(context)),
)
@click.argument("bucket")
@click.argument("key")
@click.argument("value", required=False)
async def put(context: Context, bucket: str, key: str, value: str | None) -> Written:
    """Set a key's value, which you can provide as an argument or in the cell body."""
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
    why="A key's value is the last message on its subject, and its revision is that message's sequence "
    "number.",
    wire=_explain_get,
)
@click.argument("bucket")
@click.argument("key")
@flag("--revision", type=COUNT, help="get the value at this revision")
@switch("--raw", help="show only the value")
async def get(context: Context, bucket: str, key: str, revision: int | None, raw: bool) -> Value:
    """Read the value of a key. Deleted, purged and expired keys have no value."""
    async with open_bucket(context, bucket) as kv:
        return Value(await kv.get(key, revision or 0), raw)


@KV.verb(
    "create",
    example="%js kv create CONFIG lock me --ttl 5s",
    takes_body=True,
    why=(
        "Publishes with an expected sequence number of 0, so the stream accepts the message only if the "
        "key's subject is empty. If the key was deleted, the sequence number of its delete marker is "
        "expected instead."
    ),
    wire=lambda context: _explain_publish(
        context, [(_EXPECTED_SEQ, "0"), *_ttl_headers(context)], _value_bytes(context)
    ),
)
@click.argument("bucket")
@click.argument("key")
@click.argument("value", required=False)
@flag("--ttl", type=DURATION, help="time to live for the key; the bucket needs --marker-ttl")
async def create(context: Context, bucket: str, key: str, value: str | None, ttl: float | None) -> Written:
    """Write a key only if it does not already have a value.

    If several clients try at once, only one succeeds.
    """
    data = read_value(context, value)
    _check_ttl(ttl)
    async with open_bucket(context, bucket) as kv:
        result = _write_result(bucket, key, await kv.create(key, data, ttl or 0.0))
        min_ttl = int(kv.config.get("subject_delete_marker_ttl") or 0)
    # In a bucket without history, the server leaves the TTL unchanged.
    if ttl and ttl * 1e9 < min_ttl and kv.config.get("max_msgs_per_subject") != 1:
        result.notes.append(
            f"the key expires after {format_ns(min_ttl)}, because the server raises shorter TTLs to the "
            "bucket's --marker-ttl."
        )
    return result


def _check_ttl(ttl: float | None) -> None:
    """Raise CommandError unless `ttl` is None or a whole number of seconds, at least 1."""
    if ttl is not None and (ttl < 1 or ttl != int(ttl)):
        raise CommandError(
            "--ttl must be a whole number of seconds, and at least 1 second.", "For example: --ttl 5s"
        )


@KV.verb(
    "update",
    example="%js kv update CONFIG user.sue blue 7",
    why=(
        "This is a compare-and-set: the stream stores the message only if the last message on the key's "
        "subject has the given revision. If two clients read the same revision and both write, the second "
        "write is rejected (error 10071)."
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
    """Write a value only if the key is still at the given revision (compare-and-set).

    Use revision 0 for a key that has never been written.
    """
    async with open_bucket(context, bucket) as kv:
        return _write_result(bucket, key, await kv.update(key, shell_words.encode_payload(value), revision))


@KV.verb(
    "del",
    "rm",
    example="%js kv del CONFIG user.sue -f",
    why="A delete publishes an empty message with the header KV-Operation: DEL. Older revisions are kept.",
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
    """Delete a key, or the whole bucket if no key is given.

    The older revisions of a deleted key are kept. A pattern such as 'session.*' deletes every matching key.
    """
    async with open_bucket(context, bucket) as kv:
        if key is None:
            count = 0 if force else sum(e.has_value for e in await kv.entries(">"))
            require_force(
                force,
                f"Without a key, del permanently removes the bucket {bucket} and its {count:,} "
                f"key{'s' * (count != 1)}.",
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
            f"This would delete the key {key} from bucket {bucket}.",
            command("%js kv del", bucket, key, flags="-f"),
        )
        revision = await kv.delete(key)
    return Written(f"{bucket} > {key} deleted, revision: {revision}", bucket, key, revision, DEL)


@KV.verb(
    "purge",
    example="%js kv purge CONFIG user.sue -f",
    why=(
        "Publishes an empty message with KV-Operation: PURGE and a rollup header, which makes the stream "
        "remove all earlier messages on the subject."
    ),
    wire=lambda context: _explain_publish(
        context, [("KV-Operation", "PURGE"), ("Nats-Rollup", "sub"), *_ttl_headers(context)]
    ),
)
@click.argument("bucket")
@click.argument("key")
@FORCE
@flag("--ttl", type=DURATION, help="time to live for the purge marker; the bucket needs --marker-ttl")
async def purge(context: Context, bucket: str, key: str, force: bool, ttl: float | None) -> Text:
    """Remove a key and all its revisions, leaving only a purge marker.

    A pattern such as 'session.*' purges every matching key, and '>' purges all keys.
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
            f"This would remove all revisions of the key {key} from bucket {bucket}.",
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
        f"{verb} would remove {amount} from bucket {bucket}.",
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
    why="Reads every message that the stream still holds on the key's subject, oldest first.",
    wire=lambda context: _explain_direct_get(
        context, {"seq": 1, "next_by_subj": _key_subject(context), "batch": 1000}
    ),
)
@click.argument("bucket")
@click.argument("key")
async def history(context: Context, bucket: str, key: str) -> Entries:
    """Show all stored revisions of a key."""
    async with open_bucket(context, bucket) as kv:
        return Entries.history(f"History for {bucket} > {key}", await kv.history(key))


@KV.verb(
    "revert",
    example="%js kv revert CONFIG user.sue 3 --force",
    why="Reads the value of the old revision and writes it again with a compare-and-set.",
    wire=lambda context: [
        *_explain_direct_get(context, {"seq": context.values["revision"]}),
        *publish_lines(_key_subject(context), INBOX, [(_EXPECTED_SEQ, "…")], "…".encode()),
    ],
)
@click.argument("bucket")
@click.argument("key")
@click.argument("revision", type=COUNT)
@switch("--force", help="confirm the operation")
async def revert(context: Context, bucket: str, key: str, revision: int, force: bool) -> Entries:
    """Restore a key's earlier value by writing it again as a new revision."""
    async with open_bucket(context, bucket) as kv:
        revisions = await kv.history(key)
        if kv.config.get("max_msgs_per_subject") == 1:
            raise ClientError(
                f"The bucket {bucket} keeps only one revision per key, so there is nothing to revert to.",
                "To keep more revisions from now on, run: "
                f"{command('%js kv edit', bucket, flags='--history 5')}",
            )
        old = await kv.get(key, revision)
        require_force(
            force,
            f"This would set {key} back to {one_line(old.value, 40)!r}.",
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
    why="Requests information about the bucket's stream, including its configuration and state.",
    wire=_explain_info,
)
@click.argument("bucket", required=False)
async def info(context: Context, bucket: str | None) -> BucketInfo:
    """Show a bucket's configuration and usage."""
    async with context.jetstream() as api:
        if bucket is None:
            names = [
                s["config"]["name"].removeprefix(STREAM_PREFIX)
                for s in await list_bucket_streams(api, STREAM_PREFIX)
            ]
            if len(names) != 1:
                hint = available_hint(names) if names else "To create one, run: %js kv add CONFIG"
                raise CommandError("Specify a bucket." if names else "There are no buckets yet.", hint)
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
@switch("--history", help="start with all stored revisions instead of only the latest value of each key")
@switch("--deletes", default=True, help="include deletes")
@switch("--updates", help="show only new changes")
@flag("--revision", type=COUNT, help="start at this revision")
@flag("--count", type=COUNT, help="stop after this many entries")
@flag(
    "--wait",
    type=DURATION,
    help="stop after this long without an entry; with --count, the maximum time to wait",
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
    """Watch a bucket for changes in the background.

    The watch delivers the latest value of each matching key, then every change. The command returns a handle:
    its `entries` attribute holds the entries received, and its `stop()` method ends the watch.
    """
    check_key(key, pattern=True)
    modes = [n for n, v in (("--history", history), ("--updates", updates), ("--revision", revision)) if v]
    if len(modes) > 1:
        raise CommandError(f"{' and '.join(modes)} cannot be used together.", "Use only one of them.")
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
    why="Gets the subjects from the stream info, then reads the last message on each one to exclude "
    "deleted keys.",
    wire=lambda context: (
        _explain_direct_get(context, {"multi_last": ["…"], "batch": 500})
        if context.values["bucket"]
        else _explain_info(context)
    ),
)
@click.argument("bucket", required=False)
@click.argument("key", required=False)
@switch("--names", "-n", help="show only the bucket names")
@switch("--verbose", "-v", help="show details for each key")
@switch("--display-value", help="with --verbose: also show the values")
async def ls(
    context: Context, bucket: str | None, key: str | None, names: bool, verbose: bool, display_value: bool
) -> Result:
    """List the buckets, or the keys in one bucket."""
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
        "Reads the last message of every key and purges the subject of each deleted key. A delete marker "
        "is kept if it is less than 30 minutes old."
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
    """Remove the old revisions and delete markers of deleted keys.

    Markers that are less than 30 minutes old are kept.
    """
    async with open_bucket(context, bucket) as kv:
        require_force(
            force,
            f"This would remove the old values of all deleted keys in bucket {bucket}.",
            command("%js kv compact", bucket, flags="-f"),
        )
        keys, removed = await kv.compact()
    summary = (
        f"{removed:,} old value{'s' * (removed != 1)} of {len(keys):,} deleted key{'s' * (len(keys) != 1)}"
    )
    return Text(f"Removed {summary} from bucket {bucket}", bucket=bucket, keys=keys, removed=removed)
