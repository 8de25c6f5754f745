"""`nats account backup` and `restore`: save all streams of an account to folders and restore them."""

from __future__ import annotations

from pathlib import Path

import click

from natslab._util.text import command, format_size, join_names, pluralize
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, FORCE, flag, multi_flag, require_force, switch
from natslab.commands.common.info import Listing
from natslab.commands.common.protocol_lines import INBOX, api_request_lines
from natslab.commands.core.account import ACCOUNT
from natslab.commands.stream.backup import backup_stream, read_backup_meta, restore_stream
from natslab.commands.stream.manage import list_streams
from natslab.errors import ClientError, CommandError, NatslabError

_COLUMNS = ["Stream", "Messages", "Bytes"]


@ACCOUNT.verb(
    "backup",
    "snapshot",
    example="%nats account backup ./account -f",
    records="",
    why="Each stream is written as `nats stream backup` does it, one after the other.",
    wire=lambda _: ["(for each stream)", *api_request_lines("STREAM.SNAPSHOT.…", {"deliver_subject": INBOX})],
)
@click.argument("target", type=FILE)
@switch("--check", help="let the server check the streams first")
@switch("--consumers", default=True, help="with the consumers")
@FORCE
@switch("--critical-warnings", "-w", help="fail when a stream in memory is left out")
async def backup(
    context: Context, target: Path, check: bool, consumers: bool, force: bool, critical_warnings: bool
) -> Listing:
    """Write all streams into a folder, each into one of its own; streams in memory are left out."""
    unavailable: list[str] = []
    async with context.jetstream() as api:
        streams = await list_streams(api, None, unavailable)
        if unavailable and not force:
            raise ClientError(
                f"{join_names(unavailable)} cannot be asked now: nobody leads.",
                f"Without them: {command('%nats account backup', target, flags='-f')}",
            )
        if not streams:
            raise CommandError("There is no stream in this account.", "Nothing was written.")
        total = sum(s["state"]["bytes"] for s in streams)
        require_force(
            force,
            f"This writes {pluralize(len(streams), 'stream')} with {format_size(total)} to {target}.",
            command("%nats account backup", target, flags="-f"),
        )
        in_memory = [s["config"]["name"] for s in streams if s["config"]["storage"] == "memory"]
        body = {"no_consumers": not consumers, "jsck": check}
        backups, errors = [], []
        for stream in streams:
            name = stream["config"]["name"]
            if name in in_memory or name in unavailable:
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


@ACCOUNT.verb(
    "restore",
    example="%nats account restore ./account",
    why="Each stream is restored as `nats stream restore` does it, one after the other.",
    wire=lambda _: [
        "(for each stream)",
        *api_request_lines("STREAM.RESTORE.…", {"config": "…", "state": "…"}),
    ],
)
@click.argument("directory", type=FILE)
@flag("--cluster", help="in this cluster")
@multi_flag("--tag", help="on servers with this tag")
async def restore(context: Context, directory: Path, cluster: str | None, tag: tuple[str, ...]) -> Listing:
    """Make all streams of a backup, where none of them is there yet.

    A stream whose backup is damaged is reported, and the others are restored.
    """
    failures: list[NatslabError] = []
    folders = _find_backups(directory, failures)
    async with context.jetstream() as api:
        taken = [name for name in await api.list_all("STREAM.NAMES", "streams") if name in folders]
        if taken:
            raise CommandError(
                f"{join_names(taken)} {'is' if len(taken) == 1 else 'are'} there already; nothing "
                f"was restored.",
                f"Restore one alone: {command('%js stream restore', directory / 'NAME')}",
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
    hint = "A backup is a folder that %nats account backup wrote."
    if not directory.is_dir():
        raise CommandError(f"There is no folder {directory}.", hint)
    folders = sorted(path for path in directory.iterdir() if not path.name.startswith("."))
    if not folders:
        raise CommandError(f"{directory} is empty.", hint)
    streams: dict[str, Path] = {}
    for path in [path for path in folders if path.is_dir()] or folders:
        try:
            name = str(read_backup_meta(path)["config"].get("name"))
            if streams.setdefault(name, path) != path:
                raise CommandError(f"{path} was not restored: {streams[name]} holds stream {name} too.", hint)
        except CommandError as e:
            failures.append(e)
    if not streams:
        raise failures[0]
    return streams
