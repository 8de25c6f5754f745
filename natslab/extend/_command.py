"""`extend.command`: turns a function with click parameters into a `%natslab` command.

The commands are slow to import, so that happens only when one is added.
"""

from __future__ import annotations

import functools
import json
import shlex
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, TypeVar

from natslab._util.plugins import COMMANDS, LATER_COMMANDS, Guard
from natslab.errors import CommandError, NatslabError
from natslab.extend._registration import Registration
from natslab.extend._table import Table

if TYPE_CHECKING:
    from natslab.commands.common.context import Context
    from natslab.commands.common.registry import Verb

F = TypeVar("F", bound=Callable[..., Any])


class CommandContext:
    """The first argument of an added command, through which it uses NATS."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._results: list[Any] = []

    def run(self, line: str, *arguments: object) -> Any:
        """Run one of natslab's commands, wait for it, and return its result, whose `json()` has the data.

        A `%nats` command gets the common flags that your command was given, such as --server, --context and
        -f, unless it names a server or context itself. Without them it uses the lab or the attached NATS, or
        in a terminal the environment and the selected context. Raises NatslabError if it fails.

        Parameters
        ----------
        line: what follows `%nats`; begin it with `natslab` for a command of that magic.
        arguments: further arguments, which are taken literally. Pass names from servers or users here.

        Examples
        --------
        >>> context.run("stream info", "ORDERS").json()["state"]["messages"]
        5
        """
        from natslab.commands.run import run_nested

        if arguments:
            line = f"{line} {shlex.join(['--', *map(str, arguments)])}"
        self._results[:] = [run_nested(line, self._context)]
        return self._results[0]


def command(name: str, *, example: str = "") -> Callable[[F], F]:
    """Return a decorator that adds a function as the command `%natslab NAME`, or `natslab NAME`.

    Put click's `argument` and `option` decorators below it. The function receives a `CommandContext`, and
    their values by name. Its docstring is the help. It returns a string, a `Table`, None, or the result of
    its last `context.run`, and raises `natslab.CommandError` for bad input. natslab adds the common flags of
    `%nats`.

    The command replaces an added one of the same name. Raises NatslabError if the name is invalid or built
    in, if a flag is one of natslab's, or if the function does not accept its parameters.

    Parameters
    ----------
    name: the word that follows `%natslab`.
    example: a whole command for the help, such as "%natslab backlog --over 100".
    """
    registration = Registration("command", name)
    from natslab import cli
    from natslab.commands.common.command_index import list_builtin_names
    from natslab.commands.common.registry import NATSLAB

    if not registration.claim_name(
        {*list_builtin_names(NATSLAB.path), *cli.main.commands, "help"} - {*LATER_COMMANDS}
    ):
        return lambda function: function

    def register(function: F) -> F:
        _check_function(registration, function)
        COMMANDS.add(
            name, registration.origin, registration.module, _declare(registration, function, example)
        )
        return function

    return register


def _check_function(registration: Registration, function: Any) -> None:
    """Raise PluginError unless the function accepts its click parameters, and natslab can parse those."""
    import click

    from natslab.commands.common.flags import common_flags

    if isinstance(function, click.Command):
        registration.refuse("it is a click command", "Remove @click.command(), and keep its parameters.")
    params: list[click.Parameter] = getattr(function, "__click_params__", [])[::-1]
    reserved = {"--json", "--quiet", "-q", "--help", "-h", *(o for p in common_flags() for o in p.opts)}
    for param in params:
        if taken := reserved.intersection(param.opts) or {"json", "quiet"} & {param.name or ""}:
            registration.refuse(f"natslab adds {min(taken)} itself", "Remove or rename that parameter.")
        if getattr(param, "prompt", None):
            registration.refuse(f"a notebook cannot prompt for {param.opts[0]}", "Use required=True instead.")
    names = dict.fromkeys(param.name or "" for param in params if param.expose_value)
    registration.check_signature(function, getattr(function, "__name__", "it"), "context", **names)


def _declare(registration: Registration, function: Callable[..., Any], example: str) -> Verb:
    """Return the declaration of a command that runs `function`, and names its origin if that fails."""
    import click

    from natslab.commands.common.registry import Group, HelpRequested

    name, origin = registration.name, registration.origin

    def call(work: Callable[[], Any], *passing: type[BaseException]) -> Any:
        """Return `work()`; raise PluginError for an exception that is not natslab's or one of `passing`."""
        with Guard("command", name, origin, NatslabError, *passing) as guard:
            return work()
        assert guard.failure is not None
        raise guard.failure.as_error()

    @functools.wraps(function)  # for its docstring and its click parameters
    def run(context: Context, /, **values: Any) -> Any:
        own = CommandContext(context)
        try:
            return call(lambda: _to_result(function(own, **values), own), click.ClickException)
        except click.ClickException as e:
            raise CommandError(e.format_message(), f"For usage, run: %natslab {name} --help") from None

    # A group of its own, which has the common flags, and which generated files never see.
    group = Group("natslab")
    group.verb(name, example=str(example), records="", help=f"Added by {origin}.")(run)
    verb: Any = group.commands[name]
    verb.short_help = verb.short_help or f"Added by {origin}"
    parse_args = verb.parse_args  # it calls the extension's own callbacks and types
    verb.parse_args = lambda *args: call(lambda: parse_args(*args), click.ClickException, HelpRequested)
    declaration: Verb = verb
    return declaration


def _to_result(value: object, context: CommandContext) -> Any:
    """Return the result that shows what an added command returned. Raises TypeError for other types."""
    from natslab.commands.common.results import Rows, Text

    if value is None or isinstance(value, str):
        return Text(value or "")
    if isinstance(value, Table):
        entries = [dict(zip(value.columns, row, strict=True)) for row in value.rows]
        entries = json.loads(json.dumps(entries, default=str))  # so that --json cannot fail later
        return Rows("", value.columns, [[str(cell) for cell in row] for row in value.rows], entries)
    if any(value is result for result in context._results):
        return value
    raise TypeError(f"a command must return a str or an extend.Table, not {type(value).__name__}")
