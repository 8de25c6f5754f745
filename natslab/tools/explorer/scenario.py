"""Load a scenario, and run its functions on a thread of their own, where they cannot block natslab."""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import inspect
import sys
import threading
import traceback
import types
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from natslab._util.files import EncodingError, decode_text
from natslab._util.redaction import redact
from natslab._util.text import did_you_mean, join_names
from natslab._util.user_secrets import Secrets
from natslab.errors import CommandError
from natslab.servers.config.topology import MAX_SERVERS
from natslab.servers.programs.manager import MAX_COPIES

FAULTS = (
    "kill", "drop", "sigterm", "restart", "shutdown", "lame-duck", "delete-consumer", "freeze", "delay",
    "lose", "late", "leader", "partition",
)  # fmt: skip
CLUSTER_FAULTS = ("leader", "partition")
FUNCTIONS = ("setup", "workload", "invariant")
MAX_PAUSE = 600.0  # seconds
_MAX_SIZE = 1024 * 1024  # bytes
_MODULE = "natslab_scenario"


@dataclass(frozen=True)
class Settings:
    """A scenario's COPIES, FAULTS, PAUSE (in seconds), SERVERS and IGNORE."""

    copies: int
    faults: tuple[str, ...]
    pause: float
    servers: int
    ignore: tuple[str, ...]


class Scenario:
    """The Python source of a scenario. `name` is its path as the user gave it, or "<cell>".

    `overrides` replace its variables once it is loaded. Raises CommandError if it does not compile.
    """

    def __init__(
        self, source: str, name: str, folder: Path, overrides: Mapping[str, object] | None = None
    ) -> None:
        self.name, self.folder, self.overrides = name, folder, dict(overrides or {})
        try:
            self._code = compile(source, name, "exec")
        except (SyntaxError, ValueError, RecursionError) as e:
            raise CommandError(f"The scenario is not valid Python: {e}.", "Fix it and try again.") from None

    @classmethod
    def read(cls, path: str | Path, overrides: Mapping[str, object] | None = None) -> Scenario:
        """Return the scenario in a file. Raises CommandError if it cannot be read or does not compile."""
        file = Path(path).expanduser()
        try:
            if file.exists() and (not file.is_file() or file.stat().st_size > _MAX_SIZE):
                raise ValueError("it is not a file of at most 1 MiB")
            source = decode_text(file.read_bytes())
        except EncodingError as e:
            raise CommandError(*e.explain(f"The scenario {path}")) from None
        except (OSError, ValueError) as e:
            raise CommandError(
                f"The scenario {path} cannot be read: {getattr(e, 'strerror', None) or e}.",
                "Specify a Python file, saved as UTF-8, that defines setup, workload and invariant.",
            ) from None
        return cls(source, str(path), file.absolute().parent, overrides)

    def load(self) -> dict[str, Any]:
        """Run the source in a new module, and return its variables. It may import modules beside it."""
        module = types.ModuleType(_MODULE)
        module.__file__ = str(self.folder / Path(self.name).name)
        sys.modules[_MODULE] = module  # dataclasses look their module up
        sys.path.append(str(self.folder))
        try:
            exec(self._code, vars(module))
        finally:
            sys.path.remove(str(self.folder))
        vars(module).update(self.overrides)
        return vars(module)

    def describe_error(self, error: BaseException, secrets: Secrets | None = None) -> str:
        """Return an exception on one line without secrets: an assertion's message, or its type and place."""
        frames = [frame for frame in traceback.extract_tb(error.__traceback__) if frame.filename == self.name]
        place = f" (line {frames[-1].lineno})" if frames else ""
        text = " ".join(redact((secrets or Secrets()).mask(str(error))).split())[:500]
        if isinstance(error, AssertionError):
            return (
                text or f"{frames[-1].line if frames and frames[-1].line else 'an assertion'} failed{place}"
            )
        return f"{type(error).__name__}{': ' if text else ''}{text}{place}"


def read_settings(variables: Mapping[str, Any]) -> Settings:
    """Return the settings among a scenario's variables. Raises CommandError if one is invalid."""
    settings = Settings(
        copies=read_count("COPIES", variables.get("COPIES", 1), MAX_COPIES),
        faults=read_faults(variables.get("FAULTS")),
        pause=variables.get("PAUSE", 1.5),
        servers=read_count("SERVERS", variables.get("SERVERS", 1), MAX_SERVERS),
        ignore=read_strings("IGNORE", variables.get("IGNORE", ()), '["heartbeat.>"]'),
    )
    if not isinstance(settings.pause, int | float) or not 0 < settings.pause <= MAX_PAUSE:
        raise CommandError(
            f"PAUSE must be a number of seconds above 0 and up to {MAX_PAUSE:g}.", "For example: PAUSE = 1.5"
        )
    return settings


def check_cluster_size(faults: Iterable[str], servers: int, hint: str) -> None:
    """Raise CommandError with `hint` if one of the faults needs more servers."""
    if servers < 3 and (needed := [fault for fault in faults if fault in CLUSTER_FAULTS]):
        raise CommandError(f"The fault {needed[0]!r} needs a cluster of at least three servers.", hint)


