"""`nats stream backup` and `restore`: save a stream to a folder and restore it.

The folder has the nats CLI's format: `backup.json` holds the configuration and the state, and `stream.tar.s2`
the messages and consumers as the server sends them ($JS.API.STREAM.SNAPSHOT, .RESTORE).
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import json
import re
from collections.abc import Mapping
from pathlib import Path
from typing import IO, Any

import click
import nats.errors
from nats.aio.msg import Msg

from natslab._util.files import (
    EncodingError,
    LimitError,
    creating_folder,
    is_temporary,
    load_json,
    read_json,
    writing_together,
)
from natslab._util.text import format_size, quoted
from natslab.clients.client import untraced
from natslab.clients.jsapi import Api, JetStreamError, make_api_error, warn_of_dropped_fields
from natslab.clients.jserrors import explain
from natslab.clients.server_features import lacks_field
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, NUMBER, SIZE, flag, multi_flag, switch
from natslab.commands.common.protocol_lines import INBOX, api_request_lines
from natslab.commands.common.results import Result
from natslab.commands.jetstream.config_schema import STREAM as FIELDS
from natslab.commands.jetstream.config_schema import read_config_file
from natslab.commands.jetstream.info import Info, Pairs, StreamInfo
from natslab.commands.jetstream.names import check_name
from natslab.commands.jetstream.replication import find_stream
from natslab.commands.stream.config_flags import apply_placement
from natslab.commands.stream.manage import STREAM, fetch_stream_info, stream_argument
from natslab.errors import ClientError, CommandError, Timeout
from natslab.servers.process.disk import make_folder, write_error

_WRAPPED_ERROR = re.compile(r"error adding stream: (.*?)\s*\((\d{5})\)")

META, DATA = "backup.json", "stream.tar.s2"
#: The nats CLI's name for DATA with a server from 2.15. It also reads DATA, as earlier natslab releases do.
_NEWER_DATA = "stream.arc.s2"
_CHUNK = 128 * 1024  # bytes; the server accepts any size up to its max_payload


class Backup(Info):
    """The result of a stream backup: `.stream`, `.folder`, `.messages`, `.consumers`, `.bytes` on disk."""

    @property
    def title(self) -> str:
        """The heading, which names the stream and the folder."""
        return f"Stream {self.facts['stream']} was written to {self.facts['folder']}"

    def sections(self) -> dict[str, Pairs]:
        """Return one untitled section with the message and byte counts, and the consumers' if backed up.

        The size on disk is left out, because it varies between runs.
        """
        pairs = [
            ("Messages", f"{self.facts['messages']:,}"),
            ("Message Bytes", format_size(self.facts["state"]["bytes"])),
        ]
        if self.facts["consumers"] is not None:
            pairs.append(("Consumers", f"{self.facts['consumers']:,}"))
        return {"": pairs}


def _explain_backup(context: Context) -> list[str]:
    """Return the protocol lines, for `--explain`, that request a snapshot and acknowledge its chunks."""
    body = {"deliver_subject": INBOX, "no_consumers": not context.values["consumers"]}
    return [
        f"SUB {INBOX} 1",
        *api_request_lines(f"STREAM.SNAPSHOT.{stream_argument(context)}", body),
        "(for each chunk) PUB <its reply subject> 0",
    ]


@STREAM.verb(
    "backup",
    "snapshot",
    example="%js stream backup ORDERS ./orders",
    records="",
    why=(
        "The server sends the stream and its consumers to an inbox, as one compressed file split into "
        "chunks. The client acknowledges each chunk, so the server never sends faster than the client can "
        "write."
    ),
    wire=_explain_backup,
)
@click.argument("stream")
@click.argument("target", type=FILE)
@switch("--progress", default=True, help="ignored: no progress bar is shown")
@switch("--check", help="have the server check the stream's health first")
@switch("--consumers", default=True, help="include the consumers")
@flag("--chunk-size", type=SIZE, help="size of each chunk that the server sends")
@flag("--window-size", type=SIZE, help="how much data the server may send before it waits for an ack")
async def backup(
    context: Context, stream: str, target: Path, progress: bool, check: bool, consumers: bool,
    chunk_size: int | None, window_size: int | None,
) -> Backup:  # fmt: skip
    """Back up a stream, with its messages and consumers, to a folder.

    The folder must be new or empty. As with the nats CLI, an earlier backup is never replaced.
    """
    body = {
        "no_consumers": not consumers,
        "jsck": check,
        **({"chunk_size": chunk_size} if chunk_size else {}),
        **({"window_size": window_size} if window_size else {}),
    }
    async with context.jetstream() as api:
        result = await backup_stream(api, stream, target, body)
        if window_size and lacks_field(api.local_version, "window_size"):
            context.warnings.append("--window-size has no effect on a server older than 2.12.5.")
        return result


async def backup_stream(api: Api, stream: str, target: Path, body: Mapping[str, Any]) -> Backup:
    """Write a snapshot of the stream to the folder `target`, created if needed, and return a summary of it.

    `body` holds the options of the snapshot request. Raises CommandError if `target` is not new or empty.
    """
    info = await fetch_stream_info(api, stream)
    check_target(target)
    make_folder(target.parent)
    try:
        with backup_folder(target) as destination, writing_together() as batch:
            with batch.open(destination / DATA) as file:
                response = await _receive_snapshot(api, info.name, body, file)
                total = file.tell()
            meta = {k: response[k] for k in ("config", "state")}
            description = json.dumps(meta, indent=2) + "\n"
            batch.write(destination / META, description)
            total += len(description)
            check_target(target)  # it may have changed during the transfer
    except OSError as e:
        raise write_error(target, e.errno or errno.EIO) from None
    return Backup(
        {
            "stream": info.name,
            "folder": str(target),
            "messages": meta["state"]["messages"],
            "consumers": None if body.get("no_consumers") else info.state.consumer_count,
            "bytes": total,
            **meta,
        }
    )


def backup_folder(target: Path) -> contextlib.AbstractContextManager[Path]:
    """Return a context manager that yields the folder to write into: `target`, if that is a folder already.

    Otherwise it yields a temporary folder, which is renamed to `target` on success and removed on failure.
    """
    return contextlib.nullcontext(target) if target.is_dir() else creating_folder(target, 0o700)


def is_occupied(target: Path) -> bool:
    """Return whether `target` exists and is anything but an empty folder. Raises OSError."""
    return target.exists() and (not target.is_dir() or not all(map(is_temporary, target.iterdir())))


def check_target(target: Path) -> None:
    """Raise CommandError unless `target` is absent or an empty folder.

    The nats CLI has no flag that replaces a backup either; see `SnapshotToDirectory` in jsm.go.
    """
    try:
        if not is_occupied(target):
            return
        problem = "already contains a backup" if (target / META).exists() else "already exists"
    except OSError as e:
        raise write_error(target, e.errno or errno.EIO) from None
    raise CommandError(
        f"{target} {problem} and will not be overwritten.",
        "Specify a new folder, or remove the existing one.",
    )


async def _receive_snapshot(
    api: Api, stream: str, body: Mapping[str, Any], file: IO[bytes]
) -> dict[str, Any]:
    """Request a snapshot, write it to `file` and return the server's response with config and state.

    Each chunk is acknowledged; an empty one carries the final status. Raises Timeout or ClientError.
    """
    client = api.client
    inbox = client.new_inbox()
    chunks: asyncio.Queue[Msg] = asyncio.Queue()

    async def on_chunk(msg: Msg) -> None:
        await chunks.put(msg)

    with untraced():
        subscription = await client.subscribe(inbox, cb=on_chunk)
        try:
            response = await api.call(f"STREAM.SNAPSHOT.{stream}", {**body, "deliver_subject": inbox})
            while True:
                try:
                    chunk = await asyncio.wait_for(chunks.get(), api.timeout)
                except TimeoutError:
                    raise Timeout(
                        f"The backup of {stream} stopped: the server sent nothing for {api.timeout:g} s.",
                        "Nothing was written. Check the server with %natslab status, or wait longer with "
                        "--timeout.",
                    ) from None
                if not chunk.data:
                    _check_final_status(stream, chunk)
                    return response
                file.write(chunk.data)
                if chunk.reply:
                    await client.publish(chunk.reply, b"")
        finally:
            with contextlib.suppress(nats.errors.Error):
                await subscription.unsubscribe()


def _check_final_status(stream: str, last: Msg) -> None:
    """Raise ClientError if the snapshot's final, empty message has an error status."""
    headers = last.headers or {}
    status = str(headers.get("Status", "204")).strip()
    if status not in ("", "200", "204"):
        raise ClientError(
            f"The backup of stream {stream} failed: {headers.get('Description', status)}.",
            "No files were written. Run the backup again.",
        )


