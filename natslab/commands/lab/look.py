"""`%natslab log view picture jobs stop`: inspect the lab, and list or stop its background jobs."""

from __future__ import annotations

import time

import click

from natslab import frontend
from natslab._util import plugins
from natslab._util.escaping import one_line
from natslab._util.text import available_hint
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, NUMBER, Number, flag, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows, Text
from natslab.commands.common.server_names import pick_server
from natslab.commands.jobs.job import running_jobs
from natslab.commands.lab import programs
from natslab.drawing.scene import MIN_WIDTH, PICTURE_WIDTH, WIDTH
from natslab.errors import CommandError
from natslab.playback.player import Player
from natslab.playback.view import Picture, View
from natslab.runtime.session import DEFAULT_SESSION, current_session
from natslab.tape.order import Position
from natslab.views import _contract as views

SIDES = ["right", "left", "bottom", "top", "tab"]


_SERVER = click.argument("server", required=False)


@NATSLAB.verb("log", example="%natslab log n1 --since 5s --level warn", records="")
@_SERVER
@flag("--since", type=DURATION, help="show only entries from this recent period, such as 5s")
@flag("--level", help="show only entries at this level or above: debug, info, warn, error, fatal")
@flag("--grep", help="show only entries that contain this text")
@flag("--tail", type=COUNT, help="show only this many of the most recent entries")
@switch("--time", help="show timestamps")
def log(
    context: Context,
    server: str | None,
    since: float | None,
    level: str | None,
    grep: str | None,
    tail: int | None,
    time: bool,
) -> Rows | Text:
    """Show a server's log, or a program's output."""
    if program := programs.find(context, server):
        if since is not None or level or time:
            raise CommandError(
                "--since, --level and --time apply only to servers.", "Filter a program's output with --grep."
            )
        return programs.show_output(program, grep, tail)
    target = pick_server(server).server
    lines = target.log(since=since, level=level, grep=grep)
    lines = lines[-tail:] if tail else lines
    rows = [[*([_format_clock(entry.time)] if time else []), entry.level, entry.text] for entry in lines]
    entries = [{"time": entry.time, "level": entry.level, "text": entry.text} for entry in lines]
    return Rows(
        "" if rows else f"{target.name} logged nothing of that kind.",
        [*(["Time"] if time else []), "Level", "Line"],
        rows,
        entries,
    )


def _format_clock(at: float) -> str:
    """Return a Unix time as local "HH:MM:SS.ffffff"."""
    return time.strftime("%H:%M:%S", time.localtime(at)) + f"{at % 1:.6f}"[1:]


def _describe_added_views() -> str:
    """Return a sentence that lists the added views; "" if there are none."""
    names = plugins.VIEWS.load_all()
    return f"Added views: {', '.join(names)}." if names else ""


@NATSLAB.verb(
    "view",
    example="%natslab view routing",
    records="",
    help=f"Available views: {', '.join(views.list_views())}.",
    local_help=_describe_added_views,
)
@click.argument("name", required=False)
@click.argument("of", nargs=-1)
@flag("--dock", type=click.Choice(SIDES), help="dock the view beside the notebook (JupyterLab only)")
@flag("--at", type=COUNT, help="pause at this step, as named by %natslab why")
def view(
    context: Context, name: str | None, of: tuple[str, ...], dock: str | None, at: int | None
) -> View | Text:
    """Show a live view. Additional arguments filter what it shows."""
    opened = _open_view(name, of)
    if at is not None:
        if at > opened.player.tape.head:
            raise CommandError(f"The tape has no step {at}.", f"Its last step is {opened.player.tape.head}.")
        opened.widget().frames.reveal(Position(at))
    if dock is not None:
        # The workbench shows only the default session, and finds a view there by its name.
        if context.session is DEFAULT_SESSION and frontend.dock(opened, dock):
            return Text(f"{opened!r}, beside the notebook", view=opened.name, dock=dock)
        if frontend.is_interactive():
            print("Docking needs JupyterLab with the natslab extension, so the view is shown here instead.")
    return opened


