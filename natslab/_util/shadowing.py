"""Find a user's file or folder, such as `nats.py`, that Python would import in place of a package."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable
from importlib.machinery import PathFinder
from pathlib import Path

from natslab.errors import LabError

#: The packages without which no lab starts. Any other is named only when something fails.
ESSENTIAL = ("nats", "click", "msgspec")


def reject_shadowing(names: Iterable[str] | None = None) -> None:
    """Raise the error of `explain_shadowing`, if there is one."""
    if error := explain_shadowing(names):
        raise error


def explain_shadowing(names: Iterable[str] | None = None) -> LabError | None:
    """Return an error if a module in the working folder hides one of these packages; by default, any.

    No file is imported, because a learner's script would run.
    """
    try:
        folder = os.getcwd()
        patterns = [name + suffix for name in names or ["*"] for suffix in (".py", "/__init__.py")]
        files = [path for pattern in patterns for path in Path(folder).glob(pattern)]
        others = [entry for entry in sys.path if os.path.realpath(entry) != os.path.realpath(folder)]
    except OSError:  # the folder is gone
        return None
    for file in sorted(files):
        path, kind = (file.parent, "folder") if file.parent != Path(folder) else (file, "file")
        name = path.name.removesuffix(".py")
        if name == "natslab" or not name.isidentifier():  # a checkout is used on purpose
            continue
        loaded = sys.modules.get(name)
        used = getattr(loaded, "__spec__", None) if loaded else PathFinder.find_spec(name)
        hidden = PathFinder.find_spec(name, others)
        if not (used and used.origin and hidden and hidden.origin):
            continue
        if Path(used.origin).resolve() == file.resolve():
            return LabError(
                f"Python takes your {kind} {path} for the installed package {name}.",
                f"Rename the {kind}, for example to my_{path.name}"
                + (", and restart the kernel." if loaded else "."),
            )
    return None
