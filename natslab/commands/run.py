"""From a line to its result: parse, then run on the lab of this kernel."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
from collections.abc import Coroutine, Mapping
from typing import TYPE_CHECKING, Any

from natslab import frontend
from natslab._util import notices
from natslab._util.redaction import hidden
from natslab.commands.catalogue import seek
from natslab.commands.common import client_errors, registry, shell_words, violations
from natslab.commands.common.context import Context, masked
from natslab.commands.common.guard import guard
from natslab.commands.common.registry import NATSLAB, ROOTS, Parsed, read
from natslab.commands.common.results import Help, Result
from natslab.commands.common.unreachable import because, doubt
from natslab.commands.explain import explain
from natslab.errors import Cancelled, ClientError, CommandError, LabError, NatslabError, ServerError, Timeout
from natslab.session import current_session

if TYPE_CHECKING:
    from natslab.servers.process.server import Change

registry.seek = seek


class Command:
    """A line, understood and ready to run.

    Attributes: `line` as typed, without credentials; `verb`, e.g. "publish" or "server list";
    `values`, what its arguments and flags say.
    """

    def __init__(
        self, line: str, parsed: Parsed, body: str | None, names: Mapping[str, Any] | None = None
    ) -> None:
        self.line = _canonical(masked(parsed.ran or shell_words.unfinished(line)[0]))
        self.verb = parsed.path.partition(" ")[2]
        self.values = parsed.values
        self._typed = line
        self._parsed = parsed
        self._body = body
        self._names = names

    def __repr__(self) -> str:
        return f"<command {self.line}>"

    def run(self) -> Any:
        """Do it, and wait until it is done; returns the result and prints nothing.

        Raises NatslabError when it cannot be done, Cancelled when the person interrupts.
        """
        session = current_session()
        with session.pinned(session.remote) if self._parsed.root is not NATSLAB else contextlib.nullcontext():
            return self._run()

    def _run(self) -> Any:
        parsed = self._parsed
        if parsed.verb is None:
            help = Help(parsed.help.rstrip())
            help.exits(int(parsed.unfinished))
            return help
        context = Context(self.line, parsed.path, dict(parsed.common), self._body)
        context.typed = self._typed
        if self._names is not None:
            context.names = self._names
        context.values = self.values
        context.given = parsed.given
        if context.common.get("explain"):
            return explain(parsed.verb, context)
        if parsed.root is not NATSLAB:
            context.check()
            guard(parsed.verb, context)
        self._mark(True)
        try:
            with notices.collected_in(context.warnings):
                result = parsed.verb.run(context, **self.values)
            if inspect.iscoroutine(result):
                if parsed.root is not NATSLAB:
                    result = violations.explained(context, result)
                progress = frontend.Progress()
                context.waits = progress.update
                result = progress.run(context.session.bind(context.session.remote, _watched(context, result)))
        except Cancelled:
            raise
        except BaseException as e:
            self._mark(False)
            if isinstance(e, NatslabError):
                if context.attached is not None:
                    client_errors.without_lab(e)
                if isinstance(e, ClientError) and context.warnings:  # an unused flag may be the cause
                    e.hint = " ".join(
                        [e.hint, *(f"Note: {hidden(text)}" for text in context.warnings)]
                    ).strip()
                    e.args = (e.what, e.hint)
                raise
            if isinstance(e, Exception):
                raise client_errors.sentence(
                    e, doing=self.verb, where=context.where, timeout=context.timeout
                ) from None
            raise
        if isinstance(result, Result):
            result.warn(*parsed.notes, *map(hidden, context.warnings), *dict.fromkeys(context.problems))
            if context.problems and not result.exit_status:
                result.exits(1)
            result.notes += context.notes
            result.wire = context.trace
            result.show(as_json=bool(parsed.common.get("json")), quiet=bool(parsed.common.get("quiet")))
        return result

    def _mark(self, ok: bool) -> None:
        verb = self._parsed.verb
        if verb is None or not verb.records:
            return
        try:
            # `term` ends a server, or only a message.
            fault = verb.records == "fault" and not self.values.get("consumer")
            current_session().target().mark("fault" if fault else "run", self.line, ok)
        except LabError:
            return


def _canonical(line: str) -> str:
    """As it would be typed in a terminal."""
    line = line.strip().lstrip("%")
    first, _, rest = line.partition(" ")
    if first == "js":
        return f"nats {rest.strip()}"
    return line if first in ROOTS else f"nats {line}".strip()


async def _watched(context: Context, work: Coroutine[Any, Any, Any]) -> Any:
    """Do the work, and give up as soon as the server that it needs is down."""
    with notices.collected_in(context.warnings):
        task = asyncio.ensure_future(work)
    gone: asyncio.Future[ServerError] = asyncio.get_running_loop().create_future()

    def heard(change: Change) -> None:
        found = context.trouble() if change.state == "down" else None
        if isinstance(found, ServerError) and not gone.done():
            gone.set_result(found)

    stop = None
    if not context.elsewhere:
        try:
            stop = context.lab.fleet.listen(heard)
        except LabError:
            stop = None
    try:
        await asyncio.wait({task, gone}, return_when=asyncio.FIRST_COMPLETED)
        if not task.done():
            # What the server sent last may still be on its way to us.
            await asyncio.wait({task}, timeout=0.2)
        if not task.done():
            raise gone.result()
        result = task.result()
        if isinstance(result, Result) and (why := await doubt(context)):
            result.notes.append(why)
        return result
    except (NatslabError, asyncio.CancelledError) as e:
        if isinstance(e, (Timeout, ClientError)):
            found = context.trouble() or await because(context, e)
            if found is not None:
                raise found from None
        raise
    except Exception as e:
        found = context.trouble()
        if found is not None:
            raise found from None
        said = client_errors.sentence(
            e, doing=context.path.partition(" ")[2], where=context.where, timeout=context.timeout
        )
        raise (await because(context, said) or said) from None
    finally:
        if stop is not None:
            stop()
        # More than once: nats-py swallows a cancellation that comes while it hands over its buffer.
        for _ in range(5):
            if task.done():
                break
            task.cancel()
            await asyncio.wait({task}, timeout=0.2)
        # Nobody waits any more for what it may still raise; asyncio would write that into a later cell.
        task.add_done_callback(lambda done: done.cancelled() or done.exception())
        gone.cancel()


class Script:
    """Several lines, one after the other; stops at the first that fails."""

    def __init__(self, lines: list[tuple[int, str]], names: Mapping[str, Any] | None) -> None:
        self.lines = lines
        self._names = names

    def run(self) -> Results:
        """The results of all lines.

        Raises the natslab error of the line that failed, which says the line's number.
        """
        results: list[Any] = []
        for number, text in self.lines:
            try:
                results.append(parse(text, names=self._names).run())
            except NatslabError as e:
                e.what = f"Line {number}, {_short(masked(text))}: {e.what}"
                e.args = (e.what, e.hint)
                raise
        return Results(results)


def _short(text: str) -> str:
    text = " ".join(text.split())
    return text if len(text) <= 60 else text[:59] + "…"


class Results(list[Any]):
    """The results of a script, shown one under the other."""

    def __repr__(self) -> str:
        return "\n".join(repr(r) for r in self)

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        printer.text(repr(self))


def parse(
    line: str, body: str | None = None, *, names: Mapping[str, Any] | None = None, python: bool = True
) -> Command | Script:
    """Read one line, with or without the leading `nats`; `natslab ...` and `js ...` are those magics' lines.

    Parameters
    ----------
    line: the words, as after `%nats` or in a terminal.
    body: the cell body of the `%%` form.
    names: what `{=expr}` and Python in the body may use, when not the notebook's own names.
    python: whether `{=expr}` means anything; not so in a line that holds foreign words.

    Raises CommandError when the line makes no sense. Nothing is done before `run()`.
    """
    if not isinstance(line, str) or not (body is None or isinstance(body, str)):
        raise CommandError("A line is text.", "parse('pub orders.new hello')")
    try:
        said = shell_words.split(line)
        bare = said[1:] if said and said[0] == "nats" else said
        if bare[:1] == ["script"]:
            return _script(bare, body, names)
        parsed = read(line, names, python, body is not None)
        if body is not None and parsed.verb is not None and not parsed.verb.takes_body:
            raise CommandError(
                f"{parsed.verb.name} takes no cell body.", f"Write it with one %: %{parsed.path} …"
            )
        if body == "" and parsed.verb is not None:
            raise CommandError(
                "The cell body is empty.", f"Write it under the line, or send nothing: %{parsed.path} … ''"
            )
        if body and python and parsed.path != "natslab proves":  # whose body is a cell in its own right
            parsed.notes += shell_words.in_body(
                body, current_session().variables() if names is None else names
            )
    except NatslabError:
        raise
    except RecursionError:
        raise CommandError("The line is too deeply nested.", "Make it simpler.") from None
    return Command(line, parsed, body, names)


def _script(said: list[str], body: str | None, names: Mapping[str, Any] | None) -> Script:
    if len(said) > 1:
        raise CommandError(
            f"script cannot use the words {' '.join(said[1:])!r}.", "Put the lines in the cell body."
        )
    if body is None:
        raise CommandError(
            "script takes its lines from the cell body.", "Write %%nats script, and one line under the other."
        )
    lines = shell_words.script(body)
    if not lines:
        raise CommandError(
            "There is no line in the cell body.", "Write for example: nats pub orders.new hello"
        )
    return Script(lines, names)
