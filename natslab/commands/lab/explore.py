"""`%natslab explore diff`: search for a program's bugs under faults, and compare two recordings."""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from natslab import frontend
from natslab._system.files import is_executable
from natslab.commands.common.context import Context
from natslab.commands.common.flags import (
    COUNT,
    DURATION,
    FILE,
    REPLACE,
    flag,
    multi_flag,
    split_commas,
    switch,
)
from natslab.commands.common.registry import NATSLAB
from natslab.commands.lab.programs import ALLOW_UNCONFINED, parse_secrets, parse_variables
from natslab.errors import CommandError, LabError
from natslab.playback.result_folder import check_result_folder, find_result
from natslab.playback.view import Picture
from natslab.runtime.lab import open as open_tape
from natslab.tools.explorer import diagram
from natslab.tools.explorer.replay import fill_in
from natslab.views import sequence
from natslab.views.sequence.state import MAX_STEPS

if TYPE_CHECKING:
    from natslab.tools.explorer.result import Exploration, Finding


@NATSLAB.verb(
    "explore",
    example="%natslab explore --workload 'sh place-orders.sh' -- uvicorn main:app",
    records="",
    takes_body=True,
)
@click.argument("words", metavar="[SCENARIO] -- COMMAND...", nargs=-1)
@flag("--workload", metavar="COMMAND", help="shell command that sends the work, instead of a scenario")
@flag(
    "--setup", metavar="COMMAND", help="shell command that prepares each run's servers, such as their streams"
)
@flag(
    "--reset",
    metavar="COMMAND",
    help="shell command to run before each run, such as one that empties a database",
)
@switch("--exactly-once", help="with --workload, also fail if a stream has more messages than without faults")
@flag("--only", metavar="SCHEDULE", help="run only this schedule, such as 'kill before ack 1'")
@switch("--all", help="continue after the first failure")
@flag("--depth", type=COUNT, default=1, help="maximum number of faults in one run (default: 1)")
@flag("--budget", type=DURATION, help="start no new schedule after this long; the result is then undecided")
@switch("--real-time", help="wait for each ack wait to expire instead of skipping it")
@multi_flag(
    "--faults", help="faults to inject (default: a scenario's FAULTS; without one, kill,drop,sigterm,restart)"
)
@flag("--servers", type=COUNT, help="number of servers, instead of the scenario's SERVERS")
@flag("--copies", type=COUNT, help="number of processes, instead of the scenario's COPIES")
@flag("--pause", type=DURATION, help="duration of an outage, a freeze or a delay (default: PAUSE, or 1.5s)")
@multi_flag(
    "--ignore",
    metavar="SUBJECT",
    help="subject to leave alone, such as that of heartbeats, instead of IGNORE",
)
@flag("--jobs", type=COUNT, default=1, help="number of schedules to run at once (default: 1)")
@flag(
    "--timeout",
    type=DURATION,
    help="how long a run may take to become quiet, or to resume work (default: 20s)",
)
@flag("--name", help="the program's name in the diagram (default: the name of its script)")
@multi_flag(
    "--env",
    metavar="NAME[=VALUE]",
    help="environment variable for the program; recognised secrets are masked",
)
@multi_flag("--secret", metavar="NAME[=VALUE]", help="like --env, but the value is always masked")
@flag(
    "--cwd",
    type=FILE,
    help="the program's working directory, which is not reset (default: a new one for each run)",
)
@flag(
    "--port",
    type=click.IntRange(1, 65535),
    help="port of the program's address, if the program cannot be given one",
)
@flag(
    "--from",
    "files",
    type=FILE,
    multiple=True,
    help="start the servers from your own files, as up does (repeatable)",
)
@switch(
    "--ignore-external", help="with --from, drop routes, gateways and remotes to servers that are not given"
)
@flag("--user", help="with --from, the user that the program logs in as")
@flag("--out", type=FILE, help="folder for the recording, diagram and output of a failure")
@REPLACE
@ALLOW_UNCONFINED
def explore(
    context: Context,
    words: tuple[str, ...],
    faults: tuple[str, ...],
    env: tuple[str, ...],
    secret: tuple[str, ...],
    out: Path | None,
    force: bool,
    **options: Any,
) -> Exploration:
    """Find your program's bugs by injecting a fault at each point of its conversation with NATS.

    The program connects to the address in NATS_URL; $NATS_URL in --env or in an argument becomes that too.
    The faults are kill, drop, sigterm, restart, shutdown, lame-duck, delete-consumer, freeze, delay, lose,
    late, leader and partition. restart includes shutdown and lame-duck, which rehearse an upgrade of the
    server. A program that stops taking work has failed, and one that exits by itself gets a note.

    With --workload, a run also fails if that command fails, or if a stream has fewer messages than without
    faults. A stream that has more is reported, and fails the run with --exactly-once. Create streams with
    --setup.

    For a stricter check, write a scenario: a Python file, or the cell body. It lists the FAULTS to try, and
    may set COPIES, PAUSE, SERVERS, IGNORE and PROGRAMS. It defines the async functions setup, workload,
    invariant and optionally ready, each of which takes (nc, folder): a nats-py client and the program's
    working directory.

    In a terminal, the exit status is 0 if the program held, 1 if it broke, and 2 if that is undecided.
    """
    from natslab.servers.programs.launch import search_path
    from natslab.tools.explorer import explorer, scenario
    from natslab.tools.explorer.result import Interrupted

    out, source = check_out_folder(out, force), None
    for name in ("workload", "setup", "reset"):
        options[name] = options[name] and fill_in(options[name])
    if context.body:
        source = scenario.Scenario(context.body, "<cell>", Path.cwd())
    # With --workload, a Python file that is no executable can only be meant as a scenario.
    is_scenario = bool(words[1:]) and words[0].endswith(".py") and not is_executable(words[0])
    has_path = source is None and bool(words) and (options["workload"] is None or is_scenario)
    if has_path and not os.path.exists(words[0]) and shutil.which(words[0], path=search_path()):
        has_path = False  # the command itself, so the scenario or --workload is missing

    def complete(result: Exploration) -> None:
        """Make the replay command suit the place where the user works, and save the run to look at."""
        if context.body:
            result.prefix, result.arguments = "%%natslab", result.arguments[1:]
        elif context.session.namespace is not None:
            result.prefix = "%natslab"
        result.notes += save_finding(result.finding, out, force)

    try:
        result = explorer.explore(
            words[0] if has_path else source,
            [fill_in(word) for word in words[has_path:]] or None,
            faults=split_commas(faults),
            env=parse_variables(env),
            secrets=parse_secrets(secret, env),
            on_progress=frontend.show_note if frontend.streams_output() else None,
            **{name: value for name, value in options.items() if value is not None},
        )
    except LabError as e:
        for output in getattr(e, "__notes__", ()):  # of a program that did not start
            click.echo(output, err=True)
        raise
    except Interrupted as e:
        complete(e.result)
        raise
    complete(result)
    return result


