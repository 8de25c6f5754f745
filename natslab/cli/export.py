"""The commands `natslab run` and `natslab export`, which save a notebook's run as an HTML page."""

from __future__ import annotations

from pathlib import Path

import click

from natslab._util.escaping import escape_line
from natslab.errors import CommandError

_NOTEBOOK = click.argument("notebook", type=click.Path(path_type=Path))
_OUTPUT = click.option(
    "-o", "--output", type=click.Path(path_type=Path, dir_okay=False), help="HTML file to write."
)
force_option = click.option(
    "-f", "--force", is_flag=True, help="Replace a file that natslab did not write, or that has changed."
)
_TIMEOUT = click.option(
    "--timeout", type=int, default=120, show_default=True, help="Time limit for each cell, in seconds."
)


@click.command()
@_NOTEBOOK
@_OUTPUT
@force_option
@_TIMEOUT
def run(notebook: Path, output: Path | None, force: bool, timeout: int) -> None:
    """Run a notebook from top to bottom and save it as one HTML page, including its pictures.

    A lesson can be specified by its file name alone: natslab run 01-publish-subscribe.ipynb
    """
    from natslab.course.authoring import execute

    path, output = prepare_run(notebook, output, force)
    result = execute.run_to_html(path, output, timeout, force=force)
    click.echo(f"{path.name}: {result.cells} cells in {result.took:.1f} s → {output}")


@click.command()
@_NOTEBOOK
@_OUTPUT
@force_option
@_TIMEOUT
@click.option("--theme", type=click.Choice(["light", "dark"]), default="light", show_default=True,
              help="Colour theme of the page.")  # fmt: skip
@click.option(
    "--what-if/--no-what-if",
    default=True,
    show_default=True,
    help="Record the run for each what-if question of a lesson. Without it, the export is several times "
    "faster, and a question shows only the result that the lesson tests for.",
)
def export(notebook: Path, output: Path | None, force: bool, timeout: int, theme: str, what_if: bool) -> None:
    """Run a notebook and save it as one HTML page with interactive timelines.

    The page works without a kernel or a network connection. A lesson can be specified by its file name alone:
    natslab export 01-publish-subscribe.ipynb
    """
    from natslab._util.text import pluralize
    from natslab.course.authoring.lesson_export import export_notebook

    path, output = prepare_run(notebook, output, force)
    result = export_notebook(path, output, timeout, theme, what_if=what_if, force=force)
    changes = f", {pluralize(result.changes, 'what-if run')}" if result.changes else ""
    click.echo(
        f"{path.name}: {result.cells} cells in {result.took:.1f} s, "
        f"{result.pictures} pictures to scrub{changes} → {output}"
    )
    for warning in result.warnings:
        click.echo(escape_line(f"Warning: {warning}"), err=True)


def default_output(name: str, force: bool) -> Path:
    """Return the path for a page called `name`; if the user has such a file, say so and number the name."""
    from natslab._util.generated import choose_path

    path = Path(name) if force else choose_path(Path(name))
    if path.name != name:
        click.echo(f"{name} may be your own file, so it is kept. To replace it, add --force.", err=True)
    return path


def prepare_run(notebook: Path, output: Path | None, force: bool = False) -> tuple[Path, Path]:
    """Show progress in the terminal from now on, and return the notebook's path and the output path.

    The output defaults to NAME.html in the working directory. Raises CommandError if its folder is missing.
    """
    from natslab import frontend
    from natslab.course.lessons.lessons import find_notebook
    from natslab.magics.waiting import ProgressLine

    frontend.use(frontend.Frontend(show_progress=ProgressLine(None)))
    path = find_notebook(notebook)
    output = output or default_output(path.with_suffix(".html").name, force)
    if not output.parent.is_dir():
        raise CommandError(
            f"{output} cannot be written because its folder does not exist.",
            "Create the folder, or choose another path, for example with -o page.html.",
        )
    return path, output
