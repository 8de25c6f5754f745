"""`%natslab record save open export`: record, save, reopen and export the tape."""

from __future__ import annotations

from pathlib import Path

import click

from natslab._util.text import quoted
from natslab.commands.common import shell_words
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, REPLACE
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.errors import CommandError
from natslab.playback.recording import Recording
from natslab.runtime.lab import open as open_tape
from natslab.views import _contract as views


@NATSLAB.verb("record", example="%natslab record on", records="")
@click.argument("what", type=click.Choice(["on", "off"]), default="on")
def record(context: Context, what: str) -> Text | Recording:
    """Record part of a lab session: `on` starts recording, and `off` stops it and returns the result.

    In Python, you can use a `with lab.record() as rec:` block instead.
    """
    target = context.session.target()
    if what == "on":
        if target.recording is not None:
            raise CommandError(
                "This lab is already being recorded.",
                "To stop the current recording, run: rec = %natslab record off",
            )
        target.recording = target.record()
        target.recording.start()
        return Text("Recording has started. To stop it, run: rec = %natslab record off")
    if target.recording is None:
        raise CommandError("No recording is in progress.", "To start one, run: %natslab record on")
    recording, target.recording = target.recording, None
    recording.stop()
    return recording


@NATSLAB.verb("save", example="%natslab save run1", records="")
@click.argument("path", type=FILE)
@REPLACE
def save(context: Context, path: Path, force: bool) -> Text:
    """Save the tape (the log of all events) to a file."""
    target = context.session.target()
    saved = target.save(path, force=force)
    cut = target.tape.cut
    truncation = (
        f" It was too long, so its first {cut:,} events were dropped, except for those still in effect."
        if cut
        else ""
    )
    return Text(
        f"The tape is in {path}.{truncation} Look at it again: %natslab open {quoted(path)}",
        path=str(saved),
        cut=cut,
    )


@NATSLAB.verb("open", example="rec = %natslab open run1", records="")
@click.argument("path", type=FILE)
def open_(context: Context, path: Path) -> Recording:
    """Open a saved tape (event log). Its views, such as rec.view('routing'), work without a server.

    When this command is the last line of a cell, it displays the views that were shown most recently before
    the tape was saved. While no lab is running, the %natslab commands `view`, `picture` and `export` also use
    this tape.
    """
    context.session.recording = open_tape(path)
    return context.session.recording


@NATSLAB.verb("export", example="%natslab export page.html routing 'acks ORDERS'", records="")
@click.argument("path", type=FILE)
@click.argument("chosen", metavar="[VIEW]...", nargs=-1)
@REPLACE
def export(context: Context, path: Path, chosen: tuple[str, ...], force: bool) -> Text:
    """Export views to an HTML page that can replay them without a kernel or a network connection.

    By default, the views that you opened in this lab are exported. To choose the views, list them by name,
    such as routing or 'acks ORDERS'.
    """
    specs: list[tuple[str, ...]] = [tuple(shell_words.split(spec)) for spec in chosen]
    for name in specs:
        views.load_view(name[0] if name else "")
    written = context.session.view_source().export(path, [*specs] or None, force=force)
    return Text(f"The page is in {path}.", path=str(written))
