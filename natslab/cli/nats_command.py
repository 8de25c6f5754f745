"""`natslab nats ...`: one nats CLI command in a terminal, with pipes, raw bytes and exit codes."""

from __future__ import annotations

import atexit
import contextlib
import itertools
import os
import shlex
import sys
import warnings
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, NoReturn

import click

from natslab import frontend
from natslab._util import plugins
from natslab._util.escaping import escape_controls, escape_line, json_text
from natslab._util.files import LimitError, read_stream
from natslab.commands import parse
from natslab.commands.common import stored_context
from natslab.commands.common.flags import ENVIRONMENT
from natslab.commands.common.registry import NATS
from natslab.commands.common.results import Help, Result, Rows
from natslab.commands.common.terminal_wording import for_terminal
from natslab.commands.run import Command
from natslab.errors import Cancelled, CommandError, LabError, NatslabError, ServerError, render
from natslab.loop import run

if TYPE_CHECKING:
    from natslab.commands.jobs.job import Handle

Follower = Callable[["Handle"], int]
#: Arguments whose text may come through a pipe.
_STDIN_ARGUMENTS = ("payload", "body", "value")
_CHUNK_SIZE = 2**22  # bytes of a pipe that are read at once


def main(words: list[str]) -> NoReturn:
    """Run the command and exit the process: 1 after an error, 130 after Ctrl-C, 141 after a closed pipe.

    Otherwise the status is the command's own. Errors go to stderr. Exit handlers run, but not the
    interpreter's shutdown.
    """
    # Ctrl-C can arrive between creating a coroutine and starting it.
    warnings.filterwarnings("ignore", "coroutine .* was never awaited", RuntimeWarning)
    try:
        status = run_words(words)
        if sys.stdout is not None:
            sys.stdout.flush()
    except NatslabError as e:
        status = 1
        _print_stderr(*render(e))
    except (Cancelled, KeyboardInterrupt):
        status = 130
    except BrokenPipeError:  # the reader has closed the pipe
        status = 141
    except OSError as e:
        status = 1
        _print_stderr(f"The output cannot be written: {e.strerror}.")
    # Skip the interpreter's shutdown, which takes longer than sending a message.
    atexit._run_exitfuncs()
    with contextlib.suppress(OSError, AttributeError):
        sys.stdout.flush()
    os._exit(status)


def run_words(words: list[str], follow: Follower | None = None) -> int:
    """Run the command, with any piped input as its body; print its output and return the exit status.

    Raises NatslabError, with its hint reworded for a terminal. With `--send-on newline` it runs once for each
    batch of lines. A terminal frontend is installed meanwhile, and the default one afterwards. A job is
    passed to `follow`, by default `follow_job`.
    """
    frontend.use(frontend.Frontend(streams_output=True, show_note=_print_stderr))
    is_nats = words[:1] != ["natslab"]
    line = shlex.join([*default_flags(words), *words] if is_nats else _with_default_flags(words))
    try:
        command: Any = parse(line, python=False)
        if isinstance(command, Command) and command.is_offline:  # it would warn of the environment's flags
            command = parse(line := shlex.join(words), python=False)
        if not is_nats:
            with contextlib.redirect_stdout(sys.stderr):  # what a plugin prints would corrupt --json
                result = command.run()
            return _print_outcome(result)
        if not _reads_stdin(command):
            return _run_and_print(command, follow)
        status = 0
        for body in _read_stdin(by_line=command.values.get("send_on") == "newline"):
            status = _run_and_print(parse(line, body or None, python=False)) or status
        return status
    except LabError as e:
        if isinstance(e, ServerError):
            raise _reword_hint(e) from None
        raise LabError(
            "This command needs a server, but none was specified. Local servers managed by natslab are "
            "available only in notebooks.",
            "Set NATS_URL or pass --server, for example: natslab nats --server nats://127.0.0.1:4222 rtt",
        ) from None
    except NatslabError as e:
        raise _reword_hint(e) from None
    finally:
        frontend.use(None)


def _with_default_flags(words: list[str]) -> list[str]:
    """Return the words of a `natslab NAME` command; if it is an added one, with its `default_flags`."""
    if len(words) < 2 or words[1] not in plugins.COMMANDS.registered:
        return words
    return [*words[:2], *default_flags(words), *words[2:]]


def _run_and_print(command: Any, follow: Follower | None = None) -> int:
    """Run a parsed nats command with its `full` option, print its outcome, and return the exit status."""
    if isinstance(command, Command) and "full" in command.values:
        command.values["full"] = True  # terminal output need not be the same in every run
    result = command.run()
    if isinstance(command, Command) and command.values.get("names") and isinstance(result, Rows):
        result.empty = ""  # a script would take the sentence's words for names
    return _print_outcome(result, follow)


