"""`natslab snippet` in a terminal: the program's output on stdout, and the remarks on stderr."""

from __future__ import annotations

import contextlib
import shlex
import signal
import sys
from collections.abc import Sequence
from typing import Any

import click

from natslab import frontend
from natslab._system.signals import Signal
from natslab._util.escaping import escape_controls
from natslab.commands import parse
from natslab.commands.common.results import Help
from natslab.errors import NatslabError
from natslab.magics.waiting import ProgressLine
from natslab.runtime.session import current_session


def main(words: Sequence[str], command: str = "snippet") -> int:
    """Run a snippet in a lab of its own, or `download`, and return the exit status. Raises NatslabError."""
    progress = ProgressLine(None)
    frontend.use(frontend.Frontend(streams_output=True, show_progress=progress))
    previous = signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))
    try:
        result: Any = parse(shlex.join(["natslab", f"builtin:{command}", *words]), python=False).run()
        if isinstance(result, Help) or command == "download":
            click.echo(result.text().replace("%%natslab", "natslab").replace("%natslab", "natslab"))
        elif not result.quiet:
            click.echo(f"\n{escape_controls(result.terminal())}".replace("%natslab", "natslab"), err=True)
        if result.exit_status == 128 + Signal.SIGPIPE:  # or the last flush would fail too
            with contextlib.suppress(OSError):
                sys.stdout.close()
        return int(result.exit_status)
    except NatslabError as e:
        e.hint = e.hint.replace(", or paste code below %%natslab snippet", "").replace(
            "%natslab download", "natslab download"
        )
        raise
    finally:
        signal.signal(signal.SIGTERM, previous)
        if (lab := current_session().lab) is not None:
            lab.down()
        frontend.use(None)
