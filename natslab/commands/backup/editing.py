"""`nats backup edit` and `lookup`: write a filtered or obfuscated copy of a backup, without a server."""

from __future__ import annotations

import contextlib
import errno
import hashlib
import json
import os
import time
from collections import deque
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import click

from natslab import __version__
from natslab._util.escaping import escape_line, one_line
from natslab._util.files import writing_together
from natslab._util.text import pluralize
from natslab.commands.backup import BACKUP
from natslab.commands.backup.archive import Archive, Entry, open_archive, write_archive
from natslab.commands.backup.obfuscation import Obfuscator
from natslab.commands.backup.selection import SELECTION_FLAGS, Selection, is_delete_marker
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, flag, switch
from natslab.commands.common.results import Text
from natslab.commands.stream.backup import (
    DATA,
    META,
    backup_folder,
    find_archive,
    is_occupied,
    read_backup_meta,
)
from natslab.errors import CommandError
from natslab.servers.process.disk import make_folder, write_error


class _Edit:
    """One edit of the backup in the folder `source`. Its totals are complete once `open` has been read."""

    def __init__(
        self, source: Path, selection: Selection, renumber: bool, obfuscator: Obfuscator | None
    ) -> None:
        self._config: dict[str, Any] = read_backup_meta(source)["config"]
        self._path = find_archive(source)
        self._selection, self._renumber, self._obfuscator = selection, renumber, obfuscator
        name = str(self._config.get("name"))
        self._is_bucket = name.startswith("KV_") and self._config.get("subjects") == [f"$KV.{name[3:]}.>"]
        if selection.kv_compact and not self._is_bucket:
            raise CommandError(
                f"--kv-compact needs the backup of a key-value bucket, but {one_line(name)} is not one.",
                "To keep the newest message of each subject, use --last-per-subject 1.",
            )
        self.config = dict(obfuscator.hide_stream(self._config) if obfuscator else self._config)
        if renumber:
            self.config.pop("first_seq", None)
        self.state = {"messages": 0, "bytes": 0}
        self.source_messages = self.source_consumers = self._expired = 0
        self._restored_keys: set[str] = set()
        self._live_keys: set[str] = set()

    @contextlib.contextmanager
    def open(self) -> Iterator[Archive]:
        """Yield the edited archive. Raises CommandError if the source is damaged."""
        newest = None
        if self._selection.kv_compact or self._selection.last_per_subject:
            with open_archive(self._path) as source:
                newest = self._selection.find_newest(source.messages)
        with open_archive(self._path) as source:
            self.source_consumers = len(source.consumers)
            consumers = {} if self._renumber else source.consumers
            if self._obfuscator:
                consumers = dict(self._obfuscator.hide_consumer(*item) for item in consumers.items())
            # The state comes first in an archive, when the totals may be unknown. The server accepts zeros.
            count, size = len(newest or ()), sum(newest.values()) if newest and not self._obfuscator else 0
            declared = {
                "first_seq": 1 if self._renumber else source.state["first_seq"],
                "last_seq": count if self._renumber else source.state["last_seq"],
                "consumer_count": len(consumers),
            }
            self.state |= declared
            messages = self._edit_messages(source.messages, newest)
            yield Archive({"messages": count, "bytes": size, **declared}, consumers, messages)

    def _edit_messages(self, messages: Iterable[Entry], newest: dict[int, int] | None) -> Iterator[Entry]:
        """Yield the edited messages, and update the totals. `newest` has the sequences to keep, if known."""
        state, max_age, now = self.state, self._read_limit("max_age"), time.time_ns()
        for message in messages:
            self.source_messages += 1
            is_kept = self._selection.accepts(message) if newest is None else message.sequence in newest
            if self._is_bucket:
                self._track_key(message, is_kept)
            if not is_kept:
                continue
            state["messages"] += 1
            edited = message._replace(sequence=state["messages"]) if self._renumber else message
            if self._obfuscator:
                is_counter = bool(self._config.get("allow_msg_counter"))
                edited = self._obfuscator.hide_message(edited, keep_payload=is_counter)
            if state["messages"] == 1:
                state["first_seq"] = edited.sequence
            state["bytes"] += edited.stored_size
            self._expired += 0 < max_age < now - message.nanoseconds
            yield edited
        if self._renumber:
            state["last_seq"] = state["messages"]
        elif self.source_messages and not state["messages"]:
            state["first_seq"] = state["last_seq"] + 1

    def _track_key(self, message: Entry, is_kept: bool) -> None:
        """Record whether the key has a value in the copy, and whether the source has deleted that value."""
        key, is_marker = message.name, is_delete_marker(message)
        if is_kept:
            (self._live_keys.discard if is_marker else self._live_keys.add)(key)
        is_restored = is_marker and key in self._live_keys
        (self._restored_keys.add if is_restored else self._restored_keys.discard)(key)

    def _read_limit(self, field: str) -> int:
        value = self._config.get(field)
        return value if isinstance(value, int) else 0

    def list_warnings(self) -> Iterator[str]:
        """Yield what a restore of the copy would do that the user may not expect."""
        if count := len(self._restored_keys):
            yield f"{pluralize(count, 'deleted key')} will have a value again: the delete marker was dropped."
        if self._expired:
            yield f"a restore will discard {pluralize(self._expired, 'message')} older than max_age."
        for field, total in (("max_msgs", "messages"), ("max_bytes", "bytes")):
            if 0 < self._read_limit(field) < self.state[total]:
                yield f"the copy exceeds {field}, so a restore will discard its oldest messages."
        if self._obfuscator and self._selection.describe():
            yield f"{META} records your filters as you typed them. Check it before you share the copy."

    def format_meta(self) -> str:
        """Return the copy's backup.json, which also records how it was derived from which archive."""
        with self._path.open("rb") as file:
            digest = hashlib.file_digest(file, "sha256").hexdigest()
        is_obfuscated = self._obfuscator is not None
        options = self._selection.describe() + ["renumber"] * self._renumber + ["obfuscate"] * is_obfuscated
        origin = {
            "version": f"natslab {__version__}",
            "options": options,
            "source_digest": f"sha256:{digest}",
        }
        meta = {"config": self.config, "state": self.state, "edit": origin | {"obfuscated": is_obfuscated}}
        return json.dumps(meta, indent=2) + "\n"


