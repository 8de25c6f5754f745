"""The command tree. Each command is declared once, as a function with click parameters.

`parse_command` resolves a command line against the tree.
"""

from __future__ import annotations

import copy
import importlib
import inspect
import itertools
import re
import sys
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NoReturn, TypeVar, cast

import click

from natslab._util import plugins
from natslab._util.text import closest, did_you_mean
from natslab.commands.common import shell_words as shell
from natslab.commands.common.command_index import list_builtin_names
from natslab.commands.common.flag_effects import describe_unused_flags
from natslab.commands.common.flags import common_flags, parse_seconds, parse_size
from natslab.errors import CommandError
from natslab.runtime.session import current_session

F = TypeVar("F", bound=Callable[..., Any])
#: A command's description for `--explain`: a text, or a function from its Context to one.
Why = str | Callable[[Any], str]
Wire = Callable[[Any], list[str]]

#: The nats CLI commands that natslab omits: group -> their names -> what to do instead.
LEFT_OUT: dict[str, dict[tuple[str, ...], str]] = {
    "nats": {
        ("restore",): "To restore all streams of an account, use %nats backup restore account FOLDER",
        ("plugins",): "Run your own programs from Python or from a terminal instead.",
    },
    "bench": {("oldjs",): "Use the benchmarks for the current JetStream API: %nats bench js --help"},
    "server": {
        (
            "stream-check",
            "consumer-check",
        ): "To check the replicas of all streams, use %nats audit gather and %nats audit analyze."
    },
    "check": {
        (
            "exporter",
        ): "Run a check with --format prometheus, and use --outfile to write a file for a collector."
    },
    "context": {("edit", "vi"): "To change individual settings, use %nats context add NAME --server URL"},
    "exports": {
        ("kv",): "Use exports add to export $KV.BUCKET.> and the API subjects of the bucket's stream."
    },
    "imports": {
        ("kv",): "Use imports add to import $KV.BUCKET.> and the API subjects of the bucket's stream."
    },
    "errors": {
        (
            "edit",
            "vi",
            "add",
            "new",
            "validate",
        ): "The error list is maintained by the nats-server developers. To view it, use %nats errors ls"
    },
}


class HelpRequested(Exception):
    """Raised during parsing for `--help`, or for a group that `lacks_command`."""

    def __init__(self, ctx: click.Context, lacks_command: bool = False) -> None:
        self.ctx = ctx
        self.lacks_command = lacks_command


def _on_help_flag(ctx: click.Context, _param: click.Parameter, given: bool) -> None:
    """Raise HelpRequested if --help was given, unless click is parsing resiliently."""
    if given and not ctx.resilient_parsing:
        raise HelpRequested(ctx)


def _help_flag() -> click.Option:
    """Return a new `--help`/`-h` option that raises HelpRequested instead of printing."""
    return click.Option(
        ["--help", "-h"],
        is_flag=True,
        is_eager=True,
        expose_value=False,
        callback=_on_help_flag,
        help="show this help",
    )


