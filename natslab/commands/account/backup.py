"""`nats account backup` and `restore`: save all streams of an account to folders and restore them."""

from __future__ import annotations

import os
from pathlib import Path

import click

from natslab._system.paths import is_file_name
from natslab._util.text import command, format_size, join_names, pluralize
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, FORCE, flag, multi_flag, require_force, switch
from natslab.commands.common.protocol_lines import INBOX, api_request_lines
from natslab.commands.core.account import ACCOUNT
from natslab.commands.jetstream.info import Listing
from natslab.commands.stream.backup import META, backup_stream, check_target, read_backup_meta, restore_stream
from natslab.commands.stream.manage import list_streams
from natslab.errors import ClientError, CommandError, NatslabError

_COLUMNS = ["Stream", "Messages", "Bytes"]


@ACCOUNT.verb(
    "backup",
    "snapshot",
    example="%nats account backup ./account -f",
    records="",
    why="Backs up the streams one at a time, in the same way as `nats stream backup`.",
    wire=lambda _: ["(for each stream)", *api_request_lines("STREAM.SNAPSHOT.…", {"deliver_subject": INBOX})],
)
@click.argument("target", type=FILE)
@switch("--check", help="have the server check each stream's health first")
@switch("--consumers", default=True, help="include the consumers")
@FORCE
@switch("--critical-warnings", "-w", help="fail if a memory stream is skipped")
async def backup(
    context: Context, target: Path, check: bool, consumers: bool, force: bool, critical_warnings: bool
) -> Listing:
    """Back up all streams to a folder, with one subfolder per stream. Memory streams are skipped."""
    unavailable: list[str] = []
    async with context.jetstream() as api:
        streams = await list_streams(api, None, unavailable)
        if unavailable and not force:
            raise ClientError(
                f"{join_names(unavailable)} cannot be backed up until "
                f"{'it has' if len(unavailable) == 1 else 'each has'} an elected leader.",
                f"To back up the other streams, run: {command('%nats account backup', target, flags='-f')}",
            )
        if not streams:
            raise CommandError("This account has no streams to back up.", "No files were written.")
        _refuse_earlier_backups(target, [s["config"]["name"] for s in streams])
        total = sum(s["state"]["bytes"] for s in streams)
        require_force(
            force,
            f"This writes {pluralize(len(streams), 'stream')} ({format_size(total)}) to {target}.",
            command("%nats account backup", target, flags="-f"),
        )
        in_memory = [s["config"]["name"] for s in streams if s["config"]["storage"] == "memory"]
        body = {"no_consumers": not consumers, "jsck": check}
        backups, errors = [], []
        for stream in streams:
            name = stream["config"]["name"]
            if name in in_memory or name in unavailable:
                continue
            if not is_file_name(name):
                errors.append(f"The stream name {name!r} cannot be used as a folder name on this system.")
                continue
            try:
                backups.append((await backup_stream(api, name, target / name, body)).facts)
            except NatslabError as e:
                errors.append(e.what)
    rows = [
        [saved["stream"], f"{saved['messages']:,}", format_size(saved["state"]["bytes"])] for saved in backups
    ]
    result = Listing(
        f"Written to {target}", _COLUMNS, rows, [{"name": saved["stream"], **saved} for saved in backups]
    )
    if in_memory:
        result.warn(
            f"{join_names(in_memory)} {'is' if len(in_memory) == 1 else 'are'} in memory, and not "
            f"in the backup."
        )
    result.warn(*errors)
    result.exits(int(bool(errors or (in_memory and critical_warnings))))
    return result


def _refuse_earlier_backups(target: Path, names: list[str]) -> None:
    """Raise CommandError if `target` has a backup of one of these streams, so that old and new do not mix."""
    for name in filter(is_file_name, names):
        if os.path.exists(target / name / META):
            check_target(target / name)


@ACCOUNT.verb(
    "restore",
    example="%nats account restore ./account",
    why="Restores the streams one at a time, in the same way as `nats stream restore`.",
    wire=lambda _: [
        "(for each stream)",
        *api_request_lines("STREAM.RESTORE.…", {"config": "…", "state": "…"}),
    ],
)
@click.argument("directory", type=FILE)
@flag("--cluster", help="place the streams in this cluster")
@multi_flag("--tag", help="place the streams on servers with this tag")
async def restore(context: Context, directory: Path, cluster: str | None, tag: tuple[str, ...]) -> Listing:
    """Restore all streams from an account backup. The streams must not already exist.

    If a stream's backup is damaged, the error is reported and the other streams are still restored.
    """
    failures: list[NatslabError] = []
    folders = _find_backups(directory, failures)
    async with context.jetstream() as api:
        taken = [name for name in await api.list_all("STREAM.NAMES", "streams") if name in folders]
        if taken:
            raise CommandError(
                f"{join_names(taken)} already {'exists' if len(taken) == 1 else 'exist'}, so nothing was "
                "restored.",
                f"To restore a single stream, run: {command('%js stream restore', directory / 'NAME')}",
            )
        streams = []
        for path in folders.values():
            try:
                streams.append(await restore_stream(api, path, {}, cluster, tag))
            except NatslabError as e:
                failures.append(e)
    if not streams:
        raise failures[0]
    rows = [
        [stream.name, f"{stream.state.messages:,}", format_size(stream.state.bytes)] for stream in streams
    ]
    result = Listing(f"Restored from {directory}", _COLUMNS, rows, [stream.facts for stream in streams])
    for stream in streams:
        result.warn(*(f"{stream.name}: {note}" for note in stream.notes))
    context.problems += [failure.what for failure in failures]
    return result


def _find_backups(directory: Path, failures: list[NatslabError]) -> dict[str, Path]:
    """Return the backup folder of each stream in `directory`, by stream name.

    Errors for damaged or duplicate backups are appended to `failures`. Raises CommandError if no backup is
    usable.
    """
    hint = "Specify a folder created by %nats account backup."
    if not directory.is_dir():
        raise CommandError(f"The folder {directory} does not exist.", hint)
    folders = sorted(path for path in directory.iterdir() if not path.name.startswith("."))
    if not folders:
        raise CommandError(f"The folder {directory} is empty.", hint)
    streams: dict[str, Path] = {}
    for path in [path for path in folders if path.is_dir()] or folders:
        try:
            name = str(read_backup_meta(path)["config"].get("name"))
            if streams.setdefault(name, path) != path:
                raise CommandError(
                    f"{path} was not restored because {streams[name]} contains a backup of the same "
                    f"stream, {name}.",
                    hint,
                )
        except CommandError as e:
            failures.append(e)
    if not streams:
        raise failures[0]
    return streams
