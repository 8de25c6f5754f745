"""`%natslab program`: run the user's own programs in the lab. Also their part of the fault commands."""

from __future__ import annotations

import click

from natslab._system.signals import TERMINATION
from natslab._util.escaping import escape_text
from natslab._util.text import available_hint, command
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, FILE, flag, multi_flag, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows, Text
from natslab.errors import CommandError, LabError
from natslab.runtime.program import READY_TIMEOUT, STOP_GRACE, Program
from natslab.tools.explorer.replay import fill_in, read_variable

_MAX_LOG_LINES = 200  # shown without --tail

PROGRAM = NATSLAB.group(
    "program",
    help="Run your own programs in the lab, in any language.\n\nViews show them by name, and kill, term, "
    "freeze, thaw, restart and log work on them.",
    why="The program connects to a proxy, which logs it in, forwards its messages and reports them to the "
    "views.",
)

ALLOW_UNCONFINED = switch(
    "--allow-unconfined",
    help="start a program whose connections natslab cannot redirect, even if it might reach another NATS",
)


def parse_variables(assignments: tuple[str, ...]) -> dict[str, str]:
    """Return the values of --env as a dict; NAME alone passes on that variable. Raises CommandError."""
    parts = [text.partition("=") for text in assignments]
    if not all(name for name, _, _ in parts):
        raise CommandError("A value of --env or --secret has no name.", "Write it as NAME=VALUE.")
    return {name: fill_in(value) if equals else read_variable(name) for name, equals, value in parts}


def parse_secrets(assignments: tuple[str, ...], env: tuple[str, ...]) -> dict[str, str]:
    """Return the values of --secret as a dict; NAME alone may also refer to one of `env`."""
    given = {text.partition("=")[0]: text for text in env}
    return parse_variables(tuple(given.get(text, text) for text in assignments))


@PROGRAM.verb("add", example="%natslab program add billing --copies 2 -- node worker.mjs", takes_body=True)
@click.argument("name")
@click.argument("argv", metavar="[-- COMMAND...]", nargs=-1)
@flag("--copies", type=COUNT, default=1, help="number of processes, shown as NAME#1, NAME#2 and so on")
@multi_flag(
    "--env",
    metavar="NAME[=VALUE]",
    help="environment variable for the program; recognised secrets are masked",
)
@multi_flag("--secret", metavar="NAME[=VALUE]", help="like --env, but the value is always masked")
@flag("--cwd", type=FILE, help="working directory (default: the current one)")
@flag("--user", default="app", help="lab user to log in as")
@flag("--port", type=click.IntRange(1, 65535), help="port of the program's address (default: any free port)")
@switch("--wait", default=True, help="wait until the program has subscribed or pulled (the default)")
@flag("--timeout", type=DURATION, default=READY_TIMEOUT, help="how long the program may take to connect")
def add(
    context: Context,
    name: str,
    argv: tuple[str, ...],
    copies: int,
    env: tuple[str, ...],
    secret: tuple[str, ...],
    cwd: str | None,
    user: str,
    port: int | None,
    wait: bool,
    timeout: float,
) -> Text:
    """Start a program that connects to the address in its environment variable NATS_URL.

    Write its command after --, or put Python code in the cell body. With neither, you get an address for a
    program that you start yourself, for example in a debugger. $NATS_URL in --env or in an argument becomes
    the address too.
    """
    program = context.lab.program(
        name, argv or None, source=context.body, copies=copies, env=parse_variables(env), cwd=cwd, user=user,
        secrets=parse_secrets(secret, env), port=port or 0, wait=wait, timeout=timeout,
    )  # fmt: skip
    if program.state == "external":
        result = Text(f"Start {name} with NATS_URL={program.url}", program=name, url=program.url)
        for option in sorted({"env", "secret", "cwd", "timeout", "wait"}.intersection(context.explicit)):
            result.warn(f"--{option} has no effect on a program that you start yourself.")
        result.notes.append(
            "Only your own OS user can connect there without credentials. Other users need those in "
            f"lab.programs[{name!r}].env."
        )
    else:
        ready = "is ready." if copies == 1 else f"is ready, with {copies} copies."
        result = report(program, describe_ready(program, ready) if wait else "is starting.")
    if context.lab.fleet.topology.tls:
        result.notes.append(
            f"{name} must connect to the proxy without TLS. The proxy does the TLS with the servers, so the "
            "program's own TLS settings are not tested."
        )
    return result


