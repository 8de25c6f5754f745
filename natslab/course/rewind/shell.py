"""Run a cell's code in the notebook's namespace, without output, history or an execution count."""

from __future__ import annotations

import ast
import asyncio
import contextlib
import inspect
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any, TextIO

from natslab._util.interrupts import defer_interrupts
from natslab.errors import Cancelled

_FAILED = "_natslab_failed_asserts"


class _MutedStream:
    """Discards text for a while. A logging handler that is made meanwhile keeps working afterwards."""

    def __init__(self, stream: TextIO) -> None:
        self._stream, self.is_muted = stream, True

    def write(self, text: str) -> int:
        """Write to the real stream, unless this one is muted."""
        return len(text) if self.is_muted else self._stream.write(text)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


class _MutedPublisher:
    """Discards displays. IPython's capturing publisher lacks methods that ipykernel calls on each message."""

    def __init__(self, publisher: object) -> None:
        self._publisher = publisher

    def publish(self, *_: object, **__: object) -> None:
        """Do nothing."""

    clear_output = publish

    def __getattr__(self, name: str) -> Any:
        return getattr(self._publisher, name)


class _SoftAsserts(ast.NodeTransformer):
    """Makes a failed assert a note, so that the statements after it still define and clean up."""

    def visit_Assert(self, node: ast.Assert) -> ast.stmt:
        """Return `if not TEST: note the failure`."""
        note = ast.parse(f"{_FAILED}.append({node.lineno})").body
        return ast.copy_location(ast.If(ast.UnaryOp(ast.Not(), node.test), note, []), node)

    def visit_FunctionDef(self, node: ast.stmt) -> ast.stmt:
        """Leave a function alone, because a check may call it later."""
        return node

    visit_AsyncFunctionDef = visit_FunctionDef  # noqa: N815


@dataclass(frozen=True)
class Shell:
    """IPython's shell `ip`, with those of natslab's additions to it that a rewind uses.

    Attributes
    ----------
    needs: makes the body of a `%%natslab needs` cell conditional.
    explain_assert: adds the compared values to an assert's message.
    print_warnings: prints and forgets the warnings of the commands that have run.
    explain_interrupts: within its block, shows an interrupt as the error that a function returns.
    read_shown: returns what the latest cell has printed, and the results displayed before its last line.
    """

    ip: Any
    needs: ast.NodeTransformer
    explain_assert: Callable[[ast.Assert], object]
    print_warnings: Callable[[], None]
    explain_interrupts: Callable[[Callable[[], Cancelled | None]], contextlib.AbstractContextManager[None]]
    read_shown: Callable[[], tuple[str | None, list[object]]]
    _unmuted: list[Any] = field(default_factory=list)  # while muted, what has been replaced

    @contextlib.contextmanager
    def muted(self) -> Iterator[None]:
        """Discard what a block prints or displays, and the warnings of its commands."""
        if self._unmuted:
            yield
            return
        try:
            with defer_interrupts():
                streams = [_MutedStream(sys.stdout), _MutedStream(sys.stderr)]
                self._unmuted[:] = streams, sys.stdout, sys.stderr, sys.displayhook, self.ip.display_pub
                sys.stdout, sys.stderr = streams
                sys.displayhook, self.ip.display_pub = lambda _: None, _MutedPublisher(self.ip.display_pub)
            yield
        finally:
            self.unmute()

    def unmute(self) -> None:
        """End `muted`, also if an interrupt has kept it from ending itself."""
        if self._unmuted:
            with defer_interrupts():
                self.print_warnings()
                streams, sys.stdout, sys.stderr, sys.displayhook, self.ip.display_pub = self._unmuted
                self._unmuted.clear()
                for stream in streams:
                    stream.is_muted = False

    async def run_code(self, source: str, namespace: dict[str, Any] | None = None) -> None:
        """Run a cell, in the notebook's namespace unless another is given. Raises what the cell raises."""
        for code in self._compile(source, self._explain_asserts):
            await _evaluate(code, self.ip.user_ns if namespace is None else namespace)

    async def run_leniently(self, source: str) -> list[object]:
        """Run every statement of a hidden cell; return its errors, and the lines of false asserts."""
        if source.lstrip().startswith("%%natslab proves"):
            source = source.lstrip().partition("\n")[2]
        failures: list[object] = []
        self.ip.user_ns[_FAILED] = failures
        try:
            for code in self._compile(source, _SoftAsserts().visit):
                try:
                    await _evaluate(code, self.ip.user_ns)
                except Exception as error:
                    failures.append(error)
        except SyntaxError as error:
            return [error]
        finally:
            self.ip.user_ns.pop(_FAILED, None)
        return failures

    def _explain_asserts(self, tree: ast.AST) -> None:
        for node in ast.walk(tree):
            if isinstance(node, ast.Assert) and node.msg is None:
                self.explain_assert(node)

    def _compile(self, source: str, change: Callable[[ast.AST], object]) -> list[Any]:
        """Return a code object for each statement of a cell. Tracebacks and `inspect` find its source."""
        compiler, python = self.ip.compile, self.ip.transform_cell(source)
        name = compiler.cache(python, raw_code=source)
        change(tree := self.needs.visit(compiler.ast_parse(python, filename=name)))
        ast.fix_missing_locations(tree)
        with compiler.extra_flags(ast.PyCF_ALLOW_TOP_LEVEL_AWAIT):
            return [compiler(ast.Module([node], []), name, "exec") for node in tree.body]

    def _dump(self, source: str) -> str | None:
        """Return a cell's syntax tree as text; None if it cannot be parsed."""
        try:
            return ast.dump(ast.parse(self.ip.transform_cell(source)))
        except (SyntaxError, ValueError, RecursionError):
            return None

    def is_valid(self, source: str) -> bool:
        """Return whether a cell can be parsed. One that cannot leaves the lab alone."""
        return self._dump(source) is not None

    def is_same_code(self, a: str, b: str) -> bool:
        """Return whether two cells differ at most in comments and layout."""
        return a.strip() == b.strip() or self._dump(a) == self._dump(b) is not None


async def _evaluate(code: Any, namespace: dict[str, Any]) -> None:
    """Run compiled code. An exit, or a CancelledError from one of its own tasks, becomes a RuntimeError."""
    try:
        result = eval(code, namespace)
        if code.co_flags & inspect.CO_COROUTINE:
            await result
    except SystemExit as error:  # it would end the kernel
        raise RuntimeError(f"the cell called exit({error.code!r})") from None
    except asyncio.CancelledError:
        if (task := asyncio.current_task()) is None or task.cancelling():
            raise
        raise RuntimeError("the cell awaited a cancelled task") from None
