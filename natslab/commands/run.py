"""Parse a command and run it against the current session's target."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
from collections.abc import Callable, Coroutine, Mapping
from typing import TYPE_CHECKING, Any, cast

from natslab import frontend
from natslab._util import notices
from natslab._util.redaction import redact
from natslab.commands.catalogue import load_command
from natslab.commands.common import client_errors, registry, shell_words, violations
from natslab.commands.common.context import Context, mask_credentials
from natslab.commands.common.guard import guard_attached
from natslab.commands.common.registry import NATSLAB, ROOTS, Parsed, parse_command
from natslab.commands.common.results import Help, Result
from natslab.commands.explain import explain
from natslab.commands.jetstream.failures import explain_failure
from natslab.commands.jetstream.info import Info
from natslab.commands.jetstream.qualified_names import select_account
from natslab.commands.jetstream.unreachable import staleness_note
from natslab.errors import Cancelled, ClientError, CommandError, LabError, NatslabError, ServerError, Timeout
from natslab.runtime.session import current_session

if TYPE_CHECKING:
    from natslab.servers.process.server import StateChange

registry.load_command = load_command


class Command:
    """A parsed command that is ready to run. `parse` creates it.

    Attributes
    ----------
    line: the command as typed in a terminal, with `{=expr}` filled in and credentials masked.
    raw_line: the command exactly as it was given.
    verb: the command's full name without aliases, such as "publish" or "server list".
    values: the values of its arguments and its own flags by name, including defaults.
    client_name: the name that --as or --connection-name gives its connection; else "".
    is_offline: whether it is a nats command that has no use for connection flags.
    is_read_only: whether it leaves its target unchanged, and so is not recorded on the tape.
    warnings: after `run`, the warnings about its input, such as flags without effect.

    Examples
    --------
    >>> command = parse("pub orders.new hello --count 3")
    >>> command.line, command.verb, command.values["count"]
    ('nats pub orders.new hello --count 3', 'publish', 3)
    """

    def __init__(
        self, line: str, parsed: Parsed, body: str | None, names: Mapping[str, Any] | None = None
    ) -> None:
        self.line = _terminal_form(mask_credentials(parsed.expanded or shell_words.strip_semicolon(line)[0]))
        self.verb = parsed.path.partition(" ")[2]
        self.values = parsed.values
        self._path = parsed.path
        self._is_dry = parsed.verb is None or bool(parsed.common.get("explain"))  # it only describes itself
        self.is_offline = parsed.is_offline
        self.is_read_only = parsed.verb is None or not parsed.verb.records
        self.warnings: list[str] = []
        self.raw_line = line
        self.client_name = str(parsed.common.get("as_name") or parsed.common.get("connection_name") or "")
        self._parsed = parsed
        self._body = body
        self._variables = names

    def __repr__(self) -> str:
        return f"<command {self.line}>"

    @property
    def has_duration(self) -> bool:
        """Whether the user has given one of its own flags or arguments that take a duration."""
        verb, given = self._parsed.verb, self._parsed.explicit
        return verb is not None and any(p.type.name == "duration" for p in verb.params if p.name in given)

    def run(self) -> Any:
        """Run the command in the current session, wait for it, and return its result. Nothing is printed.

        The result is a `Result`. A command that keeps running, such as `sub`, returns its `Handle`, and
        `--help` returns the help. Unless the command only reads, it is recorded on the tape.

        Raises NatslabError if the command fails, and Cancelled if the user interrupts it.

        Examples
        --------
        >>> parse("pub orders.new hello").run()
        Published 5 bytes to orders.new
        """
        session = current_session()
        with session.pinned(session.remote) if self._parsed.root is not NATSLAB else contextlib.nullcontext():
            return self._run()

    def _run(self) -> Any:
        """Run the command and return its result, with the collected notes, warnings and trace added.

        Returns the help or the `--explain` result instead if that was requested. Checks the guard of an
        attached NATS, records the run on the tape, and converts exceptions to NatslabError. A failure is
        recorded a second time, as failed. The result's `--json` and `--quiet` modes are set, and skipped
        input sets its exit status to 1.
        """
        parsed = self._parsed
        if parsed.verb is None:
            help = Help(parsed.help.rstrip())
            help.exits(int(parsed.incomplete))
            if self._body:
                help.warn("the cell body was not used, because the first line asks for help.")
            return help
        context = Context(self.line, parsed.path, dict(parsed.common), self._body)
        context.raw_text = self.raw_line
        if self._variables is not None:
            context.variables = self._variables
        context.values = self.values
        context.explicit = parsed.explicit
        if context.common.get("explain"):
            return explain(parsed.verb, context)
        if parsed.root is not NATSLAB:
            context.resolve_target()
            guard_attached(parsed.verb, context)
            select_account(context)
        self._record_on_tape(True)
        try:
            with notices.collect_warnings(context.warnings):
                result = parsed.verb.run(context, **self.values)
            if inspect.iscoroutine(result):
                if parsed.root is not NATSLAB:
                    result = violations.run_reporting_violations(context, result)
                progress = frontend.Progress()
                context.show_progress = progress.update
                result = progress.run(
                    context.session.bind(context.session.remote, _run_monitored(context, result))
                )
        except Cancelled:
            raise
        except BaseException as e:
            self._record_on_tape(False)
            if isinstance(e, NatslabError):
                if context.attached is not None:
                    client_errors.remove_lab_hints(e)
                elif _needs_cluster(context, e):
                    e.hint = f"To replace it with a cluster, run `%natslab up --servers 3`. {e.hint}"
                    e.args = (e.what, e.hint)
                if isinstance(e, ClientError) and context.warnings:  # an unused flag may be the cause
                    e.hint = " ".join(
                        [e.hint, *(f"Note: {redact(text)}" for text in context.warnings)]
                    ).strip()
                    e.args = (e.what, e.hint)
                raise
            if isinstance(e, Exception):
                raise client_errors.translate_error(
                    e, action=self.verb, server=context.target_name, timeout=context.timeout
                ) from None
            raise
        self.warnings = [*parsed.notes, *map(redact, context.warnings), *dict.fromkeys(context.problems)]
        if parsed.is_described and isinstance(result, Info):
            result.omit_sections()  # the cell shows them
        if isinstance(result, Result):
            result.warn(*self.warnings)
            if context.problems and not result.exit_status:
                result.exits(1)
            result.notes += context.notes
            result.wire = context.trace
            result.show(as_json=bool(parsed.common.get("json")), quiet=bool(parsed.common.get("quiet")))
        elif isinstance(getattr(result, "notes", None), list):  # an Exploration or a Grade
            result.notes += self.warnings
        return result

    def _record_on_tape(self, ok: bool) -> None:
        """Record the command on the target's tape as a run or a fault; `ok` is False if it failed.

        Does nothing for a read-only command, or when there is no target.
        """
        command = self._parsed.verb
        if command is None or not command.records:
            return
        try:
            # `term` stops a server, which is a fault, or only terminates a consumer's message.
            fault = command.records == "fault" and not self.values.get("consumer")
            current_session().target().mark("fault" if fault else "run", self.line, ok)
        except LabError:
            return


def run_nested(line: str, caller: Context) -> Any:
    """Run a command for an added command, and return its result. `{=expr}` is not evaluated.

    A `%nats` command gets the common flags that the caller was given, unless it has them itself. It gets none
    if it names a server or context, which the caller's credentials are not for. Its warnings and its trace
    are added to the caller's.
    """
    parsed = parse_command(line, python=False)
    if parsed.root is not NATSLAB and not parsed.explicit & {"server_url", "context"}:
        for name in (caller.explicit & caller.common.keys()) - {"json", "quiet"}:
            flag = name.removesuffix("_flag")  # renamed, if one of the caller's arguments has its name
            if flag not in parsed.explicit:
                parsed.common[flag] = caller.common[name]
                if flag == "force" and flag in parsed.values:
                    parsed.values[flag] = True
    command = Command(line, parsed, None)
    result = command.run()
    caller.warnings += [warning for warning in command.warnings if warning not in caller.warnings]
    if isinstance(result, Result):
        caller.trace += result.wire
        result.notes = [note for note in result.notes if note not in command.warnings]
    return result


def _needs_cluster(context: Context, error: NatslabError) -> bool:
    """Return whether a server that the user has not chosen refused replicas."""
    return getattr(error, "code", 0) == 10074 and context.session.is_lab_implicit and not context.is_external


def _terminal_form(line: str) -> str:
    """Return a command as typed in a terminal: without `%`, and starting with `nats` or `natslab`.

    A leading `js` is replaced by `nats`.
    """
    line = line.strip().lstrip("%")
    first, _, rest = line.partition(" ")
    if first == "js":
        return f"nats {rest.strip()}"
    return line if first in ROOTS else f"nats {line}".strip()


async def _run_monitored(context: Context, work: Coroutine[Any, Any, Any]) -> Any:
    """Await `work` and return its result, but cancel it as soon as the lab server it needs is down.

    Errors are raised as a NatslabError that names the cause, if that is known. A result that may be stale
    gets a note.
    """
    with notices.collect_warnings(context.warnings):
        task = asyncio.ensure_future(work)
    server_down: asyncio.Future[ServerError] = asyncio.get_running_loop().create_future()

    def on_change(change: StateChange) -> None:
        """Resolve `server_down` with a ServerError if this change took down the command's server."""
        cause = context.explain_outage() if change.state == "down" else None
        if isinstance(cause, ServerError) and not server_down.done():
            server_down.set_result(cause)

    unsubscribe = None
    if not context.is_external:
        try:
            unsubscribe = context.lab.fleet.listen(on_change)
        except LabError:
            unsubscribe = None
    try:
        await asyncio.wait({task, server_down}, return_when=asyncio.FIRST_COMPLETED)
        if not task.done():
            # The server's last reply may still be in transit.
            await asyncio.wait({task}, timeout=0.2)
        if not task.done():
            raise server_down.result()
        result = task.result()
        if isinstance(result, Result) and (note := await staleness_note(context)):
            result.notes.append(note)
        return result
    except (NatslabError, asyncio.CancelledError) as e:
        if isinstance(e, (Timeout, ClientError)):
            cause = context.explain_outage() or await explain_failure(context, e)
            if cause is not None:
                raise cause from None
        raise
    except Exception as e:
        cause = context.explain_outage()
        if cause is not None:
            raise cause from None
        error = client_errors.translate_error(
            e, action=context.path.partition(" ")[2], server=context.target_name, timeout=context.timeout
        )
        raise (await explain_failure(context, error) or error) from None
    finally:
        if unsubscribe is not None:
            unsubscribe()
        # Retry: nats-py swallows a cancellation that arrives while it flushes its buffer.
        for _ in range(5):
            if task.done():
                break
            task.cancel()
            await asyncio.wait({task}, timeout=0.2)
        # Retrieve any late exception, or asyncio would log it into a later cell.
        task.add_done_callback(lambda done: done.cancelled() or done.exception())
        server_down.cancel()


