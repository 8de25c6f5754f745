"""`nats backup info` and `validate`: read a backup without a server."""

from __future__ import annotations

from pathlib import Path

import click

from natslab._util.escaping import one_line
from natslab._util.text import format_size, pluralize
from natslab.commands.backup import BACKUP
from natslab.commands.backup.archive import scan_archive
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, JSON, switch
from natslab.commands.common.results import Text
from natslab.commands.jetstream.info import Info, Pairs
from natslab.commands.stream.backup import find_archive, read_backup_meta

_EXPLANATION = (
    "Reads the whole backup on this machine, and checks its checksums and the order of its messages."
)
_SOURCE = click.argument("source", type=FILE)
_PROGRESS = switch("--progress", default=True, help="ignored: no progress bar is shown")


class BackupInfo(Info):
    """The contents of a backup: `.config`, `.messages`, `.bytes`, `.consumers`, `.first_seq`, `.last_seq`."""

    @property
    def title(self) -> str:
        """The heading, which names the stream."""
        return f"Backup of stream {one_line(str(self.facts['config'].get('name')))}"

    def sections(self) -> dict[str, Pairs]:
        """Return the totals and, if they were requested, the number of messages on each subject."""
        report = self.facts
        totals = [
            ("Messages", f"{report['messages']:,}"),
            ("Message Bytes", format_size(report["bytes"])),
            ("First Sequence", f"{report['first_seq']:,}"),
            ("Last Sequence", f"{report['last_seq']:,}"),
            ("Subjects", f"{report['num_subjects']:,}"),
            ("Consumers", ", ".join(map(one_line, sorted(report["consumers"]))) or "none"),
        ]
        counts = [
            (f"Messages on {one_line(subject)}", f"{count:,}")
            for subject, count in report.get("subjects", {}).items()
        ]
        return {"": totals + counts}


@BACKUP.verb("info", example="%nats backup info ./orders --subjects", records="", why=_EXPLANATION)
@_SOURCE
@switch("--subjects", help="show the number of messages on each subject")
@_PROGRESS
@JSON
def info(context: Context, source: Path, subjects: bool, progress: bool) -> BackupInfo:
    """Show the contents of a stream's backup."""
    meta = read_backup_meta(source)
    report = {key: meta[key] for key in ("config", "edit") if key in meta} | scan_archive(
        find_archive(source)
    )
    if not subjects:
        del report["subjects"]
    return BackupInfo(report)


@BACKUP.verb("validate", example="%nats backup validate ./orders", records="", why=_EXPLANATION)
@_SOURCE
@_PROGRESS
def validate(context: Context, source: Path, progress: bool) -> Text:
    """Check that a stream's backup is complete and undamaged."""
    read_backup_meta(source)
    report = scan_archive(find_archive(source))
    messages, consumers = report["messages"], len(report["consumers"])
    return Text(
        f"The backup in {source} is complete, with {pluralize(messages, 'message')} and "
        f"{pluralize(consumers, 'consumer')}",
        messages=messages,
        consumers=consumers,
    )
