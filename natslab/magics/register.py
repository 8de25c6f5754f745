"""Registration of `%nats`, `%js`, `%natslab` and their `%%` forms by `%load_ext natslab`, and its undoing.

Loading must be quick, so the commands, the lab and the NATS client are imported later.
"""

from __future__ import annotations

import ast
import contextlib
import functools
import re
import sys
import threading
from collections import ChainMap
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from IPython.core.magic import needs_local_scope, no_var_expand

from natslab._patches.comms import keep_parent_current
from natslab._util import cell_titles
from natslab._util.js_commands import is_own_js_command
from natslab._util.shadowing import reject_shadowing
from natslab.course.rewind.boundaries import ConclusionWatcher
from natslab.course.rewind.hook import RewindHook
from natslab.course.rewind.shell import Shell
from natslab.magics import display, interrupts
from natslab.magics.asserts import AssertExplainer
from natslab.magics.cell_commands import CellCommands
from natslab.magics.cell_output import OutputRecorder
from natslab.magics.needs import NEEDS_LINE, NeedsTransformer
from natslab.magics.obstacles import ObstacleHints
from natslab.magics.proofs import PROOF_LINE, ProofTransformer

if TYPE_CHECKING:
    from natslab.magics.panel.comm_targets import CommTargets

_MAGICS = ("nats", "js", "natslab")
#: IPython would take the final question mark of a search for a request for help.
_QUESTION = re.compile(r"^(\s*%natslab search .*\?)[ \t]*$")
_CELL_MAGIC = re.compile(r"%%(nats|natslab|js)(?![\w?])[^\S\n]?(.*)")
_TICK_MS = 200
_IMPORT_TIMEOUT = 10.0  # seconds that a cell waits for the background imports; they take 0.3 s
_BOOK_REMARK = (
    "This edition of the lesson is made for JupyterLab with natslab's extension. Without it, you may prefer "
    "the book, which is the folder notebooks/ in natslab's repository."
)
_VS_CODE_REMARK = (
    "VS Code shows the cells that this lesson hides, including the answers to its questions. To take the "
    'lesson in JupyterLab, run "natslab lab" in a terminal. In VS Code, you may prefer the book, which is '
    "the folder notebooks/ in natslab's repository."
)


def nats(line: str, cell: str | None = None, local_ns: Mapping[str, Any] | None = None) -> Any:
    """Run a `nats` CLI command on this notebook's lab. The first one that needs a server starts it.

    %nats pub orders.new hello          publish a message
    h = %nats sub 'orders.>'            subscribe; messages are collected in h.messages
    %nats request help.please 'hello?'  send a request and show the reply
    %nats reply help.please 'OK'        reply to requests
    %nats trace orders.new              show the path that a message takes

    %%nats pub orders.new               the cell body is the payload
    %%nats reply help.please            the cell body is Python: def handle(msg): return 'OK'
    %%nats script                       the cell body has one command per line

    For all commands and flags, see %nats --help or, for example, %nats pub --help.
    """
    return _run_magic("nats", line, cell, local_ns)


def js(line: str, cell: str | None = None, local_ns: Mapping[str, Any] | None = None) -> Any:
    """Run a JetStream command: stream, consumer, kv, object or counter.

    `%js stream ls` is the same as `%nats stream ls`.

    %js stream add ORDERS --subjects 'orders.>'   create a stream that stores those subjects
    %js consumer add ORDERS billing --pull        create a pull consumer on the stream
    %js consumer next ORDERS billing --ack        fetch and ack the next message
    %js kv put CFG colour blue                    store a value under a key

    %%js stream                                   the cell body is the configuration in YAML or JSON
    %%js kv put CFG colour                        the cell body is the value

    For all commands and flags, see %js --help or, for example, %js stream add --help.
    A %%js cell without one of these commands still runs as JavaScript, as it does without natslab.
    """
    if cell is not None and not is_own_js_command(line) and _loaded is not None:
        original = _loaded.original_magic("cell", "js")
        if original is not None:
            return original(line, cell)
    return _run_magic("js", line, cell, local_ns)


def natslab(line: str, cell: str | None = None, local_ns: Mapping[str, Any] | None = None) -> Any:
    """Start, stop and inspect this notebook's lab.

    %natslab up                         start a real nats-server
    %natslab view routing               show a live view; %natslab view --help lists them all
    %natslab picture routing            draw a static picture that is saved with the notebook
    %natslab kill n1                    simulate a server crash; restart n1 starts it again
    %natslab down                       stop everything

    For all commands, see %natslab --help.
    """
    return _run_magic("natslab", line, cell, local_ns)