class Script:
    """The commands in a `%%nats script` cell. `lines` holds (line number, text) pairs."""

    def __init__(self, lines: list[tuple[int, str]], variables: Mapping[str, Any] | None) -> None:
        self.lines = lines
        self._variables = variables

    def run(self, run_command: Callable[[Command], Any] = Command.run) -> Results:
        """Run the commands in order, each with `run_command`, and return their results.

        Stops at the first that fails, and raises its NatslabError with the line number prepended.
        """
        results: list[Any] = []
        for number, text in self.lines:
            try:
                # It is no script, because that needs a body.
                results.append(run_command(cast(Command, parse(text, names=self._variables))))
            except NatslabError as e:
                e.what = f"Line {number}, {_shorten(mask_credentials(text))}: {e.what}"
                e.args = (e.what, e.hint)
                raise
        return Results(results)


def _shorten(text: str) -> str:
    """Return the text with whitespace collapsed, cut to 60 characters with an ellipsis."""
    text = " ".join(text.split())
    return text if len(text) <= 60 else text[:59] + "…"


class Results(list[Any]):
    """The results of a script's commands, as a list that displays one below the other."""

    def __repr__(self) -> str:
        return "\n".join(repr(r) for r in self)

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        printer.text(repr(self))


def parse(
    line: str, body: str | None = None, *, names: Mapping[str, Any] | None = None, python: bool = True
) -> Command | Script:
    """Parse one command and return it, ready to run. The command is not executed before `.run()`.

    Parameters
    ----------
    line: what follows `%nats`, with or without a leading `nats`. Begin it with `natslab` or `js` for the
        commands of those magics.
    body: the cell body of the `%%` form.
    names: the variables for `{=expr}` and for Python in the body; by default the notebook's.
    python: whether to evaluate `{=expr}`, which happens while parsing. Pass False for untrusted input.

    Returns a `Command`, or for `script` a `Script` of the commands in `body`.

    Raises CommandError for an unknown command or flag, a bad value, a failing `{=expr}`, or a body that is
    empty or that the command does not take.

    Examples
    --------
    >>> parse("pub orders.new {=order}", names={"order": "hello"}).run()
    Published 5 bytes to orders.new
    """
    if not isinstance(line, str) or not (body is None or isinstance(body, str)):
        raise CommandError(
            "The command and its body must be strings.", "For example: parse('pub orders.new hello')"
        )
    try:
        argv = shell_words.split(line)
        args = argv[1:] if argv and argv[0] == "nats" else argv
        if args[:1] == ["script"]:
            return _parse_script(args, body, names)
        parsed = parse_command(line, names, python, body is not None)
        if body is not None and parsed.verb is not None and not parsed.verb.takes_body:
            raise CommandError(
                f"`{parsed.verb.name}` does not accept a cell body.",
                f"Run it as a line magic (with a single %) instead: %{parsed.path} …",
            )
        if body == "" and parsed.verb is not None:
            raise CommandError(
                "The cell body is empty.",
                f"Write the content below the first line, or pass an empty argument: %{parsed.path} … ''",
            )
        is_code = parsed.path.removeprefix("natslab ") in ("proves", "needs", "check", "snippet")
        if body and python and not is_code:
            parsed.notes += shell_words.body_expression_notes(
                body, current_session().variables() if names is None else names
            )
    except NatslabError:
        raise
    except RecursionError:
        raise CommandError(
            "The command is nested too deeply to be parsed.", "Use fewer levels of nesting."
        ) from None
    return Command(line, parsed, body, names)


def _parse_script(args: list[str], body: str | None, variables: Mapping[str, Any] | None) -> Script:
    """Return the Script in a cell body. Raises CommandError for extra arguments or no commands."""
    if len(args) > 1:
        raise CommandError(
            f"Unexpected argument {' '.join(args[1:])!r} for `script`.", "Put the commands in the cell body."
        )
    if body is None:
        raise CommandError(
            "`script` needs a list of commands in the cell body, but none was provided.",
            "Use %%nats script, followed by one command per line.",
        )
    lines = shell_words.split_script(body)
    if not lines:
        raise CommandError("The cell body contains no commands.", "For example: nats pub orders.new hello")
    return Script(lines, variables)
