"""`nats object`: create object stores, and store, fetch and watch their objects."""

from __future__ import annotations

import asyncio
import contextlib
import os
import sys
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any

import click

from natslab import frontend
from natslab._system.paths import is_file_name, to_slashes
from natslab._util.escaping import one_line
from natslab._util.files import explaining_read_errors, rewriting
from natslab._util.text import available_hint, command, format_size, quoted
from natslab.clients.keyvalue import check_bucket
from natslab.clients.objectstore import STREAM_PREFIX, ObjectInfo, ObjectStore, check_name
from natslab.commands.buckets.changes import add_bucket, explain_add, update_bucket
from natslab.commands.buckets.config import (
    WATCH_EXPLANATION,
    BucketInfo,
    apply_common,
    bucket_argument,
    config_options,
    explain_watch,
    list_bucket_streams,
    read_settings,
)
from natslab.commands.buckets.object_results import ObjectFacts, Objects, Saved
from natslab.commands.buckets.object_watch import ObjectWatch
from natslab.commands.common import shell_words
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, FILE, FORCE, SIZE, flag, require_force, switch
from natslab.commands.common.protocol_lines import INBOX, api_request_lines, publish_lines
from natslab.commands.common.registry import NATS
from natslab.commands.common.results import Result, Text
from natslab.commands.core.message import HEADER, parse_header
from natslab.commands.jetstream.info import STREAM_INFO, Change, Listing, Names
from natslab.commands.jetstream.replication import PUBLISH_WAIT, wait_for_replicas
from natslab.errors import ClientError, CommandError

OBJECT = NATS.group("object", "obj", help="Work with object stores, which store files as chunks in a stream.")

PROGRESS = switch("--progress", default=True, help="ignored: no progress bar is shown")


def _explain_info(context: Context) -> list[str]:
    """Return the protocol lines, for `--explain`, that request the info of the store's stream."""
    return api_request_lines(f"STREAM.INFO.OBJ_{bucket_argument(context)}")


def _object_subjects(context: Context) -> tuple[str, str]:
    """Return (chunk subject, metadata subject) of an object, with placeholders, for `--explain`."""
    return f"$O.{bucket_argument(context)}.C.…", f"$O.{bucket_argument(context)}.M.…"


@contextlib.asynccontextmanager
async def open_store(context: Context, bucket: str, *, named: bool = True) -> AsyncIterator[ObjectStore]:
    """Yield the object store, opened on the command's connection.

    With `named` false, the connection ignores the name given by --as.
    """
    check_bucket(bucket, "object store")
    async with context.jetstream(named=named) as api:
        yield await ObjectStore.open(api, bucket)


@OBJECT.verb(
    "add",
    example="%js object add FILES",
    takes_body=True,
    why=(
        "An object store is a stream named OBJ_<bucket>. An object's chunks are messages on "
        "$O.<bucket>.C.<id>, and its metadata is the last message on $O.<bucket>.M.<name in base64>."
    ),
    wire=lambda context: explain_add(context, "o"),
)
@click.argument("bucket")
@config_options("o", "a")
async def add(context: Context, **values: Any) -> Result:
    """Create an object store.

    %%js object reads the configuration from the cell body, as YAML or JSON: name, description, ttl,
    max_bytes, storage and so on. It updates an existing store to match, but needs -f to remove objects.
    """
    return await add_bucket(context, "o")


@OBJECT.verb(
    "edit",
    example="%js object edit FILES --ttl 1h",
    takes_body=True,
    why="Reads the configuration of the store's stream, applies the changes and sends the complete "
    "configuration back.",
    wire=lambda context: [
        *_explain_info(context),
        *api_request_lines(f"STREAM.UPDATE.OBJ_{bucket_argument(context)}", {"…": "…"}),
    ],
)
@click.argument("bucket")
@config_options("o", "e")
@switch("--force", "-f", help="apply the change even if it removes objects")
async def edit(context: Context, bucket: str, force: bool, **flags: Any) -> Change:
    """Change an object store's settings. Changes that would remove objects require -f."""
    async with open_store(context, bucket) as objects:
        config = apply_common(objects.config, read_settings("o", bucket, context.body, flags)[1])
        return await update_bucket(objects.api, "o", objects.info, config, force=force)


def _explain_put(context: Context) -> list[str]:
    """Return the protocol lines, for `--explain`, that publish an object's chunks and metadata."""
    chunks, meta = _object_subjects(context)
    return [
        *_explain_info(context),
        f"(for each chunk) PUB {chunks} {INBOX} <bytes>",
        *publish_lines(meta, INBOX, [("Nats-Rollup", "sub")], "{…}".encode()),
    ]


