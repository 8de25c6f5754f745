"""Extends the fence to the processes that confined code starts.

Nothing can follow a process everywhere, so one that the learner's own line asks for is refused. Those of the
lesson's lines, and the lab's programs, start; if they are Python or Node.js, they load a check of their own.
Any other program of the lab starts only if nothing suggests that it could reach another NATS.
"""

from __future__ import annotations

import contextlib
import inspect
import json
import multiprocessing.process
import os
import re
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from natslab.course.fence.authorship import Authorship, Caller
from natslab.course.fence.fence import Fence, describe_address
from natslab.course.fence.hooks import Hooks
from natslab.course.fence.servers import LOCAL_HOSTS
from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.loop import loop
from natslab.runtime.session import Session
from natslab.servers.programs.confinement.children import VARIABLE as CONFINEMENT_VARIABLE
from natslab.servers.programs.confinement.children import is_python_or_node
from natslab.servers.programs.confinement.other_nats import find_other_nats
from natslab.servers.programs.hooks import find_default_port
from natslab.servers.programs.launch import Launch

#: How the refusal of a process begins.
PROCESS = "started a process"
_VARIABLE = "NATSLAB_FENCE"
_PRELOAD = Path(__file__).with_name("preload")
#: Python's audit events before it starts a process, on any system.
_EVENTS = (
    "subprocess.Popen",
    "os.system",
    "os.fork",
    "os.forkpty",
    "os.exec",
    "os.spawn",
    "os.posix_spawn",
    "os.startfile",
    "_winapi.CreateProcess",
)
_C_FUNCTION = re.compile(
    r"_?(system|popen|v?fork|exec[lv]\w*|(posix_)?spawn\w*)|(CreateProcess|ShellExecute)\w*"
)


class ChildGuard:
    """Checks each process that starts while `fence` applies."""

    def __init__(self, fence: Fence, ip: Any, session: Session, lesson: LessonCopy) -> None:
        self._fence, self._ip, self._session = fence, ip, session
        self._authorship = Authorship(ip, session, lesson)
        self._logs: set[Path] = set()  # to which the children append the addresses that they have refused

    def install(self, hooks: Hooks) -> None:
        """Add the hooks."""
        hooks.listeners |= dict.fromkeys(_EVENTS, self._check_process) | {"ctypes.dlsym": self._check_symbol}
        # Its start methods `spawn` and `forkserver` raise no audit event.
        hooks.wrap(multiprocessing.process.BaseProcess, "start", self._start_worker)
        # An audit hook cannot change a child's environment.
        hooks.wrap(subprocess.Popen, "__init__", self._start_process)
        hooks.wrap(self._ip, "system", self._run_shell)
        hooks.wrap(os, "system", self._run_shell)

    def collect_refusals(self) -> None:
        """Record in the fence what the children have refused since the last call."""
        for log in tuple(self._logs):
            with contextlib.suppress(OSError):
                for address in log.read_text(encoding="utf-8", errors="replace").split():
                    self._fence.record(describe_address(address))
                log.unlink()
            if not log.parent.exists():
                self._logs.discard(log)

    def check_user_command(self) -> None:
        """Raise OutsideLesson if confined, and the learner wrote the natslab command that is running."""
        if self._fence.applies():
            # A command runs on natslab's loop, while its cell waits.
            thread = threading.main_thread() if loop().inside() else threading.current_thread()
            frame = sys._current_frames()[thread.ident or 0]
            self._refuse_learner(self._authorship.find_caller(frame, skip_natslab=True))

    def check_program(self, launch: Launch, own_ports: Sequence[int]) -> None:
        """Raise OutsideLesson if a lab's program loads no check, and might reach another NATS."""
        if CONFINEMENT_VARIABLE not in launch.env and not is_python_or_node(launch.argv[0]):
            reason = find_other_nats(
                launch.argv,
                launch.env,
                str(launch.cwd),
                own_ports=own_ports,
                default_port=find_default_port(),
            )
            if reason:
                name, reason = Path(launch.argv[0]).name, launch.secrets.mask_names(reason)
                self._fence.refuse(f"{PROCESS}, {name}, whose connections natslab cannot see, while {reason}")

    def _check_process(self, *_: object) -> None:
        __tracebackhide__ = True
        if self._fence.applies():
            self._refuse_learner(self._authorship.find_caller(sys._getframe()))

    def _check_symbol(self, _: object, name: object) -> None:
        if _C_FUNCTION.fullmatch(str(name)):
            self._check_process()

    def _refuse_learner(self, caller: Caller) -> None:
        __tracebackhide__ = True
        if caller.author == "learner":
            self._fence.refuse(
                f"{PROCESS} in your function `{caller.function}`" if caller.function else PROCESS
            )

    def _start_worker(self, original: Any, /, *args: Any) -> Any:
        __tracebackhide__ = True
        self._check_process()
        return original(*args)

    def _is_lessons_call(self) -> bool:
        return self._fence.applies() and self._authorship.find_caller(sys._getframe()).author == "lesson"

    def _run_shell(self, original: Any, /, *args: Any, **options: Any) -> Any:
        __tracebackhide__ = True
        if not self._is_lessons_call():
            return original(*args, **options)
        before, confined = dict(os.environ), self.add_preload(None)
        try:
            os.environ.update(confined)
            return original(*args, **options)
        finally:
            for name in confined.keys() - before.keys():
                os.environ.pop(name, None)
            os.environ.update(before)

    def _start_process(self, original: Any, /, *args: Any, **options: Any) -> Any:
        __tracebackhide__ = True
        if not self._is_lessons_call():
            return original(*args, **options)
        call = inspect.signature(original).bind(*args, **options)
        call.arguments["env"] = self.add_preload(call.arguments.get("env"))
        return original(*call.args, **call.kwargs)

    def add_preload(self, variables: Mapping[str, str] | None) -> dict[str, str]:
        """Return a child's environment, with the variables that confine Python and Node.js."""
        env, log = dict(os.environ if variables is None else variables), Path(os.devnull)
        if (lab := self._session.lab) is not None:
            self._logs.add(log := lab.fleet.folder / "refused-addresses")
        rules = {"hosts": LOCAL_HOSTS, "ports": [*self._fence.servers.list_other_ports()], "log": str(log)}
        script = json.dumps(str(_PRELOAD / "fence.cjs"), ensure_ascii=False)
        # Python runs the first sitecustomize, which runs the next. A redirection precedes this check.
        folders = env.get("PYTHONPATH", "").split(os.pathsep)
        folders.insert(1 if CONFINEMENT_VARIABLE in env else 0, str(_PRELOAD))
        return env | {
            _VARIABLE: json.dumps(rules),
            "PYTHONPATH": os.pathsep.join(filter(None, folders)),
            "NODE_OPTIONS": f"--require {script} {env.get('NODE_OPTIONS', '')}",
        }
