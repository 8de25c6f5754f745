"""Keep a page's Python code, and every library that it uses, from changing files that it did not create.

A copy of this file runs in the user's interpreter, so it imports only the standard library.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from typing import Any

#: The audit events that change a file, with the indexes of each path and of its folder's descriptor.
_CHANGES: dict[str, tuple[tuple[int, int | None], ...]] = {
    "os.remove": ((0, 1),),
    "os.rmdir": ((0, 1),),
    "os.rename": ((0, 2), (1, 3)),
    "os.truncate": ((0, None),),
    "shutil.rmtree": ((0, 1),),
    "sqlite3.connect": ((0, None),),
    "_winapi.CopyFile2": ((1, None),),
}
_PROGRAMS = ("subprocess.Popen", "os.system", "os.exec", "os.posix_spawn", "os.spawn", "os.startfile")
#: These start only tools that describe the machine.
_HARMLESS_CALLERS = ("platform", "ctypes.util", "uuid")
_WRITING = os.O_WRONLY | os.O_RDWR | os.O_TRUNC


def protect_files(own_folder: str, on_refusal: Callable[[str], None]) -> None:
    """From now on, call `on_refusal` and raise PermissionError before a change outside `own_folder`."""
    created = {os.path.realpath(own_folder)}

    def refuse(action: str) -> None:
        on_refusal(action)
        raise PermissionError(f"natslab: a page's code may not {action}.")

    def is_own(path: str) -> bool:
        return path in created or (path != (parent := os.path.dirname(path)) and is_own(parent))

    def check(path: Any, *, follow_link: bool, is_new: bool = False) -> None:
        if isinstance(path, int) or "__pycache__" in (path := os.fsdecode(path)):
            return
        parent, name = os.path.split(os.path.abspath(path))
        real = os.path.realpath(path) if follow_link else os.path.join(os.path.realpath(parent), name)
        if not os.path.lexists(real):
            created.add(real)
        elif not (is_new or is_own(real)) and (os.path.isfile(real) or not follow_link):
            refuse(f"change or delete {real}")

    def on_event(event: str, arguments: tuple[Any, ...]) -> None:
        if event == "open" and arguments[2] & _WRITING:
            check(arguments[0], follow_link=True, is_new=bool(arguments[2] & os.O_EXCL))
        elif event == "os.mkdir":
            check(arguments[0], follow_link=False, is_new=True)
        elif event in _PROGRAMS and not _is_called_by(_HARMLESS_CALLERS):
            refuse("start a program")
        for index, folder in _CHANGES.get(event, ()):
            if folder is None or (*arguments, None)[folder] in (None, -1):
                check(arguments[index], follow_link=folder is None)
            elif not _is_called_by(("shutil",)):  # which has had the whole tree checked
                refuse(f"change or delete {os.fsdecode(arguments[index])}")

    sys.addaudithook(on_event)


def _is_called_by(modules: tuple[str, ...]) -> bool:
    frame: Any = sys._getframe()
    while frame is not None and frame.f_globals.get("__name__") not in modules:
        frame = frame.f_back
    return frame is not None
