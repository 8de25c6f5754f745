"""The command that runs natslab's own code in a new Python process."""

from __future__ import annotations

import os
import sys

TYPE_CHECKING = False  # importing typing would delay a helper process
if TYPE_CHECKING:
    from typing import NoReturn

# In a virtual environment on Windows, python.exe only launches the interpreter, which has another process ID.
_EXECUTABLE: str = getattr(sys, "_base_executable", sys.executable) if os.name == "nt" else sys.executable

# Modules are imported rather than run as scripts, which would be compiled each time (7 of 28 ms).
_PRELUDE = """\
import sys
natslab = sys.modules["natslab"] = type(sys)("natslab")
natslab.__path__ = [sys.argv.pop(1)]
sys.path += filter(None, sys.argv.pop(1).split("\\n"))
"""
_CALL_MAIN = "__import__(sys.argv[1], fromlist=['main']).main(*sys.argv[2:])"


def bare_python(code: str) -> list[str]:
    """Return a command that runs `code` quickly, whatever the user's environment and working folder.

    The code has `sys`, with any further arguments in `sys.argv[1:]`. It can import this process's packages,
    after the standard library, and natslab's modules, but not the names of `natslab/__init__.py`.
    """
    package = os.path.dirname(os.path.dirname(__file__))
    return [_EXECUTABLE, "-I", "-S", "-c", _PRELUDE + code, package, "\n".join(map(str, sys.path))]


def module_command(module: str, *arguments: str) -> list[str]:
    """Return a command that calls `main(*arguments)` of one of natslab's modules, like `bare_python`."""
    if sys.platform == "emscripten":
        from natslab._system.browser.processes import PYTHON

        return [PYTHON, module, *arguments]
    return [*bare_python(_CALL_MAIN), module, *arguments]


def exit_at_once() -> NoReturn:
    """End a process of `module_command` without any cleanup."""
    if sys.platform == "emscripten":
        raise SystemExit  # it is a thread
    os._exit(0)


def bypass_launcher(argv: list[str], env: dict[str, str]) -> tuple[list[str], dict[str, str]]:
    """Return a command and environment that start this Python directly, as multiprocessing does.

    The process ID is then the one that the program sees. Any other command is returned unchanged.
    """
    if sys.executable != _EXECUTABLE and os.path.normcase(argv[0]) == os.path.normcase(sys.executable):
        return [_EXECUTABLE, *argv[1:]], {**env, "__PYVENV_LAUNCHER__": sys.executable}
    return argv, env
