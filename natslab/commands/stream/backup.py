"""`nats stream backup` and `restore`: a stream as a folder, and back.

The folder is the CLI's: `backup.json` with the configuration and the state, `stream.tar.s2` with the
messages and consumers as the server sends them ($JS.API.STREAM.SNAPSHOT, .RESTORE).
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
    LimitError,
    creating_folder,
    is_temporary,
    load_json,
    read_json,
    writing_together,
)
from natslab._util.text import quoted, size
from natslab.clients.client import untraced
from natslab.clients.jsapi import Api, JetStreamError, refusal
from natslab.clients.jserrors import explain
from natslab.commands.common.config_schema import STREAM as FIELDS
from natslab.commands.common.config_schema import read_file
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, NUMBER, SIZE, flag, many, switch
from natslab.commands.common.info import Info, Pairs, StreamInfo
from natslab.commands.common.names import check_name
from natslab.commands.common.protocol_lines import INBOX, ask
from natslab.commands.common.results import Result
from natslab.commands.stream.config_flags import place
from natslab.commands.stream.manage import STREAM, found, info_of, named
from natslab.errors import ClientError, CommandError, Timeout
from natslab.servers.process.disk import folder, refused

_INNER = re.compile(r"error adding stream: (.*?)\s*\((\d{5})\)")

META, DATA = "backup.json", "stream.tar.s2"
_CHUNK = 128 * 1024  # bytes; the server takes them of any size up to its max_payload


class Backup(Info):
    """What was written: `.stream`, `.folder`, `.messages`, `.consumers`, `.bytes` (of the folder)."""

    @property
    def title(self) -> str:
        """The stream and the folder."""
        return f"Stream {self.facts['stream']} was written to {self.facts['folder']}"

    def sections(self) -> dict[str, Pairs]:
        """How much; not the size on disk, which differs from run to run."""
        pairs = [
            ("Messages", f"{self.facts['messages']:,}"),
            ("Message Bytes", size(self.facts["state"]["bytes"])),
        ]
        if self.facts["consumers"] is not None:
            pairs.append(("Consumers", f"{self.facts['consumers']:,}"))
        return {"": pairs}


def _backup_wire(line: Context) -> list[str]:
    body = {"deliver_subject": INBOX, "no_consumers": not line.values["consumers"]}
    return [
        f"SUB {INBOX} 1",
        *ask(f"STREAM.SNAPSHOT.{named(line)}", body),
        "(for each chunk) PUB <its reply subject> 0",
    ]


@STREAM.verb(
    "backup",
    "snapshot",
    example="%js stream backup ORDERS ./orders",
    records="",
    why=(
        "The server sends the stream with its consumers as one compressed file, in chunks to an inbox; each "
        "chunk is answered, so that it sends no faster than we write."
    ),
    wire=_backup_wire,
)
@click.argument("stream")
@click.argument("target", type=FILE)
@switch("--progress", default=True, help="accepted: nothing moves in a cell")
@switch("--check", help="let the server check the stream first")
@switch("--consumers", default=True, help="with the consumers")
@flag("--chunk-size", type=SIZE, help="bytes the server sends at once")
@flag("--window-size", type=SIZE, help="bytes the server sends ahead")
async def backup(
    context: Context, stream: str, target: Path, progress: bool, check: bool, consumers: bool,
    chunk_size: int | None, window_size: int | None,
) -> Backup:  # fmt: skip
    """Write a stream with its messages and consumers into a folder, in place of an older backup of it."""
    body = {
        "no_consumers": not consumers,
        "jsck": check,
        **({"chunk_size": chunk_size} if chunk_size else {}),
        **({"window_size": window_size} if window_size else {}),
    }
    async with context.jetstream() as api:
        return await written(api, stream, target, body)


async def written(api: Api, stream: str, target: Path, body: Mapping[str, Any]) -> Backup:
    """Write the stream into the folder; `body` is what the server is asked for."""
    info = await info_of(api, stream)
    _usable(target, info.name)
    folder(target.parent)
    try:
        with _backup_folder(target) as destination, writing_together() as batch:
            with batch.open(destination / DATA) as file:
                response = await _receive(api, info.name, body, file)
                total = file.tell()
            head = {k: response[k] for k in ("config", "state")}
            description = json.dumps(head, indent=2) + "\n"
            batch.write(destination / META, description)
            total += len(description)
            _usable(target, info.name)  # it may have changed during the transfer
    except OSError as e:
        raise refused(target, e.errno or errno.EIO) from None
    return Backup(
        {
            "stream": info.name,
            "folder": str(target),
            "messages": head["state"]["messages"],
            "consumers": None if body.get("no_consumers") else info.state.consumer_count,
            "bytes": total,
            **head,
        }
    )


def _backup_folder(target: Path) -> contextlib.AbstractContextManager[Path]:
    """The folder to write into. A new one gets its name only when the backup is complete."""
    return contextlib.nullcontext(target) if target.is_dir() else creating_folder(target, 0o700)


def _usable(target: Path, stream: str) -> None:
    """Refuse a target that holds anything but a backup of this stream. Raises CommandError."""
    try:
        full = target.exists() and (not target.is_dir() or not all(map(is_temporary, target.iterdir())))
        held = head_of(target)["config"].get("name") if full and (target / META).exists() else ""
    except OSError as e:
        raise refused(target, e.errno or errno.EIO) from None
    if full and held != stream:
        what = f"holds a backup of stream {held}" if held else "is there already"
        raise CommandError(
            f"{target} {what}, and is not written over.", "Name a new folder, or remove that one."
        )


async def _receive(api: Api, stream: str, body: Mapping[str, Any], file: IO[bytes]) -> dict[str, Any]:
    """Write the snapshot to the file; returns the server's description of it.

    The server sends chunks, each to be answered, and ends with an empty one that says how it went.
    """
    client = api.client
    inbox = client.new_inbox()
    chunks: asyncio.Queue[Msg] = asyncio.Queue()

    async def arrived(msg: Msg) -> None:
        await chunks.put(msg)

    with untraced():
        heard = await client.subscribe(inbox, cb=arrived)
        try:
            said = await api.call(f"STREAM.SNAPSHOT.{stream}", {**body, "deliver_subject": inbox})
            while True:
                try:
                    chunk = await asyncio.wait_for(chunks.get(), api.timeout)
                except TimeoutError:
                    raise Timeout(
                        f"The backup of {stream} stopped: the server sent nothing for {api.timeout:g} s.",
                        "Nothing was written. %natslab status shows the server; --timeout waits longer.",
                    ) from None
                if not chunk.data:
                    _check_end(stream, chunk)
                    return said
                file.write(chunk.data)
                if chunk.reply:
                    await client.publish(chunk.reply, b"")
        finally:
            with contextlib.suppress(nats.errors.Error):
                await heard.unsubscribe()


def _check_end(stream: str, last: Msg) -> None:
    headers = last.headers or {}
    status = str(headers.get("Status", "204")).strip()
    if status not in ("", "200", "204"):
        raise ClientError(
            f"The backup of {stream} stopped: {headers.get('Description', status)}.",
            "Nothing was written. Do it again.",
        )


@STREAM.verb(
    "restore",
    example="%js stream restore ./orders --replicas 1",
    why=(
        "The server names a subject; the chunks of the backup go there as requests, one after the other, and "
        "an empty one ends it. Then the stream is there as it was."
    ),
    wire=lambda _: [
        *ask("STREAM.RESTORE.…", {"config": "…", "state": "…"}),
        "(for each chunk) PUB <the subject in the answer> _INBOX.… <bytes>",
    ],
)
@click.argument("file", type=FILE)
@switch("--progress", default=True, help="accepted: nothing moves in a cell")
@flag("--config", type=FILE, help="restore with this configuration, a YAML or JSON file")
@flag("--cluster", help="in this cluster")
@many("--tag", help="on servers with this tag")
@flag("--replicas", type=NUMBER, help="with so many replicas")
async def restore(
    context: Context, file: Path, progress: bool, config: Path | None, cluster: str | None,
    tag: tuple[str, ...],
    replicas: int | None,
) -> Result:  # fmt: skip
    """Make a stream out of a backup, with the messages and consumers in it."""
    changes = read_file(config, FIELDS, "stream") if config else {}
    if replicas:
        changes["num_replicas"] = replicas
    async with context.jetstream() as api:
        return await restored(api, file, changes, cluster, tag)


async def restored(
    api: Api, file: Path, changes: Mapping[str, Any], cluster: str | None, tag: tuple[str, ...]
) -> StreamInfo:
    """Make the stream of the backup in that folder, with its configuration changed so."""
    head = head_of(file)
    wanted = {**head["config"], **changes}
    place(wanted, {"cluster": cluster, "tag": tag})
    name = check_name(str(wanted.get("name", "")), "stream")
    if await found(api, name) is not None:
        raise CommandError(
            f"Stream {name} is there already, and a backup is restored only where none is.",
            f"Remove it first: %js stream rm {quoted(name)} -f. The backup stays as it is.",
        )
    try:
        said = await _send(api, name, {"config": wanted, "state": head["state"]}, file / DATA)
    except ClientError as e:
        if isinstance(e, JetStreamError) and (inner := _INNER.search(e.description)) is not None:
            # The server wraps its refusal to make the stream, with its number at the end.
            e.code = int(inner[2])
            e.what, e.hint = explain(e.code, f"STREAM.RESTORE.{name}", wanted, inner[1])
        e.what = f"{file} was not restored: {e.what}"
        e.args = (e.what, e.hint)
        raise
    made = StreamInfo(said if "config" in said else await api.call(f"STREAM.INFO.{name}"))
    made.heading = f"Stream {name} was restored from {file}"
    missing = int(head["state"].get("messages", 0)) - made.state.messages
    if missing > 0:
        made.notes.append(f"{missing:,} messages of the backup are not in it: the limits removed them.")
    return made


def head_of(path: Path) -> dict[str, Any]:
    """`backup.json` of the folder. Raises CommandError when this is no whole backup."""
    hint = "A backup is a folder that %js stream backup wrote."
    try:
        if not path.is_dir():
            raise CommandError(f"There is no folder {path}.", hint)
        head = read_json(path / META)
        if not (path / DATA).is_file() or not (path / DATA).stat().st_size:
            raise CommandError(f"{path} is not a whole backup: {DATA} is missing or empty.", hint)
    except FileNotFoundError:
        raise CommandError(f"{path} is no backup: there is no {META} in it.", hint) from None
    except LimitError as e:
        raise CommandError(f"{path} is a broken backup: {META} cannot be read: {e}.", hint) from None
    except (ValueError, OSError):
        raise CommandError(f"{path} is a broken backup: {META} cannot be read.", hint) from None
    if not isinstance(head, dict) or not all(isinstance(head.get(k), dict) for k in ("config", "state")):
        raise CommandError(f"{path} is a broken backup: {META} has no config and state.", hint)
    if not isinstance(head["state"].get("messages", 0), int):
        raise CommandError(f"{path} is a broken backup: the message count in {META} is not a number.", hint)
    return head


async def _send(api: Api, stream: str, body: dict[str, Any], path: Path) -> dict[str, Any]:
    """Restore the stream from the file; returns what the server says of it."""
    said = await api.call(f"STREAM.RESTORE.{stream}", body)
    to = said["deliver_subject"]

    async def ask(data: bytes) -> dict[str, Any]:
        with untraced():
            answer = await api.client.request(to, data, timeout=api.timeout)
        told = load_json(answer.data) if answer.data else {}
        if isinstance(told, dict) and "error" in told:
            raise refusal(f"STREAM.RESTORE.{stream}", body, told["error"])
        return told if isinstance(told, dict) else {}

    with path.open("rb") as file:
        while chunk := file.read(min(_CHUNK, api.client.max_payload)):
            await ask(chunk)
    return await ask(b"")