def expand_folder(folder: Path) -> Path:
    """Return a folder's path with `~` expanded. Raises CommandError if no folder can have that path."""
    try:
        folder = folder.expanduser()
        folder.exists()
    except (RuntimeError, OSError) as e:
        reason = e.strerror if isinstance(e, OSError) else "that home folder is unknown"
        raise CommandError(f"{folder} cannot be used: {reason}.", "Choose another folder.") from None
    return folder


def check_out_folder(folder: Path | None, force: bool) -> Path | None:
    """Return the value of --out with `~` expanded. Raises CommandError if no run can be saved there."""
    from natslab.tools.explorer.result import LOG

    if folder is not None and (folder := expand_folder(folder)).exists() and not folder.is_dir():
        raise CommandError(f"{folder} is not a folder.", "Specify a folder with --out.")
    if folder is not None:
        check_result_folder(folder, "run", [LOG], force=force)
    return folder


def save_finding(finding: Finding | None, folder: Path | None, force: bool) -> list[str]:
    """Save a run in `folder` if both are given; return notes on a failure, and on an earlier run there."""
    notes: list[str] = []
    if folder is None:
        return notes
    if finding is not None:
        try:
            finding.save(folder, force=force)
            return notes
        except LabError as e:
            notes.append(f"The run was not saved. {e.what} {e.hint}")
    if find_result(folder, "run"):
        notes.append(f"{folder} still holds an earlier run.")
    return notes


@NATSLAB.verb("diff", example="%natslab diff before.tape after.tape", records="")
@click.argument("first", type=FILE)
@click.argument("second", type=FILE)
@click.argument("of", metavar="[FILTER]...", nargs=-1)
def diff(context: Context, first: Path, second: Path, of: tuple[str, ...]) -> Comparison:
    """Show the second recording as a sequence diagram, and mark where it first differs from the first.

    Additional arguments limit the comparison to those clients or subjects. In a terminal, the exit status is
    1 if the recordings differ.
    """
    tapes = [open_tape(path).tape for path in (first, second)]
    states = [diagram.fold_steps(tape, of) for tape in tapes]
    for path, tape, state in zip((first, second), tapes, states, strict=True):
        if tape.foreign or tape.torn or tape.damaged_lines or state.unreadable:
            problem = "is of an attached system, so it has no messages" if tape.foreign else "is damaged"
            raise CommandError(f"The recording {path} {problem}.", "Compare complete recordings of a lab.")
        if state.forgotten:
            raise CommandError(
                f"The recording {path} has more than {MAX_STEPS:,} steps, which is too many to compare.",
                "Add the name of a client or a subject as a filter, or record a shorter run.",
            )
    if of and not any(state.messages for state in states):
        raise CommandError(
            f"Neither recording has a message that matches {' or '.join(of)}.",
            "Specify the name of a client or a subject, or omit the filter.",
        )
    # The shortest end of the first path that the second does not share.
    parts, other_parts = first.absolute().parts, second.absolute().parts
    length = next((n for n in range(1, len(parts) + 1) if parts[-n:] != other_parts[-n:]), 1)
    view = diagram.compare(tapes[1], states[0], str(Path(*parts[-length:]))).view("sequence", *of)
    return Comparison(view.state, view.svg(patterns=False))


class Comparison(Picture):
    """The sequence diagram of `%natslab diff`. `difference` is the first one, or None if there is none."""

    def __init__(self, state: sequence.State, svg: str) -> None:
        text = f"[sequence] {' '.join(filter(None, sequence.describe(state)))}\n\n{sequence.as_text(state)}"
        super().__init__("sequence", text.rstrip(), svg)
        self.difference = sequence.find_difference(state)
