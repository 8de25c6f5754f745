"""The `natslab` program and its commands: lab, run, export, test, doctor, nats and others."""

from __future__ import annotations

import os
import re
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from natslab import __version__
from natslab._patches import lazy_aiohttp, lazy_imports
from natslab._system.terminal import detect_closed_pipe, is_root, prepare_output
from natslab._util import plugins
from natslab._util.escaping import escape_controls, escape_line
from natslab.cli.export import default_output, export, force_option, run
from natslab.cli.handout import handout
from natslab.cli.work import choose_folder, folder_option, work
from natslab.course.authoring import commands as authoring
from natslab.errors import Cancelled, CommandError, NatslabError, render

if TYPE_CHECKING:
    from click.shell_completion import CompletionItem, ShellComplete

# Leaves all arguments to natslab's own parser, including a `--` after the first.
_PASS_THROUGH = {"ignore_unknown_options": True, "allow_interspersed_args": False}

# JupyterLab defaults, which the user's own settings override.
_SETTINGS = {"@jupyterlab/apputils-extension:notification": {"fetchNews": "false", "checkForUpdates": False}}


class MainGroup(click.Group):
    """The top-level command group; it prints errors as a problem and a hint, never as a traceback."""

    def main(self, *args: Any, **kwargs: Any) -> Any:
        """Run the program, or print completions if a shell asks for them."""
        if "_NATSLAB_COMPLETE" in os.environ:
            from natslab.cli import shell_scripts

            shell_scripts.register()
        # Windows' shells leave wildcards to the program, but only in file names are they not NATS's own.
        parameters = self.commands.get("".join(sys.argv[1:2]), self).params
        takes_files = any(each.nargs == -1 and isinstance(each.type, click.Path) for each in parameters)
        takes_files |= sys.argv[1:2] == ["explain"]  # its text may name log files
        return super().main(*args, **{"windows_expand_args": takes_files, **kwargs})

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Return the built-in or added command with this name, or None; only the latter loads the plugins."""
        is_replaced = cmd_name in plugins.LATER_COMMANDS and plugins.COMMANDS.find(cmd_name)
        builtin = super().get_command(ctx, cmd_name.removeprefix(plugins.BUILTIN_PREFIX))
        if builtin is not None and not is_replaced:
            return builtin
        added = plugins.COMMANDS.find(cmd_name)
        return None if added is None else _forward_added(cmd_name, added.short_help)

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of the built-in commands, and then those of the added ones."""
        return list(dict.fromkeys([*super().list_commands(ctx), *plugins.COMMANDS.load_all()]))

    def resolve_command(self, ctx: click.Context, args: list[str]) -> Any:
        """Return click's (name, command, arguments); for an unknown name, also name any broken plugin."""
        try:
            return super().resolve_command(ctx, args)
        except click.UsageError:
            _warn_of_broken_plugins()
            raise

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """End the help with the names of any broken plugins."""
        if broken := plugins.describe_broken_plugins():
            formatter.write_paragraph()
            formatter.write_text(broken.replace("%natslab", "natslab"))

    def invoke(self, ctx: click.Context) -> Any:
        """Run the command; print a natslab or OS error and exit with 1, or exit with 130 on an interrupt."""
        try:
            return super().invoke(ctx)
        except NatslabError as e:
            for text in render(e):
                click.echo(text, err=True)
            ctx.exit(1)
        except BrokenPipeError:
            raise  # click ends quietly
        except OSError as e:  # a full disk under a temporary folder, for example
            prefix = f"{escape_line(str(e.filename))}: " if e.filename else ""
            click.echo(f"{prefix}{e.strerror or e}.\nCheck the free disk space and permissions.", err=True)
            ctx.exit(1)
        except (Cancelled, KeyboardInterrupt):
            ctx.exit(130)


def _warn_of_broken_plugins() -> None:
    """Print to standard error why each broken plugin could not be loaded."""
    for failure in plugins.list_broken_plugins():
        click.echo(failure.message, err=True)


