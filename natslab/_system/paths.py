"""File names and paths from untrusted input. Windows gives many of them a meaning that others do not."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Callable
from pathlib import Path

_IS_WINDOWS = sys.platform == "win32"
_SPECIAL_ON_WINDOWS = re.compile(
    r"""[\x00-\x1f<>:"\\|?*]  # a separator, a drive, a stream of another file, or not allowed
    | [. ]\Z  # Windows drops these
    | \A(CON|CONIN\$|CONOUT\$|PRN|AUX|NUL|(COM|LPT)[1-9¹²³])[ ]*(\.|\Z)  # a device, in any folder
    | \A(?=[^.]{3,8}(\.[^.]{1,3})?\Z)[^.]+~[0-9]+(\.|\Z)  # the short alias of another name, such as GIT~1
    """,
    re.IGNORECASE | re.VERBOSE,
)


def is_file_name(name: str) -> bool:
    """Return whether `folder / name` is an ordinary file or folder of that name, directly in `folder`."""
    if name in ("", ".", "..") or "/" in name or "\0" in name:
        return False
    return not (_IS_WINDOWS and _SPECIAL_ON_WINDOWS.search(name))


def check_file_name(name: str, error: Callable[[str, str], Exception]) -> None:
    """Raise `error(problem, remedy)` if this is Windows, and it gives `name` a special meaning."""
    if _IS_WINDOWS and _SPECIAL_ON_WINDOWS.search(name):
        raise error(
            f"{name[:60]!r} cannot be used as a file name on Windows.",
            'Choose a name without < > : " | ? * or a final dot, and no device name such as AUX, CON or NUL.',
        )


def is_inner_path(path: str) -> bool:
    """Return whether `path` consists of file names and single slashes, so that it stays inside any folder."""
    return all(map(is_file_name, path.split("/")))


def to_slashes(path: str) -> str:
    """Return a path of this system with slashes as its separators."""
    return path.replace("\\", "/") if _IS_WINDOWS else path


def account_home() -> Path | None:
    """Return the home folder in the system's list of users, whatever HOME says; None if it has none."""
    if sys.platform == "win32":
        return None
    import pwd

    try:
        return Path(pwd.getpwuid(os.getuid()).pw_dir)
    except KeyError:  # as in a container with an arbitrary user ID
        return None
