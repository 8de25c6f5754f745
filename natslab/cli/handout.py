"""`natslab handout`: write a clean folder for learners."""

from __future__ import annotations

import os
from pathlib import Path

import click

from natslab._util.escaping import escape_line
from natslab.cli.export import force_option
from natslab.course.authoring.commands import fail_with


@click.command()
@click.argument("folder", type=click.Path(path_type=Path, file_okay=False))
@click.argument("destination", type=click.Path(path_type=Path, file_okay=False))
@click.option(
    "--include",
    multiple=True,
    metavar="PATH",
    help="Also hand out this file or folder of FOLDER, for as long as it is there.",
)
@click.option(
    "--reviewed",
    multiple=True,
    metavar="PATH",
    help="Hand out this file of FOLDER although it seems to contain a password. Needed again if it changes.",
)
@force_option
def handout(
    folder: Path, destination: Path, include: tuple[str, ...], reviewed: tuple[str, ...], force: bool
) -> None:
    """Write a clean copy of a folder of lessons, to give to learners.

    It has new copies of FOLDER's lessons, its plan and challenges, and the files that your lessons link to.
    Your progress and your rehearsal's edits and outputs stay behind. A lesson that you added is also included
    as you added it, with its solutions and stored outputs.

    No file with a private key is handed out. If a file may contain a password or token, nothing is written
    until you remove the secret or name the file with --reviewed.

    Run it again to update DESTINATION, which may be a git repository: files that natslab did not write there
    are not replaced or removed without --force.
    """
    from natslab._util.text import pluralize
    from natslab.course.lessons.clean_folder import write_handout
    from natslab.course.lessons.lessons import lesson_names

    folder, destination = (Path(os.path.expanduser(path)) for path in (folder, destination))
    report = write_handout(folder, destination, include, reviewed, force)
    lists = {
        "Included:": report.included,
        "Left out (to add a file of your own, use --include PATH):": report.omitted,
        "Removed, because they are no longer in the course:": report.removed,
        f"Also in {destination}, but not from natslab:": report.others,
        "Check these for secrets before you share the handout:": report.unsearched,
    }
    for heading, names in lists.items():
        for line in [heading, *(f"  {name}" for name in names)] if names else []:
            click.echo(escape_line(line))
    count = pluralize(len(lesson_names(destination)), "lesson")
    changes = f"{pluralize(len(report.written), 'file')} written" if report.written else "up to date"
    click.echo(escape_line(f"{destination} has {count} ({changes})."))
    fail_with(report.problems)