@OBJECT.verb(
    "put",
    example="%js object put FILES model.bin",
    takes_body=True,
    why=(
        "Splits the file into 128 KB chunks, each of which is published and acknowledged. It then "
        "publishes the metadata, including the size and SHA-256 digest, which makes the object visible. "
        "Finally, it purges the chunks of any previous version."
    ),
    wire=_explain_put,
)
@click.argument("bucket")
@click.argument("file", required=False, type=FILE)
@flag("--name", help="object name, if different from the file name")
@flag("--description", help="description of the object")
@HEADER
@flag("--chunk-size", type=SIZE, help="chunk size (128KB by default)")
@PROGRESS
@FORCE
async def put(
    context: Context,
    bucket: str,
    file: Path | None,
    name: str | None,
    description: str | None,
    header: tuple[str, ...],
    chunk_size: int | None,
    progress: bool,
    force: bool,
) -> ObjectFacts:
    """Store a file as an object.

    With --name and no file, the content is read from the cell body, or from standard input in a terminal.
    """
    from_stdin = file is None and context.body is None and frontend.streams_output() and sys.stdin is not None
    if from_stdin and name is None:
        raise CommandError(
            "An object read from standard input needs a name.",
            "Add --name NAME, or read the object from a file instead.",
        )
    if (file is None) == (context.body is None) and not from_stdin:
        raise CommandError(
            (
                "No file was given."
                if file is None
                else "The object's content was given both as a file and in the cell body."
            ),
            "Either specify a file, or put the content in the cell body and add --name.",
        )
    if name is None and file is None:
        raise CommandError(
            "An object created from the cell body needs a name.", "Add --name, for example: --name notes.txt"
        )
    if chunk_size is not None and chunk_size < 1:
        raise CommandError(
            "--chunk-size must be at least one byte.",
            "Use a larger value, or omit the flag to use the default of 128KB.",
        )
    name = check_name(name if name is not None else _default_name(file))
    headers = dict(map(parse_header, header))
    async with open_store(context, bucket) as objects:
        chunk = chunk_size or objects.default_chunk_size
        existing = await objects.find(name)
        if existing is not None and not existing.deleted:
            require_force(
                force,
                f"This would replace {one_line(name, 60)} ({existing.size:,} bytes) in {bucket}.",
                "repeat the command with -f.",
            )
        if file is not None:
            with _open_chunked(file) as pieces:
                stored = await objects.put(
                    name, pieces(chunk), description=description or "", headers=headers, chunk=chunk
                )
        elif from_stdin:
            stored = await objects.put(
                name, _stdin_chunks(chunk), description=description or "", headers=headers, chunk=chunk
            )
        else:
            data = shell_words.encode_payload(context.body or "")
            chunks = (data[i : i + chunk] for i in range(0, len(data), chunk))
            stored = await objects.put(
                name, chunks, description=description or "", headers=headers, chunk=chunk
            )
    return ObjectFacts(stored)


async def _stdin_chunks(chunk: int) -> AsyncIterator[bytes]:
    """Yield standard input in pieces of `chunk` bytes. Raises ClientError if it cannot be read.

    It is read on a thread, so that a slow pipe blocks neither the connection nor Ctrl-C.
    """
    with explaining_read_errors("Standard input", "Specify a file instead.", ClientError):
        while piece := await asyncio.to_thread(sys.stdin.buffer.read, chunk):
            yield piece


def _default_name(file: Path | None) -> str:
    """Return the default object name for a file: its normalised path, with slashes on every system."""
    return to_slashes(os.path.normpath(str(file)))


@contextlib.contextmanager
def _open_chunked(path: Path) -> Iterator[Any]:
    """Open a file and yield a function that takes a chunk size and iterates over the file's chunks.

    Raises CommandError if the file cannot be opened.
    """
    with explaining_read_errors(repr(str(path))):
        file = path.open("rb")

    def read_chunks(chunk: int) -> Iterator[bytes]:
        """Yield the file's contents in pieces of `chunk` bytes. Raises ClientError on a read error."""
        while True:
            with explaining_read_errors(
                repr(str(path)), "Check that the path points to a regular file.", ClientError
            ):
                piece = file.read(chunk)
            if not piece:
                return
            yield piece

    with file:
        yield read_chunks


def _explain_get(context: Context) -> list[str]:
    """Return the protocol lines, for `--explain`, that read an object's metadata and chunks."""
    (chunks, meta), stream = _object_subjects(context), f"OBJ_{bucket_argument(context)}"
    return [
        *_explain_info(context),
        *api_request_lines(f"DIRECT.GET.{stream}.{meta}"),
        *api_request_lines(f"DIRECT.GET.{stream}", {"seq": 1, "next_by_subj": chunks, "batch": 64}),
    ]


