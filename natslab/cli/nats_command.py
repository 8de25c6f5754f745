"""`natslab nats ...`: a line of the nats command line in a terminal, with its pipes, bytes and exit codes."""

from __future__ import annotations

import atexit
import contextlib
import itertools
import os
import re
import shlex
import sys
import warnings
from collections.abc import Iterator
from typing import Any, NoReturn

import click

from natslab import frontend
from natslab._util.escaping import escape_controls, escape_line, json_text
from natslab._util.files import LimitError, read_stream
from natslab._util.text import BRACE
from natslab.commands import parse
from natslab.commands.common import stored_context
from natslab.commands.common.flags import ENVIRONMENT
from natslab.commands.common.registry import NATS
from natslab.commands.common.results import Help, Result
from natslab.commands.jobs.job import Handle
from natslab.commands.run import Command
from natslab.errors import Cancelled, CommandError, LabError, NatslabError, ServerError, render
from natslab.loop import run

#: Arguments whose text may come through a pipe.
_PIPED = ("payload", "body", "value")
_PART = 2**22  # bytes of a pipe that are read at once
#: Words for a notebook, and those for a terminal.
_HERE = [
    (re.compile(there), here)
    for there, here in (
        (r"%?%(?:nats|js)(?= |$)", "natslab nats"),
        (r"%natslab (?:attach|doctor)", "natslab doctor"),
        (r"%natslab metrics", "natslab metrics"),
        (r"%natslab status", "natslab nats server list"),
        (r"(^|[.?!] )%natslab log", r"\1The server's log"),
        (r"%natslab log", "the server's log"),
        (r"in the cell body of", "in a pipe to"),
        (r"the cell body", "a pipe"),
        (r"leave out --server to use the lab of this notebook", "name another one: --server"),
        (r"on the lab of this notebook", "in a terminal"),
        (r"and go on:\s+the (\w+)\s+gather\s+in\s+the\s+handle", r"and print the \1 as they come"),
    )
]


def main(words: list[str]) -> NoReturn:
    """Run the line, and end the process as a program of a pipe does."""
    # Ctrl-C can arrive between creating a coroutine and starting it.
    warnings.filterwarnings("ignore", "coroutine .* was never awaited", RuntimeWarning)
    try:
        status = do(words)
        if sys.stdout is not None:
            sys.stdout.flush()
    except NatslabError as e:
        status = 1
        _tell(*render(e))
    except (Cancelled, KeyboardInterrupt):
        status = 130
    except BrokenPipeError:  # who reads has enough
        status = 141
    except OSError as e:
        status = 1
        _tell(f"The output cannot be written: {e.strerror}.")
    # Python takes longer to put its modules away than a message to be sent.
    atexit._run_exitfuncs()
    with contextlib.suppress(OSError, AttributeError):
        sys.stdout.flush()
    os._exit(status)


def do(words: list[str]) -> int:
    """Run the line, print what it says, and return what the terminal exits with.

    Raises NatslabError, whose hints are lines of a terminal.
    """
    frontend.use(frontend.Frontend(streams_output=True, show_note=_tell))
    line = shlex.join(words if words[:1] == ["natslab"] else [*settings(words), *words])
    try:
        command: Any = parse(line, python=False)
        if not _takes_pipe(command):
            return _done(command)
        status = 0
        for body in _piped(by_line=command.values.get("send_on") == "newline"):
            status = _done(parse(line, body or None, python=False)) or status
        return status
    except LabError as e:
        if isinstance(e, ServerError):
            raise _said_here(e) from None
        raise LabError(
            "A terminal has no lab of its own.",
            "Say where: natslab nats --server nats://127.0.0.1:4222 rtt, or set NATS_URL",
        ) from None
    except NatslabError as e:
        raise _said_here(e) from None
    finally:
        frontend.use(None)