@NATSLAB.verb("picture", example="%natslab picture routing", records="")
@click.argument("name", required=False)
@click.argument("of", nargs=-1)
@switch("--film", help="show the most recent activity as a series of frames")
@switch("--latest", help="in the flow view, show only the traffic of the latest experiment")
@switch("--detail", help="add what the live view's More detail button adds")
@flag(
    "--width",
    type=Number(MIN_WIDTH, WIDTH),
    help=f"pixels that the picture may take, {MIN_WIDTH} to {WIDTH} (default {PICTURE_WIDTH})",
)
def picture(
    context: Context,
    name: str | None,
    of: tuple[str, ...],
    film: bool,
    latest: bool,
    detail: bool,
    width: int | None,
) -> Picture:
    """Show a static picture of a view, which is saved with the notebook."""
    if film and (detail or width):
        raise CommandError(
            "--detail and --width do not apply to a filmstrip.", "Leave them out, or omit --film."
        )
    opened, width = _open_view(name, of), width or PICTURE_WIDTH
    if latest:
        if opened.name != "flow":
            raise CommandError("--latest applies only to the flow view.", "Leave it out.")
        opened._settle()
        opened = _open_view(name, (*of, f"since={_find_experiment_start(opened.player):.6f}"))
    if level := frontend.choose_picture_level():
        from natslab.playback.lesson_picture import LessonPicture

        return LessonPicture(opened, film=film, detail=detail or level == "detailed", width=width)
    return opened.film() if film else opened.picture(detail=detail, width=width)


def _find_experiment_start(flow: Player) -> float:
    """Return the tape seconds at which the latest experiment with any traffic began."""
    last_used = max((channel.last_used for channel in flow.at().channels.values()), default=0.0)
    return max((t for t in map(flow.time_of, tuple(flow.tape.pictures)) if t < last_used), default=0.0)


def _open_view(name: str | None, filters: tuple[str, ...]) -> View:
    """Open and return the view `name` of the session's lab, NATS or recording, with these filters.

    Raises CommandError if the name is None or unknown.
    """
    if name is None:
        raise CommandError(
            "The view name is missing.",
            f"{available_hint(views.list_all_views(), 99)} For example: %natslab view routing",
        )
    views.load_view(name)
    return current_session().view_source().view(name, *filters)


@NATSLAB.verb("jobs", example="%natslab jobs", records="")
def jobs(context: Context) -> Rows:
    """List the background jobs, such as subscriptions, responders and watches."""
    handles = dict(running_jobs(context.session))
    rows = [
        [str(number), h.kind, h.name, one_line(h.what, 80), str(h.count)] for number, h in handles.items()
    ]
    entries = [
        {"id": n, "verb": h.kind, "name": h.name, "line": h.line, "count": h.count}
        for n, h in handles.items()
    ]
    return Rows(
        "" if rows else "Nothing runs in the background.",
        ["Id", "Command", "Client", "What", "Messages"],
        rows,
        entries,
    )


@NATSLAB.verb("stop", example="%natslab stop 2")
@click.argument("ids", type=NUMBER, nargs=-1)
def stop(context: Context, ids: tuple[int, ...]) -> Text:
    """Stop background jobs by ID (see %natslab jobs), or stop all of them."""
    handles = dict(running_jobs(context.session))
    for number in ids:
        if number not in handles:
            available = ", ".join(map(str, handles)) or "none"
            raise CommandError(
                f"There is no running job with ID {number}.",
                f"Running jobs: {available}. For details, run: %natslab jobs",
            )
    for number in ids or tuple(handles):
        handles[number].stop()
    count = len(ids or handles)
    return Text(
        f"Stopped {count} job{'s' if count != 1 else ''}." if count else "Nothing runs in the background."
    )