@OBJECT.verb(
    "get",
    example="%js object get FILES model.bin -O out.bin",
    records="",
    why=(
        "Reads the object's metadata to find its chunks and expected digest. The output file gets its "
        "final name only after the digest has been verified."
    ),
    wire=_explain_get,
)
@click.argument("bucket")
@click.argument("file")
@flag("--output", "-O", type=FILE, help="file or folder to write the object to")
@PROGRESS
@FORCE
async def get(
    context: Context, bucket: str, file: str, output: Path | None, progress: bool, force: bool
) -> Saved:
    """Download an object to a file and verify its digest.

    Without --output, the file is written to the current folder and named after the last part of the object's
    name.
    """
    async with open_store(context, bucket) as objects:
        entry = await objects.get(file)
        source, target = objects, entry
        link = (entry.fields.get("options") or {}).get("link")
        if link:
            source, target = await _resolve_link(objects, link)
        path = _output_path(entry, output)
        if path.exists() or path.is_symlink():
            require_force(force, f"This would replace the file {path.name}.", "repeat the command with -f.")
        await _download(source, target, path)
    return Saved(target, path)


async def _resolve_link(objects: ObjectStore, link: dict[str, Any]) -> tuple[ObjectStore, ObjectInfo]:
    """Open the store that `link` points to, fetch the linked object's info, and return (store, info).

    Raises ClientError for a link to a whole store.
    """
    if not link.get("name"):
        raise ClientError(
            f"This entry is a link to the object store {link.get('bucket')}, not to an object.",
            f"To list the objects in that store, run: %js object ls {quoted(link.get('bucket'))}",
        )
    source = await ObjectStore.open(objects.api, str(link["bucket"]))
    return source, await source.get(str(link["name"]))


def _output_path(entry: ObjectInfo, output: Path | None) -> Path:
    """Return `output`, or if that is a folder or None, a path in it named after the object's last component.

    None means the current folder. Raises CommandError if the object's name is not a usable file name.
    """
    if output is not None and not output.is_dir():
        return output
    # The name is untrusted: use only its last component, so the file stays in the folder.
    name = entry.name.replace("\\", "/").rpartition("/")[2]
    if not is_file_name(name) or not name.isprintable():
        raise CommandError(
            f"The object name {one_line(entry.name, 60)!r} cannot be used as a file name.",
            "Specify a file name with --output FILE.",
        )
    return (output or Path()) / name


async def _download(objects: ObjectStore, entry: ObjectInfo, path: Path) -> None:
    """Write the object to `path`, which changes only once the digest has been verified.

    A symlink at `path` is not followed. Raises CommandError if the folder does not exist, and ClientError if
    writing fails.
    """
    if not path.parent.is_dir():
        raise CommandError(
            f"The folder {str(path.parent)!r} does not exist.",
            "Specify a different location with --output FILE.",
        )
    try:
        # The object's name is untrusted, so a link of that name must not redirect the write.
        with rewriting(path, 0o600, follow_link=False) as file:
            async for piece in objects.read(entry):
                file.write(piece)
    except OSError as e:
        raise ClientError(
            f"{str(path)!r} cannot be written: {e.strerror}.", "Specify a different file."
        ) from None


def _explain_delete(context: Context) -> list[str]:
    """Return the protocol lines, for `--explain`, that delete an object, or the store if none is named."""
    (chunks, meta), stream = _object_subjects(context), f"OBJ_{bucket_argument(context)}"
    if context.values["file"] is None:
        return [*_explain_info(context), *api_request_lines(f"STREAM.DELETE.{stream}")]
    return [
        *_explain_info(context),
        *publish_lines(meta, INBOX, [("Nats-Rollup", "sub")], '{…, "deleted": true}'.encode()),
        *api_request_lines(f"STREAM.PURGE.{stream}", {"filter": chunks}),
    ]


@OBJECT.verb(
    "del",
    "rm",
    example="%js object del FILES model.bin -f",
    why="Replaces the object's metadata with an entry marked as deleted, then purges its chunks.",
    wire=_explain_delete,
)
@click.argument("bucket")
@click.argument("file", required=False)
@FORCE
async def delete(context: Context, bucket: str, file: str | None, force: bool) -> Text:
    """Delete an object, or the whole object store if no object is given."""
    async with open_store(context, bucket) as objects:
        if file is None:
            require_force(
                force,
                f"Without an object name, del permanently removes the object store {bucket} and all its "
                "objects.",
                command("%js object del", bucket, flags="-f"),
            )
            await objects.api.call(f"STREAM.DELETE.{STREAM_PREFIX}{bucket}")
            return Text(f"Object store {bucket} was removed", bucket=bucket)
        entry = await objects.get(file)
        require_force(
            force,
            f"This would delete {one_line(file, 60)} ({entry.size:,} bytes) from {bucket}.",
            "repeat the command with -f.",
        )
        await objects.delete(file)
    return Text(f"Removed {bucket} > {one_line(file)}", bucket=bucket, name=file)


