"""The client of the supervisor, the child process that kills all servers when this process exits.

`%load_ext` starts the supervisor without waiting, so that the first server need not wait for its startup.
"""

from __future__ import annotations

import asyncio
import atexit
import contextlib
import json
import os
import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from natslab._system import temp_folders
from natslab._system.pipes import follow_pipe
from natslab._system.python import module_command
from natslab._system.signals import Signal
from natslab._system.subprocesses import call_after_fork, start_piped
from natslab._util import fence_hooks
from natslab.errors import LabError, ServerError
from natslab.loop import run
from natslab.servers.process import disk

_CHILD_MODULE = "natslab.servers.process.supervisor_child"
#: Seconds for one of natslab's processes to start or to reply. That takes 0.1 s at most, but many seconds
#: when programs compete for the CPU. A process that has died is noticed at once.
PROCESS_TIMEOUT = 60.0

ProcessListener = Callable[[str, int], None]  # event ("exited", "stopped", "continued", "lost"), exit code


class Supervisor:
    """A handle on one supervisor process. Except for the constructor and `close`, use natslab's loop."""

    def __init__(self) -> None:
        """Start the supervisor process without waiting for it, and register `close` to run at exit."""
        self._owner_pid = os.getpid()
        self._process = start_piped(module_command(_CHILD_MODULE, str(self._owner_pid)))
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._stdin = self._process.stdin
        self._stdout = self._process.stdout
        self._is_reading = False
        self._partial_line = b""
        self._last_id = 0
        self._pending: dict[int, tuple[asyncio.Future[dict[str, Any]], ProcessListener | None]] = {}
        self._listeners: dict[int, ProcessListener] = {}
        self._folders: dict[Path, dict[str, bytes]] = {}  # with the files of `make_file`
        self.alive = True
        self._closed = False
        atexit.register(self.close)

    @property
    def pid(self) -> int:
        """The supervisor's process id."""
        return self._process.pid

    async def make_folder(self, prefix: str = "natslab_", within: Path | None = None) -> Path:
        """Create and return a private temporary folder that is removed when this process exits.

        It is created in `within`, by default the system's temporary folder. Raises ServerError.
        """
        base = str(within or tempfile.gettempdir())
        path = Path((await self._request("folder", base=base, prefix=prefix))["path"])
        self._folders[path] = {}
        return path

    async def make_file(self, path: Path, text: str, folder: Path) -> bool:
        """Create a private file that is removed along with `folder`; return False if it already exists.

        Raises ServerError.
        """
        if is_made := bool(
            (await self._request("file", path=str(path), text=text, folder=str(folder)))["made"]
        ):
            self._folders.get(folder, {})[str(path)] = text.encode(errors="replace")
        return is_made

    async def remove_folder(self, path: Path) -> None:
        """Remove a folder that `make_folder` made. Raises ServerError."""
        await self._request("remove", path=str(path))
        self._folders.pop(path, None)

    async def lock(self, store: Path) -> None:
        """Create the store folder and lock it, until `unlock` is called and its last server has exited.

        Raises LabError if another lab holds the lock, and ServerError if the folder cannot be written.
        """
        request = asyncio.ensure_future(self._request("lock", path=str(store)))
        try:
            holder = (await asyncio.shield(request))["holder"]
        except asyncio.CancelledError:
            if (await request)["holder"] is None:  # we got the lock, and nothing else would release it
                await self.unlock(store)
            raise
        if holder is not None:
            owner = "this notebook" if holder == self._owner_pid else f"process {holder or 'unknown'}"
            raise LabError(
                f"The store folder {store} is in use by another lab, which is running in {owner}.",
                "Stop that lab first with `%natslab down`, or use another folder.",
            )

    async def unlock(self, store: Path) -> None:
        """Release the lock on a store folder, leaving its contents."""
        await self._request("unlock", path=str(store))

    async def start(
        self,
        argv: list[str],
        output: Path,
        store: Path | None,
        on_event: ProcessListener,
        env: dict[str, str] | None = None,
        cwd: Path | None = None,
    ) -> int:
        """Start a program that is killed when this process exits, and return its process ID.

        Its output goes to the file `output`, and it inherits the lock on `store`. `on_event(event, code)` is
        called on the loop when it exits, is stopped or continues, or is lost with the supervisor. With `cwd`
        it runs in that folder and in its own process group, for `signal_group`. Raises ServerError.
        """
        reply = await self._request(
            "start",
            on_event,
            argv=argv,
            output=str(output),
            store=None if store is None else str(store),
            env=fence_hooks.active.confine_program(env) if cwd else env,  # servers and proxies have no cwd
            cwd=None if cwd is None else str(cwd),
        )
        return int(reply["pid"])

    async def signal(self, pid: int, number: Signal) -> bool:
        """Send a signal to a supervised process; return False if it has already exited."""
        return bool((await self._request("signal", pid=pid, number=int(number)))["sent"])

    async def signal_group(self, pid: int, number: int) -> bool:
        """Signal all processes that descend from one started with `cwd`; return False if none is left."""
        return bool((await self._request("signal_group", pid=pid, number=int(number)))["sent"])

    def close(self, wait: float = 1.0) -> None:
        """Make the supervisor kill its processes, remove its folders and exit; wait up to `wait` seconds.

        Any thread may call this. It does nothing in a forked child.
        """
        if os.getpid() != self._owner_pid:
            return
        self._closed = True
        with contextlib.suppress(OSError):
            self._stdin.close()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(wait)
        # The supervisor has removed them, unless it was killed, as ipykernel does at its exit on Windows.
        for folder, contents in tuple(self._folders.items()):
            if self._process.returncode:
                temp_folders.remove_unchanged(contents)
            with contextlib.suppress(OSError):
                temp_folders.remove_tree(str(folder))

    # the pipe

    async def _request(
        self, op: str, on_event: ProcessListener | None = None, /, **body: Any
    ) -> dict[str, Any]:
        """Send the request `op` to the supervisor and return its reply. Raises ServerError.

        `on_event` is registered for the events of the process that the request starts. The first request
        attaches the pipe's reader to the running loop.
        """
        loop = asyncio.get_running_loop()
        if not self._is_reading:
            self._is_reading = True
            follow_pipe(self._stdout.fileno(), self._on_output)
        if not self.alive:
            raise _died_error()
        self._last_id += 1
        request_id = self._last_id
        future: asyncio.Future[dict[str, Any]] = loop.create_future()
        self._pending[request_id] = future, on_event
        try:
            self._stdin.write(json.dumps({"id": request_id, "op": op, **body}).encode() + b"\n")
            async with asyncio.timeout(PROCESS_TIMEOUT):  # wait_for can swallow a cancellation (3.11)
                reply = await future
        except TimeoutError:
            raise ServerError(
                "The supervisor process for this lab's servers is not responding.",
                "Run `%natslab down`, then `%natslab up`.",
            ) from None
        except (OSError, ValueError):
            raise _died_error() from None
        finally:
            self._pending.pop(request_id, None)
        if "error" in reply:
            raise disk.write_error(reply["path"], reply["error"])
        return reply

    def _on_output(self, data: bytes) -> None:
        """Handle the supervisor's output: pass process events to listeners, and replies to their requests.

        A start reply registers its listener, and an "exited" event removes it. At EOF the supervisor is
        marked as dead.
        """
        if not data:
            self._on_eof()
            return
        *lines, self._partial_line = (self._partial_line + data).split(b"\n")
        for line in lines:
            message = json.loads(line)
            if "event" in message:
                listener = self._listeners.get(message["pid"])
                if message["event"] == "exited":
                    self._listeners.pop(message["pid"], None)
                if listener is not None:
                    listener(message["event"], message.get("code", 0))
                continue
            future, listener = self._pending.get(message["id"], (None, None))
            if listener is not None and "pid" in message:
                self._listeners[message["pid"]] = listener  # now: the next line may report its exit
            if future is not None and not future.done():
                future.set_result(message)

    def _on_eof(self) -> None:
        """Mark the supervisor as dead, fail pending requests, and unless closed send listeners "lost".

        Also closes both pipes and removes all listeners.
        """
        self.alive = False
        self._stdout.close()
        with contextlib.suppress(OSError):
            self._stdin.close()
        for future, _ in self._pending.values():
            if not future.done():
                future.set_exception(_died_error())
        if self._closed:  # this process is exiting, and its listeners with it
            return
        listeners, self._listeners = self._listeners, {}
        for listener in listeners.values():
            listener("lost", -Signal.SIGKILL)  # they die with it