@STREAM.verb(
    "restore",
    example="%js stream restore ./orders --replicas 1",
    why=(
        "The server replies with a subject. The client sends the backup there in chunks, one request at a "
        "time, and finishes with an empty message. The server then recreates the stream as it was at the "
        "time of the backup."
    ),
    wire=lambda _: [
        *api_request_lines("STREAM.RESTORE.…", {"config": "…", "state": "…"}),
        "(for each chunk) PUB <the subject in the reply> _INBOX.… <bytes>",
    ],
)
@click.argument("file", type=FILE)
@switch("--progress", default=True, help="ignored: no progress bar is shown")
@flag("--config", type=FILE, help="restore with the configuration in this YAML or JSON file")
@flag("--cluster", help="place the stream in this cluster")
@multi_flag("--tag", help="place the stream on servers with this tag")
@flag("--replicas", type=NUMBER, help="number of replicas")
async def restore(
    context: Context, file: Path, progress: bool, config: Path | None, cluster: str | None,
    tag: tuple[str, ...],
    replicas: int | None,
) -> Result:  # fmt: skip
    """Restore a stream, with its messages and consumers, from a backup."""
    changes = read_config_file(config, FIELDS, "stream") if config else {}
    if replicas:
        changes["num_replicas"] = replicas
    async with context.jetstream() as api:
        return await restore_stream(api, file, changes, cluster, tag)


