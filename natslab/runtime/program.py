"""`Program`: the public interface to one of the user's own programs in a lab."""

from __future__ import annotations

import asyncio
import secrets
import sys
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path
from typing import TypeVar

from natslab import frontend
from natslab._util.text import command as format_command
from natslab.errors import CommandError, LabError, Timeout
from natslab.loop import loop, run
from natslab.servers.process import disk
from natslab.servers.programs.copy import POLL_INTERVAL, Copy
from natslab.servers.programs.labels import Naming
from natslab.servers.programs.launch import CommandLike, Launch, merge_variables, prepare
from natslab.servers.programs.manager import Programs

T = TypeVar("T")

READY_TIMEOUT = 15.0  # seconds within which a program must connect
STOP_GRACE = 5.0  # seconds between SIGTERM and SIGKILL

# Runs a cell's code as a script in which `await` may be used at the top level, as in a notebook.
_RUN_SOURCE = """\
import ast, asyncio, os, sys, types
# As in a kernel, a file in the working folder can be imported, but hides none of Python's modules, or nats.
packages = [i for i, p in enumerate(sys.path) if p.endswith("-packages") and not os.path.isfile("nats.py")]
sys.path.insert(min(packages, default=len(sys.path)), "")
path = sys.argv[0] = sys.argv.pop(1)
with open(path, encoding="utf-8") as file:
    code = compile(file.read(), path, "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
async def run(coroutine):
    await coroutine
    while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)  # asyncio logs a task's error
main = types.ModuleType("__main__")
sys.modules["__main__"], main.__file__ = main, path  # pickle and type hints look classes up there
if coroutine := eval(code, vars(main)):
    asyncio.run(run(coroutine))
"""


class Program:
    """Your own program in a lab, or one of its copies; `Lab.program` returns one.

    Its methods act on all of its copies, and wait until they are done. They raise LabError if no copy is in a
    suitable state.

    Examples
    --------
    >>> billing = lab.program("billing", "python worker.py", copies=2)
    >>> billing.copies[0].kill()
    >>> billing.copies[0].restart()
    >>> print(billing.log())
    """

    def __init__(self, manager: Programs, name: str) -> None:
        self.name = name
        self._manager = manager
        self._copies = manager.find(name)

    def __repr__(self) -> str:
        return f"program {self.name}: {self.state}"

    @property
    def label(self) -> str:
        """Its name in views. It differs from `name` mainly for a snippet that you have named."""
        return self._manager.get_label(self.name)

    @property
    def copies(self) -> list[Program]:
        """Its copies, each of which can be killed, frozen and restarted by itself."""
        return [Program(self._manager, copy.label) for copy in self._copies]

    @property
    def state(self) -> str:
        """The state of its copies: "running", "frozen", "exited" or "external"; joined if they differ."""
        return ", ".join(dict.fromkeys(copy.state for copy in self._copies)) or "exited"

    @property
    def command(self) -> list[str]:
        """The executable's full path and its arguments; [] for a program that is started elsewhere."""
        launch = self._copies[0].launch
        return list(launch.argv) if launch else []

    @property
    def url(self) -> str:
        """The address of its first copy. Clients of this OS user need no credentials there."""
        return self._copies[0].url

    @property
    def env(self) -> dict[str, str]:
        """NATS_URL and the credentials, such as NATS_USER and NATS_PASSWORD, for its first copy."""
        return self._copies[0].variables

    @property
    def pid(self) -> int:
        """The process ID of its first copy; 0 if that is not running."""
        return self._copies[0].pid

    @property
    def exit_code(self) -> int | None:
        """The exit code of its first copy, negative for a signal; None while that is running."""
        return self._copies[0].exit_code

    @property
    def connections(self) -> int:
        """The number of connections that its copies have open."""
        return sum(copy.status.connections for copy in self._copies)

    def _each(self, action: Callable[[Copy], Awaitable[T]], verb: str, *states: str) -> list[T]:
        """Await `action` for each copy in one of `states` concurrently, and return the results."""
        if self._manager.find(self.name) != self._copies or not self._copies:
            raise LabError(f"The program {self.name} has been removed.", "Add it to a running lab again.")
        chosen = [copy for copy in self._copies if copy.state in states]
        if not chosen and self.state == "external":
            raise LabError(
                f"natslab cannot {verb} {self.name}, because it was started elsewhere.",
                "Do that where you started it, or let natslab start it: %natslab program add NAME -- COMMAND",
            )
        if not chosen:
            condition = "has exited" if self.state == "exited" else f"is {self.state}"
            raise LabError(
                f"natslab cannot {verb} {self.label}, because it {condition}.",
                "To see the state of each copy, run: %natslab program ls",
            )

        async def run_all() -> list[T]:
            return await asyncio.gather(*map(action, chosen))

        return run(run_all())

    def _end(self, action: Callable[[Copy], Awaitable[T]], verb: str, *states: str) -> list[T]:
        """Call `_each` with an action that ends a copy, and wait until the servers have noticed."""
        proxy = self._manager.proxy
        return self._each(lambda copy: proxy.disconnect_with(copy.label, action(copy)), verb, *states)

    def kill(self) -> None:
        """Simulate a crash (SIGKILL). For a program that was started elsewhere, drop its connections.

        Returns once its servers have noticed, or after about a second.
        """
        self._end(Copy.kill, "kill", "running", "frozen", "external")

    def stop(self, grace: float = STOP_GRACE) -> bool:
        """Send SIGTERM, and after `grace` seconds SIGKILL. Return whether it exited by itself in time.

        Like `kill`, it then waits until its servers have noticed.
        """
        return all(self._end(lambda copy: copy.stop(grace), "stop", "running", "frozen"))

    def freeze(self, seconds: float | None = None) -> None:
        """Suspend it (SIGSTOP) until it is thawed, or for at most `seconds`. Its connections stay open."""

        async def thaw_later(copy: Copy, number: int, delay: float) -> None:
            await asyncio.sleep(delay)
            if copy.state == "frozen" and copy.freezes == number:
                await copy.thaw()

        async def freeze_copy(copy: Copy) -> None:
            await copy.freeze()
            if seconds is not None:
                loop().spawn(thaw_later(copy, copy.freezes, seconds))

        self._each(freeze_copy, "freeze", "running")

    def thaw(self) -> None:
        """Resume it (SIGCONT)."""
        self._each(Copy.thaw, "thaw", "frozen")

    def restart(self, timeout: float = READY_TIMEOUT) -> None:
        """Stop it if it is running, start it again, and wait until it is ready."""

        async def restart_copy(copy: Copy) -> None:
            if copy.state != "exited":
                await copy.stop(STOP_GRACE)
            await _start_until_ready(copy, timeout)

        self._each(restart_copy, "restart", "running", "frozen", "exited")

    def wait(self, timeout: float = 30.0) -> int:
        """Wait until it has exited, and return the first exit code that is not 0, or else 0.

        Raises Timeout if it is still running after `timeout` seconds.
        """

        async def wait_for_exit(copy: Copy) -> int:
            try:
                async with asyncio.timeout(timeout):
                    while copy.exit_code is None:
                        await asyncio.sleep(POLL_INTERVAL)
            except TimeoutError:
                raise Timeout(f"{copy.label} has not exited after {timeout:g} s.", "Wait longer.") from None
            return copy.exit_code

        return next(filter(None, self._each(wait_for_exit, "wait for", "running", "frozen", "exited")), 0)

    def log(self) -> str:
        """Return the last 256 KiB of each copy's stdout and stderr; with several copies, under its label."""

        async def read() -> str:
            return format_output(self._copies)

        return run(read())

    def remove(self) -> None:
        """Stop it gracefully, close its addresses and remove it from the lab."""
        if self.name not in self._manager.copies and self._manager.find(self.name):
            raise CommandError(
                f"{self.name} is one copy of a program, and cannot be removed by itself.",
                format_command("To stop it, run: %natslab term", self.name),
            )
        try:
            if any(copy.pid for copy in self._copies):
                self.stop()
        finally:
            if self._manager.copies.get(self.name) == self._copies:
                run(self._manager.remove(self.name))