def _run_magic(name: str, line: str, cell: str | None, local_ns: Mapping[str, Any] | None) -> Any:
    """Parse and run the command of the magic `name`, and return its result; an interrupt raises Cancelled.

    It first gives the session and the frontend this notebook's callbacks. `{=expr}` sees `local_ns` before
    the notebook's variables.
    """
    from natslab.errors import Cancelled

    try:
        from natslab.commands import parse
        from natslab.commands.run import Command

        names = None  # the notebook's variables
        if _loaded is not None:
            _loaded.connect()
            if local_ns is not None and local_ns is not _loaded.ip.user_ns:
                names = ChainMap(dict(local_ns), _loaded.ip.user_ns)  # a function's locals come first
        command = parse(f"{name} {line}", _cell_body(cell), names=names)
        run = Command.run if _loaded is None else _loaded.commands.run
        result = run(command) if isinstance(command, Command) else command.run(run)
        display.defer_warnings(getattr(command, "warnings", []))  # a script displays its own
        return result
    except Cancelled:
        raise
    except KeyboardInterrupt:  # before or after the command itself
        raise Cancelled() from None
    except (ImportError, AttributeError):
        reject_shadowing()
        raise


def _cell_body(cell: str | None) -> str | None:
    """Return the cell body without the newline that IPython appends; None for a line magic."""
    return cell if cell is None else cell.removesuffix("\n")


class CellTransformer:
    """An input transformer that passes natslab's cell bodies on before IPython strips `>>>` and empty lines.

    An empty body becomes a newline, so that natslab's error appears instead of IPython's.
    """

    #: With this, IPython skips the transformer when it checks whether the input is complete.
    has_side_effects = True

    def __call__(self, lines: list[str]) -> list[str]:
        """Return a natslab cell as a call of its magic (plus a body that is code); others as Python."""
        if len(lines) > 1 and lines[1].startswith("%%") and cell_titles.find_title(lines[0]):
            lines = lines[1:]  # IPython accepts no comment above a cell magic
        first = next((i for i, text in enumerate(lines) if text.strip()), 0)
        match = _CELL_MAGIC.fullmatch(lines[first].rstrip("\r\n")) if lines else None
        if match is None or (match[1] == "js" and not is_own_js_command(match[2])):
            # Not a natslab cell: `%%js` without a command is IPython's JavaScript.
            return [_QUESTION.sub(r"\1 #", line) for line in lines]
        body = "".join(lines[first + 1 :]).replace("\r\n", "\n") or "\n"  # a notebook saved on Windows
        call = f"get_ipython().run_cell_magic({match[1]!r}, {match[2].rstrip()!r}, {body!r})\n"
        body_is_code = match[1] == "natslab" and (PROOF_LINE.match(match[2]) or NEEDS_LINE.match(match[2]))
        return [call, *lines[first + 1 :]] if body_is_code else [call]


class DisplayTransformer(ast.NodeTransformer):
    """An AST transformer that displays the result of every natslab magic in a cell, not only the last."""

    def visit_Module(self, node: ast.Module) -> ast.Module:
        """Wrap the cell's magic calls in `display.show`, except a final one, and return the node."""
        node.body = [*map(self._wrap, node.body[:-1]), *(self._wrap_blocks(n) for n in node.body[-1:])]
        return ast.fix_missing_locations(node)

    def _wrap(self, node: ast.stmt) -> ast.stmt:
        """Return a magic call wrapped in `display.show`; any other statement with its blocks transformed."""
        if not (isinstance(node, ast.Expr) and _is_magic_call(node.value)):
            return self._wrap_blocks(node)
        module = ast.Call(
            ast.Name("__import__", ast.Load()),
            [ast.Constant("natslab.magics.display")],
            [ast.keyword("fromlist", ast.List([ast.Constant("show")], ast.Load()))],
        )
        show = ast.Call(ast.Attribute(module, "show", ast.Load()), [node.value], [])
        return ast.copy_location(ast.Expr(show), node)

    def _wrap_blocks(self, node: ast.stmt) -> ast.stmt:
        """Wrap the magic calls inside an `if`, `with` or `try` statement in place, and return it."""
        # Only blocks that run once: a loop could display a thousand results.
        if isinstance(node, (ast.If, ast.With, ast.AsyncWith, ast.Try)):
            for name in ("body", "orelse", "finalbody"):
                block = getattr(node, name, None)
                if block:
                    setattr(node, name, [self._wrap(n) for n in block])
        if isinstance(node, ast.Try):
            for handler in node.handlers:
                handler.body = [self._wrap(n) for n in handler.body]
        return node