async def restore_stream(
    api: Api, file: Path, changes: Mapping[str, Any], cluster: str | None, tag: tuple[str, ...]
) -> StreamInfo:
    """Restore the stream backed up in the folder `file` and return its info.

    `changes`, `cluster` and `tag` override its configuration; the result has a note if its limits removed
    messages. Raises CommandError if the stream exists or the backup is broken, and ClientError if the server
    refuses it.
    """
    meta = read_backup_meta(file)
    config = {**meta["config"], **changes}
    apply_placement(config, {"cluster": cluster, "tag": tag})
    name = check_name(str(config.get("name", "")), "stream")
    if await find_stream(api, name) is not None:
        raise CommandError(
            f"Stream {name} already exists, and a backup cannot be restored over an existing stream.",
            "Removing the stream does not affect the backup. To remove it, run: %js stream rm "
            f"{quoted(name)} -f",
        )
    try:
        response = await _upload_snapshot(
            api, name, {"config": config, "state": meta["state"]}, find_archive(file)
        )
    except ClientError as e:
        if isinstance(e, JetStreamError) and (inner := _WRAPPED_ERROR.search(e.description)) is not None:
            # The server wraps the stream creation error, whose code comes at the end.
            e.code = int(inner[2])
            e.what, e.hint = explain(e.code, f"STREAM.RESTORE.{name}", config, inner[1])
        e.what = f"{file} was not restored: {e.what}"
        e.args = (e.what, e.hint)
        raise
    result = StreamInfo(response if "config" in response else await api.call(f"STREAM.INFO.{name}"))
    warn_of_dropped_fields(f"STREAM.RESTORE.{name}", config, result.facts)
    result.heading = f"Stream {name} was restored from {file}"
    missing = int(meta["state"].get("messages", 0)) - result.state.messages
    if missing > 0:
        result.notes.append(f"the stream's limits removed {missing:,} of the messages in the backup.")
    return result


def find_archive(folder: Path) -> Path:
    """Return the path of a backup's archive, even if it is missing. Raises CommandError if there are two."""
    if not (folder / _NEWER_DATA).exists():
        return folder / DATA
    if (folder / DATA).exists():
        raise CommandError(
            f"The backup in {folder} contains both {DATA} and {_NEWER_DATA}.",
            f"Remove the one that does not belong to its {META}.",
        )
    return folder / _NEWER_DATA


def read_backup_meta(path: Path) -> dict[str, Any]:
    """Return the parsed `backup.json` of a backup folder. Raises CommandError if the backup is broken."""
    hint = "Specify a folder created by %js stream backup."
    try:
        if not path.is_dir():
            raise CommandError(f"The folder {path} does not exist.", hint)
        meta = read_json(path / META)
        archive = find_archive(path)
        if not archive.is_file() or not archive.stat().st_size:
            raise CommandError(
                f"The backup in {path} is incomplete: {archive.name} is missing or empty.", hint
            )
    except FileNotFoundError:
        raise CommandError(f"{path} is not a stream backup: it does not contain {META}.", hint) from None
    except EncodingError as e:
        raise CommandError(*e.explain(path / META)) from None
    except LimitError as e:
        raise CommandError(
            f"The backup in {path} is damaged: its {META} file cannot be read ({e}).", hint
        ) from None
    except (ValueError, OSError):
        raise CommandError(
            f"The backup in {path} is damaged: its {META} file is unreadable or is not valid JSON.", hint
        ) from None
    if not isinstance(meta, dict) or not all(isinstance(meta.get(k), dict) for k in ("config", "state")):
        raise CommandError(
            f"The backup in {path} is damaged: its {META} file does not contain the required `config` and "
            "`state` fields.",
            hint,
        )
    if not isinstance(meta["state"].get("messages", 0), int):
        raise CommandError(
            f"The backup in {path} is damaged: the message count in {META} is not a number.", hint
        )
    return meta


async def _upload_snapshot(api: Api, stream: str, body: dict[str, Any], path: Path) -> dict[str, Any]:
    """Request a restore, upload the snapshot file in chunks and return the server's final response."""
    response = await api.call(f"STREAM.RESTORE.{stream}", body)
    subject = response["deliver_subject"]

    async def send_chunk(data: bytes) -> dict[str, Any]:
        """Send one chunk and return the parsed response, or {} if it is empty. Raises on an API error."""
        with untraced():
            reply = await api.client.request(subject, data, timeout=api.timeout)
        parsed = load_json(reply.data) if reply.data else {}
        if isinstance(parsed, dict) and "error" in parsed:
            raise make_api_error(f"STREAM.RESTORE.{stream}", body, parsed["error"])
        return parsed if isinstance(parsed, dict) else {}

    with path.open("rb") as file:
        while chunk := file.read(min(_CHUNK, api.client.max_payload)):
            await send_chunk(chunk)
    return await send_chunk(b"")