def _check_unused(target: Path, key_file: Path | None, reused_key_file: Path | None) -> None:
    """Raise CommandError if writing the copy would replace anything but the reused key file."""
    if is_occupied(target):
        raise CommandError(f"{target} already exists and will not be overwritten.", "Specify a new folder.")
    if (
        key_file
        and os.path.lexists(key_file)
        and not (reused_key_file and key_file.samefile(reused_key_file))
    ):
        raise CommandError(
            f"The key file {key_file} already exists and will not be overwritten.",
            "Specify a new folder, or reuse the file with --obfuscation-key.",
        )


@BACKUP.verb(
    "edit",
    example="%nats backup edit ./orders ./eu-orders --subject 'orders.eu.>'",
    records="",
    why="Reads the backup on this machine, and writes the selected messages to a new one.",
)
@click.argument("source", type=FILE)
@click.argument("target", type=FILE)
@SELECTION_FLAGS
@switch("--renumber", help="number the kept messages from 1, and drop all consumers")
@switch("--dry-run", help="report the result, but write nothing")
@switch("--obfuscate", help="replace names with hashes and payloads with zeros, and write TARGET.keys.json")
@flag("--obfuscation-key", type=FILE, help="reuse the secret of this key file, to get the same hashes")
@switch("--progress", default=True, help="ignored: no progress bar is shown")
def edit(
    context: Context, source: Path, target: Path, renumber: bool, dry_run: bool, obfuscate: bool,
    obfuscation_key: Path | None, progress: bool, **filters: Any,
) -> Text:  # fmt: skip
    """Write a filtered or obfuscated copy of a stream's backup to a new folder.

    A message must pass all flags; of a repeated flag that keeps messages, one value is enough. --obfuscate
    leaves the names of headers, the sizes and times of messages, and the values of counters readable.

    It needs a backup from nats-server 2.15. Keep TARGET.keys.json private: it has the original names, which
    `backup lookup` and the nats CLI can read.
    """
    if obfuscation_key and not obfuscate:
        raise CommandError("--obfuscation-key can only be used with --obfuscate.", "Add --obfuscate.")
    obfuscator = Obfuscator.load(obfuscation_key) if obfuscation_key else Obfuscator() if obfuscate else None
    job = _Edit(source, Selection(**filters), renumber, obfuscator)
    key_file = None
    if dry_run:
        with job.open() as archive:
            deque(archive.messages, maxlen=0)
    else:
        if obfuscator:  # beside the folder, so that it is not shared with it
            key_file = Path(f"{target.resolve() if target.name in ('', '..') else target}.keys.json")
        try:
            _check_unused(target, key_file, obfuscation_key)
            make_folder(target.parent)
            with backup_folder(target) as folder, writing_together() as batch:
                with job.open() as archive, batch.open(folder / DATA) as file:
                    write_archive(file, archive)
                batch.write(folder / META, job.format_meta())
                if obfuscator and key_file:
                    batch.write(key_file, obfuscator.format_key_file(), 0o600)
                _check_unused(target, key_file, obfuscation_key)  # they may have appeared meanwhile
        except OSError as e:
            raise write_error(target, e.errno or errno.EIO) from None
    kept = f"{job.state['messages']:,} of {pluralize(job.source_messages, 'message')}"
    if job.source_consumers:
        kept += f" and {job.state['consumer_count']:,} of {pluralize(job.source_consumers, 'consumer')}"
    result = Text(
        f"The copy in {target} {'would have' if dry_run else 'has'} {kept}",
        config=job.config,
        state=job.state,
        key_file=key_file and str(key_file),
    )
    result.warn(*job.list_warnings())
    if key_file:
        result.notes.append(f"keep {key_file} private: it reveals the original names.")
    return result


@BACKUP.verb(
    "lookup",
    example="%nats backup lookup ./shared.keys.json 5kq0c3v1m8r2d7ta",
    records="",
    why="Reads the key file on this machine, and replaces each hash that it lists with the original name.",
)
@click.argument("keyfile", type=FILE)
@click.argument("value", nargs=-1, required=True)
def lookup(context: Context, keyfile: Path, value: tuple[str, ...]) -> Text:
    """Show the originals of names and subjects from an obfuscated backup."""
    originals = list(map(Obfuscator.load(keyfile).reveal, value))
    return Text("\n".join(map(escape_line, originals)), originals=originals)