class Verb(click.Command):
    """The declaration of one command: its parameters, its help, and `run`, the function that implements it.

    `Group.verb` creates it and describes the other arguments.
    """

    def __init__(
        self,
        name: str,
        run: Callable[..., Any],
        params: list[click.Parameter],
        aliases: tuple[str, ...] = (),
        example: str = "",
        records: str = "run",
        common: list[click.Parameter] | None = None,
        takes_body: bool = False,
        help: str = "",
        why: Why = "",
        wire: Wire | None = None,
        local_help: Callable[[], str] = str,
    ) -> None:
        summary, _, rest = inspect.cleandoc(run.__doc__ or "").partition("\n")
        self.run = run
        self.module = run.__module__
        self.aliases = aliases
        self.example = example
        self.records = records
        self.takes_body = takes_body
        self.why = why
        self.wire = wire
        self.local_help = local_help
        self.common = {p.name for p in common or []}
        self.root_flags = self.common & _COMMON_NAMES  # documented in the root group's help
        super().__init__(
            name,
            params=[*params, *(common or []), _help_flag()],
            help="\n\n".join(part for part in (summary, rest.strip(), help) if part),
            short_help=summary.rstrip("."),
            add_help_option=False,
            context_settings={"allow_extra_args": True, "terminal_width": 100},
        )

    def format_usage(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the command's usage line to `formatter`."""
        formatter.write_usage(
            f"%{ctx.command_path}", " ".join([*self.collect_usage_pieces(ctx)[1:], "[FLAGS]"])
        )

    def format_help_text(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the command's description to `formatter`, with the part that depends on this installation."""
        super().format_help_text(ctx, formatter)
        if text := self.local_help():
            formatter.write_paragraph()
            with formatter.indentation():
                formatter.write_text(text)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the command's own flags, but not the common ones, and its example to `formatter`.

        A pointer to `%nats --help` stands for the common flags.
        """
        _write_flags(formatter, ctx, [p for p in self.params if p.name not in self.root_flags])
        if self.common:
            formatter.write_paragraph()
            formatter.write_text("For the flags common to all commands, see %nats --help")
        if self.example:
            with formatter.section("Example"):
                formatter.write_text(self.example)


def flag_help_rows(
    ctx: click.Context, params: list[click.Parameter]
) -> tuple[list[tuple[str, str]], list[str]]:
    """Return the (names, help) row of each visible flag, and separately the names of unsupported flags."""
    rows, unsupported = [], []
    for param in params:
        record = param.get_help_record(ctx) if isinstance(param, click.Option) else None
        if record is None:
            continue
        names = _NEGATED_FORM.sub("", record[0])
        if record[1].startswith("not possible"):
            unsupported.append(names.split(" ")[0].rstrip(","))
        else:
            rows.append((names, record[1]))
    return rows, unsupported


def _write_flags(formatter: click.HelpFormatter, ctx: click.Context, params: list[click.Parameter]) -> None:
    """Write the "Flags" section of the help to `formatter`, then a list of the unsupported CLI flags."""
    rows, unsupported = flag_help_rows(ctx, params)
    with formatter.section("Flags"):
        formatter.write_dl(rows)
    if unsupported:
        formatter.write_paragraph()
        formatter.write_text(f"nats CLI flags that are not supported yet: {', '.join(unsupported)}")


_NEGATED_FORM = re.compile(r" / --no-[\w-]+")


def load_command(group: Group, name: str) -> None:
    """Do nothing: a placeholder that run.py replaces with `catalogue.load_command`.

    That one loads the command `name` into `group`, or with an empty name all of its commands.
    """


class Group(click.Command):
    """A named group of commands and subgroups, which are found by name or alias and loaded on demand.

    `commands` and `walk` have only the built-in ones, so that generated files never list a plugin's.
    """

    def __init__(
        self,
        name: str,
        aliases: tuple[str, ...] = (),
        help: str = "",
        flags: bool = True,
        example: str = "",
        group_flags: Callable[[Any], Any] | None = None,
        why: Why = "",
        shared: Callable[[], list[click.Parameter]] = list,
    ) -> None:
        self.aliases = aliases
        self.why = why
        self.group_flags = group_flags
        self.shared = shared
        self.commands: dict[str, Verb | Group] = {}
        self.has_common_flags = flags
        self.parent_name = ""  # the parent group's name
        self.path = name  # the words that select it, e.g. "nats stream cluster"
        self.module = ""  # the module that declares it
        self.example = example
        super().__init__(
            name,
            params=[*(common_flags() if flags else []), *shared(), *self._make_group_flags(), _help_flag()],
            help=help,
            short_help=help.partition("\n")[0].rstrip("."),
            add_help_option=False,
            context_settings={
                "allow_extra_args": True,
                "allow_interspersed_args": False,
                "terminal_width": 100,
            },
        )

    def verb(
        self,
        name: str,
        *aliases: str,
        example: str = "",
        records: str = "run",
        takes_body: bool = False,
        help: str = "",
        why: Why = "",
        wire: Wire | None = None,
        local_help: Callable[[], str] = str,
    ) -> Callable[[F], F]:
        """Return a decorator that registers a function, with its click parameters, as a command of this
        group.

        The function's first parameter is the command's Context, and its docstring is the help.

        Parameters
        ----------
        records: how the tape records the command: "run", "fault", or "" for a read-only command.
        takes_body: whether it accepts a cell body, as `context.body`.
        help: text to append to the function's docstring.
        why: for `--explain`, a paragraph about what happens; by default the group's, or else the help.
        wire: for `--explain`, a function that returns the protocol lines that the command would send.
        local_help: returns more text for `--help`, which depends on the plugins and is not in the reference.
        """

        def declare(run: F) -> F:
            """Register `run` as a command, with the group's and the common flags, and return it.

            Also adds --quiet, and --json in a group with the common flags, and makes choices
            case-insensitive.
            """
            params: list[click.Parameter] = list(reversed(getattr(run, "__click_params__", [])))
            params += self._make_group_flags()
            shared = [*(common_flags() if self.has_common_flags else []), *self.shared()]
            taken = {o for p in params for o in (*p.opts, *p.secondary_opts)}
            shared = [p for p in shared if not taken & {*p.opts, *p.secondary_opts}]
            names = {p.name for p in params}
            for param in shared:
                if param.name in names:  # one of the command's arguments has the name of a common flag
                    param.name = f"{param.name}_flag"
            if self.has_common_flags and "--json" not in taken:
                params.append(
                    click.Option(["--json/--no-json"], default=False, help="show the result as JSON")
                )
            if "--quiet" not in taken:
                short = [] if "-q" in taken else ["-q"]
                params.append(
                    click.Option(["--quiet/--no-quiet", *short], default=False, help="suppress the output")
                )
            for param in params:
                if isinstance(param.type, click.Choice):
                    param.type.case_sensitive = False  # output tables capitalise the choices
            self.commands[name] = Verb(
                name, run, params, aliases, example, records, shared, takes_body, help, why or self.why, wire,
                local_help,
            )  # fmt: skip
            return run

        return declare

    def mirror(self, name: str, original: Verb | Group | None, example: str) -> None:
        """Offer another group's command in this group too, under `name` and with its own example."""
        assert isinstance(original, Verb)
        command = self.commands[name] = copy.copy(original)
        command.name, command.aliases, command.example = name, (), example

    def group(
        self,
        name: str,
        *aliases: str,
        help: str,
        group_flags: Callable[[Any], Any] | None = None,
        why: Why = "",
        shared: Callable[[], list[click.Parameter]] | None = None,
    ) -> Group:
        """Create a subgroup, register it in this group, and return it.

        Parameters
        ----------
        group_flags: a decorator that adds flags. Each command of the subgroup gets them as its own, and they
            may also precede the command's name.
        shared: returns further flags, which the commands read from their Context like the common flags.
        why: the `--explain` paragraph for those of its commands that have none.
        """
        subgroup = self.commands[name] = Group(
            name,
            aliases,
            help,
            self.has_common_flags,
            group_flags=group_flags,
            why=why,
            shared=shared or self.shared,
        )
        subgroup.parent_name = self.name or ""
        subgroup.path = f"{self.path} {name}"
        subgroup.module = sys._getframe(1).f_globals["__name__"]
        return subgroup

    def _make_group_flags(self) -> list[click.Parameter]:
        """Return new instances of the flags that `group_flags` declares; [] if there is no such decorator."""
        if self.group_flags is None:
            return []

        def dummy() -> None:
            pass

        return list(reversed(getattr(self.group_flags(dummy), "__click_params__", [])))

    def find(self, name: str) -> Verb | Group | None:
        """Return the command or subgroup with this name or alias, importing it if necessary; else None."""
        if self is NATSLAB and name in plugins.LATER_COMMANDS and plugins.COMMANDS.find(name):
            return cast(Verb, plugins.COMMANDS.find(name))
        name = name.removeprefix(plugins.BUILTIN_PREFIX) if self is NATSLAB else name
        if self.find_loaded(name) is None:
            load_command(self, name)
        if (command := self.find_loaded(name)) is None:
            return plugins.COMMANDS.find(name) if self is NATSLAB else None
        # Another thread may be halfway through the module that has declared it.
        importlib.import_module(command.module)
        return command

    def find_loaded(self, name: str) -> Verb | Group | None:
        """Return the already imported command or subgroup with this name or alias, or None."""
        commands = self.commands.copy()  # another thread may be adding to them
        return commands.get(name) or next((c for c in commands.values() if name in c.aliases), None)

    def names(self) -> list[str]:
        """Return the names and aliases of the group's commands and subgroups, without importing them."""
        if self is JS:  # which borrows its commands, and so is not in the index
            load_command(self, "")
        added = plugins.COMMANDS.load_all() if self is NATSLAB else {}
        loaded = (self.commands | added).values()
        names = [name for each in loaded for name in (each.name or "", *each.aliases)]
        return sorted({*list_builtin_names(self.path), *names})

    def list_all(self) -> dict[str, Verb | Group]:
        """Load and return the group's commands and subgroups in help order; added commands come last."""
        load_command(self, "")
        return self.commands | (plugins.COMMANDS.load_all() if self is NATSLAB else {})

    def walk(self, path: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Verb]]:
        """Load and yield (path of names, command) for every command in the group and its subgroups."""
        load_command(self, "")
        for name, command in self.commands.items():
            if isinstance(command, Group):
                yield from command.walk((*path, name))
            else:
                yield (*path, name), command

    def format_usage(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the group's usage line to `formatter`."""
        formatter.write_usage(f"%{ctx.command_path}", "COMMAND …")

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the group's commands, a root group's flags, and any example to `formatter`."""
        with formatter.section("Commands"):
            formatter.write_dl(
                [(", ".join((n, *c.aliases)), c.short_help or "") for n, c in self.list_all().items()]
            )
        if self is NATSLAB and (broken := plugins.describe_broken_plugins()):
            formatter.write_paragraph()
            formatter.write_text(broken)
        if self.name in ROOTS:
            _write_flags(formatter, ctx, self.params)
        if self.example:
            with formatter.section("Example"):
                formatter.write_text(self.example)


NATS = Group(
    "nats",
    help="Run nats CLI commands on this notebook's lab.",
    example='%nats pub orders.new "hello"',
)
NATSLAB = Group("natslab", help="Manage this notebook's lab.", flags=False, example="%natslab up")
JS = Group(
    "js",
    help="Run JetStream commands. %js is a shorthand: %js stream ls is the same as %nats stream ls.",
    example="%js stream add ORDERS --subjects 'orders.>'",
)
ROOTS = {"nats": NATS, "natslab": NATSLAB, "js": JS}

#: The groups of `%js`, and how many name arguments `add` takes in each.
JETSTREAM_GROUPS = {"stream": 1, "consumer": 2, "kv": 1, "object": 1, "counter": 0}


class Parsed:
    """A parsed command line: the command, its own `values`, and the values of the `common` flags.

    If help was requested, `verb` is None and `help` has the text.
    """

    def __init__(
        self, root: Group, path: str, verb: Verb | None, values: dict[str, Any], common: dict[str, Any]
    ) -> None:
        self.root = root
        self.path = path
        self.verb = verb
        self.values = values
        self.common = common
        self.explicit: frozenset[str] = frozenset()  # the flags and arguments that the user typed
        self.notes: list[str] = []
        self.help = ""
        self.incomplete = False  # a group without a command; the help lists its commands
        self.expanded = ""  # the command with {=expr} filled in; "" if it has none
        self.is_described = False  # its body also has the name, as below `%%js stream`

    @property
    def is_offline(self) -> bool:
        """Whether it is a nats command that, as typed, neither connects nor saves a login."""
        if self.verb is None or self.root is NATSLAB:
            return False
        if inspect.iscoroutinefunction(self.verb.run):  # only a coroutine can connect
            return bool(self.values.get("archive") or self.values.get("validate"))
        return self.path not in ("nats context add", "nats context copy")


_PROMPT = re.compile(r"^\s*(?:[$❯]\s+)?")  # a shell prompt that was pasted along


def parse_command(
    line: str, names: Mapping[str, Any] | None = None, python: bool = True, has_body: bool = False
) -> Parsed:
    """Parse a command line and return what it means, without running it. Raises CommandError.

    With `python`, each `{=expr}` is evaluated with `names`, by default the notebook's variables. `has_body`
    says that a cell body follows, in which case `stream [NAME]` means `stream add [NAME]`. For `--help`, or
    a group without a command, the result has the help text and no `verb`. A trailing `;` sets --quiet.
    """
    line, quiet = shell.strip_semicolon(_PROMPT.sub("", line))
    for prefix in ("%%", "%"):
        line = line.removeprefix(prefix)
    args = shell.split(line)
    root = NATS
    if args and args[0] in ROOTS:
        root, args = ROOTS[args[0]], args[1:]
    if root is NATS and args[:1] == ["js"]:
        root, args = JS, args[1:]
    if root is NATSLAB and args[:1] in (["explain"], ["search"]):  # a pasted protocol error is not a flag
        args = [f" {arg}" if arg.startswith("-ERR") else arg for arg in args]
    expanded, notes = "", []
    if python:
        raw_args, args = args, [shell.interpolate(arg, names) for arg in args]
        if args != raw_args:
            expanded = " ".join([root.name or "", *map(shell.shell_quote, args)])
        notes = shell.bare_variable_notes(raw_args, current_session().variables() if names is None else names)
    try:
        parsed = _parse_args(root, args, has_body)
        parsed.expanded = expanded
        parsed.notes += notes
        parsed.common["quiet"] = quiet or parsed.common["quiet"]
        return parsed
    except HelpRequested as request:
        if has_body and request.lacks_command:
            raise _unused_body_error(request.ctx) from None
        help_only = Parsed(root, request.ctx.command_path, None, {}, {})
        help_only.help = request.ctx.get_help()
        help_only.incomplete = request.lacks_command and request.ctx.command is not root
        return help_only
    except CommandError as e:
        raise _add_shell_hint(args, e) from None
    except (click.ClickException, click.Abort, click.exceptions.Exit) as e:
        raise _add_shell_hint(args, _translate_click_error(root, e, args)) from None


def _count_omitted_names(group: Group, args: list[str]) -> int | None:
    """Return how many of `add`'s names are not in a group's arguments; None unless a body implies `add`."""
    add = group.find("add") if group.parent_name in ("nats", "js") else None
    if not (isinstance(add, Verb) and add.takes_body):
        return None
    names = list(itertools.takewhile(lambda arg: not arg.startswith("-"), args))
    valued = {flag for p in add.params if isinstance(p, click.Option) and not p.is_flag for flag in p.opts}
    words = [arg for before, arg in zip(["", *args], args, strict=False) if before not in valued]
    if any(group.find(arg) or arg in ("help", "--help", "-h") for arg in names[:1] or words):
        return None
    omitted = JETSTREAM_GROUPS[group.name or ""] - len(names)
    return omitted if omitted >= 0 else None


def _unused_body_error(ctx: click.Context) -> CommandError:
    """Return the error for a cell body below a group without a command."""
    group = cast(Group, ctx.command)
    if ctx.parent is None:
        hint = "Put the command on the first line. For one command on each line, begin with: %%nats script"
    elif verbs := [" ".join(path) for path, verb in group.walk() if verb.takes_body]:
        hint = f"Add a command that takes one: {', '.join(verbs)}."
    else:
        hint = f"None of its commands takes one. To list them, run: %{ctx.command_path} --help"
    return CommandError(f"`{ctx.command_path}` needs a command, so the cell body was not used.", hint)


def _add_shell_hint(args: list[str], error: CommandError) -> CommandError:
    """Return a new error that blames a shell operator, such as `|`, if `args` has one; else `error`."""
    operator = shell.find_shell_operator(args)
    if not operator:
        return error
    return CommandError(
        f"{error.what} The command is not run by a shell, so {operator} has no special meaning.",
        shell.shell_operator_hint(operator),
        operator,
    )


def _parse_args(root: Group, args: list[str], has_body: bool) -> Parsed:
    """Follow `args` from `root` to a command, parse its flags and arguments, and return the Parsed.

    Raises HelpRequested, CommandError or one of click's errors.
    """
    command: Verb | Group = root
    ctx: click.Context | None = None
    rest = args
    contexts: list[click.Context] = []
    omitted_names, filler = None, list[str]()
    while True:
        if has_body and isinstance(command, Group):
            omitted_names = _count_omitted_names(command, rest)
            if omitted_names is not None:
                # As in the nats CLI, a bucket's name is required. An empty one leaves it to the body.
                filler = [""] * omitted_names if command.name in ("kv", "object") else []
                rest = ["add", *rest, *filler]
        if isinstance(command, Group) and rest and not rest[0].startswith("-"):
            # No flag precedes the next name, so this group has nothing to parse.
            ctx = click.Context(command, parent=ctx, info_name=command.name, **command.context_settings)
        else:
            ctx = command.make_context(command.name or "", rest, parent=ctx)
            contexts.append(ctx)
            rest = ctx.args
        if isinstance(command, Verb):
            break
        if not rest:
            raise HelpRequested(ctx, lacks_command=True)
        if rest[0] == "help":
            raise HelpRequested(_help_context(command, ctx, rest[1:]))
        child = command.find(rest[0])
        if child is None:
            raise _unknown_command_error(command, rest[0])
        command, rest = child, rest[1:]
    if rest and rest != filler:
        raise _extra_args_error(command, ctx, rest)
    values = dict(ctx.params)
    shared: dict[str, Any] = {}
    for level in contexts[:-1]:
        given_earlier = (
            n for n in level.params if n in values and _was_given(level, n) and not _was_given(ctx, n)
        )
        values |= {n: level.params[n] for n in given_earlier}
    for level in contexts:
        for param in level.command.params:
            name = param.name or ""
            if name not in _COMMON_NAMES | command.common or (level is ctx and name not in command.common):
                continue
            if name not in shared or _was_given(level, name):
                shared[name] = level.params.get(name)
    for name in command.common:
        values.pop(name or "", None)
    shared["json"] = values.pop("json", False) if "json" in values else False
    shared["quiet"] = values.pop("quiet", False) if "quiet" in values else False
    parsed = Parsed(root, ctx.command_path, command, values, shared)
    parsed.explicit = frozenset(n for level in contexts for n in level.params if _was_given(level, n))
    parsed.is_described = bool(omitted_names)
    full_name = parsed.path.partition(" ")[2]
    offline_flags = command.root_flags if parsed.is_offline else ()
    parsed.notes += describe_unused_flags(
        full_name, command.params, shared | values, parsed.explicit, offline_flags
    )
    return parsed


def _was_given(ctx: click.Context, name: str) -> bool:
    """Return whether the user typed the parameter `name` at this level, rather than leaving its default."""
    return ctx.get_parameter_source(name) is click.core.ParameterSource.COMMANDLINE


_COMMON_NAMES = {p.name or "" for p in common_flags()}


def _help_context(command: Verb | Group, ctx: click.Context, path: list[str]) -> click.Context:
    """Return the click context of the command at `path` below `command`, for `help NAME…`.

    Raises CommandError for an unknown name.
    """
    for name in path:
        if not isinstance(command, Group):
            break
        child = command.find(name)
        if child is None:
            raise _unknown_command_error(command, name)
        command = child
        ctx = click.Context(
            command, parent=ctx, info_name=command.name, terminal_width=100, resilient_parsing=True
        )
    return ctx


def _unknown_command_error(group: Group, name: str) -> CommandError:
    """Return the error for a command that `group` does not have, with the best available suggestion."""
    left_out = {alias: hint for names, hint in LEFT_OUT.get(group.name or "", {}).items() for alias in names}
    if name in left_out:
        return CommandError(f"natslab does not support `{group.path} {name}`.", left_out[name], name)
    if group is NATSLAB and name == "isolate":
        return CommandError(
            "natslab has no command 'isolate'.",
            "To cut all of a server's links, run: %natslab cut --isolate n1",
            name,
        )
    other_root = NATSLAB if group is NATS else NATS
    if name in other_root.names():
        return CommandError(
            f"{group.path} has no command {_short_repr(name)}.",
            f"Did you mean %{other_root.name} {name}?",
            name,
        )
    if group is NATS and isinstance(streams := NATS.find("stream"), Group) and streams.find(name):
        return CommandError(
            f"{group.path} has no command {_short_repr(name)}.",
            f"Name the kind of object first, as in: %nats stream {name}",
            name,
        )
    # Short aliases are similar to almost anything, so do not suggest them.
    candidates = [n for n in group.names() if len(n) > 2 or ((found := group.find(n)) and found.name == n)]
    hint = (
        did_you_mean(name, [*candidates, "help"], 0.65) or f"To list the commands, run: %{group.path} --help"
    )
    if group is NATSLAB:
        hint = f"{plugins.describe_broken_plugins()} {hint}".lstrip()
    return CommandError(f"{group.path} has no command {_short_repr(name)}.", hint, name)


def _short_repr(text: str) -> str:
    """Return the repr of the text, cut to 60 characters with an ellipsis."""
    return repr(text if len(text) <= 60 else text[:59] + "…")


def _extra_args_error(command: Verb, ctx: click.Context, rest: list[str]) -> CommandError:
    """Return the error for the surplus arguments `rest`, with a hint at the most likely mistake."""
    extra = " ".join(rest)
    message = f"Unexpected argument{'s' if len(rest) > 1 else ''} {_short_repr(extra)} for {command.name}."
    payload = next((v for k, v in ctx.params.items() if k in ("body", "payload") and isinstance(v, str)), "")
    texts = (*(v for v in ctx.params.values() if isinstance(v, str)), *rest)
    # word processors turn -- into these
    if dashed := next((text for text in texts if text[:1] in ("–", "—")), ""):
        return CommandError(
            message, f"Start the flag with two hyphens, as in --{dashed.lstrip('–—-')[:20]}", rest[0]
        )
    has_unit_flag = any(
        p.type.name in ("duration", "size") and _was_given(ctx, p.name or "") for p in command.params
    )
    if has_unit_flag and rest[0].isalpha() and (parse_seconds(f"1{rest[0]}") or parse_size(f"1{rest[0]}")):
        return CommandError(
            message, f"Write the number and its unit without a space, as in 10{rest[0]}", rest[0]
        )
    if lost_json_quotes(" ".join([payload, *rest])):
        return CommandError(message, LOST_QUOTES_HINT, rest[0])
    if command.name in ("kill", "freeze", "thaw", "restart", "ldm", "remove", "upgrade"):
        return CommandError(
            message,
            f"Specify one server per command, for example: %natslab {command.name} {rest[0]}",
            rest[0],
        )
    if command.name == "term":
        return CommandError(
            message,
            f"Use the --reason flag to give a reason, for example: --reason {_short_repr(extra)}",
            rest[0],
        )
    if payload:
        return CommandError(
            message, "If an argument contains spaces, put it in quotes, 'like this'.", rest[0]
        )
    return CommandError(message, f"For usage, run: %{ctx.command_path} --help", rest[0])


LOST_QUOTES_HINT = (
    "Wrap JSON in single quotes to keep its double quotes, as in '{\"id\": 1}', or put it in the cell "
    "body of %%nats pub SUBJECT"
)
_UNQUOTED_JSON = re.compile(r"^\s*[\[{]+\s*[A-Za-z_][\w-]*\s*:")


def lost_json_quotes(text: str) -> bool:
    """Return whether the text looks like JSON whose double quotes were removed by shell splitting."""
    return _UNQUOTED_JSON.match(text) is not None


def _translate_click_error(root: Group, error: Exception, args: list[str]) -> CommandError:
    """Return a CommandError with a message and a hint for one of click's parsing errors."""
    ctx = getattr(error, "ctx", None)
    command = ctx.command if ctx is not None else root
    name = command.name or ""
    path = ctx.command_path if ctx is not None else name
    hint = f"For usage, run: %{path} --help"
    if isinstance(error, click.NoSuchOption):
        option = error.option_name
        add_command = ctx.parent.command.find("add") if ctx and ctx.parent and name == "edit" else None
        if add_command is not None and any(option in p.opts for p in add_command.params):
            return CommandError(
                f"{option} can only be set when the resource is created.",
                "To use a different value, create a new resource. For details, run: "
                f"%{path.removesuffix('edit')}add --help",
                option,
            )
        suggestions = _suggest_flag(command, option)
        if root is NATSLAB and option in _CONNECTION_FLAGS:
            return CommandError(
                f"{name} does not accept {option}, because %natslab commands work only with the lab's own "
                "servers.",
                f"To use another server, pass the flag to a %nats command, for example: %nats {option} … rtt",
                option,
            )
        if suggestions:
            hint = f"Did you mean {suggestions[0]}?"
        elif isinstance(command, Verb) and any(p.name in ("body", "payload") for p in command.params):
            hint = f"Put -- before text that starts with a hyphen: %{path} … -- {option[:20]}"
        return CommandError(f"Unknown flag {_short_repr(option)} for {name}.", hint, option)
    if isinstance(error, click.MissingParameter):
        param = error.param
        param_name = param.name if param is not None else "an argument"
        if isinstance(command, Verb) and command.example:
            hint = f"For example: {command.example}"
        if isinstance(param, click.Option):
            return CommandError(f"{name} requires the {max(param.opts, key=len)} flag.", hint)
        article = "an" if param_name and param_name[0] in "aeiou" else "a"
        return CommandError(f"{name} needs {article} {param_name}.", hint)
    if isinstance(error, click.BadParameter):
        param = error.param
        flag = ""
        if isinstance(param, click.Option):
            flag = max(param.opts, key=len)
        elif param is not None:
            flag = param.name or ""
        return CommandError(
            f"{flag}: {_as_sentence(error.message)}", hint, _offending_arg(error, param, args)
        )
    if isinstance(error, click.BadOptionUsage):  # click does not attach the command to it
        requirement = "needs" if "requires" in error.message else "takes no"
        command_path = " ".join([root.name or "", *_command_names(root, args)])
        return CommandError(
            f"{error.option_name} {requirement} {'a ' if requirement == 'needs' else ''}value.",
            f"For usage, run: %{command_path} --help",
            error.option_name,
        )
    if isinstance(error, click.ClickException):
        return CommandError(f"{name}: {_as_sentence(error.message)}", hint)
    return CommandError(f"The arguments {_short_repr(' '.join(args))} cannot be parsed.", hint)


def _command_names(root: Group, args: list[str]) -> list[str]:
    """Return the leading `args` that name groups and a command below `root`, as they were typed."""
    node: Verb | Group | None = root
    names = []
    for arg in args:
        node = node.find(arg) if isinstance(node, Group) else None
        if node is None:
            break
        names.append(arg)
    return names


def _offending_arg(error: click.BadParameter, param: click.Parameter | None, args: list[str]) -> str:
    """Return the argument that a BadParameter is about: the value it quotes, else its flag, else ""."""
    quoted_args = [arg for arg in args if repr(arg) in error.message]
    if quoted_args:
        return quoted_args[-1]
    flags = param.opts if isinstance(param, click.Option) else []
    return next((w for w in reversed(args) if w.partition("=")[0] in flags), "")


def _suggest_flag(command: click.Command, option: str) -> list[str]:
    """Return, in a list, the flag most similar to the unknown `option`, or []. Own flags are preferred."""
    own_params = [p for p in command.params if not isinstance(command, Verb) or p.name not in command.common]
    if option in _SERVER_COUNT_GUESSES and any("--servers" in p.opts for p in own_params):
        return ["--servers"]
    for params, cutoff in ((own_params, 0.7), (command.params, 0.8)):
        flags = [o for p in params for o in (*p.opts, *p.secondary_opts)]
        if not option.startswith("--"):
            return [o for o in flags if o == option.swapcase()]
        if best := closest(option, [o for o in flags if len(o) > 4], cutoff):
            return [best]
    return []


#: What newcomers type for --servers, although it is spelled quite differently.
_SERVER_COUNT_GUESSES = (
    "--nodes",
    "--node",
    "--size",
    "--cluster-size",
    "--replicas",
    "--count",
    "--peers",
    "-n",
)
#: The nats CLI's flags that choose the server and the credentials.
_CONNECTION_FLAGS = ("--server", "-s", "--context", "--creds", "--user", "--password", "--token", "--nkey")


def _as_sentence(text: str) -> str:
    """Return the text on one line, cut to 200 characters, and ending in punctuation."""
    text = " ".join(text.split())
    text = text if len(text) <= 200 else text[:199] + "…"
    return text if text.endswith((".", "?", "!", "…")) else text + "."


def refuse(message: str, hint: str) -> NoReturn:
    """Raise CommandError with this message and hint, for a request that is invalid or unsupported."""
    raise CommandError(message, hint)
