"""`nats account backup` and `restore`: all streams of an account as folders, and back."""

from __future__ import annotations

from pathlib import Path

import click

from natslab._util.text import command, count_of, listed, size
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, FORCE, flag, many, need_force, switch
from natslab.commands.common.info import Listing
from natslab.commands.common.protocol_lines import INBOX, ask
from natslab.commands.core.account import ACCOUNT
from natslab.commands.stream.backup import head_of, restored, written
from natslab.commands.stream.manage import list_streams
from natslab.errors import ClientError, CommandError, NatslabError

_COLUMNS = ["Stream", "Messages", "Bytes"]


@ACCOUNT.verb(
    "backup",
    "snapshot",
    example="%nats account backup ./account -f",
    records="",
    why="Each stream is written as `nats stream backup` does it, one after the other.",
    wire=lambda _: ["(for each stream)", *ask("STREAM.SNAPSHOT.…", {"deliver_subject": INBOX})],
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
    silent: list[str] = []
    async with context.jetstream() as api:
        streams = await list_streams(api, None, silent)
        if silent and not force:
            raise ClientError(
                f"{listed(silent)} cannot be asked now: nobody leads.",
                f"Without them: {command('%nats account backup', target, flags='-f')}",
            )
        if not streams:
            raise CommandError("There is no stream in this account.", "Nothing was written.")
        total = sum(s["state"]["bytes"] for s in streams)
        need_force(
            force,
            f"This writes {count_of(len(streams), 'stream')} with {size(total)} to {target}.",
            command("%nats account backup", target, flags="-f"),
        )
        left = [s["config"]["name"] for s in streams if s["config"]["storage"] == "memory"]
        body = {"no_consumers": not consumers, "jsck": check}
        done, failed = [], []
        for stream in streams:
            name = stream["config"]["name"]
            if name in left or name in silent:
                continue
            try:
                done.append((await written(api, name, target / name, body)).facts)
            except NatslabError as e:
                failed.append(e.what)
    rows = [[d["stream"], f"{d['messages']:,}", size(d["state"]["bytes"])] for d in done]
    made = Listing(f"Written to {target}", _COLUMNS, rows, [{"name": d["stream"], **d} for d in done])
    if left:
        made.warn(f"{listed(left)} {'is' if len(left) == 1 else 'are'} in memory, and not in the backup.")
    made.warn(*failed)
    made.exits(int(bool(failed or (left and critical_warnings))))
    return made


@ACCOUNT.verb(
    "restore",
    example="%nats account restore ./account",
    why="Each stream is restored as `nats stream restore` does it, one after the other.",
    wire=lambda _: ["(for each stream)", *ask("STREAM.RESTORE.…", {"config": "…", "state": "…"})],
)
@click.argument("directory", type=FILE)
@flag("--cluster", help="in this cluster")
@many("--tag", help="on servers with this tag")
async def restore(context: Context, directory: Path, cluster: str | None, tag: tuple[str, ...]) -> Listing:
    """Make all streams of a backup, where none of them is there yet.

    A stream whose backup is damaged is reported, and the others are restored.
    """
    failures: list[NatslabError] = []
    names = _streams_in(directory, failures)
    async with context.jetstream() as api:
        there = [name for name in await api.pages("STREAM.NAMES", "streams") if name in names]
        if there:
            raise CommandError(
                f"{listed(there)} {'is' if len(there) == 1 else 'are'} there already; nothing was restored.",
                f"Restore one alone: {command('%js stream restore', directory / 'NAME')}",
            )
        made = []
        for path in names.values():
            try:
                made.append(await restored(api, path, {}, cluster, tag))
            except NatslabError as e:
                failures.append(e)
    if not made:
        raise failures[0]
    rows = [[one.name, f"{one.state.messages:,}", size(one.state.bytes)] for one in made]
    result = Listing(f"Restored from {directory}", _COLUMNS, rows, [one.facts for one in made])
    for one in made:
        result.warn(*(f"{one.name}: {note}" for note in one.notes))
    context.problems += [failure.what for failure in failures]
    return result


def _streams_in(directory: Path, failures: list[NatslabError]) -> dict[str, Path]:
    """Map each stream of a backup to its folder; damaged ones go to `failures`. Raises CommandError."""
    hint = "A backup is a folder that %nats account backup wrote."
    if not directory.is_dir():
        raise CommandError(f"There is no folder {directory}.", hint)
    folders = sorted(path for path in directory.iterdir() if not path.name.startswith("."))
    if not folders:
        raise CommandError(f"{directory} is empty.", hint)
    streams: dict[str, Path] = {}
    for path in [path for path in folders if path.is_dir()] or folders:
        try:
            name = str(head_of(path)["config"].get("name"))
            if streams.setdefault(name, path) != path:
                raise CommandError(f"{path} was not restored: {streams[name]} holds stream {name} too.", hint)
        except CommandError as e:
            failures.append(e)
    if not streams:
        raise failures[0]
    return streams
