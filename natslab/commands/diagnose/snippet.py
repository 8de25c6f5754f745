"""`%%natslab snippet`: run pasted NATS code unchanged, and say what it did."""

from __future__ import annotations

import contextlib
import html
import math
import sys
import threading
from pathlib import Path
from typing import Any

import click

from natslab import frontend
from natslab._system.signals import Signal
from natslab._util.escaping import escape_controls
from natslab._util.generated import check_outputs, write_output
from natslab._util.text import command, pluralize
from natslab._util.varying import mark_varying
from natslab.commands.common.card import heading_html
from natslab.commands.common.context import Context
from natslab.commands.common.flags import DURATION, FILE, REPLACE, flag, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.diagnose.run_reports import record_report
from natslab.commands.diagnose.why import MAX_SHOWN, WhyCard
from natslab.commands.lab.programs import ALLOW_UNCONFINED
from natslab.errors import Cancelled, CommandError, NatslabError
from natslab.playback.view import ReplayView, View, omit_headline
from natslab.runtime.lab import Lab
from natslab.servers.programs.hooks import Policy
from natslab.tape.event import Conn, Many, Pub
from natslab.tape.observations.texts.kinds import ROUTINE
from natslab.tools.snippets.launching import check
from natslab.tools.snippets.names import check_given_name
from natslab.tools.snippets.report import format_report
from natslab.tools.snippets.run import Snippet, Snippets, identify
from natslab.tools.snippets.source import LANGUAGES, Language, Source
from natslab.why.answers import Answers, ask
from natslab.why.choice import FLOW, choose_view, shows_deleted
from natslab.why.remarks import select_remarks

UPDATE_PERIOD = 0.3  # seconds between updates of a snippet in the background
MAX_LATER_LINES = 20
#: The shell's exit status for a process that a signal has ended is this plus the signal's number.
_SIGNALLED = 128
_TIMED_OUT = 124  # as for timeout(1)


