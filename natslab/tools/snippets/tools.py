"""Find and run compilers and package managers."""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from natslab._system.files import read_shared
from natslab._system.signals import Signal
from natslab._util.escaping import one_line
from natslab._util.redaction import redact
from natslab.errors import CommandError, ServerError
from natslab.frontend import Progress
from natslab.servers.process.supervisor import supervisor
from natslab.servers.process.uninterrupted import uninterrupted
from natslab.tools.peers.catalogue import PEERS, Found

TIMEOUT = 1800  # seconds; a first build also compiles the client's dependencies
MAX_LINES, MAX_LENGTH = 8, 400  # of a tool's output in an error
#: As the system words it, but not in a string that a compiler quotes.
_NO_SPACE = re.compile(
    r'(?i)(?:no space left on device|disk quota exceeded|not enough space on the disk)[^"]*$'
)


class ToolError(CommandError):
    """A tool has failed. `lines` are from its output."""

    def __init__(self, what: str, hint: str, lines: Sequence[str] = ()) -> None:
        super().__init__(what, hint)
        self.lines = lines

    @property
    def quoted(self) -> list[str]:
        """The first lines, shortened, which are shown above the hint."""
        shown = [one_line(redact(line.strip()), MAX_LENGTH) for line in self.lines[:MAX_LINES]]
        return shown + [f"and {len(self.lines) - MAX_LINES} more"] * (len(self.lines) > MAX_LINES)


class CompileError(ToolError):
    """A compiler's `errors`, each with the line that the user sees."""

    def __init__(self, language: str, errors: Sequence[tuple[int, str]], hint: str) -> None:
        lines = [f"line {line}: {' '.join(text.split())}" for line, text in errors]
        super().__init__(f"The {language} code does not compile.", hint, lines)


class ToolResult(NamedTuple):
    """A tool's exit code, and both of its output streams."""

    exit_code: int
    output: str

    def check(self, failure: str, hint: str) -> str:
        """Return the output. Raises CommandError, which quotes its end, if the tool has failed."""
        if self.exit_code:
            raise ToolError(f"{failure}.", hint, self.output.strip().splitlines()[-MAX_LINES:])
        return self.output


def require(name: str) -> Found:
    """Return an installed peer. Raises CommandError if it is missing."""
    if (found := PEERS[name].locate()) is None:
        raise CommandError(
            f"This needs {PEERS[name].description}, which was not found.",
            f"To get it: {PEERS[name].installation}",
        )
    return found


def run_tool(
    activity: str, command: Sequence[str | Path], cwd: Path, env: Mapping[str, str] | None = None
) -> ToolResult:
    """Run a program, given by its full path, and show the `activity`, such as "compiling", if it takes long.

    It ends with an interrupt, and with this process. Raises CommandError after TIMEOUT, or if a disk is full.
    """
    progress = Progress(activity)
    result = progress.run(_run([*map(str, command)], cwd, {**os.environ, **(env or {})}, progress.update))
    if result.exit_code and (
        lines := [line for line in result.output.splitlines() if _NO_SPACE.search(line)]
    ):
        raise ToolError(
            f"A disk became full while {activity}.", "Free some space there, and run it again.", lines
        )
    return result


async def _run(argv: list[str], cwd: Path, env: dict[str, str], report: Callable[[str], None]) -> ToolResult:
    owner, started, stack = supervisor(), time.monotonic(), contextlib.AsyncExitStack()
    exited: asyncio.Future[int] = asyncio.get_running_loop().create_future()

    def on_event(event: str, code: int) -> None:
        if event in ("exited", "lost") and not exited.done():
            exited.set_result(code if event == "exited" else 1)

    async def kill(pid: int) -> None:
        await owner.signal_group(pid, Signal.SIGKILL)
        await exited

    async def start() -> Path:
        folder = await owner.make_folder()
        stack.push_async_callback(owner.remove_folder, folder)
        # A killed compiler leaves its temporary files behind.
        env.update(dict.fromkeys(("TMPDIR", "TEMP", "TMP"), str(folder)))
        stack.push_async_callback(kill, await owner.start(argv, folder / "log", None, on_event, env, cwd))
        return folder / "log"

    try:
        log = await uninterrupted(start())
        while True:
            await asyncio.wait([exited], timeout=1)
            output = read_shared(log)[1].decode(errors="replace")
            if exited.done():
                return ToolResult(exited.result(), output)
            if (seconds := time.monotonic() - started) > TIMEOUT:
                raise CommandError(f"{Path(argv[0]).name} did not end within {TIMEOUT} s.", "Run it again.")
            latest = one_line(redact(output.rstrip().rpartition("\n")[2]), 60)
            report(f", {seconds:.0f} s" + f" ({latest})" * bool(latest))
    finally:
        with contextlib.suppress(ServerError):  # the supervisor has died, and the tool with it
            await uninterrupted(stack.aclose())