def format_output(copies: list[Copy]) -> str:
    """Return the output of these copies, each line after its copy's label if there are several."""
    lines = []
    for copy in copies:
        text, prefix = copy.output.text(), f"{copy.label}: " if len(copies) > 1 else ""
        omitted = ["(earlier output was discarded)"] if copy.output.dropped else []
        lines += [prefix + line for line in (*omitted, *text.splitlines())]
    return "".join(f"{line}\n" for line in lines)


async def _start_until_ready(copy: Copy, timeout: float | None) -> None:
    """Start a copy and, unless `timeout` is None, wait until it is ready; kill it if that fails."""
    try:
        await copy.start()
        if timeout is not None:
            await copy.wait_ready(timeout)
    except BaseException:
        await asyncio.shield(asyncio.ensure_future(copy.kill()))
        raise


def _source_command(source: str, folder: Path) -> list[str]:
    """Save Python code in `folder`, and return the command that runs it. Raises CommandError if invalid."""
    import ast

    try:
        compile(source, "<program>", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
    except (SyntaxError, ValueError) as e:
        raise CommandError(
            f"The program is not valid Python: {e}.",
            "Fix the code. It runs in its own process, without magics or the notebook's variables.",
        ) from None
    path = folder / f"program-{secrets.token_hex(4)}.py"
    disk.write(path, source)
    return [sys.executable, "-P", "-c", _RUN_SOURCE, str(path)]


def add_program(
    manager: Programs,
    name: str,
    command: CommandLike | None,
    *,
    source: str | None,
    copies: int,
    env: Mapping[str, str] | None,
    secrets: Mapping[str, str] | None,
    cwd: str | Path | None,
    user: str,
    port: int,
    timeout: float | None,
) -> Program:
    """Add and start a program as `Lab.program` describes; with `timeout` None, do not wait for it."""
    if source is not None:
        if command is not None:
            raise CommandError("A program has either a command or Python code.", "Omit one of them.")
        command = _source_command(source, manager.folder)
    launch = None if command is None else prepare(command, cwd, merge_variables(env, secrets))
    return launch_program(manager, name, launch, copies=copies, user=user, port=port, timeout=timeout)


def launch_program(
    manager: Programs,
    name: str,
    launch: Launch | None,
    *,
    copies: int = 1,
    user: str,
    port: int = 0,
    timeout: float | None,
    naming: Naming | None = None,
) -> Program:
    """Add and start a program whose command is prepared, or with `naming` a snippet; see `add_program`."""
    progress = frontend.Progress()
    progress.update(f"{(naming and (naming.given or naming.file)) or name} is starting")

    async def add() -> None:
        added = await manager.add(name, launch, copies, user, port, naming=naming)
        starts = [asyncio.ensure_future(_start_until_ready(copy, timeout)) for copy in added if launch]
        try:
            await asyncio.gather(*starts)
        except BaseException as error:
            for start in starts:
                start.cancel()
            await asyncio.gather(*starts, return_exceptions=True)
            if isinstance(error, LabError) and any((copy.exit_code or 0) > 0 for copy in added):
                error.hint += " " + format_command("For its output, run: %natslab log", name)
                error.args = (error.what, error.hint)
            else:
                await manager.remove(name)
            raise

    progress.run(add())
    return Program(manager, name)