class SnippetCard(WhyCard):
    """The result of `snippet`: how it ended, its remarks, and the view that fits.

    Attributes
    ----------
    program: the `Program`, whose `log()` has its output.
    """

    def __init__(self, snippet: Snippet, shows_all: bool = False) -> None:
        super().__init__(snippet.lab, Answers([], []), None if shows_all else MAX_SHOWN)
        self._shows_all = shows_all
        self._snippet, self.program = snippet, snippet.program
        self._later: list[str] = []  # the last lines of its output since the cell ended
        self._is_view_empty = False  # its summary would read like an error
        self._conclude()

    @property
    def exit_code(self) -> int | None:
        """The snippet's exit code, negative for a signal; None while it is running."""
        return self._snippet.exit_code

    def _conclude(self) -> None:
        """Work out the remarks, and choose the view if there is none yet."""
        snippet, lab = self._snippet, self._snippet.lab
        lab.settle()
        report = record_report(snippet)
        events = lab.tape.order.between(max(lab.tape.first, snippet.since), lab.tape.head)
        found = ask(lab.tape, since=snippet.since)
        facts, remarks = found.items, select_remarks(found.items, snippet.output)
        is_unexplained = (self.exit_code or 0) > 0 and not report.errors
        self._omitted = [] if self._shows_all else [answer for answer in facts if answer not in remarks]
        caveats = found.caveats + ["The output has no NATS error that natslab knows."] * is_unexplained
        self.answers = Answers(facts if self._shows_all else remarks, caveats)
        self._has_connected = any(isinstance(e, Conn) and snippet.has_client(e.client) for e in events)
        self._until = 0 if self.exit_code is None else lab.tape.head
        if self._in_cell is not None:
            self._in_cell.widget.replay = self._until
        surprises = [answer for answer in remarks + facts if answer.rank > ROUTINE]
        if self.view is None and (view := choose_view(events, surprises)):
            self.view = lab.view(*view)
            has_published = any(isinstance(event, Pub | Many) for event in events)
            has_left = view[0] in ("routing", "queue") and self.exit_code is not None and not has_published
            self._is_view_empty = has_left or shows_deleted(view, events)

    def _build_display(self, view: View) -> object:
        """Return this run's flow view with Replay; beside a pane, a picture that shrinks to its headline.

        A view in a cell cannot change, so with a remark it is `view`, which shows that remark's step.
        """
        cue = (*FLOW, f"since={self._snippet.started_at:.6f}")
        flow = self._snippet.lab.view(*cue)
        has_step = any(answer.step for answer in self.answers.items)
        if self._show_in_pane(cue):
            if self.exit_code is None:
                return None
            return omit_headline(flow.picture()) if has_step else flow.picture()  # a remark has said it
        self._in_cell = ReplayView(view if has_step else flow, self._until)
        return self._in_cell

    def _list_closing_lines(self) -> list[str]:
        """Return the closing lines of `why`, and how to see the facts that are no remarks."""
        lines = super()._list_closing_lines()
        if self._omitted:
            # `why` needs the lab, which ends with a terminal's command.
            how = "add --all" if frontend.streams_output() else "run %natslab why --all"
            lines.append(f"For {pluralize(len(self._omitted), 'other fact')} about this run, {how}.")
        return lines

    def _describe_state(self) -> str:
        name, code = self._snippet.label, self.exit_code
        if self._snippet.is_removed or not self._snippet.lab.running:
            return f"{name} has ended."
        if code is None:
            target = self._snippet.lab.program_manager.get_command_name(self._snippet.name)
            return command(f"{name} goes on in the background. To stop it, run: %natslab kill", target)
        ending = f"exited with code {code}" if code >= 0 else f"was ended by signal {-code}"
        return f"{name} {ending}{', without connecting to the lab' * (not self._has_connected)}."

    def text(self) -> str:
        """Return how the snippet ended, and the remarks."""
        return "\n".join(
            [self._describe_state(), mark_varying("view", "\n".join(self.format_answers()))]
        ).strip()

    def terminal(self) -> str:
        """Return the view's summary and the remarks, without commands for a lab that is about to end."""
        needs_summary = not (self.answers.items or self._is_view_empty)
        summary = [self.view.player.describe()[0]] if self.view and needs_summary else []
        self._limit = None
        return "\n".join([*summary, *self.format_answers(with_steps=False), *self.aside()])

    def json(self) -> Any:
        """Return the "program", its "label", "exit_code" and "output", and the remarks as for `why`."""
        snippet = self._snippet
        return {
            "program": snippet.name,
            "label": snippet.label,
            "exit_code": self.exit_code,
            "output": snippet.output,
            **super().json(),
        }

    def html(self, live: bool) -> str:
        """Return the card's HTML."""
        later = html.escape(escape_controls("\n".join(self._later)))
        return "".join(
            [
                f"<pre>{later}</pre>" * bool(later),
                heading_html(html.escape(self._describe_state())),
                self.format_answers_as_html(live),
                *(f"<small>{html.escape(note)}</small>" for note in self.notes),
            ]
        )

    def _ipython_display_(self) -> None:
        super()._ipython_display_()
        if self.exit_code is None and frontend.is_interactive():
            threading.Thread(target=self._keep_up, name="natslab snippet", daemon=True).start()

    def _keep_up(self) -> None:
        """Show a running snippet's further output, and its remarks once it has ended."""
        snippet = self._snippet
        with contextlib.suppress(NatslabError, RuntimeError):  # the lab or the kernel has ended meanwhile
            while snippet.exit_code is None and snippet.lab.running:
                snippet.follow(self._add_later, UPDATE_PERIOD)
                self.again()
            self._add_later(snippet.read())
            if snippet.lab.running and not snippet.is_removed:
                self._conclude()
            self.again()

    def _add_later(self, text: str) -> None:
        self._later = [*self._later, *(line[:500] for line in text.splitlines())][-MAX_LATER_LINES:]


def _prepare_lab(context: Context, servers: int | None, fresh: bool) -> Lab:
    """Return the lab for a snippet, starting or replacing it as the flags ask."""
    session = context.session
    if session.remote is not None:
        context.warnings.append(
            f"Snippets run only in a lab, so commands no longer go to {session.remote.name}."
        )
    if (lab := session.lab) is not None and fresh:
        servers = servers or len(lab.servers)
        lab.down()
    elif lab is not None and servers not in (None, len(lab.servers)):
        raise CommandError(
            f"The running lab has {pluralize(len(lab.servers), 'server')}, not {servers}.",
            "To replace it with an empty one, add --fresh.",
        )
    is_implicit = not (session.has_had_lab or servers)
    lab = Lab.up(None if session.lab else servers)
    session.is_lab_implicit |= is_implicit
    return lab


def _write_output(snippet: Snippet, text: str) -> None:
    if frontend.streams_output() or not snippet.is_cut:
        sys.stdout.write(escape_controls(text))
        sys.stdout.flush()