def _died_error() -> ServerError:
    """Return the error that the supervisor has died."""
    return ServerError(
        "The supervisor process for this lab has died, and its servers stopped with it.",
        "Run `%natslab down`, then `%natslab up`.",
    )


_instance: Supervisor | None = None
_lock = threading.Lock()


def supervisor() -> Supervisor:
    """Return this process's supervisor, starting one without waiting if none is alive."""
    global _instance
    with _lock:
        # Poll too: a supervisor's death goes unnoticed until it has been sent a request.
        if _instance is None or not _instance.alive or _instance._process.poll() is not None:
            _instance = Supervisor()
        return _instance


@contextlib.contextmanager
def temporary_folder() -> Iterator[Path]:
    """Yield a private folder that is removed after the block, or when this process dies."""
    owner = supervisor()
    folder = run(owner.make_folder())
    try:
        yield folder
    finally:
        with contextlib.suppress(ServerError):  # `close` tries again
            run(owner.remove_folder(folder))


def _reset_after_fork() -> None:
    """In a forked child, close the inherited pipe and forget the parent's supervisor."""
    global _instance, _lock
    if _instance is not None:
        with contextlib.suppress(OSError):
            os.close(_instance._stdin.fileno())
    _instance, _lock = None, threading.Lock()


call_after_fork(_reset_after_fork)
