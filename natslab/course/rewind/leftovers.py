"""The tasks, connections and variables that a lesson's cells leave in the kernel, for a rewind to end."""

from __future__ import annotations

import asyncio
import contextlib
import importlib.util
import inspect
import sys
import weakref
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from nats.aio.client import Client
from nats.aio.subscription import Subscription

from natslab.clients import nats_py
from natslab.course.commands.stopped_lab import holds_part_of
from natslab.course.lessons.destinations import OutsideLesson
from natslab.course.practice_systems.shop import Shop
from natslab.runtime.lab import Lab
from natslab.runtime.session import Session
from natslab.tools.peers.broker import Broker

GRACE = 0.3  # seconds for cancelled tasks to end, and for connections to close
_KERNEL_PACKAGES = frozenset(("ipykernel", "IPython", "jupyter_client", "tornado", "zmq", "anyio"))


def _list_tasks() -> set[asyncio.Task[Any]]:
    """Return the tasks on the kernel's loop that are not the kernel's own."""
    try:
        tasks = asyncio.all_tasks() - {asyncio.current_task()}
    except RuntimeError:  # no loop is running
        return set()
    frames = {task: getattr(task.get_coro(), "cr_frame", None) for task in tasks}
    return {
        task
        for task, frame in frames.items()
        if frame and str(frame.f_globals.get("__name__")).partition(".")[0] not in _KERNEL_PACKAGES
    }


class Leftovers:
    """The tasks, clients, modules and variables that a lesson's cells have made. The learner's own stay."""

    def __init__(self, variables: dict[str, Any]) -> None:
        self._variables = variables
        self._tasks: weakref.WeakSet[asyncio.Task[Any]] = weakref.WeakSet()
        self._clients: weakref.WeakSet[Client] = weakref.WeakSet()
        self._modules: set[str] = set()
        self._bound: dict[str, tuple[int, bool]] = {}  # by name: the id of the value, and `is_learners`

    @contextlib.contextmanager
    def track(self, *, is_learners: bool = False) -> Iterator[None]:
        """Note what a block creates. Variables of the learner's stay, unless they are part of the lab."""
        tasks, variables, modules = _list_tasks(), dict(self._variables), set(sys.modules)
        try:
            yield
        finally:
            self._modules |= set(sys.modules) - modules
            for task in _list_tasks() - tasks:
                frame: Any = getattr(task.get_coro(), "cr_frame", None)
                owner = frame.f_locals.get("self") if frame.f_code.co_argcount else None
                if isinstance(owner, Subscription) and nats_py.is_reply_subscription(owner):
                    continue  # it ends with its connection, which may be the learner's
                self._tasks.add(task)
                if isinstance(owner, Client):
                    self._clients.add(owner)
            for name, value in dict(self._variables).items():
                is_new = name not in variables or variables[name] is not value
                # The learner's own code may rely on an import or a function.
                if is_new and not name.startswith("_") and not (inspect.ismodule(value) or callable(value)):
                    self._bound[name] = id(value), is_learners

    async def end(self, session: Session) -> None:
        """End all of it, stop the lab, and detach from any attached NATS. Errors of user code are ignored."""
        for client in self._clients:
            client.options["allow_reconnect"] = False
        tasks = [*self._tasks, *(asyncio.create_task(client.close()) for client in self._clients)]
        for task in self._tasks:
            task.cancel()
        await _finish(tasks)
        if session.attached is not None:
            session.attached.detach()
        if (lab := session.lab) is not None:
            lab.down()
        for name, (identity, is_learners) in self._bound.items():
            value = self._variables.get(name, self)
            if id(value) == identity and (not is_learners or (lab and holds_part_of(lab, value))):
                _close(self._variables.pop(name))
        for task in tasks:
            task.cancel()
        await _finish(tasks)
        _forget_local_modules(self._modules)
        for collection in (self._tasks, self._clients, self._modules, self._bound):
            collection.clear()


async def _finish(tasks: list[asyncio.Task[Any]]) -> None:
    """Wait briefly for tasks to end, and keep asyncio from logging their errors."""
    await asyncio.sleep(0)
    for task in tasks:
        task.add_done_callback(lambda ended: ended.cancelled() or ended.exception())
    if tasks:
        await asyncio.wait(tasks, timeout=GRACE)


def _forget_local_modules(names: set[str]) -> None:
    """Unload the modules that came from files in the working folder, which a cell may write differently."""
    folder = Path.cwd()
    for name in names:
        path = getattr(sys.modules.get(name), "__file__", None)
        if isinstance(path, str) and Path(path).stem == name and folder in Path(path).absolute().parents[:2]:
            del sys.modules[name]
            # Python would trust it if the file is rewritten within a second, with the same length.
            Path(importlib.util.cache_from_source(path)).unlink(missing_ok=True)
    importlib.invalidate_caches()


def _close(value: object) -> None:
    """Stop a value that has a process or a listener of its own."""
    if isinstance(value, asyncio.Server | Shop):
        value.close()
    elif isinstance(value, Broker):
        value.stop()
    elif isinstance(value, Lab) and value.running:
        with contextlib.suppress(OutsideLesson):  # the cell has only given the learner's lab another name
            value.down()