@click.group(cls=MainGroup, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(__version__, prog_name="natslab")
def main() -> None:
    """Learn NATS by running real servers in a notebook, with live visualisations."""
    lazy_aiohttp.install()
    lazy_imports.skip_iri_validation()
    prepare_output()
    detect_closed_pipe()


def _require_module(name: str, label: str, extra: str) -> None:
    """Raise CommandError, naming the pip `extra` to install, if the module `name` is missing."""
    import importlib.util

    from natslab._util.missing_packages import suggest_extra

    if importlib.util.find_spec(name) is None:
        raise CommandError(f"{label} is not installed.", suggest_extra(extra))


# --- lab -----------------------------------------------------------------------------------------


@main.command(context_settings={"ignore_unknown_options": True})
@click.option("--folder", type=click.Path(path_type=Path, file_okay=False), default=Path("natslab-lessons"),
              show_default=True, help="Folder for your copies of the lessons.")  # fmt: skip
@click.option("--browser/--no-browser", default=True, help="Open a browser.")
@click.argument("jupyter", nargs=-1, type=click.UNPROCESSED)
def lab(folder: Path, browser: bool, jupyter: tuple[str, ...]) -> None:
    """Open the playground and the course in JupyterLab, with your own copies of the lessons.

    It opens on the course if you have begun it, or if a teacher chose lessons without the playground.
    Any other options are passed to JupyterLab.
    """
    import json
    import signal
    import subprocess
    import tempfile

    from jupyter_core.paths import jupyter_runtime_dir

    from natslab._util.files import write_atomic
    from natslab.course.authoring.kernels import jupyter_server_config
    from natslab.course.lessons.lessons import describe_outdated, holds_originals, lay_out, shipped

    _require_module("jupyterlab", "JupyterLab", "lab")
    folder = folder.expanduser().absolute()
    problems: list[str] = []
    if holds_originals(folder):
        kept = []
        click.echo(
            escape_line(f"{folder} holds natslab's original lessons, which are opened as they are. ")
            + "To take the course in your own copies, run: natslab lab --folder NEW-FOLDER"
        )
    else:
        kept = lay_out(shipped(), folder, problems)
    for name in kept:
        click.echo(f"Kept your modified copy: {name}")
    for line in describe_outdated(folder, kept):
        click.echo(escape_line(line))
    for problem in problems:
        click.echo(escape_line(problem), err=True)
    # Without -P, a learner's queue.py in that folder would replace Python's own module.
    command = [sys.executable, "-P", "-m", "natslab.cli.jupyterlab", f"--ServerApp.root_dir={folder}",
               "--LabApp.check_for_updates_class=jupyterlab.NeverCheckForUpdate"]  # fmt: skip
    if not any(option.startswith("--LabApp.default_url") for option in jupyter):  # Jupyter refuses a second
        command.append("--LabApp.default_url=/natslab/start")
    if not browser:
        command.append("--no-browser")
    if is_root():
        command.append("--allow-root")  # as in a container; the server still requires its token
    with tempfile.TemporaryDirectory(prefix="natslab-") as config:
        defaults = Path(config) / "labconfig" / "default_setting_overrides.json"
        defaults.parent.mkdir()
        write_atomic(defaults, json.dumps(_SETTINGS))
        # It serves the first page.
        extensions = {"jpserver_extensions": {"natslab.course.server_extension": True}}
        server_config = {**jupyter_server_config(Path(jupyter_runtime_dir())), "ServerApp": extensions}
        write_atomic(Path(config) / "jupyter_server_config.json", json.dumps(server_config))
        path = os.pathsep.join(p for p in (config, os.environ.get("JUPYTER_CONFIG_PATH", "")) if p)
        process = subprocess.Popen(
            [*command, *jupyter], cwd=folder, env={**os.environ, "JUPYTER_CONFIG_PATH": path}
        )
        # JupyterLab asks for confirmation on Ctrl-C, so it decides when to exit.
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        signal.signal(signal.SIGTERM, lambda *_: process.terminate())
        code = process.wait()
    sys.exit(max(code, 0))


for _command in authoring.COMMANDS:
    main.add_command(_command)
main.add_command(handout)
main.add_command(work)
main.add_command(run)
main.add_command(export)


@main.command(context_settings={"ignore_unknown_options": True})
@click.argument("question", nargs=-1, required=True)
@click.option(
    "--limit", type=click.IntRange(1, 100), default=5, show_default=True, help="Number of lessons to list."
)
@click.option("--json", "as_json", is_flag=True, help="Print the results as a JSON list, the best first.")
@folder_option
def search(question: tuple[str, ...], limit: int, as_json: bool, folder: Path | None) -> None:
    """Find the lessons that answer a question, or that explain a term or an error message.

    Without a folder of lessons, all of natslab's lessons are searched.
    """
    from natslab.course.commands.search import find_lessons

    if folder and not os.path.isdir(choose_folder(folder)):
        raise CommandError(f"{folder} is not a folder.", "Specify a folder of lessons, or omit --folder.")
    problems: list[str] = []
    result = find_lessons(" ".join(question), choose_folder(folder), limit, problems)
    result.show(as_json=as_json)
    click.echo(result.terminal())
    for problem in problems:
        click.echo(escape_line(problem), err=True)


@main.command(context_settings={"ignore_unknown_options": True}, add_help_option=False)
@click.argument("text", nargs=-1)
@click.option(
    "--all", "is_complete", is_flag=True, help="Explain everything in a log, not only the first problems."
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.help_option("--help")  # not -h, which a pasted "-ERR 'Authorization Violation'" would contain
def explain(text: tuple[str, ...], is_complete: bool, as_json: bool) -> None:
    """Explain an error message, a JetStream error code, or the problems in log files.

    Put a message in quotes. Files may be compressed, and - stands for standard input. The exit status is 1 if
    the text is not recognised or a file cannot be read.
    """
    from natslab.commands.diagnose.explain import STDIN, explain_words

    if text == ("-h",):
        return click.echo(click.get_current_context().get_help())
    if flag := next((word for word in text if re.fullmatch(r"--[a-z][\w=-]*", word)), None):
        raise click.NoSuchOption(flag)
    words = text or (STDIN,) * (sys.stdin is not None and not sys.stdin.isatty())
    problems: list[str] = []
    result = explain_words(words, choose_folder(None), problems, is_complete=is_complete)
    result.show(as_json=as_json)
    click.echo(repr(result) if as_json else result.terminal())
    for problem in problems:
        click.echo(escape_line(problem), err=True)
    sys.exit(result.exit_status or bool(problems))


# --- test ----------------------------------------------------------------------------------------


@main.command()
@click.argument("notebooks", nargs=-1, type=click.Path(path_type=Path))
@click.option(
    "--timeout", type=int, default=60, show_default=True, help="Time limit for each cell, in seconds."
)
@click.option(
    "--jobs",
    type=click.IntRange(1, 16),
    default=1,
    show_default=True,
    metavar="N",
    help="Number of notebooks to run in parallel.",
)
@click.option(
    "--junit",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    help="Also write the results as JUnit XML.",
)
@force_option
@click.option("--verbose", "-v", is_flag=True, help="Print a line for each cell.")
@click.option("--retry", is_flag=True, help="Rerun each failed notebook once, on its own.")
def test(
    notebooks: tuple[Path, ...],
    timeout: int,
    jobs: int,
    junit: Path | None,
    force: bool,
    verbose: bool,
    retry: bool,
) -> None:
    """Run notebooks as tests, and compare each cell's output with its stored output.

    If no notebook is specified, all lessons are tested. A notebook without any stored output is checked only
    for errors. In lessons that you wrote, each task is also tested without a solution and with each of the
    wrong solutions that you provided.
    """
    _require_module("nbval", "nbval", "ci")
    from natslab.course.authoring.nbval_runner import run_notebook_tests

    sys.exit(run_notebook_tests(notebooks, timeout, jobs, junit, verbose, retry, force))


# --- after a lesson --------------------------------------------------------------------------------


@main.command()
@click.argument("folders", nargs=-1, required=True, type=click.Path(path_type=Path, readable=False))
def progress(folders: tuple[Path, ...]) -> None:
    """Show each learner's progress on predictions and tasks, and the questions on which learners disagreed.

    Pass one folder of lessons per learner, or the zip files from "Download my work".
    """
    from natslab._util.escaping import one_line
    from natslab.course.commands.roster_report import format_report
    from natslab.course.lessons import roster

    learners = roster.read_roster(folders)
    click.echo(escape_controls(format_report(learners)))
    for problem in learners.partly_read + learners.unread:
        click.echo(one_line(problem, 999), err=True)
    if learners.unread:
        raise CommandError(
            "Some files could not be read, so the report above is incomplete. Ask the learners for new "
            "copies of those files."
        )


@main.command()
@click.argument("lessons", nargs=-1, type=click.Path(path_type=Path))
@click.option("-o", "--output", type=click.Path(path_type=Path, dir_okay=False),
              help="File to write (.html or .md).  [default: summary.html]")  # fmt: skip
@force_option
def summary(lessons: tuple[Path, ...], output: Path | None, force: bool) -> None:
    """Build a single reference sheet from the terminal commands listed in the lessons.

    Specify lesson numbers, notebooks or a folder. By default, all lessons are included.
    """
    from natslab._util.text import pluralize
    from natslab.course.lessons.lessons import find_notebook, in_course_order, shipped
    from natslab.course.lessons.summary import write_summary

    chosen = []
    for lesson in lessons or (shipped(),):
        numbered = [
            path for path in sorted(shipped().glob("*.ipynb")) if path.name[:2] == str(lesson).zfill(2)
        ]
        chosen += (
            [
                lesson / name
                for name in in_course_order(path.name for path in lesson.glob("[0-9][0-9]-*.ipynb"))
            ]
            if lesson.is_dir()
            else numbered or [find_notebook(lesson)]
        )
    problems: list[str] = []
    output = output or default_output("summary.html", force)
    click.echo(f"{pluralize(write_summary(chosen, output, problems, force), 'lesson')} → {output}")
    authoring.fail_with(problems)


# --- doctor and nats -------------------------------------------------------------------------------


@main.command(context_settings={"ignore_unknown_options": True}, add_help_option=False)
@click.argument("words", nargs=-1, type=click.UNPROCESSED)
def doctor(words: tuple[str, ...]) -> None:
    """Check this machine's setup, or diagnose a NATS system specified by its URL or context name."""
    if words:
        from natslab.cli import nats_command

        nats_command.main(["natslab", "doctor", *words])
    from natslab.commands.common.results import format_table
    from natslab.commands.doctor import check_requirements

    checks = check_requirements()
    click.echo(format_table(["What", "Verdict", "Detail"], [[c.name, c.verdict, c.detail] for c in checks]))
    _warn_of_broken_plugins()
    missing = [c.name for c in checks if c.essential and not c.ok]
    if missing:
        raise NatslabError(
            f"Some requirements are not met: {', '.join(missing)}.",
            "See the table above for how to fix them.",
        )
    click.echo("\nEverything that natslab needs is available.")


@main.command(context_settings={"ignore_unknown_options": True}, add_help_option=False)
@click.argument("words", nargs=-1, type=click.UNPROCESSED)
def metrics(words: tuple[str, ...]) -> None:
    """Show or serve Prometheus metrics for a NATS system. Use --rules to show the alerting rules."""
    from natslab.cli import nats_command

    nats_command.main(["natslab", "metrics", *words])


@main.command("plugins", context_settings=_PASS_THROUGH, add_help_option=False)
@click.argument("words", nargs=-1, type=click.UNPROCESSED)
def list_plugins(words: tuple[str, ...]) -> None:
    """List the views, commands and doctor rules that plugins add, and show why a plugin cannot be loaded."""
    from natslab.cli import nats_command

    nats_command.main(["natslab", "plugins", *words])


@main.command(context_settings=_PASS_THROUGH, add_help_option=False)
@click.argument("words", nargs=-1, type=click.UNPROCESSED)
def explore(words: tuple[str, ...]) -> None:
    """Find your program's bugs by injecting a fault at each point of its conversation with NATS."""
    from natslab.cli import exploring

    sys.exit(exploring.main("explore", words))


@main.command(context_settings=_PASS_THROUGH, add_help_option=False)
@click.argument("words", nargs=-1, type=click.UNPROCESSED)
def diff(words: tuple[str, ...]) -> None:
    """Compare two recordings in a sequence diagram, and mark the first difference."""
    from natslab.cli import exploring

    sys.exit(exploring.main("diff", words))


@main.command(context_settings=_PASS_THROUGH, add_help_option=False)
@click.argument("words", nargs=-1, type=click.UNPROCESSED)
def challenge(words: tuple[str, ...]) -> None:
    """Build a whole service in any language, and have its behaviour graded under faults."""
    from natslab.cli import exploring

    sys.exit(exploring.main("challenge", words))


@main.command(context_settings=_PASS_THROUGH, add_help_option=False)
@click.argument("words", nargs=-1, type=click.UNPROCESSED)
def snippet(words: tuple[str, ...]) -> None:
    """Run a file of NATS code unchanged against a server of its own, and explain any surprise."""
    from natslab.cli import snippets

    sys.exit(snippets.main(words))


@main.command(context_settings=_PASS_THROUGH, add_help_option=False)
@click.argument("words", nargs=-1, type=click.UNPROCESSED)
def download(words: tuple[str, ...]) -> None:
    """Download the NATS client for snippets in Go, TypeScript, Java or Rust."""
    from natslab.cli import snippets

    sys.exit(snippets.main(words, "download"))


@main.command("completion")
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
def print_completion_script(shell: str) -> None:
    """Print a shell completion script for commands, flags and names.

    To enable it, run: eval "$(natslab completion bash)"
    """
    click.echo(_completer(shell).source(), nl=False)


def _completer(shell: str) -> ShellComplete:
    """Register natslab's completion classes with click, and return a handler for bash, zsh or fish."""
    from click.shell_completion import get_completion_class

    from natslab.cli import shell_scripts

    shell_scripts.register()
    handler_class = get_completion_class(shell)
    assert handler_class is not None
    return handler_class(main, {}, "natslab", "_NATSLAB_COMPLETE")


class NatsCommand(click.Command):
    """`natslab nats` or an added command, whose arguments natslab parses and completes instead of click."""

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem[str]]:
        """Return the completion candidates for the last word.

        It installs the lazy imports, and may ask the server for names. The word comes from the shell's
        environment variables, not from `incomplete`.
        """
        lazy_imports.install()
        from natslab.cli.completion import candidates

        # For --flag=value, click passes only the value.
        shell = os.environ["_NATSLAB_COMPLETE"].partition("_")[0]
        _, typed = _completer(shell).get_completion_args()
        words, magic = list(ctx.params["words"]), "nats"
        if self.name != "nats":
            words, magic = [self.name, *words], "natslab"
        return candidates(words, typed, splits_at_equals=shell == "bash", magic=magic)


_COMPLETED_WORDS = click.argument(
    "words",
    nargs=-1,
    type=click.UNPROCESSED,
    shell_complete=lambda ctx, _, typed: ctx.command.shell_complete(ctx, typed),
)


def _forward_added(name: str, summary: str) -> click.Command:
    """Return the terminal's command that runs the added command `%natslab NAME`."""

    @click.command(name, NatsCommand, help=summary, context_settings=_PASS_THROUGH, add_help_option=False)
    @_COMPLETED_WORDS
    def forward(words: tuple[str, ...]) -> None:
        from natslab.cli import nats_command

        nats_command.main(["natslab", name, *words])

    return forward


@main.command(
    cls=NatsCommand,
    context_settings=_PASS_THROUGH,
    add_help_option=False,
)
@_COMPLETED_WORDS
def nats(words: tuple[str, ...]) -> None:
    """Run one %nats command in the terminal.

    Labs (local servers managed by natslab) exist only in notebooks, so specify the server with --server or
    NATS_URL. A subscription runs until you press Ctrl-C or it reaches --count or --wait.
    """
    lazy_imports.install()
    from natslab.cli import nats_command

    nats_command.main(list(words))
