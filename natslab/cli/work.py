"""`natslab work`: "Download my work" and "Restore my work" in a terminal."""

from __future__ import annotations

import os
from pathlib import Path

import click

from natslab._util.escaping import escape_line
from natslab.cli.export import force_option

folder_option = click.option(
    "--folder",
    type=click.Path(path_type=Path, file_okay=False),
    help="Folder of your lessons. Default: the current folder if it has the course, or else natslab-lessons.",
)


@click.group()
def work() -> None:
    """Save your notebooks, files and progress as one zip file, or restore them from it."""


@work.command()
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
@folder_option
@click.option(
    "--keep-secrets", is_flag=True, help="Do not mask passwords and class codes, as for a private backup."
)
@force_option
def save(file: Path, folder: Path | None, keep_secrets: bool, force: bool) -> None:
    """Write your work to a zip file, as "Download my work" does. An earlier FILE is kept as mine-1-FILE."""
    from natslab._util.generated import check_outputs, writing_outputs
    from natslab.course.lessons.lessons import backup_path
    from natslab.course.lessons.work_archive import describe_upload_limit, group_omitted, pack_work
    from natslab.errors import CommandError

    if file.suffix.lower() != ".zip":
        raise CommandError(f"{file} does not end in .zip.", "For example, run: natslab work save my-work.zip")
    if not os.path.isdir(file.parent):
        raise CommandError(f"There is no folder {file.parent}.", "Create it, or choose another one.")
    check_outputs(file, force=force, follow_link=False)
    omitted: list[str] = []
    content = pack_work(choose_folder(folder), omitted, keep_secrets=keep_secrets)
    lines = [f"Saved your work as {file}."]
    with writing_outputs(force=force) as batch, batch.open(file, follow_link=False) as out:
        out.write(content)
        out.flush()  # a full disk must leave the earlier file in its place
        if file.is_file() or file.is_symlink():
            lines.append(f"The earlier file was kept as {file.rename(backup_path(file))}.")
    for heading, entries in group_omitted(omitted).items():
        lines += [f"{heading}:", *(f"  {entry}" for entry in entries)]
    for line in [*lines, *describe_upload_limit(len(content))]:
        click.echo(escape_line(line))


@work.command()
@click.argument("file", type=click.Path(path_type=Path, readable=False))
@folder_option
def restore(file: Path, folder: Path | None) -> None:
    """Restore your work from a zip file. Progress is merged, and replaced work is saved in a copy."""
    from natslab.course.lessons.restoring import restore_work
    from natslab.course.lessons.work_archive import read_work

    omitted: list[str] = []
    result = restore_work(read_work(file, omitted), choose_folder(folder), omitted)
    for line in [result.summarize(), *result.list_notes()]:
        click.echo(escape_line(line))
    if any(name.endswith(".ipynb") for name in result.written):
        click.echo("If a notebook is open, choose File > Reload Notebook from Disk.")


def choose_folder(folder: Path | None) -> Path:
    """Return the folder that `--folder` names, or its default."""
    from natslab.course.lessons import outline

    if folder:
        return Path(os.path.expanduser(folder))  # Path.expanduser raises for an unknown user
    return Path("." if Path(outline.FILE).exists() else "natslab-lessons")