def _done(command: Any) -> int:
    """Run it and print what it says; what it exits with."""
    if isinstance(command, Command) and "full" in command.values:
        command.values["full"] = True  # nobody compares what a terminal shows with the run before
    result = command.run()
    if isinstance(result, Handle):
        return _follow(result)
    if not isinstance(result, Result):
        return 0
    aside = [_here(said) for said in result.aside()]
    result.wire, result.notes = [], []
    if not result.quiet:
        _show(result)
    _tell(*aside)
    return result.exit_status


def settings(words: list[str]) -> list[str]:
    """The flags that the environment stands for, before those of the line, which win."""
    said = {word.partition("=")[0] for word in itertools.takewhile(lambda word: word != "--", words)}
    names = {flag: param.name or "" for param in NATS.params for flag in param.opts}
    typed = {names[flag]: True for flag in said & names.keys()}
    variables = {names[flag]: value for flag, name in ENVIRONMENT.items() if (value := os.environ.get(name))}
    kept = stored_context.from_variables(variables, typed)
    flags = [f"{flag}={kept[names[flag]]}" for flag in ENVIRONMENT if names[flag] in kept]
    return flags + _context(words, said)


def _context(words: list[str], said: set[str]) -> list[str]:
    """The flag for the context that the environment or `nats context select` names."""
    group = NATS.find(words[0]) if words else None
    name = group.name if group is not None else ""
    # Commands that only work on files must not fail because the selected context is damaged.
    offline = name == "context" or (name == "auth" and not said & {"push", "query", "pull"})
    if offline or said & {"--context", "--no-context"}:
        return []
    chosen = os.environ.get("NATS_CONTEXT") or stored_context.selected()
    return [f"--context={chosen}"] if chosen else []


def _takes_pipe(command: Any) -> bool:
    """Whether the line leaves out a text that it could take, and a pipe may have it."""
    if command.values.get("force_stdin"):
        return True
    missing = any(name in command.values and command.values[name] is None for name in _PIPED)
    return missing and sys.stdin is not None and not sys.stdin.isatty()


def _piped(by_line: bool) -> Iterator[str]:
    """What comes through the pipe: all of it, or whole lines as soon as they are there."""
    rest = b""
    while by_line and (new := os.read(sys.stdin.fileno(), _PART)):
        lines, end, rest = (rest + new).rpartition(b"\n")
        if end:
            yield _text(lines)
    if rest or not by_line:
        try:
            yield _text(rest + read_stream(sys.stdin.buffer))
        except LimitError as e:
            raise CommandError(
                f"Standard input cannot be one message: {e}.", "Store large data with: %nats object put"
            ) from None


def _text(data: bytes) -> str:
    """Bytes that are no text come back as they were when the payload is made."""
    return data.decode("utf-8", "surrogateescape")


def _show(result: Result) -> None:
    if (raw := result.raw_bytes()) is not None:
        sys.stdout.buffer.write(raw)
        sys.stdout.buffer.flush()
        return
    if result.shown_as_json:
        click.echo(json_text(result.cli_json()))
        return
    if text := result.terminal():
        click.echo(_here(text) if isinstance(result, Help) else escape_controls(text))


def _follow(handle: Handle) -> int:
    """Print what comes until it ends."""
    _tell(*(_here(said) for said in handle.aside()))
    try:
        while lines := run(handle.lines()):
            sys.stdout.buffer.write(handle.line_end.join([*lines, b""]))  # bytes as they are
            sys.stdout.buffer.flush()
    finally:
        if not handle.ended:
            handle.stop()
    if handle.broken:
        _tell(escape_line(f"{handle.what} ended: {handle.why}."))
    if handle.dropped:
        _tell(f"{handle.dropped} messages were lost: they came faster than they could be written.")
    return int(handle.broken or handle.dropped > 0)


def _tell(*lines: str) -> None:
    """Beside what goes into a pipe."""
    for line in lines:
        click.echo(escape_controls(line), err=True)


def _here(text: str) -> str:
    """What is said for a notebook, as it is in a terminal."""
    for there, here in _HERE:
        text = there.sub(here, text)
    return text.replace(BRACE, "{=")


def _said_here(error: NatslabError) -> NatslabError:
    error.hint = _here(error.hint)
    return error