def _print_outcome(result: Any, follow: Follower | None = None) -> int:
    """Print a command's output and on stderr its notes, and return the exit status.

    It follows a job until it ends, and clears a Result's `wire` and `notes`. A value that is neither a job
    nor a Result prints nothing and gives 0.
    """
    # Most commands never load the module of jobs, and then their result cannot be one.
    if (jobs := sys.modules.get("natslab.commands.jobs.job")) and isinstance(result, jobs.Handle):
        return (follow or follow_job)(result)
    if not isinstance(result, Result):
        return 0
    notes = [for_terminal(note) for note in result.aside()]
    result.wire, result.notes = [], []
    if not result.quiet:
        _print_result(result)
    _print_stderr(*notes)
    return result.exit_status


def default_flags(words: list[str]) -> list[str]:
    """Return the connection flags that environment variables and the selected context add to `words`.

    They go before the command's own flags, which take precedence.
    """
    given = {word.partition("=")[0] for word in itertools.takewhile(lambda word: word != "--", words)}
    names = {flag: param.name or "" for param in NATS.params for flag in param.opts}
    typed = {names[flag]: True for flag in given & names.keys()}
    variables = {names[flag]: value for flag, name in ENVIRONMENT.items() if (value := os.environ.get(name))}
    values = stored_context.from_variables(variables, typed)
    flags = [f"{flag}={values[names[flag]]}" for flag in ENVIRONMENT if names[flag] in values]
    return flags + _context_flag(words, given)


def _context_flag(words: list[str], given: set[str]) -> list[str]:
    """Return ["--context=NAME"] for NATS_CONTEXT or the selected context; [] if there is none.

    Also [] if `given` has a context flag, or if the command works only on local files.
    """
    group = NATS.find(words[0]) if words else None
    name = group.name if group is not None else ""
    # Commands that only work on files must not fail because the selected context is damaged.
    offline = name == "context" or (name == "auth" and not given & {"push", "query", "pull"})
    if offline or given & {"--context", "--no-context"}:
        return []
    chosen = os.environ.get("NATS_CONTEXT") or stored_context.selected()
    return [f"--context={chosen}"] if chosen else []


def _reads_stdin(command: Any) -> bool:
    """Return whether to read stdin: it is forced, or a payload is missing and stdin is not a terminal."""
    if command.values.get("force_stdin"):
        return True
    missing = any(name in command.values and command.values[name] is None for name in _STDIN_ARGUMENTS)
    return missing and sys.stdin is not None and not sys.stdin.isatty()


def _read_stdin(by_line: bool) -> Iterator[str]:
    """Yield all of stdin as one text or, with `by_line`, batches of whole lines as soon as they arrive.

    Raises CommandError if it is too large for one message. A batch lacks its last line ending.
    """
    rest = b""
    while by_line and (chunk := os.read(sys.stdin.fileno(), _CHUNK_SIZE)):
        lines, newline, rest = (rest + chunk).rpartition(b"\n")
        if newline:
            yield _decode(lines.removesuffix(b"\r"))
    if rest or not by_line:
        try:
            yield _decode(rest + read_stream(sys.stdin.buffer))
        except LimitError as e:
            raise CommandError(
                f"Standard input cannot be sent as one message: {e}.",
                "To store large amounts of data, use `%nats object put`.",
            ) from None


def _decode(data: bytes) -> str:
    """Decode UTF-8 with surrogate escapes, so that other bytes survive when the payload is encoded again."""
    return data.decode("utf-8", "surrogateescape")


def _print_result(result: Result) -> None:
    """Write a result to stdout as raw bytes, JSON or terminal text. Empty text prints nothing."""
    if (raw := result.raw_bytes()) is not None:
        sys.stdout.buffer.write(raw)
        sys.stdout.buffer.flush()
        return
    if result.shown_as_json:
        click.echo(json_text(result.cli_json()))
        return
    if text := result.terminal():
        click.echo(for_terminal(text) if isinstance(result, Help) else escape_controls(text))


def follow_job(job: Handle) -> int:
    """Write a job's output to stdout until it ends; return 1 if it failed or dropped messages, else 0.

    Its notes and problems go to stderr. If the writing fails or is interrupted, the job is stopped.
    """
    _print_stderr(*(for_terminal(note) for note in job.aside()))
    try:
        while lines := run(job.lines()):
            sys.stdout.buffer.write(job.line_end.join([*lines, b""]))  # bytes as they are
            sys.stdout.buffer.flush()
    finally:
        if not job.ended:
            job.stop()
    if job.broken:
        _print_stderr(escape_line(f"{job.what} ended: {job.why}."))
    if job.dropped:
        _print_stderr(
            f"{job.dropped} {'message was' if job.dropped == 1 else 'messages were'} dropped because "
            "messages arrived faster than they could be written."
        )
    return int(job.broken or job.dropped > 0)


def _print_stderr(*lines: str) -> None:
    """Print lines to stderr, with control characters escaped."""
    for line in lines:
        click.echo(escape_controls(line), err=True)


def _reword_hint(error: NatslabError) -> NatslabError:
    """Reword the error's hint for a terminal in place, and return the error."""
    error.hint = for_terminal(error.hint)
    return error