def _is_magic_call(node: ast.expr) -> bool:
    """Return whether an expression is IPython's call of `%nats`, `%js` or `%natslab`, or of a `%%` form."""
    return (
        isinstance(node, ast.Call)
        and isinstance(node.func, ast.Attribute)
        and node.func.attr in ("run_line_magic", "run_cell_magic")
        and bool(node.args)
        and isinstance(node.args[0], ast.Constant)
        and node.args[0].value in _MAGICS
    )


class Loaded:
    """The changes that natslab makes to one IPython shell, and what is needed to undo them."""

    def __init__(self, ip: Any) -> None:
        self.ip = ip
        self.cell_transformer = CellTransformer()
        self.display_transformer = DisplayTransformer()
        self.proofs = ProofTransformer()
        self.needs = NeedsTransformer()
        self.asserts = AssertExplainer()
        self._original_magics: dict[tuple[str, str], Any] = {}
        self._tick: Any = None
        self._matcher: Callable[..., Any] | None = None
        self._comm_targets: CommTargets | None = None
        self._restore_interrupts: Callable[[], None] | None = None
        self._cell_errors: dict[str, str] = {}
        self._has_suggested_book = False
        self._outputs = OutputRecorder(ip)
        print_warnings = functools.partial(display.print_warnings, None)
        shell = Shell(
            ip, self.needs, self.proofs.visit_Assert, print_warnings, interrupts.explained, self._outputs.read
        )
        self.rewinds = RewindHook(shell, self._connect_when_imported)
        self._hints = ObstacleHints(self._wait_for_warm_up, self._is_lesson)
        self._conclusions = ConclusionWatcher(self._is_lesson)
        self.commands = CellCommands(self._is_lesson, self._has_widgets, self._get_request, self._is_solution)
        self._imported = threading.Event()  # set when the warm-up thread has finished its imports

    def install(self) -> None:
        """Register the magics, transformers, completer and comm targets, and start warming up natslab.

        It also shortens interrupt messages, adds hints for pasted code, starts a tick in a kernel, and starts
        the supervisor process, ignoring its errors.
        """
        ip = self.ip
        keep_parent_current(getattr(ip, "kernel", None))
        self._hints.wrap_clients(sys.modules.get)  # a cell that needs no import does not wait for the warm-up
        for name, run in (("nats", nats), ("js", js), ("natslab", natslab)):
            for kind in ("line", "cell"):
                # `find_magic`, not the table: IPython loads its own magics lazily and would overwrite ours.
                self._original_magics[kind, name] = ip.find_magic(name, kind)
            ip.register_magic_function(needs_local_scope(no_var_expand(run)), "line_cell", name)
        ip.input_transformers_cleanup.insert(0, self.cell_transformer)
        ip.ast_transformers += self._ast_transformers()
        self._restore_interrupts = interrupts.install(ip, self._explain_timeout)
        completer = getattr(ip, "Completer", None)
        if completer is not None and hasattr(completer, "custom_matchers"):
            self._matcher = _create_matcher(completer)
            completer.custom_matchers.append(self._matcher)
        if getattr(ip, "kernel", None) is not None:
            self._start_tick()
            self._register_comms(ip.kernel)
        from natslab.errors import NatslabError
        from natslab.servers.process.supervisor import supervisor

        threading.Thread(target=self._warm_up, name="natslab warm", daemon=True).start()
        with contextlib.suppress(OSError, NatslabError):  # the first `up` reports the error
            supervisor()  # start it now, so that the first server need not wait for it
        self.rewinds.install()
        ip.events.register("post_run_cell", display.print_warnings)
        ip.events.register("post_run_cell", self._record_error)
        ip.events.register("pre_run_cell", self._wait_for_imports)
        ip.events.register("pre_run_cell", self._outputs.start)
        ip.events.register("post_run_cell", self._outputs.finish)
        ip.events.register("pre_run_cell", self._conclusions.start_cell)
        ip.events.register("pre_run_cell", self._hints.start_cell)
        ip.events.register("post_run_cell", self._hints.finish_cell)
        ip.events.register("pre_run_cell", self.commands.start_cell)
        ip.events.register("post_run_cell", self.commands.finish_cell)
        if (running := ip.displayhook.exec_result) is not None:
            self._wait_for_imports(running.info)
            self._hints.start_cell(running.info)
            self.commands.start_cell(running.info)
        if self._is_lesson_in_vs_code():
            self._has_suggested_book = True
            display.show_remark(_VS_CODE_REMARK, is_aside=True)

    def _is_lesson_in_vs_code(self) -> bool:
        """Return whether VS Code has named this kernel's notebook, and that is a learner's copy."""
        path = self.ip.user_ns.get("__vsc_ipynb_file__")
        if not isinstance(path, str):
            return False
        self._wait_for_warm_up()
        from natslab.course.lessons import notebook_file
        from natslab.course.lessons.lesson_cells import ORIGINALS_KEY

        try:
            metadata = notebook_file.read(Path(path))["metadata"]
        except (OSError, ValueError):  # a remote kernel does not have the file
            return False
        return ORIGINALS_KEY in metadata.get("natslab", {})

    def _record_error(self, result: Any) -> None:
        """Store or clear the error of the cell in IPython's ExecutionResult, for `Session.cell_errors`."""
        if result is None:  # the cell was cancelled
            return
        source = cell_titles.remove_title(result.info.raw_cell).strip()
        self._cell_errors.pop(source, None)
        if not result.success:
            error = result.error_before_exec or result.error_in_exec
            self._cell_errors[source] = f"{type(error).__name__}: {getattr(error, 'what', '')}"

    def _wait_for_imports(self, info: Any) -> None:
        """Wait for the warm-up's imports if the cell of IPython's ExecutionInfo `info` may import anything.

        Two threads that import a package's modules in different orders can deadlock, as with `import nats`.
        """
        if "import" in info.raw_cell:
            self._imported.wait(_IMPORT_TIMEOUT)

    def _connect_when_imported(self) -> None:
        """Wait for the warm-up's imports, and then `connect`."""
        self._imported.wait(_IMPORT_TIMEOUT)
        self.connect()

    def _wait_for_warm_up(self) -> None:
        """Wait until the warm-up has imported natslab and called `connect`."""
        self._imported.wait(_IMPORT_TIMEOUT)

    def _is_lesson(self) -> bool:
        """Return whether this kernel's notebook is a lesson."""
        guide = self.rewinds.load_guide()
        return guide is not None and guide.lesson.is_lesson

    def _is_solution(self, cell_id: str) -> bool:
        """Return whether this is the id of a cell in which a learner solves a task of the lesson."""
        guide = self.rewinds.load_guide()
        cell = guide.lesson.cells.get(cell_id) if guide and guide.lesson.is_lesson else None
        return cell is not None and cell.role == "solution"

    def _explain_timeout(self, error: TimeoutError) -> None:
        """Add the line that waited, and what is known of the lab, to a cell's error."""
        self._wait_for_warm_up()
        from natslab.course.rewind.timeouts import explain_timeout

        guide = self.rewinds.load_guide()
        is_learners = guide is not None and guide.lesson.is_lesson and not guide.lesson.is_authors
        explain_timeout(error, self.ip.user_ns, is_learners=is_learners)

    def _has_widgets(self) -> bool:
        """Return whether a user reads the running cell's output in a notebook."""
        from natslab import frontend

        return self._comm_targets is not None and frontend.is_interactive()

    def _ast_transformers(self) -> list[ast.NodeTransformer]:
        """Return the AST transformers in order; a cell's body must be wrapped before the others run."""
        return [self.proofs, self.needs, self.display_transformer, self.asserts]

    def _start_tick(self) -> None:
        """Start a periodic no-op callback that wakes the kernel's loop, so that interrupts get through."""
        from tornado.ioloop import PeriodicCallback

        # Without it an interrupt does not reach a cell that awaits (measured with ipykernel 7).
        self._tick = PeriodicCallback(lambda: None, _TICK_MS)
        self._tick.start()

    def _register_comms(self, kernel: Any) -> None:
        """Register the workbench's comm targets and send the hello, if the kernel supports comms."""
        if hasattr(kernel, "comm_manager"):
            from natslab.magics.panel.comm_targets import CommTargets

            self._comm_targets = CommTargets(kernel, run_action)
            self._comm_targets.open()

    def _warm_up(self) -> None:
        """Import and prepare what the first commands need, and rejoin a class; errors are ignored.

        It also calls `connect`, wraps the clients for hints, starts natslab's loop and locates nats-server.
        """
        with contextlib.suppress(Exception):  # the first command reports any error
            # natslab may also be used without a magic, as `natslab.Lab.up()`.
            self.connect()
            from natslab.commands import parse
            from natslab.loop import loop
            from natslab.servers.process import binary

            self._hints.wrap_clients()
            loop()
            binary.find()
            for command in ("natslab up", "sub a", "pub a b"):
                parse(command)  # click builds much of its state on first use
            from natslab.course.commands import attendance

            self._imported.set()  # rejoining a class can take seconds
            attendance.resume()
        self._imported.set()  # also after an error

    def connect(self) -> None:
        """Import the commands, and give the default session and the frontend this notebook's callbacks.

        The callbacks are set only if this is still the loaded instance.
        """
        # Every thread imports the package before its submodules; different orders can deadlock.
        import natslab.commands  # noqa: F401
        from natslab import frontend
        from natslab.magics.waiting import ProgressLine
        from natslab.runtime.session import DEFAULT_SESSION

        if _loaded is self:
            DEFAULT_SESSION.namespace = lambda: self.ip.user_ns
            DEFAULT_SESSION.cells = self.rewinds.list_cells
            DEFAULT_SESSION.cell_errors = self._cell_errors
            targets = self._comm_targets
            run_command = targets.run_action if targets is not None else run_action
            dock = targets.dock if targets is not None else None
            progress = ProgressLine(self.ip)
            frontend.use(
                frontend.Frontend(
                    run_command=run_command,
                    dock=dock,
                    show_progress=progress,
                    is_interactive=progress.is_interactive,
                    find_cell_id=self._find_cell_id,
                    show_in_pane=targets.show_in_pane if targets is not None else None,
                    choose_picture_level=lambda: self._choose_picture_level(progress.is_interactive()),
                )
            )

    def _choose_picture_level(self, is_interactive: bool) -> Literal["simple", "detailed"] | None:
        """Return the level at which a lesson's picture begins, if a user runs it without a live pane."""
        if self._comm_targets is None or self._comm_targets.has_pane or not is_interactive:
            return None
        level = self._find_lesson_level()
        if level and self._comm_targets.lacks_workbench and not self._has_suggested_book:
            self._has_suggested_book = True
            display.show_remark(_BOOK_REMARK, is_aside=True)
        return level

    def _find_lesson_level(self) -> Literal["simple", "detailed"] | None:
        """Return the level of the running cell's picture, if that belongs to a learner's copy."""
        # Colab and VS Code do not name the notebook as Jupyter does, so only the title shows a lesson there.
        request = self._get_request().get("content", {})
        title = cell_titles.find_title(request.get("code", ""))
        if title == cell_titles.DETAILED_PICTURE:
            return "detailed"
        if title == cell_titles.PICTURE:
            return "simple"
        guide = self.rewinds.load_guide()  # an author's saved outputs must stay those that tests compare
        return "simple" if guide and guide.lesson.is_lesson and not guide.lesson.is_authors else None

    def _get_request(self) -> Any:
        """Return the running cell's execute request; without a kernel, an empty dict."""
        return getattr(self.ip, "parent_header", None) or {}

    def _find_cell_id(self) -> str:
        running = self.ip.displayhook.exec_result
        return str(getattr(running and running.info, "cell_id", None) or "")

    def original_magic(self, kind: str, name: str) -> Any:
        """Return the "line" or "cell" magic that had this name before natslab; None if there was none."""
        return self._original_magics.get((kind, name))

    def uninstall(self) -> None:
        """Undo `install` and `connect`, restoring the shell's previous magics and hooks."""
        self._imported.wait(_IMPORT_TIMEOUT)  # see `_wait_for_imports`
        ip = self.ip
        magics = ip.magics_manager.magics
        for (kind, name), original in self._original_magics.items():
            if original is None:
                magics[kind].pop(name, None)
            else:
                magics[kind][name] = original
        installed: list[tuple[list[Any], Any]] = [(ip.input_transformers_cleanup, self.cell_transformer)]
        installed += [(ip.ast_transformers, transformer) for transformer in self._ast_transformers()]
        for transformers, transformer in installed:
            if transformer in transformers:
                transformers.remove(transformer)
        matchers = getattr(getattr(ip, "Completer", None), "custom_matchers", [])
        if self._matcher in matchers:
            matchers.remove(self._matcher)
        if self._restore_interrupts is not None:
            self._restore_interrupts()
        if self._tick is not None:
            self._tick.stop()
        with contextlib.suppress(ValueError):  # not registered
            ip.events.unregister("post_run_cell", display.print_warnings)
            ip.events.unregister("post_run_cell", self._record_error)
            ip.events.unregister("pre_run_cell", self._wait_for_imports)
            ip.events.unregister("pre_run_cell", self._outputs.start)
            ip.events.unregister("post_run_cell", self._outputs.finish)
            ip.events.unregister("pre_run_cell", self._conclusions.start_cell)
            ip.events.unregister("pre_run_cell", self._hints.start_cell)
            ip.events.unregister("post_run_cell", self._hints.finish_cell)
            ip.events.unregister("pre_run_cell", self.commands.start_cell)
            ip.events.unregister("post_run_cell", self.commands.finish_cell)
        self._outputs.stop()
        self._hints.uninstall()
        self.rewinds.uninstall()
        from natslab import frontend
        from natslab.clients.instrumented import Instrumentation
        from natslab.runtime.session import DEFAULT_SESSION

        DEFAULT_SESSION.state(Instrumentation).uninstall()
        DEFAULT_SESSION.namespace, DEFAULT_SESSION.cells = None, list
        frontend.use(None)
        if self._comm_targets is not None:
            self._comm_targets.close()


