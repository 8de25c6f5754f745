"""`%natslab record save open export`: record, save, reopen and export the tape."""

from __future__ import annotations

from pathlib import Path

import click

from natslab._util.text import quoted
from natslab.commands.common import shell_words
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.errors import CommandError
from natslab.lab import open as open_tape
from natslab.playback.recording import Recording
from natslab.views import _contract as views


@NATSLAB.verb("record", example="%natslab record on", records="")
@click.argument("what", type=click.Choice(["on", "off"]), default="on")
def record(context: Context, what: str) -> Text | Recording:
    """Record a block of this lab: on begins it, off ends it and gives the recording back.

    In Python the same is: with lab.record() as rec: …
    """
    target = context.session.target()
    if what == "on":
        if target.recording is not None:
            raise CommandError(
                "This lab is being recorded already.", "End it first: rec = %natslab record off"
            )
        target.recording = target.record()
        target.recording.start()
        return Text("Recording. End it with: rec = %natslab record off")
    if target.recording is None:
        raise CommandError("Nothing is being recorded.", "Begin first: %natslab record on")
    recording, target.recording = target.recording, None
    recording.stop()
    return recording


@NATSLAB.verb("save", example="%natslab save run1", records="")
@click.argument("path", type=FILE)
def save(context: Context, path: Path) -> Text:
    """Write the tape, all that happened, to a file."""
    target = context.session.target()
    saved = target.save(path)
    cut = target.tape.cut
    truncation = f" It was too long: of its first {cut:,} events it has only what held on." if cut else ""
    return Text(
        f"The tape is in {path}.{truncation} Look at it again: %natslab open {quoted(path)}",
        path=str(saved),
        cut=cut,
    )


@NATSLAB.verb("open", example="rec = %natslab open run1", records="")
@click.argument("path", type=FILE)
def open_(context: Context, path: Path) -> Recording:
    """Open a saved tape: its views work without a server, rec.view('routing').

    As a cell's last line it shows the views that were shown last before it was saved.
    While no lab is up, %natslab view, picture and export are about it too.
    """
    context.session.recording = open_tape(path)
    return context.session.recording


@NATSLAB.verb("export", example="%natslab export page.html routing 'acks ORDERS'", records="")
@click.argument("path", type=FILE)
@click.argument("chosen", metavar="[VIEW]...", nargs=-1)
def export(context: Context, path: Path, chosen: tuple[str, ...]) -> Text:
    """Write one HTML page on which the views can be scrubbed without kernel and network.

    Those that were opened in this lab, or the named ones: routing, 'acks ORDERS', ...
    """
    specs: list[tuple[str, ...]] = [tuple(shell_words.split(spec)) for spec in chosen]
    for name in specs:
        views.load_view(name[0] if name else "")
    written = context.session.view_source().export(path, [*specs] or None)
    return Text(f"The page is in {path}.", path=str(written))
