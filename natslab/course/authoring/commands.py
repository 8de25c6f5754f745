"""The commands `natslab lessons`, `new` and `store`. Each imports its implementation only when it runs."""

from __future__ import annotations

from pathlib import Path

import click

from natslab._system.commands import join_words
from natslab._util.escaping import escape_line
from natslab.errors import CommandError


@click.command()
@click.argument("folder", type=click.Path(path_type=Path, file_okay=False))
@click.option(
    "--only",
    multiple=True,
    metavar="00,03",
    help="Keep only these lessons in the folder from now on. Use `all` to include every lesson.",
)
@click.option(
    "--plan",
    metavar="PLAN",
    help="Select lessons and cut their sections by a workshop's plan: `90-minutes`, or your own TOML file.",
)
@click.option("--add", multiple=True, type=click.Path(path_type=Path), help="Add a lesson that you wrote.")
@click.option(
    "--reset",
    multiple=True,
    metavar="NAME",
    help="Restore a lesson to its original state; the learner's work is saved in a copy.",
)
def lessons(
    folder: Path, only: tuple[str, ...], plan: str | None, add: tuple[Path, ...], reset: tuple[str, ...]
) -> None:
    """Copy the lessons to a folder for learners, without overwriting any work they have already done."""
    from natslab.course.authoring.workshop import prepare_folder

    numbers = [number.strip() for value in only for number in value.strip(", ").split(",")]
    problems: list[str] = []
    paths = [path.expanduser() for path in add]
    for line in prepare_folder(folder.expanduser(), numbers, plan, paths, reset, problems):
        click.echo(escape_line(line))
    fail_with(problems)


@click.command()
@click.argument("name", type=click.Path(path_type=Path))
@click.option("-f", "--force", is_flag=True, help="Replace an existing file.")
def new(name: Path, force: bool) -> None:
    """Create a new lesson from a template, for example: natslab new 80-parking-garage."""
    from natslab.course.authoring import skeleton
    from natslab.course.lessons.lessons import catalogue

    path = skeleton.write_skeleton(name.expanduser(), force)
    click.echo(f"Wrote {path}, with a prediction and a task.")
    for lesson in catalogue():
        if lesson[:2] == path.name[:2] and lesson != path.name:
            click.echo(f"{lesson} has the same number. In a folder with both, refer to yours as {path.stem}.")
    click.echo(f"Change it in JupyterLab, then run: natslab store {join_words([str(path)])}")


@click.command()
@click.argument("notebooks", nargs=-1, required=True, type=click.Path(path_type=Path))
@click.option(
    "--timeout", type=int, default=60, show_default=True, help="The time limit for each cell, in seconds."
)
def store(notebooks: tuple[Path, ...], timeout: int) -> None:
    """Run your own lessons and store their outputs as the expected results for `natslab test`."""
    from natslab.course.authoring import outputs

    problems: list[str] = []
    for path in notebooks:
        try:
            outputs.store(path.expanduser(), timeout)
        except CommandError as e:
            problems += filter(None, (e.what, e.hint))
            continue
        click.echo(
            f"Stored the outputs of {path}. If it is open in JupyterLab, choose File > Reload Notebook "
            "from Disk."
        )
    fail_with(problems)


def fail_with(problems: list[str]) -> None:
    """Print each problem to stderr and exit with 1; do nothing if there are none."""
    for problem in problems:
        click.echo(escape_line(problem), err=True)
    if problems:
        raise click.exceptions.Exit(1)


COMMANDS = (lessons, new, store)