def _create_matcher(completer: Any) -> Callable[..., Any]:
    """Return natslab's matcher for IPython's `completer`. It imports the commands on first use."""
    import IPython.core.completer

    context_matcher = getattr(IPython.core.completer, "context_matcher", None)  # since IPython 8.6

    def complete(argument: Any) -> Any:
        """Return the completions for a CompletionContext or, in an older IPython, for a token."""
        import natslab.commands  # noqa: F401
        from natslab.magics.editor.complete import ipython_matcher, legacy_matcher

        if context_matcher:
            return ipython_matcher(argument)
        return legacy_matcher(completer.text_until_cursor, argument)

    return context_matcher(identifier="natslab", priority=1000.0)(complete) if context_matcher else complete


_loaded: Loaded | None = None


def load(ip: Any) -> None:
    """Install the magics and completion in the shell, for `%load_ext natslab`.

    Uninstalls them from any other shell first. Starts the supervisor, and a warm-up thread that rejoins a
    saved class. Does nothing if natslab is installed in this shell already.
    """
    global _loaded
    if _loaded is not None:
        if _loaded.ip is ip:
            return
        _loaded.uninstall()
    _loaded = Loaded(ip)
    _loaded.install()


def unload(ip: Any) -> None:
    """Uninstall natslab from the shell, for `%unload_ext natslab`. A running lab keeps running.

    `ip` is not used, and nothing happens if natslab is not loaded.
    """
    global _loaded
    if _loaded is not None:
        _loaded.uninstall()
        _loaded = None


async def resume(cell_id: str, solutions: Mapping[str, str]) -> None:
    """Rewind this kernel's lesson to a cell, for the workbench's Resume and Reset buttons.

    `solutions` has the learner's own by cell id. Raises LabError if the lab cannot be rewound.
    """
    from natslab.errors import LabError

    if _loaded is None or (guide := _loaded.rewinds.load_guide()) is None:
        raise LabError("This kernel does not know its notebook.", "Shut the kernel down, and try again.")
    await guide.resume(cell_id, solutions)


def run_action(command: str) -> Any:
    """Run the command behind a button, without evaluating `{=expr}`, and return its result.

    An escaped `{=` in a name is restored first. A command that changes the lab is noted in `LatestClicks`.
    """
    from natslab._util.text import ESCAPED_BRACE
    from natslab.commands.run import Command, parse
    from natslab.course.commands.interference import LatestClicks
    from natslab.runtime.session import current_session

    session, parsed = current_session(), parse(command.replace(ESCAPED_BRACE, "{="), python=False)
    lab = None if session.remote else session.lab
    result = parsed.run()
    if lab is not None and isinstance(parsed, Command) and not parsed.is_read_only:
        session.state(LatestClicks)[lab] = parsed.line
    return result