def check_functions(variables: dict[str, Any]) -> None:
    """Raise CommandError unless a loaded scenario has valid functions; only `ready` is optional."""
    for name in (*FUNCTIONS, *["ready"] * is_ready_function(variables.get("ready"))):
        _check_function(name, variables.get(name))


def is_ready_function(value: Any) -> bool:
    """Return whether a scenario's `ready` is meant for natslab, and is not, say, an event of its own."""
    return inspect.isfunction(value) and len(inspect.signature(value).parameters) == 2


def _check_function(name: str, function: Any) -> None:
    """Raise CommandError unless `function` is async and takes the client and the folder."""
    hint = f"Define it like this: async def {name}(nc, folder): …"
    if function is None:
        raise CommandError(f"The scenario has no function called {name}.", hint)
    if not inspect.iscoroutinefunction(function):
        raise CommandError(f"The scenario's {name} is not an async function.", hint)
    try:
        inspect.signature(function).bind(None, None)
    except TypeError:
        raise CommandError(f"The scenario's {name} must take two arguments.", hint) from None


def read_count(name: str, value: Any, limit: int) -> int:
    """Return a value that must be a whole number from 1 to `limit`. Raises CommandError."""
    if not isinstance(value, int) or not 1 <= value <= limit:
        raise CommandError(f"{name} cannot be {repr(value)[:60]}.", f"Use a whole number from 1 to {limit}.")
    return value


def read_strings(name: str, value: Any, example: str) -> tuple[str, ...]:
    """Return a setting that must be a string or a collection of strings. Raises CommandError."""
    values = [value] if isinstance(value, str) else value
    if not isinstance(values, list | tuple | set) or not all(isinstance(item, str) for item in values):
        raise CommandError(f"{name} must be a list of strings.", f"For example: {name} = {example}")
    return tuple(values)


def read_faults(value: Any) -> tuple[str, ...]:
    """Return the declared kinds of fault. Raises CommandError if there are none, or one is unknown."""
    choices = f"The faults are {join_names(FAULTS)}."
    if not value:
        raise CommandError(
            "The scenario must name the faults that its invariant is meant to survive.",
            f'For example: FAULTS = ["kill", "drop"]. {choices}',
        )
    names = read_strings("FAULTS", value, '["kill", "drop"]')
    faults = ["leader" if "leader" in name else name for name in names]  # also "leader kill" and the like
    for fault in faults:
        if fault not in FAULTS:
            raise CommandError(
                f"There is no fault called {fault[:60]!r}.", did_you_mean(fault, FAULTS) or choices
            )
    return tuple(faults)


class ScenarioError(Exception):
    """Wraps whatever a scenario's code raised, including SystemExit, as `error`."""

    def __init__(self, error: BaseException) -> None:
        super().__init__(error)
        self.error = error


class ScenarioThread:
    """A thread with its own event loop, for the code of one run. Use it on natslab's loop."""

    def __init__(self) -> None:
        self._loop = asyncio.new_event_loop()
        # Errors of background tasks would be printed into the user's output at every schedule.
        self._loop.set_exception_handler(lambda loop, context: None)
        self._thread = threading.Thread(target=self._serve, name="natslab-scenario", daemon=True)
        self._thread.start()

    def _serve(self) -> None:
        """Run the loop until it is stopped, then cancel its tasks and close it."""
        with contextlib.suppress(BaseException), contextlib.closing(self._loop):
            try:
                self._loop.run_forever()
                for task in (tasks := asyncio.all_tasks(self._loop)):
                    task.cancel()
                if tasks:
                    self._loop.run_until_complete(asyncio.wait(tasks, timeout=0.5))
            finally:
                # Some survive, or start meanwhile. Collected after the loop, they print a traceback.
                for task in asyncio.all_tasks(self._loop):
                    with contextlib.suppress(Exception):
                        task.get_coro().close()

    def start(self, function: Callable[..., Any], *args: object) -> asyncio.Future[Any]:
        """Call `function` on the thread, and return a future of its result, or of a ScenarioError."""

        async def call() -> Any:
            try:
                result = function(*args)
                return await result if inspect.isawaitable(result) else result
            except BaseException as e:
                raise ScenarioError(e) from None

        future = asyncio.wrap_future(asyncio.run_coroutine_threadsafe(call(), self._loop))
        future.add_done_callback(lambda done: done.cancelled() or done.exception())
        return future

    async def close(self) -> None:
        """End the thread. Code that never awaits is interrupted, unless it is inside one blocking call."""
        with contextlib.suppress(RuntimeError):  # the scenario has ended the loop itself
            self._loop.call_soon_threadsafe(self._loop.stop)
        for tick in range(300):
            if not self._thread.is_alive():
                return
            if tick == 150:
                thread = ctypes.c_ulong(self._thread.ident or 0)
                ctypes.pythonapi.PyThreadState_SetAsyncExc(thread, ctypes.py_object(SystemExit))
            await asyncio.sleep(0.004)