@PROGRAM.verb("ls", "list", example="%natslab program ls", records="")
def ls(context: Context) -> Rows:
    """List the lab's programs, with the state of each copy."""
    lab = context.lab
    lab.settle()
    copies = [(name, copy) for name, program in lab.programs.items() for copy in program.copies]
    rows = [[copy.label, _describe_state(copy), str(copy.connections)] for _, copy in copies]
    entries = [
        {"program": name, "name": copy.name, "state": copy.state, "pid": copy.pid, "url": copy.url,
         "exit_code": copy.exit_code, "connections": copy.connections, "label": copy.label}
        for name, copy in copies
    ]  # fmt: skip
    title = "" if rows else "This lab has no programs."
    result = Rows(title, ["Name", "State", "Connections"], rows, entries)
    for _, copy in copies:
        if error := lab.program_manager.find(copy.name)[0].explain_tls_failure():
            result.notes.append(f"{error.what} {error.hint}")
    return result


@PROGRAM.verb("rm", "remove", example="%natslab program rm billing")
@click.argument("name")
def rm(context: Context, name: str) -> Text:
    """Stop a program gracefully, and remove it from the lab."""
    program = find(context, name)
    if program is None:
        raise CommandError(f"There is no program called {name[:60]!r}.", available_hint(context.lab.programs))
    program.remove()
    return Text(f"{name} was removed.", program=name)


def _describe_state(copy: Program) -> str:
    """Return a copy's state for the table, with the cause if it has exited."""
    if copy.state == "external":
        return "started elsewhere"
    if copy.exit_code is None:
        return copy.state
    return (
        f"exited with code {copy.exit_code}" if copy.exit_code >= 0 else f"ended by signal {-copy.exit_code}"
    )


def find(context: Context, name: str | None) -> Program | None:
    """Return the lab's program or copy with this name, or None."""
    manager = context.lab.program_manager
    if not name or not (copies := manager.find(name)):
        return None
    return Program(manager, copies[0].label if copies[0].label in manager.proxy.labels else name)


def report(program: Program, message: str) -> Text:
    """Return a Text that says "NAME <message>", with the program's name and state as its JSON."""
    return Text(f"{program.label} {message}", program=program.name, state=program.state)


def _suggest(prefix: str, program: Program) -> str:
    """Return `prefix`, which ends in a command, with the name by which that finds the program."""
    return command(prefix, program._manager.get_command_name(program.name))


def describe_ready(program: Program, ready: str) -> str:
    """Return `ready`, or for a program that has already exited the predicate that says so."""
    return "has run and exited with code 0." if program.state == "exited" else ready


def kill(program: Program) -> Text:
    """Kill a program, and return the result."""
    program.kill()
    if program.state == "external":
        return report(program, "was disconnected. It was started elsewhere, so its process was not killed.")
    return report(program, _suggest("was killed. Start it again: %natslab restart", program))


def stop(program: Program) -> Text:
    """Stop a program gracefully, and return the result."""
    ending = (
        "has shut down" if program.stop() else f"was killed, {STOP_GRACE:g} s after it ignored {TERMINATION}"
    )
    return report(program, _suggest(f"{ending}. Start it again: %natslab restart", program))


def freeze(program: Program, seconds: float | None) -> Text:
    """Freeze a program, for `seconds` if that is not None, and return the result."""
    program.freeze(seconds)
    if seconds is None:
        return report(program, _suggest("is frozen. Resume it: %natslab thaw", program))
    return report(program, f"is frozen for {seconds:g} s.")


def show_output(program: Program, grep: str | None, tail: int | None) -> Text:
    """Return the last `tail` lines of a program's output that contain `grep`."""
    if program.state == "external":
        raise LabError(
            f"natslab does not have the output of {program.name}, because it was started elsewhere.",
            "Look in the terminal or IDE where you started it.",
        )
    matching = [line for line in program.log().splitlines() if not grep or grep in line]
    lines = matching[-(tail or _MAX_LOG_LINES) :]
    text = "\n".join(escape_text(line[:2000]) for line in lines)
    result = Text(
        text or f"{program.label} has printed nothing{' that matches' if grep else ''}.", lines=lines
    )
    if not tail and len(lines) < len(matching):
        result.notes.append(f"These are the last {len(lines)} lines. For more, use --tail.")
    return result
