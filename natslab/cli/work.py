"""`natslab work`: "Download my work" and "Restore my work" in a terminal."""

from __future__ import annotations

import os
from pathlib import Path

import click

from natslab._util.escaping import escape_line

_folder_option = click.option(
    "--folder",
    type=click.Path(path_type=Path, file_okay=False),
    help="Folder of your lessons. Default: the current folder if it has the course, or else natslab-lessons.",
)


@click.group()
def work() -> None:
    """Save your notebooks, files and progress as one zip file, or restore them from it."""


@work.command()
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
@_folder_option
def save(file: Path, folder: Path | None) -> None:
    """Write your work to a zip file, as "Download my work" does. An earlier FILE is replaced."""
    from natslab._util.files import write_atomic
    from natslab.errors import CommandError
    from natslab.learning.restoring import list_files
    from natslab.learning.work_archive import pack_work

    if file.suffix.lower() != ".zip":
        raise CommandError(f"{file} does not end in .zip.", "For example, run: natslab work save my-work.zip")
    omitted: list[str] = []
    write_atomic(file, pack_work(_choose_folder(folder), omitted))
    for line in [f"Saved your work as {file}.", *list_files("Not included", omitted)]:
        click.echo(escape_line(line))


@work.command()
@click.argument("file", type=click.Path(path_type=Path, readable=False))
@_folder_option
def restore(file: Path, folder: Path | None) -> None:
    """Restore your work from a zip file. Progress is merged, and replaced work is saved in a copy."""
    from natslab.learning.restoring import restore_work
    from natslab.learning.work_archive import read_work

    omitted: list[str] = []
    result = restore_work(read_work(file, omitted), _choose_folder(folder), omitted)
    for line in [result.summarize(), *result.list_notes()]:
        click.echo(escape_line(line))
    if any(name.endswith(".ipynb") for name in result.written):
        click.echo("If a notebook is open, choose File > Reload Notebook from Disk.")


def _choose_folder(folder: Path | None) -> Path:
    """Return the folder that `--folder` names, or its default."""
    from natslab.learning import outline

    if folder:
        return Path(os.path.expanduser(folder))  # Path.expanduser raises for an unknown user
    return Path("." if Path(outline.FILE).exists() else "natslab-lessons")