@NATSLAB.verb("snippet", example="%natslab snippet example.py --fresh", records="", takes_body=True)
@click.argument("words", metavar="[FILE] [-- ARGUMENT...]", nargs=-1)
@flag("--as", "as_name", metavar="NAME", help="its name in views (default: its connection's or its file's)")
@switch("--fresh", help="replace the lab with an empty one first")
@flag("--servers", type=click.IntRange(1, 9), help="number of servers, if a lab is started (default: 1)")
@flag(
    "--wait",
    type=DURATION,
    help="how long to wait for the end; then it goes on in the background, or in a terminal stops",
)
@flag("--language", type=click.Choice(LANGUAGES), help="the code's language (default: recognised)")
@flag("--python", type=FILE, help="Python interpreter to use, such as that of another environment")
@flag("--report", type=FILE, help="write a reproduction to this Markdown file, for a bug tracker")
@switch("--all", help="also remark on ordinary facts, not only on losses, repeats, refusals and stalls")
@REPLACE
@ALLOW_UNCONFINED
def snippet(
    context: Context,
    words: tuple[str, ...],
    as_name: str | None,
    fresh: bool,
    servers: int | None,
    wait: float | None,
    language: Language | None,
    python: str | None,
    report: str | None,
    all: bool,
    force: bool,
    allow_unconfined: bool,
) -> SnippetCard:
    """Run pasted NATS code unchanged, show what it does, and explain any surprise.

    The cell body or the file is Python, JavaScript, TypeScript, Go, Java, Rust, C# or nats command lines. It
    runs in its own process, and its NATS connections are redirected to the lab, which is started if
    necessary. This is not a sandbox: the code can do whatever you can. Running it again replaces its earlier
    run, but a file runs once for each name from --as.

    Views and remarks call each of its connections by the name from --as, or else by the connection's own name
    or the file's. Commands such as `kill` accept those names, and also snippet, snippet2 and so on.

    Among shell commands without prompts, a line is a command if it begins with an installed program or with
    shell syntax, so output that looks exactly like one may be run. A subscription does not block the next
    line, unless pipes, loops or variables need bash. A cell's code runs from a temporary file; so does a
    JavaScript file, unless it is plain code with a suffix that Node.js accepts, in a project with
    node_modules.

    A failing snippet does not fail its cell; check the result's `exit_code`. In a terminal, the program's
    output goes to stdout and the remarks to stderr, and the exit status is the program's, or 124 after
    --wait.
    """
    if context.body is not None:
        source = Source.from_cell(context.body, language)
    elif words:
        source, words = Source.from_file(Path(words[0]).expanduser(), language), words[1:]
    else:
        raise CommandError("There is no code to run.", "Name a file, or paste code below %%natslab snippet.")
    target = _check_report(report, source, force)
    policy, current = Policy(allow_unconfined, is_snippet=True), context.session.lab
    own_ports = current.program_manager.list_ports() if current else []
    check(source, words, python, policy, own_ports)  # before --fresh replaces the lab
    if as_name is not None:
        check_given_name(as_name, context.session.lab.servers if context.session.lab else ())
    is_first = not (snippets := context.session.state(Snippets))
    lab = _prepare_lab(context, servers, fresh)
    key = identify(source, frontend.find_cell_id(), as_name or "")
    running = snippets.start(lab, key, source, words, python, as_name or "", policy)
    is_terminal, signalled = frontend.streams_output(), 0
    try:
        running.follow(
            lambda text: _write_output(running, text), math.inf if is_terminal and wait is None else wait
        )
    except (KeyboardInterrupt, Cancelled):
        if not is_terminal:  # there, it ends with the lab
            running.kill()
            raise Cancelled() from None
        signalled = Signal.SIGINT
    except BrokenPipeError:  # the reader has closed the pipe
        signalled = Signal.SIGPIPE
    result, code = SnippetCard(running, all), -signalled or running.exit_code or int(running.was_refused)
    result.exits(code if code >= 0 else _SIGNALLED - code)
    result.notes += [*source.notes, *running.notes]
    if is_first:
        claim = "Its NATS connections go to the lab. " * (result._has_connected and not running.has_warning)
        result.notes.append(f"{claim}This is not a sandbox: it runs with your rights.")
    if running.is_cut and not is_terminal:
        result.notes.append(command("Its output was cut off. For the end, run: %natslab log", running.label))
    if is_terminal and running.exit_code is None and not signalled:
        result.notes.append("It was still running after --wait, and was stopped.")
        result.exits(_TIMED_OUT)
    if target is not None:
        try:
            write_output(target, format_report(running, result.answers), force=force)
        except OSError as e:
            raise CommandError(f"{target} cannot be written: {e.strerror}.", "Choose another path.") from None
        result.notes.append(f"The report is in {report}. Read it before you publish it.")
    return result


def _check_report(report: str | None, source: Source, force: bool) -> Path | None:
    """Return the path for a report. Raises CommandError if it is unsuitable, before anything has run."""
    if report is None:
        return None
    path = Path(report).expanduser()
    if path.suffix.lower() not in (".md", ".markdown") or path.absolute() == source.path:
        raise CommandError(
            f"A report is Markdown, so it cannot be written to {report}.", "Use a name such as report.md."
        )
    if path.is_dir() or not path.parent.is_dir():
        raise CommandError(f"{report} cannot be written.", "Name a file in a folder that exists.")
    check_outputs(path, force=force)
    return path