@OBJECT.verb(
    "info",
    "show",
    "i",
    example="%js object info FILES model.bin",
    records="",
    why="Requests information about the bucket's stream, including its configuration and state.",
    wire=_explain_info,
)
@click.argument("bucket", required=False)
@click.argument("file", required=False)
async def info(context: Context, bucket: str | None, file: str | None) -> Result:
    """Show an object store's configuration, or the details of one object."""
    async with context.jetstream() as api:
        if bucket is None:
            names = [
                str(s["config"]["name"]).removeprefix(STREAM_PREFIX)
                for s in await list_bucket_streams(api, STREAM_PREFIX)
            ]
            if len(names) != 1:
                hint = available_hint(names) if names else "To create one, run: %js object add FILES"
                raise CommandError(
                    "Specify an object store." if names else "There are no object stores yet.", hint
                )
            bucket = names[0]
        objects = await ObjectStore.open(api, bucket)
        if file is None:
            info = await wait_for_replicas(
                objects.api, f"STREAM.INFO.{STREAM_PREFIX}{bucket}", objects.info, PUBLISH_WAIT
            )
            return BucketInfo("o", bucket, info)
        return ObjectFacts(await objects.get(file))


@OBJECT.verb(
    "ls",
    example="%js object ls FILES",
    records="",
    why="Reads the last message on each metadata subject, skipping deleted objects.",
    wire=_explain_info,
)
@click.argument("bucket", required=False)
@switch("--names", "-n", help="show only the names")
async def ls(context: Context, bucket: str | None, names: bool) -> Result:
    """List the object stores, or the objects in one store."""
    if bucket is not None:
        async with open_store(context, bucket) as objects:
            return Objects(bucket, await objects.objects(context.problems), names)
    async with context.jetstream() as api:
        streams = await list_bucket_streams(api, STREAM_PREFIX)
    empty = "No Object Store buckets found"
    stores = [str(s["config"]["name"]).removeprefix(STREAM_PREFIX) for s in streams]
    if names:
        return Names(stores, empty)
    rows = [
        [name, s["config"].get("description", ""), format_size(s["state"]["bytes"])]
        for name, s in zip(stores, streams, strict=True)
    ]
    return Listing(
        "Object Store Buckets", ["Bucket", "Description", "Size"], rows, streams, STREAM_INFO, empty
    )


@OBJECT.verb(
    "seal",
    example="%js object seal FILES -f",
    why="Updates the stream to mark it as sealed. After that, nothing can be added, changed or removed.",
    wire=lambda context: [
        *_explain_info(context),
        *api_request_lines(f"STREAM.UPDATE.OBJ_{bucket_argument(context)}", {"…": "…", "sealed": True}),
    ],
)
@click.argument("bucket")
@FORCE
async def seal(context: Context, bucket: str, force: bool) -> BucketInfo:
    """Make an object store permanently read-only."""
    async with open_store(context, bucket) as objects:
        require_force(
            force,
            f"This would make the object store {bucket} read-only, which cannot be undone.",
            command("%js object seal", bucket, flags="-f"),
        )
        after = await objects.api.call(
            f"STREAM.UPDATE.{STREAM_PREFIX}{bucket}", {**objects.config, "sealed": True}
        )
    return BucketInfo("o", bucket, after, f"{bucket} has been sealed")


@OBJECT.verb(
    "watch",
    example="%js object watch FILES --count 1",
    records="",
    why=WATCH_EXPLANATION,
    wire=lambda context: [
        *_explain_info(context),
        *explain_watch(f"OBJ_{bucket_argument(context)}", f"$O.{bucket_argument(context)}.M.>"),
    ],
)
@click.argument("bucket")
@flag("--count", type=COUNT, help="stop after this many entries")
@flag(
    "--wait",
    type=DURATION,
    help="stop after this long without an entry; with --count, the maximum time to wait",
)
async def watch(context: Context, bucket: str, count: int | None, wait: float | None) -> ObjectWatch:
    """Watch an object store for changes in the background.

    The watch delivers an entry for every existing object, then every change. The command returns a handle:
    its `entries` attribute holds the entries received, and its `stop()` method ends the watch.
    """
    async with open_store(context, bucket, named=False) as objects:
        handle = ObjectWatch(context, objects, count or 0)
    await handle.follow()
    await handle.waited(wait)
    return handle
