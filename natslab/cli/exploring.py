"""`natslab explore`, `diff` and `challenge` in a terminal: progress, the diagram as text, and exit codes."""

from __future__ import annotations

import contextlib
import os
import shlex
import signal
import tempfile
from collections.abc import Sequence
from typing import Any

import click

from natslab import frontend
from natslab._util.escaping import escape_controls, escape_line
from natslab.commands import parse
from natslab.commands.common.results import Help, Result
from natslab.commands.lab.explore import Comparison
from natslab.course.challenges.grade import Grade
from natslab.errors import LabError, NatslabError, render
from natslab.tools.explorer.result import EXIT_CODES, Exploration, Interrupted


def main(name: str, words: Sequence[str]) -> int:
    """Run the command `name`, print its result, and return the exit status; 2 for an error."""
    frontend.use(frontend.Frontend(streams_output=True, show_note=_print_progress))
    previous = signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))
    try:
        command: Any = parse(shlex.join(["natslab", name, *words]), python=False)
        result = command.run()
        if isinstance(result, Help):
            click.echo(result.text().replace("%natslab", "natslab"))
            return 0
        if isinstance(result, Result):
            click.echo(result.terminal().replace("%natslab", "natslab"))
            return result.exit_status
        if isinstance(result, Comparison):
            click.echo(escape_controls(result.text.removeprefix("[sequence] ")))
            return int(result.difference is not None)
        _print_exploration(result)
        return int(result.exit_code)
    except Interrupted as e:
        _print_exploration(e.result)
        raise
    except NatslabError as e:
        click.echo("\n".join(render(e)).replace("%natslab", "natslab"), err=True)
        return EXIT_CODES["undecided"]  # 1 would claim a finding
    finally:
        signal.signal(signal.SIGTERM, previous)
        frontend.use(None)


def _print_progress(text: str) -> None:
    """Print a line about the run that begins now."""
    click.echo(escape_line(text), err=True)


def _print_exploration(result: Exploration | Grade) -> None:
    """Print the report. Unless it was saved already, save its run in a new temporary folder."""
    click.echo(result.report())
    if (finding := result.finding) is None:
        return
    if finding.skipped and finding.broken:
        click.echo("\nAn ack wait was skipped in this run. To wait for it instead, add --real-time.")
    if finding.folder is None:
        folder = tempfile.mkdtemp(prefix="explore-")
        try:
            finding.save(folder)
        except LabError as e:  # the verdict stands
            with contextlib.suppress(OSError):
                os.rmdir(folder)
            click.echo(escape_line(f"The run could not be saved in a temporary folder. {e.what}"), err=True)
            return
    click.echo(escape_line(f"The recording, the diagram and the program's output are in {finding.folder}"))
